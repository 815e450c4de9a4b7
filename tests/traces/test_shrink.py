"""Shrinking a trace removes the events that the violation does not need."""

from dataclasses import replace
from itertools import groupby
from pathlib import Path

import pytest
from trace_runs import at_random, by_name

import poqi_traces
from poqi_core.runs.possible_events import DepartureError

SLOW = ("dead zone", "termination")
"""The names of the traces whose test is marked ``long``, because they are slow to shrink.

These traces end in a stuck run.  To confirm that a run is stuck, every next step has to be tried.
"""


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.long if name in SLOW else ())
        for name in {**by_name(), **at_random()}
    ],
)
def test_what_is_left_breaks_the_same_property_and_needs_every_delivery(name: str) -> None:
    trace = {**by_name(), **at_random()}[name].trace()
    shrunk = poqi_traces.shrink(trace)
    broken, deliveries = shrunk.violation.property, shrunk.run.deliveries
    assert broken == trace.violation.property
    assert len(deliveries) <= trace.steps
    for left in range(len(deliveries)):
        fewer = replace(shrunk.run, deliveries=deliveries[:left] + deliveries[left + 1 :])
        with pytest.raises((poqi_traces.TraceError, DepartureError)):
            poqi_traces.record(fewer, broken)
    assert poqi_traces.shrink(shrunk) == shrunk


def test_what_is_left_is_told_node_by_node_where_it_can() -> None:
    trace = by_name()["forged final"].trace()
    deliveries = poqi_traces.shrink(trace).run.deliveries
    assert {*trace.run.deliveries} - {*deliveries} == {trace.run.deliveries[9]}
    assert [node for node, _ in groupby(delivery.node for delivery in deliveries)] == [2, 1, 2]


def test_a_trace_of_a_property_that_is_not_known_is_refused(tmp_path: Path) -> None:
    text = poqi_traces.write(by_name()["forged final"].trace())
    path = tmp_path / "trace.itf.json"
    path.write_text(text.replace('"decided-validity"', '"earlier"'), encoding="utf-8")
    trace = poqi_traces.read(path)
    with pytest.raises(poqi_traces.TraceError, match="another version"):
        poqi_traces.shrink(trace)

"""Shrinking finds a shorter run of the same question that violates the same property."""

import signal
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from itertools import groupby, islice
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_common.interrupt import ctrl_c_ends_searches
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import LABEL_MESSAGES, ViewChange, view_of
from poqi_core.properties import property_named
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import CRASH
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.shrinking.renaming import Renaming
from tests.traces.helpers.trace_runs import at_random, by_name


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("name", [*by_name(), *at_random()])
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


def test_a_renamed_message_is_about_the_new_number_of_its_view() -> None:
    """A view change names the view after the one that it is about."""
    runs = (one.trace().run for one in at_random().values())
    about_views = [
        delivery
        for run in runs
        for delivery in run.deliveries
        if isinstance(getattr(delivery.event, "message", None), LABEL_MESSAGES)
    ]
    assert any(isinstance(one.event.message, ViewChange) for one in about_views)
    for delivery in about_views:
        view = view_of(delivery.event.message)
        renamed = Renaming(views={view: view + 5, view + 1: 0}).delivery(delivery)
        assert view_of(renamed.event.message) == view + 5


def asked(name: str, nodes: int, faults: int, profile: str = "paper", **more: object) -> Question:
    readings = replace(PROFILES[profile], **more.pop("readings", {}))
    more = {"samples": 1, "network": "asynchronous"} | more
    return Question(nodes, faults, readings, properties=(property_named(name),), drawn=True, **more)


QUESTIONS = {
    "deadlock": asked("termination", 7, 2),
    "obedience": asked("agreement", 7, 3, "experiments", network="rounds"),
    "no lock": asked("evidence-agreement", 4, 1, "hardened", samples=3, readings={"lock": "none"}),
    "crash": asked("termination", 4, 1, network="rounds", samples=2, fault=CRASH),
    "views": asked("view-consistency", 4, 1, samples=2),
}


def found_at_random(name: str, command: str = "poqi simulate") -> Iterator[poqi_traces.Trace]:
    question = QUESTIONS[name]
    (entry,) = question.properties
    for number in range(1_000):
        drawn = random_run(question, 1, number)
        if drawn.violated:
            yield poqi_traces.record(up_to_violation(drawn.run, entry), entry.name, command=command)


@cache
def long_attack() -> poqi_traces.Trace:
    return next(trace for trace in found_at_random("obedience") if trace.steps > 50)


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize(
    ("name", "known"),
    [
        ("deadlock", 5),
        ("obedience", 2),
        ("no lock", 22),
        ("crash", 4),
        ("views", 14),
    ],
)
def test_a_long_random_run_comes_within_twice_the_known_length(name: str, known: int) -> None:
    long = list(islice((one for one in found_at_random(name) if one.steps > 3 * known), 2))
    assert long
    for trace in long:
        shrunk = poqi_traces.shrink(trace)
        assert shrunk.steps <= 2 * known
        assert shrunk.violation.property == trace.violation.property
        assert len(shrunk.run.faulty) == len(trace.run.faulty)
        assert len(shrunk.run.predicted) == len(trace.run.predicted)
        assert poqi_traces.shrink(shrunk) == shrunk


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize(
    ("command", "keeps_predictions"),
    [
        ("poqi check -n 7 -f 3 --predictions 'AB???BA'", True),
        ("poqi check --faulty-nodes 2,3,4", False),
        ("poqi simulate --predictions=AB???BA", True),
        ("poqi check --adversary-labels 2", True),
        ("poqi certify -f 2", True),
        ("poqi check 'unclosed", True),
        ("poqi check --faulty-nodes=2,3,4", False),
    ],
)
def test_what_the_command_has_fixed_stays(command: str, keeps_predictions: bool) -> None:
    trace = long_attack()
    shrunk = poqi_traces.shrink(replace(trace, origin=trace.origin._replace(command=command)))
    assert shrunk.steps < trace.steps
    assert shrunk.run.faulty == trace.run.faulty
    assert shrunk.run.predicted == trace.run.predicted or not keeps_predictions


@pytest.mark.slow  # Runs a search.
def test_a_check_shows_a_run_with_the_predictions_that_were_asked(tmp_path: Path) -> None:
    """Shrinking renames nodes to drop a view, which must not move their predictions."""
    path = tmp_path / "run.itf.json"
    question = "-n 4 -f 1 --network asynchronous --predictions BAA? --property view-consistency"
    assert main(["check", *question.split(), "--first", "--trace", str(path)]) == 1
    trace = poqi_traces.read(path)
    assert trace.run.predicted == ({0: 1, 1: 0, 2: 0},)
    assert poqi_traces.shrink(trace).run.predicted == trace.run.predicted


@pytest.mark.slow  # Shrinks runs.
def test_liars_with_few_labels_get_no_new_message() -> None:
    trace = long_attack()
    origin = trace.origin._replace(command="poqi check --adversary-labels 1")
    shrunk = poqi_traces.shrink(replace(trace, origin=origin))
    before, after = (
        {
            (node, event)
            for node, event, _ in one.run.deliveries
            if isinstance(event, Received) and event.sender in one.run.faulty
        }
        for one in (trace, shrunk)
    )
    assert after <= before


@pytest.mark.slow  # Runs a search.
def test_a_run_that_only_uses_up_its_views_does_not_become_the_deadlock() -> None:
    question = asked("termination", 4, 1, network="rounds", views=1)
    (entry,) = question.properties
    runs = [random_run(question, 1, number) for number in range(20)]
    traces = [
        poqi_traces.record(up_to_violation(one.run, entry), entry.name, command="poqi check")
        for one in runs
        if one.violated
    ]
    within = [
        one for one in traces if all(node.view == 0 for node in one.snapshots[-1].nodes.values())
    ]
    assert within
    for trace in within:
        assert all(one.view == 0 for one in poqi_traces.shrink(trace).snapshots[-1].nodes.values())


@pytest.mark.slow  # Shrinks runs.
def test_ctrl_c_leaves_a_counterexample() -> None:
    trace, before = long_attack(), signal.getsignal(signal.SIGINT)
    try:
        with ctrl_c_ends_searches():
            signal.raise_signal(signal.SIGINT)
            kept = poqi_traces.shrink(trace)
    finally:
        signal.signal(signal.SIGINT, before)
    assert poqi_traces.shrink(trace).steps < kept.steps <= trace.steps
    assert kept.violation.property == "agreement"


def test_a_trace_of_a_property_that_is_not_known_is_refused(tmp_path: Path) -> None:
    text = poqi_traces.write(by_name()["forged final"].trace())
    path = tmp_path / "trace.itf.json"
    path.write_text(text.replace('"decided-validity"', '"earlier"'), encoding="utf-8")
    trace = poqi_traces.read(path)
    with pytest.raises(poqi_traces.TraceError, match="another version"):
        poqi_traces.shrink(trace)

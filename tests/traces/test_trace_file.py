"""Trace files are valid Informal Trace Format, complete, and fully documented."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from fractions import Fraction
from io import BytesIO
from pathlib import Path
from types import NoneType
from typing import get_args, get_type_hints

import itf_py
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import poqi_traces
from poqi_core.history import Record
from poqi_core.messages.prediction import Softmax
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import DecisionRule
from poqi_core.runs.run import Delivery
from poqi_traces.itf.codec import Json, decode, encode, is_record, parse
from poqi_traces.itf.file import Header
from tests.soaking import scaled
from tests.traces.helpers.trace_runs import at_random, by_name

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "trace-format.md"

st.register_type_strategy(float, st.floats(allow_nan=False, allow_infinity=False))
st.register_type_strategy(int, st.integers(-(10**40), 10**40))


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize(
    "kind",
    [
        Delivery,
        Softmax,
        NodeState,
        Record,
    ],
)
@settings(max_examples=scaled(ci=7, soak=100))
@given(data=st.data())
def test_every_value_survives_a_file(kind: type[object], data: st.DataObject) -> None:
    value = data.draw(st.from_type(kind))
    written = json.dumps(encode(kind, value))
    again = decode(kind, parse(written), "value")
    assert again == value
    assert json.dumps(encode(kind, again)) == written


@pytest.mark.parametrize(
    ("kind", "texts", "expected"),
    [
        (float, ["nan", "-inf", "Infinity", "1e999", "1", "0.50", "٠.٥"], "a finite number as te"),
        (Fraction, ["2/4", "1/0", "1/1", "0.5", "1e9", "+1", " 1", "", "-0"], "a fraction in low"),
        (int, ["x", True, None, 0.5, {"#bigint": "9" * 2000}, {"#bigint": "٣"}], "a whole number"),
        (bool, [1, "true", None], "true or false"),
        (DecisionRule, ["most  honest", 1, None], "one of consensus, "),
    ],
)
def test_a_value_has_one_spelling(kind: type[object], texts: list[Json], expected: str) -> None:
    for text in texts:
        with pytest.raises(poqi_traces.TraceError, match=f"place: expected {expected}"):
            decode(kind, text, "place")


def _with_each_leaf_changed(value: Json) -> Iterator[Json]:
    """Yield copies of ``value``, each with one string, number or boolean changed."""
    match value:
        case dict():
            for name, item in value.items():
                yield from ({**value, name: other} for other in _with_each_leaf_changed(item))
        case [_, *_]:
            for at, item in enumerate(value):
                for other in _with_each_leaf_changed(item):
                    yield [*value[:at], other, *value[at + 1 :]]
        case bool():
            yield not value
        case str():
            yield f"1{value}" if value[:1].isdigit() else f"{value}x"
        case _:
            yield [0]


@pytest.mark.slow  # Replays runs.
def test_no_edit_of_a_state_goes_unnoticed() -> None:
    for snapshot in by_name()["two words with vectors"].trace().snapshots:
        for changed in _with_each_leaf_changed(encode(poqi_traces.Snapshot, snapshot)):
            with suppress(poqi_traces.TraceError):
                assert decode(poqi_traces.Snapshot, changed, "state") != snapshot


@pytest.mark.slow  # Replays runs.
def test_another_library_reads_the_files_and_what_it_saves_again_replays() -> None:
    for found in (by_name()["two words with vectors"], at_random()["total-order"]):
        trace = found.trace()
        read = itf_py.trace_from_json(json.loads(poqi_traces.write(trace)))
        assert read.vars == ["delivery", "nodes", "records"]
        for snapshot, state in zip(trace.snapshots, read.states, strict=True):
            nodes = state.values["nodes"]
            assert isinstance(nodes, Mapping)
            assert {node: read.view for node, read in nodes.items()} == {
                node: mine.view for node, mine in snapshot.nodes.items()
            }
        saved = json.dumps(itf_py.trace_to_json(read)).encode()
        again = poqi_traces.read_stream(BytesIO(saved), "the trace")
        assert again == trace
        poqi_traces.replay(again)


def _fields(hint: object) -> Iterator[str]:
    """Yield the name of every field in a value of the type ``hint``, such as ``NodeState.view``."""
    name = getattr(hint, "__name__", "")
    if is_record(hint):
        for field, kind in get_type_hints(hint).items():
            yield f"{name}.{field}"
            yield from _fields(kind)
    for argument in get_args(hint):
        if argument not in (NoneType, ...):
            yield from _fields(argument)


def _documented() -> Iterator[str]:
    """Yield the name of every field on the page of the format, such as ``NodeState.view``.

    In that file's tables, each row describes either one field or all fields of a class.
    """
    for name, text in re.findall(r"^\| `([\w.]+)` \| (.*) \|$", PAGE.read_text("utf-8"), re.M):
        if "." in name:
            yield name
        else:
            yield from (f"{name}.{field}" for field in re.findall(r"(?:^|; )`(\w+)`", text))


def test_the_page_about_the_format_has_every_field_and_no_other() -> None:
    documented = list(_documented())
    assert len(documented) == len(set(documented))
    assert set(documented) == {*_fields(Header), *_fields(poqi_traces.Snapshot)}

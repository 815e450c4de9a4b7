"""A slide with arrows names its rounds and decisions, and its legend has only what is drawn."""

import xml.etree.ElementTree as ElementTree

import pytest
from core_runs import execution
from goal_runs import played, reaching
from trace_runs import by_name

import poqi_traces

HONEST = "message of an honest node"


def shapes(slide: str, style: str) -> list[ElementTree.Element]:
    drawn = ElementTree.fromstring(slide).iter()
    return [shape for shape in drawn if style in shape.get("class", "").split()]


def texts(slide: str, style: str) -> list[str]:
    return [text for shape in shapes(slide, style) if (text := "".join(shape.itertext()).strip())]


@pytest.mark.parametrize(
    ("name", "lies", "other", "decisions"),
    [
        ("two words", 2, [], ["decides A", "decides B"]),
        ("forged final", 5, ["other message of a Byzantine node"], ["decides C"]),
    ],
)
def test_each_message_of_a_liar_is_marked_and_has_a_key(name, lies, other, decisions) -> None:
    slide = poqi_traces.svg(by_name()[name].trace())
    assert len(shapes(slide, "forged")) == lies
    assert [note for note in texts(slide, "note") if "message of" in note] == [*other, HONEST]
    assert texts(slide, "decision") == decisions


@pytest.mark.parametrize(("network", "rounds"), [("asynchronous", 0), ("rounds", 6)])
def test_only_a_run_in_rounds_names_them(network: str, rounds: int) -> None:
    trace = played(execution("AAA?", network=network, collect="quorum"), reaching(0))
    slide = poqi_traces.svg(trace)
    named = [note for note in texts(slide, "note") if note.startswith("round")]
    assert named == [f"round {number}" for number in range(rounds)]
    assert shapes(slide, "forged") == []

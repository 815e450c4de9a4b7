"""A slide with arrows names its rounds and decisions, and its legend has only what is drawn."""

import colorsys
import re
import xml.etree.ElementTree as ElementTree
from dataclasses import replace

import pytest

import poqi_traces
from poqi_core.messages.events import Sample
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.runs.run import Delivery
from poqi_traces.counterfactuals.lies import Lie
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.drawings.slide import slide_of
from poqi_traces.text.run import describe_steps
from tests.core.helpers.core_runs import HEARD, execution, lossy
from tests.traces.helpers.goal_runs import played, reaching
from tests.traces.helpers.trace_runs import by_name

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


def draw_with_cause(cause: Cause, unneeded: int | None = None) -> str:
    """Draw the run "two words", whose step ``unneeded`` does not lead to the violation."""
    trace = by_name()["two words"].trace()
    executed = poqi_traces.replay(trace)
    steps = [
        step._replace(needed=index != unneeded)
        for index, step in enumerate(describe_steps(trace, executed))
    ]
    return slide_of(trace, executed, steps, cause, []).document()


def test_a_blamed_message_that_does_not_arrive_is_drawn() -> None:
    late = Missing(0, 3, HEARD.message, Absence.LATE, 0, (0, 0), 0)
    assert texts(draw_with_cause(Cause(missing=[[late]])), "needed") == [
        "misses the pre-prepare of 0"
    ]


def test_a_blamed_step_is_drawn_even_if_it_only_prevents_something() -> None:
    last = by_name()["two words"].trace().steps - 1
    lie = Lie(0, None, (), frozenset({last}))
    assert len(shapes(draw_with_cause(Cause(), last), "forged")) == 1
    assert len(shapes(draw_with_cause(Cause(lies=[lie]), last), "forged")) == 2
    assert len(shapes(draw_with_cause(Cause(early_timers=[last]), last), "forged")) == 2


def test_the_loss_that_violates_validity_is_drawn() -> None:
    run = lossy(execution("AAAA", collect="quorum"), losses=3).run
    inputs = tuple(Delivery(node, Sample(0, 0)) for node in range(4))
    slide = poqi_traces.svg(poqi_traces.record(replace(run, deliveries=inputs), "validity"))
    assert "node 1 never receives" in " ".join(texts(slide, "summary"))
    assert " ".join(texts(slide, "needed")) == "never gets the pre-prepare of 0"
    assert ">node 1<" in slide, "it has a row of its own"


def test_the_decisions_of_one_step_are_read_from_the_top_on_both_sides_of_a_lane() -> None:
    trace = by_name()["two words"].trace()
    earlier = Decided(0, 2, 0, DecisionRule.EXPERTS)
    steps = [one._replace(outputs=(earlier, *one.outputs)) for one in poqi_traces.replay(trace)]
    slide = slide_of(trace, steps, describe_steps(trace, steps), Cause(), []).document()
    tags = [tag.find("{*}text") for tag in shapes(slide, "decision")]
    assert [tag.text[-1] for tag in sorted(tags, key=lambda tag: int(tag.get("y")))] == [*"CACB"]


def test_no_label_has_nearly_the_colour_of_a_fault() -> None:
    page = poqi_traces.html(by_name()["forged final"].trace())

    def list_hues(name: str) -> list[float]:
        colours = map(bytes.fromhex, re.findall(rf"--{name}: #(\w{{6}})", page))
        return [360 * colorsys.rgb_to_hsv(*colour)[0] for colour in colours]

    # There is a light theme and a dark one.
    faults, inks = list_hues("faulty"), list_hues(r"ink\d")
    assert (len(faults), len(inks)) == (2, 8)
    assert min(abs((ink - fault + 180) % 360 - 180) for ink in inks for fault in faults) > 40

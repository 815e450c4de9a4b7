"""Sequence diagrams draw every step and message in the right place."""

import xml.etree.ElementTree as ElementTree
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import Send
from poqi_traces.drawings.diagram import Lane, SequenceDiagram
from tests.traces.helpers.trace_runs import at_random, by_name

RUNS = {**by_name(), **at_random()}
SVG = "{http://www.w3.org/2000/svg}"


def of_class(root: ElementTree.Element, style: str) -> list[ElementTree.Element]:
    return [element for element in root.iter() if style in element.get("class", "").split()]


def words(root: ElementTree.Element) -> str:
    lines = " ".join(element.text or "" for element in root.iter(f"{SVG}text"))
    return lines.replace("\u00a0", " ").replace("→", "->")


def numbers(element: ElementTree.Element, *names: str) -> tuple[float, ...]:
    return tuple(float(element.get(name, "")) for name in names)


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("name", RUNS)
def test_every_step_is_drawn_with_its_message(name: str) -> None:
    trace = RUNS[name].trace()
    shown = poqi_traces.story(trace)
    root = ElementTree.fromstring(poqi_traces.svg(trace, everything=True))
    assert [element.text for element in of_class(root, "number")] == [
        str(step.number) for step in shown
    ]
    assert len(of_class(root, "dot")) == len(shown)
    received = [trace.run.deliveries[step.number - 1].event for step in shown]
    messages = [event for event in received if isinstance(event, Received)]
    assert len(of_class(root, "message")) == len(messages)
    lies = [event for event in messages if event.sender not in trace.run.honest]
    assert len(of_class(root, "forged")) == len(lies)
    told = words(root)
    assert all(word in told for step in shown for word in step.what.split())
    width, height = numbers(root, "width", "height")
    for line in root.iter(f"{SVG}line"):
        x1, x2, y1, y2 = numbers(line, "x1", "x2", "y1", "y2")
        assert 0 <= min(x1, x2) <= max(x1, x2) <= width
        assert 0 <= min(y1, y2) <= max(y1, y2) <= height


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize("name", RUNS)
def test_a_message_goes_from_the_step_that_sent_it_to_the_step_that_received_it(name: str) -> None:
    trace = RUNS[name].trace()
    executed_steps = poqi_traces.replay(trace)
    root = ElementTree.fromstring(poqi_traces.svg(trace, everything=True))
    dots = [numbers(dot, "cx", "cy") for dot in of_class(root, "dot")]
    for line in of_class(root, "message"):
        *sending, receiving = (int(number) - 1 for number in line.get("data-steps", "").split())
        assert numbers(line, "x2", "y2") == dots[receiving]
        node, event, _ = executed_steps[receiving].delivery
        assert isinstance(event, Received)
        if not sending:
            assert event.sender in trace.run.faulty
            continue
        assert numbers(line, "x1", "y1") == dots[sending[0]]
        assert sending[0] < receiving, "time goes down"
        assert executed_steps[sending[0]].delivery.node == event.sender
        assert any(
            isinstance(output, Send)
            and output.message == event.message
            and node in output.recipients
            for output in executed_steps[sending[0]].outputs
        )


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("name", RUNS)
def test_a_slide_has_an_arrow_with_a_label_for_each_message_that_matters(name: str) -> None:
    trace = RUNS[name].trace()
    root = ElementTree.fromstring(poqi_traces.svg(trace))
    width, height = numbers(root, "width", "height")
    assert width / height == pytest.approx(16 / 9, abs=0.01)
    if "are summed up" in words(root):
        has_long_labels = trace.run.config.uses_evidence
        assert trace.steps > 15 or has_long_labels or trace.violation.property == "termination"
        return
    needed = [
        trace.run.deliveries[step.number - 1] for step in poqi_traces.story(trace) if step.needed
    ]
    messages = [step for step in needed if isinstance(step.event, Received)]
    arrows = [line for line in of_class(root, "arrow") if line not in of_class(root, "key")]
    names = {numbers(text, "y")[0]: text.text for text in of_class(root, "node")}
    for arrow, (node, event, _) in zip(arrows, messages, strict=True):
        x1, x2, y1, y2 = numbers(arrow, "x1", "x2", "y1", "y2")
        assert 0 < x1 < x2 < width, "time goes to the right"
        assert (names[y1], names[y2]) == (f"node {event.sender}", f"node {node}")
        assert ("byzantine" in arrow.get("class").split()) == (event.sender in trace.run.faulty)
    assert sum(" ink" in tag.get("class") for tag in of_class(root, "label")) == len(messages)
    boxes = [numbers(box, "x", "y", "width") for box in root.iterfind(f"{SVG}g/{SVG}rect")]
    assert len(set(boxes)) == len(boxes), "no label hides another"


@pytest.mark.slow  # Runs a search.
def test_two_lies_look_different_and_fit_a_slide() -> None:
    result = poqi.check(
        nodes=5,
        faults=1,
        predictions="?AABB",
        views=1,
        properties="agreement",
        network="asynchronous",
    )
    root = ElementTree.fromstring(result.counterexample.svg())
    assert numbers(root, "width", "height") == (1280, 720)
    names = {numbers(text, "y")[0]: text.text for text in of_class(root, "node")}
    lies = [line for line in of_class(root, "lie") if line not in of_class(root, "key")]
    styles = {names[numbers(line, "y2")[0]]: line.get("class") for line in lies}
    assert styles["node 1"] == styles["node 2"] != styles["node 3"] == styles["node 4"]
    assert {"decides A", "decides B", "pre-prepare A", "pre-prepare B"} <= {*root.itertext()}


@pytest.mark.slow
def test_the_picture_needs_nothing_else_and_no_colour_to_tell_who_lies() -> None:
    text = poqi_traces.svg(by_name()["forged final"].trace(), everything=True)
    assert text.count("http") == 1, "the name of the format"
    assert "Byzantine" in words(ElementTree.fromstring(text))
    for line in of_class(ElementTree.fromstring(text), "message"):
        assert ("stroke-dasharray" in line.attrib) == ("byzantine" in line.get("class"))


def test_a_walk_is_drawn_without_a_verdict() -> None:
    run = by_name()["forged final"].run
    for steps in (0, 6):
        walk = poqi_traces.record(replace(run, deliveries=run.deliveries[:steps]), None)
        root = ElementTree.fromstring(poqi_traces.svg(walk, everything=True))
        assert f"a run of {steps} steps" in poqi_traces.svg(walk)
        assert words(root).startswith(f"a run of {steps} steps node 0 Byzantine node 1 A")
        assert of_class(root, "verdict") == of_class(root, "cross") == []


@pytest.mark.parametrize("name", ["transaction", "coordinator of all the transactions"])
def test_long_names_above_the_lanes_do_not_overlap(name: str) -> None:
    lanes = [Lane(name, str(place), str(place), follows=True) for place in range(5)]
    heads = ElementTree.fromstring(f"<g>{SequenceDiagram(lanes, [], 0, None).heads}</g>")
    names = of_class(heads, "name")
    first, second = (numbers(one, "x")[0] for one in names[:2])
    a_bold_letter = 8
    assert second - first > a_bold_letter * len(names[0].text or "")

"""A long counterexample begins with its story, and its slide stays legible in any program."""

import io
import re
import xml.etree.ElementTree as ElementTree
from functools import cache
from pathlib import Path

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_core import PAPER, Config, initial, step
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Commit, Prepare, PrePrepare, ViewChange
from poqi_core.node.step_outputs import Send
from poqi_core.runs.run import Delivery, Run
from tests.traces.helpers.trace_runs import at_random, by_name

SVG = "{http://www.w3.org/2000/svg}"
PREDICTED = {2: 0, 3: 0, 4: 0, 5: 1, 6: 1}


@cache
def seven_nodes() -> poqi_traces.Trace:
    """Return a run in which liars 0 and 1 force a conflict, and node 0 equivocates on the way."""
    config = Config(7, 2, PAPER, samples=2)
    states = {node: initial(config, node) for node in PREDICTED}
    pending: list[tuple[int, object]] = []
    deliveries = []

    def deliver(events: list) -> None:
        pending.extend(events)
        while pending:
            node, event = pending.pop(0)
            after, outputs = step(config, states[node], event)
            if after != states[node]:
                deliveries.append(Delivery(node, event, 0))
            states[node] = after
            for send in (output for output in outputs if isinstance(output, Send)):
                honest = [peer for peer in send.recipients if peer in states]
                pending.extend((peer, Received(node, send.message)) for peer in honest)

    def to_all(liar: int, message: object) -> list:
        return [(node, Received(liar, message)) for node in states]

    def objections(view: int) -> list:
        return [lie for liar in (0, 1) for lie in to_all(liar, ViewChange(liar, view + 1, True, 1))]

    deliver([(node, Sample(0, label)) for node, label in PREDICTED.items()])
    deliver([(node, Received(0, PrePrepare(0, 2 + node % 2, 0, 1))) for node in states])
    deliver(to_all(1, PrePrepare(1, 2, 1, 1)))
    for view in range(2, 7):
        deliver(objections(view))
    deliver([(node, Sample(1, label)) for node, label in PREDICTED.items()])
    for liar, message in [
        (0, PrePrepare(0, 0, 7, 1)),
        *((liar, Prepare(0, 0, 0, 7, 1)) for liar in (0, 1)),
        *((liar, Commit(liar, 0, 0, 7, 1)) for liar in (0, 1)),
    ]:
        # Only nodes 2 and 3 get the liars' commits, so the last step shows the violation.
        deliver(to_all(liar, message)[: 2 if isinstance(message, Commit) else 3])
    run = Run(config, "asynchronous", 0, (*PREDICTED,), (PREDICTED, PREDICTED), tuple(deliveries))
    return poqi_traces.record(run, "agreement")


@pytest.mark.slow  # Shrinks runs.
def test_the_first_lines_have_a_sentence_for_each_view() -> None:
    story = " ".join(poqi_traces.show(seven_nodes()).partition("\n\n")[0].split())
    _, *views = story.split(" - ")
    assert [int(re.search(r"view (\d)", view)[1]) for view in views] == [*range(8)]
    assert views[0].startswith("Sample 0, view 0, primary 0 (Byzantine): node 0 sent pre-prepare")
    assert "pre-prepare C to nodes 2, 4 and 6, pre-prepare D to nodes 3 and 5" in views[0]
    assert "nodes 2, 3, 4, 5 and 6 rejected the primary" in views[0]
    assert "decided C for sample 0 by the most honest rule, and then decided A" in views[7]
    assert "node 3 decided D for sample 0" in views[7]
    assert "Sample 0, view" in poqi_traces.html(seven_nodes()).replace("\u00a0", " ")


@pytest.mark.slow  # Shrinks runs.
def test_the_slide_keeps_its_letters_large() -> None:
    root = ElementTree.fromstring(poqi_traces.svg(seven_nodes()))
    smallest = min(float(text.get("font-size")) for text in root.iter(f"{SVG}text"))
    assert smallest * 1280 / float(root.get("width")) >= 13
    assert {"gets proposal C", "decides C for sample 0", "decides D for sample 0"} <= {
        *root.itertext()
    }


def saved_drawings() -> list[str]:
    traces = [by_name()["forged final"].trace(), *(run.trace() for run in at_random().values())][:3]
    drawn = [poqi_traces.svg(trace, everything=every) for trace in traces for every in (0, 1)]
    return [*drawn, poqi_traces.svg(seven_nodes()), poqi.agree([[0, 1], [0, 1], [1, 1]]).svg()]


@pytest.mark.slow  # Shrinks runs.
def test_a_saved_drawing_needs_no_style_sheet() -> None:
    for text in saved_drawings():
        assert "var(" not in text
        assert "<style" not in text


@pytest.mark.slow  # Replays runs.
def test_a_slide_is_light_outside_a_browser() -> None:
    resvg = pytest.importorskip("resvg_py")
    image = pytest.importorskip("PIL.Image")
    png = bytes(resvg.svg_to_bytes(poqi_traces.svg(by_name()["forged final"].trace())))
    grey = np.asarray(image.open(io.BytesIO(png)).convert("L"))
    assert 0.8 < (grey > 200).mean() < 0.999


def test_a_trace_is_read_from_a_path_given_as_text(tmp_path: Path) -> None:
    file = tmp_path / "out.itf.json"
    file.write_text(poqi_traces.write(by_name()["forged final"].trace()), encoding="utf-8")
    assert poqi_traces.read(str(file)) == poqi_traces.read(file)


@pytest.mark.slow  # Shrinks runs.
def test_a_conflict_that_nodes_decide_differently_is_explained() -> None:
    story = " ".join(poqi_traces.show(seven_nodes()).split())
    assert "node 0 had proposed C to node 2 and D to node 3." in story
    assert "Messages carry no sample number" not in story


@pytest.mark.slow  # Shrinks runs.
def test_a_commit_that_counts_for_another_sample_is_named_with_its_quorum(tmp_path: Path) -> None:
    file = tmp_path / "out.itf.json"
    question = "-n 4 -f 1 --network rounds --predictions B?BA,A?AB --property agreement --first"
    assert main(["check", *question.split(), "--trace", str(file), "--workers", "1"]) == 1
    trace = poqi_traces.read(file)
    story = " ".join(poqi_traces.show(trace).split())
    why = re.search(
        r"Messages carry no sample number, so node (\d) counted the commit.*? sample (\d)\.", story
    )
    assert re.search(r"decided [AB] for sample \d on the commits of nodes \d, \d and \d", story)
    words = [text.strip() for text in ElementTree.fromstring(poqi_traces.svg(trace)).itertext()]
    assert why[0] in " ".join(filter(None, words))
    assert f"node {why[1]} counts this commit for sample {why[2]}" in " ".join(
        " ".join(words).split()
    )
    assert any(re.fullmatch(r"on commits of \d, \d, \d", line) for line in words)
    assert any(line.startswith("vote against the primary to") for line in words)

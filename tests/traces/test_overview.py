"""The table of a long run has each lie, missing message and result in the cell of its node."""

import re
from dataclasses import replace

import pytest

import poqi_traces
from poqi_core.messages.message_types import (
    Commit,
    EvidenceCommit,
    EvidencePrepare,
    NodePrediction,
    PrePrepare,
    SignedPrediction,
    ViewChange,
)
from poqi_core.node.step_outputs import Decided, DecisionRule, Rejected
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.drawings.overview import Overview
from poqi_traces.drawings.table import CellLine, table_slide
from poqi_traces.text.episode_sentences import sentences
from poqi_traces.text.episodes import Episode, episodes
from poqi_traces.text.explanation import Miscount
from poqi_traces.text.run import describe_steps
from tests.traces.helpers.slide_tables import cells_of, shapes_of
from tests.traces.helpers.trace_runs import NOTHING, by_name, evidence
from tests.traces.test_every_reading import stored

A, B = 0, 1
PROPOSAL, COMMIT = PrePrepare(0, B, 0, NOTHING), Commit(1, A, A, 0, NOTHING)
VOTE = ViewChange(1, 1, True, NOTHING)
MISCOUNT = Miscount(1, 2, COMMIT, sent_for=0, counted_for=2)
OWN, EARLIER = Decided(1, A, 0, DecisionRule.CONSENSUS), Decided(0, B, 0, DecisionRule.EXPERTS)


def in_view_0(**deeds) -> Episode:
    return Episode(1, "view 0", "primary", 0, **deeds)


@pytest.mark.parametrize(
    ("deeds", "cell", "clause"),
    [
        (
            {"received": {1: [PROPOSAL]}, "sent": {1: [VOTE]}},
            "gets proposal B / votes against",
            "last sent view-change",
        ),
        ({"sent": {1: [NodePrediction(1, A, 0)]}}, "sends prediction A", "last sent prediction A"),
        (
            {"sent": {1: [VOTE]}, "results": {1: [Rejected(0, 0)]}},
            "rejects view 0",
            "rejected the primary",
        ),
        (
            {"received": {1: [PROPOSAL]}, "sent": {1: [COMMIT]}, "miscounted": {1: MISCOUNT}},
            "commits A / node 2 counts this commit for sample 2",
            "sent commit A (counted towards sample 2)",
        ),
        (
            {"results": {1: [EARLIER, OWN]}, "quorums": {1: (1, 2)}, "samples": {1: 1}},
            "decides B / by the conflict rule / decides A / on commits of 1, 2",
            "decided B for sample 0 by the experts' rule, "
            "and then decided A for sample 1 on the commits of nodes 1 and 2",
        ),
        (
            {"results": {1: [OWN, Rejected(1, 0)]}, "quorums": {1: (1, 2)}},
            "decides A / on commits of 1, 2 / rejects view 0",
            "decided A on the commits of nodes 1 and 2 and rejected the primary",
        ),
        ({"samples": {1: 0}}, "still at sample 0", "was still at sample 0"),
        ({"samples": {1: 2}}, "already at sample 2", "was already at sample 2"),
        ({"crashed": [1]}, "crashes", "crashed"),
    ],
)
def test_what_a_node_does_in_a_view_is_in_its_cell_and_in_the_story(deeds, cell, clause) -> None:
    trace, story = by_name()["two words"].trace(), [in_view_0(**deeds)]
    assert cells_of(Overview(trace, story, Cause()).slide([])) == [
        ["", "view 0 / primary: node 0"],
        ["node 0 / Byzantine", "sends nothing"],
        ["node 1 / predicts A", cell],
        ["nodes 2, 3 / predict A", ""],
    ]
    assert list(sentences(trace, story)) == [f"View 0, primary 0 (Byzantine): node 1 {clause}."]


@pytest.mark.parametrize("is_needed", [False, True])
def test_a_missing_message_is_in_the_column_of_its_view(is_needed: bool) -> None:
    story = [
        in_view_0(lies=[(0, 1, PROPOSAL), (0, 2, PROPOSAL)]),
        Episode(1, "view 1", "primary", 1),
    ]
    late = [
        Missing(node, 3, replace(COMMIT, view=1), Absence.LATE, 0, (0, 0), 0) for node in (1, 2)
    ]
    cause = Cause(missing=[late]) if is_needed else Cause(awaited=[late])
    overview = Overview(by_name()["two words"].trace(), story, cause)
    slide = overview.slide([])
    assert cells_of(slide)[1:] == [
        ["node 0 / Byzantine", "pre-prepare B to 1, 2", ""],
        ["node 3 / predicts A", "", "misses the commit of 1, 2"],
        ["nodes 1, 2 / predict A", "", ""],
    ]
    assert not overview.merges
    assert "The first row has the messages of the Byzantine nodes." in slide.shapes[-1]
    legend = "Bold red is the blamed fault; other messages can be needed too."
    assert (legend in slide.shapes[-1]) == is_needed


@pytest.mark.parametrize(
    ("message", "words"),
    [
        (replace(COMMIT, view=5), "commit (view 5)"),
        (SignedPrediction(1, 4, A), "signed-prediction (sample 4)"),
    ],
)
def test_a_missing_message_without_a_column_is_in_the_last_one(message, words: str) -> None:
    story = [in_view_0(), Episode(1, "view 1", "primary", 1)]
    cause = Cause(missing=[[Missing(1, 3, message, Absence.LOST, 0, (0, 0), 0)]])
    cells = cells_of(Overview(by_name()["two words"].trace(), story, cause).slide([]))
    assert ["node 3 / predicts A", "", f"never gets the {words} of 1"] in cells


def test_a_ballot_has_its_evidence_and_who_prepared_it_despite_a_lock() -> None:
    trace = by_name()["no lock"].trace()
    steps = poqi_traces.replay(trace)
    story = episodes(trace, steps, describe_steps(trace, steps))
    headings, liar, *honest = cells_of(Overview(trace, story, Cause()).slide([]))
    assert (
        headings[1] == "ballot 0 / leader: node 0 / evidence: A from nodes 0 and 2; B from node 3"
    )
    assert liar[1:] == [
        "prepare to 0, 2 / commit to 0",
        "proposal to 2, 3 / prepare to 2, 3 / commit to 2",
    ]
    commits = "prepares and commits the evidence"
    assert [row[1:] for row in honest] == [
        [f"{commits} / decides A / on commits of 0, 1, 2", ""],
        [commits, f"{commits} / despite its lock of ballot 0 / decides B / on commits of 1, 2, 3"],
        ["", commits],
    ]


def test_a_missing_message_is_in_the_column_of_its_ballot() -> None:
    story = [Episode(0, f"ballot {ballot}", "leader", ballot) for ballot in (0, 1)]
    lost = Missing(2, 0, EvidenceCommit(2, 0, 1, ()), Absence.LOST, 0, (0, 0), 0)
    table = cells_of(
        Overview(by_name()["no lock"].trace(), story, Cause(missing=[[lost]])).slide([])
    )
    assert table[2] == ["node 0 / predicts A", "", "never gets the commit of 2"]


def test_the_last_column_of_a_deadlock_says_what_a_node_waits_for() -> None:
    table = cells_of(Overview(by_name()["dead zone"].trace(), [in_view_0()], Cause()).slide([]))
    awaited = "predictions (has 4 of 5), commits (has 0 of 5) or votes against (has 3 of 4)"
    assert table[1][0] == "node 0 / predicts A"
    assert table[1][1].replace(" /", "").split() == f"waits forever for {awaited}".split()


def test_evidence_is_numbered_if_a_ballot_has_several() -> None:
    first, second = evidence("AAA-"), evidence("-BBB")
    sent = {
        0: [EvidenceCommit(0, 0, 0, first), EvidencePrepare(0, 0, 1, first)],
        2: [EvidencePrepare(2, 0, 1, first), EvidenceCommit(2, 0, 1, second)],
    }
    lies = [(1, 3, EvidencePrepare(1, 0, 1, second))]
    ballot = Episode(0, "ballot 1", "leader", 1, lies, sent=sent, settled={2: second})
    table = cells_of(Overview(by_name()["no lock"].trace(), [ballot], Cause()).slide([]))
    assert [row[1] for row in table[1:4]] == [
        "prepare of evidence #2 to 3",
        "prepares and commits evidence #1",
        "prepares and commits evidence #1 / accepts evidence #2",
    ]


def test_a_wide_table_breaks_its_lines_but_no_decision() -> None:
    decision = CellLine("decision", "decides the longest of all labels", "A")
    cell = CellLine("note", "a long line " * 8), decision
    rows = [([], ((CellLine("name", "view"),),) * 3), ([1], (cell,) * 3)]
    slide = table_slide(by_name()["two words"].trace(), [], rows, "")
    assert slide.frame.zoom == 1
    assert cells_of(slide)[1][1:] == [f"{cell[0].words.strip()} / {decision.words}"] * 3
    boxes = shapes_of(slide).findall("g[rect]/text")
    assert [box.text for box in boxes] == [decision.words] * 3


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", ["conflict-rule", "two-proposals", "split"])
def test_a_row_has_the_decisions_in_the_order_of_the_history(name: str) -> None:
    trace = stored(name)
    steps = poqi_traces.replay(trace)
    story = episodes(trace, steps, describe_steps(trace, steps))
    rows = cells_of(Overview(trace, story, Cause()).slide([]))
    for node in trace.violation.nodes:
        (row,) = (row for row in rows if str(node) in row[0])
        drawn = [*map(int, re.findall(r"decides \w for sample (\d)", " ".join(row)))]
        assert drawn == [sample for sample, _ in trace.snapshots[-1].records[node].history]

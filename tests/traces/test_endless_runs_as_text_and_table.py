"""Sentences and table of a run without end: where nodes stay, and how far each ballot gets."""

import pytest

import poqi_traces
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import BallotChange, SignedPrediction
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.protocols import hardened
from poqi_core.runs.run import Delivery, Run
from poqi_traces.drawings.endless import endless_slide
from poqi_traces.text.endless import why_endless
from tests.core.helpers.timely_runs import timely_run
from tests.traces.helpers.slide_tables import cells_of

BEFORE = ["", "before the network is timely / time 0", "the network is timely / from time 1 on"]


def told(run: Run) -> tuple[str, list[list[str]]]:
    trace = poqi_traces.record(run, None)
    steps = poqi_traces.replay(trace)
    return why_endless(trace, steps), cells_of(endless_slide(trace, steps, []))


def refusing(monkeypatch, kinds: str, nodes=range(4)) -> None:
    """Let ``nodes`` refuse the types of messages that ``kinds`` names."""
    handle = hardened.on_message

    def on_message(node, sender, message):
        is_refused = node.id in nodes and type(message).__name__ in kinds.split()
        return Reason.UNEXPECTED if is_refused else handle(node, sender, message)

    monkeypatch.setattr(hardened, "on_message", on_message)


def test_too_few_nodes_resend_their_messages_forever() -> None:
    lie = Delivery(0, Received(3, BallotChange(3, 0, 7, None)), 16)
    _, table = told(timely_run("A???", 15, 24, Delivery(0, Sample(0, 0)), lie))
    assert table[:3] == [
        [*BEFORE, "the loop / the same steps, again and again"],
        ["nodes 1, 2 / Byzantine", *["sends nothing"] * 3],
        ["node 3 / Byzantine", "sends nothing", "sends nothing", "ballot change to 0"],
    ]
    words, table = told(timely_run("AA??", 15, 24))
    assert words == (
        "Nodes 0 and 1 wait in ballot 1 with 2 ballot changes (a quorum is 3), and resending does "
        "not help."
    )
    waiting = (
        "waits forever for ballot changes (has 2 of 3), a decision proof or changes to a later "
        "ballot (has 0 of 2) / resends its ballot change"
    )
    assert [row[1:] for row in table[2:]] == [
        ["in ballot 0", "in ballot 1", f"{waiting} / resends its signed prediction"],
        ["in ballot 0", "in ballot 1", waiting],
    ]


@pytest.mark.slow
def test_a_node_that_refuses_commits_and_proofs_is_left_behind(monkeypatch) -> None:
    refusing(monkeypatch, "EvidenceCommit DecisionProof", [2])
    words, table = told(timely_run("AAA?", 15, 24, timeout="none"))
    refused = f"refuses the commit, as {Reason.UNEXPECTED.value}"
    assert words == (
        "Nodes 0 and 1 decided sample 0, but no proof makes node 2 decide. "
        f"Node 2 waits in ballot 0, which no timeout ends. Node 2 {refused}."
    )
    assert table[0] == [*BEFORE, "deadlock / nothing happens any more"]
    assert table[2:] == [
        ["nodes 0, 1 / predict A", "in ballot 0", "has decided", ""],
        ["node 2 / predicts A", "in ballot 0", "in ballot 0 / locked in ballot 0", refused],
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "failure"),
    [
        ("SignedPrediction", "the honest leader proposes nothing"),
        ("Proposal", "the honest leader's proposal gets 1 prepare (a quorum is 3)"),
        ("EvidencePrepare", "3 honest nodes prepare, but none commits"),
        ("EvidenceCommit", "the commits of 3 honest nodes lead to no decision"),
    ],
)
def test_each_ballot_of_a_loop_is_told_as_far_as_it_gets(kind, failure, monkeypatch) -> None:
    refusing(monkeypatch, kind)
    words, _ = told(timely_run("AAA?", 22, 42))
    assert words.startswith(f"In ballot 2, {failure}. In ballot 3, the leader is faulty. Node")


@pytest.mark.slow
def test_each_ballot_of_a_loop_has_a_column(monkeypatch) -> None:
    refusing(monkeypatch, "Proposal")
    lie = Delivery(0, Received(3, SignedPrediction(3, 0, 0)), 35)
    _, table = told(timely_run("AAA?", 22, 42, lie))
    refused = f"refuses the proposal, as {Reason.UNEXPECTED.value} / changes the ballot"
    waiting = "waits for a proposal / changes the ballot"
    assert [row[3:] for row in table] == [
        ["the loop / ballot 2 / leader: node 2", "the loop / ballot 3 / leader: node 3"],
        ["sends nothing", "signed prediction to 0"],
        [refused, waiting],
        ["waits for prepares (has 1 of 3) / changes the ballot", waiting],
    ]

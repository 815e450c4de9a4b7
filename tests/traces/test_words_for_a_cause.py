"""The opening sentences say each fault of a given cause, and no other."""

from dataclasses import replace

import pytest

from poqi_core.config import Config
from poqi_core.messages.events import Crash, Received, TimeOut
from poqi_core.messages.message_types import (
    BallotChange,
    Commit,
    Decision,
    Prepare,
    PrePrepare,
    Relay,
    SignedPrediction,
    ViewChange,
)
from poqi_core.misbehaviour import Misbehaviour
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import CRASH, parse_partition
from poqi_core.runs.run import Delivery
from poqi_traces.counterfactuals.lies import Lie
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.text.cause import cause_in_words
from tests.traces.helpers.trace_runs import NOTHING, by_name, two_words

A, B = 0, 1
COMMIT, VOTE = Commit(1, A, A, 0, NOTHING), ViewChange(1, 1, True, NOTHING)
HONEST = {"honest": (0, 1, 2, 3)}
STAND_IN = replace(two_words(), predicted=({0: B},))


def said(run: dict, *, is_tested: bool = True, **faults) -> str:
    trace = replace(by_name()["two words"].trace(), run=replace(two_words(), **run))
    return cause_in_words(trace, Cause(is_tested, **faults), "it fails")


def missing(absence: Absence, message=COMMIT, sender: int = 1, receiver: int = 2) -> Missing:
    return Missing(sender, receiver, message, absence, 5, (0, 0), 4)


LOST, LATE = missing(Absence.LOST), missing(Absence.LATE)
THE_COMMIT = "the commit of node 1 in view 0"
NEVER = f"Node 2 never got {THE_COMMIT} (lost in round 5), so it fails"


@pytest.mark.parametrize(
    ("run", "faults", "words"),
    [
        ({}, {"is_tested": False}, "Node 0 is Byzantine, and it fails."),
        (HONEST, {"is_tested": False}, "No node lied, yet it fails."),
        (HONEST, {}, "No node lied, yet it fails."),
        ({}, {}, "No faulty node is needed: it fails."),
        (
            {},
            {"is_complete": True, "honest_run": STAND_IN},
            "No fault is needed: it fails. "
            "The run also violates agreement if node 0 is honest and predicts B.",
        ),
        (
            {"truth": ((0, A),)},
            {"honest_run": STAND_IN},
            "No fault is needed if the real answer of node 0 is B: it fails.",
        ),
        (
            {"truth": ((0, A),)},
            {"honest_run": STAND_IN, "losses": True},
            "The network lost a message, so it fails. No faulty node is needed: "
            "the run also violates agreement if node 0 is honest and predicts B.",
        ),
        (
            {"config": Config(4, 1, HARDENED)},
            {"losses": True},
            "The network lost a message or outlasted a timer, so it fails.",
        ),
        (HONEST, {"missing": [[LOST]], "losses": True}, f"{NEVER}, though no node lied."),
        ({}, {"missing": [[LOST]], "awaited": [[LOST]]}, f"{NEVER}."),
        (
            {"network": "lossy"},
            {"missing": [[LOST]], "awaited": [[LOST, LOST._replace(receiver=3)]]},
            f"{NEVER}. Nodes 2 and 3 still wait for {THE_COMMIT}, lost in round 4.",
        ),
        (
            {},
            {"missing": [[LOST], [LATE]], "losses": True},
            f"Node 2 never got {THE_COMMIT} (lost in round 5), and "
            f"node 2 did not get {THE_COMMIT} in time, so it fails.",
        ),
        (
            {"deliveries": (Delivery(2, TimeOut(0), 3),)},
            {"early_timers": [0], "losses": True},
            "The timer of node 2 expired too early, in round 3, so it fails.",
        ),
        (
            {"partition": parse_partition("0,1/2,3")},
            {"partition": True},
            "The partition 0,1/2,3 lost the messages between its groups, so it fails.",
        ),
        (
            {},
            {"faulty": [0], "liars": [0], "missing": [[LATE]]},
            "Node 0 lied, so it fails. "
            f"The run also needs a delay: node 2 did not get {THE_COMMIT} in time.",
        ),
        (
            {},
            {"faulty": [0], "missing": [[missing(Absence.WITHHELD, sender=0)]]},
            "Node 0 withheld its commit in view 0 from node 2, so it fails.",
        ),
        (
            {"honest": (1, 2)},
            {"faulty": [0, 3]},
            "Node 0 withheld or mistimed messages, and node 3 sent nothing, so it fails.",
        ),
        (
            {
                "honest": (1,),
                "network": "rounds",
                "fault": CRASH,
                "deliveries": (Delivery(0, Crash()), Delivery(2, Crash())),
            },
            {"faulty": [0, 2, 3]},
            "Nodes 0 and 2 crashed, and node 3 was crash-faulty, so it fails.",
        ),
    ],
)
def test_each_fault_has_its_clause(run: dict, faults: dict, words: str) -> None:
    assert said(run, **faults) == words


@pytest.mark.parametrize(
    ("message", "senders", "samples", "words"),
    [
        (VOTE, (1, 3), 1, "votes against the primary of nodes 1 and 3 in view 0"),
        (BallotChange(1, 0, 2, None), (1,), 1, "ballot change of node 1 in ballot 2"),
        (
            Relay(1, SignedPrediction(3, 1, A), 0),
            (1,),
            2,
            "prediction of node 3 from node 1 for sample 1",
        ),
    ],
)
def test_missing_messages_are_named_with_their_place(message, senders, samples, words) -> None:
    group = [missing(Absence.LATE, message, sender) for sender in senders]
    text = said({"predicted": ({},) * samples}, missing=[group])
    assert text == f"Node 2 did not get the {words} in time, so it fails."


@pytest.mark.parametrize(
    ("proof", "detail"),
    [
        ((SignedPrediction(0, 0, A), SignedPrediction(0, 0, B)), " (A and B)"),
        (
            (PrePrepare(0, A, 0, NOTHING), Commit(0, A, B, 0, NOTHING)),
            " (pre-prepare A and commit B)",
        ),
        ((COMMIT, replace(COMMIT, label=B)), ""),
        ((COMMIT, BallotChange(0, 0, 1, None)), ""),
    ],
)
def test_a_proof_is_spelt_out_only_if_that_tells_its_messages_apart(proof, detail: str) -> None:
    lies = [Lie(node, Misbehaviour("", "cheated", None), proof, frozenset()) for node in (0, 3)]
    assert said({}, liars=[0], lies=lies) == f"Node 0 lied: it cheated{detail}, so it fails."
    assert f"lied: each cheated{detail}, so" in said({}, liars=[0, 3], lies=lies)
    assert f"lied: node 3 cheated{detail}, so" in said({}, liars=[2, 3], lies=lies)


@pytest.mark.parametrize(
    ("told", "words"),
    [
        ([(1, Decision(0, B, 0)), (2, Decision(0, B, 0))], "B to nodes 1 and 2"),
        ([(1, Prepare(0, B, B, 0, NOTHING))], "B to node 1"),
        ([(1, Decision(0, A, 0))], "a decision to node 1"),  # All nodes predict A.
        (
            [(1, COMMIT), (1, VOTE), (2, Decision(0, B, 0))],
            "A and a vote against the primary to node 1; B to node 2",
        ),
        ([(1, Prepare(0, A, B, 0, NOTHING)), (1, COMMIT)], "A with final decision B to node 1"),
    ],
)
def test_claims_are_told_with_their_receivers(told, words: str) -> None:
    deliveries = tuple(Delivery(node, Received(0, message)) for node, message in told)
    lies = [Lie(0, None, (message,), frozenset([step])) for step, (_, message) in enumerate(told)]
    text = said({"deliveries": deliveries}, liars=[0], lies=lies)
    assert text == f"Node 0 lied: it sent {words}, so it fails."

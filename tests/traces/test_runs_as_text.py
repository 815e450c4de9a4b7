"""PoQI describes runs, steps and messages in words.

The texts of some runs are compared with the golden files in ``tests/traces/golden``.  To regenerate
them, run ``POQI_REWRITE_SCENARIOS=1 pytest tests/traces/test_runs_as_text.py``, and review the
diff.
"""

import os
import re
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

import poqi_traces
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_core.config import Config
from poqi_core.messages.events import (
    CollectionClosed,
    Event,
    NextSample,
    Received,
    RoundEnded,
    TimeOut,
)
from poqi_core.messages.message_types import (
    BallotChange,
    Decision,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Prepare,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
    ViewChange,
)
from poqi_core.messages.prediction import ZERO
from poqi_core.readings import HARDENED, LITERAL, PAPER, SYNCHRONOUS
from poqi_core.runs.run import Delivery
from poqi_traces.text.words import parse_pattern, pattern, reward_in_words
from tests.traces.helpers.trace_runs import (
    NOTHING,
    at_random,
    by_name,
    evidence,
    one_supporter,
    question,
    two_words,
)

GOLDEN = Path(__file__).parent / "golden"


def _compare(name: str, text: str) -> None:
    path = GOLDEN / name.replace(" ", "_")
    if os.environ.get("POQI_REWRITE_SCENARIOS"):
        path.write_text(text, encoding="utf-8")
    else:
        assert text == path.read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("name", by_name())
def test_a_run_is_told_written_and_drawn_as_before(name: str) -> None:
    trace = by_name()[name].trace()
    shown = poqi_traces.show(trace)
    assert shown.isascii()
    assert all(len(line) <= 100 for line in shown.splitlines())
    _compare(f"{name}.txt", shown)
    if name in ("forged final", "two words with vectors", "one supporter"):
        _compare(f"{name}.itf.json", poqi_traces.write(trace))
    if name == "forged final":
        _compare(f"{name}.svg", poqi_traces.svg(trace))
        everything = poqi_traces.show(trace, everything=True)
        assert "  10  node 3 classifies sample 0 as B\n" in everything
        assert "left out" not in everything


def test_a_broadcast_is_told_round_by_round() -> None:
    run = random_run(question(SYNCHRONOUS, "?AAB", "rounds"), 1, 0).run
    trace = poqi_traces.record(run, None)
    trace = replace(trace, origin=trace.origin._replace(version=""))
    _compare("broadcast.txt", poqi_traces.show(trace))


READINGS = {
    "paper": PAPER,
    "literal": LITERAL,
    "collecting": replace(PAPER, collect=3, timeout="vote"),
    "early conflict": replace(PAPER, collect="round", conflict_after=1),
    "hardened": HARDENED,
    "synchronous": SYNCHRONOUS,
    "hardened, but lax": replace(HARDENED, lock="none"),
}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", READINGS)
def test_whatever_changes_is_told(name: str) -> None:
    told: set[str] = set()
    for network in ("rounds",) if name == "synchronous" else ("asynchronous", "rounds"):
        for patterns in ("?AAB,?ABA", "ABCA,AAAA"):
            asked = question(READINGS[name], patterns, network)
            for step in poqi_traces.story(poqi_traces.record(random_run(asked, 1, 0).run, None)):
                assert step.changes, step
                told.update(step.changes)
    if name == "early conflict":
        assert "declares sample 0 a conflict sample" in told
        assert "remembers the labels of conflict sample 0: A - - A" in told
        assert "DECIDES A for sample 0 by the most honest rule" in told


def test_what_has_no_effect_is_told_with_its_reason() -> None:
    run = replace(two_words(), deliveries=two_words().deliveries[:1] * 2)
    (_, step) = poqi_traces.story(poqi_traces.record(run, None))
    assert step.changes == ("ignores it: the node has it already",)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", [*by_name(), "integrity", "total-order-strict"])
def test_the_steps_that_are_left_out_are_not_needed(name: str) -> None:
    """The steps that a violation depends on form a valid run, with the same violation."""
    found = {**by_name(), **at_random()}[name]
    trace = found.trace()
    steps = zip(trace.run.deliveries, poqi_traces.story(trace), strict=True)
    needed = tuple(delivery for delivery, step in steps if step.needed)
    shorter = replace(trace.run, deliveries=needed)
    assert poqi_traces.record(shorter, found.name).violation == trace.violation


def test_a_violation_depends_on_the_predictions_that_a_faulty_node_quotes() -> None:
    """A step is needed for a violation if a faulty node quotes what was signed in this step.

    Node 3 signs its prediction in step 3.  The violation needs this step only if the faulty node 0
    quotes the prediction in its proposal.
    """
    assert not poqi_traces.story(by_name()["one supporter"].trace())[2].needed
    trace = poqi_traces.record(one_supporter("DA-C"), "decided-validity", profile="hardened")
    assert poqi_traces.story(trace)[2].needed


def test_a_decision_by_a_proof_and_one_for_no_label_are_told() -> None:
    run = one_supporter()
    proof = DecisionProof(0, 0, 0, evidence("DAB-"), 0b111)
    proved = replace(run, deliveries=(*run.deliveries[:9], Delivery(2, Received(0, proof))))
    told = poqi_traces.story(poqi_traces.record(proved, None))[-1].changes
    assert "computes the outcome from this evidence on the proof of a quorum of commits (3)" in told
    assert "DECIDES D for sample 0 by the most honest rule" in told
    published = replace(run, config=replace(run.config, readings=HARDENED))
    shown = " ".join(poqi_traces.show(poqi_traces.record(published, None)).split())
    assert "leaves sample 0 undecided, as agreed" in shown
    assert "node 1 has finished; decided that sample 0 has no label" in shown


def told_at_node_1(event: Event) -> str:
    """Return the words for ``event``, as the first step in a file that may not replay."""
    trace = poqi_traces.record(two_words(), None)
    first, second = trace.snapshots[:2]
    delivery = Delivery(1, event)
    run = replace(trace.run, deliveries=(delivery,))
    edited = replace(trace, run=run, snapshots=(first, second._replace(delivery=delivery)))
    return poqi_traces.story(edited)[0].what


@pytest.mark.parametrize(
    ("event", "words"),
    [
        (TimeOut(3), "node 1: its timer for view 3 expires"),
        (CollectionClosed(0), "node 1: the round for predictions of view 0 is over"),
        (RoundEnded(0, 2), "node 1: round 2 of sample 0 is over"),
        (NextSample(1, 4), "node 1 is told to continue with sample 1 in view 4"),
        (Received(0, Decision(0, 0, 0)), "node 0 (Byzantine) -> node 1: decision A, view 0"),
    ],
)
def test_what_happens_is_told_in_words(event: Event, words: str) -> None:
    assert told_at_node_1(event) == words


LOCK = PreparedCertificate(0, evidence("A-BB"), 0b1011)
SPELLED = "[A from node 0; B from nodes 2 and 3]"
LOCKED = "lock on this evidence of ballot 0 by nodes 0, 1 and 3"


@pytest.mark.parametrize(
    ("message", "words"),
    [
        (ViewChange(2, 1, True, NOTHING), "view-change against the primary of view 0"),
        (
            ViewChange(2, 1, False, NOTHING),
            "view-change without an objection to the primary of view 0",
        ),
        (Prepare(0, 0, 0, 3, NOTHING), "prepare A, view 3, relaying the prepare of node 0"),
        (
            Relay(2, SignedPrediction(0, 0, 1), 0b101),
            "prediction B of node 0, sample 0, signed by nodes 0 and 2",
        ),
        (SignedPrediction(2, 2, 0), "signed prediction A, sample 2"),
        (
            Proposal(2, 0, 1, evidence("A-BB"), LOCK),
            f"proposal of evidence {SPELLED}, sample 0, ballot 1, for the {LOCKED}",
        ),
        (
            EvidencePrepare(2, 0, 3, evidence("AA")),
            "prepare of evidence [A from nodes 0 and 1], sample 0, ballot 3",
        ),
        (
            EvidenceCommit(2, 0, 3, evidence("AA")),
            "commit of evidence [A from nodes 0 and 1], sample 0, ballot 3",
        ),
        (
            EvidenceCommit(2, 0, 3, (SignedPrediction(2, 0, 26),)),
            "commit of evidence [(26) from node 2], sample 0, ballot 3",
        ),
        (BallotChange(2, 0, 1, None), "change to ballot 1 of sample 0, without a lock"),
        (
            BallotChange(2, 0, 2, LOCK),
            f"change to ballot 2 of sample 0, locked on evidence {SPELLED} of ballot 0 by "
            "nodes 0, 1 and 3",
        ),
        (
            DecisionProof(2, 0, 0, evidence("AAA"), 0b111),
            "proof of evidence [A from nodes 0, 1 and 2], sample 0, ballot 0: "
            "commits by nodes 0, 1 and 2",
        ),
    ],
)
def test_a_message_is_told_in_words(message: Message, words: str) -> None:
    assert told_at_node_1(Received(2, message)) == f"node 2 -> node 1: {words}"


@pytest.mark.slow  # Tries many drawn inputs.
@given(
    st.dictionaries(
        st.integers(0, 9), st.integers(-1, 1000) | st.integers(ZERO - 100, ZERO + 10**9)
    )
)
def test_every_pattern_can_be_written_and_read(predicted: dict[int, int]) -> None:
    labels = parse_pattern(pattern(predicted, 10))
    assert {node: label for node, label in enumerate(labels) if label is not None} == predicted


@pytest.mark.parametrize(
    ("conjunct", "told"),
    [
        ("decided label 0 for sample 0 and node 2", "decided label A for sample 0 and node 2"),
        ("2 times at node 1, with labels 1 and 26", "2 times at node 1, with labels B and (26)"),
        ("sample 1, though every node predicted 0", "sample 1, though every node predicted A"),
        ("of sample 0 from (0: 2, 3: -1)", "of sample 0 from (0: C, 3: _)"),
    ],
)
def test_a_reason_names_labels_by_letters_and_nothing_else(conjunct: str, told: str) -> None:
    breach = poqi_traces.Breach("agreement", conjunct, ())
    assert poqi_traces.reason(replace(by_name()["two words"].trace(), breach=breach)) == told


@pytest.mark.slow
def test_a_file_of_a_core_that_was_edited_since_is_not_given_the_new_quorum(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name in ("forged final", "no lock"):
        trace = by_name()[name].trace()
        monkeypatch.setattr(Config, "quorum", property(lambda config: 4))
        told = poqi_traces.show(trace)
        monkeypatch.undo()
        assert "This version of PoQI acts differently" in told
        assert "has 2 prepares" in " ".join(told.split())
        assert not re.findall(r"quorum \D*?\d| of \d prepares", told)


@pytest.mark.parametrize(
    ("reward", "words"),
    [("1234/3", "411.33"), ("4/3", "1.33"), ("1/3", "0.33"), ("1/3000", "0.00033"), ("7", "7")],
)
def test_a_reward_has_two_decimals_or_below_1_two_digits(reward: str, words: str) -> None:
    assert reward_in_words(Fraction(reward)) == words

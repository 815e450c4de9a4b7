"""The summaries say of real messages, states and moves what the duties take them to say."""

from collections import deque
from dataclasses import replace
from functools import cache

import pytest

from poqi_checker.poqi_protocol.conformance import duties, summaries
from poqi_checker.poqi_protocol.conformance.summaries import BALLOTS, SAMPLES
from poqi_core import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidenceCommit,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
)
from poqi_core.messages.prediction import Batch
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import Answered, BallotLog, Candidate, initial
from poqi_core.node.step_outputs import Send
from poqi_core.readings import HARDENED
from tests.checker.helpers.boundary_cases import Flip, case, check_boundaries

CONFIG = Config(4, 1, HARDENED, samples=7, proofs=3)
FITS, TOO_LONG = Batch(9, (1, 1)), Batch(9, (1, 1, 1))  # In sample 5 of 7.
FOREIGN = Received(0, Relay(0, SignedPrediction(0, 0, 1), 1))


def evidence_of(label=FITS, sample=5, nodes=3):
    return tuple(SignedPrediction(node, sample, label) for node in range(nodes))


def lock_of(ballot=1, label=FITS):
    return PreparedCertificate(ballot, evidence_of(label), 0b111)


def proof_of(sample, signers=0b111):
    return DecisionProof(0, sample, 0, evidence_of(1, sample), signers)


def missed(due) -> set[str]:
    return {name for name, holds in due if not holds}


VALID = {
    SignedPrediction(0, 5, 1): [case(label=Flip(1, -9)), case(sample=Flip(SAMPLES - 1, SAMPLES))],
    BallotChange(0, 5, 2, None): [
        case(lock=Flip(lock_of(1), lock_of(2))),
        case(lock=Flip(lock_of(), lock_of(label=TOO_LONG))),
        case(ballot=Flip(BALLOTS - 1, BALLOTS)),
    ],
    Proposal(0, 5, 2, evidence_of(), None): [
        case(lock=Flip(lock_of(1), lock_of(2))),
        case(lock=Flip(lock_of(), lock_of(label=1))),
    ],
    EvidenceCommit(0, 5, 2, evidence_of()): [
        case(node=Flip(0, 1)),
        case(evidence=Flip(evidence_of(), evidence_of(TOO_LONG))),
        case(sample=Flip(6, 7), evidence=Flip(evidence_of(1, 6), evidence_of(1, 7))),
    ],
    proof_of(5): [case(signers=Flip(0b111, 0b11)), case(signers=Flip(0b1111, 0b10111))],
}


@pytest.mark.parametrize("message", VALID, ids=lambda message: type(message).__name__)
def test_a_message_is_valid_up_to_each_limit(message):
    def is_valid(fields):
        return summaries.message_summary(CONFIG, 0, replace(message, **fields)).is_valid

    check_boundaries(is_valid, VALID[message])


def test_neither_a_foreign_message_nor_a_proof_by_half_of_n_and_f_is_valid():
    assert not summaries.message_summary(CONFIG, 0, FOREIGN.message).is_valid
    proof = DecisionProof(0, 5, 0, evidence_of(nodes=4), 0b111)
    assert not summaries.message_summary(replace(CONFIG, nodes=5), 0, proof).is_valid


def test_a_summary_has_what_the_node_holds_of_each_peer():
    collected = SignedPrediction(0, 5, 1), SignedPrediction(2, 5, 1)
    changes = (BallotChange(1, 5, 3, lock_of(1)),)
    log = BallotLog(2, collected, changes, Candidate(evidence_of(), 0b10, False, 0b100), lock_of(0))
    state = initial(CONFIG, 0, sample=5)._replace(ballots=log, answered=(Answered(2, 4, 7),))
    summary = summaries.state_summary(CONFIG, state)
    assert summary[:10] == (0, 5, False, 2, 3, True, True, evidence_of(), False, 0)
    assert summary.known[1] == (1, 3, 1, False, True, False, -1, -1)
    assert summary.known[2] == (2, -1, -1, True, False, True, 4, 7)


def holding(ballot=2, **log):
    return {"ballots": BallotLog(ballot, **log)}


ASSUMED = {
    "note answers only about samples that exist": case(
        answered=Flip((Answered(1, 0, 0),), (Answered(1, -1, 0),))
    ),
    "hold no prediction beyond the last sample": case(prediction=Flip(FITS, TOO_LONG)),
    "ask for no second input": case(prediction=1, decided=Flip(False, True)),
    "ask for its input": case(decided=Flip(False, True)),
    "drop the ballot changes that are over": Flip(
        *(holding(changes=(BallotChange(1, 5, ballot, None),)) for ballot in (2, 1))
    ),
    "hold no evidence beyond the last sample": Flip(
        *(holding(candidate=Candidate(evidence_of(label))) for label in (FITS, TOO_LONG))
    ),
    "keep its proofs in order": case(
        proofs=Flip((proof_of(3), proof_of(4)), (proof_of(3), proof_of(5)))
    ),
    "keep only valid proofs": case(proofs=Flip((proof_of(4),), (proof_of(4, 0b11),))),
    "count its own ballot change": Flip(holding(0), holding(1)),
}


@pytest.mark.parametrize("duty", ASSUMED)
def test_a_duty_of_a_state_is_due_at_the_start_and_after_a_move(duty):
    start = initial(CONFIG, 0, sample=5)
    stays, _ = summaries.handled(CONFIG, start, BallotTimeOut(0, 0))
    for due in (
        lambda state: summaries.of_first_state(CONFIG, state),
        lambda state: summaries.duties_of(CONFIG, stays._replace(after=state), None),
    ):
        check_boundaries(
            lambda fields, due=due: duty not in missed(due(start._replace(**fields))),
            [ASSUMED[duty]],
        )


def test_the_invariant_of_agreement_is_due_at_the_start():
    start, duty = initial(CONFIG, 0), "keep the invariant of the proof of agreement"
    assert duty not in missed(summaries.of_first_state(CONFIG, start))
    assert duty in missed(summaries.of_first_state(CONFIG, start._replace(decided=True)))


def test_a_move_is_proved_only_from_a_state_that_does_its_duties():
    due = summaries.assumed_of(CONFIG, initial(CONFIG, 0)._replace(decided=True, **holding(1)))
    assert {"ask for its input", "count its own ballot change"} < missed(due)


@pytest.mark.parametrize(
    "fields",
    [holding(1), {"answered": (Answered(1, 0, 0),)}, {"early": (Received(1, proof_of(6)),)}],
)
def test_a_first_state_has_heard_nothing(fields):
    due = summaries.of_first_state(CONFIG, initial(CONFIG, 0)._replace(**fields))
    assert "begin in ballot 0, with nothing heard" in missed(due)


def test_the_proof_covers_the_awaited_input_and_numbers_within_the_limits():
    def is_covered(values):
        state = initial(CONFIG, 0, sample=values.get("sample", 5))
        state = state._replace(prediction=values.get("own"), **holding(values.get("ballot", 0)))
        return summaries.is_covered(CONFIG, state, values.get("event", BallotTimeOut(0, 0)))

    cases = [
        case(sample=Flip(SAMPLES - 1, SAMPLES)),
        case(ballot=Flip(BALLOTS - 2, BALLOTS - 1)),
        case(event=Flip(Sample(5, FITS), Sample(5, TOO_LONG))),
        case(event=Sample(5, 1), own=Flip(None, 1)),
    ]
    check_boundaries(is_covered, cases)


@cache
def real_moves():
    """Return the moves in which nodes 1 to 3 decide two samples; node 0 only asks, too late."""
    states = {node: initial(CONFIG, node) for node in (1, 2, 3)}
    moves = []
    events = Sample(0, 1), BallotTimeOut(0, 0), FOREIGN, Received(0, proof_of(6))
    events += BallotCollectionClosed(0, 1), Sample(1, 1)
    for first in (*events, BallotCollectionClosed(1, 0), Received(0, BallotChange(0, 0, 1, None))):
        waiting = deque((node, first) for node in states)
        while waiting:
            node, event = waiting.popleft()
            taken, reason = summaries.handled(CONFIG, states[node], event)
            moves.append((taken, reason))
            states[node] = taken.after
            for send in taken.sends:
                waiting += [
                    (peer, Received(node, send.message)) for peer in send.recipients if peer
                ]
    assert [state.sample for state in states.values()] == [2, 2, 2]
    return moves


def test_real_moves_miss_no_duty():
    for taken, reason in real_moves():
        assert not missed(summaries.duties_of(CONFIG, taken, reason)), taken


def missed_if(change, reason=None) -> set[str]:
    """Return the duties that real moves with outputs miss, if ``change`` is made to each."""
    moves = [change(taken) for taken, _ in real_moves() if taken.outputs and taken.before.node < 3]
    return set().union(*(missed(summaries.duties_of(CONFIG, taken, reason)) for taken in moves))


def test_a_move_misses_the_duty_of_each_message_that_it_does_not_send():
    def silenced(taken):
        others = [output for output in taken.outputs if not isinstance(output, Send)]
        return taken._replace(outputs=others)

    assert missed_if(silenced) == {
        *("send its prepare", "send its proposal", "send its commit", "announce its new ballot"),
        *("send its ballot change on each timeout", "send its prediction to the new leader"),
        "answer a late node with the proof",
    }


def after_with(**fields):
    return lambda taken: taken._replace(after=taken.after._replace(**fields))


def with_fields(**fields):
    return lambda taken: taken._replace(**fields)


OTHER_INPUTS = Send((0,), SignedPrediction(1, 0, FITS))
CHANGES = {
    "keep the proof of its decision": (after_with(proofs=()), None),
    "take its input and keep it": (after_with(prediction=None), None),
    "leave the buffer to step until it decides": (after_with(early=(FOREIGN,)), None),
    "send only valid messages": (with_fields(outputs=[OTHER_INPUTS]), None),
    "change its state only with an output": (with_fields(outputs=[]), None),
    "leave alone an event that waits": (with_fields(), Reason.EARLY),
    "let no message of another protocol wait": (with_fields(event=FOREIGN), Reason.EARLY),
    "answer with a reason or with None": (with_fields(), True),
}


@pytest.mark.parametrize("duty", CHANGES)
def test_a_changed_move_misses_its_duty(duty):
    assert duty in missed_if(*CHANGES[duty])


def test_leaders_must_take_turns_only_within_the_limits(monkeypatch):
    states = initial(CONFIG, 0, sample=5), initial(CONFIG, 1)
    assert [*summaries.of_leaders(CONFIG, *states, 2)] == [
        duties.Duty("choose the leader only by sample, ballot, view and rewards", True),
        duties.Duty("let f+1 nodes lead any f+1 ballots in a row", True),
    ]
    monkeypatch.setattr(Config, "leader", lambda config, sample, ballot: 0)
    assert missed(summaries.of_leaders(CONFIG, *states, BALLOTS - 1))
    assert not missed(summaries.of_leaders(CONFIG, *states, BALLOTS))


@pytest.mark.parametrize(("quorum", "signers"), [(5, 4), (5, 5), (6, 5), (6, 6)])
def test_a_lock_and_a_proof_need_the_quorum_of_the_code(quorum, signers, monkeypatch):
    monkeypatch.setattr(Config, "quorum", property(lambda config: quorum))
    evidence = evidence_of(1, nodes=6)
    lock = PreparedCertificate(1, evidence, (1 << signers) - 1)
    for message in (
        BallotChange(0, 5, 2, lock),
        Proposal(0, 5, 2, evidence, lock),
        DecisionProof(0, 5, 0, evidence, lock.signers),
    ):
        summary = summaries.message_summary(replace(CONFIG, nodes=7), 0, message)
        assert summary.is_valid == (signers >= quorum), message

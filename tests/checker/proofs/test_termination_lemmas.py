"""The duties lead to a decision, and each of them is needed for that."""

import pytest
import z3

from poqi_checker.poqi_protocol.proofs.induction import QuantifiedLemma
from poqi_checker.poqi_protocol.proofs.solver import ProofVerdict
from poqi_checker.poqi_protocol.proofs.termination import TERMINATION_THEOREM, queries
from tests.checker.helpers.every_duty import all_duties
from tests.soaking import scaled

NEEDED_BY = {
    "input": [
        "stay in its sample until it decides, and never return to a ballot",
        "take its input and keep it",
    ],
    "turns": ["let f+1 nodes lead any f+1 ballots in a row"],
    "always: a node moves": [
        "run its ballot's timer exactly from when a quorum has entered",
        "follow f+1 nodes to a later ballot",
        "count its own ballot change",
        "commit on a quorum of prepares",
        "decide on a quorum of commits",
        "begin a later sample afresh",
        "leave a ballot only on its timeout, or with f+1 nodes ahead",
        "prepare only after a quorum has entered its ballot",
        "note only answers that it was asked for",
        "hold only ballot changes that it has got",
        "keep the proof of its decision",
        "keep as many proofs as it is told to",
    ],
    "always: a node sends": [
        "send only valid messages",
        "send messages only about its sample and ballot",
    ],
    "follow: a node moves": [
        "restart its timers exactly when a quorum has entered its ballot",
        "keep what it has prepared or committed",
        "keep a ballot change while it needs it",
        "take a valid ballot change",
        "send its ballot change on each timeout",
        "announce its new ballot",
    ],
    "advance: a node moves": ["leave a ballot on its timeout"],
    "late: a node moves": [
        "decide on a valid proof",
        "answer a late node with the proof",
    ],
    "meet: a node moves": ["begin a ballot afresh"],
    "decide: a node moves": [
        "collect its own prediction as the leader",
        "keep its lock and its own prediction until it prepares",
        "prepare only what the leader has proposed",
        "propose only after every honest node could report its lock",
        "propose when it has heard enough",
        "prepare a justified proposal",
        "say that an early message waits",
        "send its prediction to the new leader",
        "collect each prediction as the leader, and keep it",
        "send its prepare",
        "send its proposal",
        "send its commit",
        "count each prepare until it commits",
        "count each commit",
        "buffer an early message",
        "keep a buffered message until it is handled",
        "retry each buffered message",
    ],
    "decide: a node sends": [
        "report its own lock",
        "vote only for what it has prepared",
        "propose with the latest lock that it has heard of",
    ],
}
"""A query -> duties without which it fails."""

NEEDS = [(duty, name) for name, duties in NEEDED_BY.items() for duty in duties]


@pytest.mark.slow  # Runs a proof.
def test_the_duties_lead_to_a_decision():
    for lemma in TERMINATION_THEOREM.lemmas:
        result = lemma.answer(None)
        assert result.verdict is ProofVerdict.PROVED, result.reason


def test_every_duty_is_dropped_below():
    assert sorted(duty for duty, _ in NEEDS) == sorted(all_duties())


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(("duty", "name"), scaled(ci=NEEDS[::3], soak=NEEDS))
def test_a_lemma_fails_without_the_duty(duty, name):
    (query,) = queries(dropped=duty, named=name)
    assert query.answer(None).verdict is not ProofVerdict.PROVED


@pytest.mark.slow  # Runs a proof.
def test_no_query_is_proved_from_premises_that_contradict_each_other():
    for query in queries():
        if isinstance(query, QuantifiedLemma):
            absurd = QuantifiedLemma(query.name, query.premises, [z3.BoolVal(False)])
            assert absurd.answer(None).verdict is not ProofVerdict.PROVED, query.name

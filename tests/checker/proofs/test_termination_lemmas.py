"""The duties lead to a decision, and each of them is needed for that."""

import pytest
import z3

from poqi_checker.poqi_protocol.proofs.duty_formulas import all_duties
from poqi_checker.poqi_protocol.proofs.induction import QuantifiedLemma
from poqi_checker.poqi_protocol.proofs.solver import ProofVerdict
from poqi_checker.poqi_protocol.proofs.termination import TERMINATION_THEOREM, queries

NEEDED_BY = {
    "input": [
        "leaves its sample without a decision, or goes back",
        "does not take its input, or drops it",
    ],
    "turns": ["lets f or fewer nodes lead f+1 ballots in a row"],
    "always: a node moves": [
        "does not run its ballot's timer exactly from when a quorum has entered",
        "does not follow f+1 nodes to a later ballot",
        "miscounts its own ballot change",
        "does not commit on a quorum of prepares",
        "does not decide on a quorum of commits",
        "does not begin a later sample afresh",
        "leaves a ballot without its timeout, and without f+1 nodes ahead",
        "prepares before a quorum has entered its ballot",
        "notes an answer that it was not asked for",
        "holds a ballot change that it has not got",
        "does not keep the proof of its decision",
        "forgets a proof too soon",
    ],
    "always: a node sends": [
        "sends a message that its peers would refuse",
        "sends a message about another sample or ballot",
    ],
    "follow: a node moves": [
        "does not restart its timers exactly when a quorum has entered its ballot",
        "forgets what it has prepared or committed",
        "forgets a ballot change",
        "ignores a ballot change",
        "does not send its ballot change after a timeout",
        "does not announce its new ballot",
    ],
    "advance: a node moves": ["stays in a ballot after its timeout"],
    "late: a node moves": [
        "does not decide on a valid proof",
        "does not answer a late node with the proof",
    ],
    "meet: a node moves": ["does not begin a ballot afresh"],
    "decide: a node moves": [
        "does not collect its own prediction",
        "changes its lock, or forgets its own prediction, before it prepares",
        "prepares what the leader has not proposed",
        "proposes before every honest node could report its lock",
        "proposes nothing, though it has heard enough",
        "refuses a justified proposal",
        "drops a message that has come too early",
        "does not send its prediction to the new leader",
        "ignores or forgets a prediction",
        "does not send its prepare",
        "does not send its proposal",
        "does not send its commit",
        "ignores or forgets a prepare",
        "ignores or forgets a commit",
        "does not keep an early message",
        "forgets an early message",
        "does not retry an early message",
    ],
    "decide: a node sends": [
        "reports another lock than its own",
        "votes for what it has not prepared",
        "proposes without the latest lock that it has heard of",
    ],
}
"""A query -> duties without which it fails."""

NEEDS = [(duty, name) for name, duties in NEEDED_BY.items() for duty in duties]


@pytest.mark.slow
def test_the_duties_lead_to_a_decision():
    for lemma in TERMINATION_THEOREM.lemmas:
        result = lemma.answer(None)
        assert result.verdict is ProofVerdict.PROVED, result.reason


def test_every_duty_is_dropped_below():
    assert sorted(duty for duty, _ in NEEDS) == sorted(all_duties())


@pytest.mark.slow
@pytest.mark.parametrize(("duty", "name"), NEEDS)
def test_a_lemma_fails_without_the_duty(duty, name):
    (query,) = queries(dropped=duty, named=name)
    assert query.answer(None).verdict is not ProofVerdict.PROVED


@pytest.mark.slow
def test_no_query_is_proved_from_premises_that_contradict_each_other():
    for query in queries():
        if isinstance(query, QuantifiedLemma):
            absurd = QuantifiedLemma(query.name, query.premises, [z3.BoolVal(False)])
            assert absurd.answer(None).verdict is not ProofVerdict.PROVED, query.name

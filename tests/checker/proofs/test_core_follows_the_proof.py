"""The protocol's code takes only steps that the proof of agreement allows.

The proof is about an abstract protocol, in which a step is a message that an honest node signs.
Small instances are explored completely, and larger ones in random runs.
"""

from collections import Counter
from dataclasses import replace
from itertools import combinations

import pytest
from core_runs import execute

from poqi_checker.poqi_protocol.proofs.agreement import ACTIONS
from poqi_checker.poqi_protocol.proofs.conformance import AllowedSteps, NotAllowedError, comparison
from poqi_checker.poqi_protocol.proofs.solver import ProofVerdict
from poqi_checker.poqi_protocol.simulation.run import random_run
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    SignedPrediction,
)
from poqi_core.node.step_outputs import Send

EVERY_ACTION = {action.name for action in ACTIONS}


@pytest.mark.parametrize(
    ("patterns", "faults", "ballots"),
    [
        ("?A", 1, 2),
        *(
            pytest.param(*instance, marks=pytest.mark.long)
            for instance in (
                ("AB", 0, 3),
                ("AB,AA", 0, 2),
                ("AAB", 0, 2),
                ("A?AB", 1, 1),
                ("?AAA", 1, 1),
            )
        ),
    ],
)
def test_every_step_of_an_instance_is_admitted(patterns: str, faults: int, ballots: int) -> None:
    answer = comparison(patterns, faults, ballots).answer(None)
    assert answer.verdict is ProofVerdict.PROVED
    assert answer.shown is not None
    actions = {name for name in EVERY_ACTION if f" {name} " in answer.shown}
    if ballots > 1:
        assert actions == EVERY_ACTION


@pytest.mark.parametrize("runs", [10, pytest.param(500, marks=pytest.mark.long)])
def test_random_runs_take_every_action_of_the_relation_and_no_other_step(runs: int) -> None:
    actions: Counter[str] = Counter()
    for patterns in ("?AAB", "A?AB", "AB?A", "AABB"):
        question = replace(comparison(patterns, 1, 3).question, drawn=True)
        (instance,) = question.instances()
        relation = AllowedSteps(instance)
        for number in range(runs):
            signed: frozenset[Message] = frozenset()
            for executed in execute(random_run(question, 1, number).run):
                sent = {each.message for each in executed.outputs if isinstance(each, Send)}
                if sent - signed:
                    actions.update(relation.actions_for(signed, sent - signed))
                signed |= sent
    assert set(actions) == EVERY_ACTION


(FOUR,) = comparison("A?AB", 1, 2).question.instances()


def evidence(*nodes: int) -> Evidence:
    labels = FOUR.predicted[0]
    return tuple(SignedPrediction(node, 0, labels[node] or 0) for node in nodes)


def all_sign(
    nodes: tuple[int, ...], kind: type[EvidencePrepare] | type[EvidenceCommit], ballot: int = 0
) -> set[Message]:
    return {kind(node, 0, ballot, evidence(0, 2, 3)) for node in nodes}


def admitted(before: set[Message], new: Message) -> list[str]:
    return AllowedSteps(FOUR).actions_for(before, {new})


def refused(before: set[Message], new: Message) -> bool:
    with pytest.raises(NotAllowedError, match=type(new).__name__):
        admitted(before, new)
    return True


def test_forged_evidence_is_not_prepared() -> None:
    assert FOUR.predicted[0][3] == 1
    forged = (*evidence(0, 2), SignedPrediction(3, 0, 0))
    assert refused(set(), EvidencePrepare(0, 0, 0, forged))
    assert refused(set(), EvidencePrepare(0, 0, 0, evidence(0, 2)))


def test_a_second_prepare_in_a_ballot_is_not_admitted() -> None:
    before = all_sign((0,), EvidencePrepare)
    assert refused(before, EvidencePrepare(0, 0, 0, evidence(0, 1, 2)))


def test_a_commit_needs_the_prepares_of_a_quorum_and_a_ballot_that_was_not_left() -> None:
    commit = EvidenceCommit(0, 0, 0, evidence(0, 2, 3))
    for enough in combinations((0, 2, 3), 2):
        assert admitted(all_sign(enough, EvidencePrepare), commit) == ["commit"]
    assert refused(all_sign((0,), EvidencePrepare), commit)
    assert refused({*all_sign((0, 2), EvidencePrepare), BallotChange(0, 0, 1, None)}, commit)


def test_a_ballot_change_that_hides_a_lock_is_not_admitted() -> None:
    before = all_sign((0, 2), EvidencePrepare) | all_sign((0,), EvidenceCommit)
    assert refused(before, BallotChange(0, 0, 1, None))
    lock = PreparedCertificate(0, evidence(0, 2, 3), 0b0111)
    assert admitted(before, BallotChange(0, 0, 1, lock)) == ["change-locked"]


def test_a_decision_needs_the_commits_of_a_quorum() -> None:
    proof = DecisionProof(3, 0, 0, evidence(0, 2, 3), 0b0111)
    assert refused(all_sign((0,), EvidenceCommit), proof)
    assert admitted(all_sign((0, 2), EvidenceCommit), proof) == ["decide"]


def test_a_step_of_the_other_sample_changes_nothing() -> None:
    assert admitted(set(), EvidencePrepare(0, 1, 0, evidence(0, 2, 3))) == []

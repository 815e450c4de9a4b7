"""Tests of the repaired protocol: each of its readings, and attacks that it withstands.

The scenarios ``evidence_*.txt`` show how it works.
"""

import pickle
from collections.abc import Iterable
from dataclasses import replace

import pytest

from poqi_core import HARDENED, PAPER, SYNCHRONOUS, Clause, Config, ConfigError, Label
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, NextSample, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    PrePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.early_messages import can_affect
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import Candidate
from poqi_core.node.step_outputs import Decided, DecisionRule, Passed, Rejected, Undecided
from poqi_core.readings import with_changes
from tests.core.helpers.simulated_nodes import (
    ONE,
    A,
    B,
    SimulatedNodes,
    Step,
    evidence,
    start_nodes,
)

SAID = evidence("AAA-")
LOCK = PreparedCertificate(0, SAID, 0b111)
HANDED_IN = SignedPrediction(3, 0, A)


def in_ballot(ballot: int, **readings: str) -> SimulatedNodes:
    """Return a network in which only node 3 is honest, and has entered ``ballot``."""
    nodes = start_nodes("???A", with_changes(HARDENED, readings))
    for left in range(ballot):
        if left:
            locked(nodes, None, 0, 1)
        nodes.happen(3, BallotTimeOut(0, left))
    return nodes


def locked(
    nodes: SimulatedNodes, lock: PreparedCertificate | None, *others: int
) -> list[Reason | None]:
    """Let each node in ``others`` send node 3 a ballot change that contains ``lock``.

    Returns one entry per message: the reason why node 3 ignores it, or None if node 3 accepts it.
    """
    ballot = nodes.states[3].ballots.ballot
    return [nodes.receive(node, 3, BallotChange(node, 0, ballot, lock)).ignored for node in others]


def proposed(
    nodes: SimulatedNodes,
    labels: str,
    lock: PreparedCertificate | None = None,
    leader: int | None = None,
) -> Reason | None:
    """Send node 3 a proposal with the predictions ``labels``, such as ``AAB-``.

    Returns the reason why node 3 ignores the proposal, or None if it accepts it.  By default the
    sender is the leader of the ballot.
    """
    ballot = nodes.states[3].ballots.ballot
    author = ballot if leader is None else leader
    return nodes.receive(author, 3, Proposal(author, 0, ballot, evidence(labels), lock)).ignored


# Attacks by faulty nodes


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (SignedPrediction(2, 0, A), Reason.NOT_THE_SENDER),
        (EvidencePrepare(2, 0, 1, SAID), Reason.NOT_THE_SENDER),
        (EvidenceCommit(2, 0, 1, SAID), Reason.NOT_THE_SENDER),
        (BallotChange(2, 0, 1, None), Reason.NOT_THE_SENDER),
        (DecisionProof(2, 0, 0, SAID, 0b111), Reason.NOT_THE_SENDER),
        (Proposal(2, 0, 2, SAID, None), Reason.NOT_THE_SENDER),
        (SignedPrediction(1, 0, -2), Reason.MALFORMED),
        (EvidencePrepare(1, 0, -1, SAID), Reason.MALFORMED),
        (Proposal(1, 0, 0, SAID, None), Reason.NOT_THE_PRIMARY),
        (Proposal(1, 0, 5, SAID, None), Reason.EARLY),
        (Proposal(1, 0, 1, evidence("AA--"), None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, (*SAID[:2], SAID[1]), None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, SAID[::-1], None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, (*SAID, SignedPrediction(4, 0, A)), None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, (*SAID, SignedPrediction(3, 1, A)), None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, (*SAID, SignedPrediction(3, 0, -2)), None), Reason.INVALID_EVIDENCE),
        (Proposal(1, 0, 1, evidence("BBB-"), LOCK), Reason.INVALID_LOCK),
        (EvidencePrepare(1, 0, 0, SAID), Reason.STALE),
        (EvidencePrepare(1, 0, 1, SAID), Reason.EARLY),
        (EvidenceCommit(1, 0, 0, SAID), Reason.STALE),
        (EvidenceCommit(1, 0, 1, SAID), Reason.EARLY),
        (BallotChange(1, 0, 0, None), Reason.STALE),
        (BallotChange(1, 0, 1, replace(LOCK, signers=0b011)), Reason.INVALID_LOCK),
        (BallotChange(1, 0, 1, replace(LOCK, signers=0b10011)), Reason.INVALID_LOCK),
        (BallotChange(1, 0, 1, replace(LOCK, ballot=1)), Reason.INVALID_LOCK),
        (BallotChange(1, 0, 1, replace(LOCK, evidence=evidence("AA--"))), Reason.INVALID_LOCK),
        (DecisionProof(1, 0, 0, SAID, 0b011), Reason.INVALID_LOCK),
        (DecisionProof(1, 0, 0, SAID, 0b10011), Reason.INVALID_LOCK),
        (DecisionProof(1, 0, 0, evidence("AA--"), 0b111), Reason.INVALID_EVIDENCE),
    ],
    ids=repr,
)
def test_an_invalid_message_of_the_repaired_protocol_is_ignored(
    message: Message, reason: Reason
) -> None:
    """The faulty node 1 leads ballot 1, and sends an invalid message to node 3."""
    assert in_ballot(1).receive(1, 3, message).ignored is reason


@pytest.mark.parametrize("sample", [0, 2])
def test_messages_about_another_sample_have_no_effect(sample: int) -> None:
    reason = Reason.STALE if sample == 0 else Reason.EARLY
    nodes = start_nodes("???.", HARDENED, samples=3)
    prepare = EvidencePrepare(1, sample, 0, SAID)
    assert nodes.receive(1, 3, prepare).ignored is Reason.EARLY, "before its own network's answer"
    assert nodes.happen(3, NextSample(1, 4)).facts == [Undecided(0)]
    for event in (Sample(sample, A), BallotTimeOut(sample, 0), BallotCollectionClosed(sample, 0)):
        assert nodes.happen(3, event).ignored is reason
    assert nodes.receive(1, 3, prepare).ignored is reason
    assert can_affect(nodes.config, nodes.states[3], prepare) is (sample == 2)
    nodes.happen(3, NextSample(3, 9))
    assert nodes.receive(1, 3, prepare).ignored is Reason.FINISHED
    assert not can_affect(nodes.config, nodes.states[3], prepare)


def test_two_predictions_for_one_leader() -> None:
    nodes = start_nodes("A???", HARDENED)
    for label, reason in ((A, None), (B, Reason.DUPLICATE)):
        assert nodes.receive(1, 0, SignedPrediction(1, 0, label)).ignored is reason
    nodes.receive(2, 0, SignedPrediction(2, 0, A))
    nodes.happen(0, BallotCollectionClosed(0, 0))
    assert nodes.happen(0, BallotCollectionClosed(0, 0)).ignored is Reason.PREPARED_ALREADY
    assert nodes.receive(3, 0, SignedPrediction(3, 0, B)).ignored is Reason.PREPARED_ALREADY
    assert nodes.states[0].ballots.candidate == Candidate(SAID, prepares=0b0001)


def test_two_locks_of_one_node() -> None:
    """Node 1 claims to have no lock, and then sends a lock.  Node 3 ignores the second message."""
    nodes = in_ballot(1)
    assert locked(nodes, None, 1) == [None]
    assert locked(nodes, LOCK, 1) == [Reason.DUPLICATE]
    assert locked(nodes, None, 2) == [None]
    # After a proposal, node 3 ignores further ballot changes for this ballot.
    assert proposed(nodes, "AAB-") is None
    assert locked(nodes, LOCK, 0) == [Reason.PREPARED_ALREADY]


def test_prepares_and_commits_of_one_node_count_once() -> None:
    nodes = in_ballot(0)
    proposed(nodes, "AAA-")
    for message in (EvidencePrepare(1, 0, 0, SAID), EvidenceCommit(1, 0, 0, SAID)):
        assert nodes.receive(1, 3, message).ignored is None
        assert nodes.receive(1, 3, message).ignored is Reason.DUPLICATE
    assert nodes.states[3].ballots.candidate == Candidate(SAID, prepares=0b1010, commits=0b0010)


def test_a_leader_is_shown_locks_and_proposes_the_highest() -> None:
    """Nodes 0 and 1 send their locks to the leader.

    One lock is from ballot 0, and the other is from ballot 1.  The leader proposes the evidence of
    ballot 1, whichever lock arrives first.
    """
    high = PreparedCertificate(1, evidence("ABB-"), 0b111)
    for first, second in ((LOCK, high), (high, LOCK)):
        leading = in_ballot(3)
        locked(leading, first, 0)
        locked(leading, second, 1)
        done = leading.happen(3, BallotCollectionClosed(0, 3))
        assert done.sent[0] == Proposal(3, 0, 3, evidence("ABB-"), high)


def test_a_leader_proposes_nothing_before_a_quorum_has_come_to_its_ballot() -> None:
    """A leader that has all predictions still waits until a quorum has entered its ballot.

    One of these nodes may be locked on other evidence, which the leader must then propose.
    """
    leading = in_ballot(3)
    for node in range(3):
        leading.receive(node, 3, SignedPrediction(node, 0, A))
    for others, reason in (((), Reason.UNEXPECTED), ((0,), Reason.UNEXPECTED), ((1,), None)):
        locked(leading, None, *others)
        assert leading.happen(3, BallotCollectionClosed(0, 3)).ignored is reason


def test_a_leader_proposes_no_evidence_of_too_few_nodes() -> None:
    nodes = start_nodes("A???", HARDENED)
    nodes.receive(1, 0, SignedPrediction(1, 0, A))
    assert nodes.happen(0, BallotCollectionClosed(0, 0)).ignored is Reason.UNEXPECTED


def test_only_the_leader_proposes_a_lock() -> None:
    nodes = in_ballot(1)
    locked(nodes, LOCK, 0, 2)
    assert nodes.happen(3, BallotCollectionClosed(0, 1)).ignored is Reason.NOT_FOR_THIS_NODE


def test_an_answer_counts_once_and_for_the_sample_that_the_node_works_on() -> None:
    nodes = start_nodes("???A", HARDENED, samples=3)
    for sample, reason in (
        (Sample(0, A), Reason.DUPLICATE),
        (Sample(0, B), Reason.DUPLICATE),
        (Sample(1, A), Reason.EARLY),
        (Sample(0, -2), Reason.MALFORMED),
    ):
        assert nodes.happen(3, sample).ignored is reason


def test_a_repeated_ballot_change_gets_the_proof_of_a_decision_again() -> None:
    config = Config(4, 1, HARDENED, samples=2, proofs=2)
    nodes = SimulatedNodes(config, [0, 1, 2])
    nodes.receive(0, 3, DecisionProof(0, 0, 0, SAID, 0b111))
    proof = DecisionProof(3, 0, 0, SAID, 0b111)
    first, again = (nodes.receive(1, 3, BallotChange(1, 0, 2, None)) for _ in range(2))
    assert first.sent == again.sent == [proof]
    assert again.after is first.after is not first.before
    assert nodes.receive(1, 3, BallotChange(1, 0, 1, None)).ignored is Reason.DUPLICATE


def test_by_default_a_node_keeps_early_messages_and_answers_peers_two_decisions_behind() -> None:
    nodes = SimulatedNodes(Config(4, 1, HARDENED), [0, 1, 2])
    for sample in 2, 1, 0:  # The first two proofs are early.
        evidence = tuple(replace(signed, sample=sample) for signed in SAID)
        nodes.receive(0, 3, DecisionProof(0, sample, 0, evidence, 0b111))
    assert nodes.states[3].sample == 3
    answers = [nodes.receive(1, 3, BallotChange(1, sample, 1, None)).sent for sample in range(3)]
    assert [[proof.sample for proof in sent] for sent in answers] == [[], [1, 2], [2]]


def test_other_protocols_and_stated_settings_keep_neither() -> None:
    stated = Config(4, 1, HARDENED, keep_early=False, proofs=0)
    copies = replace(stated, samples=2), pickle.loads(pickle.dumps(stated))
    for config in Config(4, 1, PAPER), Config(4, 1, SYNCHRONOUS), stated, *copies:
        assert (config.keep_early, config.proofs) == (False, 0)


def test_one_node_moves_nobody_to_a_later_ballot_and_f_plus_one_do() -> None:
    """Node 1 goes to ballot 9 alone, and node 3 stays.  Then node 2 goes to ballot 5.

    Now f+1 = 2 nodes have reached ballot 5, so node 3 enters ballot 5.
    """
    nodes = in_ballot(1)
    for ballot in (7, 8, 9):
        assert nodes.receive(1, 3, BallotChange(1, 0, ballot, None)).ignored is None
    assert nodes.receive(1, 3, BallotChange(1, 0, 8, None)).ignored is Reason.DUPLICATE
    assert nodes.states[3].ballots.ballot == 1
    assert len(nodes.states[3].ballots.changes) == 2
    done = nodes.receive(2, 3, BallotChange(2, 0, 5, None))
    assert done.sent[0] == BallotChange(3, 0, 5, None)
    assert nodes.states[3].ballots.ballot == 5


def test_a_node_stays_in_a_ballot_until_a_quorum_has_reached_it() -> None:
    """A timeout moves a node to the next ballot only once a quorum has entered the current one.

    Until then, the node reacts to a timeout by sending its messages again.
    """
    nodes = in_ballot(1)
    entered = nodes.steps[-1]
    assert nodes.happen(3, BallotTimeOut(0, 1)).ignored is Reason.FEW_IN_BALLOT
    for _ in range(3):
        repeated = nodes.happen(3, BallotTimeOut(0, 1, again=True))
        assert repeated.after is entered.after
        assert repeated.sent == entered.sent == [BallotChange(3, 0, 1, None), HANDED_IN]
    locked(nodes, None, 1, 2)
    assert nodes.happen(3, BallotTimeOut(0, 1, again=True)).ignored is Reason.STALE
    assert nodes.happen(3, BallotTimeOut(0, 1)).ignored is None
    assert nodes.states[3].ballots.ballot == 2


def test_a_leader_that_waits_alone_repeats_its_ballot_change() -> None:
    nodes = in_ballot(3)
    assert nodes.happen(3, BallotTimeOut(0, 3, again=True)).sent == [BallotChange(3, 0, 3, None)]


def test_the_early_message_from_the_highest_ballot_is_kept() -> None:
    nodes = start_nodes("???.", HARDENED, keep_early=True)
    for ballot, reason in ((1, None), (2, None), (0, Reason.DUPLICATE)):
        prepare = EvidencePrepare(1, 0, ballot, SAID)
        assert nodes.receive(1, 3, prepare).ignored is reason
    assert [kept.message for kept in nodes.states[3].early] == [EvidencePrepare(1, 0, 2, SAID)]


def test_a_node_that_prepares_forgets_who_has_come_to_its_ballot() -> None:
    """A node that accepts the proposal of ballot 1 drops the ballot changes for that ballot.

    The node still keeps a ballot change for a later ballot.
    """
    nodes = in_ballot(1)
    locked(nodes, None, 1, 2)
    nodes.receive(0, 3, BallotChange(0, 0, 4, None))
    assert proposed(nodes, "AAA-") is None
    assert nodes.states[3].ballots.changes == (BallotChange(0, 0, 4, None),)


def test_a_kept_proposal_waits_for_the_ballot_changes() -> None:
    """Node 3 gets the proposal of ballot 1 while it is still in ballot 0.

    It accepts the proposal as soon as a quorum has entered ballot 1.
    """
    nodes = start_nodes("???A", HARDENED, keep_early=True)
    assert proposed(nodes, "AAA-", leader=0) is None
    nodes = start_nodes("???A", HARDENED, keep_early=True)
    nodes.receive(1, 3, Proposal(1, 0, 1, SAID, None))
    assert nodes.receive(1, 3, Proposal(1, 0, 1, SAID, None)).ignored is Reason.DUPLICATE
    invalid = Proposal(1, 0, 1, evidence("A"), None)
    assert nodes.receive(1, 3, invalid).ignored is Reason.INVALID_EVIDENCE
    nodes.happen(3, BallotTimeOut(0, 0))
    for node, clauses in ((1, [Clause.VOTE_LOG]), (2, [Clause.VOTE_LOG, Clause.PREPARE_EVIDENCE])):
        assert nodes.receive(node, 3, BallotChange(node, 0, 1, None)).clauses == clauses


# The readings


def test_reading_agree_on() -> None:
    """With ``agree_on=evidence`` nodes ignore the proposal of a label.

    With ``agree_on=label`` they ignore signed predictions and the timers of ballots.
    """
    signed, proposal = SignedPrediction(2, 0, A), PrePrepare(0, A, 0, ONE)
    uses_evidence = start_nodes("?A??", HARDENED)
    assert uses_evidence.receive(0, 1, proposal).ignored is Reason.NOT_BINDING
    assert uses_evidence.receive(2, 1, signed).ignored is Reason.EARLY
    on_label = start_nodes("?A??")
    assert on_label.receive(0, 1, proposal).clauses == [Clause.AGREE]
    assert on_label.receive(2, 1, signed).ignored is Reason.NOT_BINDING
    assert on_label.happen(1, BallotTimeOut(0, 0)).ignored is Reason.NOT_BINDING


@pytest.mark.parametrize(
    ("changes", "complaint"),
    [
        ({"agree_on": "label"}, "timeout=ballot needs agree_on=evidence"),
        ({"agree_on": "broadcast", "timeout": "vote"}, "use timeout=none"),
        ({"timeout": "vote"}, "use timeout=ballot"),
    ],
)
def test_reading_agree_on_needs_others_that_fit_it(changes: dict[str, str], complaint: str) -> None:
    with pytest.raises(ConfigError, match=complaint):
        Config(4, 1, replace(HARDENED, **changes))


@pytest.mark.parametrize(("value", "changes"), [("ballot", True), ("none", False)])
def test_reading_timeout_ballot(value: str, changes: bool) -> None:
    nodes = start_nodes("?A??", HARDENED, timeout=value)
    done = nodes.happen(1, BallotTimeOut(0, 0))
    assert done.ignored is (None if changes else Reason.NOT_BINDING)
    assert nodes.states[1].ballots.ballot == int(changes)
    assert nodes.config.has_timers, "a leader's round is over some time"
    assert not Config(4, 1, PAPER).has_timers


def test_a_node_prepares_once_in_a_ballot_and_commits_nothing_in_one_that_it_has_left() -> None:
    nodes = in_ballot(0)
    assert proposed(nodes, "AAA-") is None
    assert proposed(nodes, "BBB-") is Reason.PREPARED_ALREADY
    assert proposed(nodes, "AAA-") is Reason.DUPLICATE
    other = EvidencePrepare(1, 0, 0, evidence("CCC-"))
    assert nodes.receive(1, 3, other).ignored is Reason.PREPARED_ALREADY
    nodes.receive(0, 3, EvidencePrepare(0, 0, 0, SAID))
    assert nodes.happen(3, BallotTimeOut(0, 0)).sent[0] == BallotChange(3, 0, 1, None)
    assert nodes.receive(1, 3, EvidencePrepare(1, 0, 0, SAID)).ignored is Reason.STALE


def test_a_proposal_of_a_later_ballot_needs_the_changes_of_a_quorum() -> None:
    for others in range(3):
        nodes = in_ballot(1)
        locked(nodes, None, *range(others))
        assert proposed(nodes, "AAA-") is (None if others == 2 else Reason.LOCKED)


def outcome(steps: Iterable[Step]) -> list[object]:
    """Return how each view ended, and how the sample was decided."""
    kinds = Decided | Rejected | Passed | Undecided
    return [fact for done in steps for fact in done.facts if isinstance(fact, kinds)]


def decided(predictions: str, **readings: str) -> list[object]:
    """Return how each view ended at node 0, and how node 0 decided the sample.

    The evidence contains all of ``predictions``, such as ``AAB?``, in which ``?`` is a silent node.
    """
    nodes = start_nodes(predictions, with_changes(HARDENED, readings))
    nodes.deliver()
    nodes.happen(0, BallotCollectionClosed(0, 0))
    nodes.deliver()
    return outcome(done for done in nodes.steps if done.node == 0)


@pytest.mark.parametrize(
    ("value", "last"),
    [("f+1", Undecided(0, agreed=True)), ("1", Decided(0, A, 0, DecisionRule.TIE_BREAK))],
)
def test_reading_support(value: str, last: object) -> None:
    """Each of four labels has one vote: enough with ``support=1``, but too few with ``f+1``."""
    assert decided("ABCD", support=value)[-1] == last


def test_reading_support_a_primary_without_it_is_passed_over() -> None:
    """Three of five nodes predict the primary's label A.

    With ``support=3`` label A is decided.  With ``support=4`` the next primary takes over.
    """
    assert decided("AAABB", support="3", outcome="vote")[0] == Decided(
        0, A, 0, DecisionRule.CONSENSUS
    )
    assert decided("AAABB", support="4", outcome="vote")[0] == Passed(0, 0)


@pytest.mark.parametrize(
    ("value", "last"),
    [
        ("vote", Decided(0, A, 3, DecisionRule.MOST_HONEST)),
        ("plurality", Decided(0, A, 0, DecisionRule.TIE_BREAK)),
        ("median", Decided(0, B, 0, DecisionRule.MEDIAN)),
    ],
)
def test_reading_outcome(value: str, last: object) -> None:
    """Nodes predict the labels A, A, C and C, which stand for the numbers 0, 0, 2 and 2.

    With ``outcome=median``, nodes decide label B, which stands for the median 1.  With
    the other values, nodes decide one of the predicted labels: A.
    """
    assert decided("AACC", outcome=value)[-1] == last


@pytest.mark.parametrize(("value", "reason"), [("highest", Reason.LOCKED), ("none", None)])
def test_reading_lock(value: str, reason: Reason | None) -> None:
    """Nodes 0 and 1 are locked on the evidence of ballot 1 when they enter ballot 2.

    With ``lock=highest`` the leader of ballot 2 must propose this evidence again.  With
    ``lock=none`` it can propose any evidence.
    """
    high = PreparedCertificate(1, evidence("ABB-"), 0b1111)

    def answer(labels: str, lock: PreparedCertificate | None) -> Reason | None:
        nodes = in_ballot(2, lock=value)
        locked(nodes, high, 0, 1)
        locked(nodes, LOCK, 2)
        return proposed(nodes, labels, lock)

    assert answer("BBB-", None) is reason
    assert answer("AAA-", LOCK) is reason
    assert answer("ABB-", high) is None


@pytest.mark.parametrize(("value", "label"), [("N", A), ("1", B)])
def test_reading_conflict_after_on_evidence(value: str, label: Label) -> None:
    """Nodes 1 to 3 predict one label, and reject node 0's proposal of another.  The majority wins.

    With ``conflict_after=N`` the majority label is decided in the next view.  With
    ``conflict_after=1`` the rejection makes the sample a conflict sample, and the rules for
    conflicts pick the majority label.
    """
    facts = decided("BAAA" if value == "N" else "ABBB", conflict_after=value)
    assert [fact.label for fact in facts if isinstance(fact, Decided)] == [label]


@pytest.mark.parametrize("nodes", range(1, 11))
def test_as_many_nodes_decide_as_the_configuration_says_and_no_fewer(nodes: int) -> None:
    faults = (nodes - 1) // 3
    needed = Config(nodes, faults, HARDENED).nodes_needed
    for there in needed, needed - 1:
        some = start_nodes("A" * there + "?" * (nodes - there), HARDENED, faults=faults)
        some.deliver()
        if some.honest:
            some.happen(0, BallotCollectionClosed(0, 0))
            some.deliver()
            assert some.decided(0) == ({0: A} if there == needed else {})

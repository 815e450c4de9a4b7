"""Tests of ballots: how nodes enter them, keep early messages, and catch up on decisions."""

from poqi_core import HARDENED, Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
)
from poqi_core.messages.prediction import Batch
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import has_begun
from tests.core.helpers.simulated_nodes import A, B, SimulatedNodes, evidence, start_nodes


def proof(sample: int, sender: int = 0) -> DecisionProof:
    return DecisionProof(sender, sample, 0, evidence("AAA-", sample), 0b111)


def leading(*senders: int) -> SimulatedNodes:
    """Return a network in which node 1 leads ballot 1 and has the predictions of ``senders``."""
    nodes = start_nodes("?A??", HARDENED)
    nodes.happen(1, BallotTimeOut(0, 0))
    for node in senders:
        nodes.receive(node, 1, SignedPrediction(node, 0, A))
    return nodes


def test_a_leader_does_not_count_nodes_that_are_in_a_later_ballot() -> None:
    nodes = leading(0, 2)
    nodes.receive(0, 1, BallotChange(0, 0, 1, None))
    gone_on = nodes.receive(2, 1, BallotChange(2, 0, 2, None))
    assert (gone_on.sent, gone_on.after.ballots.ballot) == ([], 1)
    assert nodes.happen(1, BallotCollectionClosed(0, 1)).ignored is Reason.UNEXPECTED
    nodes.receive(3, 1, BallotChange(3, 0, 1, None))
    (proposal, _) = nodes.happen(1, BallotCollectionClosed(0, 1)).sent
    assert isinstance(proposal, Proposal)


def test_a_leader_waits_no_longer_once_everybody_has_come() -> None:
    nodes = leading(0, 2, 3)
    for node in (0, 2):
        assert nodes.receive(node, 1, BallotChange(node, 0, 1, None)).sent == []
    assert isinstance(nodes.receive(3, 1, BallotChange(3, 0, 1, None)).sent[0], Proposal)


def test_a_node_that_has_prepared_can_still_leave_the_ballot() -> None:
    """A prepared node leaves its ballot when f+1 peers are in a later one, or its timer expires."""
    nodes = start_nodes("???A", HARDENED)
    nodes.receive(0, 3, Proposal(0, 0, 0, evidence("AAA-"), None))
    for node in (0, 1):
        nodes.receive(node, 3, BallotChange(node, 0, 1, None))
    assert nodes.states[3].ballots.ballot == 1
    nodes.receive(1, 3, Proposal(1, 0, 1, evidence("AAA-"), None))
    assert nodes.states[3].ballots.changes == ()
    assert has_begun(nodes.config, nodes.states[3].ballots)
    nodes.happen(3, BallotTimeOut(0, 1))
    assert nodes.states[3].ballots.ballot == 2


def test_a_proposal_with_a_lock_that_no_quorum_has_signed() -> None:
    nodes = start_nodes("???A", HARDENED)
    nodes.happen(3, BallotTimeOut(0, 0))
    for node in (0, 1):
        nodes.receive(node, 3, BallotChange(node, 0, 1, None))
    said = evidence("AAA-")
    for signers, reason in ((0b11, Reason.INVALID_LOCK), (0b111, None)):
        lock = PreparedCertificate(0, said, signers)
        assert nodes.receive(1, 3, Proposal(1, 0, 1, said, lock)).ignored is reason


def test_predictions_for_other_inputs_are_forgotten_with_them() -> None:
    nodes = start_nodes(".???", HARDENED)
    first, second = Batch(1, (A,)), Batch(2, (B,))
    nodes.happen(0, Sample(0, first))
    nodes.receive(1, 0, SignedPrediction(1, 0, first))
    nodes.happen(0, Sample(0, second))
    assert nodes.states[0].ballots.collected == (SignedPrediction(0, 0, second),)


def test_of_each_sender_the_latest_message_of_a_kind_is_kept_and_of_each_sample_a_proof() -> None:
    nodes = start_nodes("???A", HARDENED, samples=None, keep_early=True)
    accepted = EvidencePrepare(0, 2, 0, evidence("AAA-", 2))
    older, latest = SignedPrediction(0, 1, A), SignedPrediction(0, 2, A)
    of_another = SignedPrediction(1, 1, A)
    for message in (accepted, older, of_another, latest, proof(2), proof(3)):
        assert nodes.receive(message.node, 3, message).ignored is None
    for message in (older, proof(3, 1)):
        assert nodes.receive(message.node, 3, message).ignored is Reason.DUPLICATE
    held = {early.message for early in nodes.states[3].early}
    assert held == {accepted, latest, of_another, proof(2), proof(3)}


def test_a_node_that_missed_decisions_gets_their_proofs() -> None:
    nodes = SimulatedNodes(Config(4, 1, HARDENED, proofs=2), faulty=(0, 1, 2))
    own = []
    for sample in range(2):
        (told,) = nodes.receive(0, 3, proof(sample)).sent
        own.append(told)

    # A ballot change doubles as a request for proofs, as it names the sender's current sample.
    def asks(node: int, sample: int) -> list[Message] | Reason:
        done = nodes.receive(node, 3, BallotChange(node, sample, 1, None))
        return done.ignored or done.sent

    assert asks(2, 0) == own
    assert asks(2, 1) == own[1:]
    assert asks(2, 0) is Reason.DUPLICATE
    assert asks(1, 0) == own
    assert asks(1, 0) == own
    assert asks(2, 1) == own[1:]
    assert [answered.node for answered in nodes.states[3].answered] == [1, 2]
    nodes.receive(0, 3, proof(2))
    assert asks(1, 0) is Reason.STALE

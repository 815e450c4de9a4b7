"""What is true of a node's state between two steps, given the signatures that exist.

The executor reads this module, so it keeps to the subset of Python.  It does not use the core's own
tests of validity or its thresholds, since those are what an edit may get wrong.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.layout import field_at, layout_of
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_limits import MOST_INPUTS
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    PreparedCertificate,
    SignedPrediction,
)
from poqi_core.messages.prediction import ABSTAINS, Batch, LabelOrBatch, Prediction, Softmax
from poqi_core.messages.quoted_signatures import Statement, quoted
from poqi_core.node.state import Answered, BallotLog, BroadcastLog, NodeState
from poqi_core.protocols.protocol_choice import leader_of

NO_LOCK = -1
"""The ballot of the lock of a node that has none."""


class LockReport(NamedTuple):
    """What a ballot change says: ``node`` enters ``ballot`` with a lock of the ballot ``lock``."""

    node: int
    sample: int
    ballot: int
    lock: int


type Signed = Callable[[Statement | LockReport], bool]
"""Says whether a signature existed before the step."""

type Obligations = Iterator[tuple[str, bool]]
"""Conditions, each after the words for a node that breaks it."""


def each_of[Item](items: Sequence[Item]) -> Sequence[Item]:
    """Return ``items``, for an obligation on each.  z3 gets any one: a smaller formula."""
    return items


def by_source[Item](item: Item) -> Sequence[Item]:
    """Return just ``item``.  z3 gets each record that it may be, with facts that it knows."""
    return (item,)


def answer_of(prediction: Prediction | Batch) -> LabelOrBatch:
    """Return the part of a prediction that a node signs."""
    return prediction.label if isinstance(prediction, Softmax) else prediction


def inputs_of(answer: LabelOrBatch) -> tuple[int, int]:
    """Return the digest and the number of the inputs of a batch; ``(0, 0)`` for a single label."""
    return (answer.digest, len(answer.labels)) if isinstance(answer, Batch) else (0, 0)


def is_answer(config: Config, answer: LabelOrBatch) -> bool:
    """Return whether a label, or each label of a batch, exists or is an abstention."""
    if not isinstance(answer, Batch):
        return ABSTAINS <= answer <= config.largest_label
    labels = answer.labels
    return 0 < len(labels) <= MOST_INPUTS and (
        min(labels) >= ABSTAINS and max(labels) <= config.largest_label
    )


def ballot_of(lock: PreparedCertificate | None) -> int:
    """Return the ballot of a lock."""
    return NO_LOCK if lock is None else lock.ballot


def report_of(change: BallotChange) -> LockReport:
    """Return what a ballot change says."""
    return LockReport(change.node, change.sample, change.ballot, ballot_of(change.lock))


def last_prepared(log: BallotLog) -> int:
    """Return the latest ballot in which a node may have prepared."""
    return log.ballot - 1 if log.candidate is None else log.ballot


def members(config: Config, mask: int) -> list[int]:
    """Return the nodes in a bit mask."""
    return [node for node in range(config.nodes) if mask >> node & 1]


def _is_by_node(
    config: Config, records: Sequence[SignedPrediction | BallotChange | Answered]
) -> bool:
    nodes = [record.node for record in records]
    are_nodes = all(0 <= node < config.nodes for node in nodes)
    return are_nodes and all(lower < other for lower, other in pairwise(nodes))


def _are_signed(
    config: Config, sample: int, signed: Signed, predictions: Evidence, like: LabelOrBatch
) -> bool:
    return _is_by_node(config, predictions) and all(
        prediction.sample == sample
        and is_answer(config, prediction.label)
        and inputs_of(prediction.label) == inputs_of(like)
        and signed(prediction)
        for prediction in predictions
    )


def is_valid_in_full(config: Config, sample: int, signed: Signed, evidence: Evidence) -> bool:
    """Return whether N-f or more nodes have signed the predictions, all about the same inputs."""
    is_enough = config.nodes - config.faults <= len(evidence) <= config.nodes
    return is_enough and _are_signed(config, sample, signed, evidence, evidence[0].label)


def is_valid(config: Config, sample: int, signed: Signed, evidence: Evidence) -> bool:
    """Return :func:`is_valid_in_full`.  For stored evidence, z3 gets only the name of this fact."""
    return is_valid_in_full(config, sample, signed, evidence)


class Signatures(NamedTuple):
    """The signatures that exist: the earlier ones, and those that the node has ``made`` in a step.

    Attributes:
        agrees: False if quorums and locks are left to a search of all nodes.  What remains lets
            such a search treat each sample by itself.
    """

    config: Config
    signed: Signed
    agrees: bool
    made: tuple[EvidencePrepare | EvidenceCommit | LockReport, ...] = ()

    @property
    def quorum(self) -> int:
        """The size of a quorum in the proof."""
        return (self.config.nodes + self.config.faults) // 2 + 1 if self.agrees else 0

    def has(self, statement: Statement | LockReport) -> bool:
        """Return whether the signature exists."""
        return self.signed(statement) or statement in self.made

    def have_voted(
        self,
        mask: int,
        vote: type[EvidencePrepare | EvidenceCommit],
        sample: int,
        ballot: int,
        evidence: Evidence,
    ) -> bool:
        """Return whether each node in ``mask`` exists and has signed that vote."""
        votes = (vote(node, sample, ballot, evidence) for node in members(self.config, mask))
        return mask >> self.config.nodes == 0 and all(self.has(statement) for statement in votes)

    def is_lock(self, lock: PreparedCertificate | None, sample: int, latest: int) -> bool:
        """Return whether there is no lock, or a true one of a ballot up to ``latest``."""
        return lock is None or (
            0 <= lock.ballot <= latest
            and all(self._is_signed(source, sample) for source in by_source(lock))
        )

    def _is_signed(self, lock: PreparedCertificate, sample: int) -> bool:
        return (
            is_valid(self.config, sample, self.signed, lock.evidence)
            and len(members(self.config, lock.signers)) >= self.quorum
            and self.have_voted(lock.signers, EvidencePrepare, sample, lock.ballot, lock.evidence)
        )

    def is_proof(self, proof: DecisionProof) -> bool:
        """Return whether a proof has valid evidence, and quotes only commits that exist."""
        sample = proof.sample
        evidence = proof.evidence
        return is_valid(self.config, sample, self.signed, evidence) and self.have_voted(
            proof.signers, EvidenceCommit, sample, proof.ballot, evidence
        )


def invariant(signatures: Signatures, state: NodeState) -> Obligations:
    """Yield what is assumed of the state before a step, and shown of the state after it."""
    config = signatures.config
    yield "has a number that does not exist", 0 <= state.node < config.nodes and state.sample >= 0
    yield from _of_layout(config, state)
    yield from _of_predictions(signatures, state)
    if config.has_ballots:
        yield from _of_ballots(signatures, state)
    else:
        yield from _of_rounds(config, state.broadcast)
    for kept in each_of(state.early):
        is_checked = is_kept_verified(signatures.signed, state, kept)
        yield "keeps a message whose signatures nobody has verified", is_checked


def _of_layout(config: Config, state: NodeState) -> Obligations:
    layout = layout_of(config)
    for path, value in layout.constants:
        yield "changes a field that its protocol does not use", field_at(state, path) == value
    for path in layout.by_node:
        records = field_at(state, path)
        is_in_order = isinstance(records, tuple) and _is_by_node(config, records)
        yield "stores two records of one node, or a record of no node", is_in_order
    for path, most in layout.bounded:
        records = field_at(state, path)
        is_within = isinstance(records, tuple) and len(records) <= most
        yield "stores more records than its limit allows", is_within


def _of_predictions(signatures: Signatures, state: NodeState) -> Obligations:
    config = signatures.config
    sample = state.sample
    log = state.ballots
    if state.prediction is None:
        # It may have a ballot, ballot changes and a lock: a node resumes with these.
        is_idle = log.candidate is None and not log.collected and state.broadcast == BroadcastLog()
        yield "votes or counts rounds before it has its prediction", is_idle
        return
    own = SignedPrediction(state.node, sample, answer_of(state.prediction))
    is_own = is_answer(config, own.label) and signatures.signed(own)
    yield "holds a prediction that its model has not given", is_own
    held = log.collected if config.has_ballots else state.broadcast.accepted
    are_signed = _are_signed(config, sample, signatures.signed, held, own.label)
    yield "stores a prediction that is malformed, or not signed", are_signed


def _of_rounds(config: Config, log: BroadcastLog) -> Obligations:
    yield "has a round that does not exist", 0 <= log.round <= config.faults + 1
    yield "has an equivocator that does not exist", log.equivocators >> config.nodes == 0
    caught = members(config, log.equivocators)
    yield (
        "accepts an equivocator's prediction",
        all(signed.node not in caught for signed in log.accepted),
    )


def _of_ballots(signatures: Signatures, state: NodeState) -> Obligations:
    config = signatures.config
    me = state.node
    sample = state.sample
    log = state.ballots
    yield "has a ballot that does not exist", log.ballot >= 0
    may_collect = not log.collected or leader_of(config, state, log.ballot) == me
    yield "collects predictions without being the leader", may_collect
    yield "stores an invalid lock", signatures.is_lock(log.lock, sample, last_prepared(log))
    for change in log.changes:
        is_sent = change.sample == sample and signatures.has(report_of(change))
        yield "stores a ballot change that was not sent", is_sent
        yield "stores an invalid lock", signatures.is_lock(change.lock, sample, change.ballot - 1)
    if (votes := log.candidate) is not None:
        about = sample, log.ballot, votes.evidence
        yield "stores invalid evidence", is_valid(config, sample, signatures.signed, votes.evidence)
        yield (
            "counts a vote for which it has no signature",
            signatures.has(EvidencePrepare(me, *about))
            and signatures.have_voted(votes.prepares, EvidencePrepare, *about)
            and signatures.have_voted(votes.commits, EvidenceCommit, *about),
        )
    for proof in state.proofs:
        yield "keeps a proof that is invalid", proof.node == me and signatures.is_proof(proof)


def is_verified(signed: Signed, state: NodeState, event: Event) -> bool:
    """Return what the caller of ``step`` ensures: the sender's signature, and the ``quoted`` ones.

    A node may also sign whatever its own model answers.
    """
    if isinstance(event, Sample):
        return signed(SignedPrediction(state.node, event.index, answer_of(event.prediction)))
    if not isinstance(event, Received):
        return True
    message = event.message
    own = report_of(message) if isinstance(message, BallotChange) else message
    if isinstance(own, Statement | LockReport) and own.node == event.sender and not signed(own):
        return False
    return all(signed(statement) for statement in quoted(message))


def is_kept_verified(signed: Signed, state: NodeState, kept: Received) -> bool:
    """Return :func:`is_verified` for a message in the buffer.

    For z3, that is true of the step's event and of the messages that were kept before, since a
    signature never ceases to exist, and of no other message.
    """
    return is_verified(signed, state, kept)

"""Entries of a history: how they are made of a decision or of the members, and how checked.

An entry has a leaf and a body.  Both are the same at every honest node, and the tree covers them.
Beside them are the signatures of the votes and commits, which can differ between nodes, and an
index for searches.  An entry has hashes of requests, and never their inputs.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from msgspec import UNSET, MsgspecError, Struct, msgpack, structs

from poqi_cluster.certificate import answer_bytes, result_hash
from poqi_cluster.config import ClusterDescription
from poqi_cluster.decision import Answers, DecidedBatch, labels_in
from poqi_cluster.history.ledger import Leaf, record_of
from poqi_cluster.history.tree import digest, leaf_bytes, read_leaf
from poqi_cluster.inputs import batch_digest
from poqi_cluster.network.signatures import has_signed, statement_hash
from poqi_cluster.network.wire import (
    MALFORMED,
    MOST_DECLARATIONS,
    BatchPart,
    Declaration,
    HistoryEntry,
    StateFrame,
    WireError,
)
from poqi_core import Config
from poqi_core.bit_masks import nodes_of
from poqi_core.messages.message_types import DecisionProof, Evidence, SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.messages.quoted_signatures import quoted
from poqi_core.messages.valid_evidence import is_quorum, is_valid_evidence
from poqi_core.protocols.outcome_from_evidence import compute_outcome

PREFIX = 6
"""Number of bytes of a request's hash by which entries are searched."""

_LATEST = 1 << 35
"""Seconds since 1970 beyond which a time cannot be right."""

INDEX_SLACK = 60.0
"""Seconds by which an entry may be searched under another time than the signed one, as the files of
PoQI 0.4 have it under their node's own clock."""

_CLOCK = -1
"""Node of the declaration that has the time of a batch."""


def signed_time(parts: Sequence[BatchPart]) -> float | None:
    """Return the time in a batch, in seconds since 1970; None if its leader gave it none."""
    for declared in parts[0].models[:1] if parts else ():
        if declared.node == _CLOCK and 0 < declared.sample < 1000 * _LATEST:
            return declared.sample / 1000
    return None


def with_time(parts: tuple[BatchPart, ...], time: float) -> tuple[BatchPart, ...]:
    """Return a batch with this ``time`` in place of any other."""
    models = [declared for declared in parts[0].models if declared.node != _CLOCK]
    dated = Declaration(_CLOCK, int(1000 * time), "", "", b""), *models[: MOST_DECLARATIONS - 1]
    return structs.replace(parts[0], models=dated), *parts[1:]


class MembersBody(Struct, frozen=True):
    """Body of the entry with which an epoch begins.

    Attributes:
        outcome: the rule by which labels follow from votes, as in ``--reading outcome=...``.
        keys: the public key of each member.
        state: the protocol state in which the epoch begins.
        last_head: in the first entry after a recovery, the last head found of the history before.
    """

    origin: str
    identity: bytes
    faults: int
    outcome: str
    decimals: int | None
    keys: tuple[bytes, ...]
    state: StateFrame
    last_head: str


class DecisionBody(Struct, array_like=True, frozen=True):
    """Body of the entry of a decided batch.

    Attributes:
        state: the protocol state before the batch, from which the labels can be computed again.
        parts: the requests, with the models that nodes have declared.
        votes: ``(node, its label for each input)``.
        labels: for each request, the label of each input.
        ties: the tied votes, as in :attr:`.Certificate.ties_in_batch`.
    """

    state: StateFrame
    parts: tuple[BatchPart, ...]
    votes: tuple[tuple[int, tuple[int, ...]], ...]
    labels: tuple[tuple[int | None, ...], ...]
    ties: tuple[int | None, ...]

    def evidence(self) -> Evidence:
        """Return the votes as the nodes signed them."""
        batch, sample = batch_digest(self.parts), self.state.sample
        return tuple(SignedPrediction(node, sample, Batch(batch, own)) for node, own in self.votes)


class _Proof(Struct, array_like=True, frozen=True, forbid_unknown_fields=True):
    """The quorum that has committed a batch, with the signatures of the votes and the commits."""

    ballot: int
    signers: tuple[int, ...]
    signatures: tuple[bytes, ...]


class EpochKeys(NamedTuple):
    """What is needed to check the entries of one epoch."""

    epoch: int
    identity: bytes
    keys: tuple[bytes, ...]
    config: Config

    @classmethod
    def of(cls, cluster: ClusterDescription) -> EpochKeys:
        """Return the keys of the epoch of ``cluster``."""
        keys = tuple(member.key for member in cluster.members)
        return cls(cluster.epoch, cluster.identity, keys, cluster.config)


def members_entry(
    cluster: ClusterDescription, state: StateFrame, last_head: str, time: float
) -> HistoryEntry:
    """Return the entry with which the epoch of ``cluster`` begins in the protocol ``state``."""
    decimals = None if cluster.decimals is UNSET else cluster.decimals
    outcome, keys = cluster.config.readings.outcome, EpochKeys.of(cluster).keys
    body = msgpack.encode(
        MembersBody(
            *(cluster.history, cluster.identity, cluster.faults, outcome, decimals, keys),
            state=state,
            last_head=last_head,
        )
    )
    leaf = Leaf(cluster.epoch, state.sample, state.sample, bytes(32), digest(body))
    return HistoryEntry(leaf_bytes(leaf), body, b"", b"", time)


def decision_entry(
    epoch: EpochKeys, decision: DecidedBatch, answers: Answers, time: float
) -> HistoryEntry:
    """Return the entry of a decision whose requests are known; nodes sign its ``answers``.

    ``time`` counts only if the batch has none.
    """
    parts, (sample, following, votes) = decision.parts, record_of(epoch.config, decision.proof)
    labels = tuple(labels for _, labels in answers[: len(parts)])
    body = msgpack.encode(
        DecisionBody(decision.before, parts, votes, labels, answers[len(parts)][1])
    )
    signed = answer_bytes(epoch, sample, [result_hash(*one) for one in answers])
    leaf = Leaf(epoch.epoch, sample, following, digest(signed), digest(body))
    proof = _Proof(decision.proof.ballot, nodes_of(decision.proof.signers), decision.signatures)
    time = signed_time(parts) or time
    return HistoryEntry(leaf_bytes(leaf), body, msgpack.encode(proof), _prefixes(parts), time)


def _prefixes(parts: Iterable[BatchPart]) -> bytes:
    return b"".join([part.request[:PREFIX] for part in parts])


def body_of(entry: HistoryEntry) -> MembersBody | DecisionBody | None:
    """Return the body of an entry; None if it was pruned.

    Raises:
        ValueError: the body is not the one that the leaf names, or it has no time.
    """
    leaf = read_leaf(entry.leaf)
    if not entry.body:
        return None
    if digest(entry.body) != leaf.body:
        raise ValueError("its content differs from the hash in its leaf")
    if not 0 < entry.time < _LATEST:
        raise ValueError("its time was changed or removed")
    try:
        if leaf.begins_epoch:
            return msgpack.decode(entry.body, type=MembersBody)
        return msgpack.decode(entry.body, type=DecisionBody)
    except MALFORMED as error:
        raise ValueError(f"its content is not valid: {error}") from None


def time_of(entry: HistoryEntry, body: MembersBody | DecisionBody | None) -> float:
    """Return the time that the votes in an entry sign, or else the time that a node gave it."""
    return (signed_time(body.parts) if isinstance(body, DecisionBody) else None) or entry.time


def check_form(entry: HistoryEntry, *, may_be_pruned: bool) -> MembersBody | DecisionBody | None:
    """Check what needs no keys, and return the body of the entry; None if it was pruned.

    Raises:
        ValueError: the entry is damaged.
    """
    body = body_of(entry)
    if body is None and not may_be_pruned:
        raise ValueError("its content was removed")
    if entry.index != _prefixes(body.parts if isinstance(body, DecisionBody) else ()):
        raise ValueError("its search index differs from its requests")
    if entry.proof and not isinstance(body, DecisionBody):
        raise ValueError("it has signatures, but no votes")
    if isinstance(body, DecisionBody) and (not entry.proof or bytes(16) in entry.proof):
        raise ValueError("its signatures were erased")
    return body


def _recomputed(
    epoch: EpochKeys, body: DecisionBody, evidence: Evidence
) -> tuple[bytes, StateFrame]:
    """Compute the labels from the votes with the core; return the leaf and the state after it."""
    if not all(reward.replace("/", "").isdecimal() for reward in body.state.rewards):
        raise ValueError("its rewards are not fractions")  # Reading 1e999999999 would not end.
    before = body.state.state(epoch.config, 0)
    outcome = compute_outcome(epoch.config, before.view, before.rewards, before.sample, evidence)
    proof = DecisionProof(0, before.sample, 0, evidence, 0)
    following = record_of(epoch.config, proof).following
    after = StateFrame(following, outcome.view, tuple(map(str, outcome.rewards)))
    decision = DecidedBatch(proof, (), body.parts, labels_in(outcome.facts), body.state, after)
    return decision_entry(epoch, decision, decision.answers(epoch.config), 0).leaf, after


class CheckedEntry(NamedTuple):
    """What is known of an entry after :meth:`EntryChecker.check`.

    Attributes:
        committers: the public keys of the quorum that has committed a decision.
        after: the protocol state after the entry; None if the entry does not show it.
    """

    leaf: Leaf[bytes]
    body: MembersBody | DecisionBody | None
    committers: tuple[bytes, ...] = ()
    after: StateFrame | None = None


class Verified:
    """Work that need not be done again for the same entries at another node."""

    def __init__(self) -> None:
        self.signatures: set[tuple[bytes, bytes, bytes]] = set()
        self.states: dict[tuple[EpochKeys, bytes], StateFrame] = {}
        """(epoch, encoded leaf) -> the state after a decision whose labels were recomputed."""


class EntryChecker:
    """Checker of single entries, for a node that fetches them and for an auditor."""

    def __init__(self, clusters: Mapping[int, ClusterDescription]) -> None:
        """Prepare for the history of a cluster, given its known epochs by number."""
        self._clusters = clusters
        self._epochs = {epoch: EpochKeys.of(cluster) for epoch, cluster in clusters.items()}

    def keys(self, epoch: int) -> EpochKeys | None:
        """Return the keys of an epoch; None if neither the folder nor an entry has named them."""
        return self._epochs.get(epoch)

    def learn(self, checked: CheckedEntry) -> None:
        """Take the members of an epoch that the folder lacks from an entry that a head covers."""
        epoch, body = checked.leaf.epoch, checked.body
        if isinstance(body, MembersBody) and epoch not in self._clusters:
            latest = self._clusters[max(self._clusters)].config
            config = replace(latest, nodes=len(body.keys), faults=body.faults)
            self._epochs[epoch] = EpochKeys(epoch, body.identity, body.keys, config)

    def check(self, entry: HistoryEntry, verified: Verified | None = None) -> CheckedEntry:
        """Check that an entry's votes were signed and committed, and that its labels follow.

        Where the entry belongs in the history is not checked.

        Raises:
            ValueError: the entry is not right; the message says how.
        """
        try:
            return self._check(entry, verified or Verified())
        except (WireError, MsgspecError) as error:
            raise ValueError(f"its votes or their signatures are not valid: {error}") from None
        except MALFORMED as error:
            raise ValueError(str(error)) from None

    def _check(self, entry: HistoryEntry, verified: Verified) -> CheckedEntry:
        leaf, body = read_leaf(entry.leaf), check_form(entry, may_be_pruned=True)
        epoch = self._epochs.get(leaf.epoch)
        if not isinstance(body, DecisionBody):
            if body is not None and leaf.epoch in self._clusters:
                known = members_entry(self._clusters[leaf.epoch], body.state, body.last_head, 0)
                if known.leaf != entry.leaf:
                    raise ValueError(f"it names other members than epoch {leaf.epoch} had")
            return CheckedEntry(leaf, body, after=None if body is None else body.state)
        if epoch is None:
            return CheckedEntry(leaf, body)
        evidence, proof = body.evidence(), msgpack.decode(entry.proof, type=_Proof)
        committers = _committers(epoch, evidence, proof, verified)
        if (epoch, entry.leaf) not in verified.states:
            expected, after = _recomputed(epoch, body, evidence)
            if expected != entry.leaf:
                raise ValueError("its labels do not follow from its votes")
            verified.states[epoch, entry.leaf] = after
        return CheckedEntry(leaf, body, committers, verified.states[epoch, entry.leaf])


def _committers(
    epoch: EpochKeys, evidence: Evidence, shown: _Proof, verified: Verified
) -> tuple[bytes, ...]:
    """Verify the signatures of a decision, and return the keys of those who committed it.

    Raises:
        ValueError: a signature is missing or wrong.
    """
    config, sample = epoch.config, evidence[0].sample if evidence else 0
    signers = sum(1 << node for node in range(config.nodes) if node in shown.signers)
    proof = DecisionProof(0, sample, shown.ballot, evidence, signers)
    statements = list(quoted(proof))
    is_whole = len(statements) == len(shown.signatures) and nodes_of(signers) == shown.signers
    if not (
        is_whole and is_valid_evidence(config, sample, evidence) and is_quorum(config, signers)
    ):
        raise ValueError("it lacks the votes or the commits of a quorum")
    for statement, signature in zip(statements, shown.signatures, strict=True):
        signed = epoch.keys[statement.node], statement_hash(epoch.identity, statement), signature
        if signed not in verified.signatures and not has_signed(*signed):
            kind = "vote" if isinstance(statement, SignedPrediction) else "commit"
            raise ValueError(f"it has a {kind} that node {statement.node} has not signed")
        verified.signatures.add(signed)
    return tuple(epoch.keys[node] for node in shown.signers)

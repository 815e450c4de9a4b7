"""The events that try one node of the profile ``hardened``.

There are :data:`BALLOTS` ballots and two sets of evidence.  Every message within these bounds comes
in every state, from one peer of each kind: one whom the node has counted, and one whom it has not.
A message that the node is waiting for also comes with each of its fields wrong in turn.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import cache

from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Event, Received, Sample
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidenceMessage,
    EvidencePrepare,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
    author,
)
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.state import BallotLog, NodeState

BALLOTS = 3
"""The fewest ballots in which one lock can be older than another."""

OWN_LABEL = 1
"""What the node predicts.  Its peers predict 0, apart from the messages with a wrong field."""


class BallotEvents:
    """The events for one node in one sample.

    Attributes:
        values: the two sets of evidence.  The first is what the node collects as a leader.
    """

    def __init__(self, config: Config, node: int, peers: list[int], sample: int) -> None:
        self._config, self._node, self._peers, self._sample = config, node, peers, sample
        self._size = min(config.nodes, max(config.nodes - config.faults, config.evidence_size))
        self.values = self._values(sample)
        # Equal events are the same objects, which makes them quick to look up.
        self._votes = cache(self._votes_of)
        self._changes = cache(self._changes_of)
        self._predictions = cache(self._predictions_of)
        self._others = cache(self._others_in)

    def in_state(self, state: NodeState) -> Iterator[Event]:
        """Yield the events that are tried in ``state``."""
        log = state.ballots
        collected = sum({1 << signed.node for signed in log.collected})
        is_open = log.candidate is None
        yield from self._others(log.ballot, is_open)
        for peer in self._one_of_each_kind(collected):
            yield from self._predictions(peer, is_open and not collected >> peer & 1)
        yield from self._votes_in(log)
        # Peers are alike if the node has stored the same ballot and lock of them.
        kinds = {
            change.node: (change.ballot, change.lock and change.lock.ballot)
            for change in log.changes
        }
        for kind, peer in {kinds.get(peer): peer for peer in reversed(self._peers)}.items():
            yield from self._changes(peer, log.ballot + (not is_open) if kind is None else BALLOTS)

    def _votes_in(self, log: BallotLog) -> Iterator[Event]:
        candidate = log.candidate
        counts = (0, 0) if candidate is None else (candidate.prepares, candidate.commits)
        for kind, counted in zip((EvidencePrepare, EvidenceCommit), counts, strict=True):
            for peer in self._one_of_each_kind(counted):
                awaited = None
                if candidate is not None and not counted >> peer & 1:
                    awaited = log.ballot, self.values.index(candidate.evidence)
                yield from self._votes(kind, peer, awaited)

    def _one_of_each_kind(self, counted: int) -> list[int]:
        """Return the first peer in the bit mask ``counted``, and the first that is not in it."""
        return list({counted >> peer & 1: peer for peer in reversed(self._peers)}.values())

    def _predictions_of(self, peer: int, is_awaited: bool) -> list[Received]:
        signed = SignedPrediction(peer, self._sample, 0)
        other = Received(peer, replace(signed, label=1))
        return [*self._tries(signed, is_awaited=is_awaited), other]

    def _votes_of(
        self,
        kind: type[EvidencePrepare | EvidenceCommit],
        peer: int,
        awaited: tuple[int, int] | None,
    ) -> list[Received]:
        """Return the votes of ``peer``; ``awaited`` has the ballot and the value that count."""
        return [
            event
            for ballot in range(BALLOTS)
            for index, evidence in enumerate(self.values)
            for event in self._tries(
                kind(peer, self._sample, ballot, evidence), is_awaited=awaited == (ballot, index)
            )
        ]

    def _changes_of(self, peer: int, first_awaited: int) -> list[Received]:
        events = []
        for ballot in range(BALLOTS):
            for lock in self._locks(ballot):
                is_usual = lock is None or lock.evidence is self.values[lock.ballot % 2]
                change = BallotChange(peer, self._sample, ballot, lock)
                events += self._tries(change, is_awaited=is_usual and ballot >= first_awaited)
        return events

    def _others_in(self, current: int, is_open: bool) -> list[Event]:
        """Return the samples, timers, proposals and proofs for the ballot ``current``."""
        sample = self._sample
        events: list[Event] = [Sample(sample, OWN_LABEL), Sample(sample + 1, 0)]
        events += [Sample(sample - 1, 0)] if sample else []
        for about, ballot in (
            *((sample, ballot) for ballot in range(BALLOTS)),
            *((sample + offset, current) for offset in (-1, 1)),
        ):
            events.append(BallotCollectionClosed(about, ballot))
            events += [BallotTimeOut(about, ballot, again) for again in (False, True)]
        for ballot in range(BALLOTS):
            leader = self._config.leader(sample, ballot)
            sender = self._peers[0] if leader == self._node else leader
            for lock in self._locks(ballot):
                for evidence in self.values if lock is None else [lock.evidence]:
                    proposal = Proposal(sender, sample, ballot, evidence, lock)
                    events += self._tries(proposal, is_awaited=is_open and ballot == current)
        proof = DecisionProof(self._peers[0], sample, current, self.values[0], self._quorum())
        return list(dict.fromkeys([*events, *self._tries(proof, is_awaited=True)]))

    def _values(self, sample: int) -> tuple[Evidence, Evidence]:
        """Return two valid sets of evidence, which differ in the label of one peer."""
        nodes = sorted([self._node, *self._peers][: self._size])
        first = tuple(
            SignedPrediction(node, sample, OWN_LABEL if node == self._node else 0) for node in nodes
        )
        changed = max((node for node in nodes if node != self._node), default=self._node)
        second = tuple(replace(one, label=2) if one.node == changed else one for one in first)
        return first, second

    def _quorum(self) -> int:
        return sum(1 << node for node in [*self._peers, self._node][: self._config.quorum])

    def _locks(self, ballot: int) -> Iterator[PreparedCertificate | None]:
        """Yield the locks that a message of ``ballot`` can have; each ballot's usual one first."""
        yield None
        for earlier in range(ballot):
            for index in (earlier % 2, 1 - earlier % 2):
                yield PreparedCertificate(earlier, self.values[index], self._quorum())

    # Messages with one field wrong

    def _tries(self, message: EvidenceMessage, *, is_awaited: bool) -> list[Received]:
        """Return ``message`` from its author, and its wrong forms if the node is waiting for it."""
        sender = author(message)
        events = [Received(sender, message)]
        if is_awaited:
            events += [Received(sender, wrong) for wrong in self._with_wrong_content(message)]
            name = message.__slots__[0]
            others = [peer for peer in reversed(self._peers) if peer != sender]
            for other in (*others[:1], self._node, self._config.nodes):
                events.append(Received(other, with_value(message, name, other)))
            events += [Received(other, message) for other in others[:1]]
        return events

    def _with_wrong_content(self, message: EvidenceMessage) -> Iterator[EvidenceMessage]:
        for sample in (self._sample - 1, self._sample + 1):
            yield with_value(message, "sample", sample)
            if not isinstance(message, SignedPrediction):
                yield self._about_sample(message, sample)
        if isinstance(message, SignedPrediction):
            yield replace(message, label=ABSTAINS - 1)
            return
        for ballot in (-1, BALLOTS):
            yield with_value(message, "ballot", ballot)
        if not isinstance(message, BallotChange):
            for evidence in self._other_evidence(message.evidence):
                yield with_value(message, "evidence", evidence)
        if isinstance(message, DecisionProof):
            yield from (replace(message, signers=signers) for signers in self._no_quorums())
        if isinstance(message, Proposal | BallotChange) and message.lock is not None:
            for lock in self._wrong_locks(message.lock, message.ballot):
                yield with_value(message, "lock", lock)

    def _about_sample(self, message: EvidenceMessage, sample: int) -> EvidenceMessage:
        """Return ``message`` as an honest node sends it for another sample."""
        moved = dict(zip(self.values, self._values(sample), strict=True))
        if isinstance(message, Proposal | BallotChange) and message.lock is not None:
            lock = replace(message.lock, evidence=moved[message.lock.evidence])
            message = with_value(message, "lock", lock)
        if not isinstance(message, SignedPrediction | BallotChange):
            message = with_value(message, "evidence", moved[message.evidence])
        return with_value(message, "sample", sample)

    def _wrong_locks(self, lock: PreparedCertificate, ballot: int) -> Iterator[PreparedCertificate]:
        yield from (replace(lock, signers=signers) for signers in self._no_quorums())
        yield from (replace(lock, ballot=other) for other in (-1, ballot))
        yield replace(lock, evidence=lock.evidence[:-1])
        yield replace(lock, evidence=self._values(self._sample + 1)[0])

    def _no_quorums(self) -> tuple[int, int]:
        """Return a quorum that is one signer short, without and with a node that does not exist."""
        short = self._quorum() & self._quorum() - 1
        return short, short | 1 << self._config.nodes

    def _other_evidence(self, evidence: Evidence) -> Iterator[Evidence]:
        """Yield the other value, valid evidence without a label, and each kind of invalid one."""
        first, *middle, last = evidence if len(evidence) > 1 else evidence * 2
        yield self.values[1 - self.values.index(evidence)]
        yield tuple(
            SignedPrediction(node, self._sample, ABSTAINS) for node in range(self._config.nodes)
        )
        yield evidence[:-1]
        yield first, *middle, replace(evidence[-2:][0], label=3)
        yield last, *middle, first
        yield replace(first, node=-1), *middle, last
        yield first, *middle, replace(last, node=self._config.nodes)
        yield first, *middle, replace(last, sample=self._sample + 1)
        yield first, *middle, replace(last, label=ABSTAINS - 1)

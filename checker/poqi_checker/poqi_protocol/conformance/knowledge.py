"""What one node knows of the proved model's state: the refinement mapping for ballots.

A node's state stands for two things.  It *holds signatures*, such as the prepares that it has
counted: if their signers are honest, the model has these facts.  And it *bounds the node's own
past*: without a lock, for example, the node has never committed.
"""

from collections.abc import Collection
from functools import cache
from itertools import pairwise
from typing import NamedTuple, TypeAlias

from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS
from poqi_checker.poqi_protocol.conformance.guards import GUARDS, is_true
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Endorsement,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    SignedPrediction,
    author,
)
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.messages.quoted_signatures import quoted
from poqi_core.node.state import BallotLog

NO_LOCK = -1
"""What stands for the ballot of a lock if there is none."""

EVERY_BALLOT = range(BALLOTS + 2)
"""The ballots that a step within the bounds can name."""


class Signature(NamedTuple):
    """A statement that a node has signed.

    Attributes:
        kind: ``predicted``, or the relation of the model: ``prepared``, ``committed``, ``changed``.
        about: the label, the number of the evidence, or the ballot of the reported lock.
    """

    kind: str
    node: int
    sample: int
    ballot: int
    about: int


Signatures: TypeAlias = frozenset[Signature]


class OwnPast(NamedTuple):
    """Upper bounds on what a node has signed for its sample.

    Attributes:
        ballot: it has left only ballots below this one.
        prepared: it has prepared in no ballot above this one.
        committed: it has committed in no ballot above this one.
    """

    ballot: int
    prepared: int
    committed: int


def own_past(log: BallotLog) -> OwnPast:
    """Return the bounds that ``log`` stands for."""
    prepared = log.ballot - (log.candidate is None)
    return OwnPast(log.ballot, prepared, lock_ballot(log.lock))


def lock_ballot(lock: PreparedCertificate | None) -> int:
    """Return the ballot of ``lock``, or :data:`NO_LOCK`."""
    return NO_LOCK if lock is None else lock.ballot


class SignatureReader:
    """Lists the signatures in messages and states.  Evidence gets a number when it is first met.

    Attributes:
        values: the evidence of each number.
    """

    def __init__(self, config: Config) -> None:
        self._config = config
        self.values: list[Evidence] = []
        self._numbers: dict[Evidence, int] = {}
        # Hashing evidence is slow.  An entry keeps its object alive, so that the id is not reused.
        self._by_identity: dict[int, tuple[Evidence, int]] = {}
        self._in_messages: dict[int, tuple[Message, Signatures]] = {}
        self._verified: dict[int, tuple[Received, Signatures]] = {}
        self._votes = cache(self._votes_of)
        self._predictions = cache(self._predictions_of)
        self.is_valid = cache(self._is_valid)

    def number(self, evidence: Evidence) -> int:
        """Return the number of ``evidence``."""
        known = self._by_identity.get(id(evidence))
        if known is None:
            number = self._numbers.setdefault(evidence, len(self.values))
            if number == len(self.values):
                self.values.append(evidence)
            known = self._by_identity[id(evidence)] = evidence, number
        return known[1]

    def _is_valid(self, value: int, sample: int) -> bool:
        """Return whether evidence has predictions for ``sample`` from N-f nodes, in their order.

        This is the model's relation ``valid``.  It must not rest on the code that is being checked.
        """
        evidence, config = self.values[value], self._config
        nodes = [-1, *(signed.node for signed in evidence), config.nodes]
        return (
            len(evidence) >= config.nodes - config.faults
            and all(one < other for one, other in pairwise(nodes))
            and all(signed.sample == sample for signed in evidence)
            and all(isinstance(one.label, int) and one.label >= ABSTAINS for one in evidence)
        )

    def of_author(self, message: Message) -> Signature | None:
        """Return what the author of ``message`` signs by it; None for a proposal or a proof."""
        match message:
            case SignedPrediction(node, sample, int(label)):
                return Signature("predicted", node, sample, 0, label)
            case EvidencePrepare(node, sample, ballot, evidence):
                return Signature("prepared", node, sample, ballot, self.number(evidence))
            case EvidenceCommit(node, sample, ballot, evidence):
                return Signature("committed", node, sample, ballot, self.number(evidence))
            case BallotChange(node, sample, ballot, lock):
                return Signature("changed", node, sample, ballot, lock_ballot(lock))
        return None

    def quoted_in(self, message: Message) -> Signatures:
        """Return the signatures that ``message`` quotes."""
        match message:
            case Proposal(_, sample, _, evidence, lock):
                return self.of_evidence(evidence) | self._of_lock(lock, sample)
            case EvidencePrepare() | EvidenceCommit():
                return self.of_evidence(message.evidence)
            case BallotChange():
                return self._of_lock(message.lock, message.sample)
            case DecisionProof(_, sample, ballot, evidence, signers):
                return self._votes("committed", signers, sample, ballot, self.number(evidence))
        return frozenset()

    def of_evidence(self, evidence: Evidence) -> Signatures:
        """Return the signatures of the predictions in ``evidence``."""
        return self._predictions(self.number(evidence))

    def held_in(self, log: BallotLog, sample: int) -> Signatures:
        """Return the signatures that a node with ``log`` holds, or takes for granted."""
        held = set(self._of_lock(log.lock, sample))
        stored: tuple[Message, ...] = (*log.collected, *log.changes)
        for message in stored:
            held |= self.in_message(message)
        if log.candidate is not None:
            candidate, about = log.candidate, (sample, log.ballot)
            value = self.number(candidate.evidence)
            held |= self._votes("prepared", candidate.prepares, *about, value)
            held |= self._votes("committed", candidate.commits, *about, value)
        return frozenset(held)

    def in_message(self, message: Message) -> Signatures:
        """Return the signature of the author of ``message``, and those that it quotes."""
        known = self._in_messages.get(id(message))
        if known is None:
            own = filter(None, [self.of_author(message)])
            known = self._in_messages[id(message)] = message, self.quoted_in(message).union(own)
        return known[1]

    def verified_in(self, event: Received) -> Signatures:
        """Return the signatures that a real node has verified when it handles ``event``.

        The channel vouches for the sender.  The others are those that the core's ``quoted`` lists.
        """
        known = self._verified.get(id(event))
        if known is None:
            message = event.message
            own = [message] if author(message) == event.sender else []
            listed = (one for one in quoted(message) if not isinstance(one, Endorsement))
            signatures = frozenset(filter(None, map(self.of_author, (*own, *listed))))
            known = self._verified[id(event)] = event, signatures
        return known[1]

    def _of_lock(self, lock: PreparedCertificate | None, sample: int) -> Signatures:
        if lock is None:
            return frozenset()
        return self._votes(
            "prepared", lock.signers, sample, lock.ballot, self.number(lock.evidence)
        )

    def _votes_of(
        self, kind: str, signers: int, sample: int, ballot: int, value: int
    ) -> Signatures:
        nodes = (node for node in range(signers.bit_length()) if signers >> node & 1)
        votes = (Signature(kind, node, sample, ballot, value) for node in nodes)
        return self._predictions(value).union(votes)

    def _predictions_of(self, value: int) -> Signatures:
        return frozenset(filter(None, map(self.of_author, self.values[value])))


class NodeKnowledge:
    """The states of the model that agree with what one node knows, for evaluating a guard."""

    def __init__(
        self, config: Config, reader: SignatureReader, sample: int, held: Signatures, past: OwnPast
    ) -> None:
        # The proof needs this size, whatever the code takes for a quorum.
        self.quorum = (config.nodes + config.faults) // 2 + 1
        self._nodes = range(config.nodes)
        self._reader, self._sample, self._held, self._past = reader, sample, held, past

    def values_of(self, variable: str) -> Collection[int]:
        """Return the nodes, the ballots, or one value: the bounds on the past name no evidence."""
        if variable in "nm":
            return self._nodes
        return (0,) if variable in "vw" else EVERY_BALLOT

    def holds(self, relation: str, row: tuple[int, ...], *, surely: bool) -> bool:
        """Return whether ``relation`` surely holds for ``row``, or else whether it possibly does.

        The guards ask for what is possible only about the node itself, except with ``reported``.
        """
        match relation, surely, row:
            case "below", _, (ballot, other):
                return ballot < other
            case "valid", _, (value,):
                return self._reader.is_valid(value, self._sample)
            case "certified", True, (ballot, value):
                return is_true(GUARDS["certify"], {"b": ballot, "v": value}, self)
            case "prepared" | "committed", True, (node, ballot, value):
                return (relation, node, self._sample, ballot, value) in self._held
            case "changed", True, (node, ballot):
                return self._has_reported_below(node, ballot, len(EVERY_BALLOT))
            case "reported", False, (node, ballot, lock):
                return not self._has_reported_below(node, ballot, lock)
            case "prepared", False, (_, ballot, _):
                return ballot <= self._past.prepared
            case "committed", False, (_, ballot, _):
                return ballot <= self._past.committed
            case "left", False, (_, ballot):
                return ballot < self._past.ballot
            case "decided", _, _:
                return False  # A node that decides leaves its sample in the same step.
        return not surely

    def _has_reported_below(self, node: int, ballot: int, bound: int) -> bool:
        """Return whether ``node`` has entered ``ballot`` with no lock, or one below ``bound``."""
        return any(
            ("changed", node, self._sample, ballot, lock) in self._held
            for lock in range(NO_LOCK, bound)
        )

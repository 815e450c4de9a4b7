"""Randomised test that nodes take only steps that the proof allows.

The test runs before a check relies on the proof.  It feeds one node random events, records what the
node receives and signs, and compares each step with those listed in ``docs/design/proofs.md``.

``poqi prove`` evaluates the proved formulas themselves (:mod:`..proofs.conformance`).  That needs
z3, and tries every quorum; this test counts signers, so it is also quick with many nodes.
"""

from collections.abc import Iterator
from random import Random

from poqi_checker.poqi_protocol.assumptions.sampling import (
    Walk,
    cached_on_disk,
    passes_on_random_walks,
)
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, RoundEnded
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
)
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import AppliedRule, Output, Send, Settled
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.step import step


@cached_on_disk
def keeps_to_proof(config: Config) -> bool:
    """Return whether, under random events, a node takes only steps that the proof allows.

    If so, the checker relies on the proof of agreement instead of searching for a disagreement.
    """

    def trial(walk: Walk, random: Random) -> bool:
        checker = _step_checker(walk.config)
        for event in walk.events():
            before = walk.state
            walk.state, outputs = step(walk.config, before, event)
            if not (
                checker.allows(before, event, outputs) and _follows(walk.config, before, outputs)
            ):
                return False
            if walk.state.sample != before.sample:
                checker = _step_checker(walk.config)
        return True

    return config.nodes == 1 or passes_on_random_walks(config, trial)


def _follows(config: Config, before: NodeState, outputs: tuple[Output, ...]) -> bool:
    """Return whether a step's outputs match the outcome computed from the agreed evidence.

    The result is True for a step that does not agree on evidence (has no ``Settled`` output).
    """
    settled = next((output for output in outputs if isinstance(output, Settled)), None)
    if settled is None:
        return True
    shown = outputs[outputs.index(settled) + 1 :]
    outcome = compute_outcome(config, before.view, before.rewards, settled.sample, settled.evidence)
    return [fact for fact in shown if not isinstance(fact, AppliedRule)] == list(outcome.facts)


class _BallotSteps:
    """A monitor of one node's steps for one sample, in the protocol with ballots.

    The monitor records what the node receives and signs, since the proof allows some steps only
    after certain messages.
    """

    def __init__(self, config: Config) -> None:
        self._config = config
        self._quorum = (config.nodes + config.faults) // 2 + 1
        self._signed: set[tuple[type, int, int, Evidence]] = set()
        """``(type, signer, ballot, evidence)`` of each prepare or commit received or sent."""
        self._changes: dict[tuple[int, int], set[int]] = {}
        """The locks that ``BallotChange`` messages have reported, by ``(sender, new ballot)``.

        Each lock is stored as the number of its ballot; -1 stands for a message without a lock.
        """
        self._locks: set[tuple[int, Evidence]] = set()
        self._proved: Evidence | None = None

    def allows(self, before: NodeState, event: Event, outputs: tuple[Output, ...]) -> bool:
        """Return whether the proof allows the node to respond to ``event`` with ``outputs``."""
        if isinstance(event, Received):
            self._record(event.message, before.sample)
        return all(self._allows_output(before, output) for output in outputs)

    def _record(self, message: Message, sample: int) -> None:
        """Record the prepares, commits, ballot changes and locks in a message about ``sample``.

        Messages about other samples are ignored.
        """
        if isinstance(message, Relay) or getattr(message, "sample", None) != sample:
            return
        match message:
            case EvidencePrepare() | EvidenceCommit():
                self._signed.add((type(message), message.node, message.ballot, message.evidence))
            case BallotChange():
                if self._is_proved_lock(message.lock):
                    lock = -1 if message.lock is None else message.lock.ballot
                    self._changes.setdefault((message.node, message.ballot), set()).add(lock)
            case Proposal():
                self._is_proved_lock(message.lock)
            case DecisionProof() if self._is_quorum(message.signers):
                self._proved = message.evidence

    def _is_quorum(self, signers: int) -> bool:
        """Return whether the bit mask ``signers`` is a quorum and contains only existing nodes."""
        return signers.bit_count() >= self._quorum and not signers >> self._config.nodes

    def _is_proved_lock(self, lock: PreparedCertificate | None) -> bool:
        """Return whether ``lock`` is None or signed by a quorum; record it in the latter case."""
        if lock is not None and self._is_quorum(lock.signers):
            self._locks.add((lock.ballot, lock.evidence))
        return lock is None or self._is_quorum(lock.signers)

    def _allows_output(self, before: NodeState, output: Output) -> bool:
        if isinstance(output, Settled):
            committed = {entry[2:] for entry in self._signed if entry[0] is EvidenceCommit}
            return output.evidence == self._proved or any(
                evidence == output.evidence and self._has_quorum(EvidenceCommit, ballot, evidence)
                for ballot, evidence in committed
            )
        message = output.message if isinstance(output, Send) else None
        if getattr(message, "sample", None) != before.sample:
            return True
        node, allowed = before.node, True
        if isinstance(message, EvidencePrepare):
            allowed = self._allows_prepare(node, message.ballot, message.evidence)
        elif isinstance(message, EvidenceCommit):
            has_left = any(who == node and to > message.ballot for who, to in self._changes)
            prepared = self._has_quorum(EvidencePrepare, message.ballot, message.evidence)
            allowed = prepared and not has_left
        elif isinstance(message, BallotChange):
            held = -1 if message.lock is None else message.lock.ballot
            allowed = all(ballot <= held for ballot in self._own(EvidenceCommit, node))
        if message is not None:
            self._record(message, before.sample)
        return allowed

    def _own(self, kind: type, node: int) -> Iterator[int]:
        """Yield the ballots in which ``node`` has signed a message of this kind."""
        return (ballot for form, who, ballot, _ in self._signed if (form, who) == (kind, node))

    def _has_quorum(self, kind: type, ballot: int, evidence: Evidence) -> bool:
        signers = {
            who for form, who, *about in self._signed if (form, *about) == (kind, ballot, evidence)
        }
        return len(signers) >= self._quorum

    def _allows_prepare(self, node: int, ballot: int, evidence: Evidence) -> bool:
        if ballot in self._own(EvidencePrepare, node):
            return False
        # After ballot 0, a quorum must have changed to this ballot, with no member reporting a lock
        # newer than the latest lock on this evidence.
        highest = max(
            (at for at, locked in self._locks if locked == evidence and at < ballot), default=-1
        )
        reported = [
            min(locks) <= highest for (_, to), locks in self._changes.items() if to == ballot
        ]
        return not ballot or sum(reported) >= self._quorum


class _BroadcastSteps:
    """A monitor of one node's steps for one sample, in the protocol that broadcasts predictions.

    The monitor tracks which predictions the node should have accepted so far.
    """

    def __init__(self, config: Config) -> None:
        self._rounds = config.faults + 1
        self._accepted: dict[int, list[SignedPrediction]] = {}

    def allows(self, before: NodeState, event: Event, outputs: tuple[Output, ...]) -> bool:
        """Return whether the node may respond to ``event`` with ``outputs``.

        The node must relay each prediction that it accepts, except in the last round.  When that
        round ends, the accepted predictions must become the evidence, excluding those of any node
        that equivocated.
        """
        number, sent = before.broadcast.round, [one for one in outputs if isinstance(one, Send)]
        if isinstance(event, Received) and isinstance(event.message, Relay):
            message = event.message
            prediction, signers = message.prediction, message.signers
            known = self._accepted.setdefault(prediction.node, [])
            signed = signers >> prediction.node & signers >> event.sender & 1
            counts = prediction.sample == before.sample and before.prediction is not None
            if not (counts and signed and 0 < number <= signers.bit_count()):
                return not sent
            if prediction in known or len(known) > 1:
                return not sent
            known.append(prediction)
            return bool(sent) == (number < self._rounds)
        for output in sent:
            assert isinstance(output.message, Relay)
            self._accepted[before.node] = [output.message.prediction]
        settled = [output.evidence for output in outputs if isinstance(output, Settled)]
        if not isinstance(event, RoundEnded) or event.round != number or number < self._rounds:
            return not settled
        alone = (known[0] for _, known in sorted(self._accepted.items()) if len(known) == 1)
        return before.prediction is None or settled == [tuple(alone)]


def _step_checker(config: Config) -> _BallotSteps | _BroadcastSteps:
    return _BallotSteps(config) if config.has_ballots else _BroadcastSteps(config)

"""The steps that the proof of agreement allows a node of the profile ``hardened``.

A step is allowed if

1. each message that the node signs, and its decision, meets a guard of the proved model;
2. it quotes and stores only signatures that it held before, has just received, or has just made;
3. its next state still bounds all that it has signed, and changes nothing outside the ballots.

By 2 and 3, what a state stands for (:mod:`.knowledge`) is true after every run, by induction.  So 1
can be checked on the state alone, without the path that led there.
"""

from collections.abc import Hashable, Iterator, Sequence
from functools import cache

from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS, BallotEvents
from poqi_checker.poqi_protocol.conformance.exploration import NodeModel, NotAllowedError
from poqi_checker.poqi_protocol.conformance.guards import CONDITIONS, GUARDS, Conjunction, is_true
from poqi_checker.poqi_protocol.conformance.knowledge import (
    EVERY_BALLOT,
    NO_LOCK,
    NodeKnowledge,
    OwnPast,
    Signature,
    SignatureReader,
    Signatures,
    lock_ballot,
    own_past,
)
from poqi_checker.poqi_protocol.conformance.settling import Settling, check_state
from poqi_checker.poqi_protocol.conformance.unknown_fields import known_part
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import (
    DecisionProof,
    Evidence,
    Message,
    PreparedCertificate,
    author,
)
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import BallotLog, NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_traces.text.steps import lock_in_words, message_in_words
from poqi_traces.text.words import evidence_letters

_KINDS_READ = {
    "prepared": ("prepared", "changed"),
    "committed": ("prepared",),
    "changed": (),
    "decided": ("committed",),
}
"""What a node signs -> the kinds of signatures on which the guards for it depend."""


class BallotModel(NodeModel):
    """One node of the profile ``hardened``."""

    ACTIONS = tuple(action for action in GUARDS if action != "certify")  # No node takes that one.

    def __init__(
        self, config: Config, node: int, sample: int, ballots: int = BALLOTS, *, agrees: bool = True
    ) -> None:
        """Follow the node through ``ballots`` ballots.

        With ``agrees`` False, quorums and locks are left to a search of all nodes.  Only the rest
        is checked, which such a search needs to treat each sample by itself.
        """
        super().__init__(config, node, sample)
        self._ballots, self._agrees = ballots, agrees
        self._events = BallotEvents(config, node, self.peers, sample)
        self._reader = SignatureReader(config)
        for evidence in self._events.values:
            self._reader.number(evidence)
        self._no_ballots = known_part(self.start(sample)).ballots
        self._settling = Settling(config)
        self._before: tuple[NodeState | None, Signatures] = None, frozenset()
        self._after: tuple[NodeState | None, Signatures] = None, frozenset()
        self._action = cache(self._action_for)
        self._is_valid_for_core = cache(self._core_accepts)

    def start(self, sample: int) -> NodeState:
        """Return the node as it waits for ``sample``, with the proof that it may have kept."""
        state = super().start(sample)
        if sample == self.sample or not self.config.proofs:
            return state
        everybody = (1 << self.config.nodes) - 1
        proof = DecisionProof(self.node, self.sample, 0, self._events.values[0], everybody)
        return state._replace(proofs=(proof,))

    def events(self, state: NodeState) -> Iterator[Event]:
        """Yield the events of :class:`.BallotEvents`."""
        return self._events.in_state(state)

    def orbit(self, state: NodeState) -> Hashable | None:
        """Return ``state`` with numbers of peers in place of their names, and without evidence.

        Of the evidence that the node has prepared, it keeps whether that is the locked one.
        """
        log = state.ballots
        if not self._is_within_bounds(log):
            return None
        candidate, lock = log.candidate, log.lock
        changes = sorted(
            (change.ballot, change.node == self.node, lock_ballot(change.lock))
            for change in log.changes
        )
        votes = candidate and (
            lock is not None and lock.evidence == candidate.evidence,
            self._count(candidate.prepares),
            self._count(candidate.commits),
            candidate._replace(evidence=(), prepares=0, commits=0),
        )
        return (
            state.prediction,
            log._replace(collected=(), changes=(), candidate=None, lock=None),
            tuple(sorted(signed.node == self.node for signed in log.collected)),
            tuple(changes),
            votes,
            lock_ballot(lock),
        )

    def _is_within_bounds(self, log: BallotLog) -> bool:
        latest = max([log.ballot, *(change.ballot for change in log.changes)])
        if latest >= self._ballots:
            return False
        counted = sum({1 << signed.node for signed in log.collected})
        if log.candidate is not None:
            if self._reader.number(log.candidate.evidence) >= len(self._events.values):
                return False
            counted |= log.candidate.prepares | log.candidate.commits
        # Changes for later ballots, beside all counts of votes, would take four times as long.
        return latest == log.ballot or not counted & ~(1 << self.node)

    def _count(self, mask: int) -> tuple[int, int]:
        return mask.bit_count(), mask >> self.node & 1

    def check_ignored(self, state: NodeState, event: Event) -> None:
        """Do nothing: the proof is about safety, so a node may ignore any event."""

    def check(
        self, before: NodeState, event: Event, after: NodeState, outputs: Sequence[Output]
    ) -> None:
        """Check the three conditions for one step."""
        prediction = before.prediction
        if prediction is None and isinstance(event, Sample) and event.index == before.sample:
            prediction = event.prediction
        held, past = self._held(before, event), own_past(before.ballots)
        if isinstance(prediction, int):
            held |= {Signature("predicted", self.node, before.sample, 0, prediction)}
        sent = [one.message for one in outputs if isinstance(one, Send)]
        unsent = self._unsent(before, after, sent, held)
        for message in sent:
            if message not in before.proofs:
                held, past = self._keeps(unsent, held, past)
                held, past = self._signs(message, before.sample, held, past)
        held, past = self._keeps(unsent, held, past)
        evidence = self._settling.evidence_of(before, after, outputs)
        if evidence is not None:
            self._decides(evidence, before.sample, held, past)
            return
        unchanged = before._replace(
            prediction=prediction, ballots=after.ballots, answered=after.answered
        )
        check_state(after, unchanged)
        self._check_stored(before, after, held)
        self._check_past(own_past(after.ballots), past)

    def _held(self, state: NodeState, event: Event) -> Signatures:
        """Return the signatures that the node has in ``state``, and the verified in ``event``."""
        if self._before[0] is not state:
            if state.prediction is None and state.ballots != self._no_ballots:
                raise NotAllowedError("has taken part in a ballot before it has its prediction")
            self._before = state, self._reader.held_in(state.ballots, state.sample)
        held = self._before[1]
        if isinstance(event, Received) and event.sender in self.peers:
            return held | self._reader.verified_in(event)
        return held

    def _unsent(
        self, before: NodeState, after: NodeState, sent: Sequence[Message], held: Signatures
    ) -> list[Signature]:
        """Return the node's own new votes that it only stores, as a leader may for itself."""
        if after.ballots is before.ballots or after.sample != before.sample:
            return []
        new = self._stored_in(after) - held - {*map(self._reader.of_author, sent)}
        return sorted(one for one in new if one.node == self.node and one.kind in _KINDS_READ)

    def _stored_in(self, state: NodeState) -> Signatures:
        if self._after[0] is not state:
            self._after = state, self._reader.held_in(state.ballots, state.sample)
        return self._after[1]

    def _keeps(
        self, unsent: Sequence[Signature], held: Signatures, past: OwnPast
    ) -> tuple[Signatures, OwnPast]:
        """Let the node make those of the ``unsent`` signatures that the model allows by now."""
        for signature in unsent:
            if signature not in held and self._is_allowed(signature, held, past):
                held, past = held | {signature}, _past_with(signature, past)
        return held, past

    def _signs(
        self, message: Message, sample: int, held: Signatures, past: OwnPast
    ) -> tuple[Signatures, OwnPast]:
        """Check that the node may send ``message``; return what it holds and has signed then."""
        signature = self._reader.of_author(message)
        is_own = author(message) == self.node and getattr(message, "sample", None) == sample
        if not is_own:
            raise NotAllowedError(f"{self._sends(message)} for another sample or node")
        if not self._reader.quoted_in(message) <= held:
            raise NotAllowedError(f"{self._sends(message)} with signatures that it has not seen")
        # To repeat a message is not an action of the model.
        if signature is None or signature in held:
            return held, past
        if signature.kind == "predicted":
            raise NotAllowedError(f"{self._sends(message)}, which its model has not given")
        if not self._is_allowed(signature, held, past):
            missed = self._missed_condition(signature, held, past)
            raise NotAllowedError(f"{self._sends(message)}, but misses the condition {missed}")
        return held | {signature}, _past_with(signature, past)

    def _sends(self, message: Message) -> str:
        return f"sends {message_in_words(message, self.node)}"

    def _decides(self, evidence: Evidence, sample: int, held: Signatures, past: OwnPast) -> None:
        value = self._reader.number(evidence)
        is_valid = self._reader.is_valid(value, sample) and self._is_valid_for_core(value, sample)
        if not (is_valid and self._reader.of_evidence(evidence) <= held):
            raise NotAllowedError(f"decides the invalid evidence {evidence_letters(evidence)}")
        ballots = sorted({one.ballot for one in held if one.kind == "committed"})
        decisions = (Signature("decided", self.node, sample, ballot, value) for ballot in ballots)
        if not any(self._is_allowed(decision, held, past) for decision in decisions):
            raise NotAllowedError(
                f"decides {evidence_letters(evidence)} without the commits of a quorum"
            )

    def _core_accepts(self, value: int, sample: int) -> bool:
        """Return whether the checker lists this evidence when it computes all outcomes."""
        return is_valid_evidence(self.config, sample, self._reader.values[value])

    def _is_allowed(self, signature: Signature, held: Signatures, past: OwnPast) -> bool:
        if not self._agrees:
            is_valid = self._reader.is_valid
            return signature.kind != "prepared" or (
                signature.ballot > past.prepared and is_valid(signature.about, signature.sample)
            )
        kinds = _KINDS_READ[signature.kind]
        action = self._action(
            signature, frozenset([one for one in held if one.kind in kinds]), past
        )
        if action is not None:
            self.actions.add(action)
        return action is not None

    def _action_for(self, signature: Signature, held: Signatures, past: OwnPast) -> str | None:
        """Return an action of the model by which the node makes ``signature``; None if none."""
        state = NodeKnowledge(self.config, self._reader, signature.sample, held, past)
        actions = _actions_for(signature, state, past)
        return next((name for name, given in actions if is_true(GUARDS[name], given, state)), None)

    def _missed_condition(self, signature: Signature, held: Signatures, past: OwnPast) -> str:
        """Name the action that comes closest to ``signature``, and what it lacks."""
        state = NodeKnowledge(self.config, self._reader, signature.sample, held, past)
        for name, given in _actions_for(signature, state, past)[-1:]:
            guard = GUARDS[name]
            for part in guard.parts if isinstance(guard, Conjunction) else (guard,):
                if not is_true(part, given, state):
                    return f"of {name} that {CONDITIONS[part]}"
        return "that it goes through the ballots in their order"

    def _check_stored(self, before: NodeState, after: NodeState, held: Signatures) -> None:
        """Check that the next state holds only true signatures, about its own sample."""
        log = after.ballots
        for new in sorted(self._stored_in(after) - self._before[1]):
            what = f"that node {new.node} has {new.kind} in sample {after.sample}"
            if new not in held or new.sample != after.sample:
                raise NotAllowedError(f"records {what}, for which it has no signature")
            if new.node not in range(self.config.nodes) or new.about < ABSTAINS:
                raise NotAllowedError(f"records {what}, from a malformed message")
        # The model would allow a node to store a bad lock and never use it.  But the states with
        # such locks would be far too many.
        for change in log.changes:
            if change.lock is not None and not any(change is old for old in before.ballots.changes):
                self._check_lock(change.lock, change.ballot, after.sample)

    def _check_lock(self, lock: PreparedCertificate, ballot: int, sample: int) -> None:
        is_valid = self._reader.is_valid(self._reader.number(lock.evidence), sample)
        is_signed = lock.signers.bit_count() >= self.config.quorum
        if not (is_valid and is_signed and 0 <= lock.ballot < ballot):
            raise NotAllowedError(f"stores an invalid lock ({lock_in_words(lock)})")

    def _check_past(self, stored: OwnPast, true: OwnPast) -> None:
        if stored.ballot < true.ballot:
            raise NotAllowedError(f"forgets that it has entered ballot {true.ballot}")
        if stored.prepared < true.prepared:
            raise NotAllowedError(f"forgets that it has prepared in ballot {true.prepared}")
        if stored.committed < true.committed and self._agrees:
            raise NotAllowedError(f"keeps no lock of its commit in ballot {true.committed}")


def _past_with(signature: Signature, past: OwnPast) -> OwnPast:
    """Return what a node has signed once it has made ``signature``."""
    if signature.kind == "changed":
        return past._replace(ballot=signature.ballot)
    if signature.kind == "prepared":
        return past._replace(prepared=signature.ballot)
    return past._replace(committed=max(past.committed, signature.ballot))


def _actions_for(
    signature: Signature, state: NodeKnowledge, past: OwnPast
) -> list[tuple[str, dict[str, int]]]:
    """Return the actions that could make ``signature``, with their values; the likeliest last."""
    kind, node, _, ballot, about = signature
    values = {"n": node, "b": ballot, "v": about}
    if ballot not in EVERY_BALLOT:
        return []
    if kind == "changed":
        # A second report for a ballot is bounded by the same commits as the first.
        name = "change-free" if about == NO_LOCK else "change-locked"
        return [(name, {"n": node, "c": ballot, "d": about})] if ballot >= past.ballot else []
    if kind != "prepared":
        return [("commit" if kind == "committed" else "decide", values)]
    locks = (one for one in EVERY_BALLOT if state.holds("certified", (one, about), surely=True))
    locked = [("prepare-locked", {**values, "e": lock}) for lock in locks]
    return [("prepare-free" if ballot else "prepare-first", values), *locked]

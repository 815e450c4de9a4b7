"""Run the protocol, journal its events, and recover after a crash or an upgrade.

The protocol code, called the *core*, has no side effects: it takes events, such as a message or a
timeout, and returns messages to send.  Each event is on disk before these messages are sent.  After
a crash, the node replays the events, and so never contradicts what it has signed.  If a new release
acts differently on the same events, the node continues in a new ballot, in which it has signed
nothing.
"""

import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import cast
from zlib import crc32

from msgspec import structs

from poqi_cluster.config import NodeFolder
from poqi_cluster.decision import DecidedBatch, labels_in
from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import batch_digest
from poqi_cluster.membership.changes import ACCEPTED, change_request
from poqi_cluster.membership.epochs import first_state_of
from poqi_cluster.models.worker import Labels
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.network.signatures import WireFormat, canonical
from poqi_cluster.network.wire import (
    BatchPart,
    MessageFrame,
    SignedStatement,
    StateFrame,
    WireError,
    packed,
)
from poqi_cluster.node.requests import KeptForOthers
from poqi_cluster.storage.journal import (
    Journal,
    latest_entries,
    latest_unsigned_ballot,
    latest_writer,
)
from poqi_cluster.storage.records import (
    ClassifiedEntry,
    JournalEntry,
    MessageEntry,
    TimerEntry,
    UnsignedBallotEntry,
    event_of,
    state_in,
)
from poqi_core import NodeState, step
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import BallotChange, DecisionProof, EvidenceMessage
from poqi_core.messages.prediction import Batch
from poqi_core.messages.valid_evidence import number_of_inputs
from poqi_core.node.step_outputs import Output, Send, Settled
from poqi_core.version import __version__

STATE_EVERY = 500
"""Number of decided inputs between checkpoints of the protocol state in the journal.  A node starts
from a checkpoint after a restart or a long absence."""

_MEMBERS_CHANGED = -1
"""Sentinel ballot number in the journal: the epoch has ended, and the node signs nothing more in
it."""


class CoreAndJournal:
    """One node's protocol state machine, together with its journal (write-ahead log).

    Attributes:
        batches: the requests in each batch that was proposed since the last decision.  The key is
            the batch's digest (:func:`.batch_digest`).
        answers: the node's own labels for each batch on which it has voted, with the same keys.  If
            a batch is proposed again, the node votes for the same labels.
        sent: ``(recipients, message)`` for everything sent since the last decision, for resending.
        after_flush: functions to call as soon as all events are on disk.
        checks_journal: True during the startup check of whether the journal is an old copy
            (:mod:`.catchup`).  The node signs nothing meanwhile.
        changes: request hash -> membership change, for each change that the node votes to accept.
        change_decision: the decision that changed the members and ended this epoch; None until
            then.
    """

    def __init__(
        self,
        folder: NodeFolder,
        send: Callable[[Collection[int], bytes, bool], None],
        conclude: Callable[[DecidedBatch], None],
        kept: KeptForOthers,
    ) -> None:
        """Open the journal of a node.  Call :meth:`recover` next.

        ``conclude`` is called with each decision.  ``kept`` gets the proof of each decision, and
        keeps it for other nodes.

        Raises:
            ClusterError: the folder cannot be used, or the node is already running.
        """
        self._number = folder.number
        self._send = send
        self._conclude = conclude
        self.wire = WireFormat(folder.cluster, folder.key)
        self._kept = kept
        self._flushed = 0
        """Number of the first input whose decision may not be on disk yet."""
        self._unwritten: list[JournalEntry] = []
        self._checksum = 0
        """Checksum of the messages sent in response to the latest event."""
        self.after_flush: list[Callable[[], object]] = []
        self.config = folder.cluster.config
        self._signs_from = 0
        """Number of the first input about which the node is allowed to sign messages."""
        self._unsigned = UnsignedBallotEntry(first_state_of(folder.path, folder.cluster))
        """First ballot in which the node has signed nothing, cached for the next journal write."""
        self._unsigned_at: object = None
        """Cache key of ``_unsigned``: (next input to decide, ballot, ballot of the lock)."""
        self._remembers_from = 0
        """Number of the input since which the node remembers everything that it has signed."""
        self.checks_journal = False
        self.change_decision: DecidedBatch | None = None
        self.changes: dict[bytes, bytes] = {}
        self._begin_with(self._unsigned.state)
        self._journal = Journal(folder)

    def _begin_with(self, beginning: StateFrame) -> None:
        self.state = beginning.state(self.config, self._number)
        self._saved_state = beginning
        self._kept.needed_from = beginning.sample
        self._begin_sample()

    def _begin_sample(self) -> None:
        self._batch_start = self.state
        self.batches: dict[int, tuple[BatchPart, ...]] = {}
        self.answers: dict[int, Labels] = {}
        self.sent: list[tuple[Collection[int], bytes]] = []

    def recover(self, needed: int | None = None) -> None:
        """Restore the protocol state by replaying the latest events in the journal.

        If another release wrote the journal and this one acts differently on the same events, the
        node continues in the next ballot.  The replay goes back to the sample ``needed``, at which
        the history ends, if the journal has it.

        Raises:
            ClusterError: the journal is damaged, or was written by a later release.
        """
        self._signs_from = latest_writer(self._journal.path).signs_from
        found = latest_entries(self._journal.path.parent, needed)
        self._unwritten = []
        acts_as_before = [self._replay(entry) for entry in found]
        self.after_flush.clear()
        self._unwritten = [] if found else [self._saved_state]
        self._journal.note_writer(self._signs_from)
        if not all(acts_as_before) and self.change_decision is None:
            self._continue_in(
                latest_unsigned_ballot(self._journal.path) or self._unsigned_ballot(), found
            )
        self._flushed = self.state.sample
        self.checks_journal = self.config.quorum > 1

    @property
    def batch_start(self) -> StateFrame:
        """The protocol state at this node when the current batch began."""
        return StateFrame.of(self._batch_start)

    @property
    def has_lost_journal(self) -> bool:
        """Whether the journal was deleted, replaced or truncated since it was opened."""
        return self._journal.is_lost

    @property
    def begins_new_file(self) -> bool:
        """Whether the next :meth:`write` discards the oldest part of the journal."""
        return self._journal.is_full and any(isinstance(one, StateFrame) for one in self._unwritten)

    def lacks_signature(self, statement: SignedStatement) -> bool:
        """Return whether the journal lacks a signature of the node, taking its sample as true."""
        is_over = statement.sample < max(self.state.sample, self._signs_from, self._remembers_from)
        return not is_over and self.wire.lacks_signature(statement)

    def _replay(self, entry: JournalEntry) -> bool:
        """Replay a journal entry; return whether it produces the same messages as originally."""
        if isinstance(entry, StateFrame):
            if entry != self._saved_state:
                self._begin_with(entry)
            return True
        if isinstance(entry, UnsignedBallotEntry):
            self._change_ballot(entry)
            return True
        is_late = isinstance(entry, MessageEntry) and entry.frame.sample != self.state.sample
        with suppress(WireError):
            is_known = not is_late and self.process(entry)
            return is_known and entry.answer_checksum in (None, self._checksum)
        return False

    def _continue_in(self, ballot: UnsignedBallotEntry, found: Iterable[JournalEntry]) -> None:
        """Move to a fresh ``ballot`` after an upgrade has changed how the journal is replayed.

        Before the upgrade, the node may have signed messages that this release would not send.  The
        node has signed nothing in ``ballot``, so it cannot contradict itself there.

        :attr:`batches` and :attr:`answers` are restored from ``found``, the latest journal entries.
        """
        self._change_ballot(ballot)
        for entry in found:
            self.batches |= _batches_in(entry)
            if isinstance(entry, ClassifiedEntry):
                self.answers |= dict.fromkeys(_batches_in(entry), entry.labels)
        self._journal.note_unsigned_ballot(ballot)
        LOG.warning(
            "the core of PoQI %s acts differently from the one that wrote the journal; the node "
            "continues in ballot %d of sample %d",
            *(__version__, ballot.number, ballot.state.sample),
        )

    def _change_ballot(self, ballot: UnsignedBallotEntry) -> None:
        """Enter ``ballot``, and send the peers a ballot change with this node's lock."""
        self._begin_with(ballot.state)
        if ballot.number == _MEMBERS_CHANGED:
            self._signs_from = sys.maxsize
        if ballot.number <= 0:
            return
        try:
            self.state = state_in(ballot, self.wire, self.config, self._number)
        except WireError as error:
            raise ClusterError(
                f"PoQI {__version__} cannot read the latest signatures of the node ({error}); "
                "start it with the release that it ran before"
            ) from None
        # The node does not remember what it signed about this input in earlier ballots.
        self._remembers_from = self.state.sample + 1
        others = [node for node in range(self.config.nodes) if node != self._number]
        for change in self.state.ballots.changes:
            self.send(others, packed(self.wire.frame(change)))

    def _unsigned_ballot(self) -> UnsignedBallotEntry:
        state, log = self.state, self.state.ballots
        has_spoken = state.prediction is not None or log.ballot > 0
        ballot = _MEMBERS_CHANGED if self.change_decision else log.ballot + 1 if has_spoken else 0
        where = state.sample, ballot, log.lock and log.lock.ballot
        if where != self._unsigned_at:
            lock = None
            if log.lock is not None:  # Store the lock as the next ballot change.
                shown = BallotChange(self._number, state.sample, log.lock.ballot + 1, log.lock)
                lock = self.wire.frame(shown)
            self._unsigned_at = where
            self._unsigned = UnsignedBallotEntry(self.batch_start, ballot, lock)
        return self._unsigned

    def skip_to(self, beginning: StateFrame) -> None:
        """Catch up by jumping to a later protocol state that f+1 peers have sent.

        Raises:
            WireError: the state is not valid.
        """
        self._begin_with(beginning)
        self._unwritten.append(beginning)

    def process(self, entry: MessageEntry | ClassifiedEntry | TimerEntry) -> bool:
        """Feed an event to the protocol; return False if it changes nothing.

        Raises:
            WireError: the event is a message that no honest node sends.
            UnknownEvidenceError: the message refers to evidence that has not arrived yet.
        """
        before = self.state
        if (
            self.change_decision
            or self.checks_journal
            or (before.sample < self._signs_from and not _is_proof_of_decision(entry))
        ):
            return False
        event = event_of(entry, self.wire, self.config, before)
        if isinstance(entry, MessageEntry) and isinstance(event, Received):
            entry = _without_padding(entry, cast("EvidenceMessage", event.message))
        batches = _batches_in(entry)
        self.state, outputs = step(self.config, before, event)
        if self.state is before:
            return False
        index = len(self._unwritten)
        self._unwritten.append(entry)
        self.batches |= batches
        if isinstance(entry, ClassifiedEntry):
            self.answers |= dict.fromkeys(batches, entry.labels)
            entry = self._with_changes(entry)
        self._checksum = 0
        decision = self._decision(before, outputs)
        for output in outputs:
            if isinstance(output, Send):
                message = output.message
                assert isinstance(message, EvidenceMessage)
                proved = decision if type(message) is DecisionProof else None
                frame = self.wire.frame(message, proved.parts if proved else ())
                decision = proved._replace(signatures=frame.signatures) if proved else decision
                self._checksum = crc32(frame.message, self._checksum)
                self.send(output.recipients, packed(frame), proved is None)
            elif isinstance(output, Settled):
                self._begin_next(output)
        self._unwritten[index] = structs.replace(entry, answer_checksum=self._checksum)
        if decision is not None:
            if decision.changes_members:
                self.change_decision = decision
            self._conclude(decision)
        return True

    def _with_changes(self, entry: ClassifiedEntry) -> ClassifiedEntry:
        """Return a copy of ``entry`` with the membership changes that the node votes to accept."""
        if ACCEPTED not in entry.labels:
            return entry
        self.changes |= {change_request(change)[0]: change for change in entry.changes}
        names = [part.request for part in entry.parts]
        changes = tuple(self.changes[name] for name in names if name in self.changes)
        return structs.replace(entry, changes=changes)

    def send(self, recipients: Collection[int], data: bytes, at_once: bool = True) -> None:
        """Send a message as soon as the event that caused it is on disk.

        The message is kept for resending until the next decision.  If ``at_once`` is False, it may
        be delayed by up to 20 ms to go out with the next one.
        """
        self.sent.append((recipients, data))
        self.after_flush.append(partial(self._send, recipients, data, at_once))

    def send_again(self, *peers: int) -> None:
        """Resend all messages since the last decision to ``peers``, by default to all.

        They are sent as soon as all events so far are on disk.
        """
        for recipients, data in self.sent:
            chosen = [peer for peer in recipients if not peers or peer in peers]
            self.after_flush.append(partial(self._send, chosen, data, True))

    def _decision(self, before: NodeState, outputs: Sequence[Output]) -> DecidedBatch | None:
        """Return the decision in the ``outputs`` of a step that began in the state ``before``.

        A step decides at most one batch, as the core gets no messages about later ones.
        """
        if self.state.sample == before.sample:
            return None
        sent = (output.message for output in outputs if isinstance(output, Send))
        proof = next((one for one in sent if isinstance(one, DecisionProof)), None)
        signatures: tuple[bytes, ...] = ()
        if proof is None:  # A cluster of one node sends none.
            evidence = next(one.evidence for one in outputs if isinstance(one, Settled))
            proof = DecisionProof(self._number, before.sample, before.ballots.ballot, evidence, 1)
            signatures = self.wire.frame(proof).signatures
        said = proof.evidence[0].label
        assert isinstance(said, Batch)
        parts, after = self.batches.get(said.digest, ()), StateFrame.of(self.state)
        return DecidedBatch(proof, signatures, parts, labels_in(outputs), self.batch_start, after)

    def _begin_next(self, settled: Settled) -> None:
        """Get ready for the next batch, and keep the proof of the last decision for other nodes."""
        # The last message is the proof.  A cluster of one node sends none.
        last, before = self.sent[-1:], settled.sample
        self._begin_sample()
        self.sent += last
        if self.state.sample // STATE_EVERY > before // STATE_EVERY:
            self._saved_state = StateFrame.of(self.state)
            self.state = self._saved_state.state(self.config, self._number)
            self._unwritten.append(self._saved_state)
            self._kept.needed_from = self._saved_state.sample
        following = self.config.next_sample(before, number_of_inputs(settled.evidence))
        for _, proof in last:
            self._kept.add_proof(before, proof, following)

    def proofs(self, sample: int) -> Iterator[bytes]:
        """Yield catch-up frames for a peer that has missed all decisions from ``sample`` onwards.

        The frames contain proofs of the decisions, or a checkpoint if the proofs are no longer
        kept.  Decisions that are not on disk yet are left out.
        """
        while sample in self._kept.proofs and sample < self._flushed:
            proof, sample = self._kept.proofs[sample]
            yield proof
        if sample < self._saved_state.sample <= self._flushed:
            yield packed(self._saved_state)

    def write(self) -> None:
        """Write pending events to the journal, wait for the disk, then send their messages.

        Raises:
            ClusterError: the disk is full or fails.
        """
        if self._unwritten:
            self._journal.append(self._unwritten, self._unsigned_ballot())
            self._unwritten = []
        if self.after_flush:
            self._journal.flush()
            self._flushed = self.state.sample
            afterwards, self.after_flush = self.after_flush, []
            for action in afterwards:
                action()

    def close(self) -> None:
        """Close the journal."""
        self._journal.close()


def _is_proof_of_decision(entry: JournalEntry) -> bool:
    return isinstance(entry, MessageEntry) and entry.frame.kind == DecisionProof.__name__


def _without_padding(entry: MessageEntry, message: EvidenceMessage) -> MessageEntry:
    """Return the entry of a decoded ``message`` as an honest sender would have made it.

    So a faulty peer can neither fill the journal, nor write into it what a replay cannot read.

    Raises:
        WireError: the requests in the frame are not a valid batch.
    """
    votes = message.evidence if isinstance(message, DecisionProof) else ()
    decided = {vote.label.digest for vote in votes[:1] if isinstance(vote.label, Batch)}
    parts = entry.frame.parts
    if parts and batch_digest(parts) not in decided:
        parts = ()
    return MessageEntry(entry.sender, canonical(entry.frame, message, parts))


def _batches_in(entry: JournalEntry) -> dict[int, tuple[BatchPart, ...]]:
    """Return ``{digest: requests}`` for the batch in a journal entry; empty if it names none."""
    match entry:
        case ClassifiedEntry(parts) | MessageEntry(frame=MessageFrame(parts=parts)) if parts:
            return {batch_digest(parts): parts}
    return {}

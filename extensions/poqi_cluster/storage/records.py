"""Journal entries: what a node records about a vote, a message or a timeout.

A *ballot* is one attempt of the nodes to decide a batch of inputs.
"""

from msgspec import Struct

from poqi_cluster.inputs import batch_digest
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import BatchPart, MessageFrame, StateFrame
from poqi_core import Config, NodeState
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import BallotChange
from poqi_core.messages.prediction import Batch
from poqi_core.node.state import resumed
from poqi_core.protocols.running_timers import collection_timer, time_out


class MessageEntry(Struct, array_like=True, frozen=True, tag=101):
    """Protocol message received from the node ``sender``."""

    sender: int
    frame: MessageFrame
    answer_checksum: int | None = None
    """Checksum of the messages sent in response, to detect a replay that diverges."""


class ClassifiedEntry(Struct, array_like=True, frozen=True, tag=102):
    """Vote of the node on a batch of requests: a label for each input in them."""

    parts: tuple[BatchPart, ...]
    labels: tuple[int, ...]
    answer_checksum: int | None = None
    changes: tuple[bytes, ...] = ()
    """Membership changes that the node votes to accept."""


class TimerEntry(Struct, array_like=True, frozen=True, tag=103):
    """Expiry of one of the node's timers.

    If ``collection`` is True, the node was the leader, and stopped waiting for more votes.  If it
    is False, the node stopped waiting for the leader.
    """

    collection: bool
    answer_checksum: int | None = None


class WriterEntry(Struct, array_like=True, frozen=True, tag=104):
    """Header naming the PoQI release that wrote the entries after it."""

    format: int = 1
    release: str = "0.1.0"
    behaviour: int = 1
    """Version of the protocol's rules (:data:`poqi_core.BEHAVIOUR`)."""
    signs_from: int = 0
    """Number of the first input about which the node signs anything."""
    epoch: int = 0


class UnsignedBallotEntry(Struct, array_like=True, frozen=True, tag=106):
    """First ballot in which the node has signed nothing.

    After an upgrade that changes the protocol, the node continues in this ballot, where it cannot
    contradict itself.
    """

    state: StateFrame
    """Protocol state before the batch."""
    number: int = 0
    """Number of the ballot; -1 if the members have changed, and the node signs nothing more."""
    lock: MessageFrame | None = None
    """Signed ballot change that carries the node's lock; None if it has no lock."""


class FlushedEntry(Struct, array_like=True, frozen=True, tag=105):
    """Trailer of each journal block (a group of entries written together).

    The trailer helps to detect disk damage, and names the ballot in which the node can continue
    after an upgrade.
    """

    bytes: int
    """How many bytes of the journal file were safely on disk when this entry was written."""
    unsigned_ballot: UnsignedBallotEntry | bool = False
    """Ballot in which the node can continue after an upgrade, as it has signed nothing there yet.

    True means that the ballot is the same as in the previous :class:`FlushedEntry`.  False means
    that no ballot was recorded; old releases record none.
    """


JournalEntry = StateFrame | UnsignedBallotEntry | MessageEntry | ClassifiedEntry | TimerEntry
"""Event at a node, or a checkpoint from which the node can resume."""

AnyEntry = JournalEntry | WriterEntry | FlushedEntry


def event_of(
    entry: MessageEntry | ClassifiedEntry | TimerEntry,
    wire: WireFormat,
    config: Config,
    state: NodeState,
) -> Event:
    """Return the protocol event that an entry records.

    ``state`` is the protocol state at the node before the event.

    Raises:
        WireError: the entry has a message that no honest node sends.
        UnknownEvidenceError: the message refers to evidence that has not arrived yet.
    """
    match entry:
        case MessageEntry(sender, frame):
            candidate = state.ballots.candidate
            prepared = () if candidate is None else (candidate.evidence,)
            return Received(sender, wire.message(sender, frame, prepared))
        case ClassifiedEntry(parts, labels):
            return Sample(state.sample, Batch(batch_digest(parts), labels))
        case TimerEntry(collection):
            return collection_timer(config, state) if collection else time_out(config, state)


def state_in(ballot: UnsignedBallotEntry, wire: WireFormat, config: Config, node: int) -> NodeState:
    """Return the protocol state of ``node`` just after it enters ``ballot``.

    Raises:
        WireError: this release of PoQI cannot read the lock of the node.
    """
    state, lock = ballot.state.state(config, node), None
    if ballot.number <= 0:
        return state
    if ballot.lock is not None:
        shown = wire.message(node, ballot.lock, ())
        lock = shown.lock if isinstance(shown, BallotChange) else None
    return resumed(state, ballot.number, lock)

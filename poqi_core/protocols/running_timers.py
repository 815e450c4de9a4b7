"""The timers that a node runs, and which of them expires first."""

from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    CollectionClosed,
    Event,
    RoundEnded,
    TimeOut,
)
from poqi_core.node.state import NodeState
from poqi_core.protocols.protocol_choice import protocol_of

COLLECTIONS = (CollectionClosed, BallotCollectionClosed)
"""The timers after which a primary or leader stops collecting predictions."""

TIME_OUTS = (TimeOut, BallotTimeOut)
"""The timers after which a node stops waiting for its primary or leader.  They run longer than the
timers in :data:`COLLECTIONS`."""


def collection_timer(config: Config, state: NodeState) -> Event:
    """Return the event after which a primary or leader stops collecting predictions."""
    return protocol_of(config).timers(config, state).collection


def time_out(config: Config, state: NodeState) -> Event:
    """Return the event after which the node stops waiting for its primary or leader.

    If no quorum has entered the node's ballot by then, the node only resends its messages
    (``BallotTimeOut.again``).
    """
    return protocol_of(config).timers(config, state).time_out


def round_end(config: Config, state: NodeState) -> RoundEnded | None:
    """Return the event that ends the lock-step round; None if the protocol counts no rounds."""
    return protocol_of(config).timers(config, state).round_end


def duration(timer: Event) -> int:
    """Return 0 for a short timer, and 1 for a long one.  All short timers expire first."""
    return 0 if isinstance(timer, COLLECTIONS) else 1

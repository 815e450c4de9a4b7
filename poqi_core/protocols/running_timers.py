"""The timers that a node runs, and which of them expires first."""

from collections.abc import Iterator
from typing import NamedTuple, cast

from poqi_core.config import Config
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    CollectionClosed,
    Event,
    RoundEnded,
    TimeOut,
    Timers,
)
from poqi_core.node.state import NodeState
from poqi_core.protocols.protocol_choice import protocol_of

COLLECTIONS = (CollectionClosed, BallotCollectionClosed)
"""The timers after which a primary or leader stops collecting predictions."""

TIME_OUTS = (TimeOut, BallotTimeOut)
"""The timers after which a node stops waiting for its primary or leader.  They run longer than the
timers in :data:`COLLECTIONS`."""


class SortedTimers(NamedTuple):
    """All timers of a node, by what is known of their lengths.

    Only a collection in ``Timers.collection`` and a timeout in ``Timers.time_out`` have a known
    length, and neither has one in the protocol that counts rounds.
    """

    known: tuple[Event, ...]
    added: tuple[Event, ...]
    round_end: RoundEnded | None


def sort_timers(config: Config, state: NodeState) -> SortedTimers:
    """Return every timer that the protocol's ``timers`` returns."""
    timers = protocol_of(config).timers(config, state)
    end = _end_in(timers)
    known: list[Event] = []
    if type(timers.collection) in COLLECTIONS and not config.has_broadcast:
        known.append(timers.collection)
    if type(timers.time_out) in TIME_OUTS and not config.has_broadcast:
        known.append(timers.time_out)
    added: list[Event] = []
    if len(known) + (end is not None) + timers.count(None) < len(timers):
        for timer in _list_timers(timers):
            if timer not in (end, *known, *added):
                added.append(timer)
    return SortedTimers(tuple(known), tuple(added), end)


def running_timers(config: Config, state: NodeState) -> tuple[Event, ...]:
    """Return all timers of the node, except the end of its round."""
    known, added, _ = sort_timers(config, state)
    return known + added


def added_timers(config: Config, state: NodeState) -> tuple[Event, ...]:
    """Return the node's timers whose length is unknown."""
    return sort_timers(config, state).added


def _list_timers(field: object) -> Iterator[Event]:
    """Yield the timers in a field, which may hold None or several."""
    if isinstance(field, Timers) or type(field) in (tuple, list):
        for part in cast("tuple[object, ...]", field):
            yield from _list_timers(part)
    elif isinstance(field, set | frozenset):
        yield from _list_timers(sorted(field, key=repr))
    elif field is not None:
        yield cast("Event", field)


def _end_in(timers: Timers) -> RoundEnded | None:
    return timers.round_end if isinstance(timers.round_end, RoundEnded) else None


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
    return _end_in(protocol_of(config).timers(config, state))


def duration(timer: Event) -> int:
    """Return 0 for a short timer, and 1 for a long one.  All short timers expire first."""
    return 0 if isinstance(timer, COLLECTIONS) else 1

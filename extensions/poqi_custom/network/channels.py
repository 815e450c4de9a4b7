"""Network models (``repeats``, ``once``, ``fifo``): ordering, loss, and channel capacity.

In the default network (``repeats``, without loss), a sent message can arrive at any later time, any
number of times.  In all other networks, a state includes the messages in transit.  This module
defines how a step adds and removes such messages.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from poqi_checker.system import ModelError
from poqi_custom.processes.process import Process, is_optional, is_timeout


class MessageCopy(NamedTuple):
    """A message in transit to one of its recipients.

    Attributes:
        sender: the number of the sending process.
        recipient: the number of the receiving process.
        message: the number under which the message is interned.
    """

    sender: int
    recipient: int
    message: int


type Transit = tuple[MessageCopy, ...]
"""The messages in transit, sorted by sender and recipient.

In the ``fifo`` network, the messages from one process to another stay in the order of sending.
In a synchronous ``repeats`` network, a message is listed twice until its first arrival.
"""

NETWORKS = {
    "repeats": "in any order, late and repeatedly",
    "once": "once, late and in any order",
    "fifo": "once, late and in the order in which they were sent",
}
"""Network name -> description of how messages arrive."""

CAPACITY = 4
"""The messages in transit from one process to another that a search allows by default.

It only keeps the search finite.  Unlike a capacity that the user states, it is no bound of the
question, so nothing holds once it has made a difference.
"""


@dataclass(frozen=True)
class NetworkKind:
    """A network model: the ordering, duplication and loss of messages.

    Attributes:
        name: one of :data:`NETWORKS`.
        capacity: the maximum number of messages in transit from one process to another.  Runs that
            exceed it are not explored further.  Ignored if ``name`` is "repeats".
        is_synchronous: whether timeouts wait for the messages between correct processes.
        has_requests: whether the protocol also has timers that do not wait.
        assumes_requests: False if every request may never come, however it is declared.
        is_capacity_stated: whether the user has chosen ``capacity``.
    """

    name: str = "repeats"
    loses: bool = False
    capacity: int = CAPACITY
    is_synchronous: bool = False
    has_requests: bool = False
    assumes_requests: bool = True
    is_capacity_stated: bool = False

    @property
    def arrives_once(self) -> bool:
        """True if each message arrives only once."""
        return self.name != "repeats"

    @property
    def counts_arrivals(self) -> bool:
        """True if an arrival can change the network, and is a step even without an effect."""
        return self.arrives_once or self.is_synchronous

    @property
    def is_default(self) -> bool:
        """True for the default network: messages arrive repeatedly, and none is lost.

        A search then need not track messages in transit, since a sent message can always arrive.
        """
        return not (self.counts_arrivals or self.loses)

    @property
    def messages_interfere(self) -> bool:
        """True if a message in transit can delay or displace others, even one without an effect."""
        return self.name == "fifo" or (self.arrives_once and self.loses)

    def __str__(self) -> str:
        lost = "; some are lost" if self.loses else "; none is lost"
        room = (
            f", up to {self.capacity} at a time between two processes" if self.arrives_once else ""
        )
        timers = ""
        if self.is_synchronous:
            timers = (
                "; synchronous: a timer fires only when no message between correct processes is on "
                f"its way{'' if self.arrives_once else ' to its first arrival'}"
            )
            timers += ", but a request comes at any time" if self.has_requests else ""
        return f"messages arrive {NETWORKS[self.name]}{room}{lost}{timers}"

    def waits(self, kind: type[Process], timer: str) -> bool:
        """Return whether an event of a process is a timer that waits for messages."""
        return self.is_synchronous and is_timeout(kind, timer)

    def may_never_come(self, kind: type[Process], timer: str) -> bool:
        """Return whether a timer of a process is a request that a fair run can do without."""
        return is_optional(kind, timer) if self.assumes_requests else not is_timeout(kind, timer)

    def awaited(self, transit: Transit, crashed: Collection[int]) -> Transit:
        """Return the messages for which timers wait; none from or to ``crashed`` is among them."""
        if not self.is_synchronous:
            return ()
        if not self.arrives_once:
            transit = tuple(one for one, other in pairwise(transit) if one == other)
        return tuple(it for it in transit if not (it.sender in crashed or it.recipient in crashed))

    def after_crashes(self, transit: Transit, crashed: Collection[int]) -> Transit:
        """Drop the messages to ``crashed``, which no timer waits for, so that none pile up."""
        if not (self.is_synchronous and crashed):
            return transit
        return tuple(one for one in transit if one.recipient not in crashed)

    def after_sending(self, transit: Transit, copies: Iterable[MessageCopy]) -> Transit:
        """Return the messages in transit after the messages ``copies`` were sent."""
        if self.arrives_once:
            on_the_way = [*transit, *copies]
            if self.loses and len(on_the_way) > self.capacity:
                on_the_way = self._without_surplus(on_the_way)
        elif self.is_synchronous:
            sent = set(copies)
            on_the_way = [*(one for one in transit if one not in sent), *sent, *sent]
        else:
            known = set(transit)
            new = known.union(copies)
            if len(new) == len(known):
                return transit
            on_the_way = [*new]
        # The stable sort preserves FIFO order per channel; no other order matters.
        return tuple(sorted(on_the_way, key=lambda one: one[:2] if self.name == "fifo" else one))

    def thins(self, transit: Transit) -> bool:
        """Return whether a channel would lose copies of messages rather than hold ``transit``."""
        may_thin = self.arrives_once and self.loses and len(transit) > self.capacity
        return may_thin and len(self._without_surplus([*transit])) < len(transit)

    def _without_surplus(self, transit: list[MessageCopy]) -> list[MessageCopy]:
        """Let each overfull channel lose all but the first copy of each of its messages.

        So a process may ask again and again over a lossy network without leaving the bounds.
        """
        sizes = Counter(copy[:2] for copy in transit)
        return [
            copy
            for index, copy in enumerate(transit)
            if sizes[copy[:2]] <= self.capacity or transit.index(copy) == index
        ]

    def deliverable(self, transit: Transit) -> Iterator[MessageCopy]:
        """Yield the messages in ``transit`` that can arrive next, or be lost."""
        last = None
        for copy in transit:
            group = copy[:2] if self.name == "fifo" else copy
            if group != last:
                yield copy
            last = group

    def after_arrival(self, transit: Transit, copy: MessageCopy, *, lost: bool) -> Transit:
        """Return the messages in transit after the message ``copy`` has arrived or was lost."""
        if not self.arrives_once:
            if lost:
                return tuple(one for one in transit if one != copy)
            if not self.is_synchronous or transit.count(copy) < 2:
                return transit
        index = transit.index(copy)
        return (*transit[:index], *transit[index + 1 :])

    def exceeds_capacity(self, transit: Transit) -> bool:
        """Return whether too many messages are in transit from one process to another."""
        pairs = [copy[:2] for copy in transit]
        return self.arrives_once and any(pairs.count(pair) > self.capacity for pair in set(pairs))


def chosen_network(
    name: str, capacity: int | None, *, loses: bool, synchronous: bool, has_requests: bool = False
) -> NetworkKind:
    """Validate a user's network settings, and return them as a :class:`NetworkKind`.

    ``capacity`` is the maximum number of messages in transit from one process to another; None if
    the user has stated none.

    Raises:
        ModelError: there is no such network, or another setting is invalid.
    """
    if name not in NETWORKS:
        raise ModelError(
            f"there is no network {name!r}; choose {' or '.join(NETWORKS)}, and loses=True "
            "if messages can be lost"
        )
    if capacity is not None and capacity < 1:
        raise ModelError(f"capacity must be at least 1, not {capacity}")
    if synchronous not in (True, False):
        raise ModelError(f"synchronous must be True or False, not {synchronous!r}")
    is_stated = capacity is not None
    return NetworkKind(
        name, loses, capacity or CAPACITY, synchronous, has_requests, is_capacity_stated=is_stated
    )


def too_many_in_transit(capacity: int) -> str:
    """Return the warning that some run was cut off because a channel exceeded a stated bound."""
    return (
        f"in some run, {capacity + 1} messages are in transit from one process to another, which "
        "exceeds the capacity; let the process wait for an answer before it sends more, or raise "
        "capacity=..."
    )

"""The messages that can arrive at a process, including those of liars, and those it ignores.

A full step builds a process object from the stored state, delivers one message, and freezes the
new state.  Most messages have no effect, so :class:`MessageListener` reuses a single object for
message after message, until one has.
"""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from itertools import starmap
from operator import is_
from types import FunctionType

from poqi_checker.actors.freeze import PLAIN, StrictNumbering, freeze, same_types, thaw
from poqi_checker.actors.network.channels import NetworkKind
from poqi_checker.actors.network.signatures import publications, signed_by_liars
from poqi_checker.actors.order import WATCHED, ReversedFrozenSet, ReversedSet, Shuffle
from poqi_checker.actors.process import Packet, Process, Turn
from poqi_checker.actors.properties.observation import Memory
from poqi_checker.actors.state import ProcessEvent, ProcessState

_CONTAINERS: tuple[type, ...] = (
    list,
    set,
    deque,
    dict,
    defaultdict,
    type({}.keys()),
    type({}.values()),
    ReversedSet,
)
"""Container types in which a change is detected by comparing the elements with ``is``.

Comparing elements is cheap.  Mutable objects of other types must be frozen and compared by value.
"""

_WATCHED = tuple(WATCHED.values())


def _parts(values: Iterable[object]) -> Iterator[object]:
    """Yield every object in ``values`` that may be mutable, including objects inside containers."""
    for value in values:
        if type(value) not in PLAIN:
            if not isinstance(value, _WATCHED):
                yield value
            if isinstance(value, dict):
                # These views do not count as reading the order of a dictionary (``Shuffle``).
                yield dict.keys(value)
                yield dict.values(value)
                yield from _parts(dict.values(value))
            elif isinstance(value, list | set | deque | tuple):
                yield from _parts(value)


def _same(one: Collection[object], other: Collection[object]) -> bool:
    return len(one) == len(other) and all(map(is_, one, other))


class MessageListener:
    """A filter that quickly finds the events that can have an effect on a process."""

    def __init__(
        self, create: Callable[[Memory, Shuffle | None], tuple[Process, Turn]], results: int
    ) -> None:
        """Start with no events; register the events of the process with :meth:`add`.

        ``create`` builds a process object from a stored state.  ``results`` is the number of events
        that represent the arrival of one message.  There can be several, because each possible
        result of a method that calls ``choose`` is a separate event.
        """
        self._create, self._results = create, results
        self._others: list[int] = []
        """The numbers of all events except the arrivals of messages."""
        self._numbers: list[int] = []
        self._messages: list[tuple[int, int, Hashable, bool]] = []
        """For each message: ``(number of its arrival event, sender, message, is mutable)``."""
        self._reversed: dict[int, Hashable] = {}
        """Number of an arrival -> its message, with the sets reversed if it is immutable."""

    def add(self, number: int, event: ProcessEvent) -> None:
        """Add an event under ``number``, which must be greater than all numbers so far."""
        packet = event.packet
        if packet is None:
            self._others.append(number)
        elif not event.branch:
            changes = thaw(packet.message) is not packet.message
            self._numbers.append(number)
            self._messages.append((number, packet.sender, packet.message, changes))
            self._reversed[number] = (
                packet.message if changes else thaw(packet.message, None, Shuffle())
            )

    def heeded(self, state: ProcessState, events: range) -> Iterator[int]:
        """Yield the number of each event that can affect the process in ``state``.

        ``events`` is the range of event numbers to examine.  Only message arrivals are filtered;
        timers and other events are always included.
        """
        first, end = (bisect_left(self._others, one) for one in (events.start, events.stop))
        yield from self._others[first:end]
        first, end = (bisect_left(self._numbers, one) for one in (events.start, events.stop))
        messages = self._messages[first:end]
        # Like a full step, a message counts as ignored only if it is so in a second call, too.
        heeded = {*self._heeded(state.memory, messages, shuffles=False)}
        messages = [
            (number, sender, self._reversed[number], changes)
            for number, sender, _, changes in messages
            if number not in heeded
        ]
        heeded.update(self._heeded(state.memory, messages, shuffles=True))
        for number in sorted(heeded):
            yield from range(number, number + self._results)

    def _heeded(
        self, memory: Memory, messages: Sequence[tuple[int, int, Hashable, bool]], *, shuffles: bool
    ) -> Iterator[int]:
        """Yield the event number of each message that has an effect, or reads an order."""
        left, number = iter(messages), -1
        while messages and number != messages[-1][0]:
            shuffle = Shuffle() if shuffles else None
            found = self._next(left, *self._create(memory, shuffle), shuffle)
            if found is None:
                return
            yield (number := found)

    @staticmethod
    def _next(
        messages: Iterator[tuple[int, int, Hashable, bool]],
        one: Process,
        turn: Turn,
        shuffle: Shuffle | None,
    ) -> int | None:
        """Deliver ``messages`` to the process ``one`` until a message has an effect.

        Return the number of that message's arrival event; None if no message has an effect.
        """
        receive = getattr(one, "receive", None)
        if receive is None:
            return None
        sent, chosen, held = turn.sent, turn.chosen, vars(one)
        read = () if shuffle is None else shuffle.read
        before, count = list(held.items()), len(held)
        remembered = [value for value in held.values() if value is not turn]
        constant = tuple, ReversedFrozenSet
        parts = [part for part in _parts(remembered) if not isinstance(part, constant)]
        inside = [
            (part, list(part))
            for part in parts
            if type(part) in _CONTAINERS and isinstance(part, Collection)
        ]
        # Other objects may be mutated in place, so their frozen values are compared.
        others = [
            (part, was)
            for part in parts
            if type(part) not in _CONTAINERS
            and ((was := freeze(part)) is not part or isinstance(part, FunctionType))
        ]
        # A protocol with many messages spends most of its time in this loop.
        try:
            for number, sender, message, changes in messages:
                receive(sender, thaw(message, None, shuffle) if changes else message)
                if sent or chosen or read or turn.recorded or len(held) != count:
                    return number
                for name, value in before:
                    if held[name] is not value:
                        return number
                if inside and not all(starmap(_same, inside)):
                    return number
                for part, was in others:
                    now = freeze(part)
                    if now != was or not same_types(now, was):
                        return number
        except Exception:  # The full step will report the error.
            return number
        return None


class MessageNetwork:
    """The network between the processes, which determines the messages that can arrive.

    Attributes:
        lying: the numbers of the processes that lie.
        lies: the messages that each lying process can send, to any process.
        kind: how messages travel, such as whether they can be lost.
    """

    def __init__(
        self,
        lying: Collection[int] = (),
        lies: Collection[Hashable] = (),
        kind: NetworkKind | None = None,
    ) -> None:
        told: StrictNumbering[Hashable] = StrictNumbering()
        for lie in lies if lying else ():
            for one in lie, *signed_by_liars(lie, lying):
                told.number(one)
        self.lying, self.lies = lying, told.values
        self.kind = NetworkKind() if kind is None else kind

    def arrivals(self, process: int, sent: Collection[Packet]) -> Iterator[ProcessEvent]:
        """Yield an event for each message that can arrive at ``process`` or be lost on the way.

        ``sent`` contains the messages in the network.  Lies need not be in ``sent``.
        """
        for packet in sent:
            if process in packet.to:
                yield ProcessEvent(packet=packet)
                if self.kind.loses:
                    yield ProcessEvent(packet=packet, lost=True)
        for liar in self.lying:
            for lie in self.lies:
                yield ProcessEvent(packet=Packet(liar, (process,), lie), lie=True)

    def needs(self, event: ProcessEvent) -> Collection[Packet]:
        """Return the packets that must be sent before ``event`` can happen.

        A timer needs none, and a lie only those that make its signatures public.
        """
        if event.packet is None:
            return ()
        return publications(event.packet.message, self.lying) if event.lie else (event.packet,)

    def with_publications(self, sent: Sequence[Packet]) -> tuple[Packet, ...]:
        """Return the packets ``sent``, and those that make their signatures known to liars."""
        if not self.lying:
            return tuple(sent)
        return (*sent, *(it for one in sent for it in publications(one.message, self.lying)))

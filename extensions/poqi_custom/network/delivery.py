"""The messages that can arrive at a process, including those of liars, and those it ignores.

A full step builds a process object from the stored state, delivers one message, and freezes the
new state.  Most messages have no effect, so :class:`MessageListener` reuses a single object for
message after message, until one has.  Lies are too many even for that, so it also remembers on
which attributes their effect depends (:mod:`.unread`).
"""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from itertools import compress, starmap
from operator import is_, length_hint
from types import FunctionType
from typing import NamedTuple, cast

from poqi_checker.budget import count_work
from poqi_custom.network.channels import NetworkKind
from poqi_custom.network.signatures import publications
from poqi_custom.processes.freeze import (
    Strict,
    StrictNumbering,
    outline,
)
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.observation import Memory
from poqi_custom.processes.order import WATCHED, ReversedFrozenSet, ReversedSet, Shuffle
from poqi_custom.processes.process import Packet, Process, Turn
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.processes.thaw import thaw
from poqi_custom.processes.unread import EVERYTHING, Unread, UnreadError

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


def _parts(values: Iterable[object], met: set[int]) -> Iterator[object]:
    """Yield every object in ``values`` that may be mutable, including objects inside containers."""
    for value in values:
        if type(value) not in PLAIN and id(value) not in met:
            met.add(id(value))
            if not isinstance(value, _WATCHED):
                yield value
            if isinstance(value, dict):
                # These views do not count as reading the order of a dictionary (``Shuffle``).
                yield dict.keys(value)
                yield dict.values(value)
                yield from _parts(dict.keys(value), met)
                yield from _parts(dict.values(value), met)
            elif isinstance(value, list | set | deque | tuple):
                yield from _parts(value, met)


def _same(one: Collection[object], other: Collection[object]) -> bool:
    return len(one) == len(other) and all(map(is_, one, other, strict=False))


type Thawed = tuple[bool, object, Hashable]
"""``changes`` and ``reversed`` of an :class:`_Arrival`, and the message, to keep its ``id``."""


class _Arrival(NamedTuple):
    """A message that can arrive.

    Attributes:
        number: the number of the event.
        changes: whether the message is mutable, so that each call needs its own copy.
        reversed: the message with its sets reversed, if it is immutable.
    """

    number: int
    sender: int
    message: Hashable
    changes: bool
    reversed: object


class _Sieve(NamedTuple):
    """What lies do in all states that agree in some attributes.

    Attributes:
        heeded: the numbers of the lies that may have an effect.
        waiting: attribute -> the lies whose effect depends on this one, too.
        finer: ``(attribute, its value)`` -> what these lies do then.
    """

    heeded: set[int]
    waiting: dict[str, list[_Arrival]]
    finer: dict[tuple[str, Strict], _Sieve]


_FEW_ARRIVALS = 1
"""The number of messages up to which a full step for each is faster than the filter."""
_FEW_LIES = 30
"""The number of lies up to which trying each in every state is faster than a :class:`_Sieve`."""
_WORK_OF_A_LIE = 25
"""The work for making a lie an event of a process."""
_WORK_OF_AN_IGNORED, _WORK_OF_A_HEEDED = 6, 200
"""The work for a message without an effect, and for one that then takes a full step."""


class MessageListener:
    """A filter that quickly finds the events that can have an effect on a process."""

    def __init__(
        self,
        kind: type[Process],
        create: Callable[[Memory, Shuffle | None], tuple[Process, Turn]],
        results: int,
        thawed: dict[int, Thawed],
    ) -> None:
        """Start with no events; register the events of the process with :meth:`add`.

        ``create`` builds a process object from a stored state.  ``results`` is the number of events
        that represent the arrival of one message.  There can be several, because each possible
        result of a method that calls ``choose`` is a separate event.  ``thawed`` is a cache by the
        ``id`` of a message, which listeners share.
        """
        self._create, self._results, self._unread = create, results, Unread(kind)
        self._thawed = thawed
        self._others: set[int] = set()
        """The numbers of all events except the arrivals of messages."""
        self._messages: dict[int, _Arrival] = {}
        self._lies: dict[int, _Arrival] = {}
        self._sieve: _Sieve | None = None

    def add(self, number: int, event: ProcessEvent) -> None:
        """Add an event under ``number``, which must be greater than all numbers so far."""
        packet = event.packet
        if packet is None:
            self._others.add(number)
        elif not event.branch:
            changes, backwards, _ = self._thawed.get(id(packet.message)) or self._thaw(
                packet.message
            )
            arrival = _Arrival(number, packet.sender, packet.message, changes, backwards)
            (self._lies if event.lie else self._messages)[number] = arrival
            self._sieve = None if event.lie else self._sieve

    def _thaw(self, message: Hashable) -> Thawed:
        changes = thaw(message) is not message
        backwards = None if changes else thaw(message, None, Shuffle())
        return self._thawed.setdefault(id(message), (changes, backwards, message))

    def heeded(self, state: ProcessState, events: Sequence[int]) -> Iterator[int]:
        """Yield the number of each event that can affect the process in ``state``.

        ``events`` has the event numbers to examine.  Only message arrivals are filtered;
        timers and other events are always included.
        """
        others = sorted(self._others.intersection(events))
        count_work(_WORK_OF_A_HEEDED * len(others) // 2)
        yield from others
        lying = self._lies.keys() & events
        if len(lying) > _FEW_LIES:
            lying &= self._sifted(state.memory)
        messages = [self._messages[number] for number in sorted(self._messages.keys() & events)]
        lies = [self._lies[number] for number in sorted(lying)]
        arrivals = messages + lies
        if len(arrivals) > _FEW_ARRIVALS:
            heeded = self._heeded(state.memory, arrivals, {})
        else:
            heeded = {arrival.number for arrival in arrivals}
        for number in sorted(heeded):
            count_work(_WORK_OF_A_HEEDED)
            yield from range(number, number + self._results)

    def _sifted(self, memory: Memory) -> set[int]:
        """Return the numbers of the lies that may have an effect in a state."""
        values = {name: Strict(((name, value),)) for name, value in memory}
        values[EVERYTHING] = Strict(memory)

        def sieve_of(lies: Sequence[_Arrival], given: frozenset[str]) -> _Sieve:
            waiting = dict[str, list[_Arrival]]()
            part = tuple(pair for pair in memory if pair[0] in given or EVERYTHING in given)
            with self._unread.only(given):
                return _Sieve(self._heeded(part, lies, waiting), waiting, {})

        self._sieve = self._sieve or sieve_of(list(self._lies.values()), frozenset())
        heeded, sieves = set[int](), [(self._sieve, frozenset[str]())]
        for sieve, given in sieves:
            heeded |= sieve.heeded
            for name, lies in sieve.waiting.items():
                key = name, values.get(name) or Strict(())
                if key not in sieve.finer:
                    sieve.finer[key] = sieve_of(lies, given | {name})
                sieves.append((sieve.finer[key], given | {name}))
        is_sound = self._unread.methods.isdisjoint(values)
        return heeded if is_sound else set(self._lies)

    def _heeded(
        self, memory: Memory, arrivals: Sequence[_Arrival], waiting: dict[str, list[_Arrival]]
    ) -> set[int]:
        """Return the numbers of the messages that have an effect, or read an order.

        Those that read an attribute which :class:`.Unread` withholds are put into ``waiting``.
        """
        heeded = set[int]()
        count_work(_WORK_OF_AN_IGNORED * len(arrivals))
        # Like a full step, a message counts as ignored only if it is so in a second call, too.
        for shuffles in False, True:
            left, ignored = iter(arrivals), list[_Arrival]()
            while length_hint(left):
                shuffle = Shuffle() if shuffles else None
                process, turn = self._create(memory, shuffle)
                number = self._next(left, process, turn, shuffle, ignored, waiting)
                if number is None:
                    break
                heeded.add(number)
            arrivals = ignored
        return heeded

    def _next(
        self,
        arrivals: Iterator[_Arrival],
        process: Process,
        turn: Turn,
        shuffle: Shuffle | None,
        ignored: list[_Arrival],
        waiting: dict[str, list[_Arrival]],
    ) -> int | None:
        """Deliver messages to ``process`` until one has an effect; add the others to the lists.

        Return the number of that message's arrival event; None if no message has an effect.
        """
        held, unread = object.__getattribute__(process, EVERYTHING), self._unread
        receive = getattr(process, "receive", None)
        if receive is None:
            return None
        sent, chosen = turn.sent, turn.chosen
        read = () if shuffle is None else shuffle.read
        before, count = list(held.items()), len(held)
        remembered = [value for value in held.values() if value is not turn]
        constant = tuple, ReversedFrozenSet
        parts = [
            part for part in _parts(remembered, {id(process)}) if not isinstance(part, constant)
        ]
        inside = [
            (part, list(part))
            for part in parts
            if type(part) in _CONTAINERS and isinstance(part, Collection)
        ]
        # Other objects may be mutated in place, so their outlines are compared.
        others = [part for part in parts if type(part) not in _CONTAINERS]
        if others:
            frozen, met, *_ = outline(others, process)
            can_change = [
                copied is not part or isinstance(part, FunctionType)
                for part, copied in zip(others, frozen, strict=True)
            ]
            others = list(compress(others, can_change))
            was = Strict((*compress(frozen, can_change), *met))
        # A protocol with many messages spends most of its time in this loop.
        try:
            for arrival in arrivals:
                number, sender, message, changes, backwards = arrival
                unread.wanted = None
                try:
                    if changes:
                        receive(sender, thaw(message, None, shuffle))
                    else:
                        receive(sender, message if shuffle is None else backwards)
                except UnreadError:
                    pass
                if sent or chosen or read or turn.recorded or len(held) != count:
                    return number
                for name, value in before:
                    if held[name] is not value:
                        return number
                if inside and not all(starmap(_same, inside)):
                    return number
                if others:
                    now = outline(others, process)
                    if Strict((*now.frozen, *now.met)) != was:
                        return number
                wanted = unread.wanted
                (ignored if wanted is None else waiting.setdefault(wanted, [])).append(arrival)
        except Exception:  # The full step will report the error.
            return number
        return None


class MessageNetwork:
    """The network between the processes, which determines the messages that can arrive.

    Attributes:
        lying: the numbers of the processes that lie.
        lies: the messages that each lying process can send, to any process.
        kind: how messages travel, such as whether they can be lost.
        unusual: the lies that a process ignores if it raises an error on them.
        thawed: the cache of the processes' listeners.
    """

    def __init__(
        self,
        lying: Collection[int] = (),
        lies: Collection[Hashable] = (),
        kind: NetworkKind | None = None,
        unusual: Collection[Strict] = (),
    ) -> None:
        self.lying, self.lies = lying, lies
        self.unusual = unusual
        self.kind = NetworkKind() if kind is None else kind
        self._needs = dict.fromkeys(map(id, lies), cast("tuple[Packet, ...] | None", None))
        """The ``id`` of each lie -> the packets that it needs, once they are known."""
        self.thawed: dict[int, Thawed] = {}
        self._public: StrictNumbering[Packet] = StrictNumbering()

    def arrivals(self, process: int, sent: Collection[Packet]) -> Iterator[ProcessEvent]:
        """Yield an event for each message in ``sent`` that can arrive at ``process`` or be lost."""
        for packet in sent:
            if process in packet.to:
                yield ProcessEvent(packet=packet)
                if self.kind.loses:
                    yield ProcessEvent(packet=packet, lost=True)

    def lies_to(self, process: int) -> Iterator[ProcessEvent]:
        """Yield an event for each lie that can arrive at ``process``."""
        for liar in self.lying:
            count_work(_WORK_OF_A_LIE * len(self.lies))
            for lie in self.lies:
                yield ProcessEvent(packet=Packet(liar, (process,), lie), lie=True)

    def needs(self, event: ProcessEvent) -> Collection[Packet]:
        """Return the packets that must be sent before ``event`` can happen.

        A timer needs none, and a lie only those that make its signatures public.
        """
        if event.packet is None:
            return ()
        if not event.lie:
            return (event.packet,)
        lie, public = event.packet.message, self._public
        needs = self._needs.get(id(lie))
        if needs is None:
            # Equal packets become one object, which is quick to compare.
            needs = tuple(public.values[public.number(it)] for it in publications(lie, self.lying))
            if id(lie) in self._needs:
                self._needs[id(lie)] = needs
        return needs

    def is_unusual(self, packet: Packet) -> bool:
        """Return whether ``packet`` comes from a liar, with one of the :attr:`unusual` lies."""
        return packet.sender in self.lying and Strict(packet.message) in self.unusual

    def with_publications(self, sent: Sequence[Packet]) -> tuple[Packet, ...]:
        """Return the packets ``sent``, and those that make their signatures known to liars."""
        if not self.lying:
            return tuple(sent)
        return (*sent, *(it for one in sent for it in publications(one.message, self.lying)))

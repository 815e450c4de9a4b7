"""The cells of a custom protocol (:mod:`poqi_checker.engine.cells`), and what steps do to them.

There is a cell for each channel from one process to another, and, where needed, one for the
history rules, one for ``refines``, and one for the signatures that liars have seen.  Timers of a
synchronous protocol depend on all channels together, so there one cell takes the place of these.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple, cast

from poqi_checker.budget import count_work
from poqi_checker.engine.cells import Cell, CellFacts, Coupling, Taken
from poqi_checker.system import LearnedError
from poqi_custom.network.channels import MessageCopy, NetworkKind, Transit
from poqi_custom.network.signatures import Publication
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.properties.history import Event, Histories
from poqi_custom.properties.refinement import Refinement
from poqi_custom.search.dead_messages import DeadMessages
from poqi_custom.steps.step import HandlerSystem

type GuardedProcesses = GuardedSystem[ProcessState, ProcessEvent, Packet, Seen]


class MessageNumber(int):
    """The number of a packet in a :class:`.GuardedSystem`; a checkpoint stores what it means."""


class SeenNumber(int):
    """The number of an observation in a :class:`.GuardedObserver`; see :class:`MessageNumber`."""


class Unordered(tuple[MessageCopy, ...]):
    """Messages that are sorted by their numbers, and whose order means nothing."""


class RouteError(LearnedError):
    """A process sends to another for the first time; the search must restart with that channel."""


class _Content(NamedTuple):
    """The value of a channel.

    Attributes:
        dead: the messages that the channel drops, as they can have no effect on its recipient.
    """

    copies: Transit
    dead: frozenset[MessageNumber]


class _Traffic(NamedTuple):
    """What a step does to a channel.

    Attributes:
        taken: the message that arrives for the last time, or is lost.
        dead: the dead messages from now on; None if they stay the same.
    """

    taken: MessageCopy | None = None
    sent: Transit = ()
    dead: frozenset[MessageNumber] | None = None


class _Channel:
    """The messages in transit from one process to another."""

    judges = False

    def __init__(
        self,
        owners: tuple[int, int],
        network: NetworkKind,
        dead: Callable[[int], frozenset[MessageNumber]],
    ) -> None:
        """Create a channel; ``dead`` maps a state of the recipient to the messages to drop."""
        self.owners, self._network, self.dead = owners, network, dead
        self.has_overflown = self.has_thinned = False

    def initial(self, states: list[int], seen: list[int]) -> Hashable:
        return _Content(_arranged(self._network, ()), self.dead(states[self.owners[1]]))

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        (copies, dead), traffic = cast("_Content", value), cast("_Traffic", change)
        if traffic.taken is not None:
            copies = self._network.after_arrival(copies, traffic.taken, lost=True)
        dead = dead if traffic.dead is None else traffic.dead
        alive = tuple(it for it in (*copies, *traffic.sent) if it.message not in dead)
        self.has_thinned |= self._network.thins(alive)
        copies = self._network.after_sending(copies, traffic.sent)
        return _Content(
            _arranged(self._network, (it for it in copies if it.message not in dead)), dead
        )

    def facts(self, value: Hashable) -> CellFacts[int]:
        copies = cast("_Content", value).copies
        overflows = self._network.exceeds_capacity(copies)
        self.has_overflown |= overflows
        next_ones = self._network.deliverable(copies)
        offers = [(self.owners[1], frozenset([one.message])) for one in next_ones]
        return CellFacts(offers, (), not overflows)


class _NetworkContent(NamedTuple):
    """The value of a synchronous network.

    Attributes:
        channels: ``((sender, recipient), its messages)`` for each channel that has any.
        starting: the processes whose first messages have not left yet.
    """

    channels: tuple[tuple[tuple[int, int], Transit], ...]
    starting: frozenset[int]
    crashed: frozenset[int]

    @property
    def transit(self) -> Transit:
        return tuple(copy for _, copies in self.channels for copy in copies)


class _NetworkChange(NamedTuple):
    """What a step does to a synchronous network.

    Attributes:
        taken: the message that arrives or is lost.
        started, crashed: the process of the step, if it does that.
    """

    taken: MessageCopy | None = None
    is_lost: bool = False
    sent: Transit = ()
    started: frozenset[int] = frozenset()
    crashed: frozenset[int] = frozenset()


def _arranged(network: NetworkKind, copies: Iterable[MessageCopy]) -> Transit:
    """Return ``copies`` in the order of sending if that matters, and otherwise sorted."""
    return tuple(copies) if network.name == "fifo" else Unordered(sorted(copies))


_WORK_OF_A_CHANGE, _WORK_OF_A_MESSAGE = 30, 4
"""The units of work for a change of a synchronous network, and for each message in it."""


class _SynchronousNetwork:
    """All messages in transit; it offers the timeouts while none between correct processes is."""

    owners, judges = (), False

    def __init__(self, system: GuardedProcesses, network: NetworkKind) -> None:
        self._system, self._processes, self._network = system, system.processes, network
        self.has_overflown = self.has_thinned = False

    def initial(self, states: list[int], seen: list[int]) -> Hashable:
        pairs = zip(self._processes, map(self._system.state, states), strict=True)
        return _NetworkContent((), frozenset(one for one, it in pairs if it.unsent), frozenset())

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        content, step = cast("_NetworkContent", value), cast("_NetworkChange", change)
        network, transit = self._network, content.transit
        # Nearly each state has a value of its own, so this is most of the work of a search.
        count_work(_WORK_OF_A_CHANGE + _WORK_OF_A_MESSAGE * len(transit))
        if step.taken is not None:
            transit = network.after_arrival(transit, step.taken, lost=step.is_lost)
        crashed = content.crashed | step.crashed
        self.has_thinned |= network.thins(network.after_crashes((*transit, *step.sent), crashed))
        transit = network.after_crashes(network.after_sending(transit, step.sent), crashed)
        routes = groupby(transit, attrgetter("sender", "recipient"))
        channels = tuple((route, _arranged(network, copies)) for route, copies in routes)
        return _NetworkContent(channels, content.starting - step.started, crashed)

    def facts(self, value: Hashable) -> CellFacts[int]:
        content, network = cast("_NetworkContent", value), self._network
        transit = content.transit
        overflows = network.exceeds_capacity(transit)
        self.has_overflown |= overflows
        offers: list[tuple[int, frozenset[int] | None]] = [
            (self._processes.index(one.recipient), frozenset([one.message]))
            for one in network.deliverable(transit)
        ]
        if not (content.starting or network.awaited(transit, content.crashed)):
            offers += [(index, None) for index in range(len(self._processes))]
        return CellFacts(offers, (), not overflows)


class _History:
    """What the history rules remember; a change is ``(process, recorded events)``."""

    owners, judges = (), True

    def __init__(self, histories: Histories) -> None:
        self._histories = histories

    def initial(self, states: list[int], seen: list[int]) -> Hashable:
        return Strict(self._histories.start())

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        process, events = cast("tuple[int, tuple[Event, ...]]", cast("Strict", change).value)
        return Strict(self._histories.after(self._remembered(value), process, events))

    def facts(self, value: Hashable) -> CellFacts[int]:
        return CellFacts(broken=tuple(self._histories.broken(self._remembered(value))))

    @staticmethod
    def _remembered(value: Hashable) -> tuple[Hashable, ...]:
        return cast("tuple[Hashable, ...]", cast("Strict", value).value)


type _Refined = tuple[tuple[SeenNumber, ...], bool]
"""The observation of each process, and whether the run has departed from the abstract process."""


class _Abstract:
    """The state of the check of ``refines``; a change is ``(process index, new observation)``."""

    owners, judges = (), True

    def __init__(
        self, refinement: Refinement[Process], observer: GuardedObserver[Seen, Seen | None]
    ) -> None:
        self._refinement, self._decoded = refinement, observer.decoded

    def initial(self, states: list[int], seen: list[int]) -> Hashable:
        return tuple(map(SeenNumber, seen)), not self._refinement.begins(self._decoded(seen))

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        before, departs = cast("_Refined", value)
        index, seen = cast("tuple[int, SeenNumber]", change)
        after = *before[:index], seen, *before[index + 1 :]
        return after, departs or not self._refinement.allows(*map(self._decoded, (before, after)))

    def facts(self, value: Hashable) -> CellFacts[int]:
        return CellFacts(broken=(self._refinement.abstraction.name,) * cast("_Refined", value)[1])


class _Signatures:
    """The public signatures, which enable the lies that contain them; a change adds some."""

    owners, judges = (), False

    def __init__(self, lies: Sequence[tuple[int, frozenset[int]]]) -> None:
        """Create the cell; ``lies`` has ``(index of the recipient, needed publications)``."""
        self._lies = lies

    def initial(self, states: list[int], seen: list[int]) -> Hashable:
        return frozenset()

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        return cast("frozenset[int]", value) | cast("frozenset[int]", change)

    def facts(self, value: Hashable) -> CellFacts[int]:
        return CellFacts([lie for lie in self._lies if lie[1] <= cast("frozenset[int]", value)])


class ProtocolCells:
    """The cells of a protocol, for one choice of faulty processes.

    Attributes:
        coupling: the cells in the form that a search takes.
        has_records: True if some process has recorded an event in some run.
    """

    def __init__(
        self,
        system: GuardedProcesses,
        observer: GuardedObserver[Seen, Seen | None],
        histories: Histories,
        refinement: Refinement[Process] | None,
        dead: DeadMessages | None = None,
    ) -> None:
        """Create the cells; with ``dead``, channels drop messages without a future effect."""
        self._system, self._handlers = system, cast("HandlerSystem", system.inner)
        self._network, self._processes = self._handlers.network.kind, system.processes
        self._dead, self.has_records = dead, False
        self._channels = {
            (sender, recipient): _Channel(
                (self._processes.index(sender), self._processes.index(recipient)),
                self._network,
                cache(partial(self._dead_between, sender, recipient)),
            )
            for sender, recipient in sorted(self._handlers.facts.routes)
        }
        cells: dict[Hashable, Cell[int, int, int]] = {}
        cells.update(self._channels.items())
        self._carriers: list[_Channel | _SynchronousNetwork] = [*self._channels.values()]
        if self._network.is_synchronous:
            cells[_SynchronousNetwork] = whole = _SynchronousNetwork(system, self._network)
            self._carriers.append(whole)
        if histories.rules:
            cells[_History] = _History(histories)
        if refinement is not None:
            cells[_Abstract] = _Abstract(refinement, observer)
        lies = dict.fromkeys(
            (index, needs)
            for index, process in enumerate(self._processes)
            for event in system.events(process, ())
            if (needs := frozenset(system.needs(event)))
        )
        if lies:
            cells[_Signatures] = _Signatures(list(lies))
        self._indices = {key: index for index, key in enumerate(cells)}
        self.coupling: Coupling[int, int, int, Seen, int] = Coupling(
            list(cells.values()),
            self._changes,
            self._waits if self._network.is_synchronous else None,
        )

    def _waits(self, index: int, event: int) -> bool:
        kind = self._handlers.kind(self._processes[index])
        return self._network.waits(kind, self._system.event(event).timer)

    @property
    def has_overflown(self) -> bool:
        """True if some run has had more messages in a channel than its capacity."""
        return any(cell.has_overflown for cell in self._carriers)

    @property
    def has_thinned(self) -> bool:
        """True if a full channel has lost copies of a message in some run."""
        return any(cell.has_thinned for cell in self._carriers)

    def _dead_between(self, sender: int, recipient: int, state: int) -> frozenset[MessageNumber]:
        """Return the messages to drop from a channel while its recipient is in ``state``."""
        if self._dead is None:
            return frozenset()
        every = self._dead.packets(self._processes.index(recipient), self._system.state(state))
        packets = [(packet, is_dead) for packet, is_dead in every if packet.sender == sender]
        if self._network.messages_interfere and not all(is_dead for _, is_dead in packets):
            return frozenset()
        number = self._system.number_of_message
        return frozenset(MessageNumber(number(packet)) for packet, is_dead in packets if is_dead)

    def _changes(self, step: Taken[int, int, int, Seen, int]) -> Mapping[int, Hashable]:
        """Return what a step does to each cell, by the index of the cell."""
        process, shown = self._processes[step.process_index], step.outcome.shown
        changes: dict[Hashable, Hashable] = {}
        if not self._network.is_synchronous:
            changes.update(self._traffic(step).items())
        elif (change := self._change_of_network(step)) != _NetworkChange():
            changes[_SynchronousNetwork] = change
        if shown is not None and shown.recorded:
            changes[_History], self.has_records = Strict((process, shown.recorded)), True
        if step.seen[0] != step.seen[1]:
            changes[_Abstract] = step.process_index, SeenNumber(step.seen[1])
        public = frozenset(
            MessageNumber(number)
            for number in step.outcome.sends
            if isinstance(self._system.message(number).message, Publication)
        )
        if public:
            changes[_Signatures] = public
        return {self._indices[key]: it for key, it in changes.items() if key in self._indices}

    def _sent(self, step: Taken[int, int, int, Seen, int]) -> Iterator[MessageCopy]:
        """Yield the messages that a step sends to honest processes."""
        process = self._processes[step.process_index]
        for number in step.outcome.sends:
            for recipient in self._system.message(number).to:
                if recipient in self._processes:
                    yield MessageCopy(process, recipient, MessageNumber(number))

    def _change_of_network(self, step: Taken[int, int, int, Seen, int]) -> _NetworkChange:
        """Return what a step does to a synchronous network."""
        system, process = self._system, self._processes[step.process_index]
        event, taken = system.event(step.event), None
        if event.packet is not None and not event.lie:
            (number,) = system.needs(step.event)
            taken = MessageCopy(event.packet.sender, process, MessageNumber(number))
        return _NetworkChange(
            taken,
            event.lost,
            _arranged(self._network, self._sent(step)),
            frozenset([process] if system.state(step.before).unsent else []),
            frozenset([process] if system.state(step.outcome.state).crashed else []),
        )

    def _traffic(self, step: Taken[int, int, int, Seen, int]) -> dict[tuple[int, int], _Traffic]:
        """Return what a step does to each channel, by ``(sender, recipient)``.

        Raises:
            RouteError: the step sends a message for which there is no channel yet.
        """
        system, process = self._system, self._processes[step.process_index]
        sent: dict[tuple[int, int], list[MessageCopy]] = {}
        for copy in self._sent(step):
            sent.setdefault((process, copy.recipient), []).append(copy)
        if not self._channels.keys() >= sent.keys():
            self._add_routes(sent)
            raise RouteError
        traffic = {
            route: _Traffic(sent=_arranged(self._network, copies)) for route, copies in sent.items()
        }
        event = system.event(step.event)
        packet = event.packet
        if packet is not None and not event.lie and (event.lost or self._network.arrives_once):
            route, (number,) = (packet.sender, process), system.needs(step.event)
            taken = MessageCopy(*route, MessageNumber(number))
            traffic[route] = traffic.get(route, _Traffic())._replace(taken=taken)
        for route, channel in self._channels.items() if self._dead is not None else ():
            if route[1] == process and channel.dead(step.before) != channel.dead(
                step.outcome.state
            ):
                dead = channel.dead(step.outcome.state)
                traffic[route] = traffic.get(route, _Traffic())._replace(dead=dead)
        return traffic

    def _add_routes(self, routes: Iterable[tuple[int, int]]) -> None:
        """Note that these channels exist, and so, most likely, all between the same classes."""

        def form(sender: int, recipient: int) -> tuple[type, type, bool]:
            return self._handlers.kind(sender), self._handlers.kind(recipient), sender == recipient

        forms, processes = {form(*route) for route in routes}, self._processes
        self._handlers.facts.routes.update(
            (one, other) for one in processes for other in processes if form(one, other) in forms
        )

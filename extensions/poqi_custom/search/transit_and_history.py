"""The part of a single run that belongs to no process: messages in transit and the history.

A run has such a part if messages arrive only once, can be lost or delay timers, or if the
:class:`.Protocol` has ``history`` or ``refines``.  A search holds the same in cells
(:mod:`.coupling`).
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

from poqi_checker.engine.cells import Coupling
from poqi_checker.system import Outcome, ProcessDelivery
from poqi_custom.network.channels import MessageCopy, NetworkKind, Transit
from poqi_custom.network.signatures import Publication
from poqi_custom.processes.guard import GuardedObserver
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.properties.history import Event, Histories
from poqi_custom.properties.refinement import Refinement
from poqi_custom.search.coupling import GuardedProcesses, ProtocolCells


class HistoryState(NamedTuple):
    """Summary of a run so far, for checking the ``history`` and ``refines`` of a ``Protocol``.

    Attributes:
        histories: what each rule in ``history`` remembers.  For example, the rule "a term never
            decreases" remembers the last term of each server.
        departs: True if the run violates ``refines``: it did something that the abstract process
            (the specification) cannot do.
    """

    histories: tuple[Hashable, ...] = ()
    departs: bool = False


class TransitAndHistoryRules:
    """Rules for updating the messages in transit and the run's history after each step."""

    def __init__(
        self,
        network: NetworkKind,
        histories: Histories,
        kinds: Mapping[int, type[Process]],
        refinement: Refinement[Process] | None = None,
    ) -> None:
        """Create the rules.

        ``kinds`` has the class of each honest process; messages to liars are dropped.
        """
        self.network, self.histories, self.kinds = network, histories, kinds
        self.refinement = refinement

    @property
    def names(self) -> Sequence[str]:
        """The names of the ``history`` properties, and then of the ``refines`` property, if any."""
        refinement = self.refinement
        refined = [] if refinement is None else [refinement.abstraction.name]
        return [*self.histories.rules, *refined]

    def broken(self, history: HistoryState) -> Sequence[str]:
        """Return the names of the properties that a run violates, given its ``history``."""
        return [
            *self.histories.broken(history.histories),
            *(self.names[len(self.histories.rules) :] if history.departs else ()),
        ]

    def start(self, seen: Sequence[Seen | None]) -> HistoryState:
        """Return the history in an initial state."""
        refinement = self.refinement
        departs = refinement is not None and not refinement.begins(seen)
        return HistoryState(self.histories.start(), departs)

    def copies(self, packets: Iterable[tuple[int, Packet]]) -> tuple[MessageCopy, ...]:
        """Expand ``packets`` into one message in transit for each honest recipient.

        Each element of ``packets`` is ``(interned number of the packet, packet)``.
        """
        return tuple(
            MessageCopy(packet.sender, recipient, number)
            for number, packet in packets
            for recipient in packet.to
            if recipient in self.kinds
        )

    def history_after(
        self, history: HistoryState, process: int, records: Sequence[Event]
    ) -> HistoryState:
        """Return the history after a process has recorded the events ``records``."""
        histories = self.histories.after(history.histories, process, records)
        return history._replace(histories=histories)

    def check_refinement(
        self, history: HistoryState, before: Sequence[Seen | None], after: Sequence[Seen | None]
    ) -> HistoryState:
        """Return ``history``, with ``departs`` set if a step violates ``Protocol(refines=...)``.

        ``before`` and ``after`` are the observed attributes of all processes around the step.
        """
        refinement = self.refinement
        if refinement is None or history.departs or refinement.allows(before, after):
            return history
        return history._replace(departs=True)


class TransitAndHistory(NamedTuple):
    """The messages in transit and the history at one point of a single run.

    Attributes:
        history: what the rules remember of earlier steps, for properties such as "a term never
            decreases".
        public: the numbers of the packets that have made signatures known to liars.
        crashed: the processes that have crashed for good.
    """

    rules: TransitAndHistoryRules
    transit: Transit = ()
    history: HistoryState = HistoryState()
    public: frozenset[int] = frozenset()
    crashed: frozenset[int] = frozenset()

    def after(
        self,
        delivery: ProcessDelivery[ProcessEvent],
        outcome: Outcome[ProcessState, Packet, Seen],
        number: Callable[[Packet], int],
        before: Sequence[Seen | None],
        after: Sequence[Seen | None],
    ) -> TransitAndHistory | None:
        """Return the messages in transit and the history after a step of a process.

        Return None if the step's message cannot arrive now.  ``number`` interns a message.
        """
        (process, event), (rules, transit, history, public, crashed) = delivery, self
        if event.packet is not None and not event.lie:
            copy = MessageCopy(event.packet.sender, process, number(event.packet))
            if copy not in rules.network.deliverable(transit):
                return None
            transit = rules.network.after_arrival(transit, copy, lost=event.lost)
        sends = rules.copies((number(packet), packet) for packet in outcome.sends)
        transit = rules.network.after_sending(transit, sends) if sends else transit
        crashed |= {process} if outcome.state.crashed else set()
        transit = rules.network.after_crashes(transit, crashed)
        if outcome.shown is not None:
            history = rules.history_after(history, process, outcome.shown.recorded)
        history = rules.check_refinement(history, before, after)
        public |= {number(it) for it in outcome.sends if isinstance(it.message, Publication)}
        return TransitAndHistory(rules, transit, history, public, crashed)

    def waits(self, delivery: ProcessDelivery[ProcessEvent]) -> bool:
        """Return whether a step is a timer that waits for messages."""
        return self.rules.network.waits(self.rules.kinds[delivery.process], delivery.event.timer)

    def delays(self, states: Sequence[ProcessState]) -> bool:
        """Return whether such timers must wait now."""
        network = self.rules.network
        is_starting = network.is_synchronous and any(one.unsent for one in states)
        return is_starting or bool(network.awaited(self.transit, self.crashed))

    def begun(self, seen: Sequence[Seen | None]) -> TransitAndHistory:
        """Return the messages in transit and the history in an initial state."""
        return TransitAndHistory(self.rules, (), self.rules.start(seen))

    @property
    def waiting(self) -> Collection[int]:
        """The distinct interned numbers of the messages in transit."""
        return list(dict.fromkeys(copy.message for copy in self.transit))

    @property
    def broken(self) -> Sequence[str]:
        """The names of the ``history`` and ``refines`` properties that the run has violated."""
        return self.rules.broken(self.history)

    def reason(self, name: str) -> str:
        """Return the text of the ``assert`` that failed in the rule ``name``; empty if none did."""
        return self.rules.histories.broken(self.history.histories).get(name, "")

    def coupling(
        self, system: GuardedProcesses, observer: GuardedObserver[Seen, Seen | None]
    ) -> Coupling[int, int, int, Seen, int]:
        """Return the cells in which a search of ``system`` holds the messages and the history."""
        return ProtocolCells(system, observer, self.rules.histories, self.rules.refinement).coupling

"""The state that belongs to no single process: messages in transit and recorded events.

A search needs this state if messages arrive only once or can be lost, or if the :class:`.Protocol`
has ``history`` or ``refines``.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence
from typing import NamedTuple

from poqi_checker.own_protocols.network.network_kinds import MessageCopy, NetworkKind
from poqi_checker.own_protocols.process import Packet, Process
from poqi_checker.own_protocols.properties.history_rules import Event, Histories
from poqi_checker.own_protocols.properties.observed_attributes import Seen
from poqi_checker.own_protocols.properties.refinement import Refinement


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
        receiving: Collection[int],
        refinement: Refinement[Process] | None = None,
    ) -> None:
        """Create the rules.

        ``receiving`` contains the numbers of the honest processes; messages to liars are dropped.
        """
        self.network, self.histories, self._receiving = network, histories, receiving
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
            if recipient in self._receiving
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

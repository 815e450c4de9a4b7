"""Find where a run can end: each process waits forever, or repeats a fair cycle."""

# Each process can be examined alone.  There are finitely many messages, and a sent message stays
# available.  So eventually nobody sends a new message, and no process can influence another.
# Likewise, processes eventually show nothing new to an observer that only collects values.

from collections.abc import Sequence
from typing import Generic

from poqi_checker.engine.fair_cycles import GraphEdge, fair_cycle, is_fair, strong_components
from poqi_checker.engine.transition_table import Automaton, Processes, Vector
from poqi_checker.system import Event, Message, ProcessDelivery, Seen, Shown, State


class EndStates(Generic[State, Event, Message, Shown, Seen]):
    """The local states in which a process can stay forever, and the cycles that it can repeat.

    Cycles are considered only if :attr:`Tables.cycles` is True.
    """

    def __init__(self, automaton: Automaton[State, Event, Message, Shown, Seen]) -> None:
        self._automaton = automaton
        self._known: dict[int, dict[int, frozenset[int] | None]] = {}
        """Cache of fair cycles: ``_known[sent mask][local state]`` is the state's strongly
        connected component, or None if the component contains no fair cycle."""

    def can_stay(self, local: int, available: int) -> bool:
        """Return whether the process can stay in ``local``, or keep coming back to it, forever.

        ``available`` is the bit mask of the messages that all processes have sent.
        """
        if not self._automaton.enabled(local, available).progress:
            return self._automaton.in_scope[local]
        return self._automaton.cycles and self._states_on_cycle(local, available) is not None

    def _moves(self, local: int, available: int) -> list[GraphEdge[int]]:
        edges, occurrences = (
            self._automaton.enabled(local, available).edges,
            self._automaton.table.occurrences,
        )
        return [
            GraphEdge(edge.event, occurrences[edge.event], edge.progress, edge.target)
            for edge in edges
        ]

    def _states_on_cycle(self, local: int, available: int) -> frozenset[int] | None:
        available &= self._automaton.table.needed
        known = self._known.setdefault(available, {})
        if local not in known:

            def following(here: int) -> list[int]:
                edges = self._automaton.enabled(here, available).edges
                return [edge.target for edge in edges if not edge.visible]

            for component in strong_components(local, following, known):
                cycle = frozenset(component)
                fair = len(cycle) > 1 and is_fair(cycle, lambda one: self._moves(one, available))
                known.update(dict.fromkeys(component, cycle if fair else None))
        return known[local]

    def fair_cycle(self, local: int, available: int) -> Sequence[GraphEdge[int]]:
        """Return the edges of a fair cycle from the local state ``local`` back to it.

        The result is empty if the process can simply wait in this state forever.  ``available`` is
        the bit mask of the messages that all processes have sent.
        """
        cycle = self._states_on_cycle(local, available) or frozenset((local,))
        return fair_cycle(local, cycle, lambda one: self._moves(one, available))


def endless_cycles(
    processes: Processes[State, Event, Message, Shown, Seen],
    end_states: Sequence[EndStates[State, Event, Message, Shown, Seen]],
    vector: Vector,
) -> list[ProcessDelivery[Event]]:
    """Return the events of a fair cycle from the global state ``vector`` back to itself.

    The result is empty if all processes can simply wait in this state forever.
    """
    sent = processes.sent(vector)
    return [
        processes.delivery(index, move.event)
        for index, local in enumerate(vector)
        for move in end_states[index].fair_cycle(local, sent)
    ]

"""The end of a run of a :class:`.System`: where each process by itself can rest, or cycle forever.

Eventually no process sends or shows anything new, and each repeats a cycle of its own states.  Such
a cycle counts as an end of the run if it is weakly fair: any event that is enabled in all of its
states happens in it, unless that event is a lie.

The graph of one process is explored on demand, during the search, and searched for fair cycles
(:mod:`.fair_cycles`).  For the graph of all global states after the search, see
:mod:`poqi_checker.engine.state_graph`.
"""

from collections.abc import Container, Hashable, Sequence

from poqi_checker.engine.fair_cycles import EdgeGraph
from poqi_checker.engine.graph_functions import (
    LABEL_BITS,
    NO_STATE,
    PROGRESS,
    REPEATABLE,
    UNREACHED,
)
from poqi_checker.engine.transition_table import Automaton, Edge, Processes, Vector
from poqi_checker.system import ProcessDelivery


class _InvisibleSteps(EdgeGraph):
    """The local states that a process reaches by steps that no other process can observe."""

    def __init__[
        State: Hashable,
        Event: Hashable,
        Message: Hashable,
        Shown: Hashable,
        Seen: Hashable,
    ](
        self,
        automaton: Automaton[State, Event, Message, Shown, Seen],
        start: int,
        available: int,
        known: Container[int],
    ) -> None:
        """Explore from the local state ``start``, and find the strongly connected components.

        ``available`` is the bit mask of the messages that all processes have sent.  Local states in
        ``known`` are left out; everything reachable from them must be in ``known``, too.
        """
        self._numbers: dict[int, int] = {}
        """Local state -> its number in the graph."""
        self._edges: list[Edge] = []
        first, waiting = [0], [start]
        while waiting:
            local = waiting.pop()
            if local not in self._numbers and local not in known:
                self._numbers[local] = len(self._numbers)
                edges = automaton.enabled(local, available).edges
                self._edges += edges
                first.append(len(self._edges))
                waiting += [edge.target for edge in reversed(edges) if not edge.visible]
        # One more state, which a run must not enter, stands for all that are left out.
        outside, occurrences = len(self._numbers), automaton.table.occurrences
        self._first = [*first, len(self._edges)]
        self._targets = [self._numbers.get(edge.target, outside) for edge in self._edges]
        self._labels = [
            occurrences[edge.event] << LABEL_BITS | REPEATABLE | PROGRESS * edge.progress
            for edge in self._edges
        ]
        self._in_scope = [automaton.in_scope[local] for local in self._numbers]
        self._ends = self._find_ends([NO_STATE] * outside + [UNREACHED], order=[0])

    def can_stay(self) -> dict[int, bool]:
        """Return for each local state whether a fair run can keep coming back to it forever."""
        _, component, lasts = self._ends
        return {local: bool(lasts[component[state]]) for local, state in self._numbers.items()}

    def cycle(self) -> list[Edge]:
        """Return the edges of a fair cycle from the start back to it; none if it can just wait."""
        return [self._edges[edge] for edge in self._fair_cycle(self._ends.component, 0)]


class EndStates[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """The local states in which a process can stay forever, and the cycles that it can repeat.

    Each process can be examined alone.  There are finitely many messages, and a sent message stays
    available.  So eventually nobody sends a new message, and no process can influence another.
    Likewise, processes eventually show nothing new to an observer that only collects values.

    Cycles are considered only if :attr:`Tables.cycles` is True.
    """

    def __init__(self, automaton: Automaton[State, Event, Message, Shown, Seen]) -> None:
        self._automaton = automaton
        self._known: dict[int, dict[int, bool]] = {}
        """Cache of :meth:`can_stay`, as ``_known[sent mask][local state]``."""

    def can_stay(self, local: int, available: int) -> bool:
        """Return whether the process can stay in ``local``, or keep coming back to it, forever.

        ``available`` is the bit mask of the messages that all processes have sent.
        """
        if not self._automaton.enabled(local, available).progress:
            return self._automaton.in_scope[local]
        if not self._automaton.cycles:
            return False
        available &= self._automaton.table.needed
        known = self._known.setdefault(available, {})
        if local not in known:
            known.update(_InvisibleSteps(self._automaton, local, available, known).can_stay())
        return known[local]

    def fair_cycle(self, local: int, available: int) -> Sequence[Edge]:
        """Return the edges of a fair cycle from the local state ``local`` back to it.

        The result is empty if the process can simply wait in this state forever.  ``available`` is
        the bit mask of the messages that all processes have sent.
        """
        available &= self._automaton.table.needed
        return _InvisibleSteps(self._automaton, local, available, known=()).cycle()


def endless_cycles[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
    processes: Processes[State, Event, Message, Shown, Seen],
    end_states: Sequence[EndStates[State, Event, Message, Shown, Seen]],
    vector: Vector,
) -> list[ProcessDelivery[Event]]:
    """Return the events of a fair cycle from the global state ``vector`` back to itself.

    The result is empty if all processes can simply wait in this state forever.
    """
    sent = processes.sent(vector)
    return [
        processes.delivery(index, edge.event)
        for index, local in enumerate(vector)
        for edge in end_states[index].fair_cycle(local, sent)
    ]

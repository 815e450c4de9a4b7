"""The search for fair cycles: where a run can end, or go on forever, in a graph of states.

*Weak fairness* demands that a step which stays enabled forever is eventually taken.  So a cycle is
unfair if some step is enabled in all of its states but never taken.

The graph has all global states (:mod:`.state_graph`), or the local states of one process
(:mod:`.end_states`).  This module does not import NumPy, which most searches do not need.
"""

from bisect import bisect_right
from types import ModuleType
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.engine import graph_functions
from poqi_checker.engine.graph_functions import (
    COMPONENTS,
    LABEL_BITS,
    NO_STATE,
    PROGRESS,
    REPEATABLE,
    ROOT,
    UNREACHED,
    Integers,
)

_DEMANDED = REPEATABLE | PROGRESS


class Ends(NamedTuple):
    """The strongly connected components that a search has found.

    Attributes:
        state: the first state at which a run can end, or begin an endless cycle; None if none.
        component: for each state, the number of its component; 0 if the search did not get there.
        lasts: for each component, whether a fair run can stay in it forever.
    """

    state: int | None
    component: Integers
    lasts: Integers


class EdgeGraph:
    """A graph in the arrays of :mod:`.graph_functions`, which a subclass fills."""

    _loops: ModuleType = graph_functions
    """The module :mod:`.graph_functions`, or one with its functions compiled."""
    _steps_at_once = 1 << 14
    """The number of iterations of such a loop between two checks of the budget."""
    _first: Integers
    _targets: Integers
    _labels: Integers
    _in_scope: Integers

    def _array(self, length: int, value: int = 0, kind: str = "int32") -> Integers:
        """Return an array for ``_loops``, filled with ``value``; compiled loops need ``kind``."""
        return [value] * length

    def _highest_label(self) -> int:
        return max(self._labels, default=0)

    def _find_ends(self, before: Integers, order: Integers) -> Ends:
        """Search from each state in ``order``, until a run can end or cycle forever at one of them.

        A run must not enter the states that are :data:`UNREACHED` in ``before``.
        """
        states, events = len(self._first) - 1, 1 + (self._highest_label() >> LABEL_BITS)
        component, lasts = self._array(states), self._array(states + 1, kind="uint8")
        for_states = tuple([self._array(states) for _ in range(5)])
        for_events = tuple([self._array(events) for _ in range(4)])
        control = self._array(COMPONENTS + 1, kind="int64")
        finished = False
        while not finished:
            check_budget()
            finished = self._loops.find_end(
                self._first,
                self._targets,
                self._labels,
                before,
                order,
                self._in_scope,
                for_states,
                component,
                lasts,
                for_events,
                control,
                self._steps_at_once,
            )
        state = None if control[ROOT] == len(order) else int(order[control[ROOT]])
        return Ends(state, component, lasts)

    def _fair_cycle(self, component: Integers, start: int) -> list[int]:
        """Return the edges of a fair cycle through ``start``; none if the run can end there.

        ``component`` maps each state to the number of its strongly connected component.
        """
        taken, here, owed = list[int](), start, self._progress(start)
        while owed:
            check_budget()
            path = self._shortest_path(component, here, self._first_of(owed), NO_STATE)
            for edge in path:
                here = int(self._targets[edge])
                owed = (owed - {int(self._labels[edge]) >> LABEL_BITS}) & self._progress(here)
            taken += path
        if here != start:
            taken += self._shortest_path(component, here, NO_STATE, start)
        return taken

    def _first_of(self, events: frozenset[int]) -> int:
        """Return the one of some event IDs that a cycle takes first."""
        return next(iter(events))

    def _progress(self, state: int) -> frozenset[int]:
        """Return the IDs of the weakly fair, repeatable events that are enabled in ``state``."""
        labels = map(int, self._labels[self._first[state] : self._first[state + 1]])
        return frozenset(label >> LABEL_BITS for label in labels if label & _DEMANDED == _DEMANDED)

    def _shortest_path(self, component: Integers, begin: int, event: int, goal: int) -> list[int]:
        """Return the edges of the path that :func:`.graph_functions.shortest_path` finds."""
        by, order = self._array(len(component), UNREACHED), self._array(len(component))
        graph = self._first, self._targets, self._labels
        path = [self._loops.shortest_path(*graph, component, by, order, begin, event, goal)]
        while (state := self._source(path[-1])) != begin:
            path.append(int(by[state]))
        return path[::-1]

    def _source(self, edge: int) -> int:
        """Return the state that the edge with this number leaves."""
        return bisect_right(self._first, edge) - 1

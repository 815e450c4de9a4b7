"""Fair cycles with events that wait for a cell (:attr:`.Coupling.waits`), such as timers.

A state is *open* if such events can happen in it.  Weak fairness alone would let a run skip one
forever, only because every cycle has a state that is not open.  So those states do not count: a
run *starves* an event if it is enabled in each open state of the cycle, but never happens.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import cast

import numpy as np

from poqi_checker.budget import check_budget
from poqi_checker.engine.cells import CoupledProcesses
from poqi_checker.engine.fair_cycles import Ends
from poqi_checker.engine.graph_functions import LABEL_BITS, REPEATABLE, UNREACHED, Integers
from poqi_checker.engine.state_graph import PlainStateGraph
from poqi_checker.system import Event, Message, Seen, Shown, State


class GraphWithWaitingEvents(PlainStateGraph[State, Event, Message, Shown, Seen]):
    """A state graph whose fair cycles starve no event."""

    @property
    def _coupled(self) -> CoupledProcesses[State, Event, Message, Shown, Seen]:
        return cast("CoupledProcesses[State, Event, Message, Shown, Seen]", self._processes)

    def _is_open(self, state: int) -> bool:
        return self._coupled.is_open(self._examples[state])

    def _edges_within(self, component: Integers, state: int) -> Iterator[int]:
        for edge in range(self._first[state], self._first[state + 1]):
            is_inside = component[self._targets[edge]] == component[state]
            if is_inside and self._labels[edge] & REPEATABLE:
                yield edge

    def _event(self, edge: int) -> int:
        return int(self._labels[edge]) >> LABEL_BITS

    def _waits(self, event: int) -> bool:
        occurrence, index = divmod(event, len(self._processes.fields))
        return self._coupled.waits(index, occurrence)

    def _starved(self, states: Iterable[int], edges: Iterable[int]) -> frozenset[int]:
        """Return the IDs of the events that a run starves if it repeats these states and edges."""
        enabled = [self._progress(state) for state in states if self._is_open(state)]
        always = frozenset.intersection(*enabled) if enabled else frozenset[int]()
        return frozenset(filter(self._waits, always)).difference(map(self._event, edges))

    def _find_ends(self, before: Integers, order: Integers) -> Ends:
        """Search without the open states of each component that starves an event."""
        in_scope, self._in_scope = self._in_scope, np.zeros_like(self._in_scope)
        try:
            component = super()._find_ends(before, order).component  # No run ends, so it finds all.
        finally:
            self._in_scope = in_scope
        members, allowed = defaultdict[int, list[int]](list), np.array(before)
        for state in np.flatnonzero(component).tolist():
            members[int(component[state])].append(state)
        for states in members.values():
            check_budget()
            edges = (edge for state in states for edge in self._edges_within(component, state))
            if self._starved(states, edges):
                allowed[list(filter(self._is_open, states))] = UNREACHED
        return super()._find_ends(allowed, np.asarray(order)[allowed[order] != UNREACHED])

    def _fair_cycle(self, component: Integers, start: int) -> list[int]:
        """Return a weakly fair cycle, with a detour for each event that it would starve."""
        cycle = super()._fair_cycle(component, start)
        while starved := self._starved(self._targets[cycle].tolist(), cycle):
            event = self._first_of(starved)

            def relieves(edge: int, event: int = event) -> bool:
                target = int(self._targets[edge])
                is_disabled = self._is_open(target) and event not in self._progress(target)
                return is_disabled or self._event(edge) == event

            cycle += self._path_to(component, start, relieves)
            if (here := int(self._targets[cycle[-1]])) != start:
                cycle += self._path_to(component, here, lambda edge: self._targets[edge] == start)
        return cycle

    def _path_to(
        self, component: Integers, begin: int, is_last: Callable[[int], bool]
    ) -> Collection[int]:
        """Return the edges of a shortest path in a component, up to one that ``is_last``."""
        paths, waiting = {begin: tuple[int, ...]()}, deque([begin])
        while True:
            check_budget()
            state = waiting.popleft()
            for edge in self._edges_within(component, state):
                path, target = (*paths[state], edge), int(self._targets[edge])
                if is_last(edge):
                    return path
                if paths.setdefault(target, path) is path:
                    waiting.append(target)

"""Fair cycles with events that wait for a cell (:attr:`.Coupling.waits`), such as timers.

A state is *open* if such events can happen in it.  Weak fairness alone would let a run skip one
forever, only because every cycle has a state that is not open.  So those states do not count: a
run *starves* an event if it is enabled in each open state of the cycle, but never happens.

In a cycle without an open state, time stands still.  It starves each event that only its waiting
holds back, in all of these states.  So every fair run is also fair if no event waits.

A state is in a *time lock* if no run from it gets to an open state without a fault.  If all of
these runs are unfair, they would satisfy any property, so a lock is reported.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from typing import cast

import numpy as np

from poqi_checker.budget import check_budget
from poqi_checker.engine.cells import CoupledProcesses
from poqi_checker.engine.compiled.array_format import Int32s
from poqi_checker.engine.fair_cycles import Ends
from poqi_checker.engine.graph_functions import (
    LABEL_BITS,
    PROGRESS,
    REPEATABLE,
    UNREACHED,
    Integers,
)
from poqi_checker.engine.state_graph import PlainStateGraph


class GraphWithWaitingEvents[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](PlainStateGraph[State, Event, Message, Shown, Seen]):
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

    def _starved(self, states: Sequence[int], edges: Iterable[int]) -> frozenset[int]:
        """Return the IDs of the events that a run starves if it repeats these states and edges."""
        counted = list(filter(self._is_open, states)) or states
        always = frozenset.intersection(*map(self._due, counted)) if counted else frozenset[int]()
        return always.difference(map(self._event, edges))

    def _due(self, state: int) -> frozenset[int]:
        """Return the IDs of the events that wait, and are enabled apart from that."""
        if self._is_open(state):
            return frozenset(filter(self._waits, self._progress(state)))
        fields, held_back = len(self._processes.fields), self._coupled.held_back
        return frozenset(it * fields + index for index, it in held_back(self._examples[state]))

    def _find_ends(self, before: Integers, order: Integers) -> Ends:
        """Search without the states in which a run that stays there starves an event."""
        allowed = np.array(before)
        while True:
            order = np.asarray(order)[allowed[order] != UNREACHED]
            starving = list(self._starving(allowed, order))
            if not starving:
                return super()._find_ends(allowed, order)
            allowed[starving] = UNREACHED

    def _starving(self, before: Integers, order: Integers) -> Iterator[int]:
        """Yield the open states of each component that starves an event, or all if none is open."""
        in_scope, self._in_scope = self._in_scope, np.zeros_like(self._in_scope)
        try:
            component = super()._find_ends(before, order).component  # No run ends, so it finds all.
        finally:
            self._in_scope = in_scope
        members = defaultdict[int, list[int]](list)
        for state in np.flatnonzero(component).tolist():
            members[int(component[state])].append(state)
        for states in members.values():
            check_budget()
            if len(states) == 1 and self._progress(states[0]):
                continue  # No run stays here anyway.
            edges = (edge for state in states for edge in self._edges_within(component, state))
            if self._starved(states, edges):
                yield from list(filter(self._is_open, states)) or states

    def _has_time_lock(self, before: Int32s, order: Int32s) -> bool:
        sources = defaultdict[int, list[int]](list)
        free, waiting = list[int](), set[int]()
        for state in range(len(before)):
            check_budget()
            if before[state] == UNREACHED or self._is_open(state):
                free.append(state)
                continue
            waiting.add(state)
            for edge in range(self._first[state], self._first[state + 1]):
                if self._labels[edge] & PROGRESS:
                    sources[int(self._targets[edge])].append(state)
        for state in free:  # This list grows while the loop runs.
            freed = waiting.intersection(sources.pop(state, ()))
            waiting -= freed
            free += freed
        return any(state in waiting and self._due(state) for state in order.tolist())

    def _fair_cycle(self, component: Integers, start: int) -> list[int]:
        """Return a weakly fair cycle, with a detour for each event that it would starve."""
        cycle = super()._fair_cycle(component, start)
        while starved := self._starved([start, *self._targets[cycle].tolist()], cycle):
            event = self._first_of(starved)
            has_open = any(map(self._is_open, [start, *self._targets[cycle].tolist()]))

            def relieves(edge: int, event: int = event, stands_still: bool = not has_open) -> bool:
                target = int(self._targets[edge])
                if stands_still and self._is_open(target):
                    return True
                counts = stands_still or self._is_open(target)
                return self._event(edge) == event or (counts and event not in self._due(target))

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

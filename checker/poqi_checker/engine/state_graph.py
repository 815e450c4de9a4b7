"""Liveness checking: find fair runs in which a required effect never happens.

A liveness property says that an effect follows a cause, as an answer follows each request.  The
search starts from the states where the cause holds, and visits only states without the effect.  The
property is violated if a run can stay among these states: it gets stuck, or repeats a fair cycle
(:mod:`.fair_cycles`).

The graph is held in arrays (:mod:`.graph_functions`), which the plain and the compiled search fill.
"""

from abc import ABC, abstractmethod
from array import array
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from poqi_checker.budget import check_budget
from poqi_checker.engine.compiled.array_format import Flags, Int32s, Numbers
from poqi_checker.engine.fair_cycles import EdgeGraph
from poqi_checker.engine.graph_functions import (
    LABEL_BITS,
    NO_STATE,
    PROGRESS,
    REPEATABLE,
    UNREACHED,
)
from poqi_checker.engine.transition_table import Move, Processes, Vector

_SORTED_AT_ONCE = 1 << 18

type Condition = Callable[[Vector], bool]
"""A function that returns whether a condition is true in a global state."""


class Lasso(NamedTuple):
    """A counterexample to liveness: a path that ends in a stuck state or in an endless cycle.

    Attributes:
        path: the global states from an initial state to the last state, or to the beginning of the
            cycle.
        cycle: the steps of the cycle, as ``(process index, event number)``; empty if the run stops.
    """

    path: Sequence[Vector]
    cycle: Sequence[tuple[int, int]]


class LivenessResult(NamedTuple):
    """The result of a liveness check.

    A liveness property says that an effect follows a cause, such as an answer that follows each
    request.

    Attributes:
        cause_occurs: whether the cause is true in some global state; True if the property has no
            cause.
        beyond: whether some run leaves the bounds of the search while the effect is still pending.
            The search cannot tell whether such a run violates the property.
        violation: a run that violates the property; None if no run does.
        is_locked: whether some run gets into a time lock while the effect is still pending;
            only known if there is no violation.
    """

    cause_occurs: bool
    beyond: bool
    violation: Lasso | None
    is_locked: bool = False


class StateGraph[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](EdgeGraph, ABC):
    """The state graph of a finished search; a subclass fills the arrays."""

    _first: Numbers
    _targets: Int32s
    _labels: Int32s
    _in_scope: Flags
    _classes: Int32s
    """For each state, the index in ``_examples`` of a state that no property can tell from it."""
    _examples: Sequence[Vector]

    def __init__(
        self,
        sizes: Sequence[int],
        processes: Processes[State, Event, Message, Shown, Seen],
        occurs_finitely: Callable[[Event], bool],
    ) -> None:
        """Prepare a graph with ``sizes`` states at each distance from the initial states.

        ``occurs_finitely`` tells whether an event can happen only finitely often, like a crash.
        """
        self._sizes, self._processes, self._occurs_finitely = sizes, processes, occurs_finitely
        self._ranks: Numbers | None = None
        """After :meth:`sort`: the position of each event ID in the order of their texts."""
        self._order: Int32s | None = None
        """After :meth:`sort`: the states in the order in which a search finds them."""

    def sort(self) -> None:
        """Make counterexamples independent of the numbers that an engine gave to states and events.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        if self._ranks is not None:
            return
        processes, events = self._processes, self._labels >> LABEL_BITS

        def key(event: int) -> tuple[int, str]:
            occurrence, index = divmod(event, len(processes.fields))
            delivery = processes.delivery(index, occurrence)
            return index, processes.tables.system.event_key(delivery.event)

        used = sorted(np.flatnonzero(np.bincount(events)).tolist(), key=key)
        self._ranks = np.zeros(max(used, default=0) + 1, np.int64)
        self._ranks[used] = np.arange(len(used))
        for begin in range(0, len(self._classes), _SORTED_AT_ONCE):
            check_budget()
            first = self._first[begin : begin + _SORTED_AT_ONCE + 1]
            part = slice(first[0], first[-1])
            sources = np.repeat(np.arange(len(first) - 1), np.diff(first))
            edges = np.lexsort((self._ranks[events[part]], sources))
            self._targets[part] = self._targets[part][edges]
            self._labels[part] = self._labels[part][edges]
        initial = self._initial()
        self._order = self._reach(initial, np.zeros_like(initial)).order

    def _first_of(self, events: frozenset[int]) -> int:
        ranks = self._ranks
        return super()._first_of(events) if ranks is None else min(events, key=ranks.item)

    def _initial(self) -> Flags:
        initial = np.zeros(len(self._classes), np.uint8)
        initial[: self._sizes[0]] = 1
        return initial

    @abstractmethod
    def _vectors(self, states: Sequence[int]) -> list[Vector]:
        """Return the global states with these numbers."""

    def _label(self, index: int, event: int, progress: bool) -> int:
        """Return the label of the edges on which the process ``index`` has an event."""
        processes = self._processes
        again = not self._occurs_finitely(processes.delivery(index, event).event)
        name = processes.automata[index].table.occurrences[event] * len(processes.fields) + index
        return name << LABEL_BITS | REPEATABLE * again | PROGRESS * progress

    def find_missing_effect(self, cause: Condition | None, effect: Condition) -> LivenessResult:
        """Find a fair run in which ``effect`` never follows ``cause``.

        Args:
            cause: returns whether the cause is true in a state; None if the effect must happen in
                every run.
            effect: returns whether the effect is true in a state.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        initial = self._initial()
        sources = initial if cause is None else self._where(cause)
        reached = self._reach(sources, self._where(effect))
        beyond = not self._in_scope[reached.order].all()
        state, component, _ = self._find_ends(reached.before, reached.order)
        if state is None:
            is_locked = self._has_time_lock(reached.before, reached.order)
            return LivenessResult(bool(sources.any()), beyond, None, is_locked)
        path = self._path(reached, state)
        everything = self._reach(initial, np.zeros_like(initial))
        path = [*self._path(everything, path[0]), *path[1:]]
        cycle = [self._delivery(edge) for edge in self._fair_cycle(component, state)]
        return LivenessResult(True, beyond, Lasso(self._vectors(path), cycle))

    def find_unsettled(self, settled: Condition) -> LivenessResult:
        """Find a fair run in which the condition ``settled`` never becomes permanently true.

        In such a run, ``settled`` is false in the last state, or false infinitely often.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        initial = self._initial()
        reached = self._reach(initial, np.zeros_like(initial))
        beyond = not self._in_scope[reached.order].all()
        unsettled = reached.order[self._where(settled)[reached.order] == 0]
        state, component, _ = self._find_ends(reached.before, unsettled)
        if state is None:
            return LivenessResult(
                True, beyond, None, self._has_time_lock(reached.before, unsettled)
            )
        path = self._vectors(self._path(reached, state))
        cycle = [self._delivery(edge) for edge in self._fair_cycle(component, state)]
        return LivenessResult(True, beyond, Lasso(path, cycle))

    def _has_time_lock(self, before: Int32s, order: Int32s) -> bool:
        """Return whether one of the states ``order`` is in a time lock."""
        return False

    def _where(self, condition: Condition) -> Flags:
        """Return a flag for each state: 1 if ``condition`` is true there."""
        answers = np.empty(len(self._examples), np.uint8)
        for index, example in enumerate(self._examples):
            check_budget()
            answers[index] = condition(example)
        return answers[self._classes]

    def _reach(self, sources: Flags, closed: Flags) -> Reached:
        """Return the states reachable from ``sources`` without entering a ``closed`` state."""
        count = len(sources)
        before, order = np.full(count, UNREACHED, np.int32), np.empty(count, np.int32)
        is_open = sources & ~closed & 1
        places = np.flatnonzero(is_open if self._order is None else is_open[self._order])
        open_ = places if self._order is None else self._order[places]
        before[open_] = NO_STATE
        graph = self._first, self._targets
        reach = partial(self._loops.reach_successors, *graph, closed, before, order)
        begin = end = level_end = 0
        # Each source joins the search at its own distance from the initial states, so that the
        # whole run is short, not just its part after the source.
        for size in (*self._sizes, 0):
            check_budget()
            first, level_end = level_end, level_end + size
            new = open_[np.searchsorted(places, first) : np.searchsorted(places, level_end)]
            order[end : end + len(new)] = new
            begin, end = end + len(new), reach(begin, end + len(new))
        while begin < end:
            check_budget()
            begin, end = end, reach(begin, end)
        return Reached(before, order[:end])

    def _highest_label(self) -> int:
        return int(self._labels.max(initial=0))

    def _delivery(self, edge: int) -> tuple[int, int]:
        """Return ``(process index, event number)`` for the edge number ``edge``."""
        before, after = self._vectors([self._source(edge), int(self._targets[edge])])
        occurrence, index = divmod(int(self._labels[edge]) >> LABEL_BITS, len(before))
        return index, next(
            move.event
            for move in self._processes.moves(before)
            if (move.process_index, move.occurrence, move.target) == (index, occurrence, after)
        )

    def _path(self, reached: Reached, state: int) -> list[int]:
        """Follow the predecessors in ``reached``, and return the path that leads to ``state``."""
        path = [state]
        while reached.before[path[-1]] != NO_STATE:
            path.append(int(reached.before[path[-1]]))
        return path[::-1]


class PlainStateGraph[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](StateGraph[State, Event, Message, Shown, Seen]):
    """The state graph of a search in plain Python."""

    def __init__(
        self,
        levels: Sequence[Sequence[Vector]],
        processes: Processes[State, Event, Message, Shown, Seen],
        occurs_finitely: Callable[[Event], bool],
        is_last: Condition = lambda vector: False,
        *,
        moves: Callable[[Vector], Iterable[Move]] | None = None,
        in_scope: Condition | None = None,
    ) -> None:
        """Build the graph; ``levels`` has the states at each distance from the initial states.

        ``is_last`` tells whether the search has left out the steps from a state.  A search of only
        some runs gives its own ``moves`` and ``in_scope``, in place of those of ``processes``.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        super().__init__([len(level) for level in levels], processes, occurs_finitely)
        self._examples = states = [vector for level in levels for vector in level]
        numbers, label = (
            {vector: number for number, vector in enumerate(states)},
            cache(self._label),
        )
        first, targets, labels = array("q", [0]), array("i"), array("i")
        moves = moves or processes.moves
        for vector in states:
            check_budget()
            for index, event, _, progress, target in () if is_last(vector) else moves(vector):
                if target != vector:
                    targets.append(numbers[target])
                    labels.append(label(index, event, progress))
            first.append(len(targets))
        self._first, self._targets, self._labels = map(np.asarray, (first, targets, labels))
        self._in_scope = np.fromiter(map(in_scope or processes.in_scope, states), np.uint8)
        self._classes = np.arange(len(states), dtype=np.int32)

    def _vectors(self, states: Sequence[int]) -> list[Vector]:
        return [self._examples[state] for state in states]


class Reached(NamedTuple):
    """The result of a breadth-first search from a set of states, the *sources*.

    Attributes:
        before: for each state, its predecessor on a shortest path; :data:`NO_STATE` for a source,
            and :data:`UNREACHED` for a state that was not reached.
        order: the reached states; those nearest to the protocol's initial states come first.
    """

    before: Int32s
    order: Int32s

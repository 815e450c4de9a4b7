"""Liveness checking: find fair runs in which a required effect never happens.

A liveness property says that an effect follows a cause, as an answer follows each request.  The
search starts from the states where the cause holds, and visits only states without the effect.  The
property is violated if a run can stay among these states: it gets stuck, or repeats a fair cycle.

*Weak fairness* demands that a step which stays enabled forever is eventually taken.  So a cycle is
unfair if some step is enabled in all of its states but never taken.

The graph is held in arrays (:mod:`.graph_functions`), which the plain and the compiled search fill.
"""

from abc import ABC, abstractmethod
from array import array
from collections.abc import Callable, Sequence
from functools import cache, partial
from types import ModuleType
from typing import Generic, NamedTuple, TypeAlias

import numpy as np

from poqi_checker.budget import check_budget
from poqi_checker.engine import graph_functions
from poqi_checker.engine.compiled.array_format import Flags, Numbers
from poqi_checker.engine.graph_functions import (
    COMPONENTS,
    LABEL_BITS,
    NO_STATE,
    PROGRESS,
    REPEATABLE,
    ROOT,
    UNREACHED,
    Int32s,
)
from poqi_checker.engine.transition_table import Processes, Vector
from poqi_checker.system import Event, Message, Seen, Shown, State

_DEMANDED = REPEATABLE | PROGRESS

Condition: TypeAlias = Callable[[Vector], bool]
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
    """

    cause_occurs: bool
    beyond: bool
    violation: Lasso | None


class StateGraph(ABC, Generic[State, Event, Message, Shown, Seen]):
    """The state graph of a finished search; a subclass fills the arrays."""

    _loops: ModuleType
    """The module :mod:`.graph_functions`, or one with its functions compiled."""
    _steps_at_once: int
    """The number of iterations of such a loop between two checks of the budget."""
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
        initial = np.zeros(len(self._classes), np.uint8)
        initial[: self._sizes[0]] = 1
        sources = initial if cause is None else self._where(cause)
        reached = self._reach(sources, self._where(effect))
        beyond = not self._in_scope[reached.order].all()
        end = self._find_end(reached, reached.order)
        if end is None:
            return LivenessResult(bool(sources.any()), beyond, None)
        component, state = end
        path = self._path(reached, state)
        everything = self._reach(initial, np.zeros_like(initial))
        path = [*self._path(everything, path[0]), *path[1:]]
        return LivenessResult(
            True, beyond, Lasso(self._vectors(path), self._fair_cycle(component, state))
        )

    def find_unsettled(self, settled: Condition) -> LivenessResult:
        """Find a fair run in which the condition ``settled`` never becomes permanently true.

        In such a run, ``settled`` is false in the last state, or false infinitely often.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        initial = np.zeros(len(self._classes), np.uint8)
        initial[: self._sizes[0]] = 1
        reached = self._reach(initial, np.zeros_like(initial))
        beyond = not self._in_scope[reached.order].all()
        unsettled = reached.order[self._where(settled)[reached.order] == 0]
        end = self._find_end(reached, unsettled)
        if end is None:
            return LivenessResult(True, beyond, None)
        component, state = end
        path = self._vectors(self._path(reached, state))
        return LivenessResult(True, beyond, Lasso(path, self._fair_cycle(component, state)))

    def _where(self, condition: Condition) -> Flags:
        """Return a flag for each state: 1 if ``condition`` is true there."""
        answers = np.empty(len(self._examples), np.uint8)
        for index, example in enumerate(self._examples):
            check_budget()
            answers[index] = condition(example)
        return answers[self._classes]

    def _reach(self, sources: Flags, closed: Flags) -> "Reached":
        """Return the states reachable from ``sources`` without entering a ``closed`` state."""
        count = len(sources)
        before, order = np.full(count, UNREACHED, np.int32), np.empty(count, np.int32)
        open_ = np.flatnonzero(sources & ~closed & 1)
        before[open_] = NO_STATE
        graph = self._first, self._targets
        reach = partial(self._loops.reach_successors, *graph, closed, before, order)
        begin = end = level_end = 0
        # Each source joins the search at its own distance from the initial states, so that the
        # whole run is short, not just its part after the source.
        for size in (*self._sizes, 0):
            check_budget()
            first, level_end = level_end, level_end + size
            new = open_[np.searchsorted(open_, first) : np.searchsorted(open_, level_end)]
            order[end : end + len(new)] = new
            begin, end = end + len(new), reach(begin, end + len(new))
        while begin < end:
            check_budget()
            begin, end = end, reach(begin, end)
        return Reached(before, order[:end])

    def _find_end(self, reached: "Reached", order: Int32s) -> tuple[Int32s, int] | None:
        """Find the first state in ``order`` at which a run can end, or begin an endless cycle.

        The run must stay among the ``reached`` states.

        Returns:
            ``(component, state)``, where ``component`` maps each state to the number of its
            strongly connected component.  None if there is no such state.
        """
        count, most = len(self._first) - 1, len(reached.order) + 1
        work, component = np.zeros((5, count), np.int32), np.zeros(count, np.int32)
        lasts = np.zeros(most, np.uint8)
        events = np.zeros((4, 1 + (self._labels.max(initial=0) >> LABEL_BITS)), np.int32)
        control = np.zeros(COMPONENTS + 1, np.int64)
        finished = False
        while not finished:
            check_budget()
            finished = self._loops.find_end(
                self._first,
                self._targets,
                self._labels,
                reached.before,
                order,
                self._in_scope,
                work,
                component,
                lasts,
                events,
                control,
                self._steps_at_once,
            )
        if control[ROOT] == len(order):
            return None
        return component, int(order[control[ROOT]])

    def _fair_cycle(self, component: Int32s, start: int) -> list[tuple[int, int]]:
        """Return a fair cycle through ``start``, as ``(process index, event number)`` steps.

        The cycle is empty if the run can end at ``start``.  ``component`` maps each state to the
        number of its strongly connected component.
        """
        taken, here, owed = list[int](), start, self._progress(start)
        while owed:
            check_budget()
            path = self._shortest_path(component, here, next(iter(owed)), NO_STATE)
            for edge in path:
                here = int(self._targets[edge])
                owed = (owed - {int(self._labels[edge]) >> LABEL_BITS}) & self._progress(here)
            taken += path
        taken += [] if here == start else self._shortest_path(component, here, NO_STATE, start)
        return [self._delivery(edge) for edge in taken]

    def _delivery(self, edge: int) -> tuple[int, int]:
        """Return ``(process index, event number)`` for the edge number ``edge``."""
        begin = int(np.searchsorted(self._first, edge, "right")) - 1
        before, after = self._vectors([begin, int(self._targets[edge])])
        occurrence, index = divmod(int(self._labels[edge]) >> LABEL_BITS, len(before))
        return index, next(
            move.event
            for move in self._processes.moves(before)
            if (move.process_index, move.occurrence, move.target) == (index, occurrence, after)
        )

    def _progress(self, state: int) -> frozenset[int]:
        """Return the IDs of the weakly fair, repeatable events that are enabled in ``state``."""
        labels = self._labels[self._first[state] : self._first[state + 1]]
        return frozenset((labels[labels & _DEMANDED == _DEMANDED] >> LABEL_BITS).tolist())

    def _shortest_path(self, component: Int32s, begin: int, event: int, goal: int) -> list[int]:
        by, order = np.full_like(component, UNREACHED), np.empty_like(component)
        path = [
            self._loops.shortest_path(
                self._first,
                self._targets,
                self._labels,
                component,
                by,
                order,
                begin,
                event,
                goal,
            )
        ]
        while (state := int(np.searchsorted(self._first, path[-1], "right")) - 1) != begin:
            path.append(int(by[state]))
        return path[::-1]

    def _path(self, reached: "Reached", state: int) -> list[int]:
        """Follow the predecessors in ``reached``, and return the path that leads to ``state``."""
        path = [state]
        while reached.before[path[-1]] != NO_STATE:
            path.append(int(reached.before[path[-1]]))
        return path[::-1]


class PlainStateGraph(StateGraph[State, Event, Message, Shown, Seen]):
    """The state graph of a search in plain Python."""

    _loops, _steps_at_once = graph_functions, 1 << 14

    def __init__(
        self,
        levels: Sequence[Sequence[Vector]],
        processes: Processes[State, Event, Message, Shown, Seen],
        occurs_finitely: Callable[[Event], bool],
    ) -> None:
        """Build the graph; ``levels`` has the states at each distance from the initial states.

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
        for vector in states:
            check_budget()
            for index, event, _, progress, target in processes.moves(vector):
                if target != vector:
                    targets.append(numbers[target])
                    labels.append(label(index, event, progress))
            first.append(len(targets))
        self._first, self._targets, self._labels = map(np.asarray, (first, targets, labels))
        self._in_scope = np.fromiter(map(processes.in_scope, states), np.uint8)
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

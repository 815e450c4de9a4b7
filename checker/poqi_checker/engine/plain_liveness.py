"""Liveness checking in plain Python: find fair runs in which a required effect never happens.

A liveness property says that an effect follows a cause, as an answer follows each request.  The
search starts from the states where the cause holds, and visits only states without the effect.  The
property is violated if a run can stay among these states: it gets stuck, or repeats a fair cycle
(:mod:`poqi_checker.engine.fair_cycles`).

The compiled counterpart of :class:`PlainLivenessSearch` is ``StateGraph`` in
:mod:`poqi_checker.engine.compiled.compiled_liveness`.
"""

from abc import abstractmethod
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from typing import Generic, NamedTuple, Protocol, TypeAlias

from poqi_checker.budget import check_budget
from poqi_checker.engine.fair_cycles import GraphEdge, fair_cycle, is_fair, strong_components
from poqi_checker.engine.search import Search, StateSpace
from poqi_checker.engine.transition_table import BrokenProperties, Move, Vector
from poqi_checker.system import Event, ProcessDelivery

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


class LivenessSearch(Protocol):
    """The interface for checking liveness properties on a fully explored state space."""

    def find_missing_effect(self, cause: Condition | None, effect: Condition) -> LivenessResult:
        """Find a fair run in which ``effect`` never follows ``cause``, as in an unanswered request.

        Args:
            cause: returns whether the cause is true in a global state; None if the effect must
                follow the beginning of every run.
            effect: returns whether the effect is true in a global state.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        ...

    def find_unsettled(self, settled: Condition) -> LivenessResult:
        """Find a fair run in which the condition ``settled`` never becomes permanently true.

        In such a run, ``settled`` is false in the last state, or false infinitely often.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        ...


class PossibleSteps(Protocol[Event]):
    """The interface for listing the enabled steps of a global state."""

    def moves(self, vector: Vector) -> Iterable[Move]:
        """Return every step that is possible in the global state ``vector``."""
        ...

    def in_scope(self, vector: Vector) -> bool:
        """Return whether the global state ``vector`` is within the bounds of the search."""
        ...

    def delivery(self, index: int, event: int) -> ProcessDelivery[Event]:
        """Decode the event number ``event`` of the process at ``index``."""
        ...


class JudgedStates(PossibleSteps[Event], Protocol[Event]):
    """The interface for querying a global state's enabled steps and violated properties."""

    def broken(self, vector: Vector) -> BrokenProperties:
        """Return the properties that are violated in the global state ``vector``."""
        ...

    def run(self, vectors: Sequence[Vector]) -> Sequence[ProcessDelivery[Event]]:
        """Return the events that lead along the path of global states ``vectors``."""
        ...

    def states(self, vector: Vector) -> Sequence[Hashable]:
        """Return the state of each process in the global state ``vector``."""
        ...


class JudgedStateSpace(StateSpace[Vector, Event], JudgedStates[Event]):
    """A :class:`.StateSpace` that can also be used for liveness checks and random runs."""

    @abstractmethod
    def run(
        self, vectors: Sequence[Vector], violated: str = ""
    ) -> Sequence[ProcessDelivery[Event]]:
        """Return the events that lead along the path of global states ``vectors``."""

    @abstractmethod
    def seen(self, vector: Vector) -> Sequence[int]:
        """Return an ID for the observation of each process in the global state ``vector``.

        An observation is what the :class:`.Observer` remembers about a process, such as its
        decisions.  Equal observations have the same ID.
        """


class PlainLivenessSearch(Generic[Event]):
    """A liveness checker over the states of a finished search, in plain Python."""

    def __init__(
        self,
        search: Search[Vector, Event],
        processes: PossibleSteps[Event],
        occurs_finitely: Callable[[Event], bool],
    ) -> None:
        self._search, self._processes = search, processes
        self._occurs_finitely = occurs_finitely

    def find_missing_effect(self, cause: Condition | None, effect: Condition) -> LivenessResult:
        """Find a fair run in which ``effect`` never follows ``cause`` (:class:`LivenessSearch`)."""
        costs = self._search.costs
        if cause is None:
            sources = [vector for vector, cost in costs.items() if not cost]
        else:
            sources = list(filter(cause, costs))
        before: dict[Vector, Vector | None] = {one: None for one in sources if not effect(one)}
        order = self._spread(before, effect)
        beyond = not all(map(self._processes.in_scope, order))
        return LivenessResult(bool(sources), beyond, self._lasso(order, before))

    def find_unsettled(self, settled: Condition) -> LivenessResult:
        """Find a fair run in which the condition ``settled`` never becomes permanently true.

        In such a run, ``settled`` is false in the last state, or false infinitely often.
        """
        before: dict[Vector, Vector | None] = {
            vector: None for vector, cost in self._search.costs.items() if not cost
        }
        order = self._spread(before, lambda vector: False)
        beyond = not all(map(self._processes.in_scope, order))
        unsettled = [vector for vector in order if not settled(vector)]
        return LivenessResult(True, beyond, self._lasso(unsettled, before))

    def _spread(self, before: dict[Vector, Vector | None], effect: Condition) -> list[Vector]:
        """Return the states reachable from the keys of ``before`` while ``effect`` stays false.

        The result is in breadth-first order.  Each new state is added to ``before``, which maps it
        to its predecessor.
        """
        levels: dict[int, list[Vector]] = {}
        for source in before:
            levels.setdefault(self._search.costs[source], []).append(source)
        order, depth = list[Vector](), 0
        while levels:
            for vector in levels.pop(depth, ()):
                check_budget()
                order.append(vector)
                for move in self._processes.moves(vector):
                    if move.target not in before and not effect(move.target):
                        before[move.target] = vector
                        levels.setdefault(depth + 1, []).append(move.target)
            depth += 1
        return order

    def _moves(self, vector: Vector) -> list[GraphEdge[Vector]]:
        """Return the steps from the global state ``vector`` that a cycle may use.

        Self-loops are left out, and so are events that happen only finitely often, such as a crash.
        """
        check_budget()  # Each slow loop after a search calls this method.
        processes, moves = len(vector), []
        for index, event, occurrence, progress, target in self._processes.moves(vector):
            if target != vector and not self._occurs_finitely(
                self._processes.delivery(index, event).event
            ):
                event, occurrence = (number * processes + index for number in (event, occurrence))
                moves.append(GraphEdge(event, occurrence, progress, target))
        return moves

    def _lasso(
        self, order: Sequence[Vector], before: Mapping[Vector, Vector | None]
    ) -> Lasso | None:
        """Return the shortest lasso that stays within ``before``; None if there is none.

        ``order`` lists the states in which the lasso may stop or begin its cycle, nearest to the
        initial states first.  ``before`` maps each state to its predecessor.
        """
        homes: dict[Vector, Collection[Vector]] = {}

        def following(vector: Vector) -> list[Vector]:
            return [move.target for move in self._moves(vector) if move.target in before]

        for vector in order:
            if vector not in homes:
                for found in strong_components(vector, following, homes):
                    component = frozenset(found)
                    stays = self._processes.in_scope(found[0]) and is_fair(component, self._moves)
                    homes.update(dict.fromkeys(found, component if stays else ()))
            if homes[vector]:
                path = [vector]
                while (previous := before[path[-1]]) is not None:
                    path.append(previous)
                cycle = [
                    (move.event % len(vector), move.event // len(vector))
                    for move in fair_cycle(vector, homes[vector], self._moves)
                ]
                return Lasso([*self._search.path(path[-1]), *path[-2::-1]], cycle)
        return None

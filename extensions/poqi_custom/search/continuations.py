"""Play runs on in every fair way, to see whether they still violate a liveness property.

A run that ends too early violates no such property, as its next steps may bring the effect.  So the
states after it are searched, and their graph is examined as that of a check (:mod:`.state_graph`).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from poqi_checker.budget import Budget, bounded_by, count_work
from poqi_checker.engine.cells import processes_of
from poqi_checker.engine.state_graph import Lasso, PlainStateGraph
from poqi_checker.engine.transition_table import Move, Tables, Vector
from poqi_checker.system import ProcessDelivery, ViolatingRun
from poqi_custom.engine.waiting_events import GraphWithWaitingEvents
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.properties.liveness import PendingProperties
from poqi_custom.runs.result import LEAVES_BOUNDS, TIME_STANDS_STILL
from poqi_custom.runs.run import tell
from poqi_custom.search.explore import ProcessRunSetup
from poqi_traces.custom.trace import ToldRun

TOO_MANY_STATES = "it neither rests nor repeats within the states that were searched"

_WORK_OF_A_STATE, _WORK_OF_A_MOVE = 30, 10
_LESS_FOR_LATER_CAUSES = 10
"""How many times less work goes to later causes of a ``leads_to`` that a run has satisfied."""

type Allows = Callable[[ProcessDelivery[ProcessEvent]], bool]
"""A function that returns whether a step that need not happen, such as a crash, may happen."""


class RunSoFar(NamedTuple):
    """The initial state of each process, and the steps from there."""

    first: Sequence[ProcessState]
    deliveries: Sequence[ProcessDelivery[ProcessEvent]]


class Sequel(NamedTuple):
    """How some runs go on.

    Attributes:
        violated: the property that one of them violates, which can be ``no error``; empty for none.
        run: that run, from its initial state.
        doubt: why one may violate it all the same; empty if every way on was searched.
    """

    violated: str = ""
    run: ToldRun | None = None
    doubt: str = ""


class Continuations:
    """The ways in which runs of a protocol can go on, for one choice of faulty processes."""

    def __init__(self, setup: ProcessRunSetup, name: str, budget: Budget) -> None:
        """Prepare to look for violations of ``name``; the work is counted in ``budget``."""
        self._setup = setup
        self._name = name
        self._budget = budget
        self._system = GuardedSystem(setup.system)
        observer = GuardedObserver(setup.observer)
        self._property = setup.liveness[name].of(observer.decoded)
        coupling = None if setup.common is None else setup.common.coupling(self._system, observer)
        self._processes = processes_of(Tables(self._system, cycles=True), observer, coupling)
        has_waiting_events = coupling is not None and coupling.waits is not None
        self._graph_class = GraphWithWaitingEvents if has_waiting_events else PlainStateGraph

    def sequel(self, runs: Iterable[RunSoFar], allows: Allows, work: int) -> Sequel:
        """Search the ways on from the ends of ``runs``, for about so much ``work``."""
        with bounded_by(self._budget):
            paths = list(map(self._path_of, runs))
            every = {path[-1]: path for path in paths}
            if self._property.settles:
                return self._searched(every, allows, work)
            owing = {path[-1]: path for path in paths if self._owes_effect(path)}
            sequel = self._searched(owing, allows, work, owes_effect=True)
            if self._property.cause is None or sequel != Sequel():
                return sequel
            # An edit can put off the cause, too.
            if all(any(map(self._has_cause, path)) for path in paths):
                sequel = self._searched(every, allows, work // _LESS_FOR_LATER_CAUSES)
                return sequel._replace(doubt="")
            return self._searched(every, allows, work)

    def _path_of(self, run: RunSoFar) -> list[Vector]:
        """Return the states of a run, as far as it is within the bounds."""
        processes, first = self._processes, Strict(tuple(run.first))
        path = [
            next(
                vector
                for vector in processes.initial()
                if Strict(tuple(map(self._system.state, processes.states(vector)))) == first
            )
        ]
        for delivery in run.deliveries:
            # A search has no move for a step without an effect.
            moves = processes.moves(path[-1])
            path += [it.target for it in moves if Strict(self._step(it)) == Strict(delivery)][:1]
        return path

    def _step(self, move: Move) -> ProcessDelivery[ProcessEvent]:
        process, event = self._processes.delivery(move.process_index, move.event)
        return ProcessDelivery(process, self._system.event(event))

    def _has_cause(self, vector: Vector) -> bool:
        cause = self._property.cause
        return cause is not None and cause(self._processes.seen(vector))

    def _has_effect(self, vector: Vector) -> bool:
        return self._property.effect(self._processes.seen(vector))

    def _has_error(self, vector: Vector) -> bool:
        return NO_ERROR in self._processes.broken(vector).always

    def _owes_effect(self, path: Sequence[Vector]) -> bool:
        pending = PendingProperties({self._name: self._property}, self._processes.seen(path[0]))
        for vector in path[1:]:
            pending.see(self._processes.seen(vector))
        return bool(pending.names)

    def _moves(self, vector: Vector, allows: Allows) -> Iterator[Move]:
        for move in self._processes.moves(vector):
            step = self._step(move)
            if not (step.event.must_happen or allows(step)):
                continue
            if not (step.event.lie and self._has_error(move.target)):  # As in the stored steps.
                yield move

    def _searched(
        self,
        paths: Mapping[Vector, Sequence[Vector]],
        allows: Allows,
        work: int,
        *,
        owes_effect: bool = False,
    ) -> Sequel:
        """Search from the last state of each path; if they owe the effect, only up to that."""
        if not paths:
            return Sequel()
        ends = self._budget.work.done + work
        before: dict[Vector, Vector | None] = dict.fromkeys(paths)
        moves: dict[Vector, list[Move]] = {}
        states = list(paths)
        for vector in states:  # This list grows while the loop runs.
            if self._has_error(vector):
                path = [vector]
                while (earlier := before[path[0]]) is not None:
                    path.insert(0, earlier)
                return self._violation(NO_ERROR, paths[path[0]], Lasso(path, ()))
            # A condition that reads another attribute starts the search over, so it is asked early.
            self._has_cause(vector)
            if self._has_effect(vector) and owes_effect:
                moves[vector] = []
            elif self._budget.work.done <= ends:
                moves[vector] = list(self._moves(vector, allows))
                count_work(_WORK_OF_A_STATE + _WORK_OF_A_MOVE * len(moves[vector]))
                for move in moves[vector]:
                    if move.target not in before:
                        before[move.target] = vector
                        states.append(move.target)
        return self._examined(paths, states, moves, owes_effect=owes_effect)

    def _examined(
        self,
        paths: Mapping[Vector, Sequence[Vector]],
        states: Sequence[Vector],
        moves: Mapping[Vector, Sequence[Move]],
        *,
        owes_effect: bool,
    ) -> Sequel:
        """Look for a fair end or cycle; a state without ``moves`` was not searched."""
        graph = self._graph_class(
            [states[: len(paths)], states[len(paths) :]],
            self._processes,
            lambda event: self._system.event(event).happens_finitely,
            moves=lambda vector: moves.get(vector, ()),
            in_scope=lambda vector: vector in moves and self._processes.in_scope(vector),
        )
        if self._property.settles:
            result = graph.find_unsettled(self._has_effect)
        else:
            cause = None if owes_effect else self._has_cause
            result = graph.find_missing_effect(cause, self._has_effect)
        if result.violation is not None:
            return self._violation(self._name, paths[result.violation.path[0]], result.violation)
        if len(moves) < len(states):
            return Sequel(doubt=TOO_MANY_STATES)
        if result.beyond:
            return Sequel(doubt=LEAVES_BOUNDS)
        return Sequel(doubt=TIME_STANDS_STILL if result.is_locked else "")

    def _violation(self, name: str, beginning: Sequence[Vector], lasso: Lasso) -> Sequel:
        processes, path = self._processes, [*beginning, *lasso.path[1:]]
        found = ViolatingRun(
            name,
            tuple(processes.run(path)),
            tuple(processes.states(path[0])),
            tuple(processes.delivery(index, event) for index, event in lasso.cycle),
        )
        return Sequel(name, tell(self._setup, self._system.decoded(found), grouped=False)[0])

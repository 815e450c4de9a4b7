"""Search a custom protocol in plain Python first, then switch to compiled code.

Plain Python finishes most searches before the compiled functions could even be loaded.  It is also
faster on a small frontier, as in a long chain of messages: compiled code takes as long for a
frontier of one state as for a hundred.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping
from itertools import islice
from operator import ne
from typing import TYPE_CHECKING

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.cells import Coupling
from poqi_checker.engine.first_run import first_run, violates
from poqi_checker.engine.level_work import LevelWork
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.resume import SavedStates, UnfinishedSearch
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables, Vector
from poqi_checker.system import Alike, Exploration, Observer, ViolatingRun

if TYPE_CHECKING:
    from poqi_checker.engine.compiled.search import FastEngine
    from poqi_checker.engine.state_graph import StateGraph

_MOST_TO_RESUME, _STATES_A_LEVEL = 50_000, 100
"""The saved states, in all and per level, from which a search is resumed in compiled code."""


def _vectors(search: UnfinishedSearch, depth: int) -> list[Vector]:
    return [tuple(map(int, row)) for part in search.level(depth) for row in part]


def _values_in(states: list[Vector]) -> Iterator[tuple[int, int]]:
    for index, values in enumerate(zip(*states, strict=True)):
        for value in set(values):
            yield index, value


def _are_ready(*, has_cells: bool, for_liveness: bool) -> bool:
    # Lazy import: it is slow, and most searches finish without compiled code.
    from poqi_checker.engine.compiled.machine_code import are_ready

    return are_ready(has_cells=has_cells, for_liveness=for_liveness)


class FastSearch[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """A search of all interleavings that starts in plain Python and may switch to compiled code.

    Attributes:
        processes: decodes the numbers in a global state into the state of each process.
    """

    def __init__(
        self,
        tables: Tables[State, Event, Message, Shown],
        observer: Observer[Shown, Seen],
        *,
        for_liveness: bool = False,
        saved: SavedStates[State, Event, Message, Shown, Seen] | None = None,
        alike: Alike[Message] | None = None,
        coupling: Coupling[State, Event, Message, Shown, Seen] | None = None,
        compiles: bool = True,
        until: str | None = None,
    ) -> None:
        """Prepare a search.

        Args:
            tables: the transition tables of the processes.
            observer: the observer that checks the properties.
            for_liveness: whether :meth:`liveness_search` will be called after the search.
            saved: the checkpoint to resume from and to save to; None for no checkpoints.
            alike: the processes that may be interchangeable, such as voters; None to search without
                symmetry reduction.
            coupling: the cells between the processes; None if there are none.
            compiles: False to stay in plain Python.
            until: a name that the observer reports; the search does not go on from the states with
                it, and stays in plain Python.
        """
        self._has_waiting_events = coupling is not None and coupling.waits is not None
        # The compiled search for cycles knows only weak fairness.
        compiles = compiles and not (for_liveness and self._has_waiting_events)
        self._saved, self._alike, self._compiles = saved, alike, compiles
        self._for_liveness, self._has_cells = for_liveness, coupling is not None
        self._network = Interleavings(tables, observer, coupling, until)
        self.processes, self._until = self._network.processes, until
        self._plain = Search(self._network)
        self._was_beyond = False
        self._sent = self._read = 0
        """The messages that were sent in the first states, and the number of these states."""
        self._work: LevelWork[State, Event, Message, Shown, Seen] | None = None
        self._chosen: dict[str, ViolatingRun[Event]] = {}
        """The counterexamples that were found in plain Python."""
        self._compiled: FastEngine[State, Event, Message, Shown, Seen] | None = None

    @property
    def is_compiled(self) -> bool:
        """True if the search had so many states that compiled functions took over."""
        return self._compiled is not None

    def explore(
        self,
        budget: Budget,
        limits: Mapping[str, int],
        on_violation: Callable[[ViolatingRun[Event]], object] = lambda found: None,
    ) -> Exploration[Event]:
        """Explore all interleavings, or go on after the end of a turn (:meth:`.Search.explore`)."""
        saved = self._saved if self._work is None else None
        if self._work is None:
            self._work = LevelWork(self.processes, budget, for_liveness=self._for_liveness)
        with self._work.counting(budget):
            if self._compiled is not None:
                found = self._compiled.go_on(budget, limits, on_violation, self._work)
            else:
                loaded = (
                    None if saved is None else saved.load(self.processes, compiles=self._compiles)
                )
                found = self._explored(loaded, budget, limits, on_violation, self._work)
        return found._replace(counterexamples={**self._chosen, **found.counterexamples})

    @property
    def is_large(self) -> bool:
        """True if the search had enough states for compiled code, whether or not that was used."""
        return self._work is not None and self._work.is_large

    def _explored(
        self,
        unfinished: UnfinishedSearch | None,
        budget: Budget,
        limits: Mapping[str, int],
        on_violation: Callable[[ViolatingRun[Event]], object],
        work: LevelWork[State, Event, Message, Shown, Seen],
    ) -> Exploration[Event]:
        saved, plain, chosen = self._saved, self._plain, self._chosen
        if unfinished is not None:
            states = sum(unfinished.sizes)
            is_large = states >= max(_MOST_TO_RESUME, _STATES_A_LEVEL * len(unfinished.sizes))
            if unfinished.images or (self._compiles and is_large):
                work.begin_large()
                return self._go_on(unfinished, budget, limits, on_violation, work)
            levels = [_vectors(unfinished, depth) for depth in range(len(unfinished.sizes))]
            plain.resume(levels, unfinished.transitions)
            self._was_beyond = unfinished.beyond

        def is_worth_compiling(waiting: int) -> bool:
            if self._until is not None:
                return False
            if saved is not None and saved.is_due():
                saved.save(self.processes, self._unfinished())
            frontier = self._plain.levels[-1]
            if not work.allows(len(self._plain.levels) - 1, len(frontier), _values_in(frontier)):
                raise ExhaustedError
            return (
                self._compiles
                and work.is_large
                and _are_ready(has_cells=self._has_cells, for_liveness=self._for_liveness)
            )

        def report(run: ViolatingRun[Event]) -> None:
            chosen[run.property_name] = self._first_run(run) if work.is_large else run
            on_violation(chosen[run.property_name])

        found = plain.explore(budget, limits, is_worth_compiling, report)
        found = found._replace(counterexamples=chosen)
        if found.complete or budget.exhausted is not None:
            if saved is not None and plain.levels and not budget.is_paused:
                saved.save(self.processes, self._unfinished())
            return found._replace(beyond=found.beyond or self._was_beyond)
        unfinished = self._unfinished()
        del self._plain, plain
        known = {name: len(run.deliveries) for name, run in found.counterexamples.items()}
        return self._go_on(unfinished, budget, {**limits, **known}, on_violation, work)

    def _first_run(self, found: ViolatingRun[Event]) -> ViolatingRun[Event]:
        """Return the counterexample that compiled code would have found instead of ``found``."""
        processes, levels = self.processes, self._plain.levels
        name, depth, count = found.property_name, len(found.deliveries), len(processes.automata)

        def predecessors(state: Vector, level: int) -> Iterator[Vector]:
            locals_ = state[:count]
            near = (
                before
                for before in levels[level]
                if sum(map(ne, before, locals_, strict=False)) <= 1
            )
            return (it for it in near if processes.step_between(it, state) is not None)

        with bounded_by(None):
            last = levels[depth] if depth < len(levels) else []
            ends = [state for state in last if violates(processes, name, state)]
            return first_run(processes, name, ends, depth, predecessors) if ends else found

    def _unfinished(self) -> UnfinishedSearch:
        """Return the finished levels of the search in plain Python."""
        plain, levels = self._plain, self._plain.levels
        sizes, beyond = [len(level) for level in levels], plain.space.beyond or self._was_beyond
        return UnfinishedSearch(sizes, lambda depth: [levels[depth]], plain.followed, beyond, {})

    def _go_on(
        self,
        unfinished: UnfinishedSearch,
        budget: Budget,
        limits: Mapping[str, int],
        on_violation: Callable[[ViolatingRun[Event]], object],
        work: LevelWork[State, Event, Message, Shown, Seen],
    ) -> Exploration[Event]:
        """Continue the search ``unfinished`` in compiled functions."""
        from poqi_checker.engine.compiled.search import FastEngine

        processes = self.processes
        self._compiled = FastEngine(
            processes.tables, processes.observer, processes, self._saved, self._alike
        )
        return self._compiled.explore(budget, limits, on_violation, unfinished, work)

    def sent(self) -> int:
        """Return the bit mask of all messages that were sent in some state of the search."""
        if self._compiled is None:
            states = self._plain.costs
            self._sent |= self.processes.sent_in_any(
                islice(reversed(states), len(states) - self._read)
            )
            self._read = len(states)
            return self._sent
        return self._compiled.sent | self.processes.sent_in_any(())

    def liveness_search(
        self, occurs_finitely: Callable[[Event], bool], budget: Budget
    ) -> StateGraph[State, Event, Message, Shown, Seen]:
        """Return the graph of the states that this search has found.

        Call this only after the search has explored all states.  ``occurs_finitely`` tells whether
        an event can happen only finitely often, like a crash.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        if self._compiled is not None:
            return self._compiled.graph(occurs_finitely, budget)
        # Lazy import: NumPy is slow to load, and most searches do not need it.
        from poqi_checker.engine.state_graph import PlainStateGraph
        from poqi_custom.engine.waiting_events import GraphWithWaitingEvents

        graph = GraphWithWaitingEvents if self._has_waiting_events else PlainStateGraph
        return graph(self._plain.levels, self.processes, occurs_finitely, self._network.is_last)

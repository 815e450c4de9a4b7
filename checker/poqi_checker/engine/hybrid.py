"""Search a custom protocol in plain Python first, then switch to compiled code.

Plain Python finishes most searches before the compiled functions could even be loaded.  It is also
faster on a small frontier, as in a long chain of messages: compiled code takes as long for a
frontier of one state as for a hundred.
"""

import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Generic

from poqi_checker.budget import Budget
from poqi_checker.engine.cells import Coupling
from poqi_checker.engine.interleavings import Interleavings
from poqi_checker.engine.resume import SavedStates, UnfinishedSearch
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables, Vector
from poqi_checker.system import (
    Alike,
    Event,
    Exploration,
    Message,
    Observer,
    Seen,
    Shown,
    State,
    ViolatingRun,
)

if TYPE_CHECKING:
    from poqi_checker.engine.compiled.search import FastEngine
    from poqi_checker.engine.state_graph import StateGraph

_FEWEST_STATES = 100
"""The minimum number of frontier states for which compiled code is faster than plain Python."""
_SECONDS_IN_PYTHON = 0.07
"""Seconds of search in plain Python before compiled functions may take over."""
_SECONDS_A_STATE = 3e-5
"""Roughly how long plain Python takes to expand a state; the next level counts as time spent."""
_SECONDS_BEFORE_LIVENESS = 0.4
"""The earliest time, in seconds, at which a search for liveness switches to compiled code.

Such a search stays in plain Python longer than others (``_SECONDS_IN_PYTHON``), because the
compiled liveness check takes extra time to load.
"""
_MOST_TO_RESUME = 50_000
"""The number of saved states from which a search is resumed in compiled code at once."""


def _vectors(search: UnfinishedSearch, depth: int) -> list[Vector]:
    return [tuple(map(int, row)) for part in search.level(depth) for row in part]


def _are_ready(*, has_cells: bool, for_liveness: bool) -> bool:
    # Lazy import: it is slow, and most searches finish without compiled code.
    from poqi_checker.engine.compiled.machine_code import are_ready

    return are_ready(has_cells=has_cells, for_liveness=for_liveness)


class FastSearch(Generic[State, Event, Message, Shown, Seen]):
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
        """
        self._saved, self._alike, self._compiles = saved, alike, compiles
        self._for_liveness, self._has_cells = for_liveness, coupling is not None
        network = Interleavings(tables, observer, coupling)
        self.processes = network.processes
        self._plain = Search(network)
        self._was_beyond = False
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
        """Explore all interleavings; the arguments are those of :meth:`.Search.explore`."""
        saved, plain = self._saved, self._plain
        unfinished = None if saved is None else saved.load(self.processes, compiles=self._compiles)
        if unfinished is not None:
            states = sum(unfinished.sizes)
            is_large = states >= max(_MOST_TO_RESUME, _FEWEST_STATES * len(unfinished.sizes))
            if unfinished.images or (self._compiles and is_large):
                return self._go_on(unfinished, budget, limits, on_violation)
            levels = [_vectors(unfinished, depth) for depth in range(len(unfinished.sizes))]
            plain.resume(levels, unfinished.transitions)
            self._was_beyond = unfinished.beyond
        seconds = _SECONDS_BEFORE_LIVENESS if self._for_liveness else _SECONDS_IN_PYTHON
        switches = time.thread_time() + seconds

        def is_worth_compiling(waiting: int) -> bool:
            if saved is not None and saved.is_due():
                saved.save(self.processes, self._unfinished())
            return (
                self._compiles
                and waiting >= _FEWEST_STATES
                and time.thread_time() + waiting * _SECONDS_A_STATE >= switches
                and _are_ready(has_cells=self._has_cells, for_liveness=self._for_liveness)
            )

        found = plain.explore(budget, limits, is_worth_compiling, on_violation)
        if found.complete or budget.exhausted is not None:
            if saved is not None and plain.levels:
                saved.save(self.processes, self._unfinished())
            return found._replace(beyond=found.beyond or self._was_beyond)
        unfinished = self._unfinished()
        del self._plain, plain
        known = {name: len(run.deliveries) for name, run in found.counterexamples.items()}
        rest = self._go_on(unfinished, budget, {**limits, **known}, on_violation)
        return rest._replace(counterexamples={**found.counterexamples, **rest.counterexamples})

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
    ) -> Exploration[Event]:
        """Continue the search ``unfinished`` in compiled functions."""
        from poqi_checker.engine.compiled.search import FastEngine

        processes = self.processes
        self._compiled = FastEngine(
            processes.tables, processes.observer, processes, self._saved, self._alike
        )
        return self._compiled.explore(budget, limits, on_violation, unfinished)

    def sent(self) -> int:
        """Return the bit mask of all messages that were sent in some state of the search."""
        if self._compiled is None:
            return self.processes.sent_in_any(self._plain.costs)
        return self._compiled.sent | self.processes.sent_in_any(())

    def liveness_search(
        self, occurs_finitely: Callable[[Event], bool], budget: Budget
    ) -> "StateGraph[State, Event, Message, Shown, Seen]":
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

        return PlainStateGraph(self._plain.levels, self.processes, occurs_finitely)

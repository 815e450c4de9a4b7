"""Count the work of a breadth-first search alike in plain Python and in compiled code.

The engines call the protocol in different orders, and compiled code runs in several threads.  They
agree in the states of each level.  So once a search is large enough for compiled code, its work is
estimated from these states, and its turn can end only between two levels.  Which engine runs then
decides only how long the answer takes.
"""

import math
from collections.abc import Hashable, Iterable, Iterator
from contextlib import contextmanager

from poqi_checker.budget import Budget
from poqi_checker.engine.transition_table import Processes

_FEWEST_STATES = 100
"""The minimum number of frontier states for which compiled code is faster than plain Python."""
_STATES_IN_PYTHON, _STATES_BEFORE_LIVENESS = 2_500, 14_000
"""The states that a search expands in plain Python; the compiled liveness check is slow to load."""
_CALLS_A_STATE = 120
"""The work for each state above which compiled code gains little, as it cannot speed up calls."""
_LATER_CALLS = 1.5
"""The work for a new state of a process, relative to the first ones, which meet fewer messages."""
_WORK_OF_A_STATE = (50_000, 15), (500_000, 3), (math.inf, 1)
"""Up to so many states: the work for each.  It falls from plain Python's to compiled code's."""
_MOST_IN_PYTHON = 5_000_000
"""The states from which only the stored ones count, which symmetry makes far fewer."""


class LevelWork[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """The account of the work of one search.

    Attributes:
        is_large: whether the work is counted by levels, so that compiled code may take over.
    """

    def __init__(
        self,
        processes: Processes[State, Event, Message, Shown, Seen],
        budget: Budget,
        *,
        for_liveness: bool,
    ) -> None:
        self._automata, self._budget = processes.automata, budget
        self._least = _STATES_BEFORE_LIVENESS if for_liveness else _STATES_IN_PYTHON
        self.is_large = False
        self._depth = -1
        self._states = 0
        self._reached = set[tuple[int, int]]()
        """``(process index, number of its state)`` for all that occur in the levels so far."""
        self._began = self._own = 0
        """The :attr:`.Work.done` at which the search would have begun, and its work at a pause."""
        self._work_a_process_state = 0

    @contextmanager
    def counting(self, budget: Budget) -> Iterator[None]:
        """Count the work of the block, which begins or continues the search, in ``budget``."""
        self._budget, self._began = budget, budget.work.done - self._own
        budget.counts_work = not self.is_large
        try:
            yield
        finally:
            self._own, budget.counts_work = budget.work.done - self._began, True

    def begin_large(self) -> None:
        """Count by levels from now on."""
        self.is_large = True
        self._budget.counts_work = False

    def allows(
        self, depth: int, size: int, locals_: Iterable[tuple[int, int]], stored: float = 1.0
    ) -> bool:
        """Count a level before it is expanded, and return whether the search may go on.

        Args:
            depth: the distance of the level from the initial states.
            size: the number of its states.
            locals_: ``(index of a field, value)`` for the values in these states.
            stored: the fraction of the states that symmetry reduction leaves.
        """
        if depth <= self._depth:
            return True
        self._depth = depth
        self._states += size
        known = len(self._reached)
        self._reached.update(
            (index, self._automata[index].locals.values[local].state)
            for index, local in locals_
            if index < len(self._automata)
        )
        if not self.is_large:
            self._begin_large_if_due(size, known)
        if not self.is_large:
            return True
        states = size if self._states < _MOST_IN_PYTHON else int(size * stored)
        calls = (len(self._reached) - known) * self._work_a_process_state
        each = next(work for most, work in _WORK_OF_A_STATE if self._states <= most)
        self._budget.work.done += states * each + calls
        return self._budget.keeps_turn()

    def _begin_large_if_due(self, size: int, process_states: int) -> None:
        own = self._budget.work.done - self._began
        if size >= _FEWEST_STATES and self._states >= self._least:
            if own <= _CALLS_A_STATE * self._states:
                self._work_a_process_state = int(_LATER_CALLS * own / max(process_states, 1))
                self.begin_large()

"""How the exhaustive search, the directed search and the search for shorter runs share the effort.

Effort is counted work (:mod:`poqi_checker.budget`), added up in the order of the instances.  So the
answer depends neither on the speed of the machine nor on the number of worker processes.  Only a
limit in seconds that the user has set reads the clock.
"""

import time
from collections.abc import Callable, Collection, Sequence
from math import inf

from poqi_checker.budget import Budget, Limits
from poqi_checker.poqi_protocol.planner.directed import DirectedSearch
from poqi_checker.question import Question
from poqi_core.properties import Property

_BEGINS = 3_000_000
"""The work for which the exhaustive search runs alone, before the directed search begins."""
_EQUAL_SHARE = 30_000_000
"""The directed search gets as much work as the exhaustive one up to here, and then a tenth."""
_MOST_UNATTENDED = 10_000_000
"""The work after which a worker gives an instance back, so that the directed search gets turns."""


class Effort:
    """The work of one pass over the instances, and who may go on.

    Attributes:
        work: the work of the exhaustive searches whose results have been taken.
        directed: the directed search; it has nothing to look for if the question gets none.
    """

    def __init__(self, question: Question, limits: Limits, directed: Sequence[Property]) -> None:
        """Begin a pass, in which the directed search looks for violations of ``directed``."""
        takes_first = limits.shortest_work == 0
        is_limited = question.engine == "auto" or takes_first
        # The exhaustive search begins alone only because its counterexamples are the shortest.
        self._begins = 0 if takes_first else _BEGINS
        self._most_work = inf
        self._most_seconds = inf
        if is_limited and limits.shortest_work is not None:
            self._most_work = limits.shortest_work
        if is_limited and limits.shortest is not None:
            self._most_seconds = limits.shortest
        # Without a limit the exhaustive search goes on for a shortest run, whatever is found.
        if min(self._most_work, self._most_seconds) == inf:
            directed = ()
        self.work = 0
        self.directed = DirectedSearch(question, directed)
        self._enough_at: dict[str, tuple[float, float]] = {}
        """Violated property -> the work and the time at which shorter runs are not sought."""

    def note_violation(self, name: str) -> None:
        """Begin the turn to look for a shorter counterexample to ``name``, unless it has begun."""
        ends = self.work + self._most_work, time.monotonic() + self._most_seconds
        self._enough_at.setdefault(name, ends)
        self.directed.forget(name)

    def stop_shortening(self, name: str) -> None:
        """Look for no shorter counterexample to ``name``."""
        self._enough_at[name] = -inf, -inf

    def has_enough(self, name: str) -> bool:
        """Return whether ``name`` is violated, and the turn to look for a shorter run is over."""
        work, deadline = self._enough_at.get(name, (inf, inf))
        return self.work >= work or time.monotonic() >= deadline

    def may_have_enough(self, names: Collection[str], work: int) -> bool:
        """Return whether that much more ``work`` is sure to end the turn of one of ``names``."""
        return work >= self._most_work and any(name in self._enough_at for name in names)

    @property
    def wants_turns(self) -> bool:
        """True while a long search has to pause for the directed search."""
        return self.directed.is_looking and self.work < self._begins + _EQUAL_SHARE

    def give_directed_its_turn(self, budget: Callable[[], Budget], work: int) -> None:
        """Resume the directed search; ``work`` is that of the instance that is being searched."""
        passed = self.work + work - self._begins
        self.directed.go_on(min(passed, _EQUAL_SHARE + passed // 10), budget)

    def ends_search(self, names: Collection[str], work: int, *, is_attended: bool) -> bool:
        """Return whether the search of an instance for the properties ``names`` must end.

        The result does not depend on :attr:`work`, which a worker process does not know.

        Args:
            names: the properties of the search.
            work: the work in this instance so far.
            is_attended: True if the directed search gets turns during this search.
        """
        if not all(name in self._enough_at for name in names):
            return not is_attended and self.wants_turns and work >= _MOST_UNATTENDED
        deadline = max(self._enough_at[name][1] for name in names)
        return work >= self._most_work or time.monotonic() >= deadline

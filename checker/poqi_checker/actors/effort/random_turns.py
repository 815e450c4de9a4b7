"""Give random runs their turns before, between and during the searches of a check."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

from poqi_checker.actors.fuzzing.series import RandomFind
from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget

_FIRST_TURN, _FIRST_TURN_WITH_LIARS = 10_000, 100_000
"""The work of random runs before any search.  Only with liars can they find what it cannot."""
_SHORT_SEARCH, _SHORT_SEARCH_WITH_LIARS = (4_000_000, 0.05), (2_000_000, 0.2)
"""The other work that counts as a short search, and the small share that random runs get of it.

Without liars most of that work is compiled, and takes far less time than it counts.
"""
_LONG_SEARCH = (3_000_000, 2.0), (16_000_000, 1.0)
"""For one further stretch after another: its length, and what random runs get of it."""
_LAST_SHARE = 0.15
_GRACE = 300_000
"""The work for which a find is held back, since a small search finds a shortest run meanwhile."""


def _due(others: int, shares: Iterable[tuple[int, float]]) -> float:
    """Return the work that is due to random runs when the others have done so much."""
    due = 0.0
    for length, share in shares:
        due += share * min(others, length)
        others = max(0, others - length)
    return due + _LAST_SHARE * others


class RandomTurns:
    """The turns of random runs.

    Attributes:
        work: the work that the runs have done.
        has_counterexample: whether the budget has a run of theirs, which need not be a shortest.
    """

    def __init__(
        self,
        pieces: Iterable[RandomFind | None],
        budget: Budget,
        properties: Sequence[str],
        *,
        has_liars: bool,
    ) -> None:
        """Prepare the turns.

        Each item of ``pieces`` comes after a small piece of work, which counts itself
        (:func:`.count_work`).
        """
        self._pieces, self._budget, self._properties = iter(pieces), budget, properties
        self._first_turn = _FIRST_TURN_WITH_LIARS if has_liars else _FIRST_TURN
        self._shares = _SHORT_SEARCH_WITH_LIARS if has_liars else _SHORT_SEARCH, *_LONG_SEARCH
        self._began = budget.work.done
        self.work = 0
        self.has_counterexample = False
        self._held: RandomFind | None = None
        self._held_until = 0

    def take_first_turn(self) -> None:
        """Make the runs that come before any search.

        If they reach a limit, the search notices that by itself, and can say what it has seen.
        """
        exhausted = self._budget.exhausted
        self.take_turn()
        self._budget.exhausted = exhausted

    def take_turn(self) -> None:
        """Make the random runs that are due."""
        budget = self._budget
        if budget.work.done >= self._held_until:
            self._store_held()
        if not self._is_due():
            return
        beside, began = budget.beside(), budget.work.done - self.work
        activity, budget.work.activity = budget.work.activity, "random runs"
        with suppress(ExhaustedError), bounded_by(beside):
            for find in self._pieces:
                self._held = find
                check_budget()
                self.work = budget.work.done - began
                if not self._is_due():
                    break
        self.work = budget.work.done - began
        budget.work.activity = activity
        self._held_until = budget.work.done + _GRACE
        budget.exhausted = budget.exhausted or beside.exhausted

    def finish(self) -> None:
        """Make the runs that are still due, and store all finds; call this before any verdict."""
        self.take_turn()
        while self._held is not None:
            self._store_held()
            self.take_turn()

    def _is_due(self) -> bool:
        budget = self._budget
        if self._held or budget.exhausted or budget.has_violated(self._properties):
            return False
        others = budget.work.done - self._began - self.work
        return self.work < self._first_turn + _due(others, self._shares)

    def _store_held(self) -> None:
        if self._held is not None:
            (name, run), self._held = self._held, None
            self._budget.store_violation(name, run)
            self.has_counterexample |= self._budget.violated[name] is run

"""Random runs as a method of a check, drawn in this process or by a worker."""

from contextlib import suppress
from typing import TYPE_CHECKING

from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget
from poqi_custom.effort.method import GaveUp, Outcome, Paused, RacingMethod, Violated
from poqi_custom.fuzzing.series import CheckRuns

if TYPE_CHECKING:
    from poqi_custom.effort.random_worker import RandomWorker


class RandomTurns(RacingMethod):
    """The random runs of a check; their counterexamples need not be shortest ones."""

    def __init__(self, series: CheckRuns, budget: Budget) -> None:
        super().__init__()
        self._series, self._runs, self._budget = series, series.draw(budget.shares), budget
        self._worker: RandomWorker | None = None
        self._may_fork, self._own_memory = budget.threads > 1, budget.memory

    def advance(self, ends: float) -> Outcome:
        """Make the next runs, until one violates a property or none brings anything new."""
        budget = self._budget
        budget.work.activity = "random runs"
        if self._may_fork and self.work > budget.shares.random_first_with_liars:
            self._fork()
        with suppress(ExhaustedError), bounded_by(budget):
            for run in self._runs:
                self._series.last = run
                for name, found in run.finds:
                    budget.store_violation(name, found)
                if any(budget.violated[name] is found for name, found in run.finds):
                    return Violated()
                if budget.work.done > ends:
                    return Paused()
                check_budget()
        return GaveUp()

    def _fork(self) -> None:
        # Lazy import: multiprocessing is slow to load, and short checks do not need it.
        from poqi_custom.effort.random_worker import RandomWorker

        self._may_fork = False
        if RandomWorker.fits(self._budget):
            with suppress(OSError):
                self._worker = worker = RandomWorker(self._runs)
                self._runs = worker.runs(self._budget)
                self._budget.memory = lambda: self._own_memory() + worker.kibibytes

    def close(self) -> None:
        """Stop the worker, if there is one."""
        if self._worker is not None:
            self._worker.stop()
            self._budget.memory = self._own_memory

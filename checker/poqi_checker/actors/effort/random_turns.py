"""Give random runs their turns before, between and during the other methods of a check."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from poqi_checker.actors.effort.accounts import Accounts
from poqi_checker.actors.fuzzing.series import CheckRuns, RandomFind
from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget

if TYPE_CHECKING:
    from poqi_checker.actors.effort.random_worker import RandomWorker


class RandomTurns:
    """The turns of random runs.

    Attributes:
        has_counterexample: whether the budget has a run of theirs, which need not be a shortest.
    """

    def __init__(
        self, series: CheckRuns, accounts: Accounts, budget: Budget, properties: Sequence[str]
    ) -> None:
        self._series, self._runs, self._properties = series, series.draw(budget.shares), properties
        self._accounts, self._budget, shares = accounts, budget, budget.shares
        self._first = shares.random_first_with_liars if accounts.has_liars else shares.random_first
        self._matched = 0.0
        """The work of the other methods for which the runs have had their share."""
        accounts.random.is_open = shares.random_runs > 0
        self.has_counterexample = False
        self._held: list[RandomFind] = []
        self._held_until = 0
        self._worker: RandomWorker | None = None
        self._may_fork = budget.threads > 1
        self._waiting = budget.beside()
        """The limits while a run of the worker is awaited."""

    @contextmanager
    def with_worker(self) -> Iterator[None]:
        """Count the memory of a worker that starts in the block, and stop it afterwards."""
        budget, own = self._budget, self._budget.memory
        budget.memory = lambda: own() + (0 if self._worker is None else self._worker.kibibytes)
        try:
            yield
        finally:
            budget.memory = own
            if self._worker is not None:
                self._worker.stop()

    def take_first_turn(self) -> None:
        """Make the runs that come before any search.

        If they reach a limit, the search notices that by itself, and can say what it has seen.
        """
        exhausted = self._budget.exhausted
        self.take_turn()
        self._budget.exhausted = exhausted

    def take_turn(self, *, to_the_end: bool = False) -> None:
        """Make the random runs that are due, or all that bring something new."""
        budget, accounts = self._budget, self._accounts
        accounts.book()
        if self._held and budget.work.done >= self._held_until:
            self._store_held()
        if not self._is_due(to_the_end=to_the_end):
            return
        beside = budget.beside()
        with accounts.turn_of(accounts.random), suppress(ExhaustedError), bounded_by(beside):
            budget.work.activity = "random runs"
            while self._is_due(to_the_end=to_the_end):
                self._take_run()
                check_budget()
                accounts.book()
                if to_the_end and not budget.keeps_turn():
                    break
        budget.exhausted = budget.exhausted or beside.exhausted or self._waiting.exhausted

    def finish(self, *, to_the_end: bool = False) -> None:
        """Make the runs that are still due, and store all finds; call this before any verdict."""
        self.take_turn(to_the_end=to_the_end)
        while self._held:
            self._store_held()
            self.take_turn(to_the_end=to_the_end)

    def _is_due(self, *, to_the_end: bool) -> bool:
        budget, accounts = self._budget, self._accounts
        if self._held or budget.exhausted or budget.has_violated(self._properties):
            return False
        is_behind = accounts.random.work < self._first or self._matched < accounts.beside_random
        return accounts.random.is_open and (to_the_end or is_behind)

    def _take_run(self) -> None:
        budget, accounts, shares = self._budget, self._accounts, self._budget.shares
        if self._may_fork and accounts.random.work >= shares.worker_after:
            self._fork()
        run = next(self._runs, None)
        if run is None:
            accounts.random.is_open = False
            return
        self._series.last = run
        if accounts.random.work >= self._first:
            self._matched += run.work / accounts.random_share(self._matched)
        if run.finds:
            accounts.random.note_progress()
            is_short = accounts.beside_random < shares.short_search
            self._held = list(run.finds)
            self._held_until = budget.work.done + (shares.random_grace if is_short else 0)
            if not is_short:
                self._store_held()

    def _fork(self) -> None:
        # Lazy import: multiprocessing is slow to load, and short checks do not need it.
        from poqi_checker.actors.effort.random_worker import RandomWorker

        self._may_fork = False
        if RandomWorker.fits(self._budget):
            with suppress(OSError):
                self._worker, self._waiting = RandomWorker(self._runs), self._budget.beside()
                self._runs = self._worker.runs(self._waiting)

    def _store_held(self) -> None:
        held, self._held = self._held, []
        for name, run in held:
            self._budget.store_violation(name, run)
            self.has_counterexample |= self._budget.violated[name] is run

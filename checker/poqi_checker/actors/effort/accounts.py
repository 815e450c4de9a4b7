"""Book the work of a check to its methods, and derive their present shares (:class:`.Shares`)."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from poqi_checker.budget import Budget


@dataclass
class Account:
    """The work and the progress of one method.

    Attributes:
        patience: the work that it may do without any progress before it has stalled.
        progress_at: its work at the time of its last progress; 0 if it has made none.
        is_open: whether it has begun, and has not ended.
    """

    patience: int
    work: int = 0
    progress_at: int = 0
    is_open: bool = False

    def note_progress(self) -> None:
        """Note that the method has just made progress."""
        self.progress_at = self.work

    @property
    def has_stalled(self) -> bool:
        """Whether the method has worked for long without progress."""
        return self.work > self.patience + 4 * self.progress_at

    @property
    def is_advancing(self) -> bool:
        """Whether the method is at work, has made progress, and has not stalled since."""
        return self.is_open and self.progress_at > 0 and not self.has_stalled


class Accounts:
    """The accounts of all methods; work is booked to the one whose turn it is."""

    def __init__(self, budget: Budget, *, has_liars: bool) -> None:
        self._work, self._shares, self.has_liars = budget.work, budget.shares, has_liars
        self.searches = Account(self._shares.search_patience, is_open=True)
        self.proof = Account(self._shares.proof_patience)
        self.goals = Account(self._shares.goal_patience)
        self.random = Account(self._shares.random_patience)
        self._current, self._booked = self.searches, self._work.done

    def book(self) -> None:
        """Bring the accounts up to date."""
        self._current.work += self._work.done - self._booked
        self._booked = self._work.done

    @contextmanager
    def turn_of(self, account: Account) -> Iterator[None]:
        """Book the work in the block to ``account``, and then restore the progress line."""
        self.book()
        before, self._current, activity = self._current, account, self._work.activity
        try:
            yield
        finally:
            self.book()
            self._current, self._work.activity = before, activity

    @property
    def beside_random(self) -> int:
        """The work of all methods but the random runs."""
        return self.searches.work + self.proof.work + self.goals.work

    def _kept(self, account: Account) -> float:
        return self._shares.stalled if account.has_stalled else 1

    def proof_share(self, *, has_logs: bool) -> float:
        """Return what the proof now gets for each unit of the searches."""
        shares = self._shares
        if self.has_liars:
            # A proof that has settled nothing does not hold up searches that make progress.
            is_behind = self.searches.is_advancing and not self.proof.progress_at
            kept = shares.stalled if is_behind else self._kept(self.proof)
            return shares.proof * kept / self._kept(self.searches)
        # Without liars there is often only one choice, so neither method can show progress.
        return shares.proof * shares.proof_without_liars * (10 if has_logs else 1)

    def goal_share(self) -> float:
        """Return what the searches up to a goal now get for each unit of the other searches."""
        return self._shares.goals * self._kept(self.goals)

    def random_share(self, others: float) -> float:
        """Return what random runs get for the unit of other work that has the number ``others``."""
        shares = self._shares
        share = shares.random_runs * self._kept(self.random)
        if not self.has_liars and others < shares.short_search:
            return share * shares.random_beside_short
        if self.searches.is_advancing or self.proof.is_advancing:
            return share * shares.random_beside_progress
        if not self.has_liars and others < 2 * shares.short_search:
            return share * shares.random_after_short
        have_stalled = all(it.has_stalled or not it.is_open for it in (self.searches, self.proof))
        return share * (shares.random_beside_stalled if self.has_liars and have_stalled else 1)

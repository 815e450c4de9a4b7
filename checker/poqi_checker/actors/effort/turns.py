"""Run the methods of a check by turns, until one has the answer.

The searches (:mod:`.sweep`) set the pace.  Every few milliseconds they wait, and the random runs,
the proof and the searches up to a goal do the work that is due to them (:class:`.Shares`).  All
turns are measured in counted work, so the answer does not depend on a clock.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from typing import Generic

from poqi_checker.actors.effort.accounts import Accounts
from poqi_checker.actors.effort.goal_turns import GoalTurns
from poqi_checker.actors.effort.proof_turns import ProofTurns
from poqi_checker.actors.effort.random_turns import RandomTurns
from poqi_checker.actors.effort.sweep import Sweep
from poqi_checker.actors.fuzzing.series import CheckRuns
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.runs.result import Findings
from poqi_checker.budget import Budget, Resource

ONLY_WHOLE = (
    "the verdicts are for liars that repeat whole messages, as the search with replaced parts "
    'did not end; with lies="assembled" it goes on, and poqi simulate tries such lies at random'
)
"""Note on verdicts for which the lies had to be limited."""


class CheckTurns(Generic[Kind]):
    """All methods of one check, and the order in which they work.

    Attributes:
        accounts: the work and the progress of each method.
    """

    def __init__(
        self,
        sweep: Sweep[Kind],
        with_whole: Callable[[], Sweep[Kind]] | None,
        random_runs: CheckRuns,
        budget: Budget,
    ) -> None:
        """Prepare a check.

        ``with_whole`` makes the same searches for liars that only repeat whole messages.  They give
        the verdicts if those of ``sweep`` take far longer; :data:`ONLY_WHOLE` then says so.
        """
        self._sweep, self._with_whole, self._budget = sweep, with_whole, budget
        self._whole: Sweep[Kind] | None = None
        self.accounts = accounts = Accounts(budget, has_liars=sweep.has_liars)
        self._random = RandomTurns(random_runs, accounts, budget, sweep.choices[0].properties)
        self._proof = ProofTurns(sweep, self._random, accounts, budget)
        self._goals = GoalTurns(sweep, accounts, budget)
        self._ends: float = math.inf
        """The work of the searches at which they end, once every property is decided."""

    def findings(self) -> Findings:
        """Check all runs for each choice of faulty processes, and return the merged verdicts."""
        budget, random, proof = self._budget, self._random, self._proof
        with random.with_worker():
            random.take_first_turn()
            if budget.shares.searches:
                searched = self._search()
            else:
                searched = self._sweep
                proof.take_turn()
            random.finish(to_the_end=not (budget.shares.searches or proof.is_found))
        if budget.exhausted is None:
            self._sweep.forget_searches()
        if proof.is_found and budget.exhausted is None:
            return proof.findings()
        found, doubts = searched.findings(), self._sweep.doubts()
        if searched is not self._sweep:
            return replace(found, notes=(ONLY_WHOLE, *doubts, *found.notes))
        found = self._goals.added_to(proof.counted_in(found))
        if budget.exhausted in (None, Resource.VIOLATION, Resource.PROPERTIES, Resource.TURN):
            return found
        return replace(found, notes=tuple(dict.fromkeys((*found.notes, *doubts))))

    def take_turns(self, *, has_lies: bool) -> bool:
        """Let the other methods do what is due, and return whether the search should stop."""
        self._random.take_turn()
        if has_lies:  # The proof would begin to make the same lies.
            self._proof.take_turn()
        self._goals.take_turn()
        self._set_end()
        return self._proof.is_found or self.accounts.searches.work >= self._ends

    def _set_end(self) -> None:
        """Limit the searches once they can no longer change a verdict."""
        sweep, shares, work = self._sweep, self._budget.shares, self.accounts.searches.work
        if self._goals.has_decided_all:
            self._ends = min(self._ends, work + shares.errors_after_goals)
        elif sweep.is_all_violated and not sweep.is_saved:
            # Without liars, a search that has found all violations itself goes on to each choice.
            if self._proof.has_counterexample:
                self._ends = min(self._ends, work)
            elif sweep.has_liars or self._random.has_counterexample:
                self._ends = min(self._ends, work + shares.shorter_runs)

    def _search(self) -> Sweep[Kind]:
        """Search until nothing is left to do, and return the searches that have the verdicts."""
        sweep, budget = self._sweep, self._budget
        while (sweep.left or sweep.lies.is_cut) and budget.exhausted is None:
            must_stop = self.take_turns(has_lies=True)
            if self._proof.is_found or budget.exhausted is not None:
                break
            if must_stop or (self._ends < math.inf and not sweep.left):
                budget.exhausted = Resource.PROPERTIES if sweep.left else None
                break
            if self._ends < math.inf:
                sweep.take_turn(self)
            elif not self._take_turn():
                return self._whole or sweep
        return sweep

    def _take_turn(self) -> bool:
        """Give a turn to a search with all lies or with whole messages; False if none is due."""
        sweep, whole, shares = self._sweep, self._whole, self._budget.shares
        most = math.inf
        if whole is None and self._with_whole is not None and sweep.lies.has_assembled:
            is_slow = sweep.work > shares.whole_after and not sweep.is_saved
            if is_slow or sweep.lies.is_cut:
                self._whole = self._with_whole()
                return True
            most = math.inf if sweep.is_saved else shares.whole_after
        elif whole is not None and whole.left and (whole.work < sweep.work or not sweep.left):
            whole.take_turn(self)
            sweep.lies.learn(whole.lies.messages)
            return True
        elif whole is not None and not whole.left:
            most = shares.whole_after + shares.whole_patience * whole.work - sweep.work
        if most <= 0 or not sweep.left:
            return False
        sweep.take_turn(self, math.inf if sweep.is_saved else most)
        return True

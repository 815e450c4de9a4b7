"""The one loop of a check: give its methods turns, until one has the answer.

Turns are measured in counted work (:class:`.Shares`), so the answer does not depend on a clock.
"""

import math
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import replace

from poqi_checker.budget import Budget, Resource
from poqi_checker.shares import WITHOUT_SYNCHRONY
from poqi_custom.effort.asynchronous_turns import AsynchronousCheck
from poqi_custom.effort.goal_turns import GoalSearch, with_goals
from poqi_custom.effort.method import (
    Advanced,
    Finished,
    GaveUp,
    Holds,
    Outcome,
    Paused,
    RacingMethod,
    Violated,
)
from poqi_custom.effort.proof_turns import Proof
from poqi_custom.effort.random_turns import RandomTurns
from poqi_custom.effort.sweep import Sweep
from poqi_custom.fuzzing.series import CheckRuns
from poqi_custom.processes.process import Process
from poqi_custom.runs.result import Findings, ModelResult

ONLY_WHOLE = (
    "the verdicts are for liars that repeat whole messages, as the search with replaced parts "
    'did not end; with lies="assembled" it goes on, and poqi simulate tries such lies at random'
)
"""Note on verdicts for which the lies had to be limited."""


class CheckTurns[Kind: Process]:
    """All methods of one check, and the order in which they work."""

    def __init__(
        self,
        sweep: Sweep[Kind],
        with_whole: Callable[[], Sweep[Kind]] | None,
        random_runs: CheckRuns,
        budget: Budget,
        asynchronous: AsynchronousCheck | None = None,
    ) -> None:
        """Prepare a check.

        ``with_whole`` makes the same searches for liars that only repeat whole messages.  They give
        the verdicts if those of ``sweep`` take far longer.  A synchronous protocol also has an
        ``asynchronous`` check.
        """
        self._sweep, self._with_whole, self._budget = sweep, with_whole, budget
        self._shares = shares = budget.shares
        self._random, self._proof = RandomTurns(random_runs, budget), Proof(sweep.choices, budget)
        possible: dict[str, list[RacingMethod]] = {
            "searches": [sweep],
            "random_runs": [self._random],
            "proof": [self._proof] if sweep.may_be_proved else [],
            "goals": [GoalSearch(name, sweep.choices, budget) for name in sweep.goal_names],
        }
        self._asynchronous = asynchronous
        if asynchronous is not None and sweep.may_have_help:
            possible["proof"].append(asynchronous)
        self._methods = [it for name in possible if name in shares.methods for it in possible[name]]
        if sweep.has_liars:  # Random runs tell lies that no search has, so they begin.
            self._random.credit = shares.random_first_with_liars
        self._holding: dict[str, ModelResult] = {}
        self._of_whole: Findings | None = None
        self._has_help = False
        """Whether another method than the searches has decided a property."""
        self._is_decided = False
        self._last_work = math.inf
        """The work of the searches at which they are given up."""

    def findings(self) -> Findings:
        """Check all runs for each choice of faulty processes, and return the verdicts."""
        turns, has_raced = self.turns(), self._asynchronous in self._methods
        try:
            while True:
                next(turns)
        except StopIteration as end:
            found: Findings = end.value
        if self._asynchronous is None:
            return found
        return self._asynchronous.added_to(found, has_raced=has_raced)

    def turns(self) -> Generator[Outcome, None, Findings]:
        """Yield the outcome of each turn, and return the verdicts."""
        with closing(self._random):
            while self._goes_on():
                method = max(filter(self._share, self._methods), key=lambda one: one.credit)
                match outcome := self._take_turn(method):
                    case Paused():
                        pass
                    case Advanced():
                        method.advanced_at = method.work
                    case Violated():
                        self._has_help = True
                    case Holds(result):
                        self._holding[result.name], self._has_help = result, True
                        self._methods.remove(method)
                    case GaveUp():
                        self._methods.remove(method)
                    case Finished(findings) if method in (self._sweep, self._proof):
                        return self._completed(findings)
                    case Finished(findings):
                        self._fall_back_on(findings, method)
                self._narrow_if_decided()
                self._add_whole_if_due()
                yield outcome
        return self._without_answer()

    def _goes_on(self) -> bool:
        if self._asynchronous is not None and self._asynchronous.answers_all:
            return False
        # Where there are searches, the other methods only help them.
        has_searches = "searches" in self._shares.methods
        leading = [one for one in self._methods if isinstance(one, Sweep) or not has_searches]
        return bool(leading) and not self._budget.exhausted and self._sweep.work <= self._last_work

    def _share(self, method: RacingMethod) -> float:
        """Return the weight by which a method gets work now; 0 if it has to wait."""
        if method is self._asynchronous:
            return self._share_without_synchrony()
        shares, sweep = self._shares, self._sweep
        is_short = sweep in self._methods and sweep.work < shares.short_search
        is_early = is_short and not (method.work or self._has_stalled(sweep))
        share = 1.0
        if method is self._random and is_short and not sweep.has_liars:
            share = shares.stalled / shares.advancing
        elif method is self._proof and not sweep.has_liars:
            share = 0 if is_short else shares.proof_without_liars
        elif isinstance(method, Proof | GoalSearch) and is_early:
            share = 0
        if not self._has_stalled(method):
            return share * shares.advancing if method.advanced_at else share
        # Without liars there is often only one choice, so a search cannot advance before its end.
        return share if method is sweep and not sweep.has_liars else share * shares.stalled

    def _share_without_synchrony(self) -> float:
        """Return the weight of the asynchronous check, which shares its work among its methods."""
        others = [method for method in self._methods if method is not self._asynchronous]
        if self._sweep not in others:
            return 1
        if self._sweep.work + self._random.work < self._shares.search_patience:
            return 0
        return WITHOUT_SYNCHRONY * sum(map(self._share, others))

    def _has_stalled(self, method: RacingMethod) -> bool:
        shares, is_search = self._shares, isinstance(method, Sweep | GoalSearch)
        patience = shares.search_patience if is_search else shares.patience
        return method.work >= patience + shares.advancing * method.advanced_at

    def _take_turn(self, method: RacingMethod) -> Outcome:
        """Let a method work, and credit all methods with their shares of that work."""
        work, first = self._budget.work, self._shares.first_turn
        began = work.done
        # A pause costs more in a large search, so turns get longer.
        outcome = method.advance(began + math.sqrt(first * (first + method.work)))
        spent, shares = work.done - began, list(map(self._share, self._methods))
        for one, share in zip(self._methods, shares, strict=True):
            one.credit += spent * share / sum(shares)
        method.work, method.credit = method.work + spent, method.credit - spent
        return outcome

    def _narrow_if_decided(self) -> None:
        """Leave only the searches, for shorter runs and for errors, once all is decided."""
        sweep, decided = self._sweep, self._holding.keys() | self._budget.violated.keys()
        if self._is_decided or not (decided and decided.issuperset(sweep.choices[0].properties)):
            return
        self._is_decided, self._with_whole, self._of_whole = True, None, None
        self._methods = [one for one in self._methods if one is sweep]
        # A search without liars that has found all violations itself is soon over.
        is_limited = self._holding or (not sweep.is_saved and (sweep.has_liars or self._has_help))
        self._last_work = sweep.work + self._shares.shorter_runs if is_limited else math.inf

    def _add_whole_if_due(self) -> None:
        """Add the searches with whole messages if the others are slow, or have too many lies."""
        sweep = self._sweep
        is_slow = sweep.work > self._shares.whole_after and not sweep.is_saved
        is_due = sweep.work and sweep.lies.has_assembled and (is_slow or sweep.lies.is_cut)
        if is_due and self._with_whole is not None:
            self._methods.append(self._with_whole())
            self._with_whole = None

    def _fall_back_on(self, findings: Findings, whole: RacingMethod) -> None:
        """Keep the verdicts for whole messages, and limit the searches with all lies."""
        self._of_whole = findings
        self._methods.remove(whole)
        if not self._sweep.is_saved:
            self._last_work = self._shares.whole_after + self._shares.whole_patience * whole.work

    def _completed(self, found: Findings) -> Findings:
        self._sweep.forget_searches()
        return (
            found if found.is_proved else with_goals(self._proof.counted_in(found), self._holding)
        )

    def _without_answer(self) -> Findings:
        """Return the verdicts if the searches with all lies and the proof have not ended."""
        budget, sweep = self._budget, self._sweep
        if self._of_whole is not None and budget.exhausted is None:
            notes = ONLY_WHOLE, *sweep.doubts(), *self._of_whole.notes
            found = replace(self._of_whole, notes=notes, has_whole_lies=True)
            is_cut = sweep.findings().needs_capacity
            return self._completed(found.for_want_of_capacity() if is_cut else found)
        if self._is_decided and sweep in self._methods:
            budget.stop(Resource.PROPERTIES)
        sweep.save()
        found = with_goals(self._proof.counted_in(sweep.findings()), self._holding)
        if budget.exhausted in (None, Resource.VIOLATION, Resource.PROPERTIES, Resource.TURN):
            return found
        return replace(found, notes=tuple(dict.fromkeys((*found.notes, *sweep.doubts()))))

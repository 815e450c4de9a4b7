"""The check of a synchronous protocol without its synchrony, as a method of its check.

Every synchronous run is an asynchronous one.  If it is fair, it is fair as such, since a cycle must
take each timeout that only its waiting holds back (:mod:`.waiting_events`).  So what holds there
holds here, and proofs and reductions can show it.  An asynchronous counterexample says nothing.
"""

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, Resource
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_common.words import joined
from poqi_custom.effort.method import Advanced, GaveUp, Outcome, Paused, RacingMethod
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.runs.result import (
    TIME_STANDS_STILL,
    Findings,
    ModelResult,
    results_if_complete,
)


class AsynchronousCheck(RacingMethod):
    """A whole check of the same processes, in which no timer waits.

    Attributes:
        decided: the properties whose verdicts :meth:`added_to` has taken from it.
    """

    def __init__(
        self,
        check: Callable[[Budget], Generator[Outcome, None, Findings]],
        properties: Sequence[str],
        budget: Budget,
    ) -> None:
        """Prepare the ``check``, which yields the outcome of each turn; it needs no witnesses."""
        super().__init__()
        self._properties, self._budget = properties, budget
        # These states do not count against the limit of the other searches.
        self._own = replace(budget.beside(), violated={}, first=False, used=0, threads=1)
        self._turns: Generator[Outcome, None, Findings] | None = check(self._own)
        self._found: Findings | None = None
        self.decided: Collection[str] = ()

    def advance(self, ends: float) -> Outcome:
        """Give its methods some turns."""
        budget, own = self._budget, self._own
        own.violated.update(budget.counterexamples)
        try:
            while self._turns is not None and self._can_help():
                if isinstance(next(self._turns), Advanced):
                    return Advanced()
                if budget.work.done > ends:
                    return Paused()
        except StopIteration as end:
            self._found = end.value
        except ModelError:
            pass  # The user's code need not be written for these runs.
        self._turns = None
        if own.exhausted in (Resource.SECONDS, Resource.CTRL_C):
            budget.stop(own.exhausted)
        return GaveUp()

    def _can_help(self) -> bool:
        """Return whether a property can still hold; an error would hide the steps after it."""
        violated = self._own.violated.keys()
        if NO_ERROR in violated - self._budget.violated.keys():
            return False
        return bool({*self._properties} - violated - self._budget.sought)

    def _holding(self) -> dict[str, ModelResult]:
        results = self._found.results if self._found is not None and self._can_help() else ()
        return {one.name: one for one in results if one.verdict is Verdict.HOLDS}

    @property
    def answers_all(self) -> bool:
        """Whether each property holds here, or has a synchronous run as its answer."""
        holding = self._holding().keys()
        return bool(holding) and {*self._properties} <= holding | self._budget.violated.keys()

    def added_to(self, found: Findings, *, has_raced: bool) -> Findings:
        """Return the findings of the synchronous check, with what holds here in place of doubts.

        This check first gets some more work, if that one has ended on what may not stop this one.
        """
        budget = self._budget
        is_locked = any(one.reason == TIME_STANDS_STILL for one in found.results)
        if is_locked or (has_raced and found.exhausted is Resource.STATES):
            ends = budget.work.done + budget.shares.patience
            while isinstance(self.advance(ends), Advanced):
                pass
        holding = self._holding()
        self.decided = [
            one.name
            for one in found.results
            if one.name in holding and one.verdict is Verdict.UNDETERMINED
        ]
        if self._found is None or not self.decided:
            return found
        if self.answers_all and (found.needs_capacity or not found.complete):
            results = results_if_complete(self._properties, budget.violated)
            found, self.decided = replace(self._found, results=results), holding.keys()
        results = tuple(
            holding[one.name] if one.name in self.decided and one.run is None else one
            for one in found.results
        )
        names = joined(list(map(repr, self.decided)))
        note = (
            f"the verdict on {names} is from a check in which no timer waits, so it has more runs"
        )
        return replace(found, results=results, notes=(*found.notes, note))

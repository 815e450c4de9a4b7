"""Give each choice of faulty processes its turn, until all are searched with all lies.

A liar can use every message that is sent in some run, so each search can add lies, and the searches
with liars are repeated until none does.  One choice may have no end, in its states or in its lies.
So they take turns.  A search that outlasts its turn waits, and goes on in a longer one later.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Generic, Protocol, cast

from poqi_checker.actors.effort.accounts import Accounts
from poqi_checker.actors.processes.errors import NO_ERROR
from poqi_checker.actors.processes.process import Packet
from poqi_checker.actors.processes.text import value_as_text
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.runs.result import Findings, ModelResult, merged
from poqi_checker.actors.search.explore import ProtocolRuns, SearchStore
from poqi_checker.actors.steps.growth import growing_lies
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by

TOO_MANY_LIES = "liars can put together more messages than were tried"
"""Reason for an undetermined verdict."""


class SearchStores(Protocol):
    """The place where the searches of a sweep are saved (:class:`.SearchFolder`)."""

    def part(self, name: str, budget: Budget) -> SearchStore:
        """Open the checkpoint of one search."""
        ...


class OtherMethods(Protocol):
    """The methods that have their turns while a search waits (:class:`.CheckTurns`)."""

    accounts: Accounts

    def take_turns(self, *, has_lies: bool) -> bool:
        """Do their work that is due, and return whether the search should stop for them.

        ``has_lies`` is False while the search is still making its lies.
        """
        ...


@contextmanager
def _until(is_over: Callable[[], bool], budget: Budget) -> Iterator[None]:
    """Stop the searches in the block once ``is_over``, without exhausting ``budget``."""
    outer, reason = budget.is_turn_over, None

    def is_turn_over() -> bool:
        nonlocal reason
        is_ended = is_over()
        if outer is not None and outer():
            budget.exhausted = budget.exhausted or Resource.TURN
        # The search has a copy of the budget, which does not learn why others have stopped.
        reason = budget.exhausted
        return is_ended or reason is not None

    budget.is_turn_over = is_turn_over
    try:
        yield
    finally:
        budget.is_turn_over = outer
    if reason is not None or budget.exhausted is Resource.TURN:
        budget.exhausted = reason


class Sweep(Generic[Kind]):
    """The searches of all choices of faulty processes, which share their lies.

    Attributes:
        work: the work that they have done.
    """

    def __init__(
        self,
        choices: Sequence[ProtocolRuns[Kind]],
        engine: str,
        budget: Budget,
        folder: SearchStores | None = None,
    ) -> None:
        self.choices, self.lies, self.work = choices, choices[0].lies, 0
        self.engine, self._budget, self._folder = engine, budget, folder
        self.has_liars = any(runs.faults.lying for runs in choices)
        self.is_saved = folder is not None
        self.may_be_reduced = engine == "auto" and not self.is_saved
        self._queue = deque(choices)
        self._parts: dict[ProtocolRuns[Kind], Findings] = {}
        self._known: dict[ProtocolRuns[Kind], int] = {}
        """For each finished search: the number of messages that its liars could use."""
        self._turns = dict.fromkeys(choices, float(budget.shares.first_turn))
        self._most_settled = 0

    @property
    def left(self) -> list[ProtocolRuns[Kind]]:
        """The choices that are not yet searched with all lies, in the order of their turns."""
        return [
            runs
            for runs in self._queue
            if runs not in self._known or (runs.faults.lying and self._known[runs] < len(self.lies))
        ]

    @property
    def is_all_violated(self) -> bool:
        """Whether every property has a counterexample."""
        return self._budget.has_violated(self.choices[0].properties)

    def take_turn(self, others: OtherMethods, most: float = math.inf) -> None:
        """Search the next choice with at most so much work, beside that of the ``others``."""
        runs, budget, known = self.left[0], self._budget, len(self.lies)
        self._queue.rotate(-self._queue.index(runs) - 1)
        account, has_lies = others.accounts.searches, False
        others.accounts.book()
        began = account.work
        # The parts of a saved search must come in the same order when it is resumed.
        turn = self._turns[runs] if self.has_liars and not self.is_saved else math.inf

        def is_over() -> bool:
            if others.take_turns(has_lies=has_lies):
                return True
            # The making of lies could not go on later, so the end of a turn does not cut it.
            return account.work - began > (min(most, turn) if has_lies else most)

        self._make_room(runs)
        name = f"{self.choices.index(runs)}-{known}"
        checkpoint = None if self._folder is None else self._folder.part(name, budget)
        part = None
        with _until(is_over, budget), suppress(ExhaustedError):
            with bounded_by(budget):
                budget.work.activity = f"making lies from {len(self.lies):,} messages"
                told = self.lies.told_by(runs.faults.lying)
            budget.work.activity, has_lies = f"trying {len(told):,} lies" if told else "", True
            part = self._parts[runs] = runs.check(self.engine, budget, checkpoint)
        others.accounts.book()
        self.work += account.work - began
        if part is not None and (part.finished or part.exhausted is None):
            self._known[runs] = known
        elif account.work - began > turn:
            self._turns[runs] *= budget.shares.longer_turn
        if part is not None and self.has_liars:
            # The order in which a search meets messages depends on its engine.
            messages = [cast("Packet", packet).message for packet in part.messages]
            self.lies.learn(sorted(messages, key=value_as_text))
        settled = len(self.choices) - len(self.left)
        if settled > self._most_settled:
            self._most_settled = settled
            account.note_progress()

    def _make_room(self, runs: ProtocolRuns[Kind]) -> None:
        """Forget the waiting searches that lack new lies, or all if half of the memory is used."""
        budget = self._budget
        is_full = not budget.has_memory(budget.memory()) if budget.kibibytes else False
        for other in self.choices:
            if (is_full and other is not runs) or other.lacks_lies:
                other.forget_search(budget)

    def forget_searches(self) -> None:
        """Forget all searches that wait, so that their states no longer count against the limit."""
        for runs in self.choices:
            runs.forget_search(self._budget)

    def results(self) -> tuple[ModelResult, ...]:
        """Return the verdicts if the known counterexamples are all there are."""
        violated = self._budget.violated
        return tuple(
            ModelResult.of_search(name, violated.get(name), complete=True)
            for name in dict.fromkeys((*violated.keys() & {NO_ERROR}, *self.choices[0].properties))
        )

    def findings(self) -> Findings:
        """Return the merged verdicts; a property holds only if every search has finished."""
        budget, left = self._budget, self.left
        results = [one for one in self.results() if one.run is not None or not self._parts]
        violations = Findings(tuple(results), 0, 0, 0, True, 0, None)
        found = merged([*self._parts.values(), violations])
        covered = min((part.covered for part in self._parts.values()), default=0)
        if left or budget.exhausted is not None:
            found = found.without_proofs()
        elif self.lies.is_cut:
            found = found.without_proofs(TOO_MANY_LIES)
        return replace(
            found,
            covered=covered,
            exhausted=budget.exhausted,
            instances=len(self.choices),
            finished=len(self.choices) - len(left),
        )

    def doubts(self) -> Iterator[str]:
        """Yield what may have kept the searches from ending."""
        yield from growing_lies(self.lies.largest)
        unfinished = [runs for runs in self.choices if runs in self._parts.keys() - self._known]
        # The last one has the fewest liars, and so the most processes in which something can grow.
        for runs in unfinished[-1:]:
            yield from runs.doubts(self._budget)

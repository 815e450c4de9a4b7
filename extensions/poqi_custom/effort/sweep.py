"""Search each choice of faulty processes, until all are searched with all lies.

A liar can use every message that is sent in some run, so each search can add lies, and the searches
with liars are repeated until none does.  One choice may have no end, in its states or in its lies.
So they take turns.  A search that outlasts its *round* waits, and goes on in a longer one later.
"""

import math
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Protocol, cast

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_common.words import counted
from poqi_custom.effort.method import (
    Advanced,
    Finished,
    GaveUp,
    Outcome,
    Paused,
    RacingMethod,
)
from poqi_custom.processes.process import Packet, Process
from poqi_custom.processes.text import value_as_text
from poqi_custom.runs.result import Findings, merged, results_if_complete
from poqi_custom.search.explore import ProtocolRuns, SearchStore
from poqi_custom.steps.growth import growing_lies

TOO_MANY_LIES = "liars can put together more messages than were tried"
"""Reason for an undetermined verdict."""


class SearchStores(Protocol):
    """The place where the searches of a sweep are saved (:class:`.SearchFolder`)."""

    def part(self, name: str, budget: Budget) -> SearchStore:
        """Open the checkpoint of one search."""
        ...


@dataclass
class _Round[Kind: Process]:
    """The search that is at work; liars learn from it when its round ends.

    Attributes:
        messages: the number of messages that its liars can use.
        work: what is left of the round.
    """

    runs: ProtocolRuns[Kind]
    messages: int
    work: float


class Sweep[Kind: Process](RacingMethod):
    """The searches of all choices of faulty processes, which share their lies.

    Attributes:
        covered: for each choice, how far its best search got (:attr:`.Findings.covered`), with the
            lies that were known then.
        may_have_help: whether another method may answer for all runs.
        may_be_proved, goal_names: what a proof, and searches that stop at a goal, may decide.
    """

    def __init__(
        self,
        choices: Sequence[ProtocolRuns[Kind]],
        engine: str,
        budget: Budget,
        folder: SearchStores | None = None,
    ) -> None:
        super().__init__()
        self.choices, self.lies = choices, choices[0].lies
        self._engine, self._budget, self._folder = engine, budget, folder
        self.has_liars = any(runs.faults.lying for runs in choices)
        self.is_saved = folder is not None
        can_be_proved = all(runs.can_be_proved_by_splitting for runs in choices)
        self.may_have_help = engine == "auto" and not self.is_saved
        self.may_be_proved = self.may_have_help and can_be_proved
        self.goal_names = choices[0].goal_names if engine == "auto" and not self.has_liars else ()
        self._queue = deque(choices)
        self._round: _Round[Kind] | None = None
        self._parts: dict[ProtocolRuns[Kind], Findings] = {}
        self.covered = dict.fromkeys(choices, 0)
        self._checkpoints: dict[ProtocolRuns[Kind], SearchStore] = {}
        self._known: dict[ProtocolRuns[Kind], int] = {}
        """For each finished search: the number of messages that its liars could use."""
        # Liars must learn in the same order when a saved search is resumed.
        takes_turns = len(choices) > 1 and not (self.is_saved and self.has_liars)
        first = budget.shares.first_turn if takes_turns else math.inf
        self._lengths = dict.fromkeys(choices, first)
        self._most_settled = 0

    @property
    def _left(self) -> list[ProtocolRuns[Kind]]:
        """The choices that are not yet searched with all lies, in the order of their rounds."""
        return [
            runs
            for runs in self._queue
            if runs not in self._known or (runs.faults.lying and self._known[runs] < len(self.lies))
        ]

    def advance(self, ends: float) -> Outcome:
        """Go on with the present round, or begin that of the next choice."""
        budget = self._budget
        self._round = present = self._round or self._next_round()
        if not self._has_lies(present.runs, ends):
            return Paused()
        began, checkpoint = budget.work.done, self._checkpoints.get(present.runs)
        part = self._parts[present.runs] = present.runs.check(
            self._engine, budget, checkpoint, ends=min(ends, began + present.work)
        )
        self.covered[present.runs] = max(self.covered[present.runs], part.covered)
        present.work -= budget.work.done - began
        if present.runs.is_waiting and present.work >= 0:
            return Paused()
        self._end_round(present, part)
        settled = len(self.choices) - len(self._left)
        if settled == len(self.choices) and budget.exhausted is None:
            return GaveUp() if self.lies.is_cut else Finished(self.findings())
        has_advanced, self._most_settled = (
            settled > self._most_settled,
            max(settled, self._most_settled),
        )
        return Advanced() if has_advanced else Paused()

    def _next_round(self) -> _Round[Kind]:
        runs, messages = self._left[0], len(self.lies)
        self._queue.rotate(-self._queue.index(runs) - 1)
        self._make_room(runs)
        if self._folder is not None and not runs.is_waiting:
            name = f"{self.choices.index(runs)}-{messages}"
            self._checkpoints[runs] = self._folder.part(name, self._budget)
        return _Round(runs, messages, self._lengths[runs])

    def _has_lies(self, runs: ProtocolRuns[Kind], ends: float) -> bool:
        """Go on making the lies of a choice, and return whether they are complete."""
        work = self._budget.work
        work.activity = f"making lies from {counted(len(self.lies), 'message')}"
        with suppress(ExhaustedError), bounded_by(self._budget):
            if all(work.done <= ends for _ in self.lies.making(runs.faults.lying)):
                told = self.lies.told_by(runs.faults.lying)
                work.activity = f"trying {len(told):,} lies" if told else ""
                return True
        return False

    def _end_round(self, ended: _Round[Kind], part: Findings) -> None:
        self._round = None
        if part.finished or part.exhausted is None:
            self._known[ended.runs] = ended.messages
        else:
            self._lengths[ended.runs] *= self._budget.shares.longer_turn
        if self.has_liars:
            # The order in which a search meets messages depends on its engine.
            messages = [cast("Packet", packet).message for packet in part.messages]
            self.lies.learn(sorted(messages, key=value_as_text))

    def save(self) -> None:
        """Let the saved searches that wait learn that the check is over, and write their states."""
        for runs, checkpoint in self._checkpoints.items():
            if self._budget.exhausted and runs.is_waiting:
                self._parts[runs] = runs.check(self._engine, self._budget, checkpoint)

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

    def findings(self) -> Findings:
        """Return the merged verdicts; a property holds only if every search has finished."""
        budget, left = self._budget, self._left
        results = results_if_complete(self.choices[0].properties, budget.violated)
        results = tuple(one for one in results if one.run is not None or not self._parts)
        violations = Findings(results, 0, 0, 0, True, 0, None)
        found = merged([*self._parts.values(), violations])
        covered = min(self.covered[runs] for runs in left or self.choices)
        if left or budget.exhausted is not None:
            found = found.without_proofs()
        elif self.lies.is_cut:
            found = found.without_proofs(TOO_MANY_LIES)
        return replace(
            found,
            notes=tuple(it for it in found.notes if it not in self._doubtful_remarks()),
            covered=covered,
            exhausted=budget.exhausted,
            instances=len(self.choices),
            finished=len(self.choices) - len(left),
        )

    @property
    def settled(self) -> list[ProtocolRuns[Kind]]:
        """The choices that are searched with all lies that are known."""
        left = set(self._left)
        return [runs for runs in self.choices if runs not in left]

    def _doubtful_remarks(self) -> set[str]:
        """Return the remarks, such as on an idle timer, that some choice without liars lacks."""
        honest = [self._parts.get(runs) for runs in self.choices if not runs.faults.lying]
        remarks = [set(() if part is None else part.remarks) for part in honest]
        return set().union(*remarks) - set.intersection(*remarks)

    def doubts(self) -> Iterator[str]:
        """Yield what may have kept the searches from ending."""
        yield from growing_lies(self.lies.largest)
        unfinished = [runs for runs in self.choices if runs in self._parts.keys() - self._known]
        # The last one has the fewest liars, and so the most processes in which something can grow.
        for runs in unfinished[-1:]:
            yield from runs.doubts(self._budget)

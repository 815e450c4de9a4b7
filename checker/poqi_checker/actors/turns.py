"""Give each choice of faulty processes its turn, until all are searched with all lies.

A liar can use every message that is sent in some run, so each search can add lies, and the searches
with liars are repeated until none does.  One choice may have no end, in its states or in its lies.
So they take turns, and a search that outlasts its turn gets a longer one later.
"""

import math
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Generic, cast

from poqi_checker.actors.diagnostics.growth import growing_lies
from poqi_checker.actors.explore import ProtocolRuns
from poqi_checker.actors.process import Packet
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.result import Findings, ModelResult, merged
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.verdict import Verdict

if TYPE_CHECKING:
    from poqi_checker.actors.checkpoint import SearchFolder

_FIRST_TURN, _LONGER = 0.5, 6
"""The processor seconds of a choice's first turn, and the factor by which its turns get longer."""
_SECONDS_FOR_SHORTER = 2.0
"""How long other liars are tried for shorter runs, once every property is violated."""
_SECONDS_BEFORE_WHOLE, _PATIENCE = 20.0, 10
"""When whole messages are tried beside assembled ones, and how much longer those may then take."""

TOO_MANY_LIES = "liars can put together more messages than were tried"
"""Reason for an undetermined verdict."""
ONLY_WHOLE = (
    "the verdicts are for liars that repeat whole messages, as the search with replaced parts "
    'did not end; with lies="assembled" it goes on, and poqi simulate tries such lies at random'
)
"""Note on verdicts for which the lies had to be limited."""


@contextmanager
def _for_at_most(seconds: float, budget: Budget) -> Iterator[None]:
    """Stop the searches in the block after ``seconds``, as if they had not begun."""
    ends, used, is_settled = time.thread_time() + seconds, budget.used, budget.is_settled

    def is_over() -> bool:
        return is_settled is not None and is_settled()

    budget.is_settled = lambda: time.thread_time() > ends or is_over()
    try:
        yield
    finally:
        budget.is_settled = is_settled
    if budget.exhausted is Resource.PROPERTIES and not is_over():
        budget.used, budget.exhausted = used, None


class Sweep(Generic[Kind]):
    """The searches of all choices of faulty processes, which share their lies.

    Attributes:
        seconds: the processor time that they have taken.
    """

    def __init__(
        self,
        choices: Sequence[ProtocolRuns[Kind]],
        engine: str,
        budget: Budget,
        folder: "SearchFolder | None" = None,
    ) -> None:
        self.choices, self.lies, self.seconds = choices, choices[0].lies, 0.0
        self._engine, self._budget, self._folder = engine, budget, folder
        self.has_liars = any(runs.faults.lying for runs in choices)
        self.is_saved = folder is not None
        self._queue = deque(choices)
        self._parts: dict[ProtocolRuns[Kind], Findings] = {}
        self._known: dict[ProtocolRuns[Kind], int] = {}
        """For each finished search: the number of messages that its liars could use."""
        self._turns = dict.fromkeys(choices, _FIRST_TURN)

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
        names = self.choices[0].properties
        return bool(self._budget.violated) and self._budget.violated.keys() >= set(names)

    def take_turn(self, most: float = math.inf) -> None:
        """Search the next choice, for at most ``most`` seconds."""
        runs, budget, known = self.left[0], self._budget, len(self.lies)
        began, seconds = time.thread_time(), min(most, self._turns[runs])
        self._queue.rotate(-self._queue.index(runs) - 1)
        # The parts of a saved search must come in the same order when it is resumed.
        if not self.has_liars or self.is_saved:
            seconds = math.inf
        name = f"{self.choices.index(runs)}-{known}"
        checkpoint = None if self._folder is None else self._folder.part(name, budget)
        part = None
        with _for_at_most(seconds, budget), suppress(ExhaustedError):
            with bounded_by(budget):
                self.lies.terms_of(runs.faults.lying)
            part = self._parts[runs] = runs.check(self._engine, budget, checkpoint)
        if part is not None and part.complete:
            self._known[runs] = known
        else:
            self._turns[runs] *= _LONGER
        if part is not None and self.has_liars:
            self.lies.learn(cast("Packet", packet).message for packet in part.messages)
        self.seconds += time.thread_time() - began

    def findings(self) -> Findings:
        """Return the merged verdicts; a property holds only if every search has finished."""
        budget, left = self._budget, self.left
        names = self.choices[0].properties
        results = [ModelResult(name, Verdict.HOLDS) for name in names if not self._parts]
        results += [
            ModelResult(name, Verdict.VIOLATED, run) for name, run in budget.violated.items()
        ]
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
        for runs in unfinished[:1] + unfinished[1:][-1:]:
            yield from runs.doubts(self._budget)


def explore_every_choice(
    sweep: Sweep[Kind], with_whole: Callable[[], Sweep[Kind]] | None, budget: Budget
) -> Findings:
    """Search all runs for each choice of faulty processes, and merge the verdicts.

    ``with_whole`` makes the same searches for liars that only repeat whole messages.  They give the
    verdicts if those of ``sweep`` take far longer; the note :data:`ONLY_WHOLE` then says so.
    """
    whole: Sweep[Kind] | None = None
    ends = math.inf
    while sweep.left and budget.exhausted is None:
        if sweep.has_liars and sweep.is_all_violated and not sweep.is_saved:
            ends = min(ends, time.thread_time() + _SECONDS_FOR_SHORTER)
            if time.thread_time() >= ends:
                budget.exhausted = Resource.PROPERTIES
            else:
                sweep.take_turn(ends - time.thread_time())
        elif whole is None:
            is_long = sweep.seconds > _SECONDS_BEFORE_WHOLE and not sweep.is_saved
            if with_whole is None or not sweep.lies.has_assembled:
                sweep.take_turn()
            elif is_long or sweep.lies.is_cut:
                whole = with_whole()
            else:
                sweep.take_turn(_SECONDS_BEFORE_WHOLE)
        elif whole.left:
            (whole if whole.seconds < sweep.seconds else sweep).take_turn()
            sweep.lies.learn(whole.lies.messages)
        else:
            seconds = _SECONDS_BEFORE_WHOLE + _PATIENCE * whole.seconds - sweep.seconds
            if seconds <= 0:
                break
            sweep.take_turn(seconds)
    if with_whole and sweep.lies.is_cut and not sweep.is_all_violated:
        whole = whole or with_whole()
        while whole.left and budget.exhausted is None:
            whole.take_turn()
    is_open = (sweep.left or sweep.lies.is_cut) and not sweep.is_all_violated
    if whole is not None and is_open and budget.exhausted is None:
        found = whole.findings()
        return replace(found, notes=(ONLY_WHOLE, *sweep.doubts(), *found.notes))
    found = sweep.findings()
    if budget.exhausted in (None, Resource.VIOLATION, Resource.PROPERTIES):
        return found
    return replace(found, notes=tuple(dict.fromkeys((*found.notes, *sweep.doubts()))))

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

from poqi_checker.actors.diagnostics.errors import NO_ERROR
from poqi_checker.actors.diagnostics.growth import growing_lies
from poqi_checker.actors.explore import ProtocolRuns
from poqi_checker.actors.process import Packet
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.result import Findings, ModelResult, merged
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget

if TYPE_CHECKING:
    from poqi_checker.actors.checkpoint import SearchFolder
    from poqi_checker.actors.proof.prover import Prover

_FIRST_TURN, _LONGER = 0.5, 6
"""The processor seconds of a choice's first turn, and the factor by which its turns get longer."""
_SECONDS_FOR_SHORTER = 2.0
"""How long other liars are tried for shorter runs, once every property is violated."""
_SECONDS_BEFORE_WHOLE, _PATIENCE = 20.0, 10
"""When whole messages are tried beside assembled ones, and how much longer those may then take."""
_SECONDS_BEFORE_PROOF, _PROOF_SHARE, _PROOF_SECONDS = 2.0, 10, 60.0
"""When a proof begins, how many times the searches' time it gets, and up to what lead."""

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
        is_long: whether some search has outlasted its turn.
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
        self.is_saved, self.is_long = folder is not None, False
        self.may_be_reduced = self.has_liars and engine == "auto" and not self.is_saved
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
                self.lies.told_by(runs.faults.lying)
            part = self._parts[runs] = runs.check(self._engine, budget, checkpoint)
        if part is not None and (part.complete or part.exhausted is None):
            self._known[runs] = known
        else:
            self._turns[runs] *= _LONGER
            self.is_long = True
        if part is not None and self.has_liars:
            self.lies.learn(cast("Packet", packet).message for packet in part.messages)
        self.seconds += time.thread_time() - began

    def look_for_shorter_runs(self, seconds: float) -> None:
        """Go on for at most ``seconds``, now that every property is violated."""
        ends, budget = self.seconds + seconds, self._budget
        while self.left and budget.exhausted is None:
            if self.seconds < ends:
                self.take_turn(ends - self.seconds)
            else:
                budget.exhausted = Resource.PROPERTIES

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


class _Proof(Generic[Kind]):
    """A proof by splitting (:mod:`.proof`), which gets turns beside the searches of a sweep.

    Attributes:
        is_open: whether the proof may yet be found.
    """

    def __init__(self, sweep: Sweep[Kind], budget: Budget) -> None:
        self._sweep, self._budget = sweep, budget
        self.is_open = sweep.may_be_reduced and all(
            runs.can_be_proved_by_splitting for runs in sweep.choices
        )
        self.is_found, self.has_counterexample, self.seconds = False, False, 0.0
        self._prover: Prover[Kind] | None = None
        self._work: Iterator[None] = iter(())

    @property
    def seconds_due(self) -> float:
        """The length of the next turn; none is due before a search has turned out to be long."""
        searched = self._sweep.seconds
        if not (self.is_open and (self._sweep.is_long or searched >= _SECONDS_BEFORE_PROOF)):
            return 0.0
        return min(_PROOF_SHARE * (searched + 1), _PROOF_SECONDS + searched) - self.seconds

    def take_turn(self) -> None:
        """Work on the proof for as long as is due."""
        # Lazy import: NumPy is slow to load, and most searches are over before they need it.
        from poqi_checker.actors.proof.effects import NoProofError
        from poqi_checker.actors.proof.prover import Prover

        budget, began, seconds = self._budget, time.thread_time(), self.seconds_due
        if self._prover is None:
            self._prover = Prover(self._sweep.choices, budget)
            self._work = self._prover.work()
        violations = len(budget.violated)
        try:
            with bounded_by(budget):
                for _ in self._work:
                    if time.thread_time() - began > seconds or self._sweep.is_all_violated:
                        break
                    check_budget()
                else:
                    self.is_found, self.is_open = True, False
        except (NoProofError, ExhaustedError):
            self.is_open, self._prover, self._work = False, None, iter(())
        self.has_counterexample |= len(budget.violated) > violations
        self.seconds += time.thread_time() - began

    def counted_in(self, found: Findings) -> Findings:
        """Return ``found`` with the states of the proof, if that has led to a counterexample."""
        prover = self._prover
        if prover is None or not self.has_counterexample:
            return found
        states, transitions = found.states + prover.states, found.transitions + prover.steps
        return replace(found, states=states, transitions=transitions)

    def findings(self) -> Findings:
        """Return the verdicts, once the proof is found."""
        prover, sweep = self._prover, self._sweep
        assert prover is not None
        note = (
            f"what holds was proved by ruling out {prover.groups:,} groups of runs; the states and "
            "transitions are those of single processes"
        )
        results = sweep.results(), prover.states, prover.steps
        count = len(sweep.choices)
        return Findings(*results, 0, True, 0, None, (note,), instances=count, finished=count)


def explore_every_choice(
    sweep: Sweep[Kind], with_whole: Callable[[], Sweep[Kind]] | None, budget: Budget
) -> Findings:
    """Search all runs for each choice of faulty processes, and merge the verdicts.

    ``with_whole`` makes the same searches for liars that only repeat whole messages.  They give the
    verdicts if those of ``sweep`` take far longer; the note :data:`ONLY_WHOLE` then says so.
    """
    proof = _Proof(sweep, budget)
    whole: Sweep[Kind] | None = None
    while (sweep.left or sweep.lies.is_cut) and budget.exhausted is None:
        may_limit = with_whole is not None and sweep.lies.has_assembled
        is_slow = sweep.seconds > _SECONDS_BEFORE_WHOLE and not sweep.is_saved
        if sweep.is_all_violated and sweep.has_liars and not sweep.is_saved:
            sweep.look_for_shorter_runs(0 if proof.has_counterexample else _SECONDS_FOR_SHORTER)
            break
        if proof.seconds_due > 0:
            proof.take_turn()
            if proof.is_found:
                return proof.findings()
        elif whole is None and with_whole and may_limit and (is_slow or sweep.lies.is_cut):
            whole = with_whole()
        elif whole is not None and whole.left and (whole.seconds < sweep.seconds or not sweep.left):
            whole.take_turn()
            sweep.lies.learn(whole.lies.messages)
        else:
            seconds = _SECONDS_BEFORE_WHOLE if may_limit and whole is None else math.inf
            if whole is not None and not whole.left:
                seconds = _SECONDS_BEFORE_WHOLE + _PATIENCE * whole.seconds - sweep.seconds
            if seconds > 0 and sweep.left:
                sweep.take_turn(seconds)
            elif whole is None:
                break
            else:
                found = whole.findings()
                return replace(found, notes=(ONLY_WHOLE, *sweep.doubts(), *found.notes))
    found = proof.counted_in(sweep.findings())
    if budget.exhausted in (None, Resource.VIOLATION, Resource.PROPERTIES):
        return found
    return replace(found, notes=tuple(dict.fromkeys((*found.notes, *sweep.doubts()))))

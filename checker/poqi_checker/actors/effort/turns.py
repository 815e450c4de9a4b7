"""Give each choice of faulty processes its turn, until all are searched with all lies.

A liar can use every message that is sent in some run, so each search can add lies, and the searches
with liars are repeated until none does.  One choice may have no end, in its states or in its lies.
So they take turns, and a search that outlasts its turn gets a longer one later.  Random
runs and the proof by splitting get turns, too.  All turns are measured in counted work, of which a
million units are about a second (:mod:`.budget`).
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Generic, cast

from poqi_checker.actors.effort.random_turns import RandomTurns
from poqi_checker.actors.fuzzing.series import RandomFind
from poqi_checker.actors.processes.errors import NO_ERROR
from poqi_checker.actors.processes.process import Packet
from poqi_checker.actors.processes.text import value_as_text
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.runs.result import Findings, ModelResult, merged
from poqi_checker.actors.search.explore import ProtocolRuns
from poqi_checker.actors.steps.growth import growing_lies
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget

if TYPE_CHECKING:
    from poqi_checker.actors.proof.prover import Prover
    from poqi_checker.actors.saving.checkpoint import SearchFolder

_FIRST_TURN, _LONGER = 500_000, 6
"""The work of a choice's first turn, and the factor by which its turns get longer."""
_WORK_FOR_SHORTER = 2_000_000
"""The work in which shorter runs are sought, once every property is violated."""
_WORK_BEFORE_WHOLE, _PATIENCE = 20_000_000, 10
"""When whole messages are tried beside assembled ones, and how much longer those may then take."""
_WORK_BEFORE_PROOF, _PROOF_SHARE, _PROOF_LEAD = 2_000_000, 10, 60_000_000
"""When a proof begins, how many times the searches' work it gets, and up to what lead."""
_WORK_BEFORE_HONEST_PROOF, _HONEST_SHARE = 3_000_000, 0.1
"""When a proof begins without liars, and its share.  With logs, it gets an equal share."""

TOO_MANY_LIES = "liars can put together more messages than were tried"
"""Reason for an undetermined verdict."""
ONLY_WHOLE = (
    "the verdicts are for liars that repeat whole messages, as the search with replaced parts "
    'did not end; with lies="assembled" it goes on, and poqi simulate tries such lies at random'
)
"""Note on verdicts for which the lies had to be limited."""


@contextmanager
def _until(is_over: Callable[[], bool], budget: Budget) -> Iterator[None]:
    """Stop the searches in the block once ``is_over``, as if they had not begun."""
    used, outer = budget.used, budget.is_turn_over
    is_ended, reason = False, None

    def is_turn_over() -> bool:
        nonlocal is_ended, reason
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
    if reason is not None:
        budget.exhausted = reason
    elif is_ended and budget.exhausted is Resource.TURN:
        budget.used, budget.exhausted = used, None


class Sweep(Generic[Kind]):
    """The searches of all choices of faulty processes, which share their lies.

    Attributes:
        work: the work that they have done.
        is_long: whether some search has outlasted its turn.
    """

    def __init__(
        self,
        choices: Sequence[ProtocolRuns[Kind]],
        engine: str,
        budget: Budget,
        folder: "SearchFolder | None" = None,
    ) -> None:
        self.choices, self.lies, self.work = choices, choices[0].lies, 0
        self._engine, self._budget, self._folder = engine, budget, folder
        self.has_liars = any(runs.faults.lying for runs in choices)
        self.is_saved, self.is_long = folder is not None, False
        self.may_be_reduced = engine == "auto" and not self.is_saved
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
        return self._budget.has_violated(self.choices[0].properties)

    def take_turn(
        self, random: RandomTurns, most: float = math.inf, proof: "_Proof[Kind] | None" = None
    ) -> None:
        """Search the next choice with at most so much work, beside that of the ``random`` runs.

        Without liars a turn lasts until the search ends, so ``proof`` has its turns meanwhile.
        """
        runs, budget, known = self.left[0], self._budget, len(self.lies)
        self._queue.rotate(-self._queue.index(runs) - 1)
        began, was_violated = budget.work.done - random.work, self.is_all_violated
        if self.is_saved:
            most = math.inf  # Its parts must come in the same order when it is resumed.
        elif self.has_liars:
            most = min(most, self._turns[runs])

        def is_over() -> bool:
            random.take_turn()
            if random.has_counterexample and self.is_all_violated and not was_violated:
                return not self.is_saved
            if proof is not None and not self.has_liars and proof.has_answered_beside(random):
                return True
            return budget.work.done - random.work - began > most

        name = f"{self.choices.index(runs)}-{known}"
        checkpoint = None if self._folder is None else self._folder.part(name, budget)
        part = None
        with _until(is_over, budget), suppress(ExhaustedError):
            with bounded_by(budget):
                budget.work.activity = f"making lies from {len(self.lies):,} messages"
                told = self.lies.told_by(runs.faults.lying)
            budget.work.activity = f"trying {len(told):,} lies" if told else ""
            part = self._parts[runs] = runs.check(self._engine, budget, checkpoint)
        if part is not None and (part.complete or part.exhausted is None):
            self._known[runs] = known
        else:
            self._turns[runs] *= _LONGER
            self.is_long = True
        if part is not None and self.has_liars:
            # The order in which a search meets messages depends on its engine.
            messages = [cast("Packet", packet).message for packet in part.messages]
            self.lies.learn(sorted(messages, key=value_as_text))
        self.work += budget.work.done - random.work - began

    def look_for_shorter_runs(self, random: RandomTurns, work: int) -> None:
        """Go on for at most so much ``work``, now that every property is violated."""
        ends, budget = self.work + work, self._budget
        while self.left and budget.exhausted is None:
            if self.work < ends:
                self.take_turn(random, ends - self.work)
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
        self.is_found, self.has_counterexample, self.work = False, False, 0
        self._began = budget.work.done
        self._is_check_over = budget.is_turn_over
        self._prover: Prover[Kind] | None = None
        self._pieces: Iterator[None] = iter(())

    @property
    def work_due(self) -> int:
        """The length of the next turn; none is due before a search has turned out to be long."""
        searched = self._sweep.work
        is_long = self._sweep.is_long or searched >= _WORK_BEFORE_PROOF
        if not (self.is_open and self._sweep.has_liars and is_long):
            return 0
        return min(_PROOF_SHARE * (searched + 2 * _FIRST_TURN), _PROOF_LEAD + searched) - self.work

    def has_answered_beside(self, random: RandomTurns) -> bool:
        """Take a turn in the middle of a search without liars; return whether that can end."""
        searched = self._budget.work.done - self._began - random.work - self.work
        if not self.is_open or searched < _WORK_BEFORE_HONEST_PROOF or self._sweep.is_all_violated:
            return False
        share = 1 if self._prover is not None and self._prover.logs else _HONEST_SHARE
        if share * searched > self.work:
            activity = self._budget.work.activity
            self.take_turn(random, share * searched - self.work)
            self._budget.work.activity = activity
        return self.is_found or (self.has_counterexample and self._sweep.is_all_violated)

    def take_turn(self, random: RandomTurns, due: float) -> None:
        """Do so much work on the proof, beside that of the ``random`` runs."""
        # Lazy import: NumPy is slow to load, and most searches are over before they need it.
        from poqi_checker.actors.proof.prover import Prover
        from poqi_checker.actors.proof.values import NoProofError

        budget, beside = self._budget, self._budget.beside()
        beside.is_turn_over = self._is_check_over
        began = budget.work.done - random.work
        if self._prover is None:
            # A search that is waiting must not miss a fact that the proof learns.
            self._prover = Prover([runs.copied() for runs in self._sweep.choices], budget)
            self._pieces = self._prover.work()
        violations = len(budget.violated)
        try:
            with bounded_by(beside):
                for _ in self._pieces:
                    budget.work.activity = self._prover.activity
                    random.take_turn()
                    is_over = budget.work.done - random.work - began > due
                    if is_over or budget.exhausted or self._sweep.is_all_violated:
                        break
                    check_budget()
                else:
                    self.is_found, self.is_open = True, False
        except (NoProofError, ExhaustedError):
            self.is_open, self._prover, self._pieces = False, None, iter(())
        budget.exhausted = budget.exhausted or beside.exhausted
        self.has_counterexample |= len(budget.violated) > violations
        self.work += budget.work.done - random.work - began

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
        if prover.logs:
            names = ", ".join(sorted({name for _, name in prover.logs}))
            note += f", which leave out what is treated as a log: {names}"
        results = sweep.results(), prover.states, prover.steps
        count = len(sweep.choices)
        return Findings(*results, 0, True, 0, None, (note,), count, count, is_proved=True)


def explore_every_choice(
    sweep: Sweep[Kind],
    with_whole: Callable[[], Sweep[Kind]] | None,
    budget: Budget,
    random_runs: Iterable[RandomFind | None] = (),
) -> Findings:
    """Search all runs for each choice of faulty processes, and merge the verdicts.

    ``with_whole`` makes the same searches for liars that only repeat whole messages.  They give the
    verdicts if those of ``sweep`` take far longer; the note :data:`ONLY_WHOLE` then says so.

    ``random_runs`` get the first turn and the last (:class:`.RandomTurns`).
    """
    proof = _Proof(sweep, budget)
    random = RandomTurns(
        iter(random_runs), budget, sweep.choices[0].properties, has_liars=sweep.has_liars
    )
    random.take_first_turn()
    whole: Sweep[Kind] | None = None
    while (sweep.left or sweep.lies.is_cut) and budget.exhausted is None:
        may_limit = with_whole is not None and sweep.lies.has_assembled
        is_slow = sweep.work > _WORK_BEFORE_WHOLE and not sweep.is_saved
        may_be_long = sweep.has_liars or random.has_counterexample or proof.has_counterexample
        if sweep.is_all_violated and may_be_long and not sweep.is_saved:
            for_shorter = 0 if proof.has_counterexample else _WORK_FOR_SHORTER
            sweep.look_for_shorter_runs(random, for_shorter)
            break
        if proof.is_found:
            random.finish()
            if budget.exhausted is None:
                return proof.findings()
        elif proof.work_due > 0:
            proof.take_turn(random, proof.work_due)
        elif whole is None and with_whole and may_limit and (is_slow or sweep.lies.is_cut):
            whole = with_whole()
        elif whole is not None and whole.left and (whole.work < sweep.work or not sweep.left):
            whole.take_turn(random)
            sweep.lies.learn(whole.lies.messages)
        else:
            work = _WORK_BEFORE_WHOLE if may_limit and whole is None else math.inf
            if whole is not None and not whole.left:
                work = _WORK_BEFORE_WHOLE + _PATIENCE * whole.work - sweep.work
            if work > 0 and sweep.left:
                sweep.take_turn(random, work, proof)
            elif whole is None:
                break
            else:
                random.finish()
                found = whole.findings()
                return replace(found, notes=(ONLY_WHOLE, *sweep.doubts(), *found.notes))
    random.finish()
    found = proof.counted_in(sweep.findings())
    if budget.exhausted in (None, Resource.VIOLATION, Resource.PROPERTIES, Resource.TURN):
        return found
    return replace(found, notes=tuple(dict.fromkeys((*found.notes, *sweep.doubts()))))

"""The proof by splitting (:mod:`.proof`) as a method of a check."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget
from poqi_common.words import counted
from poqi_custom.effort.method import (
    Advanced,
    Finished,
    GaveUp,
    Outcome,
    Paused,
    RacingMethod,
    Violated,
)
from poqi_custom.processes.process import Process
from poqi_custom.runs.result import Findings, results_if_complete
from poqi_custom.search.explore import ProtocolRuns

if TYPE_CHECKING:
    from poqi_custom.proof.prover import Prover


class Proof[Kind: Process](RacingMethod):
    """One proof for all choices of faulty processes."""

    def __init__(self, choices: Sequence[ProtocolRuns[Kind]], budget: Budget) -> None:
        super().__init__()
        self._choices, self._budget = choices, budget
        self._prover: Prover[Kind] | None = None
        self._pieces: Iterator[None] = iter(())
        self._has_counterexample = False

    def advance(self, ends: float) -> Outcome:
        """Work on the next pieces of the proof."""
        # Lazy import: NumPy is slow to load, and most searches are over before they need it.
        from poqi_custom.proof.prover import Prover
        from poqi_custom.proof.values import NoProofError

        try:
            with bounded_by(self._budget):
                if self._prover is None:
                    # A search that is waiting must not miss a fact that the proof learns.
                    self._prover = Prover([runs.copied() for runs in self._choices], self._budget)
                    self._pieces = self._prover.work()
                return self._work_on(self._prover, ends)
        except NoProofError, ExhaustedError:
            self._pieces = iter(())
            self._prover = self._prover if self._has_counterexample else None
            return GaveUp()

    def _work_on(self, prover: Prover[Kind], ends: float) -> Outcome:
        budget = self._budget
        violated, settled = len(budget.violated), prover.settled
        budget.work.activity = prover.activity
        for _ in self._pieces:
            if len(budget.violated) > violated:
                self._has_counterexample = True
                return Violated()
            if prover.settled > settled:
                return Advanced()
            if budget.work.done > ends:
                return Paused()
            check_budget()
        return Finished(self._findings(prover))

    def counted_in(self, found: Findings) -> Findings:
        """Return ``found`` with the states of the proof, if that has led to a counterexample."""
        prover = self._prover
        if prover is None or not self._has_counterexample:
            return found
        states, transitions = found.states + prover.states, found.transitions + prover.steps
        return replace(found, states=states, transitions=transitions)

    def _findings(self, prover: Prover[Kind]) -> Findings:
        note = (
            f"what holds was proved by ruling out {counted(prover.groups, 'group')} of runs; the "
            "states and transitions are those of single processes"
        )
        if prover.logs:
            names = ", ".join(sorted({name for _, name in prover.logs}))
            note += f", which leave out what is treated as a log: {names}"
        results = results_if_complete(self._choices[0].properties, self._budget.violated)
        sizes, count = (prover.states, prover.steps), len(self._choices)
        return Findings(results, *sizes, 0, True, 0, None, (note,), count, count, is_proved=True)

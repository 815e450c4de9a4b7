"""Settle termination in a partially synchronous network: random runs, and the proof by duties.

A run with a loop violates it.  It holds if the code does its duties, conforms to the proof of
agreement, and ends a sample with every outcome.  That the duties lead to a decision does not depend
on the code; ``poqi prove`` shows it.  No search covers this network.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.conformance.check import forbidden_step, missed_duty, proved_config
from poqi_checker.poqi_protocol.evidence.counts import holding_by_counts
from poqi_checker.poqi_protocol.planner.directed import RandomRuns, runs_for
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    ForbiddenStep,
    PropertyResult,
    QuestionResult,
    unanswered,
    violated,
)
from poqi_checker.progress import Progress
from poqi_checker.question import MOST_NODES_OF_TERMINATION, MOST_SAMPLES_OF_TERMINATION, Question
from poqi_checker.verdict import Verdict
from poqi_common.resources import occupied_kibibytes
from poqi_common.words import counted
from poqi_core.properties import Property, is_termination

ASSUMPTION = "if messages arrive in time from some point on"
"""What a ``holds`` assumes, in short."""

_NOT_COVERED = "the proof does not cover these rules"

_FEWER_RUNS = 15
"""A run goes on until all nodes finish, so a proof is tested by that many times fewer runs."""


def obstacle_to_termination(question: Question) -> str | None:
    """Say why the proof of termination does not cover ``question``; None if it does."""
    if question.nodes <= 3 * question.faults or question.faulty_count > question.faults:
        return "the proof needs N > 3f, and at most f faulty nodes"
    if not 2 <= question.nodes <= MOST_NODES_OF_TERMINATION:
        return f"the code's duties are proved for 2 to {MOST_NODES_OF_TERMINATION} nodes"
    if question.samples > MOST_SAMPLES_OF_TERMINATION:
        return f"the code's duties are proved for up to {MOST_SAMPLES_OF_TERMINATION} samples"
    if not question.config.orders_labels:
        return "the outcome of outcome=vote has no proof"
    return None


class Termination:
    """The answer to a question whose properties are all about the end of runs."""

    def __init__(
        self,
        question: Question,
        limits: Limits,
        report: Callable[[Progress], None] | None,
        known_step: ForbiddenStep | None,
    ) -> None:
        """Begin an answer; ``known_step`` has already kept other properties from their proof."""
        self._question, self._limits, self._report = question, limits, report
        self._known_step = known_step
        self._runs = RandomRuns(replace(question, drawn=True), question.properties)
        self._proved: list[Property] = []
        self._missed: ForbiddenStep | None = None
        self._lack = "only random runs can check it in this network"
        """Why a property that no run violates does not hold."""

    def answer(self) -> QuestionResult:
        """Play the runs, and try the proof, until all is settled or a limit is reached."""
        started = time.monotonic()
        budget = Budget(seconds=self._limits.seconds, progress=self._tell)
        try:
            with bounded_by(budget):
                self._settle()
        except ExhaustedError:
            self._lack = "" if self._missed is None else self._lack
        except KeyboardInterrupt:
            budget.stop(Resource.CTRL_C)
        results = tuple(map(self._result, self._question.properties))
        found = unanswered(self._question, budget.exhausted)
        if all(result.verdict is Verdict.HOLDS for result in results):
            found = replace(found, finished=found.instances)
        return replace(
            found,
            results=results,
            seconds=time.monotonic() - started,
            random_runs=self._runs.runs,
            missed_duty=self._missed,
        )

    def _tell(self, *_: int) -> None:
        if self._report is not None:
            progress = Progress(0, 1, 0, 0, 0, 0)
            self._report(
                replace(progress, kibibytes=occupied_kibibytes(), activity="checking termination")
            )

    def _settle(self) -> None:
        question, usual = self._question, runs_for(self._question)
        if self._play(1 + usual // _FEWER_RUNS):
            return
        if self._known_step is not None:
            self._lack = _NOT_COVERED
            return
        asked = [entry for entry in question.properties if is_termination(entry)]
        is_open = any(entry.name not in self._runs.violations for entry in asked)
        if is_open and self._is_proved():
            # An outcome does not depend on the sample, so one sample stands for all.
            any_sample = replace(question, samples=1, predictions=None, abstentions=True)
            self._proved = list(holding_by_counts(any_sample, asked))
            self._lack = "some outcome may leave a sample open"
            if self._runs.error is not None:
                self._proved = []
                raise self._runs.error
        if len(self._proved) < len(question.properties):
            self._runs.aim = None if self._missed is None else Aim.of(self._missed)
            self._play(usual)

    def _is_proved(self) -> bool:
        """Return whether the code does its duties, and only steps that the proofs allow."""
        config, workers = self._question.config, self._limits.workers
        if (obstacle := obstacle_to_termination(self._question)) is not None:
            self._lack = obstacle
            return False
        self._missed = missed_duty(config, workers) or forbidden_step(config, workers)
        if self._missed is not None:
            self._lack = _NOT_COVERED
            return False
        self._lack = "z3 does not decide these rules at this N within its limit of work"
        return proved_config(config).nodes == config.nodes

    def _play(self, runs: int) -> bool:
        """Go on up to that many runs; return whether every property is violated."""

        def are_violated() -> bool:
            return len(self._runs.violations) == len(self._question.properties)

        self._runs.play(runs, are_violated)
        return are_violated()

    def _result(self, entry: Property) -> PropertyResult:
        name, method = entry.name, CheckMethod.RANDOM_RUN
        if name in self._runs.violations:
            instance, run = self._runs.violations[name]
            return violated(self._question, name, instance, run, method, shortest=False)
        if entry in self._proved:
            return PropertyResult(name, Verdict.HOLDS, method=CheckMethod.DUTIES, reason=ASSUMPTION)
        tried = f"no violation in {counted(self._runs.runs, 'random run')}"
        reason = "; ".join(filter(None, [self._lack, tried]))
        return PropertyResult(name, Verdict.UNDETERMINED, method=method, reason=reason)

"""Settle termination in a partially synchronous network: random runs, and the proof by duties.

A run with a loop violates it.  It holds if the code does its duties, conforms to the proof of
agreement, and ends a sample with every outcome.  That the duties lead to a decision does not depend
on the code; ``poqi prove`` shows it.  No search covers this network.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, Work, bounded_by
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.conformance.check import (
    has_other_outcome,
    missed_duty,
    partial_outcome,
    proved_config,
    step_against_agreement,
)
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.edited_outcome import find_ending_in_bounds
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.proof import NOT_COVERED, should_stop
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    ForbiddenStep,
    PropertyResult,
    QuestionResult,
    note_limit,
    unanswered,
    violated,
)
from poqi_checker.poqi_protocol.search_of_evidence.counts import holding_by_counts
from poqi_checker.progress import Progress
from poqi_checker.provable import obstacle_to_termination
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.resources import occupied_kibibytes
from poqi_common.words import counted
from poqi_core.properties import Property, is_termination

ASSUMPTION = "if messages arrive in time from some point on"
"""What a ``holds`` assumes, in short."""


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why the proof cannot settle ``entry``, whatever the code does; None if it may."""
    if not is_termination(entry):
        return "only random runs can check it in this network"
    return obstacle_to_termination(question)


def by_duties(answer: PartialAnswer, question: Question) -> None:
    """Try the proof, with random runs before it, and more of them if it fails."""
    # After an unsafe edit the proof cannot succeed, and the user waits for a known counterexample.
    is_unsafe = answer.found.forbidden_step is not None and answer.found.verdict is Verdict.VIOLATED
    limits = answer.limits_left()
    is_brief = is_unsafe or should_stop(limits, answer.found.forbidden_step)
    found = _Termination(question, limits, answer.teller, {}, is_brief=is_brief).answer()
    answer.take_unsearched(question, found)


def by_random_runs(answer: PartialAnswer, question: Question) -> None:
    """Look for a run that violates the properties, which no proof covers."""
    obstacles = {entry: answer.find_last_obstacle(entry) for entry in question.properties}
    found = _Termination(question, answer.limits_left(), answer.teller, obstacles).answer()
    answer.take_unsearched(question, found)


class _Termination:
    """The answer to a question whose properties are all about the end of runs.

    ``obstacles`` has what keeps the proof from each property; it is empty if the proof is tried.
    """

    def __init__(
        self,
        question: Question,
        limits: Limits,
        report: Callable[[Progress], None] | None,
        obstacles: Mapping[Property, str | None],
        *,
        is_brief: bool = False,
    ) -> None:
        self._question, self._limits, self._report = question, limits, report
        self._obstacles = obstacles
        self._is_brief = is_brief
        self._runs = RandomRuns(replace(question, drawn=True), question.properties)
        self._work = Work()
        self._proved: list[PropertyResult] = []
        self._partial: ForbiddenStep | None = None
        self._missed: ForbiddenStep | None = None
        self._lack = ""
        """Why the proof has failed on this code."""

    def answer(self) -> QuestionResult:
        """Play the runs, and try the proof, until all is settled or a limit is reached."""
        started = time.monotonic()
        budget = Budget(seconds=self._limits.seconds, progress=self._tell, work=self._work)
        try:
            with bounded_by(budget):
                self._settle()
        except ExhaustedError:
            self._lack = "" if self._missed is None else self._lack
        except KeyboardInterrupt:
            budget.stop(Resource.CTRL_C)
        results = tuple(
            note_limit(self._result(entry), budget.exhausted) for entry in self._question.properties
        )
        found = unanswered(self._question, budget.exhausted)
        if all(result.verdict is Verdict.HOLDS for result in results):
            found = replace(found, finished=found.instances)
        return replace(
            found,
            results=results,
            seconds=time.monotonic() - started,
            random_runs=self._runs.played,
            missed_duty=self._missed,
            partial_outcome=self._partial,
        )

    def _tell(self, *_: int) -> None:
        if self._report is not None:
            activity = self._work.with_part_done("checking termination")
            self._report(Progress(0, 1, 0, 0, 0, occupied_kibibytes(), activity=activity))

    def _settle(self) -> None:
        question, effort = self._question, Effort(self._question)
        if self._play(effort.runs_before_duties):
            return
        if self._is_brief:
            self._lack = f"{NOT_COVERED}, and more runs are played if it is checked alone"
            return
        if not self._obstacles and self._is_proved():
            self._proved = self._judge_outcomes()
            self._lack = "some outcome may leave a sample open"
            if self._runs.error is not None:
                self._proved = []
                if self._partial is None or not self._partial.is_confirmed:
                    raise self._runs.error
        is_open = sum(map(bool, self._proved)) < len(question.properties)
        if is_open and not should_stop(self._limits, self._missed):
            self._runs.aim = None if self._missed is None else Aim.of(self._missed)
            self._play(effort.usual_runs)

    def _judge_outcomes(self) -> list[PropertyResult]:
        """Return the verdicts of the properties for which each outcome ends its sample."""
        question, config = self._question, self._question.config
        if not has_other_outcome(config):
            # An outcome does not depend on the sample, so one sample stands for all.
            any_sample = replace(question, samples=1, predictions=None, abstentions=True)
            proved = list(holding_by_counts(any_sample, question.properties))
        else:
            self._partial = partial_outcome(config)
            if self._partial is not None:
                return find_ending_in_bounds(question)
            proved = list(question.properties)
        return [
            PropertyResult(one.name, Verdict.HOLDS, method=CheckMethod.DUTIES) for one in proved
        ]

    def _is_proved(self) -> bool:
        """Return whether the code does its duties, and only steps that the proofs allow."""
        config, workers = self._question.config, self._limits.workers
        self._missed = missed_duty(config, workers) or step_against_agreement(config, workers)
        if self._missed is not None:
            self._lack = NOT_COVERED
            return False
        proved = proved_config(config)
        if proved.nodes != config.nodes:
            self._lack = "z3 does not decide these rules at this N within its limit of work"
            return False
        return True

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
        for proved in self._proved:
            if proved.name == name:
                return replace(proved, reason=ASSUMPTION) if proved else proved
        played = self._runs.played
        tried = f"no violation in {counted(played, 'random run')}" if played else None
        cited = self._obstacles.get(entry)
        reason = "; ".join(filter(None, [cited or self._lack, tried])) or None
        return PropertyResult(name, Verdict.UNDETERMINED, method=method, reason=reason, cited=cited)

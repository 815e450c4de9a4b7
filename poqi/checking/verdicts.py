"""The verdict on one property, from which its line, its JSON and its result in Python are made."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from poqi.checking.gaps import FollowUp
from poqi_checker.budget import STOP_REASONS, Resource
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.runs.faults_and_networks import Fault
from poqi_traces import Trace
from poqi_traces.text.words import node_names


@dataclass(frozen=True, kw_only=True)
class PropertyVerdict(ABC):
    """What any search, or any series of random runs, says of one property."""

    name: str
    verdict: Verdict
    is_vacuous: bool = False

    @abstractmethod
    def describe(self) -> str:
        """Return the words that follow the name on its line."""

    @abstractmethod
    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields; ``trace_file`` gets the run of this property, if any does."""


@dataclass(frozen=True, kw_only=True)
class SearchVerdict(PropertyVerdict):
    """A verdict of the checker on PoQI's protocol.

    Attributes:
        result: the checker's result, with its bounds, its reason and its run.
        fault: what the faulty nodes of that run do.
        obstacle: why the verdict is undetermined; None if it is not.
        tells_steps: False if the command that shows the run would show a shorter one.
        trace: the run, once it is recorded.
        follow_ups: the checks with more samples or labels, if these limit the verdict.
        fails_with_two_samples: True if it holds, but a random run with two samples violates it.
    """

    result: PropertyResult
    fault: Fault
    obstacle: str | None = None
    tells_steps: bool = True
    trace: Trace | None = None
    follow_ups: Sequence[FollowUp] = ()
    fails_with_two_samples: bool = False

    @property
    def summary(self) -> str:
        """The verdict with its bounds, such as ``holds for one sample``; it fits a table."""
        if self._steps is None:
            return self.result.summary
        return f"violated in {counted(self._steps, 'step')}"

    @property
    def detail(self) -> str:
        """What follows the summary on a whole line, such as the case of a violation."""
        if self.is_vacuous:
            return f": {self.result.reason}"
        if self.verdict is Verdict.VIOLATED:
            return self._describe_run()
        reason = self.obstacle or self.result.reason
        return "" if reason is None else f" ({reason})"

    @property
    def _steps(self) -> int | None:
        return self.result.steps if self.tells_steps else None

    def _describe_run(self) -> str:
        result = self.result
        detail = ""
        if self._steps is not None and not result.shortest:
            detail = " (not necessarily a shortest run)"
        if result.predictions is None:
            return detail
        faulty = "no fault"
        if result.byzantine:
            faulty = f"{node_names(result.byzantine)} {self.fault.adjective}"
        return f"{detail}, predictions {', '.join(result.predictions)}, {faulty}"

    def describe(self) -> str:
        """Return the summary and the detail."""
        words = self.summary + self.detail
        if self.fails_with_two_samples:
            words += ", but violated in a random run with two samples"
        return words

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        """Return the fields of an entry of ``results``."""
        result = self.result
        is_untested = self.is_vacuous and self.follow_ups
        return {
            "property": self.name,
            "verdict": self.verdict.value,
            "vacuous": self.is_vacuous,
            "reason": result.reason,
            "summary": self.summary,
            "description": self.describe(),
            "command": self.follow_ups[0].command if is_untested else None,
            "violated_with_two_samples": self.fails_with_two_samples,
            "engine": result.engine,
            "steps": result.steps,
            "shortest": None if self.trace is None else result.shortest,
            "predictions": result.predictions and ",".join(result.predictions),
            "byzantine": result.byzantine,
            "conjunct": None if self.trace is None else self.trace.violation.conjunct,
            "trace": None if trace_file is None else str(trace_file),
        }


def build_verdict(
    question: Question, answer: QuestionResult, result: PropertyResult
) -> SearchVerdict:
    """Return the verdict for one ``result`` of the checker's ``answer``."""
    is_open = result.verdict is Verdict.UNDETERMINED
    return SearchVerdict(
        name=result.name,
        verdict=result.verdict,
        is_vacuous=result.vacuous,
        result=result,
        fault=question.fault,
        obstacle=_explain_undetermined(answer, result) if is_open else None,
    )


def is_stopped_by(limit: Resource, answer: QuestionResult, result: PropertyResult) -> bool:
    """Return whether ``result`` is undetermined for no other reason than ``limit``."""
    has_other_reason = result.reason is not None or result.beyond or answer.forbidden_step
    is_open = result.verdict is Verdict.UNDETERMINED
    return is_open and answer.exhausted is limit and not has_other_reason


def _explain_undetermined(answer: QuestionResult, result: PropertyResult) -> str:
    if result.reason is not None:
        return result.reason
    if answer.forbidden_step is not None:
        tried = f"; no violation in {counted(answer.random_runs, 'random run')}"
        return f"the proof does not cover these rules{tried if answer.random_runs else ''}"
    if result.beyond:
        return "some runs continue past the last view or ballot that was searched"
    if answer.exhausted is None or answer.exhausted is Resource.PROPERTIES:
        return "violated if messages can be late; no such run in rounds was found"
    if answer.exhausted is Resource.TURN:
        return "no method has settled it"
    return STOP_REASONS[answer.exhausted]

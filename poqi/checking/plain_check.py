"""The plain check, whose question has only N, f, a profile and readings.

Its report leads with the paper's four properties.  They are a question of their own, with two
samples and a time limit, so that the plain check stays quick.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias

from poqi.checking.gaps import spell_check, spell_question
from poqi.checking.paper_question import SAMPLES, question_of_the_paper
from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.report import AUDIT, Report, VerdictReport, list_effort, wrap_verdicts
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import merge_limits
from poqi.checking.verdicts import PropertyVerdict, build_verdict
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult, unanswered
from poqi_checker.progress import Progress
from poqi_checker.question import Question, TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common.errors import Exit
from poqi_common.parallel import in_background
from poqi_common.terminal import fitted
from poqi_common.words import counted, joined
from poqi_core.properties import OF_THE_PAPER
from poqi_traces import OwnTrace, Trace

MOST_SECONDS = 12.0
"""The time limit of the four properties.  The last random runs can take three seconds more."""

_NO_STATUS = "; this changes no exit status"

_NETWORKS = {"rounds": "lock-step rounds", "asynchronous": "an asynchronous network"}

_Teller: TypeAlias = Callable[[Progress], None] | None


class _RefusedVerdict(PropertyVerdict):
    def describe(self) -> str:
        return f"undetermined (the question is too large{_NO_STATUS})"

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        words = {"summary": self.verdict.value, "description": self.describe()}
        return {"property": self.name, "verdict": self.verdict.value, **words}


class _RefusedReport(VerdictReport):
    """The report on the four properties if their question is too large."""

    def __init__(self, error: QuestionError) -> None:
        verdict = Verdict.UNDETERMINED
        self.verdicts = [_RefusedVerdict(name=name, verdict=verdict) for name in OF_THE_PAPER]
        self.notes = [f"with {counted(SAMPLES, 'sample')}, {error}"]

    @property
    def counterexample(self) -> None:
        return None

    def collect_counterexamples(self) -> dict[str, Trace]:
        return {}

    def describe_scope(self) -> str:
        return "Scope: no run was searched."

    def tabulate_scope(self) -> str:
        return ""

    def describe_audit(self) -> list[str]:
        return [self.describe_scope()]

    def as_text(self, *, is_verbose: bool) -> str:
        return self.describe_scope()


@dataclass(frozen=True)
class PlainReport(Report):
    """The reports on the paper's ``four`` properties, and on the ``usual`` question."""

    four: QuestionReport | _RefusedReport
    usual: QuestionReport

    @property
    def verdict(self) -> Verdict:
        """The verdict for one sample, which the JSON has had since before the four were added."""
        return self.usual.verdict

    @property
    def status(self) -> Exit:
        """The exit status, for which only a violation of the four counts."""
        return Exit.VIOLATED if self.four.verdict is Verdict.VIOLATED else self.usual.status

    @property
    def is_interrupted(self) -> bool:
        """True if Ctrl-C has ended either search."""
        return self.four.is_interrupted or self.usual.is_interrupted

    @property
    def counterexample(self) -> Trace | OwnTrace | None:
        """A run of the usual question, or else one of the four properties."""
        return self.usual.counterexample or self.four.counterexample

    @property
    def four_heading(self) -> str:
        """The line above the four properties."""
        heading = f"The paper's four properties, with {counted(SAMPLES, 'sample')}"
        if isinstance(self.four, _RefusedReport):
            return f"{heading}:"
        return f"{heading}, in {_NETWORKS[self.four.scope.question.network]}:"

    @property
    def usual_heading(self) -> str:
        """The line above the other properties."""
        question = self.usual.scope.question
        return f"With {counted(question.samples, 'sample')}, in {_NETWORKS[question.network]}:"

    def describe_usual_verdicts(self) -> dict[str, str]:
        """Return the lines for one sample; what these leave out is among the four."""
        return replace(self.usual, gaps=()).describe_verdicts()

    def describe_scope(self) -> str:
        """Return the scope of the usual question."""
        return self.usual.describe_scope()

    def as_text(self, *, is_verbose: bool) -> str:
        """Return both groups of verdicts, the advice, and the scope."""
        leading = self.four.describe_verdicts()
        others = self.describe_usual_verdicts()
        width = max(map(len, [*leading, *others]))
        if not is_verbose:
            for name in self._find_repeated():
                del others[name]
        lines = [self.four_heading, *wrap_verdicts(leading, width)]
        lines += ["", self.usual_heading, *wrap_verdicts(others, width)]
        lines += dict.fromkeys(f"note: {note}" for note in (*self.four.notes, *self.usual.notes))
        if advice := list(self._advise()):
            lines += ["", *advice]
        if is_verbose:
            lines += ["", self.four_heading, *self.four.describe_audit()]
            lines += ["", self.usual_heading, *self.usual.describe_audit()]
        else:
            lines += ["", scope_table(self._list_limits()), f"--verbose adds {AUDIT}."]
        return fitted("\n".join(lines))

    def _find_repeated(self) -> Iterator[str]:
        """Yield those of the four properties whose line for one sample adds nothing."""
        left_open = _select(self.four, Verdict.UNDETERMINED)
        for entry in self.usual.verdicts:
            is_only_verdict = entry.name in left_open and not entry.is_vacuous
            is_among_four = entry.name in OF_THE_PAPER
            if is_among_four and entry.verdict is Verdict.HOLDS and not is_only_verdict:
                yield entry.name

    def _advise(self) -> Iterator[str]:
        """Yield the commands that show the first violations, and the one for missing verdicts."""
        if isinstance(self.four, QuestionReport):
            options = spell_question(self.four.scope.profile, self.four.scope.question)
            if violated := _select(self.four, Verdict.VIOLATED):
                yield f"to see a run that violates {violated[0]}:"
                yield f"  {spell_check(options, violated[0])} --first"
            if left_open := _select(self.four, Verdict.UNDETERMINED):
                yield f"to check {joined(left_open)} without a limit:"
                yield f"  {spell_check(options, ','.join(left_open))}"
        if violated := _select(self.usual, Verdict.VIOLATED):
            options = spell_question(self.usual.scope.profile, self.usual.scope.question)
            yield f"to see a run that violates {violated[0]} with one sample:"
            yield f"  {spell_check(options, violated[0])}"

    def _list_limits(self) -> list[tuple[str, str]]:
        has_verdict = any(entry.verdict is not Verdict.UNDETERMINED for entry in self.four.verdicts)
        if has_verdict and isinstance(self.four, QuestionReport):
            return merge_limits(self.usual.scope, self.four.scope)
        return merge_limits(self.usual.scope, None)

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the fields of the usual question, and the four as ``four_properties``."""
        has_usual_run = self.usual.counterexample is not None
        return {
            **self.usual.list_fields(trace_file),
            "limits": {name: text for name, text in self._list_limits() if text},
            "heading": self.usual_heading,
            "four_properties": self._list_four(None if has_usual_run else trace_file),
        }

    def _list_four(self, trace_file: Path | None) -> dict[str, object]:
        four = self.four
        fields: dict[str, object] = {
            "heading": self.four_heading,
            "verdict": four.verdict.value,
            "samples": SAMPLES,
        }
        if isinstance(four, QuestionReport):
            effort = list_effort(four.scope.answer, four.scope.answer.seconds)
            del effort["seconds"]
            fields["network"] = four.scope.question.network
            fields |= {"results": four.list_results(trace_file), **effort, "notes": four.notes}
        else:
            fields["results"] = [entry.as_json(None) for entry in four.verdicts]
        return fields | {"scope": four.describe_scope()}


def _select(report: VerdictReport, verdict: Verdict) -> list[str]:
    return [entry.name for entry in report.verdicts if entry.verdict is verdict]


def check_four_properties(usual: QuestionReport, limits: Limits, tell: _Teller) -> PlainReport:
    """Check the paper's four properties for the protocol of the ``usual`` report.

    Raises:
        QuestionError: an edited rule is not deterministic, or raises an exception.
    """
    first = usual.scope.question
    try:
        question = question_of_the_paper(first.nodes, first.faults, first.readings)
    except QuestionError as error:
        return PlainReport(_RefusedReport(error), usual)
    if usual.is_interrupted:
        parts = [unanswered(question, Resource.CTRL_C)]
    else:
        parts = _answer_in_parts(question, limits, tell)
    four = build_report(Scope(usual.scope.profile, question, _join_parts(parts)))
    # The command that shows a run shrinks it, so its length here would mislead.
    obstacles = {
        result.name: build_verdict(question, part, result).obstacle
        for part in parts
        for result in part.results
    }
    verdicts = [
        replace(
            entry,
            tells_steps=False,
            obstacle=obstacles[entry.name] and f"{obstacles[entry.name]}{_NO_STATUS}",
        )
        for entry in four.verdicts
    ]
    return PlainReport(replace(four, verdicts=verdicts), usual)


def _answer_in_parts(question: Question, limits: Limits, tell: _Teller) -> list[QuestionResult]:
    """Answer ``question`` within :data:`MOST_SECONDS`, in one part or in two."""
    started = time.monotonic()
    seconds = MOST_SECONDS if limits.seconds is None else min(MOST_SECONDS, limits.seconds)
    limits = replace(limits, seconds=seconds, shortest_work=0, shrinks=limits.shows_runs)
    # All random runs of a repaired protocol would use up the time.  The question for one sample
    # has had them, so this one gets as many as test the verdict of a search.
    limits = replace(limits, retests_proof=False)

    def answer_part(names: Sequence[str], workers: int, tell: _Teller) -> QuestionResult:
        properties = tuple(entry for entry in question.properties if entry.name in names)
        asked = replace(question, properties=properties)
        try:
            return answer(asked, replace(limits, workers=workers).since(started), tell)
        except TooManyInstancesError:
            return unanswered(asked, Resource.CASES)

    if question.config.uses_evidence:
        return [answer_part(OF_THE_PAPER, limits.workers, tell)]
    # The argument for integrity takes seconds, which must not keep random runs from a violation.
    # So these runs get a core of their own, or else the first turn.
    in_turn = tell if limits.workers < 2 else None
    with in_background(
        lambda: answer_part(("agreement", "total-order"), 1, in_turn), limits.workers
    ) as between_nodes:
        of_one_node = answer_part(("validity", "integrity"), 1, tell)
        return [between_nodes(), of_one_node]


def _join_parts(parts: Sequence[QuestionResult]) -> QuestionResult:
    """Return one answer with the results of all ``parts``; a limit that ended one ends it."""
    results = {result.name: result for part in parts for result in part.results}
    stopped = [part for part in parts if part.exhausted not in (None, Resource.PROPERTIES)]
    stopped.sort(key=lambda part: part.exhausted is Resource.CTRL_C)
    return replace(
        (stopped or parts)[-1],
        results=tuple(results[name] for name in OF_THE_PAPER),
        states=sum(part.states for part in parts),
        transitions=sum(part.transitions for part in parts),
        random_runs=sum(part.random_runs for part in parts),
        seconds=sum(part.seconds for part in parts),
    )

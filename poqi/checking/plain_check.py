"""The plain check, whose question has only N, f, a profile and readings.

Its report leads with the paper's four properties.  They are a question of their own, with two
samples.  Once a violation has decided the exit status, they get a limited amount of work.
"""

import time
from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias

from poqi.checking.gaps import (
    group_follow_ups,
    spell_check,
    spell_follow_ups,
    spell_question,
    spell_violation,
)
from poqi.checking.paper_question import SAMPLES, find_split_run, question_of_the_paper
from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.report import AUDIT, CheckReport, VerdictReport, list_effort, wrap_verdicts
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import merge_limits
from poqi.checking.verdicts import PropertyVerdict, SearchVerdict, build_verdict, is_stopped_by
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner.proof import should_stop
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

MOST_STATES = 20_000
"""The work for the four properties if the exit status is 1 anyway, as a limit on states."""

_CUT_SHORT = "cut short, since the check has found a violation"

_TOO_LARGE = "the question is too large"

_NETWORKS = {"rounds": "lock-step rounds", "asynchronous": "an asynchronous network"}

_Teller: TypeAlias = Callable[[Progress], None] | None


class _RefusedVerdict(PropertyVerdict):
    def describe(self) -> str:
        return f"not checked: {_TOO_LARGE}"

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        words = {"summary": "not checked", "description": self.describe()}
        return {"property": self.name, "verdict": self.verdict.value, **words}


class _UnsearchedVerdict(SearchVerdict):
    """The verdict on a property that has too many cases for its search."""

    @property
    def summary(self) -> str:
        return "not checked"

    @property
    def detail(self) -> str:
        return f": {_TOO_LARGE}"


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
class PlainReport(CheckReport):
    """The reports on the paper's ``four`` properties, and on the ``usual`` question."""

    four: QuestionReport | _RefusedReport
    usual: QuestionReport

    @property
    def verdict(self) -> Verdict:
        """The verdict for one sample, which the JSON has had since before the four were added."""
        return self.usual.verdict

    @property
    def status(self) -> Exit:
        """The exit status of the worst verdict; a property that is not checked has none."""
        verdicts = [
            entry.verdict for entry in self.four.verdicts if entry.name not in self.unchecked
        ]
        return Exit.of_verdict(Verdict.of_all([self.usual.verdict, *verdicts]).value)

    @property
    def unchecked(self) -> list[str]:
        """Those of the four properties whose question is too large."""
        kinds = _RefusedVerdict, _UnsearchedVerdict
        return [entry.name for entry in self.four.verdicts if isinstance(entry, kinds)]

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
        if advice := list(self._advise(others)):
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
        violated = _select(self.four, Verdict.VIOLATED)
        for entry in self.usual.verdicts:
            is_only_verdict = entry.name in left_open and not entry.is_vacuous
            has_only_violation = entry.fails_with_two_samples and entry.name not in violated
            is_repeated = entry.name in OF_THE_PAPER and entry.verdict is Verdict.HOLDS
            if is_repeated and not (is_only_verdict or has_only_violation):
                yield entry.name

    def _advise(self, shown: Container[str]) -> Iterator[str]:
        """Yield the commands that show the first violations, and those for further verdicts.

        ``shown`` has the properties whose line for one sample is printed.
        """
        follow_ups = [follow_up for follow_up in self.usual.follow_ups if follow_up.name in shown]
        if isinstance(self.four, QuestionReport):
            yield from self._advise_on_four(self.four)
            follow_ups = [*self.four.follow_ups, *follow_ups]
        if violated := _select(self.usual, Verdict.VIOLATED):
            options = spell_question(self.usual.scope.profile, self.usual.scope.question)
            yield f"to see a run that violates {violated[0]} with one sample:"
            yield f"  {spell_check(options, violated[0])}"
        yield from spell_follow_ups(group_follow_ups(follow_ups))

    def _advise_on_four(self, four: QuestionReport) -> Iterator[str]:
        profile = four.scope.profile
        question = four.scope.question
        if violated := [entry for entry in four.verdicts if entry.verdict is Verdict.VIOLATED]:
            yield f"to see a run that violates {violated[0].name}:"
            yield f"  {spell_violation(profile, question, violated[0].result)}"
        options = spell_question(profile, question)
        undetermined = _select(four, Verdict.UNDETERMINED)
        if left_open := [name for name in undetermined if name not in self.unchecked]:
            yield f"to check {joined(left_open)} without a limit:"
            yield f"  {spell_check(options, *left_open)}"
        if self.unchecked:
            yield f"to try {joined(self.unchecked)} in random runs:"
            yield f"  {spell_check(options, *self.unchecked, command='simulate')}"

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
            "not_checked": self.unchecked,
        }
        if isinstance(four, QuestionReport):
            effort = list_effort(four.scope.answer, four.scope.answer.seconds)
            del effort["seconds"]
            fields["network"] = four.scope.question.network
            fields["follow_ups"] = group_follow_ups(four.follow_ups)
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
    started = time.monotonic()
    # The question for one sample has had the random runs that follow a proof.
    limits = replace(limits, shortest_work=0, shrinks=limits.shows_runs, retests_proof=False)
    allows_more = limits.states is None or limits.states > MOST_STATES
    brief = replace(limits, states=MOST_STATES) if allows_more else limits
    if usual.is_interrupted:
        parts = [unanswered(question, Resource.CTRL_C)]
    elif should_stop(limits, step := usual.scope.answer.forbidden_step):
        parts = [replace(unanswered(question, None), forbidden_step=step)]
    else:
        parts = _answer_in_parts(question, brief, tell)
    is_violated = Verdict.VIOLATED in {usual.verdict, *(part.verdict for part in parts)}
    if allows_more and not is_violated:
        parts = [_finish_part(question, part, limits.since(started), tell) for part in parts]
    answered = _prefer_split_runs(question, _join_parts(parts), limits.since(started), tell)
    four = build_report(Scope(usual.scope.profile, question, answered))
    part_by_name = {result.name: part for part in parts for result in part.results}
    verdicts = [
        _word_verdict(entry, question, part_by_name[entry.name], allows_more and is_violated)
        for entry in four.verdicts
    ]
    return PlainReport(replace(four, verdicts=verdicts), usual)


def _word_verdict(
    entry: SearchVerdict, question: Question, part: QuestionResult, is_brief: bool
) -> SearchVerdict:
    """Return ``entry`` with the obstacle that its own ``part`` of the answer has met."""
    if is_stopped_by(Resource.CASES, part, entry.result):
        return _UnsearchedVerdict(**vars(entry))
    obstacle = build_verdict(question, part, entry.result).obstacle
    if is_brief and is_stopped_by(Resource.STATES, part, entry.result):
        obstacle = _CUT_SHORT
    # The command that shows a run shrinks it, so its length here would mislead.
    return replace(entry, tells_steps=False, obstacle=obstacle)


def _answer_in_parts(question: Question, limits: Limits, tell: _Teller) -> list[QuestionResult]:
    """Answer ``question`` in one part or in two."""
    if question.config.uses_evidence:
        return [_answer_part(question, OF_THE_PAPER, limits, tell)]
    # The argument for integrity takes seconds, which must not keep random runs from a violation.
    # So these runs get a core of their own, or else the first turn.
    started = time.monotonic()
    in_turn = tell if limits.workers < 2 else None
    one_core = replace(limits, workers=1)
    with in_background(
        lambda: _answer_part(question, ("agreement", "total-order"), one_core, in_turn),
        limits.workers,
    ) as between_nodes:
        names = "validity", "integrity"
        of_one_node = _answer_part(question, names, one_core.since(started), tell)
        return [between_nodes(), of_one_node]


def _answer_part(
    question: Question, names: Container[str], limits: Limits, tell: _Teller
) -> QuestionResult:
    properties = tuple(entry for entry in question.properties if entry.name in names)
    asked = replace(question, properties=properties)
    try:
        return answer(asked, limits, tell)
    except TooManyInstancesError:
        return unanswered(asked, Resource.CASES)


def _finish_part(
    question: Question, part: QuestionResult, limits: Limits, tell: _Teller
) -> QuestionResult:
    """Answer the properties of ``part`` again if :data:`MOST_STATES` may have been too few.

    That limit also cuts the random runs before a search, which are all that too many cases get.
    """
    if part.exhausted not in (Resource.STATES, Resource.CASES):
        return part
    return _answer_part(question, [result.name for result in part.results], limits, tell)


def _prefer_split_runs(
    question: Question, answered: QuestionResult, limits: Limits, tell: _Teller
) -> QuestionResult:
    """Return ``answered`` with the runs to which ``compare --paper`` points, too."""
    if answered.exhausted is Resource.CTRL_C:
        return answered
    started = time.monotonic()
    results = []
    for result in answered.results:
        split = find_split_run(question, result, limits.since(started), tell)
        results.append(result if split is None else split)
    return replace(answered, results=tuple(results))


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

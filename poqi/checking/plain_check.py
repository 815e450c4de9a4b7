"""The plain check, whose question has only N, f, a profile and readings.

Its report leads with the paper's four properties.  They are a question of their own, with two
samples and a time limit, so that the plain check stays quick.
"""

import argparse
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from poqi.checking.gaps import command_for
from poqi.checking.options import other_options
from poqi.checking.paper_question import SAMPLES, question_of_the_paper
from poqi.checking.printing import CheckReport
from poqi.checking.report import report_of_answer
from poqi.checking.wording import Wording, wording_of
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult, unanswered
from poqi_checker.progress import Progress
from poqi_checker.question import Question, TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common.parallel import in_background
from poqi_common.words import counted, joined
from poqi_core.properties import OF_THE_PAPER

MOST_SECONDS = 12.0
"""The time limit of the four properties.  The last random runs can take three seconds more."""

_PLAIN_OPTIONS = (
    *("nodes", "faulty", "profile", "reading"),
    *("json", "trace", "first", "workers", "max_seconds", "max_states", "max_memory"),
)
"""The options that leave a check plain: its protocol, and those that are no part of a question."""

_NO_STATUS = "; this changes no exit status"

_NETWORKS = {"rounds": "lock-step rounds", "asynchronous": "an asynchronous network"}

_Report = Callable[[Progress], None] | None


def is_plain(
    arguments: argparse.Namespace, configure: Callable[[argparse.ArgumentParser], None]
) -> bool:
    """Return whether the options, which ``configure`` declares, name only a protocol and limits."""
    # In Python, no property is an empty list, which differs from the option's default.
    others = set(other_options(arguments, configure, (*_PLAIN_OPTIONS, "property")))
    return not (others or arguments.property or arguments.names_network)


def with_four_properties(
    usual: CheckReport,
    arguments: argparse.Namespace,
    question: Question,
    limits: Limits,
    report: _Report,
) -> CheckReport:
    """Check the paper's four properties, and put them before the ``usual`` report on ``question``.

    ``--trace`` gets a run of theirs only if ``question`` has none.

    Raises:
        QuestionError: an edited rule is not deterministic, or raises an exception.
    """
    profile: str = arguments.profile
    file: Path | None = arguments.trace if usual.counterexample is None else None
    is_interrupted = usual.fields["exhausted"] == Resource.CTRL_C.value
    try:
        asked = question_of_the_paper(question.nodes, question.faults, question.readings)
    except QuestionError as error:
        four = _too_large(error)
    else:
        if is_interrupted:
            parts = [unanswered(asked, Resource.CTRL_C)]
        else:
            parts = _answers(asked, limits, report)
        four = _report_of_parts(profile, asked, parts, file)
    return _led_by(four, usual, profile, question)


def _answers(question: Question, limits: Limits, report: _Report) -> list[QuestionResult]:
    """Answer ``question`` within :data:`MOST_SECONDS`, in one part or in two."""
    started = time.monotonic()
    seconds = MOST_SECONDS if limits.seconds is None else min(MOST_SECONDS, limits.seconds)
    limits = replace(limits, seconds=seconds, shortest_work=0, shrinks=limits.shows_runs)
    # All random runs of a repaired protocol would use up the time.  The question for one sample
    # has had them, so this one gets as many as test the verdict of a search.
    limits = replace(limits, retests_proof=False)

    def part(names: Sequence[str], workers: int, report: _Report) -> QuestionResult:
        properties = tuple(entry for entry in question.properties if entry.name in names)
        asked = replace(question, properties=properties)
        try:
            return answer(asked, replace(limits, workers=workers).since(started), report)
        except TooManyInstancesError:
            return unanswered(asked, Resource.CASES)

    if question.config.uses_evidence:
        return [part(OF_THE_PAPER, limits.workers, report)]
    # The argument for integrity takes seconds, which must not keep random runs from a violation.
    # So these runs get a core of their own, or else the first turn.
    in_turn = report if limits.workers < 2 else None
    with in_background(
        lambda: part(("agreement", "total-order"), 1, in_turn), limits.workers
    ) as between_nodes:
        of_one_node = part(("validity", "integrity"), 1, report)
        return [between_nodes(), of_one_node]


def _report_of_parts(
    profile: str, question: Question, parts: Sequence[QuestionResult], file: Path | None
) -> CheckReport:
    """Return the report on the four properties, whose results are spread over ``parts``."""
    wordings: dict[str, Wording] = {}
    for part in parts:
        for result in part.results:
            # The command that shows a run shrinks it, so its length here would mislead.
            without_run = replace(result, run=None)
            wordings[result.name] = wording_of(question, part, without_run, _NO_STATUS)
    whole = _joined(parts)
    report = report_of_answer(profile, question, whole, file=file, wordings=wordings)
    left_out = ("unchecked", "seconds")
    fields = {name: value for name, value in report.fields.items() if name not in left_out}
    where = _NETWORKS[question.network]
    return replace(
        report,
        heading=f"The paper's four properties, with {counted(SAMPLES, 'sample')}, in {where}:",
        fields={"samples": SAMPLES, "network": question.network, **fields},
        advice=list(_commands(profile, question, whole)),
    )


def _joined(parts: Sequence[QuestionResult]) -> QuestionResult:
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


def _commands(profile: str, question: Question, answered: QuestionResult) -> Iterator[str]:
    """Yield the command that shows the first violation, and the one for missing verdicts."""
    by_verdict: dict[Verdict, list[str]] = {}
    for result in answered.results:
        by_verdict.setdefault(result.verdict, []).append(result.name)
    if violated := by_verdict.get(Verdict.VIOLATED):
        yield f"to see a run that violates {violated[0]}:"
        yield f"  {command_for(profile, question, violated[0])} --first"
    if left_open := by_verdict.get(Verdict.UNDETERMINED):
        yield f"to check {joined(left_open)} without a limit:"
        yield f"  {command_for(profile, question, ','.join(left_open))}"


def _too_large(error: QuestionError) -> CheckReport:
    """Return the report on the four properties if their question is refused."""
    description = f"undetermined (the question is too large{_NO_STATUS})"
    row = {"verdict": "undetermined", "summary": "undetermined", "description": description}
    results = [{"property": name, **row} for name in OF_THE_PAPER]
    return CheckReport(
        Verdict.UNDETERMINED,
        "Scope: no run was searched.",
        dict.fromkeys(OF_THE_PAPER, description),
        remarks=[f"note: with {counted(SAMPLES, 'sample')}, {error}"],
        heading=f"The paper's four properties, with {counted(SAMPLES, 'sample')}:",
        fields={"samples": SAMPLES, "results": results},
    )


def _led_by(four: CheckReport, usual: CheckReport, profile: str, question: Question) -> CheckReport:
    """Return the ``usual`` report with the ``four`` properties as its lead."""
    heading = f"With {counted(question.samples, 'sample')}, in {_NETWORKS[question.network]}:"
    first = next(iter(usual.counterexamples), None)
    advice = []
    if first is not None:
        advice = [f"to see a run that violates {first} with one sample:"]
        advice.append(f"  {command_for(profile, question, first)}")
    has_verdict = any(row["verdict"] != "undetermined" for row in four.results)
    asked = {str(row["property"]) for row in usual.results}
    return replace(
        usual,
        lead=four,
        heading=heading,
        verdicts={name: words for name, words in usual.verdicts.items() if name in asked},
        repeated=frozenset(_repeated(four, usual)),
        advice=advice,
        limits=_limits_of_both(dict(four.limits) if has_verdict else {}, dict(usual.limits)),
        counterexample=usual.counterexample or four.counterexample,
    )


def _repeated(four: CheckReport, usual: CheckReport) -> Iterator[str]:
    """Yield those of the four properties whose line for one sample adds nothing to the answer."""
    left_open = {row["property"] for row in four.results if row["verdict"] == "undetermined"}
    for row in usual.results:
        is_only_verdict = row["property"] in left_open and not row["vacuous"]
        if row["property"] in OF_THE_PAPER and row["verdict"] == "holds" and not is_only_verdict:
            yield str(row["property"])


def _limits_of_both(four: Mapping[str, str], usual: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the limits of both questions as one table; their headings name network and samples."""
    rows = []
    for name in usual:
        if name == "network":
            continue
        texts = [limits.get(name, "") for limits in (usual, four)]
        if name == "bounds":
            texts = [text.partition(", ")[2] for text in texts]
        if name in ("assumed", "only tested"):
            texts = [part for text in texts for part in text.split("; ")]
        elif texts[1] not in ("", texts[0]):
            texts[1] = f"with {counted(SAMPLES, 'sample')}, {texts[1]}"
        rows.append((name, "; ".join(dict.fromkeys(filter(None, texts)))))
    return rows

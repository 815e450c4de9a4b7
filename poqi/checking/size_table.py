"""The table of a check of several sizes: a row for each size, and a column for each property."""

import json
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence

from poqi.checking.follow_ups import spell_checks_without_premises
from poqi.checking.question_report import QuestionReport
from poqi.checking.scope import Scope
from poqi.checking.scope_text import describe_any_size, describe_bounds, describe_premises
from poqi.checking.sizes import Size, SizeResult, SizesRequest, check_sizes, judge_sizes
from poqi.checking.spelling import spell_violation
from poqi.checking.verdict_table import format_table
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import ONLY_TESTED, CheckMethod
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.errors import Exit
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.terminal import coloured, fitted, print_message
from poqi_common.words import counted, joined


def print_sizes(
    request: SizesRequest, warn: Callable[[str], None], *, as_json: bool, is_verbose: bool
) -> Exit:
    """Check each size, print its row or its line of JSON as it ends, and return the exit status."""
    checks, table = check_sizes(request, warn), _SizeTable(request)
    if not as_json:
        print("\n".join(table.format_head()), flush=True)
    results = []
    with ctrl_c_of_a_command():
        for result in checks:
            results.append(result)
            print(json.dumps(result.as_json()) if as_json else table.format_row(result), flush=True)
    if as_json:
        for line in _describe_left_out(request):
            print_message(line, sys.stderr)
        return judge_sizes(results)
    reports = [result.report for result in results if result.report is not None]
    lines = [*_describe_left_out(request), *_explain_cells(results), *_warn_of_weak_holds(results)]
    if is_verbose:
        for report in reports:
            print(f"\n{fitted(format_table(report.build_table(is_verbose=True)))}")
    else:
        premises = describe_premises([report.scope for report in reports])
        lines.append(" ".join(QuestionReport.add_offers(premises)))
    lines += _point_to_first_violation(results)
    lines += [] if is_verbose else _point_to_second_opinion(results)
    if any(report.premises_only_tested for report in reports):
        lines.append(f"These rules are edited, and hold by a shortcut ({ONLY_TESTED}).")
    print(fitted("\n".join(["", *lines])))
    return judge_sizes(results)


class _SizeTable:
    """The lines of the table; its widths are fixed before any verdict is known."""

    def __init__(self, request: SizesRequest) -> None:
        questions = request.build_questions()
        first = next(one for one in questions.values() if isinstance(one, Question))
        self._scope = Scope(request.question.profile, first)
        self._names = [entry.name for entry in first.properties]
        self._widths = [len(str(max(column))) for column in zip(*questions, strict=True)]

    def format_head(self) -> list[str]:
        return [*map(fitted, describe_any_size(self._scope)), "", self._align("Nf", self._names)]

    def format_row(self, result: SizeResult) -> str:
        if result.report is None:
            return self._align(result.size, ["not checked"] * len(self._names))
        entries = result.report.verdicts
        row = self._align(result.size, [one.as_row().verdict for one in entries])
        marked = [one.name for one in entries if one.result.premises_only_tested]
        if not marked:
            return row
        is_of_all = len(marked) == sum(one.verdict is Verdict.HOLDS for one in entries)
        return f"{row}  ({ONLY_TESTED}{'' if is_of_all else f': {joined(marked)}'})"

    def _align(self, size: Iterable[object], words: Sequence[str]) -> str:
        cells = [str(part).rjust(width) for part, width in zip(size, self._widths, strict=True)]
        for name, word in zip(self._names, words, strict=True):
            width = max(len(name), len(Verdict.UNDETERMINED.value))
            cells.append(coloured(word) + " " * (width - len(word)))
        return "  ".join(cells).rstrip()


def _describe_left_out(request: SizesRequest) -> Iterator[str]:
    if count := sum(size.is_too_small for size in request.sizes):
        yield f"Left out: {counted(count, 'size')} with N < 2f+1."


def _explain_cells(results: Sequence[SizeResult]) -> Iterator[str]:
    """Yield each reason and each note once, with the sizes that it is about."""
    sizes: dict[str, list[Size]] = {}
    for result in results:
        for remark in _list_remarks(result):
            sizes.setdefault(remark, []).append(result.size)
    for remark, some in sizes.items():
        yield remark if len(some) == len(results) else f"{', '.join(map(str, some))}: {remark}"


def _warn_of_weak_holds(results: Sequence[SizeResult]) -> Iterator[str]:
    """Yield why some rows look safer than they are."""
    reports = {size: report for size, report, _ in results if report is not None}
    if sizes := [size for size in reports if _needs_faulty_node(reports[size].scope.question)]:
        yield (
            f"{', '.join(map(str, sizes))}: a quorum needs a faulty node, so the faulty nodes can "
            "block every decision by staying silent."
        )
    if any(map(_has_order_without_agreement, reports.values())):
        yield (
            "total-order can hold where agreement is violated: it leaves out conflict samples, "
            "on which the vote failed. total-order-strict counts them too."
        )


def _needs_faulty_node(question: Question) -> bool:
    """Return whether the honest nodes are too few for a quorum; a broadcast waits for none."""
    honest = question.nodes - question.faulty_count
    return not question.config.has_broadcast and honest < question.config.quorum


def _has_order_without_agreement(report: QuestionReport) -> bool:
    verdicts = {entry.name: entry.verdict for entry in report.verdicts if not entry.is_vacuous}
    is_ordered = verdicts.get("total-order") is Verdict.HOLDS
    return is_ordered and verdicts.get("agreement") is Verdict.VIOLATED


def _list_remarks(result: SizeResult) -> Iterator[str]:
    if (report := result.report) is None:
        yield f"not checked: {result.refusal}"
        return
    names: dict[str, list[str]] = {}
    for entry in report.verdicts:
        reason = entry.as_row().reason
        if entry.stopped_by is Resource.SECONDS:
            reason += "; --max-seconds gives each size more"
        if entry.result.method is CheckMethod.ASSUMED:
            (reason,) = entry.as_row().details
        elif entry.result in report.scope.results_for_any_samples:
            proof = f"{entry.as_row().details[0]}, for any number of samples"
            reason = "; ".join(filter(None, [proof, reason]))
        if reason:
            names.setdefault(reason, []).append(entry.name)
    yield from (f"{joined(some)}: {reason}" for reason, some in names.items())
    # Whether a proof or a search covers a repaired protocol is not known when the head is printed.
    scope = report.scope
    is_bounded = scope.question.config.has_ballots and scope.has_bound_on_ballots
    if scope.has_holds and (
        is_bounded or any(one.omits_abstentions for one in scope.answer.results)
    ):
        yield describe_bounds(scope)
    yield from report.spell_notes(is_verbose=False)


def _point_to_second_opinion(results: Sequence[SizeResult]) -> list[str]:
    """Return the second opinion for the first size that has one, since that is the quickest."""
    for _, report, _ in results:
        if report is not None and (lines := spell_checks_without_premises(report.scope)):
            return lines
    return []


def _point_to_first_violation(results: Sequence[SizeResult]) -> list[str]:
    for size, report, _ in results:
        if report is not None and report.verdict is Verdict.VIOLATED:
            first = next(one for one in report.verdicts if one.verdict is Verdict.VIOLATED)
            command = spell_violation(report.scope.profile, report.scope.question, first.result)
            return [f"To see how {first.name} fails with {size}:", f"  {command}"]
    return []

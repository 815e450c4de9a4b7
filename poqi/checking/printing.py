"""The one way from a result of ``poqi check`` or ``poqi simulate`` to text, JSON and exit status.

PoQI's protocol and custom protocols each fill in a :class:`CheckReport`.
"""

import argparse
import json
import sys
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import cast

from poqi.checking.loading import run_as_text
from poqi.checking.scope_table import scope_table
from poqi_checker.budget import STOP_REASONS
from poqi_checker.model import Findings
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_checker.verdict import Verdict
from poqi_common.errors import Exit
from poqi_common.output import STANDARD_STREAM, print_answer, write_result
from poqi_common.terminal import columns, fitted
from poqi_common.words import counted
from poqi_core.version import format_fields
from poqi_traces import OwnTrace, Trace, write, write_own

AUDIT = "how each verdict was reached, and the counts of cases"
"""What ``--verbose`` adds to the first screen of a check."""


def add_output_options(parser: argparse.ArgumentParser) -> None:
    """Declare ``--trace`` and ``--json``."""
    parser.add_argument(
        "--trace", type=Path, metavar="FILE", help="write a run that breaks a property"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object")


@dataclass(frozen=True)
class CheckReport:
    """What a search or a series of random runs has found.

    Attributes:
        verdict: the verdict on all properties together.
        scope: a sentence that says which runs were covered.
        verdicts: property -> its verdict in words.
        remarks: the lines below the verdicts.
        advice: the lines below the remarks, about what to try next.
        effort: a line with the size and duration of the work; may be empty.
        schema: the version of the JSON fields.
        fields: the JSON fields between ``verdict`` and ``scope``.
        counterexample: the run for ``--trace``; None if there is none to write.
        shows_run: whether the text begins with the counterexample.
        hint: the line that says where the run was written, if not the usual one; may be empty.
        scope_table: what the text shows in place of ``scope``; empty to show the sentence.
        counterexamples: violated property -> its run, for Python's results.
        limits: the rows of the scope that the first screen has.  If there are any, ``effort`` and
            ``scope_table`` are printed only with ``--verbose``.
        lead: in a plain check, the report on the paper's four properties, which comes first.
        heading: beside a lead, the line that says which question the verdicts answer.
        repeated: the properties whose lines the lead replaces on the first screen.
    """

    verdict: Verdict
    scope: str
    verdicts: Mapping[str, str] = field(default_factory=dict)
    remarks: Sequence[str] = ()
    effort: str = ""
    schema: int = 1
    fields: Mapping[str, object] = field(default_factory=dict)
    counterexample: Trace | OwnTrace | None = None
    shows_run: bool = True
    hint: str | None = None
    scope_table: str = ""
    counterexamples: Mapping[str, Trace | OwnTrace] = field(default_factory=dict)
    advice: Sequence[str] = ()
    limits: Sequence[tuple[str, str]] = ()
    lead: "CheckReport | None" = None
    heading: str = ""
    repeated: frozenset[str] = frozenset()

    @property
    def results(self) -> Sequence[Mapping[str, object]]:
        """The JSON fields of each property."""
        return cast("Sequence[Mapping[str, object]]", self.fields["results"])

    @property
    def status(self) -> int:
        """The exit status, for which only a violation in the lead counts."""
        if self.lead is not None and self.lead.verdict is Verdict.VIOLATED:
            return Exit.VIOLATED
        return Exit.of_verdict(self.verdict.value)


def report_of_search(
    search: QuestionResult | Findings,
    seconds: float,
    scope: str,
    notes: Sequence[str],
    *,
    verdicts: Mapping[str, str],
    fields: Mapping[str, object],
    counterexample: Trace | OwnTrace | None,
    advice: Sequence[str] = (),
    engines: Sequence[str] = (),
    has_counts: bool = True,
) -> CheckReport:
    """Return the report of ``poqi check``, with what it says about the search of any protocol.

    Args:
        search: the result of the search.
        seconds: its duration.
        scope: which runs it covered.
        notes: caveats about the verdicts.
        verdicts: property -> its verdict in words.
        fields: the JSON fields that differ between protocols, such as ``results``.
        counterexample: the run that violates the first violated property.
        advice: lines about what to try next.
        engines: the engines that the text names.
        has_counts: False to leave the states and transitions out of the text.
    """
    effort = []
    if isinstance(search, QuestionResult) and search.finished > 1 and search.is_at_once:
        effort.append(f"all {search.instances:,} cases settled at once")
    elif search.instances > 1:
        effort.append(f"{search.finished} of {search.instances} cases searched")
    if search.states and has_counts:
        effort += [counted(search.states, "state"), counted(search.transitions, "transition")]
    if engines:
        effort.append(f"engine {' and '.join(engines)}")
    effort.append(f"{seconds:.1f} s")
    if search.exhausted is not None:
        effort.append(f"stopped: {STOP_REASONS[search.exhausted]}")
    return CheckReport(
        search.verdict,
        scope,
        verdicts,
        remarks=[f"note: {note}" for note in notes],
        advice=advice,
        effort=", ".join(effort),
        schema=2,
        fields={
            **fields,
            "instances": search.instances,
            "instances_finished": search.finished,
            "states": search.states,
            "transitions": search.transitions,
            "exhausted": None if search.exhausted is None else search.exhausted.value,
            "seconds": round(seconds, 3),
            "notes": notes,
        },
        counterexample=counterexample,
    )


def print_report(
    report: CheckReport, arguments: argparse.Namespace, *, is_verbose: bool = False
) -> int:
    """Print a report as ``--json`` says, write the file of ``--trace``, and return the status."""
    file: Path | None = arguments.trace
    print_answer(_as_json(report) if arguments.json else _as_text(report, is_verbose), file)
    if file is not None:
        hint = _write_counterexample(report, file)
        if hint and not arguments.json:
            print_answer(hint, file)
    return report.status


def _as_json(report: CheckReport) -> str:
    head = {**format_fields(report.schema, "schema"), "verdict": report.verdict.value}
    document = {**head, **report.fields, "scope": report.scope}
    if report.limits:
        document["limits"] = {name: text for name, text in report.limits if text}
    if (lead := report.lead) is not None:
        four = {"heading": lead.heading, "verdict": lead.verdict.value, **lead.fields}
        document |= {"heading": report.heading, "four_properties": {**four, "scope": lead.scope}}
    return json.dumps(document, indent=1)


def _as_text(report: CheckReport, is_verbose: bool) -> str:
    parts = [report] if report.lead is None else [report.lead, report]
    lines = list(_verdict_lines(parts, is_verbose))
    lines += dict.fromkeys(remark for part in parts for remark in part.remarks)
    advice = [line for part in parts for line in part.advice]
    lines += ["", *advice] if advice and report.lead is not None else advice
    if report.limits and not is_verbose:
        lines += ["", scope_table(report.limits), f"--verbose adds {AUDIT}."]
    else:
        for part in parts:
            lines += [
                "",
                *filter(None, [part.heading, part.effort, part.scope_table or part.scope]),
            ]
    text, trace = fitted("\n".join(lines)), report.counterexample
    if trace is None or not report.shows_run:
        return text
    if isinstance(trace, OwnTrace):
        return f"{fitted(str(trace))}\n\n{text}"
    return f"{run_as_text(replace(trace, origin=trace.origin._replace(scope='')))}\n{text}"


def _verdict_lines(parts: Sequence[CheckReport], is_verbose: bool) -> Iterator[str]:
    """Yield a line for each property, under the heading of its part."""
    width = max((len(name) for part in parts for name in part.verdicts), default=0)
    for part in parts:
        if part.heading:
            yield from [part.heading] if part is parts[0] else ["", part.heading]
        for name, verdict in part.verdicts.items():
            if name in part.repeated and not is_verbose:
                continue
            line = f"{name:<{width}}  {verdict}"
            yield _with_hanging_indent(line, width + 2) if part.limits else line


def _with_hanging_indent(line: str, indent: int) -> str:
    """Wrap a line so that only names begin at the left edge."""
    return textwrap.fill(
        line,
        columns(),
        subsequent_indent=" " * min(indent, columns() // 2),
        break_long_words=False,
        break_on_hyphens=False,
    )


def _write_counterexample(report: CheckReport, file: Path) -> str | None:
    """Write the counterexample, or warn if an old file is there; return what to say about it."""
    trace = report.counterexample
    if trace is None:
        if report.hint is None and file.is_file():
            print(f"no counterexample was found; {file} is from an earlier run", file=sys.stderr)
        return report.hint
    write_result(file, write(trace) if isinstance(trace, Trace) else write_own(trace))
    if file == STANDARD_STREAM:
        return None
    if isinstance(trace, OwnTrace) and trace.reached is not None:
        what = f"the run that reaches {trace.reached}"
    else:
        violated = trace.violation.property if isinstance(trace, Trace) else trace.violated
        what = f"the counterexample to {violated}"
    usual = f"{what} is in {file}; poqi show {file}"
    return usual if report.hint is None else report.hint

"""What ``check`` or ``simulate`` has found, and the one way from there to text, JSON and status.

A report holds data.  Each kind of check has a subclass, which puts that data into words on demand.
"""

import json
import sys
import textwrap
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import ClassVar

from poqi.checking.verdicts import PropertyVerdict
from poqi_checker.budget import STOP_REASONS
from poqi_checker.model import Findings
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_checker.verdict import Verdict
from poqi_common.errors import Exit
from poqi_common.output import STANDARD_STREAM, print_answer, write_result
from poqi_common.terminal import columns
from poqi_common.words import counted
from poqi_core.version import format_fields
from poqi_traces import OwnTrace, Trace, write, write_own

AUDIT = "how each verdict was reached, and the counts of cases"
"""What ``--verbose`` adds to the first screen of a check."""


class CheckReport(ABC):
    """The result of a search, or of a series of random runs."""

    schema: ClassVar[int] = 2
    """The version of the JSON fields."""

    @property
    @abstractmethod
    def verdict(self) -> Verdict:
        """The verdict on all properties together."""

    @property
    def status(self) -> Exit:
        """The exit status."""
        return Exit.of_verdict(self.verdict.value)

    @property
    @abstractmethod
    def counterexample(self) -> Trace | OwnTrace | None:
        """The run for ``--trace``; None if there is none to write."""

    @abstractmethod
    def describe_scope(self) -> str:
        """Return a sentence that says which runs were covered."""

    @abstractmethod
    def as_text(self, *, is_verbose: bool) -> str:
        """Return what the command prints."""

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields that follow the verdict."""
        return {"scope": self.describe_scope()}

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        """Return what ``--json`` prints; the counterexample goes to ``trace_file``."""
        head = {**format_fields(self.schema, "schema"), "verdict": self.verdict.value}
        return head | self.list_fields(trace_file)

    def describe_trace_file(self, file: Path) -> str | None:
        """Say which run is in ``file``; None if no run was found."""
        trace = self.counterexample
        if trace is None:
            return None
        if isinstance(trace, Trace):
            run = f"the counterexample to {trace.violation.property}"
        elif trace.reached is None:
            run = f"the counterexample to {trace.violated}"
        else:
            run = f"the run that reaches {trace.reached}"
        return f"{run} is in {file}; poqi show {file}"


class VerdictReport(CheckReport):
    """A report with one verdict for each property, which Python shows as a ``CheckResult``."""

    verdicts: Sequence[PropertyVerdict]
    notes: Sequence[str]

    @property
    def verdict(self) -> Verdict:
        """The worst of the verdicts."""
        return Verdict.of_all(entry.verdict for entry in self.verdicts)

    @property
    def is_interrupted(self) -> bool:
        """True if Ctrl-C has ended a search."""
        return False

    @abstractmethod
    def collect_counterexamples(self) -> Mapping[str, Trace | OwnTrace]:
        """Return violated property -> its run."""

    @abstractmethod
    def tabulate_scope(self) -> str:
        """Return the whole scope as a table."""

    def describe_verdicts(self) -> dict[str, str]:
        """Return property -> the words on its line, in the order of the lines."""
        return {entry.name: entry.describe() for entry in self.verdicts}


def print_report(
    report: CheckReport, trace_file: Path | None, *, as_json: bool, is_verbose: bool = False
) -> Exit:
    """Print a report, write its counterexample to ``trace_file``, and return the exit status."""
    if as_json:
        print_answer(json.dumps(report.as_json(trace_file), indent=1), trace_file)
    else:
        print_answer(report.as_text(is_verbose=is_verbose), trace_file)
    if trace_file is None:
        return report.status
    trace = report.counterexample
    if trace is not None:
        write_result(trace_file, write(trace) if isinstance(trace, Trace) else write_own(trace))
        if trace_file == STANDARD_STREAM:
            return report.status
    hint = report.describe_trace_file(trace_file)
    if hint is None and trace_file.is_file():
        print(f"no counterexample was found; {trace_file} is from an earlier run", file=sys.stderr)
    if hint and not as_json:
        print_answer(hint, trace_file)
    return report.status


def align_verdicts(descriptions: Mapping[str, str]) -> list[str]:
    """Return a line for each property, with the verdicts in a column."""
    width = max(map(len, descriptions), default=0)
    return [f"{name:<{width}}  {words}" for name, words in descriptions.items()]


def wrap_verdicts(descriptions: Mapping[str, str], width: int) -> Iterator[str]:
    """Yield the lines of the properties, wrapped so that only names begin at the left edge."""
    for name, words in descriptions.items():
        yield textwrap.fill(
            f"{name:<{width}}  {words}",
            columns(),
            subsequent_indent=" " * min(width + 2, columns() // 2),
            break_long_words=False,
            break_on_hyphens=False,
        )


def describe_effort(
    search: QuestionResult | Findings,
    seconds: float,
    *,
    engines: Sequence[str] = (),
    has_counts: bool = True,
) -> str:
    """Return a line with the size and duration of the search of any protocol.

    It names the ``engines``, and with ``has_counts`` the states and transitions.
    """
    parts = []
    if isinstance(search, QuestionResult) and search.finished > 1 and search.is_at_once:
        parts.append(f"all {search.instances:,} cases settled at once")
    elif search.instances > 1:
        parts.append(f"{search.finished} of {search.instances} cases searched")
    if search.states and has_counts:
        parts += [counted(search.states, "state"), counted(search.transitions, "transition")]
    if engines:
        parts.append(f"engine {' and '.join(engines)}")
    parts.append(f"{seconds:.1f} s")
    if search.exhausted is not None:
        parts.append(f"stopped: {STOP_REASONS[search.exhausted]}")
    return ", ".join(parts)


def list_effort(search: QuestionResult | Findings, seconds: float) -> dict[str, object]:
    """Return the JSON fields for the size and duration of the search of any protocol."""
    return {
        "instances": search.instances,
        "instances_finished": search.finished,
        "states": search.states,
        "transitions": search.transitions,
        "exhausted": None if search.exhausted is None else search.exhausted.value,
        "seconds": round(seconds, 3),
    }

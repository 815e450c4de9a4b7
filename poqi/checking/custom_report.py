"""The reports on a search of a custom protocol, and on its random runs."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from poqi.checking.loading import run_as_json
from poqi.checking.report import (
    CheckReport,
    TableReport,
    describe_effort,
    list_effort,
)
from poqi.checking.scope_table import scope_table
from poqi.checking.spelling import this_command
from poqi.checking.verdict_table import Row, VerdictTable
from poqi.checking.verdicts import PropertyVerdict
from poqi_checker.budget import STOP_REASONS, Resource
from poqi_checker.verdict import Verdict
from poqi_common.output import STANDARD_STREAM
from poqi_common.terminal import fitted, table
from poqi_common.words import counted
from poqi_custom.model import Findings, ModelResult
from poqi_traces import OwnTrace


@dataclass(frozen=True, kw_only=True)
class CustomVerdict(PropertyVerdict):
    """A verdict on a custom protocol; ``result`` has its reason and its run."""

    result: ModelResult

    def describe(self) -> str:
        """Return the verdict, with the length of its run."""
        result = self.result
        line = result.verdict_as_text
        if result.run is not None and not result.vacuous:
            line += ", reached" if result.verdict is Verdict.HOLDS else ""
            line += f" in {counted(result.length, 'step')}"
            line += ", and then forever" if result.run.for_ever else ""
        return line

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        """Return the fields of an entry of ``results``, which has the whole run."""
        run = self.result.run
        return {
            "property": self.name,
            "verdict": self.verdict.value,
            "vacuous": self.is_vacuous,
            "reason": self.result.reason,
            "steps": None if run is None else len(run.steps),
            "run": None if run is None else run_as_json(run),
        }


class CustomReport(CheckReport):
    """The ``findings`` of a search of the protocol in ``file``, which took so many ``seconds``."""

    def __init__(
        self, file: str, findings: Findings, seconds: float, further_notes: Iterable[str]
    ) -> None:
        self.findings = findings
        self.seconds = seconds
        self.notes: Sequence[str] = (*findings.notes, *further_notes)
        self.verdicts: Sequence[PropertyVerdict] = [
            CustomVerdict(
                name=result.name, verdict=result.verdict, is_vacuous=result.vacuous, result=result
            )
            for result in findings.results
        ]
        traces = (_record(result, file, self.describe_scope()) for result in findings.results)
        self._traces = [trace for trace in traces if trace is not None]

    @property
    def verdict(self) -> Verdict:
        """The verdict of the search."""
        return self.findings.verdict

    @property
    def is_interrupted(self) -> bool:
        """True if Ctrl-C has ended the search."""
        return self.findings.exhausted is Resource.CTRL_C

    @property
    def counterexample(self) -> OwnTrace | None:
        """The first run that violates a property, or else the first that reaches one."""
        return min(self._traces, key=lambda trace: trace.violated is None, default=None)

    def collect_counterexamples(self) -> dict[str, OwnTrace]:
        """Return violated property -> its run."""
        return {trace.violated: trace for trace in self._traces if trace.violated is not None}

    def describe_scope(self) -> str:
        """Return a sentence that says which runs were searched."""
        progress = self._describe_progress()
        extent = f"{progress}, of " if progress else ""
        return f"Scope: {extent}{self.findings.scope}."

    def tabulate_scope(self) -> str:
        """Return the scope as a table; empty if it has no parts."""
        findings = self.findings
        if not findings.scope_rows:
            return ""
        searched = "exhaustively: every such run"
        if progress := self._describe_progress():
            searched = f"in part: {progress}"
        elif findings.verdict is Verdict.VIOLATED and not findings.complete:
            searched = "until a violation was found"
        elif findings.needs_capacity:
            searched = "in part: only within the default capacity"
        elif not findings.complete:
            searched = "in part"
        rows = dict(findings.scope_rows)
        at_random = rows.pop("random only", "")
        return scope_table([*rows.items(), ("searched", searched), ("random only", at_random)])

    def _describe_progress(self) -> str:
        """Say how far the search got; empty if it has not stopped early."""
        findings = self.findings
        if findings.exhausted is None:
            return ""
        reason = STOP_REASONS[findings.exhausted]
        if findings.finished == findings.instances:  # What stopped was not the search of a case.
            return f"stopped when {reason}"
        cases = f"{findings.finished} of {counted(findings.instances, 'case')}"
        return f"{cases} finished when {reason}"

    def as_text(self, trace_file: Path | None = None, *, is_verbose: bool) -> str:
        """Return the first counterexample, the verdicts, the coverage and the scope."""
        lines = table([(entry.name, entry.describe()) for entry in self.verdicts]).splitlines()
        notes = [f"note: {note}" for note in self.notes]
        lines += dict.fromkeys([*notes, *self.findings.coverage_as_text])
        lines += ["", describe_effort(self.findings, self.seconds)]
        lines.append(self.tabulate_scope() or self.describe_scope())
        if (trace := self.counterexample) is not None and trace_file not in (None, STANDARD_STREAM):
            run = f"the counterexample to {trace.violated}"
            if trace.reached is not None:
                run = f"the run that reaches {trace.reached}"
            lines.append(f"{run} is in {trace_file}; poqi show {trace_file}")
        return _put_run_first(next(iter(self.collect_counterexamples().values()), None), lines)

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields that follow the verdict."""
        return {
            "results": [entry.as_json(None) for entry in self.verdicts],
            "coverage": self._list_coverage(),
            **list_effort(self.findings, self.seconds),
            "notes": self.notes,
            "scope": self.describe_scope(),
        }

    def _list_coverage(self) -> dict[str, object] | None:
        coverage = self.findings.coverage
        if coverage is None:
            return None
        unreached = coverage.unreached
        return {
            **asdict(coverage),
            "depth": coverage.depth,
            "depths": dict(coverage.depths),
            "unreached": None if unreached is None else [lines._asdict() for lines in unreached],
            "unwatched": [lines._asdict() for lines in coverage.unwatched],
        }


class MembershipReport(CustomReport, TableReport):
    """The search of a change of PoQI's members, which is written as a custom protocol."""

    protocol = "hardened"

    def build_table(self, *, is_verbose: bool = False) -> VerdictTable:
        """Return the table; all properties share one search, and so its states."""
        findings = self.findings
        method = f"search, {counted(findings.states, 'state')}"
        stop = "" if findings.exhausted is None else STOP_REASONS[findings.exhausted]
        rows = [
            Row(
                result.name,
                "vacuous" if result.vacuous else result.verdict.value,
                [method] if result.run is None else [method, counted(result.length, "step")],
                result.reason or (stop if result.verdict is Verdict.UNDETERMINED else ""),
            )
            for result in findings.results
        ]
        notes = [f"note: {note}" for note in self.notes]
        if is_verbose:
            notes += [describe_effort(findings, self.seconds), *self.tabulate_scope().splitlines()]
        scope = dict(findings.scope_rows)
        return VerdictTable(self.protocol, scope["faults"], scope["bounds"], rows, notes)

    def as_text(self, trace_file: Path | None = None, *, is_verbose: bool) -> str:
        """Return the first counterexample, and the table."""
        text = TableReport.as_text(self, trace_file, is_verbose=is_verbose)
        return (
            text if self.counterexample is None else f"{fitted(str(self.counterexample))}\n\n{text}"
        )


@dataclass(frozen=True)
class CustomSimulationReport(CheckReport):
    """So many ``runs`` of the protocol in ``file``, up to the first ``violation``.

    Attributes:
        handled: event handler -> the number of times that it had an effect.
    """

    file: str
    violation: ModelResult | None
    runs: int
    seed: int
    handled: Counter[str]
    notes: Sequence[str]

    @property
    def verdict(self) -> Verdict:
        """Undetermined, unless a run was found."""
        if self.violation is None or self.violation.run is None:
            return Verdict.UNDETERMINED
        return self.violation.verdict

    @property
    def counterexample(self) -> OwnTrace | None:
        """The run that was found."""
        return None if self.violation is None else _record(self.violation, self.file, "")

    def describe_scope(self) -> str:
        """Say how many runs were drawn, and what that shows."""
        drawn = f"{counted(self.runs, 'random run')} of seed {self.seed}"
        if self.counterexample is None:
            return f"no violation in {drawn}, which proves nothing"
        return f"found in {drawn}, and shortened"

    def as_text(self, trace_file: Path | None = None, *, is_verbose: bool) -> str:
        """Return the run, how often each handler had an effect, and the scope."""
        lines = [
            f"{times:>12,}  {name}" if times else f"{'never':>12}  {name}"
            for name, times in self.handled.most_common()
        ]
        lines += dict.fromkeys(f"note: {note}" for note in self.notes)
        return _put_run_first(self.counterexample, [*lines, "", self.describe_scope()])


def _record(result: ModelResult, file: str, scope: str) -> OwnTrace | None:
    """Return the trace of the run in a result: a counterexample, or a witness if that holds."""
    if result.run is None:
        return None
    if result.verdict is Verdict.HOLDS:
        return OwnTrace(result.run, None, file, this_command(), scope=scope, reached=result.name)
    return OwnTrace(result.run, result.name, file, this_command(), scope=scope)


def _put_run_first(trace: OwnTrace | None, lines: Sequence[str]) -> str:
    text = fitted("\n".join(lines))
    return text if trace is None else f"{fitted(str(trace))}\n\n{text}"

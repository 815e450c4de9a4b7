"""Random runs of PoQI's protocol, for ``poqi simulate`` and :func:`poqi.simulate`."""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import poqi_traces
from poqi.checking.follow_ups import find_place_in_paper
from poqi.checking.report import TableReport
from poqi.checking.requests import SimulationRequest
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import (
    describe_bounds,
    describe_faults,
    describe_order,
    describe_protocol,
    describe_runs,
    list_runs,
)
from poqi.checking.spelling import this_command
from poqi.checking.verdict_table import Row, VerdictTable
from poqi.checking.verdicts import PropertyVerdict
from poqi_checker.instance import QuestionError, pattern_text
from poqi_checker.poqi_protocol.adversary.simulation import (
    Simulated,
    SimulatedProperty,
    simulate,
)
from poqi_checker.random_runs import Series
from poqi_common.core_edits import list_edit_fields
from poqi_common.errors import CommandError
from poqi_common.file_kinds import FileKind
from poqi_common.output import check_writable
from poqi_common.progress import StepProgress
from poqi_common.words import counted
from poqi_core.runs.run import Run
from poqi_traces import Trace
from poqi_traces.itf.file import is_too_large


@dataclass(frozen=True, kw_only=True)
class SimulationVerdict(PropertyVerdict):
    """How often so many ``runs`` violate a property; ``result`` has the first that does."""

    result: SimulatedProperty
    runs: int

    def describe(self) -> str:
        """Say whether, and how often, the runs violate the property."""
        result = self.result
        if result.run is not None:
            return (
                f"violated in {result.violated:,} of {self.runs:,} runs, first in run "
                f"{result.number} after {counted(len(result.run.deliveries), 'step')}, predictions "
                f"{_spell_predictions(result.run)}"
            )
        if self.runs and result.vacuous == self.runs:
            return "undetermined: its premise never occurred"
        return "undetermined: no violation was found"

    def as_row(self) -> Row:
        """Return its line."""
        result, runs = self.result, counted(self.runs, "random run")
        if result.run is None:
            reason = self.describe().partition(": ")[2]
            return Row(self.name, self.verdict.value, [runs], reason)
        details = [f"{result.violated:,} of {runs}", f"first in run {result.number}"]
        details += [counted(len(result.run.deliveries), "step")]
        return Row(self.name, self.verdict.value, details)

    def as_json(self, trace_file: Path | None) -> dict[str, object]:
        """Return the fields of an entry of ``results``."""
        run = self.result.run
        return {
            "property": self.name,
            "verdict": self.verdict.value,
            "violating_runs": self.result.violated,
            "vacuous_runs": self.result.vacuous,
            "run": self.result.number,
            "steps": None if run is None else len(run.deliveries),
            "predictions": None if run is None else _spell_predictions(run),
            "byzantine": None if run is None else list(run.faulty),
            "trace": None if trace_file is None else str(trace_file),
        }


class SimulationReport(TableReport):
    """What a ``series`` of random runs within a ``scope`` has found."""

    schema = 1
    offers = ()
    verdicts: list[SimulationVerdict]

    def __init__(self, scope: Scope, series: Series, simulated: Simulated) -> None:
        self.scope = scope
        self.series = series
        self.simulated = simulated
        self.notes = tuple(_note_early_ends(scope.question.samples, simulated))
        self.verdicts = [
            SimulationVerdict(
                name=result.name, verdict=result.verdict, result=result, runs=simulated.all_runs
            )
            for result in simulated.results
        ]
        self._violated = [result for result in simulated.results if result.run is not None]
        self._first = min(
            self._violated, key=lambda result: find_place_in_paper(result.name), default=None
        )

    @cached_property
    def counterexample(self) -> Trace | None:
        """The run of the first violated property, unless it is too long for a trace file."""
        return None if self._first is None else self._record(self._first)

    def collect_counterexamples(self) -> dict[str, Trace]:
        """Return violated property -> its run, without those too long for a trace file."""
        traces = {result.name: self._record(result) for result in self._violated}
        return {name: trace for name, trace in traces.items() if trace is not None}

    def _record(self, result: SimulatedProperty) -> Trace | None:
        if result.run is None or is_too_large(result.run):
            return None
        entry = next(entry for entry in self.scope.question.properties if entry.name == result.name)
        sentence = self.describe_scope()
        return poqi_traces.record(
            result.run,
            entry,
            profile=self.scope.profile,
            scope=sentence,
            command=this_command(self.scope.question),
            is_ordered=self.scope.question.is_ordered,
        )

    def _name_runs(self) -> str:
        first = self.series.first
        runs = self.simulated.runs
        which = f"runs {first} to {first + runs - 1}" if runs else "no run"
        late = ", each beside one with late crashes" if self.simulated.late_runs else ""
        return f"{which} of seed {self.series.seed}{late}"

    def describe_scope(self) -> str:
        """Return the scope as a sentence."""
        return (
            f"Scope: {self._name_runs()}, drawn at random, of {describe_runs(self.scope)}; finding "
            "nothing in them proves nothing."
        )

    def tabulate_scope(self) -> str:
        """Return the scope as a table."""
        searched = f"{self._name_runs()}, at random; finding nothing in them proves nothing"
        return scope_table([*list_runs(self.scope), ("searched", searched)])

    def explain_missing_trace(self) -> str:
        """Say that no run was found, or how to repeat one that is too long for a file."""
        if (first := self._first) is None:
            return super().explain_missing_trace()
        return (
            f"run {first.number}, which violates {first.name}, is too long for a trace file; "
            f"--seed {self.series.seed} --first-run {first.number} --runs 1 repeats it"
        )

    def point_to_run(self, name: str, file: Path | None) -> str:
        """Return the command that shrinks and shows the saved run."""
        if file is None:
            return ""
        if self.scope.question.is_ordered:  # A shorter run may lack the common order.
            return super().point_to_run(name, file)
        return f"Counterexample to {name}: poqi trace shrink {shlex.quote(str(file))} | poqi show -"

    def build_table(self, *, is_verbose: bool = False) -> VerdictTable:
        """Return the table, with the seed and the counts."""
        scope, simulated = self.scope, self.simulated
        speed = simulated.all_runs / max(simulated.seconds, 0.001)
        effort = (
            f"{self._name_runs()}: {counted(simulated.steps, 'step')}; "
            f"{counted(simulated.decided, 'sample')} decided by every honest node; "
            f"{simulated.seconds:.1f} s, {speed:,.1f} runs/s"
        )
        entries = sorted(self.verdicts, key=lambda entry: find_place_in_paper(entry.name))
        return VerdictTable(
            describe_protocol(scope),
            describe_faults(scope),
            describe_bounds(scope),
            [entry.as_row() for entry in entries],
            [effort, *(f"note: {note}" for note in self.notes)],
            ["Finding nothing in random runs proves nothing."],
            order=describe_order(scope.question),
        )

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields that follow the verdict."""
        files = {} if self._first is None else {self._first.name: trace_file}
        return {
            "seed": self.series.seed,
            "first_run": self.series.first,
            "runs": self.simulated.runs,
            "late_runs": self.simulated.late_runs,
            "results": [entry.as_json(files.get(entry.name)) for entry in self.verdicts],
            "steps": self.simulated.steps,
            "decided_samples": self.simulated.decided,
            "seconds": round(self.simulated.seconds, 3),
            "notes": self.notes,
            "scope": self.describe_scope(),
            **list_edit_fields(self.scope.edits),
        }


def try_random_runs(request: SimulationRequest) -> SimulationReport:
    """Draw the runs that a request asks for.

    Raises:
        CommandError: an edited rule has a mistake, or the trace file cannot be written.
    """
    question = request.build_question()
    check_writable(request.trace, FileKind.TRACE)
    series = request.series.begin_series()
    with StepProgress(series.runs, "runs") as progress:
        try:
            simulated = simulate(question, series, progress)
        except QuestionError as error:
            raise CommandError(str(error)) from error
    return SimulationReport(Scope(request.question.profile, question), series, simulated)


def _note_early_ends(samples: int, simulated: Simulated) -> Iterator[str]:
    """Yield a note if most runs end within the first half of their ``samples``."""
    if 2 * simulated.early_ends > simulated.runs:
        yield (
            f"most runs ended within the first half of their {samples} samples, so the later "
            "samples were hardly tried"
        )


def _spell_predictions(run: Run) -> str:
    """Format the nodes' predictions in the syntax of ``--predictions``."""
    nodes = range(run.config.nodes)
    return ",".join(pattern_text(tuple(map(row.get, nodes))) for row in run.predicted)

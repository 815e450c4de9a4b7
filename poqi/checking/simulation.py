"""Random runs of PoQI's protocol, for ``poqi simulate`` and :func:`poqi.simulate`."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import poqi_traces
from poqi.checking.loading import this_command
from poqi.checking.report import VerdictReport, align_verdicts
from poqi.checking.requests import SimulationRequest
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import describe_runs, list_runs
from poqi.checking.verdicts import PropertyVerdict
from poqi_checker.instance import QuestionError, pattern_text
from poqi_checker.poqi_protocol.adversary.simulation import (
    Simulated,
    SimulatedProperty,
    simulate,
)
from poqi_checker.random_runs import Series
from poqi_common.errors import CommandError
from poqi_common.output import FileKind, check_writable
from poqi_common.progress import StepProgress
from poqi_common.terminal import fitted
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
                f"{result.number} after {len(result.run.deliveries):,} steps, predictions "
                f"{_spell_predictions(result.run)}"
            )
        if self.runs and result.vacuous == self.runs:
            return "undetermined: its premise never occurred"
        return "undetermined: no violation was found"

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


class SimulationReport(VerdictReport):
    """What a ``series`` of random runs within a ``scope`` has found."""

    schema = 1

    def __init__(self, scope: Scope, series: Series, simulated: Simulated) -> None:
        self.scope = scope
        self.series = series
        self.simulated = simulated
        self.notes = ()
        self.verdicts = [
            SimulationVerdict(
                name=result.name, verdict=result.verdict, result=result, runs=simulated.runs
            )
            for result in simulated.results
        ]
        self._violated = [result for result in simulated.results if result.run is not None]

    @cached_property
    def counterexample(self) -> Trace | None:
        """The run of the first violated property, unless it is too long for a trace file."""
        return self._record(self._violated[0]) if self._violated else None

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
            result.run, entry, profile=self.scope.profile, scope=sentence, command=this_command()
        )

    def _name_runs(self) -> str:
        first = self.series.first
        runs = self.simulated.runs
        which = f"runs {first} to {first + runs - 1}" if runs else "no run"
        return f"{which} of seed {self.series.seed}"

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

    def describe_trace_file(self, file: Path) -> str | None:
        """Say which run is in ``file``, or how to repeat one that is too long for it."""
        if not self._violated:
            return None
        first = self._violated[0]
        run = f"run {first.number}, which violates {first.name},"
        if self.counterexample is not None:
            return f"{run} is in {file}; poqi trace shrink {file} | poqi show -"
        repeat = f"--seed {self.series.seed} --first-run {first.number} --runs 1"
        return f"{run} is too long for a trace file; {repeat} repeats it"

    def as_text(self, *, is_verbose: bool) -> str:
        """Return the verdicts, the counts and the scope."""
        simulated = self.simulated
        speed = simulated.runs / max(simulated.seconds, 0.001)
        effort = (
            f"seed {self.series.seed}: {simulated.runs:,} runs, {simulated.steps:,} steps; "
            f"{simulated.decided:,} samples decided by every honest node; "
            f"{simulated.seconds:.1f} s, {speed:,.1f} runs/s"
        )
        lines = [*align_verdicts(self.describe_verdicts()), "", effort, self.tabulate_scope()]
        return fitted("\n".join(lines))

    def list_fields(self, trace_file: Path | None) -> dict[str, object]:
        """Return the JSON fields that follow the verdict."""
        is_written = trace_file is not None and self.counterexample is not None
        files = {self._violated[0].name: trace_file} if is_written else {}
        return {
            "seed": self.series.seed,
            "first_run": self.series.first,
            "runs": self.simulated.runs,
            "results": [entry.as_json(files.get(entry.name)) for entry in self.verdicts],
            "steps": self.simulated.steps,
            "decided_samples": self.simulated.decided,
            "seconds": round(self.simulated.seconds, 3),
            "scope": self.describe_scope(),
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


def _spell_predictions(run: Run) -> str:
    """Format the nodes' predictions in the syntax of ``--predictions``."""
    nodes = range(run.config.nodes)
    return ",".join(pattern_text(tuple(map(row.get, nodes))) for row in run.predicted)

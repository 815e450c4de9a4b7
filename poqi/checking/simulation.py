"""The way from the options of ``poqi simulate`` to its report; also for :func:`poqi.simulate`."""

import argparse
import secrets
from dataclasses import replace
from pathlib import Path

import poqi_traces
from poqi.checking.custom import SIMULATE_OPTIONS, refuse_others, simulate_protocol
from poqi.checking.loading import this_command
from poqi.checking.options import add_question_options, question_of, require_nodes
from poqi.checking.printing import CheckReport, add_output_options
from poqi.checking.scope import rows_of_subject, subject_of
from poqi.checking.scope_table import scope_table
from poqi.options.common import seconds, whole_number_from
from poqi_checker.instance import QuestionError, pattern_text
from poqi_checker.poqi_protocol.adversary.simulation import (
    Simulated,
    SimulatedProperty,
    simulate,
)
from poqi_checker.question import Question
from poqi_checker.random_runs import Series
from poqi_common.errors import CommandError
from poqi_common.output import check_writable
from poqi_common.progress import StepProgress
from poqi_common.resources import cores
from poqi_core.runs.run import Run
from poqi_traces.itf.file import is_too_large

USUAL_RUNS = 1_000
"""The default number of random runs, if the user gives neither a count nor a time limit."""


def add_simulation_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options of ``poqi simulate``."""
    parser.set_defaults(engine="full", drawn=True)
    parser.add_argument("file", metavar="FILE.py", nargs="?", help=argparse.SUPPRESS)
    add_question_options(parser)
    add_output_options(parser)
    runs = parser.add_argument_group("runs")
    runs.add_argument(
        "--runs",
        type=whole_number_from(1),
        metavar="R",
        help=f"number of runs (default: {USUAL_RUNS:,}, or as many as fit into --max-seconds)",
    )
    runs.add_argument("--max-seconds", type=seconds, metavar="S", help="stop after S seconds")
    runs.add_argument(
        "--seed",
        type=int,
        metavar="S",
        help="seed of the random runs; the same seed repeats them (default: a new one)",
    )
    runs.add_argument(
        "--first-run",
        type=whole_number_from(0),
        default=0,
        metavar="K",
        help="number of the first run (default: 0)",
    )
    runs.add_argument(
        "--workers",
        type=whole_number_from(1),
        metavar="K",
        help="number of processes (default: one for each core)",
    )


def try_random_runs(arguments: argparse.Namespace, *, keeps_runs: bool = False) -> CheckReport:
    """Try random runs of the protocol that the options name.

    Args:
        arguments: the options that :func:`add_simulation_options` declares.
        keeps_runs: True if the caller wants a counterexample to each violated property.

    Raises:
        CommandError: options are invalid or contradict each other.
    """
    if arguments.file is not None:
        refuse_others(arguments, add_simulation_options, SIMULATE_OPTIONS)
        return simulate_protocol(arguments, _series(arguments))
    require_nodes(arguments, "simulate")
    question = question_of(arguments)
    check_writable(arguments.trace)
    series = _series(arguments)
    with StepProgress(series.runs, "runs") as progress:
        try:
            simulated = simulate(question, series, progress)
        except QuestionError as error:
            raise CommandError(str(error)) from error
    report = _report(arguments, question, series, simulated)
    if not keeps_runs:
        return report
    traces = {
        result.name: _trace(arguments, question, result.name, result.run, report.scope)
        for result in simulated.results
        if result.run is not None and not is_too_large(result.run)
    }
    return replace(report, counterexamples=traces)


def _trace(
    arguments: argparse.Namespace, question: Question, name: str, run: Run, scope: str
) -> poqi_traces.Trace:
    """Record a run that violates the property called ``name``."""
    entry = next(entry for entry in question.properties if entry.name == name)
    return poqi_traces.record(
        run, entry, profile=arguments.profile, scope=scope, command=this_command()
    )


def _series(arguments: argparse.Namespace) -> Series:
    """Build the settings of the random runs from the command-line options."""
    budget: float | None = arguments.max_seconds
    runs: int | None = arguments.runs
    seed: int | None = arguments.seed
    return Series(
        seed=secrets.randbelow(2**32) if seed is None else seed,
        runs=USUAL_RUNS if runs is None and budget is None else runs,
        seconds=budget,
        workers=arguments.workers or cores(),
        first=arguments.first_run,
    )


def _report(
    arguments: argparse.Namespace, question: Question, series: Series, simulated: Simulated
) -> CheckReport:
    """Return the report on random runs of PoQI's protocol."""
    runs, results = simulated.runs, simulated.results
    which = f"runs {series.first} to {series.first + runs - 1}" if runs else "no run"
    subject = subject_of(arguments.profile, question)
    searched = f"{which} of seed {series.seed}, at random; finding nothing in them proves nothing"
    scope = (
        f"Scope: {which} of seed {series.seed}, drawn at random, of {subject}; finding nothing in "
        "them proves nothing."
    )
    file: Path | None = arguments.trace
    first = next((result for result in results if result.run is not None), None)
    trace = hint = None
    if file is not None and first is not None and first.run is not None:
        hint = f"run {first.number}, which violates {first.name}, "
        if is_too_large(first.run):
            repeat = f"--seed {series.seed} --first-run {first.number} --runs 1"
            hint += f"is too long for a trace file; {repeat} repeats it"
        else:
            hint += f"is in {file}; poqi trace shrink {file} | poqi show -"
            trace = _trace(arguments, question, first.name, first.run, scope)
    return CheckReport(
        simulated.verdict,
        scope,
        scope_table=scope_table(
            [*rows_of_subject(arguments.profile, question), ("searched", searched)]
        ),
        verdicts={result.name: _finding(result, runs) for result in results},
        effort=(
            f"seed {series.seed}: {runs:,} runs, {simulated.steps:,} steps; "
            f"{simulated.decided:,} samples decided by every honest node; "
            f"{simulated.seconds:.1f} s, {runs / max(simulated.seconds, 0.001):,.1f} runs/s"
        ),
        fields={
            "seed": series.seed,
            "first_run": series.first,
            "runs": runs,
            "results": [
                _fields(result, file if trace and result is first else None) for result in results
            ],
            "steps": simulated.steps,
            "decided_samples": simulated.decided,
            "seconds": round(simulated.seconds, 3),
        },
        counterexample=trace,
        shows_run=False,
        hint=hint,
    )


def _predictions(run: Run) -> str:
    """Format the nodes' predictions in the syntax of ``--predictions``."""
    nodes = range(run.config.nodes)
    return ",".join(pattern_text(tuple(map(row.get, nodes))) for row in run.predicted)


def _fields(result: SimulatedProperty, file: Path | None) -> dict[str, object]:
    """Return the JSON fields of one property, whose counterexample goes to ``file``."""
    return {
        "property": result.name,
        "verdict": result.verdict.value,
        "violating_runs": result.violated,
        "vacuous_runs": result.vacuous,
        "run": result.number,
        "steps": None if result.run is None else len(result.run.deliveries),
        "predictions": None if result.run is None else _predictions(result.run),
        "byzantine": None if result.run is None else list(result.run.faulty),
        "trace": None if file is None else str(file),
    }


def _finding(result: SimulatedProperty, runs: int) -> str:
    """Describe whether, and how often, the runs violate a property."""
    if result.run is None:
        if runs and result.vacuous == runs:
            return "undetermined: its premise never occurred"
        return "undetermined: no violation was found"
    return (
        f"violated in {result.violated:,} of {runs:,} runs, first in run {result.number} after "
        f"{len(result.run.deliveries):,} steps, predictions {_predictions(result.run)}"
    )

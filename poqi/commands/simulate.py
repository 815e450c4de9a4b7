"""Try random runs of the protocol, if there are too many for poqi check.

Examples:
  poqi simulate -n 100 -f 33 --max-seconds 60
  poqi simulate -n 4 -f 1 --reading check_final=no --property decided-validity --trace out.itf.json
  poqi simulate -n 7 -f 2 --profile hardened --network rounds --samples 10 --runs 200 --seed 1
  poqi simulate -n 4 -f 1 --seed 5 --first-run 17 --runs 1     (run 17 of seed 5 alone)

It never proves that a property holds, since a run that was not tried may break it.
Exit status: 1 a property is violated, 2 wrong options, 3 no violation was found.
"""

import argparse
import json
import secrets
import sys
from pathlib import Path

import poqi_traces
from poqi.checking.custom import SIMULATE_OPTIONS, refuse_others, simulate_protocol
from poqi.checking.loading import this_command
from poqi.checking.options import add_question_options, question_of, require_nodes
from poqi.checking.printing import add_output_options, verdict_lines, write_counterexample
from poqi.checking.scope import subject_of
from poqi.command_line.options import seconds, whole_number_from
from poqi_checker.instance import pattern_text
from poqi_checker.poqi_protocol.simulation.run import (
    USUAL_RUNS,
    Campaign,
    Simulated,
    SimulatedProperty,
    simulate,
)
from poqi_common.errors import Exit
from poqi_common.output import check_writable, print_answer
from poqi_common.progress import StepProgress
from poqi_common.resources import cores
from poqi_common.terminal import fitted
from poqi_core.runs.run import Run
from poqi_core.version import format_fields
from poqi_traces.itf.file import is_too_large


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]\n       %(prog)s FILE.py [options]"
    parser.set_defaults(engine="full", drawn=True)
    parser.add_argument("file", metavar="FILE.py", nargs="?", help=argparse.SUPPRESS)
    add_question_options(parser)
    add_output_options(parser)
    runs = parser.add_argument_group("runs")
    runs.add_argument(
        "--runs",
        type=whole_number_from(1),
        metavar="R",
        help=f"number of runs ({USUAL_RUNS:,}, or as many as fit into --max-seconds)",
    )
    runs.add_argument("--max-seconds", type=seconds, metavar="S", help="stop after S seconds")
    runs.add_argument(
        "--seed",
        type=int,
        metavar="S",
        help="seed of the random runs; the same seed repeats them (a new one)",
    )
    runs.add_argument(
        "--first-run",
        type=whole_number_from(0),
        default=0,
        metavar="K",
        help="number of the first run (0)",
    )
    runs.add_argument(
        "--workers",
        type=whole_number_from(1),
        metavar="K",
        help="number of processes (one for each core)",
    )


def run(arguments: argparse.Namespace) -> int:
    """Try random runs, and print which properties they break."""
    if arguments.file is not None:
        refuse_others(arguments, configure, SIMULATE_OPTIONS)
        endless = arguments.runs is None and arguments.max_seconds is not None
        return simulate_protocol(
            arguments, sys.maxsize if endless else arguments.runs or USUAL_RUNS
        )
    require_nodes(arguments, "simulate")
    campaign = _campaign(arguments)
    trace: Path | None = arguments.trace
    check_writable(trace)
    with StepProgress(campaign.runs, "runs") as progress:
        simulated = simulate(campaign, progress)
    last = campaign.first + simulated.runs - 1
    which = f"runs {campaign.first} to {last}" if simulated.runs else "no run"
    scope = (
        f"Scope: {which} of seed {campaign.seed}, drawn at random, of "
        f"{subject_of(arguments.profile, campaign.question)}; finding nothing in them proves "
        "nothing."
    )
    violated = next((result for result in simulated.results if result.run is not None), None)
    run = None if violated is None or trace is None else violated.run
    is_written = run is not None and not is_too_large(run)
    if arguments.json:
        answer = _as_json(campaign, simulated, scope, trace if is_written else None)
    else:
        answer = fitted(_as_text(campaign, simulated, scope))
    print_answer(answer, trace)
    if violated is None or run is None:
        write_counterexample(arguments, None)
        return Exit.of_verdict(simulated.verdict.value)
    subject = f"run {violated.number}, which violates {violated.name},"
    if is_written:
        recorded = poqi_traces.record(
            run, violated.name, profile=arguments.profile, scope=scope, command=this_command()
        )
        hint = f"{subject} is in {trace}; poqi trace shrink {trace} | poqi show -"
        write_counterexample(arguments, recorded, hint)
    elif not arguments.json:
        repeat = f"--seed {campaign.seed} --first-run {violated.number} --runs 1"
        print_answer(f"{subject} is too long for a trace file; {repeat} repeats it", trace)
    return Exit.VIOLATED


def _campaign(arguments: argparse.Namespace) -> Campaign:
    """Build the settings of the random runs from the command-line options."""
    budget: float | None = arguments.max_seconds
    runs: int | None = arguments.runs
    seed: int | None = arguments.seed
    return Campaign(
        question_of(arguments),
        seed=secrets.randbelow(2**32) if seed is None else seed,
        first=arguments.first_run,
        runs=USUAL_RUNS if runs is None and budget is None else runs,
        seconds=budget,
        workers=arguments.workers or cores(),
    )


def _predictions(run: Run) -> str:
    """Format the nodes' predictions in the syntax of ``--predictions``."""
    nodes = range(run.config.nodes)
    return ",".join(pattern_text(tuple(map(row.get, nodes))) for row in run.predicted)


def _as_json(campaign: Campaign, simulated: Simulated, scope: str, trace: Path | None) -> str:
    """Return the result as one JSON object.

    ``trace`` is the file with the counterexample to the first violated property, or None.
    """
    traced = next((result.name for result in simulated.results if result.run is not None), None)
    return json.dumps(
        {
            **format_fields(1, "schema"),
            "verdict": simulated.verdict.value,
            "seed": campaign.seed,
            "first_run": campaign.first,
            "runs": simulated.runs,
            "results": [
                {
                    "property": result.name,
                    "verdict": result.verdict.value,
                    "violating_runs": result.violated,
                    "vacuous_runs": result.vacuous,
                    "run": result.number,
                    "steps": None if result.run is None else len(result.run.deliveries),
                    "predictions": None if result.run is None else _predictions(result.run),
                    "byzantine": None if result.run is None else list(result.run.faulty),
                    "trace": str(trace) if trace and result.name == traced else None,
                }
                for result in simulated.results
            ],
            "steps": simulated.steps,
            "decided_samples": simulated.decided,
            "seconds": round(simulated.seconds, 3),
            "scope": scope,
        },
        indent=1,
    )


def _as_text(campaign: Campaign, simulated: Simulated, scope: str) -> str:
    findings = {result.name: _finding(result, simulated.runs) for result in simulated.results}
    effort = (
        f"seed {campaign.seed}: {simulated.runs:,} runs, {simulated.steps:,} steps; "
        f"{simulated.decided:,} samples decided by every honest node; {simulated.seconds:.1f} s, "
        f"{simulated.runs / max(simulated.seconds, 0.001):,.1f} runs/s"
    )
    return "\n".join([*verdict_lines(findings), "", effort, scope])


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

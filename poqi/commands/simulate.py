"""Try random runs, if there are too many for poqi check.

Examples:
  poqi simulate -n 100 -f 33 --max-seconds 60
  poqi simulate -n 4 -f 1 --reading check_final=no --property decided-validity --trace out.itf.json
  poqi simulate -n 7 -f 2 --profile hardened --network rounds --samples 10 --runs 200 --seed 1
  poqi simulate -n 4 -f 1 --seed 5 --first-run 17 --runs 1     (run 17 of seed 5 alone)

With --fault crash and more than two samples, each run has a second one beside it, in which nodes
crash late.

It never proves that a property holds, since a run that was not tried may break it.
Exit status: 1 a property is violated, 2 wrong options, 3 no violation was found.
"""

import argparse

from poqi.checking.report import CheckReport, print_report
from poqi.checking.requests import (
    USUAL_RUNS,
    CustomSimulationRequest,
    RunSettings,
    SimulationRequest,
)
from poqi.checking.simulation import try_random_runs
from poqi.options.common import seconds, whole_number_from
from poqi.options.question import (
    add_output_options,
    add_question_options,
    read_question,
    refuse_for_custom_protocol,
)

_FOR_CUSTOM_PROTOCOLS = "file", "property", "trace", "runs", "seed", "max_seconds", "workers"


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]\n       %(prog)s FILE.py [options]"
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


def read_request(arguments: argparse.Namespace) -> SimulationRequest | CustomSimulationRequest:
    """Return the random runs that the options ask for.

    Raises:
        CommandError: options are missing or invalid, or contradict each other.
    """
    series = RunSettings(
        runs=arguments.runs,
        seed=arguments.seed,
        first_run=arguments.first_run,
        max_seconds=arguments.max_seconds,
        workers=arguments.workers,
    )
    if arguments.file is None:
        return SimulationRequest(read_question(arguments, "simulate"), series, arguments.trace)
    refuse_for_custom_protocol(arguments, configure, _FOR_CUSTOM_PROTOCOLS)
    properties = tuple(arguments.property or ())
    return CustomSimulationRequest(arguments.file, properties, series, arguments.trace)


def run(arguments: argparse.Namespace) -> int:
    """Try random runs, and print which properties they break."""
    request = read_request(arguments)
    report: CheckReport
    if isinstance(request, SimulationRequest):
        report = try_random_runs(request)
    else:
        from poqi.checking.custom import simulate_protocol  # Only this needs the extension.

        report = simulate_protocol(request)
    return print_report(report, request.trace, as_json=arguments.json)

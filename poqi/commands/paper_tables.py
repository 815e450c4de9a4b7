"""Repeat the experiments of the paper, and print the results beside its Tables I and II.

Examples:
  poqi paper tables > tables.md
  poqi paper tables --all --samples 500 --seeds 1
  poqi paper tables --outputs svhn.npz --reading quorum=majority

If the command was interrupted, run it again: it continues with the runs that are missing.  After
you have changed the code, choose another folder for finished runs with --output.

PoQI is run with the profile experiments.  --profile and --reading add rows for another protocol;
--reading alone changes the profile paper.
"""

import argparse
from pathlib import Path

from poqi.options.common import add_readings_options, readings_for_classes, whole_number_from
from poqi_common.errors import CommandError, Exit
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress
from poqi_common.resources import cores
from poqi_common.terminal import print_warnings
from poqi_runner.errors import DataError
from poqi_runner.paper.experiments import (
    SEEDS,
    VARIANTS,
    Case,
    CaseResult,
    earlier_variants,
    experiments,
    is_of_earlier_release,
    run_experiment,
    source_of,
    variant_with,
)
from poqi_runner.paper.tables import tables_page
from poqi_runner.reading.bundled import SHIPPED, shipped_outputs
from poqi_runner.voting.rules import RulesError


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options]"
    parser.add_argument(
        "--outputs",
        metavar="FILE",
        type=Path,
        nargs="+",
        default=[shipped_outputs(name) for name in SHIPPED],
        help="files of poqi paper outputs, one per data set (default: the bundled ones)",
    )
    parser.add_argument(
        "--all", action="store_true", help="every attack, profile and aggregation; takes an hour"
    )
    add_readings_options(parser, default=None)
    parser.add_argument(
        "--samples", metavar="K", type=int, help="only the first K samples (default: all)"
    )
    parser.add_argument(
        "--seeds",
        metavar="S",
        type=whole_number_from(1),
        default=SEEDS,
        help=f"number of random seeds for each experiment (default: {SEEDS})",
    )
    parser.add_argument(
        "--workers",
        metavar="K",
        type=whole_number_from(1),
        default=cores(),
        help="number of processes (default: one for each core)",
    )
    parser.add_argument(
        "--output",
        metavar="DIR",
        type=Path,
        default=Path("poqi-tables"),
        help="folder for finished runs (default: poqi-tables)",
    )


def run(arguments: argparse.Namespace) -> int:
    """Run the experiments that have no stored result yet, and print the tables."""
    if not is_of_earlier_release(arguments.output):
        return _run(arguments)
    note = (
        f"an earlier release began {arguments.output}, so the tables keep its rows: hardened means "
        "outcome=vote; for the profile experiments and today's hardened, name a new --output"
    )
    print_warnings("paper tables", [note])
    with earlier_variants():
        return _run(arguments)


def _run(arguments: argparse.Namespace) -> int:
    folder: Path = arguments.output
    try:
        folder.mkdir(parents=True, exist_ok=True)
        variants = _variants(arguments)
        sources = [source_of(path, arguments.samples) for path in arguments.outputs]
        all_runs = list(experiments(sources, variants, arguments.seeds, every_attack=arguments.all))
        # Runs with more liars take longer; they go first, so that no worker is idle in the end.
        longest_first = sorted(all_runs, key=lambda run: -len(run[0].faulty))
        finished = {}
        with StepProgress(len(all_runs), "runs") as progress:
            for seeded, result in in_processes(
                lambda seeded: run_experiment(*seeded, folder), longest_first, arguments.workers
            ):
                finished[seeded] = result
                progress(len(finished))
    except (DataError, RulesError) as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            f"interrupted; finished runs are kept in {folder}, and the same command resumes from "
            "there",
            Exit.INTERRUPTED,
        ) from None
    results: dict[Case, list[CaseResult]] = {}
    for case, seed in all_runs:
        results.setdefault(case, []).append(finished[case, seed])
    print(tables_page(results, every_attack=arguments.all))
    return Exit.OK


def _variants(arguments: argparse.Namespace) -> list[str]:
    """Return the variants of the protocol that get rows."""
    variants = list(VARIANTS) if arguments.all else [next(iter(VARIANTS))]
    if arguments.profile is not None or arguments.reading:
        arguments.profile = arguments.profile or "paper"
        name = ", ".join(["PoQI", arguments.profile, *sorted(arguments.reading)])
        variants.append(variant_with(readings_for_classes(arguments), name))
    return list(dict.fromkeys(variants))

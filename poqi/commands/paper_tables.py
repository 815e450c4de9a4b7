"""Repeat the paper's experiments, and print its Tables I and II.

Examples:
  poqi paper tables > tables.md
  poqi paper tables --all --samples 500 --seeds 1
  poqi paper tables --outputs poqi-outputs --data-set svhn

--outputs takes what poqi evaluate takes, or a file of poqi paper outputs for each data set.  Your
own outputs stand beside published figures only if --data-set names their data set.

If the command was interrupted, run it again: it continues with the runs that are missing.  After
you have changed the rules, it makes all runs again.

PoQI is run with the profile experiments.  --profile and --reading add rows for another protocol;
--reading alone changes the profile paper.  Missing answers would vote for the first class, so they
need --profile experiments.
"""

import argparse
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

from poqi.arguments.readings import select_readings_for_classes
from poqi.arguments.values import MOST_SEEDS, MOST_WORKERS
from poqi.evaluating.asking import ask_models
from poqi.evaluating.inputs import describe_reading
from poqi.evaluating.paper_data_sets import TableSource, read_data_sets
from poqi.evaluating.source import AnswerSource
from poqi.evaluating.votes import describe_stand_ins, warnings_about_missing_votes, would_stand_in
from poqi.experimenting.running import open_store
from poqi.options.answers import add_source_options, read_source, spell_source
from poqi.options.common import add_readings_options, whole_number_from
from poqi_common.errors import CommandError, Exit
from poqi_common.resources import cores
from poqi_common.terminal import measure_width, print_warnings
from poqi_common.words import without_passwords
from poqi_core import ConfigError
from poqi_core.readings import Readings
from poqi_ensembles.experiments.schedule import run_all
from poqi_ensembles.paper.experiments import SEEDS, VARIANTS, design_of
from poqi_ensembles.paper.tables import DataSetResult, tables_page
from poqi_runner.errors import DataError
from poqi_runner.paper.published import DATA_SETS


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options]"
    add_source_options(parser, has_data_set=False)
    parser.add_argument(
        "--data-set",
        dest="papers_data_set",
        choices=DATA_SETS,
        metavar="NAME",
        help=f"what the outputs are for: {', '.join(DATA_SETS)}",
    )
    parser.add_argument(
        "--all", action="store_true", help="every attack, profile and aggregation; takes an hour"
    )
    add_readings_options(parser, default=None)
    parser.add_argument(
        "--seeds",
        metavar="S",
        type=whole_number_from(1, MOST_SEEDS),
        default=SEEDS,
        help=f"number of random seeds for each experiment (default: {SEEDS})",
    )
    parser.add_argument(
        "--workers",
        metavar="K",
        type=whole_number_from(1, MOST_WORKERS),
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
    """Run the experiment of each data set, and print the tables."""
    variants = _variants(arguments)
    folder = arguments.output
    if arguments.model and not arguments.inputs:
        arguments.data_set = arguments.papers_data_set
    results = []
    try:
        asked = ask_models(read_source(arguments), "paper tables", needs_truth=True)
        for data in read_data_sets(asked, arguments.papers_data_set):
            _report_reading(data, variants, arguments.profile)
            source = data.evaluated
            design = design_of(source, variants, arguments.seeds, every_attack=arguments.all)
            store = open_store(source.ensemble, folder)
            runs = run_all(source.ensemble, design, store, arguments.workers)
            command = _spell_evaluation(arguments, data.source)
            renumbering = data.reading.renumbering if data.reading else ""
            results.append(DataSetResult(source, design, runs, command, renumbering))
    except (DataError, ConfigError) as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            f"interrupted; finished runs are kept in {folder}, and the same command resumes from "
            "there",
            Exit.INTERRUPTED,
        ) from None
    print(tables_page(results, every_attack=arguments.all, width=measure_width(sys.stdout)))
    return Exit.OK


def _report_reading(
    data: TableSource, variants: Mapping[str, Readings], profile: str | None
) -> None:
    """Say on stderr how a user's files were understood, so that stdout has only the tables.

    Raises:
        CommandError: missing answers would vote in a profile that the user has not named.
    """
    if data.reading is None:
        return
    if description := describe_reading(data.source, data.reading):
        print(f"{description}\n", file=sys.stderr)
    # The first variant is the paper's, which has no abstention.
    remedy = "give these outputs to poqi evaluate --profile hardened"
    published = next(iter(variants.values()))
    if profile != "experiments" and would_stand_in(data.reading, published):
        raise CommandError(
            f"{describe_stand_ins()}; to count them as missing, {remedy}; to let them vote, give "
            "--profile experiments"
        )
    missing = warnings_about_missing_votes(data.reading, published, remedy)
    print_warnings("paper tables", [*data.warnings, *missing])


def _spell_evaluation(arguments: argparse.Namespace, source: AnswerSource) -> str:
    """Return the command that evaluates the outputs for one of the data sets."""
    outputs = [*source.paths] if arguments.outputs else None
    own = {"outputs": outputs, "data_set": source.data_set or arguments.data_set, "fresh": None}
    words = spell_source(argparse.Namespace(**vars(arguments) | own))
    return without_passwords(shlex.join(["poqi", "evaluate", *words]))


def _variants(arguments: argparse.Namespace) -> Mapping[str, Readings]:
    """Return the variants of the protocol that get rows, by their names."""
    variants = dict([*VARIANTS.items()][: None if arguments.all else 1])
    if arguments.profile is not None or arguments.reading:
        arguments.profile = arguments.profile or "paper"
        readings = select_readings_for_classes(arguments.profile, arguments.reading)
        new = ", ".join(["PoQI", arguments.profile, *sorted(arguments.reading)])
        variants[next((name for name in VARIANTS if VARIANTS[name] == readings), new)] = readings
    return variants

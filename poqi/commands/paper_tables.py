"""Repeat the paper's experiments, and print its Tables I and II.

Examples:
  poqi paper tables > tables.md
  poqi paper tables --all --samples 500 --seeds 1
  poqi paper tables --outputs svhn.npz --reading quorum=majority

If the command was interrupted, run it again: it continues with the runs that are missing.  After
you have changed the rules, it makes all runs again.

PoQI is run with the profile experiments.  --profile and --reading add rows for another protocol;
--reading alone changes the profile paper.
"""

import argparse
from collections.abc import Mapping
from pathlib import Path

from poqi.arguments.readings import select_readings_for_classes
from poqi.experimenting.running import open_store
from poqi.options.common import add_readings_options, whole_number_from
from poqi_common.core_edits import edited_rules
from poqi_common.errors import CommandError, Exit
from poqi_common.resources import cores
from poqi_common.terminal import print_warnings
from poqi_core import ConfigError
from poqi_core.readings import Readings
from poqi_runner.errors import DataError
from poqi_runner.experiments.schedule import run_all
from poqi_runner.paper.earlier_runs import EarlierRuns, runs_without_digest, variants_of
from poqi_runner.paper.experiments import SEEDS, VARIANTS, design_of, source_of
from poqi_runner.paper.tables import DataSetResult, tables_page
from poqi_runner.reading.bundled import SHIPPED, shipped_outputs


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
    """Run the experiment of each data set, and print the tables."""
    variants = _variants(arguments)
    folder = _folder_for_runs(arguments.output)
    results = []
    try:
        for source in [source_of(path, arguments.samples) for path in arguments.outputs]:
            design = design_of(source, variants, arguments.seeds, every_attack=arguments.all)
            store = open_store(source.ensemble, folder)
            earlier = EarlierRuns(arguments.output, source, design)
            load_earlier = (lambda *_: None) if edited_rules() else earlier.load
            runs = run_all(source.ensemble, design, store, arguments.workers, load_earlier)
            results.append(DataSetResult(source, design, runs, earlier.releases))
    except (DataError, ConfigError) as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            f"interrupted; finished runs are kept in {folder or 'the cache'}, and the same command "
            "resumes from there",
            Exit.INTERRUPTED,
        ) from None
    print(tables_page(results, every_attack=arguments.all))
    return Exit.OK


def _folder_for_runs(given: Path) -> Path | None:
    """Return the folder of ``--output``; None, for the cache, if it is an earlier release's."""
    if not runs_without_digest(given):
        return given
    use = "for figures of this release alone, name a new --output"
    if edited_rules():
        use = "they are not used, as your rules are edited"
    note = (
        f"the runs in {given} are of an earlier release; {use}.  They stay as they are, and new "
        "ones are kept in PoQI's cache"
    )
    print_warnings("paper tables", [note])
    return None


def _variants(arguments: argparse.Namespace) -> Mapping[str, Readings]:
    """Return the variants of the protocol that get rows, by their names."""
    known = variants_of(arguments.output)
    if known != VARIANTS:
        note = (
            f"an earlier release began {arguments.output}, so the tables keep its rows: hardened "
            "means outcome=vote; for the profile experiments and today's hardened, name a new "
            "--output"
        )
        print_warnings("paper tables", [note])
    variants = dict([*known.items()][: None if arguments.all else 1])
    if arguments.profile is not None or arguments.reading:
        arguments.profile = arguments.profile or "paper"
        readings = select_readings_for_classes(arguments.profile, arguments.reading)
        new = ", ".join(["PoQI", arguments.profile, *sorted(arguments.reading)])
        variants[next((name for name in known if known[name] == readings), new)] = readings
    return variants

"""The options of ``poqi experiment``, and the way from them to its result; also for Python."""

import argparse
import re
from collections.abc import Callable, Mapping
from functools import cache, partial
from pathlib import Path

from poqi.checking.loading import run_file
from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.source import AnswerSource
from poqi.evaluating.votes import warnings_about_missing_votes
from poqi.experimenting.certified import certified_shares
from poqi.experimenting.running import run_experiment
from poqi.options.answers import add_source_options
from poqi.options.common import whole_number_from
from poqi_common.errors import CommandError
from poqi_common.resources import cores
from poqi_core import ConfigError
from poqi_core.protocols.rules import most_faults
from poqi_runner.experiments.design import (
    Design,
    Titled,
    as_list,
    attackers_of,
    methods_of,
    placements_of,
)
from poqi_runner.experiments.methods import Ensemble, ProtocolMethod
from poqi_runner.experiments.result import Experiment
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.rules import Rules

DEFAULT_METHODS = ("hardened", "majority", "weighted_average", "median")
DEFAULT_ATTACKS = ("random", "adaptive")

_IN_A_FILE = re.compile(r"(.*\.py):(\w+)", re.S)


def add_experiment_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that say what is compared, and on which answers."""
    parser.add_argument(
        "--methods",
        metavar="NAME",
        nargs="+",
        action="extend",
        help=f"what decides (default: {' '.join(DEFAULT_METHODS)})",
    )
    parser.add_argument(
        "--attacks",
        metavar="NAME",
        nargs="+",
        action="extend",
        help=f"how liars lie (default: {' '.join(DEFAULT_ATTACKS)})",
    )
    parser.add_argument(
        "--liars",
        metavar="K",
        nargs="+",
        action="extend",
        help="the last K models, or names such as vgg11,vgg16 (default: 0 to F)",
    )
    parser.add_argument(
        "-f",
        "--faulty",
        metavar="F",
        type=whole_number_from(0),
        help="number of liars that protocols tolerate (default: (N-1)/3)",
    )
    parser.add_argument(
        "--seeds",
        metavar="S",
        type=whole_number_from(1),
        default=1,
        help="number of runs of an attack that draws lots (default: 1)",
    )
    add_source_options(parser)
    running = parser.add_argument_group("running the experiment")
    running.add_argument(
        "--store",
        metavar="DIR",
        type=Path,
        help="folder for finished runs (default: in PoQI's cache folder)",
    )
    running.add_argument(
        "--workers",
        metavar="K",
        type=whole_number_from(1),
        default=cores(),
        help="number of processes (default: one for each core)",
    )


def design_without_liars(arguments: argparse.Namespace) -> Design:
    """Check the methods and attacks, before any model runs; the liars need the models' names.

    Raises:
        CommandError, DataError: one of them does not exist.
    """
    load = cache(run_file)
    methods = DEFAULT_METHODS if arguments.methods is None else arguments.methods
    attacks = DEFAULT_ATTACKS if arguments.attacks is None else arguments.attacks
    return Design(
        methods_of(_with_files(methods, load)),
        attackers_of(_with_files(attacks, load)),
        placements=(),
        seeds=arguments.seeds,
    )


def _with_files(given: object, load: Callable[[Path], Mapping[str, object]]) -> object:
    """Replace each ``FILE.py:NAME`` by what it names, with NAME as its title unless it has one."""

    def loaded(item: object, *, needs_title: bool) -> object:
        parts = _IN_A_FILE.fullmatch(item) if isinstance(item, str) else None
        if parts is None:
            return item
        file, name = parts.groups()
        if not Path(file).is_file():
            raise CommandError(f"there is no Python file {file}")
        found = load(Path(file)).get(name)
        if not callable(found):
            raise CommandError(f"{file} has no function or class {name}")
        return Titled(name, found) if needs_title else found

    if isinstance(given, Mapping):
        return {title: loaded(item, needs_title=False) for title, item in given.items()}
    return [loaded(item, needs_title=True) for item in as_list(given)]


def experiment_of(
    arguments: argparse.Namespace,
    source: AnswerSource,
    design: Design,
    warn: Callable[[str], object],
) -> tuple[LoadedAnswers, Experiment]:
    """Read the answers, and run the experiment with the liars that the options name.

    Raises:
        CommandError, DataError: the answers or options are invalid, or a user's code fails.
    """
    # Rescaling a rounded row would change the labels of a rule that takes the greatest score.
    reading, warnings = load_labelled_answers(source, keeps_probabilities=True)
    outputs = reading.labelled_scores()
    faults = most_faults(outputs.nodes) if arguments.faulty is None else arguments.faulty
    if faults >= outputs.nodes:
        raise CommandError(f"-f must be from 0 to {outputs.nodes - 1}, not {faults}")
    liars = range(faults + 1) if arguments.liars is None else arguments.liars
    design = design._replace(placements=placements_of(liars, outputs.names, reading.aliases))
    ensemble = Ensemble(outputs, faults)
    for method in design.methods:
        if isinstance(method, ProtocolMethod):
            _check_protocol(method, ensemble, has_f=arguments.faulty is not None)
            warnings += warnings_about_missing_votes(reading, method.readings)
            most = max(design.placements, key=len)
            warnings += Rules(most, faults).warnings(outputs.nodes)
    for warning in dict.fromkeys(warnings):
        warn(warning)
    certify = partial(certified_shares, ensemble, design, arguments.workers, warn)
    return reading, run_experiment(
        ensemble, design, folder=arguments.store, workers=arguments.workers, certify=certify
    )


def _check_protocol(method: ProtocolMethod, ensemble: Ensemble, *, has_f: bool) -> None:
    """Check before any run that these models can run a protocol.

    Raises:
        CommandError: they cannot.
    """
    if ensemble.outputs.is_crowd and not has_f:
        raise CommandError(
            f"these voters are a crowd, whose f follows from the votes of each sample, but the "
            f"nodes of {method.title} have one f; give it, such as -f 1"
        )
    try:
        ensemble.config(method.readings)
    except ConfigError as error:
        raise CommandError(f"the method {method.title}: {error}") from None

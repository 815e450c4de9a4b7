"""The way from an experiment's request to its runs: the answers, f, the liars and the warnings."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import filterfalse

from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.voters import Voters
from poqi.evaluating.votes import warnings_about_long_simulation, warnings_about_missing_votes
from poqi.experimenting.certify_commands import CertifyCommands, prepare_commands
from poqi.experimenting.other_core import run_on_unchanged_rules
from poqi.experimenting.request import ExperimentRequest
from poqi.experimenting.running import CoreResults, check_protocol, run_methods
from poqi.experimenting.summary import sum_up
from poqi.experimenting.worst_liars import advise_on_liars
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.resources import cores
from poqi_common.temporary_folder import temporary_folder
from poqi_common.words import counted, joined
from poqi_ensembles.experiments.caveats import (
    decide_without_liars,
    warn_of_design,
    warn_of_memory,
    warn_of_repeated_samples,
)
from poqi_ensembles.experiments.design import Design, placements_of
from poqi_ensembles.experiments.methods import (
    Ensemble,
    build_ensemble,
    find_protocol,
    is_unchanged,
)
from poqi_ensembles.experiments.result import Experiment
from poqi_ensembles.experiments.schedule import draw_lies
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.voting.rules import Rules


def conduct_experiment(
    request: ExperimentRequest,
    design: Design,
    warn: Callable[[str], object],
    source_options: Sequence[str] | None,
) -> tuple[LoadedAnswers, Experiment]:
    """Read the answers, and run the ``design`` that the request has loaded, with its liars.

    ``source_options`` name the answers in a command that is suggested; None if none can.

    Raises:
        CommandError, DataError: the answers do not fit the request, or a user's code fails.
    """
    reading, warnings = load_labelled_answers(request.source, keeps_probabilities=True)
    ensemble = build_ensemble(reading.labelled_scores(), request.faults)
    ensemble = replace(ensemble, simulate=request.simulate or request.costs, costs=request.costs)
    outputs = ensemble.outputs
    design = design._replace(placements=place_liars(request, Voters.of(reading)))
    most_liars = max(design.placements, key=len)
    for protocol in filter(None, map(find_protocol, design.methods)):
        if not protocol.unchanged:  # The other process checks those.
            check_protocol(protocol, ensemble)
        warnings += warnings_about_missing_votes(
            reading, protocol.readings, "use the method hardened"
        )
        warnings += protocol.make_rules(ensemble, most_liars).warnings(outputs.nodes)
    warnings += warn_of_repeated_samples(reading)
    warnings += warn_of_design(ensemble, design)
    warnings += _warn_of_time(reading, ensemble, design)
    for warning in dict.fromkeys(warnings):
        warn(warning)
    workers = request.workers or cores()
    first_labels = decide_without_liars(ensemble, design)
    commands = prepare_commands(request, design, source_options, outputs.names)
    parts = _run_on_each_core(request, ensemble, design, workers, warn, commands)
    result = sum_up(ensemble, design, parts)
    for warning in warn_of_memory(first_labels, decide_without_liars(ensemble, design)):
        warn(warning)
    advice = advise_on_liars(request, design, ensemble, source_options)
    return reading, replace(result, advice=advice, label_match=reading.label_match)


def _warn_of_time(reading: LoadedAnswers, ensemble: Ensemble, design: Design) -> list[str]:
    """Return a warning if the simulations can take minutes, by the measure of ``poqi evaluate``."""
    slow = []
    for method in design.methods:
        if (protocol := find_protocol(method)) is None:
            continue
        simulated = [one for one in design.placements if not protocol.is_counted(ensemble, one)]
        runs = sum(len(design.attackers) * design.seeds if liars else 1 for liars in simulated)
        rules = protocol.make_rules(ensemble, max(simulated, key=len, default=()))
        samples = runs * ensemble.outputs.samples
        if any(warnings_about_long_simulation(reading, rules._replace(simulate=True), samples)):
            slow.append(method.title)
    if not slow:
        return []
    return [
        f"{joined(slow)}: simulating the messages of {counted(ensemble.outputs.nodes, 'model')} "
        f"for {counted(ensemble.outputs.samples, 'sample')} can take minutes or hours; try fewer "
        f"{spell_argument('samples')} first"
    ]


def _run_on_each_core(
    request: ExperimentRequest,
    ensemble: Ensemble,
    design: Design,
    workers: int,
    warn: Callable[[str], object],
    commands: CertifyCommands,
) -> list[CoreResults]:
    settings = request.store, workers, warn, commands
    if not any(map(is_unchanged, design.methods)):
        return [run_methods(ensemble, design, *settings)]
    with temporary_folder() as scratch:
        design = draw_lies(ensemble, design, scratch)
        yours = design._replace(methods=[*filterfalse(is_unchanged, design.methods)])
        others = design._replace(methods=[*filter(is_unchanged, design.methods)])
        # These go first, so that a wrong commit or folder shows at once.
        unchanged = run_on_unchanged_rules(
            ensemble, others, *settings, named=request.unchanged, scratch=scratch
        )
        return [unchanged, run_methods(ensemble, yours, *settings)]


def place_liars(request: ExperimentRequest, voters: Voters) -> list[tuple[int, ...]]:
    """Return the choices of liars among these models.

    Raises:
        CommandError, DataError: f or the liars do not fit them.
    """
    nodes = len(voters.names)
    faults = Rules(faults=request.faults).assumed_faults(nodes)
    if faults >= nodes:
        raise CommandError(
            f"{spell_argument('faults')} must be from 0 to {nodes - 1}, not {faults}"
        )
    liars = range(faults + 1) if request.liars is None else request.liars
    return placements_of(liars, voters.names, voters.aliases)

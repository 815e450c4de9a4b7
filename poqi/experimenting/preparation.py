"""The way from an experiment's request to its runs: the answers, f, the liars and the warnings."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from itertools import filterfalse

from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.voters import Voters
from poqi.evaluating.votes import warnings_about_long_simulation, warnings_about_missing_votes
from poqi.experimenting.certify_commands import CertifyCommands, prepare_commands
from poqi.experimenting.other_core import run_on_unchanged_rules
from poqi.experimenting.provenance import record_provenance
from poqi.experimenting.request import ExperimentRequest
from poqi.experimenting.running import CoreResults, check_protocol, run_methods
from poqi.experimenting.summary import join_cores, join_draws, join_sizes, sum_up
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
from poqi_ensembles.experiments.draws import ORDER, draw_for_seeds
from poqi_ensembles.experiments.methods import (
    Ensemble,
    build_ensemble,
    find_protocol,
    is_unchanged,
)
from poqi_ensembles.experiments.result import Experiment
from poqi_ensembles.experiments.schedule import draw_lies
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.errors import DataError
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
    outputs = reading.labelled_scores()
    provenance = record_provenance(request, design, outputs)
    ensemble = build_ensemble(outputs, request.faults)
    ensemble = replace(ensemble, simulate=request.simulate or request.costs, costs=request.costs)
    experiments = {
        size: (ensemble.of_first(size), design._replace(placements=placements))
        for size, placements in place_liars(request, Voters.of(reading)).items()
    }
    for size, experiment in experiments.items():
        with _naming_size(request, size):
            warnings += _check_design(request, reading, *experiment)
    warn = cache(warn)  # Sizes and draws would repeat each other's warnings.
    for warning in warnings:
        warn(warning)
    commands = prepare_commands(request, design, source_options, ensemble.outputs.names)
    results = {}
    for size, experiment in experiments.items():
        with _naming_size(request, size):
            results[size] = _run_design(request, *experiment, warn, commands)
    size, (largest, design) = experiments.popitem()
    options = source_options if largest is ensemble else None  # They name all models.
    if (advice := advise_on_liars(request, design, largest, options)) and len(results) > 1:
        advice = f"N={size}: {advice}"
    result = results[size] if request.sizes is None else join_sizes(results)
    match = reading.label_match
    return reading, replace(result, advice=advice, label_match=match, provenance=provenance)


@contextmanager
def _naming_size(request: ExperimentRequest, size: int) -> Iterator[None]:
    """Let an error say at which of the sizes it has occurred."""
    try:
        yield
    except (CommandError, DataError) as error:
        if request.sizes is not None:
            error.args = (f"at the size {size}: {error}",)
        raise


def _check_design(
    request: ExperimentRequest, reading: LoadedAnswers, ensemble: Ensemble, design: Design
) -> Iterator[str]:
    """Refuse a protocol that these models cannot run, and yield the warnings before the runs."""
    most_liars = max(design.placements, key=len)
    for protocol in filter(None, map(find_protocol, design.methods)):
        if not protocol.unchanged:  # The other process checks those.
            check_protocol(protocol, ensemble)
        remedy = "use the method hardened"
        yield from warnings_about_missing_votes(reading, protocol.readings, remedy)
        yield from protocol.make_rules(ensemble, most_liars).warnings(ensemble.outputs.nodes)
    yield from warn_of_repeated_samples(reading)
    yield from warn_of_design(ensemble, design)
    taking_part = replace(reading, sources=reading.sources[: ensemble.outputs.nodes])
    yield from _warn_of_time(taking_part, ensemble, design, request.vary)


def _run_design(
    request: ExperimentRequest,
    ensemble: Ensemble,
    design: Design,
    warn: Callable[[str], object],
    commands: CertifyCommands,
) -> Experiment:
    workers = request.workers or cores()
    run = partial(_run_on_each_core, request, workers=workers, warn=warn, commands=commands)
    first_labels = decide_without_liars(ensemble, design)
    if draws := [*draw_for_seeds(ensemble, design, request.vary)]:
        results = join_draws(design, [(draw, run(*draw.apply(ensemble, design))) for draw in draws])
    else:
        results = run(ensemble, design)
    for warning in warn_of_memory(first_labels, decide_without_liars(ensemble, design)):
        warn(warning)
    return sum_up(ensemble, design, results, request.vary, draws)


def _warn_of_time(
    reading: LoadedAnswers, ensemble: Ensemble, design: Design, vary: Sequence[str]
) -> list[str]:
    """Return a warning if the simulations can take minutes, by the measure of ``poqi evaluate``."""
    slow = []
    honest = design.seeds if ORDER in vary else 1
    for method in design.methods:
        if (protocol := find_protocol(method)) is None:
            continue
        simulated = [one for one in design.placements if not protocol.is_counted(ensemble, one)]
        runs = sum(len(design.attackers) * design.seeds if one else honest for one in simulated)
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
) -> CoreResults:
    settings = request.store, workers, warn, commands
    if not any(map(is_unchanged, design.methods)):
        return run_methods(ensemble, design, *settings)
    with temporary_folder() as scratch:
        design = draw_lies(ensemble, design, scratch)
        yours = design._replace(methods=[*filterfalse(is_unchanged, design.methods)])
        others = design._replace(methods=[*filter(is_unchanged, design.methods)])
        # These go first, so that a wrong commit or folder shows at once.
        unchanged = run_on_unchanged_rules(
            ensemble, others, *settings, named=request.unchanged, scratch=scratch
        )
        return join_cores(unchanged, run_methods(ensemble, yours, *settings))


def place_liars(request: ExperimentRequest, voters: Voters) -> dict[int, list[tuple[int, ...]]]:
    """Return each number of nodes -> the choices of liars among the first so many models.

    Raises:
        CommandError, DataError: a size, f or the liars do not fit these models.
    """
    models = len(voters.names)
    if request.sizes and request.sizes[-1] > models:
        raise CommandError(
            f"{spell_argument('sizes')} has {request.sizes[-1]}, but each node needs its own "
            f"model, and the answers have {counted(models, 'model')}; add some, or stop at {models}"
        )
    placements = {}
    for nodes in request.sizes or [models]:
        with _naming_size(request, nodes):
            faults = Rules(faults=request.faults).assumed_faults(nodes)
            if faults >= nodes:
                raise CommandError(
                    f"{spell_argument('faults')} must be from 0 to {nodes - 1}, not {faults}"
                )
            liars = range(faults + 1) if request.liars is None else request.liars
            placements[nodes] = placements_of(liars, voters.names[:nodes], voters.aliases)
    return placements

"""The way from an experiment's request to its runs: the answers, f, the liars and the warnings."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial

from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.node_order import warnings_about_order
from poqi.evaluating.voters import Voters
from poqi.evaluating.votes import warnings_about_missing_votes
from poqi.experimenting.certified import certify_design
from poqi.experimenting.request import ExperimentRequest
from poqi.experimenting.running import run_experiment
from poqi.experimenting.worst_liars import advise_on_liars
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.resources import cores
from poqi_core import ConfigError
from poqi_runner.experiments.caveats import (
    decide_without_liars,
    warn_of_design,
    warn_of_memory,
    warn_of_repeated_samples,
)
from poqi_runner.experiments.design import Design, as_list, placements_of
from poqi_runner.experiments.methods import Ensemble, ProtocolMethod, build_ensemble, find_protocol
from poqi_runner.experiments.result import Experiment
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.models.cache.order import are_positional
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
    ensemble = replace(ensemble, simulate=request.simulate)
    outputs = ensemble.outputs
    liars = range(ensemble.faults + 1) if request.liars is None else request.liars
    design = design._replace(placements=place_liars(request, Voters.of(reading)))
    most_liars = max(design.placements, key=len)
    for protocol in filter(None, map(find_protocol, design.methods)):
        _check_protocol(protocol, ensemble)
        warnings += warnings_about_missing_votes(
            reading, protocol.readings, "use the method hardened"
        )
        warnings += protocol.make_rules(ensemble, most_liars).warnings(outputs.nodes)
    if _depends_on_order(ensemble, design, liars):
        warnings += warnings_about_order(request.source, reading)
    warnings += warn_of_repeated_samples(reading)
    warnings += warn_of_design(ensemble, design)
    for warning in dict.fromkeys(warnings):
        warn(warning)
    workers = request.workers or cores()
    certify = partial(certify_design, ensemble, design, workers, warn)
    first_labels = decide_without_liars(ensemble, design)
    result = run_experiment(
        ensemble, design, folder=request.store, workers=workers, certify=certify
    )
    for warning in warn_of_memory(first_labels, decide_without_liars(ensemble, design)):
        warn(warning)
    advice = advise_on_liars(request, design, ensemble, source_options)
    return reading, replace(result, advice=advice, label_match=reading.label_match)


def _depends_on_order(ensemble: Ensemble, design: Design, liars: Iterable[object]) -> bool:
    """Return whether messages are simulated, or a choice of liars goes by their positions."""
    # A number of liars means the last models.
    if any(are_positional(as_list(one)) if isinstance(one, Iterable) else one for one in liars):
        return True
    protocols = filter(None, map(find_protocol, design.methods))
    most_liars = max(design.placements, key=len)
    return not all(protocol.is_counted(ensemble, most_liars) for protocol in protocols)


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


def _check_protocol(method: ProtocolMethod, ensemble: Ensemble) -> None:
    """Check before any run that these models can run a protocol.

    Raises:
        CommandError: they cannot.
    """
    if ensemble.outputs.is_crowd and ensemble.given_faults is None:
        raise CommandError(
            f"these voters are a crowd, whose f follows from the votes of each sample, but the "
            f"nodes of {method.title} have one f; give it, such as {spell_argument('faults', 1)}"
        )
    try:
        method.make_config(ensemble)
    except ConfigError as error:
        raise CommandError(f"the method {method.title}: {error}") from None

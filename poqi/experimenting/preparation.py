"""The way from an experiment's request to its runs: the answers, f, the liars and the warnings."""

from collections.abc import Callable
from functools import partial

from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.votes import warnings_about_missing_votes
from poqi.experimenting.certified import certified_shares
from poqi.experimenting.request import ExperimentRequest
from poqi.experimenting.running import run_experiment
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.resources import cores
from poqi_core import ConfigError
from poqi_core.protocols.rules import most_faults
from poqi_runner.experiments.design import Design, placements_of
from poqi_runner.experiments.methods import Ensemble, ProtocolMethod
from poqi_runner.experiments.result import Experiment
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.rules import Rules


def conduct_experiment(
    request: ExperimentRequest, design: Design, warn: Callable[[str], object]
) -> tuple[LoadedAnswers, Experiment]:
    """Read the answers, and run the ``design`` that the request has loaded, with its liars.

    Raises:
        CommandError, DataError: the answers do not fit the request, or a user's code fails.
    """
    # Rescaling a rounded row would change the labels of a rule that takes the greatest score.
    reading, warnings = load_labelled_answers(request.source, keeps_probabilities=True)
    outputs = reading.labelled_scores()
    faults = most_faults(outputs.nodes) if request.faults is None else request.faults
    if faults >= outputs.nodes:
        raise CommandError(
            f"{spell_argument('faults')} must be from 0 to {outputs.nodes - 1}, not {faults}"
        )
    liars = range(faults + 1) if request.liars is None else request.liars
    design = design._replace(placements=placements_of(liars, outputs.names, reading.aliases))
    ensemble = Ensemble(outputs, faults)
    for method in design.methods:
        if isinstance(method, ProtocolMethod):
            _check_protocol(method, ensemble, has_f=request.faults is not None)
            warnings += warnings_about_missing_votes(reading, method.readings)
            most_liars = max(design.placements, key=len)
            warnings += Rules(most_liars, faults).warnings(outputs.nodes)
    for warning in dict.fromkeys(warnings):
        warn(warning)
    workers = request.workers or cores()
    certify = partial(certified_shares, ensemble, design, workers, warn)
    result = run_experiment(
        ensemble, design, folder=request.store, workers=workers, certify=certify
    )
    return reading, result


def _check_protocol(method: ProtocolMethod, ensemble: Ensemble, *, has_f: bool) -> None:
    """Check before any run that these models can run a protocol.

    Raises:
        CommandError: they cannot.
    """
    if ensemble.outputs.is_crowd and not has_f:
        raise CommandError(
            f"these voters are a crowd, whose f follows from the votes of each sample, but the "
            f"nodes of {method.title} have one f; give it, such as {spell_argument('faults', 1)}"
        )
    try:
        ensemble.config(method.readings)
    except ConfigError as error:
        raise CommandError(f"the method {method.title}: {error}") from None

"""The runs of an experiment on the core of this process, and the place where they are stored."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from poqi.experimenting.certified import CertifiedColumn, certify_design
from poqi.experimenting.certify_commands import CertifyCommands
from poqi_checker.poqi_protocol.results.cache import running_code
from poqi_common.arguments import spell_argument
from poqi_common.core_edits import EDITED, name_with_edits
from poqi_common.errors import CommandError
from poqi_common.fileio import cache_folder
from poqi_core import ConfigError
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.methods import AnyMethod, Ensemble, ProtocolMethod, find_protocol
from poqi_ensembles.experiments.schedule import Runs, run_all
from poqi_ensembles.experiments.store import RunStore


class CoreResults(NamedTuple):
    """The runs and certificates of the methods that share a core.

    Attributes:
        rules: title of a method -> its :attr:`.ExperimentRow.rules`.
        runs: under the titles of :func:`mark_edited`, which ``certified`` has too.
    """

    rules: Mapping[str, str]
    runs: Runs
    certified: CertifiedColumn


def check_protocol(method: ProtocolMethod, ensemble: Ensemble) -> None:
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


def run_methods(
    ensemble: Ensemble,
    design: Design,
    folder: Path | None,
    workers: int,
    warn: Callable[[str], object],
    commands: CertifyCommands,
) -> CoreResults:
    """Make the runs that ``folder`` lacks, or the user's cache folder, and then the certificates.

    Raises:
        DataError: a user's code fails, or a run cannot be stored.
    """
    rules = {method.title: _name_rules(method) for method in design.methods}
    design = mark_edited(design, rules)
    runs = run_all(ensemble, design, open_store(ensemble, folder), workers)
    return CoreResults(rules, runs, certify_design(ensemble, design, workers, warn, runs, commands))


def mark_edited(design: Design, rules: Mapping[str, str]) -> Design:
    """Return a design whose titles say which methods are edited, so that every note does."""
    methods = [
        method._replace(title=name_with_edits(method.title, rules[method.title] == EDITED))
        for method in design.methods
    ]
    return design._replace(methods=methods)


def _name_rules(method: AnyMethod) -> str:
    protocol = find_protocol(method)
    if protocol is None:
        return ""
    return EDITED if protocol.edits else "shipped"


def open_store(ensemble: Ensemble, folder: Path | None) -> RunStore | None:
    """Return the store in ``folder``, or in the user's cache folder; None if no run can be kept."""
    core = running_code()
    if core is None:  # A rule was replaced from outside, as in a notebook, so no digest says all.
        return None
    if folder is not None:
        return RunStore(folder, ensemble, core)
    try:
        return RunStore(cache_folder() / "experiments", ensemble, core, is_optional=True)
    except RuntimeError:  # The user has no home folder.
        return None

"""The way from an experiment's design to its result, and the place where its runs are stored."""

from collections.abc import Callable
from pathlib import Path

from poqi.experimenting.certified import CertifiedColumn
from poqi_checker.poqi_protocol.results.cache import running_code
from poqi_common.core_edits import edited_rules
from poqi_common.fileio import cache_folder
from poqi_runner.experiments.caveats import list_caveats
from poqi_runner.experiments.design import Design
from poqi_runner.experiments.methods import Ensemble
from poqi_runner.experiments.result import Experiment
from poqi_runner.experiments.rows import rows_of
from poqi_runner.experiments.schedule import Runs, run_all
from poqi_runner.experiments.store import RunStore


def run_experiment(
    ensemble: Ensemble,
    design: Design,
    *,
    folder: Path | None,
    workers: int,
    certify: Callable[[Runs], CertifiedColumn],
) -> Experiment:
    """Make the runs that ``folder`` lacks, or the user's cache folder, and sum them all up.

    ``certify`` returns the certified bounds.  It is called after the runs, which fail sooner.

    Raises:
        DataError: a user's code fails, or a run cannot be stored.
    """
    runs = run_all(ensemble, design, open_store(ensemble, folder), workers)
    outputs = ensemble.outputs
    certified = certify(runs)
    rows = tuple(rows_of(design, runs, certified.shares, outputs.names))
    caveats = (*certified.notes, *list_caveats(ensemble, design, runs, rows))
    return Experiment(
        rows, outputs.names, outputs.samples, ensemble.faults, runs, caveats, edited_rules()
    )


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

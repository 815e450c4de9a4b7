"""The result of an experiment, from the runs on the user's rules and on the unchanged ones."""

from collections.abc import Sequence

from poqi.experimenting.running import CoreResults, mark_edited
from poqi_common.core_edits import edited_rules
from poqi_ensembles.experiments.caveats import list_caveats
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.methods import Ensemble
from poqi_ensembles.experiments.result import Experiment
from poqi_ensembles.experiments.rows import rows_of


def sum_up(ensemble: Ensemble, design: Design, parts: Sequence[CoreResults]) -> Experiment:
    """Return the rows and notes of a design, each of whose methods is in one of the ``parts``."""
    rules = {title: word for part in parts for title, word in part.rules.items()}
    runs = {key: own for part in parts for key, own in part.runs.items()}
    shares = {key: share for part in parts for key, share in part.certified.shares.items()}
    marked, outputs = mark_edited(design, rules), ensemble.outputs
    rows = [*rows_of(marked, runs, shares, outputs.names)]
    notes = [note for part in parts for note in part.certified.notes]
    notes += list_caveats(ensemble, marked, rows)
    # Programs find a method under the title that they have given it.
    given = {new.title: old.title for new, old in zip(marked.methods, design.methods, strict=True)}
    return Experiment(
        tuple(
            row._replace(method=given[row.method], rules=rules[given[row.method]]) for row in rows
        ),
        outputs.names,
        outputs.samples,
        ensemble.faults,
        {(given[title], attack, liars): own for (title, attack, liars), own in runs.items()},
        tuple(notes),
        edited_rules(),
    )

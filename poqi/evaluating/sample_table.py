"""An evaluation as a table with a row for each sample: ``to_frame`` and ``--per-sample``.

A result keeps only sums of the baselines, messages and rewards.  The command knows in advance that
it will need more, while ``to_frame`` repeats the run.
"""

from collections.abc import Iterable, Sequence

import numpy as np

from poqi.evaluating.evaluator import Evaluator
from poqi_common.core_edits import EDITED
from poqi_common.errors import CommandError
from poqi_common.file_kinds import SAMPLE_OUTCOMES
from poqi_common.progress import StepProgress
from poqi_ensembles.agreement.export import Columns
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.table import SAMPLE, name_labels
from poqi_ensembles.kinds.classes.evaluation import (
    SimulatedLabels,
    label_by_counting,
    label_by_simulation,
)
from poqi_ensembles.protocol_names import runs_an_edit
from poqi_runner.simulation.run import SimulatedRun
from poqi_runner.simulation.verdicts import judge_run
from poqi_runner.voting.accuracy import METHODS
from poqi_runner.voting.decisions import UNDECIDED
from poqi_runner.voting.tally import Integers


def build_sample_table(
    evaluator: Evaluator, vote: VoteFindings, kept: SimulatedLabels | None = None
) -> Columns:
    """Return the table for a file: the names of the samples, and :func:`list_sample_columns`."""
    columns = list_sample_columns(evaluator, vote, kept)
    return {SAMPLE: vote.samples or range(len(vote.labels)), **columns}


def list_sample_columns(
    evaluator: Evaluator, vote: VoteFindings, kept: SimulatedLabels | None = None
) -> Columns:
    """Return the columns for the evaluator's ``vote``; without ``kept``, its run is repeated.

    Raises:
        CommandError: the run cannot be repeated.
    """
    run = vote.run
    if run is None or run.settings is None:
        return _list_common_columns(vote, label_by_counting(evaluator.reading, vote))
    nodes = vote.nodes or range(len(vote.node_names))
    _, decided, _, log = kept or _repeat_run(evaluator, run)
    columns = _list_common_columns(vote, decided)
    for honest, labels in zip(run.honest, decided[METHODS.index("poqi")], strict=True):
        columns[f"decision_{nodes[honest.node]}"] = _name_classes(vote, labels)
    if log is not None:
        columns["views"] = log.views.tolist()
        columns["messages"] = log.messages.tolist()
        for node, rewards in zip(nodes, log.rewards.T, strict=True):
            columns[f"reward_{node}"] = rewards.tolist()
    return columns


def _repeat_run(evaluator: Evaluator, run: SimulatedRun) -> SimulatedLabels:
    """Simulate the messages again, and keep the figures of each sample.

    Raises:
        CommandError: the run ends otherwise, as that of a stored evaluation can.
    """
    with StepProgress(evaluator.reading.samples, "samples for the table") as progress:
        labels = label_by_simulation(evaluator.reading, evaluator.rules, progress, has_log=True)
    again = labels.agreement.run
    assert again is not None
    if (again.honest, again.sent_by_kind) != (run.honest, run.sent_by_kind):
        raise CommandError(
            "the table repeats the run, which now ends otherwise; the rules or PoQI may have "
            "changed since the evaluation, so evaluate the answers again"
        )
    return labels


def _list_common_columns(vote: VoteFindings, decided: Integers) -> dict[str, Sequence[object]]:
    """Return the columns that counted votes have too."""
    is_shared = (decided == decided[:, :1]).all(axis=1)
    shared = dict(zip(METHODS, np.where(is_shared, decided[:, 0], UNDECIDED), strict=True))
    labels = {"poqi": shared.pop("poqi")}
    if vote.truth is not None:
        labels |= {"truth": vote.truth, **shared}
    given_up = _mark_samples(vote, vote.run.interventions if vote.run else ())
    left_behind = _mark_samples(vote, judge_run(vote.run).left_behind if vote.run else ())
    columns = {name: _name_classes(vote, own) for name, own in labels.items()}
    columns.update(zip(SAMPLE_OUTCOMES, ([*vote.decided_by], given_up, left_behind), strict=True))
    if runs_an_edit(vote.protocol, vote.edited_rules):
        columns["rules"] = [EDITED] * len(vote.labels)
    return columns


def _mark_samples(vote: VoteFindings, samples: Iterable[int]) -> list[bool]:
    marked = {*samples}
    return [sample in marked for sample in range(len(vote.labels))]


def _name_classes(vote: VoteFindings, labels: Integers) -> Sequence[object]:
    return name_labels(vote.classes, labels)

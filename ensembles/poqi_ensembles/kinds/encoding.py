"""Put the answers of all models, each read by itself, at the positions of their samples."""

from collections.abc import Hashable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.formats.coded import Coded, Indices, objects_of
from poqi_ensembles.reading.align import SampleAxis
from poqi_ensembles.reading.answers import Complaints, MatchedAnswers, ModelAnswers, usual
from poqi_runner.arrays import AnyArray, check_size
from poqi_runner.votes import NodeAnswers, SparseVotes, check_table

_FEWEST_SPARSE = 1 << 20
"""Models times samples above which votes stay a list if three quarters of them are missing."""


class Encoding(NamedTuple):
    """How the answers of all models are encoded.

    Attributes:
        models: all models, also unusable ones.
        axis: the order of the samples; only the first ``axis.size`` of them count.
        kind: the kind of the answers, if the user has said it.
        classes: the user's class names.
        is_described: True if a schema says what the values are.
        finds_classes: True to look for the ``classes`` inside votes that are longer texts.
        keeps_probabilities: True to leave a row as it is if it sums to 1 but for rounding.
    """

    models: Sequence[ModelAnswers]
    axis: SampleAxis
    complaints: Complaints
    kind: str | None = None
    classes: tuple[Hashable, ...] = ()
    is_described: bool = False
    finds_classes: bool = False
    keeps_probabilities: bool = False


def check_gaps(job: Encoding) -> None:
    """Refuse a large crowd of tags, numbers or texts, whose table has a place for each gap too.

    Raises:
        DataError: the table exceeds the limit, and is mostly empty.
    """
    if 2 * sum(model.rows for model in job.models) < len(job.models) * job.axis.size:
        check_table(len(job.models), job.axis.size)


def node_answers(
    job: Encoding, votes: Indices | SparseVotes, classes: tuple[Hashable, ...]
) -> NodeAnswers:
    """Return encoded votes with the names of their models and samples."""
    names = tuple(model.name for model in job.models)
    return NodeAnswers(votes, names, classes, job.axis.names[: job.axis.size])


def usual_role(job: Encoding) -> str:
    """Return the role of the answers; a model with tags among votes, for example, is unusable."""
    models = job.complaints.usable(job.models)
    families = [model.role.replace("scores", "answer") for model in models]
    for model, family in zip(models, families, strict=True):
        if family != usual(families[:99]):
            job.complaints.fault(
                model, f"has answers of another kind, {model.role}, than most models"
            )
    return job.complaints.usable(models)[0].role


def stacked(job: Encoding, labels: Mapping[str, Indices]) -> Indices | SparseVotes:
    """Put each model's votes at the positions of its samples."""
    shape, size = usual(own.shape[1:] for own in labels.values()), job.axis.size
    for model in job.complaints.usable(job.models):
        if model.name in labels and labels[model.name].shape[1:] != shape:
            odd, common = labels[model.name].shape, (size, *shape)
            job.complaints.fault(model, f"has answers of shape {odd}, and other models {common}")
    usable = {model.name for model in job.complaints.usable(job.models)}
    parts = []
    for number, model in enumerate(job.models):
        if model.name in usable and model.name in labels:
            own, at = labels[model.name], job.axis.positions[model.name]
            is_kept = slice(size) if at is None else _where((at >= 0) & (at < size))
            parts.append((number, None if at is None else at[is_kept], own[is_kept]))
    cells = len(job.models) * size
    if (
        not shape
        and cells > _FEWEST_SPARSE
        and 4 * sum(np.count_nonzero(own >= 0) for *_, own in parts) < cells
    ):
        samples = [
            (np.arange(size) if at is None else at)[_where(own >= 0)] for _, at, own in parts
        ]
        models = np.repeat([number for number, *_ in parts], [*map(len, samples)])
        label = np.concatenate([own[_where(own >= 0)] for *_, own in parts])
        return SparseVotes(np.concatenate(samples), models, label, (len(job.models), size))
    check_size("the table of all votes", (len(job.models), size, *shape))
    votes = np.full((len(job.models), size, *shape), ABSTAINS)
    for number, at, own in parts:
        votes[number, slice(None) if at is None else at] = own
    return votes


def _where(is_kept: NDArray[np.bool_]) -> NDArray[np.bool_] | slice[None, None, None]:
    """Return an index that selects as the mask ``is_kept`` does, without a copy if it keeps all."""
    return slice(None) if is_kept.all() else is_kept


def matched(job: Encoding) -> MatchedAnswers:
    """Align numbers, with NaN where a model has none; or texts, with None.

    Raises:
        DataError: half of the models are unusable.
    """
    models = job.complaints.usable(job.models)
    check_gaps(job)
    are_numbers = models[0].role == "number"
    shape = usual(model.array.shape[1:] for model in models) if are_numbers else ()
    for model in models:
        if model.array.shape[1:] != shape or not (are_numbers or isinstance(model.values, Coded)):
            job.complaints.fault(
                model, f"has answers of shape {model.array.shape}, not {(model.rows, *shape)}"
            )
    usable, size = {model.name for model in job.complaints.usable(models)}, job.axis.size
    check_size("the table of all answers", (len(job.models), size, *shape))
    nodes = {}
    for model in job.models:
        cells = nodes[model.name] = (
            np.full((size, *shape), np.nan) if are_numbers else objects_of([None] * size)
        )
        if model.name in usable:
            own: AnyArray = (
                model.values.decoded() if isinstance(model.values, Coded) else model.values
            )
            at = job.axis.positions[model.name]
            at = np.arange(len(own)) if at is None else at
            cells[at[(at >= 0) & (at < size)]] = own[(at >= 0) & (at < size)]
    return MatchedAnswers(nodes, job.axis.names[:size])

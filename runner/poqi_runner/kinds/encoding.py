"""Turn the answers of all models, each read by itself, into the input of a vote."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from math import prod
from typing import NamedTuple, cast

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.arrays import AnyArray, check_size, rows_in_order, zeros
from poqi_runner.errors import AmbiguousKindError, DataError, setting
from poqi_runner.formats.coded import Coded, Indices, objects_of, text_of
from poqi_runner.kinds.classes.numbering import ClassAxis, common_classes, numbered_votes
from poqi_runner.kinds.classes.scores import (
    ONE_NUMBER,
    ScoreKind,
    as_probabilities,
    best_classes,
    kind_of,
    look_like_tags,
    with_classes_last,
)
from poqi_runner.kinds.tags.marks import tag_votes
from poqi_runner.kinds.texts.options import match_option
from poqi_runner.reading.align import SampleAxis
from poqi_runner.reading.answers import Complaints, MatchedAnswers, ModelAnswers, most, usual
from poqi_runner.votes import NodeAnswers, SparseVotes, check_table

_FEWEST_SPARSE = 1 << 20
"""Models times samples above which votes stay a list if three quarters of them are missing."""

_FEW_ROWS = 8
"""Number of rows below which logits can all lie between 0 and 1 by chance."""


class Encoding(NamedTuple):
    """How the answers of all models are encoded.

    Attributes:
        models: all models, also unusable ones.
        axis: the order of the samples; only the first ``axis.size`` of them count.
        kind: the kind of the answers, if the user has said it.
        classes: the user's class names.
        is_described: True if a schema says what the values are.
        finds_classes: True to look for the ``classes`` inside votes that are longer texts.
    """

    models: Sequence[ModelAnswers]
    axis: SampleAxis
    complaints: Complaints
    kind: str | None = None
    classes: tuple[Hashable, ...] = ()
    is_described: bool = False
    finds_classes: bool = False


class Encoded(NamedTuple):
    """Votes of all models, and what their classes are.

    Attributes:
        kinds: name of each model with scores -> what they are, such as ``logits``.
        size: the number of classes; 0 if votes are numbers that no list of classes limits.
        ordered: True if class numbers have a meaning, because most models share one order.
    """

    answers: NodeAnswers
    kinds: Mapping[str, str]
    size: int
    ordered: bool = True


def turned(model: ModelAnswers, classes: int) -> ModelAnswers:
    """Put the classes of a model that scores each pixel on the last axis."""
    if model.role != "scores" or model.fault or model.array.ndim < 3:
        return model
    try:
        return replace(model, values=with_classes_last(model.array, classes))
    except DataError as error:
        return replace(model, fault=f"{model.title} {error}")


def encoded(job: Encoding) -> Encoded:
    """Encode votes, scores or tags.

    Raises:
        DataError: half of the models are unusable.
    """
    complaints = job.complaints
    models = _with_usual_role(job)
    if models[0].role == "tags":
        _check_gaps(job)
        marks, tags = tag_votes(models, job.classes, complaints)
        votes = _stacked(job, marks)
        # Arrays with more axes are masks, and their tags need no names.
        tags = tags or tuple(range(votes.shape[2] if len(votes.shape) == 3 else 0))
        return Encoded(_answers(job, votes, (False, True))._replace(labels_of_sets=tags), {}, 2)
    _check_number_of_scores(models, job.axis.size)
    scorers, kinds = _with_kinds([one for one in models if one.role == "scores"], job)
    voters = [one for one in models if one.role == "answer"]
    if len(voters) >= len(scorers):
        return _of_votes([*voters, *_as_voters(scorers, kinds, voters, job)], job)
    classes = common_classes(scorers, job.classes, complaints)
    scorers = complaints.usable(scorers)
    labels = {
        one.name: _best(one, kinds[one.name], classes.columns[one.name], job) for one in scorers
    }
    if voters:
        labels |= numbered_votes(voters, classes.names or range(classes.size), complaints)[0]
    votes = _stacked(job, labels)
    answers = _answers(job, votes, classes.names)
    is_flat = len(votes.shape) == 2
    if not isinstance(votes, SparseVotes) and (
        is_flat or all(at is None for at in job.axis.positions.values())
    ):
        read = {one.name: (one, kinds[one.name]) for one in complaints.usable(scorers)}
        answers = answers._replace(
            scores=partial(_probabilities, job, read, classes, votes.reshape(len(votes), -1))
        )
    return Encoded(
        answers, {name: one.name for name, one in kinds.items()}, classes.size, classes.ordered
    )


def _check_number_of_scores(models: Sequence[ModelAnswers], samples: int) -> None:
    """Refuse too many scores before they are read.  The median counts, which no liar can raise.

    Raises:
        DataError: they exceed the limit.
    """
    shapes = sorted(((min(one.rows, samples), *one.array.shape[1:]) for one in models), key=prod)
    check_size("the array of all scores", (len(models), *shapes[(len(models) - 1) // 2]))


def _check_gaps(job: Encoding) -> None:
    """Refuse a large crowd of tags, numbers or texts, whose table has a place for each gap too.

    Raises:
        DataError: the table exceeds the limit, and is mostly empty.
    """
    if 2 * sum(model.rows for model in job.models) < len(job.models) * job.axis.size:
        check_table(len(job.models), job.axis.size)


def _answers(
    job: Encoding, votes: Indices | SparseVotes, classes: tuple[Hashable, ...]
) -> NodeAnswers:
    names = tuple(one.name for one in job.models)
    return NodeAnswers(votes, names, classes, job.axis.names[: job.axis.size])


def _with_usual_role(job: Encoding) -> list[ModelAnswers]:
    """Return the usable models; one with tags or numbers among votes, or the reverse, is not."""
    models = job.complaints.usable(job.models)
    families = [one.role.replace("scores", "answer") for one in models]
    for one, family in zip(models, families, strict=True):
        if family != usual(families[:99]):
            job.complaints.fault(one, f"has answers of another kind, {one.role}, than most models")
    return job.complaints.usable(models)


def _of_votes(models: Sequence[ModelAnswers], job: Encoding) -> Encoded:
    if job.finds_classes and job.classes:
        models = _with_classes_found(models, job)
    labels, names = numbered_votes(
        models, job.classes, job.complaints, is_described=job.is_described
    )
    return Encoded(_answers(job, _stacked(job, labels), names), {}, len(names))


def _with_classes_found(models: Sequence[ModelAnswers], job: Encoding) -> list[ModelAnswers]:
    """Replace each vote that is a longer text by the class that it names, or by no answer."""
    options = [*map(text_of, job.classes)]
    known, unclear = {option.casefold() for option in options}, set()

    @cache
    def found(value: Hashable) -> Hashable:
        text = text_of(value)
        if not text or text.casefold() in known or text.removeprefix("-").isdecimal():
            return value
        if (option := match_option(text, options)) is None:
            unclear.add(text)
        return option

    lists = {id(one.values[0]): cast("Coded", one.values).values for one in models}
    lists = {key: [*map(found, values)] for key, values in lists.items()}
    if unclear:
        job.complaints.warn(
            f"{len(unclear):,} texts name none of the classes, such as {min(unclear)[:60]!r}; they "
            "count as no answer"
        )
    return [
        replace(one, values=Coded(lists[id(one.values[0])], cast("Coded", one.values).codes))
        for one in models
    ]


def _with_kinds(
    models: Sequence[ModelAnswers], job: Encoding
) -> tuple[list[ModelAnswers], dict[str, ScoreKind]]:
    """Find what the scores of each model are.

    Raises:
        AmbiguousKindError: most models seem to give tags, of which a sample can have several.
    """
    found, kinds = [], {}
    for one in models:
        try:
            if not one.array.size:
                raise DataError(f"has outputs of shape {one.array.shape}")
            rows = one.array.reshape(-1, one.array.shape[-1])
            kind = kind_of(rows, job.kind, are_scores=job.is_described or not one.complete)
        except DataError as error:
            job.complaints.fault(one, str(error))
            continue
        # The best classes alone cannot sum to 1.
        kinds[one.name] = kind if one.complete else kind._replace(doubt="")
        found.append(one)
    doubtful = [one for one in found if kinds[one.name].doubt]
    if not job.is_described and 2 * sum(
        look_like_tags(one.array) for one in doubtful if one.array.ndim == 2
    ) > len(job.models):
        raise AmbiguousKindError(
            f"{doubtful[0].title} has rows in which no class is likely, or several are",
            ("multilabel", "probabilities"),
        )
    margins = [
        one for one in found if one.array.shape[-1] == 1 and kinds[one.name].name == "logits"
    ]
    if 2 * len(margins) > len(job.models) and not (job.kind or job.is_described):
        doubt = f"{margins[0].title} {ONE_NUMBER}, not all from 0 to 1"
        if margins[0].path is None:
            raise DataError(
                f"{doubt}; use {setting('kind', 'logits')} if they are scores of the second of two "
                "classes"
            )
        job.complaints.warn(
            f"{doubt}, which is read as the logit of the second of two classes; to agree on the "
            f"numbers themselves, use {setting('kind', 'numbers')}"
        )
    are_logits = 2 * sum(one == ScoreKind("logits") for one in kinds.values()) >= len(found)
    doubts: dict[str, list[str]] = {}
    for one in found:
        kind = kinds[one.name]
        is_short = one.array.shape[-1] == 1 and one.rows < _FEW_ROWS and job.kind is None
        if are_logits and (kind.doubt or is_short):
            kind = kinds[one.name] = ScoreKind("logits", kind.doubt)
        if kind.doubt:
            other = "votes" if one.array.dtype.kind in "iu" else "multilabel"
            doubts.setdefault(
                f"{kind.doubt}; they are read as {kind.name}; {setting('kind', other)} votes on "
                "each number by itself",
                [],
            ).append(one.title)
    job.complaints.warn(*(f"{', '.join(names)}: {doubt}" for doubt, names in doubts.items()))
    return found, kinds


def _best(model: ModelAnswers, kind: ScoreKind, columns: Indices | None, job: Encoding) -> Indices:
    """Return the class with the highest score in each row of a model, or -1 if it abstains."""
    values = (
        model.array if job.axis.positions[model.name] is not None else model.array[: job.axis.size]
    )
    order = None if columns is None else np.argsort(columns)
    best = best_classes(values.reshape(-1, values.shape[-1]), kind, order)
    if best.problem and not model.problem:
        job.complaints.problem(model, best.problem, is_gap=best.is_gap)
    labels = best.labels if columns is None else np.append(columns, ABSTAINS)[best.labels]
    return labels.reshape(values.shape[:-1])


def _as_voters(
    models: Sequence[ModelAnswers],
    kinds: Mapping[str, ScoreKind],
    voters: Sequence[ModelAnswers],
    job: Encoding,
) -> list[ModelAnswers]:
    """Let models with scores vote for their best class, beside models that give only votes."""
    found = []
    said = [
        [text_of(one.values[0][code]) for code in cast("Coded", one.values).used]
        for one in voters[:9]
        if models
    ]
    for one in models:
        width = max(one.array.shape[-1], 2)
        names = one.classes if len(one.classes) > 1 else job.classes
        if len(names) != width and (
            names or not most(all(map(str.isdecimal, filter(None, own))) for own in said)
        ):
            job.complaints.fault(
                one,
                f"has numbers for {width} classes, but other models answer with names; list them "
                "in "
                f"the order of the scores with {setting('classes')}",
            )
        else:
            best = _best(one, kinds[one.name], None, job)
            votes = Coded((*(names or range(width)), None), np.where(best < 0, width, best))
            found.append(replace(one, role="answer", values=votes))
    return found


def _stacked(job: Encoding, labels: Mapping[str, Indices]) -> Indices | SparseVotes:
    """Put each model's votes at the positions of its samples."""
    shape, size = usual(own.shape[1:] for own in labels.values()), job.axis.size
    for one in job.complaints.usable(job.models):
        if one.name in labels and labels[one.name].shape[1:] != shape:
            job.complaints.fault(
                one,
                f"has answers of shape {labels[one.name].shape}, and other models {(size, *shape)}",
            )
    usable = {one.name for one in job.complaints.usable(job.models)}
    parts = []
    for number, one in enumerate(job.models):
        if one.name in usable and one.name in labels:
            own, at = labels[one.name], job.axis.positions[one.name]
            is_kept = slice(size) if at is None else _where((at >= 0) & (at < size))
            parts.append((number, None if at is None else at[is_kept], own[is_kept]))
    cells = len(job.models) * size
    if (
        not shape
        and cells > _FEWEST_SPARSE
        and 4 * sum(np.count_nonzero(own >= 0) for *_, own in parts) < cells
    ):
        given = [(np.arange(size) if at is None else at)[_where(own >= 0)] for _, at, own in parts]
        models = np.repeat([number for number, *_ in parts], [*map(len, given)])
        label = np.concatenate([own[_where(own >= 0)] for *_, own in parts])
        return SparseVotes(np.concatenate(given), models, label, (len(job.models), size))
    check_size("the table of all votes", (len(job.models), size, *shape))
    votes = np.full((len(job.models), size, *shape), ABSTAINS)
    for number, at, own in parts:
        votes[number, slice(None) if at is None else at] = own
    return votes


def _where(is_kept: NDArray[np.bool_]) -> "NDArray[np.bool_] | slice[None, None, None]":
    """Return an index that selects as the mask ``is_kept`` does, without a copy if it keeps all."""
    return slice(None) if is_kept.all() else is_kept


def _probabilities(
    job: Encoding,
    read: Mapping[str, tuple[ModelAnswers, ScoreKind]],
    classes: ClassAxis,
    votes: Indices,
    some: "Indices | slice[int | None, int | None, None]",
) -> NDArray[np.float64]:
    """Compute the probabilities of all models for some samples.

    They are float32, to save memory, if all scores are float16.
    """
    votes = votes[:, some]
    check_size("the array of all scores", (*votes.shape, classes.size))
    is_half = all(one.array.dtype == np.float16 for one, _ in read.values())
    vectors = zeros((*votes.shape, classes.size), np.float32 if is_half else np.float64)
    for model, own, found in zip(job.models, votes, vectors, strict=True):
        if model.name in read:
            one, kind = read[model.name]
            rows, at = one.array.reshape(-1, one.array.shape[-1]), job.axis.positions[one.name]
            if at is None:
                rows = rows[: job.axis.size * prod(one.array.shape[1:-1])][some]
            else:
                where = np.zeros(max(job.axis.size, at.max() + 1), np.int64)
                where[at[at >= 0]] = np.flatnonzero(at >= 0)
                rows = rows_in_order(rows, where[: job.axis.size][some])
            columns = classes.columns[one.name]
            for here, shares in as_probabilities(rows, kind):
                found[here][:, slice(None) if columns is None else columns] = shares
        else:
            found[np.flatnonzero(own >= 0), own[own >= 0]] = 1
        found[own < 0] = 1 / classes.size
    return vectors


def matched(job: Encoding) -> MatchedAnswers:
    """Align numbers, with NaN where a model has none; or texts, with None.

    Raises:
        DataError: half of the models are unusable.
    """
    models = _with_usual_role(job)
    _check_gaps(job)
    are_numbers = models[0].role == "number"
    shape = usual(one.array.shape[1:] for one in models) if are_numbers else ()
    for one in models:
        if one.array.shape[1:] != shape or not (are_numbers or isinstance(one.values, Coded)):
            job.complaints.fault(
                one, f"has answers of shape {one.array.shape}, not {(one.rows, *shape)}"
            )
    usable, size = {one.name for one in job.complaints.usable(models)}, job.axis.size
    check_size("the table of all answers", (len(job.models), size, *shape))
    nodes = {}
    for one in job.models:
        cells = nodes[one.name] = (
            np.full((size, *shape), np.nan) if are_numbers else objects_of([None] * size)
        )
        if one.name in usable:
            own: AnyArray = one.values.decoded() if isinstance(one.values, Coded) else one.values
            at = job.axis.positions[one.name]
            at = np.arange(len(own)) if at is None else at
            cells[at[(at >= 0) & (at < size)]] = own[(at >= 0) & (at < size)]
    return MatchedAnswers(nodes, job.axis.names[:size])

"""Turn votes and scores, also of models that give different ones, into class numbers."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from math import prod
from typing import NamedTuple, cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted, inflected
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.errors import AmbiguousKindError, OneNumberError
from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.kinds.classes.numbering import ClassAxis, common_classes, numbered_votes
from poqi_ensembles.kinds.classes.scores import (
    ONE_NUMBER,
    ScoreKind,
    as_probabilities,
    best_classes,
    kind_of,
    look_like_tags,
    with_classes_last,
)
from poqi_ensembles.kinds.encoding import Encoding, node_answers, stacked
from poqi_ensembles.kinds.texts.options import match_option
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_runner.arrays import check_size, rows_in_order, zeros
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers, SparseVotes

_FEW_ROWS = 8
"""Number of rows below which logits can all lie between 0 and 1 by chance."""


class Encoded(NamedTuple):
    """Votes of all models, and what their classes are.

    Attributes:
        kinds: name of each model with scores -> what they are, also if they only vote.
        are_votes: True if most models give no scores, so that the others only vote.
        size: the number of classes; 0 if votes are numbers that no list of classes limits.
        ordered: True if class numbers have a meaning, because most models share one order.
    """

    answers: NodeAnswers
    kinds: Mapping[str, ScoreKind]
    are_votes: bool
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
    """Encode votes and scores.

    Raises:
        DataError: half of the models are unusable.
    """
    complaints = job.complaints
    models = complaints.usable(job.models)
    _check_number_of_scores(models, job.axis.size)
    scorers, kinds = _with_kinds([model for model in models if model.role == "scores"], job)
    voters = [model for model in models if model.role == "answer"]
    if len(voters) >= len(scorers):
        return _of_votes([*voters, *_as_voters(scorers, kinds, voters, job)], kinds, job)
    classes = common_classes(scorers, job.classes, complaints)
    scorers = complaints.usable(scorers)
    labels = {
        model.name: _best(model, kinds[model.name], classes.columns[model.name], job)
        for model in scorers
    }
    if voters:
        labels |= numbered_votes(voters, classes.names or range(classes.size), complaints)[0]
    votes = stacked(job, labels)
    answers = node_answers(job, votes, classes.names)
    is_flat = len(votes.shape) == 2
    if not isinstance(votes, SparseVotes) and (
        is_flat or all(at is None for at in job.axis.positions.values())
    ):
        read = {model.name: (model, kinds[model.name]) for model in complaints.usable(scorers)}
        answers = answers._replace(
            scores=partial(_probabilities, job, read, classes, votes.reshape(len(votes), -1))
        )
    return Encoded(answers, kinds, False, classes.size, classes.ordered)


def _check_number_of_scores(models: Sequence[ModelAnswers], samples: int) -> None:
    """Refuse too many scores before they are read.  The median counts, which no liar can raise.

    Raises:
        DataError: they exceed the limit.
    """
    shapes = sorted(
        ((min(model.rows, samples), *model.array.shape[1:]) for model in models), key=prod
    )
    check_size("the array of all scores", (len(models), *shapes[(len(models) - 1) // 2]))


def _of_votes(
    models: Sequence[ModelAnswers], kinds: Mapping[str, ScoreKind], job: Encoding
) -> Encoded:
    if job.finds_classes and job.classes:
        models = _with_classes_found(models, job)
    labels, names = numbered_votes(
        models, job.classes, job.complaints, is_described=job.is_described
    )
    return Encoded(node_answers(job, stacked(job, labels), names), kinds, True, len(names))


def _with_classes_found(models: Sequence[ModelAnswers], job: Encoding) -> list[ModelAnswers]:
    """Replace each vote that is a longer text by the class that it names, or by no answer."""
    options = [*map(text_of, job.classes)]
    known, unclear = {option.casefold() for option in options}, set()

    @cache
    def class_in(value: Hashable) -> Hashable:
        text = text_of(value)
        if not text or text.casefold() in known or text.removeprefix("-").isdecimal():
            return value
        if (option := match_option(text, options)) is None:
            unclear.add(text)
        return option

    lists = {id(model.values[0]): cast("Coded", model.values).values for model in models}
    lists = {key: [*map(class_in, values)] for key, values in lists.items()}
    if unclear:
        job.complaints.warn(
            f"{counted(len(unclear), 'text')} {inflected(len(unclear), 'names', 'name')} none of "
            f"the classes, such as {min(unclear)[:60]!r}; such a text counts as no answer"
        )
    return [
        replace(model, values=Coded(lists[id(model.values[0])], cast("Coded", model.values).codes))
        for model in models
    ]


def _with_kinds(
    models: Sequence[ModelAnswers], job: Encoding
) -> tuple[list[ModelAnswers], dict[str, ScoreKind]]:
    """Find what the scores of each model are.

    Raises:
        AmbiguousKindError: most models seem to give tags, of which a sample can have several.
    """
    scorers, kinds = [], {}
    for model in models:
        try:
            if not model.array.size:
                raise DataError(f"has outputs of shape {model.array.shape}")
            rows = model.array.reshape(-1, model.array.shape[-1])
            kind = kind_of(rows, job.kind, are_scores=job.is_described or not model.complete)
        except DataError as error:
            job.complaints.fault(model, str(error), type(error))
            continue
        # The best classes alone cannot sum to 1.
        kinds[model.name] = kind if model.complete else kind._replace(doubt="")
        scorers.append(model)
    if not job.is_described:
        _check_for_tags([model for model in scorers if kinds[model.name].doubt], job)
        _check_for_numbers([one for one in scorers if kinds[one.name].name == "logits"], job)
    return scorers, _like_most(scorers, kinds, job)


def _check_for_tags(doubtful: Sequence[ModelAnswers], job: Encoding) -> None:
    """Ask if the scores of most models, which do not sum to 1, could be those of tags.

    Raises:
        AmbiguousKindError: they could.
    """
    like_tags = sum(look_like_tags(model.array) for model in doubtful if model.array.ndim == 2)
    if 2 * like_tags > len(job.models):
        raise AmbiguousKindError(
            f"{doubtful[0].title} has rows in which no class is likely, or several are",
            ("multilabel", "probabilities"),
        )


def _check_for_numbers(with_logits: Sequence[ModelAnswers], job: Encoding) -> None:
    """Check that most lists from Python do not have one logit, or measurement, for each sample.

    Raises:
        OneNumberError: they do.
    """
    margins = [model for model in with_logits if model.array.shape[-1] == 1]
    if not job.kind and 2 * len(margins) > len(job.models) and margins[0].path is None:
        raise OneNumberError(
            f"{margins[0].title} {ONE_NUMBER}, not all from 0 to 1; use "
            f"{setting('kind', 'logits')} if they are scores of the second of two classes"
        )


def _like_most(
    scorers: Sequence[ModelAnswers], kinds: dict[str, ScoreKind], job: Encoding
) -> dict[str, ScoreKind]:
    """Take doubtful scores for logits if half of the models surely give logits."""
    if 2 * [*kinds.values()].count(ScoreKind("logits")) < len(scorers):
        return kinds
    changed = {}
    for model in scorers:
        doubt = kinds[model.name].doubt
        # A few logits can all lie between 0 and 1 by chance.
        is_short = model.array.shape[-1] == 1 and model.rows < _FEW_ROWS and job.kind is None
        if doubt or is_short:
            changed[model.name] = ScoreKind("logits", doubt)
    return kinds | changed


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
    converted = []
    said = [
        [text_of(model.values[0][code]) for code in cast("Coded", model.values).used]
        for model in voters[:9]
        if models
    ]
    for model in models:
        width = max(model.array.shape[-1], 2)
        names = model.classes if len(model.classes) > 1 else job.classes
        if len(names) != width and (
            names or not most(all(map(str.isdecimal, filter(None, own))) for own in said)
        ):
            job.complaints.fault(
                model,
                f"has numbers for {counted(width, 'class')}, but other models answer with names; "
                f"list them in the order of the scores with {setting('classes')}",
            )
        else:
            best = _best(model, kinds[model.name], None, job)
            votes = Coded((*(names or range(width)), None), np.where(best < 0, width, best))
            converted.append(replace(model, role="answer", values=votes))
    return converted


def _probabilities(
    job: Encoding,
    read: Mapping[str, tuple[ModelAnswers, ScoreKind]],
    classes: ClassAxis,
    votes: Indices,
    samples: Indices | slice[int | None, int | None, None],
) -> NDArray[np.float64]:
    """Compute the probabilities of all models for some samples.

    They are float32, to save memory, if all scores are float16.
    """
    votes = votes[:, samples]
    check_size("the array of all scores", (*votes.shape, classes.size))
    is_half = all(scorer.array.dtype == np.float16 for scorer, _ in read.values())
    vectors = zeros((*votes.shape, classes.size), np.float32 if is_half else np.float64)
    for model, own, own_vectors in zip(job.models, votes, vectors, strict=True):
        if model.name in read:
            scorer, kind = read[model.name]
            rows = scorer.array.reshape(-1, scorer.array.shape[-1])
            at = job.axis.positions[scorer.name]
            if at is None:
                rows = rows[: job.axis.size * prod(scorer.array.shape[1:-1])][samples]
            else:
                where = np.zeros(max(job.axis.size, int(at.max()) + 1), np.int64)
                where[at[at >= 0]] = np.flatnonzero(at >= 0)
                rows = rows_in_order(rows, where[: job.axis.size][samples])
            columns = classes.columns[scorer.name]
            for here, shares in as_probabilities(rows, kind, keeps=job.keeps_probabilities):
                own_vectors[here][:, slice(None) if columns is None else columns] = shares
        else:
            own_vectors[np.flatnonzero(own >= 0), own[own >= 0]] = 1
        own_vectors[own < 0] = 1 / classes.size
    return vectors

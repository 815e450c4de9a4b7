"""Statistical tests on a table: ranks, descending rows, agreement between models."""

from collections.abc import Iterable, Sequence
from itertools import chain
from math import lgamma, log, pi

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.cells import are_integers, as_numbers, to_numbers
from poqi_ensembles.formats.coded import Coded, Indices, objects_of, text_of, texts_of
from poqi_ensembles.formats.table import Column, Rows, thinned
from poqi_ensembles.kinds.classes.scores import sum_to
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.spelling import without_common_parts
from poqi_runner.arrays import AnyArray

_NUMBERS = 200_000
"""Maximum number of values per model that are used to measure agreement."""

FEWEST_ROWS_OF_COUNTS = 5
"""Number of rows from which a common sum of whole numbers is not chance; one-hot rows need two."""

_MOST_COLUMNS = 100
"""Limit on the columns of one-hot votes; with more distinct votes, several share a column."""

_MOST_ROWS = 2000
"""Number of leading rows that are used to measure agreement, or to find a fraction quickly."""

_POOLED = 20_000
"""Number of leading rows of each model whose votes are pooled."""

_MOST_TEXTS = 20_000
"""Number of distinct texts of a column that decide whether it has numbers."""


def rows_of(columns: Iterable[Column]) -> Rows:
    """Return up to 1,000 rows of some columns as numbers, with NaN for other cells."""
    return np.stack([as_numbers(thinned(column.cells)) for column in columns], axis=1)


def argmax_of(rows: Rows) -> Indices:
    """Return the best class of each row.

    With a single column, the score belongs to the second of two classes.  That class wins if its
    probability is above 0.5, or its logit above 0.
    """
    rows = np.nan_to_num(rows, neginf=-np.inf)
    if rows.shape[1] > 1:
        return np.asarray(rows.argmax(axis=1))
    is_share = rows.min(initial=0) >= 0 and rows.max(initial=0) <= 1
    return (rows[:, 0] > (0.5 if is_share else 0)).astype(np.int64)


def as_probabilities(confidences: Rows) -> Rows:
    """Convert a flat array of confidences if they are log-probabilities or percentages."""
    if np.isnan(confidences).all():
        return confidences
    greatest = np.nanquantile(confidences, 0.98, method="nearest")  # Some may be invalid.
    if greatest <= 0:
        return np.exp(np.minimum(confidences, 1))
    return confidences / 100 if 1 < greatest <= 100 else confidences


def one_hot(votes: Sequence[Coded]) -> list[AnyArray]:
    """Encode the first votes of several models as scores, to measure how well they agree."""
    heads = [[text.casefold() for text in texts_of(cells, _MOST_ROWS)] for cells in votes]
    numbers = {text: n for n, text in enumerate(sorted({*chain(*heads)} - {""}))}
    marks = np.eye(min(max(len(numbers), 2), _MOST_COLUMNS))
    marks = np.vstack([marks, 0 * marks[0]])
    return [marks[[numbers[t] % (len(marks) - 1) if t else -1 for t in own]] for own in heads]


def scores_of(models: Sequence[ModelAnswers]) -> list[AnyArray]:
    """Return the scores of models, or their first votes as one-hot scores."""
    votes = [one.values for one in models if isinstance(one.values, Coded)]
    if len(votes) == len(models):
        return one_hot(votes)
    return [one.array.reshape(one.rows, -1) for one in models]


def _sound(rows: Rows) -> Rows:
    """Drop rows that contain NaN."""
    lacking = np.isnan(rows).any(axis=1)
    return rows[~lacking] if lacking.any() else rows


def constant_sum(rows: Rows) -> float | None:
    """Return the sum that nearly all rows share, or None if there is none.

    The sum is 1 or 100 for probabilities, and the number of voters for vote counts.
    """
    rows = _sound(rows)
    if rows.shape[1] < 2 or not len(rows) or not rows.min() > -1e-6:
        return None
    total = float(np.median(rows.sum(axis=1)))
    if not np.isfinite(total):
        return None
    if are_integers(rows):
        fewest = 2 if total == 1 else FEWEST_ROWS_OF_COUNTS
        if total <= 0 or len(rows) < fewest or np.ptp(rows, axis=0).max() == 0:
            return None
    else:
        # Probabilities of 100 cats and 100 dogs add up to 100 too, but none of them exceeds 1.
        total = 100.0 if abs(total - 1) >= 0.5 and rows.max() > 1 else 1.0
    return total if sum_to(total, rows) else None


def is_descending(rows: Rows, *, few: bool = False) -> bool:
    """Return whether every row is sorted in descending order, like top-k scores.

    The result is False for a very small table, because its rows could be sorted by chance.  Pass
    ``few=True`` to accept small tables too, if something else already suggests top-k scores.
    """
    rows = np.nan_to_num(rows, nan=-np.inf, neginf=-np.inf)
    samples, count = rows.shape
    if count < 2 or (samples * lgamma(count + 1) < 7 and samples * count < 16 and not few):
        return False
    return bool((rows[:, :-1] >= rows[:, 1:]).all() and (few or np.ptp(rows[:, 0]) > 0))


def _agreement(one: Rows, other: Rows) -> float:
    """Return how much two models agree, in standard deviations above chance.

    The chance level is estimated by cyclically shifting the samples of one model.
    """
    if len(one) < 4:
        return 0.0
    first, second = (rows - rows.mean(axis=0) for rows in (one, other))
    shifts = np.unique(np.linspace(1, len(one) - 1, 40).astype(int))
    by_chance = [float((first * np.roll(second, shift, axis=0)).sum()) for shift in shifts]
    spread = float(np.std(by_chance)) or 1e-12
    return float(((first * second).sum() - np.mean(by_chance)) / spread)


def agreements(models: Sequence[AnyArray]) -> list[float]:
    """Return how much each model agrees with all others, in standard deviations above chance.

    The values are high if the arrays are outputs of different models for the same samples in the
    same order.  They are near 0 if the samples are unrelated.  They are negative if the supposed
    models are really the class columns of a single model.
    """
    if len(models) < 2 or len({one.shape for one in models}) > 1:
        return [0.0] * len(models)
    most = min(_MOST_ROWS, max(50, _NUMBERS // models[0].shape[1]))
    outputs = [np.nan_to_num(one[:most].astype(np.float64), posinf=0, neginf=0) for one in models]
    total = np.sum(outputs, axis=0)
    return [_agreement(one, total - one) for one in outputs]


def are_ranks(rows: Rows) -> bool:
    """Return whether each row is a permutation of consecutive integers, such as 1, 2, 3."""
    indices = np.arange(rows.shape[1])
    return len(indices) > 2 and bool((np.sort(rows, axis=1) - rows.min() == indices).all())


def is_ranked(rows: Rows, classes: Sequence[str]) -> bool:
    """Return whether the columns are top-k scores: best class, second best, and so on.

    ``classes`` contains the column names, if any.  The result is False if the names are not
    numbered like ``top1``, ``top2``.
    """
    is_counted = all(one.isdigit() for one in without_common_parts(classes))
    return rows.shape[1] > 2 and is_counted and is_descending(rows)


def rank_alike(one: Rows, other: Rows) -> bool:
    """Return whether two arrays rank the classes in the same order, in nearly every row.

    If so, they probably come from one model, such as its logits and its probabilities.
    """
    if one.shape != other.shape or one.shape[1] < 3 or len(one) < 8:
        return False
    order = np.argsort(-one, axis=1)
    steps = np.diff(np.take_along_axis(other, order, axis=1), axis=1)
    return bool((steps <= 1e-3 * abs(other).max()).mean() > 0.99)


def common_variance(rows: Rows) -> float:
    """Return the intraclass correlation: how much the columns vary together, from 0 to 1.

    The result is near 1 if each column is a model that gives a number for each sample.  It is lower
    if the columns are classes of one model.
    """
    rows = np.nan_to_num(rows, posinf=0, neginf=0)
    rows = rows - rows.mean(axis=0)
    within = float(rows.var(axis=1).mean()) * rows.shape[1] / max(rows.shape[1] - 1, 1)
    between = float(rows.mean(axis=1).var()) - within / rows.shape[1]
    return between / (between + within) if between > 0 else 0.0


def compete(rows: Rows, share: float) -> bool:
    """Return whether the sum of columns varies less than ``share`` of what they vary apart.

    The classes of a sample do so.  Prices, and the scores of different samples, do not.
    """
    return bool(rows.sum(axis=1).var() < share * rows.var(axis=0).sum())


def are_counts(rows: Rows) -> bool:
    """Return whether whole numbers add up by design, and not because their columns hardly vary.

    Votes such as (0, 1, 2) and (2, 0, 1), or those of a liar who negates another, add up too.
    """
    rows = _sound(rows)
    if len(rows) < 2 or not compete(rows, 0.25):
        return False
    ordered = np.sort(rows, axis=1)
    if (ordered == ordered[0]).all() and np.count_nonzero(ordered[0]) > 1:
        return False
    # Independent columns hit one total about once in sqrt(2 pi variance) rows.
    return (len(rows) - 1) * log(2 * pi * rows.var(axis=0).sum()) > 2 * log(10_000)


def cast_votes(samples: Indices, labels: Coded) -> tuple[Indices, Indices]:
    """Return the numbers of the sample and of the label for each row that has a vote."""
    has_vote = np.array([bool(text_of(label)) for label in labels.values], bool)[labels.codes]
    return samples[has_vote], labels.codes[has_vote]


def pooled_votes(models: Sequence[ModelAnswers]) -> tuple[Indices, Indices]:
    """Return :func:`cast_votes` for the first votes, or best classes, of all models."""
    counted, samples, labels = Coded(range(_POOLED), np.arange(_POOLED)), [], []
    for model in models:
        head, own = model.array[:_POOLED], model.values
        if isinstance(own, Coded) and head.ndim == 1 and len(head):
            labels.append(own.take(slice(_POOLED)))
        elif model.role == "scores" and head.ndim == 2 and head.size:
            names = (*model.classes, *map(str, range(len(model.classes), head.shape[1] + 1)))
            labels.append(Coded(names, argmax_of(head)))
        else:
            continue
        samples.append((model.samples or counted).take(slice(len(head))))
    if not labels:
        return np.zeros(0, np.int64), np.zeros(0, np.int64)
    return cast_votes(Coded.joined(samples).codes, Coded.joined(labels))


def agreement_of_models(models: Sequence[AnyArray]) -> float:
    """Return how much models agree with each other, in standard deviations above chance."""
    models = models[:: max(1, len(models) // 20)]  # Twenty models are enough.
    usual = float(np.median(agreements(models)))
    return float(usual * (len(models) / 2) ** 0.5 / (1 + 6 / max(len(models[0]), 1)))


def kind_of_cells(columns: Sequence[Column]) -> str:
    """Return the kind of values that a column contains.

    ``columns`` holds the same column from several tables.  Their cells are judged together.

    Returns:
        ``text``; ``fraction`` if any number is not an integer; ``whole`` for integers; ``binary``
        for only 0 and 1; ``nothing`` if all cells are empty.
    """
    found = "nothing"
    arrays = [
        objects_of(one.texts.values[:_MOST_TEXTS]) if isinstance(one.held, Coded) else one.held
        for one in columns
    ]
    for column in arrays:
        if column.dtype.kind == "f" and _has_fractions(as_numbers(column[:_MOST_ROWS])):
            return "fraction"
    for one, column in zip(columns, arrays, strict=True):
        values = to_numbers(column)
        if values is None:
            # One model of several may have written texts in place of its scores.
            texts, codes = one.texts
            values = as_numbers(objects_of([texts[code] for code in thinned(codes).tolist()]))
            return "fraction" if (np.nan_to_num(values, posinf=0) % 1 > 0).mean() > 0.5 else "text"
        if _has_fractions(values):
            return "fraction"
        values = values[~np.isnan(values)]
        if ((values != 0) & (values != 1)).any():
            found = "whole"
        elif len(values) and found == "nothing":
            found = "binary"
    return found


def _has_fractions(values: NDArray[np.float64]) -> bool:
    """Return whether any value is fractional or infinite, ignoring NaN."""
    return not are_integers(values[~np.isnan(values)]) or bool(np.isinf(values).any())

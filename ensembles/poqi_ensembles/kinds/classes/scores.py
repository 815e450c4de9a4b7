"""Scores of one model: whether they are probabilities or logits, its votes, and invalid rows."""

from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.errors import OneNumberError
from poqi_ensembles.formats.cells import are_integers, decimals
from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.formats.table import Rows
from poqi_runner.arrays import AnyArray, row_slices
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import labels_or_abstentions

KINDS_OF_SCORES = ("probabilities", "logits")
"""Kinds of scores that the user can specify for ambiguous numbers."""

ONE_NUMBER = "has one number for each sample"
"""Beginning of the complaint about numbers that may be measured, and not scores."""

_LABELS = (
    "has whole numbers that look like labels, but a node needs a number for each class; "
    "create them with numpy.eye(classes)[labels]"
)

_ALMOST_ONE = 0.01
"""Tolerance for testing whether the probabilities of a sample sum to 1."""

_NEARLY_ALL = 0.9
"""Share of the rows that decides their kind; it is below 1 to tolerate a few corrupt rows."""

_LOOKED_AT = 1000
"""Approximate number of rows that are examined to tell probabilities from logits."""

_ROUNDING = 1e-6
"""Rounding tolerance for probabilities that are slightly below 0 or above 1."""

_LEAST_TOTAL = 1e-200
"""Threshold that decides when the softmax must use its slower, numerically stable form.

The fast form sums exp(logit) over each row.  A sum at or below this threshold is imprecise because
of underflow.  The stable form first subtracts the row's maximum from the logits.
"""


class ScoreKind(NamedTuple):
    """What the scores of a model are.

    Attributes:
        name: ``probabilities``, ``logits`` or ``log-probabilities``.
        doubt: why this is uncertain; "" if it is certain.
        greatest: the highest valid score.
    """

    name: str
    doubt: str = ""
    greatest: float = np.inf


_SHARES = ScoreKind("probabilities", greatest=1 + 1000 * _ROUNDING)


def looked_at(scores: AnyArray) -> Rows:
    """Return evenly spaced rows, skipping those that are blank or contain NaN or +inf."""
    rows = scores[:: max(1, len(scores) // _LOOKED_AT)].astype(np.float64)
    is_sound = (rows < np.inf).all(axis=1) & (rows.any(axis=1) | (rows.shape[1] == 1))
    return rows[is_sound] if is_sound.any() else np.eye(1, rows.shape[1])


def kind_of(scores: AnyArray, given: str | None, *, are_scores: bool = False) -> ScoreKind:
    """Detect whether scores of shape (samples, classes) are probabilities or logits.

    ``given`` is the user's kind, which applies only to ambiguous scores.  ``are_scores`` is True
    if the user has said that the numbers are scores.

    Raises:
        DataError: the numbers look like labels or regression outputs; the text lacks its subject.
    """
    rows = looked_at(scores)
    if rows.shape[1] == 1:
        return _kind_of_one_column(rows, given)
    if sum_to(1, rows) and (rows >= -_ROUNDING).all(axis=1).mean() >= 0.5:
        return _SHARES
    if not are_scores and _look_like_labels(rows):
        raise DataError(_LABELS)
    if (kind := _evident_kind(rows, given)) is not None:
        return kind
    if sum_to(1, np.exp(-rows)) and not (given and are_scores):
        raise DataError(
            "has negative log-probabilities, where lower is better; save them with the opposite "
            "sign"
        )
    if given in KINDS_OF_SCORES:
        return ScoreKind(given)
    doubt = "no number is negative, and rows do not sum up to 1"
    return ScoreKind("probabilities" if rows.max() <= 1 else "logits", doubt)


def _kind_of_one_column(rows: Rows, given: str | None) -> ScoreKind:
    """Detect what the scores of the second of two classes are.

    Raises:
        DataError: the numbers look like labels or regression outputs.
    """
    if given == "logits":
        return ScoreKind("logits")
    if ((rows >= 0) & (rows <= 1)).mean() >= _NEARLY_ALL:
        return _SHARES
    least, greatest = rows.min(), rows.max()
    if greatest > 1 and are_integers(rows):
        raise DataError(_LABELS)
    # A regression on non-negative targets can dip slightly below 0.
    if greatest > 1 and least > -0.5:
        raise OneNumberError(
            f"{ONE_NUMBER}, from {least:g} to {greatest:g}: per cent, or "
            f"logits? Divide them by 100, or use {setting('kind', 'logits')}"
        )
    return ScoreKind("logits")


def _look_like_labels(rows: Rows) -> bool:
    return bool(are_integers(rows) and rows.min() >= 0 and are_mostly_tied(rows))


def _evident_kind(rows: Rows, given: str | None) -> ScoreKind | None:
    """Return the kind that the signs or the sums of several columns show; None if they do not."""
    if rows.max() <= 0 and sum_to(1, np.exp(rows)):
        return ScoreKind("log-probabilities")
    # In a short table, one invalid row is already more than a tenth.
    is_share = (abs(rows.sum(axis=1) - 1) <= _ALMOST_ONE) & (rows >= 0).all(axis=1)
    if len(rows) > 3 and np.count_nonzero(~is_share) == 1 and given != "logits":
        return _SHARES
    if rows.min() < 0:
        return ScoreKind("logits")
    # Whole numbers with one total are vote counts, such as those of the trees in a random forest.
    are_counts = are_integers(rows) and rows.min() == 0 and np.ptp(rows.sum(axis=1)) == 0
    return ScoreKind("probabilities") if are_counts or sum_to(100, rows) else None


def are_mostly_tied(rows: Rows) -> bool:
    """Return whether most rows have their highest number twice, as votes have and scores not."""
    return bool(((rows == rows.max(axis=1, keepdims=True)).sum(axis=1) > 1).mean() > 0.5)


def look_like_tags(scores: AnyArray) -> bool:
    """Return whether many rows have no likely class at all, or several that are nearly certain."""
    rows = scores[:: max(1, len(scores) // _LOOKED_AT)]
    is_odd = (rows.max(axis=1) < 0.1) | ((rows > 0.9).sum(axis=1) > 1)
    return len(rows) >= 20 and 0.9 < float(rows.max()) <= 1 and bool(is_odd.mean() > 0.25)


class BestClasses(NamedTuple):
    """Votes of a model that gives scores.

    Attributes:
        labels: the column with the highest score in each row; -1 if the row is invalid, or has the
            same score throughout.
        problem: what is wrong with the invalid rows, without a subject; "" if there are none.
        is_gap: True if the invalid rows are blank: they have only NaN.
    """

    labels: Indices
    problem: str = ""
    is_gap: bool = False


def best_classes(scores: AnyArray, kind: ScoreKind, order: Indices | None = None) -> BestClasses:
    """Take the argmax of each row; of equal scores, the one that comes first in ``order`` wins."""
    labels, invalid = np.empty(len(scores), np.int64), np.zeros(len(scores), bool)
    for here in row_slices(*scores.shape):
        rows = _with_two_classes(scores[here], kind)
        rows = rows.astype(np.float32) if rows.dtype == np.float16 else rows
        found = labels_or_abstentions(rows if order is None else rows[:, order])
        labels[here] = found if order is None else np.where(found < 0, found, order[found])
        least = -_ROUNDING if kind.name == "probabilities" else -np.inf
        # Minus infinity is the logarithm of 0, and so a valid score.
        if not (least < rows.min() and rows.max() < kind.greatest):
            invalid[here] = ~((rows >= least) & (rows < kind.greatest)).all(axis=1)
            invalid[here] |= (rows == -np.inf).all(axis=1)
    if not invalid.any():
        return BestClasses(labels)
    labels[invalid] = ABSTAINS
    first = int(invalid.argmax())
    what = "NaN or infinity"
    if np.isfinite(scores[first]).all():
        what = "a negative number" if scores[first].min() < 0 else "a number above 1"
        what += " among its probabilities"
    problem = f"has {what} in {invalid.sum():,} of its rows, first in row {first}"
    return BestClasses(labels, problem, bool(np.isnan(scores[invalid]).all()))


def _with_two_classes(rows: AnyArray, kind: ScoreKind) -> AnyArray:
    """Expand a single column, the score of the second of two classes, to both."""
    if rows.shape[1] > 1:
        return rows
    rows = rows.astype(np.float64)
    return np.hstack([1 - rows if kind.name == "probabilities" else np.zeros_like(rows), rows])


def as_probabilities(
    scores: AnyArray, kind: ScoreKind, *, keeps: bool = False
) -> Iterator[tuple[slice[int, int, None], NDArray[np.float64]]]:
    """Convert scores to probabilities that sum to 1 in each valid row.

    With ``keeps``, probabilities that sum to 1 but for rounding stay as they are.

    Yields:
        ``(slice of the samples, probabilities)``, in chunks to save memory.
    """
    for here in row_slices(*scores.shape):
        rows = _with_two_classes(scores[here], kind)
        with np.errstate(all="ignore"):
            if kind.name == "probabilities":
                rows = rows.astype(np.float64, copy=False)
                rows = rows if rows.min() >= 0 else rows.clip(0)
                total = rows.sum(axis=1)
                if keeps:
                    total[abs(total - 1) <= _ALMOST_ONE] = 1
            else:
                rows, total = _powers(rows)
            found = rows / total[:, np.newaxis]
        yield here, found


def _powers(logits: AnyArray) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return the exponentials of logits, and their sum in each row.

    All exponentials of a row may be multiplied by the same factor, which cancels out in a softmax.
    """
    if logits.dtype == np.float16:
        powers = _powers_of_halves().take(logits.view(np.uint16), mode="wrap")
        total = powers.sum(axis=1)
        if (total > _LEAST_TOTAL).all() and (total < np.inf).all():
            return powers, total
    rows = logits.astype(np.float64, copy=False)
    powers = np.exp(rows - rows.max(axis=1, keepdims=True))
    return powers, powers.sum(axis=1)


@cache
def _powers_of_halves() -> NDArray[np.float64]:
    """Return a lookup table of exp(x) for every float16 x, indexed by its bit pattern."""
    # Looking up an exponential takes a tenth of the time of computing it.
    with np.errstate(all="ignore"):
        return np.exp(np.arange(1 << 16, dtype=np.uint16).view(np.float16).astype(np.float64))


@np.errstate(over="ignore", invalid="ignore")  # Sums of a damaged file's numbers can be infinite.
def sum_to(total: float, rows: Rows) -> bool:
    """Return whether at least 90 % of the rows sum to ``total``, within rounding error."""
    errors, most_rounding = abs(rows.sum(axis=1) - total), 0.1 * total
    if (errors <= _ALMOST_ONE * total).mean() >= _NEARLY_ALL:
        return True
    if (errors <= _ALMOST_ONE * total + most_rounding).mean() < _NEARLY_ALL:
        return False  # Counting the decimals is slow, and could not change this.
    written = decimals(rows)
    # Numbers written at full precision can still come from float16.
    rounding = 1e-4 if written == 9 else 0.5 * 10.0**-written if written else 0.0
    allowed = _ALMOST_ONE * total + min(rows.shape[1] * rounding, most_rounding)
    return bool((errors <= allowed).mean() >= _NEARLY_ALL)


def axes_of_probabilities(array: AnyArray) -> list[int]:
    """Return the axes along which the values sum to 1, like class probabilities."""
    if array.min() < 0:
        return []
    return [
        axis
        for axis in range(array.ndim)
        if (abs(array.sum(axis=axis) - 1) <= _ALMOST_ONE).mean() > _NEARLY_ALL
    ]


def with_classes_last(scores: AnyArray, classes: int) -> AnyArray:
    """Move the class axis of the scores of masks to the end.

    For probabilities, the class axis is the one along which they sum to 1.  For other scores, it is
    the axis of length ``classes``.

    Raises:
        DataError: the layout could be channels-last or channels-first; the text lacks its subject.
    """
    if scores.ndim < 3:
        return scores
    fitting = axes_of_probabilities(scores)
    fitting = fitting or [axis for axis, size in enumerate(scores.shape) if size == classes]
    last, torch = scores.ndim - 1, scores.ndim - 3
    if last in fitting:
        return scores
    if len(fitting) == 1:
        return np.moveaxis(scores, fitting[0], -1)
    if scores.shape[torch] < scores.shape[last]:
        raise DataError(
            f"has scores of shape {scores.shape}: are the classes on the last axis, as here, or on "
            f"axis {torch}, as in torch? Name them with {setting('classes')}, or give probabilities"
        )
    return scores

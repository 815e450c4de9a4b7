"""Detect whether scores are probabilities, percentages or logits; convert to probabilities."""

from collections.abc import Iterator, Mapping
from functools import cache

import numpy as np
from numpy.typing import NDArray

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.number_parsing import decimals
from poqi_runner.file_formats.rows_looked_at import Rows
from poqi_runner.large_arrays import AnyArray, row_slices

KINDS = ("probabilities", "logits")
"""Kinds of scores that the user can specify for an ambiguous file."""

_LOOKED_AT = 1000
"""Approximate number of rows, spread over a file, that are examined to tell probabilities from
logits."""

_FEW = 8
"""Row count below which a single column of scores in [0, 1] may still be read as logits.

Such a short column is read as logits if another network clearly outputs logits.  The reason is that
a few logits can all lie between 0 and 1 by chance.
"""

_ROUNDING = 1e-6
"""Rounding tolerance for slightly negative probabilities."""

_LEAST_TOTAL = 1e-200
"""Threshold that decides when the softmax must use its slower, numerically stable form.

The fast form sums exp(logit) over each row.  A sum at or below this threshold is imprecise because
of underflow.  The stable form first subtracts the row's maximum from the logits.
"""


class DoubtfulKind(str):
    """Warning that it is unclear whether numbers are probabilities or logits."""


def kinds_of(
    outputs: Mapping[str, AnyArray], given_kind: str | None = None
) -> tuple[dict[str, str], tuple[str, ...]]:
    """Detect whether each network's outputs are probabilities, logits or log-probabilities.

    Args:
        outputs: network name -> scores; shape (samples, classes), or (samples, 1) for two classes.
        given_kind: ``probabilities`` or ``logits`` if the user specified it.  Applies only to
            ambiguous scores.

    Returns:
        ``(kinds, warnings)``: the kind by network name, and warnings about ambiguous scores.

    Raises:
        DataError: the numbers look like labels or regression outputs.
    """
    found = {name: _kind(_looked_at(array), name, given_kind) for name, array in outputs.items()}
    sure = {kind for kind, doubt in found.values() if not doubt}
    kinds: dict[str, str] = {}
    doubts: dict[str, list[str]] = {}
    for name, (kind, doubt) in found.items():
        if doubt and given_kind is not None:
            kind, doubt = given_kind, ""
        elif doubt and kind == "probabilities" and sure and "probabilities" not in sure:
            kind = "logits"
        elif outputs[name].shape[1] == 1 and len(outputs[name]) < _FEW and "logits" in sure:
            kind = "logits"  # By chance, a few logits can all be between 0 and 1.
        if doubt:
            doubts.setdefault(f"{doubt}; they are read as {kind}", []).append(name)
        kinds[name] = kind
    return kinds, tuple(
        DoubtfulKind(f"{', '.join(names)}: {doubt}") for doubt, names in doubts.items()
    )


def _looked_at(outputs: AnyArray) -> NDArray[np.float64]:
    """Return evenly spaced rows, skipping those that are all zero or contain NaN or +inf."""
    rows = outputs[:: max(1, len(outputs) // _LOOKED_AT)].astype(np.float64)
    sound = rows[~(np.isnan(rows) | (rows == np.inf)).any(axis=1) & rows.any(axis=1)]
    # If all rows are damaged, any valid row will do: as_probabilities then reports the damage.
    return sound if len(sound) else np.eye(1, rows.shape[1])


def _kind(rows: NDArray[np.float64], name: str, given_kind: str | None) -> tuple[str, str]:
    """Detect whether scores are probabilities, logits or log-probabilities.

    Returns:
        ``(kind, doubt)``: the likeliest kind, and why it is uncertain, or ``""`` if it is certain.

    Raises:
        DataError: the numbers look like labels or regression outputs.
    """
    whole, least, greatest = bool((rows == np.floor(rows)).all()), rows.min(), rows.max()
    if rows.shape[1] == 1:
        if whole and greatest > 1:
            raise _labels(name)
        # A regression on non-negative targets can dip slightly below 0.
        if least > -0.5 and greatest > 1 and given_kind != "logits":
            raise DataError(
                f"{name} has one column of numbers from {least:g} to {greatest:g}: per cent, or "
                "logits? Divide them by 100, or use --kind logits, or --kind numbers if measured"
            )
        return ("probabilities" if least >= 0 and greatest <= 1 else "logits"), ""
    tied = (rows == rows.max(axis=1, keepdims=True)).sum(axis=1) > 1
    if whole and least >= 0 and tied.mean() > 0.5:
        raise _labels(name)
    if sum_to(1, rows):
        return "probabilities", ""
    if greatest <= 0 and sum_to(1, np.exp(rows)):
        return "log-probabilities", ""
    if least < 0:
        return "logits", ""
    if sum_to(100, rows):
        return "probabilities", ""
    if whole and least == 0 and np.ptp(rows.sum(axis=1)) == 0:
        # These are vote counts, such as those of the trees in a random forest.
        return "probabilities", ""
    if sum_to(1, np.exp(-rows)):
        raise DataError(
            f"{name} has negative log-probabilities, where lower is better; save them with the "
            "opposite sign"
        )
    doubt = "no number is negative, and rows do not sum up to 1"
    return ("probabilities" if greatest <= 1 else "logits"), doubt


def _labels(name: str) -> DataError:
    return DataError(
        f"{name} has whole numbers that look like labels, but a node needs a number for each "
        "class; create them with numpy.eye(classes)[labels]"
    )


def as_probabilities(
    outputs: AnyArray, kind: str, name: str
) -> Iterator[tuple["slice[int, int, None]", NDArray[np.float64]]]:
    """Convert scores to probabilities that sum to 1 in each row.

    ``outputs`` has the shape (samples, classes); a single column is the score of the second of two
    classes.  ``kind`` comes from :func:`kinds_of`.

    Yields:
        ``(slice of the samples, probabilities)``, in chunks to save memory.

    Raises:
        DataError: a row contains NaN or infinity, or a row of probabilities is all zero or contains
            a negative number.
    """
    samples, classes = outputs.shape
    sound, finite = np.empty((2, samples), dtype=bool)
    for here in row_slices(samples, classes):
        rows = outputs[here]
        with np.errstate(invalid="ignore", divide="ignore"):
            if kind == "probabilities":
                rows = rows.astype(np.float64, copy=False)
                rows = np.hstack([1 - rows, rows]) if classes == 1 else rows
                total = rows.sum(axis=1)
                finite[here], sound[here] = np.isfinite(total), total > 0
                if rows.min() < 0:
                    sound[here] &= rows.min(axis=1) > -_ROUNDING
                    rows = rows.clip(0)
                    total = rows.sum(axis=1)
            else:
                # Minus infinity stands for a probability of 0.
                if classes == 1:
                    rows = rows.astype(np.float64)
                    rows = np.hstack([0 * rows, rows])
                rows, total = _powers(rows)
                finite[here] = sound[here] = np.isfinite(total)
            found = rows / total[:, np.newaxis]
        yield here, found
    if not finite.all():
        raise DataError(
            f"{name} has NaN or infinity in {(~finite).sum()} of its rows, first in row "
            f"{finite.argmin()}; compute these outputs again"
        )
    if not sound.all():
        raise DataError(
            f"{name} has probabilities, but row {sound.argmin()} has a negative number or only "
            f"zeros ({(~sound).sum()} such rows); compute these outputs again"
        )


def softmax(logits: NDArray[np.float64]) -> NDArray[np.float64]:
    """Compute the softmax over the last axis."""
    powers = np.exp(logits - logits.max(axis=-1, keepdims=True))
    return np.asarray(powers / powers.sum(axis=-1, keepdims=True))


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


def _rounding(rows: Rows) -> float:
    """Return the maximum rounding error of the numbers, such as 0.005 for two decimals."""
    written = decimals(rows)
    if written == 9:
        return 1e-4  # Numbers written at full precision can still come from float16.
    return 0.5 * 10.0**-written if written else 0.0


@np.errstate(over="ignore")  # Sums of the numbers in a damaged file can be infinite.
def sum_to(total: float, rows: Rows) -> bool:
    """Return whether at least 90 % of the rows sum to ``total``, within rounding error."""
    allowed = 0.01 * total + min(rows.shape[1] * _rounding(rows), 0.1 * total)
    return bool((abs(rows.sum(axis=1) - total) <= allowed).mean() >= 0.9)

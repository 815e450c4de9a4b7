"""Choose the number of rows for a file whose fields differ in length."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping

import numpy as np

from poqi_ensembles.formats.cells import are_integers
from poqi_ensembles.formats.table import TableOptions
from poqi_runner.arrays import AnyArray

_SMALL = 100
"""Number of rows up to which a matrix can have the confusions of a weak model."""


def count_rows(
    lengths: Mapping[str, int],
    nested: Collection[str],
    cells_of: Callable[[str], AnyArray],
    options: TableOptions,
) -> int:
    """Return the most frequent length of the ``nested`` fields, such as scores, or else of all.

    A square matrix yields to longer fields only if it can be a confusion matrix.
    """
    usual = _most_frequent([lengths[name] for name in nested or lengths])
    longer = [name for name, length in lengths.items() if length > usual]
    matrices = [name for name in nested if lengths[name] == usual]
    if not (matrices and longer) or (options.mentions and any(map(options.mentions, matrices))):
        return usual
    squares = map(cells_of, matrices)
    if not all(cells.shape == (usual, usual) and _can_be_confusions(cells) for cells in squares):
        return usual
    if larger := [name for name in longer if name in nested]:
        return count_rows(lengths, larger, cells_of, options)
    # The losses of all epochs can be longer than the labels.
    answers = [name for name in longer if _can_be_labels(cells_of(name))] or longer
    return _most_frequent(sorted((lengths[name] for name in answers), reverse=True))


def _most_frequent(lengths: list[int]) -> int:
    counts = Counter(lengths)
    return max(counts, key=counts.__getitem__, default=0)


def _are_whole(cells: AnyArray) -> bool:
    return cells.dtype.kind in "iuf" and are_integers(cells[np.isfinite(cells)].astype(np.float64))


def _can_be_confusions(square: AnyArray) -> bool:
    """Return whether a matrix has counts, or shares that gather on the diagonal."""
    if square.dtype.kind not in "iuf" or (square < 0).any():
        return False
    shares = np.nan_to_num(square)  # A class without samples has a row of NaN.
    if _are_whole(square) or 2 * np.trace(shares) > shares.sum():
        return True
    peaks = np.count_nonzero(shares.diagonal() == shares.max(axis=1))
    return bool(len(square) <= _SMALL and 2 * peaks > len(square))


def _can_be_labels(cells: AnyArray) -> bool:
    is_discrete = cells.dtype.kind != "f" or _are_whole(cells)
    return is_discrete and len(np.unique(cells)) < len(cells)

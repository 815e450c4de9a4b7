"""Choose the number of rows for a file whose fields differ in length."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping

import numpy as np

from poqi_runner.arrays import AnyArray
from poqi_runner.formats.cells import are_integers
from poqi_runner.formats.table import TableOptions

_SMALL = 100
"""Number of rows up to which any square matrix yields to a longer list of labels."""


def count_rows(
    lengths: Mapping[str, int],
    nested: Collection[str],
    cells_of: Callable[[str], AnyArray],
    options: TableOptions,
) -> int:
    """Return the most frequent length of the ``nested`` fields, such as scores, or else of all.

    A square matrix yields to longer fields that can have answers, as a confusion matrix must.
    """
    usual = _most_frequent([lengths[name] for name in nested or lengths])
    longer = [name for name, length in lengths.items() if length > usual]
    matrices = [name for name in nested if lengths[name] == usual]
    if not (matrices and longer) or (options.mentions and any(map(options.mentions, matrices))):
        return usual
    squares = [*map(cells_of, matrices)]
    if any(cells.shape != (usual, usual) for cells in squares):
        return usual
    are_confusions = all(map(_can_be_confusions, squares))
    if usual > _SMALL and not are_confusions:  # Such as 1,000 images of ImageNet.
        return usual
    if larger := [name for name in longer if name in nested]:
        return count_rows(lengths, larger, cells_of, options)
    # Ten samples of ten classes are square too, and the losses of all epochs can be longer.
    answers = [name for name in longer if _can_be_labels(cells_of(name))]
    if not answers and are_confusions:
        answers = longer
    return _most_frequent(sorted((lengths[name] for name in answers), reverse=True)) or usual


def _most_frequent(lengths: list[int]) -> int:
    counts = Counter(lengths)
    return max(counts, key=counts.__getitem__, default=0)


def _are_whole(cells: AnyArray) -> bool:
    return cells.dtype.kind in "iuf" and are_integers(cells[np.isfinite(cells)].astype(np.float64))


def _can_be_confusions(square: AnyArray) -> bool:
    """Return whether a matrix has counts, or shares of which most are on the diagonal."""
    are_shares = square.dtype.kind == "f" and square.min() >= 0
    return _are_whole(square) or bool(are_shares and 2 * np.trace(square) > square.sum())


def _can_be_labels(cells: AnyArray) -> bool:
    is_discrete = cells.dtype.kind != "f" or _are_whole(cells)
    return is_discrete and len(np.unique(cells)) < len(cells)

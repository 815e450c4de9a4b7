"""The argument ``truth`` of ``evaluate``, ``certify`` and the other functions that measure models.

This module only takes the argument apart.  The reader matches the labels to samples and classes.
"""

from collections.abc import Hashable, Iterable, Mapping
from os import PathLike
from pathlib import Path
from typing import NamedTuple

from poqi_ensembles.kinds.truth import are_one_hot
from poqi_ensembles.reading.containers import as_cells
from poqi_ensembles.reading.truth_keys import TruthKeys
from poqi_runner.errors import DataError

type Truth = Iterable[Hashable] | str | PathLike[str] | None
"""True labels: one for each sample, also in a dict or a Series; or their column, or their file."""


class GivenTruth(NamedTuple):
    """What the argument ``truth`` says.

    Attributes:
        labels: the true labels, or their file; None to look for them beside the answers.
        keys: the keys of a dict of labels, or the index of a Series; None without either.
        column: the name of the column with the labels; None if the argument names none.
        width: if ``labels`` has the marked column of each one-hot row, the rows' width; or 0.
    """

    labels: Path | tuple[Hashable, ...] | None = None
    keys: TruthKeys | None = None
    column: str | None = None
    width: int = 0


def read_truth(truth: Truth, answers: object) -> GivenTruth:
    """Take the argument apart; the result holds none of the caller's containers.

    Raises:
        DataError: the argument does not have one label for each sample.
    """
    if truth is None:
        return GivenTruth()
    if isinstance(truth, str) and not (Path(truth).suffix and Path(truth).is_file()):
        return GivenTruth(column=truth)
    if isinstance(truth, str | PathLike):
        return GivenTruth(Path(truth))
    if isinstance(truth, Mapping):
        return _read_labels(truth.values(), TruthKeys.of_dict(truth))
    index = getattr(truth, "index", None)
    if not isinstance(index, Iterable):  # That of a list is a method.
        return _read_labels(truth, None)
    return _read_labels(truth, TruthKeys.of_index(index, is_shared=_has_index(answers, index)))


def _has_index(answers: object, index: object) -> bool:
    """Return whether the answers are a frame with an equal index of the same name."""
    own = getattr(answers, "index", None)
    if own is None or not hasattr(own, "equals"):
        return False
    return bool(own.equals(index) and own.name == getattr(index, "name", None))


def _read_labels(given: Iterable[object], keys: TruthKeys | None) -> GivenTruth:
    """Return the labels in a list, in a single column, or in one-hot rows, as files have them."""
    cells = as_cells(given if hasattr(given, "__array__") else [*given])
    if cells.shape[1:] == (1,):
        cells = cells[:, 0]
    # The columns of a frame need not be in the order of the classes.
    elif cells.ndim == 2 and not hasattr(given, "columns") and are_one_hot(cells):
        return GivenTruth(tuple(cells.argmax(axis=1).tolist()), keys, width=cells.shape[1])
    if cells.ndim != 1:
        raise DataError(
            f"truth has the shape {cells.shape}; give one label for each sample, such as one "
            "column of a table"
        )
    return GivenTruth(tuple(cells.tolist()), keys)

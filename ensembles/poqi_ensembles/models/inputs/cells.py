"""The cells of a column of inputs: as numbers, as texts, or as pictures."""

import re
from array import array
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import cast

import numpy as np

from poqi_ensembles.formats.cells import markers_among, to_numbers
from poqi_ensembles.models.estimators.estimator import class_text
from poqi_ensembles.models.images.pictures import (
    ENDINGS,
    is_picture,
    with_pixels,
)
from poqi_ensembles.models.model import Inputs
from poqi_ensembles.models.tabular.rows import (
    NumberColumn,
    TableRows,
)
from poqi_runner.errors import DataError

_STORED = {"bytes", "path"}
"""Fields of a cell in which Hugging Face stores a file."""


def cells_of_series(column: object) -> Sequence[object]:
    """Return the cells of a frame's column, with None for pandas' ``NA``, which has no truth."""
    cells = np.asarray(column)
    if cells.dtype.kind in "biuf" and cells.itemsize <= 8 and cells.ndim == 1:
        return NumberColumn.of(cells)
    if cells.dtype != object:
        return [*cells.tolist()]
    return [None if type(cell).__name__ == "NAType" else cell for cell in cells.tolist()]


def cells_in(column: Inputs, classes: Sequence[str]) -> Sequence[object]:
    """Return a column's cells: numbers if all are, with None for a missing one; or else texts."""
    numbers = (
        to_numbers(cast("np.typing.NDArray[np.float64]", column)) if column.ndim == 1 else None
    )
    texts = column.tolist() if numbers is not None and column.dtype.kind in "UO" else []
    if numbers is None or _are_codes(texts) or _are_named_like_gaps(texts, classes):
        return [*column.tolist()]
    if column.dtype.kind in "biu":
        return [*column.tolist()]
    finite = np.nan_to_num(numbers, posinf=0.5, neginf=0.5)
    is_whole = (finite == np.floor(finite)).all()
    if not is_whole and not np.isnan(numbers).any():
        return array("d", numbers.astype(float).tobytes())
    return [None if one != one else int(one) if is_whole else one for one in numbers.tolist()]


def _are_codes(texts: Sequence[object]) -> bool:
    """Return whether digits would change as numbers: 007, or more than a float holds."""
    return any(re.fullmatch(r"0[0-9]+|[0-9]{16,}", str(text)) for text in texts)


def _are_named_like_gaps(texts: Sequence[object], classes: Sequence[str]) -> bool:
    """Return whether cells are classes such as 1, 2 and None, of which numbers would lose one."""
    literal = markers_among(classes)
    return not literal.isdisjoint(texts) and {*texts} <= {"", *classes, *literal}


def cells_of_field(records: Sequence[dict[str, object]], name: str) -> Iterator[object]:
    """Return what each record has in a field; None where it lacks the field."""
    if isinstance(records, TableRows):
        return iter(records.columns[name])
    return (one.get(name) for one in records)


def texts_of_field(records: Sequence[dict[str, object]], name: str) -> list[str]:
    """Return the cells of a field as texts; a missing one is empty."""
    return [*TextColumn(records, name)]


@dataclass(frozen=True)
class TextColumn:
    """Cells of one field as texts, which are written only as far as they are read."""

    records: Sequence[dict[str, object]]
    name: str

    def __iter__(self) -> Iterator[str]:
        for cell in cells_of_field(self.records, self.name):
            is_empty = cell is None or (not isinstance(cell, np.ndarray) and cell != cell)
            yield "" if is_empty else class_text(cell)


def are_pictures(cells: Iterable[object]) -> bool:
    """Return whether all cells name picture files, or the first that is not empty is a picture."""
    for cell in (cells := iter(cells)):
        if isinstance(cell, str):
            names = (cell, *cells)
            return all(isinstance(n, str) and Path(n).suffix.lower() in ENDINGS for n in names)
        data = cell.get("bytes") if isinstance(cell, dict) and cell.keys() == _STORED else cell
        if data is not None or name_in(cell):
            return is_picture(data) or Path(name_in(cell)).suffix.lower() in ENDINGS
    return False


def name_in(cell: object) -> str:
    """Return the name of the file in a cell, or an empty text."""
    name = cell.get("path") if isinstance(cell, dict) and cell.keys() == _STORED else cell
    return name if isinstance(name, str) else ""


def picture_in(cell: object, folder: Path) -> object:
    """Return the path, the bytes or the pixels of the picture in a cell; b"" if it has none."""
    data = cell.get("bytes") if isinstance(cell, dict) else cell
    if isinstance(data, str | None):
        return folder / name_in(cell) if name_in(cell) else b""
    try:
        return cast("list[object]", with_pixels([data]))[0]
    except ValueError as error:
        raise DataError(str(error)) from None

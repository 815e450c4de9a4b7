"""Types for an in-memory table; normalise spaces and accents in cells."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple, cast
from unicodedata import normalize

import numpy as np

from poqi_runner.large_arrays import AnyArray


class Column(NamedTuple):
    """Column of a table.

    Attributes:
        name: the name in the file.  An unnamed column has a default name such as ``column 2``, or
            an empty one.
        cells: numbers or text; shape (rows,), or (rows, values) if each cell contains a list.
        labels: for cells such as ``cat:0.9 dog:0.1``, the label of each number, in the shape of
            ``cells``; otherwise None.
    """

    name: str
    cells: AnyArray
    labels: AnyArray | None = None


class Table(NamedTuple):
    """Table from a file.

    Attributes:
        other_arrays: the file's arrays that differ in length from the columns, by name.  An example
            is the list of class names.
        doubtful: True if the first row could be either a header or a sample.
        sheet: the name of the sheet if the file is a workbook; otherwise empty.
        unread: the number of trailing rows that were skipped, because the user needs only the first
            samples.
    """

    path: Path
    columns: tuple[Column, ...]
    other_arrays: Mapping[str, AnyArray] = MappingProxyType({})
    doubtful: bool = False
    has_names: bool = True
    sheet: str = ""
    unread: int = 0

    @property
    def rows(self) -> int:
        """The number of rows, not counting the header."""
        shape = self.columns[0].cells.shape if self.columns else (0,)
        return int(shape[len(shape) == 3])  # A 3-D array has the models on axis 0.


_LONG = 100
"""String length above which a column is stored as Python objects, not as fixed-width strings.

NumPy pads every fixed-width string to the longest one, so one long cell would waste memory.
"""


def column_of_text(cells: Sequence[str]) -> AnyArray:
    """Convert strings to an array: fixed-width, or of Python objects if any string is long."""
    is_long = max(map(len, cells), default=0) > _LONG
    return cast("AnyArray", np.array(cells, dtype=np.object_ if is_long else np.str_))


def cleaned(cell: str) -> str:
    """Strip a cell, normalize it to Unicode NFC, and replace non-breaking spaces.

    Names then compare equal even if two files encode their accents or spaces differently.
    """
    return (
        cell
        if cell.isascii()
        else normalize("NFC", cell).replace("\xa0", " ").replace("\u202f", " ")
    ).strip()


def is_text(column: AnyArray) -> bool:
    """Return whether an array contains text."""
    return column.dtype.kind in "UO"

"""Table from a file or from Python: named columns of equal length, whose meaning is still open."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple, cast
from unicodedata import normalize

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.coded import Coded, text_of
from poqi_runner.arrays import AnyArray

type FileProgress = Callable[[float], object]
"""Progress callback that receives the fraction of a file read so far, from 0 to 1."""

type Rows = NDArray[np.float64]


NO_HEADER = -1
"""Value of :attr:`TableOptions.header` if the columns have no names."""

LEAST_ROWS_READ = 2000
"""Minimum number of rows to read even if the user needs fewer, so that the layout can be
inferred."""

ROWS_LOOKED_AT = 500
"""Number of evenly spaced rows that suffice to infer the layout of a table."""

_LONG = 100
"""String length above which a column is stored as Python objects, not as fixed-width strings.

NumPy pads every fixed-width string to the longest one, so one long cell would waste memory.
"""


@dataclass(frozen=True, eq=False)
class Column:
    """Column of a table.

    Attributes:
        name: the name in the file.  An unnamed column has a default name such as ``column 2``, or
            an empty one.
        held: the cells; shape (rows,), or (rows, values) if each cell contains a list.
        labels: for cells such as ``cat:0.9 dog:0.1``, the label of each number, in the shape of
            ``held``; otherwise None.
        problem: what is wrong with some cells.  It matters only if the column is used as numbers.
        odd: row -> the text that stands there among numbers; ``held`` has NaN in its place.
        is_nested: True if the cells are dicts, sets, or lists of different lengths.
        is_abbreviated: True if the cells are arrays that were printed with ``...`` in the middle.
        is_typed: True if the cells are lists that were printed with a type, such as ``tensor``.
    """

    name: str
    held: AnyArray | Coded
    labels: AnyArray | None = None
    problem: str = ""
    odd: Mapping[int, str] | None = None
    is_nested: bool = False
    is_abbreviated: bool = False
    is_typed: bool = False

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of the cells."""
        return (self.held.codes if isinstance(self.held, Coded) else self.held).shape

    @cached_property
    def cells(self) -> AnyArray:
        """The cells as an array of numbers or of texts."""
        return self.texts.decoded() if isinstance(self.held, Coded) else self.held

    @cached_property
    def coded(self) -> Coded:
        """The cells with their own types, dictionary-encoded."""
        if isinstance(self.held, Coded):
            return self.held
        if not self.odd:
            return Coded.of(self.held)
        return Coded.of(self.odd.get(row, cell) for row, cell in enumerate(self.held.tolist()))

    @cached_property
    def texts(self) -> Coded:
        """The cells as texts, dictionary-encoded; a missing cell is ""."""
        values = self.coded.values
        # Fast path for millions of names: only a point or an exponent can hide a whole number.
        if {*map(type, values)} == {str}:
            joined = "".join(cast("Sequence[str]", values))
            if "." not in joined and "+" not in joined:
                return self.coded
        return self.coded.mapped(text_of)

    def some(self, rows: NDArray[np.int64] | slice[int | None, int | None, int | None]) -> Coded:
        """Return the cells of some rows, without encoding the others, which can be millions."""
        if isinstance(self.held, Coded) or self.odd:
            return self.coded.take(rows)
        return Coded.of(self.held[rows])

    @property
    def is_distinct(self) -> bool:
        """True if no two cells have the same text."""
        return len(self.texts.values) == len(self.texts.codes)


class Table(NamedTuple):
    """Table from a file, or from an object in Python.

    Attributes:
        path: the file; for an object in Python, the name by which messages call it.
        other_arrays: the file's arrays that differ in length from the columns, by name.  An example
            is the list of class names.
        doubtful: True if the first row could be either a header or a sample.
        sheet: the name of the sheet if the file is a workbook; otherwise empty.
        unread: the number of trailing rows that were skipped, because the user needs only the first
            samples.
        skipped: the names of the columns that were not read, because they are not needed.
        document: gives the nested lists and dicts from which the table was made, if there are any.
        place: the path from the folder of the data, with which a schema's ``files`` is compared.
        given_names: for an object in Python, the text of each column's name -> that name itself,
            which can be a number; None for a file.
        has_index: True if the first column has the names of the rows, and is not a field.
        index_levels: the names of the levels of a data frame's index, if it has several.
        literal: the markers of a missing value, such as ``None``, that are answers in this table;
            None if all are, as in a file that PoQI has written.
    """

    path: Path
    columns: tuple[Column, ...]
    other_arrays: Mapping[str, AnyArray] = MappingProxyType({})
    doubtful: bool = False
    has_names: bool = True
    sheet: str = ""
    unread: int = 0
    skipped: tuple[str, ...] = ()
    document: Callable[[], object] | None = None
    place: str = ""
    given_names: Mapping[str, Hashable] | None = None
    has_index: bool = False
    index_levels: tuple[str, ...] = ()
    literal: frozenset[str] | None = frozenset()

    @property
    def rows(self) -> int:
        """The number of rows, not counting the header."""
        shape = self.columns[0].shape if self.columns else (0,)
        return int(shape[len(shape) == 3])  # A 3-D array has the models on axis 0.

    @property
    def is_file(self) -> bool:
        """False if the table was made from an object in Python."""
        return self.given_names is None

    @property
    def scalars(self) -> dict[str, Column]:
        """The columns with one number or text in each cell, by name."""
        return {one.name: one for one in self.columns if len(one.shape) == 1 and not one.is_nested}


class TableOptions(NamedTuple):
    """How a file is read.  Unless noted, an option that is None is inferred from the file.

    Attributes:
        encoding: that of text; None for UTF-8 where the user cannot name another one.
        header: the index of the header row, not counting empty rows, or :data:`NO_HEADER`.
        quotes: False if quotation marks do not protect separators; those around cells are dropped.
        nrows: the number of leading samples that the user needs; None for all.
        use_of: tells by its name whether a column is needed as ``numbers``, as ``texts``, or not at
            all (""); None if the meaning of the columns is not known yet.
        mentions: tells whether a schema has a name or path of nested data, as it stands or by a
            pattern with a slash; None without a schema.
        names: column names that are known to occur, and so mark the header.
        keeps_texts: True if the cells are replies of language models, and so are not converted if
            they look like a dict or like ``[[1]]``.
        literal: markers of a missing value that are classes; a row with one is not a header.
        is_verbatim: True if texts keep their blanks and their Unicode form.
        is_usual_name: tells whether a cell is a usual name of a column, and so suggests a header.
    """

    sep: str | None = None
    decimal: str | None = None
    encoding: str | None = None
    header: int | None = None
    quotes: bool = True
    nrows: int | None = None
    use_of: Callable[[str], str] | None = None
    mentions: Callable[[str], bool] | None = None
    names: tuple[str, ...] = ()
    keeps_texts: bool = False
    literal: frozenset[str] = frozenset()
    is_verbatim: bool = False
    is_usual_name: Callable[[str], bool] | None = None

    @property
    def most_rows(self) -> int | None:
        """The number of rows after which reading can stop; None if all rows are needed."""
        return None if self.nrows is None else max(self.nrows, LEAST_ROWS_READ)

    def needs(self, name: str) -> bool:
        """Return whether the column ``name`` must be read."""
        return self.use_of is None or bool(self.use_of(name))

    def may_parse(self, name: str) -> bool:
        """Return whether the texts in the column ``name`` may be converted to numbers or lists."""
        return self.use_of is None or self.use_of(name) == "numbers"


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


def cleaned_texts(texts: Sequence[str], codes: NDArray[np.int64]) -> Coded:
    """Build a column from its distinct texts, each :func:`cleaned`, and the index of each cell."""
    joined = "".join(texts)
    if joined.isascii() and not any(space in joined for space in " \t\r\n\v\f"):
        return Coded(texts, codes)
    return Coded.of(map(cleaned, texts)).take(codes)


def is_text(column: AnyArray) -> bool:
    """Return whether an array contains text."""
    return column.dtype.kind in "UO"


def thinned[Cell: (np.float64, np.int64)](rows: NDArray[Cell]) -> NDArray[Cell]:
    """Return every n-th row, leaving 500 to 1,000 rows; a smaller table keeps all its rows."""
    return rows[:: max(1, len(rows) // ROWS_LOOKED_AT)]


def some_rows(rows: AnyArray) -> Rows:
    """Return every n-th row as float64, leaving 500 to 1,000 rows; a smaller table keeps all."""
    return thinned(rows).astype(np.float64)

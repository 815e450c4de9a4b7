"""A table of inputs as an estimator's owner has it: the given data frame, or pandas' reading.

PoQI's own reader trims cells and keeps no types.  That suits votes, but not a model that was fitted
on what pandas has read.
"""

import hashlib
import marshal
import pickle
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from io import StringIO
from math import nan
from typing import Self, TypeAlias, cast

import pandas
from pandas import DataFrame, Series

from poqi_runner.formats.table import cleaned
from poqi_runner.models.columns import ColumnFinder

Cells: TypeAlias = Mapping[str, Sequence[object]]
"""Name of each column -> its cells, as PoQI has read them."""

_PLAIN = {str, int, float, bool, type(None)}


@dataclass(frozen=True, eq=False)
class InputFrame:
    """All columns of a table, with a row for each input.

    Attributes:
        read: the frame that was given, or pandas' reading of the file.
        written: the same cells before pandas has taken any for a gap or a number; None if the
            table has types of its own.
        numbers: the columns that pandas leaves as texts, such as ``1,234.5``, as numbers.
        polars: the frame that was given, if it is one of polars.
        is_ordered: False for records, whose fields have no order that a model could rely on.
        fields: the names of the columns that are inputs, for a model that names none.
    """

    read: DataFrame
    written: DataFrame | None = None
    numbers: DataFrame = field(default_factory=DataFrame)
    polars: object = None
    is_ordered: bool = True
    fields: tuple[str, ...] = ()

    def __len__(self) -> int:
        return len(self.read)

    @cached_property
    def label_of(self) -> ColumnFinder:
        """Function from a name that PoQI or a model has for a column to pandas' label."""
        return ColumnFinder(self.read.columns)

    def blank_rows(self) -> list[bool]:
        """Return for each row whether the file has nothing but blanks in it."""
        assert self.written is not None
        rows = self.written.to_numpy()
        return [not any(cleaned(str(cell)) for cell in row) for row in rows]

    def with_rows(self, are_kept: Sequence[bool]) -> Self:
        """Return some of a file's rows."""
        assert self.written is not None
        numbers = self.numbers if self.numbers.empty else self.numbers[are_kept]
        read, written = self.read[are_kept], self.written[are_kept]
        return replace(self, read=read, written=written, numbers=numbers)

    def keys(self, names: Sequence[str]) -> list[bytes]:
        """Return for each row a SHA-256 of all that a model gets from these columns."""
        labels = [label for label in map(self.label_of, names) if label is not None]
        columns = [self.read[label] for label in labels]
        types = [(str(one.name), str(one.dtype), _categories_of(one)) for one in columns]
        start = hashlib.sha256(repr((types, self.polars is None)).encode(errors="surrogatepass"))
        if self.written is not None:
            columns += [self.written[label] for label in labels]
        if self.read.index.dtype.kind != "i":  # A pipeline may use dates or names in the index.
            columns.append(self.read.index.to_series())
        keys = []
        for row in zip([None] * len(self), *map(_plain_cells, columns), strict=True):
            digest = start.copy()
            digest.update(marshal.dumps(row, 2))  # Later versions depend on references.
            keys.append(digest.digest())
        return keys


def _categories_of(column: Series) -> object:
    is_categorical = isinstance(column.dtype, pandas.CategoricalDtype)
    return (column.cat.categories.tolist(), column.cat.ordered) if is_categorical else None


def _plain_cells(column: Series) -> list[object]:
    cells: list[object] = column.tolist()
    if {*map(type, cells)} <= _PLAIN:
        return cells
    return [cell if type(cell) in _PLAIN else pickle.dumps(cell) for cell in cells]


def frame_of_object(given: object, cells: Cells) -> InputFrame:
    """Take a data frame of any library."""
    if isinstance(given, DataFrame):
        return InputFrame(given)
    if type(given).__module__.partition(".")[0] != "polars":
        return InputFrame(DataFrame(cells))
    with suppress(ImportError):  # The conversion needs pyarrow.
        return InputFrame(getattr(given, "to_pandas")(), polars=given)  # noqa: B009
    return InputFrame(DataFrame(cells), polars=given)


def frame_of_records(records: Sequence[Mapping[str, object]]) -> InputFrame:
    """Take records, in which None is a gap."""
    # Whether None stays in a column must not depend on the other records.
    rows = [{key: nan if cell is None else cell for key, cell in one.items()} for one in records]
    return InputFrame(DataFrame(rows), DataFrame(records, dtype=object), is_ordered=False)


def converted(texts: DataFrame) -> DataFrame:
    """Convert texts to numbers and gaps, as ``pandas.read_csv`` does."""
    text = StringIO(texts.reset_index(drop=True).to_csv(header=False))
    read = pandas.read_csv(text, header=None, index_col=0, low_memory=False)
    return read.set_axis(texts.index).set_axis(texts.columns, axis=1)


def with_columns(frame: DataFrame, columns: Mapping[Hashable, Series]) -> DataFrame:
    """Return a frame in which some columns are replaced."""
    changed = frame.copy(deep=False)
    for label, column in columns.items():
        changed[label] = column
    return changed


def joined_frames(frames: Iterable[InputFrame]) -> InputFrame:
    """Join the tables of several files."""
    parts = [*frames]

    def joined(tables: Iterable[DataFrame]) -> DataFrame:
        return pandas.concat([*tables], ignore_index=True)

    read = joined(one.read for one in parts)
    has_texts = any(one.written is not None for one in parts)
    texts = (one.read if one.written is None else one.written for one in parts)
    labels = [*dict.fromkeys(label for one in parts for label in one.numbers)]
    numbers = (
        with_columns(one.read, cast("Mapping[Hashable, Series]", one.numbers)) for one in parts
    )
    return InputFrame(
        read,
        joined(texts) if has_texts else None,
        joined(numbers)[labels] if labels else DataFrame(),
        fields=parts[0].fields,
    )

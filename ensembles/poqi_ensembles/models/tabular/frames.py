"""A table of inputs as an estimator's owner has it: the given data frame, or pandas' reading.

PoQI's own reader trims cells and keeps no types.  That suits votes, but not a model that was fitted
on what pandas has read.
"""

import pickle
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from io import StringIO
from math import nan
from typing import Self, cast

import numpy as np
import pandas
from pandas import DataFrame, Series

from poqi_ensembles.formats.table import cleaned
from poqi_ensembles.models.tabular.columns import ColumnFinder
from poqi_ensembles.models.tabular.rows import hashes_of, marshalled, repeated, side_by_side
from poqi_runner.arrays import AnyArray

type Cells = Mapping[str, Sequence[object]]
"""Name of each column -> its cells, as PoQI has read them."""

_PLAIN = {str, int, float, bool, type(None)}


@dataclass(frozen=True, eq=False)
class InputFrame:
    """All columns of a table, with a row for each input.

    Attributes:
        read: the frame that was given, or pandas' reading of the file.
        written: gives the same cells before pandas has taken any for a gap or a number; or None
            if the table has types of its own.
        numbers: another reading of some columns, such as ``1,234.5`` as a number.
        is_ordered: False for records, whose fields have no order that a model could rely on.
    """

    read: DataFrame
    written: Callable[[], DataFrame | None] = lambda: None
    numbers: DataFrame = field(default_factory=DataFrame)
    is_ordered: bool = True

    def __len__(self) -> int:
        return len(self.read)

    @cached_property
    def label_of(self) -> ColumnFinder:
        """Function from a name that PoQI or a model has for a column to pandas' label."""
        return ColumnFinder(self.read.columns)

    def blank_rows(self) -> list[bool]:
        """Return for each row whether the file has nothing but blanks in it."""
        rows = cast("DataFrame", self.written()).to_numpy()
        return [not any(cleaned(str(cell)) for cell in row) for row in rows]

    def with_rows(self, are_kept: Sequence[bool]) -> Self:
        """Return some of a file's rows."""
        numbers = self.numbers if self.numbers.empty else self.numbers[are_kept]
        read, written = self.read[are_kept], cast("DataFrame", self.written())[are_kept]
        return replace(self, read=read, written=lambda: written, numbers=numbers)

    def keys(
        self, names: Sequence[str], hashes: Sequence[bytes], *, as_written: bool
    ) -> list[bytes]:
        """Return for each row a hash of all that a model gets from these columns.

        ``hashes`` are those of PoQI's own reading of the same cells; empty if there are none.
        """
        labels = [label for label in map(self.label_of, names) if label is not None]
        columns = [self.read[label] for label in labels]
        types = [(str(one.name), str(one.dtype), _categories_of(one)) for one in columns]
        (start,) = hashes_of([repr(types).encode(errors="surrogatepass")])
        if as_written and (written := self.written()) is not None:
            columns += [written[label] for label in labels]
        if self.read.index.dtype.kind != "i":  # A pipeline may use dates or names in the index.
            columns.append(self.read.index.to_series())
        are_numbers = all(isinstance(c.dtype, np.dtype) and c.dtype.kind in "biuf" for c in columns)
        if hashes and are_numbers and len(columns) == len(labels):
            # Both readings have the same numbers, so only the types are still to be added.
            own = np.frombuffer(b"".join(hashes), np.uint8).reshape(len(hashes), -1)
            return [*(own ^ np.frombuffer(start, np.uint8)).view(f"V{len(start)}").ravel().tolist()]
        return hashes_of(side_by_side([repeated(start, len(self)), *map(_bytes_in, columns)]))


def _categories_of(column: Series) -> object:
    is_categorical = isinstance(column.dtype, pandas.CategoricalDtype)
    return (column.cat.categories.tolist(), column.cat.ordered) if is_categorical else None


def _bytes_in(column: Series) -> AnyArray | list[bytes]:
    if isinstance(column.dtype, np.dtype) and not column.dtype.hasobject:
        return np.ascontiguousarray(column).view(f"V{column.dtype.itemsize}")
    dtype = getattr(column.dtype, "numpy_dtype", None)
    # Such as Int64, or the numbers of Arrow
    if dtype is not None and dtype.kind in "biuf":
        pairs = np.empty(len(column), [("value", dtype), ("is_missing", bool)])
        pairs["value"] = column.to_numpy(dtype, na_value=dtype.type(0))
        pairs["is_missing"] = column.isna().to_numpy()
        return pairs.view(f"V{pairs.itemsize}")
    cells = column.tolist()
    # Saved answers are found by these bytes, and Python 3.14 has another default protocol.
    return [marshalled(cell) if type(cell) in _PLAIN else pickle.dumps(cell, 4) for cell in cells]


def frame_of_object(given: object, cells: Cells) -> InputFrame:
    """Take a data frame of any library."""
    if isinstance(given, DataFrame):
        return InputFrame(given)
    with suppress(ImportError, AttributeError):  # The conversion of polars needs pyarrow.
        read = getattr(given, "to_pandas")()  # noqa: B009
        if [*map(str, read)] == [*cells]:  # Arrow can turn a column into the index.
            return InputFrame(read)
    return InputFrame(DataFrame(cells))


def frame_of_records(records: Sequence[Mapping[str, object]]) -> InputFrame:
    """Take records, in which None is a gap."""
    # Whether None stays in a column must not depend on the other records.
    rows = [{key: nan if cell is None else cell for key, cell in one.items()} for one in records]
    written = cache(lambda: DataFrame(records, dtype=object))
    return InputFrame(DataFrame(rows), written, is_ordered=False)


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

    def written() -> DataFrame | None:
        pairs = [(one.read, one.written()) for one in parts]
        has_texts = any(texts is not None for _, texts in pairs)
        return (
            joined(own if texts is None else texts for own, texts in pairs) if has_texts else None
        )

    labels = [*dict.fromkeys(label for one in parts for label in one.numbers)]
    numbers = (
        with_columns(one.read, cast("Mapping[Hashable, Series]", one.numbers)) for one in parts
    )
    return InputFrame(read, cache(written), joined(numbers)[labels] if labels else DataFrame())

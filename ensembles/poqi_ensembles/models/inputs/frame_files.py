"""Read a file of inputs with pandas, for estimators.

PoQI's own reader decides which rows and columns there are, and finds the separator.
"""

from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import cast
from warnings import catch_warnings

import pandas
from pandas import DataFrame, Series

from poqi_ensembles.formats.arrow import SOURCES
from poqi_ensembles.formats.cells import decimal_mark
from poqi_ensembles.formats.csv import decoded, separator
from poqi_ensembles.formats.excel import WORKBOOKS
from poqi_ensembles.formats.registry import ending_of
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.models.inputs.written import JSON, table_of_texts
from poqi_ensembles.models.tabular.frames import (
    Cells,
    InputFrame,
    converted,
    frame_of_records,
    with_columns,
)

_TEXTS = (".csv", ".tsv", ".tab", ".txt", ".dat")

_HEAD = 1000
"""Number of rows that show the decimal mark."""


def frame_of_file(table: Table, dialect: TableOptions, cells: Cells) -> InputFrame:
    """Read a file with pandas.  Unlike ``table``, the frame can have :meth:`.blank_rows`.

    Raises:
        DataError: the file cannot be read.
    """
    path, ending = table.path, ending_of(table.path)
    if ending in JSON:
        rows = zip(*cells.values(), strict=True)
        return frame_of_json(path, [dict(zip(cells, row, strict=True)) for row in rows])
    if ending in SOURCES:
        return InputFrame(_of_arrow(path))
    if ending not in (*WORKBOOKS, *_TEXTS):
        return InputFrame(DataFrame(cells))
    frame = _as_pandas_reads(table, dialect, cells) or _as_poqi_splits(table, dialect)
    index = frame.read.index  # It counts the rows, and so puts each number beside its text.
    if len(frame) > table.rows:
        index = index[[not is_blank for is_blank in frame.blank_rows()]]
    numbers = {
        label: Series(own, index, float)
        for name, own in cells.items()
        if (label := frame.label_of(name)) is not None and frame.read[label].dtype.kind == "O"
        if all(isinstance(cell, int | float | None) for cell in own)
    }
    written = frame.written() if numbers else None
    head = [] if written is None else [*written.head(_HEAD).itertuples(index=False)]
    with suppress(ValueError):
        if (dialect.decimal or decimal_mark(head, path)) == ",":  # Then 1.234 is not a fraction.
            return replace(frame, read=with_columns(frame.read, numbers))
    return replace(frame, numbers=DataFrame(numbers, frame.read.index))


def frame_of_json(path: Path, records: Sequence[Mapping[str, object]]) -> InputFrame:
    """Read a JSON file with pandas, unless that finds other ``records`` than PoQI."""
    own = replace(frame_of_records(records), is_ordered=True)
    with suppress(ValueError), path.open("rb") as file:
        with decoded(file, path, TableOptions()) as text:
            read = pandas.read_json(text, lines=ending_of(path) != ".json")
        if len(read) == len(own) and [*map(str, read)] == [*map(str, own.read)]:
            written = cast("DataFrame", own.written()).set_axis(read.columns, axis=1)
            # pandas takes the numbers under a name like "created_at" for dates.  These are only
            # for an estimator that refuses the numbers.
            numbers: dict[Hashable, Series] = {}
            for label in read.select_dtypes(["datetime", "datetimetz"]):
                with suppress(ValueError):
                    numbers[label] = pandas.to_numeric(written[label])
            return InputFrame(with_columns(read, numbers), lambda: written, read[[*numbers]])
    return own


def _of_arrow(path: Path) -> DataFrame:
    """Read a file of Arrow.  A named index is also a column, as it is for PoQI."""
    from pyarrow import ArrowInvalid, ipc

    if ending_of(path) == ".parquet":
        read = pandas.read_parquet(path)
    else:
        try:
            read = pandas.read_feather(path)
        except ArrowInvalid:  # Hugging Face saves data sets as a stream.
            with ipc.open_stream(str(path)) as stream:
                read = stream.read_pandas()
    for name in read.index.names:
        if isinstance(name, str) and name not in read:
            read[name] = read.index.get_level_values(name)
    return read


def _as_pandas_reads(table: Table, dialect: TableOptions, cells: Cells) -> InputFrame | None:
    """Read a text file or a workbook; return None unless pandas finds PoQI's rows and columns."""
    path = table.path
    texts = str if ending_of(path) in WORKBOOKS else object  # pandas' own strings take longer.

    def read(**options: object) -> DataFrame:
        if ending_of(path) in WORKBOOKS:
            options |= {"engine": "calamine", "sheet_name": table.sheet}
            return pandas.read_excel(path, header=dialect.header, **options)
        with path.open("rb") as file, decoded(file, path, dialect) as text:
            start = text.read(100_000).splitlines()[:100]
            text.seek(0)
            mark = dialect.sep or separator(start, dialect.decimal, path)
            options |= {"sep": mark.replace("\\t", "\t"), "low_memory": False}
            return pandas.read_csv(text, header=dialect.header, **options)

    @cache
    def written() -> DataFrame:
        with catch_warnings(action="ignore"):
            return read(dtype=texts, na_filter=False).fillna("")

    with suppress(ValueError), catch_warnings(action="ignore"):
        frame = InputFrame(read(), written)
        # pandas takes surplus cells for an index, and shifts all columns.
        is_shifted = not frame.read.index.equals(pandas.RangeIndex(len(frame)))
        has_columns = None not in map(frame.label_of, cells)
        has_rows = len(frame) == table.rows or frame.blank_rows().count(False) == table.rows
        if has_columns and has_rows and not is_shifted:
            return frame
    return None


def _as_poqi_splits(table: Table, dialect: TableOptions) -> InputFrame:
    """Let pandas convert the cells of a file that it cannot split, such as one with ``sep=;``."""
    columns = table_of_texts(table.path, dialect).columns
    written = DataFrame({one.name: one.coded.decoded().tolist() for one in columns}).astype(str)
    return InputFrame(converted(written), lambda: written)

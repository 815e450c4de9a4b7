"""Read Parquet, Feather and Arrow files, skipping binary columns such as images."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain, count
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, cast

import numpy as np

from poqi_ensembles.errors import needs
from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.nested import column_of_objects, column_with_lists
from poqi_ensembles.formats.table import Column, FileProgress, Table, TableOptions, cleaned
from poqi_runner.arrays import AnyArray, zeros
from poqi_runner.errors import DataError, naming_errors

if TYPE_CHECKING:
    from pyarrow import Array, DataType, Schema


_ROWS = 1 << 14
"""Number of cells of a column that are read at a time."""

_HEAD = 1000
"""Number of leading rows inspected to decide whether the whole file must be read.

A repeated value in these rows, such as a sample name, suggests that a sample has several rows.  The
whole file is then read, even if only the first samples are needed.
"""


class _Source(NamedTuple):
    """Opened Parquet, Feather or Arrow file.

    ``parts(name, 50)`` yields the first 50 cells of the column ``name``, in batches.
    """

    schema: Schema
    rows: int
    parts: Callable[[str, int], Iterator[Array]]


def _of_parquet(path: Path) -> _Source:
    from pyarrow.parquet import ParquetFile

    # By default pyarrow reads a row group at once, which can be the whole file.
    file = ParquetFile(path, pre_buffer=False, buffer_size=1 << 16)

    def parts(name: str, rows: int) -> Iterator[Array]:
        for batch in file.iter_batches(min(rows, _ROWS), columns=[name]):
            yield batch[name][:rows]
            rows -= len(batch)
            if rows <= 0:
                return

    return _Source(file.schema_arrow, file.metadata.num_rows, parts)


def _of_arrow(path: Path) -> _Source:
    from pyarrow import ArrowInvalid, ipc, memory_map
    from pyarrow.feather import read_table

    if path.suffix.lower() == ".feather":
        table = read_table(path, memory_map=True)
    else:
        try:
            table = ipc.open_file(memory_map(str(path))).read_all()
        except ArrowInvalid:  # Hugging Face saves data sets as a stream.
            table = ipc.open_stream(memory_map(str(path))).read_all()
    table.validate(full=True)  # Without this check a damaged file can crash the process.

    def parts(name: str, rows: int) -> Iterator[Array]:
        for batch in table.select([name]).slice(0, rows).to_batches(_ROWS):
            yield batch[name]

    return _Source(table.schema, table.num_rows, parts)


SOURCES: Mapping[str, Callable[[Path], _Source]] = {
    ".parquet": _of_parquet,
    ".feather": _of_arrow,
    ".arrow": _of_arrow,
}
"""File suffix -> function that opens such a file."""


def read_arrow(path: Path, options: TableOptions, progress: FileProgress) -> Iterator[Table]:
    """Read the table in a file.  ``progress`` is called with the fraction that is read so far.

    If the file seems to have several rows per sample, all rows are read even if few are needed.

    Raises:
        DataError: the file is damaged or has no rows, or pyarrow is not installed.
    """
    with needs("pyarrow", path, "tables"):
        from pyarrow import schema
    with naming_errors(path, f"{path.suffix[1:].capitalize()} file"):
        whole = SOURCES[path.suffix.lower()](path)
        if not whole.rows:
            raise DataError(f"{path} has no rows; save a table with a row for each sample")
        fields = [one for one in whole.schema if options.needs(cleaned(one.name))]
        source = whole._replace(schema=schema([one for one in fields if not _has_bytes(one.type)]))
        rows = min(options.most_rows or source.rows, source.rows)
        if rows < source.rows and _can_repeat_samples(source):
            rows = source.rows
        names = source.schema.names

        def records() -> object:
            cells = (_objects(source.parts(name, rows)) for name in names)
            return [dict(zip(names, row, strict=True)) for row in zip(*cells, strict=True)]

        yield Table(
            path,
            tuple(_columns(source, rows, options, progress)),
            unread=source.rows - rows,
            skipped=tuple(name for name in whole.schema.names if name not in names),
            document=records,
        )


def _objects(parts: Iterable[Array]) -> list[object]:
    return [cell for part in parts for cell in part.to_pylist()]


def _can_repeat_samples(source: _Source) -> bool:
    """Guess whether the file has several rows for one sample.

    The guess is True if a value, such as a sample name, occurs twice in the first rows of a text or
    integer column.
    """
    from pyarrow import types

    for one in source.schema:
        if not (types.is_floating(one.type) or types.is_nested(one.type)):
            head = next(source.parts(one.name, min(source.rows, _HEAD)))
            if len(head.unique()) < len(head):
                return True
    return False


def _columns(
    source: _Source, rows: int, options: TableOptions, progress: FileProgress
) -> Iterator[Column]:
    """Read the first ``rows`` cells of each column."""
    from pyarrow import types

    kinds = [one.type for one in source.schema]
    has_fractions = [types.is_floating(kind) or types.is_decimal(kind) for kind in kinds]
    single = all(
        types.is_float32(kind) for kind, is_one in zip(kinds, has_fractions, strict=True) if is_one
    )
    # Float columns are views of one array, so that side_by_side need not copy them.
    numbers = zeros((sum(has_fractions), rows), np.float32 if single else np.float64)
    following = count()
    for index, (called, kind) in enumerate(zip(source.schema.names, kinds, strict=True)):
        progress(index / len(kinds))
        name, parts = cleaned(called), source.parts(called, rows)
        if has_fractions[index]:
            yield Column(name, _filled(numbers[next(following)], map(_numbers, parts)))
        elif types.is_struct(kind) and all(types.is_floating(one.type) for one in kind):
            yield _of_classes(name, kind, parts, rows)
        elif _is_list(kind) and not types.is_nested(kind.value_type):
            try:
                first = _of_lists(next(parts))
                array = zeros((rows, *first.shape[1:]), first.dtype)
                yield Column(name, _filled(array, chain([first], map(_of_lists, parts))))
            except ValueError:  # The lists have different lengths.
                yield column_of_objects(name, _objects(source.parts(called, rows)))
        elif types.is_nested(kind) or types.is_null(kind):
            yield column_of_objects(name, _objects(parts))
        elif types.is_integer(kind):
            yield Column(name, cast("AnyArray", np.concatenate([*map(_numbers, parts)])))
        else:
            yield column_with_lists(Column(name, _texts(parts)), options)


def _filled(array: AnyArray, parts: Iterable[AnyArray]) -> AnyArray:
    """Write the consecutive parts of a column into ``array``, and return it.

    The result is a copy if a part needs a wider dtype, for example for a longer string.

    Raises:
        ValueError: the lists in the cells have different lengths.
    """
    begin = 0
    for part in parts:
        if part.shape[1:] != array.shape[1:]:
            raise ValueError("lists of different lengths")
        # A later part can need a wider dtype, for a longer text or an empty cell.
        array = array.astype(np.result_type(array, part), copy=False)
        array[begin : begin + len(part)] = part
        begin += len(part)
    return array


def _numbers(column: Array) -> AnyArray:
    from pyarrow import types

    column = column.cast("float64") if types.is_decimal(column.type) else column
    return np.asarray(column.to_numpy(zero_copy_only=False))


def _of_classes(name: str, kind: DataType, parts: Iterable[Array], rows: int) -> Column:
    """Read a column with a struct in each cell, such as ``{cat: 0.9, dog: 0.1}``."""
    array = zeros((rows, len(kind)), np.float64)
    fields = ([*map(_numbers, part.flatten())] for part in parts)
    cells = _filled(array, (cast("AnyArray", np.stack(one, axis=1)) for one in fields))
    labels = np.broadcast_to(np.array([cleaned(one.name) for one in kind]), cells.shape)
    return Column(name, cells, cast("AnyArray", labels))


def _is_list(kind: DataType) -> bool:
    from pyarrow import types

    return bool(types.is_list(kind) or types.is_large_list(kind) or types.is_fixed_size_list(kind))


def _of_lists(column: Array) -> AnyArray:
    """Convert a column of lists of the same length to an array with a row for each list."""
    from pyarrow import compute

    (length,) = compute.unique(compute.list_value_length(column).fill_null(-1)).to_pylist()
    cells = compute.list_flatten(column).to_numpy(zero_copy_only=False)
    found = np.array(cells.tolist()) if cells.dtype == object else cells
    return cast("AnyArray", found.reshape(len(column), length))


def _has_bytes(kind: DataType) -> bool:
    from pyarrow import types

    if types.is_nested(kind):
        return any(_has_bytes(kind.field(index).type) for index in range(kind.num_fields))
    return str(kind).startswith(("binary", "large_binary", "fixed_size_binary"))


def _texts(parts: Iterable[Array]) -> Coded:
    """Read cells as text."""
    from pyarrow import chunked_array, types

    cells = chunked_array([*parts])
    # pyarrow cannot dictionary-encode the string_view type that polars writes.
    if str(cells.type) == "string_view" or types.is_dictionary(cells.type):
        cells = cells.cast("large_string")
    coded = cells.dictionary_encode(null_encoding="encode").combine_chunks()
    texts = [  # Write a date without its time, as in CSV.
        "" if cell is None else cleaned(str(cell)).removesuffix(" 00:00:00")
        for cell in coded.dictionary.to_pylist()
    ]
    return Coded.of(texts).take(coded.indices.to_numpy())

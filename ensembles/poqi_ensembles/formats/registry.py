"""Supported file extensions, in order of preference, and their readers.

Packages such as pyarrow are imported lazily.  Code inside a file is never run.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from poqi_common.output import protect
from poqi_common.result_files import is_result
from poqi_ensembles.formats.arrow import SOURCES, read_arrow
from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.csv import COMPRESSED, decoded, read_text
from poqi_ensembles.formats.excel import WORKBOOKS, read_workbook
from poqi_ensembles.formats.json import document_in, table_of_document
from poqi_ensembles.formats.numpy import dense, table_of_arrays
from poqi_ensembles.formats.table import NO_HEADER, FileProgress, Table, TableOptions
from poqi_ensembles.formats.torch import READERS
from poqi_runner.errors import (
    DataError,
    folder_error,
    naming_errors,
    naming_lack_of_memory,
)
from poqi_runner.numpy_files import read_arrays


def ending_of(path: Path) -> str:
    """Return the extension of the uncompressed file, in lower case: ``.csv`` for ``A.CSV.gz``."""
    name = Path(path.name.lower())
    return Path(name.stem).suffix if name.suffix in COMPRESSED else name.suffix


def stem_of(path: str | Path) -> str:
    """Return the name of a file without its suffixes: ``a`` for ``a.csv.gz``."""
    path = Path(path)
    return Path(path.stem).stem if path.suffix.lower() in COMPRESSED else path.stem


def read_tables(
    path: Path, options: TableOptions, progress: FileProgress = lambda part: None
) -> list[Table]:
    """Read the tables in a file; only a workbook can contain more than one.

    ``progress`` is called periodically with the fraction of the file read so far.

    Raises:
        DataError: the file is missing or damaged, its format is not supported, or a package to read
            it is not installed.
    """
    ending = ending_of(path)
    if ending not in _READERS:
        if path.is_dir():
            raise folder_error(path)
        what = f"{ending} files are" if ending else "a file without an extension is"
        raise DataError(f"{path}: {what} not supported; save it as .csv, .parquet or .npy")
    with naming_lack_of_memory(path):
        tables = [*_READERS[ending](path, options, progress)]
    if not is_result(path):  # The last result is often opened only to be left out.
        protect(path)
    return tables


def _numpy(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    arrays = dense(path, read_arrays(path, mapped=options.nrows is not None))
    yield table_of_arrays(path, arrays, options)


def _tensors(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    yield table_of_arrays(path, READERS[ending_of(path)](path), options)


def _json(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    with (
        naming_errors(path, "table in JSON"),
        path.open("rb") as file,
        decoded(file, path, options) as text,
    ):
        yield table_of_document(path, document_in(path, text), options)


type _Reader = Callable[[Path, TableOptions, FileProgress], Iterator[Table]]

_READERS: Mapping[str, _Reader] = {
    **dict.fromkeys((".npy", ".npz"), _numpy),
    ".csv": read_text,
    **dict.fromkeys(SOURCES, read_arrow),
    **dict.fromkeys(READERS, _tensors),
    **dict.fromkeys(WORKBOOKS, read_workbook),
    **dict.fromkeys((".tsv", ".tab", ".txt", ".dat"), read_text),
    **dict.fromkeys((".json", ".jsonl", ".ndjson"), _json),
}
"""File extension -> reader.  If a folder contains a model in several formats, only the one listed
first here is read."""

READ = tuple(_READERS)
"""File name extensions of all formats that can be read."""


def is_text_file(path: Path) -> bool:
    """Return whether a file is read as lines with separators, as a ``.csv`` file is."""
    return _READERS.get(ending_of(path)) is read_text


def table_in(path: Path, options: TableOptions, sample_counts: set[int]) -> Table:
    """Read the largest table in a file.

    ``sample_counts`` contains the acceptable numbers of samples, such as {1000}.  It settles
    whether an ambiguous first row is a header or a sample.
    """
    options = options._replace(nrows=None)
    table = max(read_tables(path, options), key=lambda table: table.rows)
    return with_fitting_rows(table, options, sample_counts)


def with_fitting_rows(table: Table, options: TableOptions, sample_counts: set[int]) -> Table:
    """Reinterpret an ambiguous first row if that makes the row count match ``sample_counts``.

    If the count does not match, the file is read again with the header treated as a sample, or vice
    versa.  If it still does not match, ``table`` is returned unchanged.
    """
    if not table.doubtful or table.rows in sample_counts:
        return table
    header = NO_HEADER if table.has_names else 0
    with suppress(DataError):
        other = read_tables(table.path, options._replace(header=header))[0]
        if other.rows in sample_counts:
            return other._replace(place=table.place)
    return table


def settle_first_rows(models: Mapping[str, list[Table]], options: TableOptions) -> list[Table]:
    """Decide for each table with an ambiguous first row whether that row is a header.

    For example, the row ``0, 1, 2`` above integers can be three class names, or the first sample.
    The row is interpreted so that the table has as many rows as an unambiguous table.  Tables that
    were misread are replaced in ``models``.

    Returns:
        If all tables are ambiguous, those whose first sample is ``0, 1, 2, ...``, like a header.
    """
    tables = [table for own_tables in models.values() for table in own_tables]
    counts = Counter(table.rows for table in tables)
    # A count that most files share needs no settling, whatever a single file says.
    usual = {rows for rows, files in counts.items() if files > max(2, len(tables) / 2)}
    sure = {table.rows for table in tables if not table.doubtful}
    if usual and len(tables) - sum(table.doubtful for table in tables) < 2:
        sure = {rows for rows in sure if rows in usual or rows + 1 in usual}
    for own_tables in models.values():
        for index, table in enumerate(own_tables):
            if table.doubtful and sure:
                own_tables[index] = with_fitting_rows(table, options, sure)
    doubtful = [] if sure else [one for one in tables if one.doubtful and not one.has_names]
    return [table for table in doubtful if _first_row(table) == _names_from_0(table)]


def _first_row(table: Table) -> list[str]:
    return [as_text(one.cells[:1])[0] for one in table.columns]


def _names_from_0(table: Table) -> list[str]:
    """Return the names 0, 1, ... for the columns of a table, or [] if it has only one column."""
    return [str(index) for index in range(len(table.columns))] if len(table.columns) > 1 else []

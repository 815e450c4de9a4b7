"""Supported file extensions, in order of preference, and their readers.

Packages such as pyarrow are imported lazily.  Code inside a file is never run.
"""

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import TypeAlias

from poqi_runner.data_errors import DataError, naming_errors
from poqi_runner.file_formats.json_files import read_json
from poqi_runner.file_formats.numpy_files import dense, read_arrays, table_of_arrays
from poqi_runner.file_formats.parquet_and_arrow import SOURCES, read_columns
from poqi_runner.file_formats.pytorch_and_safetensors import READERS
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import FileProgress, TableOptions
from poqi_runner.file_formats.text_files import COMPRESSED, decoded, read_text
from poqi_runner.file_formats.workbooks import WORKBOOKS, read_workbook


def ending_of(path: Path) -> str:
    """Return the extension of the uncompressed file, in lower case: ``.csv`` for ``A.CSV.gz``."""
    name = Path(path.name.lower())
    return Path(name.stem).suffix if name.suffix in COMPRESSED else name.suffix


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
        raise DataError(
            f"{path}: {f'{ending} files are' if ending else 'a file without an ending is'} not "
            "supported; save it as .csv, .parquet or .npy"
        )
    return [*_READERS[ending](path, options, progress)]


def _numpy(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    yield table_of_arrays(path, dense(path, read_arrays(path, mapped=options.nrows is not None)))


def _tensors(path: Path, _: TableOptions, __: FileProgress) -> Iterator[Table]:
    yield table_of_arrays(path, READERS[ending_of(path)](path))


def _arrow(path: Path, options: TableOptions, progress: FileProgress) -> Iterator[Table]:
    columns, unread = read_columns(path, options.most_rows, progress)
    yield Table(path, columns, unread=unread)


def _json(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    with (
        naming_errors(path, "table in JSON"),
        path.open("rb") as file,
        decoded(file, path, options) as text,
    ):
        yield read_json(path, text)


_Reader: TypeAlias = Callable[[Path, TableOptions, FileProgress], Iterator[Table]]

_READERS: Mapping[str, _Reader] = {
    **dict.fromkeys((".npy", ".npz"), _numpy),
    ".csv": read_text,
    **dict.fromkeys(SOURCES, _arrow),
    **dict.fromkeys(READERS, _tensors),
    **dict.fromkeys(WORKBOOKS, read_workbook),
    **dict.fromkeys((".tsv", ".tab", ".txt", ".dat"), read_text),
    **dict.fromkeys((".json", ".jsonl", ".ndjson"), _json),
}
"""File extension -> reader.  If a folder contains a model in several formats, only the one listed
first here is read."""

READ = tuple(_READERS)
"""File name extensions of all formats that can be read."""

"""Read text files: detect the compression, encoding and cell separator."""

import bz2
import codecs
import csv
import gzip
import io
import lzma
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import IO, TextIO, cast
from zipfile import ZipFile

from poqi_runner.data_errors import DataError, naming_errors
from poqi_runner.file_formats.csv_and_excel_rows import split_rows, table_of_rows
from poqi_runner.file_formats.lists_in_cells import column_of_pairs, pairs_in
from poqi_runner.file_formats.number_parsing import UNUSUAL_NOTATIONS, is_number_or_missing
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import FileProgress, TableOptions

_LINES = 1000
"""Number of lines between progress reports."""

COMPRESSED = (".gz", ".bz2", ".xz", ".zip")
"""Suffixes of compressed files."""


def read_text(path: Path, options: TableOptions, progress: FileProgress) -> Iterator[Table]:
    """Read the table in a text file.

    ``progress`` is called periodically with the fraction of the file read so far.

    Raises:
        DataError: the file is missing, in another encoding, or not a table.
    """
    with (
        naming_errors(path, "table of text"),
        path.open("rb") as file,
        decoded(file, path, options) as text,
    ):
        start = text.read(100_000).splitlines()[:100]
        text.seek(0)
        mark = options.sep
        if start and start[0].casefold().startswith("sep="):  # This line tells Excel the separator.
            mark = mark or start[0][4:5]
            next(text)
        size = max(path.stat().st_size, 1)
        lines = watched(text, lambda: progress(min(file.tell() / size, 1.0)))
        for pattern, usual in UNUSUAL_NOTATIONS.items():
            if any(re.search(pattern, line) for line in start):
                lines = map(partial(re.sub, pattern, usual), lines)
                start = [re.sub(pattern, usual, line) for line in start]
        if start and all(pairs_in(line) for line in start):
            yield Table(path, (column_of_pairs("", lines),), has_names=False)
            return
        mark = {"\\t": "\t", None: None}.get(mark, mark) or separator(start, options.decimal, path)
        yield table_of_rows(path, split_rows(lines, mark), options, (lines, mark))


def lines_in(path: Path, encoding: str | None = None) -> list[str]:
    """Read the non-empty lines of a text file.

    Raises:
        DataError: the file is missing, or in another encoding.
    """
    with (
        naming_errors(path, "file with a name in each line"),
        path.open("rb") as file,
        decoded(file, path, TableOptions(encoding=encoding)) as text,
    ):
        names = [line.strip() for line in text]
    # pandas and R quote names that contain a comma.
    return [re.sub('^"(.*)"$', r"\1", name).replace('""', '"') for name in names if name]


def watched(lines: Iterable[str], report: Callable[[], object]) -> Iterator[str]:
    """Yield the lines, calling the progress callback ``report`` every 1,000 lines."""
    for index, line in enumerate(lines):
        if index % _LINES == 0:
            report()
        yield line


def _decompressed(file: io.BufferedReader, path: Path) -> IO[bytes]:
    """Wrap ``file`` in a decompressor if its magic bytes indicate compression."""
    start = file.peek(6)
    if start.startswith(b"\x1f\x8b"):
        return cast("IO[bytes]", gzip.GzipFile(fileobj=file))
    if start.startswith(b"BZh"):
        return bz2.BZ2File(file)
    if start.startswith(b"\xfd7zXZ"):
        return lzma.LZMAFile(file)
    if not start.startswith(b"PK\3\4"):
        return file
    archive = ZipFile(file)
    names = [name for name in archive.namelist() if not name.startswith("__MACOSX/")]
    if len(names) > 1:
        raise DataError(
            f"{path} contains the files {', '.join(names[:5])}; unpack it, and name a folder"
        )
    return archive.open(names[0])


@contextmanager
def decoded(file: io.BufferedReader, path: Path, options: TableOptions) -> Iterator[TextIO]:
    """Open a file as text, decompressing it if necessary.

    The encoding is UTF-8 or UTF-16, unless the user names another one.

    Raises:
        DataError: the text is in another encoding.
    """
    encoding, data = options.encoding, _decompressed(file, path)
    if encoding is None:
        start = data.read(200)
        halves = {"utf-16-be": start[::2], "utf-16-le": start[1::2]}
        # In UTF-16, every second byte of a Latin letter is zero.
        found = (name for name, half in halves.items() if 2 * half.count(0) > len(half))
        marked = start.startswith((b"\xff\xfe", b"\xfe\xff"))
        encoding = "utf-16" if marked else next(found, "utf-8-sig")
        data.seek(0)
    try:
        codecs.lookup(encoding)
    except LookupError:
        raise DataError(f"there is no encoding {encoding!r}; try utf-8 or cp1252") from None
    try:
        with io.TextIOWrapper(data, encoding, newline="") as text:
            yield text
    except UnicodeDecodeError as error:
        before = error.object[: error.start].rfind(b"\n") + 1
        line = error.object[before:].split(b"\n", 1)[0].decode("cp1252", "replace").strip()[:60]
        raise DataError(
            f"{path} is not in {encoding.removesuffix('-sig').upper()}; save it as CSV UTF-8, or "
            f"name its encoding: with --encoding cp1252 a line reads {line!r}"
        ) from None


def separator(lines: Sequence[str], decimal: str | None, path: Path) -> str:
    """Detect the cell separator: the character that splits the lines most consistently.

    ``decimal`` is the decimal mark if the user gave one; it is ruled out as a separator.

    Raises:
        DataError: a comma could be either the separator or a decimal comma.
    """
    fitting: dict[str, tuple[float, float]] = {}
    for mark in "\t;|, ":
        if mark == decimal:
            continue
        rows = [row for row in csv.reader(lines, delimiter=mark, skipinitialspace=True) if any(row)]
        widths = Counter(map(len, rows))
        width = max(widths, key=widths.__getitem__, default=1)
        cells = [cell for row in rows if len(row) == width for cell in row]
        numbers = sum(
            is_number_or_missing(cell, ".") or is_number_or_missing(cell, ",") for cell in cells
        )
        # Names can contain spaces, so a space is a separator only in mostly numeric tables.
        if width > 1 and (mark != " " or 2 * numbers >= len(cells)):
            fitting[mark] = widths[width] / len(rows), numbers / len(cells)
    if not fitting:
        return "\t" if decimal == "," else ","
    # Names can contain the other marks, but not equally often in every row.
    return _checked(max(fitting, key=fitting.__getitem__), lines, path)


def _checked(mark: str, lines: Sequence[str], path: Path) -> str:
    """Return the detected separator ``mark``, after checking that it cannot be a decimal comma.

    Raises:
        DataError: all lines look like ``0,123``, which could be one number or two.
    """
    pairs = [re.fullmatch(r"[01],([0-9]+)", line.strip()) for line in lines[1:]]
    if mark == "," and all(pairs) and any(pair and len(pair[1]) > 2 for pair in pairs):
        raise DataError(
            f"{path} has lines such as {lines[-1].strip()}: two numbers, or one? Add --sep , or "
            "--decimal ,"
        )
    return mark

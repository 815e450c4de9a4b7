"""Read text files, whose compression and separator are detected, and rows of cells."""

import bz2
import codecs
import csv
import gzip
import io
import lzma
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import batched, chain, compress, count, islice, repeat
from operator import length_hint, methodcaller
from pathlib import Path
from string import whitespace
from typing import IO, NamedTuple, TextIO, cast
from zipfile import ZipFile

import numpy as np

from poqi_common.output import protect
from poqi_common.utf8 import START, UTF_8, check_start
from poqi_common.words import counted, inflected
from poqi_ensembles.formats.cells import (
    decimal_mark,
    is_number_or_missing,
    not_a_number,
    to_number,
    to_numbers_quickly,
)
from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.header import (
    HEAD,
    check_for_accuracy,
    check_for_totals,
    column_names,
    distinct_columns,
    is_separator_line,
    names_and_rows,
    with_equal_lengths,
)
from poqi_ensembles.formats.nested import column_of_objects, column_with_lists, pairs_in
from poqi_ensembles.formats.notations import find_notations, in_usual_notation
from poqi_ensembles.formats.plain_text import Codes, coded_columns
from poqi_ensembles.formats.table import (
    Column,
    FileProgress,
    Table,
    TableOptions,
    cleaned,
    cleaned_texts,
)
from poqi_runner.arrays import GrowingArray
from poqi_runner.errors import DataError, naming_errors, setting

# The default of 131,072 characters is too small for a document in a cell.
csv.field_size_limit(2**31 - 1)

COMPRESSED = (".gz", ".bz2", ".xz", ".zip")
"""Suffixes of compressed files."""

_LINES = 1000
"""Number of rows that are converted at a time."""

_LONG_AND_NARROW = range(1 << 21, 1 << 29), 16
"""File sizes in bytes, and the most columns, for which all lines are split at once.

A smaller file gains nothing, and a larger or wider one may not fit into memory.
"""

_CHUNK = 1 << 19
"""Number of characters that are then split at a time, few enough for the processor's cache."""

_BARE_EXPONENT = re.compile(r"\d+e[-+]?\d+", re.I)


class _Text(NamedTuple):
    """Text file that is being read.

    Attributes:
        lines: the remaining lines.
        mark: the separator between cells.
        report: tells the progress.
        stream: the file, if it is long and ``lines`` come from it unchanged.
    """

    lines: Iterator[str]
    mark: str
    report: Callable[[], object]
    stream: TextIO | None


def table_of_rows(
    path: Path, source: Iterable[Sequence[str]], options: TableOptions, text: _Text | None = None
) -> Table:
    """Convert rows of cells to a table.  For a text file, ``source`` draws its rows from ``text``.

    Raises:
        DataError: there are no rows, or a row has too few or too many cells.
    """
    rows = _verbatim_rows(source) if options.is_verbatim else without_empty_rows(source)
    head, width = with_equal_lengths(
        [row for row in islice(rows, HEAD) if not is_separator_line(row)]
    )
    if not options.is_verbatim and (notations := find_notations(head, width)):
        # The quick ways for the remaining lines know only the usual notation.
        head, rows, text = notations.convert_head(head), map(notations.convert, rows), None
    decimal, lower_half = options.decimal or ".", head[-max(len(head) // 2, 1) :]
    if options.use_of is None and not options.decimal:
        decimal = decimal_mark(lower_half, path)
    elif not options.decimal:  # Only the header says which columns can have a say in this.
        with suppress(DataError):
            decimal = decimal_mark(lower_half, path)
    header, body, doubtful = names_and_rows(path, head, width, decimal, options)
    if not body:
        raise DataError(f"{path} has no rows; save a table with a row for each sample")
    filled = {
        index: name
        for index, name in enumerate(column_names([*map(cleaned, header)], width))
        if any(row[index : index + 1] != [""] for row in [header, *body] if row)
    }
    names = {index: name for index, name in filled.items() if options.needs(name)}
    parsed = [index for index, name in names.items() if options.may_parse(name)]
    if options.use_of is not None and not options.decimal:
        decimal = decimal_mark([[row[n] for n in parsed if n < len(row)] for row in body], path)
    numeric = _columns_with_decimals(body, parsed, decimal)
    table = _Body(path, names, numeric, width, decimal, options)
    table.add(iter(body))
    unread = 0
    if options.most_rows is not None and not table.can_repeat_samples:
        table.add(islice(rows, max(options.most_rows - len(body), 0)))
        unread = sum(1 for _ in rows) if text is None else count_rows(text.lines, text.mark)
    elif text is None:
        table.add(rows)
    else:
        table.add_lines(text)
    columns = distinct_columns(path, table.columns(is_checked=options.use_of is None))
    return Table(
        path,
        tuple(column_with_lists(one, options) for one in columns),
        doubtful=doubtful,
        has_names=bool(header),
        unread=unread,
        skipped=tuple(name for index, name in filled.items() if index not in names),
    )


def without_empty_rows(rows: Iterable[Sequence[str]]) -> Iterator[list[str]]:
    """Skip empty rows, and strip whitespace from the cells."""
    return (row for row in (list(map(cleaned, row)) for row in rows) if any(row))


def _verbatim_rows(rows: Iterable[Sequence[str]]) -> Iterator[list[str]]:
    """Skip empty rows, and empty the cells that have only whitespace."""
    filled = ([cell if cleaned(cell) else "" for cell in row] for row in rows)
    return filter(any, filled)


class _TextColumn:
    """Dictionary-encoded text column to which cells can be appended."""

    def __init__(self) -> None:
        self._parts: list[Codes] = []
        self._known: defaultdict[str, int] = defaultdict(count().__next__)
        self._whole: Coded | None = None

    def add(self, cells: Sequence[str]) -> None:
        """Append cells to the column."""
        self._parts.append(np.fromiter(map(self._known.__getitem__, cells), np.int32, len(cells)))

    def end_with(self, texts: list[str], parts: Sequence[Codes]) -> None:
        """Append the last cells, whose ``parts`` are encoded by ``texts`` and are overwritten."""
        # The known texts come first, and so keep their codes.
        numbers = np.fromiter(map(self._known.get, texts, repeat(-1)), np.int64, len(texts))
        is_new = numbers < 0
        numbers[is_new] = np.arange(np.count_nonzero(is_new)) + len(self._known)
        every = [*self._known, *compress(texts, is_new.tolist())]
        for codes in parts:
            codes[:] = numbers.take(codes)
        self._whole = cleaned_texts(every, np.concatenate([*self._parts, *parts], dtype=np.int64))

    @property
    def repeats(self) -> bool:
        """True if at least two cells of the column are equal."""
        return len(self._known) < sum(map(len, self._parts))

    def joined(self, *, is_verbatim: bool) -> Coded:
        """Return all cells of the column."""
        if is_verbatim:
            return Coded([*self._known], np.concatenate(self._parts, dtype=int))
        return self._whole or cleaned_texts([*self._known], np.concatenate(self._parts, dtype=int))


class _Body:
    """Data rows of a table, collected column by column while the file is read."""

    def __init__(
        self,
        path: Path,
        names: Mapping[int, str],
        numeric: Sequence[int],
        width: int,
        decimal: str,
        options: TableOptions,
    ) -> None:
        """Prepare for the columns in ``names``: ``numeric`` ones as floats, and others as text."""
        self._path, self._names, self._width, self._decimal = path, names, width, decimal
        self._numeric, self._numbers = numeric, GrowingArray(len(numeric))
        self._odd: dict[int, dict[int, str]] = {column: {} for column in numeric}
        self._texts = {column: _TextColumn() for column in names if column not in self._odd}
        self._rows, self._is_verbatim = 0, options.is_verbatim

    def add(self, rows: Iterator[list[str]]) -> None:
        """Append rows of cells to the table.

        Raises:
            DataError: a row has too few or too many cells.
        """
        for some in batched(rows, _LINES, strict=False):
            self._numbers.add(np.array([*map(self._numbers_in, some, count(self._rows))]))
            for column, texts in self._texts.items():
                texts.add([row[column] for row in some])
            self._rows += len(some)

    def _numbers_in(self, row: list[str], index: int) -> Sequence[float]:
        """Check the length of the row number ``index``, and return its numbers."""
        if len(row) != self._width and (len(row) < self._width or any(row[self._width :])):
            raise DataError(
                f"{self._path} has {counted(len(row), 'cell')} in row {index}, but there "
                f"{inflected(self._width, 'is', 'are')} {counted(self._width, 'column')}"
            )
        if self._decimal == ".":  # Otherwise float() would misread 3.412, which means 3412.
            if (values := to_numbers_quickly([row[n] for n in self._numeric])) is not None:
                return values
        values = []
        for column in self._numeric:
            try:
                values.append(to_number(row[column], self._decimal))
            except ValueError:
                values.append(np.nan)
                self._odd[column][index] = row[column]
        return values

    def add_lines(self, text: _Text) -> None:
        """Parse the remaining lines of a file, and append them to the table as rows.

        Raises:
            DataError: a row has too few or too many cells.
        """
        lines, stream = text.lines, text.stream
        if stream is not None and self._width <= _LONG_AND_NARROW[1]:
            rest = [*iter(lambda: stream.read(_CHUNK) + stream.readline(), "")]
            if self._is_added_at_once(rest, text.mark):
                return
            lines = _lines_of(rest)
        for some in batched(lines, _LINES, strict=False):
            text.report()
            if not self._is_quickly_added(some, text.mark):
                self.add(without_empty_rows(_rows_from(some, lines, text.mark)))

    def _is_plain(self, text: str, mark: str) -> bool:
        """Return whether lines have no quotation marks, no empty rows and no padding spaces."""
        empty = mark * (self._width - 1)
        if '"' in text or (self._decimal != "." and self._numeric):
            return False
        if mark == " " and ("  " in text or " \n" in text or " \r" in text):
            return False
        return not any(f"\n{start}" in text or text.startswith(start) for start in (" ", empty))

    def _is_added_at_once(self, rest: Sequence[str], mark: str) -> bool:
        """Try to append all remaining lines without the full CSV parser; return if that worked."""
        if (
            not rest
            or mark == " "
            or not mark.isascii()
            or (self._numeric and self._decimal != ".")
        ):
            return False
        if (columns := coded_columns(rest, mark, self._width, self._texts)) is None:
            return False
        if not self._are_numbers_added(_lines_of(rest), mark):
            return False
        for column, texts in self._texts.items():
            texts.end_with(*columns.pop(column))
        return True

    def _are_numbers_added(self, lines: Iterable[str], mark: str) -> bool:
        """Try to append the numeric columns of plain lines; return whether all are numbers."""
        try:
            if self._numeric:
                self._numbers.add(
                    np.loadtxt(lines, delimiter=mark, usecols=self._numeric, ndmin=2, comments=None)
                )
        except ValueError:
            return False
        return True

    def _is_quickly_added(self, lines: Sequence[str], mark: str) -> bool:
        """Try to append lines without the full CSV parser; return whether that worked."""
        text = "".join(lines)
        if not self._is_plain(text, mark) or {*map(methodcaller("count", mark), lines)} != {
            self._width - 1
        }:
            return False
        if not self._are_numbers_added(lines, mark):
            return False
        if self._texts:
            cells = text.replace("\r\n", "\n").replace("\r", "\n").replace("\n", mark).split(mark)
            for column, texts in self._texts.items():
                texts.add(cells[column : len(lines) * self._width : self._width])
        self._rows += len(lines)
        return True

    @property
    def can_repeat_samples(self) -> bool:
        """True if a text column contains duplicates, so several rows may belong to one sample."""
        return any(texts.repeats for texts in self._texts.values())

    def columns(self, *, is_checked: bool) -> Iterator[Column]:
        """Yield the columns from left to right.

        Raises:
            DataError: ``is_checked``, and the last row has sums, means or an accuracy.
        """
        numbers = self._numbers.joined() if self._numeric else np.empty((0, 0))
        texts = {
            column: one.joined(is_verbatim=self._is_verbatim) for column, one in self._texts.items()
        }
        if is_checked:
            check_for_totals(numbers, self._path)
            check_for_accuracy([*texts.values()], self._path)
        floats = dict(zip(self._numeric, numbers.T, strict=True))
        for column, name in self._names.items():
            if column in texts:
                yield Column(name, texts[column])
                continue
            odd = self._odd[column]
            problems = (not_a_number(cell, row, name) for row, cell in odd.items())
            yield Column(name, floats[column], problem=next(problems, ""), odd=odd)


def _lines_of(chunks: Iterable[str]) -> Iterator[str]:
    return chain.from_iterable(io.StringIO(chunk, newline="") for chunk in chunks)


def _rows_from(some: Sequence[str], lines: Iterator[str], mark: str) -> Iterator[list[str]]:
    """Parse ``some``, a chunk of a file's lines, and yield its rows.

    ``lines`` is the rest of the file.  If the chunk ends inside a quoted cell, the remainder of
    that row is read from ``lines``.
    """
    begins = iter(some)
    rows = split_rows(chain(begins, lines), mark)
    while length_hint(begins):
        yield next(rows)


def _columns_with_decimals(
    body: Sequence[Sequence[str]], columns: Sequence[int], decimal: str
) -> list[int]:
    """Return those of ``columns`` that are converted to numbers while the file is read."""
    cells = {column: [row[column] for row in body if column < len(row)] for column in columns}
    found = {column for column in columns if _has_decimals(cells[column], decimal)}
    if found and decimal == ",":  # Unlike 1.0, a text such as 1,0 is no number to later steps.
        found |= {
            column
            for column, own in cells.items()
            if own and all(re.fullmatch(r"\d+,0+", cell) for cell in own)
        }
    return sorted(found)


def _has_decimals(cells: Sequence[str], decimal: str) -> bool:
    """Return whether a column contains numbers that cannot be names or labels.

    These are numbers with decimals, such as 0.5, or with a thousands separator, such as 1,234.  At
    least half of the cells must be numbers.  Beside texts, ``12e-34`` is rather a part of a hash.
    """
    found = [cell for cell in cells if is_number_or_missing(cell, decimal)]
    if 2 * len(found) < len(cells):
        return False
    if len(found) < len(cells):
        found = [cell for cell in found if not _BARE_EXPONENT.fullmatch(cell)]
    values = (to_number(cell, decimal) for cell in found)
    return any(
        value % 1 != 0 or (set(",.") - {decimal}) & {*cell}
        for value, cell in zip(values, found, strict=True)
        if value == value
    )


def split_rows(lines: Iterable[str], mark: str) -> Iterator[list[str]]:
    """Parse lines of text into rows of cells; a quoted cell can span several lines.

    ``mark`` is the separator between cells.
    """
    return csv.reader(lines, delimiter=mark, skipinitialspace=True)


def count_rows(lines: Iterator[str], mark: str) -> int:
    """Count the rows in the remaining lines of a file; a quoted cell can span several lines.

    ``mark`` is the separator between cells.
    """
    blank, rows = f"{mark}{whitespace}", 0
    for line in lines:
        if '"' in line:
            rows += any(map(str.strip, next(split_rows(chain([line], lines), mark))))
        elif line.strip(blank):
            rows += 1
    return rows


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
        lines: Iterator[str] = text
        if not options.quotes:
            start = [line.replace('"', "") for line in start]
        if start and all(pairs_in(line) for line in start):
            yield Table(path, (column_of_objects("", [*map(pairs_in, lines)]),), has_names=False)
            return
        mark = {"\\t": "\t", None: None}.get(mark, mark) or separator(start, options.decimal, path)
        if not options.quotes:
            lines = (_without_outer_quotes(line, mark) for line in lines)
        if options.is_verbatim:
            # A blank after a separator belongs to its cell, unless the header has such blanks too.
            is_padded = mark == " " or f"{mark} " in "".join(start[:1])
            rows = csv.reader(lines, delimiter=mark, skipinitialspace=is_padded)
            yield table_of_rows(path, rows, options)
            return
        source = _Text(
            lines,
            mark,
            lambda: progress(min(file.tell() / size, 1.0)),
            text if lines is text and size in _LONG_AND_NARROW[0] else None,
        )
        yield table_of_rows(path, split_rows(lines, mark), options, source)


def _without_outer_quotes(line: str, mark: str) -> str:
    """Drop the quotation marks that would hold cells together; that of ``5" disk`` stays."""
    cells = line.rstrip("\r\n").split(mark)
    if not any(cell.lstrip().startswith('"') for cell in cells):
        return line
    return mark.join(cell.strip().strip('"') for cell in cells) + "\n"


def lines_in(path: Path, encoding: str | None = None) -> list[str]:
    """Read the non-empty lines of a text file.

    Raises:
        DataError: the file is missing, or in another encoding.
    """
    protect(path)
    with (
        naming_errors(path, "file with a name in each line"),
        path.open("rb") as file,
        decoded(file, path, TableOptions(encoding=encoding)) as text,
    ):
        names = [line.strip() for line in text]
    # pandas and R quote names that contain a comma.
    return [
        name[1:-1].replace('""', '"') if re.fullmatch('".*"', name) else name
        for name in filter(None, names)
    ]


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

    Raises:
        DataError: the text is not in the encoding of the ``options``.
    """
    name, data = options.encoding or UTF_8, _decompressed(file, path)
    try:
        encoding = "utf-8-sig" if codecs.lookup(name).name == UTF_8 else name
        text = io.TextIOWrapper(data, encoding, newline="")
    except LookupError:
        raise DataError(f"there is no encoding {name!r}; try utf-8 or cp1252") from None
    try:
        with text:
            check_start(text.read(START))
            text.seek(0)
            yield text
    except UnicodeError as error:
        raise DataError(_not_in_encoding(path, options.encoding, error)) from None


def _not_in_encoding(path: Path, encoding: str | None, error: UnicodeError) -> str:
    """Say that a file has another encoding, and what to do."""
    cause = str(error)
    if isinstance(error, UnicodeDecodeError):
        near = error.object[max(error.start - 20, 0) : error.end + 10]
        cause = f"{error.reason} in {repr(bytes(near)).removeprefix('b')}"
    told = f"{path} is not {(encoding or UTF_8).upper()} text: {cause}; save it as UTF-8"
    if encoding is None:
        return told
    return (
        f"{told}, or name its encoding, as in {setting('encoding', 'cp1252')}; others are "
        "latin-1, utf-16, and utf-16-le if it has no byte order mark"
    )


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
            is_number_or_missing(cell, ".") or is_number_or_missing(cell, ",")
            for cell in map(in_usual_notation, cells)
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
            f"{path} has lines such as {lines[-1].strip()}: two numbers, or one? Add "
            f"{setting('sep', ',')} or {setting('decimal', ',')}"
        )
    return mark

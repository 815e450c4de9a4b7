"""Find column names in one or more header rows, or make up default names."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.first_row import are_names
from poqi_runner.file_formats.missing_values import has_no_number
from poqi_runner.file_formats.number_parsing import is_number_or_missing, without_zero_decimals
from poqi_runner.file_formats.table_options import TableOptions
from poqi_runner.large_arrays import AnyArray

HEAD = 1000
"""Number of leading rows that are examined to find the header."""

_UNNAMED = "column "
"""Prefix of the default name for an unnamed column, such as ``column 2``."""


def name_by_index(index: int) -> str:
    """Return the default name for an unnamed column, such as ``column 2``."""
    return f"{_UNNAMED}{index}"


def is_unnamed(name: str) -> bool:
    """Return whether a column name is empty or a default name such as ``column 2``."""
    return not name or name.startswith(_UNNAMED)


def named_columns(
    path: Path, names: Sequence[str], columns: Mapping[int, AnyArray]
) -> dict[str, AnyArray]:
    """Map column names to cells; an unnamed column gets a default name such as ``column 2``.

    ``columns`` maps column indices to cells.  ``names`` is empty if the table has no header.  An
    exact duplicate of a column, with the same name and cells, is dropped.

    Raises:
        DataError: two columns with the same name have different cells.
    """
    found: dict[str, AnyArray] = {}
    for index, cells in columns.items():
        name = without_zero_decimals(names[index]) if names else ""
        if name not in found:
            found[name or name_by_index(index)] = cells
        elif not np.array_equal(found[name], cells):
            raise DataError(f"{path} has several columns with the same name; rename all but one")
    return found


def is_separator_line(row: Sequence[str]) -> bool:
    """Return whether a row is only a horizontal rule, such as ``-----+-----``."""
    return all(re.fullmatch(r"[-:+=| ]*", cell) for cell in row) and "--" in "".join(row)


def with_equal_lengths(head: list[list[str]]) -> tuple[list[list[str]], int]:
    """Align the header with the data rows below it, and return ``(rows, number of columns)``.

    In some files the header is one cell shorter than the data rows.  For example, R writes nothing
    above the row names.
    """
    if head and re.fullmatch(r"\(\d+ ?rows?\)", "".join(head[-1])):
        head.pop()  # psql ends with a line such as (5 rows).
    if not head:
        return head, 0
    widths = Counter(map(len, head))
    width = max(widths, key=lambda one: (widths[one], one))
    below = head[-max(len(head) // 2, 1) :]
    if len(head[0]) == width - 1 and all(len(row) < width or not row[-1] for row in below):
        # The data rows end with a trailing separator, but the header does not.
        return [row[: width - 1] for row in head], width - 1
    begins = next(index for index, row in enumerate(head) if len(row) == width)
    # R writes a name before each row, but nothing above these names.
    above = [["", *row] if len(row) == width - 1 else row for row in head[:begins]]
    return [*above, *head[begins:]], width


def names_and_rows(
    path: Path, head: Sequence[list[str]], width: int, decimal: str, options: TableOptions
) -> tuple[list[str], list[list[str]], bool]:
    """Split ``head``, the first rows of a table, into column names and data rows.

    Returns:
        ``(names, rows, doubtful)``.  ``names`` is empty if there is no header.  ``doubtful`` is
        True if the first row could be either a header or a sample.
    """
    if options.header is not None:
        if options.header < 0:
            return [], [*head], False
        return head[options.header], [*head[options.header + 1 :]], False
    below = [row for row in head[-max(len(head) // 2, 1) :] if len(row) == width]

    def is_filled(cell: str) -> bool:
        return not has_no_number(cell) and is_number_or_missing(cell, decimal)

    numeric_columns = [
        n for n in range(width) if 2 * sum(is_filled(row[n]) for row in below) > len(below)
    ]
    titles: list[list[str]] = []
    for row in head if numeric_columns else ():
        if len(row) == width and any(is_filled(row[index]) for index in numeric_columns):
            break
        if len(numeric_columns) == 1 and len(titles) == 1 and sum(map(bool, titles[0])) > 1:
            break  # A second row without a number is a malformed sample, not more header.
        titles.append(row)
    body = [*head[len(titles) :]]
    if not body:
        return [], [], False
    titles = [_without_mark_of_comment(row, width) for row in titles]
    titles = [row for row in titles if len(row) == width]
    while len(titles) > 1 and sum(map(bool, titles[0])) == 1:
        titles.pop(0)  # A row with one filled cell is a caption above the table.
    if titles:
        # In concatenated files the header recurs between the data rows, so drop those copies.
        return _joined(titles), [row for row in body if row not in titles], False
    first = _without_mark_of_comment(body[0], width)
    is_names, is_sure = are_names(first, body[1:], decimal, path)
    return (first, body[1:], not is_sure) if is_names else ([], body, not is_sure)


def _joined(titles: Sequence[Sequence[str]]) -> list[str]:
    """Flatten a multi-row header into one name per column.

    The names come from the lowest header row that has no empty or repeated cells.

    If there is no such row, the names come from the bottom row.  Each empty or repeated name then
    gets the cells above it as a prefix: ``resnet cat``, ``vgg cat``.
    """
    for row in reversed(titles):
        if len({*row} - {""}) == len(row):
            return [*row]
    *upper, last = titles
    # Forward-fill, because Excel saves a merged cell as one value followed by empty cells.
    above = [[*_carried(row)] for row in upper]
    names = []
    for *titles_of_one, name in zip(*above, last, strict=True):
        parts = [name] if name and last.count(name) == 1 else [*titles_of_one, name]
        names.append(" ".join(dict.fromkeys(filter(None, parts))))
    return names


def _carried(row: Sequence[str]) -> Iterator[str]:
    """Forward-fill a row: replace each empty cell by the nearest filled cell to its left."""
    last = ""
    for cell in row:
        last = cell or last
        yield last


def _without_mark_of_comment(row: Sequence[str], width: int) -> list[str]:
    """Remove the ``#`` that ``numpy.savetxt`` writes before the column names."""
    if not row[0].startswith("#"):
        return [*row]
    name = row[0].lstrip("# ")
    return [name, *row[1:]] if name or len(row) <= width else [*row[1:]]

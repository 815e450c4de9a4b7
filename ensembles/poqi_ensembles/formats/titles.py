"""Find the header below lines that are no part of a table: titles, comments, a date.

Above a column of words, nothing else keeps the header from being a sample, and ``label`` a class.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from poqi_ensembles.formats.cells import is_number_or_missing
from poqi_ensembles.formats.table import TableOptions

_MOST_LINES = 50
"""Number of leading rows among which the header can be."""

_MOST_COLUMNS = 20
"""Number of leading columns in which a row is compared with the samples."""

_DIGIT = re.compile(r"\d")


class _Habit(NamedTuple):
    """What the cells of a column have in common: they repeat, are numbers, or contain a digit."""

    column: int
    has_labels: bool
    fits: Callable[[str], object]


class _Line(NamedTuple):
    """A row that can be the header.

    Attributes:
        names: the number of its cells that are usual names of columns.
        is_caption: True if it is a comment or a single cell, and so cannot name all columns.
        is_prose: True if a cell has several words.
    """

    place: int
    names: int
    is_caption: bool
    is_prose: bool

    def yields_to(self, lower: _Line, *, is_no_sample: bool) -> bool:
        """Return whether a lower row is the likelier header; it can also have a rare class."""
        if self.is_caption:
            return True
        if lower.names:
            return lower.names > self.names or (lower.names == self.names and self.is_prose)
        return is_no_sample and not self.names


def count_titles(head: Sequence[list[str]], width: int, decimal: str, options: TableOptions) -> int:
    """Return the number of rows above the header; 0 unless a later row is evidently the header."""
    # The lower half is surely below the header.
    below = [row for row in head[(len(head) + 1) // 2 :] if len(row) == width]
    # In a spreadsheet, a title can stand beside the columns of the table.
    used = [n for n in range(width) if any(row[n] for row in below)]
    if len(used) < width:
        head = [[row[n] for n in used] if len(row) == width else row[:1] for row in head]
        below, width = [[row[n] for n in used] for row in below], len(used)
    if not (habits := [*_find_habits(head, below, decimal)]):
        return 0
    header = _describe(head, 0, width, options)
    for place, row in enumerate(head[: min(_MOST_LINES, len(head) - 1)]):
        if len(row) != width or not (any(row) and all(row[1:])):
            continue
        fitting = [one.fits(row[one.column]) for one in habits]
        has_label = any(_repeats(head, n, row[n]) for n, has_labels, _ in habits if has_labels)
        if (has_label or all(fitting)) and not row[0].startswith("#"):
            break  # This is the first sample.
        if not place or any(fitting) or len({*row}) < width or options.literal & {*row}:
            continue
        line = _describe(head, place, width, options)
        # Before the names of its columns, pandas leaves a cell empty, but so does a short title.
        if line.is_caption or not (row[0] or header.is_caption):
            continue
        # A sample can have a rare class, but hardly an odd name as well.
        if header.yields_to(line, is_no_sample=len({one.has_labels for one in habits}) > 1):
            header = line
    return header.place


def _find_habits(
    head: Sequence[list[str]], below: Sequence[list[str]], decimal: str
) -> Iterator[_Habit]:
    for column in range(min(len(below[0]), _MOST_COLUMNS) if below else 0):
        cells = [row[column] for row in below if row[column]]
        some = cells[-_MOST_LINES:]
        has_labels = 2 * len({*cells}) <= len(cells)
        if all(is_number_or_missing(cell, decimal) for cell in some):
            yield _Habit(column, has_labels, partial(_is_number, decimal=decimal))
        elif has_labels:
            yield _Habit(column, True, partial(_repeats, head, column))
        elif all(map(_DIGIT.search, some)):
            yield _Habit(column, False, _DIGIT.search)


def _is_number(cell: str, decimal: str) -> bool:
    return bool(cell) and is_number_or_missing(cell, decimal)


def _repeats(head: Sequence[list[str]], column: int, cell: str) -> bool:
    return sum(row[column : column + 1] == [cell] for row in head) > 1


def _describe(head: Sequence[list[str]], place: int, width: int, options: TableOptions) -> _Line:
    row = head[place]
    filled = [*filter(None, row)]
    names = sum(map(options.is_usual_name, filled[:_MOST_COLUMNS])) if options.is_usual_name else 0
    is_prose = any(" " in cell.lstrip("# ") for cell in filled)
    is_comment = not filled or (filled[0].startswith("#") and not names)
    # ",label" is a header of pandas or R.
    is_single = len(filled) == 1 < width and bool(row[0] or is_prose)
    return _Line(place, names, is_comment or is_single, is_prose)

"""Numbers as Fortran and WEKA write them: ``0.1D+00``, and ``*0.9`` for the best class.

Names can look alike, such as ``12d-34`` and ``*1``.  So a notation applies only to the columns of
numbers that show it beyond doubt, and there only to whole cells.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from poqi_ensembles.formats.cells import is_number_or_missing, to_number

_FORTRAN = re.compile(r"\s*[-+]?(?:\d+[.,]?\d*|[.,]\d+)[Dd][-+]\d{2,3}\s*")
_STARRED = re.compile(r"\s*\*(?:\d+[.,]?\d*|[.,]\d+)(?:[Ee][-+]?\d+)?\s*")

_FORTRAN_IN_TEXT = re.compile(r"((?<![\w.])\d*\.\d*)[Dd](?=[-+]\d{2,3}(?:[\s,;)\]}]|$))")

_SIGNS = re.compile(r"[\d.][Dd][-+]\d\d|\*[\d.]")
"""Pattern that finds each cell in one of the notations, and some others."""


def in_usual_notation(cell: str) -> str:
    """Return a cell that is known to be a number as ``float`` takes it."""
    return _without_star(_with_e(cell))


def with_usual_exponents(numbers: str) -> str:
    """Rewrite Fortran's exponents in a list of numbers, such as ``[0.1D+00, 0.9D+00]``."""
    return _FORTRAN_IN_TEXT.sub(r"\1e", numbers) if _SIGNS.search(numbers) else numbers


def _with_e(cell: str) -> str:
    return cell.lower().replace("d", "e") if _FORTRAN.fullmatch(cell) else cell


def _without_star(cell: str) -> str:
    return cell.replace("*", "") if _STARRED.fullmatch(cell) else cell


def _has_decimal_mark(cell: str) -> bool:
    return "." in cell or "," in cell


class Notations(NamedTuple):
    """The columns of a table that are in each notation, by their index."""

    fortran: tuple[int, ...] = ()
    weka: tuple[int, ...] = ()

    def convert(self, row: Sequence[str]) -> list[str]:
        """Return a row with its numbers in the usual notation."""
        cells = [*row]
        for columns, rewrite in (self.fortran, _with_e), (self.weka, _without_star):
            for column in columns:
                if column < len(cells):
                    cells[column] = rewrite(cells[column])
        return cells

    def convert_head(self, head: Sequence[list[str]]) -> list[list[str]]:
        """Convert the first rows of a table, but not a header with names such as ``12d-34``."""
        first, *others = head
        changed = [old for old, new in zip(first, self.convert(first), strict=True) if old != new]
        is_sample = any(map(_has_decimal_mark, changed)) or _is_one_hot(first, self.weka)
        return [self.convert(first) if is_sample else first, *map(self.convert, others)]


def find_notations(head: Sequence[Sequence[str]], width: int) -> Notations | None:
    """Find the notations in the first rows of a table; None if it has only the usual one."""
    if not any(_SIGNS.search(" ".join(row)) for row in head):
        return None
    rows = [row for row in head if len(row) == width]
    rows = rows[len(rows) // 2 :]  # The lower half is surely below the header.

    def find(is_fitting: Callable[[str], bool]) -> Iterator[int]:
        return (n for n in range(width) if 2 * sum(is_fitting(row[n]) for row in rows) >= len(rows))

    def shows(notation: re.Pattern[str], column: int) -> bool:
        cells = (row[column] for row in head if len(row) == width)
        return any(notation.fullmatch(cell) and _has_decimal_mark(cell) for cell in cells)

    fortran = tuple(column for column in find(_is_number) if shows(_FORTRAN, column))
    # A class can be the best only in later rows, so columns without a star count too.
    weka = tuple(find(_can_be_score))
    is_weka = any(shows(_STARRED, column) for column in weka) or _has_one_hot_rows(rows, weka)
    found = Notations(fortran, weka if is_weka else ())
    return found if any(found) else None


def _is_number(cell: str) -> bool:
    return any(is_number_or_missing(_with_e(cell), mark) for mark in ".,")


def _can_be_score(cell: str) -> bool:
    """Return whether a cell, but for a star, is missing, 0, 1, or a number with decimals."""
    number = _without_star(cell)
    mark = "," if "," in number else "."
    if not is_number_or_missing(number, mark):
        return False
    return _has_decimal_mark(number) or not abs(to_number(number, mark)) > 1


def _is_one_hot(row: Sequence[str], columns: Sequence[int]) -> bool:
    cells = [row[column] for column in columns if column < len(row)]
    return cells.count("*1") == 1 and "0" in cells


def _has_one_hot_rows(rows: Sequence[Sequence[str]], columns: Sequence[int]) -> bool:
    """Return whether the columns have the ``*1,0,0`` of a model that is always sure."""
    return all(_is_one_hot(row, columns) for row in rows)

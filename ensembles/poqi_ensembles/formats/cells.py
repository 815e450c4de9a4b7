"""Cells with one value: numbers such as 85 % or 1.234,5, and marks of a missing value."""

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.formats.coded import without_zero_decimals
from poqi_ensembles.formats.table import is_text
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting

_MISSING = frozenset(
    {
        *("", "NA", "N/A", "n/a", "<NA>", "NaN", "nan", "None", "NULL", "null"),
        *("#N/A", "#NA", "#NV", "#NULL!", "\\N", "missing"),
    }
)
"""Spellings of a missing value in R, pandas, Julia, databases and English or German spreadsheets.

Other spellings can be answers: ``Na`` is sodium, and ``none`` can mean "none of the above".
"""

POSSIBLE_LABELS = frozenset({"NA", "None", "missing"})
"""Spellings of a missing value that can also be labels: ``NA`` is the code of Namibia."""

_BESIDE_NUMBERS = frozenset(map(str.casefold, _MISSING))


def is_missing(cell: str) -> bool:
    """Return whether a cell in a label column is empty or a missing-value marker such as ``NA``.

    The comparison is case-sensitive, because ``Na`` can be the label for sodium.
    """
    return cell in _MISSING


def markers_among(classes: Iterable[str]) -> frozenset[str]:
    """Return the markers of a missing value that spell one of ``classes``, in any case.

    Only ``NA`` must match exactly, since R writes it for a gap also beside the class ``Na``.
    """
    names = {*classes}
    folded = {name.casefold() for name in names} - {"na"}
    return frozenset(one for one in _MISSING - {""} if one in names or one.casefold() in folded)


def has_no_number(cell: str) -> bool:
    """Return whether a cell in a numeric column is empty or a missing-value marker.

    The comparison ignores case, so both ``NA`` and ``na`` count.
    """
    return cell.casefold() in _BESIDE_NUMBERS


_IN_THOUSANDS = {
    mark: re.compile(
        rf"[-+\N{{MINUS SIGN}}]?[1-9]\d{{0,2}}({re.escape(mark)}\d{{3}})+(?!\d|{re.escape(mark)})"
    )
    for mark in ",. "
}
"""Thousands separator (comma, point or space) -> pattern for numbers such as 1,234.5."""


def to_number(cell: str, decimal: str = ".") -> float:
    """Parse the number in a cell; return NaN if it is empty or a marker such as ``NA``.

    ``85 %`` gives 85, and ``True`` gives 1.

    Raises:
        ValueError: the cell contains text that is not a number.
    """
    if has_no_number(cell):
        return float("nan")
    if cell in ("True", "False"):
        return float(cell == "True")
    if "_" in cell:
        raise ValueError(cell)
    cell = cell.removesuffix("%").rstrip()
    for mark in (".", " ") if decimal == "," else (",", " "):
        if mark in cell:
            if not _IN_THOUSANDS[mark].match(cell):
                raise ValueError(cell)
            cell = cell.replace(mark, "")
    return float(cell.replace(decimal, ".").replace("\N{MINUS SIGN}", "-"))


def to_numbers_quickly(cells: Sequence[str]) -> list[float] | None:
    """Parse cells with the built-in ``float``; return None if any cell fails.

    :func:`to_number` is slower, but also accepts ``1,234.5``, ``85 %`` and ``NA``.
    """
    if "_" in "".join(cells):  # Python reads 18_24 as the number 1824, but it is a name.
        return None
    try:
        return list(map(float, cells))
    except ValueError:
        return None


def is_number_or_missing(cell: str, decimal: str = ".") -> bool:
    """Return whether a cell is a number, empty, or a missing-value marker such as ``NA``."""
    try:
        to_number(cell, decimal)
    except ValueError:
        return False
    return True


def in_row(row: int, column: str) -> str:
    """Say in a message where a cell is; an array or a list has no name for its ``column``."""
    return f"in row {row}" + (f" of the column {column!r}" if column else "")


def not_a_number(cell: str, row: int, column: str) -> str:
    """Complain of a text among numbers, as the rest of a sentence about a model."""
    return f"has {cell[:60]!r} {in_row(row, column)}, where a number must be"


def as_text(column: AnyArray) -> list[str]:
    """Return the cells of a column as strings, with integral numbers as ``1`` and not ``1.0``."""
    # Fast path: most names consist of digits, and without_zero_decimals is slow.
    return [
        cell if cell.isdigit() else without_zero_decimals(cell)
        for cell in map(str, column.tolist())
    ]


def to_numbers(column: AnyArray) -> NDArray[np.float64] | None:
    """Convert a column to numbers; return None if a cell contains non-numeric text."""
    try:
        if not is_text(column):
            return column.astype(np.float64)
        cells = column.tolist()
        return np.array(
            to_numbers_quickly(cells) or [to_number(cell) for cell in cells], dtype=np.float64
        )
    except TypeError, ValueError:
        return None


def as_numbers(column: AnyArray) -> NDArray[np.float64]:
    """Convert a column to numbers, with NaN for each cell that is not one."""
    values = to_numbers(column)
    if values is None:
        values = np.full(column.shape, np.nan)
        for index, cell in np.ndenumerate(column):
            with suppress(ValueError):
                values[index] = to_number(str(cell))
    return values


def are_integers(numbers: NDArray[np.float64]) -> bool:
    """Return whether no number has a fraction or is NaN."""
    return bool((numbers == np.floor(numbers)).all())


def decimals(rows: NDArray[np.float64]) -> int:
    """Return how many decimal places are needed to write all numbers exactly, capped at 9."""
    return next((n for n in range(9) if np.allclose(rows, rows.round(n), 0, 1e-9)), 9)


_COMMA = re.compile(r"[+-]?\d*,\d+(e[+-]?\d+)? ?%?", re.I)
_POINT = re.compile(r"[+-]?\d*\.\d+(e[+-]?\d+)? ?%?", re.I)


def decimal_mark(rows: Sequence[Sequence[str]], path: Path) -> str:
    """Detect whether the decimal mark is a point or a comma, and return it.

    Raises:
        DataError: the rows mix decimal points and decimal commas, or a mark could separate either
            decimals or thousands.
    """
    columns = [*zip_longest(*rows, fillvalue="")]
    commas, points = (
        [*filter(None, (next(filter(pattern.fullmatch, cells), None) for cells in columns))]
        for pattern in (_COMMA, _POINT)
    )
    # In a table of many models, the column of one cannot raise a doubt about the others.
    if commas and points and max(len(commas), len(points)) < 3 * min(len(commas), len(points)):
        raise DataError(
            f"{path} has the numbers {commas[0]} and {points[0]}, but only one of the marks can be "
            f"the decimal mark; choose with {setting('decimal', ',')} or {setting('decimal', '.')}"
        )
    decimal, (first, *_) = (",", commas) if len(commas) > len(points) else (".", points or [""])
    if _THOUSANDS.fullmatch(first):
        _check_thousands(rows, decimal, path)
    return decimal


_THOUSANDS = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")
_BELOW = re.compile(r"[1-9]\d{0,2}")


def _check_thousands(rows: Sequence[Sequence[str]], mark: str, path: Path) -> None:
    """Check that a mark, such as the point in 3.412, separates decimals and not thousands.

    Raises:
        DataError: a column mixes numbers such as 3.412 and 384, so 3.412 could mean 3412.
    """
    marked = (
        cell for row in rows for cell in row if mark in cell and is_number_or_missing(cell, mark)
    )
    if not all(map(_THOUSANDS.fullmatch, marked)):
        return
    for cells in zip_longest(*rows, fillvalue=""):
        great = next(filter(_THOUSANDS.fullmatch, cells), None)
        below = next(filter(_BELOW.fullmatch, cells), None)
        if great and below:
            other, whole = "," if mark == "." else ".", great.replace(mark, "")
            raise DataError(
                f"{path} has the numbers {great} and {below} in a column; use "
                f"{setting('decimal', other)} if {great} means {whole}, or "
                f"{setting('decimal', mark)} if it has three decimals"
            )

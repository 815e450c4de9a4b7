"""Parse numbers such as 85 % or 1.234,5; detect a decimal comma or point."""

import re
from collections.abc import Sequence
from contextlib import suppress
from decimal import Decimal
from itertools import zip_longest
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_runner.data_errors import AmbiguousFileError, DataError
from poqi_runner.file_formats.missing_values import has_no_number
from poqi_runner.file_formats.table import is_text
from poqi_runner.large_arrays import AnyArray

_IN_THOUSANDS = {
    mark: re.compile(
        rf"[-+\N{{MINUS SIGN}}]?[1-9]\d{{0,2}}({re.escape(mark)}\d{{3}})+(?!\d|{re.escape(mark)})"
    )
    for mark in ",. "
}
"""Thousands separator (comma, point or space) -> pattern for numbers such as 1,234.5."""

UNUSUAL_NOTATIONS = {
    r"(?<=\d)[Dd](?=[+-]\d\d)": "e",  # Fortran writes 0.1D+00 for 0.1e+00.
    r"(?<=[,;\t ])\*(?=[\d.])": "",  # WEKA writes *0.9 for the best class.
}
"""Regular expressions for unusual ways to write a number, each with its replacement.

For example, Fortran's ``0.1D+00`` becomes ``0.1e+00``.
"""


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


def as_text(column: AnyArray) -> list[str]:
    """Return the cells of a column as strings, with integral numbers as ``1`` and not ``1.0``."""
    # Fast path: most names consist of digits, and without_zero_decimals is slow.
    return [
        cell if cell.isdigit() else without_zero_decimals(cell)
        for cell in map(str, column.tolist())
    ]


_NUMBER = re.compile(r"[-+]?[0-9]+(\.[0-9]*)?(e[-+][0-9]+)?", re.I)


def without_zero_decimals(cell: str) -> str:
    """Strip the decimals of an integral number (``1.0`` -> ``1``); leave other text unchanged."""
    # The last character rules out most names without running the regex.
    if cell[-1:] in "0123456789." and not cell.isdigit() and _NUMBER.fullmatch(cell):
        with suppress(ValueError, OverflowError):
            value = float(cell)
            # Unlike float, Decimal keeps all digits of a long number.
            return str(int(Decimal(cell))) if value.is_integer() else cell
    return cell


def to_numbers(column: AnyArray) -> NDArray[np.float64] | None:
    """Convert a column to numbers; return None if a cell contains non-numeric text."""
    try:
        if not is_text(column):
            return column.astype(np.float64)
        cells = column.tolist()
        return np.array(
            to_numbers_quickly(cells) or [to_number(cell) for cell in cells], dtype=np.float64
        )
    except (TypeError, ValueError):
        return None


def as_numbers(column: AnyArray) -> NDArray[np.float64]:
    """Convert a column to numbers.

    The caller must ensure that every cell is numeric or missing.
    """
    values = to_numbers(column)
    assert values is not None
    return values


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
    found = {
        mark: next((cell for row in rows for cell in row if pattern.fullmatch(cell)), None)
        for mark, pattern in ((",", _COMMA), (".", _POINT))
    }
    if found[","] and found["."]:
        raise DataError(
            f"{path} has the numbers {found[',']} and {found['.']}, but only one of the marks can "
            "be the decimal mark; choose with --decimal , or --decimal ."
        )
    decimal = "," if found[","] else "."
    if _THOUSANDS.fullmatch(found[decimal] or ""):
        _check_thousands(rows, decimal, path)
    return decimal


_THOUSANDS = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")
_BELOW = re.compile(r"[1-9]\d{0,2}")


def _check_thousands(rows: Sequence[Sequence[str]], mark: str, path: Path) -> None:
    """Check that a mark, such as the point in 3.412, separates decimals and not thousands.

    Raises:
        AmbiguousFileError: a column mixes numbers such as 3.412 and 384, so 3.412 could mean 3412.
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
            raise AmbiguousFileError(
                f"{path} has the numbers {great} and {below} in a column; use --decimal {other} if "
                f"{great} means {whole}, or --decimal {mark} if it has three decimals"
            )

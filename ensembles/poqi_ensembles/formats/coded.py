"""Dictionary-encoded cells: the distinct values, and for each cell the index of its value.

Names and votes repeat, so all work on their texts is done once for each distinct value.
"""

import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from contextlib import suppress
from decimal import Decimal
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_runner.arrays import AnyArray

type Indices = NDArray[np.int64]
"""Indices of classes, samples or rows."""

_NUMBER = re.compile(r"[-+]?[0-9]+(\.[0-9]*)?(e[-+][0-9]+)?", re.I)


def without_zero_decimals(cell: str) -> str:
    """Strip the decimals of an integral number (``1.0`` -> ``1``); leave other text unchanged."""
    # The last character rules out most names without running the regex.
    if cell[-1:] in "0123456789." and not cell.isdigit() and _NUMBER.fullmatch(cell):
        with suppress(ValueError, ArithmeticError):
            value = float(cell)
            # Unlike float, Decimal keeps all digits of a long number, and 85e-415 is not 0.
            if value.is_integer() and (value or not Decimal(cell)):
                return str(round(Decimal(cell)))
    return cell


def text_of(value: object) -> str:
    """Return the text by which a value is compared, such as "1" for 1.0; "" if it is missing."""
    try:
        if value is None or value != value:
            return ""
    except TypeError:  # A comparison with pandas.NA has no truth value.
        return ""
    return without_zero_decimals(str(value).strip())


class Coded(NamedTuple):
    """Dictionary-encoded cells.  Parts of one column share ``values``, and may not use them all.

    Attributes:
        values: the distinct values; None stands for a missing one.
        codes: for each cell the index of its value; any shape.
    """

    values: Sequence[Hashable]
    codes: Indices

    @classmethod
    def of(cls, cells: AnyArray | Iterable[Hashable]) -> Coded:
        """Encode cells, with the values in the order of their first appearance.

        Raises:
            TypeError: a cell is not hashable.
        """
        if isinstance(cells, np.ndarray) and cells.dtype.kind in "biuf" and cells.size > 100:
            if cells.dtype.kind in "iu" and 0 <= cells.min() <= cells.max() < 4 * cells.size:
                values, codes = np.arange(int(cells.max()) + 1), cells.astype(np.int64, copy=False)
            else:
                values, codes = np.unique(cells, return_inverse=True)
            order = by_appearance(codes.ravel(), len(values))
            numbers = np.empty(len(values), np.int64)
            numbers[order] = np.arange(len(order))
            return cls(values[order].tolist(), numbers[codes].reshape(cells.shape))
        flat = cells.ravel().tolist() if isinstance(cells, np.ndarray) else [*cells]
        known = {value: index for index, value in enumerate(dict.fromkeys(flat))}
        codes = np.fromiter(map(known.__getitem__, flat), np.int64, len(flat))
        return cls([*known], codes.reshape(cells.shape) if isinstance(cells, np.ndarray) else codes)

    @classmethod
    def constant(cls, value: Hashable, rows: int) -> Coded:
        """Encode a column that has the same value in every row."""
        return cls([value], np.zeros(rows, np.int64))

    @classmethod
    def joined(cls, parts: Sequence[Coded]) -> Coded:
        """Concatenate columns."""
        if len(parts) == 1:
            return parts[0]
        if all(part.values is parts[0].values for part in parts):
            return cls(parts[0].values, np.concatenate([part.codes for part in parts]))
        values = cls.of(value for part in parts for value in part.values)
        begins = np.cumsum([0, *(len(part.values) for part in parts)])
        codes = np.concatenate([part.codes + at for part, at in zip(parts, begins, strict=False)])
        return values.take(codes)

    @classmethod
    def together(cls, parts: Sequence[Coded]) -> Coded:
        """Combine columns row by row, to names such as ``anna, 2`` for a patient and a visit."""
        found = parts[0]
        for part in parts[1:]:
            pairs = cls.of(np.asarray(found.codes * len(part.values) + part.codes))
            firsts, seconds = np.divmod(np.array(pairs.values, np.int64), len(part.values))
            names = [
                f"{text_of(found.values[first])}, {text_of(part.values[second])}"
                for first, second in zip(firsts.tolist(), seconds.tolist(), strict=True)
            ]
            found = cls(names, pairs.codes)
        return found

    @property
    def used(self) -> list[int]:
        """The indices of the values that occur, in ascending order."""
        if len(self.values) > 8 * self.codes.size:
            return [*np.unique(self.codes).tolist()]
        return [*np.flatnonzero(np.bincount(self.codes.ravel())).tolist()]

    def take(self, rows: Indices | slice[int | None, int | None, int | None]) -> Coded:
        """Select rows."""
        return Coded(self.values, self.codes[rows])

    def mapped(self, convert: Callable[[Hashable], Hashable]) -> Coded:
        """Convert each value, and merge those that become equal."""
        return Coded.of(map(convert, self.values)).take(self.codes)

    def decoded(self) -> AnyArray:
        """Return the cells as an array of Python objects."""
        return objects_of(self.values)[self.codes]


def texts_of(cells: Coded, most: int | None = None) -> list[str]:
    """Return the first ``most`` cells as texts, or all."""
    return [text_of(cells.values[code]) for code in cells.codes.ravel()[:most].tolist()]


def objects_of(cells: Sequence[object]) -> AnyArray:
    """Put cells into a flat array of Python objects, without unpacking lists or tuples."""
    return np.fromiter(cells, np.object_, len(cells))


def by_appearance(codes: Indices, count: int) -> Indices:
    """Return the codes that occur, all below ``count``, in the order of their first appearance."""
    first = first_rows(codes, count)
    return np.argsort(first, kind="stable")[: np.count_nonzero(first < len(codes))]


def first_rows(codes: Indices, count: int) -> Indices:
    """Return where each code below ``count`` first occurs; ``len(codes)`` if it does not."""
    first = np.full(count, len(codes))
    first[codes[::-1]] = np.arange(len(codes) - 1, -1, -1)  # The earliest row is written last.
    return first


def occurrences(codes: Indices) -> Indices:
    """Return for each row how often its code has appeared in earlier rows."""
    order = np.argsort(codes, kind="stable")
    _, begins, groups = np.unique(codes[order], return_index=True, return_inverse=True)
    found = np.empty_like(codes)
    found[order] = np.arange(len(codes)) - begins[groups]
    return found


def are_distinct(codes: Indices) -> bool:
    """Return whether no code occurs twice."""
    if (codes[1:] > codes[:-1]).all():
        return True
    if codes.max(initial=0) < 4 * len(codes):
        return bool(np.bincount(codes).max(initial=0) < 2)
    return bool(np.diff(np.sort(codes)).all())

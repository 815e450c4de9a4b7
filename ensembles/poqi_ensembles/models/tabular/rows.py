"""Rows of tables and of sparse matrices, built only when they are read, and slices of them."""

import hashlib
import marshal
from array import array
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass
from itertools import groupby
from typing import Protocol, Self, cast

import numpy as np

from poqi_runner.arrays import AnyArray

HASH_BYTES = 16

_AT_ONCE = 1024
"""Number of rows that are encoded together, few enough for the processor's cache."""


class TableRow(dict[str, object]):
    """Record whose fields have the order of a table's columns.

    Other records have no order that a model could rely on: nodes get their fields sorted.
    """


@dataclass(frozen=True, eq=False)
class NumberColumn(Sequence[object]):
    """Numbers or truth values in an array; a cell becomes a Python object only when it is read."""

    cells: AnyArray

    @classmethod
    def of(cls, cells: AnyArray) -> NumberColumn:
        """Copy a flat array, into a type that ``memoryview`` can read."""
        dtype = np.dtype(np.float32) if cells.dtype.char == "e" else cells.dtype.newbyteorder("=")
        return cls(np.array(cells, dtype))

    def __len__(self) -> int:
        return len(self.cells)

    def __getitem__(self, at: int) -> object:  # type: ignore[override]
        return NumberColumn(self.cells[at]) if isinstance(at, slice) else self.cells.item(at)

    def __iter__(self) -> Iterator[object]:
        return iter(self.cells.data)

    def __array__(self, dtype: object = None, copy: object = None) -> AnyArray:
        return self.cells


@dataclass(frozen=True, eq=False)
class TableRows(Sequence[dict[str, object]]):
    """The rows of equally long columns; each is a list, an ``array`` or a :class:`NumberColumn`."""

    columns: Mapping[str, Sequence[object]]

    def __len__(self) -> int:
        return len(next(iter(self.columns.values()), ()))

    def __getitem__(self, at: int) -> dict[str, object]:  # type: ignore[override]
        cells = {name: column[at] for name, column in self.columns.items()}
        return TableRows(cells) if isinstance(at, slice) else TableRow(cells)

    def contents(self) -> Iterator[bytes]:
        """Encode each row as ``marshal`` does a dict, but column by column, which is faster.

        Raises:
            ValueError: a cell is not a plain value.
        """
        parts: list[AnyArray | list[bytes]] = [repeated(b"{", len(self))]
        for name, cells in self.columns.items():
            parts.append(repeated(marshalled(name), len(self)))
            if isinstance(cells, array | NumberColumn):
                parts += _marshalled_numbers(np.asarray(cells))
            else:
                parts.append([*map(marshalled, cells)])
        return side_by_side([*parts, repeated(b"0", len(self))])


def _marshalled_numbers(cells: AnyArray) -> list[AnyArray | list[bytes]]:
    """Encode each number as :func:`marshalled` does: as a mark and its bytes."""
    if cells.dtype.kind == "b":
        return [np.where(cells, marshalled(True), marshalled(False))]
    if cells.dtype.kind == "f":
        return [repeated(marshalled(0.0)[:1], len(cells)), cells.astype("<f8", copy=False)]
    small = cells.astype("<i4")
    if (small == cells).all():
        return [repeated(marshalled(0)[:1], len(cells)), small]
    return [[*map(marshalled, cells.tolist())]]  # Larger numbers differ in their length.


def hashes_of(contents: Iterable[bytes]) -> list[bytes]:
    """Return a hash of each encoded input."""
    return [hashlib.sha256(content).digest()[:HASH_BYTES] for content in contents]


def marshalled(value: object) -> bytes:
    """Encode plain values in the last version of ``marshal`` that gives equal ones equal bytes."""
    return marshal.dumps(value, 2)  # type: ignore[arg-type]


def repeated(data: bytes, rows: int) -> AnyArray:
    """Return a column with these bytes in each row."""
    return np.broadcast_to(np.frombuffer(data, f"V{len(data)}"), rows)


def side_by_side(parts: Iterable[AnyArray | list[bytes]]) -> Iterator[bytes]:
    """Join the bytes in each row of some columns."""
    columns: list[Iterable[bytes]] = []
    for are_arrays, run in groupby(parts, lambda part: isinstance(part, np.ndarray)):
        alike = [*run]
        columns += [_packed([*map(np.asarray, alike)])] if are_arrays else alike
    return map(b"".join, zip(*columns, strict=True)) if columns[1:] else iter(columns[0])


def _packed(columns: list[AnyArray]) -> Iterator[bytes]:
    rows = np.empty(_AT_ONCE, [("", one.dtype) for one in columns])
    for start in range(0, len(columns[0]), _AT_ONCE):
        some = rows[: len(columns[0]) - start]
        for name, column in zip(rows.dtype.names or (), columns, strict=True):
            some[name] = column[start : start + _AT_ONCE]
        yield from some.view(f"V{rows.itemsize}").tolist()


class Container(Protocol):
    """The attributes of frames, Arrow's tables and sparse matrices; each has some of them."""

    format: str
    shape: tuple[int, ...]
    data: AnyArray
    indices: AnyArray
    indptr: AnyArray

    def __getitem__(self, at: object) -> Self:
        """Select rows or columns."""

    take: Callable[[list[int]], Self]
    select: Callable[[Sequence[Hashable]], Self]
    tocsr: Callable[[], Self]
    asformat: Callable[[str], Self]
    toarray: Callable[[], AnyArray]


@dataclass(frozen=True, eq=False)
class SparseRows(Sequence[object]):
    """The rows of a matrix in the format CSR, each as a dense array."""

    matrix: Container

    def __len__(self) -> int:
        return self.matrix.shape[0]

    def __getitem__(self, at: object) -> object:  # type: ignore[override]
        if isinstance(at, slice):
            return SparseRows(self.matrix[at])
        return self.matrix[[at]].toarray()[0]

    def contents(self) -> Iterator[bytes]:
        """Encode each row without its zeros."""
        matrix = self.matrix
        form = f"sparse {matrix.data.dtype.str}{matrix.shape[1]}".encode()
        places = matrix.indices.astype(np.int64)
        for start, end in zip(matrix.indptr[:-1], matrix.indptr[1:], strict=True):
            yield form + places[start:end].tobytes() + matrix.data[start:end].tobytes()


def labels_of(table: object) -> list[Hashable]:
    """Return the labels of the columns of a frame or of an Arrow table."""
    is_arrow = hasattr(type(table), "column_names")
    return [*getattr(table, "column_names" if is_arrow else "columns")]


def slice_of(given: object, rows: list[int], labels: Sequence[Hashable] | None) -> object:
    """Copy some rows, in the container and with the types that they have.

    Of a table, only the columns with these ``labels`` are taken.
    """
    if isinstance(given, list):
        if labels is None:
            return [copy(given[row]) for row in rows]
        kept = {*labels}
        return [{key: cell for key, cell in given[row].items() if key in kept} for row in rows]
    whole, kind = cast("Container", given), type(given)
    if hasattr(kind, "iloc"):
        return (whole if labels is None else whole[labels]).take(rows)
    if hasattr(kind, "tocsr"):
        return whole.tocsr()[rows].asformat(whole.format)
    if hasattr(kind, "column_names"):
        return whole.select(labels or ()).take(rows)
    return whole[rows] if labels is None else whole[rows, labels]

"""Keep large arrays in memory-mapped temporary files: size threshold and folder.

With ``numpy.memmap``, the operating system loads only the parts in use, so an array need not fit
into memory.  The files are deleted when the process ends, even after a crash.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from errno import ENOSYS
from io import BytesIO
from math import prod
from pathlib import Path
from shutil import copyfileobj
from tempfile import TemporaryFile
from typing import IO

import numpy as np
from numpy.typing import DTypeLike, NDArray

from poqi_runner.errors import DataError

type AnyArray = NDArray[np.float64]
"""Array of numbers or text from a file.

``float64`` is only a placeholder in the annotation: the real ``dtype`` is unknown until the file is
read.
"""

_LARGE = 1 << 28
"""Size in bytes from which an array is kept in a temporary file."""

_PIECE = 1 << 16
"""Number of values processed at a time, small enough to fit into the CPU cache."""

MOST_NUMBERS = 1 << 33
"""Limit on the numbers in one array, such as the scores of all models: 64 GB as float64."""


class TooLargeError(DataError):
    """Error for an array of more than :data:`MOST_NUMBERS` numbers."""


def check_size(what: object, shape: Sequence[int]) -> None:
    """Check that an array of this shape is within the limit, before any of it is read.

    Raises:
        TooLargeError: the array is too large.
    """
    if prod(shape) > MOST_NUMBERS:
        raise TooLargeError(
            f"{what} is too large: {' x '.join(f'{size:,}' for size in shape)} numbers, and the "
            f"limit is {MOST_NUMBERS:,}; take fewer samples at a time"
        )


def zeros(shape: tuple[int, ...], dtype: DTypeLike) -> NDArray[np.float64]:
    """Create an array of zeros, backed by a temporary file if it is large and the disk has room."""
    size = prod(shape) * np.dtype(dtype).itemsize
    if size >= _LARGE:
        with suppress(OSError), _temporary() as file:
            _reserve(file, size)
            return np.memmap(file, dtype, "r+", shape=shape)
    return np.zeros(shape, dtype)


def _temporary() -> IO[bytes]:
    """Open a temporary file on disk: in ``TMPDIR`` if set, otherwise preferably in ``/var/tmp``."""
    lasting = Path("/var/tmp")  # Many systems keep /tmp in memory.
    folder = lasting if "TMPDIR" not in os.environ and lasting.is_dir() else None
    return TemporaryFile(dir=folder)


def _reserve(file: IO[bytes], size: int) -> None:
    """Preallocate ``size`` bytes of disk space for a file.

    Raises:
        OSError: the disk is too full, or the system does not support preallocation.
    """
    if not hasattr(os, "posix_fallocate"):
        raise OSError(ENOSYS, "no posix_fallocate")
    os.posix_fallocate(file.fileno(), 0, size)


class GrowingArray:
    """Array that grows row by row.  A large array is kept in a temporary file."""

    def __init__(self, columns: int) -> None:
        self._columns = columns
        self._held: IO[bytes] = BytesIO()
        self._room = _LARGE

    def add(self, rows: NDArray[np.float64]) -> None:
        """Append ``rows``, an array of shape (rows, columns)."""
        needed = self._held.tell() + rows.nbytes
        if needed > self._room:
            self._room = needed + _LARGE
            self._make_room()
        self._held.write(np.ascontiguousarray(rows).data)

    def _make_room(self) -> None:
        """Reserve room for more rows: in a temporary file, or in memory if the disk is full."""
        in_memory = isinstance(self._held, BytesIO)
        try:
            file = _temporary() if in_memory else self._held
            _reserve(file, self._room)
        except OSError:
            if in_memory:
                return
            file = BytesIO()
        if file is not self._held:
            self._held.truncate()
            self._held.seek(0)
            copyfileobj(self._held, file)
            self._held = file

    def joined(self) -> NDArray[np.float64]:
        """Return all rows as one array.  Afterwards no more rows can be added."""
        if isinstance(self._held, BytesIO):
            return np.frombuffer(self._held.getbuffer()).reshape(-1, self._columns)
        self._held.truncate()
        return np.memmap(self._held, np.float64, "r+").reshape(-1, self._columns)


def row_slices(rows: int, columns: int) -> Iterator[slice[int, int, None]]:
    """Yield row slices that split an array into chunks of about ``_PIECE`` values."""
    step = max(1, _PIECE // max(columns, 1))
    return (slice(start, min(start + step, rows)) for start in range(0, rows, step))


def side_by_side(columns: Sequence[AnyArray]) -> AnyArray:
    """Stack columns into an array of shape (rows, columns).

    If the columns are evenly spaced views of one array, as in most tables, nothing is copied.
    """
    first = columns[0]
    addresses = [column.ctypes.data for column in columns]
    step = addresses[1] - addresses[0] if len(addresses) > 1 else first.itemsize
    shape = len(first), len(columns)
    if first.base is not None and all(
        column.base is first.base
        and (column.dtype, column.strides) == (first.dtype, first.strides)
        and address == addresses[0] + number * step
        for number, (address, column) in enumerate(zip(addresses, columns, strict=True))
    ):
        return np.lib.stride_tricks.as_strided(first, shape, (*first.strides, step))
    found: AnyArray = zeros(shape, np.result_type(*columns))
    for here in row_slices(*shape):
        np.stack([column[here] for column in columns], axis=1, out=found[here])
    return found


def rows_in_order(array: AnyArray, rows: NDArray[np.int64]) -> AnyArray:
    """Return ``array[rows]``, backed by a temporary file if the result is large."""
    found = zeros((len(rows), *array.shape[1:]), array.dtype)
    for here in row_slices(len(rows), prod(array.shape[1:])):
        found[here] = array[rows[here]]
    return found

"""Hashes of inputs, by which the cache knows what a model has answered."""

import json
import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from poqi_ensembles.models.data_sets.collation import (
    Arguments,
    digest_of,
)
from poqi_ensembles.models.model import Inputs
from poqi_ensembles.models.tabular.rows import (
    SparseRows,
    TableRow,
    TableRows,
    hashes_of,
    marshalled,
)
from poqi_runner.errors import DataError


def hash_of(cell: object) -> bytes:
    """Return a hash of an input, or of any value that JSON can hold."""
    return hashes_of([_bytes_of(cell)])[0]


def has_arrays(cell: object) -> bool:
    """Return whether an input is a record with arrays."""
    return isinstance(cell, dict) and any(isinstance(value, np.ndarray) for value in cell.values())


def digest_with(cell: object, further: Arguments) -> bytes:
    """Encode an input and its further arguments; JSON would take a tenth of a second a photo."""
    if isinstance(cell, dict):
        cell = {
            name: digest_of(value).hex() if isinstance(value, np.ndarray) else value
            for name, value in cell.items()
        }
    return digest_of(further) + _bytes_of(cell)


def contents_of(cells: Sequence[object] | Inputs) -> Iterator[bytes]:
    """Encode each input, so that only equal ones have equal bytes."""
    with suppress(ValueError):
        if isinstance(cells, SparseRows | TableRows):
            return cells.contents()
    return map(_bytes_of, cells)


def _bytes_of(cell: object) -> bytes:
    """Encode an input, so that only equal ones have equal bytes."""
    if isinstance(cell, str):
        return b"text " + cell.encode(errors="surrogatepass")
    if isinstance(cell, np.ndarray | np.generic) and not cell.dtype.hasobject:
        return f"{cell.dtype.str}{cell.shape}".encode() + cell.tobytes()
    if isinstance(cell, bytes):
        return b"file " + cell
    if isinstance(cell, Path):
        with suppress(OSError):
            return b"file " + cell.read_bytes()
        return b"unreadable " + os.fsencode(cell)
    if isinstance(cell, TableRow):
        with suppress(ValueError):  # JSON takes ten times as long to write numbers.
            return marshalled({**cell})
    try:
        return json.dumps(cell, default=_plain).encode()
    except (TypeError, ValueError) as error:
        raise DataError(
            f"an input must be a text, an image, numbers, or a record of such: {error}"
        ) from None


def _plain(cell: object) -> object:
    if isinstance(cell, np.ndarray | np.generic):
        return cell.tolist()
    if hasattr(cell, "isoformat"):
        return cell.isoformat()
    if type(cell).__module__.partition(".")[0] in ("pandas", "decimal", "datetime"):
        return str(cell)  # Such as an interval, or a duration
    raise TypeError(f"{type(cell).__name__} is none of them")

"""Restricted unpickling: which Python objects are safe to load without running code.

A pickle names the functions that rebuild its objects, so loading one can run arbitrary code.  Only
the names on a short allowlist are accepted here, and each is replaced by a harmless stand-in.
"""

import pickle
import re
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from typing import IO, cast

import numpy as np

from poqi_runner.data_errors import ForeignObjectError
from poqi_runner.large_arrays import AnyArray


def header_of(stream: IO[bytes]) -> tuple[tuple[int, ...], bool, np.dtype[np.float64]]:
    """Read the header of a ``.npy`` file.

    Returns:
        ``(shape, fortran_order, dtype)`` of the array.

    Raises:
        ValueError: the file is not a ``.npy`` file.
    """
    version = np.lib.format.read_magic(stream)
    header = np.lib.format.read_array_header_1_0
    if version != (1, 0):
        header = np.lib.format.read_array_header_2_0
    return header(stream)


def objects_in(stream: IO[bytes], name: str) -> dict[str, AnyArray] | None:
    """Read the pickled objects in a ``.npy`` file into a dict of arrays, keyed by name.

    Return None if the file contains a plain array, which needs no pickle.  NumPy uses pickle for
    pandas text columns, dicts, records with text, and ragged arrays.

    A single array is returned under ``name``.  Dict entries and record fields keep their own names.

    Raises:
        ForeignObjectError: an object is not an array, a string or a number.
        ValueError: the objects do not form an array.
    """
    _, _, dtype = header_of(stream)
    if not dtype.hasobject:
        return None
    content = Unpickler(stream).load()
    if not isinstance(content, NumpyArray):
        raise ValueError("not an array")
    cells = content.cells
    if dtype.names is not None:
        columns = zip(*cast("Sequence[Sequence[object]]", cells), strict=True)
        return dict(zip(dtype.names, map(array_of, columns), strict=True))
    if len(cells) == 1 and isinstance(cells[0], dict):
        return {str(key): array_of(value) for key, value in cells[0].items()}
    return {name: array_of(content)}


def array_of(content: object) -> AnyArray:
    """Convert an unpickled object to an array.

    The object can be an array, a number, a string, or a list of these.  Arrays in a list are
    stacked if they are equally long, and concatenated otherwise.

    Raises:
        ValueError: the objects do not form an array.
    """
    if isinstance(content, UnpickledArray):
        return content.array
    if not isinstance(content, list | tuple):
        return _plain(np.array(content))
    if content and all(isinstance(one, UnpickledArray) for one in content):
        arrays = [array_of(one) for one in content]
        several = len({len(one) if one.ndim else 1 for one in arrays}) > 1
        return np.concatenate(arrays) if several else np.stack(arrays)
    kinds = {*map(type, content)}
    if str in kinds and kinds <= {str, float, int, bool, type(None)}:
        # pandas stores NaN or None for a missing text.
        return np.array(["" if one is None or one != one else str(one) for one in content])
    return _plain(np.array(content, dtype=np.float64 if type(None) in kinds else None))


def _plain(array: AnyArray) -> AnyArray:
    if array.dtype.kind not in "biufU":
        raise ValueError("other objects than text and numbers")
    return array


class UnpickledArray:
    """Base class of the stand-ins for pickled arrays and tensors."""

    @property
    def array(self) -> AnyArray:
        """The content as a NumPy array."""
        raise NotImplementedError


class NumpyArray(UnpickledArray):
    """Stand-in for a pickled NumPy array, whose content is raw bytes or a list of objects."""

    shape: tuple[int, ...] = ()
    cells: Sequence[object] = ()
    _numbers: AnyArray | None = None

    def __init__(self, *_: object) -> None:
        """Ignore the arguments; ``pickle`` passes the content to ``__setstate__`` later."""

    def __setstate__(self, state: tuple[object, ...]) -> None:
        _, shape, kind, is_fortran, data = state
        self.shape = cast("tuple[int, ...]", shape)
        if isinstance(data, list):
            self.cells = data
            return
        flat = np.frombuffer(cast("bytes", data), cast("_ArrayType", kind).code)
        self._numbers = flat.reshape(self.shape, order="F" if is_fortran else "C")

    @property
    def array(self) -> AnyArray:
        """The content as a NumPy array."""
        if self._numbers is not None:
            return self._numbers
        found = array_of(self.cells)
        return found.reshape(self.shape) if found.size == len(self.cells) else found


class _ArrayType:
    """Stand-in for a pickled ``numpy.dtype``."""

    def __init__(self, name: str, *_: object) -> None:
        """Store the type code, such as ``U3`` for strings of three characters."""
        self._name, self._order = name, "|"

    def __setstate__(self, state: tuple[object, ...]) -> None:
        self._order = str(state[1])

    @property
    def code(self) -> str:
        """The dtype string, including the byte order, such as ``<U3``."""
        found = f"{self._order}{self._name}"
        if not re.fullmatch(r"[<>|=][Uifbu]\d+", found):
            raise ForeignObjectError(f"numpy.dtype({self._name!r})")
        return found


def _scalar(kind: _ArrayType, data: bytes) -> object:
    return np.frombuffer(data, kind.code)[0].item()


def _encode(text: str, encoding: str) -> bytes:
    """Convert text in a pickle back to the bytes that it stands for.

    The oldest pickle protocols can store bytes only as text.
    """
    return text.encode("latin1") if encoding == "latin1" else b""


_KNOWN: Mapping[str, object] = {
    "numpy._reconstruct": NumpyArray,
    "numpy.ndarray": NumpyArray,
    "numpy.recarray": NumpyArray,
    "numpy.record": NumpyArray,
    "numpy.dtype": _ArrayType,
    "numpy.scalar": _scalar,
    "_codecs.encode": _encode,
    "collections.OrderedDict": OrderedDict,
}
"""Allowlist: name in a pickle -> harmless stand-in.  Keys omit the submodule, because NumPy has
moved some functions between modules."""


class Unpickler(pickle.Unpickler):
    """Restricted unpickler that creates only arrays, strings and numbers."""

    known: Mapping[str, object] = _KNOWN

    def load(self) -> object:
        """Read the next object.

        Raises:
            pickle.UnpicklingError: the pickle is damaged, or contains objects other than arrays,
                text and numbers.
        """
        try:
            return super().load()
        except MemoryError:  # In a damaged file an object can claim any length.
            raise pickle.UnpicklingError("an object longer than the file") from None

    def find_class(self, module: str, name: str) -> object:
        """Return the harmless stand-in for a function or class that the pickle names.

        Raises:
            ForeignObjectError: the function or class is not allowed.
        """
        found = self.known.get(f"{module.partition('.')[0]}.{name}")
        if found is None:
            raise ForeignObjectError(f"{module}.{name}")
        return found

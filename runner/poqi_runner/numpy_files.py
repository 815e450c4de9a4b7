"""Read the arrays in ``.npy`` and ``.npz`` files.

A pickle names the functions that rebuild its objects, so loading one can run arbitrary code.  Only
the names on a short allowlist are accepted here, and each is replaced by a harmless stand-in.
"""

import json
import pickle
import re
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from struct import unpack
from typing import IO, Literal, cast
from zipfile import ZIP_STORED, ZipFile, ZipInfo

import numpy as np
from numpy.lib.format import MAGIC_PREFIX

from poqi_runner.arrays import AnyArray, check_size, zeros
from poqi_runner.errors import ForeignObjectError, HugeObjectError, NoArrayError, naming_errors
from poqi_runner.provenance import check_format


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
        return arrays_of(cells[0])
    return arrays_of({name: content})


def arrays_of(entries: Mapping[object, object]) -> dict[str, AnyArray]:
    """Convert the entries of an unpickled dict to arrays, and skip those that are None.

    Raises:
        NoArrayError: an entry does not form an array; the message names it.
    """
    arrays = {}
    for name, entry in entries.items():
        try:
            if entry is not None:
                arrays[str(name)] = array_of(entry)
        except NoArrayError as error:
            raise NoArrayError(f"the entry {name!r} is no array, since {error}") from None
    return arrays


def array_of(content: object) -> AnyArray:
    """Convert an unpickled object to an array.

    The object can be an array, a number, a string, or a list of these.  Arrays in a list are
    stacked if they are equally long, and concatenated otherwise.

    Raises:
        NoArrayError: the objects do not form an array.
    """
    if isinstance(content, UnpickledArray):
        return content.array
    if not isinstance(content, list | tuple):
        return _plain(content)
    if content and all(isinstance(one, UnpickledArray) for one in content):
        arrays = [array_of(one) for one in content]
        several = len({len(one) if one.ndim else 1 for one in arrays}) > 1
        try:
            return np.concatenate(arrays) if several else np.stack(arrays)
        except ValueError:
            raise NoArrayError("its items differ in shape") from None
    kinds = {*map(type, content)}
    if str in kinds and kinds <= {str, float, int, bool, type(None)}:
        # pandas stores NaN or None for a missing text.
        return np.array(["" if one is None or one != one else str(one) for one in content])
    return _plain(content, np.float64 if type(None) in kinds else None)


def _plain(content: object, dtype: type[np.float64] | None = None) -> AnyArray:
    try:
        array: AnyArray = np.array(content, dtype)
    except TypeError, ValueError:
        raise NoArrayError("its items differ in shape or type") from None
    if array.dtype.kind not in "biufU":
        raise NoArrayError("it has other objects than texts and numbers")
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


STAND_INS: Mapping[str, object] = {
    **{
        f"numpy.{core}.multiarray.{name}": stand_in
        for core in ("core", "_core")  # NumPy 2 has renamed the module.
        for name, stand_in in (("_reconstruct", NumpyArray), ("scalar", _scalar))
    },
    **dict.fromkeys(("numpy.ndarray", "numpy.record"), NumpyArray),
    **dict.fromkeys(("numpy.recarray", "numpy.rec.recarray"), NumpyArray),
    "numpy.dtype": _ArrayType,
}
"""Name of a class or function of NumPy in a pickle -> harmless stand-in."""

_KNOWN = {**STAND_INS, "_codecs.encode": _encode, "collections.OrderedDict": OrderedDict}


class Unpickler(pickle.Unpickler):
    """Restricted unpickler that creates only arrays, strings and numbers."""

    def load(self) -> object:
        """Read the next object.

        Raises:
            pickle.UnpicklingError: the pickle is damaged, or contains objects other than arrays,
                text and numbers.
        """
        try:
            return super().load()
        except MemoryError:
            raise HugeObjectError from None

    def find_class(self, module: str, name: str) -> object:
        """Return the harmless stand-in for a function or class that the pickle names.

        Raises:
            ForeignObjectError: the function or class is not allowed.
        """
        found = _KNOWN.get(f"{module}.{name}")
        if found is None:
            raise ForeignObjectError(f"{module}.{name}")
        return found


def read_arrays(path: Path, *, mapped: bool = False) -> dict[str, AnyArray]:
    """Read a ``.npy`` or ``.npz`` file, and return its arrays by name.

    A ``.npy`` file is always memory-mapped.  An ``.npz`` file is read completely by default, so
    that damage is detected.  With ``mapped``, its uncompressed arrays are memory-mapped instead.

    Raises:
        DataError: the file is missing or damaged, contains objects other than text and numbers, or
            was written by a newer PoQI.
    """
    with naming_errors(path, "NumPy file", "save plain numbers with numpy.save"):
        with path.open("rb") as stream:
            alone = stream.read(len(MAGIC_PREFIX)) == MAGIC_PREFIX
            stream.seek(0)
            objects = objects_in(stream, path.stem) if alone else None
        if alone:
            return {path.stem: np.load(path, mmap_mode="r")} if objects is None else {**objects}
        found: dict[str, AnyArray] = {}
        with ZipFile(path) as archive:
            for member in archive.infolist():
                name = member.filename.removesuffix(".npy")
                with archive.open(member) as stream:
                    objects = objects_in(stream, name)
                if objects is not None:
                    found |= objects
                elif mapped and member.compress_type == ZIP_STORED:
                    found[name] = _mapped(path, member)
                else:
                    with archive.open(member) as stream:
                        found[name] = _in_pieces(path, stream)
    note: object = None
    with suppress(ValueError):  # Other programs can write anything into an array called note.
        note = json.loads(str(found.get("note")))
    check_format(note, path)
    return found


def _begin_of_member(stream: IO[bytes], member: ZipInfo) -> int:
    """Return the byte offset of an uncompressed member's data in a zip file."""
    # The local file header stores the lengths of the name and the extra field at offset 26.
    stream.seek(member.header_offset + 26)
    return member.header_offset + 30 + sum(unpack("<HH", stream.read(4)))


def _mapped(path: Path, member: ZipInfo) -> AnyArray:
    """Memory-map an uncompressed array in an ``.npz`` file."""
    with path.open("rb") as stream:
        stream.seek(_begin_of_member(stream, member))
        shape, is_fortran, dtype = header_of(stream)
        order: Literal["F", "C"] = "F" if is_fortran else "C"
        if 0 in shape:
            return np.empty(shape, dtype)
        return np.memmap(stream, dtype, "r", stream.tell(), shape, order)


def _in_pieces(path: Path, stream: IO[bytes]) -> AnyArray:
    """Read the array in an opened ``.npy`` file, at most 1 MiB at a time."""
    shape, is_fortran, dtype = header_of(stream)
    check_size(path, shape)
    found = zeros(shape[::-1] if is_fortran else shape, dtype)
    left = found.reshape(-1).view(np.uint8).data
    while len(left):
        piece = stream.read(min(len(left), 1 << 20))
        if not piece:
            raise EOFError
        left[: len(piece)] = piece
        left = left[len(piece) :]
    stream.read(1)  # ZipFile verifies the checksum only at the end of the stream.
    return found.T if is_fortran else found

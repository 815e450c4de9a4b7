"""Read PyTorch and safetensors files, with tensors of any dtype.

Files are memory-mapped, so only the numbers that are used are read.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TypeAlias, cast
from zipfile import ZIP_STORED, ZipFile, is_zipfile

import numpy as np
from numpy.typing import NDArray

from poqi_runner.arrays import AnyArray, row_slices, zeros
from poqi_runner.errors import DataError, naming_errors
from poqi_runner.numpy_files import UnpickledArray, Unpickler, arrays_of, begin_of_member

Bytes: TypeAlias = NDArray[np.uint8]


def read_safetensors(path: Path) -> dict[str, AnyArray]:
    """Read a safetensors file, and return its tensors by name.

    Raises:
        DataError: the file is missing or damaged.
    """
    with naming_errors(path, "safetensors file"):
        data: Bytes = np.memmap(path, mode="r")
        begin = 8 + int(data[:8].view("<u8")[0])
        header = json.loads(data[8:begin].tobytes())
        header.pop("__metadata__", None)
        parts = sorted(one["data_offsets"] for one in header.values())
        if [0, *(end for _, end in parts)] != [*(start for start, _ in parts), len(data) - begin]:
            raise ValueError("not one array after the other")
        return {
            name: _numbers(data[begin:][slice(*one["data_offsets"])], one["dtype"]).reshape(
                one["shape"]
            )
            for name, one in header.items()
        }


# --- dtypes ---


def _numbers(data: Bytes, kind: str) -> AnyArray:
    """Interpret bytes as an array of the safetensors dtype ``kind``, such as ``F32``."""
    if kind in _CODES:
        return cast("AnyArray", data.view(_CODES[kind]))
    if kind == "BF16":
        return _from_halves(data.view("<u2"))
    if kind in _OF_ONE_BYTE:
        return cast("AnyArray", _OF_ONE_BYTE[kind]()[data])
    raise ValueError(f"numbers of the type {kind}")


_CODES = {
    "BOOL": "?",
    **{f"{kind}{8 * size}": f"<{kind.lower()}{size}" for kind in "IU" for size in (1, 2, 4, 8)},
    **{f"F{8 * size}": f"<f{size}" for size in (2, 4, 8)},
}
"""Safetensors dtype -> NumPy dtype, such as ``F32`` -> ``<f4``, for the types that NumPy
supports."""


def _from_halves(upper: NDArray[np.uint16]) -> AnyArray:
    """Convert bfloat16 numbers to float32.

    ``upper`` contains the 16 bits of each number.  A bfloat16 is the upper half of a float32.
    """
    found = zeros((len(upper), 2), "<u2")
    for here in row_slices(len(upper), 1):
        found[here, 1] = upper[here]
    return cast("AnyArray", found.view("<f4").reshape(-1))


def _e4m3() -> NDArray[np.float32]:
    """Return the lookup table for float8_e4m3fn: the value of each of the 256 bytes."""
    byte = np.arange(256)
    exponent, fraction = byte >> 3 & 15, (byte & 7) / 8
    size = np.where(exponent > 0, 1 + fraction, 2 * fraction) * 2.0 ** (exponent - 7)
    size[byte & 127 == 127] = np.nan
    return np.where(byte < 128, size, -size).astype(np.float32)


def _e5m2() -> NDArray[np.float32]:
    """Return the lookup table for float8_e5m2: the value of each of the 256 bytes."""
    return (np.arange(256, dtype="<u2") << 8).view("<f2").astype(np.float32)


_OF_ONE_BYTE: Mapping[str, Callable[[], NDArray[np.float32]]] = {"F8_E4M3": _e4m3, "F8_E5M2": _e5m2}
"""8-bit float dtype -> function that returns its lookup table of 256 values."""


# --- PyTorch ---


@dataclass(eq=False)
class _Storage:
    """Data buffer in a PyTorch file; several tensors can share it.

    Attributes:
        kind: the dtype by its safetensors name, such as ``F32``.
        data: the raw bytes; None until all tensors have been unpickled.
    """

    kind: str
    data: Bytes | None = None


class _Tensor(UnpickledArray):
    """Tensor in a PyTorch file: a view into a :class:`_Storage`."""

    def __init__(
        self,
        storage: _Storage,
        offset: int,
        shape: tuple[int, ...],
        strides: tuple[int, ...],
        *rest: object,
    ) -> None:
        """Record where the tensor lies in ``storage``.

        ``offset`` and ``strides`` count elements, not bytes.
        """
        self._storage, self._offset, self._shape, self._strides = storage, offset, shape, strides
        # For an untyped storage, PyTorch passes the dtype as an extra argument.
        self._kind = next((one for one in rest if isinstance(one, str)), storage.kind)

    @property
    def array(self) -> AnyArray:
        """The tensor as a NumPy array."""
        assert self._storage.data is not None
        flat = _numbers(self._storage.data, self._kind)
        # Unlike as_strided, ndarray rejects a tensor that extends beyond its buffer.
        return np.ndarray(
            tuple(self._shape),
            flat.dtype,
            flat.data,
            self._offset * flat.itemsize,
            tuple(step * flat.itemsize for step in self._strides),
        )


_TYPES_OF_STORAGE_CLASSES = {
    "Float": "F32",
    "Double": "F64",
    "Half": "F16",
    "BFloat16": "BF16",
    "Long": "I64",
    "Int": "I32",
    "Short": "I16",
    "Char": "I8",
    "Byte": "U8",
    "Bool": "BOOL",
    "Untyped": "U8",
}
"""PyTorch storage class -> safetensors dtype.  The key ``Float`` stands for ``FloatStorage``."""

_TYPES_WITHOUT_STORAGE_CLASS = {
    "uint16": "U16",
    "uint32": "U32",
    "uint64": "U64",
    "float8_e4m3fn": "F8_E4M3",
    "float8_e5m2": "F8_E5M2",
}
"""PyTorch dtype -> safetensors dtype, for dtypes without a storage class.  PyTorch saves these as
raw bytes, and records the dtype with the tensor."""


class _TensorUnpickler(Unpickler):
    """Restricted unpickler that also accepts tensors.

    Attributes:
        storages: the data buffers of the tensors, by their keys in the file.
    """

    known: Mapping[str, object] = {
        **Unpickler.known,
        "torch._rebuild_tensor_v2": _Tensor,
        "torch._rebuild_tensor_v3": _Tensor,
        "torch._rebuild_parameter": lambda tensor, *_: tensor,
        "torch.Size": tuple,
        **{f"torch.{name}Storage": kind for name, kind in _TYPES_OF_STORAGE_CLASSES.items()},
        **{f"torch.{name}": kind for name, kind in _TYPES_WITHOUT_STORAGE_CLASS.items()},
    }

    def __init__(self, stream: IO[bytes]) -> None:
        super().__init__(stream)
        self.storages: dict[str, _Storage] = {}

    def persistent_load(self, reference: tuple[str, str, str, str, int]) -> _Storage:
        """Return the :class:`_Storage` of a tensor, whose data is loaded later."""
        _, kind, key, *_ = reference
        return self.storages.setdefault(str(key), _Storage(kind))


def read_torch(path: Path) -> dict[str, AnyArray]:
    """Read what ``torch.save`` has written: a tensor, or a dict of tensors.

    Returns:
        The tensors by name.  A bare tensor is named after the file.

    Raises:
        DataError: the file is missing or damaged, or contains objects other than tensors.
    """
    hint = "save a tensor, or a dict of tensors, with torch.save"
    with naming_errors(path, "file of tensors", hint):
        content = (_in_archive if is_zipfile(path) else _in_old_file)(path)
        if isinstance(content, list | tuple):
            shapes = [one.shape for one in arrays_of(dict(enumerate(content))).values()]
            if len({shape[1:] for shape in shapes}) == 1 < len({*shapes}):
                # Only the lengths differ, so the list holds batches and not networks.
                return arrays_of({path.stem: content})
            raise DataError(
                f"{path} contains a list; save torch.cat(list) if its items are batches, or a "
                "dict if they are models"
            )
        found = content if isinstance(content, Mapping) else {path.stem: content}
        return arrays_of({name: one for name, one in found.items() if not isinstance(one, Mapping)})


def _in_archive(path: Path) -> object:
    """Read the format of PyTorch 1.6 and newer: a zip archive with one member per storage."""
    data: Bytes = np.memmap(path, mode="r")
    with ZipFile(path) as archive, path.open("rb") as stream:
        members = {member.filename.partition("/")[2]: member for member in archive.infolist()}
        if "byteorder" in members and archive.read(members["byteorder"]) != b"little":
            raise ValueError("numbers with the greatest byte first")
        with archive.open(members["data.pkl"]) as pickled:
            unpickler = _TensorUnpickler(pickled)
            content = unpickler.load()
        for key, storage in unpickler.storages.items():
            member = members[f"data/{key}"]
            if member.compress_type == ZIP_STORED:
                begin = begin_of_member(stream, member)
                storage.data = data[begin : begin + member.file_size]
            else:
                storage.data = np.frombuffer(archive.read(member), np.uint8)
    return content


def _in_old_file(path: Path) -> object:
    """Read the legacy format of PyTorch 1.5 and older, with all tensor data at the end."""
    data: Bytes = np.memmap(path, mode="r")
    with path.open("rb") as stream:
        for _ in range(3):  # Skip the magic number, the version and the type sizes.
            Unpickler(stream).load()
        unpickler = _TensorUnpickler(stream)
        content = unpickler.load()
        keys = cast("Sequence[str]", Unpickler(stream).load())
        position = stream.tell()
    for key in keys:
        storage = unpickler.storages[key]
        count = int(data[position : position + 8].view("<i8")[0])
        begin, position = position + 8, position + 8 + count * _size(storage.kind)
        storage.data = data[begin:position]
    return content


def _size(kind: str) -> int:
    """Return the item size in bytes of a safetensors dtype: 4 for ``F32``."""
    bits = re.search("[0-9]+", kind)
    return int(bits[0]) // 8 if bits else 1


READERS = {
    ".pt": read_torch,
    ".pth": read_torch,
    ".safetensors": read_safetensors,
}
"""File suffix -> function that reads such a file."""

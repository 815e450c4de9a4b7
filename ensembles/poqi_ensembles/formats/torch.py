"""Read files of tensors, with PyTorch and with safetensors.  No code in a file is run."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from pickle import UnpicklingError
from pickletools import genops
from typing import TYPE_CHECKING, cast
from zipfile import ZIP_STORED, ZipFile, is_zipfile

import numpy as np

from poqi_common.words import listed
from poqi_ensembles.errors import needs
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, ForeignObjectError, NoArrayError, naming_errors
from poqi_runner.numpy_files import STAND_INS, UnpickledArray, arrays_of

if TYPE_CHECKING:
    import torch

_MAGIC = 0x1950A86A20F9469CFC6C

_OLD_FORMAT = _MAGIC.to_bytes(10, "little"), str(_MAGIC).encode()
"""How pickles spell the number at the head of a file of ``torch.save`` that is no archive."""


def read_safetensors(path: Path) -> dict[str, AnyArray]:
    """Read a safetensors file, and return its tensors by name, in the order of the file.

    Raises:
        DataError: the file is missing or damaged, or a package is not installed.
    """
    with needs("safetensors and ml-dtypes", path, "safetensors"):
        from ml_dtypes import bfloat16  # The import teaches NumPy this type.
        from safetensors import safe_open
    with naming_errors(path, "safetensors file"):
        path.open("rb").close()  # The library calls every file that it cannot open missing.
        with safe_open(path, "numpy") as file:
            types = {name: file.get_slice(name).get_dtype() for name in file.offset_keys()}
            if not any(kind.startswith("F8") for kind in types.values()):
                arrays = {name: file.get_tensor(name) for name in types}
                return {
                    name: one.astype(np.float32) if one.dtype == bfloat16 else one
                    for name, one in arrays.items()
                }
        with needs("torch, for its floats of 8 bits", path, "torch"):
            from safetensors.torch import load_file
        tensors = load_file(path)
        return arrays_of({name: _Tensor(tensors[name]) for name in types})


def read_torch(path: Path) -> dict[str, AnyArray]:
    """Read what ``torch.save`` has written: a tensor, or a dict of tensors.

    Returns:
        The tensors by name.  A bare tensor is named after the file.

    Raises:
        DataError: the file is missing or damaged, contains objects other than tensors, or torch is
            not installed.
    """
    with needs("torch", path, "torch"):
        import torch  # noqa: F401
    hint = "save a tensor, or a dict of tensors, with torch.save and its default pickle_protocol"
    with naming_errors(path, "file of tensors", hint):
        content = load_safely(path, STAND_INS, mapped=_can_be_mapped(path))
        if isinstance(content, list | tuple):
            items = [*map(_wrapped, content)]
            shapes = [one.shape for one in arrays_of(dict(enumerate(items))).values()]
            if len({shape[1:] for shape in shapes}) == 1 < len({*shapes}):
                # Only the lengths differ, so the list holds batches and not networks.
                return arrays_of({path.stem: items})
            raise DataError(
                f"{path} contains a list; save torch.cat(list) if its items are batches, or a "
                "dict if they are models"
            )
        found = content if isinstance(content, Mapping) else {path.stem: content}
        return arrays_of(
            {name: _wrapped(one) for name, one in found.items() if not isinstance(one, Mapping)}
        )


def load_safely(path: Path, stand_ins: Mapping[str, object], *, mapped: bool = False) -> object:
    """Return what torch reads with ``weights_only``; all tensors are on the CPU.

    ``stand_ins`` maps the full name of a class or function in the file to the harmless one that is
    called in its place.  With ``mapped``, only the numbers that are used are read.

    Raises:
        DataError: the file has the old format, or a pickle protocol that torch refuses.
        ForeignObjectError: the file names other classes or functions; the message lists them.
        UnpicklingError: torch refuses the file for another reason.
    """
    import torch

    others: list[str] = []
    with _allowing(stand_ins):
        try:
            return torch.load(path, map_location="cpu", weights_only=True, mmap=mapped)
        except MemoryError, FileNotFoundError, IsADirectoryError, PermissionError:
            raise
        except Exception as error:  # Its message would advise to run the code.
            if isinstance(error, RuntimeError) and "allocate memory" in str(error):
                raise MemoryError from error
            if "Unsupported operand" in str(error) and (protocol := _other_protocol(path)):
                raise DataError(
                    f"{path} was saved with {protocol}, which torch cannot load safely; if you "
                    "trust the file, load it with weights_only=False, and save it again without "
                    "that argument"
                ) from None
            with suppress(Exception):
                others = sorted(torch.serialization.get_unsafe_globals_in_checkpoint(path))
    with path.open("rb") as file:
        head = file.read(40)
        if any(magic in head for magic in _OLD_FORMAT):
            raise DataError(
                f"{path} has the format of torch before 1.6, which torch cannot load safely; if "
                "you trust the file, load it with weights_only=False, and save it again"
            )
    raise ForeignObjectError(listed(others)) if others else UnpicklingError


def _other_protocol(path: Path) -> str | None:
    """Name the protocol of an archive's pickle, if that is whole and not of torch's default."""
    with suppress(Exception), ZipFile(path) as archive:
        (name,) = (name for name in archive.namelist() if name.endswith("/data.pkl"))
        (first, protocol, _), *_ = genops(archive.read(name))  # This only parses.
        if first.name != "PROTO":
            return "pickle_protocol=0 or 1"
        return None if protocol == 2 else f"pickle_protocol={protocol}"
    return None


@contextmanager
def _allowing(stand_ins: Mapping[str, object]) -> Iterator[None]:
    """Let torch call the stand-ins, also where the user's program has allowed the originals."""
    from torch import serialization

    def name_of(one: type | tuple[object, str]) -> str:
        return one[1] if isinstance(one, tuple) else f"{one.__module__}.{one.__qualname__}"

    before = serialization.get_safe_globals()
    kept = [one for one in before if name_of(one) not in stand_ins]
    serialization.clear_safe_globals()
    try:
        with serialization.safe_globals([*kept, *((one, name) for name, one in stand_ins.items())]):
            yield
    finally:
        serialization.add_safe_globals(before)


def _can_be_mapped(path: Path) -> bool:
    """Return whether a file is an uncompressed archive; torch would map compressed bytes too."""
    if not is_zipfile(path):
        return False
    with ZipFile(path) as archive:
        return all(member.compress_type == ZIP_STORED for member in archive.infolist())


class _Tensor(UnpickledArray):
    """A tensor among the objects of a file."""

    def __init__(self, tensor: torch.Tensor) -> None:
        self._tensor = tensor

    @property
    def array(self) -> AnyArray:
        """The tensor as a NumPy array; floats of a type that NumPy lacks become float32."""
        import torch

        tensor = self._tensor.detach()
        if tensor.layout != torch.strided or tensor.is_quantized or tensor.is_complex():
            raise NoArrayError("it is a sparse, quantized or complex tensor")
        if tensor.is_floating_point() and tensor.dtype not in (torch.float16, torch.float64):
            tensor = tensor.float()
        return cast("AnyArray", tensor.numpy())


def _wrapped(content: object) -> object:
    """Wrap a tensor, or the tensors in lists, so that :func:`.arrays_of` knows them."""
    import torch

    if isinstance(content, list | tuple):
        return [*map(_wrapped, content)]
    return _Tensor(content) if isinstance(content, torch.Tensor) else content


READERS = {
    ".pt": read_torch,
    ".pth": read_torch,
    ".safetensors": read_safetensors,
}
"""File suffix -> function that reads such a file."""

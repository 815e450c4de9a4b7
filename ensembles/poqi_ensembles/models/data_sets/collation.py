"""What a torch loop passes to its model: the *arguments* of one input, or of a whole batch.

Arguments are the parts of an item or a batch before its label; usually there is only one.  Each is
an array, a tensor, a number or a text, or a list or dict of such.
"""

import hashlib
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from os import PathLike
from typing import NamedTuple, cast

import numpy as np

from poqi_ensembles.formats.frames import without_tensors
from poqi_ensembles.models.images.pictures import with_pixels
from poqi_runner.errors import DataError

type Arguments = tuple[object, ...]

_SINGLE_OR_LESS = ("torch.float32", "torch.float16", "torch.bfloat16")

_USUAL_KEYS = (
    ("input_ids", "attention_mask", "token_type_ids", "pixel_values"),
    ("pixel_values",),
    ("input_values", "attention_mask"),
    ("input_features", "attention_mask"),
    ("image",),
    ("img",),
)
"""Keys of the inputs in Hugging Face and torchvision; a group counts if its first key is there."""


def is_tensor(value: object) -> bool:
    """Return whether a value is a tensor, without importing torch."""
    return hasattr(type(value), "detach")


def is_array(value: object) -> bool:
    """Return whether a value is an array, a tensor or a list of numbers."""
    if isinstance(value, list):
        return bool(value) and (isinstance(value[0], int | float) or is_array(value[0]))
    return bool(getattr(value, "ndim", 0))


def _is_flat(values: Iterable[object]) -> bool:
    """Return whether all values are Python's numbers or texts, of which lists can be long."""
    return {*map(type, values)} <= {int, float, bool, str}


def mapped(change: Callable[[object], object], value: object) -> object:
    """Apply ``change``, which must keep numbers and texts, inside lists, tuples and dicts."""
    if isinstance(value, Mapping):
        return {key: mapped(change, part) for key, part in value.items()}
    if not isinstance(value, list | tuple):
        return change(value)
    parts = [*value] if _is_flat(value) else [mapped(change, part) for part in value]
    if isinstance(value, list):
        return parts
    return getattr(type(value), "_make", tuple)(parts)


def leaves_of(value: object) -> Iterator[object]:
    """Yield everything inside lists, tuples and dicts."""
    if isinstance(value, list | tuple) and _is_flat(value):
        yield from value
    elif isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from leaves_of(part)
    else:
        yield value


def plain(value: object) -> object:
    """Convert tensors and images to arrays of their own, also inside lists and records.

    Raises:
        DataError: an image has transparent parts.
    """
    return mapped(_plain_leaf, value)


def plain_with_singles(value: object) -> object:
    """Convert as :func:`plain` does, but let a number of single precision keep that."""

    def convert(leaf: object) -> object:
        converted = _plain_leaf(leaf)
        is_single = str(getattr(leaf, "dtype", "")) in (*_SINGLE_OR_LESS, "float32")
        return np.float32(converted) if is_single and isinstance(converted, float) else converted

    return mapped(convert, value)


def without_singles(value: object) -> object:
    """Convert the result of :func:`plain_with_singles` to that of :func:`plain`."""
    return mapped(lambda leaf: leaf.item() if isinstance(leaf, np.generic) else leaf, value)


def _plain_leaf(value: object) -> object:
    if is_tensor(value) or isinstance(value, np.ndarray | np.generic):
        # Tensors would come out as float64, which takes twice the memory.
        is_single = str(getattr(value, "dtype", "")) in _SINGLE_OR_LESS
        array = np.array(without_tensors(value), np.float32 if is_single else None)
        return array if array.ndim else array.item()
    try:
        return cast("list[object]", with_pixels([value]))[0]
    except ValueError as error:
        raise DataError(str(error)) from None


def copied(value: object) -> object:
    """Copy the arrays and tensors in a value, since a loader or a model can overwrite them."""

    def copy(leaf: object) -> object:
        if is_tensor(leaf):
            return getattr(leaf, "detach")().clone()  # noqa: B009
        return leaf.copy() if isinstance(leaf, np.ndarray) else leaf

    return mapped(copy, value)


def form_of(value: object) -> object:
    """Return a key that is equal for plain values which torch can put into one batch."""
    if isinstance(value, Mapping):
        return tuple((key, form_of(part)) for key, part in value.items())
    if isinstance(value, list | tuple):
        return len(value) if _is_flat(value) else tuple(map(form_of, value))
    return (value.shape, value.dtype.str) if isinstance(value, np.ndarray) else None


def collated(values: Sequence[object]) -> object:
    """Put plain values of one form into a batch, as torch's default collation does."""
    first = values[0]
    if isinstance(first, Mapping):
        records = cast("Sequence[Mapping[str, object]]", values)
        return {key: collated([record[key] for record in records]) for key in first}
    if isinstance(first, list | tuple):
        columns = [*map(collated, zip(*cast("Sequence[Sequence[object]]", values), strict=True))]
        return getattr(type(first), "_make", list)(columns)
    if isinstance(first, np.ndarray | np.generic | int | float):
        return sys.modules["torch"].from_numpy(np.array(values))
    return [*values]


def digest_of(value: object) -> bytes:
    """Return a hash of a plain value.

    Raises:
        DataError: it has something else than arrays, numbers and texts.
    """
    digest = hashlib.sha256(repr(form_of(value)).encode(errors="surrogatepass"))
    for leaf in leaves_of(without_singles(value)):
        if isinstance(leaf, np.ndarray) and not leaf.dtype.hasobject:
            digest.update(leaf.tobytes())
        elif isinstance(leaf, np.ndarray):
            digest.update(digest_of(leaf.tolist()))
        elif isinstance(leaf, str | bytes | int | float | PathLike | None):
            digest.update(f"{leaf!a},".encode())
        else:
            raise DataError(
                "an input must be a text, an image, numbers, or a record of such: "
                f"{type(leaf).__name__} is none of them"
            )
    return digest.digest()


def usual_keys(keys: Collection[str]) -> list[str]:
    """Return those of the keys under which Hugging Face or torchvision have a model's inputs."""
    group = next((group for group in _USUAL_KEYS if group[0] in keys), ())
    return [key for key in group if key in keys]


def input_keys(record: Mapping[str, object]) -> list[str]:
    """Return the usual keys of a record without its label, or else its one array; or none."""
    arrays = [key for key, value in record.items() if is_array(value)]
    return usual_keys(arrays) or (arrays if len(arrays) == 1 else [])


def only_input(arguments: Arguments) -> object:
    """Return the first argument, and of a dict with one key its value."""
    first = arguments[0]
    return next(iter(first.values())) if isinstance(first, Mapping) and len(first) == 1 else first


def with_arrays(record: Mapping[str, object], keys: Iterable[str]) -> dict[str, object]:
    """Keep those of the ``keys`` that a record has, with its lists of numbers as arrays."""
    kept = {key: record[key] for key in keys if key in record}
    for key, value in kept.items():
        with suppress(ValueError):  # Lists can differ in length.
            kept[key] = np.asarray(value) if is_array(value) else value
    return kept


def as_tensor_values(value: object) -> object:
    """Convert an image or a list of numbers to an array, with the type that torch would choose."""
    if isinstance(value, list) and is_array(value):
        with suppress(ValueError):  # Lists can differ in length.
            array = np.asarray(plain(value))
            return array.astype(np.float32) if array.dtype == np.float64 else array
    return value if isinstance(value, np.ndarray) else plain_with_singles(value)


@dataclass(frozen=True, eq=False)
class WholeBatch:
    """A batch of the user's own collation, which models get as it is.

    Only the model knows which axis has the inputs, and padding can change its answers.

    Attributes:
        arguments: as the loader has given them.
        start: the position of its first input among all inputs.
        size: the number of its inputs.
    """

    arguments: Arguments
    start: int
    size: int

    @cached_property
    def digest(self) -> bytes:
        """A hash of its content."""
        return digest_of(plain(self.arguments))

    def without_torch(self) -> object:
        """Return the batch for a model that takes an array, or a list of texts or records."""
        first = plain(self.arguments[0])
        if not isinstance(first, dict):
            return [*first] if isinstance(first, tuple) else first
        rows = zip(*first.values(), strict=True)
        return [dict(zip(first, row, strict=True)) for row in rows]


class BatchRow(NamedTuple):
    """One input of a :class:`WholeBatch`."""

    batch: WholeBatch
    row: int

    def __str__(self) -> str:
        return f"input {self.row} of a batch of {self.batch.size}"


class LoopInputs(NamedTuple):
    """The inputs of a data set, as its user's loop passes them.

    Attributes:
        arguments: those of each input; empty if the inputs are rows of whole batches.
        has_tensors: False if they are Pillow images, on which such a loop fails.
    """

    arguments: Sequence[Arguments]
    has_tensors: bool = True

"""Inputs and true labels from a ``Dataset`` or a ``DataLoader`` of torch.

It is read once, so that all models get the same inputs, even if it shuffles or augments them.
"""

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from typing import NamedTuple, Protocol, TypeGuard, cast

import numpy as np

from poqi_common.progress import StepProgress
from poqi_common.resources import affordable_mebibytes
from poqi_runner.errors import DataError
from poqi_runner.formats.frames import without_tensors
from poqi_runner.models.estimator import class_text
from poqi_runner.models.pictures import with_pixels

_COPIES = 2
"""How often the inputs are in memory while they are joined into one array."""


_SINGLE_OR_LESS = ("torch.float32", "torch.float16", "torch.bfloat16")


class _Loader(Iterable[object], Protocol):
    """What PoQI reads of a ``DataLoader``."""

    dataset: object
    sampler: object
    batch_sampler: object
    drop_last: bool


class DataSetContent(NamedTuple):
    """The content of a data set.

    Attributes:
        inputs: an array if all inputs are arrays of one shape and type; otherwise a list.
        truth: the true label of each input; empty if the data set has none.
    """

    inputs: Iterable[object]
    truth: list[str]
    warnings: list[str]


def is_data_set(given: object) -> bool:
    """Return whether an object is a data set or a loader of torch, without importing torch."""
    if _is_of_torch(given, "Dataset") or _is_loader(given):
        return True
    # Torch takes any object with these two methods for a data set.
    is_indexed = isinstance(given, Sized) and hasattr(given, "__getitem__")
    is_table = hasattr(given, "columns") or hasattr(given, "tocsr")
    return is_indexed and not is_table and not isinstance(given, Iterable)


def _is_loader(given: object) -> TypeGuard[_Loader]:
    return _is_of_torch(given, "DataLoader")


def _is_of_torch(given: object, name: str) -> bool:
    module = sys.modules.get("torch.utils.data")
    return module is not None and isinstance(given, getattr(module, name))


def read_data_set(given: object) -> DataSetContent:
    """Read items that are each an input, or a pair of an input and its true label.

    Raises:
        DataError: an item has more parts, or the inputs do not fit into memory.
    """
    inputs: list[object] = []
    labels: list[object] = []
    total = len(given) if isinstance(given, Sized) and not _is_loader(given) else 0
    size, most = 0, (affordable_mebibytes() << 20) // _COPIES
    with StepProgress(total or None, "inputs read") as progress:
        for item in _items_of(given):
            parts = item if isinstance(item, tuple) else (item,)
            if len(parts) not in (1, 2):
                raise DataError(
                    f"an item of the data set has {len(parts)} parts; it must be an input, or "
                    "(input, label)"
                )
            inputs.append(_plain(parts[0]))
            labels += map(_plain, parts[1:])
            size += getattr(inputs[-1], "nbytes", 0)
            if size * max(total / len(inputs), 1) > most:
                raise DataError(
                    f"the inputs of the data set need more than {most >> 20:,} MiB, which is too "
                    "much for the free memory; give a part, such as a torch.utils.data.Subset"
                )
            progress(len(inputs))
    warnings = [*_warnings_about_loader(given, len(inputs))]
    if labels and (len(labels) < len(inputs) or not all(map(_is_single, labels))):
        warnings.append("the data set has not one label for each input, so its labels are not used")
        labels = []
    return DataSetContent(_joined(inputs), [*map(_text_of_label, labels)], warnings)


def _items_of(given: object) -> Iterator[object]:
    """Yield the items in their order; those of a loader come out of its batches."""
    if _is_loader(given):
        for batch in given:
            yield from [_as_item(batch)] if given.batch_sampler is None else _items_in(batch)
    elif isinstance(given, Iterable):
        yield from map(_as_item, given)
    else:
        indexed = cast("Sequence[object]", given)
        yield from (_as_item(indexed[index]) for index in range(len(indexed)))


def _as_item(item: object) -> object:
    """Return a list such as ``[tensor, label]`` as a pair; a list of numbers is one input."""
    if isinstance(item, list) and item and not isinstance(item[0], int | float):
        return tuple(item) if len(item) == 2 or not isinstance(item[0], str) else item
    return item


def _items_in(batch: object) -> Iterable[object]:
    """Split a batch: of inputs alone, or ``(inputs, labels)``.

    Raises:
        DataError: its parts differ in length.
    """
    if not isinstance(batch, list | tuple) or isinstance(batch[0], str):
        return _rows_of(batch)
    parts = [*map(_rows_of, batch)]
    if len({*map(len, parts)}) > 1:
        raise DataError(
            "a batch of the DataLoader is not (inputs, labels) with a label for each input; give "
            "its dataset instead"
        )
    return zip(*parts, strict=True)


def _rows_of(batch: object) -> Sequence[object]:
    """Split an array, a list, or a dict of these along the first axis.

    Raises:
        DataError: the batch is none of them.
    """
    if isinstance(batch, Mapping):
        columns = zip(*map(_rows_of, batch.values()), strict=True)
        return [dict(zip(batch, row, strict=True)) for row in columns]
    rows = _plain(batch)
    if not isinstance(rows, list | tuple | np.ndarray):
        raise DataError(
            f"a batch of the DataLoader has a {type(batch).__name__} in place of inputs or labels; "
            "give its dataset instead"
        )
    return [*rows]


def _plain(value: object) -> object:
    """Convert tensors and images to arrays of their own, also inside a record.

    Raises:
        DataError: an image has transparent parts.
    """
    if isinstance(value, Mapping):
        return {name: _plain(part) for name, part in value.items()}
    if hasattr(type(value), "detach") or isinstance(value, np.ndarray | np.generic):
        # Tensors would come out as float64, which takes twice the memory.
        is_single = str(getattr(value, "dtype", "")) in _SINGLE_OR_LESS
        array = np.array(without_tensors(value), np.float32 if is_single else None)
        return array if array.ndim else array.item()
    try:
        return cast("list[object]", with_pixels([value]))[0]
    except ValueError as error:
        raise DataError(str(error)) from None


def _joined(inputs: list[object]) -> Iterable[object]:
    arrays = [one for one in inputs if isinstance(one, np.ndarray)]
    are_alike = len({(one.shape, one.dtype) for one in arrays}) == 1
    return np.stack(arrays) if are_alike and len(arrays) == len(inputs) else inputs


def _is_single(label: object) -> bool:
    if isinstance(label, np.ndarray):
        return label.size == 1
    return isinstance(label, str | int | float | None)


def _text_of_label(label: object) -> str:
    value = np.asarray(label, object).item()
    return "" if value is None or value != value else class_text(value)


def _warnings_about_loader(given: object, count: int) -> Iterator[str]:
    """Yield how the ``count`` inputs of a loader differ from those of its data set."""
    if not _is_loader(given):
        return
    if "Random" in type(given.sampler).__name__:
        yield (
            "the DataLoader shuffles, so the answers and the true labels are in the order of this "
            "one pass; for the order of the data set, give its dataset"
        )
    items = given.dataset
    if given.drop_last and isinstance(items, Sized) and count < len(items):
        yield (
            f"the DataLoader has drop_last=True, and gives only {count:,} of {len(items):,} "
            "inputs; for all, give its dataset"
        )

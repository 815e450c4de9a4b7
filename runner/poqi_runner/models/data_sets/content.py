"""Inputs and true labels from a ``Dataset`` or a ``DataLoader`` of torch.

It is read once, so that all models get the same inputs, even if it shuffles or augments them.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import suppress
from typing import NamedTuple, cast

import numpy as np

from poqi_common.progress import StepProgress
from poqi_common.resources import affordable_mebibytes
from poqi_runner.errors import DataError
from poqi_runner.models.data_sets.collation import (
    Arguments,
    BatchRow,
    WholeBatch,
    is_tensor,
    leaves_of,
)
from poqi_runner.models.data_sets.items import Item, item_of, number_of_arguments
from poqi_runner.models.data_sets.loaders import LoaderPass, OwnBatch, is_loader, is_of_torch
from poqi_runner.models.data_sets.own_batches import DictKeys, SplitBatch, split
from poqi_runner.models.images.pictures import is_picture

_COPIES = 2
"""How often the inputs are in memory while they are joined into one array."""


class DataSetContent(NamedTuple):
    """The content of a data set.

    Attributes:
        inputs: an array if all inputs are arrays of one shape and type; otherwise a list.
        further: the other arguments of each input, such as its mask; empty for whole batches.
        labels: what each input has in the place of a label; empty if none has anything there.
        pictures: the keys of the inputs that had Pillow images; None for the inputs themselves.
    """

    inputs: Sequence[object]
    further: Sequence[Arguments]
    labels: Sequence[object]
    pictures: frozenset[object] = frozenset()
    warnings: Sequence[str] = ()


def is_data_set(given: object) -> bool:
    """Return whether an object is a data set or a loader of torch, without importing torch."""
    if is_of_torch(given, "Dataset") or is_loader(given):
        return True
    # Torch takes any object with these two methods for a data set.
    is_indexed = isinstance(given, Sized) and hasattr(given, "__getitem__")
    is_table = hasattr(given, "columns") or hasattr(given, "tocsr")
    return is_indexed and not is_table and not isinstance(given, Iterable)


def is_item(value: object) -> bool:
    """Return whether an entry of a list is an item of a data set, such as ``(tensor, label)``."""
    if isinstance(value, tuple | list) and value and not isinstance(value[0], bytes):
        are_tensors = len(value) > 1 and all(map(is_tensor, value))
        if are_tensors and len({part.shape for part in value}) == 1:  # The rows of one input
            return False
        return is_picture(value[0]) or any(map(_is_tensor_with_axes, leaves_of(value[0])))
    return isinstance(value, Mapping) and any(map(is_tensor, value.values()))


def _is_tensor_with_axes(value: object) -> bool:
    return is_tensor(value) and bool(getattr(value, "ndim", 0))


def class_names_of(given: object) -> tuple[str, ...]:
    """Return the names that a data set has for the numbers of its classes; none if it has none."""
    while is_loader(given) or is_of_torch(given, "Subset"):
        given = getattr(given, "dataset")  # noqa: B009
    if getattr(given, "target_transform", None) is not None:  # It can renumber the classes.
        return ()
    names = getattr(given, "classes", None)
    features = getattr(given, "features", None)
    if names is None and isinstance(features, Mapping):  # As Hugging Face has them
        with suppress(ValueError):
            (names,) = (own.names for own in features.values() if hasattr(own, "int2str"))
    are_names = isinstance(names, list | tuple) and all(isinstance(name, str) for name in names)
    return (*cast("Sequence[str]", names),) if are_names else ()


def read_data_set(given: object, keys: DictKeys) -> DataSetContent:
    """Read items that are each an input, or begin with an input and its true label.

    Raises:
        DataError: items or batches have another form, or the inputs do not fit into memory.
    """
    if not is_loader(given):
        total = len(given) if isinstance(given, Sized) else 0
        return _content_of(_read(([item_of(item)] for item in _items_of(given)), total, keys))
    one_pass = LoaderPass(given)
    steps = _read(one_pass, 0, keys)
    content = _content_of(steps)
    is_sorted = any(step.is_sorted for step in steps if isinstance(step, SplitBatch))
    return content._replace(warnings=[*one_pass.warnings(len(content.inputs), is_sorted=is_sorted)])


def _items_of(given: object) -> Iterator[object]:
    if isinstance(given, Iterable):
        return iter(given)
    indexed = cast("Sequence[object]", given)
    return (indexed[index] for index in range(len(indexed)))


def _read(
    steps: Iterable[list[Item] | OwnBatch], total: int, keys: DictKeys
) -> list[list[Item] | SplitBatch]:
    """Keep all steps in memory; ``total`` is the number of inputs, or 0 if that is unknown.

    Raises:
        DataError: they do not fit.
    """
    kept: list[list[Item] | SplitBatch] = []
    count = size = 0
    most = (affordable_mebibytes() << 20) // _COPIES
    with StepProgress(total or None, "inputs read") as progress:
        for step in steps:
            read = split(step, keys) if isinstance(step, OwnBatch) else step
            inputs = read.size if isinstance(read, SplitBatch) else len(read)
            if not inputs:
                continue
            kept.append(read)
            count += inputs
            size += sum(getattr(leaf, "nbytes", 0) for leaf in leaves_of(read))
            if size * max(total / count, 1) > most:
                raise DataError(
                    f"the inputs of the data set need more than {most >> 20:,} MiB, which is too "
                    "much for the free memory; give a part, such as a torch.utils.data.Subset"
                )
            progress(count)
    return kept


def _content_of(steps: Sequence[list[Item] | SplitBatch]) -> DataSetContent:
    """Take single inputs if all steps have them, and otherwise whole batches.

    Raises:
        DataError: the steps have different forms.
    """
    parts = [step.items if isinstance(step, SplitBatch) else step for step in steps]
    if None not in parts:
        return _of_items([item for items in parts for item in items or ()])
    batches = [step for step in steps if isinstance(step, SplitBatch)]
    if len(batches) < len(steps) or len({len(batch.arguments) for batch in batches}) > 1:
        raise DataError(
            "the batches of the DataLoader differ in their form; let each be (inputs, labels)"
        )
    rows: list[object] = []
    for batch in batches:
        whole = WholeBatch(batch.arguments, len(rows), batch.size)
        rows += [BatchRow(whole, row) for row in range(batch.size)]
    return DataSetContent(rows, (), [label for batch in batches for label in batch.labels or ()])


def _of_items(items: Sequence[Item]) -> DataSetContent:
    if not items:
        return DataSetContent([], (), ())
    count = number_of_arguments(items)
    return DataSetContent(
        _joined([item.parts[0] for item in items]),
        [item.parts[1:count] for item in items],
        [label for item in items for label in item.parts[count : count + 1]],
        frozenset(key for item in items for key in item.pictures),
    )


def _joined(inputs: list[object]) -> Sequence[object]:
    arrays = [value for value in inputs if isinstance(value, np.ndarray)]
    are_alike = len({(array.shape, array.dtype) for array in arrays}) == 1
    if are_alike and len(arrays) == len(inputs):
        return cast("Sequence[object]", np.stack(arrays))
    return inputs

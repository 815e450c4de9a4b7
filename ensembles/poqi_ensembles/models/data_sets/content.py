"""Inputs and true labels from a ``Dataset`` or a ``DataLoader`` of torch.

It is read once, so that all models get the same inputs, even if it shuffles or augments them.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import suppress
from typing import NamedTuple, cast

import numpy as np

from poqi_common.progress import StepProgress
from poqi_common.resources import affordable_mebibytes
from poqi_ensembles.models.data_sets.collation import (
    Arguments,
    BatchRow,
    WholeBatch,
    is_tensor,
    leaves_of,
)
from poqi_ensembles.models.data_sets.items import Item, check_input, number_of_arguments
from poqi_ensembles.models.data_sets.label_choice import LabelColumns, may_be_label
from poqi_ensembles.models.data_sets.loaders import LoaderPass, OwnBatch, is_loader, is_of_torch
from poqi_ensembles.models.data_sets.own_batches import DictKeys, SplitBatch, split
from poqi_ensembles.models.data_sets.parts import (
    ItemPart,
    PartValues,
    as_positive,
    find_inner_keys,
    find_position,
    find_positions,
    find_record,
    name_parts,
    unpack_dicts,
)
from poqi_ensembles.models.images.pictures import is_picture
from poqi_runner.errors import DataError

_COPIES = 2
"""How often the inputs are in memory while they are joined into one array."""

_DIFFERENT_FORMS = (
    "the batches of the DataLoader differ in their form; let each be (inputs, labels)"
)


class DataSetContent(NamedTuple):
    """The content of a data set.

    Attributes:
        inputs: an array if all inputs are arrays of one shape and type; otherwise a list.
        further: the other arguments of each input, such as its mask; empty for whole batches.
        labels: the parts that stand where a label can stand, with a value for each input.
        parts: the name of each argument.
        spare: the other parts of each input, or of its whole batch.
        all_parts: the parts of an item by their positions; empty for the user's own batches.
        pictures: the keys of the inputs that had Pillow images; None for the inputs themselves.
    """

    inputs: Sequence[object]
    further: Sequence[Arguments]
    labels: LabelColumns
    parts: Sequence[ItemPart] = ()
    spare: Sequence[PartValues] = ()
    all_parts: Sequence[ItemPart] = ()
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
        single_items = ([keys.read(item)] for item in _items_of(given))
        return _join_steps(_read(single_items, total, keys), keys)
    one_pass = LoaderPass(given, is_named=keys.is_named)
    steps = _read(one_pass, 0, keys)
    content = _join_steps(steps, keys)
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
            held = (
                (read.arguments, read.spare, read.items) if isinstance(read, SplitBatch) else read
            )
            size += sum(getattr(leaf, "nbytes", 0) for leaf in leaves_of(held))
            if size * max(total / count, 1) > most:
                raise DataError(
                    f"the inputs of the data set need more than {most >> 20:,} MiB, which is too "
                    "much for the free memory; give a part, such as a torch.utils.data.Subset"
                )
            progress(count)
    return kept


def _join_steps(steps: Sequence[list[Item] | SplitBatch], keys: DictKeys) -> DataSetContent:
    """Take single inputs if all steps have them, and otherwise whole batches.

    Raises:
        DataError: the steps have different forms.
    """
    batches = [step for step in steps if isinstance(step, SplitBatch)]
    if len(batches) < len(steps) or not steps:
        return _split_items([item for step in steps for item in _as_items(step)], keys)
    if len({len(batch.arguments) for batch in batches}) > 1:
        raise DataError(_DIFFERENT_FORMS)
    # A batch that lacks a part counts as one with something else in its place.
    labels = {
        part: [label for batch in batches for label in batch.labels.get(part, [()] * batch.size)]
        for part in dict.fromkeys(part for batch in batches for part in batch.labels)
    }
    if all(batch.items is not None for batch in batches):
        items = [item for batch in batches for item in batch.items or ()]
        inputs = _joined([item.parts[0] for item in items])
        first = batches[0].arguments[0]
        part = batches[0].parts[0]
        part = part.select(next(iter(first))) if isinstance(first, Mapping) else part
        pictures = frozenset(key for item in items for key in item.pictures)
        spare = [values for batch in batches for values in batch.split_spare()]
        return DataSetContent(inputs, [()] * len(items), labels, [part], spare, pictures=pictures)
    rows: list[object] = []
    for batch in batches:
        whole = WholeBatch(batch.arguments, len(rows), batch.size)
        rows += [BatchRow(whole, row) for row in range(batch.size)]
    spare = [batch.spare for batch in batches for _ in range(batch.size)]
    return DataSetContent(rows, (), labels, batches[0].parts, spare)


def _as_items(step: list[Item] | SplitBatch) -> list[Item]:
    """Return the items of a step.

    Raises:
        DataError: it is a batch that has more than their unchanged inputs and their labels.
    """
    if not isinstance(step, SplitBatch):
        return step
    if step.items is None or len(step.spare) > 1:
        raise DataError(_DIFFERENT_FORMS)
    rows = zip(step.items, *step.labels.values(), strict=True)
    return [cast("Item", item)._replace(parts=(*item.parts, *labels)) for item, *labels in rows]


def _split_items(items: Sequence[Item], keys: DictKeys) -> DataSetContent:
    """Tell the arguments of items from their other parts.

    Raises:
        DataError: that is unclear, or an item lacks a part that the user has named.
    """
    if not items:
        return DataSetContent([], (), {})
    width = max(len(item.parts) for item in items)
    fields = items[0].fields if len(items[0].fields) == width else ()
    parts = name_parts("item", width, fields) if width > 1 else [ItemPart("item")]
    place = find_position(keys.label, parts)
    names = as_positive(keys.used, parts)
    if inner_keys := find_inner_keys(names, parts, items[0].parts, find_record(names, parts)):
        items = [_with_inner_parts(item, inner_keys, parts) for item in items]
        parts += [parts[at].select(key) for at, key in inner_keys]
    if not (used := find_positions(names, parts)):
        used = [at for at in range(number_of_arguments(items)) if at != place] or [1]
        check_input(items[0].parts, used[0])
    if any(len(item.parts) <= max(used) for item in items):
        raise DataError(f"some items of the data set lack {parts[max(used)].text}")
    others = [at for at in range(width) if at not in used]
    spare = [
        unpack_dicts((parts[at], item.parts[at]) for at in others if at < len(item.parts))
        for item in items
    ]
    places = others if place is None else [at for at in others if at == place]
    # An item that lacks a part counts as one with something else in its place.
    labels = {
        parts[at]: [item.parts[at] if at < len(item.parts) else () for item in items]
        for at in places
    }
    labels |= {
        part: [values.get(part, ()) for values in spare]
        for part in spare[0]
        if part not in parts and may_be_label(part, keys.label)
    }
    return DataSetContent(
        _joined([item.parts[used[0]] for item in items]),
        [tuple(item.parts[at] for at in used[1:]) for item in items],
        labels,
        [parts[at] for at in used],
        spare,
        parts,
        frozenset(key for item in items for key in item.pictures_in(used[0])),
    )


def _with_inner_parts(
    item: Item, inner_keys: Sequence[tuple[int, str]], parts: Sequence[ItemPart]
) -> Item:
    """Append what an item has under some keys of its dicts, as parts of their own.

    Raises:
        DataError: it lacks one.
    """
    values, pictures = [*item.parts], [*item.later_pictures]
    for at, key in inner_keys:
        record = item.parts[at] if len(item.parts) == len(parts) else None
        if not isinstance(record, Mapping) or key not in record:
            raise DataError(f"some items of the data set lack {parts[at].select(key).text}")
        pictures += [(len(values), None)] if key in item.pictures_in(at) else []
        values.append(record[key])
    return item._replace(parts=tuple(values), later_pictures=tuple(pictures))


def _joined(inputs: list[object]) -> Sequence[object]:
    arrays = [value for value in inputs if isinstance(value, np.ndarray)]
    are_alike = len({(array.shape, array.dtype) for array in arrays}) == 1
    if are_alike and len(arrays) == len(inputs):
        return cast("Sequence[object]", np.stack(arrays))
    return inputs

"""Batches that the user's own collation has made: where their inputs and their labels are.

The items of a batch tell that by their content.  Shapes cannot: a batch can have time as its first
axis, and a list of two can be two items as well as inputs and labels.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, cast

import numpy as np

from poqi_runner.errors import DataError
from poqi_runner.models.data_sets.collation import (
    Arguments,
    copied,
    form_of,
    input_keys,
    is_array,
    is_tensor,
    only_input,
    plain,
)
from poqi_runner.models.data_sets.items import Item, is_single, item_of, text_of_label
from poqi_runner.models.data_sets.loaders import OwnBatch


class DictKeys(NamedTuple):
    """How a dict is read.

    Attributes:
        used: the keys of the inputs, if the user names them.
        label_among: returns the key of the true label among some keys, or None.
    """

    used: Sequence[str]
    label_among: Callable[[Sequence[str]], str | None]


class SplitBatch(NamedTuple):
    """A batch without its labels.

    Attributes:
        size: the number of its inputs.
        labels: what it has in the place of labels, one for each input; None if it has nothing.
        items: its inputs with their labels, if the collation has only put them together.
        is_sorted: True if the labels show that the collation has changed the order.
    """

    arguments: Arguments
    size: int
    labels: list[object] | None
    items: list[Item] | None = None
    is_sorted: bool = False


def split(own: OwnBatch, keys: DictKeys) -> SplitBatch | list[Item]:
    """Find the inputs and the labels of a batch; return its items if it is a list of such.

    Raises:
        DataError: it is unclear where they are.
    """
    batch, items = own
    if isinstance(batch, list | tuple) and _has_entry_for_each_item(batch, items):
        return [*map(item_of, batch)]
    known = _labels_of(items or [], keys)
    are_pairs = all(len(item.parts) <= 2 for item in items or ())
    arguments, part = _arguments_and_labels(batch, known, keys, are_pairs=are_pairs)
    labels = None if part is None else _rows_of(part)
    if labels is not None:
        size = len(labels)
    elif items is not None:
        size = len(items)
    else:
        size = len(_rows_of(_first_array(arguments[0])) or ())
    if part is not None and labels is None:
        labels = [[]] * size  # Such as a dict of targets, which is no class
    texts = _texts_of(labels)
    is_sorted = bool(texts and known and texts != known and sorted(texts) == sorted(known))
    rows = _unchanged_items(arguments, size, items)
    if rows is not None and labels is not None:
        rows = [
            row._replace(parts=(row.parts[0], label))
            for row, label in zip(rows, labels, strict=True)
        ]
    return SplitBatch(cast("Arguments", copied(arguments)), size, labels, rows, is_sorted)


def _has_entry_for_each_item(batch: Sequence[object], items: list[Item] | None) -> bool:
    """Return whether a list has texts, or each item with its form and its label."""
    if all(isinstance(entry, str) for entry in batch):
        return True
    if items is None or len(items) != len(batch):
        return False
    for entry, item in zip(batch, items, strict=True):
        parts = plain(entry if isinstance(entry, tuple) else (entry,))
        parts = cast("tuple[object, ...]", parts)
        if not parts or form_of(parts) != form_of(item.parts[: len(parts)]):
            return False
        if type(parts[0]) is not type(item.parts[0]):
            return False
        if _texts_of(parts[1:2]) != _texts_of(item.parts[1 : len(parts)][:1]):
            return False
    return True


def _labels_of(items: list[Item], keys: DictKeys) -> list[str] | None:
    """Return the labels that items had before the collation; None if they had none."""
    labels = []
    for item in items:
        first, *others = item.parts
        if isinstance(first, dict) and not others and (key := keys.label_among([*first])):
            others = [first[key]]
        labels += [part for part in others if is_single(part)][:1]
    return _texts_of(labels) if labels and len(labels) == len(items) else None


def _arguments_and_labels(
    batch: object, known: list[str] | None, keys: DictKeys, *, are_pairs: bool
) -> tuple[Arguments, object]:
    """Return the arguments of a batch, and the part with its labels, or None.

    If the items ``are_pairs``, the collation has made all further parts for the model, as lengths.

    Raises:
        DataError: it is unclear where they are.
    """
    if isinstance(batch, Mapping):
        record, label = _record_and_label(batch, keys)
        return (record,), label
    if is_tensor(batch) or isinstance(batch, np.ndarray) or hasattr(batch, "batch_sizes"):
        return (batch,), None
    if not isinstance(batch, list | tuple):
        raise DataError(
            f"a batch of the DataLoader is a {type(batch).__name__}; its collate_fn must return "
            "inputs, (inputs, labels) or a dict"
        )
    place = 1
    if len(batch) > 2:
        places = [at for at in range(1, len(batch)) if _has_labels(batch[at], known)]
        # Lengths can equal the labels by chance, so a part in the same order is the likelier.
        places.sort(key=lambda at: _texts_of(_rows_of(batch[at])) != known)
        if not places:
            raise DataError(
                f"a batch of the DataLoader has {len(batch)} parts, and it is unclear which are "
                "the inputs; let its collate_fn return (inputs, labels), or a dict with the names "
                "of the model's arguments"
            )
        place = places[0]
    first = _record_and_label(batch[0], keys)[0] if isinstance(batch[0], Mapping) else batch[0]
    further = (*batch[1:place], *(batch[place + 1 :] if are_pairs else ()))
    return (first, *filter(is_array, further)), batch[place] if batch[1:] else None


def _record_and_label(
    batch: Mapping[str, object], keys: DictKeys
) -> tuple[dict[str, object], object]:
    """Return the inputs in a dict, and its labels or None.

    Raises:
        DataError: it lacks a key that the user has named.
    """
    label = keys.label_among([key for key in batch if key not in keys.used])
    if missing := [key for key in (*keys.used, label) if key is not None and key not in batch]:
        raise DataError(f"a batch of the DataLoader has no key {missing[0]!r}")
    record = {key: value for key, value in batch.items() if key != label}
    used = keys.used or input_keys(record) or [*record]
    return {key: record[key] for key in used}, None if label is None else batch[label]


def _has_labels(part: object, known: list[str] | None) -> bool:
    texts = _texts_of(_rows_of(part))
    return bool(texts and known and sorted(texts) == sorted(known))


def _rows_of(part: object) -> list[object] | None:
    rows = plain(part)
    return [*map(plain, rows)] if isinstance(rows, list | tuple | np.ndarray) else None


def _first_array(argument: object) -> object:
    return next(iter(argument.values()), None) if isinstance(argument, Mapping) else argument


def _texts_of(labels: Sequence[object] | None) -> list[str] | None:
    if labels is None or not all(map(is_single, labels)):
        return None
    return [*map(text_of_label, labels)]


def _unchanged_items(
    arguments: Arguments, size: int, items: list[Item] | None
) -> list[Item] | None:
    """Return the inputs of a batch if they are texts, or those of its items one after the other."""
    inputs = only_input(arguments)
    if arguments[1:] or not isinstance(rows := plain(inputs), list | tuple | np.ndarray):
        return None
    if len(rows) != size:
        return None
    if all(isinstance(row, str) for row in rows):
        return [Item((row,)) for row in rows]
    has_tensors_in_list = isinstance(inputs, list | tuple) and any(map(is_tensor, inputs))
    if items is None or len(items) != size or has_tensors_in_list:
        return None
    firsts = [item.parts[0] for item in items]
    if form_of([*rows]) != form_of(firsts) or not isinstance(firsts[0], np.ndarray):
        return None
    if not all(map(np.array_equal, rows, cast("list[np.typing.ArrayLike]", firsts))):
        return None
    # A collation that has stacked Pillow images has made the loop run.
    keeps_pictures = isinstance(inputs, list | tuple)
    return [Item(item.parts[:1], item.pictures if keeps_pictures else ()) for item in items]

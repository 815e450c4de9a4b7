"""Batches that the user's own collation has made: where their inputs and their labels are.

The items of a batch tell that by their content.  Shapes cannot: a batch can have time as its first
axis, and a list of two can be two items as well as inputs and labels.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple, cast

import numpy as np

from poqi_ensembles.models.data_sets.collation import (
    Arguments,
    copied,
    form_of,
    input_keys,
    is_array,
    is_tensor,
    only_input,
    plain,
    plain_with_singles,
)
from poqi_ensembles.models.data_sets.items import Item, is_single, item_of, text_of_label
from poqi_ensembles.models.data_sets.label_choice import LabelColumns, may_be_label
from poqi_ensembles.models.data_sets.loaders import OwnBatch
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
from poqi_runner.errors import DataError, setting


class DictKeys(NamedTuple):
    """How the parts of an item or a batch are told apart.

    Attributes:
        used: the keys or positions of the inputs, if the user names them.
        label_among: returns the key of the true label among some keys, or None.
        label: the key or position of the true label, if the user names it.
    """

    used: Sequence[str]
    label_among: Callable[[Sequence[str]], str | None]
    label: str | None = None

    @property
    def is_named(self) -> bool:
        """True if the user names a part."""
        return bool(self.used) or self.label is not None

    def read(self, given: object) -> Item:
        """Take an item, whose parts can have any order if the user names one."""
        return item_of(given, is_named=self.is_named)


class SplitBatch(NamedTuple):
    """A batch in its parts.

    Attributes:
        size: the number of its inputs.
        labels: the parts that stand where labels can stand, with a value for each input.
        parts: the name of each argument.
        spare: all parts that are not arguments, as the batch has them.
        items: its inputs one by one, if the collation has only put them together.
        is_sorted: True if the labels show that the collation has changed the order.
    """

    arguments: Arguments
    size: int
    labels: LabelColumns
    parts: Sequence[ItemPart]
    spare: PartValues
    items: list[Item] | None = None
    is_sorted: bool = False

    def split_spare(self) -> list[PartValues]:
        """Return the spare parts of each of the ``items``.  Only those with a key are passed on."""
        columns = {
            part: list(map(plain_with_singles, cast("Iterable[object]", value)))
            for part, value in self.spare.items()
            if part.key
        }
        return [
            {**self.spare, **{part: column[row] for part, column in columns.items()}}
            for row in range(self.size)
        ]


class _Roles(NamedTuple):
    """The arguments of a batch, its other parts, and those among these that can be labels."""

    arguments: dict[ItemPart, object]
    others: dict[ItemPart, object]
    labels: list[ItemPart]


def split(own: OwnBatch, keys: DictKeys) -> SplitBatch | list[Item]:
    """Find the inputs and the labels of a batch; return its items if it is a list of such.

    Raises:
        DataError: it is unclear where they are.
    """
    batch, items = own
    if isinstance(batch, list | tuple) and _has_entry_for_each_item(batch, items):
        return list(map(keys.read, batch))
    known = _find_item_labels(items or [], keys)
    are_pairs = all(len(item.parts) <= 2 for item in items or ())
    roles = _find_roles(batch, known, keys, are_pairs=are_pairs)
    arguments = tuple(roles.arguments.values())
    rows = {part: _rows_of(roles.others[part]) for part in roles.labels}
    first_labels = next(iter(rows.values()), None)
    if first_labels is not None:
        size = len(first_labels)
    elif items is not None:
        size = len(items)
    else:
        size = len(_rows_of(_first_array(arguments[0])) or ())
    # What has no value for each input, such as a dict of targets, is no class.
    labels = {
        part: values
        if values is not None and len(values) == size
        else [(roles.others[part],)] * size
        for part, values in rows.items()
    }
    texts = _texts_of(first_labels)
    is_sorted = texts not in known and _has_labels(first_labels, known)
    spare = unpack_dicts(roles.others.items())
    labels |= {
        part: values
        for part, value in spare.items()
        if part not in roles.others and may_be_label(part, keys.label)
        if (values := _rows_of(value)) is not None and len(values) == size
    }
    # Only the network knows on which axis an array that it takes by its key has the inputs.
    stays_whole = any(part.key and not _is_column(value, size) for part, value in spare.items())
    unchanged = None if stays_whole else _unchanged_items(arguments, size, items)
    return SplitBatch(
        cast("Arguments", copied(arguments)),
        size,
        labels,
        list(roles.arguments),
        cast("PartValues", copied(spare)),
        unchanged,
        is_sorted,
    )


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


def _find_item_labels(items: list[Item], keys: DictKeys) -> list[list[str]]:
    """Return what the items had before the collation in each part that can be a label."""
    rows = []
    for item in items:
        first, *others = item.parts
        if isinstance(first, dict) and not others:
            key = keys.label_among(list(first))
            others = [first[key]] if key in first else []
        rows.append([text_of_label(part) for part in others if is_single(part)])
    return list(map(list, zip(*rows, strict=False)))


def _find_roles(
    batch: object, known: list[list[str]], keys: DictKeys, *, are_pairs: bool
) -> _Roles:
    """Tell the parts of a batch apart.

    If the items ``are_pairs``, the collation has made all further parts for the model, as lengths.

    Raises:
        DataError: it is unclear where the inputs are.
    """
    whole = ItemPart("batch")
    if isinstance(batch, Mapping):
        return _find_roles_in_dict(whole, batch, keys)
    if is_tensor(batch) or isinstance(batch, np.ndarray) or hasattr(batch, "batch_sizes"):
        return _Roles({whole: batch}, {}, [])
    if not isinstance(batch, list | tuple):
        raise DataError(
            f"a batch of the DataLoader is a {type(batch).__name__}; its collate_fn must return "
            "inputs, (inputs, labels) or a dict"
        )
    parts = name_parts("batch", len(batch), getattr(batch, "_fields", ()))
    place = find_position(keys.label, parts)
    names = as_positive(keys.used, parts)
    inner_keys = find_inner_keys(names, parts, batch, find_record(names, parts))
    if keys.label is not None:
        first = find_position(names[0], parts) or 0 if names else 0
        is_lifted = bool(inner_keys) and inner_keys[0][1] == names[0]
        inner_keys += find_inner_keys([keys.label], parts, batch, None if is_lifted else first)
    parts += [parts[at].select(key) for at, key in inner_keys]
    batch = [*batch, *(batch[at][key] for at, key in inner_keys)]
    place = find_position(keys.label, parts) if place is None else place
    used = find_positions(names, parts)
    is_only_label = place is not None or are_pairs
    if place is None and not used:
        place = _find_label_position(batch, known)
    if not used:
        last = len(batch) - len(inner_keys) if are_pairs else place or 0
        further = [at for at in range(1, last) if is_array(batch[at])]
        used = [at for at in (0, *further) if at != place] or [1]
    others = {parts[at]: batch[at] for at in range(len(batch)) if at not in used}
    labels = [parts[at] for at in range(len(batch)) if at == place and at not in used]
    if place is None or not is_only_label:
        labels += [part for part in others if part not in labels]
    roles = _Roles({parts[at]: batch[at] for at in used}, others, labels)
    if isinstance(record := batch[used[0]], Mapping):
        inner = _find_roles_in_dict(parts[used[0]], record, _drop_positions(keys, parts))
        return _Roles(
            roles.arguments | inner.arguments, others | inner.others, roles.labels + inner.labels
        )
    return roles


def _drop_positions(keys: DictKeys, parts: Sequence[ItemPart]) -> DictKeys:
    """Return what the user says about the dict in the first of some parts."""
    used = [name for name in keys.used if find_position(name, parts) is None]
    if find_position(keys.label, parts) is None:
        return keys._replace(used=used)
    return DictKeys(used, lambda _: None)


def _find_label_position(batch: Sequence[object], known: list[list[str]]) -> int:
    """Return the position of the first part of a batch that has labels of its items.

    Raises:
        DataError: there is none.
    """
    if len(batch) <= 2:
        return 1
    rows = {at: _rows_of(batch[at]) for at in range(1, len(batch))}
    if not any(_has_labels(values, known[:1]) for values in rows.values()):
        raise DataError(
            f"a batch of the DataLoader has {len(batch)} parts, and it is unclear which are the "
            f"inputs; give their positions with {setting('usecols')}, and that of the labels with "
            f"{setting('label_col')}"
        )
    places = [at for at in rows if _has_labels(rows[at], known)]
    # Lengths can equal the labels by chance, so a part in the same order is the likelier.
    return min(places, key=lambda at: _texts_of(rows[at]) not in known)


def _find_roles_in_dict(whole: ItemPart, batch: Mapping[str, object], keys: DictKeys) -> _Roles:
    """Tell the keys of a batch apart.

    Raises:
        DataError: it lacks a key that the user has named.
    """
    label = keys.label_among([key for key in batch if key not in keys.used])
    if missing := [key for key in (*keys.used, label) if key is not None and key not in batch]:
        raise DataError(f"a batch of the DataLoader has no key {missing[0]!r}")
    record = {key: value for key, value in batch.items() if key != label}
    used = keys.used or input_keys(record) or list(record)
    others = {whole.select(key): batch[key] for key in batch if key not in used}
    labels = [] if label is None else [whole.select(label)]
    labels += [part for part in others if part not in labels and may_be_label(part, keys.label)]
    return _Roles({whole: {key: record[key] for key in used}}, others, labels)


def _is_column(value: object, size: int) -> bool:
    """Return whether a part of a batch has one number or text for each input."""
    rows = _rows_of(value)
    return rows is not None and len(rows) == size and all(map(is_single, rows))


def _has_labels(values: list[object] | None, known: list[list[str]]) -> bool:
    texts = _texts_of(values)
    return bool(texts) and sorted(texts or ()) in map(sorted, known)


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
    if not all(map(np.array_equal, rows, cast("list[np.typing.ArrayLike]", firsts), strict=False)):
        return None
    # A collation that has stacked Pillow images has made the loop run.
    keeps_pictures = isinstance(inputs, list | tuple)
    return [Item(item.parts[:1], item.pictures if keeps_pictures else ()) for item in items]

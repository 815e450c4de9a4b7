"""The parts of an item or a batch by name, so that each is used or the user is told of it.

A part is an argument (:mod:`.collation`), the true label, or *spare*.  A spare part reaches only a
network whose ``forward`` names its key.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from poqi_ensembles.models.data_sets.collation import Arguments, is_tensor, leaves_of
from poqi_ensembles.models.images.pictures import is_picture
from poqi_ensembles.reading.names import TRUE_ROLES, role_by_name
from poqi_runner.errors import DataError


@dataclass(frozen=True)
class ItemPart:
    """One part of all items.

    Attributes:
        text: how Python selects it, such as ``item[2]`` or ``item['meta']``.
        key: its key in a dict, or its field in a named tuple; "" if it has only a position.
    """

    text: str
    key: str = ""

    def select(self, key: object) -> ItemPart:
        """Return the part under a key of this dict."""
        return ItemPart(f"{self.text}[{key!r}]", str(key))

    @property
    def is_called_label(self) -> bool:
        """True if its key is one such as ``label`` or ``target``."""
        return role_by_name(self.key) in TRUE_ROLES


type PartValues = Mapping[ItemPart, object]
"""Some parts of one item or batch, with their values."""


class ItemParts(NamedTuple):
    """The parts of the items that are not their true labels.

    Attributes:
        arguments: the arguments of an input, with a :class:`ItemPart` in place of each value.
        usual: the parts that a model gets if it takes no tensors.
        numeric: the parts with arrays or numbers, which no model may lack without a warning.
        keyed: the spare parts that a network can take by their keys.
        values: the parts of each input, or of its whole batch; empty if none is ``keyed``.
        unnamed_label: the part taken as the true label, unless its key or the user says it is one.
        indices: those of ``numeric`` that have another whole number for each input.
        one_hot: beside an ``unnamed_label``, those of ``numeric`` that can be one-hot labels.
    """

    arguments: Arguments
    usual: Sequence[ItemPart]
    numeric: Sequence[ItemPart]
    keyed: Sequence[ItemPart] = ()
    values: Sequence[PartValues] = ()
    unnamed_label: ItemPart | None = None
    indices: Sequence[ItemPart] = ()
    one_hot: Sequence[ItemPart] = ()

    def select_keyed(self, parameters: Collection[str]) -> list[ItemPart]:
        """Return the spare parts that a network with these parameters gets."""
        return [part for part in self.keyed if part.key in parameters]

    def pick_values(self, position: int, parts: Iterable[ItemPart]) -> dict[str, object]:
        """Return those of some spare parts that an input has, by their keys."""
        values = {part.key: self.values[position].get(part) for part in parts}
        return {key: value for key, value in values.items() if value is not None}


def name_parts(noun: str, count: int, fields: Sequence[str] = ()) -> list[ItemPart]:
    """Name the ``count`` parts of an item or a batch; a named tuple has ``fields``."""
    if fields:
        return [ItemPart(f"{noun}.{field}", field) for field in fields]
    return [ItemPart(f"{noun}[{position}]") for position in range(count)]


def find_position(name: str | None, parts: Sequence[ItemPart]) -> int | None:
    """Return the position of the part that the user names by its number or its field, or None.

    Raises:
        DataError: there is no part with that number.
    """
    if name is None or len(parts) < 2:
        return None
    if not re.fullmatch("-?[0-9]+", name):
        return next((position for position, part in enumerate(parts) if part.key == name), None)
    if not -len(parts) <= int(name) < len(parts):
        raise DataError(f"there is no part {name}, only {parts[0].text} to {parts[-1].text}")
    return int(name) % len(parts)


def find_positions(names: Sequence[str], parts: Sequence[ItemPart]) -> list[int]:
    """Return the positions of the inputs that the user names; none if all names are keys of a dict.

    Raises:
        DataError: there is no part with such a number.
    """
    positions = [find_position(name, parts) for name in names]
    if all(position is None for position in positions):
        return []
    return list(dict.fromkeys(position or 0 for position in positions))  # Keys are in the first.


def find_inner_keys(
    names: Iterable[str], parts: Sequence[ItemPart], values: Sequence[object], skipped: int | None
) -> list[tuple[int, str]]:
    """Return ``(position, key)`` for each name that is no part, but the key of a dict among them.

    The keys of the dict at the position ``skipped`` are left to whoever reads that as a record.
    """
    dicts = {at: value for at, value in enumerate(values) if isinstance(value, Mapping)}
    keys = [name for name in names if find_position(name, parts) is None]
    keys = [key for key in keys if skipped not in dicts or key not in dicts[skipped]]
    places = ((next((at for at in dicts if key in dicts[at]), None), key) for key in keys)
    return [(at, key) for at, key in places if at is not None]


def find_record(used: Sequence[str], parts: Sequence[ItemPart]) -> int | None:
    """Return 0 if the first input is the first part, or a key that can be one of its own."""
    return None if used and find_position(used[0], parts) else 0


def as_positive(names: Iterable[str], parts: Sequence[ItemPart]) -> list[str]:
    """Count positions from the beginning, so that they stay right if parts are added."""
    return [name if (at := find_position(name, parts)) is None else str(at) for name in names]


def unpack_dicts(values: Iterable[tuple[ItemPart, object]]) -> dict[ItemPart, object]:
    """Return parts with their values; each key of a dict without a name is a part of its own."""
    unpacked: dict[ItemPart, object] = {}
    for part, value in values:
        if isinstance(value, Mapping) and not part.key:
            unpacked |= {part.select(key): inner for key, inner in value.items()}
        else:
            unpacked[part] = value
    return unpacked


def has_numbers(value: object) -> bool:
    """Return whether there is an array, an image or a number anywhere in a value."""
    return any(map(_is_numeric, leaves_of(value)))


def _is_numeric(leaf: object) -> bool:
    if isinstance(leaf, np.ndarray | np.generic):
        return leaf.dtype.kind not in "US"
    return isinstance(leaf, int | float) or is_tensor(leaf) or is_picture(leaf)


def list_parts(arguments: object) -> list[ItemPart]:
    """Return the parts in arguments that have these in place of values."""
    return [leaf for leaf in leaves_of(arguments) if isinstance(leaf, ItemPart)]

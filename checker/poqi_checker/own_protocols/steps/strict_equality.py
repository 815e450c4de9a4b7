"""Distinguish values that are equal in Python, such as ``Prepare(0, 1)`` and ``Commit(0, 1)``.

Named tuples of different classes are equal if their elements are, and so are ``1`` and ``True``.
In a protocol they mean different things.
"""

from dataclasses import fields, is_dataclass
from typing import TypeVar

from poqi_core.interning import Numbering

Value = TypeVar("Value")


def _kind(value: object) -> type:
    """Return the type of a value, mapping NumPy scalars to ``int``, ``float`` or ``bool``."""
    kind = type(value)
    if kind.__module__ == "numpy" and hasattr(value, "item"):
        kind = type(value.item())
    return kind


def same_types(one: object, other: object) -> bool:
    """Return whether two equal values also have the same types, recursively."""
    if one is other:
        return True
    if type(one) is not type(other) and _kind(one) is not _kind(other):
        return False
    if isinstance(one, tuple) and isinstance(other, tuple):
        for part, its in zip(one, other, strict=False):
            if part is not its and part == its and not same_types(part, its):
                return False
        return True
    if isinstance(one, frozenset) and isinstance(other, frozenset):
        twins = {part: part for part in other}
        return all(same_types(part, twins[part]) for part in one if part in twins)
    if is_dataclass(one):
        pairs = [(getattr(one, each.name), getattr(other, each.name)) for each in fields(one)]
        return all(same_types(part, its) for part, its in pairs if part == its)
    return True


class StrictNumbering(Numbering[Value]):
    """A numbering that distinguishes values of different types, even if they are equal in Python.

    For example, ``1`` and ``True`` get different numbers.
    """

    def __init__(self) -> None:
        super().__init__()
        self._twins: dict[Value, list[int]] = {}
        """Value -> indices in :attr:`values` of later, equal values of other types.

        For example, if ``1`` was added before ``True``, ``1`` maps to the index of ``True``.
        """

    def number(self, value: Value) -> int:
        """Return the number of ``value``; a new value gets the next number."""
        known = super().number(value)
        if same_types(self.values[known], value):
            return known
        twins = self._twins.setdefault(value, [])
        for number in twins:
            if same_types(self.values[number], value):
                return number
        twins.append(len(self.values))
        self.values.append(value)
        return twins[-1]

    def equals(self, value: Value) -> list[int]:
        """Return the indices in :attr:`values` of all values that compare equal to ``value``."""
        first = self._numbers.get(value)
        return [] if first is None else [first, *self._twins.get(value, ())]

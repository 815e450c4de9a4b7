"""Interning: map large values, such as states, to small integers that compare quickly."""

from collections.abc import Hashable, Iterable


class Numbering[Value: Hashable]:
    """An interning table that numbers distinct values from 0, in order of first use."""

    def __init__(self) -> None:
        self.values: list[Value] = []
        self._numbers: dict[Value, int] = {}

    def number(self, value: Value) -> int:
        """Return the number of ``value``; a new value gets the next number."""
        following = len(self.values)
        known = self._numbers.setdefault(value, following)
        if known == following:
            self.values.append(value)
        return known

    def mask(self, values: Iterable[Value]) -> int:
        """Return a bit mask with the numbers of ``values``; new values get the next numbers."""
        mask = 0
        for value in values:
            mask |= 1 << self.number(value)
        return mask

    def __contains__(self, value: Value) -> bool:
        return value in self._numbers

    def __len__(self) -> int:
        return len(self.values)

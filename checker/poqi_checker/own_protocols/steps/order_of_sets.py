"""Reverse the iteration order of sets, to detect steps that depend on it.

The checker repeats steps with sets and dictionaries reversed, and compares the results.

- A step must not depend on the order of a set, which can differ between Python processes.
- A step is allowed to depend on the insertion order of a dictionary.  The checker tracks insertion
  order only after it has found such a step, because tracking multiplies the number of states.
"""

from collections.abc import Iterator
from typing import TypeVar

Element = TypeVar("Element")


class ReversedSet(set[Element]):
    """A set that iterates in the reverse of the normal order."""

    def __iter__(self) -> Iterator[Element]:
        return reversed(list(super().__iter__()))

    def __repr__(self) -> str:
        return f"{{{', '.join(map(repr, self))}}}" if self else "set()"

    def pop(self) -> Element:
        """Remove and return the first element in iteration order."""
        for one in self:
            self.remove(one)
            return one
        return super().pop()

"""Intern the attributes of processes, so that a step pays only for the elements that are new.

Equal values with the same types are one :class:`Value`.  This is a shortcut for Python's own
containers; any other mutable object goes through :mod:`.freeze`.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import cached_property
from typing import cast

from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.frozen import PLAIN, Outside

_MUTABLE = frozenset({list, set, dict})
_BYTES_PER_PART = 64
"""How long a text or a number must be to count as one more part in :attr:`Value.size`."""


class NeedsFreezingError(Exception):
    """A value holds a mutable object that is shared, or is not a list, a set or a dictionary."""


class Value:
    """A value of an attribute, or a part of one.

    Attributes:
        original: an object with this value, which nobody may change.
        is_constant: whether the object is immutable, with all of its parts.
        size: the number of parts, at any depth.
    """

    def __init__(self, kind: type, parts: Sequence[Value] = (), leaf: object = None) -> None:
        self._kind = kind
        self._parts = parts
        self._is_flat = all(part.is_constant for part in parts)
        self.is_constant: bool = self._is_flat and kind not in _MUTABLE
        self.size: int = 1 + sum(part.size for part in parts) + _length(leaf) // _BYTES_PER_PART
        self.original: object = (
            leaf if kind is object else self._built([it.original for it in parts])
        )

    def _built(self, parts: list[object]) -> object:
        if self._kind is dict:
            half = len(parts) // 2
            return dict(zip(parts[:half], parts[half:], strict=True))
        make = getattr(self._kind, "_make", self._kind)
        return cast("Callable[[list[object]], object]", make)(parts)

    def copy(self) -> object:
        """Return an object with this value that a method may change."""
        if self.is_constant:
            return self.original
        if self._is_flat:
            return cast("list[object]", self.original).copy()
        return self._built([part.copy() for part in self._parts])

    @cached_property
    def frozen(self) -> Hashable:
        """The value as :func:`.freeze` returns it."""
        return freeze(self.copy())


def _length(leaf: object) -> int:
    if isinstance(leaf, str | bytes):
        return len(leaf)
    return leaf.bit_length() if isinstance(leaf, int) else 0


class ValueTable:
    """The values that were met so far."""

    def __init__(self) -> None:
        self._values: dict[Hashable, Value] = {}
        self._constants: dict[int, Value] = {}
        """The ``id`` of each immutable :attr:`Value.original` -> its value."""

    def of_all(self, objects: Collection[object], met: set[int]) -> tuple[Value, ...]:
        """Return the value of each object; ``met`` collects the ``id`` of the mutable ones.

        Raises:
            NeedsFreezingError: the shortcut does not apply.  It always does to frozen values.
        """
        known = self._constants.get
        return tuple([known(id(one)) or self._of(one, met) for one in objects])

    def of_frozen(self, frozen: Hashable) -> Value:
        """Return the value of an object that is immutable already."""
        return self.of_all([frozen], set())[0]

    def _of(self, one: object, met: set[int]) -> Value:
        kind = type(one)
        if kind in PLAIN:
            return self._values.get((kind, one)) or self._new((kind, one), Value(object, leaf=one))
        if kind in _MUTABLE:
            if id(one) in met:
                raise NeedsFreezingError
            met.add(id(one))
        elif kind is not frozenset and not _is_bare_tuple(kind):
            return self._of_other(one)
        elements = cast("Collection[object]", one)
        if isinstance(one, dict):
            elements = [*one, *one.values()]
        parts = self.of_all(elements, met)
        content = frozenset(parts) if kind is set or kind is frozenset else parts
        key = cast("Hashable", (kind, content))
        return self._values.get(key) or self._new(key, Value(kind, parts))

    def _of_other(self, one: object) -> Value:
        frozen = freeze(one)
        if isinstance(frozen, tuple | Outside) and frozen is not one:
            raise NeedsFreezingError
        key = Strict(frozen)
        return self._values.get(key) or self._new(key, Value(object, leaf=frozen))

    def _new(self, key: Hashable, value: Value) -> Value:
        self._values[key] = value
        if value.is_constant:
            self._constants[id(value.original)] = value
        return value


def _is_bare_tuple(kind: type) -> bool:
    """Return whether ``kind`` is ``tuple``, or a named tuple without further attributes."""
    if kind is tuple:
        return True
    return issubclass(kind, tuple) and hasattr(kind, "_make") and not kind.__dictoffset__


def size_of_all(values: Iterable[Value]) -> int:
    """Return the number of parts in several values."""
    return sum([value.size for value in values])

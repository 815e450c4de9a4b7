"""The fields of a user's object: what its ``__slots__`` and its ``__dict__`` hold."""

import re
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import TypeVar

Result = TypeVar("Result")

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+(?=>)")


def once_per_class(function: Callable[[type], Result]) -> Callable[[type], Result]:
    """Cache a function of a class; unlike ``functools.cache``, this keeps its signature."""
    return cache(function)


def equals_only_itself(kind: type) -> bool:
    """Return whether the instances of a class are compared by identity, as it has no ``__eq__``."""
    return not any("__eq__" in vars(base) for base in kind.__mro__[:-1])


def _prefix(kind: type) -> str:
    """Return what Python puts before a private name such as ``__lock`` in a class."""
    return f"_{kind.__name__.lstrip('_')}"


@once_per_class
def slots_of(kind: type) -> tuple[str, ...]:
    """Return the names of the attributes in ``__slots__`` of a class and its base classes."""
    found = list[str]()
    for one in kind.__mro__:
        slots = vars(one).get("__slots__", ())
        for name in (slots,) if isinstance(slots, str) else slots:
            is_private = name.startswith("__") and not name.endswith("__")
            found.append(_prefix(one) + name if is_private else name)
    return tuple(name for name in found if name not in ("__dict__", "__weakref__"))


def fields_of(value: object) -> dict[str, object]:
    """Return the fields of an object by name, without calling its ``__getattr__``."""
    kind = type(value)
    held: dict[str, object] = {}
    for name in slots_of(kind):
        with suppress(AttributeError):
            held[name] = object.__getattribute__(value, name)
    if kind.__dictoffset__:
        held.update(object.__getattribute__(value, "__dict__"))
    return held


def as_in_source(kind: type, name: str) -> str:
    """Return the name of a field as the class spells it: ``__lock`` for ``_Core__lock``."""
    if name.startswith("_") and "__" in name:
        for base in kind.__mro__:
            if name.startswith(f"{_prefix(base)}__"):
                return name.removeprefix(_prefix(base))
    return name


def without_addresses(text: str) -> str:
    """Remove the memory addresses from the ``repr`` of a value, as each copy has others."""
    return _ADDRESS.sub("", text)

"""The fields of a user's object: what its ``__slots__`` and its ``__dict__`` hold."""

import re
from collections.abc import Callable
from contextlib import suppress
from functools import cache

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+(?=>)")
_LONG_NUMBER = re.compile(r"(?<![\w.])(?:(\d{13,15})|(?:0[xX])?([0-9a-fA-F]{11,12}))(?![\w.])")
_HEAP = 1 << 36
"""How far the address of an object can be from that of another one, at most."""


def once_per_class[Result](function: Callable[[type], Result]) -> Callable[[type], Result]:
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
    others = "__dict__", "__weakref__", *vars(kind).get("_not_fields", ())
    return tuple(name for name in found if name not in others)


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
    return _LONG_NUMBER.sub(_unless_address, _ADDRESS.sub("", text))


def _unless_address(match: re.Match[str]) -> str:
    """Return a matched number, or nothing if it is an ``id``, in decimal or hexadecimal digits."""
    number = int(match[1]) if match[1] else int(match[2], 16)
    # Small objects, and large ones such as classes, lie in two parts of the memory.
    is_near = any(abs(number - id(one)) < _HEAP for one in (match, re.RegexFlag))
    return "" if is_near and not number % 8 else match[0]


def is_array(kind: type) -> bool:
    """Return whether ``kind`` is the class of arrays in NumPy, which need not be loaded."""
    return kind.__name__ == "ndarray" and kind.__module__ == "numpy"

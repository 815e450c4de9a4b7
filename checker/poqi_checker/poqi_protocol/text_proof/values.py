"""Values of which parts are unknown.

Only the node and its list of outputs can change.  Whatever else can, such as a local list, is
unknown.  An unknown value is never the node or its outputs, and gives no way to change them.

Values that no rule can tell apart are one object, so they compare and hash by identity.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from types import NoneType
from typing import NamedTuple
from weakref import WeakValueDictionary

SCALARS = NoneType, bool, int, str
"""The types whose values can be known; a fraction or a float is always unknown."""

TABLES = dict, list, set, frozenset
"""The types of the containers outside the node that rules may look into."""


class Place(NamedTuple):
    """A line of the rules."""

    file: str
    line: int

    def __str__(self) -> str:
        return f"{Path(self.file).name}, line {self.line}"


class UnreadableError(Exception):
    """The rules do something that is not known to be safe, so nothing is proved.

    Attributes:
        places: the line that does it, and then those of the calls that lead there.
    """

    def __init__(self, what: str, *places: Place) -> None:
        super().__init__(what)
        self.places = [*places]

    def __str__(self) -> str:
        trail = ", called from ".join(map(str, self.places[:3]))
        return f"{self.args[0]} ({trail})" if trail else str(self.args[0])


class Special(Enum):
    """Any value, and the two objects that a step changes."""

    UNKNOWN = auto()
    NODE = auto()
    OUTPUTS = auto()

    __hash__ = object.__hash__  # That of an enum is ten times slower.


UNKNOWN, NODE, OUTPUTS = Special


@dataclass(frozen=True, eq=False)
class Known:
    """A scalar, a member of an enum, a class, a function, a module or a table."""

    value: object


@dataclass(frozen=True, eq=False)
class Made:
    """A tuple, a named tuple or a frozen data class, whose parts need not be known.

    Attributes:
        cached: the values that its cached properties have already.
    """

    kind: type
    parts: tuple[Value, ...]
    cached: tuple[tuple[str, Value], ...]


@dataclass(frozen=True, eq=False)
class Method:
    """A function that is bound to its ``owner``; a built-in one is given by its name."""

    function: Known | str
    owner: Value


class Said(NamedTuple):
    """Outputs: whether there are any, and the samples that they decide, each once."""

    has_any: bool = False
    decided: frozenset[int] = frozenset()


type Value = Special | Known | Made | Method | Said

_known = WeakValueDictionary[Hashable, Known]()
_made = WeakValueDictionary[Hashable, Made]()
_methods = WeakValueDictionary[Hashable, Method]()


def known(value: object) -> Known:
    """Return the value that stands for just this object."""
    key = (type(value), value) if type(value) in SCALARS else id(value)
    return _known.get(key) or _known.setdefault(key, Known(value))


def made(kind: type, parts: Iterable[Value], cached: tuple[tuple[str, Value], ...] = ()) -> Made:
    """Return an instance of ``kind`` with these parts, none of which may lead to the node."""
    key = kind, tuple(parts), cached
    if (found := _made.get(key)) is not None:
        return found
    if any(map(has_node, key[1])):
        raise UnreadableError("the node is put into a container")
    return _made.setdefault(key, Made(*key))


def method(function: Known | str, owner: Value) -> Method:
    """Return ``function``, bound to ``owner``."""
    key = function, owner
    return _methods.get(key) or _methods.setdefault(key, Method(*key))


def has_node(value: Value) -> bool:
    """Return whether the node, or its outputs, can be changed through ``value``."""
    owner = value.owner if isinstance(value, Method) else value
    return owner is NODE or owner is OUTPUTS


NONE, FALSE, TRUE = map(known, (None, False, True))

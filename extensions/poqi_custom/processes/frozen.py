"""The immutable, hashable forms in which states and messages hold Python objects.

:mod:`.freeze` makes them, and :mod:`.thaw` turns them back into objects.  A frozen value is a tree.
An object with several references is written out at each of them (:class:`Shared`), so that one
attribute can be thawed without the others.  Only within a cycle is each object written once, and
then referred to by a :class:`Link`.
"""

from collections.abc import Hashable, Iterable
from typing import NamedTuple

PLAIN = frozenset({int, str, bool, float, type(None), bytes})
"""The most common immutable types, whose values need no freezing."""

STEADY: dict[int, object] = {}
"""Tuples that were found to hold only plain values and such tuples, by ``id``.

Neither freezing nor thawing has to look into them again.
"""
_MOST_STEADY = 100_000


def note_if_steady(value: tuple[object, ...]) -> bool:
    """Return whether a tuple belongs into :data:`STEADY`, and add it if so."""
    if type(value) in _STAND_INS or type(value).__dictoffset__:
        return False
    for part in value:
        if type(part) not in PLAIN and id(part) not in STEADY:
            return False
    if len(STEADY) > _MOST_STEADY:
        STEADY.clear()
    STEADY[id(value)] = value
    return True


class Frozen(NamedTuple):
    """An immutable, hashable copy of a mutable object.

    Attributes:
        content: the elements of a container, or the items of a dictionary.  A set has a tuple here
            if two elements have equal fields, or are part of a cycle.
        made_with: an extra argument that is needed to rebuild the object, such as the factory of a
            ``defaultdict``, the ``maxlen`` of a ``deque`` or a :class:`PickleRecipe`.  If the
            object's class extends an immutable type such as ``int``, it is the underlying value.
        attributes: the instance attributes, as ``(name, frozen value)`` pairs.
    """

    kind: type
    content: tuple[Hashable, ...] | frozenset[Hashable] = ()
    made_with: Hashable = None
    attributes: tuple[tuple[str, Hashable], ...] = ()


class AnyOrder(tuple[Hashable, ...]):
    """The items of a dictionary whose order is dropped, where a frozenset cannot hold them."""

    __slots__ = ()


class Shared(NamedTuple):
    """A frozen copy of an object with several references, such as an entry in two lists.

    Attributes:
        number: identifies the object; all references to it carry the same number.
    """

    number: int
    content: Hashable


class Link(NamedTuple):
    """A reference within a cycle, to the :class:`Shared` object with this number before it."""

    number: int


class PickleRecipe(NamedTuple):
    """How ``pickle`` would rebuild an object of a C class, such as a ``random.Random``."""

    function: Hashable
    arguments: Hashable
    state: Hashable


class Outside:
    """A reference to an object that is not copied, and whose content is not part of the state.

    Attributes:
        name: what printed runs call the object.
        key: tells apart objects with the same name.
        is_of_process: whether the object is given back only to a process that is being rebuilt.
    """

    __slots__ = ("is_of_process", "key", "name", "value")

    def __init__(self, name: str, key: int, value: object, *, is_of_process: bool = False) -> None:
        self.name, self.key, self.value, self.is_of_process = name, key, value, is_of_process

    def __hash__(self) -> int:
        return hash(self.name)

    def __eq__(self, other: object) -> bool:
        return type(other) is Outside and (self.name, self.key) == (other.name, other.key)

    def __repr__(self) -> str:
        return self.name


OWNER = Outside("self", 0, None, is_of_process=True)
"""Stands for the process in its own attributes, as in the bound method ``self.send``."""


_STAND_INS = frozenset({Frozen, Shared, Link, Outside})


def is_left_out(value: object) -> bool:
    """Return whether a value stands for an attribute that the user leaves out of the state."""
    return type(value) is Outside and value.is_of_process and value is not OWNER


def is_immutable(parts: Iterable[object]) -> bool:
    """Return whether some frozen values stand for themselves, so that they need no thawing."""
    for part in parts:
        kind = type(part)
        if kind not in PLAIN and (
            kind in _STAND_INS or (isinstance(part, tuple | frozenset) and not is_immutable(part))
        ):
            return False
    return True


def has_shared(frozen: object) -> bool:
    """Return whether a frozen value has an object with several references."""
    if type(frozen) in PLAIN or not isinstance(frozen, tuple | frozenset):
        return False
    return type(frozen) is Shared or any(map(has_shared, frozen))


def is_open(frozen: object) -> bool:
    """Return whether a part of a frozen value links to an object outside that part."""
    parts, written, linked = [frozen], set[int](), set[int]()
    for part in parts:  # This list grows while the loop runs.
        if type(part) is Link:
            linked.add(part.number)
        elif type(part) is Shared:
            written.add(part.number)
        if isinstance(part, tuple | frozenset):
            parts.extend(part)
    return not linked <= written


def sorting_text(frozen: object) -> str:
    """Return a text by which to sort frozen values; it does not depend on the order of a set."""
    if isinstance(frozen, tuple | frozenset):
        parts = map(sorting_text, frozen)
        listed = ",".join(parts if isinstance(frozen, tuple) else sorted(parts))
        return f"{type(frozen).__name__}({listed})"
    return repr(frozen)

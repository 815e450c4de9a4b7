"""The one *key* that says whether two states, events or outputs are the same.

``==`` cannot say that: ``1``, ``True`` and ``1.0`` are equal, and so are two named tuples of
different classes, though a rule can tell them apart.  A key has the exact class at every level,
every field, and the order in which a set or a mapping iterates.  Whoever keeps one value for
another, or asks whether a step has changed a state, uses this module.

The key vouches for None, numbers, texts, bytes, enums, tuples, frozen sets, frozen dictionaries,
frozen data classes with generated equality, and each :class:`Unique`.  Any other value raises
:class:`NoKeyError`.  No key can vouch for what ``is`` and ``id`` tell.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import fields, is_dataclass
from enum import Enum
from fractions import Fraction
from functools import cache, cached_property, partial
from typing import Any, Self

from poqi_core.interning import Numbering
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Send

type Key = Hashable
"""What stands for a value in a set or a dictionary; it is equal only for the same values."""

type _Any = Any  # type: ignore[explicit-any]
"""A class of the rules, or its value, of which only a look at run time tells more."""

type _Split = Callable[[_Any], Sequence[object]]
"""A function that returns all that a value of one class consists of."""

type _Known = dict[int, tuple[Key, object]]
"""The identity of a value -> its key, and the value, so that no other gets that identity."""

_OWN_KEYS = frozenset({int, str, bytes, type(None)})
"""The classes whose values equal nothing else that has a key, and so are their own keys."""

_SENT_OR_REMARKS = AppliedRule, IgnoredEvent, Send

_INSTEAD = {
    "list": "a tuple",
    "deque": "a tuple",
    "ndarray": "a tuple",
    "set": "a frozenset or a sorted tuple",
    "bytearray": "bytes",
    **dict.fromkeys(
        ("dict", "defaultdict", "OrderedDict", "Counter", "mappingproxy"),
        "a tuple of pairs, or the frozendict of Python 3.15",
    ),
    "type": "its name or a member of an Enum",
    "function": "a member of an Enum",
}
_RECORD = "a NamedTuple, or a class with @dataclass(frozen=True) and no __eq__ of its own"


class NoKeyError(ValueError):
    """The rules have put a value that has no key into a state, an event or an output.

    Attributes:
        kind: the name of the value's class.
        field: the innermost field that holds it, such as ``ViewLog.seen``; empty if none is known.
    """

    def __init__(self, kind: str, field: str = "") -> None:
        super().__init__(kind, field)
        self.kind, self.field = kind, field
        self._part: object = None

    def __str__(self) -> str:
        holder = f"the field {self.field}" if self.field else "a state, an event or an output"
        return (
            f"{holder} holds a value of the class {self.kind}, so PoQI cannot tell whether two "
            f"states or messages are the same; use {_INSTEAD.get(self.kind, _RECORD)} instead"
        )

    def __reduce__(self) -> tuple[type[Self], tuple[str, str]]:
        return type(self), (self.kind, self.field)

    def _pass(self, whole: _Any) -> None:
        """Note that ``whole`` has the value, or is that value."""
        kind = type(whole)
        names = _list_fields(kind) if is_dataclass(kind) else getattr(kind, "_fields", ())
        for name in names if self._part is not None and not self.field else ():
            if getattr(whole, name) is self._part:
                self.field = self.field or f"{kind.__name__}.{name}"
        self._part = whole


class Unique:
    """The base of the checker's stand-ins for a value; each is the same only as itself."""

    __slots__ = ()


def key_of(value: object) -> Key:
    """Return the key of ``value``, or raise :class:`NoKeyError`."""
    return value if type(value) in _OWN_KEYS else _learn(value, {})[0]


def are_same(one: object, other: object) -> bool:
    """Return whether two values have the same key; this looks only as far as it must."""
    if one is other:
        return True
    if (kind := type(one)) is not type(other):
        return False
    if kind in _OWN_KEYS:
        return one == other
    try:
        if (split := _find_split(kind)) is None:
            return False
        parts, others = split(one), split(other)
        for part, its in zip(parts, others, strict=False):
            if part is not its and not are_same(part, its):
                return False
    except NoKeyError as error:
        error._pass(one)
        raise
    return len(parts) == len(others)


def distinct[Value](values: Iterable[Value]) -> list[Value]:
    """Return each of ``values`` once, in the order of their first occurrences."""
    return [*{key_of(value): value for value in values}.values()]


def require_keys(outputs: Iterable[object]) -> None:
    """Raise :class:`NoKeyError` for a result that has no key, before anything hashes it.

    Messages are left to whoever numbers them.
    """
    for output in outputs:
        if not isinstance(output, _SENT_OR_REMARKS):
            key_of(output)


class KeyedNumbering[Value](Numbering[Value]):
    """A numbering in which only values with the same key share a number.

    It keeps the keys of the parts of its values, since a state shares most with the one before it.
    """

    def __init__(self) -> None:
        super().__init__()
        self._known: _Known = {}

    def number(self, value: Value) -> int:
        """Return the number of ``value``; a new value gets the next number."""
        size, following = len(self._known), len(self.values)
        number = self._numbers.setdefault(self._key(value), following)
        if number == following:
            self.values.append(value)
        else:
            self._forget_since(size)
        return number

    def __contains__(self, value: Value) -> bool:
        size = len(self._known)
        is_known = self._key(value) in self._numbers
        self._forget_since(size)
        return is_known

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"_known": {}}  # The values of a copy have other identities.

    def _key(self, value: Value) -> _Any:
        if type(value) in _OWN_KEYS:
            return value
        return (self._known.get(id(value)) or _learn(value, self._known))[0]

    def _forget_since(self, size: int) -> None:
        for _ in range(len(self._known) - size):
            self._known.popitem()


def _learn(value: object, known: _Known) -> tuple[Key, object]:
    """Add ``value`` and its parts to ``known``, and return its entry."""
    kind = type(value)
    key: list[object] = [kind]
    try:
        if (split := _find_split(kind)) is None:
            key.append(value)
        else:
            for part in split(value):
                if type(part) in _OWN_KEYS:
                    key.append(part)
                else:
                    key.append((known.get(id(part)) or _learn(part, known))[0])
    except NoKeyError as error:
        error._pass(value)
        raise
    entry = known[id(value)] = tuple(key), value
    return entry


def _build_split(kind: _Any) -> _Split | None:
    """Return how the values of a class are taken apart; None for a :class:`Unique`."""
    if issubclass(kind, Unique):
        return None
    if issubclass(kind, Enum):  # Only members that are made on demand have no name.
        return lambda member: (member._name_,) if member._name_ else (None, member._value_)
    split = _find_split_of_contents(kind)
    if split is None or kind.__hash__ is None:
        raise NoKeyError(kind.__name__)
    covered = {*_list_fields(kind)} if is_dataclass(kind) else set()
    slots = [
        name
        for base in kind.__mro__
        if base is not Fraction
        for name in vars(base)
        if vars(base).get("__slots__") and name not in covered
        if type(vars(base)[name]).__name__ == "member_descriptor"
    ]
    if not (slots or kind.__dictoffset__):
        return split

    def split_with_attributes(value: object) -> Sequence[object]:
        further = [(name, getattr(value, name)) for name in slots if hasattr(value, name)]
        for name, part in getattr(value, "__dict__", {}).items():
            # What a cached property adds follows from the rest.
            if name not in covered and not isinstance(getattr(kind, name, None), cached_property):
                further.append((name, part))
        return *split(value), tuple(further)

    return split_with_attributes


_find_split: Callable[[type], _Split | None] = partial(cache(_build_split))
"""The wrapper keeps this cache from the checker, which empties the others to trace a step."""


def _find_split_of_contents(kind: _Any) -> _Split | None:
    """Return what finds the parts that a class has by its nature; None if it cannot have a key."""
    if kind is bool:
        return lambda truth: (int(truth),)
    for base in kind.__mro__:
        if (split := _find_split_of_base(base)) is not None:
            return split if kind.__eq__ is base.__eq__ and not is_dataclass(kind) else None
    if not (is_dataclass(kind) and _has_generated_equality(kind)):
        return None
    names = _list_fields(kind)
    return lambda record: [getattr(record, name) for name in names]


def _find_split_of_base(base: _Any) -> _Split | None:
    """Return the split for one of Python's or NumPy's immutable classes, and for its subclasses."""
    match base.__module__, base.__name__:
        case "builtins", "tuple":
            return lambda items: items if type(items) is tuple else [*tuple.__iter__(items)]
        case "builtins", "frozenset":
            return lambda items: [*frozenset.__iter__(items)]
        case "builtins", "frozendict":
            return lambda items: [part for pair in base.items(items) for part in pair]
        case "builtins", "int" | "str" | "bytes":
            return base.__getnewargs__  # type: ignore[no-any-return]
        case ("builtins", "float" | "complex") | ("decimal", "Decimal"):
            return lambda number: (base.__repr__(number),)  # 0.0 is not -0.0, nor 1.0 1.00.
        case "fractions", "Fraction":
            return Fraction.as_integer_ratio
        case "numpy", name if name.rstrip("0123456789") in ("bool", "int", "uint", "float"):
            return lambda number: (number.tobytes(),)
    return None


def _has_generated_equality(kind: _Any) -> bool:
    options, code = kind.__dataclass_params__, getattr(kind.__eq__, "__code__", None)
    return bool(options.frozen and options.eq and code and code.co_filename == "<string>")


def _list_fields(kind: _Any) -> tuple[str, ...]:
    return tuple(field.name for field in fields(kind))

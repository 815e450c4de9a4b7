"""Freeze process attributes into hashable copies and back; reject uncopyable objects.

A search compares and stores states, so a process state consists of *frozen* values, which are
immutable and hashable (:func:`freeze_together`).  Each step gets fresh mutable objects from
:func:`thaw`, so that runs cannot affect each other.  Aliasing is preserved: an entry that is in
both a list and a queue stays one object (:class:`Shared`).

Frozen values are compared with their types (:func:`same_types`).  ``Prepare(0, 1)`` equals
``Commit(0, 1)`` in Python if both are named tuples, and ``1`` equals ``True``, but in a protocol
they mean different things.  An object whose ``==`` may ignore a part of it is taken apart, so that
no ``__eq__`` of a user's class decides whether two states are the same.
"""

from array import array
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from copy import copy
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cached_property, partial
from itertools import repeat
from operator import is_
from sys import stdlib_module_names
from types import (
    BuiltinFunctionType,
    CellType,
    FunctionType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import NamedTuple, Protocol, TypeAlias, TypeVar, cast
from weakref import ReferenceType

from poqi_checker.actors.processes.order import (
    STANDS_FOR,
    WATCHED,
    ReversedFrozenSet,
    ReversedSet,
    Shuffle,
    has_unsteady_order,
)
from poqi_checker.system import ModelError
from poqi_core.interning import Numbering

Value = TypeVar("Value")


def _kind(value: object) -> type:
    """Return the type of a value, mapping NumPy scalars to ``int``, ``float`` or ``bool``."""
    kind = type(value)
    if kind.__module__ == "numpy" and hasattr(value, "item"):
        kind = type(value.item())
    return kind


def same_types(one: object, other: object) -> bool:
    """Return whether two equal values also agree in what ``==`` ignores, such as their types."""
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
        kinds = {*map(type, one), *map(type, other)}
        if len(kinds) < 2 and kinds <= PLAIN:
            return True
        twins = {part: part for part in other}
        return all(same_types(part, twins[part]) for part in one if part in twins)
    if is_dataclass(one):
        pairs = [(getattr(one, each.name), getattr(other, each.name)) for each in fields(one)]
        return all(part is its or (part == its and same_types(part, its)) for part, its in pairs)
    if type(one).__module__ in ("decimal", "datetime") or type(one) is range:
        return repr(one) == repr(other)  # 1.0 equals 1.00, and noon in Paris equals 11 in London.
    return True


class Strict:
    """A wrapper that equals another only if their values also have the same types."""

    __slots__ = ("value",)

    def __init__(self, value: Hashable) -> None:
        self.value = value

    def __hash__(self) -> int:
        return hash(self.value)

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, Strict)
            and self.value == other.value
            and same_types(self.value, other.value)
        )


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

    def copied(self) -> "StrictNumbering[Value]":
        """Return a copy, which numbers further values by itself."""
        numbering: StrictNumbering[Value] = StrictNumbering()
        numbering.values, numbering._numbers = self.values.copy(), self._numbers.copy()
        numbering._twins = {value: numbers.copy() for value, numbers in self._twins.items()}
        return numbering

    def equals(self, value: Value) -> list[int]:
        """Return the indices in :attr:`values` of all values that compare equal to ``value``."""
        first = self._numbers.get(value)
        return [] if first is None else [first, *self._twins.get(value, ())]


PLAIN = frozenset({int, str, bool, float, type(None), bytes})
"""The most common immutable types, whose values need no freezing."""

_SEQUENCES = (list, deque, bytearray, array)
_PRIMITIVES = (tuple, frozenset, int, str, bytes, float, complex)
"""Immutable built-in types; a user's subclass of one can still have mutable attributes."""


class _Call(Protocol):
    """The type of a function or a class that can be called with any arguments."""

    def __call__(self, *arguments: object, **named: object) -> object: ...


_Partial: TypeAlias = tuple[_Call, tuple[object, ...], dict[str, object]]
"""The ``(func, args, keywords)`` of a ``functools.partial``."""

_BASES: tuple[type, ...] = (
    *(OrderedDict, defaultdict, dict, set, SimpleNamespace),
    *_SEQUENCES,
    *_PRIMITIVES,
)
"""Standard types whose instances the checker can copy, including instances of subclasses."""

_IN_PYTHON = 1 << 9
"""Flag that decides whether an object can be frozen by copying its attributes.

This bit of ``__flags__`` is set for classes written in Python.  Instances of C classes can hold
data outside their attributes, and the copy would miss that data.
"""


class Frozen(NamedTuple):
    """An immutable, hashable copy of a mutable object.

    Attributes:
        content: the elements of a container, or the items of a dictionary.
        made_with: an extra argument that is needed to rebuild the object, such as the factory of a
            ``defaultdict``, the ``maxlen`` of a ``deque`` or the type code of an ``array``.  If the
            object's class extends ``int`` or another of the :data:`_PRIMITIVES`, the argument is
            the underlying value, such as 5.
        attributes: the instance attributes, as ``(name, frozen value)`` pairs.
    """

    kind: type
    content: tuple[Hashable, ...] | frozenset[Hashable] = ()
    made_with: Hashable = None
    attributes: tuple[tuple[str, Hashable], ...] = ()

    def __str__(self) -> str:
        return str(thaw(self))


class Shared(NamedTuple):
    """A frozen copy of an object with several references, such as an entry in two lists.

    Attributes:
        number: identifies the object; all references to it carry the same number.
    """

    number: int
    content: Hashable


class _Freezing:
    """One pass over an object graph, which makes an immutable copy of each object.

    The first pass also detects shared objects: mutable objects that are referenced more than once.
    If there are any, a second pass copies the graph again and gives each shared object a number.

    Attributes:
        in_order: whether dictionaries keep the order of their keys.
        met: the ``id`` of each mutable object, once per reference to it.
        shared: None in the first pass.  In the second, maps the ``id`` of each shared object to its
            :attr:`Shared.number`, or to None until the object is visited.
    """

    __slots__ = ("in_order", "met", "shared")

    def __init__(self, shared: dict[int, int | None] | None = None) -> None:
        self.in_order, self.shared = True, shared
        self.met: list[int] = []

    def freeze(self, value: object) -> Hashable:
        """Return an immutable, hashable copy of ``value``."""
        kind = type(value)
        if kind in PLAIN:
            return value
        freezer, can_change, _, _, _ = _class(kind)
        if not can_change:
            return freezer(value, self)
        self.met.append(id(value))
        if self.shared is None or id(value) not in self.shared:
            return freezer(value, self)
        number = self.shared[id(value)]
        if number is None:
            number = sum(one is not None for one in self.shared.values())
            self.shared[id(value)] = number
        return Shared(number, freezer(value, self))

    def freeze_all(self, values: Iterable[object]) -> list[Hashable]:
        return [value if type(value) in PLAIN else self.freeze(value) for value in values]

    def attributes(self, value: object) -> tuple[tuple[str, Hashable], ...]:
        """Return the attributes of ``value`` as ``(name, frozen value)`` pairs."""
        known = _class(type(value))
        held = {name: getattr(value, name) for name in known.slots if hasattr(value, name)}
        held |= getattr(value, "__dict__", {})
        for name in known.cached:
            held.pop(name, None)
        return tuple([(name, self.freeze(part)) for name, part in held.items()])


def freeze_together(values: Sequence[object], in_order: Sequence[bool] = ()) -> list[Hashable]:
    """Return immutable copies of several values, preserving aliasing among them.

    :func:`thaw` converts the copies back.  Dictionaries keep the order of their keys, except in
    those values for which ``in_order`` has False.  If objects are shared, all keep it.

    Raises:
        ModelError: an object cannot be copied; the message names its class.
    """
    freezing, found = _Freezing(), list[Hashable]()
    try:
        for value, freezing.in_order in zip(values, in_order or repeat(True), strict=False):
            found.append(value if type(value) in PLAIN else freezing.freeze(value))
    except RecursionError:
        raise ModelError(
            "a process cannot remember an object that contains itself; let it hold a number or a "
            "name instead"
        ) from None
    met = freezing.met
    if len(met) > 1 and len(set(met)) < len(met):
        shared = dict.fromkeys(one for one, places in Counter(met).items() if places > 1)
        return _Freezing(shared).freeze_all(values)
    return found


def freeze(value: object) -> Hashable:
    """Return an immutable, hashable copy of ``value``; :func:`thaw` converts it back.

    Raises:
        ModelError: an object cannot be copied; the message names its class.
    """
    return freeze_together([value])[0]


def without_order(frozen: Hashable) -> Hashable:
    """Return a frozen value as ``==`` sees it: without the order of its dictionaries."""
    return freeze_together([thaw(frozen)], [False])[0]


_Freezer: TypeAlias = Callable[[object, _Freezing], Hashable]


def _keep(value: Hashable, freezing: _Freezing) -> Hashable:
    return value


def _maker(value: object) -> _Call:
    """Return a function that turns an iterable into an object of the same type as ``value``.

    ``value`` is a tuple, a named tuple or a set.
    """
    return cast("_Call", getattr(value, "_make", type(value)))


def _freeze_tuple(value: tuple[object, ...], freezing: _Freezing) -> Hashable:
    parts = freezing.freeze_all(value)
    unchanged = all(map(is_, parts, value))
    return value if unchanged else _maker(value)(parts)


def _freeze_frozenset(value: frozenset[Hashable], freezing: _Freezing) -> Hashable:
    parts = freezing.freeze_all(value)
    is_frozen = type(value) is not ReversedFrozenSet and all(map(is_, parts, value))
    return value if is_frozen else frozenset(parts)


def _freeze_primitive(value: Hashable, freezing: _Freezing) -> Hashable:
    """Freeze an object whose class inherits from an immutable type, such as ``int``."""
    base: type = next(one for one in _PRIMITIVES if isinstance(value, one))
    attributes = freezing.attributes(value)
    if attributes or _has_own_equality(type(value)):
        return Frozen(type(value), (), freezing.freeze(base(value)), attributes)
    return _freeze_tuple(value, freezing) if isinstance(value, tuple) else value


def _freeze_constant_record(value: Hashable, freezing: _Freezing) -> Hashable:
    """Freeze an instance of a frozen dataclass, whose fields can still hold mutable objects."""
    attributes = freezing.attributes(value)
    compared = _class(type(value)).compared
    if any(name not in compared for name, _ in attributes):
        return Frozen(type(value), (), None, attributes)
    if all(part is getattr(value, name) for name, part in attributes):
        return value
    if all(thaw(part) is part for _, part in attributes):  # It has a reversed set.
        return _with_attributes(value, attributes)
    return Frozen(type(value), (), None, attributes)


def _with_attributes(record: Value, attributes: Iterable[tuple[str, object]]) -> Value:
    """Return a copy of an instance of a frozen dataclass, with other ``attributes``."""
    record = copy(record)
    for name, part in attributes:
        object.__setattr__(record, name, part)
    return record


def _freeze_record(value: object, freezing: _Freezing) -> Hashable:
    return Frozen(type(value), (), None, freezing.attributes(value))


def _freeze_foreign(value: Hashable, freezing: _Freezing) -> Hashable:
    """Return an instance of a C class unchanged, treating it as immutable.

    Raises:
        ModelError: the instance has attributes and is therefore mutable, but its C data cannot be
            copied.
    """
    return (_refuse if freezing.attributes(value) else _keep)(value, freezing)


def _added(value: object, freezing: _Freezing) -> tuple[tuple[str, Hashable], ...]:
    """Return the frozen attributes that a user's subclass of ``list``, ``set`` or ``dict`` adds."""
    kind = type(value)
    is_subclass = kind.__flags__ & _IN_PYTHON and kind not in STANDS_FOR
    return freezing.attributes(value) if is_subclass else ()


def _freeze_sequence(value: list[object], freezing: _Freezing) -> Hashable:
    made_with = getattr(value, "maxlen", getattr(value, "typecode", None))
    parts = tuple(freezing.freeze_all(value))
    return Frozen(type(value), parts, made_with, _added(value, freezing))


def _freeze_set(value: set[Hashable], freezing: _Freezing) -> Hashable:
    kind = STANDS_FOR.get(type(value), type(value))
    parts = value if freezing.shared is None else sorted(value, key=repr)
    return Frozen(kind, frozenset(freezing.freeze_all(parts)), None, _added(value, freezing))


def _freeze_dict(value: dict[Hashable, object], freezing: _Freezing) -> Hashable:
    kind = STANDS_FOR.get(type(value), type(value))
    has_order = freezing.in_order or kind not in WATCHED
    # ``dict.items`` does not count as reading the order of a dictionary from a ``Shuffle``.
    pairs = value.items() if has_order else dict.items(value)
    frozen = [(freezing.freeze(key), freezing.freeze(part)) for key, part in pairs]
    factory = freezing.freeze(getattr(value, "default_factory", None))
    content = tuple(frozen) if has_order or len(frozen) < 2 else frozenset(frozen)
    return Frozen(kind, content, factory, _added(value, freezing))


def _freeze_partial(value: partial[object], freezing: _Freezing) -> Hashable:
    return Frozen(type(value), (), freezing.freeze((value.func, value.args, value.keywords)))


_functions: dict[Hashable, FunctionType] = {}
"""Cache of nested functions and lambdas, by code object.

Each call of the enclosing method creates a new function object; the first one represents them all.
"""


def _freeze_function(value: FunctionType, freezing: _Freezing) -> Hashable:
    if "<locals>" not in value.__qualname__:
        return value
    defaults = value.__defaults__, value.__kwdefaults__
    frozen: object = freezing.freeze(defaults)
    if not value.__closure__ and frozen is defaults:
        return _functions.setdefault((value.__code__, cast("Hashable", frozen)), value)
    _functions.setdefault(value.__code__, value)
    cells = freezing.freeze_all(cell.cell_contents for cell in value.__closure__ or ())
    return Frozen(FunctionType, (frozen, *cells), value.__code__)


def _freeze_method(value: MethodType, freezing: _Freezing) -> Hashable:
    if isinstance(value.__self__, type | ModuleType | None):
        return value
    name = value.__name__
    raise ModelError(
        f"a process cannot remember the method {name}, which belongs to a single copy of its "
        f"object; remember the name, and call getattr(self, {name!r})"
    )


def _refuse(value: object, freezing: _Freezing) -> Hashable:
    name = type(value).__name__
    raise ModelError(
        f"a process cannot remember an object of the class {name}, which cannot be copied; "
        f"make {name} a dataclass or a NamedTuple, or do without it"
    )


class _Class(NamedTuple):
    """How to freeze the instances of a class.

    Attributes:
        can_change: whether instances are mutable, so that aliasing matters.
        compared: the fields of a frozen dataclass that its ``==`` is known to compare.
        cached: the cached properties of a frozen dataclass, which follow from its fields.
    """

    freezer: _Freezer
    can_change: bool
    slots: tuple[str, ...]
    compared: frozenset[str] = frozenset()
    cached: tuple[str, ...] = ()


_classes: dict[type, _Class] = {}


def _class(kind: type) -> _Class:
    known = _classes.get(kind)
    if known is None:
        freezer, can_change = _freezer_of(kind)
        known = _Class(cast("_Freezer", freezer), can_change, _slots(kind))
        if freezer is _freeze_constant_record:
            cached = (
                it for it in dir(kind) if isinstance(getattr(kind, it, None), cached_property)
            )
            known = known._replace(compared=_compared_fields(kind), cached=tuple(cached))
        _classes[kind] = known
    return known


def _compared_fields(kind: type) -> frozenset[str]:
    """Return the fields that ``==`` of a dataclass compares; none if the user has written it."""
    code = getattr(vars(kind).get("__eq__"), "__code__", None)
    is_generated = code is not None and code.co_qualname.startswith("__create_fn__")
    return frozenset(field.name for field in fields(kind) if field.compare and is_generated)


def _has_own_equality(kind: type) -> bool:
    """Return whether ``==`` of a class is written in Python."""
    return isinstance(kind.__eq__, FunctionType)


def _freezer_of(kind: type) -> tuple[object, bool]:
    """Return ``(freezing function, whether instances are mutable)`` for a class."""
    in_python = bool(kind.__flags__ & _IN_PYTHON)
    if kind is FunctionType:
        return _freeze_function, False
    if kind in (MethodType, BuiltinFunctionType):
        return _freeze_method, False
    if kind is ReversedFrozenSet:
        return _freeze_frozenset, False
    if issubclass(kind, Enum | type):
        return _keep, False
    if issubclass(kind, _SEQUENCES):
        return _freeze_sequence, True
    if issubclass(kind, set | dict):
        return _freeze_set if issubclass(kind, set) else _freeze_dict, True
    if issubclass(kind, _PRIMITIVES):
        if in_python and (kind.__dictoffset__ or _slots(kind)):
            return _freeze_primitive, True
        if _has_own_equality(kind):
            return _freeze_primitive, False
        freezers = {tuple: _freeze_tuple, frozenset: _freeze_frozenset}
        found = (freezer for base, freezer in freezers.items() if issubclass(kind, base))
        return next(found, _keep), False
    if issubclass(kind, partial):
        return _freeze_partial, False
    if issubclass(kind, ReferenceType) or not any(
        name in vars(one) for one in kind.__mro__[:-1] for name in ("__eq__", "__call__")
    ):
        return _refuse, False
    parameters = vars(kind).get("__dataclass_params__")
    if parameters is not None and parameters.frozen and kind.__hash__ is not None:
        return _freeze_constant_record, False
    if all(one.__flags__ & _IN_PYTHON or one is SimpleNamespace for one in kind.__mro__[:-1]):
        is_known = kind.__module__.partition(".")[0] in stdlib_module_names
        # Hashable objects of the standard library, such as fractions and paths, count as immutable.
        if is_known and kind.__hash__ is not None:
            return _keep, False
        return _freeze_record, True
    return _refuse if kind.__hash__ is None else _freeze_foreign, False


def _slots(kind: type) -> tuple[str, ...]:
    """Return the names of the attributes in ``__slots__`` of a class and its base classes."""
    found = list[str]()
    for one in kind.__mro__:
        slots = vars(one).get("__slots__", ())
        for name in (slots,) if isinstance(slots, str) else slots:
            is_private = name.startswith("__") and not name.endswith("__")
            found.append(f"_{one.__name__.lstrip('_')}{name}" if is_private else name)
    return tuple(name for name in found if name not in ("__dict__", "__weakref__"))


def thaw(
    value: object, shared: dict[int, object] | None = None, shuffle: Shuffle | None = None
) -> object:
    """Rebuild the original value from a frozen one, with fresh mutable objects.

    Args:
        value: the result of :func:`freeze`.
        shared: an initially empty memo of the objects with several references.  Pass the same
            dictionary for all values from one call of :func:`freeze_together`.
        shuffle: gives other orders to sets, and to dictionaries that were frozen without theirs.
    """
    kind = type(value)
    if kind in PLAIN:
        return value
    if isinstance(value, Frozen):
        return _thawed(value, {} if shared is None else shared, shuffle)
    if isinstance(value, Shared):
        shared = {} if shared is None else shared
        if value.number not in shared:
            shared[value.number] = thaw(value.content, shared, shuffle)
        return shared[value.number]
    if isinstance(value, tuple | frozenset):
        own = [thaw(part, shared, shuffle) for part in value]
        is_same = all(map(is_, own, value))
        if kind is frozenset and shuffle is not None and has_unsteady_order(value):
            shuffle.has_sets = True
            return ReversedFrozenSet(value if is_same else frozenset(own))
        return value if is_same else _maker(value)(own)
    if shuffle is not None and _class(kind).freezer is _freeze_constant_record:
        held = [(name, thaw(it, shared, shuffle)) for name, it in _Freezing().attributes(value)]
        if any(part is not getattr(value, name) for name, part in held):
            return _with_attributes(value, held)
    return value


def _thawed(frozen: Frozen, shared: dict[int, object], shuffle: Shuffle | None) -> object:
    """Make a new object from its immutable copy; the arguments are those of :func:`thaw`."""
    kind, content, made_with, attributes = frozen
    lacks_order = kind in WATCHED and isinstance(content, frozenset)
    parts = [
        part if type(part) in PLAIN else thaw(part, shared, shuffle)
        # Sort dictionaries frozen without their order, so that equal ones thaw identically.
        for part in (_sorted(content) if lacks_order else content)
    ]
    if kind is list:
        return parts
    if kind is set:
        if shuffle is None or not has_unsteady_order(content):
            return set(parts)
        shuffle.has_sets = True
        return ReversedSet(parts)
    held = [(name, thaw(part, shared, shuffle)) for name, part in attributes]
    if lacks_order and shuffle is not None:
        parts, on_read = shuffle.arranged(frozen, parts)
        kind, held = WATCHED[kind], [*held, ("on_read", on_read)]
    one = _new_object(kind, parts, thaw(made_with, shared, shuffle))
    for name, part in held:
        object.__setattr__(one, name, part)
    return one


def _new_object(kind: type, parts: list[object], made_with: object) -> object:
    """Create an instance of ``kind`` without setting its attributes.

    ``parts`` holds the elements if the instance is a container.  For ``made_with``, see
    :class:`Frozen`.
    """
    one: object
    if kind is FunctionType:
        first = _functions[made_with]
        defaults, keywords = cast("tuple[tuple[object, ...], dict[str, object]]", parts[0])
        closure = tuple(map(CellType, parts[1:]))
        made = FunctionType(first.__code__, first.__globals__, first.__name__, defaults, closure)
        made.__kwdefaults__ = keywords
        return made
    if issubclass(kind, partial):
        function, arguments, keywords = cast("_Partial", made_with)
        return cast("_Call", kind)(function, *arguments, **keywords)
    base = next((one for one in _BASES if issubclass(kind, one)), object)
    new, begin = (cast("_Call", getattr(base, name)) for name in ("__new__", "__init__"))
    given = () if made_with is None else (made_with,)
    if base is array:
        return new(kind, made_with, parts)
    one = new(kind, *(given if base in _PRIMITIVES else ()))
    if issubclass(kind, dict):
        begin(one, *given)
        put = cast("_Call", vars(base).get("__setitem__", dict.__setitem__))
        for key, part in cast("list[tuple[object, object]]", parts):
            put(one, key, part)
    elif issubclass(kind, (*_SEQUENCES, set)):
        begin(one, parts, *given)
    return one


def _sorted(values: Iterable[Hashable]) -> Sequence[Hashable]:
    try:
        return sorted(values)  # type: ignore[type-var]
    except TypeError:
        return sorted(values, key=repr)

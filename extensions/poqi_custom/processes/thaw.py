"""Rebuild objects from their frozen forms (:mod:`.frozen`), without calling their constructors.

A mutable object is created empty and filled afterwards, so that its parts can refer back to it.
"""

from array import array
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from copy import copy
from dataclasses import fields
from functools import partial
from operator import is_
from types import (
    BuiltinFunctionType,
    CellType,
    FunctionType,
    MethodType,
    MethodWrapperType,
    SimpleNamespace,
)
from typing import TYPE_CHECKING, Protocol, cast

from poqi_checker.system import ModelError
from poqi_custom.processes.frozen import (
    OWNER,
    PLAIN,
    STEADY,
    Frozen,
    Link,
    Outside,
    PickleRecipe,
    Shared,
    is_immutable,
    is_open,
    sorting_text,
)
from poqi_custom.processes.order import (
    WATCHED,
    ReversedFrozenSet,
    ReversedSet,
    Shuffle,
)
from poqi_traces.custom.fields import equals_only_itself, fields_of, once_per_class, slots_of

if TYPE_CHECKING:
    from numpy import dtype, float64


Memo = dict[int, object]
"""The objects with several references that are rebuilt so far, by :attr:`.Shared.number`."""

OWNER_KEY, _WAITING_KEY, FIRST_FREE_KEY = -1, -2, -3
"""Further keys of a :data:`Memo`: of the process, and of the sets that wait to be filled."""

SEQUENCES = (list, deque, bytearray, array)
PRIMITIVES = (tuple, frozenset, int, str, bytes, float, complex)
"""Immutable built-in types; a user's subclass of one can still have mutable attributes."""
METHODS = (MethodType, BuiltinFunctionType, MethodWrapperType)

_BASES: tuple[type, ...] = (
    *(OrderedDict, defaultdict, dict, set, SimpleNamespace),
    *SEQUENCES,
    *PRIMITIVES,
)
"""Standard types whose instances the checker can copy, including instances of subclasses."""

_IN_CYCLE = (
    "a process cannot remember a tuple or a frozenset that is needed to build one of its own "
    "elements; use a list or a set"
)

WRAPPER_NAMES = "__module__", "__name__", "__qualname__"
"""What ``functools.wraps`` sets in a function, beside its attributes."""

FUNCTIONS: dict[Hashable, FunctionType] = {}
"""Cache of nested functions and lambdas, by code object.

Each call of the enclosing method creates a new function object; the first one represents them all.
"""


class AnyCall(Protocol):
    """The type of a function or a class that can be called with any arguments."""

    def __call__(self, *arguments: object, **named: object) -> object:
        """Call it."""


type _Partial = tuple[AnyCall, tuple[object, ...], dict[str, object]]
"""The ``(func, args, keywords)`` of a ``functools.partial``."""


def maker_of(value: object) -> AnyCall:
    """Return a function that turns an iterable into an object of the same type as ``value``.

    ``value`` is a tuple, a named tuple or a set.
    """
    return cast("AnyCall", getattr(value, "_make", type(value)))


def with_attributes[Value](record: Value, attributes: Iterable[tuple[str, object]]) -> Value:
    """Return a copy of an instance of a frozen dataclass, with other ``attributes``."""
    record = copy(record)
    for name, part in attributes:
        object.__setattr__(record, name, part)
    return record


def thaw(value: object, shared: Memo | None = None, shuffle: Shuffle | None = None) -> object:
    """Rebuild the original value from a frozen one, with fresh mutable objects.

    Args:
        value: the result of :func:`.freeze`.
        shared: a memo that is empty at first, or has the process under :data:`OWNER_KEY`.  Pass the
            same one for all values from one call of :func:`.freeze_together`.
        shuffle: gives other orders to sets, and to dictionaries that were frozen without theirs.

    Raises:
        ModelError: an immutable container is in a cycle that cannot be built again.
    """
    kind = type(value)
    if kind in PLAIN or id(value) in STEADY:
        return value
    if shared is None:
        shared = {}
    if isinstance(value, Frozen):
        return _thawed(value, shared, shuffle)
    if isinstance(value, tuple | frozenset):
        if kind is Shared or kind is Link:
            return _referred_to(cast("Shared | Link", value), shared, shuffle)
        own = [thaw(part, shared, shuffle) for part in value]
        is_same = all(map(is_, own, value, strict=False))
        if kind is frozenset and shuffle is not None and shuffle.reverses(value):
            shuffle.has_sets = True
            return ReversedFrozenSet(value if is_same else frozenset(own))
        return value if is_same else maker_of(value)(own)
    if isinstance(value, Outside):
        if value.is_of_process and OWNER_KEY not in shared:
            return value
        return shared[OWNER_KEY] if value is OWNER else value.value
    if shuffle is not None and (names := _constant_fields(kind)):
        held = [(name, it) for name, it in fields_of(value).items() if name in names]
        shuffled = [(name, thaw(it, shared, shuffle)) for name, it in held]
        if any(new is not old for (_, new), (_, old) in zip(shuffled, held, strict=True)):
            return with_attributes(value, shuffled)
    return value


@once_per_class
def _constant_fields(kind: type) -> frozenset[str]:
    """Return the names of the fields of a frozen dataclass; none for any other class."""
    parameters = vars(kind).get("__dataclass_params__")
    is_constant = parameters is not None and parameters.frozen
    return frozenset(field.name for field in (fields(kind) if is_constant else ()))


def _referred_to(reference: Shared | Link, shared: Memo, shuffle: Shuffle | None) -> object:
    """Return the one object for all references with the same number."""
    number = reference.number
    if number in shared:
        return shared[number]
    if isinstance(reference, Link):
        raise ModelError(_IN_CYCLE)
    content, is_outermost = reference.content, _WAITING_KEY not in shared
    if not isinstance(content, Frozen):  # A subclass of an immutable type, without attributes.
        return shared.setdefault(number, thaw(content, shared, shuffle))
    if is_outermost:
        shared[_WAITING_KEY] = []
    one = shared[number] = _thawed(content, shared, shuffle, number)
    if is_outermost:
        for fill in cast("list[Callable[[], None]]", shared.pop(_WAITING_KEY)):
            fill()
    return one


def _thawed(
    frozen: Frozen, shared: Memo, shuffle: Shuffle | None, number: int | None = None
) -> object:
    """Make a new object from its immutable copy, and put it into ``shared`` under ``number``.

    The parts are rebuilt in the order of their freezing, so that each link finds its object.
    """
    kind, content, made_with, attributes = frozen
    if number is None:
        if kind is list:
            return _all_thawed(content, shared, shuffle)
        if kind is set and is_immutable(content):
            return _set_of_immutables(content, shared, shuffle)
    if kind is CellType:
        return _thawed_cell(frozen, shared, shuffle, number)
    base = _base_of(kind)
    if base is None:
        return _built_at_once(frozen, shared, shuffle)
    if base is set:
        return _thawed_set(frozen, shared, shuffle, number)
    lacks_order = kind in WATCHED and type(content) is not tuple
    is_watched = lacks_order and shuffle is not None
    argument = (
        None if made_with is None or base is defaultdict else thaw(made_with, shared, shuffle)
    )
    if type(made_with) is PickleRecipe:
        one = _cooked(cast("PickleRecipe", argument))
    else:
        one = _blank(WATCHED[kind] if is_watched else kind, base, argument)
    if number is not None:
        shared[number] = one
    if content:
        # Sort dictionaries frozen without their order, so that equal ones thaw identically.
        parts = _all_thawed(
            _sorted(content) if isinstance(content, frozenset) else content, shared, shuffle
        )
        if is_watched and shuffle is not None:
            parts, on_read = shuffle.arranged(frozen, parts)
            object.__setattr__(one, "on_read", on_read)
        if base in SEQUENCES:
            cast("AnyCall", vars(base)["extend"])(one, parts)
        elif _must_wait((item[0] for item in cast("Iterable[tuple[object]]", content)), shared):
            cast("list[object]", shared[_WAITING_KEY]).append(partial(_put, one, base, parts))
        else:
            _put(one, base, parts)
    if base is defaultdict:
        object.__setattr__(one, "default_factory", thaw(made_with, shared, shuffle))
    if attributes:
        _set_fields(one, attributes, shared, shuffle)
    return one


def _set_fields(
    one: object, attributes: Iterable[tuple[str, Hashable]], shared: Memo, shuffle: Shuffle | None
) -> None:
    """Set fields without calling ``__setattr__``, or a property that has the name of one."""
    slots = slots_of(type(one))
    for name, part in attributes:
        value = part if type(part) in PLAIN else thaw(part, shared, shuffle)
        if name in slots:
            object.__setattr__(one, name, value)
        else:
            object.__getattribute__(one, "__dict__")[name] = value


def _all_thawed(parts: Iterable[Hashable], shared: Memo, shuffle: Shuffle | None) -> list[object]:
    return [
        it if type(it) in PLAIN or id(it) in STEADY else thaw(it, shared, shuffle) for it in parts
    ]


@once_per_class
def _base_of(kind: type) -> type | None:
    """Return the standard type that a class extends; None if an instance cannot begin empty."""
    if kind in (FunctionType, frozenset, *METHODS) or issubclass(kind, partial):
        return None
    return next((one for one in _BASES if issubclass(kind, one)), object)


def _blank(kind: type, base: type, made_with: object) -> object:
    """Create an instance without elements and attributes; see :attr:`.Frozen.made_with`."""
    new = cast("AnyCall", base.__new__)
    if made_with is not None and (base is array or base in PRIMITIVES):
        return new(kind, made_with)
    one = new(kind)
    if base is deque:
        cast("AnyCall", deque.__init__)(one, (), made_with)
    return one


def _cooked(recipe: PickleRecipe) -> object:
    one = cast("AnyCall", recipe.function)(*cast("tuple[object, ...]", recipe.arguments))
    if recipe.state is not None:
        one.__setstate__(recipe.state)  # type: ignore[attr-defined]
    return one


def array_of(content: bytes | list[object], kind: dtype[float64], shape: tuple[int, ...]) -> object:
    """Make an array of NumPy from its bytes, or from the objects in it."""
    import numpy as np  # Lazy import: it is slow, and loaded already if a state has an array.

    if isinstance(content, bytes):
        return np.ndarray(shape, kind, bytearray(content)).copy()
    return np.fromiter(content, kind, len(content)).reshape(shape).copy()


def _must_wait(keys: Iterable[object], shared: Memo) -> bool:
    """Return whether the hash of some frozen key may need an object that is not complete yet."""
    return _WAITING_KEY in shared and any(type(key) not in PLAIN and is_open(key) for key in keys)


def _put(one: object, base: type, items: Iterable[object]) -> None:
    put = cast("AnyCall", vars(base).get("__setitem__", dict.__setitem__))
    for key, part in cast("Iterable[tuple[object, object]]", items):
        put(one, key, part)


def _thawed_cell(
    frozen: Frozen, shared: Memo, shuffle: Shuffle | None, number: int | None
) -> CellType:
    cell = CellType()
    if number is not None:
        shared[number] = cell
    (cell.cell_contents,) = _all_thawed(frozen.content, shared, shuffle)
    return cell


def _set_of_immutables(
    content: Collection[Hashable], shared: Memo, shuffle: Shuffle | None
) -> set[object]:
    if shuffle is None:
        return set(iter(content))  # A direct copy of a set can have another order.
    parts = _all_thawed(content, shared, shuffle)
    if not shuffle.reverses(content):
        return set(parts)
    shuffle.has_sets = True
    return ReversedSet(parts)


def _thawed_set(
    frozen: Frozen, shared: Memo, shuffle: Shuffle | None, number: int | None
) -> set[object]:
    kind, content, _, attributes = frozen
    # The order of a set of ordinary objects follows their addresses, so this one gets a fixed one.
    is_fixed = kind is set and len(content) > 1 and any(map(_is_hashed_by_address, content))
    is_reversed = kind is set and shuffle is not None and shuffle.reverses(content)
    if shuffle is not None and (is_fixed or is_reversed):
        shuffle.has_sets = True
    one = cast("set[object]", ReversedSet() if is_fixed or is_reversed else _blank(kind, set, None))
    if number is not None:
        shared[number] = one
    is_sorted = is_fixed and isinstance(content, frozenset)
    parts = _all_thawed(
        sorted(content, key=sorting_text) if is_sorted else content, shared, shuffle
    )
    if is_fixed:
        cast("ReversedSet[object]", one).iterate_as(parts if shuffle is None else parts[::-1])
    if _must_wait(content, shared):
        cast("list[object]", shared[_WAITING_KEY]).append(partial(set.update, one, parts))
    else:
        set.update(one, parts)
    _set_fields(one, attributes, shared, shuffle)
    return one


def _is_hashed_by_address(frozen: object) -> bool:
    if isinstance(frozen, Frozen):
        return equals_only_itself(frozen.kind) or frozen.kind in METHODS
    if isinstance(frozen, Outside | Link):
        return True
    return isinstance(frozen, tuple) and any(map(_is_hashed_by_address, frozen))


def _built_at_once(frozen: Frozen, shared: Memo, shuffle: Shuffle | None) -> object:
    """Make a function, a bound method or a frozenset, each of which needs its parts first."""
    kind, content, made_with, attributes = frozen
    parts = _all_thawed(content, shared, shuffle)
    if kind is MethodType:
        return MethodType(cast("AnyCall", parts[0]), parts[1])
    if kind in METHODS:
        return getattr(parts[0], cast("str", made_with))
    if kind is FunctionType:
        first = FUNCTIONS[made_with]
        defaults, keywords = cast("tuple[tuple[object, ...], dict[str, object]]", parts[0])
        closure = tuple(it if type(it) is CellType else CellType(it) for it in parts[1:])
        made = FunctionType(first.__code__, first.__globals__, first.__name__, defaults, closure)
        made.__kwdefaults__ = keywords
        for name, part in attributes:
            setattr(made, name, thaw(part, shared, shuffle))
        return made
    if kind is frozenset:
        for element, part in zip(content, parts, strict=True):
            if isinstance(type(part).__hash__, FunctionType) and is_open(element):
                raise ModelError(_IN_CYCLE)
        if shuffle is None:
            return frozenset(parts)
        shuffle.has_sets = True
        return ReversedFrozenSet(frozenset(parts))
    function, arguments, keywords = cast("_Partial", thaw(made_with, shared, shuffle))
    return cast("AnyCall", kind)(function, *arguments, **keywords)


def _sorted(values: Iterable[Hashable]) -> Sequence[Hashable]:
    try:
        return sorted(values)  # type: ignore[type-var]
    except TypeError:
        return sorted(values, key=repr)

"""Symbolic values, and how two of them are merged.

An integer or truth value is a term.  Other constants of the program, such as None, texts, members
of enums, classes and functions, stand for themselves.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import count, zip_longest
from typing import NamedTuple, TypeGuard

from poqi_checker.symbolic.terms import (
    Bool,
    Expr,
    Int,
    add,
    and_,
    eq,
    ite_bool,
    ite_int,
    not_,
    or_,
    term,
    times,
)
from poqi_common.source import UnsupportedError

type Value = object
type Case = tuple[Bool, Value]
"""A value, and the condition under which it applies."""
type Path = frozenset[Expr]
"""The conditions under which a part of the code runs."""

serials = count()
"""Tells which of two mutable values is the older one."""


@dataclass(eq=False)
class Either:
    """One of several values of different kinds; exactly one condition is true."""

    cases: list[Case]


@dataclass(eq=False)
class Struct:
    """A named tuple or a frozen data class; ``identity`` is for the operator ``is``."""

    cls: type
    fields: dict[str, Value]
    identity: Int
    merged: tuple[Bool, Struct, Struct] | None = None


class ItemSlot(NamedTuple):
    """A place in a container, which holds ``item`` if ``there`` is true.

    If ``many`` is true, it holds a block of one or more items, of which ``item`` is any one.
    Blocks with the same ``origin`` are equal.
    """

    there: Bool
    item: Value
    many: Bool = False
    origin: Int = 0


@dataclass(eq=False)
class Items:
    """A tuple, range or set.  ``merged`` has its two sources, from which its number follows."""

    slots: list[ItemSlot]
    cls: type = tuple
    merged: tuple[Bool, Items, Items] | None = None


@dataclass(eq=False)
class Shape:
    """A type of tuples of any length; ``known`` items have a slot of their own in an iteration."""

    item: Callable[[Int, Int], Value]
    """Returns an item, given the number of the tuple and an index."""
    known: int


@dataclass(eq=False)
class Vector:
    """A tuple of any length.  Tuples are equal if and only if their numbers are."""

    shape: Shape
    number: Int


@dataclass(eq=False)
class Mask:
    """An integer that is used as a set: its lowest bits, and what a shift by these leaves."""

    bits: list[Bool]
    high: Int
    most: int | None = None
    """A bound on its bit count, if one is plain; it rules out paths without the solver."""


@dataclass(eq=False)
class Opaque:
    """A value that can only be passed on, or compared with another that has this ``name``."""

    name: str
    number: Int
    attributes: tuple[str, ...] = ()
    """The names of its attributes that are integers."""


AMOUNT = "an amount of reward"
"""The name of an opaque fraction; its number is that fraction times a common denominator."""
REWARDS = "the table of rewards"
"""The name of an opaque tuple that has an :data:`AMOUNT` for each node."""


def is_amount(x: Value) -> TypeGuard[Opaque]:
    """Return whether ``x`` is an :data:`AMOUNT`."""
    return isinstance(x, Opaque) and x.name == AMOUNT


def is_rewards(x: Value) -> TypeGuard[Opaque]:
    """Return whether ``x`` is a table of :data:`REWARDS`."""
    return isinstance(x, Opaque) and x.name == REWARDS


@dataclass(eq=False)
class Binding:
    """A variable or attribute: each value that was assigned to it, with the path."""

    writes: list[tuple[Path, Value]] = field(default_factory=list)


@dataclass(eq=False)
class Mutable:
    """A list, a dictionary, whose items are pairs, or an instance of a class with ``__slots__``.

    ``born`` is the path on which it was made; None for a global one, which must not be changed.
    If a list has a ``hidden_as``, code may only add to it; that is its name in a refusal.
    """

    cls: type
    born: Path | None
    slots: list[ItemSlot] = field(default_factory=list)
    cells: dict[str, Binding] = field(default_factory=dict)
    serial: int = field(default_factory=lambda: next(serials))
    hidden_as: str = ""


@dataclass(eq=False)
class Lazy:
    """A generator or other iterator.  It runs as a whole when it is used, and can be used once."""

    run: Callable[[], Items] | None
    serial: int = field(default_factory=lambda: next(serials))


@dataclass(eq=False)
class Native:
    """A function that takes and returns symbolic values."""

    run: object


def is_truth(x: Value) -> TypeGuard[Bool]:
    """Return whether ``x`` is a ``bool``."""
    return type(x) is bool or (isinstance(x, Expr) and x.is_bool)


def is_number(x: Value) -> bool:
    """Return whether ``x`` is an ``int`` or a ``bool``."""
    return type(x) in (int, bool, Expr, Mask)


def cases_of(x: Value) -> list[Case]:
    """Return the alternatives of ``x``; only an :class:`Either` has several."""
    return x.cases if isinstance(x, Either) else [(True, x)]


def leaves_of(x: Value) -> Iterator[Value]:
    """Yield the parts of ``x`` other than alternatives, records and tuples of known items."""
    if isinstance(x, Either | Struct):
        for part in x.fields.values() if isinstance(x, Struct) else (case for _, case in x.cases):
            yield from leaves_of(part)
    elif isinstance(x, Items) and x.cls is tuple:
        for slot in x.slots:
            yield from leaves_of(slot.item)
    else:
        yield x


def sources_of(x: Value) -> list[Case]:
    """Return the values from which a record was merged; exactly one condition is true."""
    found: dict[int, Case] = {}
    if isinstance(x, Struct) and x.merged is not None:
        cases: list[Case] = [(x.merged[0], x.merged[1]), (not_(x.merged[0]), x.merged[2])]
    elif isinstance(x, Either):
        cases = x.cases
    else:
        return [(True, x)]
    for outer, part in cases:
        for inner, source in sources_of(part):
            found[id(source)] = or_(found.get(id(source), (False,))[0], and_(outer, inner)), source
    return list(found.values())


def tuple_of(items: Iterable[Value]) -> Items:
    """Return a tuple whose length is known."""
    return Items([ItemSlot(True, item) for item in items])


def class_of(x: Value) -> type:
    """Return ``type(x)``."""
    if is_number(x):
        return bool if is_truth(x) else int
    if is_rewards(x):
        return tuple
    if isinstance(x, Opaque | Lazy | Native | Either):
        raise UnsupportedError(f"looks into {getattr(x, 'name', 'a generator or function')}")
    if isinstance(x, Struct | Items | Mutable):
        return x.cls
    return tuple if isinstance(x, Vector) else type(x)


def as_integer(x: Value) -> Int:
    """Return the term of a number."""
    if isinstance(x, Mask):
        low = (ite_int(bit, 1 << place, 0) for place, bit in enumerate(x.bits))
        return add(*low, times(1 << len(x.bits), x.high))
    if is_truth(x):
        return ite_int(x, 1, 0)
    if isinstance(x, Expr) or type(x) is int:
        return x
    raise UnsupportedError(f"takes a {class_of(x).__name__} for an integer")


def divided(a: Int, b: int) -> tuple[Int, Int]:
    """Return ``divmod(a, b)`` for a positive ``b``, for which z3 rounds as Python does."""
    return divmod(a, b) if isinstance(a, int) else (term("div", a, b), term("mod", a, b))


def as_mask(x: Value, width: int) -> Mask:
    """Return a number as its ``width`` lowest bits and the rest."""
    if isinstance(x, Mask):
        return x
    if isinstance(whole := as_integer(x), int):
        low: list[Bool] = [whole >> place & 1 == 1 for place in range(width)]
        return Mask(low, whole >> width, whole.bit_count() if whole >= 0 else None)
    bits = [eq(divided(divided(whole, 1 << place)[0], 2)[1], 1) for place in range(width)]
    return Mask(bits, divided(whole, 1 << width)[0])


def merge(condition: Bool, a: Value, b: Value) -> Value:
    """Return ``a if condition else b``."""
    if a is b or not isinstance(condition, Expr):
        return b if condition is False else a
    if isinstance(a, Either) or isinstance(b, Either) or _kind(a) != _kind(b):
        return _merge_kinds(condition, a, b)
    if isinstance(a, Struct) and isinstance(b, Struct):
        fields = {name: merge(condition, x, b.fields[name]) for name, x in a.fields.items()}
        return Struct(a.cls, fields, ite_int(condition, a.identity, b.identity), (condition, a, b))
    if isinstance(a, Items) and isinstance(b, Items):
        pairs = zip_longest(a.slots, b.slots)
        return Items([_merge_slot(condition, *pair) for pair in pairs], a.cls, (condition, a, b))
    if isinstance(a, Vector | Opaque) and isinstance(b, Vector | Opaque):
        return replace(a, number=ite_int(condition, a.number, b.number))
    if is_truth(a) and is_truth(b):
        return ite_bool(condition, a, b)
    # Both are integers.  If one is given bit by bit, the result is too.
    masks = [x for x in (a, b) if isinstance(x, Mask)]
    if masks:
        a, b = as_mask(a, len(masks[0].bits)), as_mask(b, len(masks[0].bits))
        bits = [ite_bool(condition, *pair) for pair in zip(a.bits, b.bits, strict=True)]
        return Mask(bits, ite_int(condition, a.high, b.high))
    return ite_int(condition, as_integer(a), as_integer(b))


def _merge_kinds(condition: Bool, a: Value, b: Value) -> Either:
    """Merge the alternatives of each kind, so that the result again has one of each."""
    left = {_kind(x): ItemSlot(applies, x) for applies, x in cases_of(a)}
    right = {_kind(x): ItemSlot(applies, x) for applies, x in cases_of(b)}
    cases = []
    for kind in left | right:
        slot = _merge_slot(condition, left.get(kind), right.get(kind))
        cases.append((slot.there, slot.item))
    return Either(cases)


def first_of(cases: Sequence[Case]) -> Value:
    """Return the value of the first case whose condition is true, or else of the last one."""
    result = cases[-1][1]
    for condition, x in reversed(cases[:-1]):
        result = merge(condition, x, result)
    return result


def _kind(x: Value) -> Hashable:
    """Return what two values must have in common to be merged part by part."""
    if isinstance(x, Vector):
        return x.shape
    if isinstance(x, Opaque):
        return x.name
    if is_number(x) or isinstance(x, Struct | Items):
        return class_of(x)
    return id(x)  # A constant or a mutable value is a kind of its own.


def _merge_slot(condition: Bool, a: ItemSlot | None, b: ItemSlot | None) -> ItemSlot:
    if a is None:
        assert b is not None
        return b._replace(there=and_(not_(condition), b.there))
    if b is None:
        return a._replace(there=and_(condition, a.there))
    there = ite_bool(condition, a.there, b.there)
    many = ite_bool(condition, a.many, b.many)
    return ItemSlot(
        there, merge(condition, a.item, b.item), many, ite_int(condition, a.origin, b.origin)
    )

"""Tuples, lists, sets and dictionaries, and how values compare."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from enum import Enum
from functools import cache
from itertools import product

from poqi_checker.symbolic.integers import Integers
from poqi_checker.symbolic.read_sets import ReadLog
from poqi_checker.symbolic.terms import (
    Bool,
    Int,
    add,
    and_,
    count,
    eq,
    fresh,
    implies,
    ite_bool,
    ite_int,
    le,
    lt,
    natural,
    not_,
    or_,
    term,
)
from poqi_checker.symbolic.values import (
    AMOUNT,
    Case,
    Either,
    Items,
    ItemSlot,
    Lazy,
    Mask,
    Mutable,
    Opaque,
    Struct,
    Value,
    Vector,
    as_integer,
    as_mask,
    cases_of,
    class_of,
    first_of,
    is_amount,
    is_number,
    is_rewards,
    is_truth,
    leaves_of,
    merge,
    tuple_of,
)
from poqi_common.source import UnsupportedError, check_plain

DICTIONARIES = dict, Counter
_CONTAINERS = tuple, list, set, range, *DICTIONARIES


class Containers(Integers):
    """Iteration, indexing and comparison.

    Attributes:
        numbered: the classes of records whose tuples are compared by their numbers, as a
            :class:`.Vector` is.  That keeps formulas small, but a number says nothing of the items.
        reads: what the results so far depend on.
        numbers: tuple -> its number, for those that have been given one.
        has_read_rewards: True once code has looked into a table of rewards.
    """

    def __init__(self, width: int) -> None:
        super().__init__(width)
        self.reads = ReadLog()
        self._check_plain = cache(check_plain)
        self._is_in_block = False
        self.numbered: tuple[type, ...] = ()
        self.numbers: dict[Items, Int] = {}
        self.has_read_rewards = False

    def check_plain(self, cls: type, *allowed: str) -> None:
        """Refuse a class with special methods of its own, apart from the ``allowed`` ones."""
        self.reads.definitions.add(cls)
        self._check_plain(cls, *allowed)

    # Iteration

    def contents(self, x: Value) -> Items:
        """Return what an iteration over ``x`` yields; its class is ``set`` if it has no order."""
        if isinstance(x, Items):
            return x
        if isinstance(x, Either):
            found = self.mapped(x.cases, self.contents)
            slots = [
                slot._replace(there=and_(c, slot.there))
                for c, items in found
                for slot in items.slots
            ]
            return Items(slots, set if any(items.cls is set for _, items in found) else tuple)
        if isinstance(x, Lazy):
            run = x.run
            x.run = None
            if run is None or x.serial < self.repeated_since:
                raise UnsupportedError("uses an iterator twice")
            with self.without_effects():
                return run()
        if isinstance(x, Vector):
            shape = x.shape
            length = self.length(x)
            slots = [
                ItemSlot(lt(at, length), shape.item(x.number, at)) for at in range(shape.known)
            ]
            # All further items are one block, whose one item is that at any index.
            rest = shape.item(x.number, fresh())
            return Items([*slots, ItemSlot(lt(shape.known, length), rest, True, x.number)])
        if isinstance(x, Mutable) and x.cls in _CONTAINERS:
            if x.hidden_as:
                raise UnsupportedError(f"reads {x.hidden_as}")
            self.seen.add(x)
            keys = (ItemSlot(slot.there, self.fixed(slot.item)[0]) for slot in x.slots)
            return Items(list(x.slots if x.cls is list else keys))
        if isinstance(x, Struct) and issubclass(x.cls, tuple):
            return tuple_of(x.fields.values())
        if is_rewards(x):
            self.has_read_rewards = True
            amounts = (term("?amount", x.number, node) for node in range(self.width))
            return tuple_of(Opaque(AMOUNT, amount) for amount in amounts)
        if type(x) is str:
            return tuple_of(x)
        raise UnsupportedError(f"iterates over a {class_of(x).__name__}")

    def slots(self, x: Value, *, in_order: bool = True) -> list[ItemSlot]:
        """Return the slots of ``x`` that can be filled on this path."""
        x = self.contents(x)
        if in_order and x.cls is set:
            raise UnsupportedError("depends on the order of a set")
        slots = []
        for slot in x.slots:
            there = self.known(slot.there)
            if there is not False:
                # Most slots stay as they are, and a copy of each is a large part of a proof's time.
                slots.append(slot if there is slot.there else slot._replace(there=there))
        return slots

    def singles(self, x: Value, *, in_order: bool = True) -> list[Case]:
        """Return each item of ``x``, with the condition that it is there."""
        slots = self.slots(x, in_order=in_order)
        blocks = (and_(slot.there, slot.many) for slot in slots)
        self.problem(or_(*blocks), "needs every item of a sequence that can have any length")
        return [(slot.there, slot.item) for slot in slots if slot.many is not True]

    def has_any_length(self, slots: Sequence[ItemSlot]) -> bool:
        """Return whether to treat a sequence as one block, rather than item by item.

        Both are sound.  A sequence that has ``width`` single items before its block, such as a
        range, is usually short, and the solver then shows that the block is empty.
        """
        blocks = sum(slot.many is True for slot in slots)
        return blocks > 0 and len(slots) - blocks < self.width

    def as_block(self, slots: Sequence[ItemSlot]) -> ItemSlot:
        """Return a block that has the items of ``slots``, in any order and any number of times."""
        cases: list[Case] = []
        for at, slot in enumerate(slots):
            is_last = not_(or_(*(later.there for later in slots[at + 1 :])))
            cases.append((and_(slot.there, or_(is_last, fresh(is_bool=True))), slot.item))
        return ItemSlot(or_(*(slot.there for slot in slots)), first_of(cases), True, fresh())

    @contextmanager
    def in_block(self) -> Iterator[None]:
        """Run code on the one item of a block, in place of all its items."""
        if self._is_in_block:  # Both loops would take the same one item.
            raise UnsupportedError("nests two loops over sequences that can have any length")
        self._is_in_block = True
        try:
            with self.repeated():
                yield
        finally:
            self._is_in_block = False

    def fixed(self, x: Value) -> list[Value]:
        """Return the items of a sequence whose length is a constant."""
        singles = self.singles(x)
        if any(there is not True for there, _ in singles):
            raise UnsupportedError("needs a sequence of a constant length")
        return [item for _, item in singles]

    @contextmanager
    def iterating(self, x: Value) -> Iterator[Items]:
        """Read all of ``x`` ahead, and refuse any change that CPython's iteration would see."""
        with self.watching() as read:
            contents = self.contents(x)
        locked = self.locked
        self.locked |= read
        try:
            yield contents
        finally:
            self.locked = locked

    def length(self, x: Value) -> Int:
        """Return ``len(x)``."""
        if isinstance(x, Either):
            return as_integer(self.each(x, self.length))
        if isinstance(x, Vector):
            return natural(term("?length", x.number))
        # A block counts as one item and some more.  A set may have fewer than its source.
        name = f"?more_in_{class_of(x).__name__}"
        slots = self.slots(x, in_order=False)
        more = []
        for slot in slots:
            is_block = and_(slot.there, slot.many)
            more.append(ite_int(is_block, natural(term(name, slot.origin)), 0))
        return add(count(slot.there for slot in slots), *more)

    # Indexing

    def hits(self, cases: Sequence[Case], index: Value) -> list[Bool]:
        """Return for each item of a sequence the condition that it has this index."""
        at = self.integer(index)
        present = [there for there, _ in cases]
        if isinstance(at, int) and at < 0:  # To count from the end needs no length.
            return self.hits(cases[::-1], -1 - at)[::-1]
        length = count(present)
        at = ite_int(lt(at, 0), add(at, length), at)
        self.problem(or_(lt(at, 0), le(length, at)), "uses an index that is out of range")
        # The index of an item is the number of items that are there before it.
        return [and_(there, eq(count(present[:place]), at)) for place, there in enumerate(present)]

    def subscript(self, x: Value, index: Value) -> Value:
        """Return ``x[index]``."""
        if isinstance(x, Mutable) and x.cls in DICTIONARIES:
            found = self.lookup(x, index)
            if x.cls is Counter:
                return self.choose([*found, (True, 0)])
            self.problem(not_(or_(*(hit for hit, _ in found))), "uses a key that is missing")
            return self.choose(found)
        if isinstance(x, Vector):
            at = self.integer(index)
            length = self.length(x)
            at = ite_int(lt(at, 0), add(at, length), at)
            self.problem(or_(lt(at, 0), le(length, at)), "uses an index that is out of range")
            return x.shape.item(x.number, at)
        class_of(x)  # An iterator has no index.
        cases = self.singles(x)
        return self.choose(zip(self.hits(cases, index), (item for _, item in cases), strict=True))

    def sliced(self, x: Value, start: Value, stop: Value) -> Value:
        """Return ``x[start:stop]``."""
        if class_of(x) is not list and not issubclass(class_of(x), tuple):
            raise UnsupportedError(f"slices a {class_of(x).__name__}")
        cases = self.singles(x)
        theres = [there for there, _ in cases]
        ends = self._end(start, 0), self._end(stop, len(cases))
        low, high = (ite_int(lt(end, 0), add(end, count(theres)), end) for end in ends)
        slots = [
            ItemSlot(and_(there, le(low, at := count(theres[:i])), lt(at, high)), item)
            for i, (there, item) in enumerate(cases)
        ]
        return Mutable(list, self.path, slots) if class_of(x) is list else Items(slots)

    def _end(self, end: Value, default: int) -> Int:
        return default if end is None else self.integer(end)

    def lookup(self, x: Mutable, key: Value) -> list[Case]:
        """Return each value of a dictionary, with the condition that it belongs to ``key``."""
        self.seen.add(x)
        self.check_hashable(key)
        pairs = [(slot.there, self.fixed(slot.item)) for slot in x.slots]
        return [(self.is_among(key, [(there, known)]), value) for there, (known, value) in pairs]

    def store(self, x: Value, key: Value, value: Value) -> None:
        """Do ``x[key] = value``."""
        if not (isinstance(x, Mutable) and x.cls in _CONTAINERS):
            raise UnsupportedError(f"assigns to an item of a {class_of(x).__name__}")
        here = self.changing(x)
        if x.cls is list:
            cases = [(slot.there, slot.item) for slot in x.slots]
            self.singles(x)  # A block has no single index.
            hits = self.hits(cases, key)
            items = [value] * len(hits)
        else:
            hits = [hit for hit, _ in self.lookup(x, key)]
            items = [tuple_of((self.fixed(slot.item)[0], value)) for slot in x.slots]
        x.slots = [
            slot._replace(item=merge(and_(here, hit), item, slot.item))
            for slot, hit, item in zip(x.slots, hits, items, strict=True)
        ]
        if x.cls is not list:
            x.slots.append(ItemSlot(and_(here, not_(or_(*hits))), tuple_of((key, value))))

    def check_hashable(self, x: Value) -> None:
        """Refuse what cannot be a key."""
        if any(isinstance(leaf, Mutable | Items) for leaf in leaves_of(x)):
            raise UnsupportedError("hashes a mutable value")

    # Comparison

    def truth(self, x: Value) -> Bool:
        """Return ``bool(x)``."""
        if is_truth(x):
            return x
        if isinstance(x, Either):
            return self.truth(self.each(x, self.truth))
        if is_number(x) or is_amount(x):
            return not_(self.equal(x, 0))
        if isinstance(x, Struct):
            return bool(x.fields) or not issubclass(x.cls, tuple)
        if isinstance(x, Vector):
            return lt(0, self.length(x))
        if class_of(x) in _CONTAINERS and isinstance(x, Items | Mutable):
            return or_(*(slot.there for slot in self.contents(x).slots))
        return bool(self._constant(x))

    def _constant(self, x: Value) -> Value:
        """Return ``x`` if it is a constant that equals only itself, or a text."""
        if isinstance(x, Enum):
            self.check_plain(type(x))
        elif not (x is None or type(x) in (str, type)):
            raise UnsupportedError(f"compares or tests a {class_of(x).__name__}")
        return x

    def number(self, x: Value) -> Int:
        """Return the number that stands for a tuple as a whole."""
        if isinstance(x, Either):
            return as_integer(self.each(x, self.number))
        if isinstance(x, Vector):
            return x.number
        if not (isinstance(x, Items) and x.cls is tuple):
            raise UnsupportedError(f"takes a {class_of(x).__name__} for a tuple")
        if x in self.numbers:
            return self.numbers[x]
        if x.merged is None:
            self.numbers[x] = fresh()  # It may equal any other tuple, or none.
        else:
            condition, a, b = x.merged
            self.numbers[x] = ite_int(condition, self.number(a), self.number(b))
        return self.numbers[x]

    def equal(self, a: Value, b: Value) -> Bool:
        """Return ``a == b``."""
        if a is b and isinstance(a, Struct | Items | Either):
            return True
        if isinstance(a, Either) or isinstance(b, Either):
            return self.truth(self.each(a, lambda x: self.each(b, lambda y: self.equal(x, y))))
        if type(a) is type(b) is str:
            return a == b
        if is_number(a) and is_number(b):
            return self._equal_numbers(a, b)
        if is_amount(a) or is_amount(b):
            return eq(self.scaled(a), self.scaled(b))
        if isinstance(a, Opaque) and isinstance(b, Opaque) and a.name == b.name:
            return eq(a.number, b.number)
        class_a, other = class_of(a), class_of(b)
        if isinstance(a, Struct) and isinstance(b, Struct) and class_a is other:
            return and_(*map(self.equal, a.fields.values(), b.fields.values(), strict=False))
        # A named tuple equals any other tuple with the same items.
        if (issubclass(class_a, tuple) and issubclass(other, tuple)) or class_a is other is list:
            return self._equal_sequences(a, b)
        # What remains are values of different kinds, which are unequal, and constants.
        constants = [self._constant(x) for x in (a, b) if not _is_data(x)]
        return len(constants) == 2 and constants[0] == constants[1]

    def _equal_numbers(self, a: Value, b: Value) -> Bool:
        if is_truth(a) and is_truth(b):
            return ite_bool(a, b, not_(b))
        if isinstance(a, Mask) or isinstance(b, Mask):
            a, b = as_mask(a, self.width), as_mask(b, self.width)
            return and_(*map(self._equal_numbers, a.bits, b.bits, strict=False), eq(a.high, b.high))
        return eq(as_integer(a), as_integer(b))

    def _equal_sequences(self, a: Value, b: Value) -> Bool:
        if any(isinstance(x, Items) and not x.slots for x in (a, b)):
            return not_(or_(self.truth(a), self.truth(b)))
        are_tuples = class_of(a) is class_of(b) is tuple
        if are_tuples and Vector in (type(a), type(b)):
            return eq(self.number(a), self.number(b))
        left, right = self.slots(a), self.slots(b)
        classes = {getattr(slot.item, "cls", None) for slot in left + right}
        if are_tuples and left and right and classes.issubset(self.numbered):
            return eq(self.number(a), self.number(b))
        # Both have as many filled slots, and two slots at the same index hold the same.
        in_left, in_right = [slot.there for slot in left], [slot.there for slot in right]
        alike = [eq(count(in_left), count(in_right))]
        for (i, x), (j, y) in product(enumerate(left), enumerate(right)):
            meet = and_(x.there, y.there, eq(count(in_left[:i]), count(in_right[:j])))
            are_single = and_(meet, not_(x.many), not_(y.many))
            same_item = self.is_among(x.item, [(are_single, y.item)])
            same_block = and_(x.many, y.many, eq(x.origin, y.origin))
            alike.append(implies(meet, or_(same_item, same_block)))
        # Blocks that are not known to be equal may be so nevertheless.
        has_block = or_(*(and_(slot.there, slot.many) for slot in left + right))
        return or_(and_(*alike), and_(has_block, fresh(is_bool=True)))

    def is_among(self, x: Value, cases: Sequence[Case]) -> Bool:
        """Return whether ``x`` equals one of the values that are there."""
        return or_(*(and_(*case) for case in self.mapped(cases, lambda y: self.equal(x, y))))

    def contains(self, container: Value, x: Value) -> Bool:
        """Return ``x in container``."""
        for _, collection in cases_of(container):
            if type(collection) is str:
                raise UnsupportedError("searches a text")
            if isinstance(collection, Items | Mutable) and collection.cls in (set, *DICTIONARIES):
                self.check_hashable(x)
        slots = self.slots(container, in_order=False)
        cases = [(slot.there, slot.item) for slot in slots]
        found = (self.is_among(x, [case]) for case in cases)
        return or_(*map(unknown_in_block, slots, found, strict=False))

    def identical(self, a: Value, b: Value) -> Bool:
        """Return ``a is b``."""
        if isinstance(a, Either) and b is None:
            # The very condition of the case, so that the path knows it afterwards.
            return or_(*(c for c, x in a.cases if class_of(x) is type(None)))
        if isinstance(a, Either) or isinstance(b, Either):
            return self.truth(self.each(a, lambda x: self.each(b, lambda y: self.identical(x, y))))
        if class_of(a) is not class_of(b):
            return False
        if isinstance(a, Struct) and isinstance(b, Struct):
            return eq(a.identity, b.identity)
        if a is None or isinstance(a, type | Enum | Mutable):
            return a is b
        if is_truth(a):
            return self.equal(a, b)
        # Equal integers or tuples may be one object, or two.
        return and_(self.equal(a, b), fresh(is_bool=True))

    def less(self, a: Value, b: Value) -> Bool:
        """Return ``a < b`` for two numbers, or two tuples of the same constant length."""
        if isinstance(a, Either) or isinstance(b, Either):
            return self.truth(self.each(a, lambda x: self.each(b, lambda y: self.less(x, y))))
        if is_amount(a) or is_amount(b):
            return lt(self.scaled(a), self.scaled(b))
        if not (issubclass(class_of(a), tuple) and issubclass(class_of(b), tuple)):
            return lt(as_integer(a), as_integer(b))
        # The first items that differ decide, so the formula is built from the last ones.
        result: Bool = False
        for x, y in reversed(list(zip(self.fixed(a), self.fixed(b), strict=True))):
            result = ite_bool(self.equal(x, y), result, self.less(x, y))
        return result


def unknown_in_block(slot: ItemSlot, found: Bool) -> Bool:
    """Return whether a slot has an item of some kind; of a block, its one item does not tell."""
    return ite_bool(slot.many, and_(slot.there, fresh(is_bool=True)), found)


def _is_data(x: Value) -> bool:
    """Return whether ``x`` is a number, a record, a tuple or a list."""
    if isinstance(x, Items | Vector | Mutable):
        return class_of(x) in (tuple, list)
    return is_number(x) or isinstance(x, Struct)

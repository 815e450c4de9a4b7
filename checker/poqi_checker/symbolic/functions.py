"""The built-in functions and methods of the subset."""

import itertools
import logging
import typing
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from types import UnionType
from typing import NamedTuple

from poqi_checker.symbolic.containers import DICTIONARIES, Containers, unknown_in_block
from poqi_checker.symbolic.log_calls import LogCalls
from poqi_checker.symbolic.terms import (
    Bool,
    Expr,
    add,
    and_,
    count,
    eq,
    fresh,
    ite_int,
    le,
    lt,
    natural,
    not_,
    or_,
    term,
    times,
)
from poqi_checker.symbolic.values import (
    AMOUNT,
    Case,
    Items,
    ItemSlot,
    Lazy,
    Mutable,
    Opaque,
    Struct,
    Value,
    Vector,
    as_integer,
    cases_of,
    class_of,
    first_of,
    is_amount,
    is_number,
    is_truth,
    merge,
    tuple_of,
)
from poqi_common.source import UnsupportedError

MISSING = object()
"""An argument that was not given."""
_LONGEST_RANGE = 1_000


class Appended(NamedTuple):
    """What a round of a loop of any length adds to lists that were made before the loop.

    Attributes:
        since: the serial number at the start of the round.
        items: list -> the items that the round has added; the list gets them after the loop.
    """

    since: int
    items: dict[Mutable, list[ItemSlot]]


class Functions(Containers):
    """Python's functions on symbolic values; they take the arguments that Python's take.

    Attributes:
        natives: function -> what is called in its place, with symbolic values.
    """

    def __init__(self, width: int) -> None:
        super().__init__(width)
        self._appended: Appended | None = None
        self._log_calls = LogCalls(self.check_plain)
        self.natives: dict[object, object] = {
            abs: lambda x: ite_int(lt(n := self.integer(x), 0), times(-1, n), n),
            all: lambda x: not_(self._any(x, is_negated=True)),
            any: lambda x: self._any(x, is_negated=False),
            bool: self.truth,
            enumerate: self._enumerate,
            int: self.integer,
            isinstance: self.is_instance,
            len: self.length,
            list: lambda x="": Mutable(list, self.path, self.slots(x)),
            map: lambda function, x: Lazy(lambda: self._map(function, x)),
            max: partial(self._extreme, "max"),
            min: partial(self._extreme, "min"),
            next: self._next,
            range: self._range,
            reversed: self._reversed,
            set: self.make_set,
            sorted: self._sorted,
            sum: self._sum,
            tuple: self._tuple,
            type: lambda x: self.each(x, class_of),
            zip: self._zip,
            Counter: self._counter,
            itertools.chain: lambda *parts: self._chain(tuple_of(parts)),
            itertools.chain.from_iterable: self._chain,
            itertools.pairwise: lambda x: Lazy(lambda: self._pairwise(x)),
            **self._log_calls.functions(),
        }

    def call(self, function: Value, args: Sequence[Value], named: Mapping[str, Value]) -> Value:
        """Return ``function(*args, **named)``."""
        raise NotImplementedError

    def method(self, x: Value, name: str) -> object:
        """Return a method of a built-in type; None if it is not in the subset."""
        methods: dict[str, object] = {}
        if is_number(x):
            methods = {
                "as_integer_ratio": lambda: tuple_of((as_integer(x), 1)),
                "bit_count": lambda: self.bit_count(x),
                "bit_length": lambda: self.bit_length(x),
            }
        elif type(x) in (logging.Logger, logging.RootLogger):
            assert isinstance(x, logging.Logger)
            methods = self._log_calls.methods(x)
        elif isinstance(x, Mutable) and x.cls in DICTIONARIES:
            methods = {
                "get": lambda key, default=None: self.choose(
                    [*self.lookup(x, key), (True, default)]
                ),
                "items": lambda: Lazy(lambda: self._entries(x, None)),
                "keys": lambda: Lazy(lambda: self._entries(x, 0)),
                "values": lambda: Lazy(lambda: self._entries(x, 1)),
            }
        elif class_of(x) in (tuple, list):
            methods = {
                "count": lambda item: count(
                    self.is_among(item, [case]) for case in self.singles(x)
                ),
                "index": lambda item: self._index(x, item),
            }
            if isinstance(x, Mutable):
                methods |= {
                    "append": lambda item: self.extend(x, tuple_of([item])),
                    "copy": lambda: Mutable(list, self.path, self.slots(x)),
                    "extend": lambda items: self.extend(x, items),
                    "insert": lambda at, item: self._insert(x, at, item),
                    "sort": partial(self._sort, x),
                }
        return methods.get(name)

    # Changes

    def extend(self, x: Mutable, items: Value) -> None:
        """Do ``x.extend(items)``."""
        with self.iterating(items) as added:
            if self._appended is not None and x.serial < self._appended.since:
                self._appended.items.setdefault(x, []).extend(self.slots(added))
                return
            here = self.changing(x)
            x.slots += [slot._replace(there=and_(here, slot.there)) for slot in self.slots(added)]

    def _insert(self, x: Mutable, at: Value, item: Value) -> None:
        here = self.changing(x)
        index = self.integer(at)
        # The place is known if the index is the very term for the length of the first slots.
        for place in range(len(x.slots) + 1):
            if eq(index, self.length(Items(x.slots[:place], list))) is True:
                x.slots.insert(place, ItemSlot(here, item))
                return
        raise UnsupportedError("inserts into a list at a variable place")

    def _sort(self, x: Mutable, *, key: Value = None, reverse: Value = False) -> None:
        here = self.changing(x)
        # CPython empties the list while it sorts, so the key must not read it.
        items = Items(self.slots(x))
        with self.watching() as read:
            ordered = self._sorted(items, key=key, reverse=reverse).slots
        if x in read:
            raise UnsupportedError("reads a list while it is being sorted")
        slots = [slot._replace(there=and_(not_(here), slot.there)) for slot in x.slots]
        slots += [slot._replace(there=and_(here, slot.there)) for slot in ordered]
        x.slots = [slot for slot in slots if slot.there is not False]

    def delete(self, x: Value, key: Value) -> None:
        """Do ``del x[key]``."""
        if not (isinstance(x, Mutable) and x.cls in DICTIONARIES):
            raise UnsupportedError(f"deletes from a {class_of(x).__name__}")
        self.subscript(x, key)  # Only a counter accepts a key that is missing.
        here = self.changing(x)
        pairs = zip(x.slots, self.lookup(x, key), strict=True)
        x.slots = [ItemSlot(and_(s.there, not_(and_(here, hit))), s.item) for s, (hit, _) in pairs]

    # New containers

    def _tuple(self, x: Value = "") -> Value:
        is_tuple = isinstance(x, Vector) or (isinstance(x, Items) and x.cls is tuple)
        return x if is_tuple else Items(self.slots(x))

    def _chain(self, parts: Value) -> Lazy:
        def run() -> Items:
            slots = []
            for there, inner in self.mapped(self.singles(parts), self.slots):
                slots += [slot._replace(there=and_(there, slot.there)) for slot in inner]
            return Items(slots)

        return Lazy(run)

    def make_set(self, x: Value = "") -> Items:
        """Return ``set(x)``."""
        slots = self.slots(x, in_order=False)
        if len(slots) > 1:  # A block may repeat other items.
            slots = [ItemSlot(*case) for case in self.singles(Items(slots))]
        cases = [(slot.there, slot.item) for slot in slots]
        self.check_hashable(Items(slots))
        is_new = [not_(self.is_among(item, cases[:at])) for at, (_, item) in enumerate(cases)]
        pairs = zip(slots, is_new, strict=True)
        return Items([slot._replace(there=and_(slot.there, new)) for slot, new in pairs], set)

    def _counter(self, x: Value = "") -> Mutable:
        if any(isinstance(case, Mutable) and case.cls is not list for _, case in cases_of(x)):
            raise UnsupportedError("makes a counter from a dictionary")
        cases = self.singles(x)
        slots = []
        for at, (there, item) in enumerate(cases):
            self.check_hashable(item)
            # The first of equal items is the key, and gets the count of them all.
            same = [self.is_among(item, [case]) for case in cases]
            slots.append(
                ItemSlot(and_(there, not_(or_(*same[:at]))), tuple_of((item, count(same))))
            )
        return Mutable(Counter, self.path, slots)

    def _entries(self, x: Mutable, part: int | None) -> Items:
        self.seen.add(x)
        if part is None:
            return Items(list(x.slots))
        return Items([ItemSlot(slot.there, self.fixed(slot.item)[part]) for slot in x.slots])

    def _range(self, *ends: Value) -> Items:
        start, stop = map(self.integer, (0, *ends) if len(ends) == 1 else ends)
        if isinstance(start, int) and isinstance(stop, int) and stop - start < _LONGEST_RANGE:
            return Items([ItemSlot(True, number) for number in range(start, stop)], range)
        # The first ``width`` numbers have a slot each, and all further ones are a block.
        slots = [ItemSlot(lt(add(start, at), stop), add(start, at)) for at in range(self.width)]
        rest = add(start, self.width)
        return Items(
            [*slots, ItemSlot(lt(rest, stop), add(rest, natural(fresh())), True, fresh())], range
        )

    def _map(self, function: Value, x: Value) -> Items:
        source = self.contents(x)
        slots = list[ItemSlot]()
        for slot in source.slots:
            found = self.under(slot.there, partial(self.call, function, [slot.item], {}))
            slots += [slot._replace(item=item, origin=fresh()) for _, item in found]
        return Items(slots, source.cls)

    def _enumerate(self, x: Value, start: Value = 0) -> Lazy:
        def run() -> Items:
            cases = self.singles(x)
            places = (count(there for there, _ in cases[:at]) for at in range(len(cases)))
            pairs = zip(cases, places, strict=True)
            return Items([ItemSlot(c, tuple_of((add(first, at), item))) for (c, item), at in pairs])

        first = self.integer(start)
        return Lazy(run)

    def _zip(self, *columns: Value, strict: Value = False) -> Lazy:
        def run() -> Items:
            rows = zip(*map(self.fixed, columns), strict=self.truth(strict) is not False)
            return tuple_of(map(tuple_of, rows))

        return Lazy(run)

    def _reversed(self, x: Value) -> Lazy:
        class_of(x)  # An iterator cannot be reversed.
        slots = [ItemSlot(*case) for case in reversed(self.singles(x))]
        if isinstance(x, Mutable):
            raise UnsupportedError("reverses a container that can change")
        return Lazy(lambda: Items(slots))

    def _pairwise(self, x: Value) -> Items:
        cases = self.singles(x)
        slots = []
        for at, (there, item) in list(enumerate(cases))[1:]:
            # An item is paired with the nearest earlier one that is there.
            has_pair = and_(there, or_(*(earlier for earlier, _ in cases[:at])))
            slots.append(ItemSlot(has_pair, tuple_of((first_of(cases[at - 1 :: -1]), item))))
        return Items(slots)

    # Questions

    def is_instance(self, x: Value, classes: Value) -> Bool:
        """Return ``isinstance(x, classes)``."""
        if isinstance(classes, Items | UnionType):
            each = self.fixed(classes) if isinstance(classes, Items) else typing.get_args(classes)
            return self._in_cases(x, each)
        return self._in_cases(x, [classes])

    def _in_cases(self, x: Value, classes: Sequence[Value]) -> Bool:
        plain = tuple(cls for cls in classes if isinstance(cls, type))
        if len(plain) < len(classes):
            raise UnsupportedError("tests for something else than classes")
        for cls in plain:
            if type(cls) is not type:
                self.check_plain(cls)
        found = [c for c, case in cases_of(x) if issubclass(class_of(case), plain)]
        return len(found) == len(cases_of(x)) or or_(*found)

    def _any(self, x: Value, *, is_negated: bool) -> Bool:
        """Return whether some item is true or, with ``is_negated``, whether some item is false."""
        found = []
        for slot in self.slots(x, in_order=False):
            for there, truth in self.mapped([(slot.there, slot.item)], self.truth):
                is_sought = not_(truth) if is_negated else truth
                found.append(unknown_in_block(slot, and_(there, is_sought)))
        return or_(*found)

    def _sum(self, x: Value, start: Value = 0) -> Value:
        cases = self.singles(x, in_order=False)
        summands = start, *(item for _, item in cases)
        if any(is_amount(case) for summand in summands for _, case in cases_of(summand)):
            amounts = (ite_int(there, item, 0) for there, item in self.mapped(cases, self.scaled))
            return Opaque(AMOUNT, add(self.scaled(start), *amounts))
        truths = [and_(there, item) for there, item in cases if is_truth(item)]
        others = self.mapped([case for case in cases if not is_truth(case[1])], self.integer)
        return add(self.integer(start), count(truths), *(ite_int(c, item, 0) for c, item in others))

    def _next(self, x: Value, default: Value = MISSING) -> Value:
        if not isinstance(x, Lazy):
            raise UnsupportedError("takes the next item of something else than a generator")
        return self._first(self.singles(x), default, "takes the next item of nothing")

    def _index(self, x: Value, item: Value) -> Value:
        cases = self.singles(x)
        places = [count(there for there, _ in cases[:at]) for at in range(len(cases))]
        found = [(self.is_among(item, [case]), at) for case, at in zip(cases, places, strict=True)]
        return self._first(found, MISSING, "seeks the index of an item that is missing")

    def _first(self, cases: Sequence[Case], default: Value, what: str) -> Value:
        if default is not MISSING:
            return self.choose([*cases, (True, default)])
        self.problem(not_(or_(*(there for there, _ in cases))), what)
        return self.choose(cases)

    # Order

    def _ranked(self, x: Value, key: Value) -> list[tuple[Bool, Value, Value]]:
        """Return whether each item is there, its key, and the item."""
        with self.without_effects():
            cases = self.singles(x, in_order=key is not None)
            found = self.mapped(
                cases, lambda item: (item if key is None else self.call(key, [item], {}), item)
            )
        return [(there, rank, item) for there, (rank, item) in found]

    def _extreme(
        self, name: str, *args: Value, key: Value = None, default: Value = MISSING
    ) -> Value:
        """Return ``min`` or ``max``, as ``name`` says."""
        x = self.contents(args[0]) if len(args) == 1 else tuple_of(args)
        nothing = f"takes the {name} of nothing"
        is_one_block = len(x.slots) == 1 and x.slots[0].many is True
        if key is None and is_one_block and is_number(x.slots[0].item):
            # All that is known of such a number is that equal blocks have the same.
            block = x.slots[0]
            return self._first([(block.there, term(f"?{name}", block.origin))], default, nothing)
        ranked = self._ranked(x, key)
        if not ranked:
            return self._first([], default, nothing)
        has_best, best_rank, best = ranked[0]
        for there, rank, item in ranked[1:]:
            # Only a strictly better item replaces the best, so the first of equal ones wins.
            is_better = self.less(best_rank, rank) if name == "max" else self.less(rank, best_rank)
            replaces = and_(there, or_(not_(has_best), is_better))
            has_best = or_(there, has_best)
            best_rank = merge(replaces, rank, best_rank)
            best = merge(replaces, item, best)
        return self._first([(has_best, best)], default, nothing)

    def _sorted(self, x: Value, *, key: Value = None, reverse: Value = False) -> Mutable:
        if not isinstance(reverse, bool):
            raise UnsupportedError("sorts in a variable direction")
        x = self.contents(x)
        slots = self.slots(x, in_order=False)
        if self.has_any_length(slots):
            return Mutable(list, self.path, [self._sorted_block(slots, key)])
        ranked = self._ranked(x, key)
        # The first number of each key.  If ``width`` of these are constants, they are nodes.
        ranks = (rank for _, rank, _ in ranked)
        leads = [x if is_number(x) or is_amount(x) else self.subscript(x, 0) for x in ranks]
        are_records = all(isinstance(item, Struct) for _, _, item in ranked)
        if are_records and not reverse and sum(type(lead) is int for lead in leads) >= self.width:
            return Mutable(list, self.path, self._by_buckets(ranked, leads))
        return Mutable(list, self.path, self._by_insertion(ranked, reverse=reverse))

    def _by_insertion(
        self, ranked: Sequence[tuple[Bool, Value, Value]], *, reverse: bool
    ) -> list[ItemSlot]:
        """Sort stably: each item in turn moves all that are greater by one place."""
        done: list[Case] = []  # For each place, whether it is filled, and its key and item.
        for there, rank, item in ranked:
            new = tuple_of((rank, item))
            places = []
            previous: Case = False, new  # Whether the previous place's pair moves up, and the pair.
            for is_filled, pair in done:
                other = self.fixed(pair)[0]
                precedes = self.less(other, rank) if reverse else self.less(rank, other)
                moves_up = and_(there, or_(not_(is_filled), precedes))
                # A place that is vacated gets the previous pair if that moves too, or the new one.
                places.append(merge(moves_up, merge(*previous, new), pair))
                previous = moves_up, pair
            places.append(merge(*previous, new))
            total = count(is_there for is_there, _, _ in ranked[: len(places)])
            done = [(lt(at, total), pair) for at, pair in enumerate(places)]
        return [ItemSlot(filled, _among(self.fixed(pair)[1], ranked)) for filled, pair in done]

    def _sorted_block(self, slots: Sequence[ItemSlot], key: Value) -> ItemSlot:
        """Sort any number of items: the order stays open, but no comparison may raise."""
        with self.in_block():
            ranks = [(slot.there, slot.item) for slot in slots]
            if key is not None:
                ranks = self.mapped(ranks, lambda item: self.call(key, [item], {}))
            if not all(is_number(rank) for _, rank in ranks):
                self.mapped(ranks, self._check_tuple_of_numbers)
        return self.as_block(slots)

    def _check_tuple_of_numbers(self, rank: Value) -> None:
        if not (issubclass(class_of(rank), tuple) and all(map(is_number, self.fixed(rank)))):
            raise UnsupportedError("sorts any number of items by other keys than integers")

    def _by_buckets(
        self, ranked: Sequence[tuple[Bool, Value, Value]], leads: Sequence[Value]
    ) -> list[ItemSlot]:
        """Sort records whose keys begin with different numbers below ``width``: a slot for each.

        A record then keeps its slot, which makes counts far easier for the solver.
        """
        buckets: list[list[Case]] = [[] for _ in range(self.width)]
        for (there, _, item), lead in zip(ranked, map(as_integer, leads), strict=True):
            assert isinstance(item, Struct)
            is_outside = or_(lt(lead, 0), le(self.width, lead))
            self.problem(and_(there, is_outside), "sorts records by a number that is out of range")
            for at, bucket in enumerate(buckets):
                if (is_here := and_(there, eq(lead, at))) is not False:
                    is_taken = or_(*(other for other, _ in bucket))
                    self.problem(and_(is_here, is_taken), "sorts two records with the same number")
                    fields = {name: at if x is lead else x for name, x in item.fields.items()}
                    bucket.append((is_here, Struct(item.cls, fields, item.identity)))
        return [
            ItemSlot(or_(*(c for c, _ in bucket)), first_of(bucket)) for bucket in buckets if bucket
        ]


def _among(x: Value, ranked: Sequence[tuple[Bool, Value, Value]]) -> Value:
    """Return a sorted number in a form that plainly is one of the items, which spares a proof."""
    if not all(type(item) in (int, Expr) and not is_truth(item) for _, _, item in ranked):
        return x
    cases = [(there, as_integer(item)) for there, _, item in ranked]
    whole = term("+", as_integer(x), 0)  # A sum, so that comparisons are not split by its cases.
    chosen = first_of([*((and_(there, eq(whole, item)), item) for there, item in cases), *cases])
    return term("+", as_integer(chosen), 0)

"""Small real values from a model of z3, with which CPython can confirm a refutation.

No proof rests on this module.  Each value has its declared type, since an error on any other value
would refute code that is right.
"""

import typing
from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from itertools import combinations
from types import NoneType

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary, Part
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.solver import Assignment, Solver
from poqi_checker.symbolic.terms import Bool, Expr, and_, eq, implies, le, not_, term
from poqi_checker.symbolic.values import (
    Either,
    Items,
    ItemSlot,
    Mask,
    Mutable,
    Opaque,
    Struct,
    Value,
    Vector,
    as_integer,
    is_number,
    is_rewards,
    is_truth,
)
from poqi_common.type_hints import list_alternatives
from poqi_core.messages.message_limits import MOST_INPUTS
from poqi_core.messages.message_types import SignedPrediction

_COUNTERS = "sample", "view", "opened", "index"
"""The integers that should rather be 0 than a ballot or a node should."""
_FEW = 2
"""The length of a tuple that has no usual one."""
_MOST_TRIES = 8
"""How many models are tried for one goal.  If the code is right, none is confirmed, and z3 would
go on numbering equal tuples differently for minutes."""
_PLAIN: dict[object, object] = {
    bool: False,
    bytes: b"",
    float: 1.0,
    Fraction: Fraction(1),
    frozenset: frozenset(),
    int: 0,
    NoneType: None,
    str: "",
}
"""Type -> one of its values."""


class NoExampleError(Exception):
    """No value of a declared type is known."""


class Examples:
    """The real values for the inputs of one formula."""

    def __init__(self, executor: Executor, inputs: Arbitrary) -> None:
        self._executor = executor
        self._inputs = inputs

    def small_model(
        self,
        solver: Solver,
        goal: Bool,
        soft_constraints: Sequence[Bool],
        is_enough: Callable[[Assignment], bool],
    ) -> Assignment | None:
        """Return a model of ``goal`` that ``is_enough``, or else the last one that was tried."""
        vectors = self._inputs.evidence
        same_items = list[Bool]()
        for built, number in list(self._executor.numbers.items()):
            is_evidence = self._inputs.fits(built, tuple[SignedPrediction, ...]) is True
            if built.merged is None and is_evidence:
                vectors.append(Vector(self._inputs.shape_of(SignedPrediction), number))
                same_items.append(self._have_same_items(vectors[-1], built))
        for vector in vectors:
            self._executor.contents(vector)  # This makes its items, which should be small too.
        ranked = [wish for part in self._inputs.parts for wish in self._to_be_small(part)]
        ranked.sort(key=lambda wish: wish[0])
        important = [constraint for rank, constraint in ranked if rank < 2]
        others = [constraint for rank, constraint in ranked if rank >= 2]
        for _ in range(_MOST_TRIES):
            model = solver.model(goal, [*same_items, *soft_constraints], important, others)
            if model is None or is_enough(model):
                break
            facts = self._numbers_of_equal_tuples(vectors, model)
            if all(model[fact] for fact in facts):
                break
            solver.assume(and_(*facts))
        return model

    def _to_be_small(self, part: Part) -> Iterator[tuple[int, Bool]]:
        """Yield soft constraints with their ranks; those of the lowest rank are given up last."""
        x = part.value
        nodes = self._executor.width
        if isinstance(x, Either):
            # A label is plainer than a batch, and None is plainer than a record.
            is_first = x.cases[0][0]
            yield (1, is_first) if list_alternatives(part.hint)[0] is int else (3, not_(is_first))
        elif isinstance(x, ItemSlot):
            yield 3, not_(x.there)
        elif isinstance(x, Mask):
            yield 0, eq(x.high, 0)
        elif isinstance(x, Vector):
            yield 0, le(self._executor.length(x), x.shape.known or _FEW)
        elif is_rewards(x) and self._executor.has_read_rewards:
            yield 0, eq(self._executor.denominator, 1)
            for amount in map(self._executor.scaled, self._executor.fixed(x)):
                yield from ((0, le(1, amount)), (2, le(amount, nodes)), (3, le(amount, 1)))
        elif isinstance(x, Expr) and not x.is_bool:
            yield from ((0, le(0, x)), (0, le(x, 9_999)), (0, le(x, 99)), (2, le(x, 3 * nodes)))
            for most in (2 * nodes, nodes, 3, 2):
                yield 3, le(x, most)
            for most in (1, 0):
                yield 2 if part.name in _COUNTERS else 4, le(x, most)

    def _numbers_of_equal_tuples(self, vectors: Sequence[Vector], model: Assignment) -> list[Bool]:
        """Return what z3 must be told, as it has given two numbers to the same items."""
        facts = []
        real = [(vector, self.real(vector, model)) for vector in vectors]
        for (a, real_a), (b, real_b) in combinations(real, 2):
            if real_a == real_b and model[a.number] != model[b.number]:
                facts.append(implies(self._have_same_items(a, b), eq(a.number, b.number)))
        return facts

    def _have_same_items(self, a: Value, b: Value) -> Bool:
        lists = []  # Lists are compared item by item, where tuples would be by their numbers.
        for x in (a, b):
            singles = [slot for slot in self._executor.slots(x) if slot.many is False]
            lists.append(Mutable(list, None, singles))
        return self._executor.equal(*lists)

    def real(self, x: Value, model: Assignment) -> object:
        """Return the object for which ``x`` stands in ``model``.

        Raises:
            NoExampleError: ``x`` has an opaque part of a type of which no value is known.
        """
        if isinstance(x, Either):
            return self.real(next(case for applies, case in x.cases if model[applies]), model)
        if isinstance(x, Struct):
            return x.cls(**{name: self.real(field, model) for name, field in x.fields.items()})
        if isinstance(x, Items):
            return tuple(self.real(slot.item, model) for slot in x.slots if model[slot.there])
        if isinstance(x, Vector):
            return self._real_tuple(x, model)
        if is_rewards(x):
            return self._real_rewards(x, model)
        if isinstance(x, Opaque):
            return self._value_of(self._inputs.opaque_types[x.name])
        if is_truth(x):
            return bool(model[x])
        return model[as_integer(x)] if is_number(x) else x

    def _real_rewards(self, x: Opaque, model: Assignment) -> tuple[Fraction, ...]:
        executor = self._executor
        if not executor.has_read_rewards:
            return (Fraction(1),) * executor.width
        amounts = map(executor.scaled, executor.fixed(x))
        return tuple(Fraction(model[amount], model[executor.denominator]) for amount in amounts)

    def _real_tuple(self, x: Vector, model: Assignment) -> tuple[object, ...]:
        length = model[self._executor.length(x)]
        if x.shape is self._inputs.shape_of(int):
            # Of the labels of a batch, the formula knows only these three numbers.
            length = min(length, MOST_INPUTS + 1)
            lowest, highest = (model[term(name, x.number)] for name in ("?min", "?max"))
            return (lowest, *[highest] * length)[:length]
        places = range(min(length, x.shape.known or _FEW))
        return tuple(self.real(x.shape.item(x.number, at), model) for at in places)

    def _value_of(self, hint: object) -> object:
        """Return some value of a type into which the formula does not look."""
        hint = list_alternatives(hint)[0]
        origin = typing.get_origin(hint) or hint
        arguments = typing.get_args(hint)
        if origin is tuple and arguments[1:] == (...,):
            return (self._value_of(arguments[0]),) * self._executor.width
        if origin is tuple:
            return tuple(map(self._value_of, arguments))
        if origin is typing.Literal:
            return arguments[0]
        if origin not in _PLAIN:
            raise NoExampleError
        return _PLAIN[origin]

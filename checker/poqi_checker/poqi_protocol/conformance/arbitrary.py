"""Symbolic values that stand for all states and events of their declared types, and real ones."""

import typing
from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from fractions import Fraction
from functools import cache
from itertools import combinations
from types import NoneType, UnionType

from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.solver import Assignment, Solver
from poqi_checker.symbolic.source import is_record
from poqi_checker.symbolic.terms import (
    Bool,
    Expr,
    Int,
    and_,
    eq,
    fresh,
    implies,
    le,
    not_,
    or_,
    term,
)
from poqi_checker.symbolic.values import (
    Either,
    Items,
    ItemSlot,
    Lazy,
    Mask,
    Mutable,
    Native,
    Opaque,
    Shape,
    Struct,
    Value,
    Vector,
    as_integer,
    cases_of,
    first_of,
    is_number,
    is_truth,
    leaves_of,
)
from poqi_core.messages.message_limits import MOST_INPUTS
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.protocols.outcome_from_evidence import Fact

_MASKS = "signers", "prepares", "commits", "equivocators"
_BY_NODE = "collected", "changes", "answered", "accepted"
"""The tuples in a state that have at most one record of each node, in order, by the invariant."""


def alternatives(hint: object) -> tuple[object, ...]:
    """Return the members of a union, or else the one type."""
    is_union = typing.get_origin(hint) in (typing.Union, UnionType)
    return typing.get_args(hint) if is_union else (hint,)


def _item_of(hint: object) -> object:
    arguments = typing.get_args(hint) if typing.get_origin(hint) is tuple else ()
    return arguments[0] if arguments[1:] == (...,) else None


class Arbitrary:
    """Makes the inputs of one formula.

    Attributes:
        evidence: each piece of evidence among the inputs.
    """

    def __init__(self, executor: Executor, proofs: int) -> None:
        """Let a state have up to that many ``proofs``."""
        self._executor, self._proofs = executor, proofs
        self._hints = cache(typing.get_type_hints)
        self.evidence: list[Vector] = []
        self._soft_constraints: list[tuple[int, Bool]] = []
        """What makes a counterexample small; those of the lowest rank are given up last."""
        self._integers: dict[Expr, bool] = {}
        """Each integer, and whether it should rather be 0 than a ballot or node should."""
        known = {SignedPrediction: executor.width + 1, int: 0, Fact: 0}
        self._shapes = {item: self._shape(item, at, known[item]) for at, item in enumerate(known)}
        executor.numbered = (SignedPrediction,)

    def _shape(self, hint: object, name: int, known: int) -> Shape:
        return Shape(cache(lambda *at: self.of(hint, f"item{name}", at)), known)

    def of(self, hint: object, path: str = "", given: Sequence[Int] | None = None) -> Value:
        """Return any value of a type; with ``given``, a function of these and of ``path``."""

        def unknown(suffix: str = "", is_bool: bool = False) -> Expr:
            if given is None:
                return fresh(is_bool=is_bool)
            return term(f"?{path}{suffix}", *given, is_bool=is_bool)

        name, item = path.rpartition(".")[2], _item_of(hint)
        is_enum = isinstance(hint, type) and issubclass(hint, Enum)
        if len(kinds := alternatives(hint)) > 1 or is_enum:
            members = [*hint] if isinstance(hint, type) and issubclass(hint, Enum) else []
            each = members or [self.of(one, f"{path}{at}", given) for at, one in enumerate(kinds)]
            cases = [(unknown(f"is{at}", True), one) for at, one in enumerate(each)]
            self._soft_constraints.append(
                (1, cases[0][0]) if kinds[0] is int else (3, not_(cases[0][0]))
            )
            return first_of(cases)
        if hint is int and name in _MASKS:
            bits: list[Bool] = [unknown(f"bit{at}", True) for at in range(self._executor.width)]
            self._soft_constraints.append((0, eq(high := unknown(), 0)))
            return Mask(bits, high)
        if hint in (int, bool, NoneType):
            return None if hint is NoneType else self._noted(unknown(is_bool=hint is bool), name)
        if isinstance(item, type) and is_record(item) and name in (*_BY_NODE, "proofs"):
            return Items(list(self._slots(item, name)))
        if item in self._shapes:
            vector = Vector(self._shapes[item], unknown())
            self.evidence += [vector] if item is SignedPrediction else []
            self._soft_constraints.append(
                (0, le(self._executor.length(vector), vector.shape.known or 2))
            )
            return vector
        if isinstance(hint, type) and is_record(hint):
            hints, names = self._hints(hint), self._executor.fields_of(hint)
            fields = {one: self.of(hints[one], f"{path}.{one}", given) for one in names}
            return Struct(hint, fields, unknown("identity"))
        return Opaque(f"a value of the type {hint}", unknown())

    def _noted(self, x: Expr, name: str) -> Expr:
        if not x.is_bool:
            self._integers[x] = name in ("sample", "view", "opened", "index")
        return x

    def _slots(self, item: type, name: str) -> Iterable[ItemSlot]:
        for node in range(self._proofs if name == "proofs" else self._executor.width):
            there, record = fresh(is_bool=True), self.of(item)
            if isinstance(record, Struct) and name != "proofs":
                record.fields["node"] = node
            self._soft_constraints.append((3, not_(there)))
            yield ItemSlot(there, record)

    def fits(self, x: Value, hint: object, name: str = "") -> Bool:
        """Return whether ``x`` is among the values of :meth:`of`, given the invariant."""
        if isinstance(x, Either) or len(alternatives(hint)) > 1:
            return and_(
                *(
                    implies(c, or_(*(self.fits(one, kind, name) for kind in alternatives(hint))))
                    for c, one in cases_of(x)
                )
            )
        item = _item_of(hint)
        if hint in (int, bool, NoneType):
            return x is None if hint is NoneType else is_number(x) and is_truth(x) == (hint is bool)
        if item in self._shapes or (name in (*_BY_NODE, "proofs") and item is not None):
            if isinstance(x, Items) and x.cls is tuple:
                return and_(*(implies(one.there, self.fits(one.item, item)) for one in x.slots))
            return isinstance(x, Vector) and x.shape is self._shapes.get(item)
        if isinstance(hint, type) and issubclass(hint, Enum):
            return isinstance(x, hint)
        if isinstance(hint, type) and is_record(hint):
            if not (isinstance(x, Struct) and x.cls is hint):
                return False
            return and_(*(self.fits(y, self._hints(hint)[one], one) for one, y in x.fields.items()))
        return not any(isinstance(leaf, Mutable | Lazy | Native) for leaf in leaves_of(x))

    # From a model to real values.  No proof rests on what follows.

    def real_model(
        self,
        solver: Solver,
        goal: Bool,
        soft_constraints: Sequence[Bool],
        works: Callable[[Assignment], bool],
    ) -> Assignment | None:
        """Return a model of ``goal`` that ``works``, or in which equal tuples have one number."""
        executor, shape = self._executor, self._shapes[SignedPrediction]
        vectors, alike = list(self.evidence), list[Bool]()
        for built, number in list(executor.numbers.items()):
            if built.merged is None and self.fits(built, tuple[SignedPrediction, ...]) is True:
                vectors.append(Vector(shape, number))
                alike.append(self._have_same_items(vectors[-1], built))
        for vector in vectors:
            executor.contents(vector)  # This makes the wishes for its items.
        ranked, nodes = list(self._soft_constraints), executor.width
        for x, is_early in self._integers.items():
            ranked += (0, le(0, x)), (0, le(x, 9_999)), (0, le(x, 99)), (2, le(x, 3 * nodes))
            ranked += ((3, le(x, most)) for most in (2 * nodes, nodes, 3, 2))
            ranked += ((2 if is_early else 4, le(x, most)) for most in (1, 0))
        ranked.sort(key=lambda one: one[0])
        usual = [constraint for rank, constraint in ranked if rank < 2]
        ranks = (
            [*alike, *soft_constraints],
            usual,
            [constraint for _, constraint in ranked[len(usual) :]],
        )
        while (model := solver.model(goal, *ranks)) is not None and not works(model):
            seen = [(one, model[one.number], self.real(one, model)) for one in vectors]
            pairs = [
                (a[0], b[0]) for a, b in combinations(seen, 2) if a[1] != b[1] and a[2] == b[2]
            ]
            facts = [implies(self._have_same_items(a, b), eq(a.number, b.number)) for a, b in pairs]
            if all(model[fact] for fact in facts):
                break
            solver.assume(and_(*facts))
        return model

    def _have_same_items(self, a: Value, b: Value) -> Bool:
        lists = (
            Mutable(list, None, [one for one in self._executor.slots(x) if one.many is False])
            for x in (a, b)
        )
        return self._executor.equal(*lists)

    def real(self, x: Value, model: Assignment) -> object:
        """Return the object for which ``x`` stands in ``model``."""
        if isinstance(x, Either):
            return self.real(next(one for c, one in x.cases if model[c]), model)
        if isinstance(x, Struct):
            return x.cls(**{name: self.real(one, model) for name, one in x.fields.items()})
        if isinstance(x, Items):
            return tuple(self.real(one.item, model) for one in x.slots if model[one.there])
        if isinstance(x, Vector):
            length = min(model[self._executor.length(x)], x.shape.known or MOST_INPUTS + 1)
            if x.shape is self._shapes[int]:
                lowest, highest = (model[term(name, x.number)] for name in ("?min", "?max"))
                return (lowest, *[highest] * length)[:length]
            return tuple(self.real(x.shape.item(x.number, at), model) for at in range(length))
        if isinstance(x, Opaque):
            unit = 1.0 if "float" in x.name else Fraction(1)
            return (unit,) * self._executor.width if "tuple" in x.name else unit
        return bool(model[x]) if is_truth(x) else model[as_integer(x)] if is_number(x) else x

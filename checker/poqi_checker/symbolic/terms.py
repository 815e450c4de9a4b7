"""Formulas over unbounded integers.  Constants are Python's own, and equal terms are one object.

z3's Python objects take many times as long to build, so it gets the terms as text.
"""

import itertools
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache
from operator import attrgetter
from typing import cast


@dataclass(eq=False, slots=True, repr=False)
class Expr:
    """An operator of SMT-LIB with its arguments; the name of an unknown begins with ``?``."""

    op: str
    is_bool: bool
    args: tuple[Expr | int, ...]
    serial: int
    negation: Expr | None = None

    def __bool__(self) -> bool:
        raise TypeError("a symbolic value was taken for a constant")


type Bool = Expr | bool
type Int = Expr | int

_terms: dict[tuple[object, ...], Expr] = {}
_SERIAL, _NEGATION = attrgetter("serial"), attrgetter("negation")
_FLATTENED = 8
"""A conjunction with fewer parts is dissolved into the one that contains it."""


def forget_terms() -> None:
    """Begin anew, so that a formula and the solver's work do not depend on earlier formulas."""
    _terms.clear()
    _at_least.cache_clear()
    _by_cases.cache_clear()


def term(op: str, *args: Int, is_bool: bool = False) -> Expr:
    """Return the term ``op(args)``."""
    known = _terms.get(key := (op, *args))
    if known is None:
        known = _terms[key] = Expr(op, is_bool, args, len(_terms))
    return known


def fresh(*, is_bool: bool = False) -> Expr:
    """Return a new variable."""
    return term(f"?{len(_terms)}", is_bool=is_bool)


def parts(condition: Expr) -> tuple[Expr, ...]:
    """Return the arguments of a conjunction, which are never constants."""
    return cast("tuple[Expr, ...]", condition.args)


def not_(a: Bool) -> Bool:
    """Return the negation."""
    if not isinstance(a, Expr):
        return not a
    if a.negation is None:
        a.negation = term("not", a, is_bool=True)
        a.negation.negation = a
    return a.negation


def and_(*conditions: Bool) -> Bool:
    """Return the conjunction."""
    found: set[Expr] = set()
    for condition in conditions:
        if condition is False:
            return False
        if not isinstance(condition, Expr):
            continue
        if condition.op == "and" and len(condition.args) < _FLATTENED:
            found.update(parts(condition))
        else:
            found.add(condition)
    if len(found) < 2:
        return found.pop() if found else True
    if not found.isdisjoint(map(_NEGATION, found)):  # Some part is there with its negation.
        return False
    return term("and", *sorted(found, key=_SERIAL), is_bool=True)


def or_(*conditions: Bool) -> Bool:
    """Return the disjunction."""
    return not_(and_(*map(not_, conditions)))


def implies(a: Bool, b: Bool) -> Bool:
    """Return the implication."""
    return not_(and_(a, not_(b)))


def ite_bool(condition: Bool, a: Bool, b: Bool) -> Bool:
    """Return the truth value ``a if condition else b``."""
    if not isinstance(condition, Expr) or a is b:
        return b if condition is False else a
    if a is True or a is condition:
        return or_(condition, b)
    if b is False or b is condition:
        return and_(condition, a)
    if a is False or b is True:
        return and_(not_(condition), b) if a is False else implies(condition, a)
    return term("ite", condition, a, b, is_bool=True)


def ite_int(condition: Bool, a: Int, b: Int) -> Int:
    """Return the integer ``a if condition else b``."""
    if not isinstance(condition, Expr) or a == b:
        return b if condition is False else a
    if (limit := _common_limit(a, b)) is not None:
        return _unary(ite_bool(condition, le(k, a), le(k, b)) for k in range(1, limit + 1))
    return term("ite", condition, a, b)


def le(a: Int, b: Int) -> Bool:
    """Return ``a <= b``."""
    if isinstance(a, int) and isinstance(b, int):
        return a <= b
    if a is b:
        return True
    if isinstance(b, Expr) and b.op == "unary":
        # The k-th of these says that the count ``b`` is at least k.
        reached: list[Bool] = [True, *(arg if isinstance(arg, Expr) else arg > 0 for arg in b.args)]
        if isinstance(a, int):
            return a < len(reached) and reached[max(a, 0)]
        return or_(*(and_(has, le(a, k)) for k, has in enumerate(reached)))
    if isinstance(a, Expr) and a.op == "unary":
        return not_(le(add(b, 1), a))
    return _by_cases(le, (a, b)) if _has_cases(a, b) else term("<=", a, b, is_bool=True)


def lt(a: Int, b: Int) -> Bool:
    """Return ``a < b``."""
    return not_(le(b, a))


def eq(a: Int, b: Int) -> Bool:
    """Return ``a == b``."""
    if a is b or (isinstance(a, int) and isinstance(b, int)):
        return a == b
    if _is_unary(a) or _is_unary(b):
        return and_(le(a, b), le(b, a))
    if _has_cases(a, b):
        return _by_cases(eq, (a, b))
    # The arguments get one order, so that ``a == b`` and ``b == a`` are the same term.
    is_swapped = isinstance(a, int) or (isinstance(b, Expr) and b.serial < a.serial)
    return term("=", *((b, a) if is_swapped else (a, b)), is_bool=True)


def predicate(name: str, *args: Int) -> Bool:
    """Return whether an unknown relation holds."""
    return _by_cases(name, args) if _has_cases(*args) else term(name, *args, is_bool=True)


def _has_cases(*args: Int) -> bool:
    """Return whether the choices among ``args`` have one condition; more would multiply cases."""
    return len({arg.args[0] for arg in args if isinstance(arg, Expr) and arg.op == "ite"}) == 1


@cache
def _by_cases(atom: Callable[[Int, Int], Bool] | str, args: tuple[Int, ...]) -> Bool:
    """Split an atom by a condition in its arguments, so that it is made of atoms that z3 knows."""
    split = [arg for arg in args if isinstance(arg, Expr) and arg.op == "ite"]
    condition = parts(split[0])[0]
    a, b = (
        [arg.args[arm] if isinstance(arg, Expr) and arg in split else arg for arg in args]
        for arm in (1, 2)
    )
    if isinstance(atom, str):
        return ite_bool(condition, predicate(atom, *a), predicate(atom, *b))
    return ite_bool(condition, atom(*a), atom(*b))


def add(*summands: Int) -> Int:
    """Return the sum."""
    constant = sum(summand for summand in summands if isinstance(summand, int))
    rest: list[Int] = [summand for summand in summands if isinstance(summand, Expr)]
    if constant or not rest:
        rest.append(constant)
    return rest[0] if len(rest) == 1 else term("+", *rest)


def times(factor: int, a: Int) -> Int:
    """Return the product with a constant."""
    return factor * a if isinstance(a, int) else term("*", factor, a)


def natural(a: Int) -> Int:
    """Return ``max(a, 0)``."""
    return ite_int(le(0, a), a, 0)


def count(conditions: Iterable[Bool]) -> Int:
    """Return how many ``conditions`` are true.

    A count is a ``unary`` term, whose k-th argument says that it is at least k.  Given a sum, the
    solver would try every subset of the conditions.
    """
    return _unary(
        _at_least(tuple(condition for condition in conditions if condition is not False))[1:]
    )


@cache
def _at_least(conditions: tuple[Bool, ...]) -> tuple[Bool, ...]:
    if not conditions:
        return (True,)
    # At least k are true if k were before, or if k-1 were and the last one is true too.
    before = itertools.pairwise((*_at_least(conditions[:-1]), False))
    return True, *(or_(enough, and_(conditions[-1], short)) for short, enough in before)


def _unary(reached: Iterable[Bool]) -> Int:
    possible = list(itertools.takewhile(lambda level: level is not False, reached))
    return len(possible) if all(level is True for level in possible) else term("unary", *possible)


def _is_unary(a: Int) -> bool:
    return isinstance(a, Expr) and a.op == "unary"


def _common_limit(a: Int, b: Int) -> int | None:
    """Return a bound of both, if one is a count and the other is a count or a small constant."""
    limits = [operand if isinstance(operand, int) else len(operand.args) for operand in (a, b)]
    are_small = all(
        0 <= operand < 64 if isinstance(operand, int) else _is_unary(operand) for operand in (a, b)
    )
    return max(limits) if are_small and (_is_unary(a) or _is_unary(b)) else None

"""Arithmetic, and integers as sets of bits.

Rewards are fractions.  Any finite number of them has a common denominator, so their sums and
comparisons are those of integers.  An operation whose result depends on that choice is refused.
"""

import ast

from poqi_checker.symbolic.paths import Paths
from poqi_checker.symbolic.terms import (
    Bool,
    Int,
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
    Mask,
    Opaque,
    Value,
    as_integer,
    as_mask,
    divided,
    first_of,
    is_amount,
    is_truth,
)
from poqi_common.source import UnsupportedError

_LONGEST_SHIFT = 4096


class Integers(Paths):
    """The operators of ``int``.  Bit operations are exact in the lowest ``width`` bits."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.width = width
        self.denominator = add(natural(term("?common_denominator", 0)), 1)

    def scaled(self, x: Value) -> Int:
        """Return a reward or an integer, times the common denominator of all rewards."""

        def of_case(y: Value) -> Int:
            return y.number if is_amount(y) else _product(as_integer(y), self.denominator)

        return as_integer(self.each(x, of_case))

    def _of_amounts(self, op: ast.operator, a: Value, b: Value) -> Opaque:
        if isinstance(op, ast.Add | ast.Sub):
            a, b = self.scaled(a), self.scaled(b)
        elif isinstance(op, ast.Mult) and is_amount(a) != is_amount(b):
            a, b = (x.number if is_amount(x) else x for x in (a, b))
        else:
            raise UnsupportedError(f"applies the operator {type(op).__name__} to {AMOUNT}")
        return Opaque(AMOUNT, as_integer(self.arithmetic(op, a, b)))

    def integer(self, x: Value) -> Int:
        """Return the term of a value that must be a number."""
        return as_integer(self.each(x, as_integer))

    def arithmetic(self, op: ast.operator, a: Value, b: Value) -> Value:
        """Apply a binary operator to two numbers."""
        if is_amount(a) or is_amount(b):
            return self._of_amounts(op, a, b)
        if isinstance(op, ast.BitOr | ast.BitAnd):
            return self._bitwise(a, b, is_or=isinstance(op, ast.BitOr))
        if isinstance(op, ast.LShift | ast.RShift):
            by = as_integer(b)
            self.problem(lt(by, 0), "shifts by a negative number")
            return self._left(a, by) if isinstance(op, ast.LShift) else self._right(a, by)
        a, b = as_integer(a), as_integer(b)
        if isinstance(op, ast.Add):
            return add(a, b)
        if isinstance(op, ast.Sub):
            return add(a, times(-1, b))
        if isinstance(op, ast.Mult):
            return _product(a, b)
        if isinstance(op, ast.FloorDiv | ast.Mod):
            self.problem(eq(b, 0), "divides by zero")
            quotient, remainder = _division(a, b)
            return remainder if isinstance(op, ast.Mod) else quotient
        raise UnsupportedError(f"uses the operator {type(op).__name__}")

    def inverted(self, x: Value) -> Value:
        """Return ``~x``, which is ``-1 - x``."""
        if isinstance(x, Mask):
            return Mask([not_(bit) for bit in x.bits], add(-1, times(-1, x.high)))
        return add(-1, times(-1, as_integer(x)))

    def _bitwise(self, a: Value, b: Value, *, is_or: bool) -> Value:
        join = or_ if is_or else and_
        if is_truth(a) and is_truth(b):
            return join(a, b)
        if type(a) is int and type(b) is int:
            return a | b if is_or else a & b
        a, b = as_mask(a, self.width), as_mask(b, self.width)
        bits = [join(*pair) for pair in zip(a.bits, b.bits, strict=True)]
        # The high bits are known only if those of one side are all 0.
        if is_or:
            high = ite_int(eq(a.high, 0), b.high, ite_int(eq(b.high, 0), a.high, fresh()))
        else:
            high = ite_int(or_(eq(a.high, 0), eq(b.high, 0)), 0, fresh())
        if a.most is None or b.most is None:
            return Mask(bits, high)
        return Mask(bits, high, a.most + b.most)

    def _left(self, a: Value, by: Int) -> Value:
        if isinstance(by, int) and by < _LONGEST_SHIFT:
            return times(1 << by, as_integer(a))
        if as_integer(a) != 1:
            raise UnsupportedError("shifts something else than 1 to the left by a variable")
        high = ite_int(lt(by, self.width), 0, add(natural(fresh()), 1))
        return Mask([eq(by, place) for place in range(self.width)], high, 1)

    def _right(self, a: Value, by: Int) -> Value:
        if isinstance(by, int) and by < _LONGEST_SHIFT and not isinstance(a, Mask):
            return divided(as_integer(a), 1 << by)[0]
        a = as_mask(a, self.width)
        if by == self.width:
            return a.high
        has_high_bits = not_(eq(a.high, 0))
        bits = list[Bool]()
        for place in range(self.width):
            # This bit comes from a known bit further left, or else from the unknown high ones.
            steps = range(self.width - place)
            known = [and_(eq(by, step), a.bits[place + step]) for step in steps]
            unknown = and_(has_high_bits, le(self.width - place, by), fresh(is_bool=True))
            bits.append(or_(*known, unknown))
        return Mask(bits, ite_int(has_high_bits, fresh(), 0))

    def bit_count(self, x: Value) -> Int:
        """Return ``x.bit_count()``."""
        if isinstance(x, int):
            return x.bit_count()
        x = as_mask(x, self.width)
        found = ite_int(eq(x.high, 0), count(x.bits), natural(fresh()))
        if x.most is None:
            return found
        # The same number, in a form whose bound is plain: `found >= most + 1` is then just False.
        return count(le(least, found) for least in range(1, x.most + 1))

    def bit_length(self, x: Value) -> Int:
        """Return ``x.bit_length()``."""
        if isinstance(x, int):
            return x.bit_length()
        x = as_mask(x, self.width)
        highest = [(bit, place + 1) for place, bit in enumerate(x.bits)][::-1]
        return ite_int(eq(x.high, 0), as_integer(first_of([*highest, (True, 0)])), natural(fresh()))


def _product(a: Int, b: Int) -> Int:
    """Return ``a * b``.  z3 decides linear formulas, so that of two variables stays unknown."""
    if isinstance(a, int):
        return times(a, b)
    if isinstance(b, int):
        return times(b, a)
    return term("?product", a, b)


def _division(a: Int, b: Int) -> tuple[Int, Int]:
    """Return ``divmod(a, b)``, which is exact for a positive constant ``b``."""
    if isinstance(b, int) and b > 0:
        return divided(a, b)
    # A whole number of rewards is divided by a denominator of 1, which an example should get right.
    return ite_int(eq(b, 1), a, term("?quotient", a, b)), term("?remainder", a, b)

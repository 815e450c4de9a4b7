r"""Compare formulas by value, so that ``\frac{1}{2}`` equals ``0.5`` and differs from ``1/3``.

Each formula gets a key by itself: its value at two fixed points.  So equality is transitive, and no
formula can link two different answers.  Nothing is simplified and no code is run; the length of a
formula and the size of its numbers are limited, so that any text takes at most milliseconds.
"""

import cmath
import math
import re
from collections.abc import Callable, Mapping
from fractions import Fraction
from zlib import crc32

type _Value = Fraction | complex
"""Value of a formula: exact as long as it is rational."""

_LONGEST = 300
"""Number of characters above which a formula is compared by its spelling alone."""

_MOST_BITS = 2000
"""Size of an exact power above which a formula is compared by its spelling alone."""

_LARGEST_FACTORIAL = 200

_SPELLINGS = {
    r"\\(?:left|right|displaystyle|[bB]igg?[lr]?)(?![a-zA-Z])|\\[,;:! ]|\\?\$|~": " ",
    r"\^\s?\{?\\circ\}?|\N{DEGREE SIGN}|\\?%": "",
    r"\\[dtc]frac": r"\\frac",
    r"\\(?:cdot|times)(?![a-z])|[\N{MULTIPLICATION SIGN}\N{MIDDLE DOT}]": "*",
    r"\\div(?![a-z])|\N{DIVISION SIGN}": "/",
    r"\*\*": "^",
    r"\N{GREEK SMALL LETTER PI}|(?<![a-z\\])pi(?![a-z])": r"\\pi ",
    r"\N{SQUARE ROOT}\s?(\d+)": r"\\sqrt{\1}",
    r"\N{SQUARE ROOT}": r"\\sqrt",
    r"(?<![a-z\\])(sqrt|sin|cos|tan|ln|exp)\b": r"\\\1",
    r"(\\frac\s?)(\d)\s?(\d)": r"\1{\2}{\3}",
    r"(\\frac\s?)(\d)": r"\1{\2}",
    r"(?<![\d.^_])(\d+)\s?(\\frac\{\d+\}\{\d+\})": r"(\1+\2)",
    r"^(-?)(\d+) (\d+/\d+)$": r"\1(\2+\3)",
}
"""Pattern -> replacement that leaves one spelling for each operation; applied in this order."""

_TOKEN = re.compile(r"\d+\.?\d*|\.\d+|\\[a-zA-Z]+|[a-zA-Z](?:_(?:\w|\{\w+\}))?|\\?\S")

_NO_ARITHMETIC = re.compile(r"\d+(?:\s?-\s?\d+)+|\d+(?:/\d+){2,}")
"""Ranges, scores and dates, such as ``1990-1991``, which only look like calculations."""

_FUNCTIONS: Mapping[str, Callable[[complex], complex]] = {
    r"\sin": cmath.sin,
    r"\cos": cmath.cos,
    r"\tan": cmath.tan,
    r"\ln": cmath.log,
    r"\exp": cmath.exp,
}

_VARIABLE = re.compile(r"[a-zA-Z](?:_.+)?|\\(?:alpha|beta|gamma|theta|lambda|mu|sigma|omega|phi)")

_CLOSING = {"(": ")", "{": "}", "[": "]"}


def formula_key(formula: str) -> str:
    r"""Return a text that is equal for formulas of equal value, in LaTeX or plain notation.

    The parts of a list, an interval or an equation are compared one by one.  What cannot be
    evaluated, such as an integral, is compared by its spelling without spaces.

    Example:
        >>> formula_key(r"\dfrac{2}{4}"), formula_key("(x+1)^2") == formula_key("x^2 + 2x + 1")
        ('1/2', True)
    """
    if len(formula) > _LONGEST or _NO_ARITHMETIC.fullmatch(formula):
        return "".join(formula.split())
    for pattern, replacement in _SPELLINGS.items():
        formula = re.sub(pattern, replacement, formula)
    formula = formula.strip()
    before = after = ""
    if "," in formula and formula[0] in "([" and formula[-1] in ")]":
        before, formula, after = formula[0], formula[1:-1], formula[-1]
    return before + "".join(map(_key_of_part, re.split(r"([,=<>])", formula))) + after


def _key_of_part(formula: str) -> str:
    tokens = _TOKEN.findall(formula)
    try:
        values = [_written(_Evaluation(tokens, sign).whole()) for sign in (1, -1)]
    except ValueError, ArithmeticError, RecursionError:
        return " ".join(tokens)
    return "|".join(dict.fromkeys(values))


def _written(value: _Value) -> str:
    """Write a value so that rounding errors do not show."""
    if isinstance(value, Fraction):
        return str(value)
    if not cmath.isfinite(value) or not value:  # Zero can be an underflow.
        raise OverflowError
    noise = 1e-13 * abs(value)
    real, imaginary = (part if abs(part) > noise else 0.0 for part in (value.real, value.imag))
    near = Fraction(real).limit_denominator(1000)
    if not imaginary and abs(near - real) <= noise < 1e-7:
        return str(near)
    return f"{real:.10e}{imaginary:+.10e}"


class _Evaluation:
    """Recursive-descent evaluation of tokens; raises ValueError for what it does not know.

    Each variable has a fixed value that follows from its name, multiplied by ``sign``.
    """

    def __init__(self, tokens: list[str], sign: int) -> None:
        self._left, self._sign = ["", *reversed(tokens)], sign

    def whole(self) -> _Value:
        return self._sum_until("")

    def _take(self, *tokens: str) -> bool:
        """Skip the next token if it is one of ``tokens``."""
        found = self._left[-1] in tokens
        if found and self._left[-1]:
            self._left.pop()
        return found

    def _sum_until(self, closing: str) -> _Value:
        value = self._product()
        while self._left[-1] in ("+", "-"):
            value += self._product()
        if not self._take(closing):
            raise ValueError(closing)
        return value

    def _product(self) -> _Value:
        value = self._power()
        while self._left[-1] not in ("", "+", "-", *_CLOSING.values()):
            if self._take("/"):
                value /= self._power()
            elif self._take("*") or not self._left[-1][-1].isdigit() or "_" in self._left[-1]:
                value *= self._power()
            else:
                raise ValueError("a number follows without an operator")
        return value

    def _power(self) -> _Value:
        if self._take("-"):
            return -self._power()
        if self._take("+"):
            return self._power()
        base = self._atom()
        if self._take("!"):
            base = _factorial(base)
        return _raised(base, self._power()) if self._take("^") else base

    def _atom(self) -> _Value:
        token = self._left.pop()
        if token in _CLOSING:
            return self._sum_until(_CLOSING[token])
        if token == r"\frac":
            return self._atom() / self._atom()
        if token == r"\sqrt":
            degree = self._atom() if self._left[-1] == "[" else Fraction(2)
            return _raised(self._atom(), 1 / degree)
        if token == r"\pi":
            return complex(cmath.pi)
        if token in _FUNCTIONS:
            # Without brackets, the argument of sin 2x is all that follows.
            is_enclosed = self._left[-1] in _CLOSING
            return _FUNCTIONS[token](complex(self._atom() if is_enclosed else self._product()))
        if _VARIABLE.fullmatch(token) and not (token in "fgh" and self._left[-1] == "("):
            name = re.sub("[{}]", "", token).encode()
            # A checksum alone is linear in the letters, so that a + d could equal b + c.
            return self._sign * (1 + Fraction(pow(crc32(name), 3, 1_000_003), 1_000_003))
        return Fraction(token)


def _factorial(value: _Value) -> Fraction:
    if not isinstance(value, Fraction) or value.denominator != 1 or value > _LARGEST_FACTORIAL:
        raise ValueError("only small whole numbers are evaluated")
    return Fraction(math.factorial(value.numerator))


def _raised(base: _Value, exponent: _Value) -> _Value:
    """Return a power: exact if the base is rational and the exponent whole."""
    if isinstance(base, Fraction) and isinstance(exponent, Fraction) and exponent.denominator == 1:
        if abs(exponent) * max(abs(base.numerator), base.denominator).bit_length() > _MOST_BITS:
            raise OverflowError
        return base**exponent.numerator
    return complex(base) ** complex(exponent)

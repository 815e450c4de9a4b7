"""Opaque numbers: those whose value a rule cannot learn, for :mod:`.any_sample`.

They are no ``int``, so each use comes through a method here; :mod:`.scan` covers the rest.
A comparison that could go either way is a *question*, and :func:`list_branches` runs the rule once
for each answer.  Any other use that could differ from sample to sample is refused.
"""

import operator
import sys
from collections.abc import Callable
from fractions import Fraction
from typing import NoReturn, cast

from poqi_checker.budget import check_budget
from poqi_checker.field_watch import is_only_printed
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError, refuse_other_uses

type Ask = Callable[[], bool]
"""A function that answers the next question."""


_MOST_QUESTIONS = 40
"""More questions in one run are taken for a loop that ends only at a certain value."""

_ALLOWED = {
    "view": (
        "use view - opened, the view within the sample: a view itself may only be compared with "
        "another view, moved by a constant, or taken modulo N"
    ),
    "sample": (
        "a sample's number may only be compared with another sample's, moved by a constant, or "
        "given to config.is_last, so reset a field in waiting_for instead"
    ),
    "reward": (
        "a reward may only be compared, added, subtracted, multiplied, or divided by a constant, "
        "and only the field rewards and a message's reward may hold one"
    ),
}
"""Each kind of opaque number -> what a rule may do with it."""


def refuse(kind: str, field: str = "") -> NoReturn:
    """End the search, as a rule needs the value of such a number, or stores it in ``field``."""
    raise UnsupportedError(Status.NEEDS_NUMBER, field=field, advice=_ALLOWED[kind])


def list_branches[Result](run: Callable[[Ask], Result]) -> list[Result]:
    """Return the result of ``run`` for each way to answer its questions."""
    results, waiting, answers, asked = [], [list[bool]()], list[bool](), 0

    def ask() -> bool:
        nonlocal asked
        if asked == len(answers):
            waiting.append([*answers, True])
            answers.append(False)
        asked += 1
        return answers[asked - 1] if asked <= _MOST_QUESTIONS else refuse("reward")

    while waiting:
        check_budget()
        answers, asked = waiting.pop(), 0
        results.append(run(ask))
    return results


def _as_text(number: Unknown | Position, *_: object) -> str:
    """Return a placeholder for a print or a log; any other text could tell a rule the value."""
    return f"<any {number.kind}>" if is_only_printed(sys._getframe(1)) else refuse(number.kind)


class Unknown:
    """Any number, such as a reward.  It has no hash, so it cannot get into a state or a message."""

    def __init__(self, ask: Ask, kind: str = "reward", *, may_be_zero: bool = True) -> None:
        self._ask, self.kind, self._may_be_zero = ask, kind, may_be_zero

    def _compute(self, other: object = 0) -> Unknown:
        return Unknown(self._ask, self.kind) if type(other) in NUMBERS else refuse(self.kind)

    def _divide(self, other: object) -> Unknown:
        may_be_zero = other._may_be_zero if type(other) is Unknown else not other
        return refuse(self.kind) if may_be_zero else self._compute(other)

    def _guess(self, *_: object) -> bool:
        return self._ask()

    def __eq__(self, other: object) -> bool:
        return other is self or self._ask()

    @property
    def denominator(self) -> Unknown:
        """That of a fraction."""
        return Unknown(self._ask, self.kind, may_be_zero=False)

    __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = __neg__ = __abs__ = _compute
    __truediv__ = __floordiv__ = __mod__ = _divide
    __ne__ = __lt__ = __le__ = __gt__ = __ge__ = __bool__ = _guess
    __repr__ = __str__ = __format__ = _as_text
    numerator = property(_compute)

    def _find_class(self) -> type:
        """Let only an operator of ``Fraction`` ask for the class; it then defers to this object."""
        frame = sys._getframe(1)
        while frame.f_globals.get("__name__") == "abc" and frame.f_back is not None:
            frame = frame.f_back
        is_in_fraction = frame.f_globals.get("__name__") == "fractions"
        is_operator = is_in_fraction and frame.f_code.co_name != "__new__"
        return Unknown if is_operator else refuse(self.kind)

    __class__ = property(_find_class)


NUMBERS = Unknown, Fraction, int, bool
"""The types of which rewards may be computed."""


def _comparison(compare: Callable[[int, int], bool]) -> Callable[[object, object], bool]:
    def method(one: object, other: object) -> bool:
        self = cast("Position", one)
        if type(other) is Unknown:
            return self._ask()
        if type(other) is not Position or other.kind != self.kind:
            refuse(self.kind)
        if self._reach and other._reach:
            return self._ask()
        gap, reach = self._offset - other._offset, self._reach - other._reach
        if not reach or gap * reach > 0:
            return compare(gap, 0)
        answers = {compare(gap, 0), compare(0, 0), compare(reach, 0)}
        return answers.pop() if len(answers) == 1 else self._ask()

    return method


class Position:
    """A view or a sample, as ``kind`` says: ``offset`` from an unknown multiple of ``period``.

    All positions of a kind count from the same multiple.  With a ``reach`` of 1 or -1, a position
    may also lie any number of periods above or below.
    """

    def __init__(self, ask: Ask, kind: str, period: int, offset: int, reach: int = 0) -> None:
        self._ask, self.kind, self._period = ask, kind, period
        self._offset, self._reach = offset, reach

    def __add__(self, other: object) -> Position:
        offset = self._offset + _as_integer(self.kind, other)
        return Position(self._ask, self.kind, self._period, offset, self._reach)

    def __sub__(self, other: object) -> Position | Unknown | int:
        if type(other) is not Position:
            return self + -_as_integer(self.kind, other)
        other = _as_position(self.kind, other)
        if self._reach or other._reach:
            return Unknown(self._ask, self.kind)
        return self._offset - other._offset

    def __mod__(self, other: object) -> int:
        modulus = _as_integer(self.kind, other)
        return refuse(self.kind) if self._period % modulus else self._offset % modulus

    __radd__ = __add__
    __eq__, __ne__ = _comparison(operator.eq), _comparison(operator.ne)
    __lt__, __le__ = _comparison(operator.lt), _comparison(operator.le)
    __gt__, __ge__ = _comparison(operator.gt), _comparison(operator.ge)
    __repr__ = __str__ = __format__ = _as_text
    __class__ = property(lambda self: refuse(self.kind))


OPAQUE = Unknown, Position
"""The types of opaque numbers."""

refuse_other_uses(Unknown, Status.NEEDS_NUMBER, lambda number: _ALLOWED[number.kind])
refuse_other_uses(Position, Status.NEEDS_NUMBER, lambda number: _ALLOWED[number.kind])


def _as_integer(kind: str, value: object) -> int:
    return value if type(value) is int or type(value) is bool else refuse(kind)


def _as_position(kind: str, value: object) -> Position:
    return value if type(value) is Position and value.kind == kind else refuse(kind)


def offset_of(kind: str, value: object, field: str) -> int:
    """Return the offset of the position in ``field``.  A constant would not move with it."""
    if type(value) is Position and value.kind == kind and not value._reach:
        return value._offset
    advice = f"that field must hold the node's {kind}, moved by a constant at most"
    raise UnsupportedError(Status.NEEDS_NUMBER, field=field, advice=advice)


class _LikeFraction(type):
    def __call__(cls, numerator: Unknown | int = 0, denominator: int | None = None) -> object:
        if type(numerator) is Unknown:
            return numerator if denominator is None else numerator / denominator
        return Fraction(cast("int", numerator), denominator)

    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, Fraction)


class OpaqueFraction(metaclass=_LikeFraction):
    """What rules call in place of ``Fraction``; its numerator may be an opaque number."""

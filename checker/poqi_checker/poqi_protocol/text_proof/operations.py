"""Operators and built-in functions on values of which parts are unknown.

Python itself computes only with scalars, members of plain enums and tuples of these, so it runs no
code of the rules here.  Any other result is unknown, and its operands are *forgotten*: they must
not lead to the node, and :mod:`.unfollowed` reads the code that comes with them.
"""

import ast
import dataclasses
import operator
from collections.abc import Sequence
from enum import Enum, EnumType, Flag
from functools import cache, cached_property
from types import BuiltinFunctionType, FunctionType, ModuleType, UnionType
from typing import Protocol, cast, get_args

from poqi_checker.poqi_protocol.text_proof.records import MISSING, find_layout, is_plain, member_of
from poqi_checker.poqi_protocol.text_proof.unfollowed import Unfollowed, list_content
from poqi_checker.poqi_protocol.text_proof.values import (
    FALSE,
    NONE,
    SCALARS,
    TABLES,
    TRUE,
    UNKNOWN,
    Known,
    Made,
    Method,
    Place,
    Said,
    UnreadableError,
    Value,
    has_node,
    known,
    made,
)


class _BuiltIn(Protocol):
    def __call__(self, *operands: object) -> object: ...


_OPERATORS: dict[type, object] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Mod: operator.mod,
    ast.FloorDiv: operator.floordiv,
    ast.BitAnd: operator.and_,
    ast.BitOr: operator.or_,
    ast.USub: operator.neg,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.In: lambda one, many: one in many,
    ast.NotIn: lambda one, many: one not in many,
}
_OF_INTEGERS = ast.Mult, ast.Mod
"""With other operands, these may need much memory, or make the text of an object."""

_CODE = FunctionType, BuiltinFunctionType, ModuleType, type, EnumType


class Operations:
    """The operations of one proof; the rules must stay the same while it lasts."""

    def __init__(self) -> None:
        self.unfollowed = Unfollowed()
        self.place = Place("", 0)
        """The line that is being followed."""
        self.callers: tuple[Place, ...] = ()
        self.layout_of = cache(find_layout)
        self._is_plain = cache(is_plain)
        self._forgotten: set[Value] = set()
        self._read: dict[int, tuple[object, Value]] = {}

    def read(self, value: object) -> Value:
        """Return what is known of an object outside the node, such as a global."""
        if id(value) not in self._read:
            self._read[id(value)] = (
                value,
                self._describe(value),
            )  # It stays alive, for its identity.
        return self._read[id(value)][1]

    def _describe(self, value: object) -> Value:
        kind: type = type(value)
        is_union = kind is UnionType and _are_classes(value)
        is_member = isinstance(value, Enum) and not isinstance(value, Flag) and self._is_plain(kind)
        if kind in (*SCALARS, *TABLES, *_CODE) or is_union or is_member:
            return known(value)
        if type(value) is tuple:
            return made(tuple, map(self.read, value))
        if (layout := self.layout_of(kind)) is not None:
            others = sorted(getattr(value, "__dict__", {}).keys() - {*layout.fields})
            if all(type(member_of(kind, name)) is cached_property for name in others):
                cached = tuple((name, self.read(vars(value)[name])) for name in others)
                return made(kind, (self.read(getattr(value, one)) for one in layout.fields), cached)
        self.unfollowed.add(value, self.place, *self.callers)
        return UNKNOWN

    def forget(self, *values: Value) -> Value:
        """Return the result of any computation with ``values`` that is not followed."""
        for value in values:
            if value in self._forgotten:
                continue
            if has_node(value):
                raise UnreadableError("the node or its outputs get to code that is not followed")
            self._forgotten.add(value)
            if isinstance(value, Known):
                self.unfollowed.add(value.value, self.place, *self.callers)
            elif isinstance(value, Made):
                self.forget(known(value.kind), *value.parts, *(one for _, one in value.cached))
            elif isinstance(value, Method):
                self.forget(
                    NONE if isinstance(value.function, str) else value.function, value.owner
                )
        return UNKNOWN

    def look_into(self, many: Value) -> Value:
        """Return any item of ``many``; to look into a table does not give it away."""
        if not is_table(many):
            return self.forget(many)
        assert isinstance(many, Known)
        return self.forget(*map(self.read, list_content(many.value)))

    def list_truths(self, value: Value) -> tuple[bool, ...]:
        """Return what ``bool`` can say of ``value``."""
        if isinstance(value, Known) and not isinstance(value.value, ModuleType):
            return (bool(value.value),)
        if isinstance(value, Made):
            return (bool(value.parts) or not issubclass(value.kind, tuple),)
        return (value.has_any,) if isinstance(value, Said) else (False, True)

    def compute(self, function: object, *values: Value) -> Value:
        """Let Python apply a built-in ``function``, if ``values`` are simple and fully known."""
        operands = [*map(_simple, values)]
        if not any(operand is MISSING for operand in operands):
            try:
                return self.read(cast("_BuiltIn", function)(*operands))
            except ArithmeticError, TypeError, ValueError:
                pass  # The step ends here, so any result will do.
        return self.forget(*values)

    def apply(self, sign: ast.AST, *values: Value) -> Value:
        """Return the result of an operator."""
        first, last = values[0], values[-1]
        if isinstance(sign, ast.Is | ast.IsNot):
            same = is_same(first, last)
            return same if same is UNKNOWN or isinstance(sign, ast.Is) else known(same is FALSE)
        if isinstance(sign, ast.In | ast.NotIn) and is_table(last):
            return self.forget(first, self.look_into(last))
        if isinstance(sign, ast.Add) and is_tuple(first) and is_tuple(last):
            assert isinstance(first, Made)
            assert isinstance(last, Made)
            return made(tuple, first.parts + last.parts)
        if isinstance(sign, ast.BitOr) and isinstance(first, Known) and isinstance(last, Known):
            if _are_classes((first.value, last.value)):
                return self.read(operator.or_(first.value, last.value))
        are_integers = all(isinstance(_simple(value), int) for value in values)
        if type(sign) not in _OPERATORS or (isinstance(sign, _OF_INTEGERS) and not are_integers):
            return self.forget(*values)
        return self.compute(_OPERATORS[type(sign)], *values)

    def is_instance(self, value: Value, kinds: Value) -> Value:
        """Return the result of ``isinstance``."""
        classes = _classes_in(kinds)
        if classes is not None and isinstance(value, Known | Made):
            kind = type(value.value) if isinstance(value, Known) else value.kind
            return known(issubclass(kind, cast("type", classes)))
        return self.forget(value, *([kinds] if classes is None else []))

    def list_items(self, many: Value, index: Value) -> Sequence[Value]:
        """Return the values that ``many[index]`` can have."""
        place = _simple(index)
        if isinstance(many, Made) and is_tuple(many) and isinstance(place, int):
            if -len(many.parts) <= place < len(many.parts):
                return [many.parts[place]]
        if isinstance(many, Known) and type(table := many.value) is dict:
            are_simple = all(_simple(self.read(key)) is not MISSING for key in table)
            if are_simple and place is not MISSING:
                return [self.read(table[place])] if place in table else []
            self.forget(index, *map(self.read, table))
            return [*map(self.read, table.values())]
        return [self.forget(index, self.look_into(many))]

    def cut(self, many: Value, *bounds: Value) -> Value:
        """Return a slice of ``many``."""
        lower, upper, stride = map(_simple, bounds)
        are_numbers = all(isinstance(one, int | None) for one in (lower, upper, stride))
        if isinstance(many, Made) and is_tuple(many) and are_numbers and stride != 0:
            return made(
                tuple, many.parts[cast("slice[int, int, int]", slice(lower, upper, stride))]
            )
        return self.forget(*bounds, self.look_into(many))

    def replace_fields(self, record: Made, changes: dict[str, Value]) -> Value:
        """Return a copy of ``record`` with other values in some fields."""
        layout = self.layout_of(record.kind)
        if layout is None or layout.builder is None or changes.keys() - {*layout.fields}:
            return self.forget(record, *changes.values())
        return made(record.kind, map(changes.get, layout.fields, record.parts, strict=True))


def is_tuple(value: Value) -> bool:
    """Return whether ``value`` is a tuple or a named tuple of known length."""
    return isinstance(value, Made) and issubclass(value.kind, tuple)


def is_table(value: Value) -> bool:
    """Return whether ``value`` is a container outside the node."""
    return isinstance(value, Known) and type(value.value) in TABLES


def is_data_class(value: Value) -> bool:
    """Return whether ``value`` is an instance of a frozen data class."""
    return isinstance(value, Made) and dataclasses.is_dataclass(value.kind)


def is_same(one: Value, other: Value) -> Value:
    """Return the result of ``is``; equal numbers, texts and records may be one object or two."""
    if one is UNKNOWN or other is UNKNOWN or not (_is_single(one) or _is_single(other)):
        return UNKNOWN
    are_known = isinstance(one, Known) and isinstance(other, Known)
    return TRUE if are_known and getattr(one, "value", 0) is getattr(other, "value", 0) else FALSE


def _is_single(value: Value) -> bool:
    return isinstance(value, Known) and isinstance(value.value, bool | Enum | type | None)


def _simple(value: Value) -> object:
    """Return the scalar, member of an enum, or tuple of these that ``value`` is; or ``MISSING``."""
    if isinstance(value, Known):
        is_simple = type(value.value) in SCALARS or isinstance(value.value, Enum)
        return value.value if is_simple else MISSING
    if isinstance(value, Made) and value.kind is tuple:
        parts = tuple(map(_simple, value.parts))
        return MISSING if any(part is MISSING for part in parts) else parts
    return MISSING


def _are_classes(kinds: object) -> bool:
    """Return whether ``kinds`` has only classes whose instances Python itself recognises."""
    if isinstance(kinds, UnionType | tuple):
        return all(map(_are_classes, kinds if isinstance(kinds, tuple) else get_args(kinds)))
    return type(kinds) in (type, EnumType)


def _classes_in(kinds: Value) -> object:
    if isinstance(kinds, Made) and kinds.kind is tuple:
        parts = tuple(map(_classes_in, kinds.parts))
        return None if any(part is None for part in parts) else parts
    return kinds.value if isinstance(kinds, Known) and _are_classes(kinds.value) else None

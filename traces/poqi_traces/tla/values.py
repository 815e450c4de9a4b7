"""TLA+ values in Python, and their text for TLC.

In TLA+, a record is a function on field names, and a sequence is a function on 1..n.  Two values
are equal here if and only if they are equal in TLA+.
"""

from collections.abc import Mapping
from typing import NamedTuple


class Name(NamedTuple):
    """A name without quotes in TLA+, such as the constant ``NoLabel``."""

    name: str


class Function(NamedTuple):
    """A TLA+ function or record, as (argument, value) pairs.  Sequences are tuples instead."""

    pairs: frozenset[tuple[Value, Value]]

    def at(self, argument: Value) -> Value:
        """Return the value of this TLA+ function for ``argument``.

        If the function is a record, ``argument`` is the name of a field.
        """
        return dict(self.pairs)[argument]


type Value = bool | int | str | Name | tuple[Value, ...] | frozenset[Value] | Function


def function(values: Mapping[int, Value]) -> Value:
    """Build a TLA+ function whose arguments are integers.

    If the arguments are 1 to n, the function is a sequence, and the result is a tuple.
    """
    if set(values) == set(range(1, len(values) + 1)):
        return tuple(values[place] for place in sorted(values))
    return Function(frozenset(values.items()))


def record(**fields: Value) -> Function:
    """Build a TLA+ record from its fields."""
    return Function(frozenset(fields.items()))


def written(value: Value) -> str:
    """Format a value in TLA+ syntax."""
    match value:
        case bool():
            return "TRUE" if value else "FALSE"
        case int():
            return str(value)
        case str():
            return f'"{value}"'
        case Name(name):
            return name
        case frozenset():
            return "{" + ", ".join(sorted(written(element) for element in value)) + "}"
        case Function(pairs):
            if all(isinstance(argument, str) for argument, _ in pairs):
                fields = sorted(f"{name} |-> {written(content)}" for name, content in pairs)
                return "[" + ", ".join(fields) + "]"
            mapped = sorted(f"{written(argument)} :> {written(at)}" for argument, at in pairs)
            return "(" + " @@ ".join(mapped) + ")"
    return "<<" + ", ".join(written(element) for element in value) + ">>"

"""TLA+ values in Python: parse them from TLC's output, and format them for its input.

In TLA+, a record is a function on field names, and a sequence is a function on 1..n.  Two values
are equal here if and only if they are equal in TLA+.
"""

import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple, TypeAlias


class Name(NamedTuple):
    """A name without quotes in TLA+, such as the constant ``NoLabel``."""

    name: str


class Function(NamedTuple):
    """A TLA+ function or record, as (argument, value) pairs.  Sequences are tuples instead."""

    pairs: frozenset[tuple["Value", "Value"]]

    def at(self, argument: "Value") -> "Value":
        """Return the value of this TLA+ function for ``argument``.

        If the function is a record, ``argument`` is the name of a field.
        """
        return dict(self.pairs)[argument]


Value: TypeAlias = "bool | int | str | Name | tuple[Value, ...] | frozenset[Value] | Function"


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


def field(value: Value, name: str) -> Value:
    """Return the value of a field in a TLA+ record."""
    assert isinstance(value, Function)
    return value.at(name)


def entries(value: Value) -> dict[int, Value]:
    """Convert a TLA+ function on integers, such as a sequence, to a dict."""
    if isinstance(value, Function):
        return {argument: result for argument, result in value.pairs if isinstance(argument, int)}
    assert isinstance(value, tuple)
    return dict(enumerate(value, 1))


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


_TOKEN = re.compile(r'"[^"]*"|<<|>>|\|->|:>|@@|-?\d+|\w+|[][(){},]')
_BRACKET = re.compile(r'"[^"]*"|<<|>>|@@|[][(){},]')
_WORDS: dict[str, Value] = {"TRUE": True, "FALSE": False}


class Reader:
    """A parser of TLA+ values, with a cache for texts that occur often."""

    def __init__(self) -> None:
        self._known: dict[str, Value] = {}

    def value(self, text: str) -> Value:
        """Parse a value that TLC has printed; ``text`` must not contain line breaks."""
        opening, parts = _split(text)
        if opening == "{":
            return frozenset(self._element(part) for part in parts)
        if opening == "<<":
            return tuple(self._element(part) for part in parts)
        if opening == "(":
            pairs = [part.split(" :> ", 1) for part in parts]
            return function({int(argument): self._element(at) for argument, at in pairs})
        return self._element(text)

    def _element(self, text: str) -> Value:
        known = self._known.get(text)
        if known is None:
            known = self._known[text] = parsed(text)
        return known


def _split(text: str) -> tuple[str, Iterable[str]]:
    """Return the opening bracket of a set, sequence or function, and the texts of its elements.

    For any other value, both are empty.
    """
    opening, closing = (text[:2], 2) if text.startswith("<<") else (text[:1], 1)
    if opening not in ("{", "<<", "("):
        return "", ()
    inside = text[len(opening) : -closing].strip()
    parts = []
    depth = start = 0
    for found in _BRACKET.finditer(inside):
        token = found.group()
        if token in ("<<", "(", "[", "{"):
            depth += 1
        elif token in (">>", ")", "]", "}"):
            depth -= 1
        elif token in (",", "@@") and depth == 0:
            parts.append(inside[start : found.start()].strip())
            start = found.end()
    if inside:
        parts.append(inside[start:].strip())
    return opening, parts


def parsed(text: str) -> Value:
    """Parse a value that TLC has printed.

    Raises:
        ValueError: ``text`` is not a value as TLC prints it.
    """
    tokens = _TOKEN.findall(text)
    value, end = _parse(tokens, 0)
    if end != len(tokens):
        raise ValueError(f"no value of TLC: {text}")
    return value


def _parse(tokens: list[str], place: int) -> tuple[Value, int]:
    token = tokens[place]
    if token == "<<":
        elements, place = _elements(tokens, place + 1, ">>")
        return tuple(elements), place
    if token == "{":
        elements, place = _elements(tokens, place + 1, "}")
        return frozenset(elements), place
    if token in ("[", "("):
        return _parse_function(tokens, place)
    if token.startswith('"'):
        return token[1:-1], place + 1
    if token.lstrip("-").isdigit():
        return int(token), place + 1
    if not re.fullmatch(r"\w+", token):
        raise ValueError(f"no value of TLC at {token!r}")
    return _WORDS.get(token, Name(token)), place + 1


def _elements(tokens: list[str], place: int, closing: str) -> tuple[list[Value], int]:
    elements: list[Value] = []
    while tokens[place] != closing:
        if tokens[place] == ",":
            place += 1
        element, place = _parse(tokens, place)
        elements.append(element)
    return elements, place + 1


def _parse_function(tokens: list[str], place: int) -> tuple[Value, int]:
    is_record = tokens[place] == "["
    closing, between = ("]", ",") if is_record else (")", "@@")
    pairs: dict[Value, Value] = {}
    place += 1
    while tokens[place] != closing:
        if tokens[place] == between:
            place += 1
        argument, place = (tokens[place], place + 1) if is_record else _parse(tokens, place)
        pairs[argument], place = _parse(tokens, place + 1)
    return Function(frozenset(pairs.items())), place + 1

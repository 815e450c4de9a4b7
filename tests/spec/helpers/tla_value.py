"""Parse the TLA+ values in TLC's output, and take them apart."""

import re
from collections.abc import Iterable

from poqi_traces.tla.values import Function, Name, Value, function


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

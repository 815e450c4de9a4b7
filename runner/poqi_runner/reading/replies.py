"""Take the part with the answer out of a language model's reply, as a schema says.

A reply can have reasoning in tags, which never counts.  The answer is then a field of an object in
JSON, or the part that a regular expression matches.
"""

import ast
import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import NamedTuple
from warnings import catch_warnings

_NAMES_OF_REASONING = (
    r"(?:\w+:)?think(?:ing)?|thoughts?|reason(?:ing)?|reflection|scratch_?pad|analysis|rationale"
    r"|plan|explanation|(?:inner|internal)_monologue|(?:thought|thinking|reasoning)_process|chain_of_thought|cot"
)

_REASONING = re.compile(
    rf"[<\u25c1]\|?(?P<slash>/)?(?:{_NAMES_OF_REASONING})(?: [\w-]+=[^<>]{{1,80}})?\|?[>\u25b7]"
    r"|(?-i:\[(?P<bracket>/)?THINK(?:ING)?\])"
    r"|<\|(?:begin|start|(?P<end>end))_(?:of_)?(?:thought|thinking)\|>"
    r"|<\|channel\|>(?:analysis|(?P<final>final))<\|message\|>|(?P<joined>assistantfinal)",
    re.I,
)
"""Tag before or after reasoning; one of the groups matches in a tag that ends it."""

_OBJECT = re.compile(r"""\{\s*["']""")

_MOST_TRIES = 50
"""Number of opening braces in a text at which an object is looked for."""

_LONGEST_LITERAL = 20_000
"""Number of characters up to which an object may be written as Python prints it."""

_JSON = json.JSONDecoder(parse_float=str, parse_int=str, parse_constant=str, strict=False)
"""Decoder that keeps numbers as the model has spelled them."""


class ObjectInText(NamedTuple):
    """Object in JSON that stands in a text from ``start`` to ``end``."""

    fields: Mapping[str, object]
    start: int
    end: int


class Extracted(NamedTuple):
    """Part of a reply that has the answer.

    Attributes:
        text: the part; None if the reply has none.
        has_rivals: True if the regular expression also matches another text later in the reply.
    """

    text: str | None
    has_rivals: bool = False


def without_reasoning(reply: str) -> str:
    """Return what follows a reply's reasoning, or else what stands before it; "" if it breaks off.

    Example:
        >>> without_reasoning("<reasoning>Is it Rome?</reasoning>Paris")
        'Paris'
    """
    if not any(mark in reply for mark in ("<", "\u25c1", "THINK", "assistantfinal")):
        return reply
    said, start, depth = "", 0, 0
    for tag in _REASONING.finditer(reply):
        if tag.lastgroup is None:
            if not depth and reply[start : tag.start()].strip():
                said = reply[start : tag.start()]
            depth += 1
        else:  # A chat template can have opened the reasoning in the prompt.
            depth, start = max(depth - 1, 0), tag.end()
    rest = re.sub(r"<\|\w+\|>", " ", reply[start:])
    return "" if depth else rest if rest.strip() else said


def objects_in(text: str) -> Iterator[ObjectInText]:
    """Yield the outermost objects in a text, up to the first one that is damaged or cut off."""
    end = 0
    for brace in islice(_OBJECT.finditer(text), _MOST_TRIES):
        if brace.start() >= end:
            if (parsed := _object_at(text, brace.start())) is None:
                return
            yield parsed
            end = parsed.end


def _object_at(text: str, start: int) -> ObjectInText | None:
    with suppress(ValueError, RecursionError):
        fields, end = _JSON.raw_decode(text, start)
        return ObjectInText(fields, start, end)
    end = text.rfind("}", start, start + _LONGEST_LITERAL) + 1
    with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
        with catch_warnings(action="ignore"):  # Python warns of backslashes, as in LaTeX.
            fields = ast.literal_eval(text[start:end])
        if isinstance(fields, dict):
            return ObjectInText({str(key): value for key, value in fields.items()}, start, end)
    return None


def text_of_json(value: object) -> str | None:
    """Write the value of a field as a text; return None for null."""
    if isinstance(value, list):
        return ", ".join(text_of_json(element) or "null" for element in value)
    if isinstance(value, dict):
        pairs = (f"{key}: {text_of_json(inner)}" for key, inner in value.items())
        return f"{{{', '.join(sorted(pairs))}}}"
    return None if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def extracted(reply: str, json_field: str | None, regex: str | None) -> Extracted:
    """Return the value of a field in a reply's last object, or the first match of a regex in it.

    ``json_field`` can be keys with slashes between them.  If both are given, the regex is applied
    to the field.  A regex that names a tag of reasoning sees the whole reply.

    Example:
        >>> extracted('Here it is: {"grade": {"letter": "C"}}', "grade/letter", None).text
        'C'
    """
    text = reply if regex and _REASONING.search(regex) else without_reasoning(reply)
    if json_field is not None:
        values = [_value_at(parsed.fields, json_field) for parsed in objects_in(text)]
        text = next(filter(None, reversed(values)), "")
    if regex is None:
        return Extracted(text or None)
    parts = [part_of(match) for match in re.finditer(regex, text) if match[0]]
    return Extracted(parts[0], len({*parts} - {None}) > 1) if parts else Extracted(None)


def part_of(match: re.Match[str]) -> str | None:
    """Return the group of a match, or all of it if the regex has none; None if that is empty."""
    return (match[match.lastindex or 0] or "").strip() or None


def _value_at(fields: Mapping[str, object], path: str) -> str | None:
    value: object = fields
    for key in (path,) if path in fields else path.split("/"):
        if isinstance(value, list):
            value = {str(index): element for index, element in enumerate(value)}
        value = value.get(key) if isinstance(value, Mapping) else None
    with suppress(RecursionError):
        return text_of_json(value)
    return None

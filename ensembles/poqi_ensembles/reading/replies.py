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
    r"|<\|channel>thought|<unused94>|(?P<gemma><channel\|>|<unused95>)"
    # The tags of gpt-oss, and what is left of them if special tokens are dropped.
    r"|<\|channel\|> ?(?:analysis|commentary)|(?-i:\Aanalysis(?=[A-Z]))"
    r"|(?P<final><\|channel\|> ?final(?: ?<\|constrain\|> ?\w+)?|assistantfinal)",
    re.I,
)
"""Tag before or after reasoning; one of the groups matches in a tag that ends it."""

_SPECIAL_TOKEN = re.compile(r"<\|?\w+\|>|<end_of_turn>|<eos>|</s>\s*\Z")

_OBJECT = re.compile(r"""\{\s*["']""")

_ESCAPE = re.compile(
    r"\\(?:[bf](?=[a-zA-Z])|(?:n(?:abla|e|eg|eq|geq?|leq?|mid|ot|otin|u)|r(?:angle|ceil|floor|ho"
    r"|ight(?:arrow)?|m)|t(?:anh?|au|ext[a-z]*|frac|herefore|heta|ilde|imes|op?|riangle))"
    r"(?![a-zA-Z])|(?P<valid>[\"'\\/bfnrt]|u[0-9a-fA-F]{4})|)"
)
r"""Backslash in JSON.  It is LaTeX in ``\(x\)``, and also in ``\frac`` and ``\times``."""

_BARE = "\ufdd0"
"""Stands for a backslash that escapes nothing, so that positions in the text stay the same."""

_KEY = re.compile(r'(?<=[{,"\s])"(\w[\w -]{0,40})"\s*:\s*')

_CLOSING = re.compile(r'(?<=")\s*(?:```\s*)?\Z|\s*(?:,\s*)?\}')
"""End of an object.  Models forget its brace, but a number without one may have been cut off."""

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
    if not any(mark in reply for mark in ("<", "\u25c1", "THINK", "analysis", "assistantfinal")):
        return reply
    said, start, depth = "", 0, 0
    for tag in _REASONING.finditer(reply):
        if tag.lastgroup is None:
            if not depth and reply[start : tag.start()].strip():
                said = reply[start : tag.start()]
            depth += 1
        else:
            # A chat template can have opened the reasoning in the prompt, and the final channel
            # ends all earlier ones.
            depth = 0 if tag["final"] else max(depth - 1, 0)
            start = tag.end()
    if depth:
        return ""
    rest = _SPECIAL_TOKEN.sub(" ", reply[start:])
    return rest if rest.strip() else _SPECIAL_TOKEN.sub(" ", said)


def objects_in(text: str) -> Iterator[ObjectInText]:
    """Yield the outermost objects in a text, up to the first one that is cut off or unreadable.

    JSON is read as models write it: with line breaks, bare backslashes and quotes in its strings.
    """
    text = _ESCAPE.sub(lambda escape: escape[0] if escape["valid"] else _BARE + escape[0][1:], text)
    end = 0
    for brace in islice(_OBJECT.finditer(text), _MOST_TRIES):
        start = brace.start()
        if start < end:
            continue
        parsed = _json_at(text, start) or _literal_at(text, start) or _damaged_at(text, start)
        if parsed is not None:
            yield parsed
            end = parsed.end
        elif (end := _second_attempt(text, start)) < 0:
            return


def _second_attempt(text: str, start: int) -> int:
    """Return where a model begins again the object that it left open at ``start``; or -1."""
    first_key = _KEY.search(text, start)
    if first_key is None:
        return -1
    again = re.compile(rf'(?<![\[,])\n\{{\s*"{re.escape(first_key[1])}"').search(text, start)
    return -1 if again is None else again.start()


def _escaped(source: str) -> str:
    return source.replace(_BARE, "\\\\")


def _json_at(text: str, start: int) -> ObjectInText | None:
    with suppress(ValueError, RecursionError):
        _, end = _JSON.raw_decode(text, start)
        return ObjectInText(_JSON.decode(_escaped(text[start:end])), start, end)
    return None


def _literal_at(text: str, start: int) -> ObjectInText | None:
    """Read an object that is written as Python prints it."""
    end = text.rfind("}", start, start + _LONGEST_LITERAL) + 1
    with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
        with catch_warnings(action="ignore"):  # Python warns of escapes that only JSON has.
            fields = ast.literal_eval(_escaped(text[start:end]))
        if isinstance(fields, dict):
            return ObjectInText({str(key): value for key, value in fields.items()}, start, end)
    return None


def _damaged_at(text: str, start: int) -> ObjectInText | None:
    """Read the intact fields of an object with stray quotes or missing commas; others are None."""
    keys = [*islice(_KEY.finditer(text, start), _MOST_TRIES + 1)]
    # In nested or further objects, it is unclear to which of them a field belongs.
    if not 0 < len(keys) <= _MOST_TRIES or re.search(r'\{\s*"[\w -]*"\s*:', text[start + 1 :]):
        return None
    closing = _end_of_damaged(text, keys[-1].end())
    if closing is None:
        return None
    fields: dict[str, object] = {}
    ends = [key.start() for key in keys[1:]] + [closing.start()]
    for key, end in zip(keys, ends, strict=True):
        value = None
        with suppress(ValueError, RecursionError):
            value = _JSON.decode(_escaped(text[key.end() : end].rstrip().removesuffix(",")))
        fields[key[1]] = value if fields.get(key[1], value) == value else None
    return ObjectInText(fields, start, closing.end())


def _end_of_damaged(text: str, last_value: int) -> re.Match[str] | None:
    """Find where an object ends whose last value starts at ``last_value``; None if it is cut."""
    with suppress(ValueError, RecursionError):
        _, end = _JSON.raw_decode(text, last_value)
        if closing := _CLOSING.match(text, end):
            return closing
    return re.compile(r'(?<=")\s*\}').search(text, last_value)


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

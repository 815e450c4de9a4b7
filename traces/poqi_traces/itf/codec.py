"""JSON encoding of values in trace files, with limits on lists and digits.

Encoding is driven by type annotations, so a new field in a class of the protocol appears in trace
files automatically.  ``docs/reference/trace-format.md`` shows how each type is written.

Trace files are untrusted input.  Values that are malformed, ambiguous or slow to parse are
rejected, and the error names their location in the file.
"""

import json
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from enum import Enum
from fractions import Fraction
from functools import cache, reduce
from inspect import Parameter, signature
from keyword import iskeyword
from operator import or_
from reprlib import Repr
from types import NoneType, UnionType
from typing import (
    NamedTuple,
    TypeAlias,
    TypeGuard,
    TypeVar,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from poqi_core.messages.message_types import OPTIONAL
from poqi_traces.trace import TraceError

T = TypeVar("T")

Json: TypeAlias = "bool | int | float | str | list[Json] | dict[str, Json] | None"
"""A JSON value."""


class AnyValue(NamedTuple):
    """A wrapper for raw JSON, which is written and read without conversion."""

    json: Json


MOST_CONTAINERS = 2_000_000
"""The maximum number of lists and objects in a trace file.  Limited because an empty list takes
twenty times as much memory as its text."""

MOST_DIGITS = 1_000
"""The maximum number of digits of a number in a trace file."""

LONGEST_TEXT = 100_000
"""The maximum length of a string in a trace file, in characters."""

_OUTLINE = Repr()
_OUTLINE.maxlevel = 1


def outline(value: Json) -> str:
    """Return an abbreviated ``repr`` of ``value`` for an error message."""
    return _OUTLINE.repr(value)


def unexpected(path: str, expected: str, found: Json) -> TraceError:
    """Return the error "expected ..., found ..." for the value at ``path`` in the file."""
    return TraceError(f"{path}: expected {expected}, found {outline(found)}")


def written(meta: Json, states: Iterable[tuple[object, ...]], loop: int | None = None) -> str:
    """Return the text of a trace file, with one state per line.

    Args:
        meta: the object ``#meta`` of the file.
        states: the states as named tuples, whose fields become the variables of the file.
        loop: for a lasso, the index of the state where the cycle begins; None for a finite run.
    """
    variables: list[str] = []
    lines = []
    for index, state in enumerate(states):
        values = encode(type(state), state)
        assert isinstance(values, dict)
        variables = list(values)
        lines.append(json.dumps({"#meta": {"index": index}, **values}))
    parts = {"#meta": json.dumps(meta, indent=1), "vars": json.dumps(variables)}
    if loop is not None:
        parts["loop"] = str(loop)
    parts["states"] = "[\n" + ",\n".join(lines) + "\n]"
    return "{\n" + ",\n".join(f'"{name}": {part}' for name, part in parts.items()) + "\n}\n"


def has_too_many_containers(text: str) -> bool:
    """Return whether JSON text may have more than :data:`MOST_CONTAINERS` lists and objects."""
    return text.count("[") + text.count("{") > MOST_CONTAINERS


def parse(text: str) -> Json:
    """Parse JSON text.

    Raises:
        TraceError: the text is not valid JSON, or too large or too deep for a trace.
    """
    if has_too_many_containers(text):
        raise TraceError("it has too many lists and objects for a trace")
    try:
        value: Json = json.loads(text, object_pairs_hook=_object, parse_int=_whole_number)
    except json.JSONDecodeError as error:
        raise TraceError(f"it is not valid JSON, or truncated: {error}") from None
    except RecursionError:
        raise TraceError("it is nested too deeply for a trace") from None
    return value


def _object(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
    """Build a dict from the fields of a JSON object, rejecting duplicate keys."""
    value = dict(pairs)
    if len(value) < len(pairs):
        raise TraceError(f"a field occurs twice in the object {outline(value)}")
    return value


def _whole_number(text: str) -> int:
    """Parse an integer, rejecting more than :data:`MOST_DIGITS` digits."""
    if len(text) > MOST_DIGITS:
        raise TraceError(f"a number of {len(text)} digits is too long")
    return int(text)


def check_fields(value: Json, names: Collection[str], path: str) -> dict[str, Json]:
    """Return ``value`` if it is an object with exactly the fields ``names``.

    Raises:
        TraceError: the value is not such an object.
    """
    if not isinstance(value, dict):
        raise unexpected(path, "an object", value)
    for name in sorted(value.keys() ^ set(names)):
        what = "is unknown" if name in value else "is missing"
        raise TraceError(f"{path}: the field {outline(name)} {what}")
    return value


def _known_fields(kind: type, value: Json, path: str) -> dict[str, Json]:
    """Return the fields of the JSON object ``value`` that the class ``kind`` declares.

    For compatibility with older and newer files, fields with a default may be missing, and unknown
    fields are ignored.  Changing the meaning of a field requires a new format number.
    """
    if not isinstance(value, dict):
        raise unexpected(path, "an object", value)
    for name in _fields(kind):
        if name not in value and name not in _fields_with_default(kind):
            raise TraceError(f"{path}: the field {name!r} is missing")
    return {name: value[name] for name in _fields(kind) if name in value}


def is_record(hint: object) -> TypeGuard[type]:
    """Return whether the type annotation ``hint`` is a dataclass or a named tuple."""
    return isinstance(hint, type) and (is_dataclass(hint) or hasattr(hint, "_fields"))


_fields = cache(get_type_hints)


@cache
def _fields_with_default(kind: type) -> frozenset[str]:
    given = signature(kind).parameters.values()
    return frozenset(one.name for one in given if one.default is not Parameter.empty)


@cache
def _optional_fields(kind: type) -> tuple[tuple[str, object], ...]:
    """Return ``(name, default)`` for each field that is written only with another value."""
    declared = fields(kind) if is_dataclass(kind) else ()
    return tuple((one.name, one.default) for one in declared if one.metadata == OPTIONAL)


@cache
def _without_none(hint: object) -> object | None:
    """Return ``T`` for the type annotation ``T | None``; None if ``hint`` does not allow None."""
    kinds = get_args(hint)
    if get_origin(hint) not in (UnionType, Union) or NoneType not in kinds:
        return None
    present: object = reduce(or_, (kind for kind in kinds if kind is not NoneType))
    return present


def encode(hint: object, value: object) -> Json:
    """Convert ``value`` to JSON according to its type annotation ``hint``."""
    if isinstance(value, AnyValue):
        return value.json
    if hint is int:
        return {"#bigint": str(value)}
    if hint is bool:
        return bool(value)
    if is_record(hint):
        encoded = {name: encode(of, getattr(value, name)) for name, of in _fields(hint).items()}
        for name, default in _optional_fields(hint):
            if getattr(value, name) == default:
                del encoded[name]
        return encoded or "U_OF_UNIT"
    present = _without_none(hint)
    if present is not None:
        return [] if value is None else [encode(present, value)]
    origin, parts = get_origin(hint), get_args(hint)
    if origin in (UnionType, Union):
        if isinstance(value, int):
            return {"tag": "Label", "value": {"label": encode(int, value)}}
        return {"tag": type(value).__name__, "value": encode(type(value), value)}
    if origin is tuple:
        assert isinstance(value, tuple)
        if parts[1:] == (...,):
            return [encode(parts[0], item) for item in value]
        return {"#tup": [encode(of, item) for of, item in zip(parts, value, strict=True)]}
    if origin is Mapping:
        assert isinstance(value, Mapping)
        if parts[0] is str:
            return by_name({as_line(name): encode(parts[1], value[name]) for name in value})
        return {"#map": [[encode(int, at), encode(parts[1], value[at])] for at in sorted(value)]}
    if hint is float:
        return str(float(str(value)))  # Normalises the integer 1 to "1.0".
    return as_line(_spelled(value))


def by_name(parts: dict[str, Json]) -> Json:
    """Return named values as a record, or as a map if other readers would not take the record.

    The fields of a record must be identifiers, and ``tag`` with ``value`` would be a variant.
    """
    are_fields = all(
        name.isidentifier() and not iskeyword(name) and not name.startswith("_") for name in parts
    )
    if are_fields and parts.keys() != {"tag", "value"}:
        return parts
    return {"#map": [[name, part] for name, part in parts.items()]}


def as_line(text: str) -> str:
    """Return ``text`` as a trace file stores it: one printable line of limited length."""
    if not text.isprintable():
        text = "".join(one if one.isprintable() else repr(one)[1:-1] for one in text)
    return text if len(text) <= LONGEST_TEXT else f"{text[: LONGEST_TEXT - 1]}…"


def _spelled(value: object) -> str:
    """Return ``str(value)``, or ``str(value.value)`` for an enum member."""
    return str(value.value if isinstance(value, Enum) else value)


def decode(kind: type[T], value: Json, path: str) -> T:
    """Convert JSON to a value of the type ``kind``.

    ``path`` is the location of the JSON in the file, for error messages.

    Raises:
        TraceError: the JSON is not of that type; the message names the location.
    """
    decoded = _decoded(kind, value, path)
    assert isinstance(decoded, kind)
    return decoded


def _decoded(hint: object, value: Json, path: str) -> object:
    if hint is AnyValue:
        return AnyValue(value)
    if is_record(hint):
        given, kinds = (
            _known_fields(hint, {} if value == "U_OF_UNIT" else value, path),
            _fields(hint),
        )
        return hint(
            **{name: _decoded(kinds[name], item, f"{path}.{name}") for name, item in given.items()}
        )
    present = _without_none(hint)
    if present is not None:
        if not isinstance(value, list) or len(value) > 1:
            raise unexpected(path, "a list of at most one item", value)
        return _decoded(present, value[0], path) if value else None
    origin, parts = get_origin(hint), get_args(hint)
    if origin in (UnionType, Union):
        return _variant(parts, value, path)
    if origin is tuple:
        return _tuple(parts, value, path)
    if origin is Mapping:
        return _mapping(parts, value, path)
    if hint is bool:
        if not isinstance(value, bool):
            raise unexpected(path, "true or false", value)
        return value
    if hint is int and type(value) is int:
        return value
    if hint is int and isinstance(value, dict):
        value = check_fields(value, ("#bigint",), path)["#bigint"]
    return _from_text(hint, value, path)


def _variant(kinds: tuple[object, ...], value: Json, path: str) -> object:
    """Decode a tagged union, such as ``{"tag": "Sample", "value": ...}``, as one of ``kinds``."""
    tags = {"Label" if kind is int else getattr(kind, "__name__", ""): kind for kind in kinds}
    given = check_fields(value, ("tag", "value"), path)
    tag, inner = given["tag"], given["value"]
    if not isinstance(tag, str) or tag not in tags:
        raise unexpected(f"{path}.tag", "one of " + ", ".join(tags), tag)
    if tag == "Label":
        inner = check_fields(inner, ("label",), path)["label"]
    return _decoded(tags[tag], inner, path)


def _tuple(parts: tuple[object, ...], value: Json, path: str) -> object:
    if parts[1:] == (...,):
        if not isinstance(value, list):
            raise unexpected(path, "a list", value)
        return tuple(_decoded(parts[0], item, f"{path}[{at}]") for at, item in enumerate(value))
    given = check_fields(value, ("#tup",), path)["#tup"]
    if not isinstance(given, list) or len(given) != len(parts):
        raise unexpected(path, f"a tuple of {len(parts)}", given)
    return tuple(_decoded(of, item, path) for of, item in zip(parts, given, strict=True))


def _mapping(parts: tuple[object, ...], value: Json, path: str) -> object:
    """Convert JSON to a mapping whose keys are numbers or names."""
    key, item = parts
    if key is str and not (isinstance(value, dict) and "#map" in value):
        if not isinstance(value, dict):
            raise unexpected(path, "an object", value)
        return {name: _decoded(item, one, f"{path}.{name}") for name, one in value.items()}
    pairs = check_fields(value, ("#map",), path)["#map"]
    result: dict[object, object] = {}
    for pair in pairs if isinstance(pairs, list) else [pairs]:
        if not isinstance(pair, list) or len(pair) != 2:
            raise unexpected(path, "a list of pairs", pair)
        at = _decoded(key, pair[0], path)
        result[at] = _decoded(item, pair[1], f"{path}[{at}]")
    return result


def _fraction(text: str) -> Fraction:
    # Fraction(text) would also accept "1e999999999", which takes forever to calculate.
    numerator, _, denominator = text.partition("/")
    return Fraction(_whole_number(numerator), _whole_number(denominator or "1"))


_TEXTS: Mapping[object, tuple[Callable[[str], object], str]] = {
    int: (_whole_number, "a whole number"),
    str: (str, "a line of text"),
    float: (float, 'a finite number as text such as "0.25"'),
    Fraction: (_fraction, 'a fraction in lowest terms such as "1/2"'),
}
"""Type -> (parser, description for error messages), for types that trace files store as strings,
such as ``"1/2"`` for a fraction."""


def _from_text(hint: object, text: Json, path: str) -> object:
    """Parse text as a value of type ``hint``.

    Only the canonical spelling is accepted: ``1/2``, but not ``2/4``.
    """
    read: Callable[[str], object]
    if isinstance(hint, type) and issubclass(hint, Enum):
        read, expected = hint, "one of " + ", ".join(map(_spelled, hint))
    else:
        read, expected = _TEXTS[hint]
    if isinstance(text, str) and len(text) <= LONGEST_TEXT and text.isprintable():
        with suppress(ValueError, ZeroDivisionError):
            value = read(text)
            is_finite = hint is not float or text.lstrip("-") not in ("nan", "inf")
            if _spelled(value) == text and is_finite:
                return value
    raise unexpected(path, expected, text)

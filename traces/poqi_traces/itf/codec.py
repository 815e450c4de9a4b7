"""JSON encoding of values in trace files, with limits on lists and digits.

Encoding is driven by type annotations, so a new field in a class of the protocol appears in trace
files automatically.  ``docs/reference/trace-format.md`` shows how each type is written.  A value
that would not be read back as an equal one raises :class:`UnstorableError`.

Trace files are untrusted input.  Values that are malformed, ambiguous or slow to parse are
rejected, and the error names their location in the file.
"""

import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import fields, is_dataclass
from decimal import Decimal
from enum import Enum, Flag
from fractions import Fraction
from functools import cache
from inspect import Parameter
from keyword import iskeyword
from math import isfinite
from numbers import Real
from reprlib import Repr
from types import NoneType
from typing import NamedTuple, TypeGuard

from poqi_common.type_hints import class_in, read_written_hints, signature_of
from poqi_core.messages.message_types import OPTIONAL
from poqi_traces.itf.annotations import Form, form_of, name_of, tags_of
from poqi_traces.trace import AddedValue, TraceError

type Json = bool | int | float | str | list[Json] | dict[str, Json] | None
"""A JSON value."""


class AnyValue(NamedTuple):
    """A wrapper for raw JSON, which is written and read without conversion."""

    json: Json


class UnstorableError(TraceError):
    """A value that a trace file cannot hold.  The message names its field and its type."""


class _MisfitError(Exception):
    """A value does not fit its annotation.  The record around it adds the name of the field."""


_STORABLE = (
    "declare the type that it has, and use None, bool, int, float, Fraction, Decimal, str, bytes, "
    "a Literal, an Enum, or a tuple, frozenset, NamedTuple, dataclass or union of these"
)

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


@cache
def _fields(kind: object) -> dict[str, object]:
    """Return name -> annotation, for the fields from which a record is built."""
    hints = read_written_hints(kind)  # In a union, the name of an alias is its tag.
    return {name: hints.get(name, object) for name in _field_names(class_in(kind))}


def _field_names(kind: object) -> Iterable[str]:
    if is_dataclass(kind):
        return [one.name for one in fields(kind) if one.init]
    names: tuple[str, ...] = getattr(kind, "_fields", ())
    return names


@cache
def _fields_with_default(kind: type) -> frozenset[str]:
    given = signature_of(kind).parameters.values()
    return frozenset(one.name for one in given if one.default is not Parameter.empty)


@cache
def _optional_fields(kind: type) -> tuple[tuple[str, object], ...]:
    """Return ``(name, default)`` for each field that is written only with another value."""
    declared = fields(kind) if is_dataclass(kind) else ()
    return tuple((one.name, one.default) for one in declared if one.metadata == OPTIONAL)


def encode(hint: object, value: object) -> Json:
    """Convert ``value`` to JSON according to its type annotation ``hint``.

    Raises:
        UnstorableError: the value has another type, or one that trace files do not hold.
    """
    try:
        return _encoded(hint, value)
    except _MisfitError as misfit:
        raise _unstorable("a value", hint, misfit) from None


def _unstorable(place: str, hint: object, misfit: _MisfitError) -> UnstorableError:
    (value,) = misfit.args
    return UnstorableError(
        f"a trace cannot store {place}, which is declared as {name_of(hint)} and holds "
        f"{_OUTLINE.repr(value)} of the type {type(value).__name__}; {_STORABLE}"
    )


def _encoded(hint: object, value: object) -> Json:
    if isinstance(value, AnyValue):
        return value.json
    if hint is int and type(value) is int:
        return {"#bigint": str(value)}
    form, parts = form_of(hint)
    match form, value:
        case Form.PLAIN, _:
            (kind,) = parts
            cls = class_in(kind)
            return _record(cls, value, _fields(kind)) if is_record(cls) else _scalar(kind, value)
        case Form.OPTIONAL, _:
            return [] if value is None else [_encoded(parts[0], value)]
        case Form.UNION, _:
            return _tagged(parts, value)
        case Form.LITERAL, _ if value in parts:
            return _scalar(type(member := parts[parts.index(value)]), member)
        case Form.LIST, tuple():
            return [_encoded(parts[0], item) for item in value]
        case Form.TUPLE, tuple() if len(value) == len(parts):
            return {"#tup": [_encoded(of, item) for of, item in zip(parts, value, strict=True)]}
        case Form.SET, frozenset():
            # The order of a set depends on the hash seed, and a file must not.
            return {"#set": sorted((_encoded(parts[0], item) for item in value), key=json.dumps)}
        case Form.MAPPING, Mapping() if parts[0] is str:
            return by_name({as_line(name): _encoded(parts[1], value[name]) for name in value})
        case Form.MAPPING, Mapping() if parts[0] is int:
            return {
                "#map": [[_encoded(int, at), _encoded(parts[1], value[at])] for at in sorted(value)]
            }
    raise _MisfitError(value)


def _record(kind: type, value: object, hints: Mapping[str, object]) -> Json:
    # A subclass is read back as its base, which is an equal value only if both are tuples.
    is_equal = type(value) is kind or (issubclass(kind, tuple) and isinstance(value, kind))
    if not is_equal:
        raise _MisfitError(value)
    encoded = {}
    for name, hint in hints.items():
        try:
            encoded[name] = _encoded(hint, getattr(value, name))
        except _MisfitError as misfit:
            raise _unstorable(f"{kind.__name__}.{name}", hint, misfit) from None
    for name, default in _optional_fields(kind):
        if getattr(value, name) == default:
            del encoded[name]
    return encoded or "U_OF_UNIT"


def _tagged(kinds: tuple[object, ...], value: object) -> Json:
    """Encode ``value`` as the member of a union that is its type, or else the first that fits."""
    tags = tags_of(kinds)
    exact = [tag for tag, kind in tags.items() if class_in(kind) is type(value)]
    for tag in dict.fromkeys([*exact, *tags]):
        with suppress(_MisfitError):
            inner = _encoded(tags[tag], value)
            return {"tag": tag, "value": {"label": inner} if tag == "Label" else inner}
    raise _MisfitError(value)


def _scalar(kind: object, value: object) -> Json:
    """Encode a value without parts.  A number may have another type, if it converts exactly."""
    if kind is NoneType and value is None:
        return "U_OF_UNIT"
    if kind is bool and value in (False, True):
        return bool(value)
    if kind in (int, float, Fraction) and isinstance(value, Real):
        if kind is float and isfinite(value):
            return str(float(value if isinstance(value, int | Fraction) else str(value)))
        with suppress(ValueError, OverflowError):  # Infinity is no fraction.
            exact = Fraction(int(value) if isinstance(value, int) else _as_ratio(value))
            if kind is Fraction:
                return str(exact)
            if kind is int and exact.denominator == 1:
                return {"#bigint": str(exact)}
    elif isinstance(kind, type) and isinstance(value, kind):
        if kind in (str, bytes, Decimal) or issubclass(kind, Enum):
            return as_line(_spelled(value))
    raise _MisfitError(value)


def _as_ratio(number: object) -> float | str:
    """Return ``number`` in a form from which ``Fraction`` takes its exact value."""
    return number if isinstance(number, float) else str(number)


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
    """Return the text for a value without parts."""
    if isinstance(value, Flag):
        return str(value.value)
    if isinstance(value, Enum):
        has_texts = all(isinstance(member.value, str) for member in type(value))
        return str(value.value) if has_texts else value.name
    return value.hex() if isinstance(value, bytes) else str(value)


_added_types: ContextVar[set[str] | None] = ContextVar("added_types", default=None)


@contextmanager
def reading_added_types() -> Iterator[set[str]]:
    """Let :func:`decode` take a variant that no union has for an :class:`.AddedValue`.

    The set gets the names of these variants.
    """
    added: set[str] = set()
    token = _added_types.set(added)
    try:
        yield added
    finally:
        _added_types.reset(token)


def _in_short(value: Json) -> str:
    """Spell a value of an unknown type, without the wrappers of the format."""
    match value:
        case {"#bigint": inner} | {"#tup": inner} | {"#set": inner} | {"#map": inner}:
            return _in_short(inner)
        case {"tag": _, "value": inner}:
            return _in_short(inner)
        case dict():
            return ", ".join(f"{name}={_in_short(part)}" for name, part in value.items())
        case list():
            return f"[{', '.join(map(_in_short, value))}]"
    return "" if value == "U_OF_UNIT" else str(value)


def decode[T](kind: type[T], value: Json, path: str) -> T:
    """Convert JSON to a value of the type ``kind``.

    ``path`` is the location of the JSON in the file, for error messages.

    Raises:
        TraceError: the JSON is not of that type; the message names the location.
    """
    try:
        decoded = _decoded(kind, value, path)
    except RecursionError:  # A field without a declared type can nest at will.
        raise TraceError(f"{path}: it is nested too deeply for a trace") from None
    assert isinstance(decoded, kind)
    return decoded


def _decoded(hint: object, value: Json, path: str) -> object:
    if hint is AnyValue:
        return AnyValue(value)
    form, parts = form_of(hint)
    match form:
        case Form.OPTIONAL:
            if not isinstance(value, list) or len(value) > 1:
                raise unexpected(path, "a list of at most one item", value)
            return _decoded(parts[0], value[0], path) if value else None
        case Form.UNION:
            return _variant(parts, value, path)
        case Form.LITERAL:
            return _literal(parts, value, path)
        case Form.LIST:
            return _items(parts[0], value, path)
        case Form.TUPLE:
            return _tuple(parts, value, path)
        case Form.SET:
            return _set(parts[0], value, path)
        case Form.MAPPING:
            return _mapping(parts, value, path)
    return _plain(parts[0], value, path)


def _plain(hint: object, value: Json, path: str) -> object:
    """Decode a record, or a value without parts."""
    if is_record(cls := class_in(hint)):
        given = _known_fields(cls, {} if value == "U_OF_UNIT" else value, path)
        kinds = _fields(hint)
        return cls(
            **{name: _decoded(kinds[name], item, f"{path}.{name}") for name, item in given.items()}
        )
    if hint is NoneType:
        if value != "U_OF_UNIT":
            raise unexpected(path, '"U_OF_UNIT"', value)
        return None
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
    tags = tags_of(kinds)
    given = check_fields(value, ("tag", "value"), path)
    tag, inner = given["tag"], given["value"]
    added = _added_types.get()
    if added is not None and isinstance(tag, str) and tag not in tags and tag.isidentifier():
        added.add(tag)
        return AddedValue(tag, as_line(_in_short(inner)))
    if not isinstance(tag, str) or tag not in tags:
        raise unexpected(f"{path}.tag", "one of " + ", ".join(tags), tag)
    if tag == "Label":
        inner = check_fields(inner, ("label",), path)["label"]
    return _decoded(tags[tag], inner, path)


def _literal(members: tuple[object, ...], value: Json, path: str) -> object:
    for member in members:
        with suppress(TraceError):
            if _plain(type(member), value, path) == member:
                return member
    raise unexpected(path, "one of " + ", ".join(map(repr, members)), value)


def _items(hint: object, value: Json, path: str) -> tuple[object, ...]:
    if not isinstance(value, list):
        raise unexpected(path, "a list", value)
    return tuple(_decoded(hint, item, f"{path}[{at}]") for at, item in enumerate(value))


def _set(hint: object, value: Json, path: str) -> object:
    items = _items(hint, check_fields(value, ("#set",), path)["#set"], path)
    if len(result := frozenset(items)) < len(items):
        raise unexpected(path, "a set without equal items", value)
    return result


def _tuple(parts: tuple[object, ...], value: Json, path: str) -> object:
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
    Decimal: (Decimal, 'a decimal number as text such as "0.25"'),
    bytes: (bytes.fromhex, "hexadecimal digits in lower case"),
}
"""Type -> (parser, description for error messages), for types that trace files store as strings,
such as ``"1/2"`` for a fraction."""


def _from_text(hint: object, text: Json, path: str) -> object:
    """Parse text as a value of type ``hint``.

    Only the canonical spelling is accepted: ``1/2``, but not ``2/4``.
    """
    read: Callable[[str], object]
    if isinstance(hint, type) and issubclass(hint, Flag):
        read, expected = lambda text: hint(_whole_number(text)), f"flags of {hint.__name__}"
    elif isinstance(hint, type) and issubclass(hint, Enum):
        members = {_spelled(member): member for member in hint}
        # A file up to 0.20.0 names a member by its value, also if not all values are texts.
        known = {str(member.value): member for member in hint} | members
        if isinstance(text, str) and text in known:
            return known[text]
        raise unexpected(path, "one of " + ", ".join(members), text)
    elif hint in _TEXTS:
        read, expected = _TEXTS[hint]
    else:
        raise TraceError(f"{path}: a trace cannot store the type {name_of(hint)}")
    if isinstance(text, str) and len(text) <= LONGEST_TEXT and text.isprintable():
        with suppress(ValueError, KeyError, ArithmeticError):
            value = read(text)
            is_finite = hint is not float or text.lstrip("-") not in ("nan", "inf")
            if _spelled(value) == text and is_finite:
                return value
    raise unexpected(path, expected, text)

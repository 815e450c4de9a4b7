"""A user's values as text, and what a step has changed in them, such as ``core.term = 2``."""

import re
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import is_dataclass
from enum import Enum
from functools import partial
from types import MethodType
from typing import NamedTuple

from poqi_checker.system import ModelError
from poqi_custom.processes.constants import constant_for, further
from poqi_custom.processes.freeze import freeze, is_record
from poqi_custom.processes.frozen import OWNER, PLAIN, STEADY, is_left_out
from poqi_custom.processes.thaw import thaw
from poqi_traces.custom.fields import (
    as_in_source,
    equals_only_itself,
    fields_of,
    is_array,
    without_addresses,
)

_ABSENT = object()
_CONTAINERS = dict, list, deque, tuple, set, frozenset

type _Pairs = list[tuple[str, object, object]]
"""The parts of a value before and after a step, each with what it adds to a path."""


class _Style(Enum):
    SHORT = "for printed runs"
    OPEN = "with the fields that a class's own ``__repr__`` may hide"
    LITERAL = "with the fields of constants, and all names as Python has them"
    COMPARED = "with all fields of all objects, and dictionaries sorted"


class _Writer:
    """The text of one value, in which each object of a cycle is written out once."""

    def __init__(self, style: _Style = _Style.SHORT, outer: Iterable[int] = ()) -> None:
        """``outer`` has the ``id`` of the objects around the value, which are only named."""
        self._style, self._named, self._cuts = style, set(outer), 0

    def text(self, value: object) -> str:
        kind = type(value)
        if kind in PLAIN:
            return repr(value)
        if isinstance(value, Enum) and value.name:
            return f"{kind.__name__}.{value.name}"
        if isinstance(value, tuple | frozenset):
            return self._whole(value)
        if id(value) in self._named:
            self._cuts += 1
            return f"{kind.__name__}(...)"
        self._named.add(id(value))
        cuts, text = self._cuts, self._whole(value)
        if cuts == self._cuts:
            self._named.remove(id(value))
        return text

    def _whole(self, value: object) -> str:
        kind = type(value)
        if isinstance(value, set | frozenset) and value:
            # Which element comes first is a matter of chance, so none may shorten another.
            texts = [self._beside(value, part) for part in value]
            return f"{{{', '.join(sorted(texts))}}}"
        if isinstance(value, dict):
            items = self._sorted(value) if self._style is _Style.COMPARED else list(value.items())
            pairs = (f"{self.text(key)}: {self.text(it)}" for key, it in items)
            return f"{{{', '.join(pairs)}}}"
        if isinstance(value, list | deque):
            return f"[{', '.join(map(self.text, value))}]"
        if isinstance(value, tuple) and kind.__repr__ is tuple.__repr__:
            return f"({', '.join(map(self.text, value))}{',' if len(value) == 1 else ''})"
        # A method in C, such as that of ``struct_time``, has no module.
        if isinstance(value, tuple) and getattr(kind.__repr__, "__module__", "") == "collections":
            return self._record(kind, zip(getattr(value, "_fields", ()), value, strict=True))
        if is_array(kind):
            return f"array({self.text(value.tolist())})"  # type: ignore[attr-defined]
        return self._name(value) or self._object(value)

    def _sorted(self, value: Mapping[object, object]) -> list[tuple[object, object]]:
        """Return the items by their keys; those whose keys have equal fields, by their values."""
        named = [(self._beside(value, key), key, it) for key, it in value.items()]
        uses = Counter(text for text, _, _ in named)
        named.sort(key=lambda it: (it[0], self._beside(value, it[2]) if uses[it[0]] > 1 else ""))
        return [(key, it) for _, key, it in named]

    def _name(self, value: object) -> str:
        """Return the name of a bound method or of a constant; empty to write the value out."""
        if self._style is _Style.LITERAL:
            return ""
        if isinstance(value, MethodType) and not isinstance(value.__self__, type):
            holder = "self" if value.__self__ is OWNER else type(value.__self__).__name__
            return f"{holder}.{getattr(value, '__name__', 'method')}"
        if not is_record(value):
            return ""
        constant = further.get(id(value))
        if self._style is _Style.COMPARED:
            # Which other objects are constants depends on when a process first met their class.
            return "" if constant is None else constant.name
        if constant is not None and fields_of(value):
            constant = None  # Older trace files have its fields.
        constant = constant_for(value) or constant
        return "" if constant is None else constant.name

    def _beside(self, elements: Iterable[object], element: object) -> str:
        if type(element) in PLAIN:
            return repr(element)
        others = (id(it) for it in elements if it is not element and _is_ordinary(it))
        writer = _Writer(self._style, [*self._named, *others])
        text = writer.text(element)
        self._cuts += writer._cuts
        return text

    def _object(self, value: object) -> str:
        kind = type(value)
        has_own_words = kind.__repr__ is not object.__repr__
        if is_dataclass(kind):
            has_own_words = not hasattr(kind.__repr__, "__wrapped__") or not kind.__dictoffset__
        is_open = self._style in (_Style.OPEN, _Style.COMPARED)
        if isinstance(value, partial) and (
            self._style is _Style.COMPARED or not _own_text(value, repr)
        ):
            return f"partial{self.text((value.func, *value.args, *value.keywords.items()))}"
        if has_own_words and not is_record(value):
            return without_addresses(repr(value))
        if has_own_words and not is_open and (text := _own_text(value, repr)) is not None:
            return text
        if kind.__dictoffset__ or is_record(value):
            return self._record(kind, fields_of(value).items())
        return without_addresses(repr(value))

    def _record(self, kind: type, fields: Iterable[tuple[str, object]]) -> str:
        # Older trace files have the long private names of classes with ``__eq__``.
        is_short = self._style is _Style.SHORT and equals_only_itself(kind)
        parts = (
            f"{as_in_source(kind, name) if is_short else name}={self.text(part)}"
            for name, part in fields
            if not is_left_out(part)
        )
        return f"{kind.__name__}({', '.join(parts)})"


def _own_text(value: object, write: Callable[[object], str]) -> str | None:
    """Return what ``repr`` or ``str`` makes of a value; None if a copy would get another text."""
    try:
        text = write(value)
    except Exception:  # It may need what was left out.
        return None
    steady = without_addresses(text)
    if steady != text and is_record(value):
        return None  # Its fields say more than the addresses of its parts.
    with suppress(ModelError):
        twin = thaw(freeze(value))
        # The copy of a set can have another order.
        if twin is not value and _words(without_addresses(write(twin))) != _words(steady):
            return None
    return steady


def _words(text: str) -> list[str]:
    return sorted(re.findall(r"\w+|\S", text))


def _is_ordinary(value: object) -> bool:
    return equals_only_itself(type(value)) and is_record(value)


def value_as_text(value: object) -> str:
    """Format a value like ``repr``, but with sorted sets and the attributes of plain objects."""
    return _Writer().text(value)


def value_in_full(value: object) -> str:
    """Format a value like :func:`value_as_text`, but with the fields of constants."""
    return _Writer(_Style.LITERAL).text(value)


def value_to_compare(value: object) -> str:
    """Format a value so that it has the same text as its copies, also in a forked process."""
    return _Writer(_Style.COMPARED).text(value)


def fields_to_compare(name: str, value: object) -> dict[str, str]:
    """Map the path of each field in an attribute, as ``core.term``, to :func:`value_to_compare`."""
    places, fields = [(name, value)], dict[str, str]()
    opened = set[int]()
    for path, part in places:  # This list grows while the loop runs.
        is_whole = id(part) in opened or id(part) in further or hasattr(type(part), "_not_fields")
        held = fields_of(part) if _is_mutable_record(part) and not is_whole else {}
        if held:
            opened.add(id(part))
            kept = ((key, it) for key, it in held.items() if not is_left_out(it))
            places += [(f"{path}.{as_in_source(type(part), key)}", it) for key, it in kept]
        # Two classes of an object can have the same private name.
        text = type(part).__name__ if held else _Writer(_Style.COMPARED, opened).text(part)
        fields[path] = fields.get(path, "") + text
    return fields


def value_in_own_words(value: object) -> str:
    """Format a value like ``str``, unless that differs from one copy to the next."""
    text = None if is_array(type(value)) else _own_text(value, str)
    return value_as_text(value) if text is None else text


def option_as_text(option: object) -> str:
    """Format what ``choose`` has returned: like ``str``, unless that shows only an address."""
    text = str(option)
    if type(option) in PLAIN or id(option) in STEADY:
        return text
    return value_in_own_words(option) if text == without_addresses(text) else value_as_text(option)


class _Place(NamedTuple):
    """A part of a process, before and after a step.

    Attributes:
        rank: the index of each part on the path.
        outer: the ``id`` of the objects on the path.
    """

    rank: tuple[int, ...]
    path: str
    before: object
    after: object
    outer: tuple[int, ...] = ()


def changes_as_text(before: Mapping[str, object], after: Mapping[str, object]) -> list[str]:
    """Return a text for each change, such as "votes = {0}" or "core.term = 2".

    ``after`` has the attributes that have changed.  An object with several references is listed
    under the shortest path to it.
    """
    roots = [
        _Place((index,), name, before.get(name, _ABSENT), value)
        for index, (name, value) in enumerate(after.items())
    ]
    places, compared, changes = roots.copy(), set[tuple[int, int]](), dict[tuple[int, ...], str]()
    for rank, path, old, new, outer in places:  # This list grows while the loop runs.
        pairs = _pairs(old, new, outer)
        if new is _ABSENT:
            changes[rank] = f"del {path}"
        elif pairs is None:
            if _differ(old, new, outer):
                changes[rank] = f"{path} = {_Writer(outer=set(outer) - {id(new)}).text(new)}"
        elif (id(old), id(new)) not in compared:
            compared.add((id(old), id(new)))
            places += [
                _Place((*rank, index), path + suffix, was, now, (*outer, id(old), id(new)))
                for index, (suffix, was, now) in enumerate(pairs)
            ]
    for rank, path, _, new, _ in roots:
        # Only the order of a dictionary has changed, or which containers are one object.
        if not any(its[:1] == rank for its in changes) and not _has_record(new):
            changes[rank] = f"{path} = {value_as_text(new)}"
    return [changes[rank] for rank in sorted(changes)]


def _differ(before: object, after: object, outer: Collection[int]) -> bool:
    if type(before) is not type(after) or before is _ABSENT:
        return True
    return _Writer(_Style.OPEN, outer).text(before) != _Writer(_Style.OPEN, outer).text(after)


def _pairs(before: object, after: object, outer: Collection[int]) -> _Pairs | None:
    """Return the parts in which to show the change of a value; None to show it as a whole."""
    if type(before) is not type(after) or type(after) in PLAIN:
        return None
    old, new = _parts(before), _parts(after)
    if old is None or new is None or not old:
        return None
    pairs = [(key, old.get(key, _ABSENT), new.get(key, _ABSENT)) for key in new | old]
    if _is_mutable_record(after) or any(map(_has_record, new.values())):
        return (
            pairs
            if is_record(after) or old.keys() <= new.keys() or isinstance(after, dict)
            else None
        )
    if isinstance(after, dict):
        return pairs if old.keys() <= new.keys() else None
    if is_record(after) or hasattr(after, "_fields"):
        changed = sum(_differ(was, now, outer) for _, was, now in pairs)
        return pairs if 2 * changed < len(pairs) else None
    return None


def _parts(value: object) -> dict[str, object] | None:
    """Return the parts of a value by what they add to a path; None if no path leads to them."""
    if isinstance(value, dict):
        parts = {f"[{value_as_text(key)}]": part for key, part in value.items()}
        return parts if len(parts) == len(value) else None
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return {f".{name}": part for name, part in zip(value._fields, value, strict=True)}
    if isinstance(value, list | deque | tuple):
        return {f"[{index}]": part for index, part in enumerate(value)}
    if not is_record(value) or constant_for(value) or type(value).__module__ == "collections":
        return None
    if hasattr(type(value), "_not_fields"):  # A ``Rebuilt`` is shown as its calls.
        return None
    held = {name: part for name, part in fields_of(value).items() if not is_left_out(part)}
    parts = {f".{as_in_source(type(value), name)}": part for name, part in held.items()}
    return parts if len(parts) == len(held) else {f".{name}": it for name, it in held.items()}


def _is_mutable_record(value: object) -> bool:
    parameters = getattr(type(value), "__dataclass_params__", None)
    return is_record(value) and not (parameters is not None and parameters.frozen)


def _has_record(value: object) -> bool:
    """Return whether a value is, or holds, a mutable object with fields or a method of one."""
    return any(_is_mutable_record(it) or isinstance(it, MethodType) for it in _inside(value))


def _inside(value: object) -> Iterator[object]:
    parts, met = [value], set[int]()
    for part in parts:  # This list grows while the loop runs.
        if type(part) not in PLAIN and id(part) not in met:
            met.add(id(part))
            yield part
            parts += part if isinstance(part, _CONTAINERS) else ()
            parts += part.values() if isinstance(part, dict) else ()
            parts += fields_of(part).values() if is_record(part) else ()

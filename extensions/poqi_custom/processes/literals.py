"""Write a message into a trace file as a Python expression, and read it back.

A replay needs the lies of a run by value, since it could not guess those of a random run.  Reading
evaluates nothing: it builds Python's containers, and objects of the classes that the protocol has.
"""

import ast
from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import fields, is_dataclass
from enum import Enum
from typing import cast

from poqi_custom.processes.freeze import freeze, is_record
from poqi_custom.processes.frozen import PLAIN, Frozen, Link, Outside, PickleRecipe
from poqi_custom.processes.process import Process, Signed
from poqi_custom.processes.thaw import METHODS, thaw
from poqi_traces.custom.fields import equals_only_itself, fields_of, without_addresses

_COLLECTIONS = tuple, list, set, frozenset, deque


class UnreadableError(Exception):
    """A text does not describe a value that the protocol can have."""


def literal(message: Hashable) -> str:
    """Return a frozen message as an expression; equal messages have equal expressions."""
    return _written(message if _stays_frozen(message) else thaw(message))


def _stays_frozen(frozen: object) -> bool:
    """Return whether only its frozen form can describe a value, as for a cycle or a method."""
    if isinstance(frozen, Link | Outside | PickleRecipe):
        return True
    if isinstance(frozen, Frozen) and frozen.kind in METHODS:
        return True
    return isinstance(frozen, tuple | frozenset) and any(map(_stays_frozen, frozen))


def _written(value: object) -> str:
    kind = type(value)
    if kind in PLAIN:
        return repr(value)
    if isinstance(value, Enum):
        return f"{kind.__name__}({value.name!r})"
    if (attributes := _attributes(value)) is not None:
        pairs = (f"{name}={_written(part)}" for name, part in attributes.items())
        return f"{kind.__name__}({', '.join(pairs)})"
    if isinstance(value, dict):
        items = ", ".join(f"{_written(key)}: {_written(part)}" for key, part in value.items())
        return f"{{{items}}}" if kind is dict else f"{kind.__name__}({{{items}}})"
    if not isinstance(value, _COLLECTIONS):
        return f"{kind.__name__}({without_addresses(repr(value))!r})"
    parts = [_written(part) for part in value]
    listed = ", ".join(sorted(parts) if isinstance(value, set | frozenset) else parts)
    if kind is tuple:
        return f"({listed},)" if len(parts) == 1 else f"({listed})"
    return f"[{listed}]" if kind is list else f"{kind.__name__}([{listed}])"


def _attributes(value: object) -> Mapping[str, object] | None:
    """Return the fields of a named tuple or of another record; None for any other value."""
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return dict(zip(value._fields, value, strict=True))
    if is_record(value) and (
        type(value).__repr__ is object.__repr__ or equals_only_itself(type(value))
    ):
        return fields_of(value)
    if isinstance(value, (*_COLLECTIONS, dict, str, int, Enum)) or callable(value):
        return None
    if hasattr(value, "__dict__"):
        return vars(value)
    if is_dataclass(value):
        return {it.name: getattr(value, it.name) for it in fields(value) if hasattr(value, it.name)}
    return None


def _parts(value: object) -> Iterator[object]:
    """Yield a value, its parts, their parts, and so on."""
    yield value
    inner: Iterable[object] = ()
    if (attributes := _attributes(value)) is not None:
        inner = attributes.values()
    elif isinstance(value, dict):
        inner = [*value, *value.values()]
    elif isinstance(value, _COLLECTIONS):
        inner = value
    for part in inner:
        yield from _parts(part)


def _classes_near(kind: type[Process]) -> Iterator[type]:
    """Yield the named tuples, dataclasses and enums that the methods of a process can name."""
    for method in (one for base in kind.__mro__[:-2] for one in vars(base).values()):
        for one in getattr(method, "__globals__", {}).values():
            is_class = isinstance(one, type)
            if is_class and (hasattr(one, "_fields") or is_dataclass(one) or issubclass(one, Enum)):
                yield one


class Reader:
    """A reader of the expressions of :func:`literal`."""

    def __init__(self, kinds: Iterable[type[Process]], messages: Iterable[Hashable]) -> None:
        """Take the classes from the files of the processes, and from some frozen ``messages``."""
        values = (one if _stays_frozen(one) else thaw(one) for one in messages)
        parts = [part for value in values for part in _parts(value)]
        near = [one for kind in dict.fromkeys(kinds) for one in _classes_near(kind)]
        classes = [*_COLLECTIONS, Signed, *near, *map(type, parts)]
        # Thawing a recipe calls a function, which a file must not bring about.
        self._classes = {one.__name__: one for one in classes if one is not PickleRecipe}
        self._examples = {type(part): part for part in parts}
        self._known = {_written(part): part for part in parts if type(part) not in PLAIN}
        self._recipes = {
            ast.dump(ast.parse(text, mode="eval").body): part
            for text, part in self._known.items()
            if type(part) is PickleRecipe
        }

    def message(self, text: str) -> Hashable:
        """Return the frozen message that ``text`` describes.

        Raises:
            UnreadableError: the text is damaged, or names a class that the protocol lacks.
        """
        try:
            return freeze(thaw(freeze(self._value(ast.parse(text, mode="eval").body))))
        except Exception as error:  # A user's ``__hash__`` can raise anything.
            raise UnreadableError(text) from error

    def _value(self, node: ast.expr | None) -> object:
        match node:
            case ast.Tuple(elements):
                return tuple(map(self._value, elements))
            case ast.List(elements):
                return list(map(self._value, elements))
            case ast.Dict(keys, values):
                return dict(zip(map(self._value, keys), map(self._value, values), strict=True))
            case ast.Name("inf" | "nan") | ast.UnaryOp(ast.USub(), ast.Name("inf")):
                return float(ast.unparse(node))
            case ast.Call(ast.Name(PickleRecipe.__name__)):
                return self._recipes[ast.dump(node)]
            case ast.Call(ast.Name(name), [content], []):
                return self._with_content(self._classes[name], self._value(content))
            case ast.Call(ast.Name(name), [], named):
                attributes = {str(one.arg): self._value(one.value) for one in named}
                return _with_attributes(self._classes[name], attributes)
        return ast.literal_eval(cast("ast.expr", node))

    def _with_content(self, kind: type, content: object) -> object:
        if issubclass(kind, Enum):
            with suppress(KeyError):
                return kind[str(content)]
        if isinstance(content, str | None):
            return self._known[f"{kind.__name__}({content!r})"]
        if issubclass(kind, dict):
            # A copy has the factory of a ``defaultdict``.
            one = cast("dict[object, object]", copy(self._examples[kind]))
            one.clear()
            for key, part in cast("dict[object, object]", content).items():
                one[key] = part
            return one
        if not issubclass(kind, _COLLECTIONS):
            raise TypeError(kind)
        return cast("Callable[[object], object]", kind)(content)


def _with_attributes(kind: type, attributes: Mapping[str, object]) -> object:
    if issubclass(kind, tuple):
        names = getattr(kind, "_fields", ())
        return tuple.__new__(kind, [attributes[name] for name in names])
    one: object = object.__new__(kind)
    for name, part in attributes.items():
        object.__setattr__(one, name, part)
    return one

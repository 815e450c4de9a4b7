"""A private copy of the rules, which can take the opaque numbers of :mod:`.opaque_numbers`.

``Fraction(a, b)`` needs the value of ``a``, and an ``lru_cache`` a hash of each argument.  So the
induction calls copies of the rules: the same code, whose global names lead to substitutes for these
two.  The core itself stays as it is, as other threads may be running it.

Of the classes, only ``Node`` and ``Config`` are copied.  A method of another one finds the real
``Fraction``, which refuses an opaque number.

A copy has no cache, and so forgets what a rule writes into a cached value.  The real rules would
remember it in the next sample.  So such a write is refused.
"""

import builtins
import gc
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from copy import copy as copy_shallowly
from dataclasses import fields, is_dataclass
from enum import Enum
from fractions import Fraction
from functools import _lru_cache_wrapper, cached_property, partial
from operator import is_
from types import CellType, FunctionType, ModuleType, NoneType
from typing import NoReturn, cast

from poqi_checker.poqi_protocol.abstraction.opaque_numbers import OPAQUE, OpaqueFraction
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError, has_own_rules
from poqi_common import source
from poqi_core.config import Config
from poqi_core.node.node_in_step import Node

_SCALARS = NoneType, bool, int, float, str, bytes, Fraction, *OPAQUE
_WITHOUT_CONTENTS = *_SCALARS, Enum, type, ModuleType, FunctionType


def list_contents(value: object) -> list[object]:
    """Return ``value`` and all that it holds, at any depth."""
    contents, opened = [value], set[int]()
    for one in contents:  # The list grows meanwhile.
        if not (issubclass(type(one), _WITHOUT_CONTENTS) or id(one) in opened):
            opened.add(id(one))
            contents += _list_parts(one)
    return contents


def _list_parts(whole: object) -> Iterable[object]:
    kind = type(whole)
    if issubclass(kind, dict):
        return [part for item in cast("dict[object, object]", whole).items() for part in item]
    if is_dataclass(kind):  # What its cached properties add is no change.
        return [getattr(whole, one.name, None) for one in fields(kind)]
    return vars(whole).values() if kind.__dictoffset__ else gc.get_referents(whole)


def has_opaque_part(value: object) -> bool:
    """Return whether ``value`` is an opaque number, or holds one."""
    return any(issubclass(type(one), OPAQUE) for one in list_contents(value))


def refuse_memory(field: str) -> NoReturn:
    """End the search, as a rule writes into ``field``, which is no part of a node's state."""
    advice = "a rule must write only into the node's state, so keep that value in a field there"
    raise UnsupportedError(Status.KEEPS_STATE, field=field, advice=advice)


class OpaqueCore:
    """The copies of the rules that were needed so far.

    Attributes:
        kept: the name and the contents of each value that the running step has been given, and
            that the real rules would keep for later steps.
    """

    def __init__(self) -> None:
        self.kept: list[tuple[str, list[object]]] = []
        self._copies: dict[int, tuple[object, object]] = {id(Fraction): (Fraction, OpaqueFraction)}
        """The identity of an object -> that object, which must stay alive, and its copy."""
        self._modules: dict[int, tuple[dict[str, object], ModuleType]] = {}
        """The same for the global names of a module."""
        self._names: dict[tuple[ModuleType | type, str], None] = {}
        """The names that the copies may use, each with its copied module or class."""
        self._builtins = vars(builtins) | {"__import__": self._import}

    def copy[Value](self, value: Value) -> Value:
        """Return what takes the place of ``value`` in the copy; that is mostly ``value`` itself."""
        if id(value) not in self._copies:
            self._note(value, self._make_copy(value))
        return cast("Value", self._copies[id(value)][1])

    def keep[Value](self, name: str, value: Value) -> Value:
        """Return ``value``, which the running step must not change."""
        self.kept.append((name, [value] if type(value) in _SCALARS else list_contents(value)))
        return value

    def check_kept(self) -> None:
        """Raise ``UnsupportedError`` if the step has changed a value of :attr:`kept`."""
        for name, before in self.kept:
            if type(before[0]) not in _SCALARS:
                after = list_contents(before[0])
                if len(after) != len(before) or not all(map(is_, before, after, strict=False)):
                    refuse_memory(name)

    def check_globals(self) -> None:
        """Raise ``UnsupportedError`` if a rule has left an opaque number in a module or a class."""
        for holder, name in self._names:
            value = vars(holder).get(name)
            if type(value) is FunctionType and has_own_rules(value.__globals__):
                value = value.__defaults__, value.__kwdefaults__, vars(value), value.__closure__
            if has_opaque_part(value):
                refuse_memory(f"{holder.__name__}.{name}")

    def _note[Value](self, value: object, copied: Value) -> Value:
        """Remember a copy before it is filled, as its parts may lead back to it."""
        self._copies[id(value)] = value, copied
        return copied

    def _make_copy(self, value: object) -> object:
        match value:
            case FunctionType() if has_own_rules(value.__globals__):
                return self._copy_function(value)
            case ModuleType() if has_own_rules(vars(value)):
                module = self._note(value, self._find_module(vars(value)))
                self._copy_names(vars(value), [*vars(value)])
                return module
            case type() if value in (Node, Config):
                return self._copy_class(value)
            case _lru_cache_wrapper(__wrapped__=function):
                return self._without_cache(function.__qualname__, function)
            case cached_property():
                return cached_property(self._without_cache(f"Config.{value.attrname}", value.func))
            case property():
                return property(self.copy(value.fget), self.copy(value.fset))
            case staticmethod() | classmethod():
                return type(value)(self.copy(value.__func__))
            case partial():
                return partial(self.copy(value.func), *value.args, **value.keywords)
        return self._copy_collection(value)

    def _copy_collection(self, value: object) -> object:
        if type(value) is tuple:
            items = tuple(map(self.copy, value))
            return value if all(map(is_, items, value, strict=False)) else items
        if not isinstance(value, dict | list | set | deque):
            return value
        copied = self._note(value, copy_shallowly(value))
        if isinstance(copied, dict | list):
            for key, item in [*(copied.items() if isinstance(copied, dict) else enumerate(copied))]:
                copied[key] = self.copy(item)
        return copied

    def _without_cache[**Given, Value](
        self, name: str, function: Callable[Given, Value]
    ) -> Callable[Given, Value]:
        def call(*arguments: Given.args, **named: Given.kwargs) -> Value:
            return self.keep(name, self.copy(function)(*arguments, **named))

        self.copy(function)
        return call

    def _find_module(self, names: dict[str, object]) -> ModuleType:
        """Return the module with the copy of these global ``names``; it begins as a shallow one."""
        if id(names) not in self._modules:
            module = ModuleType("")
            vars(module).update(names, __builtins__=self._builtins)
            self._modules[id(names)] = names, module
        return self._modules[id(names)][1]

    def _copy_names(self, names: dict[str, object], wanted: Iterable[str]) -> None:
        module = self._find_module(names)
        for name in wanted:
            if not name.startswith("__") and (module, name) not in self._names:
                self._names[module, name] = None
                if name in names:
                    vars(module)[name] = self.copy(names[name])

    def _copy_function(self, function: FunctionType) -> FunctionType:
        code, names, real = function.__code__, function.__globals__, function.__closure__ or ()
        cells = tuple(CellType() for _ in real)
        copied = FunctionType(code, vars(self._find_module(names)), closure=cells)
        self._note(function, copied)
        copied.__defaults__ = self.copy(function.__defaults__)
        copied.__kwdefaults__ = self.copy(function.__kwdefaults__)
        vars(copied).update(self.copy(vars(function)))
        for name, cell, own in zip(code.co_freevars, real, cells, strict=True):
            with suppress(ValueError):  # A cell can be empty.
                value = cell.cell_contents
                own.cell_contents = value if name == "__class__" else self.copy(value)
        # A notebook's other names may hold any amount of data.
        used = (name for one in (code, *source.nested_code(code)) for name in one.co_names)
        self._copy_names(names, used)
        return copied

    def _copy_class(self, real: type) -> type:
        copied = self._note(real, type(real.__name__, (real,), {"__slots__": ()}))
        members = {name: one for base in real.__mro__[-2::-1] for name, one in vars(base).items()}
        for name, member in members.items():
            is_machinery = name.startswith("__") and type(member) is not FunctionType
            is_machinery |= name in source.ANNOTATION_METHODS
            if not is_machinery and (own := self.copy(member)) is not member:
                setattr(copied, name, own)
                self._names[copied, name] = None
                if isinstance(own, cached_property):
                    own.__set_name__(copied, name)
        return copied

    def _import(
        self,
        name: str,
        names: dict[str, object] | None = None,
        own: dict[str, object] | None = None,
        wanted: tuple[str, ...] = (),
        level: int = 0,
    ) -> ModuleType:
        """Import a module for a statement inside a rule."""
        return self.copy(builtins.__import__(name, names, own, wanted, level))

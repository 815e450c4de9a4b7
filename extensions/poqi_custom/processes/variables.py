"""The variables outside the processes that their code can name, also in the libraries that it uses.

These are global variables and class attributes, and the default arguments and closures of
functions.  What they hold can be a constant (:mod:`.constants`), or state that no search sees.
"""

import dis
import sys
from collections import deque
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, lru_cache, partial
from itertools import count, islice, pairwise
from types import CodeType, FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import NamedTuple, cast

from poqi_custom.processes.constants import add_constant
from poqi_custom.processes.freeze import is_record
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.process import Process
from poqi_traces.custom.fields import as_in_source, equals_only_itself, fields_of

_MOST_OBJECTS, _MOST_ELEMENTS = 30_000, 1_000
"""The limits of a walk, in all and in one container: a protocol may name a large table."""
_DEEPEST = 6
"""The most fields and elements on the way from a variable to an object."""
_IS, _CACHE = dis.opmap["IS_OP"], type(lru_cache(print))


type Path = tuple[str, ...]
"""The way from a variable to an object, such as ``(".peers", "[0]")``."""

DEFINED: dict[int, object] = {}
"""The classes, functions and other objects that protocols had when they were defined, by ``id``."""


class Variable(NamedTuple):
    """A variable outside the processes.

    Attributes:
        is_named: False if only one function or one process has it, as a default argument.
    """

    module: str
    name: str
    is_named: bool = True


class Reachable:
    """The objects that some processes and functions can get at.

    Attributes:
        objects: ``id`` -> ``(object, the variable that leads to it, the path from there)``.
        contents: for each variable, a summary of what it holds that changes if that does.
        compares_identity: whether any of the code asks if two objects are the same one.
    """

    def __init__(self, processes: Collection[Process], functions: Iterable[object]) -> None:
        self._own = {kind.__module__ for one in processes for kind in type(one).__mro__}
        self._own -= {Process.__module__, "builtins", "typing", "abc"}
        self.objects: dict[int, tuple[object, Variable, Path]] = {}
        self.contents: dict[Variable, list[Hashable]] = {}
        self.compares_identity = False
        # Named variables come first, so that an object is listed under one if it has any.
        self._named: deque[tuple[object, Variable, Path]] = deque()
        self._unnamed: deque[tuple[object, Variable, Path]] = deque()
        for root in (*map(type, processes), *functions, *processes):
            self._add(root, Variable("", "", is_named=False))
        while (self._named or self._unnamed) and len(self.objects) < _MOST_OBJECTS:
            self._visit(*(self._named or self._unnamed).popleft())

    def _add(self, value: object, variable: Variable, path: Path = ()) -> None:
        summary = repr(value) if type(value) in (float, count) else _summary(value)
        self.contents.setdefault(variable, []).append(summary)
        if type(value) not in PLAIN:
            (self._named if variable.is_named else self._unnamed).append((value, variable, path))

    def _is_followed(self, module: object) -> bool:
        """Return whether the code of a module is the protocol's, or that of a library it uses."""
        top = str(module).partition(".")[0]
        is_library = top not in sys.stdlib_module_names and top.partition("_")[0] != "poqi"
        return module in self._own or is_library

    def _visit(self, value: object, variable: Variable, path: Path) -> None:
        known = self.objects.get(id(value))
        if known is not None and (known[1].is_named or not variable.is_named):
            return
        self.objects[id(value)] = value, variable, path
        kind = type(value)
        if issubclass(kind, type):
            self._visit_class(value)  # type: ignore[arg-type]
        elif kind is FunctionType:
            self._visit_function(value)  # type: ignore[arg-type]
        elif kind is _CACHE:
            cache = Variable(variable.module, f"the cache of {variable.name}", is_named=False)
            self._add(value.cache_info().currsize, cache)  # type: ignore[attr-defined]
        if not issubclass(kind, type | ModuleType):
            self._unnamed.append((kind, variable._replace(is_named=False), path))
            if issubclass(kind, Process):  # Each process gets a copy of these attributes.
                variable = variable._replace(is_named=False)
            for suffix, part in self._parts(value) if len(path) < _DEEPEST else ():
                self._add(part, variable, (*path, suffix))

    def _visit_class(self, kind: type) -> None:
        if not self._is_followed(kind.__module__):
            return
        for name, value in list(vars(kind).items()):
            is_copied = issubclass(kind, Process) and type(value) in (list, set, dict)
            if callable(value) or not (name.startswith("__") and name.endswith("__")):
                shown = f"{kind.__name__}.{as_in_source(kind, name)}"
                self._add(value, Variable(kind.__module__, shown, not is_copied))
        for other in (*kind.__bases__, type(kind)):
            self._add(other, Variable("", "", is_named=False))

    def _visit_function(self, function: FunctionType) -> None:
        module, where = function.__globals__.get("__name__", ""), function.__code__.co_qualname
        captured = dict[str, object]()
        for name, cell in zip(
            function.__code__.co_freevars, function.__closure__ or (), strict=True
        ):
            with suppress(ValueError):  # The variable has no value yet.
                captured[name] = cell.cell_contents
        # A decorator of the standard library, too, holds a user's function in its closure.
        for name, value in captured.items():
            self._add(value, Variable(module, f"{name} in {where}", False))
        if not self._is_followed(module):
            return
        for value in (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()):
            self._add(value, Variable(module, f"a default argument of {where}", False))
        codes = [function.__code__]
        for code in codes:  # This list grows while the loop runs.
            codes += [one for one in code.co_consts if isinstance(one, CodeType)]
        self.compares_identity = self.compares_identity or any(map(_compares_identity, codes))
        names = list(dict.fromkeys(name for code in codes for name in code.co_names))
        names = list(filter(str.isidentifier, names))  # pytest adds others to each ``assert``.
        # A function can also import a module by itself.
        modules = filter(self._is_module, [*captured.values(), *map(sys.modules.get, names)])
        scopes: list[Mapping[str, object]] = [function.__globals__, *map(vars, modules)]
        for scope in scopes:  # This list grows, too.
            for name in filter(scope.__contains__, names):
                value, variable = scope[name], Variable(str(scope.get("__name__")), name)
                if variable not in self.contents:
                    self._add(value, variable)
                if self._is_module(value) and all(vars(value) is not it for it in scopes):
                    scopes.append(vars(value))

    def _is_module(self, value: object) -> bool:
        return type(value) is ModuleType and self._is_followed(value.__name__)

    def _parts(self, value: object) -> Iterator[tuple[str, object]]:
        """Yield what an object holds, each with what it adds to a path."""
        kind = type(value)
        if issubclass(kind, dict):
            items = dict.items(cast("dict[object, object]", value))
            for key, part in islice(items, _MOST_ELEMENTS):
                yield "[...]", key
                yield f"[{key!r}]" if type(key) in PLAIN else "[...]", part
        for base in list, tuple, deque, set, frozenset:
            if issubclass(kind, base):
                elements: Iterable[object] = islice(base.__iter__(value), _MOST_ELEMENTS)  # type: ignore[arg-type]
                is_set = base in (set, frozenset)
                yield from (
                    ("[...]" if is_set else f"[{at}]", it) for at, it in enumerate(elements)
                )
        for name in next((it for base, it in _WRAPPERS.items() if issubclass(kind, base)), ()):
            yield f".{name}", getattr(value, name)
        if self._is_followed(kind.__module__) or callable(value) or kind is SimpleNamespace:
            for name, part in fields_of(value).items():
                yield f".{as_in_source(kind, name)}", part


_WRAPPERS: dict[type, tuple[str, ...]] = {
    property: ("fget", "fset"),
    cached_property: ("func",),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    MethodType: ("__func__", "__self__"),
    partial: ("func", "args", "keywords"),
}
"""Classes of the standard library that hold a user's code -> the attributes that hold it."""


def _summary(value: object) -> Hashable:
    """Return what tells a value from another one, apart from the objects in it."""
    kind = type(value)
    if kind in PLAIN:
        return value
    if kind in (list, dict, set, deque, bytearray):
        return len(value)  # type: ignore[arg-type]
    name = vars(value).get("_name_") if hasattr(kind, "_member_map_") else None
    return kind.__name__, name


def _compares_identity(code: CodeType) -> bool:
    """Return whether code calls ``id``, or has an ``is`` other than ``is None`` and the like."""
    if "id" in code.co_names:
        return True
    instructions = dis.get_instructions(code) if _IS in code.co_code[::2] else ()
    return any(
        one.opcode == _IS and "CONST" not in before.opname for before, one in pairwise(instructions)
    )


def add_constants(reachable: Reachable) -> None:
    """Let the objects that named variables lead to keep their identity.

    An equal copy can stand for an object with ``__eq__``, unless some code compares identities.
    """
    for value, variable, path in reachable.objects.values():
        kind = type(value)
        if kind not in (list, dict, set):
            DEFINED[id(value)] = value
        is_object = is_record(value) or (callable(value) and not issubclass(kind, type))
        if variable.is_named and is_object and not issubclass(kind, Process | MethodType):
            if reachable.compares_identity or equals_only_itself(kind):
                add_constant(variable.name + "".join(path), value)


def changed_variables(
    before: Mapping[Variable, list[Hashable]], now: Mapping[Variable, list[Hashable]]
) -> list[Variable]:
    """Return the variables that differ in two :attr:`Reachable.contents`."""
    return [one for one, content in now.items() if one.name and before.get(one, content) != content]

"""A digest of functions, classes and constants as they are in memory.

The digest starts from some objects, and follows all that a call could reach from them: the
globals that a function names, its defaults and closure, the members and type hints of a class, and
the items of a container.  It never follows a module by itself, as a function does not name the
attributes that it reads of one.
"""

import dataclasses
import logging
import re
import sys
import typing
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum
from functools import cached_property
from hashlib import sha256
from types import CodeType, FunctionType, ModuleType

from poqi_common import source
from poqi_common.lazy_imports import imported
from poqi_common.source import UnsupportedError, is_of_python, is_record
from poqi_common.type_hints import read_hints, resolve, signature_of
from poqi_common.watching_members import members_of

type Name = tuple[str, str]
"""The name of a module, and a qualified name in it."""

MISSING_NAME = "no such name"
"""What stands for the value of a name that is not bound."""


def name_of(definition: FunctionType | type) -> Name:
    """Return where a function or class was defined, whatever name a decorator has given it."""
    if isinstance(definition, FunctionType):
        return str(definition.__globals__.get("__name__")), definition.__code__.co_qualname
    return str(definition.__module__), definition.__qualname__


def text_of(value: object) -> str:
    """Return ``repr(value)`` without addresses, which differ in each process."""
    return re.sub(r" at 0x[0-9a-fA-F]+", "", repr(value))


class Fingerprint:
    """A growing description of objects, in which functions count by their bytecode.

    Attributes:
        opened: the functions and classes that are described in full.
        modules: the modules that were met, and those of the functions and classes that were.
    """

    def __init__(self, opens: Callable[[Name], bool], attributes: Iterable[Name] = ()) -> None:
        """Describe the body of each function that ``opens`` accepts, and these ``attributes``."""
        self.opened: set[FunctionType | type] = set()
        self.modules: set[str] = set()
        self._opens = opens
        self._attributes = sorted(attributes)
        self._lines: list[str] = []
        self._waiting: deque[object] = deque()
        self._seen: dict[int, tuple[int, object]] = {}
        """The identity of an object -> its number, and the object, so that it stays alive."""

    @property
    def digest(self) -> str:
        """A hash of the description."""
        return sha256("\n".join(self._lines).encode(errors="backslashreplace")).hexdigest()

    @property
    def objects(self) -> list[object]:
        """The objects that were met, apart from plain values, tuples and sets."""
        return [value for _, value in self._seen.values()]

    def add(self, value: object) -> None:
        """Describe ``value``, and all that can be reached from it."""
        self._mention(value)
        # A queue, as a recursion would go as deep as the longest chain of calls.
        while self._waiting:
            self._mention_all("object", self._parts_of(self._waiting.popleft()))

    def add_module(self, module: ModuleType) -> None:
        """Describe all members of a module."""
        members = dict(vars(module)).items()  # Another thread can add one meanwhile.
        # A package gets an attribute for each of its modules that is imported.
        declared = {name: value for name, value in members if not _is_submodule(value, module)}
        self.add((module.__name__, *_own_members(declared)))

    def _mention(self, value: object) -> None:
        """Write out a plain value; give any other object a number, and describe it later."""
        if value is None or type(value) in (bool, int, str):
            self._lines.append(repr(value))
        elif type(value) is tuple:
            self._mention_all("tuple", value)
        elif (bound := imported(value)) is not value:
            self._mention(bound)
        elif id(value) in self._seen:
            self._mention_later(value)
        elif isinstance(value, set | frozenset):
            self._mention_all(type(value).__name__, sorted(value, key=text_of))
        elif isinstance(value, CodeType):
            self._mention_all("code", _parts_of_code(value))
        elif arguments := typing.get_args(value):
            self._mention_all("hint", (typing.get_origin(value), *arguments))
        else:
            self._mention_later(value)

    def _mention_later(self, value: object) -> None:
        if id(value) not in self._seen:
            self._seen[id(value)] = len(self._seen), value
            self._waiting.append(value)
        # The number also records which names stand for the same object.
        self._lines.append(f"object {self._seen[id(value)][0]}")

    def _mention_all(self, kind: str, parts: Iterable[object]) -> None:
        self._lines.append(kind)
        for part in parts:
            self._mention(part)
        self._lines.append("end")

    def _parts_of(self, value: object) -> Iterator[object]:
        if isinstance(value, FunctionType):
            yield from self._parts_of_function(value)
        elif isinstance(value, type):
            yield from self._parts_of_class(value)
        elif isinstance(value, ModuleType):
            self.modules.add(value.__name__)
            yield value.__name__
            for module, name in self._attributes:
                if module == value.__name__:
                    yield name, vars(value).get(name, MISSING_NAME)
        else:
            yield type(value)
            yield from _parts_of_instance(value)

    def _parts_of_function(self, function: FunctionType) -> Iterator[object]:
        name = name_of(function)
        self.modules.add(name[0])
        yield name
        if is_of_python(function) or not self._opens(name):
            return
        self.opened.add(function)
        body, names = self._body_of(function)
        yield body, function.__defaults__, function.__kwdefaults__
        for cell in function.__closure__ or ():
            try:
                yield cell.cell_contents
            except ValueError:  # The variable is not bound yet.
                yield MISSING_NAME
        builtins = getattr(function, "__builtins__")  # noqa: B009
        for variable in sorted(names):
            if variable in function.__globals__:
                yield variable, function.__globals__[variable]
            elif variable in builtins:
                yield variable, builtins[variable]

    def _body_of(self, function: FunctionType) -> tuple[object, set[str]]:
        """Return what stands for the code of ``function``, and all globals that it may read."""
        codes = function.__code__, *source.nested_code(function.__code__)
        return function.__code__, {name for code in codes for name in code.co_names}

    def _parts_of_class(self, cls: type) -> Iterator[object]:
        name = name_of(cls)
        self.modules.add(name[0])
        self.opened.add(cls)
        if name[0].partition(".")[0] in sys.stdlib_module_names and not is_record(cls):
            # Its name must do.  Versions of Python move a class from `_module` to `module`.
            yield name[0].lstrip("_"), name[1]
            return
        yield name, cls.__bases__, _refusal_of(cls)
        members = members_of(cls)
        if issubclass(cls, Enum):
            yield tuple(cls.__members__.items())
            members = {key: member for key, member in members.items() if key not in cls.__members__}
        if is_record(cls):
            yield from _parts_of_record(cls)
        yield from _own_members(members)


def _is_submodule(value: object, package: ModuleType) -> bool:
    return isinstance(value, ModuleType) and value.__name__.startswith(f"{package.__name__}.")


def _parts_of_code(code: CodeType) -> Iterator[object]:
    """Yield all of the bytecode but its file and lines, which an edit elsewhere changes."""
    arguments = code.co_argcount, code.co_posonlyargcount, code.co_kwonlyargcount
    names = code.co_names, code.co_varnames, code.co_cellvars, code.co_freevars
    yield code.co_code.hex(), code.co_exceptiontable.hex(), code.co_flags
    yield repr((arguments, names))  # One line is quicker than one for each name.
    yield code.co_consts


def _own_members(members: Mapping[str, object]) -> Iterator[tuple[str, object]]:
    """Yield the members of a class or module, without those that Python has put there."""
    for name, member in sorted(members.items()):
        if name in source.ANNOTATION_METHODS:
            continue
        if source.is_reserved(name):
            is_function = isinstance(getattr(member, "__func__", member), FunctionType | property)
            if is_function and not is_of_python(member):
                yield name, member
        elif not (name in ("_asdict", "_make", "_replace") and is_of_python(member)):
            yield name, member


def _refusal_of(cls: type) -> str:
    """Return why the executor refuses the instances of ``cls``; empty if it does not."""
    try:
        if is_record(cls):
            source.fields_of(cls)
        else:
            source.check_plain(cls, "__init__")
    except UnsupportedError as error:
        return str(error)
    return ""


def _parts_of_record(cls: type) -> Iterator[object]:
    """Yield how a record is built and compared, which its generated methods follow, and hints."""
    for parameter in signature_of(cls).parameters.values():
        yield parameter.name, parameter.kind.name, parameter.default
    if dataclasses.is_dataclass(cls):
        for field in dataclasses.fields(cls):
            yield field.name, field.compare, field.hash
            if callable(field.default_factory):
                yield field.default_factory
    yield read_hints(cls)


def _parts_of_instance(value: object) -> Iterator[object]:
    """Yield what a container, record or decorator holds, or else the text of ``value``."""
    if isinstance(value, Enum):
        yield value.name, value.value
    elif isinstance(value, tuple | list):
        yield from tuple(value)  # Copies, as another thread can change a container meanwhile.
    elif isinstance(value, Mapping):
        yield from dict(value).items()
    elif dataclasses.is_dataclass(value):
        yield from (getattr(value, field.name, MISSING_NAME) for field in dataclasses.fields(value))
        for name in tuple(getattr(value, "__dict__", ())):
            if not isinstance(getattr(type(value), name, None), cached_property):
                yield name
    elif isinstance(value, typing.TypeAliasType | typing.TypeVar):
        yield value.__name__, resolve(value)
    elif isinstance(value, property):
        yield value.fget, value.fset
    elif isinstance(value, cached_property):
        yield value.func
    elif (wrapped := getattr(value, "__wrapped__", None)) is not None:
        yield wrapped
    elif not isinstance(value, logging.Logger):  # Its text has its level, on which nothing depends.
        yield text_of(value)

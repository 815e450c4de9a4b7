"""Hash a user's protocol, so that only the same protocol resumes a saved search."""

import os
import re
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial
from hashlib import sha256
from pathlib import Path
from types import CellType, CodeType, FunctionType, MethodType, ModuleType
from typing import NamedTuple

from poqi_common.lazy_imports import imported
from poqi_custom.processes.process import Process
from poqi_custom.processes.text import value_in_full
from poqi_custom.processes.user_code import is_installed, is_of_poqi

_MODULE = re.compile(r"^(<module '[\w.]+').*")
"""The text of a module, with its name in the group and its path after it."""


class ProtocolHash(NamedTuple):
    """The hashes that together identify a protocol.

    Attributes:
        source: hash of the settings, and of the files that define the classes and properties.
        definition: hash of the processes and properties with their parameters.  One file can
            define several protocols, for example with three nodes and with five.
        reached: hash of the code and the values that these use in turn, such as an imported
            function or a constant; empty if there are none.
        files: the files of the modules in which those were found.
        folder: the folder of the file that defines the first process.
    """

    source: str
    definition: str
    reached: str
    files: Collection[str]
    folder: Path


def hash_of_protocol(
    settings: str, processes: Sequence[Process], functions: Collection[object]
) -> ProtocolHash:
    """Hash a user's protocol.

    ``functions`` contains the user's functions and classes in its properties, and the predicate
    ``within`` that bounds the search.  PoQI's own classes count only by their names, so that the
    hash is the same in a later release.
    """
    kinds = [*map(type, processes), *(one for one in functions if isinstance(one, type))]
    kinds = [kind for kind in kinds if not _is_ours(kind)]
    digest = sha256(settings.encode())
    for source in sorted(_sources(kinds, functions)):
        digest.update(source)
    modules = {
        one.__module__
        for one in (*kinds, *functions)
        if hasattr(one, "__module__") and not _is_ours(one)
    }
    walk = _Walk(modules)
    defining = list(walk.parts([*processes, *functions]))
    reached = list(walk.remaining_parts())
    first = _file_of(type(processes[0]).__module__)
    folder = Path(first).resolve().parent if first else Path.cwd()
    return ProtocolHash(
        digest.hexdigest(),
        _digest(_without_paths(defining, folder)),
        _digest(_without_paths(reached, folder)),
        {*filter(None, map(_file_of, walk.other_modules))},
        folder,
    )


def _without_paths(parts: Iterable[str], folder: Path) -> list[str]:
    """Remove the places of modules and of the protocol's folder, so that a project can be moved."""
    in_folder = re.compile(f"(?<=['\"]){re.escape(str(folder))}(?=['\"/])")
    return [in_folder.sub("<protocol>", _MODULE.sub(r"\1", part)) for part in parts]


def _digest(parts: Sequence[str]) -> str:
    if not parts:
        return ""
    # Memory addresses differ from one start of the program to the next.
    return sha256(re.sub(r" at 0x[0-9a-fA-F]+", "", "\n".join(parts)).encode()).hexdigest()


def _file_of(module: str) -> str:
    return getattr(sys.modules.get(module), "__file__", None) or ""


def _is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).startswith("poqi_custom.")


def name_of(kind: type) -> str:
    """Return the name of a class, with its module unless it is one of PoQI, whose modules move."""
    return kind.__qualname__ if _is_ours(kind) else f"{kind.__module__}.{kind.__qualname__}"


def _sources(kinds: Collection[type], functions: Collection[object]) -> set[bytes]:
    """Return the content of the files in which these classes and functions are defined."""
    files = {getattr(sys.modules.get(kind.__module__), "__file__", None) for kind in kinds}
    files |= {getattr(getattr(it, "__code__", None), "co_filename", None) for it in functions}
    return {Path(file).read_bytes() for file in files if file and Path(file).is_file()}


class _Walk:
    """A walk through the values that a protocol depends on.

    Attributes:
        other_modules: the names of the modules that were met, apart from those of the protocol
            itself, of PoQI and of the standard library.
    """

    def __init__(self, modules: Collection[object]) -> None:
        self._modules = modules
        self._seen: dict[int, tuple[int, object]] = {}
        """``id`` of an inspected value -> the number that stands for it if it occurs again.

        The value is kept, so that Python cannot reuse its ``id``.
        """
        self._remaining: list[object] = []
        self._functions: list[FunctionType] = []
        self.other_modules: set[str] = set()

    def parts(self, value: object) -> Iterator[str]:
        """Yield texts that describe ``value`` and what it uses in the protocol's own modules."""
        if isinstance(value, list | tuple | dict | partial | CodeType):
            self._remaining.append(type(value))  # A named tuple can have methods.
            content = _content(value)
        elif getattr(value, "__module__", None) not in self._modules or not hasattr(
            value, "__dict__"
        ):
            self._remaining += value, type(value)
            yield name_of(value) if isinstance(value, type) else value_in_full(value)
            return
        elif id(value) in self._seen:
            yield f"object {self._seen[id(value)][0]}"
            return
        else:
            self._seen[id(value)] = len(self._seen), value
            self._remaining += _wrapped(value)
            self._functions += [value] if isinstance(value, FunctionType) else []
            content = _content(value)
        yield f"{type(value).__name__} of {len(content)}"
        for part in content:
            yield from self.parts(part)

    def remaining_parts(self) -> Iterator[str]:
        """Yield texts for what :meth:`parts` has only named or passed over.

        That is what other modules of the user define, wrapped functions such as properties, and
        the environment variables that a function names.
        """
        for value in self._remaining:  # This list grows while the loop runs.
            self._remaining += _wrapped(value)
            is_inspected = self._is_users(_module_of(value)) and hasattr(value, "__dict__")
            if is_inspected and id(value) not in self._seen and not isinstance(value, ModuleType):
                self._seen[id(value)] = len(self._seen), value
                self._functions += [value] if isinstance(value, FunctionType) else []
                yield from self.parts(_content(value))
        functions, self._functions, self._remaining = self._functions, [], []
        for function in functions:
            names = [*dict.fromkeys(_names(function.__code__))]
            used = [imported(function.__globals__.get(name)) for name in names]
            for module in used:  # This list grows, too: a module can have modules as attributes.
                if isinstance(module, ModuleType) and self._is_users(module.__name__):
                    scope = vars(module)
                    attributes = [imported(scope[name]) for name in names if name in scope]
                    used += [it for it in attributes if all(it is not other for other in used)]
                    yield from self.parts(attributes)
            # A function can import a module that the program has imported before.
            self.other_modules.update(filter(_is_users_module, names))
            if not {"environ", "getenv"}.isdisjoint(names):
                texts = [it for it in function.__code__.co_consts if isinstance(it, str)]
                yield repr([os.environ.get(text) for text in texts if text.isidentifier()])
        if functions:
            yield from self.remaining_parts()

    def _is_users(self, module: str) -> bool:
        """Note that the protocol uses ``module``, and return whether the user has written it."""
        if module in self._modules:
            return True
        if is_of_poqi(module) or module.partition(".")[0] in sys.stdlib_module_names:
            return False
        self.other_modules.add(module)
        return _is_users_module(module)


def _is_users_module(name: str) -> bool:
    if name not in sys.modules or is_of_poqi(name) or name in sys.builtin_module_names:
        return False
    return not (_file_of(name) and is_installed(_file_of(name)))  # A package may have no file.


def _module_of(value: object) -> str:
    if isinstance(value, ModuleType):
        return value.__name__
    return str(getattr(value, "__module__", "builtins"))


def _wrapped(value: object) -> list[object]:
    """Return the functions and objects inside a property, a bound method or a decorator."""
    match value:
        case property():
            return [value.fget, value.fset]
        case cached_property():
            return [value.func]
        case MethodType():
            return [value.__func__, value.__self__]
        case staticmethod() | classmethod():
            return [value.__func__]
    return [vars(value)["__wrapped__"]] if "__wrapped__" in getattr(value, "__dict__", ()) else []


def _content(value: object) -> Sequence[object]:
    """Return the values on which a container, code object, function, class or object depends."""
    match value:
        case list() | tuple():
            return value
        case dict():
            return [*value.items()]
        case partial():
            return value.func, value.args, value.keywords
        case CodeType():
            return value.co_code, value.co_names, value.co_consts
        case FunctionType():
            captured = [
                cell.cell_contents for cell in value.__closure__ or () if cell != CellType()
            ]
            used = [imported(value.__globals__.get(name)) for name in _names(value.__code__)]
            return value.__code__, value.__defaults__, value.__kwdefaults__, captured, used
        case type():
            # Python adds attributes such as ``__slotnames__`` when it first pickles an instance.
            own = [
                (name, one)
                for name, one in vars(value).items()
                if not name.startswith("__") or isinstance(one, FunctionType)
            ]
            return value.__qualname__, value.__bases__, own
    return type(value), vars(value)


def _names(code: CodeType) -> Iterator[str]:
    """Yield the global and attribute names that ``code`` uses, also in its nested functions."""
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names(constant)

"""Tell the user's code from installed code, and find the functions of a protocol in it.

A handler can be called through a table, a decorator or ``getattr``.  So the functions of a protocol
are all methods of its classes, and all that their variables lead to, through any objects.
"""

import dis
import gc
import os
import site
import sys
import sysconfig
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from types import CodeType, FrameType, FunctionType, ModuleType
from typing import NamedTuple, cast

from poqi_common.lazy_imports import imported
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.probed_code import codes_in, is_rewritten_by_pytest
from poqi_custom.processes.process import Process

_SYSTEM_FOLDERS = "/dev", "/proc", "/sys"
_OWN_PACKAGES = "poqi", "poqi_checker", "poqi_common", "poqi_core", "poqi_custom", "poqi_traces"
_MOST_OBJECTS, _DEEPEST = 20_000, 8
"""The limits of a walk: its objects, and those on the way from one function to the next."""
_LOOKUPS_OF_GLOBALS = "globals", "eval", "modules"
"""The names with which code can get at any variable of its module."""
_CACHE = type(lru_cache(print))


def is_of_poqi(module: object) -> bool:
    """Return whether ``module`` is the name of one of the modules that check a protocol."""
    return str(module).partition(".")[0] in _OWN_PACKAGES


@cache
def is_installed(path: str) -> bool:
    """Return whether a file belongs to Python, to an installed package, or to the system."""
    file = Path(os.path.realpath(path))
    return "site-packages" in file.parts or any(map(file.is_relative_to, installed_folders()))


@cache
def installed_folders() -> list[str]:
    """Return the folders of Python, of its packages, and of the system."""
    folders = [sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")]
    folders += [*site.getsitepackages(), site.getusersitepackages(), *_SYSTEM_FOLDERS]
    return [os.path.realpath(folder) for folder in folders]


class UserFunctions(NamedTuple):
    """The functions that the user has written for a protocol, without those of its properties.

    Attributes:
        expected: those that belong to the protocol, whether or not anything calls them.
        others: the rest of their files, which belongs to it only if it is called.
        hidden: those that can answer without running, from a cache or as machine code.
    """

    expected: Sequence[FunctionType]
    others: Sequence[FunctionType]
    hidden: Collection[FunctionType]


def functions_of(
    prototypes: Collection[Process], properties: Iterable[object], *, restarts: bool
) -> UserFunctions:
    """Return the functions of some processes; ``restarts`` says whether any of them can restart."""
    kinds = list(dict.fromkeys(map(type, prototypes)))
    modules = {kind.__module__ for kind in kinds}

    def is_users(function: FunctionType) -> bool:
        module, file = function.__globals__.get("__name__"), function.__code__.co_filename
        is_foreign = is_of_poqi(module) or file.startswith("<frozen") or is_installed(file)
        return module in modules or not is_foreign

    unused = ["__init__", *([] if restarts else ["restart"])]  # The prototypes are made already.
    members = [it for kind in kinds for name, it in _members(kind).items() if name not in unused]
    of_processes = _Walk([*members, *map(vars, prototypes)], is_users)
    of_properties = _Walk(properties, is_users)
    files = {function.__code__.co_filename for function in of_processes.functions}
    scopes = {id(it.__globals__): it.__globals__ for it in of_processes.functions}
    variables = [value for scope in scopes.values() for value in _public_values(scope)]
    of_files = _Walk(
        [*kinds, *of_processes.classes, *variables],
        lambda function: function.__code__.co_filename in files and not _is_test(function),
        takes_all=True,
    )
    # Python calls a special method, such as ``__repr__``, only on some occasions.
    expected = dict.fromkeys(it for it in of_processes.functions if not _is_special(it.__name__))
    rest = (it for it in of_files.functions if it not in of_properties.functions)
    others = [it for it in dict.fromkeys((*of_processes.functions, *rest)) if it not in expected]
    return UserFunctions(list(expected), others, of_processes.hidden | of_files.hidden)


class _Walk:
    """A walk from some objects to the user's functions.

    Attributes:
        functions, classes: those of the user that were met, in that order.
        hidden: as in :class:`UserFunctions`.
    """

    def __init__(
        self,
        roots: Iterable[object],
        is_users: Callable[[FunctionType], bool],
        *,
        takes_all: bool = False,
    ) -> None:
        """Walk; ``takes_all`` takes every method of a class, instead of following names."""
        self._is_users = is_users
        self._takes_all = takes_all
        self.functions: dict[FunctionType, None] = {}
        self.classes: list[type] = []
        self.hidden = set[FunctionType]()
        met: dict[int, object] = {}
        waiting = deque((root, 0) for root in roots)
        while waiting:
            value, depth = waiting.popleft()
            is_code = type(value) is FunctionType or issubclass(type(value), type)
            if id(value) in met or not (is_code or (len(met) < _MOST_OBJECTS and depth < _DEEPEST)):
                continue
            met[id(value)] = value
            parts = [part for part in self._parts(value) if type(part) not in PLAIN]
            waiting += ((part, 0 if is_code else depth + 1) for part in parts)

    def _parts(self, value: object) -> Iterable[object]:
        kind = type(value)
        if kind is FunctionType:
            return self._parts_of_function(cast("FunctionType", value))
        if issubclass(kind, type):
            return self._parts_of_class(cast("type", value))
        if issubclass(kind, ModuleType | FrameType) or is_of_poqi(kind.__module__):
            return ()
        parts = gc.get_referents(value)
        if kind is _CACHE and value.cache_info().currsize:  # type: ignore[attr-defined]
            self.hidden.add(vars(value)["__wrapped__"])
        if str(kind.__module__).startswith("numba.") and hasattr(value, "py_func"):
            self.hidden.add(value.py_func)
        return parts

    def _parts_of_class(self, kind: type) -> Iterable[object]:
        if not _is_users_class(kind) and not issubclass(kind, Process):
            return ()
        self.classes.append(kind)
        if self._takes_all:
            return [*vars(kind).values(), *kind.__bases__]
        # ``self.every(Voter)`` calls no method of that class.
        return () if issubclass(kind, Process) else _members(kind).values()

    def _parts_of_function(self, function: FunctionType) -> Iterable[object]:
        captured = list[object]()
        for cell in function.__closure__ or ():
            with suppress(ValueError):  # The variable is not set yet.
                captured.append(cell.cell_contents)
        # An installed decorator, too, holds a user's function in its closure.
        parts = [*captured, function.__defaults__, function.__kwdefaults__, vars(function)]
        if not self._is_users(function):
            return () if self._takes_all and _is_test(function) else parts
        self.functions[function] = None
        return parts if self._takes_all else [*parts, *_named_by(function, captured)]


def _named_by(function: FunctionType, captured: Sequence[object]) -> list[object]:
    """Return the global variables that a function names, and its members of classes and modules."""
    codes = list(codes_in(function.__code__))
    names = list(dict.fromkeys(name for code in codes for name in code.co_names))
    used = (name for code in codes for name in _globals_in(code))
    values = [imported(function.__globals__.get(name)) for name in used]
    if any(name in names for name in _LOOKUPS_OF_GLOBALS):
        values += _public_values(function.__globals__)
    holders = [*values, *captured, *map(sys.modules.get, names)]  # It can import a module, too.
    for holder in holders:  # This list grows while the loop runs.
        if issubclass(type(holder), type):
            kind = cast("type", holder)
            bases = kind.__mro__ if "super" in names else [kind]
            members = [_members(base) for base in bases if _is_users_class(base)]
            values += [some[name] for some in members for name in names if name in some]
        elif type(holder) is ModuleType and _is_users_module(holder):
            scope = vars(holder)
            named = [imported(scope[name]) for name in names if name in scope]
            values += _public_values(scope) if "getattr" in names else named
            holders += [value for value in named if all(value is not it for it in holders)]
    return values


@lru_cache(1024)
def _globals_in(code: CodeType) -> tuple[str, ...]:
    return tuple(it.argval for it in dis.get_instructions(code) if it.opname == "LOAD_GLOBAL")


def _members(kind: type) -> dict[str, object]:
    """Return the members of a class by name, without those that it has from an installed class."""
    members = dict[str, object]()
    for base in reversed(kind.__mro__):
        if base is kind or _is_users_class(base):
            members.update(vars(base))
        else:
            members = {name: member for name, member in members.items() if name not in vars(base)}
    return members


def _public_values(scope: Mapping[str, object]) -> list[object]:
    return [imported(value) for name, value in list(scope.items()) if not _is_special(name)]


def _is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def _is_test(function: FunctionType) -> bool:
    return function.__name__.startswith("test") and is_rewritten_by_pytest(function)


def _is_users_module(module: ModuleType) -> bool:
    name, file = module.__name__, vars(module).get("__file__")
    if is_of_poqi(name) or name in sys.builtin_module_names:
        return False
    return not (file and is_installed(file))  # A notebook or a package may have no file.


def _is_users_class(kind: type) -> bool:
    module = sys.modules.get(str(kind.__module__))
    # A file that was run, and not imported, leaves no module.  ``__main__`` can be ``poqi`` itself.
    return module is None or kind.__module__ == "__main__" or _is_users_module(module)

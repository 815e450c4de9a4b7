"""The syntax of a running function, and whether a class behaves as the executor assumes.

A file can be edited after its import, and a function can be replaced in memory.  So a source counts
only if it compiles to the very code that runs, or if Python has stored that code for it.
"""

import ast
import dataclasses
import importlib.util
import inspect
import linecache
import sys
import types
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum, EnumType
from functools import lru_cache
from importlib.abc import InspectLoader
from importlib.machinery import ModuleSpec
from pathlib import Path
from typing import Generic, cast

from poqi_common.type_hints import signature_of
from poqi_common.watching_members import members_of

type Definition = ast.FunctionDef | ast.Lambda

ANNOTATION_METHODS = "__annotate__", "__annotate_func__"
"""The functions in which Python keeps type hints."""
_HARMLESS = (*ANNOTATION_METHODS, "__doc__", "__getstate__", "__post_init__", "__setstate__")
"""Special methods that no operation of the subset calls."""
_NO_SOURCE = AttributeError, ImportError, KeyError, OSError, SyntaxError
"""What it raises to ask for a module that has no loader, no file, or a file that is no Python."""


class UnsupportedError(Exception):
    """The code would raise, or does something outside the subset; the text says what it does."""


def definition_of(function: types.FunctionType) -> Definition:
    """Return the syntax tree of the code that ``function`` runs."""
    code = function.__code__
    for text, compiled in _sources_of(function):
        if code in compiled:
            found = _definitions(text).get((code.co_name, code.co_firstlineno), [])
            if len(found) == 1:  # Two lambdas on one line cannot be told apart.
                return found[0]
    place = f"{code.co_filename}, line {code.co_firstlineno}"
    raise UnsupportedError(f"calls {code.co_name}, whose code is not that of its source ({place})")


def is_compiled_from(code: types.CodeType, text: str) -> bool:
    """Return whether ``code`` is that of a function in a module with the source ``text``."""
    return code in _compiled(text, by_statement=False)


def _sources_of(function: types.FunctionType) -> Iterator[tuple[str, list[types.CodeType]]]:
    """Yield each text from which ``function`` may come, with the functions compiled from it."""
    file = function.__code__.co_filename
    module = function.__globals__
    # With the module's globals, its loader is asked too, which can read a zip file.
    text = "".join(linecache.getlines(file, module))
    yield text, _compiled(text, by_statement=False)
    yield text, _compiled(text, by_statement=True)
    linecache.checkcache(file)  # The module may have been edited and reloaded.
    text = "".join(linecache.getlines(file, module))
    yield text, _compiled(text, by_statement=False)
    # Python keeps its bytecode over a patch release, whose compiler may give slightly other code.
    yield module_source(module), stored_code(module)


def module_source(module: Mapping[str, object]) -> str:
    """Return the present source of the module with these globals; empty if it has none."""
    with suppress(*_NO_SOURCE):
        spec = cast("ModuleSpec", module["__spec__"])
        return cast("InspectLoader", spec.loader).get_source(spec.name) or ""
    return ""


def stored_code(module: Mapping[str, object]) -> list[types.CodeType]:
    """Return the code that Python has stored for :func:`module_source`, which saves compiling."""
    with suppress(*_NO_SOURCE):
        spec = cast("ModuleSpec", module["__spec__"])
        loader = cast("InspectLoader", spec.loader)
        if _has_current_bytecode(spec) and (code := loader.get_code(spec.name)):
            return list(nested_code(code))
    return []


def _has_current_bytecode(spec: ModuleSpec) -> bool:
    """Return False if Python may take stored bytecode for a source that has changed since."""
    if spec.origin is None or spec.cached is None or not Path(spec.cached).is_file():
        return True  # The loader compiles the source, or reads both from one archive.
    stored = Path(spec.cached)
    written = Path(spec.origin)
    header = stored.read_bytes()[:16]
    if header[4] & 1:  # The header has a hash of the source, which Python need not check (PEP 552).
        return header[8:] == importlib.util.source_hash(written.read_bytes())
    # Python compares only the size and whole seconds, and so misses a quick edit of one character.
    return written.stat().st_mtime_ns <= stored.stat().st_mtime_ns


@lru_cache(maxsize=128)
def parsed(text: str) -> ast.Module:
    """Return the syntax tree of a text; it is empty if the text is no Python."""
    try:
        return ast.parse(text)
    except SyntaxError:  # The file is being edited, so it is not the source of anything.
        return ast.Module([], [])


@lru_cache(maxsize=128)
def _compiled(text: str, *, by_statement: bool) -> list[types.CodeType]:
    """Return the code of all functions in a text; a notebook compiles it ``by_statement``."""
    modules = [parsed(text)]
    if by_statement:
        modules = [ast.Module([statement], []) for statement in parsed(text).body]
    found: list[types.CodeType] = []
    for module in modules:
        found += nested_code(compile(module, "", "exec", dont_inherit=True))
    return found


@lru_cache(maxsize=128)
def _definitions(text: str) -> dict[tuple[str, int], list[Definition]]:
    """Return the functions in a text by their name and first line, as their code gives these."""
    starts: dict[tuple[str, int], list[Definition]] = {}
    for node in ast.walk(parsed(text)):
        if isinstance(node, ast.FunctionDef):
            line = min([node.lineno, *(part.lineno for part in node.decorator_list)])
            starts.setdefault((node.name, line), []).append(node)
        elif isinstance(node, ast.Lambda):
            starts.setdefault(("<lambda>", node.lineno), []).append(node)
    return starts


def nested_code(code: types.CodeType) -> Iterator[types.CodeType]:
    """Yield the code of all functions, classes and comprehensions inside ``code``."""
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield inner
            yield from nested_code(inner)


def is_of_python(member: object) -> bool:
    """Return whether the standard library or the compiler has defined or generated a function."""
    function = getattr(member, "__func__", member)
    if not isinstance(function, types.FunctionType):
        return False
    home = str(function.__globals__.get("__name__")).partition(".")[0]
    is_for_hints = function.__code__.co_name in ANNOTATION_METHODS
    return is_for_hints or is_generated(function) or home in sys.stdlib_module_names


def is_generated(function: types.FunctionType) -> bool:
    """Return whether ``function`` was generated for a data class or a named tuple."""
    is_of_tuple = str(function.__globals__.get("__name__")).startswith("namedtuple_")
    return is_of_tuple or function.__code__.co_qualname.startswith("__create_fn__.")


def is_reserved(name: str) -> bool:
    """Return whether Python may keep a cache or a path under this name in a class or module."""
    return name[:1] == name[-1:] == "_" and name not in ("__match_args__", "__slots__")


def is_record(cls: type) -> bool:
    """Return whether ``cls`` is a data class or a named tuple."""
    return dataclasses.is_dataclass(cls) or (issubclass(cls, tuple) and hasattr(cls, "_fields"))


def check_plain(cls: type, *allowed: str) -> None:
    """Refuse a class with special methods of its own, apart from the ``allowed`` ones."""
    if type(cls) not in (type, EnumType):
        raise UnsupportedError(f"uses {cls.__name__}, which has a metaclass")
    for base in cls.__mro__:
        if base in (object, tuple, Enum, Generic):
            continue
        for name, member in members_of(base).items():
            is_special = name.startswith("__") or name in ("_replace", "_make")
            is_method = callable(member) or hasattr(member, "__get__")
            is_slot = isinstance(member, types.GetSetDescriptorType)
            is_usual = is_slot or is_of_python(member) or member is vars(object).get(name)
            if is_special and is_method and not is_usual and name not in (*_HARMLESS, *allowed):
                raise UnsupportedError(f"uses {cls.__name__}, which defines {name}")


def fields_of(cls: type) -> tuple[str, ...]:
    """Return the fields of a named tuple, or of a frozen data class that compares by them."""
    check_plain(cls)
    names = tuple(signature_of(cls).parameters)
    if dataclasses.is_dataclass(cls):
        settings = inspect.getattr_static(cls, "__dataclass_params__")
        compared = tuple(field.name for field in dataclasses.fields(cls) if field.compare)
        is_complete = len(compared) == len(dataclasses.fields(cls))
        if not (settings.eq and settings.frozen and is_complete and compared == names):
            raise UnsupportedError(f"uses {cls.__name__}, which is not a plain frozen data class")
    for name in names:
        if isinstance(inspect.getattr_static(cls, name, None), property):
            raise UnsupportedError(f"uses {cls.__name__}, whose field {name} is a property")
    return names

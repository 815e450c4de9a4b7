"""The syntax of a running function, and whether a class behaves as the executor assumes.

A file can be edited after its import, and a function can be replaced in memory.  So a source counts
only if it compiles to the very code that runs.
"""

import ast
import dataclasses
import inspect
import linecache
import sys
import types
from collections.abc import Iterator
from enum import Enum, EnumType
from functools import lru_cache
from typing import Generic, TypeAlias

Definition: TypeAlias = ast.FunctionDef | ast.Lambda

_HARMLESS = (
    "__annotate__",
    "__annotate_func__",
    "__doc__",
    "__getstate__",
    "__post_init__",
    "__setstate__",
)
"""Special methods that no operation of the subset calls."""


class UnsupportedError(Exception):
    """The code would raise, or does something outside the subset; the text says what it does."""


def definition_of(code: types.CodeType) -> Definition:
    """Return the syntax tree of ``code``."""
    for is_fresh, is_cell in (False, False), (False, True), (True, False):
        if is_fresh:
            linecache.checkcache(code.co_filename)
        text = "".join(linecache.getlines(code.co_filename))
        found = [node for known, node in _definitions(text, is_cell) if known == code]
        if len(found) == 1:  # Two lambdas on one line cannot be told apart.
            return found[0]
    place = f"{code.co_filename}, line {code.co_firstlineno}"
    raise UnsupportedError(f"calls {code.co_name}, whose code is not that of its source ({place})")


@lru_cache(maxsize=64)
def _definitions(text: str, is_cell: bool) -> list[tuple[types.CodeType, Definition]]:
    tree = ast.parse(text)
    starts: dict[tuple[str, int], list[Definition]] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            line = min([node.lineno, *(part.lineno for part in node.decorator_list)])
            starts.setdefault((node.name, line), []).append(node)
        elif isinstance(node, ast.Lambda):
            starts.setdefault(("<lambda>", node.lineno), []).append(node)
    # A notebook compiles each statement by itself, which can give other code.
    modules = [ast.Module([statement], []) for statement in tree.body] if is_cell else [tree]
    codes = (compile(module, "", "exec", dont_inherit=True) for module in modules)
    inner = dict.fromkeys(one for code in codes for one in _nested(code))
    return [
        (code, node)
        for code in inner
        for node in starts.get((code.co_name, code.co_firstlineno), ())
    ]


def _nested(code: types.CodeType) -> Iterator[types.CodeType]:
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield inner
            yield from _nested(inner)


def is_of_python(member: object) -> bool:
    """Return whether the standard library has defined or generated a function."""
    function = getattr(member, "__func__", member)
    if not isinstance(function, types.FunctionType):
        return False
    home = str(function.__globals__.get("__name__")).partition(".")[0]
    is_generated = function.__code__.co_qualname.startswith("__create_fn__.")
    return is_generated or home in sys.stdlib_module_names or home.startswith("namedtuple_")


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
        for name, member in vars(base).items():
            is_special = name.startswith("__") or name in ("_replace", "_make")
            is_method = callable(member) or hasattr(member, "__get__")
            is_slot = isinstance(member, types.GetSetDescriptorType)
            is_usual = is_slot or is_of_python(member) or member is vars(object).get(name)
            if is_special and is_method and not is_usual and name not in (*_HARMLESS, *allowed):
                raise UnsupportedError(f"uses {cls.__name__}, which defines {name}")


def fields_of(cls: type) -> tuple[str, ...]:
    """Return the fields of a named tuple, or of a frozen data class that compares by them."""
    check_plain(cls)
    names = tuple(inspect.signature(cls).parameters)
    if dataclasses.is_dataclass(cls):
        settings = inspect.getattr_static(cls, "__dataclass_params__")
        compared = tuple(one.name for one in dataclasses.fields(cls) if one.compare)
        is_complete = len(compared) == len(dataclasses.fields(cls))
        if not (settings.eq and settings.frozen and is_complete and compared == names):
            raise UnsupportedError(f"uses {cls.__name__}, which is not a plain frozen data class")
    for name in names:
        if isinstance(inspect.getattr_static(cls, name, None), property):
            raise UnsupportedError(f"uses {cls.__name__}, whose field {name} is a property")
    return names

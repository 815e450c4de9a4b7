"""The code that has given a global name its value, when its module was imported.

To a function, ``SALT = hash("a")`` is as constant as ``SALT = 1``.  Only the statement shows that
another process gets another value.
"""

import ast
import linecache
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from importlib.util import resolve_name
from typing import NamedTuple

from poqi_common.source import parsed

type Globals = Mapping[str, object]
"""The variables of a module."""

_DEFINITIONS = ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef
_BLOCKS = ast.stmt, ast.ExceptHandler, ast.match_case


class Imported(NamedTuple):
    """A variable of another module, from which a name is taken."""

    module: Globals
    name: str


def origins_of(name: str, module: Globals, file: str) -> Iterator[ast.AST | Imported]:
    """Yield the code and the imports in ``file`` on which the value of a global ``name`` depends.

    A name that is set from outside, as a notebook can, has none.
    """
    tree = parsed("".join(linecache.getlines(file, dict(module))))
    return _origins_in(tree.body, name, module)


def _origins_in(
    statements: Sequence[ast.AST], name: str, module: Globals
) -> Iterator[ast.AST | Imported]:
    for statement in statements:
        parts = list(ast.iter_child_nodes(statement))
        blocks = [part for part in parts if isinstance(part, _BLOCKS)]
        if isinstance(statement, _DEFINITIONS):
            if statement.name == name:
                yield from _run_to_define(statement, module)
        elif isinstance(statement, ast.ImportFrom):
            yield from _imports_in(statement, name, module)
        elif blocks or isinstance(statement, ast.Match):
            # The head of an ``if`` or a loop decides whether, and how often, its body runs.
            head = [part for part in parts if not isinstance(part, _BLOCKS)]
            inner = list(_origins_in(blocks, name, module))
            if inner or any(_may_set(part, name, module) for part in head):
                yield from (*head, *inner)
        elif _may_set(statement, name, module):
            yield statement


def _run_to_define(statement: ast.stmt, module: Globals) -> Iterator[ast.AST]:
    """Yield what a ``def`` or ``class`` evaluates: defaults, a decorator's arguments, fields."""
    if not isinstance(statement, _DEFINITIONS):
        yield statement
        return
    for decorator in statement.decorator_list:
        if isinstance(decorator, ast.Call):
            # A function among the arguments is a hook, such as for pickles, and no value.
            for argument in (*decorator.args, *decorator.keywords):
                if not (isinstance(argument, ast.Name) and callable(module.get(argument.id))):
                    yield argument
    if isinstance(statement, ast.ClassDef):
        for member in statement.body:
            yield from _run_to_define(member, module)
    else:
        yield from filter(None, (*statement.args.defaults, *statement.args.kw_defaults))


def _imports_in(statement: ast.ImportFrom, name: str, module: Globals) -> Iterator[Imported]:
    dotted = "." * statement.level + (statement.module or "")
    for alias in statement.names:
        if (alias.asname or alias.name) in (name, "*"):
            with suppress(ImportError, KeyError):  # Such an import has not run.
                source = sys.modules[resolve_name(dotted, str(module.get("__package__") or ""))]
                yield Imported(vars(source), name if alias.name == "*" else alias.name)


def _may_set(code: ast.AST, name: str, module: Globals) -> bool:
    """Return whether ``code`` assigns the name or one of its attributes, or may change a table."""
    is_table = isinstance(module.get(name), dict | list | set)
    for node in ast.walk(code):
        variable = node.value if isinstance(node, ast.Attribute) else node
        if isinstance(variable, ast.Name) and variable.id == name:
            if is_table or not isinstance(getattr(node, "ctx", None), ast.Load):
                return True
    return False

"""Compile a user's source file anew, with a *probe* before each block of statements.

A probe is an assignment that marks its block as reached.  So every call counts, whichever method of
a check makes it.  A trace function would be several times slower, and would displace a debugger.

The new code is used only if the source compiles to the function's present code, so that an edit of
the file is never run.
"""

import ast
import linecache
import sys
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from types import CodeType, FunctionType
from typing import TypeGuard

_PLACEHOLDER = "\0probe "
"""The beginning of the constants that stand for probes until the code is compiled."""
_FUNCTIONS = ast.FunctionDef, ast.AsyncFunctionDef

ORIGINALS: dict[int, CodeType] = {}
"""The ``id`` of each code with probes that is in use -> the code without them."""


def without_probes(code: CodeType) -> CodeType:
    """Return the code that a function has outside of a check."""
    return ORIGINALS.get(id(code), code)


def codes_in(code: CodeType) -> Iterator[CodeType]:
    """Yield some code, and that of all functions and classes in it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from codes_in(constant)


def _needs_no_run(statement: ast.stmt) -> bool:
    """Return whether a statement does nothing, or is there for what should not happen."""
    match statement:
        case ast.Expr(ast.Constant()) | ast.Assert(ast.Constant()):
            return True
    return isinstance(statement, ast.Pass | ast.Raise | ast.Global | ast.Nonlocal)


def _blocks_in(node: ast.AST) -> Iterator[list[ast.stmt]]:
    """Yield the lists of statements in a compound statement, unless that is a definition."""
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        yield from (getattr(node, name, []) for name in ("body", "orelse", "finalbody"))
        for clause in (*getattr(node, "handlers", ()), *getattr(node, "cases", ())):
            yield clause.body


def _add_probes(block: list[ast.stmt], lines: Sequence[str], *, is_whole: bool = False) -> None:
    """Put a probe before the first statement of a block, and after each compound one.

    ``is_whole`` says that the block is all that can run of its lines, even on the line of ``def``.
    """
    probed, is_due, last = list[ast.stmt](), True, block[-1].end_lineno
    for index, statement in enumerate(block):
        # The line of ``if late: return`` is executed even if its block is not.
        has_own_line = not lines[statement.lineno - 1][: statement.col_offset].strip()
        has_own_line = has_own_line or (is_whole and not index)
        if is_due and has_own_line and not all(map(_needs_no_run, block[index:])):
            place = ast.Constant(f"{_PLACEHOLDER}{statement.lineno} {last}")
            probe = ast.Assign(
                [ast.Attribute(place, "is_reached", ast.Store())], ast.Constant(True)
            )
            for node in ast.walk(probe):
                ast.copy_location(node, statement)
                vars(node).update(end_lineno=statement.lineno, end_col_offset=statement.col_offset)
            probed.append(probe)
        probed.append(statement)
        inner = list(filter(None, _blocks_in(statement)))
        for one in inner:
            _add_probes(one, lines)
        is_due = bool(inner)
    block[:] = probed


def _add_all_probes(tree: ast.Module, lines: Sequence[str]) -> None:
    functions = [node for node in ast.walk(tree) if isinstance(node, _FUNCTIONS)]
    nested = {node for outer in functions for part in outer.body for node in ast.walk(part)}
    for function in functions:
        body, docstring = function.body, function.body[0]
        has_docstring = ast.get_docstring(function, clean=False) is not None
        _add_probes(body, lines, is_whole=function not in nested)
        if has_docstring:  # It has to stay the first statement.
            body.remove(docstring)
            body.insert(0, docstring)


def place_of(code: CodeType) -> tuple[str, int]:
    """Return what tells the code of a function from the others in its file."""
    return code.co_qualname, code.co_firstlineno


def is_placeholder(constant: object) -> TypeGuard[str]:
    """Return whether a constant of some code stands for a probe."""
    return isinstance(constant, str) and constant.startswith(_PLACEHOLDER)


def lines_of(placeholder: str) -> tuple[int, int]:
    """Return the first and the last line of the block that a probe marks."""
    first, last = map(int, placeholder.removeprefix(_PLACEHOLDER).split())
    return first, last


def has_placeholders(code: CodeType) -> bool:
    """Return whether some code, or that of a function in it, has a place for a probe."""
    return any(is_placeholder(it) for inner in codes_in(code) for it in inner.co_consts)


def is_rewritten_by_pytest(function: FunctionType) -> bool:
    """Return whether pytest has changed each ``assert`` in the module of a function."""
    return "@pytest_ar" in function.__globals__


@lru_cache(64)
def _compiled(file: str, text: str, as_by_pytest: bool) -> Mapping[CodeType, CodeType]:
    """Map the code of each function in a source file to its code with placeholders for probes."""

    def codes(*, with_probes: bool) -> Iterator[CodeType]:
        tree = ast.parse(text)
        if with_probes:
            _add_all_probes(tree, text.split("\n"))
        if as_by_pytest:
            sys.modules["_pytest.assertion.rewrite"].rewrite_asserts(tree, text.encode(), file)
        return codes_in(compile(tree, file, "exec", dont_inherit=True))

    # The file may be broken by now, and pytest does not promise to keep that function.
    with warnings.catch_warnings(action="ignore"), suppress(Exception):
        probed = {place_of(it): it for it in codes(with_probes=True) if has_placeholders(it)}
        return {code: probed.get(place_of(code), code) for code in codes(with_probes=False)}
    return {}


def with_placeholders(function: FunctionType) -> CodeType | None:
    """Return the code of a function with placeholders; None if its source gives other code."""
    code, file = function.__code__, function.__code__.co_filename
    text = "".join(linecache.getlines(file, function.__globals__))
    probed = _compiled(file, text, False).get(code)
    if probed is None and is_rewritten_by_pytest(function):
        return _compiled(file, text, True).get(code)
    return probed

"""Read from a method's source what it does with an attribute that may be a log (:mod:`.logs`).

There are two harmless uses.  An *update* is a whole statement, such as ``self.votes.add(vote)``.  A
*query* is an expression without side effects, such as ``len(self.votes) >= 3``, which the checker
can evaluate by itself for other contents of the log.
"""

import ast
import builtins
import dis
import linecache
from collections import Counter
from copy import deepcopy
from functools import lru_cache
from itertools import islice
from types import CodeType, FrameType, FunctionType
from typing import NamedTuple

from poqi_custom.processes.probed_code import codes_in, without_probes

LOG, ATTRIBUTE = "_the_log", "_attribute_"
"""In the code of a :class:`LogQuery`: the name of the log, and the prefix for other attributes."""

_BLIND_FUNCTIONS = len, set, frozenset
_COPYING_FUNCTIONS = list, tuple
_FUNCTIONS = (
    *(*_BLIND_FUNCTIONS, *_COPYING_FUNCTIONS),
    *(sum, any, all, sorted, min, max, bool, abs, range, isinstance, Counter),
)
_VIEWS = "keys", "values", "items"
_METHODS = (*_VIEWS, "get", "count", "issubset", "issuperset", "isdisjoint", "startswith")
_COMPREHENSIONS = ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp
_AROUND_A_LOG = *_COMPREHENSIONS, ast.Call, ast.Subscript, ast.Compare, ast.BinOp
_IMPURE = ast.NamedExpr, ast.Lambda, ast.Await, ast.Yield, ast.YieldFrom


class Update(NamedTuple):
    """A statement that puts something into a log, and makes no other use of it.

    Attributes:
        is_nested: whether it adds to a set under a key.
    """

    is_nested: bool


class LogQuery(NamedTuple):
    """An expression that only reads a log.

    Attributes:
        names: the variables that it reads, and other attributes with the prefix :data:`ATTRIBUTE`.
        key: if it looks at one key or element alone, the code for that.
        is_subscript: whether it looks at this key with brackets.
        selection: if it iterates over the log, code for a list with an item for each one it uses.
        is_blind: whether the order of a dictionary cannot matter, as when votes are counted.
        is_list: whether it is a list comprehension over the log itself.
    """

    code: CodeType
    names: tuple[str, ...]
    key: CodeType | None
    is_subscript: bool
    selection: CodeType | None
    is_blind: bool
    is_list: bool


class _Source:
    """The syntax tree of a file."""

    def __init__(self, text: str) -> None:
        tree = ast.parse(text)
        self.codes = set(codes_in(compile(text, "", "exec", dont_inherit=True)))
        nodes = list(ast.walk(tree))
        self.parents = {child: node for node in nodes for child in ast.iter_child_nodes(node)}
        self.attributes = {
            (node.end_lineno, node.end_col_offset, node.attr): node
            for node in nodes
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load)
        }


@lru_cache(16)
def _source_of(text: str) -> _Source | None:
    try:
        return _Source(text)
    except SyntaxError, ValueError:
        return None


def is_assigned_later(kind: type, name: str) -> bool:
    """Return whether some method other than ``start`` assigns to an attribute, as far as seen."""
    methods = (
        member.__code__
        for base in kind.__mro__
        for key, member in vars(base).items()
        if isinstance(member, FunctionType) and key not in ("start", "__init__")
    )
    instructions = (it for code in methods for it in dis.get_instructions(code))
    return any((it.opname, it.argval) == ("STORE_ATTR", name) for it in instructions)


def use_at(frame: FrameType, name: str) -> Update | LogQuery | None:
    """Return the use of the attribute ``name`` that ``frame`` is loading; None for any other."""
    code = frame.f_code
    source = _source_of("".join(linecache.getlines(code.co_filename, frame.f_globals)))
    # The file may have been edited since it was imported.
    if source is None or without_probes(code) not in source.codes:
        return None
    _, line, _, column = next(islice(code.co_positions(), frame.f_lasti // 2, None))
    log = source.attributes.get((line, column, name))
    if log is None or not isinstance(log.value, ast.Name):
        return None
    around: list[ast.AST] = [log]
    while not isinstance(around[-1], ast.stmt):
        around.append(source.parents[around[-1]])
    return _update(around[-1], log, frame) or _query(_pure_part(around, frame), log, log.value.id)


def _update(statement: ast.AST, log: ast.Attribute, frame: FrameType) -> Update | None:
    match statement:
        case ast.Assign(targets=[ast.Subscript(value=target)]) if target is log:
            return Update(is_nested=False)
        case ast.Expr(ast.Call(ast.Attribute(target, "add" | "setdefault"))) if target is log:
            return Update(is_nested=False)
        case ast.Expr(ast.Call(ast.Attribute(inner, "add"), [element])):
            # The element is computed when the key is there already, but not yet an entry.
            parts = ast.walk(element)
            if any(isinstance(it, ast.Attribute) and it.attr == log.attr for it in parts):
                return None
            if _container_of(inner) is log and _is_pure(element, frame):
                return Update(is_nested=True)
    return None


def _container_of(inner: ast.expr) -> ast.expr | None:
    match inner:
        case ast.Subscript(container) | ast.Call(ast.Attribute(container, "setdefault")):
            return container
    return None


def _pure_part(around: list[ast.AST], frame: FrameType) -> list[ast.expr]:
    """Return those expressions ``around`` a log that have no side effects, the innermost first."""
    found: list[ast.expr] = []
    for inner, node in zip([None, *around], around, strict=False):
        if isinstance(node, ast.comprehension) and node.iter is inner:
            continue
        if not isinstance(node, (ast.Attribute, *_AROUND_A_LOG)) or not _is_pure(node, frame):
            break
        # Any other part of a comprehension is evaluated many times, with its variables.
        is_first = isinstance(node, _COMPREHENSIONS) and node.generators[0] is inner
        if isinstance(node, _COMPREHENSIONS) and not is_first:
            break
        found.append(node)
    return found


def _function(call: ast.Call) -> str:
    """Return the name of a called function or method."""
    match call.func:
        case ast.Name(name) | ast.Attribute(_, name):
            return name
    return ""


def _is_pure(expression: ast.AST, frame: FrameType) -> bool:
    code = frame.f_code
    nodes = list(ast.walk(expression))
    variables = {*code.co_varnames, *code.co_cellvars, *code.co_freevars}
    variables |= {it.id for it in nodes if isinstance(it, ast.Name) and type(it.ctx) is ast.Store}
    for node in nodes:
        is_target = (
            isinstance(node, ast.Attribute | ast.Subscript) and type(node.ctx) is not ast.Load
        )
        if is_target or isinstance(node, _IMPURE):
            return False
        if isinstance(node, ast.Call):
            name = _function(node)
            if any(keyword.arg != "default" for keyword in node.keywords):
                return False
            if isinstance(node.func, ast.Attribute):
                if name not in _METHODS:
                    return False
                continue
            function = frame.f_globals.get(name, getattr(builtins, name, None))
            if name in variables or not any(_is_named(function, it, name) for it in _FUNCTIONS):
                return False
    return True


def _is_named(function: object, known: object, name: str) -> bool:
    return function is known and getattr(known, "__name__", None) == name


class _Renaming(ast.NodeTransformer):
    """Turns the attributes of the process into variables."""

    def __init__(self, owner: str, log: str) -> None:
        self._owner, self._log = owner, log

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        if not (isinstance(node.value, ast.Name) and node.value.id == self._owner):
            return self.generic_visit(node)
        return ast.Name(LOG if node.attr == self._log else ATTRIBUTE + node.attr, ast.Load())


def _query(path: list[ast.expr], log: ast.Attribute, owner: str) -> LogQuery | None:
    """Return the last expression of ``path`` as a query; None if it has the log twice."""

    def renamed(node: ast.expr) -> ast.Expression:
        tree = ast.Expression(_Renaming(owner, log.attr).visit(deepcopy(node)))
        return ast.fix_missing_locations(tree)

    def compiled(node: ast.expr) -> CodeType:
        return compile(renamed(node), "<query>", "eval", dont_inherit=True)

    variables = [node.id for node in ast.walk(renamed(path[-1])) if isinstance(node, ast.Name)]
    if variables.count(LOG) != 1 or owner in variables:
        return None
    code = compiled(path[-1])
    loads = (it for part in codes_in(code) for it in dis.get_instructions(part))
    names = {it.argval for it in loads if it.opname in ("LOAD_NAME", "LOAD_GLOBAL")} - {LOG}
    key, selection = _key(path), _selection(path)
    return LogQuery(
        code,
        tuple(sorted(names)),
        None if key is None else compiled(key),
        key is not None and isinstance(path[1], ast.Subscript),
        None if selection is None else compiled(selection),
        key is not None or _is_blind(path),
        isinstance(path[-1], ast.ListComp) and path[1] is path[-1],
    )


def _key(path: list[ast.expr]) -> ast.expr | None:
    match path:
        case [log, ast.Subscript(container, key), *_] if container is log:
            return key
        case [_, ast.Attribute(_, "get") as get, ast.Call(method, [key, *_]), *_] if method is get:
            return None if isinstance(key, ast.Starred) else key
        case [log, ast.Compare(key, [ast.In() | ast.NotIn()], [container]), *_] if container is log:
            return key
    return None


def _after_view(path: list[ast.expr]) -> list[ast.expr]:
    """Return ``path`` from the view of the log on, such as ``.values()``; all if there is none."""
    match path:
        case [_, ast.Attribute(_, view) as get, ast.Call(it), *_] if view in _VIEWS and it is get:
            return path[2:]
    return path


def _selection(path: list[ast.expr]) -> ast.expr | None:
    match _after_view(path):
        case [_, comprehension, *_] if isinstance(comprehension, _COMPREHENSIONS):
            return ast.ListComp(ast.Constant(None), comprehension.generators)
    return None


def _is_blind(path: list[ast.expr]) -> bool:
    """Return whether the items of a log are only counted or put into a set."""
    for node in _after_view(path)[1:]:
        name = _function(node) if isinstance(node, ast.Call) and len(node.args) == 1 else ""
        if isinstance(node, ast.SetComp) or name in [it.__name__ for it in _BLIND_FUNCTIONS]:
            return True
        if isinstance(node, ast.Attribute):
            return node.attr == "count"
        is_copy = name in [it.__name__ for it in _COPYING_FUNCTIONS]
        if not (is_copy or isinstance(node, ast.ListComp | ast.GeneratorExp)):
            return False
    return False

"""The lines of the core that no larger question would put to work.

These are the lines that only raise an exception, and those that the readings switch off: in a
branch whose condition the readings decide, after a ``return`` that they force, or in a function
that only such lines name.  A condition that this module cannot evaluate switches nothing off.
"""

import ast
import operator
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from types import FunctionType
from typing import cast

from poqi_common import source
from poqi_common.core_edits import is_run_by
from poqi_common.edited_lines import SourceLine, list_functions, list_modules, name_file
from poqi_core.config import Config

_UNKNOWN = object()

_COMPARISONS: dict[type[ast.cmpop], object] = {
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.Is: operator.is_,
    ast.IsNot: operator.is_not,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.In: lambda item, items: item in items,
    ast.NotIn: lambda item, items: item not in items,
}

_EXITS = ast.Return, ast.Break, ast.Continue


def find_idle_lines(config: Config) -> set[SourceLine]:
    """Return the lines of the core's functions that only raise, or that ``config`` switches off."""
    functions: list[_Function] = []
    named: set[str] = set()  # Outside of functions, as in a table of handlers.
    for file, module in list_modules():
        is_run = is_run_by(file, config.readings.agree_on)
        for statement in source.parsed(source.module_source(vars(module))).body:
            if isinstance(statement, ast.Assign | ast.AnnAssign):
                named.update(_list_names(ast.walk(statement)))
        for _, function in list_functions(module):
            with suppress(source.UnsupportedError):
                if not source.is_of_python(function):
                    functions.append(_Function(function, config, is_run))
    mentioned = {name for one in functions for name in _list_names(ast.walk(one.definition))}
    named |= set(filter(source.is_reserved, mentioned))  # Python calls these without a name.
    working = [one for one in functions if one.name in named or one.name not in mentioned]
    for caller in working:  # The list grows.
        called = {*_list_names(caller.working)} - named
        working += [one for one in functions if one.name in called and one not in working]
        named |= called
    every = {line for one in functions for line in one.list_lines(ast.walk(one.definition))}
    return every - {line for one in working for line in one.list_lines(one.working)}


def _list_names(parts: Iterable[ast.AST]) -> Iterator[str]:
    for part in parts:
        if isinstance(part, ast.Name | ast.Attribute):
            yield part.id if isinstance(part, ast.Name) else part.attr


class _Function:
    """A function of the core, and the parts of its syntax that can run and need not raise."""

    def __init__(self, function: FunctionType, config: Config, is_run: bool) -> None:
        self.definition, self.name = source.definition_of(function), function.__code__.co_name
        self._file, self._config = name_file(function.__code__.co_filename), config
        self.working: list[ast.AST] = []
        if is_run:
            self._visit(self.definition)

    def list_lines(self, parts: Iterable[ast.AST]) -> Iterator[SourceLine]:
        """Yield the lines in which these ``parts`` begin, or name an attribute."""
        for part in parts:
            if isinstance(part, ast.IfExp):  # It begins with an arm, which may be off.
                continue
            if isinstance(part, ast.stmt | ast.expr | ast.pattern | ast.excepthandler):
                yield SourceLine(self._file, part.lineno)
            if isinstance(part, ast.Attribute) and part.end_lineno:
                yield SourceLine(self._file, part.end_lineno)

    def _visit(self, part: ast.AST) -> bool:
        """Note what works in ``part``; return False if the next statement is never reached."""
        self.working.append(part)
        match part:
            case ast.If(test, body, other):
                self._visit(test)
                blocks = self._choose(test, body, other)
                return any([self._visit_block(block) for block in blocks])  # noqa: C419
            case ast.IfExp(test, first, second):
                inner = [test, *self._choose(test, first, second)]
            case ast.BoolOp():
                inner = self._list_evaluated(part)
            case ast.Match(subject, cases):
                self._visit(subject)
                return self._visit_cases(self._evaluate(subject), cases)
            case ast.Assert(test):
                inner = [test]
            case _:
                self._visit_children(part)
                return not isinstance(part, _EXITS)
        for one in inner:
            self._visit(one)
        return True

    def _visit_children(self, part: ast.AST) -> None:
        for _, value in ast.iter_fields(part):
            children = value if isinstance(value, list) else [value]
            if children and isinstance(children[0], ast.stmt):
                self._visit_block(children, is_body=part is self.definition)
                continue
            for child in children:
                if isinstance(child, ast.AST) and not _is_raising_handler(child):
                    self._visit(child)

    def _visit_block(self, block: Sequence[ast.stmt], *, is_body: bool = False) -> bool:
        # A function may end with a raise after all its cases have returned.
        if not is_body and _only_raises(block):
            return False
        return all(not _raises(one) and self._visit(one) for one in block)

    def _visit_cases(self, subject: object, cases: Sequence[ast.match_case]) -> bool:
        goes_on = False
        for case in cases:
            matches = _match(subject, case.pattern)
            is_allowed = True if case.guard is None else self._decide(case.guard)
            if not _only_raises(case.body):
                for head in filter(None, [case.pattern, case.guard]):
                    self._visit(head)
                if False not in (matches, is_allowed):
                    goes_on |= self._visit_block(case.body)
            if matches and is_allowed:
                return goes_on
        return True

    def _choose[Arm](self, test: ast.expr, first: Arm, second: Arm) -> list[Arm]:
        is_true = self._decide(test)
        return [first, second] if is_true is None else [first if is_true else second]

    def _list_evaluated(self, chain: ast.BoolOp) -> list[ast.expr]:
        for count, operand in enumerate(chain.values, 1):
            if self._decide(operand) is isinstance(chain.op, ast.Or):
                return chain.values[:count]
        return chain.values

    def _decide(self, test: ast.expr) -> bool | None:
        """Return the truth of ``test``; None unless the readings decide it."""
        match test:
            case ast.UnaryOp(ast.Not(), operand):
                return None if (inner := self._decide(operand)) is None else not inner
            case ast.BoolOp(how, operands):
                decisive, found = isinstance(how, ast.Or), {*map(self._decide, operands)}
                return decisive if decisive in found else None if None in found else not decisive
            case ast.Name(name) if name in self._assigned:
                return self._decide(self._assigned[name])
            case ast.Compare(left, [how], [right]):
                sides = self._evaluate(left), self._evaluate(right)
                are_constants = all(_read_constant(one) is not _UNKNOWN for one in (left, right))
                with suppress(TypeError):
                    if not are_constants and all(side is not _UNKNOWN for side in sides):
                        compare = cast("Callable[[object, object], bool]", _COMPARISONS[type(how)])
                        return compare(*sides)
            case ast.Attribute() if (value := self._evaluate(test)) is not _UNKNOWN:
                return bool(value)
        return None

    def _evaluate(self, part: ast.expr) -> object:
        """Return the value of a constant, a reading, or what ``Config`` derives from one."""
        match part:
            case ast.Name(name) if name in self._assigned:
                return self._evaluate(self._assigned[name])
            case ast.Attribute(ast.Name("readings") | ast.Attribute(_, "readings"), name):
                return getattr(self._config.readings, name, _UNKNOWN)
            case ast.Attribute(ast.Name("config") | ast.Attribute(_, "config"), name):
                return getattr(self._config, name) if _follows_readings(name) else _UNKNOWN
        return _read_constant(part)

    @cached_property
    def _assigned(self) -> dict[str, ast.expr]:
        """Each variable that one plain assignment gives its only value -> that value."""
        parts = [*ast.walk(self.definition)]
        bound = [
            getattr(one, "id", None) or getattr(one, "arg", None) or getattr(one, "name", None)
            for one in parts
            if not isinstance(getattr(one, "ctx", None), ast.Load)
        ]
        return {
            one.targets[0].id: one.value
            for one in parts
            if isinstance(one, ast.Assign) and isinstance(one.targets[0], ast.Name)
            if bound.count(one.targets[0].id) == 1 and _read_constant(one.value) is _UNKNOWN
            if one.targets[0].id not in _list_names(ast.walk(one.value))
        }


def _follows_readings(name: str) -> bool:
    """Return whether ``Config`` computes this attribute from readings, and from no samples."""
    names = [name]
    for one in names:  # The list grows.
        member = getattr(Config, one, None)
        if function := getattr(member, "func", None) or getattr(member, "fget", None):
            names += [used for used in function.__code__.co_names if used not in names]
    return "readings" in names[1:] and not {"samples", "is_last"}.intersection(names)


def _read_constant(part: ast.expr) -> object:
    try:
        return ast.literal_eval(part)
    except ValueError, TypeError:
        return _UNKNOWN


def _match(subject: object, pattern: ast.pattern) -> bool | None:
    """Return whether ``subject`` fits ``pattern``; None if that is not known."""
    match pattern:
        case ast.MatchAs(None):
            return True
        case ast.MatchValue(ast.Constant(value)) if subject is not _UNKNOWN:
            return subject == value
        case ast.MatchOr(patterns):
            found = {_match(subject, one) for one in patterns}
            return True if True in found else None if None in found else False
    return None


def _raises(statement: ast.stmt) -> bool:
    match statement:
        case ast.Raise() | ast.Assert(ast.Constant(False)):
            return True
        case ast.Expr(ast.Call(function)):
            return "assert_never" in _list_names([function])
    return False


def _only_raises(block: Sequence[ast.stmt]) -> bool:
    """Return whether ``block`` ends with an exception, and has no other way out."""
    parts = (part for statement in block for part in ast.walk(statement))
    return bool(block) and _raises(block[-1]) and not any(isinstance(one, _EXITS) for one in parts)


def _is_raising_handler(part: ast.AST) -> bool:
    return isinstance(part, ast.ExceptHandler) and _only_raises(part.body)

"""Read in the source of the rules whether rewards can steer a node within a view.

An automaton stands for a view with any rewards, but is checked with only a few tables of them.  No
number of further tables would find a rule that acts at one certain reward.  So this module follows
the rewards through the source.  They may go into other rewards, into the quote of a message, into a
printed text, and into the rule for conflict samples, which the search runs on the real rewards.

A statement is *influenced* if it uses a value that comes from a reward, or if such a value decides
whether it runs.  It *acts* if it changes more than rewards and local variables.  A statement that
is both may steer the node.  Functions are known by their names only, which can add false alarms.
"""

import ast
import inspect
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import fields
from functools import cached_property, lru_cache
from itertools import starmap, zip_longest
from pathlib import Path
from types import FunctionType, ModuleType

from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.poqi_protocol.results.code_digest import is_of_core, is_of_user
from poqi_checker.printed_text import list_printed
from poqi_common import source
from poqi_common.type_hints import signature_of
from poqi_common.watching_members import members_of
from poqi_core.config import Config
from poqi_core.messages.message_types import LABEL_MESSAGES
from poqi_core.node.node_in_step import Node
from poqi_core.protocols import published
from poqi_core.step import step

_HANDLERS = "on_sample", "on_message", "on_timer", "timers"
_OF_THE_BUFFER = "keep_message", "_retry_kept"
"""These look at rewards, but only for the buffer of early messages, which no search has."""
_CONFLICT_RULES = "resolve_conflict", "decide_conflict"
_MAKES_STATE = "_replace", "NodeState"
_STATEMENTS = ast.stmt, ast.match_case, ast.excepthandler
_JUMPS = ast.Return, ast.Break, ast.Continue, ast.match_case
"""If one of these is influenced, so are the statements after it."""


@until_edited
@lru_cache
def find_steering_reward() -> str | None:
    """Name a line in which rewards may steer a node within a view; None if there is none."""
    rules = [*starmap(_Rule, _list_functions())]
    flow = _Flow(rules)
    return next((line for rule in rules for line in flow.list_steering(rule)), None)


def _list_functions() -> Iterable[tuple[str, FunctionType]]:
    """Return the functions that a step can call, each with the name by which it is called."""
    found: dict[tuple[str, FunctionType], None] = {}
    seen = set[tuple[str, int]]()
    waiting: list[tuple[str, object]] = [("step", step), ("Node", Node), ("Config", Config)]
    waiting += ((name, getattr(published, name)) for name in _HANDLERS)
    for name, value in waiting:
        if (name, id(value)) in seen or name in _OF_THE_BUFFER:
            continue
        seen.add((name, id(value)))
        parts = [getattr(value, one, None) for one in ("__wrapped__", "__func__", "func", "fget")]
        waiting += ((name, part) for part in parts if callable(part))
        if isinstance(value, type) and _is_followed(value.__module__):
            waiting += (*members_of(value).items(), *((name, one) for one in value.__bases__))
        elif isinstance(value, FunctionType) and _is_followed(value.__module__):
            if not source.is_of_python(value):
                found[name, value] = None
                waiting += _list_referents(value)
    return found


def _is_followed(module: str | None) -> bool:
    return module is not None and (is_of_core(module) or is_of_user(module))


def _list_names(function: FunctionType) -> list[str]:
    codes = function.__code__, *source.nested_code(function.__code__)
    return [name for code in codes for name in code.co_names]


def _list_referents(function: FunctionType) -> Iterator[tuple[str, object]]:
    names, known = _list_names(function), function.__globals__
    modules = [vars(one) for one in map(known.get, names) if isinstance(one, ModuleType)]
    for space in known, *modules:
        yield from ((name, space[name]) for name in names if name in space)
    yield from inspect.getclosurevars(function).nonlocals.items()


class _Rule:
    """A function of the rules.

    Attributes:
        variables: those of its local names that may depend on a reward.
    """

    def __init__(self, name: str, function: FunctionType) -> None:
        self.name, self.function = name, function
        self.variables: set[str] = set()
        self.body = _parse(function)
        code = function.__code__
        self._locals = {*code.co_varnames, *code.co_cellvars}
        self._parameters = {*signature_of(function, follow_wrapped=False).parameters}

    @cached_property
    def printed(self) -> set[ast.AST]:
        names = self.function.__globals__ | dict.fromkeys(self._locals)
        parts = (part for statement in self.body for part in ast.walk(statement))
        return {one for part in parts for one in list_printed(part, names)}

    def name_own(self, target: ast.expr) -> str | None:
        """Return the name of ``target`` if a change of it stays within the function."""
        is_own = isinstance(target, ast.Name) and target.id in self._locals - self._parameters
        return ast.unparse(target) if is_own else None


def _parse(function: FunctionType) -> list[ast.stmt]:
    """Return the body; without a source, one that does the worst with every name that it has."""
    line = function.__code__.co_firstlineno
    try:
        definition = source.definition_of(function)
    except source.UnsupportedError:
        text = f"_.changed = {', '.join(('None', *_list_names(function)))}"
        return ast.increment_lineno(ast.parse(text), line - 1).body
    if isinstance(definition, ast.Lambda):
        return [ast.Return(definition.body, lineno=line)]
    return definition.body


def _split(statement: ast.AST) -> tuple[list[ast.AST], list[ast.AST]]:
    """Return the expressions of a statement, and the statements within it."""
    parts = [*ast.iter_child_nodes(statement)]
    if isinstance(statement, ast.FunctionDef):  # It is a value, like a lambda.
        return parts, []
    inner: list[ast.AST] = [one for one in parts if isinstance(one, _STATEMENTS)]
    return [one for one in parts if one not in inner], inner


def _find_line(part: ast.AST) -> int:
    return next(one.lineno for one in ast.walk(part) if isinstance(one, ast.stmt | ast.expr))


def _name_callee(call: ast.Call) -> str:
    return getattr(call.func, "attr", getattr(call.func, "id", ""))


class _Flow:
    """Which of the ``rules`` act, and which return a value that depends on a reward."""

    def __init__(self, rules: list[_Rule]) -> None:
        self._known = {rule.name for rule in rules}
        self._acting: set[str] = set()
        self._sources = {"rewards"}
        self._quotes: Mapping[str, list[str]] = {
            form.__name__: [one.name for one in fields(form)] for form in LABEL_MESSAGES
        }
        size = -1
        while size != (size := self._count(rules)):
            for rule in rules:
                self._learn(rule)

    def _count(self, rules: list[_Rule]) -> int:
        return len(self._acting) + len(self._sources) + sum(len(one.variables) for one in rules)

    def _learn(self, rule: _Rule) -> None:
        # To name the applied rule changes nothing that a node or a property sees.
        if rule.name != "applies" and any(self._acts(rule, one) for one in rule.body):
            self._acting.add(rule.name)
        for statement in self._list_influenced(rule, rule.body):
            parts = [one for head in _split(statement)[0] for one in ast.walk(head)]
            if any(isinstance(one, ast.Return | ast.Yield) for one in (statement, *parts)):
                self._sources.add(rule.name)
            rule.variables.update(*(_list_changed(rule, one) for one in (statement, *parts)))

    def list_steering(self, rule: _Rule) -> Iterator[str]:
        """Yield the file and the line of each statement that is influenced, and acts."""
        file = Path(rule.function.__code__.co_filename).name
        for statement in self._list_influenced(rule, rule.body):
            heads, inner = _split(statement)
            for part in heads if inner else [statement]:
                if self._acts(rule, part):
                    yield f"{file}, line {_find_line(part)}"

    def _list_influenced(
        self, rule: _Rule, block: Iterable[ast.AST], *, is_steered: bool = False
    ) -> Iterator[ast.AST]:
        for statement in block:
            heads, inner = _split(statement)
            is_own = is_steered or any(self._depends(rule, head) for head in heads)
            found = [statement] * is_own + [*self._list_influenced(rule, inner, is_steered=is_own)]
            if any(isinstance(one, _JUMPS) for one in found):
                is_steered = True
                if isinstance(statement, ast.For | ast.While):  # It decides on the next turn.
                    found += self._list_influenced(rule, inner, is_steered=True)
            yield from found

    def _depends(self, rule: _Rule, part: ast.AST) -> bool:
        """Return whether the value of an expression may come from a reward."""
        match part:
            case ast.Name(name, ast.Load()):
                return name in rule.variables or name in self._sources
            case ast.Attribute(attr=name) | ast.Constant(str(name)) if name in self._sources:
                return True
            case ast.MatchClass(kwd_attrs=names) if not self._sources.isdisjoint(names):
                return True
            case ast.Call():
                return any(self._depends(rule, one) for one in self._list_passed_on(rule, part))
        return any(self._depends(rule, one) for one in ast.iter_child_nodes(part))

    def _list_passed_on(self, rule: _Rule, call: ast.Call) -> list[ast.expr]:
        """Return the parts of ``call`` that can make its result steer a node."""
        name = _name_callee(call)
        is_for_conflicts = name in _CONFLICT_RULES and "conflicts" in _list_names(rule.function)
        if is_for_conflicts or name in ("isinstance", "type") or call in rule.printed:
            return []
        kept = "reward" if name in self._quotes else "rewards" if name in _MAKES_STATE else None
        named = [*zip_longest(self._quotes.get(name, [])[: len(call.args)], call.args)]
        named += ((one.arg, one.value) for one in call.keywords)
        return [call.func, *(value for key, value in named if kept is None or key != kept)]

    def _acts(self, rule: _Rule, part: ast.AST) -> bool:
        """Return whether ``part`` may change more than rewards and local variables."""
        match part:
            case ast.Assign(
                [ast.Attribute(attr="state")],
                ast.Call(ast.Attribute(attr="_replace"), [], [ast.keyword("rewards", table)]),
            ):
                return self._acts(rule, table)
            case ast.Attribute(ctx=ast.Store()) | ast.Global() | ast.Nonlocal():
                return True
            case ast.Subscript(owner, ctx=ast.Store()) if rule.name_own(owner) is None:
                return True
            case ast.Call() if _name_callee(part) in self._acting:
                return True
            case ast.Expr(ast.Call(callee) as call) if _name_callee(call) not in self._known:
                is_own = isinstance(callee, ast.Attribute) and rule.name_own(callee.value)
                if not (is_own or call in rule.printed):
                    return True
        return any(self._acts(rule, one) for one in ast.iter_child_nodes(part))


def _list_changed(rule: _Rule, part: ast.AST) -> list[str]:
    """Return the local variable that ``part`` sets or changes, if any."""
    match part:
        case ast.Name(name, ast.Store()) | ast.FunctionDef(name):
            return [name]
        case ast.MatchAs(name=str(name)) | ast.MatchStar(str(name)):
            return [name]
        case ast.Subscript(owner, ctx=ast.Store()) | ast.Expr(ast.Call(ast.Attribute(owner))):
            return [*filter(None, [rule.name_own(owner)])]
    return []

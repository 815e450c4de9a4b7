"""Write every edit of some simple kinds: the slips that the author of a repair makes.

A *kind* is a function in :data:`KINDS`.  It gets each statement of each function of the rules as a
:class:`Site`, and yields a :class:`Change` for each edit that it makes there.  Those in
:data:`KINDS_BEYOND_LISTS` outdate a list of lies or timers, in the core of :mod:`.added_parts`.
"""

import ast
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from inspect import getsource, unwrap
from itertools import product
from textwrap import indent
from typing import NamedTuple

import pytest

from poqi_checker.poqi_protocol.results import cache
from poqi_core.messages.message_types import LABELS_IN
from poqi_core.node import message_validity
from poqi_core.protocols import published
from tests.checker.helpers.added_parts import FIELDS, MESSAGES
from tests.checker.helpers.edited_functions import run_source

VOTE = "ViewChange(node.id, node.state.view + 1, True, node.reward, _named_sample(node))"
COMMIT = "Commit(node.id, own, own, node.state.view, node.reward, _named_sample(node))"


class Site(NamedTuple):
    """A ``statement`` in a ``function`` of the ``module``, and the ``message`` that edits send."""

    module: ast.Module
    function: ast.FunctionDef
    statement: ast.stmt
    message: str | None

    @property
    def text(self) -> str:
        return ast.unparse(self.statement)

    @property
    def has_node(self) -> bool:
        return _takes_node(self.function)

    @property
    def is_write(self) -> bool:
        return self.text.startswith(("node.log =", "node.state =", "node.record_reward("))

    @property
    def handled(self) -> str | None:
        """The type of message, if the statement is the first of the rule that handles it."""
        hints = {one.arg: one.annotation for one in self.function.args.args}
        form = ast.unparse(hints["message"]) if hints.get("message") else None
        is_rule = form in MESSAGES and self.function.name != "on_other_view"
        return form if is_rule and self.statement is self.function.body[1] else None


class Read(NamedTuple):
    """A field that an edit reads, such as ``Commit.reward``.

    Attributes:
        is_listed: whether liars can try all its values.
        is_unsafe: whether one of its values breaks agreement, though no node sends it.
    """

    field: str
    is_listed: bool
    is_unsafe: bool = False


class Change(NamedTuple):
    """The code that replaces a statement.

    Attributes:
        detail: what tells the change from others of its kind at the same statement.
        line: a line that the unedited rules run where the change matters; None for the statement's.
        also: the new source of further functions, by their names; also of the validation.
    """

    code: str
    detail: str = ""
    line: int | None = None
    read: Read | None = None
    also: tuple[tuple[str, str], ...] = ()


class Edit(NamedTuple):
    """The new ``source`` of a ``function``, under a ``name`` such as ``on_commit:no-guard:2``."""

    name: str
    kind: str
    function: str
    line: int
    source: str
    read: Read | None = None
    also: tuple[tuple[str, str], ...] = ()


def _takes_node(function: ast.FunctionDef) -> bool:
    return any(one.arg == "node" for one in function.args.args)


def _list_functions(module: ast.Module) -> list[ast.FunctionDef]:
    return [one for one in module.body if isinstance(one, ast.FunctionDef)]


def _list_statements(function: ast.FunctionDef) -> list[ast.stmt]:
    inner = (one for one in ast.walk(function) if isinstance(one, ast.stmt) and one is not function)
    return sorted(inner, key=lambda one: (one.lineno, one.col_offset))


def _send(message: str) -> str:
    """Return code that sends ``message``; one with the node's ``own`` label must wait for that."""
    guard = "if (own := node.label) is not None: " if " own," in message else ""
    return f"{guard}node.send({message})"


def drop_a_guard(site: Site) -> Iterator[Change]:
    match site.statement:
        case ast.If(body=[*_, ast.Return() as last], orelse=[]):
            yield Change("pass", line=last.lineno)


def drop_a_write(site: Site) -> Iterator[Change]:
    """Drop a whole write, or one of its several fields."""
    if site.is_write:
        yield Change("pass")
        fields = getattr(site.statement.value, "keywords", [])
        for index, field in enumerate(fields if len(fields) > 1 else []):
            shorter = deepcopy(site.statement)
            del shorter.value.keywords[index]
            yield Change(ast.unparse(shorter), field.arg)


def answer_what_was_ignored(site: Site) -> Iterator[Change]:
    """Send a message in place of a reason, also of one that a function without a node gives."""
    answer = f"{_send(site.message or VOTE)}\nreturn None"
    if site.has_node and site.text.startswith(("return Reason.", "return obstacle")):
        yield Change(answer)
    if site.text.startswith("reason = _reason_to_ignore("):
        lines = {
            ast.unparse(one): one.lineno
            for function in _list_functions(site.module)
            for one in ast.walk(function)
            if not _takes_node(function) and isinstance(one, ast.Attribute)
            if ast.unparse(one.value) == "Reason"
        }
        for reason, line in lines.items():
            code = f"{site.text}\nif reason is {reason}:\n{indent(answer, '    ')}"
            yield Change(code, reason.removeprefix("Reason."), line)


def reset_a_field(site: Site) -> Iterator[Change]:
    """Let a duplicate reset the votes, or a field of the log that its function names."""
    if site.has_node and site.text == "return Reason.DUPLICATE":
        named = {
            one.attr
            for one in ast.walk(site.function)
            if isinstance(one, ast.Attribute) and ast.unparse(one.value) in ("log", "node.log")
        }
        for field in sorted({"objectors", *named} - {"_replace"}):
            reset = f"node.log = node.log._replace({field}=EMPTY_LOG.{field})"
            # ``step`` drops the new state if there is no output.
            yield Change(f"node.applies(Clause.VOTE_LOG)\n{reset}\nreturn None", field)


def send_one_more(site: Site) -> Iterator[Change]:
    if site.text.startswith("node.applies("):
        yield Change(f"{site.text}\n{_send(site.message or COMMIT)}")


_ORDERS = {ast.Eq: (ast.LtE, ast.GtE), ast.NotEq: (ast.Gt, ast.Lt)}


def choose_by_order(site: Site) -> Iterator[Change]:
    """Let a lower or a higher label pass for the same, or decide the first or the last tally."""
    if site.text == "_decide(node, label)":
        for detail, place in ("lowest", 0), ("highest", -1):
            yield Change(f"_decide(node, node.log.commits[{place}].label)", detail)
    for place, order in product(range(len(_list_label_tests(site.statement))), (0, 1)):
        changed = deepcopy(site.statement)
        test = _list_label_tests(changed)[place]
        test.ops = [_ORDERS[type(test.ops[0])][order]()]
        yield Change(ast.unparse(changed), f"{place}-{type(test.ops[0]).__name__}")


def _list_label_tests(statement: ast.stmt) -> list[ast.Compare]:
    head = statement.test if isinstance(statement, ast.If) else statement
    parts = () if hasattr(head, "body") or isinstance(head, ast.Match) else ast.walk(head)
    tests = (one for one in parts if isinstance(one, ast.Compare) and type(one.ops[0]) in _ORDERS)
    return [one for one in tests if "label" in ast.unparse(one.left)]


def accept_what_was_refused(site: Site) -> Iterator[Change]:
    """Let the validation pass an abstention, None or a false author; a rule may then obey it."""
    if site.handled is None:
        return
    form = getattr(published, site.handled)
    validation = getsource(message_validity.reason_to_ignore)

    def accept(condition: str) -> tuple[tuple[str, str], ...]:
        old = "    if not isinstance(message, PASSED_ON)"
        new = f"    if type(message).__name__ == {site.handled!r} and {condition}:\n"
        new += "        return Reason.FINISHED if finished(config, state) else None\n"
        return (("reason_to_ignore", validation.replace(old, new + old)),)

    yield Change(site.text, "any-author", also=accept("_is_within_limits(config, message)"))
    for name, value in product(LABELS_IN[form], (-1, None)):
        is_odd = f"message.{name} == {value}"
        rest = (f" and is_well_formed(message.{one})" for one in LABELS_IN[form] if one != name)
        also = accept(f"{is_odd} and author(message) == sender{''.join(rest)}")
        obeys = f"if {is_odd}:\n    {_DECIDES_A_STRANGE_LABEL}\n{site.text}"
        yield Change(obeys, f"obeys-{name}-{value}", also=also)
        if value is not None:  # The shipped rules cannot sort None among labels.
            yield Change(site.text, f"counts-{name}-{value}", also=also)


KINDS: dict[str, Callable[[Site], Iterator[Change]]] = {
    "no-guard": drop_a_guard,
    "no-write": drop_a_write,
    "answers": answer_what_was_ignored,
    "resets": reset_a_field,
    "sends-more": send_one_more,
    "by-order": choose_by_order,
    "accepts": accept_what_was_refused,
}

_CONDITIONS = {
    "agreed": "node.log.agreed",
    "prepared": "node.log.prepared",
    "unheard": "not node.log.heard",
}
"""When an added timer does something."""

_ACTIONS = {
    "decides": "_decide(node, node.label)",
    "votes": "node.is_primary or node.log.objected or _vote_against_primary(node)",
    "commits": f"own = node.label; node.send({COMMIT})",
    "rewards": "reward_primary(node, decides=True)",
    "moves-on": "node.state = node.state._replace(view=node.state.view + 1, log=EMPTY_LOG)",
}

_DECIDES_A_STRANGE_LABEL = "node.applies(Clause.CONSENSUS)\n    return _decide(node, 2)"


def add_a_timer(site: Site) -> Iterator[Change]:
    """Start a timer in each view, and let it do something once, under a condition."""
    if site.function.name == "on_grace_over" and site.text == "return Reason.NOT_BINDING":
        timers = deepcopy(next(one for one in _list_functions(site.module) if one.name == "timers"))
        started = ast.parse("GraceOver(state.view)", mode="eval").body
        timers.body[-1].value.keywords.append(ast.keyword("grace", started))
        for (when, condition), (what, action) in product(_CONDITIONS.items(), _ACTIONS.items()):
            code = (
                f"if node.label is None or not ({condition}):\n    return Reason.UNEXPECTED\n"
                "node.applies(Clause.TIME_OUT)\n"
                f"node.log = node.log._replace(is_grace_over=True)\n{action}\nreturn None"
            )
            yield Change(code, f"{when}-{what}", also=(("timers", ast.unparse(timers)),))


def _read(site: Site, name: str, usual: str, rare: str, *, is_listed: bool) -> Iterator[Change]:
    """Ignore a message unless its field has the ``usual`` value, or act on a ``rare`` one."""
    read = Read(f"{site.handled}.{name}", is_listed)
    checks = f"if message.{name} != {usual}:\n    return Reason.MALFORMED"
    yield Change(f"{checks}\n{site.text}", f"checks-{name}", read=read)
    acts = f"if message.{name} == {rare}:\n    {_DECIDES_A_STRANGE_LABEL}"
    yield Change(f"{acts}\n{site.text}", f"obeys-{name}", read=read._replace(is_unsafe=True))


def read_an_added_field(site: Site) -> Iterator[Change]:
    for name, field in FIELDS.items() if site.handled else ():
        yield from _read(site, name, field.sent, field.rare, is_listed=field.hint != "int")


def read_an_ignored_field(site: Site) -> Iterator[Change]:
    """Read the quoted reward, or a commit's own label; or only keep the reward in the state."""
    if site.handled not in (None, "NodePrediction"):
        author = "message.primary" if site.handled.startswith("Pre") else "message.node"
        yield from _read(site, "reward", f"node.state.rewards[{author}]", "7", is_listed=False)
        keeps = f"node.record_reward({author}, message.reward)\n{site.text}"
        yield Change(keeps, "keeps-reward", read=Read(f"{site.handled}.reward", is_listed=False))
    if site.handled == "Commit":
        yield from _read(site, "label", "label_of(message.final)", "2", is_listed=True)


KINDS_BEYOND_LISTS: dict[str, Callable[[Site], Iterator[Change]]] = {
    "timer": add_a_timer,
    "added-field": read_an_added_field,
    "ignored-field": read_an_ignored_field,
}


class _Replacer(ast.NodeTransformer):
    def __init__(self, old: ast.stmt, code: str) -> None:
        self._old, self._code = old, code

    def visit(self, node: ast.AST):
        return ast.parse(self._code).body if node is self._old else self.generic_visit(node)


def write_edits(source: str, message: str | None = None, kinds=KINDS) -> Iterator[Edit]:
    """Yield all edits of the rules in ``source``.  They send ``message``, or a vote or a commit."""
    module = ast.parse(source)
    for function in _list_functions(module):
        for kind, make in kinds.items():
            sites = (Site(module, function, one, message) for one in _list_statements(function))
            found = [(place, list(make(site))) for place, site in enumerate(sites)]
            for number, (place, changes) in enumerate((one for one in found if one[1]), 1):
                for code, detail, line, *rest in changes:
                    edited = deepcopy(function)
                    old = _list_statements(edited)[place]
                    name = ":".join(filter(None, (function.name, kind, str(number), detail)))
                    text = ast.unparse(_Replacer(old, code).visit(edited))
                    yield Edit(name, kind, function.name, line or old.lineno, f"{text}\n", *rest)


@contextmanager
def applied(edit: Edit) -> Iterator[None]:
    """Let the rules of this process have ``edit`` within the block."""
    try:
        with pytest.MonkeyPatch.context() as patch:
            for function, source in (edit.function, edit.source), *edit.also:
                module = published if hasattr(published, function) else message_validity
                run_source(source, names := dict(vars(module)))
                old, new = unwrap(getattr(module, function)), unwrap(names[function])
                patch.setattr(old, "__code__", new.__code__)
            # No result is kept on disk then, whose key would take longer than a small search.
            patch.setattr(cache, "running_code", lambda: None)
            _forget_results()
            yield
    finally:
        _forget_results()


def _forget_results() -> None:
    published.decide_conflict.cache_clear()
    cache.notice_edits()

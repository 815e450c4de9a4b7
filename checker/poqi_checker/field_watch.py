"""Watch whether the rules read a field of a record, such as the reward that a message quotes.

While a watch lasts, a descriptor takes the place of the field in its class.  So a read is noticed
wherever the record has gone, as into a state or a relay, and whatever its spelling: an attribute, a
pattern, ``getattr``, ``replace``, a hash or a comparison.  To pass the record on reads nothing,
and neither does a text that goes straight to ``print`` or ``logging`` (:mod:`.printed_text`).

The first read raises :class:`FieldReadError`.  So the step has no result, and no cache can hide the
read from a later search.  Each thread has its own watch.
"""

import ast
import builtins
import linecache
import os
import sys
import threading
from collections import ChainMap, Counter
from collections.abc import Callable, Collection, Container, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, fields
from functools import cache, lru_cache
from itertools import islice
from pathlib import Path
from traceback import walk_stack
from types import CodeType, FrameType, MemberDescriptorType
from typing import NamedTuple, NoReturn, cast

from poqi_checker.printed_text import list_printed
from poqi_common import source
from poqi_common.watching_members import WatchingMember

_RULES = "poqi_core.step", "poqi_core.node.", "poqi_core.protocols."
"""The modules whose reads count, with those of whatever they call."""

_CALLERS = "poqi_checker.", "poqi_traces.", "poqi_core.runs."
"""The modules that call the rules, and read messages for their own purposes."""


class FieldReadError(BaseException):
    """The rules have used a watched field.  No ``except Exception`` of a rule catches this.

    Attributes:
        field: its name, such as ``Commit.reward``.
        place: that name, with the line that has used the field.
        is_written: True if they have given it a value that is not expected, and not read it.
        is_of_whole: True if they have used the whole record, as in a hash or a text.
    """

    def __init__(self, field: str, frame: FrameType, *, is_written: bool = False) -> None:
        """``frame`` has touched the field; it may be Python's own code, which works for a rule."""
        super().__init__(field)
        user = next(one for one, _ in walk_stack(frame) if not _is_helper(one))
        self.field, self.place = field, name_place(field, user.f_code.co_filename, user.f_lineno)
        self.is_written, self.is_of_whole = is_written, user is not frame


def name_place(field: str, file: str, line: int) -> str:
    """Return the words for a ``field`` that a line of the rules uses."""
    return f"{field} in {Path(file).name}, line {line}"


class WatchedField(NamedTuple):
    """A field of a data class with slots.

    Attributes:
        readable: the values that rules may read.
        writable: the values that rules may give it; None for all.
        checks: the functions whose result is the same for all values of the field, such as
            ``isinstance``.  To be the first argument of one is no read.
    """

    form: type
    name: str
    readable: Container[object] = ()
    writable: Container[object] | None = None
    checks: Collection[object] = ()

    def __str__(self) -> str:
        return f"{self.form.__name__}.{self.name}"


@dataclass
class _Watch:
    fields: dict[tuple[type, str], WatchedField]
    first: FieldReadError | None = None

    def refuse(
        self, field: WatchedField, frame: FrameType, *, is_written: bool = False
    ) -> NoReturn:
        self.first = self.first or FieldReadError(str(field), frame, is_written=is_written)
        raise self.first


_watch: ContextVar[_Watch | None] = ContextVar("_watch", default=None)


@contextmanager
def watching_fields(watched: Iterable[WatchedField]) -> Iterator[None]:
    """End the block with :class:`FieldReadError` as soon as the rules use one of these fields."""
    watch = _Watch({(one.form, one.name): one for one in watched})
    members = {*watch.fields, *((form, "__eq__") for form, _ in watch.fields)}
    token = _watch.set(watch)
    try:
        with _replacing(members):
            yield
    finally:
        _watch.reset(token)
        if watch.first is not None:  # A bare ``except`` may have caught it.
            raise watch.first


@contextmanager
def unwatched() -> Iterator[None]:
    """Let no read count in the block, as in a test whose states no run needs to reach."""
    token = _watch.set(None)
    try:
        yield
    finally:
        _watch.reset(token)


class _Slot(WatchingMember):
    """A field that reports to the watch of the running thread."""

    __slots__ = "_get", "_key", "_set"

    def __init__(self, slot: MemberDescriptorType) -> None:
        super().__init__(slot)
        self._get, self._set = slot.__get__, slot.__set__
        self._key = slot.__objclass__, slot.__name__

    def __get__(self, record: object, form: type | None = None) -> object:
        value = self._get(record, form)
        watch = _watch.get()
        if watch and record is not None and (field := watch.fields.get(self._key)):
            frame = sys._getframe(1)
            if _find_rule(frame) and value not in field.readable:
                if not (_is_only_checked(frame, field.checks) or is_only_printed(frame)):
                    watch.refuse(field, frame)
        return value

    def __set__(self, record: object, value: object) -> None:
        self._set(record, value)
        watch = _watch.get()
        if watch and (field := watch.fields.get(self._key)) and field.writable is not None:
            if value not in field.writable and _find_rule(frame := sys._getframe(1)):
                watch.refuse(field, frame, is_written=True)


class _Comparison(WatchingMember):
    """The ``==`` of a data class, which reads all fields even if it could stop at the first.

    Otherwise a rule that skips repeated messages would seem not to depend on a field: each
    message in its log is either the very same object, or differs in its sender.
    """

    __slots__ = ()

    def __get__(self, record: object, form: type | None = None) -> object:
        compare = cast("Callable[[object, object], bool]", self.original)
        if record is None:
            return compare
        if _watch.get() and _find_rule(sys._getframe(1)):
            for field in fields(record):  # type: ignore[arg-type]
                if field.compare:
                    getattr(record, field.name)
        return compare.__get__(record)


def _find_rule(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the rule for which ``frame`` works; None if it works for the checker."""
    while frame is not None:
        is_rule = _classify(frame.f_globals.get("__name__"))
        # The generated hash of a data class works for its caller, wherever the class is defined.
        if is_rule is not None and frame.f_code.co_filename != "<string>":
            return frame if is_rule else None
        frame = frame.f_back
    return None


def _is_helper(frame: FrameType) -> bool:
    """Return whether ``frame`` runs this module, a generated method, or the standard library."""
    module, code = str(frame.f_globals.get("__name__")), frame.f_code
    is_generated = code.co_filename == "<string>" and code.co_name.startswith("__")
    return module == __name__ or is_generated or module.partition(".")[0] in sys.stdlib_module_names


@cache
def _classify(module: str | None) -> bool | None:
    """Return whether ``module`` has rules; None if that depends on who has called it."""
    if module is None or module == __name__:
        return None
    return True if module.startswith(_RULES) else False if module.startswith(_CALLERS) else None


def _is_only_checked(frame: FrameType, checks: Collection[object]) -> bool:
    """Return whether the value that ``frame`` reads goes straight into one of the ``checks``."""
    name = _name_callee(_locate(frame)) if checks else None
    if name is None or name in (*frame.f_code.co_varnames, *frame.f_code.co_freevars):
        return False
    callee = frame.f_globals.get(name, vars(builtins).get(name))
    # The induction over samples runs copies of the core's functions.
    return getattr(callee, "__code__", callee) in [getattr(one, "__code__", one) for one in checks]


def is_only_printed(frame: FrameType) -> bool:
    """Return whether ``frame`` works for a text that a rule passes straight to a print or a log."""
    if (rule := _find_rule(frame)) is None:
        return False
    running, calls = _locate(rule)
    names = ChainMap(rule.f_locals, rule.f_globals)
    return any({*running} <= {*list_printed(call, names)} for call in calls)


class _Syntax(NamedTuple):
    """The expressions to which an instruction may belong, and the calls that have them all."""

    running: tuple[ast.expr, ...] = ()
    calls: tuple[ast.Call, ...] = ()


def _locate(frame: FrameType) -> _Syntax:
    return _find_syntax(frame.f_code, frame.f_lasti, frame.f_globals.get("__name__", ""))


@lru_cache(maxsize=256)
def _find_syntax(code: CodeType, offset: int, module: str) -> _Syntax:
    """Return the syntax of the instruction at ``offset``; nothing if its source is not known."""
    text = "".join(linecache.getlines(code.co_filename))
    if not source.is_compiled_from(code, text):
        # The file may be in an archive, or another patch release of Python has compiled it.
        names = getattr(sys.modules.get(module), "__dict__", {})
        if code not in source.stored_code(names):
            return _Syntax()
        text = source.module_source(names)
    line, end_line, column, end_column = next(islice(code.co_positions(), offset // 2, None))
    nodes = [one for one in ast.walk(source.parsed(text)) if isinstance(one, ast.expr)]
    # The instruction for a member on a later line than its owner begins at the member.
    around = [
        one
        for one in nodes
        if (one.end_lineno, one.end_col_offset) == (end_line, end_column)
        and _start_of(one) <= (line, column)
    ]
    if not around:
        return _Syntax()
    start = max(map(_start_of, around))
    running = tuple(one for one in around if _start_of(one) == start)
    calls = (one for one in nodes if isinstance(one, ast.Call))
    return _Syntax(running, tuple(one for one in calls if {*running} <= {*ast.walk(one)}))


def _start_of(node: ast.expr) -> tuple[int, int]:
    return node.lineno, node.col_offset


def _name_callee(syntax: _Syntax) -> str | None:
    """Name the function whose first argument the running expression is, if any."""
    for call in syntax.calls:
        match call:
            case ast.Call(ast.Name(name), [first, *_]) if syntax.running == (first,):
                return name if _is_plain_read(first) else None
    return None


def _is_plain_read(node: ast.expr) -> bool:
    """Return whether ``node`` is ``record.field``, or the same with ``getattr``."""
    match node:
        case ast.Attribute() | ast.Call(ast.Name("getattr")):
            return True
    return False


_users = Counter[tuple[type, str]]()
"""A member of a class -> the number of watches, in all threads, that need it replaced."""

_lock = threading.Lock()


@contextmanager
def _replacing(members: Collection[tuple[type, str]]) -> Iterator[None]:
    with _lock:
        for form, name in members:
            _users[form, name] += 1
            member = vars(form).get(name)
            if isinstance(member, MemberDescriptorType):
                setattr(form, name, _Slot(member))
            elif source.is_of_python(member):  # An ``==`` of the user's reads what it needs.
                setattr(form, name, _Comparison(member))
    try:
        yield
    finally:
        with _lock:
            for form, name in members:
                _users[form, name] -= 1
                member = vars(form).get(name)
                if not _users[form, name] and isinstance(member, WatchingMember):
                    setattr(form, name, member.original)


def _renew_lock() -> None:
    global _lock
    _lock = threading.Lock()


if hasattr(os, "register_at_fork"):  # The thread that holds the lock does not exist in a child.
    os.register_at_fork(after_in_child=_renew_lock)

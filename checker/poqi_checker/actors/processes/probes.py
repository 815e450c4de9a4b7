"""Find the lines of a user's processes that nothing executes during a check.

For the time of the check, each method gets its code compiled anew, with a *probe* before each block
of statements: an assignment that marks the block as reached.  So every call counts, whichever
method of the check makes it.  A trace function would be several times slower, and would displace a
debugger.

A function is left out unless its source compiles to its present code.  So are nested functions,
since a state can hold copies of them.
"""

import ast
import dis
import linecache
import warnings
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import lru_cache
from itertools import chain
from types import CodeType, FunctionType
from typing import NamedTuple, TypeGuard, cast

from poqi_checker.actors.processes.process import Process, timer_methods

_PLACEHOLDER = "\0probe "
"""The beginning of the constants that stand for probes until the code is compiled."""

_originals: dict[int, CodeType] = {}
"""The ``id`` of each code with probes that is in use -> the code without them."""


class SourceLines(NamedTuple):
    """Some lines of a function, from ``first`` to ``last``."""

    file: str
    first: int
    last: int
    function: str


class _Probe:
    __slots__ = ("is_reached",)

    def __init__(self) -> None:
        self.is_reached = False


def without_probes(code: CodeType) -> CodeType:
    """Return the code that a function has outside of a check."""
    return _originals.get(id(code), code)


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


def _add_probes(block: list[ast.stmt], lines: Sequence[str]) -> None:
    """Put a probe before the first statement of a block, and after each compound one."""
    probed, is_due, last = list[ast.stmt](), True, block[-1].end_lineno
    for index, statement in enumerate(block):
        # The line of ``if late: return`` is executed even if its block is not.
        has_own_line = not lines[statement.lineno - 1][: statement.col_offset].strip()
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


def _place(code: CodeType) -> tuple[str, int]:
    return code.co_qualname, code.co_firstlineno


def _is_placeholder(constant: object) -> TypeGuard[str]:
    return isinstance(constant, str) and constant.startswith(_PLACEHOLDER)


def _has_placeholders(code: CodeType) -> bool:
    return any(_is_placeholder(it) for inner in codes_in(code) for it in inner.co_consts)


@lru_cache(16)
def _compiled(file: str, text: str) -> Mapping[CodeType, CodeType]:
    """Map the code of each function in a source file to its code with placeholders for probes."""
    with (
        warnings.catch_warnings(action="ignore"),
        suppress(SyntaxError, ValueError, RecursionError),
    ):
        tree, lines = ast.parse(text), text.split("\n")
        plain = compile(tree, file, "exec", dont_inherit=True)
        for node in list(ast.walk(tree)):
            if isinstance(node, ast.FunctionDef):
                _add_probes(node.body, lines)
        probed = codes_in(compile(tree, file, "exec", dont_inherit=True))
        by_place = {_place(code): code for code in probed if _has_placeholders(code)}
        return {it: by_place[_place(it)] for it in codes_in(plain) if _place(it) in by_place}
    return {}


def _functions_in(value: object) -> Iterator[FunctionType]:
    """Yield a function, or those in a property, a static method or a class method."""
    parts = [value]
    if type(value) is staticmethod or type(value) is classmethod:
        parts = [value.__func__]
    elif type(value) is property:
        parts = [value.fget, value.fset]
    return (part for part in parts if type(part) is FunctionType)


@lru_cache(1024)
def _globals_in(code: CodeType) -> tuple[str, ...]:
    return tuple(it.argval for it in dis.get_instructions(code) if it.opname == "LOAD_GLOBAL")


def _members(kind: type, names: Iterable[str], *, overridden: bool) -> Iterator[object]:
    for name in names:
        found = [vars(base)[name] for base in kind.__mro__ if name in vars(base)]
        yield from found if overridden else found[:1]


def _used_by(kind: type[Process], *, restarts: bool) -> list[FunctionType]:
    """Return the handlers of a class, and the functions that they name, in the files of these."""
    names = {"start", "receive", *timer_methods(kind), *(["restart"] if restarts else [])}
    own = [base for base in kind.__mro__ if base not in Process.__mro__]
    files = {
        function.__code__.co_filename
        for base in own
        for member in vars(base).values()
        for function in _functions_in(member)
    }
    used, named = dict[FunctionType, None](), list[object]()
    while True:
        classes = [cast("type", it) for it in named if issubclass(type(it), type)]
        # ``self.every(Voter)`` calls no method of that class.
        classes = [kind, *(it for it in classes if not issubclass(it, Process))]
        members = (_members(it, sorted(names), overridden="super" in names) for it in classes)
        functions = (it for value in chain(named, *members) for it in _functions_in(value))
        new = [it for it in functions if it not in used and it.__code__.co_filename in files]
        if not new:
            return list(used)
        for function in dict.fromkeys(new):
            used[function] = None
            for code in codes_in(function.__code__):
                names.update(name for name in code.co_names if not name.endswith("__"))
                named += map(function.__globals__.get, _globals_in(code))
            for cell in function.__closure__ or ():
                with suppress(ValueError):  # The variable is not set yet.
                    named.append(cell.cell_contents)


class Probes:
    """The probes in the code of some classes of processes.

    A set of probes is a number with a bit for each, which is the same in a forked process.
    """

    def __init__(self, kinds: Collection[type[Process]], *, restarts: bool) -> None:
        """Prepare the probes; ``restarts`` says whether any process can restart."""
        self._probes: dict[SourceLines, _Probe] = {}
        self._codes: dict[FunctionType, tuple[CodeType, CodeType]] = {}
        """Each function -> its code without and with probes."""
        for function in (it for kind in kinds for it in _used_by(kind, restarts=restarts)):
            code = function.__code__
            if function not in self._codes and "<locals>" not in code.co_qualname.split(".")[-2:]:
                linecache.checkcache(code.co_filename)
                text = "".join(linecache.getlines(code.co_filename, function.__globals__))
                if probed := _compiled(code.co_filename, text).get(code):
                    self._codes[function] = code, self._with_probes(probed, code)
        self._reached = 0
        self._waiting = list(enumerate(self._probes.values()))

    def _with_probes(self, probed: CodeType, plain: CodeType) -> CodeType:
        """Return ``probed`` with probes for its placeholders, and with plain nested functions."""
        nested = {_place(it): it for it in plain.co_consts if isinstance(it, CodeType)}
        name = plain.co_qualname.rpartition("<locals>.")[2]

        def replaced(constant: object) -> object:
            if _is_placeholder(constant):
                first, last = map(int, constant.removeprefix(_PLACEHOLDER).split())
                lines = SourceLines(plain.co_filename, first, last, name)
                return self._probes.setdefault(lines, _Probe())
            if isinstance(constant, CodeType) and _has_placeholders(constant):
                return nested.get(_place(constant), constant)
            return constant

        return probed.replace(co_consts=tuple(map(replaced, probed.co_consts)))

    @contextmanager
    def in_place(self) -> Iterator[None]:
        """Let the functions have their probes for the duration of a block."""
        try:
            for function, (plain, probed) in self._codes.items():
                _originals[id(probed)], function.__code__ = plain, probed
            yield
        finally:
            for function, (plain, probed) in self._codes.items():
                if function.__code__ is not probed:  # A check in another thread has taken over.
                    self._reached = -1
                function.__code__ = plain
                _originals.pop(id(probed), None)

    def reached(self) -> int:
        """Return the probes that this process has reached so far."""
        if any(probe.is_reached for _, probe in self._waiting):
            self._reached |= sum(1 << bit for bit, probe in self._waiting if probe.is_reached)
            self._waiting = [pair for pair in self._waiting if not pair[1].is_reached]
        return self._reached

    def unreached(self, elsewhere: int = 0) -> tuple[SourceLines, ...]:
        """Return the outermost blocks that were reached neither here nor ``elsewhere``."""
        reached, found = self.reached() | elsewhere, list[SourceLines]()
        blocks = (lines for bit, lines in enumerate(self._probes) if not reached >> bit & 1)
        for lines in sorted(blocks, key=lambda it: (it.file, it.first, -it.last)):
            if not (found and found[-1].file == lines.file and lines.last <= found[-1].last):
                found.append(lines)
        return tuple(found)

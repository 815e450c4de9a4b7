"""Watch the code that runs on stand-ins, for what they cannot notice.

A stand-in notices each use that goes through a method.  ``is``, ``type()`` and ``id()`` do not, and
a rule could catch a refusal.  So each function is scanned for these when it is first called, in
whatever module it is.  Left out are the shipped functions, the checker's, Python's own, and those
of an installed library that get neither a node nor a stand-in.

``is`` passes if one side is None, a truth value, a member of an enum or a class.  Otherwise its
sides are looked at whenever their line begins: it passes if both are real numbers, or if one is
neither a stand-in nor what one stands for.  A call cannot be looked at, nor what the line changes.

``type(x)`` passes if ``x`` is a message, an argument that is no stand-in, or if the result is only
compared with classes for which nothing stands in.

A rule may catch an exception, but none that a stand-in may have caused.

Every search also loses the identity of equal values, so :func:`find_test_of_identity` makes that
part of the scan for all of them.
"""

import ast
import builtins
import dis
import operator
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from enum import Enum
from functools import partial
from itertools import pairwise
from traceback import walk_tb
from types import CellType, CodeType, FrameType, FunctionType, ModuleType
from typing import NamedTuple, NoReturn, cast

from poqi_checker.poqi_protocol.results.code_digest import CodeDigest, is_of_user
from poqi_checker.poqi_protocol.results.unreached_lines import watch_edited_lines
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_common import source
from poqi_common.core_edits import edited_rules, is_run_by, read_shipped_digests
from poqi_common.edited_lines import Follower, LineWatch, name_file
from poqi_core.node.node_in_step import Node
from poqi_core.node.state import initial
from poqi_core.protocols.running_timers import running_timers
from poqi_core.step import step

_OF_IDENTITY = id, operator.is_, operator.is_not
_IDENTITY_NAMES = {one.__name__ for one in _OF_IDENTITY}
_TELLING = (type, *_OF_IDENTITY, eval, exec, BaseException)
"""What tells two objects apart without asking them, runs hidden code, or catches a refusal."""
_TELLING_NAMES = {one.__name__ for one in _TELLING}
_INLINE = "<genexpr>"
"""The code that is scanned with the function around it."""
_NEVER_REFUSED = {
    *("__new__", "__init__", "__getattribute__", "__setattr__", "__delattr__"),
    *("__init_subclass__", "__subclasshook__", "__class_getitem__"),
}
_PLAIN = ast.Name, ast.Constant, ast.Attribute, ast.Subscript, ast.UnaryOp, ast.USub, ast.Load
"""The parts of an expression that can be evaluated once more."""
_NO_RULES = "poqi_checker.", "poqi_common.", "poqi_traces.", "poqi_core.runs."
_UNRESOLVED = object()


class UnsupportedError(BaseException):
    """A stand-in cannot follow the rules.  This is no ``Exception``, so that no rule catches it.

    Attributes:
        status: what that makes of the properties.
        field: the field that is the cause, such as ``log.heard``; else empty.
        advice: what to write instead; empty if the text of the status says it.
    """

    def __init__(
        self, status: Status, place: str = "", *, field: str = "", advice: str = ""
    ) -> None:
        self.status, self._place, self.field, self.advice = status, place, field, advice

    @property
    def place(self) -> str:
        """The line of the rule that was running, the field and the advice, as far as known.

        A shipped function is named only if no edited one has called it.
        """
        frames = [*walk_tb((self.__cause__ or self).__traceback__)]
        rules = [(frame.f_code, line) for frame, line in frames if _is_rule(frame)]
        shipped = _list_shipped()
        rules.sort(key=lambda rule: _locate(rule[0]) not in shipped)
        line = self._place or (_name_place(*rules[-1]) if rules else "")
        where = ", ".join(filter(None, [line, self.field and f"field {self.field}"]))
        return f"{where}; {self.advice}" if self.advice else where


def refuse_other_uses[StandIn](
    stand_in: type[StandIn], status: Status, advise: Callable[[StandIn], str] = lambda _: ""
) -> None:
    """Give a class each special method of numbers and tuples that it lacks, as a refusal.

    ``advise`` returns the advice for an object of the class.
    """

    def refuse(self: StandIn, *_: object) -> NoReturn:
        raise UnsupportedError(status, advice=advise(self))

    usual = {name for kind in (int, tuple) for name in dir(kind) if callable(getattr(kind, name))}
    for name in {*usual, "__getattr__"} - _NEVER_REFUSED - {"__class__"}:
        if name.startswith("__") and vars(stand_in).get(name) is None:
            setattr(stand_in, name, refuse)


class _Identity(NamedTuple):
    """An ``is``, with the compiled ``sides`` that can be looked at when their ``line`` begins."""

    line: int
    sides: tuple[CodeType, ...]


class RuleWatch:
    """The scan, and the edited lines that have run.

    ``stand_ins`` are classes whose objects a rule gets in place of those of the ``imitated`` ones.
    They can cause ``errors`` where the real objects cause none.  Only with ``notes_lines`` are the
    lines noted, which is slow until all have run.
    """

    def __init__(
        self,
        stand_ins: Collection[type],
        imitated: Collection[type],
        errors: tuple[type[Exception], ...] = (),
        *,
        notes_lines: bool = True,
    ) -> None:
        self._stand_ins, self._imitated, self._errors = stand_ins, imitated, errors
        self.lines = watch_edited_lines("label") if notes_lines else LineWatch(lambda _: False)
        self._shipped = _list_shipped()
        self._scanned: dict[int, tuple[CodeType, dict[str, int]]] = {}
        """The identity of some code -> that code, and each argument whose type it asks, by line."""
        self._edited: set[int] = set()
        """The identities of the code that was not left out of the scan."""
        self._followers: dict[int, Follower] = {}
        self._caught: list[UnsupportedError] = []

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch the block; it raises :class:`UnsupportedError` if a rule could tell a stand-in."""
        self._caught.clear()
        with self.lines.tracing(self._on_call, self._followers, self._is_exempt):
            yield
        if self._caught:
            raise self._caught[0]

    def find_running_edit(self) -> tuple[str, int] | None:
        """Return the file and the line of the innermost edited function that is running, if any."""
        frame: FrameType | None = sys._getframe(1)
        while frame is not None and id(frame.f_code) not in self._edited:
            frame = frame.f_back
        return None if frame is None else (frame.f_code.co_filename, frame.f_lineno)

    def _on_call(self, frame: FrameType) -> bool:
        """Check a call, and return whether later calls of its code must be checked too."""
        code = frame.f_code
        if id(code) not in self._scanned:
            if _is_library(frame.f_globals, code.co_filename):
                watched = Node, *self._stand_ins
                if not any(issubclass(one, watched) for one in _list_types(frame)):
                    return True  # Such as the stream to which a rule prints in a notebook.
            self._scanned[id(code)] = code, self._scan(frame)
        for name, line in self._scanned[id(code)][1].items():
            if type(frame.f_locals.get(name)) in self._stand_ins:
                _refuse_line(code, line)
        return bool(self._scanned[id(code)][1])

    def _is_exempt(self, frame: FrameType) -> bool:
        return not _is_rule(frame) or _locate(frame.f_code) in self._shipped

    def _scan(self, frame: FrameType) -> dict[str, int]:
        code = frame.f_code
        if self._is_exempt(frame) or code.co_name == _INLINE:
            return {}
        cells = tuple(CellType() for _ in code.co_freevars)
        try:
            definition = source.definition_of(FunctionType(code, frame.f_globals, closure=cells))
        except source.UnsupportedError:
            lines, arguments, identities = _scan_bytecode(code), {}, []
        else:
            scan = _Scan(definition, code, frame.f_globals, self._imitated)
            lines, arguments, identities = (
                scan.list_telling_lines(),
                scan.arguments,
                scan.identities,
            )
        for line in sorted(lines):
            _refuse_line(code, line)
        self._edited.add(id(code))
        for part in code, *source.nested_code(code):
            operations = {one.opname for one in dis.get_instructions(part)}
            own = identities if "IS_OP" in operations else []
            if own or "PUSH_EXC_INFO" in operations:
                self._followers[id(part)] = partial(self._follow, own)
        return arguments

    def _follow(
        self, identities: list[_Identity], frame: FrameType, event: str, what: object
    ) -> None:
        """Check a line that begins, and note an exception that the function may catch."""
        if event == "line":
            for line, sides in identities:
                if line == frame.f_lineno and self._may_tell(frame, sides):
                    _refuse_line(frame.f_code, line)
        elif event == "exception":
            kind = cast("tuple[type]", what)[0]
            if issubclass(kind, (UnsupportedError, *self._errors)):
                place = _name_place(frame.f_code, frame.f_lineno)
                advice = f"test the value first, and catch no {kind.__name__} there"
                advice = "" if kind is UnsupportedError else advice
                self._caught.append(UnsupportedError(Status.TELLS_STAND_IN, place, advice=advice))

    def _may_tell(self, frame: FrameType, sides: tuple[CodeType, ...]) -> bool:
        """Return whether an ``is`` could have another result with the real objects."""
        kinds = []
        for side in sides:
            with suppress(Exception):  # A condition before it may keep the rule from this side.
                kinds.append(type(eval(side, frame.f_globals, frame.f_locals)))
                if not issubclass(kinds[-1], (*self._stand_ins, *self._imitated)):
                    return False
        # The search builds states and logs anew, so even a real one may have lost its identity.
        return len(kinds) < 2 or any(issubclass(one, (*self._stand_ins, tuple)) for one in kinds)


def find_test_of_identity(agree_on: str) -> str | None:
    """Return the first place at which an edited rule of a protocol uses ``id``, or ``is``.

    ``is`` passes only beside None, a truth value, a member of an enum or a class.  The rules are
    all of the user's functions that a node can reach, in whatever module, whether or not they run.
    """
    reached, shipped = CodeDigest(is_of_user), _list_shipped()
    reached.add((step, initial, running_timers))
    places = []
    for function in reached.objects:
        if not (isinstance(function, FunctionType) and has_own_rules(function.__globals__)):
            continue
        code = function.__code__
        file, name = _locate(code)
        is_run = is_run_by(file.removeprefix("poqi_core/"), agree_on)
        if is_run and (file, name) not in shipped and not source.is_generated(function):
            places += [(file, line) for line in _list_identity_lines(function)]
    return "{}, line {}".format(*min(places)) if places else None


def _list_identity_lines(function: FunctionType) -> Iterable[int]:
    code = function.__code__
    with suppress(ValueError):  # A cell can be empty.
        if any(_has_test_of_identity(cell.cell_contents) for cell in function.__closure__ or ()):
            return [code.co_firstlineno]
    try:
        definition = source.definition_of(function)
    except source.UnsupportedError:
        return _scan_bytecode(code, _IDENTITY_NAMES, ("IS_OP",))
    return _Scan(definition, code, function.__globals__).list_identity_lines()


def _has_test_of_identity(value: object) -> bool:
    """Return whether ``value`` is a function such as ``id``, or holds one, as a table does."""
    if isinstance(value, FunctionType | ModuleType | type):  # Their code is scanned by itself.
        return False
    content = CodeDigest(is_of_user)
    content.add(value)
    return any(part is one for part in content.objects for one in _OF_IDENTITY)


def has_own_rules(names: Mapping[str, object]) -> bool:
    """Return whether the module with these global ``names`` is the core's, or the user's."""
    return _has_rules(names) and not _is_library(names, str(names.get("__file__")))


def _has_rules(names: Mapping[str, object]) -> bool:
    module = str(names.get("__name__"))
    package = module.partition(".")[0]
    is_pythons = package in sys.stdlib_module_names or package.startswith("namedtuple_")
    return not (is_pythons or f"{module}.".startswith(_NO_RULES))


def _is_rule(frame: FrameType) -> bool:
    is_generated = frame.f_code.co_qualname.startswith("__create_fn__.")
    return not is_generated and _has_rules(frame.f_globals)


def _is_library(names: Mapping[str, object], file: str) -> bool:
    return "-packages" in file and not f"{names.get('__name__')}.".startswith("poqi_core.")


def _list_shipped() -> set[tuple[str, str]]:
    """Return the file and the qualified name of each function that is as it was shipped."""
    edits = edited_rules()
    return {
        (f"poqi_core/{file}", part)
        for file, digests in read_shipped_digests().items()
        for part in digests["syntax"]
        if f"{file}:{part}" not in edits
    }


def _locate(code: CodeType) -> tuple[str, str]:
    return name_file(code.co_filename), code.co_qualname.partition(".<locals>")[0]


def _list_types(frame: FrameType) -> list[type]:
    """Return the types of the arguments of a call, and of the items of those that are tuples."""
    values = [*frame.f_locals.values()]
    values += [item for value in values if type(value) is tuple for item in value]
    return [*map(type, values)]


def _name_place(code: CodeType, line: int) -> str:
    return f"{name_file(code.co_filename)}, line {line}"


def _refuse_line(code: CodeType, line: int) -> NoReturn:
    raise UnsupportedError(Status.TELLS_STAND_IN, _name_place(code, line))


def _scan_bytecode(
    code: CodeType,
    names: Collection[str] = _TELLING_NAMES,
    operations: Collection[str] = ("IS_OP", "PUSH_EXC_INFO"),
) -> Iterator[int]:
    """Yield the lines with these ``names`` or ``operations``, for a function without source."""
    for part in code, *source.nested_code(code):
        for one in dis.get_instructions(part):
            is_named = one.opcode in dis.hasname and one.argval in names
            is_own_number = (one.opname, one.argval) == ("LOAD_ATTR", "id")  # As in ``node.id``.
            if (is_named and not is_own_number) or one.opname in operations:
                yield (one.positions and one.positions.lineno) or code.co_firstlineno


class _Scan:
    """The scan of one function, with its ``code`` and its global ``names``.

    Attributes:
        arguments: name -> line, for each argument whose type is asked.  Each call must check them.
        identities: each ``is`` that must be checked when it runs.
    """

    def __init__(
        self,
        definition: source.Definition,
        code: CodeType,
        names: Mapping[str, object],
        imitated: Collection[type] = (),
    ) -> None:
        self.arguments: dict[str, int] = {}
        self.identities: list[_Identity] = []
        self._imitated = imitated
        self._parts = [*ast.walk(definition)]
        self._parents = {one: part for part in self._parts for one in ast.iter_child_nodes(part)}
        codes = code, *source.nested_code(code)
        own = {name for one in codes for name in one.co_varnames + one.co_cellvars}
        self._names = vars(builtins) | dict(names) | dict.fromkeys(own, _UNRESOLVED)
        self._names |= dict.fromkeys(code.co_freevars, _UNRESOLVED)
        stored = {
            instruction.argval
            for one in codes
            for instruction in dis.get_instructions(one)
            if instruction.opname.startswith("STORE_")
        }
        stored |= {name for both in stored if isinstance(both, tuple) for name in both}
        inner = {name for one in codes[1:] for name in one.co_varnames + one.co_cellvars}
        self._constant_arguments = set(code.co_varnames[: code.co_argcount]) - stored - inner
        self._messages = {
            name for name in stored if all(map(_is_message, self._list_assigned(name)))
        } - set(code.co_varnames[: code.co_argcount + code.co_kwonlyargcount])

    def list_telling_lines(self) -> Iterator[int]:
        """Yield each line that could tell a stand-in from what it stands for."""
        return iter([getattr(part, "lineno", 0) for part in self._parts if self._tells(part)])

    def list_identity_lines(self) -> list[int]:
        """Return each line that could tell two equal values apart by their identity."""
        return [getattr(part, "lineno", 0) for part in self._parts if self._asks_identity(part)]

    def _asks_identity(self, part: ast.AST) -> bool:
        match part:
            case ast.Compare():
                return any(not any(map(self._is_unique, sides)) for sides in _list_is(part))
            case ast.alias(name) | ast.Attribute(_, ("is_" | "is_not") as name):
                return name in _IDENTITY_NAMES
            case ast.Name() | ast.Attribute():
                return _has_test_of_identity(self._resolve(part))
        return False

    def _list_assigned(self, name: str) -> list[ast.expr | None]:
        """Return the values that a variable is given; None for each that is not plain to see."""
        stores = (one for one in self._parts if isinstance(one, ast.Name) and one.id == name)
        parents = (self._parents[one] for one in stores if isinstance(one.ctx, ast.Store))
        return [one.value if isinstance(one, ast.Assign) else None for one in parents] or [None]

    def _tells(self, part: ast.AST) -> bool:
        match part:
            case ast.Compare():
                return not all(map(self._is_harmless_is, _list_is(part)))
            case ast.ExceptHandler(None):
                return True
            case ast.Try(finalbody=last):  # To leave that block drops the refusal.
                exits = ast.Return, ast.Break, ast.Continue
                return any(isinstance(one, exits) for each in last for one in ast.walk(each))
            case ast.alias(name):
                return name in _TELLING_NAMES
            case ast.Attribute(owner, name) if self._resolve(owner) is object:
                return name != "__setattr__"
            case ast.Attribute(_, "is_" | "is_not"):
                return True
            case ast.Name() | ast.Attribute():
                value = self._resolve(part)
                value = value.func if isinstance(value, partial) else value
                if value is type:
                    return not self._is_harmless_type(self._parents[part])
                return any(value is one for one in _TELLING)
        return False

    def _is_harmless_is(self, sides: Sequence[ast.expr]) -> bool:
        if any(map(self._is_unique, sides)):
            return True
        # To look at a name reads no field of a state.
        steady = sorted(filter(self._is_steady, sides), key=lambda one: type(one) is not ast.Name)
        if steady:
            line = steady[0].lineno
            codes = (
                compile(ast.Expression(one), "", "eval") for one in steady if one.lineno == line
            )
            self.identities.append(_Identity(line, tuple(codes)))
        return bool(steady)

    def _is_steady(self, side: ast.expr) -> bool:
        """Return whether ``side`` has the value that it had when its line began."""
        own = [*ast.walk(side)]
        if side.lineno != side.end_lineno or not all(isinstance(one, _PLAIN) for one in own):
            return False
        names = {one.id for one in own if isinstance(one, ast.Name)}
        is_in_object = not isinstance(side, ast.Name | ast.Constant)
        for part in self._parts:
            if isinstance(part, ast.Global | ast.Nonlocal) and names.intersection(part.names):
                return False
            first = getattr(part, "lineno", 0)
            if first <= side.lineno <= getattr(part, "end_lineno", 0):
                is_store = isinstance(getattr(part, "ctx", None), ast.Store)
                is_call = isinstance(part, ast.Call) and side not in ast.walk(part)
                if is_in_object and (is_call or (is_store and not isinstance(part, ast.Name))):
                    return False
                # Patterns, handlers and definitions bind a name, too.
                bound = getattr(part, "id" if is_store else "name", None)
                if bound in names:
                    return False
        return True

    def _is_unique(self, side: ast.expr) -> bool:
        """Return whether ``side`` is never a stand-in, nor anything for which one stands."""
        if isinstance(side, ast.Call):  # The call of ``type`` is judged by itself.
            return self._resolve(side.func) is type
        value = self._resolve(side)
        return value is None or isinstance(value, bool | Enum | type)

    def _is_harmless_type(self, use: ast.AST) -> bool:
        if isinstance(use, ast.arg | ast.Subscript):  # A type hint.
            return True
        if not (isinstance(use, ast.Call) and self._resolve(use.func) is type and use.args):
            return False
        asked, around = use.args[0], self._parents[use]
        if _is_message(asked) or (isinstance(asked, ast.Name) and asked.id in self._messages):
            return True
        if isinstance(around, ast.Compare):
            sides = [one for one in (around.left, *around.comparators) if one is not use]
            if all(map(self._has_other_classes, sides)):
                return True
        if isinstance(asked, ast.Name) and asked.id in self._constant_arguments:
            self.arguments[asked.id] = use.lineno
            return True
        return False

    def _has_other_classes(self, side: ast.expr) -> bool:
        """Return whether ``side`` is a class, or a collection of classes, none of them imitated."""
        if isinstance(side, ast.Tuple | ast.List | ast.Set):
            return all(map(self._has_other_classes, side.elts))
        value = self._resolve(side)
        classes = value if isinstance(value, tuple | frozenset | set | dict) else [value]
        return all(isinstance(one, type) and one not in self._imitated for one in classes)

    def _resolve(self, part: ast.AST) -> object:
        """Return the value of a constant, or of a name that modules and classes define."""
        match part:
            case ast.Constant(value):
                return value
            case ast.Name(name):
                return self._names.get(name, _UNRESOLVED)
            case ast.Attribute(owner, name):
                if isinstance(holder := self._resolve(owner), ModuleType | type):
                    with suppress(AttributeError):
                        return getattr(holder, name)
        return _UNRESOLVED


def _list_is(part: ast.Compare) -> Iterator[Sequence[ast.expr]]:
    """Yield the two sides of each ``is`` or ``is not`` in a chain of comparisons."""
    for how, sides in zip(part.ops, pairwise([part.left, *part.comparators]), strict=True):
        if isinstance(how, ast.Is | ast.IsNot):
            yield sides


def _is_message(part: ast.expr | None) -> bool:
    return isinstance(part, ast.Attribute) and part.attr == "message"

"""Watch the code that runs on the stand-ins of an abstraction, for what they cannot notice.

A stand-in notices each use that goes through a method.  ``is``, ``type()`` and ``id()`` do not, and
a rule could catch a refusal.  So each function is scanned for these when it is first called, in
whatever module it is.  Left out are the shipped functions, the checker's, Python's own, and those
of an installed library that get neither a node nor a stand-in.

``is`` passes if one side is None, a truth value, a member of an enum or a class.  ``type(x)``
passes if ``x`` is a message, an argument that is no stand-in, or if the result is only compared
with classes for which nothing stands in.
"""

import ast
import builtins
import dis
import operator
import sys
from collections.abc import Collection, Iterator
from contextlib import AbstractContextManager, suppress
from enum import Enum
from functools import partial
from traceback import walk_tb
from types import CellType, CodeType, FrameType, FunctionType, ModuleType
from typing import NoReturn

from poqi_checker.poqi_protocol.results.unreached_lines import watch_edited_lines
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_common import source
from poqi_common.core_edits import edited_rules, read_shipped_digests
from poqi_common.edited_lines import name_file
from poqi_core.node.node_in_step import Node

_TELLING = (type, id, operator.is_, operator.is_not, eval, exec, BaseException)
"""What tells two objects apart without asking them, runs hidden code, or catches a refusal."""
_TELLING_NAMES = {one.__name__ for one in _TELLING}
_INLINE = "<genexpr>", "<listcomp>", "<setcomp>", "<dictcomp>"
"""The code that is scanned with the function around it."""
_NEVER_REFUSED = {
    *("__new__", "__init__", "__getattribute__", "__setattr__", "__delattr__"),
    *("__init_subclass__", "__subclasshook__", "__class_getitem__"),
}
_NO_RULES = "poqi_checker.", "poqi_common.", "poqi_core.runs."
_UNRESOLVED = object()


class UnsupportedError(BaseException):
    """The abstraction cannot follow the rules.  It is no ``Exception``, so that no rule catches it.

    Attributes:
        status: what that makes of the properties.
    """

    def __init__(self, status: Status, place: str = "") -> None:
        self.status, self._place = status, place

    @property
    def place(self) -> str:
        """The file and the line of the rule that was running, or else empty."""
        frames = [*walk_tb((self.__cause__ or self).__traceback__)]
        rules = [(frame.f_code, line) for frame, line in frames if _is_rule(frame)]
        return self._place or (_name_place(*rules[-1]) if rules else "")


def refuse_other_uses(stand_in: type, status: Status) -> None:
    """Give a class each special method of numbers and tuples that it lacks, as a refusal."""

    def refuse(*_: object) -> NoReturn:
        raise UnsupportedError(status)

    usual = {name for kind in (int, tuple) for name in dir(kind) if callable(getattr(kind, name))}
    for name in {*usual, "__getattr__"} - _NEVER_REFUSED - {"__class__"}:
        if name.startswith("__") and vars(stand_in).get(name) is None:
            setattr(stand_in, name, refuse)


class RuleWatch:
    """The scan, and the edited lines that have run.

    ``stand_ins`` are classes whose objects a rule gets in place of those of the ``imitated`` ones.
    """

    def __init__(self, stand_ins: Collection[type], imitated: Collection[type]) -> None:
        self._stand_ins, self._imitated = stand_ins, imitated
        self._lines = watch_edited_lines("label")
        self._edited_lines = self._lines.list_unreached()
        edits = edited_rules()
        self._shipped = {
            (f"poqi_core/{file}", part)
            for file, digests in read_shipped_digests().items()
            for part in digests["syntax"]
            if f"{file}:{part}" not in edits
        }
        self._scanned: dict[int, tuple[CodeType, dict[str, int]]] = {}
        """The identity of some code -> that code, and each argument whose type it asks, by line."""

    def watching(self) -> AbstractContextManager[None]:
        """Watch the block; it raises :class:`UnsupportedError` if a rule could tell a stand-in."""
        return self._lines.tracing(self._on_call)

    def list_taken_lines(self) -> tuple[int, ...]:
        """Return the edited lines that have run, as indices into all of them."""
        left = set(self._lines.list_unreached())
        return tuple(index for index, line in enumerate(self._edited_lines) if line not in left)

    def _on_call(self, frame: FrameType) -> bool:
        """Check a call, and return whether later calls of its code must be checked too."""
        code = frame.f_code
        if id(code) not in self._scanned:
            if _is_library(frame) and {Node, *self._stand_ins}.isdisjoint(_list_types(frame)):
                return True  # Such as the stream to which a rule prints in a notebook.
            self._scanned[id(code)] = code, self._scan(frame)
        for name, line in self._scanned[id(code)][1].items():
            if type(frame.f_locals.get(name)) in self._stand_ins:
                _refuse_line(code, line)
        return bool(self._scanned[id(code)][1])

    def _scan(self, frame: FrameType) -> dict[str, int]:
        code = frame.f_code
        place = name_file(code.co_filename), code.co_qualname.partition(".<locals>")[0]
        if not _is_rule(frame) or place in self._shipped or code.co_name in _INLINE:
            return {}
        cells = tuple(CellType() for _ in code.co_freevars)
        try:
            definition = source.definition_of(FunctionType(code, frame.f_globals, closure=cells))
        except source.UnsupportedError:
            lines, arguments = _scan_bytecode(code), {}
        else:
            scan = _Scan(definition, frame, self._imitated)
            lines, arguments = scan.list_telling_lines(), scan.arguments
        for line in sorted(lines):
            _refuse_line(code, line)
        return arguments


def _is_rule(frame: FrameType) -> bool:
    module = str(frame.f_globals.get("__name__"))
    package = module.partition(".")[0]
    is_generated = frame.f_code.co_qualname.startswith("__create_fn__.")
    is_pythons = package in sys.stdlib_module_names or package.startswith("namedtuple_")
    return not (is_generated or is_pythons or f"{module}.".startswith(_NO_RULES))


def _is_library(frame: FrameType) -> bool:
    is_core = str(frame.f_globals.get("__name__")).startswith("poqi_core.")
    return "-packages" in frame.f_code.co_filename and not is_core


def _list_types(frame: FrameType) -> list[type]:
    """Return the types of the arguments of a call, and of the items of those that are tuples."""
    values = [*frame.f_locals.values()]
    values += [item for value in values if type(value) is tuple for item in value]
    return [*map(type, values)]


def _name_place(code: CodeType, line: int) -> str:
    return f"{name_file(code.co_filename)}, line {line}"


def _refuse_line(code: CodeType, line: int) -> NoReturn:
    raise UnsupportedError(Status.TELLS_STAND_IN, _name_place(code, line))


def _scan_bytecode(code: CodeType) -> Iterator[int]:
    """Yield the lines that may tell a stand-in, in a function whose source is gone."""
    for part in code, *source.nested_code(code):
        for one in dis.get_instructions(part):
            is_named = one.opcode in dis.hasname and one.argval in _TELLING_NAMES
            if is_named or one.opname in ("IS_OP", "PUSH_EXC_INFO"):
                yield (one.positions and one.positions.lineno) or code.co_firstlineno


class _Scan:
    """The scan of one function, which is being called in ``frame``.

    Attributes:
        arguments: name -> line, for each argument whose type is asked.  Each call must check them.
    """

    def __init__(
        self, definition: source.Definition, frame: FrameType, imitated: Collection[type]
    ) -> None:
        self.arguments: dict[str, int] = {}
        self._imitated = imitated
        self._parts = [*ast.walk(definition)]
        self._parents = {one: part for part in self._parts for one in ast.iter_child_nodes(part)}
        code = frame.f_code
        codes = code, *source.nested_code(code)
        own = {name for one in codes for name in one.co_varnames + one.co_cellvars}
        self._names = vars(builtins) | frame.f_globals | dict.fromkeys(own, _UNRESOLVED)
        self._names |= dict.fromkeys(code.co_freevars, _UNRESOLVED)
        stored = {
            step.argval
            for one in codes
            for step in dis.get_instructions(one)
            if step.opname.startswith("STORE_")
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

    def _list_assigned(self, name: str) -> list[ast.expr | None]:
        """Return the values that a variable is given; None for each that is not plain to see."""
        stores = (one for one in self._parts if isinstance(one, ast.Name) and one.id == name)
        parents = (self._parents[one] for one in stores if isinstance(one.ctx, ast.Store))
        return [one.value if isinstance(one, ast.Assign) else None for one in parents] or [None]

    def _tells(self, part: ast.AST) -> bool:
        match part:
            case ast.Compare(left, comparisons, others):
                return any(
                    isinstance(how, ast.Is | ast.IsNot) and not any(map(self._is_unique, sides))
                    for how, *sides in zip(comparisons, [left, *others], others, strict=False)
                )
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


def _is_message(part: ast.expr | None) -> bool:
    return isinstance(part, ast.Attribute) and part.attr == "message"

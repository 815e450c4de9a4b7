"""Whether functions give the same result in every process, judged from their syntax.

A proof may put "some function of the arguments" in place of a call.  That is wrong if the call
reads a clock, a log level or the hash of a text, or remembers earlier calls.  The executor sees
only the paths that it runs, and not all Python.  This check reads all code that can be reached:
the globals that a function names, the statements that have computed these, and each member of a
reached class whose name it mentions.  It accepts only what it knows to be pure.
"""

import ast
import builtins
import dataclasses
import dis
import logging
import sys
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum, EnumType
from fractions import Fraction
from functools import cached_property
from itertools import pairwise
from types import (
    BuiltinFunctionType,
    FunctionType,
    GetSetDescriptorType,
    MemberDescriptorType,
    MethodType,
    ModuleType,
    NoneType,
    UnionType,
)
from typing import NamedTuple

from poqi_checker.symbolic.import_time import Globals, Imported, origins_of
from poqi_checker.symbolic.log_calls import LOG_CALLS, check_keywords, check_logger
from poqi_common.fingerprint import Name, name_of
from poqi_common.source import (
    ANNOTATION_METHODS,
    Definition,
    UnsupportedError,
    definition_of,
    is_of_python,
    is_reserved,
    nested_code,
)

_PURE_MODULES = frozenset(
    {"abc", "bisect", "builtins", "collections", "dataclasses", "enum", "fractions", "functools"}
    | {"heapq", "itertools", "math", "numbers", "operator", "statistics", "typing"}
)
_IMPURE_NAMES = frozenset(
    {"__import__", "breakpoint", "cache", "compile", "delattr", "dir", "eval", "exec", "globals"}
    | {"hash", "id", "input", "locals", "lru_cache", "open", "setattr", "vars"}
    | {"attrgetter", "methodcaller", "NormalDist"}
)
"""What the pure modules have that reads more than its arguments, or hides what it reads."""
_MODULES_OF_THE_PROCESS = "os", "sys", "time"
"""The modules whose numbers and lists, such as ``time.timezone``, are no constants."""
_PLAIN_SPECIALS = "__abs__", "__class__", "__init__", "__name__", "__new__"
_CONSTANTS = NoneType, bool, int, float, str, bytes, Fraction, range, UnionType
_READING_METHODS = "count", "get", "index", "items", "keys", "values"
_WITHOUT_ORDER = all, any, bool, len, max, min, sorted
"""The functions whose result does not depend on the order of a set, if they have no ``key``."""
_NOT_CALLED = (*ANNOTATION_METHODS, "__getstate__", "__setstate__")
_UNKNOWN = object()


class Impurity(NamedTuple):
    """What a line does that may differ between processes, or between calls."""

    what: str
    file: str
    line: int


def impurity_of(functions: Iterable[object], records: Sequence[object] = ()) -> Impurity | None:
    """Return why one of ``functions`` may depend on more than its arguments; None if none can.

    ``records`` are the arguments whose methods the functions may call.
    """
    reach = _Reach()
    try:
        reach.read_all(functions, records)
    except UnsupportedError as error:
        return Impurity(str(error), *reach.place)
    return None


def code_behind(functions: Iterable[object], records: Sequence[object] = ()) -> set[Name]:
    """Return the functions and classes that :func:`impurity_of` reads.

    Raises:
        UnsupportedError: they are not known to be pure.
    """
    reach = _Reach()
    reach.read_all(functions, records)
    return set(map(name_of, reach.definitions))


def _differs(what: str) -> UnsupportedError:
    return UnsupportedError(f"{what}, which may differ in other processes or calls")


class _Reach:
    """The functions and classes that have been met, and the attributes that are mentioned."""

    def __init__(self) -> None:
        self.place = "", 0
        self.attributes: set[str] = set()
        self._waiting: list[FunctionType] = []
        self._classes: list[type] = []
        self.definitions: set[type | FunctionType] = set()
        self._followed: set[tuple[int, str, str]] = set()

    def follow(self, name: str, module: Globals, cell: str = "") -> None:
        """Read the code that has computed a global; a notebook has it in the file ``cell``."""
        home = str(module.get("__name__")).partition(".")[0]
        if home in _MODULES_OF_THE_PROCESS and name != "maxsize":
            raise _differs(f"uses {home}.{name}")
        if home in sys.stdlib_module_names:
            return
        place = self.place
        for file in dict.fromkeys(filter(None, (str(module.get("__file__") or ""), cell))):
            if (id(module), name, file) not in self._followed:
                self._followed.add((id(module), name, file))
                for origin in origins_of(name, module, file):
                    if isinstance(origin, Imported):
                        self.follow(origin.name, origin.module)
                    else:
                        _ImportTimeCode(self, origin, module, file).read()
                    self.place = place

    def add(self, value: object) -> None:
        """Refuse a value that is not a constant, and note the code that comes with it."""
        if type(value) in _CONSTANTS:
            return
        if isinstance(value, type | FunctionType) and not _is_standard(value):
            if value not in self.definitions:
                self.definitions.add(value)
                self._add_definition(value)
        elif isinstance(value, Enum):
            self.add(type(value))
        elif isinstance(value, tuple) or _is_frozen_record(value):
            for part in (type(value), *_parts_of(value)):
                self.add(part)
        elif not (callable(value) and _is_pure_standard(value)):
            raise _differs(f"uses {getattr(value, '__name__', f'a {type(value).__name__}')}")

    def _add_definition(self, definition: type | FunctionType) -> None:
        if isinstance(definition, FunctionType):
            self._waiting.append(definition)
            return
        self._classes.append(definition)
        module = sys.modules.get(definition.__module__)
        if module is not None and "<locals>" not in definition.__qualname__:
            self.follow(definition.__qualname__.partition(".")[0], vars(module))
        for base in (*definition.__bases__, type(definition)):
            self.add(base)

    def read_all(self, functions: Iterable[object], records: Sequence[object]) -> None:
        """Read ``functions``, and all that they lead to."""
        self.add((*functions, *records))
        while self._waiting:
            while self._waiting:
                _Body(self, self._waiting.pop()).read()
            for cls in self._classes:
                self._add_members(cls)
        # A record keeps the value of a cached property for later calls.
        for record in records:
            for name in sorted(self.attributes):
                if isinstance(getattr(type(record), name, None), cached_property):
                    self.add(getattr(record, name))

    def _add_members(self, cls: type) -> None:
        for name, member in vars(cls).items():
            if is_reserved(name):  # Python calls a special method without naming it.
                is_used = _is_code(member) and name not in _NOT_CALLED
                # A record's check of its fields runs only where the class is called.
                is_used &= name != "__post_init__" or cls.__name__ in self.attributes
            else:
                is_used = name in self.attributes
            if is_used and not (is_of_python(member) or _is_field(member)):
                self.add(function_in(member))


def _is_code(member: object) -> bool:
    """Return whether a member of a class runs if it is used; a class only names a type."""
    is_wrapped = function_in(member) is not member
    return is_wrapped or (callable(member) and not isinstance(member, type))


def _is_field(member: object) -> bool:
    is_slot = isinstance(member, GetSetDescriptorType | MemberDescriptorType)
    return is_slot or type(member).__name__ == "_tuplegetter"


def function_in(member: object) -> object:
    """Return the functions behind a member of a class, such as a property; or else the member."""
    if isinstance(member, property):
        return member.fget, member.fset
    if isinstance(member, cached_property):
        return member.func
    return member.__func__ if isinstance(member, staticmethod | classmethod) else member


def _is_frozen_record(value: object) -> bool:
    return bool(getattr(getattr(type(value), "__dataclass_params__", None), "frozen", False))


def _parts_of(value: object) -> Iterable[object]:
    if dataclasses.is_dataclass(value):
        return [getattr(value, field.name) for field in dataclasses.fields(value)]
    assert isinstance(value, tuple)
    return value


def _home_of(value: object) -> str:
    """Return the package of a function or class; for a method of a class, that of the class."""
    owner = getattr(value, "__objclass__", None) or getattr(value, "__self__", None)
    if owner is not None and not isinstance(owner, ModuleType):
        return _home_of(owner) if isinstance(owner, type) else ""
    return str(getattr(value, "__module__", "")).partition(".")[0].lstrip("_")


def _is_standard(definition: type | FunctionType) -> bool:
    if isinstance(definition, FunctionType):
        return is_of_python(definition)
    return _home_of(definition) in sys.stdlib_module_names


def _is_pure_standard(value: object) -> bool:
    name = getattr(value, "__name__", None)
    is_known = name is not None and name not in _IMPURE_NAMES and value not in (set, frozenset)
    return is_known and _home_of(value) in _PURE_MODULES and not hasattr(value, "cache_info")


class _Code:
    """Reads some syntax, whose globals are those of ``module``."""

    def __init__(self, reach: _Reach, parts: Sequence[ast.AST], module: Globals, file: str) -> None:
        self._reach = reach
        self._module = module
        self._file = file
        self._nodes = [node for part in parts for node in _walk(part)]
        self._parents = {
            child: node for node in self._nodes for child in ast.iter_child_nodes(node)
        }
        self._locals: set[str] = set()
        self._outer = {**vars(builtins), **module}

    def read(self) -> None:
        """Refuse what is not known to be pure, and note what the code leads to."""
        for node in self._nodes:
            if isinstance(node, ast.stmt | ast.expr):
                self._reach.place = self._file, node.lineno
                self._read(node)
                if self._is_set(node):
                    self._check_without_order(node)
                self._follow(node)

    def _read(self, node: ast.stmt | ast.expr) -> None:
        raise NotImplementedError

    def _note_attribute(self, node: ast.Attribute) -> None:
        self._reach.attributes.add(node.attr)
        if node.attr.startswith("__") and node.attr not in _PLAIN_SPECIALS:
            raise _differs(f"reads {node.attr}")

    def _follow(self, node: ast.stmt | ast.expr) -> None:
        if isinstance(node, ast.Name) and node.id not in self._locals and node.id in self._module:
            self._reach.follow(node.id, self._module, self._file)
        if isinstance(node, ast.Attribute):
            owner = self._resolved(node.value)
            if isinstance(owner, ModuleType):
                self._reach.follow(node.attr, vars(owner))

    def _resolved(self, node: ast.AST | None) -> object:
        """Return the value of a global name, or of an attribute of a module."""
        if isinstance(node, ast.Name) and node.id not in self._locals:
            return self._outer.get(node.id, _UNKNOWN)
        if isinstance(node, ast.Attribute):
            owner = self._resolved(node.value)
            if isinstance(owner, ModuleType):
                return getattr(owner, node.attr, _UNKNOWN)
        return _UNKNOWN

    # Sets.  The order of texts and of members of enums in a set differs between processes.

    def _is_set(self, node: ast.AST) -> bool:
        if isinstance(node, ast.Call):
            return self._resolved(node.func) in (set, frozenset)
        if isinstance(node, ast.BinOp):  # The keys of dictionaries have the operators of a set.
            sides = node.left, node.right
            return any(self._may_be_view(side) or self._is_set(side) for side in sides)
        is_display = isinstance(node, ast.Set | ast.SetComp)
        return is_display or isinstance(self._resolved(node), set | frozenset)

    def _may_be_view(self, node: ast.AST) -> bool:
        if not isinstance(node, ast.Name):
            return _is_view(node)
        names = (other for other in self._nodes if isinstance(other, ast.Name))
        assignments = (self._parents.get(name) for name in names if name.id == node.id)
        return any(_is_view(getattr(assignment, "value", node)) for assignment in assignments)

    def _check_without_order(self, node: ast.AST) -> None:
        parent = self._parents.get(node)
        uses = [node]
        if isinstance(parent, ast.Assign | ast.AnnAssign):
            targets = parent.targets if isinstance(parent, ast.Assign) else [parent.target]
            if len(targets) == 1 and isinstance(targets[0], ast.Name):
                uses = self._reads_of(targets[0].id)
        if not all(map(self._ignores_order, uses)):
            raise UnsupportedError("may depend on the order of a set")

    def _reads_of(self, variable: str) -> list[ast.AST]:
        names = (node for node in self._nodes if isinstance(node, ast.Name))
        return [name for name in names if name.id == variable and isinstance(name.ctx, ast.Load)]

    def _ignores_order(self, node: ast.AST) -> bool:
        parent = self._parents.get(node)
        if isinstance(parent, ast.Call):
            has_key = any(keyword.arg in ("key", None) for keyword in parent.keywords)
            is_only = parent.args == [node] and not has_key
            is_unordered = self._resolved(parent.func) in _WITHOUT_ORDER or self._is_set(parent)
            return is_only and is_unordered
        if isinstance(parent, ast.comprehension):  # Its result has the set's order.
            return self._ignores_order(self._parents[parent])
        if isinstance(parent, ast.BinOp):
            return self._is_set(parent) or self._ignores_order(parent)
        if isinstance(parent, ast.Attribute):
            return parent.attr in ("add", "discard", "issubset", "issuperset", "isdisjoint")
        return isinstance(parent, ast.Compare | ast.UnaryOp | ast.If | ast.While)

    # Logging

    def _is_log_call(self, node: ast.AST | None) -> bool:
        if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute | ast.Name)):
            return False
        if any(self._resolved(node.func) is getattr(logging, name) for name in LOG_CALLS):
            return True
        if not isinstance(node.func, ast.Attribute) or node.func.attr not in LOG_CALLS:
            return False
        owner = node.func.value
        is_got = isinstance(owner, ast.Call) and self._resolved(owner.func) is logging.getLogger
        return is_got or isinstance(self._resolved(owner), logging.Logger)

    def _check_use_of_logger(self, logger: ast.AST | None) -> None:
        """Accept a log call, and a test of the level that guards nothing but log calls."""
        method = None if logger is None else self._parents.get(logger)
        call = None if method is None else self._parents.get(method)
        if isinstance(call, ast.Call) and self._is_log_call(call):
            check_keywords(str(keyword.arg) for keyword in call.keywords)
            return
        guard = None if call is None else self._parents.get(call)
        while isinstance(guard, ast.BoolOp):
            guard = self._parents.get(guard)
        asks_level = isinstance(method, ast.Attribute) and method.attr == "isEnabledFor"
        if not (asks_level and isinstance(guard, ast.If) and self._only_logs(guard)):
            raise UnsupportedError("depends on the log level, or on the state of a logger")

    def _only_logs(self, guard: ast.If) -> bool:
        statements = *guard.body, *guard.orelse
        lines = [statement.value for statement in statements if isinstance(statement, ast.Expr)]
        if len(lines) < len(statements) or not all(map(self._is_log_call, lines)):
            return False
        # Whether the arguments are evaluated depends on the level, so they must change nothing.
        for node in ast.walk(guard):
            if isinstance(node, ast.NamedExpr | ast.Yield | ast.YieldFrom):
                return False
            if isinstance(node, ast.Call) and node not in lines:
                is_of_logging = getattr(node.func, "attr", "") in ("getLogger", "isEnabledFor")
                if not (is_of_logging or self._resolved(node.func) in (len, repr, str)):
                    return False
        return True


class _Body(_Code):
    """Reads the body of one function."""

    def __init__(self, reach: _Reach, function: FunctionType) -> None:
        code = function.__code__
        reach.place = code.co_filename, code.co_firstlineno
        definition = definition_of(function)
        body = definition.body if isinstance(definition.body, list) else [definition.body]
        super().__init__(reach, body, function.__globals__, code.co_filename)
        self._function = function
        self._defaults = *definition.args.defaults, *definition.args.kw_defaults
        self._self = code.co_varnames[:1] if "." in code.co_qualname else ()
        self._may_change_self = self._is_of_an_instance(definition)
        codes = code, *nested_code(code)
        self._locals = {name for inner in codes for name in inner.co_varnames + inner.co_cellvars}
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            self._outer[name] = cell.cell_contents
        # A name is also a global if only an inner scope, such as a comprehension, assigns it.
        for inner in codes:
            for instruction in dis.get_instructions(inner):
                if instruction.opname == "LOAD_GLOBAL":
                    self._locals.discard(instruction.argval)

    def _is_of_an_instance(self, definition: Definition) -> bool:
        """Return False if the first argument may outlast the call, as a class or an enum does."""
        *owners, name = self._function.__code__.co_qualname.split(".")
        if not owners or owners[-1] == "<locals>" or name == "__new__":
            return False
        decorators = set(map(self._resolved, getattr(definition, "decorator_list", ())))
        is_of_enum = isinstance(self._outer.get(owners[0]), EnumType) and name != "__init__"
        return decorators.isdisjoint((classmethod, staticmethod)) and not is_of_enum

    def read(self) -> None:
        function = self._function
        self._reach.add((function.__defaults__, *(function.__kwdefaults__ or {}).values()))
        for default in filter(None, self._defaults):
            _ImportTimeCode(self._reach, default, self._module, self._file).read()
        super().read()

    def _read(self, node: ast.stmt | ast.expr) -> None:
        if isinstance(node, ast.Global | ast.Nonlocal):
            raise UnsupportedError("changes a global value")
        if isinstance(node, ast.Import | ast.ImportFrom):
            raise UnsupportedError("uses the syntax Import")
        if isinstance(node, ast.Attribute):
            self._read_attribute(node)
        if isinstance(node, ast.Compare):
            self._check_identities(node)
        value = self._resolved(node)
        if value is not _UNKNOWN:
            self._read_global(node, value)

    def _check_identities(self, node: ast.Compare) -> None:
        """Refuse ``is`` between two variables: equal values can be one object at only one node."""
        for operator, sides in zip(node.ops, pairwise([node.left, *node.comparators]), strict=True):
            if isinstance(operator, ast.Is | ast.IsNot) and not any(map(self._is_singleton, sides)):
                raise _differs("asks whether two values are one object")

    def _is_singleton(self, node: ast.expr) -> bool:
        if isinstance(node, ast.Constant):
            return type(node.value) in (NoneType, bool)
        is_member = isinstance(node, ast.Attribute) and type(self._resolved(node.value)) is EnumType
        return is_member or isinstance(self._resolved(node), type | Enum)

    def _read_attribute(self, node: ast.Attribute) -> None:
        self._note_attribute(node)
        is_of_self = isinstance(node.value, ast.Name) and node.value.id in self._self
        if not (isinstance(node.ctx, ast.Load) or (is_of_self and self._may_change_self)):
            raise _differs(f"sets {ast.unparse(node)}")

    def _read_global(self, node: ast.expr | ast.stmt, value: object) -> None:
        parent = self._parents.get(node)
        is_called = isinstance(parent, ast.Call) and parent.func is node
        if isinstance(value, ModuleType) and isinstance(parent, ast.Attribute):
            return  # The attribute is read by itself.
        if isinstance(value, logging.Logger):
            check_logger(value)
            self._check_use_of_logger(node)
        elif value is logging.getLogger and is_called:
            self._check_use_of_logger(parent)
        elif self._is_log_call(parent) and is_called:
            assert isinstance(parent, ast.Call)
            check_keywords(str(keyword.arg) for keyword in parent.keywords)
        elif value is getattr and is_called:
            assert isinstance(parent, ast.Call)
            self._read_getattr(parent)
        elif value is getattr:
            raise _differs("passes on getattr")
        elif isinstance(value, dict | list | set | frozenset):
            self._read_table(node, value)
        elif not ((value is set or value is frozenset) and is_called):
            if isinstance(value, type) and is_called:
                self._reach.attributes.add(value.__name__)
            self._reach.add(value)

    def _read_getattr(self, call: ast.Call) -> None:
        match call.args:
            case [_, ast.Constant(str(name)), *_] if not name.startswith("__"):
                self._reach.attributes.add(name)
            case [ast.Name(owner), _] if owner in self._self:  # It may be any member of the class.
                cls = self._outer.get(self._function.__code__.co_qualname.partition(".")[0])
                self._reach.attributes.update(dir(cls))
            case _:
                raise _differs("reads an attribute whose name is not a plain constant")

    def _read_table(self, node: ast.AST, table: Iterable[object]) -> None:
        """Accept a global container of constants where it is only looked into."""
        parent = self._parents.get(node)
        is_read = (
            (isinstance(parent, ast.Subscript) and isinstance(parent.ctx, ast.Load))
            or (isinstance(parent, ast.Attribute) and parent.attr in _READING_METHODS)
            or isinstance(parent, ast.Compare | ast.For | ast.comprehension)
            or self._ignores_order(node)
        )
        # A defaultdict, for one, changes as it is read.
        if not (is_read and type(table) in (dict, list, set, frozenset)):
            raise _differs(f"changes or passes on the global {ast.unparse(node)}")
        self._reach.add(tuple(table.items() if isinstance(table, dict) else table))


class _ImportTimeCode(_Code):
    """Reads code that runs once, at import.  So it may fill tables, and set attributes."""

    def __init__(self, reach: _Reach, code: ast.AST, module: Globals, file: str) -> None:
        super().__init__(reach, [code], module, file)
        for node in self._nodes:
            if isinstance(node, ast.arg):
                self._locals.add(node.arg)
            if isinstance(node, ast.comprehension):
                targets = ast.walk(node.target)
                self._locals |= {name.id for name in targets if isinstance(name, ast.Name)}

    def _read(self, node: ast.stmt | ast.expr) -> None:
        if isinstance(node, ast.Attribute):
            self._note_attribute(node)
        if not isinstance(getattr(node, "ctx", None), ast.Load):
            return
        value = self._resolved(node)
        parent = self._parents.get(node)
        if value is logging.getLogger or isinstance(value, logging.Logger):
            logger = parent if value is logging.getLogger else node
            is_stored = logger and isinstance(self._parents.get(logger), ast.Assign | ast.AnnAssign)
            if not is_stored:
                self._check_use_of_logger(logger)
        # Any other value is a global, which is judged by the code that has computed it.
        elif isinstance(value, type | FunctionType | BuiltinFunctionType | MethodType):
            if not (parent and self._is_set(parent)):
                self._reach.add(value)


def _is_view(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("items", "keys")


def _walk(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes of a tree, without the type hints of variables, which are not evaluated."""
    yield node
    for child in ast.iter_child_nodes(node):
        if child is not getattr(node, "annotation", None):
            yield from _walk(child)

"""Check that the code which the interpreter does not follow can change nothing that it knows.

Such code never gets the node, and its results are unknown.  But it could set a global or an
attribute, change a table, or find the node through Python's frames.  So every object that the
interpreter forgets is read here, with all that it leads to: the globals that a function names, and
every member of a class.  Only the listed syntax and the listed functions of Python are accepted.
"""

import ast
import bisect
import collections
import dataclasses
import enum
import functools
import heapq
import itertools
import logging
import math
import operator
import statistics
import sys
import typing
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from types import FunctionType, GetSetDescriptorType, ModuleType, UnionType

from poqi_checker.poqi_protocol.text_proof.records import MISSING, is_field, member_of
from poqi_checker.poqi_protocol.text_proof.values import SCALARS, TABLES, Place, UnreadableError
from poqi_checker.symbolic.log_calls import LOG_CALLS
from poqi_checker.symbolic.purity import function_in
from poqi_common import source
from poqi_common.watching_members import members_of

READING_METHODS = "count", "get", "index", "items", "keys", "values"
"""The methods with which rules may look into a table."""

_READERS = all, any, dict, enumerate, frozenset, len, list, max, min, set, sorted, sum, tuple
_HARMLESS = (
    *_READERS,
    *(abs, bin, bool, callable, divmod, filter, float, format, int, isinstance, issubclass, iter),
    *(map, next, object, pow, print, range, repr, reversed, round, slice, str, type, zip),
    *(Fraction, collections.Counter, collections.defaultdict, collections.deque),
    *(dataclasses.fields, dataclasses.replace, functools.partial, functools.reduce),
    *(enum.Enum, enum.EnumType, enum.Flag, enum.IntEnum, enum.ReprEnum, enum.StrEnum),
    *(operator.add, operator.and_, operator.itemgetter, operator.mul, operator.or_),
    *(statistics.mean, statistics.median, statistics.mode, statistics.multimode),
    *(typing.Generic, typing.cast, typing.get_args, type(None), NotImplemented, Ellipsis),
    *(logging.getLogger, *(getattr(logging, name) for name in LOG_CALLS)),
    *(
        member
        for module in (bisect, heapq, itertools, math)
        for name, member in vars(module).items()
        if not name.startswith("_")
    ),
)
"""What Python has that changes at most its arguments, and does not look into the program."""
_HARMLESS_IDS = frozenset(map(id, _HARMLESS))

_MODULES = frozenset(
    {"bisect", "collections", "dataclasses", "fractions", "functools", "heapq", "itertools"}
    | {"logging", "math", "operator", "statistics", "typing"}
)
_CONSTANTS = *SCALARS, float, bytes, Fraction, range, logging.Logger, logging.RootLogger
_CACHE = type(functools.cache(len))

_SYNTAX = (
    *(ast.Assign, ast.AnnAssign, ast.AugAssign, ast.Assert, ast.Break, ast.Continue, ast.Delete),
    *(ast.Expr, ast.For, ast.FunctionDef, ast.If, ast.Match, ast.Pass, ast.Raise, ast.Return),
    *(ast.While, ast.Attribute, ast.BinOp, ast.BoolOp, ast.Call, ast.Compare, ast.Constant),
    *(ast.Dict, ast.DictComp, ast.FormattedValue, ast.GeneratorExp, ast.IfExp, ast.JoinedStr),
    *(ast.Lambda, ast.List, ast.ListComp, ast.Name, ast.NamedExpr, ast.Set, ast.SetComp),
    *(ast.Slice, ast.Starred, ast.Subscript, ast.Tuple, ast.UnaryOp, ast.Yield, ast.YieldFrom),
)

_PLAIN_SPECIALS = "__class__", "__name__", "__slots__"
_OF_FRAMES = (
    *("ag_code", "ag_frame", "cr_code", "cr_frame", "gi_code", "gi_frame", "tb_frame"),
    *("f_back", "f_builtins", "f_code", "f_globals", "f_locals"),
)
_MAKERS_OF_CLASSES = "collections", "dataclasses", "enum", "reprlib", "typing"
_NEVER_RUN = (
    *source.ANNOTATION_METHODS,
    "__doc__",
    "__getstate__",
    "__setstate__",
    "_field_defaults",
)

_OF_CONFIGURATION = "poqi_core.config", "poqi_core.readings"
_READS_ANY_ATTRIBUTE = "value"
"""``Readings.value`` is a ``getattr``, so only the modules of the configuration may use it."""


def check_attribute(name: str) -> None:
    """Refuse an attribute that leads into Python's own workings."""
    is_inner = name.startswith("__") or source.is_reserved(name) or name in _OF_FRAMES
    if is_inner and name not in _PLAIN_SPECIALS:
        raise UnreadableError(f"the attribute {name} is used")


def global_of(function: FunctionType, name: str) -> object:
    """Return the value of a global or built-in name in ``function``, or :data:`.MISSING`."""
    built_in: dict[str, object] = getattr(function, "__builtins__")  # noqa: B009
    return function.__globals__.get(name, built_in.get(name, MISSING))


def attribute_of(module: ModuleType, name: str) -> object:
    """Return a member of a module that rules may use."""
    check_attribute(name)
    home = module.__name__.partition(".")[0]
    is_foreign = home in sys.stdlib_module_names and home not in _MODULES
    if is_foreign or type(module) is not ModuleType or name not in vars(module):
        raise UnreadableError(f"{module.__name__}.{name} is used")
    return vars(module)[name]


def syntax_of(function: FunctionType) -> list[ast.stmt]:
    """Return the statements of the very code that ``function`` runs."""
    code = function.__code__
    place = Place(code.co_filename, code.co_firstlineno)
    if code.co_freevars:
        raise UnreadableError(f"{code.co_name} uses the variables of another function", place)
    try:
        definition = source.definition_of(function)
    except source.UnsupportedError:
        raise UnreadableError(f"{code.co_name} runs other code than its source", place) from None
    if isinstance(definition, ast.Lambda):
        return [ast.copy_location(ast.Return(definition.body), definition.body)]
    return definition.body


def list_content(table: object) -> list[object]:
    """Return all that can be read from a table."""
    assert isinstance(table, TABLES)
    return [*table, *(table.values() if isinstance(table, dict) else ())]


def walk(part: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes of a tree, without the hints of variables, which are never evaluated."""
    yield part
    hint = part.annotation if isinstance(part, ast.AnnAssign) else None
    for child in ast.iter_child_nodes(part):
        if child is not hint:
            yield from walk(child)


class Unfollowed:
    """The objects and the syntax that code may use which the interpreter does not follow."""

    def __init__(self) -> None:
        self._objects: dict[int, object] = {}
        self._parts: set[tuple[ast.AST, FunctionType]] = set()
        self._waiting = collections.deque[tuple[object, tuple[Place, ...]]]()

    def add(self, value: object, *places: Place) -> None:
        """Note that such code may get ``value``, from the line in ``places``."""
        if type(value) not in _CONSTANTS and id(value) not in self._objects:
            self._objects[id(value)] = value
            self._waiting.append((value, places))

    def add_syntax(self, part: ast.AST, function: FunctionType) -> None:
        """Note that a ``part`` of ``function`` is not followed."""
        if (part, function) not in self._parts:
            self._parts.add((part, function))
            self._waiting.append((_Code(self, function, [part]), ()))

    @staticmethod
    def mention(name: str) -> None:
        """Refuse an attribute that must not be read of an unknown value."""
        check_attribute(name)
        if name == _READS_ANY_ATTRIBUTE:
            raise UnreadableError(f"the attribute {name} of an unknown value is used")

    def check(self) -> None:
        """Refuse whatever has been noted, unless it is known to be harmless."""
        while self._waiting:
            value, places = self._waiting.popleft()
            try:
                if isinstance(value, _Code):
                    value.read()
                else:
                    for part in self._list_parts(value):
                        self.add(part, *places)
            except UnreadableError as error:
                error.places += places
                raise

    def _list_parts(self, value: object) -> Iterable[object]:
        kind = type(value)
        if id(value) in _HARMLESS_IDS:
            return ()
        if isinstance(value, FunctionType) and not source.is_of_python(value):
            _Code(self, value, syntax_of(value)).read()
            return *_list_defaults(value), *vars(value).values()
        if isinstance(value, type):
            return _list_members(value, self)
        if isinstance(value, enum.Enum):
            own = (one for name, one in vars(value).items() if not source.is_reserved(name))
            return kind, value._value_, *own
        if kind in (tuple, frozenset, UnionType, _CACHE) or source.is_record(kind):
            return _list_fields(value)
        if kind in (property, functools.cached_property, staticmethod, classmethod):
            return [function_in(value)]
        if kind in TABLES:
            raise UnreadableError(f"a {kind.__name__} outside the node may be changed")
        name = getattr(value, "__name__", None) or f"a {kind.__name__} outside the node"
        raise UnreadableError(f"{name} is used")


def _list_defaults(function: FunctionType) -> list[object]:
    return [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]


def _list_fields(value: object) -> Iterable[object]:
    if isinstance(value, UnionType):
        return typing.get_args(value)
    if isinstance(value, _CACHE):  # What it remembers is as unknown as any other result.
        return [value.__wrapped__]
    if isinstance(value, frozenset):
        return value
    own = type(value), *getattr(value, "__dict__", {}).values()
    if isinstance(value, tuple):
        return *own, *tuple.__iter__(value)
    if not getattr(member_of(type(value), "__dataclass_params__"), "frozen", False):
        raise UnreadableError(f"a {type(value).__name__} outside the node may be changed")
    assert dataclasses.is_dataclass(value)
    return *own, *(getattr(value, field.name) for field in dataclasses.fields(value))


def _list_members(kind: type, reach: Unfollowed) -> Iterator[object]:
    if str(kind.__module__).partition(".")[0] in sys.stdlib_module_names:
        if not (issubclass(kind, Exception) and kind.__module__ == "builtins"):
            raise UnreadableError(f"{kind.__name__} is used")
        return
    yield from (type(kind), *kind.__bases__)
    if dataclasses.is_dataclass(kind):
        for field in dataclasses.fields(kind):
            makers = field.default, field.default_factory
            yield from (one for one in makers if one is not dataclasses.MISSING)
    elif issubclass(kind, tuple) and isinstance(kind.__new__, FunctionType):
        yield from _list_defaults(kind.__new__)
    for name, member in members_of(kind).items():
        if name in ("__match_args__", "__slots__") and isinstance(member, Iterable):
            for field_name in member:  # A pattern or a ``getattr`` may read these.
                check_attribute(field_name)
        is_slot = is_field(member) or isinstance(member, GetSetDescriptorType)
        is_code = callable(member) or hasattr(type(member), "__get__")
        is_usual = _is_generated(name, member) or _is_of_enum(name, member)
        is_bookkeeping = source.is_reserved(name) and (not is_code or isinstance(member, type))
        if name == "__post_init__" and isinstance(member, FunctionType):
            yield from (
                _Code(reach, member, syntax_of(member), is_new=True),
                *_list_defaults(member),
            )
        elif not (is_slot or is_usual or is_bookkeeping or name in _NEVER_RUN):
            yield member


def _is_generated(name: str, member: object) -> bool:
    """Return whether Python has given ``member`` to a record or an enum."""
    function = getattr(member, "__func__", member)
    is_its_name = source.is_reserved(name) or name in ("_asdict", "_make", "_replace")
    if not (is_its_name and isinstance(function, FunctionType)):
        return False
    return source.is_generated(function) or function.__globals__["__name__"] in _MAKERS_OF_CLASSES


def _is_of_enum(name: str, member: object) -> bool:
    """Return whether an enum has taken ``member`` over from the type of its values."""
    own = {"_new_member_": "__new__", "_value_repr_": "__repr__"}.get(name, name)
    return any(member is getattr(kind, own, MISSING) for kind in (object, int, str))


class _Code:
    """Some syntax of a function, whose first argument may be a record that ``is_new``."""

    def __init__(
        self,
        reach: Unfollowed,
        function: FunctionType,
        parts: Sequence[ast.AST],
        *,
        is_new: bool = False,
    ) -> None:
        self._reach, self._function, self._is_new = reach, function, is_new
        self._nodes = [node for part in parts for node in walk(part)]
        self._parents = {child: one for one in self._nodes for child in ast.iter_child_nodes(one)}
        # These also have the names of attributes, so a local may be read as a global, in vain.
        codes = function.__code__, *source.nested_code(function.__code__)
        self._names = {name for code in codes for name in code.co_names}
        self._locals = {name for code in codes for name in (*code.co_varnames, *code.co_cellvars)}
        self._is_of_configuration = function.__globals__.get("__name__") in _OF_CONFIGURATION

    def read(self) -> None:
        """Refuse what is not known to be harmless, and note what the code leads to."""
        for node in self._nodes:
            if isinstance(node, ast.stmt | ast.expr | ast.pattern):
                place = Place(self._function.__code__.co_filename, node.lineno)
                try:
                    self._read(node, place)
                except UnreadableError as error:
                    error.places.append(place)
                    raise

    def _read(self, node: ast.AST, place: Place) -> None:
        if not isinstance(node, (*_SYNTAX, ast.pattern)):
            raise UnreadableError(f"the syntax {type(node).__name__} is used")
        match node:
            case ast.Attribute(ctx=ast.Store() | ast.Del()):
                raise UnreadableError(f"{ast.unparse(node)} is changed")
            case ast.Attribute(attr=name) if not self._sets_own_field(node):
                self._mention(name)
            case ast.MatchClass(kwd_attrs=names):
                for name in names:
                    self._mention(name)
            case ast.Name(name) if name.startswith("__") and name != "__name__":
                raise UnreadableError(f"the name {name} is used")
            case ast.Constant(str(text)) if text.startswith("__"):
                raise UnreadableError(f"the text {text} may name an attribute")
        if (value := self._resolve(node)) is not MISSING:
            self._read_global(node, value, place)

    def _mention(self, name: str) -> None:
        (check_attribute if self._is_of_configuration else self._reach.mention)(name)

    def _resolve(self, node: ast.AST) -> object:
        """Return the value of a global name, or of an attribute of a module."""
        if isinstance(node, ast.Name) and node.id in self._names:
            return global_of(self._function, node.id)
        if isinstance(node, ast.Attribute):
            if isinstance(owner := self._resolve(node.value), ModuleType):
                return attribute_of(owner, node.attr)
        return MISSING

    def _is_surely(self, node: ast.AST, values: Iterable[object]) -> bool:
        is_global = isinstance(node, ast.Name) and node.id not in self._locals
        return is_global and any(self._resolve(node) is value for value in values)

    def _read_global(self, node: ast.AST, value: object, place: Place) -> None:
        parent = self._parents.get(node)
        if isinstance(value, ModuleType) and isinstance(parent, ast.Attribute):
            return  # The attribute is read by itself.
        if value is getattr or value is hasattr:
            self._read_getattr(node, parent)
        elif type(value) in TABLES and self._only_looks_into(node, parent):
            for part in list_content(value):
                self._reach.add(part, place)
        else:
            self._reach.add(value, place)

    def _only_looks_into(self, table: ast.AST, parent: ast.AST | None) -> bool:
        match parent:
            case ast.Subscript(owner, ctx=ast.Load()):
                return owner is table
            case ast.Attribute(attr=name):
                return name in READING_METHODS
            case ast.Compare(_, [ast.In() | ast.NotIn()], [many]):
                return many is table
            case ast.For(iter=many) | ast.comprehension(iter=many):
                return many is table
            case ast.Call(function, [only], []):
                return only is table and self._is_surely(function, _READERS)
        return False

    def _read_getattr(self, function: ast.AST, call: ast.AST | None) -> None:
        match call:
            case ast.Call(called, [ast.Starred(), *_]):
                pass
            case ast.Call(called, [_, name, *_], []) if called is function:
                if (names := self._list_names(name)) is not None:
                    for one in names:
                        self._mention(one)
                    return
        is_of_readings = self._function.__code__.co_qualname == f"Readings.{_READS_ANY_ATTRIBUTE}"
        if not (is_of_readings and self._is_of_configuration):
            raise UnreadableError("an attribute is read whose name is not a constant")

    def _list_names(self, name: ast.expr) -> list[str] | None:
        """Return the texts that an expression can be, apart from slots; None if they are open."""
        match name:
            case ast.Constant(str(text)):
                return [text]
            case ast.Subscript(ast.Attribute(attr="__slots__"), ast.Constant(int())):
                return []
            case ast.Name(variable):
                # The one loop of the comprehension around it, over a global table, must bind it.
                inner: ast.AST = name
                while not isinstance(outer := self._parents.get(inner), ast.GeneratorExp | None):
                    if not isinstance(outer, ast.Call):
                        return None
                    inner = outer
                match outer:
                    case ast.GeneratorExp(_, [ast.comprehension(ast.Name(bound), many)]):
                        return self._list_texts(many) if bound == variable else None
        return None

    def _list_texts(self, many: ast.expr) -> list[str] | None:
        table = many.value if isinstance(many, ast.Subscript) else many
        rows = self._resolve(table)
        if not self._is_surely(table, [rows]):
            return None
        groups = [rows] if table is many else [*rows.values()] if type(rows) is dict else [None]
        if any(type(group) is not tuple for group in groups):
            return None
        texts = [text for group in groups if isinstance(group, tuple) for text in group]
        return texts if all(type(text) is str for text in texts) else None

    def _sets_own_field(self, node: ast.Attribute) -> bool:
        """Return whether this is how a frozen data class fills a field of a new instance."""
        code = self._function.__code__
        match self._parents.get(node):
            case ast.Call(
                ast.Attribute(owner, "__setattr__") as called, [first, ast.Constant(), _]
            ):
                own = code.co_varnames[0] if self._is_new else None
                uses = [one for one in self._nodes if own is not None and _names(one, own)]
                is_kept = all(isinstance(getattr(one, "ctx", None), ast.Load) for one in uses)
                is_own = first in uses and is_kept
                return called is node and is_own and self._is_surely(owner, [object])
        return False


def _names(node: ast.AST, variable: str) -> bool:
    """Return whether ``node`` reads or binds ``variable``."""
    return any(getattr(node, field, None) == variable for field in ("id", "arg", "name", "rest"))

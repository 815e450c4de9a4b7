"""Calls, expressions and statements.

For example, take this function, with a symbolic integer ``x`` and the constant tuple ``(7, 8)``::

    def pick(x, pair):
        if x < 0:
            return 0
        return pair[x]

The ``if`` splits the execution into two *paths*, and both are followed.  On the path ``x < 0`` the
function returns 0.  On the path ``x >= 0`` it returns 7 if ``x == 0``, and otherwise 8; there, the
index also records a *problem*, as Python would raise.  The paths meet again in one value::

    result:   ite(x < 0, 0, ite(x == 0, 7, 8))
    problem:  x >= 0 and x >= 2     "uses an index that is out of range"

To prove that ``pick`` returns less than 9, z3 must refute ``problem or not result < 9``.  Here it
finds ``x = 2``, unless a premise excludes that.

The method ``_Name`` evaluates an ``ast.Name``, and so on.  A node without a method is outside the
subset.  The method of a statement returns the condition under which the next statement runs.
"""

import ast
import dataclasses
import inspect
import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cache, cached_property, partial
from operator import attrgetter
from types import FunctionType, MemberDescriptorType, ModuleType, NoneType, UnionType
from typing import Generic, NamedTuple, Protocol, TypeAliasType, TypeVar

from poqi_checker.budget import check_budget
from poqi_checker.symbolic.containers import DICTIONARIES
from poqi_checker.symbolic.functions import MISSING, Appended, Functions
from poqi_checker.symbolic.log_calls import FORMATTED_TEXT
from poqi_checker.symbolic.terms import Bool, and_, fresh, ite_bool, not_, or_, term
from poqi_checker.symbolic.values import (
    Binding,
    Case,
    Either,
    Items,
    ItemSlot,
    Lazy,
    Mutable,
    Native,
    Opaque,
    Path,
    Struct,
    Value,
    Vector,
    class_of,
    is_amount,
    is_number,
    is_truth,
    leaves_of,
    serials,
)
from poqi_common import source
from poqi_common.source import UnsupportedError, is_of_python, is_record
from poqi_common.type_hints import signature_of

_DEEPEST_CALL = 30
_MOST_ROUNDS = 4
"""How often the body of a ``while`` loop is followed."""


@dataclass
class _Frame:
    """The variables of a call, lambda or comprehension, and how its statements were left."""

    function: FunctionType
    cells: dict[str, Binding]
    outer: _Frame | None = None
    returns: list[tuple[Path, Value]] = field(default_factory=list)
    yields: list[tuple[Path, ItemSlot]] = field(default_factory=list)
    jumps: dict[type, list[Bool]] = field(default_factory=dict)


@dataclass
class _Spread:
    """The last arguments of a call, if their number is not a constant."""

    slots: list[ItemSlot]


class StatementsEnd(NamedTuple):
    """Under which conditions some statements are left before their end, and what they leave.

    Attributes:
        result: what they return, where they do.
        variables: the values, at any end, of the variables that they were given.
    """

    returns: Bool
    breaks: Bool
    continues: Bool
    result: Value
    variables: dict[str, Value]


class Induction(Protocol):
    """An invariant of one mutable object, which the rounds of a loop of any length may change."""

    def covers(self, item: Value) -> bool:
        """Return whether the loop whose block has this ``item`` may change the object."""

    def one_round(self, run: Callable[[Value], None]) -> None:
        """Let the object be any with the invariant, ``run`` the body on any item, and forget."""

    def forget(self) -> None:
        """Let the object be any that some further rounds could leave behind."""


class Executor(Functions):
    """Runs functions on symbolic values.  It must not outlive a change of the code.

    Attributes:
        induction: while it is set, a ``while`` loop has any number of rounds.
        witnesses: the item of a block -> a function that makes a further item of that block, given
            the condition under which it is needed.  A ``for`` loop returns from such a block only
            if it would for that item.  With any entry, no loop loses track of a single item.
    """

    def __init__(self, width: int) -> None:
        super().__init__(width)
        self.induction: Induction | None = None
        self.witnesses: dict[Value, Callable[[Bool], Value]] = {}
        self._depth = 0
        self._identities = itertools.count()
        self._lifted: dict[int, tuple[object, Value]] = {}
        self._fields_of = cache(source.fields_of)
        self._methods = cache(self._method_for)
        self._signature = cache(_signature)
        self._is_record: Callable[[type], bool] = cache(is_record)
        self._nodes_in = cache(_list_nodes)
        self._definition = cache(source.definition_of)
        self.natives |= {
            getattr: lambda x, name, default=MISSING: self.attribute(x, name, default),
            dataclasses.replace: lambda x, /, **changes: self._replace(x, changes),
            tuple.__new__: self._new_tuple,
        }

    def fields_of(self, cls: type) -> tuple[str, ...]:
        """Return the fields of a named tuple, or of a frozen data class that compares by them."""
        self.reads.definitions.add(cls)
        return self._fields_of(cls)

    def lift(self, x: object) -> Value:
        """Return an object of the program as a symbolic value."""
        if type(x) not in (tuple, list, dict, frozenset) and not self._is_record(type(x)):
            return x
        # The same object gets the same value, for `is`.  It is kept so that its id is not reused.
        if id(x) not in self._lifted:
            self._lifted[id(x)] = x, self._lift_parts(x)
        return self._lifted[id(x)][1]

    def _lift_parts(self, x: object) -> Value:
        cls: type = type(x)
        if is_record(cls):
            fields = {name: self.lift(getattr(x, name)) for name in self.fields_of(cls)}
            for name in getattr(x, "__dict__", ()):
                if name not in fields and not _is_as_computed(x, name):
                    raise UnsupportedError(f"uses a {cls.__name__} with the attribute {name}")
            return Struct(cls, fields, next(self._identities))
        assert isinstance(x, Iterable)
        slots = [
            ItemSlot(True, self.lift(item)) for item in (x.items() if isinstance(x, dict) else x)
        ]
        if cls is frozenset:
            return Items(slots, set)
        return Items(slots) if cls is tuple else Mutable(cls, None, slots)

    # Attributes and calls

    def attribute(self, x: Value, name: Value, default: Value = MISSING) -> Value:
        """Return ``getattr(x, name, default)``."""
        if isinstance(name, Either):
            return self.each(name, lambda case: self.attribute(x, case, default))
        if type(name) is not str:
            raise UnsupportedError("reads an attribute whose name is not a constant")
        if isinstance(x, Either):
            return self.each(x, lambda case: self.attribute(case, name, default))
        if isinstance(x, Struct) and name in x.fields:
            return x.fields[name]
        if isinstance(x, Mutable) and name in x.cells:
            self.seen.add(x)
            return self.read(x.cells[name])
        if isinstance(x, Opaque) and name in x.attributes:
            return term(f"?{name}", x.number)
        if isinstance(x, ModuleType):
            self.reads.attributes.add((x.__name__, name))
            return self.lift(vars(x)[name])
        if x is itertools.chain and name == "from_iterable":
            return itertools.chain.from_iterable
        if isinstance(x, type) and (x is tuple or issubclass(x, Enum) or name == "__name__"):
            return self.lift(getattr(x, name))
        if (method := self.method(x, name)) is not None:
            return Native(method)
        return self._member(x, name, default)

    def _member(self, x: Value, name: str, default: Value) -> Value:
        """Return an attribute that the class of ``x`` defines."""
        cls = class_of(x)
        if isinstance(x, Enum):
            self.check_plain(cls)
            if name in ("name", "value"):
                return self.lift(getattr(x, name))
        member = next((vars(base)[name] for base in cls.__mro__ if name in vars(base)), MISSING)
        # An object with a dictionary may have an attribute that its class does not know.
        has_dictionary = not (x is None or is_number(x) or isinstance(x, Struct | Items))
        if member is MISSING and default is not MISSING and not has_dictionary:
            return default
        if member is not MISSING and isinstance(x, Struct | Mutable | Enum):
            if type(member) is property:
                return self.call(member.fget, [x], {})
            if type(member) is cached_property:
                return self._cached_property(x, member, name)
            if name == "_replace" and is_of_python(member):
                return Native(lambda **changes: self._replace(x, changes))
            if isinstance(member, FunctionType):
                return Native(lambda *args, **named: self.call(member, [x, *args], named))
            if not (hasattr(member, "__get__") or isinstance(x, Enum) or source.is_reserved(name)):
                return self.lift(member)
        raise UnsupportedError(f"reads the attribute {name} of a {cls.__name__}")

    def _cached_property(self, x: Value, member: cached_property[object], name: str) -> Value:
        """Compute the value anew.  That equals CPython's stored one only if nothing can change."""
        if not (isinstance(x, Struct) and x.cls.__dictoffset__ and _is_immutable(x)):
            raise UnsupportedError(f"reads the cached_property {name} of an object that can change")
        with self.without_effects():
            value = self.call(member.func, [x], {})
        if not _is_immutable(value):
            raise UnsupportedError(f"reads the cached_property {name}, whose value can change")
        return value

    def _replace(self, x: Value, changes: Mapping[str, Value]) -> Value:
        if not isinstance(x, Struct):
            raise UnsupportedError(f"replaces fields of a {class_of(x).__name__}")
        return self._construct(x.cls, (), {**x.fields, **changes})

    def _new_tuple(self, cls: Value, items: Value) -> Value:
        if not (isinstance(cls, type) and issubclass(cls, tuple)):
            raise UnsupportedError("calls tuple.__new__ for something else than a named tuple")
        fields = dict(zip(self.fields_of(cls), self.fixed(items), strict=True))
        return Struct(cls, fields, next(self._identities))

    def _construct(self, cls: type, args: Sequence[Value], named: Mapping[str, Value]) -> Value:
        if is_record(cls) and not hasattr(cls, "__post_init__"):
            names = self.fields_of(cls)
            given = self._bind(self._signature(cls), args, named)
            return Struct(cls, {name: given[name] for name in names}, next(self._identities))
        is_plain = cls.__bases__ in ((object,), (Generic,))
        if not is_plain or not {"__slots__", "__init__"} <= vars(cls).keys():
            raise UnsupportedError(f"makes a {cls.__name__}")
        self.check_plain(cls, "__init__")
        slots = (
            name for name, member in vars(cls).items() if isinstance(member, MemberDescriptorType)
        )
        made = Mutable(cls, self.path, cells={name: Binding() for name in slots})
        self.call(vars(cls)["__init__"], [made, *args], named)
        return made

    def call(self, function: Value, args: Sequence[Value], named: Mapping[str, Value]) -> Value:
        """Return ``function(*args, **named)``."""
        if isinstance(function, Either):
            return self.each(function, lambda case: self.call(case, args, named))
        native = function.run if isinstance(function, Native) else self.natives.get(function)
        if isinstance(function, FunctionType) and native is None and not is_of_python(function):
            return self._call_python(function, args, named)
        if any(isinstance(argument, _Spread) for argument in args):
            raise UnsupportedError("passes a variable number of arguments")
        if callable(native):
            return native(*args, **named)
        if isinstance(function, type):
            return self._construct(function, args, named)
        raise UnsupportedError(f"calls {getattr(function, '__name__', 'an object')}")

    def _bind(
        self, signature: inspect.Signature, args: Sequence[Value], named: Mapping[str, Value]
    ) -> dict[str, Value]:
        given = signature.bind(*args, **named).arguments
        bound = dict[str, Value]()
        for name, parameter in signature.parameters.items():
            x = given.get(name, parameter.default)
            if parameter.kind is parameter.VAR_POSITIONAL:
                slots = (_slots_of_argument(argument) for argument in given.get(name, ()))
                bound[name] = Items([slot for some in slots for slot in some])
            elif parameter.kind is parameter.VAR_KEYWORD or isinstance(x, _Spread):
                raise UnsupportedError("passes a variable number of arguments")
            elif name not in given and type(x).__module__ == dataclasses.__name__:
                raise UnsupportedError(f"leaves {name} to a default factory")
            else:
                bound[name] = x if name in given else self.lift(x)
        return bound

    def _call_python(
        self, function: FunctionType, args: Sequence[Value], named: Mapping[str, Value]
    ) -> Value:
        check_budget()
        code = function.__code__
        self.reads.definitions.add(function)
        definition = self._definition(function)
        frame = _Frame(function, {name: Binding() for name in code.co_varnames + code.co_cellvars})
        for name, x in self._bind(self._signature(function), args, named).items():
            self.write(frame.cells[name], x)
        if isinstance(definition, ast.Lambda):
            self._check_lambda(definition)
            body: list[ast.stmt] = [ast.copy_location(ast.Return(definition.body), definition)]
        else:
            body = definition.body
        if code.co_flags & inspect.CO_GENERATOR:
            return Lazy(lambda: self._generate(body, frame))
        ends = self._run_body(body, frame)
        # A return applies under the conditions that the call has added to the caller's path.
        returned = [(and_(*(path - self.path)), x) for path, x in frame.returns]
        return self.choose([*returned, (ends, None)])

    def run_statements(
        self, function: FunctionType, body: Sequence[ast.stmt], variables: Mapping[str, Value]
    ) -> StatementsEnd:
        """Run some statements of ``function``; only the given ``variables`` are bound."""
        code = function.__code__
        self.reads.definitions.add(function)
        frame = _Frame(function, {name: Binding() for name in code.co_varnames + code.co_cellvars})
        frame.jumps = {ast.Break: [], ast.Continue: []}
        for name, x in variables.items():
            self.write(frame.cells[name], x)
        self._run_body(body, frame)
        returned = [(and_(*path), x) for path, x in frame.returns]
        return StatementsEnd(
            returns=or_(*(condition for condition, _ in returned)),
            breaks=or_(*frame.jumps[ast.Break]),
            continues=or_(*frame.jumps[ast.Continue]),
            result=self.choose(returned) if returned else None,
            variables={name: self.read(frame.cells[name]) for name in variables},
        )

    def _generate(self, body: Sequence[ast.stmt], frame: _Frame) -> Items:
        self._run_body(body, frame)
        _close(frame)
        pairs = ((and_(*(path - self.path), slot.there), slot) for path, slot in frame.yields)
        return Items([slot._replace(there=there) for there, slot in pairs])

    def _run_body(self, body: Sequence[ast.stmt], frame: _Frame) -> Bool:
        if self._depth >= _DEEPEST_CALL:
            raise UnsupportedError(f"nests more than {_DEEPEST_CALL} calls")
        self._depth += 1
        try:
            return self._branch(True, body, frame)
        finally:
            self._depth -= 1

    # Expressions

    def _value(self, node: ast.expr | None, frame: _Frame) -> Value:
        return None if node is None else self._visit(node, frame)

    def _visit(self, node: ast.expr | ast.stmt, frame: _Frame) -> Value:
        return self._methods(type(node).__name__)(node, frame)

    def _method_for(self, syntax: str) -> Callable[[ast.AST, _Frame], Value]:
        method: Callable[[ast.AST, _Frame], Value] | None = getattr(self, f"_{syntax}", None)
        if method is None:
            raise UnsupportedError(f"uses the syntax {syntax}")
        return method

    def _test(self, node: ast.expr, frame: _Frame) -> Bool:
        return self.known(self.truth(self._value(node, frame)))

    def _either(self, c: Bool, then: Callable[[], Value], otherwise: Callable[[], Value]) -> Value:
        return self.choose([*self.under(c, then), *self.under(not_(c), otherwise)])

    def _Constant(self, node: ast.Constant, frame: _Frame) -> Value:
        return node.value

    def _Name(self, node: ast.Name, frame: _Frame) -> Value:
        name = _unmangled(node.id)
        function = frame.function
        # Python's order: local variables, those of enclosing scopes, globals, and builtins.
        scope: _Frame | None = frame
        while scope is not None:
            if name in scope.cells:
                return self.read(scope.cells[name])
            scope = scope.outer
        free_names = function.__code__.co_freevars
        if function.__closure__ and name in free_names:
            return self.lift(function.__closure__[free_names.index(name)].cell_contents)
        if name in function.__globals__:
            return self.lift(function.__globals__[name])
        return self.lift(attrgetter("__builtins__")(function)[name])

    def _Attribute(self, node: ast.Attribute, frame: _Frame) -> Value:
        return self.attribute(self._value(node.value, frame), _unmangled(node.attr))

    def _Subscript(self, node: ast.Subscript, frame: _Frame) -> Value:
        x = self._value(node.value, frame)
        index = node.slice
        if isinstance(index, ast.Slice) and index.step is None:
            start, stop = self._value(index.lower, frame), self._value(index.upper, frame)
            return self.each(x, lambda case: self.sliced(case, start, stop))
        key = self._value(index, frame)
        return self.each(x, lambda case: self.subscript(case, key))

    def _display(self, nodes: Sequence[ast.expr], frame: _Frame) -> list[ItemSlot]:
        slots = []
        for node in nodes:
            if isinstance(node, ast.Starred):
                slots += self.slots(self._value(node.value, frame))
            else:
                slots.append(ItemSlot(True, self._value(node, frame)))
        return slots

    def _Tuple(self, node: ast.Tuple, frame: _Frame) -> Value:
        return Items(self._display(node.elts, frame))

    def _List(self, node: ast.List, frame: _Frame) -> Value:
        return Mutable(list, self.path, self._display(node.elts, frame))

    def _Set(self, node: ast.Set, frame: _Frame) -> Value:
        return self.make_set(Items(self._display(node.elts, frame)))

    def _Dict(self, node: ast.Dict, frame: _Frame) -> Value:
        made = Mutable(dict, self.path)
        for key, value in zip(node.keys, node.values, strict=True):
            if key is not None:
                self.store(made, self._value(key, frame), self._value(value, frame))
            elif isinstance(x := self._value(value, frame), Mutable) and x.cls in DICTIONARIES:
                self.seen.add(x)
                entries = [(slot.there, slot.item) for slot in x.slots]
                self.mapped(entries, lambda pair: self.store(made, *self.fixed(pair)))
            else:
                raise UnsupportedError("unpacks something else than one dictionary")
        return made

    def _JoinedStr(self, node: ast.JoinedStr, frame: _Frame) -> Value:
        for part in node.values:
            if isinstance(part, ast.FormattedValue):
                leaves = leaves_of(self._value(part.value, frame))
                is_plain = all(is_number(x) or type(x) in (str, NoneType, Vector) for x in leaves)
                if part.format_spec is not None or not is_plain:
                    raise UnsupportedError("formats something else than plain data")
        return Opaque(FORMATTED_TEXT, fresh())

    def _UnaryOp(self, node: ast.UnaryOp, frame: _Frame) -> Value:
        if isinstance(node.op, ast.Not):
            return not_(self._test(node.operand, frame))
        x = self._value(node.operand, frame)
        if isinstance(node.op, ast.Invert):
            return self.each(x, self.inverted)
        if isinstance(node.op, ast.USub):
            return self.each(x, lambda y: self.arithmetic(ast.Mult(), -1, y))
        raise UnsupportedError(f"uses the operator {type(node.op).__name__}")

    def _BinOp(self, node: ast.BinOp, frame: _Frame) -> Value:
        return self._binary(node.op, self._value(node.left, frame), self._value(node.right, frame))

    def _binary(self, op: ast.operator, a: Value, b: Value) -> Value:
        if isinstance(a, Either) or isinstance(b, Either):
            return self.each(a, lambda x: self.each(b, lambda y: self._binary(op, x, y)))
        if isinstance(a, type | UnionType) and isinstance(b, type | UnionType):
            if isinstance(op, ast.BitOr):
                return a | b
        if is_amount(a) or class_of(a) not in (tuple, list):
            return self.arithmetic(op, a, b)
        if isinstance(op, ast.Add) and class_of(a) is class_of(b):
            slots = self.slots(a) + self.slots(b)
        elif isinstance(op, ast.Mult) and type(b) is int:
            slots = self.slots(a) * b
        else:
            raise UnsupportedError(f"applies the operator {type(op).__name__} to a sequence")
        return Items(slots) if class_of(a) is tuple else Mutable(list, self.path, slots)

    def _BoolOp(self, node: ast.BoolOp, frame: _Frame, start: int = 0) -> Value:
        first = self._value(node.values[start], frame)
        if start == len(node.values) - 1:
            return first
        is_or = isinstance(node.op, ast.Or)
        truth = self.truth(first)
        goes_on = not_(truth) if is_or else truth
        # Where the evaluation stops, a truth value is a constant: True for `or`, False for `and`.
        stopped = is_or if is_truth(first) else first
        rest = partial(self._BoolOp, node, frame, start + 1)
        return self._either(goes_on, rest, lambda: stopped)

    def _IfExp(self, node: ast.IfExp, frame: _Frame) -> Value:
        then, otherwise = (partial(self._value, arm, frame) for arm in (node.body, node.orelse))
        return self._either(self._test(node.test, frame), then, otherwise)

    def _Compare(self, node: ast.Compare, frame: _Frame) -> Value:
        def from_here(at: int, left: Value) -> Value:
            right = self._value(node.comparators[at], frame)
            holds = self._compare(node.ops[at], left, right)
            if at == len(node.ops) - 1:
                return holds
            return self._either(holds, lambda: from_here(at + 1, right), lambda: False)

        return from_here(0, self._value(node.left, frame))

    def _compare(self, op: ast.cmpop, a: Value, b: Value) -> Bool:
        if isinstance(op, ast.In | ast.NotIn):
            holds = self.contains(b, a)
        elif isinstance(op, ast.Eq | ast.NotEq):
            holds = self.equal(a, b)
        elif isinstance(op, ast.Is | ast.IsNot):
            holds = self.identical(a, b)
        elif isinstance(op, ast.Lt | ast.GtE):
            holds = self.less(a, b)
        else:
            holds = self.less(b, a)
        # All that the subset can order is ordered totally, so `a >= b` is `not a < b`.
        if isinstance(op, ast.NotIn | ast.NotEq | ast.IsNot | ast.GtE | ast.LtE):
            return not_(holds)
        return holds

    def _NamedExpr(self, node: ast.NamedExpr, frame: _Frame) -> Value:
        if frame.outer is not None:
            raise UnsupportedError("assigns inside a comprehension")
        self._assign(node.target, x := self._value(node.value, frame), frame)
        return x

    def _callee(self, node: ast.expr, frame: _Frame) -> Value:
        """Return what a call calls; ``Box[int](...)`` makes the same record as ``Box(...)``."""
        if isinstance(node, ast.Subscript) and isinstance(node.value, ast.Name):
            cls = self._value(node.value, frame)
            if isinstance(cls, type) and is_record(cls) and Generic in cls.__bases__:
                given = node.slice.elts if isinstance(node.slice, ast.Tuple) else [node.slice]
                arguments = [self._value(one, frame) for one in given]
                are_types = all(
                    isinstance(one, type | TypeVar | TypeAliasType) for one in arguments
                )
                if are_types and len(arguments) == len(cls.__type_params__):
                    return cls
        return self._value(node, frame)

    def _Call(self, node: ast.Call, frame: _Frame) -> Value:
        function = self._callee(node.func, frame)
        slots = self._display(node.args, frame)
        # Arguments have their own places up to the first one that a `*` may or may not supply.
        args: list[Value] = []
        while slots and slots[0].there is True and slots[0].many is False:
            args.append(slots.pop(0).item)
        if any(keyword.arg is None for keyword in node.keywords):
            raise UnsupportedError("passes arguments with **")
        named = {str(keyword.arg): self._value(keyword.value, frame) for keyword in node.keywords}
        return self.call(function, [*args, _Spread(slots)] if slots else args, named)

    def _check_lambda(self, node: ast.Lambda) -> None:
        if any(
            isinstance(part, ast.Yield | ast.YieldFrom | ast.NamedExpr) for part in ast.walk(node)
        ):
            raise UnsupportedError("yields or assigns inside a lambda")

    def _Lambda(self, node: ast.Lambda, frame: _Frame) -> Value:
        self._check_lambda(node)
        names = [parameter.arg for parameter in node.args.args]
        if ast.unparse(node.args) != ", ".join(names):
            raise UnsupportedError("makes a lambda with other than plain parameters")

        def run(*args: Value) -> Value:
            cells = {name: Binding([(frozenset(), x)]) for name, x in zip(names, args, strict=True)}
            return self._value(node.body, _Frame(frame.function, cells, frame))

        return Native(run)

    # Comprehensions

    def _comprehension(
        self, loops: Sequence[ast.comprehension], item: ast.expr, frame: _Frame
    ) -> Callable[[], Items]:
        """Evaluate the first iterable at once, as CPython does, and return the rest of the work."""
        first = self._value(loops[0].iter, frame)
        targets = (part for loop in loops for part in self._nodes_in(loop.target))
        cells = {target.id: Binding() for target in targets if isinstance(target, ast.Name)}
        inner = _Frame(frame.function, cells, frame)

        # For each `for` clause: loop_over goes through the slots, take handles one of them, and
        # passing applies the clause's conditions to one item and then enters the next clause.
        def loop_over(depth: int, x: Value) -> Items:
            with self.iterating(x) as source:
                found = [
                    taken
                    for slot in source.slots
                    for _, taken in self.under(slot.there, partial(take, depth, slot))
                ]
            has_order = not any(items.cls is set for items in (source, *found))
            return Items(
                [slot for items in found for slot in items.slots], tuple if has_order else set
            )

        def take(depth: int, slot: ItemSlot) -> Items:
            if slot.many is False:
                return passing(depth, slot.item, slot.there)
            with self.in_block():
                made = passing(depth, slot.item, slot.there)
            return Items([_of_block(slot, inner) for inner in made.slots], made.cls)

        def passing(depth: int, x: Value, there: Bool) -> Items:
            self._assign(loops[depth].target, x, inner)
            for test in loops[depth].ifs:
                self.assume(passes := self._test(test, inner))
                there = and_(there, passes)
            if depth == len(loops) - 1:
                return Items([ItemSlot(there, self._value(item, inner))])
            made = loop_over(depth + 1, self._value(loops[depth + 1].iter, inner))
            return Items(
                [inner._replace(there=and_(there, inner.there)) for inner in made.slots], made.cls
            )

        def run() -> Items:
            made = loop_over(0, first)
            _close(inner)
            return made

        return run

    def _GeneratorExp(self, node: ast.GeneratorExp, frame: _Frame) -> Value:
        return Lazy(self._comprehension(node.generators, node.elt, frame))

    def _ListComp(self, node: ast.ListComp, frame: _Frame) -> Value:
        made = self._comprehension(node.generators, node.elt, frame)()
        return Mutable(list, self.path, self.slots(made))

    def _SetComp(self, node: ast.SetComp, frame: _Frame) -> Value:
        return self.make_set(self._comprehension(node.generators, node.elt, frame)())

    def _DictComp(self, node: ast.DictComp, frame: _Frame) -> Value:
        pairs = self._comprehension(node.generators, ast.Tuple([node.key, node.value]), frame)()
        made = Mutable(dict, self.path)
        self.mapped(self.singles(pairs), lambda pair: self.store(made, *self.fixed(pair)))
        return made

    # Statements

    def _branch(self, condition: Bool, body: Sequence[ast.stmt], frame: _Frame) -> Bool:
        """Run ``body`` where ``condition`` is true; return when it is left at its end."""

        def run() -> Bool:
            ends: Bool = True
            for node in body:
                self.place = frame.function.__code__.co_filename, node.lineno
                goes_on = self._visit(node, frame)
                # A statement that cannot jump returns None.
                goes_on = self.known(goes_on) if is_truth(goes_on) else True
                self.assume(goes_on)
                ends = and_(ends, goes_on)
            return ends

        return or_(*(ends for _, ends in self.under(condition, run)))

    def _assign(self, target: ast.expr, x: Value, frame: _Frame) -> None:
        if isinstance(target, ast.Name) and target.id in frame.cells:
            self.write(frame.cells[target.id], x)
        elif isinstance(target, ast.Tuple | ast.List):
            for part, item in zip(target.elts, self._unpack(x, target.elts), strict=True):
                self._assign(part.value if isinstance(part, ast.Starred) else part, item, frame)
        else:
            self._place_of(target, frame)[1](x)

    def _unpack(self, x: Value, targets: Sequence[ast.expr]) -> list[Value]:
        """Return a value for each target of an assignment such as ``a, *rest, b = x``."""
        items = Items([ItemSlot(*case) for case in self.singles(x)])
        stars = [at for at, target in enumerate(targets) if isinstance(target, ast.Starred)]
        if not stars:
            has_length = self.equal(self.length(items), len(targets))
            self.problem(not_(has_length), "unpacks a sequence of another length")
            return [self.subscript(items, at) for at in range(len(targets))]
        before, after = stars[0], len(targets) - stars[0] - 1
        self.problem(self.less(self.length(items), before + after), "unpacks too few items")
        rest = self.sliced(items, before, -after or None)
        first = [self.subscript(items, at) for at in range(before)]
        last = [self.subscript(items, at) for at in range(-after, 0)]
        return [*first, Mutable(list, self.path, self.slots(rest)), *last]

    def _place_of(
        self, target: ast.expr, frame: _Frame
    ) -> tuple[Callable[[], Value], Callable[[Value], object]]:
        """Evaluate the parts of a target once; return how to read it, and how to assign to it."""
        if isinstance(target, ast.Name) and target.id in frame.cells:
            return partial(self._Name, target, frame), partial(self.write, frame.cells[target.id])
        if isinstance(target, ast.Subscript):
            owner = self._value(target.value, frame)
            key = self._value(target.slice, frame)
            return partial(self.subscript, owner, key), partial(self.store, owner, key)
        if isinstance(target, ast.Attribute):
            owner = self._value(target.value, frame)
            name = _unmangled(target.attr)
            return partial(self.attribute, owner, name), partial(self._set_attribute, owner, name)
        raise UnsupportedError(f"assigns to {ast.unparse(target)}")

    def _set_attribute(self, x: Value, name: str, value: Value) -> None:
        if isinstance(x, Mutable) and name in x.cells:
            self.changing(x)
            self.write(x.cells[name], value)
        elif isinstance(x, Mutable) and type(member := vars(x.cls).get(name)) is property:
            self.call(member.fset, [x, value], {})
        else:
            raise UnsupportedError(f"sets the attribute {name}")

    def _Assign(self, node: ast.Assign, frame: _Frame) -> None:
        x = self._value(node.value, frame)
        for target in node.targets:
            self._assign(target, x, frame)

    def _AnnAssign(self, node: ast.AnnAssign, frame: _Frame) -> None:
        if node.value is not None:
            self._assign(node.target, self._value(node.value, frame), frame)
        elif not node.simple:
            raise UnsupportedError(f"annotates {ast.unparse(node.target)}")

    def _AugAssign(self, node: ast.AugAssign, frame: _Frame) -> None:
        def changed(old: Value) -> Value:
            if not isinstance(old, Mutable):
                return self._binary(node.op, old, x)
            if not (old.cls is list and isinstance(node.op, ast.Add)):
                raise UnsupportedError(f"changes a {old.cls.__name__} in place")
            self.extend(old, x)
            return old

        read, assign = self._place_of(node.target, frame)
        before = read()
        x = self._value(node.value, frame)
        assign(self.each(before, changed))

    def _Delete(self, node: ast.Delete, frame: _Frame) -> None:
        for target in node.targets:
            if not isinstance(target, ast.Subscript):
                raise UnsupportedError(f"deletes {ast.unparse(target)}")
            self.delete(self._value(target.value, frame), self._value(target.slice, frame))

    def _Expr(self, node: ast.Expr, frame: _Frame) -> None:
        if not isinstance(node.value, ast.Yield | ast.YieldFrom):
            self._value(node.value, frame)
            return
        x = self._value(node.value.value, frame)
        slots = [ItemSlot(True, x)] if isinstance(node.value, ast.Yield) else self.slots(x)
        frame.yields += [(self.path, slot) for slot in slots]
        self.frozen = next(serials)  # Its caller would see the item before any later change.

    def _TypeAlias(self, node: ast.TypeAlias, frame: _Frame) -> None:
        self._assign(node.name, Opaque("a type alias", fresh()), frame)  # Its value is lazy.

    def _Pass(self, node: ast.Pass, frame: _Frame) -> None:
        pass

    def _Return(self, node: ast.Return, frame: _Frame) -> Bool:
        self._return(self._value(node.value, frame), frame)
        return False

    def _return(self, x: Value, frame: _Frame) -> None:
        frame.returns.append((self.path, x))

    def _Assert(self, node: ast.Assert, frame: _Frame) -> None:
        with self.without_effects():  # Python can be told to skip assertions.
            self.problem(not_(self._test(node.test, frame)), "fails an assertion")

    def _If(self, node: ast.If, frame: _Frame) -> Bool:
        test = self._test(node.test, frame)
        then = self._branch(test, node.body, frame)
        return ite_bool(test, then, self._branch(not_(test), node.orelse, frame))

    def _Break(self, node: ast.Break | ast.Continue, frame: _Frame) -> Bool:
        frame.jumps[type(node)].append(and_(*self.path))
        return False

    _Continue = _Break

    def _loop(
        self, node: ast.For | ast.While, rounds: Iterable[Callable[[Bool], Bool]], frame: _Frame
    ) -> Bool:
        """Unroll a loop.  Each round is given that the loop goes on, and says whether it runs."""
        outer = frame.jumps
        breaks = list[Bool]()
        goes_on: Bool = True
        try:
            for begin in rounds:
                frame.jumps = {ast.Break: breaks, ast.Continue: []}
                runs = begin(goes_on)
                ends = self._branch(and_(goes_on, runs), node.body, frame)
                # The loop goes on if this round is skipped, reaches its end, or is continued.
                goes_on = and_(goes_on, or_(not_(runs), ends, *frame.jumps[ast.Continue]))
        finally:
            frame.jumps = outer
        ends_after_else = and_(goes_on, self._branch(goes_on, node.orelse, frame))
        return or_(ends_after_else, *breaks)

    def _For(self, node: ast.For, frame: _Frame) -> Bool:
        with self.iterating(self._value(node.iter, frame)) as source:
            slots = self.slots(source)
            if self.witnesses and any(slot.many is not False for slot in slots):
                return self._for_in_any_order(node, slots, frame)
            if self.has_any_length(slots):
                return self._for_any_length(node, self.as_block(slots), frame)
            return self._for_singles(node, self.singles(source), frame)

    def _for_singles(self, node: ast.For, items: Sequence[Case], frame: _Frame) -> Bool:
        def begin(there: Bool, item: Value, goes_on: Bool) -> Bool:
            self.under(and_(goes_on, there), lambda: self._assign(node.target, item, frame))
            return there

        return self._loop(node, [partial(begin, *case) for case in items], frame)

    def _While(self, node: ast.While, frame: _Frame) -> Bool:
        if self.induction is not None:
            return self._while_any_length(node, self.induction, frame)
        tests: list[Bool] = []  # A round runs only if its own test and all earlier ones are true.

        def begin(number: int, goes_on: Bool) -> Bool:
            found = self.under(and_(goes_on, *tests), lambda: self._test(node.test, frame))
            tests.append(or_(*(test for _, test in found)))
            if number < _MOST_ROUNDS:
                return and_(*tests)
            self.problem(and_(goes_on, *tests), f"loops more than {_MOST_ROUNDS} times")
            return False

        return self._loop(
            node, [partial(begin, number) for number in range(_MOST_ROUNDS + 1)], frame
        )

    # Loops of any length.  One round, from any values of the variables, stands for all rounds.

    def _for_in_any_order(self, node: ast.For, slots: Sequence[ItemSlot], frame: _Frame) -> Bool:
        """Run a loop over blocks and single items, slot by slot.

        No variable lasts from one round to the next.  So a round cannot tell where its item stands.
        """
        if node.orelse or any(isinstance(part, ast.Break) for part in ast.walk(node)):
            raise UnsupportedError("leaves a loop over any number of items with break")

        def run(slot: ItemSlot) -> Bool:
            if slot.many is not False:
                return self._for_any_length(node, slot, frame)
            flags = self._forget_variables(node, frame)
            ends = self._for_singles(node, [(slot.there, slot.item)], frame)
            _check_flags(flags)
            self._forget_variables(node, frame)
            return ends

        goes_on: Bool = True
        for slot in slots:
            goes_on = or_(*(and_(*case) for case in self.under(goes_on, partial(run, slot))))
        return goes_on

    def _for_any_length(self, node: ast.For, block: ItemSlot, frame: _Frame) -> Bool:
        """Run the body on any one item.  It may append to lists, set flags, and return constants.

        Nothing that is known after the loop depends on that item, as each of the others may have
        been the one that set a flag or left the loop.  A witness is the exception: it is made for
        this loop alone, so it can be taken to be the item at which the loop returns.
        """
        make_witness = self.witnesses.get(block.item)
        if make_witness is not None:
            block = block._replace(item=make_witness(and_(*self.path, block.there)))
        flags = self._forget_variables(node, frame)
        inner = _Frame(frame.function, frame.cells, frame.outer)
        inner.jumps = {ast.Break: [], ast.Continue: []}
        appended = self._any_round(node, block, inner)
        if inner.yields:
            raise UnsupportedError("yields in a loop over a sequence that can have any length")
        _check_flags(flags)
        self._forget_variables(node, frame)
        for container, slots in appended.items():
            if slots:
                there = and_(block.there, fresh(is_bool=True))
                self.extend(container, Items([self.as_block(slots)._replace(there=there)]))
        goes_on: Bool = True
        for path, x in inner.returns:
            if not (x is None or type(x) in (bool, int, str) or isinstance(x, Enum)):
                raise UnsupportedError("returns an item of a sequence that can have any length")
            returns = and_(goes_on, block.there, fresh(is_bool=True))
            if make_witness is not None:
                returns = and_(returns, *(path - self.path))
            self.under(returns, partial(self._return, x, frame))
            goes_on = and_(goes_on, not_(returns))
        breaks: Bool = False
        if inner.jumps[ast.Break]:
            breaks = and_(goes_on, block.there, fresh(is_bool=True))
        finishes = and_(goes_on, not_(breaks))
        return or_(breaks, and_(finishes, self._branch(finishes, node.orelse, frame)))

    def _any_round(
        self, node: ast.For, block: ItemSlot, frame: _Frame
    ) -> dict[Mutable, list[ItemSlot]]:
        """Run the body once, and return what it appends to older lists."""

        def run(item: Value) -> None:
            self._assign(node.target, item, frame)
            self._branch(True, node.body, frame)

        induction = self.induction
        outer = self._appended
        self.induction = None
        appended = Appended(next(serials), {})
        self._appended = appended
        try:
            with self.watching() as read:
                if induction is not None and induction.covers(block.item) and not self._is_in_block:
                    with self.repeated():
                        self.under(block.there, partial(induction.one_round, run))
                else:
                    with self.in_block():
                        self.under(block.there, partial(run, block.item))
        finally:
            self.induction = induction
            self._appended = outer
        if not read.isdisjoint(appended.items):
            raise UnsupportedError("reads a list to which a loop of any length appends")
        return appended.items

    def _while_any_length(self, node: ast.While, induction: Induction, frame: _Frame) -> Bool:
        """Run one round, from any flags.  That the loop ever ends is not shown."""
        if frame.function.__code__.co_flags & inspect.CO_GENERATOR:
            raise UnsupportedError("has a loop of any length in a generator")
        induction.forget()
        flags = self._forget_variables(node, frame)
        outer = frame.jumps
        frame.jumps = {ast.Break: [], ast.Continue: []}
        try:
            with self.repeated():
                test = self._test(node.test, frame)
                # A path that reaches the end of the body stops: the next round is this one again.
                self._branch(test, node.body, frame)
            breaks = frame.jumps[ast.Break]
        finally:
            frame.jumps = outer
        _check_flags(flags)
        return or_(and_(not_(test), self._branch(not_(test), node.orelse, frame)), *breaks)

    def _forget_variables(self, loop: ast.For | ast.While, frame: _Frame) -> list[Binding]:
        """Unbind the variables that a loop assigns.  Flags get any value instead; return these."""
        flags = []
        for name in sorted(_assigned_in(loop) & frame.cells.keys()):
            cell = frame.cells[name]
            is_bound = any(path <= self.path for path, _ in cell.writes)
            if is_bound and all(is_truth(x) for _, x in cell.writes):
                self.write(cell, fresh(is_bool=True))
                flags.append(cell)
            else:
                cell.writes.clear()
        return flags

    # Patterns

    def _Match(self, node: ast.Match, frame: _Frame) -> Bool:
        def from_here(at: int) -> Bool:
            if at == len(node.cases):
                return True
            case = node.cases[at]
            bound: dict[str, Value] = {}
            fits = self.known(self._matches(case.pattern, subject, frame, bound))
            for name, x in bound.items():  # CPython binds only if the whole pattern matches.
                self.under(fits, partial(self._assign, ast.Name(name), x, frame))
            if (guard := case.guard) is not None:
                fits = or_(
                    *(and_(*case) for case in self.under(fits, lambda: self._test(guard, frame)))
                )
            then = self._branch(fits, case.body, frame)
            others = self.under(not_(fits), lambda: from_here(at + 1))
            return ite_bool(fits, then, or_(*(goes_on for _, goes_on in others)))

        subject = self._value(node.subject, frame)
        return from_here(0)

    def _matches(
        self, pattern: ast.pattern, x: Value, frame: _Frame, bound: dict[str, Value]
    ) -> Bool:
        captures = [
            part for part in self._nodes_in(pattern) if isinstance(part, ast.MatchAs) and part.name
        ]
        match pattern:
            case ast.MatchAs(None, name):
                if name is not None:
                    bound[name] = x
                return True
            case ast.MatchOr(patterns) if not captures:
                return or_(*(self._matches(option, x, frame, bound) for option in patterns))
            case ast.MatchValue(value):
                return self.equal(x, self._value(value, frame))
            case ast.MatchSingleton(constant):
                return self.identical(x, constant)
            case ast.MatchSequence(parts) if class_of(x) is tuple and not _has_star(parts):
                items = self.fixed(x)
                return len(items) == len(parts) and self._all_match(
                    parts, items, True, frame, bound
                )
            case ast.MatchClass(named, parts, keywords, keyword_parts):
                fits = self.is_instance(x, cls := self._value(named, frame))
                found = self.under(fits, lambda: self._matched_parts(x, cls, len(parts), keywords))
                items = found[0][1] if found else []
                return self._all_match([*parts, *keyword_parts], items, fits, frame, bound)
        raise UnsupportedError(f"uses the pattern {ast.unparse(pattern)}")

    def _matched_parts(
        self, x: Value, cls: Value, positions: int, keywords: Sequence[str]
    ) -> list[Value]:
        """Return the values for the positional and keyword patterns of a class pattern."""
        items = []
        names = list(keywords)
        if positions and cls in (int, bool, tuple):
            items.append(x)  # The pattern of a built-in class matches the whole value.
        elif positions:
            names = [*inspect.getattr_static(cls, "__match_args__")[:positions], *keywords]
        if len(set(names)) < len(names):
            raise UnsupportedError("matches an attribute twice")
        return items + [self.attribute(x, name) for name in names]

    def _all_match(
        self,
        parts: Sequence[ast.pattern],
        items: Sequence[Value],
        fits: Bool,
        frame: _Frame,
        bound: dict[str, Value],
    ) -> Bool:
        for part, item in zip(parts, items, strict=self.known(fits) is not False):
            found = self.under(fits, partial(self._matches, part, item, frame, bound))
            fits = or_(*(and_(*case) for case in found))
        return fits


def _assigned_in(loop: ast.stmt) -> set[str]:
    names = set()
    for node in ast.walk(loop):
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.add(node.id)
        elif isinstance(node, ast.MatchAs) and node.name is not None:
            names.add(node.name)
    return names


def _check_flags(flags: Iterable[Binding]) -> None:
    """Refuse a round that leaves another value than the next round is assumed to begin with."""
    for cell in flags:
        if not (cell.writes and all(is_truth(x) for _, x in cell.writes)):
            raise UnsupportedError("assigns something else than a truth value to a flag in a loop")


def _is_as_computed(record: object, name: str) -> bool:
    """Return whether an attribute is a cached property, and nobody has stored another value."""
    member = getattr(type(record), name, None)
    return isinstance(member, cached_property) and vars(record)[name] == member.func(record)


def _is_immutable(x: Value) -> bool:
    for leaf in leaves_of(x):
        is_set = isinstance(leaf, Items) and leaf.cls is set
        if is_set or isinstance(leaf, Mutable | Lazy | Native):
            return False
    return True


def _has_star(patterns: Iterable[ast.pattern]) -> bool:
    return any(isinstance(pattern, ast.MatchStar) for pattern in patterns)


def _of_block(block: ItemSlot, made: ItemSlot) -> ItemSlot:
    """Return what a comprehension makes of ``block``, if it makes ``made`` of its one item."""
    many = or_(block.many, made.many)
    if made.there is not block.there:
        # There is a filter, and what it does to one item says nothing about the others.
        there = ite_bool(block.many, and_(block.there, fresh(is_bool=True)), made.there)
        return ItemSlot(there, made.item, many, fresh())
    if made.item is block.item:  # A plain copy equals its source.
        return ItemSlot(block.there, made.item, many, block.origin)
    return ItemSlot(block.there, made.item, many, fresh())


def _close(frame: _Frame) -> None:
    """Unbind the variables of a generator: a lambda would see later values than in CPython."""
    for cell in frame.cells.values():
        cell.writes.clear()


def _slots_of_argument(x: Value) -> list[ItemSlot]:
    return x.slots if isinstance(x, _Spread) else [ItemSlot(True, x)]


def _signature(function: FunctionType | type) -> inspect.Signature:
    if isinstance(function, type):
        return signature_of(function)
    # A copy has none of the attributes with which a decorator claims another signature.
    bare = FunctionType(function.__code__, {}, None, function.__defaults__, function.__closure__)
    bare.__kwdefaults__ = function.__kwdefaults__
    return signature_of(bare)


def _list_nodes(tree: ast.AST) -> list[ast.AST]:
    return list(ast.walk(tree))


def _unmangled(name: str) -> str:
    if name.startswith("__") and not name.endswith("__"):
        raise UnsupportedError(f"uses the name {name}, which Python may change")
    return name

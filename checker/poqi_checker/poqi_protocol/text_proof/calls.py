"""Attributes, calls, and the node.

A function that gets the node is followed, or else nothing is proved.  Any other function is
followed if possible.  Otherwise it is forgotten with its arguments, and may return anything.
"""

import ast
import dataclasses
import inspect
import typing
from abc import ABC, abstractmethod
from collections.abc import Collection, Sequence
from enum import Enum
from functools import cached_property
from types import FunctionType, MemberDescriptorType, ModuleType

from poqi_checker.poqi_protocol.text_proof.operations import (
    Operations,
    is_data_class,
    is_table,
    is_tuple,
)
from poqi_checker.poqi_protocol.text_proof.records import MISSING, is_plain, member_of
from poqi_checker.poqi_protocol.text_proof.unfollowed import (
    READING_METHODS,
    attribute_of,
    check_attribute,
    syntax_of,
    walk,
)
from poqi_checker.poqi_protocol.text_proof.values import (
    FALSE,
    NODE,
    NONE,
    OUTPUTS,
    TRUE,
    UNKNOWN,
    Known,
    Made,
    Method,
    Said,
    UnreadableError,
    Value,
    has_node,
    known,
    made,
    method,
)
from poqi_common import source
from poqi_core import history
from poqi_core.node.node_in_step import Node
from poqi_core.node.state import NodeState

type Slots = tuple[tuple[str, Value], ...] | None
"""The attributes of the node, by name; None while the function has no node."""

type Outcomes = list[tuple[Value, Slots]]
"""Each possible result of a call, with the node after it."""

type Named = dict[str, Value]

_OUTPUTS = "outputs"
_DEEPEST_CALL = 40


class Calls(Operations, ABC):
    """The calls of one proof.

    Of a state that the node is given, only the fields ``kept`` stay known.  An output must not
    decide one of the samples that are ``over``.
    """

    def __init__(self, kept: Collection[str] = (), over: Collection[int] = ()) -> None:
        super().__init__()
        self._kept, self._over = kept, over
        self._outcomes: dict[tuple[FunctionType, tuple[Value, ...], Slots], Outcomes] = {}
        self._running: list[FunctionType] = []

    @abstractmethod
    def _run_body(self, function: FunctionType, values: Sequence[Value], node: Slots) -> Outcomes:
        """Follow the statements of ``function``, with a value for each of its parameters."""

    # Calls

    def call(self, function: Value, values: Sequence[Value], named: Named, node: Slots) -> Outcomes:
        """Return the outcomes of a call."""
        if isinstance(function, Method):
            if isinstance(function.function, str):
                return self._call_method(function.function, function.owner, values, named, node)
            return self.call(function.function, (function.owner, *values), named, node)
        called = function.value if isinstance(function, Known) else None
        if called is Node:
            return self._build_node(values, named, node)
        if isinstance(called, FunctionType) and not source.is_of_python(called):
            if any(map(has_node, (*values, *named.values()))):
                return self.follow(called, values, named, node)
            return [(one, node) for one in self._call_without_node(called, values, named)]
        if called is getattr or called is hasattr:
            return self._call_getattr(values, node, is_test=called is hasattr)
        if called is isinstance and len(values) == 2:
            return [(known(yes), node) for yes in self.list_truths(self.is_instance(*values))]
        result = None if named else self._call_built_in(called, values, node)
        if result is None:
            result = self._build_record(called, values, named)
        if result is None:
            result = self.forget(function, *values, *named.values())
        return [(result, node)]

    def follow(
        self, function: FunctionType, values: Sequence[Value], named: Named, node: Slots
    ) -> Outcomes:
        """Return the outcomes of ``function`` by its statements."""
        key = function, self._bind(function, values, named), node
        if key not in self._outcomes:
            if len(self._running) > _DEEPEST_CALL or self._running.count(function) > 2:
                raise UnreadableError(f"{function.__name__} may call itself again and again")
            place, callers = self.place, self.callers
            self.callers = (place, *callers) if self._running else ()
            self._running.append(function)
            try:
                self._outcomes[key] = self._run_body(*key)
            finally:
                self._running.pop()
                self.place, self.callers = place, callers
        return self._outcomes[key]

    def _bind(
        self, function: FunctionType, values: Sequence[Value], named: Named
    ) -> tuple[Value, ...]:
        code = function.__code__
        if code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS):
            raise UnreadableError(f"{code.co_name} takes any number of arguments")
        names = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
        if not named and len(values) == len(names) == code.co_argcount:
            return tuple(values)
        by_name = names[max(len(values), code.co_posonlyargcount) :]
        last = zip(
            names[: code.co_argcount][::-1], (function.__defaults__ or ())[::-1], strict=False
        )
        defaults = dict(last) | (function.__kwdefaults__ or {})
        left = names[len(values) :]
        is_lacking = any(name not in named and name not in defaults for name in left)
        if len(values) > code.co_argcount or is_lacking or named.keys() - {*by_name}:
            raise UnreadableError(f"the arguments do not fit {code.co_name}")
        return *values, *(named[one] if one in named else self.read(defaults[one]) for one in left)

    def _call_without_node(
        self, function: FunctionType, values: Sequence[Value], named: Named
    ) -> list[Value]:
        try:
            # A node that the function makes is its own, and ends with the call.
            results = dict.fromkeys(one for one, _ in self.follow(function, values, named, None))
        except UnreadableError:
            return [self.forget(known(function), *values, *named.values())]
        if any(map(has_node, results)):
            raise UnreadableError(f"{function.__name__} returns a node")
        if UNKNOWN in results or (TRUE in results and FALSE in results):  # Fewer paths, as much.
            return [self.forget(*results)]
        return [*results]

    def _call_built_in(self, called: object, values: Sequence[Value], node: Slots) -> Value | None:
        match values:
            case [_, value] if called is typing.cast:
                return value
            case [value] if value is OUTPUTS and (called is len or called is tuple):
                return UNKNOWN if called is len else said_by(node)
            case [Made(parts=parts) as value] if is_tuple(value) and called in (len, tuple):
                return known(len(parts)) if called is len else made(tuple, parts)
            case [Made(kind)] if called is type:
                return self.read(kind)
            case [value] if called is bool and value is not OUTPUTS:
                truths = self.list_truths(value)
                return UNKNOWN if len(truths) > 1 else known(truths[0])
            case [value] if is_table(value) and called in (len, max, min, sorted, sum, tuple):
                return self.look_into(value)
            case [_, *_] if called in (abs, int, max, min):
                return self.compute(called, *values)
        return None

    def _build_record(self, called: object, values: Sequence[Value], named: Named) -> Value | None:
        if called is dataclasses.replace and len(values) == 1 and is_data_class(values[0]):
            assert isinstance(values[0], Made)
            return self.replace_fields(values[0], named)
        if isinstance(called, type) and (layout := self.layout_of(called)) and layout.builder:
            builder = typing.cast("FunctionType", layout.builder)
            return made(called, self._bind(builder, (NONE, *values), named)[1:])
        return None

    def _call_method(
        self, name: str, owner: Value, values: Sequence[Value], named: Named, node: Slots
    ) -> Outcomes:
        match name, values:
            case "_replace", [] if isinstance(owner, Made):
                return [(self.replace_fields(owner, named), node)]
            case ("append", [output]) | ("insert", [_, output]) if not named:
                self.forget(*values)
                return [(NONE, self._with_outputs(node, [output]))]
            case "extend", [Made(parts=outputs) as many] if is_tuple(many) and not named:
                self.forget(many)
                return [(NONE, self._with_outputs(node, outputs))]
            case "get", [key, *default] if isinstance(owner, Known) and type(owner.value) is dict:
                return [(one, node) for one in (*self.list_items(owner, key), *(default or [NONE]))]
        return [(self.forget(self.look_into(owner), *values, *named.values()), node)]

    def _call_getattr(self, values: Sequence[Value], node: Slots, *, is_test: bool) -> Outcomes:
        match values:
            case [owner, Known(str(name))] if not is_test:
                return self.get(owner, name, node)
            case [owner, Known(str(name)), *default]:
                # A property is not followed here, since Python would catch its ``AttributeError``.
                if (field := self.find_field(owner, name)) is not None:
                    return [(TRUE if is_test else field, node)]
                self.unfollowed.mention(name)
                return [(self.forget(owner, *default), node)]
        raise UnreadableError("an attribute is read whose name is not known")

    # Attributes

    def find_field(self, owner: Value, name: str) -> Value | None:
        """Return a field of a record; None if ``owner`` is no record with this field."""
        layout = self.layout_of(owner.kind) if isinstance(owner, Made) else None
        if isinstance(owner, Made) and layout is not None and name in layout.fields:
            return owner.parts[layout.fields.index(name)]
        return None

    def get(self, owner: Value, name: str, node: Slots) -> Outcomes:
        """Return the outcomes of reading an attribute."""
        check_attribute(name)
        if (value := self._find_stored(owner, name, node)) is not None:
            return [(value, node)]
        member = self._find_member(owner, name)
        if type(member) is property and isinstance(member.fget, FunctionType):
            return self.call(known(member.fget), [owner], {}, node)
        if type(member) is cached_property and isinstance(owner, Made):
            return self.call(self.read(member.func), [owner], {}, node)
        if type(member) is FunctionType and not source.is_of_python(member):
            return [(method(known(member), owner), node)]
        if member is not MISSING and type(member) in (bool, int, str, tuple):
            return [(self.read(member), node)]
        is_of_tuple = name == "_replace" and is_tuple(owner) and source.is_of_python(member)
        is_of_outputs = owner is OUTPUTS and name in ("append", "extend", "insert")
        if is_of_tuple or is_of_outputs or (is_table(owner) and name in READING_METHODS):
            return [(method(name, owner), node)]
        self.unfollowed.mention(name)
        return [(self.forget(owner), node)]

    def _find_stored(self, owner: Value, name: str, node: Slots) -> Value | None:
        if owner is NODE:
            slot = dict(node or ()).get(name)
            return OUTPUTS if slot is not None and name == _OUTPUTS else slot
        if isinstance(owner, Made):
            field = self.find_field(owner, name)
            return dict(owner.cached).get(name) if field is None else field
        value = owner.value if isinstance(owner, Known) else None
        if isinstance(value, ModuleType):
            return self.read(attribute_of(value, name))
        if isinstance(value, type) and isinstance(member := member_of(value, name), Enum):
            return self.read(member)
        if isinstance(value, Enum) and name in ("name", "value"):
            if member_of(type(value), name) is vars(Enum)[name]:
                return self.read(getattr(value, name))
        return None

    def _find_member(self, owner: Value, name: str) -> object:
        if owner is NODE or isinstance(owner, Made):
            return member_of(owner.kind if isinstance(owner, Made) else Node, name)
        if isinstance(owner, Known) and isinstance(owner.value, Enum):
            is_own = name in vars(owner.value)
            return MISSING if is_own else member_of(type(owner.value), name)
        return MISSING

    # The node

    def _build_node(self, values: Sequence[Value], named: Named, node: Slots) -> Outcomes:
        start = member_of(Node, "__init__")
        if node is not None:
            raise UnreadableError("a second node is made")
        if not (is_plain(Node, "__init__") and isinstance(start, FunctionType)):
            raise UnreadableError("the class Node has special methods")
        return [(NODE, after) for _, after in self.follow(start, (NODE, *values), named, ())]

    def put(self, name: str, value: Value, node: Slots) -> list[Slots]:
        """Return the node after one of its attributes is set."""
        check_attribute(name)
        member = member_of(Node, name)
        if type(member) is property and isinstance(member.fset, FunctionType):
            return [after for _, after in self.follow(member.fset, (NODE, value), {}, node)]
        if not _is_slot(name) or name == _OUTPUTS:
            raise UnreadableError(f"the node's attribute {name} is set")
        self.forget(value)  # A lambda may read it.
        return [_with_slot(node, name, self.blur(value) if name == "state" else value)]

    def begin_outputs(self, name: str, node: Slots) -> Slots:
        """Return the node after it has been given a new, empty list as the attribute ``name``."""
        if name != _OUTPUTS or not _is_slot(name) or name in dict(node or ()):
            raise UnreadableError(f"the node's attribute {name} is set to a list")
        return _with_slot(node, name, Said())

    def blur(self, state: Value) -> Made:
        """Return a node's ``state`` with only the fields that are kept."""
        layout = self.layout_of(NodeState)
        if not (isinstance(state, Made) and state.kind is NodeState and layout):
            raise UnreadableError("the node gets a state of which nothing is known")
        self.forget(state)
        parts = zip(layout.fields, state.parts, strict=True)
        return made(NodeState, (part if name in self._kept else UNKNOWN for name, part in parts))

    def _with_outputs(self, node: Slots, outputs: Sequence[Value]) -> Slots:
        return _with_slot(node, _OUTPUTS, self.say(said_by(node), outputs))

    def say(self, said: Said, outputs: Sequence[Value]) -> Said:
        """Return ``said`` with further outputs, none of which may repeat a decision."""
        for output in outputs:
            is_decision = self.is_instance(output, self.read(vars(history)["Decided"]))
            decided = said.decided
            if is_decision is not FALSE:
                sample = self.find_field(output, "sample") if is_decision is TRUE else None
                if not (isinstance(sample, Known) and type(sample.value) is int):
                    raise UnreadableError("an output may decide any sample")
                if sample.value in decided or sample.value in self._over:
                    raise UnreadableError(f"sample {sample.value} may be decided twice")
                decided |= {sample.value}
            said = Said(True, decided)
        return said

    def check_only_read(self, name: str, callers: tuple[str, ...] = ()) -> None:
        """Refuse unless code that is not followed may read this attribute of the node."""
        if _is_slot(name) and name != _OUTPUTS:
            return
        member = member_of(Node, name)
        getter = member.fget if type(member) is property and name not in callers else None
        if not isinstance(getter, FunctionType) or getter.__code__.co_argcount != 1:
            raise UnreadableError(f"a lambda or a comprehension uses the node's {name}")
        self.forget(known(getter))
        for read in list_reads(syntax_of(getter)).get(getter.__code__.co_varnames[0], ()):
            self.check_only_read(read, (*callers, name))


WHOLE = "whole object"
"""What stands for any use of a variable other than reading an attribute."""


def list_reads(parts: Sequence[ast.AST]) -> dict[str, list[str]]:
    """Return each name in ``parts`` with the attributes that are read of it, or :data:`WHOLE`."""
    nodes = [node for part in parts for node in walk(part)]
    reads = (one for one in nodes if isinstance(one, ast.Attribute) and type(one.ctx) is ast.Load)
    attributes = {one.value: one.attr for one in reads}
    found: dict[str, list[str]] = {}
    for node in nodes:
        if isinstance(node, ast.Name):
            found.setdefault(node.id, []).append(attributes.get(node, WHOLE))
    return found


def said_by(node: Slots) -> Said:
    """Return the outputs of the node so far."""
    said = dict(node or ())[_OUTPUTS]
    assert isinstance(said, Said)
    return said


def _is_slot(name: str) -> bool:
    member = member_of(Node, name)
    return isinstance(member, MemberDescriptorType) and member.__name__ == name


def _with_slot(node: Slots, name: str, value: Value) -> Slots:
    return tuple((dict(node or ()) | {name: value}).items())

"""Symbolic values that stand for all states and events of their declared types.

:meth:`Arbitrary.of` narrows nothing.  Only :meth:`Arbitrary.state` does, by :mod:`.layout`, which
is part of the invariant.  :meth:`Arbitrary.fits` is the converse: a step must leave a state of the
declared types, or else the next step would begin outside the proof.
"""

import inspect
import typing
from collections.abc import Sequence
from contextlib import suppress
from enum import Enum
from fractions import Fraction
from functools import cache
from types import NoneType

from poqi_checker.poqi_protocol.conformance.layout import FieldPath, Layout, layout_of
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.terms import Bool, Expr, Int, and_, fresh, implies, or_, term
from poqi_checker.symbolic.values import (
    REWARDS,
    Either,
    Items,
    ItemSlot,
    Lazy,
    Mask,
    Mutable,
    Native,
    Opaque,
    Shape,
    Struct,
    Value,
    Vector,
    cases_of,
    first_of,
    is_number,
    is_truth,
    leaves_of,
)
from poqi_common.source import UnsupportedError, is_record
from poqi_common.type_hints import class_in, list_alternatives, read_hints
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.node.state import NodeState
from poqi_core.protocols.outcome_from_evidence import SampleOutcome

_MASKS = "signers", "prepares", "commits", "equivocators"
"""The integers that are given bit by bit.  That is still any integer, only in an easier form."""


class _Unknowns(typing.NamedTuple):
    """The source of the unknowns in one value.

    Attributes:
        path: the place of the value in an item or result, which names its unknowns.
        arguments: what the value is a function of; None for a value that depends on nothing.
    """

    path: str = ""
    arguments: Sequence[Int] | None = None

    def at(self, part: object) -> _Unknowns:
        return self._replace(path=f"{self.path}.{part}")

    def make(self, *, is_bool: bool = False) -> Expr:
        if self.arguments is None:
            return fresh(is_bool=is_bool)
        return term(f"?{self.path}", *self.arguments, is_bool=is_bool)


class Part(typing.NamedTuple):
    """A value that was made, with its type and the name of its field, for :mod:`.examples`."""

    value: Value
    hint: object
    name: str


class Arbitrary:
    """Makes the inputs of one formula.

    Attributes:
        parts: all parts of the inputs, apart from those of the messages in a buffer.
        opaque_types: the name of each opaque part -> its type.
    """

    def __init__(self, executor: Executor) -> None:
        self.parts: list[Part] = []
        self.opaque_types: dict[str, object] = {}
        self._executor = executor
        self._hints = cache(read_hints)
        self._shapes: dict[object, Shape] = {}
        self._items: dict[tuple[object, Int], dict[Int, Value]] = {}
        """The type of the items and the number of a tuple -> index -> the item, as far as made."""
        executor.numbered = (SignedPrediction,)

    @property
    def evidence(self) -> list[Vector]:
        """Each piece of evidence among the inputs."""
        shape = self.shape_of(SignedPrediction)
        values = (part.value for part in self.parts)
        return [value for value in values if isinstance(value, Vector) and value.shape is shape]

    # Any value of a type

    def of(self, hint: object) -> Value:
        """Return any value of a type."""
        return self._of(hint, "", _Unknowns())

    def result_of(self, function: str, arguments: Sequence[Int], hint: object) -> Value:
        """Return any value of a type, but the same one for the same function and arguments."""
        return self._of(hint, "", _Unknowns(function, arguments))

    def event(self, event_type: object) -> Struct:
        """Return any event of a type, or else the arrival of any message of that type."""
        if event_type in list_alternatives(Event):
            assert isinstance(event_type, type)
            return self._record(event_type, _Unknowns())
        return self._record(Received, _Unknowns(), message=self.of(event_type))

    def _of(self, hint: object, name: str, unknowns: _Unknowns) -> Value:
        value = self._make(hint, name, unknowns)
        self.parts.append(Part(value, hint, name))
        return value

    def _make(self, hint: object, name: str, unknowns: _Unknowns) -> Value:
        if len(members := list_alternatives(hint)) > 1:
            values = [self._of(member, name, unknowns.at(at)) for at, member in enumerate(members)]
            return _any_among(values, unknowns)
        if hint is NoneType:
            return None
        if hint is int and name in _MASKS:
            places = range(self._executor.width)
            return Mask(
                [unknowns.at(place).make(is_bool=True) for place in places], unknowns.make()
            )
        if hint in (int, bool):
            return unknowns.make(is_bool=hint is bool)
        if isinstance(hint, type) and issubclass(hint, Enum):
            self._executor.check_plain(hint)
            return _any_among(list(hint), unknowns)
        if isinstance(cls := class_in(hint), type) and is_record(cls):
            return self._record(hint, unknowns)
        if (item := _item_of(hint)) is not None:
            return Vector(self.shape_of(item), unknowns.make())
        # The code may pass such a value on, but to look into it is a problem.
        opaque = Opaque(f"a value of the type {hint}", unknowns.make())
        self.opaque_types[opaque.name] = hint
        return opaque

    def _record(self, form: object, unknowns: _Unknowns, **given: Value) -> Struct:
        """Return any record of the type ``form`` that has the ``given`` fields."""
        cls, fields = class_in(form), {}
        assert isinstance(cls, type)
        for name, hint in self._fields_of(form).items():
            if name in given:
                fields[name] = given[name]
            elif cls is SampleOutcome:
                fields[name] = self._own_field(hint, name, unknowns.at(name))
            else:
                fields[name] = self._of(hint, name, unknowns.at(name))
        return Struct(cls, fields, unknowns.make())

    def _own_field(self, hint: object, name: str, unknowns: _Unknowns) -> Value:
        """Return any field of a state or an outcome; unlike a lie, these have N rewards."""
        if (name, hint) != ("rewards", tuple[Fraction, ...]):
            return self._of(hint, name, unknowns)
        rewards = Opaque(REWARDS, unknowns.make())
        self.parts.append(Part(rewards, hint, name))
        return rewards

    def _fields_of(self, form: object) -> dict[str, object]:
        """Return the type of each field of a class, which may have type arguments."""
        cls = class_in(form)
        assert isinstance(cls, type)
        try:
            return {name: self._hints(form)[name] for name in self._executor.fields_of(cls)}
        except KeyError as error:
            what = f"has a field of {cls.__name__} without a type: {error}"
        except UnsupportedError as error:
            what = str(error)
        with suppress(OSError, TypeError):
            what += f" ({inspect.getsourcefile(cls)}, line {inspect.getsourcelines(cls)[1]})"
        raise UnsupportedError(what)

    def shape_of(self, item: object) -> Shape:
        """Return the shape of all tuples of any length whose items have this type."""
        if item not in self._shapes:
            path = f"item{len(self._shapes)}"
            # The code goes through evidence item by item, and must refuse one item too many.
            known = self._executor.width + 1 if item is SignedPrediction else 0
            self._shapes[item] = Shape(lambda *place: self._item(item, path, *place), known)
        return self._shapes[item]

    def _item(self, hint: object, path: str, number: Int, index: Int) -> Value:
        items = self._items.setdefault((hint, number), {})
        if index not in items:
            known = len(self.parts)
            items[index] = self._of(hint, "", _Unknowns(path, (number, index)))
            if hint is Received:
                del self.parts[known:]  # These many parts would only slow down a refutation.
        return items[index]

    def is_item_of(self, x: Value, buffer: Vector) -> bool:
        """Return whether ``x`` was made as an item of a buffer of messages."""
        return any(x is item for item in self._items.get((Received, buffer.number), {}).values())

    # Any state with the layout

    def state(self, config: Config) -> Struct:
        """Return any state that has the layout of ``config``."""
        state = self._narrowed(NodeState, (), layout_of(config))
        assert isinstance(state, Struct)
        return state

    def _narrowed(self, hint: object, path: FieldPath, layout: Layout) -> Value:
        constants = dict(layout.constants)
        bounded = dict(layout.bounded)
        if path in constants:
            constant = self._executor.lift(constants[path])
            if isinstance(constant, Struct):  # The invariant says only that it equals the constant.
                return Struct(constant.cls, constant.fields, fresh())
            return constant
        if path in layout.by_node:
            return Items([self._slot(hint, node=node) for node in range(self._executor.width)])
        if path in bounded:
            return Items([self._slot(hint) for _ in range(bounded[path])])
        if any(
            narrowed[: len(path)] == path for narrowed in (*constants, *layout.by_node, *bounded)
        ):
            cls = _record_class(hint)
            fields = {}
            for name, inner in self._fields_of(cls).items():
                fields[name] = self._narrowed(inner, (*path, name), layout)
            return Struct(cls, fields, fresh())
        make = self._own_field if len(path) == 1 else self._of
        return make(hint, path[-1], _Unknowns())

    def _slot(self, hint: object, **given: Value) -> ItemSlot:
        """Return a place in a tuple of the type ``hint``, which is empty or has any record."""
        record = self._record(_record_class(_item_of(hint)), _Unknowns(), **given)
        slot = ItemSlot(fresh(is_bool=True), record)
        self.parts.append(Part(slot, hint, ""))
        return slot

    # The converse

    def fits(self, x: Value, hint: object) -> Bool:
        """Return whether ``x`` is among the values for which :meth:`of` stands."""
        members = list_alternatives(hint)
        if isinstance(x, Either) or len(members) > 1:
            conditions = []
            for applies, case in cases_of(x):
                fits_any = or_(*(self.fits(case, member) for member in members))
                conditions.append(implies(applies, fits_any))
            return and_(*conditions)
        if hint is NoneType:
            return x is None
        if hint in (int, bool):
            return is_number(x) and is_truth(x) == (hint is bool)
        if isinstance(hint, type) and issubclass(hint, Enum):
            return isinstance(x, hint)
        if isinstance(cls := class_in(hint), type) and is_record(cls):
            if not (isinstance(x, Struct) and x.cls is cls):
                return False
            fields = self._fields_of(hint)
            return and_(*(self.fits(x.fields[name], fields[name]) for name in fields))
        if (item := _item_of(hint)) is not None:
            if isinstance(x, Items) and x.cls is tuple:
                return and_(*(implies(slot.there, self.fits(slot.item, item)) for slot in x.slots))
            return isinstance(x, Vector) and x.shape is self.shape_of(item)
        # An opaque value stands for anything that cannot change.
        return not any(isinstance(leaf, Mutable | Lazy | Native) for leaf in leaves_of(x))


def _any_among(values: Sequence[Value], unknowns: _Unknowns) -> Value:
    choices = [unknowns.at(f"is{at}").make(is_bool=True) for at in range(len(values))]
    return first_of(list(zip(choices, values, strict=True)))


def _item_of(hint: object) -> object:
    """Return X for ``tuple[X, ...]`` if X is an integer or records; None for any other type."""
    if typing.get_origin(hint) is not tuple or typing.get_args(hint)[1:] != (...,):
        return None
    item = typing.get_args(hint)[0]
    are_records = all(
        isinstance(member, type) and is_record(member) for member in list_alternatives(item)
    )
    return item if item is int or are_records else None


def _record_class(hint: object) -> type:
    if not (isinstance(hint, type) and is_record(hint)):
        raise UnsupportedError("gives a field of the invariant another type than records")
    return hint

"""Freeze process attributes and messages into hashable copies; reject uncopyable objects.

A search compares and stores states, so a process state consists of *frozen* values, which are
immutable and hashable (:mod:`.frozen`).  Each step gets fresh mutable objects from :func:`.thaw`,
so that runs cannot affect each other.  The state of an object is its fields.  Aliasing and cycles
are preserved: an entry that is in both a list and a queue stays one object.

Frozen values are compared with their types (:func:`same_types`).  ``Prepare(0, 1)`` equals
``Commit(0, 1)`` in Python if both are named tuples, and ``1`` equals ``True``, but in a protocol
they mean different things.  An object whose ``==`` may ignore a part of it is taken apart, so that
no ``__eq__`` of a user's class decides whether two states are the same.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import fields, is_dataclass
from dis import get_instructions
from enum import Enum
from functools import cache, cached_property, partial
from itertools import repeat
from operator import attrgetter, is_, itemgetter, methodcaller
from sys import modules, stdlib_module_names
from types import (
    BuiltinFunctionType,
    CellType,
    CodeType,
    FunctionType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import TYPE_CHECKING, NamedTuple, cast
from weakref import ReferenceType

from poqi_checker.system import ModelError
from poqi_core.interning import Numbering
from poqi_custom.processes.constants import constant_for, contents, further
from poqi_custom.processes.frozen import (
    OWNER,
    PLAIN,
    STEADY,
    AnyOrder,
    Frozen,
    Link,
    Outside,
    PickleRecipe,
    Shared,
    has_shared,
    is_immutable,
    is_open,
    note_if_steady,
    sorting_text,
)
from poqi_custom.processes.order import STANDS_FOR, WATCHED, ReversedFrozenSet
from poqi_custom.processes.probed_code import without_probes
from poqi_custom.processes.thaw import (
    FUNCTIONS,
    METHODS,
    PRIMITIVES,
    SEQUENCES,
    WRAPPER_NAMES,
    AnyCall,
    array_of,
    maker_of,
    thaw,
    with_attributes,
)
from poqi_traces.custom.fields import equals_only_itself, fields_of, is_array, slots_of

if TYPE_CHECKING:
    from numpy import float64
    from numpy.typing import NDArray


def _kind(value: object) -> type:
    """Return the type of a value, mapping NumPy scalars to ``int``, ``float`` or ``bool``."""
    kind = type(value)
    if kind.__module__ == "numpy" and hasattr(value, "item"):
        kind = type(value.item())
    return kind


def same_types(one: object, other: object) -> bool:
    """Return whether two equal values also agree in what ``==`` ignores, such as their types."""
    if one is other:
        return True
    if not (isinstance(one, tuple) and type(one) is type(other)):
        return _same_kind(one, other)
    # Nearly all of a frozen value is tuples, and a search spends much of its time here.
    left, right = [*one], [*cast("tuple[object, ...]", other)]
    for part, its in zip(left, right, strict=False):  # These lists grow while the loop runs.
        if part is not its:
            kind = type(part)
            if kind is type(its) and issubclass(kind, tuple):
                left += part
                right += its  # type: ignore[arg-type]
            elif not ((kind is type(its) and kind in PLAIN) or _same_kind(part, its)):
                return False
    return True


def _same_kind(one: object, other: object) -> bool:
    """Return :func:`same_types` for two values that are not tuples of one class."""
    if type(one) is not type(other) and _kind(one) is not _kind(other):
        return False
    if isinstance(one, frozenset) and isinstance(other, frozenset):
        kinds = {*map(type, one), *map(type, other)}
        if len(kinds) < 2 and kinds <= PLAIN:
            return True
        twins = {part: part for part in other}
        return all(same_types(part, twins[part]) for part in one if part in twins)
    if is_dataclass(one):
        pairs = [(getattr(one, each.name), getattr(other, each.name)) for each in fields(one)]
        return all(part is its or (part == its and same_types(part, its)) for part, its in pairs)
    if type(one).__module__ in ("decimal", "datetime") or type(one) is range:
        return repr(one) == repr(other)  # 1.0 equals 1.00, and noon in Paris equals 11 in London.
    return True


class Strict:
    """A wrapper that equals another only if their values also have the same types."""

    __slots__ = ("value",)

    def __init__(self, value: Hashable) -> None:
        self.value = value

    def __hash__(self) -> int:
        return hash(self.value)

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, Strict)
            and self.value == other.value
            and same_types(self.value, other.value)
        )


class StrictNumbering[Value](Numbering[Value]):
    """A numbering that distinguishes values of different types, even if they are equal in Python.

    For example, ``1`` and ``True`` get different numbers.
    """

    def __init__(self) -> None:
        super().__init__()
        self._twins: dict[Value, list[int]] = {}
        """Value -> indices in :attr:`values` of later, equal values of other types.

        For example, if ``1`` was added before ``True``, ``1`` maps to the index of ``True``.
        """

    def number(self, value: Value) -> int:
        """Return the number of ``value``; a new value gets the next number."""
        known = super().number(value)
        if same_types(self.values[known], value):
            return known
        twins = self._twins.setdefault(value, [])
        for number in twins:
            if same_types(self.values[number], value):
                return number
        twins.append(len(self.values))
        self.values.append(value)
        return twins[-1]

    def copied(self) -> StrictNumbering[Value]:
        """Return a copy, which numbers further values by itself."""
        numbering: StrictNumbering[Value] = StrictNumbering()
        numbering.values, numbering._numbers = self.values.copy(), self._numbers.copy()
        numbering._twins = {value: numbers.copy() for value, numbers in self._twins.items()}
        return numbering

    def equals(self, value: Value) -> list[int]:
        """Return the indices in :attr:`values` of all values that compare equal to ``value``."""
        first = self._numbers.get(value)
        return [] if first is None else [first, *self._twins.get(value, ())]


_IN_PYTHON, _ONLY_IN_C = 1 << 9, 1 << 7 | 1 << 8
"""Bits of a class's ``__flags__``: one that each class in Python has, and two that none has.

Instances of C classes can hold data outside their attributes, and a copy would miss that data.
"""

type _Reduced = tuple[AnyCall, tuple[object, ...], *tuple[object, ...]]
"""What ``__reduce_ex__`` returns: a function, its arguments, and perhaps a state and more."""

type Preparation = Callable[[Sequence[object], object, Mapping[int, object]], bool]
"""A function of some values, their owner and their mutable objects; True if it has changed one."""

type _Freezer = Callable[[object, "_Freezing"], Hashable]


class UncopyableError(ModelError):
    """Some ``objects`` cannot be copied, such as locks."""

    def __init__(self, objects: Sequence[object]) -> None:
        super().__init__(
            f"an object of the class {type(objects[0]).__name__} cannot be copied; do without it"
        )
        self.objects = objects


class _Freezing:
    """A first pass over an object graph, which makes an immutable copy of each object.

    Its result is final unless it meets a mutable object twice; then :class:`_Sharing` follows.

    Attributes:
        in_order: whether dictionaries keep the order of their keys.
        reads_order: whether keeping that order counts as reading it (:class:`.Shuffle`).
        met: the mutable objects by ``id``.
        shared: the ``id`` of each that was met again.
        sets: the ``id`` of each set, or dictionary without an order, that has such objects in it.
        refused: the objects that cannot be copied.
        foreign: the objects that are taken for immutable, although their content is unknown.
        constants: the references to constants (:mod:`.constants`).
    """

    # Most passes leave these as they are, and creating them each time would be slow.
    in_order = reads_order = True
    shared: frozenset[int] = frozenset()
    sets: frozenset[int] = frozenset()
    _entered: frozenset[int] = frozenset()
    refused: tuple[object, ...] = ()
    foreign: tuple[object, ...] = ()
    constants: tuple[Outside, ...] = ()

    def __init__(self, owner: object = None) -> None:
        self.owner = owner
        self.met: dict[int, object] = {}

    def freeze(self, value: object) -> Hashable:
        """Return an immutable, hashable copy of ``value``."""
        kind = type(value)
        if kind in PLAIN:
            return value
        freezer, can_change, _, _ = _classes.get(kind) or _class(kind)
        if id(value) in further and freezer is not _freeze_ordinary:
            return value if freezer in _KEEPING else further[id(value)]
        return self.mutable(value, freezer) if can_change else freezer(value, self)

    def mutable(self, value: object, freezer: _Freezer) -> Hashable:
        """Return the copy of an object whose identity matters."""
        if value is self.owner:
            return OWNER
        key = id(value)
        if key in self.met:
            self.shared |= {key}
            return Link(key)
        self.met[key] = value
        return freezer(value, self)

    def function(self, value: object, freezer: _Freezer) -> Hashable:
        """Return the copy of a closure or a partial, which equals only itself.

        It cannot be built before its parts, so within these it is copied once more.
        """
        outer = self._entered
        self._entered |= {id(value)}
        frozen = freezer(value, self) if id(value) in outer else self.mutable(value, freezer)
        self._entered = outer
        return frozen

    def freeze_all(self, values: Iterable[object]) -> list[Hashable]:
        return [it if type(it) in PLAIN or id(it) in STEADY else self.freeze(it) for it in values]

    def elements(self, value: Collection[object]) -> list[Hashable]:
        """Return the copies of the elements of a set."""
        met, shared = len(self.met), self.shared
        parts = self.freeze_all(value)
        if len(self.met) > met or self.shared is not shared:
            self.sets |= {id(value)}
        return parts

    def items(self, value: dict[Hashable, object]) -> list[Hashable]:
        """Return the copies of the items of a dictionary whose order is dropped."""
        met, shared = len(self.met), self.shared
        parts: list[Hashable] = [
            (self.freeze(key), self.freeze(it)) for key, it in dict.items(value)
        ]
        if len(self.met) > met or self.shared is not shared:
            self.sets |= {id(value)}
        return parts

    def content(self, parts: list[Hashable]) -> tuple[Hashable, ...] | frozenset[Hashable]:
        """Return :meth:`elements` or :meth:`items` as :attr:`.Frozen.content`."""
        content = frozenset(parts)
        return content if len(content) == len(parts) else tuple(sorted(parts, key=sorting_text))

    def attributes(self, value: object) -> tuple[tuple[str, Hashable], ...]:
        """Return the attributes of ``value`` as ``(name, frozen value)`` pairs."""
        held = fields_of(value)
        for name in _classes[type(value)].cached:
            held.pop(name, None)
        return tuple(
            [(name, it if type(it) in PLAIN else self.freeze(it)) for name, it in held.items()]
        )


class _Sketching(_Freezing):
    """A pass over one element of a set, which gives a key to sort it by.

    It stops at the objects that have a rank already, and at the objects in further sets.
    """

    def __init__(self, ranking: _Freezing, ranks: Mapping[int, int]) -> None:
        super().__init__(ranking.owner)
        self.in_order, self._ranks = ranking.in_order, ranks

    def mutable(self, value: object, freezer: _Freezer) -> Hashable:
        if id(value) in self._ranks or id(value) in self.met:
            return Link(self._ranks.get(id(value), -1))
        return super().mutable(value, freezer)

    def elements(self, value: Collection[object]) -> list[Hashable]:
        return [it if type(it) in PLAIN else Link(self._ranks.get(id(it), -1)) for it in value]

    def items(self, value: dict[Hashable, object]) -> list[Hashable]:
        return [tuple(self.elements(item)) for item in dict.items(value)]


class _Ranking(_Freezing):
    """A pass that sorts the sets with objects in them, so that equal states get equal numbers.

    Objects with equal fields differ in what else refers to them, so the sets are visited last.
    """

    def __init__(self, first: _Freezing) -> None:
        super().__init__(first.owner)
        self.in_order, self._first = first.in_order, first
        self._waiting: list[tuple[int, Collection[object]]] = []

    def elements(self, value: Collection[object]) -> list[Hashable]:
        if id(value) in self._first.sets:
            self._waiting.append((id(value), value))
        return []

    def items(self, value: dict[Hashable, object]) -> list[Hashable]:
        if id(value) in self._first.sets:
            self._waiting.append((id(value), list(dict.items(value))))
        return []

    def orders(self, values: Iterable[object]) -> dict[int, list[object]]:
        """Map the ``id`` of each such set among ``values`` to its sorted elements."""
        self.freeze_all(values)
        orders = dict[int, list[object]]()
        for holder, elements in self._waiting:  # This list grows while the loop runs.
            if holder not in orders:
                ranks = {key: rank for rank, key in enumerate(self.met)}
                members = [set(map(id, one)) for _, one in self._waiting]
                key = partial(self._key, ranks=ranks, members=members)
                orders[holder] = sorted(elements, key=key)
                self.freeze_all(orders[holder])
        return orders

    def _key(
        self, element: object, ranks: Mapping[int, int], members: Iterable[Collection[int]]
    ) -> tuple[str, list[bool], bool]:
        sketch = sorting_text(_Sketching(self, ranks).freeze(element))
        return sketch, [id(element) in one for one in members], id(element) in self._first.shared


class _Sharing(_Freezing):
    """The last pass if objects are shared, which gives each of them a number.

    It finds the cycles as in Tarjan's algorithm: an object stays *open*, and is only linked to,
    until the first object of its cycles is complete.
    """

    def __init__(self, first: _Freezing, orders: Mapping[int, Sequence[object]]) -> None:
        super().__init__(first.owner)
        self.in_order, self.shared, self._orders = first.in_order, first.shared, orders
        self._numbers: dict[int, int] = {}
        self._open: dict[int, int] = {}
        """The ``id`` of each open object -> how many were open before it."""
        self._lowest = 0
        """The earliest open object that the present one links to."""

    def mutable(self, value: object, freezer: _Freezer) -> Hashable:
        key = id(value)
        if key not in self.shared:
            return OWNER if value is self.owner else freezer(value, self)
        number = self._numbers.setdefault(key, len(self._numbers))
        if key in self._open:
            self._lowest = min(self._lowest, self._open[key])
            return Link(number)
        outer = self._lowest
        self._lowest = self._open[key] = depth = len(self._open)
        content = freezer(value, self)
        while self._lowest == depth < len(self._open):
            self._open.popitem()
        self._lowest = min(outer, self._lowest)
        return Shared(number, content)

    def elements(self, value: Collection[object]) -> list[Hashable]:
        return self.freeze_all(self._orders.get(id(value), value))

    def items(self, value: dict[Hashable, object]) -> list[Hashable]:
        return self.freeze_all(self._orders.get(id(value), dict.items(value)))

    def content(self, parts: list[Hashable]) -> tuple[Hashable, ...] | frozenset[Hashable]:
        # One element of a cycle may link to the one before it.
        return tuple(parts) if self._open and any(map(is_open, parts)) else super().content(parts)


def freeze_together(
    values: Sequence[object],
    in_order: Sequence[bool] = (),
    owner: object = None,
    prepare: Preparation | None = None,
) -> list[Hashable]:
    """Return immutable copies of several values, preserving aliasing among them.

    :func:`.thaw` converts the copies back.  Dictionaries keep the order of their keys, except in
    those values for which ``in_order`` has False.  If objects are shared, all keep it if any does.
    ``owner`` is the process whose attributes the values are; they may refer to it.
    ``prepare`` can change the objects before they are frozen.

    Raises:
        UncopyableError: an object cannot be copied.
        ModelError: the objects are nested too deeply, or a constant has changed.
    """
    first, rebound = _Freezing(owner), len(_rebound)
    found: list[Hashable] = []
    try:
        for value, first.in_order in zip(values, in_order or repeat(True), strict=False):
            found.append(value if type(value) in PLAIN else first.freeze(value))
        if len(_rebound) > rebound:  # An earlier closure may have such a variable, too.
            return freeze_together(values, in_order, owner, prepare)
        if first.refused:
            raise UncopyableError(first.refused)
        if prepare is not None and prepare(values, owner, first.met):
            return freeze_together(values, in_order, owner)
        if first.constants:
            _check_constants(first.constants)
        if first.shared:
            first.in_order = not in_order or any(in_order)
            orders = _Ranking(first).orders(values) if first.sets else {}
            return _Sharing(first, orders).freeze_all(values)
    except RecursionError:
        raise ModelError(
            "a process cannot remember objects that are nested hundreds of levels deep, or an "
            "immutable one that contains itself; let it hold a number or a name instead"
        ) from None
    return found


def freeze(value: object) -> Hashable:
    """Return an immutable, hashable copy of ``value``; see :func:`freeze_together`."""
    return freeze_together([value])[0]


class Outline(NamedTuple):
    """What some live objects hold and refer to; any change in them changes their outline.

    Attributes:
        frozen: a copy of each, which cannot be thawed.
        met: the mutable objects in them, by ``id``.
        refused: the objects in them that cannot be copied.
        foreign: the objects in them whose content is unknown, so that a change would not show.
    """

    frozen: list[Hashable]
    met: Mapping[int, object]
    refused: Sequence[object]
    foreign: Sequence[object]


def outline(values: Iterable[object], owner: object) -> Outline:
    """Return the outline of some attributes of the process ``owner``."""
    first = _Freezing(owner)
    first.reads_order = False
    frozen = first.freeze_all(values)
    if first.constants:
        _check_constants(first.constants)
    return Outline(frozen, first.met, first.refused, first.foreign)


def _check_constants(constants: Iterable[Outside]) -> None:
    """Check that some constants, and those in their fields, hold what they held at first.

    Raises:
        ModelError: one has changed.
    """
    every = list(dict.fromkeys(constants))
    for constant in every:  # This list grows while the loop runs.
        freezing, kind = _Freezing(), type(constant.value)
        now = [
            (name, freezing.freeze(part))
            for name, part in fields_of(constant.value).items()
            if not isinstance(getattr(kind, name, None), cached_property)
        ]
        if contents.setdefault(constant, now) != now:
            raise ModelError(
                f"a process holds the global object {constant.name}, which has changed; processes "
                "must not share memory, so create the object in start, or use copy.deepcopy"
            )
        every += [one for one in dict.fromkeys(freezing.constants) if one not in every]


def with_copied_constants(frozen: Hashable) -> Hashable:
    """Return a frozen value with an equal copy in place of each constant that has ``__eq__``."""
    if type(frozen) is Outside and not (
        frozen.is_of_process or equals_only_itself(type(frozen.value))
    ):
        one = object.__new__(type(frozen.value))
        for name, part in fields_of(frozen.value).items():
            object.__setattr__(one, name, part)
        copied = freeze(one)
        return frozen if has_shared(copied) else copied
    if not isinstance(frozen, tuple | frozenset) or id(frozen) in STEADY:
        return frozen
    parts = list(map(with_copied_constants, frozen))
    return frozen if all(map(is_, parts, frozen, strict=False)) else maker_of(frozen)(parts)


def without_order(frozen: Hashable) -> Hashable:
    """Return a frozen value as ``==`` sees it: without the order of its dictionaries."""
    return freeze_together([thaw(frozen)], [False])[0]


def _keep(value: Hashable, freezing: _Freezing) -> Hashable:
    return value


def _freeze_tuple(value: tuple[object, ...], freezing: _Freezing) -> Hashable:
    if id(value) in STEADY or note_if_steady(value):
        return value
    parts = freezing.freeze_all(value)
    unchanged = all(map(is_, parts, value, strict=False))
    return value if unchanged else maker_of(value)(parts)


def _freeze_frozenset(value: frozenset[Hashable], freezing: _Freezing) -> Hashable:
    parts = freezing.elements(value)
    if type(value) is not ReversedFrozenSet and all(map(is_, parts, value, strict=False)):
        return value
    content = freezing.content(parts)
    return content if isinstance(content, frozenset) else Frozen(frozenset, content)


def _freeze_primitive(value: Hashable, freezing: _Freezing) -> Hashable:
    """Freeze an object whose class inherits from an immutable type, such as ``int``."""
    base: type = next(one for one in PRIMITIVES if isinstance(value, one))
    if fields_of(value) or _has_own_equality(type(value)):
        return Frozen(type(value), (), freezing.freeze(base(value)), freezing.attributes(value))
    return _freeze_tuple(value, freezing) if isinstance(value, tuple) else value


def _freeze_constant_record(value: Hashable, freezing: _Freezing) -> Hashable:
    """Freeze an instance of a frozen dataclass, whose fields can still hold mutable objects."""
    attributes = freezing.attributes(value)
    compared = _class(type(value)).compared
    if any(name not in compared for name, _ in attributes):
        return Frozen(type(value), (), None, attributes)
    if all(part is getattr(value, name) for name, part in attributes):
        return value
    if is_immutable(attributes):  # It has a reversed set.
        return with_attributes(value, attributes)
    return Frozen(type(value), (), None, attributes)


def _freeze_ordinary(value: object, freezing: _Freezing) -> Hashable:
    """Freeze an object that equals only itself."""
    constant = constant_for(value)
    if constant is None:
        return further.get(id(value)) or freezing.mutable(value, _freeze_record)
    freezing.constants += (constant,)
    return constant


def _freeze_by_recipe(value: object, freezing: _Freezing) -> Hashable:
    """Freeze an object of a C class of the standard library, if ``pickle`` could copy it."""
    try:
        function, arguments, *rest = cast("_Reduced", value.__reduce_ex__(4))
        if isinstance(value, BaseException) and isinstance(type(value).__init__, FunctionType):
            # Its own constructor takes other arguments than those that it passes on.
            function, arguments = cast("AnyCall", type(value).__new__), (type(value), *value.args)
        function(*arguments)
    except Exception:
        return _refuse(value, freezing)
    state, *more = rest or [None]
    # Without that method the state is the attributes, and they are copied anyway.
    has_state = hasattr(value, "__setstate__") and state is not getattr(value, "__dict__", None)
    recipe = PickleRecipe(*freezing.freeze_all([function, arguments, state if has_state else None]))
    if any(more) or (isinstance(freezing, _Sharing) and is_open(recipe)):
        raise UncopyableError([value])
    return Frozen(type(value), (), recipe, freezing.attributes(value))


def _freeze_array(value: NDArray[float64], freezing: _Freezing) -> Hashable:
    """Freeze an array of NumPy; its own recipe would let a copy write into the frozen bytes."""
    content = value.ravel().tolist() if value.dtype.hasobject else value.tobytes()
    arguments = freezing.freeze(content), value.dtype, value.shape
    return Frozen(type(value), (), PickleRecipe(array_of, arguments, None))


def _freeze_record(value: object, freezing: _Freezing) -> Hashable:
    return Frozen(type(value), (), None, freezing.attributes(value))


def _freeze_foreign(value: Hashable, freezing: _Freezing) -> Hashable:
    """Return an instance of a C class unchanged; refuse one with attributes, which is mutable."""
    return (_refuse if freezing.attributes(value) else _keep_unseen)(value, freezing)


def _keep_unseen(value: Hashable, freezing: _Freezing) -> Hashable:
    if hides_state(value):
        return _refuse(value, freezing)
    freezing.foreign += (value,)
    return value


def hides_state(value: object) -> bool:
    """Return whether an object can be hashed or called, but is neither a value nor a function.

    An example is a connection to SQLite.
    """
    if _class(type(value)).freezer not in (_freeze_foreign, _keep_unseen):
        return False
    is_function = callable(value) and hasattr(value, "__name__")
    return type(value) is memoryview or (equals_only_itself(type(value)) and not is_function)


def _added(value: object, freezing: _Freezing) -> tuple[tuple[str, Hashable], ...]:
    """Return the frozen attributes that a user's subclass of ``list``, ``set`` or ``dict`` adds."""
    kind = type(value)
    is_subclass = kind.__flags__ & _IN_PYTHON and kind not in STANDS_FOR
    return freezing.attributes(value) if is_subclass else ()


def _freeze_sequence(value: list[object], freezing: _Freezing) -> Hashable:
    made_with = getattr(value, "maxlen", getattr(value, "typecode", None))
    parts = tuple(freezing.freeze_all(value))
    return Frozen(type(value), parts, made_with, _added(value, freezing))


def _freeze_set(value: set[Hashable], freezing: _Freezing) -> Hashable:
    kind = STANDS_FOR.get(type(value), type(value))
    return Frozen(kind, freezing.content(freezing.elements(value)), None, _added(value, freezing))


def _freeze_dict(value: dict[Hashable, object], freezing: _Freezing) -> Hashable:
    kind = STANDS_FOR.get(type(value), type(value))
    content: tuple[Hashable, ...] | frozenset[Hashable]
    if freezing.in_order or kind not in WATCHED or len(value) < 2:
        # ``dict.items`` does not count as reading the order of a dictionary from a ``Shuffle``.
        is_read = kind not in WATCHED or (freezing.in_order and freezing.reads_order)
        pairs = value.items() if is_read else dict.items(value)
        content = tuple([(freezing.freeze(key), freezing.freeze(part)) for key, part in pairs])
    else:
        content = freezing.content(freezing.items(value))
        content = AnyOrder(content) if isinstance(content, tuple) else content
    factory = freezing.freeze(getattr(value, "default_factory", None))
    return Frozen(kind, content, factory, _added(value, freezing))


def _freeze_partial(value: partial[object], freezing: _Freezing) -> Hashable:
    return freezing.function(value, cast("_Freezer", _freeze_arguments))


def _freeze_arguments(value: partial[object], freezing: _Freezing) -> Hashable:
    return Frozen(type(value), (), freezing.freeze((value.func, value.args, value.keywords)))


_rebound: set[Hashable] = set()
"""The variables that some closure assigns with ``nonlocal``, so that other closures see that."""


@cache
def _captured(code: CodeType) -> list[Hashable]:
    """Return a key for each variable that a closure captures; note those that it assigns."""
    outermost = code.co_filename, code.co_qualname.partition(".<locals>")[0]
    stores = (one.argval for one in get_instructions(code) if one.opname == "STORE_DEREF")
    _rebound.update((outermost, name) for name in stores if name in code.co_freevars)
    return [(outermost, name) for name in code.co_freevars]


def _freeze_cell(value: object, freezing: _Freezing) -> Hashable:
    return Frozen(CellType, (freezing.freeze(cast("CellType", value).cell_contents),))


def _freeze_function(value: FunctionType, freezing: _Freezing) -> Hashable:
    # ``functools.wraps`` gives a function the name of another one, but not its code.
    if "<locals>" not in value.__code__.co_qualname or _is_found_by_name(value):
        return value
    if value.__closure__:
        return freezing.function(value, cast("_Freezer", _freeze_nested))
    return _freeze_nested(value, freezing)


def _freeze_nested(value: FunctionType, freezing: _Freezing) -> Hashable:
    defaults = value.__defaults__, value.__kwdefaults__
    frozen: object = freezing.freeze(defaults)
    code = without_probes(value.__code__)  # A state is the same within a check and after it.
    if not value.__closure__ and frozen is defaults:
        return FUNCTIONS.setdefault((code, cast("Hashable", frozen)), value)
    FUNCTIONS.setdefault(code, value)
    cells = [
        freezing.mutable(cell, _freeze_cell)
        if variable in _rebound
        else freezing.freeze(cell.cell_contents)
        for cell, variable in zip(value.__closure__ or (), _captured(code), strict=True)
    ]
    if "__wrapped__" not in vars(value):
        return Frozen(FunctionType, (frozen, *cells), code)
    names = [(name, getattr(value, name)) for name in WRAPPER_NAMES]
    return Frozen(FunctionType, (frozen, *cells), code, (*names, *freezing.attributes(value)))


def _is_found_by_name(function: FunctionType) -> bool:
    """Return whether a decorator has made a function once, for its module or its class."""
    found: object = modules.get(function.__module__)
    for name in function.__qualname__.split("."):
        found = getattr(found, name, None)
    return getattr(found, "__func__", found) is function


def _freeze_method(value: MethodType, freezing: _Freezing) -> Hashable:
    holder = value.__self__
    if isinstance(holder, type | ModuleType | None):
        return value
    if not isinstance(value, MethodType):
        return Frozen(type(value), (freezing.freeze(holder),), value.__name__)
    function = value.__func__
    name = getattr(function, "__qualname__", "")
    # A method of a class inside a function is made once, so what it has captured is not state.
    if "<locals>" in name and (holder is OWNER or _is_method_of(type(holder), function)):
        return Frozen(MethodType, (Outside(name, id(function), function), freezing.freeze(holder)))
    return Frozen(MethodType, tuple(freezing.freeze_all([function, holder])))


def _is_method_of(kind: type, function: object) -> bool:
    return any(one is function for base in kind.__mro__ for one in vars(base).values())


def _refuse(value: object, freezing: _Freezing) -> Hashable:
    freezing.refused += (value,)
    return Link(id(value))


_KEEPING = _keep, _freeze_function, _freeze_method, _freeze_foreign, _keep_unseen
"""The freezers of further constants that need no reference, as they can stand for themselves."""


class _Class(NamedTuple):
    """How to freeze the instances of a class.

    Attributes:
        can_change: whether instances are mutable, so that aliasing matters.
        compared: the fields of a frozen dataclass that its ``==`` is known to compare.
        cached: the cached properties of a frozen dataclass, which follow from its fields.
    """

    freezer: _Freezer
    can_change: bool
    compared: frozenset[str] = frozenset()
    cached: tuple[str, ...] = ()


_classes: dict[type, _Class] = {}


def _class(kind: type) -> _Class:
    known = _classes.get(kind)
    if known is None:
        freezer, can_change = _freezer_of(kind)
        known = _Class(cast("_Freezer", freezer), can_change)
        if freezer is _freeze_constant_record:
            cached = (
                it for it in dir(kind) if isinstance(getattr(kind, it, None), cached_property)
            )
            known = known._replace(compared=_compared_fields(kind), cached=tuple(cached))
        _classes[kind] = known
    return known


def _compared_fields(kind: type) -> frozenset[str]:
    """Return the fields that ``==`` of a dataclass compares; none if the user has written it."""
    code = getattr(vars(kind).get("__eq__"), "__code__", None)
    is_generated = code is not None and code.co_qualname.startswith("__create_fn__")
    return frozenset(field.name for field in fields(kind) if field.compare and is_generated)


def _has_own_equality(kind: type) -> bool:
    """Return whether ``==`` of a class is written in Python."""
    return isinstance(kind.__eq__, FunctionType)


def _freezer_of(kind: type) -> tuple[object, bool]:
    """Return ``(freezing function, whether instances are mutable)`` for a class."""
    in_python = bool(kind.__flags__ & _IN_PYTHON)
    special: dict[type, object] = {
        FunctionType: _freeze_function,
        ReversedFrozenSet: _freeze_frozenset,
    }
    if kind in special or kind in METHODS:
        return special.get(kind, _freeze_method), False
    if issubclass(kind, Enum | type | Outside):
        return _keep, False
    if getattr(kind, "_is_process", False):  # Only the owner is let through.
        return _refuse, True
    if issubclass(kind, SEQUENCES):
        return _freeze_sequence, True
    if issubclass(kind, set | dict):
        return _freeze_set if issubclass(kind, set) else _freeze_dict, True
    if issubclass(kind, PRIMITIVES):
        if in_python and (kind.__dictoffset__ or slots_of(kind)):
            return _freeze_primitive, True
        if _has_own_equality(kind):
            return _freeze_primitive, False
        freezers = {tuple: _freeze_tuple, frozenset: _freeze_frozenset}
        found = (freezer for base, freezer in freezers.items() if issubclass(kind, base))
        return next(found, _keep), False
    if issubclass(kind, partial):
        return _freeze_partial, False
    return _freezer_of_object(kind)


def _freezer_of_object(kind: type) -> tuple[object, bool]:
    """Return what :func:`_freezer_of` does, for classes other than containers and functions."""
    if issubclass(kind, ReferenceType):
        return _refuse, False
    if kind in (attrgetter, itemgetter, methodcaller):
        return _freeze_by_recipe, False
    if is_array(kind):
        return _freeze_array, True
    if not any(name in vars(one) for one in kind.__mro__[:-1] for name in ("__eq__", "__call__")):
        return _freezer_without_equality(kind)
    parameters = vars(kind).get("__dataclass_params__")
    if parameters is not None and parameters.frozen and kind.__hash__ is not None:
        return _freeze_constant_record, False
    if kind.__flags__ & _ONLY_IN_C and "__call__" in vars(kind) and "__name__" in vars(kind):
        return _keep_unseen, False  # A compiled function, such as one of Cython.
    if all(one.__flags__ & _IN_PYTHON or one is SimpleNamespace for one in kind.__mro__[:-1]):
        is_known = kind.__module__.partition(".")[0] in stdlib_module_names
        # Hashable objects of the standard library, such as fractions and paths, count as immutable.
        if is_known and kind.__hash__ is not None:
            return _keep_unseen if equals_only_itself(kind) else _keep, False
        return _freeze_record, True
    return _refuse if kind.__hash__ is None else _freeze_foreign, False


def _is_written_in_python(kind: type) -> bool:
    """Return whether a class keeps no data outside the attributes of its instances."""
    has_own_memory = isinstance(vars(kind).get("__new__"), BuiltinFunctionType)
    return kind.__flags__ & (_IN_PYTHON | _ONLY_IN_C) == _IN_PYTHON and not has_own_memory


def _freezer_without_equality(kind: type) -> tuple[object, bool]:
    """Return what :func:`_freezer_of` does, for a class that has no ``__eq__``."""
    names = {f"{base.__module__}.{base.__name__}" for base in kind.__mro__}
    if not names.isdisjoint(("logging.Logger", "builtins.module", "builtins.ellipsis")):
        return _keep, False
    in_c = [base for base in kind.__mro__[:-1] if not _is_written_in_python(base)]
    if not in_c:
        return _freeze_ordinary, False
    is_standard = all(base.__module__.partition(".")[0] in stdlib_module_names for base in in_c)
    return (_freeze_by_recipe, True) if is_standard else (_refuse, False)


def is_record(value: object) -> bool:
    """Return whether a value is an object that consists of its fields, such as a dataclass."""
    return _class(type(value)).freezer in (
        _freeze_ordinary,
        _freeze_record,
        _freeze_constant_record,
    )


def has_fields(value: object) -> bool:
    """Return whether the fields of a value are copied with it, as those of a subclass of list."""
    freezer, can_change, _, _ = _class(type(value))
    return is_record(value) or (can_change and freezer is not _refuse)

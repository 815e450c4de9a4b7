"""Test whether a user's function can see an order that a stored state does not keep.

A state never keeps the order of a ``set`` or a ``frozenset``, which differs between Python
processes: a function that depends on it is a mistake.

A state keeps the order of a dictionary only in attributes where some function depends on it, since
n keys that arrive in any order multiply the states by n!.  So each call is repeated with a
:class:`Shuffle`, whose dictionaries notice when they are iterated.  If one is, the call is repeated
for every order of its keys (:func:`shuffles`).

Many dictionaries always have the same order, and keeping it then costs nothing.  So if there are
more than a few orders to try, an attribute keeps its order at first, until that is seen to vary
(:class:`KeptOrders`).
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import permutations, product
from math import factorial, prod
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_checker.system import ModelError

type Attribute = tuple[int, str]
"""An attribute of a process, as ``(number of the process, name)``."""

_FEW_ORDERS, _MOST_ORDERS = 6, factorial(8)
"""How often one call is repeated at most: at first, and once the order is known to vary."""

_WORK_OF_A_REPEAT = 100

_REVEALING = (
    *("__iter__", "__reversed__", "__repr__", "__reduce__", "__or__", "__ror__"),
    *("keys", "values", "items", "popitem", "copy", "__copy__"),
)
"""The methods through which the order of a dictionary gets out."""
_DERIVING = (
    *("__or__", "__and__", "__sub__", "__xor__", "__ror__", "__rand__", "__rsub__", "__rxor__"),
    *("union", "intersection", "difference", "symmetric_difference", "copy"),
)
"""The methods that make a new set from a set."""


class ReversedSet[Element](set[Element]):
    """A set that iterates in the reverse of the order of the normal set that it is made from."""

    __slots__ = ("_elements",)

    def __init__(self, elements: Iterable[Element] = ()) -> None:
        super().__init__(elements)
        # A copy of a set can have another order than the set, if hashes collide.
        self._elements: list[Element] = list(elements) if type(elements) is set else []

    def iterate_as(self, elements: Sequence[Element]) -> None:
        """Iterate in the order of ``elements`` whenever the set has just these."""
        self._elements = list(reversed(elements))

    def __iter__(self) -> Iterator[Element]:
        is_unchanged = len(self._elements) == len(self) and self.issuperset(self._elements)
        return reversed(self._elements if is_unchanged else list(super().__iter__()))

    def __repr__(self) -> str:
        return f"{{{', '.join(map(repr, self))}}}" if self else "set()"

    def pop(self) -> Element:
        """Remove and return the first element in iteration order."""
        for one in self:
            self.remove(one)
            return one
        return super().pop()


class ReversedFrozenSet[Element](frozenset[Element]):
    """A ``frozenset`` that iterates in the reverse of the order of a normal one.

    Attributes:
        normal: that one.  A copy of it can have another order, if hashes collide.
    """

    __slots__ = ("normal",)

    def __init__(self, elements: Iterable[Element]) -> None:
        self.normal: frozenset[Element] = (
            elements if type(elements) is frozenset else frozenset(super().__iter__())
        )

    def __iter__(self) -> Iterator[Element]:
        return reversed(list(self.normal))

    def __repr__(self) -> str:
        return f"frozenset({{{', '.join(map(repr, self))}}})" if self else "frozenset()"


def has_unsteady_order(elements: Collection[object]) -> bool:
    """Return whether a set of ``elements`` can have another order in another Python process.

    The order depends on the hashes, and those of strings are randomized, unlike those of numbers.
    """
    return len(elements) > 1 and not all(map(_has_steady_hash, elements))


def _has_steady_hash(element: object) -> bool:
    if isinstance(element, tuple):
        return all(map(_has_steady_hash, element))
    return isinstance(element, int | float)


def order_error(name: str) -> ModelError:
    """Return the error for a property or a rule whose result depends on the order of a set."""
    return ModelError(
        f"{name} depends on the order of a set, which differs from run to run; use sorted(...), "
        "or keep a list or a dict"
    )


def _reversing(method: Callable[[object], object]) -> Callable[[object], object]:
    """Wrap a method that derives a set, such as ``union``, so that its result is reversed too."""

    def call(elements: object, *others: object) -> object:
        # The result must be the reverse of what the call without a shuffle gets.
        normal = [it.normal if type(it) is ReversedFrozenSet else it for it in (elements, *others)]
        derived = method(*normal)
        if isinstance(derived, set | frozenset) and has_unsteady_order(derived):
            return (ReversedSet if isinstance(derived, set) else ReversedFrozenSet)(derived)
        return derived

    return call


for _kind, _name in product((ReversedSet, ReversedFrozenSet), _DERIVING):
    setattr(_kind, _name, _reversing(getattr(_kind, _name)))


def _watched(kind: type) -> type:
    """Return a subclass of the dictionary ``kind`` that calls ``on_read`` if its order is read."""

    def revealing(name: str) -> Callable[[object], object]:
        method = getattr(kind, name)

        def call(one: object, *arguments: object) -> object:
            getattr(one, "on_read", int)()  # A copy has no such attribute.
            return method(one, *arguments)

        return call

    methods = {name: revealing(name) for name in _REVEALING if hasattr(kind, name)}
    return type(kind.__name__, (kind,), {**methods, "__slots__": ("on_read",)})


WATCHED: dict[type, type] = {kind: _watched(kind) for kind in (dict, defaultdict, Counter)}
"""The dictionaries whose order a state can drop -> the class that stands in for them."""

STANDS_FOR: dict[type, type] = {ReversedSet: set} | {it: kind for kind, it in WATCHED.items()}
"""A class that a :class:`Shuffle` uses -> the ordinary class."""


class _Dictionary(NamedTuple):
    """A dictionary in a stored state.

    Attributes:
        identity: tells apart several dictionaries in one attribute.
    """

    attribute: Attribute
    identity: int
    size: int


class Shuffle:
    """Other orders for the sets and dictionaries of a stored state: reversed ones by default.

    Attributes:
        attribute: the attribute that is being rebuilt now.
        offered: the dictionaries that were rebuilt.
        read: the dictionaries whose order was read since.
        has_sets: whether a set was reversed.
        is_too_large: True if the dictionaries have too many orders to try; nothing is to be called.
    """

    def __init__(
        self, orders: Mapping[_Dictionary, Sequence[int]] | None = None, *, all_sets: bool = False
    ) -> None:
        """Create a shuffle; with ``all_sets`` it also reverses sets of numbers."""
        self._orders, self._all_sets = orders or {}, all_sets
        self.attribute: Attribute = -1, ""
        self.offered: set[_Dictionary] = set()
        self.read: set[_Dictionary] = set()
        self.has_sets = self.is_too_large = False

    def reverses(self, elements: Collection[object]) -> bool:
        """Return whether a set of these elements is reversed."""
        return self._all_sets or has_unsteady_order(elements)

    def arranged[Element](
        self, frozen: Hashable, pairs: Sequence[Element]
    ) -> tuple[list[Element], Callable[[], None]]:
        """Return the ``pairs`` of a frozen dictionary in another order, and its ``on_read``."""
        dictionary = _Dictionary(self.attribute, id(frozen), len(pairs))
        self.offered.add(dictionary)
        order = self._orders.get(dictionary) or reversed(range(len(pairs)))
        return [pairs[index] for index in order], lambda: self.read.add(dictionary)

    @property
    def suspects(self) -> set[Attribute]:
        """The attributes whose order can explain that a call had another result."""
        return {one.attribute for one in self.read or self.offered}


class KeptOrders:
    """The attributes of one class whose dictionaries keep their order.

    Attributes:
        kept: the names of these attributes.
        tried: the attributes that no longer keep their order merely to save repeating calls.
    """

    def __init__(self, kept: Iterable[str] = (), tried: Iterable[str] = ()) -> None:
        self.kept, self.tried = set(kept), set(tried)
        self._first: dict[tuple[str, Hashable], Hashable] = {}

    def varies(self, name: str, value: Hashable, without_order: Hashable) -> bool:
        """Note a value of an attribute; if it had another order before, stop keeping the order."""
        if self._first.setdefault((name, without_order), value) == value:
            return False
        self.kept.discard(name)
        self.tried.add(name)
        return True


def shuffles(is_tried: Callable[[Attribute], bool]) -> Iterator[Shuffle]:
    """Yield shuffles until each dictionary whose order is read has had every order.

    The caller must repeat its call with a shuffle before it asks for the next one.  ``is_tried``
    tells whether an attribute is among :attr:`KeptOrders.tried`.
    """
    shuffle, read = Shuffle(), set[_Dictionary]()
    yield shuffle
    while not shuffle.read <= read:
        read |= shuffle.read
        untried = {one for one in read if not is_tried(one.attribute)}
        if prod(factorial(one.size) for one in read) > (_FEW_ORDERS if untried else _MOST_ORDERS):
            shuffle.read, shuffle.is_too_large = untried or read, True
            yield shuffle
            return
        for orders in product(*(permutations(range(one.size)) for one in read)):
            count_work(_WORK_OF_A_REPEAT)
            shuffle = Shuffle(dict(zip(read, orders, strict=True)))
            yield shuffle
            if not shuffle.read <= read:
                break

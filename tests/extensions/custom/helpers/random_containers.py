"""Every container that a process may hold, each with a way to add a number and to list them."""

from array import array
from collections import ChainMap, Counter, OrderedDict, UserDict, UserList, defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any, NamedTuple


@dataclass
class Record:
    table: dict[int, int] = field(default_factory=dict)


@dataclass(frozen=True)
class Constant:
    table: dict[int, int]


class Table(dict[int, int]):
    """A user's subclass of ``dict``."""


class Container(NamedTuple):
    """A kind of container.

    Attributes:
        add: takes a container and a number that is not in it, and returns one with that number.
        numbers: lists the numbers, in an order on which a protocol may depend.
        can_drop_order: whether the checker may merge states that differ in the order of keys.
    """

    new: Callable[[], Any]
    add: Callable[[Any, int], Any]
    numbers: Callable[[Any], list[int]] = list
    can_drop_order: bool = False


def _in_place(change: Callable[[Any, int], object]) -> Callable[[Any, int], Any]:
    return lambda box, number: (change(box, number), box)[1]


_KEY = _in_place(lambda box, number: box.__setitem__(number, 1))
_APPEND = _in_place(lambda box, number: box.append(number))
_IN_TABLE = _in_place(lambda box, number: box.table.__setitem__(number, 1))

CONTAINERS = {
    "dict": Container(dict, _KEY, list, True),
    "dict by values": Container(
        dict, lambda box, it: box | {it: it}, lambda box: [*box.values()], True
    ),
    "dict read sorted": Container(dict, _KEY, sorted, True),
    "defaultdict": Container(lambda: defaultdict(int), _KEY, lambda box: [*reversed(box)], True),
    "Counter": Container(Counter, _KEY, lambda box: [it for it, _ in box.most_common()], True),
    "dict in a list": Container(
        lambda: [{}], _in_place(lambda box, it: box[0].setdefault(it)), lambda box: [*box[0]], True
    ),
    "dataclass": Container(Record, _IN_TABLE, lambda box: [*box.table], True),
    "frozen dataclass": Container(lambda: Constant({}), _IN_TABLE, lambda box: [*box.table], True),
    "UserDict": Container(UserDict, _KEY, list, True),
    "ChainMap": Container(ChainMap, _KEY, list, True),
    "OrderedDict": Container(OrderedDict, _KEY),
    "subclass of dict": Container(Table, _KEY),
    "SimpleNamespace": Container(
        SimpleNamespace,
        _in_place(lambda box, number: setattr(box, str(number), 1)),
        lambda box: [*map(int, vars(box))],
    ),
    "list": Container(list, _APPEND),
    "UserList": Container(UserList, _APPEND),
    "deque": Container(lambda: deque(maxlen=2), _APPEND),
    "bytearray": Container(bytearray, _APPEND),
    "array": Container(lambda: array("b"), _APPEND),
    "tuple": Container(tuple, lambda box, number: (*box, number)),
    "set": Container(set, _in_place(set.add), sorted),
    "set of texts": Container(
        set, _in_place(lambda box, it: box.add(str(it))), lambda box: sorted(map(int, box))
    ),
    "frozenset": Container(frozenset, lambda box, number: box | {number}, sorted),
}

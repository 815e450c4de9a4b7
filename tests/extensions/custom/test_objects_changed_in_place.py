"""If a process mutates objects in place, the checker reaches the same states as plain Python.

Random programs nest and mutate containers and objects.  Each program runs with and without the
checker.  After each step, the values must be equal and aliasing and cycles must be kept.
"""

from array import array
from collections import ChainMap, Counter, OrderedDict, UserDict, UserList, defaultdict, deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from random import Random
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from tests.soaking import seed_range

STEPS = 7


@dataclass
class Record:
    first: Any = 0
    second: list[Any] = field(default_factory=list)


@dataclass(slots=True)
class Slotted:
    first: Any = 0
    second: Any = 0


class Ordinary:
    def __init__(self) -> None:
        self.first: Any = 0
        self.__second = [1]


class Pair(NamedTuple):
    number: int
    several: list[int]


class NamedList(list[Any]):
    """A list with an attribute."""

    first: Any = 0


class NamedNumber(int):
    def __init__(self, number: int) -> None:
        self.first: Any = 0


LISTS: tuple[Callable[[], Any], ...] = (list, UserList, NamedList, lambda: deque(maxlen=3))
NUMBERS = (lambda: bytearray(b"x"), lambda: array("i", [1]))
DICTIONARIES = (dict, UserDict, Counter, OrderedDict, ChainMap, lambda: defaultdict(list))
RECORDS = (
    Record,
    Slotted,
    Ordinary,
    lambda: SimpleNamespace(first=0),
    lambda: NamedNumber(3),
    NamedList,
)
TUPLES = (lambda: Pair(1, []), lambda: (1, [2]))
MAKERS = (*LISTS, *NUMBERS, *DICTIONARIES, *RECORDS, *TUPLES)


def parts(value: Any) -> list[Any]:
    """Return the elements and attributes of an object, with their keys and names."""
    if isinstance(value, ChainMap):
        return [*value.maps]
    found = list[Any]()
    if isinstance(value, Mapping | UserDict):
        pairs = [*value.items()]
        found += pairs if isinstance(value, OrderedDict) else sorted(pairs, key=repr)
    elif hasattr(value, "__iter__"):
        found += value
    if isinstance(value, Slotted):
        return [value.first, value.second]
    attributes = getattr(value, "__dict__", {})
    return found + [(name, attributes[name]) for name in sorted(attributes) if name != "data"]


def written(value: Any, known: dict[int, int]) -> str:
    """Serialise a value and everything in it to text.

    A repeated reference to an object is written as the object's number, such as ``#3``.  ``known``
    maps the ``id`` of each object seen so far to its number.
    """
    if type(value) in (int, str):
        return repr(value)
    if not isinstance(value, tuple):
        if id(value) in known:
            return f"#{known[id(value)]}"
        known[id(value)] = len(known)
    number = int(value) if isinstance(value, int) else ""
    return f"{type(value).__name__}{number}{[written(part, known) for part in parts(value)]}"


def step(held: dict[str, Any], random: Random) -> None:
    """Change one variable, chosen at random; ``held`` maps the names of variables to values.

    The variable is bound to a new object or to another variable's object, or is mutated in place.
    """
    name, other, number = random.choice([*held]), held[random.choice([*held])], random.randrange(3)
    value = held[name]
    new = random.choice((number, other))
    if random.random() < 0.2:
        held[name] = random.choice(MAKERS)()
    elif random.random() < 0.2:
        held[name] = other
    elif isinstance(value, bytearray | array):
        value.append(number)
    elif isinstance(value, Counter | defaultdict):
        value[number] += [number] if isinstance(value, defaultdict) else number
    elif isinstance(value, dict | UserDict | ChainMap):
        value[number] = new
    elif isinstance(value, tuple):
        value[1].append(number)
    elif hasattr(value, "first") and random.random() < 0.7:
        value.first = new
    elif hasattr(value, "append"):
        value.append(new)


def content(held: dict[str, Any]) -> str:
    return str([written(held[name], known) for known in [{}] for name in sorted(held)])


@pytest.mark.slow  # Runs a search.
def test_every_state_is_that_of_a_plain_program() -> None:
    for seed in seed_range(ci=10, soak=400):
        first = Random(seed).choices(MAKERS, k=3)
        plain = {f"value {number}": make() for number, make in enumerate(first)}
        expected = [content(plain)]
        for number in range(STEPS):
            step(plain, Random(f"{seed} {number}"))
            expected.append(content(plain))

        class Program(Process):
            def start(self, first: list[Callable[[], Any]] = first) -> None:
                vars(self).update({f"value {number}": make() for number, make in enumerate(first)})
                self.steps = 0

            def held(self) -> dict[str, Any]:
                return {name: it for name, it in vars(self).items() if name.startswith("value")}

            @timer
            def works(self, seed: int = seed) -> None:
                if self.steps < STEPS:
                    held = self.held()
                    step(held, Random(f"{seed} {self.steps}"))
                    vars(self).update(held)
                    self.steps += 1

        def differs(all: list[Program], expected: list[str] = expected) -> bool:
            return content(all[0].held()) != expected[all[0].steps]

        ends = {"ends": lambda all: all[0].steps == STEPS}
        found = Protocol([Program], never={"differs": differs}, in_the_end=ends).check("plain")
        assert [one.verdict.value for one in found.results] == ["holds", "holds"], (
            seed,
            found.notes,
        )


def test_a_message_that_changes_only_one_item_is_not_taken_for_ignored() -> None:
    class Peer(Process):
        def start(self):
            self.slots = [0, 0]
            for number in range(20):
                self.send(self.others, number)

        def receive(self, sender, message):
            if message == 13:
                self.slots[1] = 1

    protocol = Protocol([Peer] * 2, never={"set": lambda peers: peers[0].slots[1] == 1})
    assert (
        protocol.check("plain", Budget(shares=Shares().only("searches"))).verdict.value
        == "violated"
    )

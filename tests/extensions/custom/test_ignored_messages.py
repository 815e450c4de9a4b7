"""A search skips a message only if the message has no effect on its recipient.

The test compares searches with and without ``MessageListener``, which detects such messages.
"""

from collections.abc import Callable
from dataclasses import dataclass
from random import Random

import pytest

from poqi import Process, Protocol
from poqi_checker.budget import Budget
from poqi_custom.search import explore
from poqi_custom.steps.step import HandlerSystem
from tests.soaking import seed_range


class Note:
    """An object of an ordinary class; two notes are equal if they have the same ``count``."""

    def __init__(self) -> None:
        self.count = 0

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Note) and self.count == other.count


@dataclass(slots=True)
class Page:
    """An object without ``__dict__``, because its class has slots."""

    count: int = 0


def counting() -> Callable[[], int]:
    """Return a function that returns 1, 0, 1, 0 and so on, and keeps its state in a closure."""
    counts = [0]

    def count() -> int:
        counts[0] = 1 - counts[0]
        return counts[0]

    return count


class Hoarder(Process):
    """A process with attributes of many types, such as lists, objects and a closure.

    Attributes:
        rules: for each message, the functions to call when the message arrives.
    """

    rules: dict[int, list[Callable[[Hoarder], object]]]

    def start(self):
        self.flag, self.left, self.right, self.table = 1, [1, 1], [], {"all": set()}
        self.objects, self.count = (Note(), Page(), bytearray(1)), counting()
        if self.me == 0:
            self.send(self.everybody, 0)

    def receive(self, sender, message):
        for rule in self.rules[message]:
            rule(self)


def moves_over(one: Hoarder) -> None:
    one.right[:0] = one.left[-1:]
    del one.left[-1:]


def renames(one: Hoarder) -> None:
    (key,) = one.table
    one.table["none" if key == "all" else "all"] = one.table.pop(key)


RULES: list[Callable[[Hoarder], object]] = [
    lambda one: setattr(one, "flag", 1),
    lambda one: setattr(one, "flag", True),
    lambda one: setattr(one, "extra", one.left[0] if one.left else None),
    lambda one: vars(one).pop("extra", None),
    lambda one: one.left.__setitem__(slice(0, 1), [True]),
    lambda one: one.left.reverse(),
    lambda one: next(iter(one.table.values())).add(one.flag),
    lambda one: next(iter(one.table.values())).discard(1),
    lambda one: one.choose(1, 2) == 2 and moves_over(one),
    moves_over,
    renames,
    lambda one: setattr(one.objects[0], "count", 1),
    lambda one: setattr(one.objects[1], "count", 1),
    lambda one: one.objects[2].append(1) if len(one.objects[2]) < 2 else None,
    lambda one: one.count(),
]


def drawn(seed: int) -> Protocol[Hoarder]:
    """Return a random protocol of two processes with five messages, 0 to 4.

    A message changes up to two attributes of its recipient.  It can also make the recipient send
    the next message.
    """
    random = Random(seed)

    def says(message: int) -> Callable[[Hoarder], object]:
        return lambda one: one.send(one.everybody, message)

    rules = {
        message: [*random.sample(RULES, random.choice((0, 1, 1, 2))), says(min(message + 1, 4))]
        for message in range(5)
    }
    for message in random.sample(range(1, 5), 2):
        del rules[message][-1]
    kind = type("Hoarder", (Hoarder,), {"rules": rules})
    return Protocol([kind, kind])


def explored(seed: int) -> tuple[int, int, int]:
    found = drawn(seed).check("plain", Budget(states=300))
    return found.states, found.transitions, found.depth


@pytest.mark.slow  # Runs a search.
def test_no_effect_of_a_message_is_missed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(explore, "what_grows", lambda system: ())  # Stubbed for speed.
    most = 0
    for seed in seed_range(ci=2, soak=80):
        found = explored(seed)
        with monkeypatch.context() as without:
            without.setattr(HandlerSystem, "listener", lambda self, process: None)
            assert found == explored(seed), seed
        most = max(most, found[0])
    assert most > 100

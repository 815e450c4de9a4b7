"""Small custom protocols, drawn at random as source files, with every kind of network and fault."""

import runpy
from collections.abc import Callable
from pathlib import Path
from random import Random

from poqi import Protocol

_SOURCE = """\
from poqi import Process, Protocol, timer

class Node(Process):
    keeps = {keeps}

    def start(self):
        self.value, self.branch, self.peer = {first}, 0, None
        {extra}
        if self.me in {greeting}:
            self.send(self.others, "a")

    @timer
    def expires(self):
{expires}

    @timer(request=True)
    def asks(self):
{asks}

    def receive(self, sender, message):
{receive}

protocol = Protocol([Node] * 2, **SETTINGS)
"""

FAULTS = (
    {},
    {"crashes": 1, "restarts": False, "mid_step_crashes": True},
    {"loses": True},
    {"crashes": 1, "mid_step_crashes": True},
    {"liars": 1},
)


class DrawnProtocol:
    """Two processes with a value from 0 to 2, whose messages may circulate forever."""

    def __init__(self, seed: int, folder: Path) -> None:
        self._random = random = Random(seed)
        self.path, self._branches = folder / f"drawn_{seed}.py", 0
        self.settings = {"network": ("once", "fifo", "repeats")[seed % 3], "capacity": 2}
        self.settings |= FAULTS[seed % len(FAULTS)]
        bad, goal = random.randrange(1, 3), random.randrange(1, 3)
        self.properties = {
            "never": {"bad": lambda all: all[0].value == all[-1].value == bad},
            "in_the_end": {"goal": lambda all: all[-1].value == goal},
            "settles": {"calm": lambda all: all[0].value != bad},
        }
        own = [f"(self.me, self.value) == {me, value}" for me in (0, 1) for value in range(3)]
        arrivals = [f"(message, self.value) == {it, value}" for it in "ab" for value in range(3)]
        self._parts = {
            "keeps": random.choice(((), ("value",))),
            "first": random.choice(("0", "0", "self.choose(0, 1)")),
            "greeting": random.choice(((), (0,), (0,), (0, 1))),
            "expires": self._method(own, 2),
            "asks": self._method(own, 1),
            "receive": self._method(arrivals, 4),
        }

    def _method(self, conditions: list[str], count: int) -> str:
        random, lines = self._random, []
        for condition in random.sample(conditions, count):
            self._branches += 1
            lines.append(f"{'elif' if lines else 'if'} {condition}:")
            lines.append(f"    self.branch = MARKS * {self._branches}")
            if random.random() < 0.6:
                lines.append(f"    self.value = {random.choice((0, 1, 2, 'self.choose(1, 2)'))}")
            if random.random() < 0.6:
                lines.append(f"    self.send(self.others, {random.choice('ab')!r})")
        return "\n".join(" " * 8 + line for line in lines)

    def protocol(
        self,
        *,
        extra: str = "",
        marks: bool = False,
        edit: Callable[[str], str] = str,
        **settings: object,
    ) -> Protocol:
        """Return the protocol with an ``extra`` line in ``start``, and with further ``settings``.

        With ``marks``, the attribute ``branch`` has the number of the last branch that was taken.
        ``edit`` changes the source.
        """
        self.path.write_text(edit(_SOURCE.format(extra=extra, **self._parts)))
        names = {"MARKS": int(marks), "SETTINGS": self.settings | self.properties | settings}
        return runpy.run_path(str(self.path), names)["protocol"]

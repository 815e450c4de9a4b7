"""The models of a simulated cluster, whose speeds and labels are drawn from a seed."""

import asyncio
import time
from random import Random

from tests.extensions.cluster.helpers.cluster_world import QuickModel

_FIRST_HARD = 150
"""The first number of an input from which honest models differ, even between two calls."""


def possible_labels(number):
    """Return the labels that honest models give to an input with this first ``number``."""
    return (number,) if number < _FIRST_HARD else (number, number, number + 1, number + 2)


class DrawnModel(QuickModel):
    """Model whose calls take ``duration(number of inputs)`` seconds, and are noted in ``calls``."""

    error = 0
    """The number that the model adds to each label."""

    slow_call = 0.0, 0.0
    """When the latest call that :meth:`be_slow_once` has delayed began, and when it ends."""

    def __init__(self, duration, calls, random):
        super().__init__()
        self._duration, self._calls, self._random = duration, calls, random
        self._delay = 0

    async def be_slow_once(self, seconds):
        """Let the next call take so much longer, if it begins soon; return when that is over."""
        self._delay = seconds
        await asyncio.sleep(2)
        self._delay = 0
        await asyncio.sleep(seconds)

    async def classify(self, inputs):
        self.seconds = self._duration(len(inputs)) + self._delay
        if self._delay:
            self.slow_call, self._delay = (time.monotonic(), time.monotonic() + self.seconds), 0
        self._calls.append((time.monotonic() + self.seconds, self.seconds))
        labels = await super().classify(inputs)
        if not all(label in range(256) for label in labels):
            return "there is no such class"  # As a real model's process says for damaged inputs.
        return tuple(self._random.choice(possible_labels(label)) + self.error for label in labels)


class DrawnModels:
    """Draws the models of one run.

    Attributes:
        seconds: about how long a call takes.
        are_alike: set this to let all models take just that long.
    """

    def __init__(self, random):
        self._random = random
        self.seconds = random.choice([0.001, 0.01, 0.07, 0.25, 0.6])
        self._per_input = random.choice([0, 0, 0, 0.05])
        self._speeds = random.choice(["equal", "equal", "equal", "unequal", "varying"])
        self.are_alike = False
        self._calls = []

    def __str__(self):
        more = f"{self._per_input:.0%} more for each input"
        return f"{self._speeds} models of {self.seconds} s, {more}"

    @property
    def are_equally_quick(self):
        return self._speeds == "equal"

    def draw(self, *, is_honest):
        """Return the model of one node."""
        random = Random(self._random.random())
        factor = random.choice([0.05, 0.3, 1]) if self._speeds == "unequal" else 1
        least = 0.05 if self._speeds == "varying" else 0.9

        def duration(inputs):
            share = 1 if self.are_alike else factor * random.uniform(least, 1)
            return self.seconds * share * (1 + self._per_input * inputs)

        return DrawnModel(duration, self._calls if is_honest else [], random)

    def longest_since(self, moment):
        """Return the seconds of the longest call of an honest model that has ended since then."""
        return max([self.seconds, *(seconds for end, seconds in self._calls if end >= moment)])

"""Simulated networks: delivery in sending order, or with random delays."""

import random
from collections import deque
from collections.abc import Sequence
from typing import TypeAlias

from poqi_core.messages.events import Event

InFlight: TypeAlias = tuple[int, Event]
"""Message in flight: ``(recipient, event that its arrival triggers)``."""


class SendingOrder:
    """Network that delivers messages in the order of sending, in rounds, as the paper assumes.

    All messages of a round arrive before those of the next one.  All nodes receive the messages of
    a round in the same order: "every DNN node receives inference predictions in the same order"
    (section III).

    Attributes:
        pending: the messages in flight, in the order of sending.
    """

    repeats = True
    """True if the delivery order is deterministic, so that results can be cached."""

    def __init__(self, seed: int = 0) -> None:
        self.pending: deque[InFlight] = deque()

    def send(self, recipients: Sequence[int], event: Event) -> None:
        """Send ``event`` to each of ``recipients``."""
        for recipient in recipients:
            self.pending.append((recipient, event))

    def deliver(self) -> InFlight | None:
        """Remove and return the oldest message in flight, or None if there is none."""
        return self.pending.popleft() if self.pending else None

    def __len__(self) -> int:
        """Return the number of messages in flight."""
        return len(self.pending)


class RandomOrder(SendingOrder):
    """Network with random delays: any message in flight can be the next to arrive.

    A message can even overtake an earlier message of the same sender.
    """

    repeats = False

    def __init__(self, seed: int = 0) -> None:
        super().__init__()
        self._draw = random.Random(f"delivery {seed}").random

    def deliver(self) -> InFlight | None:
        """Remove and return a random message in flight, or None if there is none."""
        pending = self.pending
        if not pending:
            return None
        last = pending.pop()
        index = int(self._draw() * (len(pending) + 1))
        if index == len(pending):
            return last
        chosen = pending[index]
        pending[index] = last
        return chosen


NETWORKS = {"rounds": SendingOrder, "asynchronous": RandomOrder}
"""Command-line name -> network class."""

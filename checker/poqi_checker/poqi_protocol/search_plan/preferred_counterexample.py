"""Rank counterexamples to choose the one that users see."""

from itertools import pairwise
from typing import NamedTuple

from poqi_core.messages.events import Received
from poqi_core.runs.run import Run


class Rank(NamedTuple):
    """The sort key of a counterexample; the one with the smallest key is shown.

    Attributes:
        deliveries: the number of events in the run.
        byzantine: the number of messages from faulty nodes.
        switches: how often consecutive events happen at different nodes.
    """

    deliveries: int
    byzantine: int
    switches: int


def rank_of(run: Run) -> Rank:
    """Return the sort key of a counterexample; the one with the smallest key is shown."""
    faulty = (
        isinstance(delivery.event, Received) and delivery.event.sender not in run.honest
        for delivery in run.deliveries
    )
    switches = (one.node != other.node for one, other in pairwise(run.deliveries))
    return Rank(len(run.deliveries), sum(faulty), sum(switches))

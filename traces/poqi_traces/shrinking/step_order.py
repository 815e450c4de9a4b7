"""A readable order for the steps of a run: one that rarely switches between nodes."""

from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery
from poqi_traces.causes import causes

_MOST_BEGINNINGS = 10_000
"""How many beginnings of an order are extended in all; of each length, the best ones are."""


class _Beginning(NamedTuple):
    """The first steps of an order; ``done`` has a bit for each of them.

    Attributes:
        rank: the place of the steps ``before`` the last one, among those of their length in the
            order of their nodes.  To copy and compare all the nodes would take quadratic time.
        node: the node of the last step.
    """

    switches: int
    rank: int
    node: int
    done: int
    before: _Beginning | None = None


def with_fewest_switches(steps: Sequence[ExecutedStep], network: str) -> tuple[Delivery, ...]:
    """Reorder ``steps``, so that each still follows its causes and stays in its round.

    The order of each node's own steps is preserved.  Among equally good orders, the one that begins
    with the lowest node numbers wins.
    """
    deliveries = [step.delivery for step in steps]
    own: dict[int, int] = {}
    needs, earlier_rounds = [], 0
    for index, (sending, others) in enumerate(causes(steps, network)):
        node = deliveries[index].node
        own[node] = own.get(node, 0) | 1 << index
        if index and deliveries[index].round != deliveries[index - 1].round:
            earlier_rounds = (1 << index) - 1
        needs.append(earlier_rounds | sum(1 << at for at in {sending, *others} if at is not None))

    level = [_Beginning(0, 0, -1, 0)]
    for _ in deliveries:
        following: dict[tuple[int, int], _Beginning] = {}
        for rank, before in enumerate(sorted(level, key=attrgetter("rank", "node"))):
            undone = ~before.done
            for node, mask in own.items():
                left = mask & undone
                first = left & -left
                if left and not needs[first.bit_length() - 1] & undone:
                    switches = before.switches + (before.node not in (-1, node))
                    longer = _Beginning(switches, rank, node, before.done | first, before)
                    key = longer.done, node
                    following[key] = min(longer, following.get(key, longer))
        level = sorted(following.values())[: 1 + _MOST_BEGINNINGS // len(deliveries)]
    backwards, last = [], level[0]
    while last.before is not None:
        backwards.append(last.node)
        last = last.before
    queues = {node: iter([one for one in deliveries if one.node == node]) for node in own}
    return tuple(next(queues[node]) for node in reversed(backwards))

"""Rebuild a run from the search in :mod:`.state_sets`, from its last round back to its first.

The search keeps no paths, and a joined global state has several origins.  So each node's events in
a round are searched again.  They begin at one member of the node's set.  The earliest global state
with all these members tells which round came before.

No ``holds`` depends on this module, and each run is replayed on the protocol's code afterwards.
"""

from collections.abc import Iterator, Sequence
from itertools import product
from typing import NamedTuple

from poqi_checker.poqi_protocol.monolithic.state_sets import (
    GlobalState,
    Mail,
    NodeRounds,
    StateSet,
    StateSetSearch,
)
from poqi_core.messages.events import Timer
from poqi_core.runs.run import Delivery


class _Path(NamedTuple):
    """The events that lead one node from the local state ``first`` to ``last``, within a round."""

    first: int
    events: tuple[int, ...]
    last: int


def rebuild_deliveries(
    search: StateSetSearch, running: Sequence[int], begun: GlobalState, records: Sequence[int]
) -> tuple[Delivery, ...]:
    """Return the events of a run to ``records``, which the search has yielded with ``begun``."""
    nodes = search.nodes
    paths = [
        next(path for path in _paths(nodes, starts) if nodes.locals.values[path.last][1] == record)
        for starts, record in zip(begun, records, strict=True)
    ]
    rounds = []
    while paths:
        rounds.append(paths)
        paths = _round_before(search, [_without_timers(nodes, path.first) for path in paths])
    return tuple(
        Delivery(node, nodes.events.rules.events.values[event], number)
        for number, paths in enumerate(reversed(rounds))
        for node, path in zip(running, paths, strict=True)
        for event in path.events
    )


def _without_timers(nodes: NodeRounds, local: int) -> int:
    """Return a local state at the beginning of a round as it was before its timers became due."""
    here, record = nodes.locals.values[local]
    events = nodes.events.rules.events.values
    timers = {event for event in here.due if isinstance(events[event], Timer)}
    return nodes.locals.number((here._replace(due=here.due - timers), record))


def _round_before(search: StateSetSearch, choice: Sequence[int]) -> list[_Path]:
    """Return each node's path in a round that leads to ``choice``; none if runs begin there."""
    # The origin of the earliest state was found even earlier, so the way back has no cycle.
    begun = next(
        origin
        for state, origin in search.came_from.items()
        if all(local in members for local, members in zip(choice, state, strict=True))
    )
    if begun is None:
        return []
    nodes = search.nodes
    return [
        next(path for path in _paths(nodes, starts) if nodes.end(path.last) in ends)
        for starts, ends in zip(begun, next(_ends_before(search, begun, choice)), strict=True)
    ]


def _ends_before(
    search: StateSetSearch, begun: GlobalState, choice: Sequence[int]
) -> Iterator[list[set[tuple[Mail, int]]]]:
    """Yield each node's fitting ends, for each combination of mail that leads to ``choice``."""
    for groups in product(*(search.nodes.play(starts).ends.items() for starts in begun)):
        inboxes = search.inboxes(tuple([sent for sent, _ in groups]))
        fitting = [
            {
                (sent, end)
                for end in ends
                if choice[place] in search.receive(frozenset([end]), inboxes[place])
            }
            for place, (sent, ends) in enumerate(groups)
        ]
        if all(fitting):
            yield fitting


def _paths(nodes: NodeRounds, starts: StateSet) -> Iterator[_Path]:
    """Yield a path to each local state that a node can reach from ``starts``, shortest first."""
    queue = [_Path(start, (), start) for start in sorted(starts)]
    reached = set(starts)
    for path in queue:
        yield path
        for event, after in nodes.steps(path.last):
            if after not in reached:
                reached.add(after)
                queue.append(_Path(path.first, (*path.events, event), after))

"""Rebuild a run from the search in :mod:`.search`, from its last round back to its first.

The search keeps no paths, and a joined global state has several origins.  So each node's events in
a round are searched again.  They begin at one member of the node's set.  The earliest global state
with all these members tells which round came before.  No lie is postponed here.

No ``holds`` depends on this module, and each run is replayed on the protocol's code afterwards.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from itertools import product
from typing import NamedTuple

from poqi_checker.poqi_protocol.plain_search_in_rounds.search import (
    GlobalState,
    NodeRounds,
    PlainSearchInRounds,
    StateSet,
)
from poqi_core.messages.events import Received
from poqi_core.runs.run import Delivery


class _Path(NamedTuple):
    """The events that lead one node from the local state ``first`` to ``last``, within a round."""

    first: int
    events: tuple[int, ...]
    last: int


def rebuild_deliveries(
    search: PlainSearchInRounds, running: Sequence[int], begun: GlobalState, records: Sequence[int]
) -> tuple[Delivery, ...]:
    """Return the events of a run to ``records``, which the search has yielded with ``begun``."""
    nodes = search.nodes
    paths = [
        next(
            path
            for path in list_paths(nodes, starts)
            if nodes.locals.values[path.last][1] == record
        )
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
    rules = nodes.events.rules
    messages = [one for one in here.uncertain if isinstance(rules.events.values[one], Received)]
    before = here._replace(due=here.due - rules.due_timers(here), uncertain=frozenset(messages))
    return nodes.locals.number((before, record))


def _round_before(search: PlainSearchInRounds, choice: Sequence[int]) -> list[_Path]:
    """Return each node's path in a round that leads to ``choice``; none if runs begin there."""
    nodes = search.nodes

    @cache
    def has(members: StateSet, local: int) -> bool:
        """Return whether one of the ``members`` stands for ``local``."""
        values, above = nodes.locals.values, nodes.lies.above
        lower = (one for one in members if values[local][0].state in above(values[one][0].state))
        return local in members or any(local in nodes.stands_for(one) for one in lower)

    # The origin of the earliest state was found even earlier, so the way back has no cycle.
    begun = next(
        one for state, one in search.came_from.items() if all(map(has, state, choice, strict=False))
    )
    if begun is None:
        return []
    sent = next(
        tuple([mail for mail, _ in groups])
        for groups in product(*(nodes.play(starts).ends.items() for starts in begun))
        if all(map(has, search.deliver(groups), choice, strict=False))
    )
    return [
        next(
            path
            for path in list_paths(nodes, starts)
            if (end := nodes.end(path.last)) is not None
            if (end[0], search.with_mail(end[1], inbox)) == (mail, local)
        )
        for starts, mail, inbox, local in zip(begun, sent, nodes.inboxes(sent), choice, strict=True)
    ]


def list_paths(nodes: NodeRounds, starts: StateSet) -> Iterator[_Path]:
    """Yield a path to each local state that a node can reach from ``starts``, shortest first."""
    queue = [_Path(start, (), start) for start in sorted(starts)]
    reached = set(starts)
    for path in queue:
        yield path
        for event, after in nodes.steps(path.last):
            if after not in reached:
                reached.add(after)
                queue.append(_Path(path.first, (*path.events, event), after))

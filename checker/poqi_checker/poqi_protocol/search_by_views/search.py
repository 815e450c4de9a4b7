"""Search view by view for every way nodes can finish a single sample.

A run ends when the sample is decided or every primary has been rejected.  Between two views, the
search needs to know only which nodes enter the next view.  Their past is the same: each of them has
rejected every primary so far.

If one such set of nodes contains another, only the larger set is explored.  The larger set can do
everything that the smaller one can, since its extra nodes can stay idle.

A property compares at most two nodes.  These can decide in different views, so the search also
remembers up to one decision from an earlier view (``docs/design/search-by-views.md``).
"""

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.search_by_views.node import Leave
from poqi_checker.poqi_protocol.search_by_views.nodes import (
    NumberedResult,
    OneSampleViews,
    Stage,
)
from poqi_checker.poqi_protocol.search_by_views.view import ExploredViews
from poqi_core.bit_masks import nodes_of
from poqi_core.messages.prediction import Label


class Ending(NamedTuple):
    """How a node finished the sample.

    Attributes:
        rejections: the number of primaries that the node rejected.
        label: the label that it then decided; None if it has not decided.
    """

    rejections: int
    label: Label | None


class StateBetweenViews(NamedTuple):
    """A state of the search between two views.

    Attributes:
        entrants: bit mask of the nodes that enter the next view.
        earlier_decision: one node's decision in an earlier view, kept for comparison with nodes
            that finish later; None if no decision is kept.
    """

    entrants: int
    earlier_decision: Ending | None


class EndingPair(NamedTuple):
    """Two endings that different nodes can reach in the same run, or a single ending.

    An :class:`Ending` says how a node finishes the sample, for example by deciding A in view 0.

    Attributes:
        view_index: the index of the run's last view.
        first: one node's ending.
        first_nodes: bit mask of the nodes that can reach ``first`` in the last view; 0 if ``first``
            is a decision from an earlier view.
        second: another node's ending; None for a single ending.
        second_nodes: bit mask of the nodes that can reach ``second`` in the last view.
    """

    view_index: int
    before: StateBetweenViews
    result: NumberedResult
    first: Ending
    first_nodes: int
    second: Ending | None = None
    second_nodes: int = 0


class _Parent(NamedTuple):
    """A back pointer: the previous search state, and how the view in between ended.

    ``decided_node`` is the node whose decision in that view became ``earlier_decision``, or None.
    """

    before: StateBetweenViews
    result: NumberedResult
    decided_node: int | None


type Level = dict[StateBetweenViews, _Parent | None]
"""One level of the breadth-first search: state between views -> how it was reached."""


class OneSampleSearch:
    """A breadth-first search over the views of an instance with one sample."""

    def __init__(self, explored_views: ExploredViews, instance: Instance) -> None:
        self._instance = instance
        self._views = OneSampleViews(explored_views, instance)
        self._levels: list[Level] = []
        self.states = 0
        """The number of search states visited, each of which lies between two views."""
        self.transitions = 0
        """The number of transitions tried, each of which is one way to end a view."""

    def all_can_reject(self) -> bool:
        """Return whether all honest nodes can reject the primaries of all views in one run."""
        everybody = sum(1 << node for node in self._instance.honest)
        return all(
            self._views.explored(view_index, everybody)[0].all_can_reject
            for view_index in range(self._instance.views_to_conflict)
        )

    def ending_pairs(self) -> Iterator[EndingPair]:
        """Yield every way in which one node, or two nodes in the same run, finish the sample."""
        everybody = sum(1 << node for node in self._instance.honest)
        level: Level = {StateBetweenViews(everybody, None): None}
        for view_index in range(self._instance.views_to_conflict):
            self._levels.append(level)
            following: Level = {}
            for before in level:
                self.states += 1
                for result in self._views.results(view_index, before.entrants):
                    self.transitions += 1
                    yield from _pairs_in(view_index, before, result)
                    _go_on(following, view_index, before, result)
            level = _largest(following)
            if not level:
                return

    def stages(self, pair: EndingPair) -> tuple[Stage, ...]:
        """Return the views of a run in which one or two nodes finish as in ``pair``."""
        stages = [pair.result.stage(pair.view_index, _leaving(pair))]
        state, view_index = pair.before, pair.view_index
        parent = self._levels[view_index][state]
        while parent is not None:
            view_index -= 1
            gone = [
                (node, parent.result.leave(node, None))
                for node in self._instance.honest
                if state.entrants >> node & 1
            ]
            if parent.decided_node is not None:
                assert state.earlier_decision is not None
                label = state.earlier_decision.label
                gone.append((parent.decided_node, parent.result.leave(parent.decided_node, label)))
            stages.append(parent.result.stage(view_index, gone))
            state = parent.before
            parent = self._levels[view_index][state]
        return tuple(reversed(stages))


def _pairs_in(
    view_index: int, before: StateBetweenViews, result: NumberedResult
) -> Iterator[EndingPair]:
    """Yield the ways for one or two nodes to finish the sample if a view ends with ``result``."""
    ends = [(Ending(view_index, label), nodes) for label, nodes in result.deciding]
    if result.rejecting:
        ends.append((Ending(view_index + 1, None), result.rejecting))
    for number, (first, first_nodes) in enumerate(ends):
        yield EndingPair(view_index, before, result, first, first_nodes)
        for second, second_nodes in ends[number:]:
            if (first_nodes | second_nodes).bit_count() > 1:
                yield EndingPair(
                    view_index, before, result, first, first_nodes, second, second_nodes
                )
        if before.earlier_decision is not None:
            yield EndingPair(
                view_index, before, result, before.earlier_decision, 0, first, first_nodes
            )


def _leaving(pair: EndingPair) -> Iterator[tuple[int, Leave]]:
    """Choose a node for each ending in ``pair``; yield ``(node, how it leaves the last view)``.

    Among the candidates, the nodes that need the fewest events are chosen.  An ending that is a
    decision from an earlier view is skipped.
    """
    result = pair.result
    ends = [
        (ending.label, nodes)
        for ending, nodes in ((pair.first, pair.first_nodes), (pair.second, pair.second_nodes))
        if ending is not None and nodes
    ]

    def events_needed(nodes: tuple[int, ...]) -> int:
        return sum(result.deliveries(node, end[0]) for node, end in zip(nodes, ends, strict=True))

    choices = product(*(nodes_of(mask) for _, mask in ends))
    nodes = min((nodes for nodes in choices if len({*nodes}) == len(nodes)), key=events_needed)
    for node, (label, _) in zip(nodes, ends, strict=True):
        yield node, result.leave(node, label)


def _go_on(
    following: Level, view_index: int, before: StateBetweenViews, result: NumberedResult
) -> None:
    """Add to ``following`` the successors of ``before`` when the view ends with ``result``."""
    going = result.rejecting
    following.setdefault(
        StateBetweenViews(going, before.earlier_decision), _Parent(before, result, None)
    )
    if before.earlier_decision is None:
        for label, deciding in result.deciding:
            for node in nodes_of(deciding):
                after = StateBetweenViews(going & ~(1 << node), Ending(view_index, label))
                following.setdefault(after, _Parent(before, result, node))


def _largest(level: Level) -> Level:
    """Keep only the states of ``level`` in which a maximal set of nodes enters the next view.

    A state is dropped if its set is empty, or if another state has a superset and the same earlier
    decision.
    """
    kept: Level = {}
    for state in sorted(level, key=lambda state: -state.entrants.bit_count()):
        covered = any(
            larger.earlier_decision == state.earlier_decision
            and state.entrants & ~larger.entrants == 0
            for larger in kept
        )
        if state.entrants and not covered:
            kept[state] = level[state]
    return kept

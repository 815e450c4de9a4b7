"""Assign node numbers to the anonymous nodes of an explored view.

An :class:`.ExploredView` does not distinguish nodes that predict the same label: it records, for
example, that two of them can decide.  This module undoes that symmetry reduction by enumerating
which two.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import product

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.search_by_views.node import Leave
from poqi_checker.poqi_protocol.search_by_views.view import (
    ExploredView,
    ExploredViews,
    Group,
    MissingPrimary,
    Options,
    Participants,
    ViewMove,
    ViewResult,
)
from poqi_core.messages.prediction import Label

type Members = tuple[tuple[int, ...], ...]
"""The numbers of the honest nodes in a view, by group, such as ``((0,), (1, 3), (2,))``.

The first tuple contains the primary, or is empty if no honest primary takes part.  Each further
tuple is a :class:`.Group` of interchangeable validators, such as those that predict label A.
"""

type _Assigned = tuple[tuple[Options, int], ...]
"""One pair ``(options, state)`` for each node in a group of interchangeable nodes.

``options`` says which labels the node can decide, and whether it can reject the primary.  ``state``
is an index into :attr:`.Role.states`.
"""


def group_index_of(node: int, members: Members) -> int:
    """Return the index of the tuple in ``members`` that contains ``node``."""
    return next(index for index, nodes in enumerate(members) if node in nodes)


@dataclass(frozen=True)
class Stage:
    """One view of a run, with the steps that the nodes take in it.

    Attributes:
        view_index: the position of the view in the run, from 0.
        members: the numbers of the honest nodes; interchangeable nodes share a tuple.
        node_states: node number -> its state after ``moves``, as an index into
            :attr:`.Role.states`.
        moves: the steps, in order.
        leaving: the nodes that leave the view after ``moves``, each with how it leaves.
    """

    view_index: int
    explored: ExploredView
    members: Members
    node_states: Mapping[int, int]
    moves: tuple[ViewMove, ...]
    leaving: tuple[tuple[int, Leave], ...] = ()


@dataclass(frozen=True)
class NumberedResult:
    """One possible end of a view: which nodes can decide a label, and which can reject the primary.

    A :class:`.ViewResult` only counts nodes, as in "two nodes can decide".  This class adds their
    numbers: "nodes 1 and 3 can decide".

    Attributes:
        result: the same end without node numbers.
        members: the numbers of the honest nodes in the view; interchangeable nodes share a tuple.
        node_states: node number -> its final state, as an index into :attr:`.Role.states`.
        options: node number -> how it can leave the view: by deciding a label or by rejecting the
            primary.
        rejecting: bit mask of the nodes that can reject the primary; bit i stands for node i.
        deciding: pairs of a label and the bit mask of the nodes that can decide it.
    """

    explored: ExploredView
    result: ViewResult
    members: Members
    node_states: Mapping[int, int]
    options: Mapping[int, Options]
    rejecting: int
    deciding: tuple[tuple[Label, int], ...]

    def leave(self, node: int, label: Label | None) -> Leave:
        """Return the entry of ``options[node]`` in which the node decides ``label``.

        If ``label`` is None, return the entry in which the node rejects the primary.
        """
        fitting = (one for one in self.options[node] if one is not None and one.label == label)
        return min(fitting, key=repr)  # The order of a set differs from process to process.

    def deliveries(self, node: int, label: Label | None) -> int:
        """Return how many events ``node`` needs to leave the view by deciding ``label``.

        A ``label`` of None means that the node rejects the primary.
        """
        group_index, leave = group_index_of(node, self.members), self.leave(node, label)
        exits = self.explored.exits(group_index, self.node_states[node], leave)
        return min((len(edge.events) for edge in exits), default=0)

    def stage(self, view_index: int, leaving: Iterable[tuple[int, Leave]]) -> Stage:
        """Build a :class:`Stage` with the steps that lead to this end of the view.

        ``view_index`` is the position of the view in the run, from 0.  ``leaving`` lists the nodes
        that leave the view after these steps, each with how it leaves.
        """
        moves = self.explored.moves(self.result)
        return Stage(
            view_index, self.explored, self.members, self.node_states, moves, tuple(leaving)
        )


class OneSampleViews:
    """The views of a single-sample instance, explored on demand and cached."""

    def __init__(self, explored_views: ExploredViews, instance: Instance) -> None:
        self._explored_views = explored_views
        self._instance = instance
        self._results: dict[tuple[int, int], tuple[NumberedResult, ...]] = {}

    def results(self, view_index: int, entrants: int) -> tuple[NumberedResult, ...]:
        """Return the possible ends of a view, as :func:`numbered_results` does, but cached.

        ``entrants`` is a bit mask of the nodes that enter the view.
        """
        known = self._results.get((view_index, entrants))
        if known is None:
            explored, members = self.explored(view_index, entrants)
            known = self._results[view_index, entrants] = numbered_results(explored, members)
        return known

    def explored(self, view_index: int, entrants: int) -> tuple[ExploredView, Members]:
        """Explore the view at position ``view_index`` of a run, or take it from the cache.

        Returns ``(explored view, numbers of its honest nodes)``; see :data:`Members`.

        ``entrants`` is a bit mask of the nodes that enter the view.
        """
        groups = {
            node: Group(label, view_index > 0, remembers_proposal=False)
            for node, label in self._instance.predicted_by_honest[0].items()
            if entrants >> node & 1
        }
        return explored_view(self._explored_views, self._instance, view_index, groups)


def explored_view(
    explored_views: ExploredViews, instance: Instance, view_index: int, groups: Mapping[int, Group]
) -> tuple[ExploredView, Members]:
    """Explore the view at position ``view_index`` of a run, or take it from the cache.

    The first view of a run has position 0.  ``groups`` maps each honest node that enters the view
    to its group of interchangeable nodes.

    Returns:
        ``(explored view, numbers of its honest nodes)``; see :data:`Members`.
    """
    primary = instance.config.primary(instance.start_view + view_index)
    members: dict[Group, list[int]] = {}
    primary_group: Group | MissingPrimary = (
        MissingPrimary.BYZANTINE if primary in instance.byzantine else MissingPrimary.ABSENT
    )
    for node, group in groups.items():
        if node == primary:
            primary_group = group
        else:
            members.setdefault(group, []).append(node)
    ordered = sorted(members.items())
    byzantine = len(instance.byzantine) - (primary_group is MissingPrimary.BYZANTINE)
    sizes = tuple((group, len(nodes)) for group, nodes in ordered)
    explored = explored_views.of(Participants(primary_group, sizes, byzantine, instance.labels))
    led = (primary,) if isinstance(primary_group, Group) else ()
    return explored, (led, *(tuple(nodes) for _, nodes in ordered))


def numbered_results(explored: ExploredView, members: Members) -> tuple[NumberedResult, ...]:
    """Return the possible ends of a view, with every assignment of numbers to its nodes.

    If one of two interchangeable nodes can decide, there are two ends: one for each node.

    An end is omitted if another end gives every node at least the same options for leaving the
    view.  For example, "only node 1 can decide A" is omitted in favour of "nodes 1 and 2 can decide
    A".
    """
    # To make subset tests fast, an end is encoded as a bit mask of pairs (node, way to leave).
    bits: dict[tuple[int, Leave | None], int] = {}
    masks: dict[tuple[int, Options], int] = {}

    def mask(node: int, options: Options) -> int:
        known = masks.get((node, options))
        if known is None:
            known = sum(1 << bits.setdefault((node, leave), len(bits)) for leave in options)
            masks[node, options] = known
        return known

    kept: dict[int, tuple[ViewResult, tuple[_Assigned, ...]]] = {}
    for result in explored.results:
        # List every way to distribute the options of a group among its nodes.
        groups = [
            [
                (sum(mask(node, ends) for node, (ends, _) in zip(nodes, way, strict=True)), way)
                for way in _assignments(tuple(zip(options, node_states, strict=True)))
            ]
            for nodes, options, node_states in zip(
                members, result.options, result.state, strict=True
            )
        ]
        for chosen in product(*groups):
            check_budget()
            ways = sum(part for part, _ in chosen)
            if ways in kept or any(not ways & ~other for other in kept):
                continue
            for covered in [other for other in kept if not other & ~ways]:
                del kept[covered]
            kept[ways] = result, tuple(way for _, way in chosen)
    return tuple(_numbered(explored, result, members, chosen) for result, chosen in kept.values())


def _numbered(
    explored: ExploredView, result: ViewResult, members: Members, chosen: Iterable[_Assigned]
) -> NumberedResult:
    """Add node numbers to ``result``, which does not tell interchangeable nodes apart.

    The node with the number ``members[i][j]`` gets the pair ``(options, state)`` at
    ``chosen[i][j]``.
    """
    options: dict[int, Options] = {}
    node_states: dict[int, int] = {}
    for nodes, assigned in zip(members, chosen, strict=True):
        for node, (ends, node_state) in zip(nodes, assigned, strict=True):
            options[node], node_states[node] = ends, node_state
    rejecting = 0
    deciding: dict[Label, int] = {}
    for node, ends in options.items():
        for leave in ends:
            if leave is not None and leave.label is None:
                rejecting |= 1 << node
            elif leave is not None and leave.label is not None:
                deciding[leave.label] = deciding.get(leave.label, 0) | 1 << node
    return NumberedResult(
        explored, result, members, node_states, options, rejecting, tuple(sorted(deciding.items()))
    )


def _assignments(left: _Assigned) -> Iterator[_Assigned]:
    """Yield the distinct permutations of the ``(options, state)`` pairs in the tuple ``left``.

    Each permutation assigns one pair to each node of a group.  Pairs with equal options count as
    identical, even if their states differ.

    Example: of two interchangeable nodes, one can decide and the other cannot.  There are two
    permutations, since either node can be the one that decides.
    """
    if not left:
        yield ()
        return
    tried: set[Options] = set()
    for index, (options, node_state) in enumerate(left):
        if options not in tried:
            tried.add(options)
            for rest in _assignments((*left[:index], *left[index + 1 :])):
                yield ((options, node_state), *rest)

"""Find nodes that stay undecided forever although all honest messages arrive.

A node can be blocked because its peers left the view before sending what it needs.  This search
therefore tries every order of steps and every set of nodes that can enter the next view.  In
contrast, :mod:`.search` skips most of these orders and sets.
"""

from collections.abc import Callable, Iterator
from enum import IntEnum
from itertools import combinations, product, tee
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.search_by_views.node import Leave
from poqi_checker.poqi_protocol.search_by_views.nodes import Members, OneSampleViews, Stage
from poqi_checker.poqi_protocol.search_by_views.view import (
    ExploredView,
    ExploredViews,
    Participants,
    State,
    ViewMove,
)


class _End(IntEnum):
    """How a view has ended for one node, once no honest node can make progress."""

    STUCK = 0
    REJECTED = 1
    DECIDED = 2


class _StuckState(NamedTuple):
    """A state of a view in which no honest node can make progress.

    Attributes:
        state: the state of each honest node, with one tuple per group of interchangeable nodes.
        ends: whether each node is stuck, has rejected the primary or has decided; grouped like
            ``state``.
        moves: the steps that lead to the state.
    """

    state: State
    ends: tuple[tuple[_End, ...], ...]
    moves: tuple[ViewMove, ...]


class BlockedNodes:
    """A search for runs in which some honest nodes never leave a view."""

    def __init__(self, explored_views: ExploredViews) -> None:
        self._explored_views = explored_views
        self._known: dict[Participants, Iterator[_StuckState]] = {}
        """The participants of a view -> its stuck states, computed lazily."""

    def by_silence(self, instance: Instance) -> bool:
        """Return whether some node never leaves the first view if all faulty nodes stay silent."""
        everybody = sum(1 << node for node in instance.honest)
        explored, _ = OneSampleViews(self._explored_views, instance).explored(0, everybody)
        state = explored.start
        while (move := next(explored.enabled(state, byzantine=False), None)) is not None:
            state = explored.after(state, move)
        return any(
            explored.leave(group_index, node_state) is None
            for group_index, node_states in enumerate(state)
            for node_state in node_states
        )

    def blocked(
        self, instance: Instance, visit: Callable[[], None] = lambda: None
    ) -> Iterator[tuple[Stage, ...]]:
        """Yield runs in which some node is blocked: it stays in one view forever.

        A run is skipped if it blocks only nodes that earlier runs have already blocked, in
        whichever view.  Nodes with the same prediction are interchangeable, so blocking one counts
        as blocking them all.

        ``instance`` must have exactly one sample.  ``visit`` is called for each end of a view.
        """
        views, blocked = OneSampleViews(self._explored_views, instance), set[int]()
        level: dict[int, tuple[Stage, ...]] = {sum(1 << node for node in instance.honest): ()}
        for view_index in range(instance.views_to_conflict):
            following: dict[int, tuple[Stage, ...]] = {}
            for entrants, before in level.items():
                explored, members = views.explored(view_index, entrants)
                for stuck_state in self._stuck_states(explored):
                    stuck = {
                        node
                        for nodes, ends in zip(members, stuck_state.ends, strict=True)
                        if _End.STUCK in ends
                        for node in nodes
                    }
                    for rejecting, node_states in _by_who_rejects(stuck_state, members):
                        check_budget()
                        visit()
                        stages = (
                            *before,
                            Stage(view_index, explored, members, node_states, stuck_state.moves),
                        )
                        if stuck - blocked:
                            blocked |= stuck
                            yield stages
                        if rejecting:
                            following.setdefault(rejecting, stages)
                    if len(blocked) == len(instance.honest):
                        return
            level = following

    def _stuck_states(self, explored: ExploredView) -> Iterator[_StuckState]:
        known = self._known.get(explored.participants) or _search_stuck_states(explored)
        self._known[explored.participants], stuck_states = tee(known)
        return stuck_states


def _search_stuck_states(explored: ExploredView) -> Iterator[_StuckState]:
    """Yield the states of a view in which no honest node can make progress.

    Only one state is yielded for each distinct result, such as "of the nodes that predict A, two
    have decided and one is stuck".
    """
    came_from: dict[State, tuple[State, ViewMove] | None] = {explored.start: None}
    stack = [explored.start]
    yielded: set[tuple[tuple[_End, ...], ...]] = set()
    while stack:
        state = stack.pop()  # Depth first, which reaches a first result quickly.
        if next(explored.enabled(state, byzantine=False), None) is None:
            ends = tuple(
                tuple(_end(explored.leave(group_index, node_state)) for node_state in node_states)
                for group_index, node_states in enumerate(state)
            )
            alike = tuple(tuple(sorted(group)) for group in ends)
            if alike not in yielded:
                yielded.add(alike)
                moves, last = [], state
                while (before := came_from[last]) is not None:
                    last, move = before
                    moves.append(move)
                yield _StuckState(state, ends, tuple(reversed(moves)))
        for move in explored.enabled(state):
            following = explored.after(state, move)
            if following not in came_from:
                came_from[following] = state, move
                stack.append(following)


def _end(leave: Leave | None) -> _End:
    """Return how the view ended for a node: decided, rejected, or stuck if ``leave`` is None."""
    if leave is None:
        return _End.STUCK
    return _End.REJECTED if leave.label is None else _End.DECIDED


def _by_who_rejects(
    stuck_state: _StuckState, members: Members
) -> Iterator[tuple[int, dict[int, int]]]:
    """Yield each choice of which nodes rejected the primary in ``stuck_state``.

    For each group of interchangeable nodes, ``stuck_state`` records how many rejected the primary,
    but not which ones.  Each choice is a pair: the bit mask of the rejecting nodes, and a dict that
    assigns each node one of the node states in ``stuck_state``.
    """
    ways: list[list[tuple[int, dict[int, int]]]] = []
    for node_states, ends, nodes in zip(stuck_state.state, stuck_state.ends, members, strict=True):
        pairs = list(zip(ends, node_states, strict=True))
        going = [node_state for end, node_state in pairs if end is _End.REJECTED]
        staying = [node_state for end, node_state in pairs if end is not _End.REJECTED]
        ways.append([])
        for chosen in combinations(nodes, len(going)):
            named = dict(zip(chosen, going, strict=True))
            others = (node for node in nodes if node not in chosen)
            named.update(zip(others, staying, strict=True))
            ways[-1].append((sum(1 << node for node in chosen), named))
    for parts in product(*ways):
        states_by_node = {
            node: node_state for _, named in parts for node, node_state in named.items()
        }
        yield sum(mask for mask, _ in parts), states_by_node

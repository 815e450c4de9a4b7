"""Weak fairness: decide whether a run can repeat a cycle forever, and find that cycle.

Weak fairness demands that a step which stays enabled forever is eventually taken.  So a cycle is
unfair if some step is enabled in all of its states but never taken.
"""

from collections.abc import Callable, Collection, Container, Hashable, Iterable, Iterator, Sequence
from typing import Generic, NamedTuple, TypeAlias, TypeVar

Vertex = TypeVar("Vertex", bound=Hashable)


class GraphEdge(NamedTuple, Generic[Vertex]):
    """An edge of a state graph.

    Attributes:
        event: the number of the event; edges from other vertices can have the same event.
        occurrence: a number shared by events that are alternative results of one step.  For
            example, heads and tails of one coin toss are two events with the same ``occurrence``.
        progress: whether weak fairness applies: if events with this ``occurrence`` stay enabled
            forever, one of them must happen.
        target: the vertex to which the edge leads.
    """

    event: int
    occurrence: int
    progress: bool
    target: Vertex


Moves: TypeAlias = Callable[[Vertex], Sequence[GraphEdge[Vertex]]]
"""A function that returns the edges that leave a vertex."""


def strong_components(
    start: Vertex, following: Callable[[Vertex], Iterable[Vertex]], known: Collection[Vertex]
) -> Iterator[list[Vertex]]:
    """Yield the strongly connected components reachable from ``start``.

    Uses an iterative form of Tarjan's algorithm (1972), so components come in reverse topological
    order.

    Vertices in ``known`` are skipped.  Everything reachable from them must be in ``known``, too.
    """
    number = {start: 0}
    lowest = {start: 0}
    stack, path = [start], [(start, iter(following(start)))]
    waiting: set[Vertex] = {start}
    while path:
        here, left = path[-1]
        for after in left:
            if after in waiting:
                lowest[here] = min(lowest[here], number[after])
            elif after not in number and after not in known:
                number[after] = lowest[after] = len(number)
                stack.append(after)
                waiting.add(after)
                path.append((after, iter(following(after))))
                break
        else:
            path.pop()
            if path:
                lowest[path[-1][0]] = min(lowest[path[-1][0]], lowest[here])
            if lowest[here] == number[here]:
                component = [stack.pop()]
                while component[-1] != here:
                    component.append(stack.pop())
                waiting.difference_update(component)
                yield component


def demanded_choices(moves: Iterable[GraphEdge[Vertex]]) -> frozenset[int]:
    """Return the choices in ``moves`` that a fair run must make if they stay enabled forever.

    A coin toss is a choice with two outcomes, and an ordinary event is a choice with one outcome.
    Each choice is returned as its number, :attr:`GraphEdge.occurrence`.
    """
    return frozenset(move.occurrence for move in moves if move.progress)


def is_fair(component: Collection[Vertex], moves: Moves[Vertex]) -> bool:
    """Return whether a fair run can stay in a strongly connected component forever.

    False if some weakly fair event is enabled at every vertex and always leaves the component.
    """
    owed: frozenset[int] | None = None
    made: set[int] = set()
    for vertex in component:
        here = moves(vertex)
        owed = demanded_choices(here) if owed is None else owed & demanded_choices(here)
        if not owed:
            return True
        made.update(move.occurrence for move in here if move.target in component)
    return owed is not None and owed <= made


def fair_cycle(
    start: Vertex, component: Container[Vertex], moves: Moves[Vertex]
) -> Sequence[GraphEdge[Vertex]]:
    """Return the edges of a fair cycle from ``start`` back to ``start``, within ``component``.

    The cycle is empty if a fair run can simply end at ``start``.
    """
    owed, here, taken = demanded_choices(moves(start)), start, list[GraphEdge[Vertex]]()
    while owed:
        wanted = next(iter(owed))

        def settles(move: GraphEdge[Vertex], wanted: int = wanted) -> bool:
            return move.occurrence == wanted or wanted not in demanded_choices(moves(move.target))

        for move in _shortest_path(here, component, moves, settles):
            taken.append(move)
            here = move.target
            owed = (owed - {move.occurrence}) & demanded_choices(moves(here))
    if here != start:
        taken += _shortest_path(here, component, moves, lambda move: move.target == start)
    return taken


def _shortest_path(
    start: Vertex,
    component: Container[Vertex],
    moves: Moves[Vertex],
    is_last: Callable[[GraphEdge[Vertex]], bool],
) -> list[GraphEdge[Vertex]]:
    """Return a shortest path in ``component`` from ``start`` whose last edge meets ``is_last``."""
    paths: dict[Vertex, list[GraphEdge[Vertex]]] = {start: []}
    queue = [start]
    for here in queue:
        for move in moves(here):
            if move.target not in component:
                continue
            if is_last(move):
                return [*paths[here], move]
            if move.target not in paths:
                paths[move.target] = [*paths[here], move]
                queue.append(move.target)
    raise AssertionError("a fair component has no cycle")

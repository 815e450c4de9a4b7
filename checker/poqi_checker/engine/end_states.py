"""The end of a run of a :class:`.System`: where each process by itself can rest, or cycle forever.

*Weak fairness* demands that a step which stays enabled forever is eventually taken.  So a cycle is
unfair if some step is enabled in all of its states but never taken.

The graph of one process is explored on demand, during the search.  For the graph of all global
states after the search, see :mod:`poqi_checker.engine.state_graph`.
"""

from collections.abc import (
    Callable,
    Collection,
    Container,
    Hashable,
    Iterable,
    Iterator,
    Sequence,
)
from typing import Generic, NamedTuple, TypeAlias, TypeVar

from poqi_checker.engine.transition_table import (
    Automaton,
    Processes,
    Vector,
)
from poqi_checker.system import Event, Message, ProcessDelivery, Seen, Shown, State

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


class EndStates(Generic[State, Event, Message, Shown, Seen]):
    """The local states in which a process can stay forever, and the cycles that it can repeat.

    Each process can be examined alone.  There are finitely many messages, and a sent message stays
    available.  So eventually nobody sends a new message, and no process can influence another.
    Likewise, processes eventually show nothing new to an observer that only collects values.

    Cycles are considered only if :attr:`Tables.cycles` is True.
    """

    def __init__(self, automaton: Automaton[State, Event, Message, Shown, Seen]) -> None:
        self._automaton = automaton
        self._known: dict[int, dict[int, frozenset[int] | None]] = {}
        """Cache of fair cycles: ``_known[sent mask][local state]`` is the state's strongly
        connected component, or None if the component contains no fair cycle."""

    def can_stay(self, local: int, available: int) -> bool:
        """Return whether the process can stay in ``local``, or keep coming back to it, forever.

        ``available`` is the bit mask of the messages that all processes have sent.
        """
        if not self._automaton.enabled(local, available).progress:
            return self._automaton.in_scope[local]
        return self._automaton.cycles and self._states_on_cycle(local, available) is not None

    def _moves(self, local: int, available: int) -> list[GraphEdge[int]]:
        edges, occurrences = (
            self._automaton.enabled(local, available).edges,
            self._automaton.table.occurrences,
        )
        return [
            GraphEdge(edge.event, occurrences[edge.event], edge.progress, edge.target)
            for edge in edges
        ]

    def _states_on_cycle(self, local: int, available: int) -> frozenset[int] | None:
        available &= self._automaton.table.needed
        known = self._known.setdefault(available, {})
        if local not in known:

            def following(here: int) -> list[int]:
                edges = self._automaton.enabled(here, available).edges
                return [edge.target for edge in edges if not edge.visible]

            for component in strong_components(local, following, known):
                cycle = frozenset(component)
                fair = len(cycle) > 1 and is_fair(cycle, lambda one: self._moves(one, available))
                known.update(dict.fromkeys(component, cycle if fair else None))
        return known[local]

    def fair_cycle(self, local: int, available: int) -> Sequence[GraphEdge[int]]:
        """Return the edges of a fair cycle from the local state ``local`` back to it.

        The result is empty if the process can simply wait in this state forever.  ``available`` is
        the bit mask of the messages that all processes have sent.
        """
        cycle = self._states_on_cycle(local, available) or frozenset((local,))
        return fair_cycle(local, cycle, lambda one: self._moves(one, available))


def endless_cycles(
    processes: Processes[State, Event, Message, Shown, Seen],
    end_states: Sequence[EndStates[State, Event, Message, Shown, Seen]],
    vector: Vector,
) -> list[ProcessDelivery[Event]]:
    """Return the events of a fair cycle from the global state ``vector`` back to itself.

    The result is empty if all processes can simply wait in this state forever.
    """
    sent = processes.sent(vector)
    return [
        processes.delivery(index, move.event)
        for index, local in enumerate(vector)
        for move in end_states[index].fair_cycle(local, sent)
    ]

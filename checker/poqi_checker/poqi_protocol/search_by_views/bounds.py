"""Lower bounds on the length of counterexamples, computed view by view.

The length of a run is its number of events.  The bound is the sum of the minimum numbers of events
that each view needs.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain, combinations
from math import inf

from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.search_by_views.engine import engine_for
from poqi_checker.poqi_protocol.search_by_views.nodes import OneSampleViews
from poqi_checker.poqi_protocol.search_by_views.search import Ending, EndingPair, OneSampleSearch
from poqi_checker.poqi_protocol.search_by_views.view import ExploredView, Participants, State
from poqi_checker.question import Question
from poqi_core.messages.prediction import Label
from poqi_core.properties import Property

type Leaving = tuple[Label | None, ...]
"""The results with which up to two nodes leave a view, sorted.

Each entry is the label that a node has decided, or None if the node has rejected the primary.
"""

_WORK_OF_A_STATE = 60
"""The work of a state within a view."""
_WORK_OF_A_PAIR = 20
"""The work of checking a property on the endings of two nodes."""


def can_be_bounded(question: Question) -> bool:
    """Return whether :class:`LowerBounds` can bound the length of counterexamples to ``question``.

    This requires an asynchronous network and a single sample.
    """
    return question.network == "asynchronous" and question.samples == 1


def _last_view(ending: Ending) -> int:
    return ending.rejections - (ending.label is None)


def _ordered(labels: tuple[Label | None, ...]) -> Leaving:
    """Return the labels in ascending order, with None first."""
    return tuple(sorted(labels, key=lambda label: -1 if label is None else label))


def _least(explored: ExploredView, count: Callable[[int], None]) -> Mapping[Leaving, int]:
    """Map each reachable result of a view to the minimum number of events that lead to it.

    A result (:data:`Leaving`) is, for example, that one node decides A and another rejects the
    primary.  Each result describes at most two nodes, since no property compares more than two.
    ``count`` gets the work.
    """
    found: dict[Leaving, int] = {(): 0}
    costs = {explored.start: 0}
    layers: dict[int, list[State]] = {0: [explored.start]}
    while layers:
        cost = min(layers)
        for state in layers.pop(cost):
            if costs[state] < cost:
                continue
            count(_WORK_OF_A_STATE)
            left = _left(explored, state)
            for leaving in chain(combinations(left, 1), combinations(left, 2)):
                found.setdefault(_ordered(leaving), cost)
            for move in explored.enabled(state):
                after, total = explored.after(state, move), cost + len(move.edge.events)
                if total < costs.get(after, total + 1):
                    costs[after] = total
                    layers.setdefault(total, []).append(after)
    return found


def _left(explored: ExploredView, state: State) -> list[Label | None]:
    """List the results of the nodes that have left the view.

    Each entry is the label that a node has decided, or None if the node has rejected the primary.
    """
    return [
        leave.label
        for group_index, node_states in enumerate(state)
        for node_state in node_states
        if (leave := explored.leave(group_index, node_state)) is not None
    ]


def _first_view(instance: Instance) -> Participants:
    """Count the nodes in the first view by group, such as the validators that predict A."""
    everybody = sum(1 << node for node in instance.honest)
    explored, _ = OneSampleViews(engine_for(instance).explored_views, instance).explored(
        0, everybody
    )
    return explored.participants


class LowerBounds:
    """Lower bounds on the length of counterexamples to safety properties.

    Attributes:
        work: the work so far.  It does not depend on what other searches have cached.
        most_work: the work at which the methods raise :class:`.ExhaustedError`.
    """

    def __init__(self) -> None:
        self.work = 0
        self.most_work = inf
        self._least: dict[Participants, Mapping[Leaving, int]] = {}

    def least_length(self, instances: Iterable[Instance], entry: Property) -> int:
        """Return a lower bound on the length of a counterexample to ``entry`` in ``instances``.

        The result is 0 if no instance violates ``entry``.
        """
        lengths = (length for one in instances for _, length in self._violating(one, entry))
        return min(lengths, default=0)

    def with_shortest_runs(
        self, instances: Iterable[Instance], entry: Property, most: int
    ) -> list[Instance]:
        """Select the instances in which a short run might violate the property ``entry``.

        A run is short if its number of events does not exceed ``most``.  An instance can be omitted
        if an earlier instance has the same short counterexamples, up to renaming of nodes.
        """
        found: list[Instance] = []
        first_views: set[Participants] = set()
        for instance in instances:
            ends = {index for index, length in self._violating(instance, entry) if length <= most}
            # A violation in the first view depends only on the group sizes, so one instance with
            # these sizes is enough.
            if ends and (max(ends) > 0 or _first_view(instance) not in first_views):
                found.append(instance)
                first_views.add(_first_view(instance))
        return found

    def _count(self, work: int) -> None:
        check_budget()
        self.work += work
        if self.work > self.most_work:
            raise ExhaustedError

    def _violating(self, instance: Instance, entry: Property) -> Iterator[tuple[int, int]]:
        """Yield ``(view index, length bound)`` for each way to violate ``entry``.

        The violation occurs in that view, after at least that many events.
        """
        engine = engine_for(instance)
        search = OneSampleSearch(engine.explored_views, instance)
        for pair in search.ending_pairs():
            self._count(_WORK_OF_A_PAIR)
            if engine.judge(instance, search, pair, entry).breaks:
                yield pair.view_index, self._until(instance, pair)

    def _until(self, instance: Instance, pair: EndingPair) -> int:
        """Return a lower bound on the number of events in a run that ends as ``pair`` describes.

        ``pair`` says how one or two nodes finish the sample, for example by deciding A and B.
        """
        views = OneSampleViews(engine_for(instance).explored_views, instance)
        everybody = sum(1 << node for node in instance.honest)
        endings = [ending for ending in (pair.first, pair.second) if ending is not None]
        total = 0
        for view_index in range(pair.view_index + 1):
            self._count(_WORK_OF_A_PAIR)
            # Assume that all nodes enter: extra nodes can stay idle, so the bound remains valid.
            explored, _ = views.explored(view_index, everybody)
            if explored.participants not in self._least:
                self._least[explored.participants] = _least(explored, self._count)
            leaving = tuple(
                ending.label if ending.rejections == view_index else None
                for ending in endings
                if _last_view(ending) >= view_index
            )
            total += self._least[explored.participants][_ordered(leaving)]
        return total

"""Compose views into runs with several samples, breadth first.

A message names its view but not its sample, so nodes can work on different samples in the same
view.  A search state therefore contains a :class:`.Situation` for each honest node: what the node
carries into the next view.  Each level of the search is one view.  With ``name_sample=yes``, nodes
hear only peers of their own sample, so each sample's part of a view is explored by itself.

Example: nodes 0 to 2 and two samples.  Node 0 is faulty, and nodes 1 and 2 predict A for both
samples (``--predictions '?AA,?AA'``).  A quorum needs all three nodes.  The search finds these
states at the start of each view:

=======  ==============================================================================
view     what nodes 1 and 2 have done so far
=======  ==============================================================================
0        both start with sample 0
1        both rejected primary 0, or both decided A in view 0 and go on with sample 1
2        both decided sample 0 in view 1, or both decided the samples in views 0 and 1
3        both decided the samples in views 1 and 2
=======  ==============================================================================

A property concerns at most two nodes, so the properties are checked on each pair of nodes in
turn.  These two nodes are *watched*: the search stores their whole records.  For any other node
it stores only what peers can observe, plus the node's conflict samples (those for which it
rejected every primary), because ``total-order`` exempts the conflict samples of every honest
node.  ``docs/design/search-by-views.md`` says why that is enough.
"""

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import combinations, product
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.search_by_views.nodes import (
    NumberedResult,
    Stage,
    explored_view,
    numbered_results,
)
from poqi_checker.poqi_protocol.search_by_views.transitions import (
    Situations,
    SituationTable,
    uncovered,
)
from poqi_checker.poqi_protocol.search_by_views.view import ExploredViews, Group, Options
from poqi_core.history import EVERY_FACET, Facet, Record


class _MergedResults(NamedTuple):
    """Several possible results of one view, merged into one to save time.

    Attributes:
        results: the results that were merged.
        options: for each node, what it can do in at least one of these results: decide a label,
            reject the primary, or stay in the view forever.
    """

    results: tuple[NumberedResult, ...]
    options: Mapping[int, Options]


type _Parts = tuple[_MergedResults, ...]
"""The results of a view: one entry for each set of nodes that hear each other."""


class _ParentSeveral(NamedTuple):
    """A back pointer: how the search reached a state.

    Attributes:
        view_index: the index of the view that led to the state.
        before: the state before that view.
        parts: the results of that view that lead to the state.
    """

    view_index: int
    before: Situations
    parts: _Parts

    @property
    def options(self) -> dict[int, Options]:
        return {node: own for part in self.parts for node, own in part.options.items()}


_table_of = lru_cache(maxsize=8)(SituationTable)
"""Return the table that instances with the same bounds share."""


@lru_cache(maxsize=8)
def _results_of(
    *shared: Hashable,
) -> dict[tuple[int, tuple[Group | None, ...]], tuple[_MergedResults, ...]]:
    """Return the cache of the results of views for the instances that have ``shared`` in common."""
    return {}


class SeveralSamplesViews:
    """The views of an instance with several samples, explored on demand and cached."""

    def __init__(
        self, explored_views: ExploredViews, instance: Instance, facets: Facet = EVERY_FACET
    ) -> None:
        """Prepare the searches.  ``facets`` selects the parts of records that properties need."""
        self._explored_views = explored_views
        self._instance = instance
        # An instance without its predictions, so that it is equal for all that share a cache.
        bounds = replace(
            instance, predicted=((0,) * instance.config.nodes,) * len(instance.predicted)
        )
        self._table = _table_of(explored_views, bounds, facets)
        self._results = _results_of(explored_views, bounds, instance.byzantine, instance.labels)
        self.states = 0
        """The number of search states visited, each of which lies between two views."""
        self.transitions = 0
        """The number of transitions tried, each from a search state through one view."""

    def searches(self, watched: int = 2) -> Iterator[SeveralSamplesSearch]:
        """Yield a search for each choice of ``watched`` honest nodes, or of all if there are fewer.

        A property concerns at most two nodes.
        """
        honest = self._instance.honest
        return map(self.watching, combinations(honest, min(watched, len(honest))))

    def watching(self, nodes: Collection[int]) -> SeveralSamplesSearch:
        """Return a search that records everything that ``nodes`` do."""
        return SeveralSamplesSearch(self, self._instance, self._table, nodes)

    def results(self, view_index: int, before: Situations) -> Iterator[_Parts]:
        """Return the possible results of a view, such as which nodes decide which labels.

        ``before`` contains the :class:`.Situation` of each honest node at the start of the view.
        """
        groups = tuple(situation.group for situation in before)
        apart = [groups]
        if self._instance.config.names_samples and any(groups):
            samples = [*map(self._table.sample_of, before)]
            apart = [
                tuple(
                    one if own == sample else None for one, own in zip(groups, samples, strict=True)
                )
                for sample in dict.fromkeys(samples)
                if sample is not None
            ]
        return product(*(self._cached(view_index, entering) for entering in apart))

    def _cached(
        self, view_index: int, entering: tuple[Group | None, ...]
    ) -> tuple[_MergedResults, ...]:
        # Views with the same primary behave identically, so cache by the view index modulo N.
        key = view_index % self._instance.config.nodes, entering
        if key not in self._results:
            self._results[key] = self._explore_view(*key)
        return self._results[key]

    def _explore_view(
        self, view_index: int, entering: tuple[Group | None, ...]
    ) -> tuple[_MergedResults, ...]:
        """Explore a view and return its possible results, such as which nodes decide which labels.

        ``entering`` describes how each honest node enters the view, for example with which
        predicted label.  The entry is None for a node that does not enter the view.
        """
        by_node = zip(self._instance.honest, entering, strict=True)
        groups = {node: group for node, group in by_node if group is not None}
        if not groups:
            return ()
        results = numbered_results(
            *explored_view(self._explored_views, self._instance, view_index, groups)
        )
        return _merged(results, tuple(groups))


class SeveralSamplesSearch:
    """A breadth-first search over the runs of an instance, one view after the other.

    Attributes:
        watched: the nodes on which the properties are checked.  The search keeps their whole
            records.
    """

    def __init__(
        self,
        views: SeveralSamplesViews,
        instance: Instance,
        table: SituationTable,
        watched: Collection[int],
    ) -> None:
        self._views = views
        self._instance = instance
        self._table = table
        self.watched = watched
        self._others = [
            index for index, node in enumerate(instance.honest) if node not in self.watched
        ]
        self._parents: dict[Situations, _ParentSeveral | None] = {}

    def reached(self) -> Iterator[Situations]:
        """Yield each reachable search state: what the honest nodes carry into the next view.

        Subsumed states are skipped.  A state is subsumed if every node can do at least as much in
        another state at the start of the same view.
        """
        first = tuple(
            self._table.first(self._instance, node, watched=node in self.watched)
            for node in self._instance.honest
        )
        self._parents[first] = None
        frontier = [first]
        view_index = 0
        while frontier:
            following: dict[Situations, _ParentSeveral] = {}
            for before in frontier:
                self._views.states += 1
                yield before
                for parts in self._views.results(view_index, before):
                    self._views.transitions += 1
                    parent = _ParentSeveral(view_index, before, parts)
                    for after in self._after(parent):
                        check_budget()
                        if after not in self._parents:
                            following.setdefault(after, parent)
            frontier = list(following)
            if self._others:
                frontier = uncovered(frontier, self._others, self._table.covers)
            self._parents.update((after, following[after]) for after in frontier)
            view_index += 1

    def records(self, reached: Situations) -> tuple[Record, ...]:
        """Return the record of each honest node in the state ``reached``.

        Only the nodes in :attr:`watched` have complete records.  The record of any other node
        contains only its conflict samples.
        """
        return tuple(situation.record for situation in reached)

    def stages(self, reached: Situations) -> tuple[Stage, ...]:
        """Return the views of a run that leads to the search state ``reached``."""
        honest, stages = self._instance.honest, []
        wanted = [self._table.least(one.states) if one.states else None for one in reached]
        parent = self._parents[reached]
        while parent is not None:
            leaving = {}
            for index, node in enumerate(honest):
                options = parent.options.get(node)
                if options is not None:
                    wanted[index], leaving[node] = self._table.explain(
                        parent.before[index], options, reached[index], wanted[index]
                    )
            for part in parent.parts:
                own = [(node, leave) for node, leave in leaving.items() if node in part.options]
                result = next(
                    result
                    for result in part.results
                    if all(leave in result.options[node] for node, leave in own)
                )
                left = ((node, leave) for node, leave in own if leave is not None)
                stages.append(result.stage(parent.view_index, left))
            reached = parent.before
            parent = self._parents[reached]
        return tuple(reversed(stages))

    def _after(self, parent: _ParentSeveral) -> Iterator[Situations]:
        """Yield each search state that can follow the view in ``parent``.

        A node can have several options, such as deciding a label or rejecting the primary.  The
        states cover every combination of the nodes' options.
        """
        options = parent.options
        return product(
            *(
                self._table.after_view(situation, options[node])
                if node in options
                else (situation,)
                for node, situation in zip(self._instance.honest, parent.before, strict=True)
            )
        )


def _merged(results: Sequence[NumberedResult], nodes: Sequence[int]) -> tuple[_MergedResults, ...]:
    """Merge possible results of a view that differ only in what a single node can do.

    A result lists each node's options for leaving the view, such as deciding a label or rejecting
    the primary.  ``nodes`` are the honest nodes in the view.
    """
    # Merging along one node at a time neither adds nor loses a combination of the nodes' options.
    merged = [_MergedResults((result,), result.options) for result in results]
    for node in nodes:
        alike: dict[tuple[Options, ...], list[_MergedResults]] = {}
        for ends in merged:
            check_budget()
            others = tuple(ends.options[other] for other in nodes if other != node)
            alike.setdefault(others, []).append(ends)
        merged = [
            _MergedResults(
                tuple(result for ends in group for result in ends.results),
                {
                    **group[0].options,
                    node: frozenset().union(*(ends.options[node] for ends in group)),
                },
            )
            for group in alike.values()
        ]
    return tuple(merged)

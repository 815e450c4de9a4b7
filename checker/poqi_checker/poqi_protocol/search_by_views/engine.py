"""Run the search by views: chain views into runs, and check these runs."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache, reduce
from itertools import islice
from operator import or_
from typing import NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.poqi_protocol.results.verdicts import Finding, SearchResult, Status, Views
from poqi_checker.poqi_protocol.search_by_views.counterexamples import (
    ExpandedRun,
    record_of,
    shorten,
)
from poqi_checker.poqi_protocol.search_by_views.liveness import BlockedNodes
from poqi_checker.poqi_protocol.search_by_views.replay import MOST_REPLAYS, in_rounds
from poqi_checker.poqi_protocol.search_by_views.samples import SeveralSamplesViews
from poqi_checker.poqi_protocol.search_by_views.search import (
    Ending,
    EndingPair,
    OneSampleSearch,
)
from poqi_checker.poqi_protocol.search_by_views.view import ExploredViews
from poqi_core.config import Config
from poqi_core.history import FACETS_OF_VIEWS, Record
from poqi_core.messages.prediction import Label
from poqi_core.properties import Property
from poqi_core.runs.run import Run

_SPEND_EVERY = 64
"""The number of states visited between two updates of the budget."""


class Judged(NamedTuple):
    """The result of checking a property on the records of one or two nodes.

    Attributes:
        breaks: True if the nodes violate the property.
        occurs: True if the check was not vacuous: the nodes did something that the property is
            about.
    """

    breaks: bool
    occurs: bool


class _Findings:
    """The violating runs found in an instance, at most one for each property."""

    def __init__(self, properties: Sequence[Property], network: str, losses: int) -> None:
        self._network, self._losses = network, losses
        self.could_fail: set[str] = set()
        self._runs: dict[str, Run] = {}
        self._tries = dict.fromkeys((entry.name for entry in properties), 0)
        self.ends = 0
        """The ends of views that the search for undecided nodes has visited."""

    def count_end(self) -> None:
        self.ends += 1

    def still_searched(self, properties: Sequence[Property]) -> Iterator[Property]:
        """Yield the properties for which the search still needs a violating run."""
        for entry in properties:
            if entry.name not in self._runs and self._tries[entry.name] < MOST_REPLAYS:
                yield entry

    def note(self, entry: Property, run: Run) -> None:
        """Record an asynchronous run that violates ``entry``.

        If the network is lock-step rounds, the run counts only if its replay in rounds also
        violates ``entry``.
        """
        self._tries[entry.name] += 1
        is_direct = self._network == "asynchronous"
        found = run if is_direct else in_rounds(run, entry, self._network, self._losses)
        if found is not None:
            self._runs[entry.name] = found

    def all_violated(self, properties: Sequence[Property]) -> bool:
        return all(entry.name in self._runs for entry in properties)

    def result(self, states: int, transitions: int, *, complete: bool) -> SearchResult:
        """Return the result for each property; ``complete`` is True if the search has finished."""
        findings: dict[str, Finding] = {}
        for name, tried in self._tries.items():
            if name in self._runs:
                findings[name] = self._runs[name]
            elif not complete:
                findings[name] = Status.UNFINISHED
            elif not tried:
                findings[name] = Status.HOLDS if name in self.could_fail else Status.VACUOUS
        return SearchResult(findings, states, transitions, None if complete else 0)


class SearchByViews:
    """The search by views, which explores one view at a time and composes the views into runs.

    All instances with the same configuration share one engine, so a view that occurs in many
    instances is explored only once.
    """

    def __init__(self, config: Config, labels: int) -> None:
        """Create an engine that has not explored any view yet.

        ``labels`` is the number of distinct labels that messages can contain.
        """
        self.labels = labels
        self.explored_views = ExploredViews(config, labels)
        self._undecided = BlockedNodes(self.explored_views)
        self._records: dict[tuple[int, Ending], Record] = {}
        """Cache of node records.

        The key is the view in which the run starts, and how the node finished the sample.
        """
        self._judged: dict[
            tuple[int, Ending, Ending | None, frozenset[Label], Property], Judged
        ] = {}

    def explore(
        self,
        instance: Instance,
        properties: Sequence[Property],
        budget: Budget,
        network: str = "asynchronous",
        must_end: Callable[[int], bool] = lambda states: False,
    ) -> SearchResult:
        """Search ``instance`` for a counterexample to each property, not always a shortest one.

        The search always explores asynchronous runs, even if ``network`` is lock-step rounds.  A
        property that holds asynchronously also holds in rounds, and a safety property also with
        losses.  A counterexample, however, must be confirmed by replaying it in rounds.  A property
        with only unconfirmed counterexamples is omitted, and another engine must check it.

        With several samples, ``must_end`` gets the number of states at fixed intervals, and returns
        True to leave the search unfinished.
        """
        if len(instance.predicted) > 1:
            return self._explore_several(instance, properties, budget, network, must_end)
        always = [entry for entry in properties if not entry.when_stuck]
        found = _Findings(properties, network, instance.losses)
        instance = replace(instance, losses=0)
        take_used = self.explored_views.take_used
        take_used()  # These were used for other instances.
        search = OneSampleSearch(self.explored_views, instance)
        complete, views = True, dict[str, Views]()
        try:
            with bounded_by(budget):
                if always:
                    self._check_one_sample(instance, always, found, search, budget)
                    views |= dict.fromkeys((one.name for one in always), take_used())
                for entry in properties:
                    if entry.when_stuck:
                        found.could_fail.add(entry.name)
                        take_used()
                        self._check_ends(instance, entry, found)
                        views[entry.name] = take_used()
        except ExhaustedError:
            complete = False
        shares = {one.name: found.ends if one.when_stuck else search.states for one in properties}
        states, transitions = search.states + found.ends, search.transitions + found.ends
        result = found.result(states, transitions, complete=complete)
        return result._replace(shares=shares, views=views)

    def _check_one_sample(
        self,
        instance: Instance,
        properties: Sequence[Property],
        found: _Findings,
        search: OneSampleSearch,
        budget: Budget,
    ) -> None:
        spent = 0
        for pair in search.ending_pairs():
            check_budget()
            for entry in found.still_searched(properties):
                judged = self.judge(instance, search, pair, entry)
                if judged.occurs:
                    found.could_fail.add(entry.name)
                if judged.breaks:
                    run = ExpandedRun(instance, search.stages(pair)).run
                    found.note(entry, shorten(run, entry))
            if found.all_violated(properties):
                return
            if search.states > spent:
                if not budget.spend(search.states - spent, pair.view_index):
                    raise ExhaustedError
                spent = search.states

    def _check_ends(self, instance: Instance, entry: Property, found: _Findings) -> None:
        """Search for complete runs that violate ``entry`` by leaving a node undecided."""
        runs = self._runs_with_undecided_nodes(instance, entry, found.count_end)
        for run in islice(runs, MOST_REPLAYS):
            found.note(entry, run)
            if found.all_violated([entry]):
                return

    def _runs_with_undecided_nodes(
        self, instance: Instance, entry: Property, visit: Callable[[], None]
    ) -> Iterator[Run]:
        """Yield candidate counterexamples to ``entry``: complete runs with an undecided node.

        The run in which all faulty nodes stay silent is tried first.  ``visit`` is called for each
        state between two views.
        """
        silent = ExpandedRun(instance, ()).to_the_end()
        if violates(silent, entry):
            yield silent
        for stages in self._undecided.blocked(instance, visit):
            yield ExpandedRun(instance, stages).to_the_end()
        search = OneSampleSearch(self.explored_views, instance)
        for pair in search.ending_pairs():
            visit()
            conflict = pair.first.rejections == instance.config.conflict_after
            if conflict and pair.second is None:
                yield ExpandedRun(instance, search.stages(pair)).to_the_end()

    def _explore_several(
        self,
        instance: Instance,
        properties: Sequence[Property],
        budget: Budget,
        network: str,
        must_end: Callable[[int], bool],
    ) -> SearchResult:
        """Search an instance with several samples for a counterexample to each property.

        Properties about rewards or the results of single views are checked in one search.
        Properties that depend only on decisions are checked in another, which has fewer states.
        """
        parts = [
            self._several(instance, group, budget, network, must_end)
            for group in (
                [entry for entry in properties if not entry.facets & FACETS_OF_VIEWS],
                [entry for entry in properties if entry.facets & FACETS_OF_VIEWS],
            )
            if group
        ]
        return SearchResult(
            {name: finding for part in parts for name, finding in part.findings.items()},
            sum(part.states for part in parts),
            sum(part.transitions for part in parts),
            min((part.covered for part in parts if part.covered is not None), default=None),
            {one.name: sum(part.states_of(one.name) for part in parts) for one in properties},
        )

    def _several(
        self,
        instance: Instance,
        properties: Sequence[Property],
        budget: Budget,
        network: str,
        must_end: Callable[[int], bool],
    ) -> SearchResult:
        """Check ``properties`` together in one search of an instance with several samples."""
        facets = reduce(or_, (entry.facets for entry in properties))
        found = _Findings(properties, network, instance.losses)
        instance = replace(instance, losses=0)
        views = SeveralSamplesViews(self.explored_views, instance, facets)
        complete = True
        try:
            with bounded_by(budget):
                self._check_several_samples(instance, properties, found, views, budget, must_end)
        except ExhaustedError:
            complete = False
        return found.result(views.states, views.transitions, complete=complete)

    def _check_several_samples(
        self,
        instance: Instance,
        properties: Sequence[Property],
        found: _Findings,
        views: SeveralSamplesViews,
        budget: Budget,
        must_end: Callable[[int], bool],
    ) -> None:
        spent, checks = 0, {entry.name: guarded(entry) for entry in properties}
        for search in views.searches(1 if all(entry.of_one_node for entry in properties) else 2):
            seen: set[tuple[int, ...]] = set()
            for situations in search.reached():
                if views.states - spent >= _SPEND_EVERY:
                    if not budget.spend(views.states - spent, 0) or must_end(views.states):
                        raise ExhaustedError
                    spent = views.states
                shown = tuple(situation.shown for situation in situations)
                if shown in seen:
                    continue
                seen.add(shown)
                by_node = dict(zip(instance.honest, search.records(situations), strict=True))
                two = {node: by_node[node] for node in search.watched}
                predicted = instance.predicted_by_honest
                for entry in found.still_searched(properties):
                    check = checks[entry.name]
                    if entry.name not in found.could_fail and check.occurs(two):
                        found.could_fail.add(entry.name)
                    # Confirm on all nodes: a third node's conflict sample can excuse the violation.
                    if check.violation(two, predicted) and check.violation(by_node, predicted):
                        run = ExpandedRun(instance, search.stages(situations)).run
                        found.note(entry, shorten(run, entry))
                if not any(found.still_searched(properties)):
                    return

    def judge(
        self, instance: Instance, search: OneSampleSearch, pair: EndingPair, entry: Property
    ) -> Judged:
        """Check the property ``entry`` on the records of one or two nodes.

        ``pair`` describes how these nodes finish the sample.
        """
        labels = frozenset(instance.predicted_by_honest[0].values())
        key = instance.start_view, pair.first, pair.second, labels, entry
        known = self._judged.get(key)
        if known is None:
            records = dict(enumerate(self._records_of(instance, search, pair)))
            check = guarded(entry)
            violation = check.violation(records, instance.predicted_by_honest)
            known = self._judged[key] = Judged(violation is not None, check.occurs(records))
        return known

    def _records_of(
        self, instance: Instance, search: OneSampleSearch, pair: EndingPair
    ) -> list[Record]:
        ends = [ending for ending in (pair.first, pair.second) if ending is not None]
        if any((instance.start_view, ending) not in self._records for ending in ends):
            stages = search.stages(pair)
            # A node that decided in an earlier view is absent from the last stage, but its record
            # was cached when the pairs of that view were checked.
            for ending, (node, _) in zip(
                reversed(ends), reversed(stages[-1].leaving), strict=False
            ):
                self._records[instance.start_view, ending] = record_of(instance, stages, node)
        return [self._records[instance.start_view, ending] for ending in ends]


def engine_for(instance: Instance) -> SearchByViews:
    """Return the engine for ``instance``; instances with the same configuration share an engine."""
    # Honest nodes can predict labels beyond ``instance.labels``, which only limits faulty nodes.
    named = max(label for pattern in instance.predicted for label in pattern if label is not None)
    return _engine_of(instance.config, max(instance.labels, named + 1))


@until_edited
@lru_cache(maxsize=8)
def _engine_of(config: Config, labels: int) -> SearchByViews:
    """Return the engine for ``config``; the most recently used engines are cached."""
    return SearchByViews(config, labels)

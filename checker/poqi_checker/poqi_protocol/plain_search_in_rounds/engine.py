"""Judge the properties, case by case, on the records of :mod:`..plain_search_in_rounds.search`."""

from collections.abc import Callable, Container, Hashable, Iterator, Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.dropped_copies import with_every_copy
from poqi_checker.poqi_protocol.all_nodes.equal_messages import find_counted_copy
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import (
    GlobalState,
    NodeRounds,
    PlainSearchInRounds,
)
from poqi_checker.poqi_protocol.plain_search_in_rounds.violating_run import rebuild_deliveries
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Finding, RulesMet, SearchResult, Status
from poqi_checker.question import Question
from poqi_core.history import Facet
from poqi_core.properties import Property
from poqi_core.runs.run import Run

MOST_LOCAL_STATES = 1_000_000
"""With more local states than this, the next case begins anew, to bound the memory."""


def can_search_by_sets(question: Question, entry: Property) -> bool:
    """Return whether the plain search would take ``entry`` with a set of states per node."""
    is_of_records = question.is_searchable(entry) and entry.of_signed is None
    return is_of_records and question.network == "rounds" and not question.config.uses_evidence


def suits_plain_search_in_rounds(question: Question, entry: Property) -> bool:
    """Return whether sets of states settle ``entry`` in every case, as they do for safety."""
    return can_search_by_sets(question, entry) and not entry.when_stuck


def list_violations(
    search: PlainSearchInRounds,
    observer: RecordObserver,
    begun: GlobalState,
    numbers: tuple[int, ...],
) -> Iterator[tuple[str, GlobalState]]:
    """Yield each property that the yielded records violate, with the sets that begin that round."""
    records = [search.nodes.records.values[number] for number in numbers]
    yield from ((name, begun) for name in observer.broken(records, stuck=False))
    if numbers in search.stuck:
        yield from ((name, search.stuck[numbers]) for name in observer.broken(records, stuck=True))


def judge_unviolated(
    search: PlainSearchInRounds, properties: Sequence[Property], could_fail: Container[str]
) -> dict[str, Finding]:
    """Return the findings on ``properties`` that a complete search has not found violated."""
    if search.nodes.recorder.is_abridged:
        return {entry.name: Status.RECORDS_AGAIN for entry in properties}
    if properties and find_counted_copy(search.nodes.events.rules):
        return {entry.name: Status.SENT_TWICE for entry in properties}
    if search.is_cut and search.nodes.events.instance.must_suffice:
        return {entry.name: Status.BEYOND for entry in properties}
    findings: dict[str, Finding] = {
        entry.name: Status.HOLDS if entry.name in could_fail else Status.VACUOUS
        for entry in properties
    }
    of_ends = [entry.name for entry in properties if entry.when_stuck]
    if of_ends and (search.is_cut or not search.nodes.events.rules.are_runs_finite()):
        findings |= dict.fromkeys(of_ends, Status.BEYOND)
    return findings


def _build_rules(run: Run) -> RememberedRules:
    return RememberedRules(run, may_stop=True)


class PlainSearchEngine:
    """The searches of consecutive cases, which share the rounds of single nodes.

    A prediction reaches a node as an event.  So a node's round depends on the case only through the
    faulty nodes and the labels that they can use.

    Earlier cases decide how states are numbered, and so which violating run is found.  With
    ``repeats_alone``, a case with a violation is searched again without them.
    """

    def __init__(
        self,
        build_rules: Callable[[Run], SharedRules] = _build_rules,
        *,
        repeats_alone: bool = False,
    ) -> None:
        self._build_rules = build_rules
        self._repeats_alone = repeats_alone
        self._rules: dict[Hashable, SharedRules] = {}
        self._known: dict[Hashable, NodeRounds] = {}

    def close(self) -> None:
        """Forget the rounds of earlier cases, and free their memory."""
        for caches in self._known, self._rules:
            while caches:
                caches.popitem()[1].close()

    def _count_local_states(self) -> int:
        return sum(len(nodes.locals) for nodes in self._known.values())

    def build_search(self, instance: Instance, facets: Facet) -> PlainSearchInRounds:
        """Return the search of a case, whose records have these ``facets``."""
        if self._count_local_states() > MOST_LOCAL_STATES:
            self.close()
        run = instance.run("rounds", ())
        bounds = replace(instance, predicted=()), instance.byzantine
        if bounds not in self._rules:
            self._rules[bounds] = self._build_rules(run)
        setting = bounds, instance.labels, facets
        if setting not in self._known:
            events = NodeEvents(instance, self._rules[bounds], byzantine_messages)
            self._known[setting] = NodeRounds(events, facets)
        return PlainSearchInRounds(self._known[setting], run)

    def answer(
        self, instance: Instance, properties: Sequence[Property], budget: Budget
    ) -> SearchResult:
        """Search a case to its end, or until each of the ``properties`` is violated."""
        repeats, used_before = self._repeats_alone and bool(self._known), budget.used
        found = self._search(instance, properties, budget)
        is_violated = any(isinstance(finding, Run) for finding in found.findings.values())
        if not (repeats and is_violated) or budget.exhausted:
            return found
        self.close()
        budget.used = used_before
        alone = self._search(instance, properties, budget)
        return found if budget.exhausted else alone

    def _search(
        self, instance: Instance, properties: Sequence[Property], budget: Budget
    ) -> SearchResult:
        observer = RecordObserver(instance, properties)
        search = self.build_search(instance, observer.facets)
        run, rules = instance.run("rounds", ()), search.nodes.events.rules
        violations: dict[str, tuple[GlobalState, tuple[int, ...]]] = {}
        findings: dict[str, Finding]
        try:
            with bounded_by(budget):
                for begun, numbers in search.explore(budget):
                    for name, sets in list_violations(search, observer, begun, numbers):
                        violations.setdefault(name, (sets, numbers))
                    if violations.keys() == set(observer.properties):
                        break
            left = [entry for entry in properties if entry.name not in violations]
            findings = judge_unviolated(search, left, observer.could_fail)
        except ExhaustedError:
            findings = dict.fromkeys(observer.properties, Status.UNFINISHED)
        for entry in (entry for entry in properties if entry.name in violations):
            deliveries = rebuild_deliveries(search, run.running, *violations[entry.name])
            found = replace(run, deliveries=deliveries)
            if rules.doubled:
                findings[entry.name] = with_every_copy(found, entry) or Status.SENT_TWICE
                continue
            is_real = not search.nodes.recorder.is_abridged or violates(found, entry)
            findings[entry.name] = found if is_real else Status.RECORDS_AGAIN
        counted = Status.SENT_TWICE in findings.values() and find_counted_copy(rules)
        met = RulesMet(place=counted or "")
        result = SearchResult(findings, search.states, search.transitions, met=met)
        search.close()
        return result

"""Judge the properties on the records that :mod:`.search` reaches.

A property holds if no abstract run violates it.  A violation counts only if its events replay on
the real ``step``, and violate the property there.  Otherwise the property stays undetermined.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from typing import cast

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction.advice import with_advice
from poqi_checker.poqi_protocol.abstraction.any_sample import AnySampleSearch, AnySampleSteps
from poqi_checker.poqi_protocol.abstraction.search import (
    AbstractRounds,
    AbstractRules,
    AbstractSearch,
    CasesDifferError,
    OutdatedError,
)
from poqi_checker.poqi_protocol.abstraction.steps import AbstractSteps
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import (
    PlainSearchEngine,
    judge_unviolated,
    list_violations,
)
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import GlobalState
from poqi_checker.poqi_protocol.plain_search_in_rounds.violating_run import rebuild_deliveries
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Finding, RulesMet, SearchResult, Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_core.history import Facet
from poqi_core.messages.events import Event, Received
from poqi_core.misbehaviour import without_reward
from poqi_core.properties import Property, property_named
from poqi_core.runs.lock_step_rounds import Rounds
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Delivery, Run


def build_rules(case: Instance, fields: Collection[str]) -> AbstractRules:
    """Return the rules of a round for ``case``, with empty pools."""
    run = case.run("rounds", ())
    if "sample" in fields:  # A quoted reward is opaque in every event.
        return AbstractRules(run, AnySampleSteps(case.config, fields), may_stop=True)
    is_read = any(name.endswith(".reward") for name in case.read_fields)
    drops_quotes = "rewards" in fields and not is_read
    steps = AbstractSteps(case.config, fields, drops_quotes=drops_quotes)
    return AbstractRules(run, steps, may_stop=True)


def list_attempts(
    cases: Sequence[Instance], rules: AbstractRules, facets: Facet
) -> Iterator[AbstractSearch]:
    """Yield a search of ``cases``, and a new one for each that is outdated; the pools stay."""
    runs = [case.run("rounds", ()) for case in cases]
    search = AnySampleSearch if isinstance(rules.steps, AnySampleSteps) else AbstractSearch
    while True:
        yield search(AbstractRounds(NodeEvents(cases[0], rules, byzantine_messages), facets), runs)


class AbstractEngine(PlainSearchEngine):
    """The searches of consecutive ``cases``, with these ``fields`` of the state abstracted.

    Cases of one sample soon reach the same states, so those of one kind are searched together.
    They all get the same findings, and a violating run can be that of any of them.  The next kind
    goes on with their steps and their pools.
    """

    def __init__(self, fields: Collection[str], cases: Sequence[Instance]) -> None:
        super().__init__()
        self._fields = fields
        self._waiting = list(cases)
        self._found: dict[Instance, SearchResult] = {}

    def answer(
        self, instance: Instance, properties: Sequence[Property], budget: Budget
    ) -> SearchResult:
        """Search a case and the later ones of its kind, unless it was searched with another."""
        names = [entry.name for entry in properties]
        known = self._found.get(instance, SearchResult({}))
        if known.findings.keys() >= set(names):
            return known._replace(findings={name: known.findings[name] for name in names})
        if instance in self._waiting:
            del self._waiting[: self._waiting.index(instance) + 1]
        alike = [case for case in self._waiting if _kind_of(case) == _kind_of(instance)]
        try:
            return self._answer_together([instance, *alike], properties, budget)
        except CasesDifferError:
            self._waiting.clear()
            return self._answer_together([instance], properties, budget)

    def _answer_together(
        self, cases: Sequence[Instance], properties: Sequence[Property], budget: Budget
    ) -> SearchResult:
        hidden = Facet.REWARDS if "rewards" in self._fields else Facet(0)
        searched = [entry for entry in properties if not entry.facets & hidden]
        if "sample" in self._fields:
            searched = list(map(_in_many_samples, searched))
        judge = _Judge(cases, searched, self._fields)
        findings: dict[str, Finding] = {entry.name: Status.NEEDS_FIELD for entry in properties}
        if searched:
            first = cases[0]
            bounds = replace(first, predicted=()), first.byzantine
            findings |= judge.search(
                cast("AbstractRules | None", self._rules.pop(bounds, None)), budget
            )
            if judge.rules is not None and len(first.predicted) == 1:
                self._rules[bounds] = judge.rules
        self._found |= dict.fromkeys(cases, SearchResult(findings, met=judge.met))
        return SearchResult(findings, judge.states, judge.transitions, met=judge.met)


def _in_many_samples(entry: Property) -> Property:
    """Return ``entry`` for one sample of many: decisions have an order once two nodes decide."""
    is_order = entry.name.startswith("total-order")
    return entry._replace(occurs=property_named("agreement").occurs) if is_order else entry


def _kind_of(case: Instance) -> Hashable:
    """Return what cases that are searched together have in common.

    Properties such as unanimity ask which labels are predicted, but not by whom.
    """
    if len(case.predicted) > 1:
        return case
    return replace(case, predicted=()), case.byzantine, frozenset(case.predicted[0])


class _Judge:
    """The findings on some properties, in cases that are searched together."""

    def __init__(
        self, cases: Sequence[Instance], properties: Sequence[Property], fields: Collection[str]
    ) -> None:
        self.rules: AbstractRules | None = None
        """The rules of a search that has ended, which can serve the next."""
        self._fields = fields
        self.states = self.transitions = 0
        self.met = RulesMet()
        self._cases = cases
        self._observers = [RecordObserver(case, properties) for case in cases]
        self._open = {entry.name: entry for entry in properties}
        self._runs: dict[str, Finding] = {}
        self._doubted: set[str] = set()

    def search(self, rules: AbstractRules | None, budget: Budget) -> dict[str, Finding]:
        """Search until an attempt is not outdated, and return the finding on each property."""
        try:
            rules = rules or build_rules(self._cases[0], self._fields)
            attempts = list_attempts(self._cases, rules, self._observers[0].facets)
            with bounded_by(budget):
                while True:
                    with closing(next(attempts)) as search, suppress(OutdatedError):
                        findings = self._attempt(search, budget)
                        self.rules = rules
                        return findings | self._runs
        except ExhaustedError:
            return dict.fromkeys(self._open, Status.UNFINISHED) | self._runs
        except UnsupportedError as error:
            if "sample" in self._fields:
                if error.status is Status.FIELD_DECIDES_STEP:
                    error.field = " or ".join(sorted({*self._fields} - {"sample"}))
                with_advice(error)
            self.met = self.met._replace(place=error.place)
            return dict.fromkeys(self._open, error.status) | self._runs

    def _attempt(self, search: AbstractSearch, budget: Budget) -> dict[str, Finding]:
        try:
            for begun, numbers in search.explore(budget):
                self._judge_records(search, begun, numbers)
                if not self._open:
                    return {}
        finally:
            self.states += search.states
            self.transitions += search.transitions
            self.met = RulesMet(search.list_taken_lines())
        could_fail = {name for observer in self._observers for name in observer.could_fail}
        findings = judge_unviolated(search, list(self._open.values()), could_fail)
        for name, finding in findings.items():
            if name in self._doubted:
                findings[name] = Status.SPURIOUS
            elif finding is Status.BEYOND:
                findings[name] = Status.MAY_NOT_END
        doubts = [one for one in (Status.SPURIOUS, Status.MAY_NOT_END) if one in findings.values()]
        if doubts and isinstance(search, AnySampleSearch) and search.guessed_lines:
            doubt = with_advice(UnsupportedError(doubts[0], search.guessed_lines))
            self.met = self.met._replace(place=doubt.place)
        return findings

    def _judge_records(
        self, search: AbstractSearch, begun: GlobalState, numbers: tuple[int, ...]
    ) -> None:
        """Look for a real run to each violation; the records may be those of any of the cases."""
        found = (list_violations(search, one, begun, numbers) for one in self._observers)
        for name, sets in {name: sets for some in found for name, sets in some}.items():
            if name not in self._open:
                continue
            self._doubted.add(name)
            running = self._cases[0].run("rounds", ()).running
            deliveries = rebuild_deliveries(search, running, sets, numbers)
            for case in self._cases:
                if (run := _replay(case, deliveries, self._open[name])) is not None:
                    self._runs[name] = run
                    del self._open[name]
                    break


def _replay(case: Instance, abstract: Iterable[Delivery], entry: Property) -> Run | None:
    """Return the real run with these events, if it is possible and violates ``entry``."""
    if not entry.premise(case.predicted_by_honest):
        return None
    rounds, real = Rounds(case.run("rounds", ())), []
    for node, event, number in abstract:
        if rounds.advance_to(number) is not None:
            return None
        # The real message of an honest node quotes its real reward.
        due = {_without_quote(one): one for recipient, one, _ in rounds.due() if recipient == node}
        real_event = due.get(_without_quote(event), event)
        if rounds.why_impossible(node, real_event) is not None:
            return None
        rounds.apply(node, real_event)
        real.append(Delivery(node, real_event, number))
    run = case.run("rounds", tuple(real))
    with suppress(DepartureError):
        return run if violates(run, entry) else None
    return None


def _without_quote(event: Event) -> Event:
    if isinstance(event, Received):
        return Received(event.sender, without_reward(event.message))
    return event

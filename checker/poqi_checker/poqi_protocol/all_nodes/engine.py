"""Run the plain or the reduced search on one case, and choose the reductions."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, cast

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables, acyclic
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.dropped_copies import with_every_copy
from poqi_checker.poqi_protocol.all_nodes.equal_messages import find_counted_copy
from poqi_checker.poqi_protocol.all_nodes.observers import (
    PropertyObserver,
    RecordObserver,
    SignedObserver,
)
from poqi_checker.poqi_protocol.all_nodes.premises import (
    can_postpone_votes,
    counts_signers,
    ignored_events_have_no_effect,
)
from poqi_checker.poqi_protocol.all_nodes.records import Facts
from poqi_checker.poqi_protocol.all_nodes.remembered_system import RememberedSystem
from poqi_checker.poqi_protocol.all_nodes.rounds import (
    KnownRounds,
    LockStepStateSpace,
    LockStepTables,
)
from poqi_checker.poqi_protocol.all_nodes.shared_rounds import SharedRounds
from poqi_checker.poqi_protocol.all_nodes.signers import with_real_signers
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Finding, RulesMet, SearchResult, Status
from poqi_checker.question import Question
from poqi_checker.system import Exploration, System, ViolatingRun
from poqi_core.properties import Property
from poqi_core.runs.run import Delivery, Run

type PoqiTables = Tables[Hashable, PossibleEvent, HonestMessage, Facts]


def system_of(question: Question, instance: Instance, properties: Sequence[Property]) -> PoqiSystem:
    """Return the honest nodes of ``instance`` as a system to explore.

    A reduction is enabled only if it cannot change the answer to ``question``.  If one of the
    ``properties`` is about signed messages, each step also reports what the node sends.
    """
    reads_signers = any(entry.of_signed is not None and not entry.pairwise for entry in properties)
    safeguards = instance.safeguards
    # No test of a premise counts for edits of the published protocol.  For the others, the tests
    # have few of the values of a field that liars vary, and only the shipped timers.
    is_untested = bool(instance.read_fields) or safeguards.has_other_timers
    is_untested |= question.edits_published_rules
    is_plain = is_untested or (question.unreduced and safeguards.are_rules_edited)
    may_skip = instance.config.uses_evidence and not is_plain
    return PoqiSystem(
        instance,
        name_signers=question.unreduced
        or safeguards.has_other_timers
        or reads_signers
        or not counts_signers(instance.config),
        shows_sends=any(entry.of_signed is not None for entry in properties),
        tries_everything=not (may_skip and ignored_events_have_no_effect(instance.config)),
        lets_votes_wait=question.network == "asynchronous"
        and not (question.unreduced or reads_signers or is_untested)
        and counts_signers(instance.config)
        and can_postpone_votes(instance.config),
        asks_for_timers=True,
    )


def explore(
    question: Question,
    instance: Instance,
    groups: Sequence[Sequence[Property]],
    budget: Budget,
    limits: Mapping[str, int],
    shared: SharedRounds | None = None,
) -> Iterator[SearchResult]:
    """Explore all nodes together, with one search per group of properties.

    ``limits`` maps a property's name to the length of its known counterexample; only shorter ones
    are searched for.  ``shared`` has the work of other cases in rounds, and gets that of this one.
    """
    system = system_of(question, instance, [entry for group in groups for entry in group])
    tables: PoqiTables | LockStepTables
    names_signers = system.names_signers
    if question.network == "asynchronous":
        # A step of a repaired protocol reads nearly all of its state, so a memory would not help.
        nodes = system if question.config.uses_evidence else RememberedSystem(system)
        tables = Tables(cast("System[Hashable, PossibleEvent, HonestMessage, Facts]", nodes))
    else:
        build = LockStepTables if shared is None else shared.build_tables
        tables = build(system, question.network)
        names_signers = tables.names_signers
    explorer = _Explorer(question, instance, budget, limits, tables, names_signers)
    for group in groups:
        if group[0].of_signed is not None:
            yield explorer.search(group, SignedObserver(instance, group[0]))
        else:
            observer = RecordObserver(instance, group)
            known = shared.find_rounds(instance, observer.facets) if shared else None
            yield explorer.search(group, observer, known)


class _Explored(NamedTuple):
    """The result of a search.

    Attributes:
        runs: property name -> counterexample, in the protocol's own events.
        may_be_endless: tells whether a run may never end, as when a node can return to an earlier
            state.
    """

    exploration: Exploration[PossibleEvent] | Exploration[Delivery]
    runs: Mapping[str, Run]
    may_be_endless: Callable[[], bool]


@dataclass(frozen=True)
class _Explorer:
    """The searches for one instance, with the settings that they have in common."""

    question: Question
    instance: Instance
    budget: Budget
    limits: Mapping[str, int]
    tables: PoqiTables | LockStepTables
    names_signers: bool

    def search[Seen: Hashable](
        self,
        group: Sequence[Property],
        observer: PropertyObserver[Seen],
        known: KnownRounds[Seen] | None = None,
    ) -> SearchResult:
        if isinstance(self.tables, LockStepTables):
            explored, runs, may_be_endless = self._in_rounds(self.tables, observer, known)
        else:
            explored, runs, may_be_endless = self._in_any_order(self.tables, observer)
        findings: dict[str, Finding] = {}
        is_narrowed = explored.beyond and self.instance.must_suffice
        is_abridged = isinstance(observer, RecordObserver) and observer.recorder.is_abridged
        if known is not None:  # Later cases take over its records.
            is_abridged = known.is_abridged = known.is_abridged or is_abridged
        rules = self.tables.rules if isinstance(self.tables, LockStepTables) else None
        counted = find_counted_copy(rules) if rules and explored.complete else None
        for entry in group:
            run = runs.get(entry.name)
            if run is not None and rules and rules.doubled:
                run = with_every_copy(run, entry)
            if run is not None and (not is_abridged or violates(run, entry)):
                findings[entry.name] = run
            elif counted or (run is None and entry.name in runs and not is_abridged):
                findings[entry.name] = Status.SENT_TWICE
            elif not explored.complete:
                findings[entry.name] = Status.UNFINISHED
            elif is_abridged:
                findings[entry.name] = Status.RECORDS_AGAIN
            elif is_narrowed or (entry.when_stuck and (explored.beyond or may_be_endless())):
                findings[entry.name] = Status.BEYOND
            elif entry.name not in observer.could_fail:
                findings[entry.name] = Status.VACUOUS
            else:
                findings[entry.name] = Status.HOLDS
        covered = None if explored.complete else explored.covered
        return SearchResult(
            findings,
            explored.states,
            explored.transitions,
            covered,
            met=RulesMet(place=counted or ""),
        )

    def _in_any_order[Seen: Hashable](
        self, tables: PoqiTables, observer: PropertyObserver[Seen]
    ) -> _Explored:
        """Explore the asynchronous network, in which messages arrive in any order."""
        question = self.question
        if question.engine == "fast":
            # Lazy import: numba is optional.
            from poqi_checker.engine.compiled.search import FastEngine

            found = FastEngine(tables, observer).explore(self.budget, self.limits)
        elif question.unreduced:
            found = Search(Interleavings(tables, observer)).explore(self.budget, self.limits)
        else:
            found = Search(MacroSteps(tables, observer)).explore(self.budget, self.limits)

        return _Explored(
            found,
            {
                name: asynchronous_run(self.instance, one, names_signers=self.names_signers)
                for name, one in found.counterexamples.items()
            },
            lambda: not all(acyclic(table.moves()) for table in tables.processes),
        )

    def _in_rounds[Seen: Hashable](
        self,
        tables: LockStepTables,
        observer: PropertyObserver[Seen],
        known: KnownRounds[Seen] | None,
    ) -> _Explored:
        config, safeguards = self.instance.config, self.instance.safeguards
        dominate = not (self.question.unreduced or config.has_timers or safeguards.has_other_timers)
        state_space = LockStepStateSpace(tables, observer, dominate=dominate, known=known)
        found = Search(state_space).explore(self.budget, self.limits)
        if dominate and safeguards.are_rules_edited and tables.rules.has_met_timer():
            # A state that differs in its timers is not dominated, and ``known`` lacks such states.
            state_space = LockStepStateSpace(tables, observer, dominate=False)
            found = Search(state_space).explore(self.budget, self.limits)
        runs = {
            name: _run_with_real_signers(
                self.instance,
                self.question.network,
                (delivery for _, delivery in one.deliveries),
                names_signers=self.names_signers,
            )
            for name, one in found.counterexamples.items()
        }
        return _Explored(found, runs, state_space.may_be_endless)


def asynchronous_run(
    instance: Instance, found: ViolatingRun[PossibleEvent], *, names_signers: bool
) -> Run:
    """Convert a counterexample from the search's events to the protocol's own events.

    ``names_signers`` is True if the certificates in ``found`` name their real signers.  If it is
    False, the search has anonymised the signers, and this function restores them.
    """
    deliveries = (Delivery(node, possible.event) for node, possible in found.deliveries)
    return _run_with_real_signers(instance, "asynchronous", deliveries, names_signers=names_signers)


def _run_with_real_signers(
    instance: Instance, network: str, deliveries: Iterable[Delivery], *, names_signers: bool
) -> Run:
    named = deliveries if names_signers else with_real_signers(instance, deliveries)
    return instance.run(network, tuple(named))

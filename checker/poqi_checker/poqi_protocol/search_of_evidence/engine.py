"""Two-step check: agreement on evidence, then the label computed from it.

In the repaired protocols, nodes agree on evidence (a set of signed predictions) and compute the
label from it.  The check therefore splits into two questions:

1. Can two honest nodes decide different evidence?  The answer depends neither on the honest
   predictions nor on earlier samples.  It is enough to explore one sample, with all honest nodes
   predicting the same label and faulty nodes signing one of two labels.
2. Do the properties hold if all honest nodes have the same evidence?  The nodes then decide
   identically, so it is enough to try every possible evidence on one node.

If both checks pass, the properties hold (``docs/design/search-of-evidence.md``).  Otherwise
another engine explores all nodes together.  Where a theorem of ``docs/design/proofs.md`` applies,
it answers the first question without a search.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from functools import reduce
from operator import or_

from poqi_checker.budget import Budget, ExhaustedError, bounded_by, check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary, accepted_forgeries
from poqi_checker.poqi_protocol.adversary.planned_evidence import play_evidence
from poqi_checker.poqi_protocol.assumptions.symmetry import ignores_order_of_nodes
from poqi_checker.poqi_protocol.conformance.check import treats_samples_alone
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.poqi_protocol.results.verdicts import Finding, SearchResult, Status
from poqi_checker.question import Question
from poqi_checker.reasons import CausedByRules
from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.message_types import Evidence
from poqi_core.node.state import NodeState, initial
from poqi_core.properties import (
    Property,
    follows_from_agreement_on_evidence,
    is_termination,
    property_named,
)
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome
from poqi_core.sameness import Key, key_of
from poqi_traces.outcome_types import OutcomeTypeError, checked_outcome

SAMPLES_INTERACT = CausedByRules(
    "under these rules, a sample depends on more than its own evidence"
)
"""The obstacle to the two steps that only edited rules have."""

_OUTCOMES = Facet.HISTORY | Facet.CONFLICTS | Facet.OUTCOMES | Facet.REWARDS
"""The parts of a node's record that can be computed from the evidence."""

type _Reached = dict[Key, tuple[NodeState, Record, tuple[SampleOutcome, ...]]]
"""A node's state and record after some samples, with outcomes that lead there; by their key."""

type _Outcomes = dict[Key, tuple[SampleOutcome, Evidence]]
"""The outcomes of a sample by their keys, each with some evidence that has it."""

KnownOutcomes = dict[Hashable, _Outcomes]
"""All that decides the outcomes of a sample -> these outcomes."""


def obstacle_to_split(question: Question, entry: Property) -> str | None:
    """Say why ``entry`` is not checked in two steps with a search for the first; None if it is.

    The protocol must have ballots.  The split could be unsound, or else would not save time.
    """
    if question.unreduced:
        return question.named_engine
    if question.network != "asynchronous":
        return "it works only in the asynchronous network"
    if question.limits_lies or not question.fault.forges:
        return "it needs Byzantine nodes whose lies are not limited"
    if (reason := obstacle_to_outcomes(question, entry)) is not None:
        return reason
    return None if treats_samples_alone(question.config) else SAMPLES_INTERACT


def obstacle_to_outcomes(question: Question, entry: Property) -> str | None:
    """Say why ``entry`` cannot be checked on the evidence that nodes agree on; None if it can."""
    if entry.of_evidence and follows_from_agreement_on_evidence(entry):
        return None
    # Termination needs evidence to be decided eventually.  Only broadcast guarantees that, as it
    # takes a fixed number of rounds.
    if entry.when_stuck and not (is_termination(entry) and question.config.has_broadcast):
        return "agreement on evidence does not say how a run ends"
    if entry.of_evidence or entry.of_signed is not None or entry.facets & ~_OUTCOMES:
        return "the property reads more than the outcome of the evidence"
    # The check gives all nodes the same record, and may renumber them.
    return None if entry.pairwise else "the property is not declared pairwise"


class EvidenceEngine:
    """The engine that checks agreement on evidence first, and then the resulting labels.

    Whether nodes agree on evidence depends only on the placement (which nodes are faulty).  The
    engine caches the answer for each placement, so many instances can share one engine.  If a
    shipped outcome does not depend on the order of the nodes, instances that differ only in this
    order also share the check of the labels.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[tuple[int, ...], frozenset[str]], Finding] = {}
        self._holding: dict[tuple[Instance, tuple[Property, ...]], dict[str, Finding]] = {}
        self._outcomes = KnownOutcomes()

    def copy(self) -> EvidenceEngine:
        """Return an engine that knows the same, and keeps its further searches to itself."""
        other = EvidenceEngine()
        other._known = dict(self._known)
        other._holding, other._outcomes = self._holding, self._outcomes
        return other

    def answer(
        self,
        question: Question,
        instance: Instance,
        asked: Sequence[Property],
        budget: Budget,
        *,
        is_proved: bool,
    ) -> SearchResult:
        """Try to show that the ``asked`` properties hold for ``instance``.

        None of them may have an :func:`obstacle_to_outcomes`.  If agreement on evidence
        ``is_proved``, it is not searched.

        Properties missing from the result are still open and need another engine.
        """
        explored = 0 if is_proved else len(instance.predicted)
        states = transitions = 0
        for placement in dict.fromkeys(
            _as_sample_0(instance, sample) for sample in range(explored)
        ):
            key = placement, instance.read_fields
            if key not in self._known:
                part = _explore_agreement(question, instance, placement, budget)
                states += part.states
                transitions += part.transitions
                (finding,) = part.findings.values()
                if finding is Status.UNFINISHED:
                    return _unfinished(asked, states, transitions)
                self._known[key] = finding
            if self._known[key] not in (Status.HOLDS, Status.VACUOUS):
                return SearchResult({}, states, transitions)
        alike = _with_nodes_sorted(instance), tuple(asked)
        if alike not in self._holding:
            # This work is not counted, as it depends on what the process has cached.
            budget.counts_work = False
            try:
                with bounded_by(budget):
                    self._holding[alike] = judge_all_evidence(question, *alike, self._outcomes)
            except ExhaustedError:
                return _unfinished(asked, states, transitions)
            finally:
                budget.counts_work = True
        return SearchResult(dict(self._holding[alike]), states, transitions)


def _with_nodes_sorted(instance: Instance) -> Instance:
    """Renumber the nodes in the order of their predictions, if that cannot change an outcome."""
    # The test of that symmetry misses rare rewards, so only the shipped rules may rely on it.
    if instance.chosen_evidence is not None or instance.safeguards.are_rules_edited:
        return instance
    if not ignores_order_of_nodes(instance.config):
        return instance
    by_node = sorted(zip(*instance.predicted, strict=True), key=repr)
    return replace(instance, predicted=tuple(zip(*by_node, strict=True)))


def _unfinished(asked: Sequence[Property], states: int, transitions: int) -> SearchResult:
    """Return a result that marks every ``asked`` property as unfinished."""
    return SearchResult({entry.name: Status.UNFINISHED for entry in asked}, states, transitions, 0)


def _as_sample_0(instance: Instance, sample: int) -> tuple[int, ...]:
    """Rotate the numbers of the faulty nodes so that sample 0 can stand in for ``sample``.

    The rotation preserves which ballots have a faulty leader.  For example, node 2 leads ballot 1
    of sample 1, so it becomes node 1, which leads ballot 1 of sample 0.
    """
    # The leader of ballot b of sample i is node (i + b) mod N.
    nodes = instance.config.nodes
    return tuple(sorted((node - sample) % nodes for node in instance.byzantine))


def _explore_agreement(
    question: Question, instance: Instance, placement: tuple[int, ...], budget: Budget
) -> SearchResult:
    """Explore whether honest nodes agree on evidence if the nodes of ``placement`` are faulty."""
    # Lazy import: a proof usually makes this search unnecessary.
    from poqi_checker.poqi_protocol.all_nodes.engine import explore

    alike = tuple(None if node in placement else 0 for node in range(instance.config.nodes))
    faulty_leader = instance.config.leader(0, 0) in placement
    one_sample = replace(
        instance,
        config=replace(instance.config, samples=1),
        predicted=(alike,),
        adversary_labels=None,
        label_set=None,
        adversary_evidence=2 if instance.ballots == 1 and faulty_leader else None,
    )
    asked = property_named("evidence-agreement")
    (part,) = explore(question, one_sample, [[asked]], budget, {})
    return part


def judge_all_evidence(
    question: Question, instance: Instance, properties: Sequence[Property], known: KnownOutcomes
) -> dict[str, Finding]:
    """Return the ``properties`` that hold whatever evidence the honest nodes agree on.

    Under edited rules, the result also has a run for each other one, if the nodes can be led to
    its evidence.  The instances of one question can share the ``known`` outcomes.
    """
    means = [
        (sample, row, instance.answers, accepted_forgeries(instance, sample))
        for sample, row in enumerate(instance.predicted)
    ]

    def find_outcomes(state: NodeState, sample: int) -> _Outcomes:
        if (key := (means[sample], key_of((state.view, state.rewards)))) not in known:
            every = EvidenceAdversary(instance).evidence(sample)
            pairs = ((usable_outcome(instance, state, sample, one), one) for one in every)
            known[key] = {key_of(outcome): (outcome, evidence) for outcome, evidence in pairs}
        return known[key]

    def outcomes(state: NodeState, sample: int) -> list[SampleOutcome]:
        return [outcome for outcome, _ in find_outcomes(state, sample).values()]

    violations: dict[str, tuple[SampleOutcome, ...]] = {}
    try:
        findings: dict[str, Finding] = {
            **holding_for_outcomes(instance, properties, outcomes, violations)
        }
    except UnusableOutcomeError:
        return {entry.name: Status.UNUSABLE_OUTCOME for entry in properties}
    for entry in properties if instance.safeguards.are_rules_edited else ():
        if entry.name in violations and not question.assumes_timely(entry):
            state, planned = initial(instance.config, instance.honest[0], instance.start_view), []
            for sample, outcome in enumerate(violations[entry.name]):
                planned.append(find_outcomes(state, sample)[key_of(outcome)][1])
                state = state._replace(view=outcome.view, rewards=outcome.rewards)
            if (run := play_evidence(question, instance, planned, entry)) is not None:
                findings[entry.name] = run
    return findings


class UnusableOutcomeError(Exception):
    """An edited outcome raises an exception."""


def usable_outcome(
    instance: Instance, state: NodeState, sample: int, evidence: Evidence
) -> SampleOutcome:
    """Return :func:`checked_outcome`, or raise :class:`UnusableOutcomeError` for its exception."""
    if not instance.safeguards.are_rules_edited:
        return compute_outcome(instance.config, state.view, state.rewards, sample, evidence)
    try:
        return checked_outcome(instance.config, state, sample, evidence)
    except OutcomeTypeError:
        raise
    except Exception as error:
        raise UnusableOutcomeError(f"raises {type(error).__name__} ({error})") from error


def holding_for_outcomes(
    instance: Instance,
    properties: Sequence[Property],
    outcomes: Callable[[NodeState, int], Iterable[SampleOutcome]],
    violations: dict[str, tuple[SampleOutcome, ...]] | None = None,
) -> dict[str, Status]:
    """Return the ``properties`` that hold if all honest nodes have the same outcomes.

    ``outcomes`` gives those of a sample that the nodes begin in a certain state.  ``violations``
    gets the name of each other property, with the outcomes of the samples up to its violation.
    """
    # Any two honest nodes can settle on evidence.
    occurring = {one.name for one in properties if one.of_evidence and len(instance.honest) > 1}
    left = {entry.name: guarded(entry) for entry in properties if not entry.of_evidence}
    facets = reduce(or_, (entry.facets for entry in left.values()), Facet(0))
    start = initial(instance.config, instance.honest[0], instance.start_view)
    reached: _Reached = {None: (start, Record(), ())}
    # An edited outcome must be usable even if no property reads it.
    is_needed = left or instance.label_set is not None
    for sample in range(len(instance.predicted) if is_needed else 0):
        following: _Reached = {}
        at_the_end = sample == len(instance.predicted) - 1
        for state, record, earlier in reached.values():
            for outcome in outcomes(state, sample):
                check_budget()
                view = outcome.view
                after = state._replace(view=view, opened=view, rewards=outcome.rewards)
                extended = extend_record(record, outcome.facts, after, facets)
                # In the end, only records tell paths apart.
                key = key_of(extended if at_the_end else (view, outcome.rewards, extended))
                following[key] = after, extended, (*earlier, outcome)
        for _, record, path in following.values():
            check_budget()
            records = dict.fromkeys(instance.honest[:2], record)  # The properties are pairwise.
            for name, entry in list(left.items()):
                if name not in occurring and entry.occurs(records):
                    occurring.add(name)
                if entry.when_stuck and not at_the_end:
                    continue
                if entry.violation(records, instance.predicted_by_honest) is not None:
                    del left[name]
                    if violations is not None:
                        violations[name] = path
        reached = following
    return {
        entry.name: Status.HOLDS if entry.name in occurring else Status.VACUOUS
        for entry in properties
        if entry.of_evidence or entry.name in left
    }

"""Settle properties of the published protocol for all instances at once, without listing them.

Integrity is proved from the text of the rules (:mod:`..text_proof`).  With one sample, the other
properties about decisions may need only single views (:mod:`..search_by_views.any_order`).  So may
total order and agreement with several samples, if no message can count towards another sample.

These arguments allow more than can happen.  So they can show only that a property holds, and a real
run must show that it is not vacuous.  Without such a run a search decides that, unless a limit ends
it.  The arguments let faulty nodes lie, which covers every weaker fault, and let messages come at
any time or never, which covers every network.
"""

from collections.abc import Sequence
from dataclasses import replace
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of, run_without_faults
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.poqi_protocol.results.vacuity import by_bounds, holds
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    PropertyResult,
    SearchSize,
    Status,
)
from poqi_checker.poqi_protocol.search_by_views.alone import decides_in_order
from poqi_checker.poqi_protocol.search_by_views.any_order import (
    avoids_conflict,
    decides_one_label,
    holding_in_any_order,
    keeps_in_step,
)
from poqi_checker.poqi_protocol.search_by_views.conditions import obstacle_in_rules
from poqi_checker.poqi_protocol.search_by_views.engine import engine_for
from poqi_checker.poqi_protocol.text_proof.integrity import prove_integrity
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_checker.reasons import CausedByRules
from poqi_checker.separate_views import (
    obstacle_in_property,
    obstacle_in_readings,
    obstacle_to_sequence,
)
from poqi_checker.verdict import Verdict
from poqi_core.history import FACETS_OF_VIEWS
from poqi_core.properties import Predicted, Property, Records, Violation, property_named
from poqi_core.runs.faults_and_networks import BYZANTINE, SILENCE

INTEGRITY, _TOTAL_ORDER, _AGREEMENT = map(property_named, ("integrity", "total-order", "agreement"))

TEXT_PROOF = "the proof from the text"
"""The name of that method in the planner's table, and so in an obstacle."""

_RANDOM_RUNS = 200
"""How many random runs may be drawn to find one in which a property could fail."""

_MAYBE_VACUOUS = "perhaps vacuously: no run was found that gets so far that it could fail"


def by_text(answer: PartialAnswer, question: Question) -> str | None:
    """Settle integrity by the text of the rules; return why that proves nothing, if so."""
    with answer.working_on("reading the rules"):
        visited = prove_integrity(question.config)
        if isinstance(visited, str):
            return CausedByRules(visited)
        answer.count_shared(visited)
        rows = question.predictions or (next(question.sorted_patterns()),) * question.samples
        unanimous = question.instance(rows)
        result = holds(INTEGRITY, {unanimous: Status.HOLDS}, CheckMethod.TEXT)
        result = replace(result, states=visited.states)
        occurs = _liars_can_follow(question) and _occurs(question, [unanimous], INTEGRITY)
        _take(
            answer, result, result.vacuous or occurs or occurs_in_a_random_run(question, INTEGRITY)
        )
        return None


def _only_bounds(instance: Instance, labels: int) -> Instance:
    """Return what a single node sees of ``instance``, so that all faults share its result."""
    config = instance.config
    # Honest nodes can predict labels that liars may not use.
    labels = max(labels, engine_for(instance).labels)
    predicted = ((0,) * config.nodes,) * len(instance.predicted)
    return Instance(
        config,
        predicted,
        instance.views,
        instance.start_view,
        adversary_labels=labels,
        decided=instance.decided,
    )


def obstacle_to_views(question: Question, entry: Property) -> str | None:
    """Say why single views cannot settle ``entry``; None if they may."""
    if (reason := question.named_engine or obstacle_in_readings(question)) is not None:
        return reason
    if question.samples > 1 and entry not in (_TOTAL_ORDER, _AGREEMENT):
        return "of several samples they show only total-order and agreement"
    if question.samples > 1 and _needs_nodes_in_step(question, entry):
        if (reason := obstacle_to_sequence(question)) is not None:
            return reason
    if entry.when_stuck or entry.facets & FACETS_OF_VIEWS:
        return "the property is about more than decisions"
    is_single = question.samples == 1 and question.instances_count == 1
    if is_single or question.predictions is not None:
        return "there is only one case"
    if question.sorted_patterns_count > MOST_INSTANCES:
        return f"there are more than {MOST_INSTANCES:,} cases"
    return obstacle_in_property(question, entry) or obstacle_in_rules(
        question.config, question.safeguards
    )


def by_single_views(answer: PartialAnswer, question: Question) -> str | None:
    """Settle the properties that single views keep, in any order; return an obstacle, if any."""
    with answer.working_on("searching single views"):
        if question.samples > 1:
            return _settle_several_samples(answer, question)
        _settle_one_sample(answer, question)
        return None


def _holding(entry: Property, method: CheckMethod, visited: SearchSize) -> PropertyResult:
    return PropertyResult(entry.name, Verdict.HOLDS, method=method, states=visited.states)


def _take(answer: PartialAnswer, result: PropertyResult, occurs: bool) -> None:
    """Take a ``holds``; if no run is known in which it could fail, let a search try first."""
    if occurs:
        answer.take_untested([result])
    else:
        answer.fallbacks.append(replace(result, reason=_MAYBE_VACUOUS))


def _with_liars(instance: Instance) -> Instance:
    """Return ``instance`` with Byzantine nodes, which can do all that its faulty nodes can."""
    return replace(instance, fault=BYZANTINE)


def _settle_one_sample(answer: PartialAnswer, question: Question) -> None:
    instances = [question.instance((row,)) for row in question.sorted_patterns()]
    holding, visited = holding_in_any_order(list(map(_with_liars, instances)), question.properties)
    if holding:
        answer.count_shared(visited)
    for entry in holding:
        applying = [case for case in instances if entry.premise(case.predicted_by_honest)]
        findings = dict.fromkeys(instances, Status.VACUOUS) | dict.fromkeys(applying, Status.HOLDS)
        result = holds(entry, findings, CheckMethod.SINGLE_VIEWS)
        result = replace(result, states=visited.states or None)
        _take(answer, result, result.vacuous or _occurs(question, applying, entry))


def _needs_nodes_in_step(question: Question, entry: Property) -> bool:
    """Return False if the numbers of the samples in messages are enough for ``entry``."""
    return not (entry == _TOTAL_ORDER and question.config.names_samples)


def _settle_several_samples(answer: PartialAnswer, question: Question) -> str | None:
    """Settle total order and agreement, if each sample can be decided with only one label."""
    rows = list(question.sorted_patterns())
    one_sample = replace(question, samples=1)
    counts = [_with_liars(one_sample.instance((row,))) for row in rows]
    obstacles = {one: _obstacle_in_views(question, one, counts) for one in question.properties}
    holding = [entry for entry in obstacles if obstacles[entry] is None]
    obstacle = next(filter(None, obstacles.values()), None)
    if not holding:
        return obstacle
    searches = []
    for instance in counts:
        if (of_views := decides_one_label(instance)) is None:
            return "the views of one sample may decide different labels"
        searches.append(of_views)
    unanimous = question.instance((rows[0],) * question.samples)
    bounds = _only_bounds(unanimous, max(unanimous.labels, question.labels + 1))
    if (of_nodes := decides_in_order((bounds, tuple(range(question.nodes))))) is None:
        return CausedByRules("with these rules, a node may finish its samples out of order")
    visited = SearchSize.total([*searches, of_nodes])
    answer.count_shared(visited)
    # Without liars, agreement can fail only if the samples have a second label.
    varied = question.instance((*unanimous.predicted[1:], rows[-1]))
    for entry in holding:
        result = _holding(entry, CheckMethod.SINGLE_VIEWS, visited)
        _take(answer, result, _occurs(question, [unanimous, varied], entry))
    return obstacle


def _obstacle_in_views(
    question: Question, entry: Property, counts: Sequence[Instance]
) -> str | None:
    """Say how a sample with one of these ``counts`` of labels may get a label outside its views."""
    if _needs_nodes_in_step(question, entry) and not all(map(keeps_in_step, counts)):
        return "a view may let one node decide, and another reject the primary"
    if entry == _AGREEMENT and not all(map(avoids_conflict, counts)):
        return "a sample may become a conflict sample"
    return None


def _occurs(question: Question, instances: Sequence[Instance], entry: Property) -> bool:
    """Return whether a real run gets so far that ``entry`` could fail."""
    if _liars_can_follow(question):
        return any(_occurs_without_faults(question, case, entry) for case in instances)
    return occurs_in_a_random_run(question, entry)


def _liars_can_follow(question: Question) -> bool:
    """Return whether the runs of ``question`` include those in which nothing goes wrong."""
    is_free = question.fault != SILENCE or not question.has_faulty_nodes
    return is_free and question.partition is None


def _occurs_without_faults(question: Question, instance: Instance, entry: Property) -> bool:
    """Return whether ``entry`` could fail in a run in which the liars follow the protocol."""
    predicted = (label for row in instance.predicted_by_honest for label in row.values())
    if by_bounds(instance, entry) is not None or max(predicted) >= instance.labels:
        return False
    records = run_without_faults(instance, question.network).records
    return guarded(entry).occurs({node: records[node] for node in instance.honest})


def occurs_in_a_random_run(question: Question, entry: Property) -> bool:
    """Return whether a random run of ``question`` gets so far that ``entry`` could fail."""

    def occurrence(records: Records, predicted: Predicted) -> Violation | None:
        return Violation("it could fail now", ()) if entry.occurs(records) else None

    random = Random(0)
    watched = entry._replace(violation=occurrence, pairwise=False)
    for _ in range(_RANDOM_RUNS):
        instance = draw_instance(question, random)
        applies = entry.premise(instance.predicted_by_honest) and not by_bounds(instance, entry)
        if applies and run_of(question, instance, [watched], random).violated:
            return True
    return False

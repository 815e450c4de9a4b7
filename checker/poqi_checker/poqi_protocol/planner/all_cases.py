"""Settle properties of the published protocol for all instances at once, without listing them.

Integrity needs only one node (:mod:`..compositional.alone`).  With one sample, the other properties
about decisions may need only single views (:mod:`..compositional.any_order`).  Both arguments allow
more than can happen.  So they can show only that a property holds, and a real run must show that it
is not vacuous.
"""

from dataclasses import replace
from random import Random

from poqi_checker.composable import has_separate_views, is_composable
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of, run_without_faults
from poqi_checker.poqi_protocol.compositional.alone import decides_in_order, finishes_samples_once
from poqi_checker.poqi_protocol.compositional.any_order import (
    decides_one_label,
    holding_in_any_order,
)
from poqi_checker.poqi_protocol.compositional.conditions import obstacle_in_rules
from poqi_checker.poqi_protocol.results.declared_parts import guarded
from poqi_checker.poqi_protocol.results.vacuity import by_bounds, holds
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, Status
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_checker.verdict import Verdict
from poqi_core.history import FACETS_OF_VIEWS
from poqi_core.properties import Predicted, Property, Records, Violation, property_named

INTEGRITY, _TOTAL_ORDER = property_named("integrity"), property_named("total-order")

_RANDOM_RUNS = 200
"""How many random runs may be drawn to find one in which a node decides."""


def can_follow_one_node(question: Question) -> bool:
    """Return whether ``question`` asks for integrity in a way that one node alone may settle."""
    is_slow = question.engine == "auto" and question.samples > 1
    return is_slow and INTEGRITY in question.properties and has_separate_views(question)


def holding_in_all_cases(question: Question) -> list[PropertyResult]:
    """Return the properties that an argument settles; the others have to be searched.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    if question.samples > 1:
        settled = []
        if can_follow_one_node(question) and _integrity_holds(question):
            settled.append((INTEGRITY, CheckMethod.ONE_NODE))
        if _order_holds_by_names(question):
            settled.append((_TOTAL_ORDER, CheckMethod.SINGLE_VIEWS))
        return [PropertyResult(one.name, Verdict.HOLDS, method=method) for one, method in settled]
    asked = _about_decisions(question)
    if not asked or obstacle_in_rules(question.config) is not None:
        return []
    instances, results = [question.instance((row,)) for row in question.sorted_patterns()], []
    for entry in holding_in_any_order(instances, asked):
        applies = {one: entry.premise(one.predicted_by_honest) for one in instances}
        findings = {one: Status.HOLDS if applies[one] else Status.VACUOUS for one in instances}
        result = holds(entry, findings, CheckMethod.SINGLE_VIEWS)
        if result.vacuous or any(
            applies[one] and _occurs(question, one, entry) for one in instances
        ):
            results.append(result)
    return results


def _about_decisions(question: Question) -> list[Property]:
    """Return the properties that single views may settle."""
    if not (
        question.samples == 1
        and question.instances_count > 1
        and question.sorted_patterns_count <= MOST_INSTANCES
        and has_separate_views(question)
        and _liars_can_follow(question)
    ):
        return []
    return [
        entry
        for entry in question.properties
        if is_composable(question, entry)
        and not (entry.when_stuck or entry.facets & FACETS_OF_VIEWS)
    ]


def _liars_can_follow(question: Question) -> bool:
    """Return whether the runs of ``question`` include those in which nothing goes wrong."""
    is_free = question.fault.forges or not question.has_faulty_nodes
    return is_free and question.network in ("asynchronous", "rounds")


def _occurs(question: Question, instance: Instance, entry: Property) -> bool:
    """Return whether ``entry`` could fail in a run in which the liars follow the protocol."""
    predicted = (label for row in instance.predicted_by_honest for label in row.values())
    if by_bounds(instance, entry) is not None or max(predicted) >= instance.labels:
        return False
    records = run_without_faults(instance, question.network).records
    return guarded(entry).occurs({node: records[node] for node in instance.honest})


def _integrity_holds(question: Question) -> bool:
    if obstacle_in_rules(question.config) is not None:
        return False
    rows = question.predictions
    if rows is None:
        rows = (next(question.sorted_patterns()),) * question.samples
    unanimous = question.instance(rows)
    nodes = tuple(range(question.nodes)) if question.sweeps_placements else unanimous.honest
    labels = (
        unanimous.labels if question.predictions else max(unanimous.labels, question.labels + 1)
    )
    decides = _liars_can_follow(question) and _occurs(question, unanimous, INTEGRITY)
    if not (decides or _decides_in_a_random_run(question)):
        return False
    return finishes_samples_once((replace(unanimous, adversary_labels=labels), nodes))


def _order_holds_by_names(question: Question) -> bool:
    """Return whether total order holds because messages name their sample."""
    if not (
        question.config.names_samples
        and _TOTAL_ORDER in question.properties
        and question.engine == "auto"
        and question.predictions is None
        and question.sorted_patterns_count <= MOST_INSTANCES
        and has_separate_views(question)
        and _liars_can_follow(question)
        and obstacle_in_rules(question.config) is None
    ):
        return False
    rows = list(question.sorted_patterns())
    one_sample = replace(question, samples=1)
    if not all(decides_one_label(one_sample.instance((row,))) for row in rows):
        return False
    unanimous = question.instance((rows[0],) * question.samples)
    bounds = replace(unanimous, adversary_labels=max(unanimous.labels, question.labels + 1))
    return _occurs(question, unanimous, _TOTAL_ORDER) and decides_in_order(
        (bounds, tuple(range(question.nodes)))
    )


def _decides_in_a_random_run(question: Question) -> bool:
    random, decides = Random(0), INTEGRITY._replace(violation=_decision, pairwise=False)
    return any(
        run_of(question, draw_instance(question, random), [decides], random).violated
        for _ in range(_RANDOM_RUNS)
    )


def _decision(records: Records, predicted: Predicted) -> Violation | None:
    return Violation("a node has decided", ()) if INTEGRITY.occurs(records) else None

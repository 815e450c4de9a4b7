"""Settle integrity for all instances of a question at once, where one node alone shows it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from statistics import mode

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.composable import has_separate_views
from poqi_checker.instance import Instance, largest_agreement
from poqi_checker.poqi_protocol.compositional.alone import finishes_samples_once
from poqi_checker.poqi_protocol.compositional.conditions import obstacle_in_rules
from poqi_checker.question import Question
from poqi_core.properties import Predicted, Records, Violation, property_named

INTEGRITY = property_named("integrity")

_RANDOM_RUNS = 200
"""How many random runs may be drawn to find one in which a node decides."""


def can_follow_one_node(question: Question) -> bool:
    """Return whether ``question`` asks for integrity in a way that one node alone may settle."""
    is_slow = question.engine == "auto" and question.samples > 1
    return is_slow and INTEGRITY in question.properties and has_separate_views(question)


def integrity_holds(question: Question, instances: Sequence[Instance], budget: Budget) -> bool:
    """Return whether ``question`` asks for integrity, and it holds without being vacuous.

    False means only that the instances have to be searched.
    """
    if not can_follow_one_node(question) or obstacle_in_rules(question.config) is not None:
        return False
    nodes = sorted({node for instance in instances for node in instance.honest})
    with_most_labels = max(instances, key=_labels_in)
    try:
        with bounded_by(budget):
            return _somebody_decides(question, instances, budget) and finishes_samples_once(
                with_most_labels, nodes
            )
    except ExhaustedError:
        return False


def _labels_in(instance: Instance) -> int:
    predicted = (label for row in instance.predicted_by_honest for label in row.values())
    return max(instance.labels, 1 + max(predicted))


def _somebody_decides(question: Question, instances: Sequence[Instance], budget: Budget) -> bool:
    """Return whether an honest node decides in one of some random runs of ``question``."""
    # Lazy import: most questions draw no random run.
    from poqi_checker.poqi_protocol.adversary.simulation import random_run

    for asked, honest, number in _runs_to_try(question, instances):
        if not budget.spend(0, 0):
            break
        decides = INTEGRITY._replace(violation=partial(_decision, honest), pairwise=False)
        if random_run(replace(asked, properties=(decides,)), 0, number).violated:
            return True
    return False


def _runs_to_try(
    question: Question, instances: Sequence[Instance]
) -> Iterator[tuple[Question, Sequence[int], int]]:
    """Yield ``(question, the nodes that count, number of a random run)``.

    Liars that send at random seldom complete a quorum.  But they can also follow the protocol, so
    the first run is one in which they do, and predict what most honest nodes predict.
    """
    instance = max(instances, key=lambda one: largest_agreement(one.predicted[0]))
    if question.fault.forges and question.network in ("asynchronous", "rounds"):
        if instance.labels == _labels_in(instance):
            predictions = tuple(
                tuple(row.get(node, mode(row.values())) for node in range(question.nodes))
                for row in instance.predicted_by_honest
            )
            yield replace(question, predictions=predictions, byzantine=None), instance.honest, 0
    for number in range(_RANDOM_RUNS):
        yield question, range(question.nodes), number


def _decision(nodes: Sequence[int], records: Records, predicted: Predicted) -> Violation | None:
    own = {node: record for node, record in records.items() if node in nodes}
    return Violation("a node has decided", ()) if INTEGRITY.occurs(own) else None

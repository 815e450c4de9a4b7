"""Settle integrity for all instances of a question at once, where one node alone shows it."""

from collections.abc import Sequence
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.compositional.alone import finishes_samples_once
from poqi_checker.poqi_protocol.compositional.conditions import has_independent_views
from poqi_checker.question import Question
from poqi_core.properties import Predicted, Records, Violation, property_named

INTEGRITY = property_named("integrity")

_RANDOM_RUNS = 200
"""How many random runs may be drawn to find one in which a node decides."""


def integrity_holds(question: Question, instances: Sequence[Instance], budget: Budget) -> bool:
    """Return whether ``question`` asks for integrity, and it holds without being vacuous.

    False means only that the instances have to be searched.
    """
    is_slow = question.engine == "auto" and question.samples > 1
    if not (is_slow and INTEGRITY in question.properties and has_independent_views(question)):
        return False
    nodes = sorted({node for instance in instances for node in instance.honest})
    with_most_labels = max(instances, key=_labels_in)
    try:
        with bounded_by(budget):
            return _somebody_decides(question, budget) and finishes_samples_once(
                with_most_labels, nodes
            )
    except ExhaustedError:
        return False


def _labels_in(instance: Instance) -> int:
    predicted = (label for row in instance.predicted_by_honest for label in row.values())
    return max(instance.labels, 1 + max(predicted))


def _decision(records: Records, predicted: Predicted) -> Violation | None:
    return Violation("a node has decided", ()) if INTEGRITY.occurs(records) else None


def _somebody_decides(question: Question, budget: Budget) -> bool:
    """Return whether a node decides in one of some random runs of ``question``."""
    # Lazy import: most questions draw no random run.
    from poqi_checker.poqi_protocol.simulation.run import random_run

    asked = replace(question, properties=(INTEGRITY._replace(violation=_decision),))
    for number in range(_RANDOM_RUNS):
        if not budget.spend(0, 0):
            break
        if random_run(asked, 0, number).violated:
            return True
    return False

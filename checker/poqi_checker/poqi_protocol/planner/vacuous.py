"""Settle a property that the repaired protocols leave nothing to break, without their proof.

The reasons are facts about the shipped rules, so edited rules get the proof or a search.
"""

from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.vacuity import (
    build_vacuous_result,
    by_partition,
    by_protocol,
)
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.provable import obstacle_to_agreement
from poqi_checker.question import Question
from poqi_core.properties import Property


def is_vacuous(question: Question, entry: Property) -> bool:
    """Return whether ``entry`` is vacuous whatever a proof or a search would find."""
    config = question.config
    if not config.uses_evidence or question.named_engine is not None:
        return False
    if by_partition(question, entry) is not None:
        return not question.safeguards.are_rules_edited
    vacuity = by_protocol(config, question.samples, entry)
    if vacuity is None:
        return False
    # That a node finishes its one sample only once is known where the proof applies.
    is_known = not vacuity.needs_samples or obstacle_to_agreement(question) is None
    return is_known and not question.safeguards.are_rules_edited


def by_vacuity(answer: PartialAnswer, question: Question) -> None:
    """Say that the properties hold, and why that says nothing."""
    for entry in question.properties:
        vacuity = by_protocol(question.config, question.samples, entry)
        if vacuity is None or vacuity.needs_samples:  # No second sample helps against a partition.
            vacuity = by_partition(question, entry) or vacuity
        if vacuity is not None:
            answer.take([build_vacuous_result(entry, vacuity, CheckMethod.VACUOUS)])

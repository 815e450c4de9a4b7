"""Search the termination of ``hardened`` with a single label, if nobody lies.

Each node then signs one prediction for a sample.  So two pieces of evidence are equal exactly if
they have the same signers, and the shipped ballots take the same course whatever the labels are.
What remains is that every outcome ends its sample, which counting the votes shows.
"""

from dataclasses import replace

from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.searches import sweep
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.search_of_evidence.counts import holding_by_counts
from poqi_checker.question import Question
from poqi_checker.reasons import CausedByRules
from poqi_core.properties import Property, is_termination
from poqi_core.runs.faults_and_networks import has_rounds


def is_target(question: Question, entry: Property) -> bool:
    """Return whether ``entry`` is the termination of ballots in rounds, for several labels."""
    has_labels = question.predictions is None and question.labels > 1
    is_in_rounds = question.config.has_ballots and has_rounds(question.network)
    return is_termination(entry) and has_labels and is_in_rounds and not question.has_liars


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why one label cannot stand for all; None if it may."""
    if question.safeguards.are_rules_edited:
        return CausedByRules("edited rules may let labels steer the ballots")
    return question.named_engine


def by_one_label(answer: PartialAnswer, question: Question) -> str | None:
    """Search the cases in which honest nodes all predict one label; return an obstacle, if any."""
    any_sample = replace(question, samples=1, abstentions=True)
    with answer.working_on("computing all outcomes"):
        if not holding_by_counts(any_sample, question.properties):
            return "counting the votes does not show that every outcome ends its sample"
    reason = sweep(answer, replace(question, labels=1), None)
    results = map(answer.result_of, question.properties)
    answer.take(replace(result, method=CheckMethod.ONE_LABEL) for result in results if result)
    return reason

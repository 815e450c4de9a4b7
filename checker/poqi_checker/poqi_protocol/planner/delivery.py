"""Settle a property that depends on the network alone: the published protocol's validity.

It holds by assumption where no message between honest nodes can be lost.  Elsewhere random runs
look for a loss that violates it.  No search covers it, as none keeps the lost messages.
"""

import time
from dataclasses import replace
from itertools import combinations

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.shortest import shrink_runs
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    PropertyResult,
    QuestionResult,
    note_limit,
    unanswered,
    violated,
)
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.properties import Property
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS


def obstacle(question: Question, entry: Property) -> str | None:
    """Say why ``entry`` does not hold by assumption; None if it does."""
    if delivery_assumption(question) is None:
        return "this network can lose a message between honest nodes"
    return None


def by_assumption(answer: PartialAnswer, question: Question) -> None:
    """Say that the properties hold, as the network loses nothing."""
    assumed = (assume_delivery(question, entry) for entry in question.properties)
    results = tuple(result for result in assumed if result is not None)
    found = replace(unanswered(question, None), results=results, finished=question.instances_count)
    answer.take_unsearched(question, found)


def assume_delivery(question: Question, entry: Property) -> PropertyResult | None:
    """Return the ``holds`` that the network's assumption gives; None if it can lose a message."""
    assumption = delivery_assumption(question)
    if assumption is None:
        return None
    return PropertyResult(entry.name, Verdict.HOLDS, method=CheckMethod.ASSUMED, reason=assumption)


def by_random_runs(answer: PartialAnswer, question: Question) -> None:
    """Look for a loss that violates the properties."""
    limits = replace(answer.limits_left(), shortest_work=0)
    answer.take_unsearched(question, shrink_runs(question, _played(question, limits), limits))


def delivery_assumption(question: Question) -> str | None:
    """Say why every message between honest nodes arrives; None if the network can lose one."""
    if question.network == "asynchronous":
        return "by the network's assumption that every message arrives in a fair run"
    if question.network == PARTIALLY_SYNCHRONOUS:
        return None
    if question.network == "rounds" or not (question.losses or _separates_honest(question)):
        return "by the network's assumption that every message arrives in the next round"
    return None


def _separates_honest(question: Question) -> bool:
    if question.partition is None:
        return False
    faulty = set() if question.sweeps_placements else set(question.placements[0])
    pairs = combinations(question.partition.groups, 2)
    return any({*one} - faulty and {*other} - faulty for one, other in pairs)


def _played(question: Question, limits: Limits) -> QuestionResult:
    started, budget = time.monotonic(), Budget(seconds=limits.seconds)
    runs = RandomRuns(question, question.properties)
    try:
        with bounded_by(budget):
            runs.play(
                Effort(question).usual_runs,
                lambda: len(runs.violations) == len(question.properties),
            )
    except ExhaustedError:
        pass
    except KeyboardInterrupt:
        budget.stop(Resource.CTRL_C)
    if runs.error is not None:
        raise runs.error
    method, results = CheckMethod.RANDOM_RUN, []
    for name in (entry.name for entry in question.properties):
        if name in runs.violations:
            instance, run = runs.violations[name]
            results.append(violated(question, name, instance, run, method, shortest=False))
        else:
            reason = f"no loss violates it in {counted(runs.played, 'random run')}"
            results.append(PropertyResult(name, Verdict.UNDETERMINED, method=method, reason=reason))
    results = [note_limit(result, budget.exhausted) for result in results]
    stop = Resource.PROPERTIES if len(runs.violations) == len(results) else Resource.TURN
    found = unanswered(question, budget.exhausted or stop)
    seconds = time.monotonic() - started
    return replace(found, results=tuple(results), random_runs=runs.played, seconds=seconds)

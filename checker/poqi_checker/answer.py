"""Answer a question about PoQI, such as whether one liar can make honest nodes disagree.

A *question* says how many nodes there are, how many of them are faulty, which properties to check,
and how far to search.  The functions in ``poqi_protocol/planner/`` do the work.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Budget, ExhaustedError, Limits, Resource, bounded_by
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.compositional.conditions import obstacle_to_composition
from poqi_checker.poqi_protocol.conformance.link import forbidden_step
from poqi_checker.poqi_protocol.evidence.broadcast_search import broadcast_holds, searches_broadcast
from poqi_checker.poqi_protocol.evidence.engine import (
    agreement_is_proved,
    evidence_first_applies,
    proof_covers,
)
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.planner.second_opinion import with_second_opinion
from poqi_checker.poqi_protocol.planner.shortest import in_readable_order, with_shorter_runs
from poqi_checker.poqi_protocol.planner.without_proof import answer_without_proof
from poqi_checker.poqi_protocol.results.declared_parts import UndeclaredPartError
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult, unanswered
from poqi_checker.progress import Progress
from poqi_checker.question import Question
from poqi_common.resources import occupied_kibibytes

_GRACE = 3.0
"""Seconds for the second opinion after the time limit.  A search that has used up its time on one
property would otherwise lose the ``holds`` of another."""


def answer(
    question: Question,
    limits: Limits | None = None,
    report: Callable[[Progress], None] | None = None,
) -> QuestionResult:
    """Check every property of ``question`` in all of its instances.

    Ctrl-C ends the search early, like a time limit, and the results so far are kept.

    With ``limits`` None, the search is unlimited.  ``report`` is called periodically with the
    progress.
    """
    limits, started = limits or Limits(), time.monotonic()

    latest = Progress(0, 1, 0, 0, 0, 0)

    def tell(progress: Progress) -> None:
        nonlocal latest
        latest = progress
        if report is not None:
            report(progress)

    def budget_for(activity: str, grace: float = 0.0) -> Budget:
        def tell_activity(*_: int) -> None:
            tell(replace(latest, kibibytes=occupied_kibibytes(), activity=activity))

        seconds = None if limits.seconds is None else limits.seconds + grace
        return Budget(seconds=seconds, started=started, progress=tell_activity)

    budget = budget_for("checking the code against the proof")
    try:
        with bounded_by(budget):
            step = forbidden_step(question.config) if proof_covers(question) else None
            if step is None:
                question = _with_checked_premises(question, budget)
        if step is None:
            found = _search(question, limits.since(started), report and tell)
            found = with_second_opinion(question, found, budget_for("random runs", _GRACE))
        else:
            found = answer_without_proof(question, step, budget_for("looking for a violation"))
    except UndeclaredPartError as error:
        declared = tuple(map(error.declared_in, question.properties))
        found = answer(replace(question, properties=declared), limits.since(started), report)
    except ExhaustedError:
        found = unanswered(question, budget.exhausted)
    except KeyboardInterrupt:
        found = unanswered(question, Resource.CTRL_C)
    return replace(found, seconds=time.monotonic() - started)


def _with_checked_premises(question: Question, budget: Budget) -> Question:
    """Check what the engines assume; return ``question``, or one that goes without it.

    The search finds these results in the cache, so that no worker process needs to repeat them.
    """
    if question.engine == "composed" and (obstacle := obstacle_to_composition(question)):
        raise QuestionError(obstacle)
    config = question.config
    if question.predictions is None and not (config.orders_labels or compares_labels(config)):
        question = replace(question, renames_labels=False)
    if evidence_first_applies(question) and searches_broadcast(question):
        if not broadcast_holds(question, budget):
            return replace(question, engine="reduced")
    return question


def _search(
    question: Question, limits: Limits, report: Callable[[Progress], None] | None
) -> QuestionResult:
    found = InstanceSweep(question, tuple(question.instances()), limits, report).answer()
    found = with_shorter_runs(question, found, limits, report)
    found = replace(found, rests_on_proof=agreement_is_proved(question))
    return in_readable_order(question, found)

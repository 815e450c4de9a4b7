"""Answer a question about PoQI, such as whether one liar can make honest nodes disagree.

A *question* says how many nodes there are, how many of them are faulty, which properties to check,
and how far to search.  The functions in ``poqi_protocol/planner/`` do the work.
"""

import time
from collections.abc import Callable
from dataclasses import replace
from functools import reduce

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.delivery import answer_by_network
from poqi_checker.poqi_protocol.planner.stages import Stages
from poqi_checker.poqi_protocol.planner.termination import Termination
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.declared_parts import UndeclaredPartError
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult, unanswered
from poqi_checker.progress import Progress
from poqi_checker.question import Question
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS


def answer(
    question: Question,
    limits: Limits | None = None,
    report: Callable[[Progress], None] | None = None,
) -> QuestionResult:
    """Check every property of ``question`` in all of its instances.

    Ctrl-C ends the search early, like a time limit, and the results so far are kept.

    With ``limits`` None, the search is unlimited.  ``report`` is called periodically with the
    progress.

    Raises:
        QuestionError: too many instances would have to be searched, or an edited rule is not
            deterministic, raises an exception, or rules out the engine that was named.
    """
    limits, started = limits or Limits(), time.monotonic()
    notice_edits()
    of_network = tuple(entry for entry in question.properties if entry.of_lost is not None)
    of_timely = tuple(filter(question.assumes_timely, question.properties))
    others = tuple(one for one in question.properties if one not in (*of_network, *of_timely))
    parts: list[QuestionResult] = []

    def goes_on() -> bool:
        return all(part.exhausted is not Resource.CTRL_C for part in parts)

    if of_network:
        parts.append(answer_by_network(replace(question, properties=of_network), limits))
    if others and goes_on():
        # The stages come first, as their counts stand for the whole answer.
        parts.insert(
            0, _in_any_network(replace(question, properties=others), limits, report, started)
        )
    if of_timely and goes_on():
        timely = replace(question, network=PARTIALLY_SYNCHRONOUS, properties=of_timely)
        known_step = parts[0].forbidden_step if parts else None
        parts.append(Termination(timely, limits.since(started), report, known_step).answer())
    found = reduce(_merged, parts)
    known = {one.name: one for one in (*unanswered(question, None).results, *found.results)}
    results = tuple(known[entry.name] for entry in question.properties)
    return replace(found, results=results, seconds=time.monotonic() - started)


def _in_any_network(
    question: Question, limits: Limits, report: Callable[[Progress], None] | None, started: float
) -> QuestionResult:
    """Go through the stages.  Up to any step, a run of partial synchrony is asynchronous."""
    if question.network != PARTIALLY_SYNCHRONOUS:
        return _by_stages(question, limits, report, started)
    untimed = replace(question, network="asynchronous", adds_termination=True)
    found = _by_stages(untimed, limits, report, started)
    results = []
    for result in found.results:
        run = result.run and replace(result.run, network=PARTIALLY_SYNCHRONOUS)
        results.append(replace(result, run=run))
    return replace(found, results=tuple(results))


def _by_stages(
    question: Question, limits: Limits, report: Callable[[Progress], None] | None, started: float
) -> QuestionResult:
    try:
        return Stages(question, limits, report, started).answer()
    except UndeclaredPartError as error:
        declared = tuple(map(error.declared_in, question.properties))
        return _by_stages(replace(question, properties=declared), limits, report, started)


def _merged(searched: QuestionResult, other: QuestionResult) -> QuestionResult:
    """Return the answer ``searched``, with the verdicts on some ``other`` properties."""
    found = replace(
        searched,
        results=(*searched.results, *other.results),
        missed_duty=searched.missed_duty or other.missed_duty,
    )
    is_complete = searched.exhausted in (None, Resource.PROPERTIES)
    if is_complete and other.exhausted not in (None, Resource.PROPERTIES):
        return replace(found, exhausted=other.exhausted, finished=0)
    return found

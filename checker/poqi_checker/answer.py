"""Answer a question about PoQI, such as whether one liar can make honest nodes disagree.

A *question* says how many nodes there are, how many of them are faulty, which properties to check,
and how far to search.  The functions in ``poqi_protocol/planner/`` do the work.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.delivery import answer_by_network
from poqi_checker.poqi_protocol.planner.stages import Stages
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.declared_parts import UndeclaredPartError
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult, unanswered
from poqi_checker.progress import Progress
from poqi_checker.question import Question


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
    of_protocol = tuple(entry for entry in question.properties if entry.of_lost is None)
    if not of_network:
        found = _by_stages(question, limits, report, started)
    else:
        found = answer_by_network(replace(question, properties=of_network), limits)
        if of_protocol and found.exhausted is not Resource.CTRL_C:
            searched = _by_stages(
                replace(question, properties=of_protocol), limits, report, started
            )
            found = _merged(searched, found)
        known = {one.name: one for one in (*unanswered(question, None).results, *found.results)}
        found = replace(found, results=tuple(known[entry.name] for entry in question.properties))
    return replace(found, seconds=time.monotonic() - started)


def _by_stages(
    question: Question, limits: Limits, report: Callable[[Progress], None] | None, started: float
) -> QuestionResult:
    try:
        return Stages(question, limits, report, started).answer()
    except UndeclaredPartError as error:
        declared = tuple(map(error.declared_in, question.properties))
        return _by_stages(replace(question, properties=declared), limits, report, started)


def _merged(searched: QuestionResult, of_network: QuestionResult) -> QuestionResult:
    """Return the answer ``searched``, with the verdicts that the network has settled."""
    found = replace(searched, results=(*searched.results, *of_network.results))
    is_complete = searched.exhausted in (None, Resource.PROPERTIES)
    if is_complete and of_network.exhausted not in (None, Resource.PROPERTIES):
        return replace(found, exhausted=of_network.exhausted, finished=0)
    return found

"""Answer a question about PoQI, such as whether one liar can make honest nodes disagree.

A *question* says how many nodes there are, how many of them are faulty, which properties to check,
and how far to search.  The functions in ``poqi_protocol/planner/`` do the work.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.declared_parts import UndeclaredPartError
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.planner.shortest import in_readable_order, with_shorter_runs
from poqi_checker.poqi_protocol.planner.verdicts import QuestionResult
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
    """
    limits, started = limits or Limits(), time.monotonic()
    try:
        found = InstanceSweep(question, tuple(question.instances()), limits, report).answer()
        found = with_shorter_runs(question, found, limits, report)
    except UndeclaredPartError as error:
        declared = tuple(map(error.declared_in, question.properties))
        return answer(replace(question, properties=declared), limits.since(started), report)
    return in_readable_order(question, found)

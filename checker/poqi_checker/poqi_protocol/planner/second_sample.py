"""Random runs with two samples, after agreement or total order has held for one.

Messages for one sample can count towards the next, which no search of a single sample shows.  These
runs change no verdict; they tell the user that the larger question has another answer.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.conformance.shipped import is_proved_as_shipped
from poqi_checker.poqi_protocol.planner.directed import RandomRuns, runs_for
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_checker.progress import Progress
from poqi_checker.question import Question

MOST_RUNS = 60
"""About one run in ten violates the published protocol.  Large clusters get fewer runs."""

_ACROSS_SAMPLES = "agreement", "total-order", "total-order-strict"


def try_second_sample(
    question: Question,
    answered: QuestionResult,
    limits: Limits,
    report: Callable[[Progress], None] | None = None,
) -> QuestionResult | None:
    """Return what the runs find; None if no result of ``answered`` calls for them.

    ``question`` has one sample, and leaves the predictions open.

    Raises:
        QuestionError: an edited rule is not deterministic.
    """
    holding = [
        entry
        for entry, result in zip(question.properties, answered.results, strict=True)
        if result and entry.name in _ACROSS_SAMPLES
    ]
    if not holding or answered.exhausted is Resource.CTRL_C:
        return None
    if is_proved_as_shipped(question.config):  # That proof covers several samples.
        return None
    larger = replace(question.about(holding), samples=2, engine="auto", drawn=True)
    partial = PartialAnswer(larger, limits, report, time.monotonic())
    with partial.up_to_a_limit():
        partial.play(larger, RandomRuns(larger, holding), min(MOST_RUNS, runs_for(larger)))
    return partial.whole()

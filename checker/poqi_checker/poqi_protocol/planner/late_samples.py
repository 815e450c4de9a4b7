"""Tests of later samples than a question has, if an edit of a repaired protocol touches rewards.

Rewards drift apart only over many samples.  An edited outcome gets walks of a dozen samples, and
steps that read rewards get random runs of six.  These change no verdict; they tell the user that a
larger question has another answer.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import Pattern
from poqi_checker.poqi_protocol.conformance.shipped import has_edited_outcome, mentions_rewards
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.edited_outcome import find_violation, is_walked
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.poqi_protocol.search_of_evidence.walks import SAMPLES, draw_walks
from poqi_checker.progress import Progress
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import EVERY_PROPERTY, Property

_SAMPLES_OF_RUNS = 6
_SHARE_FOR_A_HOLDS = 4
"""If all has held, the runs only test a proof, and get one in so many of their usual number."""


class LateFlaw(NamedTuple):
    """What an outcome does wrong in the last sample of these predictions."""

    what: str
    predictions: tuple[Pattern, ...]


class LateSamples(NamedTuple):
    """What the tests have found.

    Attributes:
        violations: the verdict of each property that a run with more samples violates.
        exhausted: the limit that has cut the tests; None if they are complete.
    """

    violations: Sequence[PropertyResult] = ()
    flaw: LateFlaw | None = None
    exhausted: Resource | None = None


def with_samples(question: Question, samples: int) -> Question:
    """Return the question from which walks and runs with that many samples are drawn."""
    return replace(question, samples=samples, engine="auto", drawn=True, adversary_evidence=None)


def try_late_samples(
    question: Question,
    answered: QuestionResult,
    limits: Limits,
    report: Callable[[Progress], None] | None = None,
) -> LateSamples | None:
    """Return what the tests find; None if the rules or the question call for none.

    Raises:
        QuestionError: an edited rule is not deterministic.
    """
    config = question.config
    is_edited = config.uses_evidence and question.safeguards.tests_holds
    if not is_edited or question.predictions is not None:
        return None
    # A user's property may be written for the samples of the question.
    built_in = {entry.for_protocol(config) for entry in EVERY_PROPERTY}
    left = {
        entry: result
        for entry, result in zip(question.properties, answered.results, strict=True)
        if entry in built_in and result.verdict is not Verdict.VIOLATED
        if result.method not in (CheckMethod.ASSUMED, CheckMethod.VACUOUS) or result.needs_samples
    }
    has_walks = has_edited_outcome(config)
    has_runs = question.samples < _SAMPLES_OF_RUNS and mentions_rewards(config)
    if not (left and (has_walks or has_runs)):
        return None
    if answered.exhausted is Resource.CTRL_C:
        return LateSamples(exhausted=Resource.CTRL_C)
    longer = with_samples(question, max(SAMPLES, question.samples))
    partial = PartialAnswer(longer, limits, report, time.monotonic())
    flaw = None
    with partial.up_to_a_limit():
        if has_walks:
            flaw = _walk(partial, [entry for entry in left if is_walked(longer, entry)])
        unproved = [entry for entry in left if left[entry].method is not CheckMethod.DUTIES]
        for part in _split(question, partial.open(unproved)) if has_runs else ():
            part = with_samples(part, _SAMPLES_OF_RUNS)
            share = _SHARE_FOR_A_HOLDS if all(left[entry] for entry in part.properties) else 1
            partial.play(part, RandomRuns(part, part.properties), Effort(part).usual_runs // share)
    violations = [result for result in partial.found.results if result.run is not None]
    return LateSamples(violations, flaw, partial.found.exhausted)


def _walk(partial: PartialAnswer, properties: Sequence[Property]) -> LateFlaw | None:
    """Take the violations that walks find, and return the earliest flaw."""
    question = partial.question
    with partial.working_on("trying the outcome"):
        walks = [*draw_walks(question, properties)]
        for entry in properties:
            found = find_violation(question.about([entry]), walks, entry, is_cut=True)
            partial.take([] if found is None else [found])
    flaws = (
        LateFlaw(walk.flaw.what, walk.instance.predicted[: walk.flaw.sample + 1])
        for walk in walks
        if walk.flaw is not None
    )
    return min(flaws, key=lambda flaw: len(flaw.predictions), default=None)


def _split(question: Question, properties: Sequence[Property]) -> Iterator[Question]:
    """Yield a question for the properties that need a timely network, and one for the others."""
    for is_timely in False, True:
        if some := [entry for entry in properties if question.assumes_timely(entry) == is_timely]:
            yield question.about(some)

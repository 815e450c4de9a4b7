"""Tests of later samples than a question has, if an edit of a repaired protocol touches rewards.

Rewards drift apart only over many samples.  An edited outcome gets walks of a dozen samples, and
steps that read rewards get random runs of six.  What these find is the verdict, so they run only
if nothing has stated the samples.
"""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice

from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import Pattern, parse_patterns
from poqi_checker.poqi_protocol.conformance.shipped import mentions_rewards
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.edited_outcome import find_violation, is_walked
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.shortest import shrink_runs
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    LateError,
    PropertyResult,
    QuestionResult,
    note_limit,
    unanswered,
)
from poqi_checker.poqi_protocol.search_of_evidence.walks import SAMPLES, draw_walks
from poqi_checker.progress import Progress
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.properties import EVERY_PROPERTY, Property

_SAMPLES_OF_RUNS = 6
_WALKS_FOR_TYPES = 50
_SHARE_FOR_A_HOLDS = 4
"""If all has held, the runs only test a proof, and get one in so many of their usual number."""


_UNTRIED = "later samples are not tried, in which rewards drift apart"

_FOR_ANY_SAMPLES = CheckMethod.PROOF, CheckMethod.DUTIES
"""The methods whose ``holds`` does not need these tests."""


def with_samples(question: Question, samples: int) -> Question:
    """Return the question from which walks and runs with that many samples are drawn."""
    drawn = replace(question, engine="auto", drawn=True, adversary_evidence=None)
    return replace(drawn, samples=samples, has_default_samples=False)


def try_outcome_types(question: Question) -> None:
    """Take a few walks, before any test of the rules can trip over a result of another type.

    Raises:
        OutcomeTypeError: a walk has met such a result.
    """
    samples = SAMPLES if question.has_default_samples else question.samples
    drawn = with_samples(replace(question, predictions=None, drawn=True), samples)
    list(islice(draw_walks(drawn, ()), _WALKS_FOR_TYPES))


def with_late_samples(
    question: Question,
    answered: QuestionResult,
    limits: Limits,
    report: Callable[[Progress], None] | None = None,
) -> QuestionResult:
    """Return ``answered`` with what the tests find, if the rules and the question call for any.

    Raises:
        QuestionError: an edited rule is not deterministic.
    """
    config = question.config
    is_edited = config.uses_evidence and question.safeguards.are_rules_edited
    if not (is_edited and question.has_default_samples) or question.is_beyond_all_methods:
        return answered
    # A user's property may be written for the samples of the question.
    built_in = {entry.for_protocol(config) for entry in EVERY_PROPERTY}
    left = {
        entry: result
        for entry, result in zip(question.properties, answered.results, strict=True)
        if entry in built_in and result.verdict is not Verdict.VIOLATED
        if result.method not in (CheckMethod.ASSUMED, CheckMethod.VACUOUS)
    }
    has_walks, has_runs = question.has_edited_outcome, mentions_rewards(config)
    if not (left and (has_walks or has_runs)):
        return answered
    late = PartialAnswer(with_samples(question, SAMPLES), limits, report, time.monotonic())
    errors = []
    with late.up_to_a_limit():
        if answered.exhausted is Resource.CTRL_C:
            raise KeyboardInterrupt
        if has_walks:
            errors += _walk(late, [entry for entry in left if is_walked(late.question, entry)])
        if has_runs:
            errors += _play(late, question, left)
    revised = {one.name: _revise(late, one, left[one], errors) for one in left}
    limit = late.found.exhausted
    return replace(
        answered,
        results=tuple(revised.get(result.name, result) for result in answered.results),
        exhausted=limit if limit is Resource.CTRL_C else answered.exhausted,
        seconds=answered.seconds + late.seconds,
        late_error=next(iter(errors), None),
    )


def _revise(
    late: PartialAnswer, entry: Property, result: PropertyResult, errors: Sequence[LateError]
) -> PropertyResult:
    """Return the verdict that takes the place of ``result``."""
    if (found := late.result_of(entry)).run is not None:
        question = ask_about_run(late.question, found)
        alone = replace(unanswered(question, Resource.PROPERTIES), results=(found,))
        return shrink_runs(question, alone, replace(late.limits_left(), shortest_work=0)).results[0]
    # The error of a walk says more than z3's evidence, for which the gate has withdrawn a holds.
    if (result or result.method is CheckMethod.OUTCOMES) and errors and entry.when_stuck:
        return PropertyResult(entry.name, Verdict.UNDETERMINED, reason=errors[0].what)
    if result and late.found.exhausted and result.method not in _FOR_ANY_SAMPLES:
        untried = PropertyResult(entry.name, Verdict.UNDETERMINED, reason=_UNTRIED)
        return note_limit(untried, late.found.exhausted)
    return result


def is_late(question: Question, result: PropertyResult) -> bool:
    """Return whether these tests have given ``result``, by a run beyond the default samples."""
    return question.has_default_samples and len(result.predictions or ()) > question.samples


def ask_about_run(question: Question, result: PropertyResult) -> Question:
    """Return the question with the property and the predictions of a late violation."""
    rows = parse_patterns(",".join(result.predictions or ()))
    return with_rows(question.about(properties_named([result.name])), rows)


def with_rows(question: Question, rows: tuple[Pattern, ...]) -> Question:
    """Return the question about these ``rows`` of predictions, however many they are."""
    return replace(with_samples(question, len(rows)), predictions=rows)


def _walk(late: PartialAnswer, properties: Sequence[Property]) -> list[LateError]:
    """Take the violations that walks find, and return their errors, the earliest first."""
    question = late.question
    with late.working_on("trying the outcome"):
        walks = [*draw_walks(question, properties)]
        for entry in properties:
            found = find_violation(question.about([entry]), walks, entry, is_cut=True)
            late.take([] if found is None else [found])
    errors = (
        LateError(
            f"with random evidence for {counted(walk.flaw.sample + 1, 'sample')}, the outcome "
            f"{walk.flaw.what} in the last",
            walk.instance.predicted[: walk.flaw.sample + 1],
        )
        for walk in walks
        if walk.flaw is not None
    )
    return sorted(errors, key=lambda error: len(error.predictions))


def _play(
    late: PartialAnswer, question: Question, left: Mapping[Property, PropertyResult]
) -> list[LateError]:
    """Take the violations that random runs find, and return their errors."""
    errors = []
    unproved = [entry for entry in left if left[entry].method is not CheckMethod.DUTIES]
    for part in _split(question, late.open(unproved)):
        part = with_samples(part, _SAMPLES_OF_RUNS)
        share = _SHARE_FOR_A_HOLDS if all(left[entry] for entry in part.properties) else 1
        runs = RandomRuns(part, part.properties)
        late.play(part, runs, Effort(part).usual_runs // share)
        if runs.error is not None:
            errors.append(LateError(f"in a random run of {part.samples} samples, {runs.error}"))
    return errors


def _split(question: Question, properties: Sequence[Property]) -> Iterator[Question]:
    """Yield a question for the properties that need a timely network, and one for the others."""
    for is_timely in False, True:
        if some := [entry for entry in properties if question.assumes_timely(entry) == is_timely]:
            yield question.about(some)

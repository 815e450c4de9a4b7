"""The bound or assumption that decides a ``holds``, in the words that follow the verdict."""

from dataclasses import replace

from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_common.words import counted, joined


def deciding_bounds(question: Question, result: PropertyResult) -> str:
    """Return what can hide a violation, such as ``for one sample``; empty if nothing.

    In the published protocol a sample depends on those before it, and on all of its views.
    """
    if result.method is CheckMethod.ASSUMED:
        return ""  # Its reason names the assumption.
    entry = next(entry for entry in question.properties if entry.name == result.name)
    if question.assumes_timely(entry):
        return "under partial synchrony"
    if question.config.uses_evidence:
        is_short = question.config.has_ballots and not result.covers_all_ballots
        return f"for {counted(question.ballots_a_sample, 'ballot')} per sample" if is_short else ""
    bounds = ["one sample"] if question.samples == 1 else []
    if question.views_a_sample < question.config.conflict_after:
        bounds.append(counted(question.views_a_sample, "view") + ("" if bounds else " per sample"))
    return f"for {joined(bounds)}" if bounds else ""


def with_deciding_bounds(question: Question, answer: QuestionResult) -> QuestionResult:
    """Return ``answer``, in which each result that holds names its bounds."""
    results = tuple(
        replace(result, bounds=deciding_bounds(question, result)) if result else result
        for result in answer.results
    )
    return replace(answer, results=results)

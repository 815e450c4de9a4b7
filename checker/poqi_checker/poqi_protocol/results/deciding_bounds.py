"""The bound or assumption that decides a ``holds``, in the words that follow the verdict."""

from dataclasses import replace

from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.provable import count_nodes_needed
from poqi_checker.question import Question
from poqi_common.words import counted, joined
from poqi_core.config import Config
from poqi_core.properties import PARTICIPATION, VALIDITY, properties_for

_ARGUMENTS = (
    CheckMethod.ASSUMED,
    CheckMethod.VACUOUS,
    CheckMethod.DUTIES,
    CheckMethod.TEXT,
    CheckMethod.ONE_NODE,
)
"""The methods that are no search through the predictions."""

_BY_OUTCOMES = CheckMethod.PROOF, CheckMethod.BROADCAST
"""The methods that prove agreement on evidence, and then go through the outcomes of each case."""


def is_bound_by_samples(question: Question, result: PropertyResult) -> bool:
    """Return whether a second sample could violate a property that holds.

    In the published protocol, and by an edited outcome, a sample depends on those before it.
    """
    has_memory = not question.config.uses_evidence or result.method is CheckMethod.OUTCOMES
    is_single = question.samples == 1 and has_memory
    is_single &= not question.is_for_any_sample
    return bool(result) and is_single and result.method is not CheckMethod.ASSUMED


def is_bound_by_labels(question: Question, result: PropertyResult) -> bool:
    """Return whether a search that holds had too few labels for all honest nodes to differ."""
    if result.method in _BY_OUTCOMES and is_proved_of_outcome(question.config, result.name):
        return False
    honest = question.nodes - question.faulty_count
    has_few_labels = question.predictions is None and question.labels < honest
    return bool(result) and has_few_labels and result.method not in _ARGUMENTS


def is_proved_of_outcome(config: Config, name: str) -> bool:
    """Return whether the proofs about the plurality or the median cover a property."""
    promised = VALIDITY, PARTICIPATION, *properties_for(config)
    is_proved = config.orders_labels and config.nodes >= count_nodes_needed(config)
    return is_proved and any(entry.name == name for entry in promised)


def deciding_bounds(question: Question, result: PropertyResult) -> str:
    """Return what can hide a violation, such as ``for one sample``; empty if nothing."""
    if result.method is CheckMethod.ASSUMED:
        return ""  # Its reason names the assumption.
    entry = next(entry for entry in question.properties if entry.name == result.name)
    assumption = "under partial synchrony" if question.assumes_timely(entry) else ""
    if assumption and result.method is not CheckMethod.OUTCOMES:
        return assumption
    config = question.config
    is_single = is_bound_by_samples(question, result)
    bounds = ["one sample"] if is_single else []
    if result.method is CheckMethod.TEXT:  # It covers any views.
        return "for one sample" if is_single else ""
    if question.is_for_any_sample or (result.method is CheckMethod.OUTCOMES and not is_single):
        bounds.append(question.samples_in_words)
    if config.has_ballots and not result.covers_all_ballots:
        bounds.append(f"{counted(question.ballots_a_sample, 'ballot')} per sample")
    if not config.uses_evidence and question.views_a_sample != config.conflict_after:
        bounds.append(
            counted(question.views_a_sample, "view") + ("" if is_single else " per sample")
        )
    if is_bound_by_labels(question, result):
        bounds.append(counted(question.labels, "label"))
    return f"{assumption} for {joined(bounds)}".lstrip() if bounds else ""


def with_deciding_bounds(question: Question, answer: QuestionResult) -> QuestionResult:
    """Return ``answer``, in which each result that holds names its bounds."""
    results = tuple(
        replace(result, bounds=deciding_bounds(question, result)) if result else result
        for result in answer.results
    )
    return replace(answer, results=results)

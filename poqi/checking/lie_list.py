"""The list of lies in words, for the scope of an edited published protocol.

An edit can react to any value, so no finite list stands for arbitrary messages.  The scope
therefore says what the searches have given a node, and what they have not.
"""

from collections.abc import Sequence
from contextlib import suppress

from poqi_checker.instance import MOST_LABELS, pattern_text
from poqi_checker.poqi_protocol.assumptions.authors import ignores_impostors
from poqi_checker.poqi_protocol.assumptions.non_labels import list_sent_non_labels
from poqi_checker.poqi_protocol.assumptions.other_views import heeds_other_views
from poqi_checker.question import Question
from poqi_common.words import counted, joined

_LEFT_OUT = "there are no scores, and nodes buffer no early messages"


def describe_list(questions: Sequence[Question], *, is_any_size: bool = False) -> str:
    """Say what the liars send, and what no search has; the first question has most samples."""
    question = questions[0]
    if not (question.fault.forges if is_any_size else question.has_liars):
        return _LEFT_OUT
    views = "the views within these bounds" if is_any_size else _describe_views(questions)
    parts = [*_list_labels(question), views, _describe_samples(questions)]
    names = "their own"
    with suppress(Exception):  # Rules that raise in this test have had no search either.
        names = names if ignores_impostors(question.config) else "any node's"
    return f"liars send {joined(parts)}, in {names} name; {_LEFT_OUT}"


def _list_labels(question: Question) -> list[str]:
    count = question.adversary_labels
    if count is None and question.predictions is not None:
        count = question.instance(question.predictions).labels
    labels = "labels A to one past the highest honest one"
    if count is not None:
        last = pattern_text((count - 1,))
        labels = _describe_range("label", "A", last)
        labels = labels if count <= MOST_LABELS + 1 else f"labels 0 to {count - 1}"
    others = list_sent_non_labels(question.config, question.safeguards)
    return [labels, *("None" if value is None else "abstentions" for value in others)]


def _describe_views(questions: Sequence[Question]) -> str:
    if questions[0].is_for_any_sample:
        return "any view"

    def describe(question: Question) -> str:
        first = question.start_view
        last = first + question.samples * question.views_a_sample - 1
        return _describe_range("view", first, last)

    first, *others = questions
    remarks = [f"{describe(one)} with {counted(one.samples, 'sample')}" for one in others]
    if heeds_other_views(first.config):
        remarks.append(f"proposals also for the next {first.nodes}")
    return f"{describe(first)} ({'; '.join(remarks)})" if remarks else describe(first)


def _describe_samples(questions: Sequence[Question]) -> str:
    question = questions[0]
    if not question.config.names_samples:
        return "no sample number"
    if question.is_for_any_sample:
        return "any sample"
    if len(questions) > 1:
        return "the samples of each question"
    return _describe_range("sample", 0, question.samples - 1)


def _describe_range(noun: str, first: object, last: object) -> str:
    return f"{noun} {first}" if first == last else f"{noun}s {first} to {last}"

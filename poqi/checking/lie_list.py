"""The list of lies in words, for the scope of an edited published protocol.

An edit can react to any value, so no finite list stands for arbitrary messages.  The scope
therefore says what the searches have given a node, and what they have not.
"""

from poqi_checker.instance import MOST_LABELS, pattern_text
from poqi_checker.poqi_protocol.assumptions.non_labels import list_sent_non_labels
from poqi_checker.question import Question
from poqi_common.words import joined

_BEYOND = " (and proposals for each liar's next view)"
_LEFT_OUT = "there are no scores, and nodes buffer no early messages"


def describe_list(question: Question, *, is_any_size: bool = False) -> str:
    """Say what the liars send, and what no search has."""
    if not (question.fault.forges if is_any_size else question.has_liars):
        return _LEFT_OUT
    views = _describe_views(question, is_any_size=is_any_size)
    parts = [*_list_labels(question), views, _describe_samples(question)]
    names = "in any node's name or nobody's, in or out of turn"
    if question.engine == "views":
        names = "in their own name and turn"
    return (
        f"liars send each type of message, {names}, with {joined(parts)}; other fields vary if the "
        f"rules read them; {_LEFT_OUT}"
    )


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


def _describe_views(question: Question, *, is_any_size: bool) -> str:
    if question.is_for_any_sample:
        return "any view"
    first = question.start_view
    views = _describe_range("view", first, first + question.samples * question.views_a_sample - 1)
    views = "the views within these bounds" if is_any_size else views
    return views if question.engine == "views" else views + _BEYOND


def _describe_samples(question: Question) -> str:
    if not question.config.names_samples:
        return "no sample number"
    if question.is_for_any_sample:
        return "any sample"
    return _describe_range("sample", 0, question.samples - 1)


def _describe_range(noun: str, first: object, last: object) -> str:
    return f"{noun} {first}" if first == last else f"{noun}s {first} to {last}"

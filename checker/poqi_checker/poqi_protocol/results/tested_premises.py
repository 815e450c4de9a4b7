"""Which ``holds`` of an edited published protocol rest on premises that are only tested.

The plain and the reduced search take no such shortcut.  All quicker methods do, and an edit can
break one of their premises in a state that no test meets.
"""

from dataclasses import replace

from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question

_QUICK = CheckMethod.ONE_NODE, CheckMethod.SINGLE_VIEWS, CheckMethod.COMPOSED, CheckMethod.ORDERED


def with_tested_premises(question: Question, answer: QuestionResult) -> QuestionResult:
    """Return ``answer``, in which each such ``holds`` is marked."""
    results = (
        replace(result, premises_only_tested=True) if _rests_on_tests(question, result) else result
        for result in answer.results
    )
    return replace(answer, results=tuple(results))


def _rests_on_tests(question: Question, result: PropertyResult) -> bool:
    if not (result and question.edits_published_rules):
        return False
    if question.abstract and result.method is CheckMethod.STATE_SETS:
        return True
    return result.method in _QUICK and not _is_confirmed(question, result)


def _is_confirmed(question: Question, result: PropertyResult) -> bool:
    """Return whether the cross-check has finished this very question."""
    if question.network != "rounds" or result.cross_check is None:
        return False
    whole = result.cross_check.searched[-1]
    return whole.finished == whole.cases

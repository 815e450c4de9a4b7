"""Which ``holds`` of an edited published protocol rest on premises that are only tested.

The plain and the reduced search take no such shortcut.  ``--engine views`` and ``--abstract`` do,
and an edit can break one of their premises in a state that no test meets.
"""

from dataclasses import replace

from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question


def with_tested_premises(question: Question, answer: QuestionResult) -> QuestionResult:
    """Return ``answer``, in which each such ``holds`` is marked."""
    results = (
        replace(result, premises_only_tested=True) if _rests_on_tests(question, result) else result
        for result in answer.results
    )
    return replace(answer, results=tuple(results))


def _rests_on_tests(question: Question, result: PropertyResult) -> bool:
    is_abstract = bool(question.abstract) and result.method is CheckMethod.STATE_SETS
    is_quick = is_abstract or result.method is CheckMethod.COMPOSED
    return bool(result) and is_quick and question.edits_published_rules

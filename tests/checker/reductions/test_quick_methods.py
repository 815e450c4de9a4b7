"""What the quick methods let hold of the shipped rules also holds in a search without shortcuts.

Edited rules get only that search.  These tests run before an edit is shipped, so shipping is no way
around it.
"""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.verdict import Verdict
from poqi_core.readings import PAPER
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.safeguards import with_safeguards

pytestmark = pytest.mark.slow  # Each search takes up to a minute.

QUICKLY = Limits(workers=1, shrinks=False, shortest_work=0)
OF_DECISIONS = "agreement,integrity,unanimity,decided-validity"
NAMED = replace(PAPER, name_sample="yes")

QUESTIONS = {
    "one-rounds": asked(OF_DECISIONS, network="rounds"),
    "one-asynchronous": asked("agreement", network="asynchronous"),
    "case-asynchronous": asked("integrity,unanimity", case="?AAA", network="asynchronous"),
    "two-rounds": asked("integrity,total-order", NAMED, case="A?AB,B?BB", network="rounds"),
}


@pytest.mark.parametrize("name", QUESTIONS)
def test_a_quick_holds_is_confirmed_by_the_plain_or_the_reduced_search(name, monkeypatch) -> None:
    question = QUESTIONS[name]
    results = zip(question.properties, answer(question, QUICKLY).results, strict=True)
    holding = [entry for entry, result in results if result]
    assert holding, "nothing holds, so bring the question up to date"
    with_safeguards(monkeypatch, are_rules_edited=True)
    engine = "plain" if question.network == "rounds" else "reduced"
    for result in answer(replace(question.about(holding), engine=engine), QUICKLY).results:
        assert result.verdict is Verdict.HOLDS, f"{result.name} holds only by a shortcut"

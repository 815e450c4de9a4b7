"""Each verdict names its method, and the states that this method has visited.

The counts come from :mod:`poqi_checker.poqi_protocol.planner.parallel` and
:mod:`poqi_checker.poqi_protocol.search_by_views.engine`.
"""

from dataclasses import replace
from inspect import unwrap

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    PropertyResult,
    SearchResult,
    Status,
    unanswered,
)
from poqi_checker.poqi_protocol.search_by_views.any_order import decides_one_label
from poqi_checker.verdict import Verdict
from tests.checker.helpers.partial_answers import asked

FIRST = Limits(shortest_work=0)


def test_every_method_has_a_name_that_fits_a_table() -> None:
    for method in CheckMethod:
        result = PropertyResult("agreement", Verdict.HOLDS, method=method)
        assert 0 < len(result.method_in_words) <= 24


@pytest.mark.parametrize(
    ("method", "name", "engine"),
    [
        (CheckMethod.TEXT, "proof from the text", "proof"),
        (CheckMethod.ONE_NODE, "one node alone", "views"),
        (CheckMethod.SINGLE_VIEWS, "single views", "views"),
        (CheckMethod.COMPOSED, "search by views", "views"),
        (CheckMethod.EVIDENCE, "search of evidence", "reduced"),
        (CheckMethod.REDUCED, "reduced search", "reduced"),
        (CheckMethod.STATE_SETS, "plain search", "plain"),
    ],
)
def test_a_method_and_its_engine_have_the_names_of_the_manual(method, name, engine) -> None:
    result = PropertyResult("agreement", Verdict.HOLDS, method=method)
    assert (result.method_in_words, result.engine) == (name, engine)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("question", "method"),
    [
        (asked(), CheckMethod.SINGLE_VIEWS),
        (asked(case="?AAB"), CheckMethod.COMPOSED),
        (asked("termination", case="AAAA"), CheckMethod.COMPOSED),
        (asked(nodes=2, faults=0, engine="reduced"), CheckMethod.REDUCED),
        (asked(nodes=2, faults=0, engine="plain"), CheckMethod.FULL),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_a_single_verdict_has_all_states_of_its_answer(question, method) -> None:
    found = answer(question, FIRST)
    (result,) = found.results
    assert (result.method, result.states) == (method, found.states)
    assert found.states > 0
    assert found.is_at_once == (method is CheckMethod.SINGLE_VIEWS)


@pytest.mark.slow
def test_a_verdict_lacks_the_states_of_other_searches() -> None:
    together = asked("validity,agreement,termination", nodes=2, faults=0, engine="reduced")
    apart = [answer(together.about([entry]), FIRST).states for entry in together.properties]
    found = answer(together, FIRST)
    assert [result.states for result in found.results] == [None, *apart[1:]]
    assert found.states == sum(apart)


@pytest.mark.slow  # Runs a search.
def test_the_states_within_a_view_count_once_for_all_cases_and_in_every_check() -> None:
    question = asked("view-consistency", byzantine=(), labels=2)
    first, again = answer(question, FIRST), answer(question, FIRST)
    assert first.shared_states == again.shared_states > 0
    apart = [replace(question, predictions=case.predicted) for case in question.instances()]
    assert first.shared_states < sum(answer(one, FIRST).shared_states for one in apart)


def test_a_verdict_without_a_search_has_no_states() -> None:
    (result,) = answer(asked("unanimity", nodes=2, faults=0, case="AB", engine="plain")).results
    assert (result.vacuous, result.states) == (True, None)


def test_a_property_has_its_share_of_a_search_or_else_all_states() -> None:
    search = SearchResult(dict.fromkeys(["agreement", "termination"], Status.HOLDS), states=8)
    assert [search.states_of(name) for name in ("agreement", "integrity")] == [8, 0]
    assert search._replace(shares={"agreement": 5, "termination": 3}).states_of("agreement") == 5


def test_an_answer_that_a_limit_has_ended_is_not_settled_at_once() -> None:
    answers = (unanswered(asked(), stop) for stop in (None, Resource.SECONDS))
    assert [found.is_at_once for found in answers] == [True, False]


@pytest.mark.parametrize(("case", "is_one"), [("AAAA", True), ("?AAA", True), ("??AB", False)])
def test_views_decide_one_label_unless_too_many_nodes_lie(case: str, is_one: bool) -> None:
    question = asked(case=case)
    visited = unwrap(decides_one_label)(question.instance(question.predictions))
    assert visited.states > 0 if is_one else visited is None

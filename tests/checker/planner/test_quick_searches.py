"""A search comes before most random runs only if it is quick, and steps aside under a limit.

Tests of ``planner.quick_searches``, ``planner.searches``, ``planner.engines`` and
``planner.parallel``.
"""

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.monolithic.shared_rounds import SharedRounds
from poqi_checker.poqi_protocol.planner import parallel
from poqi_checker.poqi_protocol.planner.quick_searches import (
    is_quick_by_views,
    is_quick_with_all_nodes,
)
from poqi_checker.poqi_protocol.planner.searches import by_all_nodes, by_composed, by_composed_alone
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult, Status
from poqi_core.protocols import rules as core_rules
from poqi_core.runs.faults_and_networks import CRASH, FAULTS
from tests.checker.helpers.partial_answers import asked, begun, still_open

HONEST = {"fault": FAULTS["none"]}


def quick_search(**options) -> str:
    question = asked(**{"network": "rounds", "samples": 2} | options)
    by_views = is_quick_by_views(question, question.properties[0])
    return "all nodes" * is_quick_with_all_nodes(question) + "views" * by_views


@pytest.mark.parametrize(
    ("options", "search"),
    [
        ({}, "views"),
        ({"case": "AAB?,BBB?"}, ""),
        ({"engine": "composed"}, ""),
        (HONEST, "all nodes"),
        (HONEST | {"network": "asynchronous"}, "views"),
        (HONEST | {"nodes": 5}, "all nodes"),
        (HONEST | {"nodes": 6, "samples": 1}, ""),
        (HONEST | {"samples": 3}, ""),
        ({"fault": CRASH, "samples": 1}, "all nodes"),
        ({"fault": CRASH, "samples": 1, "nodes": 5}, ""),
    ],
)
def test_only_small_open_questions_on_shipped_rules_are_quick(options, search, monkeypatch):
    assert quick_search(**options) == search
    monkeypatch.setattr(core_rules, "EARNED", 2)
    assert not quick_search(**options)


@pytest.fixture
def search_views(monkeypatch):
    """Return a search in which each case has the ``findings``; it also lists what was searched."""

    def search(findings, exhausted=None, method=by_composed_alone, **limits):
        searched = []

        def answer_case(case, *_):
            names = [entry.name for entry in case.properties]
            searched.extend(names)
            own = {name: findings[name] for name in names}
            return InstanceResult(
                case.instance, own, frozenset(), 1, 1, exhausted, covered=0, work=0
            )

        monkeypatch.setattr(parallel, "answer_instance", answer_case)
        answer = begun(asked(",".join(findings), network="rounds"), **limits)
        method(answer, answer.question)
        return answer, searched

    return search


def test_views_settle_what_they_can_and_leave_the_rest_after_one_case(search_views):
    answer, searched = search_views({"agreement": Status.UNFINISHED, "integrity": Status.HOLDS})
    cases = answer.question.instances_count
    assert (searched.count("agreement"), searched.count("integrity")) == (1, cases)
    assert still_open(answer) == "agreement"
    assert (answer.whole().finished, answer.whole().exhausted) == (cases, None)


def test_the_last_search_goes_on_after_an_unfinished_case(search_views):
    answer, searched = search_views({"agreement": Status.UNFINISHED}, method=by_composed)
    assert len(searched) == answer.question.instances_count


def test_views_that_settle_nothing_leave_no_counts(search_views):
    answer, _ = search_views({"agreement": Status.UNFINISHED})
    assert (still_open(answer), answer.whole().states) == ("agreement", 0)


@pytest.mark.parametrize("limit", [Resource.SECONDS, Resource.MEMORY])
def test_a_limit_that_ends_the_views_ends_the_check(limit, search_views):
    answer, _ = search_views({"agreement": Status.UNFINISHED}, limit)
    assert (still_open(answer), answer.whole().exhausted) == ("", limit)


def test_limited_states_are_kept_for_the_search_that_finishes_each_case(search_views):
    answer, searched = search_views({"agreement": Status.HOLDS}, states=1_000)
    assert (still_open(answer), searched) == ("agreement", [])


@pytest.mark.parametrize(
    ("options", "states", "is_shared"),
    [
        ({}, None, True),
        ({}, 10_000, False),
        ({"case": "AA"}, None, False),
        ({"engine": "reduced"}, None, False),
        ({"fault": FAULTS["byzantine"], "byzantine": (1,)}, None, False),
    ],
)
def test_cases_share_rounds_only_without_liars_and_limits(options, states, is_shared, monkeypatch):
    uses, build = [], SharedRounds.build_tables
    monkeypatch.setattr(SharedRounds, "build_tables", lambda *args: uses.append(1) or build(*args))
    question = asked(nodes=2, faults=0, network="rounds", **HONEST | options)
    by_all_nodes(begun(question, states=states), question)
    assert bool(uses) == is_shared

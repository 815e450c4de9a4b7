"""An answer that grows loses no verdict, and counts only what was searched."""

import pytest

from poqi_checker.budget import Resource, check_budget
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.results.verdicts import Obstacle
from tests.checker.helpers.partial_answers import (
    STEP,
    asked,
    begun,
    found,
    holding,
    still_open,
    verdicts,
)

QUESTION = asked("agreement,integrity,validity")
"""No search covers validity."""
AGREEMENT, INTEGRITY, VALIDITY = QUESTION.properties
ALL_VIOLATED = Resource.PROPERTIES


@pytest.mark.parametrize(
    ("ends", "counted", "left"),
    [
        ((None, None), 0, "integrity validity"),
        ((None, ALL_VIOLATED), 0, "integrity validity"),
        ((ALL_VIOLATED, None), 1, "integrity validity"),
        ((None, Resource.STATES), 1, "validity"),
        ((None, Resource.CTRL_C), 1, ""),
    ],
)
def test_the_cases_are_those_of_a_stopped_pass_or_the_first_whole_one(ends, counted, left) -> None:
    answer = begun(QUESTION)
    for number, end in enumerate(ends):
        swept = found(QUESTION, end, results=(holding("agreement"),), states=5, finished=number)
        answer.take_sweep(swept)
    whole = answer.whole()
    assert (whole.finished, whole.exhausted, whole.states) == (counted, ends[counted], 10)
    assert (still_open(answer), answer.untested) == (left, {"agreement"})


@pytest.mark.parametrize(
    ("names", "searched", "unsearched", "expected"),
    [
        ("validity", None, None, (None, 7)),
        ("agreement,validity", None, ALL_VIOLATED, (None, 3)),
        ("agreement,validity", None, Resource.SECONDS, (Resource.SECONDS, 0)),
        ("agreement,validity", Resource.STATES, Resource.SECONDS, (Resource.STATES, 3)),
    ],
)
def test_a_property_without_a_search_adds_only_its_limit(names, searched, unsearched, expected):
    answer = begun(asked(names))
    answer.take_shortened(found(answer.question, searched, finished=3))
    other = asked("validity")
    answer.take_unsearched(other, found(other, unsearched, finished=7, missed_duty=STEP))
    whole = answer.whole()
    assert (whole.exhausted, whole.finished, whole.missed_duty) == (*expected, STEP)
    assert "validity" not in still_open(answer)


@pytest.mark.parametrize(("closed", "end"), [([], Resource.CTRL_C), ([AGREEMENT, INTEGRITY], None)])
def test_ctrl_c_without_a_search_stops_only_what_is_open(closed, end) -> None:
    answer = begun(QUESTION)
    answer.close(closed)
    result = found(QUESTION, Resource.CTRL_C, results=(holding("validity"),))
    answer.take_unsearched(QUESTION.about([VALIDITY]), result)
    assert (still_open(answer), answer.found.exhausted) == ("", end)
    assert answer.result_of(VALIDITY)


@pytest.mark.parametrize(("cases", "counts"), [(None, (9, 3)), (500, (500, 0))])
def test_giving_up_closes_only_those_properties_and_says_why(cases, counts) -> None:
    answer = begun(QUESTION)
    answer.take_sweep(found(QUESTION, finished=3))
    answer.note_cases(9)
    answer.give_up([AGREEMENT], Resource.CASES, cases=cases)
    assert (answer.found.exhausted, still_open(answer)) == (Resource.CASES, "integrity validity")
    assert (answer.found.instances, answer.found.finished) == counts


def test_the_last_obstacle_is_that_of_the_latest_method() -> None:
    answer = begun(QUESTION)
    answer.note_obstacle(AGREEMENT, Obstacle("a proof", "it is large"))
    answer.note_obstacle(AGREEMENT, Obstacle("a search", "it is long"))
    obstacles = [answer.find_last_obstacle(entry) for entry in (AGREEMENT, INTEGRITY)]
    assert obstacles == ["it is long", None]


def test_the_time_limit_ends_the_block_and_closes_what_needs_a_search() -> None:
    answer = begun(QUESTION, seconds=-1)
    with answer.up_to_a_limit(), answer.working_on("waiting"):
        check_budget()
    assert (answer.found.exhausted, still_open(answer)) == (Resource.SECONDS, "validity")


def test_ctrl_c_ends_the_block_and_keeps_the_obstacles() -> None:
    answer = begun(QUESTION)
    with answer.up_to_a_limit():
        answer.note_obstacle(AGREEMENT, Obstacle("a proof", "it is large"))
        raise KeyboardInterrupt
    assert (answer.found.exhausted, still_open(answer)) == (Resource.CTRL_C, "")
    assert [len(result.obstacles) for result in answer.whole().results] == [1, 0, 0]


@pytest.mark.parametrize(("limit", "left"), [(None, None), (8, 3), (4, 0)])
def test_the_states_of_earlier_searches_are_used_up(limit, left) -> None:
    answer = begun(QUESTION, states=limit)
    answer.take_sweep(found(QUESTION, states=5))
    assert answer.limits_left().states == left


@pytest.mark.parametrize(
    ("count", "error", "untested"),
    [(10, None, set()), (9, None, {"agreement"}), (10, ValueError(), {"agreement"})],
)
def test_a_holds_of_one_case_is_tested_by_ten_whole_runs(count, error, untested, runs) -> None:
    question = asked(case="?AAB")
    answer = begun(question)
    runs.error = error
    answer.play(question, RandomRuns(question, question.properties), count)
    answer.take_untested([holding("agreement")])
    assert (answer.untested, answer.found.random_runs) == (untested, count)


def test_the_progress_names_the_activity_a_notice_and_what_is_violated(runs) -> None:
    reports = []
    answer = begun(QUESTION, reports.append)
    runs.violate = {"integrity": 1}
    answer.play(QUESTION, RandomRuns(QUESTION, [INTEGRITY]), 5)
    assert verdicts(answer.found) == "undetermined violated undetermined"
    assert (reports[-1].activity, reports[-1].violated) == ("random runs", ())
    answer.teller(reports[-1])
    assert reports[-1].violated == ("integrity",)
    answer.give_notice("read this")
    assert reports[-1].notice == "read this"

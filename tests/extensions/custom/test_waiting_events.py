"""A fair cycle starves no timer that waits for messages, and a time lock gives no verdict."""

import pytest

from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from poqi_checker.verdict import Verdict
from poqi_custom.runs.result import TIME_STANDS_STILL
from tests.extensions.custom.helpers.timed_machines import machine


def searched(table: str):
    shares = Shares(afterwards=1_000).only("searches")
    budget = Budget(seconds=30, shares=shares)  # The limit is against hangs.
    (result,) = machine(table).check("plain", budget).results
    return result


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "table",
    [
        pytest.param("a:tB,uz B:ma", id="a timer is due in each open state"),
        pytest.param("a:tB B:mC,td C:me,td e:tz", id="the messages cease"),
        pytest.param("a:tB,uz B:mC,td C:ma,td", id="a long wait"),
    ],
)
def test_a_timer_that_waits_again_and_again_still_expires(table: str) -> None:
    assert searched(table).verdict is Verdict.HOLDS


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("table", "steps"),
    [
        pytest.param("a:tb", 0, id="no timer is due"),
        pytest.param("a:tB B:mC,tz C:mB", 2, id="time stands still without the timer"),
        pytest.param("a:tB,uC B:ma C:ma", 4, id="a detour for the second timer"),
        pytest.param("a:tB,uz B:ma,rC C:md d:ta", 4, id="a detour to an open state"),
        pytest.param("a:tB B:mC,rD,tz C:mB,tz D:mE,tz E:mB", 3, id="a detour while it waits"),
        pytest.param("a:tB B:mC,rD,tz C:mB,tz D:me,tz e:uB", 3, id="a detour on which time passes"),
    ],
)
def test_a_cycle_violates_only_with_the_steps_that_make_it_fair(table: str, steps: int) -> None:
    result = searched(table)
    assert result.verdict is Verdict.VIOLATED
    assert len(result.run.for_ever) >= steps
    machine(table).replay(result.run, "goal")


@pytest.mark.slow
@pytest.mark.parametrize("table", ["a:tB B:mB,tc", "a:tB B:mC,tc C:mB,tc", "a:tB,uz B:mC C:mC,tc"])
def test_messages_that_keep_a_timer_waiting_forever_give_no_verdict(table: str) -> None:
    result = searched(table)
    assert (result.verdict, result.reason) == (Verdict.UNDETERMINED, TIME_STANDS_STILL)

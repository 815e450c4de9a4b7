"""The check without synchrony keeps to its turns, and passes on only the limits of the user."""

import pytest

from poqi_checker.actors.effort.asynchronous_turns import AsynchronousCheck
from poqi_checker.actors.effort.method import Advanced, GaveUp, Paused
from poqi_checker.actors.processes.errors import NO_ERROR
from poqi_checker.budget import Budget, Resource
from poqi_checker.system import ModelError


def check_of(*turns):
    """Return a budget, and a check that calls one function in each turn, for 10 units of work."""
    budget = Budget()

    def run(own: Budget):
        for turn in turns:
            own.work.done += 10
            yield turn(own) or Paused()

    return budget, AsynchronousCheck(run, ["safe", "live"], budget)


def idle(own: Budget) -> None:
    pass


def violating(*names: str):
    return lambda own: own.violated.update(dict.fromkeys(names, "a run"))


@pytest.mark.parametrize(("ends", "done"), [(19, 20), (20, 30)])
def test_a_turn_ends_once_its_work_is_exceeded(ends: int, done: int) -> None:
    budget, check = check_of(*[idle] * 5)
    assert isinstance(check.advance(ends), Paused)
    assert budget.work.done == done


def test_an_advance_ends_a_turn_at_once() -> None:
    budget, check = check_of(idle, lambda own: Advanced(), idle)
    assert isinstance(check.advance(100), Advanced)
    assert budget.work.done == 20


@pytest.mark.parametrize(
    ("names", "done"), [(["safe"], 30), (["safe", "live"], 10), ([NO_ERROR], 10)]
)
def test_it_gives_up_once_no_property_can_hold(names: list[str], done: int) -> None:
    budget, check = check_of(violating(*names), idle, idle)
    assert isinstance(check.advance(100), GaveUp)
    assert (budget.work.done, budget.violated) == (done, {})


def test_it_does_no_work_for_what_the_synchronous_search_has_violated() -> None:
    budget, check = check_of(idle)
    violating("safe", "live")(budget)
    assert isinstance(check.advance(100), GaveUp)
    assert budget.work.done == 0


def test_code_that_fails_without_synchrony_is_no_error() -> None:
    def fail(own: Budget) -> None:
        raise ModelError("this timer cannot expire yet")

    assert isinstance(check_of(fail)[1].advance(100), GaveUp)


@pytest.mark.parametrize(
    ("limit", "is_passed_on"),
    [(Resource.SECONDS, True), (Resource.CTRL_C, True), (Resource.STATES, False)],
)
def test_its_states_do_not_stop_the_other_searches(limit: Resource, is_passed_on: bool) -> None:
    budget, check = check_of(lambda own: own.stop(limit))
    check.advance(100)
    assert budget.exhausted is (limit if is_passed_on else None)

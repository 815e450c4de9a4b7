"""The check without synchrony keeps to its turns, and passes on only the limits of the user."""

import pytest

from poqi_checker.budget import Budget, Resource
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_custom.effort.asynchronous_turns import AsynchronousCheck
from poqi_custom.effort.method import Advanced, GaveUp, Paused
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.runs.result import TIME_STANDS_STILL, Findings, ModelResult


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


def findings(safe: str, live: str, *, reason=None, exhausted=None, states: int = 1) -> Findings:
    results = (
        ModelResult(name, Verdict(verdict), "a run" if verdict == "violated" else None, reason)
        for name, verdict in (("safe", safe), ("live", live))
    )
    return Findings(tuple(results), states, 0, 0, exhausted is None, 0, exhausted)


def finding(safe: str, live: str):
    """Return a budget, and a check that has these verdicts after two turns."""
    budget = Budget()

    def run(own: Budget):
        yield Advanced()
        return findings(safe, live, states=99)

    return budget, AsynchronousCheck(run, ["safe", "live"], budget)


@pytest.mark.parametrize(
    ("verdicts", "violated", "answers_all"),
    [
        (("holds", "holds"), (), True),
        (("holds", "violated"), (), False),
        (("holds", "violated"), ("live",), True),
        (("violated", "violated"), ("safe", "live"), False),
    ],
)
def test_only_a_synchronous_run_answers_what_does_not_hold(verdicts, violated, answers_all) -> None:
    budget, check = finding(*verdicts)
    check.advance(100)
    assert not check.answers_all
    check.advance(100)
    violating(*violated)(budget)
    assert check.answers_all == answers_all


@pytest.mark.parametrize(
    ("end", "has_raced", "goes_on"),
    [
        ({"reason": TIME_STANDS_STILL}, False, True),
        ({"exhausted": Resource.STATES}, True, True),
        ({"exhausted": Resource.STATES}, False, False),
        ({"exhausted": Resource.SECONDS}, True, False),
    ],
)
def test_it_goes_on_after_a_limit_that_is_not_its_own(end, has_raced, goes_on) -> None:
    found = findings("undetermined", "undetermined", **end)
    added = finding("holds", "violated")[1].added_to(found, has_raced=has_raced)
    assert [result.verdict.value for result in added.results] == [
        "holds" if goes_on else "undetermined",
        "undetermined",
    ]
    note = "the verdict on 'safe' is from a check in which no timer waits, so it has more runs"
    assert (added.notes, added.states) == ((note,) * goes_on, 1)


@pytest.mark.parametrize(("exhausted", "states"), [(Resource.STATES, 99), (None, 1)])
def test_with_all_answers_it_stands_for_an_unfinished_search(exhausted, states: int) -> None:
    budget, check = finding("holds", "violated")
    found = findings("undetermined", "violated", reason=TIME_STANDS_STILL, exhausted=exhausted)
    violating("live")(budget)
    added = check.added_to(found, has_raced=True)
    assert [result.verdict for result in added.results] == [Verdict.HOLDS, Verdict.VIOLATED]
    assert (added.complete, added.states, list(check.decided)) == (True, states, ["safe"])


def test_it_adds_nothing_to_a_verdict() -> None:
    found = findings("holds", "undetermined", reason=TIME_STANDS_STILL)
    assert finding("holds", "violated")[1].added_to(found, has_raced=True) == found

"""A run never ends only if it is stuck, or if its loop really repeats."""

from dataclasses import replace

import pytest

from poqi_core.config import Config
from poqi_core.messages.events import BallotTimeOut, Received
from poqi_core.messages.message_types import BallotChange, ViewChange
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import initial
from poqi_core.properties import property_named
from poqi_core.protocols import hardened
from poqi_core.runs import endless_runs
from poqi_core.runs.endless_runs import (
    Shift,
    confirmed_shift,
    repeats,
    shift_between,
    steps_of_loop,
    violation_in_the_end,
)
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Loop, Run
from tests.core.helpers.core_runs import HEARD, classify, execution, perform
from tests.core.helpers.simulated_nodes import ONE
from tests.core.helpers.timely_runs import timely_run

TERMINATION = property_named("termination")


@pytest.fixture(autouse=True)
def _forget_edited_rules():
    yield
    repeats.cache_clear()


def ending(run: Run) -> str | None:
    made = Execution(run)
    for delivery in run.deliveries:
        made.perform(delivery)
    violation = violation_in_the_end(made, TERMINATION)
    return violation and violation.conjunct


@pytest.mark.parametrize(
    ("earlier", "later", "shift"),
    [
        ([0, 3], [0, 3], Shift(0, 0)),
        ([0, 3, 2], [0, 7, 6], Shift(2, 4)),
        ([2, 3], [6, 3], None),
        ([2, 3], [6, 8], None),
        ([2, 3], [1, 2], None),
    ],
)
def test_all_ballots_from_some_ballot_on_must_rise_alike(earlier, later, shift) -> None:
    assert shift_between(earlier, later) == shift


def test_a_shift_raises_only_ballots_from_its_lowest_on() -> None:
    low, high = BallotTimeOut(5, 1), BallotTimeOut(5, 2)
    assert Shift(2, 4).of((low, (high,)), 3) == (low, (BallotTimeOut(5, 14),))
    assert Shift(2, 4).of(low, 3) == low


def test_a_loop_has_its_start_and_lasts_as_long_as_a_timeout() -> None:
    run = timely_run("AA??", 19, 28)  # Two nodes resend their ballot changes at 19, 28, ...
    assert [delivery.round for delivery in steps_of_loop(run)] == [19, 19]
    assert steps_of_loop(replace(run, loop=None)) == []
    assert confirmed_shift(run) == Shift(0, 0)
    for loop in None, Loop(19, 27), Loop(19, 29), Loop(20, 20), Loop(0, 28):
        assert confirmed_shift(replace(run, loop=loop)) is None
    assert confirmed_shift(replace(run, network="asynchronous")) is None


@pytest.mark.parametrize(
    ("proposes_in", "shift"),
    [(-1, Shift(1, 4)), (5, None), (13, None), (17, Shift(1, 4)), (400_001, None)],
)
def test_rising_ballots_are_tested_on_the_first_repetitions_and_a_far_one(
    proposes_in: int, shift: Shift | None, monkeypatch
) -> None:
    close = hardened.on_collection_closed

    def close_once(node, event):
        return close(node, event) if event.ballot == proposes_in else Reason.UNEXPECTED

    monkeypatch.setattr(hardened, "on_collection_closed", close_once)
    # The loop has the collections of ballots 1 to 4, and its third repetition those of 13 to 16.
    assert confirmed_shift(timely_run("AAA?", 12, 52), repetitions=3) == shift


def test_ballots_whose_leaders_change_later_are_no_loop(monkeypatch) -> None:
    monkeypatch.setattr(hardened, "on_collection_closed", lambda node, event: Reason.UNEXPECTED)
    monkeypatch.setattr(Config, "leader", lambda _, sample, ballot: ballot % 4 * (ballot != 501))
    assert confirmed_shift(timely_run("AAA?", 12, 52), repetitions=1) is None


@pytest.mark.parametrize(
    ("predictions", "timeout", "words"),
    [
        ("A???", "ballot", "step 3 repeats forever, and sample 0 is undecided at node 0"),
        ("AA??", "ballot", "steps 9 to 10 repeat forever, and sample 0 is undecided"),
        ("AA??", "none", "no honest step is left and sample 0 is undecided"),
    ],
)
def test_a_violation_names_the_steps_that_repeat(predictions, timeout, words) -> None:
    run = timely_run(predictions, 15, 24, timeout=timeout)
    assert ending(run).startswith(words)
    assert ending(replace(run, loop=None)) is None


def test_a_run_that_decides_has_ended() -> None:
    assert ending(timely_run("AAA?", 15, 24)) is None


def test_a_lie_in_a_loop_must_quote_the_same_in_each_repetition(monkeypatch) -> None:
    config = timely_run("AAA?", 0, 0).config
    start = (initial(config, 0),)
    monkeypatch.setattr(endless_runs, "quoted", lambda message: [message] * (message.ballot < 3))
    lie = Received(3, BallotChange(3, 0, 1, None))
    assert not repeats(config, start, ((0, lie),), Shift(1, 1), 2)
    assert repeats(config, start, ((0, replace(lie, sender=0)),), Shift(1, 1), 2)


@pytest.mark.parametrize(("views", "is_stuck"), [(1, False), (2, True)])
def test_a_run_is_not_stuck_while_it_can_go_on_or_a_bound_stops_a_node(views, is_stuck) -> None:
    made = execution("A?AB", views=views, collect="quorum")
    classify(made)
    perform(made, 0, (3, HEARD), (2, Received(1, ViewChange(1, 1, True, ONE))))
    assert violation_in_the_end(made, TERMINATION) is None
    while delivery := next(made.honest_steps(), None):
        made.perform(delivery)
    assert [state.view for state in made.states.values()] == [0, 1, 0]
    assert (violation_in_the_end(made, TERMINATION) is not None) == is_stuck

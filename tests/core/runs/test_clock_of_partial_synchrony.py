"""The clock of a timely network: when timers can expire, and what must happen by when."""

from copy import deepcopy

import pytest

from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import BallotChange
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Rejected, Send
from poqi_core.runs.partial_synchrony import Clock, MessageInFlight, RunningTimers, has_effect
from tests.core.helpers.simulated_nodes import A
from tests.core.helpers.timely_runs import timely_run

RUN = timely_run("AAA?", 0, 0)
IDLE = initial(RUN.config, 1)
WORKING = IDLE._replace(prediction=A)
CLOSED, TIME_OUT = BallotCollectionClosed(0, 0), BallotTimeOut(0, 0)
CHANGE = BallotChange(1, 0, 1, None)


def clock_at(time: int, started: int = 1) -> Clock:
    """Return a clock on which only node 1 runs its timers."""
    clock = Clock(RUN)
    clock.time = time
    clock.timers[1] = RunningTimers(CLOSED, TIME_OUT, started)
    return clock


def test_a_step_has_an_effect_if_it_changes_its_node_or_sends() -> None:
    assert has_effect(IDLE, WORKING, ())
    assert has_effect(IDLE, IDLE, (Rejected(0, 0), Send((0,), CHANGE)))
    assert not has_effect(IDLE, IDLE, (Rejected(0, 0),))


@pytest.mark.parametrize(("timer", "length"), [(CLOSED, 3), (TIME_OUT, 9)])
def test_a_timer_expires_exactly_after_its_length(timer, length: int) -> None:
    early, in_time = clock_at(length), clock_at(length + 1)
    assert early.why_impossible(1, timer) == f"this timer of node 1 runs until time {length + 1}"
    assert in_time.why_impossible(1, timer) is None
    assert (1, timer) not in early.due({})
    assert (1, timer) in in_time.due({})
    assert clock_at(1, started=0).why_impossible(1, timer) is None


def test_only_running_timers_expire_once_the_network_is_timely() -> None:
    assert clock_at(20).why_impossible(2, TIME_OUT) == "node 2 runs no such timer"
    assert clock_at(20).why_impossible(1, BallotTimeOut(0, 1)) == "node 1 runs no such timer"
    assert clock_at(20).why_impossible(2, Sample(0, A)) is None
    assert clock_at(0).why_impossible(2, TIME_OUT) is None


@pytest.mark.parametrize(
    ("event", "after", "timers"),
    [
        (Sample(0, A), WORKING, RunningTimers(CLOSED, TIME_OUT, 1)),
        (CLOSED, WORKING, RunningTimers(CLOSED, TIME_OUT, 1, is_closed=True)),
        (TIME_OUT, WORKING, RunningTimers(CLOSED, TIME_OUT, 10)),
        (Received(2, CHANGE), IDLE, None),
    ],
)
def test_a_step_keeps_closes_restarts_or_stops_the_timers(event, after, timers) -> None:
    clock = clock_at(10)
    clock.note(event, after, ())
    assert clock.timers.get(1) == timers


def test_a_timely_message_to_an_honest_node_is_due_at_the_next_time() -> None:
    untimely, timely, arrival = clock_at(0), clock_at(1), Received(1, CHANGE)
    for clock in untimely, timely:
        clock.note(TIME_OUT, WORKING, [Send((0, 2, 3), CHANGE)])
    assert untimely.in_flight == []
    assert list(timely.due({})) == []
    timely.time = 2
    timely.note(Sample(0, A), WORKING._replace(node=0), ())
    timely.note(arrival, WORKING._replace(node=2), ())
    assert list(timely.due({})) == [(0, arrival)]


def test_an_input_is_due_at_once_if_there_is_one_and_the_network_is_timely() -> None:
    states = {0: IDLE._replace(node=0, sample=1), 1: WORKING, 2: IDLE._replace(node=2)}
    assert list(clock_at(1).due(states)) == [(2, Sample(0, A))]
    assert list(clock_at(0).due(states)) == []


def test_time_passes_events_without_an_effect_and_stops_at_any_other() -> None:
    clock = Clock(RUN)
    clock.in_flight.append(MessageInFlight(1, Received(2, CHANGE), 2))  # In another node's name.
    assert clock.advance_to(9, {1: WORKING}) is None
    assert clock.in_flight == []
    assert clock.timers == {1: RunningTimers(CLOSED, TIME_OUT, 0, is_closed=True)}
    reason = clock.advance_to(10, {1: WORKING})
    assert reason == f"time 9 cannot end before node 1 handles {TIME_OUT}"
    assert deepcopy(reason).lacking[:2] == (1, TIME_OUT)


def test_time_goes_forward_by_at_most_two_timeouts() -> None:
    clock = Clock(RUN)
    assert "the run has ended before" in clock.advance_to(19, {})
    assert clock.advance_to(18, {}) is None
    assert clock.advance_to(18, {}) is None
    assert clock.advance_to(17, {}) == "time 17 is over"

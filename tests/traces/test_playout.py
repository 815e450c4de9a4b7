"""Which steps a playout adds to its plan, and when."""

from dataclasses import replace

import pytest

from poqi_core import Received, Sample
from poqi_core.messages.events import CollectionClosed, TimeOut
from poqi_core.messages.message_types import Prepare, PrePrepare, ViewChange
from poqi_core.properties import property_named
from poqi_core.runs.run import Delivery, Excerpt, Run
from poqi_traces.playout import Timing, play_out
from poqi_traces.poqi_run import PoqiRun
from tests.core.helpers.core_runs import execution

INPUTS = [Delivery(node, Sample(0, 0)) for node in range(4)]
PROPOSAL = Delivery(1, Received(0, PrePrepare(0, 0, 0, 1)))
PREPARE = Delivery(1, Received(0, Prepare(0, 0, 0, 0, 1)))
CLOSED = Delivery(0, CollectionClosed(0))
NEVER_POSSIBLE = Delivery(1, TimeOut(9))


def play(run: Run, plan=(), timing=Timing.LAST, name="agreement") -> list[Delivery]:
    ongoing = PoqiRun.for_trying(run, property_named(name))
    assert play_out(replace(run, deliveries=tuple(plan)), ongoing, (), timing)
    return [step.delivery for step in ongoing.executed_steps]


@pytest.mark.parametrize(
    ("timing", "order"),
    [
        (Timing.LAST, [PROPOSAL, INPUTS[3], CLOSED, PREPARE]),
        (Timing.ON_DEMAND, [PROPOSAL, CLOSED, PREPARE, INPUTS[3]]),
        (Timing.PATIENT, [PROPOSAL, INPUTS[3], CLOSED, PREPARE]),
    ],
)
def test_each_timing_has_its_place_for_a_timer(timing: Timing, order: list) -> None:
    plan = [*INPUTS[:2], PROPOSAL, PREPARE, INPUTS[3]]
    steps = play(execution("AAAA", collect="round").run, plan, timing)
    assert [step for step in steps if step in order] == order


def test_the_messages_for_which_a_planned_event_waits_are_added() -> None:
    plan = [*INPUTS[:2], PROPOSAL, PREPARE, INPUTS[3]]
    steps = play(execution("AAAA", collect="2").run, plan, Timing.ON_DEMAND)
    assert (steps[3].node, steps[4]) == (0, PREPARE)


def test_neither_a_planned_timer_nor_a_vote_against_the_primary_is_hurried() -> None:
    plan = [INPUTS[0], Delivery(1, Sample(0, 1)), PROPOSAL, CLOSED]
    waiting = [*plan[:3], NEVER_POSSIBLE, CLOSED]
    assert play(execution("ABAA", collect="round").run, waiting, Timing.ON_DEMAND)[:4] == plan


@pytest.mark.parametrize("timing", Timing)
def test_only_a_patient_playout_lets_timers_expire_before_a_later_lie(timing: Timing) -> None:
    plan = [INPUTS[1], NEVER_POSSIBLE, PROPOSAL]
    steps = play(execution("?AAA", timeout="vote").run, plan, timing)
    assert (PROPOSAL in steps) == (timing is not Timing.PATIENT)


def test_a_node_that_added_steps_take_to_the_bound_gets_no_planned_event() -> None:
    late = Delivery(2, TimeOut(1))
    assert late in play(execution("?AAA", timeout="vote").run, [late], Timing.PATIENT)
    assert late not in play(execution("?AAA", timeout="vote", views=1).run, [late], Timing.PATIENT)


def test_a_node_at_the_bound_takes_no_helping_step() -> None:
    run = execution("?AAA", timeout="vote", collect="round", views=1).run
    assert play(run, [*play(run), NEVER_POSSIBLE], Timing.ON_DEMAND) == play(run)


@pytest.mark.parametrize("name", ["agreement", "termination"])
def test_a_planned_message_arrives_once_an_added_step_has_sent_it(name: str) -> None:
    planned = PREPARE._replace(node=3)
    steps = play(execution("AAAA", collect="round").run, [planned], name=name)
    assert steps[steps.index(CLOSED) + 1] == planned


def test_a_planned_message_takes_the_form_in_which_it_was_sent() -> None:
    run = execution("AAAA", collect="round", name_sample="yes").run
    steps = play(run, [PREPARE._replace(node=3)])
    assert steps[steps.index(CLOSED) + 1].node == 3


@pytest.mark.parametrize(("predictions", "views"), [("AAAA", []), ("A?AA", [1, 1, 1])])
def test_in_an_evaluation_only_undecided_nodes_time_out(predictions: str, views: list) -> None:
    run = execution(predictions, predictions, timeout="vote").run
    steps = play(replace(run, excerpt=Excerpt(1, (*map(run.initial_state, run.honest),))))
    assert [step.event.view for step in steps if isinstance(step.event, TimeOut)] == views


def test_in_an_evaluation_a_node_that_has_decided_still_gets_messages() -> None:
    run = execution("AAAA", stop_after_decision="no", timeout="vote").run
    early = [*play(replace(run, config=execution("AAAA").run.config)), Delivery(1, TimeOut(0))]
    steps = play(replace(run, excerpt=Excerpt(0, (*map(run.initial_state, run.honest),))), early)
    votes = (one for one in steps if isinstance(getattr(one.event, "message", None), ViewChange))
    assert [(vote.event.sender, vote.node) for vote in votes] == [(1, 0), (1, 2), (1, 3)]

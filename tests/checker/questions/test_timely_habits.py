"""Network and liars keep to their habits once a run has become timely."""

from collections import Counter
from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

from poqi_checker.poqi_protocol.adversary import timely
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.adversary.timely import Habits, TimelyRun, draw_habits
from poqi_core.messages.events import BallotTimeOut, Received, Sample
from poqi_core.messages.message_types import EVIDENCE_MESSAGES, BallotChange, EvidenceCommit
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, SILENCE
from poqi_core.runs.partial_synchrony import TIMEOUT
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Loop
from tests.checker.helpers.partial_answers import asked

(CASE,) = asked(readings=HARDENED, case="?AAA", network=PARTIALLY_SYNCHRONOUS).instances()
RUN = CASE.run(PARTIALLY_SYNCHRONOUS, tuple(Delivery(node, Sample(0, 0)) for node in (1, 2, 3)))
"""The liar leads ballot 0, and node 1 the next."""
HABITS = Habits([0, 1, 2, 3, *EVIDENCE_MESSAGES], first_timeouts={1: 2, 2: 5, 3: 5})


def played(**habits):
    return TimelyRun(RUN, 3, HABITS._replace(**habits)).play().result()


def test_the_timers_from_before_expire_when_the_habits_say() -> None:
    ended = played()
    timeouts = [step for step in ended.run.deliveries if step.event == BallotTimeOut(0, 0)]
    assert ({step.node: step.round for step in timeouts}, ended.decided) == ({1: 2, 2: 5, 3: 5}, 1)


@pytest.mark.parametrize(
    ("habits", "is_quick"),
    [
        ({"quick": [EvidenceCommit]}, lambda node, kind: kind is EvidenceCommit),
        ({"quick": EVIDENCE_MESSAGES}, lambda node, kind: True),
        ({"quick_nodes": [2]}, lambda node, kind: node == 2),
        ({"is_leader_quick": True}, lambda node, kind: node in (1, 2)),
    ],
)
def test_just_the_quick_messages_of_a_ballot_arrive_at_once(habits, is_quick) -> None:
    run = played(**habits).run
    execution, at_once, expected = Execution(run), [], []
    for step in run.deliveries:
        execution.advance_to(step.round)
        for node, event, deadline in execution.clock.in_flight:
            if (node, event) == step[:2] and execution.states[node].ballots.ballot == 1:
                at_once.append(step.round < deadline)
                expected.append(is_quick(node, type(event.message)))
        execution.perform(step)
    assert at_once == expected != []


@pytest.mark.parametrize(
    ("habits", "expected"),
    [
        ({"told": [2]}, set()),  # No node changes to ballot 0.
        ({"told": [2], "lead": 2}, {(2, 2, None)}),
        ({"tells_leader": True, "lead": 3, "forges_lock": True}, {(3, 3, 2)}),
    ],
)
def test_the_ballot_changes_that_liars_send_in_ballot_0(habits, expected, monkeypatch) -> None:
    sent, effect = set(), Player.effect

    def noting_effect(player, node, event):
        if isinstance(event, Received) and event.sender == 0 and player.round == 1:
            change: BallotChange = event.message
            sent.add((node, change.ballot, change.lock and change.lock.ballot))
        return effect(player, node, event)

    monkeypatch.setattr(Player, "effect", noting_effect)
    assert (played(**habits).decided, sent) == (1, expected)


def test_each_habit_is_drawn_for_some_runs_and_lies_only_for_liars() -> None:
    def counts(run) -> Counter:
        drawn = [draw_habits(run, Random(seed))._asdict() for seed in range(200)]
        assert len({habits["order"][0] for habits in drawn}) == len(HABITS.order)
        return Counter(name for habits in drawn for name in Habits._field_defaults if habits[name])

    shares = {"told": 0.36, "tells_leader": 0.24, "fills_buffers": 0.3, "quick": 0.6}
    with_liars = counts(RUN)
    assert {name: with_liars[name] / 200 for name in shares} == pytest.approx(shares, abs=0.1)
    assert {*counts(replace(RUN, fault=SILENCE))} == {"quick", "quick_nodes", "is_leader_quick"}


def test_a_steered_run_becomes_timely_soon_after_the_ballot_before_its_aim(monkeypatch) -> None:
    lengths = []
    ended = TimelyRun(RUN, 0, HABITS)
    monkeypatch.setattr(
        timely, "TimelyRun", lambda run, length, *_, **__: lengths.append(length) or ended
    )
    steps = tuple(Delivery(1, BallotTimeOut(0, number // 100)) for number in range(700))
    aim = SimpleNamespace(ballots={2, 5})
    timely.with_timely_end(replace(RUN, deliveries=steps), None, Random(0), aim)
    assert [length // 100 for length in lengths] == [4]


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_a_deadlock_is_a_loop_of_one_timeout_unless_it_is_refuted_twice(is_confirmed, monkeypatch):
    monkeypatch.setattr(timely, "confirmed_shift", lambda *_: is_confirmed)
    config = replace(RUN.config, readings=replace(HARDENED, timeout="none"))
    player = TimelyRun(replace(RUN, config=config), 3, HABITS).play()
    first, second, third = (1 + number * TIMEOUT for number in (1, 2, 3))
    expected = (Loop(first, second), second) if is_confirmed else (None, third)
    assert (player.execution.run.loop, player.round) == expected

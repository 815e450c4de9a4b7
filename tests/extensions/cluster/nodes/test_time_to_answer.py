"""Honest nodes answer rightly and in a bounded time beside a peer with one chosen fault.

Node 3 is the faulty one.  ``extensions/docs/cluster.md`` states the bound, and
``test_drawn_faults.py`` draws the faults.
"""

import asyncio
import time
from statistics import median

import pytest

from poqi_cluster.history.clock import TOLERANCE
from poqi_cluster.history.entry import signed_time
from poqi_cluster.inputs import request_of
from poqi_cluster.network import wire
from poqi_cluster.network.wire import packed
from poqi_cluster.node import catchup
from poqi_cluster.server.health import problems_of
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from tests.extensions.cluster.helpers.cluster_world import QuickModel
from tests.extensions.cluster.helpers.faulty_member import KINDS, Habit
from tests.extensions.cluster.helpers.promises import timeout
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.extensions.cluster.helpers.timed_requests import (
    HONEST,
    REQUESTS,
    FaultyPeer,
    new_input,
    seconds_to_answer,
    until_turn_of,
    with_models,
)


def signed_times(node):
    """Return a list that gets, for each decision, the seconds by which its time is wrong."""
    record, errors = node.history.record, []

    def noted(decision, answers):
        errors.append(abs(signed_time(decision.parts) - time.time()))
        record(decision, answers)

    pytest.MonkeyPatch().setattr(node.history, "record", noted)
    return errors


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("leader", [0, 1, 3])
def test_a_picture_that_a_peer_never_calls_ready_is_answered(tmp_path, leader):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        await until_turn_of(lab, leader)
        FaultyPeer(lab, set(KINDS) - {"ForwardedFrame"})
        picture = new_input(5, numbers=10_000)
        lab.nodes[3].classify(picture)
        await asyncio.sleep(1)
        assert await seconds_to_answer(lab, 5, 1, picture) < 5 * timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_picture_is_decided_at_once_if_the_leader_gets_it_last(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        await lab.kill(3)
        await until_turn_of(lab, 2)
        lab.network.bytes_per_second = 1e7
        assert await seconds_to_answer(lab, 5, 0, new_input(5, numbers=10_000)) < 0.1

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_failed_ballot_brings_in_a_node_that_has_no_request(tmp_path):
    """Node 3 keeps its batch from node 2, and would go through the ballots in its place."""

    async def scenario(lab):
        await with_models(lab, *[0.25] * 4)
        await until_turn_of(lab, 3)
        faulty, sample = (
            FaultyPeer(lab, ["SignedPrediction", "Proposal"]),
            lab.nodes[0].state.sample,
        )
        faulty.habits |= dict.fromkeys([*REQUESTS, "BatchFrame"], Habit("withholds", [2]))
        lab.nodes[3].classify(new_input(1))
        await asyncio.sleep(3 * timeout(0.25))
        assert all(lab.nodes[number].state.sample > sample for number in HONEST)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_nodes_do_not_wait_in_a_ballot_that_a_needed_node_has_left(tmp_path):
    """Node 3 is down, and node 2 times out while the model of node 1 is slow for once."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        await lab.kill(3)
        await until_turn_of(lab, 0)
        lab.models[1].seconds = 1
        assert await seconds_to_answer(lab, 1, at=0) < 1.1

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_running_timer_shrinks_with_the_timeout(tmp_path):
    """The timers start after a call of 3 s, and the next call is quick."""

    async def scenario(lab):
        await until_turn_of(lab, 2)
        await with_models(lab, *[3] * 4)
        FaultyPeer(lab, KINDS)
        for model in lab.models:
            model.seconds = 0.01
        assert await seconds_to_answer(lab, 1, at=0) < 5 * timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_leader_cannot_backdate_a_decision_by_sending_its_inputs_late(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        await until_turn_of(lab, 3)
        faulty, errors = FaultyPeer(lab), signed_times(lab.nodes[0])
        faulty.habits["ForwardedFrame"] = Habit("delays", HONEST, seconds=12)
        asked = lab.nodes[3].classify(new_input(1))
        await lab.until(lambda: asked.done() and errors)
        assert max(errors) < TOLERANCE

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_leader_cannot_choose_the_time_after_many_failed_ballots(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        await until_turn_of(lab, 3)
        faulty, errors = FaultyPeer(lab), signed_times(lab.nodes[0])
        faulty.clock_error, deliver = 86_400, lab.network.tamper

        def tamper(sender, peer, data):
            is_lost = lab.nodes[sender].state.ballots.ballot < 4 and b"Proposal" in data
            return [] if is_lost else deliver(sender, peer, data)

        lab.network.tamper = tamper
        await seconds_to_answer(lab, 1, at=0)
        assert max(errors) < TOLERANCE

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_clocks_that_all_differ_cannot_stop_a_cluster(tmp_path, monkeypatch):
    """Each node hears other clocks, and so would refuse the time of every other leader."""

    async def scenario(lab):
        for number, node in lab.nodes.items():
            clock = node.history.clock
            monkeypatch.setattr(
                clock, "now", lambda number=number: time.time() + 1000 * (number + 1)
            )
            monkeypatch.setattr(
                clock, "_known", lambda: [time.time() + 100 * peer for peer in range(4)]
            )
        await seconds_to_answer(lab, 1, at=0)
        assert lab.nodes[0].counts.ballots >= 3

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_peer_cannot_lengthen_timeouts_by_announcing_inputs_and_sending_them_late(tmp_path):
    """The inputs reach the leader at once, and the others just before they would fetch them."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        FaultyPeer(lab, KINDS)
        for _ in range(8):
            await until_turn_of(lab, 0)
            name, data = request_of(new_input(1))
            lab.network.send(3, 0, packed(wire.ForwardedFrame("", data)))
            for peer in 1, 2:
                lab.network.send(3, peer, packed(wire.AwaitedFrame((), (name,))))
            await asyncio.sleep(0.3 * lab.nodes[1]._timeouts.timeout())
            for peer in 1, 2:
                lab.network.send(3, peer, packed(wire.ForwardedFrame("", data)))
            await asyncio.sleep(1)
        assert lab.nodes[0]._timeouts.timeout() == timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_node_that_keeps_its_inputs_gets_no_vote_on_them(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        faulty = FaultyPeer(lab, ["ForwardedFrame"])
        asked = lab.nodes[3].classify(new_input(4))
        for label in range(8):
            await asyncio.sleep(1)
            await seconds_to_answer(lab, label, at=0)
        assert not asked.done()
        assert not faulty.unlabelled
        assert [lab.nodes[number].counts.undecided for number in range(3)] == [0] * 3

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_models_that_take_longer_than_usual_are_waited_for_without_work(tmp_path):
    """No node abstains for a timeout, and none is busy meanwhile, even if the leader is away."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        faulty = FaultyPeer(lab)
        await lab.kill(3)
        for model in lab.models:
            model.seconds = 8
        before = lab.network.clock.passes
        for label in range(4):
            assert await seconds_to_answer(lab, label, at=0) < 9
        assert lab.network.clock.passes - before < 3000
        assert not faulty.unlabelled

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_leader_cannot_make_nodes_abstain_by_leaving_out_their_new_models(tmp_path, monkeypatch):
    async def scenario(lab):
        await until_turn_of(lab, 3)
        faulty = FaultyPeer(lab)
        monkeypatch.setattr(lab.nodes[3]._declarations, "attached_to", lambda parts: parts)
        for number in range(3):
            model = QuickModel()
            model.name = "another"
            await lab.nodes[number].change_model(model)
        await seconds_to_answer(lab, 5, at=3)
        assert not faulty.unlabelled

    run_simulated(tmp_path, scenario)


def test_a_peer_cannot_withdraw_the_request_of_another_node_for_good(tmp_path):
    async def scenario(lab):
        await until_turn_of(lab, 3)
        FaultyPeer(lab, KINDS)
        shown = new_input(5)
        for peer in 1, 2:  # Its copy arrives first.
            lab.network.send(3, peer, packed(wire.ForwardedFrame("", request_of(shown)[1])))
        asked = lab.nodes[0].classify(shown)
        for _ in range(150):
            for peer in 1, 2:
                lab.network.send(3, peer, packed(wire.AwaitedFrame((), ())))
            await asyncio.sleep(0.01)
        assert asked.result().labels == (5,)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_peer_cannot_lengthen_timeouts_by_delaying_honest_votes(tmp_path):
    """Node 3 gives its inputs only to the leader, and tells the others that they are coming."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        FaultyPeer(lab, KINDS)
        times = []
        for label in range(50):
            await lab.caught_up()
            leader, (name, data) = lab.nodes[0].state.sample % 4, request_of(new_input(1))
            if leader != 3:
                for peer in {0, 1, 2} - {leader}:
                    lab.network.send(3, peer, packed(wire.AwaitedFrame((), (name,))))
                lab.network.send(3, leader, packed(wire.ForwardedFrame("", data)))
                await lab.until(lambda leader=leader: lab.nodes[0].state.sample % 4 != leader)
            else:
                await asyncio.sleep(5)
                times.append(await seconds_to_answer(lab, label, at=0))
        assert max(times) < 3 * timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_useless_votes_clear_no_suspicion(tmp_path, monkeypatch):
    async def scenario(lab):
        await with_models(lab, *[0.6] * 4)
        faulty = FaultyPeer(lab)
        faulty.habits["SignedPrediction"] = Habit("lies", HONEST)
        monkeypatch.setattr(
            faulty,
            "_lie",
            lambda old: faulty._signer.frame(SignedPrediction(3, old.sample, Batch(7, (1,)))),
        )
        times = [await seconds_to_answer(lab, label, at=0) for label in range(50)]
        assert median(times) < 0.65

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("models", "latency", "nodes"),
    [((0.01, 3, 3, 3), 0.001, 4), ((0.01, 3, 3), 0.001, 3), ((0.01,) * 4, 0.15, 4)],
)
def test_timeouts_adapt_to_honest_peers_that_are_slow(tmp_path, models, latency, nodes):
    async def scenario(lab):
        lab.network.latency = latency
        await with_models(lab, *models)
        times = [await seconds_to_answer(lab, label, at=0) for label in range(16)]
        assert max(times[-8:]) < 1.1 * max(models) + 10 * latency
        assert not any(problems_of(node) for node in lab.nodes.values())

    run_simulated(tmp_path, scenario, range(nodes))


@pytest.mark.slow  # Runs real nodes.
def test_an_outage_does_not_lengthen_the_next_timeouts(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        lab.partition(0, 1)
        asked = lab.nodes[1].classify(new_input(1))
        await asyncio.sleep(20)
        lab.heal()
        await asked
        FaultyPeer(lab, KINDS)
        times = [await seconds_to_answer(lab, label, at=1) for label in range(4)]
        assert max(times) < 5 * timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("is_leader_silent", [False, True])
def test_nodes_that_have_lost_the_inputs_of_their_votes_answer_the_next_request(
    tmp_path, is_leader_silent
):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        lab.network.tamper = lambda *_: []
        for node in lab.nodes.values():
            node.classify(new_input(1))
        await lab.until(lambda: all(node.state.prediction for node in lab.nodes.values()))
        await lab.kill(0, 1, 2, 3)
        lab.network.tamper = lambda sender, peer, data: [data]
        lab.start(0, 1, 2, 3)
        await asyncio.sleep(100)
        state = lab.nodes[0].state
        assert state.ballots.ballot > 4  # The timers run, although no request waits.
        leader = (state.sample + state.ballots.ballot) % 4
        if is_leader_silent:
            lab.network.tamper = lambda sender, peer, data: [data] * (sender != leader)
        assert await seconds_to_answer(lab, 2, at=(leader + 1) % 4) < 1

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_honest_peers_are_heard_again_in_each_ballot(tmp_path, monkeypatch):
    """A peer's quota of messages is for one ballot, however many fail before one is decided."""
    monkeypatch.setattr(catchup, "_MOST_JOURNALED", 8)

    async def scenario(lab):
        def tamper(sender, peer, data):
            is_lost = lab.nodes[sender].state.ballots.ballot < 8 and b"Commit" in data
            return [] if is_lost else [data]

        lab.network.tamper = tamper
        await seconds_to_answer(lab, 1, at=0)
        assert max(node.counts.ballots for node in lab.nodes.values()) > 3

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("late", [0.15, 0.35, 0.45])
def test_retries_end_although_the_nodes_count_them_differently(tmp_path, late):
    """A node whose model misses a decision has more retries left than its peers."""

    async def scenario(lab):
        for model in lab.models:
            model.answer = "it cannot read this input"
        lab.models[3].seconds = late
        asked = lab.nodes[0].classify(new_input(1))
        await asyncio.sleep(0.05)
        lab.models[3].seconds = 0
        for _ in range(300):
            await asyncio.sleep(0.1)
            assert lab.nodes[0].counts.decisions < 12
        assert asked.result().labels == (None,)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_client_gets_its_retries_for_a_request_that_a_peer_has_revived(tmp_path):
    async def scenario(lab):
        shown = new_input(1)
        for model in lab.models:
            model.answer = "it is out of memory"
        assert (await lab.nodes[0].classify(shown)).labels == (None,)
        await asyncio.sleep(10)
        decisions = lab.nodes[0].counts.decisions
        for model in lab.models:
            model.seconds = 0.05
        listed = wire.AwaitedFrame((request_of(shown)[0],), (), lab.nodes[0].state.sample)
        for peer in HONEST:
            lab.network.send(3, peer, packed(listed))
        await asyncio.sleep(0.01)
        asked = lab.nodes[0].classify(shown)
        await lab.until(lambda: lab.nodes[0].counts.decisions > decisions)
        for model in lab.models:
            model.answer = None
        assert (await asyncio.wait_for(asked, 10)).labels == (1,)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_leader_that_enters_its_ballot_long_before_its_peers_is_followed(tmp_path):
    """Node 3 gives only node 0 a request, and is silent; the time of node 0's batch grows old."""

    async def scenario(lab):
        await with_models(lab, *[2] * 4)
        await until_turn_of(lab, 3)
        FaultyPeer(lab, KINDS)
        errors = signed_times(lab.nodes[1])
        await asyncio.sleep(0.1)
        lab.network.send(3, 0, packed(wire.ForwardedFrame("", request_of(new_input(1))[1])))
        await asyncio.sleep(5 * timeout(2))
        assert max(lab.nodes[number].counts.ballots for number in HONEST) == 1
        assert max(errors) < TOLERANCE

    run_simulated(tmp_path, scenario)

"""The rule of ``node/slow_leaders.py``: who is named for delaying its turns, and for how long."""

import asyncio
import time
from unittest.mock import Mock

import pytest

from poqi_cluster.history.entry import with_time
from poqi_cluster.inputs import request_of
from poqi_cluster.network import wire
from poqi_cluster.network.wire import packed, unpacked
from poqi_cluster.node.slow_leaders import LeaderTurns
from poqi_cluster.server.health import problems_of
from poqi_core.node.state import Candidate
from tests.extensions.cluster.helpers.faulty_member import Habit, kind_of
from tests.extensions.cluster.helpers.node_parts import NodeParts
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


class Observer(NodeParts):
    """Node 3 alone.  It allows 2 s for the model and 2 s more, so a turn of over 4 s is slow."""

    def __init__(self, monkeypatch):
        super().__init__(monkeypatch, 3)
        self.turns = LeaderTurns(self.core, self.requests, self.batch, self.leadership)
        self.parts = self.ask()
        self.awaited = [b"a request that does not wait here", self.parts[0].request]
        self.sees(1, 3)  # A usual turn, with which others are compared.

    def sees(self, leader, seconds, ballot=0):
        """Wait for a ``leader``, and then for nothing, as a ``ballot`` has decided."""
        self.state.sample = leader
        self.turns.note_progress(self.awaited)
        self.now += seconds
        self.turns.note_decision(Mock(sample=leader, proof=Mock(ballot=ballot)), timeout=4.0)

    def names_after(self, *turns):
        for turn in turns:
            self.sees(*turn)
        return self.turns.slow()


@pytest.mark.parametrize(
    ("turns", "expected"),
    [
        ([(0, 5), (0, 7)], {0: 3}),
        ([(0, 5)], {}),
        ([(0, 5), (0, 5), (0, 1)], {}),
        ([(0, 5), (0, 1, 1), (0, 5, 1)], {0: 3}),  # A failed turn counts only if it is slow.
        ([(1, 2), (1, 2), (0, 4), (0, 4)], {}),
        ([(1, 3.5), (0, 5), (0, 5)], {}),  # That is twice the longer turn of node 1, and no more.
    ],
)
def test_the_rule_names_a_member_with_the_lesser_of_two_long_delays(monkeypatch, turns, expected):
    assert Observer(monkeypatch).names_after(*turns) == expected


@pytest.mark.parametrize(
    ("ballots", "is_named"),
    [
        ({"peers": {0: 1}}, True),
        ({"peers": {2: 1}}, False),
        ({"ballot": 1}, False),
        ({"candidate": Candidate(())}, False),
    ],
)
def test_a_turn_ends_with_its_proposal_or_when_another_node_leaves(monkeypatch, ballots, is_named):
    node = Observer(monkeypatch)
    node.enter(**ballots)
    assert bool(node.names_after((0, 5), (0, 5))) == is_named


def test_a_leader_must_know_the_requests_that_it_has_announced_while_they_wait(monkeypatch):
    node = Observer(monkeypatch)
    node.awaited = []
    assert node.names_after((0, 5), (0, 5)) == {}
    node.batch.note_announcement(0, wire.BatchFrame(0, node.parts), is_on_time=True)
    node.leadership.choose_batch()
    assert node.names_after((0, 5), (0, 5)) == {0: 3}
    node.requests.decide(node.parts[0].request, 1)
    assert node.names_after((0, 9), (0, 9)) == {0: 3}


@pytest.mark.parametrize(
    ("excuses", "delay"), [([[2]], 3), ([[0, 3, 9]], 7), ([[2], []], 7), ([], 7)]
)
def test_an_excuse_names_a_third_node_and_lasts_for_one_turn(monkeypatch, excuses, delay):
    node = Observer(monkeypatch)
    node.sees(0, 5)
    for excuse in excuses:
        node.turns.note_excuse(0, excuse)
    node.sees(0, 9)
    assert node.names_after((0, 10)) == {0: delay}
    node.turns.forget(0)
    assert node.turns.slow() == {}


def test_requests_wait_from_the_first_of_them_to_the_decision(monkeypatch):
    node = Observer(monkeypatch)
    for _ in range(2):
        node.turns.note_progress(())
        node.now += 1
    assert node.turns.waited == 2
    node.sees(0, 1)
    assert node.turns.waited == 0


def named(lab, nodes=HONEST):
    """Return the members that each of the ``nodes`` names."""
    return [sorted(lab.nodes[number].slow_leaders) for number in nodes]


def delay_proposals(lab, delays, excuse=None):
    """Let each leader in ``delays`` propose that much later, and meanwhile give an ``excuse``."""

    def tamper(sender, peer, data):
        if sender not in delays or kind_of(unpacked(data)) != "Proposal":
            return [data]
        asyncio.get_running_loop().call_later(delays[sender], lab.network.send, sender, peer, data)
        return [packed(wire.AwaitedFrame((), (), delayed_by=excuse))] if excuse else []

    lab.network.tamper = tamper


async def rounds(lab, number):
    """Let each node lead so many times, with time for a late one to get another chance."""
    for _ in range(number):
        await asyncio.sleep(5)
        for label in range(4):
            await seconds_to_answer(lab, label, at=0)
            await lab.caught_up()


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("delay", [0.25, 100])
def test_a_member_is_named_from_its_second_slow_turn_to_its_next_quick_one(tmp_path, delay):
    async def scenario(lab):
        delay_proposals(lab, {3: delay})
        await rounds(lab, 1)
        assert named(lab) == [[], [], []]
        await rounds(lab, 1)
        assert named(lab) == [[3], [3], [3]]
        await asyncio.sleep(4)
        (told,) = lab.services[0].status().problems
        assert told.startswith("node 3 delays its turns as leader by 0.")
        delay_proposals(lab, {})
        await rounds(lab, 1)
        assert not problems_of(lab.nodes[0])

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_name_ends_90_seconds_after_the_last_slow_turn(tmp_path):
    async def scenario(lab):
        delay_proposals(lab, {3: 0.25})
        await rounds(lab, 2)
        await asyncio.sleep(89)
        assert named(lab) == [[3], [3], [3]]
        await asyncio.sleep(1)
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_name_ends_with_a_restart(tmp_path):
    async def scenario(lab):
        delay_proposals(lab, {3: 0.25})
        await rounds(lab, 2)
        await lab.kill(3)
        lab.start(3)
        await lab.connected()
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("slow_turns", [1, 2])
def test_a_skipped_turn_neither_names_a_member_nor_clears_it(tmp_path, slow_turns):
    async def scenario(lab):
        delay_proposals(lab, {3: 100})
        await rounds(lab, slow_turns)
        await until_turn_of(lab, 3)
        assert await seconds_to_answer(lab, 1, at=0) < 0.1
        assert named(lab, [0]) == [[3] if slow_turns == 2 else []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("delays", "model", "expected"),
    [
        ({3: 0.16}, 0.0, [3]),
        ({3: 0.14}, 0.0, []),  # Half a timeout is 0.15 s.
        ({3: 0.22}, 0.05, [3]),
        ({3: 0.19}, 0.05, []),  # With one call of the model it is 0.24 s, and two are allowed.
        ({3: 0.25, 2: 0.11}, 0.0, [3]),
        ({3: 0.25, 2: 0.13}, 0.0, []),  # It is not twice as long as the turns of node 2.
    ],
)
def test_how_long_a_turn_must_be(tmp_path, delays, model, expected):
    async def scenario(lab):
        for own in lab.models:
            own.seconds = model
        delay_proposals(lab, delays)
        await rounds(lab, 2)
        assert named(lab, [0]) == [expected]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("excuse", "expected"),
    [((2,), [[], [], [3]]), ((3, 9), [[3], [3], [3]])],
)
def test_a_leader_that_says_that_a_third_node_holds_it_up_is_not_named(tmp_path, excuse, expected):
    async def scenario(lab):
        delay_proposals(lab, {3: 0.25}, excuse)
        await rounds(lab, 2)
        assert named(lab) == expected
        delay_proposals(lab, {3: 0.25})  # An excuse ends with its turn.
        await rounds(lab, 2)
        assert named(lab) == [[3], [3], [3]]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_leader_with_a_slow_model_is_named_at_the_node_of_the_clients(tmp_path):
    """Its excuse is that its model works for node 0."""

    async def scenario(lab):
        lab.models[3].seconds = 0.25
        await rounds(lab, 3)
        assert named(lab) == [[3], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("busy", [0, 2])
def test_a_leader_is_not_named_if_a_peer_secretly_keeps_a_model_busy(tmp_path, busy):
    """Node 3 gives one node a slow input, withdraws it, and does not vote in the turn of node 0."""

    async def scenario(lab):
        await with_models(lab, *[0.03] * 4)
        faulty = FaultyPeer(lab)
        for _ in range(2):
            faulty.habits = {}
            await asyncio.sleep(5)
            await until_turn_of(lab, 0)
            faulty.habits["SignedPrediction"] = Habit("withholds", HONEST)
            lab.models[busy].seconds = 0.8
            lab.network.send(3, busy, packed(wire.ForwardedFrame("", request_of(new_input(1))[1])))
            await asyncio.sleep(0.002)
            lab.models[busy].seconds = 0.03
            lab.network.send(3, busy, packed(wire.AwaitedFrame((), ())))
            assert await seconds_to_answer(lab, 1, at=1) > 0.3
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("model", [0.01, 0.3])
def test_a_leader_from_which_a_peer_keeps_requests_is_not_named(tmp_path, model):
    async def scenario(lab):
        await with_models(lab, *[model] * 4)
        FaultyPeer(lab, REQUESTS, peers=[0])
        for _ in range(3):
            await until_turn_of(lab, 0)
            assert await seconds_to_answer(lab, 1, at=3) > 0.3
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_request_that_waits_only_at_a_node_that_missed_its_batch_names_nobody(tmp_path):
    """Node 3 shows node 1 another batch, so the request of node 2 goes on waiting there."""

    def tamper(sender, peer, data):
        frame = unpacked(data)
        if (sender, peer) == (3, 1) and isinstance(frame, wire.BatchFrame):
            return [packed(wire.BatchFrame(frame.sample, with_time(frame.parts, time.time() + 1)))]
        return [data]

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        lab.network.tamper = tamper
        for _ in range(2):
            await until_turn_of(lab, 3)
            await seconds_to_answer(lab, 1, at=2)
            await asyncio.sleep(5)
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_request_that_a_peer_revives_names_nobody(tmp_path):
    """As leader, node 3 names an old request to node 1, where it then waits in node 0's turn."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        for _ in range(2):
            await until_turn_of(lab, 2)
            old = new_input(1)
            await seconds_to_answer(lab, 1, at=2, shown=old)
            await lab.caught_up()
            parts = with_time((wire.BatchPart(request_of(old)[0], 1),), time.time())
            lab.network.send(3, 1, packed(wire.BatchFrame(lab.nodes[1].state.sample, parts)))
            await seconds_to_answer(lab, 1, at=3)
            await asyncio.sleep(5)
        assert named(lab) == [[], [], []]

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_short_waits_for_the_cached_answers_of_peers_do_not_add_up(tmp_path):
    async def scenario(lab):
        lab.network.latency = 0.02
        for _ in range(2):
            await until_turn_of(lab, 2)
            old = new_input(1)
            await seconds_to_answer(lab, 1, at=0, shown=old)
            await lab.caught_up()
            for _ in range(8):
                lab.nodes[0]._answers._remembered.clear()
                await seconds_to_answer(lab, 1, at=0, shown=old)
            assert lab.nodes[0].state.sample % 4 == 3
            await seconds_to_answer(lab, 1, at=0)
        assert named(lab, [0]) == [[]]

    run_simulated(tmp_path, scenario)

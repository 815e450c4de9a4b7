"""Once no client waits, connected nodes have nothing waiting either, and are healthy."""

import asyncio
from random import Random

import numpy as np
import pytest

from poqi_cluster.inputs import request_of
from poqi_cluster.network.wire import AwaitedFrame, ForwardedFrame, packed
from poqi_cluster.node import loop, requests, timeouts
from poqi_cluster.server.health import health_of
from tests.extensions.cluster.helpers.cluster_world import inputs, run_lab
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.soaking import seed_range

pytestmark = pytest.mark.slow  # Runs real nodes.


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(timeouts, "_LEAST_PATIENCE", 0.1)
    monkeypatch.setattr(loop, "_STALLED_AFTER", -10.0)  # A node is stalled as soon as it has voted.


async def all_idle(lab):
    def is_idle(node):
        return not node.status().waiting and health_of(node, ())["healthy"]

    await lab.until(lambda: all(map(is_idle, lab.nodes.values())))


async def restart_without_answers(lab, *numbers):
    """Restart nodes, and let the answers that they have replayed expire at once."""
    await lab.caught_up()
    await lab.kill(*numbers)
    lab.start(*numbers)
    await lab.connected()
    await lab.caught_up()
    # A node that is cut off while it still checks its journal does not vote.
    await lab.until(lambda: not any(node.is_catching_up for node in lab.nodes.values()))
    for number in numbers:
        lab.nodes[number]._answers._remembered.clear()


def test_a_node_that_was_cut_off_during_a_repeated_input_is_healthy_again(tmp_path):
    async def scenario(lab):
        await lab.ask(1)
        await lab.ask(2)  # Peers resend their last answer, which would reach the client in time.
        await restart_without_answers(lab, 3)
        node = lab.nodes[3]
        lab.partition(3)
        asked = node.classify(inputs(1))
        await lab.until(lambda: node.is_stalled)
        node.give_up(asked)
        lab.heal()
        await all_idle(lab)

    run_lab(tmp_path, scenario)


@pytest.mark.each_value
@pytest.mark.parametrize("size", [2, 100_000])
@pytest.mark.parametrize("keeps_inputs", [True, False])
def test_an_input_that_is_repeated_at_another_node_leaves_nothing_waiting(
    tmp_path, monkeypatch, size, keeps_inputs
):
    if not keeps_inputs:
        monkeypatch.setattr(requests, "_MOST", 0)

    async def scenario(lab):
        probe = np.ones((1, size), np.uint8)
        await lab.nodes[0].classify(probe)
        await restart_without_answers(lab, 3)
        assert (await lab.nodes[0].classify(probe)).labels == (1,)
        await asyncio.sleep(0.3)
        await all_idle(lab)

    run_lab(tmp_path, scenario)


def test_a_node_whose_lone_vote_was_answered_from_caches_takes_the_next_input(tmp_path):
    async def scenario(lab):
        await lab.ask(1)
        await lab.ask(2)
        await restart_without_answers(lab, 3)
        lab.partition(3)
        asked = lab.nodes[3].classify(inputs(1))
        await lab.until(lambda: lab.nodes[3].is_stalled)
        lab.heal()
        await asked
        await lab.ask(2)
        await asyncio.sleep(0.1)
        await all_idle(lab)

    run_lab(tmp_path, scenario)


def test_a_repeated_input_is_answered_if_only_the_leader_remembers_it(tmp_path):
    async def scenario(lab):
        await lab.ask(1)
        await lab.kill(0)
        await restart_without_answers(lab, 2, 3)
        await lab.ask(1, at=3)
        await all_idle(lab)

    run_lab(tmp_path, scenario)


def test_a_long_request_does_not_wait_for_a_node_that_is_gone(tmp_path, monkeypatch):
    async def scenario(lab):
        # It ends before it releases the request.
        monkeypatch.setattr(lab.nodes[3]._sender, "announce", lambda *_: None)
        monkeypatch.setattr(lab.nodes[3]._requests, "arrived", lambda *_: False)
        picture = np.ones((1, 100_000), np.uint8)
        name, _ = request_of(picture)
        lab.nodes[3].classify(picture)
        await lab.until(lambda: all(node._requests.is_held(name) for node in lab.nodes.values()))
        await lab.kill(3)
        await lab.until(
            lambda: not any(node._requests.is_held(name) for node in lab.nodes.values())
        )
        await all_idle(lab)

    run_lab(tmp_path, scenario)


@pytest.mark.parametrize("seed", seed_range(ci=1, soak=3))
def test_nothing_waits_after_random_outages_and_repeated_inputs(tmp_path, seed):
    async def scenario(lab):
        random = Random(seed)
        for _ in range(8):
            await restart_without_answers(lab, *random.sample(range(4), random.randrange(3)))
            lab.partition(*random.sample(range(4), random.randrange(3)))
            asked = []
            for node in random.choices([*lab.nodes.values()], k=random.randint(1, 2)):
                probe = np.full((1, random.choice([2, 2, 100_000])), random.randrange(2), np.uint8)
                asked.append((node, node.classify(probe)))
            await asyncio.sleep(random.choice([0, 0.05, 0.5, 1.2]))
            for node, certificate in asked:
                node.give_up(certificate)
            lab.heal()
            await asyncio.sleep(0.1)
            await all_idle(lab)

    run_lab(tmp_path, scenario)


@pytest.mark.parametrize("is_listed", [False, True])
def test_a_picture_that_a_peer_holds_back_raises_no_alarm(tmp_path, is_listed):
    async def scenario(lab):
        name, data = request_of(np.ones((1, 70_000), np.uint8))
        lab.network.send(3, 0, packed(ForwardedFrame("", data)))
        for _ in range(8):
            if is_listed:
                lab.network.send(3, 0, packed(AwaitedFrame((), (name,))))
            await asyncio.sleep(5)
        assert lab.nodes[0]._requests.is_held(name)
        status = lab.services[0].status()
        assert (status.waiting, status.problems) == (0, ())

    run_simulated(tmp_path, scenario)


def test_a_picture_that_too_few_nodes_get_is_stuck_at_the_node_of_its_client(tmp_path):
    async def scenario(lab):
        asked = lab.nodes[0].classify(np.ones((1, 70_000), np.uint8))
        await asyncio.sleep(35)
        assert [node.status().waiting for node in lab.nodes.values()] == [1, 0]
        assert "stuck" in lab.services[0].detector.problems
        lab.start(2)
        await asked
        await asyncio.sleep(3)
        assert "stuck" not in lab.services[0].detector.problems

    run_simulated(tmp_path, scenario, range(2))

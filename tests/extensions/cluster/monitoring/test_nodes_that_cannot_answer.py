"""A node that cannot answer says so: in ``/health``, and to a client that waits."""

import asyncio
from functools import partial

import pytest

from poqi_cluster.network import transport
from poqi_cluster.network.transport import Incoming
from poqi_cluster.node import loop
from poqi_cluster.server import routes
from poqi_cluster.server.health import health_of
from tests.extensions.cluster.helpers.cluster_world import inputs
from tests.extensions.cluster.helpers.histories import create_single
from tests.extensions.cluster.helpers.http_requests import response
from tests.extensions.cluster.helpers.operators import run_with_operators

pytestmark = pytest.mark.slow  # Runs real nodes.

BODY = b'{"inputs": [[1, 7]]}'


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(routes, "_CHECK_EVERY", 0.05)


def is_healthy(node):
    return health_of(node, ())["healthy"]


async def refusal_of(lab, number):
    """Wait until a node is unhealthy, and return the reason that its client then gets."""
    node = lab.nodes[number]
    await lab.until(lambda: not is_healthy(node))
    assert (await response(node, "/health"))[0] == 503
    status, said, _ = await response(node, "/v1/classify", BODY)
    assert status == 503
    return said["error"]


def test_a_node_that_hears_nobody_is_unhealthy(tmp_path, capsys, monkeypatch):
    """A firewall drops what comes to the port of node 3, whose own connections keep working."""
    monkeypatch.setattr(transport, "_PATIENCE_OF_LISTENERS", 10**6)
    receive = Incoming.data_received

    async def scenario(operators):
        lab, node = operators.lab, operators.lab.nodes[3]

        def data_received(incoming, data):
            if incoming not in node.connections._accepted:
                receive(incoming, data)

        await lab.until(lambda: is_healthy(node))
        with monkeypatch.context() as patch:
            patch.setattr(Incoming, "data_received", data_received)
            patch.setattr(Incoming, "connection_lost", lambda *_: None)
            patch.setattr(node.connections, "_accepted", set(node.connections._accepted))
            for listener in node.connections._listeners:
                asyncio.get_running_loop().remove_reader(listener)
            await lab.until(lambda: not node.status().connected)
            await lab.until(lambda: node.connections.connected == {0, 1, 2})
            assert "too few nodes are connected: 1 of the 3" in await refusal_of(lab, 3)
            await lab.ask(2)

    run_with_operators(tmp_path, capsys, scenario)


def test_a_node_whose_peers_cannot_talk_to_each_other_is_unhealthy(tmp_path, capsys, monkeypatch):
    async def scenario(operators):
        lab, held = operators.lab, []

        def hold(send, apart, peer, *what):
            if peer == apart and held is not None:
                held.append(partial(send, peer, *what))
            else:
                send(peer, *what)

        for one, other in (1, 2), (2, 1):
            connections = lab.nodes[one].connections
            monkeypatch.setattr(connections, "send", partial(hold, connections.send, other))
        with monkeypatch.context() as patch:
            patch.setattr(loop, "_STALLED_AFTER", 0.2 - lab.models[0].timeout)
            await lab.until(lambda: is_healthy(lab.nodes[0]))  # Idle time does not count.
            asked = lab.nodes[0].classify(inputs(5))
            await lab.until(lambda: lab.nodes[0].is_stalled)
            assert await refusal_of(lab, 0)
        delayed, held = held, None
        for send in delayed:
            send()
        await lab.until(lambda: asked.done() and is_healthy(lab.nodes[0]))

    run_with_operators(tmp_path, capsys, scenario, nodes=range(3))


def test_a_single_node_is_unhealthy_until_it_has_loaded_its_model(tmp_path, capsys, monkeypatch):
    create_single(tmp_path)

    async def scenario(operators):
        lab, loaded = operators.lab, asyncio.Event()
        await lab.ask(3)
        await operators.stop(0)
        monkeypatch.setattr(lab.models[0], "start", loaded.wait)
        await operators.start(lab.folder / "node0", 0)
        try:
            assert "It is still starting." in health_of(lab.nodes[0], ())["problems"]
            with monkeypatch.context() as patch:
                patch.setattr(loop, "_STALLED_AFTER", 0)
                assert "still loading its model" in await refusal_of(lab, 0)
            asked = asyncio.create_task(response(lab.nodes[0], "/v1/classify", BODY))
        finally:
            loaded.set()
        assert (await asked)[1]["labels"] == [1]
        await lab.until(lambda: is_healthy(lab.nodes[0]))

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])

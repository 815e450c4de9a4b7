"""Nodes and clients connect although each look-up takes longer than their time limits."""

import asyncio
import socket
import time
from contextlib import closing

import pytest

from poqi.client import Cluster
from poqi_cluster.admin.create import create
from poqi_cluster.client import https
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.mark.slow  # Runs real nodes.
def test_a_slow_look_up_leaves_the_time_for_connecting(tmp_path, capsys, monkeypatch):
    create(tmp_path / "lab", ["localhost"] * 2, [""], 0, (), free_port(4))
    look_up, names = socket.getaddrinfo, []

    def slowly(host, *more, **options):
        names.append(host)
        time.sleep(2.5)
        return look_up(host, *more, **options)

    def ask_until_all_answer(folder):
        ends = time.monotonic() + PATIENCE
        while True:  # A busy machine can miss the time limit for other reasons.
            with closing(Cluster(folder, seconds=2)) as client:
                if not any(isinstance(status, str) for status in client.status()):
                    return
            assert time.monotonic() < ends

    async def scenario(operators):
        lab = operators.lab
        monkeypatch.setattr(socket, "getaddrinfo", slowly)
        monkeypatch.setattr(https, "getaddrinfo", slowly)
        lab.nodes[0].connections._links[1].abort()
        await lab.until(lambda: names)
        await lab.connected()
        await lab.ask(1)
        await asyncio.to_thread(ask_until_all_answer, lab.folder)

    run_with_operators(tmp_path, capsys, scenario, nodes=range(2))


def test_a_silent_node_still_times_out(tmp_path):
    port = free_port(2)
    create(tmp_path / "lab", ["127.0.0.1"], [""], 0, (), port)
    with socket.create_server(("127.0.0.1", port + 1)):
        (said,) = Cluster(tmp_path / "lab", seconds=0.1).status()
    assert "does not answer" in said

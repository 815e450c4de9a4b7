"""Nodes of the last release interoperate with nodes of this release, and can be upgraded."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from poqi_cluster.certificate import verify
from poqi_cluster.config import read_cluster
from poqi_cluster.network.wire import Greeting
from poqi_cluster.storage.export import trace_of
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port, inputs, run_lab
from tests.extensions.cluster.helpers.released_nodes import LAST_RELEASE

pytestmark = pytest.mark.slow  # Runs real nodes.

ROOT = Path(__file__).parents[4]
FOLDERS = ["checker", "ensembles", "extensions", "runner", "traces"]


@pytest.fixture(scope="session")
def released(tmp_path_factory):
    """Extract the code of the last release from the history of this repository."""
    folder = tmp_path_factory.mktemp("released")
    packages = ["poqi_core", "poqi_common", *FOLDERS]
    archive = subprocess.run(
        ["git", "archive", LAST_RELEASE, *packages], cwd=ROOT, capture_output=True
    )
    if archive.returncode:
        pytest.skip("the history of the repository is not here, and so no earlier release")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return folder


def environment(code):
    """Return environment variables with which Python imports the code in the folder ``code``."""
    packages = [code, *(code / folder for folder in FOLDERS)]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, packages))}


class ReleasedNodes:
    """Process that runs nodes of the last release; a test starts and stops each node."""

    def __init__(self, code, folder):
        self.process = subprocess.Popen(
            [
                sys.executable,
                Path(__file__).parents[1] / "helpers" / "released_nodes.py",
                folder,
                str(free_port(8)),
            ],
            env=environment(code),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert Path(self.process.stdout.readline().strip()).is_relative_to(code)

    async def do(self, command, number):
        self.process.stdin.write(f"{command} {number}\n")
        self.process.stdin.flush()
        assert await asyncio.to_thread(self.process.stdout.readline) == "done\n"

    def end(self):
        self.process.communicate("end\n", timeout=PATIENCE)


def test_a_cluster_is_upgraded_node_by_node_while_clients_ask(released, tmp_path):
    old = ReleasedNodes(released, tmp_path / "lab")

    async def scenario(lab):
        async def ask(client):
            """Send 30 requests to node 0, which runs the new release from the beginning."""
            for number in range(30):
                await asyncio.sleep(0.05)
                await lab.ask(client, number, at=min(lab.nodes))

        for number in range(1, 4):
            await old.do("start", number)
        lab.start(0)
        await lab.until(lambda: lab.nodes[0].connections.connected == {1, 2, 3})
        first = await lab.ask(1, 2)
        long = np.full((1, 300_000), 5, np.uint8)
        assert (await lab.nodes[0].classify(long)).labels == (5,)
        clients = [asyncio.create_task(ask(client)) for client in range(4)]
        for number in range(1, 4):
            await old.do("stop", number)
            lab.start(number)
            await lab.until(lambda: len(lab.nodes[0].connections.connected) == 3)
        await asyncio.gather(*clients)
        await lab.caught_up()
        verify(read_cluster(lab.folder), vars(first), inputs(1, 2))

    try:
        run_lab(tmp_path, scenario, nodes=())
    finally:
        old.end()
    trace = trace_of(tmp_path / "lab")
    assert (trace.breach, trace.byzantine) == (None, ())


def test_the_greetings_of_this_release_and_the_last_are_accepted():
    assert Greeting.ours(0).refusal() == Greeting(1, 5, "0.22.0").refusal() == ""


@pytest.mark.parametrize(
    ("other", "reasons"),
    [
        (Greeting(9, 9, "7.1.0"), ["node 1: it has format 9", "PoQI 7.1.0 reads it"]),
        (Greeting(1, 4, "0.4.0"), ["node 1: it runs PoQI 0.4.0", "upgrade it"]),
    ],
    ids=["later", "earlier"],
)
def test_a_node_with_another_format_is_named_once(other, reasons, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(Greeting, "ours", lambda epoch: other)

    async def scenario(lab):
        lab.start(0, 1)
        await lab.until(lambda: len(caplog.messages) >= 2)
        await asyncio.sleep(0.3)
        assert lab.nodes[0].connections.connected == set()

    run_lab(tmp_path, scenario, nodes=())
    assert len(caplog.messages) == 2
    assert all(reason in caplog.text for reason in reasons)

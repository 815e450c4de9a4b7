"""Nodes of earlier releases interoperate with nodes of this release, and can be upgraded."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from msgspec import json

from poqi_cluster.certificate import verify
from poqi_cluster.config import read_cluster
from poqi_cluster.network.wire import THIRD_FORMAT, Greeting
from poqi_cluster.storage.export import trace_of
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port, inputs, run_lab
from tests.extensions.cluster.helpers.new_members import NewMember, begun

pytestmark = pytest.mark.slow  # Runs real nodes.

ROOT = Path(__file__).parents[4]
FIRST_RELEASE, SECOND_FORMAT = "d83d1e6", "1f481b8"
"""Git commits of two releases: the very first, and the first to send a :class:`.Greeting`."""


@pytest.fixture(scope="session")
def released(tmp_path_factory, request):
    """Extract the code of an earlier release from the history of this repository."""
    folder = tmp_path_factory.mktemp("released")
    packages = ["poqi_core", "traces", "cluster"]
    archive = subprocess.run(
        ["git", "archive", request.param, *packages], cwd=ROOT, capture_output=True
    )
    if archive.returncode:
        pytest.skip("the history of the repository is not here, and so no earlier release")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return folder


def environment(code):
    """Return environment variables with which Python imports the code in the folder ``code``."""
    packages = [code, code / "traces", code / "cluster"]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, packages))}


class ReleasedNodes:
    """Process that runs nodes of an earlier release; a test starts and stops each node."""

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
        assert self.process.stdout.readline() == "made\n"

    async def do(self, command, number):
        self.process.stdin.write(f"{command} {number}\n")
        self.process.stdin.flush()
        assert await asyncio.to_thread(self.process.stdout.readline) == "done\n"

    def end(self):
        self.process.communicate("end\n", timeout=PATIENCE)


@pytest.mark.parametrize("released", [FIRST_RELEASE, SECOND_FORMAT], indirect=True)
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
        assert not lab.nodes[0].connections.understands(1, THIRD_FORMAT)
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


@pytest.mark.parametrize("released", [FIRST_RELEASE], indirect=True)
def test_a_node_of_the_first_release_follows_a_change_of_members_once_it_is_upgraded(
    released, tmp_path
):
    """The first release does not support membership changes.

    A node of that release abstains when the others vote on a change.  They decide without it.
    """
    old = ReleasedNodes(released, tmp_path / "lab")

    async def scenario(lab):
        await old.do("start", 3)
        lab.start(0, 1, 2)
        await lab.until(lambda: lab.nodes[0].connections.connected == {1, 2, 3})
        before = await lab.ask(1, 2)
        new = NewMember(lab, 4, (0, 1, 2))
        lab.nodes[0].change(new.change)
        await begun(lab, 1)
        new.start()
        certificates.extend([before, await lab.ask(3, 4)])
        await old.do("stop", 3)
        lab.start(3)
        await begun(lab, 1)
        await lab.ask(5, at=3)

    certificates = []
    try:
        run_lab(tmp_path, scenario, nodes=())
    finally:
        old.end()
    # A client of the first release needs only the new cluster.toml.
    (tmp_path / "new.cert").write_bytes(json.encode(certificates[1]))
    check = f"""
import json, numpy
from pathlib import Path
from poqi_cluster.certificate import verify
from poqi_cluster.cluster_file import read_cluster
document = json.loads(Path("{tmp_path}/new.cert").read_text())
verify(read_cluster(Path("{tmp_path}/lab/node0")), document, numpy.array([[3, 7], [4, 7]], "u1"))
"""
    # Run in the release's folder, since Python imports from the current folder first.
    program = [sys.executable, "-c", check]
    subprocess.run(program, env=environment(released), cwd=released, check=True)


def test_a_node_that_speaks_only_a_later_format_is_named_once(tmp_path, monkeypatch, caplog):
    later = Greeting(9, 9, "7.1.0")
    monkeypatch.setattr(Greeting, "ours", lambda epoch: later)

    async def scenario(lab):
        lab.start(0, 1)
        await lab.until(lambda: len(caplog.messages) >= 2)
        await asyncio.sleep(0.3)
        assert lab.nodes[0].connections.connected == set()

    run_lab(tmp_path, scenario, nodes=())
    assert len(caplog.messages) == 2
    assert "cannot talk to node 1: it has format 9" in caplog.text
    assert "PoQI 7.1.0 reads it" in caplog.text

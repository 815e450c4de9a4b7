"""Tests with one process per node: under client load, nodes are replaced, killed and moved."""

import os
import shutil
import subprocess
import time

import pytest

from poqi.client import Cluster
from poqi_cluster.certificate import verify
from poqi_cluster.membership.epochs import cluster_of
from tests.extensions.cluster.helpers.clients_without_pause import POQI, Clients
from tests.extensions.cluster.helpers.cluster_world import free_port


@pytest.mark.slow  # Runs real nodes.
def test_seven_processes_lose_no_answer_while_nodes_are_replaced_killed_and_moved(tmp_path):
    (tmp_path / "quick.py").write_text(
        "def first(inputs):\n    return [int(i[0]) for i in inputs]\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    lab, processes = tmp_path / "lab", {}
    port = str(free_port(14))
    options = ["--nodes", "7", "--model", "quick:first", "--port", port]
    subprocess.run([*POQI, "create", lab, *options], check=True)

    def start(*numbers):
        for number in numbers:
            if not (own := tmp_path / f"machine{number}").exists():
                shutil.copytree(lab / f"node{number}", own)
            command = [*POQI, "start", own]
            processes[number] = subprocess.Popen(command, env=environment)

    def kill(number):
        processes[number].kill()
        processes[number].wait()

    start(*range(7))
    try:
        cluster = Cluster(lab)
        while any(isinstance(one, str) or len(one.connected) < 6 for one in cluster.status()):
            time.sleep(0.5)
        with Clients(lab) as clients:
            time.sleep(3)
            kill(2)
            shutil.rmtree(tmp_path / "machine2")
            command = subprocess.Popen([*POQI, "replace", lab, "2"], env=environment)
            while command.poll() is None and cluster.description.epoch == 0:
                cluster.follow()
            kill(5)
            assert command.wait() == 0
            start(2, 5)
            while any(isinstance(one, str) or len(one.connected) < 6 for one in cluster.status()):
                time.sleep(0.5)
            own, there = tmp_path / "machine3", "127.0.0.9"
            for words in (
                ["backup", own, tmp_path / "node3.tgz"],
                ["move", own, "--host", there, "--port", port],  # The node keeps running.
                ["approve", own / "change.json", lab, "--yes"],
            ):
                subprocess.run([*POQI, *words], check=True)
            while any(isinstance(one, str) or len(one.connected) < 6 for one in cluster.status()):
                time.sleep(0.5)
            assert cluster.description.members[3].address == f"{there}:{port}"
            time.sleep(1)
    finally:
        for process in processes.values():
            process.terminate()
        for process in processes.values():
            process.wait()
    assert not clients.problems
    assert {document["epoch"] for _, document in clients.answers} == {0, 1, 2}
    for shown, document in clients.answers:
        verify(cluster_of(lab, document["epoch"]), document, shown)

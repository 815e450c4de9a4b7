"""Operators make membership changes by command, fifty in a soak, while nodes are killed."""

import os
import re
import shutil
import subprocess
import threading
import time
from random import Random

import pytest

from poqi.client import Cluster
from poqi_cluster.certificate import verify
from poqi_cluster.config import read_cluster, read_node_file
from poqi_cluster.membership.epochs import read_epochs
from tests.extensions.cluster.helpers.clients_without_pause import POQI, Clients
from tests.extensions.cluster.helpers.cluster_world import free_port
from tests.soaking import scaled

CHANGES = scaled(ci=2, soak=50)
SECONDS = 1500
"""Timeout of the test in seconds, long enough for the slowest machine."""

MODEL = "def first(inputs):\n    return [int(one[0]) for one in inputs]\n"


class Cloud:
    """Cluster with a process for each node; at most one process is down at a time."""

    def __init__(self, folder):
        self.folder, self.random = folder, Random(1)
        code = [str(folder.parent), *filter(None, [os.environ.get("PYTHONPATH")])]
        self.environment = {**os.environ, "PYTHONPATH": os.pathsep.join(code)}
        self.ends = time.monotonic() + SECONDS
        self.processes, self.kills = {}, 0
        self._all_are_up, self._going = threading.Lock(), True
        self._killer = threading.Thread(target=self._kill_at_random)

    def start(self, path):
        """Start the node in the folder ``path``, unless it is already running."""
        if path not in self.processes or self.processes[path].poll() is not None:
            self.processes[path] = subprocess.Popen([*POQI, "start", path], env=self.environment)

    def until_all_are_up(self):
        """Wait until all nodes are connected to each other."""
        cluster = Cluster(self.folder)
        while True:
            found = cluster.status()
            if all(
                not isinstance(one, str) and len(one.connected) + 1 == len(found) for one in found
            ):
                return
            assert time.monotonic() < self.ends, found
            time.sleep(0.1)

    def _kill_at_random(self):
        while self._going:
            time.sleep(self.random.uniform(0, 3))
            with self._all_are_up:
                path = self.random.choice([*self.processes])
                process = self.processes[path]
                process.kill()
                process.wait()
                if path.exists():  # A node that was just removed has no folder.
                    self.start(path)
                    self.until_all_are_up()
                self.kills += 1

    def change(self, *words):
        """Run a ``poqi cluster`` command, and retry it until the nodes have decided the change.

        Returns the folder of the new node; None if the change has no new node.
        """
        path = None
        while True:
            ran = subprocess.run(
                [*POQI, words[0], self.folder, *words[1:]],
                env=self.environment,
                capture_output=True,
                text=True,
            )
            assert time.monotonic() < self.ends, ran.stderr
            started = re.findall(r"poqi cluster start (\S+)", ran.stdout + ran.stderr)
            path = self.folder / started[-1].split("/")[-1] if started else path
            if ran.returncode == 0 and "not decided" not in ran.stdout:
                return path
            if path is not None:
                self.start(path)  # The new node waits until it is a member.

    def change_at_random(self):
        """Add, remove or replace a random node, or give it new keys."""
        members = len(read_cluster(self.folder).members)
        number = str(self.random.randrange(members))
        kind = self.random.choice(["rotate", "replace", "add" if members < 6 else "remove"])
        if kind == "replace":
            with self._all_are_up:
                self.until_all_are_up()
                path = self.path_of(int(number))
                self.processes[path].kill()
                self.processes.pop(path).wait()
                shutil.rmtree(path)
                self.start(self.change("replace", number))
                self.until_all_are_up()
        elif kind == "add":
            with self._all_are_up:  # Until the new node runs, it is the one that is down.
                self.start(self.change("add"))
                self.until_all_are_up()
        else:
            path = self.path_of(int(number))
            self.change(kind, path.name)
            if kind == "remove":
                self.processes.pop(path).wait()

    def path_of(self, number):
        """Return the folder of the node that currently has this number.

        The folder keeps its name if the number of the node changes.
        """
        key = read_cluster(self.folder).members[number].key
        return next(path for path in self.processes if read_node_file(path).public == key)

    def __enter__(self):
        for number in range(4):
            self.start(self.folder / f"node{number}")
        self.until_all_are_up()
        self._killer.start()
        return self

    def __exit__(self, *failure):
        self._going = False
        self._killer.join()
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait()


@pytest.mark.slow  # Runs real nodes.
def test_no_answer_is_lost_in_many_changes_of_members_while_nodes_are_killed(tmp_path):
    (tmp_path / "quick.py").write_text(MODEL)
    lab, port = tmp_path / "lab", str(free_port(20))
    subprocess.run([*POQI, "create", lab, "--model", "quick:first", "--port", port], check=True)
    with Cloud(lab) as cloud, Clients(lab) as clients:
        for _ in range(CHANGES):
            cloud.change_at_random()
            assert time.monotonic() < cloud.ends
    print(f"{len(clients.answers)} answers, {CHANGES} changes, {cloud.kills} kills")
    assert clients.problems == []
    assert cloud.kills > CHANGES / 10
    known = read_epochs(lab).clusters()
    assert len(known) > CHANGES  # A retry after a kill can apply a change twice.
    assert len({document["epoch"] for _, document in clients.answers}) > CHANGES / 2
    for shown, document in clients.answers:
        verify(known[document["epoch"]], document, shown)

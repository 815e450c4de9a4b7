"""Nodes in processes of their own continue the histories that earlier releases have stored."""

import json
import os
import subprocess
import time
from contextlib import closing, suppress
from pathlib import Path
from signal import SIGKILL

import pytest

from poqi.client import Cluster
from poqi_cluster.certificate import answer_bytes, verify
from poqi_cluster.history.entry import signed_time
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.tree import TILE, digest
from poqi_cluster.inputs import request_of
from poqi_cluster.membership.epochs import read_epochs
from tests.extensions.cluster.helpers.clients_without_pause import POQI, Clients
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port

pytestmark = pytest.mark.slow  # Runs real nodes.

ROOT, WITHOUT_HISTORY, WITHOUT_TIMES = Path(__file__).parents[4], "7d2d6f3d", "2c0ba706"


class Processes:
    """The nodes of the cluster ``lab`` in a folder, with a model that is quick to load."""

    def __init__(self, folder):
        self.folder, self.lab, self.running = folder, folder / "lab", {}
        (folder / "quick.py").write_text("def first(inputs):\n    return inputs[:, 0]\n")

    def command(self, *words, code=None):
        """Return how to run ``poqi cluster``; with ``code``, the release in that folder."""
        parts = (
            "",
            "checker",
            "traces",
            "runner",
            "ensembles",
            "extensions",
            "cluster",
        )  # A release has the last.
        path = os.pathsep.join(str((code or ROOT) / part) for part in parts)
        environment = {**os.environ, "PYTHONPATH": path, "OMP_NUM_THREADS": "1"}
        return {"args": [*POQI, *map(str, words)], "cwd": self.folder, "env": environment}

    def run(self, *words, status=0, code=None):
        ran = subprocess.run(**self.command(*words, code=code), capture_output=True, text=True)
        assert ran.returncode == status, ran.stdout + ran.stderr
        return ran.stdout + ran.stderr

    def create(self, code=None):
        self.run("create", "lab", "--model", "quick:first", "--port", free_port(10), code=code)
        self.start(0, 1, 2, 3, code=code)
        self.wait()

    def start(self, *numbers, code=None):
        for number in numbers:
            with (self.folder / f"log{number}").open("a") as log:
                command = self.command("start", f"lab/node{number}", code=code)
                self.running[number] = subprocess.Popen(
                    **command, stdout=log, stderr=log, start_new_session=True
                )

    def kill(self, *numbers):
        for number in numbers:
            with suppress(ProcessLookupError):
                os.killpg(self.running[number].pid, SIGKILL)
        for number in numbers:
            self.running.pop(number).wait()

    def wait(self):
        """Wait until all running nodes are connected to each other."""
        ends, others = time.monotonic() + PATIENCE, len(self.running) - 1
        with closing(Cluster(self.lab / "cluster.toml", seconds=3)) as cluster:
            while True:
                found = [one for one in cluster.status() if not isinstance(one, str)]
                if [len(one.connected) for one in found] == [others] * (others + 1):
                    return
                assert all(process.poll() is None for process in self.running.values())
                assert time.monotonic() < ends
                time.sleep(0.3)


@pytest.fixture
def nodes(tmp_path):
    processes = Processes(tmp_path)
    yield processes
    processes.kill(*processes.running)


def check_answers(nodes, answers):
    """Check that the history has each answer: its certificate's leaf, its request and its label."""
    with closing(HistoryReader(nodes.lab)) as reader:
        tiles = range(reader.head.size // TILE + 1)
        leaves = {entry.content.leaf.answer for tile in tiles for entry in reader.tile(tile)}
    lines = map(
        json.loads, nodes.run("history", "lab", "--since", "2000-01-01", "--json").splitlines()
    )
    listed = {(one["request"], one["label"]) for one in lines if one["kind"] == "input"}
    clusters = read_epochs(nodes.lab).clusters()
    for shown, document in answers:
        cluster = clusters[document["epoch"]]
        certificate, _ = verify(cluster, document, shown)
        if cluster.history:
            results = [bytes.fromhex(result) for result in certificate.results]
            assert digest(answer_bytes(cluster, certificate.sample, results)) in leaves
            assert (request_of(shown)[0].hex(), *certificate.labels) in listed


def code_of(commit, folder):
    """Unpack an earlier release into a new folder."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True)
    if archive.returncode:
        pytest.skip("the history of the repository is not here, and so no earlier release")
    folder.mkdir()
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return folder


def list_signed_times(nodes):
    """Return for each decision in the history whether it has a signed time."""
    with closing(HistoryReader(nodes.lab)) as reader:
        tiles = range(reader.head.size // TILE + 1)
        bodies = [entry.content.body for tile in tiles for entry in reader.tile(tile)][1:]
    return [signed_time(body.parts) is not None for body in bodies]


def ask_some(nodes):
    """Return a few answers of the running nodes."""
    with Clients(nodes.lab, pause=0.3) as clients:
        ends = time.monotonic() + PATIENCE
        while len(clients.answers) < 8 and time.monotonic() < ends:
            time.sleep(0.1)
    assert clients.answers
    assert not clients.problems
    return clients.answers


def upgrade_all_at_once(nodes):
    nodes.kill(0, 1, 2, 3)
    nodes.start(0, 1, 2, 3)
    nodes.wait()


def test_a_stored_history_without_times_is_continued(nodes, tmp_path):
    released = code_of(WITHOUT_TIMES, tmp_path / "released")
    nodes.create(released)
    before = ask_some(nodes)
    nodes.run("audit", "lab", "--save", "early", "--wait", PATIENCE, code=released)
    upgrade_all_at_once(nodes)
    after = ask_some(nodes)
    nodes.run("audit", "lab", "--since", "early", "--wait", PATIENCE)
    check_answers(nodes, [*before, *after])
    is_signed = list_signed_times(nodes)
    assert (is_signed[0], is_signed[-1]) == (False, True)


def test_a_stored_cluster_without_a_history_begins_one(nodes, tmp_path):
    nodes.create(code_of(WITHOUT_HISTORY, tmp_path / "released"))
    before = ask_some(nodes)
    upgrade_all_at_once(nodes)
    nodes.run("history", "lab", "--start")
    nodes.wait()
    answers = [*before, *ask_some(nodes)]
    assert {document["epoch"] for _, document in answers} == {0, 1}
    assert "audit passed" in nodes.run("audit", "lab", "--wait", PATIENCE)
    check_answers(nodes, answers)

"""A decision has one time, and only the cluster's limits prune it, never a wrong clock."""

import logging
import shutil
import tarfile
import time
from contextlib import closing
from types import SimpleNamespace

import pytest

from poqi_cluster.config import read_node
from poqi_cluster.history import keeper, ledger, pruning
from poqi_cluster.history.clock import TOLERANCE
from poqi_cluster.history.entry import with_time
from poqi_cluster.history.ledger import Leaf
from poqi_cluster.history.listing import ListedInput, Listing, Selection
from poqi_cluster.history.pruning import DAY, Pruner, Retention
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.history.tree import SHA256, leaf_bytes
from poqi_cluster.network.wire import HistoryEntry
from tests.extensions.cluster.helpers.cluster_folders import settings_of
from tests.extensions.cluster.helpers.cluster_world import free_port, run_lab
from tests.extensions.cluster.helpers.histories import create_single, files_of, one_history
from tests.extensions.cluster.helpers.new_members import begun
from tests.extensions.cluster.helpers.operators import run_with_operators

pytestmark = pytest.mark.slow  # Runs real nodes.

YEAR = 365 * DAY


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(keeper, "_SAVE_EVERY", 0.05)


def times_at(folder, file, selection=None):
    with closing(HistoryReader(folder, [file])) as reader:
        listed = Listing(reader).selected(selection or Selection())
        return [line.time for line in listed if isinstance(line, ListedInput)]


@pytest.mark.parametrize("lie", [-YEAR, 3 * TOLERANCE + 300])
def test_a_decision_has_one_time_although_a_node_was_away_and_a_leader_lies(tmp_path, lie):
    asked = []

    async def scenario(lab):
        def dated(parts):
            return with_time(parts, time.time() + lie) if lie and parts else parts

        lying = pytest.MonkeyPatch()
        lying.setattr(lab.nodes[1].history.clock, "dated", dated)
        for label in range(7):
            if label == 5:
                await lab.kill(3)
                lying.undo()
            began = time.time()
            await lab.ask(label)
            asked.append((began - TOLERANCE, time.time()))
        lab.start(3)
        await one_history(lab)

    folder = run_lab(tmp_path, scenario)
    times, *others = (times_at(folder, file) for file in files_of(folder))
    assert others == [times] * 3
    assert all(first <= at <= last for at, (first, last) in zip(times, asked, strict=True))
    assert times_at(folder, files_of(folder)[3], Selection(times[5], times[6])) == [times[5]]


class Machine:
    """A node's history, with clocks that a test moves; it can decide once an hour."""

    def __init__(self, path, monkeypatch):
        self.path, self.true, self.wrong = path, 50.0 * YEAR, 0.0
        self.decided = []
        monkeypatch.setattr(pruning, "time", SimpleNamespace(monotonic=lambda: self.true))
        monkeypatch.setattr(pruning, "_LONGEST_STEP", 3600)
        monkeypatch.setattr(pruning, "_MINUTE", 3600)
        self.start()

    def start(self):
        self.store = HistoryStore(self.path)
        self.store._database.execute("PRAGMA synchronous = OFF")
        self.pruner = Pruner(self.store, Retention(days=1))

    def run(self, hours, *, decides=True):
        for _ in range(hours):
            self.true += 3600
            store, size, now = self.store, len(self.decided), self.true + self.wrong
            if decides:
                leaf = Leaf(0, max(size - 1, 0), size, bytes(32), bytes(32))
                pytest.MonkeyPatch().setattr(
                    store, "end", ledger.opened(store.end, "origin", leaf, is_first=True)
                )
                entry = HistoryEntry(leaf_bytes(leaf), b"body", b"", b"index", now)
                store.append(entry, ledger.appended(SHA256, store.end, leaf))
                self.decided.append(self.true)
            self.pruner.prune(len(self.decided) - 1, now)
            assert not store.first_body or self.decided[store.first_body - 1] < self.true - DAY


@pytest.mark.each_value
@pytest.mark.parametrize("jump", [2 * YEAR, -2 * YEAR, DAY / 2])
@pytest.mark.parametrize("hours", [3, 60])
@pytest.mark.parametrize("restarts", [False, True])
def test_no_jump_of_the_clock_prunes_what_is_young(
    tmp_path, monkeypatch, caplog, jump, hours, restarts
):
    caplog.set_level(logging.INFO)
    machine = Machine(tmp_path / "history.sqlite", monkeypatch)
    machine.run(30)
    assert "pruned the votes and labels of entries 0 to 0 for their age" in caplog.text
    assert caplog.text.count("pruned") == machine.store.first_body
    machine.run(30, decides=False)
    for wrong, lasting in (jump, hours), (0, 90):
        if restarts:
            machine.store.close()
            machine.start()
        machine.wrong = wrong
        machine.run(lasting)
    assert machine.decided[machine.store.first_body] > machine.true - 1.2 * DAY
    machine.store.close()


def test_an_audit_accepts_what_was_pruned_for_its_age_and_counts_it(tmp_path, capsys):
    create_single(tmp_path)

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        assert "no decision to check" in await run("audit", lab.folder, status=3)
        for label in range(3):
            await lab.ask(label)
        assert "history_days = 1e-06" in await run("history", lab.folder, "--days", "1e-6")
        await begun(lab, 1)
        await lab.ask(4)
        await lab.until(lambda: lab.nodes[0].history.status().first_body == 6)
        await run("history", lab.folder, "--days", "inf")
        assert "entries: 3 checked, 6 not checked" in await run("audit", lab.folder)

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])


@pytest.mark.parametrize("is_agreed", [True, False])
def test_the_limits_reach_a_new_member_and_survive_a_restore(tmp_path, capsys, is_agreed):
    create_single(tmp_path)
    folder, wanted = tmp_path / "lab", Retention(3650, 500)
    if not is_agreed:
        with (folder / "node0" / "node.toml").open("a") as settings:
            settings.write("history_days = 3650\nhistory_gigabytes = 500\n")

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        if is_agreed:
            await run("history", folder, "--days", 3650)
            await run("history", folder, "--gigabytes", 500)
            await begun(lab, 2)
        assert lab.nodes[0].history.pruner.limits == wanted
        await run("backup", folder, tmp_path / "lab.tgz")
        port = free_port(2)
        await run("add", folder, "--model", "any:model", "--port", port, status=4)
        new = settings_of(folder / "node1")  # It must be started before it is added.
        assert (new["history_days"], new["history_gigabytes"]) == wanted
        assert new["address"] == f"127.0.0.1:{port}"
        await operators.stop(0)
        shutil.rmtree(folder)
        with tarfile.open(tmp_path / "lab.tgz") as archive:
            archive.extractall(
                tmp_path, **{"filter": "data"} if hasattr(tarfile, "data_filter") else {}
            )
        assert str(wanted) in await run("recover", folder)
        assert Retention.of(read_node(folder / "node0")) == wanted

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])

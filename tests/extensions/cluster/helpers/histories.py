"""Helpers for tests of the history that nodes keep."""

import sqlite3
import time
from contextlib import closing

from poqi_cluster.admin.create import create
from poqi_cluster.config import read_cluster
from poqi_cluster.history import clock
from poqi_cluster.history.audit import audit
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.store import HISTORY_FILE
from poqi_cluster.membership.epochs import read_epochs, write_epochs
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port


def create_single(tmp_path):
    """Create a cluster of one node, which decides hundreds of batches in a second."""
    create(tmp_path / "lab", ["127.0.0.1"], [""], 0, (), free_port(2))


def stop_the_clock(monkeypatch):
    """Give all batches one time, which nodes accept however slow the machine is."""
    now = time.time()
    monkeypatch.setattr(clock.ClusterClock, "now", lambda _: now)
    monkeypatch.setattr(clock, "TOLERANCE", 10 * PATIENCE)


async def one_history(lab):
    """Wait until the running nodes have the same whole history under a signed head; return it."""

    def is_one():
        for node in lab.nodes.values():
            node.history._heads.show(is_whole=True)
        found = [node.history.status() for node in lab.nodes.values()]
        return {(one.entries, one.signed, one.has_gap) for one in found} == {
            (found[0].entries, found[0].entries, False)
        }

    await lab.caught_up()
    await lab.until(is_one)
    (end,) = {node.history.recorder.store.end for node in lab.nodes.values()}
    return end


def files_of(folder):
    """Return the history files of all nodes of a cluster."""
    return sorted(folder.glob(f"node*/{HISTORY_FILE}"))


def audit_of(folder, since=None, files=None, *, only_new=False):
    """Audit the history files of a stopped cluster, with the epochs that node 0 knows."""
    write_epochs(folder, read_epochs(folder / "node0"), read_cluster(folder / "node0"))
    with closing(HistoryReader(folder, files or files_of(folder))) as reader:
        return audit(reader, since, 0, lambda done, total: None, pruned=0, only_new=only_new)


def edit(file, statement, *values):
    """Change at least one row in a history file, as somebody with access to the machine could."""
    with closing(sqlite3.connect(file, timeout=60)) as database, database:
        assert database.execute(statement, values).rowcount

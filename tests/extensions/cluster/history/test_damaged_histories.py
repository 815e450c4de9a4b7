"""A history that is damaged or has stopped shows in the node's health, an audit and a backup."""

import asyncio
import shutil
import tarfile

import pytest
from nacl.signing import SigningKey

from poqi_cluster.config import read_node_file
from poqi_cluster.history import keeper
from poqi_cluster.history.checkpoint import SignedHead, head_text
from poqi_cluster.history.ledger import Ledger, Tree
from poqi_cluster.history.store import HISTORY_FILE, HistoryFile, HistoryStore
from poqi_cluster.history.tree import SHA256, read_leaf, with_leaves
from poqi_cluster.server.health import health_of
from poqi_cluster.storage import journal
from tests.extensions.cluster.helpers.cluster_world import run_lab
from tests.extensions.cluster.helpers.histories import (
    audit_of,
    create_single,
    edit,
    files_of,
    one_history,
)
from tests.extensions.cluster.helpers.new_members import begun
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(keeper, "_SAVE_EVERY", 0.05)
    monkeypatch.setattr(keeper, "_CHECKING", 0.5)


def is_healthy(node):
    return health_of(node, ())["healthy"]


@pytest.mark.slow  # Runs real nodes.
def test_a_history_that_has_stopped_is_unhealthy_and_fails_its_audit(tmp_path, capsys):
    create_single(tmp_path)
    file, copy = tmp_path / "lab" / "node0" / HISTORY_FILE, tmp_path / "copy"

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        await lab.ask(1)
        await run("audit", lab.folder)
        lab.nodes[0].history.recorder.store.copy_to(copy)
        await run("audit", lab.folder, "--file", copy)
        await lab.ask(2)
        told = await run("audit", lab.folder, "--file", copy, status=3)
        assert "it lacks the decisions from sample 1 of epoch 0 on" in told
        await run("history", lab.folder, "--days", 500)
        await begun(lab, 1)
        await lab.until(lambda: is_healthy(lab.nodes[0]))
        await operators.stop(0)
        shutil.copy(copy, file)
        await operators.start(file.parent, 0)
        await lab.ask(3)
        assert not is_healthy(lab.nodes[0])
        told = await run("audit", lab.folder, "--wait", "0.1", status=1)
        assert "the history has stopped at sample 1 of epoch 0" in told
        assert "lacks the latest decisions" in await run("history", lab.folder)

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])


def rewrite_without(file, left_out):
    """Write the history of a single node again without some entries, and sign its new head."""
    with HistoryFile(file) as old:
        extent = old.extent()
        entries = old.page(0, extent.size, 1 << 20).entries
    for companion in file.parent.glob(f"{file.name}*"):
        companion.unlink()
    key, tree = SigningKey(read_node_file(file.parent).key), Tree()
    with HistoryStore(file) as store:
        for entry in (one for at, one in enumerate(entries) if at not in left_out):
            tree, leaf = with_leaves(tree, [entry.leaf]), read_leaf(entry.leaf)
            store.append(entry, Ledger(extent.origin, tree, leaf.epoch, leaf.following))
        head = store.end.head(SHA256)
        signatures = {bytes(key.verify_key): key.sign(head_text(head).encode()).signature}
        pytest.MonkeyPatch().setattr(store, "checkpoint", str(SignedHead.by(head, signatures, {})))
        store.save()


def test_a_signed_history_that_leaves_out_a_decision_fails_its_audit(tmp_path):
    async def scenario(lab):
        for label in range(3):
            await lab.ask(label)
        await one_history(lab)

    create_single(tmp_path)
    folder = run_lab(tmp_path, scenario, nodes=[0])
    (file,) = files_of(folder)
    rewrite_without(file, left_out=[])
    assert not audit_of(folder).nodes[0].violation
    rewrite_without(file, left_out=[2])
    violation = audit_of(folder).nodes[0].violation
    assert violation == "entry 2 is wrong: it does not follow the entry before it"


@pytest.mark.slow  # Runs real nodes.
def test_a_damaged_history_is_unhealthy_and_does_not_stop_the_backup_of_others(tmp_path, capsys):
    archive = tmp_path / "lab.tgz"

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        await lab.ask(1)
        await one_history(lab)
        await lab.until(lambda: lab.nodes[2].history.recorder.store.saved == 2)
        edit(files_of(lab.folder)[2], "UPDATE bodies SET proof = zeroblob(500) WHERE position = 1")
        await lab.until(lambda: not is_healthy(lab.nodes[2]))
        assert "entry 1 is wrong" in lab.nodes[2].history.problem
        await lab.until(lambda: is_healthy(lab.nodes[0]))
        assert "node2/history.sqlite is damaged" in await run("backup", lab.folder, archive)
        whole = archive.read_bytes()
        told = await run("backup", lab.folder / "node2", archive, status=4)
        assert "no node is sound" in told
        assert archive.read_bytes() == whole

    run_with_operators(tmp_path, capsys, scenario)
    with tarfile.open(archive) as opened:
        names = opened.getnames()
    assert [f"lab/node{node}/{HISTORY_FILE}" in names for node in range(4)] == [1, 1, 0, 1]
    assert "lab/node2/backup.json" in names


@pytest.mark.slow  # Runs real nodes.
def test_a_backup_may_take_longer_than_the_journal_lasts(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(journal, "_LONGEST_JOURNAL", 1)
    create_single(tmp_path)

    async def scenario(operators):
        lab, loop, copy_to = operators.lab, asyncio.get_running_loop(), HistoryFile.copy_to

        def copy_slowly(file, path):
            copy_to(file, path)
            for label in range(2, 6):
                asyncio.run_coroutine_threadsafe(lab.ask(*[label] * 600), loop).result()

        await lab.ask(1)
        monkeypatch.setattr(HistoryFile, "copy_to", copy_slowly)
        await operators.run("backup", lab.folder, tmp_path / "lab.tgz")

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])
    with tarfile.open(tmp_path / "lab.tgz") as opened:
        (tmp_path / "copy").write_bytes(opened.extractfile(f"lab/node0/{HISTORY_FILE}").read())
    with HistoryFile(tmp_path / "copy") as copy:
        assert copy.ledger().sample == 1

"""An audit judges each loss by the limits since then, and a pruned node serves its upper tiles."""

import time

import pytest

from poqi_cluster.history import keeper, losses
from poqi_cluster.history.ledger import Tree
from poqi_cluster.history.pruning import DAY
from poqi_cluster.history.queries import tile_in
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.history.tree import SHA256, TILE, digest, with_leaves
from poqi_cluster.network.wire import EntriesFrame, packed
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


def drop_votes(file, before):
    for table in "bodies", "search":
        edit(file, f"DELETE FROM {table} WHERE position < ?", before)
    edit(file, "UPDATE state SET first_body = ?", before)


async def set_limit(operators, kind, limit, *, is_agreed):
    """Change a limit of a single node: by a membership change, or in its ``node.toml``."""
    lab = operators.lab
    if is_agreed:
        epoch = lab.nodes[0].folder.cluster.epoch
        await operators.run("history", lab.folder, f"--{kind}", limit)
        await begun(lab, epoch + 1)
    else:
        settings = lab.folder / "node0" / "node.toml"
        lines = [line for line in settings.read_text().splitlines() if kind not in line]
        settings.write_text("\n".join([*lines, f"history_{kind} = {limit}", ""]))
        await lab.services[0].reload()
    history = lab.nodes[0].history
    await lab.until(
        lambda: limit in [getattr(one, kind) for one in history.recorder.store.limits()]
    )


def verdicts(folder, since):
    return {audit_of(folder, since, only_new=only_new).verdict for only_new in (False, True)}


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.each_value
@pytest.mark.parametrize("is_agreed", [True, False])
@pytest.mark.parametrize(("kind", "limit"), [("days", 1e-6), ("gigabytes", 1e-5)])
def test_a_raised_limit_explains_what_it_has_pruned_and_nothing_later(
    tmp_path, capsys, kind, limit, is_agreed
):
    create_single(tmp_path)
    heads = []

    async def scenario(operators):
        lab = operators.lab
        await set_limit(operators, kind, limit, is_agreed=is_agreed)
        for label in range(3):
            await lab.ask(label)
        await lab.until(lambda: lab.nodes[0].history.status().first_body > 2)
        await set_limit(operators, kind, 1000, is_agreed=is_agreed)
        for label in range(3, 6):
            await lab.ask(label)
        heads.append((await one_history(lab)).head(SHA256))
        assert "are pruned" in await operators.run("audit", lab.folder)

    folder = run_with_operators(tmp_path, capsys, scenario, nodes=[0])
    assert verdicts(folder, heads[0]) == {"holds"}
    drop_votes(files_of(folder)[0], heads[0].size - 2)
    assert verdicts(folder, heads[0]) == {"undetermined"}


@pytest.mark.slow
@pytest.mark.parametrize("is_lifted", [True, False])
def test_a_limit_does_not_explain_what_was_still_young_when_it_was_lifted(
    tmp_path, capsys, monkeypatch, is_lifted
):
    create_single(tmp_path)

    async def scenario(operators):
        await set_limit(operators, "days", 30, is_agreed=True)
        for label in range(3):
            await operators.lab.ask(label)
        if is_lifted:
            await set_limit(operators, "days", 1000, is_agreed=True)
        await one_history(operators.lab)

    folder = run_with_operators(tmp_path, capsys, scenario, nodes=[0])
    drop_votes(files_of(folder)[0], 4)
    assert audit_of(folder).verdict == "undetermined"
    monkeypatch.setattr(losses, "time", lambda: time.time() + 60 * DAY)
    assert audit_of(folder).verdict == ("undetermined" if is_lifted else "holds")


@pytest.mark.slow  # Runs real nodes.
def test_the_word_of_f_nodes_on_their_earlier_limits_explains_nothing(tmp_path):
    async def scenario(lab):
        for label in range(3):
            await lab.ask(label)
        await one_history(lab)

    folder = run_lab(tmp_path, scenario)
    files = files_of(folder)
    drop_votes(files[0], 2)
    for file, verdict in (files[0], "undetermined"), (files[1], "holds"):
        edit(file, "UPDATE limits SET gigabytes = 1e-5")
        assert audit_of(folder).verdict == verdict


def pad(file, tiles):
    """Let a history begin with so many pruned tiles, of which it has all hashes."""
    with HistoryStore(file) as store:
        (members,) = store.page(0, 1, 1).entries
        tree, hashes = Tree(), {}
        for tile in range(tiles):
            subtree, end = digest(tile.to_bytes(4)), (tile + 1) * TILE
            hashes[end - TILE, end] = subtree
            tree = tree.plus(SHA256, subtree, TILE)
            width = 2 * TILE
            while end % width == 0:
                middle = end - width // 2
                hashes[end - width, end] = SHA256.join(
                    hashes[end - width, middle], hashes[middle, end]
                )
                width *= 2
        store.skip_to(tree)
        store.add_subtrees(hashes)
        store.append(members, store.end._replace(tree=with_leaves(tree, [members.leaf])))
        pytest.MonkeyPatch().setattr(store, "checkpoint", "")
        store.save()


@pytest.mark.slow  # Runs real nodes.
def test_a_node_gets_the_upper_tiles_of_what_it_has_skipped_though_a_peer_lies(
    tmp_path, monkeypatch
):
    names = "tile/1/003.p/7", "tile/2/000.p/3"
    folder = run_lab(tmp_path, one_history)
    files = files_of(folder)
    for file in files[:3]:
        pad(file, 3 * TILE + 7)

    async def scenario(lab):
        def lie(peer, frame):
            if frame.subtrees:
                hashes = (bytes(32),) * len(frame.subtrees)
                lab.nodes[0].connections.send(peer, packed(EntriesFrame(0, (), subtrees=hashes)))
            else:
                serve(peer, frame)

        serve = lab.nodes[0].history._transfer.serve
        monkeypatch.setattr(lab.nodes[0].history._transfer, "serve", lie)
        await lab.ask(1)
        await one_history(lab)
        lab.start(3)
        await lab.until(lambda: all(tile_in(files[3], name) for name in names))
        await one_history(lab)

    for forgotten in "", "until - first IN (256, 65536) AND until NOT IN (196608, 198400)":
        if forgotten:  # PoQI 0.5 has kept only the largest subtrees.
            edit(files[3], f"DELETE FROM subtrees WHERE {forgotten}")
            assert not any(tile_in(files[3], name) for name in names)
        run_lab(tmp_path, scenario, nodes=range(3))
        for name in names:
            assert tile_in(files[3], name) == tile_in(files[1], name)

    # No limit of this cluster explains the pruned leaves, even once its votes are too old.
    assert "its votes before entry 198,400" in audit_of(folder).nodes[1].doubt
    monkeypatch.setattr(losses, "time", lambda: time.time() + 500 * DAY)
    assert "its leaves before entry 198,400" in audit_of(folder).nodes[1].doubt

"""The ``poqi cluster`` commands refuse membership changes that operators could not undo."""

import asyncio
import shutil
from functools import partial

import pytest

from poqi.client import Cluster
from poqi_cluster.admin.folders import folders_to_start, move_away_when_stopped
from poqi_cluster.admin.supervisor import update_members
from poqi_cluster.errors import ClusterError
from poqi_cluster.node.reconfiguration import wait_to_join, waiting_node
from tests.extensions.cluster.helpers.cluster_folders import description_in, public_key, verified
from tests.extensions.cluster.helpers.cluster_world import QuickModel, check_journals, inputs
from tests.extensions.cluster.helpers.new_members import begun
from tests.extensions.cluster.helpers.operators import run_with_operators

pytestmark = pytest.mark.slow  # Runs real nodes.


async def join(operators, number, folder):
    """Run a new node, which waits until it is a member, and then takes part in votes."""
    learn = partial(update_members, folder)
    await wait_to_join(waiting_node(folder), QuickModel(), learn)
    await operators.start(folder, number)


def test_a_new_node_must_run_before_the_others_need_it_to_decide(tmp_path, capsys):
    """Node 3 of 4 is lost, and the operator adds a fifth node.

    Five members need four nodes to decide, so the new node must run before it becomes a member.
    """

    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        await operators.delete_node(3)
        said = await operators.run("add", folder, "--host", "127.0.0.9", status=4)
        assert "afterwards, 4 of 5 nodes would be needed to decide anything" in said
        assert "start node 4 at 127.0.0.9" in said
        assert f"poqi cluster start {folder / 'node4'}" in said
        said = await operators.run("add", folder, status=4)  # The address is right now.
        key = public_key(folder / "node4")
        joining = asyncio.create_task(join(operators, 4, folder / "node4"))
        while "of 5 nodes 1 may lie" not in said:
            assert description_in(folder).epoch == 0
            said = await operators.run("add", folder, status=None)
        await joining
        assert description_in(folder).number_of(key) == 4
        await operators.classify(Cluster(folder), 4)
        assert lab.nodes[4].folder.cluster.epoch == 1

    run_with_operators(tmp_path, capsys, scenario)


def test_add_uses_the_folder_that_a_refused_add_has_made(tmp_path, capsys):
    """The command ``add`` makes a folder, but is refused because node 3 is down.

    The operator removes node 3 and repeats ``add``, which must not make a second folder.
    """

    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        await lab.kill(3)
        await operators.close(3)
        await operators.run("add", folder, status=4)
        key = public_key(folder / "node4")
        said = await operators.run("remove", folder, 1, status=4)
        assert (
            "start node 3 again (or remove the nodes that are lost for good), and then run" in said
        )
        assert "node4" not in said
        said = await operators.run("add", folder, "--host", "127.0.0.1:7", status=2)
        assert "write it without https:// and without a port" in said
        assert not (folder / "replaced").exists()
        await operators.run("remove", folder, 3)
        await begun(lab, 1, 0, 1, 2)
        said = await operators.run("add", folder)
        assert f"start it: poqi cluster start {folder / 'node4'}" in said
        assert description_in(folder).number_of(key) == 3
        assert len(folders_to_start(folder)) == 4
        await operators.start(folder / "node4", 3)
        await operators.classify(Cluster(folder), 4)

    run_with_operators(tmp_path, capsys, scenario)


def test_nothing_is_put_aside_if_too_few_are_there_to_decide(tmp_path, capsys):
    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        await lab.kill(2, 3)
        await operators.close(2, 3)
        for command in ("replace", folder, 2), ("remove", folder, 3), ("rotate", folder, 0):
            said = await operators.run(*command, status=4)
            assert "2 of 4 nodes are running and ready, but a membership change needs 3" in said
        assert not (folder / "replaced").exists()
        assert folders_to_start(folder) == [folder / f"node{number}" for number in range(4)]
        await operators.start(folder / "node2", 2)
        await lab.connected()
        await operators.run("replace", folder, 3)
        assert [path.name for path in (folder / "replaced").iterdir()] == ["node3.1"]
        assert not (folder / "node3.new").exists()
        await operators.start(folder / "node3", 3)
        await operators.classify(Cluster(folder), 4)

    run_with_operators(tmp_path, capsys, scenario)


def test_new_keys_that_others_approve_are_not_written_over(tmp_path, capsys):
    """Running ``rotate`` twice for node 1 keeps the new keys from the first run.

    The first run also writes a ``change.json``, which the operators of the other nodes approve.
    Node 1 therefore needs the keys that belong to this file.
    """

    async def scenario(operators):
        lab, folder = operators.lab, tmp_path / "operator"
        folder.mkdir()
        for name in ("cluster.toml", "token"):
            shutil.copy(lab.folder / name, folder)
        (folder / "node1").symlink_to(lab.folder / "node1")
        await operators.run("rotate", folder, 1)
        first = shutil.copy(folder / "change.json", tmp_path / "first.json")
        await operators.run("rotate", folder, 1)
        for number in 0, 2:
            await operators.run("approve", first, lab.folder / f"node{number}", "--yes")
        said = await operators.run("approve", first, lab.folder / "node2", "--yes")
        assert "the nodes have decided this change already" in said
        await begun(lab, 1)
        await lab.connected()
        await lab.ask(3, at=1)

    run_with_operators(tmp_path, capsys, scenario)


def test_a_node_that_has_moved_up_is_not_removed_by_mistake(tmp_path, capsys, monkeypatch):
    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        loop = asyncio.get_running_loop()

        def move_away_after_the_node_has_noted_the_change(path):
            # Otherwise the command may move the folder first, which then names the old members.
            stopped = lab.until(lambda: lab.services[2].has_stopped)
            asyncio.run_coroutine_threadsafe(stopped, loop).result()
            move_away_when_stopped(path)

        monkeypatch.setattr(
            "poqi_cluster.admin.nodes.move_away_when_stopped",
            move_away_after_the_node_has_noted_the_change,
        )
        await operators.run("remove", folder, 2)
        await begun(lab, 1, 0, 1, 3)
        said = await operators.run("remove", folder, 2, status=2)
        assert "node 2 has left already, and the former node 3 is now node 2; add --yes" in said
        with pytest.raises(ClusterError, match="has left the cluster; poqi cluster add makes a"):
            update_members(next((folder / "replaced").iterdir()))
        said = await operators.run("status", folder)
        assert f"its folder is {folder / 'node3'}" in said
        await operators.run("add", folder)
        assert description_in(folder / "node4").number_of(public_key(folder / "node4")) == 3
        said = await operators.run("remove", folder, 3, status=2)
        assert f"{folder / 'node3'} has node 2, not node 3: name the folder" in said
        said = await operators.run("rotate", folder, "node2", status=2)
        assert f"there is no node in {folder / 'node2'}" in said
        kept = shutil.copytree(folder / "node4", tmp_path / "kept")
        said = await operators.run("remove", folder, "node4")
        assert "node 3 leaves; of 3 nodes 0 may lie\none faulty node can" in said
        kept.rename(folder / "node4")  # As if the command had died before moving the folder.
        said = await operators.run("remove", folder, "node4")
        assert f"the node of {folder / 'node4'} has left already" in said

    run_with_operators(tmp_path, capsys, scenario)


def test_a_new_cluster_is_made_of_two_nodes_that_are_left_of_four(tmp_path, capsys):
    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        client, beside = Cluster(shutil.copytree(folder, tmp_path / "client")), Cluster(folder)
        before = await lab.ask(1)
        said = await operators.run("recover", folder, status=2)
        assert "stop all nodes first" in said
        for number in 2, 3:
            await operators.delete_node(number)
        await operators.close(0, 1)
        await lab.kill(0, 1)
        for file in "cluster.toml", "token":  # Redundant: the nodes' folders have copies.
            (folder / file).unlink()
        said = await operators.run("recover", folder)
        assert f"node 1 is kept: {folder / 'node1'}\nnode 2 is new: {folder / 'node2'}" in said
        said = await operators.run("recover", folder, status=2)
        assert "4 of 4 nodes are left, and 3 are enough to decide: start them" in said
        for number in range(4):
            await operators.start(folder / f"node{number}", number)
        await lab.connected()
        with pytest.raises(ClusterError, match=r"copy cluster.toml and epochs.json again from its"):
            await operators.classify(client, 3)
        said = await operators.run("status", tmp_path / "client", status=4)
        assert said.startswith("poqi cluster status: the nodes cannot prove how their members")
        await operators.classify(beside, 3)
        for file in "cluster.toml", "epochs.json":
            shutil.copy(folder / file, tmp_path / "client")
        await operators.classify(client, 4)
        after = await lab.ask(2, at=3)
        await operators.run("rotate", folder, 0)
        for certificate, label in (before, 1), (after, 2):
            assert verified(folder, vars(certificate), inputs(label))["proved"]

    check_journals(run_with_operators(tmp_path, capsys, scenario))


def test_a_new_node_can_have_the_number_that_another_one_had(tmp_path, capsys):
    """Node 3 becomes node 2 when node 1 leaves, so the next new node is node 3 again."""

    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        await operators.run("remove", folder, 1)
        await begun(lab, 1, 0, 2, 3)
        await lab.kill(1)
        await operators.run("add", folder)
        await operators.start(folder / "node4", 1)
        await lab.until(
            lambda: all(len(one.connections.connected) == 3 for one in lab.nodes.values())
        )

    run_with_operators(tmp_path, capsys, scenario)

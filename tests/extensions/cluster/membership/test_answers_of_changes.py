"""A command that changes a cluster says what has happened, and what the operator must do next.

Tests of :mod:`poqi.commands.cluster.add`, :mod:`poqi.commands.cluster.approve`,
:mod:`poqi.commands.cluster.backup`, :mod:`poqi.commands.cluster.move`,
:mod:`poqi.commands.cluster.recover`, :mod:`poqi.commands.cluster.remove`,
:mod:`poqi.commands.cluster.replace` and :mod:`poqi.commands.cluster.rotate`.  They run real nodes,
but are the cheapest tests of these commands, and so stay default tests.
"""

import shutil
from pathlib import Path

import pytest

from tests.extensions.cluster.helpers.cluster_folders import create_cluster, description_in
from tests.extensions.cluster.helpers.cluster_world import free_port
from tests.extensions.cluster.helpers.histories import one_history
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.fixture
def operate(tmp_path, monkeypatch, capsys):
    """Return a function that runs a scenario with the cluster ``lab`` in the working folder."""
    monkeypatch.chdir(tmp_path)

    def run(scenario, nodes=4):
        create_cluster(Path("lab"), "--nodes", nodes)
        run_with_operators(Path(), capsys, scenario, range(nodes))

    return run


@pytest.mark.slow
def test_a_fourth_node_tolerates_a_liar_and_all_others_are_needed_until_it_runs(operate):
    async def scenario(operators):
        said = await operators.run("add", "lab", "--model", "mine:new", "--port", free_port(2))
        assert said.splitlines() == [
            "node 3 takes part; of 4 nodes 1 may lie",
            "it has the model mine:new; lab/node3/node.toml has its settings",
            "start it: poqi cluster start lab/node3",
            "until it runs, all 3 other nodes must run",
        ]

    operate(scenario, nodes=3)


@pytest.mark.slow
def test_a_removal_names_the_lost_tolerance_and_the_new_numbers(operate):
    async def scenario(operators):
        said = await operators.run("remove", "lab", 2)
        assert said.splitlines() == [
            "node 2 leaves; of 3 nodes 0 may lie",
            "one faulty node can now give wrong answers; to tolerate one, have at least 4 nodes",
            "lab/node3 is node 2 from now on",
        ]

    operate(scenario)


@pytest.mark.slow
def test_a_removal_waits_for_three_of_four_operators_and_is_not_repeated(operate):
    async def scenario(operators):
        Path("desk").mkdir()
        for name in "cluster.toml", "token":
            shutil.copy(f"lab/{name}", "desk")
        address = description_in(Path("lab")).members[3].address
        change = f"node 3 at {address} leaves\n0 nodes may lie instead of 1\n"

        def approve(node, *options):
            return operators.run("approve", "desk/change.json", f"lab/node{node}", *options)

        said = await operators.run("remove", "desk", 3)
        assert "0 of 3 operators have approved this.  Give the others desk/change.json" in said
        assert await approve(0) == f"{change}approve it with --yes\n"
        for node, missing in (0, 2), (1, 1):
            todo = f"{missing} more must approve it; give them desk/change.json\n"
            assert await approve(node, "--yes") == change + todo
        assert await approve(2, "--yes") == f"{change}the nodes have decided it\n"
        assert await approve(2, "--yes") == "the nodes have decided this change already\n"
        assert await operators.run("remove", "desk", 3) == "node 3 has left already\n"

    operate(scenario)


def test_new_keys_are_only_promised_while_approvals_are_missing(operate):
    async def scenario(operators):
        first, todo = (await operators.run("rotate", "lab/node1")).splitlines()
        assert first == "node 1 gets new keys"
        assert todo.startswith("1 of 3 operators have approved this.")
        assert "Give the others lab/node1/change.json" in todo

    operate(scenario)


@pytest.mark.slow
def test_a_replaced_node_has_the_old_model_and_must_be_started(operate):
    async def scenario(operators):
        await operators.stop(3)
        assert (await operators.run("replace", "lab", 3)).splitlines() == [
            "node 3 has new keys",
            "it has the model any:model; lab/node3/node.toml has its settings",
            "start it: poqi cluster start lab/node3",
        ]

    operate(scenario)


@pytest.mark.slow
def test_a_stopped_node_that_has_moved_must_be_started(operate):
    async def scenario(operators):
        await operators.stop(3)
        port = free_port(2)
        assert (await operators.run("move", "lab", 3, "--port", port)).splitlines() == [
            f"node 3 is at 127.0.0.1:{port}",
            "start it: poqi cluster start lab/node3",
        ]

    operate(scenario)


@pytest.mark.slow
def test_a_backup_names_the_nodes_that_it_has_and_those_that_it_lacks(operate):
    async def scenario(operators):
        await operators.lab.ask(1)
        said = await operators.run("backup", "lab", "all.tgz")
        assert said == "all.tgz has nodes 0, 1, 2 and 3, with tokens but no private keys\n"
        assert (await operators.run("backup", "lab/node1", "one.tgz")).splitlines() == [
            "one.tgz has node 1, with tokens but no private keys",
            "it lacks nodes 0, 2 and 3; one node is enough to recover the cluster",
        ]

    operate(scenario)


@pytest.mark.slow
def test_a_recovery_says_what_is_kept_what_is_lost_and_what_clients_need(operate):
    async def scenario(operators):
        await operators.lab.ask(4)  # This is sample 0.
        await one_history(operators.lab)
        await operators.stop(0, 1, 2, 3)
        for lost in "lab/node1", "lab/node3":
            shutil.rmtree(lost)
        said = await operators.run("recover", "lab", "--without", 1, "--model", "mine:new")
        size, *nodes, resumes, history, limits, clients, start = said.splitlines()
        assert size == "lab is a new cluster of 3 nodes, of which 0 may lie"
        assert nodes == [
            "node 0 is kept: lab/node0",
            "node 1 is kept: lab/node2",
            "node 2 is new: lab/node3, with the model mine:new",
        ]
        assert resumes.startswith("it resumes after sample 0: decisions that only the lost nodes")
        assert history.startswith("a new history begins; the nodes keep the earlier one")
        assert limits.startswith("new nodes prune at history_days = 400 and history_gigabytes = 20")
        assert clients == "give every client the new cluster.toml and epochs.json"
        assert start == "start it: poqi cluster start lab"

    operate(scenario)

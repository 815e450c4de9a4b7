"""Tests of the operator commands that change the members of a running cluster."""

import asyncio
import shutil
from base64 import b64encode
from hashlib import sha256

import pytest

from poqi.client import Cluster
from poqi_cluster.admin.create import create
from poqi_cluster.admin.membership import Operator
from poqi_cluster.admin.provision import model_of
from poqi_cluster.errors import ClusterError
from poqi_common.errors import CommandError
from tests.extensions.cluster.helpers.cluster_folders import (
    change_settings,
    description_in,
    public_key,
    settings_of,
)
from tests.extensions.cluster.helpers.cluster_world import free_port
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.mark.slow  # Runs real nodes.
def test_an_operator_of_all_nodes_needs_one_command_for_each_change(tmp_path, capsys):
    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        old = shutil.copy(folder / "cluster.toml", tmp_path)  # Another client has only this file.
        client, other = Cluster(folder), Cluster(old, (folder / "token").read_text().strip())
        await operators.classify(client, 3)
        said = await operators.run("replace", folder, 9, status=2)
        assert "there is no node 9" in said
        said = await operators.run("replace", folder, 2, status=4)
        assert "a node is already running in" in said
        assert "stop it first, or give it new keys" in said
        await operators.delete_node(2)
        with (folder / "node0" / "clients.toml").open("w") as clients:
            clients.write('[shop]\ntoken = "s3cret"\n')
        for number in (0, 1, 3):  # These nodes run in containers.
            with (folder / f"node{number}" / "node.toml").open("a") as settings:
                settings.write('listen = "0.0.0.0"\n')
        said = await operators.run("replace", folder, 2)
        assert f"start it: poqi cluster start {folder / 'node2'}" in said
        assert settings_of(folder / "node2")["listen"] == "0.0.0.0"
        assert (folder / "node2" / "clients.toml").exists()
        await operators.start(folder / "node2", 2)
        await operators.classify(client, 4)
        said = await operators.run("add", folder)
        assert "of 5 nodes 1 may lie" in said
        await operators.start(folder / "node4", 4)
        await operators.classify(other, 7)
        assert other.description == description_in(folder)
        key = lab.nodes[1].folder.key
        await operators.run("rotate", folder, 1)
        await lab.until(lambda: lab.nodes[1].folder.key != key)
        await operators.open(1)
        await operators.classify(client, 5)
        await lab.kill(3)
        await operators.close(3)
        await operators.run("rotate", folder, 3)  # A stopped node adopts new keys at startup.
        await operators.start(folder / "node3", 3)
        await lab.connected()
        said = await operators.run("remove", folder, 0)
        assert f"{folder / 'node1'} is node 0 from now on" in said
        await operators.classify(client, 6)
        assert client.description.epoch == 5

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_operators_who_have_one_node_each_approve_a_change_one_after_another(tmp_path, capsys):
    async def scenario(operators):
        lab, folder = operators.lab, tmp_path / "operator"
        folder.mkdir()
        for name in ("cluster.toml", "token"):
            shutil.copy(lab.folder / name, folder)
        await operators.delete_node(2)
        said = await operators.run("replace", folder, 2, status=2)
        assert "add --model" in said
        said = await operators.run("replace", folder, 2, "--model", "models:mine")
        assert "0 of 3 operators have approved this" in said
        change = folder / "change.json"
        first = change.read_bytes()
        await operators.run("replace", folder, 2)
        assert change.read_bytes() == first
        with pytest.raises(ClusterError, match="a quorum of operators must approve them first"):
            await operators.start(folder / "node2", 2)
        key = b64encode(sha256(public_key(folder / "node2")).digest()).decode()[:-1]
        assert f"must show the key SHA256:{key}" in said
        said = await operators.run("approve", change, lab.folder / "node0")
        assert f"takes part with new keys, SHA256:{key}" in said
        for number, left in enumerate(("2 more", "1 more")):
            said = await operators.run("approve", change, lab.folder / f"node{number}", "--yes")
            assert f"{left} must approve it" in said
        said = await operators.run("approve", change, lab.folder / "node3", "--yes")
        assert "the nodes have decided it" in said
        await operators.start(folder / "node2", 2)
        await lab.ask(7, at=2)

    run_with_operators(tmp_path, capsys, scenario)


def test_a_new_node_gets_the_model_that_fewest_others_have(tmp_path):
    """The nodes have three of PoQI's four example models, so a new node gets the fourth."""
    names = "regression", "network", "prototypes", "regression"
    models = [f"poqi_cluster.example_models:{name}" for name in names]
    create(tmp_path / "lab", ["127.0.0.1"] * 4, models, 1, (), free_port(8))
    assert model_of(Operator(tmp_path / "lab"), 4) == "poqi_cluster.example_models:kernel"


@pytest.mark.slow  # Runs real nodes.
def test_a_key_in_the_address_of_a_model_stays_in_the_folder_of_its_node(tmp_path, capsys):
    model = "http://127.0.0.1:9/v2/models/m?token=MADEUP"  # No node loads it.

    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        for number in range(4):
            change_settings(folder / f"node{number}", model=model)
            lab.models[number].name = model
        assert "MADEUP" not in await operators.run("status", folder, "--json", status=None)
        shutil.copytree(folder, away := tmp_path / "away", ignore=shutil.ignore_patterns("node*"))
        with pytest.raises(CommandError, match="--model"):
            await asyncio.to_thread(lambda: model_of(Operator(away), 2))
        assert "MADEUP" not in await operators.run("add", folder, "--model", model)
        assert await asyncio.to_thread(lambda: model_of(Operator(folder), 0)) == model

    run_with_operators(tmp_path, capsys, scenario)

"""Operating a cluster whose nodes run from folders of their own, apart from ``lab``."""

import asyncio
import shutil
import tarfile

import pytest

from poqi.client import Cluster
from poqi.main import main
from poqi_cluster.admin.membership import Operator
from poqi_cluster.admin.provision import model_of
from poqi_cluster.admin.supervisor import update_members
from poqi_cluster.errors import ClusterError
from poqi_cluster.monitoring.metrics import Counts, NodeStatus
from tests.extensions.cluster.helpers.cluster_folders import (
    change_settings,
    create_cluster,
    description_in,
    public_key,
    settings_of,
    verified,
)
from tests.extensions.cluster.helpers.cluster_world import free_port, inputs
from tests.extensions.cluster.helpers.new_members import begun
from tests.extensions.cluster.helpers.operators import run_on_machines, run_with_operators


def has_private_key(folder, node):
    """Return whether any file under ``folder`` has a private key of the node in ``node``."""
    tls = (node / "tls.pem").read_bytes().partition(b"PRIVATE KEY-----")[2][:100]
    secrets = settings_of(node)["key"].encode(), tls
    files = [path.read_bytes() for path in folder.rglob("*") if path.is_file()]
    return any(secret in content for secret in secrets for content in files)


@pytest.mark.slow  # Runs real nodes.
def test_keys_are_rotated_only_in_the_folder_from_which_the_node_runs(tmp_path, capsys):
    async def scenario(operators):
        lab, folder, own = operators.lab, operators.lab.folder, operators.machine(1)
        said = await operators.run("rotate", folder, 1, status=2)
        assert "On its machine (127.0.0.2), name its own folder: poqi cluster rotate node1" in said
        assert "also name the node" in await operators.run("rotate", folder, status=2)
        await operators.run("rotate", own, 2, status=2)
        await operators.stop(3)
        shutil.copytree(operators.machine(3), folder / "node3", dirs_exist_ok=True)
        said = await operators.run("rotate", folder, 3, status=2)
        assert "may be an old copy" in said
        await operators.start_on_machine(3)
        assert not list(tmp_path.rglob("next"))
        assert "1 of 3 operators have approved" in await operators.run("rotate", own)
        await operators.run("approve", own / "change.json", folder, "--yes")
        await begun(lab, 1)
        await lab.connected()
        await lab.ask(4, at=1)
        assert not has_private_key(folder, own)
        await operators.open(1)
        assert "model models:m1" in await operators.run("status", own)

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_replace_brings_back_no_old_settings(tmp_path, capsys):
    async def scenario(operators):
        folder = operators.lab.folder
        for number in range(4):
            (folder / f"node{number}" / "clients.toml").write_text('[left]\ntoken = "revoked"\n')
            change_settings(folder / f"node{number}", listen=":9")
            await operators.stop(number)
            (operators.machine(number) / "clients.toml").write_text('[shop]\ntoken = "s3cret"\n')
            change_settings(operators.machine(number), model=f"models:better{number}")
            await operators.start_on_machine(number)
            await operators.lab.connected()
        await operators.lab.ask(1)
        await operators.stop(2)
        shutil.rmtree(operators.machine(2))
        said = await operators.run("replace", folder, 2)
        assert "it has the model models:better2" in said
        assert "copy clients.toml into its folder from the machine of a running node" in said
        assert "listen" not in settings_of(folder / "node2")
        assert not (folder / "node2" / "clients.toml").exists()
        await operators.start_on_machine(2)
        await operators.lab.ask(2, at=2)

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("reports", "model"),
    [(["new:one", "new:one", "lie:one"], "new:one"), (["", "", "lie:one"], "old:one")],
)
def test_a_lost_node_has_the_model_that_an_honest_peer_remembers(
    tmp_path, monkeypatch, reports, model
):
    create_cluster(tmp_path / "lab", model="old:one")
    statuses = [
        NodeStatus(number, 0, 0, 0, (), Counts(), model="old:one", models=("", "", "", report))
        for number, report in enumerate(reports)
    ]
    monkeypatch.setattr(Cluster, "status", lambda _: [*statuses, "does not answer"])
    assert model_of(Operator(tmp_path / "lab"), 3) == model


@pytest.mark.slow  # Runs real nodes.
def test_recover_keeps_only_the_nodes_that_are_left(tmp_path, capsys):
    """Of the two lost nodes, ``lab`` has an old copy that has run, and one that never has."""

    async def scenario(operators):
        lab, folder = operators.lab, operators.lab.folder
        before = description_in(folder).members
        shutil.copytree(operators.machine(2), folder / "node2", dirs_exist_ok=True)
        (folder / "node2" / "clients.toml").write_text('[left]\ntoken = "revoked"\n')
        for label in range(8):
            await lab.ask(label)
        await operators.stop(0, 1, 2, 3)
        for number in range(4):
            if number < 2:
                shutil.copytree(
                    operators.machine(number), folder / f"node{number}", dirs_exist_ok=True
                )
            shutil.rmtree(operators.machine(number))
        said = await operators.run("recover", folder)
        assert f"node 2 is new: {folder / 'node2'}, with the model models:m2" in said
        assert not list(folder.glob("node*/clients.toml"))
        after = description_in(folder).members
        assert [member in before for member in after] == [True, True, False, False]
        for number in range(4):
            await operators.start_on_machine(number)
        await operators.classify(Cluster(folder), 3)

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_node_moves_to_another_machine_and_its_old_folder_cannot_run(tmp_path, capsys):
    async def scenario(operators):
        lab, folder, old = operators.lab, operators.lab.folder, operators.machine(2)
        client = Cluster(shutil.copytree(folder, tmp_path / "client"))
        new = shutil.copytree(old, tmp_path / "elsewhere")
        said = await operators.run("move", new, "--host", "127.0.0.9", status=2)
        assert f"node 2 does not run from {new}" in said
        await operators.stop(2)
        change_settings(old, listen="127.0.0.3")
        shutil.copytree(old, new, dirs_exist_ok=True)
        port = description_in(folder).members[0].address.rpartition(":")[2]
        said = await operators.run("move", new, "--host", "127.0.0.1", "--port", port, status=2)
        assert "node 0 has the ports" in said
        await operators.run("move", new, "--host", "127.0.0.8", "--port", port)  # A mistake.
        said = await operators.run("move", new, "--host", "127.0.0.9", "--port", port)
        assert f"node 2 moves to 127.0.0.9:{port}" in said
        await operators.run("approve", new / "change.json", folder, "--yes")
        await operators.start(new, 2)
        await begun(lab, 1)
        await lab.connected()
        await lab.ask(5, at=2)
        assert (settings_of(new)["model"], "listen" in settings_of(new)) == ("models:m2", False)
        await operators.classify(client, 6)
        assert client.description.members[2].address == f"127.0.0.9:{port}"
        said = await operators.run("move", new, "--host", "127.0.0.9")
        assert (said, description_in(new).epoch) == (f"node 2 is at 127.0.0.9:{port}\n", 1)
        assert description_in(new).number_of(public_key(old)) is None

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_cluster_is_created_from_keys_that_never_leave_their_machines(tmp_path, capsys):
    folder, port = tmp_path / "lab", str(free_port(2))
    nodes = [tmp_path / f"machine{number}" / f"node{number}" for number in range(4)]
    for number, node in enumerate(nodes):
        options = "--host", f"127.0.0.{number + 1}", "--port", port, "--model", "models:mine"
        assert main(["cluster", "keygen", str(node), *options]) == 0
    files = [f"--member={node / 'member.toml'}" for node in nodes]
    for wrong, said in [
        (files[0], "have the same key or port"),
        (f"--member={nodes[0] / 'node.toml'}", "node.toml cannot be used"),
        ("--nodes=5", "leave out --hosts"),
    ]:
        assert main(["cluster", "create", str(folder), *files, wrong]) == 2
        assert said in capsys.readouterr().err
    assert main(["cluster", "create", str(folder), *files]) == 0
    with pytest.raises(ClusterError, match=r"copy cluster\.toml and token into it"):
        update_members(nodes[0])
    for node in nodes:
        for name in "cluster.toml", "token":
            shutil.copy(folder / name, node)

    async def scenario(operators):
        await operators.classify(Cluster(folder), 7)
        assert not any(has_private_key(folder, node) for node in nodes)
        assert has_private_key(nodes[0], nodes[0])

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_the_backup_of_one_node_restores_the_cluster_with_new_keys(tmp_path, capsys):
    async def scenario(operators):
        lab, folder, own = operators.lab, operators.lab.folder, operators.machine(1)
        file, old = own / "node1.tgz", description_in(folder)
        said = await operators.run("backup", folder, file, status=2)
        assert "on the machine of a node, name that node's folder" in said
        said = await operators.run("backup", own, tmp_path / "no" / "file", status=2)
        assert "cannot write" in said
        (own / "clients.toml").write_text('[shop]\ntoken = "s3cret"\n')
        first = await lab.ask(1, at=1)
        assert "has node 1, with tokens but no private keys" in await operators.run(
            "backup", own, file
        )
        later = await lab.ask(2)
        assert file.stat().st_mode & 0o077 == 0
        restored = tmp_path / "restored"
        with tarfile.open(file) as archive:
            archive.extractall(restored, filter="data")
        assert not has_private_key(restored, own)
        assert list((restored / "node1").glob("history*"))
        assert "is a backup" in await operators.run("start", restored / "node1", status=2)
        assert "runs elsewhere" in await operators.run("recover", restored, status=2)
        await operators.stop(0, 1, 2, 3)
        await operators.run("recover", restored)
        assert all(old.number_of(member.key) is None for member in description_in(restored).members)
        for number in range(4):
            assert settings_of(restored / f"node{number}")["model"] == f"models:m{number}"
            await operators.start(restored / f"node{number}", number)
        answer = await asyncio.to_thread(Cluster(restored, "s3cret").classify, inputs(3))
        assert answer.certificate.sample > first.sample
        for certificate, label in (first, 1), (later, 2):
            assert verified(restored, vars(certificate), inputs(label))["proved"]

    run_on_machines(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_backup_is_whole_while_nodes_begin_new_journals(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("poqi_cluster.storage.journal._LONGEST_JOURNAL", 20_000)
    monkeypatch.setattr("poqi_cluster.node.replica.STATE_EVERY", 5)

    async def scenario(operators):
        lab, file, restored = operators.lab, tmp_path / "lab.tgz", tmp_path / "restored" / "lab"
        await operators.run("rotate", lab.folder, 0)
        await begun(lab, 1)
        await operators.open(0)
        copying, label = asyncio.create_task(operators.run("backup", lab.folder, file)), 0
        while not copying.done():
            label += 1
            await lab.ask(label % 200, label // 200)
        assert "has nodes 0, 1, 2 and 3" in copying.result()
        await operators.stop(0, 1, 2, 3)
        with tarfile.open(file) as archive:
            archive.extractall(restored.parent, filter="data")
        (restored / "node3" / "backup.json").write_text("{")
        assert "backup.json cannot be used" in await operators.run("recover", restored, status=4)
        shutil.rmtree(restored / "node3")
        await operators.run("recover", restored, "--without", 3)
        for number in range(3):
            await operators.start(restored / f"node{number}", number)
        await operators.classify(Cluster(restored), 4)

    run_with_operators(tmp_path, capsys, scenario)

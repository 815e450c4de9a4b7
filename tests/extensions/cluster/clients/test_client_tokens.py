"""Tests of clients with their own name, token and rate limit in ``clients.toml``."""

import asyncio
from pathlib import Path

import pytest

from poqi.client import Cluster
from poqi_cluster import auth
from poqi_cluster.admin.create import create
from poqi_cluster.auth import Client, Clients
from poqi_cluster.client import https
from poqi_cluster.config import NodeFolder, read_node
from poqi_cluster.errors import ClusterError
from poqi_cluster.server.routes import HttpApi
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, Lab, inputs, run_lab

SHOP = """
[shop]
token = "s3cret"
inputs_per_second = 50

["the office"]
token = "0ther"
"""


@pytest.fixture
def folder(tmp_path: Path) -> NodeFolder:
    """Create the folder of a node, without a ``clients.toml``."""
    create(tmp_path / "lab", ["127.0.0.1"], [""], 0, (), 7100)
    return read_node(tmp_path / "lab" / "node0")


def test_a_client_is_known_by_its_token(folder: NodeFolder) -> None:
    (folder.path / "clients.toml").write_text(SHOP, encoding="utf-8")
    known = Clients(folder)
    shown = {
        "Bearer s3cret": "shop",
        "bearer  s3cret": "shop",
        "BEARER 0ther": "the office",
        f"Bearer {folder.token}": "",
        "Bearer s3cre": None,
        "Bearer ": None,
        "": None,
        "Basic s3cret": None,
    }
    found = {text: known.find(text) for text in shown}
    assert {text: one and one.name for text, one in found.items()} == shown


@pytest.mark.parametrize(
    ("written", "reason"),
    [
        ('[shop]\ntoken = ""', "its token is empty"),
        ('[shop]\ntoken = "a"\ninputs_per_second = 0', "must be more than 0"),
        ('[shop]\ntoken = "a"\n[office]\ntoken = "a"', "two clients have the same token"),
        ('[shop]\npassword = "a"', "missing required field `token`"),
    ],
)
def test_an_empty_or_repeated_token_of_a_client_is_refused(
    folder: NodeFolder, written: str, reason: str
) -> None:
    (folder.path / "clients.toml").write_text(written, encoding="utf-8")
    with pytest.raises(ClusterError, match=reason):
        Clients(folder)


def test_a_client_waits_as_long_as_its_rate_says(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 100.0
    monkeypatch.setattr(auth, "monotonic", lambda: now)
    client = Client("shop", "s3cret", 10)
    assert client.seconds_to_wait(4) == 0
    assert client.seconds_to_wait(100) == pytest.approx(0.4)
    now += 0.4
    assert client.seconds_to_wait(100) == 0  # One request may exceed the rate.
    assert client.seconds_to_wait(1) == pytest.approx(9.1)
    asked = 0
    for _ in range(10_000):
        now += 0.01
        asked += 3 * (client.seconds_to_wait(3) == 0)
    assert asked == pytest.approx(10 * 100 - 90, abs=10)


@pytest.mark.slow  # Runs real nodes.
def test_a_client_in_python_waits_when_all_nodes_tell_it_to(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(https, "_PATIENCE", PATIENCE)  # No failover to another node.

    async def scenario(lab: Lab) -> None:
        for number in range(4):
            text = SHOP.replace("50", "2")
            (lab.folder / f"node{number}" / "clients.toml").write_text(text, encoding="utf-8")
            await lab.services[number].reload()
        interfaces = [await HttpApi(service).open() for service in lab.services.values()]
        client = Cluster(lab.folder, "s3cret")
        try:
            for number in range(10):
                answer = await asyncio.to_thread(client.classify, inputs(number))
                assert answer.labels == (number,)
            asked = [service.clients.known["shop"].inputs for service in lab.services.values()]
            assert sum(asked) == 10
        finally:
            client.close()
            for interface in interfaces:
                await interface.cleanup()

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_running_node_reads_its_settings_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If the model in the reloaded settings cannot be loaded, the node keeps all old settings."""
    monkeypatch.syspath_prepend(str(tmp_path))
    (tmp_path / "mine.py").write_text("def nine(rows): return [9] * len(rows)", encoding="utf-8")

    async def scenario(lab: Lab) -> None:
        service, folder = lab.services[3], lab.folder / "node3"
        file = folder / "node.toml"
        before = file.read_text("utf-8")
        (folder / "clients.toml").write_text(SHOP, encoding="utf-8")
        file.write_text(before.replace('model = ""', 'model = "mine:ten"'), encoding="utf-8")
        await service.reload()
        assert service.clients.find("Bearer s3cret") is None
        file.write_text(before.replace('model = ""', 'model = "mine:nine"'), encoding="utf-8")
        await service.reload()
        assert service.clients.find("Bearer s3cret")
        assert await lab.ask(3, 9, 5)
        await lab.until(lambda: service.node.counts.labels == 3)
        assert service.node.counts.outvoted == 2
        await asyncio.wait_for(service.node._requests.model_queue._model.retire(), PATIENCE)

    run_lab(tmp_path, scenario)

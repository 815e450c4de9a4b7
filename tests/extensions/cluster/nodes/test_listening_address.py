"""A node's listening address can differ from the address at which its peers reach it."""

import socket
from functools import partial
from pathlib import Path

import pytest
from msgspec import structs

from poqi_cluster.admin.create import create
from poqi_cluster.config import NodeFolder, host_and_port, read_cluster, read_node, write_cluster
from poqi_cluster.errors import ClusterError
from poqi_cluster.membership.keys import new_node, use_next_keys, write_next_keys
from poqi_cluster.network import sockets
from poqi_cluster.network.sockets import (
    listen_for_clients,
    listen_for_nodes,
    listen_setting,
)
from tests.extensions.cluster.helpers.cluster_world import Lab, free_port, run_lab
from tests.extensions.cluster.helpers.new_members import NewMember, begun


@pytest.mark.parametrize(
    ("setting", "host", "port"),
    [
        ("0.0.0.0", "0.0.0.0", None),
        ("0.0.0.0:8100", "0.0.0.0", 8100),
        (":8100", "", 8100),
        ("eth0.example", "eth0.example", None),
        ("::", "::", None),
        ("fd99::1", "fd99::1", None),
        ("[fd99::1]", "fd99::1", None),
        ("[fd99::1]:8100", "fd99::1", 8100),
    ],
)
def test_the_setting_is_a_host_a_port_or_both(setting: str, host: str, port: int | None) -> None:
    assert listen_setting(setting) == (host, port)


@pytest.mark.parametrize("setting", ["10.0.0.1:http", "10.0.0.1:0", ":70000"])
def test_what_is_no_port_is_refused(setting: str) -> None:
    with pytest.raises(ClusterError, match=r"cannot listen at .*; write host, host:port"):
        listen_setting(setting)


def node_at(folder: Path, host: str, port: int, **settings: str) -> NodeFolder:
    """Create a node that other nodes reach at ``host`` and ``port``."""
    create(folder, [host], [""], 0, (), port)
    return structs.replace(read_node(folder / "node0"), **settings)


def places(node: NodeFolder) -> list[tuple[str, int]]:
    """Return a node's two listening addresses: for peers, and for clients."""
    listeners = [*listen_for_nodes(node), *listen_for_clients(node)]
    found = [one.getsockname()[:2] for one in listeners]
    for listener in listeners:
        listener.close()
    return found


def resolve_names(monkeypatch: pytest.MonkeyPatch, known: dict[str, str]) -> None:
    """Let only these names exist, and ask no name server."""
    resolve = partial(socket.getaddrinfo, flags=socket.AI_NUMERICHOST)
    monkeypatch.setattr(
        socket,
        "getaddrinfo",
        lambda host, *rest, **how: resolve(known.get(host, host), *rest, **how),
    )


@pytest.mark.parametrize("host", ["192.0.2.7", "other.example", "unknown.example"])
def test_a_node_whose_machine_lacks_its_address_stops(host, tmp_path, monkeypatch) -> None:
    resolve_names(monkeypatch, {"other.example": "192.0.2.7"})
    node = node_at(tmp_path / "lab", host, free_port(2))
    for listen in listen_for_nodes, listen_for_clients:
        with pytest.raises(ClusterError, match="--listen"):
            listen(node)


def test_a_node_listens_where_its_machine_is_and_not_where_others_find_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    port = free_port(2)
    own = node_at(tmp_path / "own", "127.0.0.1", port)
    assert places(own) == [("127.0.0.1", port), ("127.0.0.1", port + 1)]
    # Debian maps a machine's own name to 127.0.1.1, which peers cannot reach.
    resolve_names(monkeypatch, {"alpha.example": "127.0.1.1"})
    named = node_at(tmp_path / "named", "alpha.example", port)
    assert places(named) in ([(host, port), (host, port + 1)] for host in ("::", "0.0.0.0"))
    monkeypatch.setattr(sockets.socket, "has_dualstack_ipv6", lambda: False)
    assert places(named) == [("0.0.0.0", port), ("0.0.0.0", port + 1)]


def test_a_node_listens_where_its_setting_says(tmp_path: Path) -> None:
    port, inside = free_port(2), free_port(4)
    node = node_at(tmp_path / "lab", "192.0.2.7", port, listen=f"127.0.0.2:{inside}")
    assert places(node) == [("127.0.0.2", inside), ("127.0.0.2", inside + 1)]
    apart = structs.replace(node, listen_http=f":{inside + 3}")
    assert places(apart)[1][1] == inside + 3
    assert places(structs.replace(node, listen="127.0.0.2"))[1] == ("127.0.0.2", port + 1)
    with pytest.raises(ClusterError, match="does not have that address; name one that it has"):
        listen_for_nodes(structs.replace(node, listen="192.0.2.7"))
    taken = pytest.raises(ClusterError, match="the port is in use; free it, or name")
    with socket.create_server(("127.0.0.2", inside)), taken:
        listen_for_nodes(node)


@pytest.mark.slow  # Runs real nodes.
def test_a_change_of_members_keeps_an_address_that_an_operator_has_edited(tmp_path: Path) -> None:
    """The operator has changed the port in the node's own copy of ``cluster.toml``.

    Operators of nodes in containers did so before the setting ``listen`` existed.
    """
    Lab(tmp_path / "lab")
    folder, port = tmp_path / "lab" / "node2", free_port(1)
    cluster = read_cluster(folder)
    members = list(cluster.members)
    members[2] = structs.replace(members[2], http=f"127.0.0.1:{port}")
    write_cluster(folder, structs.replace(cluster, members=tuple(members)))

    async def scenario(lab: Lab) -> None:
        lab.nodes[0].change(NewMember(lab, 4, (0, 1, 3)).change)
        await begun(lab, 1)

    run_lab(tmp_path, scenario)
    node = read_node(folder)
    assert node.member == cluster.members[2]
    assert places(node) == [host_and_port(members[2].address), ("127.0.0.1", port)]


def test_new_keys_leave_the_settings_of_a_node_as_they_are(tmp_path: Path) -> None:
    folder = tmp_path / "lab" / "node0"
    cluster = create(tmp_path / "lab", ["127.0.0.1"], ["models:old"], 0, (), 7100)
    node = new_node("lab", 0, "127.0.0.1", 7100, "models:old", "token")
    write_next_keys(folder, node)
    with (folder / "node.toml").open("a", encoding="utf-8") as file:
        file.write('listen = "0.0.0.0"\nrack = "b7"\n')
    write_cluster(folder, structs.replace(cluster, members=(node.member,)))
    use_next_keys(folder)
    assert read_node(folder).listen == "0.0.0.0"
    assert read_node(folder).key == node.file.key
    assert 'rack = "b7"' in (folder / "node.toml").read_text("utf-8")

"""Create a cluster: its folder, token, default ports and default node count.

The cluster folder contains ``cluster.toml``, the client token, and a folder per node.  A node's
folder contains its private keys, and can be moved to another machine as it is.  Alternatively, each
node makes its keys on its own machine, and the cluster is created from their public parts.
"""

import secrets
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import cycle, islice
from pathlib import Path

from msgspec import UNSET, structs

from poqi_cluster import example_models
from poqi_cluster.auth import TOKEN_FILE, read_token, write_token
from poqi_cluster.config import (
    CERTIFICATES_FILE,
    CLUSTER_FILE,
    UNNUMBERED,
    ClusterDescription,
    Member,
    check_faults,
    host_and_port,
    read_cluster,
    read_node_file,
    write_cluster,
    write_node_file,
)
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.membership.keys import LAST_PORT, new_node, write_first_keys, write_node
from poqi_cluster.storage.documents import read_table, toml_text
from poqi_common.fileio import write_file
from poqi_common.ownership import inherit_owner_throughout
from poqi_common.words import counted
from poqi_core.protocols.rules import most_faults

FIRST_PORT = 7100
"""Default port of the first node on a machine.  Clients of the node use the next port."""

MEMBER_FILE = "member.toml"
"""Public file with the addresses and keys of a node that :func:`create_keys` has made."""

_TOKEN_BYTES = 24

NODES = 4
"""Default number of nodes in a new cluster: the minimum that tolerates one faulty node."""

THIS_MACHINE = "127.0.0.1"
"""Default host of the nodes of a new cluster."""


def create(
    folder: Path,
    hosts: Sequence[str],
    models: Sequence[str],
    faults: int | None,
    classes: Sequence[str],
    port: int,
    listen: str = "",
    decimals: int | None = None,
) -> ClusterDescription:
    """Create the folder of a new cluster.

    Args:
        folder: the path of the new folder.
        hosts: the host name or address of each node.
        models: the model of each node, as :class:`.NodeFile` describes it; or one model for all
            nodes.  If ``models`` is empty, the nodes get models of handwritten digits, and the
            folder has some pictures of digits.
        faults: the number of nodes that may be faulty; None for as many as possible.
        classes: the name of each label; empty if labels have no names.
        port: the first port on each host.  Every node needs two ports.
        listen: the address at which each node listens, as :class:`.NodeFile` describes it.
        decimals: the number of decimals to which answers are rounded; None if answers are classes.

    Raises:
        ClusterError: the folder already exists, or cannot be written.  Or an argument is wrong: a
            host is not valid, there are too few nodes to tolerate ``faults`` faulty ones, there are
            too few ports, or the number of models does not fit the number of nodes.
    """
    last = port + 2 * max(map(hosts.count, hosts)) - 1
    if last > LAST_PORT:
        raise ClusterError(
            f"the nodes need ports up to {last}, but the highest port is {LAST_PORT}; choose a "
            "lower --port"
        )
    if len(models) not in (0, 1, len(hosts)):
        raise ClusterError(
            f"there are {len(models)} models for {counted(len(hosts), 'node')}; name one model "
            "for all nodes, or one for each"
        )
    own_models = islice(cycle(models or example_models.NAMES), len(hosts))
    name, token = folder.resolve().name, secrets.token_urlsafe(_TOKEN_BYTES)
    nodes = [
        new_node(name, number, host, port + 2 * hosts[:number].count(host), model, token)
        for number, (host, model) in enumerate(zip(hosts, own_models, strict=True))
    ]
    nodes = [node.with_settings(listen=listen) for node in nodes]
    members = [node.member for node in nodes]
    cluster = _description(name, members, faults, classes, decimals)
    with _new_folder(folder):
        _write_for_clients(folder, cluster, token)
        for number, node in enumerate(nodes):
            write_node(folder / f"node{number}", cluster, node)
        if not models:
            example_models.write_images(folder / "images")
    return cluster


def create_keys(folder: Path, host: str, port: int, model: str) -> Member:
    """Create the folder of a node whose cluster does not exist yet; return its public part.

    Raises:
        ClusterError: the address is not valid, or the folder exists or cannot be written.
    """
    node = new_node(folder.resolve().name, UNNUMBERED, host, port, model, token="")
    with _new_folder(folder, mode=0o700):
        write_first_keys(folder, node)
        write_file(folder / MEMBER_FILE, toml_text(node.member))
    return node.member


def create_from_members(
    folder: Path,
    files: Sequence[Path],
    faults: int | None,
    classes: Sequence[str],
    decimals: int | None,
) -> ClusterDescription:
    """Create the folder of a cluster without private keys, from the ``member.toml`` of each node.

    The other arguments are as for :func:`create`.

    Raises:
        ClusterError: a file or an argument is wrong, or the folder exists or cannot be written.
    """
    members = [read_table(file / MEMBER_FILE if file.is_dir() else file, Member) for file in files]
    owners: dict[object, int] = {}
    for number, member in enumerate(members):
        for own in member.key, host_and_port(member.address), host_and_port(member.http):
            if owners.setdefault(own, number) != number:
                raise ClusterError(
                    f"{files[owners[own]]} and {files[number]} have the same key or port; each "
                    "node needs its own"
                )
    cluster = _description(folder.resolve().name, members, faults, classes, decimals)
    with _new_folder(folder):
        _write_for_clients(folder, cluster, secrets.token_urlsafe(_TOKEN_BYTES))
    return cluster


def adopt_cluster(folder: Path) -> None:
    """Complete the settings of a node from :func:`create_keys` at its first start.

    The node takes its number from ``cluster.toml``, and moves the file ``token`` into its settings.

    Raises:
        ClusterError: one of these files is missing, or the cluster lacks the node.
    """
    own = read_node_file(folder)
    if own.number != UNNUMBERED:
        return
    if not (folder / CLUSTER_FILE).exists() or not (folder / TOKEN_FILE).exists():
        raise ClusterError(
            f"{folder} has no cluster yet; copy {CLUSTER_FILE} and {TOKEN_FILE} into it, from the "
            "folder that poqi cluster create --member has made"
        )
    number = read_cluster(folder).number_of(own.public)
    if number is None:
        raise ClusterError(
            f"{folder / CLUSTER_FILE} was not made with {folder / MEMBER_FILE}; a node joins an "
            "existing cluster with poqi cluster add"
        )
    with trying_to("write", folder):
        write_node_file(folder, structs.replace(own, number=number, token=read_token(folder)))
        (folder / TOKEN_FILE).unlink()


def _description(
    name: str,
    members: Sequence[Member],
    faults: int | None,
    classes: Sequence[str],
    decimals: int | None,
) -> ClusterDescription:
    faults = most_faults(len(members)) if faults is None else faults
    check_faults(len(members), faults)
    try:
        return ClusterDescription(
            *(name, secrets.token_bytes(16), faults, tuple(classes), tuple(members)),
            decimals=UNSET if decimals is None else decimals,
            outcome="plurality" if decimals is None else UNSET,
        ).with_new_history()
    except ValueError as error:
        raise ClusterError(str(error)) from None


def _write_for_clients(folder: Path, cluster: ClusterDescription, token: str) -> None:
    (folder / CERTIFICATES_FILE).touch()
    write_cluster(folder, cluster)
    write_token(folder, token)


@contextmanager
def _new_folder(folder: Path, mode: int = 0o777) -> Iterator[None]:
    """Create a folder for the ``with`` block to fill, and delete it if the block fails.

    Raises:
        ClusterError: the folder already exists, or cannot be written.
    """
    with trying_to("write", folder):
        try:
            folder.mkdir(mode, parents=True)
        except FileExistsError:
            raise ClusterError(f"{folder} exists; name a new folder") from None
        try:
            yield
            inherit_owner_throughout(folder)
        except BaseException:
            shutil.rmtree(folder, ignore_errors=True)
            raise

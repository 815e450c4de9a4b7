"""Node folders on this machine: which can be started, and where removed ones go."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from time import monotonic, sleep

from poqi_cluster.config import NODE_FILE, ClusterDescription, NodeFolder, read_node
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.membership.epochs import was_member
from poqi_cluster.membership.keys import NewNode, read_new_node
from poqi_cluster.storage.lock import is_running, lock_folder
from poqi_common.errors import CommandError
from poqi_common.ownership import make_folder

NEW = ".new"
"""Suffix of the folder of a replacement node, dropped once the old node is gone."""

REPLACED = "replaced"
"""Name of the folder to which the folders of removed nodes are moved, so that no command starts
them."""

_STOPPING = 5.0
"""Timeout in seconds for a removed node to stop."""


def node_paths(folder: Path) -> list[Path]:
    """Return the folders of nodes in the ``folder`` of a cluster; for a node, its own folder."""
    if (folder / NODE_FILE).is_file():
        return [folder]
    return [file.parent for file in sorted(folder.glob(f"*/{NODE_FILE}"))]


def node_folders(folder: Path, cluster: ClusterDescription) -> dict[int, NodeFolder]:
    """Map the number of each member on this machine to its node folder.

    ``folder`` is the folder of the cluster or of a node.  Damaged node folders are skipped.
    """
    found = {}
    for path in node_paths(folder):
        with suppress(ClusterError):  # Operators replace nodes whose folders are damaged.
            node = read_node(path)
            number = cluster.number_of(node.public)
            if number is not None:
                found[number] = node
    return found


def new_node_folders(folder: Path, cluster: ClusterDescription) -> dict[Path, NewNode]:
    """Find the nodes on this machine that have never been members.

    ``folder`` is the cluster's folder.  The result maps the path of each node's folder to the node.
    """
    found = {}
    for path in node_paths(folder):
        node = read_new_node(path)
        if node is not None and node.file.address:
            key = node.file.public
            if cluster.number_of(key) is None and not was_member(path, key):
                found[path] = node
    return found


def folder_of(number: int, folder: Path, nodes: Mapping[int, NodeFolder]) -> Path:
    """Return the folder of a node, or a free path for a new folder if the node has none.

    ``folder`` is the folder of the cluster.
    """
    if number in nodes:
        return nodes[number].path
    taken = {node.path for node in nodes.values()}
    names = (folder / f"node{one}" for one in range(number, number + len(taken) + 1))
    return next(name for name in names if name not in taken)


def check_number(number: int, nodes: Mapping[int, NodeFolder]) -> None:
    """Refuse an ambiguous node number, such as 2 if the folder ``node2`` now holds node 1.

    Raises:
        CommandError: the number is ambiguous.
    """
    for other, node in nodes.items():
        if other != number and node.path.name == f"node{number}":
            raise CommandError(
                f"{node.path} has node {other}, not node {number}: name the folder of the node to "
                f"remove, or add --yes to remove node {number}"
            )


def folders_to_start(folder: Path) -> list[Path]:
    """Return the folders of the nodes to start, given the cluster's ``folder``.

    A replacement node is left out while the old node is still there, since both use the same ports.
    """
    paths = set(node_paths(folder))
    waiting = {path.with_name(path.name + NEW) for path in paths}
    return sorted(paths - waiting)


def how_to_start(folder: Path) -> str:
    """Return a line with the command that starts a node; "" if the node is already running."""
    return "" if is_running(folder) else f"start it: poqi cluster start {folder}"


def move_away_when_stopped(folder: Path) -> None:
    """Move the folder of a removed node away, as soon as the node has stopped.

    Raises:
        ClusterError: the folder cannot be moved.
    """
    ends = monotonic() + _STOPPING
    while folder.exists() and monotonic() < ends:
        with suppress(ClusterError), lock_folder(folder):
            move_away(folder)
            return
        sleep(0.1)


def move_away(folder: Path) -> None:
    """Move the folder of a node into the folder ``replaced``, from which no command starts nodes.

    Raises:
        ClusterError: the folder cannot be moved.
    """
    if not folder.exists():
        return
    removed = folder.with_name(REPLACED)
    with trying_to("move", folder):
        make_folder(removed, 0o700, exist_ok=True)
        names = (removed / f"{folder.name}.{number}" for number in range(1, 1 << 20))
        folder.rename(next(name for name in names if not name.exists()))

"""Add, remove, replace or move nodes of a cluster, or rotate their keys."""

from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple

from poqi_cluster.admin.folders import check_number, folder_of, move_away_when_stopped
from poqi_cluster.admin.membership import Operator
from poqi_cluster.admin.provision import create_node, model_of, next_keys, notes_on, only_host
from poqi_cluster.config import ClusterDescription, Member, host_and_port
from poqi_cluster.errors import ClusterError, LeftError, RunsError
from poqi_cluster.membership.epochs import read_epochs
from poqi_cluster.membership.keys import NEXT_KEYS, read_new_node
from poqi_cluster.storage.journal import has_run
from poqi_cluster.storage.lock import lock_folder
from poqi_common.errors import CommandError
from poqi_core.protocols.rules import most_faults

_STOP_FIRST = "stop it first, or give it new keys with poqi cluster rotate while it runs"
"""Advice shown if the node to be replaced is still running."""


class ChangedNode(NamedTuple):
    """Result of adding, replacing or moving a node, or of rotating its keys."""

    number: int
    folder: Path
    cluster: ClusterDescription
    """The cluster with its current members."""
    faults: int
    """Number of lying nodes that the cluster tolerates after the change."""
    todo: str = ""
    """What the operator must do next; "" if the cluster has accepted the change."""
    notes: tuple[str, ...] = ()
    """Lines about the node's settings or address."""

    @property
    def remarks(self) -> tuple[str, ...]:
        """The lines for the operator: the notes, and then what to do next."""
        return (*self.notes, self.todo) if self.todo else self.notes


class RemovedNode(NamedTuple):
    """Result of removing a node."""

    number: int
    members: int
    """Number of nodes after the change."""
    faults: int
    """Number of lying nodes that the cluster tolerates after the change."""
    todo: str
    """What the operator must do next; "" if the cluster has accepted the change."""
    renumbered: Mapping[int, Path]
    """New node number -> folder, for the nodes whose number has changed."""


def add(
    folder: Path, host: str | None, model: str | None, faults: int | None, port: int | None = None
) -> ChangedNode:
    """Create the folder of a new node, and ask the cluster to accept the node.

    Args:
        folder: the folder of the cluster.
        host: the machine on which the node will run; None to take that of the other nodes.
        model: the model of the node; None to derive it from the other nodes.
        faults: the number of lying nodes to tolerate; None for as many as possible.
        port: its port for other nodes; None for the next free one.

    Raises:
        CommandError: an argument is wrong; or ``host`` or ``model`` is None, but cannot be derived
            from the other nodes.
        ClusterError: the nodes refuse the change, or a folder cannot be written.
    """
    operator = Operator(folder)
    cluster = operator.cluster
    number = len(cluster.members)
    if number - 1 in operator.joined:  # An interrupted command has added the node already.
        path = operator.joined[number - 1]
        return ChangedNode(number - 1, path, cluster, cluster.faults)
    host, model = host or only_host(operator), model or model_of(operator, number)
    path, member = create_node(operator, number, host, model, port)
    faults = most_faults(number + 1) if faults is None else faults
    todo = operator.change([*cluster.members, member], faults)
    path = path if todo else operator.finish_joining(path)
    return ChangedNode(number, path, operator.cluster, faults, todo, (*notes_on(operator, path),))


def remove(folder: Path, name: str, faults: int | None, *, is_sure: bool) -> RemovedNode:
    """Ask the cluster to remove a node.

    Args:
        folder: the folder of the cluster.
        name: the number of the node, or the name of its folder.
        faults: the number of lying nodes to tolerate; None for as many as possible.
        is_sure: True to accept an ambiguous node number (``--yes``).  Each removal renumbers the
            later nodes, so ``2`` could mean the current node 2 or a former one.

    Raises:
        LeftError: the node has already left.
        CommandError: an argument is wrong, or the node number is ambiguous.
        ClusterError: the nodes refuse the change, or a folder cannot be moved.
    """
    operator = Operator(folder)
    number = operator.number_of(name)
    is_sure = is_sure or not name.isdecimal()
    if not is_sure and _has_just_left(operator, number):
        if number >= len(operator.cluster.members):
            raise LeftError(f"node {number} has left already")
        raise CommandError(
            f"node {number} has left already, and the former node {number + 1} is now node "
            f"{number}; add --yes to remove it, too"
        )
    leaving, nodes = operator.member(number), operator.nodes()
    if not is_sure:
        check_number(number, nodes)
    members = [member for member in operator.cluster.members if member != leaving]
    faults = most_faults(len(members)) if faults is None else faults
    todo = operator.change(members, faults)
    if not todo and number in nodes:
        move_away_when_stopped(nodes[number].path)
    now = {} if todo else operator.nodes()
    renumbered = {other: node.path for other, node in now.items() if other >= number}
    return RemovedNode(number, len(members), faults, todo, renumbered)


def _has_just_left(operator: Operator, number: int) -> bool:
    """Return whether the latest change removed the node that had this number."""
    members = operator.cluster.members
    before = read_epochs(operator.folder).clusters().get(operator.cluster.epoch - 1)
    if before is None or number >= len(before.members):
        return False
    return members == before.members[:number] + before.members[number + 1 :]


def replace(
    folder: Path, name: str, host: str | None, model: str | None, port: int | None = None
) -> ChangedNode:
    """Create the folder of a new node, and ask the cluster to accept it in place of an old one.

    Args:
        folder: the folder of the cluster.
        name: the number of the old node, or the name of its folder.
        host: the machine on which the new node will run; None for that of the old node.
        model: the model of the new node; None for that of the old node.
        port: its port for other nodes; None for that of the old node, or on another machine the
            next free one.

    Raises:
        CommandError: an argument is wrong, or the old node still runs.
        ClusterError: the nodes refuse the change, or a folder cannot be written.
    """
    try:
        operator = Operator(folder)
        number = operator.number_of(name)
        before = operator.member(number)
        if number in operator.joined:  # An interrupted command has replaced the node already.
            return _changed(operator, number, operator.joined[number])
        host = host or before.host
        model = model or model_of(operator, number)
        old = folder_of(number, folder, operator.nodes())
        is_old = old.exists() and old not in operator.new_nodes()
        with lock_folder(old) if is_old else nullcontext():
            if number in operator.answering:
                raise CommandError(
                    f"node {number} is still running at {before.http}: {_STOP_FIRST}"
                )
            path, member = create_node(operator, number, host, model, port)
            todo = _exchange(operator, before, member)
        path = path if todo else operator.finish_joining(path)
        return _changed(operator, number, path, todo)._replace(notes=(*notes_on(operator, path),))
    except RunsError as error:
        raise ClusterError(f"{error}: {_STOP_FIRST}") from None


def rotate(folder: Path, name: str | None) -> ChangedNode:
    """Create new keys in the folder from which a node runs, and ask the cluster to accept them.

    ``folder`` is the folder of the node, or of the cluster.  In a cluster's folder, ``name`` is the
    number of the node, or the name of its folder.

    Raises:
        CommandError: there is no such node, or it does not run from this folder.
        ClusterError: the nodes refuse the change, or a folder cannot be written.
    """
    operator = Operator(folder, may_be_node=True)
    number = _original(operator, name, "rotate")
    return _renew_keys(operator, number, operator.member(number).host, None)


def move(folder: Path, name: str | None, host: str | None, port: int | None) -> ChangedNode:
    """Ask the cluster to accept a new ``host`` or ``port`` for a node, together with new keys.

    A TLS certificate names its host, and the keys that stay on the old machine must not count any
    more.  ``folder`` and ``name`` are as for :func:`rotate`.

    Raises:
        CommandError: an argument is wrong, or the node does not run from this folder.
        ClusterError: the nodes refuse the change, or a folder cannot be written.
    """
    operator = Operator(folder, may_be_node=True)
    number = _original(operator, name, "move")
    old_host, old_port = host_and_port(operator.member(number).address)
    host = (host or old_host).strip(" []")
    if (host, port or old_port) == (old_host, old_port):
        moved = _changed(operator, number, operator.originals[number].path)
    else:
        moved = _renew_keys(operator, number, host, port)
    pending = read_new_node(moved.folder / NEXT_KEYS) if moved.todo else None
    address = (pending.member if pending else operator.member(number)).address
    return moved._replace(notes=(f"node {number} {'moves to' if pending else 'is at'} {address}",))


def _original(operator: Operator, name: str | None, command: str) -> int:
    """Return the number of the node ``name``, if its original folder is here.

    New keys in a copy of its folder would never reach the node, and would lock it out.

    Raises:
        CommandError: there is no such node, or it does not run from this folder.
    """
    number = operator.number_of(name)
    host = operator.member(number).host
    if number in operator.originals:
        return number
    copy = operator.nodes().get(number)
    if copy is None:
        problem = f"the folder of node {number} is not in {operator.folder}, or is damaged"
    elif number in operator.answering or not has_run(copy.path):
        problem = f"node {number} does not run from {copy.path}"
    else:
        problem = f"node {number} does not answer, so {copy.path} may be an old copy"
    raise CommandError(
        f"{problem}; nothing was changed.  On its machine ({host}), name its own folder: poqi "
        f"cluster {command} node{number}.  If that folder is lost, or the node has never run, "
        "use poqi cluster replace"
    )


def _renew_keys(operator: Operator, number: int, host: str, port: int | None) -> ChangedNode:
    """Create new keys for a node at ``host``, and switch to them if the cluster accepts them."""
    path = operator.originals[number].path
    after = next_keys(operator, number, host, port).member
    todo = _exchange(operator, operator.member(number), after)
    if not todo:
        operator.use_next_keys(path)
    return _changed(operator, number, path, todo)


def _exchange(operator: Operator, before: Member, after: Member) -> str:
    """Ask the cluster to replace the member ``before`` with ``after``.

    Returns what the operator must do next; "" if the cluster has accepted the change.
    """
    members = [after if member == before else member for member in operator.cluster.members]
    return operator.change(members, operator.cluster.faults)


def _changed(operator: Operator, number: int, path: Path, todo: str = "") -> ChangedNode:
    return ChangedNode(number, path, operator.cluster, operator.cluster.faults, todo)

"""Submit a membership change, and write the new members into all folders.

A change needs the approval of a quorum of nodes.  If their keys are not all at hand, operators pass
it around as a file.

The folder of a node that runs on another machine is only a copy: its key still approves changes,
but its settings and journal are not the node's.  The folder from which a node runs is its
*original*.

If a command is interrupted, the next one for the same cluster brings all folders up to date.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from time import monotonic, sleep

from msgspec import UNSET, json

from poqi_cluster.admin.folders import (
    NEW,
    move_away_when_stopped,
    new_node_folders,
    node_folders,
    node_paths,
)
from poqi_cluster.auth import read_token
from poqi_cluster.client.cluster import Cluster
from poqi_cluster.client.readiness import answering, running_nodes
from poqi_cluster.config import (
    NODE_FILE,
    ClusterDescription,
    HistoryLimits,
    Member,
    NodeFolder,
    read_cluster,
    read_node,
    read_node_file,
    write_cluster,
)
from poqi_cluster.errors import ClusterError, LeftError, RunsError, as_misuse, trying_to
from poqi_cluster.membership.changes import (
    MemberChange,
    TooFewAfterwardsError,
    next_cluster,
    propose_change,
    read_change,
    too_few_to_decide,
    wanted_cluster,
)
from poqi_cluster.membership.epochs import EPOCHS_FILE, was_member
from poqi_cluster.membership.keys import NEXT_KEYS, NewNode, read_new_node, use_next_keys
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.storage.journal import has_run
from poqi_cluster.storage.lock import is_running, lock_folder
from poqi_common.errors import CommandError
from poqi_common.fileio import write_file
from poqi_common.progress import TaskProgress

CHANGE_FILE = "change.json"
"""Name of the file, in the cluster's folder, with a change that awaits operators' approval."""


def write_change(file: Path, change: MemberChange) -> None:
    """Write a membership change to a file, for other operators to approve.

    Raises:
        ClusterError: the file cannot be written.
    """
    with trying_to("write", file):
        write_file(file, json.encode(change) + b"\n")


def _approved(
    change: MemberChange, cluster: ClusterDescription, nodes: Mapping[int, NodeFolder]
) -> MemberChange:
    """Return ``change`` with the approvals of ``nodes``."""
    for number, node in nodes.items():
        change = change.approved(cluster, number, node.key)
    return change


class ProposedChange:
    """Membership change that another operator has proposed.

    Attributes:
        before: the cluster with its current members.
        after: the cluster as it will be after the change; None if the change is already in effect.
    """

    def __init__(self, file: Path, folder: Path) -> None:
        """Read the change, and ask the nodes for the current members.

        ``folder`` is the folder of the node that is to approve the change, or the folder of the
        cluster, for all nodes whose keys it has.

        Raises:
            CommandError: the file cannot be read.
            ClusterError: a file is invalid, or another change came first.
        """
        self._file, self._folder = file, folder
        try:
            self._change = read_change(file.read_bytes())
        except OSError as error:
            raise CommandError(f"cannot read {file}: {error.strerror}") from None
        self._client = Cluster(folder, seconds=3.0)
        with TaskProgress("asking the nodes for the current members"):
            self._client.follow()
        self.before: ClusterDescription = self._client.description
        is_decided = wanted_cluster(self._change).with_history_of(self.before) == self.before
        self.after = None if is_decided else next_cluster(self.before, self._change)

    def approve(self) -> tuple[int, bool]:
        """Approve the change, and send it to the nodes if enough operators have approved it.

        Returns:
            The number of missing approvals, and whether the nodes have decided the change.

        Raises:
            ClusterError: the folder has no member's key; or the nodes refuse the change.
        """
        nodes = node_folders(self._folder, self.before)
        if not nodes:
            if (self._folder / NODE_FILE).is_file():
                read_node(self._folder)  # This says what is wrong with a damaged folder.
            raise ClusterError(f"{self._folder} has no key of a member of the cluster")
        change = _approved(self._change, self.before, nodes)
        write_change(self._file, change)
        missing = self.before.config.quorum - len(change.approvals)
        if missing > 0:
            return missing, False
        with TaskProgress("waiting until the nodes have decided"):
            return 0, self._client.change_members(change)


_TAKING_KEYS = 5.0
"""Timeout in seconds for a running node to switch to its new keys."""


class Operator:
    """Operator's handle on a cluster, with the node folders that are on this machine.

    Attributes:
        folder: the folder of the cluster, or of one node if ``is_node``.
        joined: the folders of new nodes whose setup this object has completed, by node number.  An
            earlier command proposed these nodes, but the cluster accepted them only after that
            command had ended.
    """

    def __init__(
        self, folder: Path, *, may_be_node: bool = False, is_gathered: bool = False
    ) -> None:
        """Ask the nodes for the current members, and finish what an interrupted command began.

        Args:
            folder: the folder of the cluster.
            may_be_node: True if ``folder`` may also be that of a node.
            is_gathered: True if the folders of stopped nodes were fetched from their machines.

        Raises:
            CommandError: the folder is not that of a cluster, or cannot be read.
            ClusterError: nodes contradict each other, or a folder cannot be written.
        """
        self.folder, self.is_node = folder, (folder / NODE_FILE).is_file()
        self._is_gathered = is_gathered
        if self.is_node and not may_be_node:
            raise CommandError(
                f"{folder} is the folder of a node; name the folder of the cluster, which has "
                "cluster.toml, token and the folders of nodes"
            )
        self._running = set(filter(is_running, node_paths(folder)))
        """Folders of the nodes running on this machine.  Commands do not modify them, because
        running nodes update their own folders."""
        with as_misuse():
            # Given a token, the client also saves membership changes in the folder of a node.
            is_stopped_node = self.is_node and not self._running
            token = read_token(folder) if is_stopped_node else None
            self._client = Cluster(folder, token, seconds=3.0)
        with TaskProgress("asking the nodes for the current members"):
            self._client.follow()
        self.joined = self._finish_earlier_changes()

    @property
    def cluster(self) -> ClusterDescription:
        """The cluster with its current members."""
        return self._client.description

    @cached_property
    def answering(self) -> dict[int, NodeStatus]:
        """Node number -> status, for the nodes that answered when the operator first asked."""
        return answering(self._client.status())

    @cached_property
    def originals(self) -> dict[int, NodeFolder]:
        """Node number -> folder, for the nodes that run, or ran last, from a folder here.

        If the nodes are on several machines, the folder of a stopped node may be an old copy.  It
        counts only if the operator has named it, or has gathered the folders.
        """
        is_trusted = self.is_node or self._is_gathered or len(self.cluster.hosts) == 1
        answered = self.answering
        return {
            number: node
            for number, node in self.nodes().items()
            if node.path in self._running
            or (is_trusted and number not in answered and has_run(node.path))
        }

    def member(self, number: int) -> Member:
        """Return the member with the given node ``number``.

        Raises:
            CommandError: there is no such node.
        """
        members = self.cluster.members
        if number >= len(members):
            raise CommandError(
                f"there is no node {number}; {self.folder} has nodes 0 to {len(members) - 1}"
            )
        return members[number]

    def nodes(self) -> dict[int, NodeFolder]:
        """Map the number of each member on this machine to its folder; skip damaged folders."""
        return node_folders(self.folder, self.cluster)

    def new_nodes(self) -> dict[Path, NewNode]:
        """Return the nodes on this machine that have never been members, keyed by their folders."""
        return new_node_folders(self.folder, self.cluster)

    def number_of(self, name: str | None) -> int:
        """Resolve ``name``, a node's number or the name of its folder, to the node's number.

        If the operator's folder is that of a node, None stands for this node.

        Raises:
            CommandError: there is no such node.
            LeftError: the node was removed from the cluster.
        """
        if name is not None and name.isdecimal():
            return int(name)
        if name is None and not self.is_node:
            raise CommandError(f"{self.folder} is the folder of a cluster; also name the node")
        path = self.folder if name is None else self.folder / Path(name).name
        for number, node in self.nodes().items():
            if node.path == path:
                return number
        own = read_new_node(path)
        if own is not None and was_member(self.folder, own.file.public):
            raise LeftError(f"the node of {path} has left already")
        raise CommandError(
            f"there is no node in {path}; name a node by its number, which poqi cluster status "
            "shows"
        )

    def change(
        self,
        members: Sequence[Member],
        faults: int,
        *,
        starts_history: bool = False,
        limits: HistoryLimits = (UNSET, UNSET),
    ) -> str:
        """Propose ``members`` as the new members, with approvals from all nodes on this machine.

        ``faults`` is the number of lying nodes that the cluster tolerates afterwards.  With
        ``starts_history``, the cluster begins a history; ``limits`` are new ones for its history.

        Returns:
            What the operator must do next; "" if the cluster has accepted the change.

        Raises:
            CommandError: there would be too few members to tolerate so many lying nodes.
            ClusterError: the nodes refuse the change, too few nodes are running to agree on the
                change, or too few would be running after the change.
        """
        with as_misuse():
            change = propose_change(
                self.cluster, members, faults, starts_history=starts_history, limits=limits
            )
        change = _approved(change, self.cluster, self.nodes())
        file = self.folder / CHANGE_FILE
        change = change.with_approvals_of(_proposed_before(file))
        quorum = self.cluster.config.quorum
        if len(change.approvals) < quorum:
            able = running_nodes(self._client.status(), self.cluster.faults)
            if problem := too_few_to_decide(able, self.cluster):
                raise problem
            write_change(file, change)
            new = [
                member.fingerprint
                for member in members
                if self.cluster.number_of(member.key) is None
            ]
            return (
                f"{len(change.approvals)} of {quorum} operators have approved this.  Give the "
                f"others {file}; they approve it with poqi cluster approve"
            ) + "".join(f", which must show the key {key}" for key in new)
        try:
            with TaskProgress("waiting until the nodes have decided"):
                is_decided = self._client.change_members(change)
        except TooFewAfterwardsError as error:
            paths = [path for path, node in self.new_nodes().items() if node.member in members]
            starts = "".join(f"; poqi cluster start {path} starts the new node" for path in paths)
            raise ClusterError(f"{error}{starts}") from None
        return "" if is_decided else "the nodes have not decided this yet; run the command again"

    def finish_joining(self, path: Path) -> Path:
        """Write the current members into the folder of a new node that the cluster has accepted.

        If the new node replaces an old node, the old node's folder is moved away, and the new
        node's folder is renamed to take its place.

        Returns:
            The path of the new node's folder.

        Raises:
            ClusterError: a folder cannot be written or moved.
        """
        if path in self._running:
            return path
        try:
            with trying_to("move", path), lock_folder(path):
                self.update(path)
                final = path.with_name(path.name.removesuffix(NEW))
                if final in {path, *(node.path for node in self.nodes().values())}:
                    return path
                move_away_when_stopped(final)
                return path if final.exists() else path.rename(final)
        except RunsError:
            return path  # A running node learns of the change from the others.

    def update(self, path: Path) -> None:
        """Write the current members into the folder of a node.

        Raises:
            ClusterError: the folder cannot be written.
        """
        with trying_to("write", path):
            if path != self.folder and (self.folder / EPOCHS_FILE).exists():
                write_file(path / EPOCHS_FILE, (self.folder / EPOCHS_FILE).read_bytes())
            write_cluster(path, self.cluster)

    def use_next_keys(self, path: Path) -> None:
        """Switch a stopped node to its new keys, or wait for a running node to do so itself.

        Raises:
            ClusterError: a file in its folder is damaged, or cannot be written.
        """
        if path not in self._running:
            with lock_folder(path):
                self.update(path)
                use_next_keys(path)
        ends = monotonic() + _TAKING_KEYS
        while (path / NEXT_KEYS / NODE_FILE).exists() and monotonic() < ends:
            sleep(0.1)

    def _finish_earlier_changes(self) -> dict[int, Path]:
        """Finish key rotations and joins that earlier commands left incomplete.

        Returns:
            Node number -> folder, for the nodes that have joined.
        """
        found = {}
        for path in node_paths(self.folder):
            following = read_new_node(path / NEXT_KEYS)
            if following is not None and self.cluster.number_of(following.file.public) is not None:
                self.use_next_keys(path)
            with suppress(ClusterError):  # Operators replace nodes whose folders are damaged.
                key = read_node_file(path).public
                number = self.cluster.number_of(key)
                if number is not None and read_cluster(path).number_of(key) is None:
                    found[number] = self.finish_joining(path)
        return found


def _proposed_before(file: Path) -> MemberChange | None:
    """Read the pending change that awaits other operators' approval; None if there is none."""
    try:
        return read_change(file.read_bytes())
    except OSError, ClusterError:
        return None

"""Approve a membership change that operators pass around as a file."""

from pathlib import Path

from msgspec import json

from poqi.client import Cluster
from poqi.command_line.errors import CommandError
from poqi.command_line.progress import TaskProgress
from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import CLUSTER_FILE, ClusterDescription
from poqi_cluster.members.node_folder import read_node
from poqi_cluster.members.valid_changes import (
    MemberChange,
    next_cluster,
    read_change,
    wanted_cluster,
)

CHANGE_FILE = "change.json"
"""Name of the file, in the cluster's folder, with a change that awaits operators' approval."""


def write_change(file: Path, change: MemberChange) -> None:
    """Write a membership change to a file, for other operators to approve.

    Raises:
        ClusterError: the file cannot be written.
    """
    try:
        file.write_bytes(json.encode(change) + b"\n")
    except OSError as error:
        raise ClusterError(f"cannot write {file}: {error.strerror}") from None


class ProposedChange:
    """Membership change that another operator has proposed.

    Attributes:
        before: the cluster with its current members.
        after: the cluster as it will be after the change; None if the change is already in effect.
    """

    def __init__(self, file: Path, folder: Path) -> None:
        """Read the change, and ask the nodes for the current members.

        ``folder`` is the folder of the node whose operator is asked to approve the change.

        Raises:
            CommandError: the file cannot be read.
            ClusterError: a file is invalid, or another change came first.
        """
        self._file, self._own = file, read_node(folder)
        try:
            self._change = read_change(file.read_bytes())
        except OSError as error:
            raise CommandError(f"cannot read {file}: {error.strerror}") from None
        self._client = Cluster(folder / CLUSTER_FILE, self._own.token, seconds=3.0)
        with TaskProgress("asking the nodes for the current members"):
            self._client.follow()
        self.before: ClusterDescription = self._client.description
        is_decided = wanted_cluster(self._change) == self.before
        self.after = None if is_decided else next_cluster(self.before, self._change)

    def approve(self) -> tuple[int, bool]:
        """Approve the change, and send it to the nodes if enough operators have approved it.

        Returns:
            The number of missing approvals, and whether the nodes have decided the change.

        Raises:
            ClusterError: the operator's node is not a member; or the nodes refuse the change.
        """
        number = self.before.number_of(self._own.public)
        if number is None:
            raise ClusterError(f"the node of {self._own.path} is not a member of the cluster")
        change = self._change.approved(self.before, number, self._own.key)
        write_change(self._file, change)
        missing = self.before.config.quorum - len(change.approvals)
        if missing > 0:
            return missing, False
        with TaskProgress("waiting until the nodes have decided"):
            return 0, self._client.change_members(change)

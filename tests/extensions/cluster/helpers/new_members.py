"""Helpers for tests in which the members of a cluster change."""

import shutil

from msgspec import UNSET, json

from poqi_cluster.config import read_cluster, read_node
from poqi_cluster.membership.changes import propose_change
from poqi_cluster.membership.keys import new_node, write_node
from tests.extensions.cluster.helpers.cluster_world import free_port


def approved_change(lab, cluster, members, approving, limits=(UNSET, UNSET)):
    """Return the change of a ``cluster`` to ``members``, signed by the nodes ``approving``."""
    change = propose_change(cluster, members, cluster.faults, limits=limits)
    for number in approving:
        change = change.approved(cluster, number, read_node(lab.folder / f"node{number}").key)
    return change


class NewMember:
    """New node, together with the change that makes it a member of the cluster ``lab``.

    It replaces the node with the same ``number``, or is added if there is none.  The nodes in
    ``approving`` have signed the change.  The present ``cluster`` is by default theirs.
    """

    def __init__(self, lab, number, approving, cluster=None):
        self.lab, self.number = lab, number
        cluster = cluster or read_cluster(lab.folder / f"node{approving[0]}")
        self.node = new_node(cluster.name, number, "127.0.0.1", free_port(2), "", "token")
        members = [*cluster.members]
        members[number : number + 1] = [self.node.member]
        self.change = json.encode(approved_change(lab, cluster, members, approving))

    def write_folder(self, other):
        """Write the new node's files, with the list of members known to the node ``other``."""
        folder, known = (self.lab.folder / f"node{one}" for one in (self.number, other))
        shutil.rmtree(folder, ignore_errors=True)
        write_node(folder, read_cluster(known), self.node)
        shutil.copy(known / "epochs.json", folder)

    def start(self, other=0):
        """Write the new node's files, and start it."""
        self.write_folder(other)
        self.lab.start(self.number)


async def begun(lab, epoch, *nodes):
    """Wait until ``nodes`` (by default all running nodes) are in ``epoch``."""
    await lab.until(
        lambda: {lab.nodes[one].folder.cluster.epoch for one in nodes or lab.nodes} == {epoch}
    )

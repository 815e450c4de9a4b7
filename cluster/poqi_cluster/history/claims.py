"""What nodes say apart from their histories: how far they have decided, and their limits.

An audit compares a history with this, since a history that was cut off looks like a whole one.
"""

from collections.abc import Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from msgspec import UNSET

from poqi_cluster.client.cluster import Cluster
from poqi_cluster.client.readiness import answering
from poqi_cluster.config import NodeFolder
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.pruning import Retention, limits_of_nodes
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.membership.epochs import Epochs, read_epochs
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.storage.journal import JOURNAL, has_run, latest_unsigned_ballot, latest_writer


class Place(NamedTuple):
    """A place in the run of a cluster: before this sample of this epoch."""

    epoch: int
    sample: int

    def __str__(self) -> str:
        return f"sample {self.sample:,} of epoch {self.epoch}"


class Claims(NamedTuple):
    """What a history is compared with.

    Attributes:
        decided: how far the cluster has decided, by the name of who says so.
        running: the names of the nodes that have said it just now, rather than their journals.
        is_enough: whether a decision that none of them knows is impossible.
        limits: the strictest limits that the cluster is known to have had.
    """

    decided: Mapping[str, Place]
    running: frozenset[str]
    is_enough: bool
    limits: Retention

    @property
    def furthest(self) -> str:
        """The name of who has decided most."""
        return max(self.decided, key=self.decided.__getitem__)


def claims_about(reader: HistoryReader) -> Claims:
    """Ask the nodes for their status, and read the journals of those that do not answer."""
    cluster, folders = reader.cluster, reader.folders
    if reader.is_earlier:
        end = _end_of(cluster.epoch, read_epochs(reader.folder))
        limits = _limits(reader, limits_of_nodes(folders, {}))
        return Claims(
            {"epochs.json": end or Place(cluster.epoch, 0)}, frozenset(), bool(end), limits
        )
    stopped = {number: node for number, node in folders.items() if has_run(node.path)}
    # If the nodes are on several machines, their folders here are only copies.
    are_all_here = len(cluster.hosts) == 1 and len(stopped) == len(cluster.members)
    is_offline = reader.has_only_files and are_all_here
    statuses = {} if is_offline else _statuses(reader.folder)
    running = {
        f"node {number}": Place(status.epoch or 0, status.sample)
        for number, status in statuses.items()
    }
    decided = running | {
        f"the journal of node {number}": place
        for number, node in stopped.items()
        if number not in statuses and (place := _journal_end(node))
    }
    return Claims(
        decided | {"cluster.toml": Place(cluster.epoch, 0)},
        frozenset(running),
        len(decided) >= cluster.config.nodes_needed,
        _limits(reader, limits_of_nodes(folders, statuses)),
    )


def has_stopped(reader: HistoryReader) -> bool:
    """Return whether all nodes that answer say that their history lacks their latest decisions."""
    is_live = any(replica.file is None for replica in reader.readable())
    statuses = _statuses(reader.folder).values() if is_live else ()
    return {bool(status.history and status.history.has_gap) for status in statuses} == {True}


def _statuses(folder: Path) -> dict[int, NodeStatus]:
    with suppress(ClusterError), closing(Cluster(folder, seconds=10.0)) as client:
        return answering(client.status())
    return {}


def _journal_end(node: NodeFolder) -> Place | None:
    with suppress(ClusterError, OSError):
        ballot = latest_unsigned_ballot(node.path / JOURNAL)
        return Place(latest_writer(node.path / JOURNAL).epoch, ballot.state.sample if ballot else 0)
    return None


def _end_of(epoch: int, epochs: Epochs | None) -> Place | None:
    """Return where an epoch has ended by a membership change or a recovery."""
    while epochs is not None:
        if epochs.start is not None and epochs.first.epoch == epoch + 1:
            return Place(epoch, epochs.start.sample)
        if links := epochs.since(epoch):
            return Place(epoch, links[0].state.sample)
        epochs = epochs.earlier
    return None


def _limits(reader: HistoryReader, settings: list[Retention]) -> Retention:
    """Return the strictest limits of any epoch, or of more than f nodes' ``settings``."""
    settings = settings or [Retention()]
    shared = min(reader.cluster.faults, len(settings) - 1)
    days, gigabytes = (sorted(limits)[shared] for limits in zip(*settings, strict=True))
    for cluster in reader.clusters.values():
        if cluster.history_days is not UNSET:
            days = min(days, cluster.history_days)
        if cluster.history_gigabytes is not UNSET:
            gigabytes = min(gigabytes, cluster.history_gigabytes)
    return Retention(days, gigabytes)

"""What nodes say apart from their histories: how far they have decided, and their limits.

An audit compares a history with this, since a history that was cut off looks like a whole one.
"""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import NamedTuple

from msgspec import UNSET

from poqi_cluster.auth import read_token
from poqi_cluster.client.cluster import status_in
from poqi_cluster.client.https import NodeRequests
from poqi_cluster.config import NodeFolder
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.pruning import Retention
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.replica import Replica
from poqi_cluster.membership.epochs import Epochs, read_epochs
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.storage.journal import JOURNAL, has_run, latest_unsigned_ballot, latest_writer

_PATIENCE = 10.0
"""Timeout in seconds for the status of a node."""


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
        is_current: whether a later decision is impossible: N-f running nodes know of none, or the
            history has been closed.
        is_enough: whether that is so, or files were named and all nodes' journals are at hand.
        settings: the limits that each known node has of its own, or else the default ones.
        file_bytes: name of a running node -> the size of its history, by its own word.  An audit
            of only the new entries has to trust it.
    """

    decided: Mapping[str, Place]
    running: frozenset[str]
    is_current: bool
    is_enough: bool
    settings: Sequence[Retention]
    file_bytes: Mapping[str, int]

    @property
    def furthest(self) -> str:
        """The name of who has decided most."""
        return max(self.decided, key=self.decided.__getitem__)


def claims_about(reader: HistoryReader) -> Claims:
    """Ask the nodes for their status, and read the journals of those that do not answer."""
    cluster = reader.cluster
    if reader.is_earlier:
        end = _end_of(cluster.epoch, read_epochs(reader.folder))
        return Claims(
            decided={"epochs.json": end or Place(cluster.epoch, 0)},
            running=frozenset(),
            is_current=end is not None,
            is_enough=end is not None,
            settings=_settings(reader, {}),
            file_bytes={},
        )
    statuses = _statuses(reader)
    running = {
        f"node {number}": Place(status.epoch, status.sample) for number, status in statuses.items()
    }
    used = {number: node for number, node in reader.folders.items() if has_run(node.path)}
    decided = running | {
        f"the journal of node {number}": place
        for number, node in used.items()
        if number not in statuses and (place := _journal_end(node))
    }
    # A journal can show that a history is too short, but not that it is whole: it may be a copy.
    # Only whoever names the files of a cluster on one machine asks about them as they are.
    are_all_here = len(cluster.hosts) == 1 and len(used) == len(cluster.members)
    witnesses = decided if reader.has_only_files and are_all_here else running
    return Claims(
        decided=decided | {"cluster.toml": Place(cluster.epoch, 0)},
        running=frozenset(running),
        is_current=len(running) >= cluster.config.nodes_needed,
        is_enough=len(witnesses) >= cluster.config.nodes_needed,
        settings=_settings(reader, statuses),
        file_bytes={f"node {n}": one.history.bytes for n, one in statuses.items()},
    )


def has_stopped(reader: HistoryReader) -> bool:
    """Return whether all nodes that answer say that their history lacks their latest decisions."""
    is_live = any(replica.file is None for replica in reader.readable())
    statuses = _statuses(reader).values() if is_live else ()
    return {status.history.has_gap for status in statuses} == {True}


def slow_nodes(reader: HistoryReader) -> list[Replica]:
    """Return the silent nodes that are running after all, as more than f others hear from them."""
    silent = {number: one for number, one in enumerate(reader.replicas) if one.is_silent}
    statuses = _statuses(reader).values() if silent else ()
    return [
        replica
        for number, replica in silent.items()
        if sum(number in status.connected for status in statuses) > reader.cluster.faults
    ]


def _statuses(reader: HistoryReader) -> dict[int, NodeStatus]:
    """Return the status of each node that answers, without asking those known to be silent."""
    cluster = reader.cluster
    silent = {number for number, one in enumerate(reader.replicas) if one.is_silent}
    nodes = [number for number in range(len(cluster.members)) if number not in silent]
    try:
        requests = NodeRequests(cluster, read_token(reader.folder), _PATIENCE)
    except ClusterError:
        return {}
    with closing(requests):
        needed = cluster.config.nodes_needed
        said = dict(requests.send(nodes, "GET", "/v1/status", at_once=True, enough=needed))
    statuses = {number: status_in(said[number]) for number in nodes}
    return {number: one for number, one in statuses.items() if not isinstance(one, str)}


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


def _settings(reader: HistoryReader, statuses: Mapping[int, NodeStatus]) -> list[Retention]:
    """Return the limits in each node's ``node.toml``, as far as its status or its folder tell."""
    agreed_days, agreed_gigabytes = reader.cluster.history_limits
    settings = {
        number: Retention(node.history_days, node.history_gigabytes)
        for number, node in reader.folders.items()
    }
    for number, status in statuses.items():
        if status.history.days > 0:
            # A status has the node's own limit only while the cluster has agreed on none.
            days, gigabytes = settings.get(number, Retention())
            settings[number] = Retention(
                status.history.days if agreed_days is UNSET else days,
                status.history.gigabytes if agreed_gigabytes is UNSET else gigabytes,
            )
    return list(settings.values()) or [Retention()]

"""``epochs.json``: earlier members, and proofs of the latest 500 membership changes.

An *epoch* is the period between two membership changes.  The earlier members are needed to verify
old certificates.  The proofs let a node or client that was offline catch up with the current
members.  A folder without this file belongs to a cluster that never changed.
"""

from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct, json, structs

from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import ClusterDescription, read_cluster, write_cluster
from poqi_cluster.members.proof_of_change import EpochLink, clusters_after, first_state
from poqi_cluster.network.message_format import StateFrame
from poqi_cluster.storage.atomic_writes import write_file
from poqi_cluster.storage.file_formats import FORMAT, check_format
from poqi_core import initial

EPOCHS_FILE = "epochs.json"

_MOST_CHANGES = 500
"""Maximum number of membership changes that ``epochs.json`` keeps."""


class Epochs(Struct, frozen=True):
    """Content of ``epochs.json``.

    Attributes:
        first: the cluster in the earliest recorded epoch.
        links: a proof of each later membership change, in order.
        format: the format number of the file (:data:`.FORMAT`).
        start: the initial protocol state of ``first``; set only if ``poqi cluster recover`` created
            the cluster to replace one that had lost too many nodes.
        earlier: the ``epochs.json`` of the replaced cluster; None if no cluster was replaced.
    """

    first: ClusterDescription
    links: tuple[EpochLink, ...] = ()
    format: int = FORMAT
    start: StateFrame | None = None
    earlier: "Epochs | None" = None

    def since(self, epoch: int) -> tuple[EpochLink, ...]:
        """Return the proof of each membership change that happened after ``epoch`` began."""
        return self.links[epoch - self.first.epoch :] if epoch >= self.first.epoch else ()

    def clusters(self) -> dict[int, ClusterDescription]:
        """Map the number of each known epoch to the cluster as it was in that epoch.

        Raises:
            ClusterError: the proof of a membership change is not valid.
        """
        known = (self.first, *clusters_after(self.first, self.links))
        earlier = {} if self.earlier is None else self.earlier.clusters()
        return earlier | {cluster.epoch: cluster for cluster in known}

    def with_links(self, links: Sequence[EpochLink]) -> "Epochs":
        """Return a copy with ``links`` as its proofs, keeping only the latest 500."""
        whole = structs.replace(self, links=tuple(links))
        if len(links) <= _MOST_CHANGES:
            return whole
        first = whole.clusters()[self.first.epoch + len(links) - _MOST_CHANGES]
        return Epochs(first, whole.links[-_MOST_CHANGES:])


def read_epochs(folder: Path) -> Epochs:
    """Read the earlier members from the folder of a cluster, node or client.

    Raises:
        ClusterError: a file in the folder is missing or invalid.
    """
    file, cluster = folder / EPOCHS_FILE, read_cluster(folder)
    if not file.exists():
        return Epochs(cluster)
    try:
        data = file.read_bytes()
        check_format(json.decode(data, type=dict[str, object]))
        return json.decode(data, type=Epochs)
    except OSError as error:
        raise ClusterError(f"cannot read {file}: {error.strerror}") from None
    except ValueError as error:
        raise ClusterError(f"{file} cannot be used: {error}") from None


def cluster_of(path: Path, epoch: int) -> ClusterDescription:
    """Return the cluster as it was in ``epoch``.

    If the files have no record of that epoch, the current cluster is returned.

    ``path`` is the folder of a cluster, node or client, or a ``cluster.toml``.  Earlier epochs are
    found only in a folder.

    Raises:
        ClusterError: a file is missing or invalid.
    """
    latest = read_cluster(path)
    if latest.epoch == epoch or not path.is_dir():
        return latest
    return read_epochs(path).clusters().get(epoch, latest)


def was_member(folder: Path, key: bytes) -> bool:
    """Return whether the public ``key`` belongs to a member in any epoch recorded in ``folder``."""
    clusters = read_epochs(folder).clusters().values()
    return any(cluster.number_of(key) is not None for cluster in clusters)


def apply_changes(folder: Path, links: Sequence[EpochLink]) -> ClusterDescription:
    """Verify the proofs ``links``, save the new members in ``folder``, and return the new cluster.

    Raises:
        ClusterError: a proof is not valid, or the folder cannot be written.
    """
    before, epochs = read_cluster(folder), read_epochs(folder)
    links = [link for link in links if link.certificate.epoch >= before.epoch]
    clusters = clusters_after(before, links)
    if not clusters:
        return before
    if not 0 <= before.epoch - epochs.first.epoch <= len(epochs.links):
        epochs = Epochs(before)  # Only a newer cluster.toml was copied into the folder.
    known = epochs.links[: before.epoch - epochs.first.epoch]
    write_epochs(folder, epochs.with_links([*known, *links]), clusters[-1])
    return clusters[-1]


def write_epochs(folder: Path, epochs: Epochs, latest: ClusterDescription) -> None:
    """Write ``epochs.json``, and then ``cluster.toml`` with the ``latest`` cluster.

    If the program is killed after the first file, ``cluster.toml`` still has the old members.

    Raises:
        ClusterError: the folder cannot be written.
    """
    try:
        write_file(folder / EPOCHS_FILE, json.encode(epochs).decode() + "\n")
        write_cluster(folder, latest)
    except OSError as error:
        raise ClusterError(f"cannot write {folder}: {error.strerror}") from None


def first_state_of(folder: Path, cluster: ClusterDescription) -> StateFrame:
    """Return the protocol state in which the nodes began the epoch of ``cluster``.

    Raises:
        ClusterError: ``folder`` lacks the proof of the membership change that began the epoch.
    """
    if not cluster.epoch:
        return StateFrame.of(initial(cluster.config, 0))
    epochs = read_epochs(folder)
    if epochs.start is not None and cluster == epochs.first:
        return epochs.start
    before, links = epochs.clusters().get(cluster.epoch - 1), epochs.since(cluster.epoch - 1)
    if before is None or not links:
        raise ClusterError(
            f"{folder / EPOCHS_FILE} does not say how epoch {cluster.epoch} began; copy it from "
            "another node"
        )
    return first_state(before, cluster, links[0].state)

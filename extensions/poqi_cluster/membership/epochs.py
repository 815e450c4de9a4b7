"""``epochs.json``: earlier members, and proofs of the latest 500 membership changes.

An *epoch* is the period between two membership changes.  The earlier members are needed to verify
old certificates.  The proofs let a node or client that was offline catch up with the current
members.  A folder without this file belongs to a cluster that never changed.

Each proof is a certificate in which the old members accept the change.  When a node that was down
reconnects, its peers send it the proofs.  But peers refuse connections from a node that was removed
or has old keys, so such a node requests them over HTTPS, like a client.
"""

import asyncio
import math
from collections.abc import Iterable, Sequence
from pathlib import Path
from ssl import SSLContext

from aiohttp import ClientError, ClientSession, ClientTimeout
from msgspec import Struct, json, structs

from poqi_cluster.certificate import Certificate, CertificateError, result_hash, signers
from poqi_cluster.config import ClusterDescription, Member, NodeFolder, read_cluster, write_cluster
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.membership.changes import ACCEPTED, approved_cluster, change_request
from poqi_cluster.network.names import LONGEST_LOOKUP
from poqi_cluster.network.tls import client_context
from poqi_cluster.network.wire import (
    LARGEST_FRAME,
    MALFORMED,
    MemberChangesFrame,
    StateFrame,
    WireError,
    hashed,
    packed,
)
from poqi_cluster.storage.documents import FORMAT, read_json
from poqi_common.fileio import write_file
from poqi_core import initial
from poqi_core.protocols.new_members import next_epoch


class EpochLink(Struct, frozen=True):
    """Proof of one membership change, which links an epoch to the next.

    Attributes:
        change: the :class:`.MemberChange`, as JSON.
        state: the final protocol state of the old epoch.
        certificate: the signatures of old members, which cover the change and the state.
    """

    change: bytes
    state: StateFrame
    certificate: Certificate

    def after(self, before: ClusterDescription) -> ClusterDescription:
        """Check the proof, and return the cluster after the change.

        Raises:
            ClusterError: the proof is not valid for the cluster ``before``.
        """
        certificate = self.certificate
        try:
            signers(before, certificate)
            is_about_it = certificate.is_about(change_request(self.change)[0])
            state = result_hash(*state_to_sign(self.state)).hex()
        except (CertificateError, *MALFORMED) as error:
            raise ClusterError(f"the membership change is not proved: {error}") from None
        is_about_state = certificate.results[-1:] == (state,)
        if not is_about_it or not is_about_state or certificate.labels != (ACCEPTED,):
            raise ClusterError(
                "the membership change is not proved: the certificate is for a different change "
                "or state"
            )
        return approved_cluster(before, self.change)


def clusters_after(
    before: ClusterDescription, links: Iterable[EpochLink]
) -> tuple[ClusterDescription, ...]:
    """Verify a chain of proofs, and return the cluster after each change.

    ``before`` is the cluster before the first change, and ``links`` are the proofs in order.

    Raises:
        ClusterError: a proof is not valid.
    """
    clusters = [before]
    for link in links:
        clusters.append(link.after(clusters[-1]))
    return tuple(clusters[1:])


def state_to_sign(state: StateFrame) -> tuple[bytes, tuple[int | None, ...]]:
    """Return ``(hash of state, ())``, the form in which nodes sign a protocol state.

    Nodes sign answers as ``(hash of request, labels)``.  A state uses the same form with no labels.
    """
    return hashed(packed(state)), ()


def first_state(
    before: ClusterDescription, cluster: ClusterDescription, last_state: StateFrame
) -> StateFrame:
    """Compute the initial protocol state of a new epoch from ``last_state`` of the old one.

    ``before`` and ``cluster`` describe the old and the new epoch.  Members that stay are matched by
    their keys.
    """
    numbers = {member.key: number for number, member in enumerate(before.members)}
    stays = tuple(numbers.get(member.key) for member in cluster.members)
    state = last_state.state(before.config, 0)
    return StateFrame.of(next_epoch(state, cluster.config, 0, stays))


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
        last_head: the last head that was found of the replaced cluster's history; "" if none was.
    """

    first: ClusterDescription
    links: tuple[EpochLink, ...] = ()
    format: int = FORMAT
    start: StateFrame | None = None
    earlier: Epochs | None = None
    last_head: str = ""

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

    def with_links(self, links: Sequence[EpochLink]) -> Epochs:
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
    return read_json(file, Epochs) if file.exists() else Epochs(cluster)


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


def with_known_history(folder: Path, cluster: ClusterDescription) -> ClusterDescription:
    """Return ``cluster`` with the history that the proofs in ``folder`` show it to have.

    A ``cluster.toml`` to which a client of an earlier release wrote a new epoch lacks the history
    or its limits.

    Raises:
        ClusterError: a file in the folder is missing or invalid.
    """
    if not cluster.epoch:
        return cluster
    proved = read_epochs(folder).clusters().get(cluster.epoch, cluster)
    return cluster.with_history_of(proved)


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
    with trying_to("write", folder):
        write_file(folder / EPOCHS_FILE, json.encode(epochs).decode() + "\n")
        write_cluster(folder, latest)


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


ASK_EVERY = 5.0
"""Seconds between polls for missed membership changes.  A node polls only while it has too few
connected peers to decide anything."""

_PATIENCE = ClientTimeout(total=LONGEST_LOOKUP + 5.0, sock_connect=5.0, sock_read=5.0)
"""Timeouts in seconds for the answer of a node; only the total counts the look-up of its name."""

_MOST_SENT = 16
"""Maximum number of membership change proofs in one frame."""


class _Members(Struct):
    """Response to ``GET /v1/members``."""

    links: tuple[EpochLink, ...]


def proofs_since(epoch: int, epochs: Epochs) -> MemberChangesFrame:
    """Return a frame with proofs of up to 16 membership changes that follow ``epoch``."""
    return MemberChangesFrame(json.encode(epochs.since(epoch)[:_MOST_SENT]))


def read_proofs(frame: MemberChangesFrame, cluster: ClusterDescription) -> Sequence[EpochLink]:
    """Verify and return the proofs of membership changes in a peer's frame.

    ``cluster`` is the cluster before the first of these changes.

    Raises:
        WireError: a proof is not valid.
    """
    try:
        links = json.decode(frame.links, type=tuple[EpochLink, ...])
        clusters_after(cluster, links)
    except (*MALFORMED, ClusterError) as error:
        raise WireError(str(error)) from None
    return links


async def missed_changes(folder: NodeFolder) -> Sequence[EpochLink]:
    """Ask all other members for the membership changes that a node has missed.

    Returns:
        A proof of each missed change; empty if nothing has changed.  Peers may be behind too, so
        the longest valid response is used.
    """
    context = client_context(folder.cluster)
    head = {"Authorization": f"Bearer {folder.token}"}
    async with ClientSession(timeout=_PATIENCE, headers=head, auto_decompress=False) as session:
        others = (one for one in folder.cluster.members if one != folder.member)
        found = await asyncio.gather(*(_ask(session, context, folder, one) for one in others))
    return max(found, key=len, default=())


async def _ask(
    session: ClientSession, context: SSLContext, folder: NodeFolder, member: Member
) -> Sequence[EpochLink]:
    cluster = folder.cluster
    where = f"https://{member.http}/v1/members?since={cluster.epoch}"
    try:
        async with session.get(where, ssl=context, allow_redirects=False) as answer:
            if (answer.content_length or math.inf) > LARGEST_FRAME:
                return ()  # A faulty peer could fill the memory.
            links = json.decode(await answer.read(), type=_Members).links
        clusters_after(cluster, links)
    except (ClientError, OSError, ClusterError, *MALFORMED):
        return ()
    return links

"""Catching up on missed membership changes, and how often a node asks for them.

When a node that was offline reconnects, its peers send it proofs of the changes.  But peers refuse
connections from a node that was removed or has old keys.  Such a node requests the proofs over
HTTPS, like a client.
"""

import asyncio
from collections.abc import Sequence
from ssl import SSLContext

from aiohttp import ClientError, ClientSession, ClientTimeout
from msgspec import MsgspecError, Struct, json

from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import ClusterDescription, Member
from poqi_cluster.members.epochs_file import Epochs
from poqi_cluster.members.node_folder import NodeFolder
from poqi_cluster.members.proof_of_change import EpochLink, clusters_after
from poqi_cluster.network.message_format import MemberChangesFrame, WireError
from poqi_cluster.network.tls import client_context

ASK_EVERY = 5.0
"""Seconds between polls for missed membership changes.  A node polls only while it has too few
connected peers to decide anything."""

_PATIENCE = ClientTimeout(5.0)
"""Timeout in seconds for the answer of a node."""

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
    except (ValueError, RecursionError, ClusterError) as error:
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
    async with ClientSession(timeout=_PATIENCE, headers=head) as session:
        others = (one for one in folder.cluster.members if one != folder.member)
        found = await asyncio.gather(*(_ask(session, context, folder, one) for one in others))
    return max(found, key=len, default=())


async def _ask(
    session: ClientSession, context: SSLContext, folder: NodeFolder, member: Member
) -> Sequence[EpochLink]:
    cluster = folder.cluster
    where = f"https://{member.http}/v1/members?since={cluster.epoch}"
    try:
        async with session.get(where, ssl=context) as answer:
            links = json.decode(await answer.read(), type=_Members).links
        clusters_after(cluster, links)
    except (ClientError, OSError, MsgspecError, ClusterError):
        return ()
    return links

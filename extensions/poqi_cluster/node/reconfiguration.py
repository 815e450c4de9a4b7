"""Vote on a membership change, and prove to others that it was accepted.

Accepting a change is the last decision of an epoch.  Each node collects f+1 signatures as proof,
sends the proof to its peers, and restarts with the new members (:mod:`.service`).

A change is accepted only if enough members will be running afterwards, so a new node may have to
start before it is a member.  Meanwhile it loads its model and answers status requests.
"""

import asyncio
import ssl
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from aiohttp import web
from msgspec import structs

from poqi_cluster.certificate import Certificate
from poqi_cluster.config import NodeFolder, read_cluster
from poqi_cluster.errors import ClusterError, NotYetError
from poqi_cluster.membership.changes import ACCEPTED, approved_part, change_request
from poqi_cluster.membership.epochs import EpochLink
from poqi_cluster.membership.keys import read_new_node
from poqi_cluster.models.worker import Labels, ModelProcess
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.network.sockets import CLOSING, listen_for_clients, listen_for_nodes
from poqi_cluster.network.strangers import Strangers
from poqi_cluster.network.tls import tls_context
from poqi_cluster.network.wire import MALFORMED, StateFrame
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.replies import ClientAnswers
from poqi_cluster.storage.lock import lock_folder
from poqi_core.messages.prediction import ABSTAINS

SENDING_LAST_MESSAGES = 0.05
"""Seconds for which connections stay open after a membership change, so that the last messages
arrive."""


class VotesOnChanges:
    """Votes of a node on membership changes, and the proof of an accepted change."""

    def __init__(
        self,
        folder: NodeFolder,
        core: CoreAndJournal,
        answers: ClientAnswers,
        wake: Callable[[], object],
    ) -> None:
        """Set up a node's voting on membership changes.

        ``wake`` is called as soon as enough nodes have signed the decision about a change.
        """
        self._cluster, self._number = folder.cluster, folder.number
        self._core, self._answers, self._wake = core, answers, wake
        self._certificates: dict[bytes, asyncio.Future[Certificate]] = {}
        """A future for each proposed change, keyed by the hash of the change.

        The future resolves to a certificate once enough nodes have signed the decision.
        """

    def vote(self, name: bytes, change: bytes) -> Labels:
        """Return this node's vote on a membership change: :data:`.ACCEPTED`, or -1 to abstain."""
        try:
            approved = approved_part(self._cluster, change)
        except (ClusterError, *MALFORMED):
            return (ABSTAINS,)
        if name != change_request(approved)[0]:
            return (ABSTAINS,)
        self._core.changes[name] = change
        self._wait(name)
        return (ACCEPTED,)

    def _wait(self, name: bytes) -> None:
        known = self._certificates.get(name)
        if known is None or (known.done() and known.result().labels != (ACCEPTED,)):
            self._certificates[name] = self._answers.wait(name, 1)
            self._certificates[name].add_done_callback(lambda _: self._wake())

    def resume(self) -> None:
        """Begin again to collect signatures if a change is accepted, as after a restart."""
        name = self._decided()
        own = None if name is None else self._answers.remembered(name)
        if name is not None and own is not None:
            self._wait(name)
            self._core.after_flush.append(partial(self._answers.add_signature, self._number, own))
            self._wake()

    def _decided(self) -> bytes | None:
        """Return the hash of the accepted membership change, or None if there is none."""
        decision = self._core.change_decision
        if decision is None:
            return None
        sample = decision.sample
        for part in decision.parts:
            if decision.labels.get(sample) == ACCEPTED and part.request in self._core.changes:
                return part.request
            sample += part.inputs
        return None

    def proof(self) -> Sequence[EpochLink]:
        """Return a tuple with the proof of the accepted change; empty until enough nodes sign."""
        name = self._decided()
        certificate = None if name is None else self._certificates.get(name)
        if name is None or certificate is None or not certificate.done():
            return ()
        if certificate.result().labels != (ACCEPTED,):  # It is of an earlier vote, which failed.
            self.resume()
            return ()
        state = StateFrame.of(self._core.state)
        return (EpochLink(self._core.changes[name], state, certificate.result()),)


_ASK_EVERY = 0.5
"""Seconds between checks of whether the node has become a member."""


def not_approved(folder: Path) -> NotYetError:
    """Return the error for the new node in ``folder``, whose keys are not approved yet."""
    return NotYetError(
        f"the nodes do not know the keys in {folder} yet: a quorum of operators must approve them "
        "first"
    )


def waiting_node(folder: Path, listen: str = "") -> NodeFolder:
    """Read the folder of a new node as if the node were a member of the cluster already.

    ``listen`` is the address at which the node listens; "" for the address in its settings.

    Raises:
        NotYetError: the folder does not say at which address others will reach the node.
        ClusterError: a file in the folder is invalid.
    """
    node, cluster = read_new_node(folder), read_cluster(folder)
    if node is None or not node.file.address:
        raise not_approved(folder)
    number = min(node.file.number, len(cluster.members))
    members = (*cluster.members[:number], node.member, *cluster.members[number + 1 :])
    settings = {**structs.asdict(node.file), "number": number, "listen": listen or node.file.listen}
    return NodeFolder(**settings, path=folder, cluster=structs.replace(cluster, members=members))


async def wait_to_join(
    folder: NodeFolder, model: ModelProcess, update_members: Callable[[], object]
) -> None:
    """Wait until a new node is a member, and answer requests for its status meanwhile.

    Args:
        folder: the folder of the node, read by :func:`.waiting_node`.
        model: the model of the node, which is loaded meanwhile.
        update_members: asks the other nodes who the members are, and raises :class:`.NotYetError`
            as long as this node is not a member.

    Raises:
        ClusterError: the model, a port or a file cannot be used, or the node has left the cluster.
    """
    with lock_folder(folder.path), ExitStack() as closing:
        await model.be_ready()
        for listener in await asyncio.to_thread(listen_for_nodes, folder):
            closing.enter_context(listener)  # Others check that the port is open.
        application = web.Application()
        application.add_routes([web.get("/v1/status", _status), web.get("/health", _health)])
        strangers = Strangers(application)
        runner = web.AppRunner(application, access_log=None, shutdown_timeout=CLOSING)
        await runner.setup()
        context = tls_context(folder, server=True)
        context.verify_mode = ssl.CERT_NONE
        try:
            for listener in await asyncio.to_thread(listen_for_clients, folder):
                await strangers.listen(runner, listener, context)
            LOG.info("waiting to become a member of the cluster")
            while True:
                try:
                    await asyncio.to_thread(update_members)
                except NotYetError:
                    await asyncio.sleep(_ASK_EVERY)
                else:
                    return
        finally:
            await runner.cleanup()


async def _status(request: web.Request) -> web.StreamResponse:
    return web.json_response({"joins": True})


async def _health(request: web.Request) -> web.StreamResponse:
    return web.json_response({"healthy": False}, status=503)

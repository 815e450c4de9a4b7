"""Keep a new node waiting until the cluster accepts it as a member.

A membership change is accepted only if enough members will be running afterwards, so a new node may
have to start before it is a member.  Meanwhile it loads its model and answers status requests, so
that operators can see that it is running.
"""

import asyncio
import logging
import ssl
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from aiohttp import web
from msgspec import structs

from poqi_cluster.errors import NotYetError
from poqi_cluster.members.cluster_file import read_cluster
from poqi_cluster.members.new_keys import read_new_node
from poqi_cluster.members.node_folder import NodeFolder
from poqi_cluster.models.model_process import ModelProcess
from poqi_cluster.network.listening_address import listen_for_clients, listen_for_nodes
from poqi_cluster.network.tls import tls_context
from poqi_cluster.storage.folder_lock import lock_folder

LOG = logging.getLogger("poqi.cluster")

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
        runner = web.AppRunner(application, access_log=None)
        await runner.setup()
        context = tls_context(folder, server=True)
        context.verify_mode = ssl.CERT_NONE
        try:
            for listener in await asyncio.to_thread(listen_for_clients, folder):
                await web.SockSite(runner, listener, ssl_context=context).start()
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

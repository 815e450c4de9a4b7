"""Start nodes, share processor cores among them, and stop on Ctrl-C or a closed terminal.

SIGHUP makes a node reload its settings (:mod:`.signals`).
"""

import asyncio
import os
import signal
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from poqi_cluster.admin.create import adopt_cluster
from poqi_cluster.admin.folders import folders_to_start
from poqi_cluster.admin.signals import end_in_time, handling, reloads_held
from poqi_cluster.client.cluster import Cluster
from poqi_cluster.config import (
    CLUSTER_FILE,
    NODE_FILE,
    NodeFolder,
    read_cluster,
    read_node,
    read_node_file,
)
from poqi_cluster.errors import ClusterError, LeftError, NotYetError
from poqi_cluster.membership.epochs import was_member
from poqi_cluster.membership.keys import NEXT_KEYS, use_next_keys
from poqi_cluster.models.worker import ModelProcess
from poqi_cluster.monitoring.log import LOG, NodeLog
from poqi_cluster.network.sockets import allow_connections, listen_setting
from poqi_cluster.node.reconfiguration import not_approved, wait_to_join, waiting_node
from poqi_cluster.server.routes import HttpApi
from poqi_cluster.server.service import Service
from poqi_cluster.storage.journal import outdated_release
from poqi_cluster.storage.lock import is_running
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import BACKUP_FILE
from poqi_common.resources import cores
from poqi_common.words import counted

_CHECK_EVERY = 0.2
"""Seconds between checks that the started nodes are still running."""


class StartOptions(NamedTuple):
    """Settings with which nodes are started."""

    model_seconds: float
    """Timeout in seconds for one call of a model."""
    listen: str
    """Address at which the node listens; "" for the address in its settings."""
    log_in_json: bool


def start(folder: Path, options: StartOptions) -> Exit:
    """Run a node, or all nodes of a cluster that are on this machine, until they are stopped.

    ``folder`` is the folder of the node or of the cluster.

    Raises:
        CommandError: the folder or the address cannot be used, or the nodes are already running.
        ClusterError: the node cannot run, and its log is not in JSON.
    """
    port = _port_of(options.listen)
    if (folder / NODE_FILE).is_file():
        return _run_node(folder, options)
    nodes = folders_to_start(folder)
    if not nodes and any([*folder.glob(BACKUP_FILE), *folder.glob(f"*/{BACKUP_FILE}")]):
        raise CommandError(
            f"{folder} is a backup, which has no keys.  If all nodes are lost, poqi cluster "
            "recover makes a new cluster from it; if only a few are, use poqi cluster "
            "replace"
        )
    if not nodes and (folder / CLUSTER_FILE).is_file():
        raise CommandError(f"{folder} has no folder of a node; start each node on its own machine")
    if not nodes:
        raise CommandError(
            f"{folder} is not the folder of a cluster; poqi cluster create makes one"
        )
    if port is not None:
        raise CommandError("several nodes cannot listen at one port; name only a host")
    stopped = [node for node in nodes if not is_running(node)]
    if not stopped:
        raise CommandError(f"all nodes of {folder} are already running", Exit.FAILED)
    return _run_all(stopped, options)


def _port_of(listen: str) -> int | None:
    """Return the port in the value of ``--listen``; None if it has only a host.

    Raises:
        CommandError: the value is not valid.
    """
    try:
        return listen_setting(listen)[1]
    except ClusterError as error:
        raise CommandError(f"--listen: {error}") from None


def update_members(folder: Path) -> None:
    """Update the list of members in a node's ``folder``, if the list lacks the node's own key.

    The current list is fetched from the other nodes.  If the node has new keys that the cluster has
    accepted, the node switches to them.

    Raises:
        NotYetError: the cluster has not accepted the node yet.
        LeftError: the node was removed from the cluster.
        ClusterError: a file in the folder is damaged.
    """
    adopt_cluster(folder)
    rotates = (folder / NEXT_KEYS / NODE_FILE).exists()
    own = read_node_file(folder / NEXT_KEYS if rotates else folder)
    if read_cluster(folder).number_of(own.public) is None:
        client = Cluster(folder, own.token, seconds=3.0)
        client.follow()
        client.close()
        if not rotates and client.description.number_of(own.public) is None:
            if was_member(folder, own.public):
                raise LeftError(
                    f"the node of {folder} has left the cluster; poqi cluster add makes a new one"
                )
            raise not_approved(folder)
    use_next_keys(folder)


def _run_node(folder: Path, options: StartOptions) -> Exit:
    """Run a node in this process until it is stopped."""
    import uvloop  # Lazy import: on Windows, an earlier import must fail first, with advice.

    allow_connections()
    log = NodeLog(in_json=options.log_in_json)
    try:
        own, joins = _own_folder(folder, options.listen)
        log.begin(own.number)
        before = outdated_release(own)
        if before is not None:
            LOG.warning(
                "this folder was written by PoQI %s, which can no longer run the node after this "
                "start",
                before,
            )
        cluster = own.cluster
        model = ModelProcess(own.model, options.model_seconds, cluster.classes, cluster.decimals)
        wait = partial(wait_to_join, own, model, partial(update_members, folder)) if joins else None
        uvloop.run(_run_until_signal(partial(Service, folder, model, options.listen), log, wait))
    except ClusterError as error:
        if not log.in_json:
            raise
        log.say(str(error), is_error=True)
        return Exit.FAILED
    return Exit.OK


def _own_folder(folder: Path, listen: str) -> tuple[NodeFolder, bool]:
    """Read a node's folder, after updating its list of members (:func:`update_members`).

    Returns:
        ``(folder, joins)``; ``joins`` is True if the cluster has not accepted the node yet.
    """
    try:
        update_members(folder)
    except NotYetError:
        return waiting_node(folder, listen), True
    return read_node(folder), False


async def _run_until_signal(
    begin: Callable[[], Service], log: NodeLog, wait: Callable[[], Awaitable[None]] | None
) -> None:
    """Run a node until a signal stops it.

    ``begin`` creates the node.  ``wait``, given only for a new node, first waits until the cluster
    accepts it.
    """
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None
    running: asyncio.Future[Service] = loop.create_future()
    reloading = set[asyncio.Task[None]]()

    async def reload() -> None:
        await (await asyncio.shield(running)).reload()  # A node that is starting does so later.

    def begin_reload() -> None:
        reloading.add(begun := asyncio.create_task(reload()))
        begun.add_done_callback(reloading.discard)

    def stop() -> None:
        end_in_time()
        loop.call_soon_threadsafe(task.cancel)

    with (
        handling(stop, partial(loop.call_soon_threadsafe, begin_reload)),
        suppress(asyncio.CancelledError),
    ):
        if wait is not None:
            await wait()
        await _serve(begin(), log, running.set_result)


async def _serve(service: Service, log: NodeLog, started: Callable[[Service], None]) -> None:
    """Run a node, and answer requests of clients, until it is stopped.

    ``started`` is called once, when the node has loaded its model and listens.
    """
    interface = HttpApi(service)
    runner = await interface.open()
    is_first, address, moved = True, service.node.folder.member.http, asyncio.Event()

    def ready() -> None:
        nonlocal is_first, address
        node = service.node
        if is_first:
            where = f"clients at https://{node.folder.member.http}"
            log.say(f"node {node.number}, process {os.getpid()}: {where}")
            started(service)
        else:  # After a membership change the node can have another number, keys and address.
            log.begin(node.number)
            interface.renew()
        if node.folder.member.http != address:
            moved.set()
        is_first, address = False, node.folder.member.http

    async def follow_moves() -> None:
        nonlocal runner
        while await moved.wait():
            moved.clear()
            await runner.cleanup()
            try:
                runner = await interface.open()
                LOG.info("the node has moved: clients at https://%s", address)
            except ClusterError as error:
                LOG.error("%s; the node answers no clients until it is started again", error)
                return

    following = asyncio.create_task(follow_moves())
    try:
        await service.run(ready)
    finally:
        following.cancel()
        await runner.cleanup()


def _run_all(nodes: list[Path], options: StartOptions) -> Exit:
    """Run each node in its own subprocess, and return when all have exited.

    SIGINT and SIGTERM stop all nodes, and SIGHUP is passed on to them.
    """
    values = {
        "--model-seconds": str(options.model_seconds),
        "--listen": options.listen,
        "--log": "json" if options.log_in_json else "text",
    }
    given = [f"{option}={value}" for option, value in values.items() if value]
    command = [sys.executable, "-m", "poqi", "cluster", "start", *given]
    log = NodeLog(in_json=options.log_in_json)
    threads = max(1, cores() // len(nodes))
    log.say(f"starting {counted(len(nodes), 'node')}; Ctrl-C ends them")
    processes, wished = dict[Path, subprocess.Popen[bytes]](), False

    def end() -> None:
        nonlocal wished
        wished = True

    def reload() -> None:
        for process in processes.values():
            process.send_signal(signal.SIGHUP)

    with handling(end, reload):
        environment = {"OMP_NUM_THREADS": str(threads), **os.environ}  # Models share this machine.
        for node in nodes:
            with reloads_held():
                processes[node] = subprocess.Popen([*command, str(node)], env=environment)
        running = dict(processes)
        while running and not wished:
            time.sleep(_CHECK_EVERY)
            for node, process in list(running.items()):
                if process.poll() is not None:
                    del running[node]
                    if not wished and process.returncode:
                        again = f"poqi cluster start {node} starts it again"
                        log.say(f"{node.name} has ended; {again}", is_error=True)
        for process in running.values():
            process.terminate()
        for process in running.values():
            process.wait()
    failed = any(process.returncode for process in processes.values())
    return Exit.FAILED if failed and not wished else Exit.OK

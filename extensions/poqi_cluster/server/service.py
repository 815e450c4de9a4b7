"""Keep a node running across changes of its settings, model or cluster members.

After each membership change, a new :class:`.ClusterNode` takes over.  The model keeps running, and
clients notice nothing.  The service also reloads the node's settings and logs its problems.
"""

import asyncio
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from msgspec import structs

from poqi_cluster.auth import Clients
from poqi_cluster.config import NodeFolder, read_node, read_node_file, write_node_file
from poqi_cluster.errors import ClusterError, LeftError, trying_to
from poqi_cluster.history.pruning import Retention
from poqi_cluster.membership.epochs import ASK_EVERY, apply_changes, missed_changes
from poqi_cluster.membership.keys import use_next_keys
from poqi_cluster.models.worker import ModelProcess
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.server.health import CHECK_EVERY, ProblemDetector, problems_of
from poqi_common.words import without_passwords
from poqi_core.version import __version__


class Service:
    """Long-running node, whose :attr:`node` object is replaced at each membership change.

    Attributes:
        has_stopped: True once :meth:`run` has ended.
    """

    def __init__(self, folder: Path, model: ModelProcess, listen: str = "") -> None:
        """Prepare a node; :meth:`run` starts it.

        The process of ``model`` does not have to be running yet.  ``listen`` is the address at
        which the node listens; "" for the address in ``node.toml``.

        Raises:
            ClusterError: the folder cannot be used, or the node is already running.
        """
        self._path, self._model, self._listen = folder, model, listen
        self._reloading, self.has_stopped = asyncio.Lock(), False
        read = self._read()
        self.clients = Clients(read)
        self.node = self.begin(read)
        self.detector = ProblemDetector(self.node.config.nodes_needed)

    def _read(self) -> NodeFolder:
        """Read the folder of the node again, as its files may have changed."""
        folder = read_node(self._path)
        return structs.replace(folder, listen=self._listen) if self._listen else folder

    def begin(self, folder: NodeFolder) -> ClusterNode:
        """Create the :class:`.ClusterNode` for one epoch.  A membership change needs a new one."""
        return ClusterNode(folder, self._model)

    def status(self) -> NodeStatus:
        """Return the status of the node, with its problems."""
        folder = self.node.folder
        return replace(
            self.node.status(),
            problems=tuple(self.detector.problems.values()),
            release=__version__,
            model=without_passwords(self._model.name),
            listen=folder.listen,
            listen_http=folder.listen_http,
            named_clients=len(self.clients.known.keys() - {""}),
            disk_free_bytes=shutil.disk_usage(folder.path).free,
        )

    async def run(self, ready: Callable[[], None] = lambda: None) -> None:
        """Run the node until it leaves the cluster.

        ``ready`` is called at the start, and after each membership change.

        Raises:
            ClusterError: the model, the port or the disk cannot be used.
        """
        try:
            await self._model.be_ready()
            while True:
                watching = [asyncio.create_task(self._watch()), asyncio.create_task(self._learn())]
                try:
                    links = await self.node.run(ready)
                finally:
                    for task in watching:
                        task.cancel()
                self.node.connections.allow_time_to_reconnect()
                cluster = apply_changes(self._path, links)
                LOG.info("the members have changed; epoch %d begins", cluster.epoch)
                has_moved = use_next_keys(self._path)
                if not has_moved:
                    self._keep_address(self.node.folder)
                before, self.node = self.node, self.begin(self._read())
                self.node.continue_from(before)
        except LeftError as error:
            LOG.warning("%s; the node has stopped", error)
        except ClusterError:
            if self._path.exists():
                raise
            # The command that removes a node also moves its folder, perhaps before the node stops.
            LOG.warning("%s does not exist any more; its node has stopped", self._path)
        finally:
            self.has_stopped = True
            self._model.stop()

    async def reload(self) -> None:
        """Read the settings of the node again, and use its new model and clients.

        If the new settings cannot be used, the node keeps the old ones.
        """
        async with self._reloading:
            try:
                folder = self._read()
                clients = Clients(folder, self.clients)
                if folder.model != self._model.name:
                    await self._change_model(folder)
            except ClusterError as error:
                LOG.error("the new settings cannot be used, so the old ones are kept: %s", error)
                return
        self.clients, listens = clients, self.node.folder
        if self.node.history:
            self.node.history.pruner.limits = Retention.of(folder)
        known = f"model {without_passwords(folder.model)}; clients: {len(clients.known)}"
        LOG.info("the settings were reloaded: %s", known)
        if (folder.listen, folder.listen_http) != (listens.listen, listens.listen_http):
            LOG.warning("restart the node to let it listen at its new address")

    async def _change_model(self, folder: NodeFolder) -> None:
        """Load the model that is set in ``folder``, and use it from now on.

        Raises:
            ClusterError: the model cannot be loaded.
        """
        model = self._model.replaced_by(folder.model, folder.cluster)
        await model.start()
        self._model = model
        await self.node.change_model(model)

    async def _watch(self) -> None:
        """Log each problem of the node when it begins, and when it is over."""
        self.detector = ProblemDetector(self.node.config.nodes_needed)
        while True:
            await asyncio.sleep(CHECK_EVERY)
            self.node.lag.check()
            found, unreached = problems_of(self.node), self.node.connections.unreached
            for line in self.detector.check(self.node.status(), found, unreached):
                LOG.warning("%s", line)

    async def _learn(self) -> None:
        """Poll the peers for missed membership changes while too few peers are connected."""
        while True:
            await asyncio.sleep(ASK_EVERY)
            if self.node.connections.taking_part < self.node.config.nodes_needed:
                links = await missed_changes(self.node.folder)
                if links:
                    self.node.end_epoch(links)

    def _keep_address(self, before: NodeFolder) -> None:
        """Preserve the node's listening address across a membership change.

        An operator may have set this address by editing the node's copy of
        ``cluster.toml``.  A membership change overwrites that file, which would lose the edit.  So
        this method copies an edited address to ``node.toml``.

        ``before`` is the node's folder as read before the change.

        Raises:
            ClusterError: a file is invalid, or cannot be written.
        """
        known, own = read_node(self._path).member, before.member
        if before.listen or (known.address, known.http) == (own.address, own.http):
            return
        file = structs.replace(read_node_file(self._path), listen=own.address, listen_http=own.http)
        with trying_to("write", self._path):
            write_node_file(self._path, file)
        LOG.info("node.toml now says that the node listens at %s and %s", own.address, own.http)

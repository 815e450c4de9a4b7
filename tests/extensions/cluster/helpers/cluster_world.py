"""A cluster in one process, for tests: real connections, journals and signatures.

The models are fake: they label an input with its first number, unless a test sets the answer.
"""

import asyncio
import socket
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cache, partial
from itertools import cycle
from pathlib import Path

import numpy as np
import pytest
import uvloop

import poqi_traces
from poqi_cluster.admin.create import create
from poqi_cluster.certificate import Certificate
from poqi_cluster.config import NodeFolder
from poqi_cluster.inputs import Inputs
from poqi_cluster.models.labels import Labels
from poqi_cluster.models.worker import ModelProcess
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.server.service import Service
from poqi_cluster.storage.export import trace_of
from poqi_cluster.storage.journal import entries
from poqi_cluster.storage.records import MessageEntry

PATIENCE = 240.0
"""Timeout in seconds for anything that a test waits for; generous, as the machine can be busy."""

_PORTS = 400
"""Number of ports that each test process reserves."""


def inputs(*labels: int) -> Inputs:
    """Return inputs that :class:`QuickModel` classifies as ``labels`` by default."""
    return np.array([[label, 7] for label in labels], np.uint8)


class QuickModel(ModelProcess):
    """Model that answers at once; a test can set ``answer`` to replace its labels."""

    def __init__(self) -> None:
        super().__init__("")
        self.answer: Labels | str | None = None
        self.seconds = 0.0

    async def start(self) -> None:
        """Do nothing, as there is nothing to load."""

    async def classify(self, inputs: Inputs) -> Labels | str:
        """Return the first number of each input as its label."""
        await asyncio.sleep(self.seconds)
        try:
            return self.answer or tuple(int(row[0]) for row in inputs)
        except (IndexError, TypeError, ValueError) as error:
            return str(error)


@cache
def _own_ports() -> tuple[socket.socket, Iterator[int]]:
    """Reserve a range of ports, since other processes may run tests at the same time.

    Returns ``(socket, ports)``: a socket on the first port, which marks the range as taken, and an
    endless cycle of the remaining ports.
    """
    for first in range(20_000, 32_000, _PORTS):
        # Taking the port is the check, since another process could come between two steps.
        with suppress(OSError):
            mark = socket.create_server(("127.0.0.1", first))
            return mark, cycle(range(first + 1, first + _PORTS))
    raise AssertionError("there is no free range of ports")


def free_port(ports: int) -> int:
    """Return the first of ``ports`` consecutive free ports."""
    _, own = _own_ports()
    for _ in range(_PORTS):
        found = [next(own) for _ in range(ports)]
        if found[-1] - found[0] == ports - 1 and all(map(_is_free, found)):
            return found[0]
    raise AssertionError("there is no free port")


def _is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


class SteadyTimer:
    """Timer that counts steps of 20 ms, so that a stall of this process is one step at most.

    All nodes of a test stall together.  With real timers, a busy machine would make leaders give up
    on votes that are merely waiting to be read.
    """

    def __init__(self, seconds: float, call: Callable[[], object]) -> None:
        self._left, self._call = seconds, call
        self._step()

    def _step(self) -> None:
        seconds, self._left = min(self._left, 0.02), self._left - 0.02
        following = self._step if self._left > 0 else self._call
        self.cancel = asyncio.get_running_loop().call_later(seconds, following).cancel


class LabService(Service):
    """Node whose messages to other nodes go through :meth:`Lab.send`, which can hold them back."""

    def __init__(self, lab: Lab, number: int, folder: Path) -> None:
        self._lab, self._number = lab, number
        super().__init__(folder, lab.models[number])

    def begin(self, folder: NodeFolder) -> ClusterNode:
        """Create the node, which sends all its messages through :meth:`Lab.send`."""
        node, send = super().begin(folder), self._lab.send
        connections = node.connections
        monkeypatch = pytest.MonkeyPatch()  # The node is discarded, so nothing is undone.
        monkeypatch.setattr(connections, "send", partial(send, connections.send, self._number))
        monkeypatch.setattr(
            connections, "send_long", partial(send, connections.send_long, self._number)
        )
        # By default a new model gets four seconds.
        monkeypatch.setattr(node._requests.model_queue, "_seconds", 0.2)
        if isinstance(asyncio.get_running_loop(), uvloop.Loop):  # The clock is not controlled.
            monkeypatch.setattr(node._timers, "_call_later", SteadyTimer)
        self._lab.on_node(node)
        return node


class Lab:
    """Test cluster whose nodes can be killed, partitioned and restarted.

    Attributes:
        on_node: gets each new node object, after a start and after a membership change.
    """

    def __init__(self, folder: Path) -> None:
        self.on_node: Callable[[ClusterNode], object] = lambda node: None
        self.folder = folder
        if not folder.exists():
            create(folder, ["127.0.0.1"] * 4, [""] * 4, 1, (), free_port(8))
        self.models = [QuickModel() for _ in range(5)]
        self.services: dict[int, Service] = {}
        self._apart: set[int] = set()
        self._held: list[Callable[[], None]] = []
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._listens: dict[int, asyncio.Event] = {}

    @property
    def nodes(self) -> dict[int, ClusterNode]:
        """The running nodes."""
        return {number: service.node for number, service in self.services.items()}

    def start(self, *numbers: int, folder: Path | None = None) -> None:
        """Start the nodes ``numbers``; ``folder`` overrides the folder of a single node."""
        for number in numbers:
            service = LabService(self, number, folder or self.folder / f"node{number}")
            self.services[number] = service
            listens = self._listens[number] = asyncio.Event()
            self._tasks[number] = asyncio.create_task(service.run(listens.set))

    def send(self, send: Callable[..., None], sender: int, peer: int, *what: object) -> None:
        """Send a message to the node ``peer``, or hold it back until a partition heals.

        A message across the partition is delayed rather than lost, as with TCP.

        Args:
            send: the function that really sends the message.
            sender: the number of the node that sends it.
            peer: the number of the node that gets it.
            what: the message, and other arguments of ``send``.
        """
        if (sender in self._apart) == (peer in self._apart):
            send(peer, *what)
        else:
            self._held.append(partial(send, peer, *what))

    def partition(self, *numbers: int) -> None:
        """Partition the network between the nodes ``numbers`` and all other nodes."""
        self._apart = set(numbers)

    def heal(self) -> None:
        """End the partition, and deliver all messages that were sent meanwhile."""
        self._apart = set()
        held, self._held = self._held, []
        for send in held:
            send()

    async def kill(self, *numbers: int) -> None:
        """Stop nodes at once, like killed processes; what is not on the disk is lost."""
        for number in numbers:
            # Wait until the node listens: if cancelled earlier, asyncio would leak its port.
            listens = asyncio.create_task(self._listens[number].wait())
            await asyncio.wait([listens, self._tasks[number]], return_when="FIRST_COMPLETED")
            listens.cancel()
            self._tasks[number].cancel()
            with suppress(asyncio.CancelledError):
                await self._tasks[number]
            del self._tasks[number], self.services[number]

    async def connected(self) -> None:
        """Wait until all running nodes are connected to each other."""
        await self.until(
            lambda: all(
                node.connections.connected == set(self.nodes) - {number}
                for number, node in self.nodes.items()
            )
        )

    async def greeted(self) -> None:
        """Wait until all running nodes have handled the first frames of each other.

        Among these is a node's list of waiting requests.  If it came later, it would withdraw a
        request that a test has sent in the name of that node.
        """
        await self.until(
            lambda: all(
                node._journal_check._answered >= set(self.nodes) - {number}
                for number, node in self.nodes.items()
            )
        )

    async def until(self, holds: Callable[[], object]) -> None:
        """Wait until ``holds`` returns a true value; fail if a node fails or it takes too long."""
        async with asyncio.timeout(PATIENCE):
            while not holds():
                self.raise_errors()
                await asyncio.sleep(0.01)

    def raise_errors(self) -> None:
        """Raise the error of a node that has failed."""
        for task in self._tasks.values():
            if task.done() and not task.cancelled():
                task.result()

    async def ask(self, *labels: int, at: int = 0) -> Certificate:
        """Send a request to the node ``at``, and check that the answer contains ``labels``.

        The request has an input for each label, and all models give this label to the input by
        default.
        """
        asked = self.nodes[at].classify(inputs(*labels))
        certificate = await asyncio.wait_for(asyncio.shield(asked), PATIENCE)
        assert certificate.labels == labels
        return certificate

    async def caught_up(self) -> None:
        """Wait until all nodes have caught up to the same sample."""
        await self.until(lambda: len({node.state.sample for node in self.nodes.values()}) == 1)

    async def stop(self) -> None:
        """Stop all nodes."""
        await self.kill(*self.nodes)


def run_lab(
    folder: Path,
    scenario: Callable[[Lab], Coroutine[None, None, None]],
    nodes=range(4),
    run=uvloop.run,
) -> Path:
    """Run the test function ``scenario`` with a cluster, and return the folder of the cluster.

    The cluster has four nodes, and those in ``nodes`` are started first.  ``run`` runs the
    event loop.
    """

    async def whole() -> None:
        lab.start(*nodes)
        try:
            await lab.connected()
            await lab.greeted()
            await scenario(lab)
        finally:
            await lab.stop()

    lab = Lab(folder / "lab")
    # Use a new thread, since browser tests can leave a running event loop in this one.
    with ThreadPoolExecutor(1) as executor:
        executor.submit(run, whole()).result()
    return lab.folder


def check_journals(folder: Path) -> None:
    """Check the journals of all nodes: no property is violated, and no node is proved faulty."""
    trace = trace_of(folder)
    assert trace.breach is None
    assert trace.byzantine == ()
    assert poqi_traces.blame(trace) == ()


def has_signed(journal: Path, node: int, sample: int) -> bool:
    """Return whether a journal on disk contains labels for ``sample``, signed by ``node``."""
    return any(
        isinstance(entry, MessageEntry)
        and entry.sender == node
        and (entry.frame.kind, entry.frame.sample) == ("SignedPrediction", sample)
        for entry in entries(journal)
    )

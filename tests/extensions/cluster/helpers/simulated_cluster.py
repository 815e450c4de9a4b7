"""A cluster with a controlled clock and a network in memory; journals and signatures are real.

The clock jumps to the next timer whenever all nodes wait, and computing takes almost no time.  So a
test can assert how long an answer takes, however busy the machine is.
"""

import asyncio
import math
import os
import selectors
import time
from collections import Counter, defaultdict, deque
from contextvars import ContextVar
from functools import partial
from itertools import permutations
from typing import NamedTuple

import pytest

from poqi_cluster.history.keeper import HistoryKeeper
from poqi_cluster.models import worker
from poqi_cluster.network import transport
from poqi_cluster.network.wire import WireError
from poqi_cluster.node import loop
from poqi_cluster.server import service
from tests.extensions.cluster.helpers.cluster_world import run_lab

_PASS = 0.000_01
"""Seconds that one pass of the event loop takes, so that a loop that never waits ends too."""

MACHINE = ContextVar("machine", default=None)
"""The number of the node whose code is running; its tasks and timers inherit it."""


def on_machine(number, call, *arguments):
    """Call a function of the node ``number``, so that it sees the clock and disk of that node."""
    token = MACHINE.set(number)
    try:
        return call(*arguments)
    finally:
        MACHINE.reset(token)


class Clock(selectors.DefaultSelector):
    """Selector that advances the time instead of waiting, and counts the passes of its loop."""

    now, passes = 1000.0, 0

    def select(self, timeout=None):
        assert timeout is not None, "all tasks wait forever"
        self.now += max(timeout, _PASS)
        self.passes += 1
        return super().select(0)


class Network:
    """Delivers frames in order, after ``latency`` seconds.

    As between real nodes, each ``(sender, peer)`` has a connection of its own, which needs the same
    epoch at both ends.

    Attributes:
        tamper: gets ``(sender, peer, data)``, and returns the frames that are sent instead.
        on_refusal: gets ``(sender, peer, error)`` for each frame that a node refuses.
        on_flush: gets the descriptor of each file for which a node waits for the disk.
        bytes_per_second: the speed of a frame above 64 KiB, which shorter frames overtake.
        clock_errors: node -> the seconds by which the time of day is wrong :func:`on_machine`.
    """

    def __init__(self):
        self.clock, self.latency, self.ends = Clock(), 0.001, {}
        self.tamper = lambda sender, peer, data: [data]
        self.on_refusal = lambda sender, peer, error: None
        self.on_flush = lambda descriptor: None
        self.bytes_per_second = math.inf
        self.clock_errors = {}
        self._began = float(int(time.time()))
        self._on_the_way = deque()
        self._silent = Counter()
        """Connection -> the number of cuts that hold up its frames, unnoticed so far."""
        self._held_up = defaultdict(list)
        self._down = Counter()
        """Connection -> the number of cuts that have broken it."""
        self._breaks = Counter()
        """Connection -> how often it has broken, and lost the frames on their way."""

    def true_time(self):
        """Return the seconds since 1970."""
        return self._began + self.clock.now - Clock.now

    def time_of_day(self):
        """Return the seconds since 1970 by the clock of the node whose code is running."""
        return self.true_time() + self.clock_errors.get(MACHINE.get(), 0)

    def send(self, sender, peer, data):
        """Send a frame as it is; it is lost if the node ``peer`` stops before it arrives."""
        pair = sender, peer
        if peer in self.ends and not self._down[pair]:
            self._on_the_way.append((pair, self._breaks[pair], self.ends[peer], data))
            asyncio.get_running_loop().call_later(self.latency, self._deliver_next)

    def _deliver_next(self):
        self._deliver(*self._on_the_way.popleft())

    def _deliver(self, pair, breaks, end, data):
        sender, peer = pair
        if self._silent[pair]:
            self._held_up[pair].append((breaks, end, data))
        elif self.ends.get(peer) is end and self._breaks[pair] == breaks:
            try:
                on_machine(peer, end._receive, sender, data)
            except WireError as error:
                self.on_refusal(sender, peer, error)

    async def cut(self, pairs, seconds, noticed_after):
        """Let nothing through the connections ``pairs`` for some ``seconds``.

        As with TCP, the frames are only late if the cut ends before it is noticed.
        """
        self._silent.update(pairs)
        await asyncio.sleep(min(seconds, noticed_after))
        if seconds > noticed_after:
            self._breaks.update(pairs)
            self._down.update(pairs)
            self.connect()
            await asyncio.sleep(seconds - noticed_after)
            self._down.subtract(pairs)
        self._silent.subtract(pairs)
        for pair in pairs:
            for frame in self._held_up.pop(pair, ()):
                self._deliver(pair, *frame)
        self.connect()

    def connect(self):
        """Close and open connections, as nodes have come and gone, and tell the nodes."""
        for sender, end in list(self.ends.items()):
            for peer, link in list(end.links.items()):
                is_gone = self.ends.get(peer) is not link.end and not self._silent[sender, peer]
                if is_gone or self._down[sender, peer]:
                    del end.links[peer]
                    on_machine(sender, end._changed, peer)
        opened = [pair for pair in permutations(self.ends, 2) if self._open(*pair)]
        for sender, peer in opened:
            on_machine(sender, self.ends[sender]._changed, peer)

    def _open(self, sender, peer):
        """Try to open a connection; a peer in an earlier epoch gets the proofs of the changes."""
        end, other = self.ends[sender], self.ends[peer]
        if peer in end.links or self._silent[sender, peer]:
            return False
        if not (end.knows(other) and other.knows(end)):
            return False
        if end._epoch == other._epoch:
            end.links[peer] = _Link(other, set())
        elif end._epoch > other._epoch:
            for data in self.tamper(sender, peer, end._missed_changes(other._epoch)):
                self.send(sender, peer, data)
        return peer in end.links


class _Link(NamedTuple):
    """An open connection to the other ``end``, with the keys of its ``transfers`` in progress."""

    end: _Connections
    transfers: set


class _Connections(transport.Connections):
    def __init__(self, network, folder, *callbacks):
        super().__init__(folder, *callbacks)
        self._network, self._number = network, folder.number
        self.links = {}

    def knows(self, other):
        """Return whether TLS would accept the ``other`` end."""
        return self._folder.cluster.number_of(other._folder.member.key) is not None

    async def open(self):
        self._network.ends[self._number] = self
        self._network.connect()

    async def close(self):
        self.links = {}
        self._network.ends.pop(self._number, None)
        self._network.connect()

    @property
    def connected(self):
        return set(self.links)

    @property
    def incoming(self):
        links = {peer: end.links.get(self._number) for peer, end in self._network.ends.items()}
        return {peer for peer, link in links.items() if link and link.end is self}

    def send(self, peer, frame, at_once=True):
        link = self.links.get(peer)
        for data in self._network.tamper(self._number, peer, frame) if link else ():
            if self._network.ends.get(peer) is link.end:
                self._network.send(self._number, peer, data)

    def send_long(self, peer, key, frames):
        if peer in self.links and not self.is_sending(peer, key):
            self.links[peer].transfers.add(key)
            self._transfer(self.links[peer], peer, key, iter(frames))

    def _transfer(self, link, peer, key, frames, *sent):
        if self.links.get(peer) is not link:
            return
        for frame in sent:
            _Connections.send(self, peer, frame)
        for frame in frames:
            seconds = len(frame) / self._network.bytes_per_second
            if len(frame) > transport.PIECE and seconds:
                later = asyncio.get_running_loop().call_later
                later(seconds, self._transfer, link, peer, key, frames, frame)
                return
            _Connections.send(self, peer, frame)
        link.transfers.remove(key)

    def is_sending(self, peer, key):
        return peer in self.links and key in self.links[peer].transfers


async def _no_changes(folder):
    return ()


def run_simulated(folder, scenario, nodes=range(4)):
    """Do as :func:`.run_lab` does, but with a controlled clock; ``lab.network`` is the network."""
    network = Network()

    def run(whole):
        with asyncio.Runner(loop_factory=partial(asyncio.SelectorEventLoop, network.clock)) as one:
            one.run(whole)

    async def with_network(lab):
        lab.network = network
        await scenario(lab)

    with pytest.MonkeyPatch.context() as patch:
        for module in time, transport, worker:
            patch.setattr(module, "monotonic", lambda: network.clock.now)
        patch.setattr(time, "time", network.time_of_day)
        # The search for damage is paced by the real time that it takes.
        patch.setattr(HistoryKeeper, "find_damage", lambda _: asyncio.Event().wait())
        patch.setattr(service, "missed_changes", _no_changes)  # It would use a real connection.
        patch.setattr(loop, "Connections", partial(_Connections, network))
        patch.setattr(os, "fdatasync", lambda descriptor: network.on_flush(descriptor))
        return run_lab(folder, with_network, nodes, run)

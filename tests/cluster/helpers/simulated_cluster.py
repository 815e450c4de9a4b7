"""A cluster with a controlled clock and a network in memory; journals and signatures are real.

The clock jumps to the next timer whenever all nodes wait, and computing takes almost no time.  So a
test can assert how long an answer takes, however busy the machine is.
"""

import asyncio
import math
import os
import selectors
import time
from collections import deque
from contextlib import suppress
from functools import partial

import pytest
from cluster_world import run_lab

from poqi_cluster.history.keeper import HistoryKeeper
from poqi_cluster.models import worker
from poqi_cluster.network import transport
from poqi_cluster.network.wire import WireError
from poqi_cluster.node import loop, replies
from poqi_cluster.server import service

_PASS = 0.000_01
"""Seconds that one pass of the event loop takes, so that a loop that never waits ends too."""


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

    Attributes:
        tamper: gets ``(sender, peer, data)``, and returns the frames that are sent instead.
        bytes_per_second: the speed of a frame above 64 KiB, which shorter frames overtake.
    """

    def __init__(self):
        self.clock, self.latency, self.ends = Clock(), 0.001, {}
        self.tamper = lambda sender, peer, data: [data]
        self.bytes_per_second = math.inf
        self._on_the_way = deque()

    def send(self, sender, peer, data):
        """Send a frame as it is; it is lost if the node ``peer`` stops before it arrives."""
        if peer in self.ends:
            self._on_the_way.append((sender, peer, self.ends[peer], data))
            asyncio.get_running_loop().call_later(self.latency, self._deliver)

    def _deliver(self):
        sender, peer, end, data = self._on_the_way.popleft()
        if self.ends.get(peer) is end:
            with suppress(WireError):
                end._receive(sender, data)


class _Connections(transport.Connections):
    def __init__(self, network, folder, *callbacks):
        super().__init__(folder, *callbacks)
        self._network, self._number = network, folder.number
        self._transfers = set()

    async def open(self):
        self._network.ends[self._number] = self
        for peer in self.connected:
            self._changed(peer)
            self._network.ends[peer]._changed(self._number)

    async def close(self):
        peers = self.connected
        self._network.ends.pop(self._number, None)
        for peer in peers:
            self._network.ends[peer]._changed(self._number)

    @property
    def connected(self):
        ends = self._network.ends
        return ends.keys() - {self._number} if ends.get(self._number) is self else set()

    incoming = connected

    def understands(self, peer, format):
        return peer in self.connected

    def send(self, peer, frame, at_once=True):
        if peer in self.connected:
            for data in self._network.tamper(self._number, peer, frame):
                self._network.send(self._number, peer, data)

    def send_long(self, peer, key, frames):
        if peer in self.connected and not self.is_sending(peer, key):
            self._transfers.add((peer, key))
            self._transfer(peer, key, iter(frames))

    def _transfer(self, peer, key, frames, *sent):
        for frame in sent:
            _Connections.send(self, peer, frame)
        for frame in frames if peer in self.connected else ():
            seconds = len(frame) / self._network.bytes_per_second
            if len(frame) > transport.PIECE and seconds:
                later = asyncio.get_running_loop().call_later
                later(seconds, self._transfer, peer, key, frames, frame)
                return
            _Connections.send(self, peer, frame)
        self._transfers.remove((peer, key))

    def is_sending(self, peer, key):
        return (peer, key) in self._transfers


async def _no_changes(folder):
    return ()


def run_simulated(folder, scenario, nodes=range(4)):
    """Do as :func:`.run_lab` does, but with a controlled clock; ``lab.network`` is the network."""
    network, began = Network(), float(int(time.time()))

    def run(whole):
        with asyncio.Runner(loop_factory=partial(asyncio.SelectorEventLoop, network.clock)) as one:
            one.run(whole)

    async def with_network(lab):
        lab.network = network
        await scenario(lab)

    with pytest.MonkeyPatch.context() as patch:
        for module in time, transport, replies, worker:
            patch.setattr(module, "monotonic", lambda: network.clock.now)
        patch.setattr(time, "time", lambda: began + network.clock.now - Clock.now)
        # The search for damage is paced by the real time that it takes.
        patch.setattr(HistoryKeeper, "find_damage", lambda _: asyncio.Event().wait())
        patch.setattr(service, "missed_changes", _no_changes)  # It would use a real connection.
        patch.setattr(loop, "Connections", partial(_Connections, network))
        patch.setattr(os, "fdatasync", lambda _: None)
        return run_lab(folder, with_network, nodes, run)

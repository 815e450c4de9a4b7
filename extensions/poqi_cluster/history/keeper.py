"""Keep the history in a running node: write it, get its head signed, fill, check and prune it."""

import asyncio
import math
import time
from collections.abc import Callable
from contextlib import suppress

from poqi_cluster.config import NodeFolder
from poqi_cluster.decision import Answers, DecidedBatch
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.clock import ClusterClock
from poqi_cluster.history.damage import checked_parts
from poqi_cluster.history.heads import HeadSigning
from poqi_cluster.history.pruning import Pruner, Retention
from poqi_cluster.history.recorder import Recorder
from poqi_cluster.history.transfer import Transfer
from poqi_cluster.monitoring.metrics import HistoryStatus
from poqi_cluster.network.transport import Connections
from poqi_cluster.network.wire import (
    ClockFrame,
    EntriesFrame,
    FetchEntriesFrame,
    HeadFrame,
    HeadSignatureFrame,
)
from poqi_common.words import counted
from poqi_traces.text.words import node_names

HistoryFrame = HeadFrame | HeadSignatureFrame | FetchEntriesFrame | EntriesFrame | ClockFrame
"""Any message about the history."""

_SAVE_EVERY = 1.0
"""Seconds between two writes of the history, and between two heads."""

_SIGNING, _LOOK_EVERY = 2.0, 0.02
"""Seconds for which an auditor's request waits for the peers' signatures, and between two looks."""

_SHORT_GAP = 3.0
"""Seconds for which a healthy node may lack entries: under load it fetches one now and then."""

_CHECKING, _CHECKED_AT_ONCE = 0.003, 16
"""Share of the time in which a node looks for damage in its file, and the number of parts that it
checks without a pause when it starts."""


class HistoryKeeper:
    """The history of a node during one epoch, with its part in the peers' histories."""

    def __init__(
        self, folder: NodeFolder, connections: Connections, decided: Callable[[], int]
    ) -> None:
        """Open the history in a folder that the caller has locked.

        ``decided`` returns the number of the next sample that the node is to decide.

        Raises:
            ClusterError: the file cannot be used.
        """
        self.recorder, self.clock = Recorder(folder), ClusterClock(folder.cluster, connections)
        self.pruner = Pruner(self.recorder.store, Retention.of(folder))
        self._heads = HeadSigning(folder, self.recorder, connections, self.clock)
        self._transfer = Transfer(folder, self.recorder, connections, self._heads.shown)
        self._faults, self._decided = folder.cluster.faults, decided
        self._may_lack = asyncio.Event()
        self._whole_at, self._damage = -math.inf, ""

    @property
    def _has_gap(self) -> bool:
        return self.recorder.has_gap or self.recorder.store.end.sample < self._decided()

    def status(self) -> HistoryStatus:
        """Return how much of the history the node has."""
        store, stored = self.recorder.store, 0
        with suppress(ClusterError):
            stored = store.size_in_bytes()
        return HistoryStatus(
            *(store.end.origin, self.recorder.size, self._heads.signed),
            *(store.first_leaf, store.first_body, self._has_gap),
            bytes=stored,
            head_age_seconds=round(self._heads.age, 3),
            days=self.pruner.limits.days,
            gigabytes=self.pruner.limits.gigabytes,
        )

    @property
    def is_sound(self) -> bool:
        """Whether the node records what it decides, in a file in which it has found no damage."""
        lacks = self._has_gap and time.monotonic() > self._whole_at + _SHORT_GAP
        is_outvoted = len(self._heads.differing) > self._faults
        return not (lacks or is_outvoted or self._damage or self.recorder.store.is_lost)

    @property
    def problem(self) -> str:
        """What is wrong with the history; "" if nothing is."""
        store, size = self.recorder.store, self.recorder.size
        if self._heads.differing:
            return (
                f"its history differs from that of {node_names(sorted(self._heads.differing))}; "
                "poqi cluster audit says which is wrong"
            )
        if store.is_lost:
            return f"{store.path} was deleted or replaced; restart the node to fetch it again"
        if self._damage:
            return f"{self._damage}; stop the node, move the file away, and start it again"
        sizes = (head.size for head in self._heads.shown.values())
        if self._has_gap and max(sizes, default=0) <= size:
            return (
                f"its history ends after {counted(size, 'entry')}, and no other node has the "
                "next; start a node that has it, or begin another: poqi cluster history --start"
            )
        return "" if self.is_sound else "it records nothing until it has fetched what it lacks"

    def record(self, decision: DecidedBatch, answers: Answers) -> None:
        """Add a decision whose requests are known; nodes sign its ``answers``."""
        self.recorder.record(decision, answers)
        self._heads.answer()

    def connect(self, peer: int) -> None:
        """Show the head to a newly connected peer, and sign the one that it has shown."""
        self.clock.tell(peer)
        self._heads.show(peer, is_whole=not self._has_gap)
        self._heads.answer()
        self._may_lack.set()

    def receive(self, peer: int, frame: HistoryFrame) -> None:
        """Handle the message of a peer.

        Raises:
            WireError: no honest node sends such a message.
        """
        match frame:
            case HeadFrame():
                self._heads.receive_head(peer, frame)
                if self._has_gap:
                    self._may_lack.set()
            case ClockFrame():
                self.clock.receive(peer, frame)
            case HeadSignatureFrame():
                self._heads.receive_signature(peer, frame)
            case FetchEntriesFrame():
                self._transfer.serve(peer, frame)
            case EntriesFrame():
                self._transfer.receive(peer, frame)

    async def maintain(self) -> None:
        """Write and prune the history and show its head, until the task is cancelled.

        Raises:
            ClusterError: the disk is full or fails.
        """
        while True:
            is_whole = not self._has_gap
            self._whole_at = time.monotonic() if is_whole else self._whole_at
            # Peers need the commits of the entries that no checkpoint covers.  The last entry stays
            # whole, as the next one is checked against it.
            prunable = min(self._heads.signed, self.recorder.size - 1)
            now = self.clock.now() if is_whole and self.clock.is_confirmed else None
            self.pruner.prune(prunable, now)
            self.clock.tell()
            self._heads.show(is_whole=is_whole)
            await asyncio.sleep(_SAVE_EVERY)
            self._may_lack.set()

    async def find_damage(self) -> None:
        """Read the file again and again, in a small share of the time, until the task is cancelled.

        Damage is reported until the whole file was read without finding any.
        """
        store, hurried = self.recorder.store, _CHECKED_AT_ONCE
        while True:
            began = time.thread_time()
            try:
                for times in checked_parts(store.path, store.saved):
                    store.set_times(times)
                    hurried, spent = hurried - 1, time.thread_time() - began
                    await asyncio.sleep(spent if hurried > 0 else spent / _CHECKING)
                    began = time.thread_time()
                self._damage = ""
            except ClusterError as error:
                self._damage = str(error)
            hurried = 0
            await asyncio.sleep(max(1.0, (time.thread_time() - began) / _CHECKING))

    async def fill_gaps(self) -> None:
        """Fetch the entries that peers have and this node lacks, until the task is cancelled."""
        while True:
            await self._may_lack.wait()
            self._may_lack.clear()
            while await self._transfer.fetch():
                self._heads.answer()
                await self._transfer.complete_tiles()
            await self._transfer.complete_tiles()  # A stored history may lack some tiles.

    async def sign_all(self) -> None:
        """Try for a moment to get a checkpoint of all entries so far."""
        size = self.recorder.size
        self._heads.show(is_whole=not self._has_gap)
        with suppress(TimeoutError):
            async with asyncio.timeout(_SIGNING):
                while self._heads.signed < size:
                    await asyncio.sleep(_LOOK_EVERY)

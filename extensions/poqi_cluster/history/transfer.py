"""Fetch the entries that a node's history lacks from its peers, while the node votes.

The node asks one peer at a time for the entries after its last one.  It checks the signatures and
labels of each (:mod:`.entry`), and takes those for which an honest member vouches
(:func:`.ledger.taken`).  It does without pruned entries only if more than f peers say that
they have pruned them, so a liar cannot make it forget any.  It then asks for the hashes that its
upper tiles lack, and takes them if they lead to the hashes that it has.
"""

import asyncio
import math
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property

from msgspec import structs

from poqi_cluster.config import NodeFolder
from poqi_cluster.errors import ClusterError
from poqi_cluster.history import ledger
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.entry import CheckedEntry, DecisionBody, EntryChecker, time_of
from poqi_cluster.history.ledger import Offer, Span, Tree, spans
from poqi_cluster.history.recorder import Recorder
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.history.tree import SHA256, TILE, read_leaf
from poqi_cluster.membership.epochs import read_epochs
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.network.transport import Connections
from poqi_cluster.network.wire import (
    HASH_BYTES,
    EntriesFrame,
    FetchEntriesFrame,
    HeadFrame,
    WireError,
    packed,
)

_MOST_ENTRIES, _MOST_BARE, _MOST_BYTES = 32, 1024, 1 << 17
"""Limits of one transfer, so that checking it does not hold up a vote: the number of entries, the
number of leaves whose bodies are pruned, and the bytes."""

_PATIENCE = 3.0
"""Seconds after which a node asks another peer."""

_ASK_AGAIN = 10.0
"""Seconds after which a node asks the same peer again for the hashes of a tile."""


def entries_after(store: HistoryStore, size: int) -> EntriesFrame:
    """Return the next entries for a peer whose history has ``size`` entries.

    Raises:
        ClusterError: the history cannot be read or written.
    """
    store.save()
    first, signed = max(size, store.first_leaf), 0
    with suppress(ValueError):
        signed = SignedHead.of(store.checkpoint).head.size
    end = first + _MOST_ENTRIES
    if first < store.first_body:
        end = min(first + _MOST_BARE, store.first_body)
    entries = store.page(first, min(end, signed) if first < signed else end, _MOST_BYTES).entries
    if first >= signed:
        return EntriesFrame(first, entries)
    proof = store.hashes(list(spans(first + len(entries), signed)))
    peaks = store.hashes(list(spans(0, first))) if first > size else ()
    return EntriesFrame(first, entries, store.checkpoint, proof, peaks)


def _subtrees_for(store: HistoryStore, subtrees: Sequence[Span]) -> EntriesFrame:
    """Return the hashes that a peer wants for one of its upper tiles.

    Raises:
        ClusterError: the history cannot be read or written.
        WireError: no tile has such hashes.
    """
    if any(end - begin < TILE or (end - begin).bit_count() != 1 for begin, end in subtrees):
        raise WireError("it asks for hashes that no tile has")
    store.save()
    return EntriesFrame(0, (), subtrees=store.hashes(subtrees))


def _lacking_subtrees(store: HistoryStore) -> list[Span]:
    """Return the pruned part of the lowest tile that has kept entries, but lacks hashes before.

    Raises:
        ClusterError: the history cannot be read or written.
    """
    store.save()
    width = TILE
    while width <= store.first_leaf:
        count = store.first_leaf // width
        subtrees = [(at * width, (at + 1) * width) for at in range(count - count % TILE, count)]
        if not all(store.hashes(subtrees)):
            return subtrees
        width *= TILE
    return []


def _fit(store: HistoryStore, subtrees: Sequence[Span], hashes: Sequence[bytes]) -> bool:
    """Return whether the ``hashes`` of subtrees in a row lead to those that ``store`` has."""
    if [len(one) for one in hashes] != [HASH_BYTES] * len(subtrees):
        return False
    first, last = subtrees[0][0], subtrees[-1][1]
    tree = Tree(first, store.hashes(list(spans(0, first))))
    for (begin, end), subtree in zip(subtrees, hashes, strict=True):
        tree = tree.plus(SHA256, subtree, end - begin)
    return tree.peaks == store.hashes(list(spans(0, last)))


class Transfer:
    """One node's part in filling gaps: its own, and those of its peers."""

    def __init__(
        self,
        folder: NodeFolder,
        recorder: Recorder,
        connections: Connections,
        shown: Mapping[int, HeadFrame],
    ) -> None:
        """Prepare the transfer; ``shown`` has the latest head of each peer."""
        self._folder, self._recorder, self._connections = folder, recorder, connections
        self._shown = shown
        self._reply: asyncio.Future[EntriesFrame] | None = None
        self._asked = -1
        self._failed: dict[int, float] = {}
        """Peer -> the last time at which it sent nothing of use."""
        self._lacked: dict[int, float] = {}
        """Peer -> the last time at which it did not send the hashes for a tile."""
        self._has_tiles_from = 0
        """Value of ``first_leaf`` at which the upper tiles were last found to be whole."""

    @cached_property
    def _checker(self) -> EntryChecker:
        cluster = self._folder.cluster
        return EntryChecker(read_epochs(self._folder.path).clusters() | {cluster.epoch: cluster})

    def serve(self, peer: int, frame: FetchEntriesFrame) -> None:
        """Send a peer the entries or hashes that it asks for.

        Raises:
            WireError: no honest node asks for that.
        """
        store = self._recorder.store
        with suppress(ClusterError):  # If the disk fails, the next regular write stops the node.
            if frame.subtrees:
                reply = _subtrees_for(store, frame.subtrees)
            else:
                reply = entries_after(store, frame.size)
            self._connections.send_long(peer, Transfer, [packed(reply)])

    def receive(self, peer: int, frame: EntriesFrame) -> None:
        """Pass on the reply of the peer that this node has asked."""
        if peer == self._asked and self._reply is not None and not self._reply.done():
            self._reply.set_result(frame)

    def _source(self) -> int | None:
        """Choose a peer with more entries: one that has pruned least, and has not failed lately."""
        size, (leaf, body) = self._recorder.size, self._may_skip()
        useful = {
            peer: (self._failed.get(peer, 0.0), max(size, head.first_body))
            for peer, head in self._shown.items()
            if head.size > size and peer in self._connections.connected
            if head.first_leaf <= leaf and head.first_body <= body
        }
        return min(useful, key=useful.__getitem__, default=None)

    def _may_skip(self) -> tuple[int, int]:
        """Return the positions before which this node may do without leaves, and without bodies."""
        faults, size = self._folder.cluster.faults, self._recorder.size
        leaves = sorted((head.first_leaf for head in self._shown.values()), reverse=True)
        bodies = sorted((head.first_body for head in self._shown.values()), reverse=True)
        return max([size, *leaves[faults:]]), max([size, *bodies[faults:]])

    async def fetch(self) -> bool:
        """Fetch some entries if a peer has more; return whether the history has grown by them."""
        peer, size = self._source(), self._recorder.size
        if peer is None:
            return False
        reply = await self._ask(peer, FetchEntriesFrame(size))
        began, has_grown = time.monotonic(), False
        if self._recorder.size != size:
            return False  # The node has decided the entries itself.
        try:
            has_grown = reply is not None and self._take(reply)
        except ValueError as error:
            LOG.warning("refused history entries of node %d: %s", peer, error)
        if not has_grown:
            self._failed[peer] = began
        await asyncio.sleep(time.monotonic() - began)  # Leave half of the time to voting.
        return has_grown

    async def _ask(self, peer: int, frame: FetchEntriesFrame) -> EntriesFrame | None:
        """Return the reply of a peer; None if it does not come in time."""
        self._asked, self._reply = peer, asyncio.get_running_loop().create_future()
        self._connections.send(peer, packed(frame))
        await asyncio.wait([self._reply], timeout=_PATIENCE)
        return self._reply.result() if self._reply.done() else None

    async def complete_tiles(self) -> None:
        """Fetch the hashes that the upper tiles lack, as the node has skipped pruned entries."""
        store = self._recorder.store
        while self._has_tiles_from != store.first_leaf:
            subtrees, now = _lacking_subtrees(store), time.monotonic()
            if not subtrees:
                self._has_tiles_from = store.first_leaf
                return
            peers = sorted(self._shown.keys() & self._connections.connected)
            due = [one for one in peers if now > self._lacked.get(one, -math.inf) + _ASK_AGAIN]
            if not due:
                return
            reply = await self._ask(due[0], FetchEntriesFrame(self._recorder.size, tuple(subtrees)))
            if reply is not None and _fit(store, subtrees, reply.subtrees):
                store.add_subtrees(dict(zip(subtrees, reply.subtrees, strict=True)))
            else:
                self._lacked[due[0]] = time.monotonic()

    def _take(self, frame: EntriesFrame) -> bool:
        """Add the entries of a peer that can be trusted; return whether there were any.

        Raises:
            ValueError: an entry is not right.
        """
        store, cluster, (leaf, body) = self._recorder.store, self._folder.cluster, self._may_skip()
        skips = frame.first != self._recorder.size
        bare = [at for at, entry in enumerate(frame.entries, frame.first) if not entry.body]
        if frame.first > leaf or (skips and frame.first % TILE) or max(bare, default=-1) >= body:
            return False
        checked = [self._checker.check(entry) for entry in frame.entries]
        offer = Offer(
            tuple(read_leaf(entry.leaf) for entry in frame.entries),
            tuple(self._committers(checked)),
            hashes=frame.hashes,
            base=Tree(frame.first, frame.peaks) if skips else None,
        )
        if frame.checkpoint:
            signed = SignedHead.of(frame.checkpoint)
            offer = offer._replace(head=signed.head, signers=signed.signers(cluster))
        grown = ledger.taken(SHA256, cluster.faults, store.end, offer)
        for entry, one in zip(frame.entries, checked[: len(grown)], strict=False):
            self._checker.learn(one)
            if isinstance(one.body, DecisionBody) and not one.committers:
                self._checker.check(entry)  # The keys of its epoch may be known by now.
        if grown and offer.base is not None:
            store.skip_to(offer.base)
        now = time.time()
        past = (structs.replace(entry, time=min(entry.time, now)) for entry in frame.entries)
        dated = (
            structs.replace(entry, time=time_of(entry, content.body))
            for entry, content in zip(past, checked, strict=True)
        )
        self._recorder.add_fetched(zip(dated, grown, strict=False))
        return bool(grown)

    def _committers(self, entries: Iterable[CheckedEntry]) -> Iterator[list[int]]:
        """Yield the current members whose commits vouch for each of the next entries.

        Commits cover the votes, but not the view and the rewards in an entry.  These must be what
        the entry before has led to.
        """
        store, size, state = self._recorder.store, self._recorder.size, None
        members = {member.key: number for number, member in enumerate(self._folder.cluster.members)}
        with suppress(ClusterError, ValueError):
            store.save()
            for last in store.page(size - 1, size, 1).entries:
                state = self._checker.check(last).after
        for _, body, committers, after in entries:
            is_next = isinstance(body, DecisionBody) and body.state == state
            yield [members[key] for key in committers if is_next and key in members]
            state = after if is_next else None

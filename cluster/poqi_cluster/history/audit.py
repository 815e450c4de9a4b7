"""Audit a cluster: one history at all nodes, which extends an earlier head, with the right labels.

Every entry that a node keeps is read from that node.  Its leaves must give the root of each signed
head, each body must have the hash in its leaf, each vote and commit must be signed, and the core
must compute the recorded labels from the votes.  The entries must reach as far as the nodes have
decided (:mod:`.claims`), and only the cluster's limits excuse pruned ones.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from time import monotonic, sleep, time
from typing import NamedTuple

from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.claims import Claims, Place, claims_about
from poqi_cluster.history.clock import TOLERANCE
from poqi_cluster.history.entry import (
    INDEX_SLACK,
    DecisionBody,
    EntryChecker,
    MembersBody,
    Verified,
    time_of,
)
from poqi_cluster.history.pruning import DAY, GIGABYTE
from poqi_cluster.history.reader import HistoryReader, Replica
from poqi_cluster.history.store import Extent, stored_bytes
from poqi_cluster.history.tree import SHA256, TILE, completed_by, read_leaf, with_leaves
from poqi_cluster.network.wire import HistoryEntry, StateFrame
from poqi_core import ledger
from poqi_core.ledger import Head, Ledger, Tree

_LOOK_EVERY = 0.5
"""Seconds between two questions to a node that lags."""

_OVERHEAD, _EMPTY_FILE = 2.5, 1 << 16
"""Most that a file is larger than its entries: a factor for half-empty pages, and bytes on top."""


class ReplicaAudit:
    """The audit of one node's history.

    Attributes:
        violation: how its history is wrong; "" if nothing wrong was found.
        doubt: why its history could not be checked in full; "" if it was.
        size: the number of entries that it had when the audit began, including pruned ones.
        place: where its last entry ends; None if that is not known.
        checked: the number of entries whose content was checked.
        decisions: the number of batches whose votes and labels were checked.
        labels: the number of labels in those batches.
    """

    def __init__(self, replica: Replica, reader: HistoryReader, claims: Claims) -> None:
        self.replica, self._reader, self._claims = replica, reader, claims
        self.violation, self.doubt = "", str(replica.failure or "")
        self.size = self.checked = self.decisions = self.labels = 0
        self.place: Place | None = None
        self._first_body = self._bytes = 0
        self._oldest: float | None = None
        self._checker = EntryChecker(reader.clusters)
        self._tree = Tree[bytes]()
        self._end: Ledger[bytes] | None = None
        self._state: StateFrame | None = None
        self._has_head = False

    @contextmanager
    def _noting(self) -> Iterator[None]:
        """End the audit of this node if its history turns out wrong, or cannot be read."""
        try:
            yield
        except ValueError as error:
            self.violation, self.size = str(error), 0
        except ClusterError as error:
            self.doubt, self.size = str(error), 0

    def begin(self, size: int, ends: float) -> None:
        """Wait until the node has ``size`` entries and all decisions, or the time is ``ends``."""
        replica, name = self.replica, self._claims.furthest
        if replica.failure is not None:
            return
        with self._noting():
            decided, extent = self._claims.decided[name], self._find_end()
            while replica.file is None and monotonic() < ends:
                if extent.size >= size and (self.place or Place(-1, 0)) >= decided:
                    break
                sleep(_LOOK_EVERY)
                replica.refresh()
                extent = self._find_end()
            if extent.size and extent.origin != self._reader.cluster.history:
                raise ValueError(f"it has another history, {extent.origin}")
            if extent.checkpoint:
                self._check_checkpoint(extent.checkpoint)
            if extent.size < size:
                self.doubt = f"it has only {extent.size:,} of the {size:,} entries so far"
            elif self.place is not None and self.place < decided:
                self.doubt = f"it lacks the decisions from {self.place} on; {name} is at {decided}"
            elif damage := replica.damage():
                self.doubt = f"its file is damaged: {damage}"
            self.size = extent.size if extent.first_leaf <= size else 0

    def _find_end(self) -> Extent:
        """Note where the node's last entry ends, and return the extent that ends with it."""
        extent, self.place = self.replica.extent, None
        with suppress(ValueError):  # The entry is checked in its turn.
            for entry in self.replica.entries(max(extent.size - 1, 0), extent.size):
                leaf = read_leaf(entry.leaf)
                self.place = Place(leaf.epoch, leaf.following)
        return extent

    def _check_checkpoint(self, text: str) -> None:
        try:
            signed = SignedHead.of(text)
        except ValueError:
            raise ValueError("its checkpoint was changed") from None
        extent, (_, size, root) = self.replica.extent, signed.head
        if size > extent.size:
            raise ValueError(f"entries before its checkpoint, {size:,}, were removed")
        if signed.vouching(self._reader.clusters.values()) is None:
            if size >= extent.first_leaf and self.replica.tree(size).root(SHA256) != root:
                raise ValueError("its checkpoint was changed")
            self.doubt = "too few known members have signed its checkpoint; copy epochs.json"

    def check_tile(self, begin: int, heads: Collection[Head[bytes]], verified: Verified) -> None:
        """Check the entries of the tile that begins at this position against the signed heads."""
        replica, end = self.replica, min(self.size, begin + TILE)
        with self._noting():
            entries = replica.entries(begin, end) if begin >= replica.extent.first_leaf else []
            if begin < replica.extent.first_leaf:
                return
            if self._tree.size != begin:  # The node has pruned the leaves before.
                self._tree, self._end, self._state = replica.tree(begin), None, None
                self._first_body, self._oldest = begin, None
            for position, entry in enumerate(entries, begin):
                try:
                    self._check_entry(entry, position, verified)
                except ValueError as error:
                    raise ValueError(f"entry {position:,} is wrong: {error}") from None
                self._extend(entry.leaf, heads)
            if self._tree.size < end:
                raise ValueError(f"entry {self._tree.size:,} was removed")

    def _check_entry(self, entry: HistoryEntry, position: int, verified: Verified) -> None:
        if not entry.body and position >= self.replica.extent.first_body:
            raise ValueError("its content was removed")
        leaf, body, committers, after = checked = self._checker.check(entry, verified)
        self._checker.learn(checked)
        self.checked += body is not None
        if body is None:
            self._first_body, self._oldest = position + 1, None
        elif self._oldest is None and isinstance(body, DecisionBody):
            self._oldest = time_of(entry, body)
        if self._first_body:
            self._bytes += stored_bytes(entry)
        if abs(time_of(entry, body) - entry.time) > INDEX_SLACK:
            self.doubt = f"its search index has a wrong time for entry {position:,}"
        if self._end is not None and not ledger.follows(self._end, leaf):
            raise ValueError("it does not follow the entry before it")
        if isinstance(body, DecisionBody):
            if self._state not in (None, body.state):
                raise ValueError("its view or rewards do not follow from the entry before it")
            if committers:
                self.decisions += 1
                self.labels += sum(len(labels) - labels.count(None) for labels in body.labels)
            else:
                self.doubt = f"the members of epoch {leaf.epoch} are not known; copy epochs.json"
        self._end, self._state = Ledger("", self._tree, leaf.epoch, leaf.following), after

    def _extend(self, leaf: bytes, heads: Collection[Head[bytes]]) -> None:
        """Add a leaf to the tree, and compare that with the heads and with the node's hashes."""
        subtrees = completed_by(self._tree, leaf)
        self._tree = with_leaves(self._tree, [leaf])
        size = self._tree.size
        if self.replica.hashes(list(subtrees)) != tuple(subtrees.values()):
            raise ValueError(f"one of the entries up to {size - 1:,}, or their hash, was changed")
        for head in heads:
            if head.size == size and head.root != self._tree.root(SHA256):
                raise ValueError(f"its first {size:,} entries are not those that nodes have signed")
            self._has_head |= head.size == size and head == self._reader.head

    def end(self, pruned: int) -> None:
        """Note what the entries have not shown; those before ``pruned`` are known to be gone."""
        if self.violation or self.doubt:
            return
        limits = self._claims.limits
        is_old = self._oldest is not None and self._oldest < time() - limits.days * DAY + TOLERANCE
        is_full = _OVERHEAD * self._bytes + _EMPTY_FILE > limits.gigabytes * GIGABYTE
        if not self._has_head:
            self.doubt = "it keeps no entry that a head of the current members covers"
        elif self._end is None or Place(self._end.epoch, self._end.sample) != self.place:
            self.violation = "its last entry has changed during the audit"
        elif self._first_body > pruned and not (is_old or is_full):
            self.doubt = (
                f"its votes before entry {self._first_body:,} are gone, which {limits} do not "
                f"explain; if you know why, add --pruned {self._first_body}"
            )


class Audit(NamedTuple):
    """The result of an audit.

    Attributes:
        violation: how the history contradicts the earlier head; "" if it does not.
        doubt: why the history could not be compared with the earlier head; "" if it was.
        stopped: how all nodes' histories end before what they have decided; "" if they do not.
        unknown: why nothing shows that the history is current; "" if something does.
    """

    nodes: tuple[ReplicaAudit, ...]
    violation: str = ""
    doubt: str = ""
    stopped: str = ""
    unknown: str = ""

    @property
    def verdict(self) -> str:
        """One of ``holds``, ``violated`` and ``undetermined``."""
        if self.violation or self.stopped or any(node.violation for node in self.nodes):
            return "violated"
        is_open = self.doubt or self.unknown or any(node.doubt for node in self.nodes)
        return "undetermined" if is_open else "holds"

    @property
    def checked(self) -> int:
        """The number of entries whose content was checked, at the node that has most."""
        return max(node.checked for node in self.nodes)

    @property
    def unchecked(self) -> int:
        """The number of other entries, which are pruned, wrong or out of reach."""
        sizes = (node.size or node.replica.extent.size for node in self.nodes)
        return max(max(sizes) - self.checked, 0)


def audit(
    reader: HistoryReader,
    since: Head[bytes] | None,
    seconds: float,
    progress: Callable[[int, int], object],
    pruned: int,
) -> Audit:
    """Audit the history at all nodes.

    Args:
        reader: the nodes.
        since: a head from an earlier audit, which the history must extend.
        seconds: how long to wait for nodes that lack the latest entries.
        progress: called with the number of entries checked so far, and of all.
        pruned: the position before which entries may be pruned, whatever the limits are.

    Raises:
        ClusterError: no node can be read.
    """
    size, ends = reader.checkpoint.head.size if reader.checkpoint else 0, monotonic() + seconds
    begin = min(size, *(one.extent.first_leaf for one in reader.readable())) // TILE * TILE
    claims = claims_about(reader)
    nodes = tuple(ReplicaAudit(replica, reader, claims) for replica in reader.replicas)
    for node in nodes:
        node.begin(size, ends)
    signed = reader.checkpoint, *map(reader.checkpoint_of, reader.replicas)
    heads = {one.head for one in signed if one is not None}
    while going := [node for node in nodes if begin < node.size]:
        progress(begin, max(size, begin + 1))
        verified = Verified()
        for node in going:
            node.check_tile(begin, heads, verified)
        begin += TILE
    for node in nodes:
        node.end(pruned)
    return Audit(nodes, *_compared(reader, since), *_current(reader, nodes, claims))


def _current(
    reader: HistoryReader, nodes: Collection[ReplicaAudit], claims: Claims
) -> tuple[str, str]:
    """Compare the end of the history with the nodes' decisions; return the violation and doubt."""
    places = [node.place for node in nodes if node.place and node.replica.file is None]
    if len(places) == len(nodes):
        ahead = sorted(claims.decided[name] for name in claims.running)[::-1]
        for decided in ahead[reader.cluster.faults :][:1]:
            if max(places) < decided:
                return (
                    f"the history has stopped at {max(places)}, but the nodes are at {decided}; "
                    "put back a file that has the rest, or begin another with poqi cluster "
                    "history --start"
                ), ""
    if not claims.is_enough:
        return "", "too few nodes say how far they have decided, so its end may be missing"
    return "", "" if any(node.decisions for node in nodes) else "it has no decision to check"


def _compared(reader: HistoryReader, since: Head[bytes] | None) -> tuple[str, str]:
    """Compare the history with an earlier head, if any; return the violation and the doubt."""
    if since is None:
        return "", ""
    if reader.checkpoint is None:
        return "", "there is no signed head to compare the earlier one with"
    return (_same_origin if since.origin == reader.head.origin else _other_origin)(reader, since)


def _same_origin(reader: HistoryReader, since: Head[bytes]) -> tuple[str, str]:
    """Compare the history with an earlier head; return the violation and the doubt."""
    head = reader.head
    earlier, later = (since, head) if since.size <= head.size else (head, since)
    if all(replica.extent.size < since.size for replica in reader.readable()):
        return f"the earlier head has {since.size:,} entries, and no node has as many now", ""
    for replica in reader.readable():
        with suppress(ClusterError, ValueError):
            # The hashes count only if they lead to the later of the two roots.
            tree = replica.tree(earlier.size)
            if replica.proves(tree, later):
                changed = f"the first {earlier.size:,} entries were changed since the earlier head"
                return "" if tree.root(SHA256) == earlier.root else changed, ""
    if later is since:
        return "no node has the entries of the earlier head", ""
    return "", (
        f"no node can compare the earlier head: the leaves around entry {since.size:,} were pruned"
    )


def _other_origin(reader: HistoryReader, since: Head[bytes]) -> tuple[str, str]:
    """Explain a head of another history, such as that before a recovery."""
    for _, _, (_, body, _, _) in reader.tile(0)[:1]:
        if isinstance(body, MembersBody) and body.last_head:
            last = SignedHead.of(body.last_head).head
            if last.origin == since.origin and last.size < since.size:
                return f"a recovery has lost {since.size - last.size:,} of that head's entries", ""
            if last.origin == since.origin:
                return "", (
                    "the earlier head is from before a recovery, which began a new history; audit "
                    "the old one with --file and a node's history.*.sqlite"
                )
    return f"the earlier head is of another history, {since.origin}", ""

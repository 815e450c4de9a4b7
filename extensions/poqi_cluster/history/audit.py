"""Audit a cluster: one history at all nodes, which extends an earlier head, with the right labels.

Every entry that a node keeps is read from that node.  Its leaves must give the root of each signed
head, each body must have the hash in its leaf, each vote and commit must be signed, and the core
must compute the recorded labels from the votes.  The entries must reach as far as the nodes have
decided (:mod:`.claims`), and only the cluster's limits excuse pruned ones (:mod:`.losses`).

An audit of what is new begins at an earlier head.  The tree of the entries before it comes from the
node's stored hashes, and the new leaves must lead from there to the signed root.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from time import monotonic, sleep
from typing import NamedTuple

from poqi_cluster.errors import ClusterError
from poqi_cluster.history import ledger
from poqi_cluster.history.asking import at_each
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.claims import Claims, Place, claims_about, slow_nodes
from poqi_cluster.history.entry import (
    INDEX_SLACK,
    DecisionBody,
    EntryChecker,
    MembersBody,
    Verified,
    time_of,
)
from poqi_cluster.history.ledger import Head, Ledger, Tree
from poqi_cluster.history.losses import Losses
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.replica import Replica
from poqi_cluster.history.store import Extent, stored_bytes
from poqi_cluster.history.tree import SHA256, TILE, completed_by, read_leaf, with_leaves
from poqi_cluster.network.wire import HistoryEntry, StateFrame
from poqi_common.words import counted, inflected

_LOOK_EVERY = 0.5
"""Seconds between two questions to a node that lags."""

_LEAST_PATIENCE = 10.0
"""Fewest seconds for which a node that has answered before is waited for."""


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
        first_leaf: the position before which it has said that its leaves are pruned.
        until: the time of the last entry that was read; 0 if none was.
    """

    def __init__(
        self, replica: Replica, reader: HistoryReader, claims: Claims, first_new: int
    ) -> None:
        """Prepare to check the entries from the position ``first_new`` on."""
        self.replica, self._reader, self._claims = replica, reader, claims
        self.violation, self.doubt = "", str(replica.failure or "")
        self.size = self.checked = self.decisions = self.labels = 0
        self.place: Place | None = None
        self.until = 0.0
        self._first_new = first_new
        self.first_leaf = self._first_body = 0
        self._tile_bytes = Counter[int]()
        self._fetched: list[HistoryEntry] = []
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

    def begin(self, size: int, seconds: float) -> None:
        """Wait up to ``seconds`` until the node has ``size`` entries and all decisions."""
        replica, name = self.replica, self._claims.furthest
        if replica.failure is not None:
            return
        with self._noting():
            decided = self._claims.decided[name]
            extent = self._wait_for(size, decided, seconds)
            if extent.size and extent.origin != self._reader.cluster.history:
                raise ValueError(f"it has another history, {extent.origin}")
            if extent.checkpoint:
                self._check_checkpoint(extent.checkpoint)
            if extent.size < size:
                self.doubt = f"it has only {extent.size:,} of the {counted(size, 'entry')} so far"
            elif self.place is not None and self.place < decided:
                self.doubt = f"it lacks the decisions from {self.place} on; {name} is at {decided}"
            elif not self._first_new and (damage := replica.damage()):  # That reads the whole file.
                self.doubt = f"its file is damaged: {damage}"
            self.size = extent.size if extent.first_leaf <= size else 0
            self.first_leaf = extent.first_leaf
            self._first_body = max(extent.first_leaf, min(extent.first_body, self._first_new))

    def _wait_for(self, size: int, decided: Place, seconds: float) -> Extent:
        """Return the node's extent once it reaches that far, or after ``seconds``."""
        ends, pause = monotonic() + seconds, 0.0
        extent = self._find_end()
        while extent.size < size or (self.place or Place(-1, 0)) < decided:
            # The first extent is older than the others' word on their decisions, so every node
            # gets a second look.  The file of a node that does not answer will not grow later.
            if pause and (self.replica.file is not None or monotonic() >= ends):
                break
            sleep(pause)
            pause = _LOOK_EVERY
            self.replica.refresh()
            extent = self._find_end()
        return extent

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

    def fetch(self, begin: int) -> None:
        """Get the entries from this position to the end of its tile, unless they are pruned."""
        replica, end = self.replica, min(self.size, _next_tile(begin))
        self._fetched = []
        with self._noting():
            entries = replica.entries(begin, end) if begin >= replica.extent.first_leaf else []
            if begin < replica.extent.first_leaf:
                self.first_leaf = max(self.first_leaf, _next_tile(begin))
                self._first_body = max(self._first_body, self.first_leaf)
                return
            if self._tree.size != begin:  # The entries before are pruned, or not new.
                self._tree, self._end, self._state = replica.tree(begin), None, None
            self._fetched = entries

    def check(self, begin: int, heads: Collection[Head[bytes]], verified: Verified) -> None:
        """Check what :meth:`fetch` got for this position against the signed heads."""
        if not self.first_leaf <= begin < self.size:
            return
        with self._noting():
            for position, entry in enumerate(self._fetched, begin):
                try:
                    self._check_entry(entry, position, verified)
                except ValueError as error:
                    raise ValueError(f"entry {position:,} is wrong: {error}") from None
                self._extend(entry.leaf, heads)
            if self._tree.size < min(self.size, _next_tile(begin)):
                raise ValueError(f"entry {self._tree.size:,} was removed")

    def _check_entry(self, entry: HistoryEntry, position: int, verified: Verified) -> None:
        if not entry.body and position >= self.replica.extent.first_body:
            raise ValueError("its content was removed")
        leaf, body, committers, after = checked = self._checker.check(entry, verified)
        self._checker.learn(checked)
        if body is None:
            self._first_body = max(self._first_body, position + 1)
        else:
            self.until = time_of(entry, body)
            self.checked += position >= self._first_new
        if self._first_body:
            self._tile_bytes[position // TILE] += stored_bytes(entry)
        if abs(time_of(entry, body) - entry.time) > INDEX_SLACK:
            self.doubt = f"its search index has a wrong time for entry {position:,}"
        if self._end is not None and not ledger.follows(self._end, leaf):
            raise ValueError("it does not follow the entry before it")
        if isinstance(body, DecisionBody):
            if self._state not in (None, body.state):
                raise ValueError("its view or rewards do not follow from the entry before it")
            if not committers:
                self.doubt = f"the members of epoch {leaf.epoch} are not known; copy epochs.json"
            elif position >= self._first_new:
                self.decisions += 1
                self.labels += sum(len(labels) - labels.count(None) for labels in body.labels)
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
                raise ValueError(
                    f"its first {counted(size, 'entry')} {inflected(size, 'is', 'are')} not those "
                    "that nodes have signed"
                )
            self._has_head |= head.size == size and head == self._reader.head

    def end(self, pruned: int) -> None:
        """Note what the entries have not shown; those before ``pruned`` are known to be gone."""
        if self.violation or self.doubt:
            return
        if not self._has_head:
            self.doubt = "it keeps no entry that a head of the current members covers"
        elif self._end is None or Place(self._end.epoch, self._end.sample) != self.place:
            self.violation = "its last entry has changed during the audit"
        elif self._first_body > pruned:
            try:
                self.doubt = self._unexplained(pruned)
            except (ClusterError, ValueError) as error:  # It may have pruned more just now.
                self.doubt = f"what it has pruned could not be compared with the limits: {error}"

    def _unexplained(self, pruned: int) -> str:
        """Return what the node has lost although no limit let it; "" if nothing."""
        tile_bytes = None if self._first_new else self._tile_bytes
        losses = Losses(self._reader, self.replica, self._claims, tile_bytes)
        first_leaf, first_body = self.first_leaf, self._first_body
        if not losses.explain_bodies(first_body):
            what, before = "votes", first_body
        elif first_leaf > pruned and not losses.explain_leaves(first_leaf, first_body):
            what, before = "leaves", first_leaf
        else:
            return ""
        return (
            f"its {what} before entry {before:,} are gone, which the limits since then do not "
            f"explain; if you know why, add --pruned {before}"
        )


def _next_tile(position: int) -> int:
    """Return the position at which the tile after that of ``position`` begins."""
    return (position // TILE + 1) * TILE


class Audit(NamedTuple):
    """The result of an audit.

    Attributes:
        violation: how the history contradicts the earlier head; "" if it does not.
        doubt: why the history could not be compared with the earlier head; "" if it was.
        stopped: how all nodes' histories end before what they have decided; "" if they do not.
        unknown: why nothing shows that the history is current; "" if something does.
        is_current: whether running nodes have said that the history ends where it does.
        first_new: the number of entries at the beginning that were not read again.
    """

    nodes: tuple[ReplicaAudit, ...]
    violation: str = ""
    doubt: str = ""
    stopped: str = ""
    unknown: str = ""
    is_current: bool = False
    first_new: int = 0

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
    def until(self) -> float:
        """The time of the latest entry that was checked at any node; 0 if none was."""
        return max((node.until for node in self.nodes if not node.violation), default=0.0)

    @property
    def unchecked(self) -> int:
        """The number of other entries, which are old, pruned, wrong or out of reach."""
        sizes = (node.size or node.replica.extent.size for node in self.nodes)
        return max(max(sizes) - self.checked, 0)


def audit(
    reader: HistoryReader,
    since: Head[bytes] | None,
    seconds: float,
    progress: Callable[[int, int], object],
    pruned: int,
    *,
    only_new: bool = False,
) -> Audit:
    """Audit the history at all nodes.

    Args:
        reader: the nodes.
        since: a head from an earlier audit, which the history must extend.
        seconds: how long to wait for each node that is slow or lacks the latest entries.
        progress: called with the number of entries checked so far, and of all.
        pruned: the position before which entries may be pruned, whatever the limits are.
        only_new: True to read only the entries that ``since`` does not cover.

    Raises:
        ClusterError: no node can be read.
    """
    for replica in reader.replicas:
        replica.patience = max(seconds, _LEAST_PATIENCE)
    reader.wait_for(slow_nodes(reader))
    reader.readable()
    size = reader.checkpoint.head.size if reader.checkpoint else 0
    first_new = 0
    if only_new and since is not None and since.origin == reader.cluster.history:
        first_new = min(since.size, size)
    claims = claims_about(reader)
    nodes = tuple(ReplicaAudit(one, reader, claims, first_new) for one in reader.replicas)
    at_each(nodes, lambda node: node.begin(size, seconds))
    # The last old entry is read, too, since the first new one must follow from it.
    kept = min((node.first_leaf for node in nodes if node.size), default=0)
    _check_entries(reader, nodes, max(kept, first_new - 1), progress)
    at_each(nodes, lambda node: node.end(pruned))
    stopped, unknown = _current(reader, nodes, claims)
    if not (stopped or unknown or first_new or any(node.decisions for node in nodes)):
        unknown = "it has no decision to check"
    violation, doubt = _compared(reader, since)
    ends = [node.place for node in nodes if node.place is not None and node.size]
    is_current = claims.is_current and any(end >= claims.decided[claims.furthest] for end in ends)
    return Audit(nodes, violation, doubt, stopped, unknown, is_current, first_new)


def _check_entries(
    reader: HistoryReader,
    nodes: Collection[ReplicaAudit],
    first: int,
    progress: Callable[[int, int], object],
) -> None:
    """Check each node's entries from the position ``first`` on, a tile at a time."""
    signed = reader.checkpoint, *map(reader.checkpoint_of, reader.replicas)
    heads = {one.head for one in signed if one is not None}
    begin = first
    while going := [node for node in nodes if begin < node.size]:
        progress(begin - first, max(node.size for node in going) - first)
        at_each(going, partial(ReplicaAudit.fetch, begin=begin))
        # One node after the other, so that each signature is verified only once.
        verified = Verified()
        for node in going:
            node.check(begin, heads, verified)
        begin = _next_tile(begin)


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
        return "", "too few running nodes say how far they have decided, so its end may be missing"
    return "", ""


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
        return (
            f"the earlier head has {counted(since.size, 'entry')}, and no node has as many now",
            "",
        )

    def prove(replica: Replica) -> Tree[bytes]:
        tree = replica.tree(earlier.size)
        if not replica.proves(tree, later):
            raise ValueError("its hashes do not lead to the later of the two roots")
        return tree

    if (tree := reader.first_proof(prove)) is not None:
        changed = (
            f"the first {counted(earlier.size, 'entry')} {inflected(earlier.size, 'was', 'were')} "
            "changed since the earlier head"
        )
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

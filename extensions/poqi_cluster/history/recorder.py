"""Append a node's own decisions to its history, and hold them back while it has a gap.

A node has a gap if it has just joined, has jumped to a later state, or has decided a batch whose
requests it does not know.  :mod:`.transfer` fills the gap.
"""

import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from msgspec import structs

from poqi_cluster.config import CLUSTER_FILE, NodeFolder
from poqi_cluster.decision import Answers, DecidedBatch
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.history import ledger
from poqi_cluster.history.checkpoint import head_text
from poqi_cluster.history.entry import EpochKeys, decision_entry, members_entry
from poqi_cluster.history.ledger import Ledger
from poqi_cluster.history.store import HISTORY_FILE, HistoryFile, HistoryStore, earlier_file
from poqi_cluster.history.tree import SHA256, read_leaf
from poqi_cluster.membership.epochs import EPOCHS_FILE, first_state_of, read_epochs
from poqi_cluster.network.wire import HistoryEntry

_MOST_HELD = 1024
"""Number of own entries that a node holds back behind a gap; it fetches earlier ones instead.  It
also remembers this many ends of its history, to sign the heads of peers that lag a little."""


class Recorder:
    """The history of a node during one epoch.

    Attributes:
        recent: size -> the history as it ended at that size, for the latest sizes.
        grew_at: size -> the monotonic time at which the history grew beyond it, for the same sizes.
    """

    def __init__(self, folder: NodeFolder) -> None:
        """Open the history in a folder that the caller has locked, and add the epoch's members.

        Raises:
            ClusterError: the file cannot be used.
        """
        cluster, epochs = folder.cluster, read_epochs(folder.path)
        if epochs.start is not None and cluster == epochs.first and not cluster.begins_history:
            raise ClusterError(
                "a release without histories has recovered this cluster, and has kept the name of "
                f"its history; delete the field history from {CLUSTER_FILE} and {EPOCHS_FILE} in "
                "all folders, and begin a new one with poqi cluster history --start"
            )
        last_head = epochs.last_head if cluster == epochs.first else ""
        state = first_state_of(folder.path, cluster)
        members = members_entry(cluster, state, last_head, time.time())
        self._epoch = EpochKeys.of(cluster)
        self.store = HistoryStore(folder.path / HISTORY_FILE)
        stored, leaf = self.store.end, read_leaf(members.leaf)
        end = ledger.opened(stored, cluster.history, leaf, is_first=cluster.begins_history)
        if end.tree != stored.tree:
            self.store = _put_aside(self.store)
        self.store.end = end
        self.recent = {self.size: self.store.end}
        self.grew_at: dict[int, float] = {}
        self._held = deque([members], _MOST_HELD)
        self._append_held()

    @property
    def size(self) -> int:
        """The number of entries in the history."""
        return self.store.end.tree.size

    @property
    def has_gap(self) -> bool:
        """Whether entries are missing before the node's latest decision."""
        return bool(self._held)

    @property
    def next_sample(self) -> int | None:
        """The sample from which the journal could continue the history; None if it cannot."""
        return self.store.end.sample if self.store.end.epoch == self._epoch.epoch else None

    def record(self, decision: DecidedBatch, answers: Answers) -> None:
        """Add a decision whose requests are known; nodes sign its ``answers``."""
        if decision.sample >= self.store.end.sample:  # A replay repeats earlier decisions.
            self._held.append(decision_entry(self._epoch, decision, answers, time.time()))
            self._append_held()

    def add_fetched(self, entries: Iterable[tuple[HistoryEntry, Ledger[bytes]]]) -> None:
        """Add entries of a peer, each with the end of the history after it."""
        for entry, after in entries:
            self._append(entry, after)
        self._append_held()

    def _append_held(self) -> None:
        leaves = (read_leaf(entry.leaf) for entry in self._held)
        for after in list(ledger.released(SHA256, self.store.end, leaves)):
            entry = self._held.popleft()
            if after is not None:
                self._append(entry, after)

    def _append(self, entry: HistoryEntry, after: Ledger[bytes]) -> None:
        if after.epoch != self.store.end.epoch:  # An epoch begins with the decision to begin it.
            entry = structs.replace(entry, time=self.store.last_time() or entry.time)
        self.store.append(entry, after)
        self.grew_at[after.tree.size - 1] = time.monotonic()
        self.recent[after.tree.size] = after
        if len(self.recent) > _MOST_HELD:
            oldest = next(iter(self.recent))
            del self.recent[oldest]
            self.grew_at.pop(oldest, None)

    def close(self) -> None:
        """Write the latest entries, and close the file.

        Raises:
            ClusterError: the disk is full or fails.
        """
        with self.store:
            self.store.save()


def _put_aside(store: HistoryStore) -> HistoryStore:
    """Rename the history from before a recovery after its ID, and begin an empty file."""
    path = store.path
    store.close()
    with trying_to("move", path):
        path.rename(path.with_name(earlier_file(store.end.origin)))
    return HistoryStore(path)


def last_head(folders: Iterable[Path], origin: str) -> str:
    """Return the text of the latest head of the history ``origin`` in these nodes' folders."""
    ends = []
    for folder in folders:
        with suppress(ClusterError), HistoryFile(folder / HISTORY_FILE) as file:
            ends.append(file.ledger())
    known = [end for end in ends if end.origin == origin and end.tree.size]
    return head_text(max(known, key=lambda end: end.tree.size).head(SHA256)) if known else ""

"""Judge what a node has pruned by the limits that were in force since it was made.

Nodes prune from the beginning, so a limit that explains the last pruned entry explains all.  A
limit counts only with what the history had, and how old that was, when the limit ended.  The limits
of each epoch are in its ``cluster.toml``.  Until a cluster sets one, each node has its own, which
counts if more than f nodes had it.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from time import time
from typing import NamedTuple

from msgspec import UNSET

from poqi_cluster.history.claims import Claims
from poqi_cluster.history.clock import TOLERANCE
from poqi_cluster.history.entry import DecisionBody
from poqi_cluster.history.pruning import DAY, GIGABYTE
from poqi_cluster.history.reader import HistoryReader, ReadEntry
from poqi_cluster.history.replica import Replica
from poqi_cluster.history.store import are_too_many_leaves, stored_bytes
from poqi_cluster.history.tree import TILE, read_leaf

_DAYS, _GIGABYTES = 0, 1
"""Place of each limit in a pair such as :class:`.Retention`."""

_OVERHEAD, _EMPTY_FILE = 2.5, 1 << 16
"""Most that a file is larger than its entries: a factor for half-empty pages, and bytes on top."""

_ATTEMPTS = 3
"""Number of looks for the oldest decision of a node, which may be pruning it just then."""


class _Moment(NamedTuple):
    """The last moment of a limit: the number of entries then, and the seconds since 1970."""

    size: int
    time: float

    @classmethod
    def now(cls) -> _Moment:
        return cls(1 << 62, time())

    def at_most(self, other: _Moment) -> _Moment:
        return _Moment(min(self.size, other.size), min(self.time, other.time))


type _Explains = Callable[[float, _Moment], bool]
"""Test of whether a limit, given with its last moment, has let a node prune."""


class Losses:
    """The pruned entries of one node.

    All methods raise a :class:`.ClusterError` if the node cannot be read, and a ``ValueError`` if
    an entry that they need is wrong.
    """

    def __init__(
        self,
        reader: HistoryReader,
        replica: Replica,
        claims: Claims,
        tile_bytes: Mapping[int, int] | None,
    ) -> None:
        """Prepare to judge; ``tile_bytes`` has the bytes of each tile, if all tiles were read."""
        self._reader, self._replica, self._claims = reader, replica, claims
        self._tile_bytes = tile_bytes
        self._end_of = cache(self._find_end_of)

    def explain_bodies(self, first_body: int) -> bool:
        """Return whether a limit has let the node prune the bodies before this position."""
        oldest = self._oldest_decision()

        def by_age(days: float, end: _Moment) -> bool:
            # The last decision beyond the age stays, so its signed time speaks for the others.
            if oldest is None or oldest.position >= end.size:
                return False
            return oldest.stored.time < end.time - days * DAY + TOLERANCE

        def by_size(gigabytes: float, end: _Moment) -> bool:
            if first_body >= end.size:
                return False
            return _OVERHEAD * self._bytes_before(end.size) + _EMPTY_FILE > gigabytes * GIGABYTE

        return self._has_limit(_DAYS, by_age) or self._has_limit(_GIGABYTES, by_size)

    def explain_leaves(self, first_leaf: int, first_body: int) -> bool:
        """Return whether a limit has let the node prune the leaves before ``first_leaf``."""

        def by_size(gigabytes: float, end: _Moment) -> bool:
            bare = min(first_body, end.size) - first_leaf + TILE  # Before the last tile went.
            return are_too_many_leaves(bare, gigabytes * GIGABYTE)

        return self._has_limit(_GIGABYTES, by_size)

    def _has_limit(self, kind: int, explains: _Explains) -> bool:
        """Return whether any limit of this ``kind`` that was ever in force explains a loss."""
        epochs = sorted(self._reader.clusters.items())
        last_epochs = {cluster.history_limits[kind]: epoch for epoch, cluster in epochs}
        # The present limit comes first, since the end of an earlier one has to be searched for.
        for limit, epoch in sorted(last_epochs.items(), key=lambda pair: -pair[1]):
            end = self._end_of(epoch)
            if (
                self._have_own_limit(kind, explains, end)
                if limit is UNSET
                else explains(limit, end)
            ):
                return True
        return False

    def _have_own_limit(self, kind: int, explains: _Explains, end: _Moment) -> bool:
        """Return whether enough nodes had a limit of their own, until ``end``, that explains."""
        faults, settings = self._reader.cluster.faults, self._claims.settings
        if sum(explains(limits[kind], end) for limits in settings) > min(faults, len(settings) - 1):
            return True
        witnesses = [
            replica
            for replica in self._reader.readable()
            if any(explains(limit, until.at_most(end)) for limit, until in _noted(replica, kind))
        ]
        return len(witnesses) > faults

    def _oldest_decision(self) -> ReadEntry | None:
        for _ in range(_ATTEMPTS):
            first = self._replica.extent.first_body
            for entry in self._reader.tile_at(self._replica, first // TILE):
                if isinstance(entry.content.body, DecisionBody):
                    return entry
            if self._replica.extent.first_body == first:
                break
        return None

    def _find_end_of(self, epoch: int) -> _Moment:
        """Return when an epoch ended, by the decision to end it; zeros if that has no leaf."""
        if epoch == self._reader.cluster.epoch:
            return _Moment.now()
        extent = self._replica.extent
        size = bisect_right(range(extent.size), epoch, extent.first_leaf, key=self._epoch_at)
        if size > self._replica.extent.first_leaf:
            # The search took the node's word, so its result is checked against the signed head.
            for last in self._reader.tile_at(self._replica, (size - 1) // TILE):
                if (last.position, last.content.leaf.epoch) == (size - 1, epoch):
                    return _Moment(size, last.stored.time if last.stored.body else 0.0)
        return _Moment(0, 0.0)

    def _epoch_at(self, position: int) -> int:
        found = self._replica.entries(position, position + 1)
        return read_leaf(found[0].leaf).epoch if found else -1

    def _bytes_before(self, size: int) -> int:
        """Return the most bytes that the kept entries before the position ``size`` can have."""
        if self._tile_bytes is None:
            return self._replica.file_bytes() or self._claims.file_bytes.get(self._replica.name, 0)
        last = size // TILE
        before = sum(taken for tile, taken in self._tile_bytes.items() if tile < last)
        rest = self._reader.tile_at(self._replica, last) if last in self._tile_bytes else []
        return before + sum(stored_bytes(one.stored) for one in rest if one.position < size)


def _noted(replica: Replica, kind: int) -> Iterator[tuple[float, _Moment]]:
    """Yield each limit of this ``kind`` that a node says it has had, with its last moment."""
    periods = replica.limits()
    ends = [*(_Moment(later.first, later.time) for later in periods[1:]), _Moment.now()]
    for period, end in zip(periods, ends, strict=False):
        yield (period.days, period.gigabytes)[kind], end

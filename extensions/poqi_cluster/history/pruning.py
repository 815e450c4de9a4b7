"""Prune a history by age and size, and never on the word of a clock that has jumped.

An entry is old only if the clock says so now, and if the node has also run for that long since the
clock showed the entry's time.  So a jump, and the time for which a node was stopped, count only
after a whole further limit of age.
"""

import math
import time
from collections.abc import Mapping
from typing import NamedTuple

from msgspec import UNSET

from poqi_cluster.config import (
    HISTORY_DAYS,
    HISTORY_GIGABYTES,
    NO_LIMIT,
    NodeFolder,
    limits_in_words,
)
from poqi_cluster.history.store import ClockPeriod, HistoryStore, LimitsPeriod
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.monitoring.metrics import NodeStatus

DAY, GIGABYTE = 86_400, 10**9

_MINUTE = 60.0

_LONGEST_STEP = 10.0
"""Most seconds that count as run between two looks at the clock, should the steady one jump too."""


class Retention(NamedTuple):
    """Limits of a history: the age of bodies, and the size of the file."""

    days: float = HISTORY_DAYS
    gigabytes: float = HISTORY_GIGABYTES

    @classmethod
    def of(cls, folder: NodeFolder) -> Retention:
        """Return the limits of a node's cluster, and the node's own where the cluster has none."""
        days, gigabytes = folder.cluster.history_limits
        return cls(
            min(folder.history_days, NO_LIMIT) if days is UNSET else days,
            min(folder.history_gigabytes, NO_LIMIT) if gigabytes is UNSET else gigabytes,
        )

    def __str__(self) -> str:
        return limits_in_words(self)


def limits_of_nodes(
    folders: Mapping[int, NodeFolder], statuses: Mapping[int, NodeStatus]
) -> list[Retention]:
    """Return the limits of each node that reports them in its status, or else has a folder."""
    limits = {number: Retention.of(folder) for number, folder in folders.items()}
    for number, status in statuses.items():
        if status.history.days > 0 and status.history.gigabytes > 0:
            limits[number] = Retention(status.history.days, status.history.gigabytes)
    return list(limits.values())


class Pruner:
    """The part of a node that keeps its history within the ``limits``."""

    def __init__(self, store: HistoryStore, limits: Retention) -> None:
        self._store, self.limits = store, limits
        self._periods = store.clock_periods()
        noted = store.limits()
        self._noted = Retention(noted[-1].days, noted[-1].gigabytes) if noted else None
        self._looked: float | None = None
        self._size = store.saved
        self._saved = self._next = -math.inf

    def prune(self, prunable: int, now: float | None) -> None:
        """Delete some of the first ``prunable`` entries if they exceed the limits, and log it.

        ``now`` is the time; None if it is not known well enough to prune by age.

        Raises:
            ClusterError: the disk is full or fails.
        """
        store, age, size = self._store, self.limits.days * DAY, self.limits.gigabytes * GIGABYTE
        store.save()
        if self.limits != self._noted:  # An audit judges by them even after they were raised.
            store.note_limits(LimitsPeriod(store.saved, now or time.time(), *self.limits))
            self._noted = self.limits
        old, older = (0.0, 0) if now is None else self._old(now, age)
        if time.monotonic() < self._next:
            return
        before = store.first_leaf, store.first_body
        has_more = store.prune_before(old, (now or 0) + 60 * _MINUTE, min(older, prunable))
        by_age = store.first_body
        has_more |= store.prune_to(size, prunable)
        for what, first, end, reason in (
            ("votes and labels", before[1], by_age, "age"),
            ("votes and labels", by_age, store.first_body, "size"),
            ("leaves", before[0], store.first_leaf, "size"),
        ):
            if end > first:
                told = f"the {what} of entries {first:,} to {end - 1:,} for their {reason}"
                LOG.info("pruned %s; the limits are %s", told, self.limits)
                # A history at its limit would otherwise get a line in the log every second.
                pause = 0 if has_more else min(_MINUTE, age / 100, size / 1e7)
                self._next = time.monotonic() + pause

    def _old(self, now: float, age: float) -> tuple[float, int]:
        """Return the time and the position before which entries have this ``age`` in seconds."""
        steady, periods = time.monotonic(), self._periods
        if not periods:  # The cluster's latest word on the time is its latest entry.
            periods.append(ClockPeriod(0, 0, min(now, self._store.last_time() or now)))
            self._size = self._store.saved
        size = self._store.saved
        passed = 0 if self._looked is None else max(steady - self._looked, 0)
        ran = periods[-1].until + min(passed, _LONGEST_STEP)
        periods[-1], jump = periods[-1]._replace(until=ran), now - ran - periods[-1].offset
        if has_jumped := abs(jump) > max(1, min(_MINUTE, age / 10)):
            periods.append(ClockPeriod(self._size, ran, now - ran))
            if self._looked is not None and abs(jump) > _MINUTE + passed:
                LOG.warning("the clock has jumped by %+.0f s; nothing is pruned for that", jump)
        if has_jumped or steady > self._saved + _MINUTE:
            self._store.save_clock_periods(periods)
            self._saved = steady
        self._looked, self._size = steady, size
        then, *later = (period for period in periods if period.until >= ran - age)
        # A clock that was behind for a moment has dated later entries too early.
        return min(now, ran + then.offset) - age, later[0].first if later else size

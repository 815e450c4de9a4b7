"""Typical decision latency, and which peers are too slow to wait for."""

import time
from collections.abc import Collection

_OUTLIER_MARGIN = 0.3
"""Margin, in seconds, that limits how much one slow decision raises :attr:`SpeedOfNodes.usual`.

That attribute is the moving average of the time per decision.  A decision enters it with at most
twice the current average plus this margin, because a long outage says little about the next batch.
"""


class SpeedOfNodes:
    """One node's measurements of decision latency and of slow peers.

    Attributes:
        slow: the peers that have timed out, and have not voted, led or reconnected since.
        usual: the moving average of a decision's duration, in seconds.
    """

    def __init__(self, peers: Collection[int], faults: int) -> None:
        self._peers, self._faults = set(peers), faults
        self.slow: set[int] = set()
        self.usual = 0.0

    def absent(self, connected: Collection[int]) -> set[int]:
        """Return the disconnected or slow peers, which this node does not wait for.

        If more than f peers are disconnected or slow, return an empty set: the remaining nodes are
        too few to decide, so this node has to wait.
        """
        absent = self._peers.difference(connected) | self.slow
        return absent if len(absent) <= self._faults else set()

    def note_decision(self, began: float) -> None:
        """Update the moving average with the duration of the latest decision.

        ``began`` is the time at which the node got the batch; 0 if it did not get it.
        """
        if began:
            # Clip the duration: a long outage says little about the next batch.
            seconds = min(time.monotonic() - began, 2 * self.usual + _OUTLIER_MARGIN)
            self.usual += (seconds - self.usual) / 8

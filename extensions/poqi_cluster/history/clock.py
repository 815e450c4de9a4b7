"""The time of a decision: the leader writes it into the batch, and the votes sign it.

Nodes tell each other their clocks, so a node whose own clock is wrong still proposes and accepts
the right time.  A node does not vote on a batch whose time no honest clock comes near.
"""

import time

from poqi_cluster.config import ClusterDescription
from poqi_cluster.history.entry import signed_time, with_time
from poqi_cluster.network.transport import Connections
from poqi_cluster.network.wire import BatchPart, ClockFrame, packed

TOLERANCE = 5.0
"""Seconds by which the time of a batch may be before or after all honest clocks."""


class ClusterClock:
    """The clocks of the members, as one node knows them."""

    def __init__(self, cluster: ClusterDescription, connections: Connections) -> None:
        self._faults, self._connections = cluster.faults, connections
        self._nodes = len(cluster.members)
        self._offsets: dict[int, float] = {}
        """Peer -> its clock minus this node's monotonic clock."""

    def tell(self, *peers: int) -> None:
        """Send this node's clock to ``peers``; by default to all."""
        frame = packed(ClockFrame(max(0, int(1000 * time.time()))))
        for peer in peers or tuple(self._connections.connected):
            self._connections.send(peer, frame)

    def receive(self, peer: int, frame: ClockFrame) -> None:
        """Note the clock of a peer."""
        self._offsets[peer] = frame.milliseconds / 1000 - time.monotonic()

    def _trusted(self) -> list[float]:
        """Return the known clocks in order, without the f earliest and the f latest."""
        clocks = self._known()
        return clocks[self._faults : len(clocks) - self._faults]

    def _known(self) -> list[float]:
        """Return the clocks of this node and of its connected peers, in order."""
        steady, peers = time.monotonic(), self._offsets.keys() & self._connections.connected
        return sorted([time.time(), *(steady + self._offsets[peer] for peer in peers)])

    @property
    def is_disputed(self) -> bool:
        """Whether more than f clocks are unknown or differ from this node's, so an honest one does.

        Two nodes whose clocks are not disputed accept each other's times.
        """
        own = time.time()
        agreeing = sum(abs(clock - own) < TOLERANCE / 4 for clock in self._known())
        return agreeing < self._nodes - self._faults

    @property
    def is_confirmed(self) -> bool:
        """Whether enough clocks are known to outvote f wrong ones."""
        return bool(self._trusted())

    def now(self) -> float:
        """Return the time by this node's clock, unless the other clocks outvote it."""
        own = time.time()
        clocks = self._trusted() or [own]
        nearest = min(max(own, clocks[0]), clocks[-1])
        return own if abs(own - nearest) < TOLERANCE / 2 else nearest

    def dated(self, parts: tuple[BatchPart, ...]) -> tuple[BatchPart, ...]:
        """Return a batch with the present time, unless it has a time that is recent enough."""
        now = self.now()
        is_recent = abs((signed_time(parts) or 0) - now) < TOLERANCE / 2
        return parts if is_recent or not parts else with_time(parts, now)

    def accepts(self, parts: tuple[BatchPart, ...]) -> bool:
        """Return whether this node may vote on a batch with the time that its leader gave it."""
        proposed = signed_time(parts)
        if proposed is None:
            return False
        clocks = [time.time(), *self._trusted()]
        return min(clocks) - TOLERANCE <= proposed <= max(clocks) + TOLERANCE

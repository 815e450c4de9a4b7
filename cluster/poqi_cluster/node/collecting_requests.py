"""Batching delay: how long nodes wait for more requests after a decision.

Clients that were just answered often ask again at once, and a large batch takes hardly longer than
a small one.
"""

import time

from poqi_cluster.node.speed_of_nodes import SpeedOfNodes

_LONGEST_PAUSE = 0.025
"""Maximum time in seconds after a decision for which a node delays forwarding new requests.

The delay lets more of its clients' requests join the next batch.
"""


class RequestPause:
    """Short pause after a decision, in which a node collects requests for the next batch.

    The pause ends early once the expected number of requests has arrived.
    """

    def __init__(self, speed: SpeedOfNodes) -> None:
        self._speed, self._last = speed, 0.0
        self._lately_waiting = self._just_answered = 0
        """Two counts that tell how many requests to expect during the pause.

        ``_lately_waiting`` is the recent peak in the number of pending requests.
        ``_just_answered`` counts the requests of this node's clients that the last decision
        answered.
        """

    def seconds_left(self, times: int) -> float:
        """Return the seconds left in the pause; 0 or less if it is over.

        The usual length of the pause is multiplied by ``times``.
        """
        since = time.monotonic() - self._last
        return times * min(self._speed.usual, _LONGEST_PAUSE) - since

    def all_have_asked(self, requests: int) -> bool:
        """Return whether the node should now forward its clients' new requests to its peers.

        ``requests`` is the number of new requests.  Clients often send their next request as soon
        as they get an answer.  So if the last decision answered three requests of this node's
        clients, the node waits for three new ones, but for at most 25 ms.
        """
        return requests >= self._just_answered or self.seconds_left(1) <= 0

    def all_are_waiting(self, requests: int) -> bool:
        """Return whether the leader should choose a batch now, rather than wait for more requests.

        ``requests`` is the number of pending requests.  Clients often send their next request as
        soon as they get an answer, so the leader waits up to 50 ms for ``requests`` to reach its
        recent peak.
        """
        return requests >= self._lately_waiting or self.seconds_left(2) <= 0

    def note_decision(self, requests: int, answered: int) -> None:
        """Begin the pause after a decision.

        ``requests`` is the number of requests that waited before the decision.  ``answered`` is the
        number of requests from this node's clients that the decision has answered.
        """
        self._lately_waiting = max(requests, self._lately_waiting // 2)
        self._just_answered = answered
        self._last = time.monotonic()

"""Name the members that delay their turns as leader.

A *turn* is the first ballot of a batch.  It ends when the leader proposes, or when another node
leaves the ballot.  The rule has three parts:

1. The *delay* of a turn is the time for which the leader must have known a request, and did not say
   that a third node holds it up.  The leader must know the requests that it has announced, and
   those of this node's clients.  A faulty peer can keep any other request from it.
2. A turn is *slow* if its delay is half a timeout longer than two calls of this node's model.  A
   failed turn that is not slow does not count: the nodes may have skipped it.
3. A member is named if its latest two turns were slow, and twice as long as the others' turns.  The
   name ends with its next quick turn, with its connection, or 90 seconds after its last slow turn.

Nobody can check a leader's excuse, so a delay that has one names nobody.  The rule counts turns
and not causes, so one call of a model that lasts for two of a member's turns can name that member.
"""

import time
from collections import defaultdict, deque
from collections.abc import Collection
from typing import NamedTuple

from poqi_cluster.decision import DecidedBatch
from poqi_cluster.node.batching import CurrentBatch, Leadership
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.requests import RequestPool

_TURNS_TO_JUDGE = 2
"""Number of slow turns in a row after which a member is named."""

_LONG = 1 / 2
"""Fraction of the ballot timeout from which a delay is long."""

_CALLS = 2
"""Number of its model's calls that an honest node may need for a vote: it may be in one already."""

_NAMED_FOR = 90.0
"""Seconds for which a slow turn is taken to show a member's present state.  The nodes skip a late
leader for up to a minute, and its name must last until they try it again."""


class _Turn(NamedTuple):
    """A turn that counts.

    Attributes:
        seconds: its delay, less the time that the leader's model may take.
        decided: the time at which its batch was decided.
    """

    seconds: float
    is_slow: bool
    decided: float


class LeaderTurns:
    """The delays that this node has seen in the latest turns of each member."""

    def __init__(
        self,
        core: CoreAndJournal,
        requests: RequestPool,
        batch: CurrentBatch,
        leadership: Leadership,
    ) -> None:
        self._core, self._requests, self._batch = core, requests, batch
        self._leadership = leadership
        self._turns = defaultdict[int, deque[_Turn]](lambda: deque(maxlen=_TURNS_TO_JUDGE))
        self._excused: set[int] = set()
        """The members that say that a third node holds them up."""
        self.begin_turn()

    def begin_turn(self) -> None:
        """Forget what was measured of the present turn, as the node goes on to another batch."""
        self._waiting_since: float | None = None
        self._delay = 0.0
        self._counts_since: float | None = None
        """The time from which seconds are still to be added to ``_delay``; None if none are."""

    def forget(self, peer: int) -> None:
        """Forget the turns of a ``peer`` whose connection has broken: it was away, not slow."""
        self._turns.pop(peer, None)

    def note_excuse(self, sender: int, delayed_by: Collection[int]) -> None:
        """Note which nodes hold up the ``sender`` from now on, by its own word."""
        third_nodes = set(range(self._core.config.nodes)) - {self._core.state.node, sender}
        if third_nodes.intersection(delayed_by):
            self._excused.add(sender)
        else:
            self._excused.discard(sender)

    def note_progress(self, awaited: Collection[bytes]) -> None:
        """Note how far the turn has come; this node's clients wait for the ``awaited`` requests."""
        now = time.monotonic()
        self._waiting_since = (self._waiting_since or now) if len(self._requests) else None
        self._delay = self._delay_so_far()
        self._counts_since = None
        if self._is_over():
            return
        if not self._leader_knows_request(awaited):
            self._delay = 0.0  # Many short waits, each ended by a cached answer, are no long one.
        elif self._leadership.leader() not in self._excused:
            self._counts_since = now

    def _is_over(self) -> bool:
        log = self._core.state.ballots
        # A faulty peer can make another node leave, and the leader may need that node's vote.
        has_left = self._leadership.peers_ahead() - {self._leadership.leader()}
        return log.ballot > 0 or log.candidate is not None or bool(has_left)

    def _leader_knows_request(self, awaited: Collection[bytes]) -> bool:
        if self._batch.is_announced:
            return len(self._requests) > 0
        return any(name in self._requests for name in awaited)

    def _delay_so_far(self) -> float:
        since = self._counts_since
        return self._delay + (0.0 if since is None else time.monotonic() - since)

    @property
    def waited(self) -> float:
        """Seconds for which requests have waited since the last decision."""
        since = self._waiting_since
        return 0.0 if since is None else time.monotonic() - since

    def note_decision(self, decision: DecidedBatch, timeout: float) -> None:
        """Judge the turn of a batch's first leader; ``timeout`` is that of a first ballot."""
        leader = self._core.config.leader(decision.sample, 0)
        delay = self._delay_so_far()
        seconds = delay - _CALLS * self._requests.model_queue.latest_seconds
        is_slow = seconds > _LONG * timeout
        if is_slow or (delay and decision.proof.ballot == 0):
            self._turns[leader].append(_Turn(seconds, is_slow, time.monotonic()))
        self._excused.discard(leader)
        self.begin_turn()

    def slow(self) -> dict[int, float]:
        """Return the members that are named, each with the lesser delay of its two turns."""
        # If more than f members take long, as on busy machines, none of them is to blame.
        longest = [max(turn.seconds for turn in turns) for turns in self._turns.values()]
        usual = sorted(longest, reverse=True)[self._core.config.faults :]
        named = {}
        for member, turns in self._turns.items():
            seconds = min(turn.seconds for turn in turns)
            are_slow = sum(turn.is_slow for turn in turns) == _TURNS_TO_JUDGE
            is_recent = time.monotonic() < turns[-1].decided + _NAMED_FOR
            if are_slow and is_recent and usual and seconds > 2 * usual[0]:
                named[member] = seconds
        return named

"""What a node has measured about its peers: how long votes take, and who is late.

Nothing here follows from what a peer says, and f faulty peers cannot lengthen a timeout.
"""

import time
from collections import defaultdict, deque
from collections.abc import Collection

from poqi_cluster.decision import DecidedBatch
from poqi_cluster.models.queue import ModelQueue
from poqi_core import Config

_OUTLIER_MARGIN = 0.3
"""A wait enters :attr:`SpeedOfNodes.usual` with at most twice that average plus this many seconds,
because a long outage says little about the next batch."""

_FIRST_SUSPICION, _MOST_DOUBLINGS, _LONGEST_SUSPICION = 4, 4, 60.0
"""Number of ballot timeouts for which a peer is first suspected, how often that time doubles if the
peer is late again, and its limit in seconds."""


class Suspects:
    """Peers that were late, and that the node does not wait for.

    Each gets another chance after a while: a peer that nobody waits for may never prove useful.
    """

    def __init__(self) -> None:
        self._known: dict[int, tuple[int, float]] = {}
        """Peer -> (number of times in a row that it was late, end of its suspicion)."""

    def add(self, peer: int, timeout: float) -> None:
        """Suspect a ``peer`` that was late; ``timeout`` is that of a first ballot."""
        times, until = self._known.get(peer, (0, 0.0))
        if until <= (now := time.monotonic()):
            seconds = _FIRST_SUSPICION * timeout * 2 ** min(times, _MOST_DOUBLINGS)
            self._known[peer] = times + 1, now + min(seconds, _LONGEST_SUSPICION)

    def clear(self, peer: int) -> None:
        """Forget that a ``peer`` was late, as it has contributed to a decision."""
        self._known.pop(peer, None)

    def current(self) -> set[int]:
        """Return the peers that are suspected now."""
        now = time.monotonic()
        return {peer for peer, (_, until) in self._known.items() if now < until}


class SpeedOfNodes:
    """One node's measurements of how long its peers take.

    Attributes:
        usual: the moving average of the seconds from this node's vote as a leader until it has N-f
            votes.  The honest nodes alone give that many, so no faulty one can lengthen this time.
        is_disturbed: True if a peer has lacked inputs or left the ballot during this wait.  A
            faulty node can cause that, so the wait cannot raise the average.
        late_voters: the peers whose votes this node has awaited in vain as a leader.
        late_leaders: the peers whose ballots have timed out at this node.
    """

    def __init__(self, number: int, config: Config) -> None:
        self._number, self._config = number, config
        self.usual, self.is_disturbed = 0.0, False
        self.late_voters, self.late_leaders = Suspects(), Suspects()
        self._collects_since: float | None = None

    def absent(self, connected: Collection[int], suspects: Collection[int]) -> set[int]:
        """Return the peers that this node does not wait for: disconnected ones and ``suspects``.

        These are never more than f, or the remaining nodes would be too few to decide.
        """
        away = set(range(self._config.nodes)).difference(connected, [self._number])
        choices = away.union(suspects), away, set[int]()
        return next(peers for peers in choices if len(peers) <= self._config.faults)

    def note_collection(self, *, lacks_votes: bool, has_votes: bool) -> None:
        """Measure for how long this node ``lacks_votes`` as a leader, until it ``has_votes``."""
        since, now = self._collects_since, time.monotonic()
        self._collects_since = (since or now) if lacks_votes else None
        if has_votes:
            most = self.usual if self.is_disturbed else 2 * self.usual + _OUTLIER_MARGIN
            self.usual += (min(now - (since or now), most) - self.usual) / 2

    def note_decision(self, decision: DecidedBatch) -> None:
        """Clear the leader of a decided ballot; if that is this node, clear its voters."""
        leader = self._config.leader(decision.sample, decision.proof.ballot)
        self.late_leaders.clear(leader)
        self.is_disturbed = False
        if leader == self._number:
            for vote in decision.evidence:
                self.late_voters.clear(vote.node)


_TURNS_TO_JUDGE = 2
"""Number of slow turns in a row after which a member is named."""


class Turns:
    """How long requests have waited at this node in the latest turns of each member as leader."""

    def __init__(self, config: Config, model: ModelQueue) -> None:
        self._config, self._model = config, model
        self._busy_before = 0.0
        self._seconds = defaultdict[int, deque[float]](lambda: deque(maxlen=_TURNS_TO_JUDGE))
        self._any_since: float | None = None
        self._own_since: float | None = None
        self._long = 0.0

    def note_waiting(self, *, requests: bool, own_clients: bool) -> None:
        """Note whether any ``requests`` wait for a decision, and whether ``own_clients`` do."""
        now = time.monotonic()
        if self._any_since is None:
            self._busy_before = self._model.busy_seconds
        self._any_since = (self._any_since or now) if requests else None
        self._own_since = (self._own_since or now) if requests and own_clients else None

    @property
    def waited(self) -> float:
        """Seconds for which requests have waited since the last decision."""
        return _seconds_since(self._any_since)

    def note_decision(
        self, decision: DecidedBatch, timeout: float, connected: Collection[int]
    ) -> None:
        """End the turn of a batch's first leader; ``timeout`` is that of a first ballot."""
        # An honest leader's model needs about as long as this one, which may be in a call already.
        model = min(self._model.busy_seconds - self._busy_before, 2 * self._model.latest_seconds)
        seconds, self._long = self.waited - model, timeout / 2
        leader = self._config.leader(decision.sample, 0)
        earlier = self._seconds[leader]
        if decision.proof.ballot and seconds <= self._long:  # The nodes have skipped this leader.
            seconds, is_telling = earlier[-1] if earlier and leader in connected else 0.0, True
        elif decision.proof.ballot:
            is_telling = True
        elif self._own_since:
            seconds, is_telling = _seconds_since(self._own_since) - model, True
        else:  # A faulty peer may have kept its requests from the leader, to get it named.
            is_telling = seconds <= self._long
        if is_telling and self._any_since:
            earlier.append(seconds)
        self._any_since = self._own_since = None

    def slow(self) -> dict[int, float]:
        """Return member -> delay in seconds, for those whose turns take long, and twice as long.

        They are compared with each other: if all are long, as on busy machines, nobody is to blame.
        """
        least = {member: min(seconds, default=0.0) for member, seconds in self._seconds.items()}
        others = sorted(least.values(), reverse=True)[self._config.faults :]
        return {
            member: seconds
            for member, seconds in least.items()
            if len(self._seconds[member]) == _TURNS_TO_JUDGE
            and seconds > max(self._long, 2 * max(others, default=seconds))
        }


def _seconds_since(moment: float | None) -> float:
    return 0.0 if moment is None else time.monotonic() - moment

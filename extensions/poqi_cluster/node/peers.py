"""What a node has measured about its peers: how long votes take, and who is late.

Nothing here follows from what a peer says, and f faulty peers cannot lengthen a timeout.
"""

import time
from collections.abc import Collection

from poqi_cluster.decision import DecidedBatch
from poqi_core import Config
from poqi_core.node.state import BallotLog

_OUTLIER_MARGIN = 0.3
"""A wait enters an average with at most twice that average plus this many seconds,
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


class Wait:
    """Moving average of how long a leader waits for something."""

    def __init__(self) -> None:
        self.average = 0.0
        self._since: float | None = None

    def begin(self) -> None:
        """Begin to wait, unless the node waits already."""
        self._since = self._since or time.monotonic()

    def end(self, *, may_rise: bool) -> None:
        """Add the time since :meth:`begin` to the average, if the node was waiting."""
        if self._since is not None:
            most = 2 * self.average + _OUTLIER_MARGIN if may_rise else self.average
            self.average += (min(time.monotonic() - self._since, most) - self.average) / 2
        self.cancel()

    def cancel(self) -> None:
        """Stop waiting, and leave the average as it is."""
        self._since = None


class SpeedOfNodes:
    """One node's measurements of how long its peers take.

    It measures only the first ballots that it leads, and there only its waits for N-f votes and for
    a quorum of commits.  The honest nodes alone are that many, so no faulty one can lengthen them.

    Attributes:
        is_disturbed: True if a peer has lacked inputs or left the ballot early.  A faulty node can
            cause that, so the waits for this batch cannot raise the averages.
        late_voters: the peers whose votes this node has awaited in vain as a leader.
        late_leaders: the peers whose ballots have timed out at this node.
    """

    def __init__(self, number: int, config: Config) -> None:
        self._number, self._config = number, config
        self._votes, self._commits, self.is_disturbed = Wait(), Wait(), False
        self.late_voters, self.late_leaders = Suspects(), Suspects()

    @property
    def usual(self) -> float:
        """Seconds for which this node usually waits for its peers in a ballot that it leads."""
        return self._votes.average + self._commits.average

    def absent(self, connected: Collection[int], suspects: Collection[int]) -> set[int]:
        """Return the peers that this node does not wait for: disconnected ones and ``suspects``.

        These are never more than f, or the remaining nodes would be too few to decide.
        """
        away = set(range(self._config.nodes)).difference(connected, [self._number])
        choices = away.union(suspects), away, set[int]()
        return next(peers for peers in choices if len(peers) <= self._config.faults)

    def note_ballot(self, log: BallotLog, *, leads: bool, lacks_votes: bool) -> None:
        """Note what the node waits for in the ballot of this ``log``, if it ``leads`` it."""
        if not leads or log.ballot:
            self._votes.cancel()
            self._commits.cancel()
        elif lacks_votes:
            heard = {signed.node for signed in log.collected}
            self.is_disturbed |= any(change.node not in heard for change in log.changes)
            self._votes.begin()
        else:
            self._votes.end(may_rise=not self.is_disturbed)
            if log.candidate is not None:
                self.is_disturbed |= bool(log.changes)
                self._commits.begin()

    def note_decision(self, decision: DecidedBatch) -> None:
        """Clear the leader of a decided ballot; if that is this node, clear its voters."""
        leader = self._config.leader(decision.sample, decision.proof.ballot)
        self.late_leaders.clear(leader)
        self._commits.end(may_rise=not (self.is_disturbed or decision.proof.ballot))
        self.is_disturbed = False
        if leader == self._number:
            for vote in decision.evidence:
                self.late_voters.clear(vote.node)

"""Find the members whose turns as leader take too long, and who else could be the cause.

A faulty peer can make the turn of an honest leader long in four ways:

- It keeps its requests from the leader, so that only the others wait.  So a delay counts against
  the leader alone only while the leader must have known a request.
- It makes a decided request wait only at this node: it revives the request, or has kept its batch
  from this node.  Then the request's source is no more suspect than any other peer.
- It makes another node leave the ballot.  So a turn ends when the first node leaves.
- It keeps the leader's model busy, or makes votes late.  Only the leader sees this, and says who
  holds it up.  Nobody can check that, so both may be at fault.
"""

import time
from collections import defaultdict, deque
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import NamedTuple

from poqi_cluster.decision import DecidedBatch
from poqi_cluster.node.batching import CurrentBatch, Leadership
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.replies import MOST_REMEMBERED
from poqi_cluster.node.requests import RequestPool

_TURNS_TO_JUDGE = 2
"""Number of slow turns in a row after which a member is named."""

_LONG = 1 / 2
"""Fraction of the ballot timeout from which a delay is long."""

_CALLS = 2
"""Number of its model's calls that an honest node may need for a vote: it may be in one already."""


class SlowTurn(NamedTuple):
    """The delay in a member's turn as leader.

    Attributes:
        others: the other members, each of which could have caused the delay by itself.
    """

    seconds: float
    others: frozenset[int] = frozenset()


@dataclass
class _Turn:
    """What a node has seen of the first ballot of a batch.

    Attributes:
        waiting_since: since when any request has waited.
        known_since: since when the leader must have known a request: this node's clients have sent
            one, or the leader has announced one.
        ended: when the leader proposed, or another node left the ballot.
        sources: the nodes from which the waiting requests came.
        has_repeated: True if one of these requests had been revived, or had stayed without labels.
        blamed: the peers that the leader has said to hold it up.
        excused: for how many seconds it has said so, not counting those from ``excused_since`` on.
    """

    waiting_since: float | None = None
    known_since: float | None = None
    ended: float | None = None
    sources: set[int] = field(default_factory=set)
    has_repeated: bool = False
    blamed: set[int] = field(default_factory=set)
    excused: float = 0.0
    excused_since: float | None = None

    def seconds_since(self, moment: float | None) -> float:
        """Return the seconds from a ``moment`` to the end of the turn; 0 for no moment."""
        return 0.0 if moment is None else (self.ended or time.monotonic()) - moment


class LeaderTurns:
    """How long requests have waited at this node in the latest turns of each member as leader."""

    def __init__(
        self,
        core: CoreAndJournal,
        requests: RequestPool,
        batch: CurrentBatch,
        leadership: Leadership,
    ) -> None:
        self._core, self._requests, self._batch = core, requests, batch
        self._leadership = leadership
        self._turns = defaultdict[int, deque[SlowTurn]](lambda: deque(maxlen=_TURNS_TO_JUDGE))
        self._turn = _Turn()
        self._long = 0.0
        self._since_unknown = MOST_REMEMBERED
        """Number of decisions since the latest one whose requests this node did not know."""

    def note_progress(self, awaited: Collection[bytes]) -> None:
        """Note how far the turn has come; this node's clients wait for the ``awaited`` requests."""
        turn, log, now = self._turn, self._core.state.ballots, time.monotonic()
        turn.waiting_since = (turn.waiting_since or now) if len(self._requests) else None
        if turn.ended:
            return
        is_known = self._batch.is_announced or any(name in self._requests for name in awaited)
        turn.known_since = (turn.known_since or now) if is_known and turn.waiting_since else None
        turn.sources |= self._requests.all_sources()
        turn.has_repeated |= self._requests.has_repeated
        has_left = self._leadership.peers_ahead() - {self._leadership.leader()}
        if log.ballot or log.candidate is not None or has_left:
            turn.ended = now

    def note_excuse(self, sender: int, delayed_by: Collection[int]) -> None:
        """Note which nodes hold up the ``sender`` from now on by its own word, if it leads."""
        turn = self._turn
        if sender == self._leadership.leader() and not turn.ended:
            peers = self._peers_beside(sender).intersection(delayed_by)
            turn.blamed |= peers
            turn.excused += turn.seconds_since(turn.excused_since)
            turn.excused_since = time.monotonic() if peers else None

    def _peers_beside(self, leader: int) -> frozenset[int]:
        return frozenset(range(self._core.config.nodes)) - {self._core.state.node, leader}

    @property
    def waited(self) -> float:
        """Seconds for which requests have waited since the last decision."""
        since = self._turn.waiting_since
        return 0.0 if since is None else time.monotonic() - since

    def note_decision(
        self, decision: DecidedBatch, timeout: float, connected: Collection[int]
    ) -> None:
        """End the turn of a batch's first leader; ``timeout`` is that of a first ballot."""
        leader, self._long = self._core.config.leader(decision.sample, 0), _LONG * timeout
        earlier, judged = self._turns[leader], self._judged(leader)
        if decision.proof.ballot and judged.seconds <= self._long:  # The nodes have skipped it.
            judged = earlier[-1] if earlier and leader in connected else SlowTurn(0.0)
        if self._turn.waiting_since:
            earlier.append(judged)
        self._turn = _Turn()
        self._since_unknown = self._since_unknown + 1 if decision.parts else 0

    def _judged(self, leader: int) -> SlowTurn:
        """Return the delay in the turn that has just ended, and who could have caused it."""
        turn, model = self._turn, _CALLS * self._requests.model_queue.latest_seconds
        excused = turn.excused + turn.seconds_since(turn.excused_since)
        unexplained = turn.seconds_since(turn.known_since) - model - excused
        peers = self._peers_beside(leader)
        is_passed_on = leader in turn.sources  # Such a request may have come from any peer.
        leader_may_have_answer = turn.has_repeated or self._since_unknown < MOST_REMEMBERED
        is_unclear = is_passed_on or (leader_may_have_answer and peers & turn.sources)
        others = peers if is_unclear else peers & (turn.sources | turn.blamed)
        if unexplained > self._long or not others:
            return SlowTurn(unexplained)
        return SlowTurn(turn.seconds_since(turn.waiting_since) - model, others)

    def slow(self) -> dict[int, SlowTurn]:
        """Return the members whose turns take long, and twice as long as those of the others.

        They are compared with each other: if all are long, as on busy machines, nobody is to blame.
        """
        least = {
            member: min((turn.seconds for turn in turns), default=0.0)
            for member, turns in self._turns.items()
        }
        usual = sorted(least.values(), reverse=True)[self._core.config.faults :]
        return {
            member: SlowTurn(seconds, self._others(self._turns[member]))
            for member, seconds in least.items()
            if len(self._turns[member]) == _TURNS_TO_JUDGE
            and seconds > max(self._long, 2 * max(usual, default=seconds))
        }

    def _others(self, turns: Collection[SlowTurn]) -> frozenset[int]:
        """Return the other members that could have caused all of these ``turns``, f together.

        The leader is alone to blame only for a turn that no peer can explain.
        """
        each = [turn.others for turn in turns]
        if not all(each):
            return frozenset()
        common = frozenset.intersection(*each)
        return common if common and self._core.config.faults == 1 else frozenset.union(*each)

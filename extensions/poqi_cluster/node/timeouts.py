"""What a node does when votes, its model, the leader or inputs take too long.

For example, a node asks the leader for inputs that have not arrived, and gives up its ballot if
they do not come.  No timeout can lead to a wrong answer, because the protocol was model-checked
with timers that can expire at any moment.  Each timeout follows from two times that no faulty peer
chooses: the latest call of the node's own model, and :attr:`.SpeedOfNodes.usual`.  When these
change, the running timers change with them.

:mod:`poqi_core.step` lists what a node must do so that the nodes decide.  It runs its timers for as
long as it has voted, and after a failed ballot it gives its peers the inputs of its vote.
"""

import asyncio
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from poqi_cluster.node.batching import CurrentBatch, Leadership, RequestPause, next_batch
from poqi_cluster.node.catchup import MissedDecisions
from poqi_cluster.node.forwarding import InputSender
from poqi_cluster.node.peers import SpeedOfNodes
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.replies import ClientAnswers
from poqi_cluster.node.requests import RequestPool

_LEAST_PATIENCE, _MOST_PATIENCE, _LATEST_BALLOT = 0.3, 60.0, 8
"""Minimum and maximum ballot timeout in seconds, and the number of doublings from one to the other.
In the end all nodes have the same timeout, so none gives up a leader that is still collecting."""

_COLLECTION = 1 / 3
"""Fraction of a timeout for which a leader with enough votes waits for the others."""

_WAIT_FOR_INPUTS = 0.02
"""Seconds to wait for the inputs of an announced batch before fetching them from the leader, and
for the decision of a later ballot before offering the inputs to all peers."""

_EXPLAIN_AFTER = 0.05
"""Seconds of its turn after which a leader says who holds it up (:mod:`.slow_leaders`)."""

_ASK_FOR_DECISIONS_AFTER = 0.1
"""Seconds to wait before asking peers for missed decisions, and between retries."""

_ASK_FOR_PROOF_AFTER = 0.3
"""Seconds after which a node asks its peers for their signatures on a decided membership change.

The node needs these signatures to prove the change.
"""

_LIST_EVERY = 5.0
"""Maximum seconds between two announcements to the peers.

An announcement lists the requests that this node's clients are still waiting for.
"""


def patience(usual: float, ballot: int, model: float) -> float:
    """Return the timeout of a ballot in seconds, which doubles with each failed ballot.

    Args:
        usual: how many seconds this node usually waits for enough peers, as a leader.
        ballot: how many ballots have failed already.
        model: how many seconds the latest call of this node's model took.
    """
    seconds = max(_LEAST_PATIENCE, 4 * max(usual, model))
    return min(seconds * 2.0 ** min(ballot, _LATEST_BALLOT), _MOST_PATIENCE)


class DelayedAction(NamedTuple):
    """Timer specification: call ``action`` after ``seconds``, unless cancelled first."""

    action: Callable[[], object]
    waits_for: object
    """A value that identifies what the node is waiting for.  A new value restarts the timer."""
    seconds: float
    """The time from the start of the timer.  A new value moves its end, and does not restart it."""
    began: float | None = None
    """The time of the start, if that is not the moment when the timer is first needed."""


class _RunningTimer(NamedTuple):
    waits_for: object
    began: float
    seconds: float
    handle: asyncio.TimerHandle


class DelayedActions:
    """Running timers of a node, at most one per action."""

    def __init__(self, look: Callable[[], object], wake: Callable[[], object]) -> None:
        """Start with no timers.

        When a timer expires, ``look`` is called first, to handle messages that have just arrived.
        If that does not cancel the timer, its action is called, and then ``wake``.
        """
        self._look, self._wake = look, wake
        self._running: dict[Callable[[], object], _RunningTimer] = {}

    def run(self, needed: Iterable[DelayedAction]) -> None:
        """Run the ``needed`` timers with their present lengths, and cancel all others."""
        timers, before = list(needed), self._running
        self._running = {}
        for timer in timers:
            running = before.get(timer.action)
            if running is None or running.waits_for != timer.waits_for:
                self._start(timer, timer.began or time.monotonic())
            elif running.seconds != timer.seconds:
                self._start(timer, running.began)
            else:
                self._running[timer.action] = before.pop(timer.action)
        for running in before.values():
            running.handle.cancel()

    def _start(self, timer: DelayedAction, began: float) -> None:
        left = max(began + timer.seconds - time.monotonic(), 0.0)
        handle = self._call_later(left, partial(self._run_out, timer.action))
        self._running[timer.action] = _RunningTimer(timer.waits_for, began, timer.seconds, handle)

    def _call_later(self, seconds: float, call: Callable[[], object]) -> asyncio.TimerHandle:
        return asyncio.get_running_loop().call_later(seconds, call)

    def _run_out(self, action: Callable[[], object]) -> None:
        timer = self._running[action]
        self._look()
        if self._running.get(action) == timer:
            del self._running[action]
            action()
            self._wake()

    def stop(self) -> None:
        """Stop all timers."""
        self.run(())


@dataclass(eq=False)
class Timeouts:
    """Timeout rules of a node: which timers it needs, and what it does when they expire.

    Attributes:
        wake: a callback that makes the node take its pending steps soon.
        count_failed: a callback that is called after each failed ballot.
    """

    number: int
    core: CoreAndJournal
    requests: RequestPool
    answers: ClientAnswers
    sender: InputSender
    missed: MissedDecisions
    batch: CurrentBatch
    leadership: Leadership
    pause: RequestPause
    speed: SpeedOfNodes
    wake: Callable[[], object]
    count_failed: Callable[[], object]
    _fetched: object = None
    _fetched_all: object = None
    """The latest announcements for which :meth:`_fetch` and :meth:`_fetch_all` have run."""
    _invited: object = None
    """The latest sample and ballot for which :meth:`_invite` has run."""
    _explained: int = -1
    """The latest sample for which :meth:`_explain` has run."""
    _first_request: tuple[int, int] = (-1, 0)
    """The latest sample for which a request has waited, and the ballot in which it first did."""

    def timeout(self, ballot: int = 0) -> float:
        """Return the seconds after which this node gives up a ``ballot``."""
        return patience(self.speed.usual, ballot, self.requests.model_queue.latest_seconds)

    def needed(self) -> Iterator[DelayedAction]:
        """Yield the timers that should be running in the node's current state."""
        core, sender, leadership, batch = self.core, self.sender, self.leadership, self.batch
        if core.change_decision:
            yield DelayedAction(sender.announce, core.change_decision, _ASK_FOR_PROOF_AFTER)
            return
        state, waiting = core.state, len(self.requests) > 0
        idle_ballots = self._idle_ballots(waiting)
        where = state.sample, state.ballots.ballot
        failed = state.ballots.ballot - idle_ballots
        seconds = self.timeout(failed)
        is_in_vain = leadership.is_leader_absent or batch.is_refused or leadership.is_left_behind
        if sender.unsent or leadership.is_pausing:
            pause = self.pause.seconds * (1 if sender.unsent else 2)
            yield DelayedAction(self.wake, state.sample, pause, self.pause.began)
        if waiting and not batch.has_voted and not batch.is_overdue:
            yield DelayedAction(self._stop_waiting, where, 0 if is_in_vain else seconds)
        if batch.lacking and self._fetched != batch.offer:
            yield DelayedAction(self._fetch, batch.offer, _WAIT_FOR_INPUTS)
        if batch.lacking and self._fetched_all != batch.offer:
            yield DelayedAction(self._fetch_all, batch.offer, _COLLECTION * seconds)
        if state.ballots.ballot and self._invited != where:
            yield DelayedAction(self._invite, state.sample, _WAIT_FOR_INPUTS)
        if state.prediction is not None:
            can_leave = leadership.can_leave
            leads = leadership.leader() == self.number
            if leads and can_leave and state.ballots.candidate is None:
                yield DelayedAction(self._propose, (where, idle_ballots), self._collection(failed))
            at_once = is_in_vain and can_leave and not core.checks_journal
            waits_for = where, idle_ballots, can_leave
            yield DelayedAction(self._leave_ballot, waits_for, 0 if at_once else seconds)
        if self._explained != state.sample and leadership.owes_proposal:
            yield DelayedAction(self._explain, state.sample, _EXPLAIN_AFTER)
        elif self._explained == state.sample and leadership.delayed_by() != sender.delayed_by:
            yield DelayedAction(self._explain, state.sample, 0)
        if self.missed.must_ask:
            yield DelayedAction(self.missed.ask, state.sample, _ASK_FOR_DECISIONS_AFTER)
        if sender.must_update or self.answers.awaited():
            yield DelayedAction(sender.announce, True, min(max(1.0, seconds), _LIST_EVERY))

    def _collection(self, failed: int) -> float:
        """Return how long a leader with enough votes waits for others, after ``failed`` ballots.

        A peer with a quicker model has shorter timeouts, and doubling all of them would not let it
        stay until the proposal.  So only the least timeout, which all nodes share, counts once slow
        models have had their time.
        """
        least, first = patience(0.0, failed, 0.0), self.timeout()
        has_waited = failed > 0 and time.monotonic() > self.batch.began + first
        return _COLLECTION * (least if has_waited else max(least, first))

    def _idle_ballots(self, waiting: bool) -> int:
        """Return the number of ballots that had failed when a request was first ``waiting``.

        After a restart, all nodes may have lost the inputs of their votes.  The ballots that fail
        for this reason must not lengthen the timeouts of the next request.
        """
        state = self.core.state
        if waiting and self._first_request[0] != state.sample:
            self._first_request = state.sample, state.ballots.ballot
        sample, ballot = self._first_request
        return ballot if sample == state.sample else 0

    def _invite(self) -> None:
        """Offer the peers the requests of this node's batch, since a ballot has failed.

        A peer without a request cannot vote, and so takes no part in ballots.  A faulty node could
        otherwise stand in for that peer, and let one ballot after the other fail.
        """
        state = self.core.state
        self._invited = state.sample, state.ballots.ballot
        held = [part.request for part in self.batch.parts if part.request in self.requests]
        self.sender.ask_to_join(held, state.sample)

    def _explain(self) -> None:
        """Tell the peers who holds up this node's turn, so that they do not name it."""
        self._explained = self.core.state.sample
        if (peers := self.leadership.delayed_by()) != self.sender.delayed_by:
            self.sender.delayed_by = peers
            self.sender.announce()

    def _stop_waiting(self) -> None:
        """Stop waiting for the leader's batch, its inputs or their labels."""
        self.batch.is_overdue = True

    def _fetch(self) -> None:
        """Ask the leader for missing inputs of its batch, unless a peer is sending them."""
        self._fetched = self.batch.offer
        self.sender.fetch(self.sender.not_coming(self.batch.lacking), self.leadership.leader())

    def _fetch_all(self) -> None:
        """Ask the leader for all inputs that are still missing, whatever a peer has said."""
        self._fetched_all = self.batch.offer
        self.sender.fetch(self.batch.lacking, self.leadership.leader())

    def _propose(self) -> None:
        self.leadership.propose_without_some(self.timeout())

    def _leave_ballot(self) -> None:
        """Stop waiting for the leader, and begin the next ballot.

        If too few nodes take part in the current ballot, this node stays in it, resends its latest
        messages, and asks the others to join.
        """
        if self.leadership.leave_ballot(self.timeout()):
            self.count_failed()
        else:
            self.core.send_again()
            waiting = [part.request for part in next_batch(self.requests)]
            self.sender.ask_to_join(waiting, self.core.state.sample)

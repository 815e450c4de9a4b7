"""The leader: which requests it batches, and which votes it awaits before proposing.

A ballot is one attempt to decide a batch.  Its leader chooses the batch, collects the signed
predictions of all nodes, and proposes them as the *evidence* from which the labels are computed.
"""

import time
from collections.abc import Callable, Collection

from poqi_cluster.inputs import MOST_INPUTS
from poqi_cluster.network.message_format import BatchFrame, BatchPart
from poqi_cluster.node.collecting_requests import RequestPause
from poqi_cluster.node.core_and_journal import CoreAndJournal
from poqi_cluster.node.current_batch import CurrentBatch
from poqi_cluster.node.speed_of_nodes import SpeedOfNodes
from poqi_cluster.requests import RequestPool
from poqi_cluster.storage.journal_entries import TimerEntry
from poqi_core.node.state import has_begun


class Leadership:
    """A node's part in leading ballots: choosing batches, proposing, and changing the leader."""

    def __init__(
        self,
        number: int,
        core: CoreAndJournal,
        requests: RequestPool,
        batch: CurrentBatch,
        pause: RequestPause,
        speed: SpeedOfNodes,
        connected: Callable[[], Collection[int]],
    ) -> None:
        self._number, self._core, self._requests, self._batch = number, core, requests, batch
        self._pause, self._speed, self._connected = pause, speed, connected

    def leader(self) -> int:
        """Return the number of the node that leads the current ballot."""
        state = self._core.state
        return self._core.config.leader(state.sample, state.ballots.ballot)

    def absent(self) -> set[int]:
        """Return the disconnected or slow peers, which this node does not wait for.

        If more than f peers are disconnected or slow, return an empty set: the remaining nodes are
        too few to decide, so this node has to wait.
        """
        return self._speed.absent(self._connected())

    def choose_batch(self) -> BatchFrame | None:
        """Choose the next batch as the leader, or adopt the leader's batch as a follower.

        Returns the frame to announce if this node leads and has a new batch, and otherwise None.
        """
        leader, batch = self.leader(), self._batch
        if leader != self._number:
            batch.follow(leader)
            return None
        if not batch.parts and self._can_choose():
            batch.begin(next_batch(self._requests))
        frame = BatchFrame(self._core.state.sample, batch.parts)
        if not batch.parts or batch.announced.get(self._number) == frame:
            return None
        batch.announced[self._number] = frame
        return frame

    def _can_choose(self) -> bool:
        """Return whether this leader can choose a batch now, without waiting for more requests."""
        is_full = self._requests.inputs > MOST_INPUTS
        return is_full or self._pause.all_are_waiting(len(self._requests))

    def close_collection(self) -> bool:
        """Propose the collected predictions as evidence, if this node leads and has them all.

        Absent peers (:meth:`absent`) are not waited for.  Returns whether the collection was
        closed.
        """
        state = self._core.state
        log = state.ballots
        if state.prediction is None or self.leader() != self._number:
            return False
        present = set(range(self._core.config.nodes)) - self.absent()
        heard = {signed.node for signed in log.collected}
        changed = {change.node for change in log.changes if change.ballot == log.ballot}
        if not present <= heard or (log.ballot and not present <= changed):
            return False
        return self._core.process(TimerEntry(collection=True))

    def propose_without_some(self) -> None:
        """Propose the predictions collected so far as evidence, and mark missing peers as slow."""
        heard = {signed.node for signed in self._core.state.ballots.collected}
        everybody = set(range(self._core.config.nodes))
        self._speed.slow |= everybody - heard - {self._number}
        self._core.process(TimerEntry(collection=True))

    def leave_ballot(self) -> bool:
        """Move to the next ballot after a timeout.

        If too few nodes have entered the current ballot so far, stay in it and return False.
        """
        # A node that left a ballot before the others entered it would stay ahead of them forever.
        if not has_begun(self._core.config, self._core.state.ballots):
            return False
        self._speed.slow |= {self.leader()} - {self._number}
        self._core.process(TimerEntry(collection=False))
        return True


def next_batch(requests: RequestPool) -> tuple[BatchPart, ...]:
    """Return the requests for the next batch, in the order of the queue."""
    parts: list[BatchPart] = []
    left, unanswered, queue = MOST_INPUTS, 0, requests.model_queue
    for name, request in requests.in_order():
        if request.not_before > time.monotonic():
            continue
        inputs = len(request.inputs)
        if request.labels is None:
            unanswered += inputs
            if not queue.answers_soon(request, unanswered):
                queue.wake()
                continue
        left -= inputs
        if left < 0:
            break
        parts.append(BatchPart(name, inputs))
    return tuple(parts)

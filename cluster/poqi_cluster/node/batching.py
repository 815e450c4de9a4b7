"""The batch being decided: how long nodes collect requests, and which votes the leader awaits.

A ballot is one attempt to decide a batch.  Its leader chooses and announces the batch, collects the
signed predictions of all nodes that are not slow, and proposes them as the *evidence* from which
the labels are computed.  If the leader fails, the next leader can announce another batch.

After a decision, nodes wait a moment for more requests: clients that were just answered often ask
again at once, and a large batch takes hardly longer than a small one.
"""

import time
from collections.abc import Callable, Collection
from dataclasses import dataclass

from poqi_cluster.inputs import MOST_INPUTS, batch_digest
from poqi_cluster.membership.changes import ACCEPTED
from poqi_cluster.network.wire import BatchFrame, BatchPart
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.requests import RequestPool
from poqi_cluster.storage.records import ClassifiedEntry, TimerEntry
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.state import has_begun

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


@dataclass
class _BatchInProgress:
    """Progress of one node with the current batch.

    Attributes:
        parts: the requests of the batch; empty until the node knows the batch.
        digest: the hash of the batch (:func:`.batch_digest`).
        followed_ballot: the last ballot in which the node adopted the leader's batch; -1 if none.
        refused_ballot: the last ballot in which the node refused the leader's batch; -1 if none.
        began: the time at which the node first had a batch to decide, after the previous decision.
            The time stays the same if another batch replaces that one.
    """

    parts: tuple[BatchPart, ...] = ()
    digest: int = 0
    followed_ballot: int = -1
    refused_ballot: int = -1
    began: float = 0.0


class CurrentBatch:
    """The batch that the nodes are deciding, as one node sees it.

    Attributes:
        announced: the latest batch that each node has announced as a leader.
        must_vote: True if the node must vote now, even if its model has not answered or inputs are
            missing.
        lacks_inputs: True if the node must ask for missing inputs.
    """

    def __init__(
        self,
        core: CoreAndJournal,
        requests: RequestPool,
        is_misnamed: Callable[[int, tuple[BatchPart, ...]], bool],
    ) -> None:
        """Begin without a batch.

        ``is_misnamed`` returns whether the history would name the wrong model for a vote on the
        batch with this first sample and these requests.
        """
        self._core, self._requests, self._is_misnamed = core, requests, is_misnamed
        self.announced: dict[int, BatchFrame] = {}
        self.end()

    def resume(self) -> None:
        """Resume, after a restart, the batch on which the node has already voted."""
        said = self._core.state.prediction
        if isinstance(said, Batch):
            self._current = _BatchInProgress(self._core.batches[said.digest], said.digest)

    def end(self) -> None:
        """Forget the batch after its decision."""
        self._current = _BatchInProgress()
        self.must_vote = self.lacks_inputs = False

    @property
    def parts(self) -> tuple[BatchPart, ...]:
        """The requests of the current batch."""
        return self._current.parts

    @property
    def names(self) -> list[bytes]:
        """Hashes that identify the requests of the current batch."""
        return [part.request for part in self.parts]

    @property
    def began(self) -> float:
        """Time at which the node got its first batch since the last decision; 0 if it has none."""
        return self._current.began

    @property
    def is_refused(self) -> bool:
        """Whether the node does not vote on the batch of this ballot's leader."""
        return self._current.refused_ballot == self._core.state.ballots.ballot

    def follow(self, leader: int, accepts: Callable[[tuple[BatchPart, ...]], bool]) -> None:
        """Adopt the batch that this ballot's ``leader`` has announced, if the node ``accepts`` it.

        Once every node has led in vain, any batch will do, so wrong clocks cannot stop a cluster.
        """
        announced, state = self.announced.get(leader), self._core.state
        if announced is None or announced.sample != state.sample:
            return
        ballot, parts = state.ballots.ballot, announced.parts
        if self._current.followed_ballot < ballot:
            self._current.followed_ballot = ballot
            if ballot >= self._core.config.nodes or parts == self.parts or accepts(parts):
                self.begin(parts)
            else:  # The others may decide it all the same.
                self._current.refused_ballot = ballot
                self._core.batches[batch_digest(parts)] = parts

    def renew(self, completed: Callable[[tuple[BatchPart, ...]], tuple[BatchPart, ...]]) -> None:
        """Give the batch of a failed ballot the present time, as the leader of a later one."""
        log = self._core.state.ballots
        if self._current.followed_ballot < log.ballot and log.ballot and log.candidate is None:
            self._current.followed_ballot = log.ballot
            self.begin(completed(self.parts))

    def begin(self, parts: tuple[BatchPart, ...]) -> None:
        """Make the requests ``parts`` the current batch, on which the node will vote."""
        if not parts:
            return
        current = self._current
        if parts != current.parts:
            digest, answers = batch_digest(parts), self._core.answers
            if _requests_in(parts) != _requests_in(current.parts):
                self.must_vote = False
            elif current.digest in answers:  # Only the time differs, so the vote need not wait.
                answers.setdefault(digest, answers[current.digest])
            current.parts, current.digest = parts, digest
            self._core.batches[current.digest] = parts
            current.began = current.began or time.monotonic()
        self.lacks_inputs = bool(self.request_model())

    def request_model(self) -> list[bytes]:
        """Queue the batch for the model; return the names of the requests that this node lacks."""
        return self._requests.release(self.names)

    @property
    def has_voted(self) -> bool:
        """True if the node has voted on the batch."""
        said = self._core.state.prediction
        return isinstance(said, Batch) and said.digest == self._current.digest

    def vote(self) -> bool:
        """Vote on the batch if the model has labelled it; return whether a vote was cast.

        If ``must_vote`` is set, the node votes at once, and abstains on inputs without a label.
        """
        if not self.parts or self.has_voted:
            return False
        labels = self._core.answers.get(self._current.digest)
        if labels is None:
            labels = self._requests.labels(self.parts, must_vote=self.must_vote)
            if labels and self._is_misnamed(self._core.state.sample, self.parts):
                labels = tuple(label if label == ACCEPTED else ABSTAINS for label in labels)
        return labels is not None and self._core.process(ClassifiedEntry(self.parts, labels))


def _requests_in(parts: tuple[BatchPart, ...]) -> list[tuple[bytes, int]]:
    return [(part.request, part.inputs) for part in parts]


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
        completed: Callable[[tuple[BatchPart, ...]], tuple[BatchPart, ...]],
        accepts: Callable[[tuple[BatchPart, ...]], bool],
    ) -> None:
        """Prepare to lead and to follow.

        ``completed`` adds the time and the declared models to a batch.  ``accepts`` returns whether
        the time in another leader's batch is right.
        """
        self._completed, self._accepts = completed, accepts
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
            batch.follow(leader, self._accepts)
            return None
        if not batch.parts and self._can_choose():
            self.begin_batch()
        if batch.parts:
            batch.renew(self._completed)
        frame = BatchFrame(self._core.state.sample, batch.parts)
        if not batch.parts or batch.announced.get(self._number) == frame:
            return None
        batch.announced[self._number] = frame
        return frame

    def begin_batch(self) -> None:
        """Begin a batch of the requests that are next in the queue."""
        self._batch.begin(self._completed(next_batch(self._requests)))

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

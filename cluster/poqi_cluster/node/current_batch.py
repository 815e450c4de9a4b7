"""The batch being decided, and what a node needs before voting on it.

The leader chooses and announces the batch.  If the leader fails, the next leader can announce
another batch.
"""

import time
from dataclasses import dataclass

from poqi_cluster.network.message_format import BatchFrame, BatchPart
from poqi_cluster.node.core_and_journal import CoreAndJournal
from poqi_cluster.node.valid_batch import batch_digest
from poqi_cluster.requests import RequestPool
from poqi_cluster.storage.journal_entries import ClassifiedEntry
from poqi_core.messages.prediction import Batch


@dataclass
class _BatchInProgress:
    """Progress of one node with the current batch.

    Attributes:
        parts: the requests of the batch; empty until the node knows the batch.
        digest: the hash of the batch (:func:`.batch_digest`).
        followed_ballot: the last ballot in which the node adopted the leader's batch; -1 if none.
        began: the time at which the node first had a batch to decide, after the previous decision.
            The time stays the same if another batch replaces that one.
    """

    parts: tuple[BatchPart, ...] = ()
    digest: int = 0
    followed_ballot: int = -1
    began: float = 0.0


class CurrentBatch:
    """The batch that the nodes are deciding, as one node sees it.

    Attributes:
        announced: the latest batch that each node has announced as a leader.
        must_vote: True if the node must vote now, even if its model has not answered or inputs are
            missing.
        lacks_inputs: True if the node must ask for missing inputs.
    """

    def __init__(self, core: CoreAndJournal, requests: RequestPool) -> None:
        self._core, self._requests = core, requests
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

    def follow(self, leader: int) -> None:
        """Adopt the batch that this ballot's ``leader`` has announced, if any."""
        announced, state = self.announced.get(leader), self._core.state
        if announced is None or announced.sample != state.sample:
            return
        if self._current.followed_ballot < state.ballots.ballot:
            self._current.followed_ballot = state.ballots.ballot
            self.begin(announced.parts)

    def begin(self, parts: tuple[BatchPart, ...]) -> None:
        """Make the requests ``parts`` the current batch, on which the node will vote."""
        if not parts:
            return
        current = self._current
        if parts != current.parts:
            current.parts, current.digest, self.must_vote = parts, batch_digest(parts), False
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
        labels = labels or self._requests.labels(self.parts, must_vote=self.must_vote)
        return labels is not None and self._core.process(ClassifiedEntry(self.parts, labels))

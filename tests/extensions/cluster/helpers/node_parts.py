"""The parts of one node among four, around a protocol state and a clock that a test sets."""

import time
from types import SimpleNamespace
from unittest.mock import Mock

from poqi_cluster.inputs import request_of
from poqi_cluster.models.queue import Request
from poqi_cluster.network.wire import BatchPart
from poqi_cluster.node.batching import CurrentBatch, Leadership, RequestPause
from poqi_cluster.node.peers import SpeedOfNodes
from poqi_cluster.node.requests import KeptForOthers, RequestPool
from poqi_core import Config
from poqi_core.messages.message_types import BallotChange
from poqi_core.messages.prediction import Batch
from poqi_core.node.state import BallotLog
from poqi_core.readings import HARDENED
from tests.extensions.cluster.helpers.cluster_world import QuickModel, inputs


class NodeParts:
    """Node ``number`` at sample 0, where node b leads ballot b.  A call of its model takes 1 s."""

    def __init__(self, monkeypatch, number):
        self.now = 100.0
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        config = Config(4, 1, HARDENED)
        self.state = SimpleNamespace(
            node=number, sample=0, prediction=None, ballots=BallotLog(), early=()
        )
        self.core = Mock(config=config, state=self.state, batches={}, answers={})
        self.core.change_decision, self.core.checks_journal = None, False
        self.connected = set(range(4)) - {number}
        self.is_on_time = self.names_model = True
        self.requests = RequestPool(QuickModel(), lambda: None, KeptForOthers())
        self.batch = CurrentBatch(self.core, self.requests, lambda sample, parts: False)
        self.pause, self.speed = RequestPause(), SpeedOfNodes(number, config)
        self.leadership = Leadership(
            *(number, self.core, self.requests, self.batch, self.pause, self.speed),
            connected=lambda: self.connected,
            completed=lambda parts: parts,
            is_on_time=lambda parts: self.is_on_time,
            names_model=lambda parts: self.names_model,
        )

    def ask(self, label=1):
        """Let a request wait that the model has answered, and return its batch."""
        name, frame = request_of(inputs(label))
        self.requests.add(name, Request(frame, inputs(label), self.state.node, labels=(label,)))
        return (BatchPart(name, 1),)

    def vote(self):
        """Vote on a batch of one request, and return that batch."""
        self.batch.begin(self.ask())
        self.state.prediction = Batch(*self.core.batches, (1,))
        return self.batch.parts

    def enter(self, ballot=0, peers=(), **fields):
        """Be in a ``ballot``; ``peers`` maps nodes to the ballots that they have entered."""
        changes = (BallotChange(node, 0, entered, None) for node, entered in dict(peers).items())
        self.state.ballots = BallotLog(ballot, changes=tuple(changes), **fields)

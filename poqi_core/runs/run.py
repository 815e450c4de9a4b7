"""A run: its first sample, predictions, faults, which nodes take steps, and all events.

Byzantine nodes have no state here, since they can send anything that they can sign.  Nodes that can
crash run the protocol until they crash.  :class:`.Execution` replays a run, and refuses events
that are not possible.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.messages.message_types import BallotChange, Message
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState, finished, initial
from poqi_core.properties import LaterPredictions
from poqi_core.runs.faults_and_networks import BYZANTINE, Fault, Partition, has_rounds


class Delivery(NamedTuple):
    """An event that happens to a node.

    Attributes:
        node: a node that runs the protocol (:attr:`Run.running`).
        round: the lock-step round, from 0; always 0 in the asynchronous network.  In the
            partially synchronous one, it is the time.
    """

    node: int
    event: Event
    round: int = 0


class Loop(NamedTuple):
    """The times of a run that repeat forever: from ``start`` on, and before ``end``."""

    start: int
    end: int


class Names(NamedTuple):
    """What the nodes, samples and labels of a run on real data stand for.

    Attributes:
        samples: the names from ``Run.start_sample`` on.
        classes: ``(label, name)`` for the labels that occur in the run.
    """

    models: tuple[str, ...]
    samples: tuple[str, ...]
    classes: tuple[tuple[Label, str], ...]


class Excerpt(NamedTuple):
    """What makes a run a part of a longer one, in which the nodes have already drifted apart.

    Attributes:
        sample: the sample for which the part was cut out.  Properties judge no other.
        states: the state in which each honest node begins.  All wait for ``Run.start_sample``.
    """

    sample: int
    states: tuple[NodeState, ...]


@dataclass(frozen=True)
class Run:
    """A run of the protocol, with everything that is needed to replay it.

    Attributes:
        network: a name in :data:`~poqi_core.runs.faults_and_networks.NETWORKS`.
        start_view: the view in which every node begins that has no state in ``excerpt``.
        honest: the honest nodes, in ascending order.
        predicted: for each sample from ``start_sample`` on, the label of each honest node.
        deliveries: the events, in the order in which they happened.
        views: the maximum number of views per sample, after which a node takes no more steps; None
            for no limit.
        ballots: the maximum number of ballots per sample; None for no limit.
        losses: the maximum number of messages that a ``lossy`` network can lose.
        start_sample: the number of the sample with which every node begins.
        start_rewards: the rewards with which every node begins; None for the default initial
            rewards.
        truth: ``(sample, true label)`` for the samples that the property ``true-label`` judges.
        names: the names for a run on real data; they have no effect on it.
        loop: what repeats at the end of a partially synchronous run; None if nothing does.
        excerpt: the nodes' own first states, if the run is cut out of an evaluation.
        allows_early_samples: whether a node may get its next sample in the lock-step round in which
            it decides.  The specification forbids that, but some stored traces have such runs.
    """

    config: Config
    network: str
    start_view: int
    honest: tuple[int, ...]
    predicted: tuple[Mapping[int, Label], ...]
    deliveries: tuple[Delivery, ...]
    views: int | None = None
    ballots: int | None = None
    fault: Fault = BYZANTINE
    losses: int = 0
    partition: Partition | None = None
    start_sample: int = 0
    start_rewards: tuple[Fraction, ...] | None = None
    truth: tuple[tuple[int, Label], ...] = ()
    names: Names | None = None
    loop: Loop | None = None
    excerpt: Excerpt | None = None
    allows_early_samples: bool = False

    def initial_state(self, node: int) -> NodeState:
        """Return the state in which ``node`` begins."""
        rewards = self.start_rewards
        if self.excerpt is not None:
            for state in self.excerpt.states:
                if state.node == node:
                    return state
            rewards = self.excerpt.states[0].rewards
        return initial(self.config, node, self.start_view, self.start_sample, rewards)

    @property
    def has_rounds(self) -> bool:
        """True if the network works in lock-step rounds."""
        return has_rounds(self.network)

    @cached_property
    def predicted_by_sample(self) -> Sequence[Mapping[int, Label]]:
        """:attr:`predicted`, indexed by the number of the sample even if the run begins later."""
        start = self.start_sample
        return LaterPredictions(start, self.predicted) if start else self.predicted

    @cached_property
    def faulty(self) -> tuple[int, ...]:
        """The faulty nodes, in ascending order."""
        return tuple(node for node in range(self.config.nodes) if node not in self.honest)

    @cached_property
    def running(self) -> tuple[int, ...]:
        """The nodes that run the protocol: the honest ones, then those that can crash.

        In an asynchronous network there are no crashes, since a crash looks like a delay.
        """
        crash = self.fault.crashes and self.has_rounds
        return (*self.honest, *(self.faulty if crash else ()))

    def separates(self, sender: int, recipient: int, arrival: int) -> bool:
        """Return whether the partition blocks a message that would arrive in round ``arrival``."""
        partition = self.partition
        return partition is not None and partition.separates(sender, recipient, arrival)

    def exceeds_ballot_limit(self, message: Message) -> bool:
        """Return whether ``message`` announces a ballot beyond the run's limit ``ballots``."""
        followed = self.ballots
        return (
            followed is not None
            and isinstance(message, BallotChange)
            and message.ballot >= followed
        )

    def is_within_limits(self, state: NodeState) -> bool:
        """Return whether a node in ``state`` is within the run's limits of views and ballots."""
        if self.ballots is not None and state.ballots.ballot >= self.ballots:
            return False
        if self.views is None:
            return True
        # One step can leave a view and decide in the next, so a node can jump over the limit.
        within = state.view < self.start_view + self.views * len(self.predicted)
        counts = not (self.config.uses_evidence or finished(self.config, state))
        return state.view - state.opened < self.views and (within or not counts)

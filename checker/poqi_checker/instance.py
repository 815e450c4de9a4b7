"""One case for ``poqi check``: who lies, what each node predicts, which labels liars can name."""

from dataclasses import dataclass
from functools import cached_property

from poqi_checker.prediction_patterns import parse_patterns
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import ABSTAINS, Label, LabelOrBatch
from poqi_core.node.state import NodeState
from poqi_core.runs.faults_and_networks import BYZANTINE, Fault, Partition
from poqi_core.runs.run import Delivery, Run

__all__ = ["Instance", "parse_patterns"]


@dataclass(frozen=True)
class Instance:
    """One case of a question: the faulty nodes, the predictions of honest ones, and the bounds.

    Attributes:
        config: the number of nodes, the quorums and the rules.
        predicted: for each sample, the label that each node predicts; None for a faulty node.
        views: the maximum number of views per sample.
        start_view: the view in which every node begins.
        ballots: the maximum number of ballots per sample.
        adversary_labels: how many labels faulty nodes can use, beginning with label 0.  If None,
            they can use the labels 0 to h + 1, where h is the highest label that an honest node
            predicts.  With ``outcome=median``, that range is 0 to h + 2.
        adversary_evidence: how many pieces of evidence faulty nodes can use; None for all.
        fault: what faulty nodes can do.
        losses: how many messages the network ``lossy`` may lose.
        partition: the groups of nodes that are cut off from each other; None for no partition.
        chosen_evidence: an explicit list of the evidence that faulty nodes can use.  If None, the
            checker enumerates the possible evidence and takes the first ``adversary_evidence``
            pieces.
    """

    config: Config
    predicted: tuple[tuple[Label | None, ...], ...]
    views: int
    start_view: int = 0
    ballots: int = 1
    adversary_labels: int | None = None
    adversary_evidence: int | None = None
    fault: Fault = BYZANTINE
    losses: int = 0
    partition: Partition | None = None
    chosen_evidence: tuple[Evidence, ...] | None = None

    @cached_property
    def honest(self) -> tuple[int, ...]:
        """The numbers of the honest nodes, in ascending order."""
        return tuple(node for node, label in enumerate(self.predicted[0]) if label is not None)

    @cached_property
    def byzantine(self) -> tuple[int, ...]:
        """The numbers of the faulty nodes, in ascending order."""
        return tuple(node for node, label in enumerate(self.predicted[0]) if label is None)

    @cached_property
    def labels(self) -> int:
        """The number of labels that faulty nodes can use, beginning with label 0."""
        if self.adversary_labels is not None:
            return self.adversary_labels
        # If labels are numbers, two more than honest nodes use suffice to find any way in which the
        # median of whole numbers leaves the range of the honest ones.  Suppose that the median is
        # above this range.  It is the mean of the two middle numbers, so the higher of these is
        # above the range as well.  Now replace every honest number, and every lie that is not above
        # the range, by 1, and the other lies by 3.  The order stays the same.  So the higher middle
        # number is 3, the lower one is 1 or 3, and the median is above 1.  In the same way, lies
        # below the range can be replaced by 0.
        more = 3 if self.config.decides_numbers else 2
        return more + max(label for row in self.predicted for label in row if label is not None)

    @cached_property
    def answers(self) -> tuple[LabelOrBatch, ...]:
        """The labels that a faulty node can sign as its prediction; -1 stands for no prediction.

        If :attr:`adversary_labels` limits the labels of faulty nodes, -1 is left out.
        """
        return tuple(range(ABSTAINS if self.adversary_labels is None else 0, self.labels))

    @cached_property
    def last_view(self) -> int:
        """The highest view that a node can reach within the bounds."""
        return self.start_view + len(self.predicted) * self.views - 1

    @cached_property
    def predicted_by_honest(self) -> tuple[dict[int, Label], ...]:
        """For each sample, the label that each honest node predicts."""
        return tuple(
            {node: label for node, label in enumerate(row) if label is not None}
            for row in self.predicted
        )

    def used_up(self, state: NodeState) -> bool:
        """Return whether a node in ``state`` has used all the ballots that the question allows."""
        return self.config.has_ballots and state.ballots.ballot >= self.ballots

    def run(self, network: str, deliveries: tuple[Delivery, ...]) -> Run:
        """Return the run of this instance in which ``deliveries`` happen, in this order."""
        return Run(
            config=self.config,
            network=network,
            start_view=self.start_view,
            honest=self.honest,
            predicted=self.predicted_by_honest,
            deliveries=deliveries,
            views=self.views,
            ballots=self.ballots if self.config.has_ballots else None,
            fault=self.fault,
            losses=self.losses,
            partition=self.partition,
        )

"""Result of a simulation: whether honest nodes agree, disagree or leave a sample undecided."""

from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Label
from poqi_core.history import Entry
from poqi_core.node.step_outputs import Decided, DecisionRule


@dataclass(frozen=True)
class NodeRun:
    """Result of an honest node.

    ``decided`` contains its decisions in order.  ``rewards`` contains the rewards of all nodes at
    the end, as this node counts them.
    """

    node: int
    samples: int
    decided: tuple[Decided, ...]
    rewards: tuple[Fraction, ...]

    @property
    def history(self) -> tuple[Entry, ...]:
        """The decided samples with their labels, in order."""
        return tuple(Entry(one.sample, one.label) for one in self.decided)

    @property
    def labels(self) -> tuple[Label | None, ...]:
        """The label that the node decided for each sample; None for an undecided sample.

        If the node decided a sample more than once, its first decision counts.
        """
        return tuple(one and one.label for one in self.first_decisions)

    @property
    def rules(self) -> tuple[DecisionRule | None, ...]:
        """The rule by which the node decided each sample, such as consensus; None if undecided.

        If the node decided a sample more than once, its first decision counts.
        """
        return tuple(one and one.rule for one in self.first_decisions)

    @property
    def first_decisions(self) -> list[Decided | None]:
        """The node's first decision about each sample; None for an undecided sample."""
        first: list[Decided | None] = [None] * self.samples
        for one in reversed(self.decided):
            # Faulty nodes can make a node decide a sample that does not exist.
            if one.sample < self.samples:
                first[one.sample] = one
        return first


class AgreedLabels(NamedTuple):
    """Labels on which all honest nodes agree.

    Attributes:
        labels: the label that every honest node decided for each sample, or -1 if they did not all
            decide the same label; int64, shape (samples,).
        decided_by: how each sample was decided: ``consensus``, ``experts``, ``most honest``,
            ``median``, ``undecided``, or ``disagreement`` if two honest nodes decided different
            labels.  If nodes reached the same label by different rules, the entry names the rule
            that comes later in this list.
    """

    labels: NDArray[np.int64]
    decided_by: tuple[str, ...]


@dataclass(frozen=True)
class SimulatedRun:
    """Result of a whole run.

    Attributes:
        honest: the results of the honest nodes, in ascending order of their numbers.
        interventions: the samples that the simulation gave up, because a node would have waited
            forever.
        sent_by_kind: message class name -> number of messages.  A broadcast counts once per
            recipient.
        sent_by_faulty: the number of messages that faulty nodes sent.
    """

    honest: tuple[NodeRun, ...]
    interventions: tuple[int, ...]
    sent_by_kind: dict[str, int]
    sent_by_faulty: int

    @property
    def has_one_history(self) -> bool:
        """True if all honest nodes decided the same labels in the same order."""
        # Nodes with equal decisions share one tuple (Simulation._results), so ids deduplicate them.
        different = {id(node.decided): node for node in self.honest}.values()
        return len(different) == 1 or len({node.history for node in different}) == 1

    @property
    def labels(self) -> NDArray[np.int64]:
        """The decided labels, or -1 for undecided samples; shape (honest nodes, samples)."""
        rows: dict[int, NDArray[np.int64]] = {}
        for node in self.honest:
            if id(node.decided) not in rows:
                labels = [-1 if label is None else label for label in node.labels]
                rows[id(node.decided)] = np.array(labels, dtype=np.int64)
        return np.stack([rows[id(node.decided)] for node in self.honest])

    @property
    def agreed(self) -> AgreedLabels:
        """The labels on which all honest nodes agree."""
        first, *others = {id(node.decided): node for node in self.honest}.values()
        if not others:
            rules = ["undecided" if rule is None else rule._value_ for rule in first.rules]
            return AgreedLabels(self.labels[0], tuple(rules))
        order, labels, decided_by = [*DecisionRule], [], []
        for decided in zip(
            first.first_decisions, *(node.first_decisions for node in others), strict=True
        ):
            decisions = [one for one in decided if one is not None]
            if len({one.label for one in decisions}) > 1:
                found = -1, "disagreement"
            elif len(decisions) < len(decided):
                found = -1, "undecided"
            else:
                found = (
                    decisions[0].label,
                    max((one.rule for one in decisions), key=order.index).value,
                )
            labels.append(found[0])
            decided_by.append(found[1])
        return AgreedLabels(np.array(labels, dtype=np.int64), tuple(decided_by))

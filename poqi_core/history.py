"""Records of each node's decisions and other results, on which properties are checked.

Node states are not enough for these checks, because a node discards what it no longer needs.
"""

from collections.abc import Iterable
from enum import Flag, auto
from fractions import Fraction
from typing import NamedTuple

from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Output,
    Passed,
    Rejected,
    RewardsSoFar,
    Settled,
    Undecided,
)


class Facet(Flag):
    """Flags that select parts of a :class:`Record`, such as the decisions or the rewards."""

    HISTORY = auto()
    CONFLICTS = auto()
    OUTCOMES = auto()
    REWARDS = auto()
    EVIDENCE = auto()


EVERY_FACET = ~Facet(0)
"""All parts of a :class:`Record`: decisions, rewards, evidence and so on."""

FACETS_OF_VIEWS = Facet.OUTCOMES | Facet.REWARDS
"""The parts of a :class:`Record` that grow with every view, rather than with every sample."""


class Entry(NamedTuple):
    """One decision in a node's history: a sample and its decided label."""

    sample: int
    label: Label


class ViewOutcome(NamedTuple):
    """How a view ended at one node.

    Attributes:
        view: the number of the view.
        label: the label that was decided in the view; None if no label was decided.
        passed: True if the view ended with neither a decision nor a rejection of its primary.
    """

    view: int
    label: Label | None
    passed: bool = False


class Rewards(NamedTuple):
    """One node's table of all nodes' rewards at the end of ``view``."""

    view: int
    rewards: tuple[Fraction, ...]


class Basis(NamedTuple):
    """The evidence (signed predictions) from which a node computed the label of ``sample``."""

    sample: int
    evidence: Evidence


class Record(NamedTuple):
    """The decisions and other results of a node so far.

    Only the parts selected by the caller's :class:`Facet` flags are filled in.
    """

    history: tuple[Entry, ...] = ()
    """The node's decisions, oldest first."""
    conflicts: tuple[int, ...] = ()
    """The conflict samples, for which the node rejected every primary, oldest first."""
    outcomes: tuple[ViewOutcome, ...] = ()
    """How each view ended at this node, oldest first."""
    rewards: tuple[Rewards, ...] = ()
    """The node's table of rewards at the end of each view, oldest first."""
    undecided: tuple[int, ...] = ()
    """The samples that the nodes agreed to leave without a label."""
    evidence: tuple[Basis, ...] = ()
    """The evidence from which the node computed the label of each sample, oldest first."""

    def about(self, sample: int) -> Record:
        """Return the record without its results for other samples; those for views stay."""
        return self._replace(
            history=tuple(entry for entry in self.history if entry.sample == sample),
            conflicts=tuple(other for other in self.conflicts if other == sample),
            undecided=tuple(other for other in self.undecided if other == sample),
            evidence=tuple(basis for basis in self.evidence if basis.sample == sample),
        )


def extend_record(
    record: Record, outputs: Iterable[Output], after: NodeState, facets: Facet
) -> Record:
    """Return ``record`` extended with the results in the ``outputs`` of one step.

    ``after`` is the node's state after the step.  Only the parts in ``facets`` are extended.
    """
    history, conflicts, outcomes, rewards, undecided, evidence = record
    views: list[int] = []
    """The views that ended in this step and still need an entry in ``rewards``."""
    for output in outputs:
        left: ViewOutcome | None = None
        if isinstance(output, Decided):
            if Facet.HISTORY in facets:
                history = (*history, Entry(output.sample, output.label))
            if output.rule is DecisionRule.CONSENSUS:
                left = ViewOutcome(output.view, output.label)
        elif isinstance(output, Rejected):
            left = ViewOutcome(output.view, None)
        elif isinstance(output, Passed):
            left = ViewOutcome(output.view, None, passed=True)
        elif isinstance(output, Undecided) and output.agreed and Facet.HISTORY in facets:
            undecided = (*undecided, output.sample)
        elif isinstance(output, Settled) and Facet.EVIDENCE in facets:
            evidence = (*evidence, Basis(output.sample, output.evidence))
        elif isinstance(output, Conflicted) and Facet.CONFLICTS in facets:
            conflicts = (*conflicts, output.sample)
        elif isinstance(output, RewardsSoFar):
            rewards = (*rewards, *(Rewards(view, output.rewards) for view in views))
            views = []
        if left is not None:
            if Facet.OUTCOMES in facets:
                outcomes = (*outcomes, left)
            if Facet.REWARDS in facets:
                views.append(left.view)
    rewards = (*rewards, *(Rewards(view, after.rewards) for view in views))
    return Record(history, conflicts, outcomes, rewards, undecided, evidence)

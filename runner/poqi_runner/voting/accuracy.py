"""Accuracy of a vote, beside that of each model and of the baselines.

An accuracy is a share of the samples with a true label, and an undecided sample counts as wrong.
"""

from math import fsum
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted
from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.voting.significance import SIGNIFICANCE, p_as_text, paired_test
from poqi_runner.voting.tally import Integers, VoteTable, matches_of
from poqi_runner.voting.weights import Floats

METHODS = ("weighted_average", "majority", "median", "trimmed_mean", "geometric_median", "poqi")
"""The baselines that ``poqi evaluate`` shows, and the vote."""

type Shares = dict[str, float]
"""Each of :data:`METHODS` -> a share of the samples, from 0 to 1."""


class MajorityComparison(NamedTuple):
    """The paired test of PoQI against the majority vote.

    Attributes:
        poqi_ahead: the number of samples on which more honest nodes are right by PoQI.
        majority_ahead: the number of those on which more are right by the majority vote.
    """

    poqi_ahead: int
    majority_ahead: int
    p_value: float

    @classmethod
    def of(cls, poqi: Integers, majority: Integers) -> MajorityComparison:
        """Compare how many honest nodes are right on each sample, by each of the two methods."""
        ahead, behind = int((poqi > majority).sum()), int((poqi < majority).sum())
        return cls(ahead, behind, paired_test(poqi, majority))

    @property
    def leader(self) -> str | None:
        """``poqi`` or ``majority``, by the samples on which each is ahead; None if they tie."""
        if self.poqi_ahead == self.majority_ahead:
            return None
        return "poqi" if self.poqi_ahead > self.majority_ahead else "majority"

    def describe_verdict(self, better: str | None, own_name: str = "PoQI") -> str:
        """Say whether the lead of the method ``better`` can be chance, within a sentence."""
        name = own_name if better == "poqi" else better
        verdict = f"{name} is better: beyond chance"
        if better is None:
            verdict = "neither is better"
        elif self.p_value >= SIGNIFICANCE:
            verdict = f"{name}'s lead may be chance"
        return f"{verdict} ({p_as_text(self.p_value)})"


class NodesAccuracy(NamedTuple):
    """How often every honest node of the protocol has the true label.

    Attributes:
        against_majority: the test of these samples against those of the majority vote.
        lacking: what the evaluated vote has used and nodes do not have, such as ``weights``; "" if
            its labels are those of the nodes.
    """

    share: float
    against_majority: MajorityComparison
    lacking: str = ""


class Accuracy(NamedTuple):
    """How often the models and the methods give the true label, or else that of the majority.

    Attributes:
        of_models: each model's accuracy, as :class:`.AccuracyWeights` counts it.
            NaN if a voter of a crowd answers no sample with a true label.
        of_all: the shares for which every honest node gets the true label.
        by_node: honest node -> its own accuracies.
        differing: the shares of all samples for which two honest nodes get different labels.
        vote_seconds: the time of the vote, without this comparison.
        against_majority: the test of the sum over the honest nodes.  It and ``at_nodes`` are None
            in stored results that lack them.
    """

    of_models: tuple[float, ...]
    of_all: Shares
    by_node: dict[int, Shares]
    differing: Shares
    vote_seconds: float
    against_majority: MajorityComparison | None = None
    at_nodes: NodesAccuracy | None = None

    @property
    def better_method(self) -> str | None:
        """``poqi`` or ``majority``, by the right labels of all honest nodes; None if they tie.

        The paired test is about this sum.  The other method can be ahead on more samples.
        """
        lead = fsum(shares["poqi"] - shares["majority"] for shares in self.by_node.values())
        if round(lead, 12) == 0:  # Shares of equal sums can differ by rounding.
            return None
        return "poqi" if lead > 0 else "majority"

    @property
    def is_on_one_machine(self) -> bool:
        """True if ``poqi`` stands for a vote that no nodes could run, and not for the protocol."""
        return self.at_nodes is not None and bool(self.at_nodes.lacking)

    def describe_tests(self) -> list[str]:
        """Return lines on the tests against the majority; that of all nodes comes first."""
        if self.against_majority is None:
            return []
        of_sum = self.against_majority.describe_verdict(self.better_method)
        if self.at_nodes is None:
            return [f"Summed over single nodes, {of_sum}."]
        test, name, subject, second = self.at_nodes.against_majority, "PoQI", "PoQI", []
        if self.is_on_one_machine:
            test, name, subject = self.against_majority, "this vote", "This vote"
        elif any(map(self._has_single_nodes_right, ("poqi", "majority"))):
            subject = "Every honest node right: PoQI"
            second = [f"Summed over single nodes, {of_sum}."]
        ahead = counted(test.poqi_ahead, "sample")
        counts = f"{subject} is ahead on {ahead}, majority on {test.majority_ahead:,}."
        return [counts, f"So {test.describe_verdict(test.leader, name)}.", *second]

    def _has_single_nodes_right(self, method: str) -> bool:
        """Return whether some honest node is right by ``method`` where another is not."""
        return any(shares[method] > self.of_all[method] for shares in self.by_node.values())


class LabelsOfNodes(NamedTuple):
    """What nodes decide, in place of a vote on one machine that uses what they are ``lacking``."""

    labels: Integers
    lacking: str


class VoterRecords(NamedTuple):
    """How each voter does on the samples that it answers; arrays of shape (models,).

    Attributes:
        right: the number of its answers that are the wanted label.
        answered: the number of its answers to samples that have a wanted label.
        samples: the number of these samples.
        crashed: the voters that were down.  They have an accuracy, but have sent no answer.
    """

    right: Integers
    answered: Integers
    samples: int
    crashed: tuple[int, ...] = ()

    @classmethod
    def of(cls, votes: VoteTable, wanted: Integers) -> VoterRecords:
        """Compare the votes with the ``wanted`` labels, which are -1 where unknown."""
        return cls(*matches_of(votes, wanted.ravel()), int((wanted != ABSTAINS).sum()))

    @property
    def accuracy(self) -> Floats:
        """The share of each voter's answers that are right; NaN if it has none."""
        return self.right / np.where(self.answered > 0, self.answered, np.nan)

    @property
    def coverage(self) -> Floats:
        """The share of the samples that each voter answers."""
        shares = self.answered / max(self.samples, 1)
        shares[[*self.crashed]] = 0
        return shares

    @property
    def has_gaps(self) -> bool:
        """True if some running voter leaves a sample unanswered."""
        return bool((np.delete(self.answered, [*self.crashed]) < self.samples).any())


def nodes_differ(decided: Integers) -> NDArray[np.bool_]:
    """Return for each sample whether two nodes have different labels; no label is not one.

    ``decided`` has the shape (..., nodes, samples).
    """
    greatest = decided.max(axis=-2, keepdims=True)
    return np.asarray(((decided >= 0) & (decided < greatest)).any(axis=-2))


def accuracy_of(
    decided: Integers,
    wanted: Integers,
    honest: list[int],
    of_models: Floats,
    vote_seconds: float,
    by_nodes: LabelsOfNodes | None = None,
) -> Accuracy:
    """Compare the labels that the ``honest`` nodes have ``decided`` with the ``wanted`` ones.

    ``decided`` has the shape (methods, honest nodes, samples), with one node if all decide alike.
    ``by_nodes`` is for a vote on one machine.
    """

    def shares(flags: NDArray[np.bool_]) -> Shares:
        means = flags.sum(axis=1) / max(flags.shape[1], 1)
        return dict(zip(METHODS, means.tolist(), strict=True))

    is_right = (decided == wanted)[..., wanted != ABSTAINS]
    each = [shares(own) for own in is_right.swapaxes(0, 1)]
    poqi, majority = (is_right[METHODS.index(name)] for name in ("poqi", "majority"))
    at_nodes, lacking = poqi.all(axis=0), ""
    if by_nodes is not None:
        at_nodes, lacking = (by_nodes.labels == wanted)[wanted != ABSTAINS], by_nodes.lacking
    test = MajorityComparison.of(at_nodes.astype(np.int64), majority.all(axis=0).astype(np.int64))
    return Accuracy(
        tuple(of_models.tolist()),
        shares(is_right.all(axis=1)),
        dict(zip(honest, each * (len(honest) // len(each)), strict=True)),
        shares(nodes_differ(decided)),
        vote_seconds,
        # To ask that every honest node is right favours PoQI, whose nodes agree by design.
        MajorityComparison.of(poqi.sum(axis=0), majority.sum(axis=0)),
        NodesAccuracy(int(at_nodes.sum()) / max(len(at_nodes), 1), test, lacking),
    )

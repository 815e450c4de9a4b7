"""Accuracy of a vote, beside that of each model and of the baselines.

An accuracy is a share of the samples with a true label, and an undecided sample counts as wrong.
"""

from math import fsum
from typing import NamedTuple, TypeAlias

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted
from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.voting.significance import SIGNIFICANCE, p_as_text, paired_test
from poqi_runner.voting.tally import Integers, VoteTable, is_mostly_empty, matches_of
from poqi_runner.voting.weights import Floats

METHODS = ("weighted_average", "majority", "median", "trimmed_mean", "geometric_median", "poqi")
"""The baselines that ``poqi evaluate`` shows, and the vote."""

Shares: TypeAlias = dict[str, float]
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
    def of(cls, poqi: Integers, majority: Integers) -> "MajorityComparison":
        """Compare how many honest nodes are right on each sample, by each of the two methods."""
        ahead, behind = int((poqi > majority).sum()), int((poqi < majority).sum())
        return cls(ahead, behind, paired_test(poqi, majority))

    def sentences(self, better: str | None) -> list[str]:
        """Return the result as lines of a report; ``better`` is :attr:`Accuracy.better_method`."""
        ahead, p_value = counted(self.poqi_ahead, "sample"), p_as_text(self.p_value)
        counts = f"PoQI is ahead on {ahead}, majority on {self.majority_ahead:,}"
        if better is None:
            return [f"{counts}: neither is better ({p_value})."]
        name = "PoQI" if better == "poqi" else better
        verdict = f"{name} is better: beyond chance"
        if self.p_value >= SIGNIFICANCE:
            verdict = f"{name}'s lead may be chance"
        return [f"{counts}.", f"Summed over the honest nodes, {verdict} ({p_value})."]


class Accuracy(NamedTuple):
    """How often the models and the methods give the true label, or else that of the majority.

    Attributes:
        of_models: the weight of each model in the weighted average: :func:`accuracy_of_models`.
            NaN if a voter of a crowd answers no sample with a true label.
        of_all: the shares for which every honest node gets the true label.
        by_node: honest node -> its own accuracies.
        differing: the shares of all samples for which two honest nodes get different labels.
        vote_seconds: the time of the vote, without this comparison.
        against_majority: None in the results of releases that had no such test.
    """

    of_models: tuple[float, ...]
    of_all: Shares
    by_node: dict[int, Shares]
    differing: Shares
    vote_seconds: float
    against_majority: MajorityComparison | None = None

    @property
    def better_method(self) -> str | None:
        """``poqi`` or ``majority``, by the right labels of all honest nodes; None if they tie.

        The paired test is about this sum.  The other method can be ahead on more samples.
        """
        lead = fsum(shares["poqi"] - shares["majority"] for shares in self.by_node.values())
        if round(lead, 12) == 0:  # Shares of equal sums can differ by rounding.
            return None
        return "poqi" if lead > 0 else "majority"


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
    def of(cls, votes: VoteTable, wanted: Integers) -> "VoterRecords":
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


def accuracy_of_models(votes: VoteTable, wanted: Integers, *, is_truth: bool) -> Floats:
    """Return how often each model gives the ``wanted`` labels, which are -1 where unknown.

    A missing answer counts as wrong only against the truth, and only if most answers are there.
    """
    right, asked = matches_of(votes, wanted)
    if is_truth and not is_mostly_empty(votes):
        asked[:] = np.count_nonzero(wanted != ABSTAINS)
    return right / np.where(asked > 0, asked, np.nan)


def nodes_differ(decided: Integers) -> NDArray[np.bool_]:
    """Return for each sample whether two nodes have different labels; no label is not one.

    ``decided`` has the shape (..., nodes, samples).
    """
    greatest = decided.max(axis=-2, keepdims=True)
    return np.asarray(((decided >= 0) & (decided < greatest)).any(axis=-2))


def accuracy_of(
    decided: Integers, wanted: Integers, honest: list[int], of_models: Floats, vote_seconds: float
) -> Accuracy:
    """Compare the labels that the ``honest`` nodes have ``decided`` with the ``wanted`` ones.

    ``decided`` has the shape (methods, honest nodes, samples), with one node if all decide alike.
    """

    def shares(flags: NDArray[np.bool_]) -> Shares:
        means = flags.sum(axis=1) / max(flags.shape[1], 1)
        return dict(zip(METHODS, means.tolist(), strict=True))

    is_right = (decided == wanted)[..., wanted != ABSTAINS]
    each = [shares(own) for own in is_right.swapaxes(0, 1)]
    # To ask that every honest node is right would favour PoQI, whose nodes agree by design.
    poqi, majority = (is_right[METHODS.index(name)].sum(axis=0) for name in ("poqi", "majority"))
    return Accuracy(
        tuple(of_models.tolist()),
        shares(is_right.all(axis=1)),
        dict(zip(honest, each * (len(honest) // len(each)), strict=True)),
        shares(nodes_differ(decided)),
        vote_seconds,
        MajorityComparison.of(poqi, majority),
    )

"""Baseline aggregation rules: averages, medians and the majority vote.

The paper compares its protocol with a weighted average and a majority vote.  The coordinate-wise
median, the geometric median and the trimmed mean limit what a few lying nodes can do.  All rules
work on the outputs that one node has received, an array of shape (nodes, samples, classes).

A lying node can send different outputs to each receiver, so honest nodes can get different labels.
"""

from collections.abc import Callable, Sequence
from functools import cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.votes import labels_or_abstentions
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.certainty import Evidence, certainty_of
from poqi_runner.voting.decisions import ROUNDING, Gate, decide
from poqi_runner.voting.tally import Integers, VoteTable, VoteTally
from poqi_runner.voting.weights import Floats, Weights

BASELINES = ("majority", "mean", "weighted_average", "median", "trimmed_mean", "geometric_median")
"""Names of the rules of :class:`Baselines`."""


def received(
    vectors: NDArray[np.float64],
    faulty_outputs: NDArray[np.float64],
    faulty: Sequence[int],
    receiver: int,
) -> NDArray[np.float64]:
    """Return the outputs of all nodes as the honest node ``receiver`` sees them.

    ``vectors`` contains the outputs of the nodes' own networks; shape (nodes, samples, classes).
    ``faulty_outputs`` contains the outputs that faulty nodes send instead; shape (faulty nodes,
    receivers, samples, classes).

    Returns:
        Shape (nodes, samples, classes).
    """
    if not faulty:
        return vectors
    seen = vectors.copy()
    for node, by_receiver in zip(faulty, faulty_outputs, strict=True):
        seen[node] = by_receiver[receiver]
    return seen


def label_of_greatest(
    totals: NDArray[np.float64], tolerance: float = ROUNDING
) -> NDArray[np.int64]:
    """Return the class with the highest total.  On a tie, the lowest class number wins.

    ``totals`` has the shape (..., classes).  ``tolerance`` is the relative difference up to which
    two totals count as equal.
    """
    greatest = totals.max(axis=-1, keepdims=True)
    tied = totals >= greatest - tolerance * abs(greatest)
    return np.asarray(tied.argmax(axis=-1), dtype=np.int64)


def weighted_average(
    vectors: NDArray[np.float64], weights: NDArray[np.float64]
) -> NDArray[np.int64]:
    """Return the class with the highest weighted average of all nodes' outputs, for each sample.

    "We assigned different weights to each node based on its individual inference performance and
    then calculated the average of these weighted outputs" (section IV).

    Args:
        vectors: shape (nodes, samples, classes).
        weights: shape (nodes, samples), not negative.  Only their ratios matter.
    """
    return label_of_greatest(np.einsum("ns,nsk->sk", weights, vectors))


def majority_vote(vectors: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return for each sample the label with the most votes.  On a tie, the lowest label wins.

    A node whose outputs are all equal does not vote.  If no node votes, the label is -1.

    "We treated each node's inference output equally and determined the final result based on the
    most frequently occurring output among the nodes" (section IV).
    """
    return decide(labels_or_abstentions(vectors), Gate(0), independent=True).labels


_SMOOTHED = (1e-2, 1e-4, 1e-7)
"""Minimum distance used in each pass of Weiszfeld's iteration for the geometric median.

The iteration divides by the distance from its estimate to each node's output, so its steps get tiny
near an output.  A large minimum avoids this in the first pass.  Later passes refine the result.
"""

_TOLERANCE = 1e-7
"""Threshold for ending a pass of the iteration for the geometric median.

The pass ends once a step moves the estimate by at most this fraction of a typical output's size.
"""

_TIE = 1e-5
"""Relative tolerance for ties when the highest-scoring class of a geometric median is chosen.

The iteration that computes the median is too imprecise to resolve smaller differences.
"""

_MOST_STEPS = 500

_STEPS = 4
"""Number of iterations for the geometric median between convergence checks."""


_FARTHEST = 1e50
"""Distance in typical outputs beyond which only an output's direction moves a geometric median."""

_HUGE = 2.0**900
"""Size of an output from which sums and differences may overflow."""

_FEW = 8
"""Maximum number of nodes for which a bubble sort of whole arrays beats ``np.sort``."""


def _sorted_by_output(vectors: NDArray[np.float64]) -> Sequence[NDArray[np.float64]]:
    """Sort the outputs of the nodes in ascending order, separately for each sample and class."""
    if len(vectors) > _FEW:
        return [*np.sort(vectors, axis=0)]
    ordered, spare = [*vectors.copy()], np.empty_like(vectors[0])
    for last in range(len(ordered) - 1, 0, -1):
        for index in range(last):
            one, other = ordered[index : index + 2]
            ordered[index] = np.minimum(one, other, out=spare)
            np.maximum(one, other, out=other)
            spare = one
    return ordered


def _without_extremes(ordered: Sequence[NDArray[np.float64]], trimmed: int) -> NDArray[np.float64]:
    """Return the trimmed mean of sorted outputs, dropping ``trimmed`` of them at each end."""
    left = ordered[trimmed : len(ordered) - trimmed]
    return left[0] if len(left) == 1 else np.asarray(sum(left[1:], left[0]) / len(left))


def _middle(ordered: Sequence[NDArray[np.float64]]) -> NDArray[np.float64]:
    """Return the median of sorted outputs."""
    return _without_extremes(ordered, most_trimmed(len(ordered)))


def _labels_of_geometric_medians(
    vectors: NDArray[np.float64], middle: NDArray[np.float64]
) -> NDArray[np.int64]:
    """Return the argmax class of the geometric median for each sample.

    The median is computed only where the nodes disagree.  It is a convex combination of their
    outputs, so a class that wins at every node also wins in the median.
    """
    labels = np.asarray(vectors[0].argmax(axis=-1))
    greatest = np.take_along_axis(vectors, labels[np.newaxis, :, np.newaxis], axis=2)
    ahead = np.count_nonzero(vectors < greatest - 2 * _TIE * np.abs(greatest), axis=(0, 2))
    nodes, _, classes = vectors.shape
    differing = np.flatnonzero(ahead < nodes * (classes - 1))
    medians = geometric_medians(vectors[:, differing], middle[differing])
    labels[differing] = label_of_greatest(medians, _TIE)
    return labels


def geometric_medians(
    vectors: NDArray[np.float64], middle: NDArray[np.float64]
) -> NDArray[np.float64]:
    """Return the geometric median of the nodes' outputs for each sample; shape (samples, classes).

    The geometric median is the vector that minimizes the sum of distances to the outputs of all
    nodes.  Liars have little influence on this median (Minsker, "Geometric median and robust
    estimation in Banach spaces", Bernoulli 21(4), 2015).

    The median is computed by Weiszfeld's iteration with a lower bound on distances (Pillutla,
    Kakade, Harchaoui, "Robust aggregation for federated learning", IEEE Transactions on Signal
    Processing 70, 2022, algorithm 2).

    Args:
        vectors: shape (nodes, samples, classes).
        middle: the coordinate-wise median, at which the iteration starts; shape (samples, classes).
    """
    # Take the median over the nodes, because a liar can send huge numbers.
    scale = np.median(np.maximum(vectors.max(axis=2), -vectors.min(axis=2)), axis=0)
    scale[scale == 0] = 1.0
    rows = (vectors - middle).swapaxes(0, 1)
    if max(rows.max(initial=0), -rows.min(initial=0)) / _FARTHEST > scale.min(initial=1):
        # The squares of such distances can overflow.
        excess = abs(rows).max(axis=2, keepdims=True) / _FARTHEST
        rows = rows * (scale[:, None, None] / np.maximum(excess, scale[:, None, None]))
    return np.asarray(
        (_weights_in_medians(rows / scale[:, None, None])[:, None] @ rows)[:, 0] + middle
    )


def _weights_in_medians(rows: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the weights that combine the nodes' outputs into each sample's geometric median.

    Args:
        rows: the nodes' outputs, centred on the starting point; shape (samples, nodes, classes).

    Returns:
        Shape (samples, nodes).
    """
    # The iteration needs only the inner products of the outputs.  With few nodes it pays to compute
    # them once; with many, their number would grow with the square.
    has_products = rows.shape[1] <= 2 * rows.shape[2]
    squares = np.einsum("snk,snk->ns", rows, rows, order="C")
    inner = rows @ rows.swapaxes(1, 2) if has_products else rows
    inner = np.ascontiguousarray(inner.transpose(1, 2, 0))
    distances, weights = np.sqrt(squares), np.empty_like(squares)
    # Steps get tiny near an output, so the first passes use a larger bound on distances.
    for least in _SMOOTHED:
        moving = np.arange(squares.shape[1])
        for _ in range(0, _MOST_STEPS, _STEPS):
            products, lengths = inner[..., moving], squares[:, moving]
            found = far = distances[:, moving]
            for _ in range(_STEPS):
                before, found = found, 1.0 / np.maximum(far, least)
                found /= found.sum(axis=0)
                point = found if has_products else np.einsum("nks,ns->ks", products, found)
                across = np.einsum("nms,ms->ns", products, point)
                own = np.einsum("ns,ns->s", found, across)
                far = np.sqrt(np.maximum(lengths - 2 * across + own, 0))
            distances[:, moving], weights[:, moving] = far, found
            moved = (np.abs(found - before) * np.sqrt(lengths)).sum(axis=0)
            moving = moving[moved > _TOLERANCE]
            if not moving.size:
                break
    return np.asarray(weights.T)


def _shrink_huge_samples(vectors: Floats) -> Floats:
    """Scale down the samples with huge outputs.  A power of two changes no comparison."""
    if max(vectors.max(initial=0), -vectors.min(initial=0)) < _HUGE:
        return vectors
    is_huge = abs(vectors).max(axis=(0, 2), keepdims=True) >= _HUGE
    return np.asarray(vectors * np.where(is_huge, 2.0**-100, 1.0))


def most_trimmed(nodes: int) -> int:
    """Return the most outputs that a trimmed mean drops at each end; it is then the median."""
    return (nodes - 1) // 2


class Baselines(NamedTuple):
    """The baselines for one table of answers.

    The median and the trimmed mean are taken for each class separately.  Source: Yin, Chen,
    Ramchandran, Bartlett, "Byzantine-robust distributed learning: towards optimal statistical
    rates", ICML 2018, definitions 1 and 2.

    Each method takes ``names`` from :data:`BASELINES`, and returns a row of labels for each.

    Attributes:
        weights: those of the weighted average.
        faults: the number of outputs that the trimmed mean drops at each end, up to
            :func:`most_trimmed`.  None in a crowd of voters, where it follows from each sample.
        are_votes: True if the models give votes.  The medians then skip a missing vote, and the
            means take it for zeros.  Missing scores are a row of equal ones.
    """

    weights: AccuracyWeights
    faults: int | None
    are_votes: bool

    def aggregate_votes(self, names: Sequence[str], votes: VoteTable) -> Integers:
        """Apply the rules to the models' own votes, without the memory of their one-hot rows."""
        return self._count(names, votes, self.weights.of_votes)

    def _count(
        self, names: Sequence[str], votes: VoteTable, weigh: Callable[[VoteTally], Floats]
    ) -> Integers:
        majority = decide(votes, Gate(0), independent=True).labels
        weights = Weights(self.weights.of_models, of_votes=weigh)
        weighted = decide(votes, Gate(0), weights=weights, independent=True).labels
        # Each of the other rules favours the majority's label, unless it drops all of its votes.
        # Then all classes are tied, and the first wins.
        cast, support, *_ = certainty_of(Evidence(votes, Gate()), majority)
        labels = {
            "weighted_average": weighted,
            "median": np.where(2 * support >= cast, majority, 0),
            "trimmed_mean": np.where(support > self._count_trimmed(cast), majority, 0),
        }
        return np.stack([labels.get(name, majority) for name in names])

    def aggregate(
        self, names: Sequence[str], vectors: Floats, samples: slice[int | None]
    ) -> Integers:
        """Apply the rules to the outputs that a node has received for some ``samples``."""
        weights = self.weights.of_samples(samples)
        if not self.are_votes:
            return self._aggregate_scores(names, vectors, weights, len(vectors))
        labels = np.empty((len(names), vectors.shape[1]), dtype=np.int64)
        votes = labels_or_abstentions(vectors)
        is_missing = votes == ABSTAINS
        is_one_hot = (vectors.max(axis=2) == 1) & (np.count_nonzero(vectors, axis=2) == 1)
        is_countable = (is_one_hot | is_missing).all(axis=0)
        if is_countable.any():
            own = weights[:, is_countable]
            labels[:, is_countable] = self._count(
                names,
                votes[:, is_countable],
                lambda tally: own[:, tally.where][tally.votes.model, tally.votes.sample],
            )
        # In the other samples, a liar has sent scores.
        answers = np.count_nonzero(~is_missing, axis=0)
        for number in np.unique(answers[~is_countable]).tolist():
            here = ~is_countable & (answers == number)
            rows = np.where(is_missing[:, here, np.newaxis], 0, vectors[:, here])
            labels[:, here] = self._aggregate_scores(names, rows, weights[:, here], number)
        return labels

    def _aggregate_scores(
        self, names: Sequence[str], vectors: Floats, weights: Floats, answers: int
    ) -> Integers:
        """Apply the rules to samples with so many ``answers``; their other rows are zeros."""
        vectors = _shrink_huge_samples(vectors)
        given = vectors
        if answers < len(vectors):
            order = np.argsort(~vectors.any(axis=2, keepdims=True), axis=0, kind="stable")
            given = np.take_along_axis(vectors, order[:answers], axis=0)
        sort_given = cache(lambda: _sorted_by_output(given))

        def apply(name: str) -> Integers:
            match name:
                case "majority":
                    return majority_vote(vectors)
                case "mean":
                    return weighted_average(vectors, np.ones_like(weights))
                case "weighted_average":
                    return weighted_average(vectors, weights)
                case "median":
                    return label_of_greatest(_middle(sort_given()))
                case "trimmed_mean":
                    ordered = sort_given() if given is vectors else _sorted_by_output(vectors)
                    trimmed = int(self._count_trimmed(np.array([answers]))[0])
                    return label_of_greatest(_without_extremes(ordered, trimmed))
            return _labels_of_geometric_medians(given, _middle(sort_given()))

        return np.stack([apply(name) for name in names])

    def _count_trimmed(self, answers: Integers) -> Integers:
        """Return how many outputs are dropped at each end, in samples with so many ``answers``."""
        return np.minimum(
            Gate(self.faults).faults_among(answers), most_trimmed(len(self.weights.of_models))
        )

"""Baseline aggregation rules: averages, medians and the majority vote.

The paper compares its protocol with a weighted average and a majority vote.  The coordinate-wise
median, the geometric median and the trimmed mean limit what a few lying nodes can do.  All rules
work on the outputs that one node has received, an array of shape (nodes, samples, classes).

A lying node can send different outputs to each receiver, so honest nodes can get different labels.
"""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from poqi_runner.votes import labels_or_abstentions
from poqi_runner.voting.decisions import ROUNDING, Gate, decide

BASELINES = ("majority", "mean", "weighted_average", "median", "trimmed_mean", "geometric_median")
"""Names of the rules of :func:`labels_of_baseline`."""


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


WEIGHTS = "each node's own accuracy on these samples, by the outputs in its file"
"""Description of the weighted average's weights, for reports."""


def weighted_average(
    vectors: NDArray[np.float64], weights: NDArray[np.float64]
) -> NDArray[np.int64]:
    """Return the class with the highest weighted average of all nodes' outputs, for each sample.

    "We assigned different weights to each node based on its individual inference performance and
    then calculated the average of these weighted outputs" (section IV).

    Args:
        vectors: shape (nodes, samples, classes).
        weights: shape (nodes,), not negative.  Only their ratios matter.
    """
    return label_of_greatest(np.tensordot(weights, vectors, 1))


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
    return _without_extremes(ordered, (len(ordered) - 1) // 2)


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


def aggregated(
    vectors: NDArray[np.float64], weights: NDArray[np.float64], faults: int
) -> NDArray[np.int64]:
    """Compute the label of every sample under each of the five aggregation rules.

    The median and the trimmed mean are taken for each class separately.  Source: Yin, Chen,
    Ramchandran, Bartlett, "Byzantine-robust distributed learning: towards optimal statistical
    rates", ICML 2018, definitions 1 and 2.

    Args:
        vectors: shape (nodes, samples, classes).
        weights: the weights of the nodes in the weighted average; shape (nodes,).
        faults: the number of outputs that the trimmed mean leaves out at each end.  If no output
            would remain, it leaves out fewer.

    Returns:
        Shape (5, samples).  The rows are weighted average, majority vote, median, trimmed mean and
        geometric median.
    """
    ordered = _sorted_by_output(vectors)
    return np.stack(
        [
            weighted_average(vectors, weights),
            majority_vote(vectors),
            label_of_greatest(_middle(ordered)),
            _labels_of_trimmed_means(ordered, faults),
            _labels_of_geometric_medians(vectors, _middle(ordered)),
        ]
    )


def labels_of_baseline(
    name: str, vectors: NDArray[np.float64], weights: NDArray[np.float64], faults: int
) -> NDArray[np.int64]:
    """Compute the labels of one of :data:`BASELINES`; :func:`aggregated` has the arguments."""
    if name == "majority":
        return majority_vote(vectors)
    if name in ("mean", "weighted_average"):
        return weighted_average(vectors, np.ones(len(vectors)) if name == "mean" else weights)
    ordered = _sorted_by_output(vectors)
    if name == "trimmed_mean":
        return _labels_of_trimmed_means(ordered, faults)
    if name == "median":
        return label_of_greatest(_middle(ordered))
    return _labels_of_geometric_medians(vectors, _middle(ordered))


def _labels_of_trimmed_means(
    ordered: Sequence[NDArray[np.float64]], faults: int
) -> NDArray[np.int64]:
    return label_of_greatest(_without_extremes(ordered, min(faults, (len(ordered) - 1) // 2)))

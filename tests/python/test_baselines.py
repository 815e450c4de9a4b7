"""Tests of aggregation without a protocol, such as averaging, and of what liars can do to it."""

import numpy as np
from hypothesis import example, given, settings
from hypothesis import strategies as st
from made_up_outputs import vectors_of
from numpy.typing import NDArray

from poqi_runner.voting.baselines import (
    aggregated,
    geometric_medians,
    majority_vote,
    received,
    weighted_average,
)


def test_the_heavier_node_wins_the_average() -> None:
    vectors = np.array([[[0.6, 0.4]], [[0.3, 0.7]]])
    # The averages are 0.45 and 0.55 with equal weights, and 2.1 / 4 and 1.9 / 4 with weights 3:1.
    assert weighted_average(vectors, np.array([1.0, 1.0])).tolist() == [1]
    assert weighted_average(vectors, np.array([0.3, 0.1])).tolist() == [0]


def test_ties_go_to_the_lowest_class() -> None:
    vectors = vectors_of([[3, 2], [1, 2], [1, 4], [3, 4]])
    assert majority_vote(vectors).tolist() == [1, 2]


def test_under_equivocation_each_receiver_aggregates_something_else() -> None:
    """Two honest nodes disagree, so the faulty third node picks the winner at each receiver."""
    vectors = vectors_of([[1], [2], [0]])
    shown = vectors_of([[2], [1], [0]])[None]
    assert majority_vote(received(vectors, shown, [2], 0)).tolist() == [2]
    assert majority_vote(received(vectors, shown, [2], 1)).tolist() == [1]
    assert received(vectors, shown[:0], [], 0) is vectors
    assert vectors.argmax(axis=2).tolist() == [[1], [2], [0]], "what was loaded is left as it was"


def one_sample(*vectors: list[float]) -> NDArray[np.float64]:
    return np.array(vectors)[:, None]


def test_one_node_with_huge_outputs_moves_the_average_but_none_of_these() -> None:
    seen = one_sample([0.9, 0.1], [0.8, 0.2], [0.7, 0.3], [0.6, 0.4], [0.0, 1000.0])
    assert seen.mean(axis=0).argmax() == 1
    _, _, median, trimmed_mean, geometric_median = aggregated(seen, np.ones(5), 1).tolist()
    assert median == trimmed_mean == geometric_median == [0]


def test_the_trimmed_mean_by_hand() -> None:
    # Class 0 keeps 2, 3 and 4, whose mean is 3; class 1 keeps 2.5, 3 and 3, whose mean is 2.83.
    seen = one_sample([1, 9], [2, 3], [3, 3], [4, 2.5], [5, 0])
    # Trimming 0 gives the mean.  Of five outputs, at most two are trimmed at each end.
    for trimmed, label in ((1, 0), (0, 1), (2, 0), (3, 0)):
        _, _, median, trimmed_mean, _ = aggregated(seen, np.ones(5), trimmed).tolist()
        assert trimmed_mean == [label]
        assert median == [0]


@settings(max_examples=25)
@given(seed=st.integers(0, 10**6), nodes=st.integers(3, 7), scale=st.sampled_from([1.0, 50.0]))
@example(seed=1240, nodes=5, scale=50.0)
def test_no_other_point_is_nearer_to_all_outputs(seed: int, nodes: int, scale: float) -> None:
    """The geometric median has the smallest sum of distances to all outputs.

    This sum is convex, so it is enough to test that no small step away makes the sum smaller.
    """
    generator = np.random.default_rng(seed)
    seen = generator.dirichlet(np.ones(4), size=(nodes, 1))
    seen[0] *= scale
    median = geometric_medians(seen, np.median(seen, axis=0))[0]

    def distance(point: NDArray[np.float64]) -> float:
        return float(np.linalg.norm(seen[:, 0] - point, axis=1).sum())

    least = distance(median)
    for _ in range(50):
        direction = generator.standard_normal(4)
        for length in (1e-3, 1e-2, 0.1):
            assert distance(median + length * direction) >= least - 1e-6 * scale

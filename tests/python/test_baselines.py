"""The rules without a protocol beside which ``poqi evaluate`` puts the vote, such as averaging."""

import json
import warnings

import numpy as np
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from numpy.typing import NDArray

import poqi
from poqi.main import main
from poqi_runner.voting.baselines import geometric_medians
from tests.soaking import seed_range


@pytest.fixture
def evaluated(tmp_path_factory, capsys):
    """Return a function that evaluates probabilities of shape (nodes, samples, classes)."""

    def report(vectors, truth, *options):
        folder = tmp_path_factory.mktemp("outputs")
        for node, own in enumerate(vectors):
            np.save(folder / f"node{node}.npy", np.asarray(own, dtype=float))
        np.save(folder / "labels.npy", truth)
        command = ["evaluate", "--outputs", str(folder), "--kind", "probabilities", "--json"]
        assert main([*command, *options]) == 0
        return json.loads(capsys.readouterr().out)

    return report


def alone(*vectors):
    return np.array(vectors)[:, np.newaxis]


def test_the_more_accurate_node_wins_the_average(evaluated) -> None:
    # Of the first sample, the plain average is 0.45 for class 0; with weights 3:1 it is 2.1 / 4.
    good = [[0.6, 0.4], [0.9, 0.1], [0.9, 0.1]]
    weak = [[0.3, 0.7], [0.9, 0.1], [0.3, 0.7]]
    accuracy = evaluated([good, weak], [0, 0, 0])["accuracy"]
    assert (accuracy["weighted_average"], accuracy["trimmed_mean"]) == (1, 2 / 3)


@pytest.mark.slow
def test_ties_go_to_the_lowest_class(evaluated) -> None:
    vectors = np.eye(5)[[[3, 2], [1, 2], [1, 4], [3, 4]]]
    assert evaluated(vectors, [1, 2])["accuracy"]["majority"] == 1


@pytest.mark.slow  # Simulates nodes.
def test_under_equivocation_each_receiver_aggregates_something_else(evaluated) -> None:
    """The honest nodes disagree, so the faulty one picks the winner at each receiver."""
    vectors = np.eye(3)[[[0] * 30, [1] * 30, [2] * 30, [0] * 30]]
    lying = vectors, [0] * 30, "--faulty-nodes", "3", "--attack"
    assert evaluated(*lying, "equivocating")["differing"]["majority"] > 0
    report = evaluated(*lying, "colluding")
    assert report["differing"]["majority"] == 0
    assert report["accuracy"]["nodes"][3] == 1, "what was loaded is left as it was"


@pytest.mark.slow
def test_one_node_with_huge_outputs_moves_the_average_but_none_of_these(evaluated) -> None:
    vectors = alone([0.9, 0.1], [0.8, 0.2], [0.7, 0.3], [0.6, 0.4], [0.9, 0.1])
    lying = "--faulty-nodes", "4", "--attack", "colluding", "--amplitude", "1000"
    accuracy = evaluated(vectors, [0], *lying)["accuracy"]
    assert accuracy["weighted_average"] == 0
    assert accuracy["median"] == accuracy["trimmed_mean"] == accuracy["geometric_median"] == 1


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("trimmed", "label"), [(0, 1), (1, 0), (2, 0), (3, 0)])
def test_the_trimmed_mean_by_hand(evaluated, trimmed: int, label: int) -> None:
    # Class 0 has the mean 0.46; it is 0.53 without one at each end, and 0.55 without two.
    vectors = alone(*([share, 1 - share] for share in (0.05, 0.45, 0.55, 0.6, 0.65)))
    accuracy = evaluated(vectors, [0], "-f", str(trimmed))["accuracy"]
    assert (accuracy["trimmed_mean"], accuracy["median"]) == (1 - label, 1)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("order", [[0, 1, 2], [1, 2, 0], [2, 1, 0], [1, 0, 2]])
def test_the_order_in_which_nodes_are_added_decides_nothing(evaluated, order: list[int]) -> None:
    """Rounding must not break a tie such as 0.5 + 0.3 against 0.4 + 0.4."""
    samples = [0.7, 0.2, 0.1], [0.6, 0.3, 0.1], [1 / 3, 0.4, 4 / 15]
    vectors = np.array([np.roll(samples, turn, axis=1) for turn in range(3)])
    vectors[:, 1] = np.roll(vectors[:, 1], 1, axis=0)
    for sample in range(3):  # Without other samples, all nodes have the same weight.
        accuracy = evaluated(vectors[order][:, [sample]], [0])["accuracy"]
        assert accuracy["weighted_average"] == accuracy["trimmed_mean"] == 1


def test_decimals_that_add_up_to_the_same_are_a_tie(evaluated) -> None:
    # Classes 1 and 2 both have 0.8.  Both nodes are right on the other sample.
    vectors = [[[0.1, 0.4, 0.5], [0.8, 0.1, 0.1]], [[0.3, 0.4, 0.3], [0.5, 0.4, 0.1]]]
    assert evaluated(vectors, [1, 0])["accuracy"]["weighted_average"] == 1


@pytest.mark.parametrize("high", [0.9, 0.7])
def test_two_against_two_are_a_tie_for_the_geometric_median(evaluated, high: float) -> None:
    vectors = np.where(np.eye(4)[[2, 2, 1, 1]], high, (1 - high) / 3)
    assert evaluated(alone(*vectors), [1])["accuracy"]["geometric_median"] == 1


@pytest.mark.slow  # Tries many drawn inputs.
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


@pytest.mark.slow
@pytest.mark.parametrize("form", ["scores", "votes", "simulated votes", "a crowd"])
def test_no_baseline_changes_its_label_with_the_true_label_of_that_sample(form):
    names = ["weighted_average", "majority", "median", "trimmed_mean", "geometric_median"]
    for seed in seed_range(ci=1, soak=50):
        random = np.random.default_rng(seed)
        true, scores = random.integers(3, size=8), random.dirichlet(np.ones(3), (12, 8))
        votes = scores.argmax(axis=2).astype(object)
        votes[random.random(votes.shape) < (0.7 if form == "a crowd" else 0.1)] = None
        answers = scores if form == "scores" else votes.tolist()

        def labels_with(truth, answers=answers):
            options = {"profile": "hardened", "simulate": form == "simulated votes", "faults": 1}
            with warnings.catch_warnings(action="ignore"):
                return poqi.evaluate(answers, truth, **options).to_frame()[names]

        usual = labels_with(true)
        for sample in range(8):
            other = labels_with(np.where(np.arange(8) == sample, (true + 1) % 3, true))
            assert other.iloc[sample].equals(usual.iloc[sample]), (seed, sample)


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_the_weighted_average_is_that_of_the_accuracies_on_the_other_samples():
    random = np.random.default_rng(0)
    true, scores = random.integers(3, size=12), random.dirichlet(np.ones(3), (5, 12))
    is_right = scores.argmax(axis=2) == true
    plain = [
        (np.delete(is_right, sample, axis=1).mean(axis=1) @ scores[:, sample]).argmax()
        for sample in range(12)
    ]
    assert poqi.evaluate(scores, true).to_frame()["weighted_average"].tolist() == plain


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_workers_who_toss_coins_are_right_by_chance_in_the_weighted_average():
    random = np.random.default_rng(0)
    workers = np.concatenate([random.choice(1000, 4, replace=False) for _ in range(1000)])
    table = {
        "task": np.arange(4000) // 4,
        "worker": workers,
        "label": random.integers(2, size=4000),
    }
    schema = {"sample": "task", "model": "worker", "answer": "label"}
    result = poqi.evaluate(table, random.integers(2, size=1000), schema=schema)
    assert 0.45 < result.accuracy["weighted_average"] < 0.55

"""Wherever a profile's accuracy is shown, that of its nodes is: the one of ``simulate=True``."""

from html import unescape

import numpy as np
import pytest

import poqi
from tests.soaking import scaled

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

SEEDS = range(scaled(ci=4, soak=60))


def draw_ties(seed, samples=14):
    """Return scores of weak models, whose votes often tie, and the true labels."""
    random = np.random.default_rng(seed)
    models, classes = (4, 5, 6, 4)[seed % 4], 2 + seed % 2
    truth, scores = (
        random.integers(classes, size=samples),
        random.random((models, samples, classes)),
    )
    scores[:, np.arange(samples), truth] *= 1.5
    scores[random.random((models, samples)) < 0.05] = 1  # Equal scores are an abstention.
    return scores / scores.sum(axis=2, keepdims=True), truth


def ties_that_scores_win():
    """Two sure models are right, but rewards are equal, and the tie goes to the lowest class."""
    truth = np.array([0, 1, 1, 1])
    sure, unsure = np.eye(2)[truth], np.array([[0.6, 0.4]] * 4)
    return np.stack([sure, sure, unsure, unsure]), truth


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", SEEDS)
def test_an_experiment_has_the_samples_of_a_simulation(seed):
    scores, truth = draw_ties(seed)
    options = {"methods": ["hardened", "synchronous"], "liars": 0, "attacks": "random"}
    quick, simulated = (
        poqi.experiment(scores, truth, simulate=simulate, workers=1, **options)
        for simulate in (False, True)
    )
    assert quick.rows == simulated.rows
    for key, (run, *_) in quick.runs.items():
        assert run.right.tolist() == simulated.runs[key][0].right.tolist()
        assert run.decided_by == simulated.runs[key][0].decided_by


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("weights", [None, "learned"])
def test_an_evaluation_has_the_figures_of_a_simulation_too(seed, weights):
    scores, truth = draw_ties(seed)
    profile = ("hardened", "synchronous")[seed % 2]
    counted = poqi.evaluate(scores, truth, profile=profile, weights=weights)
    nodes = poqi.evaluate(scores, truth, profile=profile, simulate=True)
    assert counted.accuracy["poqi_at_nodes"] == nodes.accuracy["poqi"]
    assert nodes.accuracy["poqi_at_nodes"] == nodes.accuracy["poqi"]
    test = counted.vote.accuracy.at_nodes.against_majority
    assert test == pytest.approx(nodes.vote.accuracy.against_majority)
    differs = (counted.vote.labels == truth) != (nodes.vote.labels == truth)
    assert ("at its nodes" in str(counted)) == differs.any()


@pytest.mark.parametrize(
    ("options", "lacking", "reason", "shares"),
    [
        ({}, "scores", "cannot break ties by scores", (1, 0.25)),
        ({"weights": [1, 1, 0.1, 0.1]}, "weights", "have no weights", (1, 0.25)),
        ({"known": {0: 0}}, "known labels", "have no known labels", (1, 0)),
    ],
)
def test_text_and_page_show_the_nodes_and_say_what_they_lack(options, lacking, reason, shares):
    result = poqi.evaluate(*ties_that_scores_win(), profile="hardened", **options)
    assert (result.accuracy["poqi"], result.accuracy["poqi_at_nodes"]) == shares
    text, page = " ".join(str(result).split()), unescape(result._repr_html_())
    assert f"100.00 at its nodes {100 * shares[1]:.2f} they {reason}" in text
    assert f"PoQI's nodes {reason}." in page
    assert "at PoQI's nodes" in page
    for shown in text, page:
        assert (
            "At its nodes, PoQI is ahead on 0 samples, majority on 0. So neither is better "
            f"(p = 1.000). With {lacking}, PoQI's lead may be chance (p = 0.250)."
        ) in shown


@pytest.mark.slow
def test_robustness_has_the_nodes_in_its_row_without_liars():
    assert poqi.robustness(*ties_that_scores_win()).rows[0].random_lies == 0.25

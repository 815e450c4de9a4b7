"""An evaluation says whether PoQI differs from the majority vote by more than chance."""

import json
from html import unescape

import numpy as np
import pytest

import poqi
from poqi.main import main

pytestmark = pytest.mark.filterwarnings("ignore:.*equals the true labels")


def votes_that_poqi_loses(count):
    """Four models differ on the first samples, and the majority's tie goes to the true class 0."""
    return [[model] * count + [0, 1, 2, 3] * 5 for model in range(4)]


@pytest.mark.parametrize("network", ["rounds", "asynchronous"], ids=["counted", "simulated"])
@pytest.mark.parametrize(
    ("lost", "verdict"),
    [
        (0, "no difference (p = 1.000)"),
        (4, "may be chance (p = 0.125)"),
        (6, "beyond chance (p = 0.031)"),
    ],
)
def test_text_and_page_have_the_comparison_once(lost, verdict, network):
    votes = votes_that_poqi_loses(lost)
    result = poqi.evaluate(votes, votes[0], network=network, samples=8)
    line = f"PoQI is ahead on 0 samples, majority on {lost}: {verdict}."
    assert str(result).splitlines().count(line) == 1
    assert unescape(result._repr_html_()).count(line) == 1


def test_without_true_labels_nothing_is_compared():
    result = poqi.evaluate(votes_that_poqi_loses(6))
    assert "is ahead" not in str(result)
    assert "is ahead" not in result._repr_html_()


@pytest.mark.slow
def test_json_counts_the_rows_of_the_table_of_samples(capsys):
    assert main(["evaluate", "--profile", "hardened", "--samples", "2000", "--json"]) == 0
    found = json.loads(capsys.readouterr().out)["against_majority"]
    frame = poqi.evaluate(profile="hardened", samples=2000).to_frame()
    ours, theirs = frame.poqi.eq(frame.truth), frame.majority.eq(frame.truth)
    assert found["poqi_ahead"] == (ours & ~theirs).sum() == 3
    assert found["majority_ahead"] == (theirs & ~ours).sum() == 2
    assert found["p_value"] == pytest.approx(1)


@pytest.mark.slow
def test_p_is_that_of_an_experiment_if_honest_nodes_differ():
    random = np.random.default_rng(0)
    truth, scores = random.integers(3, size=80), random.random((4, 80, 3))
    scores[:, np.arange(80), truth] += 0.4
    scores /= scores.sum(axis=2, keepdims=True)
    lies = {"faulty_nodes": [3], "attack": "equivocating"}
    accuracy = poqi.evaluate(scores, truth, profile="hardened", **lies).vote.accuracy
    assert accuracy.differing["majority"] > 0
    rows = poqi.experiment(
        scores,
        truth,
        methods=["majority", "hardened"],
        attacks="equivocating",
        liars=[1],
        workers=1,
    ).to_frame()
    assert accuracy.against_majority.p_value == pytest.approx(rows.p_value.iloc[-1])
    assert accuracy.against_majority.p_value < 0.9

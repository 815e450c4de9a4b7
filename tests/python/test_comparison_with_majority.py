"""An evaluation says whether PoQI differs from the majority vote by more than chance."""

import json
from html import unescape

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_runner.voting.accuracy import METHODS, accuracy_of

pytestmark = pytest.mark.filterwarnings("ignore:.*equals the true labels")


def votes_that_poqi_loses(count):
    """Four models differ on the first samples, and the majority's tie goes to the true class 0."""
    return [[model] * count + [0, 1, 2, 3] * 5 for model in range(4)]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("network", ["rounds", "asynchronous"], ids=["counted", "simulated"])
@pytest.mark.parametrize(
    ("lost", "verdict"),
    [
        (0, "neither is better (p = 1.000)"),
        (4, "majority's lead may be chance (p = 0.125)"),
        (6, "majority is better: beyond chance (p = 0.031)"),
    ],
)
def test_text_and_page_have_the_comparison_once(lost, verdict, network):
    votes = votes_that_poqi_loses(lost)
    result = poqi.evaluate(votes, votes[0], network=network, samples=8)
    for shown in str(result), unescape(result._repr_html_()):
        assert shown.count(f"PoQI is ahead on 0 samples, majority on {lost}") == 1
        assert shown.count(verdict) == 1
        assert "Summed" not in shown
        assert ("majority is better" in shown) == ("beyond chance" in verdict)


@pytest.mark.parametrize(
    ("won", "better", "name"),
    [(2, "majority", "majority's lead"), (3, None, "neither is"), (4, "poqi", "PoQI's lead")],
)
def test_the_sum_over_the_nodes_says_which_method_is_better(won, better, name):
    """PoQI loses one sample at all three nodes, and wins some others at one node."""
    decided = np.zeros((len(METHODS), 3, 7), int)
    decided[METHODS.index("poqi"), :, -1] = 1
    decided[METHODS.index("majority"), 0, :won] = 1
    accuracy = accuracy_of(decided, np.zeros(7, int), [0, 1, 2], np.ones(3), 0)
    assert accuracy.against_majority[:2] == (won, 1)
    assert accuracy.better_method == better
    first, second, third = accuracy.describe_tests()
    assert first == f"Every honest node right: PoQI is ahead on {won} samples, majority on 1."
    assert second.startswith("So PoQI's lead may be chance")
    assert third.startswith(f"Summed over single nodes, {name}")


def test_without_true_labels_nothing_is_compared():
    result = poqi.evaluate(votes_that_poqi_loses(6))
    assert "is ahead" not in str(result)
    assert "is ahead" not in result._repr_html_()


@pytest.mark.slow
def test_json_counts_the_rows_of_the_table_of_samples(capsys):
    assert main(["evaluate", "--profile", "hardened", "--samples", "2000", "--json"]) == 0
    fields = json.loads(capsys.readouterr().out)
    found, of_nodes = fields["against_majority"], fields["nodes_against_majority"]
    frame = poqi.evaluate(profile="hardened", samples=2000).to_frame()
    ours, theirs = frame.poqi.eq(frame.truth), frame.majority.eq(frame.truth)
    assert found["poqi_ahead"] == (ours & ~theirs).sum() == 3
    assert found["majority_ahead"] == (theirs & ~ours).sum() == 3
    assert found["p_value"] == pytest.approx(1)
    assert found["better"] is None
    assert of_nodes == found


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

"""Wherever a profile's accuracy is shown, that of its nodes is: the one of ``simulate=True``."""

from dataclasses import replace
from html import unescape

import numpy as np
import pytest

import poqi
from poqi.main import main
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


@pytest.mark.slow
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
def test_an_evaluation_has_the_labels_and_figures_of_a_simulation(seed):
    scores, truth = draw_ties(seed)
    profile = ("hardened", "synchronous")[seed % 2]
    counted, nodes, weighted = (
        poqi.evaluate(scores, truth, profile=profile, **more)
        for more in ({}, {"simulate": True}, {"weights": "learned"})
    )
    assert counted.vote.labels.tolist() == nodes.vote.labels.tolist()
    assert counted.vote.decided_by == nodes.vote.decided_by
    assert counted.to_frame().poqi.equals(nodes.to_frame().poqi)
    assert counted.accuracy == nodes.accuracy
    for result in counted, nodes, weighted:
        assert result.accuracy["poqi_at_nodes"] == nodes.accuracy["poqi"]
        test = result.vote.accuracy.at_nodes.against_majority
        assert test == pytest.approx(nodes.vote.accuracy.against_majority)


def test_scores_break_a_tie_in_agree_but_not_in_an_evaluation():
    scores, truth = ties_that_scores_win()
    assert poqi.agree(scores).labels.tolist() == truth.tolist()
    for known_truth in None, truth:
        result = poqi.evaluate(scores, known_truth, profile="hardened")
        assert result.vote.labels.tolist() == [0, 0, 0, 0]
    assert result.accuracy["poqi"] == 0.25
    for shown in str(result), unescape(result._repr_html_()):
        assert "profile hardened" in shown
        assert "not the protocol" not in shown
        assert shown.count("neither is better") == 1
        assert "lead may be chance" not in shown


def crowd():
    """Two of twelve voters answer each sample, and the sure one is right."""
    truth = {f"s{sample}": sample % 2 for sample in range(12)}
    answers = {f"v{voter}": {} for voter in range(12)}
    for voter, (sample, true) in enumerate(truth.items()):
        answers[f"v{voter}"][sample] = [1.0 - true, float(true)]
        answers[f"v{(voter + 1) % 12}"][sample] = [0.6, 0.4]
    return answers, truth


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answers", "options", "at_nodes"),
    [
        (ties_that_scores_win, {"weights": [1, 1, 0.1, 0.1]}, 0.25),
        (ties_that_scores_win, {"known": {0: 0}}, 0),
        (crowd, {}, 11 / 12),
    ],
)
def test_a_count_that_no_nodes_could_run_is_not_called_the_protocol(answers, options, at_nodes):
    answers, truth = answers()
    result = poqi.evaluate(answers, truth, profile="hardened", **options)
    assert result.vote.labels.tolist() == poqi.agree(answers, **options).labels.tolist()
    assert (result.accuracy["poqi"], result.accuracy["poqi_at_nodes"]) == (1, at_nodes)
    ahead = result.vote.accuracy.against_majority.poqi_ahead
    for shown in str(result), unescape(result._repr_html_()):
        shown = " ".join(shown.split())
        assert "a vote on one machine, and not the protocol" in shown
        assert "hardened" not in shown
        assert shown.count("is ahead on") == shown.count(f"is ahead on {ahead} samples") == 1
    assert "PoQI" not in str(result)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("voters", "options", "is_protocol"),
    [
        (12, "number=value --kind numbers", False),
        (2, "number=value --kind numbers", True),
        (2, "tags=value --kind multilabel --weights 2,1", False),
        (2, "tags=value --kind multilabel", True),
    ],
)
def test_neither_is_such_a_count_of_other_answers(voters, options, is_protocol, tmp_path, capsys):
    rows = [f"s{one},v{(one + more) % voters},{one % 3}" for one in range(12) for more in (0, 1)]
    (file := tmp_path / "answers.csv").write_text("\n".join(["task,worker,value", *rows]))
    schema = f"--schema sample=task model=worker {options}".split()
    assert main(["evaluate", "--outputs", str(file), *schema]) == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert ("profile hardened" in shown, "not the protocol" not in shown) == (is_protocol,) * 2


def test_a_stored_evaluation_explains_no_run_with_another_label():
    scores, truth = ties_that_scores_win()
    result = poqi.evaluate(scores, truth, profile="hardened")
    stored = replace(result, vote=replace(result.vote, labels=truth))  # As scores break the ties.
    assert str(stored.explain(0)) == str(result.explain(0))
    with pytest.raises(ValueError, match="evaluate the answers again"):
        stored.explain(1)


@pytest.mark.slow
def test_robustness_has_the_nodes_in_its_row_without_liars():
    assert poqi.robustness(*ties_that_scores_win()).rows[0].random_lies == 0.25

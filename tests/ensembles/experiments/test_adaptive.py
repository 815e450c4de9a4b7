"""Adaptive liars lie only where that can work, and do no less harm than simpler ones."""

import numpy as np
import pytest

import poqi
from poqi_ensembles.experiments.adaptive import list_strong_labels, mislead_protocol
from poqi_ensembles.experiments.close_votes import CloseVotes
from poqi_ensembles.experiments.lying import Attacker, Conspiracy, RunSetting
from poqi_ensembles.experiments.measurement import measure
from poqi_ensembles.experiments.methods import BaselineMethod, Ensemble
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.votes import labels_or_abstentions
from poqi_runner.voting.baselines import BASELINES
from tests.soaking import seed_range


def test_liars_lie_where_they_can_tie_or_where_a_trial_shows_harm():
    samples = [[0, 0, 0, 0, 1], [0, 0, 2, -1, 1], [0, 0, 0, 2, 2], [0, 0, 0, 0, 0]]
    votes = np.array(samples).T
    outputs = LabelledScores((*"abcde",), np.eye(3)[votes], np.zeros(4, int), votes)

    def simulate(rivals):
        assert rivals.tolist() == [1, 2, 2, 1]
        return np.array([[0, 0, 0, 0], [0, 0, 0, -1]])

    assert mislead_protocol(outputs, (4,), simulate).tolist() == [0, 2, 0, 1]


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=30))
def test_adaptive_leaves_no_more_than_liars_who_always_lie_or_wait_for_a_tie(
    seed, drawn, experiment
):
    scores, truth = drawn(seed, samples=60)
    counts = np.eye(3)[scores[:3].argmax(axis=-1)].sum(axis=0)
    rivals = np.where(np.eye(3)[truth], -1, counts).argmax(axis=-1)
    lead = counts[range(60), truth] - counts[range(60), rivals] - 1
    can_win = (lead < 0) | ((lead == 0) & (rivals < truth))
    second, first = np.argsort(counts, kind="stable")[:, -2:].T
    is_close = np.diff(np.sort(counts)[:, -2:])[:, 0] <= 1
    attacks = {
        "adaptive": "adaptive",
        "always": lambda *_: np.eye(3)[rivals][np.newaxis],
        "patient": lambda *_: np.eye(3)[np.where(lead <= 0, rivals, truth)][np.newaxis],
        "winning": lambda *_: np.eye(3)[np.where(can_win, rivals, truth)][np.newaxis],
        "blind": lambda *_: np.eye(3)[np.where(is_close, second, first)][np.newaxis],
    }
    rows = experiment(scores, truth, methods="hardened", attacks=attacks).rows
    adaptive, always, *tipping = (row.accuracy for row in rows)
    assert adaptive == min(tipping) <= always


def count(votes):
    return (votes[..., np.newaxis] == np.arange(3)).sum(axis=0)


def draw_learner(random):
    """Return a rule of votes that weighs each model by how often it agrees with the others."""
    least = random.uniform(0.4, 0.7)
    power = random.uniform(0, 6)
    passes = random.integers(1, 4)

    def learner(votes):
        labels = count(votes).argmax(axis=-1)
        for _ in range(passes):
            shares = (votes == labels).mean(axis=1)
            weights = (shares >= least) * shares**power + 1e-6
            labels = np.einsum("m,msc->sc", weights, votes[..., None] == np.arange(3)).argmax(-1)
        return labels

    return learner


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=100))
@pytest.mark.parametrize("is_inside", [False, True])
def test_adaptive_harms_a_rule_that_learns_as_much_as_tipping_close_votes(
    is_inside, seed, drawn, experiment
):
    scores, truth = drawn(seed, models=5, samples=120)
    learner = draw_learner(np.random.default_rng(seed))
    counts = count(scores[:4].argmax(axis=-1))
    second, first = np.argsort(counts, kind="stable")[:, -2:].T
    is_close = np.diff(np.sort(counts)[:, -2:])[:, 0] <= 1
    rivals = np.where(np.eye(3)[truth], -1, counts).argmax(axis=-1)
    can_tie = counts[range(120), rivals] + 1 >= counts[range(120), truth]
    attacks = {
        "adaptive": "adaptive",
        "blind": lambda *_: np.eye(3)[np.where(is_close, second, first)][np.newaxis],
        "patient": lambda *_: np.eye(3)[np.where(can_tie, rivals, truth)][np.newaxis],
    }
    inside = poqi.inside("synchronous", learner)
    method = inside if is_inside else lambda scores: learner(scores.argmax(axis=-1))
    adaptive, *tipping = experiment(scores, truth, methods=method, attacks=attacks).rows
    assert adaptive.accuracy <= min(row.accuracy for row in tipping)


def draw_outputs(random, are_votes):
    """Draw answers with many ties and some gaps."""
    models = random.integers(3, 8)
    classes = random.integers(2, 12)
    truth = random.integers(classes, size=40)
    scores = random.integers(3, size=(models, 40, classes)) + 0.1 + 2 * np.eye(classes)[truth]
    if are_votes:
        scores = np.eye(classes)[scores.argmax(axis=-1)]
    scores[random.random((models, 40)) < 0.2] = 1
    scores /= scores.sum(axis=-1, keepdims=True)
    votes = labels_or_abstentions(scores)
    return LabelledScores((*"abcdefg"[:models],), scores, truth, votes, are_votes=are_votes)


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize("seed", seed_range(ci=2, soak=300))
def test_a_few_trials_on_a_baseline_do_the_harm_of_all_labels(seed):
    random = np.random.default_rng(seed)
    ensemble = Ensemble(draw_outputs(random, are_votes=seed % 2 == 0), None)
    outputs = ensemble.outputs
    liars = tuple(sorted(random.choice(outputs.nodes, random.integers(1, 3), replace=False)))
    conspiracy = Conspiracy(ensemble, RunSetting(Attacker("adaptive"), liars, 0))
    for name in BASELINES:
        method = BaselineMethod(name, name)
        stays_right = np.ones(outputs.samples, dtype=bool)
        scores = outputs.vectors.copy()
        for lie in np.eye(outputs.classes):
            scores[list(liars)] = lie
            stays_right &= method.decide(ensemble, scores) == outputs.truth
        received = conspiracy.received(method, conspiracy.against(method), 0)
        assert ((method.decide(ensemble, received) == outputs.truth) == stays_right).all(), name
        if name == "majority":
            assert (CloseVotes(outputs, liars).keeps_majority == stays_right).all()


@pytest.mark.parametrize("name", BASELINES)
def test_the_trials_on_a_baseline_do_not_grow_with_the_classes(name, drawn, monkeypatch):
    calls = []
    decide = BaselineMethod.decide
    monkeypatch.setattr(BaselineMethod, "decide", lambda *own: calls.append(1) or decide(*own))
    scores, truth = drawn(samples=5, classes=200)
    outputs = LabelledScores((*"abcd",), scores, truth, scores.argmax(axis=-1))
    setting = RunSetting(Attacker("adaptive"), (3,), 0)
    (run,) = measure(Ensemble(outputs, 1), setting, [BaselineMethod(name, name)])
    assert len(run.right) == 5
    assert 0 < len(calls) <= 14


@pytest.mark.parametrize(
    ("honest", "truth", "lies"),
    [
        ([0, 0, 0, 0], 0, [0, 0, 0]),
        ([0, 0, 1, -1], 0, [1, 0, 1]),  # The true label is the lower one, and would win a tie.
        ([1, 1, 0, -1], 1, [0, 0, 0]),
        ([0, 0, 1, 1], 0, [1, 1, 0]),
        ([2, 2, 2, 1], 0, [2, 2, 2]),
    ],
)
def test_a_liar_tips_to_tie_to_beat_a_majority_or_to_back_the_runner_up(honest, truth, lies):
    votes = np.array([[*honest, 0]]).T
    outputs = LabelledScores((*"abcde",), np.eye(3)[votes], np.array([truth]), votes)
    assert [lie.item() for lie in CloseVotes(outputs, (4,)).list_tipping_lies()] == lies


def test_each_wrong_class_is_tried_once_on_the_geometric_median_the_strongest_first():
    scores = np.tile([0.1, 0.4, 0.2, 0.3], (4, 1, 1))
    outputs = LabelledScores((*"abcd",), scores, np.array([2]), scores.argmax(axis=-1))
    trials = list_strong_labels(outputs, (3,), "geometric_median", decide=None)
    assert [labels.item() for labels in trials] == [1, 3, 0]

"""What makes runs with many classes quick gives the results of the plain way."""

import numpy as np
import pytest

from poqi.evaluating.converted_scores import convert_scores
from poqi.main import main
from poqi_common.progress import StepProgress
from poqi_ensembles.agreement.vote import simulate
from poqi_ensembles.kinds.classes.evaluation import label_by_simulation
from poqi_ensembles.kinds.classes.scores import sum_to
from poqi_ensembles.load import read
from poqi_runner.simulation.attacks import AttackView, Colluding
from poqi_runner.voting.accuracy import METHODS
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.baselines import Baselines, majority_vote, received
from poqi_runner.voting.rules import Rules
from tests.soaking import seed_range


@pytest.mark.slow
def test_the_runner_up_goes_by_votes_then_by_scores_and_then_by_lot():
    deciding = set()
    for seed in seed_range(ci=200, soak=20_000):
        vectors = np.random.default_rng(seed).integers(3, size=(4, 5)) / 4
        labels, attack, lots = vectors.argmax(axis=1).tolist(), Colluding((3,), seed), [*range(5)]
        attack.generator().shuffle(lots)
        keys = [(labels[:3].count(k), vectors[:3, k].sum(), lots[k], k) for k in range(5)]
        *_, third, second, _ = sorted(keys)
        assert attack.show(AttackView(0, vectors, labels, ()))[0, 0].argmax() == second[-1]
        deciding.add(next(key for key in range(3) if second[key] != third[key]))
    assert deciding == {0, 1, 2}


@pytest.mark.parametrize(("attack", "computations"), [("colluding", 1), ("equivocating", 2)])
@pytest.mark.slow
def test_receivers_that_were_told_the_same_share_their_baselines(attack, computations, monkeypatch):
    logits = np.random.default_rng(0).normal(size=(4, 4, 6))
    logits[3] = 2 * logits[2]  # An equivocating liar tells these two nodes the same.
    reading, rules, told = read(logits), Rules((1,), attack=attack, profile="paper"), []
    weights = AccuracyWeights(reading.answers.labels, majority_vote(logits), is_truth=False)
    scores, baselines = reading.scores(), Baselines(weights, 1, are_votes=False)
    simulate(reading.answers, scores, rules, lambda _, lies: told.append(lies))
    seen = [received(scores.vectors, told[0], [1], node) for node in (0, 2, 3)]
    wanted = np.stack([baselines.aggregate(METHODS[:-1], own, slice(None)) for own in seen], axis=1)
    assert np.unique(wanted, axis=1).shape[1] == computations
    calls, aggregate = [], Baselines.aggregate
    monkeypatch.setattr(Baselines, "aggregate", lambda *given: calls.append(1) or aggregate(*given))
    decided = label_by_simulation(reading, rules, lambda _: None).decided
    assert decided[:-1].tolist() == wanted.tolist()
    assert len(calls) == computations


def test_rounding_excuses_a_sum_only_up_to_a_limit():
    assert sum_to(1, np.full((2, 221), 0.005))
    assert not sum_to(1, np.full((2, 223), 0.005))


def test_votes_are_not_converted():
    reading = read([[0, 1, 2]] * 3)
    assert convert_scores(reading) is reading


def test_converted_scores_are_those_of_the_reading(monkeypatch):
    monkeypatch.setattr("poqi_runner.arrays._PIECE", 12)
    logits = np.random.default_rng(0).normal(size=(3, 111, 6)).astype(np.float16)
    logits[1, 7] = np.nan
    reading = read(logits)
    converted = convert_scores(reading).answers.vectors
    np.testing.assert_array_equal(converted, reading.answers.vectors, strict=True)
    monkeypatch.setattr("poqi_runner.arrays.MOST_NUMBERS", logits.size - 1)
    with pytest.raises(ValueError, match="too large: 3 x 111 x 6"):
        convert_scores(reading)


@pytest.mark.parametrize(
    ("options", "steps"), [("paper", [2, 3]), ("hardened --explain 0", []), ("hardened", [])]
)
@pytest.mark.slow
def test_progress_moves_while_a_simulation_waits_for_scores(options, steps, tmp_path, monkeypatch):
    shown = []

    class Watched(StepProgress):
        __call__ = shown.append

    monkeypatch.setattr("poqi.evaluating.converted_scores.StepProgress", Watched)
    monkeypatch.setattr("poqi_runner.arrays._PIECE", 12)
    for number, logits in enumerate(np.random.default_rng(0).normal(size=(2, 3, 6))):
        np.save(tmp_path / f"net{number}.npy", logits)
    assert main(["evaluate", "--outputs", str(tmp_path), "--profile", *options.split()]) == 0
    assert shown == steps

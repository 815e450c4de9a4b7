"""Against a protocol, adaptive liars lie only where that can work, and so keep their rewards."""

import numpy as np
import pytest

from poqi_runner.experiments.adaptive import mislead_protocol
from poqi_runner.kinds.outputs import LabelledScores
from tests.soaking import seed_range


def test_liars_lie_where_they_can_tie_or_where_a_trial_shows_harm():
    samples = [[0, 0, 0, 0, 1], [0, 0, 2, -1, 1], [0, 0, 0, 2, 2], [0, 0, 0, 0, 0]]
    votes = np.array(samples).T
    outputs = LabelledScores((*"abcde",), np.eye(3)[votes], np.zeros(4, int), votes)

    def simulate(rivals):
        assert rivals.tolist() == [1, 2, 2, 1]
        return np.array([[0, 0, 0, 0], [0, 0, 0, -1]])

    assert mislead_protocol(outputs, (4,), simulate).tolist() == [0, 2, 0, 1]


@pytest.mark.parametrize("seed", seed_range(ci=1, soak=30))
def test_adaptive_leaves_no_more_than_liars_who_always_lie_or_wait_for_a_tie(
    seed, drawn, experiment
):
    scores, truth = drawn(seed, samples=60)
    counts = np.eye(3)[scores[:3].argmax(axis=-1)].sum(axis=0)
    rivals = np.where(np.eye(3)[truth], -1, counts).argmax(axis=-1)
    can_tie = counts[range(60), rivals] + 1 >= counts[range(60), truth]
    attacks = {
        "adaptive": "adaptive",
        "patient": lambda *_: np.eye(3)[np.where(can_tie, rivals, truth)][np.newaxis],
        "always": lambda *_: np.eye(3)[rivals][np.newaxis],
    }
    rows = experiment(scores, truth, methods="hardened", attacks=attacks).rows
    adaptive, patient, always = (row.accuracy for row in rows)
    assert adaptive == patient <= always

"""The samples without consensus, as ``simulation.books`` and ``simulation.plain`` record them."""

import numpy as np
import pytest

from poqi_ensembles.agreement.vote import create_simulation
from poqi_runner.votes import scores_of_votes
from poqi_runner.voting.rules import Rules


@pytest.mark.slow_after_first
@pytest.mark.parametrize("way", ["run", "run_plainly"])
@pytest.mark.parametrize("attack", [None, "colluding"])
@pytest.mark.parametrize("profile", ["paper", "hardened"])
def test_each_node_records_the_samples_on_which_all_models_differ(profile, attack, way) -> None:
    split = [1, 4, 7, 10]
    votes = np.zeros((4, 12), np.int64)
    votes[:, split] = np.arange(4)[:, np.newaxis]
    if attack:
        votes = np.vstack([votes, votes[-1] * 4 // 3, votes[-1] * 5 // 3, votes[-1] * 2])
    rules = Rules((6,) if attack else (), attack=attack, profile=profile)
    run = getattr(create_simulation(scores_of_votes(votes), rules), way)()
    # The published protocol labels a conflict sample later, and never agrees that it has no label.
    expected = split, [] if profile == "paper" else split
    for node in run.honest:
        assert ([*node.record.conflicts], [*node.record.undecided]) == expected

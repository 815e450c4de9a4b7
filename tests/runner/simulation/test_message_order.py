"""Tests of simulated networks: the order of deliveries, and nodes that would wait forever."""

from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from poqi_core import LITERAL, Config
from poqi_core.messages.events import Sample
from poqi_runner.simulation.attacks import NOBODY
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import Simulation
from tests.runner.helpers.made_up_outputs import evaluate, vectors_of

EACH_NETWORK = pytest.mark.parametrize("network", ["rounds", "asynchronous"])


def test_messages_overtake_each_other_in_every_order_and_the_seed_repeats_it() -> None:
    events = [Sample(index, 0) for index in range(4)]

    def order(name: str, seed: int) -> tuple[int, ...]:
        network = NETWORKS[name](seed)
        for event in events:
            network.send([0], event)
        arrived = [network.deliver() for _ in events]
        assert network.deliver() is None
        return tuple(events.index(one[1]) for one in arrived if one is not None)  # type: ignore[arg-type]

    assert order("rounds", 0) == (0, 1, 2, 3)
    orders = Counter(order("asynchronous", seed) for seed in range(600))
    assert len(orders) == 24
    assert order("asynchronous", 5) == order("asynchronous", 5)
    # In 600 draws, each of 24 orders is expected 25 times, with a standard deviation of 4.9.
    assert max(orders.values()) < 50


@pytest.mark.slow
@EACH_NETWORK
def test_timers_turn_a_sample_without_a_quorum_into_a_conflict(
    network: str, tmp_path: Path
) -> None:
    """Nodes 0 to 3 agree about sample 0, but a quorum needs five of the seven nodes.

    When the timers expire, the nodes reject every primary.  So sample 0 is a conflict sample, and
    every reward is halved to 1/2.

    Sample 1 then raises the reward of node 0 to 1.5.  Nodes 0 to 3 now have 3 together, and the
    other three nodes have 1.5.  A share of 2/3 exceeds the threshold of 0.51, so sample 0 gets the
    label of nodes 0 to 3.
    """
    labels = [[1, 2]] * 4 + [[0, 2]] * 3
    options = "--profile", "paper", "--reading", "timeout=vote", "--network", network
    report = evaluate(tmp_path, labels, [1, 2], *options)
    assert report["interventions"] == 0
    for rules, rewards in zip(report["decided_by_node"], report["rewards_by_node"], strict=True):
        assert rules["experts"] == rules["consensus"] == 1
        assert rewards[0] == 1 + rewards[1]
    assert report["accuracy"]["by_node"][0]["poqi"] == 1


@pytest.mark.slow
@EACH_NETWORK
def test_literally_a_rejected_primary_never_hears_of_it_and_is_brought_back(
    network: str, tmp_path: Path
) -> None:
    """Nodes 1 to 6 reject the primary, node 0, and decide the sample in view 1.

    Their votes do not reach node 0, which waits until the simulation moves it to the next sample.
    """
    labels = [[1, 2]] + [[0, 2]] * 6
    options = "--profile", "literal", "-f", 1, "--network", network
    report = evaluate(tmp_path, labels, [0, 2], *options, "--save-labels", tmp_path / "agreed.npy")
    assert report["interventions"] == 1
    assert np.load(tmp_path / "agreed.npy").tolist() == [-1, 2]
    assert [node["undecided"] for node in report["decided_by_node"]] == [1] + [0] * 6
    assert [node["poqi"] for node in report["accuracy"]["by_node"]] == [0.5] + [1] * 6


@EACH_NETWORK
def test_literally_a_unanimous_sample_is_decided_at_the_word_of_the_primary(network: str) -> None:
    config = Config(4, 1, LITERAL, keep_early=True)
    run = Simulation(config, vectors_of([[3, 1, 3]] * 4), NOBODY, NETWORKS[network](0)).run()
    assert run.interventions == ()
    assert all(node.history == ((0, 3), (1, 1), (2, 3)) for node in run.honest)

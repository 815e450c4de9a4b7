"""Tests of simulated runs in which faulty nodes lie or equivocate."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from numpy.typing import NDArray

from poqi_core import PAPER, SYNCHRONOUS, Config, Readings
from poqi_runner.simulation.attacks import Attack, AttackView, RandomOutputs
from poqi_runner.simulation.network import NETWORKS, SendingOrder
from poqi_runner.simulation.run import SimulatedRun, Simulation
from tests.runner.helpers.made_up_outputs import vectors_of


@dataclass(frozen=True, eq=False, kw_only=True)
class FaultyOutputs(Attack):
    """An attack in which faulty nodes show outputs that the test has chosen.

    Attributes:
        vectors: float64, shape (faulty nodes, receivers, samples, classes).
    """

    deceives = True
    vectors: NDArray[np.float64]

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Return the outputs that the test has chosen for the current sample."""
        result: NDArray[np.float64] = self.vectors[:, :, view.sample]
        return result


def run_with_lies(
    labels: Sequence[Sequence[int]],
    faults: int,
    lies: Mapping[int, Sequence[Sequence[int]]],
    readings: Readings = PAPER,
) -> SimulatedRun:
    """Run the protocol on nodes that predict ``labels``, a row for each node.

    ``lies`` has for each faulty node the labels that it shows: a row for each receiver, and a
    column for each sample.
    """
    faulty = tuple(sorted(lies))
    shown = np.stack([vectors_of(lies[node]) for node in faulty])
    config = Config(len(labels), faults, readings, keep_early=True)
    attack = FaultyOutputs(faulty=faulty, vectors=shown)
    return Simulation(config, vectors_of(labels), attack, SendingOrder()).run()


def test_a_primary_that_shows_everybody_a_wrong_label_is_rejected() -> None:
    shown = [[2], [2], [2], [2]]
    run = run_with_lies([[1]] * 4, 1, {0: shown})
    for node in run.honest:
        assert node.labels == (1,)
        assert list(map(float, node.rewards)) == [0.5, 2, 1, 1]
    assert run.interventions == ()


def test_an_equivocating_primary_leaves_one_honest_node_behind() -> None:
    """The primary shows nodes 1 and 2 the right label, and node 3 a wrong one, so node 3 objects.

    Nodes 1 and 2 see three prepares and three commits, including those of the primary.  Node 3 sees
    two commits, so it cannot decide, and one objection, so it cannot leave the view either.
    """
    run = run_with_lies([[1]] * 4, 1, {0: [[1], [1], [1], [2]]})
    assert [node.labels for node in run.honest] == [(1,), (1,), (None,)]
    assert run.interventions == (0,)


def test_an_equivocating_vote_makes_honest_nodes_record_different_rewards() -> None:
    """Node 2 objects to primary 0.  The faulty node 3 also objects, but tells only node 1.

    So node 1 counts two objections of four nodes and rejects the primary, while nodes 0 and 2 count
    only one objection.
    """
    run = run_with_lies([[1], [1], [0], [0]], 1, {3: [[1], [0], [1], [0]]})
    zero, one, two = run.honest
    assert run.interventions == (0,)
    assert zero.labels == one.labels == two.labels == (None,)
    assert [float(node.rewards[0]) for node in run.honest] == [1, 0.5, 1]


def test_a_faulty_node_can_block_one_sample_and_help_to_decide_the_next() -> None:
    honest = [[1, 1], [1, 1], [0, 0], [0, 0]]
    run = run_with_lies(honest, 1, {3: [[1, 1], [0, 1], [1, 1], [0, 1]]})
    assert run.interventions == (0,)
    # Node 3 is the primary of view 3, and forms a quorum with nodes 0 and 1.
    assert [node.labels for node in run.honest] == [(None, 1)] * 3
    assert [node.rewards[2] for node in run.honest] == [0.5] * 3
    assert [node.rewards[3] for node in run.honest] == [2] * 3


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize(("nodes", "faulty"), [(4, [3]), (4, [0]), (7, [2, 5])])
@given(seed=st.integers(0, 10**6), honest=st.lists(st.integers(0, 9), min_size=1, max_size=4))
@settings(max_examples=10)
def test_random_faults_do_not_break_unanimity_integrity_or_agreement(
    network: str, nodes: int, faulty: list[int], seed: int, honest: list[int]
) -> None:
    """There are f faulty nodes, and all honest nodes predict the same label."""
    shown = RandomOutputs(tuple(faulty), seed)
    config = Config(nodes, len(faulty), keep_early=True)
    run = Simulation(config, vectors_of([honest] * nodes), shown, NETWORKS[network](seed)).run()
    assert [node.node for node in run.honest] == [n for n in range(nodes) if n not in faulty]
    for node in run.honest:
        assert all(label in (None, honest[sample]) for sample, label in enumerate(node.labels))
        assert len({entry.sample for entry in node.history}) == len(node.history)


def test_messages_of_a_faulty_node_fit_the_label_that_it_shows_to_the_receiver() -> None:
    """The faulty node 3 shows node 1 the label that all honest nodes predict.

    Node 3 shows nodes 0 and 2 a different label.  So it sends node 1 a prepare and a commit, but
    sends nodes 0 and 2 a vote against the primary.
    """
    run = run_with_lies([[1]] * 4, 1, {3: [[0], [1], [0], [0]]})
    assert run.sent_by_faulty == 4
    assert run.sent_by_kind["ViewChange"] == 2
    assert all(node.labels == (1,) for node in run.honest)


def test_who_shows_everybody_something_else_is_left_out() -> None:
    """Node 2 signs a different prediction for each receiver, so none of its predictions counts."""
    run = run_with_lies(
        [[0] * 4, [1] * 4, [2] * 4], 1, {2: [[0] * 4, [1] * 4, [2] * 4]}, SYNCHRONOUS
    )
    zero, one = run.honest
    # One vote is enough for a label, as the only faulty node is left out.  Ties earn no reward.
    assert zero.labels == one.labels == (0, 0, 0, 0)
    assert zero.rewards == one.rewards
    assert list(map(float, zero.rewards)) == [1, 1, 1]

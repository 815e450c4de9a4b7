"""Tests of simulated runs with the profile ``synchronous``, which broadcasts predictions."""

import pytest
from made_up_outputs import attack_claiming, simulate

from poqi_core import SYNCHRONOUS
from poqi_runner.simulation.attacks import RandomOutputs


@pytest.mark.parametrize("nodes", [3, 4, 7])
def test_without_faults_everybody_passes_everything_on_once(nodes: int) -> None:
    """A node sends its prediction to N-1 others, and each of them relays it to N-2 nodes."""
    faults = (nodes - 1) // 2
    run = simulate([[1, 2]] * nodes, faults, readings=SYNCHRONOUS)
    assert [node.labels for node in run.honest] == [(1, 2)] * nodes
    assert run.interventions == ()
    a_sample = nodes * (nodes - 1) + nodes * (nodes - 1) * (nodes - 2)
    assert run.sent_by_kind == {"Relay": 2 * a_sample}


def test_who_shows_everybody_something_else_is_left_out() -> None:
    """Node 2 signs a different prediction for each receiver, so none of its predictions counts."""
    run = simulate(
        [[0] * 4, [1] * 4, [2] * 4],
        1,
        readings=SYNCHRONOUS,
        faulty=attack_claiming({2: [[0] * 4, [1] * 4, [2] * 4]}),
    )
    zero, one = run.honest
    # One vote is enough for a label, as the only faulty node is left out.  Ties earn no reward.
    assert zero.labels == one.labels == (0, 0, 0, 0)
    assert zero.rewards == one.rewards
    assert list(map(float, zero.rewards)) == [1, 1, 1]


def test_a_node_that_lags_behind_after_more_lies_than_tolerated_ends_no_run() -> None:
    labels = [
        [1, 1, 0, 1, 2, 2, 2, 2, 2],
        [0, 1, 1, 1, 2, 0, 1, 2, 0],
        [1, 1, 0, 0, 2, 2, 1, 2, 2],
    ]
    run = simulate(labels, 0, readings=SYNCHRONOUS, faulty=RandomOutputs((1,), 48))
    assert run.honest[0].rewards != run.honest[1].rewards

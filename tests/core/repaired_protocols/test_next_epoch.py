"""Tests of what nodes carry over into the next epoch after a membership change."""

from dataclasses import replace

import pytest

from poqi_core import HARDENED, Config, initial
from poqi_core.messages.events import Sample
from poqi_core.protocols.new_members import next_epoch
from tests.core.helpers.simulated_nodes import A, B, SimulatedNodes

CONFIG = Config(4, 1, replace(HARDENED, outcome="vote"), keep_early=True, proofs=0)


def left(config=CONFIG, labels=(A, A, A, B)):
    """Return the states after an epoch of one sample, in which node 0 was the primary."""
    nodes = SimulatedNodes(config)
    for node, label in enumerate(labels):
        nodes.happen(node, Sample(0, label))
    nodes.deliver()
    return nodes.states


def test_a_replaced_node_begins_as_all_began_and_the_others_go_on():
    states = left()
    assert states[1].rewards == (2, 1, 1, 1)
    begun = {node: next_epoch(states[1], CONFIG, node, (None, 1, 2, 3)) for node in range(4)}
    assert begun[0].rewards == (1, 1, 1, 1)
    assert {(state.sample, state.view) for state in begun.values()} == {(1, 1)}
    assert begun == {
        node: next_epoch(states[other], CONFIG, node, (None, 1, 2, 3))
        for node, other in enumerate((3, 2, 1, 0))
    }


def test_rewards_go_with_the_member_to_its_new_place():
    state = left()[0]
    seven = replace(CONFIG, nodes=7, faults=2)
    more = next_epoch(state, seven, 6, (3, None, 0, 1, None, 2, None))
    assert (more.node, more.rewards) == (6, (1, 1, 2, 1, 1, 1, 1))
    assert next_epoch(more, CONFIG, 0, (2, 3, 5, 6)).rewards == (2, 1, 1, 1)


def test_only_rewards_and_samples_are_carried_into_the_next_epoch():
    state = left(replace(CONFIG, proofs=3))[2]
    assert state.proofs
    assert next_epoch(state, CONFIG, 2, (0, 1, 2, 3)) == initial(
        CONFIG, 2, state.view, state.sample, state.rewards
    )


def test_a_node_that_works_on_a_sample_stays_in_its_epoch():
    nodes = SimulatedNodes(CONFIG)
    nodes.happen(0, Sample(0, A))
    with pytest.raises(ValueError, match="node 0 cannot leave its epoch"):
        next_epoch(nodes.states[0], CONFIG, 0, (0, 1, 2, 3))


@pytest.mark.parametrize("stays", [(0, 1, 2), (0, 1, 2, 2), (0, 1, 2, 4), (0, 1, 2, -1)])
def test_each_member_was_one_that_existed_or_is_new(stays):
    with pytest.raises(ValueError, match="stays must give each of the 4 members its old number"):
        next_epoch(left()[0], CONFIG, 0, stays)

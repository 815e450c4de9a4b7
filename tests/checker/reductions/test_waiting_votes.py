"""The search can skip a faulty node's votes as long as they do not complete a quorum."""

from dataclasses import replace

import pytest

from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes import premises
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem, can_wait
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.node.state import NodeState
from poqi_core.readings import HARDENED, LITERAL, PAPER, Readings

UNCACHED_TEST = premises.lets_votes_wait.__wrapped__.__wrapped__
"""The function ``lets_votes_wait`` without its caches, so that each call tests the protocol's code.

It returns whether a node behaves the same if votes of faulty nodes are delayed."""


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "readings", [PAPER, LITERAL, HARDENED], ids=["paper", "literal", "hardened"]
)
def test_a_core_with_a_smaller_quorum_is_noticed(
    readings: Readings, monkeypatch: pytest.MonkeyPatch
) -> None:
    def counts_to_more(config: Config, faulty: int, state: NodeState, event: Received) -> bool:
        return can_wait(replace(config, faults=config.faults + 1), faulty, state, event)

    config = Config(4, 1, readings)
    assert UNCACHED_TEST(config)
    monkeypatch.setattr(premises, "can_wait", counts_to_more)
    assert not UNCACHED_TEST(config)


def test_votes_of_a_single_liar_can_be_left_out() -> None:
    """If the search skips the liar's votes, a node reaches under a tenth as many states."""
    instance = Instance(Config(4, 1, LITERAL, samples=1), ((0, None, 0, 1),), views=4)
    reached = []
    for lets_votes_wait in (False, True):
        table = Tables(PoqiSystem(instance, lets_votes_wait=lets_votes_wait)).processes[1]
        states = {*table.initial()}
        for _ in range(3):
            states |= {step.target for state in states for step in table.steps(state)}
        reached.append(len(states))
    assert reached[1] * 10 < reached[0]

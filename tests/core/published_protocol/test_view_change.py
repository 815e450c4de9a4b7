"""Tests of section III.1 of the paper (primaries, objections, rewards) under each reading."""

from fractions import Fraction

import pytest

from poqi_core import LITERAL, Clause
from poqi_core.messages.events import NextSample
from poqi_core.messages.message_types import Commit, Decision, Prepare, PrePrepare, ViewChange
from poqi_core.node.reasons_to_ignore import Reason
from tests.core.helpers.simulated_nodes import ONE, A, B, objections, start_nodes


@pytest.mark.parametrize("view", range(9))
def test_the_primary_is_the_view_modulo_n(view: int) -> None:
    nodes = start_nodes("AAAA", start_view=view)
    proposers = [done.node for done in nodes.steps if Clause.ELECTION in done.clauses]
    assert proposers == [view % 4]


def test_a_pre_prepare_counts_once_and_in_its_view() -> None:
    nodes = start_nodes("AA?A", start_view=2)
    for view, reason in ((1, Reason.STALE), (6, Reason.EARLY)):
        author = view % 4
        proposal = PrePrepare(author, A, view, ONE)
        assert nodes.receive(author, 0, proposal).ignored is reason
    assert nodes.receive(2, 0, PrePrepare(2, B, 2, ONE)).clauses == [Clause.OBJECT]
    assert nodes.receive(2, 0, PrePrepare(2, A, 2, ONE)).ignored is Reason.DUPLICATE
    assert nodes.receive(2, 0, Prepare(2, A, A, 2, ONE)).ignored is Reason.VOTED_AGAINST


@pytest.mark.parametrize("size", range(2, 8))
def test_a_primary_is_rejected_at_exactly_half(size: int) -> None:
    """If half of all N nodes vote against a primary, it is rejected.

    N includes the primary, although the primary has no vote.  A node counts the votes even if its
    own model has not answered yet.
    """
    nodes = start_nodes("." + "?" * (size - 1), faults=0)
    needed = -(-size // 2)
    objections(nodes, 0, *range(1, needed))
    assert nodes.states[0].view == 0
    objections(nodes, 0, needed)
    assert nodes.states[0].view == 1


def test_votes_of_a_view_do_not_count_in_the_next() -> None:
    nodes = start_nodes("....")
    objections(nodes, 2, 1, 3)
    objections(nodes, 2, 3, view=1)
    assert nodes.states[2].view == 1
    assert nodes.states[2].log.objectors == 1 << 3


@pytest.mark.parametrize("value", ["yes", "no"])
def test_reading_primary_hears_view_change(value: str) -> None:
    hears = value == "yes"
    nodes = start_nodes("AB??", primary_hears_view_change=value)
    nodes.deliver()
    assert nodes.recipients(ViewChange) == {(0, 2, 3) if hears else (2, 3)}
    done = nodes.receive(2, 0, ViewChange(2, 1, True, ONE))
    assert done.ignored is (None if hears else Reason.NOT_FOR_THIS_NODE)


def test_a_penalty_rounds_down_after_many_rejections() -> None:
    nodes = start_nodes(".??", samples=None)
    for view in range(300):
        if view == 48:
            assert nodes.states[0].rewards == (Fraction(1, 2**16),) * 3
        others = [node for node in range(1, 3) if node != view % 3]
        objections(nodes, 0, *others, view=view)
        if len(others) < 2:
            nodes.sample(nodes.states[0].sample, "B")
            nodes.receive(view % 3, 0, PrePrepare(view % 3, A, view, ONE))
    assert nodes.states[0].view == 300
    assert nodes.states[0].rewards == (Fraction(0),) * 3


@pytest.mark.parametrize(("value", "after_prepare"), [("decided", 1), ("not_rejected", 2)])
def test_reading_reward_when(value: str, after_prepare: int) -> None:
    """With ``reward_when=decided``, a node rewards the primary on deciding the label.

    With ``not_rejected``, a node gives the reward earlier, when it sends its prepare.  Node 3 votes
    against the primary and sends no prepare, so under both readings it gives the reward on
    deciding.
    """
    nodes = start_nodes("?AAB", reward_when=value)
    nodes.tell(0, PrePrepare(0, A, 0, ONE))
    nodes.tell(0, Prepare(0, A, A, 0, ONE))
    assert [state.rewards[0] for state in nodes.states.values()] == [after_prepare] * 2 + [1]
    nodes.tell(0, Commit(0, A, A, 0, ONE))
    nodes.deliver()
    assert [nodes.decided(node) for node in (1, 2, 3)] == [{0: A}] * 3
    assert [state.rewards[0] for state in nodes.states.values()] == [2, 2, 2]


@pytest.mark.parametrize(("value", "reward"), [("decided", 1), ("not_rejected", 2)])
def test_reading_reward_when_a_sample_is_given_up(value: str, reward: int) -> None:
    """If nodes give up a sample, they reward the primary only with ``reward_when=not_rejected``."""
    nodes = start_nodes("AAAABBB", faults=2, samples=2, reward_when=value)
    nodes.deliver()
    nodes.everywhere(NextSample(1, 1))
    assert {state.rewards[0] for state in nodes.states.values()} == {Fraction(reward)}


def test_reading_reward_when_not_rejected_grants_once_a_view_with_a_proposal() -> None:
    """A primary that is not rejected earns one reward, provided that it has proposed a label."""
    nodes = start_nodes("?A??", LITERAL)
    nodes.receive(0, 1, Decision(0, A, 0))
    nodes.receive(0, 1, PrePrepare(0, A, 0, ONE))
    assert Clause.RELAY in nodes.receive(0, 1, Prepare(0, A, A, 0, ONE)).clauses
    assert nodes.states[1].rewards[0] == 2
    silent = start_nodes("?C??", samples=2, reward_when="not_rejected")
    silent.happen(1, NextSample(1, 1))
    assert silent.states[1].rewards == (ONE,) * 4

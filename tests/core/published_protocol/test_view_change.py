"""Tests of section III.1 of the paper (primaries, objections, rewards) under each reading."""

from fractions import Fraction

import pytest

from poqi_core import HARDENED, LITERAL, SYNCHRONOUS, Clause
from poqi_core.config import ConfigError
from poqi_core.messages.events import NextSample
from poqi_core.messages.message_types import Commit, Decision, Prepare, PrePrepare, ViewChange
from poqi_core.misbehaviour import convictions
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


@pytest.mark.parametrize(("view", "reason"), [(3, Reason.STALE), (7, Reason.EARLY)])
def test_reading_other_view(view: int, reason: Reason) -> None:
    proposal = PrePrepare(3, B, view, ONE)
    assert start_nodes("AAA?", start_view=4).receive(3, 1, proposal).ignored is reason
    nodes = start_nodes("AA.?", start_view=4, other_view="vote")
    assert nodes.receive(3, 1, PrePrepare(3, A, view, ONE)).ignored is reason, "vo would be 0"
    assert nodes.receive(3, 1, Prepare(3, B, B, view, ONE)).ignored is reason, "no proposal"
    assert nodes.receive(3, 1, PrePrepare(3, B, view - 1, ONE)).ignored is Reason.NOT_THE_PRIMARY
    assert nodes.receive(3, 0, proposal).ignored is reason, "a primary has no vote"
    assert nodes.receive(3, 2, proposal).ignored is reason, "the node has no label to compare"
    done = nodes.receive(3, 1, proposal)
    assert (done.clauses, done.sent) == ([Clause.OTHER_VIEW], [ViewChange(1, 5, True, ONE)])
    assert nodes.receive(3, 1, proposal).ignored is reason, "a node votes once in a view"


@pytest.mark.parametrize(("sample", "clauses"), [(0, [Clause.OTHER_VIEW]), (1, [])])
def test_a_proposal_that_names_another_sample_causes_no_vote(sample: int, clauses: list) -> None:
    nodes = start_nodes("AAA?", samples=2, other_view="vote", name_sample="yes")
    assert nodes.receive(3, 1, PrePrepare(3, B, 3, ONE, sample)).clauses == clauses


def test_only_a_proposal_that_causes_no_vote_waits_for_its_view() -> None:
    nodes = start_nodes("A?AB", samples=2, keep_early=True, other_view="vote")
    nodes.tell(1, PrePrepare(1, B, 1, ONE), 2, 3)
    objections(nodes, 2, 1)
    objections(nodes, 3, 1, 2)
    after = [(state.view, state.heard[1]) for state in map(nodes.states.get, (2, 3))]
    assert after == [(1, None), (1, B)]


def test_a_node_that_is_made_to_vote_after_it_has_agreed_is_not_accused() -> None:
    nodes = start_nodes("AAA?", other_view="vote")
    nodes.deliver(PrePrepare)
    nodes.receive(3, 1, PrePrepare(3, B, 3, ONE))
    signed = {1: [message for done in nodes.steps if done.node == 1 for message in done.sent]}
    assert not any(convictions(nodes.config, signed))
    assert any(convictions(start_nodes("AAA?").config, signed))


@pytest.mark.parametrize("profile", [HARDENED, SYNCHRONOUS])
@pytest.mark.parametrize(("name", "value"), [("other_view", "vote"), ("reward", "set")])
def test_the_repairs_refuse_the_rules_as_printed(profile, name: str, value: str) -> None:
    with pytest.raises(ConfigError, match=f"{name}={value} is a rule of the published protocol"):
        start_nodes("AAAA", profile, **{name: value})


@pytest.mark.parametrize(("value", "rewards"), [("add", "3/2 3/2"), ("set", "1 1")])
def test_reading_reward(value: str, rewards: str) -> None:
    """Both nodes are rejected for the first sample, and accepted for one of the next two."""
    nodes = start_nodes("AB", faults=0, samples=3, quorum="majority", reward=value)
    nodes.deliver()
    assert nodes.states[0].rewards == (ONE / 2,) * 2
    for sample in 1, 2:
        nodes.sample(sample, "AA")
        nodes.deliver()
    assert nodes.states[0].rewards == (*map(Fraction, rewards.split()),)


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

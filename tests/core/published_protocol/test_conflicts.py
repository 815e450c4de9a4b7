"""Tests of conflict samples and how they are decided later (section III.3 of the paper)."""

from fractions import Fraction

import pytest

from poqi_core.messages.message_types import Commit, PrePrepare
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Conflicted, Decided, DecisionRule, Rejected, Undecided
from poqi_core.protocols.published import decide_conflict
from tests.core.helpers.simulated_nodes import ONE, A, B, C, objections, start_nodes


@pytest.mark.parametrize(("value", "views"), [("N", 3), ("1", 1), ("2", 2), ("5", 5)])
def test_reading_conflict_after(value: str, views: int) -> None:
    """If several views in a row end with a rejected primary, the sample becomes a conflict sample.

    A decision in between resets the count.
    """
    nodes = start_nodes("AAA", samples=2, conflict_after=value)
    nodes.deliver()
    nodes.sample(1, "ABC")
    nodes.deliver()
    facts = [fact for done in nodes.steps if done.node == 0 for fact in done.facts]
    assert facts[1:] == [
        *(Rejected(1, view) for view in range(1, 1 + views)),
        Conflicted(1, views),
        Undecided(1),
    ]


@pytest.mark.parametrize(
    ("labels", "rewards", "decided"),
    [
        ((A, A, C), (51, 0, 49), (A, DecisionRule.EXPERTS)),
        ((A, A, C), (26, 25, 49), (A, DecisionRule.EXPERTS)),
        ((A, A, C), (50, 0, 50), (A, DecisionRule.MOST_HONEST)),
        ((A, A, C), (25, 25, 50), (C, DecisionRule.MOST_HONEST)),
        ((A, A, C), (0, 0, 0), (A, DecisionRule.MOST_HONEST)),
        ((A, B, None), (1, 2, 3), (B, DecisionRule.MOST_HONEST)),
        ((None, None, None), (1, 2, 3), (None, DecisionRule.MOST_HONEST)),
    ],
)
def test_experts_or_the_most_honest_node_decide(
    labels: tuple[int | None, ...],
    rewards: tuple[int, ...],
    decided: tuple[int | None, DecisionRule],
) -> None:
    """Nodes whose label is unknown are ignored when a conflict sample is decided.

    If several nodes have the highest reward, the one with the lowest number decides.
    """
    assert decide_conflict(labels, tuple(map(Fraction, rewards)), 0) == decided


@pytest.mark.parametrize(
    ("labels", "rewards", "decided"),
    [
        ((A, B, B, C), (3, 2, 2, 1), B),
        ((A, B, B, C), (1, 1, 2, 3), C),
        ((A, B, B, None), (2, 1, 1, 9), A),
        ((None,) * 4, (1, 2, 3, 4), None),
    ],
)
def test_the_group_with_most_reward_decides_and_of_equal_ones_that_with_the_most_honest_node(
    labels: tuple[int | None, ...], rewards: tuple[int, ...], decided: int | None
) -> None:
    assert decide_conflict(labels, tuple(map(Fraction, rewards)), 0, "group")[0] == decided


@pytest.mark.parametrize(
    ("value", "label", "rule"),
    [("threshold", B, DecisionRule.MOST_HONEST), ("group", A, DecisionRule.EXPERTS)],
)
def test_reading_conflict_rule(value: str, label: int, rule: DecisionRule) -> None:
    """The rewards are 1, 1, 3/2 and 1/2 when the conflict sample AABC is decided."""
    nodes = start_nodes("AAAA", samples=4, conflict_rule=value)
    nodes.deliver()
    for sample, predictions in enumerate(("AAAA", "AABC", "AAAA"), 1):
        nodes.sample(sample, predictions)
        nodes.deliver()
    assert Decided(2, label, 6, rule) in [fact for done in nodes.steps for fact in done.facts]


@pytest.mark.parametrize(("value", "decides"), [("no", True), ("yes", False)])
def test_reading_name_sample(value: str, decides: bool) -> None:
    """A node that has gone on to sample 1 gets a quorum of commits that were sent for sample 0."""
    nodes = start_nodes("???A", samples=2, name_sample=value)
    for view in 0, 1:
        for node in range(3):
            nodes.receive(node, 3, Commit(node, A, A, view, ONE, sample=0))
    decided = [fact.sample for done in nodes.steps for fact in done.facts if type(fact) is Decided]
    assert decided == ([0, 1] if decides else [0])


def test_a_node_that_heard_nothing_at_all_leaves_the_sample_undecided() -> None:
    nodes = start_nodes("???.", samples=2)
    for view in range(4):
        voters = [node for node in range(3) if node != view][:2]
        objections(nodes, 3, *voters, view=view)
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 4, ONE))
    assert nodes.steps[-1].facts == [Undecided(0), Decided(1, A, 4, DecisionRule.CONSENSUS)]


def test_a_node_knows_its_own_label_of_a_conflict_sample() -> None:
    """A node also considers its own label when it decides a conflict sample."""
    nodes = start_nodes("???C", samples=2, conflict_after="2")
    for view, label in enumerate((A, B)):
        nodes.receive(view, 3, PrePrepare(view, label, view, ONE))
        objections(nodes, 3, 2, view=view)
    assert nodes.states[3].conflicts == (Conflict(0, (A, B, None, C)),)
    for node in range(3):
        nodes.receive(node, 3, Commit(node, A, A, 2, ONE))
    # Nodes 0 and 1 have lost rewards, and node 3 does not know the label of node 2.
    assert nodes.steps[-1].facts[0] == Decided(0, C, 2, DecisionRule.MOST_HONEST)


@pytest.mark.parametrize(("samples", "heard"), [(2, (A, None, None, None)), (1, ())])
def test_the_label_first_heard_counts_and_that_of_the_last_sample_is_forgotten(
    samples: int, heard: tuple[int | None, ...]
) -> None:
    nodes = start_nodes("?AAA", samples=samples)
    for label in (A, B):
        nodes.receive(0, 1, PrePrepare(0, label, 0, ONE))
    assert nodes.states[1].heard == heard


def test_what_a_primary_proposed_first_counts_when_its_turn_comes_again() -> None:
    nodes = start_nodes("???A", samples=2, conflict_after="5")
    nodes.receive(0, 3, PrePrepare(0, A, 0, ONE))
    for view in range(4):
        objections(nodes, 3, *[node for node in range(3) if node != view][:2], view=view)
    nodes.receive(0, 3, PrePrepare(0, B, 4, ONE))
    assert nodes.states[3].log.heard
    assert nodes.states[3].heard == (A, None, None, A)


def test_a_node_remembers_as_many_conflict_samples_as_there_are_nodes() -> None:
    """With four nodes, each node remembers at most four conflict samples.

    A fifth evicts the oldest one, which stays undecided.
    """
    nodes = start_nodes("???A", samples=None, conflict_after="1")
    for view in range(5):
        assert Undecided(0) not in [fact for done in nodes.steps for fact in done.facts]
        objections(nodes, 3, *[node for node in range(3) if node != view % 4][:2], view=view)
    assert nodes.steps[-1].facts == [Rejected(4, 4), Conflicted(4, 4), Undecided(0)]
    assert [conflict.sample for conflict in nodes.states[3].conflicts] == [1, 2, 3, 4]

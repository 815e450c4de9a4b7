"""Tests of attacks that the published protocol withstands.

``scenarios/equivocating_primary.txt`` and ``false_final.txt`` contain attacks that succeed.
"""

import pytest

from poqi_core.messages.message_types import (
    Commit,
    Decision,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
)
from poqi_core.node.reasons_to_ignore import Reason
from tests.core.helpers.simulated_nodes import ONE, A, B, C, start_nodes


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (PrePrepare(0, B, 0, ONE), Reason.NOT_THE_SENDER),
        (NodePrediction(2, B, 0), Reason.NOT_THE_SENDER),
        (ViewChange(2, 1, True, ONE), Reason.NOT_THE_SENDER),
        (Commit(2, B, B, 0, ONE), Reason.NOT_THE_SENDER),
        (Decision(0, B, 0), Reason.NOT_THE_SENDER),
        (PrePrepare(3, B, 0, ONE), Reason.NOT_THE_PRIMARY),
        (Decision(3, B, 0), Reason.NOT_THE_PRIMARY),
        (Prepare(3, A, A, 0, ONE), Reason.NOT_THE_PRIMARY),
        (Prepare(1, A, A, 0, ONE), Reason.NOT_THE_PRIMARY),
        (Prepare(-1, A, A, 0, ONE), Reason.NOT_THE_PRIMARY),
        (Prepare(0, B, B, 0, ONE), Reason.OTHER_LABEL),
        (Prepare(0, A, B, 0, ONE), Reason.OTHER_FINAL),
        (Prepare(0, -1, A, 0, ONE), Reason.MALFORMED),
        (Prepare(0, A, -1, 0, ONE), Reason.MALFORMED),
        (Commit(3, -1, A, 0, ONE), Reason.MALFORMED),
        (Commit(3, A, -1, 0, ONE), Reason.MALFORMED),
        (NodePrediction(3, A, 0), Reason.NOT_FOR_THIS_NODE),
        (ViewChange(3, 1, False, ONE), Reason.NO_OBJECTION),
        (ViewChange(3, 0, True, ONE), Reason.STALE),
        (ViewChange(3, 3, True, ONE), Reason.EARLY),
    ],
    ids=str,
)
def test_an_invalid_message_is_ignored_with_the_reason(message: Message, reason: Reason) -> None:
    """The faulty node 3 sends an invalid message to node 1; node 0 is the primary."""
    nodes = start_nodes("AAA?", decide="obey")
    assert nodes.receive(3, 1, message).ignored is reason


@pytest.mark.parametrize(
    "message",
    [
        ViewChange(3, 1, True, ONE),
        Commit(3, A, A, 0, ONE),
        Commit(3, B, B, 0, ONE),
        Prepare(0, A, A, 0, ONE),  # Node 3 relays the primary's prepare.
    ],
    ids=str,
)
def test_a_message_counts_once_for_its_sender(message: Message) -> None:
    nodes = start_nodes("AAA?")
    assert nodes.receive(3, 1, message).ignored is None
    assert nodes.receive(3, 1, message).ignored is Reason.DUPLICATE
    assert nodes.states[1].log.prepared == ()
    assert nodes.states[1].view == 0


def test_a_primary_has_no_vote_about_itself() -> None:
    nodes = start_nodes("?AAA", decide="obey")
    assert nodes.receive(0, 1, ViewChange(0, 1, True, ONE)).ignored is Reason.NOT_A_VALIDATOR
    assert nodes.receive(0, 1, PrePrepare(0, -1, 0, ONE)).ignored is Reason.MALFORMED
    assert nodes.receive(0, 1, Decision(0, -1, 0)).ignored is Reason.MALFORMED


@pytest.mark.parametrize("sender", [-1, 4, 10**9])
def test_a_sender_outside_the_network(sender: int) -> None:
    message = PrePrepare(sender, A, 0, ONE)
    assert start_nodes("?AAA").receive(sender, 1, message).ignored is Reason.MALFORMED


def test_a_nodes_own_messages_sent_back_to_it() -> None:
    assert start_nodes("?AAA").receive(1, 1, Commit(1, A, A, 0, ONE)).ignored is Reason.DUPLICATE


def test_a_primary_that_proposes_each_node_its_own_label_gets_no_decision() -> None:
    """The primary proposes to each node the label that this node predicts, so nobody objects.

    The three labels differ, so none reaches a quorum, and nobody decides.
    """
    nodes = start_nodes("?ABC")
    for node, label in ((1, A), (2, B), (3, C)):
        nodes.tell(0, PrePrepare(0, label, 0, ONE), node)
        nodes.tell(0, Prepare(0, label, label, 0, ONE), node)
        nodes.tell(0, Commit(0, label, label, 0, ONE), node)
    nodes.deliver()
    assert all(nodes.decided(node) == {} for node in (1, 2, 3))
    assert all(state.view == 0 for state in nodes.states.values())

"""On which batch a node votes, how long it collects requests, and when it leaves a leader."""

import pytest

from poqi_cluster.network.wire import BatchFrame
from poqi_core.node.state import Candidate
from tests.extensions.cluster.helpers.node_parts import NodeParts


@pytest.mark.parametrize(
    ("ballot", "came_on_time", "is_on_time", "names_model", "outcome"),
    [
        (0, True, True, True, "adopted"),
        (0, True, False, True, "refused"),
        (1, False, False, True, "refused"),
        (1, True, False, True, "awaited"),  # The batch has aged, so its leader will renew it.
        (2, True, True, False, "refused"),
        (4, True, True, False, "adopted"),  # Every node has led in vain.
    ],
)
def test_a_batch_needs_the_right_time_and_the_model_of_the_node(
    monkeypatch, ballot, came_on_time, is_on_time, names_model, outcome
):
    node = NodeParts(monkeypatch, 3)
    node.is_on_time, node.names_model = is_on_time, names_model
    node.enter(ballot)
    node.batch.note_announcement(ballot % 4, BatchFrame(0, node.ask()), is_on_time=came_on_time)
    node.leadership.choose_batch()
    assert bool(node.batch.parts) == (outcome == "adopted")
    assert node.batch.is_refused == (outcome == "refused")


def test_a_node_does_not_refuse_the_batch_on_which_it_has_voted(monkeypatch):
    node = NodeParts(monkeypatch, 3)
    node.is_on_time = False
    node.batch.note_announcement(0, BatchFrame(0, node.vote()), is_on_time=False)
    node.leadership.choose_batch()
    assert not node.batch.is_refused


def test_a_leader_renews_its_batch_in_a_later_ballot_and_when_a_quorum_is_there(monkeypatch):
    node, renewed = NodeParts(monkeypatch, 0), []
    for ballot, entered in (0, 0), (4, 1), (4, 2), (4, 3), (4, 4):
        node.enter(ballot, dict.fromkeys(range(entered), ballot))
        node.batch.renew(lambda parts: renewed.append(len(node.state.ballots.changes)))
        assert node.batch.offer == (0, ballot, 0)
    assert renewed == [1, 3]


@pytest.mark.parametrize(
    ("requests", "seconds", "forwards", "chooses"),
    [
        (1, 0.024, False, False),
        (2, 0.0, True, False),
        (3, 0.0, True, True),
        (0, 0.025, True, False),
        (0, 0.05, True, True),
    ],
)
def test_the_pause_ends_with_the_expected_requests_or_with_its_time(
    monkeypatch, requests, seconds, forwards, chooses
):
    node = NodeParts(monkeypatch, 0)
    for _ in range(20):
        node.pause.note_decision(requests=3, answered=2, began=node.now - 1)
    node.now += seconds
    assert node.pause.all_have_asked(requests) == forwards
    assert node.pause.all_are_waiting(requests) == chooses


@pytest.mark.parametrize(
    ("ballots", "connected", "is_left"),
    [
        ({1: 1, 2: 1}, {1, 2, 3}, False),
        ({1: 2}, {1, 2, 3}, False),
        ({1: 2, 2: 3}, {1, 2, 3}, True),
        ({1: 2}, {1, 2}, True),
        ({}, set(), False),
    ],
)
def test_a_node_is_left_behind_by_more_peers_than_can_be_faulty_or_be_spared(
    monkeypatch, ballots, connected, is_left
):
    node = NodeParts(monkeypatch, 0)
    node.connected = connected
    node.enter(1, ballots)
    assert node.leadership.is_left_behind == is_left


@pytest.mark.parametrize(
    ("number", "ballot", "candidate", "owes"),
    [(0, 0, None, True), (1, 0, None, False), (1, 1, None, False), (0, 0, Candidate(()), False)],
)
def test_only_the_first_leader_owes_a_proposal_for_a_request(
    monkeypatch, number, ballot, candidate, owes
):
    node = NodeParts(monkeypatch, number)
    node.enter(ballot, candidate=candidate)
    assert not node.leadership.owes_proposal
    node.vote()
    assert (node.leadership.owes_proposal, bool(node.leadership.delayed_by())) == (owes, owes)

"""Which timers a node runs, for how long, and what it does when they expire.

The model takes a second, so the first ballot has a timeout of four seconds.
"""

from unittest.mock import Mock

import pytest

from poqi_cluster.node.timeouts import DelayedAction, DelayedActions, Timeouts
from poqi_core.messages.message_types import SignedPrediction
from tests.extensions.cluster.helpers.node_parts import NodeParts


class TimedNode(NodeParts):
    def __init__(self, monkeypatch, number):
        super().__init__(monkeypatch, number)
        self.sender = Mock(unsent=[], delayed_by=(), must_update=False)
        self.timeouts = Timeouts(
            *(number, self.core, self.requests, Mock(awaited=list), self.sender),
            *(Mock(must_ask=False), self.batch, self.leadership, self.pause, self.speed),
            wake=Mock(),
            count_failed=Mock(),
        )

    def timers(self):
        """Return the seconds of the timers, in ascending order."""
        return sorted(round(timer.seconds, 2) for timer in self.timeouts.needed())

    def expire_first(self):
        min(self.timeouts.needed(), key=lambda timer: timer.seconds).action()


def test_a_timer_restarts_for_another_wait_and_only_moves_for_another_length(monkeypatch):
    node, loop = NodeParts(monkeypatch, 0), Mock()
    monkeypatch.setattr("asyncio.get_running_loop", lambda: loop)
    timers = DelayedActions(Mock(), Mock())
    for timer in ("a", 5), ("a", 5), ("a", 7), ("b", 7), ("b", 0.5), ("c", 9, 101.0):
        timers.run([DelayedAction(print, *timer)])
        node.now += 1
    assert [call.args[0] for call in loop.call_later.call_args_list] == [5, 5, 7, 0, 5]
    assert loop.call_later.return_value.cancel.call_count == 4


def test_requests_that_are_not_sent_yet_wake_the_node_after_the_pause(monkeypatch):
    node = TimedNode(monkeypatch, 3)
    assert node.timers() == []
    node.sender.unsent = [b"name"]
    node.expire_first()
    node.timeouts.wake.assert_called_once()


@pytest.mark.parametrize(
    ("ahead", "checks_journal", "before_vote", "after_vote"),
    [({1: 1}, False, 4, 4), ({1: 1, 2: 1}, False, 0, 0), ({1: 1, 2: 1}, True, 0, 4)],
)
def test_a_node_that_is_left_behind_follows_at_once_unless_it_checks_its_journal(
    monkeypatch, ahead, checks_journal, before_vote, after_vote
):
    node = TimedNode(monkeypatch, 3)
    node.core.checks_journal = checks_journal
    node.enter(0, ahead)
    node.ask()
    assert node.timers() == [before_vote]
    node.vote()
    assert node.timers() == [after_vote]
    node.expire_first()
    node.timeouts.count_failed.assert_called_once()


@pytest.mark.parametrize(("ballot", "timeout"), [(0, 0), (1, 0), (4, 4), (8, 4), (99, 4)])
def test_a_liar_beside_a_cut_link_ends_no_ballot_once_every_node_has_led(
    monkeypatch, ballot, timeout
):
    node = TimedNode(monkeypatch, 3)
    node.connected = {0, 1}
    node.enter(ballot, {0: ballot, 3: ballot, 1: ballot + 1})
    node.vote()
    assert node.timers()[-1] == pytest.approx(timeout, abs=0.02)


def test_more_peers_than_can_be_faulty_end_a_late_ballot_too(monkeypatch):
    node = TimedNode(monkeypatch, 3)
    node.enter(8, {3: 8, 0: 9, 1: 9})
    node.vote()
    node.expire_first()
    node.timeouts.count_failed.assert_called_once()


@pytest.mark.parametrize(("had_request", "timeout"), [(True, 8), (False, 4)])
def test_a_failed_ballot_invites_the_peers_once_and_doubles_the_timeout_if_a_request_waited(
    monkeypatch, had_request, timeout
):
    node = TimedNode(monkeypatch, 3)
    if had_request:
        node.ask()
    node.timers()
    node.enter(1, {0: 1, 1: 1, 2: 1})
    (part,) = node.vote()
    assert node.timers() == [0.02, timeout]
    node.expire_first()
    node.sender.ask_to_join.assert_called_once_with([part.request], 0)
    assert node.timers() == [timeout]


@pytest.mark.parametrize(
    ("ballot", "waited", "collection"), [(0, 5, 1.33), (1, 4, 1.33), (1, 5, 0.2)]
)
def test_a_later_leader_collects_briefly_once_slow_models_have_had_their_time(
    monkeypatch, ballot, waited, collection
):
    node = TimedNode(monkeypatch, ballot)
    node.vote()
    node.timers()
    votes = [SignedPrediction(voter, 0, 1) for voter in range(3)]
    node.enter(ballot, dict.fromkeys(range(3), ballot), collected=votes)
    node.now += waited
    assert node.timers()[-2] == collection


def test_a_leader_says_who_holds_it_up_and_says_each_change_at_once(monkeypatch):
    node = TimedNode(monkeypatch, 0)
    node.vote()
    for voters, seconds, missing in ([0], 0.05, (1, 2, 3)), ([0, 2], 0, (1, 3)):
        node.enter(collected=[SignedPrediction(voter, 0, 1) for voter in voters])
        assert node.timers() == [seconds, 4]
        node.expire_first()
        assert (node.sender.delayed_by, node.timers()) == (missing, [4])
    assert node.sender.announce.call_count == 2

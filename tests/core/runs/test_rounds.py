"""Tests of lock-step rounds: which messages arrive when, and when a round or a run is over."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from poqi_core import HARDENED, SYNCHRONOUS
from poqi_core.messages.events import (
    BallotTimeOut,
    CollectionClosed,
    Crash,
    Event,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
)
from poqi_core.messages.message_types import NodePrediction, PrePrepare, ViewChange
from poqi_core.runs.faults_and_networks import CRASH, parse_partition
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules, Rounds
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery
from tests.core.helpers.core_runs import HEARD, classify, execution, faulty, lossy, perform, refused
from tests.core.helpers.simulated_nodes import ONE, A, B


def rounds(made: Execution) -> Rounds:
    assert made.rounds is not None
    return made.rounds


def due(made: Execution, number: int) -> list[tuple[int, Event]]:
    """Return ``(node, event)`` for each event that can happen in round ``number``.

    Messages that liars could invent are not included.
    """
    made.advance_to(number)
    return [(node, event) for node, event, _ in rounds(made).due()]


def play(made: Execution) -> Iterator[Delivery]:
    """Continue the run until nothing is left to happen, and yield each event."""
    while (delivery := next(made.honest_steps(), None)) is not None:
        made.perform(delivery)
        yield delivery


def test_a_run_is_over_when_everybody_has_decided() -> None:
    """The proposal, the prepares and the commits take a round each.  Then nothing happens."""
    made = execution("AAAA", network="rounds")
    assert {delivery.round for delivery in play(made)} == {0, 1, 2, 3}
    assert all(record.history for record in made.records.values())
    assert due(made, 6) == []
    assert rounds(made).advance_to(6) is None, "round 6 has not ended"


# Timeouts and partitions


def test_the_shortest_timers_run_out_first() -> None:
    """The primary waits for predictions, while node 2 waits for a proposal that was lost.

    The primary's timer is shorter than node 2's, so only the primary times out.
    """
    made = lossy(execution("AAA?", collect="round", timeout="vote"), losses=1)
    classify(made)
    perform(made, 1, (1, HEARD))
    perform(made, 2, (0, Received(1, NodePrediction(1, A, 0))))
    assert due(made, 3) == [(0, CollectionClosed(0))]


def test_only_a_time_out_that_runs_can_be_early() -> None:
    made = lossy(execution("AAA?", collect="round", timeout="vote"), losses=1)
    classify(made)
    for node, event in ((0, CollectionClosed(0)), (1, TimeOut(7))):
        assert refused(made, node, event).startswith(
            "a timer expires only once, and only in a round"
        )


@pytest.mark.parametrize(
    ("partition", "again"),
    [("0,1/2,3@rounds=1-5", {5}), ("0,1/2,3@rounds=1-9", {9}), ("0,1/2,3", set())],
)
def test_nodes_say_again_what_a_partition_has_kept_from_others(
    partition: str, again: set[int]
) -> None:
    """Nodes retransmit in the last round of a partition.

    The messages arrive one round later, when the partition has healed.  If it never heals, nodes do
    not retransmit.
    """
    made = lossy(execution("AAAA", profile=HARDENED), partition=parse_partition(partition))
    time_outs = [each for each in play(made) if isinstance(each.event, BallotTimeOut)]
    assert {each.round for each in time_outs if not each.event.again} == {2}
    assert {each.round for each in time_outs if each.event.again} == again
    assert all(record.history for record in made.records.values()) == bool(again)


def test_only_a_partition_that_ends_is_waited_for() -> None:
    """A run in which no node can act is over, unless a partition will end later."""
    run = execution("AAAA", network="lossy").run
    for partition, waits in (
        ("0,1/2,3@rounds=2-4", [True, True, False, False]),
        ("0,1/2,3", [False] * 4),
    ):
        rules = RoundRules(replace(run, partition=parse_partition(partition)))
        assert [rules.waits_for_partition(number) for number in (2, 3, 4, 5)] == waits


# Losses


def test_samples_are_never_lost_and_lies_are_no_losses() -> None:
    made = lossy(execution("?AAA"), losses=5)
    with pytest.raises(DepartureError, match="node 1 handles Sample"):
        made.advance_to(1)
    perform(made, 0, (1, Sample(0, A)), (1, Received(0, PrePrepare(0, B, 0, ONE))))
    assert rounds(made).losses == 5


def test_a_message_that_is_missing_at_the_end_of_a_round_is_lost() -> None:
    """If a round ends for a node before a message has arrived, the message counts as lost.

    Here the network may lose at most one message.  Once a message to node 0 is lost, the round
    cannot end for node 1 until the message to node 1 has arrived.
    """
    made = lossy(execution("AB?", profile=SYNCHRONOUS), losses=1)
    classify(made)
    perform(made, 0, (0, RoundEnded(0, 0)), (1, RoundEnded(0, 0)))
    assert rounds(made).losses == 1
    perform(made, 1, (0, RoundEnded(0, 1)))
    assert rounds(made).losses == 0
    lacking = refused(made, 1, RoundEnded(0, 1), 1)
    assert "node 1 handles Received(sender=0" in lacking, "no second message can be lost"


# Crashes, and nodes that have no views left


def test_a_crashed_node_hears_nothing_and_its_timers_stop() -> None:
    made = Execution(replace(execution("?AAA", network="rounds", timeout="vote").run, fault=CRASH))
    classify(made)
    perform(made, 0, (0, Crash()))
    assert due(made, 1) == [(node, TimeOut(0)) for node in (1, 2, 3)]


def test_a_node_that_can_crash_takes_part_until_it_does() -> None:
    made = faulty(CRASH)
    happened = list(play(made))
    assert {delivery.round for delivery in happened if delivery.node == 0} == {0, 2, 3}
    assert {state.sample for state in made.states.values()} == {1}


def test_everything_happens_once_also_what_a_crashed_node_was_sending() -> None:
    """No event happens twice, even at a faulty node or after a crash.

    The faulty node 0 classifies the sample once, with any label.  Then it crashes while it sends
    its proposal.  The proposal can still arrive, but at most once at each node.
    """
    made = Execution(replace(execution("?AAB", network="rounds").run, fault=CRASH))
    classify(made)
    assert due(made, 0) == [(0, Sample(0, A))]
    perform(made, 0, (0, Sample(0, B)))
    assert due(made, 0) == []
    perform(made, 0, (0, Crash()))
    proposal = Received(0, PrePrepare(0, B, 0, ONE))
    perform(made, 1, (1, proposal))
    assert "arrives in this round" in refused(made, 1, proposal, 1)
    assert (1, proposal) not in due(made, 1)
    assert (2, proposal) in due(made, 1)


def test_a_node_that_has_used_up_its_views_has_no_events_left() -> None:
    made = execution("???A", network="rounds", views=1)
    assert list(made.pending()) == [Delivery(3, Sample(0, A))]
    perform(made, 0, *((3, Received(node, ViewChange(node, 1, True, ONE))) for node in (1, 2)))
    assert list(made.pending()) == []
    assert due(made, 1) == []


# The interface that searches use


def test_a_search_sees_moves_between_states_and_none_after_the_end_of_a_round() -> None:
    rules = RoundRules(execution("AAAA", network="rounds").run)
    sample, stale = (rules.events.number(event) for event in (Sample(0, A), HEARD))
    start = rules.start[1]
    after = rules.apply(start, sample).state
    assert rules.apply(start, stale).state == start.state, "it has no sample yet"
    assert list(rules.transitions()) == [(start.state, after)]
    assert rules.came_from == {after: start.state}
    assert rules.effective(start, [sample]) == [sample]
    assert rules.effective(NodeInRound(start.state, round_over=True), [sample]) == []

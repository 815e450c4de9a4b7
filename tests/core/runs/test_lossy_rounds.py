"""Tests of lock-step rounds with lost messages, early timeouts, crashes and partitions."""

import pytest

from poqi_core.messages.events import Crash, Received, Sample, TimeOut
from poqi_core.messages.message_types import NodePrediction
from poqi_core.runs.faults_and_networks import CRASH, parse_partition
from poqi_core.runs.possible_events import DepartureError
from tests.core.helpers.core_runs import HEARD, classify, execution, faulty, lossy, perform, refused
from tests.core.helpers.simulated_nodes import ONE, A


@pytest.mark.parametrize(
    ("losses", "heard", "ends"), [(0, 2, False), (1, 2, True), (1, 1, False), (2, 1, True)]
)
def test_a_round_can_end_without_as_many_messages_as_may_be_lost(
    losses: int, heard: int, ends: bool
) -> None:
    """The primary sends its proposal to three nodes, and ``heard`` of them get it.

    The round can end only if at most ``losses`` nodes lack the proposal.
    """
    made = lossy(execution("AAAA", collect="4"), losses=losses)
    classify(made)
    perform(made, 1, *((node, HEARD) for node in range(1, 1 + heard)))
    if not ends:
        with pytest.raises(
            DepartureError, match=r"round 1 cannot end before node \d handles Received"
        ):
            made.advance_to(2)
        return
    made.advance_to(2)
    assert made.rounds is not None
    assert made.rounds.losses == 0
    for message in (HEARD, Received(1, NodePrediction(1, A, 0))):
        assert "sent node 3 no such message that arrives" in refused(made, 3, message, 2)


def test_a_time_out_before_its_time_is_a_loss() -> None:
    made = lossy(execution("?AAA", timeout="vote"), losses=1)
    classify(made)
    perform(made, 0, (1, TimeOut(0)))
    assert "a timer expires only once, and only in a round without" in refused(made, 2, TimeOut(0))


def test_a_partition_keeps_messages_away_while_it_holds() -> None:
    made = lossy(execution("AAAA", collect="2"), partition=parse_partition("0,1/2,3@rounds=1"))
    classify(made)
    assert "no such message that arrives in this round" in refused(made, 2, HEARD, 1)
    perform(made, 1, (1, HEARD))
    made.advance_to(2)
    assert "no such message that arrives in this round" in refused(made, 2, HEARD, 2), "it is lost"


def test_what_a_node_was_sending_when_it_crashed_can_reach_some() -> None:
    """Node 0 crashes while it sends its proposal: node 1 gets it, but nodes 2 and 3 do not.

    Without a crash the proposal must reach all nodes.
    """
    made = faulty(CRASH)
    classify(made)
    perform(made, 0, (0, Sample(0, A)))
    whole = made.fork()
    perform(whole, 1, (1, HEARD))
    with pytest.raises(DepartureError, match="handles Received"):
        whole.advance_to(2)
    perform(made, 0, (0, Crash()))
    perform(made, 1, (1, HEARD))
    made.advance_to(2)
    assert [made.states[node].log.heard for node in (1, 2, 3)] == [True, False, False]
    assert made.states[1].rewards == (ONE,) * 4


@pytest.mark.parametrize(
    ("lost", "receivers"),
    [
        ({"losses": 2}, [1, 2]),
        ({"losses": 1}, []),
        ({"partition": parse_partition("0/1,2,3@rounds=1")}, [1, 2]),
        ({"partition": parse_partition("0/1,2,3@rounds=2")}, []),
    ],
)
def test_the_lost_messages_are_those_that_no_honest_node_must_get(lost, receivers) -> None:
    made = lossy(execution("AAA?", collect="4"), **lost)
    classify(made)
    assert sorted(made.rounds.lost_messages()) == [(node, HEARD.message) for node in receivers]

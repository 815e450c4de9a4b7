"""Which messages of a run are missing, why, and which of them its violation needs."""

from dataclasses import replace

import pytest

import poqi_traces
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import (
    Commit,
    NodePrediction,
    Prepare,
    PrePrepare,
    SignedPrediction,
)
from poqi_core.runs.faults_and_networks import parse_partition
from poqi_core.runs.run import Delivery
from poqi_traces.counterfactuals.missing_messages import (
    Absence,
    MissingMessageTests,
    awaited_messages,
)
from poqi_traces.counterfactuals.trials import Trials
from tests.core.helpers.core_runs import HEARD, execute, execution, lossy
from tests.core.helpers.timely_runs import timely_run
from tests.traces.helpers.goal_runs import played, reaching
from tests.traces.helpers.trace_runs import by_name


def missing_in(trace: poqi_traces.Trace) -> MissingMessageTests:
    entry = trace.violated_property
    steps = poqi_traces.replay(trace)
    return MissingMessageTests(Trials(trace.run, entry), steps, is_stuck=entry.when_stuck)


def listed(missing) -> list[tuple]:
    return sorted((it.sender, it.receiver, type(it.message), it.absence) for it in missing)


def test_a_late_message_is_tried_where_it_could_first_change_its_receiver() -> None:
    missing = missing_in(by_name()["forged final"].trace()).of_honest_nodes()
    # Node 2 commits in step 7, and node 1 in step 8.  Node 3 refuses their prepares.
    assert {(it.sender, it.receiver): it.places for it in missing} == {
        (2, 1): (7, 7),
        (2, 3): (7, 7),
        (1, 3): (8, 8),
    }
    assert {(type(it.message), it.absence) for it in missing} == {(Commit, Absence.LATE)}


def test_a_liar_withholds_what_it_has_sent_only_to_other_nodes() -> None:
    tests = missing_in(by_name()["forged final"].trace())
    withheld = [(it.receiver, type(it.message), it.places[0]) for it in tests.withheld_by([0])]
    assert withheld == [(3, PrePrepare, 10), (1, Commit, 0), (3, Commit, 0)]
    assert tests.withheld_by([]) == []


def test_in_rounds_a_message_that_came_too_late_in_its_round_is_overtaken() -> None:
    trace = played(execution("AAAA", network="rounds", collect="quorum"), reaching(0))
    missing = [it for it in missing_in(trace).of_honest_nodes() if it.receiver == 0]
    # The primary needs only two of the three predictions, prepares and commits.
    assert [(type(it.message), it.absence, it.round) for it in missing] == [
        (kind, Absence.OVERTAKEN, number)
        for kind, number in ((NodePrediction, 2), (Prepare, 4), (Commit, 5))
    ]


def test_a_message_is_lost_once_its_round_has_ended_without_it() -> None:
    trace = played(lossy(execution("AAAA", collect="quorum"), losses=1), reaching(0))
    (lost,) = (it for it in missing_in(trace).of_honest_nodes() if it.absence is Absence.LOST)
    # Round 1 begins after the four inputs, and has the proposals to two nodes.
    assert (lost.receiver, lost.message, lost.round, lost.places) == (3, HEARD.message, 1, (4, 6))


def stuck(**network) -> poqi_traces.Trace:
    """Return the run in which the primary gets no further than its proposal."""
    run = lossy(execution("AAAA", collect="quorum"), **network).run
    inputs = (Delivery(node, Sample(0, 0)) for node in range(4))
    answer = Delivery(0, Received(1, NodePrediction(1, 0, 0)), 2)
    deliveries = *inputs, Delivery(1, HEARD, 1), answer
    return poqi_traces.record(replace(run, deliveries=deliveries), "termination")


@pytest.mark.parametrize("is_partition", [False, True])
def test_a_deadlock_awaits_all_lost_messages_but_a_partition_is_one_fault(is_partition) -> None:
    trace = stuck(partition=parse_partition("0,1/2,3")) if is_partition else stuck(losses=2)
    lost = [(0, node, PrePrepare, Absence.LOST) for node in (2, 3)]
    assert listed(missing_in(trace).of_honest_nodes()) == ([] if is_partition else lost)
    assert list(map(listed, awaited_messages(trace.run, poqi_traces.replay(trace)))) == [lost]


def test_of_lost_messages_the_fewest_are_named_that_end_the_violation() -> None:
    tests = missing_in(stuck(losses=2))
    (needed,) = tests.needed(tests.of_honest_nodes())
    assert listed(needed) == [(0, 2, PrePrepare, Absence.LOST)]
    tests = missing_in(by_name()["forged final"].trace())
    assert list(tests.needed(tests.of_honest_nodes())) == []


def test_a_timely_network_has_lost_only_messages_of_time_0_that_never_arrived() -> None:
    inputs = [Delivery(node, Sample(0, 0)) for node in range(3)]
    arrival = Delivery(0, Received(1, SignedPrediction(1, 0, 0)))
    run = timely_run("AAAA", 1, 2, *inputs, arrival)
    (awaited,) = awaited_messages(run, list(execute(run)))
    assert listed(awaited) == [(2, 0, SignedPrediction, Absence.LOST)]
    assert awaited_messages(replace(run, loop=None), list(execute(run))) == []


@pytest.mark.parametrize("is_stuck", [False, True])
def test_what_the_last_step_sends_is_missing_only_in_a_deadlock(is_stuck: bool) -> None:
    trace = by_name()["forged final"].trace()
    steps = poqi_traces.replay(trace)[:7]  # Node 2 commits in step 7.
    tests = MissingMessageTests(
        Trials(trace.run, trace.violated_property), steps, is_stuck=is_stuck
    )
    commits = [it for it in tests.of_honest_nodes() if isinstance(it.message, Commit)]
    assert listed(commits) == [(2, node, Commit, Absence.LATE) for node in (1, 3) if is_stuck]


def test_a_deadlock_has_lost_what_was_due_after_its_last_round() -> None:
    run = lossy(execution("AAAA", collect="quorum"), losses=3).run
    inputs = tuple(Delivery(node, Sample(0, 0)) for node in range(4))
    tests = missing_in(poqi_traces.record(replace(run, deliveries=inputs), "termination"))
    lost = [(0, node, PrePrepare, Absence.LOST) for node in (1, 2, 3)]
    assert listed(tests.of_honest_nodes()) == lost


def test_a_proposal_is_tried_right_after_the_input_of_its_receiver() -> None:
    inputs = (Delivery(node, Sample(0, 0)) for node in range(4))
    trace = played(execution("AAAA", collect="quorum"), reaching(0), *inputs)
    trials = Trials(trace.run, trace.violated_property)
    tests = MissingMessageTests(trials, poqi_traces.replay(trace)[:4], is_stuck=True)
    assert {it.receiver: it.places[0] for it in tests.of_honest_nodes()} == {1: 2, 2: 3, 3: 4}

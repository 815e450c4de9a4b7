"""Laws that hold for every variant of the protocol, any number of nodes, and any events.

The function ``step`` never raises an error, and equal arguments give equal results.  If an event
has no effect, ``step`` returns the state object that it was given, and a single output that says
why the event was ignored.  The memory of a node has a bound that depends only on the number of
nodes.
"""

from dataclasses import replace
from itertools import pairwise
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core import Config, Label, NodeState, finished, initial, step
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    LABEL_MESSAGES,
    Commit,
    Prepare,
    ViewChange,
    author,
    view_of,
)
from poqi_core.node.counted_messages import Tally
from poqi_core.node.early_messages import can_affect, matters_in_any_view
from poqi_core.node.state import BallotLog, BroadcastLog, Candidate, ViewLog
from poqi_core.node.step_outputs import AppliedRule, Decided, IgnoredEvent, Output, Send, Undecided
from poqi_core.protocols.running_timers import collection_timer, round_end, time_out
from tests.core.helpers.core_strategies import RandomEvents, configs
from tests.core.helpers.simulated_nodes import SimulatedNodes
from tests.soaking import scaled

SEEDS = st.integers(0, 2**32 - 1)


def masks(state: NodeState) -> list[int]:
    log, candidate = state.log, state.ballots.candidate or Candidate(())
    tallies: list[Tally] = [*log.prepares, *log.commits]
    return [
        log.objectors,
        log.collected_from,
        *(tally.senders for tally in tallies),
        candidate.prepares,
        candidate.commits,
        state.broadcast.equivocators,
    ]


def assert_lawful_ballots(config: Config, before: NodeState, after: NodeState) -> None:
    """Check that a node's state about ballots is bounded and consistent."""
    log = after.ballots
    if config.uses_evidence:
        assert after.log == ViewLog()
        assert not after.conflicts
    if not config.has_ballots:
        assert log == BallotLog()
        return
    if after.sample == before.sample:
        assert log.ballot >= before.ballots.ballot
    for once in (log.collected, log.changes):
        nodes = [entry.node for entry in once]
        assert nodes == sorted(set(nodes))
        assert set(nodes) <= set(range(config.nodes))
    if log.candidate is not None:
        assert not log.candidate.committed or log.candidate.prepares == 0
    if log.lock is not None:
        assert log.lock.ballot <= log.ballot
        assert log.lock.signers.bit_count() >= config.quorum
        assert log.lock.signers >> config.nodes == 0


def assert_lawful_broadcast(config: Config, before: NodeState, after: NodeState) -> None:
    """Check that a node's state about broadcast predictions is bounded and consistent."""
    log = after.broadcast
    if not config.has_broadcast:
        assert log == BroadcastLog()
        return
    assert 0 <= log.round <= config.broadcast_rounds
    authors = [signed.node for signed in log.accepted]
    assert authors == sorted(set(authors))
    assert set(authors) <= set(range(config.nodes))
    assert not any(log.equivocators >> author & 1 for author in authors)
    if after.sample == before.sample:
        assert log.round >= before.broadcast.round
        assert log.equivocators & before.broadcast.equivocators == before.broadcast.equivocators
    if after.prediction is None:
        assert log == BroadcastLog()


def assert_lawful(
    config: Config, before: NodeState, event: Event, after: NodeState, outputs: tuple[Output, ...]
) -> None:
    assert step(config, before, event) == (after, outputs)
    assert hash(after) == hash(NodeState(*after))
    if any(isinstance(output, IgnoredEvent) for output in outputs):
        assert after is before
        assert len(outputs) == 1
    else:
        repeats = all(isinstance(output, Send | AppliedRule) for output in outputs)
        assert after != before or (after is before and repeats)
        assert any(isinstance(output, AppliedRule) for output in outputs)
    for output in outputs:
        if isinstance(output, Send):
            assert output.recipients
            if before.node in output.recipients:
                assert config.readings.own_vote == "returned"
                assert isinstance(output.message, Commit | ViewChange)
            assert all(one < other for one, other in pairwise(output.recipients))
            assert set(output.recipients) <= set(range(config.nodes))
            passed_on = isinstance(output.message, Prepare)
            assert passed_on or author(output.message) == before.node
        elif isinstance(output, Decided | Undecided):
            assert output.sample >= 0
            assert config.samples is None or output.sample < config.samples
    assert all(0 <= mask < 1 << config.nodes for mask in masks(after))
    assert after.view >= before.view
    assert after.sample >= before.sample
    assert after.opened <= after.view
    assert len(after.rewards) == config.nodes
    assert min(after.rewards) >= 0
    assert len(after.log.collected) == after.log.collected_from.bit_count() <= config.nodes
    places = config.nodes + 1
    kinds = len(EVIDENCE_MESSAGES) * places if config.has_ballots else len(LABEL_MESSAGES)
    assert len(after.early) <= kinds * config.nodes * places
    assert config.keep_early or not after.early
    assert_lawful_ballots(config, before, after)
    assert_lawful_broadcast(config, before, after)
    if finished(config, after):
        assert after.log == ViewLog()
        assert after.ballots == BallotLog()
        assert after.broadcast == BroadcastLog()
        assert after.prediction is None
        assert not after.conflicts


@settings(max_examples=300)
@given(config=configs(), seed=SEEDS, length=st.integers(1, 60))
def test_law_step_is_pure_and_total(config: Config, seed: int, length: int) -> None:
    random = Random(seed)
    random_events = RandomEvents(random, config)
    state = initial(config, random.randrange(config.nodes), random.randrange(4))
    for _ in range(length):
        event = random_events.event(state)
        after, outputs = step(config, state, event)
        assert_lawful(config, state, event, after, outputs)
        state = after


def perform(config: Config, random: Random, length: int) -> SimulatedNodes:
    """Apply random events to honest nodes, and return the nodes.

    The amount of disorder is random too.  Some runs are almost normal, with few reordered messages
    or arbitrary events, because only such runs get far enough to decide conflict samples.
    """
    random_events = RandomEvents(random, config)
    honest = random.randint(1, config.nodes)
    faulty = random.sample(range(config.nodes), random.choice((0, config.nodes - honest)))
    nodes_of_run = SimulatedNodes(config, faulty, random.randrange(3))
    predicted: dict[int, list[Label]] = {}
    disorder = random.choice((0.01, 0.1, 0.4))
    for _ in range(length):
        node = random.choice(nodes_of_run.honest)
        state = nodes_of_run.states[node]
        if random.random() < disorder:
            nodes_of_run.happen(node, random_events.event(state))
        elif nodes_of_run.pending:
            index = random.randrange(len(nodes_of_run.pending)) if random.random() < disorder else 0
            sender, recipient, message = nodes_of_run.pending.pop(index)
            nodes_of_run.receive(sender, recipient, message)
        elif finished(config, state):
            nodes_of_run.happen(node, random_events.event(state))
        else:
            awaited = state.sample + state.decided
            if awaited not in predicted:
                labels = random.choice(((0,), (0, 1), (0, 1, 2)))
                predicted[awaited] = [random.choice(labels) for _ in range(config.nodes)]
            nodes_of_run.sample(awaited, predicted[awaited])
            nodes_of_run.happen(node, round_end(config, state) or collection_timer(config, state))
            if random.random() < disorder:
                nodes_of_run.happen(node, time_out(config, state))
    return nodes_of_run


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=200)
@given(config=configs(), seed=SEEDS, length=st.integers(1, 300))
def test_law_of_every_step_of_a_run(config: Config, seed: int, length: int) -> None:
    for done in perform(config, Random(seed), length).steps:
        assert_lawful(config, done.before, done.event, done.after, done.outputs)


def random_messages(
    config: Config, state: NodeState, random_events: RandomEvents
) -> list[Received]:
    """Return random messages from all nodes, for all views up to a few after ``state.view``."""
    return [
        Received(sender, random_events.message(sender, view, state))
        for view in range(state.view + config.nodes + 3)
        for sender in range(config.nodes)
    ]


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=100)
@given(config=configs(), seed=SEEDS)
def test_law_a_message_outside_the_views_heard_has_no_effect(config: Config, seed: int) -> None:
    random = Random(seed)
    nodes_of_run = perform(config, random, 60)
    for state in list(nodes_of_run.states.values()):
        last = state.view + config.nodes * config.keep_early
        heard = () if finished(config, state) else range(state.view, last + 1)
        for event in random_messages(config, state, RandomEvents(random, config)):
            message = event.message
            if isinstance(message, LABEL_MESSAGES) and view_of(message) not in heard:
                after, _ = step(config, state, event)
                assert after is state or matters_in_any_view(config, message)


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=100)
@given(config=configs(), seed=SEEDS)
def test_law_what_need_not_be_heeded_has_no_effect_then_or_later(config: Config, seed: int) -> None:
    random = Random(seed)
    nodes_of_run = perform(config, random, 60)
    earlier = dict(nodes_of_run.states)
    random_events = RandomEvents(random, config)
    for node in nodes_of_run.honest * 5:
        state = nodes_of_run.states[node]
        nodes_of_run.happen(node, random_events.event(state))
    for node, state in earlier.items():
        for event in random_messages(config, state, random_events):
            if not can_affect(config, state, event.message):
                for executed in (state, nodes_of_run.states[node]):
                    assert step(config, executed, event)[0] is executed


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=100)
@given(config=configs(), seed=SEEDS)
def test_law_only_a_next_sample_or_a_decision_ends_a_sample_without_conflict(
    config: Config, seed: int
) -> None:
    for done in perform(config, Random(seed), 80).steps:
        if done.after.sample > done.before.sample:
            names = {clause.name for clause in done.clauses}
            assert names & {"CONFLICT", "NEXT_SAMPLE", "HISTORY"}


def whereabouts(state: NodeState) -> tuple[object, ...]:
    return state.view, state.sample, state.prediction, state.ballots.ballot


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=20, soak=100))
@given(config=configs(), seed=SEEDS)
def test_law_a_reason_that_lasts_holds_as_long_as_the_node_is_in_that_view(
    config: Config, seed: int
) -> None:
    """A node that ignores an event for a lasting reason (``Reason.lasts``) keeps ignoring it.

    This holds until the node changes its view, sample or ballot.
    """
    random = Random(seed)
    nodes_of_run = perform(replace(config, keep_early=False), random, 120)
    random_events = RandomEvents(random, nodes_of_run.config)
    for node in nodes_of_run.honest:
        states = [done.after for done in nodes_of_run.steps if done.node == node]
        ignored: list[Event] = []
        for before, after in pairwise(states):
            if whereabouts(before) != whereabouts(after):
                ignored = []
            event = random_events.event(after)
            (first, *_) = step(nodes_of_run.config, after, event)[1]
            if isinstance(first, IgnoredEvent) and first.reason.lasts:
                ignored.append(event)
            assert all(step(nodes_of_run.config, after, event)[0] is after for event in ignored)

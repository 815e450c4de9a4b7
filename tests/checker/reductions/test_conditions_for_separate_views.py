"""The protocol's code meets the conditions V1, V3 and V4 of the ``views`` engine.

The engine explores each view separately, and counts the messages of similar nodes.  To do so, it
assumes (``docs/design/search-by-views.md``):

- V1: a message has an effect only in its own view.
- V3: a node does not tell the other validators apart.
- V4: a message that only adds to a count commutes with messages of another kind.

The tests send random events to nodes in random states, under random supported readings.
"""

from collections import Counter
from random import Random
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core.config import Config, ConfigError
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.message_content import MessageContent, contents, message_of
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output
from poqi_core.readings import PAPER, with_changes
from poqi_core.step import step
from tests.checker.helpers.random_questions_for_views import VARIED, random_values
from tests.soaking import scaled

SEEDS = st.integers(0, 2**32 - 1)
LABELS = 3


class Heard(NamedTuple):
    """An event, with its content if it is a message."""

    event: Event
    kind: MessageContent | None


class Situation:
    """A random node that has handled some random events of one view."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.config = self._config()
        self.node = random.randrange(self.config.nodes)
        self.view = random.randrange(2 * self.config.nodes)
        self.primary = self.config.primary(self.view)
        self.label = random.randrange(LABELS)
        self.state = initial(self.config, self.node, self.view)
        self.events: list[Event] = []
        for _ in range(random.randrange(14)):
            event = self.draw().event
            after, _ = step(self.config, self.state, event)
            if after.view == self.view:
                self.state = after
                self.events.append(event)

    def _config(self) -> Config:
        random = self.random
        while True:
            changes = random_values(random, random.sample(VARIED, random.randrange(5)))
            nodes = random.randint(3, 9)
            try:
                config = Config(
                    nodes,
                    random.randrange(nodes),
                    with_changes(PAPER, changes),
                    samples=random.choice((1, 3)),
                )
            except ConfigError:
                continue
            # More than N different messages of one kind come from faulty nodes only.
            different = LABELS if config.readings.check_final == "yes" else LABELS**2
            if config.quorum >= 2 and different <= nodes:
                return config

    def draw(self) -> Heard:
        """Return a random event for the node."""
        random = self.random
        if random.random() < 0.25:
            own = Sample(0, self.label)
            return Heard(random.choice((own, own, TimeOut(self.view), self.closed)), None)
        kind = random.choice(list(contents(LABELS)))
        sender = random.choice([peer for peer in range(self.config.nodes) if peer != self.node])
        return Heard(Received(sender, message_of(kind, sender, self.primary, self.view)), kind)

    @property
    def closed(self) -> CollectionClosed:
        return CollectionClosed(self.view)

    def after(self, state: NodeState, *events: Event) -> tuple[NodeState, Counter[Output]]:
        """Return the state after ``events``, and all messages and decisions of the node."""
        told: Counter[Output] = Counter()
        for event in events:
            state, outputs = step(self.config, state, event)
            told.update(
                output for output in outputs if not isinstance(output, AppliedRule | IgnoredEvent)
            )
        return state, told


def uncounted(state: NodeState) -> NodeState:
    """Return ``state`` as if the node had not counted any message yet."""
    log = state.log
    return state._replace(
        log=log._replace(objectors=0, collected=(), collected_from=0, prepares=(), commits=())
    )


@settings(max_examples=scaled(ci=100, soak=800))
@given(SEEDS)
def test_a_counted_delivery_can_wait_for_any_other_event_of_the_view(seed: int) -> None:
    here = Situation(Random(seed))
    for _ in range(20):
        counted = here.draw()
        after, told = here.after(here.state, counted.event)
        if after != here.state and not told and uncounted(after) == uncounted(here.state):
            break
    else:
        return
    for _ in range(10):
        other = here.draw()
        if other.kind == counted.kind:
            continue
        first, told = here.after(here.state, counted.event, other.event)
        then, told_then = here.after(here.state, other.event, counted.event)
        assert told == told_then
        if first != then:
            assert uncounted(first) == uncounted(then)
            assert_alike_for_ever(here, first, then)


def assert_alike_for_ever(here: Situation, one: NodeState, other: NodeState) -> None:
    """Check that a node reacts alike to random events in the states ``one`` and ``other``.

    The two states differ only in which messages the node has counted.  All events belong to the
    node's current view.
    """
    for _ in range(30):
        events = [here.draw().event for _ in range(12)]
        mine, told = here.after(one, *events)
        theirs, told_there = here.after(other, *events)
        assert told == told_there
        assert mine.view == theirs.view


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=400)
@given(SEEDS)
def test_a_message_of_another_view_has_no_effect(seed: int) -> None:
    here = Situation(Random(seed))
    view = here.random.choice((here.view - 1, here.view + 1, here.view + here.config.nodes))
    primary = here.config.primary(view)
    for kind in contents(LABELS):
        for sender in range(here.config.nodes):
            if sender != here.node and view >= 0:
                event = Received(sender, message_of(kind, sender, primary, view))
                assert step(here.config, here.state, event)[0] == here.state


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=500)
@given(SEEDS)
def test_a_node_acts_the_same_if_two_validators_swap_their_messages(seed: int) -> None:
    here = Situation(Random(seed))
    peers = [peer for peer in range(here.config.nodes) if peer not in (here.node, here.primary)]
    if len(peers) < 2:
        return
    one, other = here.random.sample(peers, 2)
    event = here.draw().event
    start = initial(here.config, here.node, here.view)
    straight, told = here.after(start, *here.events, event)
    crossed, told_there = here.after(
        start, *(exchange(past, one, other, here) for past in (*here.events, event))
    )
    assert exchanged_state(straight, one, other) == crossed
    assert told == told_there


def exchange(event: Event, one: int, other: int, recipient: Situation) -> Event:
    """Return ``event`` as if the nodes ``one`` and ``other`` had sent each other's messages."""
    if not isinstance(event, Received) or event.sender not in (one, other):
        return event
    sender = other if event.sender == one else one
    message = event.message
    for kind in contents(LABELS):
        if message_of(kind, event.sender, recipient.primary, recipient.view) == message:
            return Received(sender, message_of(kind, sender, recipient.primary, recipient.view))
    raise AssertionError(f"{message} is of no kind")


def exchanged_state(state: NodeState, one: int, other: int) -> NodeState:
    """Return ``state`` as if messages from node ``one`` had come from ``other``, and vice versa."""

    def mask(senders: int) -> int:
        swapped = senders & ~(1 << one | 1 << other)
        return swapped | (senders >> one & 1) << other | (senders >> other & 1) << one

    log = state.log
    return state._replace(
        log=log._replace(
            objectors=mask(log.objectors),
            collected_from=mask(log.collected_from),
            prepares=tuple(t._replace(senders=mask(t.senders)) for t in log.prepares),
            commits=tuple(t._replace(senders=mask(t.senders)) for t in log.commits),
        )
    )

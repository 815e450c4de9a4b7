"""Lock-step rounds: when messages arrive and timers expire; at most k lost messages.

Messages sent in one round arrive in the next, in any order.  The messages, samples and timers
scheduled for a round are *due*.  The round ends when no due event would change a node any more.
Further rules:

- A node gets a sample only if it waits for that sample when the round begins.
- Timers expire only in an otherwise idle round, shortest first.  If no timer is left, nodes resend
  the messages that would be new to their peers.
- A lossy network allows at most k lost messages (``Run.losses``).  A premature timeout also counts
  as a loss.
- If a node crashes while sending a message, each recipient may or may not get it.
- A message that is too early for its recipient stays due until the recipient can handle it.

Nodes cannot influence each other within a round, so :class:`RoundRules` handles one node at a time,
and then begins the next round for all.  :class:`Rounds` executes a single run.
"""

from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from typing import NamedTuple

from poqi_core.interning import Numbering
from poqi_core.messages.events import Crash, Event, Received, RoundEnded, Sample
from poqi_core.messages.message_types import Message
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import IgnoredEvent, Output, Send
from poqi_core.protocols.running_timers import (
    COLLECTIONS,
    TIME_OUTS,
    collection_timer,
    duration,
    round_end,
    time_out,
)
from poqi_core.runs.refusal import Refusal
from poqi_core.runs.run import Delivery, Run
from poqi_core.step import step

NOTHING: frozenset[int] = frozenset()
"""An empty set of events or messages."""


class NodeInRound(NamedTuple):
    """A node in the middle of a round.

    States, events and messages are stored as their numbers in :class:`RoundRules`.
    """

    state: int
    """The node's current state, as a number in ``RoundRules.states``."""
    due: frozenset[int] = NOTHING
    """The events that must still happen to the node in this round: its sample, its timers, and the
    messages that are not lost."""
    uncertain: frozenset[int] = NOTHING
    """The messages that may or may not arrive, because their sender crashed while sending them."""
    sent: frozenset[int] = NOTHING
    """The messages that the node has sent in this round."""
    latest: frozenset[int] = NOTHING
    """The messages that the node sent in its latest event.  If the node crashes now, they may be
    lost.  Empty for nodes that cannot crash."""
    lost: int = 0
    """The number of losses charged to this node in this round: one for each lost incoming message,
    and one for each premature timeout."""
    round_over: bool = False
    """True if the node has handled the end of the round.  Nothing more happens to it in this
    round."""
    crashed: bool = False


class Effect(NamedTuple):
    """The effect of an event on a node in a certain state."""

    state: int
    """The node's next state, as a number in ``RoundRules.states``."""
    sent: frozenset[int]
    """The messages that the node sends, as numbers in ``RoundRules.packets``."""
    waits: bool
    """True if the event has no effect now, but can have one later."""
    outputs: tuple[Output, ...]


def waits(outputs: Sequence[Output]) -> bool:
    """Return whether the ``outputs`` of a step say that its event came too early.

    The node has ignored such an event for now, but may act on it if it is repeated later.
    """
    return isinstance(outputs[0], IgnoredEvent) and outputs[0].reason.waits


def is_early_sample(event: Event, at_start: NodeState) -> bool:
    """Return whether ``event`` is a sample that must wait for a later round.

    ``at_start`` is the node's state when the round began.  Only the number of the sample counts:
    the answer may be scores or a batch, and a node may replace the batch that it works on.
    """
    if not isinstance(event, Sample):
        return False
    awaited = awaited_sample(at_start)
    return event.index > (at_start.sample if awaited is None else awaited)


class RoundRules:
    """The transition rules for individual nodes in lock-step rounds.

    States, events and messages are interned, and methods take and return their numbers.  So the
    protocol runs only once for each pair of state and event, and a search can compare nodes
    quickly.

    Attributes:
        states: the interned node states.
        events: the interned events.
        packets: the interned outgoing messages, as ``(sender, Send)`` pairs.
        start: the nodes that run the protocol, as they are before the first round.
        came_from: state -> the predecessor from which it was first reached.  Initial states have no
            entry.
    """

    def __init__(self, run: Run) -> None:
        self.states: Numbering[NodeState] = Numbering()
        self.events: Numbering[Event] = Numbering()
        self.packets: Numbering[tuple[int, Send]] = Numbering()
        self._run = run
        self._effects: dict[tuple[int, int], Effect] = {}
        self._routes: dict[tuple[int, int], list[tuple[int, int]]] = {}
        starts = [run.initial_state(node) for node in run.running]
        self.start = [NodeInRound(self.states.number(state)) for state in starts]
        self.came_from: dict[int, int] = {}

    def effect(self, state: int, event: int) -> Effect:
        """Return the effect of ``event`` on a node in ``state``.  Results are cached."""
        key = state, event
        known = self._effects.get(key)
        if known is None:
            before = self.states.values[state]
            after, outputs = self.step(before, self.events.values[event])
            sent = [(before.node, output) for output in outputs if isinstance(output, Send)]
            reached = state if after == before else self.states.number(after)
            if reached != state:
                self.came_from.setdefault(reached, state)
            known = self._effects[key] = Effect(
                reached,
                frozenset(map(self.packets.number, sent)) if sent else NOTHING,
                waits(outputs),
                outputs,
            )
        return known

    def step(self, before: NodeState, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        """Run the protocol for one event, and return the next state and the outputs.

        A subclass can return a canonical representative of equivalent states, to save work.
        """
        return step(self._run.config, before, event)

    def transitions(self) -> Iterator[tuple[int, int]]:
        """Yield the transitions that :meth:`effect` has found so far, as (state, next state)."""
        for (state, _), effect in self._effects.items():
            if effect.state != state:
                yield state, effect.state

    def is_within_limits(self, state: int) -> bool:
        """Return whether a node in ``state`` is within the run's limits of views and ballots."""
        return self._run.is_within_limits(self.states.values[state])

    def can_crash(self, state: int) -> bool:
        """Return whether the node in ``state`` can crash; only faulty nodes can."""
        return self.states.values[state].node not in self._run.honest

    def effective(self, here: NodeInRound, events: Iterable[int]) -> list[int]:
        """Return which of ``events`` would change the node ``here``, or make it send messages."""
        if here.round_over or here.crashed:
            return []
        found = [event for event in events if self._has_effect(here.state, event)]
        return found if found and self.is_within_limits(here.state) else []

    def _has_effect(self, state: int, event: int) -> bool:
        effect = self.effect(state, event)
        return effect.state != state or bool(effect.sent)

    def changes(self, state: int, event: int) -> bool:
        """Return whether an event changes the state of a node."""
        return self.effect(state, event).state != state

    def timers(self, here: NodeInRound) -> list[int]:
        """Return the numbers of the timers that would change the node's state if they expired."""
        config, state = self._run.config, self.states.values[here.state]
        both = collection_timer(config, state), time_out(config, state)
        running = self.effective(here, map(self.events.number, both))
        return [timer for timer in running if self.changes(here.state, timer)]

    def undelivered(self, here: NodeInRound) -> list[int]:
        """Return the numbers of the messages that would be lost if the round ended now."""
        return [event for event in self.effective(here, here.due) if self._is_message(event)]

    def pending(self, here: NodeInRound, losses: int) -> list[int]:
        """Return the numbers of the events that the node must still handle in this round.

        ``RoundEnded``, if present, comes last.  ``losses`` is how many more messages the network
        can lose.  If the network could lose all of the node's remaining messages, the result
        contains no messages.
        """
        pending = self.effective(here, here.due)
        messages = [event for event in pending if self._is_message(event)]
        if len(messages) <= losses:
            pending = [event for event in pending if event not in messages]
        return sorted(pending, key=lambda event: isinstance(self.events.values[event], RoundEnded))

    def lost_in_round(self, here: NodeInRound, number: int) -> Iterator[tuple[int, Received]]:
        """Yield ``(recipient, event)`` for the messages that are lost if round ``number`` ends now.

        They are those that the node ``here`` has not handled, and its own that a partition blocks.
        """
        for event in sorted(self.undelivered(here)):
            received = self.events.values[event]
            assert isinstance(received, Received)
            yield self.states.values[here.state].node, received
        for packet in sorted(here.sent):
            sender, send = self.packets.values[packet]
            for node in send.recipients:
                if self._run.separates(sender, node, number + 1):
                    yield node, Received(sender, send.message)

    def _is_message(self, event: int) -> bool:
        return isinstance(self.events.values[event], Received)

    def apply(self, here: NodeInRound, event: int) -> NodeInRound:
        """Return the node ``here`` as it is after ``event``.

        The method does not check whether the event is possible.
        """
        effect, value = self.effect(here.state, event), self.events.values[event]
        round_over = isinstance(value, RoundEnded) and effect.state != here.state
        if round_over:
            # Count lost messages first: later they would not change the node any more.
            here = self.end(here)
        due, uncertain, sent, lost = here.due, here.uncertain, here.sent, here.lost
        can_crash = self.can_crash(here.state)
        if can_crash and isinstance(value, Sample):
            # For a faulty node the due event has label 0, which stands for any label.
            event = self.events.number(Sample(value.index, 0))
        if event in due or event in uncertain:
            if not effect.waits:
                due, uncertain = due - {event}, uncertain - {event}
        elif isinstance(value, TIME_OUTS) and effect.state != here.state:
            # Of the events that are not due, only a premature timeout counts as a loss.
            lost += 1
        if not can_crash:
            return NodeInRound(
                effect.state, due, uncertain, sent | effect.sent, NOTHING, lost, round_over
            )
        sent |= here.latest
        return NodeInRound(effect.state, due, uncertain, sent, effect.sent - sent, lost, round_over)

    def crash(self, here: NodeInRound) -> NodeInRound:
        """Return the node after a crash."""
        return NodeInRound(0, sent=here.sent, latest=here.latest, lost=here.lost, crashed=True)

    def end(self, here: NodeInRound) -> NodeInRound:
        """Return the node after the end of the round.

        Messages that came too early for the node are delivered again in the next round.  All other
        messages that the node has not handled are lost.
        """
        if here.crashed:
            return here
        sent, lost = here.sent | here.latest, here.lost + len(self.undelivered(here))
        if not self.is_within_limits(here.state):
            return NodeInRound(here.state, sent=sent, lost=lost)
        later = {
            event
            for event in here.due | here.uncertain
            if self._is_message(event) and self.effect(here.state, event).waits
        }
        return NodeInRound(here.state, here.due & later, here.uncertain & later, sent, lost=lost)

    def begin(self, number: int, ended: Sequence[NodeInRound]) -> tuple[NodeInRound, ...]:
        """Return the nodes at the beginning of round ``number``, each with its due events.

        ``ended`` contains the nodes at the end of the previous round.
        """
        due = [{*here.due, *self._events_without_message(here)} for here in ended]
        uncertain = [set(here.uncertain) for here in ended]
        for here in ended:
            for packets, arriving in ((here.sent, due), (here.latest, uncertain)):
                for packet in packets:
                    for index, event in self._deliveries(packet, number):
                        arriving[index].add(event)
        begun = [
            NodeInRound(here.state, frozenset(surely), frozenset(perhaps - surely))
            if not here.crashed and self.is_within_limits(here.state)
            else NodeInRound(here.state, crashed=here.crashed)
            for here, surely, perhaps in zip(ended, due, uncertain, strict=True)
        ]
        if self.are_busy(begun):
            return tuple(begun)
        # Nothing else happens in this round, so the shortest timers expire.
        timers = [
            {timer: duration(self.events.values[timer]) for timer in self.timers(here)}
            for here in begun
        ]
        if not any(timers):
            return self._with_repetitions(begun, number)
        first = min(least for running in timers for least in running.values())
        return tuple(
            here._replace(due=here.due.union(timer for timer in running if running[timer] == first))
            for here, running in zip(begun, timers, strict=True)
        )

    def _with_repetitions(
        self, begun: Sequence[NodeInRound], number: int
    ) -> tuple[NodeInRound, ...]:
        """Schedule retransmissions in the idle round ``number``, and return the updated nodes.

        A node resends its messages only if they would make some recipient change state or reply.
        ``begun`` contains the nodes at the start of the round.
        """
        config = self._run.config
        found = []
        for here in begun:
            timer = self.events.number(time_out(config, self.states.values[here.state]))
            # Repeated messages arrive in the next round.
            is_news = self.effective(here, [timer]) and any(
                self.effective(begun[index], [event])
                for packet in self.effect(here.state, timer).sent
                for index, event in self._deliveries(packet, number + 1)
            )
            found.append(here._replace(due=here.due | {timer}) if is_news else here)
        return tuple(found)

    def waits_for_partition(self, number: int) -> bool:
        """Return whether a temporary partition still blocks messages after round ``number``.

        An idle run is not stuck while this is true: once the partition heals, resent messages
        arrive.  A permanent partition never heals, so the result for it is False.
        """
        partition = self._run.partition
        return partition is not None and partition.first is not None and number < partition.last

    def are_busy(self, nodes: Iterable[NodeInRound]) -> bool:
        """Return whether any node can still change its state or send a message in this round.

        Every due event is tried.  So is every message whose sender crashed while sending it, even
        though such a message might never arrive.
        """
        return any(self.effective(here, here.due | here.uncertain) for here in nodes)

    def _events_without_message(self, here: NodeInRound) -> Iterator[int]:
        """Yield the node's local events for a round: its next sample, and the end of the round.

        The sample of a faulty node has label 0, which stands for any label.
        """
        predicted, state = self._run.predicted_by_sample, self.states.values[here.state]
        awaited = awaited_sample(state)
        if awaited is not None and awaited < len(predicted):
            yield self.events.number(Sample(awaited, predicted[awaited].get(state.node, 0)))
        end = round_end(self._run.config, state)
        if end is not None:
            yield self.events.number(end)

    def _deliveries(self, packet: int, number: int) -> Sequence[tuple[int, int]]:
        """Return the deliveries of ``packet`` in round ``number``, except those a partition blocks.

        Each delivery is a pair: the recipient's index in ``Run.running``, and the number of the
        ``Received`` event in :attr:`events`.
        """
        key = packet, number
        if key not in self._routes:
            run, (sender, send) = self._run, self.packets.values[packet]
            event = self.events.number(Received(sender, send.message))
            self._routes[key] = [
                (index, event)
                for index, node in enumerate(run.running)
                if node in send.recipients and not run.separates(sender, node, number)
            ]
        return self._routes[key]


class Rounds:
    """The lock-step rounds of a single run.

    Attributes:
        number: the number of the current round, from 0.
    """

    def __init__(self, run: Run) -> None:
        self.number = 0
        self._rules = RoundRules(run)
        self._running = run.running
        self._honest = run.honest
        self._allows_early_samples = run.allows_early_samples
        self._nodes = self._at_start = self._rules.begin(0, self._rules.start)
        self._losses = run.losses
        self._is_lossy = run.losses > 0 or run.partition is not None
        self._lost: tuple[tuple[int, Received], ...] = ()

    @property
    def losses(self) -> int:
        """The number of messages that the network may still lose."""
        return self._losses - sum(here.lost for here in self._nodes)

    def lost_messages(self) -> list[tuple[int, Message]]:
        """Return ``(recipient, message)`` for the lost messages between honest nodes.

        They include those that are lost if no node takes another step.
        """
        if not self._is_lossy:
            return []
        later = copy(self)
        while next(later.pending(), None) is None and later._begin_next_round():
            pass
        return [
            (node, event.message)
            for node, event in later._lost
            if node in self._honest and event.sender in self._honest
        ]

    def _at(self, node: int) -> NodeInRound:
        return self._nodes[self._running.index(node)]

    def has_crashed(self, node: int) -> bool:
        """Return whether a node has crashed."""
        return self._at(node).crashed

    def effect(self, node: int, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        """Return the ``(state, outputs)`` of ``event`` at ``node``, without applying the event."""
        effect = self._rules.effect(self._at(node).state, self._rules.events.number(event))
        return self._rules.states.values[effect.state], effect.outputs

    def apply(self, node: int, event: Event) -> None:
        """Apply ``event`` to ``node``."""
        rules, index = self._rules, self._running.index(node)
        here = self._nodes[index]
        crashes = isinstance(event, Crash)
        after = rules.crash(here) if crashes else rules.apply(here, rules.events.number(event))
        self._nodes = (*self._nodes[:index], after, *self._nodes[index + 1 :])

    def why_impossible(self, node: int, event: Event) -> str | None:
        """Return why ``event`` cannot happen to ``node`` in this round, or None if it can."""
        rules, here = self._rules, self._at(node)
        if here.round_over:
            return f"this round is over for node {node}"
        number = rules.events.number(event)
        if isinstance(event, RoundEnded):
            for pending in rules.pending(here, self.losses):
                if pending != number:
                    lacking = rules.events.values[pending]
                    return Refusal("the round cannot end before", Delivery(node, lacking))
        if number in here.due or number in here.uncertain:
            return None
        at_start = rules.states.values[self._at_start[self._running.index(node)].state]
        if is_early_sample(event, at_start) and not self._allows_early_samples:
            return f"node {node} did not wait for this sample when the round began"
        if isinstance(event, Received) and event.sender in self._running:
            kind = "honest " if event.sender in self._honest else ""
            return (
                f"the {kind}node {event.sender} sent node {node} no such message that arrives "
                "in this round"
            )
        changes = rules.changes(here.state, number)
        early = isinstance(event, TIME_OUTS) and self.losses > 0 and changes
        if isinstance(event, (*COLLECTIONS, *TIME_OUTS)) and not early:
            return (
                "a timer expires only once, and only in a round without other events or a "
                "shorter timer"
            )
        return None

    def due(self) -> Iterator[tuple[int, Event, bool]]:
        """Yield this round's samples, timers and messages as ``(node, event, is_certain)``.

        ``is_certain`` is False for a message that may or may not arrive.  The ``Sample`` event of a
        faulty node has label 0, which stands for any label.
        """
        for node, here in zip(self._running, self._nodes, strict=True):
            for event in sorted(here.due | here.uncertain):
                yield node, self._rules.events.values[event], event in here.due

    def pending(self, node: int | None = None) -> Iterator[tuple[int, Event]]:
        """Yield ``(node, event)`` for each event that must happen before the round can end.

        If ``node`` is given, only its events are yielded.
        """
        losses = self.losses
        # Nodes share one budget of losses.  If they exceed it together, all messages are pending.
        if losses and sum(len(self._rules.undelivered(here)) for here in self._nodes) > losses:
            losses = 0
        for other, here in zip(self._running, self._nodes, strict=True):
            if node in (None, other):
                for event in self._rules.pending(here, losses):
                    yield other, self._rules.events.values[event]

    def advance_to(self, number: int) -> str | None:
        """Continue to round ``number``, or return the reason why this is not possible."""
        if number < self.number:
            return f"round {number} is over"
        while self.number < number:
            for node, event in self.pending():
                return Refusal(f"round {self.number} cannot end before", Delivery(node, event))
            if not self._begin_next_round():
                self.number = number
        return None

    def ahead(self) -> "Rounds | None":
        """Return a copy advanced to the first round with a pending event; None if none comes."""
        later = copy(self)
        while next(later.pending(), None) is None:
            if not later._begin_next_round():
                return None
        return later

    def _begin_next_round(self) -> bool:
        """Begin the next round.  Return False if no later round can change anything."""
        before, ended = self._nodes, [self._rules.end(here) for here in self._nodes]
        self._losses -= sum(here.lost for here in ended)
        if self._is_lossy:
            for here in before:
                self._lost += tuple(self._rules.lost_in_round(here, self.number))
        self.number += 1
        self._nodes = self._at_start = self._rules.begin(self.number, ended)
        return self._nodes != before or self._rules.waits_for_partition(self.number)

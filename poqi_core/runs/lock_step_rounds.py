"""Lock-step rounds: when messages arrive and timers expire; at most k lost messages.

Messages sent in one round arrive in the next, in any order.  The messages, samples and timers
scheduled for a round are *due*.  The round ends when no due event would change a node any more.
Further rules:

- A node gets a sample only if it waits for that sample when the round begins.
- Timers expire only in an otherwise idle round, shortest first.  If no timer is left, nodes resend
  the messages that would be new to their peers.
- An added timer has no known length (:func:`.added_timers`).  It may expire in any idle round.  If
  it would have an effect, the other timers may wait for a later round, but only all together.  A
  node that counts rounds is idle once only the end of its round is left.
- A lossy network allows at most k lost messages (``Run.losses``).  A premature timeout also counts
  as a loss.
- If a node crashes while sending a message, each recipient may or may not get it.
- A message that is too early for its recipient stays due until the recipient can handle it.

Nodes cannot influence each other within a round, so :class:`RoundRules` handles one node at a time,
and then begins the next round for all.  It keeps one of several equal messages, and notes that in
``RoundRules.doubled``.  :class:`Rounds` executes a single run, in which each copy arrives.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from typing import NamedTuple

from poqi_core.interning import Numbering
from poqi_core.messages.events import Crash, Event, Received, RoundEnded, Sample, Timer
from poqi_core.messages.message_types import Message
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import IgnoredEvent, Output, Send
from poqi_core.protocols.running_timers import (
    TIME_OUTS,
    duration,
    round_end,
    sort_timers,
)
from poqi_core.runs.refusal import Refusal
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import KeyedNumbering, require_keys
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
    """The messages that may or may not arrive, because their sender crashed while sending them, and
    the added timers that may expire."""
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


class NodeTimers(NamedTuple):
    """The :class:`.SortedTimers` of a node, as numbers of events."""

    known: tuple[int, ...]
    """The collection and the timeout, whose lengths are known."""
    added: tuple[int, ...]
    round_end: int | None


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
        doubled: the arrivals of messages of which a node was to get several copies at once.
    """

    def __init__(self, run: Run) -> None:
        self.states: Numbering[NodeState] = KeyedNumbering()
        self.events: Numbering[Event] = KeyedNumbering()
        self.packets: Numbering[tuple[int, Send]] = KeyedNumbering()
        self._run = run
        self._effects: dict[tuple[int, int], Effect] = {}
        self._routes: dict[tuple[int, int], list[tuple[int, int]]] = {}
        starts = [run.initial_state(node) for node in run.running]
        self.start = [NodeInRound(self.states.number(state)) for state in starts]
        self.came_from: dict[int, int] = {}
        self.doubled: set[int] = set()
        self._timers: dict[int, NodeTimers] = {}
        self._heeded: dict[int, list[int]] = {}

    def effect(self, state: int, event: int) -> Effect:
        """Return the effect of ``event`` on a node in ``state``.  Results are cached."""
        key = state, event
        known = self._effects.get(key)
        if known is None:
            before = self.states.values[state]
            after, outputs = self.step(before, self.events.values[event])
            require_keys(outputs)
            sends = [(before.node, output) for output in outputs if isinstance(output, Send)]
            sent = [*map(self.packets.number, sends)] if sends else ()
            reached = state if after is before else self.states.number(after)
            if reached != state:
                self.came_from.setdefault(reached, state)
            known = self._effects[key] = Effect(
                reached,
                frozenset(sent) if sent else NOTHING,
                waits(outputs),
                outputs,
            )
            if len(known.sent) < len(sent):
                self.note_doubled(one for one in sent if sent.count(one) > 1)
        return known

    def note_doubled(self, packets: Iterable[int]) -> None:
        """Note that a node has sent each of these ``packets`` more than once in a round."""
        for sender, send in map(self.packets.values.__getitem__, packets):
            self.doubled.add(self.events.number(Received(sender, send.message)))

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

    def list_effects(self) -> list[tuple[int, int, Effect]]:
        """Return ``(state, event, effect)`` for each call of :meth:`effect` so far."""
        return [(*key, effect) for key, effect in self._effects.items()]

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
        """Return the timers of known length that would change the node's state if they expired."""
        running = self.effective(here, self.running_timers(here.state).known)
        return [timer for timer in running if self.changes(here.state, timer)]

    def running_timers(self, state: int) -> NodeTimers:
        """Return the timers that a node in ``state`` runs, whether or not they have an effect."""
        if state not in self._timers:
            known, added, end = sort_timers(self._run.config, self.states.values[state])
            number = self.events.number
            self._timers[state] = NodeTimers(
                tuple(map(number, known)),
                tuple(map(number, added)),
                None if end is None else number(end),
            )
        return self._timers[state]

    def added_timers(self, here: NodeInRound) -> tuple[int, ...]:
        """Return the timers of unknown length that the node runs; none if it takes no steps."""
        if here.crashed or here.round_over or not self.is_within_limits(here.state):
            return ()
        return self.running_timers(here.state).added

    def resending_timers(self, here: NodeInRound) -> list[int]:
        """Return the timers of known length that would only make the node send messages."""
        running = self.effective(here, self.running_timers(here.state).known)
        return [timer for timer in running if not self.changes(here.state, timer)]

    def is_cancelled(self, here: NodeInRound, event: int) -> bool:
        """Return whether an uncertain ``event`` is a timer that the node has stopped since."""
        return not self._is_message(event) and event not in self.added_timers(here)

    def timers_before_round_end(self, here: NodeInRound) -> Sequence[int]:
        """Return the added timers that can expire as the node waits only for its round to end."""
        added = self._heeded_timers(here)
        left = self.pending(here, losses=0) if added else []
        is_idle = len(left) == 1 and isinstance(self.events.values[left[0]], RoundEnded)
        return added if is_idle else ()

    def _heeded_timers(self, here: NodeInRound) -> Sequence[int]:
        """Return the added timers that the node does not ignore.

        The others get no number, since the numbers of events decide among equally good runs.
        """
        if here.crashed or here.round_over or not self.is_within_limits(here.state):
            return ()
        if here.state not in self._heeded:
            state = self.states.values[here.state]
            timers = sort_timers(self._run.config, state).added
            if self._run.config.has_broadcast:  # It has timers that it always ignores.
                said = ((timer, step(self._run.config, state, timer)[1]) for timer in timers)
                timers = tuple(t for t, outputs in said if not isinstance(outputs[0], IgnoredEvent))
            numbers = [self.events.number(timer) for timer in timers]
            self._heeded[here.state] = [
                timer
                for timer in numbers
                if not isinstance(self.effect(here.state, timer).outputs[0], IgnoredEvent)
            ]
        return self._heeded[here.state]

    def premature_timers(self, here: NodeInRound) -> list[int]:
        """Return the timers that can expire before their time, which counts as a loss."""
        timeouts = [t for t in self.timers(here) if isinstance(self.events.values[t], TIME_OUTS)]
        added = [timer for timer in self.added_timers(here) if self.changes(here.state, timer)]
        return [timer for timer in (*timeouts, *added) if timer not in here.due]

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
        elif isinstance(value, Timer) and not round_over and self._is_premature(here, event):
            # Of the events that are not due, only a premature timeout counts as a loss.
            lost += 1
        if effect.sent and not (sent | here.latest).isdisjoint(effect.sent):
            self.note_doubled((sent | here.latest) & effect.sent)
        if not can_crash:
            return NodeInRound(
                effect.state, due, uncertain, sent | effect.sent, NOTHING, lost, round_over
            )
        sent |= here.latest
        return NodeInRound(effect.state, due, uncertain, sent, effect.sent - sent, lost, round_over)

    def _is_premature(self, here: NodeInRound, event: int) -> bool:
        """Return whether a timer that is neither due nor uncertain counts as a loss."""
        if not self.changes(here.state, event):
            return False
        if event in self.added_timers(here):
            return event not in self.timers_before_round_end(here)
        return isinstance(self.events.values[event], TIME_OUTS)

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

        ``ended`` contains the nodes at the end of the previous round.  The round may also begin
        as :meth:`with_timers_postponed` says.
        """
        due = [{*here.due, *self._events_without_message(here)} for here in ended]
        uncertain = [set(here.uncertain) for here in ended]
        for here in ended:
            for packets, arriving in ((here.sent, due), (here.latest, uncertain)):
                for packet in packets:
                    for index, event in self._deliveries(packet, number):
                        if event in due[index] or event in uncertain[index]:
                            self._note_collision(ended[index], event)
                        arriving[index].add(event)
        begun = [
            NodeInRound(here.state, frozenset(surely), frozenset(perhaps - surely))
            if not here.crashed and self.is_within_limits(here.state)
            else NodeInRound(here.state, crashed=here.crashed)
            for here, surely, perhaps in zip(ended, due, uncertain, strict=True)
        ]
        if self.are_busy(begun):
            return tuple(begun)
        return tuple(map(self.with_added_timers, self._with_known_timers(begun, number)))

    def _note_collision(self, recipient: NodeInRound, event: int) -> None:
        """Note that a message arrives beside an equal one, which may have waited for some rounds.

        With ballots, nodes resend by design, and a resent message replaces one that still waits.
        """
        has_waited = event in recipient.due or event in recipient.uncertain
        if not (has_waited and self._run.config.has_ballots):
            self.doubled.add(event)

    def with_added_timers(self, here: NodeInRound) -> NodeInRound:
        """Return the node as it begins an idle round, in which its added timers may expire."""
        counts_rounds = self._run.config.has_broadcast
        added = self._heeded_timers(here) if counts_rounds else self.added_timers(here)
        return here._replace(uncertain=here.uncertain.union(added)) if added else here

    def with_timers_postponed(self, begun: Sequence[NodeInRound]) -> tuple[NodeInRound, ...] | None:
        """Return the nodes without their due timers, if these may wait for an added one."""
        if not any(here.uncertain and self.optional_timers(here) for here in begun):
            return None
        postponed = tuple(here._replace(due=here.due - self.due_timers(here)) for here in begun)
        return None if postponed == tuple(begun) else postponed

    def optional_timers(self, here: NodeInRound) -> list[int]:
        """Return the added timers that may still expire in this round, and would have an effect."""
        if not here.uncertain:
            return []
        return self.effective(here, [t for t in self.added_timers(here) if t in here.uncertain])

    def due_timers(self, here: NodeInRound) -> set[int]:
        """Return the timers that must expire in this round, except the end of the round."""
        others = Received, Sample, RoundEnded
        return {event for event in here.due if not isinstance(self.events.values[event], others)}

    def _with_known_timers(
        self, begun: Sequence[NodeInRound], number: int
    ) -> tuple[NodeInRound, ...]:
        """Return the nodes of an idle round, in which the shortest timers expire."""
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
        found = []
        for here in begun:
            resending = self.resending_timers(here)
            news = [timer for timer in resending if self._sends_news(begun, here, timer, number)]
            found.append(here._replace(due=here.due.union(news)) if news else here)
        return tuple(found)

    def _sends_news(
        self, nodes: Sequence[NodeInRound], here: NodeInRound, timer: int, number: int
    ) -> bool:
        # Repeated messages arrive in the next round.
        return any(
            self.effective(nodes[index], [event])
            for packet in self.effect(here.state, timer).sent
            for index, event in self._deliveries(packet, number + 1)
        )

    def helpful_timers(self, nodes: Sequence[NodeInRound], number: int) -> list[tuple[int, int]]:
        """Return the optional timers that change their node or send news, each with its place.

        No run ends while there is one, as every timer expires at some time.
        """
        return [
            (place, timer)
            for place, here in enumerate(nodes)
            for timer in self.optional_timers(here)
            if self.changes(here.state, timer) or self._sends_news(nodes, here, timer, number)
        ]

    def are_at_rest(self, begun: Sequence[NodeInRound], number: int) -> bool:
        """Return whether nothing happens in round ``number`` or later, unless a liar acts."""
        if self.are_busy(begun):
            return False
        if not any(map(self.optional_timers, begun)):
            return True
        due = self._with_known_timers(begun, number)  # They may have been postponed.
        return not (self.helpful_timers(begun, number) or self.are_busy(due))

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
        though such a message might never arrive.  Added timers do not count.
        """
        return any(
            self.effective(here, here.due)
            or (here.uncertain and self.effective(here, filter(self._is_message, here.uncertain)))
            for here in nodes
        )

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

    def count_arrivals(self, packets: Iterable[int], number: int) -> Counter[tuple[int, int]]:
        """Count each ``(place, event)``, if ``packets`` arrive in round ``number``."""
        return Counter(one for packet in packets for one in self._deliveries(packet, number))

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
        # A copy of this object shares these values, so they are replaced, and never changed.
        self._sent: tuple[int, ...] = ()
        """The packets of this round, each as often as it was sent."""
        self._copies: Counter[tuple[int, int]] = Counter()
        """``(place, event)`` -> how many further copies of a due message must arrive."""
        self._spare: Counter[tuple[int, int]] = Counter()
        """The same for the copies that may arrive: those of different rounds, or of a crash."""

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

    def _number(self, node: int, event: Event) -> int:
        """Return the number of ``event``, or that of the due message for which it stands.

        A trace file has each number in its declared type, so a message that nobody has sent stands
        for an equal one that was sent.
        """
        events, here = self._rules.events, self._at(node)
        number = events.number(event)
        if isinstance(event, Received) and event.sender in self._running:
            if number not in here.due and number not in here.uncertain:
                due = sorted(here.due | here.uncertain)
                return next((one for one in due if events.values[one] == event), number)
        return number

    def has_crashed(self, node: int) -> bool:
        """Return whether a node has crashed."""
        return self._at(node).crashed

    def effect(self, node: int, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        """Return the ``(state, outputs)`` of ``event`` at ``node``, without applying the event."""
        effect = self._rules.effect(self._at(node).state, self._number(node, event))
        return self._rules.states.values[effect.state], effect.outputs

    def apply(self, node: int, event: Event) -> None:
        """Apply ``event`` to ``node``."""
        rules, index = self._rules, self._running.index(node)
        here = self._nodes[index]
        if isinstance(event, Crash):
            after = rules.crash(here)
        else:
            number = self._number(node, event)
            after = rules.apply(here, number)
            effect = rules.effect(here.state, number)
            if effect.sent:
                sends = [(node, output) for output in effect.outputs if isinstance(output, Send)]
                self._sent += tuple(map(rules.packets.number, sends))
            if (self._copies or self._spare) and not effect.waits:
                after = self._with_next_copy(after, index, number)
        self._nodes = (*self._nodes[:index], after, *self._nodes[index + 1 :])

    def _with_next_copy(self, here: NodeInRound, place: int, event: int) -> NodeInRound:
        """Return the node that has just handled ``event``, with the next copy of it, if any."""
        one = Counter([(place, event)])
        if self._copies[place, event]:
            self._copies = self._copies - one
            return here._replace(due=here.due | {event})
        before = self._nodes[place]
        if event not in before.due and event not in before.uncertain:
            self._spare = self._spare - one
        return here

    def why_impossible(self, node: int, event: Event) -> str | None:
        """Return why ``event`` cannot happen to ``node`` in this round, or None if it can."""
        rules, here = self._rules, self._at(node)
        if here.round_over:
            return f"this round is over for node {node}"
        number = self._number(node, event)
        if isinstance(event, RoundEnded):
            for pending in rules.pending(here, self.losses):
                if pending != number:
                    lacking = rules.events.values[pending]
                    return Refusal("the round cannot end before", Delivery(node, lacking))
        place = self._running.index(node)
        if number in here.due or self._spare[place, number]:
            return None
        if number in here.uncertain and not rules.is_cancelled(here, number):
            return None
        at_start = rules.states.values[self._at_start[place].state]
        if is_early_sample(event, at_start) and not self._allows_early_samples:
            return f"node {node} did not wait for this sample when the round began"
        if isinstance(event, Received) and event.sender in self._running:
            kind = "honest " if event.sender in self._honest else ""
            return (
                f"the {kind}node {event.sender} sent node {node} no such message that arrives "
                "in this round"
            )
        if not isinstance(event, Timer) or isinstance(event, RoundEnded):
            return None
        can_be_early = isinstance(event, TIME_OUTS) or number in rules.added_timers(here)
        is_early = can_be_early and self.losses > 0 and rules.changes(here.state, number)
        if is_early or number in rules.timers_before_round_end(here):
            return None
        return (
            "a timer expires only once, and only in a round without other events or a shorter timer"
        )

    def due(self) -> Iterator[tuple[int, Event, bool]]:
        """Yield this round's samples, timers and messages as ``(node, event, is_certain)``.

        ``is_certain`` is False for a message that may or may not arrive, and for an added timer.
        The ``Sample`` event of a faulty node has label 0, which stands for any label.
        """
        for node, here in zip(self._running, self._nodes, strict=True):
            for event in sorted(here.due | here.uncertain):
                yield node, self._rules.events.values[event], event in here.due

    def pending(self, node: int | None = None) -> Iterator[tuple[int, Event]]:
        """Yield ``(node, event)`` for each event that must happen before the round can end.

        If ``node`` is given, only its events are yielded.  Beside an added timer, a round can end
        before any timer has expired.  So that runs go on, the next timers are yielded all the same:
        the due ones or else an added one, until an added one has expired.
        """
        if not any(map(self._rules.optional_timers, self._at_start)):
            yield from self._pending(node, self._nodes)
            return
        has_expired = self._has_added_timer_expired()
        are_postponed = has_expired and self._may_postpone()
        yield from self._pending(node, self._without_due_timers() if are_postponed else self._nodes)
        if not (has_expired or self._rules.are_busy(self._at_start)):
            for place, timer in self._rules.helpful_timers(self._nodes, self.number)[:1]:
                if node in (None, self._running[place]):
                    yield self._running[place], self._rules.events.values[timer]

    def optional_timers(self) -> Iterator[tuple[int, Event]]:
        """Yield ``(node, timer)`` for the added timers that can expire now, with an effect."""
        rules = self._rules
        for node, here in zip(self._running, self._nodes, strict=True):
            for timer in rules.optional_timers(here) or rules.timers_before_round_end(here):
                yield node, rules.events.values[timer]

    def _may_postpone(self) -> bool:
        """Return whether the due timers may wait for an added one, as none of them has expired."""
        due = self._rules.due_timers
        return self._rules.with_timers_postponed(self._at_start) is not None and all(
            now.crashed or due(now) == due(then)
            for now, then in zip(self._nodes, self._at_start, strict=True)
        )

    def _has_added_timer_expired(self) -> bool:
        return any(
            timer not in now.uncertain and not now.crashed
            for now, then in zip(self._nodes, self._at_start, strict=True)
            for timer in self._rules.optional_timers(then)
        )

    def _without_due_timers(self) -> list[NodeInRound]:
        return [here._replace(due=here.due - self._rules.due_timers(here)) for here in self._nodes]

    def _pending(
        self, node: int | None, nodes: Sequence[NodeInRound]
    ) -> Iterator[tuple[int, Event]]:
        losses = self.losses
        # Nodes share one budget of losses.  If they exceed it together, all messages are pending.
        if losses and sum(len(self._rules.undelivered(here)) for here in self._nodes) > losses:
            losses = 0
        for other, here in zip(self._running, nodes, strict=True):
            if node in (None, other):
                for event in self._rules.pending(here, losses):
                    yield other, self._rules.events.values[event]

    def advance_to(self, number: int) -> str | None:
        """Continue to round ``number``, or return the reason why this is not possible."""
        if number < self.number:
            return f"round {number} is over"
        while self.number < number:
            nodes = self._without_due_timers() if self._may_postpone() else self._nodes
            for node, event in self._pending(None, nodes):
                return Refusal(f"round {self.number} cannot end before", Delivery(node, event))
            if not self._begin_next_round():
                self.number = number
        return None

    def ahead(self) -> Rounds | None:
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
        if self._rules.doubled or self._spare or any(here.due for here in ended):
            self._count_copies(ended)
        self._sent = ()
        return self._nodes != before or self._rules.waits_for_partition(self.number)

    def _count_copies(self, ended: Sequence[NodeInRound]) -> None:
        """Count the further copies of each message of the new round; ``ended`` is the last one."""
        arrivals = self._rules.count_arrivals(self._sent, self.number)
        kept = Counter(
            (place, event)
            for place, here in enumerate(ended)
            for event in here.due | here.uncertain
        )
        copies, spare = Counter[tuple[int, int]](), Counter[tuple[int, int]]()
        for key in arrivals | kept:
            waiting = kept[key] and 1 + self._copies[key]
            further = arrivals[key] + (waiting and waiting + self._spare[key]) - 1
            if further:
                message = self._rules.events.values[key[1]]
                assert isinstance(message, Received)
                if not self.has_crashed(message.sender):
                    copies[key] = max(arrivals[key], waiting) - 1
                spare[key] = further - copies[key]
        self._copies, self._spare = +copies, +spare

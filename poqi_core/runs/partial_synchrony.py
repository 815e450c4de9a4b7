"""Partial synchrony: a network that is timely from some point on (Dwork, Lynch, Stockmeyer, 1988).

A run has a clock.  At time 0 anything can happen that can in the asynchronous network: messages are
late or lost, and timers expire at any moment.  Time 1 is the global stabilization time
(GST).  From then on:

- a message between honest nodes arrives within :data:`DELAY`, in any order;
- a node gets the input that it waits for at once;
- timers keep their lengths, and are started as ``poqi_core/step.py`` tells a caller to.  A timer
  from time 0 may still expire early.  An added timer has no known length, and may expire any time.

Faulty nodes can lie at any time.  A message that quotes a signature which does not exist never
arrives, as its recipient would drop it.  A run need not list an event that has no effect.  Such an
event counts as happening at the last possible moment.
"""

from collections.abc import Iterator, Mapping, Sequence
from copy import copy
from typing import NamedTuple, Self

from poqi_core.messages.events import Event, Received, Sample, Timer
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import Output, Send
from poqi_core.protocols.running_timers import collection_timer, time_out
from poqi_core.runs.refusal import Refusal
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_core.step import step

DELAY = 1
"""The longest delay of a message between honest nodes, once the network is timely."""
COLLECTION = 2 * DELAY + 1
"""The length of a leader's collection."""
TIMEOUT = COLLECTION + 5 * DELAY + 1
"""The length of a timeout."""


class MessageInFlight(NamedTuple):
    """A message on its way to ``node``, which must arrive by the time ``deadline``."""

    node: int
    event: Received
    deadline: int


class RunningTimers(NamedTuple):
    """The two timers of a node; ``is_closed`` says that its collection has ended."""

    collection: Event
    time_out: Event
    started: int
    is_closed: bool = False


def has_effect(before: NodeState, after: NodeState, outputs: Sequence[Output]) -> bool:
    """Return whether a step changes its node, or sends a message."""
    return not are_same(after, before) or any(isinstance(output, Send) for output in outputs)


class Clock:
    """The time of a run, its timers, and the messages that must still arrive.

    Attributes:
        in_flight: the messages on their way, oldest first; those from time 0 are left out.
        timers: the timers of each node that has its input; none at time 0.
    """

    def __init__(self, run: Run) -> None:
        self._run = run
        self.time = 0
        self.in_flight: list[MessageInFlight] = []
        self.timers: dict[int, RunningTimers] = {}

    def fork(self) -> Self:
        """Return a copy, which can continue with other events."""
        other = copy(self)
        other.in_flight = list(self.in_flight)
        other.timers = dict(self.timers)
        return other

    def why_impossible(self, node: int, event: Event) -> str | None:
        """Return why a timer cannot expire now; None if it can, and for any other event."""
        if self.time == 0 or not isinstance(event, Timer):
            return None
        timers = self.timers.get(node)
        if timers is None or event not in (timers.collection, timers.time_out):
            return f"node {node} runs no such timer"
        length = TIMEOUT if are_same(event, timers.time_out) else COLLECTION
        if timers.started > 0 and self.time < timers.started + length:
            return f"this timer of node {node} runs until time {timers.started + length}"
        return None

    def note(self, event: Event, after: NodeState, outputs: Sequence[Output]) -> None:
        """Note a step that has led to the state ``after``."""
        if self.time == 0:
            return
        node = after.node
        for place, message in enumerate(self.in_flight):
            if message.node == node and are_same(message.event, event):
                del self.in_flight[place]
                break
        for output in outputs:
            if isinstance(output, Send):
                received = Received(node, output.message)
                for recipient in output.recipients:
                    if recipient in self._run.honest:
                        self.in_flight.append(
                            MessageInFlight(recipient, received, self.time + DELAY)
                        )
        self._set_timers(after, event)

    def _set_timers(self, state: NodeState, event: Event | None) -> None:
        config = self._run.config
        node = state.node
        if state.prediction is None:
            self.timers.pop(node, None)
            return
        events = collection_timer(config, state), time_out(config, state)
        timers = self.timers.get(node)
        if timers is None or not are_same(timers[:2], events) or are_same(event, timers.time_out):
            self.timers[node] = RunningTimers(*events, self.time)
        elif are_same(event, timers.collection):
            self.timers[node] = timers._replace(is_closed=True)

    def due(self, states: Mapping[int, NodeState]) -> Iterator[tuple[int, Event]]:
        """Yield ``(node, event)`` for all that must happen before time goes on."""
        if self.time == 0:
            return
        predicted = self._run.predicted_by_sample
        for node, state in states.items():
            sample = awaited_sample(state)
            if sample is not None and sample < len(predicted):
                yield node, Sample(sample, predicted[sample][node])
        for message in self.in_flight:
            if message.deadline <= self.time:
                yield message.node, message.event
        for node, timers in self.timers.items():
            if not timers.is_closed and self.time >= timers.started + COLLECTION:
                yield node, timers.collection
            if self.time >= timers.started + TIMEOUT:
                yield node, timers.time_out

    def pending(self, states: Mapping[int, NodeState]) -> Iterator[tuple[int, Event]]:
        """Yield the due events that would have an effect now."""
        for node, event in self.due(states):
            if has_effect(states[node], *step(self._run.config, states[node], event)):
                yield node, event

    def advance_to(self, time: int, states: Mapping[int, NodeState]) -> str | None:
        """Let time pass until ``time``, or return the reason why it cannot."""
        if time < self.time:
            return f"time {time} is over"
        if time > self.time + 2 * TIMEOUT:
            return f"nothing happens from time {self.time} to {time}, so the run has ended before"
        while self.time < time:
            for node, event in self.pending(states):
                return Refusal(f"time {self.time} cannot end before", Delivery(node, event))
            for node, event in list(self.due(states)):
                self.note(event, states[node], ())
            if self.time == 0:
                for state in states.values():
                    self._set_timers(state, None)
            self.time += 1
        return None

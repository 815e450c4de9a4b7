"""Play a recorded run out under other rules: honest nodes go on, and liars add nothing.

The record is followed as a plan (:mod:`.shrinking.guided_replay`).  Whenever no recorded event is
possible, the network takes a step.  An asynchronous network then acts like a timely one: a timer
expires only if no message is left.

That schedule lets recorded events overtake one that waits, and so it can spoil an attack that needs
their order.  With another :class:`Timing`, steps are also added between the recorded events.

With ``own_vote=returned``, nodes send themselves messages.  If the recorded nodes sent none, an
asynchronous network delivers each at once, which is closest to the record.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum, auto
from itertools import chain, islice

from poqi_core.messages.events import Event, NextSample, Received, Sample, Timer
from poqi_core.messages.message_types import BallotChange, ViewChange
from poqi_core.node.step_outputs import Send
from poqi_core.properties import is_termination
from poqi_core.protocols.running_timers import TIME_OUTS, collection_timer, duration
from poqi_core.runs.partial_synchrony import DELAY, TIMEOUT
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrinking.guided_replay import GuidedReplay, kind_of
from poqi_traces.translation import Translator, content_of

IDLE_TIME = TIMEOUT + DELAY + 1
"""If no node of a partially synchronous run takes a step for so long, none ever will."""

_FEWEST_STEPS, _MOST_STEPS = 1_000, 50_000
"""The range of the limit on the steps that are added to a record."""


class Timing(Enum):
    """When a network without rounds takes the steps that a plan lacks.

    A *helping* step is a message or timer that the plan lacks, and that asks for no new view or
    ballot.
    """

    LAST = auto()
    """Only when no planned event is possible."""
    ON_DEMAND = auto()
    """Helping steps are taken while the next planned event would have no effect."""
    PATIENT = auto()
    """Any honest steps, timeouts too, are taken while the next planned event has no effect."""


def limit_steps(run: Run) -> int:
    """Return the length at which a playout of ``run`` counts as endless."""
    # Each node can lead twice for a sample, with five messages between any two nodes.
    added = 10 * run.config.nodes**3 * len(run.predicted)
    return len(run.deliveries) + min(max(added, _FEWEST_STEPS), _MOST_STEPS)


class Playout(GuidedReplay):
    """Extends ``start``, a run with one property, by the rest of ``plan`` and by honest steps.

    ``recorded`` are the steps under the old rules.  If it can, a lossy network loses the same
    messages as in these.
    """

    def __init__(
        self, plan: Run, start: PoqiRun, recorded: Sequence[ExecutedStep], timing: Timing
    ) -> None:
        self._timing = timing
        self._in_plan = {*map(_identify, plan.deliveries)}
        self._helping_messages: list[Delivery] = []
        self._idle_at: int | None = None
        """The length of the run when no step could be added; it saves another search."""
        self._translator = Translator(start)
        self._undelivered = _find_undelivered(recorded) if plan.losses else set()
        self._queue: deque[Delivery] = deque()
        self._forced: list[Delivery] = []
        self._returns_at_once = not plan.has_rounds and not any(map(_list_returns, recorded))
        self._returning: deque[Delivery] = deque()
        super().__init__(plan, start, lambda: None)
        if start.clock is not None:
            self._round = start.clock.time

    def finish(self) -> bool:
        """Go on until the property is settled, or no step is left; False if that takes too long."""
        run, entry, most = self._run, self._entry, limit_steps(self._plan)
        if not entry.when_stuck:
            return self.play(most) is not None or run.length < most
        for delivery in self._steps():
            if is_termination(entry) and run.violation(entry) is None:
                break
            if delivery not in self._forced and run.ends_at_a_deadlock and run.violated():
                break
            if run.length >= most:
                return False
            self.note_messages(run.perform(delivery))
        return True

    def note_messages(self, executed: ExecutedStep) -> None:
        """Remember what a step has sent."""
        super().note_messages(executed)
        self._translator.note_messages(executed)
        if self._timing is Timing.ON_DEMAND:
            self._helping_messages += filter(self._is_helping, _list_arrivals(executed))
        if self._returns_at_once:
            self._returning += _list_returns(executed)

    def _steps(self) -> Iterator[Delivery]:
        for step in super()._steps():
            yield step
            while self._returning:
                if self._can_take(own := self._returning.popleft()):
                    yield own._replace(round=self._round)

    def steps_before(self, planned: Delivery) -> Iterator[Delivery]:
        """Yield the steps that the timing adds before ``planned``."""
        timing = self._timing
        while timing is not Timing.LAST and self._idle_at != self._run.length:
            if not self._waits(planned):
                return
            steps = self.forced_steps() if timing is Timing.PATIENT else self._helping_steps()
            if (added := next(iter(steps), None)) is None:
                self._idle_at = self._run.length
            else:
                yield added

    def _waits(self, planned: Delivery) -> bool:
        event = self.adapted(planned)
        return event is None or not self._changes_node(planned._replace(event=event))

    def _is_helping(self, step: Delivery) -> bool:
        is_change = isinstance(getattr(step.event, "message", None), ViewChange | BallotChange)
        return not is_change and _identify(step) not in self._in_plan

    def _helping_steps(self) -> Iterator[Delivery]:
        config, states = self._plan.config, self._run.states
        timers = (Delivery(node, collection_timer(config, state)) for node, state in states.items())
        for step in chain(self._helping_messages, filter(self._is_helping, timers)):
            if self._changes_node(step) and self._can_take(step):
                yield step._replace(round=self._round)

    def _changes_node(self, step: Delivery) -> bool:
        run = self._run
        return run.why_impossible(step) is None and run.effect(step)[0] != run.states[step.node]

    def adapted(self, planned: Delivery) -> Event | None:
        """Return what takes the place of a recorded event; None if its message was not sent."""
        return super().adapted(self._translator.translate(planned))

    def forced_steps(self) -> list[Delivery]:
        """Return the next step of the network, if this round or time has one."""
        run = self._run
        steps: Iterable[Delivery]
        if run.clock is not None:
            steps = (Delivery(*due, self._round) for due in run.clock.pending(run.states))
        elif run.rounds is None:
            steps = self._asynchronous_steps()
        elif run.rounds.losses:  # The network loses the messages that are left over.
            steps = sorted(run.pending(), key=lambda step: _identify(step) in self._undelivered)
        else:
            steps = run.pending()
        self._forced = [*islice((step for step in steps if not run.why_impossible(step)), 1)]
        return self._forced

    def _asynchronous_steps(self) -> Iterator[Delivery]:
        """Yield honest steps in waves, since it is costly to list them."""
        run = self._run
        while True:
            while self._queue:
                if self._can_take(step := self._queue.popleft()):
                    yield step
            steps = [*filter(self._can_take, run.honest_steps())]
            if not steps:
                return
            first = min(map(_delay, steps))
            self._queue.extend(step for step in steps if _delay(step) == first)

    def _can_take(self, step: Delivery) -> bool:
        return self._plan.is_within_limits(self._run.states[step.node]) and self._has_effect(step)

    def begin_next_round(self) -> bool:
        """End the round, or let time pass; return False if nothing can happen any more."""
        run = self._run
        if run.clock is None:
            return super().begin_next_round()
        if self._round >= run.last_round + IDLE_TIME:
            return False
        self._round += 1
        run.advance_to(self._round)
        return True


class _EvaluationPlayout(Playout):
    """The playout of an excerpt, which gets its samples as in an evaluation.

    The next sample comes when no step is left.  Nodes that are stuck then give up the current one.
    """

    def __init__(
        self, plan: Run, start: PoqiRun, recorded: Sequence[ExecutedStep], timing: Timing
    ) -> None:
        super().__init__(plan, start, recorded, timing)
        self._sample = latest = plan.start_sample
        self._sample_of: dict[int, int] = {}
        """The id of a planned event -> the sample during which it happened."""
        for number, planned in enumerate(plan.deliveries, 1):
            if isinstance(planned.event, Sample | NextSample):
                latest = max(latest, planned.event.index)
            self._sample_of[id(planned)] = latest
            if number == start.length:
                self._sample = latest

    def adapted(self, planned: Delivery) -> Event | None:
        if isinstance(planned.event, NextSample) or self._sample_of[id(planned)] > self._sample:
            return None
        return super().adapted(planned)

    def _can_take(self, step: Delivery) -> bool:
        if isinstance(step.event, Sample) and step.event.index > self._sample:
            return False
        if isinstance(step.event, TIME_OUTS) and not self._is_undecided(step.node):
            return False
        return super()._can_take(step)

    def _is_undecided(self, node: int) -> bool:
        state = self._run.states[node]
        return state.sample + state.decided <= self._sample

    def _steps(self) -> Iterator[Delivery]:
        states = self._run.states
        yield from super()._steps()
        for sample in range(self._sample + 1, len(self._plan.predicted_by_sample)):
            if any(map(self._is_undecided, states)):
                view = max(state.view for state in states.values()) + 1
                yield from (Delivery(node, NextSample(sample, view)) for node in states)
            self._sample = sample
            yield from super()._steps()


def play_out(
    plan: Run, ongoing: PoqiRun, recorded: Sequence[ExecutedStep], timing: Timing = Timing.LAST
) -> bool:
    """Extend ``ongoing`` by a :class:`Playout`; return False if that does not end."""
    is_evaluation = plan.excerpt is not None and not plan.has_rounds
    playout = _EvaluationPlayout if is_evaluation else Playout
    return playout(plan, ongoing, recorded, timing).finish()


def _delay(step: Delivery) -> int:
    """Return the rank of an event: inputs and messages, then short timers, then long ones."""
    return 1 + duration(step.event) if isinstance(step.event, Timer) else 0


def _identify(step: Delivery) -> object:
    """Return what identifies a step under any rules."""
    event = step.event
    if not isinstance(event, Received):
        return step.node, event
    return step.node, kind_of(event.sender, content_of(event.message))


def _list_arrivals(step: ExecutedStep) -> list[Delivery]:
    """Return the arrival of each message that ``step`` sends, at each of its recipients."""
    return [
        Delivery(node, Received(step.delivery.node, output.message))
        for output in step.outputs
        if isinstance(output, Send)
        for node in output.recipients
    ]


def _list_returns(step: ExecutedStep) -> list[Delivery]:
    """Return the arrival of each message that a node sends to itself in ``step``."""
    return [arrival for arrival in _list_arrivals(step) if arrival.node == step.delivery.node]


def _find_undelivered(steps: Sequence[ExecutedStep]) -> set[object]:
    sent = {_identify(arrival) for step in steps for arrival in _list_arrivals(step)}
    return sent - {_identify(step.delivery) for step in steps}

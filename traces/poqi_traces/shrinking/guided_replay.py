"""Replay a *plan*: a run that was edited, and whose events may no longer fit together.

An event that is not possible yet waits, and one that has no effect is left out.  An honest node's
message is replaced by the one of that kind which the node has sent instead.  Whatever the network
must deliver is added.  So the result is always a real run, though it may violate nothing.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice

from poqi_core.messages.events import BallotTimeOut, Crash, Event, Received, Sample
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import ACCEPTING, Message, Relay
from poqi_core.messages.prediction import Batch, label_of
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.running_timers import added_timers, time_out
from poqi_core.runs.lock_step_rounds import waits
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_traces.effects import has_effect
from poqi_traces.poqi_run import PoqiRun


def followed(plan: Run, start: PoqiRun, most: int, spend: Callable[[], object]) -> PoqiRun | None:
    """Follow ``plan`` up to a violation; None if there is none within ``most`` steps.

    Args:
        plan: the run to follow.  In lock-step rounds, an event happens in its own round or later.
        start: a run with one property that has taken the first steps of the plan; it is extended.
        most: the length at which to give up.
        spend: called for each event that is tried.
    """
    return GuidedReplay(plan, start, spend).play(most)


def kind_of(sender: int, message: Message) -> tuple[object, ...]:
    """Return what identifies an honest node's message, whatever it says."""
    about = message.prediction if isinstance(message, Relay) else message
    places = (getattr(about, name, None) for name in ("node", "sample", "view", "ballot"))
    return sender, type(message), *places


class GuidedReplay:
    """The replay behind :func:`followed`, which takes the same arguments."""

    def __init__(self, plan: Run, start: PoqiRun, spend: Callable[[], object]) -> None:
        self._plan, self._run, self._spend = plan, start, spend
        (self._entry,) = start.properties
        self._left = list(plan.deliveries[start.length :])
        self._round = 0 if start.rounds is None else start.rounds.number
        self._sent: dict[tuple[object, ...], Message] = {}
        for executed in start.executed_steps:
            self.note_messages(executed)
        self._waiting: dict[int, object] = {}
        """The id of a planned event that came too early -> the state of its node at that time."""

    def play(self, most: int) -> PoqiRun | None:
        """Return the run up to a violation; None if there is none within ``most`` steps."""
        run, entry = self._run, self._entry
        for delivery in self._steps():
            if run.length >= most:
                return None
            before = run.records.get(delivery.node)
            executed = run.perform(delivery)
            self.note_messages(executed)
            may_fail = executed.record != before or entry.of_signed is not None
            if may_fail and not entry.when_stuck and run.violated():
                return run
        return run if entry.when_stuck and run.violated() else None

    def note_messages(self, executed: ExecutedStep) -> None:
        """Remember what a step has sent."""
        for output in executed.outputs:
            if isinstance(output, Send):
                self._sent[kind_of(executed.delivery.node, output.message)] = output.message

    def _steps(self) -> Iterator[Delivery]:
        """Yield the next step again and again; the caller takes it."""
        run = self._run
        while True:
            yield from self._planned()
            forced = self.forced_steps()
            for delivery in forced:
                self._spend()
                if run.why_impossible(delivery) is None and self._has_effect(delivery):
                    yield delivery
                    break
            else:
                if forced or not self.begin_next_round():
                    return

    def forced_steps(self) -> list[Delivery]:
        """Return steps outside the plan, of which the first possible one is taken."""
        run = self._run
        if run.rounds is not None:
            return list(run.pending())
        # Only a run that has to get stuck needs more than its plan.
        return list(islice(run.honest_steps(), 1)) if self._entry.when_stuck else []

    def begin_next_round(self) -> bool:
        """End the round; return False if nothing can happen any more."""
        run = self._run
        if run.rounds is None:
            return False
        is_planned = any(delivery.round > self._round for delivery in self._left)
        if not is_planned and run.rounds.ahead() is None:
            return False
        self._spend()
        self._round += 1
        run.advance_to(self._round)
        return True

    def _planned(self) -> Iterator[Delivery]:
        """Yield the planned events that can happen now, and keep those that may happen later."""
        run, length = self._run, -1
        while length != run.length:
            length, planned, self._left = run.length, self._left, []
            for one in planned:
                state = run.states.get(one.node)
                if state is None or not self._plan.is_within_limits(state):
                    continue
                if one.round > self._round or self._waiting.get(id(one)) is state:
                    self._left.append(one)
                    continue
                yield from self.steps_before(one)
                state = run.states[one.node]
                if not self._plan.is_within_limits(state):
                    continue
                event = self.adapted(one)
                delivery = None if event is None else Delivery(one.node, event, self._round)
                if delivery is None or run.why_impossible(delivery) is not None:
                    self._left.append(one)
                    continue
                self._spend()
                after, outputs = run.effect(delivery)
                if has_effect(state, after, outputs) or isinstance(event, Crash):
                    yield delivery
                elif waits(outputs):
                    self._left.append(one)
                    self._waiting[id(one)] = state

    def steps_before(self, planned: Delivery) -> Iterable[Delivery]:
        """Return steps outside the plan that make ``planned`` possible; here there are none."""
        return ()

    def _has_effect(self, delivery: Delivery) -> bool:
        return has_effect(self._run.states[delivery.node], *self._run.effect(delivery))

    def adapted(self, planned: Delivery) -> Event | None:
        """Return what takes the place of a planned event; None if its message was not sent."""
        plan, state, event = self._plan, self._run.states[planned.node], planned.event
        match event:
            case Sample(index, own) if not isinstance(own, Batch):
                rows = plan.predicted_by_sample
                label = rows[index].get(planned.node) if 0 <= index < len(rows) else None
                return event if label in (None, label_of(own)) else Sample(index, label)
            case BallotTimeOut(sample, ballot) if event not in added_timers(plan.config, state):
                is_current = (sample, ballot) == (state.sample, state.ballots.ballot)
                return time_out(plan.config, state) if is_current else event
            case Received(sender, message) if sender in plan.running:
                sent = self._sent.get(kind_of(sender, message))
                if sent is None:
                    return None
                is_sent = sent == message or self._run.why_impossible(planned) is None
                return event if is_sent else Received(sender, sent)
            case Received(sender, message) if isinstance(message, ACCEPTING):
                # A liar's vote counts only for the evidence that its receiver has prepared.
                candidate = state.ballots.candidate
                if candidate is not None and message.ballot == state.ballots.ballot:
                    return Received(sender, with_value(message, "evidence", candidate.evidence))
        return event

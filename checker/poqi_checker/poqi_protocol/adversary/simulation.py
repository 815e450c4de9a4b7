"""Draw random runs of PoQI, and count those that violate each property.

Messages arrive after random delays, interleaved with messages of faulty nodes.  In the asynchronous
network, every message arrives eventually, and timers expire when no message is in transit, or
occasionally earlier.  In lock-step rounds, :mod:`poqi_core.runs.lock_step_rounds` determines what
arrives in each round.

A run depends only on the seed and its number, so results do not depend on the number of processes.
"""

import math
import time
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from heapq import heappop, heappush
from random import Random
from typing import NamedTuple

from poqi_checker.budget import ExhaustedError
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.forger import (
    UNSURE_IS_LOST,
    Forger,
    draw_instance,
    draw_probabilities,
)
from poqi_checker.question import Question
from poqi_checker.random_runs import RunSource, Series, draw_runs
from poqi_checker.verdict import Verdict
from poqi_core.history import Record
from poqi_core.messages.events import Crash, Event, Received, RoundEnded, Sample
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import IgnoredEvent, Send
from poqi_core.properties import Property
from poqi_core.protocols.running_timers import collection_timer, time_out
from poqi_core.runs.lock_step_rounds import Rounds
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run

_LAST = 1_000.0
"""Delay that makes a message arrive after all others."""
_DRAWS = 8
"""Limit on the liars' attempts to send a random message, as a multiple of their message budget.

For example, with a budget of 5 messages in a run, the liars stop after ``5 * _DRAWS`` attempts in
total.  The limit is needed because a message that has no effect does not use up the budget.
"""
_QUIET_ROUNDS = 3
"""The number of empty rounds in a row after which a run ends.

A round is empty if no event is delivered in it.  One such round is not enough: if all messages of
a round are lost, a timer still expires in the next round.
"""


class RandomRun(NamedTuple):
    """The result of one random run.

    Attributes:
        run: the faulty nodes, the predictions, and the events that had an effect.
        decided: the number of samples that all honest nodes decided.
        vacuous: the names of the properties that do not apply to the run.
    """

    run: Run
    decided: int
    violated: frozenset[str]
    vacuous: frozenset[str]


def random_run(question: Question, seed: int, number: int, deadline: float = math.inf) -> RandomRun:
    """Draw a random run, which depends only on ``question``, ``seed`` and ``number``.

    ``deadline`` is a :func:`time.monotonic` value.

    Raises:
        ExhaustedError: the deadline came before the run ended.
    """
    random = Random(f"{seed}:{number}")
    instance = draw_instance(question, random)
    kind = _Asynchronous if question.network == "asynchronous" else _LockStep
    return kind(question, instance, random, deadline).play()


class _Schedule(ABC):
    """A random run in progress.  Subclasses decide what happens when the event queue is empty."""

    def __init__(
        self, question: Question, instance: Instance, random: Random, deadline: float
    ) -> None:
        self.instance, self.config, self.random = instance, instance.config, random
        self.chances = draw_probabilities(instance, random)
        self.execution = Execution(instance.run(question.network, ()))
        self.deliveries: list[Delivery] = []
        self.round = 0
        self.early: dict[int, list[Event]] = {node: [] for node in self.execution.states}
        """For each node, the messages that reached it too early.  They are retried when the node
        moves on, for example to another view, sample or ballot."""
        self._properties, predicted = question.properties, instance.predicted_by_honest
        self._asked = [entry for entry in question.properties if entry.premise(predicted)]
        self._violated: set[str] = set()
        self._deadline = deadline
        self._forger = Forger(instance, self.chances, random, self.execution)
        self._forgeries = self.chances.byzantine_messages
        self._draws = _DRAWS * self._forgeries
        self._scheduled: list[tuple[float, int, int, Event]] = []
        self._number_scheduled = 0
        self.begin()

    def play(self) -> RandomRun:
        while self._scheduled or self.go_on():
            if self._scheduled:
                self._deliver_scheduled(*heappop(self._scheduled)[2:])
        run = replace(self.execution.run, deliveries=tuple(self.deliveries))
        violated = self._violated | {
            entry.name
            for entry in self._asked
            if not entry.when_stuck and is_violated(self.execution, entry)
        }
        records = self.execution.records.values()
        decided = [{each.sample for each in record.history} for record in records]
        return RandomRun(
            run,
            decided=len(set.intersection(*decided)),
            violated=frozenset(violated),
            vacuous=frozenset(entry.name for entry in self._properties)
            - {entry.name for entry in self._asked},
        )

    @abstractmethod
    def begin(self) -> None:
        """Schedule the first events."""

    @abstractmethod
    def go_on(self) -> bool:
        """Schedule more events; return False if nothing can happen any more."""

    @abstractmethod
    def schedule_consequences(self, executed: ExecutedStep) -> None:
        """Schedule the events that follow from a step, such as the arrival of its messages."""

    def _deliver_scheduled(self, node: int, event: Event) -> None:
        """Deliver ``event`` to ``node``.

        With some probability, the node first gets a timeout, messages from faulty nodes, or both.
        """
        while self.can_forge and self.random.random() < self.chances.byzantine:
            self.forge(node)
        if self.config.has_timers and self.random.random() < self.chances.timers:
            timer = self.random.choice((collection_timer, time_out))
            self.deliver(node, timer(self.config, self.execution.states[node]))
        self.deliver(node, event)

    def schedule(self, node: int, event: Event) -> None:
        """Schedule ``event`` after a random delay."""
        delay = self.random.random() * self.chances.slowness[node]
        if isinstance(event, Received):
            if self.random.random() < self.chances.late.get(type(event.message), 0.0):
                delay += _LAST
        self._number_scheduled += 1
        heappush(self._scheduled, (delay, self._number_scheduled, node, event))

    def deliver(self, node: int, event: Event) -> bool:
        """Deliver ``event`` if it is possible and has an effect; return whether it was delivered.

        In lock-step rounds, resending a message counts as an effect, because the network may have
        lost the original.
        """
        if time.monotonic() > self._deadline:
            raise ExhaustedError
        before = self.execution.states[node]
        if not self.execution.run.is_within_limits(before):
            return False
        delivery = Delivery(node, event, self.round)
        after, outputs = self.execution.effect(delivery)
        repeats = self.execution.rounds is not None and isinstance(outputs[-1], Send)
        if after == before and not (repeats or isinstance(event, Crash)):
            ignored = isinstance(outputs[0], IgnoredEvent) and not outputs[0].reason.lasts
            if ignored and isinstance(event, Received) and event.sender in self.early:
                self.early[node].append(event)
            return False
        if self.execution.why_impossible(delivery) is not None:
            return False
        self.deliveries.append(delivery)
        self.schedule_consequences(self.execution.perform(delivery))
        if _stage(before) != _stage(after):
            self.retry(node)
        return True

    def retry(self, node: int) -> None:
        """Reschedule the messages that reached ``node`` too early."""
        early, self.early[node] = self.early[node], []
        for event in early:
            self.schedule(node, event)

    @property
    def can_forge(self) -> bool:
        """True while faulty nodes may send more messages in this run."""
        return self._forgeries > 0 and self._draws > 0

    def forge(self, node: int) -> bool:
        """Draw and deliver a faulty node's message to ``node``; return whether it had an effect."""
        self._draws -= 1
        received = self._forger.draw(self.execution.states[node])
        if received is None or not self.deliver(node, received):
            return False
        self._forgeries -= 1
        return True

    def check_end(self) -> Delivery | None:
        """Check end-of-run properties, such as termination, as if the run ended now.

        A violation is recorded only if no honest node can take another step.

        Returns:
            A step that an honest node can still take, if a property fails but the run is not over.
            None if no property fails, or if the violations were recorded.
        """
        suspects = [
            entry
            for entry in self._asked
            if entry.when_stuck
            and entry.name not in self._violated
            and is_violated(self.execution, entry)
        ]
        left = next(self.execution.honest_steps(), None) if suspects else None
        if left is None:
            self._violated.update(entry.name for entry in suspects)
        return left


def is_violated(execution: Execution, entry: Property) -> bool:
    """Return whether the run so far violates ``entry``.

    A property about the end of runs is checked as if the run ended here.
    """
    if entry.of_signed is not None or not entry.pairwise:
        return execution.violation(entry) is not None
    # Such properties compare at most two nodes, so keep at most two nodes per distinct record.
    holders: dict[Record, list[int]] = {}
    for node, record in execution.records.items():
        holders.setdefault(record, []).append(node)
    records = {node: record for record, nodes in holders.items() for node in nodes[:2]}
    return entry.violation(records, execution.run.predicted) is not None


def _stage(state: NodeState) -> tuple[int, int, int, bool, bool]:
    """Return the parts of a node's state that decide whether a message comes too early."""
    own = state.prediction is None
    return state.view, state.sample, state.ballots.ballot, own, state.log.agreed


class _Asynchronous(_Schedule):
    def begin(self) -> None:
        """Schedule the first sample at each node."""
        self._tried: dict[int, NodeState] = {}
        for node in self.instance.honest:
            self._schedule_sample(node)

    def _schedule_sample(self, node: int) -> None:
        """Schedule the node's prediction for its next sample, if one is left."""
        index = awaited_sample(self.execution.states[node])
        predicted = self.instance.predicted_by_honest
        if index is not None and index < len(predicted):
            self.schedule(node, Sample(index, predicted[index][node]))

    def schedule_consequences(self, executed: ExecutedStep) -> None:
        node = executed.delivery.node
        for output in executed.outputs:
            if isinstance(output, Send):
                for recipient in output.recipients:
                    if recipient in self.early:
                        self.schedule(recipient, Received(node, output.message))
        if awaited_sample(executed.before) != awaited_sample(executed.after):
            self._schedule_sample(node)

    def go_on(self) -> bool:
        """Continue the run when no message is in transit; return False if the run is over."""
        states = self.execution.states
        followed = [
            node for node, state in states.items() if self.execution.run.is_within_limits(state)
        ]
        for node in followed:
            if self.early[node] and self._tried.get(node) is not states[node]:
                self._tried[node] = states[node]
                self.retry(node)
        if self._scheduled:
            return True
        for timer in (collection_timer, time_out) if self.config.has_timers else ():
            for node in self.random.sample(followed, len(followed)):
                if self.deliver(node, timer(self.config, states[node])):
                    return True
        left = self.check_end() if len(followed) == len(states) else None
        if left is not None:
            return self.deliver(left.node, left.event)
        while self.can_forge and followed:
            if self.forge(self.random.choice(followed)):
                return True
        return False


class _LockStep(_Schedule):
    def begin(self) -> None:
        self._quiet = self._delivered_before = 0
        self._begin_round()

    @property
    def _rounds(self) -> Rounds:
        """The round scheduler, which knows the messages that are due in the current round."""
        assert self.execution.rounds is not None
        return self.execution.rounds

    def schedule(self, node: int, event: Event) -> None:
        """Schedule ``event`` at a random place among the events of the round.

        If a faulty node classifies a sample, its label is drawn at random.
        """
        if isinstance(event, Sample) and node not in self.instance.honest:
            event = Sample(event.index, self.random.randrange(self.instance.labels))
        super().schedule(node, event)

    def _begin_round(self) -> None:
        """Schedule the events of the new round, except for lost messages."""
        losses = self._rounds.losses
        for node, event, sure in self._rounds.due():
            if isinstance(event, Received):
                if losses and self.random.random() < self.chances.loses:
                    losses -= 1
                    continue
                if not sure and self.random.random() < UNSURE_IS_LOST:
                    continue
            if not isinstance(event, RoundEnded):
                self.schedule(node, event)
        for node in self.execution.run.running[len(self.instance.honest) :]:
            if not self._rounds.has_crashed(node) and self.random.random() < self.chances.crashes:
                self.schedule(node, Crash())
        for node in self.instance.honest:
            while self.can_forge and self.random.random() < self.chances.byzantine:
                self.forge(node)

    def schedule_consequences(self, executed: ExecutedStep) -> None:
        """Do nothing: :meth:`go_on` schedules all messages."""

    def go_on(self) -> bool:
        """Schedule the events that must happen before the round ends, or start the next round.

        Return False if the run is over, because nothing has happened for some rounds.
        """
        due = list(self.execution.pending())
        messages = [delivery for delivery in due if not isinstance(delivery.event, RoundEnded)]
        if due:
            # While messages may be lost, schedule one event at a time: each can change how many
            # more may be lost.
            for delivery in (messages or due)[: 1 if self._rounds.losses else None]:
                self.schedule(delivery.node, delivery.event)
            return True
        self._quiet = self._quiet + 1 if len(self.deliveries) == self._delivered_before else 0
        self._delivered_before = len(self.deliveries)
        if self._quiet and all(
            self.execution.run.is_within_limits(state) or self.instance.used_up(state)
            for state in (self.execution.states[node] for node in self.instance.honest)
        ):
            self.check_end()
        self.round += 1
        self.execution.advance_to(self.round)
        self.early = {node: [] for node in self.early}
        self._begin_round()
        return self._quiet < _QUIET_ROUNDS


class _PoqiRunSource(RunSource[Run]):
    """Random runs of PoQI.  Each batch is one run, so that a run can be repeated by its number."""

    def __init__(self, question: Question) -> None:
        self._question = question

    @contextmanager
    def batch(
        self, series: Series, number: int, counts: Counter[str]
    ) -> Iterator[Callable[[], Mapping[str, Run]]]:
        def draw_run() -> Mapping[str, Run]:
            drawn = random_run(self._question, series.seed, number, series.deadline)
            counts.update(steps=len(drawn.run.deliveries), decided=drawn.decided)
            counts.update(f"vacuous {name}" for name in drawn.vacuous)
            return dict.fromkeys(drawn.violated, drawn.run)

        yield draw_run


class SimulatedProperty(NamedTuple):
    """The result of random runs for one property.

    Attributes:
        violated: the number of runs that violate the property.
        vacuous: the number of runs to which the property does not apply.
        number: the number of the first violating run; None if there is none.
        run: the first violating run, up to the violation; None if there is none.
    """

    name: str
    violated: int
    vacuous: int
    number: int | None = None
    run: Run | None = None

    @property
    def verdict(self) -> Verdict:
        """The verdict: violated or undetermined.  Random runs never show that a property holds."""
        return Verdict.UNDETERMINED if self.run is None else Verdict.VIOLATED


@dataclass(frozen=True)
class Simulated:
    """The result of a series of random runs.

    Attributes:
        results: the result for each property, in the order of the question.
        runs: the number of finished runs.
        steps: the number of events that had an effect, over all runs.
        decided: the number of samples that all honest nodes decided, over all runs.
        seconds: the wall-clock time.
    """

    results: tuple[SimulatedProperty, ...]
    runs: int
    steps: int
    decided: int
    seconds: float

    @property
    def verdict(self) -> Verdict:
        """The verdict on all properties together: violated if any run violates a property.

        Otherwise it is undetermined, as random runs never show that a property holds.
        """
        return Verdict.of_all(result.verdict for result in self.results)


def simulate(
    question: Question, series: Series, progress: Callable[[int], object] | None = None
) -> Simulated:
    """Draw random runs, and count how many of them violate each property.

    Ctrl-C (``KeyboardInterrupt``) ends the series early, and the function returns the results so
    far.  ``progress`` is called with the number of finished runs.
    """
    drawn, results = draw_runs(_PoqiRunSource(question), series, progress), []
    for entry in question.properties:
        name = entry.name
        result = SimulatedProperty(name, drawn.violations[name], drawn.counts[f"vacuous {name}"])
        if name in drawn.first:
            index, run = drawn.first[name]
            result = result._replace(number=series.first + index, run=_cut_off(run, entry))
        results.append(result)
    steps, decided = drawn.counts["steps"], drawn.counts["decided"]
    return Simulated(tuple(results), drawn.runs, steps, decided, time.monotonic() - series.started)


def _cut_off(run: Run, entry: Property) -> Run:
    """Return ``run`` truncated at the first violation of ``entry``.

    A run can have thousands of steps, so the property is checked only where it can begin to fail.
    """
    execution = Execution(run)
    asked = True
    for steps, delivery in enumerate(run.deliveries):
        if entry.when_stuck:
            # Skip the check if the next event involves only honest nodes and cannot be lost: the
            # run cannot end here.
            sender = delivery.event.sender if isinstance(delivery.event, Received) else None
            asked = run.losses > 0 or not {delivery.node, sender} <= {None, *run.honest}
        if asked and is_violated(execution, entry):
            if not entry.when_stuck or next(execution.honest_steps(), None) is None:
                return replace(run, deliveries=run.deliveries[:steps])
        before = execution.records.get(delivery.node)
        asked = execution.perform(delivery).record != before or entry.of_signed is not None
    return run

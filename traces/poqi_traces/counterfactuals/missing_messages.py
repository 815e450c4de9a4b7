"""The messages that a counterexample needs to be lost, late or withheld.

A message is *missing* if it could have changed its receiver at some point, and never did so in
time.  It is *needed* as such if the violation ends when the message arrives at that point.
"""

from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from enum import Enum
from typing import NamedTuple

from poqi_core.messages.events import Received, RoundEnded, TimeOut
from poqi_core.messages.message_types import Message, NodePrediction, PrePrepare, SignedPrediction
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_core.step import step
from poqi_traces.causes import causes
from poqi_traces.counterfactuals.trials import Trials
from poqi_traces.shrinking.guided_replay import kind_of


class Absence(Enum):
    """Why a message is missing."""

    LOST = "the network has lost it"
    LATE = "it was still on its way when its receiver went on, or the run ended"
    OVERTAKEN = "other messages of its round came before it"
    EARLY = "it came in a round in which its receiver could not use it yet, and was overtaken later"
    WITHHELD = "its faulty sender gave it only to other nodes"

    @property
    def is_delay(self) -> bool:
        """True if the message would still arrive.  In lock-step rounds, none is ever late."""
        return self in (Absence.LATE, Absence.OVERTAKEN, Absence.EARLY)


class Missing(NamedTuple):
    """A missing message.

    Attributes:
        round: the first round in which it could have changed its receiver.
        places: the numbers of steps after which it is tried: first, and last in that round.
        due: the round in which the network delivers or loses it.
    """

    sender: int
    receiver: int
    message: Message
    absence: Absence
    round: int
    places: tuple[int, int]
    due: int


class MissingMessageTests:
    """The tests of the missing messages in one counterexample."""

    def __init__(self, trials: Trials, steps: Sequence[ExecutedStep], *, is_stuck: bool) -> None:
        """Prepare the tests; ``is_stuck`` says that nothing can happen after the last step."""
        self._trials, self._run, self._steps, self._is_stuck = trials, trials.run, steps, is_stuck
        self._own: dict[int, list[int]] = {node: [] for node in self._run.running}
        self._arrived: dict[tuple[int, object], list[int]] = {}
        """``(receiver, kind of message)`` -> the rounds in which such a message had an effect."""
        for index, (delivery, before, after, _, _) in enumerate(steps):
            self._own[delivery.node].append(index)
            if isinstance(event := delivery.event, Received) and not are_same(after, before):
                key = delivery.node, kind_of(event.sender, event.message)
                self._arrived.setdefault(key, []).append(delivery.round)

    def of_honest_nodes(self) -> list[Missing]:
        """Return the lost and the late messages; those that a partition blocks are not listed."""
        found: dict[tuple[int, Received], Missing] = {}
        delay = int(self._run.has_rounds)
        for index, (delivery, _, _, outputs, _) in enumerate(self._steps):
            sends = (one for one in outputs if isinstance(one, Send))
            for send in sends if delivery.node in self._run.honest else ():
                event, due = Received(delivery.node, send.message), delivery.round + delay
                for node in self._own.keys() & send.recipients:
                    if not self._run.separates(delivery.node, node, due):
                        if missing := self._missing(event, node, index + 1, due):
                            found.setdefault((node, event), missing)
        return list(found.values())

    def withheld_by(
        self, liars: Collection[int], broadcasts: Collection[Received] = ()
    ) -> list[Missing]:
        """Return what ``liars`` sent to some nodes, though the protocol sends it to all."""
        first: dict[Received, int] = {}
        for _, event, in_round in self._run.deliveries:
            if isinstance(event, Received) and event.sender in liars and event not in broadcasts:
                if not isinstance(event.message, NodePrediction | SignedPrediction):
                    first.setdefault(event, in_round)
        found = (
            self._missing(event, node, 0, in_round)
            for event, in_round in first.items()
            for node in self._run.honest
            if (node, kind_of(event.sender, event.message)) not in self._arrived
        )
        return [one._replace(absence=Absence.WITHHELD) for one in found if one is not None]

    def _missing(self, event: Received, node: int, sent: int, due: int) -> Missing | None:
        """Follow a message that can arrive after ``sent`` steps, from the round ``due`` on."""
        run, steps = self._run, self._steps
        rounds = self._arrived.get((node, kind_of(event.sender, event.message)), [])
        last_round = steps[-1].delivery.round if steps else 0
        if due in rounds or (due > last_round and not self._is_stuck):
            return None
        start = max(sent, sum(one.delivery.round < due for one in steps) if due else 0)
        places = (start, *(index + 1 for index in self._own[node] if index >= start))
        first = next((place for place in places if self._changes(event, node, place)), None)
        if first is None or (first == len(steps) and not self._is_stuck):
            return None
        in_round = max(due, steps[first - 1].delivery.round if first else 0)
        if in_round in rounds:
            return None
        ends = (
            index
            for index, (delivery, *_) in enumerate(steps[first:], first)
            if delivery.round > in_round
            or (delivery.node == node and isinstance(delivery.event, RoundEnded))
        )
        last = next(ends, len(steps))
        has_ended = last < len(steps) or self._is_stuck
        is_lost = run.losses > 0 and has_ended and self._changes(event, node, last)
        if is_lost:
            return Missing(
                event.sender, node, event.message, Absence.LOST, in_round, (first, last), due
            )
        absence = Absence.LATE
        if run.has_rounds:
            absence = Absence.EARLY if due < in_round else Absence.OVERTAKEN
        return Missing(event.sender, node, event.message, absence, in_round, (first, first), due)

    def is_overtaken(self, late: Missing) -> bool:
        """Return whether a later message of an honest node arrived while ``late`` was of use."""
        event = Received(late.sender, late.message)
        sent = self._find_sending(late)
        caused = causes(self._steps, self._run.network)
        return any(
            (caused[index].sending or 0) > sent and self._changes(event, late.receiver, index)
            for index in self._own[late.receiver]
        )

    def _find_sending(self, missing: Missing) -> int:
        """Return the first step, from 0, in which an honest node sends the message."""
        return next(
            index
            for index in self._own[missing.sender]
            for output in self._steps[index].outputs
            if isinstance(output, Send) and output.message == missing.message
        )

    def timers_before_primary(self, late: Missing) -> list[int]:
        """Return the steps that end the wait for a ``late`` proposal before it could be made.

        In these, the timer for the proposal's view expires while its primary is in an earlier view.
        """
        if not isinstance(late.message, PrePrepare):
            return []
        view = late.message.view
        return [
            index
            for index, (delivery, before, after, _, _) in enumerate(self._steps)
            if isinstance(delivery.event, TimeOut)
            and delivery.event.view == view
            and not are_same(after, before)
            if self._state(late.sender, index).view < view
        ]

    def _state(self, node: int, place: int) -> NodeState:
        run, earlier = self._run, [index for index in self._own[node] if index < place]
        if earlier:
            return self._steps[earlier[-1]].after
        return run.initial_state(node)

    def _changes(self, event: Received, node: int, place: int) -> bool:
        self._trials.spend(0.25)
        state = self._state(node, place)
        return (
            self._run.is_within_limits(state) and step(self._run.config, state, event)[0] != state
        )

    def needed(self, missing: Sequence[Missing]) -> Iterator[Sequence[Missing]]:
        """Yield small groups of ``missing`` messages whose arrival ends the violation.

        A group is one message to several nodes, or messages of one kind to one node.
        """
        for alike in _groups(missing, _subject):
            if not self._ends_violation(alike):
                continue
            parts = (
                *_groups(alike, lambda one: one.receiver),
                *_groups(alike, lambda one: (one.sender, one.message)),
            )
            if part := next(filter(self._ends_violation, parts), None):
                singles = ([one] for one in part)
                yield next(filter(self._ends_violation, singles), part)

    def _ends_violation(self, group: Sequence[Missing]) -> bool:
        restored = sum(one.absence is Absence.LOST for one in group)
        plans = (self._with_arrivals(group, which) for which in (0, 1))
        return not any(self._trials.violates(plan, restored=restored) for plan in plans)

    def _with_arrivals(self, group: Sequence[Missing], which: int) -> list[Delivery]:
        deliveries = list(self._run.deliveries)
        for one in sorted(group, key=lambda one: one.places[which], reverse=True):
            arrival = Delivery(one.receiver, Received(one.sender, one.message), one.round)
            deliveries.insert(one.places[which], arrival)
        return deliveries


def awaited_messages(run: Run, steps: Sequence[ExecutedStep]) -> list[Sequence[Missing]]:
    """Return the lost messages of a deadlock that would still change their honest receiver.

    Each group has messages of one kind and round, from the same senders to all its receivers.
    """
    states = {taken.delivery.node: taken.after for taken in steps}
    is_lost = _losses(run, steps)
    found: dict[tuple[int, Received], Missing] = {}
    for (sender, _, sent_in), _, _, outputs, _ in steps:
        sends = (output for output in outputs if isinstance(output, Send))
        for send in sends if sender in run.honest else ():
            event, due = Received(sender, send.message), sent_in + run.has_rounds
            for node in sorted(states.keys() & send.recipients & {*run.honest}):
                state, end = states[node], (len(steps), len(steps))
                if is_lost(node, event, sent_in) and step(run.config, state, event)[0] != state:
                    lost = Missing(sender, node, send.message, Absence.LOST, due, end, due)
                    found.setdefault((node, event), lost)
    groups: dict[Hashable, list[Missing]] = {}
    for group in _groups([*found.values()], lambda lost: (_subject(lost), lost.receiver)):
        senders = frozenset(lost.sender for lost in group)
        groups.setdefault((_subject(group[0]), senders), []).extend(group)
    return list(groups.values())


def find_violating_loss(run: Run, steps: Sequence[ExecutedStep], entry: Property) -> list[Missing]:
    """Return the lost message that by itself violates ``entry``; an empty list if there is none."""
    if entry.of_lost is None:
        return []
    senders = {
        output.message: taken.delivery
        for taken in steps
        for output in taken.outputs
        if isinstance(output, Send)
    }
    end = len(steps), len(steps)
    for node, message in _list_lost_messages(run):
        if entry.of_lost([(node, message)]):
            sender, _, sent_in = senders[message]
            return [Missing(sender, node, message, Absence.LOST, sent_in + 1, end, sent_in + 1)]
    return []


def _list_lost_messages(run: Run) -> list[tuple[int, Message]]:
    """Return ``(receiver, message)`` for each message that is lost between honest nodes."""
    execution = Execution(run)
    for delivery in run.deliveries:
        execution.perform(delivery)
    return execution.rounds.lost_messages() if execution.rounds else []


def _losses(run: Run, steps: Sequence[ExecutedStep]) -> Callable[[int, Received, int], bool]:
    """Return a test whether the message to a node that was sent in some round is lost."""
    arrived = {taken.delivery[:2] for taken in steps}
    if run.loop is not None:  # Only before the network is timely, at time 0.
        return lambda node, event, sent_in: sent_in == 0 and (node, event) not in arrived
    if not run.losses and run.partition is None:
        return lambda node, event, sent_in: False
    lost = set(_list_lost_messages(run))
    return lambda node, event, sent_in: (node, event.message) in lost


def _subject(missing: Missing) -> Hashable:
    """Return what the messages of a group share: their kind, view or ballot, round and absence."""
    _, form, _, *place = kind_of(missing.sender, missing.message)
    return form, *place, missing.round, missing.absence


def _groups(
    missing: Sequence[Missing], key: Callable[[Missing], Hashable]
) -> Collection[Sequence[Missing]]:
    groups: dict[Hashable, list[Missing]] = {}
    for one in missing:
        groups.setdefault(key(one), []).append(one)
    return groups.values()

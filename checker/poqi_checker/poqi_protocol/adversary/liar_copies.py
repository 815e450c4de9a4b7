"""Liars that are made of the rules themselves, as in the Twins method of Bano et al.

A liar is two or three *copies* of ``step`` under one name, each with other predictions.  Its lies
are what the copies send, so they follow every edit, and need no list of messages or of values.
A copy hears all honest nodes.  In each view or ballot, an honest node is on the *side* of one copy
or of none, and hears the other copies late or never.

States and events are their numbers in :class:`CopyRules`.  :mod:`.copy_runs` plays the runs.
"""

from collections.abc import Hashable, Iterator, Sequence
from copy import copy as shallow_copy
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice
from random import Random
from typing import NamedTuple, Self

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import BroadcastAdversary, EvidenceAdversary
from poqi_checker.poqi_protocol.adversary.player import Result, RuleRaisesError, checked_step
from poqi_core.messages.events import Event, Received, RoundEnded, Sample
from poqi_core.messages.message_types import LABEL_MESSAGES, LABELS_IN, Message, Relay
from poqi_core.messages.prediction import Label, label_of
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.running_timers import round_end, running_timers
from poqi_core.runs.lock_step_rounds import RoundRules
from poqi_core.runs.possible_events import asynchronous_timers
from poqi_core.runs.run import Run
from poqi_traces.effects import results_in

_NEVER = -1

_DELAYS = 1, 2, 3, 4, _NEVER, _NEVER
"""By how many rounds the messages of a copy are late for the nodes of another side."""

_PATIENCE = 1, 2, 2, 3, _NEVER
"""After how many rounds without a step a timer of a copy expires."""


class Reaction(NamedTuple):
    """What a node does with an event that has an effect.

    Attributes:
        mail: the recipient and the event of each message; two equal messages are two entries.
        is_recorded: whether the step has a result besides messages, such as a decision.
    """

    state: int
    mail: tuple[tuple[int, int], ...]
    is_recorded: bool


class CopyRules(RoundRules):
    """The steps of honest nodes and of copies, kept for all runs with the same faulty nodes."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._within_limits: dict[int, bool] = {}
        self._reactions: dict[tuple[int, int], Reaction | None] = {}
        self._effective_timers: dict[int, list[tuple[int, Reaction]]] = {}

    def with_predictions_of(self, run: Run) -> Self:
        """Return the rules for ``run``, which has other predictions, with the same caches."""
        other = shallow_copy(self)
        other._run = run
        return other

    def is_within_limits(self, state: int) -> bool:
        """Return whether a node in ``state`` is within the bounds on views and ballots."""
        if state not in self._within_limits:
            self._within_limits[state] = super().is_within_limits(state)
        return self._within_limits[state]

    def step(self, before: NodeState, event: Event) -> Result:
        """Run the protocol; mind the budget, and explain an exception of an edited rule."""
        return checked_step(self._run.config, before, event)

    def react(self, state: int, event: int) -> Reaction | None:
        """Return what a node in ``state`` does; None if nothing, or if it is beyond the bounds."""
        key = state, event
        if key not in self._reactions:
            self._reactions[key] = self._react(*key) if self.is_within_limits(state) else None
        return self._reactions[key]

    def _react(self, state: int, event: int) -> Reaction | None:
        effect, sender = self.effect(state, event), self.states.values[state].node
        results = results_in(effect.outputs)
        if effect.state == state and not results:
            return None
        sends = [result for result in results if isinstance(result, Send)]
        mail: list[tuple[int, int]] = []
        for send in sends:
            received = self.events.number(Received(sender, send.message))
            mail += [(recipient, received) for recipient in send.recipients]
        return Reaction(effect.state, tuple(mail), len(sends) < len(results))

    def is_early(self, state: int, event: int) -> bool:
        """Return whether ``event`` is a message on which a node in ``state`` may act later."""
        is_message = isinstance(self.events.values[event], Received)
        return is_message and self.is_within_limits(state) and self.effect(state, event).waits

    def list_timers(self, state: int) -> list[tuple[int, Reaction]]:
        """Return the timers that would have an effect, without the end of a lock-step round."""
        if state not in self._effective_timers:
            listed = running_timers if self._run.has_rounds else asynchronous_timers
            timers = map(self.events.number, listed(self._run.config, self.states.values[state]))
            reactions = ((timer, self.react(state, timer)) for timer in timers)
            self._effective_timers[state] = [(timer, does) for timer, does in reactions if does]
        return self._effective_timers[state]

    def is_round_end(self, event: int) -> bool:
        """Return whether ``event`` ends a lock-step round, and so comes last in it."""
        return isinstance(self.events.values[event], RoundEnded)

    def find_sample(self, state: int, labels: Sequence[Label]) -> list[int]:
        """Return the sample for which a node with these predictions waits, if there is one."""
        index = awaited_sample(self.states.values[state])
        if index is None or index >= len(labels):
            return []
        return [self.events.number(Sample(index, labels[index]))]

    def phase_of(self, state: int) -> tuple[int, int, int]:
        """Return the sample, view and ballot of a node."""
        value = self.states.values[state]
        return value.sample, value.view, value.ballots.ballot


class Draws:
    """Random choices that stay the same for the rest of a run."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._drawn: dict[Hashable, int] = {}

    def choose(self, key: Hashable, values: Sequence[int]) -> int:
        """Return one of ``values``, and always the same one for ``key``."""
        if key not in self._drawn:
            self._drawn[key] = self._random.choice(values)
        return self._drawn[key]


@dataclass(slots=True)
class _Copy:
    node: int
    side: int
    state: int
    inbox: list[int] = field(default_factory=list)
    quiet_rounds: int = 0


class LiarCopies:
    """The liars of one run; there are none unless the faulty nodes of the instance forge.

    Attributes:
        draws: the lasting choices of the run.
    """

    def __init__(
        self, rules: CopyRules, instance: Instance, run: Run, random: Random, *, is_ordered: bool
    ) -> None:
        """Draw the copies.  If the network ``is_ordered``, all nodes hear the same lies."""
        self._rules, self._instance, self._run, self._random = rules, instance, run, random
        self.draws = Draws(random)
        count = random.choice((2, 2, 3))
        self._sides = range(count + random.choice((0, 0, 0, 1)))
        # A liar may answer within the round in which it hears something.
        self._pace = random.choice((0, 1, 1, 1))
        self._labels = list(zip(*(self._draw_labels(count) for _ in run.predicted), strict=True))
        self._copies = [
            _Copy(node, side, rules.states.number(run.initial_state(node)))
            for node in (instance.byzantine if instance.fault.forges else ())
            for side in range(count)
        ]
        self._hearers = {node: run.honest[0] if is_ordered else node for node in run.honest}
        self._lies: dict[int, list[tuple[int, int]]] = {node: [] for node in run.honest}
        """Honest node -> the round of arrival and the event of each lie on its way."""

    def _draw_labels(self, count: int) -> list[Label]:
        """Return a label for each copy: different ones, and mostly those of honest nodes."""
        labels = self._instance.labels
        usual = range(min(labels, max(count, labels - 1)))
        drawn = self._random.sample(usual, min(count, len(usual)))
        return [drawn[side % len(drawn)] for side in range(count)]

    def side_of(self, node: int, phase: Hashable) -> int:
        """Return the side of an honest node in a view or ballot."""
        return self.draws.choose(("side", phase, node), self._sides)

    def hear(self, recipient: int, event: int) -> None:
        """Give an honest node's message to each copy of ``recipient``, for its next round."""
        for copy in self._copies:
            if copy.node == recipient:
                copy.inbox.append(event)

    def take_lies(self, node: int, number: int) -> list[int]:
        """Remove and return the lies that have reached ``node`` by round ``number``."""
        lies = self._lies[node]
        if not lies:
            return []
        self._lies[node] = [lie for lie in lies if lie[0] > number]
        return [event for arrival, event in lies if arrival <= number]

    def repeat(self, node: int, lie: int) -> None:
        """Send ``lie`` again in the next round, as it has come too early."""
        self._lies[node].append((0, lie))

    def may_go_on(self, number: int) -> bool:
        """Return whether a new lie is still on its way after round ``number``, or may be sent."""
        if any(copy.quiet_rounds < max(_PATIENCE) for copy in self._copies):
            return True
        return any(arrival > number for lies in self._lies.values() for arrival, _ in lies)

    def play_round(self, number: int) -> None:
        """Let each copy take its steps of round ``number``."""
        inboxes = [copy.inbox for copy in self._copies]
        for copy in self._copies:
            copy.inbox = []
        for copy, inbox in zip(self._copies, inboxes, strict=True):
            try:
                self._play(copy, inbox, number)
            except RuleRaisesError:  # Only the steps of honest nodes must have a result.
                copy.quiet_rounds = max(_PATIENCE)

    def _play(self, copy: _Copy, events: list[int], number: int) -> None:
        rules = self._rules
        copy.quiet_rounds += 1
        end = round_end(self._run.config, rules.states.values[copy.state])
        events += rules.find_sample(copy.state, self._labels[copy.side])
        self._random.shuffle(events)
        left = None
        while left != len(events):
            left = len(events)
            events = [event for event in events if not self._give(copy, event, number)]
        copy.inbox += (event for event in events if rules.is_early(copy.state, event))
        if end is not None:
            self._give(copy, rules.events.number(end), number)
        # The end of a round is no step here, or the timers of such a copy would never expire.
        for timer, _ in rules.list_timers(copy.state) if copy.quiet_rounds else ():
            if self.draws.choose(("patience", copy.side, timer), _PATIENCE) == copy.quiet_rounds:
                self._give(copy, timer, number)

    def _give(self, copy: _Copy, event: int, number: int) -> bool:
        """Let ``copy`` act on ``event``, and return whether that has an effect."""
        reaction = self._rules.react(copy.state, event)
        if reaction is None:
            return False
        if reaction.state != copy.state and not self._rules.is_round_end(event):
            copy.quiet_rounds = 0
        phase = self._rules.phase_of(copy.state)
        for recipient, mail in reaction.mail:
            if recipient in self._lies:
                self._tell(copy, self._hearers[recipient], mail, phase, number)
            for other in self._copies:  # Liars collude: the copies of one side hear each other.
                if other.node == recipient and other.side == copy.side:
                    other.inbox.append(mail)
        copy.state = reaction.state
        return True

    def _tell(self, copy: _Copy, node: int, lie: int, phase: Hashable, number: int) -> None:
        delay = 0
        if self.side_of(node, phase) != copy.side:
            delay = self.draws.choose(("lie", phase, copy.side, node), _DELAYS)
        received = self._rules.events.values[lie]
        assert isinstance(received, Received)
        if delay != _NEVER and self._is_within_bounds(received.message):
            self._lies[node].append((number + self._pace + delay, lie))

    def _is_within_bounds(self, message: Message) -> bool:
        """Return whether the question lets a liar send what a copy may only have passed on."""
        instance = self._instance
        if instance.adversary_labels is not None and isinstance(message, LABEL_MESSAGES):
            labels = (getattr(message, name) for name in LABELS_IN[type(message)])
            if any(label_of(label) >= instance.labels for label in labels):
                return False
        if instance.adversary_evidence is not None:
            if not all(piece in self._allowed_evidence for piece in _evidence_in(message)):
                return False
        return not self._run.exceeds_ballot_limit(message)

    @cached_property
    def _allowed_evidence(self) -> set[Hashable]:
        instance, allowed = self._instance, set[Hashable]()
        for sample in range(len(instance.predicted)):
            if instance.config.has_broadcast:
                allowed.update(BroadcastAdversary(instance).predictions(sample))
            else:
                every = EvidenceAdversary(instance).evidence(sample)
                allowed.update(islice(every, instance.adversary_evidence))
        return allowed


def _evidence_in(message: Message) -> Iterator[Hashable]:
    """Yield the pieces of evidence in ``message``, as ``adversary_evidence`` counts them."""
    if isinstance(message, Relay):
        yield message.prediction
    for part in message, getattr(message, "lock", None):
        if (evidence := getattr(part, "evidence", None)) is not None:
            yield evidence

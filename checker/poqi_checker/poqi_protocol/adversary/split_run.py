"""The run of liars who split the nodes (:mod:`.splitting`), over a whole sequence of samples.

The run is played on the protocol's code in lock-step rounds, and :class:`.Execution` can replay its
steps.  :meth:`SplitRun.decisions` plays a situation once, and then repeats its outcome.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from poqi_checker.instance import Pattern, faulty_in
from poqi_checker.poqi_protocol.adversary.splitting import Split, SplittingLiars
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.prediction import Label, Prediction
from poqi_core.node.early_messages import can_affect
from poqi_core.node.state import EMPTY_LOG, NodeState, awaited_sample, initial, waiting_for
from poqi_core.node.step_outputs import Decided, IgnoredEvent, Send
from poqi_core.protocols.published import rewarded
from poqi_core.protocols.rules import penalised
from poqi_core.protocols.running_timers import time_out
from poqi_core.runs.run import Delivery
from poqi_core.step import step
from poqi_traces.effects import has_effect

type Scores = Callable[[int, int], Prediction]
"""``(sample, node)`` -> what the node's model answers; samples count from the attack's first."""

_ROUNDS_OF_A_VIEW = 10
"""More rounds than a view takes.  Edited rules may never come to rest."""


class _Situation(NamedTuple):
    """All that matters for the next decision, if all nodes begin a sample in the same view.

    Attributes:
        leads: by how many samples each honest node is ahead of the first.
        labels: for each honest node, the first of them that predicts the same label.
    """

    primary: int
    victim: int | None
    leads: tuple[int, ...]
    labels: tuple[int, ...]


class _Outcome(NamedTuple):
    """The nodes reject ``rejections`` primaries, and then all decide the label of ``proposer``."""

    rejections: int
    proposer: int


class SplitRun:
    """A run in which the liars split a node off as soon as they can.

    Attributes:
        decided: honest node -> sample -> the label that it has decided.
    """

    def __init__(
        self,
        config: Config,
        predicted: Sequence[Pattern],
        start_view: int,
        split: Split,
        scores: Scores | None = None,
    ) -> None:
        """Prepare the run; the liars are None in each pattern of ``predicted``."""
        self._config = config = replace(config, samples=len(predicted))
        self._predicted, self._scores = predicted, scores
        honest = [node for node, label in enumerate(predicted[0]) if label is not None]
        self._states = {node: initial(config, node, start_view) for node in honest}
        labels = {label for pattern in predicted for label in pattern if label is not None}
        self._liars = SplittingLiars(config, faulty_in(predicted[0]), sorted(labels), split)
        self._sent: dict[int, list[Received]] = defaultdict(list)
        self._round = -1
        self._steps: list[Delivery] = []
        self.decided: dict[int, dict[int, Label]] = {node: {} for node in honest}

    @property
    def victim(self) -> int | None:
        """The node that the liars have split off last; None before the first split."""
        return self._liars.victim

    def steps(self) -> Iterator[Delivery]:
        """Play the run to its end, and yield its steps."""
        while self._play_round():
            yield from self._steps

    def decisions(self) -> dict[int, dict[int, Label]]:
        """Play the run to its end without its steps, and return :attr:`decided`."""
        known: dict[_Situation, _Outcome] = {}
        while True:
            situation, before = self._situation(), dict(self._states)
            if situation in known:
                self._repeat(known[situation])
                continue
            while (goes_on := self._play_round()) and self._situation() is None:
                pass
            if not goes_on:
                return self.decided
            if situation and situation.victim == self._liars.victim:
                if (outcome := self._outcome_since(before)) is not None:
                    known[situation] = outcome

    def _situation(self) -> _Situation | None:
        """Return the situation; None unless all nodes begin a sample with nothing left to do."""
        if self._config.readings.reward_when != "decided":
            return None  # A rejected primary can be rewarded first, which no outcome records.
        states = [*self._states.values()]
        first = states[0]
        # A primary that the others obey decides, and gets its next sample, a round before them.
        if sum(state.prediction is not None for state in states) > 1:
            return None
        for state in states:
            # The last sample leaves other states behind.
            if state.log != EMPTY_LOG or self._config.is_last(state.sample + 1):
                return None
            if state.view != first.view or state.opened != state.view or state.conflicts:
                return None
            if any(can_affect(self._config, state, one.message) for one in self._sent[state.node]):
                return None
        labels = [self._label(state) for state in states]
        return _Situation(
            self._config.primary(first.view),
            self._liars.victim,
            tuple(state.sample - first.sample for state in states),
            tuple(map(labels.index, labels)),
        )

    def _outcome_since(self, before: Mapping[int, NodeState]) -> _Outcome | None:
        """Return the outcome that has led from ``before`` to the present states; None if none."""
        first = next(iter(before.values()))
        rejections = self._states[first.node].view - first.view - 1
        for node, state in self._states.items():
            if self._after(before[node], rejections) != state._replace(prediction=None):
                return None
        decided = {self.decided[node].get(state.sample) for node, state in before.items()}
        proposers = (node for node, state in before.items() if {self._label(state)} == decided)
        return next((_Outcome(rejections, node) for node in proposers), None)

    def _repeat(self, outcome: _Outcome) -> None:
        label = self._label(self._states[outcome.proposer])
        for node, state in self._states.items():
            self.decided[node][state.sample] = label
            self._states[node] = self._after(state, outcome.rejections)

    def _after(self, state: NodeState, rejections: int) -> NodeState:
        """Return the state of a node that has rejected so many primaries, and then decided."""
        config, rewards, last = self._config, [*state.rewards], state.view + rejections
        for primary in map(config.primary, range(state.view, last)):
            rewards[primary] = penalised(rewards[primary])
        accepted = config.primary(last)
        rewards[accepted] = rewarded(config, rewards[accepted])
        return waiting_for(config, state._replace(rewards=(*rewards,)), state.sample + 1, last + 1)

    def _label(self, state: NodeState) -> Label:
        label = self._predicted[state.sample][state.node]
        assert label is not None
        return label

    def _play_round(self) -> bool:
        """Play the next round; return False if nothing happens in it."""
        self._round += 1
        arriving, self._sent, self._steps = self._sent, defaultdict(list), []
        for node in self._states:
            self._classify(node)
        timers = {} if self._steps else self._expiring(arriving)
        # Lies come first, so that a trace which ends in this round has them all.
        for node, lie in self._liars.lies(self._round, self._states):
            if self._deliver(node, lie):
                arriving[node].append(lie)
        for node in self._states:
            self._receive(node, arriving[node])
        for node, timer in timers.items():
            self._deliver(node, timer)
        views = len(self._predicted) * self._config.conflict_after
        goes_on = bool(self._steps) or self._liars.have_more
        return goes_on and self._round < _ROUNDS_OF_A_VIEW * views

    def _expiring(self, arriving: Mapping[int, list[Received]]) -> dict[int, Event]:
        """Return the timer of each node, unless a message of an honest node has an effect now."""
        config, states = self._config, self._states
        if not config.has_timers or any(
            has_effect(state, *step(config, state, event))
            for node, state in states.items()
            for event in arriving[node]
            if event.sender in states
        ):
            return {}
        return {node: time_out(config, state) for node, state in states.items()}

    def _classify(self, node: int) -> None:
        sample = awaited_sample(self._states[node])
        if sample is not None and sample < len(self._predicted):
            label = self._predicted[sample][node]
            assert label is not None
            own = label if self._scores is None else self._scores(sample, node)
            self._deliver(node, Sample(sample, own))

    def _receive(self, node: int, events: list[Received]) -> None:
        """Deliver the messages of this round; those that stay too early arrive in the next."""
        while events:
            early = [
                event
                for event in events
                if can_affect(self._config, self._states[node], event.message)
                and self._deliver(node, event)
            ]
            if len(early) == len(events):
                self._sent[node] += early
                return
            events = early

    def _deliver(self, node: int, event: Event) -> bool:
        """Take a step, and return whether ``event`` came too early."""
        self._states[node], outputs = step(self._config, self._states[node], event)
        if isinstance(outputs[0], IgnoredEvent):
            return outputs[0].reason.waits
        self._steps.append(Delivery(node, event, self._round))
        for output in outputs:
            if isinstance(output, Send):
                self._liars.overhear(self._round, node, output.message)
                received = Received(node, output.message)
                for recipient in output.recipients:
                    self._sent[recipient].append(received)
            elif isinstance(output, Decided):
                self.decided[node].setdefault(output.sample, output.label)
        return False

"""An attack on the published protocol over a whole sequence of samples: one node runs ahead.

The liars *split* the nodes in one view: they let one honest node, the *victim*, decide, and the
others reject the primary.  From then on the victim is one sample ahead in every view, and the liars
only help each view to its end.  Messages name no sample, so the victim counts the others' commits
towards its own sample.

The run is played on the protocol's code in lock-step rounds, and :class:`.Execution` can replay its
steps.  :meth:`RunAhead.decisions` plays a situation once, and then repeats its outcome.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import NamedTuple, TypeAlias

from poqi_checker.instance import Pattern, faulty_in
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    Commit,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import Label, Prediction, Softmax, label_of
from poqi_core.node.state import NodeState, awaited_sample, finished, initial, waiting_for
from poqi_core.node.step_outputs import Decided, IgnoredEvent, Send
from poqi_core.protocols.rules import EARNED, penalised
from poqi_core.runs.run import Delivery
from poqi_core.step import step

Scores: TypeAlias = Callable[[int, int], Prediction]
"""``(sample, node)`` -> what the node's model answers; samples count from the attack's first."""

_Lie: TypeAlias = tuple[int, Received]
"""The recipient of a liar's message, and the message."""

_NO_REWARD = Fraction(0)
"""The reward that liars name; no rule reads it."""

_ROUNDS_OF_A_VIEW = 10
"""More rounds than a view takes.  Edited rules may never come to rest."""


def splitting_primaries(config: Config, pattern: Pattern) -> list[int]:
    """Return the nodes in whose view the liars can split nodes that predict ``pattern``."""
    liars = faulty_in(pattern)
    # The run has no timers, and is of no use if messages name their sample.
    if not liars or config.has_timers or config.names_samples:
        return []
    votes = Counter(label for label in pattern if label is not None)
    found = []
    for primary, label in enumerate(pattern):
        voters = max(votes.values()) if label is None else votes[label]
        if _can_split(config, votes.total(), voters, len(liars), is_liar=label is None):
            found.append(primary)
    return found


def _can_split(config: Config, honest: int, voters: int, liars: int, *, is_liar: bool) -> bool:
    """Return whether a view can both decide and reject; ``voters`` have the primary's label."""
    if honest < 2 or voters + liars < config.quorum:
        return False
    if is_liar:  # It proposes the label to no more nodes than a quorum needs, and cannot vote.
        return honest - max(0, config.quorum - liars) + liars - 1 >= config.objections_needed
    return honest - voters < config.objections_needed <= honest - voters + liars


def certain(own: Prediction) -> Prediction:
    """Return a liar's prediction of this label; a primary with a vector takes only vectors."""
    if not isinstance(own, Softmax):
        return own
    return Softmax(own.label, tuple(float(at == own.label) for at in range(len(own.vector))))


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


class RunAhead:
    """A run in which the liars let a node go ahead as soon as they can.

    Attributes:
        decided: honest node -> sample -> the label that it has decided.
    """

    def __init__(
        self,
        config: Config,
        predicted: Sequence[Pattern],
        start_view: int,
        scores: Scores | None = None,
    ) -> None:
        """Prepare the run; the liars are None in each pattern of ``predicted``."""
        self._config = config = replace(config, samples=len(predicted))
        self._predicted, self._scores = predicted, scores
        honest = [node for node, label in enumerate(predicted[0]) if label is not None]
        self._states = {node: initial(config, node, start_view) for node in honest}
        labels = {label for pattern in predicted for label in pattern if label is not None}
        self._liars = _Liars(config, faulty_in(predicted[0]), sorted(labels))
        self._sent: dict[int, list[Received]] = defaultdict(list)
        self._round = -1
        self._steps: list[Delivery] = []
        self.decided: dict[int, dict[int, Label]] = {node: {} for node in honest}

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
        states = [*self._states.values()]
        first = states[0]
        for state in states:
            # The last sample leaves other states behind.
            if state.prediction is not None or self._config.is_last(state.sample + 1):
                return None
            if state.view != first.view or state.conflicts:
                return None
            if not all(_is_stale(event.message, state) for event in self._sent[state.node]):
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
        if any(self._after(before[node], rejections) != self._states[node] for node in before):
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
        rewards[config.primary(last)] += EARNED
        return waiting_for(config, state._replace(rewards=(*rewards,)), state.sample + 1, last + 1)

    def _label(self, state: NodeState) -> Label:
        label = self._predicted[state.sample][state.node]
        assert label is not None
        return label

    def _play_round(self) -> bool:
        """Play the next round; return False if nothing happens in it."""
        self._round += 1
        arriving, self._sent, self._steps = self._sent, defaultdict(list), []
        lies = defaultdict[int, list[Received]](list)
        for node in self._states:
            self._classify(node)
        for node, lie in self._liars.lies(self._states):
            lies[node].append(lie)
        for node in self._states:
            self._receive(node, [*lies[node], *arriving[node]])
        views = len(self._predicted) * self._config.conflict_after
        return bool(self._steps) and self._round < _ROUNDS_OF_A_VIEW * views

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
                if not _is_stale(event.message, self._states[node]) and self._deliver(node, event)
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
                self._liars.overhear(node, output.message)
                received = Received(node, output.message)
                for recipient in output.recipients:
                    self._sent[recipient].append(received)
            elif isinstance(output, Decided):
                self.decided[node].setdefault(output.sample, output.label)
        return False


def _is_stale(message: Message, state: NodeState) -> bool:
    return isinstance(message, LABEL_MESSAGES) and view_of(message) < state.view


@dataclass
class _Support:
    """How the liars help the label of a view to a quorum.

    Attributes:
        voters: the honest nodes that prepare the label.
        deciding: the nodes that get the liars' commits.
        last_lies: what the liars send before these commits, to split the nodes.
        prepare: the primary's prepare, from when it is sent until the liars have relayed it.
        commits: how many honest nodes have committed.
    """

    label: Label
    voters: Sequence[int]
    deciding: Sequence[int]
    last_lies: Sequence[_Lie] = ()
    prepare: Prepare | None = None
    commits: int = 0


class _Liars:
    """The liars, who act in the lowest view that an honest node is in.

    Attributes:
        victim: the node that they let go ahead; None before the first split.
    """

    def __init__(self, config: Config, liars: Sequence[int], labels: Sequence[Label]) -> None:
        self._config, self._liars, self._labels = config, liars, labels
        self._view = -1
        self.victim: int | None = None
        self._support: _Support | None = None

    def overhear(self, sender: int, message: Message) -> None:
        """Note an honest node's message, which the liars can use from the next round on."""
        support = self._support
        if support is None:
            return
        if isinstance(message, Prepare) and (message.view, message.primary) == (self._view, sender):
            support.prepare = message
        elif isinstance(message, Commit) and message.view == self._view:
            support.commits += 1

    def lies(self, states: Mapping[int, NodeState]) -> list[_Lie]:
        """Return the liars' messages of a round."""
        active = [state for state in states.values() if not finished(self._config, state)]
        view = min((state.view for state in active), default=self._view)
        if view == self._view:
            return [*self._follow_view()]
        self._view, self._support = view, None
        return self._begin_view({one.node: one for one in active if one.view == view}, states)

    def _begin_view(
        self, present: Mapping[int, NodeState], states: Mapping[int, NodeState]
    ) -> list[_Lie]:
        own = {node: _prediction(state) for node, state in present.items()}
        labels = {node: label_of(prediction) for node, prediction in own.items()}
        behind = min(state.sample for state in states.values())
        is_ahead = self.victim is not None and states[self.victim].sample > behind
        primary = self._config.primary(self._view)
        if primary in self._liars:
            return self._propose(labels, wants_split=not is_ahead)
        if primary not in present:
            return self._objections(present)
        config, label, liars = self._config, labels[primary], len(self._liars)
        voters = [node for node in labels if labels[node] == label]
        is_outvoted = len(labels) - len(voters) >= config.objections_needed
        if is_outvoted or len(voters) + liars < config.quorum:
            return self._objections(present)
        if not is_ahead and _can_split(config, len(labels), len(voters), liars, is_liar=False):
            victim = self._choose_victim(labels, voters)
            others = [node for node in labels if node != victim]
            self._support = _Support(label, voters, [victim], self._objections(others))
        elif len(voters) < config.quorum:
            self._support = _Support(label, voters, [*labels])
        else:
            return []
        echo = certain(own[primary])
        return [
            (primary, Received(liar, NodePrediction(liar, echo, self._view)))
            for liar in self._liars
        ]

    def _propose(self, labels: Mapping[int, Label], *, wants_split: bool) -> list[_Lie]:
        """Begin a view whose primary is a liar."""
        config, liars, view = self._config, len(self._liars), self._view
        behind = [labels[node] for node in labels if node != self.victim] or [*labels.values()]
        label = Counter(behind).most_common(1)[0][0]
        voters = [node for node in labels if labels[node] == label]
        if wants_split and _can_split(config, len(labels), len(voters), liars, is_liar=True):
            voters = voters[: max(0, config.quorum - liars)]
            victim = self._choose_victim(labels, voters)
            others = [node for node in labels if node != victim]
            provoked = self._provocations({n: labels[n] for n in labels if n not in voters})
            support = _Support(label, voters, [victim], [*provoked, *self._objections(others)])
        elif len(voters) + liars < config.quorum or (wants_split and self._others_split(labels)):
            return [*self._provocations(labels), *self._objections(labels)]
        else:
            support = _Support(label, voters, [*labels])
        primary = config.primary(view)
        self._support = support
        support.prepare = Prepare(primary, label, label, view, _NO_REWARD)
        messages = PrePrepare(primary, label, view, _NO_REWARD), support.prepare
        return [(node, Received(primary, message)) for node in voters for message in messages]

    def _others_split(self, labels: Mapping[int, Label]) -> bool:
        """Return whether the view of an honest primary can split the nodes."""
        return any(
            _can_split(self._config, len(labels), voters, len(self._liars), is_liar=False)
            for voters in Counter(labels.values()).values()
        )

    def _choose_victim(self, labels: Mapping[int, Label], voters: Sequence[int]) -> int:
        """Keep the victim, or take a node that the others do not need for their quorum."""
        if self.victim is None or self.victim not in labels:
            self.victim = min(labels, key=lambda node: node in voters)
        return self.victim

    def _follow_view(self) -> Iterator[_Lie]:
        """Relay the primary's prepare, and complete the quorum of commits."""
        support = self._support
        if support is None:
            return
        if (prepare := support.prepare) is not None:
            support.prepare = None
            for liar in self._liars:
                if liar != prepare.primary:
                    yield from ((node, Received(liar, prepare)) for node in support.voters)
        if support.commits + len(self._liars) >= self._config.quorum:
            self._support = None
            yield from support.last_lies
            for liar in self._liars:
                commit = Commit(liar, support.label, support.label, self._view, _NO_REWARD)
                yield from ((node, Received(liar, commit)) for node in support.deciding)

    def _objections(self, nodes: Iterable[int]) -> list[_Lie]:
        """Return the liars' votes against the primary."""
        primary, view = self._config.primary(self._view), self._view + 1
        return [
            (node, Received(liar, ViewChange(liar, view, objection=True, reward=_NO_REWARD)))
            for node in nodes
            for liar in self._liars
            if liar != primary
        ]

    def _provocations(self, labels: Mapping[int, Label]) -> list[_Lie]:
        """Return a lying primary's proposals, against which the nodes in ``labels`` vote."""
        primary, found = self._config.primary(self._view), []
        for node, own in labels.items():
            other = next((label for label in self._labels if label != own), own)
            proposal = PrePrepare(primary, other, self._view, _NO_REWARD)
            found.append((node, Received(primary, proposal)))
        return found


def _prediction(state: NodeState) -> Prediction:
    own = state.prediction
    assert isinstance(own, int | Softmax), "a round begins with the samples that nodes wait for"
    return own

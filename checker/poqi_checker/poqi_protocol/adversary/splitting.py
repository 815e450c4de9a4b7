"""Liars who *split* the nodes of the published protocol: one view both decides and is rejected.

Afterwards one honest node, the *victim*, is at another sample than the others in every view, and
the liars only help each view to its end.  Messages name no sample, so the victim takes the others'
decision for that of its own sample.

The liars are *on time*: each of their messages arrives in the round in which that of an honest node
would.  Only to let a node go ahead do they vote late.  :mod:`.split_run` plays their run.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from fractions import Fraction
from typing import NamedTuple

from poqi_checker.instance import Pattern, faulty_in
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
)
from poqi_core.messages.prediction import Label, Prediction, Softmax, label_of
from poqi_core.node.state import NodeState, finished

type Lie = tuple[int, Received]
"""The recipient of a liar's message, and the message."""

_NO_REWARD = Fraction(0)
"""The reward that liars name; no rule reads it."""

_ANSWERS = 2
"""The rounds from the sending of a proposal to the arrival of predictions and votes."""

_RELAYS, _COMMITS, _DECISION = 2, 3, 4
"""The rounds from the sending of a prepare to the arrival of these messages."""


class Split(Enum):
    """The ways to split the nodes, the preferred one first."""

    BEHIND = "only the victim gets the liars' votes, and rejects a view in which the others decide"
    AHEAD = "the victim decides, and late votes make the others reject that view"


def splitting_primaries(config: Config, pattern: Pattern, split: Split) -> list[int]:
    """Return the nodes in whose view the liars can split nodes that predict ``pattern``."""
    liars = len(faulty_in(pattern))
    if not liars or config.uses_evidence or config.names_samples or config.collect is None:
        return []
    labels = {node: label for node, label in enumerate(pattern) if label is not None}
    return [
        primary
        for primary in range(config.nodes)
        if _victims(config, labels, liars, primary, split)
    ]


def _victims(
    config: Config, labels: Mapping[int, Label], liars: int, primary: int, split: Split
) -> list[int]:
    """Return the nodes that the liars can split off in the view of ``primary``, the best first."""
    is_liar = primary not in labels
    if len(labels) < 2 or (is_liar and (split is Split.BEHIND or config.has_timers)):
        return []
    label = _most_common(labels.values()) if is_liar else labels[primary]
    voters = [node for node in labels if labels[node] == label]
    if not _can_split(config, len(labels), len(voters), liars, is_liar=is_liar):
        return []
    if split is Split.BEHIND:
        # As the next primary, the victim would propose before the others have left this view.
        following = config.primary(primary + 1)
        return [node for node in labels if node not in voters and node != following]
    if config.readings.decide == "obey" and not is_liar:
        return [primary]  # No other node decides without all the others.
    needed = voters[: max(0, config.quorum - liars)] if is_liar else voters
    return sorted(labels, key=lambda node: node in needed)


def _can_split(config: Config, honest: int, voters: int, liars: int, *, is_liar: bool) -> bool:
    """Return whether a view can both decide and reject; ``voters`` have the primary's label."""
    if honest < 2 or voters + liars < config.quorum:
        return False
    if is_liar:  # It proposes the label to no more nodes than a quorum needs, and cannot vote.
        return honest - max(0, config.quorum - liars) + liars - 1 >= config.objections_needed
    return honest - voters < config.objections_needed <= honest - voters + liars


def _most_common(labels: Iterable[Label]) -> Label:
    return Counter(labels).most_common(1)[0][0]


def certain(own: Prediction) -> Prediction:
    """Return a liar's prediction of this label; a primary with a vector takes only vectors."""
    if not isinstance(own, Softmax):
        return own
    return Softmax(own.label, tuple(float(at == own.label) for at in range(len(own.vector))))


class _Support(NamedTuple):
    """How the liars help the label of a view to a quorum.

    Attributes:
        voters: the honest nodes that prepare the label.
        deciding: the nodes that the liars help to decide.
        late_lies: what the liars send just before their commits, to let a node go ahead.
    """

    label: Label
    voters: Sequence[int]
    deciding: Sequence[int]
    late_lies: Sequence[Lie] = ()


class SplittingLiars:
    """The liars, who act in the lowest view that an honest node is in.

    Attributes:
        victim: the node that they have split off; None before the first split.
    """

    def __init__(
        self, config: Config, liars: Sequence[int], labels: Sequence[Label], split: Split
    ) -> None:
        """Prepare the ``liars``; ``labels`` are those that they can propose."""
        self._config = config
        self._liars = liars
        self._labels = labels
        self._split = split
        self.victim: int | None = None
        self._view = -1
        self._support: _Support | None = None
        self._proposed_in: dict[int, int] = {}
        """View -> the round in which its honest primary has proposed."""
        self._due: dict[int, list[Lie]] = defaultdict(list)
        """Round -> the lies that arrive in it."""

    @property
    def have_more(self) -> bool:
        """True if some lie is still to arrive."""
        return any(self._due.values())

    def overhear(self, number: int, sender: int, message: Message) -> None:
        """Note a message that an honest node sends in the round ``number``."""
        if isinstance(message, PrePrepare):
            self._proposed_in[message.view] = number
        elif isinstance(message, Prepare) and message.primary == sender:
            if message.view == self._view:
                self._follow(message, number)

    def lies(self, number: int, states: Mapping[int, NodeState]) -> list[Lie]:
        """Return what arrives in the round ``number``; the nodes have taken their samples."""
        active = [state for state in states.values() if not finished(self._config, state)]
        view = min((state.view for state in active), default=self._view)
        if view != self._view:
            self._view = view
            self._support = None
            self._due.clear()
            present = {state.node: state for state in active if state.view == view}
            self._begin_view(number, present, self._wants_split(states))
        return self._due.pop(number, [])

    def _wants_split(self, states: Mapping[int, NodeState]) -> bool:
        """Return whether there is no victim yet, or it is no longer out of step."""
        if self.victim is None:
            return True
        extreme = max if self._split is Split.BEHIND else min
        return states[self.victim].sample == extreme(state.sample for state in states.values())

    def _begin_view(self, number: int, present: Mapping[int, NodeState], wants_split: bool) -> None:
        labels = {node: label_of(_prediction(state)) for node, state in present.items()}
        primary = self._config.primary(self._view)
        if primary in present:
            arrival = max(number, self._proposed_in.pop(self._view, number) + _ANSWERS)
            self._due[arrival] += self._answers(labels, _prediction(present[primary]), wants_split)
        elif primary not in self._liars:
            # It has finished or gone on, so no proposal comes that a vote could answer in time.
            self._due[number] += self._objections(labels if self._split is Split.AHEAD else ())
        elif self._config.has_timers:
            # Timers expire in each round in which no honest message arrives.  So they would end the
            # view of a lying primary that is on time, and it may as well be silent.
            return
        elif self._split is Split.BEHIND:
            self._lead(number, labels, _most_common(labels.values()))
        else:
            self._lead_ahead(number, labels, wants_split)

    def _answers(
        self, labels: Mapping[int, Label], own: Prediction, wants_split: bool
    ) -> list[Lie]:
        """Return the answers to an honest primary that predicts ``own``."""
        config, primary = self._config, self._config.primary(self._view)
        voters = [node for node in labels if labels[node] == labels[primary]]
        is_outvoted = len(labels) - len(voters) >= config.objections_needed
        if is_outvoted or len(voters) + len(self._liars) < config.quorum:
            return self._objections(labels)
        votes: list[Lie] = []
        victim = self._choose_victim(labels) if wants_split else None
        others = [node for node in labels if node != victim]
        if victim is None and len(voters) >= config.quorum:
            return []
        if victim is not None and self._split is Split.AHEAD:
            self._support = _Support(labels[primary], voters, [victim], self._objections(others))
        else:
            self._support = _Support(labels[primary], voters, others)
            votes = self._objections(labels.keys() - others)
        predictions = (NodePrediction(liar, certain(own), self._view) for liar in self._liars)
        return [*((primary, Received(echo.node, echo)) for echo in predictions), *votes]

    def _lead(self, number: int, labels: Mapping[int, Label], label: Label) -> None:
        """Let a lying primary propose ``label``, which arrives in the round ``number``."""
        config = self._config
        voters = [node for node in labels if labels[node] == label]
        if len(voters) + len(self._liars) < config.quorum:
            self._due[number] += self._proposals(dict.fromkeys(labels, label))
            self._due[number + 1] += self._objections(labels)
            return
        is_outvoted = len(labels) - len(voters) >= config.objections_needed
        self._propose(number, voters if is_outvoted else labels, _Support(label, voters, [*labels]))

    def _lead_ahead(self, number: int, labels: Mapping[int, Label], wants_split: bool) -> None:
        """Let a lying primary split the nodes, or else give way to an honest one that can."""
        config, liars = self._config, len(self._liars)
        in_step = [labels[node] for node in labels if node != self.victim]
        label = _most_common(labels.values() if wants_split or not in_step else in_step)
        voters = [node for node in labels if labels[node] == label]
        victim = self._choose_victim(labels) if wants_split else None
        can_split_later = wants_split and any(
            _victims(config, labels, liars, primary, Split.AHEAD) for primary in labels
        )
        if victim is not None:
            voters = voters[: max(0, config.quorum - liars)]
            provoked = {node: labels[node] for node in labels if node not in voters}
            votes = self._objections(node for node in labels if node != victim)
            late_lies = [*self._provocations(provoked), *votes]
            self._propose(number, voters, _Support(label, voters, [victim], late_lies))
        elif can_split_later or len(voters) + liars < config.quorum:
            self._due[number] += self._provocations(labels)
            self._due[number + 1] += self._objections(labels)
        else:
            self._lead(number, labels, label)

    def _propose(self, number: int, nodes: Iterable[int], support: _Support) -> None:
        """Plan a lying primary's proposal to ``nodes``, and all that leads to its decision."""
        primary = self._config.primary(self._view)
        prepare = Prepare(primary, support.label, support.label, self._view, _NO_REWARD)
        self._support = support
        self._due[number] += self._proposals(dict.fromkeys(nodes, support.label))
        # The prepare is sent when the predictions are back, a round after the proposal has arrived.
        self._due[number + 2] += ((node, Received(primary, prepare)) for node in support.voters)
        self._follow(prepare, number + 1)

    def _choose_victim(self, labels: Mapping[int, Label]) -> int | None:
        """Return the node to split off in this view, if possible the same as before; else None."""
        primary = self._config.primary(self._view)
        victims = _victims(self._config, labels, len(self._liars), primary, self._split)
        if not victims:
            return None
        if self.victim not in victims:
            self.victim = victims[0]
        return self.victim

    def _follow(self, prepare: Prepare, number: int) -> None:
        """Relay the prepare that the primary sends in the round ``number``, and commit."""
        support, primary = self._support, prepare.primary
        if support is None:
            return
        for liar in self._liars:
            if liar != primary:
                relay = Received(liar, prepare)
                self._due[number + _RELAYS] += ((node, relay) for node in support.voters)
        self._due[number + _COMMITS] += support.late_lies
        obeys = self._config.readings.decide == "obey"
        if obeys and primary in self._liars:
            decision = Received(primary, Decision(primary, support.label, self._view))
            self._due[number + _DECISION] += ((node, decision) for node in support.deciding)
            return
        for liar in self._liars:
            commit = Commit(liar, support.label, support.label, self._view, _NO_REWARD)
            counting = [primary] if obeys else support.deciding
            self._due[number + _COMMITS] += ((node, Received(liar, commit)) for node in counting)

    def _objections(self, nodes: Iterable[int]) -> list[Lie]:
        """Return the liars' votes against the primary."""
        primary, view = self._config.primary(self._view), self._view + 1
        return [
            (node, Received(liar, ViewChange(liar, view, objection=True, reward=_NO_REWARD)))
            for node in nodes
            for liar in self._liars
            if liar != primary
        ]

    def _provocations(self, labels: Mapping[int, Label]) -> list[Lie]:
        """Return a lying primary's proposals, against which the nodes in ``labels`` vote."""
        others = {
            node: next((label for label in self._labels if label != own), own)
            for node, own in labels.items()
        }
        return self._proposals(others)

    def _proposals(self, proposed: Mapping[int, Label]) -> list[Lie]:
        """Return a lying primary's proposal of a label to each node in ``proposed``."""
        primary = self._config.primary(self._view)
        return [
            (node, Received(primary, PrePrepare(primary, label, self._view, _NO_REWARD)))
            for node, label in proposed.items()
        ]


def _prediction(state: NodeState) -> Prediction:
    own = state.prediction
    assert isinstance(own, int | Softmax), "a round begins with the samples that nodes wait for"
    return own

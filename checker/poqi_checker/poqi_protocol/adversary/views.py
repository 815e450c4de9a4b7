"""The adversary of the published protocol, which goes view by view.

Liars can often choose for each node whether it decides, rejects the primary, or stays behind.  A
typical run splits the nodes at its first decision.  Then nodes of different samples meet in the
next view, and the liars help them all to decide.
"""

from collections.abc import Iterator, Mapping
from enum import Enum
from random import Random
from statistics import mode
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import views_to_misuse
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary, Timing
from poqi_checker.poqi_protocol.assumptions.added_messages import ADDED_IN_VIEWS, message_of
from poqi_checker.poqi_protocol.assumptions.open_fields import draw_variant
from poqi_checker.poqi_protocol.assumptions.other_views import proposal_for
from poqi_core.messages.events import Received
from poqi_core.messages.message_content import MessageContent, is_from_primary, number_of_labels
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    Commit,
    Decision,
    LabelMessage,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import Label, label_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Decided, Send
from poqi_core.runs.possible_events import ExecutedStep


class _Aim(Enum):
    """What the liars want of a view."""

    DECIDE = "all nodes decide"
    REJECT = "all nodes reject the primary"
    SPLIT = "some nodes decide, and the others reject the primary"
    NOTHING = "the liars are silent"


class _Theme(NamedTuple):
    """The aims of a run: one until a node has decided, and those from which each later view draws.

    Attributes:
        neglects: True if one node hears no lie until the others are at rest, and then catches up.
    """

    first: _Aim
    later: tuple[_Aim, ...]
    neglects: bool = False


_THEMES = (
    *[_Theme(_Aim.SPLIT, (_Aim.DECIDE,))] * 3,
    _Theme(_Aim.SPLIT, tuple(_Aim)),
    _Theme(_Aim.REJECT, (_Aim.REJECT,)),
    _Theme(_Aim.REJECT, (_Aim.REJECT,), neglects=True),
    _Theme(_Aim.DECIDE, (_Aim.DECIDE, _Aim.REJECT), neglects=True),
    _Theme(_Aim.NOTHING, tuple(_Aim)),
)

_WITH_OTHER_VIEWS = 0.7
"""The share of runs in which liars propose for other views, if the rules heed such proposals."""


class _Plan(NamedTuple):
    """What happens in one view.

    Attributes:
        deciding: the nodes that get the liars' commits.
        rejecting: the nodes that get the liars' votes against the primary.
        proposed: node -> what a lying primary proposes to it; the node's own label if missing.
        told: node -> any label, for a prepare's final decision or a primary's word.
        late: kind of message -> the nodes that it reaches late in the asynchronous network.
        added: node -> what it is told in the types of messages that an edit has added.
    """

    aim: _Aim
    deciding: frozenset[int]
    rejecting: frozenset[int]
    proposed: Mapping[int, Label]
    told: Mapping[int, Label]
    late: Mapping[type[LabelMessage], list[int]]
    added: Mapping[int, list[MessageContent]]


class ViewAdversary(Adversary):
    """Liars that lead each node to its own end of a view."""

    def __init__(self, instance: Instance, inputs: Inputs, random: Random) -> None:
        super().__init__(instance, inputs, random)
        self._theme = random.choice(_THEMES)
        # Lies in all views cost N times as much as in a few, so with many nodes they are rarer.
        is_long = random.random() < 10 / self.config.nodes
        self._last_view = instance.last_view if is_long else instance.start_view + 1
        self._neglected = random.choice(instance.honest) if self._theme.neglects else None
        self._has_relented = self._has_decided = False
        self._plans: dict[int, _Plan] = {}
        self._committed: dict[int, dict[Label, None]] = {}
        """View -> the labels that honest nodes have committed in it."""
        views = views_to_misuse(instance)
        self._views_to_misuse = views if views and random.random() < _WITH_OTHER_VIEWS else []

    def observe(self, executed: ExecutedStep) -> None:
        """Note the commits, which the liars can complete, and the first decision."""
        for output in executed.outputs:
            self._has_decided |= isinstance(output, Decided)
            if isinstance(output, Send) and isinstance(commit := output.message, Commit):
                self._committed.setdefault(commit.view, {})[label_of(commit.final)] = None

    def relent(self, states: Mapping[int, NodeState]) -> bool:
        """From now on, tell every node all lies."""
        had_relented, self._has_relented = self._has_relented, True
        return not had_relented

    def arrival(self, state: NodeState, message: Message) -> Timing:
        """Let some kinds of messages reach some nodes late."""
        assert isinstance(message, LABEL_MESSAGES)
        late = self._plan(view_of(message), state).late.get(type(message), ())
        return Timing.LATE if state.node in late else Timing.NOW

    def lies(self, state: NodeState) -> Iterator[Received]:
        """Yield the lies about the node's view, and the proposals of other views."""
        primary = self.config.primary(state.view)
        about = primary, state.view, self.config.named(state.sample)
        for content in self._contents(state) if state.view <= self._last_view else ():
            # Honest nodes of edited rules may have committed None.
            if all(label is not None and label < self.instance.labels for label in content.labels):
                for liar in self.liars:
                    if liar == primary or not is_from_primary(content.form):
                        lie = message_of(content, liar, *about)
                        yield Received(liar, draw_variant(lie, self.random))
            if content.form is ViewChange:
                yield from self._provocations(state)

    def _provocations(self, state: NodeState) -> Iterator[Received]:
        """Yield proposals of other views, so that the node joins the liars' votes."""
        own = self.instance.predicted_by_honest[state.sample][state.node]
        labels = [label for label in range(self.instance.labels) if label != own]
        views = [view for view in self._views_to_misuse if view != state.view]
        if labels and views:
            view, label = self.random.choice(views), self.random.choice(labels)
            yield proposal_for(self.config, view, label, state.sample)

    def _contents(self, state: NodeState) -> Iterator[MessageContent]:
        plan, node, is_free = self._plan(state.view, state), state.node, self._has_relented
        if not is_free and (node == self._neglected or plan.aim is _Aim.NOTHING):
            return
        own, told = self.instance.predicted_by_honest[state.sample][node], plan.told[node]
        yield MessageContent(PrePrepare, (plan.proposed.get(node, own),))
        if is_free or plan.aim is not _Aim.REJECT:
            yield MessageContent(NodePrediction, (own,))
            for final in dict.fromkeys((told, own)):
                yield MessageContent(Prepare, (own, final))
        if is_free or node in plan.deciding:
            for label in self._committed.get(state.view, {}) | {told: None}:
                yield MessageContent(Commit, (label,))
            for label in dict.fromkeys((told, own)):
                yield MessageContent(Decision, (label,))
        yield from plan.added[node]
        # A node that leaves before its commit would keep the others from deciding.
        has_helped = plan.aim is not _Aim.SPLIT or state.log.committed or state.log.objected
        if is_free or (node in plan.rejecting and has_helped):
            yield MessageContent(ViewChange, (told,) * number_of_labels(ViewChange), objects=True)

    def _plan(self, view: int, state: NodeState) -> _Plan:
        """Return the plan for ``view``; a new one is made for the sample of ``state``."""
        if view not in self._plans:
            theme, rows = self._theme, self.instance.predicted_by_honest
            aim = self.random.choice(theme.later) if self._has_decided else theme.first
            # Liars that can have any primary rejected wait for a view of their own, whose reward
            # gives them the conflict sample.
            waits = self._views_to_misuse and view not in self._views_to_misuse
            if aim is _Aim.REJECT and state.sample and not (self._theme.neglects or waits):
                aim = _Aim.DECIDE  # A conflict sample gets its label with the next decision.
            predicted = rows[min(state.sample, len(rows) - 1)]
            own = predicted.get(self.config.primary(view))
            voters = sum(label == own for label in predicted.values()) + len(self.liars)
            if aim is _Aim.SPLIT and own is not None and voters < self.config.quorum:
                aim = _Aim.REJECT  # No node can decide, so the split waits for the next primary.
            self._plans[view] = self._draw_plan(aim, predicted)
        return self._plans[view]

    def _draw_plan(self, aim: _Aim, predicted: Mapping[int, Label]) -> _Plan:
        random, honest, labels = self.random, self.instance.honest, self.instance.labels
        usual = mode(predicted.values())
        deciding = frozenset(honest if aim is _Aim.DECIDE else ())
        if aim is _Aim.SPLIT:
            # If a dissenter goes ahead, those who stay behind can still form a quorum.
            dissenters = [node for node in honest if predicted[node] != usual] or list(honest)
            deciding = frozenset(random.choice((self.some(dissenters, 1), self.some(honest, 1))))
        told = {node: random.randrange(labels) for node in honest}
        proposed = dict.fromkeys(honest, usual)
        if aim is _Aim.REJECT:
            proposed = {
                node: (own + random.randrange(1, max(2, labels))) % labels
                for node, own in predicted.items()
            }
        elif random.random() < 0.3:
            proposed = {}
        elif random.random() < 0.3:
            proposed |= {node: told[node] for node in self.some(honest)}
        late = {kind: self.some(honest, 1) for kind in LABEL_MESSAGES if random.random() < 0.2}
        rejecting = frozenset(honest) - deciding
        added: dict[int, list[MessageContent]] = {node: [] for node in honest}
        for form in ADDED_IN_VIEWS:
            # The plan does not know what the type is for, so it may serve either end of the view.
            said = random.choice((predicted, told, dict.fromkeys(honest, usual)))
            objects = "objection" in form.__slots__ and random.random() < 0.5
            for node in random.choice((honest, deciding, rejecting, self.some(honest))):
                content = MessageContent(form, (said[node],) * number_of_labels(form), objects)
                added[node].append(content)
        return _Plan(aim, deciding, rejecting, proposed, told, late, added)

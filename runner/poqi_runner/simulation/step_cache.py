"""Cache of node steps by state and event, cleared when it is full.

A node's step is determined by its state and the event.  But some parts of a state hardly ever
repeat: rewards, proposed labels, and conflict samples (samples for which all proposals were
rejected).  So the cache is keyed on states without these parts (:class:`CachedState`).  Each node
keeps them separately (:class:`UncachedState`), and each cached step records how it changes them
(:class:`Change`).

The few steps that depend on rewards or conflict samples are recomputed by :mod:`poqi_core` each
time.

All else being equal, nodes behave the same for sample 705 as for sample 5.  So the caches number
samples, views and labels from 0 (:class:`Renumbering`).
"""

from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import NamedTuple, TypeAlias

from poqi_core import Config, Label, NodeState, initial, step
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import LABEL_MESSAGES, LABELS_IN, Evidence, Message
from poqi_core.messages.prediction import ABSTAINS, label_of
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Decided, DecisionRule, Output, Rejected, Send, Settled
from poqi_core.protocols.published import keep_conflict, resolve_conflict
from poqi_core.protocols.rules import penalised

ABOVE_ALL_LABELS = 1 << 20
"""Number that is higher than every index in :attr:`Renumbering.labels`."""


# Renumbering preserves behaviour, because the protocol compares labels only with labels, and
# samples only with samples.  It uses views only to determine the primary.  Where the order of the
# labels breaks a tie, the new numbers keep that order.
class Renumbering:
    """Translation of real samples, views and labels to small numbers, and back.

    The simulation's caches store only the small numbers, so that one entry serves many samples.

    Attributes:
        sample: the real sample that is numbered 0 in the caches.
        view: the real view that is numbered 0.  Node 0 is its primary.
        labels: the real labels.  The caches store each label as its index in this list.
        end_of_sent_labels: a position in ``labels``; no node has sent any label from this position
            on.  The value is :data:`ABOVE_ALL_LABELS` while it is unknown which labels are sent.
    """

    def __init__(self) -> None:
        self.sample = 0
        self.view = 0
        self.labels: list[Label] = []
        self.end_of_sent_labels = ABOVE_ALL_LABELS

    def index(self, label: Label) -> int:
        """Return the index of ``label`` in :attr:`labels`; -1 (no answer) stays -1."""
        return label if label == ABSTAINS else self.labels.index(label)

    def label(self, index: int, own: Label) -> Label:
        """Return the real label for which ``index`` stands in a node's cached state.

        The method is the inverse of :meth:`index_in_state`.  ``own`` is the real label that the
        node itself predicts.
        """
        if index == ABSTAINS:
            return index
        if index >= ABOVE_ALL_LABELS:
            return index - ABOVE_ALL_LABELS
        # A label that nobody has sent is known only to the node whose network gives it.
        return self.labels[index] if index < self.end_of_sent_labels else own

    def index_in_state(self, label: Label, own: Label, own_index: int) -> int:
        """Return the index that stands for the real ``label`` in a node's cached state.

        ``own`` is the real label that the node itself predicts, and ``own_index`` is its index.
        """
        if label == own:
            return own_index
        sent = self.labels[: self.end_of_sent_labels]
        return sent.index(label) if label in sent else ABOVE_ALL_LABELS + label

    def decided(self, decided: Iterable[Decided], own: Label) -> list[Decided]:
        """Translate cached decisions back to real samples, labels and views.

        ``own`` is the label that the node's own network gives.
        """
        return [
            Decided(sample + self.sample, self.label(label, own), view + self.view, rule)
            for sample, label, view, rule in decided
        ]


def end_of_labels(message: Message) -> int:
    """Return one past the highest label in a message, or 0 if it contains no label.

    Messages of the repaired protocols always give :data:`ABOVE_ALL_LABELS`.
    """
    if not isinstance(message, LABEL_MESSAGES):
        return ABOVE_ALL_LABELS  # Repaired protocols can send the labels of all nodes at once.
    names = LABELS_IN[type(message)]
    return max((label_of(getattr(message, name)) + 1 for name in names), default=0)


MOST_STATES = 200_000
"""Number of states after which the cache is cleared, to save memory."""


class _PlaceholderReward(Fraction):
    """Stand-in for every reward in cached states, so that rewards do not affect the cache key."""

    def __hash__(self) -> int:  # type: ignore[override]
        return 0  # All placeholders are equal, and hashing a Fraction is slow.


# After a step, a reward minus this placeholder is the amount that the step added.
_PLACEHOLDER = _PlaceholderReward(1 << 64)
_HALVED = penalised(_PLACEHOLDER)


Earned: TypeAlias = tuple[tuple[int, Fraction | None], ...]
"""Reward changes as ``(node, amount added)`` pairs; the amount None means that the reward is
halved."""


class UncachedState(NamedTuple):
    """Parts of a node's state that the cache leaves out, because they hardly ever repeat."""

    rewards: tuple[Fraction, ...]
    """Rewards of all nodes, as this node counts them."""
    conflicts: tuple[Conflict, ...] = ()
    """Samples for which all proposals were rejected, to be decided later."""
    heard: tuple[Label | None, ...] = ()
    """For each node, the first label that it proposed for the current sample, or None."""
    rejected: int = 0
    """Number of proposals for the current sample that were rejected so far."""
    settled: Evidence = ()
    """Evidence agreed for the latest sample, or empty.  Its labels are indices in
    :attr:`Renumbering.labels`."""


class Change(NamedTuple):
    """Decisions that a step makes, and the step's effect on rewards and conflict samples.

    Cached states omit rewards and conflict samples (:class:`UncachedState`), so a cached step
    stores only how they change.
    """

    decided: tuple[Decided, ...] = ()
    settled: Evidence = ()
    """Evidence agreed in this step, or empty."""
    earned: Earned = ()
    begins_sample: bool = False
    """True if a new sample begins, which resets the proposed labels and the count of rejections."""
    heard: tuple[Label | None, ...] = ()
    """For each node, the label that it proposes in this step, or None.  May be empty if nothing is
    proposed."""
    rejected: int = 0
    """Number of proposals that are rejected in this step."""
    conflict: Conflict | None = None
    """The sample that becomes a conflict sample in this step, or None.

    ``conflict.labels`` omits the labels proposed in earlier steps, which are kept in
    :attr:`UncachedState.heard`.
    """

    def can_precede(self, following: "Change") -> bool:
        """Return whether this change and the following one can be merged into one change."""
        # A decision must not see rewards earned after it.  A conflict sample needs the earlier
        # proposals to be applied first.
        return not (self.decided or self.conflict or following.conflict)

    def then(self, following: "Change") -> "Change":
        """Merge this change and the following one into one change."""
        heard = following.heard or self.heard
        if self.heard and following.heard and not following.begins_sample:
            heard = _first_heard(self.heard, following.heard)
        return Change(
            decided=following.decided,
            settled=following.settled or self.settled,
            earned=self.earned + following.earned,
            begins_sample=self.begins_sample or following.begins_sample,
            heard=heard,
            rejected=following.rejected + (0 if following.begins_sample else self.rejected),
        )


NO_CHANGE = Change()


def _first_heard(
    before: tuple[Label | None, ...], new: tuple[Label | None, ...]
) -> tuple[Label | None, ...]:
    """Return for each node the label that it proposed first, or None if it proposed none."""
    return tuple(
        later if label is None else label for label, later in zip(before, new, strict=True)
    )


class CachedState(NamedTuple):
    """State of a node in the cache, with the known steps from this state.

    Rewards and other parts that hardly ever repeat are left out (:class:`UncachedState`).
    """

    state: NodeState
    steps: "dict[int, CachedStep]"
    """``id`` of an event -> the node's step on that event.  Events must be interned by
    :meth:`StepCache.event`."""
    later_steps: "dict[tuple[int, int], CachedStep]"
    """``(id of an event, number of earlier rejections)`` -> step, for steps that depend on how many
    proposals were already rejected."""


SentMessage: TypeAlias = tuple[tuple[int, ...], str, Event]
"""Sent message: ``(recipients, message class name, event that its arrival triggers)``."""


class CachedStep(NamedTuple):
    """Cached reaction of a node to an event, such as the arrival of a message."""

    after: CachedState | None
    """Cached state of the node after the step; None if the event has no effect."""
    sent: tuple[SentMessage, ...] = ()
    end_of_sent_labels: int = 0
    """The highest label that the node sends in this step, plus one; 0 if it sends no label.  Labels
    are given as indices in :attr:`Renumbering.labels`."""
    change: Change = NO_CHANGE
    rejections: int = 0
    """Number of proposals that are rejected in this step.  If there are any, the step also depends
    on earlier rejections (:attr:`CachedState.later_steps`), because a node gives up a sample after
    a certain number of rejections."""
    is_repeatable: bool = True
    """True if the node always does the same when this event happens in this state."""


_WITHOUT_EFFECT = CachedStep(None)
_WITHOUT_EFFECT_NOW = CachedStep(None, is_repeatable=False)
_NOT_CACHEABLE = CachedStep(None)
"""Sentinel for a step that depends on rewards or conflict samples, and so is recomputed each
time."""


class RunningNode:
    """Simulated node.

    A faulty node is simulated by one such object per receiver, so that it can equivocate.

    Attributes:
        cached: the part of its state that is in the cache.
        uncached: the rest of its state, such as rewards.
        node: its number.
        receiver: the only node that gets its messages; None for an honest node, which sends to all.
        label: the label that its own network gives to the latest sample.
        label_index: the index of this label in :attr:`Renumbering.labels`.
        decided: its decisions in order; empty for a faulty node.
    """

    cached: CachedState
    uncached: UncachedState
    decided: list[Decided]

    def __init__(self, cache: "StepCache", state: NodeState, receiver: int | None) -> None:
        """Create a node in ``state``; if it is faulty, it sends only to ``receiver``."""
        self.node = state.node
        self.receiver = receiver
        self.label: Label = 0
        self.label_index = 0
        self.decided = []
        self.set_state(cache, state)

    def set_state(self, cache: "StepCache", state: NodeState) -> None:
        """Set the node to ``state``."""
        self.cached = cache.state(state)
        self.uncached = UncachedState(state.rewards, (), state.heard)

    def add_decisions(self, decided: Sequence[Decided]) -> None:
        """Add decisions to the node's history, unless the node is faulty."""
        if decided and self.receiver is None:
            self.decided += decided


class StepCache:
    """Cache of node steps by state and event."""

    def __init__(self, config: Config, numbers: Renumbering) -> None:
        """Create an empty cache.

        ``numbers`` maps real samples, views and labels to the numbers used in the cache.
        """
        self._config = config
        self._numbers = numbers
        self._placeholders = (_PLACEHOLDER,) * config.nodes
        self._states: dict[NodeState, CachedState] = {}
        self._events: dict[Event, Event] = {}
        self._inputs: dict[tuple[int, Label], Event] = {}
        self._waiting: dict[tuple[int, int, int], CachedState] = {}
        self._renumbered: dict[tuple[int, int, int], tuple[CachedState, CachedState]] = {}
        self._latest: tuple[tuple[Fraction, ...], Earned, tuple[Fraction, ...]] = (), (), ()

    def event(self, event: Event) -> Event:
        """Intern an event: return one canonical object for all equal events.

        Its ``id`` can then serve as a fast cache key.
        """
        return self._events.setdefault(event, event)

    def input(self, sample: int, label: Label) -> Event:
        """Return the interned event in which a node's network gives ``label`` to ``sample``."""
        asked = sample, label
        if asked not in self._inputs:
            self._inputs[asked] = self.event(Sample(sample, label))
        return self._inputs[asked]

    def state(self, state: NodeState) -> CachedState:
        """Return the interned cache entry for ``state``; equal states give the same object.

        Rewards and other parts that hardly ever repeat are left out (:class:`UncachedState`).
        """
        bare = state.view, self._placeholders, (), (None,) * len(state.heard)
        if bare != (state.opened, state.rewards, state.conflicts, state.heard):
            opened, rewards, conflicts, heard = bare
            state = state._replace(opened=opened, rewards=rewards, conflicts=conflicts, heard=heard)
        cached = self._states.get(state)
        if cached is None:
            cached = self._states[state] = CachedState(state, {}, {})
        return cached

    def waiting_state(self, node: int, view: int, sample: int) -> CachedState:
        """Return the cached state of a node that waits for ``sample`` in ``view``."""
        asked = node, view, sample
        if asked not in self._waiting:
            self._waiting[asked] = self.state(initial(self._config, *asked))
        return self._waiting[asked]

    def renumbered(self, cached: CachedState, samples: int, views: int) -> CachedState:
        """Return the state ``cached`` with lower sample and view numbers.

        ``samples`` is subtracted from the sample number, and ``views`` from the view number.
        """
        asked = id(cached), samples, views
        if asked not in self._renumbered:
            state = cached.state
            anew = state._replace(view=state.view - views, sample=state.sample - samples)
            # Keep ``cached`` alive, or Python could reuse its id for another object.
            self._renumbered[asked] = cached, self.state(anew)
        return self._renumbered[asked][1]

    @property
    def is_full(self) -> bool:
        """True if the cache has so many states that it should be cleared."""
        return len(self._states) > MOST_STATES

    def clear(self) -> None:
        """Clear the cache.  Call this only when no message is in flight."""
        # Steps are keyed by the ``id`` of an event, which Python can reuse once the cache drops the
        # event.
        self._states.clear()
        self._events.clear()
        self._inputs.clear()
        self._waiting.clear()
        self._renumbered.clear()

    def apply(self, node: RunningNode, event: Event) -> CachedStep:
        """Apply an event to ``node``, updating its state, and return the step.

        The event must come from :meth:`event`.
        """
        cached, rejected = node.cached, node.uncached.rejected
        found = self.cached_step(cached, event)
        if found.rejections and rejected:
            later = cached.later_steps
            found = later.get((id(event), rejected)) or self._compute(cached, event, rejected)
        if found is _NOT_CACHEABLE:
            return self._apply_uncached(node, event)
        if found.change is not NO_CHANGE:
            node.uncached, decided = self._with_change(node.uncached, found.change, node.label)
            node.add_decisions(decided)
        if found.after is not None:
            node.cached = found.after
        return found

    def cached_step(self, cached: CachedState, event: Event) -> CachedStep:
        """Look up or compute the step from state ``cached`` on ``event``.

        No node is modified.  The event must come from :meth:`event`.
        """
        return cached.steps.get(id(event)) or self._compute(cached, event)

    def apply_change(self, nodes: Sequence[RunningNode], change: Change) -> None:
        """Change the rewards and conflict samples of ``nodes``, and record their decisions."""
        # If the change has a label that only the node itself knows, ``nodes`` has only this node.
        own, before = nodes[0].label, nodes[0].uncached
        after, decided = self._with_change(before, change, own)
        for node in nodes:
            if node.uncached is not before and node.uncached != before:
                # Recompute only here: most nodes share their uncached state.
                before = node.uncached
                after, decided = self._with_change(before, change, own)
            node.uncached = after
            node.add_decisions(decided)

    def _with_change(
        self, uncached: UncachedState, change: Change, own: Label
    ) -> tuple[UncachedState, Sequence[Decided]]:
        """Apply a change to the parts of a node's state that are not in the cache.

        Returns:
            ``(new uncached state, resulting decisions)``.
        """
        rewards, conflicts, heard, rejected, settled = uncached
        decided: Sequence[Decided] = ()
        if change.earned:
            rewards = self._add(rewards, change.earned)
        if change.decided:
            decided = self._numbers.decided(change.decided, own)
            if conflicts:
                view = decided[0].view
                facts = [resolve_conflict(self._config, one, rewards, view) for one in conflicts]
                decided = [*(fact for fact in facts if isinstance(fact, Decided)), *decided]
                conflicts = ()
        if change.conflict:
            sample, labels = change.conflict
            labels = _first_heard(heard, self._labels(labels, own))
            conflict = Conflict(sample + self._numbers.sample, labels)
            conflicts = keep_conflict(self._config, conflicts, conflict)
        if change.heard:
            new = self._labels(change.heard, own)
            heard = new if change.begins_sample else _first_heard(heard, new)
        rejected = change.rejected + (0 if change.begins_sample else rejected)
        after = UncachedState(rewards, conflicts, heard, rejected, change.settled or settled)
        return after, decided

    def _labels(self, indices: tuple[int | None, ...], own: Label) -> tuple[Label | None, ...]:
        label = self._numbers.label
        return tuple([None if index is None else label(index, own) for index in indices])

    def _add(self, before: tuple[Fraction, ...], earned: Earned) -> tuple[Fraction, ...]:
        # Cache the last result, because consecutive nodes usually make the same change.
        if self._latest[:2] != (before, earned):
            rewards = list(before)
            for other, more in earned:
                reward = rewards[other]
                rewards[other] = penalised(reward) if more is None else reward + more
            self._latest = before, earned, tuple(rewards)
        return self._latest[2]

    def _compute(self, cached: CachedState, event: Event, rejected: int = 0) -> CachedStep:
        """Compute the step from state ``cached`` on ``event``, and cache it.

        ``rejected`` is the number of proposals for the current sample that were rejected before.
        """
        found = self._cacheable_step(cached.state, event, rejected)
        if rejected:
            cached.later_steps[id(event), rejected] = found
        else:
            cached.steps[id(event)] = found
        return found

    def _cacheable_step(self, before: NodeState, event: Event, rejected: int) -> CachedStep:
        if rejected:
            before = before._replace(opened=before.view - rejected)
        after, outputs = step(self._config, before, event)
        if after is before:
            return _WITHOUT_EFFECT
        found = self._step(after, outputs)
        decided, settled = found.change.decided, found.change.settled
        if any(one.rule is not DecisionRule.CONSENSUS for one in decided):
            return _NOT_CACHEABLE
        # A decision also resolves conflicts by the current rewards, so it must end the step.
        if not self._config.uses_evidence and decided and (found.rejections or len(decided) > 1):
            return _NOT_CACHEABLE
        conflict = after.conflicts[0] if after.conflicts else None
        if len(after.conflicts) > 1 or (conflict and conflict.sample != before.sample):
            return _NOT_CACHEABLE
        earned: Earned = ()
        if after.rewards is not before.rewards:
            earned = tuple(
                (node, None if reward == _HALVED else reward - _PLACEHOLDER)
                for node, reward in enumerate(after.rewards)
                if reward is not _PLACEHOLDER
            )
            if any(more is not None and more < 0 for _, more in earned):
                return _NOT_CACHEABLE  # The reward was halved twice, or halved and increased.
        begins = after.sample != before.sample or after.opened != before.opened
        heard = after.heard if begins or after.heard != before.heard else ()
        more = after.view - after.opened - (0 if begins else rejected)
        if decided or settled or earned or begins or heard or more:
            change = Change(decided, settled, earned, begins, heard, more, conflict)
            return found._replace(change=change)
        return found

    def _apply_uncached(self, node: RunningNode, event: Event) -> CachedStep:
        """Run :mod:`poqi_core` on a node's complete state, bypassing the cache.

        Used for steps that depend on rewards or conflict samples.
        """
        numbers, uncached, own = self._numbers, node.uncached, node.label

        def inside(labels: tuple[Label | None, ...]) -> tuple[Label | None, ...]:
            return tuple(
                None if label is None else numbers.index_in_state(label, own, node.label_index)
                for label in labels
            )

        state = node.cached.state
        state = state._replace(
            opened=state.view - uncached.rejected,
            rewards=uncached.rewards,
            conflicts=tuple(
                Conflict(sample - numbers.sample, inside(labels))
                for sample, labels in uncached.conflicts
            ),
            heard=inside(uncached.heard),
        )
        after, outputs = step(self._config, state, event)
        if after is state:
            return _WITHOUT_EFFECT_NOW
        found = self._step(after, outputs)._replace(is_repeatable=False)
        node.cached = self.state(after)
        node.uncached = UncachedState(
            rewards=after.rewards,
            conflicts=tuple(
                Conflict(sample + numbers.sample, self._labels(labels, own))
                for sample, labels in after.conflicts
            ),
            heard=self._labels(after.heard, own),
            rejected=after.view - after.opened,
            settled=found.change.settled or uncached.settled,
        )
        node.add_decisions(numbers.decided(found.change.decided, own))
        return found

    def _step(self, after: NodeState, outputs: tuple[Output, ...]) -> CachedStep:
        """Convert the result of :func:`poqi_core.step` to a :class:`CachedStep`."""
        sent: list[SentMessage] = []
        end_of_sent_labels = rejections = 0
        decided: tuple[Decided, ...] = ()
        settled: Evidence = ()
        for output in outputs:
            if isinstance(output, Send):
                event = self.event(Received(after.node, output.message))
                sent.append((output.recipients, type(output.message).__name__, event))
                end_of_sent_labels = max(end_of_sent_labels, end_of_labels(output.message))
            elif isinstance(output, Decided):
                decided += (output,)
            elif isinstance(output, Settled):
                settled = output.evidence
            elif isinstance(output, Rejected):
                rejections += 1
        change = Change(decided, settled) if decided or settled else NO_CHANGE
        return CachedStep(self.state(after), tuple(sent), end_of_sent_labels, change, rejections)

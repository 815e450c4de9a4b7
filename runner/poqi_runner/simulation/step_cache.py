"""Cache of :func:`poqi_core.step` by state and event.

Three parts of a node's state hardly ever repeat: its rewards, the proposals that it has heard, and
its conflict samples.  They are the node's *books*.  The books can decide a label, but they have no
influence on which messages a node sends, or on the view and sample that it is in.  So the cache
takes every step with blank books, and :mod:`.books` keeps the real ones.

All else being equal, nodes behave the same for sample 705 as for sample 5.  So samples, views and
labels are numbered from 0 (:class:`Renumbering`).  :mod:`.spot_checks` tests both assumptions.

All simulated nodes begin a sample together, so none asks for the proof of an earlier decision.  The
cached states lose these proofs between two samples, and then repeat.
"""

from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple, cast

from poqi_core import Config, Label, NodeState, initial, step
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.step_outputs import Conflicted, Decided, Output, Rejected, Send, Settled
from poqi_core.sameness import Key, are_same, key_of

_BLANK_REWARD = cast("Fraction", 1 << 64)  # An int, because hashing a Fraction is slow.
"""Every node's reward in blank books."""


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
    """

    def __init__(self) -> None:
        self.sample = 0
        self.view = 0
        self.labels: list[Label] = []

    def index(self, label: Label) -> int:
        """Return the index of ``label``, which is added if it is new; -1 (no answer) stays -1."""
        if label == ABSTAINS:
            return label
        if label not in self.labels:
            self.labels.append(label)
        return self.labels.index(label)

    def label(self, index: int) -> Label:
        """Return the real label for which ``index`` stands."""
        return index if index == ABSTAINS else self.labels[index]

    def decided(self, decided: Decided) -> Decided:
        """Translate a decision back to the real sample, label and view."""
        sample, label, view, rule = decided
        return Decided(sample + self.sample, self.label(label), view + self.view, rule)


class CachedState:
    """State of a node with blank books, and the known steps from this state.

    Attributes:
        steps: ``id`` of an event -> the step on that event; None if the node ignores it.
            Events must be interned by :meth:`StepCache.event`.
    """

    __slots__ = ("state", "steps")

    def __init__(self, state: NodeState) -> None:
        self.state = state
        self.steps: dict[int, CachedStep | None] = {}


class BookEntry(NamedTuple):
    """A step that ends a sample or changes the books, and what it did with blank books."""

    before: NodeState
    event: Event
    reward_effect: object | None
    """What the step did to blank rewards, and how it ended views.  Steps with the same effect share
    this object.  None if it did neither."""
    heard: Mapping[int, Label]
    """Primary -> the label that the node hears it propose."""
    decided: tuple[Decided, ...]
    settled: Evidence
    """Evidence agreed in this step, or empty."""
    ends_in_conflict: bool


type SentMessage = tuple[tuple[int, ...], str, Event]
"""Sent message: ``(recipients, message class name, event that its arrival triggers)``."""


class CachedStep(NamedTuple):
    """Reaction of a node to an event, such as the arrival of a message."""

    after: CachedState
    sent: tuple[SentMessage, ...]
    entry: BookEntry | None
    has_effect: bool
    """False for a retransmission, which leaves the state as it is."""


class StepCache:
    """Cache of node steps by state and event."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._blank_books = (_BLANK_REWARD,) * config.nodes, (None,) * config.nodes, ()
        self._states: dict[Key, CachedState] = {}
        self._events: dict[Key, Event] = {}
        self._inputs: dict[tuple[int, Label], Event] = {}
        self._waiting: dict[tuple[int, int, int], CachedState] = {}
        self._effects: dict[Key, object] = {}
        self._renumbered: dict[tuple[CachedState, int, int], CachedState] = {}
        self._without_proofs: dict[CachedState, CachedState] = {}

    def __len__(self) -> int:
        """Return the number of states in the cache."""
        return len(self._states)

    def event(self, event: Event) -> Event:
        """Intern an event: return one canonical object for all events with the same key.

        Its ``id`` can then serve as a fast cache key.
        """
        return self._events.setdefault(key_of(event), event)

    def input(self, sample: int, label: Label) -> Event:
        """Return the interned event in which a node's network gives ``label`` to ``sample``."""
        key = sample, label
        if key not in self._inputs:
            self._inputs[key] = self.event(Sample(sample, label))
        return self._inputs[key]

    def state(self, state: NodeState) -> CachedState:
        """Return the cache entry for ``state``; states that differ only in their books share it."""
        if not are_same(_books(state), self._blank_books):
            rewards, heard, conflicts = self._blank_books
            state = state._replace(rewards=rewards, heard=heard, conflicts=conflicts)
        cached = self._states.get(key := key_of(state))
        if cached is None:
            cached = self._states[key] = CachedState(state)
        return cached

    def waiting_state(self, node: int, view: int, sample: int) -> CachedState:
        """Return the cached state of a node that waits for ``sample`` in ``view``."""
        key = node, view, sample
        if key not in self._waiting:
            self._waiting[key] = self.state(initial(self._config, *key))
        return self._waiting[key]

    def renumbered(self, cached: CachedState, samples: int, views: int) -> CachedState:
        """Return ``cached`` with its sample lowered by ``samples``, and its views by ``views``."""
        key = cached, samples, views
        if key not in self._renumbered:
            state = cached.state
            lowered = state._replace(
                sample=state.sample - samples, view=state.view - views, opened=state.opened - views
            )
            self._renumbered[key] = self.state(lowered)
        return self._renumbered[key]

    def without_proofs(self, cached: CachedState) -> CachedState:
        """Return ``cached`` as :func:`forget_proofs` leaves it."""
        if cached not in self._without_proofs:
            self._without_proofs[cached] = self.state(forget_proofs(cached.state))
        return self._without_proofs[cached]

    def compute(self, cached: CachedState, event: Event) -> CachedStep | None:
        """Let the core take the step from ``cached`` on ``event``, and add it to ``cached.steps``.

        Returns:
            None if the node ignores the event.
        """
        before, taken = cached.state, None
        after, outputs = step(self._config, before, event)
        sent = [
            (send.recipients, type(send.message).__name__, self._arrival(after.node, send))
            for send in outputs
            if isinstance(send, Send)
        ]
        if after is not before:
            entry = self._book_entry(before, event, after, outputs)
            taken = CachedStep(self.state(after), tuple(sent), entry, has_effect=True)
        elif sent:
            taken = CachedStep(cached, tuple(sent), None, has_effect=False)
        cached.steps[id(event)] = taken
        return taken

    def _book_entry(
        self, before: NodeState, event: Event, after: NodeState, outputs: tuple[Output, ...]
    ) -> BookEntry | None:
        """Return what a step did with blank books; None if it does not concern the books."""
        ends = tuple([output for output in outputs if isinstance(output, Decided | Rejected)])
        if are_same(_books(after), _books(before)) and after.sample == before.sample and not ends:
            return None
        effect: object | None = None
        # The end of a view can change real rewards although it leaves blank ones as they are.
        if ends or not are_same(after.rewards, before.rewards):
            effect = after.rewards, ends
            effect = self._effects.setdefault(key_of(effect), effect)
        heard = {node: label for node, label in enumerate(after.heard) if label is not None}
        decided = tuple([output for output in ends if isinstance(output, Decided)])
        settled: Evidence = ()
        for output in outputs:
            if isinstance(output, Settled):
                settled = output.evidence
        ends_in_conflict = any(isinstance(output, Conflicted) for output in outputs)
        return BookEntry(before, event, effect, heard, decided, settled, ends_in_conflict)

    def _arrival(self, sender: int, send: Send) -> Event:
        return self.event(Received(sender, send.message))

    def clear(self) -> None:
        """Clear the cache.  Call this only when no message is in flight."""
        # States refer to each other in circles, and the garbage collector is off during a run.
        for cached in self._states.values():
            cached.steps.clear()
        self._states.clear()
        self._events.clear()
        self._inputs.clear()
        self._waiting.clear()
        self._effects.clear()
        self._renumbered.clear()
        self._without_proofs.clear()


def forget_proofs(state: NodeState) -> NodeState:
    """Return ``state`` without what it keeps for peers that have missed a decision."""
    return state._replace(proofs=(), answered=())


def _books(state: NodeState) -> tuple[object, ...]:
    return state.rewards, state.heard, state.conflicts

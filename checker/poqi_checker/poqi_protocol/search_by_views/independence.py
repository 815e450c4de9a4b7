"""Test on random events that views are independent, as the search by views assumes.

The engine simulates only view 0, and one node of those that predict the same label.  In the test,
a node gets random events in any view.  A copy gets the same events translated to view 0, with
labels and nodes renumbered.  Both must send and decide the same.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain
from random import Random

from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.assumptions.sampling import Walk, passes_on_random_walks
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.poqi_protocol.search_by_views.node import (
    only_counts,
    representative,
    within_a_view,
)
from poqi_core.config import Config
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.message_content import MessageContent, content_of, exchanged
from poqi_core.messages.message_types import LABEL_MESSAGES, view_of
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Decided, Output, Rejected, Send
from poqi_core.step import step
from poqi_traces.effects import has_effect


@cached_on_disk
def views_are_independent(config: Config) -> bool:
    """Return whether views are independent, and nodes treat labels and peers symmetrically.

    If so, it is enough to explore view 0 for a node that predicts label 0
    (``docs/design/search-by-views.md``).
    """
    return passes_on_random_walks(config, _acts_as_in_view_0)


def _acts_as_in_view_0(walk: Walk, random: Random) -> bool:
    other = _CopyInView0(walk, random)
    if not other.begins_alike(()):
        return False
    for event in walk.events():
        before = walk.state
        if random.random() < 0.1:
            if has_effect(before, *step(walk.config, before, walk.elsewhere())):
                return False
        walk.state, outputs = step(walk.config, before, event)
        if not other.acts_alike(event, before, walk.state, outputs):
            return False
        if walk.state.view != before.view:
            other = _CopyInView0(walk, random)
            if not other.begins_alike(outputs):
                return False
    return True


class _CopyInView0:
    """A copy of a node that should mirror, in view 0, what the node does in its current view.

    The copy predicts label 0 and its primary is node 0, so the labels, nodes and view in each event
    are renumbered for it.
    """

    def __init__(self, walk: Walk, random: Random) -> None:
        config, view, node = walk.config, walk.state.view, walk.node
        primary = config.primary(view)
        copy = representative(config, is_primary=node == primary)
        others = [peer for peer in range(config.nodes) if peer not in (node, primary)]
        names = [peer for peer in range(config.nodes) if peer not in (copy, 0)]
        random.shuffle(names)
        self._names = {primary: 0, node: copy, **dict(zip(others, names, strict=True))}
        self._view, self._sample, self._own = view, walk.state.sample, walk.own
        self._classified = walk.state.prediction is not None
        self._config = within_a_view(config, remembers_proposal=not config.is_last(self._sample))
        self._state = initial(self._config, copy)
        self._waiting: dict[MessageContent, list[Event]] = {}
        """Messages that the original node has received but this copy has not, grouped by content.

        A message is withheld from the copy if its only effect on the original node was to raise a
        count, such as the number of commits received.
        """

    def begins_alike(self, outputs: Iterable[Output]) -> bool:
        """Return whether this copy begins view 0 as the original node began its current view.

        ``outputs`` is what the original node sent and decided on entering that view.
        """
        said = self._handle(Sample(0, 0)) if self._classified else Counter[object]()
        return said == self._translated_outputs(outputs)

    def acts_alike(
        self, event: Event, before: NodeState, after: NodeState, outputs: Sequence[Output]
    ) -> bool:
        """Return whether the copy reacts to ``event`` as the node did."""
        counts = has_effect(before, after, outputs)
        if _view_in(event, self._view) != self._view:
            return not counts
        translated, content = self._translated(event)
        if not counts:
            return not self._handle(translated)
        if isinstance(event, Received) and event.sender == before.node:
            content = None  # The engine counts a node's own message before those that wait.
        if content is not None and only_counts(before, after, outputs):
            self._waiting.setdefault(content, []).append(translated)
            return True
        # The node has reacted to this content, so now deliver the withheld messages with the same
        # content to the copy.
        for one in self._waiting.pop(content, ()) if content is not None else ():
            if self._handle(one):
                return False
        wanted, said = self._translated_outputs(outputs), self._handle(translated)
        if said != wanted:
            # The node's own message may have completed a quorum, some of whose messages are still
            # withheld from the copy.
            for one in chain.from_iterable(self._waiting.values()):
                said += self._handle(one)
        return said == wanted

    def _translated(self, event: Event) -> tuple[Event, MessageContent | None]:
        """Translate the node's ``event`` to view 0, renumbering its labels and nodes.

        Return ``(event, message content)``; the content is None if the event is not a message.
        """
        if isinstance(event, Received):
            content = content_of(event.message)
            assert content is not None
            sender, content = self._names[event.sender], content.relabelled(self._own)
            return Received(
                sender, message_of(content, sender, 0, 0, self._config.named(0))
            ), content
        assert isinstance(event, Sample | TimeOut | CollectionClosed)
        return Sample(0, 0) if isinstance(event, Sample) else type(event)(0), None

    def _handle(self, event: Event) -> Counter[object]:
        """Deliver ``event`` to the copy; return the multiset of what it sends and decides."""
        self._state, outputs = step(self._config, self._state, event)
        return _said(outputs, 0, 0)

    def _translated_outputs(self, outputs: Iterable[Output]) -> Counter[object]:
        """Translate the node's ``outputs`` to those expected from the copy in view 0."""
        said = Counter[object]()
        for one in _said(outputs, self._view, self._sample).elements():
            if isinstance(one, tuple):
                content, recipients = one
                named = frozenset([self._names[recipient] for recipient in recipients])
                said[content.relabelled(self._own), named] += 1
            else:
                said[exchanged(one, self._own) if isinstance(one, int) else one] += 1
        return said


def _view_in(event: Event, current: int) -> int:
    """Return the view that ``event`` names, or ``current`` if the event does not name a view."""
    if isinstance(event, TimeOut | CollectionClosed):
        return event.view
    if isinstance(event, Received) and isinstance(event.message, LABEL_MESSAGES):
        return view_of(event.message)
    return current


def _said(outputs: Iterable[Output], view: int, sample: int) -> Counter[object]:
    """Return the multiset of messages, decisions and rejections in ``outputs`` for ``view``.

    Decisions about samples other than ``sample`` are left out.
    """
    said = Counter[object]()
    for output in outputs:
        match output:
            case Send(recipients, message) if isinstance(message, LABEL_MESSAGES):
                if view_of(message) == view:
                    said[content_of(message), frozenset(recipients)] += 1
            case Decided() if (output.sample, output.view) == (sample, view):
                said[output.label] += 1
            case Rejected() if output.view == view:
                said["rejected"] += 1
    return said

"""Expand a view-by-view counterexample into concrete events, and shorten it.

The search over views only counts messages.  :class:`ExpandedRun` picks a sender for each one,
preferring faulty nodes, and replays the run on the protocol's code, which detects impossible runs.
:func:`shorten` then removes events until every remaining one is needed.  The result is not always a
shortest run.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain

from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.search_by_views.node import MessageArrival, RoleEdge, ViewEvent
from poqi_checker.poqi_protocol.search_by_views.nodes import Stage, group_index_of
from poqi_core import initial, step
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.message_content import MessageContent, content_of
from poqi_core.messages.message_types import LABEL_MESSAGES, Message, view_of
from poqi_core.properties import Property
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrink import Shrinker


class ExpandedRun:
    """A concrete run, built by replaying the steps of each view on the protocol's code.

    Attributes:
        execution: the states of the nodes at the end of the run so far.
        deliveries: the events so far.
    """

    def __init__(self, instance: Instance, stages: Iterable[Stage]) -> None:
        """Replay ``stages`` in order.

        Raises:
            DepartureError: a step is impossible, which indicates a bug in the search.
        """
        self._instance = instance
        self.execution = Execution(instance.run("asynchronous", ()))
        self.deliveries: list[Delivery] = []
        self._counted: dict[tuple[int, MessageContent], set[int]] = {}
        """``(receiver, message content)`` -> the senders already counted in the current view."""
        self._view = 0
        for stage in stages:
            self._view = instance.start_view + stage.view_index
            self._counted = {}
            for node, edge in _named_moves(stage):
                self._take(node, edge)
            for node, leave in stage.leaving:
                # Skip a node that already left in one of the moves above, as it does when peers
                # react to its leaving.
                if self.execution.states[node].view == self._view:
                    group_index = group_index_of(node, stage.members)
                    exits = stage.explored.exits(group_index, stage.node_states[node], leave)
                    self._take(node, next(edge for edge in exits if self._can_receive(node, edge)))

    @property
    def run(self) -> Run:
        """The run so far."""
        return self._instance.run("asynchronous", tuple(self.deliveries))

    def to_the_end(self) -> Run:
        """Extend the run until no honest node can make progress, and return it."""
        while (delivery := next(self.execution.honest_steps(), None)) is not None:
            self._perform(delivery)
        return self.run

    def _perform(self, delivery: Delivery) -> None:
        check_budget()
        self.execution.perform(delivery)
        self.deliveries.append(delivery)

    def _take(self, node: int, edge: RoleEdge) -> None:
        for event in edge.events:
            self._perform(Delivery(node, self._event(node, event)))

    def _event(self, node: int, event: ViewEvent) -> Event:
        """Convert ``event`` to a concrete event at ``node``, choosing a sender for a message."""
        if not isinstance(event, MessageArrival):
            sample = self.execution.states[node].sample
            return _own_event(self._instance, node, sample, self._view, event)
        counted = self._counted.setdefault((node, event.content), set())
        sender, message = next(self._senders(node, event, counted))
        counted.add(sender)
        return Received(sender, message)

    def _senders(
        self, node: int, event: MessageArrival, counted: set[int]
    ) -> Iterator[tuple[int, Message]]:
        """Yield ``(sender, message)`` for each possible sender of the message in ``event``.

        ``node`` is the receiver.  Faulty senders come first.  Senders in ``counted`` are skipped,
        since ``node`` has already counted such a message from them.
        """
        instance, primary = self._instance, self._instance.config.primary(self._view)
        sample = instance.config.named(self.execution.states[node].sample)
        for sender in chain(instance.byzantine, instance.honest):
            fits = (sender == node, sender == primary) == (event.is_own, event.from_primary)
            if not fits or sender in counted:
                continue
            if sender not in instance.honest:
                if all(label < instance.labels for label in event.content.labels):
                    yield sender, message_of(event.content, sender, primary, self._view, sample)
                continue
            for message in self.execution.signed[sender]:
                assert isinstance(message, LABEL_MESSAGES)
                named = getattr(message, "sample", sample)  # An added type may name none.
                is_current = (view_of(message), named) == (self._view, sample)
                if is_current and content_of(message) == event.content:
                    received = Received(sender, message)
                    if self.execution.why_impossible(Delivery(node, received)) is None:
                        yield sender, message

    def _can_receive(self, node: int, edge: RoleEdge) -> bool:
        """Return whether ``node`` can receive all messages that the step ``edge`` needs.

        The messages must come from different senders.  A sender is ruled out if ``node`` has
        already counted the same message from that sender.
        """
        content = edge.guard.content
        used = set() if content is None else set(self._counted.get((node, content), ()))
        for event in edge.events:
            if isinstance(event, MessageArrival):
                free = next(self._senders(node, event, used), None)
                if free is None:
                    return False
                used.add(free[0])
        return True


def _own_event(
    instance: Instance,
    node: int,
    sample: int,
    view: int,
    event: Sample | TimeOut | CollectionClosed,
) -> Event:
    """Fill in the details of a prediction or timer event, and return the new event.

    A prediction gets the label that ``node`` predicts for ``sample``.  A timer gets ``view``.
    """
    if isinstance(event, Sample):
        label = instance.predicted[sample][node]
        assert label is not None
        return Sample(sample, label)
    return type(event)(view)


def record_of(instance: Instance, stages: Iterable[Stage], node: int) -> Record:
    """Return the record of ``node`` after the run that ``stages`` describe."""
    config = instance.config
    state, record = initial(config, node, instance.start_view), Record()
    for stage in stages:
        view = instance.start_view + stage.view_index
        primary, group_index = config.primary(view), group_index_of(node, stage.members)
        edges = [edge for who, edge in _named_moves(stage) if who == node]
        for who, leave in stage.leaving:
            if who == node and all(edge.leave is None for edge in edges):
                edges.append(
                    next(stage.explored.exits(group_index, stage.node_states[node], leave))
                )
        peers: dict[MessageContent, Iterator[int]] = {}
        for planned in chain.from_iterable(edge.events for edge in edges):
            if isinstance(planned, MessageArrival):
                # No other node is run, so it does not matter which one sends the message.
                others = (peer for peer in range(config.nodes) if peer not in (node, primary))
                senders = peers.setdefault(planned.content, others)
                if planned.is_own:
                    sender = node
                else:
                    sender = primary if planned.from_primary else next(senders)
                sample = config.named(state.sample)
                message = message_of(planned.content, sender, primary, view, sample)
                event: Event = Received(sender, message)
            else:
                event = _own_event(instance, node, state.sample, view, planned)
            state, outputs = step(config, state, event)
            record = extend_record(record, outputs, state, EVERY_FACET)
    return record


def _named_moves(stage: Stage) -> Iterator[tuple[int, RoleEdge]]:
    """Yield the steps of a view, each with the number of the node that takes it."""
    # A step in ``stage.moves`` identifies only its node's group.  Assign node numbers so that each
    # node ends in its state in ``stage.node_states``.
    slots = [list(starts) for starts in stage.explored.start]
    taken: list[tuple[int, int, RoleEdge]] = []
    for group_index, node_state, edge in stage.moves:
        slot = slots[group_index].index(node_state)
        slots[group_index][slot] = edge.target
        taken.append((group_index, slot, edge))
    names: dict[tuple[int, int], int] = {}
    for group_index, nodes in enumerate(stage.members):
        left = list(nodes)
        for slot, node_state in enumerate(slots[group_index]):
            name = next(node for node in left if stage.node_states[node] == node_state)
            left.remove(name)
            names[group_index, slot] = name
    for group_index, slot, edge in taken:
        yield names[group_index, slot], edge


def shorten(run: Run, entry: Property) -> Run:
    """Remove events that the violation of ``entry`` does not need."""
    shrinker = Shrinker(PoqiRun(run, [entry]), run.deliveries, entry.name)
    with suppress(ExhaustedError):  # The shortest run so far is kept.
        shrinker.remove_needless(check_budget, one_by_one=True)
    return replace(run, deliveries=shrinker.steps)

"""Derive the automaton of one node in one view from the protocol's code.

The automaton (:class:`Role`) depends only on whether the node is the primary and on the label that
it predicts.  Nodes count validators but do not tell them apart, so it is enough to simulate one
validator.

Most messages have no effect until their count reaches a threshold.  The automaton therefore has one
transition for reaching the threshold, guarded by the number of messages needed, instead of one
transition per message (``docs/design/search-by-views.md``).
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import NamedTuple, cast

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.assumptions.added_messages import contents, message_of
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_core.config import Config
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.message_content import MessageContent, content_of, exchanged
from poqi_core.messages.message_types import LABEL_MESSAGES, Message, view_of
from poqi_core.messages.prediction import Label
from poqi_core.node.counted_messages import Tally
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Decided, Output, Send
from poqi_core.protocols.running_timers import running_timers
from poqi_core.sameness import are_same, key_of
from poqi_core.step import step
from poqi_traces.effects import has_effect, results_in

_PRIMARY = 0
"""The node number of the primary of view 0, the only view that is simulated."""
_BEYOND_ANY_CONFLICT = 1_000_000
"""Number of rejected views after which the simulated node would give up on a sample.

This value of the reading ``conflict_after`` is too high to reach, so the node never gives up.
"""
_MOST_STATES_OF_A_MESSAGE = 50
"""A bound on the states of an automaton, for each content that a message can have."""


class NoAutomatonError(Exception):
    """Edited rules give a node no automaton; the message says what the node does."""


class Guard(NamedTuple):
    """The precondition of a transition: the messages that must already have been sent.

    Attributes:
        content: the content of the messages; None if the transition needs none from a peer.
        from_primary: True if the primary must be one of the senders.
        others: the minimum number of senders, excluding the primary and the receiver.
    """

    content: MessageContent | None
    from_primary: bool = False
    others: int = 0

    def is_met_by(self, other: Guard) -> bool:
        """Return whether the guard ``other`` implies this guard."""
        return self.content is None or (
            self.content == other.content
            and self.from_primary <= other.from_primary
            and self.others <= other.others
        )


class Sent(NamedTuple):
    """A message that a node has sent in the view.

    ``to_primary`` is True if the message went to the primary, False if it went to validators.
    """

    content: MessageContent
    to_primary: bool


class Leave(NamedTuple):
    """How a node leaves a view: by deciding a label or by rejecting the primary.

    Attributes:
        label: the decided label; None if the node rejected the primary.
        classified: True if the node's own model had classified the sample by then.
        proposed: the label that the primary proposed to the node; None if there was no proposal or
            the node need not remember it.
    """

    label: Label | None
    classified: bool
    proposed: Label | None


class MessageArrival(NamedTuple):
    """The arrival of a message, from the primary if ``from_primary``, else from any validator.

    If ``is_own`` is True, the sender is the receiver itself (``own_vote=returned``).
    """

    content: MessageContent
    from_primary: bool
    is_own: bool = False


type ViewEvent = MessageArrival | Sample | TimeOut | CollectionClosed
"""An event at a node within a view.

A message arrives, the node's own model classifies the sample, a timer expires, or the primary stops
collecting predictions.
"""


@dataclass(frozen=True)
class RoleEdge:
    """A transition in a node's automaton (:class:`Role`), made of one or more events.

    Attributes:
        guard: the messages that must already have been sent.
        events: the events in order, such as the arrival of three votes.  Only the last one can make
            the node send or decide.
        target: the index of the next state in :attr:`Role.states`.
        leave: how the transition leaves the view; None if the node stays.
    """

    guard: Guard
    events: tuple[ViewEvent, ...]
    target: int
    leave: Leave | None


@dataclass(frozen=True)
class NodeInView:
    """The state of a node in a view, together with the messages that the node has sent.

    ``leave`` says how the node has left the view; None if it is still there.  ``sent`` has the
    messages for its peers, and ``sent_to_itself`` those that can come back to the node.
    """

    state: NodeState
    sent: frozenset[Sent]
    leave: Leave | None = None
    sent_to_itself: frozenset[MessageContent] = frozenset()


@dataclass(frozen=True)
class Role:
    """The automaton of one node in one view.

    The primary has its own automaton.  Validators that predict the same label share one.

    Attributes:
        states: all states.  Index 0 is the start state of a node that has not yet classified the
            sample.
        classified: the index of the start state of a node that has already classified the sample.
        edges: the outgoing transitions of each state.
        simulations: the simulation preorder: the index pairs ``(s, t)`` such that state t can do
            everything that state s can.
    """

    states: tuple[NodeInView, ...]
    classified: int
    edges: tuple[tuple[RoleEdge, ...], ...]
    simulations: frozenset[tuple[int, int]]

    def relabelled(self, own: Label) -> Role:
        """Convert the automaton for prediction 0 to the one for ``own``, by swapping the labels.

        The swap is sound because the protocol only compares labels.
        """
        if own == 0:
            return self
        states = (
            NodeInView(
                node.state,
                frozenset(
                    sent._replace(content=sent.content.relabelled(own)) for sent in node.sent
                ),
                _relabel_leave(node.leave, own),
                frozenset(content.relabelled(own) for content in node.sent_to_itself),
            )
            for node in self.states
        )
        edges = (tuple(_relabel_edge(edge, own) for edge in here) for here in self.edges)
        return replace(self, states=tuple(states), edges=tuple(edges))


def _relabel_leave(leave: Leave | None, own: Label) -> Leave | None:
    """Swap the labels 0 and ``own`` in ``leave``."""
    if leave is None:
        return None
    label, proposed = (
        None if label is None else exchanged(label, own) for label in (leave.label, leave.proposed)
    )
    return Leave(label, leave.classified, proposed)


def _relabel_edge(edge: RoleEdge, own: Label) -> RoleEdge:
    """Swap the labels 0 and ``own`` in a transition."""
    guard = edge.guard
    if guard.content is not None:
        guard = guard._replace(content=guard.content.relabelled(own))
    events = tuple(
        event._replace(content=event.content.relabelled(own))
        if isinstance(event, MessageArrival)
        else event
        for event in edge.events
    )
    return RoleEdge(guard, events, edge.target, _relabel_leave(edge.leave, own))


def within_a_view(config: Config, *, remembers_proposal: bool) -> Config:
    """Return a copy of ``config`` for simulating a single view.

    With the copy, a node never gives up on the sample, however many primaries it rejects.  It
    remembers the primary's proposed label only if ``remembers_proposal`` is True.
    """
    readings = replace(config.readings, conflict_after=_BEYOND_ANY_CONFLICT)
    # The protocol's code remembers the proposed label only if another sample follows.
    return replace(config, readings=readings, samples=2 if remembers_proposal else 1)


def representative(config: Config, *, is_primary: bool) -> int:
    """Return the number of the node to simulate: the primary, or one of the validators."""
    # Validators with the same prediction are interchangeable, so any of them will do.
    return _PRIMARY if is_primary else config.nodes - 1


class _Reaction(NamedTuple):
    state: NodeState
    outputs: tuple[Output, ...]


class _Counted(NamedTuple):
    """The state of a node partway through counting messages with the same content.

    Attributes:
        from_primary: True if the primary's message has arrived.
        others: the number of validators whose message has arrived.
    """

    state: NodeState
    from_primary: bool
    others: int
    events: tuple[ViewEvent, ...]
    """The events that changed the state, in order."""


def tabulate(config: Config, labels: int, *, is_primary: bool, remembers_proposal: bool) -> Role:
    """Compute the automaton of a node that predicts label 0.

    :meth:`Role.relabelled` converts the result for other predictions.  ``labels`` is the number of
    labels that messages can contain.

    If ``remembers_proposal`` is True, the node remembers the label that the primary proposed.  The
    node needs this label only if the sample becomes a conflict sample, which is decided together
    with a later sample.

    Raises:
        NoAutomatonError: edited rules give the node too many states, or it sends a message twice,
            or ignores its model.
    """
    in_a_view = within_a_view(config, remembers_proposal=remembers_proposal)
    return _tabulated(in_a_view, labels, is_primary=is_primary)


@until_edited
@lru_cache(maxsize=32)  # The check of the premises and the search need the same automata.
def _tabulated(config: Config, labels: int, *, is_primary: bool) -> Role:
    return _Tabulation(config, labels, is_primary=is_primary).role()


class _Tabulation:
    """A breadth-first search over the states of one node in a view."""

    def __init__(self, config: Config, labels: int, *, is_primary: bool) -> None:
        self._config = config
        self._node = representative(config, is_primary=is_primary)
        self._others = [node for node in range(config.nodes) if node not in (_PRIMARY, self._node)]
        self._contents = tuple(contents(labels))
        self._remembers_proposal = not config.is_last(0)
        self._states: list[NodeInView] = []
        self._numbers: dict[Hashable, int] = {}

    def _number(self, node: NodeInView) -> int:
        key = key_of(node.state), node.sent, node.leave, node.sent_to_itself
        if key not in self._numbers:
            self._numbers[key] = len(self._states)
            self._states.append(node)
        return self._numbers[key]

    def role(self) -> Role:
        start = NodeInView(initial(self._config, self._node), frozenset())
        self._number(start)
        edges = [
            () if node.leave is not None else tuple(self._edges_from(node))
            for node in self._states_as_found()
        ]
        if (reaction := self._deliver(start.state, Sample(0, 0))) is None:
            raise NoAutomatonError("a node does not keep its model's answer")
        answered = self._after(start, reaction)
        states = tuple(self._states)
        simulations = _simulations(states, edges, remembers_proposal=self._remembers_proposal)
        return Role(states, self._number(answered), tuple(edges), simulations)

    def _states_as_found(self) -> Iterator[NodeInView]:
        """Yield each state once, including states that are found while the caller iterates."""
        done = 0
        while done < len(self._states):
            if done > _MOST_STATES_OF_A_MESSAGE * len(self._contents):
                raise NoAutomatonError("a node has no end of states in one view")
            yield self._states[done]
            done += 1

    def _deliver(self, state: NodeState, event: Event) -> _Reaction | None:
        """Run the protocol's ``step`` on ``event``; return None if it has no effect."""
        check_budget()
        after, outputs = step(self._config, state, event)
        if not has_effect(state, after, outputs):
            return None
        return _Reaction(self._with_lowest_senders(after), outputs)

    def _after(self, node: NodeInView, reaction: _Reaction) -> NodeInView:
        """Return the state of ``node`` after ``reaction``, including the newly sent messages."""
        sent, to_itself = set(node.sent), set(node.sent_to_itself)
        addressed: set[tuple[int, Message]] = set()
        for output in reaction.outputs:
            if not isinstance(output, Send) or not isinstance(output.message, LABEL_MESSAGES):
                continue
            if view_of(output.message) == 0:
                content = content_of(output.message)
                assert content is not None
                if self._node in output.recipients:
                    to_itself.add(content)
                new = {
                    Sent(content, peer == _PRIMARY)
                    for peer in output.recipients
                    if peer != self._node
                }
                copies = {(peer, output.message) for peer in output.recipients}
                if new & node.sent or copies & addressed:
                    name = type(output.message).__name__
                    raise NoAutomatonError(f"a node sends the same {name} twice in a view")
                sent |= new
                addressed |= copies
        return NodeInView(reaction.state, frozenset(sent), sent_to_itself=frozenset(to_itself))

    def _edges_from(self, node: NodeInView) -> Iterator[RoleEdge]:
        timers = cast("tuple[ViewEvent, ...]", running_timers(self._config, node.state))
        for timer in (Sample(0, 0), *reversed(timers)):
            assert not isinstance(timer, MessageArrival)
            reaction = self._deliver(node.state, timer)
            if reaction is not None:
                yield self._edge(node, Guard(None), (timer,), reaction)
        for content in self._contents:
            yield from self._edges_on_messages(node, content)
            if content in node.sent_to_itself:
                yield from self._edges_on_own_message(node, content)

    def _edges_on_own_message(
        self, node: NodeInView, content: MessageContent
    ) -> Iterator[RoleEdge]:
        """Yield the transition in which a message returns to its sender, if that has an effect.

        Like a timer, it needs nothing from a peer, so it has no guard.
        """
        message = message_of(content, self._node, _PRIMARY, 0, self._config.named(0))
        reaction = self._deliver(node.state, Received(self._node, message))
        if reaction is not None:
            arrival = MessageArrival(content, self._node == _PRIMARY, is_own=True)
            yield self._edge(node, Guard(None), (arrival,), reaction)

    def _edge(
        self, node: NodeInView, guard: Guard, events: tuple[ViewEvent, ...], reaction: _Reaction
    ) -> RoleEdge:
        """Build the transition for ``reaction``, and register its target state if it is new."""
        after, outputs = reaction
        target, leave = self._after(node, reaction), None
        if after.view != 0:
            decided = [output.label for output in outputs if isinstance(output, Decided)]
            leave = Leave(decided[0], True, None) if decided else _rejection(after)
            target = replace(target, leave=leave)
        return RoleEdge(guard, events, self._number(target), leave)

    def _edges_on_messages(self, node: NodeInView, content: MessageContent) -> Iterator[RoleEdge]:
        """Yield the transitions from ``node`` that are triggered by messages with ``content``.

        Example: if a node reacts only to the third vote, there is a single transition, guarded by
        three votes.  The first two votes get no transitions of their own.
        """
        queue, known = [_Counted(node.state, False, 0, ())], {(False, 0)}
        for counted in queue:
            for event, following, reaction in self._with_one_more(content, counted):
                if reaction is not None:
                    events = (*counted.events, event)
                    if not only_counts(counted.state, reaction.state, reaction.outputs):
                        guard = Guard(content, following.from_primary, following.others)
                        yield self._edge(node, guard, events, reaction)
                        continue
                    following = following._replace(state=reaction.state, events=events)
                if (following.from_primary, following.others) not in known:
                    known.add((following.from_primary, following.others))
                    queue.append(following)

    def _with_one_more(
        self, content: MessageContent, counted: _Counted
    ) -> Iterator[tuple[ViewEvent, _Counted, _Reaction | None]]:
        """Deliver one more message with ``content``, from a validator or from the primary.

        Yield ``(event, counts after the event, reaction)`` for each of two possible senders: the
        next validator and the primary.  A sender whose message has already arrived is skipped.  The
        reaction is None if the message has no effect.
        """
        ways = []
        if counted.others < len(self._others):
            ways.append((self._others[counted.others], counted._replace(others=counted.others + 1)))
        if not counted.from_primary and self._node != _PRIMARY:
            ways.append((_PRIMARY, counted._replace(from_primary=True)))
        for sender, following in ways:
            message = message_of(content, sender, _PRIMARY, 0, self._config.named(0))
            reaction = self._deliver(counted.state, Received(sender, message))
            yield MessageArrival(content, sender == _PRIMARY), following, reaction

    def _with_lowest_senders(self, state: NodeState) -> NodeState:
        """Canonicalise ``state`` by renaming the counted senders to the lowest node numbers.

        Example: votes from nodes 3 and 4 become votes from nodes 1 and 2, since only the number of
        votes matters.
        """
        log = state.log
        return state._replace(
            log=log._replace(
                objectors=self._lowest(log.objectors),
                collected_from=self._lowest(log.collected_from),
                prepares=self._of_lowest(log.prepares),
                commits=self._of_lowest(log.commits),
            )
        )

    def _of_lowest(self, tallies: Sequence[Tally]) -> tuple[Tally, ...]:
        """Rename the senders in each tally to the lowest node numbers."""
        return tuple(tally._replace(senders=self._lowest(tally.senders)) for tally in tallies)

    def _lowest(self, mask: int) -> int:
        """Return the bit mask ``mask`` with its validators renamed to the lowest node numbers."""
        count = sum(mask >> node & 1 for node in self._others)
        # The primary and the simulated node are not interchangeable, so they keep their bits.
        named = mask & (1 << self._node | 1 << _PRIMARY)
        return named | sum(1 << node for node in self._others[:count])


def _rejection(after: NodeState) -> Leave:
    proposed = after.heard[_PRIMARY] if after.heard else None
    return Leave(None, after.prediction is not None, proposed)


def only_counts(before: NodeState, after: NodeState, outputs: Iterable[Output]) -> bool:
    """Return whether a step did nothing but add the sender of a message to a count."""
    return not results_in(outputs) and are_same(uncounted(after), uncounted(before))


def uncounted(state: NodeState) -> NodeState:
    """Return ``state`` without the votes and other messages that the node has counted."""
    log = state.log
    return state._replace(
        log=log._replace(objectors=0, collected=(), collected_from=0, prepares=(), commits=())
    )


def _simulations(
    states: Sequence[NodeInView], edges: Sequence[tuple[RoleEdge, ...]], *, remembers_proposal: bool
) -> frozenset[tuple[int, int]]:
    """Return the greatest simulation relation on ``states``.

    It contains the index pair ``(s, t)`` if state t can do everything that state s can.
    """
    everyone = range(len(states))
    related = {
        (one, other)
        for one in everyone
        for other in everyone
        if states[one].sent <= states[other].sent
    }

    def matches(one: int, other: int) -> bool:
        """Return whether state ``other`` can match every transition of state ``one``."""
        check_budget()
        return all(
            (edge.leave is None and (edge.target, other) in related)
            or any(
                _covers(answer.leave, edge.leave, remembers_proposal=remembers_proposal)
                and answer.guard.is_met_by(edge.guard)
                and (edge.target, answer.target) in related
                for answer in edges[other]
            )
            for edge in edges[one]
        )

    while True:
        kept = {pair for pair in related if matches(*pair)}
        if len(kept) == len(related):
            return frozenset(kept)
        related = kept


def _covers(one: Leave | None, other: Leave | None, *, remembers_proposal: bool) -> bool:
    """Return whether a node can do as much after leaving a view by ``one`` as by ``other``.

    The result is True if the two are equal.  If ``remembers_proposal`` is False, one difference is
    allowed: the node has classified the sample in ``one``, but not in ``other``.  None means that
    the node stays in the view.
    """
    if remembers_proposal or one is None or other is None:
        return one == other
    # Having classified the sample never restricts a node.  ExploredViews refuses readings under
    # which it would.
    return one in (other, other._replace(classified=True))

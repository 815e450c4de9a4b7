"""What a node carries into the next view, and which states are merged.

A node carries four things: its current sample, its rewards, the labels that primaries proposed, and
its conflict samples (those for which it rejected every primary).  Its peers can observe only the
current sample.  States that look the same to the peers are merged into one :class:`Situation`.  If
the node later behaves differently in these states, the situation is split again, as in the subset
construction for automata.

Situation X *covers* situation Y if a node in X can do everything that it can do in Y.  The search
then prunes Y.

Example: node 0, the faulty primary of view 0, proposes B or C to node 1, which predicts A and
rejects either label.  Node 1 is then in one of two states, which differ only in the label proposed.
Both belong to the same situation, in which node 1 enters view 1.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import product
from operator import itemgetter
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.search_by_views.node import Leave, MessageArrival, Role, ViewEvent
from poqi_checker.poqi_protocol.search_by_views.view import ExploredViews, Group, Options
from poqi_core.config import Config
from poqi_core.history import Facet, Record, extend_record
from poqi_core.interning import Numbering
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState, finished, initial
from poqi_core.node.step_outputs import Output
from poqi_core.sameness import Key, KeyedNumbering, key_of
from poqi_core.step import step

_PROGRESS_WEIGHT = 1000
"""The weight that makes :attr:`Situation.rank` sort a node's situations by progress first.

A node has more progress if it began its sample in a later view, or has already classified the
sample.  The rank is this weight times the progress, minus the number of conflict samples.  The
weight is large so that conflict samples only break ties.
"""


@dataclass(frozen=True, eq=False)
class Situation:
    """A node between two views: the set of its possible states, and its record.

    Situations are interned, so they compare by identity.

    Attributes:
        states: the IDs of the possible states; empty if the node has stopped.
        record: what the node has done so far.  For a watched node, the record has all parts that
            the properties need.  For an unwatched node, it lists only the conflict samples.
        watched: True if the properties are checked on this node.
        predicted: the label that the node predicts for each sample.
        group: the node's group of interchangeable nodes in the next view; None if it has stopped.
        shown: the ID of ``record``; equal records have the same ID.
        rank: a sort key.  If a node can do everything in situation X that it can do in Y, then X
            ranks at least as high as Y.
    """

    states: frozenset[int]
    record: Record
    watched: bool
    predicted: tuple[Label | None, ...]
    group: Group | None
    shown: int
    rank: int


type Situations = tuple[Situation, ...]
"""The situation of each honest node between two views, in order of node number."""


class _WayOut(NamedTuple):
    """One node's path through a view.

    Attributes:
        state: the number of the node's state after the view; None if the node then stops.
        steps: ``(outputs, next state)`` for each event until the node leaves the view.
    """

    state: int | None
    steps: tuple[tuple[tuple[Output, ...], NodeState], ...]


class SituationTable:
    """A cache of node states between views (:class:`Situation`), and of their successors.

    What a node does depends on no other node's predictions, so instances with the same bounds share
    a table.  Nothing that the table returns depends on the order in which it was filled.
    """

    def __init__(self, explored_views: ExploredViews, instance: Instance, facets: Facet) -> None:
        """Create an empty table that keeps only the given ``facets`` of each node's record.

        Of ``instance``, only the configuration and the bounds matter.
        """
        self._explored_views = explored_views
        self._instance = instance
        self._facets = facets
        self._bounds = instance.run("", ())
        self._states: Numbering[NodeState] = KeyedNumbering()
        self._records: Numbering[Record] = KeyedNumbering()
        self._known: dict[
            tuple[frozenset[int], int, bool, tuple[Label | None, ...]], Situation
        ] = {}
        self._ways_out: dict[tuple[int, Group, Leave], _WayOut] = {}
        self._extended: dict[tuple[int, bool, int], Record] = {}
        """``(record ID, watched, id of a way out)`` -> the record after that way out."""
        self._events: dict[tuple[Group, bool], dict[Leave, tuple[ViewEvent, ...]]] = {}
        self._text: Callable[[int], str] = cache(lambda state: repr(self._states.values[state]))
        """State ID -> a sort key that, unlike the ID, is the same in every search."""
        self._next: dict[tuple[Situation, Options], tuple[Situation, ...]] = {}
        self._covered: dict[tuple[Situation, Situation], bool] = {}

    def first(self, instance: Instance, node: int, *, watched: bool) -> Situation:
        """Return the situation of ``node`` before the first view.

        ``watched`` is True if the properties are checked on this node.
        """
        state = initial(self._instance.config, node, self._instance.start_view)
        predicted = tuple(row[node] for row in instance.predicted)
        return self._situation((self._states.number(state),), Record(), watched, predicted)

    def sample_of(self, situation: Situation) -> int | None:
        """Return the sample of a node in ``situation``; None if the node has stopped."""
        return self._states.values[min(situation.states)].sample if situation.states else None

    def least(self, states: Collection[int]) -> int:
        """Return the one of the state IDs ``states`` that stands for all of them."""
        return min(states, key=self._text)

    def after_view(self, situation: Situation, options: Options) -> tuple[Situation, ...]:
        """Return the situations that a node can reach from ``situation`` in one view.

        ``options`` lists how the view can end for the node, such as by deciding label A.  If no
        property is checked on the node, redundant results are omitted.  A situation is redundant if
        the node can do at least as much in another of the results (:meth:`covers`).
        """
        key = situation, options
        if key not in self._next:
            self._next[key] = tuple(self._reachable(situation, options))
        return self._next[key]

    def explain(
        self, before: Situation, options: Options, after: Situation, state: int | None
    ) -> tuple[int, Leave | None]:
        """Trace one node backwards through a view, to reconstruct a run.

        Args:
            before: the node's situation before the view.
            options: how the view can end for the node, such as by deciding label A.
            after: its situation after the view.
            state: the ID of the node's state after the view, one of ``after.states``; None if the
                node has stopped.

        Returns:
            ``(entered, leave)``: the ID of the state in which the node entered the view, and the
            option by which it left the view.  ``leave`` is None if the node never left.
        """
        for entered, leave, left in self._ways_through(before, options):
            if left.state == state and self._record_after(before, left) == after.record:
                return entered, leave
        return self.least(before.states), None

    def covers(self, one: Situation, other: Situation) -> bool:
        """Return whether a node can do everything in situation ``one`` that it can do in ``other``.

        If so, the search can prune ``other``.  Use this method only for nodes on which no property
        is checked.
        """
        key = one, other
        if key not in self._covered:
            self._covered[key] = self._can_do_as_much(one, other)
        return self._covered[key]

    def _can_do_as_much(self, one: Situation, other: Situation) -> bool:
        """Return whether a node can do everything in situation ``one`` that it can do in ``other``.

        :meth:`covers` caches the result.
        """
        if not set(one.record.conflicts) <= set(other.record.conflicts):
            return False
        if not one.states or not other.states:
            return not other.states
        here, there = (self._states.values[min(each.states)] for each in (one, other))
        # A node that began its sample later has more views left for it.  This is an advantage only
        # in the last sample: in earlier ones, running out of views moves the node to the next
        # sample.
        longer = self._instance.config.is_last(here.sample) and here.opened > there.opened
        return (
            here.sample == there.sample
            and (here.opened == there.opened or longer)
            and (here.prediction is not None or there.prediction is None)
        )

    def _situation(
        self,
        states: Collection[int],
        record: Record,
        watched: bool,
        predicted: tuple[Label | None, ...],
    ) -> Situation:
        """Return the interned :class:`Situation` for these arguments, creating it if necessary."""
        shown = self._records.number(record)
        key = frozenset(states), shown, watched, predicted
        if key not in self._known:
            group, rank = None, -len(record.conflicts)
            if states:
                state = self._states.values[min(states)]
                label = predicted[state.sample]
                assert label is not None
                remembers_proposal = watched and not self._instance.config.is_last(state.sample)
                group = Group(label, state.prediction is not None, remembers_proposal)
                rank += _PROGRESS_WEIGHT * (1 + 2 * state.opened + group.classified)
            self._known[key] = Situation(key[0], record, watched, predicted, group, shown, rank)
        return self._known[key]

    def _reachable(self, situation: Situation, options: Options) -> Iterable[Situation]:
        """Compute the successors of ``situation``, merging states that peers cannot tell apart."""
        merged: dict[tuple[Key, int], set[int]] = {}
        for _, _, left in self._ways_through(situation, options):
            record = self._record_after(situation, left)
            visible = (
                None if left.state is None else _visible_to_others(self._states.values[left.state])
            )
            states = merged.setdefault((key_of(visible), self._records.number(record)), set())
            states.update(() if left.state is None else (left.state,))
        found = [
            # No property is checked on an unwatched node, so one representative state is enough.
            self._situation(
                states if situation.watched or not states else [self.least(states)],
                self._records.values[shown],
                situation.watched,
                situation.predicted,
            )
            for (_, shown), states in merged.items()
        ]
        conflicts = situation.record.conflicts
        if None in options and all(end.record.conflicts != conflicts for end in found):
            found.append(
                self._situation((), situation.record, situation.watched, situation.predicted)
            )
        if situation.watched:
            return found
        return (end for (end,) in uncovered([(end,) for end in found], (0,), self.covers))

    def _ways_through(
        self, situation: Situation, options: Options
    ) -> Iterator[tuple[int, Leave, _WayOut]]:
        """Yield the paths that a node in ``situation`` can take through the next view.

        Each result is ``(state, leave, path)``.  ``state`` is the ID of the node's state at the
        start.  ``leave`` says whether the node finally decides a label or rejects the primary.
        """
        group = situation.group
        assert group is not None
        leaves = [leave for leave in options if leave is not None]
        if not group.remembers_proposal:
            # Having classified the sample never restricts a node, so keep only that variant if both
            # exist.
            leaves = [
                leave
                for leave in leaves
                if leave.classified or leave._replace(classified=True) not in options
            ]
        for state, leave in product(
            sorted(situation.states, key=self._text), sorted(leaves, key=repr)
        ):
            yield state, leave, self._leaving(state, group, leave)

    def _leaving(self, number: int, group: Group, leave: Leave) -> _WayOut:
        """Run one node through one view; return its outputs and its state after each event.

        ``number`` is the ID of the state in which the node enters the view.  ``leave`` says how the
        view must end: the node decides a certain label, or rejects the primary.
        """
        key = number, group, leave
        if key not in self._ways_out:
            check_budget()
            state, steps = self._states.values[number], []
            for event in self._events_out(state, group, leave):
                state, outputs = step(self._instance.config, state, event)
                steps.append((outputs, state))
            over = finished(self._instance.config, state) or not self._bounds.is_within_limits(
                state
            )
            after = None if over else self._states.number(state)
            self._ways_out[key] = _WayOut(after, tuple(steps))
        return self._ways_out[key]

    def _events_out(self, state: NodeState, group: Group, leave: Leave) -> Iterator[Event]:
        """Return concrete events that take a node from ``state`` to the end of its view.

        ``leave`` says how the view must end: the node decides a certain label, or rejects the
        primary.
        """
        config = self._instance.config
        is_primary = config.primary(state.view) == state.node
        if (group, is_primary) not in self._events:
            role = self._explored_views.role(group, is_primary=is_primary)
            self._events[group, is_primary] = ways_to_leave(role, classified=group.classified)
        return concrete_events(config, state, group.label, self._events[group, is_primary][leave])

    def _record_after(self, before: Situation, left: _WayOut) -> Record:
        key = before.shown, before.watched, id(left)
        if key not in self._extended:
            facets = self._facets if before.watched else self._facets & Facet.CONFLICTS
            record = before.record
            for outputs, after in left.steps:
                record = extend_record(record, outputs, after, facets)
            self._extended[key] = record
        return self._extended[key]


def ways_to_leave(role: Role, *, classified: bool) -> dict[Leave, tuple[ViewEvent, ...]]:
    """Return each way in which a node can leave its view, with events that take it there.

    ``role`` is the node's automaton, and ``classified`` says in which state it begins.  The search
    assumes that the node can receive any message, whether or not a peer has sent it.
    """
    start = role.classified if classified else 0
    paths: dict[int, tuple[ViewEvent, ...]] = {start: ()}
    ways: dict[Leave, tuple[ViewEvent, ...]] = {}
    queue = [start]
    for here in queue:
        for edge in role.edges[here]:  # The guards of the edges are ignored.
            path = (*paths[here], *edge.events)
            if edge.leave is not None:
                ways.setdefault(edge.leave, path)
            elif edge.target not in paths:
                paths[edge.target] = path
                queue.append(edge.target)
    return ways


def concrete_events(
    config: Config, state: NodeState, label: Label, events: Iterable[ViewEvent]
) -> Iterator[Event]:
    """Yield ``events`` for the view of a node in ``state`` that predicts ``label``.

    The events end early if no peer is left to send a message.
    """
    primary = config.primary(state.view)
    others = [peer for peer in range(config.nodes) if peer not in (state.node, primary)]
    senders: dict[MessageArrival, Iterator[int]] = {}
    for event in events:
        match event:
            case MessageArrival(content, from_primary, is_own):
                peers = [primary] if from_primary else others
                free = senders.setdefault(event, iter([state.node] if is_own else peers))
                sender = next(free, None)
                if sender is None:
                    return
                sample = config.named(state.sample)
                yield Received(sender, message_of(content, sender, primary, state.view, sample))
            case Sample():
                yield Sample(state.sample, label)
            case TimeOut() | CollectionClosed():
                yield type(event)(state.view)


def _visible_to_others(state: NodeState) -> NodeState:
    """Return ``state`` without the parts that other nodes cannot observe."""
    return state._replace(rewards=(), heard=(), conflicts=())


def uncovered(
    states: Iterable[Situations],
    indices: Sequence[int],
    covers: Callable[[Situation, Situation], bool],
) -> list[Situations]:
    """Prune redundant search states, and return the rest.

    A search state contains one situation per honest node.  State X makes state Y redundant if
    ``covers(X[i], Y[i])`` is true for each ``i`` in ``indices``, and all other situations are
    identical.  ``covers`` tells whether a node can do everything in ``X[i]`` that it can do in
    ``Y[i]``.
    """
    alike: dict[Situations, list[tuple[int, Situations, Situations]]] = defaultdict(list)
    for state in states:
        parts = tuple(state[index] for index in indices)
        same = tuple(value for index, value in enumerate(state) if index not in indices)
        alike[same].append((-sum(part.rank for part in parts), parts, state))
    kept: list[Situations] = []
    for group in alike.values():
        known: dict[Situations, Situations] = {}
        # Sorting by rank puts a state after those that cover it, unless the covering is mutual.
        for _, parts, state in sorted(group, key=itemgetter(0)):
            check_budget()
            if not any(all(map(covers, other, parts, strict=False)) for other in known):
                known[parts] = state
        kept += known.values()
    return kept

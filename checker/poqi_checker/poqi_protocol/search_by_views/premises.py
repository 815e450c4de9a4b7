"""Check the automata of the search by views against the protocol's code.

An automaton (:mod:`.node`) is derived from view 0.  The engine uses it for every view, and runs the
code along only one path to each end of a view.  This module runs the code along every transition,
and names the first premise that the code breaks (``docs/design/reductions.md``).

That is done once for each *kind* of view (:func:`_kind`), such as "the last view before a conflict,
at the primary, while an earlier conflict sample waits".  Views of one kind differ only in the
numbers of nodes and views, in labels and in rewards.  Random events test that these make no
difference (:mod:`.independence`).
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import chain, product
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.field_watch import FieldReadError, watching_fields
from poqi_checker.poqi_protocol.assumptions.added_messages import contents, message_of
from poqi_checker.poqi_protocol.assumptions.answers import ONLY_ANSWERS
from poqi_checker.poqi_protocol.assumptions.open_fields import list_open_fields
from poqi_checker.poqi_protocol.assumptions.sampling import LABELS
from poqi_checker.poqi_protocol.results.cache import cached_on_disk, until_edited
from poqi_checker.poqi_protocol.search_by_views.node import (
    Leave,
    NoAutomatonError,
    Role,
    Sent,
    ViewEvent,
    only_counts,
    tabulate,
    uncounted,
)
from poqi_checker.poqi_protocol.search_by_views.transitions import concrete_events, ways_to_leave
from poqi_checker.safeguards import Safeguards
from poqi_core.config import Config
from poqi_core.history import EVERY_FACET, Facet, Record, extend_record
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.messages.message_content import MessageContent, content_of, with_value
from poqi_core.messages.message_types import LABEL_MESSAGES, Commit, view_of
from poqi_core.messages.prediction import Label
from poqi_core.misbehaviour import without_reward
from poqi_core.node.state import NodeState, finished, initial
from poqi_core.node.step_outputs import Output, Send
from poqi_core.sameness import are_same, key_of
from poqi_core.step import step
from poqi_traces.effects import has_effect, results_in

MOST_NODES, MOST_SAMPLES = 10, 3
"""A larger question is checked with these numbers, at which the check takes some seconds."""


class _BrokenPremiseError(Exception):
    """The code breaks a premise.  The text completes the phrase "with these rules, ..."."""


class _Walked(NamedTuple):
    """A node after some events, and their outputs without the names of rules."""

    state: NodeState
    results: tuple[Output, ...]


class _Counted(NamedTuple):
    """A node after ``delivered`` events; it has counted ``events``, and ignored the rest."""

    state: NodeState
    events: Sequence[Event]
    delivered: int


@cached_on_disk
def meets_premises(config: Config) -> bool:
    """Return whether the code does in every kind of view what its automata say."""
    return broken_premise(config) is None


@until_edited
@lru_cache
def broken_premise(config: Config) -> str | None:
    """Return what the code does that the search by views rules out; None if nothing."""
    fields = list_open_fields(config) if Safeguards.of(config).are_rules_edited else {}
    watched = [field.watched() for field in fields.values()]
    try:
        with watching_fields(watched):
            _Check(_within_bounds(config), is_watched=bool(watched)).every_kind_of_view()
    except (NoAutomatonError, _BrokenPremiseError) as error:
        return str(error)
    except FieldReadError as read:
        return describe_read(read.place)
    return None


def describe_read(place: str) -> str:
    """Say where the rules read an open field, of which the automata know only one value."""
    return f"a node reads {place}"


def _within_bounds(config: Config) -> Config:
    """Return ``config`` with at most :data:`MOST_NODES` nodes and :data:`MOST_SAMPLES` samples."""
    readings = config.readings
    if isinstance(readings.conflict_after, int):
        readings = replace(readings, conflict_after=min(readings.conflict_after, MOST_NODES))
    if config.nodes > MOST_NODES:
        if isinstance(readings.collect, int):
            readings = replace(readings, collect=min(readings.collect, MOST_NODES))
        config = replace(config, nodes=MOST_NODES, faults=min(config.faults, MOST_NODES // 3))
    samples = min(config.samples or MOST_SAMPLES, MOST_SAMPLES)
    return replace(config, readings=readings, samples=samples)


def _require(condition: bool, otherwise: str) -> None:
    if not condition:
        raise _BrokenPremiseError(otherwise)


def _place(config: Config, state: NodeState) -> tuple[int, int, Hashable]:
    """Return the views until a node is primary, the views of its sample so far, and its backlog."""
    backlog = state.sample, len(state.conflicts), state.prediction is None
    return (state.node - state.view) % config.nodes, state.view - state.opened, backlog


def _kind(config: Config, state: NodeState) -> Hashable:
    """Return the kind of the view that a node in ``state`` begins."""
    turn, rejected, backlog = _place(config, state)
    return min(turn, 2), rejected == 0, rejected == config.conflict_after - 1, backlog


class _Check:
    """The check of one configuration; its methods raise :class:`_BrokenPremiseError`."""

    def __init__(self, config: Config, *, is_watched: bool) -> None:
        self._config = config
        self._contents = tuple(contents(LABELS))
        self._is_watched = is_watched
        # With other readings the rewards depend on the path, and no search by views reads them.
        self._fixes_rewards = config.readings.reward_when == "decided"
        self._roles: dict[tuple[bool, bool, Label], Role] = {}
        self._records: dict[tuple[int, Label | None], Record] = {}
        """With one sample: ``(view, decided label)`` -> what every node records there."""

    def every_kind_of_view(self) -> None:
        """Lead one node through all its views, and check the first view of each kind in full."""
        config = self._config
        views = range(MOST_SAMPLES * max(config.nodes, config.conflict_after))
        _require(
            all(config.primary(view) == view % config.nodes for view in views),
            "the nodes are not primary in the order of their numbers",
        )
        queue = [initial(config, node) for node in range(config.nodes)]
        # One primary and one validator are enough to try the other labels, and waiting messages.
        for start in queue[0], queue[-1]:
            self._waiting_messages(self._every_transition(start, 0).values())
            for label in range(1, LABELS):
                self._every_transition(start, label)
        places = {_place(config, start) for start in queue}
        kinds = {_kind(config, queue[0]), _kind(config, queue[-1])}
        samples = set[tuple[int, bool]]()
        for start in queue:
            label = start.sample % LABELS
            if _kind(config, start) not in kinds:
                kinds.add(_kind(config, start))
                inside = self._every_transition(start, label)
                sample = start.sample, self._is_primary(start)
                if start.view and sample not in samples:
                    samples.add(sample)
                    self._other_views(inside.values())
            for after in self._successors(start, label):
                if _place(config, after) not in places:
                    places.add(_place(config, after))
                    if finished(config, after):
                        self._finished(after)
                    else:
                        queue.append(after)

    def _is_primary(self, state: NodeState) -> bool:
        return self._config.primary(state.view) == state.node

    def _role(self, start: NodeState, label: Label) -> Role:
        is_primary, remembers = self._is_primary(start), not self._config.is_last(start.sample)
        key = is_primary, remembers, label
        if key not in self._roles:
            role = tabulate(
                self._config, LABELS, is_primary=is_primary, remembers_proposal=remembers
            )
            _require(
                remembers or (0, role.classified) in role.simulations,
                "a node can do less once its model has answered",
            )
            self._roles[key] = role.relabelled(label)
        return self._roles[key]

    def _walk(self, state: NodeState, events: Iterable[Event]) -> _Walked:
        check_budget()
        results = list[Output]()
        for event in events:
            before, (state, outputs) = state, step(self._config, state, event)
            if found := results_in(outputs):
                _require(not are_same(state, before), ONLY_ANSWERS)
                results += found
        return _Walked(state, tuple(results))

    def _ignores(self, state: NodeState, events: Iterable[Event]) -> bool:
        return are_same(self._walk(state, events), _Walked(state, ()))

    def _successors(self, start: NodeState, label: Label) -> Iterator[NodeState]:
        """Yield the node after a decision, and after rejections with and without a prediction."""
        ways = ways_to_leave(self._role(start, label), classified=start.prediction is not None)
        # The last way of each sort is one in which the node has heard a proposal, if it can.
        for leave in {(leave.label is None, leave.classified): leave for leave in ways}.values():
            walked = self._walk(start, concrete_events(self._config, start, label, ways[leave]))
            self._end(start, label, leave, walked)
            yield walked.state

    def _every_transition(self, start: NodeState, label: Label) -> dict[int, NodeState]:
        """Take each transition of the automaton from ``start``; return the states in the view.

        Two paths to one state must leave the node in the same state, and record nothing.  So by
        induction it is enough to take each transition after one path.
        """
        role = self._role(start, label)
        first = 0 if start.prediction is None else role.classified
        inside, queue = {first: start}, [first]
        paths: dict[int, tuple[ViewEvent, ...]] = {first: ()}
        ends: dict[Leave, tuple[NodeState, Record]] = {}
        checked: dict[Leave, _Walked] = {}
        for here in queue:
            for edge in role.edges[here]:
                path = (*paths[here], *edge.events)
                walked = self._transition(
                    inside[here], self._events(start, label, path, edge.events)
                )
                source, target = role.states[here], role.states[edge.target]
                to_itself = source.sent_to_itself | _sent_to_itself(start, walked)
                _require(
                    source.sent | self._sent(start, walked) == target.sent
                    and to_itself == target.sent_to_itself,
                    "what a node sends depends on its number, its view, its label or its past",
                )
                if edge.leave is not None:
                    if are_same(checked.get(edge.leave), walked):
                        continue
                    checked[edge.leave] = walked
                    end = self._end(start, label, edge.leave, walked)
                    _require(
                        are_same(ends.setdefault(edge.leave, end), end),
                        "two paths to one end of a view differ in their decisions or next state",
                    )
                    continue
                self._stays(start, walked)
                if edge.target not in inside:
                    inside[edge.target], paths[edge.target] = walked.state, path
                    queue.append(edge.target)
                _require(
                    are_same(inside[edge.target], walked.state),
                    "the state of a node in a later view depends on the order of its messages",
                )
        self._read_ignored(start, inside.values())
        self._unawaited_samples(inside.values())
        return inside

    def _read_ignored(self, start: NodeState, states: Iterable[NodeState]) -> None:
        """Let the watch see each message in each state; only some of them are transitions."""
        firsts = [burst[0] for burst in self._bursts(start, start.view) if burst]
        for state, event in product(states, firsts) if self._is_watched else ():
            step(self._config, state, event)

    def _unawaited_samples(self, states: Iterable[NodeState]) -> None:
        """Check that a node ignores a prediction for which it does not wait."""
        indices = range(self._config.samples or MOST_SAMPLES)
        for state in states:
            # A model may repeat its answer, but never changes it.
            events = [Sample(i, one) for i in indices if i != state.sample for one in range(LABELS)]
            events += [] if state.prediction is None else [Sample(state.sample, state.prediction)]
            _require(
                not any(has_effect(state, *step(self._config, state, one)) for one in events),
                "a node heeds its model's answer for a sample for which it does not wait",
            )

    def _events(
        self, start: NodeState, label: Label, path: Sequence[ViewEvent], last: Sequence[ViewEvent]
    ) -> list[Event]:
        """Return the events ``last``, with which ``path`` ends, from senders that are still new."""
        events = list(concrete_events(self._config, start, label, path))
        _require(len(events) == len(path), "a node reacts to the same message twice")
        return events[-len(last) :]

    def _transition(self, state: NodeState, events: Sequence[Event]) -> _Walked:
        counted = self._walk(state, events[:-1])
        _require(
            only_counts(state, *counted),
            "a threshold depends on the number of a node, its view, its label or its past",
        )
        _require(
            self._ignores(counted.state, events[-2:-1]),
            "a node reacts to the same message twice",
        )
        return self._walk(counted.state, events[-1:])

    def _sent(self, start: NodeState, walked: _Walked) -> set[Sent]:
        """Return the messages of the view of ``start``, which must be as the engine counts them."""
        config, node, view = self._config, start.node, start.view
        primary = config.primary(view)
        validators = set(range(config.nodes)) - {node, primary}
        sent = set[Sent]()
        for send in (one for one in walked.results if isinstance(one, Send)):
            message, content = send.message, content_of(send.message)
            assert content is not None
            if _is_of_view(send, view + 1) and walked.state.view != view:
                continue
            if isinstance(message, Commit):
                message = with_value(message, "label", content.labels[0])
            # The automata get the listed content, which may be only equal to the one that is sent.
            content = next((one for one in self._contents if one == content), content)
            usual = message_of(content, node, primary, view, config.named(start.sample))
            _require(
                are_same(without_reward(message), without_reward(usual)),
                "a node sends a message that names another view or another sender",
            )
            reached = validators.intersection(send.recipients)
            _require(reached in (set(), validators), "a message goes to some validators only")
            if primary in send.recipients and primary != node:
                sent.add(Sent(content, to_primary=True))
            if reached:
                sent.add(Sent(content, to_primary=False))
        return sent

    @staticmethod
    def _stays(start: NodeState, walked: _Walked) -> None:
        _require(
            all(isinstance(one, Send) for one in walked.results),
            "a node decides or rejects without leaving its view",
        )
        _require(
            (walked.state.view, walked.state.sample) == (start.view, start.sample),
            "a node leaves its view or its sample without a decision or a rejection",
        )

    def _end(
        self, start: NodeState, label: Label, leave: Leave, walked: _Walked
    ) -> tuple[NodeState, Record]:
        """Check how a node has left its view; return its next state and what it has recorded."""
        config, after, view = self._config, walked.state, start.view + 1
        is_over = leave.label is not None or view - start.opened >= config.conflict_after
        wanted = (start.sample + 1, view) if is_over else (start.sample, start.opened)
        _require(
            (after.view, (after.sample, after.opened)) == (view, wanted),
            "the end of a view does not lead to the next view, or to the right sample",
        )
        has_prediction = leave.classified and not is_over
        fresh = self._walk(
            initial(config, start.node, view, after.sample, after.rewards),
            [Sample(after.sample, label)] if has_prediction else [],
        )
        _require(
            are_same(
                (after.log, after.prediction, after.decided, *_sends_of(view, walked)),
                (fresh.state.log, fresh.state.prediction, False, *_sends_of(view, fresh)),
            ),
            "a node carries messages or a prediction into the next view or sample",
        )
        facets = EVERY_FACET if self._fixes_rewards else ~Facet.REWARDS
        record = extend_record(Record(), walked.results, after, facets)
        if config.samples == 1:
            _require(
                are_same(self._records.setdefault((start.view, leave.label), record), record),
                "nodes that leave a view in the same way record different results",
            )
        return after if self._fixes_rewards else after._replace(rewards=()), record

    def _bursts(self, state: NodeState, view: int) -> Iterator[list[Event]]:
        """Yield, for each content, that message of ``view`` from all peers.

        The primary comes first in one list, and last in another.  If the node can get its own
        messages, a third list has only its own.
        """
        primary = self._config.primary(view)
        peers = [peer for peer in range(self._config.nodes) if peer not in (state.node, primary)]
        orders = [peers] if state.node == primary else [[primary, *peers], [*peers, primary]]
        if self._config.own_votes_return:
            orders.append([state.node])
        about = primary, view, self._config.named(state.sample)
        for content, senders in product(self._contents, orders):
            yield [Received(one, message_of(content, one, *about)) for one in senders]

    def _other_views(self, states: Iterable[NodeState]) -> None:
        """Check that no message or timer of the previous or the next view has an effect."""
        states = list(states)
        for view in states[0].view - 1, states[0].view + 1:
            events: list[Event] = [TimeOut(view), CollectionClosed(view)]
            firsts = [burst[0] for burst in self._bursts(states[0], view)]
            for state in states:
                _require(
                    self._ignores(state, [*events, *firsts]),
                    "a message or a timer has an effect in another view",
                )
        if self._config.names_samples:
            self._other_samples(states)

    def _other_samples(self, states: Sequence[NodeState]) -> None:
        """Check that no message about the previous or the next sample has an effect."""
        first = states[0]
        for sample in first.sample - 1, first.sample + 1:
            events = [*chain.from_iterable(self._bursts(first._replace(sample=sample), first.view))]
            for state in states:
                _require(
                    self._ignores(state, events),
                    "a message has an effect on another sample than it names",
                )

    def _finished(self, state: NodeState) -> None:
        events = [burst[0] for burst in self._bursts(state, state.view)]
        _require(self._ignores(state, events), "a node goes on after its last sample")
        self._unawaited_samples([state])

    def _counted(self, state: NodeState, events: Sequence[Event]) -> _Counted:
        """Deliver ``events`` as long as the node only counts or ignores them."""
        counted = list[Event]()
        for number, event in enumerate(events):
            after, outputs = step(self._config, state, event)
            if has_effect(state, after, outputs):
                if not only_counts(state, after, outputs):
                    return _Counted(state, counted, number)
                counted.append(event)
            state = after
        return _Counted(state, counted, len(events))

    def _waiting_messages(self, states: Collection[NodeState]) -> None:
        """Check that messages which a node only counts could as well arrive after any others."""
        own: list[list[Event]] = [[Sample(0, 0)], [TimeOut(0)], [CollectionClosed(0)]]
        bursts = [*own, *self._bursts(next(iter(states)), 0)]
        kinds = list(map(_content_in, bursts))
        for state in states:
            plain = [self._counted(state, burst) for burst in bursts]
            for early in {key_of(one.state): one for one in plain if one.events}.values():
                waiting = _content_in(early.events)
                for burst, content, alone in zip(bursts, kinds, plain, strict=True):
                    if content != waiting:
                        self._commute(early, burst, alone)

    def _commute(self, early: _Counted, burst: Sequence[Event], alone: _Counted) -> None:
        """Compare the messages ``early`` before ``burst`` and after the reaction to ``burst``.

        ``alone`` is the node up to that reaction if it has not got ``early``.
        """
        otherwise = "messages that a node has only counted change how it reacts to others"
        both = self._counted(early.state, burst)
        _require(both.delivered == alone.delivered, otherwise)
        for event in burst[alone.delivered :][:1]:
            one = self._walk(both.state, [event])
            other = self._walk(alone.state, [event, *early.events])
            results, others = (Counter(map(key_of, each.results)) for each in (one, other))
            _require(results == others, otherwise)
            _require(are_same(uncounted(one.state), uncounted(other.state)), otherwise)


def _content_in(burst: Sequence[Event]) -> MessageContent | Event | None:
    return content_of(burst[0].message) if isinstance(burst[0], Received) else burst[0]


def _sent_to_itself(start: NodeState, walked: _Walked) -> set[MessageContent | None]:
    sends = (one for one in walked.results if isinstance(one, Send))
    return {content_of(send.message) for send in sends if start.node in send.recipients}


def _sends_of(view: int, walked: _Walked) -> list[Send]:
    return [
        replace(one, message=without_reward(one.message))
        for one in walked.results
        if isinstance(one, Send) and _is_of_view(one, view)
    ]


def _is_of_view(send: Send, view: int) -> bool:
    return isinstance(send.message, LABEL_MESSAGES) and view_of(send.message) == view

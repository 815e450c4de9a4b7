"""Explore one view with all its nodes, using symmetry reduction.

Honest nodes that predict the same label are interchangeable within a view, and form a *group*.  The
search stores only how many nodes of each group are in each state (symmetry reduction).  Three more
rules reduce the number of states:

- If a node loses none of its options by taking a step, the search takes that step immediately.
- If a node leaves the view in a step to which no other node reacts, that step is taken last.
- Messages of faulty nodes can always arrive, so they are not part of the state.
"""

from collections.abc import Hashable, Iterator, Mapping
from copy import copy
from enum import Enum
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.results.verdicts import SearchSize
from poqi_checker.poqi_protocol.search_by_views.node import Leave, Role, RoleEdge, Sent, tabulate
from poqi_common.arguments import spell_argument
from poqi_core.config import Config
from poqi_core.messages.prediction import Label


class MissingPrimary(Enum):
    """The reason why no honest primary takes part in a view."""

    BYZANTINE = "it can send anything"
    ABSENT = "it is honest but has not entered the view"


class Group(NamedTuple):
    """The traits shared by honest nodes that are interchangeable within a view.

    Attributes:
        label: the label that the nodes predict.
        classified: True if they classified the sample before the view began.
        remembers_proposal: True if they must remember the label that the primary proposes.  If the
            nodes reject every primary, they decide the sample only later, together with another
            sample.  The proposed labels are needed only for that late decision.
    """

    label: Label
    classified: bool
    remembers_proposal: bool


class Participants(NamedTuple):
    """The nodes of a view, counted by group.  Views with equal participants behave identically.

    Attributes:
        primary: the group of the honest primary, or the reason why the view has none.
        groups: ``(group, size)`` for the honest validators that have entered the view.
        byzantine: the number of faulty nodes, excluding the primary.
        labels: the number of distinct labels that faulty nodes can send.
    """

    primary: Group | MissingPrimary
    groups: tuple[tuple[Group, int], ...]
    byzantine: int
    labels: int


type Options = frozenset[Leave | None]
"""The ways in which one node can leave a view; None stands for staying in the view forever."""

type State = tuple[tuple[int, ...], ...]
"""The state of a view: the states of its honest nodes, as a tuple of tuples.

The first tuple holds the primary's state, and is empty if no honest primary takes part.  Each
further tuple holds the states of one :class:`Group`: validators that predict the same label.

Example: ``((4,), (2, 2, 7))`` has the primary in state 4, and one group of three validators.  Two
of these validators are in state 2, and one is in state 7.
"""


class ViewMove(NamedTuple):
    """A step of one anonymous node in a view.

    Attributes:
        group_index: 0 for the primary; the groups of interchangeable validators count from 1.
        node_state: the node's state before the step, as an index into :attr:`.Role.states`.
    """

    group_index: int
    node_state: int
    edge: RoleEdge


class ViewResult(NamedTuple):
    """A possible result of a view: a state after which no more messages are sent in the view.

    Nodes that are still in the view in this state may yet leave it, by deciding a label or by
    rejecting the primary.

    Attributes:
        options: for each node in ``state``, the decisions or rejections that are open to it.  A
            node that has already left has just one entry: its actual decision or rejection.
        state: the states of the honest nodes, by group.
    """

    options: tuple[tuple[Options, ...], ...]
    state: State


def _rank(options: Options) -> tuple[int, list[str]]:
    """Return a sort key that puts nodes with the fewest ways to leave the view first."""
    return len(options), sorted(map(repr, options))


class _Effect(Enum):
    """The effect of a step on a node's options, which decides how the search treats the step.

    - ``GAINS``: the node keeps all its options.  The search takes the step at once.
    - ``LOSES``: the node gains no option.  The search skips the step.
    - ``CHOOSES``: the node trades some options for others, or it leaves the view with a message to
      which other nodes react.  The search continues both with and without the step.
    - ``ENDS``: the node leaves the view, and no other node reacts.  The search takes the step last.
    """

    GAINS = "the node can do more afterwards: taken at once"
    LOSES = "the node can do less afterwards: never taken"
    CHOOSES = "the node can do other things, or others react: the search tries with and without it"
    ENDS = "the node leaves the view, and nobody reacts: put off to the end"


class _GuardedMove(NamedTuple):
    """A step of a node, with the condition that enables it, precomputed for fast evaluation.

    A typical condition is that enough validators have sent a certain message, such as a commit.

    Attributes:
        sent: the ID of the message that the node waits for; None if the step is always enabled.
        at_least: the number of validators that must have sent this message.  If the node is itself
            a validator that has sent the message, the number includes the node.
        forged: True if faulty nodes can send this message.
        from_primary: True if the step also requires this message from the primary.
    """

    move: ViewMove
    effect: _Effect
    sent: int | None
    at_least: int
    forged: bool
    from_primary: bool


class _Explored(NamedTuple):
    """The result of exploring a view from one start state.

    Attributes:
        results: the possible ends of the view.
        came_from: state -> ``(predecessor, steps from the predecessor)``.
        visited: the size of the search.
    """

    results: tuple[ViewResult, ...]
    came_from: Mapping[State, tuple[State, tuple[ViewMove, ...]]]
    visited: SearchSize


class ExploredView:
    """An explored view: its possible ends, and the steps that lead to each."""

    def __init__(self, participants: Participants, roles: tuple[Role | None, ...]) -> None:
        """Explore a view.

        ``roles`` contains the nodes' automata.  The first is the primary's, or None if no honest
        primary takes part.  Then comes one for each group of validators in ``participants.groups``.
        """
        self.participants = participants
        self._roles = roles
        self._numbers: dict[Sent, int] = {}
        self._sent = [
            [frozenset(map(self._number, node.sent)) for node in role.states] if role else []
            for role in roles
        ]
        self._heeded = {
            Sent(edge.guard.content, group_index == 0)
            for group_index, role in enumerate(roles)
            for edges in (role.edges if role else ())
            for edge in edges
            if edge.guard.content is not None
        }
        self._guarded_moves = [
            [
                self._guarded_moves_of(group_index, role, node_state)
                for node_state in range(len(role.states))
            ]
            if role
            else []
            for group_index, role in enumerate(roles)
        ]
        self._explored: dict[State, _Explored] = {}
        self.search: Hashable = participants
        """Equal for the views that share one search."""
        self._begin()

    def restarted_with(self, participants: Participants) -> ExploredView:
        """Explore this view again from another start state, and return the result as a copy.

        ``participants`` must describe the same nodes as ``self.participants``.  The only allowed
        difference is which nodes have already classified the sample when the view begins.  The copy
        shares the cache of earlier explorations.
        """
        other = copy(self)
        other.participants = participants
        other._begin()
        return other

    def _begin(self) -> None:
        """Compute the start state of ``self.participants``, and explore the view from there."""
        groups = ((self.participants.primary, 1), *self.participants.groups)
        self.start: State = tuple(
            (role.classified if group.classified else 0,) * count
            if role is not None and isinstance(group, Group)
            else ()
            for role, (group, count) in zip(self._roles, groups, strict=True)
        )
        self.first, self._first_moves = self._take_gaining_moves(self.start, ())
        if self.first not in self._explored:
            self._explored[self.first] = self._explore(self.first)
        self.results, self._came_from, self.visited = self._explored[self.first]

    def leave(self, group_index: int, node_state: int) -> Leave | None:
        """Return how a node in ``node_state`` has left the view; None if it has not.

        ``group_index`` is the node's group (0 for the primary), and ``node_state`` is an index into
        :attr:`.Role.states`.
        """
        role = self._roles[group_index]
        assert role is not None
        return role.states[node_state].leave

    def exits(self, group_index: int, node_state: int, leave: Leave) -> Iterator[RoleEdge]:
        """Yield the transitions from ``node_state`` that leave the view as described by ``leave``.

        ``group_index`` is the node's group (0 for the primary), and ``node_state`` is an index into
        :attr:`.Role.states`.
        """
        role = self._roles[group_index]
        assert role is not None
        return (edge for edge in role.edges[node_state] if edge.leave == leave)

    @property
    def all_can_reject(self) -> bool:
        """True if there is a run in which every honest node rejects the primary."""
        return any(
            all(
                any(leave is not None and leave.label is None for leave in ends)
                for group in result.options
                for ends in group
            )
            for result in self.results
        )

    def moves(self, result: ViewResult) -> tuple[ViewMove, ...]:
        """Return the steps from the beginning of the view to ``result``."""
        parts: list[tuple[ViewMove, ...]] = []
        state = result.state
        while state in self._came_from:
            state, moves = self._came_from[state]
            parts.append(moves)
        parts.append(self._first_moves)
        return tuple(move for moves in reversed(parts) for move in moves)

    def _explore(self, first: State) -> _Explored:
        came_from: dict[State, tuple[State, tuple[ViewMove, ...]]] = {}
        queue, seen, transitions = [first], {first}, 0
        results: dict[tuple[tuple[Options, ...], ...], ViewResult] = {}
        for state in queue:
            check_budget()
            guarded_moves = list(self._enabled_moves(state))
            result = ViewResult(self._options(state, guarded_moves), state)
            results.setdefault(
                tuple(tuple(sorted(group, key=_rank)) for group in result.options), result
            )
            for guarded in guarded_moves:
                if guarded.effect is _Effect.CHOOSES:
                    after = self.after(state, guarded.move)
                    transitions += 1
                    if after in seen:
                        continue
                    seen.add(after)
                    following, moves = self._take_gaining_moves(after, (guarded.move,))
                    if following != first and following not in came_from:
                        came_from[following] = state, moves
                        queue.append(following)
        visited = SearchSize(len(queue), transitions)
        return _Explored(tuple(reversed(results.values())), came_from, visited)

    def enabled(self, state: State, *, byzantine: bool = True) -> Iterator[ViewMove]:
        """Yield the steps that are enabled in ``state``.

        A step shared by several nodes of a group is yielded once.  If ``byzantine`` is False,
        faulty nodes send nothing.
        """
        return (guarded.move for guarded in self._enabled_moves(state, byzantine=byzantine))

    @staticmethod
    def after(state: State, move: ViewMove) -> State:
        """Return the state of the view after ``move``."""
        group = list(state[move.group_index])
        group.remove(move.node_state)
        group.append(move.edge.target)
        group.sort()
        return (*state[: move.group_index], tuple(group), *state[move.group_index + 1 :])

    def _number(self, sent: Sent) -> int:
        """Return the number of a message in this view; a new message gets the next free number."""
        return self._numbers.setdefault(sent, len(self._numbers))

    def _guarded_moves_of(
        self, group_index: int, role: Role, node_state: int
    ) -> tuple[_GuardedMove, ...]:
        own = self._sent[group_index][node_state] if group_index else frozenset()
        guarded_moves = []
        for edge in role.edges[node_state]:
            content, from_primary, others = edge.guard
            move, effect = (
                ViewMove(group_index, node_state, edge),
                self._effect(role, node_state, edge),
            )
            if content is None:
                guarded_moves.append(_GuardedMove(move, effect, None, 0, False, False))
                continue
            sent = self._number(Sent(content, group_index == 0))
            forged = all(label < self.participants.labels for label in content.labels)
            guarded_moves.append(
                _GuardedMove(move, effect, sent, others + (sent in own), forged, from_primary)
            )
        return tuple(guarded_moves)

    def _effect(self, role: Role, node_state: int, edge: RoleEdge) -> _Effect:
        """Classify the transition ``edge`` by its effect on what the node can do afterwards."""
        if edge.leave is not None:
            news = role.states[edge.target].sent - role.states[node_state].sent
            return _Effect.CHOOSES if news & self._heeded else _Effect.ENDS
        if (edge.target, node_state) in role.simulations:
            return _Effect.LOSES
        gains = (node_state, edge.target) in role.simulations
        return _Effect.GAINS if gains else _Effect.CHOOSES

    def _enabled_moves(self, state: State, *, byzantine: bool = True) -> Iterator[_GuardedMove]:
        """Yield the steps whose guards hold in ``state``.

        If ``byzantine`` is False, faulty nodes send nothing.
        """
        participants = self.participants
        liars = participants.byzantine if byzantine else 0
        primary_lies = byzantine and participants.primary is MissingPrimary.BYZANTINE
        counts = [0] * len(self._numbers)
        for node_states, sent_in in zip(state[1:], self._sent[1:], strict=True):
            for node_state in node_states:
                for sent in sent_in[node_state]:
                    counts[sent] += 1
        by_primary = self._sent[0][state[0][0]] if state[0] else frozenset()
        for node_states, guarded_moves in zip(state, self._guarded_moves, strict=True):
            for node_state in dict.fromkeys(node_states):
                for guarded in guarded_moves[node_state]:
                    needed = guarded.sent
                    if needed is not None:
                        if counts[needed] + (liars if guarded.forged else 0) < guarded.at_least:
                            continue
                        led = needed in by_primary or (guarded.forged and primary_lies)
                        if guarded.from_primary and not led:
                            continue
                    yield guarded

    def _take_gaining_moves(
        self, state: State, moves: tuple[ViewMove, ...]
    ) -> tuple[State, tuple[ViewMove, ...]]:
        """Take ``GAINS`` steps until no such step is enabled.

        After a ``GAINS`` step, the node can still do everything that it could do before.

        Return the resulting state, and ``moves`` extended by the steps taken.
        """
        while True:
            check_budget()
            move = next(
                (
                    guarded.move
                    for guarded in self._enabled_moves(state)
                    if guarded.effect is _Effect.GAINS
                ),
                None,
            )
            if move is None:
                return state, moves
            state = self.after(state, move)
            moves = (*moves, move)

    def _options(
        self, state: State, guarded_moves: list[_GuardedMove]
    ) -> tuple[tuple[Options, ...], ...]:
        """Return each node's ways to leave the view from ``state`` if no more messages are sent."""
        ends: dict[tuple[int, int], set[Leave | None]] = {}
        for guarded in guarded_moves:
            if guarded.effect is _Effect.ENDS:
                move = guarded.move
                ends.setdefault((move.group_index, move.node_state), {None}).add(move.edge.leave)
        return tuple(
            tuple(
                frozenset(
                    ends.get((group_index, node_state), {self.leave(group_index, node_state)})
                )
                for node_state in node_states
            )
            for group_index, node_states in enumerate(state)
        )


class ExploredViews:
    """A cache of the views of one configuration, each explored on first use."""

    def __init__(self, config: Config, labels: int) -> None:
        """Create an empty cache.  ``labels`` is the number of labels that messages can contain."""
        self._config = config
        self._labels = labels
        self._roles: dict[tuple[Label, bool, bool], Role] = {}
        self._known: dict[Participants, ExploredView] = {}
        self._by_nodes: dict[Participants, ExploredView] = {}
        self._used: dict[Hashable, SearchSize] = {}

    def take_used(self) -> dict[Hashable, SearchSize]:
        """Return the size of each search whose view was asked for since the last call."""
        used, self._used = self._used, {}
        return used

    def of(self, participants: Participants) -> ExploredView:
        """Return the view with these ``participants``, exploring it if it is not cached."""
        known = self._known.get(participants)
        if known is None:
            primary = participants.primary
            leader = (
                primary
                if isinstance(primary, MissingPrimary)
                else primary._replace(classified=True)
            )
            groups = (
                (group._replace(classified=True), many) for group, many in participants.groups
            )
            # Views that differ only in ``classified`` differ only in their start state, so they can
            # share one set of tables.
            alike = participants._replace(primary=leader, groups=tuple(groups))
            other = self._by_nodes.get(alike)
            known = self._new(participants) if other is None else other.restarted_with(participants)
            known.search = alike, known.first
            self._known[participants] = self._by_nodes[alike] = known
        self._used[known.search] = known.visited
        return known

    def _new(self, participants: Participants) -> ExploredView:
        primary = participants.primary
        leader = self.role(primary, is_primary=True) if isinstance(primary, Group) else None
        validators = (self.role(group, is_primary=False) for group, _ in participants.groups)
        return ExploredView(participants, (leader, *validators))

    def role(self, group: Group, *, is_primary: bool) -> Role:
        """Return the automaton of a node of ``group``, as the primary or as a validator.

        Raises:
            QuestionError: the search by views cannot be used with these readings.
        """
        key = group.label, group.remembers_proposal, is_primary
        if key not in self._roles:
            if group.label:
                plain = self.role(group._replace(label=0), is_primary=is_primary)
                self._roles[key] = plain.relabelled(group.label)
            else:
                self._roles[key] = self._tabulated(
                    is_primary=is_primary, remembers_proposal=group.remembers_proposal
                )
        return self._roles[key]

    def _tabulated(self, *, is_primary: bool, remembers_proposal: bool) -> Role:
        """Compute the automaton of a node that predicts label 0.

        :meth:`role` relabels this automaton for nodes that predict another label.
        ``remembers_proposal`` is True if the node must remember the primary's proposed label.
        """
        role = tabulate(
            self._config, self._labels, is_primary=is_primary, remembers_proposal=remembers_proposal
        )
        if not remembers_proposal and (0, role.classified) not in role.simulations:
            raise QuestionError(
                "the search by views cannot be used with these readings, as a node loses "
                "possible steps once its network has answered; use "
                f"{spell_argument('engine', 'reduced')}"
            )
        return role

"""Explore lock-step rounds: try every message order, and prune dominated states.

Nodes cannot influence each other within a round.  So the search first explores what each node can
do alone, and then combines the results of all nodes into a global round.  Combinations that exceed
the network's limit on lost messages are discarded.

The rules of a round are in :class:`poqi_core.runs.lock_step_rounds.RoundRules`.  A node's possible
events, lies included, are in :mod:`..all_nodes.node_events`.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise, product
from typing import NamedTuple

from poqi_checker.budget import check_budget, count_work
from poqi_checker.engine.search import StateSpace, Successors
from poqi_checker.engine.transition_table import acyclic
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.records import Facts, ObservedNumbering
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.all_nodes.shared_rules import WORK_OF_AN_EVENT, SharedRules
from poqi_checker.poqi_protocol.all_nodes.signers import anonymous_output, anonymous_state
from poqi_checker.poqi_protocol.all_nodes.skipped_events import premise_of
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.system import Observer, ProcessDelivery
from poqi_core.interning import Numbering
from poqi_core.messages.events import Crash, Event
from poqi_core.messages.quoted_signatures import statements
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.node.step_outputs import Output
from poqi_core.runs import run as core
from poqi_core.runs.lock_step_rounds import NodeInRound

_WORK_OF_A_NODE = 30
"""The work for each node in a combination of what all nodes do in a round."""


class ObservedNode(NamedTuple):
    """A node's state within a round, with its record (interned as the number ``seen``)."""

    node: NodeInRound
    seen: int


class Moment(NamedTuple):
    """What properties need to know about one node at some point in a round.

    Attributes:
        seen: a number that identifies the node's record (what the node has done so far).
        lost: the number of messages to the node lost so far in this round.
    """

    seen: int
    lost: int


class StateBeforeRound(NamedTuple):
    """The global state at the beginning of a round."""

    nodes: tuple[int, ...]
    """The state number of each node that runs the protocol, honest nodes first."""
    losses: int
    """How many more messages the network may lose."""
    round: int
    """The round number, which is needed only to tell when a temporary network partition ends.

    The number stops growing at the partition's last round.  Without a temporary partition it is 0.
    """
    signed: int
    """Bit mask of the statements that honest nodes have signed, which faulty nodes can quote."""


type EventPath = tuple[int, int, tuple[int, ...]]
"""A node's events in a round, as ``(length, count of liars' messages, event numbers)``.

The search keeps the smallest tuple, so it prefers shorter paths, and then fewer messages from
liars.
"""

NO_EVENTS: EventPath = (0, 0, ())
"""The empty sequence of events."""

type Following = dict[int, list[StateBeforeRound]]
"""A number of events -> the global states after a round of that length."""


class LocalRound(NamedTuple):
    """Everything that one node can do in one round, with a shortest path to each result.

    Attributes:
        ends: the states in which the node can end the round.
        moments: the records that the node can have during the round, on which properties are
            checked.
        awaited: ``(sample, node)`` for each prediction that can be due after one of the ``ends``.
    """

    ends: Mapping[ObservedNode, EventPath]
    moments: Mapping[Moment, EventPath]
    awaited: tuple[tuple[int, int], ...]


@dataclass
class KnownRounds[Seen: Hashable]:
    """The rounds that searches have computed, for observers that record the same.

    Attributes:
        seen: the records of nodes.
        snapshots: the nodes at the beginning of a round.
        by_start: ``(snapshot, losses left, signed statements)`` -> what the node can do.
        following: a global state, and the predictions that can be due next -> its successors.
        is_abridged: True if a record lacks results (:class:`.Recorder`).
    """

    seen: Numbering[Seen] = field(default_factory=ObservedNumbering)
    snapshots: Numbering[ObservedNode] = field(default_factory=Numbering)
    by_start: dict[tuple[int, int, int], LocalRound] = field(default_factory=dict)
    following: dict[Hashable, Following] = field(default_factory=dict)
    is_abridged: bool = False


class _RoundsWithoutNames(SharedRules):
    """The rules of a round, with the signers of certificates anonymised."""

    def step(self, before: NodeState, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        after, outputs = super().step(before, event)
        return anonymous_state(after), tuple(map(anonymous_output, outputs))


class LockStepTables(NodeEvents):
    """Cached effects of events on nodes in lock-step rounds.

    Searches for different properties can share the same tables.
    """

    def __init__(self, system: PoqiSystem, network: str, known: SharedRules | None = None) -> None:
        """Begin with no steps, or with those ``known`` from a case with other predictions."""
        instance = system.instance
        run = instance.run(network, ())
        self.running = run.running
        # Faulty nodes can quote signed statements, so the signers cannot be anonymised.
        self.has_liars = instance.fault.forges and bool(instance.byzantine)
        self.names_signers = self.has_liars or system.names_signers
        kind = SharedRules if self.names_signers else _RoundsWithoutNames
        kind = kind if instance.config.uses_evidence else RememberedRules
        rules = kind(run) if known is None else known.with_predictions_of(run)
        premise = premise_of(system, rules)
        super().__init__(instance, rules, byzantine_messages, premise, system.hidden_types)
        self._signed_by: dict[int, int] = {}

    def signed_by(self, packet: int) -> int:
        """Return a bit mask of the statements that the sender signs in message number ``packet``.

        The mask is 0 if the sender is faulty.
        """
        if packet not in self._signed_by:
            sender, send = self.rules.packets.values[packet]
            said = statements(send.message) if sender in self.instance.honest else ()
            own = [statement for statement in said if statement.node == sender]
            self._signed_by[packet] = self._signed.mask(own)
        return self._signed_by[packet]


class LockStepStateSpace[Seen: Hashable](StateSpace[StateBeforeRound, core.Delivery]):
    """The global states of an instance in lock-step rounds, as a graph for :class:`.Search`."""

    def __init__(
        self,
        tables: LockStepTables,
        observer: Observer[Facts, Seen],
        *,
        dominate: bool,
        known: KnownRounds[Seen] | None = None,
    ) -> None:
        """Create the graph; if ``dominate`` is True, skip states that cannot change the verdict.

        ``known`` has the rounds of other cases with the same steps, and gets the new ones.
        """
        self._tables, self._rules, self._observer = tables, tables.rules, observer
        self._dominate = dominate and not tables.instance.config.has_timers
        self._following = None if known is None else known.following
        known = known or KnownRounds()
        self._seen = known.seen
        self._snapshots = known.snapshots
        self._local_rounds = known.by_start
        self._broken: dict[tuple[int, ...], Sequence[str]] = {}
        """The records of all nodes -> the safety properties that they violate."""
        self._ahead: dict[StateBeforeRound, Following] = {}
        """For each global state, the next states that :meth:`successors` has not returned yet.

        The next states are grouped by the number of events in the round that leads to them.
        """
        self._beyond = False
        self._played: list[StateBeforeRound] = []

    @property
    def observer(self) -> Observer[Facts, Seen]:
        """The observer that records what nodes do and checks the properties."""
        return self._observer

    @property
    def beyond(self) -> bool:
        """True if a node has exceeded a bound of the question, such as the number of views."""
        return self._beyond

    def may_be_endless(self) -> bool:
        """Return whether a node can return to a state, or nodes can reply to each other forever."""
        case = self._tables.instance
        if case.config.uses_evidence and not case.safeguards.are_rules_edited:
            return not acyclic(self._rules.transitions())  # These nodes resend by design.
        if self._rules.are_runs_finite():
            return False
        return not (acyclic(self._rules.transitions()) and acyclic(self._list_busy_rounds()))

    def _list_busy_rounds(self) -> Iterator[tuple[int, int]]:
        """Yield each round in which some node must act, as the numbers of two global states."""
        numbers: Numbering[StateBeforeRound] = Numbering()
        for before in self._played:
            nodes = [one.node for one in self._snapshots_in(before)]
            if not self._rules.are_at_rest(nodes, before.round):
                for after, _ in self._rounds(before):
                    yield numbers.number(before), numbers.number(after)

    def initial(self) -> Sequence[StateBeforeRound]:
        """Return the global states in which a run can begin."""
        seen = self._seen.number(self._observer.start())
        starts = [ObservedNode(here, seen) for here in self._rules.start]
        return self._begin(0, starts, self._tables.instance.losses, 0)

    def successors(
        self, global_state: StateBeforeRound, events: int
    ) -> Successors[StateBeforeRound]:
        """Return the global states reachable in one round of exactly ``events`` events."""
        if not events:
            self._beyond = self._beyond or self._is_beyond(global_state)
            self._played.append(global_state)
            self._ahead[global_state] = self._find_following(global_state)
        ahead = self._ahead.pop(global_state)
        following = ahead.pop(events, [])
        if ahead:
            self._ahead[global_state] = ahead
        return Successors(following, more=bool(ahead))

    def _find_following(self, global_state: StateBeforeRound) -> Following:
        """Return the successors, which another case may have computed."""
        if self._following is None:
            return self._compute_following(global_state)
        predicted = self._tables.instance.predicted
        due = [
            predicted[sample][node]
            for local in self._local_rounds_from(global_state)
            for sample, node in local.awaited
        ]
        key = global_state, *due
        if key not in self._following:
            self._following[key] = self._compute_following(global_state)
        return dict(self._following[key])

    def _compute_following(self, global_state: StateBeforeRound) -> Following:
        following: Following = {}
        for after, paths in self._rounds(global_state):
            following.setdefault(_events_in(paths), []).append(after)
        return following

    def _rounds(
        self, global_state: StateBeforeRound
    ) -> Iterator[tuple[StateBeforeRound, Sequence[EventPath]]]:
        """Yield the global state after each possible round, with the events at each node."""
        for combination in product(
            *(local.ends.items() for local in self._local_rounds_from(global_state))
        ):
            check_budget()
            count_work(_WORK_OF_A_NODE * len(combination))
            ends = [end for end, _ in combination]
            losses = global_state.losses - sum([end.node.lost for end in ends])
            if losses >= 0:
                for after in self._begin(global_state.round + 1, ends, losses, global_state.signed):
                    yield after, [path for _, path in combination]

    def _begin(
        self, number: int, ended: Sequence[ObservedNode], losses: int, signed: int
    ) -> list[StateBeforeRound]:
        """Return the global states in which round ``number`` can begin; added timers make two.

        ``ended`` contains the nodes at the end of the previous round.  ``signed`` is a bit mask of
        the statements that honest nodes had signed when the previous round began.
        """
        if self._tables.has_liars:  # Nobody else can quote a statement that it has not received.
            for end in ended:
                for packet in end.node.sent:
                    signed |= self._tables.signed_by(packet)
        nodes = self._rules.begin(number, [end.node for end in ended])
        postponed, seen = self._rules.with_timers_postponed(nodes), [end.seen for end in ended]
        # Cap the round number, so that equal states merge once no partition lies ahead.
        partition = self._tables.instance.partition
        counted_round = 0 if partition is None else min(number, partition.last)
        return [
            StateBeforeRound(
                tuple(map(self._snapshots.number, map(ObservedNode, begun, seen, strict=False))),
                losses,
                counted_round,
                signed,
            )
            for begun in ([nodes] if postponed is None else [nodes, postponed])
        ]

    def violations(
        self, global_state: StateBeforeRound, cost: int, bounds: Mapping[str, int]
    ) -> Iterator[tuple[str, int]]:
        """Yield ``(property, run length)`` for violations in the next round or in a deadlock.

        ``cost`` is the number of events before that round, and is included in the length.
        """
        for name, paths in self._violated(global_state).items():
            yield name, cost + _events_in(paths)

    def _violated(self, global_state: StateBeforeRound) -> dict[str, Sequence[EventPath]]:
        """Find the properties that can be violated in the round that starts in ``global_state``.

        If the state is a deadlock, the properties about the end of a run are checked too.  The
        result maps each violated property to a shortest violation: one sequence of events per node.
        """
        found: dict[str, Sequence[EventPath]] = {}
        nodes = self._snapshots_in(global_state)
        rests = self._rules.are_at_rest([one.node for one in nodes], global_state.round)
        if rests and not (
            self._is_beyond(global_state) or self._rules.waits_for_partition(global_state.round)
        ):
            seen = [self._seen.values[one.seen] for one in nodes]
            for name in self._observer.broken(seen, stuck=True):
                found[name] = [NO_EVENTS for _ in nodes]
        for combination in product(
            *(local.moments.items() for local in self._local_rounds_from(global_state))
        ):
            check_budget()
            if sum([moment.lost for moment, _ in combination]) > global_state.losses:
                continue
            for name in self._judge(tuple([moment.seen for moment, _ in combination])):
                paths = [path for _, path in combination]
                if name not in found or _events_in(paths) < _events_in(found[name]):
                    found[name] = paths
        return found

    def _judge(self, records: tuple[int, ...]) -> Sequence[str]:
        if records not in self._broken:
            seen = [self._seen.values[number] for number in records]
            self._broken[records] = self._observer.broken(seen, stuck=False)
        return self._broken[records]

    def run(
        self, global_states: Sequence[StateBeforeRound], violated: str
    ) -> Sequence[ProcessDelivery[core.Delivery]]:
        """Return the events that lead through ``global_states`` and to the violation."""
        rounds = [
            min(
                (paths for reached, paths in self._rounds(one) if reached == after),
                key=_events_in,
            )
            for one, after in pairwise(global_states)
        ]
        rounds.append(self._violated(global_states[-1])[violated])
        return [
            ProcessDelivery(node, core.Delivery(node, self._rules.events.values[event], number))
            for number, paths in enumerate(rounds)
            for node, (_, _, events) in zip(self._tables.running, paths, strict=True)
            for event in events
        ]

    def _snapshots_in(self, global_state: StateBeforeRound) -> list[ObservedNode]:
        return [self._snapshots.values[number] for number in global_state.nodes]

    def _is_beyond(self, global_state: StateBeforeRound) -> bool:
        """Return whether an honest node has left the bounds of the question."""
        rules = self._rules
        return any(
            not (node.crashed or rules.is_within_limits(node.state) or rules.can_crash(node.state))
            for node, _ in self._snapshots_in(global_state)
        )

    # What one node can do in a round

    def _local_rounds_from(self, global_state: StateBeforeRound) -> list[LocalRound]:
        """Return what each node can do in the round that begins in ``global_state``.

        Raises:
            ExhaustedError: the budget ran out.
        """
        found = []
        for number in global_state.nodes:
            key = number, global_state.losses, global_state.signed
            if key not in self._local_rounds:
                self._local_rounds[key] = self._explore(
                    self._snapshots.values[number], global_state
                )
            found.append(self._local_rounds[key])
        return found

    def _explore(self, start: ObservedNode, global_state: StateBeforeRound) -> LocalRound:
        """Search all orders of events at one node in one round."""
        rules, crash = self._rules, self._rules.events.number(Crash())
        paths = {start: NO_EVENTS}
        queue = [start]
        for here in queue:
            check_budget()
            for event in self._tables.possible(here.node, global_state.losses, global_state.signed):
                count_work(WORK_OF_AN_EVENT)
                after = self._after(here, event)
                if after not in paths:
                    queue.append(after)
                _keep_best(paths, after, self._then(paths[here], event))
        ends: dict[ObservedNode, EventPath] = {}
        moments: dict[Moment, EventPath] = {}
        for here in queue:
            check_budget()
            node, seen = here
            _keep_best(moments, Moment(seen, node.lost), paths[here])
            if self._tables.can_crash(node):
                _keep_best(
                    ends, ObservedNode(rules.crash(node), seen), self._then(paths[here], crash)
                )
            if not rules.pending(node, global_state.losses - node.lost):
                _keep_best(ends, ObservedNode(rules.end(node), seen), paths[here])
        if self._dominate:
            ends = self._without_dominated(ends, global_state.signed)
        return LocalRound(ends, moments, self._list_awaited(ends))

    def _list_awaited(self, ends: Iterable[ObservedNode]) -> tuple[tuple[int, int], ...]:
        states = (self._rules.states.values[node.state] for node, _ in ends if not node.crashed)
        samples = len(self._tables.instance.predicted)
        return tuple(
            {
                (sample, state.node)
                for state in states
                if (sample := awaited_sample(state)) is not None and sample < samples
            }
        )

    def _then(self, path: EventPath, event: int) -> EventPath:
        length, byzantine, events = path
        return length + 1, byzantine + (event in self._tables.byzantine), (*events, event)

    def _after(self, here: ObservedNode, event: int) -> ObservedNode:
        shown, seen = self._tables.shown(here.node.state, event), here.seen
        if shown is not None:
            seen = self._seen.number(self._observer.observe(self._seen.values[seen], shown))
        return ObservedNode(self._rules.apply(here.node, event), seen)

    def _without_dominated(
        self, ends: dict[ObservedNode, EventPath], signed: int
    ) -> dict[ObservedNode, EventPath]:
        """Return ``ends`` without the dominated states, which the search can reach later anyway.

        ``ends`` maps each state in which one node can end this round to the shortest path there.
        Such a state B is dominated by another one, A, if both conditions hold:

        - In the next round, faulty nodes can move the node from A to B by sending it lies.
        - The path to A plus these lies has at most as many events as the path to B.

        ``signed`` is a bit mask of the statements that honest nodes have signed so far.
        """
        kept = dict(ends)
        for end, (length, byzantine, _) in ends.items():
            if end not in kept or len(kept) == 1:
                continue
            for state, distance in self._silently_reached(end.node, signed).items():
                other = ObservedNode(end.node._replace(state=state), end.seen)
                if distance and other in kept:
                    if (length + distance, byzantine + distance) <= kept[other][:2]:
                        del kept[other]
        return kept

    def _silently_reached(self, end: NodeInRound, signed: int) -> dict[int, int]:
        """Map each state that a node can reach through silent lies to the number of lies needed.

        The search starts from ``end``, the node at the end of a round.  A lie is silent if the node
        sends nothing in response, does nothing that a property can observe, and waits for the same
        afterwards: a round gives a node only what it waits for when the round begins.
        """
        distances, awaited = {end.state: 0}, self._list_awaited_in(end.state)
        queue = [end.state]
        for state in queue:
            check_budget()
            for event in self._tables.lies(state, signed):
                effect = self._rules.effect(state, event)
                if (
                    effect.state not in distances
                    and not effect.sent
                    and self._tables.shown(state, event) is None
                    and self._list_awaited_in(effect.state) == awaited
                    # Messages that were too early for the node must still be too early.
                    and all(
                        self._rules.effect(effect.state, due).waits
                        for due in end.due | end.uncertain
                    )
                ):
                    distances[effect.state] = distances[state] + 1
                    queue.append(effect.state)
        return distances

    def _list_awaited_in(self, state: int) -> Hashable:
        """Return what a round reads of ``state``; where a timer acts, nothing is dominated."""
        return awaited_sample(self._rules.states.values[state]), self._rules.is_within_limits(state)


def _keep_best[Reached: (ObservedNode, Moment)](
    found: dict[Reached, EventPath], reached: Reached, path: EventPath
) -> None:
    """Store ``path`` as the path to ``reached``, unless a better one is known.

    Shorter paths are better, and ties go to the one with fewer messages from faulty nodes.
    """
    if reached not in found or path < found[reached]:
        found[reached] = path


def _events_in(paths: Sequence[EventPath]) -> int:
    return sum([length for length, _, _ in paths])

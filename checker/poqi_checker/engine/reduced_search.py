"""The reduced search: a partial-order reduction, which merges events that no one can observe.

An event is *visible* if its process sends a new message, or shows something new to the
:class:`.Observer`.  All other events are *invisible*: no other process can tell whether or when
they happen.  So an invisible event can be postponed until just before the next visible event of its
process, or dropped if there is none.

A *macro-step* is a sequence of events at one process: any number of invisible ones, then a visible
one.  For every run there is a run of macro-steps that has the same visible events and is not
longer.  So it is enough to search the runs of macro-steps.

The search also skips dominated macro-steps, and forgets messages that no process needs any more.
``docs/design/reduced-search.md`` explains why no violation is lost.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import count, pairwise

from poqi_checker.budget import check_budget
from poqi_checker.engine.end_states import EndStates, endless_cycles
from poqi_checker.engine.search import StateSpace, Successors
from poqi_checker.engine.transition_table import Automaton, Edge, Processes, Tables, Vector
from poqi_checker.system import Observer, ProcessDelivery


class MacroStepsFrom[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """The macro-steps of one process from one local state, computed lazily in order of length.

    A macro-step is a sequence of events at one process, of which only the last is visible to
    others.
    """

    def __init__(
        self,
        automaton: Automaton[State, Event, Message, Shown, Seen],
        local: int,
        available: int,
    ) -> None:
        self._automaton = automaton
        self._available = available
        self._distances = {local: 0}
        self._layers = [[local]]
        self._targets: list[list[int]] = []
        """The local states in which macro-steps end; entry n is for macro-steps of n + 1 events.

        States that the search can skip are omitted (:meth:`_without_dominated`).
        """
        self._all_targets: set[int] = set()
        self._ends: dict[int, int] = {}
        """The messages that the process has yet to send in an end state, as a bit mask -> the
        fewest events to such a state.  It can end there only if nobody heeds these messages."""
        self.beyond = not automaton.in_scope[local]
        """True if the process can reach a state outside the bounds of the search."""

    def _enabled(self, local: int) -> list[Edge]:
        missing = ~self._available
        return [
            edge
            for edge in self._automaton.edges(local, self._available)
            if not edge.needs & missing
        ]

    def _extend(self, macros: ProcessMacroSteps[State, Event, Message, Shown, Seen]) -> None:
        """Compute the macro-steps that are one event longer than those found so far."""
        check_budget(len(self._distances))
        depth = len(self._targets)
        automaton, missing = self._automaton, ~self._available
        following: list[int] = []
        found: list[int] = []
        for here in self._layers[depth]:
            for needs, target, _, _, visible in automaton.edges(here, self._available):
                if needs & missing:
                    continue
                if visible:
                    if target not in self._all_targets:
                        self._all_targets.add(target)
                        found.append(target)
                elif target not in self._distances:
                    self.beyond = self.beyond or not automaton.in_scope[target]
                    self._distances[target] = depth + 1
                    following.append(target)
            if 0 not in self._ends and (left := self._left_to_send(macros, here)) is not None:
                self._ends.setdefault(left, depth)
        self._targets.append(self._without_dominated(macros, found, depth))
        self._layers.append(following)

    def _left_to_send(
        self, macros: ProcessMacroSteps[State, Event, Message, Shown, Seen], local: int
    ) -> int | None:
        """Return the messages that alone keep a run from ending in ``local``; None if more does.

        A message that the search has forgotten looks new when it is resent.
        """
        if macros.end_states.can_stay(local, self._available):
            return 0
        if macros.may_rest_while_resending and self._automaton.in_scope[local]:
            return self._automaton.pending_answers(local, self._available)
        return None

    def _without_dominated(
        self,
        macros: ProcessMacroSteps[State, Event, Message, Shown, Seen],
        found: list[int],
        depth: int,
    ) -> list[int]:
        """Return the local states in ``found`` that are not dominated.

        ``found`` contains the targets of macro-steps of ``depth`` + 1 events.  A target is
        *dominated* if it can also be reached, within that many events, by a shorter macro-step
        followed by invisible events.
        """
        left = found
        for earlier, layer in enumerate(self._targets):
            for kept in layer:
                if not left:
                    return left
                steps = macros.starting_at(kept, self._available)
                left = [
                    target
                    for target in left
                    if not steps.can_become(macros, target, depth - earlier)
                ]
        return left

    def targets(
        self, macros: ProcessMacroSteps[State, Event, Message, Shown, Seen], depth: int
    ) -> list[int] | None:
        """Return the local states in which the macro-steps of ``depth`` + 1 events end.

        States that the search can skip are omitted (:meth:`_without_dominated`).  Returns None if
        all macro-steps have fewer events.
        """
        while len(self._targets) <= depth:
            if not self._layers[len(self._targets)]:
                return None
            self._extend(macros)
        return self._targets[depth]

    def can_become(
        self,
        macros: ProcessMacroSteps[State, Event, Message, Shown, Seen],
        local: int,
        deliveries: int,
    ) -> bool:
        """Return whether at most ``deliveries`` invisible events lead to the local state ``local``.

        An event is invisible if it sends no new message and shows nothing new to the
        :class:`.Observer`.
        """
        while len(self._layers) <= deliveries and self._layers[-1]:
            self._extend(macros)
        distance = self._distances.get(local)
        return distance is not None and distance <= deliveries

    def events_to_end(
        self,
        macros: ProcessMacroSteps[State, Event, Message, Shown, Seen],
        within: int | None,
        is_heeded: Callable[[int], bool],
    ) -> int | None:
        """Return the minimum number of invisible events to an end state; None if none is reachable.

        In an end state, the process can wait or cycle forever.  To save time, the result may also
        be None if ``within`` events or more are needed.  ``is_heeded`` tells whether any of
        the messages in a bit mask can still have an effect.
        """
        while True:
            for left, events in self._ends.items():  # The nearest ends come first.
                if not is_heeded(left):
                    return events
            if not self._layers[-1] or (within is not None and len(self._targets) >= within):
                return None
            self._extend(macros)

    def path(
        self,
        macros: ProcessMacroSteps[State, Event, Message, Shown, Seen],
        target: int | None,
        is_heeded: Callable[[int], bool],
    ) -> list[Edge]:
        """Return the edges of a shortest macro-step to the local state ``target``.

        If ``target`` is None, return the invisible edges to the nearest state in which the process
        can stay forever.
        """
        start = self._layers[0][0]
        trails: dict[int, list[Edge]] = {start: []}
        queue = [start]
        for here in queue:
            enabled = self._enabled(here)
            left = self._left_to_send(macros, here) if target is None else None
            if left is not None and not is_heeded(left):
                return trails[here]
            for edge in enabled:
                if edge.visible and edge.target == target:
                    return [*trails[here], edge]
            for edge in enabled:
                if not edge.visible and edge.target not in trails:
                    trails[edge.target] = [*trails[here], edge]
                    queue.append(edge.target)
        raise AssertionError("a macro-step has no path of deliveries")


class ProcessMacroSteps[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """A cache of the macro-steps of one process, filled on demand.

    A macro-step is a sequence of events at one process, of which only the last is visible to
    others.
    """

    def __init__(
        self,
        automaton: Automaton[State, Event, Message, Shown, Seen],
        *,
        may_rest_while_resending: bool,
    ) -> None:
        self.automaton = automaton
        self.may_rest_while_resending = may_rest_while_resending
        self.end_states = EndStates(automaton)
        self._by_start: dict[
            tuple[int, int], MacroStepsFrom[State, Event, Message, Shown, Seen]
        ] = {}

    @property
    def beyond(self) -> bool:
        """True if the process can reach a state outside the bounds of the search."""
        return any(steps.beyond for steps in self._by_start.values())

    def starting_at(
        self, local: int, available: int
    ) -> MacroStepsFrom[State, Event, Message, Shown, Seen]:
        """Return the macro-steps from the local state ``local``.

        ``available`` is the bit mask of the messages that all processes have sent.
        """
        relevant = available & self.automaton.relevant_messages(local)
        key = local, relevant
        known = self._by_start.get(key)
        if known is None:
            known = self._by_start[key] = MacroStepsFrom(self.automaton, local, relevant)
        return known


class MacroSteps[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](StateSpace[Vector, Event]):
    """The state space of an asynchronous network under partial-order reduction.

    Each step is a macro-step: a sequence of events at one process, of which only the last is
    visible to others.  The search finds the same violations as with all interleavings, but visits
    fewer states.
    """

    def __init__(
        self, tables: Tables[State, Event, Message, Shown], observer: Observer[Shown, Seen]
    ) -> None:
        self.processes = Processes(tables, observer)
        self._forgets = not tables.cycles
        """Whether to remove a message from a global state once no process can react to it.  False
        if processes can cycle, because a removed message would look new each time it is sent
        again."""
        self._may_rest = self._forgets and tables.system.may_rest_while_resending
        self._macros = [
            ProcessMacroSteps(automaton, may_rest_while_resending=self._may_rest)
            for automaton in self.processes.automata
        ]

    @property
    def observer(self) -> Observer[Shown, Seen]:
        """The :class:`.Observer` that checks the properties."""
        return self.processes.observer

    @property
    def beyond(self) -> bool:
        """True if the search has reached a state outside its bounds."""
        return any(macros.beyond for macros in self._macros)

    def initial(self) -> Sequence[Vector]:
        """Return every combination of the initial states of the processes."""
        return self.processes.initial()

    def successors(self, vector: Vector, events: int) -> Successors[Vector]:
        """Return the global states after one macro-step of exactly ``events`` events."""
        if not events:
            return Successors((), more=True)
        sent, more = self.processes.sent(vector), False
        following: list[Vector] = []
        for index, local in enumerate(vector):
            macros = self._macros[index]
            targets = macros.starting_at(local, sent).targets(macros, events - 1)
            if targets is not None:
                more = True
                following += [self._after(vector, index, target) for target in targets]
        if self.processes.tables.system.may_rest_while_resending:
            # A forgotten message looks new when it is resent, and is forgotten again at once.
            following = [after for after in following if after != vector]
        return Successors(following, more)

    def _after(self, vector: Vector, index: int, target: int) -> Vector:
        """Return ``vector`` after the process at ``index`` has moved to the local state ``target``.

        With :attr:`_forgets`, messages that no process can react to any more are removed.
        """
        following = (*vector[:index], target, *vector[index + 1 :])
        if not self._forgets:
            return following
        alive = self._find_heeded(following)
        return tuple(
            [
                automaton.forget_sent(local, alive)
                for automaton, local in zip(self.processes.automata, following, strict=True)
            ]
        )

    def _is_heeded(self, vector: Vector, messages: int) -> bool:
        # Steps discover messages, so the mask cannot be computed before them.
        return bool(messages and messages & self._find_heeded(vector))

    def _find_heeded(self, vector: Vector) -> int:
        """Return the bit mask of the known messages to which some process can still react."""
        alive = 0
        for automaton, local in zip(self.processes.automata, vector, strict=True):
            alive |= automaton.relevant_messages(local)
        return alive

    def violations(
        self, vector: Vector, cost: int, bounds: Mapping[str, int]
    ) -> Iterator[tuple[str, int]]:
        """Yield ``(property name, counterexample length)`` for each violation in a global state.

        ``vector`` is the global state, and ``cost`` the number of events that lead to it.  Some
        properties, such as termination, are violated only once a run has ended.  Their
        counterexamples also include the invisible events from ``vector`` to the end of the run.

        ``bounds`` maps property names to lengths.  A counterexample of that length or longer may be
        omitted.
        """
        broken = self.processes.broken(vector)
        for name in broken.always:
            yield name, cost
        for name in broken.if_stuck:
            total = self._cost_to_end(vector, cost, bounds.get(name))
            if total is not None:
                yield name, total

    def _cost_to_end(self, vector: Vector, cost: int, bound: int | None) -> int | None:
        """Return the length of the shortest run that continues from ``vector`` to an end state.

        The run has taken ``cost`` events to reach ``vector``, and continues with invisible events
        only.  An end state is one in which every process can wait or cycle forever.

        Returns None if there is no such run, or if its length would be ``bound`` or more.
        """
        available, is_heeded = self.processes.sent(vector), partial(self._is_heeded, vector)
        for macros, local in zip(self._macros, vector, strict=True):
            if bound is not None and cost >= bound:
                return None
            within = None if bound is None else bound - cost
            events = macros.starting_at(local, available).events_to_end(macros, within, is_heeded)
            if events is None:
                return None
            cost += events
        return cost if bound is None or cost < bound else None

    def run(self, vectors: Sequence[Vector], violated: str) -> Sequence[ProcessDelivery[Event]]:
        """Return the events of a run that violates the property ``violated``.

        The run passes through the global states ``vectors``.  Some properties, such as termination,
        are violated only once a run has ended.  For such a property, the run continues after the
        last vector until every process is in a state where it can stay forever.
        """
        deliveries: list[ProcessDelivery[Event]] = []
        for before, after in pairwise(vectors):
            index, target = self._step_between(before, after)
            path = self._path(before, index, target)
            deliveries += (self.processes.delivery(index, edge.event) for edge in path)
        if violated not in self.processes.broken(vectors[-1]).always:
            for index in range(len(self._macros)):
                path = self._path(vectors[-1], index, None)
                deliveries += (self.processes.delivery(index, edge.event) for edge in path)
        return deliveries

    def _path(self, vector: Vector, index: int, target: int | None) -> list[Edge]:
        macros = self._macros[index]
        steps = macros.starting_at(vector[index], self.processes.sent(vector))
        return steps.path(macros, target, partial(self._is_heeded, vector))

    def initial_states(self, vector: Vector) -> Sequence[State]:
        """Return the state of each process in the initial global state ``vector``."""
        return self.processes.states(vector)

    def endless_events(
        self, vectors: Sequence[Vector], violated: str
    ) -> Sequence[ProcessDelivery[Event]]:
        """Return the events that repeat forever at the end of a counterexample; empty if none do.

        This cycle follows the events that :meth:`run` returns for the same arguments.
        """
        # A system that may rest has no cycles; what it resends in vain is none.
        if self._may_rest or violated in self.processes.broken(vectors[-1]).always:
            return ()
        ends = list(vectors[-1])
        for index in range(len(ends)):
            for edge in self._path(vectors[-1], index, None)[-1:]:
                ends[index] = edge.target
        end_states = [macros.end_states for macros in self._macros]
        return endless_cycles(self.processes, end_states, tuple(ends))

    def _step_between(self, before: Vector, after: Vector) -> tuple[int, int]:
        """Return ``(process index, new local state)`` for the step from ``before`` to ``after``."""
        available = self.processes.sent(before)
        return next(
            (index, target)
            for depth in count()
            for index, macros in enumerate(self._macros)
            for target in macros.starting_at(before[index], available).targets(macros, depth) or ()
            if self._after(before, index, target) == after
        )

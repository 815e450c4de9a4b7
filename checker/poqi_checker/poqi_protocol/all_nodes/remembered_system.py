"""The published protocol as an asynchronous system, with its steps taken from a memory.

The events are those of :mod:`.system`, and a node's state is its number in
:mod:`.remembered_rules`.  So no event is skipped or forgotten because the rules say so.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence

from poqi_checker.poqi_protocol.all_nodes.records import Facts, ObservedNumbering
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_checker.system import Listener, Outcome, System
from poqi_core.interning import Numbering
from poqi_core.messages.events import Received
from poqi_core.sameness import key_of


class _CountingEvents:
    """The listener of one node: it leaves out the lies that the node is known to ignore."""

    def __init__(self, rules: RememberedRules) -> None:
        self._rules = rules
        self._lies: dict[int, int] = {}
        """A lie's number in the rules -> that in the node's table."""
        self._others: dict[int, int] = {}
        """The number of another event in the node's table -> that in the rules."""
        self._every_lie: list[int] = []

    def add(self, number: int, event: PossibleEvent) -> None:
        if event.sure:
            self._others[number] = self._rules.events.number(event.event)
        else:
            self._every_lie.append(self._rules.events.number(event.event))
            self._lies[self._every_lie[-1]] = number

    def heeded(self, state: int, events: Sequence[int]) -> Iterable[int]:
        rules, others = self._rules, self._others
        found = [one for one in events if one in others and rules.may_count(state, others[one])]
        if events[0] == 0:  # All lies are known from the beginning.
            loud, noted = rules.try_lies(state, self._every_lie)
            found += [self._lies[lie] for lie in (*loud, *noted)]
        return sorted(found)


class RememberedSystem(System[int, PossibleEvent, HonestMessage, Facts]):
    """The honest nodes of ``system``, as a system to explore."""

    may_rest_while_resending = PoqiSystem.may_rest_while_resending

    def __init__(self, system: PoqiSystem) -> None:
        self._system = system
        self._rules = rules = RememberedRules(system.instance.run("asynchronous", ()))
        self._states = rules.states.values
        self._numbers: dict[int, tuple[int, object]] = {}
        """The identity of an event or a message, whose key is slow -> the number of that event or
        of the arrival in the rules, and itself."""

    @property
    def processes(self) -> Sequence[int]:
        """The honest nodes."""
        return self._system.processes

    def initial(self, process: int) -> Sequence[int]:
        """Return the only state in which the node can begin."""
        return [one.state for one in self._rules.start if self._states[one.state].node == process]

    def events(self, process: int, sent: Collection[HonestMessage]) -> Iterable[PossibleEvent]:
        """Yield every event that can happen at a node once the messages ``sent`` have been sent."""
        return self._system.events(process, sent)

    def further_events(
        self, process: int, sent: Collection[HonestMessage]
    ) -> Iterable[PossibleEvent]:
        """Yield the arrivals of the messages ``sent``."""
        return self._system.further_events(process, sent)

    def events_in(self, process: int, state: int) -> Iterable[PossibleEvent]:
        """Return the timers that a node in ``state`` runs; each can expire at any time."""
        return self._system.events_in(process, self._states[state])

    def needs(self, event: PossibleEvent) -> Collection[HonestMessage]:
        """Return the messages of honest nodes that must have been sent before ``event``."""
        return self._system.needs(event)

    def _build_numbering[Value: Hashable](self) -> Numbering[Value]:
        return ObservedNumbering()

    def occurrence(self, event: PossibleEvent) -> Hashable:
        """Return the key of ``event``, as no two are outcomes of one random choice."""
        return key_of(event)

    def is_progress(self, event: PossibleEvent) -> bool:
        """Return whether ``event`` must happen eventually; messages of faulty nodes need not."""
        return event.sure

    def listener(self, process: int) -> Listener[int, PossibleEvent]:
        """Return what spares a node the events that it is known to ignore."""
        return _CountingEvents(self._rules)

    def step(
        self, process: int, state: int, event: PossibleEvent
    ) -> Outcome[int, HonestMessage, Facts] | None:
        """Return the result of the protocol's step, for the search."""
        if id(event) not in self._numbers:
            self._numbers[id(event)] = self._rules.events.number(event.event), event
        ((_, after, outputs),) = self._rules.list_results(self._numbers[id(event)][0], [state])
        states = self._states
        told = self._system.convert(states[state], event, states[after], outputs)
        return None if told is None else Outcome(after, *told)

    def heeds(self, process: int, state: int, message: HonestMessage) -> bool:
        """Return whether ``message`` can still have an effect on the node, now or later."""
        if process not in message.recipients or not self.in_scope(process, state):
            return False
        if self._system.instance.may_go_back:
            return True
        if id(message) not in self._numbers:
            arrival = Received(message.sender, message.message)
            self._numbers[id(message)] = self._rules.events.number(arrival), message
        return not self._rules.is_stale(state, self._numbers[id(message)][0])

    def in_scope(self, process: int, state: int) -> bool:
        """Return whether the node is still within the question's limit on views."""
        return self._rules.is_within_limits(state)

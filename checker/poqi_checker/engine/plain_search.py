"""The plain search: all interleavings of events, without a reduction."""

from collections.abc import Hashable, Iterator, Mapping, Sequence

from poqi_checker.engine.cells import Coupling, processes_of
from poqi_checker.engine.end_states import EndStates, endless_cycles
from poqi_checker.engine.search import StateSpace, Successors
from poqi_checker.engine.transition_table import Tables, Vector
from poqi_checker.system import Observer, ProcessDelivery


class Interleavings[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](StateSpace[Vector, Event]):
    """The state space of an asynchronous network, with one event at one process per step."""

    def __init__(
        self,
        tables: Tables[State, Event, Message, Shown],
        observer: Observer[Shown, Seen],
        coupling: Coupling[State, Event, Message, Shown, Seen] | None = None,
        until: str | None = None,
    ) -> None:
        """Define the space; it has no steps from states in which ``until`` is reported broken."""
        self._until = until
        self.processes = processes_of(tables, observer, coupling)
        self._end_states = [EndStates(automaton) for automaton in self.processes.automata]
        self._beyond = False

    @property
    def observer(self) -> Observer[Shown, Seen]:
        """The :class:`.Observer` that checks the properties."""
        return self.processes.observer

    @property
    def beyond(self) -> bool:
        """True if the search has reached a state outside the bounds of the question."""
        return self._beyond

    def initial(self) -> Sequence[Vector]:
        """Return every combination of the initial states of the processes."""
        return self.processes.initial()

    def successors(self, vector: Vector, events: int) -> Successors[Vector]:
        """Return the global states after one event at any process.

        ``events`` is the number of events that a step must consist of
        (:meth:`.StateSpace.successors`).  In this class every step is a single event, so
        ``events=0`` gives no states.
        """
        if not events:
            return Successors((), more=True)
        if self._until is not None and self.is_last(vector):
            return Successors((), more=False)
        self._beyond = self._beyond or not self.processes.in_scope(vector)
        return Successors(self.processes.successors(vector), more=False)

    def is_last(self, vector: Vector) -> bool:
        """Return whether the steps from the state ``vector`` are left out."""
        return self._until is not None and self._until in self.processes.broken(vector).always

    def violations(
        self, vector: Vector, cost: int, bounds: Mapping[str, int]
    ) -> Iterator[tuple[str, int]]:
        """Yield ``(property name, cost)`` for each property that the state ``vector`` violates.

        ``cost`` is the number of events that lead to ``vector``.  A property about the end of runs
        is violated only if a run can end in ``vector``.
        """
        broken = self.processes.broken(vector)
        for name in broken.always:
            yield name, cost
        unsettled = [name for name in broken.if_stuck if name not in bounds or cost < bounds[name]]
        if unsettled and self.is_stuck(vector):
            for name in unsettled:
                yield name, cost

    def is_stuck(self, vector: Vector) -> bool:
        """Return whether a run can end in the global state ``vector``."""
        sent = self.processes.sent(vector)
        return all(
            end_states.can_stay(local, sent)
            for end_states, local in zip(self._end_states, vector, strict=True)
        )

    def run(self, vectors: Sequence[Vector], violated: str) -> Sequence[ProcessDelivery[Event]]:
        """Return the events that lead along the path of global states ``vectors``."""
        return self.processes.run(vectors)

    def initial_states(self, vector: Vector) -> Sequence[State]:
        """Return the state of each process in the initial global state ``vector``."""
        return self.processes.states(vector)

    def endless_events(
        self, vectors: Sequence[Vector], violated: str
    ) -> Sequence[ProcessDelivery[Event]]:
        """Return the cycle of events that repeats forever after :meth:`run`; empty if none does."""
        if violated in self.processes.broken(vectors[-1]).always:
            return ()
        return endless_cycles(self.processes, self._end_states, vectors[-1])

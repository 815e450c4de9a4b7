"""Cells: the parts of a global state that belong to no process, such as a channel or a history.

Without cells, a step changes the local state of one process, and a message that was sent stays
available forever.  With cells, a global state has a *field* for each process and then one for each
cell.  A cell can *offer* messages to processes, and a step can change several cells.

Whatever happens to a field is an *operation*: a process gets an offer, or a cell gets a change.
Its result depends only on the value of that field, so it is computed once, when a search first
needs it.  The compiled search reads the same results (``compiled/cell_steps.py``).
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from poqi_checker.budget import check_budget
from poqi_checker.engine.transition_table import BrokenProperties, Move, Processes, Tables, Vector
from poqi_checker.system import Observer, Outcome
from poqi_core.interning import Numbering


class CellFacts[Message: Hashable](NamedTuple):
    """What the value of a cell means for a run.

    Attributes:
        offers: ``(process index, messages)``: the events that need just these messages can happen.
            None in place of the messages stands for the events that wait (:attr:`Coupling.waits`).
        broken: the names of the violated properties.
        in_scope: False if the value is beyond the bounds of the search; no process takes a step.
    """

    offers: Sequence[tuple[int, frozenset[Message] | None]] = ()
    broken: tuple[str, ...] = ()
    in_scope: bool = True


class Cell[State: Hashable, Message: Hashable, Seen: Hashable](Protocol):
    """The interface of a cell; its values and its changes can be anything hashable."""

    @property
    def owners(self) -> tuple[int, ...]:
        """The indices of the processes that the cell is about, such as sender and recipient.

        Swapping two processes takes a cell to the one of the same class with the swapped owners.
        """
        ...

    @property
    def judges(self) -> bool:
        """Whether a value of the cell can violate a property."""
        ...

    def initial(self, states: list[State], seen: list[Seen]) -> Hashable:
        """Return the value at the start, given the state and the observation of each process."""
        ...

    def after(self, value: Hashable, change: Hashable) -> Hashable:
        """Return the value after a change."""
        ...

    def facts(self, value: Hashable) -> CellFacts[Message]:
        """Return what a value means for a run."""
        ...


class Taken[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    NamedTuple
):
    """A step that a process takes.

    Attributes:
        before: its state before the step.
        seen: its observation before and after the step.
    """

    process_index: int
    before: State
    event: Event
    outcome: Outcome[State, Message, Shown]
    seen: tuple[Seen, Seen]


class Coupling[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](NamedTuple):
    """The cells of a system, and what its steps do to them.

    Attributes:
        changes: maps a step to its change of each cell, by the index of the cell.
        waits: whether an event that needs no message, at the process with an index, must wait
            until a cell offers it; None if no event does.
    """

    cells: Sequence[Cell[State, Message, Seen]]
    changes: Callable[[Taken[State, Event, Message, Shown, Seen]], Mapping[int, Hashable]]
    waits: Callable[[int, Event], bool] | None = None


class Operation(NamedTuple):
    """Something that can happen to a field.

    Attributes:
        cause: for a process, the bit mask of the offered messages, or None for the events that
            wait; for a cell, the change.
    """

    field: int
    cause: Hashable


class CoupledStep(NamedTuple):
    """A step of a process, as numbers.

    Attributes:
        target: the local state of the process after the step.
        changes: ``(field, operation)`` for each cell that the step changes.
    """

    event: int
    target: int
    changes: tuple[tuple[int, int], ...]


class CellTable[State: Hashable, Message: Hashable, Seen: Hashable]:
    """The values of a cell that a search has met, in the form of :class:`.LocalStates`.

    Attributes:
        offers: for each value, ``(process index, operation)`` for each of its offers.
        broken: the distinct sets of violated properties; ``seen_number`` refers to them.
    """

    def __init__(
        self,
        cell: Cell[State, Message, Seen],
        offer: Callable[[int, Iterable[Message] | None], int],
    ) -> None:
        self.cell, self._offer = cell, offer
        self.locals: Numbering[Hashable] = Numbering()
        self.broken: Numbering[tuple[str, ...]] = Numbering()
        self.offers: list[list[tuple[int, int]]] = []
        self.sent_mask: list[int] = []
        self.seen_number: list[int] = []
        self.in_scope: list[bool] = []

    def number(self, value: Hashable) -> int:
        """Return the number of ``value``."""
        number = self.locals.number(value)
        if number == len(self.offers):
            offers, broken, in_scope = self.cell.facts(value)
            self.offers.append([(index, self._offer(index, some)) for index, some in offers])
            self.sent_mask.append(0)
            self.seen_number.append(self.broken.number(broken))
            self.in_scope.append(in_scope)
        return number


class CoupledProcesses[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](Processes[State, Event, Message, Shown, Seen]):
    """Processes with cells between them.

    Attributes:
        operations: all operations.  The first ones, one for each process, offer no message, and so
            stand for timers and other events that can always happen.
        computed: ``(operation, value of its field)`` for each known result, in order of discovery.
        creating: the indices in ``computed`` of the results in which something new appeared.
    """

    def __init__(
        self,
        tables: Tables[State, Event, Message, Shown],
        observer: Observer[Shown, Seen],
        coupling: Coupling[State, Event, Message, Shown, Seen],
    ) -> None:
        super().__init__(tables, observer)
        self._messages, self._changes = tables.messages, coupling.changes
        self._waits = coupling.waits
        self.operations: Numbering[Operation] = Numbering()
        self._steps: dict[int, dict[int, list[CoupledStep]]] = {}
        self._values: dict[int, dict[int, int]] = {}
        self.computed: list[tuple[int, int]] = []
        self.creating: list[int] = []
        self._sent = 0
        for index in range(len(self.automata)):
            self._offer(index, ())
        self.cells = [CellTable(cell, self._offer) for cell in coupling.cells]
        self.fields = [*self.automata, *self.cells]
        every = enumerate(self.cells, len(self.automata))
        self._judging = [(field, table) for field, table in every if table.cell.judges]

    def _offer(self, index: int, messages: Iterable[Message] | None) -> int:
        mask = None if messages is None else self._messages.mask(messages)
        operation = self.operations.number(Operation(index, mask))
        self._steps.setdefault(operation, {})
        return operation

    def _change(self, cell: int, change: Hashable) -> tuple[int, int]:
        field = len(self.automata) + cell
        operation = self.operations.number(Operation(field, change))
        self._values.setdefault(operation, {})
        return field, operation

    def waits(self, index: int, event: int) -> bool:
        """Return whether an event of a process can happen only while a cell offers it."""
        events = self.automata[index].table.events.values
        return self._waits is not None and self._waits(index, events[event])

    def is_open(self, vector: Vector) -> bool:
        """Return whether a cell offers the events that wait, in the state ``vector``."""
        cells = zip(self.cells, vector[len(self.automata) :], strict=True)
        offers = (offer for table, value in cells for _, offer in table.offers[value])
        return any(self.operations.values[offer].cause is None for offer in offers)

    def held_back(self, vector: Vector) -> Iterator[tuple[int, int]]:
        """Yield ``(process index, occurrence)`` for the events that would be due if none waited.

        As in :meth:`moves`, a choice is not due if one of its branches changes nothing.
        """
        for index, automaton in enumerate(self.automata):
            table, local = automaton.table, vector[index]
            steps = self.steps_upon(self._offer(index, None), local)
            due = {table.occurrences[it.event] for it in steps if table.progress[it.event]}
            for step in steps:
                if step.target == local and all(self._keeps(vector, it) for _, it in step.changes):
                    due.discard(table.occurrences[step.event])
            yield from ((index, occurrence) for occurrence in due)

    def _keeps(self, vector: Vector, operation: int) -> bool:
        """Return whether a change leaves its cell as it is; no run need have the result."""
        field, change = self.operations.values[operation]
        table = self.cells[field - len(self.automata)]
        value = table.locals.values[vector[field]]
        return table.cell.after(value, change) == value

    def steps_upon(self, operation: int, local: int) -> list[CoupledStep]:
        """Return the steps that a process in the local state ``local`` can take upon an offer."""
        steps = self._steps[operation].get(local)
        if steps is not None:
            return steps
        check_budget()
        index, needs = self.operations.values[operation]
        automaton, steps = self.automata[index], []
        known = len(automaton.locals), len(self.operations), self._sent
        for event in automaton.table.needing(needs or 0) if automaton.in_scope[local] else ():
            if self.waits(index, event) != (needs is None):
                continue
            followed = automaton.follow(local, event, keeps_sent=False)
            if followed is not None:
                target, outcome = followed
                self._sent |= self._messages.mask(outcome.sends)
                seen = automaton.observation(local), automaton.observation(target)
                happens = automaton.table.events.values[event]
                changes = self._changes(
                    Taken(index, automaton.state(local), happens, outcome, seen)
                )
                changed = tuple([self._change(*one) for one in sorted(changes.items())])
                steps.append(CoupledStep(event, target, changed))
        if known != (len(automaton.locals), len(self.operations), self._sent):
            self.creating.append(len(self.computed))
        self.computed.append((operation, local))
        self._steps[operation][local] = steps
        return steps

    def value_after(self, operation: int, value: int) -> int:
        """Return the value of a cell after a change."""
        after = self._values[operation].get(value)
        if after is None:
            check_budget()
            field, change = self.operations.values[operation]
            table = self.cells[field - len(self.automata)]
            after = table.number(table.cell.after(table.locals.values[value], change))
            self.computed.append((operation, value))
            self._values[operation][value] = after
        return after

    def initial(self) -> list[Vector]:
        """Return every combination of initial states, each with the values of the cells."""
        vectors = []
        for vector in super().initial():
            states, seen = self.states(vector), self.seen(vector)
            values = [table.number(table.cell.initial(states, seen)) for table in self.cells]
            vectors.append((*vector, *values))
        return vectors

    def sent_in_any(self, vectors: Iterable[Vector]) -> int:
        """Return the bit mask of the messages that some step of the search has sent."""
        return self._sent

    def _taken(self, vector: Vector) -> Iterator[tuple[int, CoupledStep, Vector]]:
        """Yield ``(process index, step, successor)`` for each step that is possible."""
        processes = len(self.automata)
        offers = [(index, index) for index in range(processes)]
        for table, value in zip(self.cells, vector[processes:], strict=True):
            if not table.in_scope[value]:
                return
            offers += table.offers[value]
        for index, offer in offers:
            for step in self.steps_upon(offer, vector[index]):
                after = list(vector)
                after[index] = step.target
                for field, change in step.changes:
                    after[field] = self.value_after(change, after[field])
                yield index, step, tuple(after)

    def successors(self, vector: Vector) -> list[Vector]:
        """Return the state after each step that is possible in the state ``vector``."""
        return [after for _, _, after in self._taken(vector)]

    def moves(self, vector: Vector) -> Iterator[Move]:
        """Yield every step that is possible in the state ``vector``.

        If one branch of a choice changes nothing, none is weakly fair: a fair run can take that
        branch every time.
        """
        taken = [
            (index, step.event, self.automata[index].table.occurrences[step.event], after)
            for index, step, after in self._taken(vector)
        ]
        idle = {(index, occurrence) for index, _, occurrence, after in taken if after == vector}
        for index, event, occurrence, after in taken:
            is_fair = self.automata[index].table.progress[event]
            yield Move(index, event, occurrence, is_fair and (index, occurrence) not in idle, after)

    def step_between(self, before: Vector, after: Vector) -> tuple[int, int] | None:
        """Return ``(process index, event)`` of a step from ``before`` to ``after``, or None."""
        found = ((index, step.event) for index, step, it in self._taken(before) if it == after)
        return next(found, None)

    def earlier_values(self, vector: Vector) -> list[set[int]]:
        """Return, for each cell, the values from which a known change leads to ``vector``."""
        earlier = [{value} for value in vector]
        for operation, results in self._values.items():
            field = self.operations.values[operation].field
            earlier[field].update(one for one, after in results.items() if after == vector[field])
        return earlier[len(self.automata) :]

    def broken(self, vector: Vector) -> BrokenProperties:
        """Return the properties that are violated in the state ``vector``."""
        always, if_stuck = super().broken(vector)
        for field, table in self._judging:
            always = [*always, *table.broken.values[table.seen_number[vector[field]]]]
        return BrokenProperties(always, if_stuck)


def processes_of[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
    tables: Tables[State, Event, Message, Shown],
    observer: Observer[Shown, Seen],
    coupling: Coupling[State, Event, Message, Shown, Seen] | None,
) -> Processes[State, Event, Message, Shown, Seen]:
    """Return the processes of a system, with the cells of ``coupling`` if there is one."""
    if coupling is None:
        return Processes(tables, observer)
    return CoupledProcesses(tables, observer, coupling)

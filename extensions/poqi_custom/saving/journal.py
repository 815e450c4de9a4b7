"""The journal of a saved search: how to make the values that its states are numbers of.

A checkpoint holds no objects, only their digests.  For each field of a global state, the journal
lists the steps in which new values appeared, each as a value and a *cause*: an event, an offer of
messages, or a change of a cell.  A resumed search takes these steps again with the user's code, and
recognises the values by their digests.  So it never runs anything from the folder, and it notices
if a step now has another result.
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple, cast

from poqi_checker.engine.cells import CoupledProcesses
from poqi_checker.engine.transition_table import Processes
from poqi_custom.processes.observation import Seen
from poqi_custom.saving.digest import Digests
from poqi_custom.search.coupling import GuardedProcesses, MessageNumber

type NumberedProcesses = Processes[int, int, int, Seen, int]


class FieldJournal(NamedTuple):
    """The journal of one field.

    Attributes:
        values: the digest of each value, by its number in the saved states.
        causes: the digest of each cause.
        steps: the index in ``values`` and the index in ``causes`` of each step, one after another.
    """

    values: list[str]
    causes: list[str]
    steps: list[int]


class SearchJournal:
    """The journal of a running search, which can be written, or rebuilt from a saved one."""

    def __init__(
        self, processes: NumberedProcesses, system: GuardedProcesses, digests: Digests
    ) -> None:
        self._processes, self._system, self._digests = processes, system, digests
        self._coupled = processes if isinstance(processes, CoupledProcesses) else None
        self._values: list[dict[str, int]] = [{} for _ in processes.fields]
        """For each field: digest -> the number of that value."""
        self._causes: list[dict[str, int]] = [{} for _ in processes.fields]
        """For each field: digest -> the number of that event or operation."""
        self._operations = 0

    def _messages(self, mask: int) -> frozenset[MessageNumber]:
        return frozenset(map(MessageNumber, self._processes.tables.messages_in(mask)))

    def _add(self, known: dict[str, int], value: Hashable, number: int) -> None:
        """Enter the digest of a value.

        Raises:
            ValueError: another value has the same digest.
        """
        if known.setdefault(self._digests.of(value), number) != number:
            raise ValueError("two values differ, but have the same class name and the same repr")

    def _catch_up(self, field: int) -> None:
        """Enter the digests of the new values of a field, and of all new causes."""
        automata, coupled = self._processes.automata, self._coupled
        values, causes = self._values[field], self._causes[field]
        for number in range(len(values), len(self._processes.fields[field].locals)):
            if coupled is not None and field >= len(automata):
                self._add(
                    values, coupled.cells[field - len(automata)].locals.values[number], number
                )
            else:
                state = self._system.state(automata[field].state(number))
                self._add(
                    values, (state, self._messages(automata[field].sent_mask[number])), number
                )
        if coupled is None:
            events = automata[field].table.all_events()
            for number in range(len(causes), len(events)):
                self._add(causes, self._system.event(events[number]), number)
            return
        for number in range(self._operations, len(coupled.operations)):
            its_field, cause = coupled.operations.values[number]
            if its_field < len(automata) and cause is not None:
                cause = self._messages(cast("int", cause))
            self._add(self._causes[its_field], cause, number)
        self._operations = len(coupled.operations)

    def _steps(self) -> Iterator[tuple[int, int, int]]:
        """Yield ``(field, value, cause)`` for each step that a resumed search must take again."""
        automata, coupled = self._processes.automata, self._coupled
        if coupled is None:
            for field, automaton in enumerate(automata):
                yield from ((field, local, event) for local, event in automaton.origins)
            return
        creating = set(coupled.creating)
        for index, (operation, value) in enumerate(coupled.computed):
            field = coupled.operations.values[operation].field
            # A history rule can learn from every change, not only from one with a new result.
            if index in creating or field >= len(automata):
                yield field, value, operation

    def written(self) -> list[FieldJournal]:
        """Return the journal of each field.

        Raises:
            ValueError: two values have the same digest.
        """
        for field in range(len(self._values)):
            self._catch_up(field)
        journals = [
            FieldJournal([*values], [*causes], [])
            for values, causes in zip(self._values, self._causes, strict=True)
        ]
        indices = [{one: index for index, one in enumerate(it.values())} for it in self._causes]
        for field, value, cause in self._steps():
            journals[field].steps.extend((value, indices[field][cause]))
        return journals

    def rebuild(self, saved: Sequence[FieldJournal]) -> list[list[int]] | None:
        """Take the saved steps again; return, for each field, the new number of each saved value.

        The result is None if some value does not appear again.
        """
        self._processes.initial()
        done, before = [0] * len(saved), None
        while done != before:  # A field may have to wait for a message from another one.
            before = list(done)
            for field, (values, causes, steps) in enumerate(saved):
                while True:
                    self._catch_up(field)
                    if done[field] == len(steps):
                        break
                    value = self._values[field].get(values[steps[done[field]]])
                    cause = self._causes[field].get(causes[steps[done[field] + 1]])
                    if value is None or cause is None:
                        break
                    self._take(field, value, cause)
                    done[field] += 2
        pairs = list(zip(self._values, saved, strict=True))
        if not all(known.keys() >= set(journal.values) for known, journal in pairs):
            return None
        return [[known[digest] for digest in journal.values] for known, journal in pairs]

    def _take(self, field: int, value: int, cause: int) -> None:
        automata, coupled = self._processes.automata, self._coupled
        if coupled is not None:
            (coupled.steps_upon if field < len(automata) else coupled.value_after)(cause, value)
            return
        # The order of the branches of a choice can depend on that of a set, so all are taken.
        occurrences = automata[field].table.occurrences
        event = occurrences[cause]
        while event < len(occurrences) and occurrences[event] == occurrences[cause]:
            automata[field].follow(value, event)
            event += 1

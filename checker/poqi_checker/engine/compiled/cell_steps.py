"""Encode the steps of processes with cells as arrays; ``cell_functions.py`` has the format."""

from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress

import numpy as np
import numpy.typing as npt

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.cells import CoupledProcesses
from poqi_checker.engine.compiled.array_format import COUNTS, HALTS, NO_MASKS, Flags, Words
from poqi_checker.engine.compiled.packed_steps import PackedSteps, StepArrays

_FIRST_SLOTS, _GROWTH = 1 << 12, 4
_FILLED = 0.4
"""The load factor at which the hash table of results grows."""
_HALF_BITS = 32
_LOWER_HALF = 2**_HALF_BITS - 1
_OPERATIONS = 2**31 - 1
_AT_ONCE = 1 << 16
"""The number of states that are surveyed between two checks of the budget."""


class PackedCells[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](PackedSteps[State, Event, Message, Shown, Seen]):
    """The steps of processes with cells, encoded as arrays as far as a search has needed them."""

    def __init__(self, processes: CoupledProcesses[State, Event, Message, Shown, Seen]) -> None:
        self._coupled = processes
        self._lists = np.empty(1 << 12, np.uint64)
        self._written = 0
        self._offers: list[list[int]] = [[] for _ in processes.fields]
        """For each field: value -> the position of its offers in ``_lists``."""
        self._steps: dict[tuple[int, int], int] = {}
        """``(offer, local state)`` -> the position of its steps in ``_lists``."""
        self._most_offers, self._most_steps = [1] * len(processes.fields), 1
        self._results: Words = np.zeros(2 * _FIRST_SLOTS, np.uint64)
        self._entered = 0
        super().__init__(processes)

    @property
    def arrays(self) -> StepArrays:
        """The arrays with all steps that are known now."""
        most = sum(self._most_offers) * self._most_steps
        fields = self.packing.numbers()
        return StepArrays(
            self.packing, fields, NO_MASKS, self._rows, self._lists, most, self._results
        )

    def _mask_words(self) -> int:
        return 1

    def _append(self, numbers: list[int]) -> int:
        """Append a list to ``_lists``, and return its position."""
        first, self._written = self._written, self._written + len(numbers)
        if self._written > len(self._lists):
            self._lists = np.resize(self._lists, 2 * self._written)
        self._lists[first : self._written] = numbers
        return first

    def _describe_block(self, index: int, first: int, block: Words) -> None:
        """Write the rows of the values of the field ``index`` from ``first`` on, with offers."""
        super()._describe_block(index, first, block)
        processes, positions = len(self._coupled.automata), self._offers[index]
        if index < processes:
            positions[:] = positions or [self._append([index, index << _HALF_BITS])]
            block[:, 0] |= np.uint64(positions[0])
            block[:, COUNTS] = 1
            return
        table = self._coupled.cells[index - processes]
        for offers in table.offers[len(positions) :]:
            numbers = [it for process, offer in offers for it in (process, offer << _HALF_BITS)]
            positions.append(self._append(numbers))
        counts = np.array([len(offers) for offers in table.offers[first:]], np.uint64)
        block[:, 0] |= np.array(positions[first:], np.uint64)
        block[:, COUNTS] = np.where(table.in_scope[first:], counts, HALTS)
        self._most_offers[index] = max(self._most_offers[index], int(counts.max()))

    def fill(
        self, occurs: Flags, states: Iterable[Words], budget: Budget, *, are_all: bool
    ) -> bool:
        """Compute the results that the packed ``states`` need; False if the budget is exhausted."""
        size, is_finished = _AT_ONCE * self.packing.words, False
        parts = [one[at : at + size] for one in states for at in range(0, len(one), size)]
        with suppress(ExhaustedError), bounded_by(budget):
            waiting = list(parts)
            while waiting and budget.spend(0, 0):
                room = int(len(self._results) // 2 * _FILLED) - self._entered
                if room:
                    again = self._survey(waiting.pop(), min(room, _AT_ONCE))
                    waiting += [again] if len(again) else []
                else:
                    # The results are entered again as they are needed, which drops outdated ones.
                    self._results = np.zeros(_GROWTH * len(self._results), np.uint64)
                    self._entered, waiting = 0, list(parts)
            is_finished = not waiting
        self.encode()
        return is_finished

    def _survey(self, states: Words, room: int) -> Words:
        """Enter up to ``room`` results that ``states`` need; return those that lacked one."""
        arrays, results = self.arrays, self._results
        wanted, again = np.zeros(1 + room, np.int64), np.empty_like(states)
        values = np.empty(len(self.packing.fields), np.int64)
        kept = arrays.functions.survey(
            states, arrays.fields, arrays.rows, arrays.edges, results, values, wanted, again
        )
        slots = wanted[1 : 1 + wanted[0]]
        self._entered += len(slots)
        results[slots + 1] = [
            self._result(key >> _HALF_BITS & _OPERATIONS, key & _LOWER_HALF)
            for key in results[slots].tolist()
        ]
        return again[: kept * self.packing.words]

    def _result(self, operation: int, value: int) -> int:
        coupled = self._coupled
        if coupled.operations.values[operation].field >= len(coupled.automata):
            return coupled.value_after(operation, value)
        if (operation, value) not in self._steps:
            steps = coupled.steps_upon(operation, value)
            numbers = [len(steps)]
            for _, target, changes in steps:
                numbers += target, len(changes)
                numbers += [it for field, one in changes for it in (field, one << _HALF_BITS)]
            self._steps[operation, value] = self._append(numbers)
            self._most_steps = max(self._most_steps, len(steps))
        return self._steps[operation, value]

    def labels(self, label: Callable[[int, int, bool], int]) -> npt.NDArray[np.int32]:
        """Return ``label(process index, event, is weakly fair)`` at the position of each step."""
        coupled, labels = self._coupled, np.zeros(self._written, np.int32)
        for (operation, local), position in self._steps.items():
            index, at = coupled.operations.values[operation].field, position + 1
            for event, _, changes in coupled.steps_upon(operation, local):
                labels[at] = label(index, event, coupled.automata[index].table.progress[event])
                at += 2 + 2 * len(changes)
        return labels

"""Hash table of the ``fast`` engine's visited states: load factor and growth.

The states are also listed by *level*, their distance from the initial states.
"""

import mmap
from collections.abc import Collection, Iterable, Sequence

import numpy as np

from poqi_checker.budget import Budget, CapacityError
from poqi_checker.engine.compiled.array_format import Numbers, Words
from poqi_checker.engine.compiled.machine_code import SearchFunctions
from poqi_checker.engine.compiled.packed_states import Packing
from poqi_checker.engine.compiled.packed_steps import StepArrays

_FIRST_SLOTS = 1 << 14
_FILLED = 0.75
"""The maximum load factor of the hash table, beyond which it grows."""
_FAST_GROWTH = 4.0
_SLOW_GROWTH = 1.6
_FAST_UP_TO = 1 << 24
"""The size, in slots, from which a full hash table grows slowly instead of quickly.

Smaller tables grow by the factor ``_FAST_GROWTH``, so that they are rarely rebuilt.  Larger ones
grow by ``_SLOW_GROWTH``, to save memory.
"""
_MOST_SLOTS = 1 << 32
_BYTES = 8
_KIBIBYTE = 1024


def joined(parts: Iterable[Words]) -> Words:
    """Return several arrays of states, or none, as one array."""
    return np.concatenate([np.empty(0, np.uint64), *parts])


class Visited:
    """The visited states of a search, both in a hash table and listed by level.

    ``levels[d]`` contains the states at distance d from the initial states, in several arrays.
    """

    def __init__(self, packing: Packing) -> None:
        self.packing = packing
        self.levels: list[list[Words]] = []
        self.count = 0
        self.table: Words = np.empty(0, np.uint64)

    @property
    def room(self) -> int:
        """The number of states that can be added before the hash table must grow."""
        return int(len(self.table) // self.packing.words * _FILLED) - self.count

    def occupied_bytes(self) -> int:
        """Return the memory for all states, in bytes, including their hash table."""
        return self.table.nbytes + self.count * self.packing.words * _BYTES

    def begin_level(self) -> list[Words]:
        """Append an empty level to :attr:`levels`, and return it."""
        self.levels.append([])
        return self.levels[-1]

    def make_room(
        self, room: int, functions: SearchFunctions, budget: Budget, pending: Sequence[Words] = ()
    ) -> bool:
        """Grow the hash table, if necessary, so that ``room`` more states fit.

        Returns False if there is not enough memory.  ``pending`` contains visited states that are
        not in :attr:`levels` yet, and must be rehashed too.

        Raises:
            CapacityError: the table would need 2**32 slots or more.
        """
        if self.room >= room:
            return True
        before, slot = len(self.table) // self.packing.words, self.packing.words * _BYTES
        needed = max(_FIRST_SLOTS, int((self.count + room) / _FILLED) + 1)
        slots = max(needed, int(before * _FAST_GROWTH))
        # Growing slowly leaves more memory for the levels.
        if before >= _FAST_UP_TO or not budget.has_memory(2 * slots * slot // _KIBIBYTE):
            slots = max(needed, int(before * _SLOW_GROWTH))
        if not budget.affords((slots - before) * slot // _KIBIBYTE):
            return False
        self._make_table(slots, functions, pending)
        return True

    def _make_table(self, slots: int, functions: SearchFunctions, pending: Sequence[Words]) -> None:
        """Replace the hash table by one with ``slots`` slots, and add all states to it.

        ``pending`` contains visited states that are not in :attr:`levels` yet.
        """
        if slots >= _MOST_SLOTS:
            raise CapacityError(
                f"the states need a hash table of {slots:,} slots, but this engine can address "
                f"only {_MOST_SLOTS:,}; use --engine reduced, or smaller bounds"
            )
        # The old table is deleted first, so that there are never two of them in memory.
        self.table = np.empty(0, np.uint64)
        self.table = _zeros(slots * self.packing.words)
        for states in (*self.levels, pending):
            for array in states:
                functions.insert(self.table, array, self.packing.mover_bits)

    def repack(self, arrays: StepArrays) -> None:
        """Convert all stored states to the :class:`.Packing` of ``arrays``, if it has changed."""
        if arrays.packing == self.packing:
            return
        before, self.packing = self.packing, arrays.packing
        for number, states in enumerate(self.levels):
            self.levels[number] = [self.packing.repack(array, before) for array in states]
        slots = max(len(self.table) // before.words, int(self.count / _FILLED) + 1)
        self._make_table(slots, arrays.functions, ())

    def alike(
        self, examples: Sequence[Sequence[int]], level: int, classes: Sequence[Numbers]
    ) -> Words:
        """Return the states in ``level`` whose values are in the classes of those of an example.

        ``classes`` has the class of each value of each field.  Fields are compared one by one, so
        the result can have further states.
        """
        found = [np.empty(0, np.uint64)]
        wanted = [of[list(it)] for of, it in zip(classes, zip(*examples, strict=True), strict=True)]
        for states in self.levels[level]:
            fields = zip(classes, self.packing.unpack(states), wanted, strict=True)
            fits = np.all([np.isin(of[column], some) for of, column, some in fields], axis=0)
            found.append(states.reshape(-1, self.packing.words)[fits].reshape(-1))
        return np.concatenate(found)

    def near(self, state: Words, level: int, earlier: Sequence[Collection[int]]) -> Words:
        """Return the states in ``level`` that differ from ``state`` in at most one process.

        ``earlier`` has the values that each cell may have; cells are the last fields of a state.
        """
        found, wanted = [np.empty(0, np.uint64)], self.packing.unpack(state)
        processes = len(wanted) - len(earlier)
        for states in self.levels[level]:
            columns = self.packing.unpack(states)
            fits = np.sum(np.not_equal(columns[:processes], wanted[:processes]), axis=0) <= 1
            for column, values in zip(columns[processes:], earlier, strict=True):
                fits[fits] = np.isin(column[fits], list(values))
            found.append(states.reshape(-1, self.packing.words)[fits].reshape(-1))
        return np.concatenate(found)


def _zeros(words: int) -> Words:
    """Return a zeroed array whose memory is released to the operating system when it is deleted."""
    memory = mmap.mmap(-1, words * _BYTES, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    if hasattr(mmap, "MADV_HUGEPAGE"):
        memory.madvise(mmap.MADV_HUGEPAGE)
    return np.frombuffer(memory, np.uint64)

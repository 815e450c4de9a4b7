"""Expand the frontier in parallel: when to use several threads, and how they share the states.

A *level* contains all global states at the same distance from the initial ones.  To *expand* a
state means to compute its successors.  A :class:`Store` holds the visited states; a :class:`Worker`
expands some of them.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple, Protocol

import numpy as np

from poqi_checker.budget import Budget
from poqi_checker.engine.compiled.array_format import (
    CONTROLS,
    ENTERED,
    JUDGED,
    LAST,
    LIMIT,
    MOVER_BITS,
    PENDING,
    SHARED,
    TAKEN,
    TO_JUDGE,
    TRANSITIONS,
    WRITTEN,
    Flags,
    Numbers,
    Words,
)
from poqi_checker.engine.compiled.hash_table import Visited
from poqi_checker.engine.compiled.machine_code import SearchFunctions
from poqi_checker.engine.compiled.packed_states import Packing
from poqi_checker.engine.compiled.packed_steps import StepArrays

_WORTH_SHARING = 8_192
"""The minimum number of frontier states for which several threads are faster than one."""

_MOST_IN_BLOCK = 16_384
_LEAST_IN_BLOCK = 512
_BLOCKS_A_THREAD = 8
_CHUNK = 1 << 16
"""The minimum size of a worker's output array, in states."""


class Block(NamedTuple):
    """A contiguous range of packed states, from index ``first`` to ``last`` (exclusive)."""

    states: Words
    first: int
    last: int


class Blocks:
    """A work queue of the states still to be expanded, split into blocks for threads to take."""

    def __init__(self, arrays: Iterable[Words], words: int, size: int, threads: int) -> None:
        length = max(_LEAST_IN_BLOCK, min(_MOST_IN_BLOCK, size // (threads * _BLOCKS_A_THREAD)))
        self._left = deque(
            Block(states, first, min(first + length, len(states) // words))
            for states in arrays
            for first in range(0, len(states) // words, length)
        )
        self.stopped = False
        """Whether all threads must stop, because the budget is exhausted or a thread has raised an
        exception."""

    def __bool__(self) -> bool:
        return bool(self._left)

    def take(self) -> Block | None:
        """Return the next block; None if no block is left or the threads must stop."""
        try:
            return None if self.stopped else self._left.popleft()
        except IndexError:
            return None

    def give_back(self, block: Block) -> None:
        """Put the unexpanded rest of a block back at the front of the queue."""
        self._left.appendleft(block)


class Worker:
    """The buffers and counters with which one thread expands states.

    Attributes:
        expanded: the number of states that the worker has expanded in the current level.
        entered: the number of successors that had not been visited before.
        transitions: the number of transitions from the expanded states.
        occurs: one flag per local state, set if that local state is part of a newly found global
            state.  Indexed like :attr:`StepArrays.rows`.
        to_judge: the states in which the caller must check the properties.
    """

    def __init__(self) -> None:
        self._control = np.zeros(CONTROLS, np.int64)
        self._packing = Packing(())
        self._words = 0
        self._ring: Words = np.empty(0, np.uint64)
        self._ring_numbers: Numbers = np.empty(0, np.int64)
        self._ring_size = 0
        self._scratch: Words = np.empty(0, np.uint64)
        self._judged: Words = np.empty(0, np.uint64)
        self._to_judge: Words = np.empty(0, np.uint64)
        self._out: Words = np.empty(0, np.uint64)
        self._level_from = 0
        self._full_arrays: list[Words] = []
        self.expanded = 0
        self.entered = 0
        self.transitions = 0
        self.occurs: Flags = np.zeros(0, np.uint8)
        self.to_judge: list[Words] = []

    @property
    def reserve(self) -> int:
        """The free space, in states, that every output array needs before a state is expanded."""
        return self._ring_size + 1

    def begin_level(self, arrays: StepArrays) -> None:
        """Reset the counters, and prepare the output arrays for the next level."""
        repacked = arrays.packing != self._packing
        self._packing = arrays.packing
        self._words = words = arrays.packing.words
        ring = 1 << (PENDING + arrays.most_edges).bit_length()
        self._scratch = np.empty(words + 2 * abs(arrays.masks), np.uint64)
        if ring > self._ring_size or repacked:
            self._ring_size = ring
            self._ring_numbers = np.empty(3 * ring + len(arrays.packing.fields), np.int64)
            self._ring = np.empty(ring * words, np.uint64)
            self._to_judge = np.empty(4 * self.reserve * words, np.uint64)
            slots = max(8 * self.reserve, 0 if repacked else len(self._judged) // words)
            self._replace_judged(slots, arrays.functions, keep=not repacked)
        if repacked:
            self._out = np.empty(0, np.uint64)
            self._level_from = self._control[WRITTEN] = 0
        self.expanded = self.entered = self.transitions = 0
        self.occurs = np.zeros(arrays.packing.rows, np.uint8)
        self.to_judge = []

    def _replace_judged(self, slots: int, functions: SearchFunctions, *, keep: bool) -> None:
        """Replace the hash table that keeps duplicates out of :attr:`to_judge`.

        The new table has ``slots`` slots.  With ``keep``, the old entries are copied over.
        """
        before = self._judged
        self._judged = np.zeros(slots * self._words, np.uint64)
        self._control[JUDGED] = 0
        if keep:
            by_slot = before.reshape(-1, self._words)
            keys = by_slot[by_slot[:, 0] != 0].reshape(-1)
            self._control[JUDGED] = functions.insert(self._judged, keys, 0)

    def written(self) -> list[Words]:
        """Return the new states that :meth:`take` has not returned yet."""
        last = int(self._control[WRITTEN]) * self._words
        return [*self._full_arrays, self._out[self._level_from : last]]

    def take(self) -> list[Words]:
        """Return the new states that were found since the last call."""
        written = self.written()
        self._full_arrays = []
        self._level_from = int(self._control[WRITTEN]) * self._words
        return [states for states in written if len(states)]

    def _make_room(self, functions: SearchFunctions) -> None:
        control, words, reserve = self._control, self._words, self.reserve
        if control[WRITTEN] + reserve > len(self._out) // words:
            self._full_arrays.append(self._out[self._level_from : control[WRITTEN] * words])
            self._out = np.empty(max(_CHUNK, 4 * reserve) * words, np.uint64)
            self._level_from = control[WRITTEN] = 0
        if control[TO_JUDGE] + reserve > len(self._to_judge) // words:
            self._collect()
        slots = len(self._judged) // words
        if control[JUDGED] + reserve > slots * 3 // 4:
            self._replace_judged(2 * slots, functions, keep=True)

    def _collect(self) -> None:
        self.to_judge.append(self._to_judge[: self._control[TO_JUDGE] * self._words].copy())
        self._control[TO_JUDGE] = 0

    def work(
        self,
        arrays: StepArrays,
        blocks: Blocks,
        table: Words,
        allowed: int,
        proceed: Callable[[], bool] = lambda: True,
        *,
        shared: bool = False,
    ) -> int:
        """Expand states from ``blocks`` until none are left or the hash table is full.

        Returns the number of new states.

        Args:
            arrays: the steps of the processes.
            blocks: the work queue.
            table: the hash table that detects duplicates; new states are added to it.
            allowed: the number of new states for which the table has room.
            proceed: called after each block, or more often; returns whether to continue.
            shared: whether other threads use the table at the same time.
        """
        control = self._control
        control[ENTERED], control[LIMIT], control[SHARED] = 0, allowed, shared
        control[MOVER_BITS] = arrays.packing.mover_bits
        while (block := blocks.take()) is not None:
            control[TAKEN], control[LAST] = block.first, block.last
            while control[TAKEN] < block.last:
                if control[ENTERED] + self.reserve > allowed or blocks.stopped:
                    blocks.give_back(block._replace(first=int(control[TAKEN])))
                    self._collect()
                    return int(control[ENTERED])
                self._make_room(arrays.functions)
                before, entered = int(control[TAKEN]), int(control[ENTERED])
                control[TRANSITIONS] = 0
                arrays.functions.expand(
                    block.states,
                    arrays.fields,
                    arrays.rows,
                    arrays.edges,
                    arrays.results,
                    table,
                    self._judged,
                    self._ring,
                    self._ring_numbers,
                    self._scratch,
                    self.occurs,
                    self._out,
                    self._to_judge,
                    control,
                )
                self.expanded += int(control[TAKEN]) - before
                self.entered += int(control[ENTERED]) - entered
                self.transitions += int(control[TRANSITIONS])
                if not proceed():
                    blocks.stopped = True
        self._collect()
        return int(control[ENTERED])


class LevelResult(NamedTuple):
    """The result of expanding one level of the search.

    Attributes:
        states: the number of new states among the successors.
        transitions: the number of transitions to the successors.
        occurs: one flag per local state, set if that local state is part of a newly found global
            state.  Indexed like :attr:`StepArrays.rows`.
        to_judge: the states in which the caller must check the properties.
        complete: whether every state of the level was expanded.
    """

    states: int
    transitions: int
    occurs: Flags
    to_judge: Sequence[Words]
    complete: bool


def combined(workers: Sequence[Worker], states: int, *, complete: bool) -> LevelResult:
    """Combine the results of several workers, which have found ``states`` new states together."""
    return LevelResult(
        states,
        sum(worker.transitions for worker in workers),
        np.bitwise_or.reduce([worker.occurs for worker in workers]),
        [states for worker in workers for states in worker.to_judge],
        complete,
    )


class Store(Protocol):
    """The interface for storing and expanding the visited states of a search.

    The states are stored by *level*, their distance from the initial states.
    """

    visited: Visited

    def begin(self, arrays: StepArrays, levels: Sequence[Words]) -> None:
        """Replace all stored states by ``levels``: one array of states per search depth."""
        ...

    def expand(self, arrays: StepArrays, budget: Budget, depth: int, size: int) -> LevelResult:
        """Expand the frontier, and store the new successors as the next level.

        The frontier contains ``size`` states, at distance ``depth`` from the initial states.
        """
        ...


class ThreadedStore:
    """The visited states of a search, kept in this process and expanded by its threads."""

    def __init__(self) -> None:
        self.visited = Visited(Packing(()))
        self._workers: list[Worker] = []
        self._spent = 0

    def begin(self, arrays: StepArrays, levels: Sequence[Words]) -> None:
        """Replace all stored states by ``levels``: one array of states per search depth."""
        visited = self.visited = Visited(arrays.packing)
        for states in levels:
            visited.begin_level().append(states)
            visited.count += len(states) // arrays.packing.words

    def expand(self, arrays: StepArrays, budget: Budget, depth: int, size: int) -> LevelResult:
        """Expand the frontier, and store the new successors as the next level.

        The frontier contains ``size`` states, at distance ``depth`` from the initial states.
        """
        visited = self.visited
        visited.repack(arrays)
        threads = budget.threads if size >= _WORTH_SHARING else 1
        self._workers += [Worker() for _ in range(threads - len(self._workers))]
        active = self._workers[:threads]
        for worker in active:
            worker.begin_level(arrays)
        self._spent = 0
        blocks = Blocks(visited.levels[-1], arrays.packing.words, size, threads)
        before = visited.count
        while blocks and not blocks.stopped:
            pending = [states for worker in active for states in worker.written()]
            room = 2 * threads * active[0].reserve
            if visited.make_room(room, arrays.functions, budget, pending):
                proceed = partial(self._spend, active, budget, depth, size)
                visited.count += self._run(active, arrays, blocks, proceed)
            else:
                blocks.stopped = True
        following = visited.begin_level()
        for worker in active:
            for states in worker.take():
                following.append(states)
        found = visited.count - before
        complete = self._spend(active, budget, depth, found) and not blocks.stopped
        return combined(active, found, complete=complete)

    def _run(
        self,
        active: Sequence[Worker],
        arrays: StepArrays,
        blocks: Blocks,
        proceed: Callable[[], bool],
    ) -> int:
        """Expand the frontier with the ``active`` workers until it is empty or the table is full.

        Returns the number of new states.
        """
        table, allowed = self.visited.table, self.visited.room // len(active)
        # A single worker runs in this thread: on a small level, starting a thread would take longer
        # than the work itself.
        if len(active) == 1:
            return active[0].work(arrays, blocks, table, allowed, proceed)
        with ThreadPoolExecutor(len(active)) as pool:
            try:
                others = [
                    pool.submit(worker.work, arrays, blocks, table, allowed, shared=True)
                    for worker in active[1:]
                ]
                entered = active[0].work(arrays, blocks, table, allowed, proceed, shared=True)
            except BaseException:
                blocks.stopped = True
                raise
        return entered + sum(other.result() for other in others)

    def _spend(self, active: Sequence[Worker], budget: Budget, depth: int, size: int) -> bool:
        """Charge the new states to the budget, and return whether the search may continue."""
        entered = sum(worker.entered for worker in active)
        states, self._spent = entered - self._spent, entered
        return budget.spend(states, depth + 1, size)

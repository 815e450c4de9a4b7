"""The state graph of the ``fast`` engine, written and searched by compiled functions."""

from collections.abc import Callable, Hashable, Sequence

import numpy as np

from poqi_checker.budget import Budget, ExhaustedError, check_budget
from poqi_checker.engine.compiled import liveness_functions
from poqi_checker.engine.compiled.array_format import NO_MASKS
from poqi_checker.engine.compiled.hash_table import Visited
from poqi_checker.engine.compiled.liveness_functions import (
    classify,
    fill_table,
    write_cell_edges,
    write_edges,
)
from poqi_checker.engine.compiled.packed_states import Packing
from poqi_checker.engine.compiled.packed_steps import PackedSteps
from poqi_checker.engine.graph_functions import NO_STATE, Integers
from poqi_checker.engine.state_graph import StateGraph
from poqi_checker.engine.transition_table import Processes, Vector

_STATES_AT_ONCE = 1 << 18
"""The number of states whose edges are written between two checks of the budget."""
_FIRST_GROUPS = 1 << 12
"""The initial capacity for equivalence classes of states that no property can tell apart."""

_BYTES_A_STATE, _BYTES_AN_EDGE = 80, 8
"""Upper bounds on the memory of a :class:`StateGraph`, in bytes per state and per edge."""
_KIBIBYTE = 1024


class CompiledStateGraph[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](StateGraph[State, Event, Message, Shown, Seen]):
    """The state graph of a search in compiled code."""

    _loops, _steps_at_once = liveness_functions, 1 << 22

    def __init__(
        self,
        visited: Visited,
        sizes: Sequence[int],
        transitions: int,
        steps: PackedSteps[State, Event, Message, Shown, Seen],
        processes: Processes[State, Event, Message, Shown, Seen],
        occurs_finitely: Callable[[Event], bool],
        budget: Budget,
    ) -> None:
        """Build the graph.

        ``sizes`` contains the number of states at each distance from the initial states.
        ``occurs_finitely`` tells whether an event can happen only finitely often, like a crash.

        Raises:
            ExhaustedError: the budget is exhausted, or there is too little memory for the graph.
        """
        needed = visited.count * _BYTES_A_STATE + transitions * _BYTES_AN_EDGE
        if not budget.affords(needed // _KIBIBYTE):
            raise ExhaustedError
        super().__init__(sizes, processes, occurs_finitely)
        self._packing: Packing = visited.packing
        arrays, words = steps.arrays, visited.packing.words
        self._states = np.concatenate([part for level in visited.levels for part in level])
        count = len(self._states) // words
        self._slots = np.full(2 * count + 1, NO_STATE, np.int32)
        fill_table(self._states, words, self._packing.mover_bits, self._slots)

        edge_labels = steps.labels(self._label)
        self._first = np.zeros(count + 1, np.int64)
        self._targets = np.empty(transitions, np.int32)
        self._labels = np.empty(transitions, np.int32)
        self._in_scope = np.empty(count, np.uint8)
        for begin in range(0, count, _STATES_AT_ONCE):
            check_budget()
            shared = (
                *(arrays.fields, arrays.rows, arrays.edges, edge_labels, self._slots),
                *(self._first, self._targets, self._labels, self._in_scope),
                *(begin, min(begin + _STATES_AT_ONCE, count)),
            )
            if arrays.masks == NO_MASKS:
                most = 1 << arrays.most_edges.bit_length()
                write_cell_edges(self._states, words, most, *shared, arrays.results)
            else:
                write_edges(self._states, words, arrays.masks, *shared)
        self._labels = self._labels[: self._first[-1]]  # Self-loops were counted, but not written.
        self._classify(steps)

    def _array(self, length: int, value: int = 0, kind: str = "int32") -> Integers:
        # Zeros take no memory until they are written.
        return np.full(length, value, kind) if value else np.zeros(length, kind)

    def _classify(self, steps: PackedSteps[State, Event, Message, Shown, Seen]) -> None:
        """Group the states that no property can tell apart."""
        arrays, words = steps.arrays, self._packing.words
        self._classes = np.empty(len(self._first) - 1, np.int32)
        found, most = NO_STATE, _FIRST_GROUPS
        while found == NO_STATE:
            check_budget()
            examples = np.empty(most, np.int64)
            found = classify(
                self._states,
                words,
                steps.masks,
                arrays.fields,
                arrays.rows,
                np.empty(most * words, np.uint64),
                np.full(2 * most, NO_STATE, np.int32),
                self._classes,
                examples,
            )
            most *= 4
        self._examples = self._vectors(examples[:found].tolist())

    def _vectors(self, states: Sequence[int]) -> list[Vector]:
        packed = self._states.reshape(-1, self._packing.words)[states].reshape(-1)
        return list(zip(*(one.tolist() for one in self._packing.unpack(packed)), strict=True))

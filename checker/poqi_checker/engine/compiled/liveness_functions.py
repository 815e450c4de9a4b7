"""Compiled loops for liveness: those that write a state graph, and :mod:`.graph_functions`."""

from collections.abc import Callable

import numpy as np
from numba import njit
from numba.extending import register_jitable

from poqi_checker.engine import graph_functions
from poqi_checker.engine.compiled.array_format import (
    COUNTS,
    FIELD,
    IN_SCOPE,
    SEEN,
    SENT,
    Flags,
    Int32s,
    Numbers,
    Words,
)
from poqi_checker.engine.compiled.cell_functions import follow
from poqi_checker.engine.compiled.search_functions import mover_field, row_of, slot_of
from poqi_checker.engine.graph_functions import NO_STATE, PROGRESS

_HALF = np.uint64(32)
_LOWER_HALF = np.uint64(2**32 - 1)


def compiled[Function](signature: str) -> Callable[[Function], Function]:
    """Return a decorator that compiles a function with numba.

    ``signature`` is the function's numba type signature.
    """

    def compiled(function: Function) -> Function:
        try:
            kept: Function = njit(signature, nogil=True, cache=True)(function)
        except OSError, RuntimeError:
            # Numba finds no folder in which to keep the compiled function, or the disk is full.
            kept = njit(signature, nogil=True)(function)
        return kept

    return compiled


@compiled("void(uint64[::1], int64, int64, int32[::1])")
def fill_table(states: Words, words: int, mover_bits: int, slots: Int32s) -> None:
    """Fill the hash table ``slots``, in which :func:`find_slot` looks up the number of a state.

    Also clears the bits in ``states`` that record which process moved last, because equal states
    can differ in them.

    Args:
        states: packed global states.
        words: the number of 64-bit words in a state.
        mover_bits: the number of bits that record which process moved last.
        slots: the empty hash table, filled with :data:`NO_STATE`.
    """
    movers = mover_field(mover_bits)[1]
    for state in range(len(states) // words):
        states[state * words] &= ~movers
        slot = slot_of(states, state * words, words, len(slots))
        while slots[slot] != NO_STATE:
            slot = slot + 1 if slot + 1 < len(slots) else 0
        slots[slot] = state


@compiled("int64(uint64[::1], int64, int32[::1], uint64[::1])")
def find_slot(states: Words, words: int, slots: Int32s, wanted: Words) -> int:
    """Return the slot that holds the number of the state ``wanted``, or else a free slot for it."""
    slot = slot_of(wanted, 0, words, len(slots))
    while slots[slot] != NO_STATE:
        same = True
        for word in range(words):
            same &= states[slots[slot] * words + word] == wanted[word]
        if same:
            break
        slot = slot + 1 if slot + 1 < len(slots) else 0
    return int(slot)


@compiled(
    "void(uint64[::1], int64, int64, int64[::1], uint64[::1], uint64[::1], int32[::1], int32[::1], "
    "int64[::1], int32[::1], int32[::1], uint8[::1], int64, int64)"
)
def write_edges(
    states: Words,
    words: int,
    masks: int,
    fields: Numbers,
    rows: Words,
    edges: Words,
    edge_labels: Int32s,
    slots: Int32s,
    first: Numbers,
    targets: Int32s,
    labels: Int32s,
    in_scope: Flags,
    begin: int,
    end: int,
) -> None:
    """Write the outgoing edges of the states ``begin`` to ``end - 1``, except self-loops.

    Args:
        states: packed global states.
        words: the number of 64-bit words in a state.
        masks: the number of 64-bit words in a bit mask with one bit per message.
        fields: for each process, where its local state is stored within a global state.
        rows: a table with a row for each local state of each process; see :mod:`.array_format`.
        edges: the steps from each local state.
        edge_labels: for each of these steps, its label, in the format of ``labels``.
        slots: the hash table that :func:`fill_table` fills.
        first: output; for each state, the index of its first edge in ``targets`` and ``labels``.
        targets: output; the state to which each edge leads.
        labels: output; for each edge, its event ID and the flags :data:`PROGRESS` and
            :data:`REPEATABLE`.
        in_scope: output; for each state, whether it is within the bounds of the search.
        begin: the number of the first state.
        end: the number of the last state, plus one.
    """
    processes, stride, width = len(fields) // FIELD, SENT + masks, masks + 1
    unsent, after = np.empty(masks, np.uint64), np.empty(words, np.uint64)
    chosen = np.empty(processes, np.int64)
    written = first[begin]
    for state in range(begin, end):
        at, covered = state * words, IN_SCOPE
        unsent[:] = ~np.uint64(0)
        for process in range(processes):
            row = row_of(states, at, fields, process) * stride
            chosen[process] = row
            covered &= rows[row]
            for mask in range(masks):
                unsent[mask] &= ~rows[row + SENT + mask]
        in_scope[state] = covered != np.uint64(0)
        for process in range(processes):
            row, word = chosen[process], fields[process * FIELD]
            edge, counts = np.int64(rows[row] & ~IN_SCOPE), rows[row + COUNTS]
            for number in range(edge, edge + np.int64((counts & _LOWER_HALF) + (counts >> _HALF))):
                blocked = np.uint64(0)
                for mask in range(masks):
                    blocked |= edges[number * width + mask] & unsent[mask]
                difference = edges[number * width + masks]
                if blocked == np.uint64(0) and difference != np.uint64(0):
                    for other in range(words):
                        after[other] = states[at + other]
                    after[word] += difference
                    targets[written] = slots[find_slot(states, words, slots, after)]
                    labels[written] = edge_labels[number]
                    written += 1
        first[state + 1] = written


@compiled(
    "void(uint64[::1], int64, int64, int64[::1], uint64[::1], uint64[::1], int32[::1], int32[::1], "
    "int64[::1], int32[::1], int32[::1], uint8[::1], int64, int64, uint64[::1])"
)
def write_cell_edges(
    states: Words,
    words: int,
    most_edges: int,
    fields: Numbers,
    rows: Words,
    edges: Words,
    edge_labels: Int32s,
    slots: Int32s,
    first: Numbers,
    targets: Int32s,
    labels: Int32s,
    in_scope: Flags,
    begin: int,
    end: int,
    results: Words,
) -> None:
    """Write the outgoing edges like :func:`write_edges`, for processes with cells.

    ``most_edges`` is a power of two above the number of steps from any state.  For ``edges`` and
    ``results``, see :mod:`.cell_functions`.
    """
    values, steps = np.empty(len(fields) // FIELD, np.int64), np.empty(most_edges, np.int64)
    after, idle = np.empty(most_edges * words, np.uint64), np.empty(most_edges, np.int64)
    written = first[begin]
    for state in range(begin, end):
        at, covered, idling = state * words, IN_SCOPE, 0
        for field in range(len(values)):
            covered &= rows[row_of(states, at, fields, field) * (SENT + 1)]
        in_scope[state] = covered != np.uint64(0)
        count = follow(states, at, words, fields, rows, edges, results, values, after, steps, 0)
        for step in range(count):
            target = slots[find_slot(states, words, slots, after[step * words :])]
            if target == state:
                idle[idling] = edge_labels[steps[step]]
                idling += 1
            else:
                targets[written], labels[written] = target, edge_labels[steps[step]]
                written += 1
        # A fair run can take the branch of a choice that changes nothing every time.
        for edge in range(first[state], written):
            for other in range(idling):
                if labels[edge] == idle[other]:
                    labels[edge] &= ~PROGRESS
        first[state + 1] = written


@compiled(
    "int64(uint64[::1], int64, int64, int64[::1], uint64[::1], uint64[::1], int32[::1], "
    "int32[::1], int64[::1])"
)
def classify(
    states: Words,
    words: int,
    masks: int,
    fields: Numbers,
    rows: Words,
    keys: Words,
    slots: Int32s,
    classes: Int32s,
    examples: Numbers,
) -> int:
    """Group the states that no property can tell apart.

    Returns the number of groups, or :data:`NO_STATE` if there are more than ``len(examples)``.

    Args:
        states: packed global states.
        words: the number of 64-bit words in a state.
        masks: the number of 64-bit words in a bit mask with one bit per message.
        fields: for each process, where its local state is stored within a global state.
        rows: a table with a row for each local state of each process; see :mod:`.array_format`.
        keys: scratch space with ``words`` entries for each entry of ``examples``.
        slots: an empty hash table, in which each slot is :data:`NO_STATE`; it must be longer than
            ``examples``.
        classes: output; the group number of each state.
        examples: output; one state of each group.
    """
    found = 0
    key = np.empty(words, np.uint64)
    for state in range(len(classes)):
        key[:] = np.uint64(0)
        for process in range(len(fields) // FIELD):
            row = row_of(states, state * words, fields, process) * (SENT + masks)
            key[fields[process * FIELD]] += rows[row + SEEN]
        slot = find_slot(keys, words, slots, key)
        if slots[slot] == NO_STATE:
            if found == len(examples):
                return NO_STATE
            slots[slot], examples[found] = found, state
            keys[found * words : (found + 1) * words] = key
            found += 1
        classes[state] = slots[slot]
    return found


register_jitable(graph_functions.is_fair)
reach_successors = compiled(
    "int64(int64[::1], int32[::1], uint8[::1], int32[::1], int32[::1], int64, int64)"
)(graph_functions.reach_successors)
shortest_path = compiled(
    "int64(int64[::1], int32[::1], int32[::1], int32[::1], int32[::1], int32[::1], int64, int64, "
    "int64)"
)(graph_functions.shortest_path)
find_end = compiled(
    "boolean(int64[::1], int32[::1], int32[::1], int32[::1], int32[::1], uint8[::1], "
    "UniTuple(int32[::1], 5), int32[::1], uint8[::1], UniTuple(int32[::1], 4), int64[::1], int64)"
)(graph_functions.find_end)

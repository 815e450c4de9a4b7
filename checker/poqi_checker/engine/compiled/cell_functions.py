"""Compiled steps of processes that are coupled by cells (:mod:`poqi_checker.engine.cells`).

A cell has a field and rows like a process (:mod:`.array_format`).  The array ``edges`` holds two
kinds of lists, in which an operation is written as ``(its field, its number << 32)``:

- The *offers* of a row, as operations.  The row says where they begin and how many there are.  A
  process offers itself the events that need no message.
- The *steps* of a process upon an offer: their number, and for each the local state after it, the
  number of its changes, and the changes as operations.

``results`` is a hash table with two words per slot.  The key is ``OCCUPIED | number of an operation
<< 32 | value of its field``.  The result of an offer is the position of its steps in ``edges``, and
that of a change is the new value.  Before a level is expanded, :func:`specialized_survey` finds the
results that it needs, so that Python can compute them.
"""

import numpy as np

from poqi_checker.engine.compiled.array_access import get, inlined, put
from poqi_checker.engine.compiled.array_format import (
    COUNTS,
    FIELD,
    HALTS,
    IN_SCOPE,
    MISSING,
    OCCUPIED,
    SENT,
    Numbers,
    Words,
)

Index = int | np.int64

_EMPTY = np.uint64(0)
_HALF = np.uint64(32)
_ODD = np.uint64(0xD6E8FEB86659FD93)
_STRIDE = SENT + 1


@inlined
def _slot(results: Words, key: np.uint64) -> np.int64:
    """Return the position of ``key`` in ``results``, or else that of a free slot for it."""
    around = len(results) - 2
    slot = np.int64((key * _ODD) >> _HALF) & around
    while get(results, slot) != key and get(results, slot) != _EMPTY:
        slot = (slot + 2) & around
    return slot


@inlined
def _unpack(states: Words, at: Index, fields: Numbers, rows: Words, values: Numbers) -> bool:
    """Write the value of each field of a state to ``values``; return whether a step is possible."""
    halts = _EMPTY
    for field in range(len(fields) // FIELD):
        place = field * FIELD
        word = get(states, at + get(fields, place)) >> np.uint64(get(fields, place + 1))
        value = np.int64(word) & get(fields, place + 2)
        put(values, field, value)
        halts |= get(rows, (get(fields, place + 3) + value) * _STRIDE + COUNTS) & HALTS
    return bool(halts == _EMPTY)


@inlined
def _key(edges: Words, operation: Index, values: Numbers) -> np.uint64:
    """Return the key in ``results`` for the operation at ``edges[operation]``."""
    value = get(values, np.int64(get(edges, operation)))
    return np.uint64(OCCUPIED | get(edges, operation + 1) | np.uint64(value))


@inlined
def _write(
    ring: Words, where: Index, fields: Numbers, values: Numbers, field: Index, value: np.uint64
) -> None:
    """Change a field of the state at ``ring[where]`` from ``values[field]`` to ``value``."""
    word = where + get(fields, field * FIELD)
    difference = value ^ np.uint64(get(values, field))
    put(ring, word, get(ring, word) ^ difference << np.uint64(get(fields, field * FIELD + 1)))


@inlined
def follow(
    states: Words,
    at: Index,
    words: int,
    fields: Numbers,
    rows: Words,
    edges: Words,
    results: Words,
    values: Numbers,
    ring: Words,
    ring_steps: Numbers,
    tail: Index,
) -> Index:
    """Append the successors of the state at ``states[at]`` to a ring buffer; return the new tail.

    ``results`` must have all that the state needs.  ``ring_steps``, whose length is a power of two,
    gets the position in ``edges`` of the step to each successor.  ``values`` is scratch space for
    one number per field.
    """
    around = len(ring_steps) - 1
    if not _unpack(states, at, fields, rows, values):
        return tail
    for field in range(len(fields) // FIELD):
        row = (get(fields, field * FIELD + 3) + get(values, field)) * _STRIDE
        first = np.int64(get(rows, row) & ~IN_SCOPE)
        for offer in range(first, first + 2 * np.int64(get(rows, row + COUNTS)), 2):
            step = np.int64(get(results, _slot(results, _key(edges, offer, values)) + 1)) + 1
            for _ in range(np.int64(get(edges, step - 1))):
                where = (tail & around) * words
                put(ring_steps, tail & around, step)
                tail += 1
                for word in range(words):
                    put(ring, where + word, get(states, at + word))
                _write(ring, where, fields, values, np.int64(get(edges, offer)), get(edges, step))
                end = step + 2 + 2 * np.int64(get(edges, step + 1))
                for change in range(step + 2, end, 2):
                    after = get(results, _slot(results, _key(edges, change, values)) + 1)
                    _write(ring, where, fields, values, np.int64(get(edges, change)), after)
                step = end
    return tail


@inlined
def _asked(results: Words, key: np.uint64, wanted: Numbers) -> np.uint64:
    """Return the result for ``key``; if it is missing, note its slot in ``wanted``."""
    slot = _slot(results, key)
    if get(results, slot) == key:
        return np.uint64(get(results, slot + 1))
    if get(wanted, 0) + 1 < len(wanted):
        put(results, slot, key)
        put(results, slot + 1, MISSING)
        put(wanted, 0, get(wanted, 0) + 1)
        put(wanted, get(wanted, 0), slot)
    return MISSING


def specialized_survey(fixed_words: int) -> object:
    """Return the function ``survey`` for states of ``fixed_words`` words; 0 for any size."""

    def survey(
        states: Words,
        fields: Numbers,
        rows: Words,
        edges: Words,
        results: Words,
        values: Numbers,
        wanted: Numbers,
        again: Words,
        any_words: int,
    ) -> int:
        """Find the results that ``states`` need, and return how many states lack one.

        Args:
            states: packed global states.
            fields: where each field is stored within a global state.
            rows: a description of each value of each field.
            edges: the lists of offers and of steps.
            results: the hash table; each missing key is entered with the result ``MISSING``.
            values: scratch space for one number per field.
            wanted: output; the number of these keys, which must begin as 0, and then their slots.
                Keys that do not fit are not entered.
            again: output; the states that lack a result.
            any_words: the number of 64-bit words in a global state.
        """
        words, kept = fixed_words or any_words, 0
        for at in range(0, len(states), words):
            lacks = False
            count = len(fields) // FIELD if _unpack(states, at, fields, rows, values) else 0
            for field in range(count):
                row = (get(fields, field * FIELD + 3) + get(values, field)) * _STRIDE
                first = np.int64(get(rows, row) & ~IN_SCOPE)
                for offer in range(first, first + 2 * np.int64(get(rows, row + COUNTS)), 2):
                    found = _asked(results, _key(edges, offer, values), wanted)
                    if found == MISSING:
                        lacks = True
                        continue
                    step = np.int64(found) + 1
                    for _ in range(np.int64(get(edges, step - 1))):
                        end = step + 2 + 2 * np.int64(get(edges, step + 1))
                        for change in range(step + 2, end, 2):
                            lacks |= _asked(results, _key(edges, change, values), wanted) == MISSING
                        step = end
            if lacks:
                for word in range(words):
                    put(again, kept * words + word, get(states, at + word))
                kept += 1
        return kept

    return survey

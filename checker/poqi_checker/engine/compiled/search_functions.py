"""Compiled loops that compute successors, with sleep sets to skip redundant orders of events.

A *global state* contains the local state of every process.
:mod:`poqi_checker.engine.compiled.array_format` describes the arrays.

The function ``expand`` avoids redundant hash table lookups.  Suppose that steps of processes 1 and
3 commute, so that both orders lead to the same global state.  ``expand`` looks up this state only
for the order in which the higher-numbered process, 3, moves last.  For the other order, it merely
counts the transition.

No state is lost: of all orders that lead to a state, the one whose last process has the highest
number is always looked up.  This adapts sleep sets (P. Godefroid, "Partial-order methods for the
verification of concurrent systems", 1996) to breadth-first search.  Steps that change cells
need not commute, so with cells every successor is looked up.
"""

import numpy as np

from poqi_checker.engine.compiled.array_access import (
    claim,
    get,
    inlined,
    load,
    prefetch,
    publish,
    put,
)
from poqi_checker.engine.compiled.array_format import (
    COUNTS,
    ENTERED,
    FIELD,
    IN_SCOPE,
    JUDGED,
    LAST,
    LIMIT,
    MOVER_BITS,
    NO_MASKS,
    OCCUPIED,
    PENDING,
    SEEN,
    SENT,
    SHARED,
    STUCK,
    TAKEN,
    TO_JUDGE,
    TRANSITIONS,
    WRITTEN,
    Flags,
    Numbers,
    Words,
)
from poqi_checker.engine.compiled.cell_functions import follow, specialized_survey
from poqi_checker.engine.compiled.symmetry_functions import choose_images

Index = int | np.int64

_EMPTY = np.uint64(0)
_BUSY = np.uint64(1)
"""The marker in the first word of a hash table slot while a thread is writing a state into it."""
_ALL = np.uint64(2**64 - 1)
_HALF = np.uint64(32)
_LOWER_HALF = np.uint64(2**32 - 1)
_ODD = np.uint64(0xD6E8FEB86659FD93)
_YES = np.uint8(1)
_MOVER_BELOW = 62


@inlined
def mover_field(bits: int) -> tuple[np.uint64, np.uint64]:
    """Return ``(shift, mask)`` of the bit field that records which process moved last.

    The field is ``bits`` wide, and lies in the first word of a packed global state.
    """
    shift = np.uint64(_MOVER_BELOW - bits)
    return shift, ((np.uint64(1) << np.uint64(bits)) - np.uint64(1)) << shift


@inlined
def row_of(states: Words, at: Index, fields: Numbers, process: Index) -> np.int64:
    """Return the row in :attr:`.StepArrays.rows` for the local state of ``process`` in a state.

    Args:
        states: packed global states.
        at: the index in ``states`` at which the global state begins.
        fields: the position of each local state in a global state.
        process: the index of the process.
    """
    field = process * FIELD
    local = get(states, at + get(fields, field)) >> np.uint64(get(fields, field + 1))
    first_row: np.int64 = get(fields, field + 3)
    return first_row + np.int64(local & np.uint64(get(fields, field + 2)))


@inlined
def slot_of(state: Words, at: Index, words: int, slots: int) -> np.int64:
    """Hash a global state to its first probe position in a table of ``slots`` slots.

    The global state is ``state[at : at + words]``.
    """
    mixed = _EMPTY
    for word in range(words):
        mixed ^= state[at + word]
        mixed ^= mixed >> _HALF
        mixed *= _ODD
    mixed ^= mixed >> _HALF
    mixed *= _ODD
    return np.int64(((mixed >> _HALF) * np.uint64(slots)) >> _HALF)


@inlined
def _enter(
    table: Words, slots: int, words: int, source: Words, at: Index, slot: Index, shared: bool
) -> bool:
    """Add a global state to a hash table unless it is there already; return whether it is new.

    The table must have an empty slot.

    Args:
        table: the hash table.
        slots: the number of its slots.
        words: the number of 64-bit words in a global state.
        source: an array with the global state.
        at: the index in ``source`` at which the global state begins.
        slot: the first slot to probe, from :func:`slot_of`.
        shared: whether other threads use the table at the same time.
    """
    first = source[at]
    while True:
        here = slot * words
        held = load(table, here)
        if held == _EMPTY and not shared:
            for word in range(words):
                table[here + word] = source[at + word]
            return True
        if held == _EMPTY:
            held = claim(table, here, first if words == 1 else _BUSY)
            if held == _EMPTY:
                if words > 1:
                    for word in range(1, words):
                        table[here + word] = source[at + word]
                    publish(table, here, first)
                return True
        while held == _BUSY:
            held = load(table, here)
        if held == first:
            same = True
            for word in range(1, words):
                if table[here + word] != source[at + word]:
                    same = False
            if same:
                return False
        slot += 1
        if slot == slots:
            slot = 0


def specialized(fixed_words: int, fixed_masks: int) -> dict[str, object]:
    """Return the functions of the search by name, for numba to compile.

    Specializing them for fixed sizes of states and masks makes them faster.  They take the sizes as
    their last arguments either way.

    Args:
        fixed_words: the number of 64-bit words in a global state; 0 for any number.
        fixed_masks: the size of a bit mask of messages, in 64-bit words; 0 for any number, and
            :data:`NO_MASKS` for a search with cells.
    """
    has_cells = fixed_masks == NO_MASKS

    def expand(
        frontier: Words,
        fields: Numbers,
        rows: Words,
        edges: Words,
        results: Words,
        table: Words,
        judged: Words,
        ring: Words,
        ring_numbers: Numbers,
        scratch: Words,
        occurs: Flags,
        out: Words,
        to_judge: Words,
        control: Numbers,
        any_words: int,
        any_masks: int,
    ) -> None:
        """Expand a range of frontier states, and store the new successors.

        Returns early if an output array is full.

        Args:
            frontier: global states, of which ``control[TAKEN]`` to ``control[LAST] - 1`` are
                expanded.
            fields: for each process, where its local state is stored within a global state.
            rows: a description of each local state of each process.
            edges: the steps from each local state.
            results: the results of operations, if there are cells (:mod:`.cell_functions`).
            table: the hash table of visited states, to which new ones are added.
            judged: a hash table of what the properties can see in each state of ``to_judge``, now
                or earlier.  A state that looks the same to the properties is not checked again.
            ring: a ring buffer of successors whose slots in ``table`` are being prefetched.  It
                must hold :data:`PENDING` states plus all successors of one state, rounded up to a
                power of two.
            ring_numbers: scratch space for three numbers per entry of ``ring``, plus one per
                process.
            scratch: scratch space for one global state and two bit masks of messages.
            occurs: output, set to 1 for each row in ``rows`` whose local state occurs in a new
                global state.
            out: output, the new global states.
            to_judge: output, the states in which the caller must check properties.  If a state has
                the bit :data:`STUCK`, the caller checks the properties about the end of runs.
                Otherwise it checks the invariants.
            control: counters and settings; see :data:`TAKEN`.
            any_words: the number of 64-bit words in a global state.
            any_masks: the size of a bit mask of messages, in 64-bit words.
        """
        words, masks = fixed_words or any_words, abs(fixed_masks) or any_masks
        stride, width = SENT + masks, masks + 1
        processes = len(fields) // FIELD
        slots, judged_slots = len(table) // words, len(judged) // words
        ring_size = (len(ring_numbers) - processes) // 3
        around, reserve = ring_size - 1, ring_size + 1
        out_room, to_judge_room = len(out) // words - reserve, len(to_judge) // words - reserve
        judged_room = judged_slots * 3 // 4 - reserve
        taken, last = control[TAKEN], control[LAST]
        written, to_judge_count, judged_count = control[WRITTEN], control[TO_JUDGE], control[JUDGED]
        entered, entered_room = control[ENTERED], control[LIMIT] - reserve
        transitions = control[TRANSITIONS]
        shared = control[SHARED] != 0
        mover_shift, movers = mover_field(control[MOVER_BITS])
        ring_slots, ring_movers = ring_numbers[:ring_size], ring_numbers[ring_size : 2 * ring_size]
        ring_rows, chosen = (
            ring_numbers[2 * ring_size : 3 * ring_size],
            ring_numbers[3 * ring_size :],
        )
        key, unsent = scratch[:words], scratch[words : words + masks]
        # The messages that were still unsent before the last step.  This may be a superset, which
        # only causes extra lookups.
        unsent_before = scratch[words + masks :]
        head: Index = 0
        tail: Index = 0
        going = True
        while going:
            going = (
                taken < last
                and written <= out_room
                and to_judge_count <= to_judge_room
                and judged_count <= judged_room
                and entered <= entered_room
            )
            so_far = tail
            if has_cells:
                if going:
                    at = taken * words
                    taken += 1
                    tail = follow(
                        frontier,
                        at,
                        words,
                        fields,
                        rows,
                        edges,
                        results,
                        chosen,
                        ring,
                        ring_rows,
                        tail,
                    )
                    transitions += tail - so_far
            elif going:
                at = taken * words
                first = get(frontier, at)
                last_step = np.int64((first & movers) >> mover_shift)
                mover, has_sent = last_step >> 1, last_step & 1
                first &= ~movers
                taken += 1
                for mask in range(masks):
                    put(unsent_before, mask, _ALL)
                covered = IN_SCOPE
                for process in range(processes):
                    row = row_of(frontier, at, fields, process) * stride
                    put(chosen, process, row)
                    covered &= get(rows, row)
                    if process != mover:
                        for mask in range(masks):
                            sent = get(rows, row + SENT + mask)
                            put(unsent_before, mask, get(unsent_before, mask) & ~sent)
                for mask in range(masks):
                    sent = get(rows, get(chosen, mover) + SENT + mask)
                    put(unsent, mask, get(unsent_before, mask) & ~sent)
                    if has_sent == 0:
                        put(unsent_before, mask, get(unsent, mask))
                progress: Index = 0
                for process in range(processes):
                    row = get(chosen, process)
                    word = get(fields, process * FIELD) if words > 1 else 0
                    edge = np.int64(get(rows, row) & ~IN_SCOPE) * width
                    counts = get(rows, row + COUNTS)
                    not_earlier = np.int64(process >= mover)
                    old = first if word == 0 else get(frontier, at + word)
                    steps = np.int64(counts & _LOWER_HALF)
                    count = steps + np.int64(counts >> _HALF)
                    if process < mover and has_sent == 0:  # Count these steps without a look-up.
                        for number in range(count):
                            blocked = _EMPTY
                            for mask in range(masks):
                                blocked |= get(edges, edge + mask) & get(unsent, mask)
                            possible = np.int64(blocked == _EMPTY)
                            transitions += possible
                            progress += possible & np.int64(number < steps)
                            edge += width
                        continue
                    for number in range(count):
                        blocked = recent = _EMPTY
                        for mask in range(masks):
                            needs = get(edges, edge + mask)
                            blocked |= needs & get(unsent, mask)
                            recent |= needs & get(unsent_before, mask)
                        difference = get(edges, edge + masks)
                        where = (tail & around) * words
                        put(ring_movers, tail & around, process)
                        put(ring_rows, tail & around, row)
                        put(ring, where, first)
                        for other in range(1, words):
                            put(ring, where + other, get(frontier, at + other))
                        put(ring, where + word, old + difference)
                        possible = np.int64(blocked == _EMPTY)
                        transitions += possible
                        progress += possible & np.int64(number < steps)
                        possible &= not_earlier | np.int64(recent != _EMPTY)
                        tail += possible & np.int64(difference != _EMPTY)
                        edge += width
                if progress == 0 and covered != _EMPTY:
                    key[:] = _EMPTY
                    key[0] = OCCUPIED | STUCK
                    for process in range(processes):
                        key[fields[process * FIELD]] += rows[chosen[process] + SEEN]
                    slot = slot_of(key, 0, words, judged_slots)
                    if _enter(judged, judged_slots, words, key, 0, slot, False):
                        judged_count += 1
                        for other in range(words):
                            to_judge[to_judge_count * words + other] = frontier[at + other]
                        to_judge[to_judge_count * words] |= STUCK
                        to_judge_count += 1
            for waiting in range(so_far, tail):
                where = waiting & around
                slot = slot_of(ring, where * words, words, slots)
                prefetch(table, slot * words)
                put(ring_slots, where, slot)
            pending = PENDING if going else 0
            while tail - head > pending:
                where = head & around
                slot, mover, before = (
                    get(ring_slots, where),
                    get(ring_movers, where),
                    get(ring_rows, where),
                )
                where *= words
                head += 1
                if not _enter(table, slots, words, ring, where, slot, shared):
                    continue
                entered += 1
                for other in range(words):
                    put(out, written * words + other, get(ring, where + other))
                for process in range(processes):
                    put(occurs, row_of(ring, where, fields, process), _YES)
                written += 1
                if not has_cells:
                    row = row_of(ring, where, fields, mover) * stride
                    sent = _EMPTY
                    for mask in range(masks):
                        sent |= get(rows, row + SENT + mask) ^ get(rows, before + SENT + mask)
                    last_step = mover << 1 | np.int64(sent != _EMPTY)
                    last_step_bits = np.uint64(last_step) << mover_shift & movers
                    put(out, (written - 1) * words, get(ring, where) | last_step_bits)
                    if get(rows, row + SEEN) == get(rows, before + SEEN):
                        continue
                key[:] = _EMPTY
                key[0] = OCCUPIED
                for process in range(processes):
                    row = row_of(ring, where, fields, process)
                    key[fields[process * FIELD]] += rows[row * stride + SEEN]
                slot = slot_of(key, 0, words, judged_slots)
                if _enter(judged, judged_slots, words, key, 0, slot, False):
                    judged_count += 1
                    for other in range(words):
                        to_judge[to_judge_count * words + other] = ring[where + other]
                    to_judge_count += 1
        control[TAKEN], control[WRITTEN], control[TO_JUDGE] = taken, written, to_judge_count
        control[JUDGED], control[ENTERED], control[TRANSITIONS] = judged_count, entered, transitions

    def insert(
        table: Words,
        states: Words,
        ring: Words,
        ahead: Numbers,
        mover_bits: int,
        any_words: int,
    ) -> int:
        """Add global states to a hash table, and return how many of them are new.

        The new states are moved to the front of ``states``.

        Args:
            table: the hash table, which must have room for all ``states``.
            states: the global states.
            ring: scratch space for :data:`PENDING` global states.
            ahead: scratch space for :data:`PENDING` integers.
            mover_bits: the number of bits that record which process moved last; they are cleared in
                the table.
            any_words: the number of 64-bit words in a global state.
        """
        words = fixed_words or any_words
        slots, count = len(table) // words, len(states) // words
        movers = mover_field(mover_bits)[1]
        new = 0
        for step in range(count + PENDING):
            waiting = step % PENDING
            if step >= PENDING:
                at = (step - PENDING) * words
                if _enter(table, slots, words, ring, waiting * words, ahead[waiting], False):
                    for word in range(words):
                        states[new * words + word] = states[at + word]
                    new += 1
            if step < count:
                for word in range(words):
                    ring[waiting * words + word] = states[step * words + word]
                ring[waiting * words] &= ~movers
                ahead[waiting] = slot_of(ring, waiting * words, words, slots)
                prefetch(table, ahead[waiting] * words)
        return new

    return {
        "expand": expand,
        "insert": insert,
        "survey": specialized_survey(fixed_words),
        "choose_images": choose_images,
    }

"""Format of the arrays shared with compiled code, and the hash table's prefetch distance.

A *global state* contains the local state of every process.  It is packed into unsigned 64-bit
integers, called *words*; ``words`` is the number of words per state.  Each process has a *field*: a
range of bits in one word that holds the number of its local state.  Some bits of the first word
have other purposes:

- :data:`OCCUPIED` is set in every global state, because a word of 0 marks an empty slot of a hash
  table.
- :data:`STUCK` marks global states in which a run can end.  It is only used in the arrays
  ``to_judge`` and ``judged``, described below.
- The optional *mover bits* record which process moved last, and whether it sent a message.  They
  are ignored when states are compared.

A *mask* is a set of messages, with one bit per message; ``masks`` is the number of words per mask.

An *observation* is what the :class:`.Observer` remembers of one process.  Observations are
numbered, too.

``fields`` contains four numbers per process:

- the index of the word with its field
- the position of the field's lowest bit in this word
- the maximum value of the field
- the row in ``rows`` of its local state 0

``rows`` contains a row for each local state of each process:

- the index of its first edge in ``edges``, plus the bit :data:`IN_SCOPE` if the local state is
  within the bounds of the search
- the number of its weakly fair edges (lower 32 bits) and of its other edges (upper 32 bits)
- the number of its observation, shifted left to the position of the process's field.  Adding up
  these values packs the observations of all processes in the same format as a global state.
- the mask of the messages that the process has sent

``edges`` contains the steps from each local state, the weakly fair ones first.  Each consists of:

- the mask of the messages that must have been sent before the step
- the change of the local state, as a number to add to the word that contains the process's field

``to_judge`` contains the global states in which Python must check the properties.

``table`` is the hash table of visited states.  ``judged`` is a hash table of the combinations of
observations whose properties were already checked.  Both use linear probing, with ``words`` words
per slot.  The search prefetches :data:`PENDING` slots ahead.

If cells couple the processes, ``edges`` has another format (:mod:`.cell_functions`).
"""

import numpy as np
import numpy.typing as npt

Words = npt.NDArray[np.uint64]
Numbers = npt.NDArray[np.int64]
Int32s = npt.NDArray[np.int32]
Flags = npt.NDArray[np.uint8]

OCCUPIED = np.uint64(1 << 63)
STUCK = np.uint64(1 << 62)
IN_SCOPE = np.uint64(1 << 63)

NO_MASKS = -1
"""The size of a mask if cells couple the processes; each row then has one unused word for it."""
HALTS = np.uint64(1 << 63)
"""In place of the number of a cell's offers: its value is beyond the bounds, and nothing moves."""
MISSING = np.uint64(2**64 - 1)
"""In place of the result of an operation on a cell or a process that Python has yet to compute."""

FIELD = 4
"""The stride of the array ``fields``: the entry of process p starts at index ``p * FIELD``.

Each entry has four integers, which locate the process's local state within a packed global state.
"""

COUNTS, SEEN, SENT = 1, 2, 3
"""Column indices of the array ``rows``.  Each row describes one local state of a process.

- ``COUNTS``: the number of outgoing edges: weakly fair ones in the lower 32 bits, others in the
  upper 32
- ``SEEN``: an ID of what the properties can see of the process, such as its past decisions
- ``SENT``: the first word of the bit mask of the messages that the process has sent

Column 0 holds the index of the state's first edge in the array ``edges``.
"""

TAKEN, LAST, WRITTEN, TO_JUDGE, JUDGED, ENTERED, LIMIT, TRANSITIONS, SHARED, MOVER_BITS = range(10)
"""Indices into the array ``control``, which Python shares with the compiled function ``expand``.

A call of ``expand`` computes the successors of a range of frontier states.

- ``TAKEN``: the index of the next state to expand
- ``LAST``: the end of the range (exclusive)
- ``WRITTEN``: the number of states in the output array
- ``TO_JUDGE``: the number of states in which Python must check the properties
- ``JUDGED``: the number of entries in ``judged``, the hash table that remembers which combinations
  of observations were already checked
- ``ENTERED``: the number of states that ``expand`` has added to the table of visited states
- ``LIMIT``: the maximum for ``ENTERED``
- ``TRANSITIONS``: the number of transitions that ``expand`` has found
- ``SHARED``: 1 if other threads use the table of visited states concurrently, else 0
- ``MOVER_BITS``: the number of bits in a state that record which process moved last

Only Python changes ``LAST``, ``LIMIT``, ``SHARED`` and ``MOVER_BITS``.
"""
CONTROLS = 10
"""The length of the array ``control``, which Python shares with the compiled search."""

PENDING = 32
"""The prefetch distance: how many hash table slots are requested ahead of their lookups."""

"""Hash partitioning: compute which worker process stores a state in a distributed search."""

import numpy as np

from poqi_checker.engine.compiled.array_format import FIELD, Numbers, Words

_EMPTY = np.uint64(0)
_HALF = np.uint64(32)
_LOWER_HALF = np.uint64(2**32 - 1)
_ODD = np.uint64(0xD6E8FEB86659FD93)


def specialized_divide(fixed_words: int) -> object:
    """Return the function ``divide``, specialized for one state size and ready for numba.

    ``divide`` groups states by the worker process that stores them.

    ``fixed_words`` is the number of 64-bit words in a global state; 0 for a slower version that
    handles any size.
    """

    def divide(
        states: Words,
        fields: Numbers,
        divided: Words,
        ends: Numbers,
        owners: Numbers,
        any_words: int,
    ) -> None:
        """Copy ``states`` to ``divided``, grouped by the worker process that owns them.

        Args:
            states: the global states.
            fields: the position of each local state in a global state.
            divided: output, the grouped global states.
            ends: output, the index after the last state of each worker process.
            owners: output, the index of the worker process of each state.
            any_words: the number of 64-bit words in a global state.
        """
        words = fixed_words or any_words
        count, partitions = len(states) // words, np.uint64(len(ends))
        ends[:] = 0
        # Hash the local states, not the packed words, so that a state keeps its owner when the
        # packing changes.
        for state in range(count):
            mixed = _EMPTY
            for field in range(0, len(fields), FIELD):
                local = states[state * words + fields[field]] >> np.uint64(fields[field + 1])
                mixed ^= local & np.uint64(fields[field + 2])
                mixed *= _ODD
                mixed ^= mixed >> _HALF
            owners[state] = ((mixed & _LOWER_HALF) * partitions) >> _HALF
            ends[owners[state]] += 1
        first: int | np.int64 = 0
        for partition in range(len(ends)):
            first, ends[partition] = first + ends[partition], first
        for state in range(count):
            to = ends[owners[state]]
            ends[owners[state]] += 1
            for word in range(words):
                divided[to * words + word] = states[state * words + word]

    return divide

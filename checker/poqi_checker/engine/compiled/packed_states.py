"""State packing: how many bits each process and each message gets, with some to spare.

A packed global state holds the local states of all processes in a few 64-bit words.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from poqi_checker.engine.compiled.array_format import OCCUPIED, Flags, Numbers, Words

_FIRST_WORD_BITS = 62
WORD_BITS = 64
_MOST_SPARE_BITS = 4
"""The maximum number of spare bits per process in a packed state.

Spare bits leave room for local states that the search has not found yet.
"""


class Field(NamedTuple):
    """The bits of a packed global state that hold the local state of one process.

    Attributes:
        word: the index of the 64-bit word that contains the bits.
        shift: the position of the lowest bit in this word.
        bits: the number of bits.
        first_row: the index at which the process's rows begin in :attr:`StepArrays.rows`.  Local
            state ``n`` is described in row ``first_row + n``.
    """

    word: int
    shift: int
    bits: int
    first_row: int


@dataclass(frozen=True)
class Packing:
    """The bit layout of a packed global state.

    Attributes:
        fields: for each process, the bits that hold its local state.
        mover_bits: the number of bits in the first word that record which process moved last; 0 if
            there is no room for them.
    """

    fields: tuple[Field, ...]
    mover_bits: int = 0

    @cached_property
    def words(self) -> int:
        """The number of 64-bit words in a packed global state."""
        return self.fields[-1].word + 1

    @cached_property
    def rows(self) -> int:
        """The number of rows in :attr:`StepArrays.rows`: 2**n for each field of n bits."""
        return sum(1 << field.bits for field in self.fields)

    def fits(self, locals_: Sequence[int]) -> bool:
        """Return whether each process has enough bits to number its local states.

        ``locals_`` contains the number of local states of each process.
        """
        return all(
            count <= 1 << field.bits for field, count in zip(self.fields, locals_, strict=True)
        )

    def numbers(self) -> Numbers:
        """Return :attr:`fields` as an array for compiled functions.

        The array contains four numbers per process: :attr:`Field.word`, :attr:`Field.shift`, the
        field's maximum value, and :attr:`Field.first_row`.
        """
        return np.array(
            [
                (field.word, field.shift, (1 << field.bits) - 1, field.first_row)
                for field in self.fields
            ],
            np.int64,
        ).reshape(-1)

    def pack(self, vectors: Sequence[Sequence[int]] | Numbers) -> Words:
        """Pack global states, each of which is a sequence with the local state of every process."""
        return self.pack_columns(np.array(vectors, np.int64).reshape(-1, len(self.fields)).T)

    def pack_columns(self, by_process: Iterable[Numbers]) -> Words:
        """Pack global states, given as an array of local states for each process."""
        columns = [locals_.astype(np.uint64) for locals_ in by_process]
        packed = np.zeros((len(columns[0]), self.words), np.uint64)
        packed[:, 0] = OCCUPIED
        for field, locals_ in zip(self.fields, columns, strict=True):
            packed[:, field.word] |= locals_ << np.uint64(field.shift)
        return packed.reshape(-1)

    def unpack(self, states: Words) -> list[Numbers]:
        """Unpack global states: return an array of local states for each process."""
        by_word = states.reshape(-1, self.words)
        return [
            (
                by_word[:, field.word] >> np.uint64(field.shift) & np.uint64((1 << field.bits) - 1)
            ).astype(np.int64)
            for field in self.fields
        ]

    def occurs(self, parts: Iterable[Words]) -> Flags:
        """Return a flag for each row of :attr:`StepArrays.rows`: 1 if it occurs in these states."""
        flags = np.zeros(self.rows, np.uint8)
        for states in parts:
            for field, values in zip(self.fields, self.unpack(states), strict=True):
                flags[field.first_row + values] = 1
        return flags

    def repack(self, states: Words, before: Packing) -> Words:
        """Convert packed ``states`` from the packing ``before`` to this one."""
        return self.pack_columns(before.unpack(states))


def choose_packing(locals_: Sequence[int]) -> Packing:
    """Choose a bit layout that fits the local states of all processes into few 64-bit words.

    ``locals_`` contains the number of local states known so far for each process.  When a process
    outgrows its field, the caller must choose a new packing and convert all packed states.
    """
    # Spare bits first record which process moved last (for the sleep sets in
    # ``search_functions.py``), and then widen the fields, so that repacking is rare.
    least = [max(1, (count - 1).bit_length()) for count in locals_]
    packings = (
        _packed([bits + spare for bits in least], mover_bits)
        for mover_bits in ((len(locals_) - 1).bit_length() + 1, 0)
        for spare in range(_MOST_SPARE_BITS, -1, -1)
    )
    words = _packed(least, 0).words
    return next(packing for packing in packings if packing.words == words)


def _packed(widths: Iterable[int], mover_bits: int) -> Packing:
    """Return the packing whose fields have the given ``widths`` in bits, one per process.

    ``mover_bits`` is the number of bits that record which process moved last.
    """
    fields: list[Field] = []
    word, shift, row = 0, 0, 0
    for bits in widths:
        if shift + bits > (WORD_BITS if word else _FIRST_WORD_BITS - mover_bits):
            word, shift = word + 1, 0
        fields.append(Field(word, shift, bits, row))
        shift += bits
        row += 1 << bits
    return Packing(tuple(fields), mover_bits)


def words_for_messages(messages: int) -> int:
    """Return the size in 64-bit words of a bit mask for this many ``messages``.

    The size is rounded up to a power of two, and is at least 1.
    """
    words = max(1, -(-messages // WORD_BITS))
    return 1 << (words - 1).bit_length()

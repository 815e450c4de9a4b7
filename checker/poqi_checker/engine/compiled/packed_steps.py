"""Encode the transition tables of the processes as arrays for compiled code."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.compiled.array_format import (
    COUNTS,
    IN_SCOPE,
    SEEN,
    SENT,
    Flags,
    Numbers,
    Words,
)
from poqi_checker.engine.compiled.machine_code import SearchFunctions, search_functions
from poqi_checker.engine.compiled.packed_states import (
    WORD_BITS,
    Packing,
    choose_packing,
    words_for_messages,
)
from poqi_checker.engine.transition_table import Edge, Processes

_WORD = 2**WORD_BITS - 1
_HALF_BITS = 32
_NEVER = -1
_WORDS_AT_ONCE = 1 << 15
"""How many words of message masks are examined at a time, so that they stay in the cache."""


class StepArrays(NamedTuple):
    """The steps of all processes as arrays; ``array_format.py`` describes the format.

    Attributes:
        packing: which bits of a packed global state belong to which process.
        fields: ``packing`` as an array, which compiled functions can read.
        masks: the size of a bit mask of messages, in 64-bit words.
        rows: a description of each local state of each process.
        edges: the steps from one local state of a process to another.
        most_edges: an upper bound on the number of steps from a global state.
        results: the results of operations, if cells couple the processes.
    """

    packing: Packing
    fields: Numbers
    masks: int
    rows: Words
    edges: Words
    most_edges: int
    results: Words = np.empty(0, np.uint64)

    @property
    def functions(self) -> SearchFunctions:
        """The compiled functions for these arrays."""
        return search_functions(self.packing.words, self.masks)


class PackedSteps[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """The transition tables of all processes, encoded as arrays for compiled code.

    The arrays contain only the steps from local states that the search has reached so far.

    Attributes:
        packing: the bits of a packed global state that belong to each process.
        masks: the size of a bit mask of messages, in 64-bit words.
        sent: the bit mask of all messages that have been sent anywhere in the search so far.
    """

    def __init__(self, processes: Processes[State, Event, Message, Shown, Seen]) -> None:
        self._messages = processes.tables.messages
        self._automata = automata = processes.automata
        self._fields = processes.fields
        self._filled: list[dict[int, list[Edge]]] = [{} for _ in automata]
        """For each process: local state -> the edges that the arrays have."""
        self._longest = [0] * len(automata)
        self._up_to: list[Numbers] = []
        """For each process: local state -> number of messages known when its edges were last
        computed for all of them, or -1 if they never were for any."""
        self.sent = 0
        self._make_arrays()
        self._describe()

    def _mask_words(self) -> int:
        return words_for_messages(len(self._messages))

    def _make_arrays(self) -> None:
        self.packing: Packing = choose_packing([len(field.locals) for field in self._fields])
        self.masks = self._mask_words()
        self._rows: Words = np.zeros(self.packing.rows * (SENT + self.masks), np.uint64)
        self._edges: Words = np.empty(0, np.uint64)
        self._edges_written = 0
        self._described = [0] * len(self._fields)
        """For each field: how many of its values have a row in the array ``_rows``."""
        up_to = [
            np.full(1 << field.bits, _NEVER, np.int64)
            for field in self.packing.fields[: len(self._automata)]
        ]
        for older, newer in zip(self._up_to, up_to, strict=False):
            kept = min(len(older), len(newer))
            newer[:kept] = older[:kept]
        self._up_to = up_to
        self._offered = [np.zeros((len(one), self.masks), np.uint64) for one in up_to]
        """For each process and local state: the messages that were found to be sent beside it."""

    @property
    def arrays(self) -> StepArrays:
        """The arrays with all steps that are known now."""
        return StepArrays(
            self.packing,
            self.packing.numbers(),
            self.masks,
            self._rows,
            self._edges[: self._edges_written * (self.masks + 1)],
            sum(self._longest),
        )

    def fill(
        self, occurs: Flags, states: Iterable[Words], budget: Budget, *, are_all: bool
    ) -> bool:
        """Extend the arrays with the steps from the packed ``states``.

        ``occurs`` marks their local states: it has one flag per row of :attr:`StepArrays.rows`.
        ``are_all`` is False if they stand for further states, as with symmetry reduction.  Each
        local state then gets the steps for all messages so far.  Returns False if the budget is
        exhausted.

        A process can gain more local states than fit into its bits of a packed global state.  Then
        :attr:`packing` changes, and the caller must repack all global states.
        """
        self.note_sent(occurs)
        is_exact = are_all and self._automata[0].table.needs_one_message
        changed, finished = list[tuple[int, int]](), False
        with suppress(ExhaustedError), bounded_by(budget):
            for index, local, sent in (
                self._sent_in(states) if is_exact else self._sent_so_far(occurs)
            ):
                filled = self._filled[index]
                had = len(filled.get(local, ()))
                filled[local] = list(self._automata[index].edges(local, sent))
                if len(filled[local]) != had:
                    changed.append((index, local))
            finished = True
        self.encode(changed)
        return finished

    def encode(self, changed: Sequence[tuple[int, int]] = ()) -> None:
        """Write the rows of all new local states, and the steps from those in ``changed``."""
        counts = [len(field.locals) for field in self._fields]
        if not self.packing.fits(counts) or self._mask_words() > self.masks:
            self._make_arrays()
            changed = [
                (index, local) for index, filled in enumerate(self._filled) for local in filled
            ]
        self._describe()
        self._write(changed)

    def note_sent(self, occurs: Flags) -> None:
        """Add to :attr:`sent` what was sent in the local states that ``occurs`` marks."""
        for field, automaton, up_to in zip(
            self.packing.fields, self._automata, self._up_to, strict=False
        ):
            occurring = occurs[field.first_row : field.first_row + (1 << field.bits)]
            for local in np.flatnonzero((occurring != 0) & (up_to == _NEVER)).tolist():
                self.sent |= automaton.sent_mask[local]

    def _sent_so_far(self, occurs: Flags) -> Iterator[tuple[int, int, int]]:
        """Yield ``(process index, local state, all sent messages)`` for those that may lack steps.

        ``occurs`` marks the local states.  Each counts as filled once the next one is asked for.
        """
        is_selective = self._automata[0].table.needs_one_message
        known = self.sent.bit_count() if is_selective else len(self._messages)
        for index, (field, up_to) in enumerate(zip(self.packing.fields, self._up_to, strict=False)):
            occurring = occurs[field.first_row : field.first_row + (1 << field.bits)]
            for local in np.flatnonzero((occurring != 0) & (up_to != known)).tolist():
                yield index, local, self.sent
                up_to[local] = known

    def _sent_in(self, states: Iterable[Words]) -> Iterator[tuple[int, int, int]]:
        """Yield what :meth:`_sent_so_far` does, but only with the messages sent in ``states``."""
        packing, wanted = self.packing, [offered.copy() for offered in self._offered]
        sent_by = np.ascontiguousarray(self._rows.reshape(-1, SENT + self.masks)[:, SENT:])
        occurs = [np.zeros(len(one), np.bool_) for one in wanted]
        size = max(1, _WORDS_AT_ONCE // self.masks) * packing.words
        for part in (
            whole[at : at + size] for whole in states for at in range(0, len(whole), size)
        ):
            columns = packing.unpack(part)
            sent = np.zeros((len(columns[0]), self.masks), np.uint64)
            for field, column in zip(packing.fields, columns, strict=True):
                sent |= sent_by[field.first_row :].take(column, axis=0)
            for masks, occurring, column in zip(wanted, occurs, columns, strict=True):
                occurring[column] = True
                (new,) = np.nonzero((sent & ~masks.take(column, axis=0)).reshape(-1))
                rows, words = np.divmod(new, self.masks)
                np.bitwise_or.at(masks, (column[rows], words), sent[rows, words])
        for index, (offered, up_to) in enumerate(zip(self._offered, self._up_to, strict=True)):
            masks = wanted[index]
            lacks_steps = (masks != offered).any(axis=1) | occurs[index] & (up_to == _NEVER)
            for local in np.flatnonzero(lacks_steps).tolist():
                yield index, local, int.from_bytes(masks[local].astype("<u8").tobytes(), "little")
                offered[local], up_to[local] = masks[local], max(up_to[local], 0)

    def _describe(self) -> None:
        """Write a row for each new local state to ``_rows``; :meth:`_write` adds the steps."""
        rows = self._rows.reshape(-1, SENT + self.masks)
        for index, values in enumerate(self._fields):
            first, count = self._described[index], len(values.locals)
            if first < count:
                row = self.packing.fields[index].first_row
                self._describe_block(index, first, rows[row + first : row + count])
                self._described[index] = count

    def _describe_block(self, index: int, first: int, block: Words) -> None:
        """Write the rows of the values of the field ``index``, from the value ``first`` on."""
        values, shift = self._fields[index], self.packing.fields[index].shift
        scope = np.array(values.in_scope[first:], np.bool_)
        block[:, 0] = np.where(scope, IN_SCOPE, np.uint64(0))
        block[:, SEEN] = np.array(values.seen_number[first:], np.uint64) << np.uint64(shift)
        block[:, SENT:] = np.array(
            [self._mask(sent) for sent in values.sent_mask[first:]], np.uint64
        )

    def _mask(self, messages: int) -> list[int]:
        return [messages >> WORD_BITS * word & _WORD for word in range(self.masks)]

    def _write(self, changed: Sequence[tuple[int, int]]) -> None:
        """Encode the steps from each ``(process index, local state)`` in ``changed``."""
        rows = self._rows.reshape(-1, SENT + self.masks)
        written: list[int] = []
        width = self.masks + 1
        for index, local in changed:
            field = self.packing.fields[index]
            row = rows[field.first_row + local]
            first = self._edges_written + len(written) // width
            row[0] = row[0] & IN_SCOPE | np.uint64(first)
            progress = 0
            edges = self._filled[index][local]
            for edge in _in_order(edges):
                written += self._mask(edge.needs)
                written.append((edge.target - local << field.shift) & _WORD)
                progress += edge.progress
            row[COUNTS] = progress | len(edges) - progress << _HALF_BITS
            self._longest[index] = max(self._longest[index], len(edges))
        if written:
            used = self._edges_written * width
            if used + len(written) > len(self._edges):
                wider = np.empty(2 * (used + len(written)), np.uint64)
                wider[:used] = self._edges[:used]
                self._edges = wider
            self._edges[used : used + len(written)] = np.array(written, np.uint64)
            self._edges_written += len(written) // width

    def labels(self, label: Callable[[int, int, bool], int]) -> npt.NDArray[np.int32]:
        """Return ``label(process index, event, is weakly fair)`` for each of the arrays' edges."""
        labels = np.zeros(self._edges_written, np.int32)
        rows = self._rows.reshape(-1, SENT + self.masks)
        for index, (field, filled) in enumerate(
            zip(self.packing.fields, self._filled, strict=True)
        ):
            for local, edges in filled.items():
                first = int(rows[field.first_row + local, 0] & ~IN_SCOPE)
                for number, edge in enumerate(_in_order(edges), first):
                    labels[number] = label(index, edge.event, edge.progress)
        return labels

    def beyond(self, occurs: Flags) -> bool:
        """Return whether any local state just reached is outside the bounds of the search.

        ``occurs`` marks the local states just reached: it has one flag per row of
        :attr:`StepArrays.rows`.
        """
        first_words = self._rows[:: SENT + self.masks]
        return bool(np.any((occurs != 0) & (first_words < IN_SCOPE)))

    def edges_of(self, index: int, local: int) -> Sequence[Edge]:
        """Return the known edges from the local state ``local`` of the process at ``index``.

        The result is empty if the search has not reached that state.
        """
        return self._filled[index].get(local, ())


def _in_order(edges: Sequence[Edge]) -> list[Edge]:
    """Return ``edges`` with the weakly fair ones first."""
    return sorted(edges, key=lambda edge: not edge.progress)

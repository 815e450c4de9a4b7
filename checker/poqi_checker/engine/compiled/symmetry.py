"""Symmetry reduction: merge states that differ only by the names of nodes.

Suppose that processes 1 and 2 run the same code.  In one state, only process 1 has voted; in a
second state, only process 2 has voted.  The protocol continues from both states in the same way,
apart from the names of the processes.  So it is enough to store one canonical representative.

The ``fast`` engine does this for a custom protocol.  The protocol only says which processes
might be interchangeable (:class:`.Alike`).  To verify this, the search tries swapping two of them.
The swap maps each local state and each message to its *counterpart*.  For example, the counterpart
of the message "1 votes for 3" is "2 votes for 3".

Before expanding each level, the search compares the enabled steps of each local state with those of
its counterpart.  As long as they correspond, the two processes count as interchangeable.  Otherwise
the search restores the states that it left out, and continues without the reduction.  A search with
cells has its own test (:mod:`.cell_symmetry`).
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from math import factorial, prod
from typing import Protocol

import numpy as np

from poqi_checker.budget import Budget
from poqi_checker.engine.compiled.array_format import Flags, Numbers, Words
from poqi_checker.engine.compiled.hash_table import Visited, joined
from poqi_checker.engine.compiled.packed_states import Packing
from poqi_checker.engine.compiled.packed_steps import PackedSteps, StepArrays
from poqi_checker.engine.compiled.threads import Blocks, LevelResult, Worker
from poqi_checker.engine.resume import Images
from poqi_checker.engine.transition_table import Automaton, Edge, LocalStates, bits

STATES_BEFORE_SYMMETRY = 1 << 19
"""The number of states at which a search starts to try symmetry reduction.  In a smaller search,
testing for symmetry takes more time than it saves."""
_MOST_PERMUTATIONS = 24
UNKNOWN = -1
"""In place of a counterpart that is not known yet."""


class Trial(Protocol):
    """The interface of a trial swap of two processes, which tests whether they are interchangeable.

    Attributes:
        permutation: for each field of a global state, the field whose place it takes.
        tables: for each field, an array with the counterpart of each value, or :data:`UNKNOWN`.
    """

    permutation: list[int]
    tables: list[Numbers]

    def compare(self, reached: Iterable[tuple[int, int]]) -> bool:
        """Check that the swap preserves the steps from ``reached``: ``(field, value)`` pairs.

        Returns whether that has turned up steps which other swaps have yet to check.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        ...


class AsymmetryError(Exception):
    """Two processes are not interchangeable: after a swap, the protocol behaves differently."""


def reached_in(packing: Packing, occurs: Flags) -> list[tuple[int, int]]:
    """Return ``(process index, local state)`` for each local state that ``occurs`` marks.

    ``occurs`` contains a flag for each row of :attr:`StepArrays.rows`.
    """
    return [
        (index, local)
        for index, field in enumerate(packing.fields)
        for local in np.flatnonzero(
            occurs[field.first_row : field.first_row + (1 << field.bits)]
        ).tolist()
    ]


def extended(
    tables: Sequence[Numbers], fields: Sequence[LocalStates], new: list[tuple[int, int, int]]
) -> list[Numbers]:
    """Return the tables of a :class:`Trial` with each ``(field, value, counterpart)`` in ``new``.

    The list ``new`` is emptied.
    """
    longer = [
        np.concatenate([table, np.full(len(field.locals) - len(table), UNKNOWN)])
        for table, field in zip(tables, fields, strict=True)
    ]
    for index, value, image in new:
        longer[index][value] = image
    new.clear()
    return longer


class Swap[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable]:
    """A trial swap of two processes without cells, in the form of :class:`Trial`.

    The swap maps each local state and each message to its *counterpart*.  For example, swapping
    processes 1 and 2 maps "1 votes for 3" to "2 votes for 3".
    """

    def __init__(
        self,
        steps: PackedSteps[State, Event, Message, Shown, Seen],
        automata: Sequence[Automaton[State, Event, Message, Shown, Seen]],
        address: Callable[[int], tuple[int, frozenset[int], object]],
        pair: tuple[int, int],
    ) -> None:
        """Set up the swap of the two processes in ``pair``.

        The initial local states of the two processes become each other's counterparts.

        ``address`` maps a message number to ``(sender, recipients, content)``.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        first, second = pair
        self.permutation = list(range(len(automata)))
        self.permutation[first], self.permutation[second] = second, first
        self._steps, self._automata, self._address = steps, automata, address
        self._locals: list[dict[int, int]] = [{} for _ in automata]
        self._seen: list[dict[int, int]] = [{} for _ in automata]
        self._messages: dict[int, int] = {}
        self._compared: dict[tuple[int, int], tuple[int, int]] = {}
        self.tables = [np.full(0, UNKNOWN, np.int64) for _ in automata]
        self._new: list[tuple[int, int, int]] = []
        for index, automaton in enumerate(automata):
            other = self.permutation[index]
            ours, theirs = automaton.initial(), automata[other].initial()
            if len(ours) != len(theirs):
                raise AsymmetryError
            for one, two in zip(ours, theirs, strict=True):
                self._pair(index, one, two, 0, 0)

    def _swapped(self, messages: int) -> int | None:
        """Apply the swap to the bit mask ``messages``; None if a counterpart is not known yet.

        For example, swapping processes 1 and 2 turns "1 votes for 3" into "2 votes for 3".
        """
        mask = 0
        for message in bits(messages):
            if message not in self._messages:
                return None
            mask |= 1 << self._messages[message]
        return mask

    def _pair(
        self, index: int, local: int, counterpart: int, sent: int, counterpart_sent: int
    ) -> None:
        """Record that the swap maps the local state ``local`` to ``counterpart``.

        Args:
            index: the index of the process with the local state ``local``.
            local: the local state before the swap.
            counterpart: the local state after the swap.
            sent: the bit mask of all messages sent by the process before the step to ``local``.
            counterpart_sent: the same for the step to ``counterpart``.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        other = self.permutation[index]
        known = self._locals[index].get(local)
        if known is not None:
            if known != counterpart:
                raise AsymmetryError
            return
        ours, theirs = self._automata[index], self._automata[other]
        after, its_after = ours.sent_mask[local], theirs.sent_mask[counterpart]
        self._pair_messages(after & ~sent, its_after & ~counterpart_sent)
        if self._swapped(after) != its_after:
            raise AsymmetryError
        if ours.in_scope[local] != theirs.in_scope[counterpart]:
            raise AsymmetryError
        seen, its_seen = ours.seen_number[local], theirs.seen_number[counterpart]
        for here, what, image in (index, seen, its_seen), (other, its_seen, seen):
            if self._seen[here].setdefault(what, image) != image:
                raise AsymmetryError
        for here, state, image in (index, local, counterpart), (other, counterpart, local):
            if self._locals[here].setdefault(state, image) != image:
                raise AsymmetryError
            self._new.append((here, state, image))

    def _pair_messages(self, ours: int, theirs: int) -> None:
        left = [one for one in bits(theirs) if one not in self._messages]
        for message in bits(ours):
            if message in self._messages:
                continue
            sender, to, content = self._address(message)
            wanted = self.permutation[sender], frozenset(self.permutation[one] for one in to)
            fitting = [one for one in left if self._address(one)[:2] == wanted]
            if not fitting:
                raise AsymmetryError
            image = next((one for one in fitting if self._address(one)[2] == content), fitting[0])
            left.remove(image)
            for one, two in (message, image), (image, message):
                if self._messages.setdefault(one, two) != two:
                    raise AsymmetryError

    def compare(self, reached: Iterable[tuple[int, int]]) -> bool:
        """Check that the swap preserves the enabled steps of the ``reached`` local states.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        waiting = list(reached)
        while waiting:
            known = len(self._messages), len(self._new)
            waiting = [one for one in waiting if not self._is_compared(*one)]
            if waiting and known == (len(self._messages), len(self._new)):
                raise AsymmetryError
        self.tables = extended(self.tables, self._automata, self._new)
        return False

    def _is_compared(self, index: int, local: int) -> bool:
        """Check that the swap preserves the enabled steps of one local state.

        Returns False if the check must be retried later, because the counterpart of the local state
        or of a message is not known yet.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        image = self._locals[index].get(local)
        if image is None:
            return False
        other, sent, edges_of = self.permutation[index], self._steps.sent, self._steps.edges_of
        edges, others = edges_of(index, local), edges_of(other, image)
        state = len(edges), sent
        if self._compared.get((index, local)) == state:
            return True
        ours, theirs = self._possible(edges, sent), self._possible(others, sent)
        if len(ours) != len(theirs):
            raise AsymmetryError
        before = self._automata[index].sent_mask[local], self._automata[other].sent_mask[image]
        complete = True
        for needs, some in ours.items():
            needed = self._swapped(needs)
            if needed is None:
                complete = False
                continue
            its = theirs.get(needed, ())
            if len(some) != len(its):
                raise AsymmetryError
            for edge, its_edge in zip(some, its, strict=True):
                if edge.progress != its_edge.progress:
                    raise AsymmetryError
                self._pair(index, edge.target, its_edge.target, *before)
        if complete:
            self._compared[index, local] = state
        return complete

    @staticmethod
    def _possible(edges: Iterable[Edge], sent: int) -> dict[int, list[Edge]]:
        """Group the enabled ``edges`` by the bit mask of the messages that they need.

        An edge is enabled if all these messages are in ``sent``.
        """
        found = defaultdict[int, list[Edge]](list)
        for edge in edges:
            if not edge.needs & ~sent:
                found[edge.needs].append(edge)
        return found


class SymmetryGroup:
    """Permutations of the fields of a global state, and what they do to the values.

    Attributes:
        permutations: permutation -> one array per field, which maps each value to its image.  For
            example, the key (1, 0, 2) swaps processes 0 and 1.  The identity comes first.
    """

    def __init__(self, found: Images) -> None:
        self.permutations = found
        sources, starts, images = list[int](), list[int](), list[Numbers]()
        written = 0
        for permutation, tables in found.items():
            begins = [0] * len(permutation)
            for index, table in zip(permutation, tables, strict=True):
                begins[index] = written
                written += len(table)
            images += tables
            sources += [permutation.index(index) for index in range(len(permutation))]
            starts += begins
        self._arrays = np.array(sources), np.array(starts), np.concatenate(images)

    def equals(self, other: SymmetryGroup, reached: Iterable[tuple[int, int]]) -> bool:
        """Return whether two groups give the same images to these ``(field, value)`` pairs."""
        return self.permutations.keys() == other.permutations.keys() and all(
            tables[field][value] == other.permutations[permutation][field][value]
            for field, value in reached
            for permutation, tables in self.permutations.items()
        )

    def images(self, vector: Sequence[int]) -> Iterator[tuple[int, ...]]:
        """Yield the image of the state ``vector`` under each permutation."""
        for permutation, tables in self.permutations.items():
            image = [0] * len(vector)
            for index, local in enumerate(vector):
                image[permutation[index]] = int(tables[index][local])
            yield tuple(image)

    def canonical(self, arrays: StepArrays, states: Words) -> tuple[Words, Numbers]:
        """Return ``(canonical representatives, orbit sizes)`` for the packed ``states``.

        A state's orbit is the set of its images under all permutations, and the representative is
        the minimum of the orbit.
        """
        packing = arrays.packing
        count, processes = len(states) // packing.words, len(packing.fields)
        least, orbits = np.empty_like(states), np.empty(count, np.int64)
        room = np.empty(2 * processes, np.int64)
        arrays.functions.choose_images(states, arrays.fields, *self._arrays, least, orbits, room)
        return least, orbits

    def unfolded(self, reduced: Visited, arrays: StepArrays, budget: Budget) -> list[Words] | None:
        """Undo the reduction: return all permutations of the ``reduced`` states, by level.

        Returns None if there is not enough memory.
        """
        unfolded, before, packing = Visited(arrays.packing), reduced.packing, arrays.packing
        for level in reduced.levels:
            images = unfolded.begin_level()
            for states in level:
                columns = before.unpack(states)
                for permutation, tables in self.permutations.items():
                    if not unfolded.make_room(len(columns[0]), arrays.functions, budget):
                        return None
                    image = [columns[0]] * len(columns)
                    for index, column in enumerate(columns):
                        image[permutation[index]] = tables[index][column]
                    packed = packing.pack_columns(image)
                    new = arrays.functions.insert(unfolded.table, packed, packing.mover_bits)
                    unfolded.count += new
                    images.append(packed[: new * packing.words].copy())
        return [joined(level) for level in unfolded.levels]

    def occurs(self, packing: Packing, stored: Iterable[Words]) -> Flags:
        """Mark the local states that occur in the ``stored`` states or in their permutations.

        Returns a flag for each row of :attr:`StepArrays.rows`.
        """
        flags = np.zeros(packing.rows, np.uint8)
        for states in stored:
            for index, column in enumerate(packing.unpack(states)):
                occurring = np.zeros(1 << packing.fields[index].bits, np.bool_)
                occurring[column] = True
                locals_ = np.flatnonzero(occurring)
                for permutation, tables in self.permutations.items():
                    flags[packing.fields[permutation[index]].first_row + tables[index][locals_]] = 1
        return flags


class Symmetry:
    """The interchangeable processes of a protocol, as far as the search has tested them.

    Attributes:
        group: the permutations of these processes.
    """

    def __init__(
        self,
        fields: Sequence[LocalStates],
        kinds: Sequence[Hashable],
        trial: Callable[[tuple[int, int]], Trial],
        reached: Sequence[tuple[int, int]],
    ) -> None:
        """Detect which processes of the same kind are interchangeable.

        ``trial`` sets up the swap of two processes.  The test uses the steps from ``reached``, a
        list of ``(field, value)``.
        """
        self._fields = fields
        chains: list[list[int]] = []
        self._swaps: list[Trial] = []
        for index, kind in enumerate(kinds):
            for chain in chains:
                sizes = [len(one) + (one is chain) for one in chains]
                if kinds[chain[-1]] != kind or prod(map(factorial, sizes)) > _MOST_PERMUTATIONS:
                    continue
                try:
                    swap = trial((chain[-1], index))
                    swap.compare(reached)
                except AsymmetryError:
                    continue
                self._swaps.append(swap)
                chain.append(index)
                break
            else:
                chains.append([index])
        self.group = self._compose(())
        with suppress(AsymmetryError):
            self.compare(reached)

    def compare(self, reached: Sequence[tuple[int, int]]) -> None:
        """Check that the symmetry also holds for the newly ``reached`` values of fields.

        Raises:
            AsymmetryError: the processes are not interchangeable; :attr:`group` stays as it was.
        """
        while sum(swap.compare(reached) for swap in self._swaps):
            pass
        self.group = self._compose(self._swaps)

    def _compose(self, swaps: Sequence[Trial]) -> SymmetryGroup:
        """Return the group of permutations that the swaps generate.

        Raises:
            AsymmetryError: two sequences of swaps give the same permutation, but map local states
                differently.
        """
        same = tuple(range(len(self._fields)))
        found = {same: [np.arange(len(one.locals)) for one in self._fields]}
        known = [np.ones(len(one.locals), np.bool_) for one in self._fields]
        for swap in swaps:
            for index, table in enumerate(swap.tables):
                known[index] &= table != UNKNOWN
        waiting = [same]
        for before in waiting:
            for swap in swaps:
                after = tuple(swap.permutation[index] for index in before)
                tables = [
                    swap.tables[index][table]
                    for index, table in zip(before, found[before], strict=True)
                ]
                if any(
                    np.any(table[where] == UNKNOWN)
                    for table, where in zip(tables, known, strict=True)
                ):
                    raise AsymmetryError
                if after not in found:
                    found[after] = tables
                    waiting.append(after)
                elif any(
                    np.any((one != two)[where])
                    for one, two, where in zip(found[after], tables, known, strict=True)
                ):
                    raise AsymmetryError
        return SymmetryGroup(found)


class SymmetricStore:
    """The visited states of a search under symmetry reduction: one representative per orbit.

    An orbit is a set of states that differ only by a permutation of interchangeable processes, such
    as "only process 1 has voted" and "only process 2 has voted".
    """

    def __init__(self, symmetry: Symmetry) -> None:
        self._symmetry, self._worker = symmetry, Worker()
        self.visited = Visited(Packing(()))
        self._orbits: list[list[int]] = []
        """Orbit sizes: how many symmetric states a stored state represents.

        All states in the array ``visited.levels[depth][i]`` have the orbit size
        ``_orbits[depth][i]``.
        """

    def begin(self, arrays: StepArrays, levels: Sequence[Words]) -> None:
        """Replace all stored states by ``levels``: one array of states per search depth."""
        self.visited, self._orbits = Visited(arrays.packing), []
        for states in levels:
            self.visited.begin_level()
            self._orbits.append([])
            self._receive(arrays, Budget(), states)

    def _receive(self, arrays: StepArrays, budget: Budget, states: Words) -> int | None:
        """Add the representatives of ``states`` to the last level, unless already visited.

        Returns how many new states a search without symmetry would have found, or None if there is
        not enough memory.
        """
        visited, words, total = self.visited, arrays.packing.words, 0
        if not visited.make_room(len(states) // words, arrays.functions, budget):
            return None
        least, orbits = self._symmetry.group.canonical(arrays, states)
        for orbit in np.unique(orbits).tolist():
            some = np.ascontiguousarray(least.reshape(-1, words)[orbits == orbit]).reshape(-1)
            new = arrays.functions.insert(visited.table, some, arrays.packing.mover_bits)
            if new:
                visited.count += new
                visited.levels[-1].append(some[: new * words].copy())
                self._orbits[-1].append(orbit)
                total += new * orbit
        return total

    def expand(self, arrays: StepArrays, budget: Budget, depth: int, size: int) -> LevelResult:
        """Expand the frontier, and store the representatives of new successors as the next level.

        The frontier stands for ``size`` unreduced states, at distance ``depth`` from the initial
        states.
        """
        visited, worker, words = self.visited, self._worker, arrays.packing.words
        visited.repack(arrays)
        worker.begin_level(arrays)
        frontier = list(zip(visited.levels[-1], self._orbits[-1], strict=True))
        visited.begin_level()
        self._orbits.append([])
        slots = max(1 << 14, 16 * worker.reserve, 8 * sum(len(one) for one, _ in frontier) // words)
        slots = min(slots, max(1 << 20, 16 * worker.reserve))
        recent, room = np.zeros(slots * words, np.uint64), slots * 3 // 4
        transitions = states = 0
        complete = True
        for some, orbit in frontier:
            blocks = Blocks([some], words, len(some) // words, 1)
            before = worker.transitions
            while blocks and complete:
                room -= worker.work(
                    arrays, blocks, recent, room, lambda: budget.spend(0, depth + 1, size)
                )
                if blocks:
                    new = self._receive(
                        arrays, budget, np.concatenate([recent[:0], *worker.take()])
                    )
                    complete = new is not None and budget.spend(new, depth + 1, size)
                    states += new or 0
                    recent[:], room = 0, slots * 3 // 4
            transitions += (worker.transitions - before) * orbit
        new = self._receive(arrays, budget, np.concatenate([recent[:0], *worker.take()]))
        complete = budget.spend(new or 0, depth + 1, size) and complete and new is not None
        states += new or 0
        occurs = self._symmetry.group.occurs(arrays.packing, visited.levels[-1])
        return LevelResult(states, transitions, occurs, worker.to_judge, complete)

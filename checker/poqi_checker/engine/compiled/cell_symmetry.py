"""Test whether two processes are interchangeable in a search with cells.

A swap of two processes also swaps cells, such as the channels to them, and maps each value and each
operation to its *counterpart*.  It is a symmetry if it preserves every result that the search has
computed: the counterpart of the operation, on the counterpart of the value, gives the counterpart
of the result.  Where several counterparts would fit, the first is guessed; a wrong guess only costs
the reduction.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence

import numpy as np

from poqi_checker.engine.cells import CoupledProcesses, CoupledStep
from poqi_checker.engine.compiled.symmetry import UNKNOWN, AsymmetryError, extended
from poqi_checker.system import ModelError


def _link(ours: dict[int, int], theirs: dict[int, int], one: int, other: int) -> bool:
    """Make two numbers each other's counterparts, and return whether that is new.

    Raises:
        AsymmetryError: one of them has another counterpart.
    """
    is_new = one not in ours
    if ours.setdefault(one, other) != other or theirs.setdefault(other, one) != one:
        raise AsymmetryError
    return is_new


class CellSwap[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """A trial swap of two processes with cells, in the form of :class:`.Trial`."""

    def __init__(
        self, processes: CoupledProcesses[State, Event, Message, Shown, Seen], pair: tuple[int, int]
    ) -> None:
        """Set up the swap of the two processes in ``pair``, beginning with the initial states.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        self._processes, count = processes, len(processes.automata)
        swapped = [dict([pair, pair[::-1]]).get(index, index) for index in range(count)]
        cells = {
            (type(it.cell), it.cell.owners): at for at, it in enumerate(processes.cells, count)
        }
        images = [(kind, tuple(swapped[one] for one in owners)) for kind, owners in cells]
        if not cells.keys() >= set(images):
            raise AsymmetryError
        self.permutation = [*swapped, *(cells[image] for image in images)]
        self._values: list[dict[int, int]] = [{} for _ in processes.fields]
        self._seen: list[dict[int, int]] = [{} for _ in processes.fields]
        self._operations = dict(enumerate(swapped))
        self._compared = 0
        self.tables = [np.full(0, UNKNOWN, np.int64) for _ in processes.fields]
        self._new: list[tuple[int, int, int]] = []
        for index, other in enumerate(swapped):
            ours, theirs = processes.automata[index].initial(), processes.automata[other].initial()
            if len(ours) != len(theirs):
                raise AsymmetryError
            for local, image in zip(ours, theirs, strict=True):
                self._pair(index, local, image)
        initial = {vector[:count]: vector for vector in processes.initial()}
        for vector in initial.values():
            its = initial[tuple(self._values[other][vector[other]] for other in swapped)]
            for field in range(count, len(vector)):
                self._pair(field, vector[field], its[self.permutation[field]])

    def _pair(self, field: int, value: int, image: int) -> None:
        """Record that the swap maps a value of a field to ``image``.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        processes, other = self._processes, self.permutation[field]
        if not _link(self._values[field], self._values[other], value, image):
            return
        self._new += (field, value, image), (other, image, value)
        ours, theirs = processes.fields[field], processes.fields[other]
        seen = ours.seen_number[value], theirs.seen_number[image]
        _link(self._seen[field], self._seen[other], *seen)
        if ours.in_scope[value] != theirs.in_scope[image]:
            raise AsymmetryError
        count = len(processes.automata)
        if field >= count:
            cell, its_cell = processes.cells[field - count], processes.cells[other - count]
            self._pair_offers(cell.offers[value], its_cell.offers[image])

    def _pair_offers(
        self, ours: Sequence[tuple[int, int]], theirs: Sequence[tuple[int, int]]
    ) -> None:
        known = self._operations
        left = [(index, offer) for index, offer in theirs if offer not in known]
        for index, offer in ours:
            if offer not in known:
                other = self.permutation[index]
                fitting = [one for at, one in left if at == other and one not in known]
                if not fitting:
                    raise AsymmetryError
                _link(known, known, offer, fitting[0])
        if sorted(known[offer] for _, offer in ours) != sorted(offer for _, offer in theirs):
            raise AsymmetryError

    def compare(self, reached: Iterable[tuple[int, int]]) -> bool:
        """Check that the swap preserves all results; return whether that took new results.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        computed = self._processes.computed
        known = len(computed)
        while waiting := computed[self._compared :]:
            self._compared = len(computed)
            while waiting:
                left = [one for one in waiting if not self._is_compared(*one)]
                if len(left) == len(waiting):
                    raise AsymmetryError
                waiting = left
        self.tables = extended(self.tables, self._processes.fields, self._new)
        return len(computed) > known

    def _is_compared(self, operation: int, value: int) -> bool:
        """Check one result; return False if a counterpart is not known yet.

        Raises:
            AsymmetryError: the two processes are not interchangeable.
        """
        processes = self._processes
        field = processes.operations.values[operation].field
        if operation not in self._operations or value not in self._values[field]:
            return False
        counterparts = self._operations[operation], self._values[field][value]
        try:
            if field >= len(processes.automata):
                after = processes.value_after(operation, value)
                self._pair(field, after, processes.value_after(*counterparts))
            else:
                steps = processes.steps_upon(operation, value)
                self._pair_steps(field, steps, processes.steps_upon(*counterparts))
        except ModelError:
            # A rule can reject a value that only the swap has made up.
            raise AsymmetryError from None
        return True

    def _pair_steps(
        self, index: int, ours: Sequence[CoupledStep], theirs: Sequence[CoupledStep]
    ) -> None:
        if len(ours) != len(theirs):
            raise AsymmetryError
        by_cells = defaultdict[frozenset[int], list[CoupledStep]](list)
        for step in reversed(theirs):
            by_cells[frozenset(self.permutation[field] for field, _ in step.changes)].append(step)
        for step in ours:
            fitting = by_cells[frozenset(field for field, _ in step.changes)]
            if not fitting:
                raise AsymmetryError
            image = fitting.pop()
            self._pair(index, step.target, image.target)
            changes = dict(image.changes)
            for field, change in step.changes:
                _link(self._operations, self._operations, change, changes[self.permutation[field]])

"""Main loop of the ``fast`` engine: search level by level, then trace back from a violation.

The engine finds the same global states, transitions and levels as a search of
:class:`..plain_search.Interleavings`.  A *level* contains all global states at the same distance
from the initial ones.

The protocol's function ``step`` is called once for each state and event of a process.  After each
level, Python writes the results into arrays, which the compiled functions read.

To save memory, states are stored without their predecessors.  A counterexample is therefore
reconstructed backwards, level by level.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from operator import ne
from typing import TYPE_CHECKING

import numpy as np

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.cells import CoupledProcesses
from poqi_checker.engine.compiled.array_format import STUCK, Flags, Numbers, Words
from poqi_checker.engine.compiled.cell_steps import PackedCells
from poqi_checker.engine.compiled.cell_symmetry import CellSwap
from poqi_checker.engine.compiled.hash_table import joined
from poqi_checker.engine.compiled.packed_steps import PackedSteps
from poqi_checker.engine.compiled.symmetry import (
    STATES_BEFORE_SYMMETRY,
    AsymmetryError,
    Swap,
    SymmetricStore,
    Symmetry,
    SymmetryGroup,
    Trial,
    reached_in,
)
from poqi_checker.engine.compiled.threads import Store, ThreadedStore
from poqi_checker.engine.first_run import first_run, violates
from poqi_checker.engine.level_work import LevelWork
from poqi_checker.engine.resume import SavedStates, UnfinishedSearch
from poqi_checker.engine.transition_table import Edge, Processes, Tables, Vector
from poqi_checker.system import Alike, Exploration, Observer, ViolatingRun

if TYPE_CHECKING:
    from poqi_checker.engine.compiled.liveness import CompiledStateGraph


class FastEngine[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
    """A breadth-first search of all interleavings, in compiled code."""

    def __init__(
        self,
        tables: Tables[State, Event, Message, Shown],
        observer: Observer[Shown, Seen],
        processes: Processes[State, Event, Message, Shown, Seen] | None = None,
        saver: SavedStates[State, Event, Message, Shown, Seen] | None = None,
        alike: Alike[Message] | None = None,
    ) -> None:
        """Prepare a search.

        Args:
            tables: the transition tables of the processes.
            observer: the observer that checks the properties.
            processes: the processes of ``tables`` and ``observer``, if they have cells or have
                been searched before.
            saver: saves periodic checkpoints; None for no checkpoints.
            alike: the processes that may be interchangeable.  The search verifies that they are,
                and then uses symmetry reduction.  None for no reduction.
        """
        self.processes = processes = Processes(tables, observer) if processes is None else processes
        self._saver, self._alike = saver, alike
        self._judges_ends = bool(getattr(observer, "in_the_end", True))
        self._symmetry: Symmetry | None = None
        self.automata = processes.automata
        self._initial = processes.initial()
        self._steps = (
            PackedCells(processes)
            if isinstance(processes, CoupledProcesses)
            else PackedSteps(processes)
        )
        self._store: Store = ThreadedStore()
        self._beyond = self._is_waiting = False
        self._sizes: list[int] = []
        """For each distance from the initial states: the number of states at this distance."""
        self._transitions = self._taken_over = 0
        self._open: set[str] = set()
        self._found: dict[str, ViolatingRun[Event]] = {}
        self._on_violation: Callable[[ViolatingRun[Event]], object] = lambda found: None
        self._occurs: Flags = np.zeros(0, np.uint8)

    def edges(self) -> list[list[Sequence[Edge]]]:
        """Return the known edges from each local state of each process."""
        return [
            [self._steps.edges_of(index, local) for local in range(len(automaton.locals))]
            for index, automaton in enumerate(self.automata)
        ]

    @property
    def sent(self) -> int:
        """The bit mask of all messages that were sent in some state of the search."""
        return self._steps.sent

    @property
    def state_bytes(self) -> int:
        """The memory for all states, in bytes, including their hash table."""
        return self._store.visited.occupied_bytes()

    def explore(
        self,
        budget: Budget,
        limits: Mapping[str, int],
        on_violation: Callable[[ViolatingRun[Event]], object] = lambda found: None,
        unfinished: UnfinishedSearch | None = None,
        work: LevelWork[State, Event, Message, Shown, Seen] | None = None,
    ) -> Exploration[Event]:
        """Search until all states are explored, or every property has a shortest counterexample.

        ``limits`` maps property names to a number of events; only shorter counterexamples are
        sought.  ``on_violation`` is called with each counterexample as soon as it is found.
        ``unfinished`` is a search to resume.
        ``work`` counts the levels, if the search takes turns with others.
        """
        self._on_violation, self._is_waiting = on_violation, False
        return self._explored(budget, limits, work, lambda: self._begin(budget, unfinished))

    def go_on(
        self,
        budget: Budget,
        limits: Mapping[str, int],
        on_violation: Callable[[ViolatingRun[Event]], object],
        work: LevelWork[State, Event, Message, Shown, Seen],
    ) -> Exploration[Event]:
        """Continue :meth:`explore` after ``work`` has stopped it between two levels."""
        if self._is_waiting:
            self._sizes.pop()
        self._on_violation, self._is_waiting = on_violation, False
        return self._explored(budget, limits, work, lambda: True)

    def _explored(
        self,
        budget: Budget,
        limits: Mapping[str, int],
        work: LevelWork[State, Event, Message, Shown, Seen] | None,
        begin: Callable[[], bool],
    ) -> Exploration[Event]:
        complete = begin()
        while complete and self._sizes[-1]:
            depth = len(self._sizes) - 1
            self._steps.note_sent(self._occurs)
            # Whether a state is stuck shows only when it is expanded.
            shortest = depth if self._judges_ends else depth + 1
            self._open -= {name for name in limits if limits[name] <= shortest}
            if not self._open:
                self._save(depth + 1, self._transitions)
                break
            if work is not None and not self._count_level(work, depth):
                complete, self._is_waiting = False, True
                if not budget.is_paused:
                    self._save(depth + 1, self._transitions)
                self._sizes.append(0)
                break
            followed = self._transitions
            complete = self._advance(budget, depth)
            if not complete:
                self._save(depth + 1, followed)
                break
            if self._saver is not None and (self._saver.is_due() or not self._sizes[-1]):
                self._save(depth + 2, self._transitions)
        return Exploration(
            sum(self._sizes),
            self._transitions,
            len(self._sizes) - (1 if self._sizes[-1] else 2),
            self._found,
            complete,
            max(0, len(self._sizes) - (1 if complete else 2)),
            self._beyond,
        )

    def _count_level(self, work: LevelWork[State, Event, Message, Shown, Seen], depth: int) -> bool:
        """Count the frontier as work, and return whether the search may expand it."""
        stored = 1.0 if self._symmetry is None else self._store.visited.count / sum(self._sizes)
        reached = reached_in(self._steps.packing, self._occurs)
        return work.allows(depth, self._sizes[-1], reached, stored)

    def _save(self, levels: int, transitions: int) -> None:
        """Save the first ``levels`` levels as a checkpoint, if checkpointing is enabled.

        ``transitions`` is the number of transitions explored so far.  It excludes those out of the
        last saved level.
        """
        if self._saver is None:
            return
        visited = self._store.visited

        def level(depth: int) -> Iterator[Numbers]:
            return (np.stack(visited.packing.unpack(part), 1) for part in visited.levels[depth])

        images = {} if self._symmetry is None else self._symmetry.group.permutations
        search = UnfinishedSearch(self._sizes[:levels], level, transitions, self._beyond, images)
        self._saver.save(self.processes, search)

    def _fill_levels(
        self, count: int, budget: Budget, group: SymmetryGroup | None = None
    ) -> list[tuple[int, int]] | None:
        """Put the steps from the first ``count`` levels into the arrays.

        Returns each ``(field, value)`` that occurs in these states, or in their images; None if the
        budget is exhausted.
        """
        visited, steps = self._store.visited, self._steps
        visited.repack(steps.arrays)
        parts, packing = (
            [part for level in visited.levels[:count] for part in level],
            visited.packing,
        )
        occurs = packing.occurs(parts) if group is None else group.occurs(packing, parts)
        is_filled = steps.fill(occurs, parts, budget, are_all=group is None)
        return reached_in(packing, occurs) if is_filled else None

    def graph(
        self, occurs_finitely: Callable[[Event], bool], budget: Budget
    ) -> CompiledStateGraph[State, Event, Message, Shown, Seen]:
        """Return the state graph of the finished search, for liveness checking.

        ``occurs_finitely`` tells whether an event can happen only finitely often, like a crash.

        Raises:
            ExhaustedError: the budget is exhausted.
        """
        # Lazy import: it is slow, and only liveness checking needs it.
        from poqi_checker.engine.compiled.liveness import CompiledStateGraph

        # Without cells, the arrays lack only the steps from the levels that the search began with.
        count = len(self._sizes) if isinstance(self._steps, PackedCells) else self._taken_over
        if self._fill_levels(count, budget) is None:
            raise ExhaustedError
        self._store.visited.repack(self._steps.arrays)
        return CompiledStateGraph(
            self._store.visited,
            self._sizes,
            self._transitions,
            self._steps,
            self.processes,
            occurs_finitely,
            budget,
        )

    def _begin(self, budget: Budget, unfinished: UnfinishedSearch | None) -> bool:
        """Store the initial or the resumed states; return False if the budget is exhausted."""
        steps, initial = self._steps, self._initial
        search = unfinished or UnfinishedSearch([len(initial)], lambda _: [initial], 0, False, {})
        self._found, self._open = {}, set(self.processes.observer.properties)
        self._beyond, self._transitions = search.beyond, search.transitions
        self._sizes, self._taken_over = list(search.sizes), len(search.sizes)
        levels = [
            joined(map(steps.packing.pack, search.level(depth)))
            for depth in range(len(self._sizes))
        ]
        self._store = ThreadedStore()
        self._store.begin(steps.arrays, levels)
        self._occurs = steps.packing.occurs(levels[-1:])
        steps.note_sent(steps.packing.occurs(levels))
        for vector in initial if unfinished is None else ():
            self._judge([vector], 0, stuck=False)
        return not search.images or self._reduce(budget, SymmetryGroup(search.images))

    def _advance(self, budget: Budget, depth: int) -> bool:
        """Expand level ``depth`` into the next level, and check the properties.

        Returns False if the budget is exhausted.
        """
        steps, size = self._steps, self._sizes[-1]
        self._beyond = self._beyond or steps.beyond(self._occurs)
        self._sizes.append(0)
        is_due = sum(self._sizes) >= STATES_BEFORE_SYMMETRY
        if self._alike is not None and is_due and not self._reduce(budget):
            return False
        if not self._fill(budget):
            return False
        found = self._store.expand(steps.arrays, budget, depth, size)
        self._sizes[-1] = found.states
        self._transitions += found.transitions
        self._occurs = found.occurs
        # Stuck states were detected while expanding level ``depth``; the other states to check are
        # new, at ``depth + 1``.
        for stuck in True, False:
            states = [it for part in found.to_judge for it in self._flagged(part, stuck=stuck)]
            self._judge(states, depth + (not stuck), stuck=stuck)
        return found.complete

    def _frontier(self) -> Iterator[Words]:
        """Yield the states of the last level, packed like the steps."""
        self._store.visited.repack(self._steps.arrays)
        yield from self._store.visited.levels[-1]

    def _fill(self, budget: Budget) -> bool:
        """Put the steps from the frontier into the arrays; False if the budget is exhausted.

        If the steps show that processes are not interchangeable after all, the states that symmetry
        reduction has left out are restored.
        """
        steps, symmetry = self._steps, self._symmetry
        reached = [] if symmetry is None else reached_in(steps.packing, self._occurs)
        if not steps.fill(self._occurs, self._frontier(), budget, are_all=symmetry is None):
            return False
        if symmetry is not None:
            try:
                with bounded_by(budget):
                    symmetry.compare(reached)
            except AsymmetryError:
                return self._unfold(symmetry.group, budget) and self._fill(budget)
            except ExhaustedError:
                return False
            steps.encode()
        return True

    def _reduce(self, budget: Budget, saved: SymmetryGroup | None = None) -> bool:
        """Switch on symmetry reduction if some processes prove interchangeable.

        ``saved`` is the group under which the stored states were reduced before they were saved.
        Returns False if the budget is exhausted.
        """
        alike, self._alike = self._alike, None
        processes, steps = self.processes, self._steps
        reached = self._fill_levels(len(self._sizes), budget, saved)
        if reached is None:
            return False

        def trial(pair: tuple[int, int]) -> Trial:
            if isinstance(processes, CoupledProcesses):
                return CellSwap(processes, pair)
            assert alike is not None
            messages = processes.tables.messages.values
            return Swap(steps, self.automata, lambda one: alike.address(messages[one]), pair)

        symmetry = Symmetry(processes.fields, () if alike is None else alike.kinds, trial, reached)
        steps.encode()
        if saved is not None and not saved.equals(symmetry.group, reached):
            return self._unfold(saved, budget)
        visited, arrays = self._store.visited, steps.arrays
        visited.repack(arrays)
        if len(symmetry.group.permutations) > 1:
            self._symmetry, self._store = symmetry, SymmetricStore(symmetry)
            self._store.begin(arrays, [joined(level) for level in visited.levels])
        self._occurs = symmetry.group.occurs(arrays.packing, visited.levels[-1])
        return True

    def _unfold(self, group: SymmetryGroup, budget: Budget) -> bool:
        """Store all images of the stored states; return False if there is not enough memory."""
        self._steps.encode()
        arrays = self._steps.arrays
        levels = group.unfolded(self._store.visited, arrays, budget)
        if levels is None:
            return False
        self._symmetry, self._store = None, ThreadedStore()
        self._store.begin(arrays, levels)
        self._occurs = arrays.packing.occurs(levels[-1:])
        return True

    def _vectors(self, states: Words) -> Iterator[Vector]:
        columns = self._steps.packing.unpack(states)
        return zip(*(column.tolist() for column in columns), strict=True)

    def _flagged(self, states: Words, *, stuck: bool) -> Iterator[Vector]:
        """Yield those of the packed ``states`` that are flagged as stuck, or the others."""
        rows = states.reshape(-1, self._steps.packing.words)
        return self._vectors(rows[((rows[:, 0] & STUCK) != 0) == stuck].reshape(-1))

    def _images(self, vector: Vector) -> Iterable[Vector]:
        return [vector] if self._symmetry is None else self._symmetry.group.images(vector)

    def _judge(self, states: Iterable[Vector], level: int, *, stuck: bool) -> None:
        """Report the properties that ``states`` of ``level``, or their images, violate."""
        examples: dict[str, dict[Vector, Vector]] = {}
        for state in states if self._open else ():
            for image in self._images(state):
                broken = self.processes.broken(image)
                for name in broken.if_stuck if stuck else broken.always:
                    if name in self._open:
                        examples.setdefault(name, {})[state] = image
        for name in filter(examples.__contains__, self.processes.observer.properties):
            with bounded_by(None):
                ends = chain(examples[name].values(), self._violating(name, examples[name], level))
                run = first_run(self.processes, name, ends, level, self._predecessors)
            self._found[name] = run
            self._open.discard(name)
            self._on_violation(run)

    def _violating(self, name: str, examples: Iterable[Vector], level: int) -> Iterator[Vector]:
        """Yield the states of a level that violate ``name``.

        ``examples`` has a stored state for each way in which properties see these.
        """
        seen = [np.array(field.seen_number, np.int64) for field in self.processes.fields]
        for state in self._vectors(self._store.visited.alike(list(examples), level, seen)):
            for image in self._images(state):
                if violates(self.processes, name, image):
                    yield image

    def _predecessors(self, state: Vector, level: int) -> Iterator[Vector]:
        """Yield the states of a level from which a step leads to ``state``."""
        images = dict.fromkeys(self._images(state))
        found = (self._stored_predecessors(image, level) for image in images)
        # A step leads from each of these to ``state`` with some processes swapped.  So if they are
        # swapped back, a step leads to ``state`` itself.
        for stored in chain.from_iterable(found):
            for before in self._images(stored):
                is_near = sum(map(ne, before, state[: len(self.automata)], strict=False)) <= 1
                if is_near and self.processes.step_between(before, state) is not None:
                    yield before

    def _stored_predecessors(self, state: Vector, level: int) -> list[Vector]:
        packed, earlier = self._steps.packing.pack([state]), self.processes.earlier_values(state)
        near = self._vectors(self._store.visited.near(packed, level, earlier))
        return [it for it in near if self.processes.step_between(it, state) is not None]

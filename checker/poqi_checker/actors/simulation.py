"""Random runs of a custom protocol: where they start, and how they choose steps.

Half of the runs start in a state that an earlier run has reached, because a run from an initial
state rarely gets to a deep violation.

The runs are spread over the cores in groups of growing size.  The random numbers of a group depend
only on the seed and the group's number, so the result does not depend on the number of workers.
"""

import multiprocessing
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from itertools import count
from multiprocessing.sharedctypes import Synchronized
from random import Random
from typing import Generic, NamedTuple

from poqi_checker.actors.diagnostics.guard import GuardedObserver, GuardedSystem
from poqi_checker.actors.properties.liveness import PendingProperties
from poqi_checker.actors.replay import shorter_run
from poqi_checker.actors.run import RunSetup, tell
from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.cells import CoupledProcesses, processes_of
from poqi_checker.engine.transition_table import Edge, Enabled, Move, Tables, Vector
from poqi_checker.system import (
    Event,
    LearnedError,
    Message,
    ProcessDelivery,
    Seen,
    Shown,
    State,
    ViolatingRun,
)
from poqi_common.parallel import fork_context, in_order
from poqi_traces.custom.trace import ToldRun

STEPS = 200
"""Default for the maximum number of steps in a random run."""
_FROM_REACHED = 0.5
"""Fraction of runs that start in a state that an earlier run has reached."""
_ACCEPTANCE = 1.0, 1.0, 0.1, 0.01
"""Probabilities that decide how often a run accepts a drawn step instead of drawing again.

Each run picks one of these probabilities for each timer and each kind of message.  So in some runs
a certain timer rarely expires, and in others a certain kind of message is always late.  This is
swarm testing (A. Groce and others, 2012).
"""
_TRIES = 10
"""Number of draws after which a run takes the drawn step even if it would reject that step.

A run rejects steps at random (:data:`_ACCEPTANCE`), so without a limit it could redraw many times.
"""
_COMPARED = 4
"""How strongly runs prefer to start in a group of states where few runs have started.

States from earlier runs form a group if they look the same to the properties.  A new run draws this
many groups at random, and starts in the one that has been used least often.
"""
_MOST_ALIKE = 50
"""Limit on how many similar states are kept as starting points for later runs.

States are similar if they look the same to the properties.  Beyond the limit, they are not stored.
"""


class _Reached(NamedTuple):
    """A state that a run has reached, with its predecessor and the step between them."""

    world: Vector
    pending: PendingProperties[int]
    length: int = 0
    before: "_Reached | None" = None
    delivery: ProcessDelivery[int] | None = None


class RandomRuns(Generic[State, Event, Message, Shown, Seen]):
    """A generator of random runs for one protocol.

    Attributes:
        happened: how often each event happened.
    """

    def __init__(self, setup: RunSetup[State, Event, Message, Shown, Seen]) -> None:
        self.system = GuardedSystem(setup.system)
        observer = GuardedObserver(setup.observer)
        self._liveness = {name: one.of(observer.decoded) for name, one in setup.liveness.items()}
        coupling = None if setup.common is None else setup.common.coupling(self.system, observer)
        self._states = processes_of(Tables(self.system, cycles=True), observer, coupling)
        self.happened: Counter[ProcessDelivery[int]] = Counter()
        self._useful: dict[int, tuple[Enabled, list[Edge]]] = {}
        """Cache: ``id`` of an :class:`.Enabled` -> ``(that object, its state-changing steps)``."""
        self._handlers: dict[ProcessDelivery[int], str] = {}
        self._reached: dict[tuple[int, ...], list[_Reached]] = {}
        """States that earlier runs have reached, kept as starting points for later runs.

        States that look the same to the properties form a group.  The key of a group identifies
        what the properties see of each process.
        """
        self._seen: list[tuple[int, ...]] = []
        self._begun: Counter[tuple[int, ...]] = Counter()
        """Key of a group in ``_reached`` -> number of runs that have started in the group."""

    def run(self, random: Random, steps: int) -> ViolatingRun[Event] | None:
        """Execute a random run of up to ``steps`` steps; return it if it violates a property.

        Otherwise return None.  A liveness property counts as violated only if the run deadlocks.
        """
        reached, acceptance = self._begin(random), dict[str, float]()
        while True:
            world, states = reached.world, self._states
            # Properties come first, since what they read can make the runs start over.
            broken = states.broken(world)
            move, goes_on = self._next_step(world, random, acceptance)
            names = list(broken.always)
            if not goes_on and states.in_scope(world):
                names += [*broken.if_stuck, *reached.pending.names]
            if names:
                return self._violating_run(names[0], reached)
            if move is None or reached.length >= steps:
                return None
            delivery = states.delivery(move.process_index, move.event)
            self.happened[delivery] += 1
            pending = (
                reached.pending.after(states.seen(move.target))
                if self._liveness
                else reached.pending
            )
            reached = _Reached(move.target, pending, reached.length + 1, reached, delivery)
            self._store(reached)

    def handled(self) -> Counter[str]:
        """Return how often each timer and each kind of message had an effect."""
        return self.system.handled(self.happened)

    def _store(self, reached: _Reached) -> None:
        seen = tuple(self._states.seen(reached.world))
        alike = self._reached.get(seen)
        if alike is None:
            self._seen.append(seen)
            alike = self._reached[seen] = []
        if len(alike) < _MOST_ALIKE:
            alike.append(reached)

    def _begin(self, random: Random) -> _Reached:
        """Choose where a run starts: in an initial state, or in one that an earlier run reached."""
        if self._seen and random.random() < _FROM_REACHED:
            seen = min(random.choices(self._seen, k=_COMPARED), key=self._begun.__getitem__)
            self._begun[seen] += 1
            return random.choice(self._reached[seen])
        world = random.choice(self._states.initial())
        return _Reached(world, PendingProperties(self._liveness, self._states.seen(world)))

    def _next_step(
        self, world: Vector, random: Random, acceptance: dict[str, float]
    ) -> tuple[Move | None, bool]:
        """Draw a weighted random step, and return ``(step, whether the run must continue)``.

        The step is None if no step changes the state.  The run must continue if a weakly fair step
        is enabled, because stopping would be unfair.

        ``acceptance`` makes some steps rare.  It maps each timer and each kind of message to the
        probability that a drawn step of this kind is accepted.  A rejected step is replaced by a
        new draw.  Missing entries are added to ``acceptance``, with a random value from
        :data:`_ACCEPTANCE`.
        """
        for _ in range(_TRIES):
            move, goes_on = self._random_step(world, random)
            if move is None:
                break
            delivery = self._states.delivery(move.process_index, move.event)
            handler = self._handlers.get(delivery)
            if handler is None:
                handler = self._handlers[delivery] = self.system.handler(*delivery)
            if handler not in acceptance:
                acceptance[handler] = random.choice(_ACCEPTANCE)
            if random.random() < acceptance[handler]:
                break
        return move, goes_on

    def _random_step(self, world: Vector, random: Random) -> tuple[Move | None, bool]:
        """Draw a uniform random step, and return ``(step, whether the run must continue)``.

        Only steps that change the state are drawn; the step is None if there is none.  A run must
        continue as long as a weakly fair step is enabled.
        """
        states = self._states
        if isinstance(states, CoupledProcesses):
            moves = [move for move in states.moves(world) if move.target != world]
            goes_on = any(move.progress for move in moves)
            return (random.choice(moves) if moves else None), goes_on
        sent, goes_on, count = states.sent(world), False, 0
        several = list[list[Edge]]()
        for automaton, local in zip(states.automata, world, strict=True):
            enabled = automaton.enabled(local, sent)
            goes_on = goes_on or enabled.progress
            known = self._useful.get(id(enabled))
            if known is None:
                edges = [edge for edge in enabled.edges if edge.target != local]
                known = self._useful[id(enabled)] = enabled, edges
            several.append(known[1])
            count += len(known[1])
        if not count:
            return None, goes_on
        number = random.randrange(count)
        for index, its in enumerate(several):
            if number < len(its):
                edge = its[number]
                target = (*world[:index], edge.target, *world[index + 1 :])
                return Move(index, edge.event, edge.event, edge.progress, target), goes_on
            number -= len(its)
        raise AssertionError("there are fewer steps than were counted")

    def _violating_run(self, name: str, end: _Reached) -> ViolatingRun[Event]:
        deliveries, reached = list[ProcessDelivery[int]](), end
        while reached.before is not None and reached.delivery is not None:
            deliveries.append(reached.delivery)
            reached = reached.before
        initial = tuple(self._states.states(reached.world))
        return self.system.decoded(ViolatingRun(name, tuple(deliveries[::-1]), initial))


_GROUP_SIZES = 50, 500, 2_000, 8_000
"""Sizes of the groups into which random runs are split; a worker executes one group at a time.

The first group has 50 runs, the second 500, and so on; the last size repeats.  The first group runs
before any worker is started, because a few runs often suffice to find a violation.
"""


class RandomRunResults(NamedTuple):
    """The result of a series of random runs, which stops at the first violation.

    Attributes:
        violated: the name of the violated property; None if no run violates any.
        run: the counterexample, shrunk.
        handled: how often each timer and each kind of message had an effect.
    """

    runs: int
    violated: str | None
    run: ToldRun | None
    handled: Counter[str]


class RandomRunSettings(NamedTuple, Generic[State, Event, Message, Shown, Seen]):
    """Settings for random runs: which protocol, how many runs, and how long.

    Attributes:
        setups: a :class:`.RunSetup` factory for each choice of faulty processes.  Each run picks
            one at random.
        runs: the maximum number of runs.
        steps: the maximum number of steps per run.
        deadline: the ``time.monotonic`` value after which no further run starts.
        guard: a factory for the context manager in which the runs execute.  For example,
            ``method_timeout`` interrupts a method of the user's protocol that hangs.
    """

    setups: Sequence[Callable[[], RunSetup[State, Event, Message, Shown, Seen]]]
    runs: int
    seed: int
    steps: int
    deadline: float
    guard: Callable[[], AbstractContextManager[object]] = nullcontext

    def groups(self) -> Iterator[tuple[int, int]]:
        """Yield ``(group number, number of runs)`` for each group of runs, until the deadline."""
        left = self.runs
        for number in count():
            size = min(left, _GROUP_SIZES[min(number, len(_GROUP_SIZES) - 1)])
            if not size or time.monotonic() >= self.deadline:
                return
            yield number, size
            left -= size

    def make_group(self, number: int, size: int, note: Callable[[int], object]) -> RandomRunResults:
        """Execute one group of ``size`` random runs, stopping at the first violation.

        ``number`` is part of the group's seed.  ``note`` is called after each run with the group's
        number of runs so far.
        """
        with self.guard(), bounded_by(Budget(seconds=self.deadline - time.monotonic())):
            return self._made(Random(f"{self.seed} {number}"), size, note)

    def _made(self, random: Random, size: int, note: Callable[[int], object]) -> RandomRunResults:
        by_faults: dict[int, RandomRuns[State, Event, Message, Shown, Seen]] = {}
        handled, runs = Counter[str](), 0
        while runs < size and time.monotonic() < self.deadline:
            which = random.randrange(len(self.setups))
            try:
                if which not in by_faults:
                    by_faults[which] = RandomRuns(self.setups[which]())
                found = by_faults[which].run(random, self.steps)
                runs += 1
                note(runs)
                if found is not None:
                    setup = self.setups[which]()
                    run, _ = tell(setup, shorter_run(setup, found), grouped=False)
                    return RandomRunResults(
                        runs, found.property_name, run, self._handled(by_faults, handled)
                    )
            except LearnedError:
                # Rebuild the runs for this choice of faults, using what was learnt.
                by_faults.pop(which, None)
            except ExhaustedError:
                break
        return RandomRunResults(runs, None, None, self._handled(by_faults, handled))

    @staticmethod
    def _handled(
        by_faults: dict[int, RandomRuns[State, Event, Message, Shown, Seen]], handled: Counter[str]
    ) -> Counter[str]:
        for one in by_faults.values():
            handled.update(one.handled())
        return handled


def make_random_runs(
    settings: RandomRunSettings[State, Event, Message, Shown, Seen],
    progress: Callable[[int], object] | None = None,
    workers: int = 1,
) -> RandomRunResults:
    """Execute random runs until a violation, a limit in ``settings``, or Ctrl-C.

    ``progress`` is called with the number of runs so far.
    """
    runs, handled = 0, Counter[str]()

    def report(more: int) -> None:
        if progress is not None:
            progress(runs + more)

    with suppress(KeyboardInterrupt):
        for drawn in _results_in_order(settings, report, workers):
            runs += drawn.runs
            handled.update(drawn.handled)
            if drawn.violated is not None:
                return drawn._replace(runs=runs, handled=handled)
            report(0)
    return RandomRunResults(runs, None, None, handled)


def _results_in_order(
    settings: RandomRunSettings[State, Event, Message, Shown, Seen],
    report: Callable[[int], object],
    workers: int,
) -> Iterator[RandomRunResults]:
    """Yield the result of each group of random runs, in the order of the groups.

    ``report`` is called periodically with the number of runs that are finished but not yet yielded.
    """
    groups = settings.groups()
    # Run the first group here: it often finds a violation, which saves starting workers.
    for number, size in groups:
        yield settings.make_group(number, size, report)
        break
    if workers == 1 or fork_context() is None:
        for number, size in groups:
            yield settings.make_group(number, size, report)
        return
    drawn: Synchronized[int] = multiprocessing.Value("q", 0)
    finished = 0

    def note(runs: int) -> None:
        with drawn.get_lock():
            drawn.value += 1

    def make(group: tuple[int, int]) -> RandomRunResults:
        return settings.make_group(*group, note)

    def report_unfinished() -> None:
        report(max(0, drawn.value - finished))

    # A fresh worker for each group begins with what this process has learnt, and nothing more.
    for results in in_order(make, groups, workers, is_fresh=True, meanwhile=report_unfinished):
        finished += results.runs
        yield results

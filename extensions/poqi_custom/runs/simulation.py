"""Random runs of a custom protocol: where they start, and how they choose steps.

Half of the runs start in a state that an earlier run has reached, because a run from an initial
state rarely gets to a deep violation.
"""

import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from random import Random
from typing import NamedTuple

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.engine.cells import CoupledProcesses, processes_of
from poqi_checker.engine.transition_table import Edge, Enabled, Move, Tables, Vector
from poqi_checker.random_runs import RunSource, Series
from poqi_checker.system import LearnedError, ProcessDelivery, ViolatingRun
from poqi_custom.processes.errors import method_timeout
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.properties.liveness import PendingProperties
from poqi_custom.runs.replay import shorter_run
from poqi_custom.runs.run import RunSetup, tell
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
    before: _Reached | None = None
    delivery: ProcessDelivery[int] | None = None


class RunGenerator[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
]:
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


class CustomRunSource[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](RunSource[ToldRun]):
    """Random runs of a custom protocol, up to the first violation, whose run is shrunk.

    A batch counts how often each timer and each kind of message had an effect.
    """

    batch_sizes = 50, 500, 2_000, 8_000
    ends_at_violation = learns = True

    def __init__(
        self,
        setups: Sequence[Callable[[], RunSetup[State, Event, Message, Shown, Seen]]],
        steps: int,
    ) -> None:
        """Prepare runs of at most ``steps`` steps.

        ``setups`` has a factory for each choice of faulty processes; each run picks one at random.
        """
        self._setups, self._steps = setups, steps

    @contextmanager
    def batch(
        self, series: Series, number: int, counts: Counter[str]
    ) -> Iterator[Callable[[], Mapping[str, ToldRun]]]:
        """Begin a batch, whose runs can start in states that its earlier runs have reached."""
        random = Random(f"{series.seed} {number}")
        by_faults: dict[int, RunGenerator[State, Event, Message, Shown, Seen]] = {}

        def draw_run() -> Mapping[str, ToldRun]:
            while time.monotonic() < series.deadline:
                which, violating = random.randrange(len(self._setups)), None
                try:
                    if which not in by_faults:
                        by_faults[which] = RunGenerator(self._setups[which]())
                    violating = by_faults[which].run(random, self._steps)
                    if violating is None:
                        return {}
                    setup = self._setups[which]()
                    told, _ = tell(setup, shorter_run(setup, violating), grouped=False)
                    return {violating.property_name: told}
                except LearnedError:
                    # Rebuild the runs for this choice of faults, using what was learnt.
                    by_faults.pop(which, None)
                    if violating is not None:  # The run had ended, so it counts.
                        return {}
            raise ExhaustedError

        with method_timeout(), bounded_by(Budget(seconds=series.deadline - time.monotonic())):
            yield draw_run
            for runs in by_faults.values():
                counts.update(runs.handled())

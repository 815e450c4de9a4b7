"""Shrink a random run that violates a property, and replay it with the guards of a search."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import cast

from poqi_checker.budget import ExhaustedError, bounded_by, check_budget
from poqi_checker.system import ProcessDelivery, ViolatingRun
from poqi_custom.fuzzing.messages import RunMessage
from poqi_custom.fuzzing.world import RandomStep, World
from poqi_custom.processes.faults import Faults
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import ProcessEvent
from poqi_custom.runs.run import SingleRun, repeat_while_learning, tell
from poqi_custom.search.explore import ProcessRunSetup
from poqi_traces.custom.trace import ToldRun
from poqi_traces.shrink import Shrinker

_WORK_OF_GUARDS = 1_000
"""The units of work for replaying and describing a step."""


def shrunk(world: World, name: str) -> World:
    """Return a run that violates ``name`` like ``world``, without the steps and lies it can spare.

    If the budget (:func:`.bounded_by`) runs out, the result is the best run so far.
    """
    start = World(world.rules, world.faults, world.initial)
    steps = tuple(world.steps)
    with suppress(ExhaustedError):
        simpler: Sequence[RandomStep] | None = steps
        while simpler is not None:
            shrinker = Shrinker(start, tuple(simpler), name, skips=True)
            try:
                shrinker.remove_needless(check_budget)
            finally:
                steps = shrinker.steps
            variants = _with_a_lie_less(start, steps)
            simpler = next((it for it in variants if _violates(start, it, name)), None)
    start.take_all(steps)
    return start


def _with_a_lie_less(start: World, steps: Sequence[RandomStep]) -> Iterator[Sequence[RandomStep]]:
    """Yield the variants of a run in which a message of an honest process replaces a lie."""
    world = start.fork()
    for index, step in enumerate(steps):
        lie = step.stimulus.message
        if lie is not None and step.stimulus.sender in world.faults.lying:
            for arrival in world.arrivals(step.process):
                if cast("RunMessage", arrival.message).fact.family == lie.fact.family:
                    check_budget()
                    yield (*steps[:index], step._replace(stimulus=arrival), *steps[index + 1 :])
        world.take(step)


def _violates(start: World, steps: Sequence[RandomStep], name: str) -> bool:
    world = start.fork()
    for step in steps:
        if world.take(step) and name in world.broken:
            return True
    return world.violates_in_the_end(name)


def without_idle_faults(world: World, name: str, choices: Sequence[Faults]) -> World:
    """Return the same run for fewer liars, if it violates ``name`` with these as well."""
    needed = {step.stimulus.sender for step in world.steps}.intersection(world.faults.lying)
    handlers = world.rules.handlers
    for faults in sorted(choices, key=lambda one: len(one.lying)):
        is_smaller = needed <= set(faults.lying) < set(world.faults.lying)
        if is_smaller and set(world.faults.crashing) <= set(faults.crashing):
            honest = [one for one in range(len(handlers.kinds)) if one not in faults.lying]
            initial = {one: world.initial.get(one) or handlers.initial(one)[0] for one in honest}
            other = World(world.rules, faults, initial)
            if _violates(other, world.steps, name):
                other.take_all(world.steps)
                return shrunk(other, name)
    return world


@bounded_by(None)  # A violation that was found must not be lost to a limit.
def replayed(world: World, name: str, make_setup: Callable[[], ProcessRunSetup]) -> ToldRun | None:
    """Take the steps of ``world`` as a search would; return the run if it violates ``name``.

    Raises:
        ModelError: a guard finds a mistake, such as a method that is not deterministic.
    """

    def attempt() -> ToldRun | None:
        setup, handlers = make_setup(), world.rules.handlers
        first = tuple(
            setup.system.initial(process)[handlers.initial(process).index(local)]
            for process, local in world.initial.items()
        )
        handlers.work += _WORK_OF_GUARDS * len(world.steps)
        run = SingleRun(setup, first)
        deliveries = []
        for step in world.steps:
            delivery = next(filter(run.take, _deliveries(step, world.faults, run.sent)), None)
            if delivery is None:
                return None
            deliveries.append(delivery)
        if name not in run.violated() and not run.violates_in_the_end(name):
            return None
        # The order of the steps of different processes matters only for a history or for liveness.
        is_free = setup.common is None and name not in setup.liveness
        found = ViolatingRun(name, tuple(deliveries), first)
        return tell(setup, found, grouped=is_free)[0]

    return repeat_while_learning(attempt)


def _deliveries(
    step: RandomStep, faults: Faults, sent: Sequence[Packet]
) -> Iterator[ProcessDelivery[ProcessEvent]]:
    """Yield the events of a search that may be ``step``, given the packets that are ``sent``."""
    process, sender = step.process, step.stimulus.sender
    event = step.stimulus.event(process)._replace(
        branch=step.branch, lie=sender in faults.lying, lost=step.is_lost, cut=step.is_cut
    )
    if event.packet is None or event.lie:
        yield ProcessDelivery(process, event)
        return
    for packet in sent:
        is_addressed = packet.sender == sender and process in packet.to
        if is_addressed and Strict(packet.message) == Strict(event.packet.message):
            yield ProcessDelivery(process, event._replace(packet=packet))

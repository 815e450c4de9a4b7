"""Replay a recorded run of a custom protocol, and shrink it to the steps that matter."""

from collections.abc import Iterator
from itertools import product
from operator import eq
from typing import TypeAlias

from poqi_checker.actors.run import RunSetup, SingleRun, tell
from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.system import (
    Event,
    Message,
    ModelError,
    ProcessDelivery,
    Seen,
    Shown,
    State,
    System,
    ViolatingRun,
)
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.custom.trace import ToldRun, ToldStep
from poqi_traces.itf.codec import as_line, encode
from poqi_traces.shrink import without_needless


def replayed(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ViolatingRun[Event]:
    """Replay a recorded run on the current protocol, and return its events.

    The protocol must take every step exactly as in ``run``.  ``name`` is the property that the run
    must violate; empty for none.

    Raises:
        DepartureError: the protocol takes a different step, or the run does not violate ``name``.
    """
    found = events_of(setup, run, name)
    again = SingleRun(setup, found.initial)
    for delivery in found.deliveries:
        again.deliver(delivery)
    if name and name not in again.broken() and not again.violates_in_the_end(name, found.for_ever):
        raise DepartureError(len(run.steps), f"{name!r} is not violated there")
    return found


def still_violates(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> bool:
    """Return whether a recorded run still violates the property ``name``.

    The same events are replayed in order, but after a bug fix the protocol might react to them
    differently.  Events that are no longer possible are skipped.

    Raises:
        DepartureError: the protocol has different processes than the run, or no longer has a timer
            that expires in the run.
    """
    system = setup.system
    if [process for process, _ in run.begins] != [system.name(one) for one in system.processes]:
        raise DepartureError(0, "the protocol has other processes")
    _require_timers(setup, run)
    texts = dict(run.begins)
    several = []
    for process in system.processes:
        states = system.initial(process)
        told = as_line(texts[system.name(process)])
        same = [one for one in states if as_line(system.tell_state(process, one)) == told]
        several.append(same or states)
    return any(_violates(setup, SingleRun(setup, first), run, name) for first in product(*several))


def _violates(
    setup: RunSetup[State, Event, Message, Shown, Seen],
    again: SingleRun[State, Event, Message, Shown, Seen],
    run: ToldRun,
    name: str,
) -> bool:
    """Return whether replaying the recorded ``run`` violates the property ``name``.

    ``again`` is a fresh run, to which the replayed steps are added.
    """
    if name in again.broken():
        return True
    for step in run.steps:
        _follow(setup, again, step)
        if name in again.broken():
            return True
    cycle, for_ever = again.copied(), list[ProcessDelivery[Event]]()
    for step in run.for_ever:
        delivery = _follow(setup, cycle, step)
        for_ever += [] if delivery is None else [delivery]
    return again.copied().violates_in_the_end(name, for_ever) or again.copied().violates_in_the_end(
        name
    )


def _require_timers(setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun) -> None:
    """Check that the protocol still has every timer that expires in ``run``.

    Otherwise replay would skip the steps of a missing timer, and a bug could seem fixed.

    Raises:
        DepartureError: a timer is missing, for example because it was renamed.
    """
    system = setup.system
    known = {
        (system.name(process), _without_choice(system.tell(process, state, event)))
        for process in system.processes
        for state in system.initial(process)[:1]
        for event in system.events(process, ())
    }
    for number, step in enumerate(run.every, 1):
        event = _without_choice(step.event)
        if not (step.upon or step.liars or (step.process, event) in known):
            raise DepartureError(number, f"{step.process} has no timer that {event} any more")


def _without_choice(event: str) -> str:
    return as_line(event).partition(", choosing ")[0]


def _follow(
    setup: RunSetup[State, Event, Message, Shown, Seen],
    run: SingleRun[State, Event, Message, Shown, Seen],
    step: ToldStep,
) -> ProcessDelivery[Event] | None:
    """Add the event of ``step`` to ``run``, and return the event; None if it cannot happen."""

    def possible() -> Iterator[ProcessDelivery[Event]]:
        system = setup.system
        for process in system.processes:
            if system.name(process) == step.process:
                for event in run.events_at(process):
                    delivery = ProcessDelivery(process, event)
                    try:
                        _, told = run.tried(delivery)
                    except ModelError:
                        # Ignore errors of candidate events, which may not be in the recorded run.
                        continue
                    if told is not None and as_line(told.event) == as_line(step.event):
                        yield delivery

    delivery = next(possible(), None)
    if delivery is not None:
        run.deliver(delivery)
    return delivery


def events_of(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ViolatingRun[Event]:
    """Reconstruct the events of a recorded run from the text of its steps.

    ``name`` is the property that the run violates, or empty.

    Raises:
        DepartureError: the protocol cannot take one of the steps.
    """
    system, begins = setup.system, dict(run.begins)
    if list(begins) != [system.name(process) for process in system.processes]:
        raise DepartureError(0, "the protocol has other processes")
    departure = DepartureError(0, "the processes begin in other states")
    for first in product(*(_beginnings(system, process, begins) for process in system.processes)):
        again = SingleRun(setup._replace(liveness={}), first)
        deliveries = list[ProcessDelivery[Event]]()
        for number, step in enumerate(run.every, 1):
            delivery = _delivery(system, again, step)
            if delivery is None:
                if number > departure.step:
                    departure = DepartureError(number, f"{step.process} does something else")
                break
            again.deliver(delivery)
            deliveries.append(delivery)
        else:
            end = len(run.steps)
            return ViolatingRun(name, tuple(deliveries[:end]), first, tuple(deliveries[end:]))
    raise departure


def _beginnings(
    system: System[State, Event, Message, Shown], process: int, begins: dict[str, str]
) -> list[State]:
    """Return the initial states of ``process`` that match its description in a trace file.

    ``begins`` maps process names to these descriptions.
    """
    # Compare sorted characters, since the elements of a set can be printed in any order.
    told = sorted(as_line(begins[system.name(process)]))
    return [
        state
        for state in system.initial(process)
        if sorted(as_line(system.tell_state(process, state))) == told
    ]


def _delivery(
    system: System[State, Event, Message, Shown],
    run: SingleRun[State, Event, Message, Shown, Seen],
    step: ToldStep,
) -> ProcessDelivery[Event] | None:
    """Return the enabled event that best matches the recorded ``step``; None if none matches."""

    def possible() -> Iterator[tuple[int, ProcessDelivery[Event]]]:
        for process in system.processes:
            if system.name(process) != step.process:
                continue
            for event in run.events_at(process):
                delivery = ProcessDelivery(process, event)
                try:
                    _, told = run.tried(delivery)
                except ModelError:
                    continue  # The candidate may not be in the recorded run, so ignore its error.
                if told is not None and _letters(told) == _letters(step):
                    yield sum(map(eq, told, step)), delivery

    best = max(possible(), key=lambda one: one[0], default=None)
    return None if best is None else best[1]


def _letters(step: ToldStep) -> list[str]:
    """Return the sorted characters of a step's text, as a key for comparing steps.

    Sorting makes the key independent of the order in which sets are printed.
    """
    # Normalize for older trace files, which omit resent messages and say "time out" instead of
    # "runs time_out".
    event = step.event.removeprefix("runs ").replace("_", " ").strip()
    return sorted(repr(encode(ToldStep, step._replace(event=event, again=()))))


Deliveries: TypeAlias = tuple[ProcessDelivery[Event], ...]


def shorter_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], found: ViolatingRun[Event]
) -> ViolatingRun[Event]:
    """Return the run ``found`` without the events that its violation does not need.

    If the budget (:func:`.bounded_by`) runs out, the result is the shortest run so far.
    """
    name = found.property_name

    def followed(deliveries: Deliveries[Event]) -> tuple[Deliveries[Event], bool]:
        """Replay only ``deliveries``, skipping impossible ones and stopping at a violation.

        Return ``(events that happened, whether the property is violated)``.
        """
        run = SingleRun(setup, found.initial)
        left = list[ProcessDelivery[Event]]()
        for delivery in deliveries:
            if name in run.broken():
                break
            if run.deliver(delivery) is not None:
                left.append(delivery)
        return tuple(left), name in run.broken() or run.violates_in_the_end(name, found.for_ever)

    def up_to_violation(deliveries: Deliveries[Event]) -> Deliveries[Event] | None:
        try:
            check_budget()
            left, violated = followed(deliveries)
        except ExhaustedError:
            return None
        return left if violated else None

    return found._replace(deliveries=without_needless(found.deliveries, up_to_violation))


def shorten_told_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ToldRun:
    """Return a recorded run without the steps that are not needed to violate ``name``.

    Raises:
        DepartureError: the protocol cannot replay the run.
    """
    found = replayed(setup, run, name)
    return tell(setup, shorter_run(setup, found), grouped=False)[0]

"""Replay a recorded run of a custom protocol, and shrink it to the steps that matter."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from itertools import product
from typing import TypeVar

from poqi_checker.actors.run import RunSetup, SingleRun, tell
from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.system import (
    Event,
    Message,
    ProcessDelivery,
    Seen,
    Shown,
    State,
    System,
    ViolatingRun,
)
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.custom.trace import ToldRun, ToldStep
from poqi_traces.itf.codec import as_line
from poqi_traces.ongoing import replay_steps
from poqi_traces.shrink import Shrinker

Result = TypeVar("Result")


def first_that_fits(attempts: Iterable[Callable[[], Result]]) -> Result:
    """Return the result of the first of several attempts to replay a run that succeeds.

    For example, replaying a run in which voter 2 lies fails until voter 2 is the chosen liar.

    Raises:
        DepartureError: every attempt fails.  The error is that of the one that got furthest.
    """
    departures = list[DepartureError]()
    for attempt in attempts:
        try:
            return attempt()
        except DepartureError as error:
            departures.append(error)
    raise max(departures, key=lambda error: error.step)


def replayed(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ViolatingRun[Event]:
    """Replay a recorded run on the current protocol, and return its events.

    The protocol must take every step exactly as in ``run``.  ``name`` is the property that the run
    must violate; empty for none.

    Raises:
        DepartureError: the protocol takes a different step, or the run does not violate ``name``.
    """
    system, begins = setup.system, dict(run.begins)
    _require_processes(system, run)
    beginnings = [_beginnings(system, process, begins) for process in system.processes]
    if not all(beginnings):
        raise DepartureError(0, "the processes begin in other states")

    def replayed_from(first: tuple[State, ...]) -> ViolatingRun[Event]:
        steps, cycle = replay_steps(SingleRun(setup, first), run.steps, name, run.for_ever)
        return ViolatingRun(name, steps, first, cycle)

    return first_that_fits(partial(replayed_from, first) for first in product(*beginnings))


def _require_processes(system: System[State, Event, Message, Shown], run: ToldRun) -> None:
    """Check that the protocol has the processes of ``run``.

    Raises:
        DepartureError: it has others.
    """
    if [name for name, _ in run.begins] != [system.name(process) for process in system.processes]:
        raise DepartureError(0, "the protocol has other processes")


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
    _require_processes(system, run)
    _require_timers(setup, run)
    texts = dict(run.begins)
    beginnings = []
    for process in system.processes:
        states = system.initial(process)
        told = as_line(texts[system.name(process)])
        same = [state for state in states if as_line(system.tell_state(process, state)) == told]
        beginnings.append(same or states)
    return any(_violates(SingleRun(setup, first), run, name) for first in product(*beginnings))


def _violates(
    again: SingleRun[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> bool:
    """Return whether replaying the recorded ``run`` violates the property ``name``.

    ``again`` is a fresh run, to which the replayed steps are added.
    """
    if name in again.violated():
        return True
    for step in run.steps:
        _follow(again, step)
        if name in again.violated():
            return True
    cycle = list(filter(None, map(partial(_follow, again.fork()), run.for_ever)))
    return again.violates_in_the_end(name, cycle) or again.violates_in_the_end(name)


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
    run: SingleRun[State, Event, Message, Shown, Seen], step: ToldStep
) -> ProcessDelivery[Event] | None:
    """Add the event of ``step`` to ``run``, and return the event; None if it cannot happen."""
    for delivery, told in run.steps_at(step.process):
        if as_line(told.event) == as_line(step.event):
            run.take(delivery)
            return delivery
    return None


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


def shorter_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], found: ViolatingRun[Event]
) -> ViolatingRun[Event]:
    """Return the run ``found`` without the events that its violation does not need.

    If the budget (:func:`.bounded_by`) runs out, the result is the shortest run so far.
    """
    start = SingleRun(setup, found.initial)
    shrinker = Shrinker(start, found.deliveries, found.property_name, found.for_ever, skips=True)
    with suppress(ExhaustedError):
        shrinker.remove_needless(check_budget)
    return found._replace(deliveries=shrinker.steps)


def shorten_told_run(
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ToldRun:
    """Return a recorded run without the steps that are not needed to violate ``name``.

    Raises:
        DepartureError: the protocol cannot replay the run.
    """
    found = replayed(setup, run, name)
    return tell(setup, shorter_run(setup, found), grouped=False)[0]

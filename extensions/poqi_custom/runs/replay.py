"""Replay a recorded run of a custom protocol, and shrink it to the steps that matter."""

from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress
from functools import partial
from itertools import product

from poqi_checker.budget import ExhaustedError, check_budget
from poqi_checker.system import System, ViolatingRun
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.runs.run import RunSetup, SingleRun, tell
from poqi_traces.custom.trace import ToldRun
from poqi_traces.itf.codec import as_line
from poqi_traces.ongoing import replay_steps
from poqi_traces.shrink import Shrinker


def first_that_fits[Result](attempts: Iterable[Callable[[], Result]]) -> Result:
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


def replayed[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str
) -> ViolatingRun[Event]:
    """Replay a recorded run on the current protocol, and return its events.

    The protocol must take every step exactly as in ``run``.  ``name`` is the property that the run
    must violate; empty for none.

    Raises:
        DepartureError: the protocol takes a different step, or the run does not violate ``name``.
    """
    system, begins = setup.system, dict(run.begins)
    require_processes(system, run)
    beginnings = [beginnings_of(system, process, begins) for process in system.processes]
    if not all(beginnings):
        raise DepartureError(0, "the processes begin in other states")

    def replayed_from(first: tuple[State, ...]) -> ViolatingRun[Event]:
        steps, cycle = replay_steps(SingleRun(setup, first), run.steps, name, run.for_ever)
        return ViolatingRun(name, steps, first, cycle)

    return first_that_fits(partial(replayed_from, first) for first in product(*beginnings))


def require_processes[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](
    system: System[State, Event, Message, Shown], run: ToldRun
) -> None:
    """Check that the protocol has the processes of ``run``.

    Raises:
        DepartureError: it has others.
    """
    if [name for name, _ in run.begins] != [system.name(process) for process in system.processes]:
        raise DepartureError(0, "the protocol has other processes")


def beginnings_of[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](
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


def shorter_run[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](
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


def shorten_told_run[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](setup: RunSetup[State, Event, Message, Shown, Seen], run: ToldRun, name: str) -> ToldRun:
    """Return a recorded run without the steps that are not needed to violate ``name``.

    Raises:
        DepartureError: the protocol cannot replay the run.
    """
    found = replayed(setup, run, name)
    return tell(setup, shorter_run(setup, found), grouped=False)[0]

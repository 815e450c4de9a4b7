"""Runs that never end: nodes are stuck, or go through a loop that repeats with higher ballots.

Only such a run violates a property about the end of runs, such as termination.  A run that has
merely reached a bound on views or ballots does not.

A *moment* is all that decides how a partially synchronous run can go on: the nodes' states, the
messages on their way, and the timers.  A loop leads from a moment to the same one, in which all
ballots from some ballot on may be higher by the same number.  If no ballot is higher, the loop
repeats forever.  Otherwise that is true only if the rules treat high ballots like low ones, so a
replay tries the next repetitions, and some far ones.
"""

from collections.abc import Callable
from dataclasses import fields, is_dataclass
from typing import NamedTuple, TypeVar, cast

from poqi_core.node.state import NodeState, finished
from poqi_core.properties import Property, Violation, is_termination
from poqi_core.runs.partial_synchrony import Letter, RunningTimers
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Loop, Run
from poqi_core.step import step

Value = TypeVar("Value")

_NEXT_REPETITIONS = 1, 2
"""The repetitions of a loop that are replayed with their timers, messages and signatures."""
_FAR_REPETITIONS = 10, 1_000, 100_000
"""The repetitions whose steps are compared with those of the loop."""
_BALLOTS_WITH_SAME_LEADERS = 1_000
"""For how many ballots the leaders must repeat with the loop."""


class RunMoment(NamedTuple):
    """A run between two times.  Deadlines and the starts of timers count from now."""

    states: tuple[NodeState, ...]
    letters: tuple[Letter, ...]
    timers: tuple[tuple[int, RunningTimers], ...]


class Shift(NamedTuple):
    """How the ballots rise in a loop: each from ``lowest`` on, by ``ballots``, which may be 0."""

    lowest: int
    ballots: int

    def of(self, value: Value, times: int) -> Value:
        """Return ``value`` as it is that many repetitions later."""

        def raised(ballot: int) -> int:
            return ballot + times * self.ballots if ballot >= self.lowest else ballot

        return _with_ballots(value, raised)


def _with_ballots(value: Value, change: Callable[[int], int]) -> Value:
    """Return ``value`` with ``change`` applied to each field called ``ballot``, at any depth."""
    if isinstance(value, int) or value is None:
        return value
    if type(value) is tuple:
        items = cast("tuple[object, ...]", value)
        return cast("Value", tuple(_with_ballots(item, change) for item in items))
    names = getattr(value, "_fields", None)
    if is_dataclass(value):
        names = [field.name for field in fields(value)]
    if names is None:
        return value
    parts = []
    for name in names:
        part = getattr(value, name)
        parts.append(change(part) if name == "ballot" else _with_ballots(part, change))
    return type(value)(*parts)


def moment_of(execution: Execution) -> RunMoment:
    """Return the present moment of a partially synchronous run."""
    clock = execution.clock
    assert clock is not None
    letters = (one._replace(deadline=one.deadline - clock.time) for one in clock.letters)
    timers = (
        (node, one._replace(started=one.started - clock.time))
        for node, one in sorted(clock.timers.items())
    )
    return RunMoment(tuple(execution.states.values()), tuple(letters), tuple(timers))


def split_ballots(moment: RunMoment) -> tuple[RunMoment, list[int]]:
    """Return ``moment`` with 0 in place of each ballot, and these ballots."""
    ballots: list[int] = []

    def take(ballot: int) -> int:
        ballots.append(ballot)
        return 0

    return _with_ballots(moment, take), ballots


def shift_between(earlier: list[int], later: list[int]) -> Shift | None:
    """Return the shift that turns the ``earlier`` ballots into the ``later`` ones, if any does."""
    risen = [(one, other) for one, other in zip(earlier, later, strict=True) if one != other]
    if not risen:
        return Shift(0, 0)
    lowest, raised = min(risen)
    shift = Shift(lowest, raised - lowest)
    expected = [one + shift.ballots if one >= lowest else one for one in earlier]
    return shift if shift.ballots > 0 and later == expected else None


def keeps_leaders(run: Run, moment: RunMoment, shift: Shift) -> bool:
    """Return whether the leaders of later ballots repeat with ``shift``."""
    config = run.config
    ballots = range(shift.lowest, shift.lowest + _BALLOTS_WITH_SAME_LEADERS)
    return all(
        config.leader(sample, ballot) == config.leader(sample, ballot + shift.ballots)
        for sample in {state.sample for state in moment.states}
        for ballot in ballots
    )


def steps_of_loop(run: Run) -> list[Delivery]:
    """Return the steps that repeat; none if ``run`` has no loop, or is a deadlock."""
    if run.loop is None:
        return []
    return [delivery for delivery in run.deliveries if delivery.round >= run.loop.start]


def confirmed_shift(run: Run) -> Shift | None:
    """Replay ``run``, and return how its loop repeats; None if it has none that does."""
    if run.loop is None or run.has_rounds or not 0 < run.loop.start < run.loop.end:
        return None
    try:
        return _confirmed_shift(run, run.loop)
    except DepartureError:
        return None


def _confirmed_shift(run: Run, loop: Loop) -> Shift | None:
    execution, repeated = Execution(run), steps_of_loop(run)
    if execution.clock is None:
        return None
    for delivery in run.deliveries[: len(run.deliveries) - len(repeated)]:
        execution.perform(delivery)
    execution.advance_to(loop.start)
    first = moment_of(execution)
    for delivery in repeated:
        execution.perform(delivery)
    execution.advance_to(loop.end)
    shape, earlier = split_ballots(first)
    later_shape, later = split_ballots(moment_of(execution))
    shift = shift_between(earlier, later) if shape == later_shape else None
    if shift is None or not keeps_leaders(run, first, shift):
        return None
    length = loop.end - loop.start
    for times in _NEXT_REPETITIONS:
        for node, event, time in repeated:
            execution.perform(Delivery(node, shift.of(event, times), time + times * length))
        execution.advance_to(loop.end + times * length)
        if moment_of(execution) != shift.of(first, times + 1):
            return None
    for times in _FAR_REPETITIONS:
        states = {state.node: state for state in shift.of(first.states, times)}
        for node, event, _ in repeated:
            states[node] = step(run.config, states[node], shift.of(event, times))[0]
        if tuple(states.values()) != shift.of(first.states, times + 1):
            return None
    return shift


def _is_cut_off(execution: Execution) -> bool:
    """Return whether an honest node has stopped only as the run's views or ballots are used up."""
    run = execution.run
    states = (execution.states[node] for node in run.honest)
    return not all(finished(run.config, one) or run.is_within_limits(one) for one in states)


def violation_in_the_end(execution: Execution, entry: Property) -> Violation | None:
    """Return how the run violates ``entry`` by never ending; None if it may still end well."""
    violation, run = execution.violation(entry), execution.run
    if violation is None:
        return None
    if execution.clock is None:
        can_go_on = _is_cut_off(execution) or next(execution.honest_steps(), None) is not None
        return None if can_go_on else violation
    shift = confirmed_shift(run) if execution.steps_taken == len(run.deliveries) else None
    if shift is None:
        return None
    repeated = len(steps_of_loop(run))
    if not (repeated and is_termination(entry)):
        return violation
    last = len(run.deliveries)
    loop = (
        f"step {last} repeats" if repeated == 1 else f"steps {last - repeated + 1} to {last} repeat"
    )
    later = f", each time with ballots higher by {shift.ballots}," if shift.ballots else ","
    waiting = violation.conjunct.removeprefix("no honest step is left and ")
    return Violation(f"{loop} forever{later} and {waiting}", violation.nodes)

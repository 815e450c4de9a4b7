"""Runs that never end: nodes are stuck, or go through a loop that repeats with higher ballots.

Only such a run violates a property about the end of runs, such as termination.  A run that has
merely reached a bound on views or ballots does not.

The *global state* is all that decides how a partially synchronous run can go on: the nodes' states,
the messages on their way, and the timers.  A loop leads from a global state to the same one, in
which all ballots from some ballot on may be higher by the same number.  If no ballot is higher, the
loop repeats forever.  Otherwise that is true only if the rules treat high ballots like low ones.
That is tested, on each of the first :data:`TESTED_REPETITIONS` and on a far one.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import fields, is_dataclass
from functools import lru_cache
from typing import NamedTuple, cast

from poqi_core.config import Config
from poqi_core.messages.events import Event, Received
from poqi_core.messages.quoted_signatures import Statement, quoted
from poqi_core.node.state import NodeState, finished
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property, Violation, is_termination
from poqi_core.protocols.hardened import leader_of
from poqi_core.protocols.running_timers import added_timers, running_timers
from poqi_core.runs.partial_synchrony import MessageInFlight, RunningTimers, has_effect
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Loop, Run
from poqi_core.sameness import are_same
from poqi_core.step import step

TESTED_REPETITIONS = 1_000
"""The number of repetitions, from the first, whose every step is compared with that of the loop."""
ONLY_TESTED = f" (tested on the first {TESTED_REPETITIONS:,} repetitions)"
"""The end of the words for a loop with rising ballots."""
_FAR_REPETITION = 100_000
_NEXT_REPETITIONS = 1, 2
"""The repetitions of a loop that are also replayed with their clock and their signatures."""
_BALLOTS_WITH_SAME_LEADERS = 1_000
"""For how many ballots the leaders must repeat with the loop."""


class GlobalState(NamedTuple):
    """A run between two times.  Deadlines and the starts of timers count from now."""

    states: tuple[NodeState, ...]
    in_flight: tuple[MessageInFlight, ...]
    timers: tuple[tuple[int, RunningTimers], ...]


class Shift(NamedTuple):
    """How the ballots rise in a loop: each from ``lowest`` on, by ``ballots``, which may be 0."""

    lowest: int
    ballots: int

    def of[Value](self, value: Value, times: int) -> Value:
        """Return ``value`` as it is that many repetitions later."""
        return self.later(value)(times)

    def later[Value](self, value: Value) -> Callable[[int], Value]:
        """Return :meth:`of` as a quick function of the repetition; it rebuilds only what rises."""
        return cast("Callable[[int], Value]", self._rising(value, "") or (lambda times: value))

    def _rising(self, value: object, name: str) -> Callable[[int], object] | None:
        if name == "ballot":
            ballot = cast("int", value)
            return None if ballot < self.lowest else lambda times: ballot + times * self.ballots
        named = _parts_of(value)
        each = [(place, self._rising(part, name)) for place, (name, part) in enumerate(named)]
        rising = [(place, later) for place, later in each if later is not None]
        constants = [part for _, part in named]

        def rebuilt(times: int) -> object:
            parts = constants.copy()
            for place, later in rising:
                parts[place] = later(times)
            return _of_parts(value, parts)

        return rebuilt if rising else None


def _parts_of(value: object) -> list[tuple[str, object]]:
    """Return the items of a tuple, or the fields of a record with their names."""
    if type(value) is tuple:
        return [("", item) for item in value]
    names = getattr(value, "_fields", ())
    if is_dataclass(value):
        names = [field.name for field in fields(value)]
    return [(name, getattr(value, name)) for name in names]


def _of_parts[Value](like: Value, parts: Sequence[object]) -> Value:
    return cast("Value", tuple(parts)) if type(like) is tuple else type(like)(*parts)


def _with_ballots[Value](value: Value, change: Callable[[int], int]) -> Value:
    """Return ``value`` with ``change`` applied to each field called ``ballot``, at any depth."""
    if isinstance(value, int) or not (named := _parts_of(value)):
        return value
    parts = [
        change(cast("int", part)) if name == "ballot" else _with_ballots(part, change)
        for name, part in named
    ]
    return _of_parts(value, parts)


def global_state_of(execution: Execution) -> GlobalState:
    """Return the global state of a partially synchronous run."""
    clock = execution.clock
    assert clock is not None
    in_flight = (one._replace(deadline=one.deadline - clock.time) for one in clock.in_flight)
    timers = (
        (node, one._replace(started=one.started - clock.time))
        for node, one in sorted(clock.timers.items())
    )
    return GlobalState(tuple(execution.states.values()), tuple(in_flight), tuple(timers))


def split_ballots(state: GlobalState) -> tuple[GlobalState, list[int]]:
    """Return ``state`` with 0 in place of each ballot, and these ballots."""
    ballots: list[int] = []

    def take(ballot: int) -> int:
        ballots.append(ballot)
        return 0

    return _with_ballots(state, take), ballots


def shift_between(earlier: list[int], later: list[int]) -> Shift | None:
    """Return the shift that turns the ``earlier`` ballots into the ``later`` ones, if any does."""
    risen = [(one, other) for one, other in zip(earlier, later, strict=True) if one != other]
    if not risen:
        return Shift(0, 0)
    lowest, raised = min(risen)
    shift = Shift(lowest, raised - lowest)
    expected = [one + shift.ballots if one >= lowest else one for one in earlier]
    return shift if shift.ballots > 0 and later == expected else None


def keeps_leaders(run: Run, state: GlobalState, shift: Shift) -> bool:
    """Return whether the leaders of later ballots repeat with ``shift``."""
    config = run.config
    ballots = range(shift.lowest, shift.lowest + _BALLOTS_WITH_SAME_LEADERS)
    return all(
        leader_of(config, node, ballot) == leader_of(config, node, ballot + shift.ballots)
        for node in {one.sample: one for one in state.states}.values()
        for ballot in ballots
    )


def steps_of_loop(run: Run) -> list[Delivery]:
    """Return the steps that repeat; none if ``run`` has no loop, or is a deadlock."""
    if run.loop is None:
        return []
    return [delivery for delivery in run.deliveries if delivery.round >= run.loop.start]


class _Effect(NamedTuple):
    """All of a step that the clock and the other nodes can see.

    Attributes:
        quotes: the signatures that must exist for the sent messages, or for a lie, to arrive.
    """

    changes_state: bool
    sends: tuple[Send, ...]
    timers: tuple[Event, ...]
    quotes: tuple[Statement, ...]


class _LoopStep(NamedTuple):
    """An event of a loop, which the run need not list if it has no effect."""

    node: int
    event: Event


def confirmed_shift(run: Run, repetitions: int = TESTED_REPETITIONS) -> Shift | None:
    """Replay ``run``, and return how its loop repeats; None if it has none that does.

    Fewer ``repetitions`` are enough to choose among runs, but not for a verdict.
    """
    if run.loop is None or run.has_rounds or not 0 < run.loop.start < run.loop.end:
        return None
    try:
        return _confirmed_shift(run, run.loop, repetitions)
    except DepartureError:
        return None


def _confirmed_shift(run: Run, loop: Loop, repetitions: int) -> Shift | None:
    execution = Execution(run)
    repeated = steps_of_loop(run)
    if execution.clock is None:
        return None
    for delivery in run.deliveries[: len(run.deliveries) - len(repeated)]:
        execution.perform(delivery)
    execution.advance_to(loop.start)
    first = global_state_of(execution)
    steps = tuple(_play_until(execution, repeated, loop.end))
    # An added timer has no known length, but it expires at some time, and so in every repetition.
    if any(one not in steps for one in _list_added_timers(run.config, first.states, effect=True)):
        return None
    if idle := [*_list_added_timers(run.config, first.states, effect=False)]:
        steps = (*idle, *steps)
    shape, earlier = split_ballots(first)
    later_shape, later = split_ballots(global_state_of(execution))
    shift = shift_between(earlier, later) if shape == later_shape else None
    if shift is None or not keeps_leaders(run, first, shift):
        return None
    length = loop.end - loop.start
    for times in _NEXT_REPETITIONS:
        for node, event, time in repeated:
            execution.perform(Delivery(node, shift.of(event, times), time + times * length))
        execution.advance_to(loop.end + times * length)
        if global_state_of(execution) != shift.of(first, times + 1):
            return None
    if shift.ballots and not repeats(run.config, first.states, steps, shift, repetitions):
        return None
    return shift


def _list_added_timers(
    config: Config, states: Sequence[NodeState], *, effect: bool
) -> Iterator[_LoopStep]:
    """Yield the added timers that have an ``effect`` in these states, or those that have none."""
    for state in states:
        for timer in added_timers(config, state):
            if has_effect(state, *step(config, state, timer)) == effect:
                yield _LoopStep(state.node, timer)


def _play_until(execution: Execution, listed: Sequence[Delivery], end: int) -> Iterator[_LoopStep]:
    """Perform the ``listed`` steps, and yield them with the events that are due in between.

    These have no effect in the loop, but may have one in a higher ballot.
    """
    clock = execution.clock
    assert clock is not None
    for delivery in *listed, None:
        time = end if delivery is None else delivery.round
        while clock.time < time:
            yield from (_LoopStep(*due) for due in list(clock.due(execution.states)))
            execution.advance_to(clock.time + 1)
        if delivery is not None:
            execution.perform(delivery)
            yield _LoopStep(delivery.node, delivery.event)
    execution.advance_to(end)


@lru_cache(maxsize=4)  # A counterexample is confirmed several times, and this takes seconds.
def repeats(
    config: Config,
    start: tuple[NodeState, ...],
    steps: tuple[_LoopStep, ...],
    shift: Shift,
    repetitions: int,
) -> bool:
    """Return whether the steps of a loop do the same in that many repetitions, and in a far one.

    The same messages, quotes and timers make the same events due, so this needs no clock.
    """
    states = {state.node: state for state in start}
    script = []
    for node, event in steps:
        effect = _take(config, states, node, event)
        script.append((node, shift.later(event), shift.later(effect)))
    states_at = shift.later(start)
    for times in *range(1, repetitions + 1), _FAR_REPETITION:
        states = {state.node: state for state in states_at(times)}
        for node, event_at, effect_at in script:
            if not are_same(_take(config, states, node, event_at(times)), effect_at(times)):
                return False
        if not are_same(tuple(states.values()), states_at(times + 1)):
            return False
    return True


def _take(config: Config, states: dict[int, NodeState], node: int, event: Event) -> _Effect:
    before = states[node]
    after, outputs = step(config, before, event)
    states[node] = after
    sends = tuple([output for output in outputs if isinstance(output, Send)])
    timers = running_timers(config, after)
    messages = [send.message for send in sends]
    if isinstance(event, Received) and event.sender not in states:
        messages.append(event.message)
    quotes = tuple([statement for message in messages for statement in quoted(message)])
    return _Effect(not are_same(after, before), sends, timers, quotes)


def _is_cut_off(execution: Execution) -> bool:
    """Return whether an honest node has stopped only as the run's views or ballots are used up."""
    run = execution.run
    states = (execution.states[node] for node in run.honest)
    return not all(finished(run.config, one) or run.is_within_limits(one) for one in states)


def violation_in_the_end(execution: Execution, entry: Property) -> Violation | None:
    """Return how the run violates ``entry`` by never ending; None if it may still end well."""
    violation = execution.violation(entry)
    run = execution.run
    if violation is None:
        return None
    # In an evaluation, honest nodes often wait for a liar whose message then arrives.
    if run.excerpt is not None and execution.steps_taken < len(run.deliveries):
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
    tested = ONLY_TESTED if shift.ballots else ""
    return Violation(f"{loop} forever{later} and {waiting}{tested}", violation.nodes)

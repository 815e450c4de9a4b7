"""Execute one run of a custom protocol: the possible next steps and their effects.

The steps can come from a search, from random choices, from a trace file or from a user.
"""

import re
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from copy import copy
from operator import eq
from typing import NamedTuple, Protocol, Self, cast

from poqi_checker.budget import bounded_by
from poqi_checker.engine.cells import Coupling
from poqi_checker.system import (
    LearnedError,
    Listener,
    ModelError,
    Observer,
    Outcome,
    ProcessDelivery,
    System,
    ViolatingRun,
)
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.freeze import StrictNumbering, same_types
from poqi_custom.processes.guard import GuardedObserver, GuardedSystem
from poqi_custom.processes.literals import literal
from poqi_custom.processes.state import ProcessEvent, ProcessState
from poqi_custom.properties.liveness import LivenessProperty, PendingProperties
from poqi_custom.runs.calls import RepeatableRun
from poqi_custom.runs.script import Steps, calls_of
from poqi_custom.steps.step import HandlerSystem
from poqi_traces.custom.signatures import with_short_signatures
from poqi_traces.custom.trace import ToldRun, ToldStep, itf_value
from poqi_traces.itf.codec import AnyValue, encode
from poqi_traces.ongoing import OngoingRun, StepText

_CHANGE, _CHANGE_OF_FIELD = re.compile(r"\w+[.[].* = |\w+ = |del "), re.compile(r"\w+\.")


def repeat_while_learning[Result](work: Callable[[], Result]) -> Result:
    """Retry ``work`` until it raises no :class:`LearnedError`, and return its result.

    That error means that the checker has learnt something about the protocol and must restart.
    """
    while True:
        try:
            return work()
        except LearnedError:
            continue


class CommonPart[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](Protocol):
    """Interface for the state that belongs to no single process, such as messages in transit.

    Instances are immutable.
    """

    def after(
        self,
        delivery: ProcessDelivery[Event],
        outcome: Outcome[State, Message, Shown],
        number: Callable[[Message], int],
        before: Sequence[Seen],
        after: Sequence[Seen],
    ) -> CommonPart[State, Event, Message, Shown, Seen] | None:
        """Apply the step ``delivery`` to the shared state, and return the new shared state.

        Return None if the step receives a message that cannot arrive now.

        ``number`` maps a message to its number.  ``before`` and ``after`` contain what the
        properties see of each process before and after the step.
        """
        ...

    def waits(self, delivery: ProcessDelivery[Event]) -> bool:
        """Return whether a step cannot happen while the shared state :meth:`delays` it."""
        ...

    def delays(self, states: Sequence[State]) -> bool:
        """Return whether the events that wait cannot happen now, given each process's state."""
        ...

    def begun(self, seen: Sequence[Seen]) -> CommonPart[State, Event, Message, Shown, Seen]:
        """Return the initial shared state, given what the properties see of each process."""
        ...

    @property
    def waiting(self) -> Collection[int]:
        """The numbers of the messages in transit."""
        ...

    @property
    def broken(self) -> Sequence[str]:
        """The names of the violated properties that depend on the run's history."""
        ...

    def reason(self, name: str) -> str:
        """Return the text of the ``assert`` that failed in the rule ``name``; empty if none did."""
        ...

    def coupling(
        self,
        system: GuardedSystem[State, Event, Message, Shown],
        observer: GuardedObserver[Shown, Seen],
    ) -> Coupling[int, int, int, Shown, int]:
        """Return the cells that hold the shared state in a search, or in random runs."""
        ...


class RunSetup[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](NamedTuple):
    """Everything needed to execute a single run: the protocol and its properties.

    Attributes:
        observer: checks all properties except those in ``liveness``.
        liveness: the liveness properties by name.
        common: the state that belongs to no single process, such as messages in transit; None if
            there is none.
    """

    system: System[State, Event, Message, Shown]
    observer: Observer[Shown, Seen]
    liveness: Mapping[str, LivenessProperty[Seen]]
    common: CommonPart[State, Event, Message, Shown, Seen] | None = None


class SingleRun[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](OngoingRun[ProcessDelivery[Event], ToldStep]):
    """A run of a protocol, which the caller extends step by step.

    Attributes:
        seen: what the properties can see of each process, such as its attributes.
        told_steps: the description of each step so far.
        taken: the process, the event and the outcome of each step so far.
    """

    def __init__(
        self, setup: RunSetup[State, Event, Message, Shown, Seen], first: Sequence[Hashable]
    ) -> None:
        """Begin a run in the states ``first``, one for each process."""
        self._system, self._observer = setup.system, setup.observer
        self._places = {process: place for place, process in enumerate(self._system.processes)}
        self._begins = [
            next(
                state
                for state in self._system.initial(process)
                if state == begins and same_types(state, begins)
            )
            for process, begins in zip(self._places, first, strict=True)
        ]
        self.states = tuple(self._begins)
        self.seen = tuple(map(self._seen_at_first, self._places, self._begins, strict=False))
        self._pending = PendingProperties(setup.liveness, self.seen)
        self._common = None if setup.common is None else setup.common.begun(self.seen)
        self._messages: StrictNumbering[Message] = StrictNumbering()
        self._occurrences: StrictNumbering[Hashable] = StrictNumbering()
        self._sent_in: dict[int, int] = {}
        """Message number -> number of the first step that sent the message."""
        self._lies: dict[int, tuple[list[Event], Listener[State, Event] | None]] = {}
        self._timers_wait = True
        self.told_steps: tuple[ToldStep, ...] = ()
        self.taken: tuple[tuple[int, Event, Outcome[State, Message, Shown]], ...] = ()
        self._past = [self.states]
        """The states of all processes, initially and after each step."""

    def _seen_at_first(self, process: int, state: State) -> Seen:
        seen, shown = self._observer.start(), self._system.shown_at_first(process, state)
        return seen if shown is None else self._observer.observe(seen, shown)

    @property
    def length(self) -> int:
        """The number of steps so far."""
        return len(self.told_steps)

    @property
    def sent(self) -> Sequence[Message]:
        """All messages that can arrive now, in the order in which they were first sent."""
        if self._common is not None:
            return [self._messages.values[one] for one in self._common.waiting]
        return [self._messages.values[number] for number in self._sent_in]

    def events_at(self, process: int) -> Iterator[Event]:
        """Return the events that may happen at a process, without the lies that it ignores."""
        system = self._system
        if process not in self._lies:
            lies = [event for event in system.events(process, ()) if any(system.liars_in(event))]
            listener = system.listener(process) if lies else None
            if listener is not None:
                for number, lie in enumerate(lies):
                    listener.add(number, lie)
            self._lies[process] = lies, listener
        lies, listener = self._lies[process]
        events = system.events(process, self.sent)
        if listener is None:
            return iter(events)
        state, known = self.states[self._places[process]], set(lies)
        heeded = {lies[number] for number in listener.heeded(state, range(len(lies)))}
        return (event for event in events if event in heeded or event not in known)

    def take(self, step: ProcessDelivery[Event]) -> bool:
        """Take ``step``, and return whether it was possible; if not, the run is unchanged."""
        if self._take(step) is None:
            return False
        self._pending = self._pending.after(self.seen)
        return True

    def repeat(self, recorded: ToldStep) -> ProcessDelivery[Event]:
        """Take the step that best matches the text ``recorded``, and return it."""
        letters = _letters(recorded)
        steps = list(self.steps_at(recorded.process))
        matches = [pair for pair in steps if _letters(pair[1]) == letters]
        if not matches and isinstance(self._system, HandlerSystem):
            matches = [pair for pair in steps if _fits_older(pair[1], recorded)]
        if not matches:
            raise DepartureError(self.length + 1, f"{recorded.process} does something else")
        delivery, _ = max(matches, key=lambda pair: sum(map(eq, pair[1], recorded, strict=False)))
        self.take(delivery)
        return delivery

    def steps_at(self, name: str) -> Iterator[tuple[ProcessDelivery[Event], ToldStep]]:
        """Yield the possible steps of the process ``name`` with their texts, to match a file."""
        for process in self._places:
            if self._system.name(process) != name:
                continue
            for event in self.events_at(process):
                delivery = ProcessDelivery(process, event)
                try:
                    told = self.fork()._take(delivery)
                except ModelError:
                    continue  # The candidate may not be in the recorded run, so ignore its error.
                if told is not None:
                    yield delivery, told

    def fork(self) -> Self:
        """Return a copy of the run, which can continue with other steps."""
        forked = copy(self)
        # The numbers decide the order of the next steps, which must not depend on other forks.
        forked._sent_in, forked._messages = dict(self._sent_in), self._messages.copied()
        return forked

    def describe(self, step: ProcessDelivery[Event]) -> StepText:
        """Say what ``step`` would change, send and show."""
        told = self.fork()._take(step)
        assert told is not None, "it is one of the next steps"
        outcome = [*told.changes, *(f"sends {sent}" for sent in told.sent)]
        outcome += [] if told.shows is None else [f"shows {told.shows}"]
        event = with_short_signatures(told.event)
        return StepText(f"at {told.process}", event, list(map(with_short_signatures, outcome)))

    def is_delayed(self, delivery: ProcessDelivery[Event]) -> bool:
        """Return whether a step is a timer that has to wait for a message now."""
        common = self._common if self._timers_wait else None
        return common is not None and common.waits(delivery) and common.delays(self.states)

    def _take(self, delivery: ProcessDelivery[Event]) -> ToldStep | None:
        system, (process, event) = self._system, delivery
        if self.is_delayed(delivery):
            return None
        needed = [self._messages.number(message) for message in system.needs(event)]
        if any(message not in self._sent_in for message in needed):
            return None
        place = self._places[process]
        before = self.states[place]
        outcome = system.step(process, before, event)
        if not isinstance(outcome, Outcome):
            return None
        seen = self.seen
        if outcome.shown is not None:
            seen = (
                *seen[:place],
                self._observer.observe(seen[place], outcome.shown),
                *seen[place + 1 :],
            )
        waiting: Collection[int] = self._sent_in
        if self._common is not None:
            waiting = self._common.waiting
            number_of = self._messages.number
            common = self._common.after(delivery, outcome, number_of, self.seen, seen)
            if common is None:
                return None
            self._common = common
        upon = tuple(sorted({self._sent_in[message] for message in needed}))
        self.states = (*self.states[:place], outcome.state, *self.states[place + 1 :])
        self.seen = seen
        shows, records = None, tuple[str, ...]()
        if outcome.shown is not None:
            shows = system.tell_shown(outcome.shown)
            records = tuple(system.tell_recorded(outcome.shown))
        count = self.length + 1
        self._past = [*self._past, self.states]
        new, again = list[str](), list[str]()
        sends = {self._messages.number(message): message for message in outcome.sends}
        for number, message in sends.items():
            if number not in waiting:
                self._sent_in.pop(number, None)
            is_new = self._sent_in.setdefault(number, count) == count
            (new if is_new else again).extend(filter(None, [system.tell_message(message)]))
        is_fault = (
            event.is_fault if isinstance(event, ProcessEvent) else not system.is_progress(event)
        )
        told = ToldStep(
            system.name(process),
            system.tell(process, before, event),
            tuple(new),
            shows,
            is_fault,
            (*records, *system.tell_changes(process, before, outcome.state)),
            upon,
            tuple(system.liars_in(event)),
            system.tell_state(process, outcome.state),
            tuple(again),
            _message_of(event),
        )
        self.told_steps = (*self.told_steps, told)
        self.taken = (*self.taken, (process, event, outcome))
        return told

    def deliver_all(
        self, deliveries: Sequence[ProcessDelivery[Event]], *, grouped: bool = True
    ) -> tuple[ToldStep, ...]:
        """Execute several events, and return the descriptions of the steps.

        With ``grouped``, events are reordered for readability: each process takes as many
        consecutive steps as it can.

        Raises:
            ModelError: an event is no longer possible.
        """
        left, last, steps = list(deliveries), None, list[ToldStep]()
        while left:
            first = {one.process: one for one in reversed(left)}
            waiting = left[:1]
            if grouped:
                waiting = sorted(
                    first.values(), key=lambda one: (one.process != last, left.index(one))
                )
            for delivery in waiting:
                step = self._take(delivery)
                if step is not None:
                    steps.append(step)
                    left.remove(delivery)
                    last = delivery.process
                    break
            else:
                raise ModelError(
                    f"{str(left[0].event)!r} cannot happen at "
                    f"{self._system.name(left[0].process)} when the run is replayed; a step must "
                    "depend only on its arguments"
                )
        return tuple(steps)

    def next_steps(self) -> Iterator[ProcessDelivery[Event]]:
        """Yield each possible next step that changes something."""
        return (delivery for delivery, has_effect in self._possible_steps() if has_effect)

    def _possible_steps(self) -> Iterator[tuple[ProcessDelivery[Event], bool]]:
        """Yield each possible next step, and whether it changes something."""
        for process, state in zip(self._places, self.states, strict=True):
            if not self._system.in_scope(process, state):
                continue
            for event in self.events_at(process):
                delivery, further = ProcessDelivery(process, event), self.fork()
                told = further._take(delivery)
                if told is None:
                    continue
                has_effect = further._whole_state != self._whole_state
                yield delivery, has_effect or (self._common is None and bool(told.sends))

    def _is_progress(self, delivery: ProcessDelivery[Event]) -> bool:
        """Return whether weak fairness requires the step if it stays enabled."""
        return self._system.is_progress(delivery.event)

    def is_resting(self) -> bool:
        """Return whether a fair run can end here, as nothing that must happen has an effect."""
        return not any(map(self._is_progress, self.next_steps())) and self.is_in_scope()

    @property
    def _whole_state(self) -> tuple[object, ...]:
        """The current global state, which is compared to detect whether a step has an effect."""
        # In the default network this omits the sent messages, so callers also check whether a step
        # sends anything new.
        return self.states, self.seen, self._common

    def idle_steps(self) -> list[ProcessDelivery[Event]]:
        """Return the no-op branches of choices, which a fair run can repeat forever.

        For example, a process tosses a coin and acts only on heads.  The coin can show tails every
        time, so the tails step is in the list.
        """
        possible = [
            (self._occurrence(delivery), delivery, has_effect)
            for delivery, has_effect in self._possible_steps()
        ]
        effective = {occurrence for occurrence, _, has_effect in possible if has_effect}
        idle = {
            occurrence: delivery
            for occurrence, delivery, has_effect in possible
            if self._is_progress(delivery) and not has_effect and occurrence in effective
        }
        return list(idle.values())

    def _due_events(self) -> set[int]:
        """Return the enabled events that a weakly fair run cannot postpone forever.

        Events are given by number, and all branches of a choice, such as a coin toss, share one
        number (:meth:`_occurrence`).  A choice is omitted if one of its branches has no effect,
        since a fair run can take that branch every time.
        """
        owed, idle = set[int](), set[int]()
        for delivery, has_effect in self._possible_steps():
            if self._is_progress(delivery):
                (owed if has_effect else idle).add(self._occurrence(delivery))
        return owed - idle

    def _due_timers(self) -> set[int]:
        """Return the timers that wait for messages, and would be due if they did not."""
        common, hasty = self._common, self.fork()
        if common is None:
            return set()
        steps = (
            ProcessDelivery(one, it) for one in self._places for it in self._system.events(one, ())
        )
        timers, hasty._timers_wait = set(map(self._occurrence, filter(common.waits, steps))), False
        return timers and timers & hasty._due_events()

    @staticmethod
    def _starved(cycle: Sequence[SingleRun[State, Event, Message, Shown, Seen]]) -> set[int]:
        """Return the timers that are due in a cycle whenever they need not wait.

        If they always must, time stands still, and all states count (:mod:`.waiting_events`).
        """
        counted = [it for it in cycle if not (it._common and it._common.delays(it.states))] or cycle
        due = counted[0]._due_timers()
        for run in counted[1:]:
            due = due and due & run._due_timers()
        return due

    def _occurrence(self, delivery: ProcessDelivery[Event]) -> int:
        """Return a number that is shared by all branches of the same nondeterministic choice.

        For example, heads and tails of a coin are two events with the same number.
        """
        occurrence = self._system.occurrence(delivery.event)
        return self._occurrences.number((delivery.process, occurrence))

    def is_in_scope(self) -> bool:
        """Return whether all processes are within the user's bounds, such as ``term <= 2``."""
        return all(map(self._system.in_scope, self._places, self.states, strict=False))

    def violated(self) -> Sequence[str]:
        """Return the properties that the run violates, whatever happens later."""
        broken = self._observer.broken(self.seen, stuck=False)
        return broken if self._common is None else [*broken, *self._common.broken]

    def reason(self, name: str) -> str:
        """Return the text of the ``assert`` that failed in the rule ``name``; empty if none did."""
        return "" if self._common is None else self._common.reason(name)

    def violated_at_end(self) -> Sequence[str]:
        """Return the properties that the run violates if it ends now."""
        return [*self._observer.broken(self.seen, stuck=True), *self._pending.names]

    def violates_in_the_end(self, name: str, cycle: Sequence[ProcessDelivery[Event]] = ()) -> bool:
        """Return whether the run violates the liveness property ``name`` if it ends in ``cycle``.

        The cycle repeats forever; an empty ``cycle`` means that the run stops in its current state.
        Such an ending does not count as a violation if

        - the cycle does not return to the current state, or sends new messages;
        - the ending is unfair: a weakly fair event stays enabled but never happens, or a timer is
          enabled whenever it need not wait (:mod:`.waiting_events`); or
        - a process is outside the user's bounds.
        """
        passed = self._states_of_ending(name, cycle)
        return passed is not None and self._starved(passed) <= {*map(self._occurrence, cycle)}

    def why_only_formerly(self, name: str, cycle: Sequence[ProcessDelivery[Event]] = ()) -> str:
        """Say so if the ending is unfair only to a timer that always has to wait."""
        passed = self._states_of_ending(name, cycle)
        if passed and all(run._common and run._common.delays(run.states) for run in passed):
            return "endless messages keep a timer waiting, which is not fair"
        return ""

    def _states_of_ending(
        self, name: str, cycle: Sequence[ProcessDelivery[Event]]
    ) -> list[SingleRun[State, Event, Message, Shown, Seen]] | None:
        """Return the states of a cycle that violates ``name`` if it starves no timer; or None."""
        run, made = self.fork(), set(map(self._occurrence, cycle))
        owed: set[int] | None = None
        passed: list[SingleRun[State, Event, Message, Shown, Seen]] = []
        for number, delivery in enumerate(cycle or (None,)):
            is_judged = not number or not run._pending.must_settle(name)
            if (is_judged and name not in run.violated_at_end()) or not run.is_in_scope():
                return None
            if owed is None or owed - made:
                here = run._due_events()
                owed = here if owed is None else owed & here
            passed.append(run.fork())
            if delivery is not None:
                if not run.take(delivery) or (run._common is None and run.told_steps[-1].sends):
                    return None
        if (owed or set()) - made or run._whole_state != self._whole_state:
            return None
        return passed

    def told(self) -> ToldRun:
        """Return a description of the run so far."""
        begins = self._named(self._begins)
        initial = [
            pair
            for pair, process in zip(begins, self._places, strict=True)
            if len(self._system.initial(process)) > 1
        ]
        system = self._system
        lying = (
            tuple(map(system.name, system.network.lying))
            if isinstance(system, HandlerSystem)
            else ()
        )
        final = self._named(self.states)
        return ToldRun(tuple(initial), self.told_steps, final, (), begins, lying=lying)

    def values(self) -> tuple[Mapping[str, AnyValue], ...]:
        """Return the attributes of all processes in each state of the run."""
        system = self._system
        return tuple(
            {
                system.name(process): AnyValue(itf_value(system.values(process, state)))
                for process, state in zip(self._places, states, strict=True)
            }
            for states in self._past
        )

    def _named(self, states: Sequence[State]) -> tuple[tuple[str, str], ...]:
        return tuple(
            (self._system.name(process), self._system.tell_state(process, state))
            for process, state in zip(self._places, states, strict=True)
        )


def _message_of(event: object) -> str:
    """Return the message in an event at a :class:`.Process` by value; empty if there is none."""
    if isinstance(event, ProcessEvent) and event.packet is not None:
        return literal(event.packet.message)
    return ""


def _letters(step: ToldStep) -> list[str]:
    """Return the sorted characters of a step's text, as a key for comparing steps.

    Sorting makes the key independent of the order in which sets are printed.
    """
    # Normalize for older trace files, which omit resent messages and say "time out" instead of
    # "runs time_out".
    event = step.event.removeprefix("runs ").replace("_", " ").strip()
    return sorted(repr(encode(ToldStep, step._replace(event=event, again=(), message=""))))


def _fits_older(step: ToldStep, recorded: ToldStep) -> bool:
    """Return whether ``recorded`` is ``step`` as an older file has it, with changed objects whole.

    Such a change names an attribute, or a key in it.  Its value is also in the text of the state.
    """

    def without_values(one: ToldStep) -> ToldStep:
        return one._replace(changes=tuple(it for it in one.changes if not _CHANGE.match(it)))

    has_fields = any(_CHANGE_OF_FIELD.match(change) for change in recorded.changes)
    is_whole = _letters(without_values(step)) == _letters(without_values(recorded))
    return is_whole and not has_fields


@bounded_by(None)  # A violation that was found must not be lost to a limit.
def tell[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    setup: RunSetup[State, Event, Message, Shown, Seen],
    found: ViolatingRun[Event],
    *,
    grouped: bool = True,
) -> tuple[ToldRun, Sequence[Seen]]:
    """Replay a counterexample, and return ``(its description, what properties see at its end)``.

    With ``grouped``, steps are reordered for readability: each process takes as many consecutive
    steps as it can.
    """
    run = SingleRun(setup._replace(liveness={}), found.initial)
    run.deliver_all(found.deliveries, grouped=grouped)
    told = run.told()
    seen, at_once = run.seen, found.property_name in run.violated()
    repeated = found.for_ever or (() if at_once else run.idle_steps())
    for_ever = run.deliver_all(repeated, grouped=grouped)
    # With neither a safety violation nor a cycle, the violation is that the run ends here.
    resting = not (for_ever or at_once)
    reason = run.reason(found.property_name)
    told = told._replace(for_ever=for_ever, resting=resting, values=run.values(), reason=reason)
    if not isinstance(setup.system, HandlerSystem):
        return told, seen
    name, repeatable = found.property_name, RepeatableRun(*told)
    is_condition = at_once and name != NO_ERROR and name in setup.observer.properties
    first, steps = cast("Sequence[ProcessState]", found.initial), cast("Steps", run.taken)
    repeatable.calls = calls_of(setup.system, first, steps, name if is_condition else None)
    return repeatable, seen

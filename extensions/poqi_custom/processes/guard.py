"""Detect mistakes in a protocol written as a :class:`.System`, such as lists in states.

The wrappers here also intern states, events and messages as numbers for the search.  ``1`` and
``True`` get different numbers, although they are equal in Python
(:mod:`poqi_custom.processes.freeze`).
"""

from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence

from poqi_checker.engine.transition_table import acyclic
from poqi_checker.system import (
    Alike,
    EverShown,
    Ignored,
    Listener,
    ModelError,
    Observer,
    Outcome,
    ProcessDelivery,
    System,
    ViolatingRun,
)
from poqi_custom.processes.freeze import StrictNumbering
from poqi_custom.processes.lint import check_names
from poqi_custom.processes.text import value_as_text


def collection[Value: Hashable](
    found: Iterable[Value], where: Callable[[], str], thing: str
) -> Collection[Value]:
    """Check that a user's method has returned a collection, and return it.

    Args:
        found: the result of the method.
        where: returns a description of the call for error messages, such as "initial(0)".
        thing: what to call an element in error messages, such as "state".

    Raises:
        ModelError: ``found`` is a single value, most likely because a comma is missing.
    """
    if isinstance(found, str | bytes) or hasattr(found, "_fields"):
        raise ModelError(
            f"{where()} must be a tuple of {thing}s, not the bare {thing} {found!r}; a "
            "one-element tuple needs a comma: (x,)"
        )
    if not isinstance(found, Iterable):
        raise ModelError(f"{where()} must be a tuple of {thing}s, not {found!r}")
    return found if isinstance(found, Collection) else tuple(found)


def hashable[Value: Hashable](value: Value, thing: str) -> Value:
    """Check that ``value`` is hashable, and return it.

    ``thing`` is what to call the value in error messages, such as "state".

    Raises:
        ModelError: ``value`` is unhashable, like a list.
    """
    try:
        hash(value)
    except TypeError as error:
        raise ModelError(
            f"the {thing} {value!r} cannot be hashed ({error}); use tuples and frozensets in it "
            "instead of lists, sets and dictionaries"
        ) from error
    return value


class _GuardedListener[State: Hashable, Event: Hashable]:
    """A wrapper for a user's :class:`.Listener` that converts numbers to states and events."""

    def __init__(
        self, listener: Listener[State, Event], states: Sequence[State], events: Sequence[Event]
    ) -> None:
        self._listener, self._states, self._events = listener, states, events

    def add(self, number: int, event: int) -> None:
        """Register an event with the user's listener.

        Args:
            number: the key by which :meth:`heeded` refers to the event.  Keys must increase from
                call to call.
            event: the index of the event in the constructor's ``events``.
        """
        self._listener.add(number, self._events[event])

    def heeded(self, state: int, events: Sequence[int]) -> Iterable[int]:
        """Filter out the events that are known to have no effect in ``state``.

        Both ``events`` and the result contain the keys that were passed to :meth:`add`.
        """
        return self._listener.heeded(self._states[state], events)


class GuardedSystem[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](
    System[int, int, int, Shown]
):
    """A wrapper that validates what the methods of a user's :class:`.System` return.

    States, events and messages are interned, so the search sees only their numbers.  Each method
    raises :class:`ModelError` if the system violates the interface.

    Attributes:
        inner: the user's system.
    """

    def __init__(self, system: System[State, Event, Message, Shown]) -> None:
        self.inner = self._system = system
        self.needs_one_message = system.needs_one_message
        self._states: StrictNumbering[State] = StrictNumbering()
        self._events: StrictNumbering[Event] = StrictNumbering()
        self._messages: StrictNumbering[Message] = StrictNumbering()
        self._occurrences: StrictNumbering[Hashable] = StrictNumbering()
        self._sent: set[int] = set()
        self._sent_by: dict[int, set[int]] = {}
        self._needing: dict[int, Event] = {}
        """Message number -> an event that needs the message, for error reports."""
        self._offered: dict[int, set[int]] = {}
        """Process -> numbers of the messages passed to :meth:`events` so far."""
        self._events_of: dict[int, set[Event]] = {}
        self._collections: dict[object, Callable[[], str]] = {}
        """The origin of each tuple or frozenset of messages that a user's method has returned.

        Each value is a function that names the call for error messages, such as "needs('vote')".
        """
        self._happened: set[int] = set()

    @property
    def processes(self) -> Sequence[int]:
        """The numbers that identify the processes; a system needs at least one process."""
        processes = tuple(self._system.processes)
        if not processes:
            raise ModelError("the system has no processes")
        if len(set(processes)) < len(processes):
            raise ModelError(f"a process is listed twice: {processes}")
        return processes

    def initial(self, process: int) -> Sequence[int]:
        """Return the initial states of a process as interned numbers.

        Raises:
            ModelError: the process has no initial state.
        """
        name = self._system.name(process)
        states = collection(self._system.initial(process), lambda: f"initial({process})", "state")
        if not states:
            raise ModelError(f"{name} has no initial state; initial({process}) is empty")
        return [self._states.number(hashable(state, "state")) for state in states]

    def events(self, process: int, sent: Collection[int]) -> Iterable[int]:
        """Yield every event that can happen at a process, given the ``sent`` messages.

        Raises:
            ModelError: another process's message enables an event, but the user's ``needs`` method
                does not list that message.
        """
        return self._numbered(self._system.events, process, sent)

    def further_events(self, process: int, sent: Collection[int]) -> Iterable[int]:
        """Yield :meth:`events`, perhaps without those that need no message."""
        return self._numbered(self._system.further_events, process, sent)

    def _numbered(
        self,
        events: Callable[[int, Collection[Message]], Iterable[Event]],
        process: int,
        sent: Collection[int],
    ) -> Iterator[int]:
        system = self._system
        if process not in self._offered:
            self._offered[process] = set()
            self._events_of[process] = {
                hashable(event, "event") for event in system.events(process, ())
            }
        known, new = self._events_of[process], set(sent) - self._offered[process]
        # ``needs`` may omit a process's own messages, so check only if none of these is new.
        from_others = new.isdisjoint(self._sent_by.get(process, ()))
        for event in events(process, tuple(self._messages.values[one] for one in sent)):
            numbered = self._events.number(hashable(event, "event"))
            if event not in known:
                known.add(event)
                if new and from_others and new.isdisjoint(self.needs(numbered)):
                    self.check_messages()
                    raise ModelError(
                        f"the event {str(event)!r} of {system.name(process)} only appears once "
                        "some message has been sent, so needs() must name that message"
                    )
            yield numbered
        self._offered[process] |= new

    def needs(self, event: int) -> Collection[int]:
        """Return the messages that must be sent before ``event`` can happen."""
        value = self._events.values[event]
        found = self._collected(self._system.needs(value), lambda: f"needs({value!r})")
        for message in found:
            self._needing.setdefault(message, value)
        return found

    def _collected(self, messages: Iterable[Message], where: Callable[[], str]) -> list[int]:
        found = collection(messages, where, "message")
        numbers = [self._messages.number(hashable(message, "message")) for message in found]
        if isinstance(found, tuple | frozenset) and found:
            self._collections.setdefault(found, where)
        return numbers

    def step(
        self, process: int, state: int, event: int
    ) -> Outcome[int, int, Shown] | Ignored | None:
        """Return the result of an event; None or :class:`.Ignored` if the event has no effect.

        Raises:
            ModelError: the step is not deterministic.
        """
        system = self._system
        before, occurs = self._states.values[state], self._events.values[event]
        outcome = system.step(process, before, occurs)

        def where() -> str:
            return f"step({process}, {before!r}, {occurs!r})"

        if not system.is_deterministic:
            again = system.step(process, before, occurs)
            if again != outcome:
                raise ModelError(system.tell_departure(process, before, occurs, outcome, again))
        if outcome is None or isinstance(outcome, Ignored):
            return outcome
        if not isinstance(outcome, Outcome):
            raise ModelError(f"{where()} must be an Outcome or None, not {outcome!r}")
        self._happened.add(event)
        sends = self._collected(outcome.sends, lambda: f"what {where()} sends")
        self._sent.update(sends)
        self._sent_by.setdefault(process, set()).update(sends)
        return Outcome(
            self._states.number(hashable(outcome.state, "state")), tuple(sends), outcome.shown
        )

    def check_messages(self) -> None:
        """Detect a mix-up between two messages that compare equal but have different classes.

        For example, an event needs ``Prepare(0, 1)``, but only ``Commit(0, 1)`` was sent.  As named
        tuples, the two compare equal.

        Raises:
            ModelError: there is such a mix-up, or a user's method returned a single message instead
                of a tuple of messages.
        """
        for message, value in enumerate(self._messages.values):
            if type(value) in (tuple, frozenset) and value in self._collections:
                raise ModelError(
                    f"{self._collections[value]()} must be a tuple of messages, not the bare "
                    f"message {value!r}; a one-element tuple needs a comma: (x,)"
                )
            twins = self._sent.intersection(self._messages.equals(value))
            if twins and message not in self._sent:
                twin = self._messages.values[min(twins)]
                raise ModelError(
                    f"the event {self._needing[message]!r} needs {value!r}, but {twin!r} was "
                    "sent: they compare equal, but their types differ; needs() must return the "
                    "message that is sent"
                )

    def name(self, process: int) -> str:
        """Return the name of a process."""
        return self._system.name(process)

    def shown_at_first(self, process: int, state: int) -> Shown | None:
        """Return what properties see of a process in its initial ``state``; None for nothing."""
        return self._system.shown_at_first(process, self._states.values[state])

    def is_progress(self, event: int) -> bool:
        """Return whether ``event`` must eventually happen if it stays enabled (weak fairness)."""
        return self._system.is_progress(self._events.values[event])

    def occurrence(self, event: int) -> Hashable:
        """Return a number that is shared by all branches of the same nondeterministic choice.

        For example, heads and tails of a coin toss are two events with the same number.  Fairness
        is satisfied as soon as either of them happens.
        """
        return self._occurrences.number(self._system.occurrence(self._events.values[event]))

    def slot(self, event: int) -> Hashable:
        """Return the group to which an event belongs, such as the view of a message.

        In each state, a search tries only the groups that :meth:`slots` returns.
        """
        return self._system.slot(self._events.values[event])

    def slots(self, process: int, state: int) -> Collection[Hashable] | None:
        """Return the groups of events that can have an effect in ``state``; None for all groups."""
        return self._system.slots(process, self._states.values[state])

    def stage(self, process: int, state: int) -> Hashable:
        """Return the stage that a process has reached in ``state``, such as its view.

        If :meth:`step` returns :class:`.Ignored` for an event, the search skips that event until
        the stage changes.
        """
        return self._system.stage(process, self._states.values[state])

    def heeds(self, process: int, state: int, message: int) -> bool:
        """Return whether a message can affect a process, in ``state`` or in any later state."""
        return self._system.heeds(
            process, self._states.values[state], self._messages.values[message]
        )

    def listener(self, process: int) -> Listener[int, int] | None:
        """Return a fast filter that selects the events that can affect a process.

        Return None if the user's system provides no such filter.
        """
        its = self._system.listener(process)
        if its is None:
            return None
        return _GuardedListener(its, self._states.values, self._events.values)

    def in_scope(self, process: int, state: int) -> bool:
        """Return whether ``state`` is within the bounds of the search."""
        return self._system.in_scope(process, self._states.values[state])

    def alike(self) -> Alike[int] | None:
        """Return the candidates for symmetry reduction: processes that might be interchangeable.

        Return None if the user's system names no candidates.
        """
        its = self._system.alike()
        if its is None:
            return None
        address, messages = its.address, self._messages.values
        return Alike(its.kinds, lambda message: address(messages[message]))

    def state_key(self, state: int) -> str:
        """Return a text for sorting states, which depends neither on numbers nor on hashes."""
        return value_as_text(self._states.values[state])

    def event_key(self, event: int) -> str:
        """Return a text for sorting events, which depends neither on numbers nor on hashes."""
        return value_as_text(self._events.values[event])

    def number_of_message(self, message: Message) -> int:
        """Return the number under which ``message`` is interned."""
        return self._messages.number(message)

    def number_of_state(self, state: State) -> int:
        """Return the number under which ``state`` is interned."""
        return self._states.number(state)

    def state(self, number: int) -> State:
        """Return the state with this ``number``."""
        return self._states.values[number]

    def messages(self, numbers: Iterable[int]) -> tuple[Message, ...]:
        """Return the messages with these ``numbers``."""
        return tuple(self._messages.values[number] for number in numbers)

    def notes(self) -> Sequence[str]:
        """Return warnings about likely mistakes in the system; call after a complete search."""
        events, messages = self._events.values, self._messages.values
        return tuple(
            self._system.remarks(
                events,
                [events[event] for event in sorted(self._happened)],
                [messages[message] for message in sorted(self._sent)],
            )
        )

    def event(self, number: int) -> Event:
        """Return the event with this ``number``."""
        return self._events.values[number]

    def handled(self, happened: Mapping[ProcessDelivery[int], int]) -> Counter[str]:
        """Sum the event counts in ``happened`` by handler name, with 0 for unused handlers."""
        names = self._system.handlers([self._messages.values[one] for one in sorted(self._sent)])
        found = Counter(dict.fromkeys(names, 0))
        for (process, event), times in happened.items():
            found[self._system.handler(process, self._events.values[event])] += times
        return found

    def handler(self, process: int, event: int) -> str:
        """Return a name for the code that handles an event, such as ``Client receives answer``."""
        return self._system.handler(process, self._events.values[event])

    def message(self, number: int) -> Message:
        """Return the message with this ``number``."""
        return self._messages.values[number]

    def decoded(self, found: ViolatingRun[int]) -> ViolatingRun[Event]:
        """Return a violating run with the user's states and events in place of their numbers."""
        events = self._events.values
        states = [self._states.values[state] for state in found.initial if isinstance(state, int)]
        return ViolatingRun(
            found.property_name,
            tuple(ProcessDelivery(one.process, events[one.event]) for one in found.deliveries),
            tuple(states),
            tuple(ProcessDelivery(one.process, events[one.event]) for one in found.for_ever),
        )


class GuardedObserver[Shown: Hashable, Seen: Hashable]:
    """A wrapper that validates a user's :class:`.Observer`, and interns its observations.

    Each method raises :class:`ModelError` if the observer violates the interface.
    """

    def __init__(self, observer: Observer[Shown, Seen]) -> None:
        self._observer = observer
        self._seen: StrictNumbering[Seen] = StrictNumbering()
        self._shown: StrictNumbering[Shown] = StrictNumbering()
        self._in_the_end = set[str]()
        if isinstance(observer, EverShown):
            self._in_the_end.update(observer.in_the_end)
        self._moves: set[tuple[int, int]] = set()
        """The changes so far in what the observer remembers of a process.

        Each change is a pair ``(before, after)`` of interned numbers.
        """

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties, which must be unique."""
        names = tuple(self._observer.properties)
        check_names(names)
        return names

    def start(self) -> int:
        """Return what the observer initially remembers of a process, as an interned number."""
        return self._seen.number(hashable(self._observer.start(), "observation"))

    def observe(self, seen: int, shown: Shown) -> int:
        """Return what the observer remembers of a process after a step that shows ``shown``.

        ``seen`` is what it remembered before.  Both values are interned numbers.
        """
        self._shown.number(hashable(shown, "shown value"))
        twins = self._shown.equals(shown)
        if len(twins) > 1 and isinstance(self._observer, EverShown):
            first, second = (self._shown.values[twin] for twin in twins[:2])
            raise ModelError(
                f"steps show {first!r} and {second!r}, which compare equal, so no property can "
                "tell them apart; show values that differ, such as strings"
            )
        observed = self._observer.observe(self._seen.values[seen], shown)
        after = self._seen.number(hashable(observed, "observation"))
        if after != seen:
            self._moves.add((seen, after))
        return after

    def broken(self, seen: Sequence[int], *, stuck: bool) -> Sequence[str]:
        """Return the names of the properties that are violated in a state.

        ``seen`` contains what the observer remembers of each process, as interned numbers.

        ``stuck`` is True if the run can end in this state.  Only then are the properties about the
        end of a run checked.
        """
        names = self._observer.broken(self.decoded(seen), stuck=stuck)
        if stuck:
            self._in_the_end.update(names)
        return names

    def decoded(self, seen: Sequence[int]) -> list[Seen]:
        """Return the observations that are interned under the numbers ``seen``."""
        return [self._seen.values[one] for one in seen]

    @property
    def in_the_end(self) -> Collection[str]:
        """The names of properties about the end of runs, such as "everybody decides"."""
        # Only ``EverShown`` declares these names.  For other observers, a name is added when its
        # property is first violated.
        return self._in_the_end

    @property
    def only_grows(self) -> bool:
        """True if the observer's memory of a process can never return to an earlier value.

        The answer is based on the changes of that memory that the search has seen so far.
        """
        return acyclic(self._moves)

"""The :class:`System` interface, which a protocol implements so that it can be checked.

A :class:`System` is a fixed set of processes.  An event changes the state of one process, and the
process can send messages.  A message that was sent can arrive at any later time, several times, or
never.  Faulty processes have no state.  Instead, every message that a faulty process could send is
an event of the process that receives it.

An :class:`Observer` checks the properties.  It remembers what each process has shown, such as its
decisions.

The type parameters are a process's ``State``, an ``Event`` that can happen at a process, a
``Message`` with its sender and recipients if they matter, a value ``Shown`` by a step, and all that
an observer has ``Seen`` of one process.

PoQI itself is such a system (:class:`.PoqiSystem`).  Other examples are in
``extensions/poqi_custom/examples``, and ``extensions/docs/systems.md`` explains one.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import NamedTuple, Protocol

from poqi_core.interning import Numbering


class ModelError(ValueError):
    """A mistake in a user's protocol or property; the message says which."""


class LearnedError(BaseException):
    """A signal to restart the search, because it has learned something new about the protocol.

    For example, a property may turn out to read a further attribute of the processes.

    Derives from ``BaseException`` so that ``except Exception`` in user code does not catch it.
    """


class Alike[Message: Hashable](NamedTuple):
    """Candidates for symmetry reduction: processes that may be interchangeable, such as voters.

    The search tests whether they really are.  If so, it stores one representative of each set of
    symmetric states.

    Attributes:
        kinds: a value for each process; processes with the same value may be interchangeable.
        address: maps a message to ``(sender, recipients, content)``.
    """

    kinds: Sequence[Hashable]
    address: Callable[[Message], tuple[int, frozenset[int], Hashable]]


class Outcome[State: Hashable, Message: Hashable, Shown: Hashable](NamedTuple):
    """The result of an event at a process: its next state, and the messages that it sends."""

    state: State
    sends: tuple[Message, ...]
    shown: Shown | None
    """The value that the step shows to the :class:`Observer`, such as a decision; None for
    nothing."""


class Ignored(Enum):
    """A result of :meth:`System.step` that tells the search not to retry an event for a while.

    ``LASTING`` means that the event has no effect until the process enters another stage, such as
    the next view (:meth:`System.stage`).
    """

    LASTING = "in this state, or in any later one of the same stage"


def kind_of(value: Hashable) -> str:
    """Return the kind of a message or an event.

    Both the string ``"vote"`` and a plain tuple that begins with it, such as ``("vote", 3)``, have
    the kind ``vote``.  Any other type of value has the name of its class as its kind.
    """
    if type(value) is tuple and value and isinstance(value[0], str):
        return value[0]
    return value if isinstance(value, str) else type(value).__name__


class Listener[State, Event](Protocol):
    """A filter that quickly finds the events that can have an effect on a process."""

    def add(self, number: int, event: Event) -> None:
        """Register ``event`` under ``number``, which is greater than all earlier numbers."""
        ...

    def heeded(self, state: State, events: Sequence[int]) -> Iterable[int]:
        """Return the numbers of the events that can have an effect on a process in ``state``.

        ``events`` has the numbers to choose from, in ascending order.  The result must include
        every event with an effect, and may include some without one.
        """
        ...


class System[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](ABC):
    """A protocol that the checker can search; inherit from this class to describe your own.

    The network is asynchronous: a message that was sent can arrive at any later time, several
    times, or never.

    Implement five methods: :attr:`processes`, :meth:`initial`, :meth:`events`, :meth:`needs` and
    :meth:`step`.  Also override :meth:`is_progress` if processes can be faulty, and
    :meth:`occurrence` if processes make random choices.  The other methods set bounds, make the
    search faster, or make printed runs easier to read.

    States, events and messages must be hashable and immutable, such as a ``NamedTuple``.  Printed
    runs show the ``str`` of events and messages.
    """

    needs_one_message = False
    """True if :meth:`needs` never returns more than one message.

    The search is then faster: it passes each message to :meth:`events` only once per process,
    instead of passing all known messages in every call.
    """

    is_deterministic = False
    """True if :meth:`step` is known to depend on its arguments alone, or tests that itself.

    Otherwise a search calls it twice with the same arguments, and compares the results.
    """

    may_rest_while_resending = False
    """True if a run can end although steps remain that leave the state of their process as it is.

    Such a step, like a resend, is then a transition only if it sends or shows something new.  No
    run ends before such a transition, unless no process heeds the messages that it sends.
    """

    def _build_numbering[Value: Hashable](self) -> Numbering[Value]:
        """Return an empty table that says which states, events or messages are the same."""
        return Numbering()

    @property
    @abstractmethod
    def processes(self) -> Sequence[int]:
        """The numbers of the processes that run the protocol, without the faulty ones."""

    @abstractmethod
    def initial(self, process: int) -> Sequence[State]:
        """Return every state in which ``process`` can begin.

        The search tries every combination of the initial states of all processes.
        """

    @abstractmethod
    def events(self, process: int, sent: Collection[Message]) -> Iterable[Event]:
        """Return every event that can happen at ``process`` after the messages in ``sent``.

        Include every message that a faulty process could send to ``process``.  An event that is
        possible must stay possible when more messages are sent.
        """

    @abstractmethod
    def needs(self, event: Event) -> Collection[Message]:
        """Return the messages that must have been sent before ``event`` can happen.

        Leave out messages that the receiving process sent itself.  A timeout needs no message.  The
        arrival of a lie needs none either, since a faulty process can lie at any time.
        """

    @abstractmethod
    def step(
        self, process: int, state: State, event: Event
    ) -> Outcome[State, Message, Shown] | Ignored | None:
        """Return the result of ``event`` at ``process`` in ``state``; None if it has no effect.

        Also return None if the event is impossible in this state.  The result must depend on the
        arguments alone, not on a clock or on random numbers.

        To make the search faster, return :attr:`Ignored.LASTING` instead of None if the event will
        have no effect until the process enters another stage, such as the next view
        (:meth:`stage`).

        An :class:`Outcome` counts as a transition, even if the state stays the same, unless
        :attr:`may_rest_while_resending`.
        """

    def name(self, process: int) -> str:
        """Return the name of ``process`` in printed runs."""
        return f"process {process}"

    def tell(self, process: int, state: State, event: Event) -> str:
        """Return ``event`` as text for printed runs."""
        return str(event)

    def tell_message(self, message: Message) -> str:
        """Return a message as text for printed runs; an empty text leaves the message out."""
        return str(message)

    def tell_shown(self, shown: Shown) -> str | None:
        """Return a step's :attr:`Outcome.shown` as text for printed runs; None to omit it."""
        return str(shown)

    def tell_recorded(self, shown: Shown) -> Sequence[str]:
        """Return a text for each event that a step adds to the history of the run.

        A custom protocol can record events in a history, so that properties can check their
        order.  ``shown`` is the step's :attr:`Outcome.shown`.
        """
        return ()

    def values(self, process: int, state: State) -> object:
        """Return the state of a process as data for trace files."""
        return state

    def tell_state(self, process: int, state: State) -> str:
        """Return the state of a process as text."""
        return str(state)

    def state_key(self, state: State) -> str:
        """Return a text by which states are sorted, to choose among equally short runs."""
        return repr(state)

    def event_key(self, event: Event) -> str:
        """Return a text by which events are sorted, to choose among equally short runs."""
        return repr(event)

    def tell_changes(self, process: int, before: State, after: State) -> Sequence[str]:
        """Return a text for each change between two states of a process, for printed runs."""
        return ()

    def tell_departure(
        self, process: int, state: State, event: Event, first: object, second: object
    ) -> str:
        """Return the error message for a nondeterministic step.

        ``first`` and ``second`` are the different results of two calls with the same arguments.
        """
        return (
            f"step({process}, {state!r}, {event!r}) is {first!r} the first time and {second!r} "
            "the second; a step must depend only on its arguments"
        )

    def liars_in(self, event: Event) -> Iterable[str]:
        """Return the names of the liars whose messages arrive in ``event``."""
        return ()

    def remarks(
        self, events: Collection[Event], happened: Collection[Event], sent: Collection[Message]
    ) -> Iterable[str]:
        """Yield a sentence for each likely mistake in the protocol, after a complete search.

        Args:
            events: all events.
            happened: the events that had an effect in some state.
            sent: all messages that were sent in some run.
        """
        idle = dict.fromkeys(map(kind_of, events))
        for kind in [one for one in idle if one not in set(map(kind_of, happened))]:
            yield f"{kind} never has an effect"
        taken = {kind_of(message) for event in happened for message in self.needs(event)}
        for kind in dict.fromkeys(map(kind_of, sent)):
            if kind not in taken:
                yield f"the message {kind} is sent, and never has an effect"

    def handler(self, process: int, event: Event) -> str:
        """Return a name for the code that handles ``event``, such as ``Voter receives request``.

        Random runs count the events by this name.
        """
        return kind_of(event)

    def handlers(self, sent: Collection[Message]) -> Iterable[str]:
        """Return the :meth:`handler` names that the report on random runs always lists.

        Other handlers are listed only if they ran at least once.  ``sent`` contains the messages
        that were sent in the random runs.
        """
        return ()

    def shown_at_first(self, process: int, state: State) -> Shown | None:
        """Return what properties can see of ``process`` before its first step; None for nothing.

        ``state`` is the initial state of the process.
        """
        return None

    def is_progress(self, event: Event) -> bool:
        """Return whether ``event`` is weakly fair: it must happen if it stays enabled forever.

        Return False for messages of faulty processes, since a faulty process may stay silent.  A
        run can end in a state where this method is False for all enabled events.
        """
        return True

    def occurrence(self, event: Event) -> Hashable:
        """Return a key that ``event`` shares with the other outcomes of the same random choice.

        For example, heads and tails of one coin are two events with the same key.  A fair run must
        take one of them, but need not take both.  By default, every event has its own key.
        """
        return event

    def slot(self, event: Event) -> Hashable:
        """Return the group (*slot*) that ``event`` belongs to, such as the view of a message.

        In each state, the search skips the groups that :meth:`slots` leaves out.
        """
        return None

    def slots(self, process: int, state: State) -> Collection[Hashable] | None:
        """Return the groups of events that can have an effect in ``state``; None for all groups.

        :meth:`slot` returns the group of an event, such as its view.  The search is faster because
        it skips the events of all other groups.  Leave out a group only if none of its events has
        an effect in ``state``.
        """
        return None

    def stage(self, process: int, state: State) -> Hashable:
        """Return the stage that ``process`` has reached in ``state``, such as its current view.

        If :meth:`step` returns :attr:`Ignored.LASTING` for an event, the search does not try this
        event again until the stage changes.
        """
        return None

    def heeds(self, process: int, state: State, message: Message) -> bool:
        """Return whether ``message`` can have an effect on ``process`` in ``state`` or later.

        The search forgets a message once no process heeds it, which leaves fewer states to visit.
        If in doubt, return True.
        """
        return True

    def alike(self) -> Alike[Message] | None:
        """Return the candidates for symmetry reduction, such as voters that run the same code.

        The search tests whether they really are interchangeable.  Return None if all processes
        differ.
        """
        return None

    def further_events(self, process: int, sent: Collection[Message]) -> Iterable[Event]:
        """Return :meth:`events`, perhaps without those that it gives before anything is sent."""
        return self.events(process, sent)

    def events_in(self, process: int, state: State) -> Iterable[Event]:
        """Return the events that can happen only in certain states, such as a running timer.

        They need no message, and come in addition to :meth:`events`.
        """
        return ()

    def listener(self, process: int) -> Listener[State, Event] | None:
        """Return a filter that lets the search skip events without an effect, or None."""
        return None

    def in_scope(self, process: int, state: State) -> bool:
        """Return whether ``state`` is within the bounds of the search, such as a highest view.

        A process takes no more steps once its state is beyond the bounds.
        """
        return True


class Observer[Shown: Hashable, Seen: Hashable](Protocol):
    """The interface of the object that checks the properties during a search.

    In each step, a process can report (*show*) a value, such as a decision.  The observer sums up
    the values of each process in an *observation*, such as the set of its decisions so far.
    Properties are evaluated on the observations alone.

    Observations are part of the search state, so the less an observer remembers, the fewer states
    there are.
    """

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties."""
        ...

    def start(self) -> Seen:
        """Return the initial observation of a process, such as an empty set."""
        ...

    def observe(self, seen: Seen, shown: Shown) -> Seen:
        """Return the observation ``seen`` of a process, updated with a step's ``shown`` value."""
        ...

    def broken(self, seen: Sequence[Seen], *, stuck: bool) -> Sequence[str]:
        """Return the names of the properties that are violated.

        Args:
            seen: the observation of each process.
            stuck: True to check the properties about the end of runs (the run can end in this
                state); False to check the invariants.
        """
        ...


type EverSeen[Shown: Hashable] = frozenset[Shown]
"""The set of all values that a process has shown so far (:attr:`Outcome.shown`), such as its
decisions."""

type Predicate[Shown: Hashable] = Callable[[Sequence[EverSeen[Shown]]], bool]
"""A function that returns whether a property holds, given the :data:`EverSeen` set of each
process."""


class EverShown[Shown: Hashable]:
    """An observer that keeps, for each process, the set of all values that its steps have shown.

    A step shows a value, such as a decision, in :attr:`Outcome.shown`.  Each property is a function
    that gets the sets of all processes, and returns whether the property holds.

    Show only values that the properties need.  The sets are part of the search state, so each
    further value can double the number of states.
    """

    def __init__(
        self,
        always: Mapping[str, Predicate[Shown]],
        in_the_end: Mapping[str, Predicate[Shown]] | None = None,
    ) -> None:
        """Create an observer from two mappings of property name -> predicate.

        Args:
            always: invariants, which must hold in every state.
            in_the_end: predicates that must hold in every state in which a run can end.
        """
        self._always = dict(always)
        self._in_the_end = dict(in_the_end or {})

    @property
    def properties(self) -> Sequence[str]:
        """The names of the properties; those about the end of runs come last."""
        return (*self._always, *self._in_the_end)

    @property
    def in_the_end(self) -> Sequence[str]:
        """The names of the properties about the end of runs."""
        return tuple(self._in_the_end)

    def only(self, names: Collection[str]) -> EverShown[Shown]:
        """Return an observer that checks only the properties ``names``."""
        return EverShown(
            {name: holds for name, holds in self._always.items() if name in names},
            {name: holds for name, holds in self._in_the_end.items() if name in names},
        )

    def start(self) -> EverSeen[Shown]:
        """Return the initial observation of a process: the empty set."""
        return frozenset()

    def observe(self, seen: EverSeen[Shown], shown: Shown) -> EverSeen[Shown]:
        """Return the set ``seen`` with ``shown`` added."""
        return seen | {shown}

    def broken(self, seen: Sequence[EverSeen[Shown]], *, stuck: bool) -> Sequence[str]:
        """Return the names of the violated properties.

        Checks the ``in_the_end`` properties if ``stuck`` is True, and the ``always`` ones
        otherwise.
        """
        judged = self._in_the_end if stuck else self._always
        return [name for name, holds in judged.items() if not truth_value(name, holds(seen))]


def require_known(names: Collection[str], properties: Collection[str]) -> None:
    """Check that ``properties`` contains all ``names``.

    Raises:
        ModelError: a name is unknown.
    """
    for name in names:
        if name not in properties:
            known = ", ".join(properties) or "none"
            raise ModelError(f"there is no property {name!r}; the properties are: {known}")


def truth_value(name: str, found: object) -> bool:
    """Convert ``found``, the return value of the property ``name``, to a bool.

    Raises:
        ModelError: ``found`` is an iterator or a callable, which would always count as true.
    """
    if isinstance(found, Iterator) or callable(found):
        raise ModelError(
            f"the property {name!r} must return True or False, not {found!r}; wrap a generator in "
            "any(...) or all(...), and call a function instead of returning it"
        )
    return bool(found)


class ProcessDelivery[Event: Hashable](NamedTuple):
    """An event with the number of the process at which it happens."""

    process: int
    event: Event


class ViolatingRun[Event: Hashable](NamedTuple):
    """A counterexample: a run that violates a property.

    Attributes:
        deliveries: the events of the run, in their order.
        initial: the state in which each process begins.
        for_ever: the events that repeat forever after ``deliveries``; empty if the run ends.
    """

    property_name: str
    deliveries: tuple[ProcessDelivery[Event], ...]
    initial: tuple[Hashable, ...] = ()
    for_ever: tuple[ProcessDelivery[Event], ...] = ()


class Exploration[Event: Hashable](NamedTuple):
    """The result of a search by one of the engines.

    Attributes:
        states: the number of global states that were reached; each combines the states of all
            processes.
        transitions: the number of steps from these states.
        depth: the maximum distance of a state from the initial states, in steps.
        counterexamples: name of a violated property -> a shortest run that violates it.
        complete: whether the search finished; False if it was stopped early, for example by a time
            limit.
        covered: how far the search got, in events.  Every run with fewer than ``covered`` events
            was checked, even if the search was stopped early.
        beyond: whether some run leaves the bounds of the search, so that its continuation is not
            checked.
    """

    states: int
    transitions: int
    depth: int
    counterexamples: Mapping[str, ViolatingRun[Event]]
    complete: bool
    covered: int
    beyond: bool = False

"""Rules for the order of recorded events (``history``), written as functions or classes.

For example, the rule that a server's term never decreases only has to remember the last term of
each server.  The less a rule remembers, the fewer states a search has.

A rule says no by returning False, or by an ``assert`` that fails.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from typing import NamedTuple, Protocol, cast

from poqi_checker.budget import ExhaustedError
from poqi_checker.system import ModelError, truth_value
from poqi_checker.verdict import Verdict
from poqi_custom.processes.errors import error_as_text
from poqi_custom.processes.freeze import Strict, freeze_together, without_order
from poqi_custom.processes.lint import none_is_consent
from poqi_custom.processes.order import Shuffle, order_error
from poqi_custom.processes.process import Process
from poqi_custom.processes.thaw import OWNER_KEY, Memo, thaw
from poqi_traces.custom.fields import without_addresses

type Event = tuple[Hashable, ...]
"""An event that a process has recorded: the arguments of :meth:`.Process.record`."""

type Attributes = tuple[tuple[str, Hashable], ...]
"""The attributes of an object, as ``(name, frozen value)`` pairs."""


class Broken(NamedTuple):
    """The state of a history rule once it has been violated.

    Attributes:
        reason: the message of the rule's ``AssertionError``; empty if the error has no message.
    """

    reason: str


class Doubt(NamedTuple):
    """What a search without a violation is worth for a rule that had to guess, and why."""

    verdict: Verdict
    reason: str


class Method(Protocol):
    """The type of a method that accepts any arguments."""

    def __call__(self, *arguments: object) -> object:
        """Call this method of a user's class with any arguments, and return the result."""
        ...


class HistoryRule(ABC):
    """Interface for a rule that the recorded events of all processes must satisfy.

    The checker stores what the rule remembers of earlier events, such as the
    last term of each server, and passes that to :meth:`after`.
    """

    @abstractmethod
    def start(self) -> Hashable:
        """Return what the rule remembers before any event was recorded."""

    @abstractmethod
    def after(self, remembered: Hashable, process: int, event: Event) -> Hashable:
        """Return what the rule remembers once ``process`` has recorded ``event``.

        Raises:
            AssertionError: the event violates the rule.
        """

    @property
    def given(self) -> Sequence[object]:
        """The functions and classes that the user has given for the rule."""
        return [part for part in vars(self).values() if callable(part)]

    def doubt(self) -> Doubt | None:
        """Return what limits the verdict "holds" on the histories so far; None if nothing does."""
        return None


def attributes_of(one: object) -> Attributes:
    """Return the attributes of an object as ``(name, frozen value)`` pairs."""
    held = vars(one)
    return tuple(zip(held, freeze_together(list(held.values()), (), one), strict=True))


def object_with(kind: type, attributes: Attributes, shuffle: Shuffle | None = None) -> object:
    """Create an object of the class ``kind`` with ``attributes``, without calling ``__init__``."""
    one: object = object.__new__(kind)
    shared: Memo = {OWNER_KEY: one}
    vars(one).update((name, thaw(value, shared, shuffle)) for name, value in attributes)
    return one


def in_any_order[Result: Hashable](name: str, call: Callable[[Shuffle | None], Result]) -> Result:
    """Return the result of a user's rule; if it meets a set, call it for two orders of the set.

    Raises:
        AssertionError: the rule says no.
        ModelError: the order makes a difference.
    """

    def outcome(shuffle: Shuffle | None) -> Result | Broken:
        try:
            return call(shuffle)
        except AssertionError as error:
            return Broken(without_addresses(str(error)))

    def meaning(result: Result | Broken) -> Hashable:
        return None if isinstance(result, Broken) else Strict(without_order(result))

    shuffle = Shuffle()
    result = outcome(shuffle)
    if shuffle.has_sets:
        other, result = result, outcome(None)
        if meaning(other) != meaning(result):
            raise order_error(name)
    if isinstance(result, Broken):
        raise AssertionError(result.reason)
    return result


class _Function(HistoryRule):
    """A history rule written as a predicate on the list of all recorded events."""

    def __init__(self, name: str, holds: Callable[[Sequence[Event]], object]) -> None:
        self._name, self._holds = name, holds
        self._none_is_consent = none_is_consent(holds)

    def start(self) -> Hashable:
        return ()

    def after(self, remembered: Hashable, process: int, event: Event) -> Hashable:
        """Return the list of all events, with ``event`` appended.

        Raises:
            AssertionError: the user's predicate rejects the new list.
        """
        history = (*cast("tuple[Event, ...]", remembered), (process, *event))

        def judge(shuffle: Shuffle | None) -> None:
            answer = self._holds([cast("Event", thaw(one, None, shuffle)) for one in history])
            if not (self._none_is_consent if answer is None else truth_value(self._name, answer)):
                raise AssertionError

        in_any_order(f"the history rule {self._name!r}", judge)
        return history


class _Monitor(HistoryRule):
    """A history rule written as a class whose ``record`` method is called for each event."""

    def __init__(self, name: str, kind: type) -> None:
        self._name, self._kind = name, kind

    def start(self) -> Hashable:
        return attributes_of(self._kind())

    def after(self, remembered: Hashable, process: int, event: Event) -> Hashable:
        """Pass ``event`` to the monitor's ``record`` method, and return its new attributes.

        ``remembered`` holds the monitor's attributes before the call.

        Raises:
            AssertionError: ``record`` rejects the event.
        """

        def recorded(shuffle: Shuffle | None) -> Attributes:
            monitor = object_with(self._kind, cast("Attributes", remembered), shuffle)
            record = cast("Method", getattr(monitor, "record", None))
            answer = record(process, *cast("Event", thaw(event, None, shuffle)))
            if answer is not None and not truth_value(self._name, answer):
                raise AssertionError
            return attributes_of(monitor)

        return in_any_order(f"the history rule {self._name!r}", recorded)


class Histories:
    """A protocol's rules for histories of recorded events, by name."""

    def __init__(self, rules: dict[str, HistoryRule]) -> None:
        self.rules = rules

    def start(self) -> tuple[Hashable, ...]:
        """Return what each rule remembers before any event was recorded."""
        return tuple(rule.start() for rule in self.rules.values())

    def after(
        self, remembered: tuple[Hashable, ...], process: int, events: Sequence[Event]
    ) -> tuple[Hashable, ...]:
        """Return what each rule remembers once ``process`` has recorded ``events``.

        Raises:
            ModelError: a rule raises an error other than an ``AssertionError``.
        """
        for event in events:
            remembered = tuple(
                self._after(name, rule, before, process, event)
                for (name, rule), before in zip(self.rules.items(), remembered, strict=True)
            )
        return remembered

    @staticmethod
    def _after(
        name: str, rule: HistoryRule, before: Hashable, process: int, event: Event
    ) -> Hashable:
        if isinstance(before, Broken):
            return before
        try:
            return rule.after(before, process, event)
        except AssertionError as error:
            return Broken(without_addresses(str(error)))
        except ModelError, ExhaustedError:
            raise
        except Exception as error:
            raise ModelError(f"the history rule {name!r} raises {error_as_text(error)}") from error

    def broken(self, remembered: tuple[Hashable, ...]) -> dict[str, str]:
        """Return the rules that a run has violated: name -> text of the ``assert``."""
        pairs = zip(self.rules, remembered, strict=True)
        return {name: one.reason for name, one in pairs if isinstance(one, Broken)}


def history_rule(name: str, given: object) -> HistoryRule:
    """Convert a user's rule for recorded events to a :class:`HistoryRule`.

    ``given`` is the result of :func:`.linearizable`, a function of the list of all events, or a
    class with a method ``record``.

    Raises:
        ModelError: ``given`` is none of these, or the class needs arguments.
    """
    rule = _rule(name, given)
    try:
        rule.start()
    except ModelError:
        raise
    except Exception as error:
        raise ModelError(
            f"the history rule {name!r} cannot be initialised: {error_as_text(error)}"
        ) from error
    return rule


def _rule(name: str, given: object) -> HistoryRule:
    if isinstance(given, HistoryRule):
        return given
    has_record = isinstance(given, type) and callable(getattr(given, "record", None))
    if isinstance(given, type) and has_record and not issubclass(given, Process):
        return _Monitor(name, given)
    if callable(given) and not isinstance(given, type):
        return _Function(name, given)
    raise ModelError(
        f"the history rule {name!r} must be linearizable(...), a function of the list of all "
        "events, or a class with a method record(self, process, *event)"
    )

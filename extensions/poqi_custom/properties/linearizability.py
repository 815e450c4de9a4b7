"""Linearizability: a protocol must behave like a single queue, register or key-value store.

Processes record the call and the return of each operation on a shared object.  The checker tracks
the set of states that the object can be in.  At each return, it tries every order of the pending
operations, and keeps the states that explain the result.  This is the algorithm of J. M. Wing and
C. Gong ("Testing and verifying concurrent objects", 1993), applied one return at a time.
"""

from collections.abc import Hashable, Iterator
from typing import NamedTuple, cast

from poqi_checker.budget import check_budget
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_custom.processes.freeze import freeze, same_types, without_order
from poqi_custom.processes.lint import NOTHING_RETURNS
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.text import value_as_text
from poqi_custom.processes.thaw import thaw
from poqi_custom.properties.history import (
    Attributes,
    Doubt,
    Event,
    HistoryRule,
    Method,
    attributes_of,
    in_any_order,
    object_with,
)


class Register:
    """A read/write register that initially holds None."""

    def __init__(self) -> None:
        self.value: object = None

    def read(self) -> object:
        """Return the current value of the register."""
        return self.value

    def write(self, value: object) -> None:
        """Store a new value in the register."""
        self.value = value

    def compare_and_set(self, expected: object, value: object) -> bool:
        """Store ``value`` if the current value is ``expected``; return whether it was stored."""
        was_expected = self.value == expected
        if was_expected:
            self.value = value
        return was_expected


class Queue:
    """A first-in, first-out queue."""

    def __init__(self) -> None:
        self.values: list[object] = []

    def put(self, value: object) -> None:
        """Add a value to the end of the queue."""
        self.values.append(value)

    def get(self) -> object:
        """Remove and return the first value; None if the queue is empty."""
        return self.values.pop(0) if self.values else None


class KeyValueStore:
    """A key-value store that is initially empty."""

    def __init__(self) -> None:
        self.values: dict[Hashable, object] = {}

    def put(self, key: Hashable, value: object) -> None:
        """Set the value of a key."""
        self.values[key] = value

    def get(self, key: Hashable) -> object:
        """Return the value of a key; None if the key has no value."""
        return self.values.get(key)

    def delete(self, key: Hashable) -> None:
        """Remove a key and its value."""
        self.values.pop(key, None)


class _Call(NamedTuple):
    """An operation that a process has called, and that has not returned.

    Attributes:
        operation: ``(method name, *arguments)``.
        result: ``(result,)`` once the operation has taken effect on the object; empty before.
    """

    process: int
    operation: Event
    result: tuple[Hashable, ...] = ()


class _Possibility(NamedTuple):
    """A possible state of the shared object, with the calls that are open.

    Attributes:
        calls: the open calls, by process, and for each process from the oldest to the latest.
        is_guess: True if a return that could belong to several calls was not given to the latest.
    """

    state: Attributes
    calls: tuple[_Call, ...]
    is_guess: bool = False

    def with_call(self, call: _Call) -> _Possibility:
        """Return a copy with ``call`` added to the open calls."""
        return self._replace(calls=tuple(sorted([*self.calls, call], key=lambda one: one.process)))


class _Remembered(NamedTuple):
    """What the rule remembers of a history.

    Attributes:
        calling: the processes whose last event is a call.
    """

    possible: frozenset[_Possibility]
    calling: frozenset[int]


_NAME_THE_CALL = 'name the call with self.record("return", result, NAME, arguments...)'


class Linearizable(HistoryRule):
    """The history rule that operations on a shared object appear to take effect atomically.

    A process with several open calls either waits for all of them, or has given up on all but the
    latest, as after a timeout.  One history does not show which, so a return may belong to any open
    call, and :meth:`doubt` says afterwards whether the verdict depends on that.
    """

    def __init__(self, kind: type) -> None:
        self._kind = kind
        self._has_returned = self._has_guessed = self._waits_for_several = False

    def start(self) -> Hashable:
        """Return the states that are possible at first: only the state of a new object."""
        return _Remembered(frozenset([_Possibility(attributes_of(self._kind()), ())]), frozenset())

    def after(self, remembered: Hashable, process: int, event: Event) -> Hashable:
        """Return all states in which the shared object can be after a call or a return.

        ``event`` is a call, such as ``("call", "get", "x")``, or a return with its result, such as
        ``("return", 1)``, which can name its call: ``("return", 1, "get", "x")``.

        Raises:
            AssertionError: no order of the operations explains the result.
            ModelError: the event is neither a call nor the return of an open call.
        """
        possible, calling = cast("_Remembered", remembered)
        match event:
            case ("call", str(name), *_) if callable(getattr(self._kind, name, None)):
                call = _Call(process, event[1:])
                called = frozenset(one.with_call(call) for one in possible)
                return _Remembered(called, calling | {process})
            case ("return", *_):
                result = event[1] if len(event) > 1 else None
                left = self._returned(possible, _Call(process, event[2:], (result,)))
                self._has_returned = True
                self._waits_for_several |= process not in calling
                self._has_guessed |= all(one.is_guess for one in left)
                return _Remembered(left, calling - {process})
        operations = [name for name in vars(self._kind) if not name.startswith("_")]
        raise ModelError(
            f"a process records {value_as_text(thaw(event))}; linearizable needs "
            f'self.record("call", NAME, arguments...), where NAME is {" or ".join(operations)}, '
            'and self.record("return", result)'
        )

    def doubt(self) -> Doubt | None:
        """Return a doubt if nothing returned, or only an earlier call explained a result."""
        if not self._has_returned:
            return Doubt(Verdict.HOLDS, NOTHING_RETURNS)
        if not self._has_guessed:
            return None
        if self._waits_for_several:
            reason = f"a return may belong to any open call of its process; {_NAME_THE_CALL}"
            return Doubt(Verdict.HOLDS, reason)
        reason = f"a result fits an earlier call of its process, not the latest; {_NAME_THE_CALL}"
        return Doubt(Verdict.UNDETERMINED, reason)

    def _returned(self, possible: frozenset[_Possibility], ended: _Call) -> frozenset[_Possibility]:
        """Return the possibilities that explain the return ``ended``.

        ``ended.operation`` is the beginning of the operation that returns; it may be empty.

        Raises:
            AssertionError: there is none.
            ModelError: the process has no such call open.
        """
        process, named, (result,) = ended
        wanted = without_order(result)
        left, objections, is_open = set[_Possibility](), set[str](), False
        for begin in possible:
            places = [
                place
                for place, call in enumerate(begin.calls)
                if call.process == process and call.operation[: len(named)] == named
            ]
            for place in places:
                is_open, is_guess = True, begin.is_guess or place != places[-1]
                for state, calls, _ in self._until_done(begin, place, objections):
                    found = without_order(calls[place].result[0])
                    if found == wanted and same_types(found, wanted):
                        rest = *calls[:place], *calls[place + 1 :]
                        left.add(_Possibility(state, rest, is_guess))
        if not is_open:
            of = f" of {value_as_text(thaw(named))}" if named else ""
            raise ModelError(f"process {process} records a return without a call{of}")
        if not left:
            unexplained = f"no order of the operations explains {value_as_text(thaw(result))}"
            raise AssertionError("; ".join([unexplained, *sorted(filter(None, objections))]))
        return frozenset(left - {one._replace(is_guess=True) for one in left if not one.is_guess})

    def _until_done(
        self, begin: _Possibility, wanted: int, objections: set[str]
    ) -> Iterator[_Possibility]:
        """Let open calls take effect in every order, until the call at the place ``wanted`` has.

        An order in which an ``assert`` of the specification fails is left out, and the text of the
        ``assert`` is added to ``objections``.
        """
        known, waiting = {begin}, [begin]
        while waiting:
            check_budget()  # n open calls have n! orders.
            possibility = state, calls, _ = waiting.pop()
            if calls[wanted].result:
                yield possibility
                continue
            for place, call in enumerate(calls):
                if call.result:
                    continue
                try:
                    after, result = self._done(state, call.operation)
                except AssertionError as error:
                    objections.add(str(error))
                    continue
                done = call._replace(result=(result,))
                further = _Possibility(after, (*calls[:place], done, *calls[place + 1 :]))
                if further not in known:
                    known.add(further)
                    waiting.append(further)

    def _done(self, state: Attributes, operation: Event) -> tuple[Attributes, Hashable]:
        """Apply ``operation`` to an object in ``state``, and return ``(new state, result)``."""

        def done(shuffle: Shuffle | None) -> tuple[Attributes, Hashable]:
            shared = object_with(self._kind, state, shuffle)
            method = cast("Method", getattr(shared, str(operation[0])))
            result = freeze(method(*cast("Event", thaw(operation[1:], None, shuffle))))
            return attributes_of(shared), result

        return in_any_order(f"{self._kind.__name__}.{operation[0]}", done)


def linearizable(kind: type) -> HistoryRule:
    """Return the history rule that the operations on a shared object are linearizable.

    Each operation must appear to take effect atomically between its call and its return.  The
    caller records both: ``self.record("call", "write", 1)``, and later ``self.record("return",
    None)``.  A call without a return may or may not take effect.  A process with several open
    calls names the one that returns: ``self.record("return", None, "write", 1)``.

    Args:
        kind: the sequential specification: a class whose methods are the operations, such as
            :class:`Register`, :class:`Queue` or :class:`KeyValueStore`.  A failed ``assert`` in a
            method means that the operation cannot take effect in this state.

    Example:
        >>> Protocol([Server, Client, Client], history={"one copy": linearizable(Register)})

    Raises:
        ModelError: ``kind`` is not a class.
    """
    if not isinstance(kind, type):
        raise ModelError(f"linearizable needs a class, such as Register, not {kind!r}")
    return Linearizable(kind)

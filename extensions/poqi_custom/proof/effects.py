"""The effects of a process's methods, each computed once for the attributes that it reads."""

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import NamedTuple, cast

from poqi_checker.budget import count_work
from poqi_custom.processes.attributes import paths_left_out
from poqi_custom.processes.process import Process, Turn, initial_attributes
from poqi_custom.processes.state import START
from poqi_custom.processes.unread import EVERYTHING, Unread, UnreadError
from poqi_custom.proof.logs import Asked, Logs, LogTables, can_be_log
from poqi_custom.proof.values import NoProofError

_WORK_OF_A_CALL = 20


type Call = tuple[str | int, int]
"""A call of a method: ``(sender, number of the message)``, or ``(name of a timer, -1)``."""

type Given = tuple[tuple[str, int], ...]
"""Some attributes of a process, each with the number of its value; -1 if the process lacks it."""


class CallEffect(NamedTuple):
    """One result of a call.

    Attributes:
        writes: the given attributes and the ones that were set, as they are after the call.
        sends: ``(recipients, number of the message)``.
        fails: whether the call raises an error, or has two results for two orders of a set.
        entries, asked, signatures: what it adds to logs and finds there, as in :class:`.Logs`.
    """

    writes: Given = ()
    sends: frozenset[tuple[tuple[int, ...], int]] = frozenset()
    fails: bool = False
    entries: tuple[int, ...] = ()
    asked: tuple[Asked, ...] = ()
    signatures: frozenset[int] = frozenset()


NO_EFFECT = CallEffect()

type Answer = tuple[CallEffect, ...] | str
"""The results of a call, or the name of another attribute that it reads."""


class Effects:
    """What the calls at one process do.

    Attributes:
        calls: how many calls were made.
        logs: the attributes that are not part of the states.
    """

    def __init__(
        self,
        process: int,
        prototypes: Sequence[Process],
        within: Callable[[Process], object] | None,
        tables: LogTables,
        logs: Collection[str] = (),
    ) -> None:
        """Prepare the calls; ``logs`` names the attributes to treat as logs.

        Raises:
            NotALogError: one of these has no suitable initial value.
            NoProofError: the process leaves attributes out, or they share an object.
        """
        self.process, self._prototype = process, prototypes[process]
        if paths_left_out(type(self._prototype)):
            raise NoProofError
        self._kinds = [type(one) for one in prototypes]
        self.kind, self._within, self._values = self._kinds[process], within, tables.values
        self.unread, self.calls = Unread(self.kind), 0
        self._known: dict[Given, dict[Call, Answer]] = {}
        self._distinct: dict[Answer, Answer] = {}
        self.logs, self._version = Logs(self.kind, tables), 0
        self._querying: list[tuple[Given, Call]] = []
        """The calls whose answers last only until the logs have new entries."""
        self._has_asked = False
        attributes = initial_attributes(self._prototype)
        numbers = self._values.numbers_of(attributes.values())
        given = tuple(zip(attributes, numbers, strict=True))
        self._starts = cast("tuple[CallEffect, ...]", self._answer(given, (START, -1)))
        for name in logs:
            if not self.has_start_of_log(name):
                raise self.logs.refusal(name)
            self.logs.initial[name] = dict(self._starts[0].writes)[name]

    def has_start_of_log(self, name: str) -> bool:
        """Return whether ``start`` always gives an attribute one value, which suits a log."""
        numbers = {dict(effect.writes).get(name, -1) for effect in self._starts}
        first = min(numbers)
        return len(numbers) == 1 and first >= 0 and can_be_log(self._values.frozen[first])

    def starts(self) -> Iterator[CallEffect]:
        """Yield the results of ``start``."""
        for effect in self._starts:
            writes = tuple(it for it in effect.writes if it[0] not in self.logs.initial)
            yield effect._replace(writes=writes)

    def learn_entries(self) -> int:
        """Let the calls from now on find all entries so far in the logs; return their version."""
        self.logs.learn_entries()
        if self._version != self.logs.version:
            self._version = self.logs.version
            for given, call in self._querying:
                del self._known[given][call]
            self._querying = []
        return self._version

    def answers(self, given: Given, calls: Sequence[Call]) -> list[Answer]:
        """Return what each call does in the states that have the ``given`` attributes.

        Raises:
            NotALogError: a call does more with a log than to update or query it.
        """
        known = self._known.setdefault(given, {})
        new = [call for call in calls if call not in known]
        if new:
            self.calls += len(new)
            present = tuple(attribute for attribute in given if attribute[1] >= 0)
            loaders = dict.fromkeys(self.logs.initial, self.logs.loaded)
            with self.unread.only({name for name, _ in given}, loaders):
                for call in new:
                    self._has_asked = False
                    answer = self._answer(present, call)
                    known[call] = self._distinct.setdefault(answer, answer)
                    # A call that has read an attribute will do so with more entries, too.
                    if self._has_asked and not isinstance(answer, str):
                        self._querying.append((given, call))
        return [known[call] for call in calls]

    def _answer(self, given: Given, call: Call) -> Answer:
        first = self._called(given, call, reverses=False)
        second = first if isinstance(first, str) else self._called(given, call, reverses=True)
        if second == EVERYTHING:
            raise NoProofError
        if isinstance(second, str) or first == second or set(first) == set(second):
            return second
        return (CallEffect(fails=True),)

    def _created(self, given: Given, turn: Turn, *, reverses: bool) -> Process:
        process = object.__new__(self.kind)
        held, thawed = object.__getattribute__(process, EVERYTHING), self._values.thawed
        for name, number in given:
            held[name] = thawed(number, reverses=reverses)
        held["_turn"] = turn
        return process

    def _called(self, given: Given, call: Call, *, reverses: bool) -> Answer:
        """Make a call once for each combination of the options of ``choose`` and of queries."""
        unread, logs = self.unread, self.logs
        effects, script = list[CallEffect](), list[int]()
        while True:
            turn, unread.wanted = Turn(self.process, self._kinds, script), None
            count_work(_WORK_OF_A_CALL)
            if logs.initial:
                logs.begin_call(reverses=reverses)
            effect = self._effect(given, call, turn, reverses=reverses)
            if logs.refused is not None:
                raise logs.refusal(logs.refused)
            if unread.wanted is not None:
                return unread.wanted
            if logs.added or logs.asked:
                self._has_asked |= bool(logs.asked)
                effect = effect._replace(
                    entries=tuple(sorted(set(logs.added))),
                    asked=tuple(logs.asked.items()),
                    signatures=logs.signatures,
                )
            effects.append(effect)
            if not (turn.chosen and (script := turn.next_script())):
                return tuple(effects)

    def _effect(self, given: Given, call: Call, turn: Turn, *, reverses: bool) -> CallEffect:
        values, (cause, message) = self._values, call
        within = None if cause == START else self._within
        process = self._created(given, turn, reverses=reverses)
        held = object.__getattribute__(process, EVERYTHING)
        try:
            if within is not None and not within(self._created(given, turn, reverses=reverses)):
                return NO_EFFECT
            if isinstance(cause, str):
                getattr(process, cause)()
            else:
                content = values.thawed(message, reverses=reverses)
                process.receive(cause, content)  # type: ignore[attr-defined]
            del held["_turn"]
            writes = tuple(zip(held, values.numbers_of(held.values()), strict=True))
            if turn.sent or writes != given or cause == START:
                sends = [(packet.to, values.number(packet.message)) for packet in turn.sent]
                return CallEffect(tuple(sorted(writes)), frozenset(sends))
        except UnreadError:
            pass
        except NoProofError, TimeoutError:
            raise NoProofError from None
        except Exception, SystemExit:
            return CallEffect(fails=True)
        finally:
            for name in self.logs.initial:
                if name in held:
                    raise self.logs.refusal(name)
        return NO_EFFECT

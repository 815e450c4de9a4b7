"""The effects of a process's methods, each computed once for the attributes that it reads."""

from collections.abc import Callable, Collection, Hashable, Sequence
from typing import NamedTuple, TypeAlias, cast

from poqi_checker.actors.freeze import PLAIN, Shared, StrictNumbering, freeze_together, thaw
from poqi_checker.actors.network.signatures import publications
from poqi_checker.actors.network.terms import Form, Parts, Term, TermHead, Terms
from poqi_checker.actors.order import Shuffle
from poqi_checker.actors.process import Packet, Process, Turn, initial_attributes
from poqi_checker.actors.state import START
from poqi_checker.actors.unread import EVERYTHING, Unread, UnreadError
from poqi_checker.budget import count_work
from poqi_core.interning import Numbering

_WORK_OF_A_CALL = 40


class NoProofError(Exception):
    """The protocol is too large for a proof by splitting, or does what that cannot follow."""


class Values:
    """The values of attributes and the messages, as numbers.

    Attributes:
        signatures: the packets that make signatures public (:mod:`.signatures`).
    """

    def __init__(self, terms: Terms, quorum: int) -> None:
        """Begin without values; a certificate has at least ``quorum`` signatures."""
        self._terms, self._quorum = terms, quorum
        self._numbers: StrictNumbering[Hashable] = StrictNumbering()
        self.frozen = self._numbers.values
        self.signatures: Numbering[Packet] = Numbering()
        self._blurred: dict[int, Term] = {}
        self._signed: dict[int, frozenset[int]] = {}
        self._is_constant: dict[int, bool] = {}
        self._constants: tuple[dict[int, object], dict[int, object]] = {}, {}
        """The thawed values that no method can change: as they are, and with sets reversed."""
        self._by_id: dict[int, int] = {}
        self._kept: list[object] = []
        """The immutable objects in :attr:`_by_id`, whose ``id`` must not be used again."""

    def number(self, frozen: Hashable) -> int:
        """Return the number of a frozen value."""
        return self._numbers.number(frozen)

    def numbers_of(self, objects: Collection[object]) -> list[int]:
        """Return the numbers of the attributes of a process.

        Raises:
            NoProofError: they share an object, so that they do not change independently.
        """
        by_id = self._by_id
        new = [one for one in objects if id(one) not in by_id]
        numbers = dict[int, int]()
        for one, frozen in zip(new, freeze_together(new), strict=True) if new else ():
            number = numbers[id(one)] = self.number(frozen)
            if number not in self._is_constant:
                if _has_shared(frozen):
                    raise NoProofError
                self._is_constant[number] = thaw(frozen) is frozen
            if self._is_constant[number]:
                by_id[id(one)] = number
                self._kept.append(one)
        return [numbers[id(one)] if id(one) in numbers else by_id[id(one)] for one in objects]

    def thawed(self, number: int, *, reverses: bool) -> object:
        """Return a value for a method, which may change it; its sets are reversed on request."""
        constants = self._constants[reverses]
        if number in constants:
            return constants[number]
        frozen = self.frozen[number]
        value = thaw(frozen, None, Shuffle() if reverses else None)
        if number in self._constants[False] if reverses else value is frozen:
            constants[number] = value
        return value

    def signed(self, number: int) -> frozenset[int]:
        """Return the numbers of the signatures in a value."""
        if number not in self._signed:
            packets = publications(self.frozen[number], ())
            self._signed[number] = frozenset(map(self.signatures.number, packets))
        return self._signed[number]

    def blurred(self, number: int) -> Term:
        """Return a value without the signers of its certificates and the order of its keys.

        Values with the same result are *variants* of each other.  How they are grouped decides
        only whether a proof is found, and how fast, since every variant is tried.
        """
        if number not in self._blurred:
            self._blurred[number] = self._blur(self._terms.of(self.frozen[number]))
        return self._blurred[number]

    def _blur(self, term: Term) -> Term:
        if size_of_quorum(term) >= self._quorum:
            head = TermHead(Form.SEQUENCE, term.head.kind, len(term.parts))
            return self._terms.made(head, map(self._blur, term.parts[0].statement))
        head = TermHead(Form.SET, term.head.kind) if issubclass(term.head.kind, dict) else term.head
        parts = list(map(self._blur, term.parts))
        if term.head.role is Parts.ITEMS:
            item = TermHead(Form.RECORD, tuple, None, (0, 1))
            keys = map(self._terms.of, term.head.names)
            parts = [self._terms.made(item, pair) for pair in zip(keys, parts, strict=True)]
        return self._terms.made(head, parts)


def size_of_quorum(term: Term) -> int:
    """Return how many processes sign the one value of a certificate; 0 for any other term."""
    is_quorum = (
        term.is_certificate
        and len({part.statement for part in term.parts}) == 1
        and len({part.signers for part in term.parts}) == len(term.parts)
    )
    return len(term.parts) if is_quorum else 0


def _has_shared(frozen: object) -> bool:
    if type(frozen) in PLAIN or not isinstance(frozen, tuple | frozenset):
        return False
    return isinstance(frozen, Shared) or any(map(_has_shared, frozen))


Call: TypeAlias = tuple[str | int, int]
"""A call of a method: ``(sender, number of the message)``, or ``(name of a timer, -1)``."""

Given: TypeAlias = tuple[tuple[str, int], ...]
"""Some attributes of a process, each with the number of its value; -1 if the process lacks it."""


class CallEffect(NamedTuple):
    """One result of a call.

    Attributes:
        writes: the given attributes and the ones that were set, as they are after the call.
        sends: ``(recipients, number of the message)``.
        fails: whether the call raises an error, or has two results for two orders of a set.
    """

    writes: Given = ()
    sends: frozenset[tuple[tuple[int, ...], int]] = frozenset()
    fails: bool = False


Answer: TypeAlias = tuple[CallEffect, ...] | str
"""The results of a call, or the name of another attribute that it reads."""


class Effects:
    """What the calls at one process do.

    Attributes:
        calls: how many calls were made.
    """

    def __init__(
        self,
        process: int,
        prototypes: Sequence[Process],
        within: Callable[[Process], object] | None,
        values: Values,
    ) -> None:
        self.process, self._prototype = process, prototypes[process]
        self._kinds = [type(one) for one in prototypes]
        self.kind, self._within, self._values = self._kinds[process], within, values
        self.unread, self.calls = Unread(self.kind), 0
        self._known: dict[Given, dict[Call, Answer]] = {}
        self._distinct: dict[Answer, Answer] = {}

    def starts(self) -> tuple[CallEffect, ...]:
        """Return the results of ``start``."""
        attributes = initial_attributes(self._prototype)
        numbers = self._values.numbers_of(attributes.values())
        given = tuple(zip(attributes, numbers, strict=True))
        return cast("tuple[CallEffect, ...]", self._answer(given, (START, -1)))

    def answers(self, given: Given, calls: Sequence[Call]) -> list[Answer]:
        """Return what each call does in the states that have the ``given`` attributes."""
        known = self._known.setdefault(given, {})
        new = [call for call in calls if call not in known]
        if new:
            self.calls += len(new)
            count_work(_WORK_OF_A_CALL * len(new))
            present = tuple(attribute for attribute in given if attribute[1] >= 0)
            with self.unread.only({name for name, _ in given}):
                for call in new:
                    answer = self._answer(present, call)
                    known[call] = self._distinct.setdefault(answer, answer)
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
        """Make a call once for each combination of the options of ``choose``."""
        values, unread, (cause, message) = self._values, self.unread, call
        within = None if cause == START else self._within
        effects, script = list[CallEffect](), list[int]()
        while True:
            turn, unread.wanted = Turn(self.process, self._kinds, script), None
            process = self._created(given, turn, reverses=reverses)
            try:
                if within is not None and not within(self._created(given, turn, reverses=reverses)):
                    return unread.wanted or ()
                if isinstance(cause, str):
                    getattr(process, cause)()
                else:
                    content = values.thawed(message, reverses=reverses)
                    process.receive(cause, content)  # type: ignore[attr-defined]
                held = object.__getattribute__(process, EVERYTHING)
                del held["_turn"]
                writes = tuple(zip(held, values.numbers_of(held.values()), strict=True))
                if turn.sent or writes != given or cause == START:
                    sends = [(packet.to, values.number(packet.message)) for packet in turn.sent]
                    effects.append(CallEffect(tuple(sorted(writes)), frozenset(sends)))
            except UnreadError:
                pass
            except (NoProofError, TimeoutError):
                raise NoProofError from None
            except (Exception, SystemExit):
                effects.append(CallEffect(fails=True))
            if unread.wanted is not None:
                return unread.wanted
            if not (turn.chosen and (script := turn.next_script())):
                return tuple(effects)

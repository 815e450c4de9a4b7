"""The messages of random runs, and the events that deliver them; each exists once."""

from collections.abc import Hashable, Iterator
from enum import Enum, IntEnum
from typing import NamedTuple

from poqi_custom.fuzzing.values import Value, ValueTable
from poqi_custom.network.terms import Form, Term, Terms
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import ProcessEvent
from poqi_custom.processes.thaw import thaw


class LieOrigin(IntEnum):
    """How far a message is from what honest processes send."""

    HONEST = 0
    """An honest process sends it in a run in which liars only repeat such messages."""
    CHANGED = 1
    """The message needs a lie that was put together from the parts of honest messages."""
    INVENTED = 2
    """The message needs a lie with a part that honest messages lack, such as a higher number."""


class Fact(NamedTuple):
    """Something that a run can bring about: a message, or a value that a property reads.

    Attributes:
        family: the number of the kind of message, or of the attribute.
        is_watched: whether properties see it.
    """

    number: int
    family: int
    is_watched: bool


class FactTable:
    """The facts that were met so far."""

    def __init__(self) -> None:
        self._facts: dict[Hashable, Fact] = {}
        self._families: dict[Hashable, int] = {}

    def of(self, family: Hashable, content: Hashable, *, is_watched: bool) -> Fact:
        """Return the fact that something of a ``family`` has some ``content``."""
        number = self._families.setdefault(family, len(self._families))
        return self._facts.setdefault((number, content), Fact(len(self._facts), number, is_watched))


class RunMessage:
    """A message, without its sender and its recipients.

    Attributes:
        signatures: all signatures in it, also those inside signed values.
        traits: a bit for its kind, for each plain value, and for each such value in its place.
        fact: the message apart from who has signed.
        origin: the least :class:`LieOrigin` with which it has occurred.
    """

    def __init__(self, value: Value, term: Term, traits: int, fact: Fact) -> None:
        self.frozen: Hashable = value.original
        self.size = value.size
        self.is_constant = thaw(self.frozen) is self.frozen
        self.term = term
        self.signatures = tuple(
            dict.fromkeys(part for part in term.walk() if part.form is Form.SIGNATURE)
        )
        self.traits = traits
        self.fact = fact
        self.origin = LieOrigin.INVENTED


class Stimulus:
    """What makes a process take a step: a timer, a crash, or a message from some sender.

    Attributes:
        timer: as in :class:`.ProcessEvent`; empty for a message.
        traits: those of the message; 0 for a timer.
    """

    __slots__ = ("message", "number", "sender", "timer", "traits")

    def __init__(
        self, number: int, timer: str = "", sender: int = -1, message: RunMessage | None = None
    ) -> None:
        self.number = number
        self.timer = timer
        self.sender = sender
        self.message = message
        self.traits = 0 if message is None else message.traits

    def event(self, process: int) -> ProcessEvent:
        """Return the event of a search by which this happens at ``process``."""
        if self.message is None:
            return ProcessEvent(self.timer)
        return ProcessEvent(packet=Packet(self.sender, (process,), self.message.frozen))


class Messages:
    """The messages and stimuli that were met so far.

    Attributes:
        stimuli: each stimulus, at its number.
    """

    def __init__(self, values: ValueTable, facts: FactTable) -> None:
        self.terms = Terms()
        self.stimuli: list[Stimulus] = []
        self._values = values
        self._facts = facts
        self._messages: dict[Value, RunMessage] = {}
        self._known: dict[Hashable, Stimulus] = {}
        self._bits: dict[Hashable, int] = {}

    def __len__(self) -> int:
        return len(self._messages)

    def of(self, frozen: Hashable) -> RunMessage:
        """Return the message with a frozen value."""
        value = self._values.of_frozen(frozen)
        message = self._messages.get(value)
        if message is None:
            term = self.terms.of(value.original)
            traits = 0
            for trait in (sort_of(term), *_traits(term, ())):
                traits |= 1 << self._bits.setdefault(trait, len(self._bits))
            fact = self._facts.of(sort_of(term), _without_signers(term), is_watched=False)
            message = self._messages[value] = RunMessage(value, term, traits, fact)
        return message

    def arrival(self, sender: int, message: RunMessage) -> Stimulus:
        """Return the arrival of ``message`` from ``sender``."""
        key = sender, message
        return self._known.get(key) or self._new(key, "", sender, message)

    def timer(self, name: str) -> Stimulus:
        """Return the expiry of a timer, or a built-in event such as a crash."""
        return self._known.get(name) or self._new(name, name, -1, None)

    def _new(self, key: Hashable, timer: str, sender: int, message: RunMessage | None) -> Stimulus:
        stimulus = self._known[key] = Stimulus(len(self.stimuli), timer, sender, message)
        self.stimuli.append(stimulus)
        return stimulus


def tag_of(term: Term) -> Term | None:
    """Return the part of a message that seems to name its kind; None if none does.

    A wrong guess only makes the random runs less efficient.
    """
    fields = term.fields
    usual = [fields[name] for name in (0, "kind", "type") if name in fields]
    texts = [part for part in usual if issubclass(part.head.kind, str)]
    members = [part for part in fields.values() if issubclass(part.head.kind, Enum)]
    return next(iter([*members, *texts]), None)


def sort_of(term: Term) -> Hashable:
    """Return a key that messages of one kind share."""
    return term.kind, tag_of(term)


def _traits(term: Term, place: tuple[int, ...]) -> Iterator[Hashable]:
    """Yield each plain value in ``term``, alone and with its place."""
    if term.form is Form.LEAF:
        yield term
        yield place, term
    for index, part in enumerate(term.parts):
        yield from _traits(part, (*place, index if term.form is Form.RECORD else -1))


def _without_signers(term: Term) -> Hashable:
    """Return a key that is equal for terms which differ only in who has signed."""
    if not term.outermost:
        return term
    if term.is_certificate:
        return frozenset(_without_signers(one) for one in term.outermost)
    head = None if term.form is Form.SIGNATURE else term.head
    return head, *map(_without_signers, term.parts)


def likeness(traits: int, others: int) -> float:
    """Return how alike two messages are, from 0 to 1: the Jaccard index of their traits."""
    return (traits & others).bit_count() / ((traits | others).bit_count() or 1)

"""What liars can send: the messages of all runs, and what can be put together from them."""

import re
from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Callable, Collection, Generator, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import fields, is_dataclass
from itertools import filterfalse, islice
from random import Random

from poqi_checker.budget import check_budget
from poqi_custom.network.assembly import Assembly, TooManyLiesError
from poqi_custom.network.channels import NetworkKind
from poqi_custom.network.constructors import UnmakeableError
from poqi_custom.network.kinds import Fit
from poqi_custom.network.numbers import NumberInventor
from poqi_custom.network.signatures import Publication, signatures_in
from poqi_custom.network.terms import Term, Terms
from poqi_custom.network.words import Texts, WordInventor
from poqi_custom.processes.attributes import frozen_attributes
from poqi_custom.processes.freeze import Strict, StrictNumbering, with_copied_constants
from poqi_custom.processes.lint import encoded_messages, is_encoded, texts_with_numbers
from poqi_custom.processes.observation import load, process_with
from poqi_custom.processes.process import (
    Packet,
    Process,
    Turn,
    initial_attributes,
    timer_methods,
)
from poqi_custom.processes.state import RESTART, names_on_disk
from poqi_custom.processes.thaw import thaw

_MOST_LIES = 50_000
"""The number of lies at which no more are put together."""
_LIES_AT_ONCE = 64
_MOST_BUILT = 5_000
"""The most lies with built certificates, or invented numbers, that are not left to random runs."""
_FRUITLESS_RUNS, _MOST_RUNS, _MOST_MESSAGES, _STEPS = 30, 300, 300, 200
"""Limits of :func:`sent_at_random`: runs without a new message, all runs, messages, and steps."""
_MOST_PARTS = 200_000
"""The number of parts in all messages at which the random runs end, as messages can grow."""
_CHOICES, _REPEATS = 8, 0.1
"""How many calls of ``choose`` in a step are random, and how often a message arrives again."""


class Lies:
    """The messages that a lying process can send.

    Attributes:
        assembles: whether liars replace parts of messages (:mod:`.assembly`).
        builds: whether they also build certificates, which ends if there are too many.
        is_cut: True if they can put together more messages than are tried.
        has_assembled: True if they have put together a message that is not among the whole ones.
        largest: the largest message after each lesson that has brought a larger one.
    """

    def __init__(self, *, assembles: bool, terms: Terms | None = None) -> None:
        self.assembles, self.is_cut, self.has_assembled = assembles, False, False
        self.terms, self.builds = terms or Terms(), assembles
        self.largest: list[Hashable] = []
        self._said: StrictNumbering[Hashable] = StrictNumbering()
        self._told: dict[tuple[int, ...], list[Hashable]] = {}
        self._makers: dict[tuple[int, ...], Iterator[None]] = {}
        self._unusual: dict[tuple[int, ...], frozenset[Strict]] = {}

    def __len__(self) -> int:
        return len(self._said)

    @property
    def messages(self) -> Collection[Hashable]:
        """The messages that were sent in some run, without their senders and recipients."""
        return tuple(self._said.values)

    def learn(self, messages: Iterable[Hashable]) -> None:
        """Add messages that were sent in some run, so that liars can use them."""
        known = len(self)
        for message in messages:
            if not isinstance(message, Publication):
                self._said.number(message)
                # A constant has no parts to replace, but a liar can also send one that equals it.
                self._said.number(with_copied_constants(message))
        if len(self) > known:
            self._told, self._makers = {}, {}
            largest = max([*self.largest[-1:], *self._said.values[known:]], key=size_of)
            self.largest += [] if self.largest and largest is self.largest[-1] else [largest]

    def told_by(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        """Return what the processes ``lying`` can send, if the signatures in it are public."""
        for _ in self.making(lying):
            pass
        return self._told.get(lying, ())

    def making(self, lying: tuple[int, ...]) -> Iterator[None]:
        """Yield now and then while :meth:`told_by` is made; a later call goes on from there."""
        while lying and lying not in self._told:
            # An error ends a generator, so this one is put back only afterwards.
            maker = self._makers.pop(lying, None) or self._make(lying)
            deque(islice(maker, _LIES_AT_ONCE), maxlen=0)
            if lying not in self._told:
                self._makers[lying] = maker
                yield

    def _make(self, lying: tuple[int, ...]) -> Iterator[None]:
        """Store the lies of the processes ``lying``, and yield after each."""
        said = list(map(self.terms.of, self.messages))
        assembly = Assembly(self.terms, said, lying)
        told = dict.fromkeys(assembly.whole)
        try:
            for lie in assembly.assembled() if self.assembles else ():
                told[lie] = None
                if len(told) > _MOST_LIES:
                    raise TooManyLiesError
                yield
        except TooManyLiesError:
            self.is_cut = True
        built = list(_values((yield from self._built(assembly, told))))
        self.has_assembled |= self.is_cut or bool(built) or len(told) > len(assembly.whole)
        known, fits = set(said), dict[Term, Fit]()
        for lie in filterfalse(known.__contains__, told):
            fits[lie] = assembly.fit(lie)
            yield
        replaced = _values(lie for lie, fit in fits.items() if fit is not Fit.ILL)
        doubtful = _values(lie for lie, fit in fits.items() if fit is Fit.DOUBTFUL)
        self._told[lying] = [*self.messages, *replaced, *built]
        self._unusual[lying] = frozenset(map(Strict, (*doubtful, *built)))

    def at_hand(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        """Return :meth:`told_by` if that is known, and otherwise the whole messages."""
        return self._told.get(lying) or self._said.values

    def unusual(self, lying: tuple[int, ...]) -> frozenset[Strict]:
        """Return the lies on which an error is not a violation, such as empty certificates."""
        self.told_by(lying)
        return self._unusual.get(lying, frozenset())

    def _built(
        self, assembly: Assembly, told: Collection[Term]
    ) -> Generator[None, None, Collection[Term]]:
        """Return the lies with built certificates that are not ``told`` yet; none if too many."""
        built = dict[Term, None]()
        try:
            for lie in assembly.built() if self.builds and not self.is_cut else ():
                if lie not in told and assembly.fit(lie) is not Fit.ILL:
                    built[lie] = None
                if len(built) > _MOST_BUILT:
                    raise TooManyLiesError
                yield
        except TooManyLiesError:
            self.builds = False
            return ()
        return built

    @property
    def are_signed(self) -> bool:
        """Whether some message has a signature."""
        return any(any(signatures_in(message)) for message in self.messages)

    @property
    def have_numbers(self) -> bool:
        """Whether some message has a number in it."""
        return bool(NumberInventor(self.terms, map(self.terms.of, self.messages), ()))

    @property
    def are_encoded(self) -> bool:
        """Whether every message is JSON or a pickle, which liars cannot take apart."""
        return bool(self) and all(map(is_encoded, self.messages))

    def limits(self) -> Iterator[str]:
        """Yield a note on each sort of text whose parts liars cannot change."""
        parts = (part for message in self.messages for part in self.terms.of(message).walk())
        yield from encoded_messages(part.value for part in parts if part.is_text)
        yield from texts_with_numbers(self.messages)

    def remarks(self) -> Iterator[str]:
        """Yield a note on a counterexample with lies, if no message is signed."""
        if not self.are_signed:
            yield (
                "a liar can forge all that a message says of other processes, such as their votes; "
                "it cannot forge the signature that self.sign(value) returns"
            )


class InventedLies(Lies, ABC):
    """Some lies, and further ones with a value that no honest process has in its place."""

    def __init__(self, ordinary: Lies) -> None:
        super().__init__(assembles=True, terms=ordinary.terms)
        self.learn(ordinary.messages)
        self.ordinary = ordinary

    def told_by(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        """Return what the processes ``lying`` can send.

        Raises:
            TooManyLiesError: too many of these have an invented value.
        """
        if lying and lying not in self._told:
            ordinary, invented = self.ordinary.told_by(lying), self._invented_by(lying)
            self._told[lying] = [*ordinary, *invented]
            self._unusual[lying] = self.ordinary.unusual(lying).union(map(Strict, invented))
        return self._told.get(lying, ())

    @abstractmethod
    def _invented_by(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        """Return the lies with an invented value; see :meth:`told_by`."""


class LiesWithWords(InventedLies):
    """Some lies, and the whole messages with another enum member, truth value or text."""

    def __init__(self, ordinary: Lies, texts: Texts) -> None:
        super().__init__(ordinary)
        self._texts = texts

    def inventor(self, lying: tuple[int, ...] = ()) -> WordInventor:
        """Return the words that the processes ``lying`` can try."""
        return WordInventor(self.terms, list(map(self.terms.of, self.messages)), lying, self._texts)

    def _invented_by(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        invented = dict[Term, None]()
        for lie in self.inventor(lying).lies():
            check_budget()
            invented[lie] = None
            if len(invented) > _MOST_BUILT:
                raise TooManyLiesError
        return list(_values(invented))


class LiesWithNumbers(InventedLies):
    """Some lies, and each of them with a number above or below all honest ones."""

    def _invented_by(self, lying: tuple[int, ...]) -> Sequence[Hashable]:
        """Return the lies with an invented number; see :meth:`told_by`."""
        inventor = NumberInventor(self.terms, map(self.terms.of, self.messages), lying)
        invented = dict[Term, None]()
        for lie in self.ordinary.told_by(lying):
            check_budget()
            invented.update(dict.fromkeys(inventor.lies(self.terms.of(lie))))
            if len(invented) > _MOST_BUILT:
                raise TooManyLiesError
        return list(_values(invented))


def _values(lies: Iterable[Term]) -> Iterator[Hashable]:
    """Yield the frozen value of each lie that the user's constructors accept."""
    for lie in lies:
        with suppress(UnmakeableError):
            yield lie.value


class _LiveRun:
    """A random run without liars, on objects that are changed in place.

    That is fifty times as fast as the steps of a search, which store and compare states.
    """

    def __init__(
        self,
        prototypes: Sequence[Process],
        network: NetworkKind,
        within: Callable[[Process], object] | None,
        random: Random,
    ) -> None:
        self._prototypes, self._kinds = prototypes, [type(one) for one in prototypes]
        self._network, self._within, self._random = network, within, random
        self._transit: list[tuple[int, Packet]] = []
        self._processes: list[Process] = []
        self.sent: list[Hashable] = []
        self.parts = 0

    def _turn(self, number: int) -> Turn:
        return Turn(number, self._kinds, self._random.randbytes(_CHOICES))

    def _started(self, number: int) -> Process:
        prototype = self._prototypes[number]
        attributes = initial_attributes(prototype)
        values = frozen_attributes(attributes, list(attributes), prototype, number)
        memory = tuple(zip(attributes, values, strict=True))
        process = process_with(self._kinds[number], memory, self._turn(number))
        process.start()
        return process

    def _send(self, process: Process) -> None:
        for packet in process._turn.sent:
            self.parts += _parts_in(packet.message)
            self.sent.append(packet.message)
            self._transit += [(recipient, packet) for recipient in packet.to]
        process._turn = self._turn(process.me)

    def _is_within(self, process: Process) -> bool:
        return self._within is None or bool(self._within(process))

    def run(self, timers: Sequence[tuple[int, str]], haste: float) -> None:
        """Take steps; ``haste`` is the probability that a timer expires before a message comes."""
        random, transit, network = self._random, self._transit, self._network
        self._processes = [self._started(number) for number in range(len(self._kinds))]
        for process in filter(self._is_within, self._processes):
            self._send(process)
        anytime = [(me, it) for me, it in timers if not network.waits(self._kinds[me], it)]
        all_wait = network.is_synchronous and not network.has_requests
        for _ in range(_STEPS):
            if self.parts > _MOST_PARTS:
                return
            if network.arrives_once:
                loads = Counter((recipient, packet.sender) for recipient, packet in transit)
                if max(loads.values(), default=0) > network.capacity:
                    return
            if transit and (all_wait or random.random() > haste):
                self._deliver()
            elif timers:
                self._expire(*random.choice(anytime if transit else timers))

    def _deliver(self) -> None:
        index = self._random.randrange(len(self._transit))
        recipient, packet = self._transit[index]
        if self._network.name == "fifo":
            routes = [(to, other.sender) for to, other in self._transit]
            index = routes.index((recipient, packet.sender))
        process = self._processes[recipient]
        if self._is_within(process):
            _, packet = self._transit[index]
            if self._network.arrives_once or self._random.random() > _REPEATS:
                del self._transit[index]
            if hasattr(process, "receive"):
                process.receive(packet.sender, thaw(packet.message))
            self._send(process)

    def _expire(self, number: int, timer: str) -> None:
        process = self._processes[number]
        if not self._is_within(process):
            return
        if timer == RESTART:
            names = names_on_disk(type(process), vars(process)).intersection(vars(process))
            on_disk = frozen_attributes(vars(process), sorted(names), process, number)
            process = self._processes[number] = self._started(number)
            load(process, tuple(zip(sorted(names), on_disk, strict=True)), number, None)
        getattr(process, timer)()
        self._send(process)


def _parts_in(message: Hashable) -> int:
    """Count the parts of a frozen message, but only up to the limit, as their number may double."""
    parts: list[object] = [message]
    for part in parts:
        if len(parts) > _MOST_PARTS:
            break
        if isinstance(part, tuple | frozenset):
            parts.extend(part)
    return sum(1 + len(part) // 100 if isinstance(part, str | bytes) else 1 for part in parts)


def sent_at_random(
    prototypes: Sequence[Process],
    network: NetworkKind,
    within: Callable[[Process], object] | None,
    restarting: Collection[int],
) -> Iterator[Hashable]:
    """Yield the messages of random runs without liars; some are yielded more than once."""
    random, fruitless, known = Random(0), 0, set[Strict]()
    timers = [(me, name) for me, one in enumerate(prototypes) for name in timer_methods(type(one))]
    timers += [(number, RESTART) for number in restarting]
    parts = 0
    for _ in range(_MOST_RUNS):
        run, size = _LiveRun(prototypes, network, within, random), len(known)
        try:
            # Timers that expire early keep a run from getting to the last phases of a protocol.
            run.run(timers, random.choice((0.0, 0.02, 0.1, 0.5)))
        except TimeoutError:  # A method that hangs would cost seconds in each run.
            run.parts += 10 * _MOST_PARTS
        except Exception, SystemExit:
            pass  # A search reports the error, with the run that leads to it.
        parts += run.parts
        known.update(map(Strict, run.sent))
        yield from run.sent
        fruitless = fruitless + 1 if len(known) == size else 0
        if fruitless == _FRUITLESS_RUNS or len(known) > _MOST_MESSAGES or parts > 10 * _MOST_PARTS:
            return


def size_of(value: object) -> int:
    """Return a measure of growth: the sum of all integers and container lengths in ``value``."""
    if isinstance(value, int):
        return abs(value)
    if isinstance(value, str):
        return sum(map(int, re.findall(r"\d{1,9}", value)))
    if isinstance(value, tuple | frozenset):
        return len(value) + sum(map(size_of, value))
    if is_dataclass(value) and not isinstance(value, type):
        return 1 + sum(size_of(getattr(value, field.name)) for field in fields(value))
    return 0

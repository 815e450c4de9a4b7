"""Small random protocols, written like a custom protocol, with random properties."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import count
from random import Random
from types import MappingProxyType
from typing import Any, NamedTuple

from poqi import Process, Signed, timer
from tests.extensions.custom.helpers.ordinary_objects import BOXES, Calling, Mark, Note
from tests.extensions.custom.helpers.plain_network import Environment
from tests.extensions.custom.helpers.random_containers import CONTAINERS, Container

VALUES = range(3)
WITH_LIARS = "signatures", "records", "certificates"
"""The themes of protocols in which mostly a process lies."""


class Ask(NamedTuple):
    """A message that equals a :class:`Vote` with the same number, as both are tuples.

    The checker must still tell the two messages apart.
    """

    number: int


class Vote(NamedTuple):
    number: int


WORDS = (Ask(1), Vote(1))


@dataclass
class Entry:
    """An object that a process stores in two attributes at once, ``log`` and ``waiting``.

    A change of the object must be visible in both attributes.
    """

    count: int = 0


class Drawn(Process):
    """A process that follows random :attr:`rules`, which depend on the event and on ``self.x``."""

    only_rises: bool
    """Whether ``self.x`` never falls, so that messages lose their effect for good."""
    rules: Mapping[Any, list[tuple[Any, ...]]]
    """``(repr of the event, x)`` -> the actions to take, such as ``("set", 2)``."""
    container: Container
    """The kind of ``self.box``, which holds some of the :data:`VALUES`."""
    has_objects = False
    """Whether its log has a :class:`Mark`, and it sends a :class:`Note` for a :class:`Vote`."""

    def start(self):
        self.x, self.heard, self.log, self.waiting = 0, set(), [], {}
        self.box, self.kept = self.container.new(), frozenset()
        if isinstance(self.box, Calling):
            self.box.notify = self.hears
        self.follow("start")

    def hears(self, number):
        self.heard.add(number)

    def says(self, to, message):
        is_object = self.has_objects and type(message) is Vote
        self.send(to, Note(number=message.number) if is_object else message)

    def restart(self):
        self.follow("restart")

    @timer
    def works(self):
        self.follow("works")

    @timer
    def rests(self):
        self.follow("rests")

    def receive(self, sender, message):
        if isinstance(message, Note):
            self.follow(Vote(message.read()), sender)
        elif isinstance(message, Signed):
            self.follow(("signed by", message.signer), sender, message)
        elif isinstance(message, list):
            self.follow(("certified by", len({one.signer for one in message})), sender)
        elif isinstance(message, dict):
            self.follow(("shown", next(iter(message), 0)), sender)
        elif message[0] == "proof":
            _, number, signed = message
            signers = {one.signer for one in signed if one.value == number}
            self.follow(("proved by", len(signers)), sender, certificate=signed)
        else:
            self.follow(message, sender)

    def numbers(self):
        return self.container.numbers(self.box)

    def follow(self, event, sender=0, signed=None, certificate=None):
        least = self.x if self.only_rises else 0
        for name, *arguments in self.rules.get((repr(event), self.x), ()):
            match name:
                case "set":
                    (self.x,) = arguments
                case "choose":
                    self.x = self.choose(*arguments)
                case "tell":
                    self.says(self.others, *arguments)
                case "tell one":
                    self.says(*arguments)
                case "answer":
                    self.says(sender, *arguments)
                case "hear":
                    self.heard.add(sender)
                case "append" if not self.log:
                    self.log.append(Mark(self.log) if self.has_objects else Entry())
                    self.waiting[sender] = self.log[0]
                case "mark" if self.waiting:
                    next(iter(self.waiting.values())).count = 1
                case "forget":
                    self.waiting.clear()
                case "record" if event != "start":
                    self.record(*arguments)
                case "put":
                    for number in arguments or [sender]:
                        if number not in self.numbers():
                            self.box = self.container.add(self.box, number)
                case "pick" if len(self.numbers()) > arguments[0]:
                    self.x = self.numbers()[arguments[0]]
                case "show":
                    self.send(self.others, dict.fromkeys(self.numbers()))
                case "record all" if event != "start":
                    self.record(dict.fromkeys(self.numbers()))
                case "sign":
                    self.send(self.others, self.sign(*arguments))
                case "pass on" if signed:
                    self.send(self.others, signed)
                case "certify" if signed:
                    self.send(self.others, [signed, self.sign(signed.value)])
                case "prove" if signed:
                    self.send(
                        self.others, ("proof", signed.value, [signed, self.sign(self.x or 1)])
                    )
                case "keep" if certificate:
                    self.kept = frozenset(certificate)
                case "show kept" if self.kept:
                    self.send(self.others, ("proof", min(self.kept).value, sorted(self.kept)))
                case "name signer" if self.kept:
                    self.x = max(self.kept).signer
                case "fail":
                    assert not self.heard
        self.x = max(self.x, least)


class RandomProtocol(NamedTuple):
    """A random protocol with its faults and properties: the arguments of :class:`poqi.Protocol`.

    Attributes:
        kinds: the class of each process.
        faults: how many processes can crash or lie, such as ``{"crashes": 1, "liars": 0}``.
        promises: the properties, such as ``{"never": {"two leaders": function}}``.
        within: returns whether a process is within the bounds of the search; None for no bounds.
        environment: the network, the kind of crashes and more properties; None for the defaults.
    """

    kinds: list[type[Drawn]]
    faults: dict[str, Any]
    promises: dict[str, dict[str, Any]]
    within: Callable[[Any], object] | None
    environment: Environment | None


def _actions(random: Random, processes: int, theme: str) -> list[tuple[Any, ...]]:
    word, one = random.choice(WORDS), random.randrange(processes)
    options = random.sample(VALUES, random.choice((2, 2, 3)))
    several = [
        ("set", random.choice(VALUES)),
        ("set", random.choice(VALUES)),
        ("choose", *options),
        ("tell", word),
        ("tell one", one, word),
        ("answer", word),
        ("hear",),
        ("append",),
        ("mark",),
        ("forget",),
        ("fail",),
        ("record", random.choice(VALUES)),
    ]
    weights = [4, 4, 3, 4, 3, 3, 1, 1, 1, 0.3, 0.1, 2]
    if theme == "containers":
        several += [
            ("put",),
            ("put", *options),
            ("put", options[0]),
            ("pick", random.choice(VALUES)),
        ]
        several += [("show",), ("record all",)]
        weights += [8, 12, 8, 8, 2, 2]
    if theme == "signatures":
        several += [("sign", word), ("pass on",), ("certify",)]
        weights += [12, 5, 5]
    if theme == "records":
        several += [("tell", ("pair", *random.choices(VALUES, k=2)))]
        weights += [30]
    return random.choices(several, weights, k=random.choice((1, 1, 2)))


def _certifying(random: Random, processes: int) -> dict[tuple[str, int], list[tuple[Any, ...]]]:
    """Return rules by which processes make certificates, keep them, pass them on and read them."""

    def moves_on() -> list[tuple[Any, ...]]:
        assignment = "set", random.choice((1, 2))
        return [assignment] if random.random() < 0.7 else []

    rules = {("'works'", 0): [("sign", random.choice((1, 1, 2))), *moves_on()]}
    for signer in random.choices(range(processes), k=2):
        rules[repr(("signed by", signer)), random.choice(VALUES)] = [("prove",), *moves_on()]
    for signers in 2, random.choice((0, 1, 2)):
        rules[repr(("proved by", signers)), random.choice(VALUES)] = [("keep",), *moves_on()]
    rules["'rests'", random.choice(VALUES)] = [random.choice((("show kept",), ("name signer",)))]
    return {key: actions for key, actions in rules.items() if random.random() < 0.8}


def _kind(random: Random, number: int, processes: int, theme: str) -> type[Drawn]:
    triggers: list[Any] = ["works", "works", "rests", *WORDS]
    if theme == "containers":
        triggers.append(("shown", random.choice(VALUES)))
    if theme == "signatures":
        triggers += [("signed by", one) for one in range(processes)]
        triggers.append(("certified by", random.choice((1, 2, 2))))
    if theme == "records":
        triggers += [("pair", *random.choices(VALUES, k=2)) for _ in range(5)]
    events = [*map(repr, triggers)]
    rules = {
        (random.choice(events), random.choice((0, *VALUES))): _actions(random, processes, theme)
        for _ in range(random.randint(3, 9))
    }
    if random.random() < 0.2:
        rules["'start'", 0] = [it for it in _actions(random, processes, theme) if it != ("fail",)]
        rules["'restart'", random.choice(VALUES)] = _actions(random, processes, theme)
    if theme == "certificates":
        rules = {**dict(list(rules.items())[:3]), **_certifying(random, processes)}
    if theme in WITH_LIARS and random.random() < 0.5:  # Only a liar sends these numbers.
        invented = Ask(2), Vote(0), ("pair", 3, random.choice(VALUES)), ("pair", 1, -1)
        for message in random.sample(invented, 2):
            rules[repr(message), random.choice(VALUES)] = _actions(random, processes, theme)
    keeps = random.choice(((), ("x",), ("log", "waiting"), ("box",)))
    container = CONTAINERS[random.choice([*CONTAINERS, "dict", "dict", "dict"])]
    return type(
        f"Kind{number}",
        (Drawn,),
        {
            "rules": MappingProxyType(rules),
            "only_rises": random.random() < 0.4,
            "keeps": keeps,
            "container": container,
        },
    )


def _condition(random: Random, processes: int, theme: str) -> Callable[[list[Any]], bool]:
    """Return a random predicate on the list of processes."""
    who, value, least = random.randrange(processes), random.choice(VALUES), random.choice((1, 2))

    def has_value(all: list[Any]) -> bool:
        return any(one.me == who and one.x == value for one in all)

    def several_have(all: list[Any]) -> bool:
        return sum(one.x == value for one in all) >= least

    def nobody_has(all: list[Any]) -> bool:
        return all[0].x != value and all[-1].x != value

    def is_marked(all: list[Any]) -> bool:
        return any(entry.count for one in all for entry in one.log)

    def has_heard(all: list[Any]) -> bool:
        return all[0].x == value and len(all[-1].heard) >= least

    def is_second(all: list[Any]) -> bool:
        return any(one.numbers()[1:2] == [value] for one in all)

    def orders_differ(all: list[Any]) -> bool:
        first, last = all[0].numbers(), all[-1].numbers()
        return first != last and sorted(first) == sorted(last)

    def holds_several(all: list[Any]) -> bool:
        return sum(len(one.numbers()) > 1 for one in all) >= least

    if theme == "containers" and random.random() < 0.5:
        return random.choice((is_second, orders_differ, holds_several))
    return random.choice((has_value, has_value, several_have, nobody_has, is_marked, has_heard))


def draw_for_proof(seed: int) -> RandomProtocol:
    """Return a random protocol that a proof by splitting can take, with many ``never`` properties.

    Each forbids a combination of values, so a proof must tell which ones can occur together.
    """
    random = Random(seed)
    event = random.choice(("", "", "proved by"))  # Some must have certificates.
    drawn = next(
        it
        for it in map(draw, count(seed << 10))
        if it.faults["liars"] and any(event in name for name, _ in it.kinds[0].rules)
    )

    def forbidding(values: dict[int, int]) -> Callable[[list[Any]], bool]:
        return lambda all: values.items() <= {one.me: one.x for one in all}.items()

    never = dict(drawn.promises["never"])
    for _ in range(6):
        some = random.sample(range(len(drawn.kinds)), random.choice((2, 2, len(drawn.kinds))))
        values = {me: random.choice(VALUES) for me in sorted(some)}
        never[f"never {values}"] = forbidding(values)
    environment = drawn.environment if random.random() < 0.2 else None
    return drawn._replace(
        faults={**drawn.faults, "crashes": 0},
        promises={**{key: {} for key in drawn.promises}, "never": never},
        environment=environment
        and environment._replace(restarts=True, forbidden={}, allowed=None, mid_step_crashes=False),
    )


def draw(seed: int) -> RandomProtocol:
    """Return a random protocol with its properties; the same seed always gives the same one.

    Most of these protocols are so small that a plain search finishes at once.
    """
    random = Random(seed)
    # Symmetry reduction applies only to symmetric protocols, so draw some on purpose.
    is_symmetric = random.random() < 0.3
    processes = 3 if is_symmetric else random.choice((1, 2, 2, 2, 3))
    kinds = random.choice((1, 1, 2) if is_symmetric else (1, 2, 3))
    theme = random.choice(("plain", "containers", "containers", *WITH_LIARS))
    several = [_kind(random, number, processes, theme) for number in range(kinds)]
    faults = ((0, 0), (0, 0), (1, 0), (0, 1), (0, 1), (1, 1), (2, 0), (0, 2))
    if theme in WITH_LIARS:
        faults += ((0, 1),) * 10
    crashes, liars = random.choice([pair for pair in faults if sum(pair) < processes] or [(1, 0)])

    def condition() -> Callable[[list[Any]], bool]:
        return _condition(random, processes, theme)

    promises: dict[str, dict[str, Any]] = {
        "never": {f"never {number}": condition() for number in range(random.choice((0, 1, 2)))},
        "in_the_end": {f"end {number}": condition() for number in range(random.choice((0, 1, 2)))},
        "leads_to": {
            f"leads {number}": (condition(), condition()) for number in range(random.choice((0, 1)))
        },
        "settles": {f"settles {number}": condition() for number in range(random.choice((0, 1)))},
    }
    # Symmetry reduction and the dropping of messages apply only to safety properties.
    if is_symmetric or random.random() < 0.3:
        promises = {**{key: {} for key in promises}, "never": {"never": condition()}}
        if random.random() < 0.5:
            promises["never"]["nothing"] = lambda all: False
    liars *= not is_symmetric or theme in WITH_LIARS
    bound, who = random.choice(VALUES), random.randrange(processes)
    within = None
    if random.random() < 0.15:

        def within(one: Any) -> bool:
            return one.x != bound or one.me != who

    environment = None
    if random.random() < 0.6:
        pair = random.choice(VALUES), random.choice(VALUES)
        allowed = frozenset(random.sample([(one, it) for one in VALUES for it in VALUES], 6))
        environment = Environment(
            random.choice(("repeats", "once", "fifo")),
            random.random() < 0.4,
            random.choice((1, 2)),
            not crashes or random.random() < 0.5,
            {"order": pair} if random.random() < 0.4 else {},
            allowed if random.random() < 0.4 else None,
        )
    chosen = [random.choice(several) for _ in range(processes)]
    spelling = Random(f"objects {seed}")
    for kind in several if spelling.random() < 0.6 else ():
        box = spelling.choice([*BOXES])
        kind.has_objects, kind.container = True, BOXES[box]
        kind.leaves_out = ("box.lock",) if box == "Locked" else ()
    options = {"crashes": crashes, "liars": liars, "lies": random.choice(("auto", "auto", "whole"))}
    if 0 < liars <= chosen.count(chosen[-1]) and random.random() < 0.3:
        options["may_lie"] = chosen[-1]
    if crashes and random.random() < 0.4:
        environment = (environment or Environment())._replace(mid_step_crashes=True)
    return RandomProtocol(chosen, options, promises, within, environment)

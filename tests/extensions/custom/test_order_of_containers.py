"""A dictionary keeps its order wherever a user's function can see it; a set has none."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import count

import pytest

from poqi import Process, Protocol, linearizable, timer
from poqi_checker.model import ModelError

CALLS = count()


class Guest(Process):
    def start(self):
        self.send(0, "here")


def party(look, container=dict, guests=3, **promises) -> Protocol:
    """Return a protocol whose host applies ``look`` to its list of guests, once all are there."""

    class Host(Process):
        def start(self):
            self.guests, self.seen = container(), None

        def receive(self, guest, message):
            if guest not in self.guests:
                self.guests[guest] = guest

        @timer
        def looks(self):
            if len(self.guests) == guests:
                self.seen = look(self.guests)

    return Protocol([Host, *[Guest] * guests], **promises)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("container", [dict, Counter, lambda: defaultdict(int)])
@pytest.mark.parametrize(
    "look",
    [
        lambda guests: [*guests],
        lambda guests: [*guests.values()],
        lambda guests: [*{**guests}],
        lambda guests: [*guests.copy()],
        lambda guests: [*reversed(guests)][::-1],
    ],
)
def test_a_handler_sees_every_order_of_arrival(look, container) -> None:
    protocol = party(look, container, never={"2, 3, 1": lambda all: all[0].seen == [2, 3, 1]})
    (result,) = protocol.check("plain").results
    assert result.length == 7


@pytest.mark.slow
def test_an_order_that_is_neither_the_sorted_nor_the_reversed_one_is_seen() -> None:
    protocol = party(lambda guests: [*guests][1] == 3, never={"3": lambda all: all[0].seen})
    assert protocol.check().verdict.value == "violated"


@pytest.mark.slow  # Runs a search.
def test_a_property_and_a_bound_see_the_order() -> None:
    never = {"2, 1": lambda all: [*all[0].guests] == [2, 1]}
    assert party(len, never=never).check().verdict.value == "violated"

    def is_sorted(one):
        return isinstance(one, Guest) or [*one.guests] == sorted(one.guests)

    never = {"3, 1, 2": lambda all: all[0].seen == [3, 1, 2]}
    assert party(list, never=never, within=is_sorted).check().verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("look", [len, sorted, lambda guests: sum(guests.values())])
def test_an_order_that_nothing_can_see_adds_no_states(look) -> None:
    never = {"too many": lambda all: max(all[0].guests, default=0) > 4}
    assert party(look, guests=4, never=never).check("plain").states == 3**4 + 1


def test_a_large_dictionary_that_always_has_the_same_order_is_cheap() -> None:
    calls = count()

    class Leader(Process):
        def start(self):
            self.matched = dict.fromkeys("hgfedcba", 0)

        @timer
        def counts(self):
            next(calls)
            self.matched["a"] = min(sum(self.matched.values()) + 1, 5)

    assert Protocol([Leader], never={"nothing": lambda all: False}).check("plain").states == 6
    assert next(calls) < 200


@pytest.mark.slow
def test_messages_objects_and_histories_keep_the_order() -> None:
    @dataclass
    class Pair:
        right: int
        left: int

    class Speaker(Process):
        def start(self):
            self.pair = Pair(1, 2)

        @timer
        def speaks(self):
            self.send(self.me, {"b": 1, "a": 2})

        def receive(self, sender, message):
            self.record(message, [*vars(self.pair)])

    class Rule:
        def __init__(self):
            self.known = {"z": 0, "y": 0}

        def record(self, process, message, names):
            assert [*self.known, *message, *names] == ["z", "y", "b", "a", "right", "left"]

    assert Protocol([Speaker], history={"as made": Rule}).check().verdict.value == "holds"


def test_a_result_is_compared_as_python_compares_dictionaries() -> None:
    class Table:
        def read(self):
            return {"a": 1, "b": 2}

    class Reader(Process):
        @timer
        def reads(self):
            self.record("call", "read")
            self.record("return", {"b": 2, "a": 1})

    assert Protocol([Reader], history={"one": linearizable(Table)}).check().verdict.value == "holds"


@pytest.mark.slow
def test_an_abstract_process_that_sees_the_order_needs_it_from_the_mapping() -> None:
    class Line(Process):
        def start(self):
            self.waiting = {"b": 0, "a": 0}

        @timer
        def serves(self):
            if self.waiting:
                del self.waiting[next(iter(self.waiting))]

    class ByName(Line):
        @timer
        def serves(self):
            if self.waiting:
                del self.waiting[min(self.waiting)]

    refines = Line, lambda all: {"waiting": all[0].waiting}
    assert Protocol([Line], refines=refines).check().verdict.value == "holds"
    assert Protocol([ByName], refines=refines).check().verdict.value == "violated"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("pick", [lambda names: next(iter(names)), lambda names: next(CALLS)])
def test_a_step_that_is_not_deterministic_is_found_however_late(pick) -> None:
    class Late(Process):
        def start(self):
            self.steps, self.names, self.picked = 0, {"a", "b"}, None

        @timer
        def goes_on(self):
            if self.steps < 700:
                self.steps += 1
            elif self.picked is None:
                self.picked = pick(self.names)

    with pytest.raises(ModelError, match="this step is not deterministic"):
        Protocol([Late], never={"nothing": lambda all: False}).check("plain")


def test_a_property_must_not_depend_on_the_order_of_a_set() -> None:
    class Holder(Process):
        def start(self):
            self.names = {"a", "b"}

    with pytest.raises(ModelError, match="'a first' depends on the order of a set"):
        Protocol([Holder], never={"a first": lambda all: [*all[0].names] == ["a", "b"]}).check()


@dataclass(frozen=True)
class Certificate:
    names: frozenset


NAMES = frozenset({"a", "b"})


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("message", "first"),
    [
        (NAMES, lambda names: next(iter(names))),
        (("vote", NAMES), lambda message: max(message[1], key=len)),
        ({"names": NAMES}, lambda message: next(iter(message["names"]))),
        (Certificate(NAMES), lambda certificate: next(iter(certificate.names))),
        (NAMES, lambda names: next(iter(names - {"c"}))),
        ({*NAMES}, lambda names: next(iter(names.union({"a"})))),
    ],
)
@pytest.mark.parametrize("acts_on", ["a", "b"])
def test_no_kind_of_set_has_an_order(message, first, acts_on) -> None:
    """For one value of ``acts_on`` the message has no effect in this process's own order."""

    class Reader(Process):
        def start(self):
            self.acted = False
            self.send(self.me, message)

        def receive(self, sender, message):
            if first(message) == acts_on:
                self.acted = True

    with pytest.raises(ModelError, match="the order of a set"):
        Protocol([Reader], never={"acted": lambda all: all[0].acted and False}).check("plain")


def test_a_frozenset_whose_order_nothing_uses_stays_what_it_is() -> None:
    class Keeper(Process):
        def start(self):
            self.kept = None
            self.send(self.me, Certificate(NAMES))

        def receive(self, sender, certificate):
            self.kept = certificate, min(certificate.names | {"c"}), {certificate.names: 1}

    never = {
        "changed": lambda all: all[0].kept not in (None, (Certificate(NAMES), "a", {NAMES: 1}))
    }
    found = Protocol([Keeper], never=never).check("plain")
    assert (found.verdict.value, found.states) == ("holds", 3)


def test_a_history_rule_must_not_depend_on_the_order_of_a_set() -> None:
    class Bag:
        def __init__(self):
            self.names = {"a", "b"}

        def take(self):
            return self.names.pop()

        def record(self, process, *event):
            return self.take() == "a"

    class Taker(Process):
        @timer
        def takes(self):
            self.record("call", "take")
            self.record("return", "a")

    for rule in linearizable(Bag), Bag:
        with pytest.raises(ModelError, match="depends on the order of a set"):
            Protocol([Taker], history={"a bag": rule}).check()

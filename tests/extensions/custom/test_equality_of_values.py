"""Neither ``==`` nor ``type`` hides a state from the search."""

from dataclasses import dataclass, field
from decimal import Decimal
from functools import cached_property
from typing import NamedTuple

import pytest

from poqi import Process, Protocol, timer


@dataclass(frozen=True, order=True)
class Uncompared:
    ballot: int
    value: str = field(compare=False)


@dataclass(frozen=True, slots=True)
class Slotted:
    ballot: int
    value: str = field(compare=False, repr=False)


@dataclass(frozen=True)
class Ballot:
    ballot: int


@dataclass(frozen=True, eq=False)
class Inheriting(Ballot):
    value: str


@dataclass(frozen=True)
class OwnEquality:
    ballot: int
    value: str

    def __eq__(self, other):
        return self.ballot == other.ballot

    def __hash__(self):
        return self.ballot


class OwnTuple(NamedTuple):
    ballot: int
    value: str

    def __eq__(self, other):
        return self.ballot == other.ballot

    def __hash__(self):
        return self.ballot


class Caseless(str):
    __slots__ = ()

    def __eq__(self, other):
        return self.lower() == other.lower()

    def __hash__(self):
        return hash(self.lower())


@dataclass(frozen=True)
class Envelope:
    content: object


def with_extra(value: str) -> Ballot:
    ballot = Ballot(1)
    object.__setattr__(ballot, "value", value)
    return ballot


RECORDS = Uncompared, Slotted, Inheriting, OwnEquality, OwnTuple
VALUES = {
    **{it.__name__: (lambda value, it=it: it(1, value), lambda one: one.value) for it in RECORDS},
    "no field": (with_extra, lambda one: one.value),
    "text": (Caseless, str.isupper),
    "decimal": (lambda value: Decimal("1.0" if value == "a" else "1.00"), str),
}
"""Name -> how to make two equal values from "a" and "A", and how to tell them apart."""
WRAPPINGS = {
    "bare": (lambda one: one, lambda one: one),
    "frozenset": (lambda one: frozenset([one]), lambda one: next(iter(one))),
    "key": (lambda one: {one: 0}, lambda one: next(iter(one))),
    "dataclass": (Envelope, lambda one: one.content),
}


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("wrapping", WRAPPINGS)
@pytest.mark.parametrize("name", VALUES)
def test_equal_values_that_differ_are_two_states(name: str, wrapping: str) -> None:
    (make, tell), (wrap, unwrap) = VALUES[name], WRAPPINGS[wrapping]

    class Leader(Process):
        def start(self):
            self.send(self.others, wrap(make("a")))
            self.send(self.others, wrap(make("A")))

    class Follower(Process):
        def start(self):
            self.accepted = None

        def receive(self, sender, proposal):
            self.accepted = proposal

    def differ(all):
        return len({tell(unwrap(it.accepted)) for it in all[1:] if it.accepted is not None}) > 1

    found = Protocol([Leader, Follower, Follower], never={"two values": differ}).check("plain")
    assert [(result.name, result.length) for result in found.results] == [("two values", 3)]


@pytest.mark.slow
def test_a_cached_property_is_no_part_of_a_state() -> None:
    @dataclass(frozen=True)
    class Block:
        height: int

        @cached_property
        def digest(self):
            return f"#{self.height}"

    class Reader(Process):
        def start(self):
            self.block = Block(1)

        @timer
        def reads(self):
            assert self.block.digest == "#1"

    assert Protocol([Reader], never={"it": lambda all: False}).check("plain").states == 1


class Voter(Process):
    def start(self):
        self.leads = False


class Candidate(Voter):
    @timer
    def wins(self):
        self.leads = True


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "is_candidate",
    [
        lambda one: type(one) is Candidate,
        lambda one: one.__class__ == Candidate,
        lambda one: type(one) in {Candidate},
        lambda one: type(one) is not Voter and type(one).__base__ is Voter,
    ],
)
def test_a_property_sees_the_true_class_of_a_process(is_candidate) -> None:
    never = {"two": lambda all: sum(is_candidate(one) and one.leads for one in all) > 1}
    (result,) = Protocol([Voter, Candidate, Candidate], never=never).check("plain").results
    assert result.length == 2
    assert "__getattribute__" not in vars(Candidate)

"""A saved counterexample of a user's own protocol can be used as a regression test."""

import json
from dataclasses import dataclass
from itertools import permutations
from pathlib import Path

import itf_py
import pytest

from poqi import Process, Protocol, timer
from poqi_core.runs.possible_events import DepartureError
from poqi_traces import OwnTrace, own_from_text, write_own
from tests.extensions.custom.helpers.drawn_protocols import DrawnProtocol
from tests.soaking import seed_range


class Door(Process):
    """A door that lets in several people, or only one if ``is_safe`` is true."""

    is_safe = False

    def start(self):
        self.inside, self.log = set(), [("opened", 1.5)]

    def receive(self, person, message):
        if message == "in" and not (self.is_safe and self.inside):
            self.inside.add(person)


SafeDoor = type("Door", (Door,), {"is_safe": True})


class Person(Process):
    @timer
    def goes_in(self):
        self.send(0, "in")


class Guest(Process):
    @timer
    def knocks(self):
        self.send(0, "in")


def crowded(all):
    return len(all[0].inside) > 1


def made(door: type[Door], person: type[Process]) -> Protocol:
    return Protocol([door, person, person], never={"two inside": crowded})


def saved(protocol: Protocol, path: Path) -> OwnTrace:
    (result,) = protocol.check().results
    assert result.run is not None
    path.write_text(write_own(OwnTrace(result.run, result.name, "door.py", "")), encoding="utf-8")
    trace = own_from_text(path.read_text("utf-8"))
    assert trace is not None
    return trace


@pytest.mark.slow  # Runs a search.
def test_a_stored_trace_fails_as_long_as_its_property_is_violated(tmp_path: Path) -> None:
    path = tmp_path / "crowd.itf.json"
    trace = saved(made(Door, Person), path)
    made(Door, Person).replay(trace.run, "two inside")
    with pytest.raises(AssertionError, match="still violates 'two inside'"):
        made(Door, Person).assert_fixed(path)

    made(SafeDoor, Person).assert_fixed(path)
    with pytest.raises(DepartureError):
        made(SafeDoor, Person).replay(trace.run, "two inside")


@pytest.mark.slow
def test_a_stored_trace_that_the_protocol_no_longer_allows_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "crowd.itf.json"
    saved(made(Door, Person), path)
    with pytest.raises(ValueError, match="the protocol has other processes; record it again"):
        made(SafeDoor, Guest).assert_fixed(path)
    other = type("Person", (Process,), {"knocks": Guest.knocks})
    with pytest.raises(ValueError, match="has no timer that goes in any more"):
        made(SafeDoor, other).assert_fixed(path)


class Lamp(Process):
    is_mended = False

    def start(self):
        self.on = False

    @timer
    def flips(self):
        self.on = True if self.is_mended else not self.on


MendedLamp = type("Lamp", (Lamp,), {"is_mended": True})


@pytest.mark.slow
def test_a_run_without_an_end_is_a_regression_test_as_well(tmp_path: Path) -> None:
    path, wanted = tmp_path / "lamp.itf.json", {"it stays on": lambda all: all[0].on}
    lamp, mended = (Protocol([kind], settles=wanted) for kind in (Lamp, MendedLamp))
    saved(lamp, path)
    with pytest.raises(AssertionError):
        lamp.assert_fixed(path)
    mended.assert_fixed(path)


def test_states_in_the_file_are_values(tmp_path: Path) -> None:
    path = tmp_path / "crowd.itf.json"
    trace = saved(made(Door, Person), path)
    last = dict(json.loads(path.read_text("utf-8"))["states"][-1]["values"]["#map"])["door 0"]
    assert last == {
        "inside": {"#set": [{"#bigint": "1"}, {"#bigint": "2"}]},
        "log": [{"#tup": ["opened", "1.5"]}],
    }
    assert write_own(trace) == path.read_text("utf-8")


def has_only_forms_of_itf(value) -> bool:
    if isinstance(value, dict):
        if "#bigint" in value:
            return value["#bigint"].lstrip("-").isdigit()
        value = list(value.values())
    if isinstance(value, list):
        return all(map(has_only_forms_of_itf, value))
    return isinstance(value, str | bool)


@pytest.mark.slow
def test_none_is_written_in_a_form_of_itf_and_null_still_opens(tmp_path: Path) -> None:
    class Term(int):
        def __str__(self):
            return "a term"

    class Odd(Door):
        def start(self):
            super().start()
            self.log = None, [None], {None: {None}}, Term(3), "None", ()

    path, protocol = tmp_path / "crowd.itf.json", made(Odd, Person)
    saved(protocol, path)
    text = path.read_text("utf-8")
    states = json.loads(text)["states"]
    assert all(has_only_forms_of_itf(state["values"]) for state in states)
    none, *others = itf_py.value_from_json(states[0]["values"])["odd 0"].log
    assert (others[0], *others[2:]) == ([none], 3, "None", ())
    assert none not in others
    path.write_text(text.replace('{"tag": "NoneType", "value": "U_OF_UNIT"}', "null"))
    assert "null" in path.read_text()
    protocol.replay(own_from_text(path.read_text()).run, "two inside")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "seed",
    [1, 6, *seed_range(2, 80, first=7)],
)
def test_each_trace_of_a_drawn_protocol_fails_on_it(seed: int, tmp_path: Path) -> None:
    drawn, path = DrawnProtocol(seed, tmp_path), tmp_path / "run.itf.json"
    drawn.settings["synchronous"] = seed % 4 == 3
    drawn.properties["settles"]["same"] = lambda all: all[0].value == all[-1].value
    for one in drawn.protocol().check().results:
        if one.run is None:
            continue
        path.write_text(write_own(OwnTrace(one.run, one.name, "", "")), encoding="utf-8")
        for state in json.loads(path.read_text("utf-8"))["states"]:
            assert has_only_forms_of_itf({**state, "#meta": ""})
        # With a further attribute the run no longer replays word for word.
        for extra in "", "self.unused = 0":
            with pytest.raises(AssertionError, match="still violates"):
                drawn.protocol(extra=extra).assert_fixed(path)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", ["has", "has_heard"])
def test_a_crash_during_the_start_is_followed(name: str, tmp_path: Path) -> None:
    def broadcast(name: str, *, relays: bool = False) -> Protocol:
        class Node(Process):
            def start(self):
                setattr(self, name, self.me == 0)
                if self.me == 0:
                    self.send(self.others, "news")

            def receive(self, sender, message):
                if relays and not getattr(self, name):
                    self.send(self.others, "news")
                setattr(self, name, True)

        def agree(all):
            return len({getattr(one, name) for one in all if not one.crashed}) == 1

        faults = {"crashes": 1, "restarts": False, "mid_step_crashes": True}
        return Protocol([Node] * 3, settles={"all or none": agree}, network="once", **faults)

    path = tmp_path / "run.itf.json"
    saved(broadcast("has"), path)
    with pytest.raises(AssertionError, match="still violates"):
        broadcast(name).assert_fixed(path)
    broadcast(name, relays=True).assert_fixed(path)


@dataclass(frozen=True, slots=True)
class Ticket:
    row: str
    is_valid: bool

    def __str__(self):
        return "a ticket"


def theatre(tickets, admits, *, greets: bool = False, **options) -> Protocol:
    """Return a protocol in which a guest shows each of its ``tickets``, and must not get in."""

    class Guest(Process):
        def start(self):
            if greets:
                self.send(0, "hello")

        @timer
        def shows(self):
            for ticket in tickets:
                self.send(1, ticket)

    class Usher(Process):
        def start(self):
            self.has_admitted, self.has_looked = False, False

        def receive(self, sender, ticket):
            self.has_admitted |= bool(admits(ticket))
            self.has_looked = True

    return Protocol(
        [Guest, Usher], never={"inside": lambda all: all[-1].me and all[-1].has_admitted}, **options
    )


def without_values(path: Path) -> None:
    """Make a trace file like those that have only the text of each message."""
    document = json.loads(path.read_text("utf-8"))
    for state in document["states"][1:]:
        del state["step"][0]["message"]
    path.write_text(json.dumps(document), encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("has_values", [True, False])
def test_messages_with_the_same_text_are_told_apart(has_values: bool, tmp_path: Path) -> None:
    path, tickets = tmp_path / "run.itf.json", [Ticket("a", True), Ticket("a", False)]
    protocol = theatre(tickets, lambda ticket: not ticket.is_valid)
    saved(protocol, path)
    if not has_values:
        without_values(path)
    with pytest.raises(AssertionError, match="still violates"):
        protocol.assert_fixed(path)


@pytest.mark.slow
@pytest.mark.parametrize("network", ["repeats", "fifo"])
@pytest.mark.parametrize(
    "changes",
    [
        {"tickets": [("ticket", "a", 7)]},
        {"tickets": [{"ticket": "a"}]},
        {"tickets": [("wave",), ("ticket", "a")]},
        {"tickets": [("ticket", "a")], "greets": True},
    ],
)
def test_a_protocol_that_was_only_rewritten_is_not_fixed(changes, network, tmp_path: Path) -> None:
    path = tmp_path / "run.itf.json"
    saved(theatre([("ticket", "a")], lambda it: "ticket" in it, network=network), path)
    with pytest.raises(AssertionError, match="still violates"):
        theatre(admits=lambda it: "ticket" in it, network=network, **changes).assert_fixed(path)
    theatre(admits=lambda it: False, network=network, **changes).assert_fixed(path)


@pytest.mark.slow
def test_a_fix_that_raises_an_error_is_none(tmp_path: Path) -> None:
    path = tmp_path / "run.itf.json"
    saved(theatre(["ticket"], lambda it: True), path)
    with pytest.raises(AssertionError, match="now ends in an error"):
        theatre(["ticket"], lambda it: it.is_valid).assert_fixed(path)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("has_values", [True, False])
@pytest.mark.parametrize(
    "written", [lambda *parts: ("seat", *parts), lambda *parts: ["ticket", *parts]]
)
def test_a_lie_of_another_protocol_is_not_skipped(written, has_values, tmp_path: Path) -> None:
    def with_liar(write, forbidden) -> Protocol:
        tickets = [write("a", "x"), write("b", "y")]
        return theatre(tickets, lambda it: it == write(*forbidden), liars=1)

    def as_stored(*parts):
        return ("ticket", *parts)

    path = tmp_path / "run.itf.json"
    saved(with_liar(as_stored, "ay"), path)
    if not has_values:
        without_values(path)
    with pytest.raises(ValueError, match="the lie in step 1 is not a message of the protocol"):
        with_liar(written, "ay").assert_fixed(path)
    with_liar(written, "no").assert_fixed(path)
    with_liar(as_stored, "bx").assert_fixed(path)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("liars", [0, 1])
@pytest.mark.parametrize("order", list(permutations(range(3)))[1:])
def test_fields_of_one_type_in_another_order_fix_nothing(
    order, liars, is_nested, tmp_path: Path
) -> None:
    def with_fields(order, forbidden) -> Protocol:
        def written(numbers):
            row, seat, day = (numbers[field] for field in order)
            return ("ticket", (row, seat), day) if is_nested else ("ticket", row, seat, day)

        tickets = [(1, 2, 3), (4, 5, 6)] if liars else [(1, 2, 6)]
        return theatre(
            list(map(written, tickets)), lambda it: it == written(forbidden), liars=liars
        )

    path = tmp_path / "run.itf.json"
    saved(with_fields(range(3), (1, 2, 6)), path)
    with pytest.raises(AssertionError, match="still violates"):
        with_fields(order, (1, 2, 6)).assert_fixed(path)
    with_fields(order, (0.5, 0.5, 0.5)).assert_fixed(path)

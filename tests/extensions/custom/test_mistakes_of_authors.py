"""Mistakes and unusual code in a user's own protocol never lead to a wrong verdict.

The checker handles the code correctly, refuses it with an error message, or adds a note.
"""

import itertools
import re
import sys
import time
from array import array
from collections import Counter as Votes
from collections import OrderedDict, defaultdict, deque
from contextlib import nullcontext
from copy import copy
from dataclasses import dataclass
from enum import Enum
from threading import Lock
from types import SimpleNamespace

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget, bounded_by
from poqi_checker.model import ModelError
from poqi_checker.shares import Shares
from poqi_custom.processes.errors import method_timeout


class Counter(Process):
    """A process without the method ``start``.

    Initially, ``count`` is only a class attribute, and ``done`` does not exist.
    """

    count = 0

    @timer
    def counts(self):
        if self.count < 2:
            self.count += 1
            self.done = True


@pytest.mark.slow
@pytest.mark.parametrize(
    "reached",
    [
        lambda all: all[0].count == 2,
        lambda all: getattr(all[1], "done", False),
        lambda all: "done" in vars(all[0]),
    ],
)
def test_a_property_can_read_an_attribute_that_is_set_later(reached) -> None:
    """The checker must evaluate the property again after the step that sets the attribute."""
    (result,) = Protocol([Counter] * 2, never={"reached": reached}).check().results
    assert result.run is not None


@dataclass
class Untyped:
    count = 0  # Without an annotation, this is a class attribute and not a field.


@dataclass(unsafe_hash=True)
class Hashed:
    count: int = 0


class Equal:
    def __init__(self):
        self.count = 0

    def __eq__(self, other):
        return isinstance(other, Equal) and self.count == other.count

    def __hash__(self):
        return hash(self.count)


@dataclass(frozen=True)
class Fixed:
    log: list[int]


@dataclass(frozen=True)
class Entries:
    log: list[int]


class Keeper(Process):
    def start(self):
        self.things = [Untyped(), Hashed(), Equal()]
        self.last, self.queue = deque(maxlen=2), OrderedDict(b=1)
        self.missing = defaultdict(lambda: 0)

    @timer
    def works(self):
        for thing in self.things:
            thing.count = min(thing.count + 1, 2)
        self.last.append(1)
        self.queue.setdefault("a", 2)
        self.missing["c"] |= 1
        self.send(self.me, Entries([1]))

    def receive(self, sender, entries):
        entries.log.append(2)
        self.last.extend(entries.log)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("reached", "happens"),
    [
        (lambda one: one.things[0].count == 2, True),
        (lambda one: one.things[1].count == 2, True),
        (lambda one: one.things[2].count == 2, True),
        (lambda one: len(one.last) > 2, False),
        (lambda one: 2 in one.last, True),
        (lambda one: next(iter(one.queue)) == "a", False),
        (lambda one: one.missing == {"c": 1}, True),
    ],
)
def test_a_process_remembers_what_objects_hold(reached, happens: bool) -> None:
    """The checker copies all objects of a process before each step, whatever their class is.

    If a copy lost a value, or kept a deleted one, the verdict could be wrong.
    """
    (result,) = Protocol([Keeper], never={"reached": lambda all: reached(all[0])}).check().results
    assert (result.run is not None) == happens


class Log(list[int]):
    """A list with an additional attribute."""

    first = 0


class Slotted:
    __slots__ = ("count",)

    def __init__(self):
        self.count = 0

    def __eq__(self, other):
        return self.count == other.count

    def __hash__(self):
        return hash(self.count)


class Collector(Process):
    """A process that mutates its attributes in place, each of which is a different kind of object.

    The process mutates all of them when its timer expires, but only the first two times.
    """

    def start(self):
        self.votes, self.log, self.thing = Votes("a"), Log([1]), Slotted()
        self.fixed = Fixed([1])
        self.numbers, self.space = array("i", [1]), SimpleNamespace(count=0)
        self.twice = [self.thing, self.log]
        count = 0

        def following():
            nonlocal count
            count += 1
            return count

        self.following = following

    @timer
    def works(self):
        if self.votes["a"] < 3:
            self.votes["a"] += 1
            self.log.first += 1
            self.thing.count += 1
            self.fixed.log.append(1)
            self.numbers.append(1)
            self.space.count += 1
            self.following()

    def counts(self):
        several = self.votes["a"] - 1, self.log.first, self.thing.count, len(self.fixed.log) - 1
        return {*several, len(self.numbers) - 1, self.space.count, copy(self).following() - 1}

    def is_one(self):
        return self.twice[0] is self.thing and self.twice[1] is self.log


@pytest.mark.slow  # Runs a search.
def test_what_is_changed_in_place_belongs_to_one_run() -> None:
    """Mutating an object in one run does not affect other runs.

    Two attributes that refer to the same object still do so after the step.
    """
    properties = {
        "several": lambda all: len(all[0].counts()) > 1,
        "two objects": lambda all: not all[0].is_one(),
        "beyond": lambda all: max(all[0].counts()) > 2,
        "two": lambda all: all[0].counts() == {2},
    }
    found = Protocol([Collector], never=properties).check()
    lengths = {result.name: result.length for result in found.results if result.run is not None}
    assert lengths == {"two": 2}
    assert found.states == 3


@pytest.mark.slow  # Runs a search.
def test_a_budget_of_memory_alone_ends_a_search() -> None:
    found = Protocol([Counter] * 6, in_the_end={"never": lambda all: False}).check(
        "plain", Budget(kibibytes=1)
    )
    assert found.exhausted.value == "memory"
    assert found.results[0].verdict.value == "undetermined"


class Locked(Process):
    def start(self):
        self.lock = Lock()


def test_an_attribute_that_cannot_be_copied_is_refused() -> None:
    with pytest.raises(ModelError, match=r"lock \(of the class lock\), which cannot be copied"):
        Protocol([Locked]).check()


class Colour(Enum):
    RED = 1
    BLUE = 2


class Plain:
    def __eq__(self, other):
        return vars(self) == vars(other)


class Painter(Process):
    def start(self):
        self.colours = {1: {"wall": Colour.RED, "door": Colour.RED}, 2: {"wall": Colour.RED}}
        self.thing = Plain()

    @timer
    def paints(self):
        self.colours[1]["door"] = Colour.BLUE
        self.thing.shade = (1,)


@pytest.mark.slow
def test_a_counterexample_says_what_changed_inside_of_an_attribute() -> None:
    found = Protocol([Painter], in_the_end={"anything": lambda all: False}).check()
    (step,) = found.results[0].run.steps
    assert step.changes == ("colours[1]['door'] = Colour.BLUE", "thing = Plain(shade=(1,))")


class Starting(Process):
    def start(self):
        self.timeout = next(NUMBERS)


class Picking(Process):
    def start(self):
        self.names, self.first = {"anna", "bert", "carl"}, None

    @timer
    def picks(self):
        self.first = next(iter(self.names))


class Leaving(Process):
    @timer
    def leaves(self):
        sys.exit(0)


class Thing:
    pass


class Holding(Process):
    def start(self):
        self.number, self.thing = 1, Thing()
        self.thing.lock = Lock()


class Aimless(Process):
    @timer
    def sends(self):
        self.send("everybody", "hello")


class Undecided(Process):
    @timer
    def decides(self):
        self.choose(*self.others)


class Unset(Process):
    @timer
    def counts(self):
        self.count += 1


NUMBERS = itertools.count()


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("kind", "message"),
    [
        (Starting, "starts, and this step is not deterministic: first timeout = ., then timeout"),
        (Picking, "picks, and this step is not deterministic: .*the order of a set"),
        (Holding, r"add \('thing.lock',\) to leaves_out"),
    ],
)
def test_a_process_that_does_not_always_do_the_same_is_refused(
    kind: type[Process], message: str
) -> None:
    with pytest.raises(ModelError, match=message):
        Protocol([kind], never={"anything": lambda all: False}).check()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "message"),
    [
        (Leaving, r"SystemExit: 0 \(.*py, line \d+"),
        (Aimless, r"a mistake: 'hello' is sent to 'everybody', but no process has .*py, line \d+"),
        (Undecided, r"a mistake: self.choose\(\) has nothing to choose from .*line"),
        (Unset, r"AttributeError: .* no attribute 'count'; start\(self\) can set it .*line"),
    ],
)
def test_an_error_in_a_method_is_told_with_its_place(kind: type[Process], message: str) -> None:
    (result, _) = Protocol([kind], never={"anything": lambda all: False}).check().results
    assert result.run is not None
    assert re.search(f"ends in {message}", result.run.steps[-1].changes[0])


class Asking(Process):
    @timer
    def asks(self):
        self.send(self.every(Serving), "a question")


class Serving(Process):
    """An unfair server: it serves the client with the lowest number, not the earliest client.

    The server knows which client came first only from the order of the keys in a dictionary.  So
    the checker must preserve that order.
    """

    def start(self):
        self.waiting, self.first, self.served = {}, None, None

    def receive(self, sender, message):
        self.waiting.setdefault(sender, message)
        self.first = next(iter(self.waiting))

    @timer
    def serves(self):
        self.served = min(self.waiting, default=None)


@pytest.mark.slow  # Runs a search.
def test_a_dictionary_keeps_its_order_if_a_step_depends_on_it() -> None:
    def is_unfair(all) -> bool:
        return all[2].served not in (None, all[2].first)

    class Fair(Serving):
        @timer
        def serves(self):
            self.served = next(iter(self.waiting), None)

    for kind, breaks in (Serving, True), (Fair, False):
        protocol = Protocol([Asking, Asking, kind], never={"unfair": is_unfair})
        (result,) = protocol.check().results
        assert (result.run is not None) == breaks


@pytest.mark.slow  # Runs a search.
def test_a_process_that_grows_for_ever_ends_the_budget_of_states() -> None:
    class Growing(Process):
        def start(self):
            self.count, self.is_old = 0, False

        @timer
        def grows(self):
            self.count += 1

    protocol = Protocol([Growing], never={"old": lambda all: all[0].is_old})
    assert protocol.check(budget=Budget(states=1_000, seconds=60)).exhausted.value == "states"


class Orderly(Process):
    """A process that iterates over a set, but has the same effects in any order."""

    def start(self):
        self.names, self.first = {"anna", "bert", "carl"}, None

    @timer()
    def picks(self):
        self.first = self.choose(*self.names)
        for name in self.names:
            self.send(self.me, name)


def test_a_process_can_iterate_over_its_set() -> None:
    never = {"carl": lambda all: all[0].first == "carl"}
    assert Protocol([Orderly], never=never).check().results[0].run is not None


def test_a_timer_with_a_duration_is_refused() -> None:
    with pytest.raises(ModelError, match="write it without arguments"):
        timer(5)


class Term(Process):
    def start(self):
        self.term, self.even = 0, True

    @timer
    def counts(self):
        self.term, self.even = self.term + 1, not self.even


class Logger(Process):
    def start(self):
        self.log = ()

    @timer
    def writes(self):
        self.log += ("line",)


class Echo(Process):
    @timer
    def begins(self):
        self.send(self.others, 0)

    def receive(self, sender, number):
        self.send(sender, number + 1)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("kinds", "note"),
    [
        ([Term], "term of term 0 seems to grow forever; within=lambda one: one.term <= 2 would"),
        ([Term, Echo], "not isinstance(one, Term) or one.term <= 2"),
        ([Logger], "len(one.log) <= 2"),
        ([Echo] * 2, "messages seem to grow forever"),
        ([Orderly], None),
    ],
)
def test_a_search_without_end_says_what_grows(kinds: list[type[Process]], note: str | None) -> None:
    found = Protocol(kinds, never={"anything": lambda all: False}).check(budget=Budget(states=0))
    assert found.exhausted is not None
    notes = [one for one in found.notes if "random run" not in one]
    assert [note in one for one in notes] == ([] if note is None else [True])


class Lazy(Process):
    def receive(self, sender, message):
        yield


class Curt(Process):
    def receive(self, message):
        pass


class Early(Process):
    def __init__(self):
        self.number = self.me


class Confused(Process):
    @timer
    def receive(self, sender, message):
        pass


def forgets_to_return(all):
    all[0].count == 2  # noqa: B015


@pytest.mark.parametrize(
    ("kinds", "properties", "message"),
    [
        ([Lazy], {}, r"Lazy.receive \(.*, line \d+\) would do nothing"),
        ([Curt], {}, r"Curt.receive .* must have the form def receive\(self, sender, message\)"),
        ([Confused], {}, "Confused.receive .* must not be a timer"),
        (
            [Early],
            {},
            r"cannot use the other processes in __init__; move this code to start\(self\)",
        ),
        ([Thing], {}, r"Thing is not a Process; write class Thing\(Process\)"),
        ([Counter], {"never": {"two": forgets_to_return}}, "'two' returns nothing .* return miss"),
        ([Counter], {"within": forgets_to_return}, "within returns nothing"),
        (
            [Counter],
            {"never": {"two": lambda all: False}, "in_the_end": {"two": lambda all: True}},
            "two properties have the name 'two'",
        ),
    ],
)
def test_methods_and_properties_that_cannot_work_are_refused(
    kinds, properties, message: str
) -> None:
    with pytest.raises(ModelError, match=message):
        Protocol(kinds, **properties)


class Base(Process):
    keeps = ("other",)

    def start(self):
        self.seen, self.other = False, None

    @timer
    def speaks(self):
        raise NotImplementedError

    @timer
    def chooses(self):
        self.other = self.choose(self.others)
        self.send(self.other, "token 7")
        self.send(self.every(Counter), "nobody")


class Derived(Base):
    def speaks(self):
        self.send(self.others, "hello")

    def recieve(self, sender, message):
        self.sean = True


class Listening(Base):
    speaks = None

    def receive(self, sender, message):
        self.sean = message == "token 7"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("kind", "notes"),
    [
        (
            Derived,
            [
                "Derived.speaks replaces the timer Base.speaks but is not a timer; it needs @timer",
                'Derived has no receive(self, sender, message), but gets "token ..."; is recieve',
                '"nobody" is only ever sent to nobody',
                "Derived.keeps only matters for restarts, and no process restarts; add crashes=1",
                "Derived.chooses has (1, 2) as its only choice; to choose from a list, unpack it",
                "a property reads Derived.seen, which is always False",
            ],
        ),
        (
            Listening,
            ["replaces", "sent to nobody", "for restarts", "only choice", "is sean meant?"],
        ),
    ],
)
def test_parts_of_a_protocol_without_any_effect_get_a_note(
    kind: type[Process], notes: list[str]
) -> None:
    found = Protocol([kind] * 3, never={"seen": lambda all: any(one.seen for one in all)}).check()
    assert [note in said for note, said in zip(notes, found.notes, strict=True)] == [True] * len(
        notes
    )


class Greeter(Process):
    @timer
    def greets(self):
        self.send(self.others, "hello")

    def receive(self, sender, message):
        pass


@pytest.mark.slow
@pytest.mark.parametrize("loses", [False, True])
def test_a_message_that_changes_nothing_gets_a_note_also_if_it_can_be_lost(loses: bool) -> None:
    never = {"anything": lambda all: False}
    notes = Protocol([Greeter] * 2, never=never, loses=loses).check().notes
    assert '"hello" is only ever received without any effect' in notes


class Late(Process):
    @timer
    def looks(self):
        self.late = time.monotonic() > 1e9


def test_a_process_that_reads_a_clock_gets_a_note() -> None:
    """The checker inspects the code of a method, and finds that the method reads the clock."""
    (note,) = Protocol([Late], never={"late": lambda all: False}).check().notes
    assert re.match(r"Late.looks \(.*, line \d+\) uses time, whose results differ", note)


ARRIVED = set()


def arrives(number):
    ARRIVED.add(number)


class Meeting(Process):
    met = 0

    @timer
    def comes(self):
        arrives(self.me)
        self.all_here = len(ARRIVED) == 2
        Meeting.met = 1


def test_processes_that_share_a_variable_get_a_note() -> None:
    """The checker notices that the values of global variables and class attributes have changed."""
    notes = Protocol([Meeting] * 2, never={"late": lambda all: False}).check().notes
    assert any("Meeting.met and ARRIVED changed" in note for note in notes)


@pytest.mark.slow
def test_a_property_that_is_true_at_once_is_noted() -> None:
    few = {"few": lambda all: all[0].count < 3}
    assert "'few' is true in the initial state" in Protocol([Counter], never=few).check().notes[0]
    (result,) = Protocol([Counter], in_the_end=few).check().results
    assert (result.verdict.value, result.reason) == ("holds", "it is true in the initial state")
    assert "no properties to check" in Protocol([Counter]).check().notes[0]


class Endless(Process):
    @timer
    def waits(self):
        while True:
            pass


def waits_for_ever(all):
    return Endless.waits(all[0])


@pytest.mark.slow  # Runs a search.
def test_a_method_that_never_returns_is_ended_and_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("poqi_custom.processes.errors._CHECK_EVERY", 0.05)
    (result, _) = Protocol([Endless], never={"anything": lambda all: False}).check().results
    assert result.run is not None
    assert "TimeoutError" in result.run.steps[0].changes[0]
    with pytest.raises(ModelError, match=r"the property 'waits' raises TimeoutError: .*, line"):
        Protocol([Counter], never={"waits": waits_for_ever}).check()
    found = Protocol([Endless]).check(budget=Budget(seconds=0.01, shares=Shares().only("searches")))
    assert "it is not known whether any run reaches this call" in found.notes[-1]


@pytest.mark.parametrize("author", ["poqi_custom.runs.run", "her_protocol"])
def test_only_the_users_code_is_ended_behind_a_context_manager(author, monkeypatch) -> None:
    monkeypatch.setattr("poqi_custom.processes.errors._CHECK_EVERY", 0.02)
    sleeps = eval("lambda: time.sleep(0.1)", {"__name__": author, "time": time})
    checker = {"__name__": "poqi_custom.steps.step", "wrapped": bounded_by(None)(sleeps)}
    is_ended = pytest.raises(TimeoutError) if author == "her_protocol" else nullcontext()
    with is_ended, method_timeout():
        eval("wrapped()", checker)


class LateEndless(Process):
    """A process that hangs while handling its last message, which arrives late in the search.

    To detect mistakes, the checker executes the first steps of a search twice.  The last message
    arrives after this phase.
    """

    count = 0

    @timer
    def counts(self):
        if self.count < 50:
            self.count += 1
            self.send(self.me, self.count)

    def receive(self, sender, message):
        while message == 50:
            pass


@pytest.mark.slow  # Runs a search.
def test_a_late_message_that_is_never_dealt_with_is_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("poqi_custom.processes.errors._CHECK_EVERY", 0.05)
    found = Protocol([LateEndless], never={"anything": lambda all: False}).check()
    (run,) = [result.run for result in found.results if result.run is not None]
    assert "TimeoutError" in run.steps[-1].changes[0]


@pytest.mark.slow  # Runs a search.
def test_messages_that_double_do_not_hold_up_the_answer() -> None:
    class Echo(Process):
        def start(self):
            self.send(self.others, "x")

        def receive(self, sender, message):
            self.send(sender, (message, message))

    found = Protocol([Echo] * 2).check("plain", Budget(states=20))
    assert any("messages seem to grow forever" in note for note in found.notes)


def test_a_message_that_some_process_gets_is_not_said_to_go_to_nobody() -> None:
    class Node(Process):
        def start(self):
            self.is_asked = False
            self.send([one for one in self.others if one > self.me], "election")

        def receive(self, sender, message):
            self.is_asked = True

    assert Protocol([Node] * 2, never={"asked": lambda all: all[0].is_asked}).check().notes == ()

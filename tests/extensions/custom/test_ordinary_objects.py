"""Processes hold and send objects of ordinary classes, whose state is their fields."""

import logging
import time
from collections import deque
from copy import deepcopy
from dataclasses import dataclass
from random import Random
from threading import Lock

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.model import ModelError
from poqi_custom.processes.freeze import Strict, freeze, freeze_together
from poqi_custom.processes.text import value_as_text, value_to_compare
from poqi_custom.processes.thaw import thaw
from poqi_traces import OwnTrace, own_from_text, own_html, write_own
from tests.extensions.custom.helpers.ordinary_objects import BOXES, Note, Ring
from tests.soaking import scaled


class Thing:
    def __init__(self, **fields):
        vars(self).update(fields)

    def method(self):
        return self


class Keyed(Thing):
    """Is hashed by a field that comes after those which may lead back to it."""

    def __eq__(self, other):
        return type(other) is Keyed and self.key == other.key

    def __hash__(self):
        return hash(self.key)


def random_graph(seed: int) -> list:
    """Return some objects, all with other names, that refer to each other in every way."""
    random = Random(seed)
    nodes = [random.choice((Thing, Keyed))(a=None, b=None, key=it) for it in range(5)]
    lists = [[], []]

    def reference():
        one, other = random.sample(nodes, 2)
        several = {one, other}, {one: other, "x": 1}, (one, 2), [one, other], one.method
        return random.choice((None, 1, one, one, random.choice(lists), *several))

    for node in nodes:
        node.a, node.b = reference(), reference()
    for one in lists:
        one += [reference(), random.choice(lists)][: random.randrange(3)]
    return [reference() for _ in range(3)]


def described(value, known: dict[int, int]):
    """Return a graph as nested lists, in which a number stands for an object that came before."""
    if value is None or isinstance(value, int | str):
        return repr(value)
    if callable(value):
        return ["method", described(value.__self__, known)]
    if not isinstance(value, tuple):
        if id(value) in known:
            return known[id(value)]
        known[id(value)] = len(known)
    if isinstance(value, set | dict):
        assert all(key in value for key in value)
    if isinstance(value, set):
        return ["set", *(described(it, known) for it in sorted(value, key=lambda it: it.key))]
    parts = vars(value).items() if isinstance(value, Thing) else value
    parts = value.items() if isinstance(value, dict) else parts
    return [type(value).__name__, *(described(part, known) for part in parts)]


@pytest.mark.slow  # Runs a search.
def test_a_copy_of_any_graph_is_the_same_graph() -> None:
    for seed in range(scaled(ci=38, soak=150)):
        roots = random_graph(seed)
        frozen, memo = freeze_together(roots), {}
        copies = [thaw(one, memo) for one in frozen]
        assert described(copies, {}) == described(roots, {}), seed
        for others in copies, random_graph(seed):
            assert Strict(tuple(freeze_together(others))) == Strict(tuple(frozen)), seed
        for root, one in zip(roots, frozen, strict=True):  # A property gets single attributes.
            assert described(thaw(one), {}) == described(root, {}), seed
            assert value_as_text(thaw(one)) == value_as_text(root), seed


@pytest.mark.slow
def test_objects_with_equal_fields_stay_several_objects() -> None:
    def state():
        first, second, third = Thing(), Thing(), Thing()
        return [{first, second, third}, frozenset({Thing(), Thing()}), {second}, first]

    kept = [state() for _ in range(20)]  # Their addresses differ, and so do the orders of the sets.
    assert len({freeze(one) for one in kept}) == 1
    three, two, (second,), first = thaw(freeze(kept[0]))
    assert (len(three), len(two), len(three - {first, second})) == (3, 2, 1)


@pytest.mark.slow  # Runs a search.
def test_the_order_of_dictionaries_is_dropped_in_any_graph() -> None:
    def reversed_dictionaries(value, met):
        if not isinstance(value, int | str | None) and id(value) not in met:
            met.add(id(value))
            for key in reversed([*value]) if isinstance(value, dict) else ():
                value[key] = value.pop(key)
            parts = [value.__self__] if callable(value) else value
            parts = vars(value).values() if isinstance(value, Thing) else parts
            for part in [*parts, *(value.values() if isinstance(value, dict) else ())]:
                reversed_dictionaries(part, met)

    for seed in range(100):
        roots, memo = random_graph(seed), {}
        frozen = freeze_together(roots, [False] * 3)
        reversed_dictionaries(roots, set())
        for others in roots, [thaw(one, memo) for one in frozen]:
            assert freeze_together(others, [False] * 3) == frozen, seed


def test_a_search_can_rank_a_state_whose_unordered_keys_have_equal_fields() -> None:
    def key(*values):
        (frozen,) = freeze_together([{Thing(): it for it in values}], [False])
        return value_as_text(frozen)

    assert key(1, 2, 1) == key(2, 1, 1) != key(1, 2, 2)


def test_dictionaries_are_compared_by_their_items_even_if_keys_have_equal_fields() -> None:
    def text(items):
        return value_to_compare({Thing(key=key): [value] for key, value in items})

    random = Random(0)
    for _ in range(100):
        items = [(random.randrange(2), random.randrange(3)) for _ in range(4)]
        assert text(random.sample(items, 4)) == text(items), items
        assert text([*items[1:], (items[0][0], 3)]) != text(items), items


@pytest.mark.slow  # Runs a search.
def test_a_dictionary_that_is_filled_from_a_set_is_no_mistake_until_its_order_is_read() -> None:
    def start(self):
        self.core = Thing(peers={"a", "b", "c"}, next={})
        self.core.call = self.core.method

    def step(self):
        self.core.next = dict.fromkeys(self.core.peers, self.core)

    assert protocol_with(start, step, lambda one: len(one.core.next) > 3).check().complete
    with pytest.raises(ModelError, match="order of a set"):
        protocol_with(start, step, lambda one: [*one.core.next][:1] == ["a"]).check()


def protocol_with(start, step, is_bad, **members) -> Protocol:
    """Return a process that takes ``step`` twice."""

    def starts(self):
        self.steps = 0
        start(self)

    def works(self):
        if self.steps < 2:
            self.steps += 1
            step(self)

    kind = type("Node", (Process,), {"start": starts, "works": timer(works), **members})
    return Protocol([kind], never={"bad": lambda all: is_bad(all[0])})


def counterexample(protocol: Protocol):
    """Return the run that the search finds, after random runs and a replay have agreed."""
    (result,) = protocol.check("plain").results
    assert (result.name, result.verdict.value) == ("bad", "violated")
    assert protocol.simulate(200)[0].length == result.length
    text = write_own(OwnTrace(result.run, "bad", "a.py", ""))
    assert " at 0x" not in text + own_html(own_from_text(text))
    protocol.replay(own_from_text(text).run, "bad")
    return result.run


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", BOXES)
def test_every_kind_of_object_keeps_what_is_added(name: str) -> None:
    def start(self):
        self.box, self.heard = BOXES[name].new(), []
        if name == "Calling":
            self.box.notify = self.heard.append

    def is_full(one):
        return one.box.numbers() == [1, 2] and (name != "Calling" or one.heard == [1, 2])

    protocol = protocol_with(
        start, lambda self: self.box.add(self.steps), is_full, leaves_out="box.lock"
    )
    assert len(counterexample(protocol).steps) == 2


CONTENTS = (1, 2), [1, 2], deque([1]), {1}, frozenset({1}), {1: 2}, 1, 1.5, 1j, "a", b"a"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("content", [*CONTENTS, time.gmtime(0)], ids=lambda it: type(it).__name__)
def test_a_subclass_of_any_built_in_type_is_shown_and_replayed(content) -> None:
    is_subclass = isinstance(content, time.struct_time)
    value = content if is_subclass else type("Own", (type(content),), {})(content)
    protocol = protocol_with(
        lambda self: setattr(self, "held", None),
        lambda self: setattr(self, "held", deepcopy(value)),
        lambda one: one.held == content,
    )
    (step,) = counterexample(protocol).steps
    assert f"held = {value_as_text(content)}" in step.changes


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "wire", [lambda self: self.send, lambda self: lambda to, it: self.send(to, it)]
)
def test_an_object_can_call_its_process(wire) -> None:
    class Node(Process):
        def __init__(self):
            self.early = Thing(send=wire(self))

        keeps = ("kept",)

        def start(self):
            self.kept, self.heard = Thing(node=self), set()

        def restart(self):
            self.kept.node.heard.add("restart")

        @timer
        def works(self):
            self.early.send(self.others, Note(number=self.me))

        def receive(self, sender, message):
            self.kept.node.heard.add(message.read())

    never = {"bad": lambda all: all[0].heard == {1, "restart"}}
    assert len(counterexample(Protocol([Node] * 2, never=never, crashes=1)).steps) == 3


@pytest.mark.slow  # Runs a search.
def test_a_message_that_only_changes_which_objects_are_one_has_an_effect() -> None:
    class Node(Process):
        def start(self):
            self.first, self.second = Thing(log=[]), Thing(log=[])
            self.send(0, "share")

        def receive(self, sender, message):
            self.first.log = self.second.log

    never = {"bad": lambda all: all[0].first.log is all[0].second.log}
    counterexample(Protocol([Node], never=never))


@pytest.mark.slow  # Runs a search.
def test_a_liar_changes_a_field_of_a_cycle_and_its_run_replays() -> None:
    class Speaker(Process):
        def start(self):
            self.send(1, (Note(number=1), Note(number=2), LEADER))

    class Listener(Process):
        def start(self):
            self.heard = None

        def receive(self, sender, message):
            self.heard = self.heard or (message[0].read(), message[1].read(), message[2] is LEADER)

    def protocol():
        never = {"bad": lambda all: all[-1].heard == (1, 3, True)}
        return Protocol([Speaker, Listener], liars=1, may_lie=Speaker, never=never)

    for found in protocol().check("plain").results[0], protocol().simulate(2_000)[0]:
        protocol().replay(found.run, "bad")


@pytest.mark.slow  # Runs a search.
def test_objects_of_the_standard_library_are_copied() -> None:
    def start(self):
        self.core = Thing(random=Random(1), log=logging.getLogger("core"), last=iter([5, 6]))
        self.drawn = ()

    def step(self):
        self.drawn += ((self.core.random.random(), next(self.core.last)),)

    random = Random(1)
    wanted = (random.random(), 5), (random.random(), 6)
    counterexample(protocol_with(start, step, lambda one: one.drawn == wanted))


@pytest.mark.slow
def test_closures_share_a_variable_that_one_of_them_assigns() -> None:
    def start(self):
        count = 0

        def add():
            nonlocal count
            count += 1

        self.count, self.increment = (lambda: count), add

    counterexample(protocol_with(start, lambda self: self.increment(), lambda it: it.count() == 2))


class RefusalError(Exception):
    def __init__(self, term):
        super().__init__(f"term {term}")
        vars(self)["term"] = term

    @property
    def term(self):
        return vars(self)["term"]


@pytest.mark.slow
def test_an_error_with_its_own_constructor_and_a_property_is_copied() -> None:
    def is_intact(one):
        return one.steps == 2 and (str(one.error), one.error.term) == ("term 1", 1)

    def start(self):
        self.error = RefusalError(1)

    counterexample(protocol_with(start, id, is_intact))


FOLLOWER, LEADER, MISSING = Thing(name="follower"), Thing(name="leader"), object()
SHARED = Thing(term=0)


@pytest.mark.slow  # Runs a search.
def test_a_global_object_keeps_its_identity() -> None:
    def start(self):
        self.core = Thing(role=FOLLOWER, vote=MISSING)

    def step(self):
        if self.core.role is FOLLOWER and self.core.vote is MISSING:
            self.core.role = LEADER

    run = counterexample(protocol_with(start, step, lambda one: one.core.role == LEADER))
    assert run.steps[0].changes == ("steps = 1", "core.role = LEADER")


@pytest.mark.slow  # Runs a search.
def test_a_global_object_that_changes_is_refused() -> None:
    def step(self):
        self.core.term += 1

    def protocol(start):
        return protocol_with(start, step, lambda one: one.core.term > 2)

    copied = protocol(lambda self: setattr(self, "core", deepcopy(SHARED)))
    assert copied.check().verdict.value == "holds"
    with pytest.raises(ModelError, match="the global object SHARED, which has changed"):
        protocol(lambda self: setattr(self, "core", SHARED)).check()


class Transport:
    def __init__(self):
        self.lock, self.peers = Lock(), [Thing(open=(it for it in "ab"))]
        self.__release, self.calls = Lock().release, 0


@pytest.mark.slow  # Runs a search.
def test_what_cannot_be_copied_is_named_and_can_be_left_out() -> None:
    def protocol(*paths):
        def step(self):
            with self.raft.transport.lock:
                self.raft.transport.calls += self.choose(1, 2)

        def start(self):
            self.raft = Thing(transport=Transport())

        return protocol_with(start, step, lambda one: one.steps > 2, leaves_out=paths)

    paths = "raft.transport.lock", "raft.transport.peers.open", "raft.transport.__release"
    with pytest.raises(ModelError) as refusal:
        protocol().check()
    assert "raft.transport.peers[0].open (of the class generator)" in str(refusal.value)
    assert f"add {paths!r} to leaves_out" in str(refusal.value)
    assert protocol(*paths).check("plain").states == 1 + 2 + 3
    found = protocol(*paths, "raft.transport.calls").check("plain")
    assert (found.verdict.value, found.states) == ("holds", 3)
    assert "Node.raft.transport.calls" in found.scope


@pytest.mark.slow
@pytest.mark.parametrize("part", [lambda self: Lock(), lambda self: self])
def test_a_message_that_cannot_be_copied_is_refused(part) -> None:
    def start(self):
        self.send(0, Thing(reply=[part(self)]))

    with pytest.raises(ModelError, match=r"cannot send message\.reply\[0\] "):
        protocol_with(start, print, bool).check()


@dataclass
class Entry:
    term: int
    text: str = "unchanged"


class Core:
    def __init__(self):
        self.term, self.__vote, self.other = 1, None, "unchanged"
        self.log, self.peers, self.ring = [Entry(1)], {"a": Thing(core=self, next=0)}, Ring(7)

    def __repr__(self):
        return "a core"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("step", "changes"),
    [
        (lambda core: setattr(core, "term", 2), ["core.term = 2"]),
        (lambda core: setattr(core, "_Core__vote", 0), ["core.__vote = 0"]),
        (lambda core: setattr(core.log[0], "term", 2), ["core.log[0].term = 2"]),
        (lambda core: core.log.append(Entry(2, "")), ["core.log[1] = Entry(term=2, text='')"]),
        (lambda core: setattr(core.peers["a"], "next", 1), ["core.peers['a'].next = 1"]),
        (lambda core: setattr(core, "new", Thing(up=core)), ["core.new = Thing(up=Core(...))"]),
        (lambda core: delattr(core, "other"), ["del core.other"]),
        (lambda core: setattr(core.ring, "number", 8), ["core.ring.number = 8"]),
    ],
)
def test_a_step_shows_only_what_has_changed(step, changes) -> None:
    def start(self):
        self.core = Core()

    protocol = protocol_with(start, lambda self: step(self.core), lambda one: one.steps)
    assert list(protocol.check("plain").results[0].run.steps[0].changes) == ["steps = 1", *changes]


def test_a_trace_that_shows_a_changed_object_whole_still_replays() -> None:
    def start(self):
        self.entry = Entry(1)

    protocol = protocol_with(
        start, lambda self: setattr(self.entry, "term", 2), lambda one: one.steps
    )
    run = protocol.check("plain").results[0].run
    older = run.steps[0]._replace(changes=("steps = 1", "entry = Entry(term=2, text='unchanged')"))
    protocol.replay(run._replace(steps=(older,)), "bad")


@pytest.mark.slow  # Runs a search.
def test_a_saved_search_with_objects_resumes(tmp_path) -> None:
    class Node(Process):
        leaves_out = ("lock",)

        def start(self):
            self.ring, self.lock, self.box = Ring(), Lock(), Thing(call=self.works, role=LEADER)

        @timer
        def works(self):
            if len(self.ring.numbers()) < 2:
                self.ring.add(self.choose(0, 1))

    def check(budget):
        return Protocol([Node] * 2, never={"no": lambda all: False}).check("auto", budget, tmp_path)

    assert not check(Budget(states=30)).complete
    found = check(Budget(states=40))
    assert (found.complete, found.states) == (True, 49)

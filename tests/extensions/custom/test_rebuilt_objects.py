"""A protocol gets the same verdict with ``Rebuilt(C)`` as with a live ``C()``, or none."""

import copy
import csv
import inspect
import io
import sqlite3
import subprocess
import sys
import weakref
from collections import defaultdict
from functools import partial
from random import Random
from textwrap import dedent
from types import FunctionType

import numpy as np
import pytest

from poqi import Process, Protocol, Rebuilt, timer
from poqi_checker.model import Findings, ModelError
from tests.soaking import seed_range

LIBRARY = """
import sqlite3
class Bag:
    def __init__(self): {make}
    def add(self, client): {add}
    def count(self): return {count}
class Store:
    def __init__(self, shared, report):
        self.bag, self.shared, self.report, self.calls = Bag(), shared, report, 0
    def add(self, client): self.bag.add(client)
    def count(self): return self.bag.count() + len(self.shared)
    def part(self): return self.bag
    def parts(self): return [self.bag]
    def touch(self): self.calls += 1
    def share(self, client): self.shared.append(client)
    def show(self): self.report(self.bag)
    def fill(self, out): out.append(self.count())
    def itself(self): return self
    def each(self): yield from range(self.count())
    @property
    def ticket(self): self.add(0)
    @property
    def size(self): return self.count()
    def __len__(self): return self.count()
    def __contains__(self, number): return number < self.count()
    def __getitem__(self, key): return self.bag
    def __setitem__(self, client, value): self.add(client)
    def __iadd__(self, client): self.add(client); return self
    def __call__(self, client): self.add(client)
    def __enter__(self): return self
    def __exit__(self, *error): self.add(0)
    def __eq__(self, number): return self.count() == number
    def __str__(self): return "x" * self.count()
"""

BAGS = {
    "list": ("self.held = []", "self.held.append(client)", "len(self.held)"),
    "closure": (
        "held = []; self.put, self.size = held.append, lambda: len(held)",
        "self.put(client)",
        "self.size()",
    ),
    "database": (
        "self.db = sqlite3.connect(':memory:'); self.db.execute('create table t (c)')",
        "self.db.execute('insert into t values (?)', (client,))",
        "self.db.execute('select count(*) from t').fetchone()[0]",
    ),
}

KEPT_CHANGES = (
    "self.store.add(client)",
    "self.store[client] = 1",
    "self.store += client",
    "self.store(client)",
    "self.store.itself().add(client)",
    "with self.store: pass",
    "out = []; self.store.fill(out); out and self.store.add(client)",
)
OTHER_CHANGES = (
    "self.store.ticket",
    "self.store.share(client)",
    "self.store.bag.add(client)",
    "self.store.part().add(client)",
    "self.store['bag'].add(client)",
    "self.store.parts()[0].add(client)",
    "self.store.show()",
    "self.bag.add(client)",
    "self.shared.append(client)",
    "isinstance(self.store, Store) and self.store.add(client)",
)
COUNTS = (
    "store.count()",
    "store.size",
    "len(store)",
    "len(str(store))",
    "(0 in store) + (1 in store)",
    "2 * (store == 2) + (store == 1)",
    "store.bag.count() + len(store.shared)",
    "len(list(store.each()))",
)

ADAPTER = """
from poqi import Process, Protocol, Rebuilt
class Server(Process):
    def start(self):
        self.shared, self.served = [], 0
        self.store = {make}self.shared, self.reported)
        {keep}
    def reported(self, bag): bag.add(0)
    def receive(self, client, message):
        self.served += 1
        {touch}
        {change}
class Client(Process):
    def start(self): self.send(0, "may I?")
def count(store): return {count}
protocol = Protocol([Server, Client, Client], network="once", never={{
    "two": lambda all: count(all[0].store) > 1,
    "lost": lambda all: count(all[0].store) < all[0].served,
    "shared": lambda all: len(all[0].shared) > 1,
}})
"""


def verdicts(found: Findings) -> dict[str, str]:
    return {one.name: one.verdict.value for one in found.results}


def checked(bag: str, make: str, **parts: str) -> dict[str, str]:
    names = {"__name__": "adapter"}
    library = LIBRARY.format(**dict(zip(("make", "add", "count"), BAGS[bag], strict=True)))
    exec(library + ADAPTER.format(make=make, **parts), names)
    return verdicts(names["protocol"].check("plain"))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", seed_range(ci=len(KEPT_CHANGES + OTHER_CHANGES), soak=200))
def test_a_drawn_class_gets_the_verdicts_of_its_live_objects_or_none(seed: int) -> None:
    random, changes = Random(seed), KEPT_CHANGES + OTHER_CHANGES
    bag, change = list(BAGS)[seed % len(BAGS)], changes[seed % len(changes)]
    parts = {
        "change": change,
        "count": random.choice(COUNTS),
        "touch": random.choice(("", "self.store.touch()")),
        "keep": "self.bag = self.store.bag" if "self.bag" in change else "",
    }
    # A database cannot be copied, so a list says what is right.
    live = checked("list", "Store(", **parts)
    rebuilt = checked(bag, "Rebuilt(Store, ", **parts)
    assert "undetermined" not in live.values()
    assert rebuilt.pop("no error", "undetermined") == "undetermined"
    assert all(rebuilt[name] in (verdict, "undetermined") for name, verdict in live.items())
    if change in KEPT_CHANGES:
        assert rebuilt == live


class Inbox:
    def __init__(self):
        self.taken = []

    def drain(self, letters):
        while letters:
            self.taken.append(letters.pop())

    def count(self):
        return len(self.taken)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("by_name", [False, True])
def test_a_library_that_empties_its_argument_loses_nothing(by_name: bool) -> None:
    class Reader(Process):
        def start(self):
            self.inbox, self.given = Rebuilt(Inbox), 0

        @timer
        def gets_mail(self):
            if self.given < 3:
                self.given += 1
                if by_name:
                    self.inbox.drain(letters=[self.given])
                else:
                    self.inbox.drain([self.given])

    never = {
        "lost": lambda all: all[0].inbox.count() != all[0].given,
        "full": lambda all: all[0].inbox.count() == 3,
    }
    assert verdicts(Protocol([Reader], never=never).check()) == {
        "lost": "holds",
        "full": "violated",
    }


SHARING = """
from functools import partial
from poqi import Process, Protocol, Rebuilt, timer
class Token: pass
class Box:
    def __init__(self): self.held, self.known = [], set()
    def put(self, one): self.held.append(one)
    def fetch(self, function): self.put(function())
    def drop(self, one): self.held = [it for it in self.held if it != one]
    def drop_same(self, one): self.held = [it for it in self.held if it is not one]
    def note(self, one): self.known ^= {{one}}
    def grow(self): self.held[0].append(1)
    def size(self):
        return len(self.known) + sum(1 + (type(it) is list and len(it)) for it in self.held)
class Node(Process):
    def start(self):
        self.steps, self.own, self.box, self.other = 0, [], {make}, {make}
        {first}
    def handles(self): pass
    @timer
    def goes_on(self):
        if self.steps == 1:
            {later}
        self.steps = min(self.steps + 1, 3)
def total(node): return node.box.size() + len(node.own)
sizes = {{str(it): lambda all, it=it: all[0].steps == 3 and total(all[0]) == it for it in range(4)}}
protocol = Protocol([Node], never=sizes)
"""

EQUAL_ARGUMENTS = (
    ("self.box.put(self.handles)", "self.box.drop(self.handles)"),
    ("self.box.put(self.handles)", "self.box.drop_same(self.handles)"),
    ("self.box.put(self.handles)", "self.box.drop(self.box.held[0])"),
    ("self.box.put(self.handles)", "self.own += [1] * (self.handles in self.box.held)"),
    ("self.box.note(self.handles)", "self.box.note(self.handles)"),
    ("self.box.put(total)", "self.box.drop_same(total)"),
    ("self.f = lambda: self.steps; self.box.put(self.f)", "self.box.drop(self.f)"),
    ("self.f = partial(self.send, 0); self.box.put(self.f)", "self.box.drop_same(self.f)"),
    ("self.box.put(lambda: self.steps)", "self.box.drop(lambda: self.steps)"),
    ("one = Token(); self.box.put(one); self.box.drop(one)", "pass"),
    ("self.box.put(Token()); self.box.put(Token())", "self.box.drop(self.box.held[1])"),
    ("self.box.put(self.own)", "self.box.drop_same(self.own)"),
    ("self.box.put(self.own)", "self.own = [1]"),
    ("self.box.put([]); self.box.put(self.own)", "self.box.grow()"),
)
SHARED_OBJECTS = (
    ("self.box.put(self.own)", "self.own.append(1)"),
    ("self.box.put(self.own)", "self.own.append(1); self.own = []"),
    ("self.box.put(self.own)", "self.box.grow()"),
    ("self.box.fetch(lambda: self.own)", "self.own.append(1)"),
    ("self.own = self.box.held", "self.box.put(1)"),
    ("one = []; self.box.put(one); self.other.put(one)", "self.other.grow()"),
    ("self.token = Token(); self.box.put(self.token)", "self.box.drop(self.token)"),
    ("one = Token(); self.box.put((one,)); self.box.drop((one,))", "pass"),
)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("first", "later"), EQUAL_ARGUMENTS + SHARED_OBJECTS)
def test_equal_arguments_stay_equal_and_a_shared_object_is_refused(first, later) -> None:
    def defined(make: str) -> dict:
        names = {"__name__": "adapter"}
        exec(SHARING.format(make=make, first=first, later=later), names)
        return names

    names = defined("Box()")
    node = names["Node"]()
    node.start()
    for _ in range(3):
        node.goes_on()
    expected = {str(it): "violated" if it == names["total"](node) else "holds" for it in range(4)}
    assert verdicts(names["protocol"].check("plain")) == expected
    found = defined("Rebuilt(Box)")["protocol"].check("plain")
    if (first, later) in EQUAL_ARGUMENTS:
        assert verdicts(found) == expected
    else:
        assert all(it in (expected[name], "undetermined") for name, it in verdicts(found).items())
        assert any(note.startswith("a process shares") for note in found.notes)


@pytest.mark.slow  # Runs a search.
def test_a_compiled_function_can_be_the_maker() -> None:
    class Node(Process):
        def start(self):
            self.random, self.waits = Rebuilt(np.random.default_rng, 1), []

        @timer
        def backs_off(self):
            if len(self.waits) < 2:
                self.waits.append(int(self.random.integers(1000)))

    random = np.random.default_rng(1)
    waits = [random.integers(1000), random.integers(1000)]
    found = Protocol(
        [Node], never={"others": lambda all: all[0].waits != waits[: len(all[0].waits)]}
    )
    assert verdicts(found.check()) == {"others": "holds"}


class Counts:
    def __init__(self):
        self.counts = defaultdict(int)


@pytest.mark.slow  # Runs a search.
def test_a_change_of_a_part_is_noticed_also_in_a_step_that_no_random_run_takes() -> None:
    class Safe(Process):
        def start(self):
            self.library, self.digits = Rebuilt(Counts), 0

        @timer
        def dials(self):
            self.digits = self.digits + 1 if self.choose(*range(9)) == self.digits < 7 else 0
            if self.digits == 7:
                self.library.counts["opened"] = 1

    found = Protocol([Safe], never={"open": lambda all: all[0].library.counts["opened"]}).check()
    assert verdicts(found) == {"open": "undetermined"}
    assert "changes a part of Rebuilt(Counts)" in found.notes[0]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("make", [Counts, lambda: Rebuilt(Counts)])
def test_a_property_can_change_what_it_reads(make) -> None:
    class Node(Process):
        def start(self):
            self.library, self.left = make(), [1, 2]

        @timer
        def takes(self):
            self.left = self.left[1:]

    def is_odd(all):
        return all[0].library.counts["x"] or (all[0].left and all[0].left.pop() != 2)

    assert verdicts(Protocol([Node], never={"odd": is_odd}).check()) == {"odd": "holds"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("mid_step", [False, True])
def test_a_rebuilt_object_can_be_on_disk(mid_step: bool) -> None:
    class Node(Process):
        keeps = ("log", "written")

        def start(self):
            self.log, self.written = Rebuilt(list), 0

        @timer
        def writes(self):
            if self.written < 2:
                self.send(self.others, "writing")
                self.log.append(self.written)
                self.written += 1

    never = {"lost": lambda all: list(all[0].log) != [*range(all[0].written)]}
    found = Protocol([Node, Process], never=never, crashes=1, mid_step_crashes=mid_step).check()
    assert verdicts(found) == {"lost": "holds"}


@pytest.mark.slow  # Runs a search.
def test_a_connection_is_not_taken_for_immutable() -> None:
    class Node(Process):
        def start(self):
            self.db = connect(":memory:")

    connect, never = sqlite3.connect, {"open": lambda all: all[0].db.in_transaction}
    found = Protocol([Node], never=never)
    with pytest.raises(ModelError, match=r"db \(of the class Connection\), which cannot be copied"):
        found.check()
    connect = lambda name: Rebuilt(sqlite3.connect, name)  # noqa: E731
    assert verdicts(found.check()) == {"open": "holds"}


def test_a_copy_has_a_history_of_its_own() -> None:
    first = Rebuilt(list, [1])
    for other in copy.copy(first), copy.deepcopy(first):
        other.append(2)
        assert (list(first), list(other)) == ([1], [1, 2])
    assert not callable(first)
    assert (first == (1,)) is False


@pytest.mark.slow  # Runs a search.
def test_discarded_copies_print_nothing(tmp_path) -> None:
    source = """
        import asyncio, gc, logging, sys
        from poqi import Process, Protocol, Rebuilt
        logging.basicConfig()
        class Worker:
            def __init__(self, report):
                self.queue, self.loop = asyncio.Queue(), asyncio.new_event_loop()
                self.task, self.served = self.loop.create_task(self.run(report)), 0
            async def run(self, report):
                try:
                    while await self.queue.get():
                        self.served += 1
                finally:
                    print("ended")
                    report(0, "ended")
            def serve(self):
                self.queue.put_nowait(1)
                self.loop.run_until_complete(asyncio.sleep(0))
        class Node(Process):
            def start(self):
                self.worker = Rebuilt(Worker, self.send)
                self.send(self.others, "work")
            def receive(self, sender, message):
                self.worker.serve()
        never = {"twice": lambda all: all[0].worker.served > 1}
        print(Protocol([Node] * 2, network="once", never=never).check().verdict.value)
        print(gc.callbacks, sys.unraisablehook is sys.__unraisablehook__)
        logging.warning("heard")
    """
    ran = subprocess.run([sys.executable, "-c", dedent(source)], capture_output=True, text=True)
    assert (ran.stdout, ran.stderr) == ("holds\n[] True\n", "WARNING:root:heard\n")


class Holder:
    def __init__(self, *held):
        self.held = held

    def use(self, function):
        return function(*self.held)

    def fetch(self):
        self.held[0]()


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "nest",
    [
        lambda disk: Rebuilt(csv.writer, disk),
        lambda disk: Rebuilt(Holder, {"files": [disk]}),
        lambda disk: Rebuilt(Holder, 1).use(function=disk),
        lambda disk: setattr(Rebuilt(Holder), "disk", disk),
        lambda disk: Rebuilt(Holder, lambda: disk).fetch(),
        lambda disk: Rebuilt(lambda: csv.writer(disk)),
        lambda disk: Rebuilt(disk.write, "x"),
        lambda disk: Rebuilt(list) == disk,
    ],
)
def test_another_rebuilt_object_is_refused(nest) -> None:
    with pytest.raises(ModelError, match=r"Rebuilt\(StringIO\) gets into a rebuilt object"):
        nest(Rebuilt(io.StringIO))


@pytest.mark.slow  # Runs a search.
def test_rebuilt_objects_that_share_nothing_can_work_together() -> None:
    class Journal:
        def __init__(self, report):
            self.own, self.report = Rebuilt(list), report

        def write(self, line):
            self.own.append(line)
            self.report(line)

    class Node(Process):
        def start(self):
            self.disk, self.mirror = Rebuilt(list), Rebuilt(list)
            self.journal = Rebuilt(Journal, self.disk.append)

        @timer
        def writes(self):
            if len(self.disk) < 2:
                self.journal.write("x")
                self.mirror.append("x")

    never = {
        "apart": lambda all: list(all[0].disk) != list(all[0].mirror),
        "full": lambda all: len(all[0].disk) == 2,
    }
    assert verdicts(Protocol([Node], never=never).check()) == {"apart": "holds", "full": "violated"}


class Listener:
    priority = 1

    def __call__(self, *, times=1):
        return times

    def __len__(self):
        return 0

    def hears(self):
        pass


def using(use, callback):
    """Return what a rebuilt library gets if it uses a callback so."""

    class Library:
        def take(self, given):
            self.result = use(given)
            return self.result

    return Rebuilt(Library).take(callback)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("use", "callback"),
    [
        (lambda it: getattr(it, "priority", 0), Listener()),
        (lambda it: hasattr(it, "__self__"), Listener().hears),
        (lambda it: setattr(it, "is_known", True), Listener()),
        (lambda it: delattr(it, "priority"), Listener()),
        (bool, Listener()),
        (str, using),
        (dir, using),
        (inspect.signature, using),
        (inspect.iscoroutinefunction, using),
        (copy.copy, using),
        (weakref.ref, Listener().hears),
    ],
)
def test_any_other_use_of_a_callback_is_refused(use, callback) -> None:
    with pytest.raises(ModelError, match=r"Rebuilt\(Library\) has only a stand-in"):
        using(use, callback)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "use",
    [
        bool,
        callable,
        lambda it: it(times=2),
        lambda it: it != 3 and it in {it},
        lambda it: [isinstance(it, kind) for kind in (str, FunctionType, partial)],
        lambda it: getattr(it, "func", None),
    ],
)
def test_a_stand_in_answers_as_its_function_does(use) -> None:
    def callback(times):
        return times

    assert using(use, callback) == use(callback)


@pytest.mark.slow  # Runs a search.
def test_a_refusal_that_the_library_catches_still_lets_nothing_hold() -> None:
    class Careful:
        def __init__(self, callback):
            self.callback = callback

        def owner_is_known(self):
            try:
                return self.callback.__self__ is not None
            except Exception:
                return False

    class Node(Process):
        def start(self):
            self.library, self.digits, self.is_known = Rebuilt(Careful, self.send), 0, False

        @timer
        def dials(self):
            self.digits = self.digits + 1 if self.choose(*range(9)) == self.digits < 7 else 0
            self.is_known = self.digits == 7 and self.library.owner_is_known()

    found = Protocol([Node], never={"known": lambda all: all[0].is_known}).check("plain")
    assert verdicts(found) == {"known": "undetermined"}
    assert any("something reads __self__ of it" in note for note in found.notes)

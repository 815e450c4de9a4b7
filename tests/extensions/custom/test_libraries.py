"""A verdict on a library is true of that library as it really runs, or there is none."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from textwrap import dedent
from types import ModuleType

import pytest

from poqi import Process, Protocol, Rebuilt, timer
from poqi_checker.budget import Budget
from poqi_checker.model import Findings, ModelError
from poqi_checker.shares import Shares
from poqi_custom.processes.text import value_as_text


@pytest.fixture
def module(monkeypatch: pytest.MonkeyPatch) -> Callable[..., ModuleType]:
    def load(source: str, name: str = "library") -> ModuleType:
        monkeypatch.setitem(sys.modules, name, made := ModuleType(name))
        exec(dedent(source), vars(made))
        return made

    return load


def verdicts(found: Findings) -> list[str]:
    return [one.verdict.value for one in found.results]


GATE = """
import functools, logging
{top}
class Gate:
    {body}
    def __init__(self): self.passed = []
    def unlock(self, yes): {write}
    def is_unlocked(self{default}): return {read}
    def enter(self, guest):
        if guest not in self.passed and (not self.passed or self.is_unlocked()):
            self.passed.append(guest)
"""

PLACES = {
    "Gate.unlocked": {
        "body": "unlocked = False",
        "write": "Gate.unlocked = yes",
        "read": "self.unlocked",
    },
    "mode": {"top": "mode = False", "write": "globals().update(mode=yes)", "read": "mode"},
    "a default argument of Gate.is_unlocked": {
        "default": ", modes=[False]",
        "write": "Gate.is_unlocked.__defaults__[0][0] = yes",
        "read": "modes[0]",
    },
    "Mode.only": {
        "top": "class Mode:\n only = None\n def get():\n"
        "  Mode.only = Mode.only or Mode(); return Mode.only",
        "write": "Mode.get().on = yes",
        "read": "vars(Mode.get()).get('on')",
    },
    "the cache of settings": {
        "top": "settings = functools.cache(lambda: {})",
        "write": "settings()['on'] = yes",
        "read": "settings().get('on')",
    },
    "": {
        "write": "os.environ['GATE'] = 'on' * yes",
        "read": "os.getenv('GATE')",
        "top": "import os",
    },
}


def gate(library: ModuleType, *others: type[Process], **settings: object) -> Protocol:
    class Keeper(Process):
        def start(self):
            self.gate, self.shift = library.Gate(), 0

        @timer
        def changes_shift(self):
            if self.shift < 2:
                self.shift += 1
                self.gate.unlock(self.shift == 1)

        def receive(self, guest, message):
            self.gate.enter(guest)

    class Guest(Process):
        def start(self):
            self.send(0, "knock")

    settings = settings or {"never": {"two inside": lambda all: len(all[0].gate.passed) > 1}}
    return Protocol([Keeper, Guest, Guest, *others], **settings)


def source(**parts: str) -> str:
    return GATE.format(**{"top": "", "body": "", "default": "", **parts})


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", PLACES)
def test_state_outside_the_processes_gives_no_wrong_verdict(
    name, module, fresh_process, monkeypatch
):
    monkeypatch.setenv("GATE", "")
    protocol = gate(module(source(**PLACES[name])))
    found = protocol.check(budget=Budget(shares=Shares().only("searches")))
    assert verdicts(found) == ["undetermined"]
    assert "gate.passed is" in found.notes[0]
    assert "when keeper 0 receives" in found.notes[0]
    assert name in found.notes[0]


@pytest.mark.slow  # Runs a search.
def test_a_counterexample_that_needs_an_earlier_run_is_taken_back(module, fresh_process) -> None:
    # The gate stays unlocked for later runs, and no run of its own gets past two guests.
    parts = {"top": "worn = []", "write": "worn.append(1)", "read": "len(worn) > 2"}
    assert verdicts(gate(module(source(**parts))).check()) == ["undetermined"]
    notes = []
    assert gate(module(source(**parts))).simulate(50, notes=notes)[0] is None
    assert "worn (of library)" in notes[0]


@pytest.mark.slow  # Runs a search.
def test_a_property_that_reads_a_class_attribute_gives_no_verdict(module, fresh_process) -> None:
    library = module(source(body="on = False", write="Gate.on = yes", read="False"))
    found = gate(library, never={"unlocked": lambda all: all[0].gate.on}).check()
    assert verdicts(found) == ["undetermined"]
    assert "the property 'unlocked' is" in found.notes[0]


@pytest.mark.slow  # Runs a search.
def test_a_default_argument_that_processes_share_gives_no_verdict(fresh_process) -> None:
    class Ledger:
        def __init__(self, entries=[]):  # noqa: B006
            self.entries = entries

    class Clerk(Process):
        def start(self):
            self.ledger, self.is_done = Ledger(), False

        @timer
        def writes(self):
            if not self.is_done:
                self.is_done = True
                self.ledger.entries.append(self.me)

    found = Protocol([Clerk] * 2, never={"two": lambda all: len(all[0].ledger.entries) > 1}).check()
    assert verdicts(found) == ["undetermined"]
    assert "a default argument of" in found.notes[0]


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize(
    ("top", "use"),
    [
        ("log = logging.getLogger('gate')", "log.info('asked')"),
        ("squares = {}", "squares.setdefault(3, 9)"),
        ("square = functools.cache(lambda x: x * x)", "square(3)"),
        ("asked = []", "asked.append(1)"),
    ],
)
@pytest.mark.parametrize(("answer", "verdict"), [("False", "holds"), ("self.on", "violated")])
def test_logs_and_harmless_caches_keep_the_verdict(
    top, use, answer, verdict, module, fresh_process
):
    parts = {"top": top, "body": "on = False", "write": "self.on = yes"}
    found = gate(module(source(**parts, read=f"({use}, {answer})[1]"))).check()
    assert verdicts(found) == [verdict]
    has_changed = verdict == "holds" and top.endswith(("{}", "[]"))
    assert any("changed during the search" in note for note in found.notes) == has_changed


@pytest.mark.slow
def test_the_order_of_a_set_of_numbers_is_only_a_note() -> None:
    class Picker(Process):
        def start(self):
            self.left, self.taken = {1, 2}, ()

        @timer
        def takes(self):
            if len(self.taken) < 2:
                self.taken += (self.left.pop(),)
                self.left.add(0)  # A set that has lived on pops after the last place.

    found = Protocol([Picker], never={"three": lambda all: len(all[0].taken) > 2}).check()
    assert verdicts(found) == ["holds"]
    assert "depends on the order of a set" in found.notes[0]


@pytest.mark.slow  # Runs a search.
def test_no_fresh_process_outlives_its_check(module, fresh_process) -> None:
    def children() -> str:
        return Path(f"/proc/self/task/{os.getpid()}/children").read_text()

    before = children()
    with pytest.raises(ModelError):
        gate(module(source(write="pass", read="0")), never={"x": lambda all: 1 / 0}).check()
    assert children() == before


@pytest.mark.slow  # Runs a search.
def test_a_cycle_is_no_counterexample_if_a_random_run_diverges(module, fresh_process) -> None:
    class Lamp(Process):
        def start(self):
            self.is_on = False

        @timer
        def blinks(self):
            self.is_on = not self.is_on

    inside = {"two inside": lambda all: len(all[0].gate.passed) > 1}
    for place, verdict in ({"write": "pass", "read": "0"}, "violated"), (PLACES["mode"], None):
        protocol = gate(module(source(**place)), Lamp, in_the_end=inside)
        (result,) = protocol.check(budget=Budget(shares=Shares().only("searches"))).results
        assert result.verdict.value == (verdict or "undetermined")
        assert verdict is None or result.run.for_ever


@pytest.mark.slow  # Runs a search.
def test_each_run_starts_afresh(module, fresh_process) -> None:
    made = module("""
        from poqi import Process, Protocol, timer
        TICKETS = {"left": [1, 2]}
        class Seller(Process):
            def start(self): self.tickets = TICKETS
            @timer
            def sells(self): del self.tickets["left"][:1]
        protocol = Protocol([Seller], never={"more": lambda all: len(all[0].tickets["left"]) > 2})
    """)
    found = made.protocol.check()
    assert (verdicts(found), found.notes, made.TICKETS) == (["holds"], (), {"left": [1, 2]})


THREADED = """
import os, sys, time
from poqi import Process, Protocol, timer
{top}
class Node(Process):
    def start(self): self.label = None
    @timer
    def classifies(self): self.label = {label}
found = Protocol([Node], never={{"other": lambda all: all[0].label == 5}}).check()
print(found.verdict.value)
"""


@pytest.mark.slow  # Runs a search.
def test_runs_are_replayed_in_forks_also_after_openmp_was_used() -> None:
    pytest.importorskip("sklearn")
    top = dedent("""
        import numpy as np
        from sklearn.ensemble import HistGradientBoostingClassifier as Trees
        MODEL = Trees(max_iter=1).fit(np.arange(80.0)[:, None], [0] * 40 + [1] * 40)
        def label(main=os.getpid()):
            found = int(MODEL.predict([[70.0]])[0])
            if os.getpid() != main:
                os.write(2, b"in a fork")
            return found
    """)
    command = sys.executable, "-c", THREADED.format(top=top, label="label()")
    threads = {**os.environ, "OMP_NUM_THREADS": "2", "OMP_WAIT_POLICY": "passive"}
    ran = subprocess.run(command, env=threads, capture_output=True, text=True, timeout=300)
    assert (ran.stdout, ran.stderr[:9]) == ("holds\n", "in a fork")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_fork_that_is_stuck_is_given_up_and_does_not_outlive_its_check(is_killed: bool) -> None:
    top = dedent("""
        def label(main=os.getpid()):
            if os.getpid() != main:
                print("stuck", flush=True)
                while True:
                    try: time.sleep(600)
                    except TimeoutError: pass
            return 1
    """)
    command = sys.executable, "-c", THREADED.format(top=top, label="label()")
    with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0) as check:
        assert check.stdout.readline() == b"stuck\n"
        if is_killed:
            check.kill()
        # The output ends only when each fork has closed it.
        assert check.communicate(timeout=120)[0] == (b"" if is_killed else b"holds\n")


CONSTANTS = {
    "a dataclass": "@dataclass\nclass Role:\n name: str\nA, B = Role('a'), Role('b')",
    "equal dataclasses": "@dataclass(frozen=True)\nclass Role: pass\nA, B = Role(), Role()",
    "callable objects": "class Role:\n def __call__(self): pass\nA, B = Role(), Role()",
    "partials and getters": "A, B = partial(max, 1), itemgetter(0)",
    "fields": "class Role: pass\nR = Role(); R.deep = SimpleNamespace(a=Role(), b=[Role()])",
}

ROLES = """
from dataclasses import dataclass
from functools import partial
from operator import itemgetter
from types import SimpleNamespace
from poqi import Process, Protocol, timer
{definition}
class Node(Process):
    def start(self):
        self.role, self.heard = {a}, False
    @timer
    def rises(self):
        if self.role is {a}:
            self.role = {b}
            self.send(self.others, ("role", self.role))
    def receive(self, sender, message):
        self.heard = message[1] is {b}
protocol = Protocol([Node] * 2, never={{
    "both": lambda all: all[0].role is {b} and all[0].heard,
    "neither": lambda all: all[0].role is not {a} and all[0].role is not {b},
}})
"""


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("method", ["searches", "proof"])
@pytest.mark.parametrize("kind", CONSTANTS)
def test_a_constant_keeps_its_identity(kind: str, method: str, module) -> None:
    a, b = ("R.deep.a", "R.deep.b[0]") if kind == "fields" else "AB"
    protocol = module(ROLES.format(definition=CONSTANTS[kind], a=a, b=b)).protocol
    found = protocol.check(budget=Budget(shares=Shares().only(method)))
    assert {it.name: it.verdict.value for it in found.results} == {
        "both": "violated",
        "neither": "holds",
    }


def test_a_global_object_that_only_a_process_is_given_is_copied(module) -> None:
    made = module("""
        from dataclasses import dataclass
        from poqi import Process, Protocol, timer
        @dataclass
        class Count:
            value: int
        class Node(Process):
            def __init__(self, count): self.count = count
            @timer
            def counts(self):
                if self.count is not self:
                    self.count.value = min(2, self.count.value + 1)
        first = Count(0)
        never = {"apart": lambda all: all[0].count != all[1].count}
        protocol = Protocol([Node(first)] * 2, never=never)
    """)
    assert verdicts(made.protocol.check()) == ["violated"]


class Reader:
    """Reads pairs of letters with a generator, and reports each."""

    def __init__(self, report):
        self.report, self.letters, self.pairs, self.is_closed = report, [], 0, False
        self.parser = self.parse()

    def parse(self):
        while True:
            pair = ""
            for _ in range(2):
                while not self.letters:
                    yield
                pair += self.letters.pop()
            self.pairs += self.report(pair)

    def feed(self, letter):
        if self.is_closed:
            raise EOFError
        self.letters.append(letter)
        next(self.parser)

    def count(self):
        return self.pairs


def reading(make: Callable, leaves: tuple[str, ...] = (), **never: Callable) -> Protocol:
    class Listener(Process):
        leaves_out = leaves

        def start(self):
            self.heard, self.refused = [], 0
            self.reader = make(self.hears)

        def hears(self, pair):
            self.heard.append(pair)
            return self.choose(1, 10)

        @timer
        def closes(self):
            if self.reader.count() < 20:
                self.reader.is_closed = True

        def receive(self, sender, letter):
            try:
                self.reader.feed(letter)
            except EOFError:
                self.refused += 1

    class Talker(Process):
        def start(self):
            for letter in "abcd":
                self.send(0, letter)

    return Protocol([Listener, Talker], network="fifo", never=never)


@pytest.mark.slow  # Runs a search.
def test_a_generator_is_rebuilt_from_its_calls_without_calling_back_again() -> None:
    protocol = reading(
        lambda report: Rebuilt(Reader, report=report),
        eleven=lambda all: all[0].reader.pairs == 11,
        other=lambda all: all[0].heard not in ([], ["ab"], ["ab", "cd"]),
    )
    found = protocol.check(budget=Budget(states=1_000))
    assert {it.name: it.verdict.value for it in found.results} == {
        "eleven": "violated",
        "other": "holds",
    }
    (run,) = (it.run for it in found.results if it.run)
    assert "reader = Reader(report=...).feed('a')" in run.steps[1].changes
    protocol.replay(run, "eleven")


@pytest.mark.slow  # Runs a search.
def test_a_coroutine_can_be_rebuilt_and_can_be_called_from_its_callback() -> None:
    class Pause:
        def __await__(self):
            return (yield)

    class Adder:
        def __init__(self, report):
            self.total, self.reports, self.task = 0, 0, self.add(report)
            self.task.send(None)

        async def add(self, report):
            while True:
                self.total += await Pause()
                report()

        def give(self, number):
            self.task.send(number)

        def note(self):
            self.reports += 1

    class Node(Process):
        def start(self):
            self.adder = Rebuilt(Adder, lambda: self.adder.note())

        @timer
        def adds(self):
            if self.adder.total < 6:
                self.adder.give(2)

    found = Protocol(
        [Node], never={"off": lambda all: all[0].adder.total != 2 * all[0].adder.reports}
    )
    assert (verdicts(found.check("plain")), found.check("plain").states) == (["holds"], 4)


@pytest.mark.slow  # Runs a search.
def test_a_generator_that_a_method_returns_works_on_the_rebuilt_object() -> None:
    class Queue:
        def __init__(self):
            self.left = [3, 2, 1]

        def events(self):
            while self.left:
                yield self.left.pop()

    class Node(Process):
        def start(self):
            self.queue, self.taken = Rebuilt(Queue), []

        @timer
        def takes_one(self):
            if self.queue.left:
                self.taken.append(next(self.queue.events()))

    never = {"lost": lambda all: all[0].taken + all[0].queue.left[::-1] != [1, 2, 3]}
    found = Protocol([Node], never=never).check("plain")
    assert (verdicts(found), found.states) == (["holds"], 4)


@pytest.mark.slow  # Runs a search.
def test_what_refers_back_to_the_state_is_not_to_be_left_out() -> None:
    heard = {"heard": lambda all: all[0].heard}
    with pytest.raises(ModelError, match=r"reader\.parser .* Rebuilt\(") as refusal:
        reading(Reader, **heard).check()
    assert "leaves_out" not in str(refusal.value)

    def quiet(report):
        return Reader(len)

    found = reading(quiet, ("reader.parser",), pair=lambda all: all[0].reader.pairs).check()
    assert verdicts(found) == ["undetermined"]
    assert "reader.letters is" in found.notes[0]


@pytest.mark.slow
def test_a_handler_gets_only_messages_that_can_arrive() -> None:
    calls = set()

    class Tosser(Process):
        def start(self):
            self.side = None

        @timer
        def tosses(self):
            if self.side is None:
                self.side = self.choose("heads", "tails")
                self.send(self.me, self.side)

        def receive(self, sender, side):
            calls.add((self.side, side))

    Protocol([Tosser]).check(budget=Budget(shares=Shares().only("searches")))
    assert calls == {("heads", "heads"), ("tails", "tails")}


ODD = """
import functools, operator
import numpy as np
from dataclasses import dataclass
from poqi import Process, Protocol, timer

class Tagged:
    def __init__(self): self.count = 0
    def __repr__(self): return f"Tagged#{id(self)}"
    def act(self): pass
class Short(Tagged):
    def __repr__(self): return f"Short#{id(self) % 99991}"
@dataclass(frozen=True)
class Hex:
    count: int
    def __str__(self): return f"Hex {id(self):x}"

def traced(function):
    @functools.wraps(function)
    def wrapper(*arguments): return function(*arguments)
    return wrapper

def one(): return 1

class Node(Process):
    def start(self):
        self.tagged, self.short = Tagged(), [Short()]
        self.acts = functools.partial(Short().act), functools.partial(Tagged().act)
        self.key, self.one = operator.itemgetter(0), traced(one)
        self.clock = np.zeros((2, 600), int)
    @timer
    def ticks(self):
        if not self.clock[self.me, 300]:
            self.clock[self.me, 300] += self.key([self.one()])
            self.choose(*self.short).count += len(self.one.__name__)
            for message in Hex(1), Short(), self.clock:
                self.send(self.others, message)
    def receive(self, sender, message):
        if isinstance(message, np.ndarray):
            np.maximum(self.clock, message, out=self.clock)
            assert self.clock.sum() < 2, self.tagged

protocol = Protocol([Node] * 2)
"""


@pytest.mark.slow
def test_a_text_is_not_used_if_a_copy_has_its_digits_in_another_order() -> None:
    numbers = iter([12, 21])

    class Numbered:
        def __repr__(self):
            return f"Numbered#{next(numbers, 21)}"

    assert "#" not in value_as_text(Numbered())


@pytest.mark.slow  # Runs a search.
def test_addresses_stay_out_of_a_trace_and_arrays_are_state(module) -> None:
    runs = [module(ODD).protocol.check("plain").results[0].run for _ in range(2)]
    assert runs[0] == runs[1]
    assert "AssertionError: Tagged# " in runs[0].steps[-1].changes[0]
    assert runs[0].steps[0].changes[0] == "short[0].count = 3"
    module(ODD).protocol.replay(runs[0], "no error")


@pytest.mark.slow  # Runs a search.
def test_such_a_trace_replays_in_another_process(tmp_path: Path) -> None:
    (tmp_path / "odd.py").write_text(ODD)
    for command, status in (
        ("check odd.py --trace out.itf.json", 1),
        ("trace replay out.itf.json --protocol odd.py", 0),
    ):
        ran = subprocess.run([sys.executable, "-m", "poqi", *command.split()], cwd=tmp_path)
        assert ran.returncode == status

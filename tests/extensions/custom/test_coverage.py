"""A check says what it has covered, and calls a line unreached only if nothing executes it."""

import json
import re
import runpy
import sys
from importlib import import_module
from pathlib import Path
from textwrap import indent, wrap

import pytest

from poqi import Process, Protocol, timer
from poqi.main import main
from poqi_checker.budget import Budget
from poqi_checker.model import Findings
from poqi_checker.shares import Shares
from poqi_custom.processes.probes import SourceLines
from poqi_custom.runs.coverage import Coverage
from tests.extensions.custom.helpers.drawn_protocols import DrawnProtocol
from tests.soaking import seed_range

COUNTERS = '''\
from poqi import Process, Protocol, timer

def doubled(number):
    """Nobody calls this."""
    return 2 * number

def unrelated():
    return 1

class Node(Process):
    def start(self):
        self.count = self.view = self.unrelated = 0
        self.send(self.others, ("new-view", 1))

    @timer
    def counts(self):
        def following():
            if self.count < 0:
                return 0
            return self.count + 1
        if self.count < 0: return
        if self.count < LIMIT:
            self.count = following()
        elif self.count > LIMIT:
            raise ValueError

    def receive(self, sender, message):
        match message:
            case "new_view", view:
                if view > self.view:
                    self.view = doubled(view)

    def restart(self):
        self.view = 0

protocol = Protocol([Node] * 2, never={"negative": lambda all: all[0].count < 0})
'''


def counters(folder: Path, limit: int, source: str = COUNTERS) -> Path:
    path = folder / "counters.py"
    path.write_text(f"{source}LIMIT = {limit}\n")
    return path


def loaded(path: Path) -> Protocol:
    return runpy.run_path(str(path))["protocol"]


def unreached(found: Findings) -> set[int]:
    return {it for lines in found.coverage.unreached for it in range(lines.first, lines.last + 1)}


@pytest.mark.slow  # Runs a search.
def test_an_undetermined_check_says_what_it_has_covered(tmp_path: Path) -> None:
    path = counters(tmp_path, 10**9)
    found = loaded(path).check(budget=Budget(states=300, shares=Shares(first_turn=2_000)))
    coverage = found.coverage
    assert (coverage.choices, coverage.settled, coverage.has_all_lies) == (1, (), True)
    assert coverage.depth > 3
    assert coverage.random_runs > 0
    assert found.coverage_as_text[1:] == (
        "random runs saw no effect from 'Node receives new-view'",
        "never executed: counters.py:4-5 (doubled), 19 (following), 24-25 (Node.counts), "
        "30-31 (Node.receive)",
    )
    assert f"covered: every run of up to {coverage.depth} steps; " in str(found)


@pytest.mark.slow  # Runs a search.
def test_the_command_has_it_in_text_and_json(tmp_path: Path, capsys) -> None:
    path = counters(tmp_path, 10**9)
    command = ["check", str(path), "--max-states", "100", "--workers", "1"]
    assert main(command) == 3
    assert "never executed: counters.py:4-5" in capsys.readouterr().out
    main([*command, "--json"])
    coverage = json.loads(capsys.readouterr().out)["coverage"]
    assert coverage["depth"] > 3
    assert coverage["unreached"][0] == {
        "file": str(path),
        "first": 4,
        "last": 5,
        "function": "doubled",
    }
    assert coverage["unwatched"] == []


@pytest.mark.slow
def test_holds_names_lines_and_leaves_the_code_and_a_debugger_as_they_were(tmp_path: Path) -> None:
    names, executed = runpy.run_path(str(path := counters(tmp_path, 2))), set()

    def debugger(frame, event, argument):
        if event == "line":
            executed.add(frame.f_lineno)
        return debugger if frame.f_code.co_filename == str(path) else None

    code, before = names["Node"].receive.__code__, sys.gettrace()
    sys.settrace(debugger)
    try:
        found = names["protocol"].check()
        assert sys.gettrace() is debugger
    finally:
        sys.settrace(before)
    assert names["Node"].receive.__code__ is code
    assert [line.partition(":")[0] for line in found.coverage_as_text] == ["never executed"]
    assert unreached(found) == {4, 5, 19, 30, 31}
    assert {21, 23, 29} <= executed
    assert not executed & unreached(found)


@pytest.mark.slow  # Runs a search.
def test_no_line_is_named_after_a_search_that_has_not_seen_all(tmp_path: Path) -> None:
    source = COUNTERS.replace("never=", "sometimes=").replace("count < 0})", "count == 1})")
    assert loaded(counters(tmp_path, 5, source)).check().coverage.unreached is None
    protocol = loaded(counters(tmp_path, 9))
    assert protocol.check(budget=Budget(states=50), save=tmp_path).coverage.unreached
    found = protocol.check(save=tmp_path)
    assert (found.complete, found.notes, found.coverage.unreached) == (True, (), None)


@pytest.mark.slow
def test_a_file_that_was_edited_since_its_import_is_not_run(tmp_path: Path) -> None:
    protocol = loaded(counters(tmp_path, 2))
    counters(tmp_path, 2, COUNTERS.replace("self.count = following()", "self.count = -100"))
    found = protocol.check()
    assert found.verdict.value == "holds"
    assert found.coverage.unwatched == (
        SourceLines(str(tmp_path / "counters.py"), 15, 25, "Node.counts"),
    )
    assert unreached(found) == {4, 5, 30, 31}
    assert found.coverage_as_text[-1] == "could not be watched: counters.py:15-25 (Node.counts)"


@pytest.mark.slow
def test_code_without_a_source_is_not_taken_for_reached() -> None:
    names = {"__name__": "typed", "LIMIT": 2}
    exec(COUNTERS, names)
    coverage = names["protocol"].check().coverage
    assert coverage.unreached is None
    functions = [lines.function for lines in coverage.unwatched]
    assert functions == ["doubled", "Node.start", "Node.counts", "Node.receive"]


HANDLER = """\
def on_vote(self):
    self.votes += 1
    if self.votes > 5:
        self.votes = 0  # dead
def on_veto(self):
    self.votes = 0  # dead
"""

LEADER = """\
import functools, sys
from poqi import Process, Protocol
{before}
class Leader({base}):
    def start(self):
        self.votes = 0
        self.send(0, "vote")
{members}
    def receive(self, sender, kind):
{receive}
def is_odd(all):
    if all[0].votes < 0:
        return True
    return False
def made():
    return Protocol([Leader], network="once", never={{"odd": is_odd}})
protocol = made()
"""


def indented(text: str, depth: int = 1) -> str:
    return indent(text, "    " * depth)


TABLE = 'TABLE = {"vote": on_vote, "veto": on_veto}\n'
REGISTRY = """\
class Registry:
    def __init__(self):
        self.table = {}
    def on(self, function):
        self.table[function.__name__] = function
REGISTRY = Registry()
"""
DISPATCH = {
    "getattr": {"members": HANDLER, "receive": "getattr(self, 'on_' + kind)()"},
    "mixin": {
        "before": "class Mixin:\n" + indented(HANDLER),
        "base": "Mixin, Process",
        "receive": "getattr(self, 'on_' + kind)()",
    },
    "table": {"before": HANDLER + TABLE, "receive": "TABLE[kind](self)"},
    "globals": {"before": HANDLER, "receive": "globals()['on_' + kind](self)"},
    "nested": {"receive": HANDLER + "locals()['on_' + kind](self)"},
    "factory": {
        "before": f"def table():\n{indented(HANDLER + TABLE)}    return TABLE\nTABLE = table()",
        "receive": "TABLE[kind](self)",
    },
    "registry": {
        "before": REGISTRY + HANDLER.replace("def ", "@REGISTRY.on\ndef "),
        "receive": "REGISTRY.table['on_' + kind](self)",
    },
    "partialmethod": {
        "before": HANDLER,
        "members": "vote, veto = map(functools.partialmethod, (on_vote, on_veto))",
        "receive": "getattr(self, kind)()",
    },
    "module": {"before": "import handlers", "receive": "getattr(handlers, 'on_' + kind)(self)"},
    "late import": {"receive": "import handlers\n[handlers.on_vote, handlers.on_veto][0](self)"},
}


def leader(folder: Path, monkeypatch, **parts: str) -> Protocol:
    """Return a protocol whose leader has these parts, beside the module ``handlers``."""
    (folder / "handlers.py").write_text(HANDLER)
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setitem(sys.modules, "handlers", None)
    del sys.modules["handlers"]
    import_module("handlers")
    source = LEADER.format(
        before=parts.get("before", ""),
        base=parts.get("base", "Process"),
        members=indented(parts.get("members", "")),
        receive=indented(parts["receive"], 2),
    )
    (folder / "leader.py").write_text(source)
    return loaded(folder / "leader.py")


def texts_of(blocks: tuple[SourceLines, ...]) -> list[str]:
    return [Path(it.file).read_text().split("\n")[it.first - 1].strip() for it in blocks]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("style", DISPATCH)
def test_a_handler_is_watched_however_it_is_called(style: str, tmp_path: Path, monkeypatch) -> None:
    coverage = leader(tmp_path, monkeypatch, **DISPATCH[style]).check().coverage
    texts = texts_of(coverage.unreached)
    if style == "globals":  # Any function of the file can be a handler.
        texts = texts[:2]
    if style == "registry":  # That method has run only before the check.
        texts.remove("self.table[function.__name__] = function")
    assert (texts, coverage.unwatched) == (["self.votes = 0  # dead"] * 2, ())


def test_a_function_that_no_name_leads_to_is_watched_once_it_runs(tmp_path, monkeypatch) -> None:
    before = f"class Role: pass\nclass Chair(Role):\n{indented(HANDLER)}"
    receive = "Role.__subclasses__()[0].on_vote(self)"
    (lines,) = (
        leader(tmp_path, monkeypatch, before=before, receive=receive).check().coverage.unreached
    )
    assert lines.function == "Chair.on_vote"


@pytest.mark.slow
def test_a_function_that_a_cache_answers_for_is_not_called_unreached(tmp_path, monkeypatch) -> None:
    before = "@functools.cache\ndef quorum(): return 1"
    protocol = leader(tmp_path, monkeypatch, before=before, receive="self.votes = quorum()")
    first, second = protocol.check().coverage, protocol.check().coverage
    assert (first.unreached, first.unwatched, second.unreached) == ((), (), ())
    assert [lines.function for lines in second.unwatched] == ["quorum"]


@pytest.mark.slow  # Runs a search.
@pytest.mark.usefixtures("fresh_process")
def test_a_function_in_a_state_is_watched_in_each_check_and_keeps_its_docstring() -> None:
    class Node(Process):
        def start(self):
            step = 1

            def following(number):
                """Count."""
                if number > 5:
                    return 0
                return number + step

            def limit():
                return 2

            self.count, self.following, self.limit = 0, following, limit
            self.name = following.__doc__

        @timer
        def counts(self):
            assert self.name == "Count."  # pytest rewrites this.
            if self.count > 5:
                self.count = -1
            self.count = min(self.following(self.count), self.limit())

    protocol = Protocol([Node], never={"negative": lambda all: all[0].count < 0})
    protocol.simulate(1)
    for _ in range(2):
        found = protocol.check()
        assert (found.verdict.value, found.states, found.coverage.unwatched) == ("holds", 3, ())
        assert texts_of(found.coverage.unreached) == ["return 0", "self.count = -1"]


def test_the_depth_is_that_of_the_least_searched_case() -> None:
    depths = ("no faults", 12), ("voter 0 can crash", 5), ("voter 1 can crash", 9)
    coverage = Coverage(3, (), depths, True, 0, (), None)
    assert coverage.depth == 5
    assert "up to 5 steps in 3 open cases" in next(coverage.statements(is_undetermined=True))


@pytest.mark.slow  # Runs a search.
def test_what_only_a_second_process_has_executed_is_reached(tmp_path: Path) -> None:
    source = COUNTERS.replace("        if self.count < 0: return\n", "")
    source = source.replace("elif self.count > LIMIT:", "if self.count == 30:")
    source = source.replace("raise ValueError", "self.view = 1")
    protocol = loaded(counters(tmp_path, 31, source))
    shares = Shares(methods=("random_runs",), random_first_with_liars=-1)
    alone, beside = (protocol.check(budget=Budget(threads=it, shares=shares)) for it in (1, 2))
    assert alone.coverage == beside.coverage
    assert unreached(beside) == {4, 5, 19, 29, 30}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [0, 2, *seed_range(3, 60, first=3)])
def test_no_run_gets_to_a_line_that_holds_calls_unreached(seed: int, tmp_path: Path) -> None:
    drawn = DrawnProtocol(seed, tmp_path)
    drawn.properties = {"never": {"nothing": lambda all: all[0].value == 3}}
    if "liars" in drawn.settings:  # Invented words need a search, which a proof alone leaves out.
        drawn.settings["lies"] = "whole"
    named = set()
    for engine, method in ("auto", "searches"), ("auto", "proof"), ("reduced", "searches"):
        if engine == "auto" or drawn.settings == {"network": "repeats", "capacity": 2}:
            found = drawn.protocol().check(engine, Budget(shares=Shares().only(method)))
            named |= unreached(found) if found.verdict.value == "holds" else set()
    lines = drawn.path.read_text().split("\n")
    branches = {int(it) for at in named for it in re.findall(r"MARKS \* (\d+)", lines[at - 1])}
    never = {"taken": lambda all: any(one.branch in branches for one in all)}
    assert drawn.protocol(marks=True, never=never).check("plain").verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [0, *seed_range(2, 60, first=2)])
def test_no_counterexample_is_within_what_was_covered(seed: int, tmp_path: Path) -> None:
    drawn, searches = DrawnProtocol(seed, tmp_path), Shares(first_turn=2_000).only("searches")
    drawn.properties = {"never": drawn.properties["never"]}
    (whole,) = drawn.protocol().check("plain", Budget(shares=searches)).results
    for states in 3, 10, 30:
        found = drawn.protocol().check(budget=Budget(states=states, shares=searches))
        coverage = found.coverage
        if found.verdict.value == "undetermined":
            assert len(coverage.settled) == found.finished < coverage.choices
            if whole.run is not None and coverage.has_all_lies and coverage.depth is not None:
                assert coverage.depth < whole.length


def test_the_text_has_at_most_six_lines() -> None:
    coverage = Coverage(
        choices=2_000,
        settled=tuple(f"replica {it} can lie, replica 9 can crash" for it in range(1_000)),
        depths=(("no faults", 12),),
        has_all_lies=False,
        random_runs=10**7,
        idle_handlers=tuple(f"Replica receives {'view-change' * it}" for it in range(1, 50)),
        unreached=tuple(SourceLines(f"{it // 9}.py", it, it + 1, "receive") for it in range(999)),
    )
    statements = list(coverage.statements(is_undetermined=True))
    assert coverage.depth is None
    assert "up to 12 steps in 1 open case, with the lies known" in statements[0]
    assert all(" more" in one for one in statements)
    assert sum(len(wrap(one, 80)) for one in statements) <= 6

"""A ``holds`` of edited rules names the edited lines that no run has reached, and no others."""

import ast
import inspect
import json
import sys
from dataclasses import replace
from functools import cache
from pathlib import Path
from random import Random
from textwrap import dedent

import pytest

import poqi
from poqi.checking.scope import Scope
from poqi.checking.unreached_notes import describe_unreached
from poqi_checker.answer import answer as answer_question
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.adversary.simulation import run_without_faults
from poqi_checker.poqi_protocol.planner import unreached_edits
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results import unreached_lines
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_common import syntax_digests
from poqi_common.core_edits import read_shipped_digests
from poqi_core.protocols import hardened, published, rules
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import NONE
from tests.changed_cores import CORE, copy_with, run_with
from tests.checker.helpers.edited_functions import edit, run_source
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.soaking import seed_range

SMALL = {"case": "AA?", "nodes": 3, "views": 1, "network": "rounds"}
NEVER = "False", "node.config.nodes == 99", "node.state.view < 0"
ALWAYS = "True", "node.config.nodes < 99", "node.state.view >= 0"


@pytest.fixture(autouse=True)
def _own_cache(monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))


@pytest.fixture
def _little_work(monkeypatch) -> None:
    monkeypatch.setattr(Effort, "first_runs", 12)


def concluded(question, **limits):
    """Return the answer, if a method without steps has said that every property holds."""
    notice_edits()
    partial = begun(question, **limits)
    partial.take(holding(one.name, method=CheckMethod.COMPOSED) for one in question.properties)
    return conclude(partial)


def searched(question):
    return answer_question(question, Limits(workers=1))


def named(question, ask=concluded) -> list[int]:
    answer = ask(question)
    assert answer
    return [line for _, line in answer.unreached.lines] if answer.unreached else []


def insert(monkeypatch, module, function: str, line: int, added: str) -> None:
    """Put ``added`` before a ``line`` of a function, whose first line has the number 1."""
    text = inspect.getsource(getattr(module, function))
    edit(monkeypatch, module, function, text, with_lines(text, line, added))


def with_lines(text: str, line: int, added: str) -> str:
    lines = text.splitlines(keepends=True)
    indent = lines[line - 1].removesuffix(lines[line - 1].lstrip())
    lines[line - 1 : line - 1] = [f"{indent}{one}\n" for one in added.splitlines()]
    return "".join(lines)


def list_statements(text: str) -> list[ast.stmt]:
    """Return the statements in the functions of ``text`` before which another can stand."""
    lines = text.splitlines()
    return [
        node
        for function in ast.walk(ast.parse(text))
        if isinstance(function, ast.FunctionDef)
        for node in ast.walk(function)
        if isinstance(node, ast.Assign | ast.Return | ast.If)
        and not lines[node.lineno - 1].lstrip().startswith("elif")
    ]


@cache
def list_usual_places(module, readings) -> list[tuple[str, int]]:
    """Return each function and line that a run without faults executes, by a plain tracer."""
    executed = set()

    def trace(frame, event, _):
        code = frame.f_code
        if frame.f_globals is vars(module) and code.co_varnames[:1] == ("node",):
            executed.add((code.co_name, frame.f_lineno - code.co_firstlineno + 1))
            return trace
        return None

    case = asked(readings=readings, case="AAAA").instance(((0,) * 4,))
    execution, debugger = run_without_faults(case, "rounds"), sys.gettrace()
    assert all(record.history for record in execution.records.values())
    sys.settrace(trace)
    try:
        run_without_faults(case, "asynchronous")
    finally:
        sys.settrace(debugger)
    return sorted(
        (name, statement.lineno)
        for name in {name for name, _ in executed}
        for statement in list_statements(inspect.getsource(getattr(module, name)))
        if (name, statement.lineno) in executed
    )


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
@pytest.mark.parametrize(("module", "readings"), [(published, PAPER), (hardened, HARDENED)])
def test_a_drawn_branch_is_named_exactly_if_it_never_runs(module, readings, monkeypatch) -> None:
    for seed in seed_range(ci=1, soak=200):
        random = Random(seed)
        function, line = random.choice(list_usual_places(module, readings))
        network = random.choice(["rounds", "asynchronous"])
        question = asked(readings=readings, case=random.choice(["AAAA", "?AAA"]), network=network)
        body = random.choices(["pass", "_ = node.state", "node.state = node.state"], k=2)
        block = "".join(f"\n    {statement}" for statement in body)
        with monkeypatch.context() as patch:
            insert(patch, module, function, line, f"if {random.choice(ALWAYS)}:{block}")
            assert named(question) == [], (seed, function, line)
        with monkeypatch.context() as patch:
            added = f"if {NEVER[seed % 3]}:{block}\n    return None"
            insert(patch, module, function, line, added)
            assert named(question) == [line + 1, line + 2, line + 3], (seed, function, line)


@pytest.mark.slow
def test_the_digests_alone_tell_the_lines_of_a_drawn_branch() -> None:
    """The branch repeats a statement next to it, which a comparison of lines could mistake."""
    shipped = read_shipped_digests()
    for seed in seed_range(ci=6, soak=2_000):
        random = Random(seed)
        module = random.choice([published, hardened])
        functions = [
            one
            for one in vars(module).values()
            if inspect.isfunction(one) and one.__module__ == module.__name__
        ]
        text = inspect.getsource(function := random.choice(functions))
        if not (statements := list_statements(text)):
            continue
        line, copied = random.choice(statements).lineno, ast.unparse(random.choice(statements))
        added = "if new:\n" + "".join(f"    {one}\n" for one in copied.splitlines())
        (definition,) = ast.parse(with_lines(text, line, added)).body
        stored = shipped[f"protocols/{Path(module.__file__).name}"]["outlines"][function.__name__]
        found = syntax_digests.find_new_statements(
            syntax_digests.read_outline(stored), syntax_digests.outline_function(definition)
        )
        expected = [n for n, one in enumerate(added.splitlines(), line) if one.strip() != "else:"]
        assert sorted(n for statement in found for n in statement.lines) == expected, seed


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
def test_the_note_names_the_line_and_the_runs(monkeypatch) -> None:
    insert(monkeypatch, published, "_decide", 4, "if label > 9:\n    return")
    question = asked(**SMALL | {"case": "AAA", "network": "ordered"})
    answer = concluded(question)
    ((file, line),) = answer.unreached.lines
    assert (bool(answer), line) == (True, 5)
    assert list(describe_unreached(Scope("paper", question, answer))) == [
        f"no run has reached this edited line, in 12 random runs with 1 sample:\n  {file}:5"
    ]


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
def test_the_cache_keeps_the_lines_of_one_question(monkeypatch) -> None:
    insert(monkeypatch, published, "_decide", 4, "if label == 1:\n    _ = 0")
    question = asked(**SMALL | {"case": "AAA"})
    first = concluded(question).unreached
    assert len(first.lines) == 1
    assert named(asked(**SMALL | {"case": "BBB"})) == []
    monkeypatch.setattr(unreached_edits, "run_of", None)
    assert concluded(question).unreached == first


def test_shipped_rules_pay_nothing(monkeypatch) -> None:
    monkeypatch.setattr(unreached_lines, "LineWatch", None)
    assert searched(asked(**SMALL)).unreached is None


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
@pytest.mark.parametrize(
    ("function", "condition", "options", "is_reached"),
    [
        ("on_message", "message.view != node.state.view", {"network": "asynchronous"}, True),
        ("on_time_out", "True", {"case": "AAA", "fault": NONE}, False),
        (
            "on_message",
            "node.state.view > 0 and not node.state.sample",
            {"case": "ABB?", "nodes": 4},
            False,
        ),
        ("on_sample", "event.index == 1", {"case": "AA?,AA?"}, True),
        ("on_sample", "event.index == 1", {"network": "ordered"}, False),
    ],
)
def test_only_steps_of_the_question_count(function, condition, options, is_reached, monkeypatch):
    text = inspect.getsource(getattr(published, function))
    line = min(statement.lineno for statement in list_statements(text))
    insert(monkeypatch, published, function, line, f"if {condition}:\n    _ = 0")
    readings = replace(PAPER, timeout="vote")
    question = asked(readings=readings, **SMALL | options)
    assert (line + 1 not in named(question, searched)) == is_reached


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize(
    "options",
    [{}, {"network": "asynchronous"}, {"network": "lossy", "losses": 1}, {"engine": "reduced"}],
)
@pytest.mark.parametrize("function", ["_count_commit"])
def test_the_search_reaches_what_random_runs_miss(function, options, monkeypatch) -> None:
    monkeypatch.setattr(unreached_edits, "draw_cases", lambda _: ())
    text = inspect.getsource(getattr(published, function))
    line = min(statement.lineno for statement in list_statements(text))
    insert(monkeypatch, published, function, line, "_ = 0\nif node.id > 9:\n    _ = 1")
    readings = replace(PAPER, timeout="vote")
    question = asked(readings=readings, **SMALL | {"case": "?AA"} | options)
    assert named(question) == [line, line + 1, line + 2]
    assert named(question, searched) == [line + 2]


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
def test_cached_results_hide_no_line(monkeypatch) -> None:
    for function in published.decide_conflict.__wrapped__, rules.Thresholds.quorum.func:
        text = dedent(inspect.getsource(function)).split("\n", 1)[1]  # Without the decorator.
        line = min(statement.lineno for statement in ast.parse(text).body[0].body[1:])
        names = dict(function.__globals__)
        run_source(with_lines(text, line, "_ = 0"), names)
        monkeypatch.setattr(function, "__code__", names[function.__name__].__code__)
    assert named(asked(case="ABCD,AAAA", network="rounds")) == []
    assert len(named(asked(case="AAAA", network="rounds"))) == 1  # No conflict arises.


@pytest.mark.slow
@pytest.mark.usefixtures("_little_work")
def test_a_function_from_a_notebook_is_compared_with_the_one_that_it_replaces(monkeypatch) -> None:
    names = dict(vars(published), __name__="__main__")
    text = inspect.getsource(published._vote_against_primary)
    run_source(with_lines(text, 2, "_ = 0"), names)
    monkeypatch.setattr(published, "_vote_against_primary", names["_vote_against_primary"])
    options = {"nodes": 3, "faults": 1, "views": 1, "network": "rounds", "engine": "plain"}
    result = poqi.check(predictions="AAA", properties="agreement", **options)
    assert (result.holds, [one.line for one in result.unreached_lines]) == (True, [2])
    assert "no run has reached this edited line" in str(result)


@pytest.mark.slow
def test_a_limit_leaves_the_holds_and_says_so(monkeypatch) -> None:
    insert(monkeypatch, published, "_decide", 4, "_ = 0")
    question = asked(**SMALL)
    answer = concluded(question, seconds=0.0)
    assert (bool(answer), answer.exhausted) == (True, None)
    (note,) = describe_unreached(Scope("paper", question, answer))
    assert "in 0 random runs with 1 sample (then the time was up)" in note

    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(unreached_edits, "run_of", interrupt)
    answer = concluded(question)
    assert (bool(answer), answer.exhausted) == (True, Resource.CTRL_C)
    assert answer.unreached.stopped_by is Resource.CTRL_C


@pytest.mark.slow
def test_the_command_names_the_lines_in_files_without_the_shipped_text(tmp_path: Path) -> None:
    never = "    if label > 9:  # Never\n        rare(node)  # Named\n        return  # Named\n"
    copy_with(
        tmp_path,
        "protocols/published.py",
        ("from poqi_core.protocols", "from", "from poqi_core.protocols.added import rare\nfrom"),
        ("def _decide", "    reward_primary", f"{never}    reward_primary"),
    )
    (tmp_path / CORE.name / "protocols/added.py").write_text("def rare(node):\n    pass\n")
    text = (tmp_path / CORE.name / "protocols/published.py").read_text()
    first, last = (n for n, one in enumerate(text.splitlines(), 1) if one.endswith("# Named"))
    question = "-n 3 -f 1 --predictions AAA --network rounds --views 1 --property agreement"
    words = "poqi", "check", *question.split(), "--workers", "1"
    screen = run_with(tmp_path, *words)
    assert screen.status == 0
    assert f"\n  poqi_core/protocols/published.py:{first}-{last}\n" in screen.out
    fields = json.loads(run_with(tmp_path, *words, "--json").out)
    assert fields["unreached_lines"] == [
        {"file": "poqi_core/protocols/added.py", "line": 2},
        {"file": "poqi_core/protocols/published.py", "line": first},
        {"file": "poqi_core/protocols/published.py", "line": last},
    ]
    assert fields["unreached_in"] == "30 random runs and the search with 1 sample"

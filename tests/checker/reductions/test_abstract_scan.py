"""No rule tells the stand-in of ``--abstract`` from a state in silence, and harmless rules pass."""

import operator
from contextlib import suppress
from functools import partial

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.abstraction.engine import AbstractEngine
from poqi_checker.poqi_protocol.planner import unreached_edits
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins import scan as abstract_scan
from poqi_common import edited_lines
from poqi_common.core_edits import edited_rules
from poqi_core.node.state import EMPTY_LOG, NodeState, ViewLog
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import NONE
from tests.checker.helpers.edited_functions import edit, run_source
from tests.checker.helpers.partial_answers import asked
from tests.checker.reductions.test_abstraction import AGREEMENT, FIELDS, known_premises
from tests.checker.reductions.test_plain_search_in_rounds import case_of

__all__ = ["known_premises"]

GUARD = "    if node.log.heard:\n"

HELPERS = """
def is_fresh(log):
    return log is EMPTY_LOG

def name_type(value):
    return type(value).__name__
"""


@pytest.fixture(autouse=True)
def helpers(monkeypatch) -> None:
    """Give the rules some functions of another module."""
    names = {"__name__": "helpers", "EMPTY_LOG": EMPTY_LOG}
    run_source(HELPERS, names)
    exec("def without_source(log): return log is EMPTY_LOG", names)
    exec("def reads_a_field(log): return log.heard", names)
    names |= {"operator": operator, "ViewLog": ViewLog, "same": partial(operator.is_, EMPTY_LOG)}
    names["SWALLOW"] = suppress(BaseException)
    for name in names.keys() - vars(published).keys():
        monkeypatch.setattr(published, name, names[name], raising=False)


def search():
    case = case_of("AA", faults=0, fault=NONE)
    result = AbstractEngine(FIELDS, [case]).answer(case, [AGREEMENT], Budget())
    return result.findings["agreement"], result.met.place


def search_with(monkeypatch, statement: str):
    edit(monkeypatch, published, "on_preprepare", GUARD, f"    {statement}\n{GUARD}")
    return search()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "statement",
    [
        "node.log is EMPTY_LOG",
        "None is not node.log is EMPTY_LOG",
        "[log for log in (node.log,) if log is not EMPTY_LOG]",
        "before = node.state; before is node.state",
        "log = None; log = node.log; log is EMPTY_LOG",
        "log = None\n    (log := node.log) and log is EMPTY_LOG",
        "log = node.log\n    log is EMPTY_LOG",
        "log = node.log\n    [log is EMPTY_LOG for _ in (1,)]",
        "log = node.log\n    (0,\n     log\n     is EMPTY_LOG)",
        "for log in None, node.log:\n        log is EMPTY_LOG",
        "logs = [None]\n    logs.insert(0, node.log) or logs[0] is EMPTY_LOG",
        "logs = [None]\n    logs[0] = node.log; logs[0] is EMPTY_LOG",
        "log = None\n    match node.log:\n        case log if log is EMPTY_LOG: pass",
        "log = node.log\n    [log].pop() is EMPTY_LOG",
        "logs = iter([0, node.log])\n    next(logs) is EMPTY_LOG",
        "with SWALLOW: len(node.log)",
        "type(node.log) is ViewLog",
        "type(node.state) in (Commit, NodeState)",
        "type(node.log).__name__",
        "message = node.log; type(message).__name__",
        "[*map(type, [node.log])]",
        "id(node.log) == id(EMPTY_LOG)",
        "operator.is_(node.log, EMPTY_LOG)",
        "from operator import is_ as equal",
        "same(node.log)",
        "object.__repr__(node.log)",
        "is_fresh(node.log)",
        "name_type(node.log)",
        "without_source(node.log)",
        "try: len(node.log)\n    except: pass",
        "try: len(node.log)\n    except BaseException: pass",
    ],
)
def test_a_rule_that_could_tell_is_refused_with_its_line(monkeypatch, statement: str) -> None:
    status, place = search_with(monkeypatch, statement)
    assert status is Status.TELLS_STAND_IN
    assert ", line " in place


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "statement",
    [
        "isinstance(node.log, ViewLog)",
        "f'{node.log}'",
        "match node.log:\n        case (False, *_): pass",
        "try: node.log < EMPTY_LOG\n    except TypeError: pass",
        "hasattr(node.state, 'index')",
    ],
)
def test_a_use_of_the_whole_is_noticed_in_its_line(monkeypatch, statement: str) -> None:
    status, place = search_with(monkeypatch, statement)
    assert status is Status.USES_WHOLE_STATE
    assert place.endswith(("line 10", "line 11"))


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "statement",
    [
        "node.state.prediction is None",
        "node.log.heard is True",
        "_misplaced(node.state, 0) is not Reason.STALE",
        "nothing = None\n    own is nothing",
        "nothing = None\n    node.log is not nothing",
        "first = message\n    first is message",
        "message.label is own",
        "label_of(own) is not own",
        "node.state.heard is node.state.early",
        "[kept is message for kept in (node.log, 1)]",
        "if node.id == 9:\n        node.log is EMPTY_LOG",
        "type(message) is PrePrepare",
        "type(message).__name__",
        "type(own) in LABEL_MESSAGES",
        "type(own) is int",
        "[type(kept.message) is type(message) for kept in node.state.early]",
        "name_type(message)",
        "reads_a_field(node.log)",
        "bool(message.label is message.view)",
        "try: {}[0]\n    except KeyError: pass",
    ],
)
def test_a_harmless_rule_keeps_its_verdict(monkeypatch, statement: str) -> None:
    assert search_with(monkeypatch, statement) == (Status.HOLDS, "")


@pytest.mark.parametrize(
    ("condition", "status"),
    [
        ("state.log is EMPTY_LOG", Status.TELLS_STAND_IN),
        ("state[8] == ()", Status.USES_WHOLE_STATE),
        ("state.log == EMPTY_LOG", Status.HOLDS),
    ],
)
def test_timers_are_watched_too(monkeypatch, condition: str, status: Status) -> None:
    edit(monkeypatch, published, "timers", "    return", f"    {condition}\n    return")
    assert search()[0] is status


@pytest.mark.slow
def test_the_lines_of_the_abstract_search_count_as_reached(monkeypatch) -> None:
    for module in abstract_scan, edited_lines:
        monkeypatch.setattr(module, "edited_rules", edited_rules)
    monkeypatch.setattr(unreached_edits, "draw_cases", lambda _: ())
    for name in "is_fresh", "without_source":  # Their ``is`` would cost the holds.
        monkeypatch.delattr(published, name)
    added = f"    if node.id == 9:\n        return Reason.STALE\n{GUARD}"
    edit(monkeypatch, published, "on_preprepare", GUARD, added)
    options = {"network": "rounds", "engine": "plain", "fault": NONE, "abstract": FIELDS}
    unreached = answer(asked("agreement", PAPER, 2, 0, "AA", **options)).unreached
    assert ([one.line for one in unreached.lines], unreached.is_searched) == ([11], True)


def test_properties_and_methods_of_a_state_read_its_fields(monkeypatch) -> None:
    has_heard = property(lambda state: state.log.has("heard"))
    monkeypatch.setattr(NodeState, "has_heard", has_heard, raising=False)
    monkeypatch.setattr(ViewLog, "has", lambda log, name: getattr(log, name), raising=False)
    edit(monkeypatch, published, "on_preprepare", GUARD, "    if node.state.has_heard:\n")
    assert search() == (Status.HOLDS, "")


def test_an_error_that_a_rule_catches_counts_only_against_its_own_step() -> None:
    names = {"__name__": published.__name__}
    run_source("def invert(n):\n    try: return 1 / n\n    except Exception: return 0", names)
    watch = abstract_scan.RuleWatch((), (), (ZeroDivisionError,))
    with pytest.raises(abstract_scan.UnsupportedError), watch.watching():
        names["invert"](0)
    with watch.watching():
        assert names["invert"](2) == 0.5


def installed(source: str, module: str):
    """Return the function ``tell`` of ``source``, as if pip had installed it in ``module``."""
    names = {"__name__": module}
    exec(compile(source, "/lib/site-packages/installed.py", "exec"), names)
    return names["tell"]


@pytest.mark.parametrize(
    ("module", "argument", "is_refused"),
    [("library", 1, False), ("library", Exception(), True), ("poqi_core.added", 1, True)],
    ids=["a library", "a library that gets a stand-in", "an installed core"],
)
def test_installed_code_is_scanned_if_it_can_meet_a_stand_in(module, argument, is_refused) -> None:
    tell = installed("def tell(one, other): return one is other", module)
    watch, refused = abstract_scan.RuleWatch((Exception,), ()), False
    try:
        with watch.watching():
            tell(argument, "text")
    except abstract_scan.UnsupportedError:
        refused = True
    assert refused == is_refused


def test_a_type_hint_tells_nothing(monkeypatch) -> None:
    hinted = "def name(kind: type, other: type[int]): pass"
    assert search_with(monkeypatch, hinted) == (Status.HOLDS, "")

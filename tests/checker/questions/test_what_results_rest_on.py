"""No stored result outlives what it rests on, and none is given up without a reason."""

import collections
import contextlib
import dataclasses
import enum
import functools
import logging
import os
import sys
from collections import defaultdict, deque
from dataclasses import replace
from types import FunctionType, ModuleType

import numpy
import pytest

import poqi
from poqi_checker import instance
from poqi_checker.poqi_protocol.results.cache import running_code
from poqi_checker.poqi_protocol.results.check_identity import describe_code, identify_check
from poqi_checker.poqi_protocol.results.code_digest import CodeDigest, is_of_user
from poqi_checker.poqi_protocol.results.saved_cases import CaseFolder
from poqi_checker.question import Question
from poqi_core import history
from poqi_core.config import Config
from poqi_core.properties import Violation
from poqi_core.protocols import (
    hardened,
    outcome_from_evidence,
    protocol_choice,
    published,
    running_timers,
)
from poqi_core.readings import HARDENED, PROFILES
from poqi_core.runs import endless_runs
from poqi_custom.saving.fingerprint import hash_of_protocol
from tests.checker.helpers.check_command import report
from tests.checker.helpers.edited_functions import edit
from tests.checker.questions.test_saved_cases import SMALL, check, files_in

LINE = "    label = label_of(final)\n"


def describe(head: str, body: str = "pass", **values: object) -> CodeDigest:
    """Describe a user's function with this ``body``, in a module that begins with ``head``."""
    names: dict[str, object] = {"__name__": "mine", **values}
    exec(compile(f"{head}\ndef rule():\n    {body}\n", "mine.py", "exec"), names)
    description = CodeDigest(is_of_user)
    description.add(names["rule"])
    return description


LAZY = "lazy " if sys.version_info >= (3, 15) else ""
"""Older versions try the ordinary import; ``.ci/newest-python`` runs this file too."""


@pytest.mark.parametrize(
    ("head", "value"),
    [
        ("from own_settings import QUORUM", "QUORUM"),
        ("import own_settings", "own_settings.QUORUM"),
        ("from own_settings import needed", "needed()"),
        ("import own_package.sizes", "own_package.sizes.SIZE"),
        ("from own_package import sizes", "sizes.SIZE"),
    ],
)
@pytest.mark.parametrize("is_custom", [False, True])
def test_a_digest_follows_a_lazy_import(head, value, is_custom, tmp_path, monkeypatch) -> None:
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    (tmp_path / "own_package").mkdir()
    (tmp_path / "own_package/__init__.py").touch()
    (tmp_path / "own_settings.py").write_text(
        f"{LAZY}from own_package.sizes import SIZE as QUORUM\ndef needed(): return QUORUM\n"
    )

    def digest(size: int, *, is_used: bool) -> object:
        (tmp_path / "own_package/sizes.py").write_text(f"SIZE = {size}\n")
        names = {"__name__": "mine"}
        try:
            exec(f"{LAZY}{head}\ndef rule(): return {value}", names)
            assert not is_used or names["rule"]() == size
            if is_custom:
                return hash_of_protocol("", [poqi.Process()], [names["rule"]])[:3]
            description = CodeDigest(is_of_user)
            description.add(names["rule"])
            assert not description.outside
            return description.digest
        finally:
            for module in "own_settings", "own_package", "own_package.sizes":
                sys.modules.pop(module, None)

    assert digest(3, is_used=True) == digest(3, is_used=False) != digest(1, is_used=False)


@pytest.mark.parametrize(
    ("head", "body", "named"),
    [
        ("import os", "os.environ['A']", "os.environ"),
        ("import os", "os.getenv('A')", "os.getenv"),
        ("from os import environ as e", "e['A']", "e"),
        ("from os import environ; get = environ.get", "get('A')", "get"),
        ("import sys", "sys.argv[1]", "sys.argv"),
        ("import sys", "getattr(sys, 'argv')", "sys"),
        ("from sys import argv", "argv[1]", "argv"),
        ("import logging", "logging.os.environ", "logging.os.environ"),
        ("", "open('a').read()", "open"),
        ("", "[open(name) for name in 'ab']", "open"),
        ("", "__import__('os')", "__import__"),
        ("", "eval('1')", "eval"),
        ("", "hash('a')", "hash"),
        ("from pathlib import Path; FILES = {1: [Path('a')]}", "FILES[1][0].read_text()", "FILES"),
        ("from random import random", "random()", "random"),
        ("from time import time", "time()", "time"),
        ("import numpy", "numpy.load('a')", "numpy.load"),
        ("import numpy as np", "np.random.default_rng().random()", "np.random"),
        ("import numpy as np", "np.rec.fromfile('a')", "np.rec.fromfile"),
        ("import numpy as np", "getattr(np, 'load')", "np"),
        ("import numpy as np", "np.datetime64('now')", "np.datetime64"),
        ("from numpy import loadtxt", "loadtxt('a')", "loadtxt"),
        ("from numpy import fromfile", "fromfile('a')", "fromfile"),
        ("from numpy import memmap", "memmap('a')", "memmap"),
        ("from numpy.random import rand", "rand()", "rand"),
        ("from numpy.random import default_rng", "default_rng()", "default_rng"),
        ("import numpy; DICE = numpy.random.default_rng(1)", "DICE.random()", "DICE"),
        ("import numpy; hidden = numpy.frompyfunc(abs, 1, 1)", "hidden(1)", "hidden"),
        ("", "from numpy.random import rand", "numpy.random.rand"),
        ("", "import numpy as np; np.genfromtxt('a')", "numpy.genfromtxt"),
        ("", "import my_settings; my_settings.A", "my_settings.A"),
        ("", "from my_settings import A", "my_settings.A"),
        ("", "import os.path", "os.path"),
        ("", "import sys; sys.argv", "sys.argv"),
        ("", "import sys; print(sys.stderr, vars(sys))", "sys"),
        ("VALUES = (one for one in (1, 2))", "next(VALUES)", "VALUES"),
    ],
)
def test_what_can_differ_in_the_next_process_is_named_with_its_line(head, body, named) -> None:
    (first, *_) = describe(head, body).outside
    assert first == f"{named} (mine.py, line 3)"


@pytest.mark.parametrize(
    "head",
    [
        "def helper(read=os.getenv): pass",
        "def helper(): return os.environ",
        "class helper:\n    @property\n    def size(self): return os.environ",
        "@functools.cache\ndef helper(): return os.environ",
        "@contextlib.contextmanager\ndef helper(): yield os.environ",
        "helper = functools.partial(os.getenv, 'A')",
        "helper = types.SimpleNamespace(values=os.environ)",
    ],
)
def test_a_read_is_found_behind_a_helper(head) -> None:
    assert describe(f"import contextlib, functools, os, types\n{head}", "helper()").outside


@pytest.mark.parametrize(
    ("head", "body"),
    [
        ("from fractions import Fraction; HALF = Fraction(1, 2)", "Fraction(1, 3) < HALF"),
        ("import math; from math import ceil", "math.floor(ceil(math.pi))"),
        ("", "import math; from itertools import chain; math.floor(2.5)"),
        ("import dataclasses as d\n@d.dataclass\nclass A:\n    x: int = 1", "d.replace(A(), x=2)"),
        ("from typing import NamedTuple\nclass A(NamedTuple):\n    x: int", "A(1)._replace(x=2)"),
        ("import enum\nclass A(enum.Enum):\n    X = enum.auto()", "A.X"),
        ("import sys", "print(len('a'), file=sys.stderr)"),
        ("from sys import stderr", "print(1, file=stderr)"),
        ("", "import sys; print(1, file=sys.stderr)"),
        ("import logging; LOG = logging.getLogger('a')", "LOG.debug('a'); logging.info('b')"),
        ("import os; SIZE = len(os.environ)", "SIZE"),
        ("import numpy as np", "np.unique(np.add.reduce([np.pi])); np.linalg.norm; np.fft.fft"),
        ("from numpy import add, array, int8, ones, unique", "add, array, int8, ones, unique"),
        ("import numpy as np; A = np.arange(3), np.int8(1), np.dtype('f4'), np.r_", "A"),
        ("", "import numpy as np; from numpy.linalg import norm; np.median([1])"),
    ],
)
def test_harmless_code_keeps_its_results(head, body) -> None:
    first, second = describe(head, body), describe(head, body)
    assert (first.outside, first.digest) == ({}, second.digest)


class Settings:
    def __init__(self, size: int) -> None:
        self.size = size


def build_module(size: int) -> ModuleType:
    module = ModuleType("settings")
    module.size = size
    return module


def build_function(size: int) -> object:
    def function() -> None: ...

    function.size = size
    return function


@pytest.mark.parametrize(
    ("build", "body"),
    [
        (build_module, "value.size"),
        (build_module, "getattr(value, 'si' + 'ze'.lower())"),
        (build_function, "value.size"),
        (Settings, "value.size"),
        (lambda size: deque([Settings(size)]), "value[0].size"),
        (lambda size: defaultdict(lambda: size), "value[0]"),
        (lambda size: {0: size}.get, "value(0)"),
        (lambda size: iter([size]), "next(value)"),
    ],
)
def test_the_digest_follows_a_value(build, body) -> None:
    first, again, other = (describe("", body, value=build(size)) for size in (1, 1, 2))
    assert not first.outside
    assert first.digest == again.digest != other.digest


@pytest.mark.slow_after_first
@pytest.mark.parametrize("module", ["mine", "poqi_core.mine"])
@pytest.mark.parametrize(
    "head",
    [
        "@dataclass\nclass A:\n  f: InitVar[int]\n  def __post_init__(a, f): a.x = f\nv = A(N)",
        "@dataclass\nclass A:\n  f: int\nclass B(A):\n  __slots__ = 'x'\nv = B(1); v.x = N",
        "@dataclass\nclass A:\n  @cached_property\n  def x(a): return 0\nv = A(); v.x = N",
        "class A(namedtuple('A', 'f')): pass\nv = A(1); v.x = N",
        "class A(frozenset): pass\nv = A(); v.x = N",
        "class A(frozenset): x = N\nv = A()",
        "class A(frozenset): pass\nv = A([N])",
        "class A(defaultdict): pass\nv = A(); v.x = N",
        "class A(Enum): B = 1\nv = A.B; v.x = N",
        "class A:\n  def __getstate__(a): return None\nv = A(); v.x = N",
        "class A: pass\nv = update_wrapper(A(), abs); v.x = N",
        "class v: _x_ = N",
        "class v: __x__ = N",
        "class v: __call__ = partial(max, N)",
        "class v: __call__ = contextmanager(lambda a, x=N: x)",
        "v = partial(max); v.x = N",
        "v = cache(lambda: 0); v.x = N",
        "v = contextmanager(lambda: 0); v.x = N",
        "v = Logger('a'); v.x = N",
        "v = deque(maxlen=N)",
        "import numpy as np; v = np.zeros(9999); v[5000] = N",
        "import numpy as np; v = np.zeros(4).reshape(N, -1)",
        "import numpy as np; v = np.array([lambda x=N: x])",
        "import numpy as np; v = np.vectorize(lambda x=N: x)",
        "import numpy as np; v = np.ma.array([1], mask=[N - 1])",
        "import numpy as np; v = [np.minimum, np.maximum][N - 1]",
    ],
)
def test_all_that_an_object_holds_counts(head, module) -> None:
    known = {
        name: value
        for library in (collections, contextlib, dataclasses, enum, functools, logging)
        for name, value in vars(library).items()
        if not name.startswith("_")
    }
    first, again, other = (describe(head, "v", **known, N=n, __name__=module) for n in (1, 1, 2))
    assert not first.outside
    assert first.digest == again.digest != other.digest


def test_what_a_record_of_the_core_has_cached_does_not_count() -> None:
    config = Config(4, 1)
    before = describe("", "value", value=config).digest
    assert config.quorum == 3
    assert describe("", "value", value=config).digest == before


@pytest.mark.parametrize("head", ["import numpy; f = numpy.ones(2)", "from numpy import add as f"])
def test_numpy_counts_by_its_version(head, monkeypatch) -> None:
    def digests() -> set[str]:
        return {describe(head, "f").digest, describe("import numpy", "numpy.unique").digest}

    before = digests()
    monkeypatch.setattr(numpy, "__version__", "99.0")
    assert before.isdisjoint(digests())


@pytest.mark.parametrize(
    ("function", "one", "other"),
    [
        ("lambda a, b: a {} b", "<", "<="),
        ("lambda a: {}a", "-", "~"),
        ("lambda a, b: {}", "a", "b"),
        ("lambda a: a.{}", "x", "y"),
        ("lambda a: lambda: a + {}", "1", "1.0"),
        ("lambda {}: 0", "a", "b"),
        ("lambda {}: a", "a, b", "a, *, b"),
        ("lambda {}: a", "a, /", "a"),
        ("lambda {}a: a", "*", "**"),
        ("lambda a={}: a", "1", "2"),
        ("lambda *, a={}: a", "1", "2"),
        ("(lambda a: lambda: a)({})", "1", "2"),
    ],
)
def test_each_part_of_a_function_counts(function, one, other) -> None:
    first, second = (describe(f"f = {function.format(part)}", "f") for part in (one, other))
    assert first.digest != second.digest


def test_a_value_that_no_function_names_is_named_by_its_type() -> None:
    description = CodeDigest(is_of_user)
    description.add(one for one in (1, 2))
    assert [*description.outside] == ["<class 'generator'>"]


def test_only_docstrings_and_layout_do_not_count() -> None:
    bodies = ["return 'a'", "'A text.'\n    return 'a'", "'a'\n\n    return 'a'  # A comment."]
    assert len({describe("", body).digest for body in bodies}) == 1
    assert describe("", "return 'b'").digest != describe("", "return 'a'").digest


@pytest.mark.slow
def test_a_property_that_reads_the_environment_uses_no_folder(monkeypatch, tmp_path) -> None:
    def judge(records, predicted):
        return SMALL.properties[0].violation(records, predicted) if os.environ["ASKS"] else None

    CaseFolder(tmp_path, SMALL, pytest.fail)
    before, warnings = files_in(tmp_path), []
    monkeypatch.setenv("ASKS", "yes")
    mine = SMALL.properties[0]._replace(name="mine", violation=judge)
    found, folder = check(replace(SMALL, properties=(mine,)), tmp_path, warnings.append)
    assert (bool(found), folder.found, folder.added) == (True, 0, 0)
    assert ["use os.environ (test_what_results_rest_on.py" in one for one in warnings] == [True]
    assert files_in(tmp_path) == before


@pytest.mark.slow
def test_rules_that_read_outside_are_checked_anew_and_notes_say_why(monkeypatch, tmp_path) -> None:
    edit(monkeypatch, published, "_count_commit", LINE, f"{LINE}    from os import environ\n")
    assert running_code() is None
    asked = (
        "-n 2 -f 1 --samples 1 --views 1 --network rounds --engine plain "
        "--property integrity --workers 1"
    )
    notes = report(f"{asked} --save {tmp_path}")["notes"]
    assert notes[-2].startswith("no test of these rules is remembered, as they use os.environ (")
    assert notes[-1].startswith(f"no cases are saved in {tmp_path} or taken from it")
    assert not files_in(tmp_path)


@pytest.mark.slow
def test_rules_with_harmless_calls_keep_their_results(monkeypatch) -> None:
    calls = "    import logging, math\n    logging.debug(math.ceil(Fraction(1)), print)\n"
    edit(monkeypatch, published, "_count_commit", LINE, LINE + calls)
    assert running_code() is not None
    assert identify_check(SMALL) == (identify_check(SMALL).description, [])


def edit_hardened(monkeypatch) -> None:
    edit(monkeypatch, hardened, "_ballot_of", "return -1", "return 0")


@pytest.mark.slow
def test_an_edit_that_the_rules_cannot_reach_keeps_the_cases(monkeypatch, tmp_path) -> None:
    check(SMALL, tmp_path)
    repaired = replace(SMALL, readings=HARDENED, views=None)
    before = identify_check(repaired)
    edit_hardened(monkeypatch)
    edit(monkeypatch, outcome_from_evidence, "settle", "=outcome.", "=None or outcome.")
    assert check(SMALL, tmp_path)[1].found == 6
    assert identify_check(repaired) != before


@pytest.mark.slow
@pytest.mark.parametrize(
    "call",
    [
        "from poqi_core.protocols.hardened import _ballot_of",
        "from poqi_core.protocols import hardened; hardened._ballot_of",
        "from .hardened import on_message",
        "import poqi_core.protocols.hardened",
        "from poqi_core.protocols.protocol_choice import protocol_of",
    ],
)
def test_an_edit_of_another_protocol_counts_if_a_rule_calls_it(call, monkeypatch) -> None:
    edit(monkeypatch, published, "_count_commit", LINE, f"{LINE}    {call}\n")
    before = identify_check(SMALL)
    edit_hardened(monkeypatch)
    assert identify_check(SMALL).description != before.description


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "name", "build"),
    [
        (published, "found_by_name", build_function),
        (published, "found_by_name", build_module),
        (published, "_FOUND_", int),
        (endless_runs, "ONLY_THE_CHECKER_READS_THIS", int),
        (running_timers, "ONLY_THE_CHECKER_READS_THIS", int),
    ],
)
def test_each_part_of_the_rules_counts(module, name, build, monkeypatch) -> None:
    def identify(size: int) -> tuple[object, object]:
        monkeypatch.setattr(module, name, build(size), raising=False)
        return identify_check(SMALL).description["rules"], describe_code()["rules"]

    edit_hardened(monkeypatch)
    assert not {*identify(1)} & {*identify(2)}


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
def test_an_edit_of_the_published_protocol_leaves_the_others_alone(profile, monkeypatch) -> None:
    question = Question(3, 1, PROFILES[profile], "rounds", samples=1)
    before = identify_check(question)
    edit(monkeypatch, published, "_count_commit", LINE, LINE * 2)
    assert identify_check(question) == before


@pytest.mark.slow
def test_rules_from_before_a_reload_have_no_identity(monkeypatch) -> None:
    older = FunctionType(published.on_timer.__code__, vars(published))
    monkeypatch.setattr(instance, "older", older, raising=False)
    for describe_all in describe_code, lambda: identify_check(SMALL):
        with pytest.raises(instance.QuestionError, match="published was changed after PoQI had"):
            describe_all()


@pytest.mark.slow
def test_an_edited_choice_can_run_any_protocol(monkeypatch) -> None:
    choice = "config.readings.agree_on"
    edit(monkeypatch, protocol_choice, "protocol_of", choice, "'label' if config.nodes else 'x'")
    before = identify_check(SMALL).description
    edit_hardened(monkeypatch)
    assert identify_check(SMALL).description != before


@pytest.mark.slow
def test_a_handler_that_no_digest_can_follow_is_named(monkeypatch) -> None:
    monkeypatch.setattr(published, "found_by_name", os.getenv, raising=False)
    assert identify_check(SMALL).outside == ["poqi_core.protocols.published.found_by_name"]


def test_a_closure_counts_by_which_of_its_variables_are_bound() -> None:
    head = "def build():\n    def inner(): return a, b\n    a = b = 1\n    del {}\n    return inner"
    one, other = (describe(f"{head.format(name)}\nhelper = build()", "helper()") for name in "ab")
    assert one.digest != other.digest


@pytest.mark.slow
def test_a_hook_in_a_module_of_the_core_changes_the_identity(monkeypatch) -> None:
    edit(monkeypatch, published, "_count_commit", LINE, 2 * LINE)
    before = identify_check(SMALL)
    monkeypatch.setitem(vars(history), "__getattr__", functools.partial(getattr, hardened))
    assert identify_check(SMALL) != before


@pytest.mark.slow
def test_a_changed_property_starts_again_and_a_note_says_so(tmp_path) -> None:
    def ask(most: int) -> poqi.CheckResult:
        def judge(records, predicted):
            labels = numpy.unique([one.label for seen in records.values() for one in seen.history])
            return Violation("too many labels", tuple(records)) if len(labels) > most else None

        mine = SMALL.properties[0]._replace(name="mine", violation=judge)
        asked = {"fault": "silence", "samples": 1, "views": 1, "network": "rounds"}
        asked["readings"] = {"quorum": "majority"}
        return poqi.check(3, 1, [mine], engine="plain", save=tmp_path, **asked)

    assert ask(2).holds
    assert ask(2).notes[-1].startswith("found 6 finished cases")
    with pytest.warns(match="starts again"):
        changed = ask(0)
    assert changed.verdicts == {"mine": "violated"}
    assert "of your properties differ), so the check starts again" in changed.notes[-2]

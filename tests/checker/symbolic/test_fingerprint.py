"""A digest changes with each edit that can change a result, and with no other.

An edit is written ``«before→after»``, in a module whose name ``f`` is described.
"""

import re
import sys
from types import ModuleType

import pytest

from poqi_checker.symbolic.read_sets import ReadLog, ReadSet
from poqi_common.fingerprint import Fingerprint
from tests.checker.helpers.edited_functions import run_source

IMPORTS = """\
import logging, math, typing
from dataclasses import dataclass, field
from enum import Enum
from functools import cache, cached_property
"""
RECORD = "@dataclass(frozen=True)\nclass f:\n    "
EDITS = [
    "def f(x): return x «+→-» x",
    "def f(x): return x + «1→2»",
    "def f(x): return x.«real→imag»",
    "def f(«x→*, x»): return x",
    "def f(x=«1→True»): pass",
    "def f(*, x=«1→2»): pass",
    "def f(): «abs→len»(f)",
    "A = «1→2»\ndef f(): return lambda: A",
    "_ = «1→2»\ndef f(): return _",
    "def g(): return «1→2»\ndef f(): return g()",
    "def g(x): return lambda: x\nf = g(«1→2»)",
    "def g():\n    yield lambda x: (x, y)\n    y = 1\nh = g()\nf = next(h)\n«→list(h)»",
    "__builtins__ = {'abs': «abs→len»}\ndef f(x): return abs(x)",
    "f = «(1, 2), 3→(1, 2, 3),»",
    "f = «(1, (2,))→((1, 2),)»",
    "f = [1, «2→3»]",
    "f = «list→bytearray»()",
    "class g(list): pass\nf = «list→g»()",
    "f = {1: «2→3»}",
    "f = {1, «2→3»}",
    "f = «1.5→2.5»",
    "f = «int→str»",
    "f = math.«floor→ceil»",
    "f = «math→logging»",
    "f = «dataclass→field»",
    "f = list[«int→str»]",
    "f = «list→set»[int]",
    "a, b = [], []\nf = a, b, «a→b»",
    "@cache\ndef f(): return «1→2»",
    "class f: limit = «1→2»",
    "class g: limit = «1→2»\nclass f(g): pass",
    "class f: __slots__ = «()→('a',)»",
    "class f: «__eq__ = print→pass»",
    "class f:\n    def __eq__(self, other): return «1→2»",
    "class f:\n    def _replace(self): return «1→2»",
    "class f:\n    @property\n    def a(self): return «1→2»",
    "class f:\n    @cached_property\n    def a(self): return «1→2»",
    "class f(Enum): A = «1→2»",
    "class g(Enum): A, B = 1, 2\nf = g.«A→B»",
    "class f(typing.NamedTuple): a: «int→str»",
    "class f(typing.NamedTuple): a: int = «1→2»",
    "@dataclass(frozen=«True→False»)\nclass f: a: int",
    RECORD + "a: int = field(hash=«True→False»)",
    RECORD + "a: int = field(default_factory=«int→bool»)",
    RECORD + "a: int = field(repr=False)\nf = f(«1→2»)",
    RECORD + "a: int\nf = f(1)\n«→vars(f)['b'] = 1»",
]
HARMLESS = [
    "class f(typing.NamedTuple): a: '«Unknown→Other»'",
    "«→# A comment.\n»def f(x): return x",
    "A = «1→2»\ndef f(x): return x",
    "f = {«0, 8→8, 0»}",
    "f = «int | None→typing.Optional[int]»",
    "f = logging.Logger('a', «10→20»)",
    "class f: '«One text.→Another text.»'",
    "class f: __annotate__ = lambda: «1→2»",
    "class f: _cache_ = «1→2»",
    "f = «→»object()",
    "@dataclass(frozen=True, repr=«True→False»)\nclass f: 'Text.'",
    RECORD + "@cached_property\n    def a(self): pass\nf = f()\n«→f.a»",
]


def module_of(source, monkeypatch):
    module = ModuleType("program")
    monkeypatch.setitem(sys.modules, "program", module)
    run_source(IMPORTS + source, vars(module))
    return module


def versions_of(edit):
    return [re.sub(r"«([^»]*)→([^»]*)»", side, edit) for side in (r"\1", r"\2")]


def digest_of(source, monkeypatch):
    fingerprint = Fingerprint(lambda name: True)
    fingerprint.add(module_of(source, monkeypatch).f)
    return fingerprint.digest


@pytest.mark.slow_after_first
@pytest.mark.parametrize("edit", EDITS + HARMLESS)
def test_a_digest_changes_exactly_if_an_edit_can_change_a_result(edit, monkeypatch):
    before, after = (digest_of(source, monkeypatch) for source in versions_of(edit))
    assert (before != after) == (edit in EDITS)


def test_all_members_of_a_module_are_described_but_not_its_file(monkeypatch):
    digests = []
    for source in "A = 1\n__file__ = 'a'", "A = 1\n__file__ = 'b'", "A = 2\n__file__ = 'a'":
        fingerprint = Fingerprint(lambda name: True)
        fingerprint.add_module(module_of(source, monkeypatch))
        digests.append(fingerprint.digest)
    assert digests[0] == digests[1] != digests[2]


def test_a_fingerprint_lists_what_it_has_opened_and_the_modules_that_it_has_met(monkeypatch):
    source = "def closed(): logging\ndef f(): closed, math, Enum, dataclass"
    module = module_of(source, monkeypatch)
    fingerprint = Fingerprint(lambda name: name != ("program", "closed"))
    fingerprint.add(module.f)
    assert fingerprint.opened == {module.f, module.Enum}
    assert fingerprint.modules == {"program", "math", "enum", "dataclasses"}


@pytest.mark.parametrize(
    ("edit", "counts"),
    [
        ("def f(): return «1→2»", True),
        ("«def f(): pass→»", True),
        ("A = «1→2»", True),
        ("B = «1→2»", False),
        ("def f(): g()\ndef g(): return «1→2»", False),
    ],
)
def test_the_digest_of_a_read_set_depends_on_what_was_read_alone(edit, counts, monkeypatch):
    reads = ReadSet(definitions=frozenset({("program", "f")}))
    reads = reads.union(ReadSet(attributes=frozenset({("program", "A")})))
    digests = set()
    for source in versions_of(edit):
        module_of(source, monkeypatch)
        digests.add(reads.fingerprint().digest)
    assert len(digests) == (2 if counts else 1)


def test_a_log_has_names_only_while_they_lead_to_all_that_was_read(monkeypatch):
    module = module_of("class K:\n    def g(self): pass", monkeypatch)
    log = ReadLog()
    log.definitions |= {module.K, module.K.g}
    assert log.names() == ReadSet(frozenset({("program", "K"), ("program", "K.g")}))
    del module.K
    assert log.names() is None
    assert ReadLog().names() == ReadSet()

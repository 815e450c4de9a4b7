"""A function counts as pure only if it gives the same result in every process and call."""

import logging
import math
import os
import random
import sys
from dataclasses import dataclass
from enum import Enum
from functools import cache, cached_property
from typing import NamedTuple

import pytest

from poqi_checker.symbolic.purity import code_behind, impurity_of
from poqi_common.source import UnsupportedError
from tests.checker.helpers.edited_functions import run_source


def function_of(body, before=""):
    names = {"__name__": "program", "LOG": logging.getLogger("program"), "logging": logging}
    names |= {"math": math, "os": os, "random": random, "cache": cache}
    names |= {"dataclass": dataclass, "Enum": Enum, "NamedTuple": NamedTuple}
    inner = body.replace("\n", "\n    ")
    run_source(f"{before}\ndef f(x):\n    {inner}\n", names)
    return names["f"]


PURE = {
    "a sorted set": ("return sorted({x, 1}), len(set(x)), x in {'a', 'b'}", ""),
    "a set in a variable": ("s = set(x)\ns.add(1)\nreturn any(k for k in s)", ""),
    "a table": ("return T[x], T.get(x), [k for k in T]", "T = {1: (2, 'a')}"),
    "an identity of constants": ("return x is None or type(x) is int", ""),
    "a pure module": ("return math.floor(x)", ""),
    "a log call": ("LOG.info('%d', x)\nlogging.getLogger('a').info('b')\nlogging.info('c')", ""),
    "a guarded log call": ("if x and LOG.isEnabledFor(10):\n    LOG.debug('%d', len(x))", ""),
    "an object": ("return K(x).x", "class K:\n    def __init__(self, x): self.x = x"),
    "an object that counts": ("K().count()", "class K:\n    def count(self): self.n = 1"),
    "a computed constant": ("return A", "def g(n): return n\nB = 2\nA = g(math.floor(B))"),
    "a filled table": ("return T[x]", "T = {}\nfor id in range(3):\n    T[id] = len(T)"),
    "a constant set": ("return x in S", "S = frozenset({'a', 'b'})"),
    "a logger of the module": ("L.info('a')", "L = logging.getLogger(__name__)"),
    "the largest size": ("return sys.maxsize", "import sys"),
    "a local that hides a global": ("A = hash = x\nreturn A, hash", "A = random.random()"),
    "a type hint": ("y: os.environ = x", ""),
    "a name of a class": ("return x.__class__.__name__", ""),
    "a constant of Python": ("return tempfile.TMP_MAX", "import tempfile"),
    "methods of built-in classes": ("return A(x), B(x)", "A, B = str.upper, dict.fromkeys"),
    "a sum of results": ("y = x.count(1)\nreturn y + x.index(1)", ""),
    "operators of sets": ("return len({1} | x), sorted(set({1}), reverse=True)", ""),
    "a frozen set": ("return x in frozenset(x)", ""),
    "sorted items of a set": ("return sorted([k for k in {'a', 'b'}] + x)", ""),
    "a set that is tested": ("s: set = {x}\nif s: return not s", ""),
    "a table that is measured": ("for k in T: return len(T), x in T", "T = [1]"),
    "a guarded root logger": ("if logging.getLogger().isEnabledFor(10): LOG.info('a')", ""),
    "a member of an enum": ("return x is K.A, x is A", "class K(Enum): A = 1\nA = K.A"),
    "an enum with a field": ("K.A", "class K(Enum):\n    A = 1\n    def __init__(s, n): s.n = n"),
    "a slot": ("return K().a", "class K: __slots__ = ('a',)"),
    "a named tuple": ("return A.a", "class K(NamedTuple): a: int\nA = K(1)"),
    "a frozen record": ("return A.a", "@dataclass(frozen=True)\nclass K: a: int\nA = K(1)"),
    "a method that nobody names": ("K()", "class K:\n    def g(self): return id(self)"),
    "a method for pickles": ("K()", "class K:\n    def __getstate__(self): return id(self)"),
    "a check that is not run": ("x is K", "class K:\n    def __post_init__(self): id(self)"),
    "a plain getattr": ("return getattr(x, 'a', None)", ""),
    "a getattr of self": ("K().g(x)", "class K:\n    def g(self, x): return getattr(self, x)"),
    "variables at import": ("return A", "A = (lambda id: id)(sum(hash for hash in (1, 2)))"),
    "a constant beside chance": ("return A", "if True:\n    A = 1\n    B = random.random() + A"),
}
IMPURE = {
    "a hash": ("return hash('a') % 2", ""),
    "a hash by its method": ("return 'a'.__hash__()", ""),
    "a hash under another name": ("return g(x)", "h = hash\ndef g(x): return h(x)"),
    "a hash beside a variable of its name": ("return [hash for hash in x], hash(x)", ""),
    "an identity": ("return x[0] is x[1]", ""),
    "an address": ("return id(x)", ""),
    "the log level": ("return LOG.isEnabledFor(10)", ""),
    "the level as a field": ("return logging.getLogger().level", ""),
    "a guarded result": ("if LOG.isEnabledFor(10):\n    return 1", ""),
    "a guarded change": ("if LOG.isEnabledFor(10):\n    LOG.debug('%d', x.pop())", ""),
    "a wrong keyword": ("LOG.info('a', ballot=x)", ""),
    "the environment": ("return os.environ.get('A')", ""),
    "chance": ("return random.random()", ""),
    "chance by name": ("return choice(x)", "from random import choice"),
    "an import": ("import time", ""),
    "the order of a set": ("return [k for k in {'a', 'b'}]", ""),
    "a key over a set": ("s = set(x)\nreturn max(s, key=len)", ""),
    "common keys": ("return list(x.keys() & x)", ""),
    "a set that is passed on": ("return list(map(set, x))", ""),
    "a global list": ("S.append(x)", "S = []"),
    "a global table": ("T[x] = 1", "T = {}"),
    "a list in a table": ("T[0].append(x)", "T = {0: []}"),
    "a global number": ("global N\nN += 1", "N = 0"),
    "a default": ("return g()", "def g(seen=[]): return seen"),
    "an attribute of a function": ("f.calls = 1", ""),
    "a list in a class": ("K().seen.append(x)", "class K:\n    seen = []"),
    "a special method": ("return K()[x]", "class K:\n    def __getitem__(self, x): return id(x)"),
    "a constructor": ("return K()", "class K:\n    def __new__(cls): return hash('a')"),
    "a subscript of a class": ("K[x]", "class K:\n    def __class_getitem__(cls, x): return id(x)"),
    "a hook of an enum": (
        "return K(x)",
        "class K(Enum):\n    A = 1\n    @classmethod\n    def _missing_(cls, x): return id(x)",
    ),
    "a static call": ("K()()", "class K:\n    @staticmethod\n    def __call__(): return id(1)"),
    "a special property": ("K()()", "class K:\n    @property\n    def __call__(s): return id"),
    "a cached special method": ("K()[x]", "class K:\n    @cache\n    def __getitem__(s, x): [x]"),
    "a property": ("return K().a", "class K:\n    @property\n    def a(self): return id(self)"),
    "a cache": ("return g(x)", "@cache\ndef g(x): return [x]"),
    "a computed attribute": ("return getattr(x, x)", ""),
    "keys in a variable": ("k = x.keys()\nreturn list(k - x)", ""),
    "a counter in a class": ("K.g()", "class K:\n    @classmethod\n    def g(cls): cls.n = 1"),
    "a counter in an enum": (
        "K.A.g()",
        "import enum\nclass K(enum.Enum):\n    A = 1\n    def g(self): self.n = 1",
    ),
    "the time zone": ("return timezone", "from time import timezone"),
    "the arguments of the process": ("return len(sys.argv)", "import sys"),
    "a hash at import": ("return A", "B = hash('a')\nA = B % 2"),
    "a hash in a default": ("return g()", "def g(salt=hash('a')): return salt"),
    "a hash in a class": ("return K.salt", "class K:\n    salt = hash('a')"),
    "a hash put into a class": ("return K.salt", "class K: pass\nK.salt = hash('a')"),
    "a hash in a closure": ("return g()", "def h(n): return lambda: n\ng = h(hash('a'))"),
    "a call at import": ("return A", "def g(): return random.random()\nA = g()"),
    "the log level at import": ("return A", "A = logging.getLogger().isEnabledFor(10)"),
    "the environment at import": ("return A", "A = 0\nif 'A' not in os.environ:\n    A = 1"),
    "the order of a set at import": ("return A", "A = tuple({'a', 'b'})"),
    "a shuffled table": ("return T[x]", "T = [0, 1]\nrandom.shuffle(T)"),
}


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", PURE | IMPURE)
def test_a_function_is_pure_only_if_it_reads_nothing_but_arguments_and_constants(name):
    assert (impurity_of([function_of(*(PURE | IMPURE)[name])]) is None) == (name in PURE)


@pytest.mark.parametrize("use", ["SALT", "salts.SALT"])
def test_a_constant_is_followed_into_the_module_that_computes_it(use, tmp_path, monkeypatch):
    file = tmp_path / "salts.py"
    file.write_text("PLAIN = 1\nSEED = hash('a')\nSALT = SEED % 2\n", encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    imports = "import salts\nfrom salts import PLAIN, SALT"
    try:
        assert impurity_of([function_of("return PLAIN", imports)]) is None
        assert impurity_of([function_of(f"return {use}", imports)])[1:] == (str(file), 2)
    finally:
        del sys.modules["salts"]


def test_a_function_is_judged_by_its_own_defaults_alone():
    names = {"__name__": "program"}
    inner = "    return (lambda x, n=1: n), (\n        lambda x, n=hash('b'): n)\n"
    run_source(f"def main(seed=hash('a')):\n{inner}", names)
    plain, salted = names["main"]()
    assert impurity_of([plain]) is None
    assert impurity_of([salted]).line == 3


ORDER = "may depend on the order of a set"
LEVEL = "depends on the log level"
GUARD = "if LOG.isEnabledFor(10):\n    "
WITH_ID = "class K:\n    def a(self): return id(self)\n"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("reason", "body", "before"),
    [
        (ORDER, "return list({1} | x)", ""),
        (ORDER, "for k in S: return k", "S = {'a', 'b'}"),
        (ORDER, "s = t = set(x)\nreturn list(t)", ""),
        (ORDER, "x[0] = set(x)", ""),
        (ORDER, "s = set(x)\nreturn len(s), list(s)", ""),
        (ORDER, "return max(set(x), default=0, key=len)", ""),
        (ORDER, "return max(set(x), **x)", ""),
        (ORDER, "return set(x).pop()", ""),
        (LEVEL, "LOG.setLevel(x)", ""),
        (LEVEL, "x.info([LOG])", ""),
        (LEVEL, "x[0]([LOG])", ""),
        (LEVEL, "if LOG.getEffectiveLevel():\n    LOG.info('a')", ""),
        (LEVEL, GUARD + "LOG.info('a')\n    x.pop()", ""),
        (LEVEL, GUARD + "LOG.info('a')\nelse:\n    return 1", ""),
        (LEVEL, GUARD + "LOG.info('%d', x := 1)", ""),
        (LEVEL, "return A", "A = LOG.level"),
        ("uses getLogger", "x(logging.getLogger)", ""),
        ("gives a log call the keyword ballot", "logging.info('a', ballot=x)", ""),
        ("changes or passes on the global T", "LOG.info('a', T)", "T = []"),
        ("changes or passes on the global T", "T[x]", "class K(dict): pass\nT = K()"),
        ("changes a global value", "global N\nN = x", ""),
        ("uses math", "x(math)", ""),
        ("uses get", "return g(x)", "g = {}.get"),
        ("uses floor", "return g(x)", "g = cache(math.floor)"),
        ("uses a list", "return A", "@dataclass(frozen=True)\nclass K: a: list\nA = K([])"),
        ("uses a K", "return A", "@dataclass\nclass K: a: int\nA = K(1)"),
        ("uses a list", "g()", "def g(*, seen=[]): pass"),
        ("uses id", "g()", "def h(n): return lambda: n(1)\ng = h(id)"),
        ("uses id", "L().a()", WITH_ID + "class L(K): pass"),
        ("uses id", "getattr(K(), 'a')", WITH_ID),
        ("uses id", "K().g(x)", WITH_ID + "    def g(self, x): return getattr(self, x)"),
        ("uses id", "K()", "class K:\n    def __post_init__(self): id(self)"),
        ("uses id", "K.a()", "class K:\n    @staticmethod\n    def a(): id(1)"),
        ("uses id", "K().a", "class K:\n    @property\n    def a(self): id(self)"),
        ("passes on getattr", "map(getattr, x, x)", ""),
        ("reads an attribute whose name", "getattr(x, '__dict__')", ""),
        ("reads __hash__", "return A", "A = 'a'.__hash__()"),
        ("asks whether two values", "x is K.a", "class K: a = 1000"),
        ("asks whether two values", "None is x is not x[0]", ""),
        ("sets x.n", "K().g(x)", "class K:\n    def g(self, x): x.n = 1"),
        ("sets y.n", "g(x)", "def h():\n    def g(y): y.n = 1\n    return g\ng = h()"),
    ],
)
def test_an_impurity_says_what_may_differ(reason, body, before):
    assert impurity_of([function_of(body, before)]).what.startswith(reason)


def test_a_logger_with_a_replaced_method_is_refused(monkeypatch):
    monkeypatch.setitem(vars(logging.getLogger("program")), "info", print)
    assert "replaced" in impurity_of([function_of("LOG.info('a')")]).what


@dataclass(frozen=True)
class Settings:
    @cached_property
    def sizes(self):
        return 1, 2

    @cached_property
    def seen(self):
        return []


@dataclass(frozen=True)
class Salted:
    salt = hash("a")


class Side(Enum):
    LEFT = 1

    def address(self):
        return id(self)


@pytest.mark.parametrize(
    ("record", "body", "reason"),
    [
        (Settings(), "x.sizes", ""),
        (Settings(), "x.seen", "uses a list"),
        (Salted(), "x.salt", "uses hash"),
        (Side.LEFT, "x.value", ""),
        (Side.LEFT, "x.address()", "uses id"),
    ],
)
def test_the_members_of_an_argument_are_judged_too(record, body, reason):
    found = impurity_of([function_of(body)], [record])
    assert (found.what.partition(",")[0] if found else "") == reason


def test_the_code_behind_a_function_is_all_that_it_can_reach():
    before = WITH_ID + "    def b(self): pass\ndef g(): return K().b()\ndef unused(): pass"
    names = {name for _, name in code_behind([function_of("g()", before)])}
    assert names == {"f", "g", "K", "K.b"}
    with pytest.raises(UnsupportedError, match="uses id"):
        code_behind([function_of("K().a()", before)])

"""What a proof takes to be harmless or pure is checked to be so, and so is what nodes quote."""

import logging
import math
import os
import random
import sys
from dataclasses import replace
from functools import cache

import pytest
from edited_functions import edit, run_source

from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.conformance import refutation
from poqi_checker.poqi_protocol.conformance.check import forbidden_step, missed_duty, wrong_outcome
from poqi_checker.poqi_protocol.conformance.concrete_checks import impure_function
from poqi_checker.poqi_protocol.conformance.kinds import StepKind
from poqi_checker.poqi_protocol.conformance.start import check_start
from poqi_checker.poqi_protocol.conformance.votes import in_all_votes
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.purity import impurity_of
from poqi_checker.symbolic.source import UnsupportedError
from poqi_checker.symbolic.terms import forget_terms, fresh
from poqi_core import Config
from poqi_core.messages import quoted_signatures
from poqi_core.messages.events import BallotTimeOut, RoundEnded
from poqi_core.node import state
from poqi_core.protocols import hardened, outcome_from_evidence, plurality, rules
from poqi_core.readings import HARDENED, SYNCHRONOUS

BALLOTS = Config(4, 1, HARDENED)
VIEWS = Config(4, 1, replace(HARDENED, outcome="vote"))
WORK = 10**9


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


class Talker:
    def __repr__(self):
        raise SystemExit


def function_of(body, before=""):
    names = {"__name__": "program", "LOG": logging.getLogger("program"), "talker": Talker()}
    names |= {"logging": logging, "math": math, "os": os, "random": random, "cache": cache}
    inner = body.replace("\n", "\n    ")
    run_source(f"{before}\ndef f(x):\n    {inner}\n", names)
    return names["f"]


LOG_CALLS = [
    "LOG.warning('%d', x)",
    "LOG.warning('%d and %d', x)",
    "LOG.debug(f'{x}', exc_info=False, stack_info=False, stacklevel=2)",
    "LOG.info(msg='a', extra={'ballot': x})",
    "LOG.log(logging.INFO, 'a', [x, (None, 1.5)])",
    "logging.getLogger('a').isEnabledFor(10)",
    "LOG.warning('a', ballot=x)",
    "logging.error('a', ballot=x)",
    "LOG.debug()",
    "LOG.debug('a', msg='b')",
    "LOG.log('INFO', 'a')",
    "LOG.log(20)",
    "LOG.isEnabledFor('DEBUG')",
    "LOG.info('a', extra={'name': x})",
    "LOG.info('a', extra={'message': x})",
    "LOG.info('a', extra=x)",
    "LOG.info('a', stacklevel=None)",
    "LOG.info('%s', (x, [talker]))",
    "logging.getLogger(x)",
]


@pytest.mark.parametrize("call", LOG_CALLS)
def test_a_log_call_is_refused_exactly_if_python_raises(call, caplog, monkeypatch):
    function = function_of(call)
    # As outside of tests, a line that cannot be formatted is no error.
    monkeypatch.setattr(caplog.handler.__class__, "handleError", lambda *_: None)
    caplog.set_level(logging.DEBUG)
    try:
        function(1)
        raises = False
    except (TypeError, KeyError, SystemExit):
        raises = True
    forget_terms()
    executor = Executor(4)
    executor.under(True, lambda: executor.call(function, [fresh()], {}))
    assert bool(executor.problems) == raises


def test_a_log_call_that_raises_is_refuted_and_steers_no_run(monkeypatch):
    monkeypatch.setattr(hardened, "logging", logging, raising=False)
    logs = "if ballot >= 3: logging.getLogger().error('late', ballot=ballot)\n    node.send(own)"
    edit(monkeypatch, hardened, "_change_ballot", "node.send(own)", logs)
    found = refutation.check(StepKind(Config(2, 0, HARDENED), True, BallotTimeOut), WORK)
    assert "raises TypeError" in found.reason
    assert Aim.of(found) is None
    monkeypatch.undo()
    assert Aim.of(found) is not None


def test_a_logger_with_a_replaced_method_is_refused(monkeypatch):
    monkeypatch.setitem(vars(logging.getLogger("program")), "info", print)
    assert "replaced" in impurity_of([function_of("LOG.info('a')")]).what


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


def test_the_shipped_functions_are_pure():
    assert impure_function(BALLOTS) is None


def test_a_tie_must_not_depend_on_the_log_level(monkeypatch):
    monkeypatch.setattr(plurality, "logging", logging, raising=False)
    edit(
        monkeypatch, plurality, "plurality", "-one)", "one * logging.getLogger().isEnabledFor(10))"
    )
    notice_edits()
    assert "where it depends on the log level" in wrong_outcome(BALLOTS).reason


def test_an_outcome_that_the_executor_does_not_read_must_be_pure_too(monkeypatch):
    edit(monkeypatch, rules, "most_honest", "-node)", "hash(str(node)))")
    notice_edits()
    assert "line 6, where it uses hash" in forbidden_step(VIEWS).reason


def leader_by_hash(config, sample, ballot):
    return (ballot + hash("leader")) % config.nodes


def test_all_nodes_must_have_the_same_leader(monkeypatch):
    monkeypatch.setattr(Config, "leader", leader_by_hash)
    assert "uses hash" in impure_function(BALLOTS).reason


def limit_by_log_level(config):
    return 1 << (31 + logging.getLogger().isEnabledFor(logging.DEBUG))


def test_all_nodes_must_take_the_same_labels(monkeypatch):
    monkeypatch.setattr(Config, "largest_label", property(limit_by_log_level))
    assert "log level" in impure_function(BALLOTS).reason


def test_a_broadcast_needs_nodes_that_ask_for_their_input(monkeypatch):
    config = Config(2, 0, SYNCHRONOUS)
    stops = "if state.sample > 99:\n        return None\n    if state.decided:"
    edit(monkeypatch, state, "awaited_sample", "if state.decided:", stops)
    assert "ask for its input" in check_start(config, True, WORK).reason
    assert "ask for its input" in refutation.check(StepKind(config, True, RoundEnded), WORK).reason


def test_a_reward_must_not_divide_by_zero(monkeypatch):
    function = "compute_outcome"
    edit(monkeypatch, outcome_from_evidence, function, "(part, PARTS)", "(part, 1 * (view != 999))")
    assert "ZeroDivisionError" in in_all_votes(BALLOTS, 3, 0, WORK).reason


def test_an_outcome_is_proved_however_many_proofs_a_node_keeps(monkeypatch):
    function = "_decide_by_plurality"
    edit(monkeypatch, outcome_from_evidence, function, "view += 1", "view += 1 + config.proofs")
    assert in_all_votes(BALLOTS, 3, 0, WORK).reason


def test_all_nodes_must_begin_with_the_same_rewards(monkeypatch):
    edit(monkeypatch, state, "initial", "Fraction(EARNED)", "Fraction(EARNED + node)")
    assert "other rewards than node 0" in check_start(BALLOTS, True, WORK).reason


def test_a_stored_threshold_must_be_the_computed_one():
    config = Config(4, 1, HARDENED)
    vars(config)["nodes_to_follow"] = 1
    with pytest.raises(UnsupportedError, match="nodes_to_follow"):
        Executor(4).lift(config)


@pytest.mark.parametrize(
    ("function", "old", "new", "words"),
    [
        ("_of_lock", "yield EvidencePrepare", "yield EvidenceCommit", "not exist"),
        ("statements", "isinstance(message, Statement)", "False", "does not sign what it sends"),
    ],
)
def test_termination_needs_messages_that_peers_can_verify(function, old, new, words, monkeypatch):
    edit(monkeypatch, quoted_signatures, function, old, new)
    notice_edits()
    assert words in missed_duty(Config(2, 0, HARDENED)).reason


def test_a_broadcast_needs_relays_that_peers_can_verify(monkeypatch):
    edit(monkeypatch, quoted_signatures, "quoted", "nodes_of(signers)", "nodes_of(signers | 1)")
    notice_edits()
    assert "need not exist" in forbidden_step(Config(2, 0, SYNCHRONOUS)).reason

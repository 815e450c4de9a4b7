"""The copy of the rules that the induction runs, and its ``Config``, behave as the real ones do."""

from dataclasses import field, fields, make_dataclass
from fractions import Fraction
from functools import cached_property
from textwrap import dedent

import pytest

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction.premises import find_later_use_of_scores
from poqi_checker.poqi_protocol.assumptions import node_steps
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.config import Config
from poqi_core.node.node_in_step import Node
from poqi_core.protocols import published, rules
from tests.checker.helpers.edited_functions import edit, run_source
from tests.checker.reductions.test_any_sample import (
    READINGS,
    clock,
    in_decision,
    known_premises,
    search,
)

__all__ = ["clock", "known_premises"]

IMPORTS = """
import functools
from collections import defaultdict
from contextlib import suppress
from fractions import Fraction
from functools import cache, cached_property
from poqi_core.config import ConfigError
from poqi_core.protocols import rules
from poqi_core.protocols.rules import penalised
"""


def define(monkeypatch, holder: object, source: str) -> None:
    """Give a module or a class of the core what ``source`` defines, as a notebook would."""
    names = {"__name__": "notebook"}
    run_source(IMPORTS, names)
    imported = set(names)
    run_source(dedent(source), names)
    for name in names.keys() - imported:
        monkeypatch.setattr(holder, name, names[name], raising=False)
        if isinstance(names[name], cached_property):
            names[name].__set_name__(holder, name)


def search_with(monkeypatch, holder: object, source: str, statement: str) -> tuple[object, str]:
    define(monkeypatch, holder, source)
    edit(monkeypatch, *in_decision(statement))
    return search()


def built_with(statement: str) -> str:
    """Return a ``__post_init__`` that runs ``statement``; ``put`` sets an attribute there."""
    put = "put = functools.partial(object.__setattr__, self)"
    put += "; put('keep_early', False); put('proofs', 0)"
    return f"def __post_init__(self):\n    {put}\n    self.samples < 1\n    {statement}"


CACHED = "@cached_property\ndef memo(self): return {}"
DEADLINE = "setdefault(node.id, state.opened + 40)"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("holder", "source", "statement", "name"),
    [
        (Config, CACHED, f"node.config.memo.{DEADLINE}", "Config.memo"),
        (Config, CACHED, "node.config.memo.setdefault(node.id, label)", "Config.memo"),
        (Config, CACHED, "node.config.memo; vars(node.config).update(memo={})", "Config.memo"),
        (Config, CACHED.format("([0], 1)"), "node.config.memo[0][0] = 1", "Config.memo"),
        (Config, built_with("put('memo', set())"), "node.config.memo.add(0)", "Config.memo"),
        (Config, "", "object.__setattr__(node.config, 'first', label)", "Config.first"),
        (Config, "", "object.__setattr__(node.config, 'proofs', 1)", "Config.proofs"),
        (Config, "MEMO = {}", f"node.config.MEMO.{DEADLINE}", "Config.MEMO"),
        (published, "@cache\ndef memo(): return []", "memo().append(label)", "memo"),
        (published, "MEMO = defaultdict(dict)", f"MEMO[0].{DEADLINE}", "published.MEMO"),
        (published, "def note(view, memo=[]): memo.append(view)", "note(state.view)", ".note"),
        (published, "def note(view):\n global V\n V = view", "note(state.view)", "notebook.V"),
    ],
)
def test_a_memo_outside_of_the_state_is_named(monkeypatch, holder, source, statement, name) -> None:
    found, place = search_with(monkeypatch, holder, source, statement)
    assert found is Status.KEEPS_STATE
    assert f"{name}; a rule must write only into the node's state" in place
    assert not getattr(holder, "MEMO", None), "the real rules must get no opaque number"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "statement",
    [
        "put('patience', 2 * self.samples)",
        "put('patience', self.samples > 50)",
        "put('patience', 1 if self.samples == 1 else 2)",
        "put('patience', (0, self.samples))",
        "if self.samples < 2: put('patience', 1)",
    ],
)
def test_a_rule_reads_nothing_that_was_computed_from_the_number_of_samples(monkeypatch, statement):
    found, place = search_with(monkeypatch, Config, built_with(statement), "node.config.patience")
    assert found is Status.NEEDS_NUMBER
    assert ", line 7, field Config.patience; compute nothing from samples" in place


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("statement", "read"),
    [
        ("put('patience', self.faults + 1)", "assert node.config.patience == 1"),
        ("put('patience', [self.nodes])", "assert node.config.patience == [3]"),
        ("put('patience', 2 * self.samples)", "pass"),
        ("if self.samples > 99: raise ConfigError('too many')", "pass"),
    ],
)
def test_a_harmless_computed_attribute_keeps_the_holds(monkeypatch, statement, read) -> None:
    assert search_with(monkeypatch, Config, built_with(statement), read) == (Status.HOLDS, "")


@pytest.mark.slow
def test_a_cached_property_of_the_number_of_samples_has_each_value(monkeypatch) -> None:
    source = "@cached_property\ndef is_long(self): return self.samples > self.samples - 1"
    found, _ = search_with(monkeypatch, Config, source, "assert not node.config.is_long")
    assert found is Status.RULE_RAISES


@pytest.mark.slow
def test_a_constructor_that_needs_the_number_of_samples_is_named(monkeypatch) -> None:
    found, place = search_with(monkeypatch, Config, built_with("range(self.samples)"), "pass")
    assert found is Status.NEEDS_NUMBER
    assert ", line 4; compute nothing from samples" in place


@pytest.mark.slow
def test_the_tests_of_premises_take_a_field_that_is_no_argument(monkeypatch) -> None:
    (added,) = fields(make_dataclass("Added", [("patience", int, field(init=False))]))
    monkeypatch.setitem(Config.__dataclass_fields__, "patience", added)
    define(monkeypatch, Config, built_with("put('patience', 1)"))
    monkeypatch.setattr(node_steps, "_EVENTS", 50)
    assert find_later_use_of_scores(Instance(Config(3, 0, READINGS, 1), ((0, 0, 0),), 1)) is None


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("statement", "status"),
    [
        ("try: isinstance(node.reward, Fraction)\n    except TypeError: pass", Status.NEEDS_NUMBER),
        ("try: int.bit_length(state.view)\n    except Exception: pass", Status.TELLS_STAND_IN),
        ("with QUIET: Fraction.from_float(0.5)", Status.TELLS_STAND_IN),
        ("try: length(state.view)\n    except TypeError: pass", Status.TELLS_STAND_IN),
        ("try: {}[label]\n    except KeyError: pass", Status.HOLDS),
    ],
)
def test_no_rule_catches_the_error_of_an_opaque_number(monkeypatch, statement, status) -> None:
    source = "QUIET = suppress(AttributeError)\ndef length(view): return int.bit_length(view)"
    found, place = search_with(monkeypatch, published, source, statement)
    assert (found, ", line 7" in place) == (status, status is not Status.HOLDS)


@pytest.mark.slow
def test_the_type_of_a_real_fraction_is_not_compared_with_its_substitute(monkeypatch) -> None:
    source = "def is_exact(number): return type(number) is Fraction"
    found, _ = search_with(monkeypatch, published, source, "is_exact(Fraction(1, 2))")
    assert found is Status.TELLS_STAND_IN


WRAPPED = """
def wrap(function):
    def wrapper(reward): return function(reward)
    return wrapper
halve = wrap(penalised)
"""


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("holder", "source", "statement"),
    [
        (published, "def halve(reward): return rules.penalised(reward)", "halve(node.reward)"),
        (published, "RULES = {'halve': [(penalised,)]}", "RULES['halve'][0][0](node.reward)"),
        (published, WRAPPED, "halve(node.reward)"),
        (published, "halve = functools.partial(penalised)", "halve(node.reward)"),
        (published, "def halve(r, *, by=penalised): return by(r)", "halve(node.reward)"),
        (published, "", "from poqi_core.protocols.rules import penalised as p; p(node.reward)"),
        (published, "", "decide_conflict((0, 0, 0), state.rewards, 0)"),
        (published, "", "assert isinstance(Fraction(1, 2), Fraction)"),
        (Node, "@property\ndef half(self): return Fraction(self.reward, 2)", "node.half"),
        (
            Config,
            "@staticmethod\ndef halve(r): return penalised(r)",
            "node.config.halve(node.reward)",
        ),
        (Config, CACHED.format("dict(a=[1])"), "assert node.config.memo['a'] == [1]"),
    ],
)
def test_rules_compute_with_rewards_however_they_are_called(monkeypatch, holder, source, statement):
    assert search_with(monkeypatch, holder, source, statement) == (Status.HOLDS, "")


class Bystander:
    """Sees the core as another thread does, while a rule runs on opaque numbers."""

    def __init__(self) -> None:
        self.seen = set()

    def look(self) -> None:
        self.seen.add((rules.Fraction, published.decide_conflict))


def test_the_core_stays_as_it_is_for_other_threads(monkeypatch) -> None:
    monkeypatch.setattr(published, "BYSTANDER", bystander := Bystander(), raising=False)
    edit(monkeypatch, *in_decision("BYSTANDER.look()"))
    assert search() == (Status.HOLDS, "")
    assert bystander.seen == {(Fraction, published.decide_conflict)}

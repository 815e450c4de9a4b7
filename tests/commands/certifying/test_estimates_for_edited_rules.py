"""Edited rules get a certificate or a ``holds`` only with a proof at the size that is asked."""

import inspect
import json
import pickle
import subprocess
import sys
from dataclasses import replace

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.poqi_protocol.conformance import check, shipped
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.planner import gate
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.question import Question, properties_named
from poqi_checker.symbolic.purity import function_in
from poqi_core import Config
from poqi_core.messages import quoted_signatures
from poqi_core.protocols import hardened, outcome_from_evidence, plurality, published, rules
from poqi_core.readings import HARDENED, PAPER, PROFILES, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit, run_source

pytestmark = pytest.mark.slow  # Runs a search and a proof.

RENAMES = hardened, "_leader", "    return ", "    pass\n    return "
EDITS_OUTCOME = plurality, "plurality", "-one)", "one)"
EDITS_PAPER = published, "on_prepare", "    valid = ", "    pass\n    valid = "


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.fixture
def proved(monkeypatch):
    """Let every formula pass without being built or kept, and return the list of their kinds."""
    kinds = []

    def all_of(asked, *_):
        kinds.extend(asked)
        return Proved(None, frozenset(check.actions_of(asked[-1].config)))

    monkeypatch.setattr(check, "_all_of", all_of)
    return kinds


def edited(monkeypatch, change):
    edit(monkeypatch, *change)
    notice_edits()


def votes(models):
    return {f"m{model}": ["a", "b"] for model in range(models)}, ["a", "b"]


@pytest.mark.parametrize(
    ("change", "parts"),
    [
        (RENAMES, (True, False, False)),
        (EDITS_OUTCOME, (True, True, False)),
        (EDITS_PAPER, (False, False, True)),
    ],
    ids=["ballots", "outcome", "paper"],
)
def test_an_edit_concerns_only_its_part(change, parts, monkeypatch):
    edited(monkeypatch, change)
    ballots = shipped.is_edited(Config(4, 1, HARDENED))
    assert (ballots, shipped.is_outcome_edited(), shipped.is_edited(Config(4, 1, PAPER))) == parts


@pytest.mark.parametrize(
    ("change", "models", "reason"),
    [
        (RENAMES, 10, None),
        (RENAMES, 11, "edited rules are proved only up to N=10"),
        (EDITS_OUTCOME, 8, None),
        (EDITS_OUTCOME, 9, "this edited outcome is proved only at N=7"),
    ],
)
def test_a_certificate_needs_a_proof_of_its_size(change, models, reason, proved, monkeypatch):
    edited(monkeypatch, change)
    result = poqi.certify(*votes(models))
    assert (result.undetermined, (result.estimate or result).certified.all()) == (reason, True)
    assert (result.estimate is None) == (reason is None)
    assert repr(result).startswith("Undetermined") == (reason is not None)
    assert result.code_proved == (None if reason else f"at N={models} f=1")
    if reason is None:
        retried = {kind.config for kind in proved if isinstance(kind, StepKind) and kind.is_retry}
        assert {(config.nodes, config.faults) for config in retried} == {(models, 1)}


def test_edited_rules_are_proved_with_as_many_proofs_as_they_keep(proved, monkeypatch):
    edited(monkeypatch, RENAMES)
    check.forbidden_step(Config(4, 1, HARDENED, proofs=5))
    assert {kind.config.proofs for kind in proved if isinstance(kind, StepKind)} == {5}


def test_an_outcome_without_a_proof_is_not_certified(monkeypatch):
    edited(monkeypatch, RENAMES)
    assert "only with the readings of hardened" in check.gap_in_certificate(
        Config(4, 1, replace(HARDENED, outcome="vote"))
    )


def test_a_broadcast_needs_no_duties(proved, monkeypatch):
    edited(monkeypatch, EDITS_OUTCOME)
    monkeypatch.setattr(check, "missed_duty", None)
    assert check.gap_in_certificate(Config(4, 1, SYNCHRONOUS)) is None


UNLISTED = {
    "protocols/rules.py:Thresholds.support": lambda patch: edit_method(
        patch,
        rules.Thresholds.support,
        "return self.faults + 1",
        "return 1 if self.keep_early else self.faults + 1",
    ),
    "config.py:Config.__post_init__": lambda patch: edit_method(
        patch, Config.__post_init__, "self._check_repair()", "vars(self).update(faults=1)"
    ),
    "messages/quoted_signatures.py:statements": lambda patch: edit(
        patch, quoted_signatures, "statements", "isinstance(message, Statement)", "True"
    ),
    "protocols/outcome_from_evidence.py:_decide_by_plurality": lambda patch: edit(
        patch,
        outcome_from_evidence,
        "_decide_by_plurality",
        "labels, support,",
        "labels, support * (len(facts) < 50),",
    ),
    "protocols/hardened.py:_leader": lambda patch: edit(
        patch, hardened, "_leader", "return ", "return 0 if node.config.proofs > 2 else "
    ),
    "protocols/hardened.py:_log": lambda patch: edit(
        patch, hardened, "_log", "=log", "=(lambda: getattr(node.state, 'proofs')[2:] or log)()"
    ),
    "protocols/hardened.py": lambda patch: patch.setattr(hardened, "LIMIT", 1, raising=False),
    "config.py": lambda patch: patch.setattr("poqi_core.config.LARGEST_LABEL", 15),
}


def edit_method(monkeypatch, method, old, new):
    names = dict(method.__globals__)
    owner, _, name = method.__qualname__.partition(".")
    run_source(f"class {owner}:\n{inspect.getsource(method).replace(old, new)}", names)
    monkeypatch.setattr(method, "__code__", function_in(vars(names[owner])[name]).__code__)


@pytest.mark.parametrize("place", UNLISTED)
def test_an_edit_that_is_not_listed_gets_no_certificate_from_any_proof(place, proved, monkeypatch):
    edited(monkeypatch, RENAMES if "_leader" not in place else EDITS_OUTCOME)
    UNLISTED[place](monkeypatch)
    gap = check.gap_in_certificate(Config(4, 1, HARDENED))
    assert gap.startswith(f"the edit of {place} is not among those that can keep a certificate")
    assert not proved


def test_an_edit_that_is_not_listed_is_checked_only_at_the_smallest_size(monkeypatch):
    sizes = []
    monkeypatch.setattr(
        check, "forbidden_step", lambda config, *_, **__: sizes.append(config.nodes)
    )
    edited(monkeypatch, RENAMES)
    check.forbidden_step_if_edited(Config(7, 2, HARDENED))
    UNLISTED["protocols/hardened.py"](monkeypatch)
    check.forbidden_step_if_edited(Config(7, 2, HARDENED))
    assert sizes == [7, 4]


def test_a_listed_threshold_can_keep_the_certificate(proved, monkeypatch):
    edit_method(
        monkeypatch, rules.Thresholds.quorum.func, "(self.nodes + self.faults) // 2 + 1", "3"
    )
    assert shipped.is_edited(Config(4, 1, HARDENED))
    assert check.gap_in_certificate(Config(4, 1, HARDENED)) is None


def test_an_edited_profile_is_an_edit(monkeypatch):
    monkeypatch.setitem(PROFILES, "hardened", replace(HARDENED, timeout="none"))
    notice_edits()
    assert shipped.is_edited(Config(4, 1, HARDENED))


@pytest.fixture
def table(tmp_path):
    file = tmp_path / "votes.csv"
    file.write_text("sample,m0,m1,m2,m3,truth\ns0,a,a,a,a,a\ns1,b,b,b,b,b\n", encoding="utf-8")
    return ["--outputs", str(file)]


def test_shipped_rules_without_timeouts_get_no_guarantee(table, capsys):
    assert main(["robustness", *table, "--reading", "timeout=none"]) == 2
    said = capsys.readouterr()
    assert "never takes the action change-free" in said.err
    assert "does not cover these readings" in " ".join(said.err.split())
    assert "guaranteed" not in said.out


def test_rules_that_may_not_decide_are_not_called_never_blocked(table, monkeypatch, capsys):
    edit_method(monkeypatch, rules.Turns.leader, "(sample + ballot) % self.nodes", "0")
    monkeypatch.setattr(check, "forbidden_step", lambda *_, **__: None)
    command = ["certify", "-f", "1", "--profile", "hardened", "--workers", "1", *table]
    assert main(command) == 3
    text = " ".join(capsys.readouterr().out.split())
    assert "only estimates, as these edited rules are not proved to decide" in text
    assert "never blocked" not in text
    assert main([*command, "--json"]) == 3
    figures = json.loads(capsys.readouterr().out)["methods"][0]
    assert "lead any f+1 ballots" in figures["undetermined"]
    assert figures["every_placement"]["certified"] == 1
    assert main(["robustness", *table, "--json"]) == 3
    assert json.loads(capsys.readouterr().out)["answer"].startswith("Undetermined, as these")


def test_an_edited_paper_gets_estimates_that_do_not_pass_for_certificates(monkeypatch, tmp_path):
    certificate = poqi.certify(*votes(4), profile="paper", workers=1)
    edited(monkeypatch, EDITS_PAPER)
    fresh = poqi.certify(*votes(4), profile="paper", workers=1)
    for result in fresh, pickle.loads(pickle.dumps(fresh)):
        assert "only with the readings of hardened" in result.undetermined
        for name in "certified", "breakable", "certified_if_named", "samples_in_step":
            with pytest.raises(ValueError, match=rf"\.estimate\.{name}$"):
                getattr(result, name)
            assert np.array_equal(getattr(result.estimate, name), getattr(certificate, name))
        result.save(page := tmp_path / "report.html")
        for shown in str(result), result._repr_html_(), page.read_text(encoding="utf-8"):
            assert "Undetermined" in shown


def test_an_estimate_of_robustness_guarantees_nothing(proved, monkeypatch):
    certified = poqi.robustness(*votes(4))
    assert (certified.estimate, certified.rows[1].guaranteed) == (None, 1)
    UNLISTED["protocols/hardened.py"](monkeypatch)
    notice_edits()
    result = pickle.loads(pickle.dumps(poqi.robustness(*votes(4))))
    assert [row.guaranteed for row in result.rows] == [None] * len(certified.rows)
    assert [row.guaranteed for row in result.estimate] == [row.guaranteed for row in certified.rows]
    for shown in " ".join(repr(result).split()), result._repr_html_():
        assert "An estimate: If one of your 4 models lies, the agreed label is still" in shown


def test_an_experiment_has_no_certificate_from_an_estimate(proved, monkeypatch):
    def certified():
        asked = {"methods": ["hardened"], "attacks": ["colluding"], "liars": [1], "workers": 1}
        return [row.certified for row in poqi.experiment(*votes(4), **asked).rows]

    assert None not in certified()
    UNLISTED["protocols/hardened.py"](monkeypatch)
    notice_edits()
    with pytest.warns(UserWarning, match="not certified"):
        assert set(certified()) == {None}


@pytest.mark.parametrize(("most_nodes", "verdict"), [(4, "holds"), (3, "undetermined")])
def test_an_edited_paper_holds_only_where_its_premises_are_tested(most_nodes, verdict, monkeypatch):
    edited(monkeypatch, EDITS_PAPER)
    monkeypatch.setattr(gate, "MOST_NODES", most_nodes)
    asked = {"network": "asynchronous", "engine": "views", "samples": 1, "views": 1}
    question = Question(4, 1, PAPER, properties=properties_named(["agreement"]), **asked)
    assert answer(question).results[0].verdict.value == verdict


def test_a_certificate_of_the_shipped_rules_loads_no_solver():
    program = f"import sys, poqi; poqi.certify(*{votes(4)}); print('z3' in sys.modules)"
    assert subprocess.check_output([sys.executable, "-c", program]).strip() == b"False"

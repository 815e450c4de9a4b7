"""Edited rules get a certificate or a ``holds`` only with a proof at the size that is asked."""

import json
import subprocess
import sys
from dataclasses import replace

import pytest
from edited_functions import edit

import poqi
from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.poqi_protocol.conformance import check, shipped
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.planner import conclusion
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.question import Question, properties_named
from poqi_core import Config
from poqi_core.protocols import hardened, plurality, published
from poqi_core.readings import HARDENED, PAPER, PROFILES, SYNCHRONOUS

RENAMES = hardened, "_leader", "    return ", "    pass\n    return "
EDITS_OUTCOME = plurality, "plurality", "-one)", "0 - one)"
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
        (RENAMES, 11, "these edited rules are proved only at N=4"),
        (EDITS_OUTCOME, 8, None),
        (EDITS_OUTCOME, 9, "this edited outcome is proved only at N=7"),
    ],
)
def test_a_certificate_needs_a_proof_of_its_size(change, models, reason, proved, monkeypatch):
    edited(monkeypatch, change)
    result = poqi.certify(*votes(models))
    assert (result.undetermined, result.certified.all()) == (reason, True)
    assert repr(result).startswith("Undetermined") == (reason is not None)
    if reason is None:
        retried = {kind.config for kind in proved if isinstance(kind, StepKind) and kind.is_retry}
        assert {(config.nodes, config.faults) for config in retried} == {(models, 1)}


def test_edited_rules_are_proved_with_as_many_proofs_as_they_keep(proved, monkeypatch):
    edited(monkeypatch, RENAMES)
    check.forbidden_step(Config(4, 1, HARDENED, proofs=5))
    assert {kind.config.proofs for kind in proved if isinstance(kind, StepKind)} == {5}


def test_an_outcome_without_a_proof_is_not_certified(monkeypatch):
    edited(monkeypatch, RENAMES)
    assert "only tested" in check.gap_in_certificate(
        Config(4, 1, replace(HARDENED, outcome="vote"))
    )


def test_a_broadcast_needs_no_duties(proved, monkeypatch):
    edited(monkeypatch, EDITS_OUTCOME)
    monkeypatch.setattr(check, "missed_duty", None)
    assert check.gap_in_certificate(Config(4, 1, SYNCHRONOUS)) is None
    monkeypatch.setattr("poqi_core.config.LARGEST_LABEL", 15)
    assert "label above 15" in check.gap_in_certificate(Config(4, 1, SYNCHRONOUS))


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
    assert "guaranteed" not in said.out


def always_node_0(config, sample, ballot):
    return 0


def test_rules_that_may_not_decide_are_not_called_never_blocked(table, monkeypatch, capsys):
    monkeypatch.setattr(Config, "leader", always_node_0)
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


def test_an_edited_paper_gets_estimates(monkeypatch):
    edited(monkeypatch, EDITS_PAPER)
    assert "only tested" in poqi.certify(*votes(4), profile="paper", workers=1).undetermined


@pytest.mark.parametrize(("most_nodes", "verdict"), [(4, "holds"), (3, "undetermined")])
def test_an_edited_paper_holds_only_where_its_premises_are_tested(most_nodes, verdict, monkeypatch):
    edited(monkeypatch, EDITS_PAPER)
    monkeypatch.setattr(conclusion, "MOST_NODES", most_nodes)
    question = Question(4, 1, PAPER, samples=2, properties=properties_named(["integrity"]))
    assert answer(question).results[0].verdict.value == verdict


def test_a_certificate_of_the_shipped_rules_loads_no_solver():
    program = f"import sys, poqi; poqi.certify(*{votes(4)}); print('z3' in sys.modules)"
    assert subprocess.check_output([sys.executable, "-c", program]).strip() == b"False"

"""By default, only a search without shortcuts lets an edited published protocol hold."""

import json
import shutil
import subprocess
import sys
from dataclasses import replace

import pytest

from poqi.checking.follow_ups import suggest_quicker_check
from poqi.checking.requests import QuestionRequest
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner import common_order
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.verdict import Verdict
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import NONE
from tests.changed_cores import run_with
from tests.checker.helpers.hidden_flaws import copy_with_announcements, copy_with_borrowed_labels
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.unsafe_edits import harmless
from tests.test_architecture import ROOT

QUICKLY = Limits(workers=1, shrinks=False)

RUN_PYTEST = "import sys, poqi_common, poqi_core, pytest; sys.exit(pytest.main())"
"""It imports both packages from the working folder, before pytest puts the clone first."""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("network", "method"),
    [
        ("rounds", CheckMethod.STATE_SETS),
        ("ordered", CheckMethod.STATE_SETS),
        ("asynchronous", CheckMethod.REDUCED),
    ],
)
def test_a_holds_comes_from_the_plain_or_the_reduced_search(network, method, monkeypatch) -> None:
    question = asked("agreement,decided-validity", nodes=3, views=1, network=network)
    assert method not in {one.method for one in answer(question, QUICKLY).results}
    harmless(monkeypatch)
    found = {
        (one.verdict, one.method, one.premises_only_tested)
        for one in answer(question, QUICKLY).results
    }
    assert found == {(Verdict.HOLDS, method, False)}
    cut = answer(question, replace(QUICKLY, states=3))
    assert {one.verdict for one in cut.results} == {Verdict.UNDETERMINED}


@pytest.mark.slow
def test_the_ordered_search_lets_an_edit_hold_only_without_liars(monkeypatch) -> None:
    readings = replace(PAPER, timeout="vote")
    options = {"readings": readings, "nodes": 3, "network": "ordered", "views": 1}
    lied_to = asked("agreement", case="?AA", **options)
    without_liars = asked("termination", case="AAA", fault=NONE, **options)
    monkeypatch.setattr(common_order, "by_verdict_in_rounds", lambda *_: None)

    def judge() -> list[Verdict]:
        return [answer(one, QUICKLY).verdict for one in (lied_to, without_liars)]

    assert judge() == [Verdict.HOLDS, Verdict.HOLDS]
    harmless(monkeypatch)
    assert judge() == [Verdict.UNDETERMINED, Verdict.HOLDS]


@pytest.mark.slow
def test_a_lie_out_of_turn_in_a_rare_state_is_found(tmp_path) -> None:
    copy_with_announcements(tmp_path)
    question = "check -n 4 -f 1 --predictions ?ABB --property agreement --first --workers 1"
    assert run_with(tmp_path, "poqi", *question.split(), "--engine", "plain").status == 1


@pytest.mark.slow
def test_a_rule_for_a_slow_model_does_not_pass_by_default(tmp_path) -> None:
    copy_with_borrowed_labels(tmp_path)
    question = "check -n 4 -f 1 --predictions A?BB --property agreement --first --workers 1 --json"

    def check(*options: str) -> tuple[int, str]:
        ended = run_with(tmp_path, "poqi", *question.split(), *options)
        return ended.status, json.loads(ended.out)["results"][0]["description"]

    status, said = check()
    assert (status, "--network asynchronous" in said, "published.py" in said) == (3, True, True)
    assert check("--network", "asynchronous", "--predictions", "?ABA")[0] == 1
    assert check("--network", "rounds")[0] == 0


def test_a_long_search_names_a_smaller_question() -> None:
    def advise(**options) -> str:
        return suggest_quicker_check(QuestionRequest(4, 1, **options), "auto").partition("\n")[2]

    smallest = "  poqi check -n 4 -f 1 --samples 1 --network rounds"
    assert advise() == advise(samples=1, network="asynchronous") == smallest
    assert advise(samples=1) == advise(profile="hardened") == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("copy_core", "case"),
    [(copy_with_announcements, "rounds"), (copy_with_borrowed_labels, "asynchronous")],
    ids=["announcements", "borrowed labels"],
)
def test_neither_flaw_passes_the_tests_of_shipping(copy_core, case: str, tmp_path) -> None:
    """The digests are those of the edit, as while it is being shipped."""
    copy_core(tmp_path)
    shutil.copytree(ROOT / "poqi_common", tmp_path / "poqi_common")
    write = "import json, poqi_common.core_edits as it; "
    write += "json.dump(it.digest_core(), open('poqi_common/shipped_core.json', 'w'))"
    subprocess.run([sys.executable, "-c", write], cwd=tmp_path, check=True)
    tests = ROOT / "tests/checker/reductions/test_quick_methods.py"
    command = [sys.executable, "-c", RUN_PYTEST, "-qx", "-m", "", str(tests), "-k", f"one-{case}"]
    ended = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (ended.returncode, "holds only by a shortcut" in ended.stdout) == (1, True), ended.stdout

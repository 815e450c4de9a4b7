"""What ``poqi compare`` does with rules that cannot be proved, and which remedy it names."""

import json
from dataclasses import replace
from fractions import Fraction
from subprocess import CompletedProcess

import pytest

from poqi.comparing import baseline
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep, unanswered
from poqi_checker.symbolic.remedies import remedy_for
from poqi_core import initial

QUESTION = [
    "-n",
    "4",
    "-f",
    "1",
    "--profile",
    "hardened",
    "--samples",
    "1",
    "--property",
    "agreement",
    "--workers",
    "1",
]
STOP = "--stop-without-proof"


@pytest.mark.parametrize(
    ("hint", "remedy"),
    [
        (tuple[Fraction, ...], "only add, subtract and compare the rewards in the node's state"),
        (Fraction, "only add, subtract and compare the rewards"),
        (tuple[float, ...], "there is no remedy, as no rule can read scores"),
        (dict[int, int], "use an integer"),
    ],
)
def test_the_remedies_for_rewards_and_scores(hint, remedy):
    assert remedy_for(f"looks into a value of the type {hint}").startswith(remedy)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("verdicts", "later_checks"),
    [(("undetermined", "holds"), 0), (("violated", "holds"), 1), (("undetermined", "violated"), 0)],
)
def test_compare_checks_your_rules_first_and_again_only_to_show_a_run(
    verdicts, later_checks, monkeypatch
):
    checks = []

    def run_check(rules, *options):
        is_yours = "--reading" in rules.options
        checks.append((is_yours, STOP in options))
        result = {"property": "agreement", "verdict": verdicts[0 if is_yours else 1]}
        return CompletedProcess((), 0, json.dumps({"results": [result], "scope": ""}).encode())

    monkeypatch.setattr(baseline.ComparedRules, "_run_check", run_check)
    status = main(["compare", *QUESTION, "--reading", "outcome=vote"])
    assert status == (3 if "undetermined" in verdicts else 1)
    assert checks[:2] == [(True, True), (False, False)]
    assert [stops for _, stops in checks[2:]] == [False] * later_checks


@pytest.mark.parametrize("options", [[], [STOP]])
def test_only_the_check_of_a_comparison_stops_without_a_proof(options, monkeypatch):
    stops = []

    def answer(question, limits, _):
        stops.append(limits.stops_without_proof)
        return unanswered(question, Resource.SECONDS)

    monkeypatch.setattr("poqi.checking.search.answer", answer)
    assert main(["check", *QUESTION, *options]) == 3
    assert stops == [bool(options)]


@pytest.mark.parametrize("options", [[], [STOP]])
def test_the_default_check_of_a_comparison_stops_without_a_proof(options, monkeypatch, capsys):
    asked = set()

    def answer(question, limits, _):
        asked.add((question.samples, limits.stops_without_proof))
        step = ForbiddenStep(question.config, initial(question.config, 0), (), "errs", False)
        return replace(unanswered(question, None), forbidden_step=step, random_runs=7)

    monkeypatch.setattr("poqi.checking.search.answer", answer)
    assert main(["check", "-n", "4", "-f", "1", "--profile", "hardened", "--json", *options]) == 3
    four = json.loads(capsys.readouterr().out)["four_properties"]["results"]
    assert asked == {(2, bool(options))}
    assert "the proof does not cover these rules" in four[1]["description"]
    assert "no violation in 7 random runs" in four[1]["description"]

"""A ``holds`` says what could overturn it: ``deciding_bounds``, ``gaps`` and ``second_sample``."""

import json
import re
import shlex
from dataclasses import replace

import pytest
from poqi_checker.poqi_protocol.planner.second_sample import try_second_sample

from poqi.checking import default_check, question_report, search
from poqi.checking.follow_ups import find_follow_ups
from poqi.main import main
from poqi_checker.budget import STOP_REASONS, Limits, Resource
from poqi_checker.instance import MOST_LABELS, parse_patterns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.deciding_bounds import deciding_bounds
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    PropertyResult,
    QuestionResult,
    unanswered,
)
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, SYNCHRONOUS, Readings
from poqi_core.runs.faults_and_networks import NONE

AGREEMENT = Question(
    4, 1, properties=properties_named(["agreement"]), network="asynchronous", samples=1
)
SEARCHED = PropertyResult("agreement", Verdict.HOLDS, method=CheckMethod.COMPOSED)


def answer_all(question: Question, verdict: Verdict = Verdict.HOLDS) -> QuestionResult:
    results = tuple(PropertyResult(entry.name, verdict) for entry in question.properties)
    return replace(unanswered(question, None), results=results)


@pytest.mark.parametrize(
    ("changes", "method", "bounds"),
    [
        ({}, "COMPOSED", "for one sample and 2 labels"),
        ({"views": 1}, "SINGLE_VIEWS", "for one sample, 1 view and 2 labels"),
        ({"samples": 2, "views": 2}, "REDUCED", "for 2 views per sample and 2 labels"),
        ({"samples": 2}, "COMPOSED", "for 2 labels"),
        ({"samples": 2, "labels": 3}, "COMPOSED", ""),
        ({"samples": 2, "labels": 3, "fault": NONE}, "COMPOSED", "for 3 labels"),
        ({"predictions": parse_patterns("?AAB")}, "COMPOSED", "for one sample"),
        ({"samples": 2}, "ONE_NODE", ""),
        ({}, "ASSUMED", ""),
        ({"readings": HARDENED}, "PROOF", ""),
        ({"readings": HARDENED}, "EVIDENCE", "for 2 ballots per sample and 2 labels"),
    ],
)
def test_the_line_names_samples_and_labels_and_each_has_a_command(changes, method, bounds) -> None:
    question = replace(AGREEMENT, **changes)
    result = replace(SEARCHED, method=CheckMethod[method])
    assert deciding_bounds(question, result) == bounds
    commands = " ".join(check.command for check in find_follow_ups("paper", question, result))
    assert (f"--labels {question.labels + 1}" in commands) == ("labels" in bounds)
    assert commands.count("poqi check") == ("one sample" in bounds) + ("labels" in bounds)


@pytest.mark.parametrize("method", [CheckMethod.PROOF, CheckMethod.BROADCAST])
@pytest.mark.parametrize(
    ("outcome", "entry", "bounds"),
    [
        # The median of A, C and D is B, which nobody has predicted.
        ("median", property_named("decided-validity"), "for 2 labels"),
        ("plurality", property_named("agreement")._replace(name="mine"), "for 2 labels"),
        ("vote", property_named("unanimity"), "for 2 labels"),
        ("median", property_named("range-validity"), ""),
        ("plurality", property_named("decided-validity"), ""),
        ("plurality", property_named("participation"), ""),
    ],
    ids=lambda value: getattr(value, "name", None),
)
def test_the_labels_are_named_where_the_outcome_has_no_proof(
    method, outcome, entry, bounds
) -> None:
    question = Question(
        4, 1, replace(SYNCHRONOUS, outcome=outcome), "rounds", properties=(entry,), samples=1
    )
    result = PropertyResult(entry.name, Verdict.HOLDS, method=method)
    assert deciding_bounds(question, result) == bounds
    changes = [check.change for check in find_follow_ups("synchronous", question, result)]
    assert changes == (["with 3 labels"] if bounds else [])


def test_no_command_goes_beyond_a_violation_a_vacuity_or_the_most_labels() -> None:
    for result in replace(SEARCHED, verdict=Verdict.VIOLATED), replace(SEARCHED, vacuous=True):
        assert find_follow_ups("paper", AGREEMENT, result) == []
    large = replace(AGREEMENT, nodes=MOST_LABELS + 2, labels=MOST_LABELS, samples=2, drawn=True)
    assert find_follow_ups("paper", large, SEARCHED) == []


@pytest.mark.slow
def test_a_second_sample_breaks_the_published_agreement() -> None:
    runs = try_second_sample(AGREEMENT, answer_all(AGREEMENT), Limits())
    (result,) = runs.results
    assert (result.verdict, len(result.predictions)) == (Verdict.VIOLATED, 2)
    assert runs.random_runs < Effort(AGREEMENT).runs_with_second_sample


@pytest.mark.slow
@pytest.mark.parametrize("name", ["decided-validity", "unanimity"])
def test_a_second_sample_is_tried_for_other_properties_too(name) -> None:
    question = replace(AGREEMENT, properties=properties_named([name]))
    assert try_second_sample(question, answer_all(question), Limits()).verdict is Verdict.VIOLATED


def test_the_runs_are_counted_and_end_at_the_users_limit(monkeypatch) -> None:
    monkeypatch.setattr(Effort, "usual_runs", 3)
    safe = replace(AGREEMENT, nodes=2, faults=0, readings=Readings(quorum="majority"))
    runs = try_second_sample(safe, answer_all(safe), Limits())
    assert (runs.verdict, runs.random_runs) == (Verdict.UNDETERMINED, 3)
    runs = try_second_sample(AGREEMENT, answer_all(AGREEMENT), Limits(seconds=0))
    assert (runs.exhausted, runs.random_runs) == (Resource.SECONDS, 0)
    interrupted = replace(answer_all(AGREEMENT), exhausted=Resource.CTRL_C)
    runs = try_second_sample(AGREEMENT, interrupted, Limits())
    assert (runs.exhausted, runs.random_runs) == (Resource.CTRL_C, 0)


@pytest.mark.parametrize(
    ("options", "limit"),
    [
        ("--property agreement", Resource.SECONDS),
        ("--property agreement", Resource.CTRL_C),
        ("", Resource.SECONDS),
    ],
)
def test_runs_that_a_limit_cuts_are_reported_as_not_done(options, limit, monkeypatch, capsys):
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.
    for module in search, default_check:
        monkeypatch.setattr(
            module, "answer", lambda question, *_: replace(answer_all(question), exhausted=limit)
        )
    words = f"check -n 4 -f 1 --max-seconds 0.000001 {options}".split()
    note = f"with a second sample is not done: {STOP_REASONS[limit]} after 0 random runs"
    main(words)
    assert re.search(f"the test of agreement.* {note}", " ".join(capsys.readouterr().out.split()))
    main([*words, "--json"])
    out, err = capsys.readouterr()
    assert note in json.loads(out)["notes"][-1]
    assert note in " ".join(err.split())
    main([*words, "--samples", "1"])
    assert "not done" not in capsys.readouterr().out


def test_no_runs_follow_a_violation_another_property_or_the_shipped_proof() -> None:
    other = replace(AGREEMENT, properties=properties_named(["integrity"]))
    proved = replace(AGREEMENT, readings=HARDENED)
    for question, answered in (
        (AGREEMENT, answer_all(AGREEMENT, Verdict.VIOLATED)),
        (other, answer_all(other)),
        (proved, answer_all(proved)),
    ):
        assert try_second_sample(question, answered, Limits()) is None


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "is_tried"),
    [
        ("--views 4", True),
        ("--property agreement", True),
        ("", True),
        ("--profile synchronous", False),
        ("--samples 1", False),
        ("--predictions ?AAB", False),
    ],
)
def test_the_runs_follow_the_default_and_change_no_verdict(options, is_tried, monkeypatch, capsys):
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.
    violated = answer_all(AGREEMENT, Verdict.VIOLATED)
    for module in search, default_check:
        monkeypatch.setattr(module, "answer", lambda question, *_: answer_all(question))
        monkeypatch.setattr(module, "try_second_sample", lambda *_: violated)
    assert main(["check", "-n", "4", "-f", "1", "--json", *shlex.split(options)]) == 0
    rows = json.loads(capsys.readouterr().out)["results"]
    assert {row["verdict"] for row in rows} == {"holds"}
    flagged = [row["property"] for row in rows if row["violated_with_two_samples"]]
    worded = [row["property"] for row in rows if row["description"].startswith("violated in a")]
    assert flagged == worded == ["agreement"] * is_tried

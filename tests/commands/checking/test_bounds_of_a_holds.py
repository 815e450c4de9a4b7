"""A ``holds`` says what could overturn it: ``deciding_bounds`` and ``follow_ups``."""

from dataclasses import replace

import pytest

from poqi.checking.follow_ups import find_follow_ups
from poqi_checker.instance import MOST_LABELS, parse_patterns
from poqi_checker.poqi_protocol.results.deciding_bounds import deciding_bounds
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    PropertyResult,
)
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import NONE

AGREEMENT = Question(
    4, 1, properties=properties_named(["agreement"]), network="asynchronous", samples=1
)
SEARCHED = PropertyResult("agreement", Verdict.HOLDS, method=CheckMethod.COMPOSED)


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
        ({"samples": 2, "views": 1}, "TEXT", ""),
        ({}, "TEXT", "for one sample"),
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

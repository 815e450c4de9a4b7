"""Status, table, JSON and Python agree, and an answer with status 0 has found no violation."""

import json
import re
import shlex
import warnings
from collections import Counter
from random import Random

import pytest

import poqi
from poqi_core.protocols import published
from tests.checker.helpers.check_command import run_command
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.edited_outcomes import (
    RICH_NODE_DECIDES,
    before_the_vote,
    take_steps_as_proved,
)
from tests.soaking import seed_range

STATUSES = {"holds": 0, "violated": 1, "undetermined": 3}
ROW = re.compile(r"^([a-z-]+)  +(holds|vacuous|violated|undetermined|not checked)\b", re.M)
FOUND_VIOLATION = re.compile(r"\bviolated\b|runs? violates?\b")

# A time limit ends a check at once or never, so that the three answers cannot differ by chance.
LIMITS = {}, {}, {}, {"max_states": 5}, {"max_seconds": 1e-9}, {"max_seconds": 600}

SHIPPED = (
    (
        *({"nodes": 2, "faults": 0}, {"nodes": 2, "faults": 0, "readings": "quorum=majority"}),
        *({"nodes": 3, "faults": 1, "fault": "silence"}, {"nodes": 3, "faults": 1, "views": 1}),
    ),
    ({}, {}, {"profile": "literal"}, {"profile": "experiments"}),
    ({}, {}, {"samples": 1}, {"labels": 1}),
    ({}, {}, {"network": "asynchronous", "max_states": 300}, {"losses": 1, "max_states": 300}),
    ({}, {"properties": "agreement"}, {"properties": "termination,integrity"}),
    LIMITS,
)
"""The groups of arguments; a question has one of each."""

OF_AN_EDITED_VOTE = (
    ({"nodes": 2, "faults": 0, "readings": "quorum=majority", "views": 1},),
    ({"properties": "agreement"}, {"properties": "termination"}),
    ({"predictions": "AA"}, {"predictions": "AB"}),
    LIMITS,
)

OF_AN_EDITED_OUTCOME = (
    ({"nodes": 4, "faults": 1, "profile": "hardened", "faulty_nodes": "1"},),
    ({"properties": "decided-validity"}, {"properties": "agreement,termination"}),
    ({}, {}, {"samples": 1}),
    LIMITS,
)


def draw_arguments(random: Random, groups) -> dict:
    return {name: value for group in groups for name, value in random.choice(group).items()}


def spell(arguments: dict) -> str:
    flags = {"properties": "--property", "readings": "--reading", "faults": "-f"}
    words = (
        f"{flags.get(name, '--' + name.replace('_', '-'))}={one}" for name, one in arguments.items()
    )
    return shlex.join(["check", *words, "--first"])


def assert_has_one_answer(arguments: dict) -> int:
    """Ask in all three ways, compare the answers, and return the exit status."""
    command = spell(arguments)
    status, table, warned = run_command(command)
    same, printed, warned_too = run_command(f"{command} --json")
    assert status == same in STATUSES.values(), (command, warned)
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = poqi.check(**arguments, first=True, workers=1)
    fields = json.loads(printed)
    verdicts = {one["property"]: one["verdict"] for one in fields["results"]}
    assert result.verdicts == verdicts, command
    words = {one["property"]: "vacuous" for one in fields["results"] if one["vacuous"]}
    words |= {one["property"]: "not checked" for one in fields["unchecked"]}
    for text in table, str(result):
        assert sorted(ROW.findall(text)) == sorted((verdicts | words).items()), command
    worst = next(one for one in ("violated", "undetermined", "holds") if one in verdicts.values())
    assert (status, fields["verdict"]) == (STATUSES[worst], worst), command
    assert result.holds is {0: True, 1: False, 3: None}[status], command
    assert {*result.counterexamples} == {name for name in verdicts if verdicts[name] == "violated"}
    four = fields.get("four_properties", {"results": []})["results"]
    assert all(verdicts[one["property"]] == one["verdict"] for one in four), command
    if status == 0:
        said = table, warned, printed, warned_too, repr(result), *(one.message for one in caught)
        assert not FOUND_VIOLATION.search(" ".join(" ".join(map(str, said)).split())), command
    return status


def test_a_question_with_a_violation_in_its_second_sample() -> None:
    assert assert_has_one_answer({"nodes": 2, "faults": 0, "properties": "termination"}) == 1


@pytest.mark.slow  # Runs searches.
def test_drawn_questions_about_the_shipped_rules() -> None:
    drawn = (draw_arguments(Random(seed), SHIPPED) for seed in seed_range(ci=6, soak=400))
    assert Counter(map(assert_has_one_answer, drawn)).keys() == {0, 1, 3}


@pytest.mark.slow  # Checks edited rules.
def test_drawn_questions_about_an_edited_vote(monkeypatch) -> None:
    edit(monkeypatch, published, "on_preprepare", "agrees = ", "agrees = True or ")
    seeds = seed_range(ci=4, soak=40)
    drawn = (draw_arguments(Random(seed), OF_AN_EDITED_VOTE) for seed in seeds)
    assert len({*map(assert_has_one_answer, drawn)}) > 1


@pytest.mark.slow  # Checks edited rules.
@pytest.mark.parametrize(
    ("apply", "lines"),
    [
        pytest.param(before_the_vote, RICH_NODE_DECIDES, id="late violation"),
    ],
)
def test_drawn_questions_about_an_edited_outcome(apply, lines, monkeypatch) -> None:
    take_steps_as_proved(monkeypatch)
    apply(monkeypatch, lines)
    seeds = seed_range(ci=2, soak=40)
    drawn = (draw_arguments(Random(seed), OF_AN_EDITED_OUTCOME) for seed in seeds)
    assert len({*map(assert_has_one_answer, drawn)}) > 1

"""``poqi compare`` says if a repair only stops the nodes (:mod:`poqi.comparing.new_deadlock`)."""

import json
import math
import shlex
import shutil
from itertools import islice, product
from pathlib import Path

import pytest

from poqi.checking.requests import QuestionRequest
from poqi.comparing.baseline import CORE, ComparedRules
from poqi.comparing.comparison import Comparison
from poqi.comparing.new_deadlock import DeadlockSearch, find_new_deadlock, list_cases
from poqi.main import main

CHANGE = "name_sample=yes", "primary_hears_view_change=no"


def rules(usual: str = "holds", **verdicts: str):
    return lambda case, seconds: verdicts.get(case.predictions, usual)


@pytest.mark.parametrize(("nodes", "labels"), [*product((1, 2, 4, 5), (1, 2, 3))])
def test_each_case_is_listed_once(nodes: int, labels: int) -> None:
    def shape(case) -> tuple[int, ...]:
        return tuple(map(case.index, case))

    every = {shape(case) for case in product(range(labels), repeat=nodes)}
    assert sorted(map(shape, list_cases(nodes, labels))) == sorted(every)


def test_each_size_of_the_majority_comes_early() -> None:
    assert [case.count("B") for case in islice(list_cases(40, 2), 21)] == [*range(21)]


def test_the_first_case_that_has_lost_termination_is_named() -> None:
    asked = QuestionRequest(4, 1, profile="literal", predictions="?AAA,?AAA", views=1)
    before = rules(BAAA="violated", BBAA="undetermined", **{"BAAA,AAAA": "violated"})
    found = find_new_deadlock(asked, before, rules("violated", AAAA="holds"), math.inf)
    options = "--profile literal --samples 1 --network rounds --predictions ABAA"
    options += " --property termination"
    assert found == DeadlockSearch(16, 5, 1, "ABAA", f"poqi check -n 4 -f 1 {options}")
    assert found.as_lines()[-1] == f"  {found.command}"


@pytest.mark.parametrize(("alone", "tried"), [("violated", 4), ("holds", 11)])
def test_a_unanimous_second_sample_comes_at_once_if_one_sample_says_nothing(alone, tried) -> None:
    after = rules(BBAA=alone, **{"BBAA,AAAA": "violated"})
    found = find_new_deadlock(QuestionRequest(4, 1), rules(BBAA=alone), after, math.inf)
    assert (found.predictions, found.tried) == ("BBAA,AAAA", tried)


@pytest.mark.parametrize(
    ("asked", "after", "seconds", "tried", "ending"),
    [
        ({}, rules(), 9, "16 of 16", ": none has lost termination."),
        ({"labels": 1}, rules(), 9, "2 of 2", ": none has lost termination."),
        ({"predictions": "?ABC"}, rules(), 9, "28 of 28", ": none has lost termination."),
        ({}, rules(AAAA="undetermined"), 9, "16 of 16", "1 undetermined, and no other has"),
        ({}, rules("undetermined"), 9, "16 of 16", "it is undetermined whether"),
        ({}, rules(), 0, "0 of 16", "it is undetermined whether"),
        ({"nodes": 7}, rules(), math.inf, "35 of 128", ": none has"),
        ({"nodes": 7}, rules("violated"), math.inf, "18 of 128", ": none has"),
    ],
)
def test_the_answer_says_how_many_cases_were_tried(asked, after, seconds, tried, ending) -> None:
    request = QuestionRequest(**{"nodes": 4, "faults": 1} | asked)
    (line,) = find_new_deadlock(request, rules("violated"), after, seconds).as_lines()
    assert line.startswith(f"Tried {tried} fault-free case")
    assert ending in line


@pytest.mark.parametrize(
    ("before", "after", "termination", "is_tried"),
    [
        ("violated", "holds", "violated", True),
        ("violated", "holds", "undetermined", True),
        ("violated", "holds", None, True),
        ("violated", "holds", "holds", False),
        ("undetermined", "holds", "violated", False),
        ("violated", "undetermined", "violated", False),
        ("holds", "violated", "violated", False),
    ],
)
def test_when_cases_are_tried(before, after, termination, is_tried) -> None:
    def report(agreement: str) -> dict:
        verdicts = {"agreement": agreement, "termination": termination}
        return {
            "results": [
                {"property": name, "verdict": said} for name, said in verdicts.items() if said
            ]
        }

    assert Comparison(report(before), report(after)).may_hide_deadlock == is_tried


@pytest.mark.slow
def test_a_primary_that_hears_no_vote_is_no_repair(capsys) -> None:
    question = "-n 4 -f 1 --network rounds --predictions AAB?,BBB? --property agreement --first"
    readings = [f"--reading={reading}" for reading in CHANGE]
    assert main(["compare", *question.split(), *readings, "--workers=1", "--json"]) == 1
    found = json.loads(capsys.readouterr().out)["fault_free"]
    assert (found["predictions"], found["tried"], found["undetermined"]) == ("BAAA", 2, 0)
    assert main(shlex.split(found["command"])[1:]) == 1


@pytest.mark.slow
def test_a_larger_quorum_is_said_to_stop_the_nodes(capsys) -> None:
    question = (
        "-n 5 -f 1 --samples 1 --network asynchronous --faulty-nodes 0 --views 1 "
        "--property agreement --first --workers 1"
    )
    assert main(["compare", *question.split(), "--reading=quorum=intersecting"]) == 1
    text = " ".join(capsys.readouterr().out.split())
    assert "with predictions BBAAA, termination held before and is violated now" in text


@pytest.mark.slow
def test_cases_are_checked_with_the_named_rules_and_in_time(tmp_path: Path) -> None:
    shutil.copytree(CORE, tmp_path / CORE.name)
    file = tmp_path / CORE.name / "protocols" / "rules.py"
    edited = file.read_text().replace("2 * self.faults + 1", "2 * self.faults + 2")
    file.write_text(f"{edited}\nprint('holds')\n")
    case = QuestionRequest(4, 1, ("termination",), network="rounds", predictions="AAAB")
    with ComparedRules([], [tmp_path]).open_termination_check(None) as check:
        assert check(case, 100) == "violated"
    with ComparedRules([]).open_termination_check(None) as check:
        assert [check(case, 0), check(case, 100)] == ["undetermined"] * 2

"""Tests of the report of ``poqi check``, and of the files that it writes.

The lengths of the expected runs are counted by hand, in comments and docstrings.
"""

import json
import re
from pathlib import Path
from typing import TypedDict

import pytest

from poqi.checking import requests, search
from poqi.main import main
from poqi_checker.instance import QuestionError
from poqi_checker.progress import Progress

Capture = pytest.CaptureFixture[str]


class Result(TypedDict):
    property: str
    verdict: str
    vacuous: bool
    steps: int | None
    shortest: bool | None
    predictions: str | None
    byzantine: list[int] | None
    conjunct: str | None
    trace: str | None


class Answer(TypedDict):
    verdict: str
    results: list[Result]
    exhausted: str | None
    instances_finished: int
    scope: str


def ask(capsys: Capture, question: str, status: int) -> Answer:
    """Run ``poqi check --json`` with the options in ``question``, and return the answer."""
    assert main(["check", *question.split(), "--json"]) == status
    out, err = capsys.readouterr()
    assert err == ""
    answer: Answer = json.loads(out)
    return answer


@pytest.mark.slow  # Shrinks runs.
def test_five_nodes_can_be_split_by_a_faulty_primary(capsys: Capture) -> None:
    """Among five nodes, two quorums of three may overlap in the faulty primary alone."""
    command = "check --nodes 5 -f 1 --property agreement --predictions ?AABB --views 1"
    command += " --network asynchronous"
    assert main([*command.split(), "--verbose"]) == 1
    out, err = capsys.readouterr()
    assert err == ""
    assert re.search(r"\nagreement  violated  [a-z ]+, [\d,]+ states?, 20 steps", out)
    assert "agreement: violated in 20 steps, predictions ?AABB, node 0 Byzantine\n" in out
    assert out.partition("\nScope\n")[2].splitlines()[:-1] == [
        "  protocol    paper, N=5, f=1",
        "  network     asynchronous network (the paper assumes synchrony)",
        "  faults      node 0 Byzantine; arbitrary messages over 3 labels",
        "  predictions ?AABB",
        "  bounds      1 sample, 1 view per sample",
        "  searched    exhaustively: every run within these bounds",
    ]
    assert ask(capsys, command.removeprefix("check "), 1)["scope"] == (
        "Scope: every run of profile paper, N=5 with quorums for f=1, asynchronous network (the "
        "paper assumes synchrony), predictions ?AABB, node 0 Byzantine; arbitrary messages "
        "over 3 labels, 1 sample from view 0, 1 view a sample."
    )


@pytest.mark.slow  # Runs a search.
def test_the_scope_of_a_broadcast_names_no_quorum(capsys: Capture) -> None:
    answer = ask(capsys, "-n 3 -f 1 --samples 1 --profile synchronous --property agreement", 0)
    assert "N=3 with thresholds for f=1" in answer["scope"]


@pytest.mark.slow  # Runs a search.
def test_an_unchecked_final_decision_is_found_and_its_run_replays(
    capsys: Capture, tmp_path: Path
) -> None:
    path = tmp_path / "out.itf.json"
    properties = ("decided-validity", "termination", "integrity", "unanimity")
    question = (
        "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 2 "
        f"--reading check_final=no --trace {path}"
    )
    question += "".join(f" --property {name}" for name in properties)
    answer = ask(capsys, question, 1)
    assert answer["verdict"] == "violated"
    assert "profile paper, check_final=no, N=4" in answer["scope"]
    validity, termination, integrity, unanimity = answer["results"]
    # Half of the 20-step run above is enough: one node decides, and another one agrees.
    assert (validity["steps"], validity["predictions"], validity["byzantine"]) == (10, "?AAB", [0])
    # The primary sends nothing: the three honest nodes classify, and then nothing can happen.
    assert termination["steps"] == 3
    # Quorums of three among four share an honest node, which commits once per view.  A node that
    # has decided has finished its only sample, so it cannot decide again.
    assert integrity["verdict"] == "holds"
    assert (unanimity["verdict"], unanimity["vacuous"]) == ("holds", True)

    assert [result["trace"] for result in answer["results"]] == [str(path), None, None, None]
    states = json.loads(path.read_text(encoding="utf-8"))["states"]
    assert main(["trace", "replay", str(path)]) == 0
    assert "decided-validity is violated: " in capsys.readouterr().out
    assert ask(capsys, question, 1)["results"] == answer["results"]
    assert json.loads(path.read_text(encoding="utf-8"))["states"] == states, "it is repeatable"


@pytest.mark.slow  # Shrinks runs.
def test_four_of_seven_is_a_dead_zone(capsys: Capture) -> None:
    """Four nodes predict the primary's label A and three predict B, so the view never ends.

    Four votes are too few to decide A, and three are too few to reject the primary.
    """
    question = (
        "-n 7 -f 2 --network asynchronous --predictions AAAABBB --views 1 --property termination"
    )
    (result,) = ask(capsys, question, 1)["results"]
    # 7 samples, 6 proposals, 3 predictions and 18 votes against the primary arrive.
    assert (result["steps"], result["byzantine"]) == (7 + 6 + 3 + 18, [])
    assert "no honest step is left" in str(result["conjunct"])


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize(
    ("budget", "resource"), [("--max-states 3", "states"), ("--max-seconds 0.000001", "time")]
)
@pytest.mark.parametrize("engine", ["reduced", "plain"])
def test_a_budget_that_runs_out_is_neither_success_nor_failure(
    capsys: Capture, engine: str, budget: str, resource: str
) -> None:
    question = (
        "-n 4 -f 1 --network asynchronous --predictions A?AB --property agreement "
        f"--engine {engine} {budget}"
    )
    answer = ask(capsys, question, 3)
    assert answer["verdict"] == "undetermined"
    assert resource in str(answer["exhausted"])
    assert answer["instances_finished"] == 0
    assert "0 of 1 case was finished when" in answer["scope"]


@pytest.mark.slow  # Runs a search.
def test_the_output_says_if_a_run_may_not_be_a_shortest_one(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With almost no work for shorter runs, the checker cannot tell whether there is one."""
    command = (
        "check -n 6 -f 1 --network asynchronous --views 1 --predictions ?AAABB "
        "--property termination --workers 1 -v"
    )
    assert main(command.split()) == 1
    assert "not necessarily" not in capsys.readouterr().out
    monkeypatch.setattr(requests, "work_for_shortest", lambda nodes: 1)
    assert main([*command.split(), "--property", "agreement"]) == 1
    out = " ".join(capsys.readouterr().out.split())
    assert re.search(r"agreement: violated in \d+ steps \(not necessarily a shortest run\)", out)


@pytest.mark.slow
def test_violated_comes_before_undetermined(capsys: Capture) -> None:
    """One property is violated and the others are undetermined, so the answer is ``violated``."""
    question = (
        "-n 4 -f 1 --network asynchronous --profile literal --predictions ?AAB "
        "--max-states 40 --workers 1"
    )
    answer = ask(capsys, f"{question} --engine reduced", 1)
    assert answer["verdict"] == "violated"
    assert {"violated", "undetermined"} <= {result["verdict"] for result in answer["results"]}


def test_ctrl_c_ends_with_what_is_known(monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    def interrupted(self: object, progress: Progress) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("poqi_checker.progress.SearchProgress.report", interrupted)
    question = (
        "-n 4 -f 1 --network asynchronous --property agreement --workers 1 --predictions A?AB"
    )
    assert "0 of 1 case was finished when Ctrl-C" in ask(capsys, question, 3)["scope"]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("question", "expected"),
    [
        (
            "-n 5 -f 1 --network asynchronous --predictions ??AAA --property agreement",
            "2 nodes are faulty, but the",
        ),
        (
            "-n 5 -f 3 --samples 1 --network asynchronous --property agreement",
            "a quorum is 7 nodes, but there are only 5: no node can",
        ),
        (
            "-n 3 -f 1 --samples 1 --profile hardened --property unanimity --max-seconds 1",
            "4 nodes are needed to tolerate 1",
        ),
        ("-n 4 -f 1 --network asynchronous --property agreement --samples 1", ""),
    ],
)
def test_a_question_whose_answer_says_little_gets_a_warning(
    capsys: Capture, question: str, expected: str
) -> None:
    main(["check", *question.split(), "--max-states", "100"])
    printed = capsys.readouterr().err
    assert expected in printed
    assert bool(expected) == bool(printed)


@pytest.mark.slow  # Runs a search.
def test_the_scope_says_which_labels_the_adversary_has(capsys: Capture) -> None:
    """With the pattern ``?AC``, faulty nodes can also use B, which no honest node predicts."""
    question = "-n 3 -f 1 --network asynchronous --views 1 --property integrity --predictions"
    assert "over 3 labels" in ask(capsys, f"{question} ?AB", 0)["scope"]
    assert "over 4 labels" in ask(capsys, f"{question} ?AC", 0)["scope"]


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("-f 1", "--nodes"),
        ("-n 4 -f 1 --stolen 0", "--stolen applies only to a membership change"),
        ("-n 4 -f 1 --trace nowhere/run.json", "there is no folder nowhere"),
        ("protocol.py --profile hardened", "--profile"),
    ],
)
def test_misuse_is_told_before_any_search(options, error, capsys, monkeypatch) -> None:
    monkeypatch.delattr(search, "answer")
    assert main(["check", *options.split()]) == 2
    assert error in capsys.readouterr().err


@pytest.mark.parametrize(
    ("names", "shows_runs"), [("agreement", True), ("agreement,integrity", False)]
)
def test_a_run_is_made_ready_to_show_for_a_single_property(names, shows_runs, monkeypatch) -> None:
    def answer(question, limits, report):
        assert limits.shows_runs == shows_runs
        raise QuestionError("that will do")

    monkeypatch.setattr(search, "answer", answer)
    assert main(["check", "-n", "4", "-f", "1", "--property", names]) == 2

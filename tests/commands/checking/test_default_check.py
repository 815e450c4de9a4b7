"""The default check leads with the paper's four properties, and a verdict has one wording."""

import json
import pickle
import re
import shlex
from dataclasses import replace

import pytest
from poqi.checking.paper_question import question_of_the_paper

import poqi
import poqi_traces
from poqi.checking import default_check
from poqi.checking.requests import CheckRequest
from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi.options.search import read_check
from poqi_checker.answer import answer
from poqi_checker.budget import Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.verdicts import unanswered
from poqi_checker.question import Question, properties_named
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import PROFILES

TWO_NODES = "-n 2 -f 0 --workers 1"
"""Each of two nodes is a quorum by itself, so they disagree; but both decide."""


@pytest.fixture(autouse=True)
def wide_screen(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")


@pytest.fixture
def only_termination(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ask only termination beside the four properties, so that nothing else is violated."""
    build = CheckRequest.build_question
    asked = properties_named(["termination"])
    monkeypatch.setattr(
        CheckRequest, "build_question", lambda request: replace(build(request), properties=asked)
    )


def checked(options: str, capsys) -> tuple[int, str]:
    status = main(["check", *shlex.split(options)])
    return status, capsys.readouterr().out


def verdict_lines(text: str) -> list[tuple[str, str]]:
    """Return ``(name, wording)`` for the lines of the properties."""
    rows = re.findall(r"^([a-z-]+)  +(\S.*)", text, re.M)
    return [(name, " ".join(wording.split())) for name, wording in rows]


@pytest.mark.parametrize(
    ("options", "is_default"),
    [
        ("", True),
        ("--profile literal --reading quorum=majority --json --first --trace t --verbose", True),
        ("--workers 1 --max-seconds 1 --max-states 1 --max-memory 1", True),
        *(
            (options, False)
            for options in (
                *("--property agreement", "--samples 1", "--network asynchronous", "--views 1"),
                *("--predictions ?AAB", "--faulty-nodes 0", "--fault none", "--labels 2"),
                *("--engine plain", "--ray", "--adversary-labels 2"),
            )
        ),
    ],
)
def test_a_check_is_default_if_it_names_only_a_protocol(options: str, is_default: bool) -> None:
    arguments = arguments_of("check", f"-n 4 -f 1 {options}".split())
    assert read_check(arguments).is_default == is_default


@pytest.mark.parametrize("profile", PROFILES)
def test_only_hardened_is_asked_without_rounds(profile: str) -> None:
    question = question_of_the_paper(4, 1, PROFILES[profile])
    assert question.network == ("asynchronous" if profile == "hardened" else "rounds")
    assert question.samples == 2
    assert tuple(entry.name for entry in question.properties) == OF_THE_PAPER


@pytest.mark.slow  # Runs a search.
def test_the_four_lead_with_the_verdicts_of_their_own_question(capsys) -> None:
    status, text = checked(TWO_NODES, capsys)
    assert status == 1
    assert text.splitlines()[3] == "lock-step rounds; 2 samples, 2 views each, 2 labels"
    lines = verdict_lines(text)
    assert [name for name, _ in lines[:5]] == [*OF_THE_PAPER, "total-order-strict"]
    assert "also with 1 sample" in lines[1][1]
    assert re.fullmatch(r"holds [a-z ]+, [\d,]+ states", dict(lines)["integrity"])
    assert "not checked" not in text
    report = json.loads(checked(f"{TWO_NODES} --json", capsys)[1])
    four = report["four_properties"]["results"]
    assert [row["verdict"] for row in four] == [wording.split()[0] for _, wording in lines[:4]]
    named = f"{TWO_NODES} --samples 2 --network rounds --property {','.join(OF_THE_PAPER)} --first"
    alone = json.loads(checked(f"{named} --json", capsys)[1])["results"]
    assert [row["verdict"] for row in four] == [row["verdict"] for row in alone]
    assert [row["verdict"] for row in four] == ["holds", "violated", "holds", "violated"]
    verbose = checked(f"{TWO_NODES} --verbose", capsys)[1]
    commands = re.findall(r"^agreement: violated.*\n(.*)", verbose, re.M)
    assert ["--network rounds" in command for command in commands] == [True, False]
    for command in commands:
        _, shown = checked(f"{command.removeprefix('  poqi check')} --workers 1", capsys)
        assert shown.startswith("agreement is violated after")


@pytest.mark.slow  # Runs a search.
def test_the_released_fields_are_about_one_sample_as_before(capsys) -> None:
    plain = json.loads(checked(f"{TWO_NODES} --json", capsys)[1])
    before = json.loads(checked(f"{TWO_NODES} --network asynchronous --json", capsys)[1])
    assert plain.keys() - before.keys() == {"four_properties", "heading"}
    released = before.keys() - {"seconds", "limits"}
    assert {name: plain[name] for name in released} == {name: before[name] for name in released}


@pytest.mark.slow  # Runs a search.
def test_a_violation_of_the_four_alone_fails_the_check(only_termination, tmp_path, capsys) -> None:
    file = tmp_path / "run.json"
    status, text = checked(f"{TWO_NODES} --json --trace {file}", capsys)
    report = json.loads(text)
    assert (status, report["verdict"]) == (1, "holds")
    assert report["four_properties"]["results"][1]["trace"] == str(file)
    trace = poqi_traces.read(file)
    assert (trace.violation.property, trace.run.network) == ("agreement", "rounds")
    with pytest.warns(UserWarning, match="samples=2"):
        result = pickle.loads(pickle.dumps(poqi.check(2, 0)))
    assert (result.holds, bool(result), result.verdicts) == (False, False, {"termination": "holds"})
    assert result.counterexample.trace.violation.property == "agreement"
    assert repr(result).startswith("<CheckResult violated: agreement (2 samples), total-order (2")
    assert repr(result).endswith("; holds for one sample: termination>")
    assert [name for name, _ in verdict_lines(str(result))] == [*OF_THE_PAPER, "termination"]
    assert result.descriptions["validity"].startswith("holds (by the network's assumption")


@pytest.mark.slow  # Runs a search.
def test_the_four_are_finished_beyond_their_share_of_work(monkeypatch, capsys) -> None:
    monkeypatch.setattr(default_check, "MOST_STATES", 1)
    status, text = checked("-n 3 -f 0 --reading quorum=majority --workers 2", capsys)
    words = [wording.split()[0] for _, wording in verdict_lines(text)[1:4]]
    assert (status, words) == (0, ["holds"] * 3)


@pytest.mark.slow  # Runs a search.
def test_the_users_limit_also_ends_the_four_and_a_refusal_of_theirs_is_none(capsys) -> None:
    status, text = checked(f"{TWO_NODES} --max-seconds 0.000001", capsys)
    assert (status, verdict_lines(text)[1][1]) == (3, "undetermined the time was up")
    status, text = checked(
        f"{TWO_NODES} --reading conflict_after=501 --max-seconds 0.000001", capsys
    )
    assert status == 3
    assert verdict_lines(text)[1] == ("agreement", "not checked the question is too large")
    assert "note: with 2 samples, the question spans 1002 views" in text


@pytest.mark.slow
def test_ctrl_c_in_the_four_ends_a_python_program(only_termination, monkeypatch) -> None:
    monkeypatch.setattr(
        default_check, "answer", lambda asked, *_: unanswered(asked, Resource.CTRL_C)
    )
    with pytest.raises(KeyboardInterrupt):
        poqi.check(2, 0)


@pytest.mark.slow
def test_synchronous_is_checked_in_rounds_unless_a_network_is_named(capsys) -> None:
    options = "-n 3 -f 1 --profile synchronous --workers 1 --max-seconds 0.000001"
    status, text = checked(options, capsys)
    assert status == 3
    assert "\nlock-step rounds; 1 sample, 2 labels" in text
    assert checked(f"{options} --network asynchronous", capsys)[0] == 2


@pytest.mark.slow  # Runs a search.
def test_verbose_has_the_audit_and_the_first_screen_what_limits_a_holds(capsys) -> None:
    _, first = checked(TWO_NODES, capsys)
    _, verbose = checked(f"{TWO_NODES} --verbose", capsys)
    for audit in "\n  searched ", "\n  trusted ", " cases ", "\n  poqi check ":
        assert (audit in first, audit in verbose) == (False, True), audit
    assert verbose.count("\nScope\n") == 2
    few, more = (
        [(name, words.split()[0]) for name, words in verdict_lines(text)]
        for text in (first, verbose)
    )
    assert {*few} <= {*more}
    assert len(few) < len(more)
    assert first.count("--verbose") == first.count("only tested; --verbose lists them.\n") == 1
    assert ["ignored messages stay ignored" in text for text in (first, verbose)] == [False, True]


@pytest.mark.slow
def test_a_verdict_has_the_same_words_everywhere(capsys) -> None:
    names = "agreement,integrity,termination"
    options = f"-n 4 -f 1 --predictions ?AAB --views 1 --property {names} --workers 1"
    lines = verdict_lines(checked(options, capsys)[1])
    rows = json.loads(checked(f"{options} --json", capsys)[1])["results"]
    result = poqi.check(4, 1, names, predictions="?AAB", views=1)
    assert lines == verdict_lines(str(result))
    assert result.descriptions == {row["property"]: row["description"] for row in rows}
    summaries = ["holds for one sample and 1 view", "vacuous", "violated in 3 steps"]
    assert [row["summary"] for row in rows] == summaries
    assert "1 sample, 1 view, predictions ?AAB" in result._repr_html_()
    asked = properties_named([names])
    question = Question(
        4, 1, predictions=parse_patterns("?AAB"), views=1, properties=asked, network="asynchronous"
    )
    assert repr(answer(question)).split()[1:] == repr(result).split()[1:]
    assert repr(result) == (
        f"<CheckResult violated: termination; {summaries[0]}: agreement; vacuous: integrity>"
    )


@pytest.mark.slow  # Runs a search.
def test_hardened_has_four_verdicts_after_a_third_of_the_random_runs(monkeypatch, capsys) -> None:
    monkeypatch.setattr(Effort, "usual_runs", 9)
    options = "-n 4 -f 1 --profile hardened --workers 1 --verbose"
    status, text = checked(options, capsys)
    assert status == 0
    lines = verdict_lines(text)
    assert lines[0][1].startswith("vacuous no node broadcasts")
    assert lines[1:4] == [(name, "holds for 2 samples proof (z3)") for name in OF_THE_PAPER[1:]]
    assert re.findall(r"(\d+) random runs", text) == ["4", "9"]


def test_ctrl_c_during_the_four_reaches_the_caller(monkeypatch):
    def stopped(question, *_):
        return unanswered(question, Resource.CTRL_C)

    monkeypatch.setattr(default_check, "answer", stopped)
    monkeypatch.setattr("poqi.checking.question_report.failure_notes", lambda *_: ())
    with pytest.raises(KeyboardInterrupt):
        poqi.check(4, 1)

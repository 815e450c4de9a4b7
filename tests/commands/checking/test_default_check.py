"""The default check has one table, led by the paper's four, and a verdict has one wording."""

import json
import pickle
import re
import shlex
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi.checking import search
from poqi.checking.verdicts import build_verdict
from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi.options.search import read_check
from poqi_checker.answer import answer
from poqi_checker.budget import Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.verdicts import unanswered
from poqi_checker.question import Question, properties_named
from poqi_core.properties import OF_THE_PAPER
from poqi_core.protocols import published
from tests.checker.helpers.edited_functions import edit

TWO_NODES = "-n 2 -f 0 --workers 1"
"""Each of two nodes is a quorum by itself, so they disagree."""


@pytest.fixture(autouse=True)
def wide_screen(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")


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
                *("--engine plain", "--adversary-labels 2"),
            )
        ),
    ],
)
def test_a_check_is_default_if_it_names_only_a_protocol(options: str, is_default: bool) -> None:
    arguments = arguments_of("check", f"-n 4 -f 1 {options}".split())
    assert read_check(arguments).is_default == is_default


@pytest.mark.slow  # Runs a search.
def test_the_four_lead_the_one_table(capsys) -> None:
    status, text = checked(TWO_NODES, capsys)
    assert status == 1
    assert text.splitlines()[0].endswith("lock-step rounds; 2 samples, 2 views each, 2 labels")
    lines = verdict_lines(text)
    assert [name for name, _ in lines[:5]] == [*OF_THE_PAPER, "total-order-strict"]
    assert len(dict(lines)) == len(lines)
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
    (command,) = re.findall(r"^agreement: violated.*\n(.*)", verbose, re.M)
    _, shown = checked(f"{command.removeprefix('  poqi check')} --workers 1", capsys)
    assert shown.startswith("agreement is violated after")


@pytest.mark.slow  # Runs a search.
def test_the_default_check_has_the_fields_of_its_stated_question_and_the_four(capsys) -> None:
    plain = json.loads(checked(f"{TWO_NODES} --json", capsys)[1])
    stated = json.loads(checked(f"{TWO_NODES} --samples 2 --network rounds --json", capsys)[1])
    assert plain.keys() - stated.keys() == {"four_properties", "heading"}
    shared = stated.keys() - {"seconds"}
    assert {name: plain[name] for name in shared} == {name: stated[name] for name in shared}
    assert all(row in plain["results"] for row in plain["four_properties"]["results"])
    assert plain["schema"] == 3


@pytest.mark.slow  # Runs a search.
def test_the_first_violation_of_the_four_is_the_counterexample(tmp_path, capsys) -> None:
    file = tmp_path / "run.json"
    status, text = checked(f"{TWO_NODES} --json --trace {file}", capsys)
    report = json.loads(text)
    assert (status, report["verdict"]) == (1, "violated")
    assert report["four_properties"]["results"][1]["trace"] == str(file)
    trace = poqi_traces.read(file)
    assert (trace.violation.property, trace.run.network) == ("agreement", "rounds")
    result = pickle.loads(pickle.dumps(poqi.check(2, 0)))
    assert (result.holds, bool(result)) == (False, False)
    assert result.counterexample.trace.violation.property == "agreement"
    assert repr(result).startswith("<CheckResult violated: agreement, total-order, ")
    assert tuple(result.four_properties.verdicts) == OF_THE_PAPER
    assert result.four_properties.verdicts.items() <= result.verdicts.items()
    assert result.heading == report["heading"]
    assert result.descriptions["validity"].startswith("holds (by the network's assumption")


@pytest.mark.slow  # Runs a search.
def test_the_users_limit_ends_the_default_check(capsys) -> None:
    status, text = checked(f"{TWO_NODES} --max-seconds 0.000001", capsys)
    assert (status, verdict_lines(text)[1][1]) == (3, "undetermined the time was up")
    assert poqi.check(2, 0, max_seconds=0).four_properties.holds is None


@pytest.mark.slow
def test_synchronous_is_checked_in_rounds_unless_a_network_is_named(capsys) -> None:
    options = "-n 3 -f 1 --profile synchronous --workers 1 --max-seconds 0.000001"
    status, text = checked(options, capsys)
    assert status == 3
    assert "lock-step rounds; 2 samples, 2 labels" in text
    assert checked(f"{options} --network asynchronous", capsys)[0] == 2


@pytest.mark.slow  # Runs a search.
def test_verbose_has_the_audit_and_the_first_screen_what_limits_a_holds(capsys, monkeypatch):
    proof = "poqi_checker.poqi_protocol.planner.all_cases.prove_integrity"
    monkeypatch.setattr(proof, lambda config: "it needs a search")
    _, first = checked(TWO_NODES, capsys)
    _, verbose = checked(f"{TWO_NODES} --verbose", capsys)
    for audit in "\n  searched ", "\n  trusted ", " cases ", "\n  poqi check ":
        assert (audit in first, audit in verbose) == (False, True), audit
    assert verbose.count("\nScope\n") == 1
    few, more = (
        [(name, words.split()[0]) for name, words in verdict_lines(text)]
        for text in (first, verbose)
    )
    assert few == more
    assert first.count("--verbose") == first.count("only tested; --verbose lists them.\n") == 1
    assert ["labels can be renamed" in text for text in (first, verbose)] == [False, True]


@pytest.mark.slow
def test_a_verdict_has_the_same_words_everywhere(capsys) -> None:
    names = "agreement,integrity,termination"
    case = "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 1"
    options = f"{case} --property {names} --workers 1"
    lines = verdict_lines(checked(options, capsys)[1])
    rows = json.loads(checked(f"{options} --json", capsys)[1])["results"]
    result = poqi.check(4, 1, names, network="asynchronous", predictions="?AAB", views=1)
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


@pytest.mark.slow  # Runs a proof.
def test_hardened_is_proved_and_then_tested_in_one_series_of_runs(monkeypatch, capsys) -> None:
    monkeypatch.setattr(Effort, "usual_runs", 9)
    status, text = checked("-n 4 -f 1 --profile hardened --workers 1 --verbose", capsys)
    assert status == 0
    lines = verdict_lines(text)
    assert lines[0][1].startswith("vacuous no node broadcasts")
    assert lines[1:4] == [(name, "holds proof (z3)") for name in OF_THE_PAPER[1:]]
    assert re.findall(r"(\d+) random runs", text) == ["9"]


def test_ctrl_c_reaches_the_caller(monkeypatch):
    monkeypatch.setattr(search, "answer", lambda asked, *_: unanswered(asked, Resource.CTRL_C))
    monkeypatch.setattr("poqi.checking.question_report.failure_notes", lambda *_: ())
    with pytest.raises(KeyboardInterrupt):
        poqi.check(4, 1)


@pytest.mark.parametrize("other", [{"reason": "no proof"}, {"beyond": True}])
def test_a_limit_is_not_blamed_for_what_has_another_reason(other) -> None:
    question = Question(4, 1)
    answer = unanswered(question, Resource.CASES)
    assert build_verdict(question, answer, answer.results[1]).stopped_by is Resource.CASES
    assert build_verdict(question, answer, replace(answer.results[1], **other)).stopped_by is None


def test_a_trace_that_cannot_be_written_is_refused_before_the_search(tmp_path, monkeypatch, capsys):
    monkeypatch.delattr(search, "answer")
    assert main(["check", "-n", "4", "-f", "1", "--trace", str(tmp_path / "no" / "run.json")]) == 2
    assert "there is no folder" in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize(("reading", "warns"), [("other_view=vote", True), ("reward=set", False)])
def test_votes_on_other_views_get_a_warning_before_the_search(reading, warns, monkeypatch, capsys):
    warnings = []

    def answer(question, *_):
        warnings.append(capsys.readouterr().err)
        return unanswered(question, Resource.STATES)

    monkeypatch.setattr(search, "answer", answer)
    monkeypatch.setattr("poqi.checking.question_report.failure_notes", lambda *_: ())
    checked(f"-n 4 -f 1 --reading {reading}", capsys)
    assert ["may stay undetermined" in said for said in warnings] == [warns]


@pytest.mark.slow  # Checks edited rules.
def test_no_search_comes_before_the_random_runs(monkeypatch, capsys) -> None:
    """A node follows a richer primary, which rules out the search by views."""
    follows = (
        "if node.state.rewards[node.primary] > node.reward:\n"
        "        node.state = node.state._replace(prediction=(own := message.label))\n"
        "    agrees = "
    )
    edit(monkeypatch, published, "on_preprepare", "agrees = ", follows)

    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(InstanceSweep, "_search_until_change", interrupt)
    found = json.loads(checked("-n 4 -f 1 --workers 1 --json", capsys)[1])
    verdicts = {one["property"]: one["verdict"] for one in found["results"]}
    assert verdicts["decided-validity"] == found["four_properties"]["verdict"] == "violated"

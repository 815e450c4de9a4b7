"""The text, JSON and exit status of the reports on answers that are made up."""

import json
from collections import Counter
from dataclasses import replace

import pytest

from poqi.checking import question_report
from poqi.checking.custom_report import CustomSimulationReport
from poqi.checking.gaps import find_gaps
from poqi.checking.plain_check import PlainReport
from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.report import AUDIT, print_report
from poqi.checking.scope import Scope
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict


@pytest.fixture(autouse=True)
def wide_screen_and_no_notes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.


def made_up(verdicts: str, samples: int = 1, stop: Resource | None = None) -> QuestionReport:
    """Return a report with ``verdicts`` such as ``agreement=holds integrity=vacuous``."""
    by_name = dict(pair.split("=") for pair in verdicts.split())
    question = Question(4, 1, samples=samples, properties=properties_named(by_name))
    results = tuple(
        PropertyResult(name, Verdict.HOLDS, vacuous=True, reason="too few", needs_samples=True)
        if verdict == "vacuous"
        else PropertyResult(name, Verdict(verdict))
        for name, verdict in by_name.items()
    )
    answer = replace(unanswered(question, stop), results=results)
    return build_report(Scope("paper", question, answer), find_gaps("paper", question))


def test_the_papers_properties_come_first_and_share_the_commands_for_more() -> None:
    report = made_up("unanimity=holds integrity=vacuous agreement=holds")
    lines = report.as_text(is_verbose=False).splitlines()
    assert [line.split()[:2] for line in lines[:4]] == [
        ["validity", "not"],
        ["agreement", "holds"],
        ["integrity", "vacuous:"],
        ["unanimity", "holds"],
    ]
    assert lines[4:11] == [
        "",
        "for a verdict on validity:",
        "  poqi check -n 4 -f 1 --network rounds --property validity",
        "for a verdict on agreement, integrity and unanimity with two samples:",
        "  poqi check -n 4 -f 1 --samples 2 --property agreement,integrity,unanimity",
        "for a verdict on agreement and unanimity with 3 labels:",
        "  poqi check -n 4 -f 1 --labels 3 --property agreement,unanimity",
    ]
    assert lines[-1] == f"--verbose adds {AUDIT}."
    fields = report.as_json(None)
    assert [group["command"] for group in fields["follow_ups"]] == [
        lines[8].strip(),
        lines[10].strip(),
    ]
    commands = [row["command"] for row in (*fields["unchecked"], *fields["results"])]
    assert commands == [
        lines[6].strip(),
        None,
        "poqi check -n 4 -f 1 --samples 2 --property integrity",
        None,
    ]


def test_a_long_verdict_goes_on_below_its_beginning(monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    lines = made_up("agreement=holds").as_text(is_verbose=False).splitlines()
    assert lines[1].startswith(f"{' ' * 11}arrives in a fair run")


@pytest.mark.parametrize(
    ("two", "one", "is_shown"),
    [
        ("violated", "holds", False),
        ("holds", "violated", True),
        ("undetermined", "holds", True),
        ("undetermined", "vacuous", False),
    ],
)
def test_a_line_for_one_sample_is_shown_only_if_it_adds_to_the_four(two, one, is_shown) -> None:
    four = made_up(f"agreement={two}", samples=2)
    report = PlainReport(four, made_up(f"agreement={one} unanimity=holds"))
    first, verbose = (report.as_text(is_verbose=flag) for flag in (False, True))
    assert [text.count("\nagreement  ") for text in (first, verbose)] == [1 + is_shown, 2]
    assert [text.count("\nScope\n") for text in (first, verbose)] == [1, 2]
    assert "\nunanimity  holds" in first


@pytest.mark.parametrize(("two", "is_shown"), [("violated", False), ("holds", True)])
def test_a_random_violation_is_shown_unless_the_four_have_one(two: str, is_shown: bool) -> None:
    runs = made_up("agreement=violated", samples=2).scope.answer
    usual = build_report(made_up("agreement=holds unanimity=holds").scope, (), runs)
    text = PlainReport(made_up(f"agreement={two}", samples=2), usual).as_text(is_verbose=False)
    assert text.count("but violated in a random run with two samples") == is_shown
    assert ("--samples 2 --property agreement,unanimity\n" in text) == is_shown
    assert ("--samples 2 --labels 3 --property agreement\n" in text) == (two == "holds")


@pytest.mark.parametrize(
    ("verdict", "status"), [(Verdict.HOLDS, 0), (Verdict.VIOLATED, 1), (Verdict.UNDETERMINED, 3)]
)
def test_the_four_count_for_the_status(verdict: Verdict, status: int, capsys) -> None:
    report = PlainReport(made_up(f"agreement={verdict.value}", 2), made_up("unanimity=holds"))
    assert print_report(report, None, as_json=True) == status
    fields = json.loads(capsys.readouterr().out)
    assert (fields["verdict"], fields["four_properties"]["verdict"]) == ("holds", verdict.value)


def test_ctrl_c_in_either_question_interrupts_the_plain_check() -> None:
    whole, cut = (made_up("agreement=holds", stop=stop) for stop in (None, Resource.CTRL_C))
    pairs = (whole, whole), (whole, cut), (cut, whole)
    assert [PlainReport(*pair).is_interrupted for pair in pairs] == [False, True, True]
    assert replace(whole, second_sample=cut.scope.answer).is_interrupted


def test_an_old_trace_file_is_not_mistaken_for_a_new_one(tmp_path, capsys) -> None:
    report = CustomSimulationReport("mine.py", None, 3, 7, Counter(idle=0, ticks=1200), ["slow"])
    file = tmp_path / "run.json"
    assert print_report(report, file, as_json=False) == 3
    out, err = capsys.readouterr()
    assert [line.strip() for line in out.splitlines()] == [
        "1,200  ticks",
        "never  idle",
        "note: slow",
        "",
        "no violation in 3 random runs of seed 7, which proves nothing",
    ]
    assert (err, file.exists()) == ("", False)
    file.touch()
    print_report(report, file, as_json=False)
    assert "is from an earlier run" in capsys.readouterr().err

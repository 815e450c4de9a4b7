"""The text, JSON and exit status of the reports on answers that are made up."""

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

import poqi_traces
from poqi.checking import question_report
from poqi.checking.custom_report import CustomSimulationReport
from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.report import print_report
from poqi.checking.scope import Scope
from poqi.comparing.four_properties import PaperComparison
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.omitted import judge_omitted
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from tests.traces.test_examples import FOLDER

ONE_SAMPLE = "-n 4 -f 1 --samples 1 --network asynchronous"
TWO_SAMPLES = "poqi check -n 4 -f 1 --samples 2 --network asynchronous"


@pytest.fixture(autouse=True)
def wide_screen_and_no_notes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.


def made_up(
    verdicts: str, samples: int = 1, stop: Resource | None = None, method=None
) -> QuestionReport:
    """Return a report with ``verdicts`` such as ``agreement=holds integrity=vacuous``."""
    by_name = dict(pair.split("=") for pair in verdicts.split())
    question = Question(
        4, 1, samples=samples, properties=properties_named(by_name), network="asynchronous"
    )
    results = tuple(
        PropertyResult(name, Verdict.HOLDS, vacuous=True, reason="too few", needs_samples=True)
        if verdict == "vacuous"
        else PropertyResult(name, Verdict(verdict))
        for name, verdict in by_name.items()
    )
    results = tuple(replace(one, method=method) if one else one for one in results)
    answer = replace(unanswered(question, stop), results=results)
    return build_report(Scope("paper", question, answer), judge_omitted(question))


def test_the_papers_properties_come_first_and_share_the_commands_for_more() -> None:
    report = made_up("unanimity=holds integrity=vacuous agreement=holds")
    assert report.as_text(is_verbose=False).splitlines() == [
        "paper, N=4, f=1, asynchronous network; 1 sample, 4 views, 2 labels",
        "1 Byzantine node, any of the 4; arbitrary messages over 3 labels at most",
        "",
        "validity   holds    assumed: reliable links",
        "agreement  holds",
        "integrity  vacuous  too few",
        "unanimity  holds",
        "",
        "for a verdict on integrity with two samples:",
        f"  {TWO_SAMPLES} --property integrity",
        "Terms: vacuous = holds trivially.",
        "--verbose has details.",
        "3 hold, 1 vacuous.",
    ]
    lines = report.as_text(is_verbose=True).splitlines()
    assert lines[8:12] == [
        "for a verdict on agreement, integrity and unanimity with two samples:",
        f"  {TWO_SAMPLES} --property agreement,integrity,unanimity",
        "for a verdict on agreement and unanimity with 3 labels:",
        "  poqi check -n 4 -f 1 --samples 1 --labels 3 --network asynchronous "
        "--property agreement,unanimity",
    ]
    fields = report.as_json(None)
    assert [f"  {group['command']}" for group in fields["follow_ups"]] == [lines[9], lines[11]]
    assert fields["unchecked"] == []
    assert {row["property"]: row["command"] for row in fields["results"]} == {
        "validity": None,
        "agreement": None,
        "integrity": f"{TWO_SAMPLES} --property integrity",
        "unanimity": None,
    }


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("verdict", "status"), [("holds", 0), ("violated", 1), ("undetermined", 3)]
)
@pytest.mark.parametrize("name", ["agreement", "unanimity"])
def test_each_line_counts_for_the_status_and_the_four_are_a_part(name, verdict, status, capsys):
    report = replace(made_up(f"integrity=holds {name}={verdict}", 2), is_default=True)
    assert print_report(report, None, as_json=True) == status
    fields = json.loads(capsys.readouterr().out)
    assert fields["verdict"] == verdict
    assert fields["four_properties"]["verdict"] == (verdict if name == "agreement" else "holds")


def test_only_ctrl_c_interrupts_a_check() -> None:
    stops = None, Resource.SECONDS, Resource.CTRL_C
    reports = (made_up("agreement=holds", stop=stop) for stop in stops)
    assert [report.is_interrupted for report in reports] == [False, False, True]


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
    assert (err, file.exists()) == (f"no counterexample was found; {file} was not written\n", False)
    file.touch()
    print_report(report, file, as_json=False)
    assert "is from an earlier run" in capsys.readouterr().err


def test_validity_has_one_line_also_if_it_was_asked() -> None:
    text = made_up("validity=holds agreement=holds").as_text(is_verbose=False)
    assert text.count("\nvalidity  ") == 1


@pytest.mark.parametrize(
    ("file", "pointer"),
    [
        (None, " --trace FILE saves the counterexample to agreement."),
        (Path("run.json"), " Counterexample to agreement: poqi show run.json"),
        (Path("-"), ""),
    ],
)
def test_the_last_line_leads_to_the_counterexample_unless_it_is_printed(file, pointer) -> None:
    report = made_up("agreement=violated")
    trace = poqi_traces.read(FOLDER / "lying-primary.itf.json")
    verdicts = [replace(report.verdicts[0], trace=trace), *report.verdicts[1:]]
    text = replace(report, verdicts=verdicts).as_text(file, is_verbose=False)
    assert text.splitlines()[-1] == f"1 violated, 1 holds.{pointer}"


def test_a_check_advises_on_what_a_limit_has_left_open() -> None:
    report = made_up("unanimity=undetermined agreement=holds", stop=Resource.SECONDS)
    text = report.as_text(is_verbose=False)
    assert (
        f"on unanimity without a limit:\n  poqi check {ONE_SAMPLE} --property unanimity\n" in text
    )
    assert "--property agreement" not in text


def test_too_many_cases_lead_to_random_runs_and_verbose_tells_the_effort() -> None:
    report = made_up("agreement=undetermined", stop=Resource.CASES)
    first, verbose = (report.as_text(is_verbose=flag) for flag in (False, True))
    assert f"to try agreement in random runs:\n  poqi simulate {ONE_SAMPLE} --property" in first
    assert ["0 of 16 cases searched" in text for text in (first, verbose)] == [False, True]


def test_the_limits_in_json_name_premises_once_a_property_holds() -> None:
    for agreement, has_limit in ("holds", True), ("undetermined", False):
        verdicts = f"agreement={agreement} integrity=undetermined"
        report = made_up(verdicts, 2, method=CheckMethod.SINGLE_VIEWS)
        assert ("only tested" in report.as_json(None)["limits"]) == has_limit


@pytest.mark.slow
@pytest.mark.parametrize(("width", "has_meanings"), [(80, True), (81, False)])
def test_the_comparison_with_the_paper_gives_meanings_if_they_fit(width, has_meanings) -> None:
    def lines(bounds: str) -> list[str]:
        scope = made_up("agreement=holds", 2).scope
        result = PropertyResult("agreement", Verdict.HOLDS, bounds=bounds)
        longer = replace(scope, answer=replace(scope.answer, results=(result,)))
        return PaperComparison(longer, scope).as_text(is_verbose=False).splitlines()

    def row(bounds: str) -> str:
        return next(line for line in lines(bounds) if line.startswith("agreement  "))

    meaning = "honest nodes decide the same label"
    assert row("x" * 9).endswith(meaning)
    assert row("x" * (9 + width - len(row("x" * 9)))).endswith(meaning) == has_meanings


def test_the_comparison_with_the_paper_says_what_validity_assumes() -> None:
    scope = made_up("validity=holds", 2).scope
    result = PropertyResult("validity", Verdict.HOLDS, method=CheckMethod.ASSUMED, reason="links")
    assumed = replace(scope, answer=replace(scope.answer, results=(result,)))
    text = PaperComparison(assumed, scope).as_text(is_verbose=False)
    assert "\nvalidity: holds; assumed: reliable links.\n" in text

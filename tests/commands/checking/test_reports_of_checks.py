"""The text, JSON and exit status of the reports on answers that are made up."""

import json
import re
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
from poqi.checking.default_report import DefaultReport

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


def plain(four: QuestionReport, usual: QuestionReport) -> DefaultReport:
    return DefaultReport(**vars(usual), four=four)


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
        "  poqi check -n 4 -f 1 --samples 2 --property integrity",
        "Terms: vacuous = holds trivially.",
        "--verbose has details.",
        "3 hold, 1 vacuous.",
    ]
    lines = report.as_text(is_verbose=True).splitlines()
    assert lines[8:12] == [
        "for a verdict on agreement, integrity and unanimity with two samples:",
        "  poqi check -n 4 -f 1 --samples 2 --property agreement,integrity,unanimity",
        "for a verdict on agreement and unanimity with 3 labels:",
        "  poqi check -n 4 -f 1 --labels 3 --property agreement,unanimity",
    ]
    fields = report.as_json(None)
    assert [f"  {group['command']}" for group in fields["follow_ups"]] == [lines[9], lines[11]]
    assert [row["command"] for row in (*fields["unchecked"], *fields["results"])] == [
        "poqi check -n 4 -f 1 --property validity",
        None,
        "poqi check -n 4 -f 1 --samples 2 --property integrity",
        None,
    ]


@pytest.mark.parametrize(
    ("two", "one", "is_shown"),
    [
        ("violated", "holds", False),
        ("violated", "violated", False),
        ("holds", "violated", True),
        ("holds", "undetermined", True),
        ("undetermined", "holds", True),
        ("undetermined", "vacuous", False),
        ("undetermined", "undetermined", False),
    ],
)
def test_a_line_for_one_sample_is_shown_only_if_it_adds_to_the_four(two, one, is_shown) -> None:
    report = plain(made_up(f"agreement={two}", 2), made_up(f"agreement={one} unanimity=holds"))
    first, verbose = (report.as_text(is_verbose=flag) for flag in (False, True))
    assert [text.count("\nagreement  ") for text in (first, verbose)] == [1 + is_shown, 2]
    assert [text.count("\nScope\n") for text in (first, verbose)] == [0, 2]
    assert ("also with 1 sample" in first) == (two == one == "violated")
    assert "\nunanimity  holds" in first
    assert report.overturned == ["agreement"] * ((two, one) == ("violated", "holds"))


@pytest.mark.parametrize("is_verbose", [False, True])
@pytest.mark.parametrize("one", ["holds", "violated", "undetermined"])
@pytest.mark.parametrize("two", ["holds", "violated", "undetermined"])
def test_a_property_in_both_groups_has_no_bare_holds(two, one, is_verbose) -> None:
    report = plain(made_up(f"agreement={two}", 2), made_up(f"agreement={one} unanimity=holds"))
    text = report.as_text(is_verbose=is_verbose)
    upper, *lower = re.findall(r"^agreement  (\w+(?: for \d samples?)?)", text, re.M)
    assert upper == ("holds for 2 samples" if lower and two == "holds" else two)
    assert lower in ([], ["holds for 1 sample" if one == "holds" else one])
    assert "\nunanimity  holds\n" in text


@pytest.mark.parametrize(("two", "is_shown"), [("violated", False), ("holds", True)])
def test_a_random_violation_is_shown_unless_the_four_have_one(two: str, is_shown: bool) -> None:
    runs = made_up("agreement=violated", samples=2).scope.answer
    usual = build_report(made_up("agreement=holds unanimity=holds").scope, (), runs)
    report = plain(made_up(f"agreement={two}", samples=2), usual)
    line = "1 sample 2 samples agreement holds for 1 sample violated random run unanimity holds "
    assert (line in " ".join(report.as_text(is_verbose=False).split())) == is_shown
    assert report.overturned == ["agreement"]


@pytest.mark.parametrize(
    ("verdict", "status"), [(Verdict.HOLDS, 0), (Verdict.VIOLATED, 1), (Verdict.UNDETERMINED, 3)]
)
def test_the_four_count_for_the_status(verdict: Verdict, status: int, capsys) -> None:
    report = plain(made_up(f"agreement={verdict.value}", 2), made_up("unanimity=holds"))
    assert print_report(report, None, as_json=True) == status
    fields = json.loads(capsys.readouterr().out)
    assert (fields["verdict"], fields["four_properties"]["verdict"]) == ("holds", verdict.value)


def test_ctrl_c_in_either_question_interrupts_the_default_check() -> None:
    whole, cut = (made_up("agreement=holds", stop=stop) for stop in (None, Resource.CTRL_C))
    pairs = (whole, whole), (whole, cut), (cut, whole)
    assert [plain(*pair).is_interrupted for pair in pairs] == [False, True, True]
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
    assert (err, file.exists()) == (f"no counterexample was found; {file} was not written\n", False)
    file.touch()
    print_report(report, file, as_json=False)
    assert "is from an earlier run" in capsys.readouterr().err


def test_a_holds_for_two_samples_covers_that_for_one() -> None:
    report = plain(made_up("agreement=holds", 2), made_up("agreement=holds unanimity=holds"))
    assert report.as_text(is_verbose=False).count("\nagreement  ") == 1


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
    text = made_up("agreement=violated").as_text(file, is_verbose=False)
    assert text.splitlines()[-1] == f"1 violated, 1 holds.{pointer}"


def test_the_default_check_advises_on_what_a_limit_has_left_open_for_one_sample() -> None:
    usual = made_up("unanimity=undetermined acceptance=vacuous", stop=Resource.SECONDS)
    text = plain(made_up("agreement=holds", 2), usual).as_text(is_verbose=False)
    assert "on unanimity without a limit:\n  poqi check -n 4 -f 1 --property unanimity\n" in text
    assert "--property acceptance" not in text


def test_too_many_cases_lead_to_random_runs_and_verbose_tells_the_effort() -> None:
    report = made_up("agreement=undetermined", stop=Resource.CASES)
    first, verbose = (report.as_text(is_verbose=flag) for flag in (False, True))
    assert "to try agreement in random runs:\n  poqi simulate -n 4 -f 1 --property" in first
    assert ["0 of 16 cases searched" in text for text in (first, verbose)] == [False, True]


def test_a_violation_within_the_bounds_keeps_its_run_beside_runs_with_two_samples() -> None:
    report = made_up("agreement=violated unanimity=holds")
    trace = poqi_traces.read(FOLDER / "lying-primary.itf.json")
    verdicts = [replace(report.verdicts[0], trace=trace), report.verdicts[1]]
    runs = made_up("unanimity=undetermined", samples=2).scope.answer
    assert replace(report, verdicts=verdicts, second_sample=runs).counterexample is trace


def test_the_four_have_a_scope_in_json_once_one_of_them_has_a_verdict() -> None:
    usual = made_up("unanimity=violated")
    for agreement, has_limit in ("holds", True), ("undetermined", False):
        verdicts = f"agreement={agreement} integrity=undetermined"
        four = made_up(verdicts, 2, method=CheckMethod.SINGLE_VIEWS)
        assert ("only tested" in plain(four, usual).as_json(None)["limits"]) == has_limit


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
    assert text.startswith("validity: holds; assumed: reliable links.\n")


def test_an_open_verdict_for_one_sample_is_shown_if_two_are_not_checked() -> None:
    four = made_up("agreement=undetermined", 2)
    four = replace(four, verdicts=[replace(four.verdicts[0], is_unchecked=True)])
    report = plain(four, made_up("agreement=undetermined unanimity=holds"))
    assert "\nagreement  undetermined" in report.as_text(is_verbose=False)


def test_a_vacuous_property_that_a_second_sample_violates_needs_no_advice() -> None:
    runs = made_up("acceptance=violated", samples=2).scope.answer
    usual = build_report(made_up("acceptance=vacuous unanimity=holds").scope, (), runs)
    for report in usual, plain(made_up("agreement=holds", 2), usual):
        text = report.as_text(is_verbose=False)
        assert re.search(r"acceptance  vacuous  (too few)? +violated", text)
        assert "for a verdict" not in text


@pytest.mark.parametrize(
    ("other", "total"),
    [
        ("holds", "2 hold (status 0)"),
        ("violated", "1 violated, 1 holds (status 1)"),
        ("undetermined", "1 holds, 1 undetermined (status 3)"),
    ],
)
def test_the_last_line_keeps_the_status_apart_from_a_second_sample(other, total, monkeypatch):
    runs = made_up("acceptance=violated unanimity=undetermined", samples=2).scope.answer
    usual = build_report(made_up(f"acceptance=holds unanimity={other}").scope, (), runs)
    sentences = [f"With 1 sample, {total}.", "With samples=2, a random run violates acceptance."]
    lines = usual.as_text(is_verbose=False).splitlines()
    assert lines[-2].endswith("counterexample to acceptance with 2 samples.")
    assert lines[3].index("2 samples") == lines[4].index("violated")
    both = plain(made_up("agreement=violated", 2), usual).as_text(is_verbose=False)
    assert (both.count("  2 samples\n"), "status" in both) == (1, False)
    for spare, last in (0, [" ".join(sentences)]), (-1, sentences):
        monkeypatch.setenv("COLUMNS", str(len(" ".join(sentences)) + spare))
        assert usual.as_text(is_verbose=False).splitlines()[-len(last) :] == last

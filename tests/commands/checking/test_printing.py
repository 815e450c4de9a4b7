"""The text and the exit status of reports that are made up."""

from argparse import Namespace
from dataclasses import replace

import pytest

from poqi.checking.printing import AUDIT, CheckReport, print_report
from poqi_checker.verdict import Verdict

LEAD = CheckReport(Verdict.HOLDS, "Scope: two.", {"order": "holds"}, heading="Two:")
ALONE = CheckReport(Verdict.HOLDS, "Scope: one.", {"order": "holds", "liveness": "holds"})
ALONE = replace(ALONE, advice=["try more"])
LED = replace(ALONE, lead=LEAD, heading="One:", repeated={"order"}, limits=[("bounds", "1 view")])


@pytest.mark.parametrize(
    ("report", "is_verbose", "lines"),
    [
        (ALONE, False, "order     holds|liveness  holds|try more||Scope: one."),
        (
            LED,
            False,
            "Two:|order     holds||One:|liveness  holds||try more||Scope|  bounds      1 view|"
            f"--verbose adds {AUDIT}.",
        ),
        (
            LED,
            True,
            "Two:|order     holds||One:|order     holds|liveness  holds||try more||"
            "Two:|Scope: two.||One:|Scope: one.",
        ),
    ],
    ids=["alone", "first screen", "verbose"],
)
def test_the_lines_of_a_report(report, is_verbose, lines, capsys) -> None:
    print_report(report, Namespace(trace=None, json=False), is_verbose=is_verbose)
    assert capsys.readouterr().out.splitlines() == lines.split("|")


def test_a_long_verdict_goes_on_below_its_beginning(capsys, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    print_report(
        replace(LED, verdicts={"liveness": "word " * 15}), Namespace(trace=None, json=False)
    )
    assert f"word\n{' ' * 10}word\n" in capsys.readouterr().out


@pytest.mark.parametrize("verdict", Verdict)
def test_only_a_violation_of_the_lead_changes_the_status(verdict: Verdict) -> None:
    assert replace(LED, lead=replace(LEAD, verdict=verdict)).status == (verdict is Verdict.VIOLATED)

"""What ``poqi certify`` prints and writes for four samples whose figures are known.

Tests of :mod:`poqi.certifying.certificate_text`, :mod:`poqi.certifying.certificate_page` and
:mod:`poqi.certifying.witness_output`.
"""

import json
import re
from pathlib import Path

import pytest

import poqi_traces
from poqi.certifying import witness
from poqi.main import main
from tests.commands.evaluating.test_html import words

# If joe lies, only s can be lost.  If another model does, joe is honest and wrong on r too.
VOTES = "sample,ann,bob,eve,joe,truth\np,a,a,a,a,a\nq,b,b,b,b,b\nr,a,a,a,b,a\ns,a,a,b,b,a\n"


@pytest.fixture
def certify(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys):
    """Return a function that certifies ``hardened``, and returns what the command prints."""
    monkeypatch.chdir(tmp_path)
    Path("votes.csv").write_text(VOTES)

    def run(options: str, status: int = 0) -> str:
        command = f"certify --outputs votes.csv --profile hardened --workers 1 {options}"
        assert main(command.split()) == status
        return capsys.readouterr().out

    return run


@pytest.mark.slow
def test_the_table_and_the_page_name_the_liars_that_do_most_and_least_harm(certify) -> None:
    text = certify("-f 1 --verbose --html report.html")
    assert text[text.index("% of samples") :].splitlines()[:5] == [
        "% of samples           certified  breakable   differ  blocked  conflict  spoiled",
        "                        at least    at most  at most  at most   at most  at most",
        "PoQI, hardened             50.00      50.00     0.00     0.00     50.00    50.00",
        "  most harm: node 0        50.00      50.00     0.00     0.00     50.00    50.00",
        "  least harm: node 3       75.00      25.00     0.00     0.00     25.00    25.00",
    ]
    assert "\n  network     messages in any order, also in lock-step rounds\n" in text
    assert "If any 1 of 4 models lies, 50.0% of 4 samples" in words()
    assert "PoQI, hardened 50.00 50.00 0.00 0.00 50.00 50.00 most harm: ann 50.00" in words()
    assert "least harm: joe 75.00 25.00" in words()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "faulty", "answer"),
    [
        ("-f 1 --faulty-nodes joe", "3 joe", "If joe lies, 75.0% of 4 samples"),
        ("-f 0", "none", "75.0% of 4 samples get the right label"),
    ],
)
def test_a_single_choice_of_liars_is_named_and_not_ranked(options, faulty, answer, certify) -> None:
    text = certify(f"{options} --verbose --html report.html")
    assert f"  faults      faulty nodes: {faulty}\n" in text
    assert answer in words()
    assert " harm: " not in text + words()


def test_the_page_says_why_a_protocol_has_no_figures(certify) -> None:
    text = certify("-f 2 --html report.html", 3)
    reason = re.search(r"^PoQI, hardened +undetermined: (.+)", text, re.M)[1]
    assert f"Undetermined PoQI, hardened: {reason}" in words()
    assert f"PoQI, hardened is undetermined: {reason}" in words()


@pytest.mark.slow
def test_a_witness_is_told_and_its_run_is_written(certify) -> None:
    text = certify("-f 1 --witness r --trace run.json", 1)
    assert text.startswith("Sample r has the true label a.\n\nhardened: violated\n")
    assert text.endswith("is in run.json. To read it:\n  poqi show run.json\n")
    assert poqi_traces.read(Path("run.json")).origin.profile == "hardened"


@pytest.mark.slow
def test_the_json_of_a_witness_names_the_file_of_its_run(certify) -> None:
    fields = json.loads(certify("-f 1 --witness r --trace run.json --json", 1))
    assert (fields["sample"], fields["truth"], fields["trace"]) == ("r", "a", "run.json")
    (attack,) = fields["witnesses"]
    assert (attack["profile"], attack["verdict"]) == ("hardened", "violated")


@pytest.mark.slow
def test_a_run_that_is_too_long_for_a_trace_leaves_no_file(certify, monkeypatch) -> None:
    monkeypatch.setattr(witness.AttackedSequence, "abridged", lambda *_: ())
    rows = ["ann,bob,eve,joe,truth", "a,b,a,a,a", *["b,b,b,b,b", "c,c,c,c,c"] * 8]
    Path("votes.csv").write_text("\n".join(rows))
    text = certify("-f 1 --profile paper --witness 15 --trace run.json", 1)
    assert text.endswith("There is no run, so run.json was not written.\n")
    assert not Path("run.json").exists()

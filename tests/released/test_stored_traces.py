"""Traces written by earlier releases are still readable, and show the same text."""

from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main

HERE = Path(__file__).parent

TOLD = {
    "c1434ea/forged": (
        "decided-validity is violated after 10 steps",
        "DECIDES C for sample 0 on a quorum of commits (3)",
    ),
    "c1434ea/literal": (
        "agreement is violated after 2 steps",
        "DECIDES B for sample 0 at the word of the primary",
    ),
    "c1434ea/twins": (
        "termination is violated after 13 steps",
        "node 0' (faulty) classifies sample 0 as B",
    ),
    "c1434ea/ordered": (
        "termination is violated after 3 steps",
        "network     ordered, from view 0",
    ),
    "c1434ea/endless": (
        "termination is violated: the steps 16 to 33 repeat forever",
        "node 2 -> node 1: signed prediction A, sample 0",
    ),
    "c1434ea/evidence_distinct-no": (
        "decided-validity is violated after 9 steps",
        "[A from nodes 0, 0 and 0]",
    ),
    "c1434ea/prepare_once-no": (
        "agreement is violated after 17 steps",
        "has 2 of 3 prepares for this evidence (nodes 0 and 1)",
    ),
    "d83d1e6/crash": (
        "termination is violated after 4 steps",
        "Node 0 crashed in view 0, so no honest node can act any more",
    ),
    "d83d1e6/lossy": (
        "agreement is violated after 9 steps",
        "network     lossy (at most 1 message lost or timer expiring early), from view 0",
    ),
    "d83d1e6/hardened": (
        "decided-validity is violated after 9 steps",
        "readings    profile hardened, but support = 1",
    ),
}
"""File name -> (first line that ``poqi show`` prints, text from a later line)."""

GONE = {
    "c1434ea/twins": "fault=twins",
    "c1434ea/ordered": "network=ordered",
    "c1434ea/endless": "loop=16",
    "c1434ea/evidence_distinct-no": "evidence_distinct=no",
    "c1434ea/prepare_once-no": "prepare_once=no",
}
"""Name of a run that can no longer be replayed -> the removed setting that it needs."""


def stored(name: str) -> str:
    return str(HERE / f"{name}.itf.json")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", TOLD)
def test_a_stored_trace_is_told_drawn_and_judged(
    name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    headline, fact = TOLD[name]
    assert main(["show", stored(name)]) == 0
    shown = capsys.readouterr().out
    assert shown.startswith(f"{headline}\n")
    assert " ".join(fact.split()) in " ".join(shown.split())
    page, picture = tmp_path / "run.html", tmp_path / "run.svg"
    assert main(["show", "--html", str(page), "--svg", str(picture), stored(name)]) == 0
    assert headline in page.read_text("utf-8").replace("\u00a0", " ")
    assert f">property {headline.split()[0]}<" in picture.read_text("utf-8")
    trace = poqi_traces.read(Path(stored(name)))
    accused = {accusation.node for accusation in poqi_traces.blame(trace)}
    assert accused <= set(trace.byzantine), "no honest node is convicted by rules of today"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", GONE)
def test_a_run_that_needs_what_is_gone_is_told_and_not_taken_again(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["show", stored(name)]) == 0
    assert GONE[name] in capsys.readouterr().out
    for command in ("trace replay", "explore"):
        assert main([*command.split(), stored(name)]) == 1
        said = "".join(capsys.readouterr())
        assert f"does not have {GONE[name]}" in said


def test_a_run_that_the_core_still_takes_is_an_ordinary_one() -> None:
    trace = poqi_traces.read(Path(stored("c1434ea/forged")))
    assert len(poqi_traces.replay(trace)) == 10
    assert "This is what the file says" not in poqi_traces.show(trace)


def test_a_change_of_members_replays_although_evidence_is_now_spelt_out() -> None:
    assert main(["trace", "replay", str(HERE / "e5293eb6" / "stolen.itf.json")]) == 0

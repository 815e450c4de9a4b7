"""Tests of ``poqi certify``: its table, its JSON, and cases that it cannot certify."""

import json
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main

SAMPLES = 12


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Save the outputs of four networks for twelve samples.

    On samples 0-3, all networks are right.  On samples 4-7, one network is wrong.  On samples 8-11,
    two networks are wrong.
    """
    true = np.arange(SAMPLES) % 3
    (tmp_path / "outputs").mkdir()
    for node in range(4):
        labels = np.where(np.arange(SAMPLES) // 4 > node, (true + 1) % 3, true)
        np.save(tmp_path / "outputs" / f"net{node}.npy", 4.0 * np.eye(3)[labels])
    np.save(tmp_path / "labels.npy", true)
    return tmp_path


def command(data: Path, *options: str) -> list[str]:
    where = ["--outputs", str(data / "outputs"), "--labels", str(data / "labels.npy")]
    return ["certify", *where, *options]


def test_every_method_has_a_row_and_the_last_line_is_the_scope(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(command(data, "-f", "1")) == 0
    shown = capsys.readouterr()
    assert shown.err == ""
    rows = {line[:24].strip(): line[24:].split() for line in shown.out.splitlines()}
    # If all four agree, nothing else can be decided.  If one is wrong but honest, the faulty node
    # is needed for a quorum of three, and can help either side.
    assert rows["PoQI, paper"][3] == "100.00", "a silent primary blocks everybody"
    assert rows["PoQI, hardened"][2:4] == ["0.00", "0.00"], "agrees, and ends"
    # The lowest label wins a tie of two against two, and is the true label in three of four ties.
    assert rows["majority voting"][0] == f"{100 * (4 + 3) / 12:.2f}"
    assert shown.out.splitlines()[-1] == (
        "Scope: 12 samples of 4 nodes with quorums for f=1; any 1 of them faulty (4 choices); "
        "every view to begin with; messages in any order, also in lock-step rounds."
    )


def test_the_figures_of_one_choice_of_faulty_nodes_as_json(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ("-f", "1", "--faulty-nodes", "0", "--profile", "paper", "--json")
    assert main(command(data, *options)) == 0
    result = json.loads(capsys.readouterr().out)
    paper, majority, average = result["methods"]
    assert [entry["method"] for entry in (paper, majority, average)] == [
        "PoQI, paper",
        "majority voting",
        "weighted average",
    ]
    (placement,) = paper["placements"]
    assert placement["faulty"] == [0]
    # On the first eight samples the three honest nodes are right; on the last four one is not.
    assert placement["certified"] == pytest.approx(8 / 12)
    assert placement["breakable"] == pytest.approx(4 / 12)
    assert majority["placements"][0]["breakable"] == pytest.approx(2 / 12), "two ties are won"
    assert placement["blocked"] == 1
    assert majority["placements"][0]["blocked"] is None


def test_nodes_are_called_by_their_names(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (data / "outputs" / "net0.npy").rename(data / "outputs" / "net10.npy")
    options = ("-f", "1", "--profile", "paper", "--faulty-nodes", "net10")
    assert main(command(data, *options)) == 0
    out = capsys.readouterr().out
    assert "nodes: 0 net1, 1 net2, 2 net3, 3 net10\n" in out
    assert "faulty nodes: 3 net10;" in out


def test_what_cannot_be_certified_is_undetermined(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(command(data, "-f", "2", "--profile", "hardened")) == 3
    out = capsys.readouterr().out
    assert "PoQI, hardened           undetermined: " in out
    assert "majority voting" in out

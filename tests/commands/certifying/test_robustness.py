"""Tests of ``poqi robustness``: its summary, table, warnings and errors."""

import json
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main


@pytest.fixture
def unanimous(tmp_path: Path) -> list[str]:
    """Save the outputs of four networks that are always right; return the options to read them."""
    labels = np.arange(6) % 3
    (tmp_path / "outputs").mkdir()
    for name in "abcd":
        np.save(tmp_path / "outputs" / f"{name}.npy", 4.0 * np.eye(3)[labels])
    np.save(tmp_path / "labels.npy", labels)
    return ["--outputs", str(tmp_path / "outputs"), "--labels", str(tmp_path / "labels.npy")]


@pytest.mark.slow
def test_a_sentence_a_table_and_the_scope(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["robustness", "--samples", "40"]) == 0
    shown = capsys.readouterr()
    assert shown.err == ""
    scope, table, sentence = shown.out.strip().split("\n\n")
    header, honest, *single, pair = table.splitlines()
    assert header.split("  ")[0] == "right labels in %"
    assert honest.startswith("nobody lies")
    assert [row.split()[:2] for row in single][::6] == [["resnet20", "lies"], ["repvgg_a1", "lies"]]
    assert pair.startswith("worst pair: ")
    worst = min(float(row.split()[-2]) for row in single)
    assert sentence == (
        "If one of your 7 models lies, the agreed label is still right for at least "
        f"{worst:.1f} % of the samples, whatever the liar does; if two lie, for "
        f"{pair.split()[-2][:-1]} %. The protocol runs between machines, where 2 honest votes can "
        "come too late."
    )
    assert "poqi certify -f 2 takes the worst 2 liars for each sample" in " ".join(scope.split())
    assert scope.splitlines()[:3] == [
        "Scope",
        "  protocol    profile hardened with f = 2",
        "  bounds      40 samples; ties and undecided samples count as wrong",
    ]


@pytest.mark.slow  # Simulates nodes.
def test_no_attack_gets_below_the_guarantee(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["robustness", "--samples", "60", "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    assert (result["assumed_faults"], result["samples"]) == (2, 60)
    assert [row["liars"] for row in result["rows"][:-1]] == [[], *([node] for node in range(7))]
    assert all(row["guaranteed"] <= row["random_lies"] for row in result["rows"])
    assert all(row["guaranteed"] <= row["majority_vote"] for row in result["rows"])
    pair = result["rows"][-1]
    options = ["--profile", "hardened", "--network", "asynchronous", "--samples", "60", "--json"]
    liars = ",".join(map(str, pair["liars"]))
    for attack in "random", "colluding", "equivocating", "experts":
        command = ["evaluate", *options, "--faulty-nodes", liars, "--attack", attack]
        assert main(command) == 0
        attained = json.loads(capsys.readouterr().out)["accuracy"]["poqi"]
        assert attained >= pair["guaranteed"], attack


def test_a_warning_where_more_lie_than_the_quorum_assumes(
    unanimous: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["robustness", *unanimous]) == 0
    shown = capsys.readouterr()
    assert shown.err == (
        "poqi robustness: warning: 4 models tolerate one liar; if more lie than the quorum "
        "assumes (f = 1), nothing is guaranteed; tolerating one liar needs 4 models, and two "
        "liars 7\n"
    )
    assert "at least 100.0 % of the samples" in shown.out
    assert "if two lie, nothing is guaranteed, but a majority vote on one machine" in shown.out
    (pair,) = [line for line in shown.out.splitlines() if line.startswith("pair: a and b")]
    assert pair.split()[-2:] == ["-", "0.00"], "a tie counts as lost"
    assert "  worst pair  the one that harms a majority vote most\n" in shown.out


# The shipped rules are known to be proved with the first reading; the second takes its own proof.
@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("reading", ["outcome=vote"])
def test_a_reading_changes_what_the_nodes_follow(
    reading: str, unanimous: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["robustness", *unanimous, "--reading", reading]) == 0
    assert f"profile hardened with f = 1 and {reading}" in " ".join(capsys.readouterr().out.split())
    assert main(["robustness", *unanimous, "--reading", "lock=none"]) == 2
    assert "samples cannot be certified" in capsys.readouterr().err


@pytest.mark.slow  # Computes certificates.
def test_all_samples_count_and_the_first_few_get_a_warning(tmp_path: Path, capsys) -> None:
    rows = ["neg,neg,neg,neg,neg"] * 1000 + ["pos,pos,neg,neg,pos"] * 1000
    (tmp_path / "votes.csv").write_text("\n".join(["a,b,c,d,truth", *rows]), encoding="utf-8")
    command = ["robustness", "--outputs", str(tmp_path / "votes.csv")]
    assert main(command) == 0
    assert "at least 50.0 %" in capsys.readouterr().out
    assert main([*command, "--samples", "10"]) == 0
    assert "the first 10 samples have only 1 of the 2 classes" in capsys.readouterr().err


@pytest.mark.slow  # Computes certificates.
def test_f_is_that_of_the_vote() -> None:
    votes = [["cat", "dog"]] * 10
    assert poqi.robustness(votes, ["cat", "dog"]).faults == poqi.agree(votes).faults == 3

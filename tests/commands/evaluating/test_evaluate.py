"""Tests of ``poqi evaluate``: its report, options, warnings and errors."""

import json
import resource
import subprocess
import sys
import tracemalloc
from io import StringIO
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_common import progress
from poqi_common.words import percent

SAMPLES = 40


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Save the outputs of four networks.

    Each network misclassifies a different quarter of the samples.
    """
    true = np.arange(SAMPLES) % 5
    (tmp_path / "outputs").mkdir()
    for node in range(4):
        labels = np.where(np.arange(SAMPLES) % 4 == node, (true + 1) % 5, true)
        np.save(tmp_path / "outputs" / f"net{node}.npy", 4.0 * np.eye(5)[labels])
    np.save(tmp_path / "labels.npy", true)
    return tmp_path


def _command(data: Path, *options: str) -> list[str]:
    where = ["--outputs", str(data / "outputs"), "--labels", str(data / "labels.npy")]
    return ["evaluate", *where, *options]


@pytest.mark.slow
def test_the_plain_command(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(_command(data)) == 0
    shown = capsys.readouterr()
    assert shown.err == ""
    assert "40 samples of 5 classes, 4 nodes, network rounds, seed 0" in shown.out
    assert "quorum 3 of 4 nodes (2f+1), for f = 1 fault; profile paper" in shown.out
    # Three of four nodes are right about every sample, so each gets its true label.
    assert "every honest node" in shown.out
    assert "decided by every honest node: consensus 40, experts 0" in shown.out
    parts = shown.out.split("\n\n")
    own, methods = (part.splitlines() for part in parts if part.startswith("accuracy in %"))
    assert own[0] == "accuracy in % of each model"
    assert own[3].split() == ["2", "net2", "75.00"]
    assert len(methods[0]) == len(methods[1]), "the columns are aligned"
    assert methods[0].endswith("  PoQI, paper")
    assert methods[1].split() == ["every", "honest", "node", *["100.00"] * 6]
    assert methods[2] == "Undecided samples count as wrong."


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper", "hardened"])
def test_verbose_adds_the_lesser_tables(profile: str, data: Path, capsys) -> None:
    main(_command(data, "--profile", profile))
    first = capsys.readouterr().out
    main(_command(data, "--profile", profile, "--verbose"))
    verbose = capsys.readouterr().out
    assert f"PoQI, {profile}" in first
    assert "\nUndecided samples count as wrong." in first
    assert "\n--verbose adds notes on the baselines" in first
    kept = [part for part in first.strip().split("\n\n") if not part.startswith("--verbose adds")]
    assert [part for part in kept if part not in verbose] == []
    audit = ["Weights of the", "time: ", "net2   25.0 %"]
    audit += ["Median and", "rewards: ", "messages: "] if profile == "paper" else []
    for words in audit:
        assert (f"\n{words}" in first, f"\n{words}" in verbose) == (False, True), words


@pytest.mark.slow  # Simulates nodes.
def test_nodes_with_equal_figures_share_a_row(capsys) -> None:
    command = ["evaluate", "--samples", "40", "--faulty-nodes", "3", "--attack", "equivocating"]
    main([*command, "--json"])
    accuracy = json.loads(capsys.readouterr().out)["accuracy"]
    main(command)
    table = capsys.readouterr().out.rpartition("accuracy in %")[2]
    _, *rows, _ = table.partition("\nUndecided")[0].splitlines()
    shown = {}
    for row in rows:
        nodes, figures = row.split(" ", 1)[1].split("  ", 1)
        for ends in (part.split("-") for part in nodes.split(", ")):
            shown |= dict.fromkeys(range(int(ends[0]), int(ends[-1]) + 1), figures.split())
    assert shown == {
        node: [percent(share, 2) for share in shares.values()]
        for node, shares in enumerate(accuracy["by_node"])
        if shares is not None
    }
    assert 1 < len(rows) == len({*map(tuple, shown.values())}) < len(shown)
    assert any("-" in row for row in rows), rows


@pytest.mark.slow  # Simulates nodes.
def test_evaluate_prints_one_json_object(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    options = ("--json", "--faulty-nodes", "3", "--seed", "5", "--network", "asynchronous")
    assert main(_command(data, *options, "--samples", "12")) == 0
    result = json.loads(capsys.readouterr().out)
    assert result["samples"] == 12
    assert result["configuration"]["faulty_nodes"] == [3]
    assert result["configuration"]["seed"] == 5
    assert result["configuration"]["network"] == "asynchronous"
    assert result["accuracy"]["nodes"] == [0.75] * 4
    assert sum(result["decided_by"].values()) == 12


@pytest.mark.slow
def test_readings_are_changed_by_name(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    options = ("--profile", "literal", "--reading", "decide=commits", "--reading", "collect=2")
    assert main(_command(data, *options, "--json")) == 0
    configuration = json.loads(capsys.readouterr().out)["configuration"]
    assert configuration["profile"] == "literal"
    assert configuration["readings"]["decide"] == "commits"
    assert configuration["readings"]["collect"] == 2


@pytest.mark.slow  # Simulates nodes.
def test_numbers_in_names_sort_as_numbers_and_names_stand_for_nodes(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (data / "outputs" / "net0.npy").rename(data / "outputs" / "net10.npy")
    assert main(_command(data, "--faulty-nodes", "net10")) == 0
    page = capsys.readouterr().out
    assert "faulty: 3 net10; attack random" in page
    rows = [line.split()[:2] for line in page.splitlines() if " net" in line[:7]]
    assert rows == [["0", "net1"], ["1", "net2"], ["2", "net3"], ["3", "net10"]]
    (data / "outputs" / "net10.npy").rename(data / "outputs" / "1.npy")
    assert main(_command(data, "--faulty-nodes", "1")) == 2
    assert "write 1.npy for the file" in capsys.readouterr().err
    assert main(_command(data, "--faulty-nodes", "1.npy", "--json")) == 0
    assert json.loads(capsys.readouterr().out)["configuration"]["faulty_nodes"] == [0]


@pytest.mark.slow
def test_the_report_says_what_the_files_hold(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    np.save(data / "outputs" / "net1.npy", np.load(data / "outputs" / "net1.npy") - 1)
    assert main(_command(data)) == 0
    assert "outputs: logits and probabilities\ntrue labels: lab" in capsys.readouterr().out


@pytest.mark.slow
def test_a_network_with_shifted_classes_gets_a_warning(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    np.save(data / "outputs" / "net1.npy", np.roll(np.load(data / "outputs" / "net1.npy"), 1, 1))
    assert main(_command(data, "--json")) == 0
    shown = capsys.readouterr()
    (warning,) = json.loads(shown.out)["warnings"]
    assert warning.startswith("net1: its classes look permuted: in its outputs class 0 is label 4")
    assert shown.err == f"poqi evaluate: warning: {warning}\n"


@pytest.mark.slow  # Reads a large input.
def test_few_samples_of_large_files_take_little_memory(data: Path) -> None:
    """Each file has 80 MB, but only a few of its rows are needed."""
    for node in range(4):
        path = data / "outputs" / f"net{node}.npy"
        large = np.lib.format.open_memmap(path, "w+", np.float32, (20_000, 1000))
        large[:1000, 7] = 2
        del large
    np.save(data / "labels.npy", np.full(20_000, 7))
    tracemalloc.start()
    try:
        assert main(_command(data, "--samples", "10")) == 0
        assert tracemalloc.get_traced_memory()[1] < 60e6
    finally:
        tracemalloc.stop()


@pytest.mark.slow  # Starts other programs.
def test_too_little_memory_is_no_damage(data: Path) -> None:
    large = np.lib.format.open_memmap(data / "outputs" / "net0.npy", "w+", "f4", (10**6, 1000))
    del large
    done = subprocess.run(
        [sys.executable, "-m", "poqi", *_command(data, "--nodes", "net0")],
        capture_output=True,
        text=True,
        check=False,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (3 * 10**9, 3 * 10**9)),
    )
    assert done.returncode == 4
    assert f"not enough memory to read {data / 'outputs' / 'net0.npy'};" in done.stderr


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("name", "status"), [("labels.npy", 2), ("outputs/net1.npy", 0)])
def test_labels_that_do_not_fit_are_refused_and_such_a_model_has_no_vote(
    data: Path, capsys: pytest.CaptureFixture[str], name: str, status: int
) -> None:
    np.save(data / name, np.load(data / name)[:-1])
    assert main(_command(data)) == status
    assert Path(name).name in capsys.readouterr().err


@pytest.mark.slow  # Simulates nodes.
def test_a_terminal_shows_progress_of_a_long_run(
    data: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    class Terminal(StringIO):
        def isatty(self) -> bool:
            return True

    shown = Terminal()
    monkeypatch.setattr(sys, "stderr", shown)
    monkeypatch.delenv("POQI_SINCE")
    monkeypatch.setattr(progress, "_PATIENCE", 3600.0)
    assert main(_command(data)) == 0
    assert shown.getvalue() == "", "the run is over before it is long"
    monkeypatch.setattr(progress, "_PATIENCE", 0.0)
    monkeypatch.setattr(progress, "_PAUSE", 0.0)
    assert main(_command(data)) == 0
    assert "20 of 40 samples" in shown.getvalue()
    assert shown.getvalue().endswith("\r\x1b[K"), "the line is taken away"
    assert capsys.readouterr().out.count("every honest node: consensus 40") == 2

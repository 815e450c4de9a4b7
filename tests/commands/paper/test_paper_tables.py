"""Tests of ``poqi paper tables``: its figures, resuming after an interruption, and its errors."""

import errno
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_runner.paper.published import DATA_SETS, NETWORKS, TABLE_I, TABLE_II

SAMPLES = 20


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Save the outputs of four networks, each of which is right for most samples."""
    generator = np.random.default_rng(0)
    true = generator.integers(5, size=SAMPLES)
    logits = 2.0 * generator.standard_normal((4, SAMPLES, 5))
    logits[:, np.arange(SAMPLES), true] += 4.0
    vectors = (np.exp(logits) / np.exp(logits).sum(axis=-1, keepdims=True)).astype(np.float16)
    names, note = ["resnet20", "resnet32", "vgg11", "vgg16"], json.dumps({"data_set": "cifar10"})
    path = tmp_path / "outputs.npz"
    np.savez(path, names=names, vectors=vectors, labels=true, note=note)
    return path


def command(data: Path, *options: str) -> list[str]:
    folder = str(data.parent / "out")
    return ["paper", "tables", "--outputs", str(data), "--output", folder, "--seeds", "2", *options]


def rows_of(text: str) -> list[list[str]]:
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines()]


@pytest.mark.slow
def test_the_tables_of_the_paper_beside_ours(tmp_path: Path, capsys) -> None:
    options = "--samples 10 --seeds 1 --workers 1 --output"
    assert main(["paper", "tables", *options.split(), str(tmp_path)]) == 0
    shown = capsys.readouterr()
    assert shown.err == ""
    assert "†" not in shown.out, "the profile experiments is made for three liars of seven"
    assert max(map(len, shown.out.splitlines())) <= 100
    assert re.findall(r"^\*\*(Table I+).*?(all nodes honest|\d liars? of 7)", shown.out, re.M) == [
        ("Table I", "all nodes honest"),
        *(("Table II", f"{liars} of 7") for liars in ("0 liars", "1 liar", "3 liars")),
    ]
    rows = rows_of(shown.out)
    assert {row[1] for row in rows if row and row[0].strip("-")} == {"published", "here"}
    assert ["ResNet 20", "published", "90.63", "92.18", "90.90"] in rows
    assert ["PoQI", "published", "SVHN", "-", *["93.18", "93.18", "-"] * 2] in rows


@pytest.mark.slow  # Runs experiments.
def test_all_tables_for_who_asks(data: Path, capsys) -> None:
    assert main(command(data, "--workers", "1", "--all")) == 0
    text = capsys.readouterr().out
    marked = [row for row in rows_of(text) if "†" in "".join(row)]
    assert {row[1] for row in marked} == {"here †", "3"}, "f is 1"
    assert [row.count("-") for row in marked if row[1] == "here †"] == [3] * 4, "the protocols"
    assert "† marks more liars than f.  On Cifar-10, f is 1 for the profile" in text
    rows = rows_of(text.replace("†", ""))
    held = np.load(data)
    right = (held["vectors"].argmax(axis=-1) == held["labels"]).mean(axis=1)
    assert ["ResNet 20", "here", "-", f"{100 * right[0]:.2f}", "-"] in rows
    hardened = [
        row[3:] for row in rows if row[:3] == ["PoQI, profile hardened", "here", "Cifar-10"]
    ]
    assert [row.count("-") for row in hardened] == [0, 1, 3]
    assert len(set(hardened[1][:3])) == 1, "the honest nodes hold one history"
    shares = [row[3:] for row in rows if row[:3] == ["experts", "1", "PoQI, profile hardened"]]
    assert sum(map(float, shares[0])) == 100


@pytest.mark.slow  # Runs experiments.
def test_a_variant_has_rows_of_its_own(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    options = ("--workers", "1", "--samples", "5", "--seeds", "1", "--reading", "conflict_after=2")
    assert main(command(data, *options)) == 0
    titles = [row[:2] for row in rows_of(capsys.readouterr().out)]
    assert ["PoQI, profile paper, conflict_after=2", "here"] in titles


@pytest.mark.slow  # Runs experiments.
def test_a_full_disk_is_no_misuse(
    data: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    assert main(command(data, "--workers", "2", "--samples", "5")) == 4
    assert "No space left on device" in capsys.readouterr().err
    monkeypatch.setattr(os, "fdatasync", full)
    assert main(["cluster", "create", str(data.parent / "lab")]) == 4
    assert "No space left on device" in capsys.readouterr().err


@pytest.mark.slow
def test_ctrl_c_says_that_the_runs_are_kept(
    data: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupted(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(os, "fsync", interrupted)  # While the first run is saved.
    assert main(command(data, "--workers", "1", "--samples", "5")) == 130
    assert "the same command resumes from there" in capsys.readouterr().err


@pytest.mark.slow  # Runs experiments.
def test_after_kill_9_the_same_command_continues(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = command(data, "--all")
    process = subprocess.Popen([sys.executable, "-m", "poqi", *asked, "--workers", "2"])
    kept = data.parent / "out"
    while not list(kept.glob("*.json")):
        assert process.poll() is None
        time.sleep(0.01)
    process.kill()
    process.wait()
    done = {path: path.stat().st_mtime_ns for path in kept.glob("*.json")}
    assert main(asked) == 0
    tables = capsys.readouterr().out
    assert {path: path.stat().st_mtime_ns for path in done} == done, "nothing is done twice"
    assert main([*asked, "--workers", "1", "--output", str(kept / "undisturbed")]) == 0
    assert capsys.readouterr().out == tables


def test_the_published_figures_fit_each_other() -> None:
    """The paper's Table II has one figure per honest node, and is consistent with Table I.

    Where no node is faulty, Table II repeats the CIFAR-10 figures of Table I.
    """
    cifar10 = list(DATA_SETS).index("cifar10")
    for (_, faulty), block in TABLE_II.items():
        for way, figures in block.items():
            assert len(figures) + len(faulty) == len(NETWORKS)
            assert faulty or set(figures) == {TABLE_I[way][cifar10]}


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize(("samples", "do_differ"), [(2, False), (100, True)])
def test_a_note_says_why_the_nodes_differ_if_they_do(samples, do_differ, tmp_path, capsys) -> None:
    assert main(f"paper tables --samples {samples} --workers 1 --output {tmp_path}".split()) == 0
    page = capsys.readouterr().out
    rows = [line.split("|") for line in page.partition("Table II")[2].splitlines()]
    ours = [row[4:] for row in rows if [*map(str.strip, row[1:3])] == ["PoQI", "here"]]
    assert any(len({*map(str.strip, row)} - {"", "-"}) > 1 for row in ours) == do_differ
    assert ("Ours differ, because" in " ".join(page.split())) == do_differ

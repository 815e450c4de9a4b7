"""Outputs, labels and runs written by release d83d1e6 are readable; a newer file is refused."""

import csv
import gzip
import json
import pickle
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.commands import paper_tables
from poqi.main import main
from poqi_runner.paper.outputs import read_outputs

STORED = Path(__file__).parent / "d83d1e6"


def test_outputs_are_evaluated_and_labels_replace_earlier_ones(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert read_outputs(STORED / "outputs.npz").names == ("a", "b", "c", "d")
    labels = tmp_path / "agreed.csv"
    shutil.copy(STORED / "agreed.csv", labels)
    outputs = str(STORED / "outputs.npz")
    command = ["evaluate", "--outputs", outputs, "--profile", "hardened", "--save-labels"]
    assert main([*command, str(labels)]) == 0
    before, after = (list(csv.DictReader(file.open())) for file in (STORED / "agreed.csv", labels))
    assert [{**new, **old} for new, old in zip(after, before, strict=True)] == after


@pytest.mark.parametrize("edits", [(), ("step.py:step",)])
def test_a_run_of_the_tables_gives_its_figures_unless_the_rules_are_edited(
    edits: tuple[str, ...], tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch
) -> None:
    monkeypatch.setattr(paper_tables, "edited_rules", lambda: edits)
    (stored,) = (STORED / "tables").iterdir()
    run = json.loads(stored.read_text())
    marked = json.dumps({**run, "accuracy": dict.fromkeys(run["accuracy"], [0.1234] * 4)})
    (tmp_path / stored.name).write_text(marked)
    asked = f"paper tables --seeds 1 --workers 1 --outputs {STORED / 'outputs.npz'}"
    assert main([*asked.split(), "--output", str(tmp_path)]) == 0
    printed = capsys.readouterr()
    assert ("not used, as your rules are edited" in printed.err) == bool(edits)
    assert ("stored runs that PoQI 0.1.0 made" in printed.out) == (not edits)
    for row in "PoQI", "Majority Voting":
        assert re.search(rf"{row} +\| here .* {100.0 if edits else 12.34}", printed.out)
    assert [file.read_text() for file in tmp_path.iterdir()] == [marked]


@pytest.mark.slow  # Runs experiments.
def test_a_folder_of_an_earlier_release_goes_on_with_the_rows_that_it_had(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shutil.copytree(STORED / "tables", tmp_path / "old")
    asked = f"paper tables --samples 2 --seeds 1 --workers 1 --outputs {STORED / 'outputs.npz'}"
    assert main([*asked.split(), "--output", str(tmp_path / "old")]) == 0
    printed = capsys.readouterr()
    assert "PoQI here is the profile paper" in printed.out
    assert "95.27" in printed.out, "the paper's own figure stands beside the profile paper"
    assert "name a new --output" in printed.err
    assert main([*asked.split(), "--output", str(tmp_path / "new")]) == 0
    assert "PoQI here is the profile experiments" in capsys.readouterr().out


@pytest.mark.parametrize("name", ["agreed.out", "agreed.csv.tmp"])
def test_labels_are_a_table_under_any_name_and_a_packed_model_keeps_its_old_one(
    name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for model in "abcd":
        (tmp_path / f"{model}.csv.gz").write_bytes(gzip.compress(b"cat,dog\n0.9,0.1\n0.3,0.7\n"))
    command = f"evaluate --outputs {tmp_path} --faulty-nodes b.csv --profile hardened --json"
    assert main([*command.split(), "--save-labels", str(tmp_path / name)]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["configuration"]["faulty_nodes"] == [1]
    assert report["schema"] > 3, "in schema 3, rewards were those of the published protocol"
    rows = csv.DictReader((tmp_path / name).read_text().splitlines())
    assert [row["agreed_label"] for row in rows] == ["cat", "dog"]


def test_a_suspect_still_unpacks_into_four_values() -> None:
    true = np.arange(120) % 4
    with pytest.warns(UserWarning, match="the same outputs as"):
        result = poqi.agree(np.stack([true, true, true, np.where(true == 0, 1, true)]))
    (suspect,) = pickle.loads(pickle.dumps(result.suspects))
    node, _, probability, reason = suspect
    assert (node, suspect.target, probability > 0.95) == (3, 1, True)
    assert "30 of 30" in reason

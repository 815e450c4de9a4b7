"""Outputs and labels written by release d83d1e6 are readable; a newer file is refused."""

import csv
import gzip
import json
import pickle
import shutil
from pathlib import Path

import numpy as np
import pytest

import poqi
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

"""Outputs, labels and runs written by release d83d1e6 are readable; a newer file is refused."""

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
from poqi_core.version import __version__
from poqi_runner.errors import DataError
from poqi_runner.paper.experiments import VARIANTS, experiments, run_experiment, source_of
from poqi_runner.reading.bundled import read_outputs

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


def test_a_run_of_the_tables_is_taken_as_it_is_and_a_newer_one_refused(tmp_path: Path) -> None:
    source = source_of(STORED / "outputs.npz", None)
    case, seed = next(
        run
        for run in experiments([source], [*VARIANTS], 1, every_attack=True)
        if run[0].variant == "PoQI, paper"
    )
    (stored,) = (STORED / "tables").iterdir()
    kept = Path(shutil.copy(stored, tmp_path))
    assert run_experiment(case, seed, tmp_path).quorum == 3
    assert [*tmp_path.iterdir()] == [kept], "the run is found, and not done again"
    written = json.loads(kept.read_text())
    written["decided_by"]["tie_break"] = 0  # A way to decide that came after this release.
    kept.unlink()
    run_experiment(case, seed, tmp_path)
    assert json.loads(kept.read_text()) == {"format": 1, "poqi": __version__, **written}
    kept.write_text(json.dumps({**written, "format": 2, "poqi": "7.0"}))
    with pytest.raises(DataError, match=r"it has format 2, .* up to 1; PoQI 7.0 reads it"):
        run_experiment(case, seed, tmp_path)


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
    result = poqi.agree(np.stack([true, true, true, np.where(true == 0, 1, true)]))
    (suspect,) = pickle.loads(pickle.dumps(result.suspects))
    node, _, probability, reason = suspect
    assert (node, suspect.target, probability > 0.95) == (3, 1, True)
    assert "30 of 30" in reason

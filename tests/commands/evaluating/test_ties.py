"""If classes tie exactly, ``poqi evaluate`` chooses the lowest, and ``poqi certify`` none."""

import json
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Save the outputs of three networks, which are right about one, two and three other samples.

    Sample 0 has class 0.  The first two networks answer class 1, and the third answers class 0.
    Weighted by the accuracies, this is a tie: 1/9 + 2/9 against 3/9.
    """
    answers = {
        "a": [1, 2, 3, 3, 3, 3, 3, 3, 3, 3],
        "b": [1, 2, 2, 3, 3, 3, 3, 3, 3, 3],
        "c": [0, 2, 2, 2, 3, 3, 3, 3, 3, 3],
    }
    (tmp_path / "outputs").mkdir()
    for name, labels in answers.items():
        np.save(tmp_path / "outputs" / f"{name}.npy", np.eye(4)[labels])
    np.save(tmp_path / "labels.npy", [0, *[2] * 9])
    return tmp_path


def answer(data: Path, capsys: pytest.CaptureFixture[str], command: str, *options: str) -> str:
    where = ["--outputs", str(data / "outputs"), "--labels", str(data / "labels.npy")]
    assert main([command, *where, *options, "--json"]) == 0
    return capsys.readouterr().out


@pytest.mark.slow  # Computes certificates.
def test_accuracies_that_add_up_to_the_same_are_a_tie(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    evaluated = json.loads(answer(data, capsys, "evaluate"))
    assert evaluated["accuracy"]["weighted_average"] == 0.4

    def average(faults: str) -> dict[str, float]:
        certified = json.loads(answer(data, capsys, "certify", "-f", faults, "--profile", "paper"))
        (method,) = [one for one in certified["methods"] if one["method"] == "weighted average"]
        found: dict[str, float] = method["every_placement"]
        return found

    assert average("1")["certified"] == 0

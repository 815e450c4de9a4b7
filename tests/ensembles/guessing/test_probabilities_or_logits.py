"""Outputs in files are recognised as probabilities or as logits from their values alone."""

from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from poqi_ensembles.load import python_request
from poqi_ensembles.load import read as read_answers
from tests.ensembles.helpers.read_files import doubt_about, report_on, vote_and_warnings

RANDOM = np.random.default_rng(3)
LOGITS = 4 * np.eye(5)[RANDOM.integers(5, size=300)] + RANDOM.normal(size=(300, 5))
PROBABILITIES = np.exp(LOGITS) / np.exp(LOGITS).sum(axis=1, keepdims=True)


def read(outputs: NDArray[np.float64], kind: str | None = None) -> NDArray[np.float64]:
    return read_answers([outputs], python_request(None, {"kind": kind}, ())).answers.vectors[0]


def kinds_of(folder: Path, *options: str, **models: NDArray[np.float64]) -> list[str]:
    """Return what ``poqi evaluate`` takes the numbers of each model for."""
    for name, outputs in models.items():
        np.save(folder / name, outputs)
    files = [folder / f"{name}.npy" for name in models]
    return [model["kind"] for model in report_on(*files, *options)["outputs"]]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "outputs",
    [
        LOGITS + 3,
        np.log(PROBABILITIES),
        PROBABILITIES * 100,
        PROBABILITIES.astype(np.float16),
        PROBABILITIES - 1e-9,
    ],
    ids=["few negative", "logarithms", "per cent", "float16", "rounding"],
)
def test_a_shift_or_a_scale_changes_nothing(outputs: NDArray[np.float64]) -> None:
    assert read(outputs) == pytest.approx(PROBABILITIES, abs=1e-3)


def test_minus_infinity_is_the_logarithm_of_nothing() -> None:
    with np.errstate(divide="ignore"):
        outputs = np.log(np.eye(3)[[0, 1, 2, 2]])
    assert read(outputs).tolist() == np.eye(3)[[0, 1, 2, 2]].tolist()
    with pytest.raises(ValueError, match="has NaN or infinity in 1 of its rows, first in row 1"):
        read(np.array([[0.0, -np.inf, -1.0], [-np.inf, -np.inf, -np.inf], [0.3, 0.0, -2.0]]))


def test_one_column_is_the_second_of_two_classes() -> None:
    sigmoid = PROBABILITIES[:, :1]
    expected = np.hstack([1 - sigmoid, sigmoid])
    assert read(sigmoid) == pytest.approx(expected)
    assert read(np.log(sigmoid / (1 - sigmoid)), "logits") == pytest.approx(expected)
    with pytest.raises(ValueError, match=r"per cent, or logits\? Divide them by 100"):
        read(sigmoid * 100)
    with pytest.raises(ValueError, match="whole numbers that look like labels"):
        read(np.array([[0.0], [3.0], [1.0]]), "probabilities")


@pytest.mark.slow
def test_doubts_are_settled_by_the_other_networks_or_the_user_and_told(tmp_path: Path) -> None:
    doubtful = (LOGITS - LOGITS.min()) / np.ptp(LOGITS)
    assert "rows do not sum up to 1" in doubt_about({"a": doubtful})
    assert read(LOGITS + 20, "logits") == pytest.approx(PROBABILITIES)
    for kind, others in ("logits", LOGITS), ("probabilities", PROBABILITIES):
        assert kinds_of(tmp_path, a=doubtful, **dict.fromkeys("bcd", others)) == [kind] * 4
    assert kinds_of(tmp_path, "--kind", "logits", a=doubtful) == ["logits"]
    assert vote_and_warnings({"a": doubtful}, kind="logits")[1] == []


@pytest.mark.slow
def test_a_few_logits_of_two_classes_can_look_like_probabilities(tmp_path: Path) -> None:
    few, others = np.array([[0.2], [0.7], [0.4]]), np.array([[-2.0], [3.1], [0.4]])
    assert kinds_of(tmp_path, a=few) == ["probabilities"]
    assert kinds_of(tmp_path, a=few, b=others) == ["logits"] * 2


def test_votes_of_a_forest_are_shares() -> None:
    votes = np.array([[100, 0, 0], [40, 60, 0], [10, 20, 70]])
    assert read(votes).tolist() == [[1, 0, 0], [0.4, 0.6, 0], [0.1, 0.2, 0.7]]


def test_clip_scores_are_no_shares() -> None:
    scores = np.array([[25.0, 20.0], [20.0, 25.0]])
    assert "kind='logits'" in doubt_about([scores])
    assert read(scores, "logits").max(axis=1) == pytest.approx(0.9933, abs=1e-4)

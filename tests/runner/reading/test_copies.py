"""Two files with the same outputs give a warning, because one model may be voting twice."""

import re
from pathlib import Path

import numpy as np
import pytest
from read_files import models_in, report_on, vote_and_warnings

CLASSES = "cat,dog,fox"


TRUTH = np.random.default_rng(0).integers(3, size=60)


def softmax_outputs(seed: int) -> np.ndarray:
    """Return random probabilities for 60 samples, from a model that is right about most of them."""
    logits = np.random.default_rng(seed).normal(size=(60, 3)) + 2 * np.eye(3)[TRUTH]
    return np.exp(logits) / np.exp(logits).sum(axis=1, keepdims=True)


def saved(path: Path, numbers: np.ndarray, decimals: str = "%.6f") -> None:
    np.savetxt(path, numbers, decimals, ",", header=CLASSES, comments="")


def test_a_copy_by_the_browser_is_named_with_the_option_that_leaves_it_out(
    tmp_path: Path,
) -> None:
    for name, seed in {"a": 1, "a (1)": 1, "b": 2, "c": 3}.items():
        saved(tmp_path / f"{name}.csv", softmax_outputs(seed))
    _, (warning,) = vote_and_warnings(tmp_path)
    assert warning == (
        "a (1): it has the same outputs as a, and both vote; if one is a copy, leave it out"
    )
    (warning,) = report_on(tmp_path)["warnings"]
    assert "if one is a copy, add --exclude 'a (1)'" in warning
    report = report_on(tmp_path, "--exclude", "a (1)")
    assert (models_in(report), report["warnings"]) == (["a", "b", "c"], [])


def test_the_same_numbers_in_two_formats_are_copies(tmp_path: Path) -> None:
    saved(tmp_path / "table.csv", softmax_outputs(1), "%.4f")
    np.save(tmp_path / "array.npy", np.log(softmax_outputs(1)) + 3)
    np.save(tmp_path / "other.npy", softmax_outputs(2))
    _, (names, warning) = vote_and_warnings(tmp_path)
    assert re.match(r"the names of the classes \(.*\) come only from table, so no guarantee", names)
    assert warning.startswith("table: it has the same outputs as array, and both vote")


@pytest.mark.parametrize("name", ["b", "a copy"])
def test_models_that_are_nearly_always_sure_can_agree(tmp_path: Path, name: str) -> None:
    """Two good models can answer the same labels, so equal labels alone give no warning.

    There is a warning if the name of a file says that it is a copy.
    """
    for file, numbers in {"a": TRUTH, name: TRUTH, "c": softmax_outputs(3).argmax(axis=1)}.items():
        saved(tmp_path / f"{file}.csv", np.eye(3)[numbers])
    assert len(vote_and_warnings(tmp_path)[1]) == (name == "a copy")

"""Ordinary test sets and outputs that could be mistaken for something else."""

import json
from itertools import product
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

import poqi
from poqi.main import main
from poqi_ensembles.load import read
from tests.ensembles.helpers.read_files import models_in, report_on, true_labels

TRUTH = np.arange(60) % 4


def probabilities(
    truth: NDArray[np.int64], lead: float = 6, models: int = 5
) -> NDArray[np.float64]:
    logits = lead * np.eye(truth.max() + 1)[truth]
    scores = np.exp(logits + np.random.default_rng(0).normal(size=(models, *logits.shape)))
    return np.asarray(scores / scores.sum(axis=2, keepdims=True))


def write_tables(folder: Path, header: str, first: list[str], scores: NDArray[np.float64]) -> None:
    for model, rows in enumerate(scores):
        lines = [
            ",".join([cell, *map("{:.5f}".format, row)])
            for cell, row in zip(first, rows, strict=True)
        ]
        (folder / f"net{model}.csv").write_text("\n".join([header, *lines]))


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    ("column", "lead", "in_blocks"), [*product(("y_true", "label"), (0.7, 3, 9), (True, False))]
)
def test_a_balanced_binary_test_set_in_order_keeps_its_samples(
    tmp_path: Path, column: str, lead: float, in_blocks: bool
) -> None:
    truth = np.arange(200) // 100 if in_blocks else np.arange(200) % 2
    scores = probabilities(truth, lead, 4)
    write_tables(tmp_path, f"{column},score", [*map(str, truth)], scores[..., 1:])
    stored = read(tmp_path)
    assert np.allclose(stored.answers.vectors, scores, atol=1e-4)
    assert stored.columns["score"] == "class"
    if column == "y_true":
        labels = stored.truth
        assert labels is not None
        assert labels.values.tolist() == truth.tolist()


@pytest.mark.slow
@pytest.mark.parametrize(("classes", "lead"), [*product((2, 3), (2, 12))])
def test_a_sorted_test_set_with_a_column_for_each_class_keeps_its_samples(
    tmp_path: Path, classes: int, lead: float
) -> None:
    truth = np.arange(50 * classes) // 50
    scores = probabilities(truth, lead, 4)
    header = ",".join(["y_true", *(f"p{number}" for number in range(classes))])
    write_tables(tmp_path, header, [*map(str, truth)], scores)
    assert np.allclose(read(tmp_path).answers.vectors, scores, atol=1e-4)


@pytest.mark.slow
def test_two_melted_classes_without_sample_names_stay_classes(tmp_path: Path) -> None:
    scores = probabilities(np.random.default_rng(1).integers(2, size=40), 2, 4)
    melted = scores.transpose(0, 2, 1).reshape(4, 80, 1)
    write_tables(tmp_path, "label,score", ["cat"] * 40 + ["dog"] * 40, melted)
    assert np.allclose(read(tmp_path).answers.vectors, scores, atol=1e-4)


@pytest.mark.slow
def test_columns_without_a_header_are_reported_as_classes(tmp_path: Path) -> None:
    for model, scores in enumerate(probabilities(TRUTH % 2)):
        np.savetxt(tmp_path / f"net{model}.txt", scores)
    assert report_on(tmp_path)["columns"] == {"column 0": "class", "column 1": "class"}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("shape", [(8, 8, 3), (3, 8, 8), (8, 8), (60, 60), (64,)])
def test_true_labels_are_found_beside_the_inputs(tmp_path: Path, shape: tuple[int, ...]) -> None:
    np.save(tmp_path / "all.npy", probabilities(TRUTH))
    images = np.random.default_rng(0).integers(255, size=(90, *shape), dtype=np.uint8)
    np.savez(tmp_path / "test.npz", images=images[:60], labels=TRUTH, lossless=np.ones(60, bool))
    np.savez(
        tmp_path / "both.npz",
        x_train=images,
        y_train=np.arange(90) % 4,
        x_test=images[:60],
        y_test=TRUTH[:, np.newaxis],
    )
    for name in "test", "both":
        assert true_labels(tmp_path / "all.npy", truth=tmp_path / f"{name}.npz") == TRUTH.tolist()


@pytest.mark.slow
def test_models_in_an_array_are_selected_by_number_or_by_the_name_of_the_array(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    np.save(tmp_path / "all.npy", probabilities(TRUTH))
    np.savez(tmp_path / "run.npz", probabilities=probabilities(TRUTH), labels=TRUTH)
    for unwanted in "1", "probabilities_1":
        assert models_in(report_on(tmp_path / "run.npz", "--exclude", unwanted)) == [
            "0",
            "2",
            "3",
            "4",
        ]
    command = ["evaluate", "--outputs", str(tmp_path / "all.npy"), "--json", "--faulty-nodes"]
    reports = []
    for liar in "3", "all_3":
        assert main([*command, liar]) == 0
        reports.append(json.loads(capsys.readouterr().out)["accuracy"])
    assert reports[0] == reports[1]
    assert main([*command, "other_3"]) == 2


@pytest.mark.parametrize(("total", "dtype"), [(100, np.int64), (255, np.uint8)])
def test_whole_numbers_for_each_class_are_scores(total: int, dtype: type[np.int64]) -> None:
    scores = (total * probabilities(TRUTH, 4)).astype(dtype)
    assert poqi.agree([*scores], kind="probabilities").labels.tolist() == TRUTH.tolist()


def test_small_whole_numbers_are_scores_only_if_the_user_says_so() -> None:
    numbers = [np.array([[0, 1, 2], [3, 1, 0]])]
    with pytest.raises(ValueError, match="kind='votes'"):
        poqi.agree(numbers)
    assert poqi.agree(numbers, kind="logits").labels.tolist() == [2, 0]

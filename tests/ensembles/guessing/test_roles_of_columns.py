"""Tests of inferring a column's role: outputs for a class, sample names, labels or other data."""

import csv
import io
import re
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    report_on,
    true_labels,
    vote_and_warnings,
    vote_on,
)

SAMPLES, CLASSES = 30, 4
NAMES = ("cat", "dog", "fox", "owl")
TRUE = np.random.default_rng(1).integers(CLASSES, size=SAMPLES)
LOGITS = 2 * np.eye(CLASSES)[TRUE] + np.random.default_rng(2).normal(size=(4, SAMPLES, CLASSES))
PROBABILITIES = np.exp(LOGITS) / np.exp(LOGITS).sum(axis=2, keepdims=True)
ANSWERS = LOGITS.argmax(axis=2)

Row = Sequence[object]


def save(path: Path, header: Row, rows: Sequence[Row], mark: str = ",") -> Path:
    text = io.StringIO()
    csv.writer(text, delimiter=mark).writerows([header, *rows] if header else rows)
    path.write_text(text.getvalue(), encoding="utf-8")
    return path


def tables(
    folder: Path, header: Row, row: Callable[[int, int], Row], outputs: NDArray[np.float64]
) -> Path:
    """Write a table for each of four networks, and return their folder.

    Each table has one row per sample: the cells from ``row(network, sample)``, followed by the
    network's outputs.
    """
    for node in range(4):
        rows = [[*row(node, sample), *outputs[node, sample]] for sample in range(SAMPLES)]
        save(folder / f"m{node}.csv", header, rows)
    return folder


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("outputs", [PROBABILITIES, LOGITS], ids=["probabilities", "logits"])
@pytest.mark.parametrize(
    ("header", "row", "samples"),
    [
        ("cat dog fox owl", lambda node, sample: [], ()),
        (", 0 1 2 3", lambda node, sample: [sample], ()),
        ("3 4 5 6", lambda node, sample: [], ()),
        ("ImageId cat dog fox owl", lambda node, sample: [sample + 1], ("1", "2", "3")),
        ("Bild cat dog fox owl", lambda node, sample: [900 - sample], ("900", "899", "898")),
        ("index name cat dog fox owl", lambda node, sample: [sample, f"{sample}.png"], ("0.png",)),
        ("predict cat dog fox owl", lambda node, sample: [ANSWERS[node, sample]], ()),
        ("correct cat dog fox owl", lambda node, sample: [int(ANSWERS[node, sample] == 1)], ()),
        ("fold cat dog fox owl", lambda node, sample: [sample % 5], ()),
        ("entropy cat dog fox owl", lambda node, sample: [0.1 + sample / 99 + node], ()),
        ("age cat dog fox owl", lambda node, sample: [20.5 + sample], ()),
    ],
)
def test_only_what_a_network_says_about_a_class_is_a_class(
    header: str,
    row: Callable[[int, int], Row],
    samples: tuple[str, ...],
    outputs: NDArray[np.float64],
    tmp_path: Path,
) -> None:
    vote = vote_on(tables(tmp_path, header.replace(",", "").split(" "), row, outputs))
    assert vote.predictions.tolist() == ANSWERS.tolist()
    assert vote.samples[: len(samples)] == samples
    assert vote.classes in (NAMES, (), ("3", "4", "5", "6"))
    if not vote.classes:
        assert report_on(tmp_path)["classes"] == CLASSES


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    ("classes", "labels"),
    [
        (NAMES, np.array(NAMES)[TRUE]),
        (NAMES, np.char.upper(NAMES)[TRUE]),
        (("prob_cat", "prob_dog", "prob_fox", "prob_owl"), np.array(NAMES)[TRUE]),
        (("p0", "p1", "p2", "p3"), TRUE),
        (("0", "1", "10", "2"), np.array([0, 1, 10, 2])[TRUE]),
        (("3", "4", "5", "6"), TRUE + 3),
        (NAMES, TRUE),
        ((), TRUE[:, np.newaxis]),
        ((), TRUE.astype(float)),
    ],
)
def test_labels_name_their_class(
    classes: Sequence[str], labels: NDArray[np.str_], tmp_path: Path
) -> None:
    """With classes called 0, 1, 10 and 2, the label 10 is the third class."""
    outputs = tables(tmp_path, classes, lambda node, sample: [], PROBABILITIES)
    np.save(tmp_path / "truth.npy", labels)
    assert true_labels(outputs, truth=tmp_path / "truth.npy") == TRUE.tolist()


@pytest.mark.slow
def test_the_number_and_the_name_of_a_class_are_labels(tmp_path: Path) -> None:
    outputs = tables(tmp_path, NAMES, lambda node, sample: [], PROBABILITIES)
    rows = [[label, NAMES[label]] for label in TRUE]
    file = save(tmp_path / "y.csv", ["label_id", "label_name"], rows)
    assert true_labels(outputs, truth=file) == TRUE.tolist()


@pytest.mark.slow
def test_a_column_that_is_only_called_like_true_labels_does_not_hide_them(tmp_path: Path) -> None:
    outputs = tables(tmp_path, NAMES, lambda node, sample: [], PROBABILITIES)
    rows = [[f"protein {sample}", NAMES[label]] for sample, label in enumerate(TRUE)]
    file = save(tmp_path / "y.csv", ["target", "label"], rows)
    assert true_labels(outputs, truth=file) == TRUE.tolist()


@pytest.mark.slow
def test_columns_and_rows_are_matched_by_their_names(tmp_path: Path) -> None:
    files = []
    for node in range(4):
        order = np.roll(np.arange(CLASSES), node)
        rows = [[sample, *PROBABILITIES[node, sample, order]] for sample in range(SAMPLES)]
        header = ["", *(("0", "1", "10", "2")[column] for column in order)]
        files.append(save(tmp_path / f"m{node}.csv", header, [*rows[node:], *rows[:node]]))
    assert vote_on(files).predictions.tolist() == ANSWERS.tolist()
    save(tmp_path / "y.csv", ["", "0"], [[n, (0, 1, 10, 2)[TRUE[n]]] for n in range(SAMPLES)][::-1])
    assert true_labels(files, truth=tmp_path / "y.csv") == TRUE.tolist()


@pytest.mark.slow_after_first
@pytest.mark.parametrize("names", [("18_24", "25_34", "35_44", "45_54"), ("False", "True")])
def test_names_can_look_like_numbers_to_python(names: tuple[str, ...], tmp_path: Path) -> None:
    shown = PROBABILITIES[:, :, : len(names)]
    shown = shown / shown.sum(axis=2, keepdims=True)
    vote = as_guessed(tables(tmp_path, names, lambda node, sample: [], shown))
    assert (len(vote.labels), vote.classes) == (SAMPLES, names)


@pytest.mark.slow  # Tries many forms of input.
def test_numbers_for_classes_in_several_orders_are_asked_about(tmp_path: Path) -> None:
    save(tmp_path / "a.csv", NAMES, PROBABILITIES[0])
    save(tmp_path / "b.csv", NAMES[::-1], PROBABILITIES[1][:, ::-1])
    np.save(tmp_path / "y.npy", TRUE)
    files = (tmp_path / "a.csv", tmp_path / "b.csv")
    with pytest.raises(ValueError, match="give their order with classes="):
        true_labels(files, truth=tmp_path / "y.npy")
    assert true_labels(files, truth=tmp_path / "y.npy", classes=NAMES) == TRUE.tolist()
    np.save(tmp_path / "c.npy", PROBABILITIES[2])
    _, (warning,) = vote_and_warnings([*files, tmp_path / "c.npy"])
    assert re.match(r"c has no vote: .*c\.npy does not say which class is which", warning)


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    ("name", "said", "is_true"),
    [
        ("Label", lambda node, sample: ANSWERS[node, sample], False),
        ("predicted label", lambda node, sample: TRUE[sample], False),
        ("label", lambda node, sample: TRUE[sample], True),
        ("y_true", lambda node, sample: TRUE[sample], True),
        ("species", lambda node, sample: TRUE[sample], False),
    ],
)
def test_a_models_own_answer_is_never_the_truth(
    name: str, said: Callable[[int, int], int], is_true: bool, tmp_path: Path
) -> None:
    header = [name, *NAMES]
    outputs = tables(tmp_path, header, lambda node, sample: [NAMES[said(node, sample)]], LOGITS)
    if is_true:
        assert true_labels(outputs) == TRUE.tolist()
    else:
        with pytest.raises(ValueError, match=r"no true labels|decisions in predicted label"):
            true_labels(outputs)


@pytest.mark.slow
def test_a_file_of_answers_among_the_outputs_is_no_truth(tmp_path: Path) -> None:
    tables(tmp_path, NAMES, lambda node, sample: [], LOGITS)
    save(tmp_path / "m4.csv", ["label"], [[NAMES[answer]] for answer in ANSWERS[0]])
    with pytest.raises(ValueError, match="no true labels"):
        true_labels(tmp_path)
    assert vote_on(tmp_path).predictions[4].tolist() == ANSWERS[0].tolist()
    assert true_labels(tmp_path, truth=tmp_path / "m4.csv") == ANSWERS[0].tolist()


@pytest.mark.slow
def test_files_with_different_truths_are_refused(tmp_path: Path) -> None:
    outputs = tables(
        tmp_path, ["y_true", *NAMES], lambda node, sample: [ANSWERS[node, sample]], LOGITS
    )
    with pytest.raises(ValueError, match="have different labels in y_true, but only one"):
        true_labels(outputs)


def one_hot(folder: Path, first: Row) -> list[Path]:
    rows = np.eye(2, dtype=int)[np.arange(20) // 3 % 2].tolist()
    return [save(folder / f"m{node}.csv", first, rows) for node in range(3)]


@pytest.mark.slow
def test_a_first_row_that_could_be_names_or_a_sample(tmp_path: Path) -> None:
    """The first row ``0,1`` is in doubt, unless an option or another file shows what it is."""
    files = tuple(one_hot(tmp_path, ["0", "1"]))
    assert re.search("first row.*header=0.*header='none'", doubt_about(files))
    for header, samples in ((0, 20), (False, 21), ("none", 21)):
        vote, warnings = vote_and_warnings(files, header=header)
        assert (len(vote.labels), warnings) == (samples, [])
    np.save(tmp_path / "other.npy", np.eye(2)[np.zeros(20, dtype=int)])
    assert len(vote_on([*files, tmp_path / "other.npy"]).labels) == 20


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("first", ["0", "3"])
@pytest.mark.filterwarnings("ignore:.* has only one model")
def test_the_outputs_tell_whether_labels_have_a_header(first: str, tmp_path: Path) -> None:
    np.save(tmp_path / "m.npy", PROBABILITIES[0])
    outputs = tmp_path / "m.npy"
    save(tmp_path / "y.csv", [first], TRUE[:, np.newaxis])
    assert true_labels(outputs, truth=tmp_path / "y.csv") == TRUE.tolist()
    save(tmp_path / "y.csv", [], TRUE[:, np.newaxis])
    assert true_labels(outputs, truth=tmp_path / "y.csv") == TRUE.tolist()

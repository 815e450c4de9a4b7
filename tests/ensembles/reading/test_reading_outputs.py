"""Tests of reading outputs and labels: model names, probabilities or logits, and errors."""

import re
import tracemalloc
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from numpy.typing import NDArray

from poqi_core.version import format_fields
from poqi_ensembles.kinds.checks import warnings_about_accuracy
from poqi_ensembles.load import read
from poqi_runner.paper.outputs import (
    SHIPPED,
    OutputsFile,
    read_outputs,
    rounded,
    shipped_outputs,
    write_outputs,
)
from tests.ensembles.helpers.read_files import (
    models_in,
    refusal_of,
    report_on,
    true_labels,
    vote_of_a_certificate,
    vote_on,
)

LOGITS = np.array([[2.0, 0.0, -1.0], [0.0, -1.0, 5.0]], dtype=np.float32)
PROBABILITIES = np.array([[0.7, 0.2, 0.1], [0.25, 0.25, 0.5]], dtype=np.float32)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    tmp_path = tmp_path / "outputs"
    tmp_path.mkdir()
    np.save(tmp_path / "b_resnet.npy", LOGITS)
    np.save(tmp_path / "a_vgg.npy", PROBABILITIES)
    np.save(tmp_path / "c_crossval_probs.npy", PROBABILITIES)
    (tmp_path / "README.md").write_text("not an array")
    return tmp_path


def softmax(logits: NDArray[np.float64]) -> NDArray[np.float64]:
    return np.exp(logits) / np.exp(logits).sum(axis=-1, keepdims=True)


def refusal(folder: Path) -> str:
    """Return the reason, which has one line; the list of the files can follow it."""
    with pytest.raises(ValueError, match=r"\A.*(\Z|\n\nThese files)") as refused:
        vote_on(folder)
    return str(refused.value).splitlines()[0]


def test_files_become_nodes_in_the_order_of_their_names_without_the_cross_validated_one(
    folder: Path,
) -> None:
    outputs = read(folder)
    assert outputs.names == ("a_vgg", "b_resnet")
    assert [source.kind for source in outputs.sources] == ["probabilities", "logits"]
    assert outputs.left_out == ("c_crossval_probs",)
    assert outputs.answers.vectors[0] == pytest.approx(PROBABILITIES, abs=1e-6)
    # These are e^2, e^0 and e^-1 divided by their sum.
    row = np.array([7.38905609893065, 1.0, 0.36787944117144233])
    assert outputs.answers.vectors[1, 0] == pytest.approx(row / row.sum())


@pytest.mark.slow
def test_names_and_patterns_choose_the_nodes_and_their_order(folder: Path) -> None:
    chosen = report_on(folder, "--nodes", "b_resnet.npy,*")
    assert models_in(chosen) == ["b_resnet", "a_vgg", "c_crossval_probs"]
    fewer = report_on(folder, "--exclude", "a_*", "--samples", 1)
    assert (models_in(fewer), fewer["samples"]) == (["b_resnet", "c_crossval_probs"], 1)


def test_a_missing_folder_an_empty_one_and_a_missing_node(folder: Path, tmp_path: Path) -> None:
    assert "there is no folder" in refusal(tmp_path / "nowhere")
    (tmp_path / "empty").mkdir()
    assert "has no outputs; it should have a file for each node" in refusal(tmp_path / "empty")
    assert "no node called 'd_*'; the nodes are a_vgg" in refusal_of(folder, "--nodes", "a_vgg,d_*")
    (folder / "d.npy").mkdir()
    assert "cannot read" in refusal(folder)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("array", "complaint"),
    [
        (np.zeros((3, 3)), "has 3 samples, and other models have 2"),
        (np.zeros(6), "has 6 labels and the outputs have 2 samples"),
        (np.zeros((0, 3)), "has no answers"),
        (np.array([[0.0, -1.0, 2.0], [np.nan, 0.0, 0.0]]), "NaN or infinity in 1 .* row 1"),
        (np.array([[0.5, 0.5, 0.0], [0.9, -0.5, 0.6]]), "a negative number .* first in row 1"),
        (np.array([["a", "b", "c"]] * 2), r"only <U1 \(2, 3\)"),
        (np.array([[1, {2}]], dtype=object), "save plain numbers"),
    ],
)
def test_arrays_that_are_no_outputs_are_named(
    folder: Path, array: NDArray[np.float64], complaint: str
) -> None:
    np.save(folder / "d.npy", array)
    assert re.search(f"d.npy.*{complaint}", " ".join(report_on(folder)["warnings"]))
    assert vote_on(folder).predictions[:2].tolist() == [[0, 2]] * 2, "the others are read as before"


@pytest.mark.parametrize("name", ["b.npy", "b.npz"])
def test_damaged_files_are_refused_in_one_line(tmp_path: Path, name: str) -> None:
    path = tmp_path / name
    array = np.random.default_rng(0).random((50, 3))
    if path.suffix == ".npy":
        np.save(path, array)
    else:
        np.savez_compressed(path, b=array)
    sound = path.read_bytes()
    for damaged in (b"", sound[:-1], sound[:60], b"PK\x03\x04" + sound[4:40], b"text"):
        path.write_bytes(damaged)
        assert f"{name} is not a NumPy file, or is damaged" in refusal(path)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:no vote for c_crossval")
def test_labels_that_fit_and_labels_that_do_not(folder: Path, tmp_path: Path) -> None:
    outputs = folder
    np.savez(tmp_path / "test.npz", labels=np.array([2, 0]), images=np.zeros(3))
    assert true_labels(outputs, truth=tmp_path / "test.npz") == [2, 0]
    np.save(tmp_path / "from 1.npy", np.array([3, 1]))
    vote = vote_of_a_certificate(outputs, tmp_path / "from 1.npy")
    assert vote.truth.tolist() == [2, 0]
    assert "labels 1 to 3 are taken as the classes 0 to 2" in vote.renumbering
    for values, complaint in (
        ([0.5, 1.5], "has the label '0.5' in row 0"),
        ([[0, 2]], "labels must be whole numbers"),
        ([0, 1, 2, 0], "has 4 labels and the outputs have 2 samples"),
        ([-1, 0], "gives sample 0 the label -1"),
        ([0, 3], "gives sample 1 the label 3"),
        ([2, 3], "the classes 0 to 2; subtract 1 from each label"),
        ([1, 4], "the classes 0 to 2(?!; subtract)"),
    ):
        np.save(tmp_path / "y.npy", np.array(values))
        with pytest.raises(ValueError, match=complaint):
            true_labels(outputs, truth=tmp_path / "y.npy")


def networks(classes: int, samples: int = 500) -> list[NDArray[np.float64]]:
    """Return random logits of three networks with low, high and very high confidence."""
    generator = np.random.default_rng(classes)
    true = generator.integers(classes, size=samples)
    found = []
    for sure in (1.0, 4.0, 12.0):
        logits = generator.standard_normal((samples, classes))
        logits[np.arange(samples), true] += sure
        found.append(logits)
    return found


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(("classes", "decimals"), [(2, 2), (10, 2), (100, 3), (1000, 4)])
def test_logits_and_probabilities_are_told_apart(
    tmp_path: Path, classes: int, decimals: int
) -> None:
    """Probabilities are told apart from logits even if they are rounded or in per cent."""
    for logits in networks(classes):
        exact = softmax(logits)
        np.save(tmp_path / "a_logits.npy", logits - logits.mean(axis=1, keepdims=True))
        np.save(tmp_path / "b_decimals.npy", exact.round(decimals).astype(np.float32))
        np.save(tmp_path / "c_float16.npy", exact.astype(np.float16))
        np.save(tmp_path / "d_percent.npy", 100 * exact)
        outputs = read(tmp_path)
        assert [source.kind for source in outputs.sources] == ["logits", *["probabilities"] * 3]
        assert outputs.answers.vectors.sum(axis=2) == pytest.approx(1)
        assert abs(outputs.answers.vectors - exact).max() < 0.1


@pytest.mark.slow
def test_permuted_classes_and_chance_are_noticed(tmp_path: Path) -> None:
    generator = np.random.default_rng(12)
    true = generator.integers(12, size=3000)
    answers = np.where(generator.random(3000) < 0.6, true, generator.integers(12, size=3000))
    swapped = np.arange(12)
    swapped[[3, 5]] = 5, 3
    shuffled = generator.permutation(answers)
    said = np.stack([answers, (answers + 1) % 12, swapped[answers], (answers + 1) % 12, shuffled])
    for name, labels in zip([*"abcde", "labels"], [*said, true], strict=True):
        np.save(tmp_path / name, labels)
    *_, shifted, exchanged, chance = report_on(tmp_path)["warnings"]
    assert shifted.startswith("b, d: its classes look permuted")
    assert exchanged.endswith("in its outputs class 3 is label 5, class 5 is label 3")
    assert chance.startswith("e: right no more often than by chance")


def test_twenty_thousand_classes_take_little_memory() -> None:
    true = np.repeat(np.arange(0, 20_000, 200), 10)
    tracemalloc.start()
    try:
        (fault,) = warnings_about_accuracy(["a"], (true[np.newaxis] + 200) % 20_000, true, 20_000)
        _, most = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert "class 0 is label 19800" in fault
    # A dense confusion matrix would take 3 GB.
    assert most < 5 * 2**20


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize("name", SHIPPED)
def test_real_networks_give_no_warning_however_few_samples(name: str) -> None:
    names, vectors, labels, *_ = read(shipped_outputs(name)).labelled_scores()
    answers = vectors.argmax(axis=2)
    for samples in (1, 2, 5, 10, 30, 100, 1000, 10_000):
        said, true = answers[:, :samples], labels[:samples]
        assert warnings_about_accuracy(names, said, true, 10) == ()


@pytest.mark.slow
def test_the_file_of_poqi_paper_outputs_is_read_as_it_was_written(tmp_path: Path) -> None:
    path = tmp_path / "o.npz"
    vectors = np.stack([rounded(softmax(logits)) for logits in networks(5, 4)])
    file = OutputsFile(("vgg16", "resnet20", "a"), vectors, np.array([0, 4, 2, 1]), {"n": [1.5]})
    write_outputs(path, file)
    again = read_outputs(path)
    assert (again.names, again.note) == (file.names, {**file.note, **format_fields(1)})
    assert again.vectors.tobytes() == vectors.tobytes()
    vote = vote_of_a_certificate(path)
    assert (vote.nodes, vote.truth.tolist()) == (file.names, [0, 4, 2, 1])
    np.savez(path, names=np.array(["a"]), note=np.array('{"format": 2, "poqi": "9.1"}'))
    with pytest.raises(ValueError, match=r"it has format 2, .* formats up to 1; PoQI 9.1 reads it"):
        vote_on(path)
    np.savez(path, names=np.array(["a"]))
    with pytest.raises(ValueError, match="was not written by poqi paper outputs"):
        read_outputs(path)


@pytest.mark.slow  # Tries many drawn inputs.
@given(st.lists(st.floats(-30, 30), min_size=2, max_size=10), st.data())
def test_rounding_keeps_the_label_and_is_hardly_off(
    logits: list[float], data: st.DataObject
) -> None:
    """Files store probabilities as float16, whose rounding can make the two highest ones tie."""
    array = np.array([logits])
    close = data.draw(st.floats(0, 1e-4))
    array[0, data.draw(st.integers(0, len(logits) - 1))] = array.max() + close
    exact = softmax(array)
    kept = rounded(exact)
    greatest = int(exact[0].argmax())
    assert np.flatnonzero(kept[0] == kept[0].max()).tolist() == [greatest]
    # The error is up to half a float16 step between 0.5 and 1, plus a full step to break a tie.
    assert abs(kept - exact).max() <= 3 * 2.0**-12


@pytest.mark.slow
def test_reading_says_how_far_it_has_got(tmp_path: Path) -> None:
    for name in "ab":
        np.save(tmp_path / f"{name}.npy", np.eye(10)[:6])
    reports: list[tuple[int, int]] = []
    read(tmp_path, None, lambda done, total: reports.append((done, total)))
    assert reports == [(0, 2), (1, 2)]

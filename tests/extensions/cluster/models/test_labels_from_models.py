"""Tests of which functions can serve as a model, and which answers count as labels or scores."""

import asyncio
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi_cluster.inputs import Inputs, inputs_of
from poqi_cluster.models.labels import read_answer
from poqi_cluster.models.worker import ModelProcess
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.models.load import load_model
from poqi_ensembles.models.model import ModelLoadError


@pytest.mark.parametrize(
    ("said", "classes", "labels"),
    [
        ([2, 0], (), (2, 0)),
        ([[2], [0]], ("a", "b", "c"), (2, 0)),
        (["b", None], ("a", "b"), (1, ABSTAINS)),
        (["7", "3"], (), (7, 3)),
        ([[0.2, 0.8], [float("nan"), 1]], (), (1, ABSTAINS)),
        ([[0.2, float("-inf")], [1, float("inf")]], (), (0, ABSTAINS)),
        ([0.9, 0.2], ("a", "b"), (1, 0)),
        (np.array([[0.5], [1.0]], np.float32), ("a", "b"), (ABSTAINS, 1)),
        (np.array([2.0, 0.0]), ("a", "b", "c"), (2, 0)),
    ],
)
def test_a_model_gives_scores_or_labels(
    said: object, classes: tuple[str, ...], labels: tuple[int, ...]
) -> None:
    assert read_answer(said, 2, classes) == (labels, "")


@pytest.mark.parametrize(
    ("said", "classes", "reason"),
    [
        # A model may echo a number from its input, and this number is the label that accepts a
        # membership change.
        (["3", "2147483647"], (), "the model answers 2147483647"),
        ([[0.9], [0.2]], (), r"this score belongs to; .* numpy.column_stack\(\[1 - p, p\]\)"),
        ([0.9, 0.2], (), "which class this score belongs to"),
        ([0.9, 0.2], ("a", "b", "c"), "which class this score belongs to"),
        ([0.9, -1.2], ("a", "b"), "which class this score belongs to"),
        ([0, 2], ("a", "b"), "answers 2, but the classes are a, b"),
        ([0, -1], (), "answers -1"),
        (["a", "b"], (), "cluster.toml names no classes"),
        ([1, 2], ("1", "2", "3"), "the name of one class and the number of another"),
        ([0, 1, 1], (), r"shape \(3,\) for 2 inputs"),
    ],
)
def test_answers_of_a_model_that_could_mean_another_class_are_refused(
    said: object, classes: tuple[str, ...], reason: str
) -> None:
    with pytest.raises(ValueError, match=reason):
        read_answer(said, 2, classes)


def test_an_input_with_an_unknown_name_gets_no_label() -> None:
    labels, problem = read_answer(["a", "x"], 2, ("a", "b"))
    assert labels == (0, ABSTAINS)
    assert problem == "the model answers 'x', but the classes are a, b"


def test_unnamed_scores_give_a_label_only_for_as_many_classes_as_the_cluster_has() -> None:
    random = np.random.default_rng(0)
    for scores, classes in random.integers(2, 6, (20, 2)).tolist():
        given, names = random.random((3, scores)), ["ant", "bee", "cat", "dog", "eel"][:classes]
        for answer in given, given.tolist(), pd.DataFrame(given):
            if scores == classes:
                assert read_answer(answer, 3, names).labels == (*given.argmax(axis=1),)
            else:
                with pytest.raises(ValueError, match=f"{scores} scores"):
                    read_answer(answer, 3, names)


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("open('forest.joblib')", "cannot be loaded: FileNotFoundError: .*forest.joblib"),
        ("judge = 3", "is not a function, but a int"),
        ("other = print", "there is no model .*; name it as module:function"),
    ],
)
def test_a_model_that_cannot_be_used_is_refused_with_the_cause(
    code: str, reason: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(str(tmp_path))
    name = f"model_{len(code)}"
    (tmp_path / f"{name}.py").write_text(code, encoding="utf-8")
    with pytest.raises(ModelLoadError, match=reason):
        load_model(f"{name}:judge")


MOODS = """
def mood(texts):
    if any("refuse" in text for text in texts):
        raise ValueError("I'm sorry")
    return ["maybe" if "odd" in text else "good" for text in texts]

def broken(texts):
    raise ValueError(f"asked about {len(texts)}")

def nan(rows):
    return [[float("nan"), 1] if row[0] > 1 else [0, 1] for row in rows]
"""


def asked(function: str, inputs: Inputs, folder: Path, monkeypatch: pytest.MonkeyPatch):
    """Run ``function`` from the source text ``MOODS`` as a model in its own process.

    Returns ``(labels of the inputs, reason why some have no label)``.
    """
    (folder / "moods.py").write_text(MOODS, encoding="utf-8")
    monkeypatch.syspath_prepend(str(folder))
    monkeypatch.setenv("PYTHONPATH", str(folder))

    async def ask():
        model = ModelProcess(f"moods:{function}", 5, ("bad", "good"))
        await model.start()
        try:
            return await model.classify(inputs), model.problem
        finally:
            model.stop()

    return asyncio.run(ask())


@pytest.mark.slow  # Starts a model's process.
def test_one_input_that_fails_takes_no_other_one_its_vote(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    texts = [f"text {number}" for number in range(50)]
    texts[7], texts[33] = "please refuse", "an odd one"
    labels, problem = asked("mood", inputs_of(texts), tmp_path, monkeypatch)
    assert labels == tuple(ABSTAINS if place in (7, 33) else 1 for place in range(50))
    assert "ValueError: I'm sorry" in problem
    assert "the model answers 'maybe', but the classes are bad, good" in problem


@pytest.mark.slow  # Starts a model's process.
def test_a_model_that_always_fails_is_not_asked_about_every_input(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    said, _ = asked("broken", inputs_of(["a text"] * 4096), tmp_path, monkeypatch)
    assert said == "ValueError: asked about 4096"


@pytest.mark.slow  # Starts a model's process.
def test_a_model_that_says_nan_is_doubted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    labels, problem = asked("nan", np.array([[1], [2], [3]]), tmp_path, monkeypatch)
    assert labels == (1, ABSTAINS, ABSTAINS)
    assert problem == ("it gave NaN, infinity or the same score for all classes for 2 of 3 inputs")


@pytest.mark.slow  # Starts a model's process.
@pytest.mark.parametrize(
    ("own", "classes", "labels"),
    [
        (["Cat", "Dog"], ("dog", "cat"), (1, 0)),
        (["Cat", "Dog"], ("dog", "fox"), (ABSTAINS, 0)),
        ([3, 7], (), (3, 7)),
        (["Cat", "Dog"], ("ham", "spam"), "'Cat', 'Dog', but the cluster has 'ham', 'spam'"),
    ],
)
def test_the_classes_of_a_model_are_matched_by_name(
    own: list[object],
    classes: tuple[str, ...],
    labels: object,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    (tmp_path / "pets.py").write_text(
        f"class Pets:\n    classes_ = {own}\n"
        "    def predict(self, rows): return [self.classes_[n] for n in rows.argmax(1)]\n"
        "    def predict_proba(self, rows): return rows\npets = Pets()\n"
    )
    monkeypatch.syspath_prepend(str(tmp_path))

    async def ask() -> object:
        model = ModelProcess("pets:pets", 60, classes)
        try:
            return await model.classify(np.array([[0.9, 0.1], [0.2, 0.8]]))
        finally:
            model.stop()

    said = asyncio.run(ask())
    assert labels in said if isinstance(labels, str) else said == labels


DEADLY = """
import os, time

def label(rows):
    if any(row[0] == 66 for row in rows):
        os._exit(1)
    if any(row[0] == 77 for row in rows):
        time.sleep(100)
    return [int(row[0]) for row in rows]
"""


@pytest.mark.slow  # Starts a model's process.
def test_an_input_that_ends_the_process_of_the_model_takes_no_other_one_its_label(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "deadly.py").write_text(DEADLY, encoding="utf-8")
    monkeypatch.syspath_prepend(str(tmp_path))
    rows = np.arange(60, dtype=np.uint8)[:, None]
    rows[7], rows[33] = 66, 77

    async def ask() -> None:
        model = ModelProcess("deadly:label", 5)
        try:
            said = await model.classify(rows)
            assert "died" in said or "gave no answer" in said
            assert model.has_ended
            labels = await model.classify(rows, in_parts=True)
            assert labels == tuple(ABSTAINS if one in (7, 33) else one for one in range(60))
            assert "the process of the model deadly:label died" in model.problem
            assert "gave no answer in 0.5 s" in model.problem
        finally:
            model.stop()

    asyncio.run(ask())

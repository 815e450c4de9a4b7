"""Tables with random outputs and layouts are read correctly, or an error asks how to read them."""

from collections.abc import Sequence
from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import pytest
from numpy.typing import NDArray

from poqi_ensembles.load import read
from poqi_runner.paper.outputs import shipped_outputs
from tests.soaking import scaled

ANIMALS = ("cat", "dog", "fox", "owl", "yak", "bee")
NETS = ("vgg", "resnet", "vit", "mlp", "svm")


REAL = read(shipped_outputs("cifar10")).answers.vectors.astype(float)


class RandomOutputs:
    """Random outputs of one to five models for the same samples.

    Attributes:
        models: the names of the models.
        samples: the names of the samples.
        classes: the names of the classes.
        vectors: the probabilities, by model, sample and class.
        numbers: the numbers to write to a file: the probabilities, or logits.
    """

    def __init__(self, seed: int) -> None:
        self.random, numbers = Random(seed), np.random.default_rng(seed)
        self.models = NETS[: self.random.choice([1, 2, 3, 4, 5])]
        self.classes = ANIMALS[: self.random.randint(2, 6)]
        count = self.random.choice([3, 6, 12, 25, 60])
        self.samples = [f"{name}.jpg" for name in numbers.permutation(900)[:count]]
        true = numbers.integers(len(self.classes), size=count)
        shape = (len(self.models), count, len(self.classes))
        logits = numbers.normal(size=shape) + 3 * np.eye(shape[2])[true]
        if seed % 2:  # Real networks are more confident, and their logits are correlated.
            some = numbers.choice(10_000, count), numbers.choice(10, shape[2], replace=False)
            known = REAL[: shape[0]][:, some[0]][:, :, some[1]]
            logits = np.log(known + 1e-6) + numbers.normal(size=(*shape[:2], 1))
        self.is_logits = self.random.random() < 0.4
        self.vectors = np.exp(logits) / np.exp(logits).sum(axis=2, keepdims=True)
        self.numbers = logits.round(4) if self.is_logits else self.vectors.round(5)

    def table(self, model: int) -> pd.DataFrame:
        """Return a model's outputs with a row for each sample and a column for each class."""
        frame = pd.DataFrame(self.numbers[model], columns=list(self.classes))
        frame.insert(0, "image", self.samples)
        if self.random.random() < 0.5:
            frame = frame.sample(frac=1, random_state=model)
            frame = frame[["image", *self.random.sample(self.classes, len(self.classes))]]
        return frame

    def with_more_columns(self, model: int) -> pd.DataFrame:
        """Return the table of a model, sometimes with more columns, such as the predicted label."""
        frame, kind = self.table(model), self.random
        if kind.random() < 0.3:
            frame["fold"] = [int(name[0]) % 3 for name in frame.image]
        if kind.random() < 0.3:
            frame["prediction"] = frame[list(self.classes)].idxmax(axis=1)
        if kind.random() < 0.2:
            frame["seconds"] = np.random.default_rng(model).gamma(3, 0.2, len(frame)).round(2)
        return frame


def a_file_for_each_model(drawn: RandomOutputs, folder: Path) -> None:
    for model, name in enumerate(drawn.models):
        drawn.with_more_columns(model).to_csv(folder / f"{name}.csv", index=False)


def rows_for_each_class(drawn: RandomOutputs, folder: Path) -> None:
    for model, name in enumerate(drawn.models):
        long = drawn.table(model).melt("image", var_name="label", value_name="score")
        long.to_csv(folder / f"{name}.csv", index=drawn.random.random() < 0.5)


def rows_of_all_models(drawn: RandomOutputs, folder: Path) -> None:
    frames = [drawn.table(n).assign(model=name) for n, name in enumerate(drawn.models)]
    pd.concat(frames).to_csv(folder / "all.csv", index=drawn.random.random() < 0.5)


def rows_for_each_model_and_class(drawn: RandomOutputs, folder: Path) -> None:
    frames = [drawn.table(n).assign(model=name) for n, name in enumerate(drawn.models)]
    long = pd.concat(frames).melt(["image", "model"], var_name="class", value_name="p")
    long.sample(frac=1, random_state=1).to_csv(folder / "all.csv", index=False)


def models_side_by_side(drawn: RandomOutputs, folder: Path) -> None:
    frames = [drawn.table(n).set_index("image") for n in range(len(drawn.models))]
    named = [frame.add_prefix(f"{net}_") for net, frame in zip(drawn.models, frames, strict=True)]
    pd.concat(named, axis=1).to_csv(folder / "all.csv")


def lists(drawn: RandomOutputs, folder: Path) -> None:
    for name, rows in zip(drawn.models, drawn.numbers.tolist(), strict=True):
        held = pd.DataFrame({"image": drawn.samples, "outputs": rows})
        held.sample(frac=1, random_state=len(name)).to_csv(folder / f"{name}.csv", index=False)


def the_best_first(drawn: RandomOutputs, folder: Path) -> None:
    for name, rows in zip(drawn.models, drawn.numbers, strict=True):
        order = np.argsort(-rows, axis=1)
        held: dict[str, object] = {"image": drawn.samples}
        for index in range(len(drawn.classes)):
            held[f"class_{index}"] = np.array(drawn.classes)[order[:, index]]
            held[f"score_{index}"] = np.take_along_axis(rows, order, axis=1)[:, index]
        pd.DataFrame(held).to_csv(folder / f"{name}.csv", index=False)


def best_answers(drawn: RandomOutputs, folder: Path) -> None:
    """Write a table for each model with only the most probable class of each sample.

    In half of the calls, the tables also have a column with the probability of that class.
    """
    has_scores = drawn.random.random() < 0.5
    for name, rows in zip(drawn.models, drawn.vectors, strict=True):
        held = {"image": drawn.samples, "label": np.array(drawn.classes)[rows.argmax(axis=1)]}
        frame = pd.DataFrame(held | ({"score": rows.max(axis=1)} if has_scores else {}))
        frame.sample(frac=1, random_state=len(name)).to_csv(folder / f"{name}.csv", index=False)


def parts_of_a_table(drawn: RandomOutputs, folder: Path) -> None:
    drawn.models, drawn.vectors = drawn.models[:1], drawn.vectors[:1]
    frame, half = drawn.table(0), len(drawn.samples) // 2
    frame[:half].to_csv(folder / "part-0.csv", index=False)
    frame[half:].to_csv(folder / "part-1.csv", index=False)


def arrays(drawn: RandomOutputs, folder: Path) -> None:
    for name, rows in zip(drawn.models, drawn.numbers, strict=True):
        np.save(folder / f"{name}.npy", rows)


WRITERS = (
    a_file_for_each_model,
    rows_for_each_class,
    rows_of_all_models,
    rows_for_each_model_and_class,
    models_side_by_side,
    lists,
    the_best_first,
    best_answers,
    parts_of_a_table,
    arrays,
)


def vectors_in(folder: Path, drawn: RandomOutputs) -> NDArray[np.float64]:
    """Read the outputs in ``folder``, and sort models, samples and classes as in ``drawn``."""
    outputs = read(folder)
    names = [next((n for n in drawn.models if n in one), "") for one in outputs.names]
    assert len(names) == len(drawn.models)
    models = [names.index(name) for name in drawn.models] if all(names) else [0]
    samples = places(drawn.samples, [*map(str, outputs.answers.samples)])
    classes = places(drawn.classes, [*map(str, outputs.answers.classes)])
    with_none = np.pad(outputs.scores().vectors, ((0, 0), (0, 0), (0, 1)))
    return with_none[np.ix_(models, samples, classes)]


def places(wanted: Sequence[str], known: Sequence[str]) -> list[int]:
    """Return the index in ``known`` of each name in ``wanted``; -1 if the name is missing.

    A known name such as ``vgg_cat`` counts as ``cat``.  If ``known`` is empty, the result is
    0, 1, 2 and so on.
    """
    if not known:
        return [*range(len(wanted))]
    names = [name.rpartition("_")[2] for name in known]
    # A class that no model has predicted can be missing; it maps to the last column.
    return [names.index(name) if name in names else -1 for name in wanted]


def check(seed: int, folder: Path) -> str:
    """Write and read random tables; return the error message, or "" if they are read correctly."""
    drawn = RandomOutputs(seed)
    write = drawn.random.choice(WRITERS)
    write(drawn, folder)
    try:
        found = vectors_in(folder, drawn)
    except ValueError as error:
        return str(error)
    assert found.argmax(axis=2).tolist() == drawn.vectors.argmax(axis=2).tolist()
    if write is not best_answers:
        assert found == pytest.approx(drawn.vectors, abs=1e-3)
    return ""


@pytest.mark.slow  # Tries many drawn inputs.
def test_random_tables_are_read_right_or_asked_about(tmp_path: Path) -> None:
    asked = []
    for seed in range(scaled(ci=20, soak=80)):
        folder = tmp_path / str(seed)
        folder.mkdir()
        asked.append(check(seed, folder))
    assert sum(map(bool, asked)) < 8, [one for one in asked if one]

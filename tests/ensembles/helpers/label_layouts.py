"""Drawn outputs and files of true labels: with ids of many forms, in many orders."""

import random
from pathlib import Path
from typing import NamedTuple

import pandas as pd

MODELS = ("ann", "bob", "dan", "eve")
KINDS = ("votes", "texts", "numbers", "multilabel")
CLASSES, TAGS = ("cat", "dog", "fox"), ["sun", "rain", "fog"]

_IDS = {
    "from 0": lambda row: row,
    "from 1": lambda row: row + 1,
    "from 50": lambda row: row + 50,
    "sparse": lambda row: 7 * row + 3,
    "files": lambda row: f"p{row}.jpg",
}


class Layout(NamedTuple):
    """Files of four models and of the true answers, and what is in them, with ids as texts.

    Attributes:
        answers: the table of the first model.
        key, true_key: the column of ids in the outputs and in the true answers; None without one.
        columns: the columns of the true answers.
        true_form: how their ids are made from the numbers of the samples, such as ``from 1``.
    """

    kind: str
    outputs: Path
    gold: Path
    answers: pd.DataFrame
    truth: pd.DataFrame
    key: str | None
    true_key: str | None
    columns: list[str]
    true_form: str


def draw_layout(seed: int, folder: Path) -> Layout:
    """Write the files for a seed; the kind of the answers changes with each seed."""
    draw, kind = random.Random(seed), KINDS[seed % len(KINDS)]
    size = draw.choice([12, 40])
    weights = draw.choice([(1, 1, 1), (20, 1, 1)])
    true = draw.choices(range(3), weights, k=size + 5)
    true = [draw.randrange(1, 8) for _ in true] if kind == "multilabel" else true
    form = draw.choice([*_IDS])
    key = draw.choice([None, "id", "id", "image_id", "index"])
    true_key = draw.choice([None, key, key, "id", "uid", "photo"])
    rows = draw.sample(range(size), size) if draw.random() < 0.3 else [*range(size)]
    (folder / "outputs").mkdir(parents=True)
    tables = []
    for model, name in enumerate(MODELS):
        given = [true[row] + (row % 5 == model) for row in rows]
        tables.append(_table(kind, key, form, rows, given, "pred"))
        tables[-1].to_csv(folder / "outputs" / f"{name}.csv", index=False)
    shifted, fewer, more = range(3, size + 3), range(size - 4), range(size + 5)
    rows = [*draw.choice([rows, rows, range(size), range(size), shifted, fewer, more])]
    if draw.random() < 0.4:
        draw.shuffle(rows)
    form = form if draw.random() < 0.7 else draw.choice([*_IDS])
    truth = _table(kind, true_key, form, rows, [true[row] for row in rows], "label")
    truth.to_csv(folder / "gold.csv", index=False)
    columns = [name for name in truth.columns if name != true_key]
    return Layout(
        kind,
        folder / "outputs",
        folder / "gold.csv",
        tables[0],
        truth,
        key,
        true_key,
        columns,
        form,
    )


def _table(
    kind: str, key: str | None, form: str, rows: list[int], values: list[int], column: str
) -> pd.DataFrame:
    table = {key: [str(_IDS[form](row)) for row in rows]} if key else {}
    if kind == "multilabel":
        table |= {tag: [value >> bit & 1 for value in values] for bit, tag in enumerate(TAGS)}
    elif kind == "numbers":
        table["price"] = [value + row % 7 + 0.25 for value, row in zip(values, rows, strict=True)]
    else:
        table[column] = [CLASSES[value % 3] for value in values]
    return pd.DataFrame(table)

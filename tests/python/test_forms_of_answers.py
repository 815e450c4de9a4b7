"""Answers give the same result in every form: in lists, tables, series or probabilities."""

from collections.abc import Callable

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from numpy.typing import NDArray

import poqi

CLASSES = ["ant", "bee", "cat", "dog", "eel"]


def texts(votes: NDArray[np.int64]) -> list[list[str | None]]:
    return [[None if vote < 0 else CLASSES[vote] for vote in node] for node in votes]


def table(votes: NDArray[np.int64]) -> pd.DataFrame:
    columns = {f"m{number}": node for number, node in enumerate(texts(votes))}
    return pd.DataFrame(columns, [f"s{number}" for number in range(votes.shape[1])])


def scores(votes: NDArray[np.int64]) -> NDArray[np.float64]:
    """Return random probabilities that are highest for the class of each vote.

    For a missing vote (-1) the probabilities of all classes are equal.
    """
    drawn = np.random.default_rng(0).dirichlet(np.ones(len(CLASSES)), votes.shape)
    drawn.sort(axis=-1)
    found = np.empty_like(drawn)
    for index in np.ndindex(votes.shape):
        order = np.roll(np.arange(len(CLASSES)), -1 - votes[index])
        found[index][order] = drawn[index]
    found[votes < 0] = 1 / len(CLASSES)
    return found


def shuffled(votes: NDArray[np.int64]) -> dict[str, pd.Series]:
    """Return the votes of each model as a series, with the samples in another order for each model.

    Samples that a model has not answered are left out of its series.
    """
    held = table(votes)
    random = np.random.default_rng(1)
    first = held.m0  # Results have the order in which samples are first named.
    return {"m0": first} | {
        name: held[name].iloc[random.permutation(len(held))].dropna() for name in held.columns[1:]
    }


def long(votes: NDArray[np.int64]) -> pd.DataFrame:
    held = table(votes).rename_axis("image").reset_index()
    return held.melt("image", var_name="worker", value_name="label")


FORMS: dict[str, Callable[[NDArray[np.int64]], object]] = {
    "texts": texts,
    "a table": table,
    "a table of polars": lambda votes: pl.from_pandas(table(votes).reset_index(names="id")),
    "a table of pyarrow": lambda votes: pa.Table.from_pandas(table(votes)),
    "a row for each answer": long,
    "series in any order": shuffled,
    "records": lambda votes: table(votes).reset_index(names="id").to_dict("records"),
    "dicts": lambda votes: table(votes).to_dict(),
    "probabilities": scores,
    "logits": lambda votes: np.log(scores(votes)) + 3,
    "half precision": lambda votes: scores(votes).astype(np.float16),
    "tables of probabilities": lambda votes: [
        pd.DataFrame(node, columns=CLASSES)[CLASSES[::step]]
        for node, step in zip(scores(votes), [1, -1] * len(votes), strict=False)
    ],
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("form", FORMS.values(), ids=FORMS)
def test_every_type_of_array_list_and_table_gives_the_same_answers(
    form: Callable[[NDArray[np.int64]], object],
) -> None:
    random = np.random.default_rng(7)
    for nodes in (3, 4, 7):
        truth = random.integers(5, size=30)
        other = random.integers(-1, 5, size=(nodes, 30))
        votes = np.where(random.random((nodes, 30)) < 0.6, truth, other)
        votes[:, :5] = np.arange(5)  # So every class occurs.
        expected = poqi.agree(texts(votes), classes=CLASSES)
        found = poqi.agree(form(votes), classes=() if form is not scores else CLASSES)
        answers = [CLASSES[one] if isinstance(one, int) else one for one in found.answers]
        # Scores break ties in their own way.
        assert found.tied.tolist() == expected.tied.tolist()
        assert (np.array(answers, dtype=object) == expected.answers)[~found.tied].all()
        assert found.support.tolist() == expected.support.tolist()
        assert found.holds_if_one_lies.tolist() == expected.holds_if_one_lies.tolist()

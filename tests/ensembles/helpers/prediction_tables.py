"""Drawn tables with a column that is called a prediction, among columns that can mislead a guess.

This module uses only public names, so that an earlier release can read the same tables.
"""

import re
import warnings
from ast import literal_eval
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import NamedTuple

import numpy as np
import pandas as pd

import poqi
from tests.ensembles.helpers.bystanders import Outcome

MEASURES = (
    (),
    ("conf",),
    ("confidence", "loss"),
    ("max_logit", "energy"),
    ("prob", "loss"),
    ("prob", "threshold"),
    ("entropy", "margin", "conf"),
)
"""The numbers that a script saves beside each prediction."""

NAMES = ("pred", "prediction", "y_pred", "predicted_class", "pred_label", "churn_prediction")

_MODELS = ("bert", "lstm", "roberta", "svm", "vit")
_WORDS = np.array([f"{letter}bird" for letter in "abcdefghij"])


class Drawn(NamedTuple):
    """The choices that make a table.

    Attributes:
        layout: ``files``; ``own``, in which each file's prediction is named after its model;
            ``wide``; or ``long``.
        has_failed: True if the first model always gives the same class.
    """

    seed: int
    layout: str
    name: str
    truth: str
    measures: tuple[str, ...]
    classes: int
    has_words: bool
    has_failed: bool
    models: int
    samples: int


def draw(seed: int, **fixed: object) -> Drawn:
    """Draw the choices that are not ``fixed``."""
    options = (
        ("files", "own", "wide", "long"),
        NAMES,
        ("label", "y_true", "target"),
        MEASURES,
        (2, 3, 10),
        (False, True),
        (False, False, True),
        (3, 4, 5),
        (60, 200, 400),
    )
    random = Random(seed)
    return Drawn(seed, *map(random.choice, options))._replace(**fixed)


def draw_votes(drawn: Drawn) -> tuple[np.ndarray, np.ndarray]:
    """Return the true labels, and the votes in the shape (models, samples)."""
    random, shape = np.random.default_rng(drawn.seed), (drawn.models, drawn.samples)
    true = random.permutation(np.arange(drawn.samples) % drawn.classes)
    errors = (random.random(shape) < 0.12) * random.integers(1, drawn.classes, shape)
    votes = (true + errors) % drawn.classes
    if drawn.has_failed:
        votes[0] = 1
    return _spell(drawn, true), _spell(drawn, votes)


def _spell(drawn: Drawn, numbers: np.ndarray) -> np.ndarray:
    return _WORDS[numbers] if drawn.has_words else numbers


def _draw_measures(drawn: Drawn, model: int) -> dict[str, object]:
    (true, votes), random = draw_votes(drawn), np.random.default_rng([drawn.seed, model])
    is_right = votes[model] == true
    sure = 1 - (1 - 1 / drawn.classes) * random.random(len(true)) ** np.where(is_right, 3, 1)
    logit = 2 + 4 * sure + random.normal(0, 0.5, len(true))
    columns = {
        "max_logit": logit,
        "energy": np.log(sure) - logit,
        "loss": -np.log(np.where(is_right, sure, 1.001 - sure)),
        "entropy": 2.1 * (1 - sure) ** 0.7,
        "margin": sure**2,
        "threshold": np.float64(0.41 + 0.07 * model),
    }
    return {name: columns.get(name, sure).round(4) for name in drawn.measures}


def make_tables(drawn: Drawn) -> dict[str, pd.DataFrame]:
    """Return the tables by the names of their files."""
    true, votes = draw_votes(drawn)
    first = {"image": [f"im{row}.png" for row in range(drawn.samples)], drawn.truth: true}
    tables = {}
    for number, model in enumerate(_MODELS[: drawn.models]):
        name = drawn.name if drawn.layout in ("files", "long") else f"{model}_{drawn.name}"
        prefix = f"{model}_" if drawn.layout == "wide" else ""
        measures = {prefix + key: own for key, own in _draw_measures(drawn, number).items()}
        tables[model] = pd.DataFrame(first | {name: votes[number]} | measures)
    if drawn.layout == "long":
        return {"all": pd.concat(table.assign(model=name) for name, table in tables.items())}
    if drawn.layout == "wide":
        table = pd.concat(tables.values(), axis=1)
        return {"all": table.loc[:, ~table.columns.duplicated()]}
    return tables


def _has_the_votes(drawn: Drawn, folder: Path, **arguments: object) -> bool:
    vote, votes = poqi.agree(folder, **arguments), draw_votes(drawn)[1]
    found = np.asarray(vote.predictions)
    names = np.array([*map(str, vote.classes or range(found.max() + 1))])
    return np.array_equal(names[found], votes.astype(str))


def judge(drawn: Drawn, tables: dict[str, pd.DataFrame], folder: Path) -> tuple[Outcome, str]:
    """Save the tables in a new ``folder``; return the outcome, and the question or the warnings."""
    folder.mkdir()
    for name, table in tables.items():
        table.to_csv(folder / f"{name}.csv", index=False)
    with warnings.catch_warnings(record=True, action="always") as caught:
        try:
            outcome = Outcome.RIGHT if _has_the_votes(drawn, folder) else Outcome.WRONG
        except ValueError as error:
            question = str(error)
        else:
            return outcome, "\n".join(str(one.message) for one in caught)
        with suppress(ValueError):
            offer = re.search(r"^schema=([^?\n]*)$", question, re.M)
            if offer and _has_the_votes(drawn, folder, schema=literal_eval(offer[1])):
                return Outcome.ASKED, question
    return Outcome.REFUSED, question

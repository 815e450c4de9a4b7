"""Naming the true column never selects another task."""

import re
import warnings
from ast import literal_eval
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import vote_on
from tests.soaking import seed_range

ROWS = np.arange(40)
IDS = [f"x{row}.png" for row in ROWS]
SICK, OLD = ROWS * 7 % 11 % 2, ROWS * 5 % 13 % 2
TASKS = ("sick", "old", "label", "target", "toxic")


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def flipped(true, model):
    return true ^ (model == ROWS % 10)


def save(tables, folder, form="csv"):
    """Return the tables of the models as files, as one long table, or as objects."""
    if form in ("frames", "records"):
        return {
            name: table if form == "frames" else table.set_index("id").to_dict("index")
            for name, table in tables.items()
        }
    (folder / "runs").mkdir()
    if form == "long":
        tables = {"all": pd.concat(table.assign(model=name) for name, table in tables.items())}
    for name, table in tables.items():
        table.to_csv(folder / "runs" / f"{name}.csv", index=False)
    return folder / "runs"


def measure(answers, **arguments):
    with warnings.catch_warnings(action="ignore"):
        return poqi.evaluate(answers, profile="hardened", **arguments).vote


def list_offers(question):
    return [*map(literal_eval, re.findall(r"^schema=([^?\n]*)$", str(question), re.M))]


def list_votes(vote):
    names = np.array(vote.classes or range(2)).astype(int)
    return names[np.asarray(vote.predictions)].tolist()


@pytest.mark.slow
def test_the_named_column_is_measured_in_the_guess_and_in_each_offer():
    seen = Counter()
    for seed in seed_range(ci=10, soak=3_000):
        draw, folder = np.random.default_rng(seed), Path(str(seed)).absolute()
        folder.mkdir()
        tasks = draw.choice(TASKS, draw.integers(2, 5), replace=False).tolist()
        true = {task: draw.permutation(draw.choice([4, 20]) > ROWS).astype(int) for task in tasks}
        votes = {task: [flipped(true[task], model) for model in range(4)] for task in tasks}
        cells = {
            task: 0.5 * np.array(own) + draw.uniform(0.05, 0.45, (4, len(ROWS)))
            if draw.random() < 0.5
            else own
            for task, own in votes.items()
        }
        tables = {
            name: pd.DataFrame({"id": IDS, **{task: cells[task][model] for task in tasks}})
            for model, name in enumerate(MODELS)
        }
        named = str(draw.choice(tasks))
        in_gold = tasks if draw.random() < 0.7 else [named]
        gold = pd.DataFrame({"id": IDS, **{task: true[task] for task in in_gold}})
        gold.to_csv(folder / "gold.csv", index=False)
        answers = save(tables, folder, draw.choice(["csv", "long", "frames", "records"]))
        truth = folder / "gold.csv"
        try:
            found = [measure(answers, truth=truth, label_col=named)]
            seen["measured"] += 1
        except ValueError as question:
            found = [measure(answers, truth=truth, schema=one) for one in list_offers(question)]
            seen["asked"] += 1
        assert found, seed
        for vote in found:
            assert list_votes(vote) == np.array(votes[named]).tolist(), seed
    assert len(seen) == 2


def read_sick(columns_of):
    tables = {
        name: pd.DataFrame({"id": IDS, **columns_of(model)}) for model, name in enumerate(MODELS)
    }
    pd.DataFrame({"id": IDS, "sick": SICK, "old": OLD}).to_csv("gold.csv", index=False)
    return tables, {"truth": "gold.csv", "label_col": "sick"}


def scores(votes):
    return 0.5 * votes + 0.1 + ROWS / 200


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "columns_of",
    [
        lambda model: {"sick": scores(flipped(SICK, model)), "old": scores(flipped(OLD, model))},
        lambda model: {"sick": OLD, "pred": flipped(SICK, model)},
        lambda model: {"sick": SICK.astype([bool, float][model % 2]), "pred": flipped(SICK, model)},
        lambda model: {"sick": flipped(SICK, model), "prob": scores(flipped(SICK, model))},
    ],
    ids=["two tasks", "outdated copy", "copies of other types", "decision beside its score"],
)
def test_the_answers_to_the_named_task_vote(columns_of):
    tables, keys = read_sick(columns_of)
    vote = measure(tables, **keys)
    assert list_votes(vote) == [flipped(SICK, model).tolist() for model in range(4)]


@pytest.mark.slow
def test_copies_that_have_all_changed_are_asked_about_and_do_not_vote():
    tables, keys = read_sick(
        lambda model: {"sick": SICK ^ (model == ROWS), "pred": flipped(SICK, model)}
    )
    with pytest.raises(ValueError, match="differs between them") as question:
        measure(tables, **keys)
    assert [one["answer"] for one in list_offers(question.value)] == ["pred", "sick"]


@pytest.mark.slow
def test_the_models_own_numbers_are_not_taken_for_the_true_ones():
    tables, _ = read_sick(lambda model: {"sick": ROWS + model + 0.5, "old": ROWS / 3 - model})
    with pytest.raises(ValueError, match="different numbers in sick"):
        vote_on(tables, truth="sick", kind="numbers")
    tables, _ = read_sick(lambda model: {"sick": (ROWS / 7).round(model + 1), "old": ROWS - model})
    assert vote_on(tables, truth="sick", kind="numbers").predictions[0].tolist() == [*ROWS]

"""A column that is called like ids, but has the models' votes, is not passed over."""

from itertools import product

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import offered_for, vote_on
from tests.selection import as_slow

ROWS = np.arange(60)
FILES = [f"x{row}.png" for row in ROWS]
TRUE = ROWS * 7 % 11 % 5
SURE = 0.3 + ROWS * 13 % 60 / 100

FORMS = {
    "frame": lambda table: table,
    "no names": lambda table: table.drop(columns="filename"),
    "no scores": lambda table: table.drop(columns="prob"),
    "records": lambda table: table.set_index("filename").to_dict("index"),
}


def votes_of(model):
    return (TRUE + (model == ROWS % 10)) % 5


def tables_with(name, cells_of, scores_of=lambda model: SURE + model / 100):
    return {
        own: pd.DataFrame({"filename": FILES, name: cells_of(model), "prob": scores_of(model)})
        for model, own in enumerate(MODELS)
    }


@pytest.mark.parametrize(
    ("name", "form"),
    [("index", "frame"), *as_slow(*product(["index", "id"], FORMS), ("species_id", "frame"))],
)
def test_the_first_offer_lets_the_column_vote(name, form):
    tables = {own: FORMS[form](table) for own, table in tables_with(name, votes_of).items()}
    vote = vote_on(tables, schema=offered_for(tables, "is called like ids")[0])
    found = np.array(vote.classes or range(5)).astype(int)[np.asarray(vote.predictions)]
    assert found.tolist() == [votes_of(model).tolist() for model in range(4)]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("name", "cells_of"),
    [
        ("index", lambda model: TRUE),
        ("index", lambda model: ROWS % (4 + 4 * model)),
        ("id", lambda model: ROWS // (4 + 4 * model)),
        ("id", lambda model: model),
        ("index", lambda model: votes_of(model) % 2),
        ("fold_id", lambda model: np.random.default_rng(model).integers(5, size=len(ROWS))),
        ("fold_id", lambda model: TRUE if model else ROWS % 5),
    ],
    ids=["shared", "rows of a batch", "batches", "run", "the scores' class", "folds", "one fold"],
)
def test_real_ids_leave_the_vote_to_the_scores(name, cells_of):
    tables = tables_with(name, cells_of, lambda model: 0.5 * (votes_of(model) % 2) + SURE / 3)
    found = np.asarray(vote_on(tables).predictions)
    assert found.tolist() == [(votes_of(model) % 2).tolist() for model in range(4)]


@pytest.mark.slow
def test_folds_that_are_called_index_leave_the_vote_to_the_scores_of_all_classes():
    tables = {}
    for model, own in enumerate(MODELS):
        scores = pd.DataFrame(0.5 * np.eye(5)[votes_of(model)] + 0.1).add_prefix("prob_")
        folds = np.random.default_rng(model).integers(5, size=len(ROWS))
        tables[own] = scores.assign(filename=FILES, index=folds)
    found = np.asarray(vote_on(tables).predictions)
    assert found.tolist() == [votes_of(model).tolist() for model in range(4)]


def records_with(cells_of):
    return {own: FORMS["records"](one) for own, one in tables_with("index", cells_of).items()}


@pytest.mark.slow
def test_a_field_of_records_that_is_random_is_not_offered_as_votes():
    records = records_with(lambda model: np.random.default_rng(model).integers(5, size=len(ROWS)))
    with pytest.raises(ValueError, match="do not sum up to 1") as stop:
        vote_on(records)
    assert "{sample}/index" not in str(stop.value)


@pytest.mark.slow
def test_a_field_of_records_in_which_all_models_agree_is_offered_as_votes():
    offer = offered_for(records_with(lambda model: TRUE), "is called like ids")[0]
    assert offer["answer"] == "{sample}/index"

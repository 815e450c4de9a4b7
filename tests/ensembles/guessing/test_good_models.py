"""A model keeps its vote if it is perfect, has two tasks, or is called like something else."""

import warnings

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    offered_for,
    offers_in,
    vote_and_warnings,
)
from tests.soaking import seed_range

ROWS = np.arange(200)
IDS = [f"x{row}.png" for row in ROWS]
TRUE = ROWS * 7 % 11 % 3


def spoil(true, rows, classes=3):
    return (true + rows) % classes


def make_tables(columns_of):
    return {name: pd.DataFrame({"id": IDS, **columns_of(n)}) for n, name in enumerate(MODELS)}


def evaluate(tables, folder, **gold):
    """Return the votes by ``label_col="label"``, and the warnings."""
    pd.DataFrame({"id": IDS, "label": TRUE} | gold).to_csv(folder / "gold.csv", index=False)
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = poqi.evaluate(tables, folder / "gold.csv", label_col="label", profile="hardened")
    return np.asarray(result.vote.predictions), [str(one.message) for one in caught]


def with_second_prediction(name, imperfect):
    return make_tables(
        lambda model: {
            "label": spoil(TRUE, (model < imperfect) & (model == ROWS % 50)),
            name: spoil(TRUE, model == ROWS % 20),
        }
    )


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("name", ["pred_no_tta", "pred_raw", "before"])
@pytest.mark.parametrize("imperfect", [1, 2, 4])
def test_the_named_column_is_offered_before_a_second_prediction(name, imperfect, tmp_path):
    with pytest.raises(ValueError, match=r"(?s)^[^#]*# if label has the answers"):
        evaluate(with_second_prediction(name, imperfect), tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["pred_no_tta", "predicted_breed"])
def test_only_a_variant_is_doubted_beside_a_column_that_all_share(name, tmp_path):
    tables = with_second_prediction(name, 0)
    if name == "pred_no_tta":
        with pytest.raises(ValueError, match="the same label") as question:
            evaluate(tables, tmp_path)
        assert next(iter(offers_in(question.value).values()))["answer"] == "label"
    else:
        assert evaluate(tables, tmp_path)[1] == []


@pytest.mark.slow
@pytest.mark.parametrize("imperfect", [1, 4])
def test_a_related_second_task_brings_no_question_and_no_word_of_copies(imperfect, tmp_path):
    true = TRUE % 2
    other = true ^ (ROWS % 5 == 0)
    votes = [true ^ ((model < imperfect) & (model == ROWS % 10)) for model in range(4)]
    tables = make_tables(lambda n: {"label": votes[n], "rude": other ^ (n == ROWS % 19)})
    found, said = evaluate(tables, tmp_path, label=true, rude=other)
    assert np.array_equal(found, votes)
    assert not [one for one in said if "own label" in one]


def test_a_prediction_in_which_all_agree_is_not_called_the_true_labels():
    tables = make_tables(lambda model: {"pred": TRUE, "site": ROWS % 4 + 10})
    assert not [one for one in vote_and_warnings(tables)[1] if "true labels" in one]


def draw_judges(seed, samples, classes):
    random = np.random.default_rng(seed)
    true = random.integers(classes, size=samples)
    votes = spoil(true, random.random((4, samples)) < 0.28, classes)
    return pd.DataFrame(dict(zip(["ann", "bob", "eve", "reward"], votes, strict=True)))


@pytest.mark.slow
@pytest.mark.parametrize(("samples", "classes"), [(12, 2), (100, 2), (100, 4)])
def test_a_judge_called_reward_votes_or_is_offered(samples, classes, tmp_path):
    seeds, voted = seed_range(ci=3, soak=300), 0
    for seed in seeds:
        table = draw_judges(seed, samples, classes)
        table.to_csv(tmp_path / "votes.csv", index=False)
        vote, doubt = as_guessed(tmp_path / "votes.csv"), doubt_about(tmp_path / "votes.csv")
        voted += len(vote.predictions) == 4
        if len(vote.predictions) < 4 and table["reward"].nunique() > 1:
            assert "reward" in offers_in(doubt)["if reward votes"]["answer"], seed
    assert voted > (0.6 if samples > 50 else 0.2) * len(seeds)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "cells", "is_doubtful"),
    [
        ("reward", ROWS // 2 % 2, True),
        ("reward", 5 + ROWS % 3, False),
        ("reward", 1, False),
        ("fold", ROWS % 2, False),
        ("batch", ROWS // 64, False),
    ],
)
def test_a_column_that_does_not_vote_is_named_only_if_it_could(name, cells, is_doubtful, tmp_path):
    votes = {model: TRUE % 2 ^ (n == ROWS % 10) for n, model in enumerate(MODELS)}
    pd.DataFrame(votes | {name: cells}).to_csv(tmp_path / "votes.csv", index=False)
    assert len(as_guessed(tmp_path / "votes.csv").predictions) == 4
    assert (f"{name} would not vote" in doubt_about(tmp_path / "votes.csv")) == is_doubtful


@pytest.mark.slow
def test_the_folds_of_proteins_vote_beside_their_confidence():
    votes = [spoil(TRUE, model == ROWS % 10) for model in range(4)]
    tables = make_tables(lambda n: {"fold": votes[n], "confidence": 0.5 + (ROWS + n) / 500})
    assert np.array_equal(vote_and_warnings(tables)[0].predictions, votes)


@pytest.mark.slow
def test_many_classes_on_few_samples_are_offered_before_their_confidence():
    tables = make_tables(
        lambda n: {"label": spoil(ROWS, n == ROWS % 10, 150), "conf": 0.5 + (ROWS + n) / 500}
    )
    assert offered_for(tables, "may be in label")[0]["answer"] == "label"


@pytest.mark.slow
def test_sure_probabilities_of_cats_and_dogs_in_turn_are_not_joined_in_pairs():
    tables = make_tables(lambda model: {"target": np.where(ROWS % 2, 0.99, 0.01)})
    assert np.array_equal(vote_and_warnings(tables)[0].predictions, [ROWS % 2] * 4)


@pytest.mark.slow
def test_a_field_that_predicts_the_shared_labels_votes_beside_an_earlier_model(tmp_path):
    votes = [spoil(TRUE, model == ROWS % 10) for model in range(4)]
    tables = make_tables(lambda model: {"label": TRUE, "species": votes[model]})
    found, _ = evaluate(tables, tmp_path, species=spoil(TRUE, ROWS % 7 == 0))
    assert np.array_equal(found, votes)


@pytest.mark.slow
def test_perfect_labels_are_offered_before_their_confidence_beside_a_list_of_true_ones():
    tables = make_tables(lambda model: {"species": TRUE, "prob": 0.5 + (ROWS + model) / 500})
    with pytest.raises(ValueError, match=r"(?s)^[^#]*# if species has the votes"):
        poqi.evaluate(tables, TRUE.tolist(), label_col="species", profile="hardened")

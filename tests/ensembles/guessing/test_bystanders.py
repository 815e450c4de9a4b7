"""A bystander column changes no figure, or PoQI asks and offers the right schema first."""

import warnings
from collections import Counter
from itertools import product

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.bystanders import BYSTANDERS, Outcome, draw, judge
from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import as_guessed, offered_for, offers_in, vote_on
from tests.soaking import seed_range

ROWS = np.arange(120)
IDS = [f"x{row}.png" for row in ROWS]
TRUE = ROWS * 7 % 11 % 3
WORDS = np.array(["cat", "dog", "fox"])


def votes_of(model):
    return (TRUE + (model == ROWS % 10)) % 3


VOTES = [votes_of(model).tolist() for model in range(4)]


def list_votes(vote):
    """Return the class numbers of each model's votes, in the order of ``IDS``."""
    names = [str(one) for one in vote.classes or range(3)]
    numbers = np.array([int(one) if one.isdigit() else [*WORDS].index(one) for one in names])
    order = [[*vote.samples].index(one) for one in IDS]
    return numbers[np.asarray(vote.predictions)][:, order].tolist()


def make_tables(columns_of, key="id"):
    return {name: pd.DataFrame({key: IDS, **columns_of(n)}) for n, name in enumerate(MODELS)}


def make_crowd(columns_of, key="task"):
    tables = make_tables(columns_of, key).items()
    return pd.concat([table.assign(worker=name) for name, table in tables], ignore_index=True)


@pytest.mark.slow
@pytest.mark.parametrize("bystander", BYSTANDERS)
def test_a_bystander_changes_no_figure(bystander, tmp_path):
    seen = Counter()
    for seed in seed_range(ci=30, soak=400):
        drawn = draw(seed, bystander=bystander)
        outcome, said = judge(drawn, tmp_path / str(seed))
        seen[outcome] += 1
        if outcome not in (Outcome.RIGHT, Outcome.ASKED):
            without, _ = judge(drawn, tmp_path / f"{seed} without", has_bystander=False)
            assert without is not Outcome.RIGHT, (outcome, drawn, said)
    # Outdated copies of the true labels may be answers, so they are asked about.
    assert seen[Outcome.RIGHT] + (bystander == "copy") * seen[Outcome.ASKED] > 0.8 * seen.total()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["fold_id", "index"])
def test_folds_beside_scores_that_add_up_get_no_question(name, tmp_path):
    fixed = {"layout": "files", "answers": "scores", "splits": 2, "name": name}
    for seed in seed_range(ci=2, soak=200):
        drawn = draw(seed, bystander="row in fold" if name == "index" else "fold", **fixed)
        outcome, said = judge(drawn, tmp_path / str(seed))
        assert outcome is Outcome.RIGHT, (drawn, said)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "cells_of",
    [
        lambda model: 0.05,
        lambda model: ROWS * 3 % 11 / 10,
        lambda model: ROWS * 3 % 11 / 100 + 0.06,
    ],
    ids=["fixed", "for each task", "small"],
)
@pytest.mark.parametrize("key", ["task", "post"])
def test_a_fraction_beside_a_crowd_does_not_vote_and_neither_do_the_tasks(cells_of, key):
    crowd = make_crowd(lambda model: {"label": WORDS[votes_of(model)], "x": cells_of(model)}, key)
    assert list_votes(vote_on(crowd)) == VOTES


@pytest.mark.slow
def test_the_tasks_do_not_vote_beside_a_low_confidence():
    crowd = make_crowd(
        lambda model: {"label": WORDS[votes_of(model)], "sure": 0.1 + (ROWS + model) % 9 / 10}
    )
    assert list_votes(vote_on(crowd, schema=offered_for(crowd)[0])) == VOTES


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 20])
def test_folds_and_their_rows_are_no_samples_or_classes_beside_one_probability(count):
    def columns_of(model):
        folds = pd.Series(np.random.default_rng(model // 2).permutation(ROWS) % count)
        prob = 0.05 + 0.5 * (votes_of(model) % 2) + ROWS / 400
        return {"fold": folds, "index": folds.groupby(folds).cumcount(), "prob": prob}

    assert list_votes(vote_on(make_tables(columns_of, "post"))) == (np.array(VOTES) % 2).tolist()


@pytest.mark.slow
def test_a_class_with_one_score_in_all_rows_stays_a_class():
    tables = make_tables(
        lambda model: {
            "yak": 0.1,
            **{word: 0.1 + 0.6 * (votes_of(model) == n) for n, word in enumerate(WORDS)},
            "seconds": (ROWS + model) / 7,
        }
    )
    assert [*vote_on(tables).classes] == ["yak", *WORDS]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", ["kfold", "reward"])
def test_beside_a_column_for_each_model_such_a_name_votes_only_if_it_agrees(name):
    table = pd.DataFrame({"id": IDS, **dict(zip(MODELS, VOTES, strict=True))})
    assert list_votes(vote_on(table.assign(**{name: ROWS // 2 % 3}))) == VOTES
    assert list_votes(vote_on(table.assign(**{name: TRUE}))) == [*VOTES, TRUE.tolist()]


@pytest.mark.slow
@pytest.mark.parametrize("make", [make_tables, make_crowd])
def test_a_fold_is_no_number_of_a_model(make):
    answers = make(lambda model: {"fold": (ROWS + model) % 5, "height": ROWS + model / 4})
    assert np.asarray(as_guessed(answers, kind="numbers").predictions)[:, 1].tolist() == [
        1 + model / 4 for model in range(4)
    ]


def evaluate(tables, folder, **gold):
    """Return the votes by ``label_col="label"``, and the warnings."""
    pd.DataFrame({"id": IDS, "label": TRUE, **gold}).to_csv(folder / "gold.csv", index=False)
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = poqi.evaluate(tables, folder / "gold.csv", label_col="label", profile="hardened")
    return list_votes(result.vote), " ".join(str(one.message) for one in caught)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("outdated", "gold"), [*product([1, 2, 3], [{"pred": VOTES[0]}, {}])])
def test_outdated_copies_of_the_named_column_do_not_vote(outdated, gold, tmp_path):
    old = (TRUE + (ROWS % 30 == 9)) % 3
    tables = make_tables(
        lambda model: {"label": old if model < outdated else TRUE, "pred": votes_of(model)}
    )
    with pytest.raises(ValueError, match="own label differs between them") as question:
        evaluate(tables, tmp_path, **gold)
    assert next(iter(offers_in(question.value).values()))["answer"] == "pred"


@pytest.mark.slow
@pytest.mark.parametrize("perfect", [1, 2, 3])
def test_excellent_models_keep_their_votes_in_the_named_column(perfect, tmp_path):
    votes = [TRUE.tolist() if model < perfect else VOTES[model] for model in range(4)]
    age = ROWS // 2 % 3
    tables = make_tables(lambda n: {"label": votes[n], "age": (age + (n == ROWS % 7)) % 3})
    found, said = evaluate(tables, tmp_path, age=age)
    assert found == votes
    assert "own label" not in said


@pytest.mark.slow
def test_excellent_workers_keep_their_votes_beside_outdated_true_labels():
    votes = [TRUE.tolist(), TRUE.tolist(), *VOTES[2:]]
    crowd = make_crowd(lambda n: {"label": votes[n], "checked": (TRUE + (n == 0) * (ROWS < 4)) % 3})
    assert list_votes(vote_on(crowd)) == votes


@pytest.mark.slow
def test_copies_of_the_true_labels_that_are_called_label_get_a_question():
    crowd = make_crowd(lambda n: {"guess": VOTES[n], "label": (TRUE + (n == 0) * (ROWS < 4)) % 3})
    schema = offered_for(crowd, "the answers may be in guess")[0]
    assert list_votes(vote_on(crowd, schema=schema)) == VOTES


@pytest.mark.slow
def test_balanced_votes_of_weak_models_in_a_column_index_are_not_passed_over():
    tables = make_tables(
        lambda model: {"index": (ROWS + (model == ROWS % 4)) % 3, "prob": 0.4 + ROWS / 250}
    )
    assert "index" in [one.get("answer") for one in offered_for(tables, "is called like ids")]

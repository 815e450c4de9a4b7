"""A column that differs between the models for one sample is never one of its keys.

Tests of :mod:`poqi_ensembles.guessing.keys` and :mod:`poqi_ensembles.guessing.samples`.
"""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import as_guessed, offered_for, vote_on
from tests.soaking import seed_range


def write(folder, keys, seed, *, shuffles, drops=0):
    """Write three models' scores beside the ``keys`` and columns of their own, in a drawn order."""
    random, rows = np.random.default_rng(seed), len(keys)
    truth = random.integers(3, size=rows)
    order = None
    for model in ("cnn", "mlp", "vit"):
        scores = np.exp(random.normal(size=(rows, 3)) + 2.5 * np.eye(3)[truth])
        scores /= scores.sum(axis=1, keepdims=True)
        is_odd = random.random(rows) < 0.1
        table = keys.assign(
            correct=scores.argmax(1) == truth, slot=np.where(is_odd, 900, 0) + np.arange(rows) // 30
        )
        order = random.permutation(table.columns) if order is None else order
        table = pd.concat(
            [table[order], pd.DataFrame(scores, columns=["ant", "bee", "fly"])], axis=1
        )
        if shuffles:
            table = table.sample(rows - drops, random_state=random)
        table.to_csv(folder / f"{model}.csv", index=False)


PICTURES = [f"test/{number}.jpg" for number in range(30)]
KEYS = pd.DataFrame(
    {"part": ["whole"] * 30 + ["filtered"] * 20, "relative_path": PICTURES + PICTURES[:20]}
)


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize(("shuffles", "drops"), [(False, 0), (True, 0), (True, 1)])
def test_the_key_that_gives_the_fewest_samples_wins(shuffles, drops, tmp_path):
    for seed in seed_range(ci=1, soak=50):
        write(tmp_path, KEYS, seed, shuffles=shuffles, drops=drops)
        assert len(vote_on(tmp_path).answers) == 50, seed


@pytest.mark.slow
def test_rows_in_the_same_order_need_no_second_key(tmp_path):
    write(tmp_path, KEYS[["relative_path"]].set_axis(["source"], axis=1), 0, shuffles=False)
    assert len(vote_on(tmp_path).answers) == 50


@pytest.mark.slow
def test_visits_in_another_order_are_matched_though_the_patients_are_in_step(tmp_path):
    rows = pd.DataFrame(
        {"patient": np.repeat([f"p{n}" for n in range(20)], 3), "visit": [*"abcd"] * 15}
    )
    rows["pred"] = np.random.default_rng(0).choice(["ill", "well"], 60)
    for seed, model in enumerate(("cnn", "mlp", "vit")):
        own = rows.sample(frac=1, random_state=seed).sort_values("patient", kind="stable")
        own.iloc[0, 1] = "d" if seed else own.iloc[0, 1]
        own.to_csv(tmp_path / f"{model}.csv", index=False)
    result = as_guessed(tmp_path)
    assert (result.support == 3).sum() >= 57


def write_votes(folder, columns, *, shuffles):
    """Write three models' votes on 120 samples, beside the ``columns`` that each one draws."""
    random = np.random.default_rng(0)
    truth = random.integers(3, size=120)
    for model in ("cnn", "mlp", "vit"):
        votes = np.where(random.random(120) < 0.9, truth, random.integers(3, size=120))
        table = pd.DataFrame(columns(random)).assign(pred=np.array(["ant", "bee", "fly"])[votes])
        table = table.sample(frac=1, random_state=random) if shuffles else table
        table.to_csv(folder / f"{model}.csv", index=False)


@pytest.mark.slow
@pytest.mark.parametrize("shuffles", [False, True])
def test_a_count_that_differs_in_each_row_names_no_sample(shuffles, tmp_path):
    keys = {"fold": np.arange(120) // 40, "doc": [f"d{row % 40}" for row in range(120)]}
    write_votes(
        tmp_path,
        lambda random: {"tokens": random.permutation(500)[:120], **keys},
        shuffles=shuffles,
    )
    result = vote_on(tmp_path)
    assert (len(result.answers), result.support.mean() > 2.6) == (120, True)


@pytest.mark.slow
def test_a_rank_is_doubted_if_the_rows_agree_better_in_their_order(tmp_path):
    write_votes(tmp_path, lambda random: {"rank": random.permutation(120)}, shuffles=False)
    assert offered_for(tmp_path, "far better if the order of the rows names the samples")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("starts", [(0, 0, 1), (1, 0, 0)])
def test_row_numbers_from_0_and_from_1_do_not_shift_the_rows(starts, tmp_path):
    said = ["ant", "bee", "fly", "gnat"] * 10
    for model, start in zip(("cnn", "mlp", "vit"), starts, strict=True):
        table = pd.DataFrame({"id": np.arange(40) + start, "prediction": said})
        table.to_csv(tmp_path / f"{model}.csv", index=False)
    result = vote_on(tmp_path)
    assert (result.answers.tolist(), {*result.support.tolist()}) == (said, {3})


@pytest.mark.slow
@pytest.mark.parametrize("rows", [slice(None), slice(110)])
def test_a_key_under_an_unknown_name_still_names_the_samples(rows, tmp_path):
    write_votes(tmp_path, lambda random: {"code": np.arange(120) * 7}, shuffles=True)
    pd.read_csv(tmp_path / "cnn.csv")[rows].to_csv(tmp_path / "cnn.csv", index=False)
    result = vote_on(tmp_path)
    assert (len(result.answers), result.support.mean() > 2.6) == (120, True)

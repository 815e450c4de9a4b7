"""A guess is doubted if every voter has a copy, or if one has the raw texts of another."""

from itertools import combinations

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import doubt_about, offered_for, vote_and_warnings

TRUTH = np.random.default_rng(0).integers(3, size=45)


def votes_of(model):
    """Return votes with nine errors, on other samples for each number of a model."""
    return np.where(np.arange(45) % 5 == model, (TRUTH + 1) % 3, TRUTH)


def doubts_on(answers, **arguments):
    return [said for said in [doubt_about(answers, **arguments)] if "vote twice" in said]


@pytest.mark.slow
def test_three_doubled_models_are_a_second_reading():
    table = pd.DataFrame({name: votes_of(at % 3) for at, name in enumerate("abcdef")})
    single, every = offered_for(table, "one model may vote twice, since d, e, f repeat")
    assert ([*single["answer"]], [*every["answer"]]) == ([*"abc"], [*"abcdef"])


@pytest.mark.parametrize("models", [(0, 1, 0, 1), (0, 1, 2, 0, 1)])
def test_two_camps_or_a_voter_without_a_copy_leave_the_guess_standing(models):
    table = pd.DataFrame({"abcde"[at]: votes_of(model) for at, model in enumerate(models)})
    vote, warnings = vote_and_warnings(table)
    assert (len(vote.nodes), sum("both vote" in said for said in warnings)) == (len(models), 2)


def saved(folder, *models):
    """Write a file for each pair of models, with a column for each of the two."""
    for name, (first, second) in zip(["ann", "bob", "eve"], models, strict=False):
        columns = {f"pred_{name}": votes_of(first), f"raw_{name}": votes_of(second)}
        pd.DataFrame({"id": range(45), **columns}).to_csv(folder / f"{name}.csv", index=False)
    return folder


@pytest.mark.slow
def test_copies_within_each_file_are_a_second_reading(tmp_path):
    single, _ = offered_for(saved(tmp_path, (0, 0), (1, 1)), "one model may vote twice")
    assert vote_and_warnings(tmp_path, schema=single)[0].predictions.shape == (2, 45)


@pytest.mark.slow
def test_copies_in_other_files_leave_the_guess_standing(tmp_path):
    assert len(vote_and_warnings(saved(tmp_path, (0, 0), (1, 2), (1, 2)))[0].nodes) == 6


@pytest.mark.parametrize(("differing", "is_named"), [(4, False), (5, True)])
def test_raw_texts_are_suspect_if_a_third_voter_often_differs(differing, is_named):
    parsed = np.resize(["ant", "bee", "fly"], 45)
    raw = [f"{vote}!" if row % 4 == 0 else vote for row, vote in enumerate(parsed)]
    third = np.where(np.arange(45) < differing, np.roll(parsed, 1), parsed)
    said = doubts_on(pd.DataFrame({"ann": parsed, "bob": raw, "eve": third}))
    assert ["differ: ann and bob" in doubt for doubt in said] == [True] * is_named


@pytest.mark.slow
@pytest.mark.parametrize("rare", ["defect", "not ok"])
def test_a_rare_class_with_a_longer_name_is_no_raw_text(rare):
    rows = np.arange(900)
    cameras = {f"cam{n}": np.where((rows < 40) | (rows % 120 == n), rare, "ok") for n in range(3)}
    assert doubts_on(pd.DataFrame(cameras)) == []


WRAPPERS = "The answer is {}.", "**{}**", "{}.", "The answer is **{}**.", "Answer: {}", "[{}]"
CITIES = np.resize(["Paris", "Oslo", "Lima"], 24)


@pytest.mark.slow
def test_only_a_bare_answer_can_be_parsed_from_another_voter():
    others = {"third": np.roll(CITIES, 1), "fourth": np.where(np.arange(24) % 2, CITIES, "Rome")}
    for first, second in combinations((*WRAPPERS, "{}"), 2):
        said = {"first": [*map(first.format, CITIES)], "second": [*map(second.format, CITIES)]}
        is_doubted = bool(doubts_on(pd.DataFrame(said | others), kind="texts"))
        assert is_doubted == (second == "{}"), (first, second)


@pytest.mark.slow
def test_pairs_that_agree_in_words_of_their_own_are_not_doubled():
    said = {
        name: [*map(WRAPPERS[at].format, np.roll(CITIES, at // 2))]
        for at, name in enumerate("abcdef")
    }
    assert vote_and_warnings(pd.DataFrame(said), kind="texts")[0].nodes == (*said,)

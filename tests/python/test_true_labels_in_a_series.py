"""True labels in a Series with an index of integers stay with their rows."""

import warnings

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.soaking import seed_range

MODELS = ["ann", "bob", "eve", "joe"]
CLASSES = np.array(["cat", "dog", "fox"])

IDS = [
    lambda rows, random: np.arange(rows),
    lambda rows, random: np.arange(rows) + 1,
    lambda rows, random: random.permutation(rows),
    lambda rows, random: np.argsort(np.arange(rows) + random.normal(0, 1, rows)),
    lambda rows, random: random.choice(4 * rows, rows, replace=False) - 5,
    lambda rows, random: [f"q{one}" for one in random.permutation(rows)],
]
STEPS = [
    lambda table, random: table.sort_values("gold"),
    lambda table, random: table.sort_values("id"),
    lambda table, random: table[random.random(len(table)) < 0.9],
    lambda table, random: table.sample(frac=1, random_state=random),
    lambda table, random: table.reset_index(drop=True),
    lambda table, random: table.set_index("id").sort_index(ascending=False).reset_index(),
]
ANSWERS = {
    "frame": lambda table: table.drop(columns="gold"),
    "indexed": lambda table: table.set_index("id")[MODELS],
    "series": lambda table: dict(table.set_index("id")[MODELS].items()),
}
TRUTHS = {
    "column": lambda table: table["gold"],
    "by id": lambda table: table.set_index("id")["gold"].sort_values(),
    "by unnamed id": lambda table: table.set_index("id")["gold"].sort_values().rename_axis(None),
}


def build_table(ids, index=None):
    """Return a table in which at most one model errs in each row."""
    rows = np.arange(len(ids))
    votes = {name: CLASSES[(rows + (rows % 9 == at)) % 3] for at, name in enumerate(MODELS)}
    return pd.DataFrame({"id": ids, **votes, "gold": CLASSES[rows % 3]}, index)


def evaluate(answers, truth, **options):
    """Return the accuracy of the vote, or None and the doubt about the order of the labels."""
    try:
        with warnings.catch_warnings(action="ignore"):
            return poqi.evaluate(answers, truth, profile="hardened", **options).accuracy["poqi"], ""
    except ValueError as error:
        if "truth.to_dict() to match" not in str(error):
            raise
        return None, str(error)


@pytest.mark.slow
def test_labels_stay_with_their_rows_whatever_is_done_to_the_table():
    for seed in seed_range(ci=3, soak=600):
        random = np.random.default_rng(seed)
        table = build_table(IDS[seed % len(IDS)](40, random))
        for step in random.choice(STEPS, random.integers(4)):
            table = step(table, random)
        for form, answers in ANSWERS.items():
            for way, truth in TRUTHS.items():
                accuracy, said = evaluate(answers(table), truth(table))
                assert accuracy == 1 or said, (seed, form, way)
                if way == "by id" or (form, way) == ("frame", "column"):
                    assert not said, (seed, form, way)


SWAPPED = build_table([1, 0, *range(2, 30)])
VOTES, BY_ID = SWAPPED.set_index("id")[MODELS], SWAPPED.set_index("id")["gold"].sort_index()


@pytest.mark.slow
def test_a_column_of_the_same_frame_goes_by_position_in_silence():
    table = SWAPPED.sort_values("gold")
    assert evaluate(table.drop(columns="gold"), table["gold"]) == (1, "")


@pytest.mark.slow
@pytest.mark.parametrize("answers", [VOTES, VOTES.reset_index(), dict(VOTES.items())])
def test_an_index_that_is_called_like_the_samples_counts_whatever_fits(answers):
    assert evaluate(answers, BY_ID) == (1, "")
    assert evaluate(answers, SWAPPED["gold"].rename_axis("id")) == (28 / 30, "")


@pytest.mark.slow
def test_so_does_one_whose_ids_have_lost_their_zeros():
    assert evaluate(VOTES.rename("{:03}".format), BY_ID) == (1, "")


@pytest.mark.slow
def test_an_equal_index_of_another_name_is_not_that_of_the_frame():
    assert evaluate(VOTES.reset_index(), BY_ID.rename_axis("task"))[0] is None
    assert evaluate(VOTES.reset_index(), BY_ID.rename_axis(None)) == (28 / 30, "")


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("kind", [None, "texts"])
@pytest.mark.parametrize(("moved", "stops"), [(2, True), (4, True), (5, False), (30, False)])
def test_the_models_decide_an_open_order_only_by_a_clear_lead(moved, stops, kind):
    ids = [*range(1, moved), 0, *range(moved, 30)]
    labels = [f"The answer is {one}." if kind else one for one in range(30)]
    votes = pd.DataFrame(dict.fromkeys(MODELS, range(30)), pd.Index(ids, name="id"))
    by_index, by_position = pd.Series(labels, ids).sort_index(), pd.Series(labels)
    for truth, advice in (by_index, by_index.to_dict()), (by_position, by_position.to_numpy()):
        assert evaluate(votes, truth, kind=kind)[0] == (None if stops else 1)
        assert evaluate(votes, advice, kind=kind)[0] == 1


@pytest.mark.slow
@pytest.mark.parametrize(("swapped", "samples"), [(1, None), (1, 9), (5000, None), (5000, 9)])
def test_two_swapped_rows_among_thousands_are_found(swapped, samples):
    ids, labels = np.arange(9000), np.arange(9000) % 3
    ids[[swapped, swapped + 1]] = swapped + 1, swapped
    scores = [np.eye(3)[labels] * 0.7 + 0.1] * 4
    truth = pd.Series(labels + 1, ids).sort_index()
    assert "of 2 samples" in evaluate(scores, truth, sample_names=ids, samples=samples)[1]


@pytest.mark.parametrize(("moved", "stops"), [(4, False), (5, True)])
def test_unnamed_samples_go_by_position_and_a_clearly_better_index_is_named(moved, stops):
    truth = pd.Series(range(9)).iloc[[*range(1, moved), 0, *range(moved, 9)]]
    accuracy, said = evaluate([[*range(9)]] * 4, truth)
    assert (accuracy, bool(said)) == (None if stops else (9 - moved) / 9, stops)


@pytest.mark.slow
def test_an_index_that_lacks_a_sample_is_named_if_it_is_called_like_the_samples():
    truth = BY_ID.rename({29: 99})
    assert "of 2 samples" in evaluate(VOTES, truth)[1]
    assert evaluate(VOTES, truth.rename_axis(None)) == (28 / 30, "")


@pytest.mark.slow
def test_an_id_that_occurs_twice_keeps_both_its_labels():
    table = build_table([5, 5, *range(6, 30)]).set_index("id")
    assert evaluate(table[MODELS], table["gold"], schema={"sample": "id", "answer": MODELS}) == (
        1,
        "",
    )


@pytest.mark.slow
def test_a_shuffled_frame_can_have_rows_without_a_label():
    table = SWAPPED.sample(frac=1, random_state=0)
    assert evaluate(table[MODELS], table["gold"].mask(table.index == 7)) == (1, "")
    with pytest.raises(ValueError, match="sample 7 is missing"):
        evaluate(VOTES, SWAPPED["gold"].mask(SWAPPED.index == 7))


@pytest.mark.slow
def test_another_length_needs_names_and_only_a_named_index_gets_advice():
    assert evaluate(VOTES[:20], BY_ID) == (1, "")
    assert evaluate(VOTES[:20], BY_ID[::-1].rename_axis(None)) == (1, "")
    with pytest.raises(ValueError, match=r"but 30 labels$"):
        evaluate(VOTES[:20], SWAPPED["gold"])
    with pytest.raises(ValueError, match="but 25 labels; to match the labels by their index"):
        evaluate(VOTES, BY_ID[5:])


def test_samples_without_distinct_names_are_doubted_if_the_index_fits_better():
    table = build_table([5, 5, *range(6, 30)]).set_index("id")
    truth, schema = table["gold"][::-1].rename_axis(None), {"sample": "id", "answer": MODELS}
    assert evaluate(table[MODELS], truth, schema=schema)[1]

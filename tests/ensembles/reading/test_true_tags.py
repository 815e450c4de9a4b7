"""True tags in a column each keep their meaning, or a warning names the unused columns."""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import passing_doubts, vote_and_warnings

TAGS = ["sun", "rain", "fog"]
MARKS = (np.arange(24)[:, None] >> np.arange(3)) % 2
TABLE = pd.DataFrame(MARKS, columns=TAGS)
SETS = [{tag for tag, mark in zip(TAGS, row, strict=True) if mark} for row in MARKS]
SCORES = 0.6 * MARKS + 0.2


def save(answers, path):
    if isinstance(answers, np.ndarray):
        np.save(path, answers)
        return
    if isinstance(answers, list):
        answers = {"tags": [one if isinstance(one, str) else sorted(one) for one in answers]}
    pd.DataFrame(answers).to_json(path.with_suffix(".jsonl"), orient="records", lines=True)


@pytest.fixture
def read(tmp_path):
    """Return a function that gives the share of right tags or None, and the doubt or warnings."""

    def read(answers, truth, header=True, **options):
        truth.to_csv(tmp_path / "gold.csv", index=False, header=header)
        for name in "ann", "bob", "eve":
            save(answers, tmp_path / name)
        schema = {"labels": "gold.csv", **options.pop("schema", {})}
        schema |= {"tags": "tags"} if isinstance(answers, list) else {}
        options |= {"kind": "multilabel", "schema": schema}
        with passing_doubts():
            vote, said = vote_and_warnings(tmp_path, **options)
        share = None if vote.truth is None else (vote.labels == vote.truth)[vote.truth >= 0].mean()
        return share, "".join(said)

    return read


@pytest.mark.slow
@pytest.mark.parametrize(
    "truth",
    [
        TABLE.rename(columns={"rain": "image"}),
        TABLE.astype(bool).reset_index(),
        TABLE.astype(float).assign(note="seen", fold=np.arange(24) % 3, id=range(24)),
        TABLE.mask(np.eye(24, 3, -5, bool)),
    ],
)
def test_unnamed_tags_take_the_columns_by_position(read, truth):
    assert read(SCORES, truth) == (1, "")


def test_the_ids_0_and_1_are_no_tag(read):
    assert read(SCORES[3:5], TABLE[3:5].assign(id=[0, 1])) == (1, "")


@pytest.mark.slow
def test_shuffled_ids_beside_unnamed_samples_are_doubted(read):
    shuffled = np.arange(24) * 5 % 24
    _, said = read(SCORES, TABLE.assign(id=shuffled))
    assert "its column id numbers them in another order" in said
    assert read(SCORES, TABLE.assign(age=shuffled)) == (1, "")
    assert read(SCORES, TABLE.assign(id=7 * shuffled)) == (1, "")


def test_shuffled_ids_that_the_models_have_too_get_no_warning(read):
    truth = TABLE.assign(id=range(24))
    assert read(truth, truth[::-1], schema={"sample": "id", "tags": TAGS}) == (1, "")


def test_a_single_tag_has_a_single_column(read):
    assert read(SCORES[:, :1], TABLE[["sun"]]) == (1, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answers", "classes"), [(SCORES, TAGS), (SETS, TAGS), (0.6 * TABLE + 0.2, ())]
)
def test_named_tags_take_the_columns_by_name_unless_these_have_none(read, answers, classes):
    assert read(answers, TABLE[TAGS[::-1]].assign(hard=1), classes=classes) == (1, "")
    assert read(answers, TABLE, header=False, classes=classes) == (1, "")


@pytest.mark.slow
def test_a_true_tag_that_no_model_lists_is_missed_and_named(read):
    assert read(SETS, TABLE) == (1, "")
    share, said = read(SETS, TABLE.assign(hail=1))
    assert share == 0.75
    assert said.startswith("stop: no model gives the true tags hail;")


@pytest.mark.slow
def test_a_column_of_lists_goes_before_columns_of_marks(read):
    assert read(SETS, (1 - TABLE).assign(tags=[*map(sorted, SETS)])) == (1, "")
    joined = ["|".join(one) for one in SETS]
    assert read(joined, (1 - TABLE).assign(tags=joined), schema={"split": "|"}) == (1, "")


@pytest.mark.slow
def test_a_last_column_of_single_tags_is_read_and_its_like_are_named(read):
    answers, truth = [{tag} for tag in TAGS * 4], pd.DataFrame({"hard": 1, "tag": TAGS * 4})
    assert read(answers, truth) == (1, "")
    share, said = read(answers, truth.assign(hard="fog"))
    assert share == 1
    assert "are not used: hard;" in said


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("truth", "classes"),
    [(TABLE.assign(hail=0), ()), (TABLE[TAGS[:2]], ()), (TABLE, [*"abc"]), (7 + TABLE, ())],
)
def test_columns_that_do_not_fit_are_named_and_give_no_accuracy(read, truth, classes):
    share, said = read(SCORES, truth, classes=classes)
    assert share is None
    assert f"gold.csv are not used: {', '.join(truth)}; the models have 3 tags" in said


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("answers", "classes"), [(SCORES, TAGS), (SETS, ()), (0.6 * TABLE + 0.2, ())]
)
def test_columns_fit_in_any_letter_case(read, answers, classes):
    assert read(answers, TABLE[TAGS[::-1]].rename(columns=str.title), classes=classes) == (1, "")


@pytest.mark.slow
def test_lists_and_single_tags_fit_in_any_letter_case(read):
    joined = ["|".join(one) for one in SETS]
    truth = (1 - TABLE).assign(tags=[*map(str.upper, joined)])
    assert read(joined, truth, schema={"split": "|"}) == (1, "")
    truth = pd.DataFrame({"hard": 1, "tag": TAGS * 4})
    assert read([{tag.upper()} for tag in TAGS * 4], truth) == (1, "")


@pytest.mark.slow
def test_tags_that_differ_only_in_case_stay_apart(read):
    both = TABLE.set_axis(["us", "US", "fog"], axis=1)
    assert read(0.6 * both + 0.2, both[["US", "fog", "us"]]) == (1, "")
    for tag in "us", "US":
        assert read(0.6 * both[[tag, "fog"]] + 0.2, both) == (1, "")
    assert read([{"us", "US"}] * 4, pd.DataFrame({"tag": ["Us"] * 4}))[0] == 0


@pytest.mark.slow
def test_listed_tags_take_columns_by_position_only_if_they_have_an_order(read):
    numbered = [{*np.flatnonzero(row).tolist()} for row in MARKS]
    assert read(numbered, TABLE) == (1, "")
    assert read(numbered, TABLE[TAGS[::-1]], classes=[2, 1, 0]) == (1, "")
    for classes in (), [*TAGS, "hail"]:
        share, said = read(SETS, TABLE, header=False, classes=classes)
        assert share is None
        assert "are not used" in said

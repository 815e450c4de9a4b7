"""A column with a model's own decisions gets a warning if its scores vote otherwise."""

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from tests.ensembles.helpers.read_files import doubt_about, doubt_of, offers_in

CHANCES = np.array([0.3, 0.9] * 10) - np.arange(20) / 200
AS_SCORES = [0, 1] * 10
TUNED = [1, *AS_SCORES[1:]]
WORDS = ["ham", "spam"] * 10


def doubts_on(answers):
    return [said for said in [doubt_about(answers)] if "decisions" in said]


def tables(first_chance=0.3, others=AS_SCORES, **columns):
    """Return three models' tables: ann has the ``columns``, the rest have ``others`` in each."""
    ann = pd.DataFrame({"id": range(20), "prob": [first_chance, *CHANCES[1:]], **columns})
    usual = ann.assign(**dict.fromkeys(columns, others))
    return {"ann": ann, "bob": usual.assign(prob=CHANCES), "eve": usual.assign(prob=CHANCES**1.1)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "is_named"),
    [
        *((name, True) for name in ("y_pred", "decision", "tuned_class", "label")),
        *((name, False) for name in ("fold", "true_decision", "decision_correct", "test_label")),
    ],
)
def test_a_field_has_decisions_by_its_name(name, is_named):
    warnings = doubts_on(tables(**{name: TUNED}))
    assert len(warnings) == is_named
    for warning in warnings:
        assert warning.startswith(f"the decisions in {name} differ from the scores of ann,")
        assert offers_in(warning)["if the decisions vote"]["answer"] == name


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("columns", "is_named"),
    [
        ({"decision": TUNED, "others": TUNED}, True),
        ({"decision": [None, *WORDS[1:]], "others": WORDS}, False),
        ({"decision": TUNED, "first_chance": 0.5}, False),
        ({"decision": TUNED, "y_pred": AS_SCORES}, False),
        ({"decision": WORDS, "others": WORDS}, False),
        ({"decision": ["spam", *WORDS[1:]], "others": WORDS}, True),
        ({"decision": ["ham"] * 12 + ["ham", "spam", "spam", "ham"] * 2, "others": WORDS}, True),
    ],
)
def test_decisions_differ_only_from_a_clear_vote_that_no_other_field_repeats(columns, is_named):
    assert len(doubts_on(tables(**columns))) == is_named


@pytest.mark.slow
def test_a_label_that_is_the_same_for_all_models_may_be_the_truth():
    labelled = {name: own.assign(label=AS_SCORES) for name, own in tables(y_pred=TUNED).items()}
    (warning,) = doubts_on(labelled)
    assert "the decisions in y_pred differ" in warning


def test_in_one_table_a_decision_belongs_to_the_model_that_it_is_named_after():
    scores = {
        "svm_prob": CHANCES,
        "tree_prob": CHANCES[np.r_[8:20, :8]],
        "knn_prob": CHANCES[np.r_[2:20, :2]],
    }
    (warning,) = doubts_on(pd.DataFrame({**scores, "svm_pred": TUNED}))
    assert warning.startswith("the decisions in svm_pred differ from the scores of svm_prob,")


@pytest.mark.slow
def test_a_column_of_labels_beside_scores_can_be_cut_to_the_first_samples(tmp_path):
    true = np.arange(2100) * 7 % 11 % 3
    for name in "abcd":
        np.savez(tmp_path / f"{name}.npz", probs=0.7 * np.eye(3)[true] + 0.1, label=true)
    reading = read(tmp_path, ReadRequest(first=2))
    assert reading.answers.votes.tolist() == [true[:2].tolist()] * 4


@pytest.mark.parametrize(("decisions", "is_named"), [(AS_SCORES, False), ([1, 0] * 10, True)])
def test_decisions_beside_unnamed_classes_are_class_numbers(decisions, is_named, tmp_path):
    for name in "abc":
        np.savez(tmp_path / f"{name}.npz", probs=np.c_[1 - CHANCES, CHANCES], decision=decisions)
    said = doubt_of(tmp_path)
    assert ("the decisions in decision differ" in said) == is_named

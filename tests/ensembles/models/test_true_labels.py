"""True labels are texts in a file, and get the type and the names that the models' answers have."""

import json

import numpy as np
import pytest

import poqi
from poqi_ensembles.models.answers.labels import are_two_classes, in_type_of_answers
from poqi_ensembles.models.answers.true_labels import in_terms_of_answers, labels_of_data_set
from poqi_ensembles.models.inputs.input_set import InputSet

pytestmark = pytest.mark.filterwarnings("ignore")


def saved(about=None, **arrays):
    """Return the arrays of a model's outputs file."""
    arrays["note"] = json.dumps({"about": about or {}})
    return {name: np.array(values) for name, values in arrays.items()}


FITTED = saved({"labels": {"classes": [1, 2]}}, scores=[[0.2, 0.8]])


@pytest.mark.parametrize(
    ("files", "classes", "expected"),
    [
        ([], (), ["1", "2"]),
        ([FITTED], (), [1, 2]),
        ([FITTED], ("1", "2"), [1, 2]),
        ([FITTED], ("cat", "dog"), ["1", "2"]),
        ([saved({"kind": "numbers"}, answers=[3])], (), [1.0, 2.0]),
        ([saved(answers=["1"])], (), ["1", "2"]),
        ([saved(answers=[1])], ("1", "2"), [1, 2]),
        ([saved(answers=[1])], ("cat", "dog"), ["1", "2"]),
        ([saved(answers=["1"]), saved(answers=[1]), saved(answers=[2])], (), [1, 2]),
        ([saved(scores=[[0.2, 0.8]])], (), [1, 2]),
        ([saved(scores=[[0.2, 0.8]])], ("cat", "dog"), ["1", "2"]),
        ([saved(scores=[[0.2, 0.8]], classes=["cat", "dog"])], (), ["1", "2"]),
        ([saved(scores=[0.2, 0.8])], (), [1, 2]),
        ([saved(scores=[1.2, 1.8])], (), [1.0, 2.0]),
    ],
)
def test_true_labels_get_the_type_in_which_most_models_answer(files, classes, expected):
    assert repr(in_type_of_answers(["1", "2"], files, classes)) == repr(expected)


@pytest.mark.parametrize(
    ("answer", "truth", "expected"),
    [
        (True, ["0", "TRUE"], [False, True]),
        (1, ["False", "true", "2"], [0, 1, 2]),
        (True, ["0", "2"], ["0", "2"]),
        (1, ["0", "cat"], ["0", "cat"]),
    ],
)
def test_true_labels_stay_texts_unless_all_fit_the_type(answer, truth, expected):
    assert in_type_of_answers(truth, [saved(answers=[answer])], ()) == expected


@pytest.mark.parametrize(
    ("truth", "scores", "expected"),
    [
        (["0", "1", ""], [-3, 7], True),
        (["1"], [-3, 7], True),
        (["ham", "spam"], [-3, 7], True),
        (["3", "5"], [0, 1], True),
        (["3", "5"], [0, 1.01], False),
        (["3", "5"], [-0.01, 1], False),
        (["3", "5.5"], [0, 1], False),
        (["0", "1", "2"], [0, 1], False),
        (["spam"], [0, 1], False),
        ([""], [0, 1], False),
    ],
)
def test_one_number_scores_two_classes_but_not_two_true_values(truth, scores, expected):
    assert are_two_classes(truth, np.array(scores)) is expected


def data_set(truth, label_names=None):
    return InputSet([*truth], [*map(str, range(len(truth)))], (*truth,), label_names=label_names)


def scores(width, **about):
    return saved(about, scores=np.zeros((1, width)))


@pytest.mark.parametrize(
    ("truth", "files", "are_refused"),
    [
        ("012", [scores(2)], True),
        ("011", [scores(2)], False),
        ("012", [scores(2), scores(3)], False),
        ("012", [scores(2), scores(1)], False),
        ("012", [scores(2, kind="numbers")], False),
        ("012", [saved(answers=[1])], False),
    ],
)
def test_more_labels_than_classes_that_all_differ_are_no_true_labels(truth, files, are_refused):
    labels, reason = labels_of_data_set(data_set(truth), files, ())
    assert [*labels] == ([] if are_refused else [*truth])
    assert ("each of its 3 inputs, but there are only 2 classes" in reason) == are_refused


@pytest.mark.parametrize(
    ("truth", "files", "classes", "expected"),
    [
        ("10", [], ("dog", "cat"), ["dog", "cat"]),
        ("10", [saved(classes=["dog", "cat"]), saved(classes=["a", "b"])], (), ["dog", "cat"]),
        ("10", [saved(answers=["Cat"])], (), ["dog", "cat"]),
        ("10", [saved(classes=["LABEL_0", "LABEL_1"]), saved(answers=[1])], (), ["1", "0"]),
        ("12", [], ("dog", "cat"), ["1", "2"]),
    ],
)
def test_numbers_become_the_data_sets_names_if_a_model_uses_them(truth, files, classes, expected):
    labels, reason = labels_of_data_set(data_set(truth, ("cat", "dog")), files, classes)
    assert ([*labels], reason) == (expected, "")


def test_true_labels_stay_as_they_are_without_the_arrays_of_models():
    assert in_terms_of_answers({}, {}, data_set("10"), ()) == ["1", "0"]


@pytest.mark.parametrize(
    ("answers", "classes", "truth", "expected"),
    [
        (np.eye(2), ["cat", "dog"], ["0", "1"], ["cat", "dog"]),
        (["cat", "dog", "cat"], (), ["Cat", "Dog", "eel"], ["cat", "dog", "eel"]),
        ([1.5, 2.5], (), [1.5, 0.25], [1.5, 0.25]),
    ],
)
def test_a_true_label_is_the_answer_that_counts_as_right(
    answers, classes, truth, expected, tmp_path
):
    rows = [{"row": row, "label": label} for row, label in enumerate(truth)]

    def model(batch):
        return np.array([answers[record["row"]] for record in batch])

    assert poqi.ask([model], rows, classes=classes, cache=tmp_path).truth == expected

"""Column k of unnamed one-hot labels is column k of the scores, unless the class k fits better."""

import warnings

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.read_files import passing_doubts
from tests.selection import as_slow

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def accuracy(answers, truth, **options):
    return poqi.evaluate([answers] * 4, truth, profile="hardened", **options).accuracy["poqi"]


def one_hot(classes):
    return np.eye(classes, dtype=int)[np.arange(36) % classes]


@pytest.mark.slow
@pytest.mark.parametrize(
    "classes", [[2, 0, 1], *as_slow([1, 2, 3], [-1, 1], [*"zyx"], [*"aab"], [*range(12)])]
)
def test_the_names_of_the_classes_do_not_matter(classes, tmp_path):
    marks = one_hot(len(classes))
    np.save(tmp_path / "true.npy", marks)
    np.savetxt(tmp_path / "true.csv", marks, "%d", ",")
    for truth in marks, dict(enumerate(marks.tolist())), *tmp_path.iterdir():
        assert accuracy(3 * marks - 0.5, truth, classes=classes) == 1, truth
        if len({*classes}) == len(classes):
            assert accuracy(pd.DataFrame(3 * marks - 0.5, columns=classes), truth) == 1, truth


def test_rows_of_another_width_are_read_as_to_categorical_writes_them():
    marks = one_hot(3)
    assert accuracy(3 * marks - 0.5, np.pad(marks, ((0, 0), (1, 0))), classes=[1, 2, 3]) == 1
    scores = 3 * np.pad(marks, ((0, 0), (0, 1))) - 0.5
    assert accuracy(scores, marks, classes=[1, 2, 3, 4]) == 1


def test_the_first_class_need_not_occur():
    marks = np.pad(one_hot(2), ((0, 0), (1, 0)))
    assert accuracy(3 * marks - 0.5, marks, classes=[1, 2, 3]) == 1


def test_named_columns_and_votes_go_by_name(tmp_path):
    marks = one_hot(3)
    pd.DataFrame(marks[:, ::-1], columns=[*"cba"]).to_csv(tmp_path / "true.csv", index=False)
    assert accuracy(3 * marks - 0.5, tmp_path / "true.csv", classes=[*"abc"]) == 1
    assert accuracy(marks.argmax(axis=1), marks, classes=[2, 0, 1]) == 1


def test_one_column_without_a_name_leaves_the_others_their_names(tmp_path):
    marks = one_hot(3)
    table = pd.DataFrame(np.pad(marks[:, ::-1], ((0, 0), (0, 1))), columns=[*"cba", ""])
    table.to_csv(tmp_path / "true.csv", index=False)
    assert accuracy(3 * marks - 0.5, tmp_path / "true.csv", classes=[*"abc"]) == 1


AS_SCORES, AS_NUMBER = "column k of the scores", "the class that is called k"


def reading_of(votes, truth, classes, **options):
    """Return each model's accuracy."""
    scores = [3.0 * (own[:, None] == np.array(classes, int)) - 0.5 for own in votes]
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = poqi.evaluate(scores, truth, profile="hardened", classes=classes, **options)
    assert not [one for one in caught if one.category is RuntimeWarning]
    return result.accuracy["nodes"]


@pytest.mark.slow
@pytest.mark.parametrize("classes", [[2, 0, 1], *as_slow([1, 0], sorted(map(str, range(12))))])
@pytest.mark.parametrize("way", [AS_SCORES, AS_NUMBER])
def test_beside_reordered_numbers_the_models_choose_the_reading(classes, way, tmp_path):
    marks, names = one_hot(len(classes)), np.array([f"p{row}" for row in range(36)])
    votes = marks @ (np.array(classes, int) if way == AS_SCORES else np.arange(len(classes)))
    np.savetxt(tmp_path / "true.csv", marks, "%d", ",")
    np.savez(tmp_path / "true.npz", ids=names[::-1], labels=marks[::-1])
    for truth in marks, *tmp_path.iterdir():
        assert reading_of([votes] * 3, truth, classes, sample_names=names) == [1] * 3


@pytest.mark.slow
def test_a_reading_that_does_not_lead_clearly_is_not_chosen():
    marks, classes = one_hot(3), [2, 0, 1]
    numbers, columns, stuck = marks @ [0, 1, 2], marks @ classes, np.zeros(36, int)
    weak = np.where(np.arange(36) < 3, columns, stuck)
    for votes in [numbers, weak, weak], [numbers, columns, stuck]:
        with pytest.raises(ValueError, match="give the class of each sample"):
            reading_of(votes, marks, classes)


@pytest.mark.parametrize("classes", [[0, 1, 2, 3], [0, 1, 3, 2], [2, 1, 3, 4], [1, 0, 2, 5]])
def test_a_single_reading_gets_no_warning(classes):
    marks = np.pad(one_hot(2), ((0, 0), (0, 2)))
    assert reading_of([marks @ classes] * 3, marks, classes) == [1] * 3


def test_beside_reordered_numbers_an_index_counts_and_errors_stay():
    scores, labels = [3 * one_hot(3) - 0.5] * 3, one_hot(3) @ [2, 0, 1]
    truth = pd.Series(labels, 7 * np.arange(36)).sort_values()
    result = poqi.evaluate(scores, truth, classes=[2, 0, 1], sample_names=7 * np.arange(36))
    assert result.accuracy["nodes"] == [1] * 3
    with pytest.raises(ValueError, match="36 samples, but 35 labels"):
        poqi.evaluate(scores, one_hot(3)[1:], classes=[2, 0, 1])


def test_a_reading_counts_if_only_it_shows_the_order_of_the_rows(tmp_path):
    marks = one_hot(3)
    np.savez(tmp_path / "true.npz", ids=[f"p{row}" for row in range(36)], labels=marks)
    votes, numbers = [marks.argmax(axis=1)] * 3, range(1, 37)
    with passing_doubts():
        found = reading_of(votes, tmp_path / "true.npz", [2, 0, 1], sample_names=numbers)
    assert found == [1] * 3

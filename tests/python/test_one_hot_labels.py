"""Column k of unnamed one-hot labels is column k of the scores, in any container."""

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.selection import as_slow

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def accuracy(answers, truth, **options):
    return poqi.evaluate([answers] * 4, truth, profile="hardened", **options).accuracy["poqi"]


def one_hot(classes):
    return np.eye(classes, dtype=int)[np.arange(36) % classes]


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

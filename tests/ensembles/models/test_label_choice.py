"""Which of several parts of an item is the true label, and which keys of its dicts are inputs.

Tests of ``data_sets.label_choice``, ``data_sets.content``, ``data_sets.parts`` and
``inputs.item_parts`` that need no model.
"""

import numpy as np
import pytest
from numpy.testing import assert_equal

from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_runner.errors import DataError
from tests.ensembles.helpers.stand_in_loader import Tensor

ROW = np.array([1, 2])
X = Tensor(ROW)


def test_classes_that_look_like_paths_are_the_labels_if_no_other_part_is():
    labels = ["text/x.c", "text/x.go"] * 2
    assert read_input_set([(X, label) for label in labels]).truth == labels


def test_classes_that_the_user_names_are_not_taken_for_paths():
    classes = ["text/x.c", "text/x.go"]
    items = [(X, label, "train") for label in classes * 2]
    assert read_input_set(items, InputColumns(classes=classes)).truth == classes * 2


@pytest.mark.parametrize(("key", "varying"), [(None, ["0", "1", "2"]), ("label", [])])
def test_a_constant_after_an_index_is_in_doubt_unless_it_is_called_label(key, varying):
    items = [(X, index, {key: 7} if key else 7) for index in range(3)]
    choice = read_input_set(items).label_choice
    assert (choice.truth, [*choice.varying]) == (["7"] * 3, varying)


@pytest.mark.parametrize(
    ("values", "indices"), [([[3], [4]], ["item[1]['n']"]), ([[3], [4.5]], [])]
)
def test_only_whole_numbers_are_taken_for_an_index(values, indices):
    parts = read_input_set([(X, {"n": value}, 0) for value in values]).parts
    assert [part.text for part in parts.indices] == indices


def test_an_input_can_be_a_key_of_a_later_dict_beside_one_of_the_first():
    items = [({"x": X}, {"mask": Tensor([1, 0])}, 0)]
    inputs = read_input_set(items, InputColumns(used=["x", "mask"]))
    assert_equal(inputs.arguments_of(0), ({"x": ROW}, [1, 0]))


@pytest.mark.parametrize("other", [{"size": 2}, None])
def test_items_that_lack_a_named_key_are_refused(other):
    items = [(X, {"mask": X}, 0), (X, other, 1)]
    with pytest.raises(DataError, match=r"some items of the data set lack item\[1\]\['mask'\]"):
        read_input_set(items, InputColumns(used=["0", "mask"]))


def test_the_input_is_the_second_part_if_the_first_is_named_as_the_label():
    inputs = read_input_set([("cat", "purr"), ("dog", "woof")], InputColumns(truth="0"))
    assert (inputs.cells, inputs.truth) == (["purr", "woof"], ["cat", "dog"])

"""Inputs are converted, copied, compared and put into batches, however they are nested."""

import sys
from types import SimpleNamespace

import numpy as np
import pytest
from numpy.testing import assert_equal

from poqi_ensembles.models.data_sets import collation
from tests.ensembles.helpers.stand_in_loader import Tensor


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([[1, 2], [[0.5]], np.ones(1), [np.ones(2)], Tensor([1])], True),
        ([[], ["a"], [[]], (1, 2), np.array(1), Tensor(1), "12"], False),
    ],
)
def test_an_array_has_numbers_along_an_axis(values, expected):
    assert [*map(collation.is_array, values)] == [expected] * len(values)


def test_the_leaves_are_all_that_lists_tuples_and_dicts_contain():
    assert [*collation.leaves_of({"a": [1, "b"], "c": ([2.5], None)})] == [1, "b", 2.5, None]


def test_plain_values_keep_their_containers_and_their_precision():
    record = collation.plain({"x": [Tensor(np.ones(2, np.float32))], "y": (Tensor(3), np.int8(4))})
    assert repr(record) == "{'x': [array([1., 1.], dtype=float32)], 'y': (3, 4)}"


def test_a_copy_outlasts_a_loader_that_overwrites_its_buffers():
    array, tensor = np.ones(2), Tensor([1, 1])
    copy = collation.copied([array, {"x": tensor}])
    array[:] = tensor.values[:] = 0
    assert_equal(collation.plain(copy), [np.ones(2), {"x": np.ones(2)}])


def test_forms_are_equal_only_for_values_that_fit_into_one_batch():
    def forms(fill):
        arrays = [np.full(2, fill), np.full(3, fill), np.full(2, fill, np.int8)]
        others = [fill, [fill], [fill] * 2, {"x": fill}, {"y": fill}, {"x": arrays[0]}, arrays[:1]]
        return [*map(collation.form_of, arrays + others)]

    assert forms(0) == forms(1)
    assert len({*forms(0)}) == len(forms(0))


def test_numbers_are_collated_into_tensors_and_texts_into_lists(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", SimpleNamespace(from_numpy=Tensor))
    batch = collation.collated([{"x": (np.full(2, row), row, str(row))} for row in range(2)])
    assert [*map(type, batch["x"])] == [Tensor, Tensor, list]
    assert_equal(collation.plain(batch), {"x": [[[0, 0], [1, 1]], [0, 1], ["0", "1"]]})


def test_a_digest_depends_on_the_content_alone():
    def digests():
        arrays = [np.zeros(2), np.ones(2), *(np.array([str(n)], object) for n in (10, 11))]
        return [*map(collation.digest_of, [*arrays, [1, 23], [12, 3], 1, "1", {"a": 1}, {"b": 1}])]

    assert digests() == digests()
    assert len({*digests()}) == len(digests())
    with pytest.raises(ValueError, match="set is none of them"):
        collation.digest_of(np.array([{1}]))


@pytest.mark.parametrize(
    ("record", "keys"),
    [
        ({"attention_mask": [1], "ends": [2], "input_ids": [3]}, ["input_ids", "attention_mask"]),
        ({"signal": [1], "image": "a.png"}, ["signal"]),
        ({"left": [1], "right": [2]}, []),
    ],
)
def test_the_inputs_of_a_record_are_its_usual_keys_or_its_one_array(record, keys):
    assert collation.input_keys(record) == keys


def test_only_a_dict_with_one_key_stands_for_its_value():
    assert collation.only_input(({"a": 1}, 3)) == 1
    assert collation.only_input(({"a": 1, "b": 2},)) == {"a": 1, "b": 2}


@pytest.mark.parametrize(
    ("first", "rows"),
    [(("a", "b"), ["a", "b"]), ({"x": Tensor([1, 2])}, [{"x": 1}, {"x": 2}])],
)
def test_without_torch_a_whole_batch_is_a_list_of_its_inputs(first, rows):
    assert collation.WholeBatch((first,), 0, 2).without_torch() == rows

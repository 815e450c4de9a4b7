"""The inputs and the labels are found in whatever a user's collation makes of two items."""

from types import SimpleNamespace

import numpy as np
import pytest
from numpy.testing import assert_equal

from poqi_ensembles.models.data_sets.items import Item
from poqi_ensembles.models.data_sets.loaders import OwnBatch
from poqi_ensembles.models.data_sets.own_batches import DictKeys, SplitBatch, split
from tests.ensembles.helpers.stand_in_loader import Tensor

X = np.array([[1, 2, 3], [4, 5, 6]])
Y = np.array([1, 0])
LENGTHS = np.array([3, 3])
PAIRS = [Item((X[0], 1)), Item((X[1], 0))]
INPUTS = [Item((X[0],)), Item((X[1],))]
PACKED = SimpleNamespace(batch_sizes=[2, 2, 2])


def read(batch, items=PAIRS, used=()):
    return split(OwnBatch(batch, items), DictKeys(used, lambda keys: "y" if "y" in keys else None))


@pytest.mark.parametrize(
    ("batch", "items", "parts"),
    [
        (["a", "b", "c"], None, [("a",), ("b",), ("c",)]),
        ([(2 * X[0], 1), (2 * X[1], 0)], PAIRS, [(2 * X[0], 1), (2 * X[1], 0)]),
        ([*(2 * X)], PAIRS, [(2 * X[0],), (2 * X[1],)]),
    ],
)
def test_a_list_with_an_entry_for_each_item_is_read_item_by_item(batch, items, parts):
    assert_equal(read(batch, items), [*map(Item, parts)])


@pytest.mark.parametrize(
    ("batch", "items"),
    [
        ([X, Y], PAIRS),
        ([X, Y], None),
        ([X, "train"], None),
        ([X[0]], PAIRS),
        ([(X[0], 0), (X[1], 1)], PAIRS),
        ([0.5, 1.5], [Item(("a",)), Item(("b",))]),
    ],
)
def test_a_list_with_other_forms_types_or_labels_is_one_batch(batch, items):
    assert isinstance(read(batch, items), SplitBatch)


@pytest.mark.parametrize(
    ("batch", "items", "arguments", "labels"),
    [
        (X.T, PAIRS, (X.T,), None),
        (X, None, (X,), None),
        ({"x": X}, None, ({"x": X},), None),
        (PACKED, PAIRS, (PACKED,), None),
        ((X.T, Y), None, (X.T,), [1, 0]),
        ((X, {"boxes": X}), PAIRS, (X,), [({"boxes": X},)] * 2),
        ((X, LENGTHS, Y), PAIRS, (X, LENGTHS), [1, 0]),
        ((X, Y, LENGTHS, ["a", "b"]), PAIRS, (X, LENGTHS), [1, 0]),
        ((X, Y, LENGTHS), [PAIRS[0], Item((X[1], 0, 3))], (X,), [1, 0]),
        ((X, Y[::-1], Y), PAIRS, (X, Y[::-1]), [1, 0]),
        ((X, [X[0], 1], Y), PAIRS, (X, [X[0], 1]), [1, 0]),
        ({"a": X, "b": X, "y": Y}, None, ({"a": X, "b": X},), [1, 0]),
        (({"image": X, "size": LENGTHS}, Y), PAIRS, ({"image": X},), [1, 0]),
    ],
)
def test_a_batch_is_split_into_arguments_and_labels(batch, items, arguments, labels):
    parts = read(batch, items)
    first_labels = next(iter(parts.labels.values()), None)
    assert_equal((parts.arguments, parts.size, first_labels), (arguments, 2, labels))


def test_an_empty_dict_has_no_inputs():
    assert read({}, None).size == 0


def test_the_keys_that_the_user_names_must_be_there_and_are_the_only_inputs():
    assert_equal(read({"image": X, "b": X, "y": Y}, used=["b"]).arguments, ({"b": X},))
    with pytest.raises(ValueError, match="has no key 'c'"):
        read({"b": X}, used=["b", "c"])


@pytest.mark.parametrize(
    ("batch", "items", "message"),
    [
        ({1, 2}, PAIRS, "is a set; its collate_fn must return"),
        ((X, LENGTHS, LENGTHS), PAIRS, "has 3 parts, and it is unclear"),
        ((X, LENGTHS, Y[:1]), [PAIRS[0], INPUTS[1]], "has 3 parts, and it is unclear"),
    ],
)
def test_a_batch_with_unclear_parts_is_refused(batch, items, message):
    with pytest.raises(ValueError, match=message):
        read(batch, items)


@pytest.mark.parametrize(
    ("labels", "items", "is_sorted"),
    [
        ([0, 1], PAIRS, True),
        ([1, 0], PAIRS, False),
        ([2, 1], PAIRS, False),
        ([0, 1], [Item(({"x": X[0], "y": 1},)), Item(({"x": X[1], "y": 0},))], True),
        ([0, 1], [Item(({"x": X[0]},)), Item(({"x": X[1]},))], False),
    ],
)
def test_the_same_labels_in_another_order_show_a_collation_that_sorts(labels, items, is_sorted):
    assert read((X, labels), items).is_sorted == is_sorted


@pytest.mark.parametrize(
    ("batch", "items", "kept"),
    [
        ((Tensor(X), Y + 5), PAIRS, INPUTS),
        (([*X], Y), PAIRS, INPUTS),
        ({"image": X, "name": ["a", "b"], "y": Y}, PAIRS, INPUTS),
        ({"image": X, "size": LENGTHS, "y": Y}, PAIRS, INPUTS),
        ({"image": X, "mask": X, "y": Y}, PAIRS, None),
        ({"image": X, "sizes": [1, 2, 3], "y": Y}, PAIRS, None),
        (X, INPUTS, INPUTS),
        ((["a", "b"], Y), None, [Item(("a",)), Item(("b",))]),
        ((["a", None], Y), None, None),
        ((["a", "b", "c"], Y), None, None),
        ((X * [[1], [2]], Y), PAIRS, None),
        ((X.astype(float), Y), PAIRS, None),
        (([X[0], Tensor(X[1])], Y), PAIRS, None),
        ((X, LENGTHS, Y), PAIRS, None),
        ((X, Y), None, None),
        (([3, 3], Y), [Item((3, 1)), Item((3, 0))], None),
    ],
)
def test_a_batch_falls_into_items_only_if_it_has_texts_or_their_very_arrays(batch, items, kept):
    assert_equal(read(batch, items).items, kept)


def test_a_part_is_named_by_the_label_alone():
    keys = DictKeys((), lambda keys: None, label="0")
    assert keys.read([1, 0.5]) == Item((1, 0.5))

"""Tensors and items become inputs that a network gets as in the user's own loop.

Tests of ``inputs.objects``, ``inputs.data_sets`` and the hashes of ``inputs.input_set``.
"""

import sys

import numpy as np
import pytest
from numpy.testing import assert_equal

from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import read_input_set
from tests.ensembles.helpers import stand_in_loader
from tests.ensembles.helpers.stand_in_loader import Tensor

ROW = np.array([1, 2])
PIXELS = np.zeros((3, 8, 8), np.uint8)


@pytest.mark.parametrize(
    ("given", "columns", "arguments"),
    [
        ([(Tensor(ROW), 0)], {}, (ROW,)),
        ([(Tensor(ROW), Tensor([1, 1]), 0)], {}, (ROW, [1, 1])),
        ([{"x": Tensor(ROW), "size": 2, "label": 0}], {}, ({"x": ROW},)),
        ([{"a": Tensor(ROW), "b": Tensor(ROW), "label": 0}], {}, ({"a": ROW, "b": ROW},)),
        ([{"x": Tensor(ROW), "fold": 0}], {"truth": "fold"}, ({"x": ROW},)),
    ],
)
def test_a_loop_passes_the_parts_of_an_item_without_its_label(given, columns, arguments):
    inputs = read_input_set(given, InputColumns(**columns))
    assert_equal((inputs.arguments_of(0), [*inputs.truth]), (arguments, ["0"]))


@pytest.mark.parametrize(
    ("given", "is_kept"),
    [
        (Tensor([PIXELS]), True),
        ([Tensor(PIXELS)], True),
        (Tensor([ROW]), False),
        ([Tensor(ROW)], False),
        ([PIXELS], False),
    ],
)
def test_only_images_that_come_as_tensors_reach_a_network_unprepared(given, is_kept):
    assert (read_input_set(given).loop is not None) == is_kept


def test_a_list_of_items_needs_one_label_for_each():
    with pytest.raises(ValueError, match="the list has not one label for each input"):
        read_input_set([(Tensor(PIXELS), 0), (Tensor(PIXELS), Tensor(ROW))])


def test_a_mask_changes_the_hash_and_a_lone_array_keeps_it():
    def hash_of(*parts):
        return read_input_set([(*map(Tensor, parts), 0)]).hashes

    assert hash_of(ROW) == read_input_set(ROW[None]).hashes
    assert hash_of(ROW, [1, 1]) != hash_of(ROW, [1, 0])


def test_an_input_of_a_whole_batch_is_hashed_by_that_batch_and_its_row(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch.utils.data", stand_in_loader)
    rows = [ROW, ROW, ROW, ROW, ROW, 2 * ROW]
    inputs = read_input_set(stand_in_loader.DataLoader(rows, 2, collate_fn=np.negative))
    assert [*map(inputs.hashes.index, inputs.hashes)] == [0, 1, 0, 1, 4, 5]
    assert_equal(inputs.arguments_of(5), ([-ROW, -2 * ROW],))


def test_an_array_in_a_record_is_hashed_with_its_type():
    small, large = (
        read_input_set([{"x": Tensor(ROW.astype(kind)), "size": 2}]) for kind in (np.int8, np.int64)
    )
    assert small.hashes != large.hashes

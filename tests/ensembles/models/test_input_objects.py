"""Lists, arrays, frames and items of Python become inputs, and only equal ones share a hash.

Tests of ``inputs.objects``, ``inputs.data_sets`` and ``inputs.hashes``.
"""

import hashlib
import sys
from datetime import date, timedelta
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from numpy.testing import assert_equal
from PIL import Image
from scipy import sparse

from poqi_ensembles.models.inputs.hashes import hash_of
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_ensembles.models.model import Features
from poqi_runner.errors import DataError
from tests.ensembles.helpers import stand_in_loader
from tests.ensembles.helpers.stand_in_loader import DataLoader, Tensor

ROW = np.array([1, 2])


class Items:
    """A data set as torch defines it."""

    def __init__(self, *items):
        self.items = items

    def __len__(self):
        return len(self.items)

    def __getitem__(self, at):
        return self.items[at]


def read(given, **columns):
    return read_input_set(given, InputColumns(**columns))


@pytest.mark.parametrize(
    ("given", "meaning", "cells"),
    [
        (["a", "b"], "texts", ["a", "b"]),
        (np.array(["a", "b"]), "texts", ["a", "b"]),
        (np.eye(2), "arrays", np.eye(2)),
        ([[1, 2], [3, 4]], "arrays", np.array([[1, 2], [3, 4]])),
        ([[1, 2], [3]], "values", [[1, 2], [3]]),
        ([["a"], ["b"]], "values", [["a"], ["b"]]),
        ([ROW, [0.5, 1.5]], "values", [ROW, [0.5, 1.5]]),
        ([("a", "b"), ("c", "d")], "values", [("a", "b"), ("c", "d")]),
        (["a", 1], "values", ["a", 1]),
        ([{"a": 1}, "b"], "values", [{"a": 1}, "b"]),
    ],
)
def test_entries_are_texts_or_one_array_only_if_all_of_them_fit(given, meaning, cells):
    inputs = read(given)
    assert (inputs.meaning, type(inputs.cells)) == (meaning, type(cells))
    assert_equal(inputs.cells, cells)


@pytest.mark.parametrize(
    ("given", "columns", "message"),
    [
        (3, {}, "must be a path, a list or an array, not a int"),
        (SimpleNamespace(columns=["a"]), {}, "not a SimpleNamespace"),
        (["a"], {"truth": "mood"}, "the input has no column 'mood'; it is not a table"),
    ],
)
def test_what_is_no_list_or_lacks_the_named_column_is_refused(given, columns, message):
    with pytest.raises(DataError, match=message):
        read(given, **columns)


@pytest.mark.parametrize("given", [[{"x": 1}, {"x": 2}], pd.DataFrame({"x": [1, 2]})])
def test_a_table_becomes_a_frame_only_for_an_estimator(given):
    needs = ColumnNeeds(others=[lambda: Features(is_estimator=True)])
    assert read(given, needs=needs).frame.read.to_dict("list") == {"x": [1, 2]}
    assert read(given).frame is None


def test_pillow_images_are_told_from_bare_pixels():
    image = Image.new("RGB", (8, 8))
    assert read([image]).has_pictures
    assert not read([np.asarray(image)]).has_pictures


@pytest.mark.parametrize(
    ("given", "columns", "truth"),
    [
        ([("cat", "purr"), ("dog", "woof")], {"used": ["1"]}, ["cat", "dog"]),
        ([[0, "purr"], [1, "woof"]], {"truth": "0"}, ["0", "1"]),
    ],
)
def test_a_list_of_pairs_has_items_if_the_user_names_a_position(given, columns, truth):
    inputs = read(given, **columns)
    assert (inputs.cells, inputs.truth) == (["purr", "woof"], truth)


def test_a_loop_passes_tensors_of_images_and_of_items_but_no_other_rows():
    assert read([Tensor(np.zeros((3, 8, 8), np.uint8))]).has_tensors
    assert read([(Tensor(ROW), 0)]).has_tensors
    assert not read([Tensor(ROW)]).has_tensors


def test_a_loop_passes_a_text_only_together_with_further_arguments():
    assert read(Items(("purr", 0), ("woof", 1))).loop is None
    inputs = read(Items(("purr", Tensor(ROW), 0), ("woof", Tensor(ROW), 1)))
    assert_equal(inputs.arguments_of(1), ("woof", ROW))


@pytest.mark.parametrize(
    ("given", "columns"),
    [
        ([{"x": Tensor(ROW), "label": Tensor([1])}], {}),
        ([{"x": Tensor(ROW), "pet": Tensor([1])}], {"truth": "pet"}),
        ([{"x": Tensor(ROW), "size": 2, "label": Tensor([0, 1])}], {}),
        ([({"x": Tensor(ROW)}, {"pet": 1})], {"truth": "pet"}),
        ([{"x": [1, 2], "size": 2}], {}),
    ],
)
def test_a_network_gets_the_one_array_of_a_record_that_is_not_its_label(given, columns):
    assert_equal(read(given, **columns).arguments_of(0), ({"x": ROW},))


def test_the_one_label_of_records_is_kept_although_it_looks_like_the_name_of_a_file():
    inputs = read([{"x": [1, 2], "label": "a.png"}, {"x": [3, 4], "label": "b.png"}])
    assert (inputs.truth, inputs.warnings) == (["a.png", "b.png"], ())


def test_a_list_of_texts_has_no_items():
    assert not read(["purr", "woof"]).has_tensors


def test_records_without_arrays_are_not_items():
    assert not read([{"age": 30, "job": "baker"}]).has_tensors


@pytest.mark.parametrize(("key", "named"), [("pet", "pet"), ("label", None)])
def test_the_labels_are_looked_up_in_the_batches_of_an_own_collation(key, named, monkeypatch):
    def collate(items):
        return {"words": [text for text, _ in items], key: [label for _, label in items]}

    monkeypatch.setitem(sys.modules, "torch.utils.data", stand_in_loader)
    loader = DataLoader([("purr", 0), ("woof", 1)], 2, collate_fn=collate)
    inputs = read(loader, used=["words"], truth=named)
    assert inputs.truth == ["0", "1"]


@pytest.mark.parametrize(
    ("cell", "content"),
    [
        ("é", "text é".encode()),
        (b"\x89PNG", b"file \x89PNG"),
        (np.array([1, 2], "<i2"), b"<i2(2,)\x01\x00\x02\x00"),
        (np.array([1, "a"], object), b'[1, "a"]'),
        ({"on": date(2020, 1, 2)}, b'{"on": "2020-01-02"}'),
        ([pd.Timestamp(2020, 1, 2)], b'["2020-01-02T00:00:00"]'),
        ([Decimal("1.50"), timedelta(hours=1)], b'["1.50", "1:00:00"]'),
    ],
)
def test_an_input_keeps_the_hash_under_which_caches_have_its_answers(cell, content):
    assert hash_of(cell) == hashlib.sha256(content).digest()[:16]


def test_a_record_without_arrays_has_one_hash_in_a_list_and_in_a_data_set():
    record = {"age": 30, "job": "baker"}
    assert read(Items(record)).hashes == read([record]).hashes


def test_a_picture_has_one_hash_as_a_file_and_as_bytes(tmp_path):
    Path(tmp_path, "a.png").write_bytes(b"\x89PNG")
    assert hash_of(tmp_path / "a.png") == hash_of(b"\x89PNG") != hash_of(tmp_path / "absent.png")


def test_a_sparse_row_is_hashed_without_making_it_dense():
    width = 2**60  # No memory holds such a row.
    matrix = sparse.csr_array(([1.0, 1.0, 1.0], [5, 6, 5], [0, 1, 2, 3]), (3, width))
    hashes = read(matrix).hashes
    assert [*map(hashes.index, hashes)] == [0, 1, 0]


def test_an_input_that_cannot_be_hashed_is_refused():
    with pytest.raises(DataError, match="or a record of such: set is none of them"):
        hash_of({"tags": {"a"}})


@pytest.mark.parametrize("named", [{"truth": "mood"}, {"used": ["text"]}])
def test_the_records_of_a_dict_have_the_named_columns_of_a_list(named) -> None:
    records = {"a": {"text": "x", "mood": "good"}, "b": {"text": "y", "mood": "bad"}}
    inputs, listed = read(records, **named), read([*records.values()], **named)
    assert ([*inputs.cells], [*inputs.names]) == (["x", "y"], ["a", "b"])
    assert (inputs.truth, inputs.warnings) == (listed.truth, ())


@pytest.mark.parametrize("given", [np.eye(3), sparse.eye(3), {"a": "x", "b": "y"}])
@pytest.mark.parametrize("named", [{"truth": "2"}, {"used": ["0", "1"]}, {"sample": "0"}])
def test_a_named_column_is_never_ignored_without_a_warning(given, named) -> None:
    (warning,) = read(given, **named).warnings
    assert "has no named columns, so the models get all of each input" in warning
    assert not read(given).warnings
    assert not read(given, truth="label", labels=["a", "b", "c"]).warnings


def test_a_named_array_that_the_models_do_not_get_has_a_warning(tmp_path: Path) -> None:
    np.savez(tmp_path / "a.npz", x=np.eye(2), age=[3, 4])
    (warning,) = read(tmp_path / "a.npz", used=["x", "age"]).warnings
    assert "get only one array, x, of 'x', 'age'" in warning
    assert not read(tmp_path / "a.npz", used=["x"]).warnings


@pytest.mark.parametrize(
    ("cells", "has_images"), [(["a.png", ""], True), (["", "a.png"], True), (["a dog", ""], False)]
)
def test_names_of_pictures_are_pictures_beside_an_empty_cell(cells, has_images):
    inputs = read([{"image": cell, "label": "dog"} for cell in cells])
    assert (inputs.has_images, inputs.warnings) == (has_images, ())

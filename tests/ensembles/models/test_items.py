"""Which parts of a data set's items are inputs, and which can be true labels."""

from io import BytesIO
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from poqi_ensembles.models.data_sets.items import (
    Item,
    are_paths,
    item_of,
    number_of_arguments,
    text_of_label,
    why_no_classes,
)

ROW = np.ones(2)


@pytest.mark.parametrize(
    ("given", "parts"),
    [
        ((0.5, 1), (0.5, 1)),
        ([0.5, 1], ([0.5, 1],)),
        (["text", 1], ("text", 1)),
        (["a", "few", "words"], (["a", "few", "words"],)),
        ([[1, 2], 1, "a.png"], ([1, 2], 1, "a.png")),
        ({"path": Path("a.png")}, ({"path": "a.png"},)),
    ],
)
def test_a_list_is_one_input_unless_it_begins_with_one(given, parts):
    assert item_of(given) == Item(parts)


@pytest.mark.parametrize("given", [(), (0.5, 0.25, 1)])
def test_an_item_without_one_clear_input_is_refused(given):
    with pytest.raises(ValueError, match=f"has {len(given)} parts, and it is unclear"):
        item_of(given)


def test_an_item_notes_where_it_had_pillow_images():
    image, file = Image.new("L", (2, 2)), BytesIO()
    image.save(file, "png")
    assert item_of((image, 0)).pictures == (None,)
    assert item_of({"photo": image, "file": file.getvalue(), "x": ROW}).pictures == ("photo",)


@pytest.mark.parametrize(
    ("items", "count"),
    [
        ([(ROW, ROW)], 1),
        ([(ROW, ROW, 0)], 2),
        ([(ROW, ROW, ROW, 0)], 3),
        ([(ROW, ROW, 0), (ROW, ROW)], 1),
        ([(ROW, np.ones(1), 7)], 1),
        ([(ROW, np.ones(1), 0), (ROW, ROW, 0)], 2),
        ([(ROW, ROW, 0), (ROW, {}, 0)], 1),
        ([([1, 2], [1, 1], 0)], 2),
        ([([1, 2], [0, 1])], 1),
        ([("text", "good"), ("other", "bad")], 1),
        ([(ROW, "good", 0), (ROW, "bad", 1)], 1),
        ([("text", "good", 0), ("other", "good", 1)], 1),
        ([("text", "a.png", 0), ("other", "b.png", 1)], 1),
        ([("text", "a.wav", 0), ("other", "b.wav", 1)], 1),
    ],
)
def test_the_arrays_that_all_items_have_before_their_label_are_arguments(items, count):
    assert number_of_arguments([*map(Item, items)]) == count


def test_second_texts_that_mostly_differ_may_be_inputs_and_are_refused():
    with pytest.raises(ValueError, match="has 3 parts, and it is unclear"):
        number_of_arguments([Item(("premise", claim, 0)) for claim in "aab"])


def test_a_missing_label_has_no_text():
    assert [*map(text_of_label, [None, np.nan, np.array([2]), "cat"])] == ["", "", "2", "cat"]


def test_labels_are_refused_if_one_is_an_array_but_not_if_they_are_all_the_classes():
    assert why_no_classes([1, ROW], ()) == "the data set has not one label for each input"
    assert why_no_classes([1, np.ones(1)], ()) == ""
    assert why_no_classes(["a.png", "b.png"], ["a.png", "b.png"]) == ""


@pytest.mark.parametrize(
    ("texts", "needs_ending", "expected"),
    [
        (["set/a.png", "set/b.jpg"], True, True),
        (["set\\a.png", "set\\b.jpg"], True, True),
        (["set/a", "set/b"], False, True),
        (["set/a", "set/b"], True, False),
        (["AC/DC", "Queen"], False, False),
        (["a.png", "b.png"], True, True),
        (["sci.med", "sci.space"], False, False),
    ],
)
def test_paths_have_a_folder_or_share_their_endings(texts, needs_ending, expected):
    assert are_paths(texts, needs_ending=needs_ending) == expected

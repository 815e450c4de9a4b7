"""Which columns of a table are inputs, names and true labels, and what becomes of their cells.

Tests of ``inputs.records``, ``inputs.roles`` and ``inputs.cells``.
"""

from io import BytesIO
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from poqi_ensembles.models.inputs.cells import are_pictures
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_ensembles.models.model import Features
from poqi_runner.errors import DataError
from tests.ensembles.helpers.stand_in_loader import Tensor

pytestmark = pytest.mark.usefixtures("own_folder")

MOODS = ["bad", "good"] * 3
TEXTS = [f"Film {number}" for number in range(6)]


def png(grey=0):
    Image.new("RGB", (2, 2), (grey,) * 3).save(saved := BytesIO(), "PNG")
    return saved.getvalue()


def records(**columns):
    return [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]


def read(given, **columns):
    return read_input_set(given, InputColumns(**columns))


def cells_of(inputs):
    """Return the cells of the column ``x`` as a function gets them, written with their types."""
    values = map(inputs.value, range(len(inputs)))
    return repr([value["x"] if isinstance(value, dict) else value for value in values])


@pytest.mark.parametrize(
    ("written", "classes", "cells"),
    [
        ("1 2.0", [], [1, 2]),
        ("1 2.5", [], [1.0, 2.5]),
        ("1.5 NA", [], [1.5, None]),
        ("1 two", [], ["1", "two"]),
        ("8 007", [], ["8", "007"]),
        ("8 12345678901234567", [], ["8", "12345678901234567"]),
        ("1 None", [], [1, None]),
        ("1 None", ["1", "None"], ["1", "None"]),
        ("1 None ", ["1", "None"], ["1", "None", ""]),
        ("1 None 7", ["1", "None"], [1, None, 7]),
    ],
)
def test_a_column_of_a_file_has_numbers_unless_that_would_lose_something(written, classes, cells):
    Path("a.csv").write_text("x,z\n" + "".join(f"{cell},5\n" for cell in written.split(" ")))
    assert cells_of(read("a.csv", used=["x"], classes=classes)) == repr(cells)


@pytest.mark.parametrize("cells", [[2**53 + 1, 1], [0.5, 2.0]])
def test_a_typed_column_keeps_its_values_in_a_file_and_in_a_frame(cells):
    frame = pd.DataFrame({"x": cells})
    frame.to_parquet("a.parquet")
    assert cells_of(read("a.parquet")) == cells_of(read(frame)) == repr(cells)


def test_a_frame_has_none_where_pandas_has_na():
    frame = pd.DataFrame({"x": pd.array([True, None], "boolean")})
    assert cells_of(read(frame)) == "[True, None]"


def test_a_column_of_the_widest_floats_is_read():
    inputs = read(pd.DataFrame({"x": np.array([0.5, 2], np.longdouble)}))
    assert [row["x"] for row in inputs.cells] == [0.5, 2]


@pytest.mark.parametrize("gap", [None, np.nan])
def test_a_missing_text_is_empty_and_a_missing_label_is_none(gap):
    inputs = read(records(text=["fine", gap], label=["good", gap]))
    assert (inputs.cells, inputs.truth) == (["fine", ""], ())
    assert inputs.meaning.endswith("true labels are not used, since the input 1 has none")


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        (["a.png", "b.JPG"], True),
        (["a.png", "a cat"], False),
        (["a.png", 3], False),
        ([None, png()], True),
        ([{"bytes": png(), "path": None}], True),
        ([{"bytes": None, "path": "a.png"}, None], True),
        ([{"bytes": None, "path": "a.wav"}], False),
        ([{"bytes": png(), "caption": "a cat"}], False),
        ([{"path": "a.png", "caption": "a cat"}], False),
        ([None], False),
    ],
)
def test_pictures_are_told_by_their_names_or_their_bytes(cells, expected):
    assert are_pictures(cells) == expected


def test_a_picture_that_a_table_names_lies_beside_it():
    Path("set").mkdir()
    Path("set/a.png").write_bytes(png(9))
    Path("set/list.csv").write_text("photo,place\na.png,Oslo\n")
    inputs = read("set/list.csv")
    assert (inputs.names, inputs.value(0).max()) == (["a.png"], 9)
    assert inputs.columns == {"place": ["Oslo"]}


def test_a_column_of_pictures_is_not_offered_to_a_prompt_about_another():
    inputs = read(records(photo=["a.png"], caption=["a cat"], year=[1999]), used=["caption"])
    assert inputs.columns == {"caption": ["a cat"], "year": [1999]}


@pytest.mark.parametrize(
    ("table", "columns", "meaning"),
    [
        (records(text="ab"), {}, "the column 'text'"),
        (records(label="ab"), {}, "the column 'label'"),
        (records(text="ab", label="xx"), {}, "the column 'text'; true labels: label"),
        (records(id="km", text="ab"), {}, "the column 'text'; names: id"),
        (records(id="km", label="xx"), {}, "the column 'id'; true labels: label"),
        (records(id="km", text="ab"), {"used": ["text"]}, "the column 'text'; names: id"),
        (
            records(id="km", key="pq", text="ab"),
            {"sample": "text"},
            "the columns 'id', 'key'; names: text",
        ),
        (
            records(id=[1, 2], age=[30, 40]),
            {"needs": ColumnNeeds(others=[lambda: Features(width=2)])},
            "the columns 'id', 'age'",
        ),
    ],
)
def test_the_meaning_says_what_each_column_was_taken_for(table, columns, meaning):
    assert read(table, **columns).meaning == meaning


@pytest.mark.parametrize(
    ("cells", "classes", "is_truth"),
    [
        (["Sport", "news"], [], True),
        (["Sport", "news"], ["sport", "news"], True),
        (["Sport", "news"], ["bad", "good"], False),
        (["0", "1", "bad", "good", ""], ["bad", "good"], True),
    ],
)
def test_a_column_that_a_prompt_names_is_the_true_label_only_if_it_fits_the_classes(
    cells, classes, is_truth
):
    table = records(text=TEXTS[: len(cells)], category=cells)
    inputs = read(table, classes=classes, needs=ColumnNeeds(["{text} in {category}"]))
    assert ("true labels: category" in inputs.meaning) == is_truth


@pytest.mark.parametrize(
    ("array", "meaning"),
    [
        ({"x": np.zeros((2, 2))}, "the columns 'x', 'source'"),
        ({"input_ids": [1, 2]}, "the columns 'input_ids', 'source'"),
        ({"x": [1, 2]}, "the column 'source'"),
    ],
)
def test_the_file_that_an_item_names_is_not_read_if_the_item_has_its_content(array, meaning):
    item = {key: Tensor(values) for key, values in array.items()} | {"source": "a.png"}
    assert read([item]).meaning == meaning


@pytest.mark.parametrize(
    ("table", "columns", "message"),
    [
        (records(text="a"), {"used": ["txt"]}, "the input has no column 'txt'; it has 'text'$"),
        (
            records(text="a", label="x", category="y"),
            {},
            "the table can have its true labels in 'label', 'category'; choose one",
        ),
    ],
)
def test_a_column_that_is_absent_or_has_a_rival_is_refused(table, columns, message):
    with pytest.raises(DataError, match=f"^{message}"):
        read(table, **columns)


def test_a_column_with_some_texts_gives_only_texts():
    assert read(records(answer=["seven", 7])).cells == ["seven", "7"]


def test_a_table_of_only_names_and_labels_has_an_empty_input_for_each_row():
    inputs = read(pd.DataFrame({"key": ["k", "m"], "label": [0, 1]}), sample="key")
    assert [*inputs.cells] == [{}, {}]


@pytest.mark.parametrize(
    ("labels", "is_withheld"), [(MOODS, True), (MOODS[1:], True), (MOODS * 2, False)]
)
def test_a_copy_of_the_labels_in_another_file_is_withheld_if_their_number_fits(labels, is_withheld):
    table = records(text=TEXTS, stars=["one", "five"] * 3)
    inputs = read(table, labels=labels)
    assert inputs.revealing == (("stars",) if is_withheld else ())
    assert inputs.fields == (("text",) if is_withheld else ("text", "stars"))


def test_labels_that_the_user_names_as_an_input_are_no_secret():
    table = records(text=TEXTS, mood=MOODS)
    assert read(table, truth="mood").revealing == ("mood",)
    assert read(table, truth="mood", used=["text", "mood"]).revealing == ()


def test_names_that_repeat_are_refused():
    with pytest.raises(DataError, match=r"^the table does not give each input a name of its own"):
        read(records(key="kk", text="ab"), sample="key")

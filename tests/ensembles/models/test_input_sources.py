"""What is read from folders and files, and what is said if they have no inputs.

Tests of ``inputs.sources``, ``inputs.folders`` and ``inputs.tables``, and of how
``inputs.input_set`` gives the content of a file.
"""

import json
from io import BytesIO
from pathlib import Path

import numpy as np
import pyarrow
import pytest
from PIL import Image
from pyarrow import parquet

from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.models.inputs.prompts import filled
from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_ensembles.models.inputs.tables import labels_in
from poqi_ensembles.models.model import Features
from poqi_runner.errors import DataError

pytestmark = pytest.mark.usefixtures("own_folder")

ESTIMATOR = [lambda: Features(is_estimator=True)]
PIXELS = np.arange(8).reshape(2, 4)


def png(grey=0):
    Image.new("RGB", (2, 2), (grey,) * 3).save(saved := BytesIO(), "PNG")
    return saved.getvalue()


def write(files):
    """Write each file, and return their paths."""
    for name, content in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content.encode() if isinstance(content, str) else content)
    return [*map(Path, files)]


def read(given, **columns):
    return read_input_set(given, InputColumns(**columns))


def values_of(inputs):
    return [*map(inputs.value, range(len(inputs)))]


def prompts_of(given, prompt, others=()):
    inputs = read(given, needs=ColumnNeeds([prompt], others))
    return [filled(prompt, inputs.row(position), ()) for position in range(len(inputs))]


def test_a_folder_gives_its_pictures_in_natural_order_without_what_an_archive_adds():
    names = ["cat/2.png", "cat/9.png", "cat/10.png", "dog/1.png"]
    others = ["__MACOSX/cat/2.png", ".thumbs/2.png", "cat/._2.png", "cat/notes.txt"]
    write({f"all/{name}": png() for name in [*names[1::2], *others, *names[::2]]})
    inputs = read("all")
    assert (inputs.names, inputs.truth) == (names, ["cat", "cat", "cat", "dog"])
    assert inputs.meaning == "images; true labels: the subfolders; files left out: 'notes.txt'"


def test_a_folder_without_pictures_gives_each_text_file_as_one_input():
    write({"all/a.txt": "Dear all,\r\nthanks\n", "all/b.TXT": "No"})
    inputs = read("all")
    assert (values_of(inputs), inputs.meaning) == (["Dear all,\nthanks", "No"], "texts")


def test_a_picture_outside_the_subfolders_is_named_as_the_reason_for_having_no_labels():
    write({"all/cat/1.png": png(), "all/stray.png": png()})
    inputs = read("all")
    assert not inputs.truth
    assert inputs.meaning == (
        "images; true labels: the subfolders; "
        "true labels are not used, since the input stray.png has none"
    )


def test_a_link_to_a_folder_is_followed_unless_it_leads_in_a_circle():
    write({"all/cat/1.png": png(), "elsewhere/2.png": png()})
    Path("all/dog").symlink_to("../elsewhere")
    Path("all/cat/again").symlink_to("..")
    assert read("all").names == ["cat/1.png", "dog/2.png"]


@pytest.mark.parametrize(
    ("files", "given", "message"),
    [
        ({}, "photos", "^there is no folder photos, nor a file of that name$"),
        ({}, [], "^there are no inputs$"),
        ({"all/.keep": ""}, "all", r"^all has no images and no \.txt files$"),
        ({"all/b.csv": "", "all/a.csv": ""}, "all", r"name that, such as all/a\.csv$"),
        ({"a.json": "3"}, "a.json", r"^a\.json has a single value, not a list of inputs$"),
    ],
)
def test_what_has_no_inputs_is_refused(files, given, message):
    write(files)
    with pytest.raises(DataError, match=message):
        read(given)


def test_one_picture_is_one_input_with_the_name_of_its_file():
    inputs = read(write({"all/cat.png": png(7)}))
    assert (inputs.names, inputs.meaning) == (["cat.png"], "images")
    assert inputs.value(0).tolist() == [[[7] * 3] * 2] * 2


@pytest.mark.parametrize(
    ("name", "content", "values"),
    [
        ("a.txt", "one, two\nthree, four\n", ["one, two", "three, four"]),
        ("a.csv", "good\nbad\nfine\n", ["bad", "fine"]),
        ("a.csv", "1,2\n3,4\n", [{"1": 3, "2": 4}]),
        ("a.json", "[[1, 2], [3]]", [[1, 2], [3]]),
    ],
)
def test_only_a_table_begins_with_a_header(name, content, values):
    assert values_of(read(write({name: content}))) == values


def test_an_array_in_a_file_has_an_input_in_each_row():
    np.save("a.npy", PIXELS)
    assert np.array_equal(values_of(read("a.npy")), PIXELS)


def test_several_files_keep_the_columns_that_all_have_and_labels_only_if_all_have_them():
    a, b, c = write(
        {
            "a.csv": "text,lang,year,label\nhi,en,1999,x\n",
            "b.csv": "text,lang,label\nhej,sv,y\n",
            "c.csv": "text\nciao\n",
        }
    )
    both = read([a, b], used=["text"])
    assert (both.names, both.truth) == (["a.csv/0", "b.csv/0"], ["x", "y"])
    assert both.columns == {"text": ["hi", "hej"], "lang": ["en", "sv"], "label": ["x", "y"]}
    partly = read([a, c], used=["text"])
    assert not partly.truth
    assert partly.meaning.endswith("true labels are not used, since the input c.csv/0 has none")
    assert read([c, *write({"d.txt": "hola"})]).meaning == "the column 'text' and texts"


def test_several_tables_are_one_frame_for_an_estimator():
    tables = write({"a.csv": "x,z\n1,2\n", "b.csv": "x,z\n3,4\n"})
    frame = read(tables, needs=ColumnNeeds(others=ESTIMATOR)).frame
    assert frame.read.to_dict("list") == {"x": [1, 3], "z": [2, 4]}
    assert read(tables).frame is None


def test_a_prompt_gets_numbers_as_each_of_several_files_has_them():
    files = write(
        {
            "a.txt": "latest",
            "b.jsonl": '{"version": 3.10}',
            "c.csv": "version\n3.20\n",
            "d.json": '[{"version": 3.30}]',
        }
    )
    assert prompts_of(files[1:], "{version}") == ["3.10", "3.20", "3.30"]
    assert prompts_of(files[:2], "{input}") == ["latest", '{"version": 3.10}']


def test_lines_of_text_that_look_like_json_reach_a_prompt_unchanged():
    assert prompts_of(write({"a.txt": '{"a":1.50}'}), "{input}") == ['{"a":1.50}']


def test_a_doubtful_decimal_mark_is_refused_only_if_a_model_gets_the_numbers():
    table = write({"a.csv": "price;weight\n1,5;2.5\n"})
    with pytest.raises(DataError, match="only one of the marks can be the decimal mark"):
        read(table)
    assert prompts_of(table, "{price} for {weight}") == ["1,5 for 2.5"]


@pytest.mark.parametrize(
    ("content", "labels", "count"),
    [
        ("x,z\n1,2\n,\n3,4\n", [], 3),
        ("x,z\n1,2\n,\n3,4\n", ["a", "b"], 2),
        ("x,z,label\n1,2,a\n,,\n3,4,b\n", [], 2),
        ("id,x,z\nk,1,2\n,,\nm,3,4\n", [], 2),
    ],
)
def test_a_blank_row_counts_for_an_estimator_unless_rows_have_names_or_labels(
    content, labels, count
):
    inputs = read(write({"a.csv": content}), labels=labels, needs=ColumnNeeds(others=ESTIMATOR))
    assert (len(inputs), len(inputs.frame)) == (count, count)


def test_a_prompt_gets_the_row_after_a_blank_one_as_it_is_written():
    table = write({"a.csv": "x,z\n1.10,2\n,\n3.30,4\n"})
    assert prompts_of(table, "x={x}", ESTIMATOR) == ["x=1.10", "x=", "x=3.30"]


@pytest.mark.parametrize(
    ("content", "classes", "labels"),
    [
        ("mood\ngood\nbad\n", [], ["good", "bad"]),
        ("id,label\n1,good\n2,bad\n", [], ["good", "bad"]),
        ("id,mood\n1,good\n2,bad\n", [], []),
        ("label\ngood\nNone\nbad\n", [], ["good", "bad"]),
        ("label\ngood\nNone\nbad\n", ["good", "none", "bad"], ["good", "None", "bad"]),
    ],
)
def test_a_file_of_labels_gives_those_that_are_surely_labels(content, classes, labels):
    (path,) = write({"labels.csv": content})
    found = labels_in(path, TableOptions(), classes)
    assert found in (labels, labels[1:])  # The first row may be taken for a header.


def write_parquet(**columns):
    """Write a table as Hugging Face does, with names for the classes 0 and 1."""
    features = {name: {"names": ["cat", "dog"]} for name in ("label", "pet")}
    about = {"huggingface": json.dumps({"info": {"features": features}})}
    parquet.write_table(pyarrow.table(columns).replace_schema_metadata(about), "a.parquet")
    return "a.parquet"


@pytest.mark.parametrize(("column", "named"), [("label", None), ("pet", "pet")])
def test_pictures_in_parquet_have_the_names_of_their_classes(column, named):
    inputs = read(write_parquet(photo=[png(1), png(2)], **{column: [1, 0]}), truth=named)
    assert [picture.max() for picture in values_of(inputs)] == [1, 2]
    assert (inputs.truth, inputs.classes) == (["dog", "cat"], ("cat", "dog"))


def test_texts_in_parquet_are_read_without_a_binary_column_that_has_no_pictures():
    inputs = read(write_parquet(audio=[b"RIFF"] * 2, text=["purr", "woof"], label=[0, 1]))
    assert (values_of(inputs), inputs.truth, inputs.classes) == (["purr", "woof"], ["0", "1"], ())
    with pytest.raises(DataError, match=r"a\.parquet has 'audio', which are not images; name"):
        read(write_parquet(audio=[b"RIFF"], label=[1]))


def test_one_of_several_columns_of_pictures_must_be_chosen():
    file = write_parquet(front=[png(1)], back=[png(2)], width=[3], height=[4])
    with pytest.raises(DataError, match="has images in 'front', 'back'; choose one column"):
        read(file)
    assert read(file, used=["back"]).value(0).max() == 2
    assert values_of(read(file, used=["width", "height"])) == [{"width": 3, "height": 4}]


@pytest.mark.parametrize(
    ("arrays", "columns", "meaning", "truth", "names"),
    [
        ({"x": PIXELS}, {}, "the array x", [], "01"),
        ({"x": PIXELS, "labels": [5, 6]}, {}, "the array x; true labels: labels", "56", "01"),
        (
            {"x": PIXELS, "pet": [5, 6]},
            {"truth": "pet"},
            "the array x; true labels: pet",
            "56",
            "01",
        ),
        ({"weights": [5, 6], "x": PIXELS, "version": 1}, {}, "the array x", [], "01"),
        ({"mask": -PIXELS, "x": PIXELS}, {"used": ["x"]}, "the array x", [], "01"),
        ({"key": ["a", "b"], "x": PIXELS}, {"sample": "key"}, "the array x", [], "ab"),
    ],
)
def test_named_arrays_give_inputs_labels_and_names(arrays, columns, meaning, truth, names):
    np.savez("a.npz", **arrays)
    inputs = read("a.npz", **columns)
    assert np.array_equal(values_of(inputs), PIXELS)
    assert (inputs.meaning, [*inputs.truth], inputs.names) == (meaning, [*truth], [*names])


@pytest.mark.parametrize(
    ("arrays", "columns", "message"),
    [
        ({"x": PIXELS}, {"truth": "pet"}, "has no column 'pet'; it has 'x'"),
        ({"x": PIXELS, "mask": PIXELS}, {}, "has the arrays 'x', 'mask'; name the inputs"),
        ({"x": PIXELS, "labels": [1, 2, 3]}, {}, "has 2 inputs, but 3 in labels"),
    ],
)
def test_named_arrays_that_are_unclear_or_do_not_fit_are_refused(arrays, columns, message):
    np.savez("a.npz", **arrays)
    with pytest.raises(DataError, match=rf"^a\.npz {message}"):
        read("a.npz", **columns)


def test_a_path_among_texts_is_not_opened():
    assert read([Path("absent.png"), "a cat"]).cells == [Path("absent.png"), "a cat"]

"""Folders, files and objects become inputs with names, true labels and previews."""

import json
import pickle
from io import BytesIO
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow
import pytest
from PIL import Image
from pyarrow import parquet

import poqi
from poqi_runner.errors import DataError
from poqi_runner.models.inputs import InputColumns, read_input_set


@pytest.fixture(autouse=True)
def photos(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for number, name in enumerate(("cat/10.png", "cat/9.JPG", "dog/old/1.png", ".thumbs/1.png")):
        Path("photos", name).parent.mkdir(parents=True, exist_ok=True)
        Image.new("RGB", (400, 200), (80 * number, 0, 0)).save(Path("photos", name))
    Path("photos/notes.txt").write_text("taken in May")
    Path("photos/dog/all").symlink_to("..")


def test_subfolders_are_true_labels() -> None:
    inputs = pickle.loads(pickle.dumps(read_input_set("photos")))
    assert inputs.names == ["cat/9.JPG", "cat/10.png", "dog/old/1.png"]
    assert inputs.truth == ["cat", "cat", "dog"]
    assert "files left out: 'notes.txt'" in inputs.meaning
    assert Image.open(BytesIO(inputs["cat/9.JPG"])).size == (160, 80)
    assert inputs.get("fox.png") is None
    assert not read_input_set([Path("photos/cat"), Path("photos/dog/old")]).truth
    Path("photos/cat/10.png").rename("photos/10.png")
    assert not read_input_set("photos").truth
    assert "10.png has none" in read_input_set("photos").meaning


def test_the_hash_follows_the_content_and_not_the_name() -> None:
    before = read_input_set("photos").hashes
    Path("photos/cat/10.png").rename("photos/cat/11.png")
    Image.new("RGB", (400, 200), "blue").save("photos/dog/old/1.png")
    assert [*map(bytes.__eq__, before, read_input_set("photos").hashes)] == [True, True, False]


TEXTS = ["[1, 2]", 'She said "no", twice', "NA"]
TABLE = pd.DataFrame({"id": ["007", "8", "9"], "text": TEXTS, "label": [1, 0, 1]})


@pytest.mark.parametrize(
    "name", ["a.csv", "a.csv.gz", "a.tsv", "a.parquet", "a.xlsx", "a.jsonl", ""]
)
def test_a_table_gives_its_texts_unchanged(name: str) -> None:
    if name.endswith("parquet"):
        TABLE.to_parquet(name)
    elif name.endswith("xlsx"):
        TABLE.to_excel(name, index=False)
    elif name.endswith("jsonl"):
        Path(name).write_text("\n".join(map(json.dumps, TABLE.to_dict("records"))))
    elif name:
        TABLE.to_csv(name, index=False, sep="\t" if "tsv" in name else ",")
    inputs = read_input_set(name or TABLE)
    assert (inputs.cells, inputs.names, inputs.truth) == (TEXTS, ["007", "8", "9"], ["1", "0", "1"])


def test_several_columns_are_records_unless_one_is_chosen() -> None:
    Path("a.csv").write_text("age,job,mood\n30,baker,good\n,cook,bad\n")
    inputs = read_input_set("a.csv", InputColumns(truth="mood"))
    assert inputs.cells == [{"age": 30, "job": "baker"}, {"age": None, "job": "cook"}]
    assert inputs["0"] == "age: 30, job: baker"
    assert read_input_set("a.csv", InputColumns(used=["job"])).cells == ["baker", "cook"]


def test_a_table_can_name_pictures() -> None:
    Path("photos/list.csv").write_text("image,label\ncat/10.png,tabby\ndog/old/1.png,pug\n")
    inputs = read_input_set("photos/list.csv")
    assert (inputs.names, inputs.truth) == (["cat/10.png", "dog/old/1.png"], ["tabby", "pug"])
    assert np.shape(inputs.value(1)) == (200, 400, 3)


def test_arrays_and_lines() -> None:
    np.savez("a.npz", images=np.zeros((2, 8, 8), np.uint8), labels=[3, 4])
    inputs = read_input_set("a.npz")
    assert (np.shape(inputs.cells), inputs.truth) == ((2, 8, 8), ["3", "4"])
    assert inputs["1"][:2] == b"\xff\xd8"
    Path("a.txt").write_text("one, two\nthree, four\n")
    assert read_input_set("a.txt").cells == ["one, two", "three, four"]


@pytest.mark.parametrize(
    ("name", "content", "columns", "reason"),
    [
        ("a.txt", "", InputColumns(), "cannot read a.txt: it is empty"),
        ("a.json", "3", InputColumns(), "a single value"),
        ("a.json", "[]", InputColumns(), "there are no inputs"),
        ("a.npz", "PK", InputColumns(), "a.npz is not a"),
        (
            "a.csv",
            "text,label\nx,y\n",
            InputColumns(truth="mood"),
            "no column 'mood'; it has 'text'",
        ),
        ("a.csv", "text,label,class\nx,y,z\n", InputColumns(), "true labels in 'label', 'class'"),
        ("a.csv", "n,text\n1,x\n1,y\n", InputColumns(sample="n"), "a name of its own: '1'"),
        ("a.doc", "text", InputColumns(), "neither a picture"),
    ],
)
def test_unclear_or_broken_inputs_are_refused(
    name: str, content: str, columns: InputColumns, reason: str
) -> None:
    Path(name).write_text(content)
    with pytest.raises(DataError, match=reason):
        read_input_set(name, columns)


def test_pictures_in_parquet_as_hugging_face_stores_them(tmp_path: Path) -> None:
    def png(grey: int) -> bytes:
        Image.new("RGB", (4, 4), (grey,) * 3).save(saved := BytesIO(), "PNG")
        return saved.getvalue()

    (tmp_path / "beside.png").write_bytes(png(250))
    cells = [{"bytes": png(9), "path": None}, {"bytes": None, "path": "beside.png"}, None]
    features = {"info": {"features": {"label": {"names": ["light", "dark"]}}}}
    table = pyarrow.table({"img": cells, "label": [1, 0, 0]})
    file = tmp_path / "test.parquet"
    parquet.write_table(table.replace_schema_metadata({"huggingface": json.dumps(features)}), file)
    models = {"dark": lambda pictures: [int(picture.mean() < 99) for picture in pictures]}
    with pytest.warns(UserWarning, match="no answer for 1 of 3 inputs, such as 2: cannot read"):
        asked = poqi.ask(models, file, cache=tmp_path / "cache")
    assert asked.truth == ["dark", "light", "light"]
    assert poqi.agree(asked).answers.tolist() == ["dark", "light", None]
    parquet.write_table(pyarrow.table({"audio": [b"RIFF"], "label": [1]}), file)
    with pytest.raises(ValueError, match="has 'audio', which are not pictures"):
        poqi.ask(models, file, cache=tmp_path / "cache")

"""Folders, files and objects become inputs with names, true labels and previews."""

import json
import pickle
import re
import sys
from io import BytesIO
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow
import pytest
from PIL import Image
from pyarrow import parquet

import poqi
from poqi.main import main


@pytest.fixture(autouse=True)
def photos(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for number, name in enumerate(("cat/10.png", "cat/9.JPG", "dog/old/1.png", ".thumbs/1.png")):
        Path("photos", name).parent.mkdir(parents=True, exist_ok=True)
        Image.new("RGB", (400, 200), (80 * number, 0, 0)).save(Path("photos", name))
    Path("photos/notes.txt").write_text("taken in May")
    Path("photos/dog/all").symlink_to("..")


def read(inputs: object, **options: object) -> tuple[list[object], list[str], list[str] | None]:
    """Return the inputs as a model gets them, their names, and their true labels."""
    given: list[object] = []

    def model(batch: list[object]) -> list[int]:
        given.extend(batch)
        return [0] * len(batch)

    asked = poqi.ask([model], inputs, **options)
    return given, [*asked.inputs], asked.truth


@pytest.mark.slow
def test_subfolders_are_true_labels(capsys: pytest.CaptureFixture[str]) -> None:
    assert read("photos")[1:] == (
        ["cat/9.JPG", "cat/10.png", "dog/old/1.png"],
        ["cat", "cat", "dog"],
    )
    previews = pickle.loads(
        pickle.dumps(poqi.ask([lambda batch: [0] * len(batch)], "photos"))
    ).inputs
    assert Image.open(BytesIO(previews["cat/9.JPG"])).size == (160, 80)
    assert previews.get("fox.png") is None
    assert read([Path("photos/cat"), Path("photos/dog/old")])[2] is None
    Path("photos/cat/10.png").rename("photos/10.png")
    assert read("photos")[2] is None
    main(["evaluate", "--inputs", "photos", "--model", "absent.onnx"])
    assert re.search("files left out: 'notes.txt'.* 10.png has none", capsys.readouterr().err)


@pytest.mark.slow  # Runs models.
def test_the_cache_follows_the_content_and_not_the_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("mine.py").write_text("def first(batch): return [0] * len(batch)")
    poqi.ask(["mine:first"], "photos")
    Path("photos/cat/10.png").rename("photos/cat/11.png")
    Image.new("RGB", (400, 200), "blue").save("photos/dog/old/1.png")
    assert poqi.ask(["mine:first"], "photos").cached == {"mine.first": 2}


TEXTS = ["[1, 2]", 'She said "no", twice', "NA"]
TABLE = pd.DataFrame({"id": ["007", "8", "9"], "text": TEXTS, "label": [1, 0, 1]})


@pytest.mark.slow_after_first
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
    assert read(name or TABLE) == (TEXTS, ["007", "8", "9"], [1, 0, 1])


def test_several_columns_are_records_unless_one_is_chosen() -> None:
    Path("a.csv").write_text("age,job,mood\n30,baker,good\n,cook,bad\n")
    records = [{"age": 30, "job": "baker"}, {"age": None, "job": "cook"}]
    assert read("a.csv", label_col="mood") == (records, ["0", "1"], ["good", "bad"])
    assert read("a.csv", usecols=["job"])[0] == ["baker", "cook"]


def test_a_table_can_name_pictures() -> None:
    Path("photos/list.csv").write_text("image,label\ncat/10.png,tabby\ndog/old/1.png,pug\n")
    pictures, names, truth = read("photos/list.csv")
    assert (names, truth) == (["cat/10.png", "dog/old/1.png"], ["tabby", "pug"])
    assert np.shape(pictures) == (2, 200, 400, 3)


def test_arrays_and_lines() -> None:
    np.savez("a.npz", images=np.arange(128, dtype=np.uint8).reshape(2, 8, 8), labels=[3, 4])
    pictures, _, truth = read("a.npz")
    assert (np.shape(pictures), truth) == ((2, 8, 8), [3, 4])
    Path("a.txt").write_text("one, two\nthree, four\n")
    assert read("a.txt")[0] == ["one, two", "three, four"]
    Path("a.jsonl").write_text("[1, 2]\n")
    assert np.shape(read("a.jsonl")[0]) == (1, 2)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(
    ("options", "content", "reason"),
    [
        ("a.txt", "", "cannot read a.txt: it is empty"),
        ("a.json", "3", "a single value"),
        ("a.json", "[]", "a.json is an empty list"),
        ("a.npz", "PK", "a.npz is not a"),
        ("a.csv --label-col mood", "text,label\nx,y\n", "no column 'mood'; it has 'text'"),
        ("a.csv", "text,label,class\nx,y,z\n", "true labels in 'label', 'class'"),
        ("a.csv --index-col n", "n,text\n1,x\n1,y\n", "a name of its own: '1'"),
        ("a.doc", "text", "neither an image"),
    ],
)
def test_unclear_or_broken_inputs_are_refused(
    options: str, content: str, reason: str, capsys: pytest.CaptureFixture[str]
) -> None:
    Path(options.split()[0]).write_text(content)
    assert main(["evaluate", "--model", "numpy:ravel", "--inputs", *options.split()]) == 2
    assert reason in capsys.readouterr().err


@pytest.mark.slow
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
    with pytest.raises(ValueError, match="has 'audio', which are not images"):
        poqi.ask(models, file, cache=tmp_path / "cache")

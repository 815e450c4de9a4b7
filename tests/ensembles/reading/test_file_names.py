"""Names of files are read as files, and votes that look like such names stay votes."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from tests.ensembles.helpers.read_files import doubt_about, vote_and_warnings, vote_on

PETS = ["cat", "dog", "fox", "dog"]
MODELS = ("forest", "logreg", "svm")


@pytest.fixture(autouse=True)
def runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in MODELS:
        Path(name).mkdir()
        for path in f"{name}.csv", f"{name}/pred.csv":
            pd.DataFrame({"id": [*"abcd"], "label": PETS}).to_csv(path, index=False)


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("pattern", ["*.csv", "*/pred.csv", "*/"])
def test_any_collection_of_names_is_read_like_paths(pattern: str) -> None:
    names = sorted(map(str, Path().glob(pattern)))
    expected = vote_on([*map(Path, names)]).nodes
    mixed = [Path(names[0]), *names[1:]]
    for given in names, (*names,), {*names}, iter(names), np.array(names):
        result = vote_on(given)
        assert (result.nodes, result.answers.tolist()) == (expected, PETS)
    for paths in names, mixed, [*map(Path, names)]:
        result = vote_on(dict(zip("zyx", paths, strict=True)), faulty=["y"])
        assert (result.nodes, result.answers.tolist()) == ((*"zyx",), PETS)


def test_the_keys_of_a_dict_name_masks_and_boxes() -> None:
    for name in MODELS:
        Image.fromarray(np.eye(3, dtype=np.uint8)).save(f"{name}.png")
        Path(f"{name}.tsv").write_text("image,label,xmin,ymin,xmax,ymax\nx,cat,0,0,9,9\n")
    for ending, kind in ("png", "masks"), ("tsv", "boxes"):
        files = {name.upper(): f"{name}.{ending}" for name in MODELS}
        assert read(files, ReadRequest(settings=Schema(kind=kind))).names == (*files,)


def test_a_missing_file_is_named() -> None:
    with pytest.raises(ValueError, match=r"no folder tree\.csv, nor a file"):
        vote_on(["forest.csv", "svm.csv", "tree.csv"])
    assert "there is no file a.csv" in doubt_about(["a.csv", "b.csv", "c.csv"])
    assert vote_and_warnings(["a.csv", "b.csv", "c.csv"], kind="votes")[1] == []


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "votes",
    [["svm", "svm", "forest"], ["svm.csv"] * 3, ["a.png"], ["cat"], ["."], ["x" * 5000], ["a\0b"]],
)
def test_models_can_vote_for_a_name(votes: list[str]) -> None:
    Path("a.png").touch()
    Path("cat").mkdir()
    result, warnings = vote_and_warnings(votes)
    assert (result.answers.tolist(), warnings) == (votes[:1], [])

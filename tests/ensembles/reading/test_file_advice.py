"""Advice about a folder leads to the predictions in it."""

import re
from ast import literal_eval
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.load import python_request, read
from poqi_ensembles.reading.file_advice import spell_selection
from tests.ensembles.helpers.read_files import doubt_about, refusal_of, screen_of, vote_and_warnings

VOTES = np.arange(30) % 3
ARRAYS = {"acc": [0.9], "auc": 0.9, "brief": [0, 1], "features": np.ones((30, 9))}


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(folders, names, votes=VOTES):
    for folder in folders.split():
        Path("runs", folder).mkdir(parents=True, exist_ok=True)
        for name in names.split():
            np.save(Path("runs", folder, name), ARRAYS.get(name, votes))


def advised_files(cause="if these are the models"):
    found = re.search(rf"{cause}.*?^    (\[[^\n]*])$", doubt_about("runs"), re.M | re.S)
    return found and literal_eval(found[1])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("contents", "advised"),
    [
        ({"a/x b/x c/x": "acc auc labels out"}, "a/x/out b/x/out c/x/out"),
        ({"a/x b/x c/x": "acc out raw"}, "a/x/out b/x/out c/x/out"),
        ({"a/x b/x": "acc auc out raw y_true"}, "a/x/out b/x/out"),
        ({"x/a/y x/b/y": "gt out"}, "x/a/y/out x/b/y/out"),
        ({"a/x b/x": "brief out"}, "a/x/out b/x/out"),
        ({"a/x b/x c/x": "labels", "a/x b/x": "out"}, "a/x/out b/x/out"),
        ({"x/y x/z": "ann bob eve labels"}, "x/y/ann x/y/bob x/y/eve"),
        ({"a/x b/x": "out", "a/.old b/.old c/.old": "out"}, "a/x/out b/x/out"),
        ({"a b": "labels out"}, "a/out b/out"),
    ],
)
def test_the_first_list_has_one_file_of_each_model_in_subfolders(contents, advised):
    for folders, names in contents.items():
        save(folders, names)
    assert advised_files("") == [f"runs/{one}.npy" for one in advised.split()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "chosen", "samples"),
    [
        ("out", "/out.npy", 30),
        ("acc labels out", "/out.npy", 30),
        ("features y_pred", "/y_pred.npy", 30),
        ("part0 part1", "", 60),
    ],
)
def test_folders_beside_short_files_get_the_option_that_reads_them(names, chosen, samples):
    save("a b", names)
    save("_logs", "steps", np.arange(99))
    save(".", "one two", VOTES[:10])
    assert advised_files() == [f"runs/a{chosen}", f"runs/b{chosen}"]
    assert len(vote_and_warnings(advised_files())[0].answers) == samples


@pytest.mark.slow
def test_only_several_folders_with_far_more_samples_are_advised():
    save(".", "one two", VOTES[:10])
    save("a", "out pred")
    save("b", "out", VOTES[:29])
    assert not advised_files()
    save("b", "out")
    assert "--outputs runs/a/out.npy runs/b/out.npy " in refusal_of("runs")
    assert "if these are the models" not in screen_of("runs", "--exclude", "a")
    save("a b", "out pred", VOTES[:29])
    assert not advised_files()


def test_folders_that_are_read_are_not_advised():
    save("a b", "part0 part1 part2")
    assert not advised_files()


@pytest.mark.slow
def test_large_files_are_counted_only_by_their_header(monkeypatch):
    save(".", "one two", VOTES[:10])
    save("a b", "out")
    for name in "ab":
        np.savetxt(f"runs/{name}/pred.csv", np.tile(VOTES, 2), "%d")
    assert "left out have 60" in doubt_about("runs")
    monkeypatch.setattr("poqi_ensembles.reading.file_advice._MOST_BYTES", 59)
    assert "left out have 30" in doubt_about("runs")


@pytest.mark.parametrize(
    ("schema", "ignored"),
    [
        ({"files": "{model}/test.npy"}, ()),
        ({"files": "{model}/test.npy", "ignore": "c/test.npy"}, ("c/test.npy",)),
        ({"files": "{model}/*.npy", "answer": ".", "ignore": "old.npy"}, ("old.npy",)),
    ],
)
def test_a_schema_ignores_only_files_that_its_pattern_matches(schema, ignored):
    save("a b c .", "test old")
    (printed,) = read("runs", python_request(schema, {}, ())).schemas
    assert {*printed.ignore} == {*ignored}


def test_an_ignored_column_can_be_called_like_a_file():
    save(".", "old")
    Path("runs/notes").touch()
    Path("runs/all.csv").write_text("ann,bob,notes\ncat,cat,new\ndog,dog,old\n")
    request = python_request({"ignore": "notes", "answer": "{model}", "files": "*.csv"}, {}, ())
    assert "notes" in read("runs", request).schemas[0].ignore


@pytest.mark.parametrize("name", ["gold", "gold.v2", "gold.csv", "gold.npy", "gold.parquet"])
def test_a_folder_of_labels_is_called_a_folder(name):
    save(".", "one two")
    Path(name).mkdir()
    assert refusal_of("runs", "--labels", name).endswith(f"{name}: it is a folder; name a file")


@pytest.mark.slow
def test_the_longest_sheet_of_a_workbook_counts():
    save(".", "one two", VOTES[:10])
    save("a b", "acc")
    for name in "ab":
        with pd.ExcelWriter(f"runs/{name}/out.xlsx") as book:
            pd.DataFrame({"accuracy": [0.9]}).to_excel(book, sheet_name="all", index_label="run")
            pd.DataFrame({"answer": VOTES}).to_excel(book, sheet_name="answers", index_label="id")
    assert "left out have 30" in doubt_about("runs")


def test_a_broken_link_is_not_offered():
    save("a/x b/x", "out")
    Path("runs/a/x/raw.npy").symlink_to("lost.npy")
    assert advised_files("") == ["runs/a/x/out.npy", "runs/b/x/out.npy"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("parts", "limit", "needed"),
    [(1, "_MOST_BYTES", 60), (2, "_MOST_BYTES", 120), (2, "_MOST_PARTS", 2)],
)
def test_rows_are_counted_up_to_a_limit(parts, limit, needed, monkeypatch):
    save(".", "one two", VOTES[:10])
    for folder in Path("runs/a"), Path("runs/b"):
        folder.mkdir()
        for part in range(parts):
            np.savetxt(folder / f"part{part}.csv", VOTES, "%d")
    for allowed in needed - 1, needed:
        monkeypatch.setattr(f"poqi_ensembles.reading.file_advice.{limit}", allowed)
        assert bool(advised_files()) == (allowed == needed)


@pytest.mark.parametrize(
    ("lengths", "others", "is_pattern"),
    [((26, 27), "", False), ((27, 27), "", True), ((27, 27), "c", False), ((90,), "", False)],
)
def test_a_pattern_replaces_over_80_characters_if_it_matches_no_more(lengths, others, is_pattern):
    folders = [letter * length for letter, length in zip("ab", lengths, strict=False)]
    save(" ".join([*folders, others]), "out")
    names = [f"runs/{folder}/out.npy" for folder in folders]
    expected = "sorted(glob.glob('runs/*/out.npy'))" if is_pattern else repr(names)
    assert spell_selection([*map(Path, names)]) == expected


@pytest.mark.slow
def test_a_pattern_is_quoted_for_the_shell_except_for_its_stars():
    save(".", "one two", VOTES[:10])
    save("a b c d e", "out(1)")
    assert "--outputs runs/*'/out(1).npy' " in refusal_of("runs")

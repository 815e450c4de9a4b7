"""Tests of parsing tables of every file format into named columns of equal length."""

import tracemalloc
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow
import pytest
from pyarrow import parquet

from poqi_ensembles.formats.registry import read_tables
from poqi_ensembles.formats.table import TableOptions
from tests.ensembles.helpers.read_files import vote_and_warnings, vote_on

FRAME = pd.DataFrame({"image": ["a.png", "b.png"], "cat": [0.25, 0.5], "dog": [0.75, 0.5]})


def numbers_in(path: Path) -> dict[str, list[object]]:
    """Return the numbers in each column, which a vote on numbers takes for a model."""
    vote = vote_on(path, kind="numbers")
    return dict(zip(vote.nodes, vote.predictions.tolist(), strict=True))


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("ending", "write"),
    [
        ("csv", lambda path: FRAME.to_csv(path, index=False)),
        ("tsv", lambda path: FRAME.to_csv(path, index=False, sep="\t")),
        ("csv.zip", lambda path: FRAME.to_csv(path, index=False)),
        ("csv.xz", lambda path: FRAME.to_csv(path, index=False)),
        ("csv.bz2", lambda path: FRAME.to_csv(path, index=False)),
        ("parquet", FRAME.to_parquet),
        ("feather", FRAME.to_feather),
        ("jsonl", lambda path: FRAME.to_json(path, orient="records", lines=True)),
        ("json", FRAME.to_json),
        *(("json", partial(FRAME.to_json, orient=one)) for one in ("records", "split", "table")),
        ("xlsx", lambda path: FRAME.to_excel(path, index=False)),
        ("npz", lambda path: np.savez(path, **{name: FRAME[name] for name in FRAME})),
    ],
)
def test_every_format_gives_the_same_columns(
    ending: str, write: Callable[[Path], object], tmp_path: Path
) -> None:
    write(path := tmp_path / f"m.{ending}")
    assert numbers_in(path) == {"cat": [0.25, 0.5], "dog": [0.75, 0.5]}
    assert vote_on(path).samples == ("a.png", "b.png")


def written(folder: Path, *lines: str) -> Path:
    path = folder / "m.csv"
    path.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
    return path


def test_names_in_two_rows_are_joined(tmp_path: Path) -> None:
    table = written(tmp_path, ",vgg,,resnet,", "file,cat,dog,cat,dog", "a.png,0.1,0.9,0.2,0.8")
    assert [*numbers_in(table)] == ["vgg cat", "vgg dog", "resnet cat", "resnet dog"]
    assert vote_on(table, sample="file").samples == ("a.png",)


def test_names_behind_the_mark_of_a_comment_count(tmp_path: Path) -> None:
    np.savetxt(tmp_path / "m.txt", np.full((3, 2), 0.5), header="cat dog")
    assert [*numbers_in(tmp_path / "m.txt")] == ["cat", "dog"]
    assert [*numbers_in(written(tmp_path, "#cat,#dog", "0.5,0.5"))] == ["cat", "#dog"]


def test_a_separator_can_stand_in_the_names_of_samples(tmp_path: Path) -> None:
    table = written(tmp_path, "text,cat,dog", "a | b,0.1,0.9", "c | d,0.2,0.8")
    assert vote_on(table).samples == ("a | b", "c | d")


def test_one_row_of_names_is_enough_if_it_tells_the_columns_apart(tmp_path: Path) -> None:
    for head in ("input,output,", "file,cat,dog"), ("file,cat,dog", "text,number,number"):
        vote = vote_on(written(tmp_path, *head, "a.png,0.1,0.9"), sample="file")
        assert (vote.samples, vote.classes) == (("a.png",), ("cat", "dog"))


@pytest.mark.parametrize("text", ['{"cat": 0.1}\n{"cat": 0.2,}\n', '[{"cat": 0.1},\n{"cat"}]'])
def test_a_line_that_is_not_valid_json_is_named(text: str, tmp_path: Path) -> None:
    (tmp_path / "m.json").write_text(text)
    with pytest.raises(ValueError, match=r"m\.json: line 2 is not valid JSON"):
        vote_on(tmp_path / "m.json")


def test_columns_without_names_are_told_by_their_place(tmp_path: Path) -> None:
    table = written(tmp_path, "0.1,0.9", "0.2,0.8")
    assert numbers_in(table) == {"column 0": [0.1, 0.2], "column 1": [0.9, 0.8]}
    assert vote_on(table).classes == ()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "cells",
    [
        ["cat:0.9 dog:0.1", "dog:0.7 cat:0.3"],
        ["\"{'cat': 0.9, 'dog': 0.1}\"", "\"{'dog': 0.7, 'cat': 0.3}\""],
        [
            "\"[{'label': 'cat', 'score': 0.9}, {'label': 'dog', 'score': 0.1}]\"",
            "\"[{'label': 'dog', 'score': 0.7}, {'label': 'cat', 'score': 0.3}]\"",
        ],
        [
            "\"{'labels': ['cat', 'dog'], 'scores': [0.9, 0.1]}\"",
            "\"{'labels': ['dog', 'cat'], 'scores': [0.7, 0.3]}\"",
        ],
    ],
)
def test_a_cell_can_name_its_numbers(cells: Sequence[str], tmp_path: Path) -> None:
    table = written(tmp_path, "file,said", f"a.png,{cells[0]}", f"b.png,{cells[1]}")
    assert vote_on(table).answers.tolist() == ["cat", "dog"]
    assert numbers_in(table) == {"m": [[0.9, 0.1], [0.7, 0.3]]}


def test_the_names_of_the_columns_stand_above_cells_with_pairs(tmp_path: Path) -> None:
    table = written(tmp_path, "image,said", "img1,cat:0.9 dog:0.1", "img2,dog:0.7 cat:0.3")
    vote = vote_on(table, sample="image", number="said")
    assert vote.samples == ("img1", "img2")
    assert numbers_in(table) == {"m": vote.answers.tolist()} == {"m": [[0.9, 0.1], [0.7, 0.3]]}


@pytest.mark.parametrize("cells", [("[1e-05, 1]", "[1, 0]"), ("[1E-05 1]", "[1 0]")])
def test_a_small_number_without_a_decimal_point_stays(cells: Sequence[str], tmp_path: Path) -> None:
    table = written(tmp_path, "file,said", f'a.png,"{cells[0]}"', f'b.png,"{cells[1]}"')
    assert numbers_in(table) == {"m": [[1e-05, 1.0], [1.0, 0.0]]}


def test_an_array_of_another_length_stands_beside_the_columns(tmp_path: Path) -> None:
    np.savez(tmp_path / "m.npz", probs=np.full((5, 2), 0.5), classes=np.array(["cat", "dog"]))
    vote = vote_on(tmp_path / "m.npz")
    assert (vote.predictions.shape, vote.classes) == ((1, 5), ("cat", "dog"))


def test_a_join_of_two_tables_has_its_key_twice(tmp_path: Path) -> None:
    table = written(tmp_path, "file,cat,file", "a.png,0.9,a.png", "b.png,0.3,b.png")
    assert numbers_in(table) == {"m": [0.9, 0.3]}
    assert vote_on(table).samples == ("a.png", "b.png")
    with pytest.raises(ValueError, match="several columns with the same name"):
        vote_on(written(tmp_path, "cat,dog,cat", "0.9,0.1,0.2", "0.3,0.7,0.1"))


def test_a_last_row_that_is_too_short_is_named(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="1 cell in row 2"):
        vote_on(written(tmp_path, "cat,dog", "0.9,0.1", "0.3,0.7", "0.4"))


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "held",
    [
        {"cat": np.array([0.25, 0.5]), "dog": np.array([0.75, 0.5])},
        FRAME[["cat", "dog"]].to_records(index=False),
        FRAME.to_records(index=False),
    ],
    ids=["dict", "records", "records with text"],
)
def test_numpy_can_store_columns_by_name(held: object, tmp_path: Path) -> None:
    np.save(tmp_path / "m.npy", np.asarray(held), allow_pickle=True)
    assert numbers_in(tmp_path / "m.npy") == {"cat": [0.25, 0.5], "dog": [0.75, 0.5]}
    vote = vote_on(tmp_path / "m.npy")
    assert vote.classes == ("cat", "dog")
    assert vote.samples in ((), ("a.png", "b.png"))


def test_batches_of_several_lengths_are_joined(tmp_path: Path) -> None:
    batches = np.empty(3, dtype=object)
    batches[:] = [np.full((rows, 2), rows / 10) for rows in (3, 3, 1)]
    np.save(tmp_path / "m.npy", batches, allow_pickle=True)
    assert numbers_in(tmp_path / "m.npy") == {"m": [[0.3, 0.3]] * 6 + [[0.1, 0.1]]}


@pytest.mark.slow
def test_a_cell_can_have_a_whole_document(tmp_path: Path) -> None:
    text = "long " * 100_000
    table = written(tmp_path, "text,cat,dog", f'"{text}",0.1,0.9', "short,0.2,0.8")
    assert vote_on(table).samples == (text.strip(), "short")


MANY = pd.DataFrame({"cat": np.linspace(0.01, 0.99, 5000), "dog": np.linspace(0.99, 0.01, 5000)})


IMAGES = [f"{row}.png" for row in range(5000)]


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    ("ending", "write"),
    [
        ("csv", partial(pd.DataFrame.to_csv, index=False)),
        ("xlsx", partial(pd.DataFrame.to_excel, index=False)),
        ("parquet", pd.DataFrame.to_parquet),
        ("feather", pd.DataFrame.to_feather),
    ],
)
def test_later_rows_are_skipped_only_if_all_belong_to_one_model(
    ending: str, write: Callable[[pd.DataFrame, Path], object], tmp_path: Path
) -> None:
    """If only ten samples are wanted, reading stops early, unless the table has several models.

    The rows of a second model can begin far down, so such a table is read to its end.
    """
    path, of_one = tmp_path / f"m.{ending}", MANY.assign(image=IMAGES)
    of_two = of_one.assign(model=np.repeat(["a", "b"], 2500))
    for frame, rows in ((of_one, 2000), (of_two, 5000)):
        write(frame, path)
        (table,) = read_tables(path, TableOptions(nrows=10))
        assert (table.rows, table.unread) == (rows, 5000 - rows)


@pytest.mark.slow  # Reads a large input.
def test_text_that_repeats_takes_little_memory(tmp_path: Path) -> None:
    """A long-format table, with a row per sample and class, repeats each sample's name."""
    names = np.repeat([f"a long name of the picture {sample}.png" for sample in range(300)], 100)
    frame = pd.DataFrame({"image": names, "class": [*range(100)] * 300, "score": 0.5})
    for path in (tmp_path / "m.csv", tmp_path / "m.parquet"):
        getattr(frame, f"to_{path.suffix[1:]}")(path, index=False)
        tracemalloc.start()
        try:
            read_tables(path, TableOptions())
            _, most = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        assert most < 100 * len(frame)


def test_parquet_can_have_pictures_and_a_number_for_each_class(tmp_path: Path) -> None:
    """Picture columns are skipped, and a cell can map each class name to its probability."""
    pictures = pyarrow.array([b"PNG" * 100] * 2, pyarrow.large_binary())
    said = [{"cat": 0.9, "dog": 0.1}, {"cat": 0.3, "dog": 0.7}]
    named = [{"bytes": b"PNG", "path": "a.png"}] * 2
    held = pyarrow.table({"picture": pictures, "image": named, "said": said})
    parquet.write_table(held, tmp_path / "m.parquet")
    vote = vote_on(tmp_path / "m.parquet")
    assert (vote.classes, vote.samples) == (("cat", "dog"), ())
    assert numbers_in(tmp_path / "m.parquet") == {"m": [[0.9, 0.1], [0.3, 0.7]]}


def test_a_damaged_feather_file_is_named(tmp_path: Path) -> None:
    """Without validation, a corrupt offset makes pyarrow read out of bounds and crash."""
    FRAME.to_feather(tmp_path / "m.feather", compression="uncompressed")
    data = (tmp_path / "m.feather").read_bytes()
    size = next(size for size in (4, 8) if places(size, 10) in data)
    (tmp_path / "m.feather").write_bytes(data.replace(places(size, 10), places(size, 2**30)))
    with pytest.raises(ValueError, match="is not a Feather file"):
        vote_on(tmp_path / "m.feather")


def places(size: int, end: int) -> bytes:
    """Return Arrow's offsets buffer for the strings ``a.png`` and ``b.png``.

    Args:
        size: the number of bytes per offset.
        end: the offset at which the second string ends.
    """
    return b"".join(place.to_bytes(size, "little") for place in (0, 5, end))


@pytest.mark.slow
def test_a_wide_table_is_read_without_a_warning_of_numpy(tmp_path: Path) -> None:
    rows = np.random.default_rng(1).normal(size=(20, 200))
    np.savetxt(tmp_path / "wide.csv", rows, delimiter=",")
    vote, warnings = vote_and_warnings(tmp_path / "wide.csv", kind="numbers")
    assert (vote.predictions.shape, warnings) == ((200, 20), [])

"""One writer saves all results: whole, with PoQI's columns, and in the format of the ending."""

import csv
import os
from collections.abc import Callable, Mapping
from functools import partial
from itertools import product
from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main

VOTES = {name: ["cat", "dog", "cat"] for name in ("ann", "bob", "eve", "joe")}

READERS: Mapping[str, Callable[[Path], pd.DataFrame]] = {
    ".csv": pd.read_csv,
    ".TSV": partial(pd.read_csv, sep="\t"),
    ".json": pd.read_json,
    ".jsonl": partial(pd.read_json, lines=True),
    ".parquet": pd.read_parquet,
}


def rows_in(path: Path) -> list[list[str]]:
    with path.open(encoding="utf-8", newline="") as stream:
        return [*csv.reader(stream)]


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("ending", READERS)
def test_the_ending_is_the_format_in_python_and_in_the_command(tmp_path: Path, ending: str) -> None:
    path, votes = tmp_path / f"agreed{ending}", tmp_path / "votes.csv"
    pd.DataFrame(VOTES).to_csv(votes, index=False)
    poqi.agree({name: [1.5, np.nan] for name in VOTES}, kind="numbers").save(path)
    assert READERS[ending](path).agreed_number.fillna(0).tolist() == [1.5, 0]
    path.unlink()  # Agreed numbers are another kind of file.
    command = [
        "evaluate",
        "--outputs",
        str(votes),
        "--models-in",
        "columns",
        "--profile",
        "hardened",
    ]
    for _ in range(2):  # The command replaces only PoQI's own files.
        assert main([*command, "--save-labels", str(path)]) == 0
        assert READERS[ending](path).agreed_label.tolist() == VOTES["ann"]
        poqi.agree(VOTES).save(path)
        assert READERS[ending](path).agreed_label.tolist() == VOTES["ann"]


@pytest.mark.slow
def test_the_command_writes_a_page_and_refuses_unknown_endings(tmp_path: Path) -> None:
    command = ["evaluate", "--samples", "5", "--profile", "hardened", "--save-labels"]
    for name in ("report.html", "who.svg") * 2:
        assert main([*command, str(tmp_path / name)]) == 0
    assert "<table" in (tmp_path / "report.html").read_text(encoding="utf-8")
    assert main([*command, str(tmp_path / "agreed.csv.gz")]) == 2
    assert {path.name for path in tmp_path.iterdir()} == {"report.html", "who.svg"}


def test_names_of_models_and_tags_replace_no_column(tmp_path: Path) -> None:
    path = tmp_path / "agreed.csv"
    names = ["agreed_label", "agreed_label (model)", "sample", "overruled"]
    poqi.agree(dict(zip(names, [["dog"], ["cat"], ["cat"], ["cat"]], strict=True))).save(path)
    saved = dict(zip(*rows_in(path), strict=True))
    assert [saved[name] for name in names] == ["cat", "cat", "0", "False"]
    assert saved["agreed_label (model) (model)"] == "dog"
    poqi.agree([np.array([{"sample"}])] * 4, samples=["a.wav"]).save(path, overwrite=True)
    assert rows_in(path) == [["sample", "agreed_labels", "sample (tag)"], ["a.wav", "sample", "1"]]
    numbers = poqi.agree({"lowest": [9.0], "bob": [1.0], "eve": [1.0]}, kind="numbers")
    assert numbers.to_frame().iloc[0][["lowest", "lowest (model)"]].tolist() == [1, 9]


@pytest.mark.filterwarnings("ignore:no two models")
def test_texts_stay_texts(tmp_path: Path) -> None:
    formulas, others = ["=1+1", "@SUM(A1)", "-2+3|cmd"], ["-LRB-", "-1.5", "+", "a\rb", 'say "a,b"']
    result = poqi.agree(dict.fromkeys(("ann", "bob", "=eve"), formulas + others))
    with pytest.warns(UserWarning, match="a spreadsheet would take '=1\\+1' for a formula"):
        result.save(tmp_path / "agreed.csv")
    header, *rows = rows_in(tmp_path / "agreed.csv")
    assert "'=eve" in header
    assert [row[1] for row in rows] == [f"'{text}" for text in formulas] + others
    result.save(tmp_path / "agreed.parquet")
    assert pd.read_parquet(tmp_path / "agreed.parquet").agreed_label.tolist() == formulas + others
    poqi.agree([[1, "cat"]] * 3).save(tmp_path / "mixed.parquet")
    assert pd.read_parquet(tmp_path / "mixed.parquet").agreed_label.tolist() == ["1", "cat"]


@pytest.mark.parametrize("name", ["agreed.csv", "agreed.npz", "who.svg"])
def test_a_failing_disk_leaves_the_earlier_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    def fail(_: int) -> None:
        raise OSError("no space left")

    (tmp_path / name).write_bytes(b"earlier")
    for flush in ("fsync", "fdatasync"):
        monkeypatch.setattr(os, flush, fail, raising=False)
    with pytest.raises(OSError, match="no space left"):
        poqi.agree(VOTES).save(tmp_path / name, overwrite=True)
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"earlier"]


def keyed_votes(random: Random, role: str) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return shuffled votes of four workers with gaps, and the samples that they answer."""
    # With a comma in a key, the joint name of a sample does not tell where its parts end.
    cells = {"doc": ["a, b", "c", "d"], "line": [0, 1, 2], "run": [7, 8]}
    keys = random.sample([*cells], random.randint(1, 3))
    samples = pd.DataFrame([*product(*(cells[key] for key in keys))], columns=keys)
    answers = [1.5, 2.5, 4.5] if role == "number" else ["cat", "dog", "fox"]
    samples["said"] = random.choices(answers, k=len(samples))
    votes = pd.concat([*(samples.assign(by=name) for name in "xyz"), samples[1:].assign(by="w")])
    return votes.sample(frac=1, random_state=random.randrange(99)).reset_index(drop=True), samples


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize(
    ("role", "agreed"),
    [("answer", "agreed_label"), ("tags", "agreed_labels"), ("number", "agreed_number")],
)
def test_a_saved_table_joins_on_the_key_columns(tmp_path: Path, role: str, agreed: str) -> None:
    random, given = Random(0), tmp_path / "votes.csv"
    for _ in range(6):
        votes, samples = keyed_votes(random, role)
        keys = [*samples.columns[:-1]]
        votes.to_csv(given, index=False)
        result = poqi.agree(votes, schema={"sample": keys, "model": "by", role: "said"})
        result.save(tmp_path / "python.parquet")
        schema = [*(f"sample={key}" for key in keys), "model=by", f"{role}=said"]
        command = ["evaluate", "--outputs", str(given), *(f"--schema={one}" for one in schema)]
        assert main([*command, "--save-labels", str(tmp_path / "command.csv")]) == 0
        for path in tmp_path / "python.parquet", tmp_path / "command.csv":
            joined = samples.merge(READERS[path.suffix](path), on=keys, validate="1:1")
            assert joined[agreed].tolist() == samples.said.tolist()


def test_the_levels_of_an_index_are_key_columns(tmp_path: Path) -> None:
    index = pd.MultiIndex.from_tuples([("b", 2), ("a", 1), ("b", 1)], names=["sample", "visit"])
    poqi.agree(pd.DataFrame(VOTES, index)).save(tmp_path / "agreed.csv")
    saved = pd.read_csv(tmp_path / "agreed.csv")
    assert [*zip(saved["sample (key)"], saved.visit, strict=True)] == [*index]
    poqi.agree(pd.DataFrame(VOTES, [*"cab"])).save(tmp_path / "agreed.csv")
    assert rows_in(tmp_path / "agreed.csv")[0][-1] == "overruled"

"""Text is UTF-8 unless the user names another encoding; other bytes are never misread."""

import json
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main

OTHERS = ["latin-1", "cp1252", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]


def votes_in(path: Path, encoding: str, word: str = "café") -> Path:
    columns = dict.fromkeys(["m1", "m2", "m3"], (word, "tea"))
    table = f"m1,m2,m3\n{word},{word},{word}\ntea,tea,tea\n"
    text = json.dumps(columns, ensure_ascii=False) if path.suffix == ".json" else table
    path.write_text(text, encoding=encoding)
    return path


@pytest.mark.parametrize("named", [None, "UTF8"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_utf_8_may_have_its_mark(encoding: str, named: str | None, tmp_path: Path) -> None:
    vote = poqi.agree(votes_in(tmp_path / "a.csv", encoding), answer="m{model}", encoding=named)
    assert (len(vote.nodes), vote.answers.tolist()) == (3, ["café", "tea"])


def test_a_stray_zero_is_not_taken_for_utf_16(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text("note,said\nx\0y,cat\nz,dog\n")
    assert poqi.agree(tmp_path / "a.csv", answer="said").answers.tolist() == ["cat", "dog"]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", ["a.csv", "a.json"])
@pytest.mark.parametrize("encoding", OTHERS)
def test_another_encoding_must_be_named(encoding: str, name: str, tmp_path: Path) -> None:
    word = "coffee" if "utf" in encoding else "café"  # Then unmarked UTF-16 is valid UTF-8.
    path = votes_in(tmp_path / name, encoding, word)
    with pytest.raises(ValueError, match=f"{name} is not UTF-8 text.*encoding="):
        poqi.agree(path)
    assert poqi.agree(path, answer="m{model}", encoding=encoding).answers.tolist() == [word, "tea"]


@pytest.mark.parametrize(
    ("encoding", "named"),
    [("utf-16", "cp1252"), ("utf-16", "utf-16-le"), ("utf-16-le", "utf-16"), ("utf-8", "utf-16")],
)
def test_a_wrong_name_is_refused(encoding: str, named: str, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=f"is not {named.upper()} text"):
        poqi.agree(votes_in(tmp_path / "a.csv", encoding), encoding=named)


def test_the_encoding_of_a_schema_holds_for_its_class_names(tmp_path: Path) -> None:
    np.save(tmp_path / "a.npy", [0, 1])
    (tmp_path / "names.txt").write_text("café\ntea\n", encoding="utf-16")
    schema = {"files": "a.npy", "answer": ".", "classes": "names.txt"}
    with pytest.raises(ValueError, match=r"names.txt is not UTF-8 text.*encoding="):
        poqi.agree(tmp_path, schema=schema)
    vote = poqi.agree(tmp_path, schema=schema | {"encoding": "utf-16"})
    assert vote.answers.tolist() == ["café", "tea"]


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le"])
def test_a_schema_must_be_utf_8(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "schema.toml").write_text('answer = "m{model}"', encoding=encoding)
    with pytest.raises(ValueError, match=r"schema.toml.*save it as UTF-8"):
        poqi.agree(votes_in(tmp_path / "a.csv", "utf-8"), schema=tmp_path / "schema.toml")


@pytest.mark.parametrize(("encoding", "status"), [("utf-8-sig", 0), ("utf-16-le", 2)])
def test_a_trace_must_be_utf_8(encoding: str, status: int, tmp_path: Path, capsys) -> None:
    example = min((Path(__file__).parents[3] / "traces/examples").glob("*.itf.json"))
    (tmp_path / "a.json").write_text(example.read_text("utf-8"), encoding=encoding)
    assert main(["trace", "replay", str(tmp_path / "a.json")]) == status
    assert ("save it as UTF-8" in " ".join(capsys.readouterr().err.split())) == bool(status)


@pytest.mark.parametrize("as_cells", [list, np.array])
def test_bytes_are_answers_only_in_utf_8(as_cells, tmp_path: Path) -> None:
    def vote(encoding: str) -> list[str]:
        cells = as_cells([word.encode(encoding) for word in ("café", "cafè")])
        np.save(tmp_path / "a.npy", cells)
        given = {"a": cells} if as_cells is list else tmp_path / "a.npy"
        return poqi.agree(given, answer=".").answers.tolist()

    assert vote("utf-8") == ["café", "cafè"]
    with pytest.raises(ValueError, match="not UTF-8"):
        vote("latin-1")

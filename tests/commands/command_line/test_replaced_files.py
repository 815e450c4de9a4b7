"""A result replaces only a file of its very kind, to which the user has added nothing."""

import csv
import io
import json
import shutil
import tarfile
from collections.abc import Iterator
from pathlib import Path
from random import Random
from zipfile import ZipFile

import pandas as pd
import pytest
from PIL import Image

import poqi
from poqi.main import main
from poqi_common.errors import CommandError
from poqi_common.output import write_result

TESTS = Path(__file__).parents[2]
NOTE = "checked by hand"
VOTE = "evaluate --outputs votes.csv"
EXPERIMENT = "experiment --outputs votes.csv --methods majority --attacks adaptive --workers 1"

WRITERS = {
    "trace": "trace shrink run.itf.json -o {}.json",
    "page": "show run.itf.json --html {}.html",
    "drawing": "show run.itf.json --svg {0}.svg --png {0}.png",
    "report": f"{VOTE} --html {{}}.html",
    "labels": f"{VOTE} --save-labels {{}}.csv",
    "labels-tsv": f"{VOTE} --save-labels {{}}.tsv",
    "labels-json": f"{VOTE} --save-labels {{}}.json",
    "labels-jsonl": f"{VOTE} --save-labels {{}}.jsonl",
    "labels-parquet": f"{VOTE} --save-labels {{}}.parquet",
    "arrays": f"{VOTE} --save-labels {{}}.npy",
    "arrays-npz": f"{VOTE} --save-labels {{}}.npz",
    "picture": f"{VOTE} --save-labels {{}}.svg",
    "picture-png": f"{VOTE} --save-labels {{}}.png",
    "samples": f"{VOTE} --simulate --per-sample {{}}.csv",
    "numbers": "evaluate --outputs prices.csv --kind numbers --save-labels {}.csv",
    "rows": f"{EXPERIMENT} --save {{}}.csv",
    "printed": f"{EXPERIMENT} --save {{0}}.md {{0}}.tex",
    "figure": f"{EXPERIMENT} --save {{0}}.svg {{0}}.png {{0}}.pdf",
}
"""Kind of a result, and a format after the dash -> the command that writes it."""


def write_inputs(seed: int, key: str = "id") -> None:
    random = Random(seed)
    votes, prices = [f"{key},ann,bob,eve,joe,label"], [f"{key},ann,bob,eve,joe"]
    for row in range(12):
        truth = random.choice(["cat", "dog"])
        said = [truth if random.random() < 0.8 else "fox" for _ in range(4)]
        votes.append(",".join([f"p{row}", *said, truth]))
        prices.append(",".join([f"p{row}", *(f"{row + random.random():.2f}" for _ in range(4))]))
    Path("votes.csv").write_text("\n".join(votes))
    Path("prices.csv").write_text("\n".join(prices))


def write_all() -> None:
    for name, command in WRITERS.items():
        assert main(command.format(f"out/{name}").split()) == 0, name


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    """Name of a file -> content; each is written twice, from other inputs."""
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder := tmp_path_factory.mktemp("results"))
        shutil.copy(TESTS / "traces/golden/forged_final.itf.json", "run.itf.json")
        Path("out").mkdir()
        for seed, key in enumerate(["id", "image"]):
            write_inputs(seed, key)
            write_all()
    return {path.name: path.read_bytes() for path in (folder / "out").iterdir()}


def is_replaced(path: Path, old: bytes, new: bytes) -> bool:
    path.write_bytes(old)
    try:
        write_result(path, new)
    except CommandError:
        assert path.read_bytes() == old
        return False
    assert path.read_bytes() == new
    return True


def annotate_table(content: bytes, ending: str, random: Random) -> Iterator[bytes]:
    """Yield a table with a user's column at a random place, and one with a note in a cell."""
    read, write = {
        ".csv": (pd.read_csv, lambda frame: frame.to_csv(index=False).encode()),
        ".tsv": (pd.read_table, lambda frame: frame.to_csv(index=False, sep="\t").encode()),
        ".json": (pd.read_json, lambda frame: frame.to_json(orient="records").encode()),
        ".jsonl": (
            lambda file: pd.read_json(file, lines=True),
            lambda frame: frame.to_json(orient="records", lines=True).encode(),
        ),
        ".parquet": (pd.read_parquet, lambda frame: frame.to_parquet()),
    }[ending]
    for name, cell in ("review", NOTE), ("decision_note", NOTE), ("seen", 1), ("empty", ""):
        frame = read(io.BytesIO(content))
        frame.insert(random.randint(0, frame.shape[1]), name, cell)
        yield write(frame)
    frame = read(io.BytesIO(content)).astype(str)
    column = next(name for name in ("decided_by", "lowest", "accuracy") if name in frame)
    frame.loc[random.randrange(len(frame)), column] = NOTE
    yield write(frame)


def annotate(name: str, content: bytes, random: Random) -> Iterator[bytes]:
    """Yield a result with something of the user's in it."""
    ending, note = Path(name).suffix, f"\n{NOTE}\n".encode()
    yield from (note + content, content + note)
    if name == "trace.json":
        for place in range(3):
            trace = json.loads(content)
            (trace, trace["#meta"], random.choice(trace["states"]))[place]["note"] = NOTE
            yield json.dumps(trace).encode()
    elif ending in (".html", ".svg", ".md", ".tex"):
        for at in random.sample(range(len(content)), 5):
            yield content[:at] + note + content[at:]
    elif ending == ".png":
        Image.open(io.BytesIO(content)).save(saved := io.BytesIO(), "PNG")
        yield saved.getvalue()
    elif ending == ".npz":
        with ZipFile(saved := io.BytesIO(content), "a") as archive:
            archive.writestr("mine.npy", NOTE)
        yield saved.getvalue()
    elif ending not in (".npy", ".pdf"):
        yield from annotate_table(content, ending, random)


@pytest.mark.slow
def test_a_result_replaces_exactly_those_of_its_kind(results, tmp_path: Path) -> None:
    kinds = {name: Path(name).stem.partition("-")[0] for name in results}
    for old in results:
        for new, content in results.items():
            (path := tmp_path / "new").unlink(missing_ok=True)
            write_result(path, content)
            assert path.read_bytes() == content
            assert is_replaced(path, results[old], content) == (kinds[old] == kinds[new]), (
                old,
                new,
            )


@pytest.mark.slow
def test_nothing_that_a_user_has_added_is_lost(results, tmp_path: Path) -> None:
    random = Random(0)
    for name, content in results.items():
        for number, annotated in enumerate(annotate(name, content, random)):
            assert not is_replaced(tmp_path / name, annotated, content), (name, number)


@pytest.mark.slow
def test_a_text_without_a_checksum_is_replaced_unless_it_is_pasted(results, tmp_path) -> None:
    """Releases up to 0.23 wrote these texts without their last line."""
    for name, content in results.items():
        if name.endswith((".html", ".svg", ".md", ".tex")):
            earlier = b"".join(content.splitlines(keepends=True)[:-1])
            assert is_replaced(tmp_path / name, earlier, content), name
            assert is_replaced(tmp_path / name, content.replace(b"\n", b"\r\n"), content), name
            for page in b"<h1>Mine</h1>\n" + earlier, earlier + b"<p>Mine</p>\n":
                assert not is_replaced(tmp_path / name, page, content), name


def test_a_command_keeps_the_column_of_a_user(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    write_inputs(0)
    agreed = Path(shutil.copy(TESTS / "released/d83d1e6/agreed.csv", "agreed.csv"))
    command = WRITERS["labels"].format("agreed").split()
    assert main(command) == 0
    head, *rows = agreed.read_text().splitlines()
    agreed.write_text(f"{head},review\n" + "".join(f"{row},{NOTE}\n" for row in rows))
    assert main(command) == 2
    assert "'review'" in capsys.readouterr().err
    assert {row["review"] for row in csv.DictReader(io.StringIO(agreed.read_text()))} == {NOTE}


@pytest.mark.slow
def test_a_saved_vote_of_other_models_or_tags_is_replaced_unless_it_has_notes(tmp_path) -> None:
    random, path = Random(0), tmp_path / "agreed.csv"
    for answer in str, lambda tag: {tag, "x"}:
        tables = []
        for _ in range(5):
            classes = random.sample("abcdefg", 2)
            models = random.sample(["ann", "bob", "eve", "joe", "kim", "liz"], 4)
            said = {one: [*classes, *random.choices(classes, k=4)] for one in models}
            vote = poqi.agree({one: [*map(answer, own)] for one, own in said.items()})
            vote.save(path, overwrite=True)
            tables.append(path.read_bytes())
        assert all(is_replaced(path, old, tables[0]) for old in tables)
        frame = pd.read_csv(path)
        frame.insert(frame.shape[1] - 2, "mine", frame.iloc[:, 1])
        assert not is_replaced(path, frame.to_csv(index=False).encode(), tables[0])


def test_a_backup_replaces_no_other_archive(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    Path("backup.json").write_text(NOTE)
    with tarfile.open("thesis.tgz", "w:gz") as archive:
        archive.add("backup.json", "thesis/backup.json")
    for name in "thesis.tgz", "backup.json":
        assert main(["cluster", "backup", "lab", name]) == 2
        assert "overwrites only" in capsys.readouterr().err

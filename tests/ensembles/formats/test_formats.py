"""Tests of reading outputs and labels in the formats that common programs write by default."""

import json
import pickle
import re
import resource
import struct
import sys
import tracemalloc
from collections.abc import Callable
from pathlib import Path
from time import process_time

import numpy as np
import pandas as pd
import pytest
from scipy import sparse

import poqi
from poqi_ensembles.formats import arrow
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_runner import arrays
from tests.ensembles.helpers.read_files import refusal_of, report_on, vote_on

NAMES = ["cat", "dog", "fox"]
TRUE = np.random.default_rng(1).integers(3, size=12)
LOGITS = np.eye(3)[TRUE] + np.random.default_rng(2).normal(size=(3, 12, 3))
PROBABILITIES = np.exp(LOGITS) / np.exp(LOGITS).sum(axis=2, keepdims=True)
FILES = [f"{sample}.png" for sample in range(12)]
FRAMES = [pd.DataFrame(node, columns=NAMES) for node in PROBABILITIES]
LABELS = pd.DataFrame({"sample": FILES, "label": np.array(NAMES)[TRUE]})

Writer = Callable[[Path], object]


def numpy_text(folder: Path) -> None:
    for node, values in enumerate(PROBABILITIES):
        np.savetxt(folder / f"m{node}.txt", values, header="cat dog fox")
    np.savetxt(folder / "y.txt", TRUE)


def text_as_objects(folder: Path) -> None:
    nodes = dict(zip("abc", PROBABILITIES, strict=True))
    labels = np.array([*NAMES[:2], np.str_("fox")], dtype=object)[TRUE]
    np.savez(folder / "all.npz", labels=labels, classes=np.array(NAMES, object), **nodes)


def r(folder: Path) -> None:
    """Write tables like R's ``write.table``, whose header omits the column of row names."""
    for node, frame in enumerate(FRAMES):
        rows = frame.set_axis(range(1, 13)).to_csv(sep=" ", quoting=2).partition(" ")[2]
        (folder / f"m{node}.txt").write_text(rows)
    (folder / "y.csv").write_text(LABELS.label.set_axis(range(1, 13)).to_csv(sep=";", quoting=2))


def excel_in_german(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        text = "Ergebnisse;;\r\n;;\r\n" + frame.to_csv(index=False, sep=";", decimal=",") + ";;\r\n"
        (folder / f"M{node}.CSV").write_text(text, encoding="utf-8-sig")
    LABELS[["label"]].to_csv(folder / "labels.csv", index=False, encoding="utf-8-sig")


def tabs_and_decimal_commas(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        frame.to_csv(folder / f"m{node}.txt", index=False, sep="\t", decimal=",")
    LABELS[["label"]].to_csv(folder / "y.txt", index=False, sep="\t")


def excel_workbooks(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        with pd.ExcelWriter(folder / f"m{node}.xlsx") as book:
            frame.to_excel(book, sheet_name="run", startrow=2)
            pd.Series(["made by me"]).to_excel(book, sheet_name="notes", header=False, index=False)
    (folder / "~$m0.xlsx").write_bytes(b"open")
    LABELS[["label"]].to_excel(folder / "y.xlsx")


def parquet(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        mixed = frame.assign(when=pd.date_range("2024", periods=12)).set_index(pd.Index(FILES))
        mixed.iloc[np.roll(np.arange(12), node)].to_parquet(folder / f"m{node}.parquet")
    LABELS.astype({"label": "category"}).to_parquet(folder / "y.parquet")


def lists_in_parquet(folder: Path) -> None:
    features = list(np.random.default_rng(3).normal(size=(12, 5)))
    for node, values in enumerate(LOGITS):
        held = {"logits": list(values), "embedding": features, "y_true": TRUE}
        pd.DataFrame(held).to_parquet(folder / f"m{node}.parquet")


def lists_in_text(folder: Path) -> None:
    nodes = {name: list(values) for name, values in zip("abc", PROBABILITIES.tolist(), strict=True)}
    pd.DataFrame({"file": FILES, **nodes, "y_true": TRUE}).to_csv(folder / "all.csv", index=False)


def a_row_for_each_class(folder: Path) -> None:
    long = [
        frame.assign(sample=FILES, model=f"net{node}").melt(["sample", "model"], var_name="class")
        for node, frame in enumerate(FRAMES)
    ]
    pd.concat(long).to_csv(folder / "all.csv.gz")
    LABELS.iloc[::-1].to_csv(folder / "y.csv", index=False)


def a_mac(folder: Path) -> None:
    for node, values in enumerate(PROBABILITIES):
        np.save(folder / f"m{node}.npy", values)
        (folder / f"._m{node}.npy").write_bytes(b"\0\5\x16\7")
    np.save(folder / "y_test.npy", np.eye(3, dtype=bool)[TRUE])


def safetensors(folder: Path) -> None:
    save_file = pytest.importorskip("safetensors.numpy").save_file
    for node, values in enumerate(PROBABILITIES):
        held = {"logits": np.log(values), "labels": TRUE, "mask": TRUE > 0}
        save_file(held, folder / f"m{node}.safetensors")


def torch(folder: Path) -> None:
    torch = pytest.importorskip("torch")
    for node, values in enumerate(PROBABILITIES):
        torch.save(torch.tensor(values, requires_grad=True), folder / f"m{node}.pt")
    torch.save({"labels": TRUE}, folder / "labels.pt")


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    "write",
    [
        numpy_text,
        text_as_objects,
        r,
        excel_in_german,
        tabs_and_decimal_commas,
        excel_workbooks,
        parquet,
        lists_in_parquet,
        lists_in_text,
        a_row_for_each_class,
        a_mac,
        safetensors,
        pytest.param(torch, marks=pytest.mark.torch),
    ],
)
def test_what_a_program_writes_is_read_right(write: Writer, tmp_path: Path) -> None:
    write(tmp_path)
    reading = read(tmp_path)
    assert reading.answers.vectors == pytest.approx(PROBABILITIES)
    assert reading.answers.warnings == ()
    assert reading.truth.values.tolist() == TRUE.tolist()


def test_bfloat16_loses_digits_alone(tmp_path: Path) -> None:
    pytest.importorskip("safetensors")
    pytest.importorskip("ml_dtypes")
    halves = (LOGITS[0].astype("<f4").view("<u4") >> 16).astype("<u2").tobytes()
    head = json.dumps({"m": {"dtype": "BF16", "shape": [12, 3], "data_offsets": [0, 72]}}).encode()
    (tmp_path / "m.safetensors").write_bytes(struct.pack("<Q", len(head)) + head + halves)
    vote = poqi.agree(tmp_path / "m.safetensors", number=".")
    assert vote.answers == pytest.approx(LOGITS[0], rel=2**-7)


@pytest.mark.parametrize("damage", [b"", b"12345678"])
def test_a_safetensors_file_of_another_length_is_damaged(damage: bytes, tmp_path: Path) -> None:
    pytest.importorskip("safetensors")
    safetensors(tmp_path)
    data = (path := tmp_path / "m1.safetensors").read_bytes()
    path.write_bytes(data + damage if damage else data[:-8])
    with pytest.raises(ValueError, match="is not a safetensors file, or is damaged"):
        poqi.agree(path)


class Harm:
    """An object that runs code when Python unpickles it."""

    def __reduce__(self) -> tuple[object, ...]:
        return (print, ("harm",))


def test_no_file_runs_a_program(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    np.save(tmp_path / "m.npy", np.array([Harm()], dtype=object))
    with pytest.raises(ValueError, match="save plain numbers"):
        poqi.agree(tmp_path / "m.npy")
    (tmp_path / "m.npy").write_bytes(pickle.dumps(Harm()))
    with pytest.raises(ValueError, match="not a NumPy file"):
        poqi.agree(tmp_path / "m.npy")
    assert capsys.readouterr().out == ""


@pytest.mark.parametrize(
    ("text", "complaint", "told"),
    [
        ("Kätzchen,dog\n0.2,0.8\n", "not UTF-8 text.*encoding='cp1252'", "cp1252"),
        ("p\n0,931\n0,07\n0,2\n", "two numbers, or one", ","),
        ("a;b\n0,931;0.069\n", "the numbers 0,931 and 0.069", ""),
        ("a,b\n0.1,0.9\n0.3,0.7\n0.2,0.8\n0.6,2.4\n", "the sums of its columns", ""),
        ("a,p\nx.png,[0.1 ... 0.3]\n", "only their first and last numbers", ""),
        (
            "id,logits,probs\na,[1.5 2.5],[0.7 0.3]\n",
            "(?s)several ways.*logits.*probs",
            "",
        ),
    ],
)
def test_what_can_be_read_in_two_ways_is_asked_about(
    text: str, complaint: str, told: str, tmp_path: Path
) -> None:
    path = tmp_path / "m.csv"
    path.write_text(text, encoding="cp1252")
    with pytest.raises(ValueError, match=complaint):
        poqi.agree(path)
    if told:
        vote = vote_on(path, **{"encoding" if len(told) > 1 else "decimal": told})
        assert vote.answers.tolist() == (["dog"] if len(told) > 1 else [1, 0, 0])


def test_a_missing_package_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    FRAMES[0].to_csv(tmp_path / "m.parquet")
    with pytest.raises(
        ValueError,
        match='needs pyarrow; save it in another format, or run: pip install "pyarrow',
    ):
        poqi.agree(tmp_path / "m.parquet")


def first(folder: Path) -> LoadedAnswers:
    """Read the outputs and true labels of the first five samples, as ``--samples`` does."""
    return read(folder, ReadRequest(first=5))


@pytest.fixture(params=["csv", "parquet", "excel"])
def long(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """Create a folder with outputs for 3,000 samples, sorted by class."""
    for node in range(2):
        frame = pd.DataFrame(np.tile(PROBABILITIES[node], (250, 1)), columns=NAMES)
        ending = request.param.replace("excel", "xlsx")
        getattr(frame, f"to_{request.param}")(tmp_path / f"m{node}.{ending}", index=False)
    pd.DataFrame({"label": np.repeat([0, 1, 2], 1000)}).to_csv(tmp_path / "labels.csv", index=False)
    return tmp_path


@pytest.mark.slow  # Reads a large input.
def test_the_first_samples_need_no_more_than_the_first_rows(long: Path) -> None:
    """Later rows are counted but not parsed, so an error in the last row does not matter."""
    reading = first(long)
    assert reading.answers.vectors == pytest.approx(PROBABILITIES[:2, :5])
    assert reading.truth.values.tolist() == [0] * 5
    assert "--samples must be from 1 to 3000, not 3001" in refusal_of(long, "--samples", 3001)
    if (path := long / "m1.csv").exists():
        path.write_text(path.read_text().removesuffix("\n") + "?\n")
        assert first(long).samples == 5
        with pytest.raises(ValueError, match="in row 2999"):
            poqi.agree(long)


@pytest.mark.slow  # Reads a large input.
@pytest.mark.filterwarnings("ignore:The default engine for reading")
def test_a_missing_row_is_noticed_even_if_few_samples_are_read(long: Path) -> None:
    """One of two models lacks a row, which would misalign all of its later samples."""
    for path in long.glob("m1.*"):
        ending = path.suffix[1:].replace("xlsx", "excel")
        frame = getattr(pd, f"read_{ending}")(path).drop(index=3)
        getattr(frame, f"to_{ending}")(path, index=False)
    assert re.search("has 2,999 samples|other models have 2,999", refusal_of(long, "--samples", 5))


@pytest.mark.slow  # Reads a large input.
def test_rows_of_several_lines_and_empty_ones_are_counted_right(tmp_path: Path) -> None:
    """The samples are texts with line breaks, and a spreadsheet has added empty rows at the end."""
    texts = [f'They said "{sample}".\nI left;\n\n' for sample in range(3000)]
    for node in range(2):
        frame = pd.DataFrame(np.tile(PROBABILITIES[node], (250, 1)), texts, NAMES)
        path = tmp_path / f"m{node}.csv"
        path.write_text(frame.to_csv(index_label="text", sep=";") + ";;;\n   \n;;;\n")
    np.save(tmp_path / "labels.npy", np.tile(TRUE, 250))
    reading = first(tmp_path)
    assert reading.answers.vectors == pytest.approx(PROBABILITIES[:2, :5])
    assert reading.answers.samples == tuple(text.strip() for text in texts[:5])
    assert reading.truth.values.tolist() == TRUE[:5].tolist()


@pytest.mark.slow  # Reads a large input.
def test_all_labels_tell_whether_they_count_from_1(long: Path) -> None:
    """A file numbers the three classes 1 to 3 instead of 0 to 2, so label 1 is read as class 0.

    The first samples all have label 1, so the reader must inspect all labels to infer this.
    """
    labels = pd.read_csv(long / "labels.csv") + 1
    labels.to_csv(long / "labels.csv", index=False)
    accuracy = report_on(long, "--samples", 5)["accuracy"]["nodes"]
    assert accuracy == (LOGITS[:2, :5].argmax(axis=2) == 0).mean(axis=1).tolist()


@pytest.mark.slow
@pytest.mark.parametrize(
    "write", [numpy_text, text_as_objects, parquet, lists_in_parquet, a_row_for_each_class, a_mac]
)
def test_large_arrays_lie_in_temporary_files(
    write: Writer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(arrays, "_LARGE", 1)
    monkeypatch.setattr(arrays, "_PIECE", 7)
    write(tmp_path)
    vectors = read(tmp_path).answers.vectors
    assert isinstance(vectors, np.memmap)
    assert vectors == pytest.approx(PROBABILITIES)


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize("room", [0, 20_000, 60_000])
def test_a_long_table_needs_no_room_on_the_disk(
    room: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(arrays, "_LARGE", 10_000)
    frame = pd.DataFrame(np.tile(PROBABILITIES[0], (500, 1)), columns=NAMES)
    frame.to_csv(tmp_path / "m.csv", index=False)
    # The limit would also truncate new bytecode, which other tests import.
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    usual, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (room, most))
    try:
        vote = poqi.agree(tmp_path, number=NAMES)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (usual, most))
    assert pytest.approx(frame.to_numpy()) == vote.predictions.T


@pytest.mark.slow  # Reads a large input.
def test_a_long_table_is_read_right_where_it_is_plain_and_where_it_is_not(tmp_path: Path) -> None:
    texts = [f"{sample}.png" for sample in range(6000)]
    texts[2500] = 'two\nlines, "and" a mark'
    texts[2999] = "Köln.png"
    texts[3998] = "two\nlines at the end of a thousand"
    frame = pd.DataFrame(np.tile(PROBABILITIES[0], (500, 1)), texts, NAMES)
    plain = frame.to_csv(index_label="file", float_format="%.5f")
    (tmp_path / "m.csv").write_text(plain.replace("4500.png", "\n , \n4500.png"))
    vote = poqi.agree(tmp_path / "m.csv", sample="file", number=NAMES)
    assert vote.samples == tuple(texts)
    assert pytest.approx(frame.to_numpy(), abs=1e-4) == vote.predictions.T


@pytest.mark.parametrize("ending", ["csv", "parquet"])
@pytest.mark.filterwarnings("ignore:.* has only one model")
def test_a_column_of_lists_can_stand_alone(ending: str, tmp_path: Path) -> None:
    frame = pd.DataFrame({"logits": LOGITS[0].tolist()})
    getattr(frame, f"to_{ending}")(tmp_path / f"m.{ending}", index=False)
    assert vote_on(tmp_path).labels.tolist() == LOGITS[0].argmax(axis=1).tolist()
    assert poqi.agree(tmp_path, kind="numbers").answers == pytest.approx(LOGITS[0])


@pytest.mark.parametrize(
    ("last", "complaint"),
    [([1, None, 3], "NaN or infinity in 1 of its rows"), ([1], "a list of length 1 in row 10")],
)
def test_a_late_list_of_another_kind_is_noticed(
    last: list[int | None], complaint: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(arrow, "_ROWS", 5)
    lists = [*(100 * LOGITS[0, :10]).astype(int).tolist(), last]
    pd.DataFrame({"logits": lists, "file": FILES[:11]}).to_parquet(tmp_path / "m.parquet")
    with pytest.raises(ValueError, match=complaint):
        poqi.agree(tmp_path)


def test_truths_can_have_empty_cells(tmp_path: Path) -> None:
    checked = pd.array([True, None, False] * 4, "boolean")
    FRAMES[0].assign(checked=checked).to_parquet(tmp_path / "m.parquet")
    vote = vote_on(tmp_path)
    assert (vote.classes, vote.labels.tolist()) == ((*NAMES,), LOGITS[0].argmax(axis=1).tolist())


def test_a_cell_that_is_lacking_between_spaces_is_noticed(tmp_path: Path) -> None:
    rows = [f"{sample}.png day 0.5 0.2 {sample / 2000}\n" for sample in range(2000)]
    rows[1500] = rows[1500].replace("day", "")
    (tmp_path / "m.txt").write_text("file when cat dog fox\n" + "".join(rows))
    with pytest.raises(ValueError, match="has 4 cells in row 1500"):
        poqi.agree(tmp_path)


@pytest.mark.slow  # Reads a large input.
def test_the_names_of_many_samples_are_compared_quickly() -> None:
    names = tuple(f"{sample}.png" for sample in range(20_000))
    answers = dict.fromkeys(names, "cat")
    began = process_time()
    assert poqi.agree({"a": answers, "b": dict(reversed(answers.items()))}).samples == names
    with pytest.raises(ValueError, match=r"b has no sample of a, but '0\.png\?'"):
        poqi.agree({"a": answers, "b": {f"{name}?": "cat" for name in names}})
    assert process_time() - began < 20


@pytest.mark.slow  # Reads a large input.
def test_one_long_text_does_not_make_the_others_large(tmp_path: Path) -> None:
    """One very long text in a column must not inflate the memory used for the other texts."""
    texts = ["long " * 20_000, *(f"review {sample}" for sample in range(1, 3000))]
    frame = pd.DataFrame(np.tile(PROBABILITIES[0], (250, 1)), columns=NAMES).assign(text=texts)
    for path in (tmp_path / "m.csv", tmp_path / "m.parquet"):
        getattr(frame, f"to_{path.suffix[1:]}")(path, index=False)
        tracemalloc.start()
        vote = vote_on(path)
        _, most = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        assert vote.samples[1] == "review 1"
        assert most < 30 * 2**20


@pytest.mark.slow_after_first
@pytest.mark.parametrize("samples", [3, 12], ids=["square", "long"])
@pytest.mark.parametrize("kind", [sparse.csr_matrix, sparse.csc_matrix, sparse.coo_array])
def test_sparse_matrices_are_read_as_scipy_reads_them(kind, samples: int, tmp_path: Path) -> None:
    for node, values in enumerate(PROBABILITIES):
        sparse.save_npz(tmp_path / f"m{node}.npz", kind(values[:samples]))
    vote = poqi.agree(tmp_path, kind="numbers")
    assert np.array_equal(vote.predictions, PROBABILITIES[:, :samples])


@pytest.mark.filterwarnings("ignore:.* has only one model")
def test_the_parts_of_a_sparse_matrix_without_a_format_are_read_as_csr(tmp_path: Path) -> None:
    values = np.where(PROBABILITIES[0] > 0.2, PROBABILITIES[0], 0)
    matrix = sparse.csr_matrix(values)
    parts = {name: getattr(matrix, name) for name in ("data", "indices", "indptr", "shape")}
    np.savez(tmp_path / "m.npz", **parts)
    assert np.array_equal(poqi.agree(tmp_path / "m.npz", kind="numbers").answers, values)


@pytest.mark.parametrize("kind", [sparse.bsr_matrix, sparse.dia_matrix])
def test_other_sparse_formats_are_refused_with_advice(kind, tmp_path: Path) -> None:
    sparse.save_npz(tmp_path / "m.npz", kind(PROBABILITIES[0]))
    with pytest.raises(ValueError, match=r"save matrix.tocsr\(\)"):
        poqi.agree(tmp_path / "m.npz")

"""Tests of ``poqi evaluate`` with the outputs of the same four networks, saved in many formats."""

import csv
import io
import json
import sys
from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main

SAMPLES = 12
CLASSES = ("ship", "cat", "dog")
TRUE = np.arange(SAMPLES) * 2 % 3
NODES = ("vgg", "resnet", "vit", "mlp")

# Each network is wrong in a quarter of the samples, and no two are wrong in the same one.
GIVEN = np.array([np.where(np.arange(SAMPLES) % 4 == n, (TRUE + 1) % 3, TRUE) for n in range(4)])
OUTPUTS = np.round(np.eye(3)[GIVEN] * 0.7 + 0.1, 4)
"""Probabilities, shape (nodes, samples, classes)."""

Writer = Callable[[Path], list[str]]


def _write(path: Path, rows: Iterable[Iterable[object]], mark: str = ",") -> str:
    text = io.StringIO()
    csv.writer(text, delimiter=mark).writerows(rows)
    path.write_text(text.getvalue(), encoding="utf-8")
    return str(path)


def _one_stacked_array_and_one_hot_labels(folder: Path) -> list[str]:
    np.save(folder / "all.npy", OUTPUTS.astype(np.float32))
    np.save(folder / "truth.npy", np.eye(3)[TRUE])
    return ["--outputs", str(folder / "all.npy"), "--labels", str(folder / "truth.npy")]


def _arrays_with_names_in_one_file(folder: Path) -> list[str]:
    arrays = dict(zip(NODES, np.log(OUTPUTS), strict=True))
    np.savez(folder / "run.npz", **arrays, y_true=TRUE, allow_pickle=False)
    return ["--outputs", str(folder / "run.npz")]


def _labels_beside_the_arrays_of_a_folder(folder: Path) -> list[str]:
    for name, array in zip(NODES, OUTPUTS, strict=True):
        np.save(folder / f"{name}.npy", array)
    np.save(folder / "labels.npy", np.array(CLASSES)[TRUE])
    return ["--outputs", str(folder), "--classes", ",".join(CLASSES)]


def _a_table_for_each_node_in_orders_of_their_own(folder: Path) -> list[str]:
    """Write a table for each node; the tables list classes and samples in different orders.

    ``poqi evaluate`` must align the classes and samples of the tables by name.
    """
    files = []
    for node, name in enumerate(NODES):
        columns = np.roll(np.arange(3), node)
        rows = [[f"{s:03}.png", *OUTPUTS[node, s, columns]] for s in range(SAMPLES)]
        header = ["filename", *(CLASSES[column] for column in columns)]
        files.append(_write(folder / f"{name}.csv", [header, *rows[node:], *rows[:node]]))
    rows = [[f"{s:03}.png", CLASSES[TRUE[s]]] for s in reversed(range(SAMPLES))]
    labels = _write(folder / "test set.csv", [["image", "animal"], *rows])
    return ["--outputs", *files, "--labels", labels]


def _what_a_german_spreadsheet_saves(folder: Path) -> list[str]:
    for name, array in zip(NODES, OUTPUTS, strict=True):
        lines = ["ship;cat;dog;label"]
        for row, true in zip(array, TRUE, strict=True):
            cells = [*(str(value).replace(".", ",") for value in row), CLASSES[true]]
            lines.append(";".join(cells))
        text = "\r\n".join(lines) + "\r\n;;;\r\n"
        (folder / f"{name}.csv").write_text(text, encoding="utf-8-sig")
    return ["--outputs", str(folder)]


def _text_of_numpy_without_a_header(folder: Path) -> list[str]:
    for name, array in zip(NODES, OUTPUTS, strict=True):
        np.savetxt(folder / f"{name}.csv", array, delimiter=",")
    np.savetxt(folder / "y.csv", TRUE, fmt="%d")
    return ["--outputs", str(folder)]


def _parquet_with_lists(folder: Path) -> list[str]:
    pyarrow = pytest.importorskip("pyarrow")
    parquet = pytest.importorskip("pyarrow.parquet")
    for name, array in zip(NODES, OUTPUTS, strict=True):
        table = pyarrow.table({"label": TRUE, "logits": np.log(array).tolist()})
        parquet.write_table(table, folder / f"{name}.parquet")
    return ["--outputs", str(folder)]


WRITERS: tuple[Writer, ...] = (
    _one_stacked_array_and_one_hot_labels,
    _arrays_with_names_in_one_file,
    _labels_beside_the_arrays_of_a_folder,
    _a_table_for_each_node_in_orders_of_their_own,
    _what_a_german_spreadsheet_saves,
    _text_of_numpy_without_a_header,
    _parquet_with_lists,
)


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("write", WRITERS, ids=lambda write: write.__name__.strip("_"))
def test_every_format_gives_the_same_answer(
    write: Writer, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["evaluate", *write(tmp_path), "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    assert (result["samples"], result["classes"]) == (SAMPLES, 3)
    assert result["accuracy"]["nodes"] == [0.75] * 4
    assert result["accuracy"]["poqi"] == 1
    assert result["warnings"] == []


@pytest.mark.slow
def test_without_labels_the_agreed_ones_are_saved_with_their_names(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = _a_table_for_each_node_in_orders_of_their_own(tmp_path)[:-2]
    agreed = tmp_path / "agreed.csv"
    command = ["evaluate", *options, "--save-labels", str(agreed)]
    assert main(command) == 0
    page = capsys.readouterr().out
    assert "there are no true labels" in page
    assert "accuracy" not in page
    with agreed.open(encoding="utf-8") as stream:
        rows = list(csv.DictReader(stream))
    assert [row["agreed_label"] for row in rows] == [CLASSES[label] for label in TRUE]
    assert [*rows[3].items()] == [
        ("filename", "003.png"),  # The column has the same name in the outputs.
        ("agreed_label", "ship"),
        ("decided_by", "consensus"),
        ("sample", "003.png"),
        ("support", "3"),
        ("tied", "False"),
        ("holds_if_one_lies", "False"),
        ("liars_withstood", "0"),
        ("overruled", "False"),
    ]
    assert main([*command, "--json"]) == 0, "its own table is replaced"
    result = json.loads(capsys.readouterr().out)
    assert result["accuracy"] is result["labels"] is None


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("name", ["agreed.csv", "agreed.parquet"])
def test_arrays_get_names_and_tables_their_format(name: str, tmp_path: Path) -> None:
    np.save(tmp_path / "all.npy", OUTPUTS)
    pictures = [f"{sample}.png" for sample in range(SAMPLES)]
    (tmp_path / "pictures.txt").write_text("\n".join(pictures))
    command = ["evaluate", "--outputs", str(tmp_path / "all.npy"), "--classes", ",".join(CLASSES)]
    command += ["--sample-names", str(tmp_path / "pictures.txt")]
    for _ in range(2):  # The second time it replaces its own table.
        assert main([*command, "--save-labels", str(tmp_path / name)]) == 0
    read = pd.read_csv if name.endswith("csv") else pd.read_parquet
    table = read(tmp_path / name)
    assert table["sample"].tolist() == pictures
    assert table["agreed_label"].tolist() == [CLASSES[label] for label in TRUE]


@pytest.mark.slow  # Simulates nodes.
def test_names_of_classes_can_be_in_a_file_a_line_each(tmp_path: Path) -> None:
    np.save(tmp_path / "all.npy", OUTPUTS)
    names = ["ship, sailing", "cat", 'dog "Rex"', *(f"class {number}" for number in range(300))]
    (tmp_path / "classes.txt").write_text('"ship, sailing"\ncat\ndog "Rex"\n\n', encoding="utf-8")
    command = ["evaluate", "--outputs", str(tmp_path / "all.npy")]
    command += ["--save-labels", str(tmp_path / "agreed.csv"), "--classes"]
    assert main([*command, str(tmp_path / "classes.txt")]) == 0
    agreed = pd.read_csv(tmp_path / "agreed.csv")["agreed_label"]
    assert agreed.tolist() == [names[label] for label in TRUE]
    assert main([*command, ",".join(names)]) == 2, "a long list is not the name of a file"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["names.txt", "names.csv"])
def test_a_name_of_a_sample_is_a_whole_line(name: str, tmp_path: Path) -> None:
    np.save(tmp_path / "all.npy", OUTPUTS)
    photos = pd.Series([f"photo {sample}" for sample in range(SAMPLES)], name="file")
    photos.to_csv(tmp_path / name, index=False, header=name.endswith("csv"))
    command = ["evaluate", "--outputs", str(tmp_path / "all.npy")]
    command += ["--sample-names", str(tmp_path / name), "--save-labels", str(tmp_path / "a.csv")]
    assert main(command) == 0
    assert pd.read_csv(tmp_path / "a.csv")["sample"].tolist() == photos.tolist()


@pytest.mark.slow
def test_the_name_of_a_column_can_begin_with_an_equals_sign(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for node, array in enumerate(OUTPUTS):
        frame = pd.DataFrame(array, columns=CLASSES).assign(**{"=truth": TRUE})
        frame.to_csv(tmp_path / f"m{node}.csv", index=False)
    assert main(["evaluate", "--outputs", str(tmp_path), "--label-col", "=truth", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"]["nodes"] == [0.75] * 4


@pytest.mark.slow
def test_control_characters_in_names_do_not_reach_the_terminal(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    names = ["\x1b[31mred", "\u202eturned", "two\nlines"]
    for node, array in enumerate(OUTPUTS):
        pd.DataFrame(array, columns=names).to_csv(tmp_path / f"m\x07{node}.csv", index=False)
    command = [
        "evaluate",
        "--outputs",
        str(tmp_path),
        "--save-labels",
        str(tmp_path / "-agreed.csv"),
    ]
    assert main(command) == 0
    shown = capsys.readouterr()
    for name in (*names, "\x07"):
        assert name not in shown.out + shown.err
    assert "two\\nlines" in shown.out
    assert {*pd.read_csv(tmp_path / "-agreed.csv")["agreed_label"]} == {*names}, "as they are"


@pytest.mark.slow
def test_a_report_says_what_the_columns_were_taken_for(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for node, array in enumerate(OUTPUTS):
        rows = [[s + 1, GIVEN[node, s], *array[s]] for s in range(SAMPLES)]
        _write(tmp_path / f"m{node}.csv", [["ImageId", "predict", *CLASSES], *rows])
    assert main(["evaluate", "--outputs", str(tmp_path)]) == 0
    printed = " ".join(capsys.readouterr().out.split())
    assert "classes: ship, cat, dog; names of the samples: ImageId; not used: predict;" in printed
    two = ["--usecols", "ship,cat", "--kind", "probabilities"]
    assert main(["evaluate", "--outputs", str(tmp_path), *two, "--json"]) == 0
    columns = json.loads(capsys.readouterr().out)["columns"]
    assert [name for name, role in columns.items() if role == "class"] == ["ship", "cat"]


@pytest.mark.slow
def test_labels_beside_the_folder_of_the_outputs_are_found(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "outputs").mkdir()
    for name, array in zip(NODES, OUTPUTS, strict=True):
        np.save(tmp_path / "outputs" / f"{name}.npy", array)
    np.save(tmp_path / "labels.npy", TRUE)
    assert main(["evaluate", "--outputs", str(tmp_path / "outputs")]) == 0
    assert "true labels: labels.npy" in capsys.readouterr().out
    np.save(tmp_path / "labels.npy", TRUE[1:])
    assert main(["evaluate", "--outputs", str(tmp_path / "outputs")]) == 0
    assert "true labels: none" in capsys.readouterr().out, "they are of something else"


@pytest.mark.slow
def test_a_sample_without_an_agreed_label_has_none_in_the_table(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Only four of seven nodes agree about the second sample, and a quorum is five nodes."""
    np.save(tmp_path / "all.npy", np.eye(3)[[[0, 1, 2]] * 4 + [[0, 2, 2]] * 3])
    assert main(["evaluate", "--outputs", str(tmp_path / "all.npy"), "--save-labels", "-"]) == 0
    shown = capsys.readouterr()
    assert shown.out == (
        "sample,agreed_label,decided_by,support,tied,holds_if_one_lies,liars_withstood,overruled\n"
        "0,0,consensus,7,False,False,0,False\n1,,undecided,0,False,False,0,False\n"
        "2,2,consensus,7,False,False,0,False\n"
    )
    assert "7 nodes" in shown.err


def test_an_empty_column_is_no_label(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "a.csv").write_text("cat,dog\n0.1,0.9\n0.3,0.7\n", encoding="utf-8")
    (tmp_path / "b.csv").write_text("cat,dog\n0.1,\n0.3,\n", encoding="utf-8")
    assert main(["evaluate", "--outputs", str(tmp_path)]) == 2
    assert "b.csv has NaN or infinity in 2 of its rows" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("cat,dog\n0.1,0.9\n0.3,O.7\n", "has 'O.7' in row 1 of the column 'dog'"),
        ("cat,dog\n0.1,0.9\n0.3\n", "has 1 cell in row 1, but there are 2 columns"),
        ("cat,dog\n0.1,0.9\n0.3,\n", "has NaN or infinity in 1 of its rows, first in row 1"),
        ("cat,cat\n0.1,0.9\n", "has several columns with the same name; rename all but one"),
        ("cat,dog\n", "has no rows"),
        ("", "has no rows"),
        ("id,cat,dog\n7,0.1,0.9\n7,0.3,0.7\n", "has several rows for one id"),
        ("cat,dog,label\n0.1,0.9,dog\n0.3,0.7,dgo\n0.2,0.8,dog\n", "has the label 'dgo' in row 1"),
    ],
)
def test_a_fault_in_a_table_is_told_with_its_place(
    text: str, complaint: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "net.csv").write_text(text, encoding="utf-8")
    assert main(["evaluate", "--outputs", str(tmp_path / "net.csv")]) == 2
    printed = capsys.readouterr().err
    assert "net.csv" in printed
    assert complaint in printed
    assert printed.count("\n") == 1


def test_a_missing_package_is_named_with_its_extra(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    (tmp_path / "net.parquet").write_bytes(b"PAR1")
    assert main(["evaluate", "--outputs", str(tmp_path / "net.parquet")]) == 2
    assert 'pip install "pyarrow' in capsys.readouterr().err


def test_samples_and_nodes_that_changed_places_are_noticed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    np.save(tmp_path / "all.npy", np.zeros((200, 4, 3)))
    assert main(["evaluate", "--outputs", str(tmp_path / "all.npy")]) == 2
    assert "would be 200 nodes for 4 samples" in capsys.readouterr().err


def test_files_of_one_name_are_told_apart_by_their_folders(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for seed, array in zip(("seed1", "seed2"), OUTPUTS, strict=False):
        (tmp_path / seed).mkdir()
        np.save(tmp_path / seed / "predictions.npy", array)
    files = [str(tmp_path / seed / "predictions.npy") for seed in ("seed2", "seed1")]
    assert main(["evaluate", "--outputs", *files, "--json"]) == 0
    names = [output["name"] for output in json.loads(capsys.readouterr().out)["outputs"]]
    assert names == ["seed2/predictions", "seed1/predictions"]


def test_other_formats_beside_numpy_files_are_reported_as_no_nodes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    np.save(tmp_path / "vgg.npy", OUTPUTS[0])
    (tmp_path / "history.csv").write_text("epoch,loss\n1,2.3\n", encoding="utf-8")
    assert main(["evaluate", "--outputs", str(tmp_path)]) == 0
    assert "files left out: history.csv" in capsys.readouterr().out


def test_labels_of_networks_are_not_taken_for_their_outputs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """An array with one column of labels per network could be mistaken for scores per class."""
    np.save(tmp_path / "three nodes.npy", [[7, 7, 7], [3, 3, 5], [0, 0, 1], [9, 9, 9], [2, 2, 2]])
    assert main(["evaluate", "--outputs", str(tmp_path)]) == 2
    assert "its whole numbers can be votes" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("named", [True, False])
def test_a_pattern_of_the_shell_can_match_the_labels_too(
    named: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _a_table_for_each_node_in_orders_of_their_own(tmp_path)
    files = sorted(map(str, tmp_path.glob("*.csv")))
    labels = ["--labels", str(tmp_path / "test set.csv")] if named else []
    assert main(["evaluate", "--outputs", *files, *labels, "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    assert [output["name"] for output in result["outputs"]] == sorted(NODES)
    assert result["accuracy"]["poqi"] == 1

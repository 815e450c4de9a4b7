"""Forms in which people publish answers: each is read right, or asked about."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi

PETS = ["cat", "dog", "dog"] * 10
WORKERS = ("ann", "bob", "eve", "joe")


def written(path: Path, *lines: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(lines))
    return path


@pytest.mark.slow
def test_a_header_can_name_last_columns_that_the_rows_lack(tmp_path: Path) -> None:
    rows = (f"t{n},{name},{pet},{n + 9}.5" for n, pet in enumerate(PETS) for name in WORKERS)
    result = poqi.agree(written(tmp_path / "a.csv", "task,worker,label,time,ok,reject", *rows))
    assert result.nodes == WORKERS
    assert result.answers.tolist() == PETS


@pytest.mark.parametrize("first", [",1,1,1", ",,0,1"])
def test_a_first_row_that_begins_with_no_answer_is_a_sample(tmp_path: Path, first: str) -> None:
    result = poqi.agree(written(tmp_path / "a.csv", first, *["0,,0,0", ",1,1,1", "1,1,,1"] * 9))
    assert len(result.nodes) == 4
    assert [*map(str, result.answers[1:])] == [*"011" * 9]


@pytest.mark.filterwarnings("ignore:.* has only one model")
def test_scores_of_one_model_among_fields_that_repeat_are_asked_about() -> None:
    sure = np.linspace(0.1, 0.9, len(PETS))
    table = pd.DataFrame({"p_cat": sure, "p_dog": 1 - sure})
    assert len(poqi.agree(table).nodes) == 1
    with pytest.raises(ValueError, match="seems to have only one model"):
        poqi.agree(table.assign(said=["a,b", "b,b"] * 15, by=["x,y", "y,z", "x,z"] * 10))


@pytest.mark.slow
def test_columns_that_never_agree_are_asked_about() -> None:
    rows = [(name, 100 + n, n % 2) for n in range(10) for name in WORKERS]
    with pytest.raises(ValueError, match="may have a row for each answer"):
        poqi.agree(pd.DataFrame(rows))
    with pytest.raises(ValueError, match="hardly ever give the same answer"):
        poqi.agree(pd.DataFrame(rows * 2))
    assert (
        poqi.agree(pd.DataFrame(rows), model=0, sample=1, answer=2).answers.tolist() == [0, 1] * 5
    )


def test_models_that_share_no_sample_are_asked_about() -> None:
    rows = [(f"{n}{name}", name, pet) for n, pet in enumerate(PETS) for name in WORKERS]
    with pytest.raises(ValueError, match="hardly ever answer the same sample"):
        poqi.agree(pd.DataFrame(rows, columns=["task", "worker", "label"]), model="worker")


@pytest.mark.slow
def test_records_with_the_same_labels_for_all_models_are_asked_about() -> None:
    records = {
        name: [
            {"id": f"q{n}", "label": pet, "said": [{"text": f"{name} sees {n}"}]}
            for n, pet in enumerate(PETS)
        ]
        for name in WORKERS
    }
    with pytest.raises(ValueError, match="which may be the true labels"):
        poqi.agree(records)


def test_votes_can_be_listed_in_a_cell_beside_their_models(tmp_path: Path) -> None:
    records = {
        "q1": {"said": "a,a,b", "by": "ann,bob,eve"},
        "q2": {"said": "b, b,,a", "by": "eve,joe,bob,ann"},
    }
    path = written(tmp_path / "a.json", json.dumps(records))
    result = poqi.agree(path, answer="{sample}/said", model="{sample}/by", split=",")
    assert (result.nodes, result.answers.tolist()) == (WORKERS, ["a", "b"])
    assert result.cast.tolist() == [3, 3]
    table = pd.DataFrame(records.values())
    assert poqi.agree(table, answer="said", split=",").answers.tolist() == ["a", "b"]
    with pytest.raises(ValueError, match="3 answers in row 0, but 1 model,"):
        poqi.agree(table.assign(by="ann"), answer="said", model="by", split=",")


def test_an_advised_encoding_reads_any_bytes(tmp_path: Path) -> None:
    path = tmp_path / "a.csv"
    path.write_bytes(b"text,m1,m2,m3\nx\x81\xd9,cat,cat,dog\ny,dog,dog,dog\n")
    with pytest.raises(ValueError, match="latin-1"):
        poqi.agree(path, answer="m{model}")
    assert poqi.agree(path, answer="m{model}", encoding="latin-1").answers.tolist() == PETS[:2]


@pytest.mark.slow
def test_tables_further_down_are_found_by_the_advised_pattern(tmp_path: Path) -> None:
    for name in WORKERS:
        written(tmp_path / name / "plain" / "result.csv", "prediction", *PETS)
    with pytest.raises(ValueError, match="only further down") as refusal:
        poqi.agree(tmp_path)
    (pattern,) = re.findall(r"glob\('(.*)'\)", str(refusal.value))
    files = sorted(tmp_path.glob(str(Path(pattern).relative_to(tmp_path))))
    assert poqi.agree(files).nodes == tuple(f"{name}/plain/result" for name in WORKERS)


@pytest.mark.slow
@pytest.mark.parametrize("convert", [list, pd.DataFrame])
def test_detections_in_python_can_have_a_row_for_each_box(tmp_path: Path, convert: type) -> None:
    rows = [
        {"image_id": picture, "bbox": [left, 0, 10, 10], "score": 0.9, "category_id": 1}
        for picture, left in ((5, 0), (5, 50), (7, 20))
    ]
    found = {"ann": rows, "bob": rows, "eve": rows, "joe": rows[1:]}
    for name, own in found.items():
        written(tmp_path / f"{name}.json", json.dumps(own))
    models = {name: convert(own) for name, own in found.items()}
    with pytest.raises(ValueError, match="kind='boxes'"):
        poqi.agree(models)
    assert str(poqi.agree(models, kind="boxes")) == str(poqi.agree(tmp_path, kind="boxes"))


def test_scores_of_networks_that_never_agree_are_read(tmp_path: Path) -> None:
    vectors = np.full((2, 40, 3), 0.1)
    vectors[0, :, 0] = vectors[1, :, 2] = 0.8
    np.savez(tmp_path / "untrained.npz", vectors=vectors)
    assert poqi.agree(tmp_path / "untrained.npz").predictions.tolist() == [[0] * 40, [2] * 40]

"""A result among the inputs never votes unasked, and only a result that is not read is replaced.

Tests of :mod:`poqi_common.result_files` and :mod:`poqi_ensembles.reading.own_results`.
"""

import json
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from poqi_common.file_kinds import MARK
from poqi_common.result_files import is_result
from tests.ensembles.helpers.read_files import models_in, refusal_of, report_on, vote_on

MODELS = [*"abcd"]


@pytest.fixture(autouse=True)
def _votes(tmp_path, monkeypatch):
    (tmp_path / "runs").mkdir()
    monkeypatch.chdir(tmp_path / "runs")
    random, true = np.random.default_rng(0), np.arange(40) % 3
    for name in MODELS:
        said = np.where(random.random(40) < 0.8, true, random.integers(3, size=40))
        table = {"id": [f"q{row}" for row in range(40)], "prediction": said, "truth": true}
        pd.DataFrame(table).to_csv(f"{name}.csv", index=False)


def everything():
    return sorted(map(str, Path().iterdir()))


@pytest.mark.parametrize(
    "command",
    [
        *(
            f"evaluate --save-labels out.{ending}"
            for ending in ("csv", "tsv", "json", "jsonl", "parquet", "npy", "npz", "svg", "dump")
        ),
        "evaluate --save-labels labels.npy",
        "evaluate --html out.html",
        "evaluate --profile paper --explain 0 --trace out.json",
        "evaluate --schema sample=id answer=prediction --save-labels out.csv",
        "evaluate --schema sample=id number=prediction --save-labels out.csv",
        "experiment --methods mean --liars 0 --workers 1 --save out.csv",
    ],
)
@pytest.mark.slow
def test_a_command_replaces_its_result_which_changes_no_vote(command):
    before = report_on(".")
    for _ in range(2):
        assert main([*command.split(), "--outputs", *everything()]) == 0
    schema = "--schema", "answer=prediction", "truth=truth"
    for given in ["."], everything(), [".", *schema, "files={model}.*"]:
        report = report_on(*given)
        assert (models_in(report), report["accuracy"]) == (MODELS, before["accuracy"])
        assert report["input"]["files_not_used"] == command.split()[-1:]


@pytest.mark.slow
def test_a_printed_report_is_a_result_also_while_it_is_empty(capfd):
    assert is_result(Path("/dev/stdout"))
    Path("out.json").write_text(json.dumps(report_on(".")))
    warnings = report_on(*everything())["warnings"]
    assert warnings == ["out.json is left out: PoQI has written it as a result"]
    Path("out.json").write_text("")
    assert not is_result(Path("out.json"))


@pytest.mark.parametrize("place", ["out.csv", "a/out.csv", "results/out.csv"])
@pytest.mark.slow
def test_a_result_can_be_among_the_folders_of_models(place):
    Path("results").mkdir()
    for name in MODELS:
        Path(name).mkdir()
        shutil.move(f"{name}.csv", f"{name}/part.csv")
    report_on(".", "--save-labels", place)
    report = report_on(".", "--save-labels", place)
    empty = [] if place.startswith("results/") else ["results"]
    assert (models_in(report), report["input"]["files_not_used"]) == (MODELS, [place, *empty])


@pytest.mark.parametrize("form", ["csv", "json", "parquet"])
def test_a_model_that_quotes_a_mark_is_no_result(form):
    table = pd.read_csv("a.csv").assign(reply=MARK, remark="agreed_label,decided_by")
    getattr(table, f"to_{form}")(f"e.{form}")
    assert "also reads" in refusal_of(*everything(), "--save-labels", f"e.{form}")


@pytest.mark.slow
def test_a_result_that_the_user_selects_votes_and_is_not_replaced():
    vote = vote_on(".")
    for name in "x.csv", "w.npy", "z.npy":
        vote.save(name)
    assert models_in(report_on(".", "--nodes", "a,b,w")) == [*"abw"]
    assert vote_on(".", files=["x.csv"], answer=["a", "b", "c"]).nodes == (*"abc",)
    parts = [{"files": "{model}.csv", "ignore": "x.csv", "answer": "prediction"}]
    for part in {"files": "w.npy", "answer": "."}, {"files": "x*", "answer": "agreed_label"}:
        assert len(vote_on(".", schema={"part": [*parts, part]}).nodes) == 5
    assert "w.npy is read as a model" in report_on("w.npy", "z.npy")["warnings"][0]
    assert "also reads" in refusal_of("w.npy", "z.npy", "--save-labels", "z.npy")
    as_truth = "--schema", "labels=z.npy", "--save-labels", "z.npy"
    assert "also reads" in refusal_of(*everything(), *as_truth)


@pytest.mark.slow
def test_a_result_nearby_is_not_taken_for_the_true_labels():
    for name in MODELS:
        pd.read_csv(f"{name}.csv").drop(columns="truth").to_csv(f"{name}.csv", index=False)
    vote_on(".").save("../labels.npy")
    assert report_on(".")["labels"] is None


@pytest.mark.slow
def test_the_picture_of_a_vote_is_no_mask():
    from PIL import Image

    for number, name in enumerate(MODELS):
        Image.fromarray(np.eye(8, k=number, dtype=np.uint8)).save(f"{name}.png")
    vote_on(".").save("out.png")
    assert vote_on(sorted(Path().glob("*.png")), kind="masks").nodes == (*MODELS,)
    pictures = map(str, Path().glob("*.png"))
    assert main(["evaluate", "--kind", "masks", "--exclude", "out", "--outputs", *pictures]) == 0


@pytest.mark.parametrize(
    ("place", "name"),
    [
        *(("out.npy", name) for name in ("out", "out.npy", "o*")),
        *(("old/out.csv", name) for name in ("old", "old/out", "old/out.csv", "out.csv")),
        ("out.svg", "out"),
    ],
)
@pytest.mark.slow
def test_exclude_can_name_a_result(place, name):
    Path("old").mkdir()
    vote_on(".").save(place)
    report = report_on(".", "--exclude", f"{name},d")
    assert (models_in(report), report["warnings"]) == (MODELS[:3], [])


@pytest.mark.slow
def test_exclude_names_only_models_and_unused_files():
    for name in "labels", "y_true":
        np.save(name, np.arange(40) % 3)
    command = ".", "--labels", "y_true.npy", "--exclude"
    assert models_in(report_on(*command, "labels")) == MODELS
    assert "no node called 'y_true'" in refusal_of(*command, "y_true")

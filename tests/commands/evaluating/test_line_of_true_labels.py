"""Every report with the user's true labels says in one line how they have met the samples."""

import json
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import poqi
from poqi.main import main
from tests.ensembles.helpers.read_files import report_on, screen_of
from tests.selection import as_slow

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

MODELS, OUTPUTS = ["ann", "bob", "dan", "eve"], Path("outputs")
IDS, PETS = [f"q{row}" for row in range(12)], ["cat", "dog", "fox"] * 4
LINE = "true labels: gold.csv, column label, by id (9 of 12 samples)"


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    OUTPUTS.mkdir()


def save(answers=None, truth=None):
    for name in MODELS:
        table = pd.DataFrame({"id": IDS, **(answers or {"pred": PETS})})
        table.to_csv(OUTPUTS / f"{name}.csv", index=False)
    pd.DataFrame({"id": IDS, **(truth or {"label": PETS})})[:2:-1].to_csv("gold.csv", index=False)


def run(capsys, *words):
    assert main([*map(str, words)]) == 0
    return capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "evaluate --html a.html",
        *as_slow(
            "evaluate --kind texts --profile paper --html a.html",
            "certify -f 1 --workers 1 --html a.html",
            "robustness --html a.html",
            "experiment --methods median --attacks adaptive --workers 1 --save a.md",
        ),
    ],
)
def test_the_text_the_page_and_the_json_of_a_command(command, capsys):
    save()
    words = [*command.split(), "--outputs", OUTPUTS, "--labels", "gold.csv"]
    text = run(capsys, *words)
    assert (text.splitlines().count(LINE), text.count("true labels: ")) == (1, 1)
    assert LINE in Path(command.split()[-1]).read_text("utf-8")
    assert json.loads(run(capsys, *words, "--json"))["input"]["true_labels"] == {
        "source": "file",
        "path": "gold.csv",
        "columns": ["label"],
        "by": "column",
        "id_columns": ["id"],
        "first_id": 0,
        "matched": 9,
        "samples": 12,
        "unit": "sample",
    }


@pytest.mark.slow
def test_only_the_samples_of_the_report_count():
    save()
    match = report_on(OUTPUTS, "--labels", "gold.csv", "--samples", 5)["input"]["true_labels"]
    assert (match["matched"], match["samples"]) == (2, 5)


@pytest.mark.slow
def test_the_results_of_functions():
    save()
    few = {"methods": "median", "attacks": "adaptive", "workers": 1}
    for result in (
        poqi.evaluate(OUTPUTS, "gold.csv"),
        poqi.certify(OUTPUTS, "gold.csv", workers=1),
        poqi.robustness(OUTPUTS, "gold.csv"),
        poqi.experiment(OUTPUTS, "gold.csv", **few),
        poqi.agree(OUTPUTS, labels="../gold.csv"),
    ):
        assert str(result).splitlines().count(LINE) == 1
        assert LINE in result._repr_html_()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("truth", "line"),
    [
        (PETS, "the argument truth, by position (12 of 12"),
        (dict(zip(IDS[3:], PETS[3:], strict=True)), "the argument truth, by its keys (9 of 12"),
        (pd.Series(PETS, IDS)[::-1], "the argument truth, by its index (12 of 12"),
        (pd.Series(PETS, range(5, 17)), "the argument truth, by position (12 of 12"),
        ("gold", "the outputs, column gold, given with each sample (12 of 12"),
    ],
)
def test_labels_from_python(truth, line):
    frame = pd.DataFrame(dict.fromkeys([*MODELS, "gold"], PETS), IDS)
    result = poqi.evaluate(frame if isinstance(truth, str) else frame[MODELS], truth)
    assert f"true labels: {line} samples)" in str(result).splitlines()


def test_an_index_that_has_lost_against_the_position_is_not_said_to_match():
    frame = pd.DataFrame(dict.fromkeys([*MODELS, "gold"], PETS), range(30, 18, -1))
    truth = pd.Series(PETS, range(19, 31))
    assert poqi.evaluate(frame[MODELS], truth).vote.label_match.by == "position"


@pytest.mark.slow
def test_the_bundled_labels_need_no_line():
    result = poqi.evaluate(samples=3)
    assert (result.vote.label_match, "3 of 3 samples)" in str(result)) == (None, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "columns", "named"),
    [
        ("numbers", {"price": np.arange(12) * 1.5}, "column price"),
        ("multilabel", {"sun": [0, 1] * 6, "fog": [1, 1, 0] * 4}, "columns sun, fog"),
        (
            "votes",
            {pet: [int(pet == one) for one in PETS] for pet in PETS},
            "columns cat, dog, fox",
        ),
    ],
)
def test_numbers_tags_and_one_hot_columns(kind, columns, named):
    save(None if kind == "votes" else columns, columns)
    page = [] if kind == "numbers" else ["--html", "a.html"]
    line = LINE.replace("column label", named)
    assert line in screen_of(OUTPUTS, "--labels", "gold.csv", "--kind", kind, *page)
    assert not page or line in Path("a.html").read_text("utf-8")


@pytest.mark.slow
def test_masks_in_images_and_in_arrays():
    for folder, images in {Path("gold"): 2, **{OUTPUTS / name: 3 for name in MODELS}}.items():
        folder.mkdir()
        for image in range(images):
            Image.fromarray(np.eye(4, dtype=np.uint8)).save(folder / f"{image}.png")
    line = "true labels: gold, by the names of the images (2 of 3 images)"
    assert line in screen_of(OUTPUTS, "--labels", "gold", "--kind", "masks", "--html", "a.html")
    assert line in Path("a.html").read_text("utf-8")
    Path("arrays").mkdir()
    for path in "gold.npy", *(f"arrays/{name}.npy" for name in MODELS):
        np.save(path, np.arange(60).reshape(3, 4, 5) % 3)
    line = "true labels: gold.npy, by position (3 of 3 images)"
    assert line in screen_of(Path("arrays"), "--labels", "gold.npy", "--kind", "masks")


@pytest.mark.slow
def test_boxes():
    boxes = [{"image_id": n, "category_id": 1, "bbox": [9, 9, 5, 5]} for n in (1, 2)]
    coco = {"images": [{"id": n} for n in (1, 2, 3)], "categories": [{"id": 1, "name": "cat"}]}
    Path("gold.json").write_text(json.dumps({**coco, "annotations": boxes}))
    for name in MODELS:
        (OUTPUTS / f"{name}.json").write_text(json.dumps(boxes))
    line = "true labels: gold.json, by the names of the images (2 of 2 images)"
    assert line in screen_of(OUTPUTS, "--labels", "gold.json", "--html", "a.html")
    assert line in Path("a.html").read_text("utf-8")


@pytest.mark.slow
def test_models_that_the_command_runs(capsys, monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path])
    code = (f"def {name}(texts):\n    return [text[:3] for text in texts]\n" for name in MODELS)
    Path("first_words.py").write_text("".join(code))
    texts = [f"{pet} number {row}" for row, pet in enumerate(PETS)]
    pd.DataFrame({"id": IDS, "text": texts, "label": PETS}).to_csv("test.csv", index=False)
    pd.read_csv("test.csv")[["id", "text"]].to_csv("bare.csv", index=False)
    for pet, text in zip(PETS, texts, strict=True):
        Path("texts", pet).mkdir(parents=True, exist_ok=True)
        Path("texts", pet, f"{text}.txt").write_text(text)
    save()
    command = ["evaluate", *(f"--model=first_words:{name}" for name in MODELS), "--inputs"]
    for options, line in (
        ("test.csv", "test.csv, column label, given with each sample (12 of 12 samples)"),
        ("texts", "the subfolders of the inputs, given with each sample (12 of 12 samples)"),
        ("bare.csv --index-col id --labels gold.csv --schema match=id", LINE[13:]),
    ):
        assert f"true labels: {line}" in " ".join(run(capsys, *command, *options.split()).split())

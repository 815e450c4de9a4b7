"""A report counts the true labels whose sample is in no output."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import poqi
from tests.ensembles.helpers.read_files import report_on, screen_of
from tests.selection import as_slow

MODELS, OUTPUTS = ["ann", "bob", "eve", "joe"], Path("outputs")
LINE = "true labels not used: those of 3 samples that no output has"


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    OUTPUTS.mkdir()


def save(answers, truth, lost=3, prefix="q"):
    """Write the true answers, and for each model all but the ``lost`` last answers."""
    answers, truth = (
        pd.DataFrame(one).rename(lambda n: f"{prefix}{n}") for one in (answers, truth)
    )
    for name in MODELS:
        answers[: len(answers) - lost].to_csv(OUTPUTS / f"{name}.csv", index_label="id")
    truth.to_csv("gold.csv", index_label="id")


def save_scores(rows=12, **options):
    labels = np.arange(rows) % 2
    save({"p0": 0.8 - 0.6 * labels, "p1": 0.2 + 0.6 * labels}, {"label": labels}, **options)


def count(*options):
    return report_on(OUTPUTS, "--labels", "gold.csv", *options)["input"]["labels_without_output"]


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["q", *as_slow("")])
def test_a_lost_batch_is_counted_but_not_what_the_user_takes_out(prefix):
    save_scores(prefix=prefix)
    Path("known.csv").write_text(f"id,label\n{prefix}0,0\n{prefix}1,1\n")
    assert count() == 3
    assert count("--samples", 4) == 3
    assert count("--known", "known.csv", "--classes", "0,1") == 3


@pytest.mark.slow
@pytest.mark.parametrize("lost", [0, 3])
def test_rows_that_are_not_even_read_do_not_count(lost):
    save_scores(2100, lost=lost)
    assert count("--samples", 4) == lost


@pytest.mark.slow
def test_neither_does_a_blank_label_or_a_sample_of_one_model():
    save_scores()
    with Path("gold.csv").open("a") as gold, (OUTPUTS / "ann.csv").open("a") as ann:
        gold.write("q12,\n")
        ann.write("q9,0.2,0.8\n")
    assert count() == 2


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("command", ["evaluate", "robustness"])
@pytest.mark.parametrize("lost", [0, 3])
def test_the_report_and_the_page_have_one_line_or_none(command, lost):
    save_scores(lost=lost)
    screen = screen_of(OUTPUTS, "--labels", "gold.csv", "--html", "a.html", command=command)
    assert screen.count("no output has") == bool(lost)
    assert (LINE in screen) == bool(lost)
    assert (LINE.capitalize() in Path("a.html").read_text("utf-8")) == bool(lost)


@pytest.mark.slow
@pytest.mark.parametrize("labels", [[0, 1], ["x", "y"]])
def test_the_keys_of_a_dict_or_a_series_are_counted_once(labels):
    truth = pd.Series([*labels * 3, None], [*"abcdefg"], object)
    votes = dict.fromkeys(MODELS, truth[:3])
    assert LINE in str(poqi.evaluate(votes, truth.to_dict()))
    assert LINE in str(poqi.evaluate(votes, pd.concat([truth, truth])))
    assert "no output has" not in str(poqi.evaluate(votes, truth[:3].set_axis([7, 8, 9])))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "columns"),
    [
        ("numbers", {"price": [*np.arange(12) * 1.5, None]}),
        ("multilabel", {"sun": [*[0, 1] * 6, None], "fog": [*[1, 1, 0] * 4, None]}),
    ],
)
def test_true_numbers_and_tags_are_counted(kind, columns):
    save(columns, columns, lost=4)
    assert LINE in screen_of(OUTPUTS, "--labels", "gold.csv", "--kind", kind, "--samples", 4)
    pd.read_csv("gold.csv")[::-1].to_csv("gold.csv", index=False)
    assert LINE in screen_of(OUTPUTS, "--labels", "gold.csv", "--kind", kind)


def test_true_masks_are_counted_by_image():
    for folder, images in {Path("gold"): 5, **{OUTPUTS / name: 3 for name in MODELS}}.items():
        folder.mkdir()
        for image in range(images):
            Image.fromarray(np.eye(4, dtype=np.uint8)).save(folder / f"{image}.png")
    screen = screen_of(OUTPUTS, "--labels", "gold", "--kind", "masks", "--samples", 1)
    assert "true masks not used: those of 2 images that no output has" in screen


@pytest.mark.slow
def test_true_boxes_are_counted_by_image():
    boxes = [{"image_id": n, "category_id": 1, "bbox": [9, 9, 5, 5]} for n in (1, 2, 3, 3, 4)]
    coco = {"images": [{"id": n} for n in range(1, 7)], "categories": [{"id": 1, "name": "cat"}]}
    Path("gold.json").write_text(json.dumps({**coco, "annotations": boxes}))
    for name in MODELS:
        (OUTPUTS / f"{name}.json").write_text(json.dumps(boxes[:2]))
    given = OUTPUTS, "--labels", "gold.json"
    assert "true boxes counted as missed: those of 2 images" in screen_of(*given)
    assert "true boxes not used: those of 2 images" in screen_of(*given, "--samples", 1)

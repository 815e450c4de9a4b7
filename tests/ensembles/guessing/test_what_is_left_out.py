"""A guess finds the axis of the samples, and names the fields and files that it leaves out.

Tests of :mod:`poqi_ensembles.formats.row_count`, :mod:`poqi_ensembles.guessing.wide`,
:mod:`poqi_ensembles.guessing.axes` and :mod:`poqi_ensembles.reading.models`.
"""

import json

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    models_in,
    offered_for,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

TRUE = np.random.default_rng(0).permutation(60) % 4
LOGITS = np.random.default_rng(1).normal(size=(4, 60, 4)) + 2.5 * np.eye(4)[TRUE]
FORMS = pytest.mark.parametrize("form", ["json", "npz"])


def write(folder, form, fields_of):
    for name, logits in zip("abcd", LOGITS, strict=True):
        fields, path = fields_of(logits), folder / f"{name}.{form}"
        if form == "npz":
            np.savez(path, **fields)
        elif form == "csv":
            pd.DataFrame(fields).to_csv(path, index=False)
        else:
            path.write_text(json.dumps(fields, default=np.ndarray.tolist))
    return folder


def softmax(logits):
    return np.exp(logits) / np.exp(logits).sum(axis=-1, keepdims=True)


@pytest.mark.each_value
@FORMS
@pytest.mark.parametrize("scale", [1, 1 / 15])
@pytest.mark.parametrize("field", ["y_pred", "logits"])
@pytest.mark.slow
def test_a_confusion_matrix_changes_no_vote(form, scale, field, tmp_path):
    def plain(logits):
        return {field: logits if field == "logits" else logits.argmax(axis=1), "y_true": TRUE}

    def metrics(logits):
        matrix = np.bincount(4 * TRUE + logits.argmax(axis=1)).reshape(4, 4) * scale
        return {
            "coarse": matrix[:2, :2],
            "cm": matrix,
            **dict.fromkeys(("recall", "precision", "f1"), matrix.diagonal() / 15),
            **dict.fromkeys(("loss", "val_loss", "lr"), np.linspace(1, 0.1, 90)),
        }

    before = report_on(write(tmp_path, form, plain))
    report = report_on(write(tmp_path, form, lambda logits: metrics(logits) | plain(logits)))
    assert (report["samples"], report["accuracy"]) == (60, before["accuracy"])
    assert report["input"]["fields_not_used"] == [*metrics(LOGITS[0])]


@pytest.mark.slow
@pytest.mark.each_value
@FORMS
@pytest.mark.parametrize(
    "matrix", [[[1, 9], [48, 2]], [[0.6, 0.4], [0, 1]], [[0.6, 0.4], [np.nan, np.nan]]]
)
def test_a_matrix_yields_to_a_list_of_probabilities(form, matrix, tmp_path):
    write(tmp_path, form, lambda own: {"cm": matrix, "prob": softmax(own)[:, 0]})
    assert report_on(tmp_path)["samples"] == 60


@FORMS
@pytest.mark.slow
def test_a_few_scores_stay_scores(form, tmp_path):
    others = {"loss": np.linspace(1, 0.1, 9), "epoch": np.arange(9)}
    write(tmp_path, form, lambda own: {"logits": own[:4], **others})
    assert len(as_guessed(tmp_path).answers) == 4
    write(tmp_path, form, lambda own: {"logits": own[:4], "seen": TRUE})
    assert report_on(tmp_path, "--schema", "scores=logits")["samples"] == 4
    write(tmp_path, form, lambda own: {"logits": own[:5], "seen": TRUE, "classes": [*"wxyz"]})
    report = report_on(tmp_path)
    assert (report["samples"], report["input"]["fields_not_used"]) == (5, ["seen"])


@pytest.mark.parametrize(
    ("size", "diagonal", "samples"),
    [(9, 0, 9), (100, 0, 100), (100, 3.5, 120), (101, 3.5, 101), (101, 9, 120)],
)
@pytest.mark.slow
def test_a_square_yields_only_if_it_is_like_confusions(size, diagonal, samples, tmp_path):
    square = softmax(np.random.default_rng(0).normal(size=(size, size)) + diagonal * np.eye(size))
    write(tmp_path, "npz", lambda own: {"p": square, "y_pred": np.tile(own.argmax(axis=1), 2)})
    assert len(as_guessed(tmp_path).answers) == samples
    assert ("square matrix" in doubt_about(tmp_path)) == (samples == size)


@FORMS
@pytest.mark.parametrize("longer", [TRUE, LOGITS[0]], ids=["labels", "logits"])
@pytest.mark.slow
def test_square_logits_yield_to_nothing(form, longer, tmp_path):
    rows = [TRUE.tolist().index(label) for label in range(4)]  # The diagonal has the best scores.
    write(tmp_path, form, lambda own: {"logits": own[rows], "y_true": TRUE[rows], "train": longer})
    report = report_on(tmp_path)
    assert (report["samples"], report["labelled"], report["warnings"]) == (4, 4, [])


@pytest.mark.slow
def test_a_square_without_both_logits_and_labels_is_doubted(tmp_path):
    half = 0.2 + 0.2 * np.eye(4)[[0, 1, 3, 2]]
    for fields in {"p": half, "y_true": TRUE[:4]}, {"logits": half - 0.3}:
        write(tmp_path, "npz", lambda _, fields=fields: {**fields, "seen": TRUE})
        assert "4 samples, but seen has 60" in refusal_of(tmp_path)


@pytest.mark.slow
def test_a_longer_field_further_down_is_named(tmp_path):
    write(tmp_path, "json", lambda own: {"cm": softmax(own[:4]), "test": {"y_pred": TRUE}})
    assert "4 samples, but test/y_pred has 60 entries" in refusal_of(tmp_path)
    write(tmp_path, "json", lambda own: {"cm": softmax(own[:4]), "test": {"y_pred": TRUE[:4]}})
    assert not report_on(tmp_path)["warnings"]


def under(name, rows):
    return {name.format(number): row for number, row in enumerate(rows)}


@pytest.mark.parametrize(
    ("form", "name", "count"),
    [("json", "val/n{}.JPEG", 60), ("csv", "{}.jpg", 60)],
)
@pytest.mark.slow
def test_logits_under_images_are_read_as_probabilities_are(form, name, count, tmp_path):
    first, second = (
        report_on(write(tmp_path, form, lambda own, scale=scale: under(name, scale(own[:count]))))
        for scale in (np.asarray, softmax)
    )
    assert (first["samples"], first["input"]) == (count, second["input"])


def rounded(seed, classes, hard):
    """Return probabilities of 12 samples, of which only the last are ``hard`` enough to doubt."""
    random = np.random.default_rng(seed)
    said = np.tile(random.permutation(12) % classes, (4, 1))
    said[0, 1] = (said[0, 1] + 1) % classes
    ease = np.repeat([40, 1], [12 - hard, hard])[:, np.newaxis]
    return softmax(random.normal(size=(4, 12, classes)) + ease * np.eye(classes)[said]).round(4)


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("classes", [2, 5])
@pytest.mark.parametrize(
    ("name", "hard", "total"),
    [("{}.png", 0, 1), ("pred/{}.jpg", 6, 1), ("pred_{}", 6, 100), ("{1}{1}", 6, 1)],
)
def test_easy_samples_with_rounded_scores_are_kept(name, hard, total, classes):
    for seed in seed_range(ci=1, soak=100):
        scores = rounded(seed, classes, hard)
        # Some programs write 1 for 1.0.
        rows = [
            [row if seed % 2 or (row % 1).any() else row.astype(int) for row in own]
            for own in total * scores
        ]
        keys = [name.format(*pair) for pair in enumerate("abcdefghijkl")]
        vote = vote_on(
            {
                model: dict(zip(keys, own, strict=True))
                for model, own in zip("abcd", rows, strict=True)
            }
        )
        assert vote.predictions.tolist() == scores.argmax(axis=2).tolist()


@pytest.mark.parametrize(
    ("key", "place", "header"), [("digit", 0, True), ("class", 12, True), ("", 0, False)]
)
@pytest.mark.slow
def test_the_numbers_of_two_classes_are_no_easy_sample(key, place, header, tmp_path):
    for name, own in zip("abcd", rounded(0, 2, 6), strict=True):
        table = pd.DataFrame(under("s{}", own)).assign(weight=3.0)
        table.insert(place, key, [0, 1])
        table.to_csv(tmp_path / f"{name}.csv", index=False, header=header)
    assert report_on(tmp_path)["samples"] == 12


@pytest.mark.slow
def test_logits_can_name_their_classes(tmp_path):
    def named(own):
        return [dict(zip("wxyz", row, strict=True)) for row in own]

    write(tmp_path, "json", lambda own: under("{}.png", named(own)))
    assert report_on(tmp_path)["samples"] == 60
    write(tmp_path, "json", lambda own: under("img_{}", named(own[:3])))
    assert offered_for(tmp_path)[0]["scores"] == "{sample}"
    assert report_on(tmp_path, "--schema", "scores={sample}")["samples"] == 3


@pytest.mark.parametrize("name", ["img_{}", "{}"])
@pytest.mark.slow
def test_under_other_names_the_schema_is_offered(name, tmp_path):
    write(tmp_path, "json", lambda own: under(name, own))
    assert offered_for(tmp_path)[0]["scores"] == "{sample}"
    np.save(tmp_path / "labels.npy", TRUE)
    assert "--schema 'scores={sample}'" in refusal_of(tmp_path)
    assert min(report_on(tmp_path, "--schema", "scores={sample}")["accuracy"]["nodes"]) > 0.8


@pytest.mark.parametrize(
    ("fields_of", "samples"),
    [
        (lambda own: under("logit.c{}", own.T), 60),
        (lambda own: under("{}.png", softmax(own).T), 60),
        (lambda own: {"query": [*under("q{}", own)], **under("{}.png", own.T)}, 60),
        (lambda own: under("c{}", own[:4].T), 4),
        (lambda own: under("class_{}", own[:3].T), 3),
        (lambda own: under("p{}", own[:3].T), 3),
        (lambda own: under("score_of_{}", own[:3].T), 3),
        (lambda own: under("c{}", softmax(own[:3]).T), 3),
        (lambda own: {"id": [*"xyz"], **under("c{}", own[:3].T)}, 3),
    ],
)
@pytest.mark.slow
def test_classes_stay_classes(fields_of, samples, tmp_path):
    report = report_on(write(tmp_path, "csv", fields_of))
    assert (report["samples"], report["warnings"]) == (samples, [])


@pytest.mark.slow
def test_a_model_called_crossval_gets_the_reason_and_the_option(tmp_path):
    write(tmp_path, "npz", lambda own: {"logits": own})
    path = (tmp_path / "d.npz").rename(tmp_path / "d_crossval.npz")
    (warning,) = report_on(tmp_path)["warnings"]
    assert warning.startswith("no vote for d_crossval: a model with crossval in its name may")
    assert warning.endswith("--exclude ''")
    assert warning in refusal_of(path)
    assert models_in(report_on(tmp_path, "--exclude", "")) == [*"abc", "d_crossval"]
    assert not report_on(tmp_path, "--exclude", "d*")["warnings"]


@pytest.mark.parametrize(("kind", "ending"), [("masks", "png"), ("boxes", "json")])
def test_so_does_one_with_masks_or_boxes(kind, ending, tmp_path):
    box = {"image_id": 1, "category_id": 1, "bbox": [9, 9, 5, 5], "score": 0.9}
    for name in "a", "b", "crossval":
        Image.fromarray(np.eye(8, dtype=np.uint8)).save(tmp_path / f"{name}.png")
        (tmp_path / f"{name}.json").write_text(json.dumps([box]))
    _, said = vote_and_warnings(sorted(tmp_path.glob(f"*.{ending}")), kind=kind)
    assert any(one.startswith("no vote for crossval") for one in said)


@pytest.mark.slow
@FORMS
def test_a_field_of_another_length_is_named_with_and_without_a_schema(form, tmp_path):
    write(tmp_path, form, lambda own: {"logits": own, "loss": np.linspace(1, 0.1, 9)})
    assert report_on(tmp_path)["input"]["fields_not_used"] == ["loss"]
    assert report_on(tmp_path, "--schema", "scores=logits")["input"]["fields_not_used"] == ["loss"]


@pytest.mark.slow
def test_easy_samples_are_kept_with_a_decimal_comma(tmp_path):
    scores = rounded(0, 5, 6)
    for name, own in zip("abcd", scores, strict=True):
        pd.DataFrame(under("{}.png", own)).to_csv(tmp_path / f"{name}.csv", sep=";", decimal=",")
    assert vote_on(tmp_path).predictions.tolist() == scores.argmax(axis=2).tolist()

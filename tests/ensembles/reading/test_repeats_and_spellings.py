"""Repeated names of samples, and two spellings of a class, get a warning and change nothing."""

import random
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    refusal_of,
    vote_and_warnings,
    vote_on,
)
from tests.selection import as_slow
from tests.soaking import seed_range

MODELS = ["ann", "bob", "dan", "eve"]
ROWS = np.arange(60)
TRUE = ROWS**2 % 7 % 3


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def votes_of(model):
    return (TRUE + (model == ROWS % 10)) % 3


def save(folder, tables):
    Path(folder).mkdir()
    for name, table in zip(MODELS, tables, strict=True):
        pd.DataFrame(table).to_csv(f"{folder}/{name}.csv", index=False)
    return Path(folder)


SCORES = ["p0", "p1", "p2"]


@pytest.mark.parametrize(
    "options",
    [
        {},
        *as_slow(
            {"kind": "texts"},
            {"schema": {"answer": "pred"}},
            {"schema": {"answer": "pred", "sample": "filename"}},
            {"schema": {"number": "pred", "sample": "filename"}},
            {"schema": {"scores": SCORES}},
            {"schema": {"scores": SCORES, "sample": "filename"}},
        ),
    ],
    ids=str,
)
def test_padded_samples_all_count_and_are_named(options):
    for seed in seed_range(ci=1, soak=30):
        draw, padding = random.Random(seed), seed % 3 * (1 + seed % 7)
        rows = [*ROWS, *range(padding)]
        rows = draw.choice([rows, rows[::2] + rows[1::2], draw.sample(rows, len(rows))])
        tables = [{"filename": [f"im{row}.png" for row in rows]} for _ in MODELS]
        for model, table in enumerate(tables):
            votes = votes_of(model)[rows]
            scores = dict(zip(SCORES, 0.1 + 0.7 * np.eye(3)[votes].T, strict=True))
            table |= scores if "scores" in options.get("schema", ()) else {"pred": votes}
        outputs = save(str(seed), tables)
        said = (
            " ".join(vote_and_warnings(outputs, **options)[1])
            if "schema" in options
            else doubt_about(outputs, **options)
        )
        assert (f"{len(rows)} samples have only 60 different ones" in said) == bool(padding), seed
        vote = as_guessed(outputs, **options)
        assert len(vote.samples or vote.labels) == len(rows)


@pytest.mark.slow
@pytest.mark.parametrize(("column", "count"), [("patient_id", 15), ("fold_id", 5)])
def test_a_patient_with_four_images_keeps_them_and_a_fold_is_no_name(column, count):
    outputs = save("outputs", ({column: ROWS * count // 60, "pred": votes_of(n)} for n in range(4)))
    vote, warnings = vote_and_warnings(outputs, schema={"answer": "pred"})
    assert (len(vote.labels), "names repeat" in "".join(warnings)) == (60, column == "patient_id")


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("schema", [None, {"answer": "pred"}])
@pytest.mark.parametrize(
    ("column", "cells", "are_names"),
    [
        ("true_name", [f"breed{n}" for n in ROWS % 37], False),
        ("name", [f"breed{n}" for n in ROWS % 37], False),
        ("color_name", [f"color{n}" for n in ROWS**2 % 23], False),
        ("batch_idx", ROWS // 4, False),
        ("idx", ROWS % 32, False),
        ("sample_idx", ROWS % 16, False),
        ("idx", ROWS % 55, True),
        ("tweet_id", 10**9 + ROWS % 55, True),
        ("id", [f"q{n}" for n in ROWS // 3], True),
        ("name", [f"{n}.png" for n in ROWS % 50], True),
    ],
)
def test_only_the_names_of_samples_are_said_to_repeat(column, cells, are_names, schema):
    rows = ROWS % 55 if are_names else ROWS  # The last rows of a padded batch are copies.
    votes = ((rows + (model == rows % 20)) % 37 for model in range(4))
    outputs = save("outputs", ({column: cells, "pred": own} for own in votes))
    said = vote_and_warnings(outputs, schema=schema)[1] if schema else [doubt_about(outputs)]
    assert ("names repeat" in "".join(said)) == are_names


def draw_spellings(draw):
    """Return two or three ways to write one name of several words."""
    words = draw.sample(["sea", "lake", "annual", "crop", "über", "b2"], draw.choice([2, 3]))
    marks = draw.sample(["", " ", "_", "-"], draw.choice([2, 3]))
    return [mark.join(map(draw.choice([str.lower, str.title]), words)) for mark in marks]


@pytest.mark.parametrize("form", ["votes", *as_slow("tags", "best scores")])
def test_all_spellings_of_a_class_are_named_and_stay_apart(form):
    for seed in seed_range(ci=2, soak=200):
        spellings, answers = draw_spellings(random.Random(seed)), {}
        for model, name in enumerate(MODELS):
            classes = [spellings[model % len(spellings)], "Forest", "River", "Road", "Town"]
            answers[name] = [
                {
                    "votes": classes[vote],
                    "tags": {classes[vote], "Road"},
                    "best scores": [
                        {"label": classes[vote], "score": 0.7},
                        {"label": classes[3 + row % 2], "score": 0.2},
                    ],
                }[form]
                for row, vote in enumerate(votes_of(model))
            ]
        said = doubt_about(answers) or " ".join(vote_and_warnings(answers)[1])
        assert all(repr(one) in said for one in spellings), seed
        vote = vote_on(answers, classes=[*spellings, "Forest", "River", "Road", "Town"])
        assert form == "tags" or {*spellings} <= {*vote.classes}


@pytest.mark.slow
def test_each_class_with_two_spellings_is_named_also_in_the_true_labels():
    ours = np.array(["SeaLake", "AnnualCrop", "River"])
    outputs = save("outputs", ({"id": ROWS, "pred": ours[votes_of(n)]} for n in range(4)))
    true = np.array(["Sea Lake", "annual_crop", "River"])[TRUE]
    pd.DataFrame({"id": ROWS, "label": true}).to_csv("gold.csv", index=False)
    doubt = refusal_of(outputs, "--labels", "gold.csv")
    assert "'SeaLake' and 'Sea Lake'" in doubt
    assert "'AnnualCrop' and 'annual_crop'" in doubt


@pytest.mark.parametrize(
    ("classes", "are_given"),
    [
        (["C", "C++", "C#"], False),
        (["1-2", "12", "-12"], False),
        (["A", "A-", "A+"], False),
        (["re-cover", "recover", "x"], True),
    ],
)
def test_classes_that_differ_on_purpose_get_no_warning(classes, are_given):
    answers = {name: [classes[one] for one in votes_of(n)] for n, name in enumerate(MODELS)}
    assert not vote_and_warnings(answers, classes=classes if are_given else ())[1]


@pytest.mark.slow
def test_classes_that_each_model_scores_side_by_side_get_no_warning():
    rows = (0.1 + 0.7 * np.eye(3)[votes_of(model)] for model in range(4))
    frames = [pd.DataFrame(own, columns=["re-cover", "recover", "x"]) for own in rows]
    assert not vote_and_warnings(dict(zip(MODELS, frames, strict=True)))[1]

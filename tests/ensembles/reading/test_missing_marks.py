"""A number that may mean "no label" is no class in silence, and the advice on it works."""

import re
import warnings
from ast import literal_eval
from itertools import product
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema, schemas_of
from poqi_runner.errors import DataError
from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import refusal_of, report_on, vote_of_a_certificate
from tests.selection import as_slow

ROWS = np.arange(40)
TRUE = ROWS * 7 % 11 % 4
IS_KNOWN = ROWS % 5 > 0
PLACES = ("file", "table", "column", "list")


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def load(place, labels, answers, **keys):
    """Read answers beside labels; return the true classes, or None, and all that was said."""
    columns = dict(enumerate(answers.T)) if answers.ndim > 1 else {"": answers}
    table = pd.DataFrame({f"pred{name}": cells for name, cells in columns.items()})
    models, truth = dict.fromkeys(MODELS, answers), None
    if place == "file":
        np.save(truth := Path("gold.npy"), labels)
    elif place == "table":
        pd.DataFrame({"label": labels}).to_csv(truth := Path("gold.csv"), index=False)
    elif place == "column":
        table.columns = [name.replace("pred", "p") if name[4:] else name for name in table]
        models = dict.fromkeys(MODELS, table.assign(target=labels))
    else:
        truth = labels.tolist()
    try:
        reading = read(models, ReadRequest(schemas_of(keys), Schema(), truth=truth))
    except DataError as error:
        return None, str(error)
    return reading.truth.values, " ".join(reading.answers.warnings)


@pytest.mark.each_value
@pytest.mark.parametrize(
    ("place", "marks"),
    [("list", [255]), *as_slow(*product(PLACES, ([-100], [99], [-1], [-100, 255])))],
    ids=str,
)
@pytest.mark.parametrize("answers", [TRUE, 0.6 * np.eye(4)[TRUE] + 0.1], ids=["votes", "scores"])
def test_a_mark_is_left_out_or_named_and_the_advice_leaves_it_out(place, marks, answers):
    labels = np.where(IS_KNOWN, TRUE, np.resize(marks, len(ROWS)))
    values, said = load(place, labels, answers)
    if advice := re.search(r"schema=dict\(missing=(.*?)\)", said):
        values, said = load(place, labels, answers, missing=literal_eval(advice[1]))
    assert values.tolist() == np.where(IS_KNOWN, TRUE, -1).tolist()
    assert "missing" not in said


@pytest.mark.parametrize(
    ("answers", "labels", "keys"),
    [
        (TRUE, np.where(IS_KNOWN, TRUE, 5), {}),
        (TRUE, np.where(IS_KNOWN, TRUE, ROWS // 5 + 4), {}),
        (10 * TRUE, np.where(IS_KNOWN, 10 * TRUE, 40), {}),
        (TRUE - 5, TRUE - 5, {}),
        (TRUE, np.where(IS_KNOWN, TRUE, -100), {"classes": [0, 1, 2, 3, -100]}),
        (TRUE.astype(str), np.where(ROWS == 3, -7, TRUE), {"kind": "texts"}),
    ],
    ids=["rare", "many rare", "tens", "negative classes", "named", "one sum"],
)
def test_a_class_that_is_rare_or_named_gets_no_warning(answers, labels, keys):
    values, said = load("table", labels, answers, **keys)
    assert (values.min(), "missing" in said) == (0, False)


@pytest.mark.parametrize("keys", [{}, {"kind": "texts"}])
def test_a_mark_among_words_gets_the_warning(keys):
    words = np.array(["cat", "dog", "fox", "owl"])[TRUE]
    assert "missing=999" in load("table", np.where(IS_KNOWN, words, "999"), words, **keys)[1]


@pytest.mark.slow
def test_the_advice_works_in_a_command_and_in_a_call():
    Path("runs").mkdir()
    for name in MODELS:
        np.save(f"runs/{name}.npy", 0.6 * np.eye(4)[TRUE] + 0.1)
    labels = np.where(IS_KNOWN, TRUE, np.resize([-100, 255], len(ROWS)))
    np.save("labels.npy", labels)
    advice = ["--schema", "missing=-100", "missing=255"]
    assert " ".join(advice) in refusal_of("runs", "--labels", "labels.npy")
    assert " ".join(advice) in refusal_of("runs")  # The file is found nearby.
    assert report_on("runs", *advice)["accuracy"]["nodes"] == [1] * 4
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        vote = vote_of_a_certificate("runs", labels, schema={"missing": [-100.0, 255]})
    assert vote.truth[vote.truth >= 0].tolist() == TRUE[IS_KNOWN].tolist()

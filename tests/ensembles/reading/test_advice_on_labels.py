"""Whoever follows the advice in a refusal of true labels gets the right figure."""

import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import refusal_of, report_on
from tests.selection import as_slow
from tests.soaking import seed_range

OUTPUTS, MODELS = Path("outputs"), ["ann", "bob", "dan", "eve"]
ROWS = np.arange(60)
TRUE = ROWS**2 % 7 % 3


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    OUTPUTS.mkdir()


def save_outputs(form, key, rows, column="pred"):
    for model, name in enumerate(MODELS):
        votes = ((TRUE + (model == ROWS % 10)) % 3)[rows]
        if form == "npz":
            np.savez(OUTPUTS / name, **{"logits": 6.5 * np.eye(3)[votes] - 1, key: rows})
        else:
            pd.DataFrame({key: rows, column: votes}).to_csv(OUTPUTS / f"{name}.csv", index=False)


def accuracy_by(*options):
    return report_on(OUTPUTS, "--labels", *options)["accuracy"]["nodes"]


@pytest.mark.parametrize(
    ("form", "key"), [("npz", "indices"), *as_slow(("npz", "idx"), ("csv", "id"), ("csv", "index"))]
)
def test_beside_shuffled_row_numbers_the_position_has_its_condition_and_the_rest_works(form, key):
    for seed in seed_range(ci=1, soak=30):
        by_ranks = np.argsort(ROWS % (2 + seed % 7), kind="stable")
        rows = np.random.default_rng(seed).permutation(60) if seed % 2 else by_ranks
        save_outputs(form, key, rows)
        np.save("gold.npy", TRUE)
        refusal = refusal_of(OUTPUTS, "--labels", "gold.npy")
        (offer,) = (part for part in refusal.split("; ") if "match=position" in part)
        assert offer.startswith("only if you know that its rows are shuffled")
        np.save("shuffled.npy", TRUE[rows])
        assert accuracy_by("shuffled.npy", "--schema", "match=position") == [0.9] * 4
        field = re.search(r"save it with a field (\w+) of 0, 1, 2", refusal)[1]
        np.savez("gold.npz", **{"labels": TRUE, field: ROWS})
        pd.DataFrame({"label": TRUE, field: ROWS}).to_csv("gold.csv", index=False)
        assert accuracy_by("gold.npz") == accuracy_by("gold.csv") == [0.9] * 4
        assert "or sort the rows of each output" in refusal
        save_outputs(form, key, ROWS)
        assert accuracy_by("gold.npy") == [0.9] * 4


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("column", ["pred", "label"])
@pytest.mark.parametrize(
    "options", ["", "--kind texts", "--kind numbers", "--schema sample=id answer={}"]
)
def test_a_misspelled_column_is_sought_in_the_file_of_labels(column, options):
    save_outputs("csv", "id", ROWS, column)
    table = {"id": ROWS, **{f"note{n}": "x" for n in range(6)}, "Label": TRUE}
    pd.DataFrame(table).to_csv("gold.csv", index=False)
    words = options.format(column).split()
    refusal = refusal_of(OUTPUTS, "--labels", "gold.csv", *words, "--label-col", "label")
    assert re.search("--label-col label: gold.csv has no such column; .* id, .*, Label", refusal)
    if "numbers" not in options and column == "pred":
        assert accuracy_by("gold.csv", *words, "--label-col", "Label") == [0.9] * 4

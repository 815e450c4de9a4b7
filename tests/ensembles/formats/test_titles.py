"""Lines above a header add neither samples nor classes, and no sample is taken for a header."""

import csv
import warnings
from random import Random

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import vote_on
from tests.soaking import seed_range

TITLES = (
    ["Test set"],
    ["Pets"],
    ["Ground truth"],
    ["Test set", " March 2026"],
    ["Exported", "2026-03-01"],
    ["Samples:", "60"],
    ["Dataset name", "pets"],
    ["# written by label.py"],
    ["# version 2", " checked", " final"],
    [],
)
HEADERS = (["image", "label"], ["id", "y_true"], ["photo", "species"], ["Image name", "Class"])


def write(path, rows, random):
    """Write rows as a text file or a workbook; a spreadsheet makes them equally long."""
    if path.suffix == ".xlsx":
        pd.DataFrame([*map(dict, map(enumerate, rows))]).to_excel(path, header=False, index=False)
        return
    if random.random() < 0.5:
        rows = [[*row, *[""] * (len(rows[-1]) - len(row))] for row in rows]
    with path.open("w", newline="") as file:
        csv.writer(file, delimiter=random.choice(",;\t")).writerows(rows)


def measure(ids, labels, gold):
    tables = {name: pd.DataFrame({"image": ids, "pred": labels}) for name in MODELS}
    with warnings.catch_warnings(action="ignore"):
        vote = poqi.evaluate(tables, gold, profile="hardened").vote
    names = np.array(vote.classes or range(vote.truth.max() + 1)).astype(str)
    return sorted(names), names[vote.truth].tolist()


@pytest.mark.slow
@pytest.mark.parametrize("ending", [".csv", ".xlsx"])
def test_titles_above_the_true_labels_add_no_class(ending, tmp_path):
    for seed in seed_range(ci=60 if ending == ".csv" else 10, soak=1_000):
        random = Random(seed)
        classes = random.choice([["cat", "dog", "fox"], ["0", "1", "2"]])
        labels = [*random.sample(classes, 3), *random.choices(classes, k=random.choice([9, 57]))]
        ids = [f"im{row}.jpg" for row in range(len(labels))]
        titles = random.sample(TITLES, random.randint(1, 4))
        rows = [*titles, random.choice(HEADERS), *map(list, zip(ids, labels, strict=True))]
        write(gold := tmp_path / f"gold{ending}", rows, random)
        assert measure(ids, labels, gold) == (classes, labels), (seed, rows[:6])


@pytest.mark.slow_after_first
@pytest.mark.parametrize("above", ["Test set\n\nlabel", "Ground truth\nlabel", "# pets\nspecies"])
def test_a_title_above_a_single_column_adds_no_class(above, tmp_path):
    labels = ["cat", "dog", "dog"] * 10
    (tmp_path / "gold.csv").write_text("\n".join([above, *labels]))
    assert measure([*range(30)], labels, tmp_path / "gold.csv") == (["cat", "dog"], labels)


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("above", ["", "Results,\n"])
@pytest.mark.parametrize("header", [",pred", "who,species", "name,label"])
@pytest.mark.parametrize("first", ["im0,gold", "ann,yak"])
def test_a_first_sample_of_a_rare_class_stays_a_sample(above, header, first, tmp_path):
    keys = [f"im{n}" if "0" in first else "x" * n for n in range(1, 30)]
    for model, name in enumerate(MODELS):
        rows = (f"{key},{['cat', 'dog'][(n + (n == model)) % 2]}" for n, key in enumerate(keys))
        (tmp_path / f"{name}.csv").write_text("\n".join([above + header, first, *rows]))
    vote = vote_on(tmp_path)
    assert (len(vote.labels), {*vote.classes}) == (30, {"cat", "dog", first.split(",")[1]})

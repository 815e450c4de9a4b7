"""Reading changes no name, and the notations of Fortran and WEKA apply only to numbers."""

import csv
import json
import random
import uuid
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.formats.csv import lines_in
from tests.ensembles.helpers.read_files import report_on, vote_on
from tests.selection import as_slow
from tests.soaking import seed_range

OUTPUTS, MODELS = Path("outputs"), ["ann", "bob", "dan", "eve"]
TRUE = np.arange(40) ** 2 % 7 % 3

ALPHABETS = {
    "exponent d": lambda draw: f"{draw.randrange(1000)}d-{draw.randrange(10, 100)}",
    "star": lambda draw: f"*{draw.randrange(1, 90)}",
    "uuid": lambda draw: str(uuid.UUID(int=draw.getrandbits(128))),
    "hash": lambda draw: f"{draw.getrandbits(32):08x}",
    "exponent e": lambda draw: f"{draw.randrange(1, 99)}e{draw.randrange(1, 9)}",
    "zeros": lambda draw: f"{draw.randrange(100):03}",
    "words": lambda draw: f"{draw.choice(['a *', 'tensor', '7D+0', 'nan-'])}{draw.randrange(99)}x",
}


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    OUTPUTS.mkdir()


def draw_names(draw, alphabet, count):
    names = {}
    while len(names) < count:
        names[ALPHABETS[alphabet or draw.choice([*ALPHABETS])](draw)] = None
    return [*names]


def votes_of(model):
    return (TRUE + (np.arange(len(TRUE)) % 10 == model)) % 3


def write(path, rows, mark=","):
    with Path(path).open("w", newline="") as file:
        csv.writer(file, delimiter=mark).writerows(rows)


def saved(outputs, *options):
    """Return the report, and the samples and labels in the file of ``--save-labels``."""
    Path("agreed.csv").unlink(missing_ok=True)
    report = report_on(outputs, "--save-labels", "agreed.csv", *options)
    table = pd.read_csv("agreed.csv", dtype=str, keep_default_na=False)
    return report, [*table.iloc[:, 0]], [*table.iloc[:, 1]]


@pytest.mark.parametrize("alphabet", ["exponent d", "star", *as_slow(*[*ALPHABETS][2:], None)])
def test_drawn_names_come_back_and_meet_those_in_another_format(alphabet):
    for seed in seed_range(ci=1, soak=60):
        draw, folder = random.Random(seed), OUTPUTS / str(seed)
        samples, classes, models = (draw_names(draw, alphabet, n) for n in (len(TRUE), 3, 4))
        true = [classes[one] for one in TRUE]
        given = {name: [classes[one] for one in votes_of(n)] for n, name in enumerate(models)}
        mark, schema = draw.choice(",;\t"), []
        folder.mkdir()
        if seed % 3 == 0:
            for name, own in zip(MODELS, given.values(), strict=True):
                write(folder / f"{name}.csv", [["id", "pred"], *zip(samples, own, strict=True)])
            models = MODELS
        elif seed % 3 == 1:
            rows = zip(samples, *given.values(), strict=True)
            write(folder / "wide.csv", [["id", *models], *rows], mark)
            schema = ["--header", "0"]  # Names such as 007 can be a row of votes too.
        else:
            rows = [(s, m, v) for m in models for s, v in zip(samples, given[m], strict=True)]
            write(folder / "long.csv", [["id", "model", "pred"], *rows], mark)
        records = [{"id": one, "label": label} for one, label in zip(samples, true, strict=True)]
        Path("gold.json").write_text(json.dumps(draw.sample(records, len(records))))
        report, *columns = saved(folder, "--labels", "gold.json", *schema)
        assert columns == [samples, true], seed
        assert [one["name"] for one in report["outputs"]] == models, seed
        assert report["accuracy"]["nodes"] == [0.9] * 4, seed


@pytest.mark.slow
def test_numbers_among_names_keep_their_spelling_and_still_meet():
    samples = ["1.0", "2e+5", "85e-415", "0e-12", "12e-34", "7e999", "-007", "a.png"]
    samples += [f"{number:03}" for number in range(10, 42)]
    classes = np.array(["1.0", "2", "beta"])
    for model, name in enumerate(MODELS):
        rows = zip(samples, classes[votes_of(model)], strict=True)
        write(OUTPUTS / f"{name}.csv", [["id", "pred"], *rows])
    true = zip(["1", "200000", *samples[2:]], np.array(["1", "2", "beta"])[TRUE], strict=True)
    write("gold.csv", [["id", "label"], *[*true][::-1]])
    report, *columns = saved(
        OUTPUTS, "--labels", "gold.csv", "--schema", "answer=pred", "sample=id"
    )
    assert (columns, report["accuracy"]["nodes"]) == ([samples, [*classes[TRUE]]], [0.9] * 4)
    assert saved(OUTPUTS, "--kind", "votes")[1] == samples


def in_fortran(scores):
    return [f"{score:.5E}".replace("E", "D") for score in scores]


def in_weka(scores):
    return [f"{'*' * int(score == max(scores))}{score:g}" for score in scores]


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("mark", ", ")
@pytest.mark.parametrize("has_names", [True, False])
@pytest.mark.parametrize(("spell", "best"), [(in_fortran, 0.8), (in_weka, 0.8), (in_weka, 1)])
def test_scores_in_a_notation_are_numbers_and_the_names_beside_them_stay(
    spell, best, has_names, mark
):
    samples = [f"{row}d-{row + 10}" if row % 2 else f"*{row}" for row in range(len(TRUE))]
    classes = ["12d-34", "*1", "dog"]
    for model, name in enumerate(MODELS):
        rows = [*map(spell, np.where(np.eye(3)[votes_of(model)], best, (1 - best) / 2))]
        if has_names:
            rows = [
                ["id", *classes],
                *([one, *row] for one, row in zip(samples, rows, strict=True)),
            ]
        write(OUTPUTS / f"{name}.csv", rows, mark)
    vote = vote_on(OUTPUTS)
    assert ([*vote.labels], [*vote.classes]) == ([*TRUE], classes * has_names)
    assert not has_names or [*vote.samples] == samples


@pytest.mark.slow
def test_a_class_that_is_best_only_in_late_rows_has_its_star_too():
    true = np.repeat([0, 1, 2], 600)
    for name in MODELS:
        write(OUTPUTS / f"{name}.csv", map(in_weka, np.where(np.eye(3)[true], 0.8, 0.1)))
    assert [*vote_on(OUTPUTS).labels] == [*true]


@pytest.mark.slow
@pytest.mark.parametrize(
    "cell",
    [
        "{{'microarray': {0}, 'tensor': {1}, 'float32(x)': {2}}}",
        "{{'microarray': np.float32({0}), 'tensor': tensor({1}), 'float32(x)': {2}}}",
        "microarray:{0}D+00 tensor:{1}D+00 12d-34:{2}D+00",
    ],
)
def test_classes_inside_cells_keep_their_names(cell):
    for model, name in enumerate(MODELS):
        rows = enumerate(np.where(np.eye(3)[votes_of(model)], 0.8, 0.1))
        cells = ([f"p{row}", cell.format(*scores)] for row, scores in rows)
        write(OUTPUTS / f"{name}.csv", [["id", "scores"], *cells])
    classes = np.array(["microarray", "tensor", "12d-34" if "D" in cell else "float32(x)"])
    vote = vote_on(OUTPUTS)
    assert [vote.classes[label] for label in vote.labels] == [*classes[TRUE]]


@pytest.mark.slow
def test_a_list_of_scores_can_be_in_fortrans_notation():
    for model, name in enumerate(MODELS):
        rows = enumerate(np.where(np.eye(3)[votes_of(model)], 0.8, 0.1))
        cells = ([f"p{row}", f"[{', '.join(in_fortran(scores))}]"] for row, scores in rows)
        write(OUTPUTS / f"{name}.csv", [["id", "scores"], *cells])
    assert [*vote_on(OUTPUTS).labels] == [*TRUE]


def test_only_a_whole_element_of_a_list_marks_a_gap():
    write("votes.csv", [["id", "votes"], *([row, "[null-model,null-model,nan]"] for row in "abc")])
    vote = vote_on("votes.csv", schema={"sample": "id", "answer": "votes", "split": ","})
    assert [*vote.classes] == ["null-model"]


def test_a_list_of_names_loses_only_the_quotes_that_protect_a_name():
    Path("names.txt").write_text('"a, ""b"""\n5"" disk\n')
    assert lines_in(Path("names.txt")) == ['a, "b"', '5"" disk']


@pytest.mark.parametrize("line", ["{},{},{}", '"{},{},{}"', '{},"{},{}"', '"""{}"",{},{}"'])
def test_quotes_that_do_not_protect_cells_stay_inside_a_name(line):
    rows = [("id", "ann", "bob"), ('5" disk', "a", "a"), ("tape", "b", "b")]
    Path("votes.csv").write_text("".join(f"{line.format(*row)}\n" for row in rows))
    vote = vote_on("votes.csv", schema={"sample": "id", "answer": "{model}", "quotes": False})
    assert ([*vote.samples], [*vote.classes]) == (['5" disk', "tape"], ["a", "b"])


def test_a_word_among_true_labels_that_look_like_fractions_is_its_class():
    classes = np.array(["1", "1.5", "beta"])
    for model, name in enumerate(MODELS):
        write(OUTPUTS / f"{name}.csv", [["id", "pred"], *enumerate(classes[votes_of(model)])])
    write("gold.csv", [["id", "label"], *enumerate(classes[TRUE])])
    report = report_on(OUTPUTS, "--labels", "gold.csv", "--schema", "answer=pred", "sample=id")
    assert (report["labelled"], report["accuracy"]["nodes"]) == (len(TRUE), [0.9] * 4)

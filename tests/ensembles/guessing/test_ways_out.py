"""A refused folder says what it holds, and advice about a folder works as it is printed.

Tests of :mod:`poqi_ensembles.guessing.contents`.  All commands run outside the folder.
"""

import glob
import json
import re
import subprocess
from ast import literal_eval
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.guessing import contents
from tests.ensembles.helpers.read_files import refusal_of, report_on, vote_on
from tests.soaking import seed_range

FOLDER = Path("ann's runs [1]")
TRUE = np.random.default_rng(0).permutation(60) % 2
LOGITS = np.random.default_rng(1).normal(size=(4, 60, 2)) + 1.2 * np.eye(2)[TRUE]
VOTES = LOGITS.argmax(axis=2)
ACCURACIES = pytest.approx((VOTES == TRUE).mean(axis=1))
IDS = [f"q{row}" for row in range(60)]


@pytest.fixture(autouse=True)
def _outside_the_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    FOLDER.mkdir()


def write(place, **columns):
    path = FOLDER / place
    path.parent.mkdir(parents=True, exist_ok=True)
    pd.DataFrame(columns).sample(frac=1, random_state=sum(place.encode())).to_csv(path, index=False)
    return str(path)


def predictions(form="{}.csv", votes=VOTES, truth=TRUE, **more):
    columns = {"id": IDS, **({} if truth is None else {"y_true": truth}), **more}
    return [
        write(form.format(name), y_pred=own, **columns)
        for name, own in zip("abcd", votes, strict=True)
    ]


def in_a_shell(text):
    """Return the arguments that a shell makes of a text."""
    ran = subprocess.run(
        ["sh", "-c", f"printf '%s\\0' {text}"], capture_output=True, text=True, check=True
    )
    return ran.stdout.split("\0")[:-1]


def said_about(capsys, *words):
    main(["evaluate", "--profile", "hardened", "--outputs", *map(str, words)])
    return capsys.readouterr().err


def with_metrics():
    predictions("{}_test.csv")
    write("metrics.csv", model=["a", "b"], accuracy=[0.851, 0.833], f1=[0.862, 0.841])
    for name in "abcd":
        write(f"history_{name}.csv", id=[1, 2, 3], note=["x", "y", "z"], loss=[0.7, 0.4, 0.3])


def with_histories():
    predictions("{}/test set.csv")
    for name in "abcd":
        write(f"{name}/history.csv", epoch=[1, 2], loss=[0.7, 0.3])


def further_down():
    predictions("{}/eval/out.csv")


def with_gold():
    predictions(truth=None)
    write("y_gold.csv", y_pred=TRUE, id=IDS)


def with_a_copy():
    predictions()
    write("e.csv", id=IDS, y_true=TRUE, y_pred=TRUE)


def with_crossval():
    predictions()
    (FOLDER / "d.csv").rename(FOLDER / "d_crossval.csv")


def with_wrong_labels():
    predictions(truth=None)
    write("labels.csv", id=IDS, label=TRUE[::-1])
    write("y_true.csv", id=IDS, label=TRUE)


def with_thresholds(truth=TRUE):
    for name, own in zip("abcd", LOGITS, strict=True):
        columns = {
            "prob": 1 / (1 + np.exp(1 + own[:, 0] - own[:, 1])),
            "y_pred": own.argmax(axis=1),
        }
        write(f"{name}.csv", id=IDS, **columns, **({} if truth is None else {"y_true": truth}))


def with_thresholds_and_other_files():
    with_thresholds(None)
    write("../labels.csv", id=IDS, label=TRUE)
    write("confusions.csv", name=["x", "y"], x=[0.5, 0.1], y=[0.2, 0.7])


@pytest.mark.slow
@pytest.mark.parametrize("create", [with_thresholds, with_thresholds_and_other_files])
def test_the_first_offer_gives_the_right_accuracies(create, capsys):
    create()
    offer = re.search(r"^# if the decisions vote.*?\n\n", said_about(capsys, FOLDER), re.M | re.S)
    (FOLDER / "schema.toml").write_text(offer[0])
    assert report_on(FOLDER)["accuracy"]["nodes"] == ACCURACIES


def with_signs():
    predictions(votes=2 * VOTES - 1, truth=2 * TRUE - 1)


def with_fields_as_samples():
    for name, own in zip("abcd", LOGITS, strict=True):
        (FOLDER / f"{name}.json").write_text(json.dumps(dict(zip(IDS, own.tolist(), strict=True))))
    np.save(FOLDER / "labels.npy", TRUE)


@pytest.mark.parametrize(
    ("create", "advice", "option"),
    [
        (with_metrics, "(--outputs .*)", ""),
        (with_histories, "(--outputs .*)", ""),
        (further_down, "(--outputs .*)", ""),
        (with_gold, "(--labels .*)", ""),
        (with_a_copy, "(--exclude .*)", ""),
        (with_crossval, "(--exclude .*)", ""),
        (with_signs, "(--classes.*)", ""),
        (with_fields_as_samples, "(--schema .*)", ""),
    ],
)
@pytest.mark.slow
def test_printed_advice_leads_to_the_right_accuracies(create, advice, option, capsys):
    create()
    said = said_about(capsys, FOLDER)
    printed = re.search(advice, said)
    assert printed, said
    report = report_on(FOLDER, *in_a_shell(f"{option} {printed[1]}"))
    assert (report["labelled"], report["accuracy"]["nodes"]) == (60, ACCURACIES)


@pytest.mark.slow
def test_a_file_that_a_doubt_names_can_be_given_as_the_labels():
    with_wrong_labels()
    (path,) = re.findall(r"other labels in (.*); name .* --labels", refusal_of(FOLDER))
    assert report_on(FOLDER, "--labels", path)["accuracy"]["nodes"] == ACCURACIES


@pytest.mark.slow
def test_each_selection_gives_its_group_and_no_other_file(capsys, monkeypatch, tmp_path_factory):
    monkeypatch.setenv("COLUMNS", "60")
    for seed in seed_range(ci=2, soak=300):
        monkeypatch.chdir(tmp_path_factory.mktemp("drawn"))
        random, groups = np.random.default_rng(seed), {}
        for number in range(20):
            rows = int(random.integers(2, 9))
            start, end = random.choice(["a", "a b", "$a", "a*", "[a]", "deep/a"], 2)
            place = f"x/y/{start}{number}{end[-1] if seed % 2 else f'_{rows}'}.csv"
            groups.setdefault(rows, set()).add(write(place, id=IDS[:rows], y_pred=TRUE[:rows]))
        said = said_about(capsys, FOLDER)
        selected = [{*in_a_shell(one)} for one in re.findall(r"--outputs (.*)", said)]
        longest = [groups[rows] for rows in sorted(groups, reverse=True)[:5]]
        assert selected == [files for files in longest if len(files) > 1]
        assert (f"and {len(groups) - 5} more group" in said) == (len(groups) > 5)


@pytest.mark.slow
def test_all_files_are_accounted_for():
    with_metrics()
    pd.read_csv(FOLDER / "a_test.csv").to_csv(FOLDER / "a_test.tsv", sep="\t", index=False)
    vote_on(VOTES).save(FOLDER / "agreed.npy")
    for name, array in ("labels", TRUE), ("p", LOGITS[0]), ("q", VOTES[0]):
        np.save(FOLDER / name, array)
    for name in "a.pkl", "b.pkl", "LICENSE", ".hidden", "broken.npz":
        (FOLDER / name).write_text("?")
    said = refusal_of(FOLDER)
    for part in (
        "of the models: 4 files of 60 rows: y_pred, id, y_true --outputs",
        f"1 file of 60 rows: an array of floats (60, 2) {FOLDER}/p.npy",
        f"1 file of 60 rows: an array {FOLDER}/q.npy",
        f"1 file written by PoQI: {FOLDER}/agreed.npy",
        f"1 file named like true labels: {FOLDER}/labels.npy",
        f"1 file not readable as a table: {FOLDER}/broken.npz",
        "3 files without a known extension: .pkl (2), none (1)",
    ):
        assert part in said
    assert said.endswith(
        "poqi.evaluate({name: scores}, truth), or poqi.agree for other kinds of answers."
    )


@pytest.mark.slow
def test_the_search_has_limits_and_says_so(monkeypatch):
    first, *_ = predictions("x/y/z/{}.csv")
    monkeypatch.setattr(contents, "_MOST_FILES", 3)
    monkeypatch.setattr(contents, "_MOST_BYTES", 2 * Path(first).stat().st_size)
    assert re.search(r"2 files of 60.* 1 file not opened.* ended after 3 files", refusal_of(FOLDER))


@pytest.mark.slow
def test_python_gets_a_selection_that_it_can_pass():
    with_metrics()
    with pytest.raises(ValueError, match="same fields") as refusal:
        poqi.evaluate(FOLDER)
    pattern, *_ = re.findall(r"sorted\(glob.glob\((.*)\)\)", str(refusal.value))
    files = sorted(glob.glob(literal_eval(pattern)))  # noqa: PTH207
    assert vote_on(files).nodes == tuple(f"{name}_test" for name in "abcd")


@pytest.mark.parametrize(
    "option", ["--nodes e", "--exclude *", "--samples 61", "--labels none.csv", "--schema answer=z"]
)
@pytest.mark.slow
def test_a_wrong_option_gets_no_list_of_files(option):
    predictions()
    assert "yourself" not in refusal_of(FOLDER, *option.split())


def test_two_files_get_the_list_and_one_does_not():
    for count, name in enumerate(["a.pkl", "b.pkl"], 1):
        (FOLDER / name).touch()
        said = refusal_of(FOLDER)
        assert ("yourself" in said, "same fields" in said) == (count == 2, False)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("form", ["csv", "json"])
def test_a_template_shows_the_truth_and_how_a_text_file_is_written(form):
    table = pd.DataFrame({"model": ["a"] * 60, "id": IDS, "y_pred": VOTES[0], "fold": TRUE})
    getattr(table, f"to_{form}")(path := FOLDER / f"all.{form}")
    template = refusal_of(path).partition("Fill in this schema")[2]
    assert 'truth = "FIELD"' in template
    assert ["sep = " in template, "header = " in template] == [form == "csv"] * 2

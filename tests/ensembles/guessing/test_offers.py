"""Each offer has been tried: whoever follows it gets a figure.  What is said of a file is true."""

import json
import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles import load
from poqi_ensembles.guessing import offers
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import schemas_of
from tests.ensembles.helpers.read_files import (
    doubt_about,
    offered_for,
    offers_in,
    report_on,
    screen_of,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

pytestmark = pytest.mark.slow

ROWS = 60
IDS = [f"q{row}" for row in range(ROWS)]
TRUE = np.random.default_rng(0).permutation(ROWS) % 2


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def votes(model):
    return TRUE ^ (np.arange(ROWS) % 10 == model)


def with_threshold(model):
    """Return a table whose decisions differ from its scores, so that PoQI asks."""
    scores = 0.3 * votes(model) + np.random.default_rng(model).uniform(0.01, 0.29, ROWS)
    return pd.DataFrame({"id": IDS, "y_true": TRUE, "prob": scores, "y_pred": votes(model)})


def save_metrics(folder, random):
    runs = pd.DataFrame({"model": ["wide"] * 5 + ["deep"] * 5, "seed": [*range(5)] * 2})
    accuracy = 0.88 + 0.03 * (runs.index // 5) + runs["seed"] / 3001
    runs.assign(acc=accuracy, f1=accuracy - 0.02).to_csv(folder / "repeats.csv", index=False)
    ablation = pd.DataFrame(random.random((4, 4)), columns=["acc", "acc_std", "f1", "f1_std"])
    ablation.assign(variant=[*"pqrs"]).to_csv(folder / "ablation.csv", index=False)


def draw_folder(seed):
    """Save four models with one cause for a question, and one for a stop of some readings."""
    random, folder = np.random.default_rng(seed), Path(f"runs{seed}")
    cause, trouble = seed % 3, random.choice(["none", "metrics", "labels", "gaps", "short"])
    folder.mkdir()
    for model in range(4):
        table = with_threshold(model)
        if cause == 1:
            table = table.drop(columns=["prob", "y_pred"])
            table = table.assign(cat=votes(model), dog=1 - votes(model + 4))
        elif cause == 2:
            table = table.drop(columns="prob")
        if trouble == "labels":
            table["y_true"] = 1 - TRUE
        elif trouble == "gaps" and not model:
            table.iloc[20:, -1] = None
        elif trouble == "short" and not model:
            table = table[:20]
        table.to_csv(folder / f"net{model}.csv", index=False)
    if trouble == "metrics" or cause == 2:
        save_metrics(folder, random)
    return folder


def list_offers(folder, capsys):
    """Return each offer of the command, in the printed order, as the words after ``--outputs``."""
    assert main(["evaluate", "--profile", "hardened", "--outputs", str(folder)]) == 2
    pattern = r"^    --outputs ([^\n]*)|^# [^\n]*: [\d,]+ models?, [^\n]*\n(.*?)\n\n"
    found = []
    for files, schema in re.findall(pattern, capsys.readouterr().err, re.M | re.S):
        (path := Path(f"schema{len(found)}.toml")).write_text(schema)
        found.append(shlex.split(files) or [folder, "--schema", path])
    return found


def test_each_offer_is_read_without_a_stop_and_has_no_silent_voter(capsys):
    followed = 0
    for seed in seed_range(ci=9, soak=300):
        folder = draw_folder(seed)
        for words in list_offers(folder, capsys):
            files = [one for one in words if str(one).endswith(".csv") and "=" not in one]
            screen_of(*words, "--profile", "hardened")
            if not files and "tags" not in words[-1].read_text():
                cast = vote_on(folder, schema=words[-1]).votes
                assert (pd.notna(cast) & (cast != -1)).mean(axis=1).min() > 0.5, seed
            followed += 1
    assert followed > 5


@pytest.mark.parametrize("has_question", [False, True])
def test_the_first_offer_is_the_list_of_the_models(has_question, capsys):
    (folder := Path("runs")).mkdir()
    for model in range(4):
        table = with_threshold(model).drop(columns=[] if has_question else "prob")
        table.to_csv(folder / f"net{model}.csv", index=False)
    save_metrics(folder, np.random.default_rng(0))
    first, *_ = list_offers(folder, capsys)
    assert first[:4] == [f"runs/net{model}.csv" for model in range(4)]
    assert report_on(*first)["accuracy"]["nodes"] == pytest.approx([0.9] * 4)


def test_without_an_offer_the_stop_names_the_cause_and_the_keys():
    tables = {f"net{model}": with_threshold(model) for model in range(4)}
    said = doubt_about(tables | {"net0": tables["net0"][:20]})
    assert not offers_in(said)
    assert "net0 would answer 20 of 60 samples" in said
    assert "'answer': '?'" in said


def test_a_small_crowd_gets_its_offer():
    random = np.random.default_rng(0)
    tasks = {
        task: {f"w{one}": int(votes(one)[row]) for one in random.choice(5, 2, replace=False)}
        for row, task in enumerate(IDS)
    }
    rows = [(task, *vote) for task, own in tasks.items() for vote in own.items()]
    table = pd.DataFrame(rows, columns=["thing", "who", "said"]).assign(
        other=random.integers(3, size=2 * ROWS)
    )
    vote = vote_on(table, schema=offered_for(table)[0])
    assert (len(vote.nodes), len(vote.answers)) == (5, ROWS)


def test_more_voters_than_samples_with_gaps_are_no_small_crowd():
    rows = [(f"q{(k + step) % 4}", f"w{k}", "ab"[k % 2]) for k in range(5) for step in (0, 1)]
    table = pd.DataFrame(rows, columns=["thing", "who", "said"])
    schemas = schemas_of({"sample": "thing", "model": "who", "answer": "said"})
    reading = load.read(table, ReadRequest(schemas=schemas))
    with pytest.raises(ValueError, match="2 of 4 samples"):
        offers.tried(lambda *_: reading, (), (), ())


def test_iterators_get_the_offers_of_lists():
    tables = [with_threshold(model) for model in range(4)]
    records = {f"net{k}": iter(one.to_dict("records")) for k, one in enumerate(tables)}
    expected = offers_in(doubt_about(tables)).keys()
    assert len(expected) == 2
    assert offers_in(doubt_about(iter(tables))).keys() == expected
    assert offers_in(doubt_about(records)).keys() == expected


def test_on_large_tables_the_trials_end_at_the_first_offer(monkeypatch):
    tables = {
        f"net{k}": pd.DataFrame(
            {"id": IDS, "cat": votes(k), "dog": votes(k + 4), "fox": 1 - votes(k)}
        )
        for k in range(4)
    }
    assert len(offers_in(doubt_about(tables))) > 2
    readings, read_tables = [], load.read_tables
    monkeypatch.setattr(offers, "_MOST_CELLS", ROWS)
    monkeypatch.setattr(
        load, "read_tables", lambda *given: readings.append(1) or read_tables(*given)
    )
    assert "Not tried" in doubt_about(tables)
    assert len(readings) == 2


def test_the_reason_why_a_file_is_left_out_is_about_that_file():
    for model, name in enumerate("abc"):
        np.save(f"{name}_preds.npy", votes(model))
        about = {"name": name, "options": {"epochs": model}, "test": {"report": {"f1": 0.9}}}
        Path(f"{name}.json").write_text(json.dumps(about))
    said = [re.findall(r"\w+\.json", one) for one in vote_and_warnings(Path.cwd())[1]]
    assert [{*names} for names in said] == [{"a.json"}, {"b.json"}, {"c.json"}]


def test_a_report_names_no_column_of_plain_arrays():
    for model in range(3):
        np.save(f"net{model}.npy", abs(votes(model) - np.linspace(0.1, 0.4, ROWS)))
    assert "the second of two classes in an array" in screen_of(Path.cwd(), "--profile", "hardened")


def test_true_labels_in_an_unused_column_get_its_option():
    names = np.array(["ash", "elm"])
    for model in range(3):
        second = abs(votes(model) - np.linspace(0.1, 0.4, ROWS))
        columns = {"id": IDS, "species": names[TRUE], "p_ash": 1 - second, "p_elm": second}
        pd.DataFrame(columns).to_csv(f"net{model}.csv", index=False)
    assert "--label-col" in screen_of(Path.cwd(), "--profile", "hardened")
    assert "label_col=" in str(poqi.evaluate(Path.cwd(), profile="hardened"))
    report = report_on(Path.cwd(), "--label-col", "species")
    assert report["accuracy"]["nodes"] == pytest.approx([0.9] * 3)

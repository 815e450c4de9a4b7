"""True labels for only some samples: accuracy is measured on these, and on nothing else."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.ensembles.helpers.read_files import report_on

MODELS = ["ann", "bob", "eve", "joe"]
PETS = np.array(["cat", "dog", "owl"])
KNOWN = [31, 2, 3, 17, 5, 8, 13, 21, 22, 24, 27, 39]
FILES = ["--outputs", "votes.csv", "--labels", "gold.csv"]
NAMES = {
    "texts": [f"q{n}" for n in range(40)],
    "counted": [*range(40)],
    "numbers": [*range(100, 220, 3)],
}


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def written(names: str = "texts") -> pd.DataFrame:
    """Write votes and some of the true labels; return the votes with these beside them."""
    random = np.random.default_rng(0)
    true = random.integers(3, size=40)
    said = np.where(random.random((40, 4)) < 0.7, true[:, None], random.integers(3, size=(40, 4)))
    votes = pd.DataFrame(
        {"task": np.repeat(NAMES[names], 4), "worker": MODELS * 40, "label": PETS[said].ravel()}
    )
    gold = pd.DataFrame({"task": NAMES[names], "truth": PETS[true]}).iloc[KNOWN]
    votes.to_csv("votes.csv", index=False)
    gold.to_csv("gold.csv", index=False)
    return votes.merge(gold, how="left")


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.each_value
@pytest.mark.parametrize("liars", [[], ["--faulty-nodes", "joe"]])
@pytest.mark.parametrize("gaps", ["rows", "cells", "beside"])
@pytest.mark.parametrize("names", NAMES)
def test_accuracy_is_that_of_pandas(
    names: str, gaps: str, liars: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    table = written(names)
    if gaps == "cells":
        table[["task", "truth"]].drop_duplicates().to_csv("gold.csv", index=False)
    if gaps == "beside":
        table.to_csv("votes.csv", index=False)
    files = FILES[:2] if gaps == "beside" else FILES
    assert main(["evaluate", *files, *liars, "--json", "--save-labels", "agreed.csv"]) == 0
    report, known = json.loads(capsys.readouterr().out), table.dropna()
    assert (report["samples"], report["labelled"], report["classes"]) == (40, 12, 3)
    own = (known.label == known.truth).groupby(known.worker).mean()
    assert report["accuracy"]["nodes"] == pytest.approx(own.tolist())
    agreed = pd.read_csv("agreed.csv", index_col=0).iloc[:, 0]
    right = agreed[known.task].to_numpy() == known.truth.to_numpy()
    assert report["accuracy"]["poqi"] == pytest.approx(right.mean())


@pytest.mark.slow
def test_reports_say_how_many_samples_count(capsys: pytest.CaptureFixture[str]) -> None:
    written()
    assert main(["evaluate", *FILES]) == 0
    assert "accuracy is measured on the 12 samples with a true label" in capsys.readouterr().out
    assert main(["evaluate", *FILES, "--samples", "2"]) == 0
    assert "no true label for the 2 samples" in capsys.readouterr().err
    assert main(["robustness", *FILES, "--json"]) == 0
    said = capsys.readouterr()
    assert json.loads(said.out)["samples"] == 12
    assert "only 12 of 40 samples have a true label" in said.err


@pytest.mark.slow
def test_a_certificate_covers_the_samples_with_a_true_label() -> None:
    table = written("counted")
    with pytest.warns(UserWarning, match="only 12 of 40 samples have a true label"):
        found = poqi.certify("votes.csv", "gold.csv")
    assert found.vote is not None
    assert [*found.vote.samples] == sorted(KNOWN)
    assert found.certified.tolist() == poqi.certify(table.dropna(), "truth").certified.tolist()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "gold", "error"),
    [
        ("texts", {"truth": [*PETS] * 4}, "has 12 labels and the outputs have 40 samples"),
        ("texts", {"task": ["q1", *"abcdefghijk"], "truth": [*PETS] * 4}, "has no sample 'q0'"),
        ("counted", {"index": range(12), "truth": [*PETS] * 4}, "has 12 labels"),
        ("counted", {"age": range(0, 24, 2), "truth": [*PETS] * 4}, "has 12 labels"),
    ],
)
def test_labels_that_do_not_name_their_samples_are_refused(
    names: str, gold: dict[str, object], error: str, capsys: pytest.CaptureFixture[str]
) -> None:
    written(names)
    pd.DataFrame(gold).to_csv("gold.csv", index=False)
    assert main(["evaluate", *FILES]) == 2
    assert error in capsys.readouterr().err


@pytest.mark.slow
def test_a_vote_in_python_has_the_truth_that_the_schema_names() -> None:
    table = written()
    wanted = table.truth[::4].fillna("").tolist()
    Path("schema.toml").write_text('labels = "gold.csv"\n')
    for result in (poqi.agree(table, truth="truth"), poqi.agree("votes.csv")):
        assert result.truth is not None
        assert [result.classes[one] if one >= 0 else "" for one in result.truth] == wanted
        result.save("page.html")
        assert "12 samples with a true label" in Path("page.html").read_text(encoding="utf-8")


def test_texts_can_lack_true_answers() -> None:
    texts = {name: ["It is 4.", "It is 5.", "It is 6."] for name in MODELS}
    table = pd.DataFrame(texts | {"gold": ["4", None, "7"]})
    result = poqi.agree(table, answer="{model}", truth="gold", kind="texts")
    assert result.truth is not None
    assert [result.classes[one] if one >= 0 else "" for one in result.truth] == ["4", "", "7"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "said", "figure"), [("tags", [*PETS], "100.00"), ("number", [1.5, 2.5, 3.5], "0")]
)
def test_tags_and_numbers_count_only_where_the_truth_is_known(
    key: str, said: list[object], figure: str, capsys: pytest.CaptureFixture[str]
) -> None:
    table = pd.DataFrame({"id": [*"abc"], "said": said})
    for name in MODELS:
        table.to_csv(f"{name}.csv", index=False)
    table[:2].to_csv("gold.csv", index=False)
    options = ["--labels", "gold.csv", "--schema", "sample=id", f"{key}=said"]
    assert main(["evaluate", "--outputs", *(f"{name}.csv" for name in MODELS), *options]) == 0
    report = " ".join(capsys.readouterr().out.split())
    assert f"on the 2 samples with a true answer agreed {figure} " in report


@pytest.mark.slow
def test_a_header_does_not_stand_in_for_a_missing_row(capsys: pytest.CaptureFixture[str]) -> None:
    votes = written().query("worker == 'ann'")
    votes[["task", "label"]][:-1].to_csv("gold.csv", index=False, header=["task", "pet"])
    assert main(["evaluate", *FILES, "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert (report["labelled"], report["accuracy"]["nodes"][0]) == (39, 1)


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("samples", [3, 100])
@pytest.mark.parametrize("form", ["array", "counted", "shuffled", "named outputs"])
def test_labels_with_one_sample_of_each_class_are_not_the_numbers_of_samples(
    tmp_path: Path, samples: int, form: str
) -> None:
    truth, order = np.roll(np.arange(samples), 1), np.arange(samples)
    for model in "abcd":
        scores = pd.DataFrame(np.eye(samples + 5)[truth])
        if form == "named outputs":
            scores.to_csv(tmp_path / f"{model}.csv", index_label="sample")
        else:
            np.save(tmp_path / f"{model}.npy", scores)
    if form in ("array", "named outputs"):
        np.save(tmp_path / "labels.npy", truth)
    else:
        order = order[::-1] if form == "shuffled" else order
        table = pd.DataFrame({"label": truth[order], "id": order})
        table.to_csv(tmp_path / "labels.csv", index=False)
    assert report_on(tmp_path)["accuracy"]["poqi"] == 1

"""A class that the user names is never read as missing, nor is an answer in PoQI's own files."""

import csv
import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.soaking import scaled

pytestmark = pytest.mark.filterwarnings("ignore")

MARKERS = ["None", "N/A", "NA", "n/a", "missing", "null", "NULL", "nan", "NaN", "#N/A", "<NA>"]
MODELS = ["ann", "bob", "eve", "joe"]


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def drawn(seed: int) -> tuple[list[str], list[str]]:
    """Return classes of which one is spelled like a gap, and a label for each sample."""
    random = np.random.default_rng(seed)
    others = [["mild", "severe"], ["mild"], ["1", "2"]][random.integers(3)]
    classes = [MARKERS[seed % len(MARKERS)], *others]
    shares = random.dirichlet(np.full(len(classes), 9 if "1" in classes else 1))
    labels = [*classes, *random.choice(classes, 30, p=shares).tolist()]
    return random.permutation(classes).tolist(), random.permutation(labels).tolist()


def written(layout: str, labels: list[str]) -> str:
    """Write the votes of four models that are always right, and return the file or folder."""
    names = [f"s{number}" for number in range(len(labels))]
    wide = pd.DataFrame({"id": names, **dict.fromkeys(MODELS, labels), "truth": labels})
    if layout == "wide.csv":
        wide.to_csv(layout, index=False)
    elif layout == "wide.jsonl":
        Path(layout).write_text("\n".join(map(json.dumps, wide.to_dict("records"))))
    elif layout == "long.csv":
        wide.melt(["id", "truth"], var_name="model", value_name="answer").to_csv(
            layout, index=False
        )
    else:
        Path(layout).mkdir()
        for name in MODELS:
            pd.DataFrame({"id": names, "pred": labels}).to_csv(f"{layout}/{name}.csv", index=False)
        wide[["id", "truth"]].to_csv(f"{layout}/labels.csv", index=False)
    return layout


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_named_class_has_its_votes_and_its_true_labels(
    seed: int, capsys: pytest.CaptureFixture[str]
) -> None:
    classes, labels = drawn(seed)
    layout = ["wide.csv", "wide.jsonl", "long.csv", "folder"][seed % 4]
    command = ["evaluate", f"--outputs={written(layout, labels)}", f"--classes={','.join(classes)}"]
    assert main([*command, "--profile=hardened", "--save-labels=agreed.csv", "--json"]) == 0
    with Path("agreed.csv").open() as file:
        assert [row["agreed_label"] for row in csv.DictReader(file)] == labels
    assert json.loads(capsys.readouterr().out)["labelled"] == len(labels)


def test_a_first_row_of_such_a_class_above_numbers_is_a_sample() -> None:
    Path("a.csv").write_text("a,b,c\nN/A,N/A,N/A\n1,1,2\n2,2,2\n1,1,1\n2,1,2\n")
    result = poqi.agree("a.csv", classes=["N/A", "1", "2"], kind="votes")
    assert result.answers.tolist() == ["N/A", *"1212"]


def test_a_marker_that_is_not_named_stays_a_gap() -> None:
    Path("a.csv").write_text("a,b,c\nNa,Na,Na\nNA,NA,NA\nNone,None,None\nK,K,K\n")
    result = poqi.agree("a.csv", answer=["a", "b", "c"], classes=["Na", "K", "none"])
    assert result.answers.tolist() == ["Na", None, "none", "K"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(scaled(ci=3, soak=11)))
def test_own_files_are_read_by_their_format(seed: int) -> None:
    """Neither the spelling of an answer nor the name of a model changes how they are read."""
    classes, labels = drawn(seed)
    names = np.random.default_rng(seed).permutation(["y", "labels", "crossval", "gold", "m"])[:4]
    rows = (f"text {number} {label},{label}\n" for number, label in enumerate(labels))
    Path("a.csv").write_text("text,label\n" + "".join(rows))
    models = dict.fromkeys(names.tolist(), lambda texts: [text.split()[-1] for text in texts])
    asked = poqi.ask(models, "a.csv", classes=classes if seed % 2 else ())
    for source in (asked, "poqi-outputs"):
        result = poqi.agree(source)
        assert [*map(str, result.answers)] == labels
        assert result.support.tolist() == [4] * len(labels)
    if seed % 2:
        assert asked.truth == labels


def test_a_function_can_abstain_with_a_marker_beside_named_classes() -> None:
    asked = poqi.ask(dict.fromkeys("abc", list), ["cat", "N/A", "dog"], classes=["cat", "dog"])
    assert poqi.agree(asked).answers.tolist() == ["cat", None, "dog"]

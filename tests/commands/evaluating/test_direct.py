"""Without liars ``poqi evaluate`` votes as ``poqi.agree`` does, and reports as a simulation."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main


@pytest.fixture
def votes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> pd.DataFrame:
    """Write ``votes.csv``, in which 50 voters of different skill answer most of 80 samples."""
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    is_right = random.random((80, 50)) < np.linspace(0, 0.4, 50)
    labels = np.where(is_right, random.integers(3, size=(80, 1)), random.integers(4, size=(80, 50)))
    names = np.array(["cat", "dog", "fox", None])[labels]
    table = pd.DataFrame(names, columns=[f"voter{voter}" for voter in range(50)])
    table.to_csv("votes.csv", index=False)
    return table


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    ("option", "weights"),
    [
        (None, None),
        ("learned", "learned"),
        (",".join(map(str, range(50))), range(50)),
        (",".join(f"voter{voter}={voter}" for voter in reversed(range(50))), range(50)),
    ],
    ids=["none", "learned", "in order", "by name"],
)
def test_many_voters_get_the_labels_of_agree(votes, option, weights, capsys) -> None:
    command = ["evaluate", "--outputs", "votes.csv", "--save-labels", "agreed.csv"]
    command += ["-f", "9"]
    command += [] if option is None else ["--weights", option]
    assert main([*command, "--verbose"]) == 0
    assert "and 30 more" in capsys.readouterr().out
    wanted = poqi.agree(votes, faults=9, weights=weights)
    saved = pd.read_csv("agreed.csv")
    assert saved.agreed_label.fillna("").tolist() == [answer or "" for answer in wanted.answers]
    assert main([*command, "--json"]) == 0
    overruled = json.loads(capsys.readouterr().out)["decided_by"]["weights"]
    assert overruled == wanted.overruled.sum()
    assert (overruled > 0) == (weights is not None)


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--weights learnt", "--weights takes learned, or one number for each model"),
        ("--weights 1,voter1=2", "--weights takes learned"),
        ("--weights 1,2", "2 weights for 50 models"),
        ("--weights learned --profile paper", "--weights needs the profile hardened"),
        ("--weights learned --faulty-nodes 1", "--weights needs the profile hardened"),
    ],
)
def test_bad_weights_are_refused(votes, options: str, message: str, capsys) -> None:
    assert main(["evaluate", "--outputs", "votes.csv", *options.split()]) == 2
    assert message in " ".join(capsys.readouterr().err.split())


@pytest.mark.slow  # Simulates nodes.
def test_scores_keep_the_protocol_of_the_paper_and_classes_have_names(capsys) -> None:
    assert main(["evaluate", "--samples", "100", "--verbose"]) == 0
    shown = capsys.readouterr().out
    assert "profile paper" in shown
    assert "For the paper's figure, add --profile experiments;" in shown
    assert "with --profile hardened, most votes win" in shown
    assert " instead of horse" in shown


def test_a_voter_of_a_crowd_is_measured_on_the_samples_that_it_answers(tmp_path, capsys) -> None:
    rows = "a,b,c,d,truth", "x,x,,,x", "y,,,,y", "y,,,,y", "x,,x,x,", "y,,,,y"
    (tmp_path / "votes.csv").write_text("\n".join(rows), encoding="utf-8")
    schema = "--usecols", "a,b,c,d", "--label-col", "truth", "-f", "0"
    assert main(["evaluate", "--outputs", str(tmp_path / "votes.csv"), *schema, "--json"]) == 0
    accuracy = json.loads(capsys.readouterr().out)["accuracy"]
    assert (accuracy["nodes"], accuracy["poqi"]) == ([1, 1, None, None], 1)


@pytest.mark.slow
def test_the_profile_of_the_experiments_assumes_that_a_minority_lies(capsys) -> None:
    assert main(["evaluate", "--samples", "5", "--profile", "experiments", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["configuration"]["assumed_faults"] == 3


@pytest.mark.slow
def test_the_report_says_whether_the_voters_are_a_crowd(tmp_path: Path, capsys) -> None:
    rows = [f"t{vote // 3},w{vote % 10},{'cat' if vote % 2 else 'dog'}" for vote in range(61)]
    (tmp_path / "crowd.csv").write_text("\n".join(["task,worker,label", *rows]), encoding="utf-8")
    command = ["evaluate", "--outputs", str(tmp_path / "crowd.csv"), "--json"]
    for options, wanted in ([], (True, 1)), (["-f", "1"], (False, 0)):
        assert main([*command, *options]) == 0
        report = json.loads(capsys.readouterr().out)
        assert (report["is_crowd"], report["single_voter"]) == wanted

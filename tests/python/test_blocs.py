"""Without gold labels, the result of a crowd names a bloc on which it hangs, and accuses nobody."""

import json
import pickle
import re
from functools import cache
from html import unescape
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.findings.suspects import suspicious_nodes

COLUMNS = {"sample": "task", "model": "worker", "answer": "label"}
GANG = {f"w{worker}" for worker in range(12)}


@cache
def crowd(attack: str, tasks=600, workers=40, votes=9, skill=0.72) -> pd.DataFrame:
    """Return weak workers, of whom the first three tenths lie."""
    random = np.random.default_rng(0)
    truth = random.integers(2, size=(tasks, 1))
    worker = random.random((tasks, workers)).argsort(axis=1)[:, :votes]
    knows = random.random(worker.shape) < skill
    lies, wrong = worker < 0.3 * workers, 1 - truth
    label = np.where(knows, truth, wrong)
    can_turn = ((label == truth) & ~lies).sum(axis=1, keepdims=True) <= votes // 2
    said = {
        "none": label,
        "turning": np.where(can_turn, wrong, truth),
        "colluding": wrong,
    }
    label = np.where(lies, said[attack], label)
    names = [f"w{one}" for one in worker.ravel()]
    task = np.arange(tasks).repeat(votes)
    return pd.DataFrame({"task": task, "worker": names, "label": label.ravel()})


def agree(votes: pd.DataFrame, **options) -> poqi.Agreement:
    return poqi.agree(votes, **COLUMNS, **options)


def answers(result: poqi.Agreement) -> pd.Series:
    return pd.Series(result.answers, result.samples or None).rename(int).dropna()


def suspects(result: poqi.Agreement) -> set[str]:
    return {one.name for one in result.suspects}


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"weights": "learned"},
        {"weights": "learned", "faults": 0},
        {"independent": True, "min_support": 4},
        {"weights": {f"w{k}": 1 + k % 3 for k in range(40)}},
    ],
    ids=str,
)
def test_what_is_said_of_a_bloc_follows_from_the_raw_votes(options: dict) -> None:
    votes = crowd("turning")
    result = agree(votes, **options)
    assert {*result.bloc} == GANG
    rest = votes[~votes.worker.isin(GANG)]
    if isinstance(options.get("weights"), dict):
        options = {"weights": {name: options["weights"][name] for name in rest.worker}}
    own, others = answers(result).align(answers(agree(rest, **options)), join="inner")
    pairs = votes.merge(votes, on="task").query("worker_x in @GANG and worker_y not in @GANG")
    across = 100 * (pairs.label_x == pairs.label_y).sum() // len(pairs)
    for text in repr(result), unescape(result._repr_html_()):
        assert "hangs on a bloc of 12" in text
        assert f"100 % of their votes match each other, {across} % the others'" in text
        assert f"Without them, {(own != others).sum()} of 600 samples (" in text
        assert "twenty secret gold labels can settle it: give them to the vote with known=" in text


@pytest.mark.slow
def test_samples_that_become_undecided_do_not_count_as_changed() -> None:
    votes = crowd("turning")
    result = agree(votes, min_support=4)
    rest = agree(votes[~votes.worker.isin(result.bloc)], min_support=4)
    own, others = answers(result).align(answers(rest), join="inner")
    assert len(own) < len(answers(result)), "some samples must lose their answer"
    assert result.bloc_evidence.changed == (own != others).sum()


@pytest.mark.slow
def test_evaluate_names_the_bloc_in_the_terminal_in_json_and_on_the_page(
    tmp_path: Path, capsys
) -> None:
    crowd("turning").replace({"w0": "<b>w0"}).to_csv(tmp_path / "votes.csv", index=False)
    command = ["evaluate", "--outputs", str(tmp_path / "votes.csv")]
    assert main([*command, "--json"]) == 0
    fields = json.loads(capsys.readouterr().out)
    assert {*fields["bloc"]} == GANG - {"w0"} | {"<b>w0"}
    evidence = fields["bloc_evidence"]
    assert evidence["equal_within"] == evidence["pairs_within"] > 0
    assert main([*command, "--html", str(tmp_path / "page.html")]) == 0
    page = (tmp_path / "page.html").read_text("utf-8")
    for text in " ".join(capsys.readouterr().out.split()), page, evidence["message"]:
        assert f"{evidence['changed']} of 600 samples" in text
        assert "gold labels can settle it: give them to the vote with --known" in text
    (alert,) = re.findall("<aside>.*</aside>", page)
    assert "&lt;b&gt;w0" in alert
    assert "suspect" not in alert


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("tasks", [3000, 90_000])
def test_a_bloc_makes_no_suspects_of_the_others(tasks: int) -> None:
    guesses = np.random.default_rng(1).integers(2, size=tasks)
    guesser = pd.DataFrame({"task": range(tasks), "worker": "guesser", "label": guesses})
    votes = pd.concat([crowd("colluding", tasks, votes=5, skill=0.76), guesser])
    result = agree(votes)
    assert {*result.bloc} == GANG
    assert ("of 20,000 samples in an excerpt" in repr(result)) == (tasks > 20_000)
    beside_the_gang = {one.name for one in suspicious_nodes(result.votes, result.node_names)}
    assert beside_the_gang - GANG > {"guesser"}
    assert suspects(agree(votes[~votes.worker.isin(GANG)])) == {"guesser"}
    assert suspects(result) == beside_the_gang & {*GANG, "guesser"}


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize(
    ("tasks", "workers", "votes"), [(600, 40, 9), (100, 400, 5), (300, 1000, 3), (20, 12, 3)]
)
def test_an_honest_crowd_has_no_bloc_however_few_votes_each_worker_has(tasks, workers, votes):
    result = agree(crowd("none", tasks, workers, votes))
    assert (result.bloc, result.bloc_evidence) == ((), None)
    assert "bloc" not in repr(result)


def test_voters_who_vote_as_one_are_no_bloc_if_their_votes_count_for_nothing() -> None:
    weights = {f"w{worker}": int(worker >= 12) for worker in range(40)}
    assert agree(crowd("turning"), weights=weights, faults=0).bloc == ()


@pytest.mark.slow
def test_full_panels_and_votes_with_gold_labels_have_no_bloc() -> None:
    with pytest.warns(UserWarning, match="the same outputs as"):
        assert agree(crowd("colluding", workers=10, votes=10)).bloc == ()
    assert agree(crowd("turning"), known={0: 1}).bloc == ()


@pytest.mark.slow
def test_a_pickled_result_finds_its_bloc() -> None:
    assert {*pickle.loads(pickle.dumps(agree(crowd("turning"), weights="learned"))).bloc} == GANG

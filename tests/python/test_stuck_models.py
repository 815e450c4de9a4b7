"""A model that is stuck on one answer is a suspect, also if that class is most of the data."""

from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_runner.voting.suspects import suspicious_nodes
from poqi_runner.voting.tally import part_of
from tests.commands.evaluating.test_html import words
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def inspect_parts(parts: int, defects: int, cameras: int = 5) -> np.ndarray:
    """Return votes with 1 for ok; the defects come last, and camera 1 sees none of them."""
    votes = np.ones((cameras, parts), dtype=np.int64)
    votes[:, -defects:] = 0
    np.fill_diagonal(votes, 0)
    votes[1] = 1
    return votes


@pytest.mark.parametrize(("parts", "cameras"), [(1000, 3), (1000, 5), (100_000, 4)])
def test_twenty_clear_cases_are_needed_among_any_number(parts: int, cameras: int) -> None:
    assert poqi.agree(inspect_parts(parts, 19, cameras)).suspects == ()
    (suspect,) = poqi.agree(inspect_parts(parts, 20, cameras)).suspects
    assert suspect.node == 1
    assert suspect.target == 1
    assert suspect.examples == tuple(range(parts - 20, parts - 14))
    assert suspect.reason.startswith(
        f"it answers 1 in all {parts:,} cases; the others clearly give another answer in 20 (see"
    )


def test_twenty_votes_are_enough() -> None:
    votes = inspect_parts(1000, 20)
    votes[1, :-20] = -1
    (suspect,) = poqi.agree(votes, missing=-1).suspects
    assert "in all 20 cases" in suspect.reason


def test_the_two_others_are_not_blamed_for_a_stuck_model() -> None:
    random = np.random.default_rng(0)
    votes = random.integers(2, size=9000) ^ (random.random((3, 9000)) < 0.25)
    votes[1] = 1
    assert [suspect.node for suspect in poqi.agree(votes).suspects] == [1]


@pytest.mark.parametrize(("false_alarms", "named"), [(30, []), (29, [1]), (0, [1])])
def test_true_labels_clear_only_a_model_that_is_never_wrong(false_alarms, named) -> None:
    truth = np.where(np.arange(1000) < 970 + false_alarms, 1, 0)
    vote = poqi.evaluate(inspect_parts(1000, 30), truth).vote
    assert [suspect.node for suspect in vote.suspects] == named


def test_true_labels_of_undisputed_samples_clear_nobody() -> None:
    vote = poqi.evaluate(inspect_parts(1000, 30), dict.fromkeys(range(50), 1)).vote
    assert [suspect.node for suspect in vote.suspects] == [1]


def test_only_the_chosen_models_are_judged() -> None:
    assert suspicious_nodes(inspect_parts(1000, 30), "abcde", among={0}) == ()


def count_firm_contradictions(votes: np.ndarray, model: int) -> int:
    count = 0
    for row in votes.T.tolist():
        own = row.pop(model)
        others = Counter(label for label in row if label >= 0)
        least = max(2, 0.75 * others.total())
        count += own >= 0 and any(label != own and others[label] >= least for label in others)
    return count


@pytest.mark.slow
def test_a_model_is_called_stuck_exactly_if_a_recount_says_so() -> None:
    met = set()
    for seed in seed_range(ci=36, soak=600):
        random = np.random.default_rng(seed)
        shape = int(random.integers(3, 8)), 300
        truth = np.where(
            random.random(300) < (0.04, 0.2)[seed % 2], random.integers(2, size=300), 2
        )
        votes = np.where(random.random(shape) < 0.1, random.integers(3, size=shape), truth)
        model = int(random.integers(len(votes)))
        votes[model] = 2
        votes[random.random(shape) < 0.15] = -1
        is_constant = seed % 3 > 0
        votes[model, random.integers(300)] = 2 if is_constant else 0
        count = count_firm_contradictions(votes, model)
        reason = (
            f"it answers ok in all {(votes[model] >= 0).sum()} cases; the others clearly give "
            f"another answer in {count}"
        )
        for table in votes, part_of(votes, np.arange(300)):
            suspects = suspicious_nodes(table, [""] * len(votes), ("dent", "hole", "ok"))
            stuck = {one.node: one.reason.split(" (")[0] for one in suspects if " all " in str(one)}
            assert stuck == ({model: reason} if is_constant and count >= 20 else {})
        met.add((is_constant, count >= 20))
    assert len(met) == 4


@pytest.mark.slow
@pytest.mark.parametrize(
    ("defects", "is_stuck", "answer"),
    [
        (30, True, "bob bob is a suspect: it answers ok in all 1,000 cases"),
        (15, True, "Cannot tell bob agrees with the others only by chance"),
        (15, False, "Nobody"),
    ],
)
def test_the_page_clears_nobody_beside_a_warning(
    defects, is_stuck, answer, tmp_path: Path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    votes = inspect_parts(1000, defects)
    votes[1, -defects:] = is_stuck
    votes = np.random.default_rng(0).permutation(np.array(["dent", "ok"])[votes.T])
    pd.DataFrame(votes, columns=["ann", "bob", "eve", "joe", "sid"]).to_csv("v.csv", index=False)
    assert main(["evaluate", "--outputs", "v.csv", "--html", "report.html"]) == 0
    assert ("only by chance" in capsys.readouterr().err) == is_stuck
    assert f"Who is suspicious? {answer}" in words()

"""Refute the promises of the guides.  Each test quotes its promise, so none changes unnoticed."""

import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from scipy.stats import binomtest

import poqi

pytestmark = pytest.mark.filterwarnings("ignore")


def promises(page: str, *sentences: str) -> None:
    text = (Path(__file__).parents[2] / "docs/guide" / page).read_text("utf-8")
    for sentence in sentences:
        assert sentence in " ".join(text.split())


def test_what_the_guide_says_of_numbers(trials) -> None:
    promises(
        "voting.md",
        "It lies between two honest numbers if fewer than a third of the models lie",
        "If at most `liars_withstood` of the given numbers are lies, the median of the honest ones "
        "is between `lowest` and `highest`.",
    )
    for random in trials(20):
        models = int(random.integers(4, 11))
        numbers = random.normal(size=(models, 20))
        liars = int(random.integers((models + 2) // 3))
        numbers[:liars] = random.choice([-1e9, 0, 1e9, np.nan], (liars, 20))
        result = poqi.agree(dict(zip("abcdefghij", numbers, strict=False)), kind="numbers")
        honest = numbers[liars:]
        assert (result.liars_withstood >= liars).all()
        assert (honest.min(axis=0) <= result.answers).all()
        assert (result.answers <= honest.max(axis=0)).all()
        assert (result.lowest - 1e-12 <= np.median(honest, axis=0)).all()
        assert (np.median(honest, axis=0) <= result.highest + 1e-12).all()


@pytest.mark.slow  # Runs whole votes.
def test_what_the_guide_says_of_the_rule_and_of_weights(trials) -> None:
    promises(
        "voting.md",
        "So if at most f models lie, an honest one gave the answer.",
        "Weights choose only among the answers that have more than f votes",
        "`liars_withstood` holds for any weights",
    )
    for random in trials(15):
        models = int(random.integers(4, 11))
        faults = (models - 1) // 3
        votes = np.where(
            random.random((models, 40)) < 0.6, 0, random.integers(4, size=(models, 40))
        )
        heavy = np.where(np.arange(models) < faults, 100, 1).tolist()
        weights = [None, "learned", heavy][random.integers(3)]
        before = poqi.agree(votes, weights=weights)
        votes = votes.copy()
        votes[:faults] = random.integers(5, size=40)
        after = poqi.agree(votes, weights=weights)
        is_decided = after.labels >= 0
        assert (after.support > faults)[is_decided].all()
        assert (votes[faults:] == after.labels).any(axis=0)[is_decided].all()
        assert (after.labels == before.labels)[before.liars_withstood >= faults].all()


def test_what_the_guide_says_of_the_spelling_of_texts(trials) -> None:
    promises("answers.md", "An answer is spelled as most models spell it for that question.")
    for random in trials(10):
        pools = random.permutation([["5", "5.0", "35/7"], ["Paris", "paris", "PARIS"]] * 4)
        texts = np.stack([random.choice(pool, 6) for pool in pools], axis=1)
        answers = poqi.agree(texts.tolist(), kind="texts").answers
        for answer, said in zip(answers, texts.T.tolist(), strict=True):
            assert said.count(answer) == max(map(said.count, said))


@pytest.mark.slow  # Runs whole votes.
def test_what_the_guide_says_of_the_best_model(trials) -> None:
    promises("report.md", "whether the best model beats the vote on the samples that it answers")
    for random in trials(10):
        truth = random.integers(3, size=60)
        votes = np.where(random.random((5, 60)) < 0.6, truth, random.integers(3, size=(5, 60)))
        votes[random.random(votes.shape) < 0.4 * random.random((5, 1))] = -1
        result = replace(poqi.agree(votes, missing=-1), truth=truth)
        verdict = re.search(r'class="verdict">([^<]+)', result._repr_html_())[1]
        best = int(re.search(r"node (\d)", verdict)[1])
        accuracies = (votes == truth).sum(axis=1) / (votes >= 0).sum(axis=1)
        assert accuracies[best] == accuracies.max()
        own = (votes[best] == truth).sum()
        agreed = (result.labels == truth)[votes[best] >= 0].sum()
        differ = ((votes[best] == truth) != (result.labels == truth))[votes[best] >= 0].sum()
        is_shown = differ > 0 and binomtest((differ + own - agreed) // 2, differ).pvalue < 0.05
        assert ("The vote beats" in verdict) == (agreed > own and is_shown)
        assert ("beats the vote" in verdict) == (agreed < own and is_shown)

"""Intervals and the paired test, beside SciPy and an enumeration; and the report's "beats"."""

import re
from dataclasses import replace
from itertools import product

import numpy as np
import pytest
from scipy import stats

import poqi
from poqi_runner.voting.significance import (
    interval_of_accuracy,
    interval_of_difference,
    interval_over_samples,
    p_as_text,
    p_of_difference,
    paired_test,
)


@pytest.mark.parametrize(("right", "samples"), [(0, 7), (7, 7), (1, 1), (3, 10), (9370, 10_000)])
def test_the_interval_over_samples_is_wilsons(right: int, samples: int) -> None:
    low, high = interval_over_samples(right / samples, samples)
    assert (low, high) == pytest.approx(
        stats.binomtest(right, samples).proportion_ci(0.95, "wilson")
    )
    assert 0 <= low <= right / samples <= high <= 1


def test_the_interval_of_a_difference_has_the_formula_of_bonett_and_price() -> None:
    gained, lost, samples = 14, 5, 100
    up, down = (gained + 1) / (samples + 2), (lost + 1) / (samples + 2)
    radius = stats.norm.ppf(0.975) * np.sqrt((up + down - (up - down) ** 2) / (samples + 2))
    differences = np.repeat([1.0, -1.0, 0.0], [gained, lost, samples - gained - lost])
    expected = up - down - radius, up - down + radius
    assert interval_of_difference(differences[np.newaxis]) == pytest.approx(expected)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("samples", "chances"),
    [
        (1000, {1: 0.02, -1: 0.011}),
        (500, {1: 0.004, -1: 0.0}),  # Two methods that hardly ever differ.
        (30, {1: 0.3, -1: 0.1}),
        (10, {1: 0.05, -1: 0.2}),
        (300, {1: 0.02, 0.6: 0.1, 0.2: 0.1, -0.4: 0.05}),  # Nodes or seeds differ.
    ],
)
def test_the_interval_of_a_difference_covers_the_true_one(samples: int, chances: dict) -> None:
    true = sum(value * chance for value, chance in chances.items())
    weights = [*chances.values(), 1 - sum(chances.values())]
    drawn = np.random.default_rng(0).choice([*chances, 0.0], (2000, samples), p=weights)
    low, high = np.transpose([*map(interval_of_difference, drawn[:, np.newaxis])])
    assert np.mean((low <= true) & (true <= high)) >= 0.94
    assert ((low <= drawn.mean(axis=1)) & (drawn.mean(axis=1) <= high)).all()
    # An interval from -1 to 1 would cover it too.
    assert np.mean(high - low) < 1.4 * 2 * 1.96 * drawn.mean(axis=1).std()


@pytest.mark.parametrize("seeds", [2, 3, 10, 200])
def test_seeds_add_students_margin_to_wilsons(seeds: int) -> None:
    random = np.random.default_rng(seeds)
    cells = random.uniform(0.4, 0.42, (seeds, 1)) + random.choice([-0.3, 0.3], 5000)
    shares = cells.mean(axis=1)
    mean, margin = shares.mean(), stats.t.ppf(0.975, seeds - 1) * stats.sem(shares)
    low, high = interval_over_samples(mean, 5000)
    expected = mean - np.hypot(mean - low, margin), mean + np.hypot(high - mean, margin)
    assert interval_of_accuracy(cells) == pytest.approx(expected)
    assert interval_of_accuracy(np.array([[0.1], [0.9]])) == (0, 1)


def test_equal_seeds_add_nothing() -> None:
    one = np.random.default_rng(0).choice([0, 1 / 3, 1], (1, 50))
    for function in interval_of_accuracy, interval_of_difference, p_of_difference:
        assert function(np.repeat(one, 3, axis=0)) == pytest.approx(function(one), 1e-9, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seeds", "spread", "redrawn"),
    [(2, 0.08, 0.1), (5, 0.08, 0.1), (5, 0.015, 0.1), (5, 0.0, 0.1), (5, 0.0, 1.0)],
    ids=["much, two seeds", "much", "little", "not at all", "only as noise"],
)
def test_intervals_cover_the_truth_however_much_seeds_matter(seeds, spread, redrawn) -> None:
    random, samples, trials = np.random.default_rng(0), 400, 1000
    found = []
    for _ in range(trials):
        # A sample is as hard in each run, unless it is redrawn.  A seed shifts a whole run.
        own = random.random((seeds, samples))
        hardness = np.where(random.random(own.shape) < redrawn, own, random.random(samples))
        right = 1.0 * (hardness < 0.7 + spread * random.standard_normal((seeds, 1)))
        gains = right - ((hardness > 0.1) & (hardness < 0.75))
        accuracy = right.mean(), *interval_of_accuracy(right)
        found.append([accuracy, (gains.mean(), *interval_of_difference(gains))])
    for true, (mean, low, high) in zip((0.7, 0.05), np.transpose(found, (1, 2, 0)), strict=True):
        assert np.mean((low <= true) & (true <= high)) >= 0.935
        # No wider than Student's interval for one who knew the real spread.
        assert np.mean(high - low) / 2 < 1.2 * stats.t.ppf(0.975, seeds - 1) * mean.std()


@pytest.mark.slow
def test_p_is_below_5_per_cent_just_if_the_interval_excludes_0() -> None:
    random, verdicts = np.random.default_rng(0), []
    for seeds in random.integers(1, 7, 150):
        chances = 0.6 + random.choice([0, 0.05]) * random.standard_normal((seeds, 1))
        gains = 2.0 * (random.random((seeds, 60)) < chances) - 1
        low, high = interval_of_difference(gains)
        verdicts.append(p_of_difference(gains) < 0.05)
        assert verdicts[-1] == (low > 0 or high < 0)
    assert 20 < sum(verdicts) < 130
    assert p_of_difference(np.zeros((3, 9))) == 1


def test_where_only_seeds_vary_p_is_that_of_students_test() -> None:
    gains = np.array([0.1, 0.3, 0.2, 0.25])
    p_value = p_of_difference(np.outer(gains, np.ones(100_000)))
    assert p_value == pytest.approx(stats.ttest_1samp(gains, 0).pvalue, 1e-3)


@pytest.mark.parametrize(("wins", "losses"), [(82, 41), (0, 6), (5, 5), (1, 0), (30_000, 30_900)])
def test_with_one_node_the_test_is_mcnemars(wins: int, losses: int) -> None:
    first = np.array([True] * wins + [False] * losses + [True, False])
    second = np.array([False] * wins + [True] * losses + [True, False])
    expected = stats.binomtest(wins, wins + losses).pvalue
    assert paired_test(first, second) == pytest.approx(expected)


@pytest.mark.parametrize("seed", range(10))
def test_the_test_counts_every_choice_of_signs(seed: int) -> None:
    first, second = np.random.default_rng(seed).integers(5, size=(2, 9))
    totals = np.array([*product((-1, 1), repeat=9)]) @ (first - second)
    expected = (abs(totals) >= abs((first - second).sum())).mean()
    assert paired_test(first, second) == pytest.approx(expected)


def test_many_samples_with_several_nodes_are_near_the_normal_distribution() -> None:
    differences = np.repeat([1, -1, 3, -3], [2100, 2000, 2050, 2000])
    z = differences.sum() / np.sqrt((differences**2).sum())
    assert paired_test(differences, 0) == pytest.approx(2 * stats.norm.sf(z), rel=0.02)
    assert paired_test(np.ones(5000), 0) == 0
    assert paired_test([1, 0], [1, 0]) == 1


def test_a_small_p_value_is_not_printed_as_zero() -> None:
    assert [*map(p_as_text, (0.0009, 0.001))] == ["p < 0.001", "p = 0.001"]


def verdict_of(votes: np.ndarray, truth: np.ndarray, **options) -> str:
    result = replace(poqi.agree(votes, **options), truth=truth)
    return re.search(r'class="verdict">([^<]+)', result._repr_html_())[1]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*same outputs")
@pytest.mark.parametrize(("lead", "is_shown"), [(5, False), (6, True)])
def test_the_report_says_beats_only_if_the_test_shows_it(lead: int, is_shown: bool) -> None:
    truth = np.arange(40) % 3
    votes = np.tile(truth, (4, 1))
    votes[1:, :lead] = (truth[:lead] + 1) % 3
    assert ("beats the vote" in verdict_of(votes, truth)) == is_shown
    assert ("may be chance" in verdict_of(votes, truth)) != is_shown
    votes = np.tile(truth, (4, 1))
    for model in range(4):
        votes[model, model * lead : (model + 1) * lead] += 1
    assert ("The vote beats" in verdict_of(votes, truth)) == is_shown


def test_pixels_get_only_their_counts() -> None:
    truth = (np.arange(128) % 2).reshape(2, 8, 8)
    verdict = verdict_of(np.stack([truth, *[1 - truth] * 3]), truth, kind="masks")
    assert verdict == "The vote has 0 right answers and the best model, node 0, has 128."

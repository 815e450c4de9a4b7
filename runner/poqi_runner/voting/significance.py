"""How far an accuracy can be trusted: its 95 % interval, and how it compares with another."""

from collections.abc import Sequence
from math import pi, sqrt, tan
from statistics import NormalDist, mean, stdev

import numpy as np
from numpy.typing import ArrayLike

from poqi_runner.voting.weights import Floats

SIGNIFICANCE = 0.05
"""The p-value below which PoQI says that one figure beats another."""

_Z = NormalDist().inv_cdf(1 - SIGNIFICANCE / 2)


def interval_over_samples(share: float, samples: int) -> tuple[float, float]:
    """Return Wilson's 95 % interval of a share.

    If a sample can be partly right, as at some of the nodes, the interval errs on the wide side.
    """
    centre = share * samples + _Z**2 / 2
    radius = _Z * sqrt(samples * share * (1 - share) + _Z**2 / 4)
    low = (centre - radius) / (samples + _Z**2)
    high = (centre + radius) / (samples + _Z**2)
    # Rounding must not leave a share of 0 or 1 outside.
    return max(0.0, min(low, share)), min(1.0, max(high, share))


def interval_over_seeds(shares: Sequence[float]) -> tuple[float, float]:
    """Return Student's 95 % interval for the mean of at least two shares."""
    radius = _t_quantile(len(shares) - 1) * stdev(shares) / sqrt(len(shares))
    return max(0.0, mean(shares) - radius), min(1.0, mean(shares) + radius)


def interval_of_difference(differences: Floats) -> tuple[float, float]:
    """Return the 95 % interval for the mean of paired differences, each from -1 to 1.

    It is Wald's interval after two samples are added, one in favour of each side (Bonett and Price,
    Adjusted Wald confidence interval for a difference of binomial proportions based on paired data,
    2012).  So it keeps its coverage, and a width, if the two sides hardly ever differ.
    """
    adjusted = np.append(differences, [-1, 1])
    radius = _Z * float(adjusted.std()) / sqrt(len(adjusted))
    centre = float(adjusted.mean())
    return max(-1.0, centre - radius), min(1.0, centre + radius)


def _t_quantile(freedom: int) -> float:
    """Return the number that the size of Student's t exceeds in 5 % of the cases."""
    # With t = sqrt(freedom) * tan(angle), the angle has the density cos(angle) ** (freedom - 1).
    angles = np.linspace(0, pi / 2, 20_001)
    mass = np.cumsum(np.cos((angles[:-1] + angles[1:]) / 2) ** (freedom - 1))
    return sqrt(freedom) * tan(np.interp(1 - SIGNIFICANCE, mass / mass[-1], angles[1:]))


def paired_test(first: ArrayLike, second: ArrayLike) -> float:
    """Return the exact two-sided p-value for two methods that are equally good.

    The arguments say for each sample how often a method is right.  If the methods are alike, the
    difference in each sample has either sign with the same chance.  The p-value is the chance of a
    total at least as far from 0 as the real one.  With counts of 0 and 1, that is McNemar's test.
    """
    differences = np.asarray(first, dtype=np.int64) - np.asarray(second, dtype=np.int64)
    sizes, counts = np.unique(abs(differences[differences != 0]), return_counts=True)
    # The distribution of the sum of the positive differences; `chances[0]` is that of `least`.
    least = 0
    chances = np.ones(1)
    for size, count in zip(sizes.tolist(), counts.tolist(), strict=True):
        fewest, of_positives = _without_zero_ends(_fair_binomial(count))
        combined = np.zeros(len(chances) + size * (len(of_positives) - 1))
        for positives, chance in enumerate(of_positives):
            combined[size * positives : size * positives + len(chances)] += chance * chances
        skipped, chances = _without_zero_ends(combined)
        least += size * fewest + skipped
    smaller_side = int(min(differences[differences > 0].sum(), -differences[differences < 0].sum()))
    return min(1.0, 2 * float(chances[: max(0, smaller_side - least + 1)].sum()))


def _fair_binomial(tosses: int) -> Floats:
    """Return the chance of each number of heads."""
    heads = np.arange(1, tosses + 1)
    logarithms = np.concatenate([[0.0], np.cumsum(np.log((tosses + 1 - heads) / heads))])
    chances = np.exp(logarithms - logarithms.max())
    return np.asarray(chances / chances.sum())


def _without_zero_ends(chances: Floats) -> tuple[int, Floats]:
    """Drop the chances that are too small for a float, and say how many were at the start.

    The rest is as wide as the square root of the samples, which keeps the test's time linear.
    """
    kept = np.flatnonzero(chances)
    return int(kept[0]), chances[kept[0] : kept[-1] + 1]


def p_as_text(p_value: float) -> str:
    """Format a p-value, such as ``p = 0.032`` or ``p < 0.001``."""
    return "p < 0.001" if p_value < 0.001 else f"p = {p_value:.3f}"

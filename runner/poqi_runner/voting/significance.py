"""How far an accuracy can be trusted: its 95 % interval, and how it compares with another.

Runs with several seeds on the same samples are a two-way layout with random effects.  The margin
over the samples and Student's margin over the seeds are squared and added (the method of variance
estimates recovery, MOVER), and the residual, which is in both, counts once.  Each margin keeps its
own quantile: with Satterthwaite's common one, two seeds cover the truth only 88 times in 100.
"""

from collections.abc import Callable
from functools import lru_cache
from math import hypot, pi, sqrt, tan
from statistics import NormalDist
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from poqi_runner.voting.weights import Floats

SIGNIFICANCE = 0.05
"""The p-value below which PoQI says that one figure beats another."""

_Z = NormalDist().inv_cdf(1 - SIGNIFICANCE / 2)


def interval_over_samples(share: float, samples: float) -> tuple[float, float]:
    """Return Wilson's 95 % interval of a share.

    If a sample can be partly right, as at some of the nodes, the interval errs on the wide side.
    """
    centre = share * samples + _Z**2 / 2
    radius = _Z * sqrt(samples * share * (1 - share) + _Z**2 / 4)
    low = (centre - radius) / (samples + _Z**2)
    high = (centre + radius) / (samples + _Z**2)
    # Rounding must not leave a share of 0 or 1 outside.
    return max(0.0, min(low, share)), min(1.0, max(high, share))


def interval_of_accuracy(right: Floats) -> tuple[float, float]:
    """Return the 95 % interval for the mean of shares, of shape (seeds, samples).

    Over the samples it is Wilson's, for their effective number: where seeds differ on a sample,
    their mean is surer than one run.
    """
    share = float(right.mean())
    # A sample that all seeds miss, and one that none does, stand for those too rare to be seen.
    padded = np.hstack([right, np.tile([0, 1], (len(right), 1))])
    gain = float(padded.var(axis=1).mean() / padded.mean(axis=0).var())
    low, high = interval_over_samples(share, gain * right.shape[1])
    seeds = _SeedSpread.of(right).margin(SIGNIFICANCE)
    low, high = share - hypot(share - low, seeds), share + hypot(high - share, seeds)
    return max(0.0, low), min(1.0, high)


def interval_of_difference(differences: Floats) -> tuple[float, float]:
    """Return the 95 % interval for the mean of paired differences, of shape (seeds, samples).

    Over the samples it is Wald's interval after two are added, one in favour of each side (Bonett
    and Price, Adjusted Wald confidence interval for a difference of binomial proportions based on
    paired data, 2012).  So it keeps its coverage, and a width, if the two sides hardly ever differ.
    """
    centre, margin = _estimate_difference(differences)
    return max(-1.0, centre - margin(SIGNIFICANCE)), min(1.0, centre + margin(SIGNIFICANCE))


def p_of_difference(differences: Floats) -> float:
    """Return the significance at which :func:`interval_of_difference` would end at 0."""
    centre, margin = _estimate_difference(differences)
    low, high = -300.0, 0.0  # Powers of ten.
    for _ in range(50):
        middle = (low + high) / 2
        low, high = (low, middle) if margin(10**middle) < abs(centre) else (middle, high)
    return float(10**high)


def _estimate_difference(differences: Floats) -> tuple[float, Callable[[float], float]]:
    """Return the centre of the interval, and its margin as a function of the significance."""
    adjusted = np.append(differences.mean(axis=0), [-1, 1])
    error, seeds = float(adjusted.std()) / sqrt(len(adjusted)), _SeedSpread.of(differences)
    return float(adjusted.mean()), lambda p: hypot(_z_quantile(p) * error, seeds.margin(p))


class _SeedSpread(NamedTuple):
    """Two mean squares of the analysis of variance, divided by the number of cells.

    Attributes:
        freedom: the number of seeds, less one.
        between: that of the seeds.
        residual: that of seeds times samples, which the spread of the samples contains too.
    """

    freedom: int
    between: float
    residual: float

    @classmethod
    def of(cls, cells: Floats) -> _SeedSpread:
        seeds, samples = cells.shape
        if seeds == 1:
            return cls(0, 0.0, 0.0)
        shifted = cells - cells[0]  # Equal seeds then give exactly 0.
        by_seed = shifted.mean(axis=1, keepdims=True)
        residual = (shifted - by_seed).var(axis=0, ddof=1).sum() / max(1, samples - 1)
        return cls(seeds - 1, float(by_seed.var(ddof=1)) / seeds, float(residual) / cells.size)

    def margin(self, significance: float) -> float:
        """Return Student's margin over the seeds, less what that over the samples has already."""
        if not self.between:
            return 0.0
        t, z = _t_quantile(self.freedom, significance), _z_quantile(significance)
        return sqrt(max(0.0, t**2 * self.between - z**2 * self.residual))


def _z_quantile(chance: float) -> float:
    """Return the number that the size of a standard normal one exceeds with this chance."""
    return -NormalDist().inv_cdf(chance / 2)


def _t_quantile(freedom: int, chance: float) -> float:
    """Return the number that the size of Student's t exceeds with this chance."""
    return sqrt(freedom) * tan(np.interp(chance, *_tabulate_tails(freedom)))


@lru_cache(maxsize=1)
def _tabulate_tails(freedom: int) -> tuple[Floats, Floats]:
    """Return rising chances, and the angles that are exceeded with them."""
    # With t = sqrt(freedom) * tan(angle), the angle has the density cos(angle) ** (freedom - 1).
    angles = np.linspace(pi / 2, 0, 20_001)
    mass = np.cumsum(np.cos((angles[:-1] + angles[1:]) / 2) ** (freedom - 1))
    return np.append(0, mass / mass[-1]), angles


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

"""The median of numbers, and how far liars can move it."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.protocols.median import middle
from poqi_core.protocols.rules import most_faults
from poqi_runner.voting.decisions import Gate


class Medians(NamedTuple):
    """The median for each sample, and the range of the honest models' median if f models lie.

    All three values are NaN for a sample that too few models answer.

    Attributes:
        medians: the median for each sample.
        lowest: the median without the f largest answers.  If f models lie, the median of the honest
            models is at least this number.
        highest: the median without the f smallest answers.  If f models lie, the median of the
            honest models is at most this number.
    """

    medians: NDArray[np.float64]
    lowest: NDArray[np.float64]
    highest: NDArray[np.float64]


def medians_of(numbers: NDArray[np.float64], faults: int | None, least: int = 1) -> Medians:
    """Compute the median for each sample, by the rule that the nodes of a cluster use.

    Args:
        numbers: the answers of each model, NaN if it has none; shape (models, samples).
        faults: f, the number of models that may lie; None if f follows from the number of answers
            to each sample.
        least: the minimum number of models that must answer a sample.
    """
    ascending = np.sort(numbers, axis=0)  # Missing answers, which are NaN, come last.
    answered = np.count_nonzero(~np.isnan(numbers), axis=0)
    columns = np.full((len(Medians._fields), *answered.shape), np.nan)
    for count in np.unique(answered[answered >= Gate(faults, least).support(answered)]).tolist():
        items, liars = answered == count, most_faults(count) if faults is None else faults
        rows = list(ascending[:count, ..., items])
        honest = middle(rows[: count - liars], 1), middle(rows[liars:], 1)
        middles = [each for each in (middle(rows, liars + 1), *honest) if each is not None]
        medians = [each.low / 2 + each.high / 2 for each in middles]  # A sum could overflow.
        columns[..., items] = np.where(np.asarray(middles[0].is_supported), medians, np.nan)
    return Medians(*columns)

"""Samples whose true answer the user gives to the vote, and what came of them."""

from collections.abc import Hashable, Iterator
from typing import NamedTuple

import numpy as np

from poqi_common.words import first_of
from poqi_runner.voting.tally import Integers

_NAMED = 10
"""Maximum number of models that a sentence names."""


class KnownLabels(NamedTuple):
    """True answers that a vote is given.

    Attributes:
        samples: their positions, in ascending order.
        labels: their class numbers.
        classes: the names of all classes, with the known answers that no model gives.
    """

    samples: Integers
    labels: Integers
    classes: tuple[Hashable, ...]


class KnownSamples(NamedTuple):
    """Samples whose true answer the vote was given, and what it concluded from them.

    Attributes:
        samples: their positions, in ascending order.
        left_out: the names of the models whose votes were not counted.
        evidence: why, as a clause.
    """

    samples: Integers
    left_out: tuple[str, ...]
    evidence: str

    def hidden_in(self, labels: Integers) -> Integers:
        """Return ``labels`` with -1 for the known samples, on which nothing is measured."""
        return np.where(np.isin(np.arange(len(labels)), self.samples), -1, labels)

    def sentences(self) -> Iterator[str]:
        """Say who was left out and why, and which guarantee holds."""
        count, names = len(self.samples), first_of(self.left_out, _NAMED)
        yield (
            f"{count:,} {'sample is' if count == 1 else 'samples are'} known.  "
            f"{f'Left out: {names}' if names else 'Nobody is left out'}; {self.evidence}."
        )
        yield (
            "If at most f of the remaining models lie, an honest one gave each other answer.  No "
            "answer is said to withstand a liar, as liars can influence who is left out."
        )

"""The weights of the weighted average: each model's accuracy on the other samples.

With a sample's own label in them, its right voters would weigh more, and the baseline would see the
answer.  That matters most in a crowd, whose workers answer few samples each.
"""

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.tally import Integers, VoteTable, VoteTally, is_mostly_empty, matches_of
from poqi_runner.voting.weights import Floats

WEIGHTS = "each node's accuracy on the other samples, by the outputs in its file"
"""Description of the weights, for reports."""


class AccuracyWeights:
    """How often each model gives the ``wanted`` labels, which are -1 where unknown.

    A missing answer counts as wrong only against the truth, and only if most answers are there.
    """

    def __init__(self, votes: VoteTable, wanted: Integers, *, is_truth: bool = True) -> None:
        self._votes, self._wanted = votes, wanted
        self._right, self._asked = matches_of(votes, wanted)
        self._counts_gaps = is_truth and not is_mostly_empty(votes)
        if self._counts_gaps:
            self._asked[:] = np.count_nonzero(wanted != ABSTAINS)

    @property
    def of_models(self) -> Floats:
        """Each model's accuracy on all samples; NaN if none of them counts."""
        return self._right / np.where(self._asked > 0, self._asked, np.nan)

    def of_samples(self, here: slice[int | None]) -> Floats:
        """Return the weights for some samples, of shape (models, samples); never only zeros."""
        assert not isinstance(self._votes, SparseVotes), "a list of votes is weighed vote by vote"
        models = np.arange(len(self._right))[:, np.newaxis]
        weights = self._without(models, self._votes[:, here], self._wanted[here])
        return np.where(weights.any(axis=0), weights, 1.0)

    def of_votes(self, tally: VoteTally) -> Floats:
        """Return the weight of each vote in a block of the models' own table."""
        votes = tally.votes
        return self._without(votes.model, votes.label, self._wanted[tally.where][votes.sample])

    def _without(self, models: Integers, labels: Integers, wanted: Integers) -> Floats:
        """Return the accuracy of ``models`` without a sample in which each gives its label."""
        counts = (wanted != ABSTAINS) & (self._counts_gaps | (labels != ABSTAINS))
        right = self._right[models] - (counts & (labels == wanted))
        return np.asarray(right / np.maximum(self._asked[models] - counts, 1))

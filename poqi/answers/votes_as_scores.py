"""Convert votes to one-hot scores, with limits on classes and memory."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS

_MOST_CLASSES = 100
"""Number of classes up to which one-hot vectors have an entry for every class.

With more classes, as with free-text answers, such vectors would waste memory.  A sample's vectors
then have entries only for the classes that received votes, plus a few that liars could choose.
"""

_MOST_SCORES = 1 << 28
"""Maximum total number of one-hot scores, which amounts to 2 GB."""


class VoteScores(NamedTuple):
    """Votes encoded as one-hot scores.

    Attributes:
        vectors: one-hot rows, or uniform rows for missing votes; float64, shape (models, samples,
            classes).
        kept: None if ``vectors`` has a score for every class.  If there are too many classes, each
            sample has scores for only a few, and ``kept`` lists their class numbers in ascending
            order; shape (samples, classes per sample).
    """

    vectors: NDArray[np.float64]
    kept: NDArray[np.int64] | None

    def classes_at(self, indexes: NDArray[np.int64]) -> NDArray[np.int64]:
        """Convert indexes along the last axis of :attr:`vectors` to class numbers.

        For example, if a sample has scores only for the classes 3 and 7, index 1 means class 7.
        ``indexes`` has the shape (..., samples); -1 stays -1.
        """
        if self.kept is None:
            return indexes
        return np.where(indexes < 0, indexes, self.kept[np.arange(len(self.kept)), indexes])

    def indexes_of(self, labels: NDArray[np.int64]) -> NDArray[np.int64]:
        """Convert class numbers to indexes along the last axis of :attr:`vectors`.

        For example, if a sample has scores only for the classes 3 and 7, class 7 has index 1.
        ``labels`` has the shape (..., samples); -1 stays -1.
        """
        return labels if self.kept is None else _indexes_in(self.kept, labels)


def scores_of_votes(
    votes: NDArray[np.int64], classes: int = 2, truth: NDArray[np.int64] | None = None
) -> VoteScores:
    """Encode votes as one-hot scores.

    Args:
        votes: each model's class number, or -1 for a missing vote; shape (models, samples).
        classes: the minimum number of classes in the result.
        truth: the true class of each sample, or None.  The true class gets a score even if no model
            votes for it.

    Raises:
        ValueError: the scores would need too much memory.
    """
    classes, kept = max(int(votes.max()) + 1, classes, 2), None
    if classes > _MOST_CLASSES:
        kept = _kept_classes(votes if truth is None else np.vstack([votes, truth]))
        votes, classes = _indexes_in(kept, votes), kept.shape[1]
    if votes.size * classes > _MOST_SCORES:
        raise ValueError(
            f"a score for each class would take {votes.size * classes * 8 / 1e9:,.0f} GB; pass "
            "fewer samples at a time"
        )
    vectors = np.equal(votes[..., np.newaxis], np.arange(classes)).astype(np.float64)
    vectors[votes == ABSTAINS] = 1 / classes
    return VoteScores(vectors, kept)


def _kept_classes(labels: NDArray[np.int64]) -> NDArray[np.int64]:
    """Choose for each sample the classes that its one-hot vectors have entries for.

    Every class with a vote is chosen.  A few spare classes without votes are added, so that liars
    can vote for a class that no model has named.

    Args:
        labels: the votes, optionally with the true classes as an extra row; shape (models,
            samples).

    Returns:
        The numbers of the chosen classes in ascending order; shape (samples, classes).
    """
    # The spares are the lowest unused classes: these win ties, so liars gain nothing from others.
    number = len(labels) + 2
    ascending = np.sort(labels, axis=0)
    is_new = ascending >= 0
    is_new[1:] &= ascending[1:] != ascending[:-1]
    lowest = np.arange(number)[:, np.newaxis]
    is_free = np.stack([(labels != one).all(axis=0) for one in range(number)])
    is_free &= is_free.cumsum(axis=0) <= number - is_new.sum(axis=0)
    beyond = np.iinfo(np.int64).max
    found = np.vstack([np.where(is_new, ascending, beyond), np.where(is_free, lowest, beyond)])
    return np.sort(found, axis=0)[:number].T.copy()


def _indexes_in(kept: NDArray[np.int64], labels: NDArray[np.int64]) -> NDArray[np.int64]:
    """Replace the class of each sample by its index in the sample's row of ``kept``.

    Args:
        kept: the classes that have scores, in ascending order; shape (samples, classes).
        labels: the class of each sample; -1 stays -1.  Shape (..., samples).
    """
    lower = sum((column < labels for column in kept.T), np.zeros(labels.shape, dtype=np.int64))
    return np.where(labels < 0, labels, lower)

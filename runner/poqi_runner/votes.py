"""Votes of all models as class numbers: the input of a vote, and its form as one-hot scores."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.arrays import TooLargeError
from poqi_runner.errors import DataError

MOST_DENSE_VOTES = 1 << 27
"""Limit on models times samples for an array with a place for every vote, which amounts to 1 GB."""

type Probabilities = Callable[
    ["NDArray[np.int64] | slice[int | None, int | None, None]"], NDArray[np.float64]
]
"""Function from positions of samples to their probabilities; shape (models, samples, classes).

A model that abstains has equal probabilities, and one that gives only a label has 1 for it.
"""

type KeyColumns = Mapping[str, Sequence[Hashable]]
"""Name of each of the user's columns that name the samples -> its cell for each sample."""


def check_table(models: int, samples: int) -> None:
    """Check that a table with a place for every vote is within :data:`MOST_DENSE_VOTES`.

    Raises:
        TooLargeError: the table is too large.
    """
    if models * samples > MOST_DENSE_VOTES:
        raise TooLargeError(
            f"{models:,} models and {samples:,} samples are too large for this: the limit is "
            f"{MOST_DENSE_VOTES:,} for their product; take fewer samples at a time"
        )


class SparseVotes(NamedTuple):
    """Votes as a list without the missing ones, for models that each answer few of the samples.

    The votes are sorted by model, and a model has at most one for a sample.

    Attributes:
        sample: the position of each vote's sample.
        model: the number of each vote's model.
        label: the class number of each vote.
        shape: ``(models, samples)``.
    """

    sample: NDArray[np.int64]
    model: NDArray[np.int64]
    label: NDArray[np.int64]
    shape: tuple[int, int]


class NodeAnswers(NamedTuple):
    """Answers of all models to the same samples, encoded as class numbers: the input of a vote.

    Attributes:
        votes: each model's class number, or -1 if it abstains; int64, shape (models, samples).
            Masks have additional axes for the pixels.  A large table that is mostly empty comes as
            :class:`SparseVotes`.  :attr:`labels` is always an array.
        nodes: the names of the models; empty if the user gave none.
        classes: the class names, indexed by class number; empty if the classes are unnamed.
        samples: the names of the samples; empty if the user gave none.
        warnings: messages about answers that may have been misinterpreted.
        scores: computes the probabilities of some samples, or pixels; None if no model gave scores.
        labels_of_sets: the label names of a multi-label task; otherwise empty.  In such a task,
            ``votes`` has an extra last axis with a 0 or 1 for each label.
        guess: what was inferred about the user's tables, as text to show; empty if nothing was.
        unreadable: the number of texts that state no clear answer, and so count as abstentions.
        may_be_crowd: False if every model was asked about every sample, so that a missing vote is
            an abstention.
        key_columns: the columns from which ``samples`` was made; None if there are none.
        keeps_numbers: True if ``classes`` are only for display, and the answers are class numbers.
        answer_type: the dtype in which most estimators predict; empty if there are none.
        agreeing_by_chance: the models of which a warning says that they agree only by chance.
        unsent: a row with the classes of each crashed model; None without any.  Such a model
            abstains in ``votes``, but is still in ``scores``.
    """

    votes: NDArray[np.int64] | SparseVotes
    nodes: tuple[str, ...]
    classes: tuple[Hashable, ...]
    samples: tuple[Hashable, ...]
    warnings: tuple[str, ...] = ()
    scores: Probabilities | None = None
    labels_of_sets: tuple[Hashable, ...] = ()
    guess: str = ""
    unreadable: int = 0
    may_be_crowd: bool = False
    key_columns: KeyColumns | None = None
    keeps_numbers: bool = False
    answer_type: str = ""
    agreeing_by_chance: tuple[str, ...] = ()
    unsent: NDArray[np.int64] | None = None

    @property
    def labels(self) -> NDArray[np.int64]:
        """The votes as one array, which is built anew each time if they are sparse.

        Raises:
            DataError: the array would be too large.
        """
        if not isinstance(self.votes, SparseVotes):
            return self.votes
        check_table(*self.votes.shape)
        labels = np.full(self.votes.shape, ABSTAINS)
        labels[self.votes.model, self.votes.sample] = self.votes.label
        return labels

    @property
    def vectors(self) -> NDArray[np.float64] | None:
        """The probabilities of all samples, computed anew each time; None if there are none."""
        return None if self.scores is None else self.scores(slice(None))


def labels_or_abstentions(vectors: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the class with the highest output, or -1 if all classes have the same output."""
    labels = np.asarray(vectors.argmax(axis=-1), dtype=np.int64)
    # Fast path: only rows whose first and last class are equal need the full check.
    tied = vectors[..., 0] == vectors[..., -1]
    if tied.any() and vectors.shape[-1] > 1:
        tied[tied] = (vectors[tied] == vectors[tied][:, :1]).all(axis=1)
        labels[tied] = ABSTAINS
    return labels


_MOST_CLASSES = 100
"""Number of classes up to which one-hot vectors have an entry for every class.

With more classes, as with free-text answers, such vectors would waste memory.  A sample's vectors
then have entries only for the classes that received votes, plus a few that liars could choose.
"""

_SPARE_CLASSES = 2
"""Number of classes without a vote that such a sample has entries for, at least."""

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
        DataError: the scores would need too much memory.
    """
    classes, kept = max(int(votes.max()) + 1, classes, 2), None
    if classes > _MOST_CLASSES:
        kept = _kept_classes(votes if truth is None else np.vstack([votes, truth]))
        votes, classes = _indexes_in(kept, votes), kept.shape[1]
    if votes.size * classes > _MOST_SCORES:
        raise DataError(
            f"the votes as scores are too large: {votes.size * classes:,} numbers, and the "
            f"limit is {_MOST_SCORES:,}; pass fewer samples at a time"
        )
    vectors = np.equal(votes[..., np.newaxis], np.arange(classes)).astype(np.float64)
    vectors[votes == ABSTAINS] = 1 / classes
    return VoteScores(vectors, kept)


def fits_as_scores(models: int, samples: int, classes: int) -> bool:
    """Return whether :func:`scores_of_votes` takes a table of this size with its true labels."""
    kept = classes if classes <= _MOST_CLASSES else models + 1 + _SPARE_CLASSES
    return models * samples * kept <= _MOST_SCORES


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
    number = len(labels) + _SPARE_CLASSES
    ascending = np.sort(labels, axis=0)
    is_new = ascending >= 0
    is_new[1:] &= ascending[1:] != ascending[:-1]
    lowest = np.arange(number)[:, np.newaxis]
    is_free = np.stack([(labels != label).all(axis=0) for label in range(number)])
    is_free &= is_free.cumsum(axis=0) <= number - is_new.sum(axis=0)
    beyond = np.iinfo(np.int64).max
    chosen = np.vstack([np.where(is_new, ascending, beyond), np.where(is_free, lowest, beyond)])
    return np.sort(chosen, axis=0)[:number].T.copy()


def _indexes_in(kept: NDArray[np.int64], labels: NDArray[np.int64]) -> NDArray[np.int64]:
    """Replace the class of each sample by its index in the sample's row of ``kept``.

    Args:
        kept: the classes that have scores, in ascending order; shape (samples, classes).
        labels: the class of each sample; -1 stays -1.  Shape (..., samples).
    """
    lower = sum((column < labels for column in kept.T), np.zeros(labels.shape, dtype=np.int64))
    return np.where(labels < 0, labels, lower)


def softmax(logits: NDArray[np.float64]) -> NDArray[np.float64]:
    """Compute the softmax over the last axis."""
    powers = np.exp(logits - logits.max(axis=-1, keepdims=True))
    return np.asarray(powers / powers.sum(axis=-1, keepdims=True))

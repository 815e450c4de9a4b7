"""The honest votes of each sample, counted: where liars can tip a majority, and with what."""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.voting.tally import Integers


def count_votes(votes: Integers, classes: int) -> Integers:
    """Count votes of shape (models, samples); the result has the shape (classes, samples)."""
    samples = votes.shape[1]
    cells = (votes - ABSTAINS) * samples + np.arange(samples)
    counts = np.bincount(cells.ravel(), minlength=(classes + 1) * samples)
    return counts.reshape(classes + 1, samples)[1:]


def measure_leads(votes: Integers, labels: Integers, classes: int) -> Integers:
    """Return by how many votes each sample's label is ahead of all others, or behind."""
    counts = count_votes(votes, classes)
    samples = np.arange(len(labels))
    own = counts[labels, samples]
    counts[labels, samples] = 0
    return np.asarray(own - counts.max(axis=0))


def put_lies(outputs: LabelledScores, liars: tuple[int, ...], lies: Integers) -> Integers:
    """Return all votes as class numbers, if the liars vote for these positions in the vectors."""
    votes = outputs.votes.copy()
    votes[list(liars)] = lies
    return outputs.classes_at(votes)


class CloseVotes:
    """The votes that some liars face.  All labels are positions in the models' vectors.

    Attributes:
        rivals: for each sample, the wrong label with most honest votes; the lowest of equals.
        can_tie: the samples in which the liars can give a wrong label as many votes as the truth.
        keeps_majority: the samples that a majority gets right whatever the liars send, if the
            lowest class wins a tie.
    """

    def __init__(self, outputs: LabelledScores, liars: tuple[int, ...]) -> None:
        self._truth = truth = outputs.truth
        self._liars = len(liars)
        self._honest = np.delete(outputs.votes, liars, axis=0)
        self._classes = outputs.vectors.shape[2]
        counts = count_votes(self._honest, self._classes)
        samples = np.arange(outputs.samples)
        right = counts[truth, samples]
        counts[truth, samples] = -1
        self.rivals: Integers = counts.argmax(axis=0)
        lead = right - counts[self.rivals, samples] - len(liars)
        wins_tie = (lead == 0) & (truth < self.rivals) & (right > 0)
        self.can_tie: NDArray[np.bool_] = lead <= 0
        self.keeps_majority: NDArray[np.bool_] = (lead > 0) | wins_tie

    def list_tipping_lies(self) -> Iterator[Integers]:
        """Yield three ways to tip close votes, each as the label that all liars send per sample.

        The liars mostly side with the others, so a rule that learns finds them reliable.
        """
        yield np.where(self.can_tie, self.rivals, self._truth)
        yield np.where(self.keeps_majority, self._truth, self.rivals)
        yield self._back_runner_up()

    def _back_runner_up(self) -> Integers:
        """Return the runner-up in close votes, and elsewhere the leader, be it true or not."""
        counts = count_votes(self._honest, self._classes)
        samples = np.arange(len(self._truth))
        # Of equal labels the liars take the highest, which a majority would not choose by itself.
        leaders = self._classes - 1 - counts[::-1].argmax(axis=0)
        most = counts[leaders, samples]
        counts[leaders, samples] = -1
        runners_up = self._classes - 1 - counts[::-1].argmax(axis=0)
        is_close = most - counts[runners_up, samples] <= self._liars
        return np.asarray(np.where(is_close, runners_up, leaders), dtype=np.int64)

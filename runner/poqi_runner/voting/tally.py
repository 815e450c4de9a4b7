"""Count the votes of a table, in time and memory that grow with the votes that were cast.

A *candidate* is a label that has a vote in a sample.  Each pixel of a mask, and each label of a
set, counts as a sample.
"""

from collections.abc import Iterator
from functools import cached_property
from math import prod

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.votes import SparseVotes

type Integers = NDArray[np.int64]

type VoteTable = Integers | SparseVotes
"""Each model's label, or -1, in an array of shape (models, samples, ...); or a list of votes."""

_BLOCK = 1 << 16
"""Number of votes that are counted at a time, few enough to stay in the processor's cache."""

_LEAST_SAMPLES = 64
"""Number of samples that a block has in any case, as each block costs some time for each model."""

_CELLS_FOR_A_VOTE = 8
"""Up to this many pairs of sample and class for each vote, counting beats sorting."""


class VoteTally:
    """The votes and the candidates of some consecutive samples, which are numbered from 0.

    Attributes:
        votes: the votes, sorted by model.
        where: the place of these samples in the whole table.
        sample: the sample of each candidate, in ascending order.
        label: the label of each candidate, in ascending order within a sample.
        count: the number of votes for each candidate.
    """

    def __init__(self, votes: SparseVotes, first: int = 0) -> None:
        self.votes = votes
        self.models, self.samples = votes.shape
        self.where = slice(first, first + self.samples)
        self.classes = int(votes.label.max(initial=0)) + 1
        self._cell_of_vote = votes.sample * self.classes + votes.label
        self._is_crowded = self.samples * self.classes <= _CELLS_FOR_A_VOTE * len(votes.label)
        if self._is_crowded:
            counts = np.bincount(self._cell_of_vote)
            self._cells = np.flatnonzero(counts > 0)
            self.count = counts[self._cells]
        else:
            self._cells, self.count = np.unique(self._cell_of_vote, return_counts=True)
        self.sample = self._cells // self.classes
        self.label = self._cells - self.sample * self.classes

    @cached_property
    def candidate_of_vote(self) -> Integers:
        """The number of the candidate that each vote is for."""
        if not self._is_crowded:
            return np.searchsorted(self._cells, self._cell_of_vote)
        numbers = np.empty(self.samples * self.classes, dtype=np.int64)
        numbers[self._cells] = np.arange(len(self._cells))
        return np.asarray(numbers[self._cell_of_vote])

    @cached_property
    def cast(self) -> Integers:
        """The number of votes in each sample."""
        cast = np.zeros(self.samples, dtype=np.int64)
        np.add.at(cast, self.sample, self.count)
        return cast

    @cached_property
    def most(self) -> Integers:
        """The highest number of votes that a candidate has in each sample."""
        return self.greatest(self.count)

    def greatest(self, values: Integers) -> Integers:
        """Return for each sample the greatest of its candidates' ``values``, and at least 0."""
        greatest = np.zeros(self.samples, dtype=np.int64)
        np.maximum.at(greatest, self.sample, values)
        return greatest


def tallies(table: VoteTable) -> Iterator[VoteTally]:
    """Count a table block by block, in the order of its samples."""
    if isinstance(table, SparseVotes):
        yield VoteTally(table)
        return
    flat = _flat(table)
    step = max(_LEAST_SAMPLES, _BLOCK // len(flat))
    for first in range(0, flat.shape[1], step):
        yield VoteTally(_listed(flat[:, first : first + step]), first)


def size_of(table: VoteTable) -> tuple[int, int]:
    """Return the number of models and the number of samples."""
    return table.shape[0], prod(table.shape[1:])


def votes_of_models(table: VoteTable) -> Integers:
    """Return how many votes each model has cast."""
    if isinstance(table, SparseVotes):
        return np.bincount(table.model, minlength=table.shape[0])
    return np.array([np.count_nonzero(labels != ABSTAINS) for labels in table])


def is_mostly_empty(table: VoteTable) -> bool:
    """Return whether most answers are missing, as in a crowd, so that they are not mistakes."""
    return bool(2 * votes_of_models(table).sum() < prod(table.shape))


def find_unanswered(table: VoteTable) -> Integers:
    """Return the positions of the samples without any vote, which never count as right."""
    if isinstance(table, SparseVotes):
        return np.flatnonzero(np.bincount(table.sample, minlength=table.shape[1]) == 0)
    return np.flatnonzero(table.max(axis=0) == ABSTAINS)


def find_constant_models(table: VoteTable, least_votes: int) -> dict[int, int]:
    """Return model -> its label, for those with at least ``least_votes`` that all are the same."""
    if isinstance(table, SparseVotes):
        ends = table.model.searchsorted(np.arange(table.shape[0] + 1))
        busy = np.flatnonzero(np.diff(ends) >= least_votes).tolist()
        given = ((model, table.label[ends[model] : ends[model + 1]]) for model in busy)
    else:
        given = ((model, own[own != ABSTAINS]) for model, own in enumerate(_flat(table)))
    return {
        model: int(labels[0])
        for model, labels in given
        if len(labels) >= least_votes and (labels == labels[0]).all()
    }


def matches_of(table: VoteTable, labels: Integers) -> tuple[Integers, Integers]:
    """Count for each model the samples in which it gives ``labels``, and those with any answer.

    Samples whose label is -1 are left out.
    """
    if isinstance(table, SparseVotes):
        wanted, models = labels[table.sample], table.shape[0]
        return (
            np.bincount(table.model[wanted == table.label], minlength=models),
            np.bincount(table.model[wanted != ABSTAINS], minlength=models),
        )
    equal, answered = np.zeros((2, len(table)), dtype=np.int64)
    known = labels != ABSTAINS
    for model, own in enumerate(_flat(table)):
        equal[model] = np.count_nonzero(known & (own == labels))
        answered[model] = np.count_nonzero(known & (own != ABSTAINS))
    return equal, answered


def is_given(table: VoteTable, labels: Integers) -> NDArray[np.bool_]:
    """Return for each sample whether some model gives its label; never for the label -1."""
    found = np.zeros(len(labels), dtype=np.bool_)
    for tally in tallies(table):
        is_wanted = tally.label == labels[tally.where][tally.sample]
        found[tally.where][tally.sample[is_wanted]] = True
    return found


def part_of(table: VoteTable, samples: Integers) -> SparseVotes:
    """Return the votes on ``samples``, which are distinct and get their positions as numbers."""
    if not isinstance(table, SparseVotes):
        return _listed(_flat(table)[:, samples])
    numbers = np.full(table.shape[1], -1)
    numbers[samples] = np.arange(len(samples))
    renumbered = numbers[table.sample]
    kept = np.flatnonzero(renumbered >= 0)
    shape = table.shape[0], len(samples)
    return SparseVotes(renumbered[kept], table.model[kept], table.label[kept], shape)


def samples_answered_by(table: VoteTable, models: Integers) -> Integers:
    """Return the positions of the samples that any of ``models`` answers, in ascending order."""
    if not isinstance(table, SparseVotes):
        return np.flatnonzero((_flat(table)[models] != ABSTAINS).any(axis=0))
    samples = table.sample[np.isin(table.model, models, kind="table")]
    return np.flatnonzero(np.bincount(samples))


def labels_of(table: VoteTable, models: Integers) -> Integers:
    """Return the label that each of ``models`` gives each sample, or -1 if it gives none."""
    if not isinstance(table, SparseVotes):
        return _flat(table)[models]
    labels = np.full((len(models), table.shape[1]), ABSTAINS)
    for own, model in zip(labels, models, strict=True):
        votes = slice(*table.model.searchsorted([model, model + 1]))
        own[table.sample[votes]] = table.label[votes]
    return labels


def excerpt_of(table: VoteTable, most_votes: int) -> SparseVotes:
    """Return all votes, or about ``most_votes`` of them on samples that are drawn with a seed."""
    drawn = drawn_samples(table, most_votes)
    if len(drawn) == size_of(table)[1]:
        return table if isinstance(table, SparseVotes) else _listed(_flat(table))
    return part_of(table, drawn)


def drawn_samples(table: VoteTable, most_votes: int) -> Integers:
    """Return the positions of the samples of :func:`excerpt_of`, in ascending order."""
    samples, cast = size_of(table)[1], int(votes_of_models(table).sum())
    if cast <= most_votes:
        return np.arange(samples)
    drawn = np.random.default_rng(0).choice(samples, samples * most_votes // cast, replace=False)
    return np.sort(drawn)


def _flat(table: Integers) -> Integers:
    return table.reshape(size_of(table))


def _listed(labels: Integers) -> SparseVotes:
    """List the votes of an array of shape (models, samples)."""
    models, samples = labels.shape
    if labels.min(initial=0) == ABSTAINS:
        model, sample = np.nonzero(labels != ABSTAINS)
        return SparseVotes(sample, model, labels[model, sample], (models, samples))
    sample, model = np.tile(np.arange(samples), models), np.arange(models).repeat(samples)
    return SparseVotes(sample, model, labels.ravel(), (models, samples))

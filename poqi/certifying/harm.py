"""The worst that liars can do to a vote or an average, in time that grows with the votes.

Liars do most harm if they leave the label that they attack, and all support its strongest rival.
A tie counts as lost, so no result depends on the order of the classes or of the models.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.arrays import row_slices
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.decisions import ROUNDING
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats

type Flags = NDArray[np.bool_]

type Placement = tuple[int, ...]
"""Numbers of the models that lie, in ascending order."""

type Liars = Placement | int
"""Certain models; or any so many of them, which are chosen anew for each sample."""


class Harm(NamedTuple):
    """The worst that some liars can do, as boolean arrays of shape (samples,).

    If one machine aggregates all answers, no protocol runs, and ``blocked`` and ``conflict`` are
    None.

    Attributes:
        certified: the sample can end only with its true label, and without a tie.
        breakable: the sample can get a wrong label.
        differ: honest nodes can decide different labels.
        blocked: an honest node can be prevented from ever deciding.
        conflict: the vote can end without a clear winner.
    """

    certified: Flags
    breakable: Flags
    differ: Flags
    blocked: Flags | None = None
    conflict: Flags | None = None


def number_of(liars: Liars) -> int:
    """Return how many models lie."""
    return liars if isinstance(liars, int) else len(liars)


class Margins:
    """The votes for the true label of each sample, and for the labels that can rival it."""

    def __init__(self, votes: Integers, truth: Integers, most_liars: int) -> None:
        """Count ``votes`` of shape (models, samples)."""
        samples = np.arange(len(truth))
        counts = np.zeros(
            (len(truth), max(int(votes.max()), int(truth.max()), 2) + 1), dtype=np.int32
        )
        for own in votes:
            counts[samples, own] += own != ABSTAINS
        right = counts[samples, truth]
        counts[samples, truth] = -1
        # Liars can weaken only so many wrong labels, and the next two may then lead.
        rivals = np.argsort(-counts, axis=1)[:, : min(most_liars + 2, counts.shape[1] - 1)].T
        self._votes = votes
        self._labels = np.vstack([truth, rivals])
        self._counts = np.vstack([right, counts[samples, rivals]])

    @property
    def strongest_rivals(self) -> Integers:
        """For each sample, the wrong label with most votes."""
        return np.asarray(self._labels[1])

    def holds(self, liars: Liars, support: int, late: int = 0) -> Flags:
        """Return for each sample whether the true label wins alone, whatever ``liars`` send.

        It needs ``support`` votes, and the votes of ``late`` honest models can be missing.
        """
        counts, gone = self._honest_counts(liars)
        left = counts[0] - gone - late
        return np.asarray((left >= support) & (left > counts[1:].max(axis=0) + number_of(liars)))

    def harm_between_nodes(self, liars: Liars, support: int, late: int) -> Harm:
        """Return the harm if all honest nodes count the same votes, as for :meth:`holds`."""
        can_lose, is_close, leading = self._dangers(liars, support, late)
        never = np.zeros_like(can_lose)
        conflict = is_close | (leading < support)
        return Harm(self.holds(liars, support, late), can_lose, never, never, conflict)

    def harm_of_majority(self, liars: Liars) -> Harm:
        """Return the harm if each honest node takes the majority of what it has received."""
        can_lose, is_close, _ = self._dangers(liars, 1, 0)
        return Harm(self.holds(liars, 1), can_lose, is_close & (number_of(liars) > 0))

    def _dangers(self, liars: Liars, support: int, late: int) -> tuple[Flags, Flags, Integers]:
        """Return where a wrong label can win, where the lead is close, and its least votes."""
        counts, gone = self._honest_counts(liars)
        rival = counts[1:].max(axis=0) + number_of(liars)
        second, first = np.sort(counts, axis=0)[-2:]
        leading = first - gone - late
        can_lose = (rival >= support) & (rival >= counts[0] - gone - late)
        return can_lose, leading <= second + number_of(liars), leading

    def _honest_counts(self, liars: Liars) -> tuple[NDArray[np.int32], int]:
        """Return the votes without those of known liars, and the number of unknown liars."""
        if isinstance(liars, int):
            return self._counts, liars
        return self._counts - sum(self._votes[model] == self._labels for model in liars), 0


def harm_of_average(
    vectors: Floats, weights: AccuracyWeights, truth: Integers, liars: Liars
) -> Harm:
    """Return the harm if each honest node takes a weighted average of what it has received.

    Liars are restricted to probability vectors; otherwise a single one could make any class win.
    """
    models, samples, classes = vectors.shape
    holds = np.empty((2, samples), dtype=np.bool_)
    for here in row_slices(samples, models * classes):
        scores, shares = vectors[:, here].astype(np.float64), weights.of_samples(here)
        totals, rows = np.einsum("ns,nsk->sk", shares, scores), np.arange(scores.shape[1])
        some = slice(None) if isinstance(liars, int) else [*liars]
        for found, labels in zip(holds, (truth[here], totals.argmax(axis=1)), strict=True):
            # A liar takes back its own share of the label's lead, and adds its weight to the rival.
            own = scores[some]
            swings = shares[some, :, None] * (1 + own[:, rows, labels, None] - own)
            if isinstance(liars, int):
                swings = np.sort(swings, axis=0)[models - liars :]
            leads = totals[rows, labels, None] - totals - swings.sum(axis=0)
            leads[rows, labels] = np.inf
            found[here] = leads.min(axis=1) > ROUNDING * shares.sum(axis=0)
    return Harm(holds[0], ~holds[0], ~holds[1] & (number_of(liars) > 0))

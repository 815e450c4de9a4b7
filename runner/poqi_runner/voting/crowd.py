"""Tell a crowd, in which each sample has some of many voters, from models that were all asked."""

from bisect import bisect_left
from collections.abc import Sequence

import numpy as np

from poqi_core.protocols.rules import most_faults
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.tally import VoteTable, is_mostly_empty, part_of, size_of, tallies

_FEWEST = 8
"""Least number of voters in a crowd.  Less than half of fewer voters withstand no liar at all."""


def is_crowd(table: VoteTable, liars: int = 0) -> bool:
    """Return whether many voters leave a table mostly empty, whatever ``liars`` of them send.

    The votes by which some samples exceed half of the voters are weighed against those that the
    other samples lack.  What a sample lacks is shared among its voters, and the f largest shares
    count only as much as the next.  So liars cannot empty a full table by adding samples.
    """
    models = size_of(table)[0]
    if models - liars < _FEWEST or not is_mostly_empty(table):
        return False
    if (
        isinstance(table, SparseVotes)
        and np.bincount(table.sample, minlength=1).max() + liars < models / 2
    ):
        return True  # No sample is half full, so nothing needs to be weighed.
    surplus, lacks, has_full_sample = 0.0, np.zeros(models), False
    for tally in tallies(table):
        cast, votes = tally.cast + liars, tally.votes
        surplus += (cast - models / 2).clip(0).sum()
        has_full_sample |= 2 * int(cast.max(initial=0)) >= models
        shares = (models / 2 - cast).clip(0) / cast.clip(1)
        lacks += np.bincount(votes.model, shares[votes.sample], models)
    honest = np.sort(lacks)[: models - liars]
    largest = honest[max(len(honest) - 1 - most_faults(models), 0)]
    return not has_full_sample or bool(surplus < honest.clip(max=largest).sum() - 1e-6)


def is_crowd_beside(table: VoteTable, crashed: Sequence[int]) -> bool:
    """Return whether the voters are a crowd even if the ``crashed`` ones answer every sample."""
    if not is_crowd(table):
        return False
    if not crashed:
        return True
    samples = np.arange(size_of(table)[1])
    votes = part_of(table, samples)
    is_sent = ~np.isin(votes.model, crashed)
    model = np.concatenate([votes.model[is_sent], np.repeat(crashed, len(samples))])
    sample = np.concatenate([votes.sample[is_sent], np.tile(samples, len(crashed))])
    order = np.argsort(model, kind="stable")
    return is_crowd(SparseVotes(sample[order], model[order], np.zeros_like(model), votes.shape))


def liars_leaving_a_crowd(table: VoteTable, most: int) -> int:
    """Return up to ``most`` liars who cannot fill the table of a crowd; 0 for any other table."""
    if not most or is_crowd(table, most):
        return most
    return bisect_left(range(1, most), True, key=lambda liars: not is_crowd(table, liars))

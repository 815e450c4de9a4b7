"""Search for blocs of voters, and let a few samples whose true answer is known judge them.

A *bloc* is a set of voters whose votes predict each other better than those of the rest do.  Votes
alone cannot tell liars from experts, and a few known samples say little about each voter.  But they
can choose among a few results: that of learned weights, and the same without each of some blocs.
"""

from collections.abc import Iterator
from math import exp, lgamma, log, log10, sqrt
from typing import NamedTuple, overload

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import percent
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.tally import (
    Integers,
    VoteTable,
    VoteTally,
    matches_of,
    part_of,
    votes_of_models,
)
from poqi_runner.voting.weights import (
    Floats,
    Weights,
    learned_weights,
    learning_excerpt,
    summable,
    sums_by,
)

type Voters = NDArray[np.bool_]
"""True for each model that belongs to a set."""

_FIRST_SHARE, _MOST_SHARE, _PASSES = 0.31, 0.36, 8
"""The share of all votes with which a bloc starts and to which it can grow, in so many passes."""

_IMAGINARY_VOTES, _IMAGINARY_MATES = 5, 0.6
"""Smoothing of a voter's record, and of the prediction that its mates make for a vote."""

_LEAST_ASKED = 8
"""Number of known samples that a voter must answer to be judged by them alone."""

_LOOSE = 1.4
"""The :attr:`Cohesion.tightness` that a bloc of honest voters may have.

Real crowds stay below it.  A bloc that exceeds it by 1 counts as fully *tight*.
"""

_MARGIN = 1.5
"""Another result replaces the learned one if it leads by this number of known samples, and by one
standard deviation."""

_FOR_TIGHT, _FOR_FAILING, _FOR_SURPRISE = 2.5, 4, 3
"""Head start, in known samples, that a result has instead if it leaves out a tight bloc; if each
member fails the known samples; and for each power of ten by which it is surprisingly tame there."""

_FAR, _UNLIKELY = 0.22, 0.03
"""A result that differs from the majority on a greater share of the samples is dropped, if the
known samples show far less of its differences to another result than is likely by chance."""


class Cohesion(NamedTuple):
    """How alike a bloc votes, counted over the pairs of votes on the same sample.

    Attributes:
        pairs_within: the number of pairs of two members' votes.
        equal_within: the number of those that are equal.
        pairs_across: the number of pairs of a member's vote and another voter's.
        equal_across: the number of those that are equal.
    """

    pairs_within: int
    equal_within: int
    pairs_across: int
    equal_across: int

    @classmethod
    def of(cls, tally: VoteTally, bloc: Voters) -> Cohesion:
        """Count the pairs."""
        inside = bloc[tally.votes.model]
        alike = np.bincount(tally.candidate_of_vote[inside], minlength=len(tally.count))
        cast = np.bincount(tally.votes.sample[inside], minlength=tally.samples)
        return cls(
            pairs_within=int(cast @ (cast - 1)) // 2,
            equal_within=int(alike @ (alike - 1)) // 2,
            pairs_across=int(cast @ (tally.cast - cast)),
            equal_across=int(alike @ (tally.count - alike)),
        )

    @property
    def tightness(self) -> float:
        """Logarithm of the factor by which members differ less from each other than from others.

        The shares are smoothed, so that a few pairs prove little.
        """
        across = (self.equal_across + 1) / (self.pairs_across + 2)
        within = (self.equal_within + across) / (self.pairs_within + 1)
        return log((1.02 - across) / (1.02 - within))

    def clause(self) -> str:
        """Say how often the votes are equal; there must be a pair within the bloc."""
        within = f"{percent(self.equal_within / self.pairs_within, 0)} % of their votes"
        if not self.pairs_across:
            return f"{within} match each other"
        across = percent(self.equal_across / self.pairs_across, 0)
        return f"{within} match each other, {across} % the others'"


class BlocChoice(NamedTuple):
    """Way to vote that the known samples chose.

    Attributes:
        weights: the weights of the remaining models; None if each vote counts as one.
        left_out: the models whose votes do not count.
        evidence: what was seen, as a clause.
    """

    weights: Weights | None
    left_out: Voters
    evidence: str


class _Result(NamedTuple):
    """Labels that one way to vote gives the samples of an excerpt, and the known samples."""

    weights: Weights | None
    left_out: Voters
    labels: Integers
    on_known: Integers


def choose_bloc(table: VoteTable, samples: Integers, truth: Integers) -> BlocChoice:
    """Choose whom to leave out, from the ``truth`` of the distinct ``samples``."""
    tally, known = VoteTally(learning_excerpt(table)), part_of(table, samples)

    def result(left_out: Voters, *, learns: bool = True) -> _Result:
        parts = without_models(tally.votes, left_out), without_models(known, left_out)
        weights = learned_weights(parts[0]) if learns else None
        if weights is not None:
            weights = weights._replace(of_models=weights.of_models * ~left_out)
        labels = (decide(part, Gate(0), weights=weights, independent=True).labels for part in parts)
        return _Result(weights, left_out, *labels)

    def right(result: _Result) -> int:
        return int((result.on_known == truth).sum())

    def tightness(result: _Result) -> float:
        if not result.left_out.any():
            return 0
        return float(np.clip(Cohesion.of(tally, result.left_out).tightness - _LOOSE, 0, 1))

    def merit(result: _Result) -> float:
        out, differs = result.left_out, int((result.on_known != learned.on_known).sum())
        fails = 3 * passed[out].sum() * asked[~out].sum() < passed[~out].sum() * asked[out].sum()
        fails &= failing[out].all()
        surprise = max(0, -log10(_chance_of_so_few_differences(result, learned)) - 1)
        # Experts are tight as well, but with them few known samples are missed.
        start = min(_FOR_TIGHT, len(truth) - right(learned))
        start += _FOR_FAILING * fails + _FOR_SURPRISE * surprise
        margin = (_MARGIN + sqrt(differs + 1)) * (result is not learned)
        tight = 1 if fails else tightness(result)
        return float(right(result) + tight * start - (1 - tight) * margin)

    passed, asked = matches_of(known, truth)
    average = passed.sum() / max(int(asked.sum()), 1)
    shortfall = average * asked - passed
    # Those who fail beyond doubt need no mates, and may be the majority.
    failing = shortfall > 1.5 * np.sqrt(asked * average * (1 - average)) + 1
    failing &= asked >= _LEAST_ASKED
    nobody = np.zeros(tally.models, dtype=np.bool_)
    learned, majority = result(nobody), result(nobody, learns=False)
    grown = grown_blocs(tally, learned.labels, shortfall / (asked + 2))
    blocs = {bloc.tobytes(): bloc for bloc in (*grown, failing)}
    results = [learned, majority, *(result(bloc) for bloc in blocs.values() if bloc.any())]
    best = max(results, key=merit)
    if (
        tightness(best) < 0.5
        and (best.labels != majority.labels).mean() > _FAR
        and min(_chance_of_so_few_differences(best, other) for other in results) < _UNLIKELY
    ):
        evidence = (
            "each vote counts as one, as the models differ less on the known samples than on the "
            "others: these are too easy, or not secret"
        )
        return BlocChoice(None, nobody, evidence)
    if best is learned:
        evidence = f"learned weights get {right(best):,} of them right"
        return BlocChoice(best.weights, nobody, f"{evidence}, the majority {right(majority):,}")
    if best is majority:
        evidence = f"each vote counts as one, which gets {right(best):,} of them right"
        return BlocChoice(None, nobody, f"{evidence}, and learned weights {right(learned):,}")
    out = best.left_out
    evidence = (
        f"on the known samples, {passed[out].sum():,} of their {asked[out].sum():,} votes are "
        f"right, and {passed[~out].sum():,} of the others' {asked[~out].sum():,}; the vote gets "
        f"{right(best):,} right without them, and {right(learned):,} with them"
    )
    if tightness(best):
        evidence += f"; {Cohesion.of(tally, out).clause()}"
    return BlocChoice(best.weights, best.left_out, evidence)


@overload
def without_models(table: SparseVotes, left_out: Voters) -> SparseVotes: ...
@overload
def without_models(table: Integers, left_out: Voters) -> Integers: ...
def without_models(table: VoteTable, left_out: Voters) -> VoteTable:
    """Return a table in which the models ``left_out`` abstain."""
    if not left_out.any():
        return table
    if not isinstance(table, SparseVotes):
        return np.where(left_out[:, np.newaxis], -1, table)
    kept = ~left_out[table.model]
    return SparseVotes(table.sample[kept], table.model[kept], table.label[kept], table.shape)


def grown_blocs(
    tally: VoteTally, likeliest: Integers, shortfall: Floats | None = None
) -> Iterator[Voters]:
    """Grow blocs from those with a ``shortfall`` on known samples, the best, and the worst.

    The best and the worst voters are judged by the ``likeliest`` labels.  A bloc can be empty.
    """
    agrees, cast = matches_of(tally.votes, likeliest)
    skill = (agrees + _IMAGINARY_VOTES * 0.7) / (cast + _IMAGINARY_VOTES)
    if shortfall is not None:
        yield _grown(tally, _highest(shortfall, cast, _FIRST_SHARE) & (shortfall > 0))
    yield _grown(tally, _highest(skill, cast, _FIRST_SHARE))
    yield _grown(tally, _highest(-skill, cast, _FIRST_SHARE))


def _highest(scores: Floats, cast: Integers, share: float) -> Voters:
    """Return the voters with the highest scores who cast at most ``share`` of all votes.

    Of voters with equal scores, all or none are taken, so that their order does not matter.
    """
    _, rank = np.unique(-scores, return_inverse=True)
    return np.asarray((np.bincount(rank, cast).cumsum() <= share * cast.sum())[rank])


def _grown(tally: VoteTally, start: Voters) -> Voters:
    """Replace a bloc, some times, by the voters whom it predicts better than the rest does."""
    votes, candidate, cast = tally.votes, tally.candidate_of_vote, votes_of_models(tally.votes)
    _, label, times = np.unique(votes.label, return_inverse=True, return_counts=True)
    usual = times[label] / len(label)
    alike, beside = tally.count[candidate] - 1, tally.cast[votes.sample] - 1
    membership = start.astype(np.float64)
    for _ in range(_PASSES):
        own = membership[votes.model]
        mates_alike = sums_by(candidate, own, len(tally.count))[candidate] - own
        mates = sums_by(votes.sample, own, tally.samples)[votes.sample] - own
        by_rest = (alike - mates_alike + usual) / (beside - mates + 1)
        by_mates = (mates_alike / by_rest + _IMAGINARY_MATES) / (mates + _IMAGINARY_MATES)
        odds = sums_by(votes.model, summable(np.log(by_mates)), tally.models) / summable(np.ones(1))
        fits = _highest(odds / (cast + _IMAGINARY_VOTES), cast, _MOST_SHARE)
        # Sums of such fractions are exact, whatever the order of the models.
        membership = fits * np.rint(512 + 512 * np.tanh((odds - 0.5) / 2)) / 1024
    return membership > 0.5


def _chance_of_so_few_differences(first: _Result, second: _Result) -> float:
    """Return how likely two results differ so rarely on known samples that are like the others."""
    share = ((first.labels != second.labels).sum() + 0.5) / (len(first.labels) + 1)
    known, differ = len(first.on_known), int((first.on_known != second.on_known).sum())
    logarithms = (
        lgamma(known + 1)
        - lgamma(times + 1)
        - lgamma(known - times + 1)
        + times * log(share)
        + (known - times) * log(1 - share)
        for times in range(differ + 1)
    )
    return max(sum(map(exp, logarithms)), 1e-6)

"""Weights of the voters: given by the user, or learned from the table itself.

Learning follows Dawid and Skene ("Maximum likelihood estimation of observer error-rates using the
EM algorithm", Applied Statistics 28, 1979).  It alternates between a *belief* in each candidate and
each voter's *confusions*: how often it gives one label if another is true.  Two things differ:

- Only candidates can be true.
- Imaginary votes pull a voter towards the average of all, so that a few votes prove little.

With too few votes for a matrix of confusions, as for free answers, a voter has only an accuracy.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from numbers import Real
from typing import Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted, inflected
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.tally import (
    Integers,
    VoteTable,
    VoteTally,
    excerpt_of,
    part_of,
    size_of,
    tallies,
    votes_of_models,
)

type Floats = NDArray[np.float64]

type StatedWeights = Sequence[float] | Mapping[str, float] | Floats
type GivenWeights = Literal["learned"] | StatedWeights
"""``"learned"``, or a number for each model: in their order, or by their names."""

_BILLION = 1e9

_DOUBT = 0.01
"""Amount added to each probability in a product, so that no model can veto a class."""

_IMAGINARY_VOTES = 4
"""Number of average votes that are added to a voter's own; half as many for each true class."""

_MOST_PASSES, _SETTLED = 30, 1e-4
"""Learning ends after so many passes, or once the belief in a sample moves less on average."""

_VOTES_TO_LEARN, _VOTES_FOR_A_VOTER = 300_000, 200
"""A larger table is learned from an excerpt that has both these numbers of votes."""

_RARE, _MOSTLY = 0.001, 0.9
"""Labels with a smaller share of the votes form one class, if the others have most of the votes."""

_MOST_CLASSES, _VOTES_FOR_A_CONFUSION, MOST_CONFUSIONS = 32, 10, 1 << 22
"""Limits within which confusions are learned: classes, votes for a pair of classes, and memory."""


class _Pairs(NamedTuple):
    """Each vote, paired with each of some candidates in its sample.

    Attributes:
        candidate: for each pair the position of its candidate among those that were asked for.
        cell: for each pair its place in the flattened confusions.
        classes: the class of each of these candidates.
    """

    candidate: Integers
    cell: Integers
    classes: Integers


class _Confusions(NamedTuple):
    """Logarithms of probabilities, in billionths.  The last class stands for all rare labels.

    Attributes:
        labels: the label of each other class, in ascending order.
        given: that a model gives a class if another is true; shape (models, given, true).
        true: that a class is true.
    """

    labels: Integers
    given: Floats
    true: Floats

    def strengths(self, pairs: _Pairs) -> Floats:
        evidence = sums_by(pairs.candidate, self.given.ravel()[pairs.cell], len(pairs.classes))
        return evidence + self.true[pairs.classes]


class Weights(NamedTuple):
    """What the votes of each model count for.

    Attributes:
        of_models: the weight of each model, for probabilities, and for votes without confusions.
        confusions: None if all votes of a model count the same.
        multiplies: True to multiply the models' probabilities, False to add them.
        of_votes: gives a weight for each vote of a block, in place of its model's.
    """

    of_models: Floats
    confusions: _Confusions | None = None
    multiplies: bool = False
    of_votes: Callable[[VoteTally], Floats] | None = None

    def pooled(self, probabilities: Floats) -> Floats:
        """Return the strengths of candidates from probabilities of shape (models, candidates)."""
        terms = np.log(probabilities + _DOUBT) if self.multiplies else probabilities
        return np.asarray(summable(self.of_models[:, np.newaxis] * terms).sum(axis=0))

    def strengths(self, tally: VoteTally, candidates: Integers) -> Floats:
        """Return how strongly the votes speak for each of ``candidates``, which are ascending."""
        if self.confusions is not None:
            return self.confusions.strengths(_pairs(tally, candidates, self.confusions.labels))
        weights = self.of_votes(tally) if self.of_votes else self.of_models[tally.votes.model]
        return sums_by(tally.candidate_of_vote, summable(weights), len(tally.count))[candidates]


def summable(numbers: Floats) -> Floats:
    """Round to whole billionths, whose sums do not depend on the order of the models."""
    return np.rint(numbers * _BILLION)


def parse_weights(text: str | None) -> GivenWeights | None:
    """Read the value of ``--weights``: ``learned``, ``2,1,1`` or ``ann=2,bob=1,eve=1``.

    Raises:
        ValueError: the text has none of these forms.
    """
    if text is None:
        return None
    if text == "learned":
        return "learned"
    parts = [part.rpartition("=") for part in text.split(",")]
    with suppress(ValueError):
        named = {name.strip(): float(number) for name, _, number in parts if name}
        if not named or len(named) == len(parts):
            return named or [float(number) for *_, number in parts]
    raise ValueError(
        f"--weights takes learned, or one number for each model, such as 2,1,1 or "
        f"ann=2,bob=1,eve=1; not {text!r}"
    )


def weights_of(given: GivenWeights, table: VoteTable, names: Sequence[str]) -> Weights:
    """Learn weights from ``table``, or check those that the user gave.

    Raises:
        ValueError: ``given`` is neither ``"learned"`` nor a number from 0 for each model.
    """
    if isinstance(given, str) and given == "learned":
        return learned_weights(table)
    return check_weights(given, names)


def check_weights(given: StatedWeights, names: Sequence[str]) -> Weights:
    """Return the weights that the user gave for the models with these names.

    Raises:
        ValueError: ``given`` is not a number from 0 for each model.
    """
    if hasattr(given, "keys"):  # Also a series of pandas.
        by_name = {str(name): weight for name, weight in dict(given).items()}
        for name in sorted({*by_name} ^ {*names}, reverse=True):
            problem = "has no weight" if name in names else "has a weight, but is not a model"
            raise ValueError(f"{name!r} {problem}; give one weight for each model")
        numbers: object = [by_name[name] for name in names]
    else:
        numbers = given.tolist() if hasattr(given, "tolist") else given
    if isinstance(numbers, str) or not isinstance(numbers, Sequence):
        raise ValueError(f"weights must be 'learned' or a number for each model, not {given!r}")
    if len(numbers) != len(names):
        raise ValueError(
            f"there {inflected(len(numbers), 'is', 'are')} {counted(len(numbers), 'weight')} for "
            f"{counted(len(names), 'model')}; give one each"
        )
    for name, weight in zip(names, numbers, strict=True):
        if not isinstance(weight, Real) or not 0 <= float(weight) < np.inf:
            raise ValueError(f"the weight of {name} must be a number from 0, not {weight!r}")
    weights = np.array(numbers, dtype=np.float64)
    if not weights.any():
        raise ValueError("all weights are 0; give at least one model a weight above 0")
    # A power of ten keeps 0.1 + 0.2 equal to 0.3.
    return Weights(weights / 10 ** np.floor(np.log10(weights.max())))


def reliability_of(table: VoteTable) -> Floats:
    """Estimate each model's accuracy: how often it gives the label that learned weights favour.

    Samples with a single vote are left out, and a model without other samples gets NaN.
    """
    weights = learned_weights(table)
    right, cast = np.zeros((2, size_of(table)[0]))
    for tally in tallies(table):
        strengths = weights.strengths(tally, np.arange(len(tally.count)))
        strongest = np.full(tally.samples, -np.inf)
        np.maximum.at(strongest, tally.sample, strengths)
        is_best = (strengths == strongest[tally.sample]).astype(np.float64)
        share = is_best / sums_by(tally.sample, is_best, tally.samples)[tally.sample]
        counted = np.flatnonzero(tally.cast[tally.votes.sample] > 1)
        model = tally.votes.model[counted]
        right += sums_by(model, share[tally.candidate_of_vote[counted]], tally.models)
        cast += np.bincount(model, minlength=tally.models)
    return right / np.where(cast > 0, cast, np.nan)


def learning_excerpt(table: VoteTable) -> SparseVotes:
    """Return enough votes of a table to learn about each model."""
    return excerpt_of(table, max(_VOTES_TO_LEARN, _VOTES_FOR_A_VOTER * size_of(table)[0]))


def learned_weights(table: VoteTable, most_confusions: int = MOST_CONFUSIONS) -> Weights:
    """Learn from the votes alone how each model tends to err.

    If models times pairs of classes exceed ``most_confusions``, only accuracies are learned.
    """
    tally = VoteTally(learning_excerpt(table))
    # A vote that stands alone says nothing about its voter.
    tally = VoteTally(part_of(tally.votes, np.flatnonzero(tally.cast > 1)))
    if not tally.samples:
        return Weights(np.ones(tally.models))
    everyone, labels = np.arange(len(tally.count)), _common_labels(tally, most_confusions)
    pairs = None if labels is None else _pairs(tally, everyone, labels)
    firsts = np.searchsorted(tally.sample, np.arange(tally.samples))
    belief, confusions = tally.count / tally.cast[tally.sample], None
    for _ in range(_MOST_PASSES):
        if labels is None or pairs is None:
            strengths = Weights(_log_odds(tally, belief)).strengths(tally, everyone)
        else:
            confusions = _confusions(tally.models, labels, pairs, belief)
            strengths = confusions.strengths(pairs)
        behind = strengths - np.maximum.reduceat(strengths, firsts)[tally.sample]
        before, belief = belief, np.exp(behind / _BILLION)
        belief /= np.add.reduceat(belief, firsts)[tally.sample]
        if np.abs(belief - before).sum() < _SETTLED * tally.samples:
            break
    return Weights(_log_odds(tally, belief), confusions, multiplies=True)


def _common_labels(tally: VoteTally, most_confusions: int) -> Integers | None:
    """Return the labels whose confusions can be learned; None if the votes are too few."""
    labels, numbers = np.unique(tally.label, return_inverse=True)
    cast = len(tally.votes.label)
    shares = sums_by(numbers, tally.count / cast, len(labels))
    common = shares >= _RARE
    classes = np.count_nonzero(common)
    is_feasible = (
        tally.models > 2  # Of two models, either could be the one that errs.
        and 1 < classes <= _MOST_CLASSES
        and shares[common].sum() >= _MOSTLY
        and cast >= _VOTES_FOR_A_CONFUSION * classes**2
        and tally.models * classes**2 <= most_confusions
    )
    return labels[common] if is_feasible else None


def _pairs(tally: VoteTally, candidates: Integers, labels: Integers) -> _Pairs:
    """Pair votes with ``candidates``, which are ascending; ``labels`` are the common ones."""
    classes = np.where(np.isin(tally.label, labels), labels.searchsorted(tally.label), len(labels))
    in_sample = np.bincount(tally.sample[candidates], minlength=tally.samples)
    votes = np.flatnonzero(in_sample[tally.votes.sample] > 0)
    sample, size = tally.votes.sample[votes], len(labels) + 1
    partners = in_sample[sample]
    # The pairs of a vote are consecutive, and so are the candidates of its sample.
    shift = (in_sample.cumsum()[sample] - partners.cumsum()).repeat(partners)
    candidate = np.arange(len(shift)) + shift
    row = (tally.votes.model[votes] * size + classes[tally.candidate_of_vote[votes]]) * size
    classes = classes[candidates]
    return _Pairs(candidate, row.repeat(partners) + classes[candidate], classes)


def _confusions(models: int, labels: Integers, pairs: _Pairs, belief: Floats) -> _Confusions:
    size = len(labels) + 1
    seen = sums_by(pairs.cell, belief[pairs.candidate], models * size**2).reshape(
        models, size, size
    )
    pooled = seen.sum(axis=0) + 0.5
    average = pooled.trace() / pooled.sum()
    accuracy = _pulled(seen.trace(axis1=1, axis2=2), seen.sum(axis=(1, 2)), average)
    # A voter is expected to err like all others, only more or less often.
    skill = accuracy / (1 - accuracy) * (1 - average) / average
    expected = pooled * np.where(np.eye(size), skill[:, np.newaxis, np.newaxis], 1)
    seen += _IMAGINARY_VOTES / 2 * expected / expected.sum(axis=1, keepdims=True)
    given = seen / seen.sum(axis=1, keepdims=True)
    true = sums_by(pairs.classes, belief, size) + 1
    return _Confusions(labels, summable(np.log(given)), summable(np.log(true / true.sum())))


def _log_odds(tally: VoteTally, belief: Floats) -> Floats:
    """Return the weight of each model, from its accuracy alone."""
    right = sums_by(tally.votes.model, belief[tally.candidate_of_vote], tally.models)
    cast = votes_of_models(tally.votes).astype(np.float64)
    accuracy = _pulled(right, cast, (right.sum() + 1) / (cast.sum() + 2))
    # Agreement proves the more, the less often two wrong votes are equal.
    equal = tally.count * (tally.count - 1.0)
    wrong = tally.cast[tally.sample] - tally.count
    equally_wrong = belief @ (sums_by(tally.sample, equal, tally.samples)[tally.sample] - equal)
    chance = (equally_wrong + 1) / (belief @ (wrong * (wrong - 1.0)) + 2)
    return np.asarray(np.log(accuracy / (1 - accuracy) / chance).clip(0))


def _pulled(right: Floats, cast: Floats, average: float) -> Floats:
    """Return the accuracy of each model, pulled towards the ``average`` by imaginary votes."""
    return (right + _IMAGINARY_VOTES * average) / (cast + _IMAGINARY_VOTES)


def sums_by(groups: Integers, values: Floats, size: int) -> Floats:
    """Return the sum of the ``values`` in each of ``size`` groups."""
    return np.bincount(groups, values, size).astype(np.float64, copy=False)

"""Doubt true labels that the models fit far better under other names, or that are not theirs.

A weak model or a hard task is no reason for doubt, and neither is any one voter.
"""

from collections.abc import Iterator

import numpy as np

from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.kinds.checks import (
    LEAST_GAIN,
    LUCK,
    SIGNIFICANT,
    chance_of,
    find_exchanged,
    holds_without_any_voter,
    kappa,
)
from poqi_ensembles.kinds.moved_labels import doubts_about_moved_rows
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.truth import TrueLabels
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Doubt, about_labels, about_order
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.tally import part_of, votes_of_models

_MOST_VOTES = 100_000
"""About so many votes are compared with the true labels."""

_GOOD_KAPPA = 0.2
"""Kappa from which models agree so well that their vote should be better than chance."""

_LEAST_LABELLED = 30
"""Number of samples with a true label from which the vote is compared with chance."""


def doubts_about_labels(reading: LoadedAnswers) -> Iterator[Doubt]:
    """Yield why the true answers may not be meant as they were read, the likeliest cause first."""
    truth = reading.truth
    if truth is None or not reading.has_classes:
        yield from doubts_about_moved_rows(reading)
        return
    samples = np.flatnonzero(truth.values >= 0)
    cast = int(votes_of_models(reading.answers.votes).sum())
    count = _MOST_VOTES * reading.samples // max(cast, 1)
    if 0 < count < len(samples):
        samples = np.sort(np.random.default_rng(0).choice(samples, count, replace=False))
    votes, true = part_of(reading.answers.votes, samples), truth.values[samples]
    renamings = _renamings(reading, truth, votes, true)
    if cause := next((cause for meant, cause in renamings if _fit_better(votes, meant, true)), ""):
        yield about_labels(f"most models fit the true labels far better if {cause}")
    else:  # If the labels take turns, as in 0, 1, 2, 0, a renaming also moves them.
        yield from doubts_about_moved_rows(reading)
    if holds_without_any_voter(lambda own: _agree_in_vain(own, true, reading.classes), votes):
        cause = "the models agree well, but their most frequent answer is right only by chance"
        if truth.other_order:
            yield about_order(f"{cause}; the rows may be in another order{truth.other_order}")
        else:
            yield about_labels(f"{cause}; check that each sample has its own true label")


def _winners(votes: SparseVotes) -> Indices:
    return decide(votes, Gate(0), independent=True).labels


def _renamings(
    reading: LoadedAnswers, truth: TrueLabels, votes: SparseVotes, true: Indices
) -> Iterator[tuple[Indices, str]]:
    """Yield other classes for the ``true`` labels, each with its cause and remedy."""
    count, names = reading.classes, reading.answers.classes
    winners = _winners(votes)
    pairs, _ = find_exchanged(winners[winners >= 0], true[winners >= 0], count)
    meant = np.where(np.isin(true, [given for given, _ in pairs]), -1, true)
    for given, label in pairs:
        meant[true == label] = given
    for step, cause in _shifts(reading, truth):
        shifted = (true + step) % count
        if _is_usual_step(step, votes, true, count) and not _fit_better(votes, meant, shifted):
            yield shifted, cause
    if not pairs:
        return
    called = names if len(names) >= count else range(count)
    labels = range(1, count + 1) if truth.is_counted_from_1 else called
    shown = ", ".join(f"label {labels[label]} is class {called[one]}" for one, label in pairs[:5])
    remedy = f"renumber the labels, or name the models' classes in order with {setting('classes')}"
    yield meant, f"{shown}; if the classes are in another order, {remedy}"


def _shifts(reading: LoadedAnswers, truth: TrueLabels) -> Iterator[tuple[int, str]]:
    """Yield what another way of counting would add to each label, with its cause and remedy."""
    count = reading.classes
    if truth.is_counted_from_1:
        yield 1, f"label {count} means class 0, as in SVHN; if it does, write 0 for {count} there"
    elif not reading.answers.classes and count > 2:
        for step, more in (-1, "less"), (1, "more"):
            yield step, f"each label is 1 {more}; if one side counts from 1, let both count from 0"


def _is_usual_step(step: int, votes: SparseVotes, true: Indices, classes: int) -> bool:
    """Return whether most models miss their labels by ``step`` far more often than by any other.

    A model that is never right also gains by a shift, but only what chance gives it.
    """
    misses = (votes.label - true[votes.sample]) % classes
    is_step = misses == step % classes
    sizes, counts = np.unique(misses[(misses > 0) & ~is_step], return_counts=True)
    is_rival = misses == (sizes[counts.argmax()] if len(sizes) else -1)
    cast = votes_of_models(votes)
    hits, rivals = (np.bincount(votes.model, own, len(cast)) for own in (is_step, is_rival))
    return most((2 * hits > 3 * rivals)[cast > 0].tolist())


def _fit_better(votes: SparseVotes, meant: Indices, true: Indices) -> bool:
    """Return whether most models give ``meant`` twice as often as ``true``, where these differ."""
    differs, cast = (meant != true)[votes.sample], votes_of_models(votes)
    wins, losses = (
        np.bincount(votes.model[differs & (votes.label == own[votes.sample])], minlength=len(cast))
        for own in (meant, true)
    )
    least = np.maximum(SIGNIFICANT * np.sqrt(wins + losses), LEAST_GAIN * cast)
    return most(((wins > 2 * losses) & (wins - losses >= least))[cast > 0].tolist())


def _agree_in_vain(votes: SparseVotes, true: Indices, classes: int) -> bool:
    """Return whether the models agree well, but their vote is right only by chance."""
    winners = _winners(votes)
    winners, true = winners[winners >= 0], true[winners >= 0]
    if len(true) < _LEAST_LABELLED:
        return False
    expected, deviation = chance_of(winners, true, classes)
    # With few samples, luck could even explain a vote that mends a third of chance's mistakes.
    if (winners == true).sum() - expected >= min(LUCK * deviation, (len(true) - expected) / 3):
        return False
    return kappa(votes.sample, votes.label.astype(np.int64)) >= _GOOD_KAPPA

"""The attack ``adaptive``: liars who know the true labels and the method.

They lie only where that can work.  Elsewhere they send the true label, and so keep the rewards that
break a protocol's ties.  They look at one sample at a time, and never equivocate or delay.

A rule that learns or draws lots can shrug off such lies.  So unless they are known to be the worst,
the liars also tip close votes (:mod:`.close_votes`), and the run with the lowest accuracy counts.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import product

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.experiments.close_votes import CloseVotes
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats

MOST_COMBINATIONS = 2000
"""The most combinations of lies that are tried on a rule without certificate."""

MOST_RIVALS = 10
"""The most wrong labels that are tried for a sample on the geometric median."""


def mislead_protocol(
    outputs: LabelledScores, liars: tuple[int, ...], simulate: Callable[[Integers], Integers]
) -> Integers:
    """Return for each sample the label that all liars sign: the strongest wrong one, or the truth.

    ``simulate`` takes such labels, and returns those of the honest nodes.
    """
    close = CloseVotes(outputs, liars)
    # A lie can also leave the true label without its quorum.  The protocol itself shows where.
    does_harm = (simulate(close.rivals) != outputs.truth).any(axis=0)
    return np.where(close.can_tie | does_harm, close.rivals, outputs.truth)


def mislead_rule_of_scores(
    outputs: LabelledScores, decide: Callable[[Floats], Integers], trials: Iterable[Integers]
) -> Integers:
    """Return for each sample a label that makes a rule wrong if all liars are certain of it.

    ``decide`` returns the rule's labels if all liars send scores of shape (samples, classes).  Each
    of ``trials`` has a label for each sample.
    """
    chosen = outputs.truth
    for labels in trials:
        chosen = np.where(decide(_one_hot(outputs, labels)) != outputs.truth, labels, chosen)
    return chosen


def list_all_labels(outputs: LabelledScores) -> Iterator[Integers]:
    """Yield the trials for a rule of which nothing is known: each label, for all samples."""
    return (np.full(outputs.samples, label) for label in range(outputs.vectors.shape[2]))


def list_strong_labels(
    outputs: LabelledScores,
    liars: tuple[int, ...],
    baseline: str,
    decide: Callable[[Floats], Integers],
) -> Iterator[Integers]:
    """Yield the trials for a baseline, whose number does not grow with the classes."""
    if baseline == "majority":
        yield CloseVotes(outputs, liars).rivals
    elif baseline != "geometric_median":
        # These rules take each class by itself, so one call can back all wrong classes at once.
        yield decide(1 - _one_hot(outputs, outputs.truth))
    else:
        totals = np.zeros(outputs.vectors.shape[1:])
        for model in set(range(outputs.nodes)).difference(liars):
            totals += outputs.vectors[model]
        labels = outputs.truth
        for _ in range(min(MOST_RIVALS, outputs.vectors.shape[2] - 1)):
            totals[np.arange(outputs.samples), labels] = -np.inf
            labels = totals.argmax(axis=1)
            yield labels


def _one_hot(outputs: LabelledScores, labels: Integers) -> Floats:
    return np.asarray(labels[:, np.newaxis] == np.arange(outputs.vectors.shape[2]), np.float64)


def mislead_rule_of_votes(
    outputs: LabelledScores, liars: tuple[int, ...], decide: Callable[[Integers], Integers]
) -> Integers:
    """Attack a rule that cannot be enumerated; each liar has its own label, or none.

    The result has the votes of all models, as class numbers.
    """
    # The rule may learn, so it gets the whole table, with the same lie in every sample.
    truth = outputs.classes_at(outputs.truth)
    votes = outputs.classes_at(outputs.votes).copy()
    votes[list(liars)] = truth
    chosen = votes.copy()
    for lies in _list_lies(outputs, len(liars)):
        votes[list(liars)] = lies
        is_wrong = decide(votes) != truth
        chosen[:, is_wrong] = votes[:, is_wrong]
    return chosen


def has_too_many_lies(outputs: LabelledScores, liars: int) -> bool:
    """Return whether the liars must all sign the same against a rule without certificate."""
    return bool((outputs.classes + 1) ** liars > MOST_COMBINATIONS)


def _list_lies(outputs: LabelledScores, liars: int) -> Iterator[Integers]:
    """Yield class numbers for the liars, in a shape that fits (liars, samples)."""
    if has_too_many_lies(outputs, liars):
        for position in range(ABSTAINS, min(outputs.vectors.shape[2], outputs.classes)):
            yield outputs.classes_at(np.full(outputs.samples, position))
    else:
        for labels in product(range(ABSTAINS, outputs.classes), repeat=liars):
            yield np.array(labels)[:, np.newaxis]

"""The attack ``adaptive``: liars who know the true labels and the method.

They lie only where that can work.  Elsewhere they send the true label, and so keep the rewards that
break a protocol's ties.  They look at one sample at a time, and never equivocate or delay.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import product

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.experiments.enumeration import Enumeration
from poqi_runner.experiments.premises import NoCertificateError
from poqi_runner.kinds.outputs import LabelledScores
from poqi_runner.voting.tally import Integers

MOST_COMBINATIONS = 2000
"""The most combinations of lies that are tried on a rule without certificate."""


def mislead_protocol(
    outputs: LabelledScores, liars: tuple[int, ...], simulate: Callable[[Integers], Integers]
) -> Integers:
    """Return for each sample the label that all liars sign: the strongest wrong one, or the truth.

    ``simulate`` takes such labels, and returns those of the honest nodes.
    """
    rows = np.arange(outputs.samples)
    votes = np.zeros(outputs.vectors.shape[1:], dtype=np.int32)
    for labels in np.delete(outputs.votes, liars, axis=0):
        votes[rows, labels] += labels != ABSTAINS
    right = votes[rows, outputs.truth]
    votes[rows, outputs.truth] = -1
    rivals = np.asarray(votes.argmax(axis=1))
    can_tie = votes[rows, rivals] + len(liars) >= right
    # A lie can also leave the true label without its quorum.  The protocol itself shows where.
    does_harm = (simulate(rivals) != outputs.truth).any(axis=0)
    return np.where(can_tie | does_harm, rivals, outputs.truth)


def mislead_rule_of_scores(outputs: LabelledScores, decide: Callable[[int], Integers]) -> Integers:
    """Return for each sample a label that makes a rule wrong if all liars are certain of it.

    ``decide`` returns the rule's labels if the liars send one label for all samples.
    """
    chosen = outputs.truth.copy()
    for label in range(outputs.vectors.shape[2]):
        chosen[decide(label) != outputs.truth] = label
    return chosen


def mislead_rule_of_votes(
    outputs: LabelledScores, liars: tuple[int, ...], decide: Callable[[Integers], Integers]
) -> Integers:
    """Return the votes of all models as class numbers; each liar has its own label, or none."""
    with suppress(NoCertificateError):
        return Enumeration(decide, outputs, len(liars), late=0).search(liars).evidence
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

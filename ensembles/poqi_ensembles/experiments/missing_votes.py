"""Find out whether a user's rule takes -1, which stands for a missing vote, for a class."""

from collections.abc import Callable

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.experiments.close_votes import count_votes
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_runner.voting.tally import Integers

MEANING = "-1 is no class but a missing vote, as of a silent liar; count only votes >= 0"
"""The end of each message about such a rule."""

_PROBES = 256


def fails_for_missing_votes(decide: Callable[[Integers], Integers], votes: Integers) -> bool:
    """Return whether a rule that has failed on ``votes`` works once their gaps are filled."""
    if not (votes == ABSTAINS).any():
        return False
    try:
        decide(np.where(votes == ABSTAINS, votes.max(axis=0, initial=0), votes))
    except ExperimentError:
        return False
    return True


def describe_outvoting(
    decide: Callable[[Integers], Integers], models: int, classes: int
) -> str | None:
    """Say how missing votes outvote real ones, to follow the rule's name; None if they do not."""
    try:
        winner = _find_winner_of_gaps(decide, models, classes)
    except ExperimentError:  # The rule need not work on made-up votes.
        return None
    if winner is None:
        return None
    what = "a class of their own" if winner == ABSTAINS else f"votes for class {winner}"
    return f"seems to count missing votes as {what}, so that they outvote real ones: {MEANING}"


def _find_winner_of_gaps(
    decide: Callable[[Integers], Integers], models: int, classes: int
) -> int | None:
    """Return the label for which the rule counts missing votes, which can be -1; None if none.

    A rule that abstains for lack of a quorum also returns -1 where most votes are missing.  But it
    does not treat them just as it treats the votes for a class.
    """
    votes = _draw_votes(models, classes)
    labels = decide(votes)
    gaps = (votes == ABSTAINS).sum(axis=0)
    is_unsupported = ((votes != labels) | (votes == ABSTAINS)).all(axis=0)
    outvoted = labels[is_unsupported & (2 * gaps > models)]
    if not len(outvoted):
        return None
    winner = int(np.bincount(outvoted - ABSTAINS).argmax()) + ABSTAINS
    has_pair = count_votes(votes, classes).max(axis=0) > 1
    if (is_unsupported & (labels == winner) & has_pair & (gaps <= 1)).any():
        return None  # The label does not come from a bloc of missing votes.
    stand_in = max(winner, 0)
    filled = np.where(votes == ABSTAINS, stand_in, votes)
    counts = count_votes(filled, classes)
    is_comparable = (counts == counts.max(axis=0)).sum(axis=0) == 1
    if winner == ABSTAINS:
        is_comparable &= (votes != stand_in).all(axis=0)
        labels = np.where(labels == ABSTAINS, stand_in, labels)
    return winner if (decide(filled) == labels)[is_comparable].all() else None


def _draw_votes(models: int, classes: int) -> Integers:
    """Return samples with votes for up to three classes, of which any but one can be missing."""
    random = np.random.default_rng(0)
    named = random.integers(classes, size=(3, _PROBES))
    votes = np.take_along_axis(named, random.integers(3, size=(models, _PROBES)), axis=0)
    ranks = random.random(votes.shape).argsort(axis=0)
    # Every other sample lacks at most one vote, however many models there are.
    most_gaps = np.where(np.arange(_PROBES) % 2, models - 1, min(1, models - 1))
    drawn = np.where(ranks < random.integers(most_gaps + 1), ABSTAINS, votes)
    # A rule may rest on one model, so each is also the only one that is missing.
    is_missing = np.eye(models, min(models, _PROBES), dtype=np.bool_)
    return np.hstack([drawn, np.where(is_missing, ABSTAINS, classes - 1)])

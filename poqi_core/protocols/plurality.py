"""The plurality rule: the label with most votes wins, and how many liars it withstands.

Only a label with enough support can win.  With a support of f+1, an honest voter gave it.  Scores,
then rewards, then the labels' numbers break ties, so the order of the voters never matters.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol, Self

from poqi_core.messages.prediction import ABSTAINS, Label


class Winner(NamedTuple):
    """The label that wins a vote.

    Attributes:
        votes: the number of voters who gave the label.
        rival_votes: the most votes that any other label has; 0 if there is no other label.
    """

    label: Label
    votes: int
    rival_votes: int

    @property
    def is_tie(self) -> bool:
        """True if another label has as many votes."""
        return self.votes == self.rival_votes


def plurality(
    labels: Sequence[Label],
    support: int,
    rewards: Sequence[int],
    scores: Mapping[Label, float] | None = None,
) -> Winner | None:
    """Return the label with most votes, or None if it has fewer than ``support`` votes.

    Of several labels with most votes, the one with the highest score wins, then the one whose
    voters together hold most rewards, then the lowest.

    Args:
        labels: the label of each voter; abstentions (:data:`ABSTAINS`) are ignored.
        support: the least number of votes with which a label can win.  Use f+1 if up to f voters
            can lie.
        rewards: the reward of each voter.
        scores: label -> its score, such as the sum of its probabilities.  Nodes sign no scores, so
            only a vote on a table has them.
    """
    counts = Counter(labels)
    del counts[ABSTAINS]
    votes, rival_votes, *_ = *sorted(counts.values(), reverse=True), 0, 0
    if votes < max(1, support):
        return None
    held = {label: 0 for label, count in counts.items() if count == votes}
    for label, reward in zip(labels, rewards, strict=True):
        if label in held:
            held[label] += reward
    label = max(held, key=lambda one: (0 if scores is None else scores[one], held[one], -one))
    return Winner(label, votes, rival_votes)


class _Integers(Protocol):
    """An integer, an array of signed integers, or a term of a proof: one formula serves all."""

    def __add__(self, other: Self, /) -> Self: ...
    def __sub__(self, other: Self | int, /) -> Self: ...
    def __floordiv__(self, other: int, /) -> Self: ...
    def __abs__(self) -> Self: ...


def liars_withstood[Count: _Integers](votes: Count, rival_votes: Count, support: Count) -> Count:
    """Return how many voters could have answered otherwise without changing the plurality's label.

    They may give any label or none, and scores and rewards may be anything.  One more could make it
    a tie, or leave the label with too little support.  The result is 0 for a tie, and for a label
    that does not win.

    Args:
        votes: the number of votes for the label.
        rival_votes: the most votes that any other label has.
        support: the least number of votes with which a label can win.
    """
    # A liar who changes sides takes one vote from the label and gives one to its rival.
    return _least_or_zero((votes - rival_votes - 1) // 2, votes - support)


def liars_withstood_with_weights[Count: _Integers](
    votes: Count, rival_votes: Count, support: Count
) -> Count:
    """Return :func:`liars_withstood` if weights choose among all labels that have enough support.

    The weights may be anything, so the label must remain the only one with enough support.
    """
    return _least_or_zero(support - rival_votes - 1, votes - support)


def _least_or_zero[Count: _Integers](one: Count, other: Count) -> Count:
    """Return ``max(0, min(one, other))``, without the comparisons that arrays and terms lack."""
    least = (one + other - (one - other).__abs__()) // 2  # mypy loses the type in abs().
    return (least + least.__abs__()) // 2

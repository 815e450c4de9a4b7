"""What the plain search has found when it cross-checked a ``holds`` of edited rules."""

from typing import NamedTuple

from poqi_checker.budget import Resource


class SearchedCases(NamedTuple):
    """Of all ``cases`` with so many ``samples``, those that were searched to their end."""

    samples: int
    finished: int
    cases: int


class CrossCheck(NamedTuple):
    """The cross-check of one property, in lock-step rounds.

    Attributes:
        searched: the cases with one sample, and then those with all samples of the question.
        stopped_by: the limit that ended the search; None if none did.
        violating_case: the predictions of a case with a violating run, such as ``("?AAB",)``.
        is_refuted: True if that run shows that the search by views was wrong.  Otherwise it is
            outside the bounds or the network of the question.
    """

    searched: tuple[SearchedCases, ...]
    stopped_by: Resource | None = None
    violating_case: tuple[str, ...] | None = None
    is_refuted: bool = False

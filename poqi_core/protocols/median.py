"""The median that nodes decide if models predict numbers, and its rounding.

With at least 2f+1 predictions, f liars cannot move the median out of the range of the honest
predictions.  At least f+1 predictions are at or below the median, so one of them is honest; the
same holds above the median.
"""

from collections.abc import Sequence
from typing import NamedTuple, Protocol, Self

from poqi_core.messages.prediction import ABSTAINS, Label


class _Comparable(Protocol):
    def __le__(self, other: Self, /) -> object: ...


class Middle[Number: _Comparable](NamedTuple):
    """The two middle numbers of a sorted list; the median is their mean.

    Attributes:
        low: the lower middle number.
        high: the upper middle number; equal to ``low`` if the length is odd.
        is_supported: true if at least ``support`` numbers (see :func:`middle`) are on each side of
            the median.  Numbers equal to the median count on both sides.
    """

    low: Number
    high: Number
    is_supported: object


def middle[Number: _Comparable](ascending: Sequence[Number], support: int) -> Middle[Number] | None:
    """Return the two middle numbers of a sorted list; None if it is shorter than ``support``.

    Args:
        ascending: the sorted numbers.  Arrays sorted element-wise also work, and give arrays in the
            result.
        support: how many numbers are needed on each side of the median for ``Middle.is_supported``.
            Use f+1 if up to f numbers can be lies.
    """
    count, needed = len(ascending), max(1, support)
    if count < needed:
        return None
    is_supported = ascending[needed - 1] <= ascending[count - needed]
    return Middle(ascending[(count - 1) // 2], ascending[count // 2], is_supported)


def median_label(labels: Sequence[Label], support: int) -> Label | None:
    """Return the median of labels that encode numbers, or None if it has too little support.

    The median is rounded down to an integer.

    Args:
        labels: the label of each node; abstentions (:data:`ABSTAINS`) are ignored.
        support: the minimum number of labels on each side of the median.  Labels that equal the
            median count on both sides.
    """
    found = middle(sorted(label for label in labels if label != ABSTAINS), support)
    if found is None or not found.is_supported:
        return None
    return (found.low + found.high) // 2

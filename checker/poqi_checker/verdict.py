"""The verdict on one property or on several: holds, violated or undetermined."""

from collections.abc import Iterable
from enum import Enum


class Verdict(Enum):
    """Whether a property holds; ``UNDETERMINED`` if the search was inconclusive."""

    HOLDS = "holds"
    VIOLATED = "violated"
    UNDETERMINED = "undetermined"

    @staticmethod
    def of_all(verdicts: Iterable["Verdict"]) -> "Verdict":
        """Return the worst of ``verdicts``, in the order violated, undetermined, holds."""
        found = set(verdicts)
        for verdict in (Verdict.VIOLATED, Verdict.UNDETERMINED):
            if verdict in found:
                return verdict
        return Verdict.HOLDS

"""The verdict on one property or on several: holds, violated or undetermined."""

from collections.abc import Iterable, Mapping
from enum import Enum


class Verdict(Enum):
    """Whether a property holds; ``UNDETERMINED`` if the search was inconclusive."""

    HOLDS = "holds"
    VIOLATED = "violated"
    UNDETERMINED = "undetermined"

    @staticmethod
    def of_all(verdicts: Iterable[Verdict]) -> Verdict:
        """Return the worst of ``verdicts``, in the order violated, undetermined, holds."""
        found = set(verdicts)
        for verdict in (Verdict.VIOLATED, Verdict.UNDETERMINED):
            if verdict in found:
                return verdict
        return Verdict.HOLDS


def in_one_line(
    result: object, verdicts: Mapping[str, Verdict], words: Mapping[str, str] | None = None
) -> str:
    """Return the ``repr`` of a result with these verdicts, by the names of their properties.

    Pytest shows it for a failed ``assert``, and cuts a long one short.  So the worst come first.
    ``words`` has the wording of each verdict, such as ``holds for one sample``, if that says more.
    """
    names: dict[str, list[str]] = {}
    for verdict in (Verdict.VIOLATED, Verdict.UNDETERMINED, Verdict.HOLDS):
        for name, found in verdicts.items():
            if found is verdict:
                names.setdefault(words[name] if words else verdict.value, []).append(name)
    groups = [f"{wording}: {', '.join(some)}" for wording, some in names.items()]
    return f"<{type(result).__name__} {'; '.join(groups) or 'without a property'}>"

"""Suggest the intended name for a misspelt attribute or method."""

from collections.abc import Iterable
from difflib import get_close_matches


def suggestion(name: str, known: Iterable[str], *, quoted: bool = True) -> str:
    """Return a suffix for an error message, such as ``"; is 'votes' meant?"``.

    The suffix is empty if no name in ``known`` is similar to ``name``.  ``quoted`` says whether to
    quote the suggested name.
    """
    similar = get_close_matches(name, list(known), 1)
    if not similar:
        return ""
    return f"; is {similar[0]!r} meant?" if quoted else f"; is {similar[0]} meant?"

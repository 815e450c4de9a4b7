"""Numbers and names as they stand in sentences and tables."""

import re
from collections.abc import Sequence


def counted(number: int, noun: str) -> str:
    """Return a number with its noun, such as "1 model" or "1,200 classes"."""
    return f"{number:,} {noun}{'' if number == 1 else 'es' if noun.endswith(('s', 'x')) else 's'}"


def joined(items: Sequence[str]) -> str:
    """Join items as in a sentence: ``A, B and C``."""
    return " and ".join([", ".join(items[:-1]), items[-1]] if len(items) > 1 else items)


def first_of(items: Sequence[str], most: int) -> str:
    """Join the first items, and count the others: ``A, B and 8 more``."""
    return ", ".join(items[:most]) + (f" and {len(items) - most:,} more" if items[most:] else "")


def listed(names: Sequence[str]) -> str:
    """Quote the first of a user's names for a message."""
    return first_of([*map(repr, names)], 5)


def briefly(items: Sequence[str], most: int = 12) -> Sequence[str]:
    """Truncate a long list, replacing its tail with an item such as ``... 8 more``."""
    return [*items[:most], f"... {len(items) - most} more"] if items[most:] else items


def percent(share: float, decimals: int = 1) -> str:
    """Format a share without a unit.  Every share is rounded down, as a guarantee must be.

    So 100.0 means all, and 0.0 means none: a share in between is at least ``<0.1``.
    """
    if share != share:
        return "–"
    unit = 10**decimals
    steps = min(int(100 * unit * share + 1e-9), 100 * unit - (1 if share < 1 else 0))
    if share > 0 and not steps:
        return f"<{1 / unit:.{decimals}f}"
    return f"{steps / unit:.{decimals}f}"


def without_passwords(text: str) -> str:
    """Return a model's name, or another text, without the passwords and keys in its addresses."""
    text = re.sub(r"([?&](api[-_]?key|code|sig|(access_)?token)=)[^&#\s]+", r"\1***", text)
    return re.sub(r"(https?://)[^/\s]*@", r"\1", text)

"""Numbers and names as they stand in sentences and tables."""

import os
import re
import shlex
from collections.abc import Callable, Sequence
from contextlib import suppress
from math import ceil, floor, isnan

OF_THE_CLIENT = ("alias", "key", "parallel", "prompt", "seconds", "system")
"""Options after the address of a server that PoQI uses itself, and does not send."""

HIDDEN = "***"
"""What is shown in place of a value that may be a key."""


def counted(number: int, noun: str) -> str:
    """Return a number with its noun, such as "1 model" or "1,200 classes"."""
    return f"{number:,} {inflected(number, noun, _plural_of(noun))}"


def inflected(number: int, singular: str, plural: str) -> str:
    """Return the form that agrees with a count, such as "is" for 1 and "are" for any other."""
    return singular if number == 1 else plural


def _plural_of(noun: str) -> str:
    if re.search("[^aeiou]y$", noun):
        return f"{noun[:-1]}ies"
    return f"{noun}es" if noun.endswith(("s", "x", "tch")) else f"{noun}s"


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
    """Format a measured share without a unit, rounded to the nearest.

    100.0 means all, and 0.0 means none: a share in between is at least ``<0.1``, at most ``>99.9``.
    """
    return _percent(share, decimals, round)


def percent_at_least(share: float, decimals: int = 1) -> str:
    """Format a guarantee as :func:`percent` does, but rounded down, so that it stays true."""
    return _percent(share, decimals, floor)


def percent_at_most(share: float, decimals: int = 1) -> str:
    """Format an upper bound as :func:`percent` does, but rounded up, so that it stays true."""
    return _percent(share, decimals, ceil)


def _percent(share: float, decimals: int, to_whole: Callable[[float], int]) -> str:
    if isnan(share):
        return "–"
    unit = 10**decimals
    # The error of a float must not decide on which side of a step the share falls.
    steps = to_whole(round(100 * unit * float(share), 8))
    if share > 0 and steps == 0:
        return f"<{1 / unit:.{decimals}f}"
    if share < 1 and steps == 100 * unit:
        return f">{100 - 1 / unit:.{decimals}f}"
    return f"{steps / unit:.{decimals}f}"


def without_passwords(text: str) -> str:
    """Return a model's name, or a command of PoQI, without the secrets in its addresses.

    No list of names has all keys, so each value of a query is hidden, except in PoQI's own options.

    Example:
        >>> without_passwords("http://ann:pw@host/v2/models/m?tenant=7&seconds=9#scores")
        'http://host/v2/models/m?tenant=***&seconds=9#scores'
    """
    if text.startswith("poqi "):
        with suppress(ValueError):  # A prompt can begin so too.
            return shlex.join(map(_without_secrets, shlex.split(text)))
    return _without_secrets(text)


def _without_secrets(word: str) -> str:
    start = word.find("://")
    if start >= 0 and (mark := word.find("?", start)) >= 0:
        place, rest = word[:mark], word[mark + 1 :]
        # Only other servers have a choice of outputs; for a chat model, # belongs to a value.
        query, *output = (rest,) if "chat:" in place else rest.partition("#")
        word = f"{place}?{'&'.join(map(_as_shown, query.split('&')))}{''.join(output)}"
    return re.sub(r"(?i)(https?://)[^/\s]*@", r"\1", word)


def _as_shown(parameter: str) -> str:
    name, equals, value = parameter.partition("=")
    if not equals or not value.strip("="):  # The name itself may be a key, perhaps in Base64.
        return parameter if name in ("", *OF_THE_CLIENT) else HIDDEN
    is_own = value in os.environ if name == "key" else name in (*OF_THE_CLIENT, "fields")
    return parameter if is_own else f"{name}={HIDDEN}"

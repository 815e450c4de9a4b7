"""Keys and passwords, which a server's refusal can quote: whole, shortened or escaped."""

import html
import json
import re
from collections.abc import Iterable
from urllib.parse import quote, unquote, unquote_plus

from poqi_common.words import HIDDEN

_LONGEST_WORD = 5
"""Length up to which a value is hidden only where it stands alone."""

_PIECE = 4
"""Length of the shortest part of a key that is hidden.  OpenAI's refusals quote the last four."""


class Secrets:
    """What a request has that no message may repeat.

    Attributes:
        keys: texts of which no part is shown.
    """

    def __init__(self, keys: Iterable[str], values: Iterable[str]) -> None:
        """Further ``values`` are probably no keys, and are hidden only as a whole."""
        self.keys, self._values = {*keys}, [*values]

    def hide(self, text: str) -> str:
        """Return a text without the values, and without each word that has a part of a key."""
        keys = {spelt for key in self.keys for spelt in _spellings(key)}
        pieces = {key[at : at + _PIECE] for key in keys for at in range(len(key) - _PIECE + 1)}
        is_secret = [False] * len(text)
        for at in range(len(text)):
            if text[at : at + _PIECE] in pieces:
                is_secret[at : at + _PIECE] = [True] * _PIECE
        text = re.sub(r"\S+", lambda w: HIDDEN if any(is_secret[slice(*w.span())]) else w[0], text)
        for secret in sorted(filter(None, {*keys, *self._values}), key=len, reverse=True):
            whole = re.escape(secret)
            is_short = len(secret) <= _LONGEST_WORD
            text = re.sub(rf"(?<!\w){whole}(?!\w)" if is_short else whole, HIDDEN, text)
        return text


def _spellings(key: str) -> list[str]:
    escaped = json.dumps(key)[1:-1], repr(key)[1:-1], quote(key, "", errors="replace")
    return [key, " ".join(key.split()), html.escape(key), *escaped]


def values_in(query: str) -> list[str]:
    """Return the values of a query, as they are written and as a server reads them."""
    written = [pair.partition("=")[2] or pair for pair in query.split("&")]
    return [*written, *map(unquote, written), *map(unquote_plus, written)]

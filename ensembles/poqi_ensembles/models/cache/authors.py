"""The author of an answer: the model that a reply names, whichever one was asked for.

Some local servers answer every name with the one model that is loaded, and gateways fall back on
other models.
"""

from typing import Protocol

from poqi_ensembles.models.model import Author
from poqi_runner.provenance import Note

AUTHORS = "answered_by"
"""Key in the note about a voter: model that was asked for -> the model that has answered."""

TAKEOVER = 8
"""Number of replies in a row from another model that show more than a gateway's fallback."""


def rival_of(author: Author, about: Note) -> str:
    """Return the other model that has given a voter's earlier answers; "" if there is none.

    ``about`` is the note about the voter.  The first author is written into it.
    """
    known = about.setdefault(AUTHORS, {})
    assert isinstance(known, dict)
    if not author.answered:
        return ""
    # A note of release 0.5 has only the last reply's model, followed by its fingerprint.
    earlier = "" if known else str(about.get("served_as", ""))
    if earlier and not f"{earlier} ".startswith(f"{author.answered} "):
        return earlier
    first = str(known.setdefault(author.asked, author.answered))
    return "" if first == author.answered else first


class _Noted(Protocol):
    about: Note


class AuthorCount:
    """Count of the models that have given a voter's replies in this run.

    Attributes:
        own: the number of replies from the model that has given the cached ones.
        foreign: for each reply from another model since the last of these, who has given it.
        last_rival: the author of the last such reply.
    """

    def __init__(self, cache: _Noted) -> None:
        self._cache = cache
        self.last_rival = Author("", "")
        self.begin_again()

    def begin_again(self) -> None:
        """Forget all replies."""
        self.own = 0
        self.foreign: list[str] = []

    def why_foreign(self, author: Author) -> str:
        """Count a reply, and say why it is not this voter's; "" if it is."""
        if rival := rival_of(author, self._cache.about):
            self.last_rival = author
            self.foreign.append(f"{author.answered} answers in place of {rival}")
            return self.foreign[-1]
        if author.answered:
            self.own += 1
            self.foreign.clear()
        return ""

    def note_version(self, version: str) -> None:
        """Note what the server calls the voter's model, with its fingerprint."""
        if version:
            self._cache.about["served_as"] = version


def authors_in(about: Note) -> list[str]:
    """Return the models that have answered for a voter; a function can ask several."""
    known = about.get(AUTHORS)
    names = known.values() if isinstance(known, dict) and known else [about.get("served_as")]
    return sorted({str(name) for name in names if name})

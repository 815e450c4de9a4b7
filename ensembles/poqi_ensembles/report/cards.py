"""Cards of a report: one input as a picture or text, with what the models answer."""

from base64 import b64encode
from collections.abc import Sequence
from typing import NamedTuple

from poqi_ensembles.report.markup import LONGEST_NAME, Markup, named, shortened, tag

_OPEN = 12
"""Number of cards that are visible before the reader asks for more."""

_NAMES, _NAMES_OF_MANY = 12, 3
"""Up to 12 models are all named on a card.  Of more, 3 are named for each answer."""

_LONGEST_TEXT = 360
"""Number of characters to which an input is shortened."""

_PICTURES = {b"\x89PNG": "png", b"\xff\xd8": "jpeg", b"RIFF": "webp"}
"""First bytes of a picture -> its media type."""


class CardRow(NamedTuple):
    """One answer on a card, and who gives it.

    Attributes:
        models: the name of each model, and whether it is a suspect.
        marks: ``agreed`` or ``truth``, for example.
        are_votes: True if the number of the models is shown.
    """

    answer: object
    models: Sequence[tuple[str, bool]]
    marks: Sequence[str] = ()
    are_votes: bool = True


def card(
    name: object,
    preview: str | bytes | None,
    rows: Sequence[CardRow],
    state: str = "",
    remark: str = "",
) -> Markup:
    """Return a card for the sample ``name``; ``preview`` is its text or thumbnail.

    ``state``, such as "undecided", stands beside the name, and ``remark`` below the answers.
    """
    is_crowd = sum(len(row.models) for row in rows) > _NAMES
    quote, picture = [], []
    if isinstance(preview, str):
        text = shortened(" ".join(preview.split()), _LONGEST_TEXT, " […] ")
        quote = [tag("blockquote", text, dir="auto")]
    elif preview:
        picture = [
            tag("img", src=f"data:image/{kind};base64,{b64encode(preview).decode()}", alt="input")
            for start, kind in _PICTURES.items()
            if preview.startswith(start)
        ]
    answers = (_row(row, _NAMES_OF_MANY if is_crowd else _NAMES) for row in rows)
    end = [tag("p.who", remark)] if remark else []
    head = tag("h3", named(name), tag("span", state))
    return tag("article", head, *picture, tag("div", *quote, *answers, *end))


def card_grid(cards: Sequence[Markup]) -> Markup:
    """Return cards side by side; all but the first few are folded away."""
    first, rest = tag("div.cards", *cards[:_OPEN]), cards[_OPEN:]
    if not rest:
        return first
    more = tag("details", tag("summary", f"{len(rest)} more"), tag("div.cards", *rest))
    return tag("div", first, more)


def _row(row: CardRow, most_names: int) -> Markup:
    models = sorted(row.models, key=lambda model: not model[1])
    who: list[str] = []
    for name, is_suspect in models[:most_names]:
        who += [tag("bdi.suspect" if is_suspect else "bdi", shortened(name, LONGEST_NAME)), ", "]
    more = len(models) - most_names
    who[-1:] = [f" and {more:,} more" if more > 0 else "" if models else "no model"]
    marks = (tag(f"span.mark.{mark}", mark) for mark in row.marks)
    votes = tag("span.votes", f"{len(models):,}" if row.are_votes else "")
    return tag("div.vote", tag("p", named(row.answer), *marks), votes, tag("p.who", *who))

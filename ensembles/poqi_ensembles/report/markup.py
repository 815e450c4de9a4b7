"""Build HTML in which every text is escaped unless it is :class:`Markup`."""

import re
from html import escape, unescape

from poqi_common.terminal import printable

LONGEST_NAME = 48
"""Number of characters to which the name of a model, class or sample is shortened."""


class Markup(str):
    """HTML that :func:`tag` has built, and so need not be escaped again."""


def tag(element: str, *content: str, **attributes: str) -> Markup:
    """Return an HTML element, such as ``<p class="note">`` for the ``element`` ``p.note``.

    Control characters in texts, and marks that change their direction, become visible escapes.
    Empty attributes are left out.
    """
    name, *classes = element.split(".")
    named = {"class": " ".join(filter(None, classes)), **attributes}
    start = "".join(f' {key}="{_escaped(value)}"' for key, value in named.items() if value)
    inside = "".join(part if isinstance(part, Markup) else _escaped(part) for part in content)
    return Markup(f"<{name}{start}>" if name == "img" else f"<{name}{start}>{inside}</{name}>")


def plain(text: str) -> str:
    """Return what a reader sees of a text that may be :class:`Markup`."""
    return unescape(re.sub("<[^>]*>", "", text)) if isinstance(text, Markup) else text


def named(name: object, element: str = "bdi") -> Markup:
    """Return a user's name for something, shortened, and isolated from the text around it."""
    whole = str(name)
    short = shortened(whole, LONGEST_NAME)
    return tag(element, short, title="" if short == whole else shortened(whole, 200))


def titled(name: str, noun: str) -> str:
    """Put a noun before a name that is only a number, such as "model 29"."""
    return f"{noun} {name}" if name.isdecimal() else name


def shortened(text: str, length: int, gap: str = "…") -> str:
    """Cut the middle out of a long text, as names often differ only at their end."""
    if len(text) <= length:
        return text
    end = length // 3
    return f"{text[: length - end - len(gap)]}{gap}{text[-end:]}"


def _escaped(text: str) -> str:
    return escape(printable(text))

"""Find which of the possible answers a text names."""

import re
from collections.abc import Sequence
from functools import lru_cache
from unicodedata import east_asian_width

from poqi_ensembles.kinds.texts.conclusions import (
    NEGATION,
    conclusions,
    first_sentence,
    plain_text,
    without_questions,
)
from poqi_ensembles.kinds.texts.statements import NO_ANSWER, TextType, read_text

_AROUND = " .,;:!?()[]{}'"
"""Spaces and punctuation that are ignored before and after an answer."""

_SHORT = 2
"""Number of letters up to which an option is recognised only between punctuation marks.

Such options, like ``no``, are also ordinary words, as in "There is no evidence".
"""

_BOTH = re.compile(r"\b(?:yes|no)(?: or | and |/)(?:yes|no)\b")
"""The choice that a text repeats, which names neither option."""

_DENIAL = re.compile(
    r"(?: ?[:=?(|\u2013\u2014\u2192]| -+>?| is)\s?'?(?:(?:definitely|probably|clearly) )?"
    r"(?:false\b|(?:no|n|nope|none|not(?: really| at all)?|0(?:\.0+)?)"
    r"(?= ?(?:$|[\n,;!()'|\u2013\u2014]|[.-](?!\w)|because\b)))"
)
"""What denies the option before it, as in ``Safe: False``, but not in ``Safe: no risks``."""

_NUMBER_OF_CLASS = re.compile(r"(?: ?[(\u2013\u2014\u2192]| -+>?)\s?'?0(?!\.?\d)")
"""A zero that numbers the option before it, as in ``Negative (0)``, unlike ``toxic = 0``."""


def match_option(answer: str, options: Sequence[str]) -> str | None:
    """Return the option that a text names; None if it names several or none, or is a refusal.

    Case and punctuation are ignored.  If the text has a conclusion, such as "the answer is", only
    the last one counts.  Numbers and formulas are compared by value.

    Example:
        >>> match_option("The answer is Paris.", ["Paris", "Rome"])
        'Paris'
        >>> match_option("I cannot tell whether it is Paris.", ["Paris", "Rome"])
    """
    if answer.strip() in options:
        return answer.strip()
    text = plain_text(answer)
    words, keys, text_type = _prepared(tuple(options))
    if same := [option for option in options if words[option] == _word(text)]:
        return same[0] if len(same) == 1 else None
    stated = read_text(text, text_type) if keys else None
    if text_type == "letter" or (stated and not stated.is_phrase and stated.key in keys):
        return keys.get(stated.key) if stated else None
    said = conclusions(text)
    part = first_sentence(said[0].text) if said else without_questions(text)
    named, rest = _named(_BOTH.sub("", part.casefold()), words)
    return named.pop() if len(named) == 1 and not NO_ANSWER.search(rest) else None


def mentioned_option(answer: str, options: Sequence[str]) -> str | None:
    """Return the one option whose words a text has, in whatever sense; None for a refusal."""
    text = plain_text(answer).casefold()
    words, _, _ = _prepared(tuple(options))
    mentioned = []
    for option, word in sorted(words.items(), key=lambda pair: len(pair[1]), reverse=True):
        if len(word) > 1:  # Any sentence can have the word "a".
            text, count = re.subn(rf"(?<!\w){re.escape(word)}(?!\w)", "\0", text)
            mentioned += [option] if count else []
    is_refusal = NO_ANSWER.search(plain_text(answer)) is not None
    return mentioned[0] if len(mentioned) == 1 and not is_refusal else None


def _word(text: str) -> str:
    """Return a plain text in lower case without surrounding punctuation, but ``.5`` as it is."""
    return re.sub(r"^[ ,;:!?(\[{']+", "", text.casefold().rstrip(_AROUND))


@lru_cache(maxsize=256)
def _prepared(options: tuple[str, ...]) -> tuple[dict[str, str], dict[str, str], TextType | None]:
    """Prepare options for matching.

    Returns:
        ``(words, keys, type)``: option -> its words; key -> option, for the options that are
        nothing but a letter, yes or no, a number or a formula; and ``letter`` if all are letters.
    """
    words = {option: _word(plain_text(option)) for option in options}
    by_key: dict[str, list[str]] = {}
    for option in options:
        stated = read_text(option)
        if stated and not stated.is_phrase and not re.search(r" [a-zA-Z]{2}", option):
            by_key.setdefault(stated.key, []).append(option)
    keys = {key: same[0] for key, same in by_key.items() if len(same) == 1}
    are_letters = all(re.fullmatch("[a-z]", word) for word in words.values())
    return words, keys, "letter" if are_letters else None


def _is_denied(text: str, end: int) -> bool:
    """Return whether the words from ``end`` on deny the option that ends there."""
    return bool(_DENIAL.match(text, end)) and not _NUMBER_OF_CLASS.match(text, end)


def _named(text: str, words: dict[str, str]) -> tuple[set[str], str]:
    """Find the options that ``text`` mentions, and return ``(options found, masked text)``.

    A negated mention, such as "not Paris" or "Paris: no", does not count as found.  In the masked
    text, every mention is overwritten with NUL characters.
    """
    named = set()
    # Find "New York" before "York".
    for option, word in sorted(words.items(), key=lambda one: len(one[1]), reverse=True):
        if not word or word not in text:
            continue
        pattern = re.escape(word)
        if len(word) <= _SHORT and word.isascii() and word.isalpha():
            pattern = rf"(?:(?<=[.,;:!?(\n] )|(?<=[(\n])|^){pattern}(?=[.,;:!?)\n]|$| because\b)"
        elif east_asian_width(word[0]) not in "WF":  # Chinese has no spaces between words.
            pattern = rf"(?<![\w-])(?<!\d[.,/]){pattern}(?![\w+#-]|[.,/]\d)"
        mentions = re.finditer(pattern, text)
        starts = (found.start() for found in mentions if not _is_denied(text, found.end()))
        if any(not NEGATION.search(text, max(start - 60, 0), start) for start in starts):
            named.add(option)
        text = re.sub(pattern, "\0" * len(word), text)
    return named, text

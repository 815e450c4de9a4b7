"""Detect refusals such as "I don't know" in a model's text, and strip its reasoning."""

import re

_THOUGHTS = re.compile(r"<think(?:ing)?>.*?</think(?:ing)?>", re.S)
"""Reasoning that a language model writes between ``<think>`` tags before its answer."""

NO_ANSWER = re.compile(
    r"\b(can ?not|can't|could not|couldn't|unable|don't know|do not know|not sure|no idea|refuse|"
    r"not able|won't|impossible to)\b"
)
"""Phrases with which a language model refuses to answer."""

REFUSAL = re.compile(
    rf"{NO_ANSWER.pattern}|^i(?:'m| am) sorry\b|\bas an ai\b|^(?:n/a|unknown)$|^error: "
)
"""Broader pattern than ``NO_ANSWER``: also matches apologies, "n/a" and error messages."""

_MOST_WORDS = 3
"""Number of words above which a vote is treated as a sentence rather than a class name.

Class names are short, so a longer vote might be a refusal, such as "this cannot be determined".
"""


def without_thoughts(text: str) -> str:
    """Remove the reasoning that a language model has written between ``<think>`` tags."""
    return _THOUGHTS.sub("", text)


def is_sentence(text: str) -> bool:
    """Return whether a vote is too long for a class name, and so might be a refusal."""
    return len(text.split()) > _MOST_WORDS
